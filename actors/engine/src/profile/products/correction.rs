//! Removes or replaces imported rows. What events and sales have recorded stays.

use super::ImportedPurchase;
use super::import::add_rows;
use super::lines::LineEditor;
use crate::effects::Effects;
use crate::inputs::Turn;
use crate::profile::ProfileMut;
use crate::state::profile::holdings::{Holdings, Report, ReportKind};
use crate::state::profile::order_lines::LINES_MAX;
use playbook::Name;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Correction {
    pub rows: Vec<ImportedPurchase>,
    /// Whether the rows replace all imported ones. Otherwise they are removed.
    pub is_replacement: bool,
    pub is_dry_run: bool,
}

/// Counts of stored rows. Since `ClusterVersion::V4`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Corrected {
    /// The customer's own id, also if an alias was called.
    pub customer: CustomerId,
    pub removed: u64,
    pub added: u64,
    /// The purchases of unknown source that a replacement has kept.
    pub unknown_source: u64,
}

impl ProfileMut<'_> {
    pub(crate) fn on_correction(
        &mut self,
        correction: &Correction,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Corrected, CommandError> {
        if correction.is_replacement {
            correction.rows.iter().try_for_each(|row| row.check_start(turn.now))?;
        }
        let customer = self.id.clone();
        let counts = Corrected { customer, removed: 0, added: 0, unknown_source: 0 };

        Ok(self.edit_lines(turn, effects, correction.is_dry_run, |editor| {
            if correction.is_replacement {
                replace(editor, &correction.rows, counts)
            } else {
                Corrected { removed: editor.remove(&correction.rows), ..counts }
            }
        }))
    }
}

fn replace(editor: &mut LineEditor<'_>, rows: &[ImportedPurchase], counts: Corrected) -> Corrected {
    let (before, turn) = (editor.holdings.clone(), editor.turn);
    editor.clear_for(rows);

    if turn.version < ClusterVersion::V7 {
        add_rows(editor.holdings, rows, turn);
    } else {
        for rows in rows.chunks(LINES_MAX) {
            editor.add(rows);
            // A replacement is no news, so outcomes count none of its rows that have begun.
            editor.lines.lines.iter_mut().for_each(|line| line.is_pending &= line.subject.at > turn.now);
            editor.lines.evict();
        }
    }

    let holdings = &*editor.holdings;
    Corrected {
        removed: count_rows_missing_from(holdings, &before),
        added: count_rows_missing_from(&before, holdings),
        unknown_source: reports_of(holdings).filter(|(_, report)| report.kind == ReportKind::Unknown).count()
            as u64,
        ..counts
    }
}

fn count_rows_missing_from(holdings: &Holdings, rows: &Holdings) -> u64 {
    let is_same =
        |row: &Report, other: &Report| (row.at, row.kind, row.end) == (other.at, other.kind, other.end);
    reports_of(rows)
        .filter(|(product, row)| {
            row.kind.is_row() && !holdings.reports(product).iter().any(|other| is_same(row, other))
        })
        .count() as u64
}

fn reports_of(holdings: &Holdings) -> impl Iterator<Item = (&Name, &Report)> {
    holdings
        .products()
        .flat_map(|product| holdings.reports(product).iter().map(move |report| (product, report)))
}
