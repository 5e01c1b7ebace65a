//! Exclusive campaigns and pauses, which block contacts regardless of the offer.
//!
//! Checked at the decision ([`crate::decision::offer_checks`]) and again before dispatch ([`super::clearance`]).

use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::contact_rules::CalendarEntry;
use playbook::{Facts, Pause, Playbook};

/// Service and regulatory messages go on in control groups, during exclusive campaigns and beside other campaigns.
pub fn is_service(purpose: &str) -> bool {
    matches!(purpose, "service" | "regulatory")
}

/// Campaigns that have the customer to themselves now.
pub fn exclusive_campaigns<'a>(
    playbook: &'a Playbook,
    facts: &impl Facts,
    now: Timestamp,
) -> Vec<&'a CalendarEntry> {
    let meant = |entry: &CalendarEntry| {
        entry.segment.as_ref().is_none_or(|segment| segment.holds(facts) == Some(true))
    };
    let in_force =
        |entry: &&CalendarEntry| entry.exclusive && entry.from <= now && now < entry.to && meant(entry);
    playbook.calendar.iter().filter(in_force).collect()
}

/// The campaign that keeps a contact of this purpose and campaign away: of several the one that lasts longest.
pub fn kept_away_by<'a>(
    exclusive: &[&'a CalendarEntry],
    purpose: &str,
    campaign: Option<&Name>,
) -> Option<&'a CalendarEntry> {
    if is_service(purpose) || exclusive.iter().any(|entry| campaign == Some(&entry.id)) {
        return None;
    }
    exclusive.iter().copied().max_by_key(|entry| entry.to)
}

/// Pauses that are on. `facts` know the tags whatever was consented to: a pause protects.
pub fn pauses_on<'a>(playbook: &'a Playbook, facts: &impl Facts) -> impl Iterator<Item = &'a Pause> {
    playbook.pauses.iter().filter(|pause| pause.when.holds(facts) == Some(true))
}
