//! The [terms](playbook::fields::is_offer_term) that an offer has, as its source declares them.

use crate::edition::replace_name;
use crate::source::Offer;
use playbook::fields::{LASTS, PRICE, REWARD, SPEC_PREFIX, TARGET, VOLUME};
use std::sync::Arc;

pub fn has_term(offer: &Offer, term: &str) -> bool {
    let Some(extras) = &offer.extras else { return term == LASTS || term == PRICE && offer.price.is_some() };
    match term {
        PRICE => offer.price.is_some() || extras.price_plan.is_some(),
        VOLUME => extras.volume.is_some() || extras.price_plan.is_some(),
        LASTS => true,
        TARGET => extras.accepted_by.as_ref().is_some_and(|rule| rule.at_least.is_some()),
        REWARD => extras.accepted_by.as_ref().is_some_and(|rule| rule.reward.is_some()),
        _ => term.strip_prefix(SPEC_PREFIX).is_some_and(|name| extras.specs.contains_key(name)),
    }
}

/// Writes an offer's price, volume and specs into its rules. The index can then hold `t.balance >= c.price`, where otherwise each row of
/// a table would be evaluated on its own. A rule with `has(c.…)` keeps its names.
pub fn insert_fixed_terms(offer: &mut Arc<Offer>) {
    let is_candidate = |rule: &str| rule.contains("c.") && !rule.replace(' ', "").contains("has(c.");
    if ![&offer.eligible, &offer.applicable, &offer.suitable]
        .into_iter()
        .flatten()
        .any(|rule| is_candidate(&rule.value))
    {
        return;
    }

    let mut terms = Vec::from_iter(offer.price.as_ref().map(|price| (format!("c.{PRICE}"), price.value)));
    if let Some(extras) = &offer.extras {
        terms.extend(extras.volume.as_ref().map(|volume| (format!("c.{VOLUME}"), volume.value)));
        let specs = extras.specs.iter();
        terms.extend(specs.map(|(name, number)| (format!("c.{SPEC_PREFIX}{name}"), number.value)));
    }

    let offer = Arc::make_mut(offer);
    let rules = [&mut offer.eligible, &mut offer.applicable, &mut offer.suitable].into_iter().flatten();
    for rule in rules.filter(|rule| is_candidate(&rule.value)) {
        // The compiler refuses a division by a zero that it can see.
        for (name, number) in terms.iter().filter(|(_, number)| *number != 0.0) {
            if let Some(replaced) = replace_name(&rule.value, name, &format!("{number:?}")) {
                rule.value = replaced;
            }
        }
    }
}
