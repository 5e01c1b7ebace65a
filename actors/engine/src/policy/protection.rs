//! Exclusive campaigns and pauses of sales, which restrict a customer as a whole. [`super::checks`] applies them.

use crate::policy::candidate::Candidate;
use crate::state::profile::consent::is_service;
use playbook::contact_rules::CalendarEntry;
use playbook::offer::Offer;
use playbook::{Pause, Timestamp};

/// The campaigns that have exclusive use of the customer at this time.
pub fn exclusive_campaigns<'a>(candidate: &Candidate<'a>, at: Timestamp) -> Vec<&'a CalendarEntry> {
    let calendar = candidate.playbook.calendar.iter();
    let running = calendar.filter(|entry| entry.exclusive && entry.from <= at && at < entry.to);
    running
        .filter(|entry| entry.segment.as_ref().is_none_or(|rule| rule.holds(candidate) == Some(true)))
        .collect()
}

/// The exclusive campaign that blocks the candidate. If several do, the one that ends last.
pub fn blocking_campaign<'a>(
    exclusive: &[&'a CalendarEntry],
    candidate: &Candidate<'_>,
) -> Option<&'a CalendarEntry> {
    let campaign = candidate.offer.and_then(Offer::campaign);
    if is_service(candidate.purpose) || exclusive.iter().any(|entry| campaign == Some(&entry.id)) {
        return None;
    }
    exclusive.iter().copied().max_by_key(|entry| entry.to)
}

/// The active pauses. They protect the customer, so they read tags regardless of consent.
pub fn active_pauses<'a>(candidate: &Candidate<'a>) -> Vec<&'a Pause> {
    let with_tags = Candidate { may_profile: true, ..*candidate };
    candidate.playbook.pauses.iter().filter(|pause| pause.when.holds(&with_tags) == Some(true)).collect()
}
