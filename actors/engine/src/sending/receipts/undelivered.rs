//! A message that its gateway has accepted can still fail by a receipt. It is then listed as unsent, or sent again as a new contact.
//!
//! WhatsApp, for example, accepts every request of an unpaid account, and reports the failure afterwards.

use crate::inputs::{Response, Turn};
use crate::policy::clearance::arrival_deadline;
use crate::sending::SendingMut;
use crate::state::sending::outbox::sent::SentMessage;
use crate::state::{
    Contact, ContactState, Customer, DeferredRequest, NotSentCode, UnsentMessage, WaitReason,
};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::base::version::ClusterVersion;
use playbook::http_channel::RETRY;
use playbook::{Destination, Timestamp};

/// Each retry waits this many times as long as the one before. By default, the sixth and last comes after half a day.
const BACKOFF_FACTOR: i64 = 4;
/// Longer than all retries of one message take.
const RETRIES_SPAN_MS: i64 = 3 * DAY_MS;
/// A gateway that counts in minutes gives up a little before its deadline.
const DEADLINE_SLACK_MS: i64 = 2 * MINUTE_MS;

impl Response {
    /// Whether it blames the channel, and not the recipient.
    pub fn asks_for_retry(&self) -> bool {
        self.kind == ResponseKind::Failed && self.reason.as_deref() == Some(RETRY)
    }
}

impl SendingMut<'_> {
    /// Takes a message from the queue, because its gateway has accepted it. A file reports no receipts, so its messages are not kept.
    pub(in crate::sending) fn await_receipt(&mut self, contact_id: &str, turn: Turn<'_>) {
        let playbook = &turn.active.playbook;
        let Some(message) = self.outbox_mut().take(contact_id) else { return };
        let Some(contact) = self.contacts.get(contact_id).filter(|contact| !contact.has_arrived()) else {
            return;
        };
        let destination = playbook.adapter(&contact.channel).and_then(|adapter| adapter.destination.as_ref());
        if turn.version < ClusterVersion::V7 || matches!(destination, None | Some(Destination::File { .. })) {
            return;
        }

        let deadline = arrival_deadline(contact, self, playbook, turn.now);
        let quiet_at = Some(deadline).filter(|deadline| *deadline < contact.expires_at);
        let entry =
            UnsentMessage::from_message(message, contact, NotSentCode::Undelivered, String::new(), turn.now);
        self.outbox_mut()
            .sent
            .push(SentMessage { entry: UnsentMessage { doubtful: false, ..entry }, quiet_at });
    }

    /// Acts on a new receipt of this contact. A message is taken only once, so a repeated receipt causes no second retry.
    pub(in crate::sending) fn settle_sent(&mut self, contact: &Contact, receipt: &Response, turn: Turn<'_>) {
        // The receipt has overtaken the gateway's response.
        if receipt.asks_for_retry() && turn.version >= ClusterVersion::V7 {
            self.await_receipt(&contact.id, turn);
        }

        let state = contact.state(turn.now);
        if state == ContactState::Sent || !self.outbox.sent.contains(&contact.id) {
            return;
        }
        let Some(sent) = self.outbox_mut().sent.take(&contact.id) else { return };
        if !matches!(state, ContactState::Failed | ContactState::Expired) {
            return;
        }

        let retry = self.plan_retry(contact, receipt, sent.quiet_at, turn).filter(|_| !self.outbox.is_full());
        match retry.zip(self.request_again(&sent.entry, turn)) {
            Some(((next_at, reason), request)) => {
                let give_up_at = next_at.plus_ms(request.give_up_at.since_ms(turn.now));
                self.outbox_mut()
                    .defer(DeferredRequest { next_at, give_up_at, ..request }.with_reason(reason));
            }
            None => {
                let detail = format!("the gateway accepted it, and then reported it as {}", state.as_str());
                self.outbox_mut().push_unsent(UnsentMessage { detail, at: turn.now, ..sent.entry });
            }
        }
    }
}

impl Customer {
    /// When and why a failed message is sent again, if it is.
    fn plan_retry(
        &self,
        contact: &Contact,
        receipt: &Response,
        quiet_at: Option<Timestamp>,
        turn: Turn<'_>,
    ) -> Option<(Timestamp, WaitReason)> {
        let is_earlier_try = |other: &&Contact| {
            other.id != contact.id
                && (&other.offer, &other.channel, &other.origin)
                    == (&contact.offer, &contact.channel, &contact.origin)
                && turn.now.since_ms(other.reserved_at) < RETRIES_SPAN_MS
                && matches!(other.state(turn.now), ContactState::Failed | ContactState::Expired)
        };
        let earlier = Vec::from_iter(self.contacts.iter().filter(is_earlier_try));

        if receipt.asks_for_retry() {
            let adapter = turn.active.playbook.adapter(&contact.channel)?;
            let factor = BACKOFF_FACTOR.checked_pow(earlier.len().try_into().ok()?)?;
            let delay_ms = adapter.retry_first_ms.checked_mul(factor)?;
            return (delay_ms < adapter.give_up_after_ms)
                .then(|| (turn.now.plus_ms(delay_ms), WaitReason::Retry));
        }

        // Some gateways have no status for an expiry. Only once, because a phone may be off for good.
        let quiet_at = quiet_at?;
        let since_deadline_ms = turn.now.since_ms(quiet_at);
        let is_at_deadline = since_deadline_ms >= -DEADLINE_SLACK_MS
            && (receipt.kind == ResponseKind::Expired || since_deadline_ms <= DEADLINE_SLACK_MS);
        let is_first =
            earlier.iter().all(|other| other.sent_at.is_none() || !other.has_received(receipt.kind));
        (is_at_deadline && is_first).then(|| (quiet_at.max(turn.now), WaitReason::QuietHours))
    }
}
