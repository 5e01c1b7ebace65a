//! A member's durable state: a log of checksummed records, and a small identity file.
//!
//! Each record is one batch, synced before the next is written. A crash can tear only the last, which was never acknowledged. A
//! bad record before a good one is corruption, and the member refuses to start. Record layout, little-endian: payload length
//! (u32), XXH3 of the payload (u64), payload. The payload is a list of kind (u8), length (u32), protobuf bytes.

use protobuf::Message as _;
use raft::eraftpb::{Entry, HardState, Snapshot};
use xxhash_rust::xxh3::xxh3_64;

/// A member's stable storage. Writes are durable on return.
pub trait Disk {
    /// The whole log; empty when there is none.
    fn read_log(&mut self) -> Result<Vec<u8>, DiskError>;

    /// Adds to the log. After a crash on the way, any part of `bytes` may be there.
    fn append_log(&mut self, bytes: &[u8]) -> Result<(), DiskError>;

    /// Replaces the log as a whole: after a crash on the way, it is the old one or the new one.
    fn replace_log(&mut self, bytes: &[u8]) -> Result<(), DiskError>;

    /// The identity record; `None` before the first start.
    fn read_self(&mut self) -> Result<Option<Vec<u8>>, DiskError>;

    /// Replaces the identity record atomically.
    fn replace_self(&mut self, bytes: &[u8]) -> Result<(), DiskError>;
}

/// Why a disk can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskError {
    /// It can't be read or written.
    #[error("{0}")]
    Io(String),
    /// What is there is not what was written.
    #[error("damaged: {0}")]
    Damaged(String),
    /// What is there, or was agreed, is of a newer program than this one.
    #[error("{0}")]
    Newer(String),
}

/// One thing in a record.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum LogItem {
    Hard(HardState),
    Entry(Entry),
    Snapshot(Snapshot),
}

/// A log that was read.
#[derive(Debug)]
pub(super) struct LogContent {
    pub items: Vec<LogItem>,
    /// Whether the last record was cut off.
    pub torn: bool,
}

const HARD: u8 = 1;
const ENTRY: u8 = 2;
const SNAPSHOT: u8 = 3;
const HEAD_BYTES: usize = 12;

/// One record of these items.
pub(super) fn encode(items: &[LogItem]) -> Vec<u8> {
    let mut payload = Vec::new();
    for item in items {
        let (kind, bytes) = match item {
            LogItem::Hard(hard) => (HARD, hard.write_to_bytes()),
            LogItem::Entry(entry) => (ENTRY, entry.write_to_bytes()),
            LogItem::Snapshot(snapshot) => (SNAPSHOT, snapshot.write_to_bytes()),
        };
        let bytes = bytes.expect("messages of our own can be written");
        payload.push(kind);
        payload.extend(length(&bytes));
        payload.extend(bytes);
    }
    let mut record = length(&payload).to_vec();
    record.extend(xxh3_64(&payload).to_le_bytes());
    record.extend(payload);
    record
}

/// All items of a log.
pub(super) fn decode(log: &[u8]) -> Result<LogContent, DiskError> {
    let mut items = Vec::new();
    let mut rest = log;
    while !rest.is_empty() {
        let Some((payload, behind)) = record(rest) else {
            let at = log.len() - rest.len();
            let good_behind = (1..rest.len()).any(|skip| record(&rest[skip..]).is_some());
            return if good_behind {
                Err(DiskError::Damaged(format!(
                    "the Raft log is unreadable at byte {at}, and has more entries after it"
                )))
            } else {
                Ok(LogContent { items, torn: true })
            };
        };
        read_items(payload, &mut items)?;
        rest = behind;
    }
    Ok(LogContent { items, torn: false })
}

/// The first record and what is behind it; `None` when there is no whole and good one.
fn record(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (head, rest) = bytes.split_at_checked(HEAD_BYTES)?;
    let payload_bytes = u32::from_le_bytes(head[..4].try_into().ok()?) as usize;
    let sum = u64::from_le_bytes(head[4..].try_into().ok()?);
    // An empty payload is never written; zeros must not look like one.
    let (payload, behind) = rest.split_at_checked(payload_bytes).filter(|_| payload_bytes > 0)?;
    (xxh3_64(payload) == sum).then_some((payload, behind))
}

fn read_items(mut payload: &[u8], items: &mut Vec<LogItem>) -> Result<(), DiskError> {
    let wrong = |detail: &dyn std::fmt::Display| DiskError::Damaged(format!("a Raft log entry: {detail}"));
    while !payload.is_empty() {
        let (head, rest) = payload.split_at_checked(5).ok_or_else(|| wrong(&"cut off"))?;
        let item_bytes = u32::from_le_bytes([head[1], head[2], head[3], head[4]]) as usize;
        let (bytes, behind) = rest.split_at_checked(item_bytes).ok_or_else(|| wrong(&"cut off"))?;
        let item = match head[0] {
            HARD => HardState::parse_from_bytes(bytes).map(LogItem::Hard),
            ENTRY => Entry::parse_from_bytes(bytes).map(LogItem::Entry),
            SNAPSHOT => Snapshot::parse_from_bytes(bytes).map(LogItem::Snapshot),
            kind => {
                return Err(wrong(&format!("unknown kind {kind}; an older program can't read a newer log")));
            }
        };
        items.push(item.map_err(|error| wrong(&error))?);
        payload = behind;
    }
    Ok(())
}

fn length(bytes: &[u8]) -> [u8; 4] {
    u32::try_from(bytes.len()).expect("a batch is far below 4 GiB").to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn entry(index: u64) -> LogItem {
        LogItem::Entry(Entry {
            index,
            term: 1,
            data: vec![7; index as usize % 50].into(),
            ..Entry::default()
        })
    }

    proptest! {
        #[test]
        fn a_torn_tail_is_cut_off_and_damage_before_it_is_refused(records in 2usize..8, cut in 1usize..60, hit in 0usize..10_000) {
            let whole: Vec<Vec<u8>> = (1..=records as u64).map(|n| encode(&[entry(2 * n), entry(2 * n + 1)])).collect();
            let log: Vec<u8> = whole.concat();
            prop_assert_eq!(decode(&log).expect("whole").items.len(), 2 * records);

            let last = whole[records - 1].len();
            let torn = &log[..log.len() - cut.min(last - 1)];
            let recovered = decode(torn).expect("recovered");
            prop_assert!(recovered.torn);
            prop_assert_eq!(recovered.items.len(), 2 * (records - 1));

            let mut damaged = log.clone();
            let at = hit % (log.len() - last);
            damaged[at] ^= 1 << (hit % 8);
            prop_assert!(decode(&damaged).is_err(), "damage at byte {} of {}", at, log.len());
        }
    }
}
