//! Sums a report's counts over a range of days, and compares its groups.
//!
//! Experiment arms are compared on every metric. A control group sees no offers and so can't accept any; it is compared only on outcomes
//! that can occur without marketing. Only `optimised` has a counterpart in a control group. For the text summary, see [`super::summary`].

use crate::results::counts::{GroupCounts, ResultCount};
use crate::results::covariates::{CovariateSums, Series};
use crate::results::rows::GroupsByDay;
use engine::measurement::results::{LATE_COST, OFFERED, ORDER_FAILED, ORDER_PLACED, ORDER_RESTORED};
use engine::state::measurement::results::{
    NET_SERIES, OPTIMISED, RUN_CONTROL, ReportKind, UNCOMPARED, amount_series,
};
use node_api::report::{
    EstimateAnswer, GroupAnswer, MoneyAnswer, NetValueAnswer, OutcomeAnswer, PlainAnswer, ResultWord,
    ShareAnswer,
};
use playbook::Playbook;
use playbook::experiments::Experiment;
use playbook::journeys::Action;
use playbook::outcomes::{OutcomeDefinition, SurveyScore};
use playbook::statistics::adjustment::{Sample, adjust, compare_adjusted};
use playbook::statistics::difference::{
    Analysis, Comparison, DesiredDirection, Difference, GroupVerdict, compare_means, compare_shares,
};
use playbook::statistics::group_sizes::{self, GroupSize};
use playbook::statistics::means::AmountStats;
use playbook::statistics::shares::Share;
use std::collections::{BTreeMap, BTreeSet};

/// The largest estimate of the days still needed: ten years.
pub const DAYS_NEEDED_MAX: u32 = 3_650;

/// An inclusive range of days.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Span {
    /// `None` means no lower bound.
    pub from: Option<String>,
    /// `None` means no upper bound.
    pub to: Option<String>,
}

impl Span {
    pub fn includes(&self, day: &str) -> bool {
        self.from.as_deref().is_none_or(|from| from <= day) && self.to.as_deref().is_none_or(|to| day <= to)
    }
}

#[derive(Clone, Copy, Debug)]
pub struct ReportSubject<'a> {
    pub kind: ReportKind,
    pub id: &'a str,
    /// Defines the groups, and whether more or less of each outcome is better.
    pub playbook: Option<&'a Playbook>,
    /// The number of days of enrolment so far; `None` if enrolment has ended.
    pub days: Option<f64>,
    pub analysis: Analysis,
}

/// Groups by their id.
pub type Groups = BTreeMap<String, GroupCounts>;

/// Restricts the customers in a report.
#[derive(Clone, Copy, Debug, Default)]
pub struct Filter<'a> {
    /// Only customers exposed in this channel.
    pub channel: Option<&'a str>,
    /// Only customers counted under the legacy exposure rule (`true`), or under the current one (`false`).
    pub legacy: Option<bool>,
}

/// Sums the daily counts within a span.
pub fn sum_groups(days: &GroupsByDay, span: &Span, filter: Filter<'_>) -> Groups {
    let mut totals = Groups::new();
    let days = days.iter().filter(|(day, _)| span.includes(day));
    for (group, channels) in days.clone().flat_map(|(_, groups)| groups) {
        let is_selected = |(channel, counts): &(&String, &GroupCounts)| {
            filter.channel.is_none_or(|selected| selected == *channel)
                && filter.legacy.is_none_or(|legacy| legacy == counts.is_legacy())
                && (counts.customers > 0 || !counts.tallies.is_empty() || !counts.covariates.is_empty())
        };
        for (_, counts) in channels.iter().filter(is_selected) {
            totals.entry(group.clone()).or_default().merge(counts);
        }
    }
    if span.from.is_some() {
        // Rounds before the span don't count as repeats within it.
        let other_days = days.count().saturating_sub(1) as f64;
        totals.values_mut().for_each(|counts| {
            counts.repeats = counts.repeats.min(counts.customers as f64 * other_days / 2.0);
        });
    }
    totals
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
    group: &'a GroupCounts,
    control: Option<&'a GroupCounts>,
    /// The holdout or experiment that separates the two. Only its covariate is independent of who is in which.
    separated_by: &'a str,
}

/// The difference that is reported, and the plain one if that is adjusted.
#[derive(Clone, Copy, Default)]
struct Lift {
    reported: Option<Difference>,
    plain: Option<PlainAnswer>,
}

impl Lift {
    fn new(plain: Option<Difference>, adjusted: Option<Difference>) -> Self {
        Lift { reported: adjusted.or(plain), plain: adjusted.and(plain).map(PlainAnswer::from) }
    }

    /// The verdict's interval, within the largest possible difference.
    fn verdict_interval(self, difference_max: f64) -> Option<[f64; 2]> {
        let interval = self.reported?.verdict_interval;
        Some([interval.low, interval.high].map(|end| end.clamp(-difference_max, difference_max)))
    }
}

impl Pair<'_> {
    /// The larger design effect of the two groups, given the correlation between a customer's rounds in each.
    fn design_effect(self, correlation: &dyn Fn(&GroupCounts) -> f64) -> f64 {
        let effect = |counts: &GroupCounts| counts.design_effect(correlation(counts));
        effect(self.group).max(self.control.map_or(1.0, effect))
    }

    /// The group's total minus that of an equally large control group.
    fn incremental(self, total: &dyn Fn(&GroupCounts) -> f64) -> Option<f64> {
        let control = self.control.filter(|control| control.customers > 0)?;
        Some(total(self.group) - total(control) * self.group.customers as f64 / control.customers as f64)
    }

    /// Compares the means of a series, whose `results` are those of a whole group.
    fn compare_means(
        self,
        series: Series<'_>,
        results: &dyn Fn(&GroupCounts) -> AmountStats,
        options: Comparison,
    ) -> Lift {
        let plain =
            self.control.and_then(|control| compare_means(results(self.group), results(control), options));
        Lift::new(plain, self.samples(series, results).and_then(|samples| compare_adjusted(samples, options)))
    }

    /// Like [`Pair::incremental`] for the worth of some metrics, but adjusted if the groups have a covariate.
    fn incremental_worth(self, is_selected: &dyn Fn(&str) -> bool) -> Option<f64> {
        let worth = |counts: &GroupCounts| worth_of(counts, is_selected);
        let results = |counts: &GroupCounts| AmountStats {
            customers: counts.customers,
            sum: worth(counts),
            squares: 0.0,
        };
        match self.samples(Series::Worth(is_selected), &results).and_then(adjust) {
            Some([group, control]) => Some((group.mean() - control.mean()) * group.customers as f64),
            None => self.incremental(&worth),
        }
    }

    fn samples(
        self,
        series: Series<'_>,
        results: &dyn Fn(&GroupCounts) -> AmountStats,
    ) -> Option<[Sample; 2]> {
        let none = CovariateSums::default();
        let sample = |counts: &GroupCounts| {
            counts.covariates.get(self.separated_by).unwrap_or(&none).sample(series, results(counts))
        };
        Some([self.group, self.control?].map(sample))
    }
}

impl ReportSubject<'_> {
    /// The group ids in display order, including experiment arms without customers.
    pub fn order(&self, groups: &Groups) -> Vec<String> {
        let treated = [OPTIMISED].into_iter().chain(UNCOMPARED).filter(|id| groups.contains_key(*id));
        let mut order: Vec<String> = match self.experiment() {
            Some(experiment) => experiment.arms.iter().map(|arm| arm.id.to_string()).collect(),
            None => treated.map(str::to_owned).collect(),
        };
        let others: Vec<String> = groups.keys().filter(|id| !order.contains(id)).cloned().collect();
        order.extend(others);
        order
    }

    /// The default control: an experiment's first arm, else the run's own control group, else a holdout specific to these offers, else the
    /// largest control group.
    pub fn control(&self, groups: &Groups) -> Option<String> {
        if let Some(experiment) = self.experiment() {
            return experiment.arms.first().map(|arm| arm.id.to_string());
        }
        let is_specific = |id: &str| {
            let holdout = self
                .playbook
                .and_then(|playbook| playbook.holdouts.iter().find(|holdout| *holdout.id == *id));
            holdout.is_some_and(|holdout| holdout.matches.is_some())
        };
        let controls = groups.iter().filter(|(id, _)| !is_treated(id));
        controls
            .max_by_key(|(id, counts)| (*id == RUN_CONTROL, is_specific(id), counts.customers))
            .map(|(id, _)| id.clone())
    }

    /// The experiment, if the report is about one that the playbook has.
    pub fn experiment(&self) -> Option<&Experiment> {
        let playbook = self.playbook.filter(|_| self.kind == ReportKind::Experiment)?;
        playbook.experiments.iter().find(|experiment| *experiment.id == *self.id)
    }

    /// Compares each group with the group `against`.
    pub fn compare(&self, groups: &Groups, against: Option<&str>) -> Vec<GroupAnswer> {
        let empty = GroupCounts::default();
        let names = self.metric_names(groups);
        let compare_group = |id: &String| {
            let is_comparable = |control: &&str| {
                let pair = [id.as_str(), *control];
                let is_with_control = pair.contains(&OPTIMISED) && !pair.into_iter().all(is_treated);
                control != id && (self.experiment().is_some() || is_with_control)
            };
            let control = against.filter(is_comparable).map(|control| groups.get(control).unwrap_or(&empty));
            let holdout = if id == OPTIMISED { against.unwrap_or_default() } else { id.as_str() };
            let separated_by = if self.experiment().is_some() { self.id } else { holdout };
            self.group(id, Pair { group: groups.get(id).unwrap_or(&empty), control, separated_by }, &names)
        };
        self.order(groups).iter().map(compare_group).collect()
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

    /// The metrics observed in any group or declared by the playbook.
    fn metric_names(&self, groups: &Groups) -> BTreeSet<String> {
        let declared = self.playbook.into_iter().flat_map(|playbook| &playbook.results.outcomes);
        let declared = declared.map(|outcome| format!("outcome:{}", outcome.id));
        let seen = groups.values().flat_map(|counts| counts.tallies.keys().cloned());
        declared.chain(seen).chain(["accepted", "clicked"].map(str::to_owned)).collect()
    }

    fn group(&self, id: &str, pair: Pair<'_>, names: &BTreeSet<String>) -> GroupAnswer {
        let group = pair.group;
        let size = |counts: &GroupCounts| {
            // Discount repeated rounds: the same customers add no evidence of a sample ratio mismatch.
            let effect = pair.design_effect(&|_| 1.0);
            let customers = (counts.customers as f64 / effect).round() as u64;
            let share = customers as f64 / counts.customers.max(1) as f64;
            (GroupSize { customers, inverse_probability_sum: counts.inverse_probabilities * share }, effect)
        };
        let sizes = pair.control.and_then(|control| group_sizes::check(size(group).0, size(control).0));
        let [sent, delivered, opened] =
            ["sent", "delivered", "opened"].map(|stage| group.tally(stage).events);
        let accepted = group.tally("accepted").customers;
        let cost = cost_of(group) + group.tally(LATE_COST).sum;
        let mut response = GroupAnswer {
            id: id.to_owned(),
            customers: group.customers,
            counts_rounds: group.repeats > 0.0,
            expected_customers: sizes.map(|check| check.expected * size(group).1),
            fair: sizes.map(|check| check.is_fair),
            clicked: group.tally("clicked").customers,
            accepted,
            cost,
            orders: group.tally(ORDER_PLACED).events,
            failed_orders: group
                .tally(ORDER_FAILED)
                .events
                .saturating_sub(group.tally(ORDER_RESTORED).events),
            cost_per_acquired_customer: (accepted > 0).then(|| cost / accepted as f64),
            delivery_rate: ShareAnswer::from_counts(delivered, sent),
            open_rate: ShareAnswer::from_counts(opened, delivered),
            net_value: self.net_value(pair),
            ..GroupAnswer::default()
        };
        let uncompared = Pair { control: None, ..pair };
        let between_arms = if self.experiment().is_some() { pair } else { uncompared };
        for name in names {
            let (kind, metric) = name.split_once(':').unwrap_or(("response", name));
            let (section, pair) = match kind {
                "kpi" => {
                    response.values.insert(metric.to_owned(), group.tally(name).sum);
                    continue;
                }
                "cost" | "order" => continue,
                "outcome" => (&mut response.outcomes, pair),
                "goal" => {
                    (&mut response.goals, if self.can_control_reach_goals() { pair } else { uncompared })
                }
                // How many messages an arm sends is its treatment, not a result.
                _ if [OFFERED, "sent", "delivered"].contains(&metric) => {
                    (&mut response.responses, uncompared)
                }
                _ => (&mut response.responses, between_arms),
            };
            section.insert(metric.to_owned(), self.outcome(name, pair));
        }
        // Report the value of the accepted offers alongside the acceptance count.
        if let Some(kpi) = self.playbook.map(|playbook| &playbook.kpi) {
            let name = format!("kpi:{kpi}");
            response.value = group.tally(&name).sum;
            let money = self.amounts(&name, between_arms, self.margin_of("accepted"));
            if let Some(accepted) = response.responses.get_mut("accepted") {
                accepted.money = money.map(|money| MoneyAnswer { unit: Some(kpi.to_string()), ..money });
            }
        }
        response
    }

    /// Whether every step continues the same way regardless of delivery and response. Otherwise the journey's goals favour the treated
    /// group by design.
    fn can_control_reach_goals(&self) -> bool {
        let has_single_successor = |action: &Action| match action {
            Action::Message(step) => step.then == step.otherwise && step.question.is_none(),
            Action::Order(step) => step.otherwise == Some(step.then),
            Action::Offer(step) => step.accept == step.reject && step.accept == step.ignore.then,
            _ => true,
        };
        // A run's control group never enters the journey.
        let playbook = self.playbook.filter(|_| self.kind == ReportKind::Journey);
        let journey = playbook.and_then(|playbook| playbook.journeys.get(self.id));
        journey.is_some_and(|journey| journey.steps.iter().all(|step| has_single_successor(&step.action)))
    }

    fn rule_of(&self, name: &str) -> Option<&OutcomeDefinition> {
        self.playbook?.results.outcome(name.strip_prefix("outcome:")?)
    }

    /// An experiment's margin applies only to its KPI.
    fn margin_of(&self, name: &str) -> Option<f64> {
        let metric = name.strip_prefix("outcome:").unwrap_or(name);
        self.experiment().filter(|experiment| experiment.kpi.as_deref() == Some(metric))?.margin
    }

    fn outcome(&self, name: &str, pair: Pair<'_>) -> OutcomeAnswer {
        let rule = self.rule_of(name);
        let tally = pair.group.tally(name);
        let margin = self.margin_of(name);
        let occurrences = |counts: &GroupCounts| {
            let count = counts.tally(name).customers as f64;
            AmountStats { customers: counts.customers, sum: count, squares: count }
        };
        let design_effect = pair.design_effect(&|counts| counts.round_correlation(name, occurrences(counts)));
        let direction = rule.map_or(DesiredDirection::More, |rule| rule.desired_direction);
        let comparison =
            Comparison { direction, analysis: self.analysis, margin, design_effect, typical_amount: None };
        let share = |counts: &GroupCounts| Share {
            count: counts.tally(name).customers.min(counts.customers),
            total: counts.customers,
        };
        let observed = share(pair.group);
        let plain = pair.control.and_then(|control| compare_shares(observed, share(control), comparison));
        let samples = pair.samples(Series::Rate(name), &occurrences);
        let compared = Lift::new(plain, samples.and_then(|samples| compare_adjusted(samples, comparison)));
        let lift = compared.reported;
        let verdict_interval = compared.verdict_interval(1.0);
        let significant_lift =
            lift.filter(|lift| lift.verdict == GroupVerdict::Better).map(|lift| lift.lift.abs());
        let cost = pair.incremental(&cost_of).filter(|cost| *cost > 0.0);
        OutcomeAnswer {
            count: tally.customers,
            events: tally.events,
            rate: observed.rate(),
            rate_low: observed.interval().low,
            rate_high: observed.interval().high,
            amount: (tally.squares > 0.0 || rule.is_some_and(|rule| rule.amount.is_some()))
                .then_some(tally.sum),
            lift: lift.map(|lift| lift.lift),
            low: lift.map(|lift| lift.interval.low),
            high: lift.map(|lift| lift.interval.high),
            verdict_interval,
            plain: compared.plain,
            relative: lift.and_then(|lift| lift.relative),
            visible: lift.map(|lift| lift.detectable_effect),
            verdict: lift.map(verdict_of),
            days_needed: self.days_needed(lift),
            cost_per_incremental_customer: cost
                .zip(significant_lift)
                .map(|(cost, gain)| cost / (gain * observed.total as f64)),
            incremental: lift.map(|lift| {
                let per_customer = EstimateAnswer {
                    total: lift.lift,
                    low: lift.interval.low,
                    high: lift.interval.high,
                    verdict_interval,
                    plain: compared.plain,
                    verdict: verdict_of(lift),
                };
                per_customer.scaled(observed.total as f64)
            }),
            money: self.amounts(name, pair, margin),
        }
    }

    /// The amount per customer, or a survey's score per respondent, if the metric has one.
    fn amounts(&self, name: &str, pair: Pair<'_>, margin: Option<f64>) -> Option<MoneyAnswer> {
        let rule = self.rule_of(name);
        let is_score = rule.is_some_and(|rule| rule.score.is_some());
        let amounts = |counts: &GroupCounts| {
            let ResultCount { customers: respondents, events, sum, squares, .. } = counts.tally(name);
            // The legacy rule summed all of a respondent's answers.
            let answers = if counts.is_legacy() { events } else { respondents };
            AmountStats { customers: if is_score { answers } else { counts.customers }, sum, squares }
        };
        let group = amounts(pair.group);
        let control = pair.control.map(amounts);
        let has_amount = if is_score {
            group.customers > 0
        } else {
            group.squares > 0.0 || control.is_some_and(|control| control.squares > 0.0)
        };
        // A score rises through other answers, not through more of them.
        let typical_amount = is_score.then_some(0.0);
        // Only outcomes are paired, and their pairs include customers who answered no survey.
        let is_paired = is_outcome(name) && !is_score;
        let design_effect = pair.design_effect(&|counts| {
            if is_paired { counts.round_correlation(&amount_series(name), amounts(counts)) } else { 1.0 }
        });
        let direction = rule.map_or(DesiredDirection::More, |rule| rule.desired_direction);
        let comparison =
            Comparison { direction, analysis: self.analysis, margin, design_effect, typical_amount };
        // A score is a mean over respondents, whose covariates are not summed separately.
        let pair = if is_score { Pair { separated_by: "", ..pair } } else { pair };
        let lift = has_amount.then(|| pair.compare_means(Series::Amount(name), &amounts, comparison))?;
        let money = self.money(group, lift, design_effect);
        // With few answers, the interval can exceed the largest possible difference between two scores.
        let max_difference = rule
            .and_then(|rule| rule.score)
            .map_or(f64::INFINITY, |score| score.points(10.0) - score.points(0.0));
        let [low, high] =
            [money.low, money.high].map(|end| end.map(|end| end.clamp(-max_difference, max_difference)));
        let verdict_interval = lift.verdict_interval(max_difference);
        Some(MoneyAnswer { unit: rule.and_then(unit_of), low, high, verdict_interval, ..money })
    }

    fn money(&self, group: AmountStats, lift: Lift, design_effect: f64) -> MoneyAnswer {
        let difference = lift.reported;
        MoneyAnswer {
            unit: None,
            mean: group.mean(),
            error: group.standard_error() * design_effect.sqrt(),
            lift: difference.map(|difference| difference.lift),
            low: difference.map(|difference| difference.interval.low),
            high: difference.map(|difference| difference.interval.high),
            verdict_interval: lift.verdict_interval(f64::INFINITY),
            plain: lift.plain,
            visible: difference.map(|difference| difference.detectable_effect),
            verdict: difference.map(verdict_of),
            days_needed: self.days_needed(difference),
        }
    }

    /// The interval is computed from per-customer net values, so it accounts for correlated gains and losses.
    fn net_value(&self, pair: Pair<'_>) -> Option<NetValueAnswer> {
        let has_worth =
            |playbook: &&Playbook| playbook.results.outcomes.iter().any(|rule| rule.worth.is_some());
        let currency = self.playbook.filter(has_worth)?.tenant.currency.to_string();
        let net = |counts: &GroupCounts| AmountStats {
            customers: counts.customers,
            sum: worth_of(counts, &|_| true),
            squares: counts.net_squares,
        };
        let design_effect = pair.design_effect(&|counts| counts.round_correlation(NET_SERIES, net(counts)));
        let gross: f64 = pair.group.tallies.values().map(|count| count.worth.abs()).sum();
        let typical_amount = Some(pair.group.net_squares / gross);
        let comparison = Comparison {
            direction: DesiredDirection::More,
            analysis: self.analysis,
            // A share of all revenue is no measure of whether marketing pays.
            margin: Some(0.0),
            design_effect,
            typical_amount,
        };
        let lift = pair.compare_means(Series::Worth(&|_| true), &net, comparison);
        let mut compared = self.money(net(pair.group), lift, design_effect);
        // Costs accrue before outcomes and have little variance, so on their own they would make every campaign look worse.
        let has_outcome = |counts: &GroupCounts| {
            counts.tallies.iter().any(|(name, count)| is_outcome(name) && count.worth != 0.0)
        };
        if !has_outcome(pair.group) && !pair.control.is_some_and(has_outcome) {
            (compared.verdict, compared.days_needed) = (Some(ResultWord::TooEarly), None);
        }
        let is_loss = |name: &str| {
            self.rule_of(name).is_some_and(|rule| rule.desired_direction == DesiredDirection::Less)
        };
        let EstimateAnswer { total, low, high, verdict_interval, plain, .. } =
            compared.total_for(pair.group.customers)?;
        Some(NetValueAnswer {
            total,
            low,
            high,
            verdict_interval,
            plain,
            gains: pair.incremental_worth(&|name| is_outcome(name) && !is_loss(name))?,
            losses: 0.0 - pair.incremental_worth(&is_loss)?,
            costs: 0.0 - pair.incremental_worth(&|name| !is_outcome(name))?,
            per_customer: MoneyAnswer { unit: Some(currency), ..compared },
        })
    }

    fn days_needed(&self, difference: Option<Difference>) -> Option<u32> {
        let days = (difference?.growth_needed? - 1.0) * self.days?;
        Some((days.ceil() as u32).clamp(1, DAYS_NEEDED_MAX))
    }
}

/// Whether any difference of the group is adjusted.
pub(super) fn is_adjusted(group: &GroupAnswer) -> bool {
    let mut metrics = group.responses.values().chain(group.outcomes.values()).chain(group.goals.values());
    group.net_value.as_ref().is_some_and(|net| net.plain.is_some())
        || metrics.any(|metric| metric.plain.or_else(|| metric.money.as_ref()?.plain).is_some())
}

fn is_outcome(name: &str) -> bool {
    name.starts_with("outcome:")
}

fn worth_of(counts: &GroupCounts, is_selected: &dyn Fn(&str) -> bool) -> f64 {
    counts.tallies.iter().filter(|(name, _)| is_selected(name)).fold(0.0, |sum, (_, count)| sum + count.worth)
}

fn cost_of(counts: &GroupCounts) -> f64 {
    0.0 - worth_of(counts, &|name| !is_outcome(name))
}

pub(super) fn is_treated(group: &str) -> bool {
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
    use crate::results::summary::summarize;

    fn counts(customers: u64, probability: f64, buyers: u64, spend_per_buyer: f64) -> GroupCounts {
        let sum = buyers as f64 * spend_per_buyer;
        let purchase = ResultCount {
            customers: buyers,
            events: buyers,
            sum,
            squares: sum * spend_per_buyer,
            worth: 0.0,
        };
        let accepted = ResultCount { customers: buyers, events: buyers, ..ResultCount::default() };
        let tallies = [("outcome:purchase".to_owned(), purchase), ("accepted".to_owned(), accepted)];
        GroupCounts {
            customers,
            inverse_probabilities: customers as f64 / probability,
            tallies: tallies.into(),
            ..GroupCounts::default()
        }
    }

    const OFFER: ReportSubject<'_> = ReportSubject {
        kind: ReportKind::Offer,
        id: "xl",
        playbook: None,
        days: None,
        analysis: Analysis::Sequential,
    };

    #[test]
    fn a_span_includes_its_last_day() {
        let span = Span { from: Some("2025-11-20".into()), to: Some("2026-02-01".into()) };
        assert!(span.includes("2026-02-01") && !span.includes("2026-02-02"));
    }

    #[test]
    fn control_groups_are_compared_on_outcomes_but_not_responses() {
        let groups: Groups = [
            ("optimised".to_owned(), counts(9_000, 0.9, 1_350, 20.0)),
            ("listed".to_owned(), counts(500, 0.0, 500, 20.0)),
            ("universal".to_owned(), counts(1_000, 0.1, 50, 20.0)),
        ]
        .into();
        assert_eq!(OFFER.control(&groups).as_deref(), Some("universal"));
        let compared = OFFER.compare(&groups, Some("universal"));
        let [optimised, listed, control] = &compared[..] else { panic!("{compared:?}") };
        let purchase = &optimised.outcomes["purchase"];
        assert_eq!(purchase.verdict, Some(ResultWord::Better));
        assert!((purchase.lift.expect("compared") - 0.10).abs() < 1e-9 && purchase.amount == Some(27_000.0));
        let money = purchase.money.as_ref().expect("money");
        assert!(
            (money.lift.expect("compared") - 2.0).abs() < 1e-9 && money.verdict == Some(ResultWord::Better)
        );
        assert_eq!((optimised.accepted, optimised.responses["accepted"].lift), (1_350, None));
        assert_eq!((optimised.fair, listed.outcomes["purchase"].lift), (Some(true), None));
        assert_eq!((control.customers, control.outcomes["purchase"].lift), (1_000, None));
        let summary = summarize(&compared, Some("universal"), None);
        assert_eq!(summary.len(), 2, "the rate and the amount: {summary:?}");
        assert!(
            summary[0].starts_with(
                "optimised, purchase: 15.00 % of 9000 customers, +10.00 points against universal"
            )
        );
        assert!(summary[0].ends_with(": better."), "{summary:?}");
    }

    #[test]
    fn sample_ratio_mismatch_is_reported_first() {
        let groups: Groups = [
            ("optimised".to_owned(), counts(9_000, 0.9, 900, 1.0)),
            ("universal".to_owned(), counts(500, 0.1, 50, 1.0)),
        ]
        .into();
        let summary = summarize(&OFFER.compare(&groups, Some("universal")), Some("universal"), None);
        assert!(
            summary[0].contains("should have about") && summary[0].contains("before you trust"),
            "{summary:?}"
        );
        assert!(summarize(&[], None, None)[0].contains("holdouts"));
    }
}
