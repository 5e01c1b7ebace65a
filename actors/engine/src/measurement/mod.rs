//! What reports and models learn from a turn: exposure, attribution and outcome counts.
//!
//! * Exposure is recorded the same way for treated and control groups: `assignment.rs`,
//!   `actors/engine/src/decision/experiments/reference.rs`, `actors/engine/src/policy/holdout.rs`.
//! * A covariate is frozen before treatment: `covariates.rs`, `actors/playbook/src/statistics/adjustment.rs`.

pub(crate) mod assignment;
pub(crate) mod attribution;
mod covariates;
pub mod results;
pub mod own_control;
pub mod predictions;
mod purchases;
mod stages;
pub(crate) mod outcome_counting;
pub(crate) mod fact_dimensions;
pub(crate) mod funnel;

use crate::state::Section;
use crate::state::area::area;
use crate::state::measurement::exposure::InboundImpressions;
use crate::state::measurement::frozen_rows::FrozenRows;
use crate::state::measurement::hours::EngagementHours;
use crate::state::measurement::results::ExperimentsWithResults;

area! {
    as_measurement: MeasurementMut
    changes {
        experiments_mut: experiments as Section<ExperimentsWithResults>,
        impressions_mut: impressions as Section<InboundImpressions>,
        frozen_rows_mut: frozen_rows as Section<FrozenRows>,
        hours_mut: hours as Section<EngagementHours>,
    }
    calls {}
}
