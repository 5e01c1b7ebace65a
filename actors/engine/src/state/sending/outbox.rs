//! A customer's queued messages, deferred decision requests and abandoned messages.
//!
//! The contact holds the cap slot; the outbox holds the content and the retry state. The next attempt is scheduled before each
//! dispatch, so a missing reply loses nothing. A deferred request holds no slot, because it is decided again. For sending, see
//! [`crate::sending::send_and_retry`]; for re-rendering, see `drafts`.

pub(crate) mod drafts;
pub(crate) mod predictions;
pub(crate) mod sent;

use crate::state::section::Section;
use crate::state::{AttemptStatus, NotSentCode, Wait};
use drafts::{MessageStepRef, OutboxWithDrafts};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::limits::{OPEN_RESPONSE_WINDOWS_MAX, OUTBOX_MAX, UNSENT_MAX, UNSENT_RETENTION_MS};
use playbook::base::origin::Origin;
use playbook::base::sort::SharedSort;
use playbook::{Name, Timestamp, Value};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};

/// A customer's outbound messages.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Outbox {
    waiting: Vec<WaitingMessage>,
    deferred: Vec<DeferredRequest>,
    unsent: Vec<UnsentMessage>,
    /// Sorted by deadline.
    #[serde(rename = "awaited", default, skip_serializing_if = "Vec::is_empty")]
    open_windows: Vec<OpenResponseWindow>,
}

/// The open response window of a sent message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenResponseWindow {
    pub contact_id: String,
    /// From then on the message counts as ignored.
    pub until: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct WaitingMessage {
    /// Also the idempotency key.
    pub contact_id: String,
    /// The rendered content.
    pub content: Value,
    /// The script for an agent.
    pub script: String,
    pub attempts: u32,
    /// When the next attempt is due.
    pub next_at: Timestamp,
    /// The message is abandoned at this time.
    pub give_up_at: Timestamp,
    #[serde(rename = "standing")]
    pub state: DeliveryState,
    pub last_error: Option<Name>,
    /// The request to decide again; `None`: the message is sent as it is.
    #[serde(rename = "question")]
    pub request: Option<Box<DecisionRequest>>,
    /// Fallback channels, in order.
    #[serde(rename = "others", default, skip_serializing_if = "Vec::is_empty")]
    pub fallback_channels: Vec<Name>,
    /// Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<AttemptStatus>,
}

/// Rows are positional, so only trailing fields may be omitted.
impl Serialize for WaitingMessage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_status = self.status.is_some();
        let has_others = has_status || !self.fallback_channels.is_empty();
        let count = 9 + usize::from(has_others) + usize::from(has_status);
        let mut fields = serializer.serialize_struct("WaitingMessage", count)?;
        fields.serialize_field("contact_id", &self.contact_id)?;
        fields.serialize_field("content", &self.content)?;
        fields.serialize_field("script", &self.script)?;
        fields.serialize_field("attempts", &self.attempts)?;
        fields.serialize_field("next_at", &self.next_at)?;
        fields.serialize_field("give_up_at", &self.give_up_at)?;
        fields.serialize_field("standing", &self.state)?;
        fields.serialize_field("last_error", &self.last_error)?;
        fields.serialize_field("question", &self.request)?;
        if has_others {
            fields.serialize_field("others", &self.fallback_channels)?;
        }
        if has_status {
            fields.serialize_field("status", &self.status)?;
        }
        fields.end()
    }
}

/// The combined result of the attempts so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeliveryState {
    /// The message was definitely not sent.
    NotSent,
    /// One attempt is in flight, and all earlier ones definitely failed.
    #[serde(rename = "InHand")]
    InFlight,
    /// The message may have been sent.
    Doubtful,
}

/// The times of a message that waits.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Deferral {
    /// When the message was first due.
    pub since: Timestamp,
    pub next_at: Timestamp,
    pub give_up_at: Timestamp,
}

/// A decision request or a journey's message, to be evaluated again later.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct DeferredRequest {
    #[serde(rename = "question")]
    pub request: DecisionRequest,
    /// When the request was first received.
    pub since: Timestamp,
    /// When it is decided again.
    pub next_at: Timestamp,
    /// The request is abandoned at this time.
    pub give_up_at: Timestamp,
    /// Whether it waits for a blocklist that is stale or could not be read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_blocklist: bool,
    /// Sent in place of a decision; `request` then only supplies channel, purpose and origin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<Box<DeferredMessage>>,
    /// After it, the request may still wait for its slot in a run. Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<Wait>,
}

impl DeferredRequest {
    pub(crate) fn new(request: DecisionRequest, deferral: Deferral) -> Self {
        let Deferral { since, next_at, give_up_at } = deferral;
        DeferredRequest {
            request,
            since,
            next_at,
            give_up_at,
            awaits_blocklist: false,
            message: None,
            wait: None,
        }
    }
}

/// Rows are positional, so only trailing fields may be omitted.
impl Serialize for DeferredRequest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_wait = self.wait.is_some();
        let has_message = has_wait || self.message.is_some();
        let has_flag = has_message || self.awaits_blocklist;
        let count = 4 + usize::from(has_flag) + usize::from(has_message) + usize::from(has_wait);
        let mut fields = serializer.serialize_struct("DeferredRequest", count)?;
        fields.serialize_field("question", &self.request)?;
        fields.serialize_field("since", &self.since)?;
        fields.serialize_field("next_at", &self.next_at)?;
        fields.serialize_field("give_up_at", &self.give_up_at)?;
        if has_flag {
            fields.serialize_field("awaits_blocklist", &self.awaits_blocklist)?;
        }
        if has_message {
            fields.serialize_field("message", &self.message)?;
        }
        if has_wait {
            fields.serialize_field("wait", &self.wait)?;
        }
        fields.end()
    }
}

/// A message that gets its contact when quiet hours end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeferredMessage {
    /// The contact id derives from it.
    pub key: String,
    pub journey: Name,
    pub content: Value,
    pub step: Option<MessageStepRef>,
    pub fallback_channels: Vec<Name>,
}

/// An abandoned or withheld message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UnsentMessage {
    /// `None` for a deferred request, which has no contact.
    pub contact_id: Option<String>,
    pub channel: Name,
    /// A [`NotSentCode`].
    pub code: Name,
    /// A human-readable explanation.
    pub detail: String,
    /// When the message was abandoned.
    pub at: Timestamp,
    pub attempts: u32,
    /// Whether the message may have been sent anyway, in which case it keeps its cap slot.
    pub doubtful: bool,
    /// The content, for resending.
    #[serde(rename = "letter", default)]
    pub payload: Option<Box<OutboundContent>>,
    /// `None` for an order, and for a message of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

impl UnsentMessage {
    pub fn code(&self) -> NotSentCode<'_> {
        NotSentCode::from(&*self.code)
    }

    /// Whether a journey step withheld it, so that it was never queued.
    pub fn is_withheld(&self) -> bool {
        self.contact_id.is_none() && self.payload.is_none()
    }

    /// False if a step withheld it by the playbook's rules. That is routine, and too frequent for the index of unsent messages.
    pub fn needs_attention(&self) -> bool {
        !self.is_withheld() || self.code().needs_attention()
    }
}

/// The payload of an unsent message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum OutboundContent {
    /// The result of this decision request.
    #[serde(rename = "Answer")]
    Request(DecisionRequest),
    Message {
        /// The rendered content.
        content: Value,
        purpose: Name,
        /// Recorded as the contact's offer.
        #[serde(rename = "about")]
        subject: Name,
    },
}

impl Outbox {
    /// The earliest timer.
    pub fn next_at(&self) -> Option<Timestamp> {
        let waiting = self.waiting.iter().map(|message| message.next_at);
        let deferred = self.deferred.iter().map(|request| request.next_at);
        waiting.chain(deferred).chain(self.open_windows.first().map(|window| window.until)).min()
    }

    /// When the next send attempt is due.
    pub fn next_message_at(&self) -> Option<Timestamp> {
        self.waiting.iter().map(|message| message.next_at).min()
    }

    pub fn is_full(&self) -> bool {
        self.waiting.len() + self.deferred.len() >= OUTBOX_MAX
    }

    pub fn enqueue(&mut self, message: WaitingMessage) {
        debug_assert!(
            !self.waiting.iter().any(|other| other.contact_id == message.contact_id),
            "a contact has at most one queued message"
        );
        self.waiting.push(message);
    }

    pub fn defer(&mut self, deferred: DeferredRequest) {
        self.deferred.push(deferred);
    }

    pub fn waiting(&self) -> impl Iterator<Item = &WaitingMessage> {
        self.waiting.iter()
    }

    pub fn waiting_mut(&mut self) -> impl Iterator<Item = &mut WaitingMessage> {
        self.waiting.iter_mut()
    }

    pub fn deferred(&self) -> impl Iterator<Item = &DeferredRequest> {
        self.deferred.iter()
    }

    /// Abandoned messages, oldest first.
    pub fn unsent(&self) -> &[UnsentMessage] {
        &self.unsent
    }

    /// Removes an abandoned message in order to resend it.
    pub fn take_unsent(&mut self, contact_id: &str) -> Option<UnsentMessage> {
        let ix = self.unsent.iter().position(|message| message.contact_id.as_deref() == Some(contact_id))?;
        Some(self.unsent.remove(ix))
    }

    pub fn remove_unsent(&mut self, unsent: &UnsentMessage) {
        self.unsent.retain(|other| other != unsent);
    }

    /// The latest message that a journey step has withheld since this time.
    pub fn withheld(&self, origin: &Origin, since: Timestamp) -> Option<&UnsentMessage> {
        Some(&self.unsent[self.withheld_ix(origin, since)?])
    }

    pub fn take_withheld(&mut self, origin: &Origin, since: Timestamp) -> Option<UnsentMessage> {
        Some(self.unsent.remove(self.withheld_ix(origin, since)?))
    }

    fn withheld_ix(&self, origin: &Origin, since: Timestamp) -> Option<usize> {
        self.unsent.iter().rposition(|message| {
            message.is_withheld() && message.at >= since && message.origin.as_ref() == Some(origin)
        })
    }

    pub fn abandoned(&self, contact_id: &str) -> Option<&UnsentMessage> {
        self.unsent.iter().find(|message| message.contact_id.as_deref() == Some(contact_id))
    }

    /// Whether the message is queued, or abandoned and available for resending.
    pub fn contains(&self, contact_id: &str) -> bool {
        self.message(contact_id).is_some() || self.abandoned(contact_id).is_some()
    }

    pub fn message(&self, contact_id: &str) -> Option<&WaitingMessage> {
        self.waiting.iter().find(|message| message.contact_id == contact_id)
    }

    pub fn message_mut(&mut self, contact_id: &str) -> Option<&mut WaitingMessage> {
        self.waiting.iter_mut().find(|message| message.contact_id == contact_id)
    }

    pub fn take(&mut self, contact_id: &str) -> Option<WaitingMessage> {
        let ix = self.waiting.iter().position(|message| message.contact_id == contact_id)?;
        Some(self.waiting.remove(ix))
    }

    /// Removes and returns the due requests, oldest first.
    pub fn take_due_requests(&mut self, now: Timestamp) -> Vec<DeferredRequest> {
        let (mut due, rest): (Vec<DeferredRequest>, Vec<DeferredRequest>) =
            std::mem::take(&mut self.deferred).into_iter().partition(|deferred| deferred.next_at <= now);
        self.deferred = rest;
        due.shared_sort_by_key(|deferred| deferred.since);
        due
    }

    pub fn open_windows(&self) -> &[OpenResponseWindow] {
        &self.open_windows
    }

    /// Sets or clears a contact's response deadline. Leaves the section untouched if nothing changes.
    pub fn set_response_deadline(
        this: &mut Section<OutboxWithDrafts>,
        contact_id: &str,
        until: Option<Timestamp>,
    ) {
        let existing = this.open_windows.iter().find(|window| window.contact_id == contact_id);
        if existing.map(|window| window.until) == until {
            return;
        }
        let windows = &mut this.open_windows;
        windows.retain(|window| window.contact_id != contact_id);
        if let Some(until) = until {
            let ix = windows.partition_point(|window| window.until <= until);
            windows.insert(ix, OpenResponseWindow { contact_id: contact_id.to_owned(), until });
            if windows.len() > OPEN_RESPONSE_WINDOWS_MAX {
                windows.remove(0);
            }
        }
    }

    /// Removes and returns the contacts whose response window has closed.
    pub fn take_closed_windows(&mut self, now: Timestamp) -> Vec<OpenResponseWindow> {
        let closed_count = self.open_windows.partition_point(|window| window.until <= now);
        self.open_windows.drain(..closed_count).collect()
    }

    /// Whether the message is queued and has definitely not been sent.
    pub fn is_definitely_unsent(&self, contact_id: &str) -> bool {
        self.message(contact_id).is_some_and(|message| !message.is_doubtful())
    }

    /// Removes and returns the matching deferred requests.
    pub fn take_requests(&mut self, predicate: impl Fn(&DeferredRequest) -> bool) -> Vec<DeferredRequest> {
        let (taken, rest) = std::mem::take(&mut self.deferred).into_iter().partition(predicate);
        self.deferred = rest;
        taken
    }

    /// Lists a message as unsent. Withheld ones are evicted first, since the others may be resent.
    pub fn push_unsent(&mut self, unsent: UnsentMessage) {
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
        other.unsent.iter().cloned().for_each(|unsent| self.push_unsent(unsent));
        for incoming in &other.open_windows {
            if !self.open_windows.iter().any(|window| window.contact_id == incoming.contact_id) {
                self.open_windows.push(incoming.clone());
            }
        }
        self.open_windows.shared_sort_by_key(|window| window.until);
        self.open_windows.drain(..self.open_windows.len().saturating_sub(OPEN_RESPONSE_WINDOWS_MAX));
    }

    /// Clears all pending work. After an unmerge it is outdated, since the survivor has carried it on.
    pub fn clear_pending(&mut self) {
        self.waiting.clear();
        self.deferred.clear();
        self.open_windows.clear();
    }

    /// Whether any abandoned message is past its retention.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.unsent.iter().any(|message| now.since_ms(message.at) > UNSENT_RETENTION_MS)
    }

    pub fn remove_expired(&mut self, now: Timestamp) {
        self.unsent.retain(|message| now.since_ms(message.at) <= UNSENT_RETENTION_MS);
    }

    pub fn is_empty(&self) -> bool {
        let Outbox { waiting, deferred, unsent, open_windows } = self;
        waiting.is_empty() && deferred.is_empty() && unsent.is_empty() && open_windows.is_empty()
    }
}

impl WaitingMessage {
    /// The campaign run that decided it.
    pub fn run(&self) -> Option<&Name> {
        Some(&self.request.as_ref()?.run.as_ref()?.run)
    }

    /// Whether it may have been sent.
    pub fn is_doubtful(&self) -> bool {
        self.state != DeliveryState::NotSent
    }
}
