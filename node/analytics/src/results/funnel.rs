//! Funnels, whose stages count the same contacts: top recommendations and messages, on the day of their decision.
//!
//! A funnel is stored as its difference from the daily counts. Days that an earlier release counted thus show those counts.

use crate::results::counts::ActivityCounts;
use node_api::report::FunnelAnswer;
use serde::{Deserialize, Serialize};

/// By stage, in the order of [`FunnelAnswer`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FunnelAdjustment([i64; 7]);

impl FunnelAdjustment {
    /// The adjustment that adds these counts.
    pub fn from_counts(counts: &ActivityCounts) -> Self {
        let ActivityCounts { offered, sent, delivered, opened, clicked, accepted, rejected, .. } = *counts;
        FunnelAdjustment(
            [offered, sent, delivered, opened, clicked, accepted, rejected].map(|count| count as i64),
        )
    }

    #[must_use]
    pub fn plus_impressions(mut self, impressions: i64) -> Self {
        self.0[0] += impressions;
        self
    }

    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        FunnelAdjustment(std::array::from_fn(|stage| self.0[stage] + other.0[stage]))
    }

    #[must_use]
    pub fn negated(self) -> Self {
        FunnelAdjustment(self.0.map(|count| -count))
    }

    pub fn is_zero(&self) -> bool {
        *self == FunnelAdjustment::default()
    }
}

pub(crate) fn to_funnel(counts: &ActivityCounts) -> FunnelAnswer {
    let stages = FunnelAdjustment::from_counts(counts).plus(counts.funnel_adjustment);
    let [impressions, sent, delivered, opened, clicked, accepted, rejected] =
        stages.0.map(|count| count.max(0) as u64);
    FunnelAnswer { impressions, sent, delivered, opened, clicked, accepted, rejected }
}
