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
    /// The whole log; empty when there is none. It may end with a failed append, which is not durable.
    fn read_log(&mut self) -> Result<Vec<u8>, DiskError>;

    /// Appends to the log. A crash may leave any part of `bytes` written.
    fn append_log(&mut self, bytes: &[u8]) -> Result<(), DiskError>;

    /// Replaces the whole log atomically.
    fn replace_log(&mut self, bytes: &[u8]) -> Result<(), DiskError>;

    /// The identity record; `None` before the first start.
    fn read_identity(&mut self) -> Result<Option<Vec<u8>>, DiskError>;

    /// Replaces the identity record atomically.
    fn replace_identity(&mut self, bytes: &[u8]) -> Result<(), DiskError>;
}

/// An error of a member's stable storage.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskError {
    #[error("{0}")]
    Io(String),
    /// The stored data is corrupt.
    #[error("damaged: {0}")]
    Damaged(String),
    /// Stored or committed data was written by a newer release.
    #[error("{0}")]
    Newer(String),
}

/// One item of a log record.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum LogItem {
    HardState(HardState),
    Entry(Entry),
    Snapshot(Snapshot),
}

/// A decoded log.
#[derive(Debug)]
pub(super) struct LogContent {
    pub items: Vec<LogItem>,
    /// Whether the last record was cut off.
    pub torn: bool,
}

const HARD_STATE: u8 = 1;
const ENTRY: u8 = 2;
const SNAPSHOT: u8 = 3;
const HEADER_BYTES: usize = 12;

/// Encodes items as one record.
pub(super) fn encode(items: &[LogItem]) -> Vec<u8> {
    let mut payload = Vec::new();
    for item in items {
        let (kind, bytes) = match item {
            LogItem::HardState(hard_state) => (HARD_STATE, hard_state.write_to_bytes()),
            LogItem::Entry(entry) => (ENTRY, entry.write_to_bytes()),
            LogItem::Snapshot(snapshot) => (SNAPSHOT, snapshot.write_to_bytes()),
        };
        let bytes = bytes.expect("Raft log items serialise");
        payload.push(kind);
        payload.extend(length_prefix(&bytes));
        payload.extend(bytes);
    }
    let mut record = length_prefix(&payload).to_vec();
    record.extend(xxh3_64(&payload).to_le_bytes());
    record.extend(payload);
    record
}

/// Decodes a log, tolerating a torn last record.
pub(super) fn decode(log: &[u8]) -> Result<LogContent, DiskError> {
    let mut items = Vec::new();
    let mut rest = log;
    while !rest.is_empty() {
        let Some((payload, remainder)) = split_record(rest) else {
            let at = log.len() - rest.len();
            let has_later_record = (1..rest.len()).any(|skip| split_record(&rest[skip..]).is_some());
            return if has_later_record {
                Err(DiskError::Damaged(format!(
                    "the Raft log is unreadable at byte {at}, and has more entries after it"
                )))
            } else {
                Ok(LogContent { items, torn: true })
            };
        };
        read_items(payload, &mut items)?;
        rest = remainder;
    }
    Ok(LogContent { items, torn: false })
}

/// Splits off the first record's payload. Returns `None` if it is incomplete or fails its checksum.
fn split_record(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (header, rest) = bytes.split_at_checked(HEADER_BYTES)?;
    let payload_bytes = u32::from_le_bytes(header[..4].try_into().ok()?) as usize;
    let checksum = u64::from_le_bytes(header[4..].try_into().ok()?);
    // An empty payload is never written; zeros must not look like one.
    let (payload, remainder) = rest.split_at_checked(payload_bytes).filter(|_| payload_bytes > 0)?;
    (xxh3_64(payload) == checksum).then_some((payload, remainder))
}

fn read_items(mut payload: &[u8], items: &mut Vec<LogItem>) -> Result<(), DiskError> {
    let corrupt = |detail: &dyn std::fmt::Display| DiskError::Damaged(format!("a Raft log entry: {detail}"));
    while !payload.is_empty() {
        let (header, rest) = payload.split_at_checked(5).ok_or_else(|| corrupt(&"cut off"))?;
        let item_bytes = u32::from_le_bytes([header[1], header[2], header[3], header[4]]) as usize;
        let (bytes, remainder) = rest.split_at_checked(item_bytes).ok_or_else(|| corrupt(&"cut off"))?;
        let item = match header[0] {
            HARD_STATE => HardState::parse_from_bytes(bytes).map(LogItem::HardState),
            ENTRY => Entry::parse_from_bytes(bytes).map(LogItem::Entry),
            SNAPSHOT => Snapshot::parse_from_bytes(bytes).map(LogItem::Snapshot),
            kind => {
                return Err(corrupt(&format!(
                    "unknown kind {kind}; an older program can't read a newer log"
                )));
            }
        };
        items.push(item.map_err(|error| corrupt(&error))?);
        payload = remainder;
    }
    Ok(())
}

fn length_prefix(bytes: &[u8]) -> [u8; 4] {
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
        fn a_torn_tail_is_cut_off_and_damage_before_it_is_refused(records in 2usize..8, truncated_bytes in 1usize..60, flip_position in 0usize..10_000) {
            let encoded: Vec<Vec<u8>> = (1..=records as u64).map(|n| encode(&[entry(2 * n), entry(2 * n + 1)])).collect();
            let log: Vec<u8> = encoded.concat();
            prop_assert_eq!(decode(&log).expect("the log is intact").items.len(), 2 * records);

            let last_record_len = encoded[records - 1].len();
            let torn = &log[..log.len() - truncated_bytes.min(last_record_len - 1)];
            let recovered = decode(torn).expect("recovered");
            prop_assert!(recovered.torn);
            prop_assert_eq!(recovered.items.len(), 2 * (records - 1));

            let mut damaged = log.clone();
            let at = flip_position % (log.len() - last_record_len);
            damaged[at] ^= 1 << (flip_position % 8);
            prop_assert!(decode(&damaged).is_err(), "damage at byte {} of {}", at, log.len());
        }
    }
}
