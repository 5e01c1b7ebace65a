//! The playbook's settings as forms: the contact policy, attributes, events, outcomes, partners and channels.
//!
//! One table ([`forms`]) provides the labels of both the [`editor`] and the review. Keys that a form does not have are left unchanged.

mod forms;
mod distribution;
pub(super) mod indicators;
mod channel;
pub(super) mod view;
pub(super) mod editor;
pub(super) mod lists;
pub(crate) mod general;

use super::composer::languages;
use super::inputs::Kind;
use super::journeys::duration;
use crate::formatting::{self, capitalize, id_label, percent};
use crate::page_context::PageContext;
use crate::rules;
use forms::{CHANNEL_KINDS, SETTINGS};
use node_api::value::plain_text;
use playbook::alias_kinds::countries;
use playbook::{Playbook, Tag, TagKind};
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// With more options than this, a text field for the id replaces the drop-down list.
const OPTIONS_MAX: usize = 1_000;

pub(super) struct Setting {
    section: &'static str,
    pub(super) noun: &'static str,
    /// The title and path of the page that lists the items.
    list: (&'static str, &'static str),
    required: &'static [&'static str],
    /// The initial JSON of a new item. Empty if items are created on another page.
    template: &'static str,
    groups: &'static [Group],
}

/// A card's title and fields.
type Group = (&'static str, &'static [Field]);
/// Key, label, control and hint.
type Field = (&'static str, &'static str, Control, &'static str);

#[derive(Clone, Copy)]
enum Control {
    Text,
    Lines,
    List,
    Number,
    Percent,
    Formula,
    /// A formula, with the event's fields to choose from.
    EventValue,
    Date,
    Duration,
    /// A rule as code.
    Condition,
    /// A rule in the builder.
    Customers,
    /// The first option is the default.
    Select(Options),
    Optional(Options),
    MultiSelect(Options),
}

#[derive(Clone, Copy)]
enum Options {
    Fixed(&'static [(&'static str, &'static str)]),
    Channels,
    Purposes,
    Offers,
    Families,
    Attributes,
    Events,
    Stages,
    CallReasons,
    Amounts,
    Metrics,
    Subjects,
    Addresses,
    /// The ids of attributes that hold a text or a choice.
    TextAttributes,
    /// The attributes that `adjust_by` may name.
    Covariates,
    Layouts,
    Countries,
    Languages,
}

impl Setting {
    pub(super) fn from_section(section: &str) -> Option<&'static Setting> {
        SETTINGS.iter().find(|setting| setting.section == section)
    }

    /// The list whose rows the fields with `#` edit.
    fn rows_key(&self) -> &'static str {
        if self.section == "lifecycle" { "moves" } else { "updates" }
    }

    fn groups(&self, item: &Json) -> &'static [Group] {
        CHANNEL_KINDS.iter().find(|kind| item["kind"] == kind.0).map_or(self.groups, |kind| kind.2)
    }

    /// The sort position, label and formatted value of a view's field, as the form shows it.
    pub(super) fn describe(
        &self,
        context: &PageContext,
        view: &Json,
        path: &[&str],
    ) -> Option<(usize, String, String)> {
        if let (["kind"], Some(kind)) = (path, view["kind"].as_str()) {
            return Some((0, "Type".to_owned(), kind_label(kind).to_owned()));
        }
        let row = path.iter().find_map(|key| key.parse::<usize>().ok()).unwrap_or(0);
        let key = path.join(".");
        let mut fields = self.groups(view).iter().flat_map(|group| group.1).enumerate();
        let (index, (_, label, control, hint)) = fields.find(|(_, field)| numbered(field.0, row) == key)?;
        let text = control.format_value(context, super::inputs::value_at(view, path))?;
        let unticked = hint.strip_prefix("None ticked: ").filter(|_| text.is_empty());
        let text = unticked.map_or(text, |meaning| capitalize(meaning.trim_end_matches('.')));
        Some((1 + index + 100 * row, numbered(label, row + 1), text))
    }
}

/// The choices for `adjust_by`, as ids and labels.
pub(crate) fn covariate_options(playbook: &Playbook) -> Vec<(String, String)> {
    Options::Covariates.list(playbook)
}

fn numbered(text: &str, number: usize) -> String {
    text.replace('#', &number.to_string())
}

fn kind_label(kind: &str) -> &str {
    CHANNEL_KINDS.iter().find(|definition| definition.0 == kind).map_or(kind, |definition| definition.1)
}

impl Control {
    fn kind(self, playbook: &Playbook, value: &Json) -> Kind {
        match self {
            Control::Date if value.as_str().is_none_or(|day| day.len() == 10) => Kind::Date,
            Control::Text | Control::Date => Kind::Text,
            Control::Lines | Control::Condition | Control::Customers => Kind::Lines,
            Control::List => Kind::List,
            Control::Number => Kind::Number,
            Control::Percent => Kind::Percent,
            Control::Formula | Control::EventValue => Kind::Formula,
            Control::Duration => Kind::Duration,
            Control::Select(options) => Kind::Select(options.list(playbook)),
            Control::MultiSelect(options) => Kind::Checks(options.list(playbook)),
            Control::Optional(Options::Offers) if playbook.offers.len() > OPTIONS_MAX => Kind::OfferId,
            Control::Optional(options) => Some(options.list(playbook))
                .filter(|choices| choices.len() <= OPTIONS_MAX)
                .map_or(Kind::Text, Kind::Choice),
        }
    }

    fn format_value(self, context: &PageContext, value: &Json) -> Option<String> {
        let options = match self {
            Control::Select(source) | Control::Optional(source) | Control::MultiSelect(source) => {
                source.list(context.formatter.playbook()?)
            }
            _ => Vec::new(),
        };
        let label =
            |id: String| options.iter().find(|option| option.0 == id).map_or(id, |option| option.1.clone());
        Some(match (self, value) {
            (Control::Select(_), Json::Null) => options.first()?.1.clone(),
            (_, Json::Null) => String::new(),
            (Control::Percent, _) => percent(value.as_f64()?),
            (Control::Duration, _) => duration::humanize(value),
            (Control::Condition | Control::Customers, _) => rules::sentence(context, &plain_text(value)),
            (_, Json::Array(elements)) => {
                Vec::from_iter(elements.iter().map(plain_text).map(label)).join(", ")
            }
            _ => label(plain_text(value)),
        })
    }
}

impl Options {
    /// Values and labels: the fixed ones, and then those of the playbook in alphabetical order.
    fn list(self, playbook: &Playbook) -> Vec<(String, String)> {
        let fixed: &[(&str, &str)] = match self {
            Options::Fixed(options) => options,
            Options::Metrics => &[("accepted", "Accepted"), ("clicked", "Clicked")],
            Options::Subjects => &[
                ("customer", "Each customer"),
                ("line", "Each line"),
                ("offer_total", "All customers together"),
            ],
            Options::Addresses => &[
                ("", "Automatic"),
                (view::CUSTOMER_ID, "The customer's ID"),
                ("phone", "Their phone alias"),
                ("email", "Their e-mail alias"),
            ],
            Options::Layouts => &[("builtin", "Built-in")],
            _ => &[],
        };
        let to_option = |id: &str| (id_label(id), id.to_owned());
        let text_attributes = |prefix: &str| {
            let option = |tag: &Tag| (format!("{prefix} {}", tag.text), format!("t.{}", tag.id));
            BTreeSet::from_iter(playbook.tags.values().filter(|tag| tag.kind == TagKind::Text).map(option))
        };
        let attributes = |is_listed: fn(&Tag) -> bool| {
            let tags = playbook.tags.values().filter(|tag| is_listed(tag));
            BTreeSet::from_iter(tags.map(|tag| (capitalize(&tag.text), tag.id.to_string())))
        };
        let vocabulary = &playbook.vocabulary;
        let offers = playbook.offers.iter();
        let by_label: BTreeSet<(String, String)> = match self {
            Options::Fixed(_) => BTreeSet::new(),
            Options::Channels => vocabulary
                .channels
                .iter()
                .map(|id| (capitalize(&formatting::channel(id)), id.to_owned()))
                .collect(),
            Options::Purposes => {
                vocabulary.purposes.iter().filter(|id| *id != "profiling").map(to_option).collect()
            }
            Options::Offers => offers
                .take(OPTIONS_MAX + 1)
                .map(|offer| (offer.title.to_string(), offer.id.to_string()))
                .collect(),
            Options::Families => BTreeSet::from_iter(offers.map(|offer| &*offer.family))
                .into_iter()
                .take(OPTIONS_MAX + 2)
                .map(to_option)
                .collect(),
            Options::Attributes => attributes(|_| true),
            Options::Events => playbook.events.keys().map(|id| (id.to_string(), id.to_string())).collect(),
            Options::Stages => {
                let stages = playbook.life_cycle.iter().flat_map(|life_cycle| &life_cycle.stages);
                stages.map(|stage| to_option(&stage.name)).collect()
            }
            Options::CallReasons => playbook
                .call_reasons
                .iter()
                .map(|reason| (reason.title.to_string(), reason.id.to_string()))
                .collect(),
            Options::Amounts => {
                let fields = playbook.events.values().flat_map(|event| &event.data);
                let numbers =
                    fields.filter(|(_, field)| matches!(field.kind, TagKind::Int | TagKind::Number));
                // Imported purchases have an `amount`.
                let ids = BTreeSet::from_iter(numbers.map(|(id, _)| &**id).chain(["amount"]));
                ids.into_iter().map(|id| (id.to_owned(), format!("data.{id}"))).collect()
            }
            Options::Metrics => {
                playbook.results.outcomes.iter().map(|outcome| to_option(&outcome.id)).collect()
            }
            Options::Subjects => text_attributes("Customers with the same"),
            Options::Addresses => text_attributes("The attribute"),
            Options::TextAttributes => attributes(|tag| matches!(tag.kind, TagKind::Text | TagKind::Enum)),
            Options::Covariates => attributes(Tag::can_be_covariate),
            Options::Layouts => playbook.layouts.iter().map(|id| to_option(id)).collect(),
            Options::Countries => {
                countries().map(|(code, name)| (name.to_owned(), code.to_owned())).collect()
            }
            Options::Languages => {
                languages::names().map(|(code, name)| (name.to_owned(), code.to_owned())).collect()
            }
        };
        let declared = by_label.into_iter().filter(|(_, id)| !id.is_empty()).map(|(label, id)| (id, label));
        fixed.iter().map(|(id, label)| ((*id).to_owned(), (*label).to_owned())).chain(declared).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::source::KeyPath;

    /// The beginnings of the fields that [`view`] derives from other keys.
    const DERIVED: &[&str] = &[
        "aliases.kinds",
        "approvals.count",
        "campaign_approvals.count",
        "aliases.country",
        "holdouts.match.",
        "caps.match.",
        "quiet_hours.match.",
        "quiet_hours.from",
        "quiet_hours.until",
        "context_weights.call_reason",
        "tags.min",
        "tags.max",
        "events.fields.",
        "events.updates.#.operation",
        "events.updates.#.value",
        "channels.NAME.translated_footers",
    ];

    #[test]
    fn every_field_is_a_key_of_its_section() {
        let settings = SETTINGS.iter().map(|setting| (setting.section, setting.groups));
        let channels = CHANNEL_KINDS.iter().map(|kind| ("channels", kind.2));

        let mut unknown = Vec::new();
        for (section, groups) in settings.chain(channels) {
            let name = if ["channels", "replies"].contains(&section) { ".NAME" } else { "" };
            for (key, ..) in groups.iter().flat_map(|group| group.1) {
                let path = format!("{section}{name}.{key}");
                let found = path.split('.').filter(|key| *key != "#").try_fold(KeyPath::ROOT, KeyPath::join);
                if found.is_none() && !DERIVED.iter().any(|start| path.starts_with(start)) {
                    unknown.push(path);
                }
            }
        }
        assert!(unknown.is_empty(), "{unknown:?}");
    }
}
