//! The replies to commands.

use crate::conversation::respond::ResponseOutcome;
use crate::conversation::text_reply::TextOutcome;
use crate::effects::{Decision, LoggedDecision};
use crate::inputs::EventOutcome;
use crate::orders::OrderReceipt;
use crate::policy::clearance::Objection;
use crate::profile::tags::PatchOutcome;
use crate::state::offers::plans::IssuedPlans;
use crate::turn::export::Export;
use crate::turn::view::CustomerView;
#[cfg(doc)]
use crate::{state::Customer, turn::Command};
use playbook::Timestamp;
use playbook::base::command_error::CommandError;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdentityRedirect, IdentityReply};
use std::sync::Arc;

/// The reply to a command.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Reply {
    /// To [`Command::Events`] and [`Command::ImportPurchases`]: one outcome for each, in order.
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
        /// Whether an opposite record takes precedence over one of these, on at least one channel.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_superseded: bool,
        /// Whether a grant has overridden an opt-out. Since `ClusterVersion::V4`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        undoes_opt_out: bool,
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
    /// To [`Command::LeaveJourney`].
    JourneyLeft {
        /// Instances ended.
        removed: usize,
        /// Queued messages cancelled.
        cancelled: usize,
    },
    /// To [`Command::Revive`]. Since `ClusterVersion::V4`.
    Revived {
        /// `None` if the message is on its way.
        refusal_code: Option<String>,
    },
    /// To [`Command::CorrectPurchases`]. Since `ClusterVersion::V4`.
    PurchasesCorrected(crate::profile::products::correction::Corrected),
    /// To [`Command::MoveStage`]. Since `ClusterVersion::V7`.
    StageMoved(crate::profile::stage_rounds::RoundEffect),
    /// To [`Command::FreezeInputs`]. Since `ClusterVersion::V7`.
    InputsFrozen {
        /// False for a customer whom the prediction may not learn from.
        has_row: bool,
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
