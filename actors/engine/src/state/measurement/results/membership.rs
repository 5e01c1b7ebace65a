//! A customer's membership in one report, and the fact entries that add it to the counts or retract it.

use super::rounds::{ROUNDS_SERIES, RoundTotals, series_values};
use super::{AssignedGroup, Covariate, ExposureContext, ReportKind, ReportOutcome, UNCOMPARED};
use crate::state::encoding::records::{Keyed, record};
use crate::state::fact::FactFields;
use playbook::base::day::Day;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// The version of the exposure rule. Memberships without one date from when every decision extended the outcome window.
const RULE_VERSION: u8 = 2;

/// A customer's membership in one report.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ReportMembership {
    #[serde(rename = "k")]
    pub kind: ReportKind,
    #[serde(rename = "i")]
    pub id: Name,
    #[serde(rename = "g")]
    pub group: Name,
    #[serde(rename = "c")]
    channel: Name,
    /// The offer that a run presented before contacts had origins.
    #[serde(rename = "o", default, skip_serializing_if = "Option::is_none")]
    pub offer: Option<Name>,
    /// The tenant's date of the exposure: 20260131.
    #[serde(rename = "d")]
    pub(super) day: i32,
    /// The time of the exposure.
    #[serde(rename = "s")]
    pub since: Timestamp,
    /// The start of the latest streak of decisions, in milliseconds after the exposure. `last_ms` is its last decision.
    #[serde(rename = "f", default, skip_serializing_if = "is_default")]
    streak_start_ms: i64,
    #[serde(rename = "l", default, skip_serializing_if = "is_default")]
    last_ms: i64,
    #[serde(rename = "t", default, skip_serializing_if = "Vec::is_empty")]
    tallies: Vec<ResultTally>,
    #[serde(rename = "v", default, skip_serializing_if = "is_default")]
    rule: u8,
    #[serde(rename = "p", default, skip_serializing_if = "is_default")]
    probability: f64,
    /// The segments at the exposure: the treatment may change later ones.
    #[serde(rename = "m", default, skip_serializing_if = "Vec::is_empty")]
    pub(super) segments: Vec<Name>,
    #[serde(rename = "r", default, skip_serializing_if = "is_default")]
    pub(super) round: u32,
    /// The number of earlier rounds of the run in which the customer counted.
    #[serde(rename = "x", default, skip_serializing_if = "is_default")]
    pub(super) repeats: u32,
    /// When the next round began.
    #[serde(rename = "u", default, skip_serializing_if = "Option::is_none")]
    pub(super) until: Option<Timestamp>,
    /// For a calendar period of the programme: its last day.
    #[serde(rename = "z", default, skip_serializing_if = "Option::is_none")]
    pub(super) last_day: Option<i32>,
    /// The results of the run's earlier rounds when this one began.
    #[serde(rename = "e", default, skip_serializing_if = "RoundTotals::is_empty")]
    pub(super) earlier_totals: RoundTotals,
    /// In the latest round, the results of those that are no longer retained.
    #[serde(rename = "y", default, skip_serializing_if = "RoundTotals::is_empty")]
    pub(super) dropped_totals: RoundTotals,
    #[serde(rename = "a", default, skip_serializing_if = "Option::is_none")]
    pub(super) covariate: Option<Covariate>,
}

record!(ReportMembership { kind, id, group, channel, day, since } optional {
    rule, probability, tallies, last_ms, streak_start_ms, segments, round, repeats, until, last_day, earlier_totals, dropped_totals, offer,
    covariate,
});

impl Keyed for ReportMembership {
    fn id(&self) -> &Name {
        &self.id
    }

    fn class(&self) -> u8 {
        self.kind.class()
    }
}

/// The totals of one kind of outcome.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct ResultTally {
    #[serde(rename = "k")]
    metric: Name,
    #[serde(rename = "n")]
    count: u32,
    /// The sum of the amounts; for a survey the mean of the answers.
    #[serde(rename = "a", default, skip_serializing_if = "is_default")]
    sum: f64,
    #[serde(rename = "w", default, skip_serializing_if = "is_default")]
    worth: f64,
    #[serde(rename = "s", default, skip_serializing_if = "is_default")]
    is_score: bool,
}

record!(ResultTally { metric, count } optional { sum, worth, is_score });

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl ReportMembership {
    pub(super) fn new(assignment: &AssignedGroup, exposure: ExposureContext<'_>) -> Self {
        ReportMembership {
            kind: assignment.kind,
            id: Name::clone(&assignment.id),
            group: Name::clone(&assignment.group),
            channel: Name::clone(exposure.channel),
            offer: None,
            day: Day::from_timestamp(exposure.at, exposure.zone).number(),
            since: exposure.at,
            streak_start_ms: 0,
            last_ms: 0,
            tallies: Vec::new(),
            rule: RULE_VERSION,
            probability: assignment.probability,
            segments: exposure.segments.to_vec(),
            round: assignment.round,
            repeats: 0,
            until: None,
            last_day: None,
            earlier_totals: RoundTotals::default(),
            dropped_totals: RoundTotals::default(),
            covariate: assignment.covariate.clone(),
        }
    }

    /// An empty membership with the same group and segments, for a calendar period.
    pub(super) fn for_period(&self, id: Name, [day, last_day]: [i32; 2]) -> Self {
        ReportMembership { id, day, last_day: Some(last_day), tallies: Vec::new(), ..self.clone() }
    }

    /// What this round has in common with others of its run that went alike.
    pub(super) fn to_pattern(&self) -> Self {
        ReportMembership {
            day: 0,
            since: Timestamp::from_ms(0),
            streak_start_ms: 0,
            last_ms: 0,
            round: 0,
            repeats: 0,
            until: None,
            earlier_totals: RoundTotals::default(),
            dropped_totals: RoundTotals::default(),
            ..self.clone()
        }
    }

    pub(super) fn matches(&self, kind: ReportKind, id: &str, round: u32) -> bool {
        self.kind == kind && *self.id == *id && self.round == round
    }

    pub(super) fn is_compared(&self) -> bool {
        self.kind == ReportKind::Experiment || !UNCOMPARED.contains(&&*self.group)
    }

    /// Whether the customer should move to a compared group. Otherwise exploration would remove customers from only one side of the
    /// comparison.
    pub(super) fn is_superseded_by(&self, assignment: &AssignedGroup) -> bool {
        self.rule == RULE_VERSION
            && !self.is_compared()
            && 0.0 < assignment.probability
            && assignment.probability < 1.0
    }

    /// Makes this the round after `last`, and closes the outcome window of `last`.
    pub(super) fn follow(&mut self, last: &mut ReportMembership) {
        last.until = Some(self.since);
        self.repeats = last.repeats + 1;
        self.dropped_totals = std::mem::take(&mut last.dropped_totals);
    }

    /// This round's contributions to the series of [`super::rounds`].
    pub(super) fn series_values(&self) -> Vec<(String, f64)> {
        let results =
            self.tallies.iter().flat_map(|tally| series_values(&tally.metric, 1.0, tally.sum, tally.worth));
        results.chain([(ROUNDS_SERIES.to_owned(), 1.0)]).collect()
    }

    /// Adds `pairs` to a count entry if this round has earlier ones.
    fn with_pairs(&self, entry: FactFields, pairs: &dyn Fn(&RoundTotals) -> Vec<FactFields>) -> FactFields {
        let pairs = (!self.earlier_totals.is_empty()).then(|| pairs(&self.earlier_totals));
        entry.with_optional_field("pairs", pairs.filter(|pairs| !pairs.is_empty()))
    }

    /// Whether `at` lies in the outcome window. Later decisions don't extend it, because the treatment affects their number.
    pub fn is_in_window(&self, at: Timestamp, within_ms: i64) -> bool {
        (0..=within_ms).contains(&at.since_ms(self.since)) && self.until.is_none_or(|until| at < until)
    }

    pub(super) fn record_repeat(&mut self, exposure: ExposureContext<'_>) {
        let ms = exposure.at.since_ms(self.since);
        if ms - self.last_ms > exposure.gap_ms {
            self.streak_start_ms = ms;
        }
        self.last_ms = self.last_ms.max(ms);
    }

    pub(super) fn last_decided_at(&self) -> Timestamp {
        self.since.plus_ms(self.last_ms)
    }

    /// Whether there was a decision in the `within_ms` before `at`. Exact unless the event is late by more than a gap between
    /// streaks.
    pub(super) fn has_decision_within(&self, at: Timestamp, within_ms: i64) -> bool {
        let ms = at.since_ms(self.since);
        let is_in_last_streak = self.streak_start_ms <= ms && ms <= self.last_ms.saturating_add(within_ms);
        ms >= 0 && (is_in_last_streak || ms <= within_ms)
    }

    pub fn count(&self, metric: &str) -> u32 {
        self.tallies.iter().find(|tally| *tally.metric == *metric).map_or(0, |tally| tally.count)
    }

    /// Credits an outcome, and returns the resulting count entry.
    pub fn credit(&mut self, outcome: ReportOutcome<'_>) -> FactFields {
        let ReportOutcome { metric, amount, worth, .. } = outcome;
        // The earlier rule summed survey answers.
        let is_score = outcome.is_score && self.rule == RULE_VERSION;
        let added = ResultTally {
            metric: Name::clone(metric),
            count: 1,
            sum: amount.unwrap_or(0.0),
            worth,
            is_score,
        };
        let (before, after) = self.add(&added);
        let change = if is_score { after.sum - before.sum } else { added.sum };
        let entry = self.entry(metric).with("first", before.count == 0);
        let entry = entry
            .with_optional_field("amount", amount.map(|_| change))
            .with_optional_field("total", amount.map(|_| after.sum));
        let entry = self.with_pairs(entry, &|earlier| {
            earlier.pair_with(&series_values(metric, f64::from(before.count == 0), change, worth))
        });
        with_worth(entry, worth, self.tallies.iter().map(|tally| tally.worth).sum())
    }

    /// Changes a result that it has counted by the amount and the worth of `difference`, and takes its event back if it `is_withdrawn`.
    pub fn correct(&mut self, difference: ReportOutcome<'_>, is_withdrawn: bool) -> Vec<FactFields> {
        let Some(ix) = self.tallies.iter().position(|tally| tally.metric == *difference.metric) else {
            return Vec::new();
        };
        let mut counts = self.retraction();
        let tally = &mut self.tallies[ix];
        tally.count = tally.count.saturating_sub(is_withdrawn.into());
        tally.sum += difference.amount.unwrap_or(0.0);
        tally.worth += difference.worth;
        if tally.count == 0 {
            self.tallies.remove(ix);
        }
        counts.extend(self.entries());
        counts
    }

    /// Returns the tally before and after.
    fn add(&mut self, added: &ResultTally) -> (ResultTally, ResultTally) {
        let ix = self.tallies.iter().position(|tally| tally.metric == added.metric).unwrap_or_else(|| {
            self.tallies.push(ResultTally { metric: Name::clone(&added.metric), ..ResultTally::default() });
            self.tallies.len() - 1
        });
        let tally = &mut self.tallies[ix];
        let before = tally.clone();
        tally.count = tally.count.saturating_add(added.count);
        tally.sum += if added.is_score {
            (added.sum - tally.sum) * f64::from(added.count) / f64::from(tally.count)
        } else {
            added.sum
        };
        tally.worth += added.worth;
        tally.is_score = added.is_score;
        (before, tally.clone())
    }

    pub(super) fn add_tallies_from(&mut self, other: &ReportMembership, should_copy: &dyn Fn(&str) -> bool) {
        for tally in other.tallies.iter().filter(|tally| should_copy(&tally.metric)) {
            self.add(tally);
        }
    }

    /// Supersedes another membership of the same customer, copying the selected tallies. Returns the count corrections.
    pub(super) fn replace(
        &mut self,
        other: &ReportMembership,
        should_copy: &dyn Fn(&str) -> bool,
    ) -> Vec<FactFields> {
        let mut counts = other.retraction();
        if other.tallies.iter().any(|tally| should_copy(&tally.metric)) {
            counts.extend(self.retraction());
            self.add_tallies_from(other, should_copy);
            counts.extend(self.entries());
        }
        counts
    }

    /// All count entries of this membership. A period has no customer entry, because it uses that of the all-time membership.
    pub(super) fn entries(&self) -> Vec<FactFields> {
        let customer = self.last_day.is_none().then(|| {
            let entry = self.entry("customers").with("first", true);
            let entry = entry.with_optional_field(
                "chance",
                Some(self.probability).filter(|probability| *probability > 0.0),
            );
            let entry = self.with_pairs(entry, &RoundTotals::pair_with_new_round);
            entry.with_optional_field("repeats", (self.repeats > 0).then(|| f64::from(self.repeats)))
        });
        let mut net = 0.0;
        let tallies = self.tallies.iter().map(|tally| {
            net += tally.worth;
            let sum = Some(tally.sum).filter(|sum| *sum != 0.0);
            let entry = self.entry(&tally.metric).with("first", true).with("events", f64::from(tally.count));
            let entry = self.with_pairs(entry, &|earlier| {
                earlier.pair_with(&series_values(&tally.metric, 1.0, tally.sum, tally.worth))
            });
            with_worth(
                entry.with_optional_field("amount", sum).with_optional_field("total", sum),
                tally.worth,
                net,
            )
        });
        customer.into_iter().chain(tallies).collect()
    }

    /// The entries that remove this membership from the counts.
    pub(super) fn retraction(&self) -> Vec<FactFields> {
        self.entries().into_iter().map(|entry| entry.with("retracted", true)).collect()
    }

    /// The fields that identify a metric's count.
    fn entry(&self, metric: &str) -> FactFields {
        let day = format!("{:04}-{:02}-{:02}", self.day / 10_000, self.day / 100 % 100, self.day % 100);
        FactFields::new()
            .with("kind", self.kind.as_str())
            .with("id", &self.id)
            .with("group", &self.group)
            .with_optional_field("channel", Some(&self.channel))
            .with("day", &day)
            .with("what", metric)
            .with_optional_field("rule", (self.rule > 0).then(|| f64::from(self.rule)))
            .with_optional_field("segments", (!self.segments.is_empty()).then(|| self.segments.clone()))
            .with_optional_field("covariate", self.covariate.as_ref().map(|covariate| covariate.value))
            .with_optional_field("covariate_of", self.covariate.as_ref().map(|covariate| &covariate.owner))
    }
}

fn with_worth(entry: FactFields, worth: f64, net: f64) -> FactFields {
    if worth == 0.0 { entry } else { entry.with("worth", worth).with("net", net) }
}
