//! This node's view of each channel's gateway: whether it is up, since when it is down, and its backlog.
//!
//! Pure data: the caller supplies the time. A message is in the backlog from its first attempt until the gateway accepts or
//! rejects it. One that is not retried in time was abandoned, is in quiet hours, or has moved to another node. The complete list
//! of waiting messages is in the customers' outboxes.

use crate::gateway::breaker::FAILURES_MAX;
use engine::command::dispatch_report::DispatchResult;
use engine::command::send_and_retry::OutboundMessage;
use engine::customer::outbox::retry_delay_ms;
use parking_lot::{Mutex, MutexGuard};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{Adapter, Playbook};
use std::collections::hash_map::RandomState;
use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;

/// Without a success for this long after an attempt that failed, a gateway is down: a first retry comes after 30 seconds, by default,
/// and an operator is to know within a minute.
const PATIENCE_MS: i64 = 45_000;
/// A message that is this late to be handed out again waits no more.
const LATE_MS: i64 = 60_000;
/// Messages counted for one channel at most, some 50 bytes each. More of them are "at least so many".
const COUNTED_MAX: usize = 100_000;

/// All gateways of this node, by channel.
#[derive(Default)]
pub struct GatewayHealth {
    hasher: RandomState,
    gateways: Mutex<BTreeMap<Name, GatewayRecord>>,
}

#[derive(Default)]
struct GatewayRecord {
    /// Attempts that failed since the last success.
    failures: u32,
    /// When the first of them began.
    failing_since: Option<Timestamp>,
    last_error: String,
    answered_at: Option<Timestamp>,
    /// Whether the log has said that it is down.
    is_announced: bool,
    /// By a hash of their contact.
    waiting: HashMap<u64, WaitRecord>,
}

struct WaitRecord {
    since: Timestamp,
    /// Handed out again by then, or gone.
    until: Timestamp,
}

/// A gateway at a moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GatewayStatus {
    /// Since when it takes no messages; `None`: it took the last one, or it was never tried.
    pub down_since: Option<Timestamp>,
    /// Why the last attempt failed; empty: it did not.
    pub last_error: String,
    /// When the last message was tried that it took or refused.
    pub answered_at: Option<Timestamp>,
    /// Messages that wait for it.
    pub waiting: usize,
    /// When the one that waits longest was first handed out.
    pub waiting_since: Option<Timestamp>,
}

/// A gateway that went down, or came back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayChange {
    pub channel: Name,
    /// As it is now.
    pub status: GatewayStatus,
}

impl GatewayHealth {
    /// A message is on its way to its gateway.
    pub fn hand_out(&self, message: &OutboundMessage, adapter: &Adapter) {
        let key = self.hasher.hash_one(&message.contact_id);
        let patience = retry_delay_ms(&message.contact_id, message.attempt, adapter);
        let until = message.dispatched_at.plus_ms(patience + LATE_MS);
        let mut gateways = self.gateways();
        let waiting = &mut gateways.entry(Name::clone(&message.channel)).or_default().waiting;
        let has_room = waiting.len() < COUNTED_MAX;
        match waiting.get_mut(&key) {
            Some(known) => known.until = until,
            None if has_room => {
                waiting.insert(key, WaitRecord { since: message.dispatched_at, until });
            }
            None => {}
        }
    }

    /// What became of a message, whether or not its gateway was asked.
    pub fn note_result(&self, message: &OutboundMessage, result: &DispatchResult) {
        let key = self.hasher.hash_one(&message.contact_id);
        let mut gateways = self.gateways();
        let Some(gateway) = gateways.get_mut(&message.channel) else { return };
        match result {
            DispatchResult::Sent | DispatchResult::Refused { .. } => {
                gateway.waiting.remove(&key);
            }
            DispatchResult::NotSent { not_before: Some(not_before), .. } => {
                if let Some(known) = gateway.waiting.get_mut(&key) {
                    known.until = known.until.max(not_before.plus_ms(LATE_MS));
                }
            }
            DispatchResult::NotSent { .. } | DispatchResult::Doubtful { .. } => {}
        }
    }

    /// The gateway was asked, from `began` on, and this is what it said.
    pub fn note_attempt(&self, channel: &Name, began: Timestamp, result: &DispatchResult) {
        let mut gateways = self.gateways();
        let gateway = gateways.entry(Name::clone(channel)).or_default();
        match result {
            DispatchResult::Sent | DispatchResult::Refused { .. } => {
                (gateway.failures, gateway.failing_since) = (0, None);
                gateway.last_error.clear();
                gateway.answered_at = Some(began);
            }
            DispatchResult::NotSent { reason, .. } | DispatchResult::Doubtful { reason } => {
                gateway.failures = gateway.failures.saturating_add(1);
                gateway.failing_since = Some(gateway.failing_since.map_or(began, |known| known.min(began)));
                gateway.last_error.clone_from(reason);
            }
        }
    }

    /// Gateways that went down or came back since this was last asked.
    pub fn take_changes(&self, now: Timestamp) -> Vec<GatewayChange> {
        let mut changes = Vec::new();
        for (channel, gateway) in self.gateways().iter_mut() {
            let is_down = gateway.is_down(now);
            if is_down != gateway.is_announced {
                gateway.is_announced = is_down;
                changes.push(GatewayChange { channel: Name::clone(channel), status: gateway.status(now) });
            }
        }
        changes
    }

    /// Every gateway of a playbook, and those of earlier ones, which are at rest: a metric that was shown once is always there.
    pub fn statuses(&self, playbook: &Playbook, now: Timestamp) -> BTreeMap<Name, GatewayStatus> {
        let mut gateways = self.gateways();
        for (name, _) in playbook.adapters() {
            gateways.entry(name.into()).or_default();
        }
        let status = |(name, gateway): (&Name, &mut GatewayRecord)| {
            if playbook.adapter(name).is_none() {
                *gateway = GatewayRecord::default();
            }
            (Name::clone(name), gateway.status(now))
        };
        gateways.iter_mut().map(status).collect()
    }

    fn gateways(&self) -> MutexGuard<'_, BTreeMap<Name, GatewayRecord>> {
        self.gateways.lock()
    }
}

impl GatewayRecord {
    fn is_down(&self, now: Timestamp) -> bool {
        let is_long = self.failing_since.is_some_and(|since| now.since_ms(since) >= PATIENCE_MS);
        is_long || self.failures >= FAILURES_MAX
    }

    fn status(&mut self, now: Timestamp) -> GatewayStatus {
        self.waiting.retain(|_, one| now < one.until);
        GatewayStatus {
            down_since: self.failing_since.filter(|_| self.is_down(now)),
            last_error: self.last_error.clone(),
            answered_at: self.answered_at,
            waiting: self.waiting.len(),
            waiting_since: self.waiting.values().map(|one| one.since).min(),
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

    fn message(contact: &str, attempt: u32, handed_s: i64) -> OutboundMessage {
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
            dispatched_at: at(handed_s),
            begin_by: at(handed_s + 20),
            expires_at: at(86_400),
        }
    }

    fn failed() -> DispatchResult {
        DispatchResult::NotSent { reason: "nobody listens".into(), not_before: None }
    }

    const SMS: &str = "sms: {kind: file, path: a}, app: {kind: inbound}";

    #[test]
    fn a_gateway_is_down_after_failures_in_a_row_or_when_nothing_succeeds_for_most_of_a_minute() {
        let (health, playbook) = (GatewayHealth::default(), playbook(SMS));
        let sms = Name::from("sms");
        let down_since = |seconds| health.statuses(&playbook, at(seconds))[&sms].down_since;
        health.note_attempt(&sms, at(1), &failed());
        assert_eq!((down_since(45), down_since(46)), (None, Some(at(1))), "one message that failed");
        health.note_attempt(&sms, at(50), &DispatchResult::Sent);
        assert_eq!(down_since(1_000), None);
        (0..FAILURES_MAX).for_each(|n| health.note_attempt(&sms, at(1_000 + i64::from(n)), &failed()));
        assert_eq!(down_since(1_005), Some(at(1_000)), "many messages that failed");
        let refused = DispatchResult::Refused { reason: "no such number".into() };
        health.note_attempt(&sms, at(1_010), &refused);
        assert_eq!(down_since(2_000), None, "who refuses a message is there");
    }

    #[test]
    fn each_health_change_is_reported_once_with_the_backlog() {
        let (health, playbook) = (GatewayHealth::default(), playbook(SMS));
        let sms = Name::from("sms");
        let adapter = playbook.adapter("sms").expect("an adapter");
        for n in 0..6 {
            let message = message(&format!("c-{n}"), 1, n);
            health.hand_out(&message, adapter);
            health.note_attempt(&sms, at(n), &failed());
            health.note_result(&message, &failed());
        }
        let changes = health.take_changes(at(6));
        assert_eq!(changes.len(), 1);
        let GatewayStatus { down_since, last_error, waiting, waiting_since, .. } = &changes[0].status;
        assert_eq!((*down_since, &**last_error), (Some(at(0)), "nobody listens"));
        assert_eq!((*waiting, *waiting_since), (6, Some(at(0))));
        assert!(health.take_changes(at(7)).is_empty(), "told before");
        health.note_attempt(&sms, at(8), &DispatchResult::Sent);
        health.note_result(&message("c-0", 2, 8), &DispatchResult::Sent);
        let changes = health.take_changes(at(9));
        assert_eq!((changes[0].status.down_since, changes[0].status.waiting), (None, 5));
        assert!(health.take_changes(at(10)).is_empty(), "told before");
    }

    #[test]
    fn a_message_waits_as_long_as_its_customer_hands_it_out_again() {
        let (health, playbook) = (GatewayHealth::default(), playbook(SMS));
        let adapter = playbook.adapter("sms").expect("an adapter");
        let waiting = |seconds| health.statuses(&playbook, at(seconds))[&Name::from("sms")].waiting;
        health.hand_out(&message("c-1", 1, 0), adapter);
        assert_eq!(waiting(89), 1);
        health.hand_out(&message("c-1", 2, 35), adapter);
        assert_eq!(waiting(150), 1, "the second wait is longer");
        assert_eq!(waiting(400), 0, "given up, or another node's by now");
        health.hand_out(&message("c-2", 1, 400), adapter);
        let busy = DispatchResult::NotSent { reason: "busy".into(), not_before: Some(at(4_000)) };
        health.note_result(&message("c-2", 1, 400), &busy);
        assert_eq!(waiting(4_000), 1, "its gateway asked for patience");
    }

    #[test]
    fn a_channel_without_a_gateway_any_more_is_at_rest() {
        let health = GatewayHealth::default();
        let sms = Name::from("sms");
        (0..FAILURES_MAX).for_each(|_| health.note_attempt(&sms, at(0), &failed()));
        let next = playbook("push: {kind: file, path: a}, sms: {kind: inbound}");
        let told = health.statuses(&next, at(1));
        assert_eq!(told.keys().map(|name| &**name).collect::<Vec<_>>(), ["push", "sms"]);
        assert_eq!(told[&sms], GatewayStatus::default());
    }
}
