//! Sorts more entries than fit into memory. Its temporary files have no names, so they vanish even if the process is killed.

use crate::error::Failure;
use grenad::{MergeFunction, MergerIter, SortAlgorithm, Sorter};
use std::borrow::Cow;
use std::convert::Infallible;
use std::fs::File;

/// Entries are written to a file once they take this much memory.
const BUFFER_BYTES: usize = 256 << 20;
/// So many files are merged into one. Two sorts are open at a time, and macOS allows a process 256 files.
const FILES_MAX: usize = 100;

/// Entries with distinct keys.
pub(super) struct ExternalSort(Sorter<DistinctKeys>);

pub(super) struct SortedEntries(MergerIter<File, DistinctKeys>);

/// A key and its value.
type Entry<'a> = (&'a [u8], &'a [u8]);

struct DistinctKeys;

impl MergeFunction for DistinctKeys {
    type Error = Infallible;

    fn merge<'a>(&self, _: &[u8], values: &[Cow<'a, [u8]>]) -> Result<Cow<'a, [u8]>, Infallible> {
        assert_eq!(values.len(), 1, "every key ends with its row's line");
        Ok(values[0].clone())
    }
}

impl Default for ExternalSort {
    fn default() -> Self {
        let mut builder = Sorter::builder(DistinctKeys);
        builder.dump_threshold(BUFFER_BYTES).max_nb_chunks(FILES_MAX).sort_algorithm(SortAlgorithm::Unstable);
        ExternalSort(builder.build())
    }
}

impl ExternalSort {
    pub fn insert(&mut self, key: &[u8], value: &[u8]) -> Result<(), Failure> {
        self.0.insert(key, value).map_err(|error| failure(&error))
    }

    pub fn into_sorted(self) -> Result<SortedEntries, Failure> {
        self.0.into_stream_merger_iter().map(SortedEntries).map_err(|error| failure(&error))
    }
}

impl SortedEntries {
    pub fn read(&mut self) -> Result<Option<Entry<'_>>, Failure> {
        self.0.next().map_err(|error| failure(&error))
    }
}

fn failure(error: &grenad::Error) -> Failure {
    let dir = std::env::temp_dir();
    Failure::Failed(format!(
        "can't sort the rows in {}: {error}; set TMPDIR to a folder with more room",
        dir.display()
    ))
}
