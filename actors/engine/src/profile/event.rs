//! Applies an event: the updates that its type declares, in order and atomically.

use crate::inputs::event::check_timestamp;
use crate::inputs::{Event, Turn};
use crate::profile::ProfileMut;
use crate::profile::products::PRODUCT_BYTES_MAX;
use crate::profile::tags::at_event::TagsAtEvent;
use crate::state::journey::ChangedTags;
use crate::state::profile::derived_tags::dwell::{FENCES_MAX, LocationSample};
use crate::state::profile::derived_tags::interval_join::JoinSide;
use crate::state::profile::derived_tags::ledger::LedgerStep;
use crate::state::profile::derived_tags::thresholds::ThresholdUnit;
use crate::state::profile::derived_tags::{TagInput, value_hash};
use crate::state::{Customer, LocalNow, TagWrite};
use playbook::base::command_error::CommandError;
use playbook::dictionary::{tag_value, to_exact_int};
use playbook::rules::PastResponse;
use playbook::{
    Derived, EventChange, EventType, FoldOp, Formula, Name, Playbook, RuleInputs, Scalar, Tag, TagKind,
    TagNumber, TagValue, Timestamp, Update, Value, affinity,
};

/// Larger amounts could overflow a sum.
const AMOUNT_MAX: f64 = 1e200;

impl ProfileMut<'_> {
    /// Applies the updates that the event's type declares: all of them, or none.
    pub(crate) fn apply_event<'a>(
        &mut self,
        event: &'a Event,
        turn: Turn<'a>,
    ) -> Result<AppliedEvent<'a>, CommandError> {
        let (source, event_type, applied_event) = self.prepare_event(event, turn)?;
        self.review_round_moves((source, event_type), &applied_event, turn);
        let held = self
            .timed_rules_before(applied_event.playbook, applied_event.at, |inputs| inputs.has_event(source));
        for update in &event_type.updates {
            if update.since.is_none_or(|since| applied_event.at >= since) {
                self.on_update(update, &applied_event, source, turn);
            }
        }
        self.advance_lifecycle(Some(&event.kind), &applied_event, held);
        self.compute_for_event(event_type, applied_event.playbook, turn.now);
        Ok(applied_event)
    }

    /// Applies only the updates of these tags, as far as they do not count the event on its arrival.
    pub(crate) fn fill_from_event(
        &mut self,
        event: &Event,
        tags: &[TagNumber],
        turn: Turn<'_>,
    ) -> Result<(), CommandError> {
        let (source, event_type, applied_event) = self.prepare_event(event, turn)?;
        for update in &event_type.updates {
            let is_filled = update.change.changed_tag().is_some_and(|tag| tags.contains(&tag));
            if is_filled && update.since.is_none_or(|since| applied_event.at < since) {
                self.on_update(update, &applied_event, source, turn);
            }
        }
        *self.pending_changes_mut() = ChangedTags::default();
        Ok(())
    }

    /// Validates the event, and refreshes the tags that it reads. Also returns its type's name and declaration.
    fn prepare_event<'a>(
        &mut self,
        event: &'a Event,
        turn: Turn<'a>,
    ) -> Result<(&'a Name, &'a EventType, AppliedEvent<'a>), CommandError> {
        let playbook = &turn.active.playbook;
        let at = event.at.unwrap_or(turn.now);
        check_timestamp("time", at, turn.now)?;
        let (source, event_type) = checked_type(playbook, event)?;

        let local_now = self.local_now(playbook, turn.now);
        self.refresh_for_event(event_type, playbook, &local_now);
        let applied_event = AppliedEvent { playbook, data: &event.data, at, local_now };
        self.check_values(event_type, &applied_event)?;
        Ok((source, event_type, applied_event))
    }

    /// Applies one update. Skips it if its formula lacks an input, or if the tag may not be stored.
    pub(super) fn on_update(
        &mut self,
        update: &Update,
        event: &AppliedEvent<'_>,
        source: &Name,
        turn: Turn<'_>,
    ) {
        if update
            .change
            .target_tag()
            .is_some_and(|tag| !self.may_write_tag(tag, event.playbook, event.local_now.now))
        {
            return;
        }

        let holds = |rule: &playbook::Rule| rule.holds(&event.rule_inputs(self)) == Some(true);
        if !update.when.as_ref().is_none_or(holds) {
            return;
        }

        let eval_number = |formula: &Formula| formula.value(&event.rule_inputs(self));
        let eval_hash = |formula: &Formula| formula.scalar(&event.rule_inputs(self)).map(value_hash);

        match &update.change {
            EventChange::Set(tag, formula) => {
                if let Some(value) = self.value_for(*tag, formula, event) {
                    self.set_from_event(*tag, value, event, source);
                }
            }
            EventChange::Fold(tag, op, formula) => {
                let amount = formula.scalar(&event.rule_inputs(self)).and_then(|value| match value {
                    Scalar::Time(at) => Some(at.ms() as f64),
                    other => other.as_number(),
                });
                if let Some(amount) = amount {
                    self.fold_into_tag(*tag, *op, amount, event, source);
                }
            }
            EventChange::Amount(tag, formula) => {
                if let Some(amount) = eval_number(formula).filter(is_plausible) {
                    self.record_tag_input(*tag, TagInput::Amount(amount), event);
                }
            }
            EventChange::Distinct(tag, formula) => {
                if let Some(hash) = eval_hash(formula) {
                    self.record_tag_input(*tag, TagInput::DistinctValue(hash), event);
                }
            }
            EventChange::Most(tag, formula) => {
                let input = self.value_for(*tag, formula, event).and_then(|value| match value {
                    TagValue::Text(text) => Some(TagInput::Text(Name::from(&*text))),
                    TagValue::Enum(value) => {
                        event.playbook.dictionary.enum_text(*tag, value).cloned().map(TagInput::Text)
                    }
                    other => to_amount(&other).map(TagInput::Amount),
                });
                if let Some(input) = input {
                    self.record_tag_input(*tag, input, event);
                }
            }
            EventChange::Crosses { tag, amount, percent_of } => {
                if let Some(amount) = eval_number(amount).filter(is_plausible) {
                    let unit = match percent_of {
                        Some(full) => ThresholdUnit::PercentOf(eval_number(full)),
                        None => ThresholdUnit::Amount,
                    };
                    self.record_tag_input(*tag, TagInput::ThresholdAmount(amount, unit), event);
                }
            }
            EventChange::Near { tag, key } | EventChange::Cause { tag, key } => {
                let side = match &update.change {
                    EventChange::Cause { .. } => JoinSide::Cause,
                    _ => JoinSide::Counted,
                };
                if let Some(key) = key.as_ref().map_or(Some(0), eval_hash) {
                    self.record_tag_input(*tag, TagInput::Near(side, key), event);
                }
            }
            EventChange::Location { tag, lat, lon } => {
                if let (Some(lat), Some(lon)) = (eval_number(lat), eval_number(lon)) {
                    self.record_location(*tag, lat, lon, event);
                }
            }
            EventChange::Unset(tag) => {
                if let Some(tag) = event.playbook.tags.get(tag)
                    && self.unset(tag, event) == TagWrite::Changed
                {
                    self.record_tag_change(tag.number, event.playbook);
                }
            }
            EventChange::Own(formula) | EventChange::Disown(formula) => {
                let product = match formula.scalar(&event.rule_inputs(self)) {
                    Some(Scalar::Text(text)) => Name::from(text),
                    _ => return,
                };
                let is_owned = matches!(update.change, EventChange::Own(_));
                self.on_ownership_event(&product, is_owned, event, turn);
            }
        }
    }

    /// Records the geofences that contain the customer. Needs consent to `location` and valid coordinates.
    fn record_location(&mut self, number: TagNumber, lat: f64, lon: f64, event: &AppliedEvent<'_>) {
        let Some(tag) = event.playbook.tags.get(&number) else { return };
        let Some(Derived::Dwell { group, .. }) = &tag.derived else { return };
        if lat.abs() > 90.0
            || lon.abs() > 180.0
            || !self.consents.permits_location(&event.playbook.default_bases, event.local_now.now)
        {
            return;
        }
        let mut sample = LocationSample::default();
        for nearby in event.playbook.fences.find_nearby(lat, lon, group.as_deref()).iter().take(FENCES_MAX) {
            let side = if nearby.inside { &mut sample.inside } else { &mut sample.near };
            side.push(Name::clone(&nearby.fence.id));
        }
        self.record_tag_input(number, TagInput::Location(sample), event);
    }

    fn set_from_event(
        &mut self,
        number: TagNumber,
        value: TagValue,
        event: &AppliedEvent<'_>,
        source: &Name,
    ) {
        let Some(tag) = event.playbook.tags.get(&number) else { return };
        let write = self.write_tag(tag, value, source, event);
        if write != TagWrite::Ignored && tag.derived.is_none() {
            self.tags_mut().isolate(number);
        }
        if write == TagWrite::Changed {
            self.record_tag_change(number, event.playbook);
        }
    }

    /// Folds an amount into a numeric tag. The order of events does not matter unless something else changes the tag.
    fn fold_into_tag(
        &mut self,
        number: TagNumber,
        op: FoldOp,
        amount: f64,
        event: &AppliedEvent<'_>,
        source: &Name,
    ) {
        let Some(tag) = event.playbook.tags.get(&number) else { return };
        let step = match op {
            FoldOp::Add => LedgerStep::Add(amount),
            FoldOp::Max => LedgerStep::Max(amount),
            FoldOp::Min => LedgerStep::Min(amount),
            FoldOp::Take => LedgerStep::Take(amount),
        };
        if tag.derived == Some(Derived::Ledger) {
            self.record_tag_input(number, TagInput::LedgerEntry(step), event);
            return;
        }
        self.backdate_tag(tag, event.at, event.local_now.now);
        if self.derivations.tombstones.supersedes(number, event.at) {
            return;
        }
        let entry = self.tags.get(number);
        let as_of = entry.map_or(event.at, |entry| entry.as_of.max(event.at));
        let Some(folded) = step.apply_to(entry.and_then(|entry| to_amount(&entry.value))) else {
            return;
        };
        let value = from_amount(folded, tag.kind);
        let changed = entry.map(|entry| &entry.value) != Some(&value);
        self.tags_mut().put(number, value, as_of, source);
        self.tags_mut().isolate(number);
        if changed {
            self.record_tag_change(number, event.playbook);
        }
    }

    /// Adds the event's value to a derived tag and computes the tag again.
    fn record_tag_input(&mut self, number: TagNumber, input: TagInput, event: &AppliedEvent<'_>) {
        let Some(tag) = event.playbook.tags.get(&number) else { return };
        if self.update_derived_tag(tag, input, event) {
            self.record_tag_change(number, event.playbook);
        }
    }

    /// Returns whether the tag's value changed.
    pub(crate) fn update_derived_tag(
        &mut self,
        tag: &Tag,
        input: TagInput,
        event: &AppliedEvent<'_>,
    ) -> bool {
        let AppliedEvent { playbook, at, ref local_now, .. } = *event;
        let Some(derived) = &tag.derived else { return false };
        self.backdate_tag(tag, at, local_now.now);
        let existing = self.tags.get(tag.number);
        let current = existing.and_then(|entry| Some((to_amount(&entry.value)?, entry.as_of)));
        self.derivations_mut().record(tag.number, derived, input, at, || current, local_now)
            && self.refresh_derived(tag, playbook, local_now)
    }
}

impl Customer {
    /// Validates the tag values and product names taken from the event's data, before anything is written.
    fn check_values(&self, event_type: &EventType, event: &AppliedEvent<'_>) -> Result<(), CommandError> {
        let inputs = event.rule_inputs(self);
        let applies =
            |update: &&Update| update.when.as_ref().is_none_or(|when| when.holds(&inputs) == Some(true));
        for update in event_type.updates.iter().filter(applies) {
            let (formula, expected) = match &update.change {
                EventChange::Set(number, formula) | EventChange::Most(number, formula) => {
                    let Some(tag) = event.playbook.tags.get(number) else { continue };
                    let Some(Scalar::Text(text)) = formula.scalar(&inputs) else { continue };
                    let parsed = tag_value(&event.playbook.dictionary, tag, &Value::Text(text.to_owned()));
                    (formula, parsed.err().map(|expected| format!("tag {} takes {expected}", tag.id)))
                }
                EventChange::Own(formula) => {
                    let Some(Scalar::Text(text)) = formula.scalar(&inputs) else { continue };
                    let is_too_long = text.len() > PRODUCT_BYTES_MAX;
                    (
                        formula,
                        is_too_long
                            .then(|| format!("a product's name has at most {PRODUCT_BYTES_MAX} bytes")),
                    )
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

    fn value_for(&self, tag: TagNumber, formula: &Formula, event: &AppliedEvent<'_>) -> Option<TagValue> {
        let tag = event.playbook.tags.get(&tag)?;
        to_tag_value(formula.scalar(&event.rule_inputs(self))?, tag, event.playbook)
    }
}

/// The result of a formula as a value of the tag; `None` if the tag does not take it.
pub(super) fn to_tag_value(scalar: Scalar<'_>, tag: &Tag, playbook: &Playbook) -> Option<TagValue> {
    match (scalar, tag.kind) {
        (Scalar::Time(at), TagKind::Time) => Some(TagValue::Time(at)),
        (Scalar::Number(number), TagKind::Int) => Some(TagValue::Int(number.round() as i64)),
        (scalar, _) => tag_value(&playbook.dictionary, tag, &to_value(scalar)).ok(),
    }
}

/// A value as events fold it. A time is its milliseconds.
pub(crate) fn to_amount(value: &TagValue) -> Option<f64> {
    match value {
        TagValue::Time(at) => Some(at.ms() as f64),
        other => affinity::tag_as_f64(other),
    }
}

pub(crate) fn from_amount(amount: f64, kind: TagKind) -> TagValue {
    match kind {
        TagKind::Int => TagValue::Int(amount.round() as i64),
        TagKind::Time => TagValue::Time(Timestamp::from_ms(amount as i64)),
        _ => TagValue::Number(amount),
    }
}

pub(crate) fn to_value(scalar: Scalar<'_>) -> Value {
    match scalar {
        Scalar::Bool(value) => Value::Bool(value),
        Scalar::Int(value) => Value::Int(value),
        Scalar::Number(value) => Value::Number(value),
        Scalar::Text(text) | Scalar::Name(text) => Value::Text(text.to_owned()),
        Scalar::Time(at) => Value::Text(at.to_string()),
    }
}

fn is_plausible(amount: &f64) -> bool {
    amount.abs() <= AMOUNT_MAX
}

/// Looks up the event's declared type and its name, and validates the event's data against it.
fn checked_type<'a>(
    playbook: &'a Playbook,
    event: &Event,
) -> Result<(&'a Name, &'a EventType), CommandError> {
    let Some((name, event_type)) = playbook.events.get_key_value(event.kind.as_str()) else {
        return Err(CommandError::new(
            "unknown_event_type",
            format!("event type {} is not declared in the active playbook", event.kind),
        ));
    };
    for (field, declared) in &event_type.data {
        let is_valid = match event.data.at(field) {
            None | Some(Value::Null) => declared.optional,
            Some(value) => matches_type(declared.kind, value),
        };
        if !is_valid {
            let found = event.data.at(field).map_or("nothing", Value::kind);
            return Err(CommandError::new(
                "bad_event_data",
                format!("data.{field} of {} must be {}, found {found}", event.kind, declared.kind.as_str()),
            ));
        }
    }
    Ok((name, event_type))
}

fn matches_type(kind: TagKind, value: &Value) -> bool {
    match (kind, value) {
        (TagKind::Int | TagKind::Number, Value::Int(_)) | (TagKind::Bool, Value::Bool(_)) => true,
        (TagKind::Number, Value::Number(number)) => number.is_finite(),
        (TagKind::Int, Value::Number(number)) => to_exact_int(*number).is_some(),
        (TagKind::Text | TagKind::Enum, Value::Text(_)) => true,
        (TagKind::Time, Value::Text(text)) => Timestamp::parse(text).is_some(),
        _ => false,
    }
}

pub(crate) struct AppliedEvent<'a> {
    pub(crate) playbook: &'a Playbook,
    pub(crate) data: &'a Value,
    pub(crate) at: Timestamp,
    pub(crate) local_now: LocalNow,
}

impl AppliedEvent<'_> {
    pub(crate) fn rule_inputs<'a>(&'a self, customer: &'a Customer) -> EventInputs<'a> {
        let tags = TagsAtEvent::new(customer, self.playbook, self.at, self.local_now.now);
        EventInputs { event: self, customer, tags }
    }
}

/// The inputs of an update's rules: the event, and the customer after the preceding updates.
pub(crate) struct EventInputs<'a> {
    event: &'a AppliedEvent<'a>,
    customer: &'a Customer,
    tags: TagsAtEvent<'a>,
}

impl RuleInputs for EventInputs<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.tags.get(tag)
    }

    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        Scalar::from_value(self.event.data.at(path)?)
    }

    fn event_time(&self) -> Option<Timestamp> {
        Some(self.event.at)
    }

    fn owns(&self, product: &str) -> bool {
        self.customer.owns(product, self.event.playbook, self.now())
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        Some(self.customer.refusals.has_response(past, self.now()))
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        Some(self.customer.zone(self.event.playbook, self.now()))
    }

    fn now(&self) -> Timestamp {
        self.event.local_now.now
    }
}
