//! Takes imported purchases to the holdings, and those that are new to the outcomes.

use crate::effects::Effects;
use crate::inputs::{EventOutcome, Turn};
use crate::profile::products::ImportedPurchase;
use crate::state::Customer;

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
        let outcomes = self.as_profile().on_imported_purchases(rows, turn, effects);

        for (_, row) in new_rows.into_iter().filter(|(ix, _)| outcomes[*ix] == EventOutcome::Accepted) {
            self.as_measurement().attribute_purchase(row, turn, effects);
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
