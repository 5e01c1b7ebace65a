//! A turn: a function from a customer, a command and its inputs to a reply and effects.
//!
//! This area alone changes a whole [`Customer`]: it runs the command through the areas below, and then the steps that every command
//! shares. For routing, scheduling and persistence, see `actors::serving`.

pub mod outcome;
pub mod journal;
pub mod timer;
pub mod view;
pub mod export;
pub(crate) mod identity;
pub mod entry;
mod trace;
mod command;
mod reply;
mod refresh;
mod replay;
pub mod examples;
mod execute;
mod events;
mod purchases;
mod deliveries;
pub mod decision_request;

use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::sending::waiting::counts::QueueState;
use crate::state::{Customer, Section};
use crate::turn::identity::ownership::MergedCall;
use crate::turn::outcome::Outcome;
pub use command::Command;
use playbook::base::identity::IdentityStep;
pub use playbook::base::word::InternedStr;
pub use reply::{Receipt, Reply};

/// A larger section of consents may hold the repeats of an earlier release. Smaller ones are not decoded for that.
const COMPACT_CONSENTS_BYTES: usize = 1_024;

/// The parts of the state before a command that the later steps compare with.
struct TurnStart {
    swept_on: i64,
    queue: QueueState,
    merged_call: Option<MergedCall>,
}

impl Customer {
    /// Applies one command. [`Command::Erase`] is handled by [`entry`], since it leaves no customer.
    pub fn apply(&mut self, command: &Command, turn: Turn<'_>) -> Outcome {
        let start = TurnStart {
            swept_on: *self.swept_on,
            queue: self.queue_state(),
            merged_call: self.begin_merged_call(turn),
        };
        self.learned_tags.clone_from(&turn.active.priors.ranking().read_tags);
        self.refresh_for(command, turn);

        let mut effects = Effects::default();
        let reply = self.execute(command, turn, &mut effects).unwrap_or_else(Reply::Refused);

        let mut outcome = Outcome::new(reply, effects);
        self.finish(command, &start, turn, &mut outcome);
        self.learned_tags = None;
        outcome
    }

    /// The steps after every command. First come those that may cause more work, then those that only describe what has happened.
    fn finish(&mut self, command: &Command, start: &TurnStart, turn: Turn<'_>, outcome: &mut Outcome) {
        // 1. It may be the turn's only change, which the next steps ask about.
        self.promote_visitor(command, outcome);
        let effects = &mut outcome.effects;

        // Nothing is sent during a merge, which may still be aborted. Sections that the command has not read stay encoded.
        if effects.changed && !matches!(command, Command::Identity(_)) {
            // 2. A reached target is an acceptance, which may place orders and queue messages.
            if !self.targets.is_empty() {
                self.as_conversation().settle_targets(turn, effects);
            }

            // 3. An order that fails at once moves its journey, which may queue a message.
            if !Section::is_untouched(&self.billing) {
                self.process_due_orders(turn, effects);
            }

            // 4. Messages leave last, so that a later step of the same turn can still cancel them.
            let has_journey_moved = !Section::is_untouched(&self.journeys) && !self.journeys.is_idle();
            if has_journey_moved || !Section::is_untouched(&self.outbox) {
                self.send_and_resume_journeys(turn, effects);
            }
        }

        // 5. The stage, plans and orders are final now, so each order is booked once, in its last state, and takes over its reservation.
        self.as_journeys().report_stage_updates(turn, effects);
        effects.facts.extend(effects.plans.iter().map(facts::from_plan));
        if !effects.orders.is_empty() {
            self.as_orders().book_orders(turn, effects);
        }
        if effects.changed && !self.promises.is_empty() && !matches!(command, Command::Identity(_)) {
            self.as_offers().settle_promises(turn.now, effects);
        }

        // 6. Control groups are assigned on the day's first change and on imports, so that most events need not decode the results.
        let is_import = matches!(command, Command::PatchTags(_) | Command::ImportRow(_));
        if effects.changed && (is_import || start.swept_on != *self.swept_on) {
            let counts = self.as_measurement().assign_universal_holdouts(turn);
            effects.facts.extend(facts::from_assignment(counts, turn.now));
        }

        // 7. Idle customers enter a holdout's phase when the enrolment scan fires their timer.
        if matches!(command, Command::Timer(_))
            && let Some(fact) =
                facts::from_assignment(self.as_measurement().enter_holdout_phases(turn), turn.now)
        {
            effects.emit(fact);
        }

        // 8. The queue is final now. A merge only moves messages between customers, so it changes no count.
        if !matches!(command, Command::Identity(step) if !matches!(**step, IdentityStep::RetireAlias { .. }))
        {
            self.count_waiting(&start.queue, turn.now, effects);
        }

        // 9. These add to the facts and counts of all steps above.
        self.add_journal_facts(turn, effects);
        self.add_fact_dimensions(turn, effects);

        // 10. Tags, grants and journeys are final now. Grants are folded by owner, so the owner is recorded first.
        self.record_own_tags(start.merged_call.as_ref().map(|call| &call.tags), turn, effects);
        if let Some(before) = start.merged_call.as_ref().filter(|_| effects.changed) {
            self.end_merged_call(before);
        }
        let may_have_repeats = !Section::is_untouched(&self.consents)
            || start.swept_on != *self.swept_on
                && Section::stored_bytes(&self.consents) > COMPACT_CONSENTS_BYTES;
        if effects.changed && may_have_repeats {
            self.compact_consents(turn);
        }

        // 11. Outcomes and consents are final now. Few customers have rows.
        if effects.changed && !self.frozen_rows.is_empty() {
            self.as_measurement().label_rows(effects);
            self.as_measurement().prune_rows(&turn.active.playbook, turn.now);
        }

        // 12. The trace is for display only, so nothing depends on it.
        self.trace_messages(command, turn, outcome);
    }
}
