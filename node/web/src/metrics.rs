//! Metrics for requests, authentication and the audit log.

use metrics::{Counter, Histogram, counter, gauge, histogram};
use std::sync::OnceLock;
use std::time::Duration;

storage::declare_metrics! {
    counter REQUESTS = "node_http_requests_total", "HTTP responses, by status class";
    histogram SECONDS = "node_http_request_seconds" in Seconds,
        "latency from request headers to response headers";
    gauge ACCESS_OPEN = "node_access_open", "1 while authentication is disabled";
    counter ACCESS_REFUSED = "node_access_refused_total",
        "rejected requests: no_token, bad_token, forbidden, rate_limited or foreign_origin";
    counter AUDIT_LOST = "node_audit_lost_total", "audit entries only logged, because their queue was full";
    gauge HTTP_CERTIFICATE = "node_http_certificate_days_left",
        "days until http_tls_certificate expires; negative afterwards";
    gauge TOKENS_EXPIRING = "node_tokens_expiring", "tokens in use that expire within 30 days, or have expired";
}

pub(crate) struct RouteMetrics {
    route: &'static str,
    classes: [OnceLock<Counter>; CLASSES.len()],
    seconds: OnceLock<Histogram>,
}

impl RouteMetrics {
    /// The metrics are registered on first use.
    pub(crate) const fn new(route: &'static str) -> Self {
        RouteMetrics { route, classes: [const { OnceLock::new() }; CLASSES.len()], seconds: OnceLock::new() }
    }

    /// Records one response.
    pub(crate) fn record(&self, status: u16, elapsed: Duration) {
        let class = match status {
            200..=299 => 0,
            300..=399 => 1,
            400..=499 => 2,
            _ => 3,
        };
        let register = || counter!(REQUESTS, "route" => self.route, "status" => CLASSES[class]);
        self.classes[class].get_or_init(register).increment(1);
        self.seconds.get_or_init(|| histogram!(SECONDS, "route" => self.route)).record(elapsed);
    }
}

/// HTTP status classes.
const CLASSES: [&str; 4] = ["2xx", "3xx", "4xx", "5xx"];

/// Records whether authentication is disabled.
pub fn set_access_open(is_open: bool) {
    gauge!(ACCESS_OPEN).set(f64::from(u8::from(is_open)));
}

/// Records how many tokens in use need to be replaced.
pub fn set_tokens_expiring(count: usize) {
    gauge!(TOKENS_EXPIRING).set(count as f64);
}

/// Counts a request that access control rejected.
pub(crate) fn count_refused_access(reason: &'static str) {
    counter!(ACCESS_REFUSED, "reason" => reason).increment(1);
}

/// Counts an audit entry that could not be stored.
pub(crate) fn count_lost_audit_entry() {
    counter!(AUDIT_LOST).increment(1);
}

pub(crate) fn set_http_certificate_days_left(days: f64) {
    gauge!(HTTP_CERTIFICATE).set(days);
}
