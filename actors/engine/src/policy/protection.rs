//! Exclusive campaigns and pauses of sales, which restrict a customer as a whole. [`super::checks`] applies them.

use crate::policy::candidate::Candidate;
use crate::state::Revision;
use playbook::contact_rules::CalendarEntry;
use playbook::index::rules::reads_offer_fields;
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::{Pause, Rule, Timestamp};

/// The campaigns that may have exclusive use of the customer at this time.
pub fn exclusive_campaigns<'a>(candidate: &Candidate<'a>, at: Timestamp) -> Vec<&'a CalendarEntry> {
    let calendar = candidate.playbook.calendar.iter();
    let running = calendar.filter(|entry| entry.exclusive && entry.from <= at && at < entry.to);
    running.filter(|entry| entry.segment.as_ref().is_none_or(|rule| may_hold(rule, candidate))).collect()
}

/// The exclusive campaign that blocks the candidate. If several do, the one that ends last.
pub fn blocking_campaign<'a>(
    exclusive: &[&'a CalendarEntry],
    candidate: &Candidate<'_>,
) -> Option<&'a CalendarEntry> {
    let campaign = candidate.offer.and_then(Offer::campaign);
    let is_member =
        |entry: &&CalendarEntry| entry.segment.as_ref().is_none_or(|rule| holds_for_offer(rule, candidate));
    let entries = exclusive.iter().copied().filter(is_member);
    if is_service(candidate.purpose) || entries.clone().any(|entry| campaign == Some(&entry.id)) {
        return None;
    }
    entries.max_by_key(|entry| entry.to)
}

/// The pauses that may be active. They protect the customer, so they read tags regardless of consent.
pub fn active_pauses<'a>(candidate: &Candidate<'a>) -> Vec<&'a Pause> {
    let with_tags = Candidate { may_profile: true, ..*candidate };
    candidate.playbook.pauses.iter().filter(|pause| may_hold(&pause.when, &with_tags)).collect()
}

/// The pause that covers the candidate.
pub fn blocking_pause<'a>(active: &[&'a Pause], candidate: &Candidate<'_>) -> Option<&'a Pause> {
    let with_tags = Candidate { may_profile: true, ..*candidate };
    active
        .iter()
        .copied()
        .find(|pause| pause.suspends(candidate.purpose) && holds_for_offer(&pause.when, &with_tags))
}

/// Evaluates a rule once for all offers, unless it depends on the offer: that is left to [`holds_for_offer`].
fn may_hold(rule: &Rule, candidate: &Candidate<'_>) -> bool {
    depends_on_offer(rule, candidate) || rule.holds(candidate) == Some(true)
}

fn holds_for_offer(rule: &Rule, candidate: &Candidate<'_>) -> bool {
    !depends_on_offer(rule, candidate) || rule.holds(candidate) == Some(true)
}

fn depends_on_offer(rule: &Rule, candidate: &Candidate<'_>) -> bool {
    reads_offer_fields(rule.reads_context()) && candidate.follows(Revision::R3)
}
