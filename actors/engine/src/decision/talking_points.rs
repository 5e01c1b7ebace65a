//! Reasons for recommending an offer, phrased for an agent.
//!
//! The decision's own reasons come first, supplemented by the offer's trigger and the tags that its rules read. A private tag is
//! never named. For excluded offers, see [`super::explanation`].

use crate::decision::localiser::Voice;
use crate::decision::offer_checks::DecisionContext;
use crate::decision::result::Item;
use playbook::extras::TriggerTime;
use playbook::offer::Offer;
use playbook::{Facts, Rule, TagNumber, TagValue};

/// More than this nobody says in one breath.
const WHY_MAX: usize = 3;

/// What speaks for an offer, the strongest first; empty where nothing is known that does.
pub(crate) fn why(case: &DecisionContext<'_>, offer: &Offer, item: &Item) -> Vec<String> {
    let playbook = case.inputs.playbook;
    let facts = case.inputs.with_offer(offer);
    let voice = Voice::of(&case.inputs);
    let given = item.reasons.iter().filter_map(|reason| Some(playbook.tag(reason.tag.as_deref()?)?.number));
    let mut told: Vec<TagNumber> = given.collect();
    let mut why: Vec<String> = item.reasons.iter().map(|reason| reason.text.clone()).collect();
    for number in tags_asked(offer) {
        let tag = playbook.tags.get(&number).filter(|tag| !tag.private && !told.contains(&number));
        let value = facts.tag(number).filter(|value| speaks_for(value));
        if let Some((tag, value)) = tag.zip(value) {
            why.push(voice.reason(tag, Some(value)));
            told.push(number);
        }
    }
    why.truncate(WHY_MAX);
    why
}

/// Tags by which the offer finds its customers. Who may have it at all (`eligible`) says little of why it is right.
fn tags_asked(offer: &Offer) -> impl Iterator<Item = TagNumber> {
    let extras = offer.extras.as_deref();
    let trigger = extras.and_then(|extras| match extras.trigger.as_ref()?.at {
        TriggerTime::Tag(number) => Some(number),
        TriggerTime::Context(_) => None,
    });
    let usage = extras.and_then(|extras| extras.fit.as_ref()).map(|fit| &fit.usage);
    let rules = [&offer.suitable, &offer.applicable].into_iter().flatten();
    trigger
        .into_iter()
        .chain(usage.into_iter().flat_map(|it| it.reads_tags()))
        .chain(rules.flat_map(Rule::reads_tags))
}

/// "Open complaints: 0" is a condition, not a reason.
fn speaks_for(value: &TagValue) -> bool {
    match value {
        TagValue::Int(int) => *int != 0,
        TagValue::Number(number) => *number != 0.0,
        TagValue::Bool(is_so) => *is_so,
        TagValue::Enum(_) | TagValue::Text(_) | TagValue::Time(_) => true,
    }
}
