//! Journey entry by event, tag change or campaign run.
//!
//! Only journeys subscribed to the event or tag are evaluated. Within a group, the customer enters the journey with the highest
//! expected value, or none if already in one. Imported history triggers no entry. A late event triggers one through its tags
//! only if the rule also held at its own time. An entry that a wrong clock has dated in the future delays no other, unless the journey allows only one.

use crate::decision::reasons::main_reason::PROFILING;
use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::inputs::event::Lateness;
use crate::journeys::JourneysMut;
use crate::profile::journey_inputs::{CurrentEvent, JourneyInputs};
use crate::state::journey::MissedJourney;
use crate::state::{Customer, JourneyInstance};
use playbook::arms::is_in_run_control;
use playbook::base::command_error::CommandError;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::origin::RunRound;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::journeys::Reentry;
use playbook::{Journey, Name, Playbook, Scalar};
use std::sync::Arc;

/// Limits cascades of steps whose tags trigger further entries. More indicates a configuration error.
const ROUNDS_MAX: usize = 8;
/// A longer entry key is replaced by its hash.
const KEY_BYTES_MAX: usize = 64;
/// The customer does not meet the journey's entry rule.
pub const ENTRY_CONDITION: &str = "entry_condition";
const NOT_ROLLED_OUT: &str = "not_rolled_out";
/// The customer has reached a limit on instances.
pub const TOO_MANY_JOURNEYS: &str = "too_many_journeys";
const ALREADY_RUNNING: &str = "already_running";
const ENTERED_BEFORE: &str = "entered_before";
const EXIT_CONDITION: &str = "exit_condition";
const IN_GROUP: &str = "in_group";
/// An event that misses `within` by more than this is imported history, and is not counted as a missed entry.
const LATENESS_COUNTED_MS_MAX: i64 = 30 * DAY_MS;

/// A round of a campaign run enters a customer into a journey.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct RunEntry {
    pub journey: Name,
    /// When the round started. Any later entry is attributed to this round, which makes the command idempotent.
    pub since: Timestamp,
    /// `None` in a preview and in a daily entry.
    pub run: Option<RunRound>,
    /// The size of the run's own control group, in hash buckets.
    pub control_buckets: u16,
}

impl JourneysMut<'_> {
    /// Enters the journey, with the run replacing the entry event. The entry's `when` and `reentry` still apply.
    /// Returns the reason code if the customer does not enter.
    pub(crate) fn on_run_entry(
        &mut self,
        entry: &RunEntry,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Option<&'static str>, CommandError> {
        let Some(journey) = turn.active.playbook.journeys.get(&entry.journey) else {
            return Err(CommandError::new(
                "unknown_journey",
                format!("the playbook has no journey {}", entry.journey),
            ));
        };
        if turn.before.is_empty() {
            // Erased since the run read it: an entry would store it again.
            return Ok(Some("unknown_customer"));
        }
        if self.has_entered_since(entry, turn.now) {
            return Ok(None);
        }
        let checked = self.check_run_entry(entry, journey, turn);
        let refusal_code = checked.as_ref().err().copied();
        if matches!(refusal_code, Some(ENTRY_CONDITION | PROFILING | NOT_ROLLED_OUT)) {
            return Ok(refusal_code);
        }

        // Count the exposure even if entry is refused for another reason: an earlier round can only have entered treated customers.
        if let Some(run_round) = &entry.run {
            let counts = self.as_measurement().record_run_entry_exposure(
                run_round,
                entry.control_buckets,
                journey,
                turn,
            );
            if let Some(exposure) = facts::from_assignment(counts, turn.now) {
                effects.emit(exposure);
            }
        }
        if let Ok(key) = checked {
            let instance = JourneyInstance {
                entered_by: entry.run.clone(),
                ..JourneyInstance::new(journey, key, turn.now)
            };
            self.start_journey(instance, journey, turn, effects);
            self.advance_journeys(turn, effects);
        }
        Ok(refusal_code)
    }

    /// Resumes the journeys that wait for this event, and enters those of `triggered` whose rules hold.
    pub(crate) fn advance_journeys_on_event(
        &mut self,
        event: &CurrentEvent<'_>,
        triggered: &[&Arc<Journey>],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        self.record_exit_event(event, turn);
        self.record_late_exit(event, turn, effects);
        self.apply_exit_conditions(Some(event), turn, effects);
        self.resume_on_event(event, turn, effects);
        self.enter_eligible(triggered, Some(event), turn, effects);
        self.advance_journeys(turn, effects);
    }

    /// Resumes and enters journeys after tags or products changed.
    pub(crate) fn advance_journeys(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        for _ in 0..ROUNDS_MAX {
            self.report_stage_updates(turn, effects);
            if self.pending_changes.is_empty() {
                return;
            }
            let changes = std::mem::take(self.pending_changes_mut());
            self.apply_exit_conditions(None, turn, effects);
            self.resume_on_change(turn, effects);
            let journeys = turn.active.playbook.journeys.on_change(&changes.tags, changes.products);
            self.enter_eligible(&journeys, None, turn, effects);
        }
        *self.pending_changes_mut() = crate::state::journey::ChangedTags::default();
    }

    fn enter_eligible(
        &mut self,
        journeys: &[&Arc<Journey>],
        event: Option<&CurrentEvent<'_>>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let mut candidates: Vec<(&Arc<Journey>, Option<Name>, f64)> = Vec::new();
        for journey in journeys {
            if event.is_none() && !self.may_enter_by_change(journey, turn) {
                continue;
            }
            let inputs = JourneyInputs::new(self, journey, event, turn);
            let verdict = check_entry_rule(journey, &inputs, event.is_some());
            if verdict == Err(ENTRY_CONDITION) || journey.is_archived || !journey.is_rolled_out_to(self.id())
            {
                continue;
            }
            if verdict.is_err() {
                let is_historical =
                    event.is_some_and(|event| journey.entry.is_historical(event.at, turn.now));
                if !is_historical
                    && self.consents_to_purpose(&journey.purpose, &turn.active.playbook, turn.now)
                {
                    record_missed_entry(journey, PROFILING, turn.now, effects);
                }
                continue;
            }

            let is_overtaken = |key: Option<&Name>| {
                event.is_some_and(|event| self.journeys.is_overtaken(journey, key, event.at, turn.now))
            };
            let checked = match instance_key(journey, &inputs) {
                _ if event.is_some_and(|event| journey.entry.is_historical(event.at, turn.now)) => {
                    Err("too_old")
                }
                Some(key) if is_overtaken(key.as_ref()) => Err(EXIT_CONDITION),
                Some(key) => self.check_entry(journey, key.as_ref(), turn).map(|()| key),
                None if is_key_hidden(journey, &inputs) => Err(PROFILING),
                None => Err("no_key"),
            };
            let key = match checked {
                Ok(key) => key,
                // A rule that stays true while its tags change is no new trigger.
                Err(ALREADY_RUNNING | ENTERED_BEFORE | EXIT_CONDITION) if event.is_none() => continue,
                Err(reason) => {
                    record_missed_entry(journey, reason, turn.now, effects);
                    continue;
                }
            };
            let worth = journey.expected_value.as_ref().and_then(|worth| worth.value(&inputs)).unwrap_or(0.0);
            match candidates
                .iter_mut()
                .find(|(other, ..)| journey.group.is_some() && other.group == journey.group)
            {
                Some(other) if worth > other.2 => {
                    record_missed_entry(other.0, IN_GROUP, turn.now, effects);
                    *other = (journey, key, worth);
                }
                Some(_) => record_missed_entry(journey, IN_GROUP, turn.now, effects),
                None => candidates.push((journey, key, worth)),
            }
        }
        for (journey, key, _) in candidates {
            if !self.journeys.has_room_for(&journey.id) && !self.is_running(journey, key.as_ref(), turn.now) {
                record_missed_entry(journey, TOO_MANY_JOURNEYS, turn.now, effects);
                let journey = Name::clone(&journey.id);
                self.journeys_mut().missed = Some(MissedJourney { journey, at: turn.now });
                effects.changed = true;
                continue;
            }
            let mut instance = JourneyInstance::new(journey, key, turn.now);
            if let Some(event) = event {
                instance.save_event_fields(journey, event.data);
            }
            self.start_journey(instance, journey, turn, effects);
        }
    }
}

impl Customer {
    /// Whether the event that has changed a tag is recent enough to enter the journey. Old rows are not judged by today's clock alone.
    fn may_enter_by_change(&self, journey: &Journey, turn: Turn<'_>) -> bool {
        let at = match turn.lateness {
            Lateness::Timely => return true,
            Lateness::Late(at) => at,
            Lateness::History => return false,
        };
        if turn.now.since_ms(at) > LATE_MAX_MS && journey.entry.is_historical(at, turn.now) {
            return false;
        }

        let Some(when) =
            journey.entry.when.as_ref().filter(|when| turn.active.playbook.depends_on_time(when))
        else {
            return true;
        };
        let inputs = JourneyInputs::new(self, journey, None, turn).with_time(at).with_past_windows();
        // An entry that lacks consent is counted as missed, which happens later.
        !inputs.may_read_tags && when.is_profiling() && when.holds(&inputs).is_none()
            || when.holds(&inputs) == Some(true)
    }

    /// The reason code if a run could not enter the customer into the journey. The customer must be refreshed to the turn's time.
    pub fn entry_refusal_code(&self, entry: &RunEntry, turn: Turn<'_>) -> Option<&'static str> {
        let Some(journey) = turn.active.playbook.journeys.get(&entry.journey) else {
            return Some("journey_gone");
        };
        self.check_run_entry(entry, journey, turn).err()
    }

    /// Whether an earlier entry keeps the customer from entering now. `None` for a customer who could not enter anyway.
    pub fn has_used_up_entry(&self, journey: &Journey, turn: Turn<'_>) -> Option<bool> {
        let inputs = JourneyInputs::new(self, journey, None, turn);
        // A rule that needs an event's data may yet hold.
        let may_hold = |when: &playbook::Rule| when.holds(&inputs).unwrap_or(!when.reads_data().is_empty());
        if !journey.entry.when.iter().all(may_hold)
            || !self.consents_to_purpose(&journey.purpose, &turn.active.playbook, turn.now)
        {
            return None;
        }

        match self.check_entry(journey, None, turn) {
            Ok(()) => Some(false),
            Err(ALREADY_RUNNING | ENTERED_BEFORE) => Some(true),
            Err(_) => None,
        }
    }

    /// The key of the new instance, or the reason code if entry is refused.
    fn check_run_entry(
        &self,
        entry: &RunEntry,
        journey: &Journey,
        turn: Turn<'_>,
    ) -> Result<Option<Name>, &'static str> {
        let mut inputs = JourneyInputs::new(self, journey, None, turn);
        // A daily entry may wait past midnight, when a birthday is over.
        if entry.run.is_none() && !entry.since.is_future_dated(turn.now) {
            inputs = inputs.with_time(entry.since);
        }
        check_entry_rule(journey, &inputs, false)?;
        let without_key = if is_key_hidden(journey, &inputs) { PROFILING } else { ENTRY_CONDITION };
        let key = instance_key(journey, &inputs).ok_or(without_key)?;
        let is_control =
            |run_round: &RunRound| is_in_run_control(&run_round.run, entry.control_buckets, self.id());
        if journey.is_archived || !journey.is_rolled_out_to(self.id()) {
            Err(NOT_ROLLED_OUT)
        } else if self.is_running(journey, key.as_ref(), turn.now) {
            // A run never restarts an instance.
            Err(ENTERED_BEFORE)
        } else if let Err(reason) = self.check_entry(journey, key.as_ref(), turn) {
            Err(if reason == IN_GROUP { ENTERED_BEFORE } else { reason })
        } else if !self.journeys.has_room_for(&journey.id) {
            Err(TOO_MANY_JOURNEYS)
        } else if entry.run.as_ref().is_some_and(is_control) {
            Err("holdout")
        } else {
            Ok(key)
        }
    }

    /// Whether the customer has entered the journey in this round. A future-dated entry counts only for a round that is, too.
    pub fn has_entered_since(&self, entry: &RunEntry, now: Timestamp) -> bool {
        let is_in_round = |at: Timestamp| {
            at >= entry.since && (!at.is_future_dated(now) || entry.since.is_future_dated(now))
        };
        let running = self.journeys.running.iter().map(|instance| (&instance.journey, instance.entered_at));
        let past = self.journeys.past.iter().map(|instance| (&instance.journey, instance.entered_at));
        running.chain(past).any(|(journey, at)| *journey == entry.journey && is_in_round(at))
    }

    /// Whether the customer consents to a journey's purpose in some channel. Consent to profiling would not help the others.
    pub fn consents_to_purpose(&self, purpose: &str, playbook: &Playbook, now: Timestamp) -> bool {
        let mut channels = std::iter::once("any").chain(playbook.channels.keys().map(|channel| &**channel));
        channels.any(|channel| self.consents.permits(purpose, channel, playbook, now))
    }

    fn is_running(&self, journey: &Journey, key: Option<&Name>, now: Timestamp) -> bool {
        let mut running =
            self.journeys.running().filter(|instance| !instance.entered_at.is_future_dated(now));
        running.any(|instance| instance.journey == journey.id && instance.key.as_ref() == key)
    }

    /// Checks re-entry, the group and the exit conditions. The error is a reason code.
    fn check_entry(&self, journey: &Journey, key: Option<&Name>, turn: Turn<'_>) -> Result<(), &'static str> {
        let is_same =
            |instance: &JourneyInstance| instance.journey == journey.id && instance.key.as_ref() == key;
        let is_rival = |instance: &JourneyInstance| {
            journey.group.is_some()
                && instance.group == journey.group
                && !is_same(instance)
                && !instance.entered_at.is_future_dated(turn.now)
        };
        let running = self.journeys.running().find(|instance| is_same(instance));
        let last = running.map(|instance| instance.entered_at).or(self.journeys.last_entry(&journey.id, key));
        if self.is_running(journey, key, turn.now) && !journey.entry.restarts {
            Err(ALREADY_RUNNING)
        } else if last.is_some_and(|last| !self.may_reenter(journey, last, turn)) {
            Err(ENTERED_BEFORE)
        } else if self.journeys.running().any(is_rival) {
            Err(IN_GROUP)
        } else if self.find_exit(journey, None, None, turn).is_some() {
            Err(EXIT_CONDITION)
        } else {
            Ok(())
        }
    }

    pub(super) fn may_reenter(&self, journey: &Journey, last: Timestamp, turn: Turn<'_>) -> bool {
        match journey.entry.reentry {
            Reentry::Never => journey.entry.restarts,
            _ if last.is_future_dated(turn.now) => true,
            Reentry::After { ms } => {
                journey.entry.has_waited(ms, last, turn.now, &turn.active.playbook.tenant.zone)
            }
            Reentry::Per(unit) => {
                let calendar = self.calendar(&turn.active.playbook, turn.now);
                calendar.period(unit, last) < calendar.period(unit, turn.now)
            }
        }
    }
}

/// The error is a reason code. The rule is never evaluated with tags that it may not read, so the code reveals nothing about them.
fn check_entry_rule(
    journey: &Journey,
    inputs: &JourneyInputs<'_>,
    has_event: bool,
) -> Result<(), &'static str> {
    let Some(when) = &journey.entry.when else { return Ok(()) };
    let is_undecided = match when.holds(inputs) {
        Some(true) => return Ok(()),
        // `has(t.x)` is false for a hidden tag, but an event's data or a product may have decided the rule.
        Some(false) => !has_event && !when.reads_products(),
        None => true,
    };
    Err(if is_undecided && !inputs.may_read_tags && when.is_profiling() {
        PROFILING
    } else {
        ENTRY_CONDITION
    })
}

fn is_key_hidden(journey: &Journey, inputs: &JourneyInputs<'_>) -> bool {
    !inputs.may_read_tags && journey.entry.key.as_ref().is_some_and(|key| key.reads_tags().next().is_some())
}

fn record_missed_entry(journey: &Journey, reason: &'static str, now: Timestamp, effects: &mut Effects) {
    effects.metrics.missed_entries.push(reason);
    effects.emit(facts::from_missed_entry(&journey.id, reason, now));
}

/// The instance key; `None`: the journey requires one and the event has none.
pub(super) fn instance_key(journey: &Journey, inputs: &JourneyInputs<'_>) -> Option<Option<Name>> {
    let Some(key) = &journey.entry.key else { return Some(None) };
    let format = |value| match value {
        Scalar::Text(text) | Scalar::Name(text) => text.to_owned(),
        Scalar::Int(int) => int.to_string(),
        Scalar::Number(number) => number.to_string(),
        Scalar::Bool(bool) => bool.to_string(),
        Scalar::Time(at) => at.to_string(),
    };
    let parts = key.0.iter().map(|part| part.scalar(inputs).map(format)).collect::<Option<Vec<String>>>()?;
    let text = parts.join(", ");
    Some(Some(if text.len() <= KEY_BYTES_MAX {
        text.as_str().into()
    } else {
        format!("#{:032x}", xxhash_rust::xxh3::xxh3_128(text.as_bytes())).into()
    }))
}

/// The journeys that this event may start, or whose entry it has missed.
pub(crate) fn triggered_journeys<'a>(event: &CurrentEvent<'a>, turn: Turn<'a>) -> Vec<&'a Arc<Journey>> {
    if turn.lateness == Lateness::History {
        return Vec::new();
    }
    let counted_until = event.at.plus_ms(LATENESS_COUNTED_MS_MAX);
    let subscribed = turn.active.playbook.journeys.on_event(event.kind);
    subscribed.filter(|journey| !journey.entry.is_historical(counted_until, turn.now)).collect()
}
