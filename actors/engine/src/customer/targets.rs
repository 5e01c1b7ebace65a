//! The targets of offers that events accept (`accepted_by`), and the customer's progress towards them.
//!
//! Each presentation has its own target, so a failed message affects no other. For presentation and acceptance, see
//! [`crate::command::targets`].

use playbook::base::decision_request::Direction;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::{Name, Value};
use serde::{Deserialize, Serialize};

/// Targets of one customer at most, some 200 bytes each.
const TARGETS_MAX: usize = 32;
/// Amounts that a target keeps apart; a further one is added to the latest.
const AMOUNTS_MAX: usize = 64;
/// How long after its window a target still takes late events and reversals: files arrive days late.
const KEPT_MS: i64 = 14 * DAY_MS;
/// Sums of decimal amounts are inexact by far less than this.
const ROUNDING: f64 = 1e-6;

/// All targets of a customer, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Targets(pub Vec<Target>);

/// What a customer has to reach to accept an offer of one decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Target {
    pub offer: Name,
    /// The decision that chose it.
    pub decision_id: String,
    /// Its contact, if it has one.
    pub contact_id: Option<String>,
    /// The decision's channel.
    pub channel: Name,
    /// Whether it is sent or shown.
    pub direction: Direction,
    pub decided_at: Timestamp,
    /// The sum to reach.
    pub at_least: f64,
    /// The length of the window.
    pub within_ms: i64,
    /// The start of the window; `None`: nothing shows yet that the offer was presented.
    pub presented_at: Option<Timestamp>,
    /// The end of the window.
    pub until: Timestamp,
    /// What events added and took back, by their time.
    pub amounts: Vec<Amount>,
    /// The data of the event that reached the target, for the order.
    pub event: Vec<(Name, Value)>,
    pub state: TargetState,
}

/// What one event added.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Amount {
    /// The event's time.
    pub at: Timestamp,
    /// Negative for a reversal.
    pub amount: f64,
    /// It arrived while the gateway had the message and had not answered yet.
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
    /// Adds what an event counts.
    pub(crate) fn add(&mut self, amount: Amount) {
        let is_full = self.amounts.len() >= AMOUNTS_MAX;
        match self.amounts.last_mut() {
            Some(last) if is_full => last.amount += amount.amount,
            _ => self.amounts.push(amount),
        }
        self.amounts.shared_sort_by_key(|one| one.at);
    }

    /// The amounts of the window, and all reversals since its start.
    fn counted(&self) -> impl Iterator<Item = &Amount> {
        // Files give times in whole seconds.
        let last_moment = |at: Timestamp| if at.ms() % 1000 == 0 { at.plus_ms(999) } else { at };
        let since = self.presented_at.unwrap_or(self.decided_at);
        self.amounts.iter().filter(move |one| {
            let since = if one.is_in_flight { self.decided_at } else { since };
            last_moment(one.at) >= since && (one.amount < 0.0 || one.at < self.until)
        })
    }

    /// The sum so far. A reversal takes back no more than was counted before it.
    pub fn sum(&self) -> f64 {
        self.counted().fold(0.0, |sum, one| (sum + one.amount).max(0.0))
    }

    /// When the last event that adds to the sum happened, if the sum reaches the target.
    pub fn reached_at(&self) -> Option<Timestamp> {
        let sum = self.sum();
        let last = self.counted().filter(|one| one.amount > 0.0).last()?;
        (sum > ROUNDING && sum + ROUNDING >= self.at_least).then_some(last.at)
    }

    fn is_old(&self, now: Timestamp) -> bool {
        now.since_ms(self.until) > KEPT_MS
    }
}

impl Targets {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The target that the customer was presented with and can still reach.
    pub fn running(&self, offer: &str, now: Timestamp) -> Option<&Target> {
        let runs =
            |one: &Target| one.state == TargetState::Open && one.presented_at.is_some() && now < one.until;
        self.0.iter().find(|one| *one.offer == *offer && runs(one))
    }

    /// Adds one. Without room, the oldest that promises least goes.
    pub(crate) fn add(&mut self, target: Target, now: Timestamp) {
        if self.0.len() >= TARGETS_MAX {
            let promise = |one: &Target| {
                let is_open = one.state == TargetState::Open;
                (
                    is_open && (one.presented_at.is_some() || one.direction == Direction::Outbound),
                    now < one.until,
                )
            };
            let least = self.0.iter().enumerate().min_by_key(|(_, one)| promise(one));
            self.0.remove(least.map_or(0, |(ix, _)| ix));
        }
        self.0.push(target);
    }

    /// Drops the open targets of an offer.
    pub(crate) fn close(&mut self, offer: &str) {
        self.0.retain(|one| *one.offer != *offer || one.state != TargetState::Open);
    }

    /// Takes over the targets of a merged customer.
    pub(crate) fn absorb(&mut self, other: &Targets, now: Timestamp) {
        for target in &other.0 {
            if !self.0.iter().any(|one| one.decision_id == target.decision_id && one.offer == target.offer) {
                self.add(target.clone(), now);
            }
        }
    }

    pub(crate) fn has_old(&self, now: Timestamp) -> bool {
        self.0.iter().any(|one| one.is_old(now))
    }

    pub(crate) fn forget_old(&mut self, now: Timestamp) {
        self.0.retain(|one| !one.is_old(now));
    }
}
