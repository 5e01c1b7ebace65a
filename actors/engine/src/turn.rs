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

use crate::conversation::respond::{Response, ResponseOutcome};
use crate::conversation::text_reply::{TextOutcome, TextReply};
use crate::decision::log::LoggedDecision;
use crate::decision::{Decision, Revision};
use crate::journeys::change_version::JourneyMigration;
use crate::journeys::entry::RunEntry;
use crate::orders::plans::PlanCancel;
use crate::orders::{OrderReceipt, OrderReport};
use crate::policy::clearance::Objection;
use crate::policy::external_contact::ExternalContact;
use crate::policy::imported_response;
use crate::profile::event::{Event, EventOutcome};
use crate::profile::tags::{PatchOutcome, TagPatch};
use crate::profile::{audiences, tag_row, undated};
use crate::sending::at_most_once::AttemptClaim;
use crate::sending::dispatch_report::DispatchReport;
use crate::sending::send_and_retry::OutboundMessage;
use crate::state::offers::plans::IssuedPlans;
use crate::state::policy::overrides::Override;
use crate::state::section::Section;
use crate::state::{Customer, facts};
use crate::turn::export::Export;
use crate::turn::journal::{ErasureRequestChange, JournalRecord};
use crate::turn::outcome::{Outcome, Turn};
use crate::turn::view::CustomerView;
use playbook::base::command_error::CommandError;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::identity::{IdentityRedirect, IdentityReply, IdentityStep};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::base::version::ClusterVersion;
pub use playbook::base::word::InternedStr;
use std::sync::Arc;

/// An operation on one customer.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Command {
    /// Apply events in order, in one turn.
    Events(Vec<Event>),
    /// Decide the next best action.
    Decide(Box<DecisionRequest>),
    /// Preview a decision without recording it.
    #[serde(rename = "Look")]
    DryRun(Box<DecisionRequest>),
    /// Record a response to a contact or an offer.
    Respond(Response),
    /// Process a text reply to a message.
    #[serde(rename = "HearText")]
    ReceiveText(Box<TextReply>),
    /// Record consents.
    PutConsents(Vec<ConsentRecord>),
    /// Set and unset tags.
    PatchTags(TagPatch),
    /// Set and unset tags from a row of an imported table.
    ImportRow(tag_row::TagRow),
    /// Join or leave a list audience. Creates no customer.
    SetMembership(audiences::Membership),
    /// Pin or block an offer.
    PutOverride(Override),
    /// Remove an offer's override.
    RemoveOverride(Name),
    /// Cancel a plan that was issued.
    CancelPlan(PlanCancel),
    /// Show the plans that were issued.
    Plans,
    /// Check whether the contact with this id may be sent now.
    Clearance(String),
    /// Record a contact that another tool made.
    #[serde(rename = "NoteContact")]
    RecordExternalContact(Box<ExternalContact>),
    /// Record the adapter's result of a send attempt.
    Dispatched(DispatchReport),
    /// Record another system's result of an order.
    ReportOrder(OrderReport),
    /// Migrate the customer from an older version of a journey.
    MoveJourney(Box<JourneyMigration>),
    /// Resend an abandoned message, given its contact id.
    #[serde(rename = "SendAnew")]
    SendAgain(String),
    /// Return the customer view.
    View,
    /// Export all stored data.
    Export,
    /// Erase the customer. If it has aliases, the reply lists those to remove first.
    Erase,
    /// One step of an alias change, merge or split.
    Identity(Box<IdentityStep>),
    /// Run the work that is due. Sent by the node itself for the timer row with this time.
    #[serde(rename = "Wake")]
    Timer(Timestamp),
    /// Write a fact that belongs to no customer. Addressed to the record's [entry](JournalRecord::entry).
    Journal(Box<JournalRecord>),
    /// Emit the fact for an erasure request.
    LogErasureRequest(Box<ErasureRequestChange>),
    /// Enter a journey, for a campaign run.
    EnterJourney(Box<RunEntry>),
    /// Record that a send attempt is about to start, under `delivery: at_most_once`. The reply is [`Reply::Dispatched`].
    ClaimAttempt(AttemptClaim),
    /// Queue a message on the node that owns the called id, which names a session with a gateway. No customer is read.
    /// The number is the epoch of the owner that dispatched it.
    Relay(Box<OutboundMessage>, u64),
    /// Record a response to an offer that another tool made. Since `ClusterVersion::V2`.
    ImportResponse(imported_response::ImportedResponse),
    /// Remove the customer from the journey with this id. Since `ClusterVersion::V2`.
    LeaveJourney(Name),
}

impl Command {
    /// Whether the command is safe to retry when its result is unknown: it is read-only, or idempotent through its ids, its
    /// timestamps or its place in a protocol.
    pub fn is_idempotent(&self) -> bool {
        match self {
            Command::Events(_) | Command::Identity(_) => true,
            // An owner of release 0.3 would record an undated opt-out again.
            Command::PutConsents(records) => {
                ClusterVersion::V3.is_active()
                    || records.iter().all(|record| undated::retry_id(record).is_none())
            }
            Command::Decide(request) => request.request_id.is_some(),
            Command::Respond(response) => response.response_id.is_some(),
            Command::PatchTags(patch) => patch.as_of.is_some(),
            Command::ImportRow(row) => row.as_of.is_some(),
            Command::SetMembership(_) | Command::ImportResponse(_) => true,
            Command::DryRun(_)
            | Command::Clearance(_)
            | Command::View
            | Command::Export
            | Command::Plans
            | Command::Timer(_) => true,
            // Keyed by offer, so a repeat changes nothing.
            Command::PutOverride(_) | Command::RemoveOverride(_) => true,
            // Applying the fact twice is harmless.
            Command::Journal(_) | Command::LogErasureRequest(_) => true,
            // Deduplicated by message id.
            Command::ReceiveText(_) => true,
            // Deduplicated by source and external id.
            Command::RecordExternalContact(_) => true,
            // A retry finds no instance left in an older version.
            Command::MoveJourney(_) => true,
            // A retry finds that the customer has already entered.
            Command::EnterJourney(_) => true,
            // A retry finds no instance left.
            Command::LeaveJourney(_) => true,
            // A retry would find no abandoned message.
            Command::SendAgain(_) => false,
            // A second claim is refused, and a second copy would be sent.
            Command::ClaimAttempt(_) | Command::Relay(..) => false,
            // Keyed by order; the later timestamp wins.
            Command::ReportOrder(_) => true,
            // Deduplicated by attempt number.
            Command::Dispatched(_) => true,
            Command::CancelPlan(cancel) => cancel.at.is_some(),
            // A retry's receipt would report that nothing was removed.
            Command::Erase => false,
        }
    }

    /// Whether the command changes nothing that a caller can see, whatever its reply.
    pub fn is_read_only(&self) -> bool {
        match self {
            Command::DryRun(_) | Command::Clearance(_) | Command::View | Command::Export | Command::Plans => {
                true
            }
            Command::Identity(step) => matches!(
                **step,
                IdentityStep::CheckExists | IdentityStep::FindMerge { .. } | IdentityStep::FindRetirement(_)
            ),
            _ => false,
        }
    }
}

/// The reply to a command.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Reply {
    /// To [`Command::Events`]: one outcome for each, in order.
    Events(Vec<EventOutcome>),
    /// To [`Command::Decide`].
    Decision(Arc<Decision>),
    /// To [`Command::Decide`] with a duplicate request id. The decision is in the log.
    DecidedBefore {
        /// The id of the original decision.
        decision_id: String,
    },
    /// To [`Command::DryRun`]: the decision as it would have been logged.
    #[serde(rename = "Looked")]
    DryRun(Box<LoggedDecision>),
    /// To [`Command::Respond`].
    Response(ResponseOutcome),
    /// To [`Command::Respond`]: the decision is not in the customer's state. The caller looks it up in the log and retries with
    /// its offers. If it is not logged, it was not made for this customer.
    DecisionNotRemembered {
        /// The customer's id and those merged into it: decisions are logged under their original id.
        #[serde(rename = "taken_for")]
        customer_ids: Vec<CustomerId>,
    },
    /// To [`Command::PutConsents`].
    Consents {
        /// Records that changed the current state or the history.
        #[serde(rename = "noted")]
        recorded: usize,
        /// Opt-outs that still apply because the matching grant had no timestamp.
        #[serde(rename = "outweighed", default)]
        prevailing_opt_outs: Vec<ConsentRecord>,
        /// False for an opt-out of a customer who was not known before ([`Customer::is_known`]).
        matched: bool,
        /// Whether an opposite record takes precedence over one of these, on at least one channel. Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_superseded: bool,
    },
    /// To [`Command::PatchTags`] and [`Command::ImportRow`].
    Tags(PatchOutcome),
    /// To [`Command::SetMembership`].
    Membership {
        /// False when nothing is stored under the id.
        matched: bool,
        /// Whether the customer joined or left.
        changed: bool,
    },
    /// To [`Command::ReceiveText`].
    #[serde(rename = "TextHeard")]
    TextReceived(TextOutcome),
    /// To [`Command::Clearance`]: all objections to sending now; empty if it may be sent.
    Clearance(Vec<Objection>),
    /// To [`Command::PutOverride`] and [`Command::RemoveOverride`].
    Overridden {
        /// False if there was no override to remove.
        applied: bool,
    },
    /// To [`Command::CancelPlan`].
    PlanCancelled {
        /// False if nothing changed.
        applied: bool,
    },
    /// To [`Command::Plans`].
    Plans(Box<IssuedPlans>),
    /// To [`Command::RecordExternalContact`].
    #[serde(rename = "ContactNoted")]
    ContactRecorded {
        /// The internal contact id.
        contact_id: String,
        /// False for a duplicate, or a contact too old for any window.
        applied: bool,
    },
    /// To [`Command::Dispatched`].
    Dispatched {
        /// False if the message is no longer pending, or a later attempt has started.
        #[serde(rename = "noted")]
        recorded: bool,
    },
    /// To [`Command::ReportOrder`].
    OrderReported {
        /// False if nothing changed.
        applied: bool,
        /// The order afterwards.
        order: OrderReceipt,
    },
    /// To [`Command::MoveJourney`].
    JourneyMoved {
        /// Instances migrated to the active version.
        moved: usize,
    },
    /// To [`Command::SendAgain`].
    #[serde(rename = "SentAnew")]
    SentAgain {
        /// The new contact; `None`: nothing may be sent now, or it waits for the end of quiet hours.
        contact_id: Option<String>,
    },
    /// To [`Command::View`].
    View(Box<CustomerView>),
    /// To [`Command::Export`]. Has its own wire format: the exported state is serialised but never parsed.
    #[serde(skip)]
    Export(Box<Export>),
    /// To [`Command::Erase`].
    Erased(Receipt),
    /// The command was rejected; nothing was changed.
    Refused(CommandError),
    /// To any command: a redirect; nothing was changed.
    #[serde(rename = "Elsewhere")]
    Redirect(IdentityRedirect),
    /// To [`Command::Identity`], and to [`Command::Erase`] of a customer with other ids.
    Identity(IdentityReply),
    /// To [`Command::Timer`].
    #[serde(rename = "Woken")]
    TimerFired {
        /// The customer's next timer.
        next_at: Option<Timestamp>,
    },
    /// To [`Command::Decide`] of a campaign run.
    RunDecision {
        decision: Arc<Decision>,
        /// The number of message parts charged for the sent or deferred message.
        parts: u32,
    },
    /// To [`Command::Relay`]: the message is queued.
    Relayed {
        /// The estimated time until the channel's queue has room; 0 if it has room now.
        busy_ms: u64,
    },
    /// To [`Command::EnterJourney`].
    JourneyEntered {
        /// The reason code if entry was refused, or `None` if the customer entered.
        #[serde(rename = "obstacle")]
        refusal_code: Option<String>,
    },
    /// To [`Command::LeaveJourney`]. Since `ClusterVersion::V2`.
    JourneyLeft {
        /// Instances ended.
        removed: usize,
        /// Queued messages cancelled.
        cancelled: usize,
    },
}

/// Proof of an erasure that does not identify the customer.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Receipt {
    /// Identifies the erasure.
    pub receipt_id: String,
    pub at: Timestamp,
    /// The numbers of snapshots, contacts, decisions and plan ledger entries removed.
    pub removed: [u64; 4],
}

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
