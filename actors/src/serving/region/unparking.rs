//! Reads the [parked messages](crate::serving::backlog::parked) of this node's shards, and unparks them as their channels have room.
//!
//! The loop of the [timers](super::timers) drives this, within their rate.

use crate::serving::backlog::parked::ParkedRow;
use crate::serving::backlog::{BacklogEntry, Room, Urgency};
use crate::serving::call::CallPriority;
use crate::serving::identity::{self, EntryRouter};
use crate::serving::metrics;
use crate::serving::region::Region;
use crate::serving::region::timers::{READ_TIMEOUT, READS_IN_FLIGHT, READS_PER_ROUND};
use engine::sending::campaign::CHANNEL_BUSY;
use engine::state::sending::parking::{Lane, Place, ProbeGroup};
use engine::state::sending::wait::WaitReason;
use engine::turn::{Command, Reply};
use futures_util::{StreamExt, stream};
use std::sync::Arc;
use storage::PARKED_OFFSET;
use tokio::time::timeout;

/// A row, and the room that is kept for it until its turn has ended.
pub(super) struct Unparking {
    row: ParkedRow,
    _room: BacklogEntry,
}

impl Region {
    pub(super) async fn read_parked(&self) {
        if !self.may_fire() {
            return;
        }
        let parked = &self.shared.backlog().parked;
        let now = (self.shared.clock)();
        let placement = self.shared.ownership.placement();
        parked.lock().update_ownership(placement.shard_count().get(), |shard| {
            placement.owned_epoch(shard, self.shared.ownership.node())
        });
        self.shared.backlog().expire_results(now);

        let read = |shard: u32| async move {
            let query =
                self.shared.store_for(CallPriority::Bulk).due(shard + PARKED_OFFSET, i64::MAX, usize::MAX);
            match timeout(READ_TIMEOUT, query).await {
                Ok(Ok(rows)) => {
                    for row in rows.iter().filter_map(ParkedRow::from_stored) {
                        parked.lock().add(row, ProbeGroup::Unknown);
                    }
                }
                _ => parked.lock().read_later(shard, now.ms()),
            }
        };
        let shards = std::iter::from_fn(|| parked.lock().take_read(now.ms())).take(READS_PER_ROUND);
        stream::iter(shards).for_each_concurrent(READS_IN_FLIGHT, read).await;
    }

    /// Whether something is parked for a channel that is sending.
    pub(super) fn has_moving_backlog(&self) -> bool {
        let parked = self.shared.backlog().parked.lock();
        parked.has_in_flight()
            || parked
                .first_places()
                .any(|(place, group)| self.find_room(place, group) != Err(WaitReason::GatewayDown))
    }

    pub(super) fn take_parked(&self, now_ms: i64) -> Option<Unparking> {
        let row = self
            .shared
            .backlog()
            .parked
            .lock()
            .take_next(now_ms, |place, group| self.find_room(place, group).ok())?;
        let room = self.shared.backlog().enter(&row.place.channel, row.place.lane);
        Some(Unparking { row, _room: room })
    }

    /// Returns whether the row is finished.
    pub(super) async fn unpark<E: EntryRouter>(
        &self,
        unparking: Unparking,
        new_router: &impl Fn(CallPriority) -> E,
    ) -> bool {
        let row = &unparking.row;
        let priority =
            if row.place.lane == Lane::Marketing { CallPriority::Bulk } else { CallPriority::Interactive };

        let command = Arc::new(Command::Unpark(row.place.clone()));
        let result = identity::call(&new_router(priority), &row.customer, command).await;
        let is_done = result.is_ok_and(|response| matches!(response.reply, Reply::TimerFired { .. }));

        metrics::record_timer(if is_done { CHANNEL_BUSY } else { "failed" });
        self.shared.backlog().parked.lock().record_turn(row, is_done, (self.shared.clock)().ms());
        is_done
    }

    fn find_room(&self, place: &Place, group: &ProbeGroup) -> Result<Room, WaitReason> {
        let backlog = self.shared.backlog();
        backlog.find_room(&place.channel, place.lane, group, Urgency::Backlog, (self.shared.clock)())
    }
}
