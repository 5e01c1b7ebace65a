//! A message or order whose channel is busy or down is parked: it makes no attempt, and takes a [`Place`] in the channel's backlog.
//!
//! The node unparks it when the channel has room. Its timer is only its expiry, so the customer's other work goes on. Billing
//! instructions have no place, and poll instead.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::sending::SendingMut;
use crate::state::sending::parking::{Admission, Lane, Place, ProbeGroup};
use crate::state::{Attempts, Retried, Wait, WaitReason};
use playbook::{Name, Timestamp};

/// The shortest time between two polls. Jitter may double it.
const POLL_INTERVAL_MS: i64 = 10_000;

impl Attempts {
    /// Parks it unless its channel admits an attempt. It belongs to `group` until it has failed.
    pub fn admit(
        &mut self,
        key: &str,
        channel: &Name,
        lane: Lane,
        group: ProbeGroup,
        turn: Turn<'_>,
    ) -> Option<Admission> {
        let group = self.probe_group(group);
        let Some(channels) = turn.channels else {
            return Some(Admission { group, is_probe: false, is_backlog: false });
        };
        channels.admit(channel, lane, group).inspect_err(|congestion| self.park(key, *congestion, turn)).ok()
    }

    /// Makes it due, if it is parked.
    pub fn unpark(&mut self, now: Timestamp) {
        if self.status.wait.is_parked() {
            self.wait(self.status.wait.reason, now);
        }
    }

    /// Waits longer for a result that the node still expects, so that a slow queue or store causes no doubt. Returns whether it does.
    pub fn await_result(&mut self, key: &str, turn: Turn<'_>) -> bool {
        let is_outstanding =
            self.count > 0 && turn.channels.is_some_and(|channels| channels.is_outstanding(key, self.count));
        if is_outstanding {
            self.await_gateway(next_poll(key, turn.now));
        }
        is_outstanding
    }

    pub fn park(&mut self, key: &str, congestion: WaitReason, turn: Turn<'_>) {
        self.time_out();
        self.status.wait = Wait::parked(congestion);
        self.next_at = self.give_up_at.unwrap_or_else(|| next_poll(key, turn.now));
    }
}

fn next_poll(key: &str, now: Timestamp) -> Timestamp {
    let jitter_ms = xxhash_rust::xxh3::xxh3_64(key.as_bytes()) % POLL_INTERVAL_MS as u64;
    now.plus_ms(POLL_INTERVAL_MS + jitter_ms as i64)
}

impl SendingMut<'_> {
    /// Parks the message unless its channel admits an attempt.
    pub(crate) fn admit_message(&mut self, contact_id: &str, turn: Turn<'_>) -> Option<Admission> {
        let contact = self.contacts.get(contact_id)?;
        let channel = Name::clone(&contact.channel);
        let lane = Lane::of_purpose(&contact.purpose);
        let group = ProbeGroup::of_contact(contact);

        let message = self.outbox_mut().message_mut(contact_id)?;
        message.update_attempts(|attempts| attempts.admit(contact_id, &channel, lane, group, turn))
    }

    pub(crate) fn unpark_messages(&mut self, place: &Place, turn: Turn<'_>, effects: &mut Effects) {
        let parked = self
            .outbox
            .waiting()
            .filter(|message| message.place(&self.contacts).is_some_and(|(own, _)| own == *place));
        for contact_id in Vec::from_iter(parked.map(|message| message.contact_id.clone())) {
            self.unpark(&contact_id, turn);
            effects.changed = true;
        }
    }

    pub(crate) fn unpark(&mut self, contact_id: &str, turn: Turn<'_>) {
        if let Some(message) = self.outbox_mut().message_mut(contact_id) {
            message.update_attempts(|attempts| attempts.unpark(turn.now));
        }
    }
}
