//! Executes journey steps.
//!
//! A journey advances until a step waits for a time, an event, a condition or a response. The compiler guarantees that it reaches
//! such a step.

use super::offer::withheld_offer;
use crate::decision::DecisionEnv;
use crate::decision::context::DecisionContext;
use crate::decision::reasons::reason::ExclusionReason;
use crate::effects::Effects;
use crate::effects::facts::{self, JourneyEvent};
use crate::inputs::Turn;
use crate::inputs::response::is_verdict;
use crate::journeys::JourneysMut;
use crate::policy::holdout::MarketingAction;
use crate::profile::event::AppliedEvent;
use crate::profile::journey_inputs::{JourneyInputs, choose_branch};
use crate::state::{Customer, JourneyInstance, OpenResponseWindow, TagWrite};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS, Timestamp};
use playbook::base::version::ClusterVersion;
use playbook::journeys::{Action, MessageStep, NoResponseTransition, OfferStep, StepTarget};
use playbook::offer::Offer;
use playbook::{Journey, Name, Playbook, TagNumber, TagValue, Value};
use std::sync::Arc;

/// The limit per journey; remaining steps run a minute later. A safeguard only, since the compiler detects cycles.
const STEPS_PER_TURN_MAX: usize = 128;
/// The timer interval of an instance whose version is not available.
pub(super) const DEFINITION_RETRY_MS: i64 = HOUR_MS;
/// The source recorded for tags that steps set.
const SOURCE: &str = "journey";

/// The transition that a step selects.
pub(super) enum NextStep {
    /// Remain at the current step.
    Stay,
    /// Run the current step, which was postponed.
    Run,
    To(StepTarget),
    /// End the journey with this reason.
    End(Name),
}

impl JourneysMut<'_> {
    /// Starts an instance at the first step.
    pub(super) fn start_journey(
        &mut self,
        mut instance: JourneyInstance,
        journey: &Arc<Journey>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        effects.changed = true;
        instance.step_count = 0;
        instance.record_order_texts(journey, &turn.active.playbook);
        self.drop_future_dated(&instance, turn, effects);
        if journey.entry.restarts {
            self.replace_instance(&mut instance, turn, effects);
        }
        self.run_steps(instance, journey, NextStep::To(Some(0)), turn, effects);
    }

    /// Advances the journeys that await a response to this offer.
    pub(crate) fn advance_journeys_on_response(
        &mut self,
        offer: &str,
        kind: ResponseKind,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        // A receipt must not advance journeys: a step that cancels a message causes one.
        if !is_verdict(kind) || !self.journeys.offers(offer) {
            return;
        }
        self.advance_each_instance(turn, effects, |_, instance, _, action| match action {
            Action::Offer(step) if *step.offer == *offer => match kind {
                ResponseKind::Accepted => {
                    instance.record_acceptance(offer, turn);
                    NextStep::To(step.accept)
                }
                ResponseKind::Rejected => NextStep::To(step.reject),
                ResponseKind::Ignored => on_ignored(instance, step.ignore),
                _ => NextStep::Stay,
            },
            _ => NextStep::Stay,
        });
        self.advance_journeys(turn, effects);
    }

    /// Advances every instance whose timer is due or overdue.
    pub(crate) fn advance_due_journeys(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        // The timer may be that of a queued message, which time alone has made obsolete.
        self.apply_exit_conditions(None, turn, effects);
        self.cancel_late_messages(turn, effects);
        if self.journeys.next_at().is_none_or(|at| at > turn.now) {
            return;
        }
        self.record_missed_attempts(turn, effects);
        self.advance_each_instance(turn, effects, |customer, instance, journey, action| {
            if let Action::Offer(step) = action
                && instance.next_attempt_at.is_some_and(|at| at <= turn.now)
                && customer.rejection_code(step, turn).is_some()
            {
                return NextStep::To(step.reject);
            }
            if instance.due_at.is_none_or(|at| at > turn.now) {
                return NextStep::Stay;
            }
            match action {
                Action::Wait(wait) => customer.evaluate_wait(instance, journey, wait, turn),
                Action::Offer(step) => {
                    if let Some(capped_branch) = step.capped.filter(|_| instance.is_capped) {
                        return NextStep::To(capped_branch.then);
                    }
                    if let Some(until) = customer.response_deadline(&step.offer) {
                        instance.due_at = Some(until);
                        return NextStep::Stay;
                    }
                    on_ignored(instance, step.ignore)
                }
                Action::Order(step) => customer.evaluate_order(instance, step, turn),
                Action::Message(step) if instance.is_capped => {
                    NextStep::To(step.capped.map_or(step.otherwise, |capped_branch| capped_branch.then))
                }
                Action::Message(MessageStep { question: Some(question), .. })
                    if instance.question.is_some() =>
                {
                    on_ignored(instance, question.ignore)
                }
                // A sending pause, or the limit of steps per turn, postponed the step.
                Action::Branch(_)
                | Action::Message(_)
                | Action::SetTag { .. }
                | Action::Goal { .. }
                | Action::Exit { .. } => NextStep::Run,
            }
        });
        self.advance_journeys(turn, effects);
        self.send_journey_offers(turn, effects);
    }

    /// Computes and takes the next step of each running journey. Migrations apply first; an instance whose version is not loaded stays.
    pub(super) fn advance_each_instance(
        &mut self,
        turn: Turn<'_>,
        effects: &mut Effects,
        next: impl Fn(&Customer, &mut JourneyInstance, &Journey, &Action) -> NextStep,
    ) {
        let mut ix = 0;
        let mut remaining = self.journeys.running.len();
        while remaining > 0 {
            remaining -= 1;
            let Some(mut instance) = self.journeys.running.get(ix).cloned() else { return };
            if let Some(reason) = instance.sending.end_reason.clone() {
                let blocked_until = self.queued_message(&instance).map(|queued| queued.next_at);
                if blocked_until.is_none() {
                    self.remove_instance(ix, effects);
                    self.end_journey(instance, reason, turn, effects);
                    continue;
                }
                if blocked_until != instance.sending.blocked_until {
                    self.journeys_mut().running[ix].sending.blocked_until = blocked_until;
                    effects.changed = true;
                }
                ix += 1;
                continue;
            }
            if let Some((newer, target)) = migration_target(&instance, turn) {
                self.switch_journey_version(ix, &newer, target, turn, effects);
                continue;
            }
            let Some(journey) = turn.active.journey(&instance.journey, &instance.version).cloned() else {
                if instance.sending.blocked_until.is_some_and(|at| at <= turn.now) {
                    self.journeys_mut().running[ix].sending.blocked_until =
                        Some(turn.now.plus_ms(DEFINITION_RETRY_MS));
                    effects.changed = true;
                }
                if instance.due_at.is_some_and(|at| at <= turn.now) {
                    self.journeys_mut().running[ix].due_at = Some(turn.now.plus_ms(DEFINITION_RETRY_MS));
                    effects.changed = true;
                }
                ix += 1;
                continue;
            };
            let step = journey.step(&instance.step);
            let next_step = step.map_or(NextStep::End("definition_gone".into()), |step| {
                next(self, &mut instance, &journey, &step.action)
            });
            match next_step {
                NextStep::Stay => {
                    if self.journeys.running.get(ix) != Some(&instance) {
                        self.journeys_mut().running[ix] = instance;
                        effects.changed = true;
                    }
                    ix += 1;
                }
                next_step => {
                    let is_offer = step.is_some_and(|step| matches!(step.action, Action::Offer(_)));
                    if is_offer || instance.question.is_some() {
                        instance.sending.deadline = None;
                    }
                    self.remove_instance(ix, effects);
                    self.run_steps(instance, &journey, next_step, turn, effects);
                }
            }
        }
    }

    /// Migrates to a step of another version, or to the end. An equivalent wait keeps its start time, and the same offer or
    /// question is not sent twice.
    pub(super) fn switch_journey_version(
        &mut self,
        ix: usize,
        newer: &Arc<Journey>,
        target: StepTarget,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let Some(mut instance) = self.journeys.running.get(ix).cloned() else { return };
        self.remove_instance(ix, effects);
        let Some(step) = target.and_then(|ix| newer.steps.get(ix)) else {
            return self.end_journey(instance, "migrated".into(), turn, effects);
        };
        let former = turn.active.journey(&instance.journey, &instance.version);
        let former = former.and_then(|journey| journey.step(&instance.step)).map(|step| &step.action);
        let former = former.filter(|former| is_same_wait(former, &step.action));
        // A timer that is stopped for a queued message has not started yet.
        let since = if instance.sending.is_blocked() && instance.due_at.is_none() {
            turn.now
        } else {
            instance.since
        };
        let next_attempt_at = instance.next_attempt_at;
        let deferral = instance.sending.deferral;
        instance.version = Name::clone(&newer.version);
        instance.record_order_texts(newer, &turn.active.playbook);
        let event = if instance.step == step.id { JourneyEvent::Migrated } else { JourneyEvent::Step };
        let is_same_question = instance.step == step.id
            && matches!(&step.action, Action::Message(message) if message.question.is_some());
        let question = instance.question.take_if(|_| is_same_question);
        let blocked_until = instance.sending.blocked_until;
        instance.move_to_step(&step.id, turn.now);
        effects.emit(facts::from_journey(&instance, event, turn.now));
        if former.is_some() || question.is_some() {
            instance.since = since;
        }
        if question.is_some() {
            (instance.question, instance.sending.blocked_until) = (question, blocked_until);
        }
        let next = self.enter_step(&mut instance, newer, &step.action, turn, effects);
        let was_sent = matches!(former, Some(Action::Offer(former)) if former.send.is_some());
        if was_sent && instance.next_attempt_at.is_some() {
            instance.next_attempt_at = next_attempt_at;
            instance.sending.deferral = deferral;
        }
        self.run_steps(instance, newer, next, turn, effects);
    }

    /// Ends an instance after its last step. If its queued message may yet have to be cancelled, it runs until that has left.
    fn finish_journey(
        &mut self,
        mut instance: JourneyInstance,
        journey: &Journey,
        reason: Name,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let may_cancel = !journey.exits.is_empty()
            || journey.entry.restarts
            || instance.sending.message_deadline.is_some();
        let Some(queued) = may_cancel.then(|| self.queued_message(&instance)).flatten() else {
            return self.end_journey(instance, reason, turn, effects);
        };
        instance.clear_step_state();
        instance.sending.blocked_until = Some(queued.next_at);
        instance.sending.end_reason = Some(reason);
        self.journeys_mut().running.push(instance);
    }

    pub(super) fn end_journey(
        &mut self,
        mut instance: JourneyInstance,
        reason: Name,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        effects.emit(facts::from_journey(&instance, JourneyEvent::End(&reason), turn.now));
        instance.entered_by.take_if(|_| turn.version < ClusterVersion::V7);
        self.journeys_mut().end(instance, reason, turn.now);
    }

    pub(super) fn remove_instance(&mut self, ix: usize, effects: &mut Effects) -> JourneyInstance {
        let instance = self.journeys_mut().running.remove(ix);
        effects.changed = true;
        if instance.offer.is_some() {
            // Another offer may be the top recommendation now.
            self.invalidate_recommendations();
        }
        instance
    }

    /// Runs steps until one waits or the journey ends.
    fn run_steps(
        &mut self,
        mut instance: JourneyInstance,
        journey: &Arc<Journey>,
        mut next: NextStep,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        instance.record_trigger(journey, turn);
        for count in 0..2 * STEPS_PER_TURN_MAX {
            if let Some(exit) = self.find_exit(journey, instance.sold_product(), None, turn) {
                return self.take_exit(instance, exit, turn, effects);
            }
            let target = match next {
                NextStep::Stay => return self.journeys_mut().running.push(instance),
                NextStep::End(reason) => {
                    return self.finish_journey(instance, journey, reason, turn, effects);
                }
                NextStep::To(target) => target,
                NextStep::Run => {
                    instance.clear_step_state();
                    next = match journey.step(&instance.step) {
                        Some(step) => self.enter_step(&mut instance, journey, &step.action, turn, effects),
                        None => NextStep::End("definition_gone".into()),
                    };
                    continue;
                }
            };
            let Some(step) = target.and_then(|ix| journey.steps.get(ix)) else {
                return self.finish_journey(instance, journey, "end".into(), turn, effects);
            };
            instance.move_to_step(&step.id, turn.now);
            let counts = self.as_measurement().record_step_exposures(&instance, journey, &step.action, turn);
            effects.emit(facts::from_journey(&instance, JourneyEvent::Step, turn.now).with_counts(counts));
            // For the other steps, a due timer means a timeout.
            let can_postpone = !matches!(step.action, Action::Wait(_) | Action::Offer(_) | Action::Order(_));
            if count >= STEPS_PER_TURN_MAX && can_postpone {
                instance.due_at = Some(turn.now.plus_ms(MINUTE_MS));
                return self.journeys_mut().running.push(instance);
            }
            next = self.enter_step(&mut instance, journey, &step.action, turn, effects);
        }
        self.end_journey(instance, "endless_loop".into(), turn, effects);
    }

    /// Runs a step's action on entry.
    fn enter_step(
        &mut self,
        instance: &mut JourneyInstance,
        journey: &Journey,
        action: &Action,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> NextStep {
        if matches!(action, Action::Wait(_) | Action::Order(_)) {
            instance.sending.deadline = None;
        }
        match action {
            Action::Wait(wait) => {
                if instance.sending.satisfied_wait.take().is_some_and(|step| step == instance.step) {
                    return NextStep::To(wait.then);
                }
                self.evaluate_wait(instance, journey, wait, turn)
            }
            Action::Branch(branches) => {
                let inputs = JourneyInputs::new(self, journey, None, turn).with_saved_fields(&instance.event);
                NextStep::To(choose_branch(branches, &inputs))
            }
            Action::Offer(step) => self.enter_offer_step(instance, step, turn, effects),
            Action::Message(step) => self.enter_message_step(instance, journey, step, turn, effects),
            Action::Order(step) => self.enter_order_step(instance, journey, step, turn, effects),
            Action::SetTag { tags, then } => {
                for (number, value) in tags {
                    self.set_tag_from_step(*number, value.as_ref(), turn);
                }
                NextStep::To(*then)
            }
            Action::Goal { name, then } => {
                self.record_goal(instance, name, turn, effects);
                NextStep::To(*then)
            }
            Action::Exit { reason } => NextStep::End(Name::clone(reason)),
        }
    }

    pub(super) fn record_goal(
        &mut self,
        instance: &mut JourneyInstance,
        goal: &Name,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        if !instance.goals.contains(goal) {
            instance.goals.push(Name::clone(goal));
            let counts = self.as_measurement().attribute_goal(instance, goal);
            effects
                .emit(facts::from_journey(instance, JourneyEvent::Goal(goal), turn.now).with_counts(counts));
        }
    }

    /// Makes the offer a candidate. If a rejection suppresses it, takes the rejection branch instead.
    fn enter_offer_step(
        &mut self,
        instance: &mut JourneyInstance,
        step: &OfferStep,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> NextStep {
        let playbook = &turn.active.playbook;
        let mut withhold = |journeys: &mut Self, instance: &JourneyInstance, code: &str| {
            if let Some(withheld) = withheld_offer(instance, step, code, turn.now) {
                journeys.as_sending().record_not_sent(withheld, effects);
            }
        };
        let Some(offer) = playbook.offer(&step.offer) else {
            withhold(self, instance, "offer_gone");
            return NextStep::End("offer_gone".into());
        };
        if let Some(code) = self.rejection_code(step, turn) {
            withhold(self, instance, code);
            return NextStep::To(step.reject);
        }
        let mut ignored_at = instance.since.plus_ms(step.ignore.after_ms);
        // An instance migrated from another version may already have waited longer than this step allows.
        if ignored_at <= turn.now && instance.since < turn.now {
            match self.response_deadline(&step.offer).filter(|until| *until > turn.now) {
                Some(until) => ignored_at = until,
                None => return on_ignored(instance, step.ignore),
            }
        }
        instance.due_at = Some(ignored_at);
        // A control group of the journey or its use case is held out of its offers, but may still get those elsewhere.
        let standalone = MarketingAction::from_offer(offer, playbook, turn.now);
        let is_held_out = |marketing: MarketingAction<'_>| marketing.applicable_holdout(self.id()).is_some();
        if is_held_out(standalone.in_journey(&instance.journey)) && !is_held_out(standalone) {
            withhold(self, instance, "holdout");
            return NextStep::Stay;
        }
        instance.offer = Some(Name::clone(&step.offer));
        instance.next_attempt_at = step.send.is_some().then_some(turn.now);
        if let Some(capped_branch) = step.capped.filter(|_| self.is_capped(offer, instance, turn)) {
            instance.is_capped = true;
            instance.due_at = Some(turn.now.plus_ms(capped_branch.after_ms));
            instance.next_attempt_at = None;
            withhold(self, instance, "cap");
        }
        self.invalidate_recommendations();
        NextStep::Stay
    }

    /// Sets or removes a tag. The tag may be the lifecycle stage itself, or trigger a stage transition.
    pub(super) fn set_tag_from_step(&mut self, number: TagNumber, value: Option<&TagValue>, turn: Turn<'_>) {
        let playbook = &turn.active.playbook;
        let Some(tag) = playbook.tags.get(&number).filter(|tag| self.may_use(tag, turn.now)) else { return };
        let local_now = self.local_now(playbook, turn.now);
        let applied_event = AppliedEvent { playbook, data: &Value::Null, at: turn.now, local_now };
        let is_stage = playbook.life_cycle.as_ref().is_some_and(|cycle| cycle.tag == number);
        let held =
            self.timed_rules_before(playbook, turn.now, |inputs| is_stage || inputs.tags.contains(&number));
        let stage_write =
            value.filter(|_| is_stage).and_then(|value| self.as_profile().set_stage(value, &applied_event));
        let write = stage_write.unwrap_or_else(|| match value {
            Some(value) => self.as_profile().write_tag(tag, value.clone(), &SOURCE.into(), &applied_event),
            None => self.as_profile().unset(tag, &applied_event),
        });
        if write == TagWrite::Changed {
            self.as_profile().record_tag_change(number, playbook);
            self.as_profile().advance_lifecycle(None, &applied_event, held);
        }
    }
}

impl Customer {
    /// The end of a sent offer's response window, if it has one. The journey is notified of a missing response only then.
    pub(super) fn response_deadline(&self, offer: &str) -> Option<Timestamp> {
        let is_for_offer = |window: &&OpenResponseWindow| {
            self.contacts.get(&window.contact_id).is_some_and(|contact| *contact.offer == *offer)
        };
        self.outbox.open_windows().iter().filter(is_for_offer).map(|window| window.until).next()
    }

    /// The reason code if the offer is suppressed for ever or by a rejection: in the step's channel, or else in all of its own.
    pub(super) fn rejection_code(&self, step: &OfferStep, turn: Turn<'_>) -> Option<&'static str> {
        let playbook = &turn.active.playbook;
        let offer = playbook.offer(&step.offer)?;
        let mut channels = match &step.send {
            Some(channel) => self.channels_for(&outbound_request(channel), playbook),
            None => offer_channels(offer, playbook),
        };
        if channels.is_empty() {
            channels.push(Name::default());
        }
        let mut code = "refused";
        for channel in &channels {
            let suppression = self.refusals.find_for_offer(offer, playbook, channel, turn.now)?;
            if suppression.until.is_some() {
                if self.refusals.cause(suppression).is_some_and(|cause| cause != ResponseKind::Rejected) {
                    return None;
                }
                code = "suppressed";
            }
        }
        Some(code)
    }

    /// Whether caps block the offer in every outbound channel.
    pub(super) fn is_capped(&self, offer: &Offer, instance: &JourneyInstance, turn: Turn<'_>) -> bool {
        let playbook = &turn.active.playbook;
        let env = DecisionEnv { decision_id: String::new(), ..self.decision_env(turn) };
        let is_full = |channel: &Name| {
            let explicit_origin = Some(Box::new(instance.origin()));
            let request = DecisionRequest { explicit_origin, ..outbound_request(channel) };
            let cx = DecisionContext::new(self, playbook, &request, &env);
            let exclusion = cx.find_full_cap_or_quiet_hours(offer);
            matches!(exclusion, Some(ExclusionReason::Cap(_) | ExclusionReason::ContactsFull))
        };
        let allows_outbound =
            |channel: &&Name| playbook.channels.get(*channel).is_none_or(|config| !config.inbound_only);
        let channels = offer_channels(offer, playbook);
        let mut outbound_channels = channels.iter().filter(allows_outbound).peekable();
        outbound_channels.peek().is_some() && outbound_channels.all(is_full)
    }
}

/// Counts a missing response. Takes the ignore branch up to `times_max` times, then ends the journey.
fn on_ignored(instance: &mut JourneyInstance, ignore: NoResponseTransition) -> NextStep {
    let count = instance.count_ignored();
    match ignore.times_max {
        Some(times_max) if count > times_max => NextStep::End("ignored".into()),
        _ => NextStep::To(ignore.then),
    }
}

/// Whether a wait carries over a migration: both steps are waits, or both await a response to the same offer.
fn is_same_wait(former: &Action, newer: &Action) -> bool {
    match (former, newer) {
        (Action::Wait(_), Action::Wait(_)) => true,
        (Action::Offer(former), Action::Offer(newer)) => former.offer == newer.offer,
        _ => false,
    }
}

/// The active playbook's migration target for this step of another version.
fn migration_target(instance: &JourneyInstance, turn: Turn<'_>) -> Option<(Arc<Journey>, StepTarget)> {
    let newer = turn.active.playbook.journeys.get(&instance.journey)?;
    if newer.version == instance.version {
        return None;
    }
    let target = newer.migrate.get(&instance.step)?;
    Some((Arc::clone(newer), *target))
}

fn offer_channels(offer: &Offer, playbook: &Playbook) -> Vec<Name> {
    if offer.channels.is_empty() {
        let message_channels = playbook.channels.iter().filter(|(_, channel)| !channel.orders_only);
        message_channels.map(|(name, _)| Name::clone(name)).collect()
    } else {
        offer.channels.to_vec()
    }
}

fn outbound_request(channel: &Name) -> DecisionRequest {
    DecisionRequest { limit: 1, ..DecisionRequest::new(Name::clone(channel), Direction::Outbound) }
}
