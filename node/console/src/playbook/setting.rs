//! The playbook's settings as forms: the contact policy, attributes, events, outcomes, partners and channels.
//!
//! One table ([`forms`]) has the words of both the [`editor`] and the review. Keys that a form does not have are left as they are.

mod forms;
pub(super) mod view;
pub(super) mod editor;
pub(super) mod lists;

use super::inputs::Kind;
use super::journeys::duration;
use crate::formatting::{capitalize, channel, humanize, percent};
use crate::page_context::Visit;
use crate::rules;
use forms::{CHANNEL_KINDS, SETTINGS};
use node_api::value::plain_text;
use playbook::{Playbook, Tag, TagKind};
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// With more options, a choice is typed as its id.
const OPTIONS_MAX: usize = 1_000;

pub(super) struct Setting {
    section: &'static str,
    pub(super) noun: &'static str,
    /// The title and the path of the page that lists them.
    list: (&'static str, &'static str),
    required: &'static [&'static str],
    /// What a new item starts from, as JSON. Empty: another page creates them.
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
    Date,
    Duration,
    /// A rule as code.
    Condition,
    /// A rule in the builder.
    Customers,
    /// The first option is the default.
    One(Options),
    Optional(Options),
    Many(Options),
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
    Amounts,
    Metrics,
    Subjects,
    Addresses,
}

impl Setting {
    pub(super) fn of(section: &str) -> Option<&'static Setting> {
        SETTINGS.iter().find(|setting| setting.section == section)
    }

    fn groups(&self, item: &Json) -> &'static [Group] {
        CHANNEL_KINDS.iter().find(|kind| item["kind"] == kind.0).map_or(self.groups, |kind| kind.2)
    }

    /// A field of a view as the form has it: its position, its label and its value.
    pub(super) fn describe(
        &self,
        visit: &Visit,
        view: &Json,
        path: &[&str],
    ) -> Option<(usize, String, String)> {
        if let (["kind"], Some(kind)) = (path, view["kind"].as_str()) {
            return Some((0, "Type".to_owned(), kind_label(kind).to_owned()));
        }
        let (row, key) = (path.iter().find_map(|key| key.parse::<usize>().ok()).unwrap_or(0), path.join("."));
        let mut fields = self.groups(view).iter().flat_map(|group| group.1).enumerate();
        let (at, (_, label, control, hint)) = fields.find(|(_, field)| numbered(field.0, row) == key)?;
        let words = control.words(visit, super::inputs::value_at(view, path))?;
        let unticked = hint.strip_prefix("None ticked: ").filter(|_| words.is_empty());
        let words = unticked.map_or(words, |meaning| capitalize(meaning.trim_end_matches('.')));
        Some((1 + at + 100 * row, numbered(label, row + 1), words))
    }
}

fn numbered(text: &str, number: usize) -> String {
    text.replace('#', &number.to_string())
}

fn kind_label(kind: &str) -> &str {
    CHANNEL_KINDS.iter().find(|own| own.0 == kind).map_or(kind, |own| own.1)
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
            Control::Formula => Kind::Formula,
            Control::Duration => Kind::Duration,
            Control::One(options) => Kind::Select(options.list(playbook)),
            Control::Many(options) => Kind::Checks(options.list(playbook)),
            Control::Optional(options) => Some(options.list(playbook))
                .filter(|all| all.len() <= OPTIONS_MAX)
                .map_or(Kind::Text, Kind::Choice),
        }
    }

    fn words(self, visit: &Visit, value: &Json) -> Option<String> {
        let options = match self {
            Control::One(own) | Control::Optional(own) | Control::Many(own) => {
                own.list(visit.formatter.playbook()?)
            }
            _ => Vec::new(),
        };
        let label = |id: String| options.iter().find(|own| own.0 == id).map_or(id, |own| own.1.clone());
        Some(match (self, value) {
            (Control::One(_), Json::Null) => options.first()?.1.clone(),
            (_, Json::Null) => String::new(),
            (Control::Percent, _) => percent(value.as_f64()?),
            (Control::Duration, _) => duration::humanize(value),
            (Control::Condition | Control::Customers, _) => rules::sentence(visit, &plain_text(value)),
            (_, Json::Array(all)) => Vec::from_iter(all.iter().map(plain_text).map(label)).join(", "),
            _ => label(plain_text(value)),
        })
    }
}

impl Options {
    /// Values and labels: the fixed ones, and then those of the playbook in alphabetical order.
    fn list(self, playbook: &Playbook) -> Vec<(String, String)> {
        let fixed: &[(&str, &str)] = match self {
            Options::Fixed(all) => all,
            Options::Metrics => &[("accepted", "Accepted"), ("clicked", "Clicked")],
            Options::Subjects => &[
                ("customer", "Each customer"),
                ("line", "Each line"),
                ("offer_total", "All customers together"),
            ],
            Options::Addresses => {
                &[("", "The customer's ID"), ("phone", "Their phone alias"), ("email", "Their e-mail alias")]
            }
            _ => &[],
        };
        let named = |id: &str| (capitalize(&humanize(id)), id.to_owned());
        let texts = |before: &str| {
            let option = |tag: &Tag| (format!("{before} {}", tag.text), format!("t.{}", tag.id));
            BTreeSet::from_iter(playbook.tags.values().filter(|tag| tag.kind == TagKind::Text).map(option))
        };
        let (words, offers) = (&playbook.vocabulary, playbook.offers.iter());
        let by_label: BTreeSet<(String, String)> = match self {
            Options::Fixed(_) => BTreeSet::new(),
            Options::Channels => {
                words.channels.iter().map(|id| (capitalize(&channel(id)), id.to_owned())).collect()
            }
            Options::Purposes => words.purposes.iter().filter(|id| *id != "profiling").map(named).collect(),
            Options::Offers => {
                offers.take(OPTIONS_MAX + 1).map(|one| (one.title.to_string(), one.id.to_string())).collect()
            }
            Options::Families => BTreeSet::from_iter(offers.map(|one| &*one.family))
                .into_iter()
                .take(OPTIONS_MAX + 2)
                .map(named)
                .collect(),
            Options::Attributes => {
                playbook.tags.values().map(|tag| (capitalize(&tag.text), tag.id.to_string())).collect()
            }
            Options::Events => playbook.events.keys().map(|id| (id.to_string(), id.to_string())).collect(),
            Options::Amounts => {
                let fields = playbook.events.values().flat_map(|event| &event.data);
                let numbers =
                    fields.filter(|(_, field)| matches!(field.kind, TagKind::Int | TagKind::Number));
                numbers.map(|(id, _)| (id.to_string(), format!("data.{id}"))).collect()
            }
            Options::Metrics => playbook.results.outcomes.iter().map(|one| named(&one.id)).collect(),
            Options::Subjects => texts("Customers with the same"),
            Options::Addresses => texts("The attribute"),
        };
        let declared = by_label.into_iter().filter(|(_, id)| !id.is_empty()).map(|(label, id)| (id, label));
        fixed.iter().map(|(id, label)| ((*id).to_owned(), (*label).to_owned())).chain(declared).collect()
    }
}
