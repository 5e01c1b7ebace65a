//! Exposure: when a customer starts to count in a report, and in which group.
//!
//! An exposure must not depend on anything that the treatment changes, so that it selects the same customers in treated and
//! control groups. Until a customer is first treated or held out under a holdout, its whole history may count. After that only a
//! reference decision (`decision::reference`) can expose it. For attribution, see [`super::results`].

use crate::command::facts;
use crate::command::journey::entry::RunEntry;
use crate::command::outcome::Turn;
use crate::command::results::OFFERED;
use crate::command::send_and_retry::PendingRequest;
use crate::customer::Customer;
use crate::customer::fact::{Fact, FactFields};
use crate::customer::journey::JourneyInstance;
use crate::customer::results::{
    AssignedGroup, ExposureContext, FOLLOW_UP, OPTIMISED, RUN_CONTROL, ReportKind, ReportOutcome, TEST,
};
use crate::decision::context::CaseFacts;
use crate::decision::holdout::{Marketing, in_order, withholding_run};
use crate::decision::reference::{History, best_offer, eligible_offers};
use crate::decision::voice::Voice;
use crate::decision::{Arm, Decision, Moment, Treatment};
use playbook::arms::{BUCKETS, is_in, is_in_run_control};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::origin::{Origin, RunRound};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::experiments::{Experiment, Holdout};
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::{Journey, Playbook};

impl Customer {
    /// Exposes the customer to what a decision is about. Called before the decision changes the customer.
    pub(super) fn count_decision(
        &mut self,
        decision: &Decision,
        asked: &PendingRequest<'_>,
        moment: &Moment,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        let mut counts = self.assign_to_programme(turn);
        counts.extend(self.expose_to_experiment(decision, asked.question, turn));
        if playbook.results.outcomes.is_empty() {
            return counts;
        }
        // A bounce or a complaint may be the treatment's doing, and the lookup is of the channel that answered.
        let moment = &Moment { address: None, ..moment.clone() };
        let first = decision.items.first().and_then(|item| playbook.offer(&item.offer));
        counts.extend(self.expose_to_run(asked.question, moment, turn));
        if withholding_run(asked.question, self.id()).is_some() {
            // It would count as treated in the offer's reports. The group is random, so leaving it out biases nothing.
            return counts;
        }
        // A control group takes no decision when a journey sends an offer: the journey's step was the exposure.
        let sender = first.and_then(|offer| self.journeys.offering(&offer.id));
        let is_by_journey = asked.question.request_id.is_none()
            && asked.question.delivery.leaves()
            && sender.is_some_and(|way| way.asks_at.is_some());
        // Nor when a run's deferred request, which has lost its id, is decided again.
        let is_resumed = asked.question.run.is_some() && asked.question.request_id.is_none();
        if !playbook.holdouts.is_empty() && !is_by_journey && !is_resumed {
            // An agent names the offer that the customer responded to. A control group makes no such choice, so it is no exposure.
            let is_narrowed =
                asked.question.direction == Direction::Inbound && asked.question.about.is_some();
            let whole = is_narrowed.then(|| DecisionRequest { about: None, ..asked.question.clone() });
            counts.extend(self.expose_to_best(whole.as_ref().unwrap_or(asked.question), moment, turn));
        }
        if let Some(offer) = first {
            let is_held_out_of = Marketing::offer(offer, playbook, turn.now).holdouts().next().is_some();
            let group = match decision.arm == Arm::Test || decision.ghost.is_some() {
                true => Some(TEST),
                false => is_held_out_of.then_some(FOLLOW_UP),
            };
            let dealt = self.groups_of(offer, group, turn);
            counts.extend(self.come_to(&dealt, &decision.channel, decision.at, turn));
        }
        counts
    }

    fn expose_to_experiment(
        &mut self,
        decision: &Decision,
        question: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let Some(treatment) = &decision.experiment else { return Vec::new() };
        let experiment = turn.active.playbook.experiments.iter().find(|one| one.id == treatment.experiment);
        let is_missed =
            |one: &Experiment| one.is_content_test() && !self.reaches_content(one, decision, question, turn);
        if experiment.is_some_and(is_missed) {
            return Vec::new();
        }
        self.expose_to_arm(treatment, &decision.channel, decision.items.len(), turn)
    }

    /// Counts the customer in its arm, and as offered if anything was presented.
    pub(super) fn expose_to_arm(
        &mut self,
        treatment: &Treatment,
        channel: &Name,
        presented: usize,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let experiment = turn.active.playbook.experiments.iter().find(|one| one.id == treatment.experiment);
        let (kind, id) = (ReportKind::Experiment, &turn.active.phases.report_id(&treatment.experiment));
        let chance = experiment.and_then(|one| one.share_of(&treatment.arm)).unwrap_or(0.0);
        let dealt = AssignedGroup::new(kind, id, Name::clone(&treatment.arm), chance);
        let mut counts = self.come_to(&[dealt], channel, turn.now, turn);
        let place = self.trials.results.places_mut().find(|place| place.kind == kind && place.id == *id);
        if let Some(place) = place.filter(|place| presented > 0 && place.count(OFFERED) == 0) {
            counts.push(place.credit(ReportOutcome::of(&OFFERED.into())));
        }
        counts
    }

    /// Whether the decision presents an offer for which any arm has a text in this channel.
    fn reaches_content(
        &self,
        experiment: &Experiment,
        decision: &Decision,
        question: &DecisionRequest,
        turn: Turn<'_>,
    ) -> bool {
        let facts = CaseFacts { basis: decision.basis, ..self.facts_at(question, turn) };
        let voice = Voice::of(&facts);
        let is_tested = |offer: &Offer| {
            experiment
                .arms
                .iter()
                .any(|arm| voice.arm_content(arm, &offer.id, offer.variants(), &decision.channel).is_some())
        };
        decision.items.iter().any(|item| facts.playbook.offer(&item.offer).is_some_and(is_tested))
    }

    /// A round of a run exposes every eligible customer that it evaluates, also those whom a cap or a refusal spares.
    fn expose_to_run(
        &mut self,
        question: &DecisionRequest,
        moment: &Moment,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        // A request that is deferred or sent by another channel has lost its id, and was counted before.
        let first_request = question.made_by.as_deref().filter(|_| question.request_id.is_some());
        let Some(Origin::Campaign(of)) = first_request else { return Vec::new() };
        let eligible = self.in_first_channel(question, playbook, &|request| {
            Some(eligible_offers(self, playbook, request, moment)).filter(|offers| !offers.is_empty())
        });
        let Some((channel, offers)) = eligible else { return Vec::new() };
        let marketing: Vec<_> =
            offers.iter().map(|offer| Marketing::offer(offer, playbook, turn.now)).collect();
        let control_buckets = question.run.as_ref().map_or(0, |terms| terms.control_buckets);
        let group = self.group_in_run(of, control_buckets, &marketing, playbook);
        self.come_to(&[group], &channel, turn.now, turn)
    }

    /// Exposes the customer to a run that enters a journey.
    pub(super) fn count_run_entry(
        &mut self,
        entry: &RunEntry,
        journey: &Journey,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        let Some(of) = entry.run.as_ref().filter(|_| !playbook.results.outcomes.is_empty()) else {
            return Vec::new();
        };
        let steps: Vec<_> = marketing_of(journey, playbook, turn.now).collect();
        let group = self.group_in_run(of, entry.control_buckets, &steps, playbook);
        self.come_to(&[group], &Name::default(), turn.now, turn)
    }

    /// The run's own control group is taken from those whom no holdout covers, so it differs from the treated by this run alone.
    fn group_in_run(
        &self,
        of: &RunRound,
        control_buckets: u16,
        parts: &[Marketing<'_>],
        playbook: &Playbook,
    ) -> AssignedGroup {
        let round = if of.round > 1 { of.round } else { 0 };
        let side = AssignedGroup { round, ..self.deal(ReportKind::Campaign, &of.run, parts, playbook) };
        let share = f64::from(control_buckets) / BUCKETS as f64;
        if *side.group != *OPTIMISED {
            side
        } else if is_in_run_control(&of.run, control_buckets, self.id()) {
            AssignedGroup { group: RUN_CONTROL.into(), chance: side.chance * share, ..side }
        } else {
            AssignedGroup { chance: side.chance * (1.0 - share), ..side }
        }
    }

    /// Exposes the customer to the offer that is best regardless of its group, where a holdout covers that offer.
    fn expose_to_best(
        &mut self,
        question: &DecisionRequest,
        moment: &Moment,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        let diverged =
            playbook.holdouts.iter().filter(|one| self.trials.results.has_diverged(&one.id)).count();
        let mut counts = Vec::new();
        for (history, is_needed) in
            [(History::Whole, diverged < playbook.holdouts.len()), (History::Untreated, diverged > 0)]
        {
            let best = |request: &DecisionRequest| best_offer(self, history, playbook, request, moment);
            let found = is_needed.then(|| self.in_first_channel(question, playbook, &best)).flatten();
            let Some((channel, offer)) = found else { continue };
            let marketing = Marketing::offer(offer, playbook, turn.now);
            let is_comparable = match history {
                History::Whole => self.is_first_treatment(marketing),
                History::Untreated => {
                    marketing.holdouts().next().is_some() && !self.is_first_treatment(marketing)
                }
            };
            if is_comparable {
                let dealt = self.groups_of(offer, None, turn);
                counts.extend(self.come_to(&dealt, &channel, turn.now, turn));
            }
            if history == History::Whole {
                counts.extend(self.diverge(marketing, &channel, turn));
            }
        }
        counts
    }

    /// What `find` gives in the first channel of the request in which it gives something.
    pub(super) fn in_first_channel<T>(
        &self,
        question: &DecisionRequest,
        playbook: &Playbook,
        find: &dyn Fn(&DecisionRequest) -> Option<T>,
    ) -> Option<(Name, T)> {
        self.channels_for(question, playbook).into_iter().find_map(|channel| {
            let request = DecisionRequest { channel, ..question.clone() };
            find(&request).map(|found| (request.channel, found))
        })
    }

    /// Whether the customer still has the same history as the control group that this is compared with: its own, else the universal one.
    fn is_first_treatment(&self, marketing: Marketing<'_>) -> bool {
        let narrowest = marketing.holdouts().last();
        narrowest.is_some_and(|holdout| !self.trials.results.has_diverged(&holdout.id))
    }

    /// The customer gets something, or is held out of it. That is its exposure for each partial holdout that covers it.
    fn diverge(&mut self, marketing: Marketing<'_>, channel: &Name, turn: Turn<'_>) -> Vec<FactFields> {
        let holdouts: Vec<&Holdout> = marketing.holdouts().collect();
        let mut dealt = Vec::new();
        for holdout in &holdouts {
            if !self.trials.results.has_diverged(&holdout.id) {
                dealt.extend(self.side_of(holdout, &holdouts).filter(|_| holdout.matches.is_some()));
                self.trials.results.diverge(&holdout.id, self.products.iter());
            }
        }
        self.come_to(&dealt, channel, turn.now, turn)
    }

    /// The customer comes to a step of a journey. Its entry is its exposure to the journey.
    pub(super) fn count_step(
        &mut self,
        way: &JourneyInstance,
        journey: &Journey,
        action: &Action,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        if playbook.results.outcomes.is_empty() {
            return Vec::new();
        }
        let mut counts = self.assign_to_programme(turn);
        let mut dealt = Vec::new();
        if way.step_count <= 1 {
            let steps: Vec<_> = marketing_of(journey, playbook, turn.now).collect();
            dealt.push(self.deal(ReportKind::Journey, &journey.id, &steps, playbook));
            let use_case = playbook.results.use_case_of_journey.get(&journey.id);
            dealt.extend(use_case.map(|id| self.deal_for_all(ReportKind::UseCase, id, turn)));
        }
        if let Some(marketing) = Marketing::of_action(journey, action, playbook, turn.now) {
            if let Action::Offer(step) = action
                && let Some(offer) = playbook.offer(&step.offer)
                && self.is_first_treatment(Marketing::offer(offer, playbook, turn.now))
            {
                dealt.extend(self.groups_of(offer, None, turn));
            }
            counts.extend(self.diverge(marketing, &Name::default(), turn));
        }
        counts.extend(self.come_to(&dealt, &Name::default(), turn.now, turn));
        counts
    }

    /// Assigns the customer to its side of each universal holdout.
    pub(super) fn assign_to_programme(&mut self, turn: Turn<'_>) -> Vec<FactFields> {
        let playbook = &*turn.active.playbook;
        if playbook.results.outcomes.is_empty() {
            return Vec::new();
        }
        let universal: Vec<&Holdout> = playbook.holdouts.iter().filter(|one| one.matches.is_none()).collect();
        let mut counts = Vec::new();
        for holdout in &universal {
            if self.trials.results.is_assigned_for_good(&holdout.id) {
                continue;
            }
            let Some(dealt) = self.side_of(holdout, &universal) else { continue };
            if self.trials.results.group(ReportKind::Experiment, &holdout.id).is_some() {
                // It was treated or held out under the earlier rule.
                self.trials.results.diverge(&holdout.id, self.products.iter());
            }
            let (segments, channel) = (self.segments(turn), Name::default());
            counts
                .extend(self.trials.results.assign(&dealt, coming(turn.now, &channel, &segments, playbook)));
        }
        counts
    }

    /// Two ids turn out to be one customer, who counts once from now on.
    pub(super) fn count_merge(&mut self, other: &Customer, turn: Turn<'_>) -> Option<Fact> {
        if other.trials.results.is_empty() {
            return None;
        }
        let rules = &turn.active.playbook.results;
        let within_ms = |what: &str| {
            let rule = what.strip_prefix("outcome:").and_then(|id| rules.outcome(id));
            rule.map_or(0, |rule| rule.within_ms)
        };
        let mut counts = self.assign_to_programme(turn);
        counts.extend(self.trials.results.absorb(&other.trials.results, turn.now, &within_ms));
        facts::of_assignment(counts, turn.now)
    }

    pub(super) fn come_to(
        &mut self,
        dealt: &[AssignedGroup],
        channel: &Name,
        at: Timestamp,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let is_new = dealt.iter().any(|one| self.trials.results.is_new(one));
        let segments = if is_new { self.segments(turn) } else { Vec::new() };
        let coming = coming(at, channel, &segments, &turn.active.playbook);
        dealt.iter().flat_map(|one| self.trials.results.come(one, coming)).collect()
    }

    /// The customer's groups for an offer, its campaign and its use case: `uncompared`, or else its side of their holdouts.
    pub(super) fn groups_of(
        &self,
        offer: &Offer,
        uncompared: Option<&str>,
        turn: Turn<'_>,
    ) -> Vec<AssignedGroup> {
        let playbook = &*turn.active.playbook;
        let group = |(kind, id)| match uncompared {
            Some(group) => AssignedGroup::new(kind, id, group.into(), 0.0),
            None if kind == ReportKind::Offer => {
                self.deal(kind, id, &[Marketing::offer(offer, playbook, turn.now)], playbook)
            }
            None => self.deal_for_all(kind, id, turn),
        };
        reports_of(offer, playbook).map(group).collect()
    }

    /// The customer's side for a use case or a calendar entry: the same, whichever of its offers and journeys exposes the customer.
    fn deal_for_all(&self, kind: ReportKind, id: &Name, turn: Turn<'_>) -> AssignedGroup {
        let playbook = &*turn.active.playbook;
        let mut parts = Vec::new();
        // A customer who counts already keeps its group, so the catalogue is read once.
        if !playbook.holdouts.is_empty() && !self.trials.results.is_compared(kind, id) {
            let offers =
                playbook.offers.iter().filter(|one| reports_of(one, playbook).any(|of| of == (kind, id)));
            parts.extend(offers.map(|offer| Marketing::offer(offer, playbook, turn.now)));
            let use_cases = &playbook.results.use_case_of_journey;
            let is_part =
                |journey: &Journey| kind == ReportKind::UseCase && use_cases.get(&journey.id) == Some(id);
            let journeys = playbook.journeys.iter().filter(|journey| is_part(journey));
            parts.extend(journeys.flat_map(|journey| marketing_of(journey, playbook, turn.now)));
        }
        self.deal(kind, id, &parts, playbook)
    }

    /// The customer's first control group that covers any of the `parts`, or else the treated group.
    fn deal(
        &self,
        kind: ReportKind,
        id: &Name,
        parts: &[Marketing<'_>],
        playbook: &Playbook,
    ) -> AssignedGroup {
        let mut chance = 1.0;
        for holdout in in_order(playbook).filter(|one| parts.iter().any(|part| part.is_covered_by(one))) {
            if is_in(holdout, self.id()) {
                return AssignedGroup::new(kind, id, Name::clone(&holdout.id), chance * share_of(holdout));
            }
            chance *= 1.0 - share_of(holdout);
        }
        AssignedGroup::new(kind, id, OPTIMISED.into(), chance)
    }

    /// The customer's side in a holdout's own report; `None`: another of `holdouts` keeps it from being treated.
    fn side_of(&self, holdout: &Holdout, holdouts: &[&Holdout]) -> Option<AssignedGroup> {
        if holdouts.iter().any(|other| other.id != holdout.id && is_in(other, self.id())) {
            return None;
        }
        let (group, chance) = match is_in(holdout, self.id()) {
            true => (Name::clone(&holdout.id), share_of(holdout)),
            false => (OPTIMISED.into(), 1.0 - share_of(holdout)),
        };
        Some(AssignedGroup::new(ReportKind::Experiment, &holdout.id, group, chance))
    }
}

/// The reports of an offer: its own, its calendar entry's and its use case's.
pub(super) fn reports_of<'a>(
    offer: &'a Offer,
    playbook: &'a Playbook,
) -> impl Iterator<Item = (ReportKind, &'a Name)> {
    let named = [
        (ReportKind::Offer, Some(&offer.id)),
        (ReportKind::Campaign, offer.campaign()),
        (ReportKind::UseCase, playbook.results.use_case_of.get(&offer.id)),
    ];
    named.into_iter().filter_map(|(kind, id)| Some((kind, id?)))
}

fn marketing_of<'a>(
    journey: &'a Journey,
    playbook: &'a Playbook,
    now: Timestamp,
) -> impl Iterator<Item = Marketing<'a>> {
    journey.steps.iter().filter_map(move |step| Marketing::of_action(journey, &step.action, playbook, now))
}

fn coming<'a>(
    at: Timestamp,
    channel: &'a Name,
    segments: &'a [Name],
    playbook: &'a Playbook,
) -> ExposureContext<'a> {
    ExposureContext {
        at,
        channel,
        zone: &playbook.tenant.zone,
        gap_ms: playbook.results.within_ms_min(),
        segments,
    }
}

fn share_of(holdout: &Holdout) -> f64 {
    f64::from(holdout.buckets) / BUCKETS as f64
}
