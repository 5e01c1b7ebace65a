//! Reports what a starting node is waiting for, in the log and over HTTP. The caller sets any timeout.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tracing::warn;

/// Log interval for an unchanged reason, so that a long wait does not flood the log.
const LOG_EVERY: Duration = Duration::from_secs(60);
/// Shorter interval for a new reason: a starting server may return a different error on every attempt.
const LOG_NEW_REASON_EVERY: Duration = Duration::from_secs(10);

/// Why a starting node waits. Cheap to clone.
#[derive(Clone, Default)]
pub struct StartWait(Arc<Mutex<LastWait>>);

#[derive(Default)]
struct LastWait {
    reason: String,
    told_at: Option<Instant>,
}

impl StartWait {
    /// Notes what is not there yet, and what to do when that takes long.
    pub fn note(&self, reason: &str) {
        let mut last = self.0.lock();
        let quiet = if last.reason == reason { LOG_EVERY } else { LOG_NEW_REASON_EVERY };
        reason.clone_into(&mut last.reason);
        if last.told_at.is_some_and(|told_at| told_at.elapsed() < quiet) {
            return;
        }
        last.told_at = Some(Instant::now());
        warn!(reason, "startup is waiting");
    }

    /// The reason noted last; empty before the first.
    pub fn reason(&self) -> String {
        self.0.lock().reason.clone()
    }
}
