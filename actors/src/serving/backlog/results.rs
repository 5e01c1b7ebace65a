//! Follows the attempts of each channel to their results, and reports the state of its gateway.
//!
//! The complete list of waiting messages is in the customers' outboxes. A node counts those that are parked, in flight, or about to be
//! retried. One that is not retried in time was abandoned or parked, is in quiet hours, or has moved to another node.

use super::breaker::Attempt;
use super::{Backlog, ChannelBacklog};
use crate::serving::backlog::breaker::Breaker;
use engine::effects::outbound::OutboundMessage;
use engine::inputs::response::Response;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::state::policy::contact_history::Contact;
use engine::state::sending::parking::{Lane, ProbeGroup};
use engine::state::sending::wait::WaitReason;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::{Adapter, Name, Playbook, Timestamp};
use std::collections::{BTreeMap, HashMap};
use std::ops::RangeInclusive;
use tokio::time::{Duration, Instant};

/// For how many times `retry_first` the result of a relayed attempt is expected. The node that has it may have died.
const RELAY_TIMEOUT_FACTOR: i64 = 3;
/// A message no longer counts as waiting when its retry is overdue by this much.
const RETRY_GRACE_MS: i64 = 60_000;
/// The maximum number of retries tracked per channel, at about 50 bytes each. Beyond it, the count is a lower bound.
const RETRIES_MAX: usize = 100_000;

/// A snapshot of a gateway's health.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GatewayStatus {
    /// The start of the current outage. `None` if the gateway is up or was never tried.
    pub down_since: Option<Timestamp>,
    /// The error of the last attempt. Empty if that attempt did not fail.
    pub last_error: String,
    /// The time of the last attempt that the gateway accepted or rejected.
    pub last_response_at: Option<Timestamp>,
    pub waiting: usize,
    /// When the oldest waiting message was first dispatched.
    pub waiting_since: Option<Timestamp>,
}

#[derive(Debug, Default)]
pub(super) struct Results {
    /// By the hash of the attempt's key, and its number.
    expected: BTreeMap<(u64, u32), Expected>,
    /// By the hash of the key.
    retries: HashMap<u64, Retry>,
    /// Whether a playbook has had the channel.
    is_known: bool,
}

#[derive(Debug)]
struct Expected {
    attempt: Attempt,
    lane: Lane,
    retry: Retry,
    relay: Option<Relay>,
}

#[derive(Debug)]
struct Relay {
    slow_at: Instant,
    /// The result is no longer expected then.
    until: Timestamp,
}

#[derive(Clone, Copy, Debug)]
struct Retry {
    /// The first dispatch.
    since: Timestamp,
    at: Timestamp,
}

/// From when an attempt [is slow](Attempt::is_slow), if it begins now.
pub fn slow_at(adapter: &Adapter) -> Instant {
    Instant::now() + Duration::from_millis(adapter.timeout_ms.unsigned_abs() / 2)
}

impl Backlog {
    /// Expects the result of an attempt that this node has queued.
    pub fn expect_result(&self, message: &OutboundMessage) {
        let id = attempt_id(message);
        self.update(&message.channel, |ChannelBacklog { results, .. }| {
            let since = results.retries.remove(&id.0).map_or(message.dispatched_at, |retry| retry.since);
            let retry = Retry { since, at: message.retry_at.unwrap_or(since) };
            let attempt = Attempt::new(message, message.dispatched_at);
            results.expected.insert(id, Expected { attempt, lane: message.lane(), retry, relay: None });
        });
    }

    /// Expects the result from another node, and so only for a limited time.
    pub fn expect_relayed(&self, message: &OutboundMessage, adapter: &Adapter) {
        let until = message.dispatched_at.plus_ms(RELAY_TIMEOUT_FACTOR * adapter.retry_first_ms);
        self.update(&message.channel, |backlog| {
            if let Some(expected) = backlog.results.expected.get_mut(&attempt_id(message)) {
                expected.relay = Some(Relay { slow_at: slow_at(adapter), until });
            }
        });
    }

    pub fn forget_result(&self, message: &OutboundMessage) {
        self.update(&message.channel, |backlog| backlog.results.expected.remove(&attempt_id(message)));
    }

    pub fn is_outstanding(&self, key: &str, attempt: u32, now: Timestamp) -> bool {
        let id = (CustomerId::hash_of(key), attempt);
        let channels = self.channels.lock();
        channels
            .values()
            .filter_map(|backlog| backlog.results.expected.get(&id))
            .any(|expected| !expected.is_overdue(now))
    }

    /// Forgets the results that are overdue.
    pub fn expire_results(&self, now: Timestamp) {
        for backlog in self.channels.lock().values_mut() {
            backlog.results.expected.retain(|_, expected| !expected.is_overdue(now));
        }
    }

    /// The status of every gateway in the playbook. Gateways of earlier playbooks are reported as idle, because a metric never disappears
    /// once it has been exported.
    pub fn statuses(&self, playbook: &Playbook, now: Timestamp) -> BTreeMap<Name, GatewayStatus> {
        let mut statuses = BTreeMap::new();
        for (name, adapter) in playbook.adapters() {
            let name = Name::from(name);
            let (parked_count, first_expiry) = self.parked.lock().count(&name);
            let mut status = self.update(&name, |backlog| backlog.status(parked_count, now));

            let parked_since = first_expiry.map(|at| at.plus_ms(-adapter.give_up_after_ms));
            status.waiting_since = status.waiting_since.into_iter().chain(parked_since).min();
            statuses.insert(name, status);
        }

        for (name, backlog) in self.channels.lock().iter_mut() {
            if backlog.results.is_known && !statuses.contains_key(name) {
                backlog.breaker = Default::default();
                statuses.insert(Name::clone(name), GatewayStatus::default());
            }
        }
        statuses
    }

    /// Records that the result of an attempt is saved. This is also how a node that only relays learns of an outage.
    pub(crate) fn record_report(&self, report: &DispatchReport, now: Timestamp) {
        let hash = CustomerId::hash_of(&report.contact_id);
        let attempt = (hash, report.attempt);
        self.record_result(attempt..=attempt, &report.result, report.return_reason(), now);
    }

    /// Shows the breaker a new receipt of a contact.
    pub(crate) fn record_receipt(&self, receipt: &Response, contact: &Contact, now: Timestamp) {
        if contact.direction != Direction::Outbound {
            return;
        }
        if receipt.asks_for_retry() {
            let group = ProbeGroup::of_contact(contact);
            self.with_breaker(&contact.channel, |breaker| breaker.record_failed_receipt(group, now));
        } else if receipt.kind == ResponseKind::Delivered {
            self.with_breaker(&contact.channel, Breaker::record_arrival);
        }
    }

    /// The result of an order also shows that its latest attempt has arrived.
    pub(crate) fn record_order_result(&self, key: &str, now: Timestamp) {
        let hash = CustomerId::hash_of(key);
        self.record_result((hash, 0)..=(hash, u32::MAX), &DispatchResult::Sent, None, now);
    }

    fn record_result(
        &self,
        attempts: RangeInclusive<(u64, u32)>,
        result: &DispatchResult,
        returned: Option<WaitReason>,
        now: Timestamp,
    ) {
        for ChannelBacklog { breaker, results, .. } in self.channels.lock().values_mut() {
            let Some(id) = results.expected.range(attempts.clone()).map(|(id, _)| *id).next_back() else {
                continue;
            };
            let Some(mut expected) = results.expected.remove(&id) else { continue };
            results.expect_retry(id.0, expected.retry, result, returned);
            if let (ProbeGroup::Run(run), Lane::Marketing) = (&expected.attempt.group, expected.lane) {
                self.refusals.count(run, result, now);
            }

            let Some(relay) = expected.relay else { continue };
            expected.attempt.is_slow = Instant::now() >= relay.slow_at;
            match (returned, result) {
                (Some(WaitReason::GatewayDown), DispatchResult::NotSent { reason, .. }) => {
                    breaker.open(&expected.attempt, reason, now);
                }
                (Some(_), _) => {}
                // Only the sender knows whether a failure concerns the gateway.
                (None, DispatchResult::NotSent { .. } | DispatchResult::Doubtful { .. })
                    if !breaker.is_open() => {}
                (None, result) => breaker.record(&expected.attempt, result, now),
            }
        }
    }
}

impl ChannelBacklog {
    fn status(&mut self, parked_count: usize, now: Timestamp) -> GatewayStatus {
        let results = &mut self.results;
        results.is_known = true;
        // A message whose retry is overdue may be among the parked ones.
        let grace_ms = if parked_count > 0 { 0 } else { RETRY_GRACE_MS };
        results.retries.retain(|_, retry| now.since_ms(retry.at) < grace_ms);

        // The node that sends a relayed attempt counts it.
        let queued = results.expected.values().filter(|expected| expected.relay.is_none());
        let waiting = queued.map(|expected| &expected.retry).chain(results.retries.values());
        GatewayStatus {
            down_since: self.breaker.down_since(now),
            last_error: self.breaker.last_error().to_owned(),
            last_response_at: self.breaker.last_response_at(),
            waiting: waiting.clone().count() + parked_count,
            waiting_since: waiting.map(|retry| retry.since).min(),
        }
    }
}

impl Results {
    pub fn expects_any(&self, now: Timestamp) -> bool {
        self.expected.values().any(|expected| !expected.is_overdue(now))
    }

    fn expect_retry(
        &mut self,
        hash: u64,
        retry: Retry,
        result: &DispatchResult,
        returned: Option<WaitReason>,
    ) {
        let is_parked = returned.is_some_and(WaitReason::is_congestion);
        let at = match result {
            DispatchResult::Sent | DispatchResult::Refused { .. } => return,
            DispatchResult::NotSent { not_before: Some(at), .. } => retry.at.max(*at),
            DispatchResult::NotSent { .. } | DispatchResult::Doubtful { .. } => retry.at,
        };
        if !is_parked && self.retries.len() < RETRIES_MAX {
            self.retries.insert(hash, Retry { at, ..retry });
        }
    }
}

impl Expected {
    fn is_overdue(&self, now: Timestamp) -> bool {
        self.relay.as_ref().is_some_and(|relay| relay.until <= now)
    }
}

fn attempt_id(message: &OutboundMessage) -> (u64, u32) {
    (CustomerId::hash_of(&message.contact_id), message.attempt)
}
