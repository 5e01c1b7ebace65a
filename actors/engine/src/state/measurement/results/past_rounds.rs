//! The older rounds of recurring runs, which only late outcomes still reach.
//!
//! A customer's rounds differ in little but their times. So each is a few bytes that refer to a pattern, and none counts as a membership.

use super::rounds::RoundTotals;
use super::{ReportKind, ReportMembership, ReportMemberships};
use crate::state::encoding::records::{Keyed, record};
use playbook::base::origin::RunRound;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// Per run: over a year of daily rounds, or three weeks of hourly ones.
const PAST_ROUNDS_MAX: usize = 512;

/// The rounds of one run, oldest first. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct PastRounds {
    #[serde(rename = "i")]
    id: Name,
    /// The distinct memberships, without what [`PastRound`] has.
    #[serde(rename = "p")]
    patterns: Vec<ReportMembership>,
    #[serde(rename = "r")]
    rounds: Vec<PastRound>,
}

/// Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct PastRound {
    /// An index into the patterns.
    #[serde(rename = "p")]
    pattern: u32,
    #[serde(rename = "r")]
    round: u32,
    #[serde(rename = "d")]
    day: i32,
    #[serde(rename = "s")]
    since: Timestamp,
    #[serde(rename = "u")]
    until: Timestamp,
}

record!(PastRounds { id, patterns, rounds } optional {});
record!(PastRound { pattern, round, day, since, until } optional {});

impl Keyed for PastRounds {
    fn id(&self) -> &Name {
        &self.id
    }
}

impl PastRounds {
    fn pattern_of(&mut self, membership: &ReportMembership) -> u32 {
        let pattern = membership.to_pattern();
        let ix = self.patterns.iter().position(|known| *known == pattern).unwrap_or(self.patterns.len());
        if ix == self.patterns.len() {
            self.patterns.push(pattern);
        }
        ix as u32
    }

    /// The first matching round, and its index.
    fn find(&self, predicate: impl Fn(&PastRound) -> bool) -> Option<(usize, ReportMembership)> {
        let ix = self.rounds.iter().position(predicate)?;
        let PastRound { pattern, round, day, since, until } = self.rounds[ix];
        let mut membership = self.patterns.get(pattern as usize)?.clone();
        (membership.round, membership.day, membership.since, membership.until) =
            (round, day, since, Some(until));
        Some((ix, membership))
    }

    fn drop_unused_patterns(&mut self) {
        for ix in (0..self.patterns.len() as u32).rev() {
            if self.rounds.iter().all(|round| round.pattern != ix) {
                self.patterns.remove(ix as usize);
                self.rounds.iter_mut().for_each(|round| round.pattern -= u32::from(round.pattern > ix));
            }
        }
    }
}

impl ReportMemberships {
    /// Keeps a round that has ended by `now`, and drops those of its run that began before `oldest`.
    pub(super) fn keep_past_round(&mut self, membership: &ReportMembership, [oldest, now]: [Timestamp; 2]) {
        let known = self.past_rounds.with_id(&membership.id).map(|(ix, _)| ix).next();
        let ix = known.unwrap_or(self.past_rounds.len());
        if known.is_none() {
            let id = Name::clone(&membership.id);
            self.past_rounds.push(PastRounds { id, patterns: Vec::new(), rounds: Vec::new() });
        }

        let past = &mut self.past_rounds[ix];
        let ReportMembership { round, day, since, until, .. } = *membership;
        let pattern = past.pattern_of(membership);
        past.rounds.push(PastRound { pattern, round, day, since, until: until.unwrap_or(now) });
        past.rounds.retain(|round| round.since >= oldest);
        past.rounds.drain(..past.rounds.len().saturating_sub(PAST_ROUNDS_MAX));
        past.drop_unused_patterns();
    }

    /// Drops the runs whose past rounds all began before `oldest`, or whose latest rounds have been evicted.
    pub(super) fn drop_past_runs(&mut self, oldest: Timestamp) {
        let memberships = &self.memberships;
        self.past_rounds.retain(|past| {
            past.rounds.iter().any(|round| round.since >= oldest)
                && memberships.with_id(&past.id).next().is_some()
        });
    }

    /// Takes over the past rounds of the runs in which only the other customer has counted.
    pub(super) fn absorb_past_rounds(&mut self, other: &ReportMemberships) {
        for past in other.past_rounds.iter() {
            if self.memberships.with_id(&past.id).next().is_none()
                && self.past_rounds.with_id(&past.id).next().is_none()
            {
                self.past_rounds.push(past.clone());
            }
        }
    }

    /// Like [`ReportMemberships::credit_each`], for a result of this time, which may belong to a past round.
    pub(crate) fn credit_each_at(
        &mut self,
        at: Timestamp,
        is_credited: &dyn Fn(&ReportMembership) -> bool,
        credit: &mut dyn FnMut(&mut ReportMembership),
    ) {
        self.credit_each(None, is_credited, credit);
        for run_ix in 0..self.past_rounds.len() {
            let round = self.past_rounds[run_ix].find(|round| (round.since..round.until).contains(&at));
            if let Some(round) = round.filter(|(_, membership)| is_credited(membership)) {
                self.credit_past_round(run_ix, round, credit);
            }
        }
    }

    /// Credits this round, or the nearest one if it is no longer kept.
    pub(crate) fn credit_round(
        &mut self,
        run_round: &RunRound,
        credit: &mut dyn FnMut(&mut ReportMembership),
    ) {
        let past = self.past_rounds.with_id(&run_round.run).next();
        let past = past.and_then(|(ix, past)| {
            Some((ix, past.find(|past| past.round.max(1) == run_round.round.max(1))?))
        });

        if let Some((run_ix, round)) = past {
            self.credit_past_round(run_ix, round, credit);
        } else if let Some(membership) = self.run_membership_mut(run_round) {
            credit(membership);
        }
    }

    /// Pairs the result with all other rounds of the run, and adds it to the totals that the latest ones have of the earlier.
    fn credit_past_round(
        &mut self,
        run_ix: usize,
        (round_ix, mut past): (usize, ReportMembership),
        credit: &mut dyn FnMut(&mut ReportMembership),
    ) {
        let of_run = self
            .memberships
            .with_id(&past.id)
            .filter(|(_, membership)| membership.kind == ReportKind::Campaign);
        let latest = Vec::from_iter(of_run.map(|(ix, _)| ix));
        let mut change =
            Vec::from_iter(past.series_values().into_iter().map(|(series, value)| (series, -value)));

        let mut others = RoundTotals::default();
        for ix in &latest {
            others.add(self.memberships[*ix].dropped_totals.to_values());
            others.add(self.memberships[*ix].series_values());
        }
        if !latest.is_empty() {
            others.add(change.clone());
        }
        past.earlier_totals = others;
        credit(&mut past);

        change.extend(past.series_values());
        for ix in latest {
            let membership = &mut self.memberships[ix];
            membership.earlier_totals.add(change.clone());
            if !membership.dropped_totals.is_empty() {
                membership.dropped_totals.add(change.clone());
            }
        }

        let run = &mut self.past_rounds[run_ix];
        run.rounds[round_ix].pattern = run.pattern_of(&past);
        run.drop_unused_patterns();
    }
}
