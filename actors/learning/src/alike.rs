//! Lookalike audiences: describes what distinguishes a set of customers, as a readable rule that a campaign can use.
//!
//! Uses sequential covering. The most discriminating feature starts a group, and further features narrow it while the gain is
//! significant. The covered customers are removed, and the search repeats on the rest.

use crate::binary_features::{BinaryFeature, Known, TagTest, active_features_of, derive_features};
use crate::boosting::{FEATURE_SET_MAX, FeatureSet};
use playbook::{Dictionary, TagNumber, TagValue};

/// A smaller seed set supports no conclusion and could reveal individuals.
pub const THESE_MIN: usize = 20;
const GROUPS_MAX: usize = 3;
const CONDITIONS_MAX: usize = 3;
/// The significance threshold, in standard errors, allowing for a thousand conditions.
const ERRORS_MIN: f64 = 4.0;
/// So many of these a group holds at least.
const GROUP_MIN: f64 = 10.0;

/// Somebody to compare.
#[derive(Clone, Debug)]
pub struct Compared {
    /// What may be learned from, sorted by number.
    pub tags: Vec<(TagNumber, TagValue)>,
    /// Whether this is one of those whose like is looked for.
    pub is_one_of_these: bool,
}

/// A feature's index, and whether it has to be active.
type Literal = (u16, bool);

/// Segments, each defined by a conjunction of conditions.
#[derive(Debug)]
pub struct Likeness {
    features: Vec<BinaryFeature>,
    groups: Vec<Vec<Literal>>,
}

/// People, and how many of them are of these.
#[derive(Clone, Copy, Default)]
struct HeadCount {
    all: f64,
    these: f64,
}

impl Likeness {
    /// What sets these apart; `None`: nothing significant.
    pub fn find(people: &[Compared]) -> Option<Likeness> {
        let known: Vec<Known<'_>> = people.iter().map(|one| (None, &one.tags[..])).collect();
        let mut found = Likeness { features: derive_features(&known, FEATURE_SET_MAX), groups: Vec::new() };
        let mut rest: Vec<(FeatureSet, bool)> =
            people.iter().map(|one| (found.features_for(one), one.is_one_of_these)).collect();
        let everybody = HeadCount::of(&rest);
        while found.groups.len() < GROUPS_MAX {
            let (group, count) = best_group(rest.clone(), found.features.len());
            if group.is_empty() || count.excess_in(everybody) < ERRORS_MIN {
                break;
            }
            rest.retain(|(feature_set, _)| !gives(feature_set, &group));
            found.groups.push(group);
        }
        (!found.groups.is_empty()).then_some(found)
    }

    /// Whether somebody is alike.
    pub fn holds(&self, one: &Compared) -> bool {
        let feature_set = self.features_for(one);
        self.groups.iter().any(|group| gives(&feature_set, group))
    }

    /// For each group its conditions: a tag, a test, and whether that has to hold.
    pub fn groups(&self) -> impl Iterator<Item = impl Iterator<Item = (TagNumber, &TagTest, bool)>> {
        self.groups.iter().map(|group| {
            group.iter().filter_map(|(feature, wanted)| match &self.features[usize::from(*feature)] {
                BinaryFeature::Tag(tag, test) => Some((*tag, test, *wanted)),
                BinaryFeature::Channel(_) => None,
            })
        })
    }

    /// The same in the language of rules.
    pub fn rule(&self, dictionary: &Dictionary) -> String {
        let condition = |(tag, test, wanted): (TagNumber, &TagTest, bool)| {
            let id = dictionary.id(tag).map_or("", |id| id);
            let text = |text: &str| format!("== '{}'", text.replace('\\', "\\\\").replace('\'', "\\'"));
            let compared = match test {
                TagTest::AtLeast(least) => Some(format!(">= {least:?}")),
                TagTest::Is(TagValue::Bool(truth)) => Some(format!("== {truth}")),
                TagTest::Is(TagValue::Enum(value)) => dictionary.enum_text(tag, *value).map(|it| text(it)),
                TagTest::Is(TagValue::Text(value)) => Some(text(value)),
                TagTest::Is(_) | TagTest::Known => None,
            };
            let holds =
                format!("has(t.{id}){}", compared.map(|it| format!(" && t.{id} {it}")).unwrap_or_default());
            if wanted { holds } else { format!("!({holds})") }
        };
        let groups =
            self.groups().map(|group| format!("({})", group.map(condition).collect::<Vec<_>>().join(" && ")));
        groups.collect::<Vec<_>>().join(" || ")
    }

    fn features_for(&self, one: &Compared) -> FeatureSet {
        active_features_of(&self.features, "", &one.tags).into_iter().collect()
    }
}

fn gives(feature_set: &FeatureSet, group: &[Literal]) -> bool {
    group.iter().all(|(feature, wanted)| feature_set.has(*feature) == *wanted)
}

fn best_group(mut inside: Vec<(FeatureSet, bool)>, feature_count: usize) -> (Vec<Literal>, HeadCount) {
    let everybody = HeadCount::of(&inside);
    let (mut group, mut count) = (Vec::new(), everybody);
    while group.len() < CONDITIONS_MAX {
        let mut yes = vec![HeadCount::default(); feature_count];
        inside.iter().for_each(|(feature_set, is_one)| feature_set.each(|feature| yes[feature].add(*is_one)));
        let no = yes.iter().map(|yes| HeadCount { all: count.all - yes.all, these: count.these - yes.these });
        // Of two that say the same the later is taken: "is prepaid" reads better than "is not postpaid".
        let sides = (0..).zip(no).map(|(feature, side)| ((feature, false), side));
        let sides = sides.chain((0..).zip(&yes).map(|(feature, side)| ((feature, true), *side)));
        let sure = sides.filter(|(_, side)| side.these >= GROUP_MIN && side.excess_in(count) >= ERRORS_MIN);
        let best = sure.max_by(|a, b| a.1.excess_in(everybody).total_cmp(&b.1.excess_in(everybody)));
        let Some((wanted, side)) =
            best.filter(|(_, side)| side.excess_in(everybody) > count.excess_in(everybody))
        else {
            break;
        };
        inside.retain(|(feature_set, _)| gives(feature_set, &[wanted]));
        group.push(wanted);
        count = side;
    }
    (group, count)
}

impl HeadCount {
    fn of(people: &[(FeatureSet, bool)]) -> HeadCount {
        HeadCount {
            all: people.len() as f64,
            these: people.iter().filter(|(_, is_one)| *is_one).count() as f64,
        }
    }

    fn add(&mut self, is_one: bool) {
        (self.all, self.these) = (self.all + 1.0, self.these + f64::from(is_one));
    }

    /// By how many standard errors more of these are here than in as many people drawn from `whole`.
    fn excess_in(self, whole: HeadCount) -> f64 {
        let share = whole.these / whole.all;
        let variance = self.all * share * (1.0 - share) * (1.0 - self.all / whole.all);
        if variance > 0.0 { (self.these - self.all * share) / variance.sqrt() } else { 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::arms::tie_break;

    fn draw(tag: u32, n: usize) -> i64 {
        (tie_break(&tag.to_string(), &n.to_string()) % 4) as i64
    }

    fn people(is_one: impl Fn(usize) -> bool) -> Vec<Compared> {
        let tags = |n| (0..20).map(|tag| (TagNumber(tag), TagValue::Int(draw(tag, n)))).collect();
        (0..3_000).map(|n| Compared { tags: tags(n), is_one_of_these: is_one(n) }).collect()
    }

    #[test]
    fn half_of_two_kinds_of_people_lead_to_all_of_them() {
        let is_of_kind = |n| draw(0, n) == 3 && draw(1, n) < 2 || draw(2, n) == 0 && draw(3, n) == 0;
        let people = people(|n| is_of_kind(n) && n % 2 == 0);
        let found = Likeness::find(&people).unwrap();
        assert!(
            people.iter().enumerate().all(|(n, one)| found.holds(one) == is_of_kind(n)),
            "{:?}",
            found.groups
        );
    }

    #[test]
    fn a_random_seed_set_has_no_lookalikes() {
        assert!(Likeness::find(&people(|n| n % 10 == 0)).is_none());
    }
}
