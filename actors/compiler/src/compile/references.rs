//! Records the references that the sections resolve, each for the item that is being compiled.

use super::context::CompileContext;
use super::rule_names::compared_texts;
use crate::source::{Offer, Text};
use playbook::audiences::{TAG_PREFIX, referenced_audiences};
use playbook::base::case_folding::fold_name;
use playbook::base::nearest::suggest;
use playbook::channels::PREFERRED;
use playbook::fields::ORIGIN_JOURNEY;
use playbook::references::{Item, References};
use playbook::rules::expr::Expr;
use playbook::{Formula, Name, Rule, TagNumber};
use std::collections::HashMap;
use std::fmt::Display;

/// Kinds of names that may stand for an item, such as a family for its only offer. Rules test them as fields of `c.`.
const INDIRECT: [&str; 7] = ["offer", "journey", "family", "group", "owner", "purpose", "provider"];

pub struct Recorder {
    user: Item,
    references: References,
    /// While it is set, it also collects the items that are referred to.
    pub trace: Option<Vec<Item>>,
}

impl Default for Recorder {
    fn default() -> Self {
        Recorder { user: Item { section: "", id: "".into() }, references: References::default(), trace: None }
    }
}

impl CompileContext<'_> {
    /// Starts a section. Until an item is entered, references count for the section as a whole.
    pub fn section(&mut self, section: &'static str) -> &mut Self {
        self.recorder.user = Item { section, id: section.into() };
        self
    }

    /// Starts an item, and returns its label for diagnostics: `cap weekly`.
    pub fn enter(&mut self, section: &'static str, id: &str) -> String {
        self.recorder.user = Item { section, id: self.intern(id) };
        [&Item::singular(section).replace('_', " "), " ", id].concat()
    }

    /// Records a reference to an item, or to a name of one of the [`INDIRECT`] kinds.
    pub fn refer(&mut self, section: &'static str, id: &str) {
        let Recorder { user, references, trace } = &mut self.recorder;
        references.insert(user, section, id);
        if let Some(trace) = trace {
            trace.push(Item { section, id: id.into() });
        }
    }

    /// Records a reference to one of `declared`. Reports an error if it is not among them.
    pub fn resolve<'n>(
        &mut self,
        (section, noun): (&'static str, &str),
        id: &Text,
        declared: impl Iterator<Item = &'n str> + Clone,
        label: impl Display,
    ) -> Option<Name> {
        if declared.clone().any(|name| name == id.value) {
            self.refer(section, &id.value);
            return Some(self.intern(&id.value));
        }

        let fix = suggest(&id.value, declared, &format!("declare it under {section}"));
        self.unresolved(id.at, format!("{label}: unknown {noun} {}", id.value), fix);
        None
    }

    /// Records the tags and audiences that a rule or a formula reads.
    pub fn refer_to_inputs(&mut self, compiled: &impl ReadsInputs, text: &str) {
        let dictionary = self.dictionary();
        for id in compiled.tags().into_iter().filter_map(|tag| dictionary.id(tag)) {
            match id.strip_prefix(TAG_PREFIX) {
                Some(list) => self.refer("audiences", list),
                None => self.refer("tags", id),
            }
        }
        for id in referenced_audiences(text) {
            self.refer("audiences", &id);
        }
    }

    /// Records the names with which a rule compares the fields of `c.`.
    pub fn refer_to_compared_names(&mut self, expr: &Expr) {
        for name in compared_texts(expr, "channel") {
            self.canonical_channel(&name);
        }
        for (kind, field) in INDIRECT.into_iter().zip(INDIRECT).chain([("journey", ORIGIN_JOURNEY)]) {
            compared_texts(expr, field).iter().for_each(|name| self.refer(kind, name));
        }
    }

    /// The index of all references. A name that only one item has counts as a reference to that item.
    pub fn finish_references(&mut self, preferred_channels: &[Name]) -> References {
        let mut references = std::mem::take(&mut self.recorder.references);
        for user in references.take("channels", PREFERRED) {
            preferred_channels.iter().for_each(|channel| references.insert(&user, "channels", channel));
        }

        for kind in INDIRECT {
            let names = Vec::from_iter(references.used_in(kind).cloned());
            let mut bearers: HashMap<_, _> = names.iter().map(|name| (fold_name(name), Vec::new())).collect();
            for (name, item) in if names.is_empty() { Vec::new() } else { self.bearers(kind) } {
                bearers.get_mut(&fold_name(name)).into_iter().for_each(|items| items.push(item));
            }

            for name in &names {
                let users = references.take(kind, name);
                let items = &bearers[&fold_name(name)];
                // An offer and a journey may share an id.
                for (section, id) in items.iter().filter(|_| items.len() == 1 || kind == "offer") {
                    users.iter().for_each(|user| references.insert(user, section, id));
                }
            }
        }
        references
    }

    /// Each name of a kind, with the section and id of an item that has it.
    fn bearers(&self, kind: &str) -> Vec<(&str, (&'static str, &str))> {
        let source = self.source;
        let mut bearers = Vec::new();
        for offer in &source.offers {
            bearers.extend(name_of(offer, kind).map(|name| (&*name.value, ("offers", &*offer.id.value))));
        }
        for journey in source.journeys.iter().filter(|_| matches!(kind, "offer" | "journey")) {
            bearers.push((&journey.id.value, ("journeys", &journey.id.value)));
        }
        for (id, channel) in source.channels.iter().filter(|_| kind == "provider") {
            bearers.push((channel.provider.as_ref().map_or(id, |name| &name.value), ("channels", id)));
        }
        bearers
    }
}

fn name_of<'a>(offer: &'a Offer, kind: &str) -> Option<&'a Text> {
    match kind {
        "offer" => Some(&offer.id),
        "family" => offer.family.as_ref().or(Some(&offer.id)),
        "group" => offer.group.as_ref(),
        "owner" => offer.owner.as_ref(),
        "purpose" => {
            offer.purpose.as_ref().filter(|name| !playbook::vocabulary::PURPOSES.contains(&&*name.value))
        }
        _ => None,
    }
}

/// The result of compiling an expression.
pub trait ReadsInputs {
    fn tags(&self) -> Vec<TagNumber>;

    /// The paths below `c.`.
    fn context_paths(&self) -> Vec<&Name> {
        Vec::new()
    }

    fn any_node(&self, _test: &dyn Fn(&Expr) -> bool) -> bool {
        false
    }
}

impl ReadsInputs for Rule {
    fn tags(&self) -> Vec<TagNumber> {
        self.reads_tags().collect()
    }

    fn context_paths(&self) -> Vec<&Name> {
        self.reads_context().iter().collect()
    }

    fn any_node(&self, test: &dyn Fn(&Expr) -> bool) -> bool {
        self.rest().is_some_and(|rest| rest.any_node(test))
    }
}

impl ReadsInputs for Formula {
    fn tags(&self) -> Vec<TagNumber> {
        self.reads_tags().collect()
    }

    fn context_paths(&self) -> Vec<&Name> {
        self.reads_context().iter().collect()
    }

    fn any_node(&self, test: &dyn Fn(&Expr) -> bool) -> bool {
        self.expr().any_node(test)
    }
}

/// It reads only the fields of a record.
impl ReadsInputs for playbook::sources::RecordFilter {
    fn tags(&self) -> Vec<TagNumber> {
        Vec::new()
    }
}

impl ReadsInputs for Vec<Formula> {
    fn tags(&self) -> Vec<TagNumber> {
        self.iter().flat_map(Formula::reads_tags).collect()
    }

    fn context_paths(&self) -> Vec<&Name> {
        self.iter().flat_map(Formula::reads_context).collect()
    }

    fn any_node(&self, test: &dyn Fn(&Expr) -> bool) -> bool {
        self.iter().any(|formula| formula.any_node(test))
    }
}
