//! The rewards that were promised with [targets](super::targets), and what is reserved for them from their orders' budgets.
//!
//! For how they change, see [`crate::offers::promises`].

use crate::state::orders::sales::Spending;
use playbook::base::origin::Origin;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// A promise is kept as long as one of its targets, which bounds their number. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Promises(pub Vec<Promise>);

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Promise {
    pub offer: Name,
    /// The decisions whose targets share it: the first, and its reminders.
    pub decision_ids: Vec<String>,
    /// `None` for an offer without `reward`.
    pub reward: Option<f64>,
    pub reservation: Option<BudgetReservation>,
}

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BudgetReservation {
    pub order: Name,
    /// What the order will cost.
    pub cost: f64,
    /// It is taken from the budget's period of the promise, whenever the order is placed.
    pub spending: Spending,
    /// The time, the channel and the origin of the first decision, under which reports count it.
    pub at: Timestamp,
    pub channel: Name,
    pub origin: Origin,
    pub state: ReservationState,
}

/// Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReservationState {
    Held {
        until: Timestamp,
    },
    /// Returned to the budget. A late event may still earn the reward.
    Released,
    /// The order has taken it over.
    Spent,
}

impl Promises {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The promise that a decision made or repeated.
    pub fn find(&self, offer: &str, decision_id: &str) -> Option<&Promise> {
        self.0.iter().find(|promise| promise.is_of(offer, decision_id))
    }

    /// When the next reservation is released.
    pub(crate) fn next_at(&self) -> Option<Timestamp> {
        let until = |promise: &Promise| match promise.reservation.as_ref()?.state {
            ReservationState::Held { until } => Some(until),
            ReservationState::Released | ReservationState::Spent => None,
        };
        self.0.iter().filter_map(until).min()
    }

    /// Takes over the promises of a merged customer.
    pub(crate) fn absorb(&mut self, other: &Promises) {
        for promise in &other.0 {
            if !promise.decision_ids.iter().any(|id| self.find(&promise.offer, id).is_some()) {
                self.0.push(promise.clone());
            }
        }
    }
}

impl Promise {
    pub(crate) fn is_of(&self, offer: &str, decision_id: &str) -> bool {
        *self.offer == *offer && self.decision_ids.iter().any(|id| id == decision_id)
    }
}
