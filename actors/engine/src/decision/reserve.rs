//! Reserves a decision's contacts, and their units of global caps.

use crate::decision::stages::offer_checks::DecisionContext;
use crate::decision::{ListedOffer, ends_at};
use crate::effects::decision::Decision;
use crate::effects::units::TakenUnit;
use crate::policy::contact_policy;
use crate::policy::totals::is_quota;
use crate::state::policy::contact_history::{Contact, Reservation};
use playbook::base::decision_request::Direction;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::response::ResponseKind;
use playbook::base::value::Name;
use playbook::contact_rules::{Cap, CountedContacts};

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
    let impression_caps: Vec<&Cap> =
        playbook.caps.iter().filter(|cap| cap.counts == CountedContacts::Shown).collect();
    if !outbound && impression_caps.is_empty() {
        return (contacts, taken_units);
    }
    for (item, listed) in decision.items.iter_mut().zip(list) {
        let offer = &playbook.offers[listed.scored.ix];
        let latest_expiry = decision.at.plus_ms(CONTACT_TTL_MS);
        let inputs = cx.inputs.with_offer(offer);
        let matching = |cap: &&Cap| contact_policy::protective_rule_applies(&cap.matches, &inputs);
        let takes_slot = if outbound {
            item.rank == 1
        } else {
            contact_policy::is_capped(&offer.purpose) && impression_caps.iter().any(&matching)
        };
        if !takes_slot {
            continue;
        }
        let matched_caps = playbook
            .caps
            .iter()
            .filter(|cap| !is_quota(cap) && contact_policy::is_evaluated_on_reservation(cap))
            .filter(matching);
        let units = cx.units_to_take(offer);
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
                matched_caps: matched_caps.map(|cap| Name::clone(&cap.id)).collect(),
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
