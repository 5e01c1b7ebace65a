//! Reasons for recommending an offer, phrased for an agent.
//!
//! The decision's own reasons come first, supplemented by the offer's trigger and the tags that its rules read. A private tag is
//! never named. For excluded offers, see [`super::explanation`].

use crate::decision::context::DecisionContext;
use crate::effects::Item;
use crate::rendering::localiser::Localiser;
use playbook::extras::TriggerTime;
use playbook::offer::Offer;
use playbook::{Rule, RuleInputs, TagNumber, TagValue};

/// Keeps the list short enough for an agent to say.
const TALKING_POINTS_MAX: usize = 3;

/// The reasons in favour of an offer, strongest first. May be empty.
pub(crate) fn talking_points(cx: &DecisionContext<'_>, offer: &Offer, item: &Item) -> Vec<String> {
    let playbook = cx.inputs.playbook;
    let inputs = cx.inputs.with_offer(offer);
    let localiser = Localiser::new(&cx.inputs, cx.revision);
    let reason_tags =
        item.reasons.iter().filter_map(|reason| Some(playbook.tag(reason.tag.as_deref()?)?.number));
    let mut mentioned: Vec<TagNumber> = reason_tags.collect();
    let mut points: Vec<String> = item.reasons.iter().map(|reason| reason.text.clone()).collect();
    for number in targeting_tags(offer) {
        let tag = playbook.tags.get(&number).filter(|tag| tag.is_explained && !mentioned.contains(&number));
        let value = inputs.tag(number).filter(|value| is_worth_mentioning(value));
        if let Some((tag, value)) = tag.zip(value) {
            points.push(localiser.reason(tag, Some(value)));
            mentioned.push(number);
        }
    }
    points.truncate(TALKING_POINTS_MAX);
    points
}

/// The tags that the offer targets customers by. Those of `eligible` are left out, since eligibility says little about why an offer fits.
fn targeting_tags(offer: &Offer) -> impl Iterator<Item = TagNumber> {
    let extras = offer.extras.as_deref();
    let trigger = extras.and_then(|extras| match extras.trigger.as_ref()?.at {
        TriggerTime::Tag(number) => Some(number),
        TriggerTime::Context(_) => None,
    });
    let rules = [&offer.suitable, &offer.applicable].into_iter().flatten();
    trigger
        .into_iter()
        .chain(offer.usage_formulas().flat_map(|formula| formula.reads_tags()))
        .chain(rules.flat_map(Rule::reads_tags))
}

/// "Open complaints: 0" is a condition, not a reason.
fn is_worth_mentioning(value: &TagValue) -> bool {
    match value {
        TagValue::Int(int) => *int != 0,
        TagValue::Number(number) => *number != 0.0,
        TagValue::Bool(flag) => *flag,
        TagValue::Enum(_) | TagValue::Text(_) | TagValue::Time(_) => true,
    }
}
