//! Fulfilment orders, tracked until the external system reports a result.
//!
//! An order is saved by the turn that creates it, and the node's gateway retries it under one idempotency key until it is
//! accepted or expires. Results are kept for a limited time. Orders are stored after the billing instructions, in the same
//! section. For the handling of results, see [`crate::orders`].

use crate::state::encoding::packed_msgpack::unpack_if_packed;
use crate::state::journey::JourneyInstance;
use crate::state::orders::billing::Billing;
use crate::state::orders::sales::{OrderAccount, SalesLedger};
use crate::state::section::{SectionBytes, SectionFormat};
use crate::state::sending::attempts::StoredAttempts;
use crate::state::{AttemptStatus, Attempts, DeliveryState, Retried};
use playbook::base::msgpack;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::unreadable::Unreadable;
use playbook::orders::{ON_DONE, ON_FAILED};
use playbook::{Name, Value};
use serde::{Deserialize, Serialize};
use std::ops::{Deref, DerefMut};

/// Maximum open orders per customer, about 300 bytes each. Further orders fail immediately.
pub const OPEN_MAX: usize = 32;
/// Maximum settled orders; the oldest are evicted.
const SETTLED_MAX: usize = 32;
/// Retention of settled orders.
const SETTLED_RETENTION_MS: i64 = 90 * DAY_MS;

/// A fulfilment request to another system.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Order {
    /// The idempotency key.
    pub key: Name,
    /// The id of the order's template in the playbook.
    pub order: Name,
    /// The channel of the fulfilment system.
    pub channel: Name,
    /// The offer whose acceptance placed the order.
    #[serde(default)]
    pub offer: Option<Name>,
    /// The decision that made the offer.
    #[serde(default)]
    pub decision_id: Option<Name>,
    /// The journey that placed the order or awaits its result.
    #[serde(default)]
    pub journey: Option<JourneyRef>,
    #[serde(default)]
    pub line: Option<Name>,
    /// Additional payload; cleared once the system has accepted the order.
    #[serde(default)]
    pub data: Vec<(Name, Value)>,
    #[serde(rename = "made_at")]
    pub created_at: Timestamp,
    pub state: OrderState,
    /// When the state last changed, by the external system's clock.
    pub changed_at: Timestamp,
    /// The reason why the order, or the last attempt to send it, failed.
    #[serde(default)]
    pub reason: Option<Name>,
    /// A code for the customer, such as a voucher code or an activation key.
    #[serde(default)]
    pub code: Option<Name>,
    pub attempts: u32,
    /// When the next attempt or the timeout is due.
    #[serde(default)]
    pub next_at: Option<Timestamp>,
    /// It is not dispatched at or after this time.
    pub give_up_at: Timestamp,
    /// How long the system may take to report a result. With `None`, acceptance completes the order.
    #[serde(default)]
    pub report_within_ms: Option<i64>,
    /// The time of the system's latest result report.
    #[serde(default)]
    pub reported_at: Option<Timestamp>,
    /// Whether the system may have accepted the order although no acknowledgement arrived.
    #[serde(default)]
    pub is_doubtful: bool,
    /// `None` for an order of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<Box<OrderAccount>>,
    /// Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<AttemptStatus>,
}

playbook::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum OrderState {
        /// The system has not accepted the order yet.
        Waiting = "waiting",
        /// The system has accepted the order, and has yet to report a result.
        Taken = "taken",
        Done = "done",
        /// The order failed permanently.
        Failed = "failed",
    }
}

/// Identifies a journey instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JourneyRef {
    pub journey: Name,
    /// Distinguishes instances of the same journey.
    #[serde(default)]
    pub key: Option<Name>,
    pub entered_at: Timestamp,
}

impl From<&JourneyInstance> for JourneyRef {
    fn from(instance: &JourneyInstance) -> Self {
        JourneyRef {
            journey: Name::clone(&instance.journey),
            key: instance.key.clone(),
            entered_at: instance.entered_at,
        }
    }
}

impl Order {
    /// Its `reason` in the API: why it has failed, or has not been accepted yet.
    pub fn description(&self) -> Option<Name> {
        if self.status.is_some() { self.attempts().description() } else { self.reason.clone() }
    }

    /// Whether its result is not known yet.
    pub fn is_open(&self) -> bool {
        matches!(self.state, OrderState::Waiting | OrderState::Taken)
    }

    /// Whether it was reported as failed, or was refused or unsent without a doubtful attempt.
    pub fn has_definitely_failed(&self) -> bool {
        self.state == OrderState::Failed && !self.is_doubtful
    }

    /// Whether it timed out, so that the system may have carried it out.
    pub fn is_in_doubt(&self) -> bool {
        self.state == OrderState::Failed && self.is_doubtful
    }

    /// The key of the text that reports its result; `None` while that is unknown.
    pub(crate) fn result_text_key(&self) -> Option<&'static str> {
        if self.state == OrderState::Done {
            return Some(ON_DONE);
        }
        self.has_definitely_failed().then_some(ON_FAILED)
    }

    /// Whether it waits for the end of a sending pause.
    pub fn is_paused(&self) -> bool {
        self.account.as_ref().is_some_and(|account| account.is_paused)
    }

    /// The time by which the order has a result or times out.
    pub fn result_deadline(&self) -> Timestamp {
        let last = if self.state == OrderState::Taken { self.changed_at } else { self.give_up_at };
        self.next_at.unwrap_or(last).max(last.plus_ms(self.report_within_ms.unwrap_or(0)))
    }

    fn is_expired(&self, now: Timestamp) -> bool {
        !self.is_open() && now.since_ms(self.changed_at) > SETTLED_RETENTION_MS
    }

    /// Records the final state.
    pub(crate) fn settle(&mut self, state: OrderState, reason: Option<Name>, at: Timestamp) {
        if let Some(account) = &mut self.account {
            account.has_new_result |= self.state != state;
        }
        (self.state, self.reason, self.changed_at) = (state, reason, at);
        self.next_at = None;
        self.status = None;
        self.data.clear();
    }
}

/// An order without an account does not store that an attempt is in flight.
impl Retried for Order {
    fn stored_attempts(&self) -> StoredAttempts {
        let state = match &self.account {
            _ if self.is_doubtful => DeliveryState::Doubtful,
            Some(account) if account.is_in_flight => DeliveryState::InFlight,
            _ => DeliveryState::NotSent,
        };

        Attempts {
            count: self.attempts,
            state,
            next_at: self.next_at.unwrap_or(self.give_up_at),
            give_up_at: Some(self.give_up_at),
            last_error: self.reason.clone(),
            status: self.status,
        }
    }

    fn store_attempts(&mut self, attempts: StoredAttempts) {
        self.attempts = attempts.count;
        self.is_doubtful = attempts.state == DeliveryState::Doubtful;
        // A settled order has no timer.
        self.next_at = self.is_open().then_some(attempts.next_at);
        self.reason = attempts.last_error;
        self.status = attempts.status;
        if let Some(account) = &mut self.account {
            account.is_in_flight = attempts.state == DeliveryState::InFlight;
        }
    }
}

/// All orders of a customer, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Orders(Vec<Order>);

impl Orders {
    /// All stored orders, oldest first.
    pub fn all(&self) -> &[Order] {
        &self.0
    }

    pub fn get(&self, key: &str) -> Option<&Order> {
        self.0.iter().find(|order| *order.key == *key)
    }

    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut Order> {
        self.0.iter_mut().find(|order| *order.key == *key)
    }

    /// The order placed by accepting this offer of this decision.
    pub fn for_acceptance(&self, decision_id: &str, offer: &str) -> Option<&Order> {
        let is_match = |order: &&Order| {
            order.decision_id.as_deref() == Some(decision_id) && order.offer.as_deref() == Some(offer)
        };
        self.0.iter().find(is_match)
    }

    /// The last order of this kind that a journey made or waits for.
    pub fn for_journey(&self, journey: &JourneyRef, order: &str) -> Option<&Order> {
        self.0
            .iter()
            .rfind(|candidate| candidate.journey.as_ref() == Some(journey) && *candidate.order == *order)
    }

    /// The earliest timer.
    pub fn next_at(&self) -> Option<Timestamp> {
        self.0.iter().filter_map(|order| order.next_at).min()
    }

    pub fn is_full(&self) -> bool {
        self.0.iter().filter(|order| order.is_open()).count() >= OPEN_MAX
    }

    pub fn add(&mut self, order: Order) {
        let now = order.created_at;
        self.0.push(order);
        self.remove_expired(now);
    }

    /// Whether any settled order is past its retention.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.0.iter().any(|order| order.is_expired(now))
    }

    /// Drops settled orders that are past their retention or exceed the limit.
    pub fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|order| !order.is_expired(now));
        let settled = self.0.iter().filter(|order| !order.is_open()).count();
        for _ in SETTLED_MAX..settled {
            // A doubtful order may still get its result, and a new one may have yet to be booked, so they are evicted last.
            let candidates = (0..self.0.len()).filter(|ix| !self.0[*ix].is_open());
            let oldest = candidates.min_by_key(|ix| {
                let order = &self.0[*ix];
                order.created_at == now || order.is_in_doubt()
            });
            oldest.map(|ix| self.0.remove(ix));
        }
    }

    /// Adopts a merged customer's orders. None is dropped, so the limit may be exceeded.
    pub fn absorb(&mut self, other: &Orders) {
        for order in &other.0 {
            if self.get(&order.key).is_none() {
                self.0.push(order.clone());
            }
        }
        self.0.shared_sort_by_key(|order| order.created_at);
    }

    /// Removes and returns the matching orders.
    pub(crate) fn take_where(&mut self, predicate: impl Fn(&Order) -> bool) -> Vec<Order> {
        self.0.extract_if(.., |order| predicate(order)).collect()
    }

    /// Drops the open orders after an unmerge. The survivor keeps those that it does not return, and accounts for late results.
    pub fn clear_after_unmerge(&mut self) {
        self.0.retain(|order| !order.is_open());
        self.0.iter_mut().for_each(|order| order.account = None);
    }
}

/// The section that holds billing instructions and orders.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BillingWithOrders {
    billing: Billing,
    pub orders: Orders,
    pub ledger: SalesLedger,
}

impl Deref for BillingWithOrders {
    type Target = Billing;

    fn deref(&self) -> &Billing {
        &self.billing
    }
}

impl DerefMut for BillingWithOrders {
    fn deref_mut(&mut self) -> &mut Billing {
        &mut self.billing
    }
}

impl SectionFormat for BillingWithOrders {
    fn encode_section(&self, out: &mut Vec<u8>) {
        self.billing.encode_section(out);
        if !self.orders.0.is_empty() || !self.ledger.is_empty() {
            // Named fields, so that later releases can add some.
            msgpack::write_named(out, &self.orders);
        }
        if !self.ledger.is_empty() {
            msgpack::write_named(out, &self.ledger);
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let plain = unpack_if_packed(section)?;
        let mut input = msgpack::Reader::new(&plain);
        let billing = input.read().map_err(|error| Unreadable::new("billing", error))?;
        let mut decoded = BillingWithOrders { billing, ..BillingWithOrders::default() };
        if !input.is_at_end() {
            decoded.orders = input.read().map_err(|error| Unreadable::new("orders", error))?;
        }
        if !input.is_at_end() {
            decoded.ledger = input.read().map_err(|error| Unreadable::new("sales", error))?;
        }
        Ok(decoded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    fn order(key: &str, state: OrderState) -> Order {
        let at = Timestamp::from_ms(5);
        Order {
            key: key.into(),
            order: "pass".into(),
            channel: "crm".into(),
            offer: Some("pass-5".into()),
            decision_id: Some("d-1".into()),
            journey: None,
            line: None,
            data: vec![("gb".into(), Value::Int(5))],
            created_at: at,
            state,
            changed_at: at,
            reason: None,
            code: None,
            attempts: 1,
            next_at: Some(at),
            give_up_at: at.plus_ms(DAY_MS),
            report_within_ms: Some(DAY_MS),
            reported_at: None,
            is_doubtful: false,
            account: None,
            status: None,
        }
    }

    fn read(bytes: Vec<u8>) -> Result<BillingWithOrders, Unreadable> {
        let snapshot: Arc<[u8]> = bytes.into();
        let end = snapshot.len();
        BillingWithOrders::decode_section(&SectionBytes::new(&snapshot, 0..end))
    }

    #[test]
    fn nodes_of_two_releases_read_each_others_instructions() {
        let mut section = BillingWithOrders::default();
        let mut legacy_bytes = Vec::new();
        Billing::default().encode_section(&mut legacy_bytes);
        assert_eq!(read(legacy_bytes.clone()), Ok(section.clone()), "as an earlier release wrote it");
        section.orders.add(order("o-1", OrderState::Waiting));
        let mut bytes = Vec::new();
        section.encode_section(&mut bytes);
        assert_eq!(read(bytes.clone()), Ok(section));
        let legacy: Billing = rmp_serde::from_slice(&bytes).expect("an earlier release reads it");
        assert_eq!(legacy, Billing::default());
        assert!(bytes.starts_with(&legacy_bytes));
        assert!(read(bytes[..bytes.len() - 1].to_vec()).is_err(), "truncated orders are an error");
    }

    #[test]
    fn settled_orders_are_evicted_and_open_ones_kept() {
        let mut orders = Orders::default();
        orders.add(order("o-open", OrderState::Taken));
        (0..40).for_each(|number| orders.add(order(&format!("o-{number}"), OrderState::Done)));
        assert_eq!(orders.all().len(), 1 + SETTLED_MAX);
        assert!(orders.get("o-open").is_some() && orders.get("o-7").is_none() && orders.get("o-8").is_some());
        orders.remove_expired(Timestamp::from_ms(5 + 91 * DAY_MS));
        assert_eq!(orders.all().len(), 1);
    }
}
