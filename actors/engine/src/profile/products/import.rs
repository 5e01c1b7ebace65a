//! An imported purchase is history: it enters no journey, places no order and counts as no outcome.

use crate::effects::Effects;
use crate::inputs::event::check_timestamp;
use crate::inputs::{EventOutcome, Turn};
use crate::profile::ProfileMut;
use crate::state::profile::holdings::{Holdings, Report, ReportKind};
use playbook::base::command_error::CommandError;
use playbook::base::sort::SharedSort;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportedPurchase {
    pub product: Name,
    pub at: Timestamp,
    /// Not before `at`.
    pub ended_at: Option<Timestamp>,
}

impl ImportedPurchase {
    /// Refuses a start in the future. A product may have been bought any number of years ago.
    pub fn check_start(&self, now: Timestamp) -> Result<(), CommandError> {
        check_timestamp("at", self.at.max(now), now)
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
}

/// Of rows with the same product and start, the one with the latest end counts.
pub(super) fn add_rows(
    holdings: &mut Holdings,
    rows: &[ImportedPurchase],
    turn: Turn<'_>,
) -> Vec<EventOutcome> {
    let mut sorted = Vec::from_iter(rows.iter().enumerate());
    sorted.shared_sort_by_key(|(_, row)| {
        (
            Name::clone(&row.product),
            row.at,
            std::cmp::Reverse(row.ended_at.filter(|end| *end != Timestamp::MAX)),
        )
    });
    sorted.dedup_by(|(_, row), (_, kept)| (&row.product, row.at) == (&kept.product, kept.at));

    let mut outcomes = Vec::from_iter(rows.iter().map(|row| outcome(row, turn, || false)));
    for (ix, row) in sorted {
        let report = Report::new(ReportKind::Import, row.at, row.ended_at, &turn.active.playbook);
        outcomes[ix] = outcome(row, turn, || holdings.record(&row.product, report, turn.now));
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
