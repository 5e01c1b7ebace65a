//! What reports and models learn from a turn: exposure, attribution and outcome counts.

pub(crate) mod assignment;
pub(crate) mod attribution;
pub mod results;
pub(crate) mod outcome_counting;
pub(crate) mod fact_dimensions;
pub(crate) mod funnel;
