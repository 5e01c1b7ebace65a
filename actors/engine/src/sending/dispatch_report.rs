//! Handles an adapter's result of a send attempt.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::rendering::links::{NO_LINKS_URL_DETAIL, lacks_links_url};
use crate::sending::SendingMut;
use crate::sending::at_most_once;
use crate::sending::send_and_retry::{MessageToSend, PendingRequest};
use crate::state::sending::wait_text;
use crate::state::{Contact, NotSentCode, OutboundContent, Retried, UnsentMessage, WaitReason};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::limits::SEND_ERROR_BYTES_MAX;
use playbook::base::response::ResponseKind;
use playbook::contact_rules::OnQuiet;
use playbook::{Name, Timestamp};

impl SendingMut<'_> {
    /// Records an attempt's result. A message with a response counts as delivered, whatever the gateway reports.
    /// Returns false if the message is no longer pending, or a later attempt has started.
    pub(crate) fn on_message_dispatched(
        &mut self,
        report: &DispatchReport,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> bool {
        let id = &report.contact_id;
        if report.result == DispatchResult::Sent && self.outbox.abandoned(id).is_some() {
            self.record_contact_status(id, ResponseKind::Sent, report.at, turn, effects);
            effects.changed = true;
            return true;
        }
        let Some(message) = self.outbox.message(id) else { return false };
        let attempts = message.attempts;
        if report.result == DispatchResult::Sent {
            self.await_receipt(id, turn);
            self.record_contact_status(id, ResponseKind::Sent, report.at, turn, effects);
        } else if self.contacts.get(id).is_some_and(Contact::has_arrived) {
            self.outbox_mut().take(id);
        } else if report.attempt == attempts {
            self.record_failure(report, turn, effects);
        } else {
            return false;
        }
        self.recheck_blocked_messages(turn);
        effects.changed = true;
        true
    }

    fn record_failure(&mut self, report: &DispatchReport, turn: Turn<'_>, effects: &mut Effects) {
        let id = &report.contact_id;
        let playbook = &turn.active.playbook;
        let Some(message) = self.outbox_mut().message_mut(id) else { return };
        message.update_attempts(|attempts| attempts.record(report, turn));

        match &report.result {
            DispatchResult::Sent | DispatchResult::NotSent { .. } => {}
            DispatchResult::Doubtful { .. } => {
                let detail = at_most_once::detail(message.last_error.as_deref());
                self.as_offers().record_maybe_presented(id, report.at, turn);

                let Some(contact) = self.contacts.get(id) else { return };
                if at_most_once::applies(playbook, &contact.channel) {
                    self.end_message(id, NotSentCode::Doubtful, detail, turn, effects);
                }
            }
            // Such a message is refused before it reaches the gateway.
            DispatchResult::Refused { .. } if lacks_links_url(&message.content, playbook) => {
                self.end_message(id, NotSentCode::NoLinksUrl, NO_LINKS_URL_DETAIL.to_owned(), turn, effects);
            }
            DispatchResult::Refused { reason } => {
                let detail = format!("the gateway refused it: {}", truncate_error(reason));
                self.end_message(id, NotSentCode::Failed, detail, turn, effects);
            }
        }
    }

    /// Abandons a message, and releases its slot unless it may have been sent. After a channel failure, tries the next channel.
    pub(crate) fn end_message(
        &mut self,
        contact_id: &str,
        code: NotSentCode<'_>,
        detail: String,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let Some(message) = self.outbox_mut().take(contact_id) else { return };
        self.recheck_blocked_messages(turn);
        let Some(contact) = self.contacts.get(contact_id).filter(|contact| contact.sent_at.is_none()) else {
            return;
        };
        let may_fall_back = code.allows_fallback() && !message.is_doubtful();
        let fallback_channels = if may_fall_back { message.fallback_channels.clone() } else { Vec::new() };
        let unsent = UnsentMessage::from_message(message, contact, code, detail, turn.now);
        if !unsent.doubtful {
            self.record_contact_status(contact_id, code.receipt(), turn.now, turn, effects);
        }
        let is_replaced = self.with_released_units(contact_id, turn, effects, |sending, turn, effects| {
            sending.send_on_fallback_channel(&unsent, &fallback_channels, turn, effects)
        });
        if !is_replaced {
            self.record_not_sent(unsent, effects);
        }
    }

    /// Resends a failed message as a new contact, on the first of these channels that passes consent, caps and quiet hours.
    /// Returns whether one did.
    fn send_on_fallback_channel(
        &mut self,
        failed: &UnsentMessage,
        fallback_channels: &[Name],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> bool {
        for (ix, channel) in fallback_channels.iter().enumerate() {
            let Some(sent) = self.resend_on_channel(channel, failed, turn) else { continue };
            for contact in &sent.contacts {
                if let Some(message) = self.outbox_mut().message_mut(&contact.id) {
                    message.fallback_channels = fallback_channels[ix + 1..].to_vec();
                }
            }
            effects.absorb(sent);
            return true;
        }
        false
    }

    /// Resends on one channel. Returns `None`, changing nothing, if that is not allowed. A journey's offer is never replaced by another.
    fn resend_on_channel(
        &mut self,
        channel: &Name,
        failed: &UnsentMessage,
        turn: Turn<'_>,
    ) -> Option<Effects> {
        let playbook = &turn.active.playbook;
        match failed.payload.as_deref()? {
            OutboundContent::Request(original) => {
                let channel = Name::clone(channel);
                let rerouted = DecisionRequest { request_id: None, channel, ..original.clone() };
                if self.check_delivery_channel(&rerouted, playbook).is_some() {
                    return None;
                }
                let mut env = self.decision_env(turn);
                let (request, decided) = self.decide_across_channels(&rerouted, turn, &mut env);
                let is_deferred = decided.delay.as_ref().is_some_and(|delay| delay.on_hit == OnQuiet::Defer);
                if request.channel != rerouted.channel || (decided.decision.items.is_empty() && !is_deferred)
                {
                    return None;
                }
                let failed_offer = Name::clone(&self.contacts.get(failed.contact_id.as_deref()?)?.offer);
                let is_same = decided.decision.items.first().is_some_and(|first| first.offer == failed_offer);
                if self.journeys.offers(&failed_offer) && !is_same {
                    return None;
                }
                let before = self.encode();
                let pending = PendingRequest { request: &rerouted, since: turn.now, give_up_at: None };
                Some(self.record_decision(&pending, request, decided, env, &before, turn).effects)
            }
            OutboundContent::Message { content, purpose, subject } => {
                let failed_id = failed.contact_id.as_deref()?;
                let message = MessageToSend {
                    key: format!("instead\n{failed_id}"),
                    channel: Some(Name::clone(channel)),
                    purpose: Name::clone(purpose),
                    subject: Name::clone(subject),
                    content: content.clone(),
                    origin: self.contacts.get(failed_id)?.origin.clone(),
                };
                let step = self.outbox.draft(failed_id).and_then(|draft| draft.step.clone());
                if self.has_message(&message.key) {
                    return None;
                }

                // The message must not switch channels, which could take it back to the one that failed.
                let route = self.route_message(&message, std::slice::from_ref(channel), turn).ok()?;
                self.queue_message(&message, step.as_ref(), route, None, turn).ok()
            }
        }
    }
}

pub(crate) fn truncate_error(reason: &str) -> Name {
    reason[..reason.floor_char_boundary(SEND_ERROR_BYTES_MAX)].into()
}

/// The result of one attempt to send a contact.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct DispatchReport {
    pub contact_id: String,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    pub result: DispatchResult,
    pub at: Timestamp,
    /// Why the node did not pass the attempt to its gateway. Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returned: Option<WaitReason>,
}

impl DispatchReport {
    /// Like the field `returned`, also for a report from before it.
    pub fn return_reason(&self) -> Option<WaitReason> {
        let DispatchResult::NotSent { reason, .. } = &self.result else { return None };
        self.returned.or_else(|| wait_text::parse(reason))
    }
}

/// The outcome of a send attempt, as reported by the adapter.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum DispatchResult {
    /// The gateway accepted the message.
    Sent,
    /// The message was definitely not sent; a retry may succeed.
    NotSent {
        /// Truncated to [`playbook::base::limits::SEND_ERROR_BYTES_MAX`] bytes when stored.
        #[serde(rename = "why")]
        reason: String,
        /// The earliest time for a retry.
        not_before: Option<Timestamp>,
    },
    /// The result is unknown. It is retried under the same key, unless the channel delivers at most once.
    Doubtful {
        #[serde(rename = "why")]
        reason: String,
    },
    /// The gateway rejected the message permanently.
    Refused {
        #[serde(rename = "why")]
        reason: String,
    },
}
