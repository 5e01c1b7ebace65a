//! Wait steps: for an event, a condition, a duration, or a date that may change.
//!
//! For other steps, see [`super::steps`].

use super::entry::{CurrentEvent, key_of};
use super::steps::{JourneyFacts, NextStep};
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::journey::JourneyInstance;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::journeys::{Action, Awaits, Reentry, Wait};
use playbook::{Derived, Journey, Rule, Tag, TagNumber, TagValue};

impl Customer {
    /// Resumes the journeys that wait for this event, unless it predates the wait.
    pub(super) fn go_on_with(&mut self, event: &CurrentEvent<'_>, turn: Turn<'_>, outcome: &mut Outcome) {
        self.advance_each_instance(turn, outcome, |customer, instance, journey, action| match action {
            Action::Wait(wait) if instance.key.is_some() && matches!(wait.awaits, Awaits::MomentIn(_)) => {
                // The tag holds one date: an event with another key speaks of another one.
                let key = key_of(journey, &JourneyFacts::of(customer, journey, Some(event), turn));
                match key.is_none_or(|key| key == instance.key) {
                    true => customer.evaluate_wait(instance, journey, wait, turn),
                    false => NextStep::Stay,
                }
            }
            Action::Wait(Wait { awaits: Awaits::Event { kind, when }, then, .. })
                if **kind == *event.kind
                    && (event.at >= instance.since || !journey.entry.is_history(event.at, turn.now)) =>
            {
                let facts = JourneyFacts::of(customer, journey, Some(event), turn);
                let meant = !names_another_key(journey, instance, &facts)
                    && when.as_ref().is_none_or(|when| when.holds(&facts) == Some(true));
                if !meant {
                    return NextStep::Stay;
                }
                // The active version's texts may use other fields than the customer's version.
                let in_force = turn.active.playbook.journeys.get(&journey.id);
                instance.remember_event(journey, event.data);
                in_force.into_iter().for_each(|journey| instance.remember_event(journey, event.data));
                NextStep::To(*then)
            }
            _ => NextStep::Stay,
        });
    }

    /// Something changed: those whose condition holds now go on, and those that wait for a date follow it.
    pub(super) fn go_on_when_true(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        self.advance_each_instance(turn, outcome, |customer, instance, journey, action| match action {
            Action::Wait(wait) if instance.key.is_none() && matches!(wait.awaits, Awaits::MomentIn(_)) => {
                customer.evaluate_wait(instance, journey, wait, turn)
            }
            Action::Wait(Wait { awaits: Awaits::Condition(rule), then, .. }) => {
                let facts = JourneyFacts::of(customer, journey, None, turn);
                if rule.holds(&facts) == Some(true) { NextStep::To(*then) } else { NextStep::Stay }
            }
            _ => NextStep::Stay,
        });
    }

    /// A tag load carries no instance key, so a keyed journey follows a changed date only if the instance is unambiguous.
    pub(crate) fn follow_loaded_dates(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        if self.stirred.is_still() {
            return;
        }
        self.advance_each_instance(turn, outcome, |customer, instance, journey, action| {
            let alike = customer.journeys.under_way().filter(|one| one.journey == instance.journey);
            match action {
                Action::Wait(wait) if matches!(wait.awaits, Awaits::MomentIn(_)) && alike.count() == 1 => {
                    customer.evaluate_wait(instance, journey, wait, turn)
                }
                _ => NextStep::Stay,
            }
        });
    }

    /// Where a wait leads now, without an event. One that is not over notes when it is to be looked at again.
    pub(super) fn evaluate_wait(
        &self,
        instance: &mut JourneyInstance,
        journey: &Journey,
        wait: &Wait,
        turn: Turn<'_>,
    ) -> NextStep {
        let timeout = wait.timeout_ms.map(|ms| instance.since.plus_ms(ms));
        let (ends_at, leads) = match &wait.awaits {
            Awaits::Length { ms } => (Some(instance.since.plus_ms(*ms)), wait.then),
            Awaits::Moment(at) => (Some(*at), wait.then),
            Awaits::MomentIn(tag) => match self.date_in(*tag, instance, turn) {
                Some(at) => (Some(at), wait.then),
                None => return NextStep::To(wait.otherwise),
            },
            Awaits::Event { .. } => (timeout, wait.otherwise),
            Awaits::Condition(rule) => {
                if rule.holds(&JourneyFacts::of(self, journey, None, turn)) == Some(true) {
                    return NextStep::To(wait.then);
                }
                (timeout, wait.otherwise)
            }
        };
        if ends_at.is_some_and(|ends_at| ends_at <= turn.now) {
            return NextStep::To(leads);
        }
        instance.due_at = match &wait.awaits {
            Awaits::Condition(rule) => next_evaluation_at(rule, ends_at, turn),
            _ => ends_at,
        };
        NextStep::Stay
    }

    /// The date that a tag holds for who waits. One that has become too old to be used meanwhile is still the date; so is one that has
    /// come for its key, whatever the tag holds for another one by now.
    fn date_in(&self, tag: TagNumber, instance: &JourneyInstance, turn: Turn<'_>) -> Option<Timestamp> {
        let known = instance.due_at;
        if instance.key.is_some() && known.is_some_and(|at| at <= turn.now) {
            return known;
        }
        match self.fresh_tag(tag, &turn.active.playbook, turn.now) {
            Some(TagValue::Time(at)) => Some(*at),
            _ => known.filter(|_| self.tags.get(tag).is_some()),
        }
    }
}

/// Whether an event is about another instance of a journey that has one per key. An event that yields no key is about all of them.
fn names_another_key(journey: &Journey, instance: &JourneyInstance, facts: &JourneyFacts<'_>) -> bool {
    matches!(&journey.entry.reentry, Reentry::PerKey(key) if !key.reads_data().is_empty())
        && key_of(journey, facts).is_some_and(|key| key != instance.key)
}

/// When a waiting step checks its rule without an event: at its timeout, and daily before that if time alone can make the
/// rule true.
fn next_evaluation_at(rule: &Rule, timeout: Option<Timestamp>, turn: Turn<'_>) -> Option<Timestamp> {
    let moves = |tag: &Tag| tag.age_max_ms.is_some() || !matches!(tag.derived, None | Some(Derived::Ledger));
    let tags = &turn.active.playbook.tags;
    let time_moves = rule.reads_clock() || rule.reads_tags().any(|tag| tags.get(&tag).is_some_and(moves));
    timeout.into_iter().chain(time_moves.then(|| turn.now.plus_ms(DAY_MS))).min()
}
