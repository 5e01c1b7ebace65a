//! The customers who have parked messages or orders, by channel and lane. Does no I/O.
//!
//! The due index is the source of truth. A shard's rows are read on takeover and then hourly, and turns report new ones. A backlog that
//! is too large for memory remembers the shards of the rows that it left out, and has them read again as it drains.

use super::Room;
use cluster::{Epoch, ShardId};
use engine::state::sending::parking::{Lane, Place, ProbeGroup};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::HOUR_MS;
use playbook::{Name, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use storage::{PARKED_OFFSET, TimerRow};

/// Maximum rows in memory for each backlog, at about 100 bytes each.
const ROWS_MAX: usize = 100_000;
/// The delay after a failed turn or read.
const RETRY_MS: i64 = 5_000;
/// Further failed rows are left to a later read.
const FAILED_MAX: usize = 1_024;
/// A prime above [`ROWS_MAX`], whose multiples visit every row.
const SCATTER: usize = 2_654_435_761;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ParkedRow {
    pub place: Place,
    pub shard: u32,
    pub customer: CustomerId,
}

impl ParkedRow {
    pub fn to_stored(&self) -> TimerRow {
        let Place { channel, lane, until } = &self.place;
        TimerRow {
            shard: self.shard + PARKED_OFFSET,
            at_ms: until.ms(),
            customer: self.customer.to_arc(),
            key: format!("{}/{channel}", lane.as_str()),
        }
    }

    pub fn from_stored(row: &TimerRow) -> Option<ParkedRow> {
        let (lane, channel) = row.key.split_once('/')?;
        let place = Place {
            channel: channel.into(),
            lane: Lane::from_name(lane)?,
            until: Timestamp::from_ms(row.at_ms),
        };
        Some(ParkedRow {
            place,
            shard: row.shard.checked_sub(PARKED_OFFSET)?,
            customer: CustomerId::new(&row.customer)?,
        })
    }
}

#[derive(Debug, Default)]
pub struct ParkedQueue {
    /// By shard; `None` if another node owns it.
    epochs: Vec<Option<Epoch>>,
    /// The shards to read, each with the earliest time for that.
    unread: BTreeMap<u32, i64>,
    /// When all shards were last due for a read, which finds the rows whose removal has failed.
    all_read_at_ms: i64,
    channels: BTreeMap<Name, BTreeMap<Lane, LaneRows>>,
    /// By the time of their retry.
    failed: BTreeSet<(i64, ParkedRow)>,
    /// The row with which each group of retries last probed each channel.
    last_probes: BTreeMap<(Name, ProbeGroup), ParkedRow>,
    /// Rotates the channels, so that none starves.
    taken_count: usize,
    finished_count: usize,
}

#[derive(Debug, Default)]
struct LaneRows {
    /// No group is empty.
    groups: BTreeMap<ProbeGroup, BTreeSet<ParkedRow>>,
    /// The shards with rows that did not fit.
    overflowed: BTreeSet<u32>,
}

/// The rows of one group in one lane.
struct Group<'a> {
    name: &'a ProbeGroup,
    first: &'a ParkedRow,
    rows: &'a BTreeSet<ParkedRow>,
}

impl ParkedQueue {
    /// Has shards with a new epoch read, and drops the rows of lost ones.
    pub fn update_ownership(&mut self, shard_count: u32, owned_epoch: impl Fn(ShardId) -> Option<Epoch>) {
        self.epochs.resize(shard_count as usize, None);

        let mut has_lost = false;
        for (shard, known) in (0..).zip(&mut self.epochs) {
            let epoch = owned_epoch(ShardId(shard));
            if std::mem::replace(known, epoch) != epoch {
                has_lost |= epoch.is_none();
                self.unread.insert(shard, i64::MIN);
            }
        }

        if has_lost {
            for lane in self.channels.values_mut().flat_map(BTreeMap::values_mut) {
                lane.update_groups(|rows| rows.retain(|row| self.epochs[row.shard as usize].is_some()));
            }
        }
    }

    /// The next shard to read. Its rows go to [`ParkedQueue::add`].
    pub fn take_read(&mut self, now_ms: i64) -> Option<u32> {
        if now_ms.abs_diff(self.all_read_at_ms) >= HOUR_MS.unsigned_abs() {
            self.all_read_at_ms = now_ms;
            let owned = (0..).zip(&self.epochs).filter(|(_, epoch)| epoch.is_some());
            self.unread.extend(owned.map(|(shard, _)| (shard, i64::MIN)));
        }

        loop {
            let unread =
                self.unread.iter().find(|(_, at_ms)| is_due(**at_ms, now_ms)).map(|(shard, _)| *shard);
            let shard = unread.or_else(|| {
                let lanes = self.channels.values_mut().flat_map(BTreeMap::values_mut);
                lanes.filter(|lane| lane.len() < ROWS_MAX / 2).find_map(|lane| lane.overflowed.pop_first())
            })?;

            self.unread.remove(&shard);
            if self.epochs[shard as usize].is_some() {
                return Some(shard);
            }
        }
    }

    pub fn read_later(&mut self, shard: u32, now_ms: i64) {
        self.unread.entry(shard).or_insert(now_ms + RETRY_MS);
    }

    /// A row that is in memory keeps its group, unless a turn has reported another.
    pub fn add(&mut self, row: ParkedRow, group: ProbeGroup) {
        if self.epochs.get(row.shard as usize).is_none_or(Option::is_none) {
            return;
        }
        if group != ProbeGroup::Unknown {
            self.remove(&row);
        }

        let lane = self.lane_mut(&row.place);
        if lane.groups.values().any(|rows| rows.contains(&row)) {
            return;
        }
        if lane.len() < ROWS_MAX {
            lane.groups.entry(group).or_default().insert(row);
        } else {
            lane.overflowed.insert(row.shard);
        }
    }

    pub fn remove(&mut self, row: &ParkedRow) {
        self.lane_mut(&row.place).update_groups(|rows| _ = rows.remove(row));
    }

    /// The most urgent lane in which something is parked that has never failed.
    pub fn first_lane(&self, channel: &Name) -> Option<Lane> {
        let first = groups(self.channels.get(channel)?).find(|group| !group.name.has_failed())?;
        Some(first.first.place.lane)
    }

    /// A channel's rows in memory, and the first of their expiries.
    pub fn count(&self, channel: &Name) -> (usize, Option<Timestamp>) {
        let groups = || self.channels.get(channel).into_iter().flat_map(groups);
        (groups().map(|group| group.rows.len()).sum(), groups().map(|group| group.first.place.until).min())
    }

    /// The first place of each group.
    pub fn first_places(&self) -> impl Iterator<Item = (&Place, &ProbeGroup)> {
        self.channels.values().flat_map(groups).map(|group| (&group.first.place, group.name))
    }

    /// Takes the next row of a channel that has room for it. It is in flight until [`ParkedQueue::record_turn`].
    pub fn take_next(
        &mut self,
        now_ms: i64,
        find_room: impl Fn(&Place, &ProbeGroup) -> Option<Room>,
    ) -> Option<ParkedRow> {
        while self.failed.first().is_some_and(|(at_ms, _)| is_due(*at_ms, now_ms)) {
            let (_, row) = self.failed.pop_first()?;
            self.add(row, ProbeGroup::Unknown);
        }

        // Every other time, in a pattern that the rotation of the channels does not share.
        let is_alternate = self.taken_count.count_ones() % 2 == 1;
        let next_group = |lanes| {
            let ready =
                groups(lanes).filter_map(|group| Some((find_room(&group.first.place, group.name)?, group)));
            // Retries are the oldest, but may be slow and in vain, so they get only half of a lane.
            ready.min_by_key(|(room, group)| {
                (*room, group.first.place.lane, is_alternate && group.name.has_failed(), group.first)
            })
        };
        let ready = Vec::from_iter(self.channels.values().filter_map(next_group));
        let (room, group) = &ready[self.taken_count.checked_rem(ready.len())?];

        let row = match room {
            Room::Free => group.first,
            // They return after their probes, so they take turns.
            Room::Probe(_) if group.name.has_failed() => {
                let channel = &group.first.place.channel;
                let key = (Name::clone(channel), group.name.clone());
                let row = next_in_turn(self.channels.get(channel)?, group.name, self.last_probes.get(&key))?;
                self.last_probes.insert(key, row.clone());
                row
            }
            // The rows that are next may all have bad recipients, so a probe takes the newest, or any.
            Room::Probe(_) if is_alternate => group.rows.last()?,
            Room::Probe(_) => {
                group.rows.iter().nth(self.taken_count.wrapping_mul(SCATTER) % group.rows.len())?
            }
        }
        .clone();
        self.taken_count += 1;
        self.remove(&row);
        Some(row)
    }

    pub fn has_in_flight(&self) -> bool {
        self.finished_count < self.taken_count
    }

    pub fn record_turn(&mut self, row: &ParkedRow, is_done: bool, now_ms: i64) {
        self.finished_count += 1;
        if is_done {
            return;
        }

        if self.failed.len() < FAILED_MAX {
            self.failed.insert((now_ms + RETRY_MS, row.clone()));
        } else {
            self.read_later(row.shard, now_ms);
        }
    }

    fn lane_mut(&mut self, place: &Place) -> &mut LaneRows {
        self.channels.entry(Name::clone(&place.channel)).or_default().entry(place.lane).or_default()
    }
}

impl LaneRows {
    fn len(&self) -> usize {
        self.groups.values().map(BTreeSet::len).sum()
    }

    fn update_groups(&mut self, update: impl Fn(&mut BTreeSet<ParkedRow>)) {
        self.groups.values_mut().for_each(update);
        self.groups.retain(|_, rows| !rows.is_empty());
    }
}

/// By lane.
fn groups(lanes: &BTreeMap<Lane, LaneRows>) -> impl Iterator<Item = Group<'_>> {
    let groups = lanes.values().flat_map(|lane| &lane.groups);
    groups.filter_map(|(name, rows)| Some(Group { name, first: rows.first()?, rows }))
}

/// A group's row before the `previous` one, in any lane, or else its last.
fn next_in_turn<'a>(
    lanes: &'a BTreeMap<Lane, LaneRows>,
    name: &ProbeGroup,
    previous: Option<&ParkedRow>,
) -> Option<&'a ParkedRow> {
    let rows = || lanes.values().filter_map(|lane| lane.groups.get(name));
    let earlier = rows().filter_map(|rows| rows.range(..previous?).next_back()).max();
    earlier.or_else(|| rows().filter_map(BTreeSet::last).max())
}

/// A retry that is further away than its delay was planned before the clock was set back.
fn is_due(retry_at_ms: i64, now_ms: i64) -> bool {
    retry_at_ms <= now_ms || retry_at_ms > now_ms + 2 * RETRY_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARDS: u32 = 8;

    fn owned_queue() -> ParkedQueue {
        let mut queue = ParkedQueue::default();
        queue.update_ownership(SHARDS, |_| Some(Epoch(1)));
        queue
    }

    #[allow(clippy::unnecessary_wraps, reason = "it is passed as a callback")]
    fn free(_: &Place, _: &ProbeGroup) -> Option<Room> {
        Some(Room::Free)
    }

    fn row(channel: &str, lane: Lane, number: u32) -> ParkedRow {
        let place = Place { channel: channel.into(), lane, until: Timestamp::from_ms(number.into()) };
        ParkedRow { place, shard: number % SHARDS, customer: CustomerId::new("ann").unwrap() }
    }

    #[test]
    fn rows_leave_by_lane_and_expiry_and_a_failed_one_blocks_nobody() {
        let rows = [(Lane::Regulatory, 9), (Lane::Service, 2), (Lane::Service, 3), (Lane::Marketing, 1)]
            .map(|(lane, number)| row("a/b", lane, number));
        let mut queue = owned_queue();
        for row in rows.iter().rev() {
            queue.add(ParkedRow::from_stored(&row.to_stored()).unwrap(), ProbeGroup::Unknown);
        }

        for row in &rows {
            assert_eq!(queue.take_next(0, free).as_ref(), Some(row));
            queue.record_turn(row, false, 0);
        }
        assert_eq!(queue.take_next(RETRY_MS, free).as_ref(), Some(&rows[0]));

        queue.update_ownership(SHARDS, |_| None);
        assert_eq!((queue.take_next(RETRY_MS, free), queue.take_read(RETRY_MS)), (None, None));
    }

    #[test]
    fn retries_share_their_lane_and_probes_reach_every_row() {
        let filled = || {
            let mut queue = owned_queue();
            for number in 0..200 {
                let group = if number < 100 { ProbeGroup::InDoubt } else { ProbeGroup::Orders };
                queue.add(row("sms", Lane::Service, number), group);
                queue.add(row("sms", Lane::Service, number), ProbeGroup::Unknown);
            }
            queue
        };
        let take = |mut queue: ParkedQueue, room: &dyn Fn(&Place, &ProbeGroup) -> Option<Room>| {
            Vec::from_iter((0..32).map(|_| queue.take_next(0, room).unwrap().place.until.ms()))
        };

        assert_eq!(take(filled(), &free).iter().filter(|number| **number < 100).count(), 16);

        let due_at = |group: &ProbeGroup| Timestamp::from_ms(group.has_failed().into());
        let probes = take(filled(), &|_, group| Some(Room::Probe(due_at(group))));
        assert!(probes.iter().all(|number| *number >= 100), "{probes:?}");
        assert!(
            probes[..2].contains(&199) && probes.iter().any(|number| (130..170).contains(number)),
            "{probes:?}"
        );
    }

    #[test]
    fn the_retries_of_all_lanes_take_turns_at_probing() {
        let mut queue = owned_queue();
        for (lane, number) in [(Lane::Service, 1), (Lane::Service, 2), (Lane::Marketing, 3)] {
            queue.add(row("sms", lane, number), ProbeGroup::Failed);
        }

        let probes = [(); 6].map(|()| {
            let row = queue.take_next(0, |_, _| Some(Room::Probe(Timestamp::MIN))).unwrap();
            queue.add(row.clone(), ProbeGroup::Failed);
            row.place.until.ms()
        });
        assert_eq!(probes, [3, 2, 1, 3, 2, 1]);
    }

    #[test]
    fn shards_are_read_again_every_hour() {
        let mut queue = owned_queue();
        let mut count_reads = |now_ms| std::iter::from_fn(|| queue.take_read(now_ms)).count() as u32;
        assert_eq!([0, HOUR_MS - 1, HOUR_MS, HOUR_MS + 1].map(&mut count_reads), [SHARDS, 0, SHARDS, 0]);
    }

    #[test]
    fn a_backlog_larger_than_memory_drains_whole_and_hides_no_other_channel() {
        let mut stored = BTreeSet::from_iter(0..(ROWS_MAX + ROWS_MAX / 4) as u32);
        let mut queue = owned_queue();
        let mut read_count = 0;
        let mut read = |queue: &mut ParkedQueue, stored: &BTreeSet<u32>| {
            while let Some(shard) = queue.take_read(0) {
                read_count += 1;
                let numbers = stored.iter().filter(|number| *number % SHARDS == shard);
                numbers.for_each(|number| queue.add(row("sms", Lane::Service, *number), ProbeGroup::Unknown));
            }
        };

        read(&mut queue, &stored);
        queue.add(row("push", Lane::Marketing, 1), ProbeGroup::Orders);
        assert!(queue.take_next(0, |place, _| (*place.channel == *"push").then_some(Room::Free)).is_some());

        while let Some(row) = queue.take_next(0, free) {
            assert!(stored.remove(&(row.place.until.ms() as u32)));
            read(&mut queue, &stored);
        }
        assert_eq!((stored.len(), read_count), (0, SHARDS + 2));
    }
}
