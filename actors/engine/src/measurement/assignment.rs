//! Exposure: when a customer starts to count in a report, and in which group.
//!
//! An exposure must not depend on anything that the treatment changes, so that it selects the same customers in treated and
//! control groups. Until a customer is first treated or held out under a holdout, its whole history may count. After that only a
//! reference decision (`decision::reference`) can expose it. For attribution, see [`super::results`].

use crate::decision::experiments::reference::{History, best_offer, eligible_offers};
use crate::decision::{Arm, DecisionEnv};
use crate::effects::{Decision, Treatment, facts};
use crate::inputs::Turn;
use crate::measurement::MeasurementMut;
use crate::measurement::results::OFFERED;
use crate::policy::holdout::{MarketingAction, ordered_holdouts, withholding_run};
use crate::profile::context::DecisionInputs;
use crate::rendering::localiser::Localiser;
use crate::state::measurement::results::{
    AssignedGroup, ExposureContext, FOLLOW_UP, OPTIMISED, RUN_CONTROL, ReportKind, TEST,
};
use crate::state::{Customer, Fact, FactFields, JourneyInstance, ReportOutcome, Revision};
use playbook::arms::{BUCKETS, is_in_holdout, is_in_run_control};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::origin::{Origin, RunRound};
use playbook::base::version::ClusterVersion;
use playbook::experiments::{Experiment, Holdout};
use playbook::holdout_phases::{HoldoutPhase, HoldoutPhases};
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::outcomes::LATE_PURCHASE_MS;
use playbook::{Journey, Name, Playbook, Timestamp};

impl MeasurementMut<'_> {
    /// Records the exposures that a decision causes. Call this before the decision changes the customer.
    pub(crate) fn record_decision_exposures(
        &mut self,
        decision: &Decision,
        request: &DecisionRequest,
        env: &DecisionEnv,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        self.freeze_holdout_covariates(turn);
        let mut counts = self.assign_universal_holdouts(turn);
        for treatment in decision.experiment.iter().chain(&decision.overlapping) {
            counts.extend(self.expose_to_experiment(treatment, decision, request, turn));
        }
        if playbook.results.outcomes.is_empty() {
            return counts;
        }
        // Ignore the address check: a bounce or complaint may result from the treatment, and the check covers only the chosen channel.
        let env = &DecisionEnv { address: None, ..env.clone() };
        let first = decision.items.first().and_then(|item| playbook.offer(&item.offer));
        counts.extend(self.expose_to_run(request, env, turn));
        if withholding_run(request, self.id()).is_some() {
            // It would count as treated in the offer's reports. The group is random, so leaving it out biases nothing.
            return counts;
        }
        // When a journey sends an offer, its step was the exposure, since no decision is made for the control group.
        let sender = first.and_then(|offer| self.journeys.offering(&offer.id));
        let is_by_journey = request.request_id.is_none()
            && request.delivery.uses_outbox()
            && sender.is_some_and(|instance| instance.next_attempt_at.is_some());
        // The same holds when a run's deferred request, which no longer has an id, is decided again.
        let is_resumed = request.run.is_some() && request.request_id.is_none();
        if !playbook.holdouts.is_empty() && !is_by_journey && !is_resumed {
            // An agent names the offer that the customer responded to. A control group makes no such choice, so it is no exposure.
            let is_narrowed = request.direction == Direction::Inbound && request.offer_filter.is_some();
            let unrestricted = is_narrowed.then(|| DecisionRequest { offer_filter: None, ..request.clone() });
            counts.extend(self.expose_to_best(unrestricted.as_ref().unwrap_or(request), env, turn));
        }
        if let Some(offer) = first {
            let has_holdout =
                MarketingAction::from_offer(offer, playbook, turn.now).holdouts().next().is_some();
            let group = if decision.arm == Arm::Test || decision.counterfactual.is_some() {
                Some(TEST)
            } else {
                has_holdout.then_some(FOLLOW_UP)
            };
            let groups = self.offer_groups(offer, group, turn);
            counts.extend(self.record_exposures(&groups, &decision.channel, decision.at, turn));
        }
        counts
    }

    fn expose_to_experiment(
        &mut self,
        treatment: &Treatment,
        decision: &Decision,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let experiment =
            turn.active.playbook.experiments.iter().find(|experiment| experiment.id == treatment.experiment);
        let misses_tested_content = |experiment: &Experiment| {
            experiment.is_content_test() && !self.presents_tested_content(experiment, decision, request, turn)
        };
        if experiment.is_some_and(misses_tested_content) {
            return Vec::new();
        }
        self.expose_to_arm(treatment, &decision.channel, decision.items.len(), turn)
    }

    /// Counts the customer in its arm, and as offered if anything was presented.
    pub(crate) fn expose_to_arm(
        &mut self,
        treatment: &Treatment,
        channel: &Name,
        presented: usize,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let experiment =
            turn.active.playbook.experiments.iter().find(|experiment| experiment.id == treatment.experiment);
        let kind = ReportKind::Experiment;
        let id = &turn.active.phases.report_id(&treatment.experiment);
        let probability =
            experiment.and_then(|experiment| experiment.share_of(&treatment.arm)).unwrap_or(0.0);
        let mut group = AssignedGroup::new(kind, id, Name::clone(&treatment.arm), probability);
        if let Some(tag) = experiment.and_then(|experiment| turn.active.phases.adjusted_by(experiment)) {
            self.freeze_covariate(&treatment.experiment, tag, turn);
            group.covariate = self.covariate(&treatment.experiment, tag, turn);
        }
        let mut counts = self.record_exposures(&[group], channel, turn.now, turn);
        let membership = self.experiments_mut().results.membership_mut(kind, id);
        if let Some(membership) =
            membership.filter(|membership| presented > 0 && membership.count(OFFERED) == 0)
        {
            counts.push(membership.credit(ReportOutcome::new(&OFFERED.into())));
        }
        counts
    }

    /// A run's round exposes every eligible customer that it evaluates, including those excluded by a cap or a refusal.
    fn expose_to_run(
        &mut self,
        request: &DecisionRequest,
        env: &DecisionEnv,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        // A deferred or rerouted request no longer has an id, and has already been counted.
        let first_request = request.explicit_origin.as_deref().filter(|_| request.request_id.is_some());
        let Some(Origin::Campaign(run_round)) = first_request else { return Vec::new() };
        let eligible = self.find_in_channels(request, playbook, &|request| {
            Some(eligible_offers(self, playbook, request, env)).filter(|offers| !offers.is_empty())
        });
        let Some((channel, offers)) = eligible else { return Vec::new() };
        let marketing: Vec<_> =
            offers.iter().map(|offer| MarketingAction::from_offer(offer, playbook, turn.now)).collect();
        let control_buckets = request.run.as_ref().map_or(0, |params| params.control_buckets);
        let group = self.group_in_run(run_round, control_buckets, &marketing, playbook);
        self.record_exposures(&[group], &channel, turn.now, turn)
    }

    /// Exposes the customer to a run that enters a journey.
    pub(crate) fn record_run_entry_exposure(
        &mut self,
        run_round: &RunRound,
        control_buckets: u16,
        journey: &Journey,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        if playbook.results.outcomes.is_empty() {
            return Vec::new();
        }
        let steps: Vec<_> = journey_activities(journey, playbook, turn.now).collect();
        let group = self.group_in_run(run_round, control_buckets, &steps, playbook);
        self.record_exposures(&[group], &Name::default(), turn.now, turn)
    }

    /// Exposes the customer to the offer that is best regardless of its group, where a holdout covers that offer.
    fn expose_to_best(
        &mut self,
        request: &DecisionRequest,
        env: &DecisionEnv,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        let diverged_count = playbook
            .holdouts
            .iter()
            .filter(|holdout| self.experiments.results.has_diverged(divergence_key(holdout, turn)))
            .count();
        let mut counts = Vec::new();
        for (history, is_needed) in [
            (History::Whole, diverged_count < playbook.holdouts.len()),
            (History::Untreated, diverged_count > 0),
        ] {
            let find_best = |request: &DecisionRequest| best_offer(self, history, playbook, request, env);
            let found = is_needed.then(|| self.find_in_channels(request, playbook, &find_best)).flatten();
            let Some((channel, offer)) = found else { continue };
            let marketing = MarketingAction::from_offer(offer, playbook, turn.now);
            let is_comparable = match history {
                History::Whole => self.is_first_treatment(marketing, turn),
                History::Untreated => {
                    marketing.holdouts().next().is_some() && !self.is_first_treatment(marketing, turn)
                }
            };
            if is_comparable {
                let groups = self.offer_groups(offer, None, turn);
                counts.extend(self.record_exposures(&groups, &channel, turn.now, turn));
            }
            if history == History::Whole {
                counts.extend(self.record_divergence(marketing, &channel, turn));
            }
        }
        counts
    }

    /// Records that the customer is treated or held out, which is the exposure for each partial holdout covering the activity.
    fn record_divergence(
        &mut self,
        marketing: MarketingAction<'_>,
        channel: &Name,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let holdouts: Vec<&Holdout> = marketing.holdouts().collect();
        let mut groups = Vec::new();
        for holdout in &holdouts {
            if !self.experiments.results.has_diverged(divergence_key(holdout, turn)) {
                groups.extend(
                    self.holdout_group(holdout, &holdouts, turn).filter(|_| holdout.matches.is_some()),
                );
                let products = self.owned_product_names(&turn.active.playbook, turn.now);
                self.experiments_mut()
                    .results
                    .record_divergence(divergence_key(holdout, turn), products.iter());
            }
        }
        self.record_exposures(&groups, channel, turn.now, turn)
    }

    /// Records the exposures of reaching a journey step. The first step is the exposure to the journey itself.
    pub(crate) fn record_step_exposures(
        &mut self,
        instance: &JourneyInstance,
        journey: &Journey,
        action: &Action,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        // A journey's own goals are results even in a playbook without outcomes.
        let has_own_goal = journey.goals().next().is_some();
        if playbook.results.outcomes.is_empty() && !has_own_goal {
            return Vec::new();
        }
        let mut counts = self.assign_universal_holdouts(turn);
        let mut groups = Vec::new();
        if instance.step_count <= 1 {
            let steps: Vec<_> = journey_activities(journey, playbook, turn.now).collect();
            groups.push(self.assign_adjusted_group(ReportKind::Journey, &journey.id, &steps, turn));
            let use_case = playbook.results.use_case_of_journey.get(&journey.id);
            groups.extend(use_case.map(|id| self.assign_aggregate_group(ReportKind::UseCase, id, turn)));
        }
        if !playbook.results.outcomes.is_empty()
            && let Some(marketing) = MarketingAction::from_action(journey, action, playbook, turn.now)
        {
            if marketing.can_be_withheld() {
                self.freeze_holdout_covariates(turn);
            }
            if let Action::Offer(step) = action
                && let Some(offer) = playbook.offer(&step.offer)
                && self.is_first_treatment(MarketingAction::from_offer(offer, playbook, turn.now), turn)
            {
                groups.extend(self.offer_groups(offer, None, turn));
            }
            counts.extend(self.record_divergence(marketing, &Name::default(), turn));
        }
        counts.extend(self.record_exposures(&groups, &Name::default(), turn.now, turn));
        counts
    }

    /// Assigns the customer to the treated or control group of each universal holdout.
    pub(crate) fn assign_universal_holdouts(&mut self, turn: Turn<'_>) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        if playbook.results.outcomes.is_empty() {
            return Vec::new();
        }
        let universal: Vec<&Holdout> =
            playbook.holdouts.iter().filter(|holdout| holdout.matches.is_none()).collect();
        let mut counts = self.enter_holdout_phases(turn);
        for holdout in &universal {
            let results = &self.experiments.results;
            if results.has_diverged(&holdout.id)
                && results.is_assigned(turn.active.phases.holdouts.report_id(holdout))
            {
                continue;
            }
            let Some(group) = self.holdout_group(holdout, &universal, turn) else { continue };
            if self.experiments.results.group(ReportKind::Experiment, &holdout.id).is_some() {
                // The customer was treated or held out under the earlier assignment rule.
                let products = self.owned_product_names(&turn.active.playbook, turn.now);
                self.experiments_mut().results.record_divergence(&holdout.id, products.iter());
            }
            let segments = self.segments(turn);
            let channel = Name::default();
            counts.extend(
                self.experiments_mut()
                    .results
                    .assign(&group, exposure_context(turn.now, &channel, &segments, turn)),
            );
        }
        counts
    }

    /// Counts the customer in the phases that it has missed, as of their start. Entering at its next activity would select by treatment.
    pub(crate) fn enter_holdout_phases(&mut self, turn: Turn<'_>) -> Vec<FactFields> {
        let mut counts = Vec::new();
        for phase in self.missed_holdout_phases(&turn.active.phases.holdouts) {
            let control = (phase.definition.holds_out(self.id()) == Some(true)).then_some(&phase.holdout);
            let mut group = group_in_holdout_report(&phase.report_id, control, phase.definition.buckets);
            if let Some(tag) = &phase.adjusted_by {
                // Marketing that is under way needs no further decision.
                if self.experiments.results.has_diverged(&phase.holdout) {
                    self.freeze_covariate(&phase.holdout, tag, turn);
                }
                group.covariate = self.covariate(&phase.holdout, tag, turn);
            }
            let segments = self.segments(turn);
            let channel = Name::default();
            let context = exposure_context(phase.started_at, &channel, &segments, turn);
            counts.extend(self.experiments_mut().results.assign(&group, context));
        }
        counts
    }

    /// Adjusts report counts after a merge, so that the merged customer counts once.
    pub(crate) fn count_merge(&mut self, other: &Customer, turn: Turn<'_>) -> Option<Fact> {
        if other.experiments.results.is_empty() {
            return None;
        }
        let rules = &turn.active.playbook.results;
        let within_ms = |metric: &str| {
            let rule = metric.strip_prefix("outcome:").and_then(|id| rules.outcome(id));
            rule.map_or(0, |rule| rule.within_ms)
        };
        let mut counts = self.assign_universal_holdouts(turn);
        counts.extend(self.experiments_mut().results.absorb(
            &other.experiments.results,
            turn.now,
            &within_ms,
        ));
        facts::from_assignment(counts, turn.now)
    }

    pub(crate) fn record_exposures(
        &mut self,
        groups: &[AssignedGroup],
        channel: &Name,
        at: Timestamp,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let is_new = groups.iter().any(|group| self.experiments.results.is_new(group));
        let segments = if is_new { self.segments(turn) } else { Vec::new() };
        let context = exposure_context(at, channel, &segments, turn);
        groups.iter().flat_map(|group| self.experiments_mut().results.expose(group, context)).collect()
    }
}

impl Customer {
    /// Whether the decision presents an offer for which any arm has a text in this channel.
    fn presents_tested_content(
        &self,
        experiment: &Experiment,
        decision: &Decision,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> bool {
        let inputs = DecisionInputs { basis: decision.basis, ..self.decision_rule_inputs(request, turn) };
        let localiser = Localiser::new(&inputs, Revision::for_version(turn.version));
        let is_tested = |offer: &Offer| {
            experiment.arms.iter().any(|arm| {
                localiser.arm_content(arm, &offer.id, offer.variants(), &decision.channel).is_some()
            })
        };
        decision.items.iter().any(|item| inputs.playbook.offer(&item.offer).is_some_and(is_tested))
    }

    /// The run's control group is drawn from customers outside all holdouts, so it differs from the treated group only by this run.
    fn group_in_run(
        &self,
        run_round: &RunRound,
        control_buckets: u16,
        activities: &[MarketingAction<'_>],
        playbook: &Playbook,
    ) -> AssignedGroup {
        let round = if run_round.round > 1 { run_round.round } else { 0 };
        let assignment = AssignedGroup {
            round,
            ..self.assign_group(ReportKind::Campaign, &run_round.run, activities, playbook)
        };
        let share = f64::from(control_buckets) / BUCKETS as f64;
        if *assignment.group != *OPTIMISED {
            assignment
        } else if is_in_run_control(&run_round.run, control_buckets, self.id()) {
            AssignedGroup {
                group: RUN_CONTROL.into(),
                probability: assignment.probability * share,
                ..assignment
            }
        } else {
            AssignedGroup { probability: assignment.probability * (1.0 - share), ..assignment }
        }
    }

    /// Tries the request's channels in order, and returns the first for which `find` has a result.
    pub(crate) fn find_in_channels<T>(
        &self,
        request: &DecisionRequest,
        playbook: &Playbook,
        find: &dyn Fn(&DecisionRequest) -> Option<T>,
    ) -> Option<(Name, T)> {
        self.channels_for(request, playbook).into_iter().find_map(|channel| {
            let channel_request = DecisionRequest { channel, ..request.clone() };
            find(&channel_request).map(|found| (channel_request.channel, found))
        })
    }

    /// Whether the customer's history is still comparable to the activity's control group: its own holdout, or else the universal one.
    fn is_first_treatment(&self, marketing: MarketingAction<'_>, turn: Turn<'_>) -> bool {
        let narrowest = marketing.holdouts().last();
        narrowest.is_some_and(|holdout| !self.experiments.results.has_diverged(divergence_key(holdout, turn)))
    }

    /// The phases of universal holdouts that have started since the customer was assigned, and that it has yet to enter.
    pub fn missed_holdout_phases<'a>(&self, phases: &'a HoldoutPhases) -> Vec<&'a HoldoutPhase> {
        if phases.last_inheriting().is_none() {
            return Vec::new();
        }
        let is_missing = |phase: &&HoldoutPhase| !self.experiments.results.is_assigned(&phase.report_id);
        let missing = phases.universal().skip_while(is_missing).filter(is_missing);
        missing
            .filter(|phase| phase.inherits_customers && phase.definition.holds_out(self.id()).is_some())
            .collect()
    }

    /// The customer's groups for an offer, its campaign and its use case: `fixed_group` if given, otherwise as their holdouts assign.
    pub(crate) fn offer_groups(
        &self,
        offer: &Offer,
        fixed_group: Option<&str>,
        turn: Turn<'_>,
    ) -> Vec<AssignedGroup> {
        let playbook = &*turn.active.playbook;
        let group = |(kind, id)| match fixed_group {
            Some(group) => AssignedGroup::new(kind, id, group.into(), 0.0),
            None if kind == ReportKind::Offer => self.assign_adjusted_group(
                kind,
                id,
                &[MarketingAction::from_offer(offer, playbook, turn.now)],
                turn,
            ),
            None => self.assign_aggregate_group(kind, id, turn),
        };
        offer_reports(offer, playbook).map(group).collect()
    }

    /// The customer's group for a use case or calendar entry, independent of which offer or journey causes the exposure.
    fn assign_aggregate_group(&self, kind: ReportKind, id: &Name, turn: Turn<'_>) -> AssignedGroup {
        let playbook = &*turn.active.playbook;
        let mut activities = Vec::new();
        // An already exposed customer keeps its group, so the offers are scanned only at the first exposure.
        if !playbook.holdouts.is_empty() && !self.experiments.results.is_compared(kind, id) {
            let offers = playbook
                .offers
                .iter()
                .filter(|offer| offer_reports(offer, playbook).any(|report| report == (kind, id)));
            activities.extend(offers.map(|offer| MarketingAction::from_offer(offer, playbook, turn.now)));
            let use_cases = &playbook.results.use_case_of_journey;
            let is_in_use_case =
                |journey: &Journey| kind == ReportKind::UseCase && use_cases.get(&journey.id) == Some(id);
            let journeys = playbook.journeys.iter().filter(|journey| is_in_use_case(journey));
            activities.extend(journeys.flat_map(|journey| journey_activities(journey, playbook, turn.now)));
        }
        self.assign_adjusted_group(kind, id, &activities, turn)
    }

    /// Like [`Customer::assign_group`], with the covariate of the last adjusted holdout that covers any of the `activities`.
    fn assign_adjusted_group(
        &self,
        kind: ReportKind,
        id: &Name,
        activities: &[MarketingAction<'_>],
        turn: Turn<'_>,
    ) -> AssignedGroup {
        let playbook = &*turn.active.playbook;
        let adjusted = ordered_holdouts(playbook).filter(|holdout| {
            holdout.adjust_by.is_some() && activities.iter().any(|activity| activity.is_covered_by(holdout))
        });
        let covariate = adjusted.last().and_then(|holdout| self.holdout_covariate(holdout, turn));
        AssignedGroup { covariate, ..self.assign_group(kind, id, activities, playbook) }
    }

    /// The customer's first control group that covers any of the `activities`, or else the treated group.
    fn assign_group(
        &self,
        kind: ReportKind,
        id: &Name,
        activities: &[MarketingAction<'_>],
        playbook: &Playbook,
    ) -> AssignedGroup {
        let mut probability = 1.0;
        for holdout in ordered_holdouts(playbook)
            .filter(|holdout| activities.iter().any(|activity| activity.is_covered_by(holdout)))
        {
            if is_in_holdout(holdout, self.id()) {
                return AssignedGroup::new(
                    kind,
                    id,
                    Name::clone(&holdout.id),
                    probability * holdout_share(holdout),
                );
            }
            probability *= 1.0 - holdout_share(holdout);
        }
        AssignedGroup::new(kind, id, OPTIMISED.into(), probability)
    }

    /// The customer's group in a holdout's own report. `None` if another of `holdouts` prevents treatment.
    fn holdout_group(
        &self,
        holdout: &Holdout,
        holdouts: &[&Holdout],
        turn: Turn<'_>,
    ) -> Option<AssignedGroup> {
        if holdouts.iter().any(|other| other.id != holdout.id && is_in_holdout(other, self.id())) {
            return None;
        }
        let report_id = turn.active.phases.holdouts.report_id(holdout);
        let control = is_in_holdout(holdout, self.id()).then_some(&holdout.id);
        let covariate = self.holdout_covariate(holdout, turn);
        Some(AssignedGroup { covariate, ..group_in_holdout_report(report_id, control, holdout.buckets) })
    }
}

/// The reports of an offer: its own, its calendar entry's and its use case's.
pub(crate) fn offer_reports<'a>(
    offer: &'a Offer,
    playbook: &'a Playbook,
) -> impl Iterator<Item = (ReportKind, &'a Name)> {
    let reports = [
        (ReportKind::Offer, Some(&offer.id)),
        (ReportKind::Campaign, offer.campaign()),
        (ReportKind::UseCase, playbook.results.use_case_of.get(&offer.id)),
    ];
    reports.into_iter().filter_map(|(kind, id)| Some((kind, id?)))
}

fn journey_activities<'a>(
    journey: &'a Journey,
    playbook: &'a Playbook,
    now: Timestamp,
) -> impl Iterator<Item = MarketingAction<'a>> {
    journey
        .steps
        .iter()
        .filter_map(move |step| MarketingAction::from_action(journey, &step.action, playbook, now))
}

fn exposure_context<'a>(
    at: Timestamp,
    channel: &'a Name,
    segments: &'a [Name],
    turn: Turn<'a>,
) -> ExposureContext<'a> {
    let playbook = &*turn.active.playbook;
    let retained_ms = playbook.results.response_window_ms() + LATE_PURCHASE_MS;
    ExposureContext {
        at,
        channel,
        zone: &playbook.tenant.zone,
        gap_ms: playbook.results.within_ms_min(),
        segments,
        oldest_round: (turn.version >= ClusterVersion::V7).then(|| turn.now.plus_ms(-retained_ms)),
    }
}

/// The `control` group if the customer is in it, and otherwise the treated group.
fn group_in_holdout_report(report_id: &Name, control: Option<&Name>, buckets: u32) -> AssignedGroup {
    let share = f64::from(buckets) / BUCKETS as f64;
    match control {
        Some(control) => AssignedGroup::new(ReportKind::Experiment, report_id, Name::clone(control), share),
        None => AssignedGroup::new(ReportKind::Experiment, report_id, OPTIMISED.into(), 1.0 - share),
    }
}

/// The name under which the first treatment is recorded. For a partial holdout that is the exposure, which is recorded per phase.
fn divergence_key<'a>(holdout: &'a Holdout, turn: Turn<'a>) -> &'a Name {
    if holdout.matches.is_some() { turn.active.phases.holdouts.report_id(holdout) } else { &holdout.id }
}

fn holdout_share(holdout: &Holdout) -> f64 {
    f64::from(holdout.buckets) / BUCKETS as f64
}
