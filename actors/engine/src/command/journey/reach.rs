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
use crate::decision::holds::{self, marks_of_offer};
use crate::decision::obstacle::main_reason;
use crate::decision::{Arm, DecisionEffects};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferChoice};
use playbook::base::origin::Origin;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Name;
use playbook::contact_rules::OnQuiet;
use playbook::journeys::{Action, OfferStep};

/// The retry interval for an offer that did not rank first, until the step is left. A day may change the customer's data.
const ASKS_AGAIN_MS: i64 = DAY_MS;
/// Exploring decisions that may put another offer first before the step asks again later. With a tenth exploring, one customer in
/// a hundred million waits.
const DRAWS_MAX: i64 = 8;

impl Customer {
    /// Sends the offer of every journey step that is due.
    pub(super) fn send_journey_offers(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        let is_due = |at: &Option<Timestamp>| at.is_some_and(|at| at <= turn.now);
        for place in 0..self.journeys.under_way().count() {
            let Some(instance) = self.journeys.under_way().nth(place) else { return };
            if !is_due(&instance.asks_at) {
                continue;
            }
            let journey = turn.active.journey(&instance.journey, &instance.version).cloned();
            let step = journey.as_ref().and_then(|journey| journey.step(&instance.step));
            // The steps are those of the customer's version; whether they send is up to the playbook in force.
            let in_force = turn.active.playbook.journeys.get(&instance.journey);
            let sends = in_force.is_some_and(|journey| journey.lets_in(self.id()));
            let next = match step.map(|step| &step.action) {
                Some(Action::Offer(step)) => {
                    let instance = instance.clone();
                    let (next, obstacle) = match sends {
                        true => self.reach(step, instance.origin(), turn, outcome),
                        false => {
                            (NextAttempt::At(turn.now.plus_ms(ASKS_AGAIN_MS)), Some("not_rolled_out".into()))
                        }
                    };
                    let withheld = obstacle.and_then(|code| withheld_offer(&instance, step, &code, turn.now));
                    self.revise_withheld(&instance, withheld, turn.now, outcome);
                    next
                }
                None if journey.is_none() => NextAttempt::At(turn.now.plus_ms(DEFINITION_RETRY_MS)),
                _ => NextAttempt::Never,
            };
            outcome.changed = true;
            let instance = &mut self.journeys.under_way[place];
            match next {
                NextAttempt::Never => instance.asks_at = None,
                NextAttempt::At(at) => instance.asks_at = Some(at),
                NextAttempt::WhenThereIsRoom { goes_on_at } => {
                    (instance.asks_at, instance.due_at, instance.is_capped) = (None, Some(goes_on_at), true);
                }
            }
        }
    }

    /// Makes an outbound decision, and keeps it if it selects this offer. Otherwise also returns the code of the obstacle.
    fn reach(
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
        let question = DecisionRequest {
            purpose: Some(Name::clone(&offer.purpose)),
            limit: 1,
            delivery: Delivery::OutboxNow,
            made_by: Some(Box::new(origin)),
            ..DecisionRequest::plain(Name::clone(channel), Direction::Outbound)
        };
        let later = NextAttempt::At(turn.now.plus_ms(ASKS_AGAIN_MS));
        if let Some(refusal) = self.check_delivery_channel(&question, playbook) {
            return (later, Some(refusal.code.into()));
        }
        let is_first = |decided: &DecisionEffects| {
            decided.decision.items.first().is_some_and(|first| first.offer == step.offer)
        };
        let mut moment = self.decision_env(turn);
        let (mut request, mut decided) = self.decide_across_channels(&question, turn, &mut moment);
        for draw in 1..DRAWS_MAX {
            let was_drawn = decided.decision.arm == Arm::Test && decided.decision.lineage.is_none();
            if is_first(&decided) || !was_drawn {
                break;
            }
            // Exploring put another one first, which says nothing against this one.
            moment.decision_id = self.next_decision_id(turn.now.plus_ms(draw));
            (request, decided) = self.decide_across_channels(&question, turn, &mut moment);
        }
        if is_first(&decided) {
            let before = self.encode();
            // If the message waits and is decided again, it must not turn into another offer.
            let about = Some(OfferChoice::Offers(vec![Name::clone(&step.offer)]));
            let question = DecisionRequest { about, ..question };
            let asked = PendingRequest { question: &question, since: turn.now, give_up_at: None };
            let sent = self.record_decision(&asked, request, decided, moment, &before, turn);
            outcome.absorb(sent);
            return (NextAttempt::Never, None);
        }
        let marks = marks_of_offer(offer, &request.channel, self);
        if let Some(hold) = turn.active.holds.against(&marks) {
            return (NextAttempt::At(hold.next_check_at(self.id(), turn.now)), Some(holds::CODE.into()));
        }
        if let Some(capped) = step.capped.filter(|_| self.is_capped(offer, turn)) {
            let goes_on_at = turn.now.plus_ms(capped.after_ms);
            return (NextAttempt::WhenThereIsRoom { goes_on_at }, Some("cap".into()));
        }
        let rest = decided.rest.filter(|rest| rest.on_hit == OnQuiet::Defer);
        // The decision's reasons are those of all offers.
        let about = Some(OfferChoice::Offers(vec![Name::clone(&step.offer)]));
        let alone =
            self.decide_across_channels(&DecisionRequest { about, ..question }, turn, &mut moment).1.decision;
        let code =
            if alone.items.is_empty() { main_reason(&alone.withheld, alone.basis) } else { "outranked" };
        (rest.map_or(later, |rest| NextAttempt::At(rest.until)), Some(code.into()))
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

/// When the step asks again.
enum NextAttempt {
    /// It has been sent, or can't be.
    Never,
    At(Timestamp),
    /// Caps are full: the journey goes where that leads.
    WhenThereIsRoom {
        goes_on_at: Timestamp,
    },
}
