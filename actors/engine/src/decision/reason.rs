//! The reasons for excluding an offer, and their codes.

use crate::decision::blocklists::AddressExclusion;
use crate::decision::explanation::DecisionStage;
use crate::decision::{best_hour, holds};
use playbook::base::timestamp::Timestamp;
use playbook::layers::Layer;

/// The code of [`ExclusionReason::ContactsFull`], and of messages that are not sent for the same reason.
pub const CONTACTS_FULL: &str = "contacts_full";

/// The code of [`ExclusionReason::NoText`], and of messages that are not sent for the same reason.
pub const NO_TEXT: &str = "no_text";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExclusionReason {
    /// It is for other channels.
    Channel,
    /// Another purpose was asked for.
    Purpose,
    /// The channel can't be used to begin a conversation.
    InboundOnly,
    /// Its time has not come.
    NotYetValid,
    /// Its time is over.
    NoLongerValid,
    /// It is for journeys only, and none of the customer's offers it now.
    NotInJourney,
    /// Its use case does not reach the customer yet.
    NotRolledOut,
    /// The request is for other offers.
    NotAskedFor,
    /// Its trigger has not fired.
    NoTrigger,
    /// Its trigger expired at this time.
    Expired(Timestamp),
    /// The customer has not consented.
    NoConsent,
    /// It can't go to the customer's address.
    Address(AddressExclusion),
    /// Another campaign has the customer to itself.
    Calendar,
    /// Another campaign has just contacted the customer.
    OffLimits(Timestamp),
    /// Offers of its purpose are paused.
    Paused,
    /// A rule of this layer says no.
    Rule(Layer),
    /// A rule of this layer needs a tag that is missing.
    MissingTag(Layer),
    /// The required product at this index is not owned.
    Requires(u16),
    /// None of what it follows was taken.
    Follows,
    /// The excluded product at this index is owned.
    Excluded(u16),
    /// This one of its components is owned already.
    ComponentOwned(u16),
    /// This one of the bundles that hold it is owned already.
    InOwnedBundle(u16),
    /// Nobody said where the customer is.
    PlaceUnknown,
    /// Its place is too far away.
    OutOfReach {
        /// How far, in metres.
        far_m: u32,
    },
    /// Its place is closed.
    Closed {
        /// When it opens next.
        opens_at: Option<Timestamp>,
    },
    /// A formula of its plan reads a tag that is missing.
    PlanUnknown,
    /// A formula of its plan gives no number.
    PlanNotFinite,
    /// Its plan would hold less or more than there is.
    PlanVolume,
    /// Its plan would cost less or more than it may.
    PlanPrice,
    /// What the customer uses is not known.
    UsageUnknown,
    /// It holds more than the customer uses.
    Oversized,
    /// It holds less than the customer uses.
    Undersized,
    /// Its text for the channel is missing, or has a placeholder without a value.
    NoText,
    /// The customer refused it for good.
    Refused,
    /// It is suppressed until then.
    Suppressed(Timestamp),
    /// An override blocks it until then.
    Blocked(Timestamp),
    /// Its sending is stopped by hand.
    Held,
    /// This cap (by place among those that bind) has no room.
    Cap(usize),
    /// So many contacts of the customer are still needed that there is no room for another.
    ContactsFull,
    /// Quiet hours last until then.
    QuietHours(Timestamp),
    /// The customer is in a control group.
    Holdout,
    /// It is worth nothing for the active KPI.
    NoValue,
    /// Its score is not a number.
    NotFinite,
    /// Better ones of its family fill the family's places.
    FamilyMax,
    /// This offer (by its place in the playbook) is in the list and never stands beside it.
    Rival(usize),
    /// The last room in this cap (by place among those that bind) is kept for something worth more.
    ReservePrice(usize),
    /// To say nothing is worth more than what is left.
    Silence,
    /// Better ones fill the list, or silence is better.
    Outranked,
    /// It was chosen, and is sent at a better hour, which begins then.
    BestHour(Timestamp),
    /// By the central policy it costs more later than it brings now.
    BetterLater,
    /// Its expected incremental value does not cover its cost.
    NegativeEffect,
    /// Exploration chose silence.
    SilenceTried,
    /// Better ones in the same list take the last room in a cap on what is shown.
    ShownBefore,
}

impl ExclusionReason {
    /// Whether a scored offer excluded for this reason is reported as withheld, because no better offer displaced it.
    pub fn is_reported(self) -> bool {
        matches!(self, ExclusionReason::ReservePrice(_) | ExclusionReason::Silence)
    }

    /// The reason's code and the stage it belongs to.
    pub fn code(self) -> (DecisionStage, &'static str) {
        let layer_stage = |layer| match layer {
            Layer::Eligible => DecisionStage::Eligible,
            Layer::Applicable => DecisionStage::Applicable,
            Layer::Suitable => DecisionStage::Suitable,
        };
        match self {
            ExclusionReason::Channel => (DecisionStage::Validity, "channel"),
            ExclusionReason::Purpose => (DecisionStage::Validity, "purpose"),
            ExclusionReason::InboundOnly => (DecisionStage::Validity, "inbound_only"),
            ExclusionReason::NotYetValid => (DecisionStage::Validity, "not_yet_valid"),
            ExclusionReason::NoLongerValid => (DecisionStage::Validity, "no_longer_valid"),
            ExclusionReason::NotInJourney => (DecisionStage::Validity, "not_in_journey"),
            ExclusionReason::NotRolledOut => (DecisionStage::Validity, "not_rolled_out"),
            ExclusionReason::NotAskedFor => (DecisionStage::Validity, "not_asked_for"),
            ExclusionReason::NoTrigger => (DecisionStage::Validity, "no_trigger"),
            ExclusionReason::Expired(_) => (DecisionStage::Validity, "expired"),
            ExclusionReason::NoConsent => (DecisionStage::Consent, "consent"),
            ExclusionReason::Address(obstacle) => (DecisionStage::Consent, obstacle.code()),
            ExclusionReason::Calendar => (DecisionStage::Calendar, "calendar"),
            ExclusionReason::OffLimits(_) => (DecisionStage::Calendar, "off_limits"),
            ExclusionReason::Paused => (DecisionStage::Calendar, "paused"),
            ExclusionReason::Rule(Layer::Eligible) => (DecisionStage::Eligible, "not_eligible"),
            ExclusionReason::Rule(Layer::Applicable) => (DecisionStage::Applicable, "not_applicable"),
            ExclusionReason::Rule(Layer::Suitable) => (DecisionStage::Suitable, "not_suitable"),
            ExclusionReason::MissingTag(layer) => (layer_stage(layer), "missing_tag"),
            ExclusionReason::Requires(_) => (DecisionStage::Applicable, "requires"),
            ExclusionReason::Follows => (DecisionStage::Applicable, "follows"),
            ExclusionReason::Excluded(_) => (DecisionStage::Applicable, "excluded"),
            ExclusionReason::ComponentOwned(_) => (DecisionStage::Applicable, "component_owned"),
            ExclusionReason::InOwnedBundle(_) => (DecisionStage::Applicable, "in_owned_bundle"),
            ExclusionReason::PlaceUnknown => (DecisionStage::Applicable, "place_unknown"),
            ExclusionReason::OutOfReach { .. } => (DecisionStage::Applicable, "out_of_reach"),
            ExclusionReason::Closed { .. } => (DecisionStage::Applicable, "closed"),
            ExclusionReason::PlanUnknown | ExclusionReason::UsageUnknown => {
                (DecisionStage::Suitable, "missing_tag")
            }
            ExclusionReason::PlanNotFinite => (DecisionStage::Suitable, "plan_not_finite"),
            ExclusionReason::PlanVolume => (DecisionStage::Suitable, "plan_volume"),
            ExclusionReason::PlanPrice => (DecisionStage::Suitable, "plan_price"),
            ExclusionReason::Oversized => (DecisionStage::Suitable, "oversized"),
            ExclusionReason::Undersized => (DecisionStage::Suitable, "undersized"),
            ExclusionReason::NoText => (DecisionStage::Suitable, NO_TEXT),
            ExclusionReason::Refused => (DecisionStage::Refusal, "refused"),
            ExclusionReason::Suppressed(_) => (DecisionStage::Refusal, "suppressed"),
            ExclusionReason::Blocked(_) => (DecisionStage::Refusal, "blocked"),
            ExclusionReason::Held => (DecisionStage::Refusal, holds::CODE),
            ExclusionReason::Cap(_) => (DecisionStage::Caps, "cap"),
            ExclusionReason::ContactsFull => (DecisionStage::Caps, CONTACTS_FULL),
            ExclusionReason::QuietHours(_) => (DecisionStage::QuietHours, "quiet_hours"),
            ExclusionReason::Holdout => (DecisionStage::Holdout, "holdout"),
            ExclusionReason::NoValue => (DecisionStage::Score, "no_value"),
            ExclusionReason::NotFinite => (DecisionStage::Score, "not_finite"),
            ExclusionReason::FamilyMax => (DecisionStage::Diversity, "family_max"),
            ExclusionReason::Rival(_) => (DecisionStage::Diversity, "rival_in_list"),
            ExclusionReason::ReservePrice(_) => (DecisionStage::Top, "reserve_price"),
            ExclusionReason::Silence => (DecisionStage::Top, "silence"),
            ExclusionReason::Outranked => (DecisionStage::Top, "outranked"),
            ExclusionReason::BestHour(_) => (DecisionStage::Top, best_hour::CODE),
            ExclusionReason::BetterLater => (DecisionStage::Top, "better_later"),
            ExclusionReason::NegativeEffect => (DecisionStage::Top, "negative_effect"),
            ExclusionReason::SilenceTried => (DecisionStage::Top, "silence_tried"),
            ExclusionReason::ShownBefore => (DecisionStage::Top, "cap_in_list"),
        }
    }
}
