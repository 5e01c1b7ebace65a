//! A bounded priority queue between async callers and the store's threads.
//!
//! Producers fail when it is full; consumers block when it is empty. A closed queue rejects new items but can be drained, so no
//! queued write is lost.
//!
//! Interactive calls come first. Bulk calls are not starved: they run in small batches beside them, and in large ones otherwise.

use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::VecDeque;
use std::time::Duration;

/// Why nothing was put.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PutError {
    Full,
    Closed,
}

/// Who waits for an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Urgency {
    /// Somebody who wants an answer.
    Awaited,
    /// A load of thousands of items, or nobody.
    Bulk,
}

/// The part of the queue that bulk items may fill, and the part of a group that they get beside awaited ones.
const BULK_PERCENT_MAX: usize = 75;
const BULK_SHARE_MIN: usize = 16;
/// So many groups in a row may leave bulk items out.
const GROUPS_WITHOUT_BULK_MAX: u32 = 8;

pub(super) struct Queue<T> {
    state: Mutex<QueueState<T>>,
    filled: Condvar,
    waiting_max: usize,
}

struct QueueState<T> {
    awaited: VecDeque<T>,
    bulk: VecDeque<T>,
    /// Bulk items that the next group may hold. An awaited item makes it small, because the next one waits for the whole
    /// group before it; every group without one doubles it.
    bulk_max: usize,
    groups_without_bulk: u32,
    closed: bool,
    /// Threads that wait for an item. Waking nobody is a system call as well: under load it would be one for every item.
    takers_asleep: usize,
    /// So many items are waited for by the one taker who lets them gather.
    gathering_to: Option<usize>,
}

impl<T> QueueState<T> {
    fn len(&self) -> usize {
        self.awaited.len() + self.bulk.len()
    }

    fn take_group(&mut self, group_max: usize) -> Vec<T> {
        let is_bulk_due = !self.bulk.is_empty() && self.groups_without_bulk >= GROUPS_WITHOUT_BULK_MAX;
        let awaited = self.awaited.len().min(group_max - usize::from(is_bulk_due));
        let smallest = (group_max / BULK_SHARE_MIN).max(1);
        self.bulk_max = match awaited {
            0 => self.bulk_max.saturating_mul(2).clamp(smallest, group_max),
            _ => smallest,
        };
        let bulk = self.bulk.len().min(group_max - awaited).min(self.bulk_max);
        self.groups_without_bulk = if bulk > 0 { 0 } else { self.groups_without_bulk.saturating_add(1) };
        self.awaited.drain(..awaited).chain(self.bulk.drain(..bulk)).collect()
    }
}

impl<T> Queue<T> {
    pub(super) fn new(waiting_max: usize) -> Queue<T> {
        let state = Mutex::new(QueueState {
            awaited: VecDeque::new(),
            bulk: VecDeque::new(),
            bulk_max: usize::MAX,
            groups_without_bulk: 0,
            closed: false,
            takers_asleep: 0,
            gathering_to: None,
        });
        Queue { state, filled: Condvar::new(), waiting_max }
    }

    pub(super) fn waiting_max(&self) -> usize {
        self.waiting_max
    }

    pub(super) fn put(&self, item: T, urgency: Urgency) -> Result<(), PutError> {
        let mut state = self.state();
        if state.closed {
            return Err(PutError::Closed);
        }
        let bulk_max = (self.waiting_max.saturating_mul(BULK_PERCENT_MAX) / 100).max(1);
        let is_full = state.len() >= self.waiting_max;
        match urgency {
            _ if is_full => return Err(PutError::Full),
            Urgency::Bulk if state.bulk.len() >= bulk_max => return Err(PutError::Full),
            Urgency::Awaited => state.awaited.push_back(item),
            Urgency::Bulk => state.bulk.push_back(item),
        }
        let is_awaited = state.takers_asleep > 0 || state.gathering_to == Some(state.len());
        drop(state);
        if is_awaited {
            self.filled.notify_one();
        }
        Ok(())
    }

    /// Waits for items and takes up to `group_max` of them, awaited ones first and the oldest of each kind first, and how
    /// many are left waiting. `None` when the queue is closed and empty.
    pub(super) fn take(&self, group_max: usize) -> Option<(Vec<T>, usize)> {
        let mut state = self.state();
        while state.len() == 0 {
            if state.closed {
                return None;
            }
            state.takers_asleep += 1;
            self.filled.wait(&mut state);
            state.takers_asleep -= 1;
        }
        let group = state.take_group(group_max);
        Some((group, state.len()))
    }

    pub(super) fn len(&self) -> usize {
        self.state().len()
    }

    /// Waits until so many items are there, at most for `patience`. For a queue with one taker.
    pub(super) fn gather(&self, count: usize, patience: Duration) {
        let mut state = self.state();
        state.gathering_to = Some(count);
        let are_few = |state: &mut QueueState<T>| state.len() < count && !state.closed;
        self.filled.wait_while_for(&mut state, are_few, patience);
        state.gathering_to = None;
    }

    pub(super) fn close(&self) {
        self.state().closed = true;
        self.filled.notify_all();
    }

    /// Closes and lets go of everything waiting: nobody is left to serve it.
    pub(super) fn abandon(&self) {
        self.close();
        let mut state = self.state();
        let abandoned = (std::mem::take(&mut state.awaited), std::mem::take(&mut state.bulk));
        drop(state);
        drop(abandoned);
    }

    /// Nothing that can panic runs under the lock, so a poisoned state is still whole.
    fn state(&self) -> MutexGuard<'_, QueueState<T>> {
        self.state.lock()
    }
}

/// Held by the thread that serves a queue: however the thread ends, nobody is left waiting.
pub(super) struct AbandonAtEnd<'a, T>(pub(super) &'a Queue<T>);

impl<T> Drop for AbandonAtEnd<'_, T> {
    fn drop(&mut self) {
        self.0.abandon();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_refuses_and_a_closed_one_still_hands_out() {
        let queue = Queue::new(2);
        let put = |item| queue.put(item, Urgency::Awaited);
        assert_eq!((put(1), put(2), put(3)), (Ok(()), Ok(()), Err(PutError::Full)));
        assert_eq!(queue.take(1), Some((vec![1], 1)));
        queue.close();
        assert_eq!(put(4), Err(PutError::Closed));
        assert_eq!(queue.take(9), Some((vec![2], 0)));
        assert_eq!(queue.take(9), None);
    }

    #[test]
    fn every_item_finds_a_taker_however_often_all_of_them_fall_asleep() {
        let queue = Queue::new(1_000);
        let taken = std::thread::scope(|scope| {
            let take = || std::iter::from_fn(|| queue.take(3)).map(|(items, _)| items.len()).sum::<usize>();
            let takers: Vec<_> = (0..3).map(|_| scope.spawn(take)).collect();
            for item in 0..2_000 {
                let urgency = if item % 3 == 0 { Urgency::Bulk } else { Urgency::Awaited };
                while queue.put(item, urgency) == Err(PutError::Full) {
                    std::thread::yield_now();
                }
                if item % 7 == 0 {
                    std::thread::yield_now();
                }
            }
            queue.close();
            takers.into_iter().map(|taker| taker.join().expect("it takes")).sum::<usize>()
        });
        assert_eq!(taken, 2_000);
    }

    #[test]
    fn gathering_ends_when_enough_are_there_at_a_close_and_with_its_patience() {
        let check = |patience: Duration, meanwhile: fn(&Queue<i32>), expected: usize| {
            let queue = queue_of(1, 0);
            std::thread::scope(|scope| {
                scope.spawn(|| meanwhile(&queue));
                queue.gather(3, patience);
                assert_eq!(queue.len(), expected);
            });
        };
        let never = Duration::from_secs(3_600);
        check(never, |queue| (1..3).for_each(|item| queue.put(item, Urgency::Bulk).unwrap()), 3);
        check(never, Queue::close, 1);
        check(Duration::from_millis(1), |_| {}, 1);
    }

    /// A queue with awaited items from 0 on, and bulk items from 1,000 on.
    fn queue_of(awaited: i32, bulk: i32) -> Queue<i32> {
        let queue = Queue::new(10_000);
        (1_000..1_000 + bulk).for_each(|item| queue.put(item, Urgency::Bulk).unwrap());
        (0..awaited).for_each(|item| queue.put(item, Urgency::Awaited).unwrap());
        queue
    }

    /// Awaited and bulk items of the next groups.
    fn next_groups(queue: &Queue<i32>, group_max: usize, groups: usize) -> Vec<(usize, usize)> {
        let count = |(group, _): (Vec<i32>, usize)| {
            let awaited = group.iter().filter(|item| **item < 1_000).count();
            (awaited, group.len() - awaited)
        };
        (0..groups).map_while(|_| queue.take(group_max)).map(count).collect()
    }

    #[test]
    fn who_waits_for_an_answer_comes_before_a_load_and_a_load_gets_on() {
        let check = |awaited, bulk, group_max, expected: &[(usize, usize)]| {
            let taken = next_groups(&queue_of(awaited, bulk), group_max, expected.len());
            assert_eq!(taken, expected, "{awaited} awaited, {bulk} of a load, groups of {group_max}");
        };
        check(3, 500, 64, &[(3, 4), (0, 8), (0, 16), (0, 32), (0, 64), (0, 64)]);
        check(0, 500, 64, &[(0, 64), (0, 64)]);
        check(70, 500, 64, &[(64, 0), (6, 4)]);
        let one_by_one = [[(1, 0); 8].as_slice(), &[(0, 1)]].concat();
        check(100, 5, 1, &[one_by_one.as_slice(), &one_by_one].concat());
    }

    #[test]
    fn bulk_calls_cannot_fill_the_queue() {
        let queue = Queue::new(8);
        let put = |urgency| (0..8).take_while(|item| queue.put(*item, urgency).is_ok()).count();
        assert_eq!((put(Urgency::Bulk), put(Urgency::Awaited)), (6, 2));
    }

    #[test]
    fn an_abandoned_queue_holds_nothing() {
        let queue = Queue::new(2);
        queue.put(1, Urgency::Awaited).unwrap();
        queue.put(2, Urgency::Bulk).unwrap();
        queue.abandon();
        assert_eq!(queue.take(9), None);
    }
}
