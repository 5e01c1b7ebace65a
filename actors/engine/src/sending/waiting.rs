//! Lists pending messages and why each is waiting.
//!
//! Reads only the stored customer. The node knows whether a gateway is down, and reports that in place of [`WaitReason::Retry`].

use crate::effects::outbound::ORDER;
use crate::policy::clearance::send_objections;
use crate::policy::holds::CODE;
use crate::policy::windows::quiet_until;
use crate::sending::attempts::{Attempts, Retried};
use crate::sending::campaign::RUN_ENDED_DETAIL;
use crate::state::journey::SENDING_DELAY_MS_MAX;
use crate::state::orders::billing::PendingInstruction;
use crate::state::policy::contact_history::{MESSAGE, is_journey_subject};
use crate::state::sending::parking::Congestion;
use crate::state::{
    Contact, Customer, DeferredRequest, DeliveryState, JourneyInstance, Order, OrderState, WaitingMessage,
};
use playbook::base::hold::{HoldAttributes, Holds};
use playbook::base::origin::Origin;
use playbook::base::sort::SharedSort;
use playbook::channels::BILLING;
use playbook::contact_rules::OnQuiet;
use playbook::lawful::needs_consent;
use playbook::{Name, Playbook, Timestamp};

playbook::string_enum! {
    /// The reason why a message has not been sent yet.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum WaitReason {
        /// The gateway is unavailable. The message is retried automatically.
        GatewayDown = "gateway_down",
        /// The last attempt failed, and a retry is scheduled.
        Retry = "retry",
        /// The message was dispatched and has no result yet.
        InFlight = "in_hand",
        /// The gateway's queue is full.
        QueueFull = "queue_full",
        QuietHours = "quiet_hours",
        /// The message waits for the hour at which the customer is most responsive.
        BestHour = "best_hour",
        /// An earlier message in the channel, or an earlier billing instruction, must be sent first.
        InOrder = "in_order",
        /// A hold has paused sending.
        Held = CODE,
        /// A blocklist is stale, or could not be read.
        Blocklist = "blocklist",
        /// The run's deferred messages leave at its rate.
        RunRate = "run_rate",
        /// Another marketing question was sent in the channel too recently.
        QuestionGap = "question_gap",
    }
}

impl WaitReason {
    /// Whether the message waits only for its gateway.
    pub fn awaits_gateway(self) -> bool {
        matches!(self, WaitReason::GatewayDown | WaitReason::Retry | WaitReason::InFlight)
    }
}

/// Why a message was delayed without calling its gateway. The text is stored as the message's last error, so it must never
/// change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DelayReason {
    /// The gateway's circuit breaker is open.
    GatewayFailing,
    /// A dispatch queue was full.
    QueueFull,
    /// The channel had too many attempts in flight.
    ConcurrencyLimit,
    /// An earlier message has not been sent yet.
    InOrder,
    /// A blocklist is stale, or could not be read.
    Blocklist,
    /// The channel's `question_gap` has not passed.
    QuestionGap,
}

impl DelayReason {
    const ALL: [DelayReason; 6] = [
        DelayReason::GatewayFailing,
        DelayReason::QueueFull,
        DelayReason::ConcurrencyLimit,
        DelayReason::InOrder,
        DelayReason::Blocklist,
        DelayReason::QuestionGap,
    ];

    /// The human-readable, stored text, which [`DelayReason::parse`] parses.
    pub fn as_str(self) -> &'static str {
        match self {
            DelayReason::GatewayFailing => "the gateway has failed several times in a row",
            DelayReason::QueueFull => "too many messages wait for their gateways",
            DelayReason::ConcurrencyLimit => "it waited too long for capacity on its channel",
            DelayReason::Blocklist => "a blocklist is older than its max_age, or could not be read",
            DelayReason::InOrder => "an earlier message has not been sent yet",
            DelayReason::QuestionGap => "another question was sent too recently",
        }
    }

    /// Parses a message's last error. Returns `None` for an error from the gateway.
    pub fn parse(last_error: &str) -> Option<Self> {
        let reason = DelayReason::ALL.into_iter().find(|reason| reason.as_str() == last_error);
        reason.or_else(|| Congestion::from_name(last_error).map(DelayReason::from))
    }

    fn to_wait_reason(self) -> WaitReason {
        match self {
            DelayReason::GatewayFailing => WaitReason::GatewayDown,
            DelayReason::QueueFull | DelayReason::ConcurrencyLimit => WaitReason::QueueFull,
            DelayReason::InOrder => WaitReason::InOrder,
            DelayReason::Blocklist => WaitReason::Blocklist,
            DelayReason::QuestionGap => WaitReason::QuestionGap,
        }
    }
}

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
        let delay = message.last_error.as_deref().and_then(DelayReason::parse);
        let reason = match (message.state, delay) {
            (_, Some(delay @ (DelayReason::InOrder | DelayReason::Blocklist | DelayReason::QuestionGap))) => {
                delay.to_wait_reason()
            }
            (_, Some(delay)) if message.is_parked() => delay.to_wait_reason(),
            _ if message.attempts == 0 && message.next_at > now => WaitReason::QuietHours,
            (DeliveryState::InFlight, _) => WaitReason::InFlight,
            (_, Some(delay)) => delay.to_wait_reason(),
            _ if self.awaits_quiet_hours_end(contact, playbook, now) => WaitReason::QuietHours,
            _ if message.attempts > 0 && message.last_error.is_none() => WaitReason::InFlight,
            _ => WaitReason::Retry,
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
                message.attempts(),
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

    /// A deferred request waits for a blocklist, for quiet hours to end, for the best hour, or for its slot in a run.
    fn pending_request(
        &self,
        deferred: &DeferredRequest,
        playbook: &Playbook,
        now: Timestamp,
    ) -> PendingDispatch {
        let zone = self.zone(playbook, now);
        let is_quiet = playbook.quiet_hours.iter().any(|hours| quiet_until(hours, now, &zone).is_some());
        let has_run_rate = deferred.request.run.as_ref().is_some_and(|params| params.per_second > 0);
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
            reason: match is_quiet {
                _ if deferred.awaits_blocklist => WaitReason::Blocklist,
                true => WaitReason::QuietHours,
                false if deferred.message.is_some() => WaitReason::QuietHours,
                false if playbook.best_hour.is_none() && has_run_rate => WaitReason::RunRate,
                false => WaitReason::BestHour,
            },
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
                order.attempts(),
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
            queued.attempts(),
        );

        if ix > 0 {
            return PendingDispatch { reason: WaitReason::InOrder, ..pending };
        }
        pending
    }

    fn from_attempts(key: &str, channel: &str, purpose: &str, since: Timestamp, attempts: Attempts) -> Self {
        let reason = match attempts.last_error.as_deref() {
            Some(error) => DelayReason::parse(error).map_or(WaitReason::Retry, DelayReason::to_wait_reason),
            None => WaitReason::InFlight,
        };

        PendingDispatch {
            contact_id: Some(key.to_owned()),
            channel: channel.into(),
            purpose: Some(purpose.into()),
            offer: None,
            journey: None,
            run: None,
            origin: None,
            since,
            reason,
            attempts: attempts.count,
            next_at: attempts.next_at,
            give_up_at: attempts.give_up_at,
            last_error: attempts.last_error,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::DelayReason;

    /// Stored customers contain these texts.
    #[test]
    fn stored_delay_texts_never_change() {
        for (reason, stored) in [
            (DelayReason::GatewayFailing, "the gateway has failed several times in a row"),
            (DelayReason::QueueFull, "too many messages wait for their gateways"),
            (DelayReason::ConcurrencyLimit, "it waited too long for capacity on its channel"),
            (DelayReason::Blocklist, "a blocklist is older than its max_age, or could not be read"),
            (DelayReason::InOrder, "an earlier message has not been sent yet"),
            (DelayReason::QuestionGap, "another question was sent too recently"),
        ] {
            assert_eq!(reason.as_str(), stored);
            assert_eq!(DelayReason::parse(stored), Some(reason));
        }
        assert_eq!(DelayReason::parse("connection refused"), None);
    }
}
