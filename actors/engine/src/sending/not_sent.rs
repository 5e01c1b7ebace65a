//! Records messages that are not sent: in the customer's list, and as `delivery` facts, which reports count by origin and code.
//!
//! An entry that turns out to be wrong, such as a doubtful message that arrives after all, is retracted by another fact.

use crate::effects::Effects;
use crate::effects::facts::with_origin;
use crate::effects::regulatory::MissedMessage;
use crate::inputs::Turn;
use crate::sending::SendingMut;
use crate::state::{
    Contact, DeferredRequest, Fact, FactFields, FactKind, JourneyInstance, NotSentCode, OutboundContent,
    UnsentMessage, WaitingMessage,
};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::origin::Origin;
use playbook::{Name, Timestamp};

impl SendingMut<'_> {
    pub(crate) fn record_not_sent(&mut self, unsent: UnsentMessage, effects: &mut Effects) {
        let contact = unsent.contact_id.as_ref().and_then(|id| self.contacts.get(id));
        let purpose = contact.map(|contact| Name::clone(&contact.purpose));
        effects.metrics.missed_messages.push(MissedMessage::from_unsent(&unsent, purpose));
        effects.emit(unsent.fact());
        self.outbox_mut().push_unsent(unsent);
    }

    /// Abandons a request that has no contact.
    pub(crate) fn abandon_request(
        &mut self,
        request: &DecisionRequest,
        code: NotSentCode<'_>,
        detail: &str,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        self.record_not_sent(UnsentMessage::from_request(request, code, detail, turn.now), effects);
    }

    /// Corrects the entry of an abandoned message after a receipt. An undelivered message stays listed and can be resent.
    pub(crate) fn revise_not_sent(&mut self, contact: &Contact, now: Timestamp, effects: &mut Effects) {
        let is_outdated = |unsent: &UnsentMessage| match unsent.code() {
            NotSentCode::Undelivered => contact.has_arrived(),
            _ => contact.sent_at.is_some() || unsent.doubtful,
        };
        if !self.outbox.abandoned(&contact.id).is_some_and(is_outdated) {
            return;
        }
        let Some(unsent) = self.outbox_mut().take_unsent(&contact.id) else { return };
        unsent.retract(now, effects);
        if contact.sent_at.is_none() {
            let detail = format!("it was in doubt, and then reported as {}", contact.state(now).as_str());
            let failed = UnsentMessage {
                code: NotSentCode::Failed.as_str().into(),
                detail,
                doubtful: false,
                ..unsent
            };
            self.record_not_sent(failed, effects);
        }
    }

    /// Replaces the result of an offer step's earlier attempt, so that each visit to the step counts once. `latest` is `None` if the offer
    /// was sent.
    pub(crate) fn revise_withheld(
        &mut self,
        instance: &JourneyInstance,
        latest: Option<UnsentMessage>,
        now: Timestamp,
        effects: &mut Effects,
    ) {
        let earlier = self.outbox_mut().take_withheld(&instance.origin(), instance.since);
        if earlier.as_ref().map(|unsent| &unsent.code) != latest.as_ref().map(|unsent| &unsent.code) {
            effects.facts.extend(earlier.map(|unsent| unsent.retraction(now)));
            effects.facts.extend(latest.as_ref().map(UnsentMessage::fact));
            effects
                .metrics
                .missed_messages
                .extend(latest.as_ref().map(|unsent| MissedMessage::from_unsent(unsent, None)));
        }
        if let Some(latest) = latest {
            self.outbox_mut().push_unsent(latest);
        }
    }

    /// Empties the queue before an erasure. Only the facts remain, without their customer.
    pub(crate) fn abandon_queue(&mut self, now: Timestamp, effects: &mut Effects) {
        let before = self.queue_state();
        let requests = self
            .outbox
            .deferred()
            .map(|deferred| UnsentMessage::from_request(&deferred.request, NotSentCode::Erased, "", now));
        let messages = self.outbox.waiting().filter_map(|message| {
            let contact =
                self.contacts.get(&message.contact_id).filter(|contact| contact.sent_at.is_none())?;
            Some(UnsentMessage::from_message(
                message.clone(),
                contact,
                NotSentCode::Erased,
                String::new(),
                now,
            ))
        });
        requests.chain(messages).for_each(|unsent| effects.emit(unsent.fact()));
        self.outbox_mut().clear_pending();
        self.count_waiting(&before, now, effects);
    }

    /// Abandons these queued messages, and the selected deferred requests.
    pub(crate) fn cancel_messages(
        &mut self,
        contact_ids: &[String],
        is_selected: &dyn Fn(&DeferredRequest) -> bool,
        code: NotSentCode<'_>,
        detail: &str,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        for contact_id in contact_ids {
            self.end_message(contact_id, code, detail.to_owned(), turn, effects);
        }

        // Taking none would still mark the outbox as written.
        if !self.outbox.deferred().any(is_selected) {
            return;
        }
        for deferred in self.outbox_mut().take_requests(is_selected) {
            self.abandon_request(&deferred.request, code, detail, turn, effects);
        }
    }
}

impl UnsentMessage {
    /// The code used in reports. `doubtful` takes precedence over the reason for abandoning the message.
    pub fn counted_code(&self) -> NotSentCode<'_> {
        if self.doubtful { NotSentCode::Doubtful } else { self.code() }
    }

    pub(crate) fn from_message(
        message: WaitingMessage,
        contact: &Contact,
        code: NotSentCode<'_>,
        detail: String,
        at: Timestamp,
    ) -> Self {
        UnsentMessage {
            contact_id: Some(contact.id.clone()),
            channel: Name::clone(&contact.channel),
            code: code.as_str().into(),
            detail,
            at,
            attempts: message.attempts,
            doubtful: message.is_doubtful(),
            payload: Some(Box::new(match message.request {
                Some(request) => OutboundContent::Request(*request),
                None => OutboundContent::Message {
                    content: message.content,
                    purpose: Name::clone(&contact.purpose),
                    subject: Name::clone(&contact.offer),
                },
            })),
            origin: contact.origin.clone(),
        }
    }

    /// A message that was never queued, and took no cap slot.
    pub(crate) fn withheld(
        origin: Origin,
        channel: &Name,
        code: NotSentCode<'_>,
        detail: &str,
        at: Timestamp,
    ) -> Self {
        UnsentMessage {
            contact_id: None,
            channel: Name::clone(channel),
            code: code.as_str().into(),
            detail: detail.to_owned(),
            at,
            attempts: 0,
            doubtful: false,
            payload: None,
            origin: Some(origin),
        }
    }

    fn from_request(request: &DecisionRequest, code: NotSentCode<'_>, detail: &str, at: Timestamp) -> Self {
        let payload = Some(Box::new(OutboundContent::Request(request.clone())));
        UnsentMessage {
            payload,
            ..UnsentMessage::withheld(request.origin(), &request.channel, code, detail, at)
        }
    }

    pub(super) fn fact(&self) -> Fact {
        let body = FactFields::new()
            .with("state", if self.is_withheld() { "withheld" } else { "not_sent" })
            .with("code", self.counted_code().as_str())
            .with("channel", &self.channel);
        let personal = FactFields::new().with_optional_field("contact_id", self.contact_id.as_ref());
        Fact {
            kind: FactKind::Delivery,
            at: self.at,
            body: with_origin(body, self.origin.as_ref()),
            personal,
        }
    }

    /// Takes back its fact, if it has one.
    pub(crate) fn retract(&self, at: Timestamp, effects: &mut Effects) {
        if self.code() != NotSentCode::Undelivered {
            effects.emit(self.retraction(at));
        }
    }

    pub(crate) fn retraction(&self, at: Timestamp) -> Fact {
        let Fact { kind, body, personal, .. } = self.fact();
        Fact { kind, at, body: body.with("retracted", true), personal }
    }
}
