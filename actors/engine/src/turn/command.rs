//! The commands that a customer accepts.

use crate::effects::OutboundMessage;
use crate::inputs::event::EventHistory;
use crate::inputs::{Event, Response, TextReply};
use crate::journeys::change_version::JourneyMigration;
use crate::journeys::entry::RunEntry;
use crate::measurement::predictions::CutOff;
use crate::offers::plans::PlanCancel;
use crate::orders::OrderReport;
use crate::policy::external_contact::ExternalContact;
use crate::policy::imported_response;
use crate::profile::stage_rounds::StageRound;
use crate::profile::tags::TagPatch;
use crate::profile::{audiences, products, tag_row, undated};
use crate::sending::at_most_once::AttemptClaim;
use crate::sending::dispatch_report::DispatchReport;
use crate::state::Override;
use crate::state::UnsentMessage;
use crate::state::sending::parking::Place;
use crate::turn::journal::{ErasureRequestChange, JournalRecord};
use playbook::base::consent::ConsentRecord;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::identity::IdentityStep;
use playbook::{Name, Timestamp};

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
    /// Record that a send attempt is about to start, under `delivery: at_most_once`. The reply is [`super::Reply::Dispatched`].
    ClaimAttempt(AttemptClaim),
    /// Queue a message on the node that owns the called id, which names a session with a gateway. No customer is read.
    /// The number is the epoch of the owner that dispatched it.
    Relay(Box<OutboundMessage>, u64),
    /// Record a response to an offer that another tool made.
    ImportResponse(imported_response::ImportedResponse),
    /// Remove the customer from the journey with this id.
    LeaveJourney(Name),
    /// Record past purchases. The reply is [`super::Reply::Events`].
    ImportPurchases(Vec<products::ImportedPurchase>),
    /// Send what is parked in this place. The reply is [`super::Reply::TimerFired`]. Since `ClusterVersion::V4`.
    Unpark(Place),
    /// Send an abandoned message after all, as part of its run or journey. Since `ClusterVersion::V4`.
    Revive(Box<UnsentMessage>),
    /// Remove or replace imported purchases. Since `ClusterVersion::V4`.
    CorrectPurchases(products::correction::Correction),
    /// Apply past events in order, in one turn. The reply is [`super::Reply::Events`]. Since `ClusterVersion::V7`.
    ImportHistory(Vec<Event>, EventHistory),
    /// Make the moves of the life cycle's daily round. Since `ClusterVersion::V7`.
    MoveStage(StageRound),
    /// Store the inputs of a prediction as a training row. Creates no customer. Since `ClusterVersion::V7`.
    FreezeInputs(CutOff),
}

impl Command {
    /// Whether the command is safe to retry when its result is unknown: it is read-only, or idempotent through its ids, its
    /// timestamps or its place in a protocol. That must hold whatever other commands run between the attempts, except for an erasure.
    pub fn is_idempotent(&self) -> bool {
        match self {
            Command::Events(_) | Command::ImportHistory(..) => true,
            // The alias may have been added again.
            Command::Identity(step) => {
                !matches!(**step, IdentityStep::RetireAlias { reassigned_at: None, .. })
            }
            // Each attempt would give the grant a new time, perhaps after a denial.
            Command::PutConsents(records) => !records.iter().any(undated::is_grant),
            Command::Decide(request) => request.request_id.is_some(),
            Command::Respond(response) => response.response_id.is_some(),
            Command::PatchTags(patch) => patch.as_of.is_some(),
            Command::ImportRow(row) => row.as_of.is_some(),
            // Only a commit keeps the later changes of a list.
            Command::SetMembership(membership) => {
                matches!(membership.change, audiences::MembershipChange::Commit(_))
            }
            Command::ImportResponse(_) | Command::ImportPurchases(_) => true,
            // A retry would undo a later import.
            Command::CorrectPurchases(correction) => correction.is_dry_run,
            Command::DryRun(_)
            | Command::Clearance(_)
            | Command::View
            | Command::Export
            | Command::Plans
            | Command::Timer(_)
            | Command::Unpark(_) => true,
            // A retry would undo a later change of the override, or a later entry.
            Command::PutOverride(_) | Command::RemoveOverride(_) | Command::LeaveJourney(_) => false,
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
            // A retry finds the moves of its round.
            Command::MoveStage(_) => true,
            // A retry finds the row of its cut-off.
            Command::FreezeInputs(_) => true,
            // A retry would find no abandoned message.
            Command::SendAgain(_) | Command::Revive(_) => false,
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

    /// Whether the command may be a step of an opt-out or an erasure.
    pub fn may_protect_privacy(&self) -> bool {
        match self {
            Command::PutConsents(records) => records.iter().any(|record| record.state.is_opt_out()),
            // A text reply may be STOP.
            Command::ReceiveText(_) => true,
            Command::Erase | Command::LogErasureRequest(_) | Command::Journal(_) | Command::Identity(_) => {
                true
            }
            _ => false,
        }
    }

    /// The opt-outs among the command's consents, which are always safe to retry. `None` if there are none.
    pub fn opt_outs(&self) -> Option<Command> {
        let Command::PutConsents(records) = self else { return None };
        let opt_outs = Vec::from_iter(records.iter().filter(|record| record.state.is_opt_out()).cloned());
        (!opt_outs.is_empty()).then_some(Command::PutConsents(opt_outs))
    }

    /// Gives each undated opt-out the marker of its request. Call this once, before the first attempt.
    pub fn mark_undated_opt_outs(&mut self, random: fn() -> u64) {
        let Command::PutConsents(records) = self else { return };
        let at = undated::marker(random());
        for record in records.iter_mut().filter(|record| undated::needs_marker(record)) {
            record.at = at;
        }
    }
}
