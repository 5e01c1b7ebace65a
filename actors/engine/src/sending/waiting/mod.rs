//! Lists pending messages and why each is waiting.
//!
//! Reads only the stored customer. The node knows whether a gateway is down, and reports that in place of [`WaitReason::Retry`].

pub(crate) mod counts;
mod guesses;

use crate::effects::outbound::ORDER;
use crate::policy::clearance::send_objections;
use crate::sending::campaign::RUN_ENDED_DETAIL;
use crate::state::journey::SENDING_DELAY_MS_MAX;
use crate::state::orders::billing::PendingInstruction;
use crate::state::policy::contact_history::{MESSAGE, is_journey_subject};
use crate::state::{
    Attempts, Contact, Customer, DeferredRequest, JourneyInstance, Order, OrderState, Retried, WaitReason,
    WaitingMessage,
};
use playbook::base::hold::{HoldAttributes, Holds};
use playbook::base::origin::Origin;
use playbook::base::sort::SharedSort;
use playbook::channels::BILLING;
use playbook::contact_rules::OnQuiet;
use playbook::lawful::needs_consent;
use playbook::{Name, Playbook, Timestamp};

/// A message, deferred request, order or billing instruction that has not been sent yet.
#[derive(Clone, Debug, PartialEq)]
pub struct PendingDispatch {
    /// The contact id, or the key of an order or billing instruction. `None` for a deferred request.
    pub contact_id: Option<String>,
    pub channel: Name,
    /// `None` for a deferred request that allows any purpose.
    pub purpose: Option<Name>,
    /// `None` for a deferred request, or a journey message without an offer.
    pub offer: Option<Name>,
    /// The journey that sends the message or makes the offer.
    pub journey: Option<Name>,
    /// The campaign run that decided or deferred it.
    pub run: Option<Name>,
    /// `None` for orders, instructions to billing and contacts of earlier releases.
    pub origin: Option<Origin>,
    /// When it was decided.
    pub since: Timestamp,
    pub reason: WaitReason,
    /// The number of send attempts so far.
    pub attempts: u32,
    /// The time of the next attempt or decision.
    pub next_at: Timestamp,
    /// When it is abandoned, or `None` for never.
    pub give_up_at: Option<Timestamp>,
    pub last_error: Option<Name>,
}

impl Customer {
    /// All pending messages, orders and billing instructions of this customer, oldest first.
    pub fn pending_dispatches(&self, playbook: &Playbook, now: Timestamp) -> Vec<PendingDispatch> {
        let messages = self.outbox.waiting().filter_map(|message| {
            // A message without its contact, or with a receipt, is dropped when it is next due.
            let contact =
                self.contacts.get(&message.contact_id).filter(|contact| contact.sent_at.is_none())?;
            Some(self.pending_message(message, contact, playbook, now))
        });
        let requests = self.outbox.deferred().map(|deferred| self.pending_request(deferred, playbook, now));
        let instructions = self.billing.waiting().iter().enumerate().map(PendingDispatch::from_instruction);
        let orders = self.orders().all().iter().filter(|order| order.state == OrderState::Waiting);
        let orders = orders.map(PendingDispatch::from_order);
        let steps = self.journeys.running().filter_map(PendingDispatch::from_paused_step);
        let mut pending: Vec<PendingDispatch> =
            messages.chain(requests).chain(steps).chain(instructions).chain(orders).collect();
        pending.shared_sort_by_key(|dispatch| dispatch.since);
        pending
    }

    fn pending_message(
        &self,
        message: &WaitingMessage,
        contact: &Contact,
        playbook: &Playbook,
        now: Timestamp,
    ) -> PendingDispatch {
        let reason = match message.wait_reason() {
            WaitReason::InFlight | WaitReason::Retry if message.status.is_none() => {
                self.guess_message_wait(message, contact, playbook, now)
            }
            reason => reason,
        };
        let is_journey_message = *contact.kind == *MESSAGE;
        let subject = Some(Name::clone(&contact.offer));
        let (offer, journey) = if is_journey_message {
            (None, subject.filter(|subject| is_journey_subject(subject)))
        } else {
            (subject, self.journeys.offering(&contact.offer).map(|instance| Name::clone(&instance.journey)))
        };

        PendingDispatch {
            offer,
            journey,
            run: message.run().cloned(),
            origin: contact.origin.clone(),
            reason,
            ..PendingDispatch::from_attempts(
                &contact.id,
                &contact.channel,
                &contact.purpose,
                contact.reserved_at,
                &message.attempts(),
            )
        }
    }

    /// Whether quiet hours are the only objection to sending the contact now.
    pub(crate) fn awaits_quiet_hours_end(
        &self,
        contact: &Contact,
        playbook: &Playbook,
        now: Timestamp,
    ) -> bool {
        let objections = send_objections(contact, self, playbook, now);
        !objections.is_empty() && objections.iter().all(|objection| objection.on_hit == Some(OnQuiet::Defer))
    }

    fn pending_request(
        &self,
        deferred: &DeferredRequest,
        playbook: &Playbook,
        now: Timestamp,
    ) -> PendingDispatch {
        let reason = match deferred.wait {
            Some(wait) if wait.until.is_some_and(|until| until <= now && until < deferred.next_at) => {
                WaitReason::RunRate
            }
            Some(wait) => wait.reason,
            None => self.guess_request_wait(deferred, playbook, now),
        };

        PendingDispatch {
            contact_id: None,
            channel: Name::clone(&deferred.request.channel),
            purpose: deferred.request.purpose.clone(),
            offer: None,
            run: deferred
                .request
                .run
                .as_ref()
                .map(|params| Name::clone(&params.run))
                .filter(|run| !run.is_empty()),
            journey: deferred
                .message
                .as_ref()
                .map(|message| Name::clone(&message.journey))
                .filter(|subject| is_journey_subject(subject)),
            origin: Some(deferred.request.origin()),
            since: deferred.since,
            reason,
            attempts: 0,
            next_at: deferred.next_at,
            give_up_at: Some(deferred.give_up_at),
            last_error: None,
        }
    }
}

impl PendingDispatch {
    /// Applies a matching hold, which takes precedence over every other reason.
    #[must_use]
    pub fn with_holds(self, holds: &Holds, playbook: &Playbook) -> Self {
        if *self.channel == *BILLING || self.purpose.as_deref() == Some(ORDER) {
            return self;
        }
        let offer = self.offer.as_ref().and_then(|offer| playbook.offer(offer));
        let hold_attributes = HoldAttributes {
            channel: Name::clone(&self.channel),
            offer: self.offer.clone(),
            campaign: offer.and_then(|offer| offer.campaign()).cloned(),
            journeys: self.journey.iter().cloned().collect(),
            run: self.run.clone(),
            needs_consent: self.purpose.as_deref().is_some_and(needs_consent),
            customer: Vec::new(),
            entered_by: self.origin.as_ref().and_then(Origin::entered_by).cloned(),
        };
        let deadline = self.run.as_ref().and_then(|run| holds.deadline(run));
        match holds.find_blocking(&hold_attributes) {
            Some(hold) => PendingDispatch {
                reason: WaitReason::Held,
                last_error: Some(hold.description().into()),
                ..self
            },
            None if self.contact_id.is_none()
                && deadline.is_some_and(|deadline| deadline.at <= self.next_at) =>
            {
                PendingDispatch { last_error: Some(RUN_ENDED_DETAIL.into()), ..self }
            }
            // Its pause has ended, and the run's messages leave in their slots.
            None if self.reason == WaitReason::Held && self.run.is_some() && holds.is_empty() => {
                PendingDispatch { reason: WaitReason::RunRate, last_error: None, ..self }
            }
            None => self,
        }
    }

    fn from_paused_step(instance: &JourneyInstance) -> Option<Self> {
        let paused = instance.sending.paused.as_ref()?;
        Some(PendingDispatch {
            contact_id: None,
            channel: Name::clone(&paused.channel),
            purpose: Some(Name::clone(&paused.purpose)),
            offer: None,
            journey: Some(Name::clone(&instance.journey)),
            run: None,
            origin: Some(instance.origin()),
            since: instance.since,
            reason: WaitReason::Held,
            attempts: 0,
            next_at: instance.due_at?,
            give_up_at: Some(instance.since.plus_ms(SENDING_DELAY_MS_MAX)),
            last_error: None,
        })
    }

    fn from_order(order: &Order) -> Self {
        let pending = PendingDispatch {
            offer: order.offer.clone(),
            journey: order.journey.as_ref().map(|journey_ref| Name::clone(&journey_ref.journey)),
            ..PendingDispatch::from_attempts(
                &order.key,
                &order.channel,
                ORDER,
                order.created_at,
                &order.attempts(),
            )
        };

        if order.is_paused() {
            return PendingDispatch { reason: WaitReason::Held, give_up_at: None, ..pending };
        }
        pending
    }

    fn from_instruction((ix, queued): (usize, &PendingInstruction)) -> Self {
        let since = queued.instruction.entry.at();
        let pending = PendingDispatch::from_attempts(
            &queued.instruction.key(),
            BILLING,
            BILLING,
            since,
            &queued.attempts(),
        );

        if ix > 0 {
            return PendingDispatch { reason: WaitReason::InOrder, ..pending };
        }
        pending
    }

    fn from_attempts(key: &str, channel: &str, purpose: &str, since: Timestamp, attempts: &Attempts) -> Self {
        PendingDispatch {
            contact_id: Some(key.to_owned()),
            channel: channel.into(),
            purpose: Some(purpose.into()),
            offer: None,
            journey: None,
            run: None,
            origin: None,
            since,
            reason: attempts.status.wait.reason,
            attempts: attempts.count,
            next_at: attempts.next_at,
            give_up_at: attempts.give_up_at,
            last_error: attempts.description(),
        }
    }
}
