//! Attributes responses, goals and outcomes to reports.
//!
//! They are credited to the customer's report groups in the turn's own facts, so any consumer computes exact sums. For exposure,
//! see `command::assignment`.

use crate::effects::Effects;
use crate::effects::facts::{self, Occurrence};
use crate::inputs::{Event, Response, Turn};
use crate::measurement::MeasurementMut;
use crate::measurement::assignment::offer_reports;
use crate::measurement::attribution::acceptance_cost;
use crate::policy::holdout::MarketingAction;
use crate::profile::event::AppliedEvent;
use crate::state::measurement::results::{LISTED, ReportKind, ReportMembership};
use crate::state::policy::contact_history::{EXTERNAL, MESSAGE};
use crate::state::{Charge, Contact, Fact, FactFields, JourneyInstance, Order, ReportOutcome, Sale};
use playbook::base::day::Day;
use playbook::base::decision_request::Direction;
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;
use playbook::experiments::step_key;
use playbook::offer::Offer;
use playbook::outcomes::{OutcomeDefinition, OutcomeSource};
use playbook::phases::parse_report_id;
use playbook::{Formula, Name, Timestamp};

/// Counted once for a customer who was offered something in an experiment.
pub const OFFERED: &str = "offered";
/// The field of a fact that lists the stages of a message (`sent`, `delivered`, `opened`) that this fact is the first to prove.
pub const REACHED: &str = "reached";
/// The metric for costs incurred after the outcome window. They count in a report's cost, but not in its net value.
pub const LATE_COST: &str = "cost:late";

/// Larger amounts are input errors, and would dominate the sums of squares.
pub(super) const AMOUNT_MAX: f64 = 1e9;

/// The offer, contact and origin to which a response is attributed.
#[derive(Clone, Copy)]
struct ResponseContext<'a> {
    /// The offer, or the journey of a message.
    id: &'a Name,
    offer: Option<&'a Offer>,
    contact: Option<&'a Contact>,
    /// `None` for a contact without an origin.
    origin: Option<&'a Origin>,
    /// Whether an order's booking is corrected, which concerns the reports that counted it.
    is_order_correction: bool,
    at: Timestamp,
}

impl<'a> ResponseContext<'a> {
    /// The activity whose holdouts are credited. A removed offer still has costs, and its buyers' outcomes still count.
    fn marketing_action(self, turn: Turn<'a>) -> Option<MarketingAction<'a>> {
        let playbook = &*turn.active.playbook;
        let from_offer = |offer| {
            let standalone = MarketingAction::from_offer(offer, playbook, turn.now);
            self.origin
                .and_then(Origin::step)
                .map_or(standalone, |(journey, _)| standalone.in_journey(journey))
        };
        let Some(contact) = self.contact else {
            return self.offer.map(from_offer).or_else(|| {
                let journey = playbook.journeys.get(self.origin?.step()?.0)?;
                Some(MarketingAction::from_step(&journey.id, &journey.purpose, playbook, turn.now))
            });
        };
        if *contact.kind == *EXTERNAL {
            return None;
        }
        let from_purpose =
            || MarketingAction::from_step(&contact.offer, &contact.purpose, playbook, turn.now);
        Some(self.offer.map_or_else(from_purpose, from_offer))
    }
}

impl MeasurementMut<'_> {
    /// Builds the fact for a new response, with its changes to report counts. `code` is the reason if it had no effect.
    pub(crate) fn attribute_response(
        &mut self,
        response: &Response,
        (id, impression_channel): (&Name, &Name),
        contact: Option<&Contact>,
        sale_value: Option<f64>,
        code: Option<InternedStr>,
        turn: Turn<'_>,
    ) -> Fact {
        let playbook = &*turn.active.playbook;
        let at = response.at.unwrap_or(turn.now);
        let mut fact = facts::from_response(response, id, contact, at, code);
        let message = contact.filter(|contact| contact.direction == Direction::Outbound);
        let stages = message.map_or_else(Vec::new, |message| stages_reached(message, response.kind));

        let origin = match contact {
            Some(contact) => contact.origin.clone(),
            None => Some(self.offer_origin(id, Origin::Inbound, playbook)),
        };
        match contact {
            None => {
                fact = fact.with_channel(impression_channel);
                fact.body = facts::with_origin(fact.body, origin.as_ref());
            }
            Some(_) if message.is_some() => fact.body = fact.body.with(REACHED, stages.clone()),
            Some(_) => {}
        }

        let is_counted =
            code.is_none() && matches!(response.kind, ResponseKind::Accepted | ResponseKind::Clicked);
        let has_outcomes = !playbook.results.outcomes.is_empty();
        if !is_counted && stages.is_empty() || !has_outcomes && self.experiments.results.is_empty() {
            return fact;
        }

        let channel = contact.map_or(impression_channel, |contact| &contact.channel);
        let is_offer = contact.is_none_or(|contact| *contact.kind != *MESSAGE);
        let offer = if is_offer { playbook.offer(id) } else { None };
        let credited_offer = if is_offer { turn.active.offer_or_removed(id) } else { None };
        let context = ResponseContext {
            id,
            offer: credited_offer,
            contact,
            origin: origin.as_ref(),
            is_order_correction: false,
            at,
        };

        let mut counts = Vec::new();
        if is_counted
            && has_outcomes
            && let Some(offer) = offer
        {
            let groups = self.offer_groups(offer, Some(LISTED), turn);
            counts = self.record_exposures(&groups, channel, at, turn);
        }

        for stage in &stages {
            let cost = match message {
                Some(message) if **stage == *"sent" => Charge::from_contact(message, playbook).cost,
                _ => 0.0,
            };
            let report_outcome = ReportOutcome { worth: 0.0 - cost, ..ReportOutcome::new(stage) };
            counts.extend(self.credit_response(context, report_outcome, turn));
        }
        if !is_counted {
            return fact.with_counts(counts);
        }

        let is_accepted = response.kind == ResponseKind::Accepted;
        let cost = if is_accepted { acceptance_cost(credited_offer, contact) } else { None };
        let metric = response.kind.as_str().into();
        let reaction = ReportOutcome { worth: cost.map_or(0.0, |cost| -cost), ..ReportOutcome::new(&metric) };
        counts.extend(self.credit_response(context, reaction, turn));

        if let Some(amount) = sale_value.filter(|value| offer.is_some() && is_plausible(value)) {
            let metric = format!("kpi:{}", playbook.kpi).into();
            let value = ReportOutcome { amount: Some(amount), ..ReportOutcome::new(&metric) };
            counts.extend(self.credit_response(context, value, turn));
        }
        fact.with_counts(counts)
    }

    /// Credits an order to the reports of its sale, or else to those of the journey step that placed it.
    pub(crate) fn credit_order(
        &mut self,
        order: &Order,
        sale: Option<&Sale>,
        at: Timestamp,
        report_outcome: ReportOutcome<'_>,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        if self.experiments.results.is_empty() {
            return Vec::new();
        }
        let contact = sale.and_then(|sale| self.contacts.get(sale.contact_id.as_ref()?)).cloned();
        let context = ResponseContext {
            id: order.offer.as_ref().unwrap_or(&order.order),
            offer: order.offer.as_ref().and_then(|id| turn.active.offer_or_removed(id)),
            contact: contact.as_ref(),
            origin: order.account.as_ref().and_then(|account| account.origin.as_ref()),
            is_order_correction: **report_outcome.metric != *ORDER_PLACED,
            at,
        };
        self.credit_response(context, report_outcome, turn)
    }

    fn credit_response(
        &mut self,
        context: ResponseContext<'_>,
        report_outcome: ReportOutcome<'_>,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        let marketing = context.marketing_action(turn);
        let phases = &turn.active.phases.holdouts;
        let holdouts: Vec<&Name> = marketing
            .into_iter()
            .flat_map(MarketingAction::holdouts)
            .map(|holdout| phases.report_id(holdout))
            .collect();

        let journey = match (context.origin, context.offer) {
            (Some(origin), _) => origin.step().map(|(journey, _)| Name::clone(journey)),
            (None, Some(_)) => {
                self.journeys.offering(context.id).map(|instance| Name::clone(&instance.journey))
            }
            (None, None) => marketing.map(|_| Name::clone(context.id)),
        };
        let use_case = journey.as_ref().and_then(|id| playbook.results.use_case_of_journey.get(id));
        let mut reports: Vec<_> =
            context.offer.into_iter().flat_map(|offer| offer_reports(offer, playbook)).collect();
        reports.extend(journey.as_ref().map(|id| (ReportKind::Journey, id)));
        reports.extend(use_case.map(|id| (ReportKind::UseCase, id)));

        let window_ms = playbook.results.response_window_ms();
        let presented_at = context.contact.map_or(context.at, |contact| contact.reserved_at);
        let run = context.origin.and_then(Origin::run);
        let subject = match (context.offer, context.origin.and_then(Origin::step)) {
            (None, Some((journey, step))) => step_key(journey, step).into(),
            _ => Name::clone(context.id),
        };

        let is_credited = |membership: &ReportMembership| match membership.kind {
            _ if context.is_order_correction && membership.count(ORDER_PLACED) == 0 => false,
            // An arm is credited with everything that its customers do. Holdouts and content tests cover only certain offers.
            ReportKind::Experiment if is_holdout_report(&membership.id, turn) => {
                holdouts.contains(&&membership.id)
            }
            ReportKind::Experiment => {
                let (experiment, _) = parse_report_id(&membership.id);
                let content_test = playbook
                    .experiments
                    .iter()
                    .find(|candidate| *candidate.id == *experiment && candidate.is_content_test());
                membership.is_in_window(context.at, window_ms)
                    && [presented_at, context.at].into_iter().all(|at| is_in_phase(membership, at, turn))
                    && content_test
                        .is_none_or(|test| test.arms.iter().any(|arm| arm.content.contains_key(&subject)))
            }
            ReportKind::Campaign if run.is_some_and(|run_round| run_round.run == membership.id) => false,
            ReportKind::Campaign if membership.offer.is_some() => {
                context.origin.is_none()
                    && membership.offer.as_ref() == Some(context.id)
                    && membership.is_in_window(presented_at, i64::MAX)
            }
            kind => reports.contains(&(kind, &membership.id)),
        };

        let mut counts = Vec::new();
        let mut credit =
            |membership: &mut ReportMembership| {
                // Costs are set against the gains of the same window.
                if report_outcome.worth == 0.0 || context.at.since_ms(membership.since) <= window_ms {
                    return counts.push(membership.credit(report_outcome));
                }
                counts.push(membership.credit(ReportOutcome { worth: 0.0, ..report_outcome }));
                let late = LATE_COST.into();
                counts.push(membership.credit(ReportOutcome {
                    amount: Some(-report_outcome.worth),
                    ..ReportOutcome::new(&late)
                }));
            };

        if let Some(membership) =
            run.and_then(|run_round| self.experiments_mut().results.run_membership_mut(run_round))
        {
            credit(membership);
        }

        // Without an origin, any run may have presented the offer.
        let ids = context.origin.map(|_| Vec::from_iter(reports.iter().map(|(_, id)| *id)));
        self.experiments_mut().results.credit_each(ids.as_deref(), &is_credited, &mut credit);

        if !holdouts.is_empty() {
            counts.extend(self.credit_programme(context.at, report_outcome, turn));
        }
        counts
    }

    /// Credits a result to the universal holdouts, in their phases at its time.
    pub(super) fn credit_programme(
        &mut self,
        at: Timestamp,
        result: ReportOutcome<'_>,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let mut counts = self.enter_holdout_phases(turn);
        let report_ids = turn.active.phases.holdouts.programme_ids(&turn.active.playbook, at);
        let mut credit = |membership: &mut ReportMembership| counts.push(membership.credit(result));
        self.experiments_mut().results.credit_programme(&report_ids, days(at, turn), &mut credit);
        counts
    }

    pub(crate) fn attribute_event(
        &mut self,
        event: &Event,
        applied_event: &AppliedEvent<'_>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let playbook = &*turn.active.playbook;
        let is_reported =
            |rule: &&OutcomeDefinition| rule.event_type().is_some_and(|kind| **kind == *event.kind);
        for rule in playbook.results.outcomes.iter().filter(is_reported) {
            self.attribute_outcome(rule, Occurrence::Event(event), applied_event, turn, effects);
        }
    }

    /// An outcome is emitted as a fact regardless of attribution. Returns the keys of the credited memberships, or `None` if it is no outcome.
    pub(super) fn attribute_outcome(
        &mut self,
        rule: &OutcomeDefinition,
        occurrence: Occurrence<'_>,
        applied_event: &AppliedEvent<'_>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Option<Vec<u32>> {
        let [amount, worth] = self.evaluate_outcome(rule, applied_event)?;
        let dedupe_key = match occurrence {
            Occurrence::Event(event) => Some(format!("{}\n{}\n{}", rule.id, event.source, event.id)),
            Occurrence::Purchase { product, start } => {
                start.map(|start| format!("{}\n{product}\n{}", rule.id, start.ms()))
            }
            // Its purchase remembers it.
            Occurrence::Refund { .. } => None,
        };
        let hash = dedupe_key.map(|key| xxhash_rust::xxh3::xxh3_64(key.as_bytes()));
        if hash.is_some_and(|hash| !self.experiments_mut().results.record_event(hash)) {
            return None;
        }

        let metric = format!("outcome:{}", rule.id).into();
        let is_score = rule.score.is_some();
        let report_outcome = ReportOutcome { metric: &metric, amount, is_score, worth: worth.unwrap_or(0.0) };
        let mut counts = self.assign_universal_holdouts(turn);
        let mut credited = Vec::new();
        // A survey without an answer has no respondent.
        if !is_score || amount.is_some() {
            let is_observing = |membership: &ReportMembership| match occurrence {
                Occurrence::Refund { reports, .. } => {
                    reports.contains(&membership.key()) && has_unrefunded_purchase(membership, &metric, turn)
                }
                _ => {
                    membership.is_in_window(applied_event.at, rule.within_ms)
                        && is_in_phase(membership, applied_event.at, turn)
                }
            };
            let mut credit = |membership: &mut ReportMembership| {
                credited.extend(matches!(occurrence, Occurrence::Purchase { .. }).then(|| membership.key()));
                counts.push(membership.credit(report_outcome));
            };
            self.experiments_mut().results.credit_each_at(applied_event.at, &is_observing, &mut credit);
            counts.extend(self.credit_programme(applied_event.at, report_outcome, turn));
        }
        let fact = facts::from_outcome(rule, [amount, worth], occurrence, applied_event.at);
        effects.emit(self.with_trials(fact, rule, worth, turn).with_counts(counts));
        Some(credited)
    }

    /// The amount and the worth, or `None` if it is no outcome.
    pub(super) fn evaluate_outcome(
        &self,
        rule: &OutcomeDefinition,
        applied_event: &AppliedEvent<'_>,
    ) -> Option<[Option<f64>; 2]> {
        let inputs = applied_event.rule_inputs(self);
        if rule.when.as_ref().is_some_and(|when| when.holds(&inputs) != Some(true)) {
            return None;
        }
        let value = |formula: &Option<Formula>| formula.as_ref()?.value(&inputs).filter(is_plausible);
        let amount =
            value(&rule.amount).map(|amount| rule.score.map_or(amount, |score| score.points(amount)));
        Some([amount, value(&rule.worth)])
    }

    /// Changes what an outcome of an imported line has counted in the `reports`. Without values `after`, it takes its event back.
    pub(super) fn correct_outcome(
        &mut self,
        rule: &OutcomeDefinition,
        (before, after): ([Option<f64>; 2], Option<[Option<f64>; 2]>),
        (product, at, reports): (&Name, Timestamp, &[u32]),
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let [amount, worth] = [0, 1].map(|ix| {
            let after = after.and_then(|values| values[ix]);
            after.or(before[ix]).map(|_| after.unwrap_or(0.0) - before[ix].unwrap_or(0.0))
        });
        let metric = format!("outcome:{}", rule.id).into();
        let difference = ReportOutcome { amount, worth: worth.unwrap_or(0.0), ..ReportOutcome::new(&metric) };

        let mut counts = Vec::new();
        let mut correct = |membership: &mut ReportMembership| {
            counts.extend(membership.correct(difference, after.is_none()));
        };
        let has_counted = |membership: &ReportMembership| {
            reports.contains(&membership.key()) && membership.is_in_window(at, rule.within_ms)
        };
        let report_ids = turn.active.phases.holdouts.programme_ids(&turn.active.playbook, at);
        let results = &mut self.experiments_mut().results;
        results.credit_each_at(at, &has_counted, &mut correct);
        results.credit_programme(&report_ids, days(at, turn), &mut correct);

        let mut fact =
            facts::from_outcome(rule, [amount, worth], Occurrence::Refund { product, reports }, at);
        fact.body = fact.body.with("correction", if after.is_some() { "changed" } else { "withdrawn" });
        effects.emit(self.with_trials(fact, rule, worth, turn).with_counts(counts));
    }

    /// Adds the trials that learn from an outcome with a worth.
    fn with_trials(
        &mut self,
        mut fact: Fact,
        rule: &OutcomeDefinition,
        worth: Option<f64>,
        turn: Turn<'_>,
    ) -> Fact {
        if worth.is_some() && turn.active.playbook.objective.window_ms().is_some() {
            let matched_trials =
                self.experiments_mut().results.open_trials.record_outcome(fact.at, rule.within_ms);
            if let Some(&(_, last_at)) = matched_trials.last() {
                let fields =
                    |(offer, at): &(Name, Timestamp)| FactFields::new().with("offer", offer).with("at", *at);
                let trials: Vec<FactFields> = matched_trials.iter().map(fields).collect();
                fact.body = fact.body.with("trial_at", last_at).with("trials", trials);
            }
        }
        fact
    }

    /// Credits a reached goal to the journey's report, and to that of the run that entered the customer.
    pub(crate) fn attribute_goal(&mut self, instance: &JourneyInstance, goal: &Name) -> Vec<FactFields> {
        if self.experiments.results.is_empty() {
            return Vec::new();
        }
        let metric = format!("goal:{goal}").into();
        let mut counts = Vec::new();
        let mut credit =
            |membership: &mut ReportMembership| counts.push(membership.credit(ReportOutcome::new(&metric)));
        let results = &mut self.experiments_mut().results;

        if let Some(membership) = results.membership_mut(ReportKind::Journey, &instance.journey) {
            credit(membership);
        }
        if let Some(run_round) = &instance.entered_by {
            results.credit_round(run_round, &mut credit);
        }
        counts
    }
}

/// A membership that has replaced another, by a move to a compared group or by a merge, has its key but may lack its purchases.
fn has_unrefunded_purchase(membership: &ReportMembership, refunds: &str, turn: Turn<'_>) -> bool {
    let purchases = turn.active.playbook.results.with_source(OutcomeSource::Purchases);
    purchases.map(|rule| membership.count(&format!("outcome:{}", rule.id))).sum::<u32>()
        > membership.count(refunds)
}

/// The stages that `kind`, just received, is the first to prove. Receipts may be missing, and come in any order.
fn stages_reached(message: &Contact, kind: ResponseKind) -> Vec<Name> {
    use ResponseKind::{Accepted, Clicked, Delivered, Ignored, Rejected, Seen, Sent};
    /// Each kind proves its own stage and all earlier ones in this list.
    const PROOFS: [ResponseKind; 7] = [Sent, Ignored, Delivered, Seen, Clicked, Accepted, Rejected];
    let is_first_proof = |(_, weakest_proof): &(&str, ResponseKind)| {
        let proofs = PROOFS.into_iter().skip_while(|proof| proof != weakest_proof);
        proofs.filter(|proof| message.has_received(*proof)).eq([kind])
    };
    let stages = [("sent", Sent), ("delivered", Delivered), ("opened", Seen)];
    stages.into_iter().filter(is_first_proof).map(|(stage, _)| stage.into()).collect()
}

/// Whether `at` lies in the membership's phase of an experiment or holdout. Always true for other reports.
pub(super) fn is_in_phase(membership: &ReportMembership, at: Timestamp, turn: Turn<'_>) -> bool {
    let phases = &turn.active.phases;
    if membership.kind != ReportKind::Experiment {
        true
    } else if is_holdout_report(&membership.id, turn) {
        phases.holdouts.by_report_id(&membership.id).is_none_or(|phase| phase.includes(at))
    } else {
        phases.includes(&membership.id, at)
    }
}

/// Whether a report of the kind `experiment` is that of a holdout. Either may reuse the id of the other once that is removed.
pub(crate) fn is_holdout_report(report_id: &str, turn: Turn<'_>) -> bool {
    let (id, _) = parse_report_id(report_id);
    let phases = &turn.active.phases;
    turn.active.playbook.holdouts.iter().any(|holdout| *holdout.id == *id)
        || phases.holdouts.by_report_id(report_id).is_some() && phases.for_experiment(id).is_empty()
}

/// The dates of `at` and of now, in the tenant's time zone.
pub(super) fn days(at: Timestamp, turn: Turn<'_>) -> [Day; 2] {
    [at, turn.now].map(|at| Day::from_timestamp(at, &turn.active.playbook.tenant.zone))
}

pub(crate) fn is_plausible(amount: &f64) -> bool {
    amount.abs() <= AMOUNT_MAX
}

/// The metric that counts placed orders.
pub const ORDER_PLACED: &str = "order:placed";

/// The metric that counts failures, including those that [`ORDER_RESTORED`] takes back.
pub const ORDER_FAILED: &str = "order:failed";

/// The metric that counts failed orders that were done after all.
pub const ORDER_RESTORED: &str = "order:restored";
