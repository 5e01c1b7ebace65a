//! A small cache of large values, bounded by their number, size and age.

use crate::PlaybookFiles;
use compiler::source::Source;
use parking_lot::Mutex;
use playbook::Playbook;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

const CAPACITY: usize = 4;
/// A comparison needs two versions, whatever their size.
const KEPT_MIN: usize = 2;
const SIZE_BYTES_MAX: usize = 64 << 20;
/// A node on which nobody edits or explains for this long frees what that needs.
const IDLE_MAX: Duration = Duration::from_mins(15);
/// As measured on the demo's table.
const COMPILED_OFFER_BYTES: usize = 1_600;
/// Estimated from the sizes of its parts.
const SOURCE_OFFER_BYTES: usize = 3_000;

/// The most recently used come first.
pub(crate) struct Recent<T>(Mutex<VecDeque<Entry<T>>>);

struct Entry<T> {
    value: T,
    size_bytes: usize,
    used_at: Instant,
}

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Recent(Mutex::default())
    }
}

impl<T: Clone> Recent<T> {
    pub fn find(&self, is_wanted: impl Fn(&T) -> bool) -> Option<T> {
        let mut entries = self.0.lock();
        let index = entries.iter().position(|entry| is_wanted(&entry.value))?;
        let entry = entries.remove(index)?;
        Some(entries.push_front_mut(Entry { used_at: Instant::now(), ..entry }).value.clone())
    }

    pub fn insert(&self, value: T, size_bytes: usize, replaces: impl Fn(&T) -> bool) {
        let mut entries = self.0.lock();
        entries.retain(|entry| !replaces(&entry.value));
        entries.push_front(Entry { value, size_bytes, used_at: Instant::now() });

        entries.truncate(CAPACITY);
        while entries.len() > KEPT_MIN
            && entries.iter().map(|entry| entry.size_bytes).sum::<usize>() > SIZE_BYTES_MAX
        {
            entries.pop_back();
        }
    }

    pub fn evict_idle(&self) {
        self.0.lock().retain(|entry| entry.used_at.elapsed() < IDLE_MAX);
    }
}

pub(crate) fn playbook_bytes(playbook: &Playbook) -> usize {
    playbook.offers.len() * COMPILED_OFFER_BYTES
}

pub(crate) fn source_bytes(source: &Source) -> usize {
    source.offers.len() * SOURCE_OFFER_BYTES
}

pub(crate) fn files_bytes(files: &PlaybookFiles) -> usize {
    files.iter().map(|(_, text)| text.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn entries_are_bounded_by_number_size_and_age() {
        let cache = Recent::default();
        let kept = || Vec::from_iter(cache.0.lock().iter().map(|entry| entry.value));

        (1..=5).for_each(|value| cache.insert(value, 1, |_| false));
        assert_eq!(kept(), [5, 4, 3, 2]);
        cache.insert(6, SIZE_BYTES_MAX - 2, |_| false);
        assert_eq!(kept(), [6, 5, 4]);
        cache.insert(7, 2 * SIZE_BYTES_MAX, |_| false);
        assert_eq!(kept(), [7, 6]);

        tokio::time::advance(IDLE_MAX / 2).await;
        assert_eq!(cache.find(|value| *value == 6), Some(6));
        tokio::time::advance(IDLE_MAX / 2).await;
        cache.evict_idle();
        assert_eq!(kept(), [6]);
    }
}
