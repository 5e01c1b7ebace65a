//! Keeps a call that began before an erasure from storing its customer again.
//!
//! An erasure leaves no trace of its customer, so a shard only counts its erasures. After one, a forwarded call may create a customer only
//! if it quotes that count. The router learns the count from the refusal and sends the call again, which nobody does for an attempt that
//! was abandoned and has arrived late. No clocks are compared.

use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::Instant;

/// Longer than a call can be in transit: a connection is closed after ten seconds of silence.
const RECENT: Duration = Duration::from_secs(600);

/// Whether a call may store a customer who does not exist. Since `ClusterVersion::V4`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Creation {
    #[default]
    Allowed,
    /// For a scan, whose customer may have been erased since it was read. The call is refused with `unknown_customer`.
    Never,
    /// Only if the shard has certainly erased nobody since.
    UnlessErasedSince(ErasureMark),
}

impl Creation {
    pub fn is_allowed(&self) -> bool {
        *self == Creation::Allowed
    }
}

/// A point in the sequence of a shard's erasures. Since `ClusterVersion::V4`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureMark {
    pub epoch: u64,
    /// The erasures in this epoch.
    pub count: u64,
}

/// A shard's erasures under its current owner.
pub(crate) struct Erasures {
    mark: ErasureMark,
    last_at: Option<Instant>,
}

impl Erasures {
    pub fn new(epoch: u64) -> Erasures {
        Erasures { mark: ErasureMark { epoch, count: 0 }, last_at: None }
    }

    pub fn record(&mut self) {
        self.mark.count += 1;
        self.last_at = Some(Instant::now());
    }

    /// Returns the current mark if a recent erasure may have followed `seen`. Those of a former owner are unknown.
    pub fn check_none_since(&self, seen: ErasureMark) -> Result<(), ErasureMark> {
        let is_quiet = self.last_at.is_none_or(|at| at.elapsed() >= RECENT);
        if seen == self.mark || seen.epoch == self.mark.epoch && is_quiet { Ok(()) } else { Err(self.mark) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_mark_is_outdated_by_a_recent_erasure_or_a_new_owner() {
        let first = ErasureMark { epoch: 7, count: 0 };
        let mut erasures = Erasures::new(7);
        assert_eq!(erasures.check_none_since(first), Ok(()));
        assert!(Erasures::new(8).check_none_since(first).is_err());

        erasures.record();
        let second = erasures.check_none_since(first).unwrap_err();
        assert_eq!(erasures.check_none_since(second), Ok(()));

        tokio::time::advance(RECENT).await;
        assert_eq!(erasures.check_none_since(first), Ok(()));
        erasures.record();
        assert!(erasures.check_none_since(second).is_err());
    }
}
