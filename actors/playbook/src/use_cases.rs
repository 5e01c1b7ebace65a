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
/// The default share of customers in a pilot.
pub const PILOT_SHARE: f64 = 0.05;

crate::string_enum! {
    /// The stages of a use case's rollout, in order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum RolloutStage {
        /// No customer gets the offers.
        Draft = "draft",
        /// A small share of customers gets the offers.
        Pilot = "pilot",
        /// All customers, or a growing share, get the offers.
        Scale = "scale",
    }
}

impl RolloutStage {
    /// Whether a use case may move to this stage from `before`, which is `None` for a new use case.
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
    pub stage: RolloutStage,
    /// Customers in the buckets below this one, of 10,000, may get its offers.
    pub upto_bucket: u64,
    /// The tags that the use case needs.
    pub tags: Arc<[TagNumber]>,
}

impl UseCase {
    /// Whether the rollout includes the customer.
    pub fn is_rolled_out_to(&self, customer: &str) -> bool {
        self.upto_bucket >= BUCKETS || bucket(&format!("use case {}", self.id), customer) < self.upto_bucket
    }
}

/// Use cases that would skip a stage if `next` replaced `before`, each with a suggested fix.
pub fn skipped_stage_errors(before: &Playbook, next: &Playbook) -> Vec<String> {
    let stage_before = |id: &Name| {
        before.use_cases.iter().find(|use_case| use_case.id == *id).map(|use_case| use_case.stage)
    };
    let skips = |use_case: &&UseCase| !use_case.stage.may_follow(stage_before(&use_case.id));
    let describe = |use_case: &UseCase| {
        let from = stage_before(&use_case.id).map_or("is new", |stage| match stage {
            RolloutStage::Draft => "is a draft",
            RolloutStage::Pilot | RolloutStage::Scale => "is beyond its draft",
        });
        format!(
            "use case {} {from} and can't be at stage {}: let it be a pilot first",
            use_case.id,
            use_case.stage.as_str()
        )
    };
    next.use_cases.iter().filter(skips).map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn use_case_advances_one_stage_and_rolls_back_any_number() {
        use RolloutStage::{Draft, Pilot, Scale};
        let allowed = |before: Option<RolloutStage>| -> Vec<RolloutStage> {
            RolloutStage::ALL.into_iter().filter(|stage| stage.may_follow(before)).collect()
        };
        assert_eq!(allowed(None), [Draft, Pilot]);
        assert_eq!(allowed(Some(Draft)), [Draft, Pilot]);
        assert_eq!(allowed(Some(Pilot)), [Draft, Pilot, Scale]);
        assert_eq!(allowed(Some(Scale)), [Draft, Pilot, Scale]);
        // No sequence of transitions reaches all customers without a pilot.
        let mut rng_state = 1u64;
        for _ in 0..200 {
            let mut current = None;
            let mut piloted = false;
            for _ in 0..20 {
                rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let next = RolloutStage::ALL[(rng_state >> 60) as usize % 3];
                if next.may_follow(current) {
                    piloted |= next == Pilot;
                    assert!(next != Scale || piloted);
                    current = Some(next);
                }
            }
        }
    }

    #[test]
    fn larger_share_only_adds_customers() {
        let use_case = |upto_bucket: u64| UseCase {
            id: "sports".into(),
            stage: RolloutStage::Pilot,
            upto_bucket,
            tags: Arc::default(),
        };
        let enrolled = |upto: u64| -> Vec<usize> {
            (0..2_000).filter(|n| use_case(upto).is_rolled_out_to(&format!("customer {n}"))).collect()
        };
        assert!(enrolled(0).is_empty());
        let small = enrolled(500);
        let large = enrolled(2_000);
        assert!(
            (60..140).contains(&small.len()) && (320..480).contains(&large.len()),
            "{} {}",
            small.len(),
            large.len()
        );
        assert!(small.iter().all(|n| large.contains(n)));
        assert_eq!(enrolled(BUCKETS).len(), 2_000);
    }
}
