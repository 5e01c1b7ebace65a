//! Puts a message that needs no decision into the outbox: chooses its channel, then reserves its contact or defers it.
//!
//! From there it takes the same path as an offer; see [`super::send_and_retry`].

use crate::effects::{Effects, TakenUnit, facts};
use crate::inputs::Turn;
use crate::policy::blocklists::retry_after_ms;
use crate::policy::clearance::{Objection, caps_matched, message_quota_units, send_objections};
use crate::policy::holds::find_blocking_hold;
use crate::policy::quiet_hours::Delay;
use crate::sending::SendingMut;
use crate::sending::deferral::deferring_quiet_hours;
use crate::sending::deferral::spreading::PausedWork;
use crate::sending::send_and_retry::{MessageToSend, PendingRequest};
use crate::sending::unit_reuse::unit_limits;
use crate::state::policy::contact_history::{ContactSubject, MESSAGE};
use crate::state::sending::outbox::DeferredMessage;
use crate::state::sending::outbox::drafts::MessageDraft;
use crate::state::{
    Contact, ContactState, Customer, DeferredRequest, DeliveryState, MessageStepRef, NotSentCode,
    Reservation, WaitReason, WaitingMessage,
};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::origin::Origin;
use playbook::contact_rules::OnQuiet;
use playbook::{Name, Timestamp};

/// The channel on which a message may be sent, and any delay there.
pub(crate) struct MessageRoute {
    /// Not reserved yet.
    pub contact: Contact,
    units: Vec<TakenUnit>,
    fallback_channels: Vec<Name>,
    give_up_at: Timestamp,
    delay: Option<Delay>,
    /// When to check again, if a sending pause stops every usable channel.
    pub pause_check_at: Option<Timestamp>,
}

impl SendingMut<'_> {
    /// Queues or defers a message. Idempotent by its key.
    ///
    /// # Errors
    /// The objection that prevents sending. Nothing is changed.
    pub fn send_message(&mut self, message: &MessageToSend, turn: Turn<'_>) -> Result<Effects, Objection> {
        self.send_step_message(message, None, turn)
    }

    /// Like [`Self::send_message`], and keeps the step's template inputs while the message waits.
    pub(crate) fn send_step_message(
        &mut self,
        message: &MessageToSend,
        step: Option<&MessageStepRef>,
        turn: Turn<'_>,
    ) -> Result<Effects, Objection> {
        if self.has_message(&message.key) {
            return Ok(Effects::default());
        }

        let channels = self.message_channels(message, turn);
        let route = self.route_or_switch(message, &channels, turn)?;
        self.queue_message(message, step, route, None, turn)
    }

    /// Checks a deferred message again, and queues, defers or abandons it.
    pub(crate) fn send_deferred_message(
        &mut self,
        pending: &PendingRequest<'_>,
        deferred: Box<DeferredMessage>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let request = pending.request;
        let message = deferred.to_message(request);
        let channels = Vec::from_iter(message.channel.iter().chain(&deferred.fallback_channels).cloned());
        let route = self.route_or_switch(&message, &channels, turn);

        let result = route.and_then(|route| {
            let Some(check_at) = route.pause_check_at else {
                effects.absorb(self.queue_message(
                    &message,
                    deferred.step.as_ref(),
                    route,
                    Some(pending),
                    turn,
                )?);
                return Ok(());
            };

            let delay = if deferred.step.is_some() {
                Delay::for_paused_step(check_at)
            } else {
                Delay::for_pause(check_at, 0)
            };
            let deferral = delay.plan(pending.since, pending.give_up_at, turn)?;
            let paused = DeferredRequest::new(request.clone(), deferral).with_reason(delay.reason);
            self.outbox_mut().defer(DeferredRequest { message: Some(deferred), ..paused });
            Ok(())
        });

        if let Err(objection) = result {
            self.abandon_request(request, objection.code.into(), &objection.detail, turn, effects);
        }
    }

    /// Like [`Self::route_message`], and tries the customer's other channels in quiet hours with `switch_channel`.
    pub(crate) fn route_or_switch(
        &mut self,
        message: &MessageToSend,
        channels: &[Name],
        turn: Turn<'_>,
    ) -> Result<MessageRoute, Objection> {
        let route = self.route_message(message, channels, turn);
        if !route.as_ref().is_err_and(|objection| objection.on_hit == Some(OnQuiet::SwitchChannel)) {
            return route;
        }

        let others = self.channels_instead_of(&channels[0], &turn.active.playbook);
        self.route_message(message, &others, turn).or(route)
    }

    /// Selects the first channel whose only objections are deferring quiet hours, preferring one that is not paused.
    pub(crate) fn route_message(
        &mut self,
        message: &MessageToSend,
        channels: &[Name],
        turn: Turn<'_>,
    ) -> Result<MessageRoute, Objection> {
        let playbook = &turn.active.playbook;
        if self.outbox.is_full() {
            return Err(Objection::new(
                NotSentCode::OutboxFull,
                "too many messages are already queued for this customer",
            ));
        }
        self.as_policy().free_contact_capacity(turn);
        if !self.has_contact_capacity(turn.active) {
            return Err(Objection::new(
                NotSentCode::ContactsFull,
                "too many contacts of this customer are still needed",
            ));
        }

        let id = self.message_id(&message.key);
        let mut last_objection =
            Objection::new(NotSentCode::NoAdapter, "none of its candidate channels has an adapter");
        let mut delayed = None;
        for (ix, channel) in channels.iter().enumerate() {
            let Some(adapter) = playbook.adapter(channel) else { continue };
            let mut contact = self.contact_for(&id, message, channel, turn);
            let mut objections = send_objections(&contact, self, playbook, turn.now);

            // A message that only awaits a blocklist is queued anyway.
            let address_objection = self.address_objection(&contact, turn);
            objections.extend(address_objection.filter(|objection| retry_after_ms(objection.code).is_none()));
            let units = message_quota_units(&contact, self, playbook, turn.now);
            objections.extend(quota_objection(&units, turn));
            let delay = deferring_quiet_hours(&objections, &contact, self, turn);
            if !objections.is_empty() && delay.is_none() {
                let decisive = objections.iter().position(|objection| objection.on_hit.is_none());
                last_objection = objections.swap_remove(decisive.unwrap_or(0));
                continue;
            }

            contact.units = units.iter().map(|taken| taken.unit.clone()).collect();
            let pause = find_blocking_hold(&contact, self, playbook, &turn.active.holds);
            let paused = PausedWork::for_step(&id, &message.purpose, turn.now);
            let route = MessageRoute {
                give_up_at: contact.expires_at.min(turn.now.plus_ms(adapter.give_up_after_ms)),
                pause_check_at: pause.map(|pause| self.next_pause_check(pause, paused, turn)),
                fallback_channels: channels[ix + 1..].to_vec(),
                contact,
                units,
                delay,
            };

            let would_expire = delay.is_some_and(|hold| hold.plan(turn.now, None, turn).is_err());
            if route.pause_check_at.is_none() && !would_expire {
                return Ok(route);
            }
            delayed.get_or_insert(route);
        }
        delayed.ok_or(last_objection)
    }

    /// Reserves the message's contact, or defers it in quiet hours. `earlier` is set if it has been deferred before.
    pub(crate) fn queue_message(
        &mut self,
        message: &MessageToSend,
        step: Option<&MessageStepRef>,
        route: MessageRoute,
        earlier: Option<&PendingRequest<'_>>,
        turn: Turn<'_>,
    ) -> Result<Effects, Objection> {
        let mut effects = Effects::changed();
        let MessageRoute { contact, fallback_channels, .. } = route;

        // An order's text outlasts a sending pause as a step does, but has no instance in which to wait.
        let pause = match message.origin {
            Some(Origin::Order { .. }) => route.pause_check_at.map(Delay::for_paused_step),
            _ => None,
        };
        if let Some(delay) = route.delay.or(pause) {
            let request = DecisionRequest {
                purpose: Some(Name::clone(&message.purpose)),
                delivery: Delivery::OutboxNow,
                explicit_origin: message.origin.clone().map(Box::new),
                ..DecisionRequest::new(Name::clone(&contact.channel), Direction::Outbound)
            };
            let since = earlier.map_or(turn.now, |earlier| earlier.since);
            let deferral = delay.plan(since, earlier.and_then(|earlier| earlier.give_up_at), turn)?;

            let mut deferred = DeferredRequest::new(request, deferral).with_reason(delay.reason);
            deferred.message = Some(Box::new(DeferredMessage {
                key: message.key.clone(),
                journey: Name::clone(&message.subject),
                content: message.content.clone(),
                step: step.cloned(),
                fallback_channels,
            }));
            self.outbox_mut().defer(deferred);
            return Ok(effects);
        }

        self.outbox_mut().enqueue(WaitingMessage {
            contact_id: contact.id.clone(),
            content: message.content.clone(),
            script: String::new(),
            attempts: 0,
            next_at: turn.now,
            give_up_at: route.give_up_at,
            state: DeliveryState::NotSent,
            last_error: None,
            request: None,
            fallback_channels,
            status: None,
        });
        if let Some(check_at) = route.pause_check_at {
            self.delay_message(&contact.id, WaitReason::Held, check_at);
        }
        if step.is_some() {
            self.outbox_mut().insert_draft(MessageDraft {
                contact_id: contact.id.clone(),
                playbook: Name::clone(&turn.active.playbook.id),
                step: step.cloned(),
                unit_limits: unit_limits(&contact, &turn.active.playbook),
            });
        }

        self.as_policy().reserve_contact(contact.clone());
        effects.emit(facts::from_contact(&contact, ContactState::Reserved.as_str(), turn.now));
        effects.contacts.push(contact);
        effects.units.taken = route.units;
        Ok(effects)
    }
}

impl Customer {
    /// Whether a message with this key was already reserved or deferred.
    pub(crate) fn has_message(&self, key: &str) -> bool {
        let mut deferred = self.outbox.deferred().filter_map(|deferred| deferred.message.as_ref());
        deferred.any(|message| message.key == key) || self.contacts.get(&self.message_id(key)).is_some()
    }

    pub(crate) fn message_channels(&self, message: &MessageToSend, turn: Turn<'_>) -> Vec<Name> {
        match &message.channel {
            Some(channel) => vec![Name::clone(channel)],
            None => self.preferred_channels(&turn.active.playbook),
        }
    }

    /// The contact id for a message key.
    pub(crate) fn message_id(&self, key: &str) -> String {
        format!("m-{:032x}", xxhash_rust::xxh3::xxh3_128(format!("{}\n{key}", self.id()).as_bytes()))
    }

    fn contact_for(&self, id: &str, message: &MessageToSend, channel: &Name, turn: Turn<'_>) -> Contact {
        let playbook = &turn.active.playbook;
        let reservation = Reservation {
            id: id.to_owned(),
            decision_id: String::new(),
            channel: Name::clone(channel),
            line: None,
            provider: playbook.provider(channel).cloned(),
            direction: Direction::Outbound,
            at: turn.now,
            expires_at: turn.now.plus_ms(CONTACT_TTL_MS),
            matched_caps: Vec::new(),
            units: Vec::new(),
            response_window_ms: None,
        };
        let subject = ContactSubject {
            offer: Name::clone(&message.subject),
            family: "".into(),
            group: "".into(),
            owner: "own".into(),
            kind: MESSAGE.into(),
            purpose: Name::clone(&message.purpose),
        };
        let mut contact = Contact::reserve(reservation, subject);
        contact.origin.clone_from(&message.origin);
        contact.charge = Some(self.charge_for(&contact, &message.content, turn));
        contact.matched_caps = caps_matched(&contact, self, playbook, turn.now);
        contact
    }
}

impl DeferredMessage {
    pub(crate) fn to_message(&self, request: &DecisionRequest) -> MessageToSend {
        MessageToSend {
            key: self.key.clone(),
            channel: Some(Name::clone(&request.channel)),
            purpose: request.purpose.clone().unwrap_or_default(),
            subject: Name::clone(&self.journey),
            content: self.content.clone(),
            origin: request.explicit_origin.as_deref().cloned(),
        }
    }
}

/// An objection if a quota is exhausted.
fn quota_objection(units: &[TakenUnit], turn: Turn<'_>) -> Option<Objection> {
    let full = units.iter().find(|taken| turn.is_exhausted(&taken.unit))?;
    let cap = full.unit.cap.split('/').next().unwrap_or_default();
    let detail = format!("the shared cap {cap} is used up by other customers");
    Some(Objection { until: full.unit.to, ..Objection::new(NotSentCode::Cap, detail) })
}
