//! An imported purchase is history: it enters no journey and places no order.

use crate::effects::Effects;
use crate::inputs::event::check_timestamp;
use crate::inputs::{EventOutcome, Turn};
use crate::profile::ProfileMut;
use crate::state::profile::holdings::{Holdings, Report, ReportKind};
use playbook::base::command_error::CommandError;
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How far ahead a complete row may start.
const AHEAD_MAX_MS: i64 = 5 * 366 * DAY_MS;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportedPurchase {
    pub product: Name,
    pub at: Timestamp,
    /// Not before `at`.
    pub ended_at: Option<Timestamp>,
    /// Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "RowMeaning::is_partial")]
    pub meaning: RowMeaning,
    /// Outcomes read it, and holdings do not store it. Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amount: Option<f64>,
}

/// What a row says about the purchase with its product and start. Since `ClusterVersion::V5`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RowMeaning {
    /// It was made. Without an end in the row, a known one stays.
    #[default]
    Partial,
    /// It was made or will be, and has exactly the row's end.
    Complete,
    /// It was refunded or cancelled.
    Undone,
}

impl RowMeaning {
    pub fn is_partial(&self) -> bool {
        *self == RowMeaning::Partial
    }
}

impl ImportedPurchase {
    pub fn new(product: Name, at: Timestamp, ended_at: Option<Timestamp>) -> Self {
        ImportedPurchase { product, at, ended_at, meaning: RowMeaning::Partial, amount: None }
    }

    /// Refuses a start that lies too far ahead. A product may have been bought any number of years ago.
    pub fn check_start(&self, now: Timestamp) -> Result<(), CommandError> {
        match self.meaning {
            RowMeaning::Partial => check_timestamp("at", self.at.max(now), now),
            RowMeaning::Complete if self.at.since_ms(now) > AHEAD_MAX_MS => Err(CommandError::new(
                "time_in_future",
                format!("at {} is more than five years ahead; check its year and its unit", self.at),
            )),
            RowMeaning::Complete | RowMeaning::Undone => Ok(()),
        }
    }

    /// Whether it reports a purchase that has been made, and that `holdings` lack.
    pub(crate) fn is_new(&self, holdings: &Holdings, now: Timestamp) -> bool {
        self.meaning != RowMeaning::Undone
            && !self.is_upcoming(now)
            && holdings.lacks_row(&self.product, self.at)
    }

    fn is_upcoming(&self, now: Timestamp) -> bool {
        self.meaning == RowMeaning::Complete && self.at > now
    }

    /// Whether it counts in place of an earlier row of its batch with the same product and start.
    fn supersedes(&self, earlier: &ImportedPurchase) -> bool {
        let end = |row: &ImportedPurchase| row.ended_at.filter(|end| *end != Timestamp::MAX);
        !(self.meaning.is_partial() && earlier.meaning.is_partial()) || end(self) > end(earlier)
    }

    /// Returns whether anything changed.
    fn apply(&self, holdings: &mut Holdings, turn: Turn<'_>) -> bool {
        let is_complete = match self.meaning {
            RowMeaning::Partial => false,
            RowMeaning::Complete => true,
            RowMeaning::Undone => return holdings.remove_row(&self.product, self.at, self.ended_at),
        };

        let kind = if self.is_upcoming(turn.now) { ReportKind::Upcoming } else { ReportKind::Import };
        let report = Report::new(kind, self.at, self.ended_at, &turn.active.playbook);
        let is_reopened = is_complete && report.end.is_none() && holdings.reopen_row(&self.product, self.at);
        holdings.record(&self.product, report, turn.now) || is_reopened
    }
}

impl ProfileMut<'_> {
    /// Returns an outcome for each row. One that changes nothing is a duplicate.
    pub(crate) fn on_imported_purchases(
        &mut self,
        rows: &[ImportedPurchase],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<EventOutcome> {
        self.convert_to_holdings();
        let outcomes = add_rows(self.holdings_mut(), rows, turn);

        if outcomes.contains(&EventOutcome::Accepted) {
            self.invalidate_recommendations();
            effects.changed = true;
        }
        outcomes
    }

    /// Returns the upcoming rows whose start has come.
    pub(crate) fn start_due_rows(&mut self, now: Timestamp, effects: &mut Effects) -> Vec<ImportedPurchase> {
        if self.holdings.next_start().is_none_or(|start| start > now) {
            return Vec::new();
        }

        self.invalidate_recommendations();
        effects.changed = true;
        let started = self.holdings_mut().start_rows(now);
        started.into_iter().map(|(product, row)| ImportedPurchase::new(product, row.at, row.end)).collect()
    }
}

/// Of rows with the same product and start, only one counts.
pub(super) fn add_rows(
    holdings: &mut Holdings,
    rows: &[ImportedPurchase],
    turn: Turn<'_>,
) -> Vec<EventOutcome> {
    let mut latest = BTreeMap::new();
    for (ix, row) in rows.iter().enumerate() {
        let kept = latest.entry((&row.product, row.at)).or_insert(ix);
        if row.supersedes(&rows[*kept]) {
            *kept = ix;
        }
    }

    let mut outcomes = Vec::from_iter(rows.iter().map(|row| outcome(row, turn, || false)));
    for ix in latest.into_values() {
        outcomes[ix] = outcome(&rows[ix], turn, || rows[ix].apply(holdings, turn));
    }
    holdings.evict(turn.now);
    outcomes
}

/// `apply` returns whether the row changed anything.
fn outcome(row: &ImportedPurchase, turn: Turn<'_>, apply: impl FnOnce() -> bool) -> EventOutcome {
    match row.check_start(turn.now).map(|()| apply()) {
        Ok(true) => EventOutcome::Accepted,
        Ok(false) => EventOutcome::Duplicate,
        Err(refusal) => EventOutcome::Rejected(refusal),
    }
}
