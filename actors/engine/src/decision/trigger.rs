//! Triggered offers, which must be decided and sent within a time limit after their trigger.

use crate::decision::context::DecisionInputs;
use crate::decision::reason::ExclusionReason;
use playbook::base::timestamp::Timestamp;
use playbook::extras::{Trigger, TriggerTime};
use playbook::offer::Offer;
use playbook::{Facts, Scalar, TagValue};

/// Whether the trigger has happened and still holds.
///
/// # Errors
/// [`ExclusionReason::NoTrigger`] when it has not happened (yet), [`ExclusionReason::Expired`] when it came too long ago.
pub fn check(trigger: &Trigger, facts: &DecisionInputs<'_>) -> Result<(), ExclusionReason> {
    let happened =
        happened_at(trigger, facts).filter(|at| *at <= facts.now).ok_or(ExclusionReason::NoTrigger)?;
    let ends = happened.plus_ms(trigger.lives_ms);
    if facts.now < ends { Ok(()) } else { Err(ExclusionReason::Expired(ends)) }
}

/// The first moment at which the offer makes no sense any more; `None`: it has no trigger.
pub fn ends_at(offer: &Offer, facts: &DecisionInputs<'_>) -> Option<Timestamp> {
    let trigger = offer.extras.as_ref()?.trigger.as_ref()?;
    Some(happened_at(trigger, facts)?.plus_ms(trigger.lives_ms))
}

fn happened_at(trigger: &Trigger, facts: &DecisionInputs<'_>) -> Option<Timestamp> {
    match &trigger.at {
        TriggerTime::Tag(tag) => match facts.tag(*tag)? {
            TagValue::Time(at) => Some(*at),
            _ => None,
        },
        TriggerTime::Context(path) => match facts.context(path)? {
            Scalar::Text(text) => Timestamp::parse(text),
            _ => None,
        },
    }
}
