//! An immutable, content-addressed snapshot of the outcome counts.
//!
//! Counts change with every response, but decisions must be replayable. So a decision reads a snapshot and logs its id.

use crate::OutcomeCounts;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use sha2::{Digest, Sha256};

/// An immutable snapshot of the counts. Equal counts have the same id on every node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutcomeCountsTable {
    id: Name,
    counts: OutcomeCounts,
    bytes: Vec<u8>,
}

impl OutcomeCountsTable {
    pub fn freeze(counts: OutcomeCounts) -> OutcomeCountsTable {
        let bytes = counts.encode();
        OutcomeCountsTable { id: content_id(&bytes), counts, bytes }
    }

    /// Decodes a table and verifies its content hash.
    ///
    /// # Errors
    /// [`Unreadable`] if it is corrupt, has another id, or is of a newer version.
    pub fn read(expected_id: &str, bytes: &[u8]) -> Result<OutcomeCountsTable, Unreadable> {
        let actual_id = content_id(bytes);
        if *actual_id != *expected_id {
            return Err(Unreadable::new(
                "evidence table",
                format!("expected {expected_id}, found {actual_id}"),
            ));
        }
        Ok(OutcomeCountsTable { id: actual_id, counts: OutcomeCounts::decode(bytes)?, bytes: bytes.to_vec() })
    }

    /// SHA-256 of the bytes, hexadecimal.
    pub fn id(&self) -> &Name {
        &self.id
    }

    pub fn counts(&self) -> &OutcomeCounts {
        &self.counts
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// The id by which decisions refer to a table: the hexadecimal SHA-256 of its bytes.
pub fn content_id(bytes: &[u8]) -> Name {
    hex::encode(Sha256::digest(bytes)).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::impressions::Impression;
    use crate::{OutcomeChange, Outcomes};

    fn counts(shown: i64) -> OutcomeCounts {
        let mut counts = OutcomeCounts::default();
        counts.add(&OutcomeChange {
            offer: "data-xl".into(),
            channel: "app".into(),
            outcomes: Outcomes::new(shown, 0, 1),
            impression: Impression::default(),
            is_repeat: false,
        });
        counts
    }

    #[test]
    fn a_table_id_is_its_content_hash() {
        let table = OutcomeCountsTable::freeze(counts(5));
        assert_eq!(table, OutcomeCountsTable::freeze(counts(5)));
        assert_ne!(table.id(), OutcomeCountsTable::freeze(counts(6)).id());
        assert_eq!(OutcomeCountsTable::read(table.id(), table.bytes()), Ok(table.clone()));
    }

    #[test]
    fn a_table_with_the_wrong_id_is_rejected() {
        let first = OutcomeCountsTable::freeze(counts(5));
        let second = OutcomeCountsTable::freeze(counts(6));
        assert!(OutcomeCountsTable::read(first.id(), second.bytes()).is_err());
        let mut damaged = first.bytes().to_vec();
        *damaged.last_mut().expect("bytes") ^= 1;
        assert!(OutcomeCountsTable::read(first.id(), &damaged).is_err());
    }
}
