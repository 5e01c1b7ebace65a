//! Reports what a starting node is waiting for, in the log and over HTTP. The caller sets any timeout.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tracing::warn;

/// Log interval for an unchanged reason, so that a long wait does not flood the log.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Shorter interval for a new reason: a starting server may return a different error on every attempt.
const NEW_REASON_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The reason that startup is waiting. Cheap to clone.
#[derive(Clone, Default)]
pub struct StartWait(Arc<Mutex<LastWait>>);

#[derive(Default)]
struct LastWait {
    reason: String,
    logged_at: Option<Instant>,
}

impl StartWait {
    /// Records the reason for waiting, including any advice, and logs it at a limited rate.
    pub fn report(&self, reason: &str) {
        let mut last = self.0.lock();
        let interval = if last.reason == reason { LOG_INTERVAL } else { NEW_REASON_LOG_INTERVAL };
        reason.clone_into(&mut last.reason);
        if last.logged_at.is_some_and(|logged_at| logged_at.elapsed() < interval) {
            return;
        }
        last.logged_at = Some(Instant::now());
        warn!(reason, "startup is waiting");
    }

    /// The latest reason; empty if none was reported.
    pub fn reason(&self) -> String {
        self.0.lock().reason.clone()
    }
}
