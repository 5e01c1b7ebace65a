//! A customer's cells: a full snapshot and a ring of later deltas.
//!
//! Each cell holds its write timestamp, its revision, and a checksum over these and the resulting snapshot. A delta applies only
//! if it is newer than the snapshot, has the same epoch and has the next revision. Anything else in the ring is stale.

use super::write_timestamp::WriteTimestamp;
use crate::{StoreError, StoredCustomer, delta};
use std::sync::Arc;

/// The maximum number of revisions between full snapshots. This keeps a read to one row, and limits the effect of a lost delta to 15 turns.
pub(super) const SNAPSHOT_EVERY: u64 = 16;

/// The format version of snapshot and delta cells.
const VERSION: u8 = 1;
const HEADER_BYTES: usize = 1 + 8 + 8 + 4;

pub(super) fn encode_snapshot(timestamp: WriteTimestamp, revision: u64, snapshot: &[u8]) -> Vec<u8> {
    encode_cell(timestamp, revision, snapshot, snapshot)
}

/// Encodes a delta cell, and returns it with its ring slot. Returns `None` if a full snapshot is needed: for every sixteenth revision, or
/// if the delta exceeds half the snapshot's size.
pub(super) fn encode_delta(
    timestamp: WriteTimestamp,
    revision: u64,
    before: &[u8],
    after: &[u8],
) -> Option<(usize, Vec<u8>)> {
    let slot = slot_of(revision)?;
    let change = delta::diff_within(before, after, after.len() / 2)?;
    Some((slot, encode_cell(timestamp, revision, after, &change)))
}

/// Returns a revision's zero-based ring slot, or `None` if it is always written as a full snapshot.
fn slot_of(revision: u64) -> Option<usize> {
    ((revision % SNAPSHOT_EVERY) as usize).checked_sub(1)
}

/// Rebuilds a customer from its cells, and returns it with the timestamp of its last write. `changes` are the ring slots in order.
///
/// Errors: [`Corrupt`](StoreError::Corrupt) if a cell is damaged, missing or in a newer format.
pub(super) fn assemble(
    state: &[u8],
    deltas: &[Option<&[u8]>],
) -> Result<(StoredCustomer, WriteTimestamp), StoreError> {
    let base = Cell::parse(state)?;
    base.verify(base.body)?;
    let follows =
        |cell: &Cell<'_>| cell.timestamp > base.timestamp && cell.timestamp.fence() == base.timestamp.fence();
    let mut snapshot: Option<Vec<u8>> = None;
    let mut timestamp = base.timestamp;
    let mut revision = base.revision;
    let mut last = revision;
    for slot in deltas.iter().flatten() {
        let cell = Cell::parse(slot)?;
        last = if follows(&cell) { last.max(cell.revision) } else { last };
    }
    while revision < last {
        let next = slot_of(revision + 1).and_then(|slot| *deltas.get(slot)?);
        let next = next.map(Cell::parse).transpose()?;
        let Some(next) = next.filter(|next| follows(next) && next.revision == revision + 1) else {
            return Err(corrupt(&format!("the change of revision {} is missing", revision + 1)));
        };
        let after = next.apply_to(snapshot.as_deref().unwrap_or(base.body))?;
        // Damage to an earlier delta either shows in the last state, or has been overwritten.
        if next.revision == last {
            next.verify(&after)?;
        }
        snapshot = Some(after);
        (timestamp, revision) = (next.timestamp, next.revision);
    }
    let snapshot: Arc<[u8]> = snapshot.map_or_else(|| Arc::from(base.body), Arc::from);
    let sequence = Some(timestamp.sequence());
    Ok((StoredCustomer { fence: timestamp.fence(), revision, snapshot, sequence }, timestamp))
}

/// Returns the customer's state before the first missing delta. Returns `None` if the ring has wrapped since the snapshot, because deltas
/// of any age may then have been overwritten.
pub(super) fn roll_back(state: &[u8], deltas: &[Option<&[u8]>]) -> Option<(StoredCustomer, WriteTimestamp)> {
    let base = Cell::parse(state).ok()?;
    for slot in deltas.iter().flatten() {
        let cell = Cell::parse(slot).ok()?;
        if cell.timestamp > base.timestamp && cell.revision / SNAPSHOT_EVERY != base.revision / SNAPSHOT_EVERY
        {
            return None;
        }
    }
    (0..deltas.len()).rev().find_map(|slot_count| assemble(state, &deltas[..slot_count]).ok())
}

struct Cell<'a> {
    timestamp: WriteTimestamp,
    revision: u64,
    checksum: u32,
    body: &'a [u8],
}

impl<'a> Cell<'a> {
    fn parse(bytes: &'a [u8]) -> Result<Cell<'a>, StoreError> {
        let (header, body) =
            bytes.split_at_checked(HEADER_BYTES).ok_or_else(|| corrupt("a cell is truncated"))?;
        if header[0] != VERSION {
            return Err(corrupt(&format!(
                "a cell has format version {}, this program knows {VERSION}",
                header[0]
            )));
        }
        let read_u64 = |at: usize| {
            header[at..at + 8].iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
        };
        let checksum = header[17..].iter().rev().fold(0, |number, byte| number << 8 | u32::from(*byte));
        Ok(Cell { timestamp: WriteTimestamp(read_u64(1)), revision: read_u64(9), checksum, body })
    }

    fn apply_to(&self, before: &[u8]) -> Result<Vec<u8>, StoreError> {
        delta::apply(before, self.body).ok_or_else(|| self.corruption_error())
    }

    fn verify(&self, snapshot: &[u8]) -> Result<(), StoreError> {
        if checksum(self.timestamp, self.revision, snapshot) == self.checksum {
            Ok(())
        } else {
            Err(self.corruption_error())
        }
    }

    fn corruption_error(&self) -> StoreError {
        corrupt(&format!("the cell of revision {} is damaged", self.revision))
    }
}

/// Encodes a cell containing `body`. The checksum covers the resulting `snapshot`.
fn encode_cell(timestamp: WriteTimestamp, revision: u64, snapshot: &[u8], body: &[u8]) -> Vec<u8> {
    let mut cell = Vec::with_capacity(HEADER_BYTES + body.len());
    cell.push(VERSION);
    cell.extend_from_slice(&timestamp.0.to_le_bytes());
    cell.extend_from_slice(&revision.to_le_bytes());
    cell.extend_from_slice(&checksum(timestamp, revision, snapshot).to_le_bytes());
    cell.extend_from_slice(body);
    cell
}

fn checksum(timestamp: WriteTimestamp, revision: u64, snapshot: &[u8]) -> u32 {
    xxhash_rust::xxh3::xxh3_64_with_seed(snapshot, timestamp.0 ^ revision.rotate_left(32)) as u32
}

fn corrupt(message: &str) -> StoreError {
    StoreError::Corrupt(message.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Fence;

    fn timestamp(epoch: u64, sequence: u64) -> WriteTimestamp {
        WriteTimestamp((epoch << 30) | sequence)
    }

    fn snapshot(revision: u64) -> Vec<u8> {
        (0..1000_u64).map(|at| if at == 13 * revision % 1000 { 255 } else { at as u8 }).collect()
    }

    /// Returns the stored cells after saving revisions 1 to `last` in one epoch.
    fn cells_after_saves(epoch: u64, last: u64) -> (Vec<u8>, Vec<Option<Vec<u8>>>) {
        let mut state = Vec::new();
        let mut slots = vec![None; 15];
        for revision in 1..=last {
            let now = timestamp(epoch, revision);
            match encode_delta(now, revision, &snapshot(revision - 1), &snapshot(revision))
                .filter(|_| revision > 1)
            {
                Some((slot, cell)) => slots[slot] = Some(cell),
                None => state = encode_snapshot(now, revision, &snapshot(revision)),
            }
        }
        (state, slots)
    }

    fn read(state: &[u8], slots: &[Option<Vec<u8>>]) -> Result<(StoredCustomer, WriteTimestamp), StoreError> {
        assemble(state, &slots.iter().map(Option::as_deref).collect::<Vec<_>>())
    }

    #[track_caller]
    fn check_read(state: &[u8], slots: &[Option<Vec<u8>>], epoch: u64, revision: u64) {
        let (stored, _) = read(state, slots).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!((stored.fence, stored.revision), (Fence(epoch), revision));
        assert_eq!(*stored.snapshot, *snapshot(revision));
    }

    #[test]
    fn missing_delta_is_rolled_back_unless_the_ring_has_wrapped() {
        let revision = |state: &[u8], slots: &[Option<Vec<u8>>]| {
            let slots: Vec<_> = slots.iter().map(Option::as_deref).collect();
            assert!(assemble(state, &slots).is_err());
            roll_back(state, &slots).map(|(stored, _)| stored.revision)
        };
        let (state, mut slots) = cells_after_saves(1, 25);
        slots[4] = None;
        assert_eq!(revision(&state, &slots), Some(20));
        assert_eq!(revision(&state, &cells_after_saves(1, 34).1), None);
    }

    #[test]
    fn every_revision_is_read_back_over_three_rounds_of_the_ring() {
        for last in 1..50 {
            let (state, slots) = cells_after_saves(3, last);
            check_read(&state, &slots, 3, last);
        }
    }

    #[test]
    fn stale_ring_slots_are_ignored() {
        let (_, mut slots) = cells_after_saves(3, 15);
        let state = encode_snapshot(timestamp(3, 20), 16, &snapshot(16));
        check_read(&state, &slots, 3, 16);
        let state = encode_snapshot(timestamp(4, 1), 12, &snapshot(12));
        check_read(&state, &slots, 4, 12);
        // A former owner's delta for the next revision arrives late.
        slots[12] = encode_delta(timestamp(3, 99), 13, &snapshot(12), &snapshot(13)).map(|(_, cell)| cell);
        check_read(&state, &slots, 4, 12);
    }

    #[test]
    fn gaps_and_corruption_are_reported_and_never_served() {
        let (state, slots) = cells_after_saves(3, 9);
        for slot in 1..8 {
            let mut with_gap = slots.clone();
            with_gap[slot] = None;
            assert!(matches!(read(&state, &with_gap), Err(StoreError::Corrupt(_))), "without slot {slot}");
        }
        for at in 0..slots[4].as_ref().map_or(0, Vec::len) {
            let mut damaged = slots.clone();
            damaged[4].as_mut().unwrap_or_else(|| panic!("the slot should hold a delta"))[at] ^= 0x40;
            match read(&state, &damaged) {
                Ok(customer) => assert_eq!(Some(customer), read(&state, &slots).ok(), "byte {at}"),
                Err(error) => assert!(matches!(error, StoreError::Corrupt(_)), "byte {at}"),
            }
        }
        assert!(matches!(read(&[], &slots), Err(StoreError::Corrupt(_))));
        assert!(
            matches!(read(&[9; 40], &slots), Err(StoreError::Corrupt(text)) if text.contains("format version 9"))
        );
    }

    #[test]
    fn large_delta_or_sixteenth_revision_needs_a_full_snapshot() {
        assert!(encode_delta(timestamp(1, 2), 2, &[1; 100], &snapshot(5)).is_none());
        assert!(encode_delta(timestamp(1, 2), 32, &snapshot(1), &snapshot(2)).is_none());
    }
}
