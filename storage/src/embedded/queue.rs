//! A bounded priority queue between async callers and the store's threads.
//!
//! Producers fail when it is full; consumers block when it is empty. A closed queue rejects new items but can be drained, so no
//! queued write is lost.
//!
//! Interactive calls come first. Bulk calls are not starved: they run in small batches beside them, and in large ones otherwise.

use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::{HashSet, VecDeque};
use std::time::Duration;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum PutError {
    Full,
    Closed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallPriority {
    /// A caller is waiting for the response.
    Interactive,
    /// Bulk loads and background work.
    Bulk,
}

/// Bulk items may fill this percentage of the queue. Alongside interactive items they get `1 / BULK_SHARE_DIVISOR` of a group.
const BULK_PERCENT_MAX: usize = 75;
const BULK_SHARE_DIVISOR: usize = 16;
/// The maximum number of consecutive groups that leave all bulk items waiting.
const GROUPS_WITHOUT_BULK_MAX: u32 = 8;
/// Fewer interactive items than this are taken without bulk items, unless the last group left these waiting too.
const SHARED_GROUP_MIN: usize = 4;

/// The queue lengths that end a wait. Either is enough.
#[derive(Clone, Copy, Debug)]
pub(super) struct TargetLen {
    pub all: usize,
    pub interactive: usize,
}

pub(super) struct Queue<T> {
    state: Mutex<QueueState<T>>,
    not_empty: Condvar,
    waiting_max: usize,
}

struct QueueState<T> {
    interactive: VecDeque<T>,
    bulk: VecDeque<T>,
    /// The limit on bulk items in the next group. An interactive item resets it to the minimum, because the next interactive item would
    /// wait for the whole group. Each group without one doubles it.
    bulk_max: usize,
    groups_without_bulk: u32,
    last_interactive_count: usize,
    closed: bool,
    /// Tracked to skip needless notifications, which under load would cost a system call per item.
    blocked_consumers: usize,
    /// What the consumer is waiting for in [`Queue::wait_for_len`].
    target: Option<TargetLen>,
    /// The keys of the items whose callers have stopped waiting since the last group was taken.
    given_up: HashSet<u64>,
}

impl<T> QueueState<T> {
    fn len(&self) -> usize {
        self.interactive.len() + self.bulk.len()
    }

    fn has_reached(&self, target: TargetLen) -> bool {
        self.len() >= target.all || self.interactive.len() >= target.interactive
    }

    fn take_group(&mut self, group_max: usize) -> Vec<T> {
        let is_bulk_due = !self.bulk.is_empty() && self.groups_without_bulk >= GROUPS_WITHOUT_BULK_MAX;
        let interactive = self.interactive.len().min(group_max - usize::from(is_bulk_due));

        let smallest = (group_max / BULK_SHARE_DIVISOR).max(1);
        self.bulk_max = if interactive == 0 {
            self.bulk_max.saturating_mul(2).clamp(smallest, group_max)
        } else {
            smallest
        };
        let goes_alone = (1..SHARED_GROUP_MIN).contains(&interactive) && self.groups_without_bulk == 0;
        let room = if goes_alone { 0 } else { group_max - interactive };
        let bulk = self.bulk.len().min(room).min(self.bulk_max);
        self.groups_without_bulk =
            if bulk > 0 || self.bulk.is_empty() { 0 } else { self.groups_without_bulk.saturating_add(1) };
        self.last_interactive_count = interactive;

        self.interactive.drain(..interactive).chain(self.bulk.drain(..bulk)).collect()
    }
}

impl<T> Queue<T> {
    pub(super) fn new(waiting_max: usize) -> Queue<T> {
        let state = Mutex::new(QueueState {
            interactive: VecDeque::new(),
            bulk: VecDeque::new(),
            bulk_max: usize::MAX,
            groups_without_bulk: 0,
            last_interactive_count: 0,
            closed: false,
            blocked_consumers: 0,
            target: None,
            given_up: HashSet::new(),
        });
        Queue { state, not_empty: Condvar::new(), waiting_max }
    }

    pub(super) fn waiting_max(&self) -> usize {
        self.waiting_max
    }

    pub(super) fn put(&self, item: T, priority: CallPriority) -> Result<(), PutError> {
        let mut state = self.state();
        if state.closed {
            return Err(PutError::Closed);
        }

        let bulk_max = (self.waiting_max.saturating_mul(BULK_PERCENT_MAX) / 100).max(1);
        let is_bulk_full = priority == CallPriority::Bulk && state.bulk.len() >= bulk_max;
        if is_bulk_full || state.len() >= self.waiting_max {
            return Err(PutError::Full);
        }

        match priority {
            CallPriority::Interactive => state.interactive.push_back(item),
            CallPriority::Bulk => state.bulk.push_back(item),
        }

        let should_notify =
            state.blocked_consumers > 0 || state.target.is_some_and(|target| state.has_reached(target));
        drop(state);
        if should_notify {
            self.not_empty.notify_one();
        }
        Ok(())
    }

    /// Blocks until items are available, and takes up to `group_max`: interactive ones first, oldest first within each priority. Also
    /// returns the remaining length. Returns `None` once the queue is closed and empty.
    pub(super) fn take(&self, group_max: usize) -> Option<(Vec<T>, usize)> {
        let mut state = self.state();
        while state.len() == 0 {
            if state.closed {
                return None;
            }
            state.blocked_consumers += 1;
            self.not_empty.wait(&mut state);
            state.blocked_consumers -= 1;
        }

        state.given_up.clear();
        let group = state.take_group(group_max);
        Some((group, state.len()))
    }

    pub(super) fn mark_given_up(&self, key: u64) {
        self.state().given_up.insert(key);
    }

    /// Whether the consumer may still be working on an item with this key that nobody waits for. Requires a single consumer, which skips
    /// such items when it takes them.
    pub(super) fn is_given_up(&self, key: u64) -> bool {
        self.state().given_up.contains(&key)
    }

    pub(super) fn len(&self) -> usize {
        self.state().len()
    }

    /// The interactive items that are queued, and those of the last group.
    pub(super) fn interactive_callers(&self) -> usize {
        let state = self.state();
        state.interactive.len() + state.last_interactive_count
    }

    /// Waits up to `timeout` for the queue to reach a length. Requires a single consumer.
    pub(super) fn wait_for_len(&self, target: TargetLen, timeout: Duration) {
        let mut state = self.state();
        state.target = Some(target);
        let is_below_target = |state: &mut QueueState<T>| !state.has_reached(target) && !state.closed;
        self.not_empty.wait_while_for(&mut state, is_below_target, timeout);
        state.target = None;
    }

    pub(super) fn close(&self) {
        self.state().closed = true;
        self.not_empty.notify_all();
    }

    /// Closes the queue and drops its items, for when no consumer remains.
    pub(super) fn abandon(&self) {
        self.close();
        let mut state = self.state();
        let abandoned = (std::mem::take(&mut state.interactive), std::mem::take(&mut state.bulk));
        drop(state);
        drop(abandoned);
    }

    fn state(&self) -> MutexGuard<'_, QueueState<T>> {
        self.state.lock()
    }
}

/// Abandons the queue when its consumer thread exits or panics, so that no caller hangs.
pub(super) struct AbandonOnDrop<'a, T>(pub(super) &'a Queue<T>);

impl<T> Drop for AbandonOnDrop<'_, T> {
    fn drop(&mut self) {
        self.0.abandon();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_queue_rejects_and_closed_queue_drains() {
        let queue = Queue::new(2);
        let put = |item| queue.put(item, CallPriority::Interactive);
        assert_eq!((put(1), put(2), put(3)), (Ok(()), Ok(()), Err(PutError::Full)));
        assert_eq!(queue.take(1), Some((vec![1], 1)));
        queue.close();
        assert_eq!(put(4), Err(PutError::Closed));
        assert_eq!(queue.take(9), Some((vec![2], 0)));
        assert_eq!(queue.take(9), None);
    }

    #[test]
    fn no_consumer_wakeup_is_lost() {
        let queue = Queue::new(1_000);
        let taken = std::thread::scope(|scope| {
            let take = || std::iter::from_fn(|| queue.take(3)).map(|(items, _)| items.len()).sum::<usize>();
            let consumers: Vec<_> = (0..3).map(|_| scope.spawn(take)).collect();
            for item in 0..2_000 {
                let priority = if item % 3 == 0 { CallPriority::Bulk } else { CallPriority::Interactive };
                while queue.put(item, priority) == Err(PutError::Full) {
                    std::thread::yield_now();
                }
                if item % 7 == 0 {
                    std::thread::yield_now();
                }
            }
            queue.close();
            consumers
                .into_iter()
                .map(|consumer| consumer.join().expect("the consumer should not panic"))
                .sum::<usize>()
        });
        assert_eq!(taken, 2_000);
    }

    #[test]
    fn wait_for_len_ends_on_target_close_or_timeout() {
        let check = |timeout: Duration, concurrent_action: fn(&Queue<i32>), expected: usize| {
            let queue = queue_of(0, 1);
            std::thread::scope(|scope| {
                scope.spawn(|| concurrent_action(&queue));
                queue.wait_for_len(TargetLen { all: 3, interactive: 1 }, timeout);
                assert_eq!(queue.len(), expected);
            });
        };
        let never = Duration::from_secs(3_600);
        check(never, |queue| (1..3).for_each(|item| queue.put(item, CallPriority::Bulk).unwrap()), 3);
        check(never, |queue| queue.put(1, CallPriority::Interactive).unwrap(), 2);
        check(never, Queue::close, 1);
        check(Duration::from_millis(1), |_| {}, 1);
    }

    /// A queue with interactive items numbered from 0, and bulk items numbered from 1,000.
    fn queue_of(interactive: i32, bulk: i32) -> Queue<i32> {
        let queue = Queue::new(10_000);
        (1_000..1_000 + bulk).for_each(|item| queue.put(item, CallPriority::Bulk).unwrap());
        (0..interactive).for_each(|item| queue.put(item, CallPriority::Interactive).unwrap());
        queue
    }

    /// Counts the interactive and bulk items in each of the next groups.
    fn next_groups(queue: &Queue<i32>, group_max: usize, groups: usize) -> Vec<(usize, usize)> {
        let count = |(group, _): (Vec<i32>, usize)| {
            let interactive = group.iter().filter(|item| **item < 1_000).count();
            (interactive, group.len() - interactive)
        };
        (0..groups).map_while(|_| queue.take(group_max)).map(count).collect()
    }

    #[test]
    fn interactive_calls_go_first_without_starving_bulk() {
        let check = |interactive, bulk, group_max, expected: &[(usize, usize)]| {
            let taken = next_groups(&queue_of(interactive, bulk), group_max, expected.len());
            assert_eq!(taken, expected, "{interactive} interactive, {bulk} bulk, groups of {group_max}");
        };
        check(3, 500, 64, &[(3, 0), (0, 8), (0, 16), (0, 32), (0, 64), (0, 64)]);
        check(4, 500, 64, &[(4, 4), (0, 8)]);
        check(65, 500, 64, &[(64, 0), (1, 4)]);
        check(0, 500, 64, &[(0, 64), (0, 64)]);
        check(70, 500, 64, &[(64, 0), (6, 4)]);
        let one_by_one = [[(1, 0); 8].as_slice(), &[(0, 1)]].concat();
        check(100, 5, 1, &[one_by_one.as_slice(), &one_by_one].concat());
    }

    #[test]
    fn bulk_calls_cannot_fill_the_queue() {
        let queue = Queue::new(8);
        let put = |priority| (0..8).take_while(|item| queue.put(*item, priority).is_ok()).count();
        assert_eq!((put(CallPriority::Bulk), put(CallPriority::Interactive)), (6, 2));
    }

    #[test]
    fn an_abandoned_queue_holds_nothing() {
        let queue = Queue::new(2);
        queue.put(1, CallPriority::Interactive).unwrap();
        queue.put(2, CallPriority::Bulk).unwrap();
        queue.abandon();
        assert_eq!(queue.take(9), None);
    }
}
