//! When contacts that a wrong clock has dated in the future count in caps.
//!
//! Such a contact was made before it was noticed, so it counts as made at that moment. It keeps its date, and counts by that as well
//! once the clock gets there: it may be the present clock that is wrong.

use crate::state::ContactHistory;
use playbook::Timestamp;
use playbook::base::limits::CLOCK_STEP_MS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// When each such contact was noticed, by its time of reservation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FutureContacts(BTreeMap<Timestamp, Timestamp>);

impl FutureContacts {
    /// Adds the contacts that are ahead by more than a tolerated clock step, and drops those whose time has come.
    #[must_use]
    pub(crate) fn updated(&self, history: &ContactHistory, now: Timestamp) -> FutureContacts {
        let mut noticed = self.0.clone();
        noticed.retain(|reserved_at, _| reserved_at.is_future_dated(now));
        for contact in history.entries() {
            if contact.progress.reserved_at.since_ms(now) > CLOCK_STEP_MS_MAX {
                noticed.entry(contact.progress.reserved_at).or_insert(now);
            }
        }
        FutureContacts(noticed)
    }

    /// The time at which a contact counts instead of its own.
    pub(crate) fn counted_at(&self, reserved_at: Timestamp, now: Timestamp) -> Option<Timestamp> {
        if reserved_at.is_future_dated(now) { self.0.get(&reserved_at).copied() } else { None }
    }
}
