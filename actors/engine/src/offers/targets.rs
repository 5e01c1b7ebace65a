//! Offers accepted through events (`accepted_by`): a decision sets the target, a receipt starts its window, events add to it, and reaching
//! it is an acceptance like any other ([`crate::conversation::respond`]).

use crate::effects::{Decision, Effects};
use crate::inputs::{Event, Response, ResponseTarget, Turn};
use crate::offers::OffersMut;
use crate::offers::presented_price::price_to_store;
use crate::profile::context::DecisionInputs;
use crate::profile::context::terms::{AMOUNT_MAX, target_of};
use crate::profile::event::AppliedEvent;
use crate::state::Target;
use crate::state::offers::promises::Promise;
use crate::state::offers::targets::{Amount, TargetState};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;
use playbook::offer::Offer;
use playbook::{Name, Timestamp, Value};

/// A response tried to accept an offer that can only be accepted through events.
pub const NEEDS_EVENT: InternedStr = "needs_event";
/// Longer string fields of an event are not stored for the order.
const TEXT_BYTES_MAX: usize = 256;

impl OffersMut<'_> {
    /// Creates the targets and promises for the offer that a decision sends, or the offers that it shows.
    pub(crate) fn set_targets(
        &mut self,
        decision: &Decision,
        request: &DecisionRequest,
        origin: &Origin,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let playbook = &*turn.active.playbook;
        let now = turn.now;
        let is_sent = decision.direction == Direction::Outbound;
        for item in decision.items.iter().filter(|item| !is_sent || item.rank == 1) {
            let Some(offer) = playbook.offer(&item.offer) else { continue };
            let Some(rule) = offer.accepted_by() else { continue };
            let inputs = DecisionInputs { basis: decision.basis, ..self.decision_rule_inputs(request, turn) };
            let Some(at_least) = target_of(&inputs, offer) else { continue };
            let promise = Promise::from_offer(offer, &inputs, origin);
            self.promise(&offer.id, promise, &decision.decision_id, now, effects);

            // Another impression does not extend the window.
            if !is_sent && self.targets.running(&offer.id, now).is_some() {
                continue;
            }
            let is_shown = !is_sent
                && item.rank == 1
                && request.delivery != Delivery::Prefetch
                && !matches!(&*decision.channel, "desk" | "ivr");
            let is_only_listed =
                |target: &Target| target.direction == Direction::Inbound && target.presented_at.is_none();
            self.targets_mut().0.retain(|target| target.offer != offer.id || !is_only_listed(target));
            let target = Target {
                offer: Name::clone(&offer.id),
                decision_id: decision.decision_id.clone(),
                contact_id: item.contact_id.clone(),
                channel: Name::clone(&decision.channel),
                direction: decision.direction,
                decided_at: now,
                at_least,
                within_ms: rule.within_ms,
                presented_at: is_shown.then_some(now),
                until: now.plus_ms(rule.within_ms),
                amounts: Vec::new(),
                event: Vec::new(),
                state: TargetState::Open,
                price: price_to_store(decision, &offer.id, playbook),
            };
            self.targets_mut().add(target, now);
        }
    }

    /// Starts a target's window on a receipt. A rejection closes all of the offer's targets; a delivery failure suspends that message's
    /// target.
    pub(crate) fn update_target_windows(
        &mut self,
        response: &Response,
        response_target: &ResponseTarget,
        now: Timestamp,
    ) {
        use ResponseKind::{
            Accepted, Cancelled, Clicked, Delivered, Expired, Failed, Ignored, Rejected, Seen, Sent,
        };
        let offer = &response_target.subject.offer;
        if !self.targets.0.iter().any(|target| target.offer == *offer) {
            return;
        }
        let contact = response_target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let message = contact.filter(|contact| contact.direction == Direction::Outbound);
        let has_failed = message.is_some_and(|message| !message.holds_slot());
        let message = message.and(response_target.contact.as_ref());
        let is_affected = |target: &&mut Target| match target.direction {
            Direction::Outbound => message.is_some() && target.contact_id.as_ref() == message,
            Direction::Inbound => message.is_none() && target.offer == *offer,
        };
        let at = response.at.unwrap_or(now).min(now);
        match response.kind {
            Rejected => self.targets_mut().close(offer),
            Accepted | Ignored => {}
            // Keep the target, in case a later receipt shows that the message arrived.
            Sent | Failed | Expired | Cancelled if has_failed => {
                self.targets_mut()
                    .0
                    .iter_mut()
                    .filter(is_affected)
                    .for_each(|target| target.presented_at = None);
            }
            Failed | Expired | Cancelled => {}
            Sent | Delivered | Seen | Clicked => {
                for target in self.targets_mut().0.iter_mut().filter(is_affected) {
                    let at = at.max(target.decided_at);
                    if target.presented_at.is_none() || response.kind == Delivered && message.is_some() {
                        target.until = target.until.max(at.plus_ms(target.within_ms));
                    }
                    target.presented_at = Some(target.presented_at.map_or(at, |previous| previous.min(at)));
                }
            }
        }
    }

    /// Adds an event to the targets that it counts for.
    pub(crate) fn add_event_to_targets(&mut self, event: &Event, applied: &AppliedEvent<'_>, turn: Turn<'_>) {
        for ix in 0..self.targets.0.len() {
            let target = &self.targets.0[ix];
            let Some(rule) = turn.active.offer_or_removed(&target.offer).and_then(Offer::accepted_by) else {
                continue;
            };
            let is_reversal = rule.reversed_by.as_deref() == Some(event.kind.as_str());
            let inputs = applied.rule_inputs(self);
            if *rule.event != *event.kind && !is_reversal
                || rule.when.as_ref().is_some_and(|when| when.holds(&inputs) != Some(true))
                || applied.at.plus_ms(1000) <= target.decided_at
            {
                continue;
            }
            let amount = rule.sum.as_ref().map_or(Some(1.0), |sum| sum.value(&inputs));
            let Some(amount) = amount.filter(|amount| amount.abs() <= AMOUNT_MAX) else { continue };
            let amount = if is_reversal { -amount.abs() } else { amount };
            let is_in_flight = target.contact_id.as_ref().is_some_and(|id| self.outbox.message(id).is_some());
            let target = &mut self.targets_mut().0[ix];
            if amount > 0.0 && target.state == TargetState::Open && target.reached_at().is_none() {
                let declared = applied
                    .playbook
                    .events
                    .get(event.kind.as_str())
                    .into_iter()
                    .flat_map(|kind| kind.data.keys());
                let fields = declared.filter_map(|field| Some((Name::clone(field), event.data.at(field)?)));
                let is_short =
                    |value: &Value| !matches!(value, Value::Text(text) if text.len() > TEXT_BYTES_MAX);
                target.event = fields
                    .filter(|(_, value)| is_short(value))
                    .map(|(field, value)| (field, value.clone()))
                    .collect();
            }
            target.add(Amount { at: applied.at, amount, is_in_flight });
        }
    }

    /// Events count for nothing while the offer's message has certainly not been sent.
    pub(crate) fn discard_amounts_of_unsent(&mut self) {
        for ix in 0..self.targets.0.len() {
            let target = &self.targets.0[ix];
            if !target.amounts.is_empty()
                && target.contact_id.as_ref().is_some_and(|id| self.outbox.is_definitely_unsent(id))
            {
                self.targets_mut().0[ix].amounts.clear();
            }
        }
    }

    /// Marks one target as accepted or reversed, and returns it as it was before.
    pub(crate) fn settle_next_target(&mut self) -> Option<Target> {
        let ix = self.targets.0.iter().position(|target| match target.state {
            TargetState::Open => target.presented_at.is_some() && target.reached_at().is_some(),
            TargetState::Accepted => target.reached_at().is_none(),
            TargetState::Reversed => false,
        })?;

        let target = self.targets.0[ix].clone();
        if let Some(reached_at) = target.reached_at() {
            self.targets_mut().0[ix].state = TargetState::Accepted;
            self.close_superseded(&target, reached_at);
        } else {
            self.targets_mut().0[ix].state = TargetState::Reversed;
        }
        Some(target)
    }

    /// Drops the other open targets of an accepted offer. One with a promise of its own stands unless the same event counts for it: the
    /// offer may have been sent again before the file with that event arrived.
    fn close_superseded(&mut self, accepted: &Target, reached_at: Timestamp) {
        let stands = |other: &Target| {
            let promise = self.promises.find(&other.offer, &other.decision_id);
            promise.is_some_and(|promise| !promise.is_of(&accepted.offer, &accepted.decision_id))
                && !(other.decided_at.plus_ms(-1000)..other.until).contains(&reached_at)
        };
        let is_kept = |other: &&Target| {
            other.offer != accepted.offer || other.state != TargetState::Open || stands(other)
        };
        let kept = self.targets.0.iter().filter(is_kept).cloned().collect();
        self.targets_mut().0 = kept;
    }

    pub(crate) fn remove_target(&mut self, target: &Target) {
        self.targets_mut()
            .0
            .retain(|other| other.decision_id != target.decision_id || other.offer != target.offer);
    }
}
