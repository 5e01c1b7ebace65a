//! A small cache of large values, which evicts the least recently used.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// With a large catalogue, an entry has tens of megabytes.
const CAPACITY: usize = 4;

/// The most recently used come first.
pub(crate) struct Recent<T>(Mutex<VecDeque<(Instant, T)>>);

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Recent(Mutex::default())
    }
}

impl<T: Clone> Recent<T> {
    pub fn find(&self, is_wanted: impl Fn(&T) -> bool) -> Option<T> {
        let mut entries = self.0.lock();
        let index = entries.iter().position(|(_, entry)| is_wanted(entry))?;
        let (_, entry) = entries.remove(index)?;
        entries.push_front((Instant::now(), entry.clone()));
        Some(entry)
    }

    pub fn insert(&self, entry: T, replaces: impl Fn(&T) -> bool) {
        let mut entries = self.0.lock();
        entries.retain(|(_, other)| !replaces(other));
        entries.push_front((Instant::now(), entry));
        entries.truncate(CAPACITY);
    }

    pub fn evict_unused_for(&self, age: Duration) {
        self.0.lock().retain(|(used_at, _)| used_at.elapsed() < age);
    }
}
