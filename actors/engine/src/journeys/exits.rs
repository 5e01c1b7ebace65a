//! Ends instances from outside their steps: by `exit_on`, by a restart, by a merge, or on request.
//!
//! Their queued messages are cancelled. Their orders continue, since the other system may already have them.

use super::entry::instance_key;
use super::queued::Sender;
use super::waits::is_for_other_instance;
use crate::effects::Effects;
use crate::inputs::Turn;
use crate::journeys::JourneysMut;
use crate::profile::journey_inputs::{CurrentEvent, JourneyInputs};
use crate::state::journey::RecentExit;
use crate::state::{Customer, JourneyInstance, JourneyRef, NotSentCode, Order, UnsentMessage};
use playbook::base::command_error::CommandError;
use playbook::base::origin::Origin;
use playbook::base::word::InternedStr;
use playbook::journeys::ExitCondition;
use playbook::{Journey, Name, Value};
use std::sync::Arc;

/// The saved field with the lasting offer that the instance has last sold.
const SOLD: &str = "order.sold";

impl JourneyInstance {
    pub(super) fn record_acceptance(&mut self, offer: &str, turn: Turn<'_>) {
        if turn.active.offer_or_removed(offer).is_some_and(|offer| offer.lasts_ms() > 0) {
            self.save_field(SOLD, Value::Text(offer.to_owned()));
        }
    }

    pub(super) fn sold_product(&self) -> Option<&str> {
        self.event.iter().find(|(field, _)| **field == *SOLD)?.1.as_text()
    }
}

impl JourneysMut<'_> {
    /// Ends all instances of a journey, which need not be in the active playbook. Also cancels the messages of those that have ended.
    /// Returns the numbers of instances and of messages.
    pub(crate) fn on_journey_leave(
        &mut self,
        journey: &Name,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<(usize, usize), CommandError> {
        let is_own = |_: &Customer, sender: &Sender<'_>| sender.journey == journey;
        let detail = "the customer was removed from the journey";
        let cancelled =
            self.cancel_journey_messages(&is_own, NotSentCode::JourneyExited, detail, turn, effects);
        let mut removed = 0;
        while let Some(ix) = self.journeys.running.iter().position(|instance| instance.journey == *journey) {
            let instance = self.remove_instance(ix, effects);
            self.end_journey(instance, "removed".into(), turn, effects);
            removed += 1;
        }
        if !effects.changed
            && turn.active.playbook.journeys.get(journey).is_none()
            && self.journeys.past().all(|past| past.journey != *journey)
        {
            return Err(CommandError::new(
                "unknown_journey",
                format!("the active playbook has no journey {journey}"),
            ));
        }
        Ok((removed, cancelled))
    }

    pub(crate) fn cancel_exited_messages(
        &mut self,
        instance: &JourneyInstance,
        detail: &str,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let is_own = |customer: &Customer, sender: &Sender<'_>| customer.is_sent_by(sender, instance);
        self.cancel_journey_messages(&is_own, NotSentCode::JourneyExited, detail, turn, effects);
    }

    /// Takes the exits that time or an import has made true, before a journey's offer is shown or accepted.
    pub(crate) fn apply_exits_before_offer(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        if self.journeys.running().any(|instance| instance.offer.is_some()) {
            self.apply_exit_conditions(None, turn, effects);
        }
    }

    /// Ends the instances for which an exit condition holds.
    pub(super) fn apply_exit_conditions(
        &mut self,
        event: Option<&CurrentEvent<'_>>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        for ix in (0..self.journeys.running.len()).rev() {
            let instance = &self.journeys.running[ix];
            let Some(journey) = turn.active.journey(&instance.journey, &instance.version).cloned() else {
                continue;
            };
            let event = event.filter(|event| {
                !journey.exits.is_empty() && self.concerns_instance(event, instance, &journey, turn)
            });
            if let Some(exit) = self.find_exit(&journey, instance.sold_product(), event, turn) {
                let instance = self.remove_instance(ix, effects);
                self.take_exit(instance, exit, turn, effects);
            }
        }
    }

    /// Records an exit event, because the event that would have entered the journey may still be on its way.
    pub(super) fn record_exit_event(&mut self, event: &CurrentEvent<'_>, turn: Turn<'_>) {
        for journey in journeys_ended_by(event, turn) {
            let mut exits = journey.exits.iter().filter(|exit| exit.on.is_some());
            if !exits.any(|exit| self.meets_exit(exit, journey, None, Some(event), turn)) {
                continue;
            }

            let mut key = None;
            if journey.entry.has_event_key() {
                key = instance_key(journey, &JourneyInputs::new(self, journey, Some(event), turn)).flatten();
            }
            let is_final = key.is_some() && journey.entry.is_per_event_key();
            let remembered_from = if is_final { turn.now } else { event.at };
            if !journey.entry.is_historical(remembered_from, turn.now) {
                let expires_at = remembered_from.plus_ms(journey.entry.within_ms);
                let journey = Name::clone(&journey.id);
                self.journeys_mut().record_exit(RecentExit { journey, key, at: event.at, expires_at });
            }
        }
    }

    /// Ends an instance that is no longer among the running ones.
    pub(super) fn take_exit(
        &mut self,
        mut instance: JourneyInstance,
        exit: &ExitCondition,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        self.cancel_exited_messages(&instance, "an exit condition of its journey was met", turn, effects);
        if let Some(goal) = &exit.goal {
            self.record_goal(&mut instance, goal, turn, effects);
        }
        self.end_journey(instance, "exit_on".into(), turn, effects);
    }

    /// Makes a new instance the successor of the earlier one with its key. It adopts the open orders, so that its steps await them.
    pub(super) fn replace_instance(
        &mut self,
        successor: &mut JourneyInstance,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        if let Some(ix) =
            self.journeys.running.iter().position(|instance| instance.is_same_instance(successor))
        {
            self.end_as_restarted(ix, turn, effects);
        }
        let Some(last_entry) = self.journeys.last_entry(&successor.journey, successor.key.as_ref()) else {
            return;
        };
        // The keys of messages and orders derive from the time of entry, and a batch may restart a journey at once.
        successor.entered_at = successor.entered_at.max(last_entry.plus_ms(1));
        let predecessor = JourneyRef { entered_at: last_entry, ..JourneyRef::from(&*successor) };
        let is_adopted = |order: &&Order| order.is_open() && order.journey.as_ref() == Some(&predecessor);
        let keys = Vec::from_iter(
            self.orders().all().iter().filter(is_adopted).map(|order| Name::clone(&order.key)),
        );
        for key in keys {
            self.as_orders().assign_to_journey(&key, JourneyRef::from(&*successor));
        }
    }

    /// Ends the future-dated instances that would have kept a new one out, and forgets the future-dated entry with its key.
    pub(super) fn drop_future_dated(
        &mut self,
        successor: &JourneyInstance,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let is_replaced = |instance: &JourneyInstance| {
            let is_in_group = successor.group.is_some() && instance.group == successor.group;
            instance.entered_at.is_future_dated(turn.now)
                && (instance.is_same_instance(successor) || is_in_group)
        };
        while let Some(ix) = self.journeys.running.iter().position(is_replaced) {
            self.end_as_restarted(ix, turn, effects);
        }

        self.journeys_mut().past.retain(|past| {
            past.journey != successor.journey
                || past.key != successor.key
                || !past.entered_at.is_future_dated(turn.now)
        });
    }

    fn end_as_restarted(&mut self, ix: usize, turn: Turn<'_>, effects: &mut Effects) {
        let instance = self.remove_instance(ix, effects);
        self.cancel_exited_messages(&instance, "its journey was restarted", turn, effects);
        self.end_journey(instance, "restarted".into(), turn, effects);
    }
}

impl Customer {
    /// Refuses an abandoned message of a journey that the customer has left by an exit, or may have.
    pub(crate) fn check_no_exit(&self, unsent: &UnsentMessage, turn: Turn<'_>) -> Result<(), InternedStr> {
        let Some((id, _)) = unsent.origin.as_ref().and_then(Origin::step) else { return Ok(()) };
        let journey = turn.active.playbook.journeys.get(id).ok_or("journey_gone")?;
        if self.find_exit(journey, None, None, turn).is_some() {
            return Err(NotSentCode::JourneyExited.as_str());
        }

        let draft = unsent.contact_id.as_ref().and_then(|contact_id| self.outbox.draft(contact_id));
        let sender = draft.and_then(|draft| draft.step.as_ref()?.instance.as_ref());
        let may_have_sent = |other: &Name, key: &Option<Name>, entered_at| {
            other == id
                && sender.map_or(entered_at <= unsent.at, |sender| {
                    (&sender.key, sender.entered_at) == (key, entered_at)
                })
        };
        let mut is_known = self
            .journeys
            .running()
            .any(|running| may_have_sent(&running.journey, &running.key, running.entered_at));

        for past in
            self.journeys.past().filter(|past| may_have_sent(&past.journey, &past.key, past.entered_at))
        {
            if sender.is_none() && past.ended_at < unsent.at {
                continue;
            }
            if *past.reason != *"end"
                || self.journeys.is_overtaken(journey, past.key.as_ref(), past.entered_at, turn.now)
            {
                return Err(NotSentCode::JourneyExited.as_str());
            }

            // An exit event after the instance's end is remembered only for so long.
            is_known |= !journey.entry.is_historical(past.ended_at, turn.now)
                || journey.exits.iter().all(|exit| exit.on.is_none());
        }
        if is_known { Ok(()) } else { Err("journey_ended") }
    }

    /// The first exit condition that holds. Without an event, only those with a rule alone can.
    ///
    /// What the instance itself has `sold` meets none, which would cut off its order and its confirmation.
    pub(super) fn find_exit<'j>(
        &self,
        journey: &'j Journey,
        sold: Option<&str>,
        event: Option<&CurrentEvent<'_>>,
        turn: Turn<'_>,
    ) -> Option<&'j ExitCondition> {
        journey.exits.iter().find(|exit| self.meets_exit(exit, journey, sold, event, turn))
    }

    pub(super) fn meets_exit(
        &self,
        exit: &ExitCondition,
        journey: &Journey,
        sold: Option<&str>,
        event: Option<&CurrentEvent<'_>>,
        turn: Turn<'_>,
    ) -> bool {
        exit.on.as_ref().is_none_or(|kind| event.is_some_and(|event| **kind == *event.kind))
            && exit.when.as_ref().is_none_or(|when| {
                when.holds(&JourneyInputs::new(self, journey, event, turn).without_sale_of(sold))
                    == Some(true)
            })
    }

    /// An event that carries the instance's key always concerns it. One without a key does, unless it is history from before the entry.
    fn concerns_instance(
        &self,
        event: &CurrentEvent<'_>,
        instance: &JourneyInstance,
        journey: &Journey,
        turn: Turn<'_>,
    ) -> bool {
        let inputs = JourneyInputs::new(self, journey, Some(event), turn);
        let has_key = journey.entry.has_event_key() && instance_key(journey, &inputs).is_some();
        !is_for_other_instance(journey, instance, &inputs)
            && (has_key
                || event.at >= instance.entered_at
                || !journey.entry.is_historical(event.at, turn.now))
    }
}

/// The journeys that this event may end, and that another event can still enter.
pub(crate) fn journeys_ended_by<'a>(
    event: &CurrentEvent<'a>,
    turn: Turn<'a>,
) -> impl Iterator<Item = &'a Arc<Journey>> {
    let at = event.at;
    turn.active.playbook.journeys.on_exit_event(event.kind).filter(move |journey| {
        !journey.is_archived
            && (journey.entry.is_per_event_key() || !journey.entry.is_historical(at, turn.now))
    })
}
