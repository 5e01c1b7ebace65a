//! Handles an adapter's result of a send attempt.

use crate::command::Reply;
use crate::command::at_most_once::{self, DOUBTFUL};
use crate::command::outcome::{Outcome, Turn};
use crate::command::send_and_retry::{MessageToSend, PendingRequest};
use crate::customer::Customer;
use crate::customer::contact_history::Contact;
use crate::customer::outbox::{DeliveryState, OutboundContent, UnsentMessage};
use crate::decision::blocklists::{BLOCKLISTED, NO_ADDRESS};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::limits::SEND_ERROR_BYTES_MAX;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::contact_rules::OnQuiet;

impl Customer {
    /// Records an attempt's result. A message with a response counts as delivered, whatever the gateway reports.
    pub(super) fn on_dispatched(&mut self, report: &DispatchReport, turn: Turn<'_>) -> Outcome {
        if let Some(outcome) = self.on_billing_dispatched(report, turn) {
            return outcome;
        }
        if let Some(outcome) = self.on_order_dispatched(report, turn) {
            return outcome;
        }
        let mut outcome = Outcome::unchanged(Reply::Dispatched { recorded: false });
        let id = &report.contact_id;
        if report.result == DispatchResult::Sent && self.outbox.abandoned(id).is_some() {
            self.record_contact_status(id, ResponseKind::Sent, report.at, turn, &mut outcome);
            return Outcome { changed: true, reply: Reply::Dispatched { recorded: true }, ..outcome };
        }
        let Some(message) = self.outbox.message(id) else { return outcome };
        let (attempts, standing) = (message.attempts, message.standing);
        if report.result == DispatchResult::Sent {
            self.outbox.take(id);
            self.record_contact_status(id, ResponseKind::Sent, report.at, turn, &mut outcome);
        } else if self.contacts.get(id).is_some_and(Contact::has_arrived) {
            self.outbox.take(id);
        } else if report.attempt == attempts {
            self.record_failure(report, standing, turn, &mut outcome);
        } else {
            return outcome;
        }
        self.move_up(turn.now);
        outcome.changed = true;
        outcome.reply = Reply::Dispatched { recorded: true };
        outcome
    }

    fn record_failure(
        &mut self,
        report: &DispatchReport,
        standing: DeliveryState,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) {
        let Some(message) = self.outbox.message_mut(&report.contact_id) else { return };
        let certain = if standing == DeliveryState::InFlight { DeliveryState::NotSent } else { standing };
        match &report.result {
            DispatchResult::Sent => {}
            DispatchResult::NotSent { why, not_before } => {
                message.standing = certain;
                message.last_error = Some(shortened(why));
                let give_up_at = message.give_up_at;
                message.next_at = message.next_at.max(not_before.unwrap_or(message.next_at)).min(give_up_at);
            }
            DispatchResult::Doubtful { why } => {
                message.standing = DeliveryState::Doubtful;
                message.last_error = Some(shortened(why));
                self.record_maybe_presented(&report.contact_id, report.at, turn);
                let contact = self.contacts.get(&report.contact_id);
                if contact.is_some_and(|one| at_most_once::applies(&turn.active.playbook, &one.channel)) {
                    let detail = at_most_once::detail(Some(&*shortened(why)));
                    self.end_message(&report.contact_id, DOUBTFUL, detail, turn, outcome);
                }
            }
            DispatchResult::Refused { why } => {
                message.standing = certain;
                let detail = format!("the gateway refused it: {}", shortened(why));
                self.end_message(&report.contact_id, "failed", detail, turn, outcome);
            }
        }
    }

    /// Abandons a message, and releases its slot unless it may have been sent. After a channel failure, tries the next channel.
    pub(crate) fn end_message(
        &mut self,
        contact_id: &str,
        code: &str,
        detail: String,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) {
        let Some(message) = self.outbox.take(contact_id) else { return };
        self.move_up(turn.now);
        let Some(contact) = self.contacts.get(contact_id).filter(|one| one.sent_at.is_none()) else { return };
        let others = match code {
            "failed" | "expired" | "no_adapter" | NO_ADDRESS | BLOCKLISTED if !message.is_doubtful() => {
                message.others.clone()
            }
            _ => Vec::new(),
        };
        let unsent = UnsentMessage::of_message(message, contact, code, detail, turn.now);
        if !unsent.doubtful {
            let kind = match code {
                "expired" => ResponseKind::Expired,
                "failed" => ResponseKind::Failed,
                _ => ResponseKind::Cancelled,
            };
            self.record_contact_status(contact_id, kind, turn.now, turn, outcome);
        }
        let is_replaced = self.reusing_units_of(contact_id, turn, outcome, |customer, turn, outcome| {
            customer.send_instead(&unsent, &others, turn, outcome)
        });
        if !is_replaced {
            self.record_not_sent(unsent, outcome);
        }
    }

    /// Resends a failed message as a new contact, on the first of these channels that passes consent, caps and quiet hours.
    /// Returns whether one did.
    fn send_instead(
        &mut self,
        failed: &UnsentMessage,
        others: &[Name],
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> bool {
        for (place, channel) in others.iter().enumerate() {
            let Some(sent) = self.send_by(channel, failed, turn) else { continue };
            for contact in &sent.contacts {
                if let Some(message) = self.outbox.message_mut(&contact.id) {
                    message.others = others[place + 1..].to_vec();
                }
            }
            outcome.absorb(sent);
            return true;
        }
        false
    }

    /// `None`: it may not go by this channel; nothing was changed. What a journey offers is never replaced by another offer.
    fn send_by(&mut self, channel: &Name, failed: &UnsentMessage, turn: Turn<'_>) -> Option<Outcome> {
        let playbook = &turn.active.playbook;
        match failed.letter.as_deref()? {
            OutboundContent::Answer(question) => {
                let channel = Name::clone(channel);
                let question = DecisionRequest { request_id: None, channel, ..question.clone() };
                if self.check_delivery_channel(&question, playbook).is_some() {
                    return None;
                }
                let mut moment = self.moment(turn);
                let (request, decided) = self.decide_in_turn(&question, turn, &mut moment);
                let waits = decided.rest.as_ref().is_some_and(|rest| rest.on_hit == OnQuiet::Defer);
                if request.channel != question.channel || (decided.decision.items.is_empty() && !waits) {
                    return None;
                }
                let failed_offer = Name::clone(&self.contacts.get(failed.contact_id.as_deref()?)?.offer);
                let is_same = decided.decision.items.first().is_some_and(|first| first.offer == failed_offer);
                if self.journeys.offers(&failed_offer) && !is_same {
                    return None;
                }
                let before = self.encode();
                let asked = PendingRequest { question: &question, since: turn.now, give_up_at: None };
                Some(self.record_decision(&asked, request, decided, moment, &before, turn))
            }
            OutboundContent::Message { content, purpose, about } => {
                let failed_id = failed.contact_id.as_deref()?;
                let message = MessageToSend {
                    key: format!("instead\n{failed_id}"),
                    channel: Some(Name::clone(channel)),
                    purpose: Name::clone(purpose),
                    about: Name::clone(about),
                    content: content.clone(),
                    origin: self.contacts.get(failed_id)?.origin.clone(),
                };
                let step = self.outbox.draft(failed_id).and_then(|draft| draft.step.clone());
                self.send_step_message(&message, step.as_ref(), turn).ok()
            }
        }
    }
}

pub(crate) fn shortened(why: &str) -> Name {
    let mut end = why.len().min(SEND_ERROR_BYTES_MAX);
    while !why.is_char_boundary(end) {
        end -= 1;
    }
    why[..end].into()
}

/// What became of one attempt to send a contact.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct DispatchReport {
    pub contact_id: String,
    /// Which attempt, from 1.
    pub attempt: u32,
    pub result: DispatchResult,
    pub at: Timestamp,
}

/// What an adapter says of an attempt.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum DispatchResult {
    /// The gateway has taken it.
    Sent,
    /// It was certainly not taken; another attempt may succeed.
    NotSent {
        /// Why, at most [`playbook::base::limits::SEND_ERROR_BYTES_MAX`] bytes are kept.
        why: String,
        /// Not to be tried again before this moment.
        not_before: Option<Timestamp>,
    },
    /// The result is unknown. It is retried under the same key, unless the channel delivers at most once.
    Doubtful { why: String },
    /// It was certainly not taken, and never will be.
    Refused { why: String },
}
