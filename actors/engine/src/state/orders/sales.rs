//! The records behind orders: what the customer accepted, what an order counts for, and how much of each limit is used.
//!
//! For how they change, see `crate::orders`.

use crate::state::offers::plans::PlanTerms;
use crate::state::orders::order::JourneyRef;
use crate::state::policy::contact_history::Unit;
use crate::state::policy::suppression::Refusals;
use playbook::base::origin::Origin;
use playbook::base::response::ResponseBy;
use playbook::{Name, Timestamp, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SalesLedger {
    /// Oldest first. A sale is retained as long as its order, or a journey instance that may place one.
    pub sales: Vec<Sale>,
    /// For each order template with a limit, the times at which its orders count. They outlast the orders.
    pub limit_uses: BTreeMap<Name, Vec<Timestamp>>,
}

/// An offer as it was presented and accepted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AcceptedTerms {
    pub offer: Name,
    pub decision_id: Name,
    pub channel: Option<Name>,
    pub line: Option<Name>,
    pub price: Option<f64>,
    pub plan: Option<PlanTerms>,
}

/// An acceptance that leads to an order, with the effects that the order's failure undoes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sale {
    pub terms: AcceptedTerms,
    pub accepted_at: Timestamp,
    pub by: ResponseBy,
    pub contact_id: Option<String>,
    pub origin: Option<Origin>,
    /// The instances that took `on_accept`. Their order steps read the terms.
    pub journeys: Vec<JourneyRef>,
    /// The key of the order that fulfils the sale; `None` until a step places it.
    pub order: Option<Name>,
    /// The KPI and the value that reports were credited with.
    pub value: Option<(Name, f64)>,
    pub offer_cost: f64,
    /// Whether reports currently leave out the value and the offer's cost.
    pub is_void: bool,
    pub stock: Vec<Unit>,
    /// The instance id of the price plan that was issued.
    pub issued_plan: Option<Name>,
    /// Set while the stock and the plan are released. Holds the suppressions that were lifted.
    pub released: Option<Refusals>,
}

/// An order's place in reports, limits and budgets.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OrderAccount {
    pub origin: Option<Origin>,
    pub cost: f64,
    pub spending: Option<Spending>,
    /// The time at which the order counts towards its limit, if it has one.
    pub counted_at: Option<Timestamp>,
    /// Set if the order failed as it was placed.
    pub exceeded: Option<OrderBound>,
    pub release_on_failure: bool,
    /// Whether its place under the limit is currently released.
    pub is_released: bool,
    /// Whether another order's result triggered it. It then raises no event, which rules out loops.
    pub follows_result: bool,
    /// Whether the latest result has yet to reach the sale and the journeys.
    pub has_new_result: bool,
    /// The number of results so far, which makes their event ids unique.
    pub result_count: u32,
    /// Whether the latest attempt has no result.
    pub is_in_flight: bool,
    pub is_paused: bool,
    /// `None` until the end of the turn that places the order.
    pub booking: Option<Booking>,
    /// `None` for an order that was placed without texts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub texts: Option<ResultTexts>,
}

/// What an order needs to report its result to the customer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ResultTexts {
    /// The keys of the texts that it may still send, such as `on_done`.
    pub pending: Vec<Name>,
    /// Whether it fulfils an acceptance, so that the offer's texts come first.
    pub fulfils_sale: bool,
    /// The fields of its `data` that the texts name.
    pub fields: Vec<(Name, Value)>,
}

/// How reports count an order. Corrections go to the same rows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Booking {
    pub at: Timestamp,
    pub segments: Vec<Name>,
    /// The experiment and its arm.
    pub arm: Option<(Name, Name)>,
    pub is_failed: bool,
}

playbook::string_enum! {
    /// The reason why an order can't be placed.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum OrderBound {
        Limit = "order_limit",
        Budget = "order_budget",
        OpenOrders = "too_many_orders",
    }
}

impl OrderBound {
    pub fn detail(self) -> &'static str {
        match self {
            OrderBound::Limit => "the customer has reached the order's limit",
            OrderBound::Budget => "the order's budget is used up, or its cost is unknown",
            OrderBound::OpenOrders => "too many orders of this customer have no result yet",
        }
    }
}

impl AcceptedTerms {
    /// Identifies the sale in the suppressions that it causes.
    pub fn sale_id(&self) -> u64 {
        xxhash_rust::xxh3::xxh3_64(format!("{}\n{}", self.decision_id, self.offer).as_bytes())
    }
}

impl SalesLedger {
    pub fn is_empty(&self) -> bool {
        self.sales.is_empty() && self.limit_uses.is_empty()
    }

    /// Adds a sale. Its journey instances no longer read the terms of earlier ones.
    pub(crate) fn add(&mut self, sale: Sale) {
        for earlier in &mut self.sales {
            earlier.journeys.retain(|instance| !sale.journeys.contains(instance));
        }
        self.sales.push(sale);
    }

    /// The index of the sale that an order fulfils.
    pub(crate) fn position_by_order(&self, key: &Name) -> Option<usize> {
        self.sales.iter().position(|sale| sale.order.as_ref() == Some(key))
    }

    /// Adopts a merged customer's records. Orders of both count towards the limits.
    pub(crate) fn absorb(&mut self, other: &SalesLedger) {
        for sale in &other.sales {
            if !self.sales.iter().any(|existing| existing.terms == sale.terms) {
                self.sales.push(sale.clone());
            }
        }
        for (order, times) in &other.limit_uses {
            self.limit_uses.entry(Name::clone(order)).or_default().extend(times);
        }
    }
}

/// Many units of one quota, which are taken together or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spending {
    pub unit: Unit,
    pub limit: u64,
    pub amount: u64,
}
