//! What can be asked of a customer, and what it answers: one closed list of each, and a file for each command.
//!
//! Plain functions of customer, command, playbook and time. Leaves out how calls arrive, when a turn happens and where its
//! result is kept (`actors::serving`).

pub mod outcome;
pub mod event;
pub mod tags;
pub mod audiences;
mod consents;
pub(crate) mod decide;
pub mod campaign;
pub mod look;
mod channels;
pub mod respond;
mod repeats;
mod stock;
pub(crate) mod targets;
pub mod answer_time;
mod telling;
pub mod text_reply;
mod overrides;
pub mod plans;
mod billing;
pub mod orders;
pub mod external_contact;
pub(crate) mod contact_capacity;
pub mod addresses;
mod clearance;
pub mod send_and_retry;
mod sending_order;
mod active_wording;
pub mod dispatch_report;
mod manual_resend;
pub mod waiting;
pub mod journey;
pub mod journal;
mod wake;
pub mod view;
pub mod export;
mod identity;
pub mod entry;
mod life;
pub(crate) mod evidence;
pub(crate) mod facts;
mod assignment;
pub mod results;
mod fact_marks;
mod trace;
pub mod at_most_once;

use crate::command::at_most_once::AttemptClaim;
use crate::command::dispatch_report::DispatchReport;
use crate::command::event::{Event, EventOutcome};
use crate::command::export::Export;
use crate::command::external_contact::ExternalContact;
use crate::command::journal::JournalRecord;
use crate::command::journey::change_version::JourneyMove;
use crate::command::journey::entry::RunEntry;
use crate::command::orders::{OrderReceipt, OrderReport};
use crate::command::outcome::{Outcome, Turn};
use crate::command::plans::PlanCancel;
use crate::command::respond::{Response, ResponseOutcome};
use crate::command::send_and_retry::OutboundMessage;
use crate::command::tags::{PatchOutcome, TagPatch};
use crate::command::text_reply::{TextOutcome, TextReply};
use crate::command::view::CustomerView;
use crate::customer::Customer;
use crate::customer::overrides::Override;
use crate::customer::plans::IssuedPlans;
use crate::customer::section::Section;
use crate::decision::Decision;
use crate::decision::clearance::Objection;
use crate::decision::log::LoggedDecision;
use playbook::base::command_error::CommandError;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{Elsewhere, IdentityReply, IdentityStep};
use playbook::base::question::DecisionRequest;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
pub use playbook::base::word::Word;
use std::sync::Arc;

/// Everything that can be asked of a customer.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Command {
    /// Hear events, in this order, saved together as one turn.
    Events(Vec<Event>),
    /// Decide the next best action.
    Decide(Box<DecisionRequest>),
    /// Show what the decision would be, and take none.
    Look(Box<DecisionRequest>),
    /// Hear what became of a contact or an offer.
    Respond(Response),
    /// Hear what the customer wrote back to a message.
    HearText(Box<TextReply>),
    /// Note consents.
    PutConsents(Vec<ConsentRecord>),
    /// Set and unset tags.
    PatchTags(TagPatch),
    /// Join or leave a list audience. Creates no customer.
    SetMembership(audiences::Membership),
    /// Put an offer first, or keep it away, by hand.
    PutOverride(Override),
    /// End what was decided by hand of an offer.
    RemoveOverride(Name),
    /// Cancel a plan that was issued.
    CancelPlan(PlanCancel),
    /// Show the plans that were issued.
    Plans,
    /// Say whether a contact, named by its id, may leave now.
    Clearance(String),
    /// Note a contact that another tool made.
    NoteContact(Box<ExternalContact>),
    /// Hear from the channel's adapter what became of a message that it was handed.
    Dispatched(DispatchReport),
    /// Hear from another system what became of an order.
    ReportOrder(OrderReport),
    /// Lead the customer out of an older version of a journey.
    MoveJourney(Box<JourneyMove>),
    /// Send anew what was given up, named by its contact.
    SendAnew(String),
    /// Show everything, for a person.
    View,
    /// Give out everything that is kept.
    Export,
    /// Forget everything. A customer with other ids says which have to be ended first.
    Erase,
    /// One step of a change of who is who.
    Identity(Box<IdentityStep>),
    /// Do what is due by now. Asked by the node itself, for the row of the due index at this moment.
    Wake(Timestamp),
    /// Write a fact that belongs to no customer. For the record's own [entry](JournalRecord::entry).
    Journal(Box<JournalRecord>),
    /// Enter a journey, for a campaign run.
    EnterJourney(Box<RunEntry>),
    /// Record that an attempt is about to leave, under `delivery: at_most_once`. Answered by [`Reply::Dispatched`].
    ClaimAttempt(AttemptClaim),
    /// Queue a message on the node that owns the called id, which names a session with a gateway. No customer is read.
    Relay(Box<OutboundMessage>),
}

impl Command {
    /// Whether the command may be given again when nobody knows whether it was followed: it only asks, or it carries what
    /// makes a second one change nothing (ids, its own times, or being a step).
    pub fn is_repeatable(&self) -> bool {
        match self {
            Command::Events(_) | Command::PutConsents(_) | Command::Identity(_) => true,
            Command::Decide(request) => request.request_id.is_some(),
            Command::Respond(response) => response.response_id.is_some(),
            Command::PatchTags(patch) => patch.as_of.is_some(),
            Command::SetMembership(_) => true,
            Command::Look(_)
            | Command::Clearance(_)
            | Command::View
            | Command::Export
            | Command::Plans
            | Command::Wake(_) => true,
            // By the override's own name; its second putting or removal finds it done.
            Command::PutOverride(_) | Command::RemoveOverride(_) => true,
            // Its fact may be applied twice.
            Command::Journal(_) => true,
            // By its own id.
            Command::HearText(_) => true,
            // By its source and its id there.
            Command::NoteContact(_) => true,
            // A second one finds nobody in an older version.
            Command::MoveJourney(_) => true,
            // A second one finds the entry of the first.
            Command::EnterJourney(_) => true,
            // A second one finds nothing given up.
            Command::SendAnew(_) => false,
            // A second claim is refused, and a second copy would be sent.
            Command::ClaimAttempt(_) | Command::Relay(_) => false,
            // By the order's key; of two the later time counts.
            Command::ReportOrder(_) => true,
            // Numbered by its attempt.
            Command::Dispatched(_) => true,
            Command::CancelPlan(cancel) => cancel.at.is_some(),
            // The receipt of a second one would say that there was nothing.
            Command::Erase => false,
        }
    }
}

/// What a customer says to each command.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Reply {
    /// To [`Command::Events`]: one outcome for each, in order.
    Events(Vec<EventOutcome>),
    /// To [`Command::Decide`].
    Decision(Arc<Decision>),
    /// To [`Command::Decide`] with a request id answered before: the log holds the answer.
    DecidedBefore {
        /// The decision taken then.
        decision_id: String,
    },
    /// To [`Command::Look`]: what the log would hold, had the decision been taken.
    Looked(Box<LoggedDecision>),
    /// To [`Command::Respond`].
    Response(ResponseOutcome),
    /// To [`Command::Respond`]: the customer does not remember the decision. Whoever finds it in the log asks again with
    /// what it showed; if nobody does, it was not taken for this customer.
    DecisionNotRemembered {
        /// The customer's id and those of customers taken in: the log keeps decisions under the id they were taken for.
        taken_for: Vec<CustomerId>,
    },
    /// To [`Command::PutConsents`]: how many were news.
    Consents {
        /// Records that changed the current state or the history.
        noted: usize,
        /// Each no that stays in force, because the yes to the same came without a time.
        #[serde(default)]
        outweighed: Vec<ConsentRecord>,
        /// False for an opt-out of a customer who was not known before ([`Customer::is_known`]).
        matched: bool,
    },
    /// To [`Command::PatchTags`].
    Tags(PatchOutcome),
    /// To [`Command::SetMembership`].
    Membership {
        /// False when nothing is stored under the id.
        matched: bool,
        /// Whether the customer joined or left.
        changed: bool,
    },
    /// To [`Command::HearText`].
    TextHeard(TextOutcome),
    /// To [`Command::Clearance`]: everything that speaks against sending now; empty: it may leave.
    Clearance(Vec<Objection>),
    /// To [`Command::PutOverride`] and [`Command::RemoveOverride`].
    Overridden {
        /// False when there was nothing to end.
        applied: bool,
    },
    /// To [`Command::CancelPlan`].
    PlanCancelled {
        /// False when it said nothing new.
        applied: bool,
    },
    /// To [`Command::Plans`].
    Plans(Box<IssuedPlans>),
    /// To [`Command::NoteContact`].
    ContactNoted {
        /// Its id with us.
        contact_id: String,
        /// False when it was known, or is so old that it counts nowhere.
        applied: bool,
    },
    /// To [`Command::Dispatched`]: whether it was news.
    Dispatched {
        /// False when the message waits no more, or was handed out again since.
        noted: bool,
    },
    /// To [`Command::ReportOrder`].
    OrderReported {
        /// False when it said nothing new.
        applied: bool,
        /// The order afterwards.
        order: OrderReceipt,
    },
    /// To [`Command::MoveJourney`].
    JourneyMoved {
        /// Ways that go on in the version in force.
        moved: usize,
    },
    /// To [`Command::SendAnew`].
    SentAnew {
        /// The new contact; `None`: nothing may be sent now, or it waits for the end of quiet hours.
        contact_id: Option<String>,
    },
    /// To [`Command::View`].
    View(Box<CustomerView>),
    /// To [`Command::Export`]. Has a form of its own between nodes: what is kept is written, never read back.
    #[serde(skip)]
    Export(Box<Export>),
    /// To [`Command::Erase`].
    Erased(Receipt),
    /// The command cannot be followed; nothing was changed.
    Refused(CommandError),
    /// To any command: somebody else has to be asked; nothing was changed.
    Elsewhere(Elsewhere),
    /// To [`Command::Identity`], and to [`Command::Erase`] of a customer with other ids.
    Identity(IdentityReply),
    /// To [`Command::Wake`].
    Woken {
        /// When the customer wants its next turn.
        next_at: Option<Timestamp>,
    },
    /// To [`Command::Decide`] of a campaign run.
    RunDecision {
        decision: Arc<Decision>,
        /// The parts that were charged for its message, or for the one that it deferred.
        parts: u32,
    },
    /// To [`Command::EnterJourney`].
    JourneyEntered {
        /// The code of what kept the customer out; `None`: it has entered.
        obstacle: Option<String>,
    },
}

/// Proof of an erasure, without saying of whom.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Receipt {
    /// Names the erasure.
    pub receipt_id: String,
    pub at: Timestamp,
    /// Snapshots, contacts, decisions and entries of the ledger of plans removed.
    pub removed: [u64; 4],
}

impl Customer {
    /// Follows one command. [`Command::Erase`] is not for the customer: there is nobody left to answer ([`entry`]).
    pub fn apply(&mut self, command: &Command, turn: Turn<'_>) -> Outcome {
        let swept_on = *self.swept_on;
        match command {
            // An event refreshes what it reads, and leaves alone what it does not. A model may read anything.
            Command::Events(_) if turn.active.playbook.models.is_empty() => {
                self.sweep_once_a_day(&turn.active.playbook, turn.now);
                if self.may_know_places(&turn.active.playbook) {
                    self.forget_places(&turn.active.playbook, turn.now);
                }
            }
            _ => self.refresh(&turn.active.playbook, turn.now),
        }
        let mut outcome = self.execute(command, turn);
        self.note_naming(command, &mut outcome);
        // Nothing leaves in the middle of a merge: it may yet be called off.
        let may_send = !matches!(command, Command::Identity(_));
        if may_send && outcome.changed && !self.targets.is_empty() {
            self.settle_targets(turn, &mut outcome);
        }
        if may_send && outcome.changed && !Section::is_untouched(&self.billing) {
            self.orders_due(turn, &mut outcome);
        }
        if may_send && outcome.changed && !Section::is_untouched(&self.outbox) {
            self.send_due_messages(turn, &mut outcome);
        }
        outcome.facts.extend(outcome.plans.iter().map(facts::of_plan));
        outcome.facts.extend(outcome.orders.iter().map(facts::of_order));
        // Not in every turn: most events need not decode the results.
        if outcome.changed && (swept_on != *self.swept_on || matches!(command, Command::PatchTags(_))) {
            let counts = self.assign_to_programme(turn);
            outcome.facts.extend(facts::of_assignment(counts, turn.now));
        }
        self.complete_journal(turn, &mut outcome);
        self.mark_facts(turn, &mut outcome);
        self.record_trial(turn, &outcome);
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
            Command::Look(question) => self.on_preview(question, turn),
            Command::Respond(response) => self.on_response(response, turn),
            Command::HearText(text) => self.on_text(text, turn),
            Command::PutConsents(records) => self.on_consents(&self.without_sdk_repeats(records), turn),
            Command::PatchTags(patch) => self.on_patch(patch, turn),
            Command::SetMembership(membership) => self.on_membership(membership, turn),
            Command::PutOverride(wanted) => self.on_override(wanted, turn),
            Command::RemoveOverride(offer) => self.on_override_removed(offer, turn),
            Command::CancelPlan(cancel) => self.on_plan_cancelled(cancel, turn),
            Command::Plans => self.on_plans(),
            Command::Clearance(contact_id) => self.on_clearance(contact_id, turn),
            Command::NoteContact(told) => self.on_external(told, turn),
            Command::Dispatched(report) => self.on_dispatched(report, turn),
            Command::ReportOrder(report) => self.on_order_reported(report, turn),
            Command::MoveJourney(wanted) => self.on_journey_move(wanted, turn),
            Command::EnterJourney(entry) => self.on_run_entry(entry, turn),
            Command::SendAnew(contact_id) => self.resend_message(contact_id, turn),
            Command::View => {
                Outcome::unchanged(Reply::View(Box::new(self.view(&turn.active.playbook, turn.now))))
            }
            Command::Export => {
                Outcome::unchanged(Reply::Export(Box::new(self.export(&turn.active.playbook, turn.now))))
            }
            Command::Identity(step) => self.on_identity(step, turn),
            Command::Wake(_) => self.on_wake(turn),
            Command::Journal(_) => unreachable!("the entry writes it before a customer is asked"),
            Command::ClaimAttempt(claim) => self.on_claim(claim),
            Command::Relay(_) => unreachable!("the shard queues it before a customer is read"),
            Command::Erase => Outcome::refused("erase_is_not_a_turn", "erasures are done by the shard"),
        }
    }
}
