//! A message or order whose channel is busy or down is parked: it makes no attempt, and takes a [`Place`] in the channel's backlog.
//!
//! The node unparks it when the channel has room. Its timer is only its expiry, so the customer's other work goes on. Billing
//! instructions have no place, and poll instead.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::sending::SendingMut;
use crate::sending::attempts::{Attempts, Retried};
use crate::sending::dispatch_report::DispatchResult;
use crate::sending::waiting::DelayReason;
use crate::state::sending::parking::{Congestion, Lane, Place};
use playbook::{Name, Timestamp};

/// The shortest time between two polls. Jitter may double it.
const POLL_INTERVAL_MS: i64 = 10_000;

impl Attempts {
    /// Returns whether it was parked.
    pub fn park_if_congested(&mut self, key: &str, channel: &Name, lane: Lane, turn: Turn<'_>) -> bool {
        let congestion = turn.channels.and_then(|channels| channels.congestion(channel, lane, self.count));
        congestion.inspect(|congestion| self.park(key, *congestion, turn)).is_some()
    }

    /// Parks it if the channel's queue has returned the attempt without making it.
    pub fn park_if_returned(&mut self, key: &str, result: &DispatchResult, turn: Turn<'_>) {
        if let Some(congestion) = result.congestion().filter(|_| turn.channels.is_some()) {
            self.park(key, congestion, turn);
        }
    }

    /// Makes it due, if it is parked.
    pub fn unpark(&mut self, now: Timestamp) {
        if let Some(congestion) = self.last_error.as_deref().and_then(Congestion::from_name) {
            self.last_error = Some(DelayReason::from(congestion).as_str().into());
            self.next_at = now;
        }
    }

    /// Waits longer for a result that the node still expects, so that a slow queue or store causes no doubt. Returns whether it does.
    pub fn await_result(&mut self, key: &str, turn: Turn<'_>) -> bool {
        let is_outstanding =
            self.count > 0 && turn.channels.is_some_and(|channels| channels.is_outstanding(key, self.count));
        if is_outstanding {
            self.next_at = next_poll(key, turn.now);
        }
        is_outstanding
    }

    fn park(&mut self, key: &str, congestion: Congestion, turn: Turn<'_>) {
        self.time_out();
        self.last_error = Some(congestion.as_str().into());
        self.next_at = self.give_up_at.unwrap_or_else(|| next_poll(key, turn.now));
    }
}

fn next_poll(key: &str, now: Timestamp) -> Timestamp {
    let jitter_ms = xxhash_rust::xxh3::xxh3_64(key.as_bytes()) % POLL_INTERVAL_MS as u64;
    now.plus_ms(POLL_INTERVAL_MS + jitter_ms as i64)
}

impl DispatchResult {
    /// The congestion that kept the attempt from its gateway.
    pub fn congestion(&self) -> Option<Congestion> {
        let DispatchResult::NotSent { reason, .. } = self else { return None };
        match DelayReason::parse(reason)? {
            DelayReason::GatewayFailing => Some(Congestion::Down),
            DelayReason::QueueFull | DelayReason::ConcurrencyLimit => Some(Congestion::Busy),
            _ => None,
        }
    }
}

impl From<Congestion> for DelayReason {
    fn from(congestion: Congestion) -> Self {
        match congestion {
            Congestion::Busy => DelayReason::QueueFull,
            Congestion::Down => DelayReason::GatewayFailing,
        }
    }
}

impl SendingMut<'_> {
    /// Returns whether the message was parked.
    pub(crate) fn park_if_congested(&mut self, contact_id: &str, turn: Turn<'_>) -> bool {
        let Some(contact) = self.contacts.get(contact_id) else { return false };
        let channel = Name::clone(&contact.channel);
        let lane = Lane::of_purpose(&contact.purpose);

        let Some(message) = self.outbox_mut().message_mut(contact_id) else { return false };
        message.update_attempts(|attempts| attempts.park_if_congested(contact_id, &channel, lane, turn))
    }

    pub(crate) fn unpark_messages(&mut self, place: &Place, now: Timestamp, effects: &mut Effects) {
        let parked =
            self.outbox.waiting().filter(|message| message.place(&self.contacts).as_ref() == Some(place));
        for contact_id in Vec::from_iter(parked.map(|message| message.contact_id.clone())) {
            self.unpark(&contact_id, now);
            effects.changed = true;
        }
    }

    pub(crate) fn unpark(&mut self, contact_id: &str, now: Timestamp) {
        if let Some(message) = self.outbox_mut().message_mut(contact_id) {
            message.update_attempts(|attempts| attempts.unpark(now));
        }
    }
}
