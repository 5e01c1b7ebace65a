//! Which runs may be notices, and which should be. A notice reads tags without consent to profiling.

use crate::audience::{offers_of, validate_spec};
use crate::run::RunSpec;
use playbook::base::decision_request::OfferFilter;
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::{Playbook, Rule};

/// Runs again for every page, because a later playbook may add marketing to the journey or restrict a tag.
pub fn validate(spec: &RunSpec, rule: Option<&Rule>, playbook: &Playbook) -> Result<(), String> {
    let purposes = sent_purposes(spec, playbook);
    if purposes.is_empty() || !purposes.iter().all(|purpose| is_service(purpose)) {
        return Err("notice: all that the run sends must be service or regulatory; choose such a purpose and content, or omit notice".to_owned());
    }
    for tag in rule.into_iter().flat_map(Rule::reads_tags).filter_map(|number| playbook.tags.get(&number)) {
        if let Some(basis) = tag.basis.as_deref()
            && let Some(purpose) = purposes.iter().find(|purpose| !basis.permits(purpose))
        {
            return Err(format!(
                "notice: tag {} may not be used for {purpose} messages; select customers by another tag",
                tag.id
            ));
        }
    }
    Ok(())
}

/// The warning for a run that sends only service or regulatory messages, but not to customers without consent to profiling.
pub fn skipped_customers_warning(spec: &RunSpec, offers: &[&Offer], playbook: &Playbook) -> Option<String> {
    validate(spec, None, playbook).ok()?;
    let journey = spec.journey.as_ref().and_then(|id| playbook.journeys.get(id));
    let selects_by_tags = validate_spec(spec, playbook).ok()?.is_some_and(|rule| rule.is_profiling());
    let has_personal_value =
        |offer: &&Offer| offer.value.iter().any(|value| value.reads_tags().next().is_some());
    let needs_profiling = |offer: &&Offer| offer.needs_profiling(&|id| playbook.tag(id));
    let fix = if !spec.is_notice && (selects_by_tags || offers.iter().any(needs_profiling)) {
        "set notice (--notice)"
    } else if journey.is_some_and(|journey| journey.needs_profiling()) {
        "give its journey purpose: service or purpose: regulatory"
    } else if offers.iter().any(has_personal_value) {
        "give its offers a value that reads no tags"
    } else {
        return None;
    };
    Some(format!(
        "it sends only service or regulatory messages, but skips customers without consent to profiling; {fix}"
    ))
}

fn sent_purposes<'a>(spec: &'a RunSpec, playbook: &'a Playbook) -> Vec<&'a str> {
    if let Some(journey) = spec.journey.as_ref().and_then(|id| playbook.journeys.get(id)) {
        return journey.sent_purposes(&|id| playbook.offer(id).map(|offer| &*offer.purpose));
    }
    let mut purposes = vec![&*spec.purpose];
    if matches!(spec.offer_filter, Some(OfferFilter::Offers(_))) {
        purposes.extend(offers_of(spec, playbook).map(|offer| &*offer.purpose));
    }
    purposes
}
