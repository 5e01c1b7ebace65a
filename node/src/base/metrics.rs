//! The metrics of a node.
//!
//! Labels are closed lists: a route as written in the table of routes, a class of status, a channel or a feed of the playbook. Never the id of a customer or a call. What
//! is counted with every request is looked up in the recorder once and kept: a look-up makes texts and hashes
//! them, which costs more than to count. The recorder has to be there before the first request
//! ([`crate::base::telemetry`]), and never forgets a metric.

use actors::learning::PriorTable;
use actors::learning::rungs::RungFault;
use actors::playbook::ModelChoice;
use actors::serving::region::Residency;
use metrics::{
    Counter, Histogram, Unit, counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram,
};
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;
use storage::Forgotten;

const REQUESTS: &str = "node_http_requests_total";
const SECONDS: &str = "node_http_request_seconds";
const REFUSED: &str = "node_calls_refused_total";
const FORWARDED: &str = "node_calls_forwarded_total";
const TRIED_AGAIN: &str = "node_calls_tried_again_total";
const FALLBACKS: &str = "node_fallbacks_total";
const EVENTS: &str = "node_events_total";
const SOURCE_RECORDS: &str = "node_source_records_total";
const SOURCE_RESETS: &str = "node_source_resets_total";
const SOURCE_UP: &str = "node_source_up";
const SOURCE_PARTITIONS: &str = "node_source_partitions";
const SOURCE_LAG: &str = "node_source_lag_records";
const MESSAGES: &str = "node_messages_total";
const GATEWAY_UP: &str = "node_gateway_up";
const GATEWAY_WAITING: &str = "node_gateway_waiting_messages";
const GATEWAY_WAIT: &str = "node_gateway_longest_wait_seconds";
const FEED_FACTS: &str = "node_feed_facts_total";
const FEED_BEHIND: &str = "node_feed_behind_seconds";
const LEARNED_MODEL: &str = "node_learned_model_decides";
const LEARNING_RUNG: &str = "node_learning_rung_decides";
const LEARNING_FAULT: &str = "node_learning_rung_fault";
const VOUCHERS_LEFT: &str = "node_vouchers_left";
const DRIFTED_RATES: &str = "node_drifted_rates";
const PURGED_ROWS: &str = "node_rows_forgotten_total";
const PURGE_ROUNDS: &str = "node_forgetting_rounds_total";
const TRACES: &str = "node_store_traces_left";
const DOUBTFUL_FACTS: &str = "node_doubtful_facts";
const CUSTOMERS: &str = "node_resident_customers";
const BYTES: &str = "node_resident_bytes";
const CALLS: &str = "node_calls_in_hand";
const READY: &str = "node_ready";
const ACCESS_OPEN: &str = "node_access_open";
const ACCESS_REFUSED: &str = "node_access_refused_total";
const AUDIT_LOST: &str = "node_audit_lost_total";
const CERTIFICATE: &str = "node_certificate_days_left";
const HTTP_CERTIFICATE: &str = "node_http_certificate_days_left";
const BUILD: &str = "node_build_info";

/// Says to the installed recorder what each metric means. Call once, after installing it.
pub fn describe() {
    describe_counter!(REQUESTS, "HTTP requests answered, by route and class of status");
    describe_histogram!(
        SECONDS,
        Unit::Seconds,
        "how long callers wait, from the head of a request to the head of its answer"
    );
    describe_counter!(REFUSED, "calls refused because the node had too many in hand (in_flight_max)");
    describe_counter!(FORWARDED, "calls sent on to the node that owns the customer");
    describe_counter!(
        TRIED_AGAIN,
        "calls that the node sent again because a shard was moving or its owner was away"
    );
    describe_counter!(
        FALLBACKS,
        "questions with `fallback: true` that could not be decided in time and were answered without the customer's turn"
    );
    describe_counter!(EVENTS, "events received, by outcome: accepted, duplicate or rejected");
    describe_counter!(
        SOURCE_RECORDS,
        "records read from a source of the playbook, by outcome: accepted, duplicate, dead_letter, refused or skipped"
    );
    describe_counter!(
        SOURCE_RESETS,
        "partitions that began before what the source's group had read: somebody set the group back, or its offsets were lost"
    );
    describe_gauge!(
        SOURCE_UP,
        "1 while the source is read, 0 while it or some of its partitions stand still"
    );
    describe_gauge!(SOURCE_PARTITIONS, "partitions of the source that this node reads");
    describe_gauge!(SOURCE_LAG, "records of these partitions that were not applied yet");
    describe_counter!(
        MESSAGES,
        "attempts to send a message, by outcome: sent, refused, not_sent, doubtful, held, held_back, too_late, \
         dropped or unheard"
    );
    describe_gauge!(
        GATEWAY_UP,
        "1 while the gateway of a channel takes messages, 0 while it is down; by the playbook's channels, and billing"
    );
    describe_gauge!(
        GATEWAY_WAITING,
        "messages that the node has tried to hand to the gateway and that wait for it, up to 100,000"
    );
    describe_gauge!(
        GATEWAY_WAIT,
        Unit::Seconds,
        "how long the first of them has waited, counted from the start of the node at the earliest"
    );
    describe_counter!(FEED_FACTS, "facts that the receiver of a feed has taken; by the playbook's feeds");
    describe_gauge!(
        FEED_BEHIND,
        Unit::Seconds,
        "how long the first fact has waited that the receiver of a feed has not taken; 0 on nodes that do not send the feed"
    );
    describe_gauge!(
        DRIFTED_RATES,
        "rates of offers, channels, segments and arms that left what they were; 0 on nodes that do not count results"
    );
    describe_gauge!(
        LEARNED_MODEL,
        "1 while the learned model of customers and offers decides, 0 while priors and affinities do"
    );
    describe_gauge!(
        LEARNING_RUNG,
        "1 for the rung of learning that decides: bayes, interactions, touchpoint or trees"
    );
    describe_gauge!(
        LEARNING_FAULT,
        "1 while a rung that would decide is missing, broken, slow or drifting, and a lower one decides"
    );
    describe_gauge!(VOUCHERS_LEFT, "codes that a pool of vouchers can still give; by the playbook's pools");
    describe_counter!(PURGED_ROWS, "expired rows purged, by kind: contact, decision or plan");
    describe_counter!(PURGE_ROUNDS, "rounds of purging in which all rows were looked through");
    describe_gauge!(
        DOUBTFUL_FACTS,
        "turns of which only their customers know whether they happened: readers of facts wait for them"
    );
    describe_gauge!(TRACES, "1 while unused space of the embedded store may hold bytes of erased customers");
    describe_gauge!(CUSTOMERS, "customers in memory");
    describe_gauge!(BYTES, Unit::Bytes, "size of the customers in memory, as they are stored");
    describe_gauge!(CALLS, "calls admitted and not yet answered");
    describe_gauge!(READY, "1 while the node serves customers, else 0");
    describe_gauge!(
        ACCESS_OPEN,
        "1 while whoever reaches the HTTP port may do everything without a token, else 0"
    );
    describe_counter!(
        ACCESS_REFUSED,
        "requests refused for who sent them, by reason: no_token, bad_token, forbidden, rate_limited or foreign_origin"
    );
    describe_counter!(AUDIT_LOST, "deeds of people that only the log tells: too many waited for the store");
    describe_gauge!(
        CERTIFICATE,
        "days until this node's certificate for other nodes expires (peer_tls_certificate); below 0 when it has"
    );
    describe_gauge!(
        HTTP_CERTIFICATE,
        "days until the certificate that callers see expires (http_tls_certificate); below 0 when it has"
    );
    describe_gauge!(BUILD, "always 1; the label says which version runs");
    gauge!(BUILD, "version" => env!("CARGO_PKG_VERSION")).set(1.0);
}

/// The metrics of one route.
pub(crate) struct RouteMetrics {
    route: &'static str,
    classes: [OnceLock<Counter>; CLASSES.len()],
    seconds: OnceLock<Histogram>,
}

/// Classes of status.
const CLASSES: [&str; 4] = ["2xx", "3xx", "4xx", "5xx"];

impl RouteMetrics {
    /// None yet.
    pub(crate) const fn of(route: &'static str) -> Self {
        RouteMetrics { route, classes: [const { OnceLock::new() }; CLASSES.len()], seconds: OnceLock::new() }
    }

    /// One request was answered.
    pub(crate) fn count(&self, status: u16, took: Duration) {
        let class = match status {
            200..=299 => 0,
            300..=399 => 1,
            400..=499 => 2,
            _ => 3,
        };
        let look_up = || counter!(REQUESTS, "route" => self.route, "status" => CLASSES[class]);
        self.classes[class].get_or_init(look_up).increment(1);
        self.seconds.get_or_init(|| histogram!(SECONDS, "route" => self.route)).record(took);
    }
}

/// Expired rows were purged.
pub(crate) fn count_purged_rows(step: &Forgotten) {
    let kinds = [
        ("contact", step.contacts),
        ("decision", step.decisions),
        ("plan", step.plans),
        ("fact", step.facts),
    ];
    for (kind, count) in kinds {
        counter!(PURGED_ROWS, "kind" => kind).increment(count);
    }
}

/// Turns of which only their customers know whether they happened.
pub(crate) fn set_doubtful_facts(count: usize) {
    gauge!(DOUBTFUL_FACTS).set(count as f64);
}

/// Whether unused space of the store may hold something of erased customers.
pub(crate) fn set_traces_left(are_left: bool) {
    gauge!(TRACES).set(if are_left { 1.0 } else { 0.0 });
}

/// All rows were looked through for expired ones.
pub(crate) fn count_purge_round() {
    counter!(PURGE_ROUNDS).increment(1);
}

/// One call was refused.
pub(crate) fn count_refused_call() {
    static KEPT: LazyLock<Counter> = LazyLock::new(|| counter!(REFUSED));
    KEPT.increment(1);
}

/// An attempt to send a message has ended.
pub(crate) fn count_message(outcome: &'static str) {
    counter!(MESSAGES, "outcome" => outcome).increment(1);
}

/// The state of one channel's gateway at this moment.
pub(crate) fn set_gateway_gauges(channel: &str, is_up: bool, waiting: usize, longest_wait_ms: i64) {
    gauge!(GATEWAY_UP, "channel" => channel.to_owned()).set(f64::from(u8::from(is_up)));
    gauge!(GATEWAY_WAITING, "channel" => channel.to_owned()).set(waiting as f64);
    gauge!(GATEWAY_WAIT, "channel" => channel.to_owned()).set(longest_wait_ms as f64 / 1_000.0);
}

/// Records of a source were settled.
#[cfg(feature = "kafka")]
pub(crate) fn count_source_records(source: &str, outcome: &'static str, count: u64) {
    counter!(SOURCE_RECORDS, "outcome" => outcome, "source" => source.to_owned()).increment(count);
}

/// A partition began before what was read of it.
#[cfg(feature = "kafka")]
pub(crate) fn count_source_reset(source: &str) {
    counter!(SOURCE_RESETS, "source" => source.to_owned()).increment(1);
}

/// The state of a source at this moment.
pub(crate) fn set_source_gauges(source: &str, partitions: usize, lag: u64, is_up: bool) {
    gauge!(SOURCE_UP, "source" => source.to_owned()).set(f64::from(u8::from(is_up)));
    gauge!(SOURCE_PARTITIONS, "source" => source.to_owned()).set(partitions as f64);
    gauge!(SOURCE_LAG, "source" => source.to_owned()).set(lag as f64);
}

/// The receiver of a feed has taken facts.
pub(crate) fn count_feed_facts(feed: &str, count: usize) {
    counter!(FEED_FACTS, "feed" => feed.to_owned()).increment(count as u64);
}

/// How long the first fact has waited that a feed still has to send.
pub(crate) fn set_feed_behind(feed: &str, behind_ms: i64) {
    gauge!(FEED_BEHIND, "feed" => feed.to_owned()).set(behind_ms.max(0) as f64 / 1_000.0);
}

/// Whether the learned model decides on this node.
pub(crate) fn set_learned_model(decides: bool) {
    gauge!(LEARNED_MODEL).set(f64::from(u8::from(decides)));
}

/// Which rung of learning decides on this node, and what is wrong with a higher one.
pub(crate) fn set_learning_rungs(priors: &PriorTable) {
    for rung in ModelChoice::ALL.into_iter().filter(|rung| *rung != ModelChoice::Auto) {
        gauge!(LEARNING_RUNG, "rung" => rung.word()).set(f64::from(u8::from(priors.decides_by(rung))));
    }
    for fault in RungFault::ALL {
        let is_on = priors.fallback().is_some_and(|fallback| fallback.fault == fault);
        gauge!(LEARNING_FAULT, "fault" => fault.word()).set(f64::from(u8::from(is_on)));
    }
}

/// What a pool of vouchers has left.
pub(crate) fn set_vouchers_left(pool: &str, left: u64) {
    gauge!(VOUCHERS_LEFT, "pool" => pool.to_owned()).set(left as f64);
}

/// Rates of reports that left what they were.
pub(crate) fn set_drifted_rates(count: usize) {
    gauge!(DRIFTED_RATES).set(count as f64);
}

/// Calls were sent to another node.
pub(crate) fn count_forwarded_calls(count: usize) {
    static KEPT: LazyLock<Counter> = LazyLock::new(|| counter!(FORWARDED));
    KEPT.increment(count as u64);
}

/// One call went out again.
pub(crate) fn count_retried_call() {
    counter!(TRIED_AGAIN).increment(1);
}

/// A question was answered without the customer's turn.
pub(crate) fn count_fallback() {
    counter!(FALLBACKS).increment(1);
}

/// The events of a request have their outcomes.
pub(crate) fn count_events(accepted: u64, duplicate: u64, rejected: u64) {
    static KEPT: LazyLock<[Counter; 3]> = LazyLock::new(|| {
        ["accepted", "duplicate", "rejected"].map(|outcome| counter!(EVENTS, "outcome" => outcome))
    });
    for (counter, count) in KEPT.iter().zip([accepted, duplicate, rejected]) {
        counter.increment(count);
    }
}

/// Whether everybody may do everything.
pub(crate) fn set_access_open(is_open: bool) {
    gauge!(ACCESS_OPEN).set(f64::from(u8::from(is_open)));
}

/// A request was refused for who sent it.
pub(crate) fn count_refused_access(reason: &'static str) {
    counter!(ACCESS_REFUSED, "reason" => reason).increment(1);
}

/// An entry of the audit could not be stored.
pub(crate) fn count_lost_audit_entry() {
    counter!(AUDIT_LOST).increment(1);
}

/// How long the certificate for other nodes is good.
pub(crate) fn set_certificate_days_left(days: f64) {
    gauge!(CERTIFICATE).set(days);
}

/// How long the certificate for callers is good.
pub(crate) fn set_http_certificate_days_left(days: f64) {
    gauge!(HTTP_CERTIFICATE).set(days);
}

/// The state of the node at this moment.
pub(crate) fn set_node_gauges(residency: Residency, in_hand: usize, ready: bool) {
    gauge!(CUSTOMERS).set(residency.customers as f64);
    gauge!(BYTES).set(residency.bytes as f64);
    gauge!(CALLS).set(in_hand as f64);
    gauge!(READY).set(f64::from(u8::from(ready)));
}

/// Measures how long a request took.
pub(crate) struct Stopwatch(std::time::Instant);

impl Stopwatch {
    #[allow(clippy::disallowed_methods, reason = "only measured: nothing is decided by it")]
    pub(crate) fn start() -> Stopwatch {
        Stopwatch(std::time::Instant::now())
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}
