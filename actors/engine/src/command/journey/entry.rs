//! Journey entry by event, tag change or campaign run.
//!
//! Only journeys subscribed to the event or tag are evaluated. Within a group, the customer enters the journey with the highest
//! expected value, or none if already in one. A historical event triggers no entry, but the tags it changes may, since they
//! describe the present.

use crate::command::event::AppliedEvent;
use crate::command::journey::steps::JourneyFacts;
use crate::command::outcome::{Outcome, Turn};
use crate::command::{Reply, facts};
use crate::customer::Customer;
use crate::customer::journey::{INSTANCES_MAX, JourneyInstance, MissedJourney};
use learning::active::Active;
use playbook::arms::is_in_run_control;
use playbook::base::origin::RunRound;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::journeys::Reentry;
use playbook::{Journey, Scalar};
use std::sync::Arc;

/// Limits cascades of steps whose tags trigger further entries. More indicates a configuration error.
const ROUNDS_MAX: usize = 8;
/// A longer entry key is replaced by its hash.
const KEY_BYTES_MAX: usize = 64;
/// The customer does not meet the journey's entry rule.
pub const ENTRY_CONDITION: &str = "entry_condition";
const NOT_ROLLED_OUT: &str = "not_rolled_out";

/// A round of a campaign run enters a customer into a journey.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct RunEntry {
    pub journey: Name,
    /// When the round began. An entry since then is the round's own, so a repeated command has no effect.
    pub since: Timestamp,
    /// `None` in a preview.
    pub run: Option<RunRound>,
    /// The size of the run's own control group, in hash buckets.
    pub control_buckets: u16,
}

impl Customer {
    /// The run takes the place of the entry's event. The entry's `when` and `reentry` apply as ever.
    pub(crate) fn on_run_entry(&mut self, entry: &RunEntry, turn: Turn<'_>) -> Outcome {
        let reply = |obstacle: Option<&str>| {
            Outcome::unchanged(Reply::JourneyEntered { refusal_code: obstacle.map(str::to_owned) })
        };
        let Some(journey) = turn.active.playbook.journeys.get(&entry.journey) else {
            return Outcome::refused(
                "unknown_journey",
                format!("the playbook has no journey {}", entry.journey),
            );
        };
        if turn.before.is_empty() {
            // Erased since the run read it: an entry would store it again.
            return reply(Some("unknown_customer"));
        }
        if self.has_entered_since(entry) {
            return reply(None);
        }
        let checked = self.check_run_entry(entry, journey, turn);
        let obstacle = checked.as_ref().err().copied();
        if matches!(obstacle, Some(ENTRY_CONDITION | NOT_ROLLED_OUT)) {
            return reply(obstacle);
        }
        let mut outcome = reply(obstacle);
        // Whatever the obstacle: an earlier round can only have entered treated customers.
        if let Some(exposure) =
            facts::from_assignment(self.record_run_entry_exposure(entry, journey, turn), turn.now)
        {
            outcome.emit(exposure);
        }
        if let Ok(key) = checked {
            let instance = JourneyInstance {
                entered_by: entry.run.clone(),
                ..JourneyInstance::new(journey, key, turn.now)
            };
            self.begin(instance, journey, turn, &mut outcome);
            self.advance_journeys(turn, &mut outcome);
        }
        outcome
    }

    /// The code of what would keep a run from entering the customer, who is refreshed to `now`.
    pub fn entry_obstacle(&self, entry: &RunEntry, active: &Active, now: Timestamp) -> Option<&'static str> {
        let Some(journey) = active.playbook.journeys.get(&entry.journey) else { return Some("journey_gone") };
        self.check_run_entry(entry, journey, Turn { active, now, before: &[], left: &[], addresses: None })
            .err()
    }

    /// The key of the new instance, or the code of the obstacle.
    fn check_run_entry(
        &self,
        entry: &RunEntry,
        journey: &Journey,
        turn: Turn<'_>,
    ) -> Result<Option<Name>, &'static str> {
        let facts = JourneyFacts::of(self, journey, None, turn);
        let holds = journey.entry.when.as_ref().is_none_or(|when| when.holds(&facts) == Some(true));
        let key = key_of(journey, &facts).filter(|_| holds).ok_or(ENTRY_CONDITION)?;
        let is_control = |of: &RunRound| is_in_run_control(&of.run, entry.control_buckets, self.id());
        if journey.is_archived || !journey.lets_in(self.id()) {
            Err(NOT_ROLLED_OUT)
        } else if !self.may_enter(journey, key.as_ref(), turn) {
            Err("entered_before")
        } else if self.journeys.under_way.len() >= INSTANCES_MAX {
            Err("too_many_journeys")
        } else if entry.run.as_ref().is_some_and(is_control) {
            Err("holdout")
        } else {
            Ok(key)
        }
    }

    /// Whether the customer has entered the journey in this round.
    pub fn has_entered_since(&self, entry: &RunEntry) -> bool {
        let under_way = self.journeys.under_way.iter().map(|one| (&one.journey, one.entered_at));
        let past = self.journeys.past.iter().map(|one| (&one.journey, one.entered_at));
        under_way.chain(past).any(|(journey, at)| *journey == entry.journey && at >= entry.since)
    }

    /// Resumes the journeys that wait for this event, and enters those that it triggers.
    pub(crate) fn advance_journeys_on_event(
        &mut self,
        kind: &str,
        heard: &AppliedEvent<'_>,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) {
        let listening = turn.active.playbook.journeys.on_event(kind);
        let journeys: Vec<&Arc<Journey>> =
            listening.filter(|journey| !journey.entry.is_history(heard.at, turn.now)).collect();
        if journeys.is_empty() && self.stirred.is_still() && self.journeys.is_idle() {
            return;
        }
        // Their rules read what time alone has moved, too.
        self.refresh(&turn.active.playbook, turn.now);
        let event = CurrentEvent { kind, data: heard.data, at: heard.at };
        self.go_on_with(&event, turn, outcome);
        self.enter_some(&journeys, Some(&event), turn, outcome);
        self.advance_journeys(turn, outcome);
    }

    /// Resumes and enters journeys after tags or products changed.
    pub(crate) fn advance_journeys(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        for _ in 0..ROUNDS_MAX {
            if self.stirred.is_still() {
                return;
            }
            let stirred = std::mem::take(&mut self.stirred);
            self.go_on_when_true(turn, outcome);
            let journeys = turn.active.playbook.journeys.on_change(&stirred.tags, stirred.products);
            self.enter_some(&journeys, None, turn, outcome);
        }
        self.stirred = crate::customer::journey::ChangedTags::default();
    }

    fn enter_some(
        &mut self,
        journeys: &[&Arc<Journey>],
        event: Option<&CurrentEvent<'_>>,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) {
        let mut open: Vec<(&Arc<Journey>, Option<Name>, f64)> = Vec::new();
        for journey in journeys {
            let facts = JourneyFacts::of(self, journey, event, turn);
            let holds = journey.entry.when.as_ref().is_none_or(|when| when.holds(&facts) == Some(true));
            let Some(key) =
                key_of(journey, &facts).filter(|key| holds && self.may_enter(journey, key.as_ref(), turn))
            else {
                continue;
            };
            let worth = journey.worth.as_ref().and_then(|worth| worth.value(&facts)).unwrap_or(0.0);
            match open.iter_mut().find(|(other, ..)| journey.group.is_some() && other.group == journey.group)
            {
                Some(other) if worth > other.2 => *other = (journey, key, worth),
                Some(_) => {}
                None => open.push((journey, key, worth)),
            }
        }
        for (journey, key, _) in open {
            if self.journeys.under_way.len() >= INSTANCES_MAX {
                let journey = Name::clone(&journey.id);
                self.journeys.turned_away = Some(MissedJourney { journey, at: turn.now });
                outcome.changed = true;
                outcome.turned_away += 1;
                continue;
            }
            let mut instance = JourneyInstance::new(journey, key, turn.now);
            if let Some(event) = event {
                instance.remember_event(journey, event.data);
            }
            self.begin(instance, journey, turn, outcome);
        }
    }

    fn may_enter(&self, journey: &Journey, key: Option<&Name>, turn: Turn<'_>) -> bool {
        let journeys = &self.journeys;
        let is_in = journeys.under_way.iter().any(|one| {
            (one.journey == journey.id && one.key.as_ref() == key)
                || (one.group.is_some() && one.group == journey.group)
        });
        let last = journeys.last_entry(&journey.id, key);
        !is_in
            && !journey.is_archived
            && journey.lets_in(self.id())
            && last.is_none_or(|last| match journey.entry.reentry {
                Reentry::Never | Reentry::PerKey(_) => false,
                Reentry::After { ms } => turn.now.since_ms(last) >= ms,
                Reentry::Per(unit) => {
                    let calendar = self.calendar(&turn.active.playbook, turn.now);
                    calendar.period(unit, last) < calendar.period(unit, turn.now)
                }
            })
    }
}

/// An event, while journeys look at it.
pub(crate) struct CurrentEvent<'a> {
    pub kind: &'a str,
    pub data: &'a Value,
    pub at: Timestamp,
}

/// The instance key; `None`: the journey requires one and the event has none.
pub(super) fn key_of(journey: &Journey, facts: &JourneyFacts<'_>) -> Option<Option<Name>> {
    let Reentry::PerKey(key) = &journey.entry.reentry else { return Some(None) };
    let text = match key.scalar(facts)? {
        Scalar::Text(text) | Scalar::Word(text) => text.to_owned(),
        Scalar::Int(int) => int.to_string(),
        Scalar::Number(number) => number.to_string(),
        Scalar::Bool(bool) => bool.to_string(),
        Scalar::Time(at) => at.to_string(),
    };
    Some(Some(match text.len() <= KEY_BYTES_MAX {
        true => text.as_str().into(),
        false => format!("#{:032x}", xxhash_rust::xxh3::xxh3_128(text.as_bytes())).into(),
    }))
}
