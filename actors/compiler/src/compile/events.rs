//! The event section: what data an event carries and what it changes.

mod derivation;

use super::context::LookUp;
use crate::source::{CHANGES, Event, Source, Text, Update as WrittenUpdate};
use crate::text::FilePosition;
use playbook::base::value::Name;
use playbook::{
    DataField, Derived, EventChange, EventType, FoldOp, Formula, Rule, Tag, TagKind, TagNumber, Update,
};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// How events produce a tag's value.
#[derive(Debug, Default)]
pub struct TagOrigin {
    /// The way it is derived, if its value is made of more than its last change.
    pub derived: Option<Derived>,
    /// Events accumulate into it and none sets it.
    pub is_accumulated: bool,
}

/// Compiles the event types. Also returns the origin of each tag that they update.
pub fn events(
    source: &Source,
    look_up: &mut LookUp<'_>,
) -> (HashMap<Name, EventType>, HashMap<TagNumber, TagOrigin>) {
    look_up.unique(source.events.iter().map(|event| &event.id), "event");
    let fields: HashMap<&str, BTreeMap<Name, DataField>> =
        source.events.iter().map(|event| (event.id.value.as_str(), data(event, look_up))).collect();
    let groups =
        source.fences.iter().filter_map(|fence| Some(fence.group.as_ref()?.value.as_str())).collect();
    let mut ways = UpdateKinds::default();
    let mut causes: Vec<(&str, Update)> = Vec::new();
    let mut events: HashMap<Name, EventType> = HashMap::new();
    for event in &source.events {
        let data = &fields[event.id.value.as_str()];
        let mut updates = Vec::new();
        for written in &event.updates {
            let about = format!("event {}", event.id.value);
            let writer = UpdateSource { about, data, fields: &fields, groups: &groups, written };
            updates.extend(writer.update(look_up, &mut ways, &mut causes));
        }
        let data = data.clone();
        events.insert(event.id.value.as_str().into(), EventType { data, updates });
    }
    for (event, update) in causes {
        if let Some(kind) = events.get_mut(event) {
            kind.updates.push(update);
        }
    }
    (events, ways.settled())
}

/// The kinds of update applied to each tag.
#[derive(Default)]
struct UpdateKinds {
    derived: HashMap<TagNumber, Option<Derived>>,
    plain: HashMap<TagNumber, BTreeSet<PlainChange>>,
}

/// A change whose result is the tag's value and nothing else.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum PlainChange {
    Set,
    Fold(FoldOp),
}

impl UpdateKinds {
    /// Updates of a single kind commute, except for `take`, which saturates at zero.
    fn settled(self) -> HashMap<TagNumber, TagOrigin> {
        let mut all: HashMap<TagNumber, TagOrigin> = HashMap::new();
        for (tag, changes) in self.plain {
            let folds = changes.iter().any(|change| *change != PlainChange::Set);
            let ordered = folds && (changes.len() > 1 || changes.contains(&PlainChange::Fold(FoldOp::Take)));
            all.insert(
                tag,
                TagOrigin { derived: ordered.then_some(Derived::Ledger), is_accumulated: folds && !ordered },
            );
        }
        for (tag, derived) in self.derived {
            if derived.is_some() {
                all.insert(tag, TagOrigin { derived, is_accumulated: false });
            }
        }
        all
    }
}

fn data(event: &Event, look_up: &mut LookUp<'_>) -> BTreeMap<Name, DataField> {
    let mut fields = BTreeMap::new();
    for (name, word) in &event.data {
        let optional = word.value.ends_with('?');
        match TagKind::from_name(word.value.trim_end_matches('?')) {
            Some(kind) if kind != TagKind::Enum => {
                fields.insert(name.as_str().into(), DataField { kind, optional });
            }
            _ => look_up.error(
                word.at,
                format!("event {}: data field {name} has the unknown type {}", event.id.value, word.value),
                "use number, int, bool, string or time, with a ? when it may be missing",
            ),
        }
    }
    fields
}

/// One update and where it stands.
struct UpdateSource<'a> {
    about: String,
    data: &'a BTreeMap<Name, DataField>,
    fields: &'a HashMap<&'a str, BTreeMap<Name, DataField>>,
    groups: &'a HashSet<&'a str>,
    written: &'a WrittenUpdate,
}

impl<'a> UpdateSource<'a> {
    fn update(
        &self,
        look_up: &mut LookUp<'_>,
        ways: &mut UpdateKinds,
        causes: &mut Vec<(&'a str, Update)>,
    ) -> Option<Update> {
        let when = self.when(look_up);
        let change = self.change(look_up, ways, causes);
        Some(Update { when: when?, change: change? })
    }

    /// `None`: the condition is faulty.
    fn when(&self, look_up: &mut LookUp<'_>) -> Option<Option<Rule>> {
        let Some(text) = &self.written.when else { return Some(None) };
        look_up.rule_with_data(text, self.data, &self.about).map(Some)
    }

    fn change(
        &self,
        look_up: &mut LookUp<'_>,
        ways: &mut UpdateKinds,
        causes: &mut Vec<(&'a str, Update)>,
    ) -> Option<EventChange> {
        let place = self.written.place.at;
        let mut changes = self.written.changes.iter();
        let (Some((verb, text)), None) = (changes.next(), changes.next()) else {
            let what = format!("{}: an update has {} changes", self.about, self.written.changes.len());
            return look_up.fail(place, what, format!("give exactly one of {}", CHANGES.join(", ")));
        };
        if let "own" | "disown" = verb.as_str() {
            self.terms(verb, look_up)?;
            let compiled = Formula::text_value(&text.value, &look_up.scope().with_data(self.data));
            let product = look_up.sound(compiled, text, &self.about)?;
            return Some(if verb == "own" {
                EventChange::Own(product)
            } else {
                EventChange::Disown(product)
            });
        }
        let Some(id) = &self.written.tag else {
            return look_up.fail(place, format!("{}: an update names no tag", self.about), "add tag");
        };
        let tag = look_up.tag(id, &self.about);
        let how = self.derivation(verb, look_up)?;
        let tag = tag?;
        if verb != "unset" {
            self.agrees(tag, how.as_ref(), ways, look_up, id.at)?;
        }
        if verb == "near" {
            return self.near(text, tag, look_up, causes);
        }
        let change = self.of_tag(verb, text, tag, how.as_ref(), look_up)?;
        match &change {
            EventChange::Set(..) | EventChange::Unset(_) if how.is_none() => {
                ways.plain.entry(tag.number).or_default().insert(PlainChange::Set);
            }
            EventChange::Fold(_, folding, _) => {
                ways.plain.entry(tag.number).or_default().insert(PlainChange::Fold(*folding));
            }
            _ => {}
        }
        Some(change)
    }

    /// A windowed tag stores time buckets, so it can't be mixed with other kinds of update, except `unset`.
    fn agrees(
        &self,
        tag: &Tag,
        how: Option<&Derived>,
        ways: &mut UpdateKinds,
        look_up: &mut LookUp<'_>,
        at: FilePosition,
    ) -> Option<()> {
        let dwells = matches!(how, Some(Derived::Dwell { .. }));
        if dwells && tag.kind == TagKind::Enum {
            let what = format!("{}: tag {} is an enum, and dwell gives a fence", self.about, tag.id);
            return look_up.fail(at, what, "declare it as string, time, number, int or bool");
        }
        if how.is_some() && !dwells && !matches!(tag.kind, TagKind::Int | TagKind::Number) {
            let what =
                format!("{}: tag {} is {}, and sums are numbers", self.about, tag.id, tag.kind.as_str());
            return look_up.fail(at, what, "declare it as number");
        }
        if ways.derived.entry(tag.number).or_insert_with(|| how.cloned()).as_ref() != how {
            let what = format!("{}: tag {} is changed in two ways", self.about, tag.id);
            return look_up.fail(
                at,
                what,
                "derive it with one window or half_life everywhere, or use two tags",
            );
        }
        Some(())
    }

    fn of_tag(
        &self,
        verb: &str,
        text: &Text,
        tag: &Tag,
        how: Option<&Derived>,
        look_up: &mut LookUp<'_>,
    ) -> Option<EventChange> {
        let scope = look_up.scope().with_data(self.data);
        let number = tag.number;
        match verb {
            "set" | "last" => {
                let compiled = Formula::for_tag(&text.value, &scope, number);
                return look_up
                    .sound(compiled, text, &self.about)
                    .map(|formula| EventChange::Set(number, formula));
            }
            "unset" | "count" if text.value != "true" => {
                return look_up.fail(
                    text.at,
                    format!("{}: {verb} is {}", self.about, text.value),
                    "write true",
                );
            }
            "unset" => return Some(EventChange::Unset(number)),
            "dwell" => return self.seen(number, look_up),
            "distinct" => {
                let compiled = Formula::any_type(&text.value, &scope);
                return look_up
                    .sound(compiled, text, &self.about)
                    .map(|formula| EventChange::Distinct(number, formula));
            }
            _ if !matches!(tag.kind, TagKind::Int | TagKind::Number) => {
                let what =
                    format!("{}: {verb} of tag {}, which is {}", self.about, tag.id, tag.kind.as_str());
                return look_up.fail(text.at, what, "use set, or declare the tag as number");
            }
            _ => {}
        }
        let compiled = Formula::number(if verb == "count" { "1" } else { &text.value }, &scope);
        let formula = look_up.sound(compiled, text, &self.about)?;
        if verb == "crosses" {
            let percent_of = match self.written.terms.get("of") {
                Some(of) => {
                    let compiled = Formula::number(&of.value, &scope);
                    Some(look_up.sound(compiled, of, &self.about)?)
                }
                None => None,
            };
            return Some(EventChange::Crosses { tag: number, amount: formula, percent_of });
        }
        Some(match (verb, how) {
            (_, Some(_)) => EventChange::Amount(number, formula),
            ("max", None) => EventChange::Fold(number, FoldOp::Max, formula),
            ("min", None) => EventChange::Fold(number, FoldOp::Min, formula),
            ("take", None) => EventChange::Fold(number, FoldOp::Take, formula),
            (_, None) => EventChange::Fold(number, FoldOp::Add, formula),
        })
    }

    /// Where the customer was seen, in one of the fences meant.
    fn seen(&self, tag: TagNumber, look_up: &mut LookUp<'_>) -> Option<EventChange> {
        if let Some(group) = self.written.terms.get("fences")
            && !self.groups.contains(group.value.as_str())
        {
            let what = format!("{}: no fence is in the group {}", self.about, group.value);
            look_up.error(group.at, what, "declare one under fences, or leave the group out");
        }
        let mut degrees = |name: &str| {
            let text = self.written.terms.get(name)?;
            let compiled = Formula::number(&text.value, &look_up.scope().with_data(self.data));
            look_up.sound(compiled, text, &self.about)
        };
        let (lat, lon) = (degrees("lat"), degrees("lon"));
        Some(EventChange::Location { tag, lat: lat?, lon: lon? })
    }

    /// Counts near events of another type, which receive it as well: they are the causes.
    fn near(
        &self,
        cause: &Text,
        tag: &Tag,
        look_up: &mut LookUp<'_>,
        causes: &mut Vec<(&'a str, Update)>,
    ) -> Option<EventChange> {
        let Some((event, data)) = self.fields.get_key_value(cause.value.as_str()) else {
            let what = format!("{}: unknown event {}", self.about, cause.value);
            return look_up.fail(
                cause.at,
                what,
                "near takes the type of the event that the counted events must be close to",
            );
        };
        let (mut key, mut cause_key) = (None, None);
        if let Some(on) = self.written.terms.get("on") {
            let here = Formula::any_type(&on.value, &look_up.scope().with_data(self.data));
            key = Some(look_up.sound(here, on, &self.about)?);
            let there = Formula::any_type(&on.value, &look_up.scope().with_data(data));
            cause_key = Some(look_up.sound(there, on, format_args!("{} near {event}", self.about))?);
        }
        let there = EventChange::Cause { tag: tag.number, key: cause_key };
        causes.push((event, Update { when: None, change: there }));
        Some(EventChange::Near { tag: tag.number, key })
    }
}
