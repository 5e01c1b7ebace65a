//! The fence and revision checks of stores that use compare-and-set, as pure functions.

use crate::{Fence, StoreError};

/// A customer's stored version before a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoredVersion {
    /// The store has no trace of the customer.
    Absent,
    /// Erased under this fence.
    Erased(Fence),
    Customer {
        fence: Fence,
        revision: u64,
    },
}

impl StoredVersion {
    fn fence(self) -> Fence {
        match self {
            StoredVersion::Absent => Fence(0),
            StoredVersion::Erased(fence) | StoredVersion::Customer { fence, .. } => fence,
        }
    }

    fn revision(self) -> u64 {
        match self {
            StoredVersion::Absent | StoredVersion::Erased(_) => 0,
            StoredVersion::Customer { revision, .. } => revision,
        }
    }
}

/// A save must directly follow the stored revision.
pub(crate) fn validate_save(
    stored: StoredVersion,
    writer_fence: Fence,
    revision: u64,
) -> Result<(), StoreError> {
    validate_fence(stored.fence(), writer_fence)?;
    let Some(expected) = revision.checked_sub(1) else {
        return Err(StoreError::Unavailable("a save makes revision 1 or a later one, never 0".into()));
    };
    validate_revision(stored, expected)
}

/// A restore requires that the customer is absent or already at `revision`.
pub(crate) fn validate_restore(
    stored: StoredVersion,
    writer_fence: Fence,
    revision: u64,
) -> Result<(), StoreError> {
    validate_fence(stored.fence(), writer_fence)?;
    if stored.revision() == revision { Ok(()) } else { validate_revision(stored, 0) }
}

/// An erasure must match the stored revision, unless the customer is absent.
pub(crate) fn validate_erase(
    stored: StoredVersion,
    writer_fence: Fence,
    revision: u64,
) -> Result<(), StoreError> {
    validate_fence(stored.fence(), writer_fence)?;
    match stored {
        StoredVersion::Absent | StoredVersion::Erased(_) => Ok(()),
        StoredVersion::Customer { .. } => validate_revision(stored, revision),
    }
}

/// Rejects a fence older than the stored one.
pub(crate) fn validate_fence(stored: Fence, writer_fence: Fence) -> Result<(), StoreError> {
    if writer_fence < stored { Err(StoreError::Fenced { stored, ours: writer_fence }) } else { Ok(()) }
}

/// Appending an activation requires that exactly `expected` are stored.
pub(crate) fn validate_activation(stored: u64, expected: u64) -> Result<(), StoreError> {
    if stored == expected { Ok(()) } else { Err(StoreError::Conflict { stored, expected }) }
}

/// A document's new version must directly follow the stored one.
pub(crate) fn validate_next_version(stored: u64, next: u64) -> Result<(), StoreError> {
    if next.checked_sub(1) == Some(stored) {
        Ok(())
    } else {
        Err(StoreError::Conflict { stored, expected: next.saturating_sub(1) })
    }
}

fn validate_revision(stored: StoredVersion, expected: u64) -> Result<(), StoreError> {
    if stored.revision() == expected {
        Ok(())
    } else {
        Err(StoreError::Conflict { stored: stored.revision(), expected })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAVED: StoredVersion = StoredVersion::Customer { fence: Fence(5), revision: 3 };

    #[track_caller]
    fn check_save(stored: StoredVersion, fence: u64, revision: u64, expected: &Result<(), StoreError>) {
        assert_eq!(&validate_save(stored, Fence(fence), revision), expected);
    }

    #[test]
    fn a_save_follows_the_stored_revision_directly() {
        check_save(StoredVersion::Absent, 0, 1, &Ok(()));
        check_save(StoredVersion::Absent, 0, 2, &Err(StoreError::Conflict { stored: 0, expected: 1 }));
        check_save(SAVED, 5, 4, &Ok(()));
        check_save(SAVED, 6, 4, &Ok(()));
        check_save(SAVED, 5, 3, &Err(StoreError::Conflict { stored: 3, expected: 2 }));
        check_save(SAVED, 5, 5, &Err(StoreError::Conflict { stored: 3, expected: 4 }));
    }

    #[test]
    fn fence_is_checked_before_revision() {
        let fenced = |writer_fence| Err(StoreError::Fenced { stored: Fence(5), ours: Fence(writer_fence) });
        check_save(SAVED, 4, 4, &fenced(4));
        check_save(SAVED, 4, 9, &fenced(4));
        check_save(StoredVersion::Erased(Fence(5)), 4, 1, &fenced(4));
        check_save(StoredVersion::Erased(Fence(5)), 5, 1, &Ok(()));
    }

    #[test]
    fn revision_zero_is_never_saved() {
        assert!(matches!(validate_save(StoredVersion::Absent, Fence(1), 0), Err(StoreError::Unavailable(_))));
    }

    #[test]
    fn erasure_requires_matching_revision_unless_customer_is_absent() {
        assert_eq!(validate_erase(SAVED, Fence(5), 3), Ok(()));
        assert_eq!(validate_erase(SAVED, Fence(5), 2), Err(StoreError::Conflict { stored: 3, expected: 2 }));
        assert_eq!(validate_erase(StoredVersion::Absent, Fence(0), 7), Ok(()));
        assert!(matches!(
            validate_erase(StoredVersion::Erased(Fence(5)), Fence(4), 0),
            Err(StoreError::Fenced { .. })
        ));
    }
}
