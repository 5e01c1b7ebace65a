//! Staged rollout of use cases: draft (nobody), pilot (a few), then everyone.
//!
//! Admission is a hash of the use case and the customer, so raising the share removes nobody. Each new playbook may advance a use
//! case by at most one stage, or move it back by any number.

use super::{Playbook, TagNumber};
use crate::arms::{BUCKETS, bucket};
use crate::base::value::Name;
use std::sync::Arc;

/// A pilot reaches at most this share of the customers.
pub const PILOT_SHARE_MAX: f64 = 0.2;
/// The share that a pilot reaches when the playbook does not say.
pub const PILOT_SHARE: f64 = 0.05;

crate::word_enum! {
    /// How far a use case is, in the order of the stages.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum RolloutStage {
        /// Nobody gets its offers.
        Draft = "draft",
        /// Few do.
        Pilot = "pilot",
        /// All do, or a share that grows.
        Scale = "scale",
    }
}

impl RolloutStage {
    /// Whether the next playbook may have a use case at this stage that is at `before` now; `None`: it is new.
    pub fn may_follow(self, before: Option<RolloutStage>) -> bool {
        match before {
            None | Some(RolloutStage::Draft) => self <= RolloutStage::Pilot,
            Some(RolloutStage::Pilot | RolloutStage::Scale) => true,
        }
    }
}

/// Offers that are rolled out together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UseCase {
    pub id: Name,
    pub wave: RolloutStage,
    /// Customers in the buckets below this one, of 10,000, may get its offers.
    pub upto_bucket: u64,
    /// Tags that it needs.
    pub tags: Arc<[TagNumber]>,
}

impl UseCase {
    /// Whether the customer is let in.
    pub fn lets_in(&self, customer: &str) -> bool {
        self.upto_bucket >= BUCKETS || bucket(&format!("use case {}", self.id), customer) < self.upto_bucket
    }
}

/// Use cases that would skip a stage if `next` replaced `before`, each with a suggested fix.
pub fn skipped(before: &Playbook, next: &Playbook) -> Vec<String> {
    let wave_before = |id: &Name| before.use_cases.iter().find(|one| one.id == *id).map(|one| one.wave);
    let skips = |one: &&UseCase| !one.wave.may_follow(wave_before(&one.id));
    let told = |one: &UseCase| {
        let from = wave_before(&one.id).map_or("is new", |wave| match wave {
            RolloutStage::Draft => "is a draft",
            RolloutStage::Pilot | RolloutStage::Scale => "is beyond its draft",
        });
        format!(
            "use case {} {from} and can't be at stage {}: let it be a pilot first",
            one.id,
            one.wave.as_str()
        )
    };
    next.use_cases.iter().filter(skips).map(told).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_use_case_moves_one_stage_forward_at_most_and_back_as_far_as_wanted() {
        use RolloutStage::{Draft, Pilot, Scale};
        let allowed = |before: Option<RolloutStage>| -> Vec<RolloutStage> {
            RolloutStage::ALL.into_iter().filter(|wave| wave.may_follow(before)).collect()
        };
        assert_eq!(allowed(None), [Draft, Pilot]);
        assert_eq!(allowed(Some(Draft)), [Draft, Pilot]);
        assert_eq!(allowed(Some(Pilot)), [Draft, Pilot, Scale]);
        assert_eq!(allowed(Some(Scale)), [Draft, Pilot, Scale]);
        // No sequence of transitions reaches all customers without a pilot.
        let mut seeds = 1u64;
        for _ in 0..200 {
            let (mut at, mut piloted) = (None, false);
            for _ in 0..20 {
                seeds = seeds.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let wanted = RolloutStage::ALL[(seeds >> 60) as usize % 3];
                if wanted.may_follow(at) {
                    piloted |= wanted == Pilot;
                    assert!(wanted != Scale || piloted);
                    at = Some(wanted);
                }
            }
        }
    }

    #[test]
    fn a_larger_share_lets_more_in_and_nobody_out() {
        let of = |upto_bucket: u64| UseCase {
            id: "sports".into(),
            wave: RolloutStage::Pilot,
            upto_bucket,
            tags: Arc::default(),
        };
        let inside = |upto: u64| -> Vec<usize> {
            (0..2_000).filter(|n| of(upto).lets_in(&format!("customer {n}"))).collect()
        };
        assert!(inside(0).is_empty());
        let (few, more) = (inside(500), inside(2_000));
        assert!(
            (60..140).contains(&few.len()) && (320..480).contains(&more.len()),
            "{} {}",
            few.len(),
            more.len()
        );
        assert!(few.iter().all(|n| more.contains(n)));
        assert_eq!(inside(BUCKETS).len(), 2_000);
    }
}
