//! Checks that an offer's volume matches the customer's usage.

use crate::decision::context::CaseFacts;
use crate::decision::price_plan::UsageFacts;
use crate::decision::reason::ExclusionReason;
use playbook::extras::Fit;

/// Whether the volume fits: the offer's own, or `plan_volume` where a plan says it.
///
/// # Errors
/// [`ExclusionReason::UsageUnknown`] when nothing is known of the usage, else [`ExclusionReason::Oversized`] or [`ExclusionReason::Undersized`].
pub fn check(fit: &Fit, plan_volume: Option<f64>, facts: &CaseFacts<'_>) -> Result<(), ExclusionReason> {
    let Some(usage) = fit.usage.value(&UsageFacts { facts, volume: None }) else {
        return Err(ExclusionReason::UsageUnknown);
    };
    let Some(volume) = plan_volume.or(fit.volume) else { return Ok(()) };
    if volume > usage * fit.times_max {
        return Err(ExclusionReason::Oversized);
    }
    if volume < usage * fit.times_min {
        return Err(ExclusionReason::Undersized);
    }
    Ok(())
}
