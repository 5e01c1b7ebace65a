//! Takes an event or a change of tags through the areas that react to it.

use crate::effects::Effects;
use crate::inputs::event::{EventHistory, Lateness};
use crate::inputs::{Event, EventOutcome, Trigger, Turn};
use crate::journeys::entry::triggered_journeys;
use crate::journeys::exits::journeys_ended_by;
use crate::profile::journey_inputs::CurrentEvent;
use crate::state::{Customer, IdHash, Revision};
use playbook::Tag;
use playbook::base::command_error::CommandError;
use playbook::orders::RESULT_EVENT;

impl Customer {
    pub(super) fn on_events(
        &mut self,
        events: &[Event],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<EventOutcome> {
        let outcomes: Vec<EventOutcome> =
            events.iter().map(|event| self.on_event(event, turn, effects)).collect();
        effects.changed |= outcomes.contains(&EventOutcome::Accepted);
        outcomes
    }

    /// Applies events that enter no journey, or that only fill some tags.
    pub(super) fn on_history(
        &mut self,
        events: &[Event],
        history: &EventHistory,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Vec<EventOutcome>, CommandError> {
        if history.only.is_empty() {
            return Ok(self.on_events(events, Turn { lateness: Lateness::History, ..turn }, effects));
        }
        let tags = history
            .only
            .iter()
            .map(|id| turn.active.playbook.tag_to_fill(id))
            .collect::<Result<Vec<_>, _>>()?;
        if turn.before.is_empty() {
            // Old files would bring back erased customers.
            return Err(CommandError::new(
                "unknown_subject",
                "no customer has this id, and a fill creates none",
            ));
        }

        let outcomes = Vec::from_iter(events.iter().map(|event| self.fill_tags(event, &tags, turn)));
        effects.changed |= outcomes.contains(&EventOutcome::Accepted);
        Ok(outcomes)
    }

    /// The event is deduplicated for each tag, apart from its own arrival and from the fills of other tags.
    fn fill_tags(&mut self, event: &Event, tags: &[&Tag], turn: Turn<'_>) -> EventOutcome {
        let hashes = tags
            .iter()
            .map(|tag| (tag.number, IdHash::event(&format!("{}\n{}", tag.id, event.source), &event.id)));
        let (unfilled, hashes): (Vec<_>, Vec<_>) =
            hashes.filter(|(_, hash)| !self.recent.contains_event(*hash)).unzip();
        if unfilled.is_empty() {
            return EventOutcome::Duplicate;
        }
        if let Err(refusal) = self.as_profile().fill_from_event(event, &unfilled, turn) {
            return EventOutcome::Rejected(refusal);
        }
        for hash in hashes {
            self.recent.record_event(hash, turn.now);
        }
        EventOutcome::Accepted
    }

    /// Applies one event. A rejected event's id is not recorded, so it can be corrected and resent.
    pub(super) fn on_event(&mut self, event: &Event, turn: Turn<'_>, effects: &mut Effects) -> EventOutcome {
        let hash = IdHash::event(&event.source, &event.id);
        if self.recent.contains_event(hash) {
            return EventOutcome::Duplicate;
        }

        let applied = match self.as_profile().apply_event(event, turn) {
            Ok(applied) => applied,
            Err(refusal) => return EventOutcome::Rejected(refusal),
        };
        self.recent.record_event(hash, turn.now);
        // A target, its order and its texts may read any formula.
        if turn.active.playbook.has_formulas() && !self.targets.is_empty() {
            self.as_profile().refresh_consents_and_tags(&turn.active.playbook, turn.now);
        }
        self.as_measurement().attribute_event(event, &applied, turn, effects);
        self.as_journeys().report_stage_updates(turn, effects);
        self.as_offers().add_event_to_targets(event, &applied, turn);

        let current = CurrentEvent { kind: &event.kind, data: applied.data, at: applied.at };
        let triggered = triggered_journeys(&current, turn);
        let is_exit =
            journeys_ended_by(&current, turn).next().is_some() || self.may_be_late_exit(&current, turn);
        if triggered.is_empty() && !is_exit && self.pending_changes.is_empty() && self.journeys.is_idle() {
            return EventOutcome::Accepted;
        }

        // Journey rules may also read tags that change with time alone.
        self.refresh_under(Revision::for_version(turn.version), &turn.active.playbook, turn.now);
        let trigger = Some(Trigger { at: applied.at, is_order_result: current.kind == RESULT_EVENT });
        let is_late = applied.at < turn.now && turn.lateness != Lateness::History;
        let turn = if is_late { Turn { lateness: Lateness::Late(applied.at), ..turn } } else { turn };
        self.as_journeys().advance_journeys_on_event(&current, &triggered, Turn { trigger, ..turn }, effects);
        EventOutcome::Accepted
    }

    pub(super) fn follow_tag_changes(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        self.as_journeys().reschedule_date_waits(turn, effects);
        self.as_journeys().advance_journeys(turn, effects);
    }
}
