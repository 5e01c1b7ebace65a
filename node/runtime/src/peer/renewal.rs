//! Reloads certificates without a restart, and warns before they expire.
//!
//! The files are polled rather than watched, which works on every file system and for mounted secrets.

use super::tls::{PemFiles, Tls};
use crate::jobs::{Job, Jobs, StopPhase};
use crate::metrics;
use actors::serving::options::Clock;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use std::path::Path;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tracing::{error, info, warn};

/// How often the files are looked at.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// From so many days before the end on, the log says once a day that it is near.
const WARN_DAYS: f64 = 30.0;
/// From so many days on it says so as an error.
const URGENT_DAYS: f64 = 7.0;

/// Certificates from files, which may be replaced while they are in use.
pub trait Renewable: Clone + Send + 'static {
    /// What the files hold.
    type Pem: Clone + PartialEq + Send + 'static;

    /// What the files hold now.
    fn read(&self) -> Result<Self::Pem, String>;

    /// Whether these are in use.
    fn uses(&self, files: &Self::Pem) -> bool;

    /// Uses these for connections that are opened from now on.
    ///
    /// # Errors
    /// What is wrong with them. Then those in use stay.
    fn renew(&self, files: Self::Pem, now: Timestamp) -> Result<(), String>;

    /// When the certificate ends.
    fn expires_at(&self) -> Option<Timestamp>;

    /// Its file.
    fn certificate_path(&self) -> &Path;

    /// Exports the days until expiry as a metric.
    fn measure(&self, days_left: f64);

    /// What is said of one that ends soon or has ended; `None`: there is time.
    fn words_for(&self, days_left: f64) -> Option<&'static str>;
}

impl Renewable for Tls {
    type Pem = PemFiles;

    fn read(&self) -> Result<PemFiles, String> {
        Tls::read(self)
    }

    fn uses(&self, files: &PemFiles) -> bool {
        Tls::uses(self, files)
    }

    fn renew(&self, files: PemFiles, now: Timestamp) -> Result<(), String> {
        Tls::renew(self, files, now)
    }

    fn expires_at(&self) -> Option<Timestamp> {
        Tls::expires_at(self)
    }

    fn certificate_path(&self) -> &Path {
        Tls::certificate_path(self)
    }

    fn measure(&self, days_left: f64) {
        metrics::set_certificate_days_left(days_left);
    }

    fn words_for(&self, days_left: f64) -> Option<&'static str> {
        words_for(days_left)
    }
}

/// Starts a job that reloads certificates when their files change.
pub fn follow_files<T: Renewable>(jobs: &Jobs, name: &'static str, tls: T, clock: Clock) {
    jobs.on_every_node(Job::periodic(name, LOOK_EVERY).stops(StopPhase::Last), async move |job| {
        let mut follower = Follower::of(tls.clone());
        loop {
            follower.report_expiry(clock());
            let tls = tls.clone();
            follower.look(spawn_blocking(move || tls.read()).await?, clock());
            job.idle().await;
        }
    });
}

/// What the files held, or why they could not be read.
type PemReading<T> = Result<<T as Renewable>::Pem, String>;

/// What is known of the files so far.
pub(super) struct Follower<T: Renewable> {
    tls: T,
    /// The latest reading. A change counts when it is still the same at the next look: files are replaced one by one.
    seen: Option<PemReading<T>>,
    /// The last rejected contents, which have already been reported.
    refused: Option<PemReading<T>>,
    told_at: Option<Timestamp>,
}

impl<T: Renewable> Follower<T> {
    pub fn of(tls: T) -> Self {
        Follower { tls, seen: None, refused: None, told_at: None }
    }

    /// Uses what the files hold, if that is new, has settled and is good.
    pub fn look(&mut self, files: PemReading<T>, now: Timestamp) {
        let is_settled = self.seen.as_ref() == Some(&files);
        self.seen = Some(files.clone());
        if files.as_ref().is_ok_and(|files| self.tls.uses(files)) {
            self.refused = None;
            return;
        }
        if !is_settled || self.refused.as_ref() == Some(&files) {
            return;
        }
        match files.clone().and_then(|files| self.tls.renew(files, now)) {
            Ok(()) => {
                let expires_at = self.tls.expires_at().map(|at| at.to_string());
                let file = self.tls.certificate_path().display().to_string();
                info!(file, expires_at, "new connections use the new certificate");
                (self.refused, self.told_at) = (None, None);
                self.report_expiry(now);
            }
            Err(why) => {
                warn!(reason = why, "kept the current certificates: the new files are unusable");
                self.refused = Some(files);
            }
        }
    }

    /// Says how many days are left: always as a metric, and once a day in the log when they are few.
    fn report_expiry(&mut self, now: Timestamp) {
        let Some(expires_at) = self.tls.expires_at() else { return };
        let days_left = days_until(expires_at, now);
        self.tls.measure(days_left);
        let is_told = self.told_at.is_some_and(|at| now.since_ms(at) < DAY_MS);
        let Some(words) = self.tls.words_for(days_left).filter(|_| !is_told) else { return };
        self.told_at = Some(now);
        let (file, expires_at) = (self.tls.certificate_path().display(), expires_at.to_string());
        match days_left < URGENT_DAYS {
            true => error!(%file, expires_at, "{words}"),
            false => warn!(%file, expires_at, "{words}"),
        }
    }
}

/// How many days are left; below 0 when it is over.
pub fn days_until(expires_at: Timestamp, now: Timestamp) -> f64 {
    expires_at.since_ms(now) as f64 / DAY_MS as f64
}

/// What is said of a certificate that ends soon or has ended; `None`: there is time.
pub fn words_for(days_left: f64) -> Option<&'static str> {
    if days_left <= 0.0 {
        return Some(
            "this node's certificate has expired: other nodes refuse new connections with it. Put a new one into \
             peer_tls_certificate; no restart is needed",
        );
    }
    (days_left < WARN_DAYS).then_some(
        "this node's certificate expires soon: put a new one into peer_tls_certificate; no restart is needed",
    )
}
