//! The fence and revision checks of stores that use compare-and-set, as pure functions.

use crate::{Fence, StoreError};

/// What a store knows of a customer before a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoredVersion {
    /// Never written, as far as the store remembers.
    Nothing,
    /// Erased under this fence.
    Erased(Fence),
    /// Saved.
    Customer { fence: Fence, revision: u64 },
}

impl StoredVersion {
    fn fence(self) -> Fence {
        match self {
            StoredVersion::Nothing => Fence(0),
            StoredVersion::Erased(fence) | StoredVersion::Customer { fence, .. } => fence,
        }
    }

    fn revision(self) -> u64 {
        match self {
            StoredVersion::Nothing | StoredVersion::Erased(_) => 0,
            StoredVersion::Customer { revision, .. } => revision,
        }
    }
}

/// A save must directly follow the stored revision.
pub(crate) fn admit_save(stored: StoredVersion, ours: Fence, revision: u64) -> Result<(), StoreError> {
    admit_fence(stored.fence(), ours)?;
    let Some(expected) = revision.checked_sub(1) else {
        return Err(StoreError::Unavailable("a save makes revision 1 or a later one, never 0".into()));
    };
    admit_revision(stored, expected)
}

/// A restore requires that the customer is absent or already at `revision`.
pub(crate) fn admit_restore(stored: StoredVersion, ours: Fence, revision: u64) -> Result<(), StoreError> {
    admit_fence(stored.fence(), ours)?;
    match stored.revision() == revision {
        true => Ok(()),
        false => admit_revision(stored, 0),
    }
}

/// An erasure must match the stored revision, unless the customer is absent.
pub(crate) fn admit_erase(stored: StoredVersion, ours: Fence, revision: u64) -> Result<(), StoreError> {
    admit_fence(stored.fence(), ours)?;
    match stored {
        StoredVersion::Nothing | StoredVersion::Erased(_) => Ok(()),
        StoredVersion::Customer { .. } => admit_revision(stored, revision),
    }
}

/// Rejects a fence older than the stored one.
pub(crate) fn admit_fence(stored: Fence, ours: Fence) -> Result<(), StoreError> {
    match ours < stored {
        true => Err(StoreError::Fenced { stored, ours }),
        false => Ok(()),
    }
}

/// Appending an activation requires that exactly `expected` are stored.
pub(crate) fn admit_activation(stored: u64, expected: u64) -> Result<(), StoreError> {
    match stored == expected {
        true => Ok(()),
        false => Err(StoreError::Conflict { stored, expected }),
    }
}

/// A document's new version must directly follow the stored one.
pub(crate) fn admit_next(stored: u64, next: u64) -> Result<(), StoreError> {
    match next.checked_sub(1) == Some(stored) {
        true => Ok(()),
        false => Err(StoreError::Conflict { stored, expected: next.saturating_sub(1) }),
    }
}

fn admit_revision(stored: StoredVersion, expected: u64) -> Result<(), StoreError> {
    match stored.revision() == expected {
        true => Ok(()),
        false => Err(StoreError::Conflict { stored: stored.revision(), expected }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAVED: StoredVersion = StoredVersion::Customer { fence: Fence(5), revision: 3 };

    #[track_caller]
    fn check_save(stored: StoredVersion, fence: u64, revision: u64, expected: &Result<(), StoreError>) {
        assert_eq!(&admit_save(stored, Fence(fence), revision), expected);
    }

    #[test]
    fn a_save_follows_the_stored_revision_directly() {
        check_save(StoredVersion::Nothing, 0, 1, &Ok(()));
        check_save(StoredVersion::Nothing, 0, 2, &Err(StoreError::Conflict { stored: 0, expected: 1 }));
        check_save(SAVED, 5, 4, &Ok(()));
        check_save(SAVED, 6, 4, &Ok(()));
        check_save(SAVED, 5, 3, &Err(StoreError::Conflict { stored: 3, expected: 2 }));
        check_save(SAVED, 5, 5, &Err(StoreError::Conflict { stored: 3, expected: 4 }));
    }

    #[test]
    fn a_lower_fence_is_refused_before_revisions_are_looked_at() {
        let fenced = |ours| Err(StoreError::Fenced { stored: Fence(5), ours: Fence(ours) });
        check_save(SAVED, 4, 4, &fenced(4));
        check_save(SAVED, 4, 9, &fenced(4));
        check_save(StoredVersion::Erased(Fence(5)), 4, 1, &fenced(4));
        check_save(StoredVersion::Erased(Fence(5)), 5, 1, &Ok(()));
    }

    #[test]
    fn revision_zero_is_never_saved() {
        assert!(matches!(admit_save(StoredVersion::Nothing, Fence(1), 0), Err(StoreError::Unavailable(_))));
    }

    #[test]
    fn an_erasure_needs_the_revision_read_unless_nobody_is_there() {
        assert_eq!(admit_erase(SAVED, Fence(5), 3), Ok(()));
        assert_eq!(admit_erase(SAVED, Fence(5), 2), Err(StoreError::Conflict { stored: 3, expected: 2 }));
        assert_eq!(admit_erase(StoredVersion::Nothing, Fence(0), 7), Ok(()));
        assert!(matches!(
            admit_erase(StoredVersion::Erased(Fence(5)), Fence(4), 0),
            Err(StoreError::Fenced { .. })
        ));
    }
}
