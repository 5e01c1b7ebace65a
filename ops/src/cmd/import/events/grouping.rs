//! Reorders rows so that each customer's events follow one another, and share their turns and saves.
//!
//! Rows are sorted by subject, so that each subject is resolved once, and then by customer and line. They are sent in waves, of which
//! each is complete before the next begins. A node orders the events of one subject only, and retires ids after a request's other events.
//! So a customer's next wave begins at another subject, after a retirement, and with each part. Most customers need only the first.

use crate::client::Client;
use crate::cmd::import::external_sort::{
    ExternalSort, SortedEntries, as_read_result, decode, encode, subject_key,
};
use crate::cmd::import::send::SendPart;
use crate::error::Failure;
use node_api::import_parts::{LIST_LEN_MAX, SubjectGroupsAnswer, SubjectsBody};
use node_ingest::events::RETIRED_EVENT;
use node_tables::row::{ReadyRow, Row};

/// The rows that wait in memory for the groups of their subjects.
const WAITING_BYTES_MAX: usize = 16 << 20;

#[derive(Default)]
pub(super) struct RowsBySubject(ExternalSort);

/// Rows by customer, and then by line.
pub(super) struct GroupedRows {
    rows: SortedEntries,
    pub events_per_subject_max: u64,
}

/// Rows whose subjects have yet to be resolved.
#[derive(Default)]
struct WaitingRows {
    subjects: Vec<String>,
    /// The index of each row's subject, its line, and its encoding.
    rows: Vec<(usize, [u8; 8], Vec<u8>)>,
    size_bytes: usize,
}

/// A part, and a wave within it.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Wave {
    part: u32,
    number: u32,
}

/// Where one customer's rows have got to.
#[derive(Default)]
struct CustomerWaves {
    group: Vec<u8>,
    count: u32,
    wave: Wave,
    /// The subject that may continue the wave.
    subject: Option<String>,
}

impl RowsBySubject {
    pub fn add(&mut self, row: &ReadyRow) -> Result<(), Failure> {
        self.0.insert(&subject_key(row, row.line), &encode(row))
    }

    pub fn group(self, client: &Client) -> Result<GroupedRows, Failure> {
        let mut by_subject = self.0.into_sorted()?;
        let mut by_customer = ExternalSort::default();
        let mut waiting = WaitingRows::default();
        let (mut last_subject, mut count, mut events_per_subject_max) = (Vec::new(), 0, 0);

        while let Some((key, row)) = by_subject.read()? {
            let Some(([subject @ .., 0], line)) = key.split_last_chunk() else {
                unreachable!("`subject_key` made it")
            };
            if subject != last_subject {
                (last_subject, count) = (subject.to_vec(), 0);
            }
            count += 1;
            events_per_subject_max = count.max(events_per_subject_max);

            waiting.add(subject, *line, row);
            if waiting.subjects.len() == LIST_LEN_MAX || waiting.size_bytes >= WAITING_BYTES_MAX {
                std::mem::take(&mut waiting).resolve(client, &mut by_customer)?;
            }
        }
        waiting.resolve(client, &mut by_customer)?;
        Ok(GroupedRows { rows: by_customer.into_sorted()?, events_per_subject_max })
    }
}

impl WaitingRows {
    fn add(&mut self, subject: &[u8], line: [u8; 8], row: &[u8]) {
        if self.subjects.last().is_none_or(|last| last.as_bytes() != subject) {
            self.subjects.push(String::from_utf8_lossy(subject).into_owned());
        }
        self.rows.push((self.subjects.len() - 1, line, row.to_vec()));
        self.size_bytes += row.len();
    }

    fn resolve(self, client: &Client, by_customer: &mut ExternalSort) -> Result<(), Failure> {
        if self.rows.is_empty() {
            return Ok(());
        }
        let body = SubjectsBody { subjects: self.subjects };
        let answer = client.post::<SubjectGroupsAnswer>("/v1/imports/events/groups", &body)?;

        for (subject_ix, line, row) in self.rows {
            let group = answer
                .groups
                .get(subject_ix)
                .ok_or_else(|| Failure::Failed("the node left out a subject".to_owned()))?;
            by_customer.insert([group.to_be_bytes(), line].as_flattened(), &row)?;
        }
        Ok(())
    }
}

impl GroupedRows {
    /// Sends the parts from `first_part` on, and calls `begin` before each later one.
    pub fn send(
        mut self,
        part_events_max: u32,
        first_part: u32,
        begin: impl Fn(u32) -> Result<(), Failure>,
        send: &mut SendPart<'_>,
    ) -> Result<(), Failure> {
        let mut current = Wave { part: first_part, number: 0 };
        let mut later = ExternalSort::default();
        let mut customer = CustomerWaves::default();
        let mut next_of_first_wave = || {
            while let Some((key, encoded)) = self.rows.read()? {
                let row = decode(encoded);
                let wave = customer.add(&key[..size_of::<u64>()], &row, part_events_max);
                if wave == current {
                    return Ok(Some(Row::Ready(row)));
                }
                if wave > current {
                    later.insert(
                        &[&wave.part.to_be_bytes(), &wave.number.to_be_bytes(), key].concat(),
                        encoded,
                    )?;
                }
            }
            Ok(None)
        };
        send(&mut std::iter::from_fn(|| as_read_result(next_of_first_wave())))?;

        let mut later = later.into_sorted()?;
        let mut read_later =
            || later.read().map(|entry| entry.map(|(key, row)| (Wave::from_key(key), decode(row))));
        let mut ahead = read_later()?;
        while let Some((wave, _)) = ahead {
            if wave.part != current.part {
                begin(wave.part)?;
            }
            current = wave;

            let mut next_of_wave = || {
                let Some((_, row)) = ahead.take_if(|(wave, _)| *wave == current) else { return Ok(None) };
                ahead = read_later()?;
                Ok(Some(Row::Ready(row)))
            };
            send(&mut std::iter::from_fn(|| as_read_result(next_of_wave())))?;
        }
        Ok(())
    }
}

impl CustomerWaves {
    /// The wave of the next row.
    fn add(&mut self, group: &[u8], row: &ReadyRow, part_events_max: u32) -> Wave {
        if group != self.group {
            *self = CustomerWaves { group: group.to_vec(), ..CustomerWaves::default() };
        }

        let subject = row.customer.as_str();
        let is_same_subject = self.subject.as_deref() == Some(subject);
        if self.count.is_multiple_of(part_events_max) {
            self.wave = Wave { part: self.count / part_events_max, number: 0 };
        } else if !is_same_subject {
            self.wave.number += 1;
        }
        self.count += 1;

        if std::str::from_utf8(&row.json).is_ok_and(|json| json.contains(RETIRED_EVENT)) {
            self.subject = None;
        } else if !is_same_subject {
            self.subject = Some(subject.to_owned());
        }
        self.wave
    }
}

impl Wave {
    fn from_key(key: &[u8]) -> Wave {
        let [part, number, ..] = key.as_chunks().0 else { unreachable!("`send` made the key") };
        Wave { part: u32::from_be_bytes(*part), number: u32::from_be_bytes(*number) }
    }
}
