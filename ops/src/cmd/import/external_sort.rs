//! Sorts more rows than fit into memory. Its temporary files have no names, so they vanish even if the process is killed.

use crate::error::Failure;
use grenad::{MergeFunction, MergerIter, SortAlgorithm, Sorter};
use node_tables::row::{ReadyRow, Row};
use playbook::base::msgpack::{self, Reader};
use std::borrow::Cow;
use std::convert::Infallible;
use std::fs::File;
use std::io;

/// Entries are written to a file once they take this much memory.
const BUFFER_BYTES: usize = 256 << 20;
/// So many files are merged into one. Two sorts are open at a time, and macOS allows a process 256 files.
const FILES_MAX: usize = 100;

/// Brings the rows of each subject together, in their order, so that they share turns and saves. Rejected rows come first.
pub(super) fn by_subject(
    rows: impl Iterator<Item = io::Result<Row>>,
) -> impl Iterator<Item = io::Result<Row>> {
    let mut rows = (0..).zip(rows).fuse();
    let mut unsorted = Some(ExternalSort::default());
    let mut sorted = None;

    let mut next = move || {
        while let Some(sort) = &mut unsorted {
            match rows.next() {
                Some((position, Ok(Row::Ready(row)))) => {
                    sort.insert(&subject_key(&row, position), &encode(&row))?;
                }
                Some((_, other)) => {
                    return other.map(Some).map_err(|error| Failure::Failed(error.to_string()));
                }
                None => sorted = unsorted.take().map(ExternalSort::into_sorted).transpose()?,
            }
        }
        let Some(sorted) = &mut sorted else { return Ok(None) };
        Ok(sorted.read()?.map(|(_, row)| Row::Ready(decode(row))))
    };
    std::iter::from_fn(move || as_read_result(next()))
}

/// Entries with distinct keys.
pub(super) struct ExternalSort(Sorter<DistinctKeys>);

pub(super) struct SortedEntries(MergerIter<File, DistinctKeys>);

/// A key and its value.
type Entry<'a> = (&'a [u8], &'a [u8]);

struct DistinctKeys;

impl MergeFunction for DistinctKeys {
    type Error = Infallible;

    fn merge<'a>(&self, _: &[u8], values: &[Cow<'a, [u8]>]) -> Result<Cow<'a, [u8]>, Infallible> {
        assert_eq!(values.len(), 1, "every key ends with its row's position");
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

/// The subject, a zero and the position. No id contains a control character.
pub(super) fn subject_key(row: &ReadyRow, position: u64) -> Vec<u8> {
    [row.customer.as_str().as_bytes(), &[0], &position.to_be_bytes()].concat()
}

pub(super) fn as_read_result(row: Result<Option<Row>, Failure>) -> Option<io::Result<Row>> {
    row.map_err(|failure| io::Error::other(failure.to_string())).transpose()
}

pub(super) fn encode(ReadyRow { line, customer, json, raw }: &ReadyRow) -> Vec<u8> {
    let mut bytes = msgpack::to_vec(&(line, customer, raw));
    bytes.extend_from_slice(json);
    bytes
}

pub(super) fn decode(bytes: &[u8]) -> ReadyRow {
    let mut reader = Reader::new(bytes);
    let (line, customer, raw) = reader.read().expect("`encode` wrote it");
    ReadyRow { line, customer, json: reader.rest().to_vec(), raw }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_tables::row::{Reject, validated_row};

    #[test]
    fn rows_of_a_subject_meet_in_the_order_in_which_they_came() {
        // Returns are sent after later lines.
        let rows =
            [(1, "b"), (3, "a"), (4, "ab"), (5, ""), (6, "b"), (2, "b"), (7, "a")].map(|(line, subject)| {
                Ok(match subject {
                    "" => Row::Rejected(Reject::new(line, "bad_json", "broken")),
                    _ => validated_row(line, Some(subject), Vec::new()),
                })
            });

        let lines = by_subject(rows.into_iter()).map(|row| match row.expect("sorted") {
            Row::Ready(row) => row.line,
            Row::Rejected(reject) => reject.line,
        });
        assert_eq!(Vec::from_iter(lines), [5, 3, 7, 4, 1, 6, 2]);
    }
}
