//! A turn's timer rows in the due index: inserted before the save, removed after it.
//!
//! A failure can leave an extra row but never loses one. An extra row only fires a spurious timer.

use crate::serving::backlog::parked::ParkedRow;
use crate::serving::call::{CallPriority, CustomerCall};
use crate::serving::error::TurnError;
use crate::serving::metrics;
use crate::serving::shard::Shard;
use crate::serving::shard::turn::{as_not_applied, to_turn_error, with_store_timeout};
use crate::serving::span::TraceSpan;
use crate::serving::timers::queue::Row;
use crate::serving::timers::{self, stored_shard};
use engine::state::schedule::{Timer, TimerClass};
use engine::state::sending::parking::Place;
use engine::turn::Command;
use engine::turn::entry::StoredEntry;
use engine::turn::timer::TimerChanges;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::HOUR_MS;
use storage::TimerRow;
use tokio::time::Instant;

/// All timer rows use the same key, since a customer has a single timer.
const KEY: &str = "wake";

/// The rows for an entry's next timer and its parked messages. Without a playbook to tell, the timer is a service timer.
pub fn due_rows(id: &CustomerId, entry: &StoredEntry, shard: u32) -> Vec<TimerRow> {
    let timer = entry.next_due(id).map(|at| row(shard, id, Timer { at, class: TimerClass::Service }));
    let parked =
        entry.places().into_keys().map(|place| ParkedRow { place, shard, customer: id.clone() }.to_stored());
    timer.into_iter().chain(parked).collect()
}

fn row(shard: u32, customer: &CustomerId, timer: Timer) -> TimerRow {
    TimerRow {
        shard: stored_shard(shard, timer.class),
        at_ms: timer.at.ms(),
        customer: customer.to_arc(),
        key: KEY.to_owned(),
    }
}

impl Shard {
    /// Stores the new rows, which fire even if the turn fails.
    pub(super) async fn store_timers(
        &self,
        call: &CustomerCall,
        changes: &TimerChanges,
    ) -> Result<(), TurnError> {
        if let Some(timer) = changes.to_insert {
            self.store_row(call, row(self.id.0, &call.customer, timer)).await?;
            let queued = Row::new(self.id.0, timer.at.ms(), call.customer.to_arc());
            self.shared.timers.queue(timer.class).schedule(self.epoch, &queued);
        }

        for (place, group) in &changes.parked {
            let parked = self.parked_row(call, place);
            self.store_row(call, parked.to_stored()).await?;
            self.shared.backlog().parked.lock().add(parked, group.clone());
        }
        Ok(())
    }

    fn parked_row(&self, call: &CustomerCall, place: &Place) -> ParkedRow {
        ParkedRow { place: place.clone(), shard: self.id.0, customer: call.customer.clone() }
    }

    async fn store_row(&self, call: &CustomerCall, row: TimerRow) -> Result<(), TurnError> {
        let span = TraceSpan::for_store_request("store timer", call.traceparent.as_ref());
        let result = with_store_timeout(
            call.deadline,
            self.shared.store_for(call.priority).put_timers(self.fence(), vec![row]),
        )
        .await;
        span.end_with(result.as_ref());
        match result {
            Some(Ok(())) => Ok(()),
            // The turn itself has not been saved yet.
            Some(Err(error)) => Err(as_not_applied(to_turn_error(error, self.id.0))),
            None => Err(TurnError::Unavailable("writing the timer index timed out".to_owned())),
        }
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

    /// The rows that a saved turn has made obsolete, as far as the store does not remove them along with a later write.
    pub(super) fn finished_rows(&self, call: &CustomerCall, changes: &TimerChanges) -> Vec<TimerRow> {
        let mut immediate = Vec::new();
        let mut deferred = Vec::new();
        let to_row =
            |timer| (changes.to_insert != Some(timer)).then(|| row(self.id.0, &call.customer, timer));
        for &timer in &changes.to_remove {
            match *call.command {
                Command::Timer(at) if at == timer.at => {
                    immediate.extend(to_row(Timer { at, class: timers::class(call.priority) }));
                }
                // The retry timer of a message whose result is known.
                Command::Dispatched(_) => {
                    let queued = Row::new(self.id.0, timer.at.ms(), call.customer.to_arc());
                    self.shared.timers.queue(timer.class).remove(&queued);
                    deferred.extend(to_row(timer));
                }
                _ => immediate.extend(to_row(timer)),
            }
            // After an upgrade, a restore or a playbook change, the row may be in the other class. It would keep the id until it fires.
            if timer.at.since_ms((self.shared.clock)()) > HOUR_MS {
                let others = timers::CLASSES.into_iter().filter(|class| *class != timer.class);
                deferred.extend(others.filter_map(|class| to_row(Timer { class, ..timer })));
            }
        }

        for place in &changes.unparked {
            let parked = self.parked_row(call, place);
            self.shared.backlog().parked.lock().remove(&parked);
            immediate.push(parked.to_stored());
        }

        if !deferred.is_empty() {
            immediate.extend(self.shared.store.defer_timer_removal(self.fence(), deferred));
        }
        immediate
    }
}
