//! The cut-offs of each prediction, and what its trainings have found.

use super::report::Findings;
use engine::state::measurement::frozen_rows::{ROWS_KEPT, interval_ms};
use node_runtime::store::kv::Document;
use playbook::base::timestamp::DAY_MS;
use playbook::predictions::{Prediction, ScoreQuality};
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::Store;
use training::prediction::EXAMPLES_MIN;

/// The name of the job and of its record. Since `ClusterVersion::V7`.
pub(crate) const JOB: &str = "predictions";
/// Late events still label a row for this long after its window.
pub(super) const LATE_MS: i64 = 3 * DAY_MS;
/// The wait for the first cut-off, and after one with too few customers. A new system is still loading its customers and their history.
const FIRST_WAIT_MS: i64 = DAY_MS;
const PERIODS_MAX: usize = 12;

/// By the prediction's id. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PredictionRuns(BTreeMap<Name, ModelRuns>);

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ModelRuns {
    outcome: Name,
    horizon_ms: i64,
    next_cut_off_at: Timestamp,
    /// Oldest first.
    samples: Vec<FrozenSample>,
    pub is_requested: bool,
    pub last: Option<LastTraining>,
    /// Oldest first.
    pub periods: Vec<PeriodResult>,
}

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct FrozenSample {
    cut_off: Timestamp,
    /// When its last row was frozen.
    ended_at: Option<Timestamp>,
    /// Whether a training has had its labels.
    is_used: bool,
}

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct LastTraining {
    pub at: Timestamp,
    pub findings: Findings,
}

/// How the scores of a cut-off came true. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct PeriodResult {
    pub cut_off: Timestamp,
    pub measure: Name,
    pub scores: ScoreQuality,
}

impl PredictionRuns {
    pub fn document(store: &dyn Store) -> Document<'_, PredictionRuns> {
        Document::new(store, JOB)
    }

    /// `None` once the model predicts something else.
    pub fn get(&self, prediction: &Prediction) -> Option<&ModelRuns> {
        let target = &prediction.target;
        self.0
            .get(&prediction.id)
            .filter(|runs| runs.outcome == target.outcome && runs.horizon_ms == target.horizon_ms)
    }

    pub fn of(&self, prediction: &Prediction, now: Timestamp) -> ModelRuns {
        self.get(prediction).cloned().unwrap_or_else(|| ModelRuns {
            outcome: Name::clone(&prediction.target.outcome),
            horizon_ms: prediction.target.horizon_ms,
            next_cut_off_at: now.plus_ms(FIRST_WAIT_MS),
            samples: Vec::new(),
            is_requested: false,
            last: None,
            periods: Vec::new(),
        })
    }

    /// Also forgets the models that were removed so long ago that their rows have expired.
    pub fn put(&mut self, prediction: &Prediction, runs: ModelRuns, now: Timestamp) {
        self.0
            .retain(|_, other| now.since_ms(other.next_cut_off_at) <= ROWS_KEPT as i64 * other.interval_ms());
        self.0.insert(Name::clone(&prediction.id), runs);
    }
}

impl ModelRuns {
    /// Begins a sample if one is due.
    pub fn plan_cut_off(&mut self, now: Timestamp) {
        // A wrong clock must not postpone the next one.
        self.samples.retain(|sample| !sample.cut_off.is_future_dated(now));
        if self.next_cut_off_at.plus_ms(-self.interval_ms()).is_future_dated(now) {
            self.next_cut_off_at = now;
        }

        if self.next_cut_off_at <= now && self.unfinished_cut_off().is_none() {
            self.samples.push(FrozenSample { cut_off: now, ended_at: None, is_used: false });
            self.next_cut_off_at = now.plus_ms(self.interval_ms());
        }
    }

    pub fn unfinished_cut_off(&self) -> Option<Timestamp> {
        self.samples.iter().find(|sample| sample.ended_at.is_none()).map(|sample| sample.cut_off)
    }

    pub fn finish_cut_off(&mut self, cut_off: Timestamp, customers: usize, now: Timestamp) {
        let is_open = |sample: &FrozenSample| sample.cut_off == cut_off && sample.ended_at.is_none();
        let Some(ix) = self.samples.iter().position(is_open) else { return };
        if customers < EXAMPLES_MIN {
            self.samples.remove(ix);
            self.next_cut_off_at = now.plus_ms(FIRST_WAIT_MS);
        } else {
            self.samples[ix].ended_at = Some(now);
            self.samples.drain(..self.samples.len().saturating_sub(ROWS_KEPT));
        }
    }

    /// Those whose windows had ended by this time, oldest first.
    pub fn closed_cut_offs(&self, until: Timestamp) -> Vec<Timestamp> {
        self.closed_samples(until).map(|sample| sample.cut_off).collect()
    }

    pub fn has_new_period(&self, until: Timestamp) -> bool {
        self.closed_samples(until).any(|sample| !sample.is_used)
    }

    /// When a new period will have closed that has an earlier one.
    pub fn next_training_at(&self) -> Timestamp {
        let planned = (0..2).map(|ix| (self.next_cut_off_at.plus_ms(ix * self.interval_ms()), false));
        let frozen =
            self.samples.iter().map(|sample| (sample.ended_at.unwrap_or(sample.cut_off), sample.is_used));
        let next = frozen.chain(planned).skip(1).find(|(_, is_used)| !is_used);
        next.map_or(self.next_cut_off_at, |(at, _)| at).plus_ms(self.horizon_ms + LATE_MS)
    }

    pub fn finish_training(&mut self, cut_offs: &[Timestamp], periods: &[PeriodResult], last: LastTraining) {
        self.samples.iter_mut().for_each(|sample| sample.is_used |= cut_offs.contains(&sample.cut_off));
        self.periods.retain(|known| !periods.iter().any(|period| period.cut_off == known.cut_off));
        self.periods.extend_from_slice(periods);
        self.periods.sort_by_key(|period| period.cut_off);
        self.periods.drain(..self.periods.len().saturating_sub(PERIODS_MAX));
        (self.is_requested, self.last) = (false, Some(last));
    }

    fn closed_samples(&self, until: Timestamp) -> impl Iterator<Item = &FrozenSample> {
        let has_ended = move |frozen_at: Timestamp| frozen_at.plus_ms(self.horizon_ms) <= until;
        self.samples.iter().filter(move |sample| sample.ended_at.is_some_and(has_ended))
    }

    fn interval_ms(&self) -> i64 {
        interval_ms(self.horizon_ms)
    }
}
