//! The commands that a customer accepts and their replies, with one file per command.
//!
//! All are pure functions of customer, command, playbook and time. For routing, scheduling and persistence, see
//! `actors::serving`.

pub mod outcome;
pub mod dry_run;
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

use crate::effects::facts;
use crate::inputs::Turn;
use crate::inputs::event::EventOutcome;
use crate::state::Customer;
use crate::state::revision::Revision;
use crate::state::section::Section;
use crate::turn::outcome::Outcome;
pub use command::Command;
use playbook::base::identity::IdentityStep;
pub use playbook::base::word::InternedStr;
pub use reply::{Receipt, Reply};

impl Customer {
    /// Applies one command. [`Command::Erase`] is handled by [`entry`], since it leaves no customer.
    pub fn apply(&mut self, command: &Command, turn: Turn<'_>) -> Outcome {
        let swept_on = *self.swept_on;
        let queue = self.queue_state();
        match command {
            // An event refreshes only the tags that it reads. Models may read any tag, so they need a full refresh.
            Command::Events(_) if turn.active.playbook.models.is_empty() => {
                self.widen_tags(&turn.active.playbook, Revision::active());
                self.sweep_once_a_day(&turn.active.playbook, turn.now);
                if self.may_have_location_data(&turn.active.playbook) {
                    self.purge_location_data(&turn.active.playbook, turn.now);
                }
            }
            _ => self.refresh(&turn.active.playbook, turn.now),
        }
        let mut outcome = self.execute(command, turn);
        self.promote_visitor(command, &mut outcome);
        // Nothing is sent during a merge, which may still be aborted.
        let may_send = !matches!(command, Command::Identity(_));
        if may_send && outcome.changed && !self.targets.is_empty() {
            self.settle_targets(turn, &mut outcome);
        }
        if may_send && outcome.changed && !Section::is_untouched(&self.billing) {
            self.process_due_orders(turn, &mut outcome);
        }
        let has_journey_moved = !Section::is_untouched(&self.journeys) && !self.journeys.is_idle();
        if may_send && outcome.changed && (has_journey_moved || !Section::is_untouched(&self.outbox)) {
            self.send_and_resume_journeys(turn, &mut outcome);
        }
        outcome.facts.extend(outcome.plans.iter().map(facts::from_plan));
        if !outcome.orders.is_empty() {
            self.book_orders(turn, &mut outcome);
        }
        // Not in every turn: most events need not decode the results.
        if outcome.changed
            && (swept_on != *self.swept_on
                || matches!(command, Command::PatchTags(_) | Command::ImportRow(_)))
        {
            let counts = self.assign_universal_holdouts(turn);
            outcome.facts.extend(facts::from_assignment(counts, turn.now));
        }
        // The enrolment scan fires a timer for idle customers.
        if matches!(command, Command::Timer(_))
            && let Some(fact) = facts::from_assignment(self.enter_holdout_phases(turn), turn.now)
        {
            outcome.emit(fact);
        }
        // A merge only moves messages between customers.
        if !matches!(command, Command::Identity(step) if !matches!(**step, IdentityStep::RetireAlias { .. }))
        {
            self.count_waiting(&queue, turn.now, &mut outcome);
        }
        self.add_journal_facts(turn, &mut outcome);
        self.add_fact_dimensions(turn, &mut outcome);
        self.record_experiment_outcomes(turn, &outcome);
        self.trace_messages(command, turn, &mut outcome);
        outcome
    }

    fn execute(&mut self, command: &Command, turn: Turn<'_>) -> Outcome {
        match command {
            Command::Events(events) => {
                let mut outcome = Outcome::unchanged(Reply::Events(Vec::new()));
                let outcomes: Vec<EventOutcome> =
                    events.iter().map(|event| self.on_event(event, turn, &mut outcome)).collect();
                outcome.changed |= outcomes.contains(&EventOutcome::Accepted);
                Outcome { reply: Reply::Events(outcomes), ..outcome }
            }
            Command::Decide(request) => self.on_decide(request, turn),
            Command::DryRun(request) => self.on_dry_run(request, turn),
            Command::Respond(response) => self.on_response(response, turn),
            Command::ImportResponse(response) => self.on_imported_response(response, turn),
            Command::ReceiveText(text) => self.on_text(text, turn),
            Command::PutConsents(records) => self.on_consents(&self.without_sdk_repeats(records), turn),
            Command::PatchTags(patch) => self.on_patch(patch, turn),
            Command::ImportRow(row) => self.on_row(row, turn),
            Command::SetMembership(membership) => self.on_membership(membership, turn),
            Command::PutOverride(new_override) => self.on_override(new_override, turn),
            Command::RemoveOverride(offer) => self.on_override_removed(offer, turn),
            Command::CancelPlan(cancel) => self.on_plan_cancelled(cancel, turn),
            Command::Plans => self.on_plans(),
            Command::Clearance(contact_id) => self.on_clearance(contact_id, turn),
            Command::RecordExternalContact(contact) => self.on_external(contact, turn),
            Command::Dispatched(report) => self.on_dispatched(report, turn),
            Command::ReportOrder(report) => self.on_order_reported(report, turn),
            Command::MoveJourney(migration) => self.on_journey_move(migration, turn),
            Command::EnterJourney(entry) => self.on_run_entry(entry, turn),
            Command::LeaveJourney(journey) => self.on_journey_leave(journey, turn),
            Command::SendAgain(contact_id) => self.resend_message(contact_id, turn),
            Command::View => {
                Outcome::unchanged(Reply::View(Box::new(self.view(&turn.active.playbook, turn.now))))
            }
            Command::Export => {
                Outcome::unchanged(Reply::Export(Box::new(self.export(&turn.active.playbook, turn.now))))
            }
            Command::Identity(step) => self.on_identity(step, turn),
            Command::Timer(_) => self.on_timer(turn),
            Command::LogErasureRequest(change) => change.write(turn),
            Command::Journal(_) => unreachable!("StoredEntry::apply handles journal records"),
            Command::ClaimAttempt(claim) => self.on_claim(claim),
            Command::Relay(..) => unreachable!("the shard handles relayed messages"),
            Command::Erase => Outcome::refused("erase_is_not_a_turn", "erasures are done by the shard"),
        }
    }
}
