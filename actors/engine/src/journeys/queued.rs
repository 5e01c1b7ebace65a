//! Synchronises an instance with its queued messages: it waits for them, and cancels those that are obsolete.
//!
//! The outbox is inspected at the end of a turn, so it does not matter how a message left it, or how often it was rerouted.

use super::message::message_key;
use super::steps::NextStep;
use crate::effects::Effects;
use crate::inputs::Turn;
use crate::journeys::JourneysMut;
use crate::state::{
    Customer, DeferredRequest, DeliveryState, JourneyInstance, JourneyRef, MessageStepRef, NotSentCode,
    WaitingMessage,
};
use playbook::base::origin::Origin;
use playbook::journeys::{Action, WaitCondition};
use playbook::{Journey, Name, Timestamp};

pub(super) const TOO_LATE_DETAIL: &str = "the date that it was to precede has passed";
/// How far back to look for the step that queued a message: the length of the longest journey.
const STEPS_BACK_MAX: usize = 64;

/// The fields of a queued or deferred message that identify the instance that sends it.
pub(super) struct Sender<'a> {
    pub journey: &'a Name,
    /// Set for a message step, from release 0.3.
    pub instance: Option<&'a JourneyRef>,
    /// Set for an offer step, from release 0.3.
    offer_key: Option<u64>,
    contact_id: Option<&'a str>,
}

/// The state of an instance's unsent message.
#[derive(Clone, Copy)]
pub(super) struct QueuedMessage {
    pub next_at: Timestamp,
    /// False while its first attempt is in flight.
    is_delayed: bool,
}

impl JourneysMut<'_> {
    /// Blocks or resumes the instances that send messages. Returns whether one took a step, which may have queued more.
    pub(crate) fn follow_queued_messages(&mut self, turn: Turn<'_>, effects: &mut Effects) -> bool {
        let was_blocked = self.journeys.running().any(|instance| instance.sending.is_blocked());
        if !was_blocked && self.journeys.running().all(|instance| self.queued_message(instance).is_none()) {
            return false;
        }

        let fact_count = effects.facts.len();
        self.advance_each_instance(turn, effects, |customer, instance, journey, action| {
            customer.follow_queued_message(instance, journey, action, turn)
        });
        self.advance_journeys(turn, effects);
        if was_blocked {
            self.send_journey_offers(turn, effects);
        }
        effects.facts.len() != fact_count
    }

    /// Abandons the selected messages of journeys, and returns their number.
    pub(super) fn cancel_journey_messages(
        &mut self,
        is_selected: &dyn Fn(&Customer, &Sender<'_>) -> bool,
        code: NotSentCode<'_>,
        detail: &str,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> usize {
        let customer = &*self;
        let is_match = |sender: Sender<'_>| is_selected(customer, &sender);
        let waiting = customer
            .outbox
            .waiting()
            .filter(|message| customer.waiting_sender(message).is_some_and(is_match));
        let contact_ids = Vec::from_iter(waiting.map(|message| message.contact_id.clone()));
        let deferred =
            customer.outbox.deferred().filter(|deferred| deferred_sender(deferred).is_some_and(is_match));
        let requests = Vec::from_iter(deferred.cloned());
        let is_cancelled = |deferred: &DeferredRequest| requests.contains(deferred);
        self.as_sending().cancel_messages(&contact_ids, &is_cancelled, code, detail, turn, effects);
        contact_ids.len() + requests.len()
    }

    /// Cancels the messages that have missed the date of `wait.before`.
    pub(crate) fn cancel_late_messages(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        let is_late =
            |instance: &&JourneyInstance| instance.sending.message_deadline.is_some_and(|at| at <= turn.now);
        for instance in Vec::from_iter(self.journeys.running().filter(is_late).cloned()) {
            let is_own = |customer: &Customer, sender: &Sender<'_>| customer.is_sent_by(sender, &instance);
            self.cancel_journey_messages(&is_own, NotSentCode::TooLate, TOO_LATE_DETAIL, turn, effects);
        }
    }
}

impl Customer {
    /// `None` if the instance need not wait for a message. An attempt whose result was lost counts as sent.
    pub(super) fn queued_message(&self, instance: &JourneyInstance) -> Option<QueuedMessage> {
        let is_own = |sender: Sender<'_>| self.is_sent_by(&sender, instance);
        let waiting = self
            .outbox
            .waiting()
            .filter(|message| message.state != DeliveryState::Doubtful || message.description().is_some())
            .filter(|message| self.waiting_sender(message).is_some_and(is_own))
            .map(|message| QueuedMessage {
                next_at: message.next_at,
                is_delayed: message.attempts == 0 || message.description().is_some(),
            });
        let deferred = self
            .outbox
            .deferred()
            .filter(|deferred| deferred_sender(deferred).is_some_and(is_own))
            .map(|deferred| QueuedMessage { next_at: deferred.next_at, is_delayed: true });
        waiting.chain(deferred).min_by_key(|queued| queued.next_at)
    }

    /// The contact of the instance's message in the outbox. A deferred message has none yet.
    pub(super) fn queued_contact_id(&self, instance: &JourneyInstance) -> Option<&str> {
        let senders = self.outbox.waiting().filter_map(|message| self.waiting_sender(message));
        senders.filter(|sender| self.is_sent_by(sender, instance)).last()?.contact_id
    }

    pub(super) fn is_sent_by(&self, sender: &Sender<'_>, instance: &JourneyInstance) -> bool {
        if *sender.journey != instance.journey {
            return false;
        }
        let mut step_counts = (1..=instance.step_count).rev().take(STEPS_BACK_MAX);
        let has_id =
            |count: u32| sender.contact_id == Some(self.message_id(&message_key(instance, count)).as_str());
        match (sender.instance, sender.offer_key) {
            (Some(journey_ref), _) => *journey_ref == JourneyRef::from(instance),
            (None, Some(key)) => {
                step_counts.any(|count| self.ids().any(|id| offer_key(id.as_str(), instance, count) == key))
            }
            (None, None) => instance.key.is_none() || step_counts.any(has_id),
        }
    }

    /// Blocks a sending step while an earlier message is unsent. Suspends a timer while that message is delayed, and then restarts it.
    fn follow_queued_message(
        &self,
        instance: &mut JourneyInstance,
        journey: &Journey,
        action: &Action,
        turn: Turn<'_>,
    ) -> NextStep {
        if let Action::Message(step) = action
            && let Some(question) = &step.question
            && instance.question.is_some()
        {
            return self.follow_question(instance, step, question, turn);
        }

        let was_blocked = instance.sending.is_blocked();
        let wants_to_send = instance.next_attempt_at.is_some();
        let may_block = match action {
            Action::Message(_) => was_blocked,
            Action::Offer(step) => wants_to_send || step.ignore.counts_from_sending && !instance.is_capped,
            Action::Wait(wait) => {
                wait.timeout_ms.is_some() || matches!(wait.condition, WaitCondition::Duration { .. })
            }
            _ => false,
        };
        let blocks =
            |queued: &QueuedMessage| may_block && (was_blocked || wants_to_send || queued.is_delayed);
        instance.sending.blocked_until =
            self.queued_message(instance).filter(blocks).map(|queued| queued.next_at);
        if instance.sending.is_blocked() == was_blocked {
            return NextStep::Stay;
        }
        match action {
            Action::Message(_) => NextStep::Run,
            Action::Wait(wait) => {
                instance.since = turn.now;
                self.evaluate_wait(instance, journey, wait, turn)
            }
            Action::Offer(step) if step.ignore.counts_from_sending => {
                instance.due_at = was_blocked.then(|| turn.now.plus_ms(step.ignore.after_ms));
                if !wants_to_send {
                    instance.since = turn.now;
                }
                NextStep::Stay
            }
            _ => NextStep::Stay,
        }
    }

    pub(super) fn waiting_sender<'a>(&'a self, message: &'a WaitingMessage) -> Option<Sender<'a>> {
        let contact = self.contacts.get(&message.contact_id).filter(|contact| contact.sent_at.is_none())?;
        let step = self.outbox.draft(&message.contact_id).and_then(|draft| draft.step.as_ref());
        let offer_key = message.request.as_ref().and_then(|request| request.contact_key);
        let sender = Sender::new(contact.origin.as_ref()?, step, offer_key)?;
        Some(Sender { contact_id: Some(message.contact_id.as_str()), ..sender })
    }
}

impl<'a> Sender<'a> {
    fn new(origin: &'a Origin, step: Option<&'a MessageStepRef>, offer_key: Option<u64>) -> Option<Self> {
        let (journey, _) = origin.step()?;
        Some(Sender {
            journey,
            instance: step.and_then(|step| step.instance.as_ref()),
            offer_key,
            contact_id: None,
        })
    }
}

/// The contact key of an offer step's request, which stays with it when it is deferred or rerouted.
pub(super) fn offer_key(customer_id: &str, instance: &JourneyInstance, step_count: u32) -> u64 {
    xxhash_rust::xxh3::xxh3_64(format!("{customer_id}\n{}", message_key(instance, step_count)).as_bytes())
}

pub(super) fn deferred_sender(deferred: &DeferredRequest) -> Option<Sender<'_>> {
    let step = deferred.message.as_ref().and_then(|message| message.step.as_ref());
    Sender::new(deferred.request.explicit_origin.as_deref()?, step, deferred.request.contact_key)
}
