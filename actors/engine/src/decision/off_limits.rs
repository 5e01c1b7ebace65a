//! Suspends our marketing for a while after another campaign has contacted the customer.

use crate::customer::contact_history::{ContactEntry, ContactHistory};
use crate::decision::context::ContactInputs;
use playbook::Playbook;
use playbook::base::timestamp::Timestamp;

/// Until when the customer is off limits for our own marketing; `None`: it is not.
pub fn off_limits_until(playbook: &Playbook, contacts: &ContactHistory, now: Timestamp) -> Option<Timestamp> {
    let rule = playbook.off_limits.as_ref()?;
    if let Some(findings) = contacts.findings() {
        return findings.off_limits;
    }
    let sent_at = |one: ContactEntry<'_>| one.progress.sent_at.filter(|_| one.progress.holds_slot());
    let opens = |one: &ContactEntry<'_>| {
        ContactInputs::from_entry(one, &playbook.vocabulary).may_match(&rule.matches)
    };
    let last = match rule.matches.reads_clock() {
        true => contacts.entries().filter(opens).filter_map(sent_at).max(),
        false => contacts
            .filter_by_subject(|contact| opens(&ContactEntry::from_contact(contact)))
            .filter_map(sent_at)
            .max(),
    };
    last.map(|at| at.plus_ms(rule.for_ms)).filter(|until| *until > now)
}
