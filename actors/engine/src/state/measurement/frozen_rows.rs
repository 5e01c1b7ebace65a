//! The training rows of predictions: a customer's inputs at a cut-off, and the outcomes that have followed.
//!
//! Inputs are copied before their label exists, so none can know it. A merge, an unmerge and a withdrawal of consent delete the rows.

use crate::state::{Fact, FactKind};
use playbook::base::timestamp::DAY_MS;
use playbook::experiments::Measure;
use playbook::predictions::{CLOCK_CHANGE_MS, Prediction, Target};
use playbook::{Name, TagNumber, TagValue, Timestamp};
use serde::{Deserialize, Serialize};

/// The rows that a customer keeps for each prediction. The latest is usually still open.
pub const ROWS_KEPT: usize = 4;
/// The least time from one cut-off to the next.
const INTERVAL_MS_MIN: i64 = 30 * DAY_MS;

/// Oldest first. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FrozenRows(Vec<FrozenRow>);

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FrozenRow {
    /// The prediction's id.
    pub model: Name,
    /// When its sample began to be frozen, which identifies the period.
    pub cut_off: Timestamp,
    /// When it was frozen. Its window starts here.
    pub at: Timestamp,
    pub outcome: Name,
    pub horizon_ms: i64,
    /// Whether the outcome is a move into a stage.
    pub is_move: bool,
    /// Sorted by number.
    pub tags: Vec<(TagNumber, TagValue)>,
    /// The score at that time.
    pub score: Option<f64>,
    pub is_amount_score: bool,
    /// The outcomes in its window, and the sum of their amounts.
    pub count: i32,
    pub amount: f64,
    /// The moves into the predicted stage that were reported after `at` and dated before it.
    pub earlier_moves: i32,
}

/// The time between cut-offs. Their windows do not overlap, so each period can check what was learned from the earlier ones.
pub fn interval_ms(horizon_ms: i64) -> i64 {
    horizon_ms.max(INTERVAL_MS_MIN)
}

impl FrozenRows {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn all(&self) -> &[FrozenRow] {
        &self.0
    }

    /// Adds a row in place of the oldest of its prediction.
    pub fn push(&mut self, row: FrozenRow) {
        let mut of_model = self.0.iter().enumerate().rev().filter(|(_, other)| other.model == row.model);
        if let Some((oldest, _)) = of_model.nth(ROWS_KEPT - 1) {
            self.0.remove(oldest);
        }
        self.0.push(row);
    }

    pub fn retain(&mut self, keeps: impl FnMut(&FrozenRow) -> bool) {
        self.0.retain(keeps);
    }

    pub fn observe(&mut self, fact: &Fact) {
        self.0.iter_mut().for_each(|row| row.observe(fact));
    }
}

impl FrozenRow {
    /// Counts an outcome, or its correction, by the time at which it happened.
    pub fn observe(&mut self, fact: &Fact) {
        if !self.is_about(fact) {
            return;
        }
        let count = match fact.body.text("correction") {
            None => 1,
            Some(correction) if **correction == *"withdrawn" => -1,
            Some(_) => 0,
        };

        // A round dates a move to the midnight before it, by which the customer's silence was complete.
        let window = if self.is_move { 1..self.horizon_ms + CLOCK_CHANGE_MS + 1 } else { 0..self.horizon_ms };
        let offset_ms = fact.at.ms() - self.at.ms();
        if window.contains(&offset_ms) {
            self.count += count;
            self.amount += fact.body.number("amount").unwrap_or(0.0);
        } else if self.is_move && offset_ms <= 0 {
            self.earlier_moves += count;
        }
    }

    pub fn is_about(&self, fact: &Fact) -> bool {
        fact.kind == FactKind::Outcome && fact.body.text("outcome") == Some(&self.outcome)
    }

    /// What the prediction should have said. `None` if the customer had reached the stage already.
    pub fn label(&self, measure: Measure) -> Option<f64> {
        (self.earlier_moves <= 0).then(|| match measure {
            Measure::Rate => f64::from(self.count > 0),
            Measure::Amount => self.amount.max(0.0),
        })
    }

    pub fn belongs_to(&self, prediction: &Prediction) -> bool {
        let Target { outcome, horizon_ms, .. } = &prediction.target;
        self.model == prediction.id && self.outcome == *outcome && self.horizon_ms == *horizon_ms
    }

    /// A customer who has left the sample gets no new rows to replace it.
    pub fn is_expired(&self, now: Timestamp) -> bool {
        now.since_ms(self.at) > (ROWS_KEPT as i64 + 1) * interval_ms(self.horizon_ms)
    }
}
