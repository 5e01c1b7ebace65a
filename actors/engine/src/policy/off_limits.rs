//! Suspends our marketing for a while after another campaign has contacted the customer.

use crate::profile::context::ContactInputs;
use crate::state::{ContactEntry, ContactHistory};
use playbook::{Playbook, Timestamp};

/// The time until which the customer is off limits for our own marketing, if they are now.
pub fn off_limits_until(playbook: &Playbook, contacts: &ContactHistory, now: Timestamp) -> Option<Timestamp> {
    let rule = playbook.off_limits.as_ref()?;
    if let Some(summary) = contacts.findings() {
        return summary.off_limits;
    }
    let sent_at = |entry: ContactEntry<'_>| entry.progress.sent_at.filter(|_| entry.progress.holds_slot());
    let matches_rule = |entry: &ContactEntry<'_>| {
        ContactInputs::from_entry(entry, &playbook.vocabulary).may_match(&rule.matches)
    };
    let last = if rule.matches.reads_clock() {
        contacts.entries().filter(matches_rule).filter_map(sent_at).max()
    } else {
        contacts
            .filter_by_subject(|contact| matches_rule(&ContactEntry::from_contact(contact)))
            .filter_map(sent_at)
            .max()
    };
    last.map(|at| at.plus_ms(rule.duration_ms)).filter(|until| *until > now)
}
