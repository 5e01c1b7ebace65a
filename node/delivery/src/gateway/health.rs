//! This node's view of each channel's gateway: whether it is up, since when it is down, and its backlog.
//!
//! Pure data: the caller supplies the time. A message is in the backlog from its first attempt until the gateway accepts or
//! rejects it. One that is not retried in time was abandoned or parked, is in quiet hours, or has moved to another node. The complete list
//! of waiting messages is in the customers' outboxes.

use crate::gateway::breaker::FAILURES_MAX;
use actors::serving::backlog::Backlog;
use engine::effects::outbound::OutboundMessage;
use engine::sending::attempts::retry_delay_ms;
use engine::sending::dispatch_report::DispatchResult;
use parking_lot::{Mutex, MutexGuard};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{Adapter, Playbook};
use std::collections::hash_map::RandomState;
use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::sync::Arc;

/// A gateway is down if nothing succeeds for this long after a failed attempt. The first retry comes after 30 seconds by default, and an
/// operator should know within a minute.
const DOWN_AFTER_MS: i64 = 45_000;
/// A message leaves the backlog when its retry is overdue by this much.
const RETRY_GRACE_MS: i64 = 60_000;
/// The maximum number of messages tracked per channel, at about 50 bytes each. Beyond it, the count is a lower bound.
const TRACKED_MESSAGES_MAX: usize = 100_000;

/// All gateways of this node, by channel.
#[derive(Default)]
pub struct GatewayHealth {
    hasher: RandomState,
    /// Counts the parked messages.
    admission: Arc<Backlog>,
    gateways: Mutex<BTreeMap<Name, GatewayRecord>>,
}

#[derive(Default)]
struct GatewayRecord {
    /// Attempts that failed since the last success.
    failures: u32,
    /// When the first of these attempts started.
    failing_since: Option<Timestamp>,
    last_error: String,
    last_response_at: Option<Timestamp>,
    /// Whether the current outage has been logged.
    is_outage_logged: bool,
    /// The backlog, keyed by a hash of the contact id.
    backlog: HashMap<u64, BacklogRecord>,
}

struct BacklogRecord {
    since: Timestamp,
    /// The entry expires at this time unless the message is dispatched again.
    until: Timestamp,
}

/// A snapshot of a gateway's health.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GatewayStatus {
    /// The start of the current outage. `None` if the gateway is up or was never tried.
    pub down_since: Option<Timestamp>,
    /// The error of the last attempt. Empty if that attempt did not fail.
    pub last_error: String,
    /// The time of the last attempt that the gateway accepted or rejected.
    pub last_response_at: Option<Timestamp>,
    /// The number of messages in the backlog.
    pub waiting: usize,
    /// When the oldest message in the backlog was first dispatched.
    pub waiting_since: Option<Timestamp>,
}

/// A gateway that went down, or came back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayChange {
    pub channel: Name,
    /// The status after the change.
    pub status: GatewayStatus,
}

impl GatewayHealth {
    pub fn new(admission: Arc<Backlog>) -> Self {
        GatewayHealth { admission, ..GatewayHealth::default() }
    }

    /// Adds a dispatched message to the backlog, or extends its entry.
    pub fn record_dispatch(&self, message: &OutboundMessage, adapter: &Adapter) {
        let key = self.hasher.hash_one(&message.contact_id);
        let timeout_ms = retry_delay_ms(&message.contact_id, message.attempt, adapter);
        let until = message.dispatched_at.plus_ms(timeout_ms + RETRY_GRACE_MS);
        let mut gateways = self.gateways();
        let backlog = &mut gateways.entry(Name::clone(&message.channel)).or_default().backlog;
        let has_capacity = backlog.len() < TRACKED_MESSAGES_MAX;
        match backlog.get_mut(&key) {
            Some(existing) => existing.until = until,
            None if has_capacity => {
                backlog.insert(key, BacklogRecord { since: message.dispatched_at, until });
            }
            None => {}
        }
    }

    /// Updates the backlog with a message's result, whether or not the gateway was contacted.
    pub fn record_result(&self, message: &OutboundMessage, result: &DispatchResult) {
        let key = self.hasher.hash_one(&message.contact_id);
        let mut gateways = self.gateways();
        let Some(gateway) = gateways.get_mut(&message.channel) else { return };
        match result {
            DispatchResult::Sent | DispatchResult::Refused { .. } => {
                gateway.backlog.remove(&key);
            }
            _ if result.congestion().is_some() => {
                gateway.backlog.remove(&key);
            }
            DispatchResult::NotSent { not_before: Some(not_before), .. } => {
                if let Some(existing) = gateway.backlog.get_mut(&key) {
                    existing.until = existing.until.max(not_before.plus_ms(RETRY_GRACE_MS));
                }
            }
            DispatchResult::NotSent { .. } | DispatchResult::Doubtful { .. } => {}
        }
    }

    /// Updates the gateway's health with the result of an attempt.
    pub fn record_attempt(&self, channel: &Name, started_at: Timestamp, result: &DispatchResult) {
        let mut gateways = self.gateways();
        let gateway = gateways.entry(Name::clone(channel)).or_default();
        match result {
            DispatchResult::Sent | DispatchResult::Refused { .. } => {
                (gateway.failures, gateway.failing_since) = (0, None);
                gateway.last_error.clear();
                gateway.last_response_at = Some(started_at);
            }
            DispatchResult::NotSent { reason, .. } | DispatchResult::Doubtful { reason } => {
                gateway.failures = gateway.failures.saturating_add(1);
                gateway.failing_since =
                    Some(gateway.failing_since.map_or(started_at, |since| since.min(started_at)));
                gateway.last_error.clone_from(reason);
            }
        }
    }

    /// Gateways that went down or recovered since the last call.
    pub fn take_changes(&self, now: Timestamp) -> Vec<GatewayChange> {
        let mut changes = Vec::new();
        for (channel, gateway) in self.gateways().iter_mut() {
            let is_down = gateway.is_down(now);
            if is_down != gateway.is_outage_logged {
                gateway.is_outage_logged = is_down;
                let status = gateway.status(self.admission.count_parked(channel).0, now);
                changes.push(GatewayChange { channel: Name::clone(channel), status });
            }
        }
        changes
    }

    /// The status of every gateway in the playbook. Gateways of earlier playbooks are reported as idle, because a metric never disappears
    /// once it has been exported.
    pub fn statuses(&self, playbook: &Playbook, now: Timestamp) -> BTreeMap<Name, GatewayStatus> {
        let mut gateways = self.gateways();
        for (name, _) in playbook.adapters() {
            gateways.entry(name.into()).or_default();
        }
        let status = |(name, gateway): (&Name, &mut GatewayRecord)| {
            if playbook.adapter(name).is_none() {
                *gateway = GatewayRecord::default();
            }

            let (parked_count, first_expiry) = self.admission.count_parked(name);
            let parked_since = first_expiry
                .zip(playbook.adapter(name))
                .map(|(at, adapter)| at.plus_ms(-adapter.give_up_after_ms));
            let mut status = gateway.status(parked_count, now);
            status.waiting_since = status.waiting_since.into_iter().chain(parked_since).min();
            (Name::clone(name), status)
        };
        gateways.iter_mut().map(status).collect()
    }

    fn gateways(&self) -> MutexGuard<'_, BTreeMap<Name, GatewayRecord>> {
        self.gateways.lock()
    }
}

impl GatewayRecord {
    fn is_down(&self, now: Timestamp) -> bool {
        let has_timed_out = self.failing_since.is_some_and(|since| now.since_ms(since) >= DOWN_AFTER_MS);
        has_timed_out || self.failures >= FAILURES_MAX
    }

    fn status(&mut self, parked_count: usize, now: Timestamp) -> GatewayStatus {
        // A message whose retry is overdue may be among the parked ones.
        let cutoff = if parked_count > 0 { now.plus_ms(RETRY_GRACE_MS) } else { now };
        self.backlog.retain(|_, record| cutoff < record.until);

        GatewayStatus {
            down_since: self.failing_since.filter(|_| self.is_down(now)),
            last_error: self.last_error.clone(),
            last_response_at: self.last_response_at,
            waiting: self.backlog.len() + parked_count,
            waiting_since: self.backlog.values().map(|record| record.since).min(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::compile::compile;
    use playbook::base::customer_id::CustomerId;
    use playbook::base::value::Value;
    use playbook::dictionary::Dictionary;

    fn playbook(channels: &str) -> Playbook {
        let text = format!(
            "tags: [{{id: age, type: int}}]\nkpi: {{active: clv}}\n\
             offers: [{{id: a, channels: [sms], value: {{clv: \"1\"}}}}]\nchannels: {{{channels}}}\n"
        );
        let files = [("all.yaml".to_owned(), text)];
        compile(&files, &Dictionary::default()).expect("a playbook").playbook
    }

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_ms(seconds * 1_000)
    }

    fn message(contact: &str, attempt: u32, dispatched_s: i64) -> OutboundMessage {
        OutboundMessage {
            customer: CustomerId::new("ann").expect("an id"),
            contact_id: contact.into(),
            attempt,
            channel: "sms".into(),
            purpose: "service".into(),
            offer: "a".into(),
            line: None,
            content: Value::Null,
            script: String::new(),
            to: None,
            instruction: None,
            order: None,
            hold_attributes: None,
            traceparent: None,
            is_at_most_once: false,
            dispatched_at: at(dispatched_s),
            begin_by: at(dispatched_s + 20),
            expires_at: at(86_400),
        }
    }

    fn failed() -> DispatchResult {
        DispatchResult::NotSent { reason: "nobody listens".into(), not_before: None }
    }

    const SMS: &str = "sms: {kind: file, path: a}, app: {kind: inbound}";

    #[test]
    fn a_gateway_is_down_after_consecutive_failures_or_a_timeout() {
        let health = GatewayHealth::default();
        let playbook = playbook(SMS);
        let sms = Name::from("sms");
        let down_since = |seconds| health.statuses(&playbook, at(seconds))[&sms].down_since;
        health.record_attempt(&sms, at(1), &failed());
        assert_eq!(
            (down_since(45), down_since(46)),
            (None, Some(at(1))),
            "a single failure marks it down after the timeout"
        );
        health.record_attempt(&sms, at(50), &DispatchResult::Sent);
        assert_eq!(down_since(1_000), None);
        (0..FAILURES_MAX).for_each(|n| health.record_attempt(&sms, at(1_000 + i64::from(n)), &failed()));
        assert_eq!(down_since(1_005), Some(at(1_000)), "consecutive failures mark it down at once");
        let refused = DispatchResult::Refused { reason: "no such number".into() };
        health.record_attempt(&sms, at(1_010), &refused);
        assert_eq!(down_since(2_000), None, "a rejection shows that the gateway is up");
    }

    #[test]
    fn each_health_change_is_reported_once_with_the_backlog() {
        let health = GatewayHealth::default();
        let playbook = playbook(SMS);
        let sms = Name::from("sms");
        let adapter = playbook.adapter("sms").expect("an adapter");
        for n in 0..6 {
            let message = message(&format!("c-{n}"), 1, n);
            health.record_dispatch(&message, adapter);
            health.record_attempt(&sms, at(n), &failed());
            health.record_result(&message, &failed());
        }
        let changes = health.take_changes(at(6));
        assert_eq!(changes.len(), 1);
        let GatewayStatus { down_since, last_error, waiting, waiting_since, .. } = &changes[0].status;
        assert_eq!((*down_since, &**last_error), (Some(at(0)), "nobody listens"));
        assert_eq!((*waiting, *waiting_since), (6, Some(at(0))));
        assert!(health.take_changes(at(7)).is_empty(), "already reported");
        health.record_attempt(&sms, at(8), &DispatchResult::Sent);
        health.record_result(&message("c-0", 2, 8), &DispatchResult::Sent);
        let changes = health.take_changes(at(9));
        assert_eq!((changes[0].status.down_since, changes[0].status.waiting), (None, 5));
        assert!(health.take_changes(at(10)).is_empty(), "already reported");
    }

    #[test]
    fn a_message_stays_in_the_backlog_while_it_is_retried() {
        let health = GatewayHealth::default();
        let playbook = playbook(SMS);
        let adapter = playbook.adapter("sms").expect("an adapter");
        let waiting = |seconds| health.statuses(&playbook, at(seconds))[&Name::from("sms")].waiting;
        health.record_dispatch(&message("c-1", 1, 0), adapter);
        assert_eq!(waiting(89), 1);
        health.record_dispatch(&message("c-1", 2, 35), adapter);
        assert_eq!(waiting(150), 1, "the second retry delay is longer");
        assert_eq!(waiting(400), 0, "abandoned, or moved to another node");
        health.record_dispatch(&message("c-2", 1, 400), adapter);
        let busy = DispatchResult::NotSent { reason: "busy".into(), not_before: Some(at(4_000)) };
        health.record_result(&message("c-2", 1, 400), &busy);
        assert_eq!(waiting(4_000), 1, "the gateway requested a later retry");
    }

    #[test]
    fn a_removed_gateway_is_reported_as_idle() {
        let health = GatewayHealth::default();
        let sms = Name::from("sms");
        (0..FAILURES_MAX).for_each(|_| health.record_attempt(&sms, at(0), &failed()));
        let next = playbook("push: {kind: file, path: a}, sms: {kind: inbound}");
        let statuses = health.statuses(&next, at(1));
        assert_eq!(statuses.keys().map(|name| &**name).collect::<Vec<_>>(), ["push", "sms"]);
        assert_eq!(statuses[&sms], GatewayStatus::default());
    }
}
