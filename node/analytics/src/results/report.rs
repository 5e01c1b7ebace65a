//! A report: the counts of a span of days put together, and what may be said of them.
//!
//! Arms of an experiment are compared by everything. Against a control group only what can happen without us is compared: it is shown
//! nothing, so it accepts nothing. Only those for whom the offer led because it was best are comparable with it; who saw it by chance, or
//! further down, is another kind of customer.

use crate::results::counts::{GroupCounts, ResultCount};
use crate::results::rows::MonthOfGroups;
use actors::command::results::{LISTED, OFFERED, OPTIMISED, TEST};
use actors::customer::results::ReportKind;
use actors::playbook::Playbook;
use actors::statistics::difference::{Difference, GroupVerdict, Wanted, of_means, of_shares};
use actors::statistics::group_sizes::{self, GroupSize};
use actors::statistics::means::Amounts;
use actors::statistics::shares::Share;
use node_api::report::{GroupAnswer, MoneyAnswer, OutcomeAnswer, ResultWord};
use std::collections::{BTreeMap, BTreeSet};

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
    #[must_use]
    pub fn includes(&self, day: &str) -> bool {
        self.from.as_deref().is_none_or(|from| from <= day) && self.to.as_deref().is_none_or(|to| day <= to)
    }

    /// The months (`2026-01`) that a part of this lies in, within those that are counted.
    #[must_use]
    pub fn months(&self, first_day: &str, last_day: &str) -> Vec<String> {
        let from = self.from.as_deref().map_or(first_day, |from| from.max(first_day));
        let to = self.to.as_deref().map_or(last_day, |to| to.min(last_day));
        let number =
            |day: &str| Some((day.get(..4)?.parse::<i32>().ok()?, day.get(5..7)?.parse::<i32>().ok()?));
        let (Some((year, month)), Some((to_year, to_month))) = (number(from), number(to)) else {
            return Vec::new();
        };
        let months = year * 12 + month - 1..=to_year * 12 + to_month - 1;
        months.map(|month| format!("{:04}-{:02}", month.div_euclid(12), month.rem_euclid(12) + 1)).collect()
    }
}

/// What a report is about.
#[derive(Clone, Copy, Debug)]
pub struct Reported<'a> {
    /// Its kind.
    pub kind: ReportKind,
    /// Its id.
    pub id: &'a str,
    /// Says which groups there are, and which way is good.
    pub playbook: Option<&'a Playbook>,
}

/// Groups by their id.
pub type Groups = BTreeMap<String, GroupCounts>;

/// Puts the counts of a span together.
#[must_use]
pub fn add_up(months: &[MonthOfGroups], span: &Span, channel: Option<&str>) -> Groups {
    let mut all = Groups::new();
    let days = months.iter().flatten().filter(|(day, _)| span.includes(day));
    for (group, channels) in days.flat_map(|(_, groups)| groups) {
        let meant = channels.iter().filter(|(name, _)| channel.is_none_or(|channel| channel == *name));
        for (_, counts) in meant {
            all.entry(group.clone()).or_default().absorb(counts);
        }
    }
    all
}

impl Reported<'_> {
    /// The groups in the order in which they are told; those of an experiment that nobody came to are there as well.
    #[must_use]
    pub fn order(&self, groups: &Groups) -> Vec<String> {
        let mut order: Vec<String> = match self.experiment() {
            Some(experiment) => experiment.arms.iter().map(|arm| arm.id.to_string()).collect(),
            None => [OPTIMISED, TEST, LISTED].map(str::to_owned).into(),
        };
        if self.experiment().is_none() {
            order.retain(|id| groups.contains_key(id));
        }
        let others: Vec<String> = groups.keys().filter(|id| !order.contains(id)).cloned().collect();
        order.extend(others);
        order
    }

    /// The group that the others are compared with, when nobody names one: the first arm; of several control groups the one made for
    /// these offers, else the largest.
    #[must_use]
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
        controls.max_by_key(|(id, counts)| (is_own(id), counts.customers)).map(|(id, _)| id.clone())
    }

    fn experiment(&self) -> Option<&actors::playbook::experiments::Experiment> {
        if self.kind != ReportKind::Experiment {
            return None;
        }
        self.playbook?.experiments.iter().find(|one| *one.id == *self.id)
    }

    /// Each group, compared with one of them.
    #[must_use]
    pub fn compare(&self, groups: &Groups, against: Option<&str>) -> Vec<GroupAnswer> {
        let nobody = GroupCounts::default();
        let control = against.map(|id| (id, groups.get(id).unwrap_or(&nobody)));
        let names = self.names(groups);
        let answer = |id: &String| {
            let own = groups.get(id).unwrap_or(&nobody);
            let control = control.filter(|(other, _)| other != id);
            self.group(id, own, control, &names)
        };
        self.order(groups).iter().map(answer).collect()
    }

    /// Everything that came of some group, and what the playbook counts.
    fn names(&self, groups: &Groups) -> BTreeSet<String> {
        let declared = self.playbook.into_iter().flat_map(|playbook| &playbook.results.outcomes);
        let declared = declared.map(|outcome| format!("outcome:{}", outcome.id));
        let seen = groups.values().flat_map(|counts| counts.tallies.keys().cloned());
        declared.chain(seen).chain(["accepted", "clicked"].map(str::to_owned)).collect()
    }

    fn group(
        &self,
        id: &str,
        own: &GroupCounts,
        control: Option<(&str, &GroupCounts)>,
        names: &BTreeSet<String>,
    ) -> GroupAnswer {
        let size = |counts: &GroupCounts| GroupSize {
            customers: counts.customers,
            inverse_chances: counts.inverse_chances,
        };
        // An arm has everything in common with another; a control group only what can happen without us.
        let is_held_out = |id: &str| self.experiment().is_none() && !is_shown(id);
        let is_alike = |other: &str| !is_held_out(other) && !is_held_out(id) && self.experiment().is_some();
        let is_comparable = |other: &str| {
            let pair = [id, other];
            is_alike(other) || pair.contains(&OPTIMISED) && pair.iter().any(|one| is_held_out(one))
        };
        let control = control.filter(|(other, _)| is_comparable(other));
        let sizes = control.and_then(|(_, other)| group_sizes::check(size(own), size(other)));
        let count = |what: &str| own.tallies.get(what).copied().unwrap_or_default();
        let mut answer = GroupAnswer {
            id: id.to_owned(),
            customers: own.customers,
            expected_customers: sizes.map(|check| check.expected),
            fair: sizes.map(|check| check.is_fair),
            clicked: count("clicked").customers,
            accepted: count("accepted").customers,
            ..GroupAnswer::default()
        };
        for name in names {
            let (kind, what) = name.split_once(':').unwrap_or(("response", name));
            let with = match kind {
                // Whoever is shown nothing can be compared by what happens without us alone.
                "response" if what == OFFERED => None,
                "response" | "kpi" => control.filter(|(other, _)| is_alike(other)),
                _ => control,
            };
            let compared =
                self.outcome(what, (count(name), own.customers), with.map(|(_, other)| other), name);
            match kind {
                "kpi" => answer.value += count(name).sum,
                "outcome" => drop(answer.outcomes.insert(what.to_owned(), compared)),
                "goal" => drop(answer.goals.insert(what.to_owned(), compared)),
                _ => drop(answer.responses.insert(what.to_owned(), compared)),
            }
        }
        // The worth of what was accepted stands beside how many accepted.
        if let Some(kpi) = names.iter().find(|name| name.starts_with("kpi:")) {
            let with = control.filter(|(other, _)| is_alike(other)).map(|(_, other)| other);
            let money = self.outcome(kpi, (count(kpi), own.customers), with, kpi).money;
            if let Some(accepted) = answer.responses.get_mut("accepted") {
                accepted.money = money;
            }
        }
        answer
    }

    fn outcome(
        &self,
        id: &str,
        (own, customers): (ResultCount, u64),
        control: Option<&GroupCounts>,
        name: &str,
    ) -> OutcomeAnswer {
        let rule = self.playbook.and_then(|playbook| playbook.results.outcome(id));
        let wanted = rule.map_or(Wanted::More, |rule| rule.wanted);
        let share = |count: ResultCount, all| Share { count: count.customers.min(all), all };
        let amounts =
            |count: ResultCount, customers| Amounts { customers, sum: count.sum, squares: count.squares };
        let other =
            control.map(|other| (other.tallies.get(name).copied().unwrap_or_default(), other.customers));
        let seen = share(own, customers);
        let lift = other.and_then(|(count, all)| of_shares(seen, share(count, all), wanted));
        let has_amount = own.squares > 0.0 || other.is_some_and(|(count, _)| count.squares > 0.0);
        let money = has_amount.then(|| {
            let spent = amounts(own, customers);
            let more = other.and_then(|(count, all)| of_means(spent, amounts(count, all), wanted));
            MoneyAnswer {
                mean: spent.mean(),
                error: spent.error(),
                lift: more.map(|more| more.lift),
                low: more.map(|more| more.interval.low),
                high: more.map(|more| more.interval.high),
                visible: more.map(|more| more.visible),
                verdict: verdict_of(more),
            }
        });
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
            visible: lift.map(|lift| lift.visible),
            verdict: verdict_of(lift),
            money,
        }
    }
}

fn is_shown(group: &str) -> bool {
    [OPTIMISED, TEST, LISTED].contains(&group)
}

fn verdict_of(difference: Option<Difference>) -> Option<ResultWord> {
    difference.map(|difference| match difference.verdict {
        GroupVerdict::Better => ResultWord::Better,
        GroupVerdict::Worse => ResultWord::Worse,
        GroupVerdict::Same => ResultWord::Same,
        GroupVerdict::TooEarly => ResultWord::TooEarly,
    })
}

/// What may be said of the groups, in sentences.
#[must_use]
pub fn sentences(groups: &[GroupAnswer], against: Option<&str>) -> Vec<String> {
    let Some(against) = against else {
        let what = "There is no control group here, so nobody can tell what would have happened without: declare one under holdouts.";
        return vec![what.to_owned()];
    };
    let mut told = Vec::new();
    for group in groups.iter().filter(|group| group.fair == Some(false)) {
        told.push(format!(
            "{} has {} customers beside {against} and should have about {:.0}: find out why before you believe any difference.",
            group.id,
            group.customers,
            group.expected_customers.unwrap_or_default()
        ));
    }
    for group in groups {
        let all = group.responses.iter().chain(&group.outcomes).chain(&group.goals);
        for (what, outcome) in all {
            let (Some(lift), Some(verdict)) = (outcome.lift, outcome.verdict) else { continue };
            let points = |part: f64| format!("{:+.2}", part * 100.0);
            let [low, high] = [outcome.low, outcome.high].map(|end| points(end.unwrap_or_default()));
            let said = match verdict {
                ResultWord::Better => "better".to_owned(),
                ResultWord::Worse => "worse".to_owned(),
                ResultWord::Same => "the same, as far as it matters".to_owned(),
                ResultWord::TooEarly if outcome.count == 0 && lift == 0.0 => {
                    "nothing has happened yet".to_owned()
                }
                ResultWord::TooEarly => {
                    let visible = outcome.visible.unwrap_or_default() * 100.0;
                    format!("too early to say; by now {visible:.2} points would have been seen")
                }
            };
            told.push(format!(
                "{}, {what}: {:.2} % of {} customers, {} points against {against} ({low} to {high}): {said}.",
                group.id,
                outcome.rate * 100.0,
                group.customers,
                points(lift),
            ));
        }
    }
    told
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(customers: u64, chance: f64, bought: u64, spent: f64) -> GroupCounts {
        let sum = bought as f64 * spent;
        let purchase = ResultCount { customers: bought, events: bought, sum, squares: sum * spent };
        let accepted = ResultCount { customers: bought, events: bought, sum: 0.0, squares: 0.0 };
        let tallies = [("outcome:purchase".to_owned(), purchase), ("accepted".to_owned(), accepted)];
        GroupCounts { customers, inverse_chances: customers as f64 / chance, tallies: tallies.into() }
    }

    const OFFER: Reported<'_> = Reported { kind: ReportKind::Offer, id: "xl", playbook: None };

    #[test]
    fn months_are_those_of_the_span_that_are_counted() {
        let span = Span { from: Some("2025-11-20".into()), to: Some("2026-02-01".into()) };
        assert_eq!(span.months("2025-12-05", "2026-06-30"), ["2025-12", "2026-01", "2026-02"]);
        assert_eq!(Span::default().months("2026-06-01", "2026-06-30"), ["2026-06"]);
        assert!(span.months("2026-06-01", "2026-06-30").is_empty());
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
        let told = sentences(&answer, Some("universal"));
        assert_eq!(told.len(), 1, "{told:?}");
        assert!(
            told[0].starts_with(
                "optimised, purchase: 15.00 % of 9000 customers, +10.00 points against universal"
            )
        );
        assert!(told[0].ends_with(": better."), "{told:?}");
    }

    #[test]
    fn groups_of_wrong_sizes_are_named_first() {
        let groups: Groups = [
            ("optimised".to_owned(), counts(9_000, 0.9, 900, 1.0)),
            ("universal".to_owned(), counts(500, 0.1, 50, 1.0)),
        ]
        .into();
        let told = sentences(&OFFER.compare(&groups, Some("universal")), Some("universal"));
        assert!(told[0].contains("should have about") && told[0].contains("before you believe"), "{told:?}");
        assert!(sentences(&[], None)[0].contains("holdouts"));
    }
}
