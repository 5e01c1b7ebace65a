//! The event section: what data an event carries and what it changes.

mod derivation;

use super::context::{CompileContext, optional};
use crate::source::{Event, Source, Text, UPDATE_OPERATIONS, Update as RawUpdate};
use crate::text::FilePosition;
use playbook::base::value::Name;
use playbook::base::version::ClusterVersion;
use playbook::{
    DataField, Derived, EventChange, EventType, FoldOp, Formula, Statistic, Tag, TagKind, TagNumber, Update,
};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// How events produce a tag's value.
#[derive(Debug, Default)]
pub struct TagOrigin {
    /// The tag's aggregation, if its value depends on more than its last change.
    pub derived: Option<Derived>,
    /// Whether events accumulate into the tag and none sets it.
    pub is_accumulated: bool,
}

/// Compiles the event types. Also returns the origin of each tag that they update.
pub fn events(
    source: &Source,
    cx: &mut CompileContext<'_>,
) -> (HashMap<Name, EventType>, HashMap<TagNumber, TagOrigin>) {
    cx.check_unique(source.events.iter().map(|event| &event.id), "event");
    let fields: HashMap<&str, BTreeMap<Name, DataField>> =
        source.events.iter().map(|event| (event.id.value.as_str(), data(event, cx))).collect();
    let groups =
        source.fences.iter().filter_map(|fence| Some(fence.group.as_ref()?.value.as_str())).collect();
    let mut kinds = UpdateKinds::default();
    let mut causes: Vec<(&str, Update)> = Vec::new();
    let mut events: HashMap<Name, EventType> = HashMap::new();
    for event in &source.events {
        let data = &fields[event.id.value.as_str()];
        let mut updates = Vec::new();
        for raw in &event.updates {
            let label = cx.enter("events", &event.id.value);
            let compiler = UpdateCompiler { label, data, fields: &fields, groups: &groups, raw };
            updates.extend(compiler.update(cx, &mut kinds, &mut causes));
        }
        let data = data.clone();
        events.insert(
            event.id.value.as_str().into(),
            EventType { data, updates, formulas: Vec::new(), formula_inputs: Vec::new() },
        );
    }
    for (event, update) in causes {
        if let Some(kind) = events.get_mut(event) {
            kind.updates.push(update);
        }
    }
    (events, kinds.into_origins())
}

/// The kinds of update applied to each tag.
#[derive(Default)]
struct UpdateKinds {
    derived: HashMap<TagNumber, Option<Derived>>,
    plain: HashMap<TagNumber, BTreeSet<PlainChange>>,
}

/// A change that needs no state besides the tag's value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum PlainChange {
    Set,
    Fold(FoldOp),
}

impl UpdateKinds {
    /// Updates of a single kind commute, except for `take`, which saturates at zero.
    fn into_origins(self) -> HashMap<TagNumber, TagOrigin> {
        let mut origins: HashMap<TagNumber, TagOrigin> = HashMap::new();
        for (tag, changes) in self.plain {
            let folds = changes.iter().any(|change| *change != PlainChange::Set);
            let is_order_dependent =
                folds && (changes.len() > 1 || changes.contains(&PlainChange::Fold(FoldOp::Take)));
            origins.insert(
                tag,
                TagOrigin {
                    derived: is_order_dependent.then_some(Derived::Ledger),
                    is_accumulated: folds && !is_order_dependent,
                },
            );
        }
        for (tag, derived) in self.derived {
            if derived.is_some() {
                origins.insert(tag, TagOrigin { derived, is_accumulated: false });
            }
        }
        origins
    }
}

fn data(event: &Event, cx: &mut CompileContext<'_>) -> BTreeMap<Name, DataField> {
    let mut fields = BTreeMap::new();
    for (name, type_name) in &event.data {
        let optional = type_name.value.ends_with('?');
        match TagKind::from_name(type_name.value.trim_end_matches('?')) {
            Some(kind) if kind != TagKind::Enum => {
                fields.insert(name.as_str().into(), DataField { kind, optional });
            }
            _ => cx.error(
                type_name.at,
                format!(
                    "event {}: data field {name} has the unknown type {}",
                    event.id.value, type_name.value
                ),
                "use number, int, bool, string or time, with a ? when it may be missing",
            ),
        }
    }
    fields
}

/// Compiles one update of an event.
struct UpdateCompiler<'a> {
    label: String,
    data: &'a BTreeMap<Name, DataField>,
    fields: &'a HashMap<&'a str, BTreeMap<Name, DataField>>,
    groups: &'a HashSet<&'a str>,
    raw: &'a RawUpdate,
}

impl<'a> UpdateCompiler<'a> {
    fn update(
        &self,
        cx: &mut CompileContext<'_>,
        kinds: &mut UpdateKinds,
        causes: &mut Vec<(&'a str, Update)>,
    ) -> Option<Update> {
        let when = optional(&self.raw.when, |text| cx.rule_with_data(text, self.data, &self.label));
        let change = self.change(cx, kinds, causes);
        Some(Update { when: when?, change: change?, since: None })
    }

    fn change(
        &self,
        cx: &mut CompileContext<'_>,
        kinds: &mut UpdateKinds,
        causes: &mut Vec<(&'a str, Update)>,
    ) -> Option<EventChange> {
        let at = self.raw.position.at;
        let mut changes = self.raw.changes.iter();
        let (Some((operation, text)), None) = (changes.next(), changes.next()) else {
            let message = format!("{}: an update has {} changes", self.label, self.raw.changes.len());
            return cx.fail(
                at,
                message,
                format!("give exactly one of {}", UPDATE_OPERATIONS.names().join(", ")),
            );
        };
        if let "own" | "disown" = operation.as_str() {
            self.check_parameters(operation, cx)?;
            let product = cx.formula_with_data(Formula::text_value, text, self.data, &self.label)?;
            return Some(if operation == "own" {
                EventChange::Own(product)
            } else {
                EventChange::Disown(product)
            });
        }
        let Some(id) = &self.raw.tag else {
            return cx.fail(at, format!("{}: an update names no tag", self.label), "add tag");
        };
        let tag = cx.writable_tag(id, &self.label);
        let derivation = self.derivation(operation, cx)?;
        let tag = tag?;
        if operation != "unset" {
            self.check_consistent(tag, derivation.as_ref(), kinds, cx, id.at)?;
        }
        if operation == "near" {
            return self.near(text, tag, cx, causes);
        }
        let change = self.tag_change(operation, text, tag, derivation.as_ref(), cx)?;
        match &change {
            EventChange::Set(..) | EventChange::Unset(_) if derivation.is_none() => {
                kinds.plain.entry(tag.number).or_default().insert(PlainChange::Set);
            }
            EventChange::Fold(_, op, _) => {
                kinds.plain.entry(tag.number).or_default().insert(PlainChange::Fold(*op));
            }
            _ => {}
        }
        Some(change)
    }

    /// A windowed tag stores time buckets, so it can't be mixed with other kinds of update, except `unset`.
    fn check_consistent(
        &self,
        tag: &Tag,
        derivation: Option<&Derived>,
        kinds: &mut UpdateKinds,
        cx: &mut CompileContext<'_>,
        at: FilePosition,
    ) -> Option<()> {
        let is_dwell = matches!(derivation, Some(Derived::Dwell { .. }));
        if is_dwell && tag.kind == TagKind::Enum {
            let message = format!("{}: tag {} is an enum, and dwell gives a fence", self.label, tag.id);
            return cx.fail(at, message, "declare it as string, time, number, int or bool");
        }
        let is_most = matches!(derivation, Some(Derived::Usual { statistic: Statistic::Most, .. }));
        if is_most && matches!(tag.kind, TagKind::Bool | TagKind::Time) {
            let message = format!("{}: most of tag {}, which is {}", self.label, tag.id, tag.kind.as_str());
            return cx.fail(at, message, "declare it as string, enum, int or number");
        }
        if derivation.is_some()
            && !is_dwell
            && !is_most
            && !matches!(tag.kind, TagKind::Int | TagKind::Number)
        {
            let message =
                format!("{}: tag {} is {}, and sums are numbers", self.label, tag.id, tag.kind.as_str());
            return cx.fail(at, message, "declare it as number");
        }
        if kinds.derived.entry(tag.number).or_insert_with(|| derivation.cloned()).as_ref() != derivation {
            let message = format!("{}: tag {} is changed in two ways", self.label, tag.id);
            return cx.fail(
                at,
                message,
                "derive it with one window or half_life everywhere, or use two tags",
            );
        }
        Some(())
    }

    fn tag_change(
        &self,
        operation: &str,
        text: &Text,
        tag: &Tag,
        derivation: Option<&Derived>,
        cx: &mut CompileContext<'_>,
    ) -> Option<EventChange> {
        let number = tag.number;
        let typed = |cx: &mut CompileContext<'_>| {
            cx.formula_with_data(
                |text, scope| Formula::for_tag(text, scope, number),
                text,
                self.data,
                &self.label,
            )
        };
        match operation {
            "set" | "last" => return Some(EventChange::Set(number, typed(cx)?)),
            "most" => return Some(EventChange::Most(number, typed(cx)?)),
            "min" | "max" if tag.kind == TagKind::Time => {
                cx.require_version(text.at, &format!("{operation} of a time"), ClusterVersion::V7);
                let op = if operation == "min" { FoldOp::Min } else { FoldOp::Max };
                return Some(EventChange::Fold(number, op, typed(cx)?));
            }
            "unset" | "count" | "gap" if text.value != "true" => {
                return cx.fail(
                    text.at,
                    format!("{}: {operation} is {}", self.label, text.value),
                    "write true",
                );
            }
            "unset" => return Some(EventChange::Unset(number)),
            "dwell" => return self.dwell(number, cx),
            "distinct" => {
                let formula = cx.formula_with_data(Formula::any_type, text, self.data, &self.label)?;
                return Some(EventChange::Distinct(number, formula));
            }
            _ if !matches!(tag.kind, TagKind::Int | TagKind::Number) => {
                let message =
                    format!("{}: {operation} of tag {}, which is {}", self.label, tag.id, tag.kind.as_str());
                return cx.fail(text.at, message, "use set, or declare the tag as number");
            }
            _ => {}
        }
        let counts_events = matches!(operation, "count" | "gap");
        let formula = cx.formula_with_data(
            |text, scope| Formula::number(if counts_events { "1" } else { text }, scope),
            text,
            self.data,
            &self.label,
        )?;
        if operation == "crosses" {
            let base = self.raw.terms.get("of");
            let percent_of =
                optional(&base, |base| cx.formula_with_data(Formula::number, base, self.data, &self.label))?;
            return Some(EventChange::Crosses { tag: number, amount: formula, percent_of });
        }
        Some(match (operation, derivation) {
            (_, Some(_)) => EventChange::Amount(number, formula),
            ("max", None) => EventChange::Fold(number, FoldOp::Max, formula),
            ("min", None) => EventChange::Fold(number, FoldOp::Min, formula),
            ("take", None) => EventChange::Fold(number, FoldOp::Take, formula),
            (_, None) => EventChange::Fold(number, FoldOp::Add, formula),
        })
    }

    /// Compiles a `dwell` update, which records the customer's location.
    fn dwell(&self, tag: TagNumber, cx: &mut CompileContext<'_>) -> Option<EventChange> {
        if let Some(group) = self.raw.terms.get("fences")
            && !self.groups.contains(group.value.as_str())
        {
            let message = format!("{}: no fence is in the group {}", self.label, group.value);
            cx.error(group.at, message, "declare one under fences, or leave the group out");
        }
        let group = self.raw.terms.get("fences").map(|group| &group.value);
        for fence in &cx.source.fences {
            if group.is_none() || fence.group.as_ref().map(|group| &group.value) == group {
                cx.refer("fences", &fence.id.value);
            }
        }

        let mut degrees = |name: &str| {
            cx.formula_with_data(Formula::number, self.raw.terms.get(name)?, self.data, &self.label)
        };
        let lat = degrees("lat");
        let lon = degrees("lon");
        Some(EventChange::Location { tag, lat: lat?, lon: lon? })
    }

    /// Compiles a `near` update, and adds the matching `Cause` update for the other event type to `causes`.
    fn near(
        &self,
        cause: &Text,
        tag: &Tag,
        cx: &mut CompileContext<'_>,
        causes: &mut Vec<(&'a str, Update)>,
    ) -> Option<EventChange> {
        cx.refer("events", &cause.value);
        let Some((event, data)) = self.fields.get_key_value(cause.value.as_str()) else {
            let message = format!("{}: unknown event {}", self.label, cause.value);
            return cx.fail(
                cause.at,
                message,
                "near takes the type of the event that the counted events must be close to",
            );
        };
        let mut key = None;
        let mut cause_key = None;
        if let Some(on) = self.raw.terms.get("on") {
            key = Some(cx.formula_with_data(Formula::any_type, on, self.data, &self.label)?);
            let label = format!("{} near {event}", self.label);
            cause_key = Some(cx.formula_with_data(Formula::any_type, on, data, label)?);
        }
        let cause_change = EventChange::Cause { tag: tag.number, key: cause_key };
        causes.push((event, Update { when: None, change: cause_change, since: None }));
        Some(EventChange::Near { tag: tag.number, key })
    }
}
