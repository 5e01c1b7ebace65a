//! Passes each command to the area that handles it, and builds its reply.

use crate::conversation::respond::{ResponseError, ResponseOutcome};
use crate::conversation::text_reply::ReceivedText;
use crate::effects::Effects;
use crate::inputs::{EventOutcome, Turn};
use crate::policy::external_contact::external_contact_id;
use crate::profile::consents::ConsentOutcome;
use crate::state::Customer;
use crate::turn::command::Command;
use crate::turn::reply::Reply;
use playbook::base::command_error::CommandError;
use playbook::base::identity::IdentityReply;

impl Customer {
    /// A refused command changes nothing, except that opt-outs are always recorded.
    pub(super) fn execute(
        &mut self,
        command: &Command,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Reply, CommandError> {
        let playbook = &turn.active.playbook;
        Ok(match command {
            // The profile.
            Command::Events(events) => Reply::Events(self.on_events(events, turn, effects)),
            Command::ImportHistory(events, history) => {
                Reply::Events(self.on_history(events, history, turn, effects)?)
            }
            Command::PatchTags(patch) => {
                let patched = self.as_profile().on_patch(patch, turn, effects)?;
                self.follow_tag_changes(turn, effects);
                Reply::Tags(patched)
            }
            Command::ImportRow(row) => {
                let patched = self.as_profile().on_row(row, turn, effects)?;
                self.follow_tag_changes(turn, effects);
                Reply::Tags(patched)
            }
            Command::ImportPurchases(purchases) => Reply::Events(self.on_purchases(purchases, turn, effects)),
            Command::CorrectPurchases(correction) => {
                Reply::PurchasesCorrected(self.on_purchase_correction(correction, turn, effects)?)
            }
            Command::SetMembership(membership) => {
                let changed = self.as_profile().on_membership(membership, turn, effects)?;
                if changed {
                    self.as_journeys().advance_journeys(turn, effects);
                }
                Reply::Membership { matched: !turn.before.is_empty(), changed }
            }
            Command::PutConsents(records) => {
                let records = self.without_sdk_repeats(records);
                let ConsentOutcome { recorded, prevailing_opt_outs, matched, is_superseded, undoes_opt_out } =
                    self.as_profile().on_consents(&records, turn, effects)?;
                Reply::Consents { recorded, prevailing_opt_outs, matched, is_superseded, undoes_opt_out }
            }

            // Decisions, and the policy behind them.
            Command::Decide(request) => self.on_decide(request, turn, effects)?,
            Command::DryRun(request) => self.on_dry_run(request, turn, effects)?,
            Command::PutOverride(new_override) => {
                self.as_policy().on_override(new_override, turn, effects)?;
                Reply::Overridden { applied: true }
            }
            Command::RemoveOverride(offer) => {
                Reply::Overridden { applied: self.as_policy().on_override_removed(offer, turn, effects) }
            }
            Command::RecordExternalContact(contact) => Reply::ContactRecorded {
                applied: self.as_policy().on_external(contact, turn, effects)?,
                contact_id: external_contact_id(&contact.source, &contact.id),
            },
            Command::ImportResponse(response) => {
                let applied = self.as_policy().on_imported_response(response, turn, effects)?;
                Reply::Response(ResponseOutcome { applied, ..ResponseOutcome::default() })
            }

            // The customer's answers.
            Command::Respond(response) => match self.as_conversation().respond(response, None, turn, effects)
            {
                Ok(outcome) => Reply::Response(outcome),
                Err(ResponseError::Refused(refusal)) => Reply::Refused(refusal),
                Err(ResponseError::DecisionNotRemembered(customer_ids)) => {
                    Reply::DecisionNotRemembered { customer_ids }
                }
            },
            Command::ReceiveText(text) => {
                let ReceivedText { mut outcome, event, answer } =
                    self.as_conversation().on_text(text, turn, effects)?;
                if let Some(event) = event {
                    outcome.is_event_applied = self.on_event(&event, turn, effects) == EventOutcome::Accepted;
                }
                if let Some(answer) = answer {
                    self.as_journeys().follow_answer(&answer, turn, effects);
                }
                Reply::TextReceived(outcome)
            }

            // Messages, orders and plans.
            Command::Clearance(contact_id) => Reply::Clearance(self.on_clearance(contact_id, turn)?),
            Command::ClaimAttempt(claim) => {
                effects.changed =
                    self.as_sending().claim_message(claim) || self.as_orders().claim_order(claim);
                Reply::Dispatched { recorded: effects.changed }
            }
            Command::Dispatched(report) => {
                Reply::Dispatched { recorded: self.on_dispatched(report, turn, effects) }
            }
            Command::SendAgain(contact_id) => {
                Reply::SentAgain { contact_id: self.as_sending().resend_message(contact_id, turn, effects)? }
            }
            Command::Revive(unsent) => self.on_revive(unsent, turn, effects),
            Command::ReportOrder(report) => self.on_order_result(report, turn, effects)?,
            Command::CancelPlan(cancel) => {
                let applied = self.as_offers().on_plan_cancelled(cancel, turn, effects)?;
                self.as_orders().enqueue_billing(turn, effects);
                Reply::PlanCancelled { applied }
            }

            // Journeys.
            Command::EnterJourney(entry) => {
                let refusal_code = self.as_journeys().on_run_entry(entry, turn, effects)?;
                Reply::JourneyEntered { refusal_code: refusal_code.map(str::to_owned) }
            }
            Command::MoveStage(round) => {
                Reply::StageMoved(self.as_journeys().on_stage_round(round, turn, effects))
            }
            Command::MoveJourney(migration) => {
                Reply::JourneyMoved { moved: self.as_journeys().on_journey_move(migration, turn, effects)? }
            }
            Command::LeaveJourney(journey) => {
                let (removed, cancelled) = self.as_journeys().on_journey_leave(journey, turn, effects)?;
                Reply::JourneyLeft { removed, cancelled }
            }

            // The whole customer.
            Command::Timer(_) => {
                self.on_timer(turn, effects);
                Reply::TimerFired { next_at: self.next_due() }
            }
            Command::Unpark(place) => {
                self.as_sending().unpark_messages(place, turn, effects);
                self.as_orders().unpark_orders(place, turn, effects);
                Reply::TimerFired { next_at: None }
            }
            Command::FreezeInputs(cut_off) => {
                Reply::InputsFrozen { has_row: self.as_measurement().freeze_inputs(cut_off, turn, effects) }
            }
            Command::Plans => Reply::Plans(Box::new(self.issued_plans())),
            Command::View => {
                self.as_profile().convert_to_holdings();
                Reply::View(Box::new(self.view(playbook, turn.now)))
            }
            Command::Export => Reply::Export(Box::new(self.export(playbook, turn.now))),
            Command::Identity(step) => {
                let outcome = self.on_identity(step, turn);
                *effects = outcome.effects;
                outcome.reply
            }
            Command::LogErasureRequest(change) => {
                effects.emit(change.fact(turn.now));
                Reply::Identity(IdentityReply::Done)
            }
            Command::Journal(_) => unreachable!("StoredEntry::apply handles journal records"),
            Command::Relay(..) => unreachable!("the shard handles relayed messages"),
            Command::Erase => {
                return Err(CommandError::new("erase_is_not_a_turn", "erasures are done by the shard"));
            }
        })
    }
}
