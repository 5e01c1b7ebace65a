//! A report: the counts of a span of days put together, and the groups compared.
//!
//! Arms of an experiment are compared by everything. Against a control group only what can happen without us is compared: it is shown
//! nothing, so it accepts nothing. Only `optimised` has a counterpart in a control group. Leaves out the sentences ([`super::summary`]).

use crate::results::counts::{GroupCounts, ResultCount};
use crate::results::rows::GroupsByDay;
use engine::command::results::{LATE_COST, OFFERED};
use engine::customer::results::{OPTIMISED, RUN_CONTROL, ReportKind, UNCOMPARED};
use node_api::report::{
    EstimateAnswer, GroupAnswer, MoneyAnswer, NetValueAnswer, OutcomeAnswer, ResultWord, ShareAnswer,
};
use playbook::Playbook;
use playbook::experiments::Experiment;
use playbook::journeys::Action;
use playbook::outcomes::{OutcomeDefinition, SurveyScore};
use playbook::statistics::difference::{
    Comparison, DesiredDirection, Difference, GroupVerdict, compare_means, compare_shares,
};
use playbook::statistics::group_sizes::{self, GroupSize};
use playbook::statistics::means::AmountStats;
use playbook::statistics::shares::Share;
use std::collections::{BTreeMap, BTreeSet};

/// The largest estimate of the days still needed: ten years.
pub const DAYS_NEEDED_MAX: u32 = 3_650;

/// Days, the first and the last included.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Span {
    /// The first; `None`: from the beginning.
    pub from: Option<String>,
    /// The last; `None`: until now.
    pub to: Option<String>,
}

impl Span {
    /// Whether a day is among them.
    pub fn includes(&self, day: &str) -> bool {
        self.from.as_deref().is_none_or(|from| from <= day) && self.to.as_deref().is_none_or(|to| day <= to)
    }
}

/// What a report is about.
#[derive(Clone, Copy, Debug)]
pub struct Reported<'a> {
    pub kind: ReportKind,
    pub id: &'a str,
    /// Says which groups there are, and which way is good.
    pub playbook: Option<&'a Playbook>,
    /// For how many days customers have been coming; `None`: no more will come.
    pub days: Option<f64>,
}

/// Groups by their id.
pub type Groups = BTreeMap<String, GroupCounts>;

/// Which customers of a report.
#[derive(Clone, Copy, Debug, Default)]
pub struct Filter<'a> {
    /// Only those exposed in this channel.
    pub channel: Option<&'a str>,
    /// Only those of the earlier exposure rule, or only those of today's.
    pub legacy: Option<bool>,
}

/// Puts the counts of a span together.
pub fn add_up(days: &GroupsByDay, span: &Span, filter: Filter<'_>) -> Groups {
    let mut all = Groups::new();
    let days = days.iter().filter(|(day, _)| span.includes(day));
    for (group, channels) in days.clone().flat_map(|(_, groups)| groups) {
        let is_meant = |(channel, counts): &(&String, &GroupCounts)| {
            filter.channel.is_none_or(|meant| meant == *channel)
                && filter.legacy.is_none_or(|legacy| legacy == counts.is_legacy())
                && (counts.customers > 0 || !counts.tallies.is_empty())
        };
        for (_, counts) in channels.iter().filter(is_meant) {
            all.entry(group.clone()).or_default().absorb(counts);
        }
    }
    if span.from.is_some() {
        // Rounds before the span are no repeats within it.
        let other_days = days.count().saturating_sub(1) as f64;
        all.values_mut()
            .for_each(|one| one.repeats = one.repeats.min(one.customers as f64 * other_days / 2.0));
    }
    all
}

/// The unit of an outcome's amount.
pub fn unit_of(rule: &OutcomeDefinition) -> Option<String> {
    match rule.score {
        Some(SurveyScore::Nps) => Some("nps".to_owned()),
        Some(SurveyScore::Csat) => Some("csat".to_owned()),
        None => rule.amount.as_ref().map(|amount| amount.text().to_owned()),
    }
}

/// A group, and the one that it is compared with.
#[derive(Clone, Copy)]
struct Pair<'a> {
    own: &'a GroupCounts,
    other: Option<&'a GroupCounts>,
}

impl Pair<'_> {
    fn comparison(self, wanted: DesiredDirection, margin: Option<f64>) -> Comparison {
        // Taken as if a customer did the same in every round, which can only widen the interval.
        let effect = |counts: &GroupCounts| 1.0 + 2.0 * counts.repeats / counts.customers.max(1) as f64;
        Comparison {
            direction: wanted,
            margin,
            design_effect: effect(self.own).max(self.other.map_or(1.0, effect)),
        }
    }

    /// How much more the whole group has of something than as many customers of the other.
    fn incremental(self, total: &dyn Fn(&GroupCounts) -> f64) -> Option<f64> {
        let other = self.other.filter(|other| other.customers > 0)?;
        Some(total(self.own) - total(other) * self.own.customers as f64 / other.customers as f64)
    }
}

impl Reported<'_> {
    /// The groups in the order in which they are listed; those of an experiment that nobody came to are there as well.
    pub fn order(&self, groups: &Groups) -> Vec<String> {
        let shown = [OPTIMISED].into_iter().chain(UNCOMPARED).filter(|id| groups.contains_key(*id));
        let mut order: Vec<String> = match self.experiment() {
            Some(experiment) => experiment.arms.iter().map(|arm| arm.id.to_string()).collect(),
            None => shown.map(str::to_owned).collect(),
        };
        let others: Vec<String> = groups.keys().filter(|id| !order.contains(id)).cloned().collect();
        order.extend(others);
        order
    }

    /// The group that the others are compared with, when nobody names one: the first arm; of several control groups a run's own, else the
    /// one made for these offers, else the largest.
    pub fn control(&self, groups: &Groups) -> Option<String> {
        if let Some(experiment) = self.experiment() {
            return experiment.arms.first().map(|arm| arm.id.to_string());
        }
        let is_own = |id: &str| {
            let holdout =
                self.playbook.and_then(|one| one.holdouts.iter().find(|holdout| *holdout.id == *id));
            holdout.is_some_and(|holdout| holdout.matches.is_some())
        };
        let controls = groups.iter().filter(|(id, _)| !is_shown(id));
        controls
            .max_by_key(|(id, counts)| (*id == RUN_CONTROL, is_own(id), counts.customers))
            .map(|(id, _)| id.clone())
    }

    /// The experiment, if the report is about one that the playbook has.
    pub fn experiment(&self) -> Option<&Experiment> {
        let playbook = self.playbook.filter(|_| self.kind == ReportKind::Experiment)?;
        playbook.experiments.iter().find(|one| *one.id == *self.id)
    }

    /// Each group, compared with one of them.
    pub fn compare(&self, groups: &Groups, against: Option<&str>) -> Vec<GroupAnswer> {
        let nobody = GroupCounts::default();
        let names = self.names(groups);
        let answer = |id: &String| {
            let is_comparable = |other: &&str| {
                let pair = [id.as_str(), *other];
                let is_with_control = pair.contains(&OPTIMISED) && !pair.into_iter().all(is_shown);
                other != id && (self.experiment().is_some() || is_with_control)
            };
            let other = against.filter(is_comparable).map(|other| groups.get(other).unwrap_or(&nobody));
            self.group(id, Pair { own: groups.get(id).unwrap_or(&nobody), other }, &names)
        };
        self.order(groups).iter().map(answer).collect()
    }

    /// The same comparison within each segment.
    pub fn compare_segments(
        &self,
        groups: &Groups,
        against: Option<&str>,
    ) -> BTreeMap<String, Vec<GroupAnswer>> {
        let mut by_segment: BTreeMap<&String, Groups> = BTreeMap::new();
        for (group, counts) in groups {
            for (segment, counts) in counts.segments.iter().filter(|(_, counts)| counts.customers > 0) {
                by_segment.entry(segment).or_default().insert(group.clone(), counts.clone());
            }
        }
        by_segment.into_iter().map(|(id, groups)| (id.clone(), self.compare(&groups, against))).collect()
    }

    /// Everything that came of some group, and what the playbook counts.
    fn names(&self, groups: &Groups) -> BTreeSet<String> {
        let declared = self.playbook.into_iter().flat_map(|playbook| &playbook.results.outcomes);
        let declared = declared.map(|outcome| format!("outcome:{}", outcome.id));
        let seen = groups.values().flat_map(|counts| counts.tallies.keys().cloned());
        declared.chain(seen).chain(["accepted", "clicked"].map(str::to_owned)).collect()
    }

    fn group(&self, id: &str, pair: Pair<'_>, names: &BTreeSet<String>) -> GroupAnswer {
        let own = pair.own;
        let size = |counts: &GroupCounts| {
            // The same customers in further rounds are no further evidence of a wrong size.
            let effect = pair.comparison(DesiredDirection::More, None).design_effect;
            let customers = (counts.customers as f64 / effect).round() as u64;
            let share = customers as f64 / counts.customers.max(1) as f64;
            (GroupSize { customers, inverse_probability_sum: counts.inverse_chances * share }, effect)
        };
        let sizes = pair.other.and_then(|other| group_sizes::check(size(own).0, size(other).0));
        let [sent, delivered, opened] = ["sent", "delivered", "opened"].map(|stage| own.tally(stage).events);
        let (accepted, cost) = (own.tally("accepted").customers, cost_of(own) + own.tally(LATE_COST).sum);
        let mut answer = GroupAnswer {
            id: id.to_owned(),
            customers: own.customers,
            expected_customers: sizes.map(|check| check.expected * size(own).1),
            fair: sizes.map(|check| check.is_fair),
            clicked: own.tally("clicked").customers,
            accepted,
            cost,
            cost_per_acquired_customer: (accepted > 0).then(|| cost / accepted as f64),
            delivery_rate: ShareAnswer::from_counts(delivered, sent),
            open_rate: ShareAnswer::from_counts(opened, delivered),
            net_value: self.net_value(pair),
            ..GroupAnswer::default()
        };
        let alone = Pair { other: None, ..pair };
        let between_arms = if self.experiment().is_some() { pair } else { alone };
        for name in names {
            let (kind, what) = name.split_once(':').unwrap_or(("response", name));
            let (part, pair) = match kind {
                "kpi" => {
                    answer.values.insert(what.to_owned(), own.tally(name).sum);
                    continue;
                }
                "cost" => continue,
                "outcome" => (&mut answer.outcomes, pair),
                "goal" => (&mut answer.goals, if self.can_control_reach_goals() { pair } else { alone }),
                // How many messages an arm sends is its treatment, not a result.
                _ if [OFFERED, "sent", "delivered"].contains(&what) => (&mut answer.responses, alone),
                _ => (&mut answer.responses, between_arms),
            };
            part.insert(what.to_owned(), self.outcome(name, pair));
        }
        // The value of what was accepted stands beside how many accepted.
        if let Some(kpi) = self.playbook.map(|playbook| &playbook.kpi) {
            let name = format!("kpi:{kpi}");
            answer.value = own.tally(&name).sum;
            let money = self.amounts(&name, between_arms, self.margin_of("accepted"));
            if let Some(accepted) = answer.responses.get_mut("accepted") {
                accepted.money = money.map(|money| MoneyAnswer { unit: Some(kpi.to_string()), ..money });
            }
        }
        answer
    }

    /// Whether the journey's path is the same whatever reaches the customer. Otherwise its goals favour the treated group by design.
    fn can_control_reach_goals(&self) -> bool {
        let is_indifferent = |action: &Action| match action {
            Action::Message(step) => step.then == step.otherwise,
            Action::Order(step) => step.otherwise == Some(step.then),
            Action::Offer(step) => step.accept == step.reject && step.accept == step.ignore.then,
            _ => true,
        };
        let journey = self.playbook.and_then(|playbook| playbook.journeys.get(self.id));
        journey.is_some_and(|journey| journey.steps.iter().all(|step| is_indifferent(&step.action)))
    }

    fn rule_of(&self, name: &str) -> Option<&OutcomeDefinition> {
        self.playbook?.results.outcome(name.strip_prefix("outcome:")?)
    }

    /// An experiment's margin is about its KPI alone.
    fn margin_of(&self, name: &str) -> Option<f64> {
        let what = name.strip_prefix("outcome:").unwrap_or(name);
        self.experiment().filter(|one| one.kpi.as_deref() == Some(what))?.margin
    }

    fn outcome(&self, name: &str, pair: Pair<'_>) -> OutcomeAnswer {
        let (rule, own, margin) = (self.rule_of(name), pair.own.tally(name), self.margin_of(name));
        let how = pair.comparison(rule.map_or(DesiredDirection::More, |rule| rule.desired_direction), margin);
        let share = |of: &GroupCounts| Share {
            count: of.tally(name).customers.min(of.customers),
            total: of.customers,
        };
        let seen = share(pair.own);
        let lift = pair.other.and_then(|other| compare_shares(seen, share(other), how));
        let won = lift.filter(|lift| lift.verdict == GroupVerdict::Better).map(|lift| lift.lift.abs());
        let cost = pair.incremental(&cost_of).filter(|cost| *cost > 0.0);
        OutcomeAnswer {
            count: own.customers,
            events: own.events,
            rate: seen.rate(),
            rate_low: seen.interval().low,
            rate_high: seen.interval().high,
            amount: (own.squares > 0.0 || rule.is_some_and(|rule| rule.amount.is_some())).then_some(own.sum),
            lift: lift.map(|lift| lift.lift),
            low: lift.map(|lift| lift.interval.low),
            high: lift.map(|lift| lift.interval.high),
            relative: lift.and_then(|lift| lift.relative),
            visible: lift.map(|lift| lift.detectable_effect),
            verdict: lift.map(verdict_of),
            days_needed: self.days_needed(lift),
            cost_per_incremental_customer: cost.zip(won).map(|(cost, won)| cost / (won * seen.total as f64)),
            incremental: lift.map(|lift| EstimateAnswer {
                total: lift.lift * seen.total as f64,
                low: lift.interval.low * seen.total as f64,
                high: lift.interval.high * seen.total as f64,
                verdict: verdict_of(lift),
            }),
            money: self.amounts(name, pair, margin),
        }
    }

    /// The amount per customer, or a survey's score per respondent; `None`: there is none.
    fn amounts(&self, name: &str, pair: Pair<'_>, margin: Option<f64>) -> Option<MoneyAnswer> {
        let rule = self.rule_of(name);
        let is_score = rule.is_some_and(|rule| rule.score.is_some());
        let amounts = |of: &GroupCounts| {
            let ResultCount { customers: respondents, events, sum, squares, .. } = of.tally(name);
            // Under the earlier rule a respondent's answers were added up.
            let answers = if of.is_legacy() { events } else { respondents };
            AmountStats { customers: if is_score { answers } else { of.customers }, sum, squares }
        };
        let (own, other) = (amounts(pair.own), pair.other.map(amounts));
        let has_amount = match is_score {
            true => own.customers > 0,
            false => own.squares > 0.0 || other.is_some_and(|other| other.squares > 0.0),
        };
        let how = pair.comparison(rule.map_or(DesiredDirection::More, |rule| rule.desired_direction), margin);
        let money = has_amount.then(|| self.compare_amounts(own, other, how))?;
        // With few answers, the interval can reach beyond what two scores can differ by.
        let widest = rule
            .and_then(|rule| rule.score)
            .map_or(f64::INFINITY, |score| score.points(10.0) - score.points(0.0));
        let [low, high] = [money.low, money.high].map(|end| end.map(|end| end.clamp(-widest, widest)));
        Some(MoneyAnswer { unit: rule.and_then(unit_of), low, high, ..money })
    }

    fn compare_amounts(&self, own: AmountStats, other: Option<AmountStats>, how: Comparison) -> MoneyAnswer {
        let more = other.and_then(|other| compare_means(own, other, how));
        MoneyAnswer {
            unit: None,
            mean: own.mean(),
            error: own.standard_error() * how.design_effect.sqrt(),
            lift: more.map(|more| more.lift),
            low: more.map(|more| more.interval.low),
            high: more.map(|more| more.interval.high),
            visible: more.map(|more| more.detectable_effect),
            verdict: more.map(verdict_of),
            days_needed: self.days_needed(more),
        }
    }

    /// The interval comes from each customer's own net value, so it allows for gains and losses that hang together.
    fn net_value(&self, pair: Pair<'_>) -> Option<NetValueAnswer> {
        let has_worth =
            |playbook: &&Playbook| playbook.results.outcomes.iter().any(|rule| rule.worth.is_some());
        let currency = self.playbook.filter(has_worth)?.tenant.currency.to_string();
        let net = |of: &GroupCounts| AmountStats {
            customers: of.customers,
            sum: worth_of(of, &|_| true),
            squares: of.net_squares,
        };
        let mut compared = self.compare_amounts(
            net(pair.own),
            pair.other.map(net),
            pair.comparison(DesiredDirection::More, None),
        );
        // Costs come first and hardly vary, so alone they would make every campaign look worse.
        let has_outcome =
            |of: &GroupCounts| of.tallies.iter().any(|(name, count)| is_outcome(name) && count.worth != 0.0);
        if !has_outcome(pair.own) && !pair.other.is_some_and(has_outcome) {
            (compared.verdict, compared.days_needed) = (Some(ResultWord::TooEarly), None);
        }
        let is_loss = |name: &str| {
            self.rule_of(name).is_some_and(|rule| rule.desired_direction == DesiredDirection::Less)
        };
        let customers = pair.own.customers as f64;
        Some(NetValueAnswer {
            total: compared.lift? * customers,
            low: compared.low? * customers,
            high: compared.high? * customers,
            gains: pair.incremental(&|of| worth_of(of, &|name| is_outcome(name) && !is_loss(name)))?,
            losses: pair.incremental(&|of| 0.0 - worth_of(of, &is_loss))?,
            costs: pair.incremental(&cost_of)?,
            per_customer: MoneyAnswer { unit: Some(currency), ..compared },
        })
    }

    fn days_needed(&self, difference: Option<Difference>) -> Option<u32> {
        let days = (difference?.growth_needed? - 1.0) * self.days?;
        Some((days.ceil() as u32).clamp(1, DAYS_NEEDED_MAX))
    }
}

fn is_outcome(name: &str) -> bool {
    name.starts_with("outcome:")
}

fn worth_of(counts: &GroupCounts, is_meant: &dyn Fn(&str) -> bool) -> f64 {
    counts.tallies.iter().filter(|(name, _)| is_meant(name)).fold(0.0, |sum, (_, count)| sum + count.worth)
}

fn cost_of(counts: &GroupCounts) -> f64 {
    0.0 - worth_of(counts, &|name| !is_outcome(name))
}

fn is_shown(group: &str) -> bool {
    group == OPTIMISED || UNCOMPARED.contains(&group)
}

fn verdict_of(difference: Difference) -> ResultWord {
    match difference.verdict {
        GroupVerdict::Better => ResultWord::Better,
        GroupVerdict::Worse => ResultWord::Worse,
        GroupVerdict::Same => ResultWord::Same,
        GroupVerdict::TooEarly => ResultWord::TooEarly,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::summary::sentences;

    fn counts(customers: u64, chance: f64, bought: u64, spent: f64) -> GroupCounts {
        let sum = bought as f64 * spent;
        let purchase =
            ResultCount { customers: bought, events: bought, sum, squares: sum * spent, worth: 0.0 };
        let accepted = ResultCount { customers: bought, events: bought, ..ResultCount::default() };
        let tallies = [("outcome:purchase".to_owned(), purchase), ("accepted".to_owned(), accepted)];
        GroupCounts {
            customers,
            inverse_chances: customers as f64 / chance,
            tallies: tallies.into(),
            ..GroupCounts::default()
        }
    }

    const OFFER: Reported<'_> = Reported { kind: ReportKind::Offer, id: "xl", playbook: None, days: None };

    #[test]
    fn a_span_includes_its_last_day() {
        let span = Span { from: Some("2025-11-20".into()), to: Some("2026-02-01".into()) };
        assert!(span.includes("2026-02-01") && !span.includes("2026-02-02"));
    }

    #[test]
    fn against_a_control_group_only_what_happens_without_us_is_compared() {
        let groups: Groups = [
            ("optimised".to_owned(), counts(9_000, 0.9, 1_350, 20.0)),
            ("listed".to_owned(), counts(500, 0.0, 500, 20.0)),
            ("universal".to_owned(), counts(1_000, 0.1, 50, 20.0)),
        ]
        .into();
        assert_eq!(OFFER.control(&groups).as_deref(), Some("universal"));
        let answer = OFFER.compare(&groups, Some("universal"));
        let [shown, listed, control] = &answer[..] else { panic!("{answer:?}") };
        let purchase = &shown.outcomes["purchase"];
        assert_eq!(purchase.verdict, Some(ResultWord::Better));
        assert!((purchase.lift.expect("compared") - 0.10).abs() < 1e-9 && purchase.amount == Some(27_000.0));
        let money = purchase.money.as_ref().expect("money");
        assert!(
            (money.lift.expect("compared") - 2.0).abs() < 1e-9 && money.verdict == Some(ResultWord::Better)
        );
        assert_eq!((shown.accepted, shown.responses["accepted"].lift), (1_350, None));
        assert_eq!((shown.fair, listed.outcomes["purchase"].lift), (Some(true), None));
        assert_eq!((control.customers, control.outcomes["purchase"].lift), (1_000, None));
        let summary = sentences(&answer, Some("universal"), None);
        assert_eq!(summary.len(), 2, "the rate and the amount: {summary:?}");
        assert!(
            summary[0].starts_with(
                "optimised, purchase: 15.00 % of 9000 customers, +10.00 points against universal"
            )
        );
        assert!(summary[0].ends_with(": better."), "{summary:?}");
    }

    #[test]
    fn groups_of_wrong_sizes_are_named_first() {
        let groups: Groups = [
            ("optimised".to_owned(), counts(9_000, 0.9, 900, 1.0)),
            ("universal".to_owned(), counts(500, 0.1, 50, 1.0)),
        ]
        .into();
        let summary = sentences(&OFFER.compare(&groups, Some("universal")), Some("universal"), None);
        assert!(
            summary[0].contains("should have about") && summary[0].contains("before you trust"),
            "{summary:?}"
        );
        assert!(sentences(&[], None, None)[0].contains("holdouts"));
    }
}
