//! Reserves a decision's contacts, and their units of global caps.

use crate::decision::context::DecisionContext;
use crate::decision::experiments::open_experiment::taken_by_contact;
use crate::decision::{ListedOffer, ends_at};
use crate::effects::{Decision, TakenUnit};
use crate::policy::caps::is_capped;
use crate::state::{Contact, Reservation};
use playbook::Name;
use playbook::base::decision_request::Direction;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::response::ResponseKind;
use playbook::contact_rules::CountedContacts;

/// Reserves a contact for the top recommendation of an outbound decision, and for each displayed item that a cap counts.
pub(crate) fn reserve(
    cx: &DecisionContext<'_>,
    list: &[ListedOffer],
    decision: &mut Decision,
) -> (Vec<Contact>, Vec<TakenUnit>) {
    let playbook = cx.inputs.playbook;
    let outbound = cx.inputs.request.direction == Direction::Outbound;
    let mut contacts = Vec::new();
    let mut taken_units = Vec::new();
    if !outbound && !playbook.caps.iter().any(|cap| cap.counts == CountedContacts::Shown) {
        return (contacts, taken_units);
    }

    for (item, listed) in decision.items.iter_mut().zip(list) {
        let offer = &playbook.offers[listed.scored.ix];
        let takes_slot = if outbound { item.rank == 1 } else { cx.needs_contact(offer) };
        if !takes_slot {
            continue;
        }

        let candidate = cx.candidate(offer);
        let mut units = cx.policy.quota_units(&candidate);
        if is_capped(&offer.purpose) {
            let exclusive = cx.assignment.map(|assignment| (assignment, cx.budget_phase));
            for (assignment, phase) in exclusive.into_iter().chain(cx.overlapping_test(&offer.id)) {
                units.extend(taken_by_contact(assignment.experiment, phase, &decision.channel));
            }
        }

        let latest_expiry = decision.at.plus_ms(CONTACT_TTL_MS);
        let key = cx.inputs.request.contact_key.filter(|_| outbound);
        let id = contact_id(key.unwrap_or_else(|| key_of_item(&decision.decision_id, item.rank)));
        item.contact_id = Some(id.clone());
        let mut contact = Contact::reserve(
            Reservation {
                id,
                decision_id: decision.decision_id.clone(),
                channel: Name::clone(&decision.channel),
                line: decision.line.clone(),
                provider: playbook.provider(&decision.channel).cloned(),
                direction: decision.direction,
                at: decision.at,
                expires_at: ends_at(cx, offer).map_or(latest_expiry, |ends| ends.min(latest_expiry)),
                matched_caps: candidate.matched_caps(),
                units: units.iter().map(|claim| claim.unit.clone()).collect(),
                response_window_ms: offer.response_window_ms(&decision.channel),
            },
            offer.into(),
        );
        if !outbound {
            contact.record(ResponseKind::Sent, decision.at);
        }
        contacts.push(contact);
        taken_units.extend(units);
    }
    (contacts, taken_units)
}

pub(crate) fn contact_id(key: u64) -> String {
    format!("c-{key:016x}")
}

fn key_of_item(decision_id: &str, rank: usize) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(decision_id.as_bytes(), rank as u64)
}
