//! Applies an event: the updates that its type declares, in order and atomically.

use crate::command::outcome::{Outcome, Turn};
use crate::command::tags::plausible_time;
use crate::customer::Customer;
use crate::customer::dedupe::IdHash;
use crate::customer::derived_tags::dwell::{FENCES_MAX, Sighting};
use crate::customer::derived_tags::ledger::LedgerStep;
use crate::customer::derived_tags::levels::LevelMeasure;
use crate::customer::derived_tags::near::NearSide;
use crate::customer::derived_tags::{LocalNow, TagInput, value_hash};
use crate::customer::tags::TagWrite;
use playbook::base::command_error::CommandError;
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::base::value_map::ShortText;
use playbook::dictionary::{tag_value, whole};
use playbook::rules::PastResponse;
use playbook::{
    Derived, EventChange, EventType, Facts, Folding, Formula, Playbook, Scalar, Tag, TagKind, TagNumber,
    TagValue, Update, affinity,
};

/// The field of an event's data in which an inventory says what the customer's other products of the same offering mean: `still_owned`,
/// that one of them keeps it from being disowned, and `as_of`, the millisecond of the latest change among them all.
pub const INVENTORY: &str = "_inventory";
/// A product's name, bytes.
const PRODUCT_BYTES_MAX: usize = 256;
/// Larger amounts could overflow a sum.
const AMOUNT_MAX: f64 = 1e200;

impl Customer {
    /// Applies one event. A rejected event's id is not recorded, so it can be corrected and resent.
    pub(super) fn on_event(&mut self, event: &Event, turn: Turn<'_>, outcome: &mut Outcome) -> EventOutcome {
        let playbook = &turn.active.playbook;
        let hash = IdHash::event(&event.source, &event.id);
        if self.recent.knows_event(hash) {
            return EventOutcome::Duplicate;
        }
        let at = event.at.unwrap_or(turn.now);
        let checked = plausible_time("time", at, turn.now).and_then(|()| checked_type(playbook, event));
        let (source, kind) = match checked {
            Ok(declared) => declared,
            Err(refusal) => return EventOutcome::Rejected(refusal),
        };
        let present = self.present(playbook, turn.now);
        self.refresh_for(kind, playbook, &present);
        let heard = AppliedEvent { playbook, data: &event.data, at, present };
        if let Err(refusal) = self.check_values(kind, &heard) {
            return EventOutcome::Rejected(refusal);
        }
        for update in &kind.updates {
            self.on_update(update, &heard, source);
        }
        self.move_on(Some(&event.kind), &heard);
        self.recent.record_event(hash, turn.now);
        self.count_event(event, &heard, turn, outcome);
        self.count_for_targets(event, &heard, turn);
        self.advance_journeys_on_event(&event.kind, &heard, turn, outcome);
        EventOutcome::Accepted
    }

    /// A tag may be set from the event's data, and a product owned: a value that does not fit is found before anything
    /// is written.
    fn check_values(&self, kind: &EventType, heard: &AppliedEvent<'_>) -> Result<(), CommandError> {
        let facts = heard.facts(self);
        let runs =
            |update: &&Update| update.when.as_ref().is_none_or(|when| when.holds(&facts) == Some(true));
        for update in kind.updates.iter().filter(runs) {
            let (formula, expected) = match &update.change {
                EventChange::Set(number, formula) => {
                    let Some(tag) = heard.playbook.tags.get(number) else { continue };
                    let Some(Scalar::Text(text)) = formula.scalar(&facts) else { continue };
                    let fits = tag_value(&heard.playbook.dictionary, tag, &Value::Text(text.to_owned()));
                    (formula, fits.err().map(|expected| format!("tag {} takes {expected}", tag.id)))
                }
                EventChange::Own(formula) => {
                    let Some(Scalar::Text(text)) = formula.scalar(&facts) else { continue };
                    let long = text.len() > PRODUCT_BYTES_MAX;
                    (formula, long.then(|| format!("a product's name has at most {PRODUCT_BYTES_MAX} bytes")))
                }
                _ => continue,
            };
            if let Some(expected) = expected {
                let detail = format!("{} of this event does not fit: {expected}", formula.text());
                return Err(CommandError { code: "bad_event_data", detail });
            }
        }
        Ok(())
    }

    /// A formula over something missing changes nothing, and what may not be kept is not noted.
    fn on_update(&mut self, update: &Update, heard: &AppliedEvent<'_>, source: &Name) {
        if update.change.noted().is_some_and(|tag| !self.may_note(tag, heard.playbook, heard.present.now)) {
            return;
        }
        let holds = |rule: &playbook::Rule| rule.holds(&heard.facts(self)) == Some(true);
        if !update.when.as_ref().is_none_or(holds) {
            return;
        }
        let number_of = |formula: &Formula| formula.value(&heard.facts(self));
        let hash_of = |formula: &Formula| formula.scalar(&heard.facts(self)).map(value_hash);
        match &update.change {
            EventChange::Set(tag, formula) => {
                if let Some(value) = self.value_for(*tag, formula, heard) {
                    self.set(*tag, value, heard, source);
                }
            }
            EventChange::Fold(tag, folding, formula) => {
                if let Some(amount) = number_of(formula) {
                    self.fold(*tag, *folding, amount, heard, source);
                }
            }
            EventChange::Amount(tag, formula) => {
                if let Some(amount) = number_of(formula).filter(plausible) {
                    self.record(*tag, TagInput::Amount(amount), heard);
                }
            }
            EventChange::Thing(tag, formula) => {
                if let Some(hash) = hash_of(formula) {
                    self.record(*tag, TagInput::Thing(hash), heard);
                }
            }
            EventChange::Towards { tag, amount, percent_of } => {
                if let Some(amount) = number_of(amount).filter(plausible) {
                    let measure = match percent_of {
                        Some(full) => LevelMeasure::PercentOf(number_of(full)),
                        None => LevelMeasure::Amount,
                    };
                    self.record(*tag, TagInput::Towards(amount, measure), heard);
                }
            }
            EventChange::Counted { tag, key } | EventChange::Cause { tag, key } => {
                let side = match &update.change {
                    EventChange::Cause { .. } => NearSide::Cause,
                    _ => NearSide::Counted,
                };
                if let Some(key) = key.as_ref().map_or(Some(0), hash_of) {
                    self.record(*tag, TagInput::Near(side, key), heard);
                }
            }
            EventChange::Seen { tag, lat, lon } => {
                if let (Some(lat), Some(lon)) = (number_of(lat), number_of(lon)) {
                    self.record_location(*tag, lat, lon, heard);
                }
            }
            EventChange::Unset(tag) => {
                if let Some(tag) = heard.playbook.tags.get(tag)
                    && self.unset(tag, heard.at, &heard.present) == TagWrite::Changed
                {
                    self.note_change(tag.number, heard.playbook);
                }
            }
            EventChange::Own(formula) | EventChange::Disown(formula) => {
                let product = match formula.scalar(&heard.facts(self)) {
                    Some(Scalar::Text(text)) => Name::from(text),
                    _ => return,
                };
                let inventory = |field: &str| heard.data.at(INVENTORY)?.at(field);
                let owned = matches!(update.change, EventChange::Own(_));
                let at = match inventory("as_of") {
                    Some(Value::Int(ms)) => {
                        Timestamp::from_ms(*ms).min(heard.present.now.plus_ms(FUTURE_MAX_MS)).max(heard.at)
                    }
                    _ => heard.at,
                };
                if owned || !matches!(inventory("still_owned"), Some(Value::Bool(true))) {
                    self.record_product(product, owned, at);
                }
            }
        }
    }

    /// Records the geofences that contain the customer. Needs consent to `location` and valid coordinates.
    fn record_location(&mut self, number: TagNumber, lat: f64, lon: f64, heard: &AppliedEvent<'_>) {
        let Some(tag) = heard.playbook.tags.get(&number) else { return };
        let Some(Derived::Dwell { group, .. }) = &tag.derived else { return };
        if lat.abs() > 90.0
            || lon.abs() > 180.0
            || !self.consents.permits_location(&heard.playbook.default_bases, heard.present.now)
        {
            return;
        }
        let mut sighting = Sighting::default();
        for around in heard.playbook.fences.around(lat, lon, group.as_deref()).iter().take(FENCES_MAX) {
            let side = if around.inside { &mut sighting.inside } else { &mut sighting.near };
            side.push(Name::clone(&around.fence.id));
        }
        self.record(number, TagInput::Seen(sighting), heard);
    }

    /// The latest timestamp wins, regardless of arrival order.
    fn record_product(&mut self, product: Name, owned: bool, at: Timestamp) {
        if !self.derivations.marks.record_product(&product, at) {
            return;
        }
        let changed = if owned { self.products.insert(product) } else { self.products.remove(&product) };
        if changed {
            self.changed_for_decisions();
            self.stirred.products = true;
        }
    }

    fn value_for(&self, tag: TagNumber, formula: &Formula, heard: &AppliedEvent<'_>) -> Option<TagValue> {
        let tag = heard.playbook.tags.get(&tag)?;
        let facts = heard.facts(self);
        let value = match (formula.scalar(&facts)?, tag.kind) {
            (Scalar::Time(at), TagKind::Time) => return Some(TagValue::Time(at)),
            (Scalar::Number(number), TagKind::Int) => return Some(TagValue::Int(number.round() as i64)),
            (Scalar::Bool(bool), _) => Value::Bool(bool),
            (Scalar::Int(int), _) => Value::Int(int),
            (Scalar::Number(number), _) => Value::Number(number),
            (Scalar::Text(text) | Scalar::Word(text), _) => Value::Text(text.to_owned()),
            (Scalar::Time(at), _) => Value::Text(at.to_string()),
        };
        tag_value(&heard.playbook.dictionary, tag, &value).ok()
    }

    fn set(&mut self, number: TagNumber, value: TagValue, heard: &AppliedEvent<'_>, source: &Name) {
        let Some(tag) = heard.playbook.tags.get(&number) else { return };
        let written = self.write_tag(tag, value, heard.at, source, &heard.present);
        if written != TagWrite::Kept && tag.derived.is_none() {
            self.tags.set_apart(number);
        }
        if written == TagWrite::Changed {
            self.note_change(number, heard.playbook);
        }
    }

    /// Counts an amount on to a number tag. Where nothing else changes the tag, the order of events does not matter.
    fn fold(
        &mut self,
        number: TagNumber,
        folding: Folding,
        amount: f64,
        heard: &AppliedEvent<'_>,
        source: &Name,
    ) {
        let Some(tag) = heard.playbook.tags.get(&number) else { return };
        let step = match folding {
            Folding::Add => LedgerStep::Add(amount),
            Folding::Max => LedgerStep::Max(amount),
            Folding::Min => LedgerStep::Min(amount),
            Folding::Take => LedgerStep::Take(amount),
        };
        if tag.derived == Some(Derived::Ledger) {
            self.record(number, TagInput::Entry(step), heard);
            return;
        }
        if self.derivations.marks.outdate(number, heard.at) {
            return;
        }
        let entry = self.tags.get(number);
        let as_of = entry.map_or(heard.at, |entry| entry.as_of.max(heard.at));
        let Some(folded) = step.after(entry.and_then(|entry| affinity::number(&entry.value))) else { return };
        let value = match tag.kind {
            TagKind::Int => TagValue::Int(folded.round() as i64),
            _ => TagValue::Number(folded),
        };
        let changed = entry.map(|entry| &entry.value) != Some(&value);
        self.tags.put(number, value, as_of, source);
        self.tags.set_apart(number);
        if changed {
            self.note_change(number, heard.playbook);
        }
    }

    /// Adds the event's value to a derived tag and computes the tag again.
    fn record(&mut self, number: TagNumber, said: TagInput, heard: &AppliedEvent<'_>) {
        let Some(tag) = heard.playbook.tags.get(&number) else { return };
        if self.update_derived_tag(tag, said, heard.at, &heard.present) {
            self.note_change(number, heard.playbook);
        }
    }

    /// Returns whether the tag's value changed.
    pub(super) fn update_derived_tag(
        &mut self,
        tag: &Tag,
        said: TagInput,
        at: Timestamp,
        present: &LocalNow,
    ) -> bool {
        let Some(derived) = &tag.derived else { return false };
        let there = self.tags.get(tag.number);
        let known = there.and_then(|entry| Some((affinity::number(&entry.value)?, entry.as_of)));
        self.derivations.record(tag.number, derived, said, at, || known, present)
            && self.refresh_derived(tag, present)
    }
}

fn plausible(amount: &f64) -> bool {
    amount.abs() <= AMOUNT_MAX
}

/// The declared type with its name, if the event's data fits it.
fn checked_type<'a>(
    playbook: &'a Playbook,
    event: &Event,
) -> Result<(&'a Name, &'a EventType), CommandError> {
    let Some((name, kind)) = playbook.events.get_key_value(event.kind.as_str()) else {
        return Err(CommandError::new(
            "unknown_event_type",
            format!("event type {} is not declared in the active playbook", event.kind),
        ));
    };
    for (field, declared) in &kind.data {
        let fits = match event.data.at(field) {
            None | Some(Value::Null) => declared.optional,
            Some(value) => fits(declared.kind, value),
        };
        if !fits {
            let found = event.data.at(field).map_or("nothing", Value::kind);
            return Err(CommandError::new(
                "bad_event_data",
                format!("data.{field} of {} must be {}, found {found}", event.kind, declared.kind.word()),
            ));
        }
    }
    Ok((name, kind))
}

fn fits(kind: TagKind, value: &Value) -> bool {
    match (kind, value) {
        (TagKind::Int | TagKind::Number, Value::Int(_)) | (TagKind::Bool, Value::Bool(_)) => true,
        (TagKind::Number, Value::Number(number)) => number.is_finite(),
        (TagKind::Int, Value::Number(number)) => whole(*number).is_some(),
        (TagKind::Text | TagKind::Enum, Value::Text(_)) => true,
        (TagKind::Time, Value::Text(text)) => Timestamp::parse(text).is_some(),
        _ => false,
    }
}

pub(crate) struct AppliedEvent<'a> {
    pub(super) playbook: &'a Playbook,
    pub(super) data: &'a Value,
    pub(super) at: Timestamp,
    pub(super) present: LocalNow,
}

impl AppliedEvent<'_> {
    pub(super) fn facts<'a>(&'a self, customer: &'a Customer) -> EventFacts<'a> {
        EventFacts { heard: self, customer }
    }
}

/// What the rules of an update may read: the event, and the customer as left by the updates before.
pub(super) struct EventFacts<'a> {
    heard: &'a AppliedEvent<'a>,
    customer: &'a Customer,
}

impl Facts for EventFacts<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.customer.fresh_tag(tag, self.heard.playbook, self.heard.present.now)
    }

    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        Scalar::of(self.heard.data.at(path)?)
    }

    fn event_time(&self) -> Option<Timestamp> {
        Some(self.heard.at)
    }

    fn owns(&self, product: &str) -> bool {
        self.customer.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        Some(self.customer.refusals.has(past, self.now()))
    }

    fn now(&self) -> Timestamp {
        self.heard.present.now
    }
}

/// Something that happened.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Event {
    /// Its identity, together with `source`.
    pub id: ShortText,
    /// The sender.
    pub source: ShortText,
    /// Its type, as declared in the playbook.
    pub kind: ShortText,
    /// When it happened; the time of arrival when the sender gave none.
    pub at: Option<Timestamp>,
    pub data: Value,
}

/// What became of one event.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum EventOutcome {
    /// Applied.
    Accepted,
    /// Already applied; ignored.
    Duplicate,
    /// Not applied.
    Rejected(CommandError),
}
