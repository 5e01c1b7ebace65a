//! What a turn adds to the counts of reports.
//!
//! A decision lets the customer come to what it was decided for: shown it, or held out of it. Answers, goals and events that count
//! are credited to what the customer came to. All of it stands in the turn's own facts, so the sums are exact whoever makes them.
//!
//! Groups are those of the decision: an offer that led because it was best (`optimised`), by chance (`test`), or further down the list
//! and accepted all the same (`listed`); and the control group that it was held back for. Leaves out the sums.

use crate::command::event::{AppliedEvent, Event};
use crate::command::facts;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::fact::FactFields;
use crate::customer::journey::JourneyInstance;
use crate::customer::results::{AssignedGroup, Coming, Happening, ReportKind};
use crate::decision::context::CaseFacts;
use crate::decision::protection::is_service;
use crate::decision::{Arm, Basis, Decision, arbitration};
use playbook::Playbook;
use playbook::arms::{explore_share, is_in};
use playbook::base::question::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::experiments::Holdout;
use playbook::offer::Offer;
use playbook::outcomes::WITHIN_MS;

/// The group of an offer that led because it was the best.
pub const OPTIMISED: &str = "optimised";
/// The group of an offer that led by chance.
pub const TEST: &str = "test";
/// The group of an offer that was accepted or followed though another led.
pub const LISTED: &str = "listed";

/// Told once of a customer who was offered something in an experiment.
pub const OFFERED: &str = "offered";

/// Amounts beyond this are slips; their squares would drown all others.
const AMOUNT_MAX: f64 = 1e9;

impl Customer {
    /// The customer comes to what was decided.
    pub(super) fn count_decision(
        &mut self,
        decision: &Decision,
        request: &DecisionRequest,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &turn.active.playbook;
        let mut dealt: Vec<AssignedGroup> = Vec::new();
        if let Some(treatment) = &decision.experiment {
            let experiment = playbook.experiments.iter().find(|one| one.id == treatment.experiment);
            dealt.push(AssignedGroup {
                kind: ReportKind::Experiment,
                id: Name::clone(&treatment.experiment),
                group: Name::clone(&treatment.arm),
                chance: experiment.and_then(|one| one.share_of(&treatment.arm)).unwrap_or(0.0),
                offer: None,
            });
        }
        if !playbook.results.outcomes.is_empty() {
            if let Some(offer) = decision.ghost.as_ref().and_then(|id| playbook.offer(id)) {
                dealt.extend(self.groups_of(offer, None, turn));
            }
            let first = decision.items.first().and_then(|item| playbook.offer(&item.offer));
            if let Some(offer) = first {
                let is_drawn = decision.arm == Arm::Test || decision.ghost.is_some();
                let shown = if is_drawn { (TEST, 0.0) } else { (OPTIMISED, 1.0 - explored(decision, turn)) };
                dealt.extend(self.groups_of(offer, Some(shown), turn));
            }
        }
        // What a run of a campaign brought is told by the offers that its question led to.
        if let Some(run) = run_of(request, self.id.as_str()) {
            let offers = dealt.iter().filter(|one| one.kind == ReportKind::Offer);
            let of_run = |one: &AssignedGroup| AssignedGroup {
                kind: ReportKind::Campaign,
                id: Name::clone(&run),
                offer: Some(Name::clone(&one.id)),
                ..one.clone()
            };
            let of_run: Vec<AssignedGroup> = offers.map(of_run).collect();
            dealt.extend(of_run);
        }
        let mut told = self.come_to(&dealt, &decision.channel, decision.at, turn);
        if let Some(treatment) = decision.experiment.as_ref().filter(|_| !decision.items.is_empty()) {
            let results = &mut self.trials.results;
            if results.count(ReportKind::Experiment, &treatment.experiment, OFFERED) == 0 {
                let happening = Happening { what: &OFFERED.into(), amount: None };
                told.extend(results.credit(ReportKind::Experiment, &treatment.experiment, happening));
            }
        }
        told
    }

    /// An answer that counts, or a click.
    pub(super) fn count_response(
        &mut self,
        offer: &Name,
        kind: ResponseKind,
        (channel, at): (&Name, Timestamp),
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let what: Name = match kind {
            ResponseKind::Accepted | ResponseKind::Clicked => kind.word().into(),
            _ => return Vec::new(),
        };
        let playbook = &turn.active.playbook;
        let is_asked = !playbook.results.outcomes.is_empty();
        if !is_asked && self.trials.results.is_empty() {
            return Vec::new();
        }
        let known = playbook.offer(offer);
        let dealt = known.filter(|_| is_asked);
        let mut dealt = dealt.map_or_else(Vec::new, |known| self.groups_of(known, Some((LISTED, 0.0)), turn));
        let mut told = self.come_to(&dealt, channel, at, turn);
        // Whatever arm a customer is in, all that it accepts there is the arm's; a control group is about some offers alone.
        let is_holdout = |id: &Name| playbook.holdouts.iter().any(|holdout| holdout.id == *id);
        let experiments = self.trials.results.experiments_at(at, WITHIN_MS);
        let group = |kind, id| AssignedGroup { kind, id, group: what.clone(), chance: 0.0, offer: None };
        let runs = self.trials.results.runs_of(offer);
        dealt.extend(runs.into_iter().map(|run| group(ReportKind::Campaign, run)));
        dealt.extend(
            experiments.into_iter().filter(|id| !is_holdout(id)).map(|id| group(ReportKind::Experiment, id)),
        );
        dealt.extend(
            self.journeys.offering(offer).map(|way| group(ReportKind::Journey, Name::clone(&way.journey))),
        );
        let kpi: Name = format!("kpi:{}", playbook.kpi).into();
        let value = known.filter(|_| kind == ResponseKind::Accepted);
        let value = value.and_then(|known| self.value_of(known, channel, turn)).filter(is_plausible);
        for one in &dealt {
            let results = &mut self.trials.results;
            told.extend(results.credit(one.kind, &one.id, Happening { what: &what, amount: None }));
            if value.is_some() {
                told.extend(results.credit(one.kind, &one.id, Happening { what: &kpi, amount: value }));
            }
        }
        told
    }

    /// Events that count are told, whoever they are credited to.
    pub(super) fn count_event(
        &mut self,
        event: &Event,
        heard: &AppliedEvent<'_>,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) {
        let meant = turn.active.playbook.results.outcomes.iter().filter(|rule| *rule.on == *event.kind);
        for rule in meant {
            let facts = heard.facts(self);
            if rule.when.as_ref().is_some_and(|when| when.holds(&facts) != Some(true)) {
                continue;
            }
            let amount = rule.amount.as_ref().and_then(|amount| amount.value(&facts)).filter(is_plausible);
            let amount = match rule.score {
                Some(score) => amount.map(|answer| score.of(answer)),
                None => amount,
            };
            let named = format!("{}\n{}\n{}", rule.id, event.source, event.id);
            if !self.trials.results.hear(xxhash_rust::xxh3::xxh3_64(named.as_bytes())) {
                continue;
            }
            let what = format!("outcome:{}", rule.id).into();
            let happening = Happening { what: &what, amount };
            let counts = self.trials.results.credit_all(heard.at, rule.within_ms, happening);
            outcome.tell(facts::of_outcome(rule, amount, event, heard.at).counting(counts));
        }
    }

    /// The customer enters a journey.
    pub(super) fn count_entry(&mut self, way: &JourneyInstance, turn: Turn<'_>) -> Vec<FactFields> {
        let playbook = &turn.active.playbook;
        if playbook.results.outcomes.is_empty() {
            return Vec::new();
        }
        let groups = playbook.holdouts.iter().filter(|holdout| holdout.matches.is_none());
        let (group, chance) = self.deal(&groups.collect::<Vec<_>>());
        let group: Name = group.map_or_else(|| OPTIMISED.into(), |holdout| Name::clone(&holdout.id));
        let use_case = playbook.results.use_case_of_journey.get(&way.journey);
        let named = [(ReportKind::Journey, Some(&way.journey)), (ReportKind::UseCase, use_case)];
        let dealt = named.into_iter().filter_map(|(kind, id)| {
            Some(AssignedGroup {
                kind,
                id: Name::clone(id?),
                group: Name::clone(&group),
                chance,
                offer: None,
            })
        });
        let dealt: Vec<AssignedGroup> = dealt.collect();
        self.come_to(&dealt, &Name::default(), turn.now, turn)
    }

    /// The customer reaches a goal of a journey.
    pub(super) fn count_goal(&mut self, journey: &Name, goal: &Name) -> Vec<FactFields> {
        if self.trials.results.is_empty() {
            return Vec::new();
        }
        let what = format!("goal:{goal}").into();
        let happening = Happening { what: &what, amount: None };
        self.trials.results.credit(ReportKind::Journey, journey, happening).into_iter().collect()
    }

    fn come_to(
        &mut self,
        dealt: &[AssignedGroup],
        channel: &Name,
        at: Timestamp,
        turn: Turn<'_>,
    ) -> Vec<FactFields> {
        let playbook = &turn.active.playbook;
        let gap_ms = playbook.results.within_ms_min();
        let coming = Coming { at, channel, zone: &playbook.tenant.zone, gap_ms };
        dealt.iter().filter_map(|one| self.trials.results.come(one, coming)).collect()
    }

    /// Everything that an offer belongs to, with the customer's group there. `shown`: the group of those who are shown it, and the chance
    /// to be in it for who is in no control group; `None`: it was held back for one.
    fn groups_of(&self, offer: &Offer, shown: Option<(&str, f64)>, turn: Turn<'_>) -> Vec<AssignedGroup> {
        let playbook = &turn.active.playbook;
        let holdouts = self.holdouts_of(offer, turn);
        let (held_by, chance) = self.deal(&holdouts);
        let (group, chance): (Name, f64) = match (shown, held_by) {
            (Some((group, share)), _) => (group.into(), self.probability_of_none(&holdouts) * share),
            (None, Some(holdout)) => (Name::clone(&holdout.id), chance),
            // Held back for a group that the playbook has no longer.
            (None, None) => return Vec::new(),
        };
        let use_case = playbook.results.use_case_of.get(&offer.id);
        let named = [
            (ReportKind::Offer, Some(&offer.id)),
            (ReportKind::Campaign, offer.campaign()),
            (ReportKind::UseCase, use_case),
        ];
        let named = named.into_iter().filter_map(|(kind, id)| Some((kind, id?)));
        let own = |holdout: &&&Holdout| shown.is_some() || held_by.is_some_and(|by| by.id == holdout.id);
        let of_holdouts = holdouts.iter().filter(own).map(|holdout| (ReportKind::Experiment, &holdout.id));
        let dealt = named.chain(of_holdouts);
        dealt
            .map(|(kind, id)| AssignedGroup {
                kind,
                id: Name::clone(id),
                group: group.clone(),
                chance,
                offer: None,
            })
            .collect()
    }

    /// The control groups that are held out of an offer, those for everything first.
    fn holdouts_of<'a>(&self, offer: &Offer, turn: Turn<'a>) -> Vec<&'a Holdout> {
        let playbook: &'a Playbook = &turn.active.playbook;
        if playbook.holdouts.is_empty() || is_service(&offer.purpose) {
            return Vec::new();
        }
        let request = DecisionRequest::plain("", Direction::Inbound);
        let facts = self.facts_at(&request, turn);
        let facts = facts.with(offer);
        let is_meant = |holdout: &&Holdout| {
            holdout.matches.as_ref().is_some_and(|rule| rule.holds(&facts) == Some(true))
        };
        let for_all = playbook.holdouts.iter().filter(|holdout| holdout.matches.is_none());
        for_all.chain(playbook.holdouts.iter().filter(is_meant)).collect()
    }

    /// The first of these control groups that the customer is in, and the chance of that; `None`: the chance to be in none.
    fn deal<'a>(&self, holdouts: &[&'a Holdout]) -> (Option<&'a Holdout>, f64) {
        let mut chance = 1.0;
        for holdout in holdouts {
            let share = share_of(holdout);
            if is_in(holdout, self.id.as_str()) {
                return (Some(*holdout), chance * share);
            }
            chance *= 1.0 - share;
        }
        (None, chance)
    }

    fn probability_of_none(&self, holdouts: &[&Holdout]) -> f64 {
        holdouts.iter().map(|holdout| 1.0 - share_of(holdout)).product()
    }

    /// What an offer is worth in the active KPI.
    fn value_of(&self, offer: &Offer, channel: &Name, turn: Turn<'_>) -> Option<f64> {
        let request = DecisionRequest::plain(Name::clone(channel), Direction::Inbound);
        arbitration::value_by(&self.facts_at(&request, turn).with(offer), offer).ok()
    }

    pub(super) fn facts_at<'a>(&'a self, request: &'a DecisionRequest, turn: Turn<'a>) -> CaseFacts<'a> {
        let playbook = &turn.active.playbook;
        CaseFacts { customer: self, playbook, request, basis: Basis::Full, now: turn.now, offer: None }
    }
}

/// The run of a campaign that asks: its questions are named `campaign:RUN:CUSTOMER`, or `campaign:RUN:ROUND:CUSTOMER`.
fn run_of(request: &DecisionRequest, customer: &str) -> Option<Name> {
    let asked = request.request_id.as_deref()?.strip_prefix("campaign:")?;
    let named = asked.strip_suffix(customer)?.strip_suffix(':')?;
    Some(named.split(':').next()?.into()).filter(|run: &Name| !run.is_empty())
}

fn share_of(holdout: &Holdout) -> f64 {
    f64::from(holdout.buckets) / playbook::arms::BUCKETS as f64
}

/// The share of such decisions that explore.
fn explored(decision: &Decision, turn: Turn<'_>) -> f64 {
    let playbook = &turn.active.playbook;
    let arm = decision.experiment.as_ref().and_then(|treatment| {
        let experiment = playbook.experiments.iter().find(|one| one.id == treatment.experiment)?;
        experiment.arms.iter().find(|arm| arm.id == treatment.arm)
    });
    match arm {
        Some(arm) if !arm.list.is_empty() => 0.0,
        Some(arm) if arm.explore.is_some() => arm.explore.unwrap_or(0.0),
        _ => explore_share(playbook.explore, turn.active.learning_since, decision.at),
    }
}

fn is_plausible(amount: &f64) -> bool {
    amount.abs() <= AMOUNT_MAX
}
