//! The targets of offers that are accepted through events (`accepted_by`), and the customer's progress towards them.
//!
//! Each presentation has its own target, so a failed message affects no other. For presentation and acceptance, see
//! [`crate::offers::targets`].

use crate::state::offers::recommendations::PresentedPrice;
use playbook::base::arithmetic::Arithmetic;
use playbook::base::decision_request::Direction;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::{Name, Value};
use serde::{Deserialize, Serialize};

/// Maximum targets per customer, about 200 bytes each.
const TARGETS_MAX: usize = 32;
/// Maximum separate amounts per target. Further ones are added to the latest.
const AMOUNTS_MAX: usize = 64;
/// How long after its window a target still accepts late events and reversals, since files can arrive days late.
const GRACE_PERIOD_MS: i64 = 14 * DAY_MS;
/// The tolerance for floating-point error in sums.
const EPSILON: f64 = 1e-6;

/// All targets of a customer, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Targets(pub Vec<Target>);

/// The sum that a customer must reach to accept one decision's offer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Target {
    pub offer: Name,
    /// The decision that selected the offer.
    pub decision_id: String,
    /// Its contact, if it has one.
    pub contact_id: Option<String>,
    /// The decision's channel.
    pub channel: Name,
    /// Whether the offer is sent or shown.
    pub direction: Direction,
    pub decided_at: Timestamp,
    /// The sum to reach.
    pub at_least: f64,
    /// The length of the window.
    pub within_ms: i64,
    /// The start of the window, or `None` until the offer is known to have been presented.
    pub presented_at: Option<Timestamp>,
    /// The end of the window.
    pub until: Timestamp,
    /// Contributions and reversals, sorted by event time.
    pub amounts: Vec<Amount>,
    /// The data of the event that reached the target, for the order.
    pub event: Vec<(Name, Value)>,
    pub state: TargetState,
    /// The price that the decision presented.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<PresentedPrice>,
}

/// One event's contribution to a target.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Amount {
    /// The event's time.
    pub at: Timestamp,
    /// Negative for a reversal.
    pub amount: f64,
    /// Whether the event arrived while the message was awaiting the gateway's result.
    pub is_in_flight: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TargetState {
    /// Not reached yet.
    Open,
    /// Reached, and the offer is accepted.
    Accepted,
    /// Accepted, and then reversed.
    Reversed,
}

impl Target {
    /// Adds an event's contribution.
    pub(crate) fn add(&mut self, amount: Amount) {
        let is_full = self.amounts.len() >= AMOUNTS_MAX;
        match self.amounts.last_mut() {
            Some(last) if is_full => last.amount = Arithmetic::Decimal.sum(last.amount, amount.amount),
            _ => self.amounts.push(amount),
        }
        self.amounts.shared_sort_by_key(|contribution| contribution.at);
    }

    /// The amounts of the window, and all reversals since its start.
    fn counted(&self) -> impl Iterator<Item = &Amount> {
        // Files give times in whole seconds.
        let end_of_second = |at: Timestamp| if at.ms() % 1000 == 0 { at.plus_ms(999) } else { at };
        let since = self.presented_at.unwrap_or(self.decided_at);
        self.amounts.iter().filter(move |contribution| {
            let since = if contribution.is_in_flight { self.decided_at } else { since };
            end_of_second(contribution.at) >= since
                && (contribution.amount < 0.0 || contribution.at < self.until)
        })
    }

    /// The sum so far. A reversal can't take it below zero.
    pub fn sum(&self) -> f64 {
        self.counted()
            .fold(0.0, |sum, contribution| Arithmetic::Decimal.sum(sum, contribution.amount).max(0.0))
    }

    /// The time of the last positive contribution, if the sum reaches the target.
    pub fn reached_at(&self) -> Option<Timestamp> {
        let sum = self.sum();
        let last = self.counted().filter(|contribution| contribution.amount > 0.0).last()?;
        (sum > EPSILON && sum + EPSILON >= self.at_least).then_some(last.at)
    }

    fn is_expired(&self, now: Timestamp) -> bool {
        now.since_ms(self.until) > GRACE_PERIOD_MS
    }
}

impl Targets {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The target that the customer was presented with and can still reach.
    pub fn running(&self, offer: &str, now: Timestamp) -> Option<&Target> {
        let is_running = |target: &Target| {
            target.state == TargetState::Open && target.presented_at.is_some() && now < target.until
        };
        self.0.iter().find(|target| *target.offer == *offer && is_running(target))
    }

    /// The target that a decision set.
    pub(crate) fn find(&self, offer: &str, decision_id: &str) -> Option<&Target> {
        self.0.iter().find(|target| *target.offer == *offer && target.decision_id == decision_id)
    }

    /// Adds a target. If the list is full, evicts the oldest of those least likely to be reached.
    pub(crate) fn add(&mut self, target: Target, now: Timestamp) {
        if self.0.len() >= TARGETS_MAX {
            let retention_rank = |existing: &Target| {
                let is_open = existing.state == TargetState::Open;
                (
                    is_open && (existing.presented_at.is_some() || existing.direction == Direction::Outbound),
                    now < existing.until,
                )
            };
            let lowest = self.0.iter().enumerate().min_by_key(|(_, existing)| retention_rank(existing));
            self.0.remove(lowest.map_or(0, |(ix, _)| ix));
        }
        self.0.push(target);
    }

    /// Drops the open targets of an offer.
    pub(crate) fn close(&mut self, offer: &str) {
        self.0.retain(|target| *target.offer != *offer || target.state != TargetState::Open);
    }

    /// Takes over the targets of a merged customer.
    pub(crate) fn absorb(&mut self, other: &Targets, now: Timestamp) {
        for target in &other.0 {
            if self.find(&target.offer, &target.decision_id).is_none() {
                self.add(target.clone(), now);
            }
        }
    }

    pub(crate) fn has_expired(&self, now: Timestamp) -> bool {
        self.0.iter().any(|target| target.is_expired(now))
    }

    pub(crate) fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|target| !target.is_expired(now));
    }
}
