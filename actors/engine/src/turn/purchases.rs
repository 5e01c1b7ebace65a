//! Takes imported purchases to the order lines and the holdings, and what has changed to the outcomes.

use crate::effects::Effects;
use crate::inputs::{EventOutcome, Turn};
use crate::profile::products::correction::{Corrected, Correction};
use crate::profile::products::{ImportedPurchase, RowMeaning};
use crate::state::Customer;
use crate::state::profile::order_lines::LINES_MAX;
use playbook::base::command_error::CommandError;
use playbook::base::version::ClusterVersion;
use std::collections::BTreeMap;

impl Customer {
    pub(super) fn on_purchases(
        &mut self,
        rows: &[ImportedPurchase],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<EventOutcome> {
        self.start_upcoming_rows(turn, effects);
        if turn.version < ClusterVersion::V7 {
            return self.on_purchases_without_lines(rows, turn, effects);
        }

        let mut outcomes = Vec::new();
        for rows in rows.chunks(LINES_MAX) {
            outcomes.extend(self.as_profile().on_order_lines(rows, turn, effects));
            self.count_lines(turn, effects);
        }
        outcomes
    }

    pub(super) fn on_purchase_correction(
        &mut self,
        correction: &Correction,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<Corrected, CommandError> {
        self.start_upcoming_rows(turn, effects);
        let counts = self.as_profile().on_correction(correction, turn, effects)?;
        if !correction.is_dry_run {
            self.count_lines(turn, effects);
        }
        Ok(counts)
    }

    fn count_lines(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        let seen = self.as_measurement().attribute_lines(turn, effects);
        effects.changed |= !seen.is_empty();
        self.as_profile().close_lines(&seen);
    }

    /// Before `ClusterVersion::V7`, a row is identified by its product and start.
    fn on_purchases_without_lines(
        &mut self,
        rows: &[ImportedPurchase],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<EventOutcome> {
        let new_rows = rows.iter().enumerate().filter(|(_, row)| row.is_new(&self.holdings, turn.now));
        let new_rows = Vec::from_iter(new_rows);
        let mut outcomes = self.as_profile().on_imported_purchases(rows, turn, effects);

        for (_, row) in new_rows.into_iter().filter(|(ix, _)| outcomes[*ix] == EventOutcome::Accepted) {
            self.as_measurement().attribute_purchase(row, turn, effects);
        }

        // Of rows with the same product and start, the last counts. The holdings may have evicted a purchase that was counted.
        let latest =
            BTreeMap::from_iter(rows.iter().enumerate().map(|(ix, row)| ((&row.product, row.at), ix)));
        for ix in latest.into_values().filter(|ix| rows[*ix].meaning == RowMeaning::Undone) {
            if self.as_measurement().attribute_refund(&rows[ix], turn, effects) {
                outcomes[ix] = EventOutcome::Accepted;
            }
        }
        outcomes
    }

    /// Runs on the customer's timer, and in case that is late before a decision or an import.
    pub(super) fn start_upcoming_rows(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        let started = self.as_profile().start_due_rows(turn.now, effects);
        for row in &started {
            if !self.order_lines.lines.iter().any(|line| line.subject.is_same_holding(&row.subject())) {
                self.as_measurement().attribute_purchase(row, turn, effects);
            }
        }
        if !started.is_empty() {
            self.count_lines(turn, effects);
        }
    }
}
