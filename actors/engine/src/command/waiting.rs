//! Lists pending messages and why each is waiting.
//!
//! Reads only the stored customer. The node knows whether a gateway is down, and reports that in place of [`WaitReason::Retry`].

use crate::command::campaign::RUN_ENDED_DETAIL;
use crate::command::orders::ORDER;
use crate::customer::Customer;
use crate::customer::billing::PendingInstruction;
use crate::customer::contact_history::{Contact, MESSAGE};
use crate::customer::orders::{Order, OrderState};
use crate::customer::outbox::{Deferred, DeliveryState, WaitingMessage};
use crate::decision::clearance::may_send;
use crate::decision::holds::CODE;
use crate::decision::windows::quiet_until;
use playbook::Playbook;
use playbook::base::hold::{HoldMarks, Holds};
use playbook::base::origin::Origin;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::channels::BILLING;
use playbook::contact_rules::OnQuiet;
use playbook::lawful::needs_consent;

playbook::word_enum! {
    /// Why a message has not left.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum WaitReason {
        /// Its gateway takes no messages; it is tried again by itself.
        GatewayDown = "gateway_down",
        /// Its last attempt failed; the next one has its time.
        Retry = "retry",
        /// It was passed to its gateway, and has no result yet.
        InFlight = "in_hand",
        /// More messages wait for the gateway than there is room for.
        QueueFull = "queue_full",
        QuietHours = "quiet_hours",
        /// It leaves at the hour at which the customer looks at messages.
        BestHour = "best_hour",
        /// Another one comes before it: a message in its channel, or an instruction to billing.
        InOrder = "in_order",
        /// Somebody stopped the sending.
        Held = CODE,
        /// A blocklist is stale, or could not be read.
        Blocklist = "blocklist",
    }
}

impl WaitReason {
    /// Whether it leaves as soon as its gateway takes it.
    pub fn is_up_to_gateway(self) -> bool {
        matches!(self, WaitReason::GatewayDown | WaitReason::Retry | WaitReason::InFlight)
    }
}

/// Why a message was delayed without calling its gateway. The text is stored as the message's last error, so it must never
/// change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeptBack {
    /// The gateway is left alone for a while.
    GatewayFails,
    /// There was no room in a queue.
    QueueFull,
    /// Too many attempts of the channel were under way.
    NoFreePlace,
    /// A message that comes before it has not left.
    InOrder,
    /// A blocklist is stale, or could not be read.
    Blocklist,
}

impl KeptBack {
    const ALL: [KeptBack; 5] = [
        KeptBack::GatewayFails,
        KeptBack::QueueFull,
        KeptBack::NoFreePlace,
        KeptBack::InOrder,
        KeptBack::Blocklist,
    ];

    /// For people, and for [`KeptBack::of`].
    pub fn sentence(self) -> &'static str {
        match self {
            KeptBack::GatewayFails => "the gateway has failed several times in a row",
            KeptBack::QueueFull => "too many messages wait for their gateways",
            KeptBack::NoFreePlace => "it waited too long for capacity on its channel",
            KeptBack::Blocklist => "a blocklist is older than its max_age, or could not be read",
            KeptBack::InOrder => "an earlier message has not been sent yet",
        }
    }

    /// What a message's last error says; `None`: it is the gateway's.
    pub fn of(last_error: &str) -> Option<Self> {
        KeptBack::ALL.into_iter().find(|one| one.sentence() == last_error)
    }

    fn reason(self) -> WaitReason {
        match self {
            KeptBack::GatewayFails => WaitReason::GatewayDown,
            KeptBack::QueueFull | KeptBack::NoFreePlace => WaitReason::QueueFull,
            KeptBack::InOrder => WaitReason::InOrder,
            KeptBack::Blocklist => WaitReason::Blocklist,
        }
    }
}

/// Something that waits to leave.
#[derive(Clone, Debug, PartialEq)]
pub struct PendingDispatch {
    /// Its contact, or the key of an order or an instruction to billing; `None`: a question that is decided again has none yet.
    pub contact_id: Option<String>,
    pub channel: Name,
    /// What for; `None`: whatever is best then.
    pub purpose: Option<Name>,
    /// The offer; `None`: it is chosen when the message may leave, or a journey writes without one.
    pub offer: Option<Name>,
    /// The journey that writes, or that offers this.
    pub journey: Option<Name>,
    /// The campaign run that decided or deferred it.
    pub run: Option<Name>,
    /// `None` for orders, instructions to billing and contacts of earlier releases.
    pub origin: Option<Origin>,
    /// When it was decided.
    pub since: Timestamp,
    pub reason: WaitReason,
    /// How often it was handed to its gateway.
    pub attempts: u32,
    /// When it is tried, or decided, again.
    pub next_at: Timestamp,
    /// It is given up at this; `None`: never.
    pub give_up_at: Option<Timestamp>,
    pub last_error: Option<Name>,
}

impl Customer {
    /// Everything that waits to leave to this customer, or to billing for it, in the order in which it was decided.
    pub fn pending_dispatches(&self, playbook: &Playbook, now: Timestamp) -> Vec<PendingDispatch> {
        let messages = self.outbox.waiting().filter_map(|message| {
            // A message without its contact, or with a receipt, is dropped when it is next due.
            let contact = self.contacts.get(&message.contact_id).filter(|one| one.sent_at.is_none())?;
            Some(self.pending_message(message, contact, playbook, now))
        });
        let questions = self.outbox.deferred().map(|deferred| self.pending_request(deferred, playbook, now));
        let instructions = self.billing.waiting().iter().enumerate().map(PendingDispatch::of_instruction);
        let orders = self.orders().all().iter().filter(|order| order.state == OrderState::Waiting);
        let orders = orders.map(PendingDispatch::of_order);
        let mut pending: Vec<PendingDispatch> =
            messages.chain(questions).chain(instructions).chain(orders).collect();
        pending.shared_sort_by_key(|one| one.since);
        pending
    }

    fn pending_message(
        &self,
        message: &WaitingMessage,
        contact: &Contact,
        playbook: &Playbook,
        now: Timestamp,
    ) -> PendingDispatch {
        let kept_back = message.last_error.as_deref().and_then(KeptBack::of);
        let reason = match (message.standing, kept_back) {
            (_, Some(kept_back @ (KeptBack::InOrder | KeptBack::Blocklist))) => kept_back.reason(),
            _ if message.attempts == 0 && message.next_at > now => WaitReason::QuietHours,
            (DeliveryState::InFlight, _) => WaitReason::InFlight,
            (_, Some(kept_back)) => kept_back.reason(),
            _ if self.rests(contact, playbook, now) => WaitReason::QuietHours,
            _ if message.attempts > 0 && message.last_error.is_none() => WaitReason::InFlight,
            _ => WaitReason::Retry,
        };
        let writes = *contact.kind == *MESSAGE;
        let about = Some(Name::clone(&contact.offer));
        let (offer, journey) = match writes {
            true => (None, about),
            false => (about, self.journeys.offering(&contact.offer).map(|one| Name::clone(&one.journey))),
        };
        PendingDispatch {
            contact_id: Some(message.contact_id.clone()),
            channel: Name::clone(&contact.channel),
            purpose: Some(Name::clone(&contact.purpose)),
            offer,
            journey,
            run: message.run().cloned(),
            origin: contact.origin.clone(),
            since: contact.reserved_at,
            reason,
            attempts: message.attempts,
            next_at: message.next_at,
            give_up_at: Some(message.give_up_at),
            last_error: message.last_error.clone(),
        }
    }

    /// Whether quiet hours alone speak against sending it now.
    pub(super) fn rests(&self, contact: &Contact, playbook: &Playbook, now: Timestamp) -> bool {
        let objections = may_send(contact, self, playbook, now);
        !objections.is_empty() && objections.iter().all(|one| one.on_hit == Some(OnQuiet::Defer))
    }

    /// A question waits for the end of quiet hours, or for the best hour where none are now.
    fn pending_request(&self, deferred: &Deferred, playbook: &Playbook, now: Timestamp) -> PendingDispatch {
        let zone = self.zone(playbook, now);
        let is_quiet = playbook.quiet_hours.iter().any(|hours| quiet_until(hours, now, &zone).is_some());
        PendingDispatch {
            contact_id: None,
            channel: Name::clone(&deferred.question.channel),
            purpose: deferred.question.purpose.clone(),
            offer: None,
            journey: None,
            run: deferred.question.run.as_ref().map(|terms| Name::clone(&terms.run)),
            origin: Some(deferred.question.origin()),
            since: deferred.since,
            reason: match is_quiet {
                _ if deferred.awaits_blocklist => WaitReason::Blocklist,
                true => WaitReason::QuietHours,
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
    pub fn held_by(self, holds: &Holds, playbook: &Playbook) -> Self {
        if *self.channel == *BILLING || self.purpose.as_deref() == Some(ORDER) {
            return self;
        }
        let about = self.offer.as_ref().and_then(|offer| playbook.offer(offer));
        let marks = HoldMarks {
            channel: Name::clone(&self.channel),
            offer: self.offer.clone(),
            campaign: about.and_then(|offer| offer.campaign()).cloned(),
            journeys: self.journey.iter().cloned().collect(),
            run: self.run.clone(),
            needs_consent: self.purpose.as_deref().is_some_and(needs_consent),
            customer: Vec::new(),
        };
        let deadline = self.run.as_ref().and_then(|run| holds.deadline(run));
        match holds.against(&marks) {
            Some(hold) => PendingDispatch {
                reason: WaitReason::Held,
                last_error: Some(hold.description().into()),
                ..self
            },
            None if self.contact_id.is_none() && deadline.is_some_and(|one| one.at <= self.next_at) => {
                PendingDispatch { last_error: Some(RUN_ENDED_DETAIL.into()), ..self }
            }
            None => self,
        }
    }

    fn of_order(order: &Order) -> Self {
        let kept_back = order.reason.as_deref().and_then(KeptBack::of);
        let reason = match &order.reason {
            None => WaitReason::InFlight,
            Some(_) => kept_back.map_or(WaitReason::Retry, KeptBack::reason),
        };
        PendingDispatch {
            contact_id: Some(order.key.to_string()),
            channel: Name::clone(&order.channel),
            purpose: Some(ORDER.into()),
            offer: order.offer.clone(),
            journey: order.journey.as_ref().map(|way| Name::clone(&way.journey)),
            run: None,
            origin: None,
            since: order.made_at,
            reason,
            attempts: order.attempts,
            next_at: order.next_at.unwrap_or(order.give_up_at),
            give_up_at: Some(order.give_up_at),
            last_error: order.reason.clone(),
        }
    }

    fn of_instruction((place, pending): (usize, &PendingInstruction)) -> Self {
        let kept_back = pending.last_error.as_deref().and_then(KeptBack::of);
        let reason = match (place, &pending.last_error) {
            (0, None) => WaitReason::InFlight,
            (0, Some(_)) => kept_back.map_or(WaitReason::Retry, KeptBack::reason),
            _ => WaitReason::InOrder,
        };
        PendingDispatch {
            contact_id: Some(pending.instruction.key()),
            channel: BILLING.into(),
            purpose: Some(BILLING.into()),
            offer: None,
            journey: None,
            run: None,
            origin: None,
            since: pending.instruction.entry.at(),
            reason,
            attempts: pending.attempts,
            next_at: pending.next_at,
            give_up_at: None,
            last_error: pending.last_error.clone(),
        }
    }
}
