//! The main reason why a customer gets no offer: that of the offers that passed the most stages.
//!
//! Reach estimates and campaign runs count customers by it. For per-offer reasons, see [`super::explanation`].

use crate::decision::objectives::best_hour;
use crate::decision::reasons::explanation::DecisionStage;
use crate::decision::reasons::reason::{ExclusionReason, NO_TEXT};
use crate::effects::{Basis, Decision, Withheld};
use crate::policy::blocklists::{AddressExclusion, retry_after_ms};
use playbook::Timestamp;
use playbook::layers::Layer;
use std::collections::HashMap;
use std::sync::LazyLock;

/// The rules or the text need tags, but the customer has not consented to profiling.
pub const PROFILING: &str = "profiling";
/// No offer matches the request.
pub const NO_OFFER: &str = "no_offer";

/// One reason for each code that a decision reports.
const REASONS: [ExclusionReason; 54] = [
    ExclusionReason::Channel,
    ExclusionReason::Purpose,
    ExclusionReason::InboundOnly,
    ExclusionReason::NotYetValid,
    ExclusionReason::NoLongerValid,
    ExclusionReason::NotInJourney,
    ExclusionReason::NotRolledOut,
    ExclusionReason::NoTrigger,
    ExclusionReason::Expired(Timestamp::MIN),
    ExclusionReason::NoConsent,
    ExclusionReason::Address(AddressExclusion::Missing),
    ExclusionReason::Address(AddressExclusion::Blocklisted(None)),
    ExclusionReason::Address(AddressExclusion::Stale(0)),
    ExclusionReason::Address(AddressExclusion::Unavailable),
    ExclusionReason::Calendar,
    ExclusionReason::OffLimits(Timestamp::MIN),
    ExclusionReason::Paused,
    ExclusionReason::Rule(Layer::Eligible),
    ExclusionReason::MissingTag(Layer::Eligible),
    ExclusionReason::Rule(Layer::Applicable),
    ExclusionReason::Requires(0),
    ExclusionReason::Follows,
    ExclusionReason::Excluded(0),
    ExclusionReason::ComponentOwned(0),
    ExclusionReason::InOwnedBundle(0),
    ExclusionReason::PlaceUnknown,
    ExclusionReason::OutOfReach { distance_m: 0 },
    ExclusionReason::Closed { opens_at: None },
    ExclusionReason::Rule(Layer::Suitable),
    ExclusionReason::PlanNotFinite,
    ExclusionReason::PlanVolume,
    ExclusionReason::PlanPrice,
    ExclusionReason::Oversized,
    ExclusionReason::Undersized,
    ExclusionReason::NoText,
    ExclusionReason::Refused,
    ExclusionReason::Suppressed(Timestamp::MIN),
    ExclusionReason::Blocked(Timestamp::MIN),
    ExclusionReason::NotPurchasable,
    ExclusionReason::OrderBudget,
    ExclusionReason::Held,
    ExclusionReason::Stopped,
    ExclusionReason::Cap(0),
    ExclusionReason::ContactsFull,
    ExclusionReason::QuietHours(Timestamp::MIN),
    ExclusionReason::Holdout,
    ExclusionReason::NoValue,
    ExclusionReason::NotDearer(0),
    ExclusionReason::UnknownPlan(playbook::TagNumber(0)),
    ExclusionReason::NotFinite,
    ExclusionReason::BestHour(Timestamp::MIN),
    ExclusionReason::BetterLater,
    ExclusionReason::NegativeEffect,
    ExclusionReason::SilenceExplored,
];

/// The reason reported for a customer who gets nothing. Offers outside the request are ignored.
pub fn main_reason(withheld: &[Withheld], basis: Basis) -> &str {
    static STAGES: LazyLock<HashMap<&str, DecisionStage>> = LazyLock::new(|| {
        let stages = REASONS.iter().map(|reason| reason.code());
        stages.map(|(stage, code)| (code, stage)).collect()
    });
    let unrequested =
        [ExclusionReason::NotRequested, ExclusionReason::NotInCampaign].map(|reason| reason.code().1);
    let requested = withheld.iter().filter(|exclusion| !unrequested.contains(&&*exclusion.code));
    let stage = |exclusion: &Withheld| STAGES.get(&*exclusion.code).copied().unwrap_or(DecisionStage::Top);
    match requested
        .max_by_key(|exclusion| (stage(exclusion), exclusion.offers))
        .map(|exclusion| &*exclusion.code)
    {
        None => NO_OFFER,
        Some("missing_tag" | NO_TEXT) if basis == Basis::ContextOnly => PROFILING,
        Some(code) => code,
    }
}

/// The reason code if a campaign run's decision is deferred. A turn charges message parts for every request that it defers; earlier
/// releases did not log them.
pub fn deferral_reason(decision: &Decision, parts_charged: Option<u32>) -> Option<&str> {
    if !decision.items.is_empty() || parts_charged == Some(0) {
        return None;
    }

    let mut codes = decision.withheld.iter().map(|withheld| &*withheld.code);
    codes.find(|code| *code == "quiet_hours" || *code == best_hour::CODE || retry_after_ms(code).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn main_reason_comes_from_the_latest_stage() {
        let check = |codes: &[(&str, usize)], basis: Basis, expected: &str| {
            let to_withheld = |(code, offers): &(&str, usize)| Withheld {
                code: (*code).into(),
                offers: *offers,
                cap: None,
                next_free_at: None,
            };
            let withheld: Vec<Withheld> = codes.iter().map(to_withheld).collect();
            assert_eq!(main_reason(&withheld, basis), expected, "{codes:?}");
        };
        check(&[], Basis::Full, NO_OFFER);
        check(&[("not_asked_for", 90)], Basis::Full, NO_OFFER);
        check(&[("consent", 9), ("cap", 1), ("not_asked_for", 90)], Basis::Full, "cap");
        check(&[("not_eligible", 2), ("missing_tag", 3)], Basis::Full, "missing_tag");
        check(&[("missing_tag", 3)], Basis::ContextOnly, PROFILING);
        check(&[(NO_TEXT, 1), ("not_in_campaign", 9)], Basis::ContextOnly, PROFILING);
        check(&[("holdout", 1), ("cap", 8)], Basis::Full, "holdout");
        check(&[("reserve_price", 1), ("cap", 8)], Basis::Full, "reserve_price");
    }

    #[test]
    fn each_code_is_listed_once() {
        let codes: std::collections::BTreeSet<&str> = REASONS.iter().map(|reason| reason.code().1).collect();
        assert_eq!(codes.len(), REASONS.len());
    }
}
