//! The conditions that define a group of customers, and their text in the rule language.

use super::Profile;
use learning::binary_features::TagTest;
use playbook::{Dictionary, Name, TagNumber, TagValue};

/// A feature of a customer.
#[derive(Clone, Debug, PartialEq)]
pub enum Feature {
    Tag(TagNumber, TagTest),
    Owns(Name),
}

/// A feature that a group's customers have, or lack.
#[derive(Clone, Debug, PartialEq)]
pub struct Condition {
    pub feature: Feature,
    pub holds: bool,
}

impl Condition {
    pub fn is_met_by(&self, profile: &Profile) -> bool {
        let has_feature = match &self.feature {
            Feature::Tag(tag, test) => {
                profile.tags.iter().any(|(number, value)| number == tag && test.matches(value))
            }
            Feature::Owns(product) => profile.products.contains(product),
        };
        has_feature == self.holds
    }
}

impl Feature {
    /// Whether both features test the same tag or product.
    pub(super) fn has_same_subject(&self, other: &Feature) -> bool {
        match (self, other) {
            (Feature::Tag(tag, _), Feature::Tag(other, _)) => tag == other,
            _ => self == other,
        }
    }
}

/// The rule that selects the customers who meet all conditions.
pub fn to_rule(conditions: &[Condition], dictionary: &Dictionary) -> String {
    let render = |condition: &Condition| match (&condition.feature, condition.holds) {
        (Feature::Tag(tag, test), true) => tag_rule(*tag, test, dictionary),
        (Feature::Tag(tag, test), false) => format!("!({})", tag_rule(*tag, test, dictionary)),
        (Feature::Owns(product), true) => format!("owns({})", quote(product)),
        (Feature::Owns(product), false) => format!("!owns({})", quote(product)),
    };
    conditions.iter().map(render).collect::<Vec<_>>().join(" && ")
}

fn tag_rule(tag: TagNumber, test: &TagTest, dictionary: &Dictionary) -> String {
    let id = dictionary.id(tag).map_or("", |id| id);
    let equals = |text: &str| format!("== {}", quote(text));
    let comparison = match test {
        TagTest::AtLeast(min) => Some(format!(">= {min:?}")),
        TagTest::Is(TagValue::Bool(flag)) => Some(format!("== {flag}")),
        TagTest::Is(TagValue::Enum(value)) => dictionary.enum_text(tag, *value).map(|value| equals(value)),
        TagTest::Is(TagValue::Text(value)) => Some(equals(value)),
        TagTest::Is(_) | TagTest::Known => None,
    };
    match comparison {
        Some(comparison) => format!("has(t.{id}) && t.{id} {comparison}"),
        None => format!("has(t.{id})"),
    }
}

fn quote(text: &str) -> String {
    let escaped = text.replace('\\', "\\\\").replace('\'', "\\'").replace('\n', "\\n").replace('\r', "\\r");
    format!("'{escaped}'")
}
