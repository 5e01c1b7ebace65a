//! A turn's timer rows in the due index: inserted before the save, removed after it.
//!
//! A failure can leave an extra row but never loses one. An extra row only fires a spurious timer.

use crate::serving::call::{CallPriority, CustomerCall};
use crate::serving::error::TurnError;
use crate::serving::metrics;
use crate::serving::shard::Shard;
use crate::serving::shard::turn::{as_not_applied, to_turn_error, with_store_timeout};
use crate::serving::span::TraceSpan;
use crate::serving::timers::queue::Row;
use engine::command::entry::StoredEntry;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use storage::TimerRow;
use tokio::time::Instant;

/// All timer rows use the same key, since a customer has a single timer.
const KEY: &str = "wake";

/// The row for an entry's next timer, or `None` if nothing is scheduled.
pub fn due_row(id: &CustomerId, entry: &StoredEntry, shard: u32) -> Option<TimerRow> {
    entry.next_due(id).map(|at| row(shard, id, at))
}

fn row(shard: u32, customer: &CustomerId, at: Timestamp) -> TimerRow {
    TimerRow { shard, at_ms: at.ms(), customer: customer.to_arc(), key: KEY.to_owned() }
}

impl Shard {
    /// Stores a timer, which fires even if the turn fails.
    pub(super) async fn store_timer(
        &self,
        call: &CustomerCall,
        due_at: Option<Timestamp>,
    ) -> Result<(), TurnError> {
        let Some(at) = due_at else { return Ok(()) };
        let rows = self.due_rows(&call.customer, vec![at]);
        let span = TraceSpan::for_store_request("store timer", call.traceparent.as_ref());
        let result = with_store_timeout(
            call.deadline,
            self.shared.store_for(call.priority).put_timers(self.fence(), rows),
        )
        .await;
        span.end_with(result.as_ref());
        match result {
            Some(Ok(())) => {}
            // The turn itself has not been saved yet.
            Some(Err(error)) => return Err(as_not_applied(to_turn_error(error, self.id.0))),
            None => return Err(TurnError::Unavailable("writing the timer index timed out".to_owned())),
        }
        self.shared.timers.schedule(self.id, self.epoch, call.customer.to_arc(), at.ms());
        Ok(())
    }

    /// Removes finished rows. A row left behind fires a spurious timer, which removes it.
    pub(super) async fn remove_timers(&self, rows: Vec<TimerRow>, priority: CallPriority) {
        if rows.is_empty() {
            return;
        }
        let result = with_store_timeout(
            Instant::now(),
            self.shared.store_for(priority).remove_timers(self.fence(), rows),
        )
        .await;
        metrics::record_timer_removal(matches!(result, Some(Ok(()))));
    }

    /// Cancels the retry timer of a message whose result is known. Returns the rows that are still to be removed.
    pub(super) fn cancel_timers(&self, rows: Vec<TimerRow>) -> Vec<TimerRow> {
        for row in &rows {
            self.shared.timers.queue().remove(&Row::new(row.shard, row.at_ms, row.customer.clone()));
        }
        self.shared.store.defer_timer_removal(self.fence(), rows)
    }

    pub(super) fn due_rows(&self, customer: &CustomerId, times: Vec<Timestamp>) -> Vec<TimerRow> {
        times.into_iter().map(|at| row(self.id.0, customer, at)).collect()
    }
}
