//! Matches holds against messages, at an outbound decision and again before each dispatch.
//!
//! For holds, see [`playbook::base::hold`]; for held messages, [`crate::command::send_and_retry`].

use crate::customer::Customer;
use crate::customer::contact_history::{Contact, MESSAGE};
use crate::customer::outbox::WaitingMessage;
use crate::decision::clearance::Objection;
use learning::active::Active;
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use playbook::base::hold::{Hold, HoldMarks, Holds};
use playbook::base::value::Name;
use playbook::lawful::needs_consent;
use playbook::offer::Offer;
use std::borrow::Cow;
use std::sync::Arc;

/// The code of everything that a hold keeps back.
pub const CODE: &str = "held";

/// The hold that stops a contact.
pub fn hold_against<'a>(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    holds: &'a Holds,
) -> Option<&'a Hold> {
    if holds.is_empty() { None } else { holds.against(&marks_of_contact(contact, customer, playbook)) }
}

/// A hold as a clearance objection, for callers that send contacts themselves.
pub fn objection(hold: &Hold) -> Objection {
    Objection { code: CODE, detail: hold.description(), until: None, on_hit: None }
}

/// The keys by which a consent import identifies a customer: hashes of all ids, raw and canonical.
pub fn keys_of(customer: &Customer, playbook: &Playbook) -> Vec<u64> {
    customer.ids().flat_map(|id| keys_of_id(id.as_str(), playbook)).collect()
}

/// The same for one id.
pub fn keys_of_id(id: &str, playbook: &Playbook) -> impl Iterator<Item = u64> + use<> {
    let spelling = playbook.spelling(id).filter(|spelling| spelling != id);
    std::iter::once(CustomerId::hash_of(id)).chain(spelling.map(|spelling| CustomerId::hash_of(&spelling)))
}

/// The holds that concern a customer.
pub fn holds_on<'a>(customer: &Customer, playbook: &Playbook, holds: &'a Arc<Holds>) -> Cow<'a, Arc<Holds>> {
    match holds.distinguish_customers() {
        true => Cow::Owned(Arc::new(holds.of_customer(&keys_of(customer, playbook)))),
        false => Cow::Borrowed(holds),
    }
}

/// The active holds for a customer.
pub fn active_for<'a>(customer: &Customer, active: &'a Active) -> Cow<'a, Active> {
    match holds_on(customer, &active.playbook, &active.holds) {
        Cow::Owned(holds) => Cow::Owned(Active { holds, ..active.clone() }),
        Cow::Borrowed(_) => Cow::Borrowed(active),
    }
}

/// The attributes of a contact that holds match on.
pub fn marks_of_contact(contact: &Contact, customer: &Customer, playbook: &Playbook) -> HoldMarks {
    let needs_consent = needs_consent(&contact.purpose);
    let of_channel = HoldMarks { needs_consent, ..HoldMarks::of_channel(&contact.channel) };
    if *contact.kind == *MESSAGE {
        return HoldMarks { journeys: vec![Name::clone(&contact.offer)], ..of_channel };
    }
    let run = customer.outbox.message(&contact.id).and_then(WaitingMessage::run).cloned();
    match playbook.offer(&contact.offer) {
        Some(offer) => HoldMarks { run, ..marks_of_offer(offer, &contact.channel, customer) },
        None => HoldMarks { offer: Some(Name::clone(&contact.offer)), run, ..of_channel },
    }
}

/// The attributes of an offer in this channel that holds match on.
pub fn marks_of_offer(offer: &Offer, channel: &Name, customer: &Customer) -> HoldMarks {
    let offering = customer.journeys.running().filter(|one| one.offer.as_ref() == Some(&offer.id));
    HoldMarks {
        channel: Name::clone(channel),
        offer: Some(Name::clone(&offer.id)),
        campaign: offer.campaign().cloned(),
        journeys: offering.map(|one| Name::clone(&one.journey)).collect(),
        run: None,
        needs_consent: needs_consent(&offer.purpose),
        customer: Vec::new(),
    }
}
