//! Checks that an offer's volume matches the customer's usage.

use crate::decision::reasons::reason::ExclusionReason;
use crate::profile::context::DecisionInputs;
use crate::profile::context::quote::UsageInputs;
use playbook::extras::VolumeFit;

/// Checks the offer's own volume or spec, and otherwise the `plan_volume` of its price plan.
///
/// # Errors
/// [`ExclusionReason::UsageUnknown`], [`ExclusionReason::Oversized`] or [`ExclusionReason::Undersized`].
pub fn check(
    fit: &VolumeFit,
    plan_volume: Option<f64>,
    inputs: &DecisionInputs<'_>,
) -> Result<(), ExclusionReason> {
    let Some(usage) = fit.usage.value(&UsageInputs { inputs, volume: None }) else {
        return Err(ExclusionReason::UsageUnknown);
    };
    let Some(volume) = fit.volume.or(plan_volume) else { return Ok(()) };
    if volume > usage * fit.times_max {
        return Err(ExclusionReason::Oversized);
    }
    if volume < usage * fit.times_min {
        return Err(ExclusionReason::Undersized);
    }
    Ok(())
}
