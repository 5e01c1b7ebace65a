//! Sends a journey step's offer.
//!
//! The step makes an ordinary outbound request, and the decision is kept only if the step's offer is its top recommendation.
//! Otherwise nothing changes, and the offer remains a candidate for other requests. Without arbitration, the request is for that offer
//! alone. For delivery, see [`crate::sending::send_and_retry`].

use super::queued::offer_key;
use super::steps::DEFINITION_RETRY_MS;
use crate::decision::reasons::main_reason::main_reason;
use crate::decision::stages::trigger;
use crate::decision::{Arm, DecisionEffects};
use crate::effects::Effects;
use crate::inputs::Turn;
use crate::journeys::JourneysMut;
use crate::policy::blocklists::retry_after_ms;
use crate::policy::holds::{self, offer_hold_attributes};
use crate::policy::quiet_hours::Delay;
use crate::sending::deferral::spreading::PausedWork;
use crate::sending::send_and_retry::PendingRequest;
use crate::state::journey::SENDING_DELAY_MS_MAX;
use crate::state::{Deferral, JourneyInstance, NotSentCode, UnsentMessage};
use playbook::Name;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::contact_rules::OnQuiet;
use playbook::journeys::{Action, OfferStep};
use playbook::offer::Offer;

/// The retry interval for an offer that did not rank first, until the step is left. A day may change the customer's data.
const RETRY_INTERVAL_MS: i64 = DAY_MS;
/// Maximum decisions per attempt while exploration ranks another offer first. At 10 % exploration, one customer in 100 million has to wait
/// for the next attempt.
const EXPLORATION_ATTEMPTS_MAX: i64 = 8;

impl JourneysMut<'_> {
    /// Sends the offer of every journey step that is due.
    pub(super) fn send_journey_offers(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        for ix in 0..self.journeys.running.len() {
            let Some(instance) = self.journeys.running.get(ix) else { return };
            let is_due = instance.next_attempt_at.is_some_and(|at| at <= turn.now);
            if !is_due || instance.sending.is_blocked() {
                continue;
            }
            let mut instance = instance.clone();
            let journey = turn.active.journey(&instance.journey, &instance.version).cloned();
            let step = journey.as_ref().and_then(|journey| journey.step(&instance.step));
            match step.map(|step| &step.action) {
                Some(Action::Offer(_)) if self.queued_message(&instance).is_some() => continue,
                Some(Action::Offer(step)) => self.attempt_offer(&mut instance, step, turn, effects),
                _ => {
                    instance.next_attempt_at =
                        journey.is_none().then(|| turn.now.plus_ms(DEFINITION_RETRY_MS));
                }
            }
            self.journeys_mut().running[ix] = instance;
            effects.changed = true;
        }
    }

    /// Records why a step that is about to be left makes no further attempt: a rejection, or a timeout before its first one.
    pub(super) fn record_missed_attempts(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        let is_due = |instance: &&JourneyInstance| instance.next_attempt_at.is_some_and(|at| at <= turn.now);
        for instance in Vec::from_iter(self.journeys.running().filter(is_due).cloned()) {
            let Some(journey) = turn.active.journey(&instance.journey, &instance.version).cloned() else {
                continue;
            };
            let Some(Action::Offer(step)) = journey.step(&instance.step).map(|step| &step.action) else {
                continue;
            };
            let times_out = instance.next_attempt_at <= Some(instance.since)
                && instance.due_at.is_some_and(|at| at <= turn.now)
                && self.response_deadline(&step.offer).is_none();
            if let Some(code) =
                self.rejection_code(step, turn).or(times_out.then_some(NotSentCode::TimedOut.as_str()))
            {
                let withheld = withheld_offer(&instance, step, code, turn.now);
                self.as_sending().revise_withheld(&instance, withheld, turn.now, effects);
            }
        }
    }

    /// Tries to send the offer, and sets the step's timers by the result.
    fn attempt_offer(
        &mut self,
        instance: &mut JourneyInstance,
        step: &OfferStep,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        // The steps come from the customer's version, but the active playbook decides whether they send.
        let active_journey = turn.active.playbook.journeys.get(&instance.journey);
        let (next, reason_code) = if instance.sending.deadline.is_some_and(|at| at <= turn.now) {
            (NextAttempt::Never, Some(NotSentCode::TooLate.as_str().into()))
        } else if instance.sending.deferral.is_some_and(|deferral| deferral.give_up_at <= turn.now) {
            (NextAttempt::Never, Some(NotSentCode::Expired.as_str().into()))
        } else if active_journey.is_some_and(|journey| journey.is_rolled_out_to(self.id())) {
            self.try_send_offer(step, instance, turn, effects)
        } else {
            (NextAttempt::At(turn.now.plus_ms(RETRY_INTERVAL_MS)), Some("not_rolled_out".into()))
        };

        let withheld = reason_code.and_then(|code| withheld_offer(instance, step, &code, turn.now));
        self.as_sending().revise_withheld(instance, withheld, turn.now, effects);

        instance.next_attempt_at = None;
        instance.sending.deferral =
            if let NextAttempt::Deferred(deferral) = next { Some(deferral) } else { None };
        match next {
            NextAttempt::Never => {}
            NextAttempt::Sent => {
                instance.sending.message_deadline = instance.sending.deadline;
                if step.ignore.counts_from_sending {
                    instance.since = turn.now;
                    instance.due_at = Some(turn.now.plus_ms(step.ignore.after_ms));
                }
            }
            NextAttempt::At(at) => {
                // A retry after the deadline would only hide the real reason.
                if instance.sending.deadline.is_none_or(|deadline| at < deadline) {
                    instance.next_attempt_at = Some(at);
                }
            }
            NextAttempt::Deferred(Deferral { next_at: at, .. }) | NextAttempt::Delayed(at) => {
                let at = instance.sending.deadline.map_or(at, |deadline| at.min(deadline));
                instance.next_attempt_at = Some(at);
                if step.ignore.counts_from_sending && at.since_ms(instance.since) < SENDING_DELAY_MS_MAX {
                    instance.due_at = Some(at.plus_ms(step.ignore.after_ms));
                }
            }
            NextAttempt::Capped { resume_at } => {
                instance.due_at = Some(resume_at);
                instance.is_capped = true;
            }
        }
    }

    /// Makes an outbound decision, and keeps it if it selects this offer. Otherwise also returns the reason code.
    fn try_send_offer(
        &mut self,
        step: &OfferStep,
        instance: &JourneyInstance,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> (NextAttempt, Option<Name>) {
        let playbook = &turn.active.playbook;
        let (Some(channel), Some(offer)) = (&step.send, playbook.offer(&step.offer)) else {
            return (NextAttempt::Never, Some(NotSentCode::OfferGone.as_str().into()));
        };
        let offer_filter = Some(OfferFilter::Offers(vec![Name::clone(&step.offer)]));
        let step_request = DecisionRequest {
            purpose: Some(Name::clone(&offer.purpose)),
            limit: 1,
            delivery: Delivery::OutboxNow,
            explicit_origin: Some(Box::new(instance.origin())),
            contact_key: Some(offer_key(self.id(), instance, instance.step_count)),
            offer_filter: offer_filter.clone().filter(|_| !step.arbitrates),
            ..DecisionRequest::new(Name::clone(channel), Direction::Outbound)
        };
        let retry_later = NextAttempt::At(turn.now.plus_ms(RETRY_INTERVAL_MS));
        if let Some(refusal) = self.check_delivery_channel(&step_request, playbook) {
            return (retry_later, Some(refusal.code.into()));
        }

        let wait_for = |customer: &Self, hold| {
            let paused = PausedWork::for_step(customer.id(), &offer.purpose, turn.now);
            let check_at = customer.next_pause_check(hold, paused, turn);
            defer_attempt(instance, Delay::for_paused_step(check_at), holds::CODE, turn)
        };
        if let Some(hold) = instance.origin().entered_by().and_then(|run| turn.active.holds.on_run(run)) {
            return wait_for(self, hold);
        }

        let is_first = |decided: &DecisionEffects| {
            decided.decision.items.first().is_some_and(|first| first.offer == step.offer)
        };
        let mut env = self.decision_env(turn);
        let (mut request, mut decided) = self.decide_across_channels(&step_request, turn, &mut env);
        for attempt in 1..EXPLORATION_ATTEMPTS_MAX {
            let was_exploring = decided.decision.arm == Arm::Test && decided.decision.lineage.is_none();
            if is_first(&decided) || !was_exploring {
                break;
            }
            // Exploration ranked another offer first by chance, so sample again.
            env.decision_id = self.next_decision_id(turn.now.plus_ms(attempt));
            (request, decided) = self.decide_across_channels(&step_request, turn, &mut env);
        }

        if is_first(&decided) {
            let before = self.encode();
            // If the message waits and is decided again, it must not turn into another offer.
            let step_request = DecisionRequest { offer_filter, ..step_request };
            let pending = PendingRequest { request: &step_request, since: turn.now, give_up_at: None };
            let sent = self.as_sending().record_decision(&pending, request, decided, env, &before, turn);
            effects.absorb(sent.effects);
            return (NextAttempt::Sent, None);
        }

        let hold_attributes = offer_hold_attributes(offer, &request.channel, self);
        if let Some(hold) = turn.active.holds.find_blocking(&hold_attributes) {
            return wait_for(self, hold);
        }
        if let Some(capped) = step.capped
            && self.is_capped(offer, instance, turn)
        {
            let resume_at = turn.now.plus_ms(capped.after_ms);
            return (NextAttempt::Capped { resume_at }, Some("cap".into()));
        }

        // Decide for this offer alone, because the decision's reasons and quiet hours cover all offers.
        let any_delay = decided.delay;
        if step.arbitrates {
            let request = DecisionRequest { offer_filter, ..step_request };
            (_, decided) = self.decide_across_channels(&request, turn, &mut env);
        }
        let isolated = &decided.decision;
        let code = if isolated.items.is_empty() {
            main_reason(&isolated.withheld, isolated.basis)
        } else {
            "outranked"
        };

        if let Some(hold) = decided.delay
            && (code == "quiet_hours" || retry_after_ms(code).is_some())
        {
            if hold.on_hit != OnQuiet::Defer {
                return (NextAttempt::Never, Some(code.into()));
            }
            return defer_attempt(instance, hold, code, turn);
        }

        let next = match any_delay.filter(|hold| hold.on_hit == OnQuiet::Defer) {
            Some(hold) if hold.until < turn.now.plus_ms(hold.expire_ms) => NextAttempt::Delayed(hold.until),
            Some(hold) => NextAttempt::At(hold.until),
            None => retry_later,
        };
        let is_closed = NotSentCode::from(code) == NotSentCode::Expired
            && !self.has_delay_outlasted_trigger(instance, offer, &request, turn);
        (next, Some(if is_closed { NotSentCode::TriggerClosed.as_str() } else { code }.into()))
    }

    /// Whether the offer's trigger closed while the step waited to send it. A decision says `expired` for any closed trigger, which in a
    /// list of messages would send the operator to repair a gateway.
    fn has_delay_outlasted_trigger(
        &self,
        instance: &JourneyInstance,
        offer: &Offer,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> bool {
        let closed_at = trigger::ends_at(offer, &self.decision_rule_inputs(request, turn));
        let earlier = self.outbox.withheld(&instance.origin(), instance.since);

        // Without an earlier attempt, the step has waited behind another message.
        let has_waited = instance.sending.deferral.is_some()
            || earlier.is_none_or(|earlier| earlier.code() == NotSentCode::Expired);
        has_waited && closed_at > Some(instance.since)
    }
}

/// The next attempt of an offer that only has to wait, and the code under which it is listed.
fn defer_attempt(
    instance: &JourneyInstance,
    delay: Delay,
    code: &str,
    turn: Turn<'_>,
) -> (NextAttempt, Option<Name>) {
    let earlier = instance.sending.deferral;
    let since = earlier.map_or(turn.now, |earlier| earlier.since);

    match delay.plan(since, earlier.map(|earlier| earlier.give_up_at), turn) {
        Ok(deferral) => (NextAttempt::Deferred(deferral), Some(code.into())),
        Err(objection) => (NextAttempt::Never, Some(objection.code.into())),
    }
}

/// The entry for an offer that a step does not send; `None` if the step only makes it a candidate.
pub(super) fn withheld_offer(
    instance: &JourneyInstance,
    step: &OfferStep,
    code: &str,
    now: Timestamp,
) -> Option<UnsentMessage> {
    let detail = format!("the step has not sent offer {}", step.offer);
    Some(UnsentMessage::withheld(instance.origin(), step.send.as_ref()?, code.into(), &detail, now))
}

/// When the step next tries to send its offer.
#[derive(Clone, Copy)]
enum NextAttempt {
    Sent,
    Never,
    /// The offer is withheld, which may have changed by then.
    At(Timestamp),
    /// The offer only waits, as for quiet hours or a sending pause.
    Deferred(Deferral),
    /// The same without an expiry, if the offer is also withheld for another reason.
    Delayed(Timestamp),
    /// Caps are exhausted, so the journey takes its `capped` branch.
    Capped {
        resume_at: Timestamp,
    },
}
