//! Reloads certificates without a restart, and warns before they expire.
//!
//! The files are polled rather than watched, which works on every file system and for mounted secrets.

use crate::blocking::spawn_blocking;
use crate::jobs::{Job, Jobs, StopPhase};
use actors::serving::options::Clock;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use std::path::Path;
use std::time::Duration;
use tracing::{error, info, warn};

const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Days before expiry from which a daily warning is logged.
const WARN_DAYS: f64 = 30.0;
/// Days before expiry from which the warning becomes an error.
const URGENT_DAYS: f64 = 7.0;

/// Certificates from files, which may be replaced while they are in use.
pub trait Renewable: Clone + Send + 'static {
    /// The contents of the files.
    type Pem: Clone + PartialEq + Send + 'static;

    /// Reads the files.
    fn read(&self) -> Result<Self::Pem, String>;

    /// Whether `files` equals the contents currently in use.
    fn uses(&self, files: &Self::Pem) -> bool;

    /// Uses `files` for new connections.
    ///
    /// # Errors
    /// Fails if the contents are invalid; the current certificates then stay in use.
    fn renew(&self, files: Self::Pem, now: Timestamp) -> Result<(), String>;

    /// The certificate's expiry time.
    fn expires_at(&self) -> Option<Timestamp>;

    /// The path of the certificate file.
    fn certificate_path(&self) -> &Path;

    /// Exports the days until expiry as a metric.
    fn record_days_left(&self, days_left: f64);

    /// The warning for a certificate that has expired or expires soon, otherwise `None`.
    fn expiry_warning(&self, days_left: f64) -> Option<&'static str>;
}

/// Starts a job that reloads certificates when their files change.
pub fn start_reload_job<T: Renewable>(jobs: &Jobs, name: &'static str, tls: T, clock: Clock) {
    jobs.on_every_node(Job::periodic(name, POLL_INTERVAL).stops(StopPhase::Last), async move |job| {
        let mut reloader = CertificateReloader::new(tls.clone());
        loop {
            reloader.report_expiry(clock());
            let tls = tls.clone();
            reloader.reload_if_changed(spawn_blocking(move || tls.read()).await?, clock());
            job.idle().await;
        }
    });
}

/// The contents of the files, or the read error.
type PemResult<T> = Result<<T as Renewable>::Pem, String>;

/// Tracks the certificate files between polls.
pub(super) struct CertificateReloader<T: Renewable> {
    tls: T,
    /// The result of the previous poll. A change must be stable for two polls, because the files are replaced one at a time.
    last_read: Option<PemResult<T>>,
    /// The last rejected contents, which have already been reported.
    rejected: Option<PemResult<T>>,
    logged_at: Option<Timestamp>,
}

impl<T: Renewable> CertificateReloader<T> {
    pub fn new(tls: T) -> Self {
        CertificateReloader { tls, last_read: None, rejected: None, logged_at: None }
    }

    /// Switches to `files` if the contents are new, stable and valid.
    pub fn reload_if_changed(&mut self, files: PemResult<T>, now: Timestamp) {
        let is_stable = self.last_read.as_ref() == Some(&files);
        self.last_read = Some(files.clone());
        if files.as_ref().is_ok_and(|files| self.tls.uses(files)) {
            self.rejected = None;
            return;
        }
        if !is_stable || self.rejected.as_ref() == Some(&files) {
            return;
        }
        match files.clone().and_then(|files| self.tls.renew(files, now)) {
            Ok(()) => {
                let expires_at = self.tls.expires_at().map(|at| at.to_string());
                let file = self.tls.certificate_path().display().to_string();
                info!(file, expires_at, "new connections use the new certificate");
                (self.rejected, self.logged_at) = (None, None);
                self.report_expiry(now);
            }
            Err(error) => {
                warn!(reason = error, "kept the current certificates: the new files are unusable");
                self.rejected = Some(files);
            }
        }
    }

    /// Updates the expiry metric, and logs once a day if expiry is near.
    fn report_expiry(&mut self, now: Timestamp) {
        let Some(expires_at) = self.tls.expires_at() else { return };
        let days_left = days_until(expires_at, now);
        self.tls.record_days_left(days_left);
        let is_logged = self.logged_at.is_some_and(|at| now.since_ms(at) < DAY_MS);
        let Some(warning) = self.tls.expiry_warning(days_left).filter(|_| !is_logged) else { return };
        self.logged_at = Some(now);
        let file = self.tls.certificate_path().display();
        let expires_at = expires_at.to_string();
        if days_left < URGENT_DAYS {
            error!(message = warning, %file, expires_at);
        } else {
            warn!(message = warning, %file, expires_at);
        }
    }
}

/// Days until expiry; negative afterwards.
pub fn days_until(expires_at: Timestamp, now: Timestamp) -> f64 {
    expires_at.since_ms(now) as f64 / DAY_MS as f64
}

/// The warning for a certificate that has expired or expires soon, otherwise `None`.
pub fn expiry_warning(days_left: f64) -> Option<&'static str> {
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
