//! What merges and unmerges ask about instances: how far each has come, and which messages are its own.

use super::queued::{Sender, deferred_sender};
use crate::inputs::Turn;
use crate::state::profile::merges::{InstanceProgress, SendProgress};
use crate::state::{Customer, DeferredRequest, JourneyInstance, JourneyRef, WaitingMessage};

/// The prefix of the saved fields that steps add to an event's own.
const ORDER_FIELD_PREFIX: &str = "order.";

impl Customer {
    pub(crate) fn progress(&self, instance: &JourneyInstance) -> InstanceProgress {
        let own = [JourneyRef::from(instance)];
        let waiting = self.outbox.waiting().filter(|message| self.is_message_of(message, &own));
        let has_deferred = self.outbox.deferred().any(|deferred| self.is_request_of(deferred, &own));
        let deferred = (has_deferred || instance.next_attempt_at.is_some()).then_some(SendProgress::Deferred);

        let sending = waiting.map(WaitingMessage::progress).chain(deferred).min();
        InstanceProgress { step_count: instance.step_count, sending: sending.unwrap_or(SendProgress::Sent) }
    }

    /// Whether this customer has finished the journey with the same key, and `reentry` forbids going through both.
    pub(crate) fn has_finished_like(&self, instance: &JourneyInstance, turn: Turn<'_>) -> bool {
        let Some(past) = self.journeys.last_like(instance).filter(|past| past.has_finished()) else {
            return false;
        };
        let active = turn.active.playbook.journeys.get(&instance.journey);
        let Some(journey) = active.or_else(|| turn.active.journey(&instance.journey, &instance.version))
        else {
            return false;
        };

        let first = past.entered_at.min(instance.entered_at);
        let second = past.entered_at.max(instance.entered_at);
        !self.may_reenter(journey, first, Turn { now: second, ..turn })
    }

    pub(crate) fn is_message_of(&self, message: &WaitingMessage, instances: &[JourneyRef]) -> bool {
        self.waiting_sender(message).is_some_and(|sender| self.is_any_of(&sender, instances))
    }

    pub(crate) fn is_request_of(&self, deferred: &DeferredRequest, instances: &[JourneyRef]) -> bool {
        deferred_sender(deferred).is_some_and(|sender| self.is_any_of(&sender, instances))
    }

    /// The instances that run, or have ended with a message still unsent.
    pub(crate) fn active_instances(&self) -> Vec<JourneyRef> {
        let waiting = self.outbox.waiting().filter_map(|message| self.waiting_sender(message));
        let senders = waiting.chain(self.outbox.deferred().filter_map(deferred_sender));
        let ended = senders
            .filter_map(|sender| sender.instance)
            .filter(|sender| self.journeys.find(sender).is_none());
        self.journeys.running().map(JourneyRef::from).chain(ended.cloned()).collect()
    }

    fn is_any_of(&self, sender: &Sender<'_>, instances: &[JourneyRef]) -> bool {
        match sender.instance {
            Some(instance) => instances.contains(instance),
            None => {
                let mut running = instances.iter().filter_map(|instance| self.journeys.find(instance));
                running.any(|instance| self.is_sent_by(sender, instance))
            }
        }
    }
}

impl JourneyInstance {
    pub(crate) fn has_same_data(&self, other: &JourneyInstance) -> bool {
        let is_within = |first: &JourneyInstance, second: &JourneyInstance| {
            first
                .event
                .iter()
                .all(|field| field.0.starts_with(ORDER_FIELD_PREFIX) || second.event.contains(field))
        };
        is_within(self, other) && is_within(other, self)
    }
}

impl WaitingMessage {
    pub(crate) fn progress(&self) -> SendProgress {
        if self.is_doubtful() {
            SendProgress::MaybeSent
        } else if self.attempts > 0 {
            SendProgress::Attempted
        } else {
            SendProgress::Queued
        }
    }
}
