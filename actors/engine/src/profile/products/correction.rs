//! Removes or replaces imported rows. What events and sales have recorded stays.

use super::ImportedPurchase;
use super::import::add_rows;
use crate::effects::Effects;
use crate::inputs::Turn;
use crate::profile::ProfileMut;
use crate::state::profile::holdings::{Holdings, Report, ReportKind};
use playbook::Name;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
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
        self.convert_to_holdings();
        let mut holdings = Holdings::clone(&self.holdings);
        let mut counts = Corrected { customer: self.id.clone(), removed: 0, added: 0, unknown_source: 0 };

        if correction.is_replacement {
            correction.rows.iter().try_for_each(|row| row.check_start(turn.now))?;
            holdings.remove_all_rows();
            add_rows(&mut holdings, &correction.rows, turn);

            counts.removed = count_rows_missing_from(&holdings, &self.holdings);
            counts.added = count_rows_missing_from(&self.holdings, &holdings);
            counts.unknown_source =
                reports_of(&holdings).filter(|(_, report)| report.kind == ReportKind::Unknown).count() as u64;
        } else {
            for row in &correction.rows {
                counts.removed += u64::from(holdings.remove_row(&row.product, row.at, row.ended_at));
            }
        }

        if !correction.is_dry_run && holdings != *self.holdings {
            *self.holdings_mut() = holdings.into();
            self.invalidate_recommendations();
            effects.changed = true;
        }
        Ok(counts)
    }
}

fn count_rows_missing_from(holdings: &Holdings, rows: &Holdings) -> u64 {
    reports_of(rows)
        .filter(|(product, row)| row.kind.is_row() && !holdings.reports(product).contains(row))
        .count() as u64
}

fn reports_of(holdings: &Holdings) -> impl Iterator<Item = (&Name, &Report)> {
    holdings
        .products()
        .flat_map(|product| holdings.reports(product).iter().map(move |report| (product, report)))
}
