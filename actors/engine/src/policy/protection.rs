//! Exclusive campaigns and pauses, which block contacts regardless of the offer.
//!
//! Checked at the decision ([`crate::decision::stages::offer_checks`]) and again before dispatch ([`super::clearance`]).

use crate::state::profile::consent::is_service;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::contact_rules::CalendarEntry;
use playbook::{Pause, Playbook, RuleInputs};

/// The campaigns that currently have exclusive use of the customer.
pub fn exclusive_campaigns<'a>(
    playbook: &'a Playbook,
    inputs: &impl RuleInputs,
    now: Timestamp,
) -> Vec<&'a CalendarEntry> {
    let is_member = |entry: &CalendarEntry| {
        entry.segment.as_ref().is_none_or(|segment| segment.holds(inputs) == Some(true))
    };
    let is_active =
        |entry: &&CalendarEntry| entry.exclusive && entry.from <= now && now < entry.to && is_member(entry);
    playbook.calendar.iter().filter(is_active).collect()
}

/// The exclusive campaign that blocks a contact with this purpose and campaign. If several do, the one that ends last.
pub fn blocking_campaign<'a>(
    exclusive: &[&'a CalendarEntry],
    purpose: &str,
    campaign: Option<&Name>,
) -> Option<&'a CalendarEntry> {
    if is_service(purpose) || exclusive.iter().any(|entry| campaign == Some(&entry.id)) {
        return None;
    }
    exclusive.iter().copied().max_by_key(|entry| entry.to)
}

/// The active pauses. Pauses protect the customer, so `inputs` must expose tags regardless of consent.
pub fn active_pauses<'a>(
    playbook: &'a Playbook,
    inputs: &impl RuleInputs,
) -> impl Iterator<Item = &'a Pause> {
    playbook.pauses.iter().filter(|pause| pause.when.holds(inputs) == Some(true))
}
