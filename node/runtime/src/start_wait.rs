//! Why a starting node waits: told in the log now and then, and over HTTP to whoever asks.
//!
//! Leaves out for how long: that is the business of who waits.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tracing::warn;

/// The log tells this often of the same wait: a node that waits for hours writes no book about it.
const TELL_EVERY: Duration = Duration::from_secs(60);
/// A new reason is told sooner: the words of a server that is just coming up may change with every try.
const TELL_NEWS_EVERY: Duration = Duration::from_secs(10);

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
        let quiet = if last.reason == reason { TELL_EVERY } else { TELL_NEWS_EVERY };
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
