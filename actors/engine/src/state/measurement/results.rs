//! The customer's report memberships: each offer, campaign, use case, journey and experiment that it was exposed to, with its group and
//! later outcomes.
//!
//! A customer counts once, from its exposure. Tracking that here makes a report a sum over facts, without customer lookups. For
//! exposure, see `command::assignment`; for attribution, see [`crate::measurement::results`].

mod counted_purchases;
mod covariates;
mod open_trials;
mod membership;
mod past_rounds;
mod programme;
mod rounds;

pub use counted_purchases::{COUNTED_PURCHASES_MAX, CountedPurchase};
pub use covariates::{Covariate, FrozenValue};
pub(crate) use membership::ReportMembership;
pub use open_trials::{LATE_OUTCOME_MS, OpenTrials};
pub use programme::{final_test_day, period_id};
pub use rounds::{NET_SERIES, ROUNDS_SERIES, amount_series};

use crate::state::encoding::records::{
    Field, LazyList, Reader, Writer, as_msgpack, corrupt_error, record, variants,
};
use crate::state::fact::FactFields;
use crate::state::measurement::experiments::ExperimentTallies;
use crate::state::section::{SectionBytes, SectionFormat, read_with_extension};
use past_rounds::PastRounds;
use playbook::base::day::TimeZone;
use playbook::base::origin::RunRound;
use playbook::base::unreadable::Unreadable;
pub use playbook::groups::{FOLLOW_UP, LISTED, OPTIMISED, RUN_CONTROL, TEST, UNCOMPARED};
use playbook::{Name, Timestamp};
use rounds::RoundTotals;
use serde::{Deserialize, Serialize};

/// Maximum memberships per customer, about 70 bytes each. The least recently decided is evicted, those in uncompared groups first.
pub const MEMBERSHIPS_MAX: usize = 64;
/// The latest rounds of a run, which are whole memberships. For older ones, see [`past_rounds`].
const ROUNDS_MAX: usize = 3;
/// Credited events kept for deduplication regardless of age, eight bytes each.
const EVENTS_MAX: usize = 64;

playbook::string_enum! {
    /// The subject of a report.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum ReportKind {
        /// An entry of `use_cases`.
        #[serde(rename = "u")]
        UseCase = "use_case",
        #[serde(rename = "o")]
        Offer = "offer",
        /// An entry of the calendar that offers belong to.
        #[serde(rename = "c")]
        Campaign = "campaign",
        #[serde(rename = "j")]
        Journey = "journey",
        /// An experiment, or a control group.
        #[serde(rename = "e")]
        Experiment = "experiment",
    }
}

impl ReportKind {
    /// The class of its memberships, which is stored. Only experiments are looked up without an id.
    fn class(self) -> u8 {
        u8::from(self == ReportKind::Experiment)
    }
}

/// The group to which a customer was assigned in a report.
#[derive(Clone, Debug, PartialEq)]
pub struct AssignedGroup {
    pub kind: ReportKind,
    pub id: Name,
    pub group: Name,
    /// The assignment probability; 0 if unknown.
    pub probability: f64,
    /// The round of a recurring run; 0 for the first one, and for everything else.
    pub round: u32,
    /// `None` if the report is not adjusted, or the value is missing.
    pub covariate: Option<Covariate>,
}

impl AssignedGroup {
    /// A group outside any campaign run.
    pub fn new(kind: ReportKind, id: &Name, group: Name, probability: f64) -> Self {
        AssignedGroup { kind, id: Name::clone(id), group, probability, round: 0, covariate: None }
    }
}

/// A customer's report memberships.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ReportMemberships {
    #[serde(rename = "p", default, skip_serializing_if = "LazyList::is_empty")]
    memberships: LazyList<ReportMembership>,
    /// Hashes of events that counted, oldest first.
    #[serde(rename = "e", default, skip_serializing_if = "Vec::is_empty")]
    events: Vec<u64>,
    /// For each universal holdout, one membership for all time since the assignment, and one per open calendar period.
    #[serde(rename = "w", default, skip_serializing_if = "LazyList::is_empty")]
    programme: LazyList<ReportMembership>,
    /// Holdouts under which the customer has been treated or held out. Until then both of their groups have the same history.
    #[serde(rename = "h", default, skip_serializing_if = "Vec::is_empty")]
    diverged: Vec<Name>,
    /// The products that the customer owned before first being treated or held out.
    #[serde(rename = "b", default, skip_serializing_if = "Vec::is_empty")]
    baseline_products: Vec<Name>,
    #[serde(rename = "o", default, skip_serializing_if = "OpenTrials::is_empty")]
    pub(crate) open_trials: OpenTrials,
    /// A merge keeps the survivor's, whose id determines the groups.
    #[serde(rename = "a", default, skip_serializing_if = "Vec::is_empty")]
    frozen: Vec<FrozenValue>,
    /// Oldest first. Since `ClusterVersion::V6`.
    #[serde(rename = "c", default, skip_serializing_if = "Vec::is_empty")]
    purchases: Vec<CountedPurchase>,
    /// Since `ClusterVersion::V7`.
    #[serde(rename = "r", default, skip_serializing_if = "LazyList::is_empty")]
    past_rounds: LazyList<PastRounds>,
}

/// When and where a customer is exposed.
#[derive(Clone, Copy, Debug)]
pub struct ExposureContext<'a> {
    pub at: Timestamp,
    /// Empty if there is no channel.
    pub channel: &'a Name,
    /// The tenant's time zone, which defines days.
    pub zone: &'a TimeZone,
    /// Decisions at most this far apart belong to the same streak.
    pub gap_ms: i64,
    /// The segments that the customer is in.
    pub segments: &'a [Name],
    /// No outcome can still arrive for a round that began earlier. `None` keeps only the latest rounds.
    pub oldest_round: Option<Timestamp>,
}

/// A result to be credited to an exposure.
#[derive(Clone, Copy, Debug)]
pub struct ReportOutcome<'a> {
    /// `accepted`, `clicked`, or a kind and name such as `outcome:purchase`.
    pub metric: &'a Name,
    /// The quantity, in the metric's own unit.
    pub amount: Option<f64>,
    /// Whether the amount is an answer to a survey: a customer's answers are averaged, not added.
    pub is_score: bool,
    /// The gain in the tenant's currency; negative for a cost.
    pub worth: f64,
}

impl<'a> ReportOutcome<'a> {
    /// An outcome without an amount or worth.
    pub fn new(metric: &'a Name) -> Self {
        ReportOutcome { metric, amount: None, is_score: false, worth: 0.0 }
    }
}

impl ReportMemberships {
    /// Whether [`ReportMemberships::expose`] would count the customer.
    pub fn is_new(&self, assignment: &AssignedGroup) -> bool {
        let existing = self.find(assignment.kind, &assignment.id, assignment.round);
        existing.is_none_or(|existing| existing.is_superseded_by(assignment))
    }

    /// Whether the customer counts in a group that is compared.
    pub fn is_compared(&self, kind: ReportKind, id: &str) -> bool {
        self.find(kind, id, 0).is_some_and(ReportMembership::is_compared)
    }

    fn find(&self, kind: ReportKind, id: &str, round: u32) -> Option<&ReportMembership> {
        self.position(kind, id, round).map(|ix| &self.memberships[ix])
    }

    fn position(&self, kind: ReportKind, id: &str, round: u32) -> Option<usize> {
        let found = self.memberships.with_id(id).find(|(_, membership)| membership.matches(kind, id, round));
        found.map(|(ix, _)| ix)
    }

    /// Records an exposure and returns the changes to the counts. Only the first exposure counts, unless the customer moves from an
    /// uncompared group to a compared one.
    pub fn expose(&mut self, assignment: &AssignedGroup, exposure: ExposureContext<'_>) -> Vec<FactFields> {
        let existing = self.position(assignment.kind, &assignment.id, assignment.round);
        if let Some(existing) = existing.filter(|ix| !self.memberships[*ix].is_superseded_by(assignment)) {
            self.memberships[existing].record_repeat(exposure);
            return Vec::new();
        }
        let mut membership = ReportMembership::new(assignment, exposure);
        let mut counts = Vec::new();
        if let Some(former) = existing.map(|ix| self.memberships.remove(ix)) {
            counts = former.retraction();
            membership.add_tallies_from(&former, &|metric| !is_outcome(metric));
        }
        if assignment.round > 0 {
            self.end_rounds_before(&mut membership, exposure.oldest_round);
        }
        counts.extend(membership.entries());
        self.evict_down_to(MEMBERSHIPS_MAX - 1);
        self.memberships.push(membership);
        if let Some(oldest) = exposure.oldest_round {
            self.drop_past_runs(oldest);
        }
        counts
    }

    /// A new round ends the outcome window of the one before, so that no outcome counts twice.
    fn end_rounds_before(&mut self, next: &mut ReportMembership, oldest_round: Option<Timestamp>) {
        let kind = next.kind;
        let id = Name::clone(&next.id);
        let is_same_run = |membership: &ReportMembership| membership.kind == kind && membership.id == id;
        if let Some(last) = self
            .memberships
            .iter_mut()
            .filter(|membership| is_same_run(membership))
            .max_by_key(|membership| membership.since)
        {
            next.follow(last);
        }
        let repeats = next.repeats as usize;
        let is_retained = |membership: &ReportMembership| membership.repeats as usize + ROUNDS_MAX > repeats;
        next.earlier_totals = next.dropped_totals.clone();
        let mut dropped = Vec::new();
        for earlier in self.memberships.iter().filter(|membership| is_same_run(membership)) {
            next.earlier_totals.add(earlier.series_values());
            if !is_retained(earlier) {
                next.dropped_totals.add(earlier.series_values());
                dropped.push(earlier.clone());
            }
        }
        self.memberships.retain(|membership| !is_same_run(membership) || is_retained(membership));

        if let Some(oldest) = oldest_round {
            dropped.iter().for_each(|earlier| self.keep_past_round(earlier, [oldest, next.since]));
        }
    }

    fn evict_down_to(&mut self, len_max: usize) {
        while self.memberships.len() > len_max {
            let rank =
                |membership: &ReportMembership| (membership.is_compared(), membership.last_decided_at());
            let first = (0..self.memberships.len()).min_by_key(|ix| rank(&self.memberships[*ix]));
            first.map(|ix| self.memberships.remove(ix));
        }
    }

    /// The customer's membership for this round of a run, or for the nearest retained round.
    pub(crate) fn run_membership_mut(&mut self, run_round: &RunRound) -> Option<&mut ReportMembership> {
        let rounds = self
            .memberships
            .with_id(&run_round.run)
            .filter(|(_, membership)| membership.kind == ReportKind::Campaign);
        let (ix, _) =
            rounds.min_by_key(|(_, membership)| membership.round.max(1).abs_diff(run_round.round))?;
        Some(&mut self.memberships[ix])
    }

    /// The customer's membership in a report without rounds.
    pub(crate) fn membership_mut(&mut self, kind: ReportKind, id: &str) -> Option<&mut ReportMembership> {
        self.position(kind, id, 0).map(|ix| &mut self.memberships[ix])
    }

    /// Calls `credit` with each membership that `is_credited`, apart from those of universal holdouts. Given `ids`, it examines only
    /// experiments and the reports with one of these.
    pub(crate) fn credit_each(
        &mut self,
        ids: Option<&[&Name]>,
        is_credited: &dyn Fn(&ReportMembership) -> bool,
        credit: &mut dyn FnMut(&mut ReportMembership),
    ) {
        let is_examined = |class, id: &[u8]| {
            class == ReportKind::Experiment.class()
                || ids.is_none_or(|ids| ids.iter().any(|listed| listed.as_bytes() == id))
        };
        for ix in Vec::from_iter(self.memberships.select(is_examined)) {
            if is_credited(&self.memberships[ix]) {
                credit(&mut self.memberships[ix]);
            }
        }
    }

    /// The experiment and arm with the latest decision in the `within_ms` before `at`.
    pub fn experiment_at(
        &self,
        at: Timestamp,
        within_ms: i64,
        predicate: impl Fn(&str) -> bool,
    ) -> Option<(&Name, &Name)> {
        let experiments = self.memberships.select(|class, _| class == ReportKind::Experiment.class());
        let candidates = experiments
            .map(|ix| &self.memberships[ix])
            .filter(|membership| membership.has_decision_within(at, within_ms) && predicate(&membership.id));
        let last = candidates.max_by_key(|membership| membership.last_decided_at())?;
        Some((&last.id, &last.group))
    }

    /// Records an event. Returns whether it is new.
    pub fn record_event(&mut self, event: u64) -> bool {
        if self.events.contains(&event) {
            return false;
        }
        if self.events.len() >= EVENTS_MAX {
            self.events.remove(0);
        }
        self.events.push(event);
        true
    }

    /// The group in which the customer counts.
    pub fn group(&self, kind: ReportKind, id: &str) -> Option<&Name> {
        self.find(kind, id, 0).map(|membership| &membership.group)
    }

    /// The ids of the reports of one kind in which the customer counts.
    pub fn report_ids(&self, kind: ReportKind) -> impl Iterator<Item = &Name> {
        self.memberships
            .iter()
            .filter(move |membership| membership.kind == kind)
            .map(|membership| &membership.id)
    }

    /// The customer's count of a metric in one report.
    pub fn count(&self, kind: ReportKind, id: &str, metric: &str) -> u32 {
        self.find(kind, id, 0).map_or(0, |membership| membership.count(metric))
    }

    /// Whether the customer has been treated or held out under this holdout.
    pub fn has_diverged(&self, holdout: &str) -> bool {
        self.diverged.iter().any(|id| **id == *holdout)
    }

    /// Records that the customer is treated or held out under this holdout from now on.
    pub fn record_divergence<'a>(&mut self, holdout: &Name, products: impl Iterator<Item = &'a Name>) {
        if self.diverged.is_empty() {
            self.baseline_products = products.cloned().collect();
        }
        if !self.has_diverged(holdout) {
            self.diverged.push(Name::clone(holdout));
        }
    }

    /// The products that the customer owned before the first treatment.
    pub fn baseline_products(&self) -> &[Name] {
        &self.baseline_products
    }

    /// Merges another customer's memberships, and returns the corrections that make the two count once. In each report the earlier exposure
    /// survives, and inherits the other's outcomes if its window `within_ms` is still open.
    pub fn absorb(
        &mut self,
        other: &ReportMemberships,
        now: Timestamp,
        within_ms: &dyn Fn(&str) -> i64,
    ) -> Vec<FactFields> {
        let mut counts = self.absorb_programme(other);
        self.absorb_past_rounds(other);
        for membership in other.memberships.iter() {
            let Some(ix) = self.position(membership.kind, &membership.id, membership.round) else {
                self.memberships.push(membership.clone());
                continue;
            };
            let survivor = &mut self.memberships[ix];
            let rank = |membership: &ReportMembership| (!membership.is_compared(), membership.since);
            let dropped = if rank(survivor) <= rank(membership) {
                membership.clone()
            } else {
                std::mem::replace(survivor, membership.clone())
            };
            let age_ms = now.since_ms(survivor.since);
            counts.extend(
                survivor.replace(&dropped, &|metric| !is_outcome(metric) || age_ms <= within_ms(metric)),
            );
        }
        self.evict_down_to(MEMBERSHIPS_MAX);
        for event in &other.events {
            self.record_event(*event);
        }
        for purchase in &other.purchases {
            if self.counted_purchase(purchase.key).is_none() {
                self.keep_purchase(purchase.clone(), now);
            }
        }
        for holdout in &other.diverged {
            self.record_divergence(holdout, other.baseline_products.iter());
        }
        counts
    }

    /// After an unmerge, the survivor keeps the memberships and this customer starts without any.
    pub fn clear_after_unmerge(&mut self) {
        self.memberships = LazyList::default();
        self.programme = LazyList::default();
        self.past_rounds = LazyList::default();
    }

    pub fn is_empty(&self) -> bool {
        self.memberships.is_empty()
            && self.events.is_empty()
            && self.programme.is_empty()
            && self.diverged.is_empty()
            && self.open_trials.is_empty()
            && self.frozen.is_empty()
            && self.purchases.is_empty()
            && self.past_rounds.is_empty()
    }
}

fn is_outcome(metric: &str) -> bool {
    metric.starts_with("outcome:")
}

/// The section that holds experiment outcomes and report memberships.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExperimentsWithResults {
    pub experiments: ExperimentTallies,
    pub results: ReportMemberships,
}

record!(ExperimentsWithResults {} optional { experiments, results });
record!(ReportMemberships {} optional {
    memberships, events, programme, diverged, baseline_products, open_trials, frozen, purchases, past_rounds,
});
record!(Covariate { owner, value } optional {});
record!(FrozenValue { owner, tag } optional { value });
variants!(ReportKind { UseCase = 0, Offer = 1, Campaign = 2, Journey = 3, Experiment = 4 });
as_msgpack!(ExperimentTallies, OpenTrials, RoundTotals);

impl SectionFormat for ExperimentsWithResults {
    const HAS_RECORDS: bool = true;

    fn encode_section(&self, out: &mut Vec<u8>) {
        self.write(&mut Writer::new(out));
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        if let Some(input) = Reader::open(section) {
            return input.read_all();
        }
        let (experiments, results) = read_with_extension(section, ["trials", "results"])?;
        Ok(ExperimentsWithResults { experiments, results })
    }

    fn validate_section(&self) -> Result<(), Unreadable> {
        let ReportMemberships { memberships, programme, past_rounds, .. } = &self.results;
        let is_valid = memberships.is_valid() && programme.is_valid() && past_rounds.is_valid();
        is_valid.then_some(()).ok_or_else(corrupt_error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::timestamp::DAY_MS;
    use std::sync::Arc;

    fn day(day: i64) -> Timestamp {
        Timestamp::from_ms(1_766_404_800_000 + day * DAY_MS)
    }

    fn expose(results: &mut ReportMemberships, id: &str, at: Timestamp) -> bool {
        let group = AssignedGroup::new(ReportKind::Offer, &id.into(), OPTIMISED.into(), 0.9);
        let channel = "app".into();
        let zone = TimeZone::UTC;
        let exposure = ExposureContext {
            at,
            channel: &channel,
            zone: &zone,
            gap_ms: 30 * DAY_MS,
            segments: &[],
            oldest_round: None,
        };
        !results.expose(&group, exposure).is_empty()
    }

    #[test]
    fn later_decisions_do_not_extend_the_outcome_window() {
        let mut results = ReportMemberships::default();
        assert!(expose(&mut results, "xl", day(0)));
        assert!((1..60).all(|at| !expose(&mut results, "xl", day(at))));
        let is_observed = |at| results.memberships[0].is_in_window(day(at), 30 * DAY_MS);
        assert_eq!([-1, 0, 30, 31, 59].map(is_observed), [false, true, true, false, false]);
        assert!(
            results.memberships[0].has_decision_within(day(80), 30 * DAY_MS),
            "time series use the latest decision"
        );
    }

    #[test]
    fn memberships_are_bounded_and_an_event_counts_once() {
        let mut results = ReportMemberships::default();
        for n in 0..100 {
            assert!(expose(&mut results, &format!("offer {n}"), day(n)));
        }
        assert_eq!(results.memberships.len(), MEMBERSHIPS_MAX);
        assert_eq!(results.group(ReportKind::Offer, "offer 99").map(|group| &**group), Some("optimised"));
        assert_eq!(results.group(ReportKind::Offer, "offer 35"), None);
        assert!(results.record_event(7) && !results.record_event(7));
    }

    #[test]
    fn a_year_of_three_daily_runs_takes_little_room_and_evicts_nothing() {
        let mut section = ExperimentsWithResults::default();
        expose(&mut section.results, "xl", day(0));
        let (channel, zone, metric) = ("sms".into(), TimeZone::UTC, "outcome:purchase".into());
        for (round, run) in (1..=365).flat_map(|round| ["a", "b", "c"].map(|run| (round, run))) {
            let group = AssignedGroup::new(ReportKind::Campaign, &run.into(), OPTIMISED.into(), 0.9);
            let at = day(round.into());
            let oldest_round = Some(at.plus_ms(-65 * DAY_MS));
            let exposure = ExposureContext {
                at,
                channel: &channel,
                zone: &zone,
                gap_ms: 0,
                segments: &[],
                oldest_round,
            };
            section.results.expose(&AssignedGroup { round, ..group }, exposure);
        }
        assert_eq!(section.results.memberships.len(), 1 + 3 * ROUNDS_MAX);
        assert!(section.results.group(ReportKind::Offer, "xl").is_some());

        let mut encoded = Vec::new();
        section.encode_section(&mut encoded);
        assert!(encoded.len() < 700 + 3 * 63 * 14, "{}", encoded.len());
        let mut read = ExperimentsWithResults::decode_section(&SectionBytes::copied_from(&encoded)).unwrap();
        assert_eq!(read, section);

        for (purchase_day, expected) in [(299, &[][..]), (300, &[300; 3]), (362, &[362; 3]), (364, &[364; 3])]
        {
            let at = day(purchase_day).plus_ms(1);
            let mut rounds = Vec::new();
            read.results.credit_each_at(
                at,
                &|membership| membership.is_in_window(at, 30 * DAY_MS),
                &mut |membership| {
                    membership.credit(ReportOutcome::new(&metric));
                    rounds.push(membership.round);
                },
            );
            assert_eq!(rounds, expected);
        }
    }

    #[test]
    fn experiment_outcomes_are_read_in_both_encodings() {
        let read = |bytes: &[u8]| {
            let snapshot: Arc<[u8]> = bytes.into();
            ExperimentsWithResults::decode_section(&SectionBytes::new(&snapshot, 0..bytes.len()))
        };
        let mut legacy_bytes = Vec::new();
        let mut encoded = Vec::new();
        ExperimentTallies::default().encode_section(&mut legacy_bytes);
        let mut section = ExperimentsWithResults::default();
        assert_eq!(read(&legacy_bytes).as_ref(), Ok(&section));

        expose(&mut section.results, "xl", day(0));
        let metric = "outcome:purchase".into();
        section.results.memberships[0]
            .credit(ReportOutcome { amount: Some(5.0), ..ReportOutcome::new(&metric) });
        playbook::base::msgpack::write_named(&mut legacy_bytes, &section.results);
        assert_eq!(read(&legacy_bytes).as_ref(), Ok(&section));

        section.encode_section(&mut encoded);
        assert_eq!(read(&encoded), Ok(section));
        assert!(encoded.len() < 160, "{}", encoded.len());
    }
}
