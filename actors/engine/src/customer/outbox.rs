//! A customer's queued messages, deferred decision requests and abandoned messages.
//!
//! The contact holds the cap slot; the outbox holds the content and the retry state. The next attempt is scheduled before each
//! dispatch, so a missing reply loses nothing. A deferred request holds no slot, because it is decided again. For sending, see
//! [`crate::command::send_and_retry`]; for re-rendering, see `drafts`.

pub(crate) mod drafts;

use crate::customer::section::Section;
use drafts::OutboxWithDrafts;
use playbook::Adapter;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::limits::{AWAITED_ANSWERS_MAX, OUTBOX_MAX, UNSENT_KEPT_MS, UNSENT_MAX};
use playbook::base::origin::Origin;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use serde::{Deserialize, Serialize};

/// A customer's messages on their way out.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Outbox {
    waiting: Vec<WaitingMessage>,
    deferred: Vec<Deferred>,
    unsent: Vec<UnsentMessage>,
    /// Sorted by deadline.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    awaited: Vec<AwaitedAnswer>,
}

/// The open response window of a sent message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AwaitedAnswer {
    pub contact_id: String,
    /// From then on the message counts as ignored.
    pub until: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WaitingMessage {
    /// Also the idempotency key.
    pub contact_id: String,
    /// What the channel shows.
    pub content: Value,
    /// What an agent can say.
    pub script: String,
    pub attempts: u32,
    /// When the next attempt is due.
    pub next_at: Timestamp,
    /// It is not sent at or after this.
    pub give_up_at: Timestamp,
    /// What became of the attempts so far.
    pub standing: DeliveryState,
    pub last_error: Option<Name>,
    /// The request to decide again; `None`: the message is sent as it is.
    pub question: Option<Box<DecisionRequest>>,
    /// Fallback channels, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<Name>,
}

/// What is known of a message's attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeliveryState {
    /// It was certainly not sent.
    NotSent,
    /// One attempt is under way; those before were certainly not sent.
    #[serde(rename = "InHand")]
    InFlight,
    /// It may have been sent.
    Doubtful,
}

/// A decision request to be evaluated again later.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Deferred {
    pub question: DecisionRequest,
    /// When it was first asked.
    pub since: Timestamp,
    /// When it is decided again.
    pub next_at: Timestamp,
    /// Not at or after this.
    pub give_up_at: Timestamp,
    /// Whether it waits for a blocklist that is stale or could not be read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_blocklist: bool,
}

/// A message that was given up.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UnsentMessage {
    /// `None` for a deferred request, which has no contact.
    pub contact_id: Option<String>,
    pub channel: Name,
    /// expired, failed, doubtful, no_adapter, quiet_hours, or why it was not to leave: what is in
    /// [`Objection::code`](crate::decision::clearance::Objection::code).
    pub code: Name,
    /// A human-readable explanation.
    pub detail: String,
    /// When it was given up.
    pub at: Timestamp,
    pub attempts: u32,
    /// Whether it may have been sent all the same; its slot stays taken then.
    pub doubtful: bool,
    /// The content, for resending.
    #[serde(default)]
    pub letter: Option<Box<OutboundContent>>,
    /// `None` for an order, and for a message of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

impl UnsentMessage {
    /// Whether a journey step withheld it, so that it was never queued.
    pub fn is_withheld(&self) -> bool {
        self.contact_id.is_none() && self.letter.is_none()
    }

    /// False if a step withheld it by the playbook's rules. That is routine, and too frequent for the index of unsent messages.
    pub fn needs_attention(&self) -> bool {
        !self.is_withheld()
            || matches!(
                &*self.code,
                "no_text" | "no_address" | "no_adapter" | "outbox_full" | "contacts_full"
            )
    }
}

/// What was to be sent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum OutboundContent {
    /// The result of this decision request.
    Answer(DecisionRequest),
    Message {
        /// What the channel shows.
        content: Value,
        purpose: Name,
        /// Recorded as the contact's offer.
        about: Name,
    },
}

impl Outbox {
    /// The earliest timer.
    pub fn next_at(&self) -> Option<Timestamp> {
        let waiting = self.waiting.iter().map(|one| one.next_at);
        let deferred = self.deferred.iter().map(|one| one.next_at);
        waiting.chain(deferred).chain(self.awaited.first().map(|one| one.until)).min()
    }

    /// When the next send attempt is due.
    pub fn next_message_at(&self) -> Option<Timestamp> {
        self.waiting.iter().map(|one| one.next_at).min()
    }

    pub fn is_full(&self) -> bool {
        self.waiting.len() + self.deferred.len() >= OUTBOX_MAX
    }

    /// Enqueues a message.
    pub fn wait(&mut self, message: WaitingMessage) {
        debug_assert!(
            !self.waiting.iter().any(|one| one.contact_id == message.contact_id),
            "one message a contact"
        );
        self.waiting.push(message);
    }

    pub fn defer(&mut self, deferred: Deferred) {
        self.deferred.push(deferred);
    }

    pub fn waiting(&self) -> impl Iterator<Item = &WaitingMessage> {
        self.waiting.iter()
    }

    pub fn waiting_mut(&mut self) -> impl Iterator<Item = &mut WaitingMessage> {
        self.waiting.iter_mut()
    }

    pub fn deferred(&self) -> impl Iterator<Item = &Deferred> {
        self.deferred.iter()
    }

    /// Abandoned messages, oldest first.
    pub fn unsent(&self) -> &[UnsentMessage] {
        &self.unsent
    }

    /// Removes an abandoned message in order to resend it.
    pub fn take_unsent(&mut self, contact_id: &str) -> Option<UnsentMessage> {
        let place = self.unsent.iter().position(|one| one.contact_id.as_deref() == Some(contact_id))?;
        Some(self.unsent.remove(place))
    }

    /// Removes what a journey step has withheld since a time.
    pub fn take_withheld(&mut self, origin: &Origin, since: Timestamp) -> Option<UnsentMessage> {
        let is_it =
            |one: &UnsentMessage| one.is_withheld() && one.at >= since && one.origin.as_ref() == Some(origin);
        let place = self.unsent.iter().rposition(is_it)?;
        Some(self.unsent.remove(place))
    }

    pub fn abandoned(&self, contact_id: &str) -> Option<&UnsentMessage> {
        self.unsent.iter().find(|one| one.contact_id.as_deref() == Some(contact_id))
    }

    /// Whether the message is queued, or abandoned and available for resending.
    pub fn knows(&self, contact_id: &str) -> bool {
        self.message(contact_id).is_some() || self.abandoned(contact_id).is_some()
    }

    pub fn message(&self, contact_id: &str) -> Option<&WaitingMessage> {
        self.waiting.iter().find(|one| one.contact_id == contact_id)
    }

    pub fn message_mut(&mut self, contact_id: &str) -> Option<&mut WaitingMessage> {
        self.waiting.iter_mut().find(|one| one.contact_id == contact_id)
    }

    pub fn take(&mut self, contact_id: &str) -> Option<WaitingMessage> {
        let place = self.waiting.iter().position(|one| one.contact_id == contact_id)?;
        Some(self.waiting.remove(place))
    }

    /// Removes and returns the due requests, oldest first.
    pub fn take_due_requests(&mut self, now: Timestamp) -> Vec<Deferred> {
        let (mut due, rest): (Vec<Deferred>, Vec<Deferred>) =
            std::mem::take(&mut self.deferred).into_iter().partition(|one| one.next_at <= now);
        self.deferred = rest;
        due.shared_sort_by_key(|one| one.since);
        due
    }

    pub fn awaited(&self) -> &[AwaitedAnswer] {
        &self.awaited
    }

    /// Sets or clears a contact's response deadline. Leaves the section untouched if nothing changes.
    pub fn await_answer(this: &mut Section<OutboxWithDrafts>, contact_id: &str, until: Option<Timestamp>) {
        let known = this.awaited.iter().find(|one| one.contact_id == contact_id);
        if known.map(|one| one.until) == until {
            return;
        }
        let awaited = &mut this.awaited;
        awaited.retain(|one| one.contact_id != contact_id);
        if let Some(until) = until {
            let place = awaited.partition_point(|one| one.until <= until);
            awaited.insert(place, AwaitedAnswer { contact_id: contact_id.to_owned(), until });
            if awaited.len() > AWAITED_ANSWERS_MAX {
                awaited.remove(0);
            }
        }
    }

    /// Removes and returns the contacts whose response window has closed.
    pub fn take_silent(&mut self, now: Timestamp) -> Vec<AwaitedAnswer> {
        let over = self.awaited.partition_point(|one| one.until <= now);
        self.awaited.drain(..over).collect()
    }

    /// Whether a message waits that has certainly not been sent yet.
    pub fn holds_back(&self, contact_id: &str) -> bool {
        self.message(contact_id).is_some_and(|message| !message.is_doubtful())
    }

    /// Removes and returns the matching deferred requests.
    pub fn take_requests(&mut self, wanted: impl Fn(&DecisionRequest) -> bool) -> Vec<Deferred> {
        let (taken, rest) =
            std::mem::take(&mut self.deferred).into_iter().partition(|one| wanted(&one.question));
        self.deferred = rest;
        taken
    }

    /// Lists a message as unsent. Withheld ones are evicted first, since the others may be resent.
    pub fn give_up(&mut self, unsent: UnsentMessage) {
        if self.unsent.len() >= UNSENT_MAX {
            let oldest = self.unsent.iter().position(UnsentMessage::is_withheld).unwrap_or(0);
            self.unsent.remove(oldest);
        }
        self.unsent.push(unsent);
    }

    /// Adopts a merged customer's queue. The result may exceed the limit, and takes no new message until it has drained.
    pub fn absorb(&mut self, other: &Outbox) {
        for message in &other.waiting {
            if self.message(&message.contact_id).is_none() {
                self.waiting.push(message.clone());
            }
        }
        for deferred in &other.deferred {
            if !self.deferred.contains(deferred) {
                self.deferred.push(deferred.clone());
            }
        }
        other.unsent.iter().cloned().for_each(|unsent| self.give_up(unsent));
        for awaited in &other.awaited {
            if !self.awaited.iter().any(|one| one.contact_id == awaited.contact_id) {
                self.awaited.push(awaited.clone());
            }
        }
        self.awaited.shared_sort_by_key(|one| one.until);
        self.awaited.drain(..self.awaited.len().saturating_sub(AWAITED_ANSWERS_MAX));
    }

    /// Empties the outbox after an unmerge: the other customer sends these messages, and awaits their answers.
    pub fn leave_to_other(&mut self) {
        self.waiting.clear();
        self.deferred.clear();
        self.awaited.clear();
    }

    /// Whether any abandoned message is past its retention.
    pub fn has_old(&self, now: Timestamp) -> bool {
        self.unsent.iter().any(|one| now.since_ms(one.at) > UNSENT_KEPT_MS)
    }

    pub fn forget_old(&mut self, now: Timestamp) {
        self.unsent.retain(|one| now.since_ms(one.at) <= UNSENT_KEPT_MS);
    }

    pub fn is_empty(&self) -> bool {
        let Outbox { waiting, deferred, unsent, awaited } = self;
        waiting.is_empty() && deferred.is_empty() && unsent.is_empty() && awaited.is_empty()
    }
}

impl WaitingMessage {
    /// Records a dispatch, and schedules a retry in case no result arrives.
    pub fn hand_out(&mut self, adapter: &Adapter, now: Timestamp) {
        self.standing = match self.standing {
            // It is in flight only once the attempt is claimed.
            DeliveryState::NotSent if adapter.is_at_most_once() => DeliveryState::NotSent,
            DeliveryState::NotSent => DeliveryState::InFlight,
            DeliveryState::InFlight | DeliveryState::Doubtful => DeliveryState::Doubtful,
        };
        self.attempts += 1;
        self.next_at = now.plus_ms(patience_ms(&self.contact_id, self.attempts, adapter));
    }

    /// The campaign run that decided it.
    pub fn run(&self) -> Option<&Name> {
        Some(&self.question.as_ref()?.run.as_ref()?.run)
    }

    /// Whether it may have been sent.
    pub fn is_doubtful(&self) -> bool {
        self.standing != DeliveryState::NotSent
    }
}

/// The retry delay: exponential backoff up to the adapter's maximum, plus up to 25 % jitter to spread retries. Deterministic for
/// a key and attempt.
pub fn patience_ms(key: &str, attempt: u32, adapter: &Adapter) -> i64 {
    let doublings = attempt.saturating_sub(1).min(20);
    let base = adapter.retry_first_ms.saturating_mul(1 << doublings).min(adapter.retry_most_ms);
    let draw = xxhash_rust::xxh3::xxh3_64_with_seed(key.as_bytes(), u64::from(attempt));
    base + (draw % (base as u64 / 4 + 1)) as i64
}
