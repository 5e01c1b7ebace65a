//! Optional offer constraints, each checked with its rule layer.

use crate::decision::context::CaseFacts;
use crate::decision::reason::ExclusionReason;
use crate::decision::{fit, place, price_plan, relations};
use playbook::Extras;
use playbook::layers::Layer;

/// Whether the offer passes what it declares for this layer.
pub fn check(layer: Layer, extras: &Extras, facts: &CaseFacts<'_>) -> Result<(), ExclusionReason> {
    match layer {
        Layer::Eligible => Ok(()),
        Layer::Applicable => {
            relations::check(&extras.relations, facts)?;
            place::check(extras, facts)
        }
        Layer::Suitable => {
            let plan = extras.price_plan.as_ref().map(|plan| price_plan::quote(plan, facts)).transpose()?;
            let volume = plan.map(|quote| quote.volume);
            extras.fit.as_ref().map_or(Ok(()), |it| fit::check(it, volume, facts))
        }
    }
}
