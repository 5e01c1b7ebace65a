//! Computes a customer's next timer from the sections that schedule work.

use crate::state::journey::{JourneyInstance, Journeys};
use crate::state::offers::promises::Promises;
use crate::state::orders::order::BillingWithOrders;
use crate::state::profile::holdings::Holdings;
use crate::state::section::Section;
use crate::state::sending::outbox::drafts::OutboxWithDrafts;
use crate::state::sending::outbox::{Outbox, WaitingMessage};
use crate::state::sending::parking::Places;
use crate::state::{ContactHistory, Customer, Order};
use playbook::Playbook;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::lawful::is_service;

/// A timer is a bulk timer only if no service work is due this soon after it, because that work waits until the timer has fired.
const BULK_LAG_MS_MAX: i64 = DAY_MS;

/// A customer's row in the due index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timer {
    pub at: Timestamp,
    pub class: TimerClass,
}

/// Timers of each class are stored and queued apart, so that a backlog of one does not delay the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimerClass {
    /// Service messages and journeys, orders and billing.
    Service,
    /// Marketing, campaign runs, the starts of holdings and the ends of reservations.
    Bulk,
}

/// The sections that schedule work, as of the start of a turn. Decoded lazily.
pub(crate) struct ScheduledWork {
    outbox: Section<OutboxWithDrafts>,
    journeys: Section<Journeys>,
    billing: Section<BillingWithOrders>,
    contacts: Section<ContactHistory>,
    holdings: Section<Holdings>,
    promises: Section<Promises>,
}

impl ScheduledWork {
    pub fn next_at(&self) -> Option<Timestamp> {
        earliest(&self.outbox, &self.journeys, &self.billing, &self.holdings, &self.promises)
    }

    pub fn timer(&self, playbook: &Playbook) -> Option<Timer> {
        timer(&self.outbox, &self.journeys, &self.billing, &self.holdings, &self.promises, playbook)
    }

    pub fn places(&self) -> Places {
        places(&self.outbox, &self.billing, &self.contacts)
    }

    /// Whether the customer's timer may have changed since the start of the turn.
    pub fn may_have_changed(&self, customer: &Customer) -> bool {
        !(Section::is_unchanged_since(&customer.outbox, &self.outbox)
            && Section::is_unchanged_since(&customer.journeys, &self.journeys)
            && Section::is_unchanged_since(&customer.billing, &self.billing)
            && Section::is_unchanged_since(&customer.holdings, &self.holdings)
            && Section::is_unchanged_since(&customer.promises, &self.promises))
    }

    /// Whether the customer has gained an unsent message since the start of the turn.
    pub fn has_new_unsent(&self, customer: &Customer) -> bool {
        !Section::is_untouched(&customer.outbox)
            && customer
                .outbox
                .unsent()
                .iter()
                .any(|message| message.needs_attention() && !self.outbox.unsent().contains(message))
    }
}

pub(crate) fn earliest(
    outbox: &Outbox,
    journeys: &Journeys,
    billing: &BillingWithOrders,
    holdings: &Holdings,
    promises: &Promises,
) -> Option<Timestamp> {
    [
        outbox.next_at(),
        journeys.next_at(),
        billing.next_at(),
        billing.orders.next_at(),
        holdings.next_start(),
        promises.next_at(),
    ]
    .into_iter()
    .flatten()
    .min()
}

fn places(outbox: &Outbox, billing: &BillingWithOrders, contacts: &Section<ContactHistory>) -> Places {
    let messages = outbox.waiting().filter_map(|message| message.place(contacts));
    messages.chain(billing.orders.all().iter().filter_map(Order::place)).collect()
}

fn timer(
    outbox: &OutboxWithDrafts,
    journeys: &Journeys,
    billing: &BillingWithOrders,
    holdings: &Holdings,
    promises: &Promises,
    playbook: &Playbook,
) -> Option<Timer> {
    let at = earliest(outbox, journeys, billing, holdings, promises)?;
    let is_service_message = |message: &&WaitingMessage| match &message.request {
        // Without a purpose, the request may have selected a service offer.
        Some(request) => is_service_request(request) || request.purpose.is_none(),
        None => {
            let draft = outbox.draft(&message.contact_id);
            let instance = draft.and_then(|draft| draft.step.as_ref()?.instance.as_ref());
            instance.is_none_or(|instance| sends_service(&instance.journey, playbook))
        }
    };
    let messages = outbox.waiting().filter(is_service_message).map(|message| message.next_at);
    let requests = outbox.deferred().filter(|deferred| is_service_request(&deferred.request));
    let instances = journeys.running().filter(|instance| sends_service(&instance.journey, playbook));
    let mut service_times = messages
        .chain(requests.map(|deferred| deferred.next_at))
        .chain(instances.filter_map(JourneyInstance::next_at))
        .chain(billing.next_at())
        .chain(billing.orders.next_at());
    let is_bulk = !service_times.any(|due| due.since_ms(at) < BULK_LAG_MS_MAX);
    Some(Timer { at, class: if is_bulk { TimerClass::Bulk } else { TimerClass::Service } })
}

fn is_service_request(request: &DecisionRequest) -> bool {
    request.run.is_none() && request.purpose.as_deref().is_some_and(is_service)
}

/// Whether a journey is a service journey or has a step that sends a service message. A removed one may have.
fn sends_service(journey: &str, playbook: &Playbook) -> bool {
    let offer_purpose = |id: &str| Some(&*playbook.offer(id)?.purpose);
    playbook.journeys.get(journey).is_none_or(|journey| {
        journey.is_service() || journey.sent_purposes(&offer_purpose).into_iter().any(is_service)
    })
}

impl Customer {
    pub(crate) fn timer(&self, playbook: &Playbook) -> Option<Timer> {
        timer(&self.outbox, &self.journeys, &self.billing, &self.holdings, &self.promises, playbook)
    }

    pub(crate) fn scheduled_work(&self) -> ScheduledWork {
        ScheduledWork {
            outbox: self.outbox.clone(),
            journeys: self.journeys.clone(),
            billing: self.billing.clone(),
            contacts: self.contacts.clone(),
            holdings: self.holdings.clone(),
            promises: self.promises.clone(),
        }
    }

    /// The places of its parked messages and orders.
    pub fn places(&self) -> Places {
        places(&self.outbox, &self.billing, &self.contacts)
    }

    /// The customer's next timer, if any.
    pub fn next_due(&self) -> Option<Timestamp> {
        earliest(&self.outbox, &self.journeys, &self.billing, &self.holdings, &self.promises)
    }
}
