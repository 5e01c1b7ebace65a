//! Triggered offers, which must be decided and sent within a time limit after their trigger.

use crate::decision::reasons::reason::ExclusionReason;
use crate::profile::context::DecisionInputs;
use playbook::extras::{Trigger, TriggerTime};
use playbook::offer::Offer;
use playbook::{RuleInputs, Scalar, TagValue, Timestamp};

/// Checks that the trigger has fired and has not expired.
///
/// # Errors
/// [`ExclusionReason::NoTrigger`] or [`ExclusionReason::Expired`].
pub fn check(trigger: &Trigger, inputs: &DecisionInputs<'_>) -> Result<(), ExclusionReason> {
    let fired = fired_at(trigger, inputs).filter(|at| *at <= inputs.now).ok_or(ExclusionReason::NoTrigger)?;
    let expires_at = fired.plus_ms(trigger.ttl_ms);
    if inputs.now < expires_at { Ok(()) } else { Err(ExclusionReason::Expired(expires_at)) }
}

/// When the offer's trigger expires; `None` if there is no trigger or it has not fired.
pub fn ends_at(offer: &Offer, inputs: &DecisionInputs<'_>) -> Option<Timestamp> {
    let trigger = offer.extras.as_ref()?.trigger.as_ref()?;
    Some(fired_at(trigger, inputs)?.plus_ms(trigger.ttl_ms))
}

fn fired_at(trigger: &Trigger, inputs: &DecisionInputs<'_>) -> Option<Timestamp> {
    match &trigger.at {
        TriggerTime::Tag(tag) => match inputs.tag(*tag)? {
            TagValue::Time(at) => Some(*at),
            _ => None,
        },
        TriggerTime::Context(path) => match inputs.context(path)? {
            Scalar::Text(text) => Timestamp::parse(text),
            _ => None,
        },
    }
}
