//! The moves of a life cycle's daily round, and the late events that take them back.
//!
//! Only a round makes a move that time alone has caused. Treated customers have more turns, so any other moment would bias churn.

use crate::inputs::Turn;
use crate::profile::ProfileMut;
use crate::profile::event::AppliedEvent;
use crate::profile::timed_rules::StateAt;
use crate::state::Customer;
use crate::state::profile::lifecycle::{StageChange, StageUpdate};
use crate::state::profile::round_moves::RoundMove;
use playbook::base::limits::LATE_MAX_MS;
use playbook::life_cycle::TimeInputs;
use playbook::{
    Derived, EventType, LifeCycle, Name, Playbook, Rule, StageTransition, TagNumber, Timestamp, Update,
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// A daily round of the life cycle. Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageRound {
    /// When it started. This identifies it, which makes its command idempotent.
    pub since: Timestamp,
    /// The time for which it evaluates the rules: where the data ends.
    pub as_of: Timestamp,
    /// The same for the last complete round; `None` in the first.
    pub previous: Option<Timestamp>,
}

impl StageRound {
    /// The round that starts at `since`, given where the data ends and the `as_of` of the last complete one.
    pub fn new(since: Timestamp, data_end: Timestamp, last: Option<Timestamp>) -> Self {
        let previous = last.filter(|at| *at <= since && data_end.since_ms(*at) <= LATE_MAX_MS);
        // Going back in time would undo the moves of the previous round.
        StageRound { since, as_of: previous.map_or(data_end, |previous| previous.max(data_end)), previous }
    }
}

/// What a round does to a customer's stage. Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoundEffect {
    Unchanged,
    /// The stage is set without a fact, outcome or entry. Its rule held before the previous round, so the rule or the customer's data is new,
    /// and not the customer's silence.
    Quiet,
    Moved,
}

impl ProfileMut<'_> {
    pub(crate) fn move_by_round(
        &mut self,
        round: &StageRound,
        playbook: &Playbook,
        now: Timestamp,
    ) -> RoundEffect {
        let Some((lifecycle, inputs)) = playbook.stage_rounds() else { return RoundEffect::Unchanged };
        if self.round_moves.all().iter().any(|made| made.round == round.since) {
            return RoundEffect::Unchanged;
        }

        let mut effect = RoundEffect::Unchanged;
        let mut previous = round.previous;
        self.backdate_lifecycle(round.as_of, now);
        if self.lifecycle.stage().is_none() {
            self.lifecycle_mut().begin(lifecycle, round.as_of);
            self.write_stage_tag(lifecycle, playbook);
            (effect, previous) = (RoundEffect::Quiet, None);
        }

        // Bounded by the number of stages, so that a cycle of conditions terminates.
        for _ in 0..lifecycle.stages.len() {
            let Some((transition, change)) = self.next_round_move(round.as_of, lifecycle, inputs, playbook)
            else {
                break;
            };
            let is_recent = |previous| {
                self.round_moves.has_open_correction()
                    || is_covered(transition, previous, playbook)
                        && !self.state_at(previous, inputs, playbook).meets(transition)
            };
            let is_quiet = effect != RoundEffect::Moved && !previous.is_some_and(is_recent);
            effect = if is_quiet { RoundEffect::Quiet } else { RoundEffect::Moved };

            let lasting = inputs.needed_tags.iter().copied().filter(|tag| !needs_consent(*tag, playbook));
            let copy = ByteBuf::from(self.copy_tags_into(Customer::new(&self.id), lasting).encode());
            let at = change.at;
            let made =
                RoundMove { change, round: round.since, as_of: round.as_of, is_quiet, inputs: Some(copy) };
            self.round_moves_mut().record(made);
            self.change_stages(|history| {
                history.record_transitions(lifecycle, std::iter::once(transition), at);
            });
            self.write_stage_tag(lifecycle, playbook);
        }

        if effect != RoundEffect::Unchanged {
            self.rescore(playbook, now);
        }
        effect
    }

    /// Evaluates again the moves that this event precedes, and takes back those whose rule now fails.
    pub(super) fn review_round_moves(
        &mut self,
        (kind, event_type): (&Name, &EventType),
        event: &AppliedEvent<'_>,
        turn: Turn<'_>,
    ) {
        let playbook = event.playbook;
        let Some((lifecycle, inputs)) = playbook.stage_rounds() else { return };
        if !inputs.has_event(kind) || turn.now.since_ms(event.at) > LATE_MAX_MS {
            return;
        }
        let changes_copy = |update: &&Update| {
            update.since.is_none_or(|since| event.at >= since)
                && update
                    .change
                    .changed_tag()
                    .is_some_and(|tag| inputs.needed_tags.contains(&tag) && !needs_consent(tag, playbook))
        };

        for ix in (0..self.round_moves.all().len()).rev() {
            let made = self.round_moves.all()[ix].clone();
            let stored = made.inputs.as_ref().filter(|_| event.at < made.change.at);
            let Some(mut copy) = stored.and_then(|bytes| Customer::decode(&self.id, bytes).ok()) else {
                continue;
            };

            // A rule that fails even without the event has been edited since.
            let held = self.would_move(&made, copy.clone(), lifecycle, inputs, playbook);
            for update in event_type.updates.iter().filter(changes_copy) {
                copy.as_profile().on_update(update, event, kind, turn);
            }
            let updated = ByteBuf::from(copy.encode());

            let is_wrong = held && !self.would_move(&made, copy, lifecycle, inputs, playbook);
            if is_wrong && self.change_stages(|history| history.take_back(&made.change)) {
                self.round_moves_mut().set_inputs(ix, None);
                self.stage_updates_mut().push(StageUpdate::RoundCorrected(made.round));
            } else {
                self.round_moves_mut().set_inputs(ix, Some(updated));
            }
        }
    }

    pub(crate) fn take_stage_updates(&mut self) -> Vec<StageUpdate> {
        std::mem::take(self.stage_updates_mut())
    }
}

impl Customer {
    /// The stage to which a round would move the customer, if any.
    pub fn stage_after(&self, round: &StageRound, playbook: &Playbook) -> Option<Name> {
        let mut copy = self.clone();
        copy.as_profile().move_by_round(round, playbook, round.since);
        let last = copy.round_moves.all().last().filter(|made| made.round == round.since)?;
        Some(Name::clone(&last.change.to))
    }

    /// The first move whose rule holds at `as_of`. If the stage began later, it must hold then too.
    fn next_round_move<'a>(
        &self,
        as_of: Timestamp,
        lifecycle: &'a LifeCycle,
        inputs: &TimeInputs,
        playbook: &Playbook,
    ) -> Option<(&'a StageTransition, StageChange)> {
        let current = self.lifecycle.stage()?;
        let mut candidates =
            lifecycle.conditions_from(&current.name).map(|(_, transition)| transition).peekable();
        candidates.peek()?;

        let at = as_of.max(current.since);
        let state = self.state_at(as_of, inputs, playbook);
        let transition = candidates.find(|transition| {
            is_covered(transition, as_of, playbook)
                && state.meets(transition)
                && (at == as_of || self.state_at(at, inputs, playbook).meets(transition))
        })?;
        let to = Name::clone(&lifecycle.stages[transition.to].name);
        Some((transition, StageChange { from: Name::clone(&current.name), to, at }))
    }

    /// Whether a round would make this move, given these tags.
    fn would_move(
        &self,
        made: &RoundMove,
        tags: Customer,
        lifecycle: &LifeCycle,
        inputs: &TimeInputs,
        playbook: &Playbook,
    ) -> bool {
        let uncopied = inputs.needed_tags.iter().copied().filter(|tag| needs_consent(*tag, playbook));
        let state = StateAt::new(self, self.copy_tags_into(tags, uncopied), playbook, made.as_of);
        let mut transitions = lifecycle.conditions_from(&made.change.from);
        transitions.any(|(_, transition)| {
            lifecycle.stages[transition.to].name == made.change.to && state.meets(transition)
        })
    }
}

/// Whether a withdrawal deletes the tag. No copy of it may be stored.
fn needs_consent(number: TagNumber, playbook: &Playbook) -> bool {
    playbook.consent_tags.contains(&number)
        || playbook.tags.get(&number).is_some_and(|tag| matches!(tag.derived, Some(Derived::Dwell { .. })))
}

/// Whether the rule's indicators were complete at that time. If not, its result says nothing about the customer.
fn is_covered(transition: &StageTransition, at: Timestamp, playbook: &Playbook) -> bool {
    let tags = playbook.with_sources(transition.when.iter().flat_map(Rule::reads_tags));
    tags.iter().filter_map(|tag| playbook.tags.get(tag)).all(|tag| tag.is_covered(at, &playbook.tenant.zone))
}
