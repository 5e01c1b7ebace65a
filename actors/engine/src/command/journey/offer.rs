//! Sends a journey step's offer, if arbitration ranks it first.
//!
//! The step makes an ordinary outbound request, and the decision is kept only if the step's offer is its top recommendation.
//! Otherwise nothing changes, and the offer remains a candidate for other requests. For delivery, see
//! [`crate::command::send_and_retry`].

use super::steps::DEFINITION_RETRY_MS;
use crate::command::outcome::{Outcome, Turn};
use crate::command::send_and_retry::PendingRequest;
use crate::customer::Customer;
use crate::customer::journey::JourneyInstance;
use crate::customer::outbox::UnsentMessage;
use crate::decision::holds::{self, offer_hold_attributes};
use crate::decision::main_reason::main_reason;
use crate::decision::{Arm, DecisionEffects};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter};
use playbook::base::origin::Origin;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Name;
use playbook::contact_rules::OnQuiet;
use playbook::journeys::{Action, OfferStep};

/// The retry interval for an offer that did not rank first, until the step is left. A day may change the customer's data.
const RETRY_INTERVAL_MS: i64 = DAY_MS;
/// Maximum decisions per attempt while exploration ranks another offer first. At 10 % exploration, one customer in 100 million has to wait
/// for the next attempt.
const EXPLORATION_ATTEMPTS_MAX: i64 = 8;

impl Customer {
    /// Sends the offer of every journey step that is due.
    pub(super) fn send_journey_offers(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        let is_due = |at: &Option<Timestamp>| at.is_some_and(|at| at <= turn.now);
        for ix in 0..self.journeys.running().count() {
            let Some(instance) = self.journeys.running().nth(ix) else { return };
            if !is_due(&instance.next_attempt_at) {
                continue;
            }
            let journey = turn.active.journey(&instance.journey, &instance.version).cloned();
            let step = journey.as_ref().and_then(|journey| journey.step(&instance.step));
            // The steps come from the customer's version, but the active playbook decides whether they send.
            let active_journey = turn.active.playbook.journeys.get(&instance.journey);
            let may_send = active_journey.is_some_and(|journey| journey.is_rolled_out_to(self.id()));
            let next = match step.map(|step| &step.action) {
                Some(Action::Offer(step)) => {
                    let instance = instance.clone();
                    let (next, reason_code) = if may_send {
                        self.try_send_offer(step, instance.origin(), turn, outcome)
                    } else {
                        (NextAttempt::At(turn.now.plus_ms(RETRY_INTERVAL_MS)), Some("not_rolled_out".into()))
                    };
                    let withheld =
                        reason_code.and_then(|code| withheld_offer(&instance, step, &code, turn.now));
                    self.revise_withheld(&instance, withheld, turn.now, outcome);
                    next
                }
                None if journey.is_none() => NextAttempt::At(turn.now.plus_ms(DEFINITION_RETRY_MS)),
                _ => NextAttempt::Never,
            };
            outcome.changed = true;
            let instance = &mut self.journeys.running[ix];
            match next {
                NextAttempt::Never => instance.next_attempt_at = None,
                NextAttempt::At(at) => instance.next_attempt_at = Some(at),
                NextAttempt::Capped { resume_at } => {
                    (instance.next_attempt_at, instance.due_at, instance.is_capped) =
                        (None, Some(resume_at), true);
                }
            }
        }
    }

    /// Makes an outbound decision, and keeps it if it selects this offer. Otherwise also returns the reason code.
    fn try_send_offer(
        &mut self,
        step: &OfferStep,
        origin: Origin,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> (NextAttempt, Option<Name>) {
        let playbook = &turn.active.playbook;
        let (Some(channel), Some(offer)) = (&step.send, playbook.offer(&step.offer)) else {
            return (NextAttempt::Never, Some("offer_gone".into()));
        };
        let step_request = DecisionRequest {
            purpose: Some(Name::clone(&offer.purpose)),
            limit: 1,
            delivery: Delivery::OutboxNow,
            explicit_origin: Some(Box::new(origin)),
            ..DecisionRequest::new(Name::clone(channel), Direction::Outbound)
        };
        let retry_later = NextAttempt::At(turn.now.plus_ms(RETRY_INTERVAL_MS));
        if let Some(refusal) = self.check_delivery_channel(&step_request, playbook) {
            return (retry_later, Some(refusal.code.into()));
        }
        let is_first = |effects: &DecisionEffects| {
            effects.decision.items.first().is_some_and(|first| first.offer == step.offer)
        };
        let mut env = self.decision_env(turn);
        let (mut request, mut effects) = self.decide_across_channels(&step_request, turn, &mut env);
        for attempt in 1..EXPLORATION_ATTEMPTS_MAX {
            let was_exploring = effects.decision.arm == Arm::Test && effects.decision.lineage.is_none();
            if is_first(&effects) || !was_exploring {
                break;
            }
            // Exploration ranked another offer first by chance, so sample again.
            env.decision_id = self.next_decision_id(turn.now.plus_ms(attempt));
            (request, effects) = self.decide_across_channels(&step_request, turn, &mut env);
        }
        if is_first(&effects) {
            let before = self.encode();
            // If the message waits and is decided again, it must not turn into another offer.
            let offer_filter = Some(OfferFilter::Offers(vec![Name::clone(&step.offer)]));
            let step_request = DecisionRequest { offer_filter, ..step_request };
            let pending = PendingRequest { request: &step_request, since: turn.now, give_up_at: None };
            let sent = self.record_decision(&pending, request, effects, env, &before, turn);
            outcome.absorb(sent);
            return (NextAttempt::Never, None);
        }
        let hold_attributes = offer_hold_attributes(offer, &request.channel, self);
        if let Some(hold) = turn.active.holds.find_blocking(&hold_attributes) {
            return (NextAttempt::At(hold.next_check_at(self.id(), turn.now)), Some(holds::CODE.into()));
        }
        if let Some(capped) = step.capped.filter(|_| self.is_capped(offer, turn)) {
            let resume_at = turn.now.plus_ms(capped.after_ms);
            return (NextAttempt::Capped { resume_at }, Some("cap".into()));
        }
        let quiet_hold = effects.quiet_hold.filter(|quiet_hold| quiet_hold.on_hit == OnQuiet::Defer);
        // Decide for this offer alone, because the decision's reasons cover all offers.
        let offer_filter = Some(OfferFilter::Offers(vec![Name::clone(&step.offer)]));
        let isolated = self
            .decide_across_channels(&DecisionRequest { offer_filter, ..step_request }, turn, &mut env)
            .1
            .decision;
        let code = if isolated.items.is_empty() {
            main_reason(&isolated.withheld, isolated.basis)
        } else {
            "outranked"
        };
        (quiet_hold.map_or(retry_later, |quiet_hold| NextAttempt::At(quiet_hold.until)), Some(code.into()))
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
    Some(UnsentMessage::withheld(instance.origin(), step.send.as_ref()?, code, &detail, now))
}

/// When the step next tries to send its offer.
enum NextAttempt {
    /// The offer has been sent, or never can be.
    Never,
    At(Timestamp),
    /// Caps are exhausted, so the journey takes its `capped` branch.
    Capped {
        resume_at: Timestamp,
    },
}
