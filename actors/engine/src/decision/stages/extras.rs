//! Optional offer constraints, each checked with its rule layer.

use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::stages::{fit, place, relations};
use crate::profile::context::DecisionInputs;
use crate::profile::context::quote::quote;
use playbook::Extras;
use playbook::layers::Layer;

/// Checks the constraints that the offer declares for this layer.
pub fn check(layer: Layer, extras: &Extras, inputs: &DecisionInputs<'_>) -> Result<(), ExclusionReason> {
    match layer {
        Layer::Eligible => Ok(()),
        Layer::Applicable => {
            relations::check(&extras.relations, inputs)?;
            place::check(extras, inputs)
        }
        Layer::Suitable => {
            let plan = extras.price_plan.as_ref().map(|plan| quote(plan, inputs)).transpose()?;
            let volume = plan.map(|quote| quote.volume);
            extras.volume_fits.iter().try_for_each(|constraint| fit::check(constraint, volume, inputs))
        }
    }
}
