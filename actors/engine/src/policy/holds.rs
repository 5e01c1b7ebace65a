//! Matches holds against messages, at an outbound decision and again before each dispatch.
//!
//! For holds, see [`playbook::base::hold`]; for held messages, [`crate::sending::send_and_retry`].

use crate::policy::clearance::Objection;
use crate::state::policy::contact_history::MESSAGE;
use crate::state::{Contact, Customer, Order, Revision, WaitingMessage};
use learning::active::PlaybookState;
use playbook::base::customer_id::CustomerId;
use playbook::base::hold::{Hold, HoldAttributes, HoldCause, HoldScope, Holds};
use playbook::base::origin::Origin;
use playbook::lawful::needs_consent;
use playbook::offer::Offer;
use playbook::{Name, Playbook};
use std::borrow::Cow;
use std::sync::Arc;

/// The reason code for offers and messages stopped by a hold.
pub const CODE: &str = "held";
/// The reason code for an offer that is stopped in every channel.
pub const OFFER_STOPPED: &str = "offer_stopped";

/// The hold that stops a contact.
pub fn find_blocking_hold<'a>(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
    holds: &'a Holds,
) -> Option<&'a Hold> {
    if holds.is_empty() {
        None
    } else {
        holds.find_blocking(&contact_hold_attributes(contact, customer, playbook))
    }
}

/// A hold as a clearance objection, for callers that send contacts themselves.
pub fn objection(hold: &Hold) -> Objection {
    Objection { code: CODE, detail: hold.description(), until: None, on_hit: None }
}

/// The keys by which a consent import identifies a customer: hashes of all ids, raw and canonical.
pub fn customer_keys(customer: &Customer, playbook: &Playbook) -> Vec<u64> {
    customer.ids().flat_map(|id| id_keys(id.as_str(), playbook)).collect()
}

/// The hashes of one id, raw and canonical.
pub fn id_keys(id: &str, playbook: &Playbook) -> impl Iterator<Item = u64> + use<> {
    let mut canonical = playbook.normal_ids(id);
    canonical.retain(|canonical| canonical != id);
    std::iter::once(CustomerId::hash_of(id))
        .chain(canonical.into_iter().map(|canonical| CustomerId::hash_of(&canonical)))
}

/// The holds that apply to a customer.
pub fn holds_for_customer<'a>(
    customer: &Customer,
    playbook: &Playbook,
    holds: &'a Arc<Holds>,
) -> Cow<'a, Arc<Holds>> {
    if holds.has_customer_filters() {
        Cow::Owned(Arc::new(holds.for_customer(&customer_keys(customer, playbook))))
    } else {
        Cow::Borrowed(holds)
    }
}

/// Returns `active` with only the holds that apply to the customer.
pub fn active_for<'a>(customer: &Customer, active: &'a PlaybookState) -> Cow<'a, PlaybookState> {
    match holds_for_customer(customer, &active.playbook, &active.holds) {
        Cow::Owned(holds) => Cow::Owned(PlaybookState { holds, ..active.clone() }),
        Cow::Borrowed(_) => Cow::Borrowed(active),
    }
}

/// The attributes of a contact that holds match on.
pub fn contact_hold_attributes(
    contact: &Contact,
    customer: &Customer,
    playbook: &Playbook,
) -> HoldAttributes {
    let needs_consent = needs_consent(&contact.purpose);
    let entered_by = contact.origin.as_ref().and_then(Origin::entered_by).cloned();
    let base = HoldAttributes { needs_consent, entered_by, ..HoldAttributes::for_channel(&contact.channel) };
    if *contact.kind == *MESSAGE {
        return HoldAttributes { journeys: vec![Name::clone(&contact.offer)], ..base };
    }
    let run = customer.outbox.message(&contact.id).and_then(WaitingMessage::run).cloned();
    match playbook.offer(&contact.offer) {
        Some(offer) => HoldAttributes {
            run,
            entered_by: base.entered_by,
            ..offer_hold_attributes(offer, &contact.channel, customer)
        },
        None => HoldAttributes { offer: Some(Name::clone(&contact.offer)), run, ..base },
    }
}

/// The attributes of an order that holds match on. Its channel is that of the fulfilment system.
pub fn order_hold_attributes(order: &Order, playbook: &Playbook) -> HoldAttributes {
    let origin = order.account.as_ref().and_then(|account| account.origin.as_ref());
    let offering_journey = origin.and_then(|origin| Some(origin.step()?.0));
    HoldAttributes {
        offer: order.offer.clone(),
        campaign: order.offer.as_ref().and_then(|id| playbook.offer(id)?.campaign()).cloned(),
        journeys: order
            .journey
            .iter()
            .map(|instance| &instance.journey)
            .chain(offering_journey)
            .cloned()
            .collect(),
        run: origin.and_then(|origin| Some(Name::clone(&origin.run()?.run))),
        ..HoldAttributes::for_channel(&order.channel)
    }
}

/// The attributes of an offer in this channel that holds match on.
pub fn offer_hold_attributes(offer: &Offer, channel: &Name, customer: &Customer) -> HoldAttributes {
    let offering = customer.journeys.running().filter(|instance| instance.offer.as_ref() == Some(&offer.id));
    HoldAttributes {
        channel: Name::clone(channel),
        offer: Some(Name::clone(&offer.id)),
        campaign: offer.campaign().cloned(),
        journeys: offering.map(|instance| Name::clone(&instance.journey)).collect(),
        needs_consent: needs_consent(&offer.purpose),
        ..HoldAttributes::default()
    }
}

/// The offers that are held directly, or through a journey that currently offers them to the customer.
pub fn offers_held<'a>(
    holds: &Holds,
    customer: &'a Customer,
    playbook: &'a Playbook,
    revision: Revision,
) -> Vec<&'a Name> {
    let named = holds.iter().filter(|hold| hold.scope == HoldScope::Offer);
    let named = named.filter_map(|hold| playbook.offer(&hold.subject)).map(|offer| &offer.id);
    let holds_journey = |hold: &Hold| {
        hold.scope == HoldScope::Journey && (hold.cause() != HoldCause::Experiment || revision < Revision::R3)
    };
    let is_held = |journey: &Name| holds.iter().any(|hold| holds_journey(hold) && hold.subject == *journey);
    let instances = customer.journeys.running().filter(|instance| is_held(&instance.journey));
    named.chain(instances.filter_map(|instance| instance.offer.as_ref())).collect()
}
