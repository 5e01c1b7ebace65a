//! Goals that were reached while an instance ran, and that became known only after its end. They count in reports, and no step is run.

use super::entry::instance_key;
use crate::effects::Effects;
use crate::inputs::Turn;
use crate::journeys::JourneysMut;
use crate::profile::journey_inputs::{CurrentEvent, JourneyInputs};
use crate::state::journey::PastJourney;
use crate::state::{Customer, JourneyInstance};
use playbook::base::origin::Origin;
use playbook::base::version::ClusterVersion;
use playbook::journeys::Action;
use playbook::outcomes::LATE_PURCHASE_MS;
use playbook::{Journey, Name, Timestamp};

impl JourneysMut<'_> {
    /// Records the goals that directly follow the acceptance of a step's offer, which was presented by this contact.
    pub(crate) fn record_late_acceptance(
        &mut self,
        contact_id: &str,
        at: Timestamp,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let Some(contact) = self.contacts.get(contact_id) else { return };
        let Some(Origin::Journey { journey, step, .. }) = contact.origin.clone() else { return };
        let Some(journey) = turn.active.playbook.journeys.get(&journey) else { return };
        let Some(Action::Offer(offer_step)) = journey.step(&step).map(|step| &step.action) else { return };
        let has_presented = |past: &PastJourney| past.entered_at <= contact.reserved_at;
        let Some(ix) = self.find_ended_since(journey, at, &has_presented, turn) else { return };

        let mut instance = self.past_instance(ix, journey);
        let mut next = offer_step.accept;
        for _ in &journey.steps {
            let Some(step) = next.map(|ix| &journey.steps[ix]) else { break };
            let Action::Goal { name, then } = &step.action else { break };
            instance.step = Name::clone(&step.id);
            self.record_late_goal(ix, &mut instance, name, turn, effects);
            next = *then;
        }
    }

    /// Records the goal of the exit that an event would have taken.
    pub(super) fn record_late_exit(
        &mut self,
        event: &CurrentEvent<'_>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        if event.at >= turn.now {
            return;
        }
        for journey in turn.active.playbook.journeys.on_exit_event(event.kind) {
            let inputs = JourneyInputs::new(self, journey, Some(event), turn);
            let key = journey.entry.has_event_key().then(|| instance_key(journey, &inputs)).flatten();
            let has_key = |past: &PastJourney| key.as_ref().is_none_or(|key| *key == past.key);
            let Some(ix) = self.find_ended_since(journey, event.at, &has_key, turn) else { continue };

            let mut exits = journey.exits.iter().filter(|exit| exit.on.is_some());
            let exit = exits.find(|exit| self.meets_exit(exit, journey, None, Some(event), turn));
            if let Some(goal) = exit.and_then(|exit| exit.goal.as_ref()) {
                let mut instance = JourneyInstance { step: "end".into(), ..self.past_instance(ix, journey) };
                self.record_late_goal(ix, &mut instance, goal, turn, effects);
            }
        }
    }

    fn record_late_goal(
        &mut self,
        ix: usize,
        instance: &mut JourneyInstance,
        goal: &Name,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        if !instance.goals.contains(goal) {
            self.record_goal(instance, goal, turn, effects);
            self.journeys_mut().past[ix].goals.push(Name::clone(goal));
            effects.changed = true;
        }
    }
}

impl Customer {
    pub(crate) fn may_be_late_exit(&self, event: &CurrentEvent<'_>, turn: Turn<'_>) -> bool {
        let mut journeys = turn.active.playbook.journeys.on_exit_event(event.kind);
        journeys.any(|journey| self.find_ended_since(journey, event.at, &|_| true, turn).is_some())
    }

    /// The past instance that ran at this time. One that an exit has ended is left out, because that exit may have come first.
    fn find_ended_since(
        &self,
        journey: &Journey,
        at: Timestamp,
        predicate: &dyn Fn(&PastJourney) -> bool,
        turn: Turn<'_>,
    ) -> Option<usize> {
        let is_open = |past: &PastJourney| {
            turn.version >= ClusterVersion::V7
                && turn.now.since_ms(past.ended_at) <= LATE_PURCHASE_MS
                && past.has_finished()
                && *past.reason != *"exit_on"
        };
        self.journeys.past.iter().position(|past| {
            past.journey == journey.id
                && (past.entered_at..past.ended_at).contains(&at)
                && is_open(past)
                && predicate(past)
        })
    }

    fn past_instance(&self, ix: usize, journey: &Journey) -> JourneyInstance {
        let past = &self.journeys.past[ix];
        JourneyInstance {
            goals: past.goals.clone(),
            entered_by: past.entered_by.clone(),
            ..JourneyInstance::new(journey, past.key.clone(), past.entered_at)
        }
    }
}
