//! The CLI's wall clock and stopwatch.
//!
//! Only this module reads the system clocks. The rest of the crate takes the time as an argument.

use playbook::base::timestamp::Timestamp;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// The current time.
#[allow(
    clippy::disallowed_methods,
    reason = "the CLI's only wall-clock read; commands pass the time on as an argument"
)]
pub fn now() -> Timestamp {
    to_timestamp(SystemTime::now())
}

/// Converts a system time, such as a file's modification time.
pub fn to_timestamp(at: SystemTime) -> Timestamp {
    let since_epoch = at.duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp::from_ms(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
}

/// Measures elapsed time.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    #[allow(clippy::disallowed_methods, reason = "only measures elapsed time; no decision depends on it")]
    pub fn start() -> Self {
        Stopwatch(Instant::now())
    }

    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}
