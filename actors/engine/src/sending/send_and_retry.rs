//! Message delivery: from a decision through the outbox and clearance to the channel's adapter, with retries until a result or
//! expiry.
//!
//! The shard dispatches an [`OutboundMessage`] after the save. The contact id is its idempotency key at the gateway. Clearance is
//! rechecked before every attempt ([`crate::policy::clearance`]). A contact that meets quiet hours is decided again when they
//! end. A held contact keeps its slot and polls for release ([`playbook::base::hold`]). A message for the preferred channel falls
//! back to the next one on failure. For ordering, see `super::sending_order`; for the times of deferred and held messages, `super::deferral`.

use crate::decision::objectives::best_hour;
use crate::decision::reasons::main_reason::main_reason;
use crate::effects::{Decision, Effects, OutboundMessage};
use crate::inputs::Turn;
use crate::policy::clearance::{arrival_deadline, check_audience};
use crate::policy::holds::{contact_hold_attributes, customer_keys};
use crate::policy::quiet_hours::Delay;
use crate::sending::SendingMut;
use crate::sending::deferral::spreading::PausedWork;
use crate::sending::dispatch_report::truncate_error;
use crate::sending::unit_reuse::unit_limits;
use crate::sending::verdict::Verdict;
use crate::state::sending::outbox::drafts::MessageDraft;
use crate::state::sending::parking::Admission;
use crate::state::{
    Contact, ContactState, Deferral, DeferredRequest, DeliveryState, NotSentCode, OpenResponseWindow,
    Retried, TraceEvent, UnsentMessage, WaitReason, WaitingMessage,
};
use playbook::base::decision_request::{DecisionRequest, Delivery};
use playbook::base::hold::Hold;
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS, Timestamp};
use playbook::base::version::ClusterVersion;
use playbook::contact_rules::OnQuiet;
use playbook::{Adapter, Name, Value};

/// A message sent without a decision, such as by a journey step.
#[derive(Clone, Debug, PartialEq)]
pub struct MessageToSend {
    /// The idempotency key, from which the contact id is derived.
    pub key: String,
    /// `None` selects the customer's preferred channel.
    pub channel: Option<Name>,
    pub purpose: Name,
    /// The id recorded as the contact's offer, such as the journey's.
    pub subject: Name,
    /// The rendered content.
    pub content: Value,
    /// `None` when replacing a contact that has no origin.
    pub origin: Option<Origin>,
}

impl SendingMut<'_> {
    /// Queues a decision's message. It is sent at the end of the turn if it is next in line. If quiet hours block everything, the
    /// request is deferred until they end.
    pub(crate) fn enqueue_decision(
        &mut self,
        pending: &PendingRequest<'_>,
        decision: &Decision,
        delay: Option<Delay>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let playbook = &turn.active.playbook;
        let first = decision.items.first().and_then(|item| Some((item, item.contact_id.clone()?)));
        let Some((item, contact_id)) = first else {
            if let Some(delay) = delay.filter(|delay| delay.on_hit == OnQuiet::Defer) {
                self.defer(pending, delay, decision, turn, effects);
            } else if pending.give_up_at.is_some() {
                // The caller of the first decision expects a message, so record that none is sent.
                let code = main_reason(&decision.withheld, decision.basis);
                let detail = "when it was decided again after waiting, no offer could be sent";
                self.abandon_request(pending.request, code.into(), detail, turn, effects);
            }
            return;
        };
        let Some(adapter) = playbook.adapter(&decision.channel) else { return };
        let Some(contact) = self.contacts.get(&contact_id) else { return };
        let draft = MessageDraft {
            contact_id: contact_id.clone(),
            playbook: Name::clone(&playbook.id),
            step: None,
            unit_limits: unit_limits(contact, playbook),
        };
        let message = WaitingMessage {
            give_up_at: contact.expires_at.min(turn.now.plus_ms(adapter.give_up_after_ms)),
            contact_id,
            content: item.stored_content().clone(),
            script: item.script.clone(),
            attempts: 0,
            next_at: turn.now,
            state: DeliveryState::NotSent,
            last_error: None,
            request: Some(Box::new(pending.request.clone())),
            fallback_channels: self.channels_after(&decision.channel, pending.request, playbook),
            status: None,
        };
        self.outbox_mut().enqueue(message);
        self.outbox_mut().insert_draft(draft);
    }

    fn defer(
        &mut self,
        pending: &PendingRequest<'_>,
        delay: Delay,
        decision: &Decision,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let delivery = Delivery::OutboxNow;
        let request = DecisionRequest { request_id: None, delivery, ..pending.request.clone() };
        let deferral = match delay.plan(pending.since, pending.give_up_at, turn) {
            Ok(deferral) => deferral,
            Err(objection) => {
                return self.abandon_request(
                    &request,
                    objection.code.into(),
                    &objection.detail,
                    turn,
                    effects,
                );
            }
        };

        // A run's slot must not lie after the best hour.
        let mut latest = deferral.give_up_at;
        if decision.withheld.iter().any(|withheld| *withheld.code == *best_hour::CODE) {
            let zone = self.zone(&turn.active.playbook, turn.now);
            let minute = zone.to_datetime(deferral.next_at.to_jiff()).minute();
            latest = latest.min(deferral.next_at.plus_ms(HOUR_MS - i64::from(minute) * MINUTE_MS));
        }

        let deferred = DeferredRequest::new(request, deferral).with_reason(delay.reason);
        self.defer_in_slot(deferred, latest, turn);
    }

    /// Decides deferred requests that are due. Returns the response windows that have closed.
    pub(crate) fn settle_due_requests(
        &mut self,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<OpenResponseWindow> {
        if self.outbox.next_at().is_none_or(|next| next > turn.now) {
            return Vec::new();
        }

        effects.changed = true;
        for deferred in self.outbox_mut().take_due_requests(turn.now) {
            if let Some(deferred) = self.apply_run_state(deferred, turn, effects) {
                self.decide_again(deferred, turn, effects);
            }
        }
        self.outbox_mut().take_closed_windows(turn.now)
    }

    /// Rechecks clearance, then dispatches or abandons the message. One decided in this turn is already cleared. Without an
    /// `admission`, it asks its channel for one.
    pub(crate) fn check_and_send(
        &mut self,
        contact_id: &str,
        admission: Option<Admission>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let Some(message) = self.outbox.message(contact_id) else { return };
        let Some(contact) = self.contacts.get(contact_id) else {
            self.outbox_mut().take(contact_id);
            return;
        };
        let is_decided_now =
            message.request.is_some() && effects.contacts.iter().any(|other| other.id == *contact_id);

        match self.judge_message(message, contact, is_decided_now, turn) {
            Verdict::Send(adapter) => {
                if let Some(admission) = admission.or_else(|| self.admit_message(contact_id, turn))
                    && self.refresh_message_text(contact_id, turn, effects)
                {
                    self.send_to_adapter(contact_id, admission, adapter, turn, effects);
                }
            }
            Verdict::Wait(reason, until) => self.delay_message(contact_id, reason, until),
            Verdict::Pause(hold) => self.pause_message(contact_id, hold, turn),
            Verdict::Defer(delay) => self.defer_for_quiet_hours(contact_id, delay, turn, effects),
            Verdict::Abandon(code, detail) => {
                if code == NotSentCode::Doubtful {
                    self.as_offers().record_maybe_presented(contact_id, turn.now, turn);
                }
                self.end_message(contact_id, code, detail, turn, effects);
            }
            Verdict::Reported(state) => self.drop_reported_message(&contact.clone(), state, turn, effects),
        }
    }

    fn pause_message(&mut self, contact_id: &str, hold: &Hold, turn: Turn<'_>) {
        let Some(message) = self.outbox.message(contact_id) else { return };
        let paused = PausedWork {
            key: contact_id,
            request: message.request.as_deref(),
            purpose: self.contacts.get(contact_id).map(|contact| &*contact.purpose),
            give_up_at: message.give_up_at,
        };
        let next_at = self.next_pause_check(hold, paused, turn);

        let Some(message) = self.outbox_mut().message_mut(contact_id) else { return };
        message.update_attempts(|attempts| {
            attempts.wait(WaitReason::Held, next_at);
            attempts.last_error = Some(truncate_error(&hold.description()));
        });
    }

    fn drop_reported_message(
        &mut self,
        contact: &Contact,
        state: ContactState,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        if let Some(message) = self.outbox_mut().take(&contact.id)
            && contact.sent_at.is_none()
        {
            let detail = format!("it was reported as {} while it was queued", state.as_str());
            let unsent =
                UnsentMessage::from_message(message, contact, state.as_str().into(), detail, turn.now);
            self.record_not_sent(UnsentMessage { doubtful: false, ..unsent }, effects);
        }
    }

    /// Handles quiet hours that began before the message was sent. A definitely unsent message releases its slot and is decided again; one
    /// that may have been sent waits, keeping its key.
    fn defer_for_quiet_hours(
        &mut self,
        contact_id: &str,
        delay: Delay,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let Some(message) = self.outbox_mut().message_mut(contact_id) else { return };
        message.update_attempts(|attempts| attempts.wait(delay.reason, delay.until));
        if delay.until >= message.give_up_at {
            // It expires at its own time, and is then listed with the gateway's last error.
            return;
        }

        let give_up_at = match delay.plan(turn.now, Some(message.give_up_at), turn) {
            Ok(deferral) => deferral.give_up_at,
            Err(objection) => {
                return self.end_message(contact_id, objection.code.into(), objection.detail, turn, effects);
            }
        };

        if message.request.is_some()
            && !message.is_doubtful()
            && let Some(deferred) = self.cancel_and_recover_request(contact_id, delay.until, turn, effects)
        {
            let deferred = DeferredRequest { give_up_at, ..deferred }.with_reason(delay.reason);
            self.defer_in_slot(deferred, give_up_at, turn);
        }
    }

    /// Releases the slot of a message that was certainly not sent, and recovers its request for a later decision.
    pub(crate) fn cancel_and_recover_request(
        &mut self,
        contact_id: &str,
        next_at: Timestamp,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Option<DeferredRequest> {
        let since = self.contacts.get(contact_id).map_or(turn.now, |contact| contact.reserved_at);
        let message = self.outbox_mut().take(contact_id)?;
        self.record_contact_status(contact_id, ResponseKind::Cancelled, turn.now, turn, effects);
        let note = format!(
            "{}: quiet hours began or the playbook changed while it waited",
            NotSentCode::DecidedAgain.as_str()
        );
        self.feedback_mut().trace.record(contact_id, TraceEvent::Abandoned, turn.now, Some(&note));

        let deferral = Deferral { since, next_at, give_up_at: message.give_up_at };
        Some(DeferredRequest::new(*message.request?, deferral))
    }

    pub(crate) fn decide_again(&mut self, deferred: DeferredRequest, turn: Turn<'_>, effects: &mut Effects) {
        let DeferredRequest { ref request, since, give_up_at, .. } = deferred;
        if turn.now >= give_up_at {
            return self.abandon_request(request, NotSentCode::Expired, "it waited too long", turn, effects);
        }

        let pending = PendingRequest { request, since, give_up_at: Some(give_up_at) };
        if let Some(message) = deferred.message {
            return self.send_deferred_message(&pending, message, turn, effects);
        }
        if let Some(refusal) = self.check_delivery_channel(request, &turn.active.playbook) {
            return self.abandon_request(request, refusal.code.into(), &refusal.detail, turn, effects);
        }
        if let Some((code, detail)) = check_audience(request, self, &turn.active.playbook, turn.now) {
            return self.abandon_request(request, code.into(), detail, turn, effects);
        }

        self.as_policy().free_contact_capacity(turn);
        let before = self.encode();
        let mut env = self.decision_env(turn);
        let (effective_request, decided) = self.decide_across_channels(request, turn, &mut env);

        // A pause or an unusable blocklist is polled, and no decision is logged meanwhile.
        if let Some(hold) = decided.decision.holds.first()
            && decided.decision.items.is_empty()
        {
            let next_at =
                self.next_pause_check(hold, PausedWork::for_request(self.id(), request, give_up_at), turn);
            let deferred = DeferredRequest { next_at, ..deferred };
            return self.outbox_mut().defer(deferred.with_reason(WaitReason::Held));
        }
        if let Some(wait) = Delay::for_blocklist(&decided.decision) {
            let deferred = DeferredRequest { next_at: wait.until.min(give_up_at), ..deferred };
            return self.outbox_mut().defer(deferred.with_reason(wait.reason));
        }

        let recorded = self.record_decision(&pending, effective_request, decided, env, &before, turn);
        effects.absorb(recorded.effects);
    }

    fn send_to_adapter(
        &mut self,
        contact_id: &str,
        admission: Admission,
        adapter: &Adapter,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let Some(contact) = self.contacts.get(contact_id).cloned() else { return };
        let customer = self.id.clone();
        let to = self.use_address(&contact, turn, effects);
        let playbook = &turn.active.playbook;
        let mut hold_attributes = contact_hold_attributes(&contact, self, playbook);
        hold_attributes.customer = customer_keys(self, playbook);
        hold_attributes.entered_by.take_if(|_| turn.version < ClusterVersion::V7);

        // A provider may queue a message for hours, and an SMSC keeps a text until the phone is switched on.
        let expires_at = arrival_deadline(&contact, self, playbook, turn.now);

        let Some(message) = self.outbox_mut().message_mut(contact_id) else { return };
        message.update_attempts(|attempts| {
            attempts.start(contact_id, &admission, adapter, turn.now);
        });

        let attempt = OutboundMessage::from_attempt(
            customer,
            contact_id,
            &message.attempts(),
            admission,
            adapter,
            turn.now,
        );
        effects.changed = true;
        effects.dispatches.push(OutboundMessage {
            channel: contact.channel,
            purpose: contact.purpose,
            offer: contact.offer,
            line: contact.line,
            to,
            content: message.content.clone(),
            script: message.script.clone(),
            hold_attributes: Some(hold_attributes),
            expires_at,
            begin_by: attempt.begin_by.min(expires_at),
            ..attempt
        });
    }
}

/// A decision request in progress.
pub(crate) struct PendingRequest<'a> {
    /// The request as received.
    pub request: &'a DecisionRequest,
    /// When the request was first received.
    pub since: Timestamp,
    /// Until when it may wait; `None`: the first quiet hours that delay it set the limit.
    pub give_up_at: Option<Timestamp>,
}
