//! An imported purchase is history: it enters no journey and places no order.

use super::lines::LineEditor;
use crate::effects::Effects;
use crate::inputs::event::check_timestamp;
use crate::inputs::{EventOutcome, Turn};
use crate::profile::ProfileMut;
use crate::state::profile::holdings::{Holdings, Report, ReportKind};
use crate::state::profile::order_lines::{DeductionKind, LINES_MAX, LineSubject};
use playbook::base::command_error::CommandError;
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How far ahead a complete row may start.
const AHEAD_MAX_MS: i64 = 5 * 366 * DAY_MS;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportedPurchase {
    /// Empty if a row that takes something back names none.
    pub product: Name,
    /// [`Timestamp::MIN`] if a row that names what it takes back has no time.
    pub at: Timestamp,
    /// Not before `at`.
    pub ended_at: Option<Timestamp>,
    /// Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "RowMeaning::is_partial")]
    pub meaning: RowMeaning,
    /// Outcomes read it, and holdings do not store it. Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amount: Option<f64>,
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "LineFields::is_empty")]
    pub line: LineFields,
}

/// What a row says about its place in an order. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LineFields {
    pub order: Option<Name>,
    /// The line's id, within its order if it has one.
    pub id: Option<Name>,
    /// Negative in a return.
    pub quantity: Option<f64>,
    /// The order or the line that the row takes back.
    pub returns: Option<Name>,
    /// What rows with the same identity and a negative amount deduct from the row's amount.
    pub discount: Option<f64>,
}

impl LineFields {
    pub fn is_empty(&self) -> bool {
        *self == LineFields::default()
    }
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
    /// Its payment has failed, and may yet succeed. Since `ClusterVersion::V7`.
    Failed,
}

impl RowMeaning {
    pub fn is_partial(&self) -> bool {
        *self == RowMeaning::Partial
    }
}

impl ImportedPurchase {
    pub fn new(product: Name, at: Timestamp, ended_at: Option<Timestamp>) -> Self {
        ImportedPurchase {
            product,
            at,
            ended_at,
            meaning: RowMeaning::Partial,
            amount: None,
            line: LineFields::default(),
        }
    }

    /// Whether it says that something was bought, and takes nothing back.
    pub fn is_sale(&self) -> bool {
        self.deduction_kind().is_none() && self.meaning != RowMeaning::Failed
    }

    /// `None` for a sale, and for one whose payment has failed.
    pub fn deduction_kind(&self) -> Option<DeductionKind> {
        let is_negative = |number: Option<f64>| number.is_some_and(|number| number < 0.0);
        let is_undone = self.meaning == RowMeaning::Undone;
        if self.line.returns.is_some() && self.line.quantity != Some(0.0)
            || is_negative(self.line.quantity)
            || is_undone && is_negative(self.amount)
        {
            Some(DeductionKind::Return)
        } else if is_negative(self.amount) || self.line.returns.is_some() {
            Some(DeductionKind::Credit)
        } else {
            is_undone.then_some(DeductionKind::Undo)
        }
    }

    pub fn subject(&self) -> LineSubject {
        let LineFields { order, id, .. } = &self.line;
        LineSubject { at: self.at, product: Name::clone(&self.product), order: order.clone(), id: id.clone() }
    }

    /// Refuses a start that lies too far ahead. A product may have been bought any number of years ago.
    pub fn check_start(&self, now: Timestamp) -> Result<(), CommandError> {
        match self.meaning {
            RowMeaning::Partial => check_timestamp("at", self.at.max(now), now),
            RowMeaning::Complete if self.at.since_ms(now) > AHEAD_MAX_MS => Err(CommandError::new(
                "time_in_future",
                format!("at {} is more than five years ahead; check its year and its unit", self.at),
            )),
            RowMeaning::Complete | RowMeaning::Undone | RowMeaning::Failed => Ok(()),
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
    pub(super) fn supersedes(&self, earlier: &ImportedPurchase) -> bool {
        let end = |row: &ImportedPurchase| row.ended_at.filter(|end| *end != Timestamp::MAX);
        !(self.meaning.is_partial() && earlier.meaning.is_partial()) || end(self) > end(earlier)
    }

    /// Returns whether anything changed.
    fn apply(&self, holdings: &mut Holdings, turn: Turn<'_>) -> bool {
        let is_complete = match self.meaning {
            RowMeaning::Partial => false,
            RowMeaning::Complete => true,
            RowMeaning::Undone | RowMeaning::Failed => {
                return holdings.remove_row(&self.product, self.at, self.ended_at);
            }
        };

        let kind = if self.is_upcoming(turn.now) { ReportKind::Upcoming } else { ReportKind::Import };
        let report = Report::new(kind, self.at, self.ended_at, &turn.active.playbook);
        let is_reopened = is_complete && report.end.is_none() && holdings.reopen_row(&self.product, self.at);
        holdings.record(&self.product, report, turn.now) || is_reopened
    }
}

impl ProfileMut<'_> {
    /// Returns an outcome for each row. One that changes nothing is a duplicate.
    pub(crate) fn on_order_lines(
        &mut self,
        rows: &[ImportedPurchase],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<EventOutcome> {
        self.edit_lines(turn, effects, false, |editor| editor.add(rows))
    }

    /// Applies `edit` to copies of the lines and the holdings, and keeps those unless it `is_dry_run`.
    pub(super) fn edit_lines<T>(
        &mut self,
        turn: Turn<'_>,
        effects: &mut Effects,
        is_dry_run: bool,
        edit: impl FnOnce(&mut LineEditor<'_>) -> T,
    ) -> T {
        self.convert_to_holdings();
        let (mut lines, mut holdings) = (self.order_lines.0.clone(), Holdings::clone(&self.holdings));
        let result = edit(&mut LineEditor {
            lines: &mut lines,
            holdings: &mut holdings,
            counted: &self.experiments.results,
            turn,
        });

        if !is_dry_run && holdings != *self.holdings {
            *self.holdings_mut() = holdings.into();
            self.invalidate_recommendations();
            effects.changed = true;
        }
        if !is_dry_run && lines != self.order_lines.0 {
            self.order_lines_mut().0 = lines;
            effects.changed = true;
        }
        result
    }

    /// Call it once outcomes have seen the lines. `seen` has the indexes of those that were pending.
    pub(crate) fn close_lines(&mut self, seen: &[usize]) {
        if !seen.is_empty() || self.order_lines.lines.len().max(self.order_lines.deductions.len()) > LINES_MAX
        {
            let lines = &mut self.order_lines_mut().0;
            seen.iter().for_each(|ix| lines.lines[*ix].is_pending = false);
            lines.evict();
        }
    }

    /// Like [`Self::on_order_lines`], before `ClusterVersion::V7`.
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
