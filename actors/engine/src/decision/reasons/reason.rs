//! The reasons for excluding an offer, and their codes.

use crate::decision::objectives::best_hour;
use crate::decision::reasons::explanation::DecisionStage;
use crate::policy::blocklists::AddressExclusion;
use crate::policy::holds;
use playbook::layers::Layer;
use playbook::{TagNumber, Timestamp};

/// The code of [`ExclusionReason::ContactsFull`], and of messages that are not sent for the same reason.
pub const CONTACTS_FULL: &str = "contacts_full";

/// The code of [`ExclusionReason::NoText`], and of messages that are not sent for the same reason.
pub const NO_TEXT: &str = "no_text";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExclusionReason {
    /// The offer is for other channels.
    Channel,
    /// The request is for another purpose.
    Purpose,
    /// The channel does not allow outbound contacts.
    InboundOnly,
    NotYetValid,
    NoLongerValid,
    /// The offer is for journeys only, and none of the customer's journeys offers it now.
    NotInJourney,
    /// The offer is for campaigns only, and the request is not from a run that names it.
    NotInCampaign,
    /// The rollout of the offer's use case does not include the customer yet.
    NotRolledOut,
    /// The request is for other offers.
    NotRequested,
    /// The offer's trigger has not fired.
    NoTrigger,
    /// The offer's trigger expired at this time.
    Expired(Timestamp),
    /// The customer has not consented.
    NoConsent,
    /// The offer cannot be sent to the customer's address.
    Address(AddressExclusion),
    /// Another campaign has exclusive use of the customer.
    Calendar,
    /// Another campaign has just contacted the customer.
    OffLimits(Timestamp),
    /// Offers with this purpose are paused.
    Paused,
    /// The rule of this layer is false.
    Rule(Layer),
    /// A rule of this layer needs a tag that is missing.
    MissingTag(Layer),
    /// The required product at this index is not owned.
    Requires(u16),
    /// The customer has taken none of the offers in `follows`.
    Follows,
    /// The excluded product at this index is owned.
    Excluded(u16),
    /// The component at this index is already owned.
    ComponentOwned(u16),
    /// The containing bundle at this index is already owned.
    InOwnedBundle(u16),
    /// The request has no location.
    PlaceUnknown,
    /// The offer's place is too far away.
    OutOfReach {
        distance_m: u32,
    },
    /// The offer's place is closed.
    Closed {
        opens_at: Option<Timestamp>,
    },
    /// A price plan formula reads a missing tag.
    PlanUnknown,
    /// A price plan formula has no finite result.
    PlanNotFinite,
    /// The price plan's volume is out of bounds.
    PlanVolume,
    /// The price plan's price is out of bounds.
    PlanPrice,
    UsageUnknown,
    /// The offer's volume is too large for the customer's usage.
    Oversized,
    /// The offer's volume is too small for the customer's usage.
    Undersized,
    /// The offer's text for the channel is missing, or has a placeholder without a value.
    NoText,
    /// The customer refused the offer permanently.
    Refused,
    /// The offer is suppressed until this time.
    Suppressed(Timestamp),
    /// An override blocks the offer until this time.
    Blocked(Timestamp),
    /// The offer's acceptance would be refused.
    NotPurchasable,
    /// The budget of the offer's order can't pay its reward.
    OrderBudget,
    /// A hold has paused sending.
    Held,
    /// The offer is stopped in every channel.
    Stopped,
    /// The cap at this index in `ContactPolicy::caps` is full.
    Cap(usize),
    /// The contact history is full, and none of its entries can be evicted yet.
    ContactsFull,
    /// Quiet hours last until this time.
    QuietHours(Timestamp),
    /// The customer is in a control group.
    Holdout,
    /// The offer has no positive value in the active KPI.
    NoValue,
    /// The owned product at this playbook index, which the offer would replace, costs as much or more.
    NotDearer(usize),
    /// That product is worth as much or more.
    NothingAdded(usize),
    /// That product's value is unknown.
    ReplacedValueUnknown(usize),
    /// This tag names a product of the customer's that is not in the playbook, so no plan is known to be an upgrade.
    UnknownPlan(TagNumber),
    /// The offer's score is not finite.
    NotFinite,
    /// Better offers of the same family have reached `family_max`.
    FamilyMax,
    /// The mutually exclusive offer at this playbook index is already listed.
    Rival(usize),
    /// The last slot of the cap at this index in `ContactPolicy::caps` is reserved for a higher priority.
    ReservePrice(usize),
    /// Staying silent outranks all remaining offers.
    Silence,
    /// Better offers fill the list, or silence ranks higher.
    Outranked,
    /// The offer was chosen, but is deferred to a better hour that starts at this time.
    BestHour(Timestamp),
    /// The central policy expects the long-term cost to exceed the immediate value.
    BetterLater,
    /// The offer's expected incremental value does not cover its cost.
    NegativeEffect,
    /// Exploration chose silence.
    SilenceExplored,
    /// Better offers in the same list took the last slots of an impression cap.
    CapFilledByList,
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
            ExclusionReason::NotInCampaign => (DecisionStage::Validity, "not_in_campaign"),
            ExclusionReason::NotRolledOut => (DecisionStage::Validity, "not_rolled_out"),
            ExclusionReason::NotRequested => (DecisionStage::Validity, "not_asked_for"),
            ExclusionReason::NoTrigger => (DecisionStage::Validity, "no_trigger"),
            ExclusionReason::Expired(_) => (DecisionStage::Validity, "expired"),
            ExclusionReason::NoConsent => (DecisionStage::Consent, "consent"),
            ExclusionReason::Address(exclusion) => (DecisionStage::Consent, exclusion.code()),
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
            ExclusionReason::NotPurchasable => (DecisionStage::Refusal, "not_purchasable"),
            ExclusionReason::OrderBudget => (DecisionStage::Caps, "order_budget"),
            ExclusionReason::Held => (DecisionStage::Refusal, holds::CODE),
            ExclusionReason::Stopped => (DecisionStage::Refusal, holds::OFFER_STOPPED),
            ExclusionReason::Cap(_) => (DecisionStage::Caps, "cap"),
            ExclusionReason::ContactsFull => (DecisionStage::Caps, CONTACTS_FULL),
            ExclusionReason::QuietHours(_) => (DecisionStage::QuietHours, "quiet_hours"),
            ExclusionReason::Holdout => (DecisionStage::Holdout, "holdout"),
            ExclusionReason::NoValue => (DecisionStage::Score, "no_value"),
            ExclusionReason::NotDearer(_)
            | ExclusionReason::NothingAdded(_)
            | ExclusionReason::ReplacedValueUnknown(_) => (DecisionStage::Score, "no_upgrade"),
            ExclusionReason::UnknownPlan(_) => (DecisionStage::Score, "unknown_plan"),
            ExclusionReason::NotFinite => (DecisionStage::Score, "not_finite"),
            ExclusionReason::FamilyMax => (DecisionStage::Diversity, "family_max"),
            ExclusionReason::Rival(_) => (DecisionStage::Diversity, "rival_in_list"),
            ExclusionReason::ReservePrice(_) => (DecisionStage::Top, "reserve_price"),
            ExclusionReason::Silence => (DecisionStage::Top, "silence"),
            ExclusionReason::Outranked => (DecisionStage::Top, "outranked"),
            ExclusionReason::BestHour(_) => (DecisionStage::Top, best_hour::CODE),
            ExclusionReason::BetterLater => (DecisionStage::Top, "better_later"),
            ExclusionReason::NegativeEffect => (DecisionStage::Top, "negative_effect"),
            ExclusionReason::SilenceExplored => (DecisionStage::Top, "silence_tried"),
            ExclusionReason::CapFilledByList => (DecisionStage::Top, "cap_in_list"),
        }
    }
}
