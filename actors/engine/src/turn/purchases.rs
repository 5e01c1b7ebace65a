//! Takes imported purchases to the holdings, and those that are new or undone to the outcomes.

use crate::effects::Effects;
use crate::inputs::{EventOutcome, Turn};
use crate::profile::products::{ImportedPurchase, RowMeaning};
use crate::state::Customer;
use std::collections::BTreeMap;

impl Customer {
    pub(super) fn on_purchases(
        &mut self,
        rows: &[ImportedPurchase],
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<EventOutcome> {
        self.start_upcoming_rows(turn, effects);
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
        for row in self.as_profile().start_due_rows(turn.now, effects) {
            self.as_measurement().attribute_purchase(&row, turn, effects);
        }
    }
}
