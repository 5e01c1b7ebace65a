//! An immutable, content-addressed snapshot of the outcome counts.
//!
//! Counts change with every response, but decisions must be replayable. So a decision reads a snapshot and logs its id.

use crate::OutcomeCounts;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use sha2::{Digest, Sha256};

/// Counts, frozen. The same counts have the same id on every node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EvidenceTable {
    id: Name,
    counts: OutcomeCounts,
    bytes: Vec<u8>,
}

impl EvidenceTable {
    pub fn freeze(counts: OutcomeCounts) -> EvidenceTable {
        let bytes = counts.encode();
        EvidenceTable { id: content_id(&bytes), counts, bytes }
    }

    /// Reads a table and checks that it is the one its id says.
    ///
    /// # Errors
    /// [`Unreadable`] when it is damaged, another one, or of a newer version.
    pub fn read(wanted: &str, bytes: &[u8]) -> Result<EvidenceTable, Unreadable> {
        let found = content_id(bytes);
        if *found != *wanted {
            return Err(Unreadable::new(
                "evidence table",
                format!("{wanted} was asked for, this is {found}"),
            ));
        }
        Ok(EvidenceTable { id: found, counts: OutcomeCounts::decode(bytes)?, bytes: bytes.to_vec() })
    }

    /// SHA-256 of the bytes, hexadecimal.
    pub fn id(&self) -> &Name {
        &self.id
    }

    /// What is counted.
    pub fn counts(&self) -> &OutcomeCounts {
        &self.counts
    }

    /// The table's bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// SHA-256 of a table's bytes, hexadecimal: what decisions name it by.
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
        });
        counts
    }

    #[test]
    fn a_table_is_named_by_what_it_says() {
        let table = EvidenceTable::freeze(counts(5));
        assert_eq!(table, EvidenceTable::freeze(counts(5)));
        assert_ne!(table.id(), EvidenceTable::freeze(counts(6)).id());
        assert_eq!(EvidenceTable::read(table.id(), table.bytes()), Ok(table.clone()));
    }

    #[test]
    fn a_table_under_another_name_is_refused() {
        let (one, two) = (EvidenceTable::freeze(counts(5)), EvidenceTable::freeze(counts(6)));
        assert!(EvidenceTable::read(one.id(), two.bytes()).is_err());
        let mut damaged = one.bytes().to_vec();
        *damaged.last_mut().expect("bytes") ^= 1;
        assert!(EvidenceTable::read(one.id(), &damaged).is_err());
    }
}
