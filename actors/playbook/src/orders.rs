//! Fulfilment orders to other systems, such as activating a pass or shipping a phone.
//!
//! For their life cycle, see `engine::state::orders::order`.

use super::Formula;
use crate::TagKind;
use crate::base::value::Name;
use crate::contact_rules::{CalendarUnit, CapWindow};

/// The event that an order's result raises, if the playbook declares it.
pub const RESULT_EVENT: &str = "rapport.order_result";
/// The fields of [`RESULT_EVENT`].
pub const RESULT_FIELDS: [(&str, TagKind); 7] = [
    ("order", TagKind::Text),
    ("order_id", TagKind::Text),
    ("state", TagKind::Text),
    ("reason", TagKind::Text),
    ("offer", TagKind::Text),
    ("journey", TagKind::Text),
    ("doubtful", TagKind::Bool),
];
/// A larger cost of one order is an input error.
pub const COST_MAX: f64 = 1e9;

/// An order as the playbook declares it.
#[derive(Clone, Debug)]
pub struct OrderTemplate {
    /// The channel of the fulfilment system.
    pub to: Name,
    /// Payload fields in addition to the standard ones.
    pub data: Vec<(Name, Formula)>,
    pub done_when: DoneWhen,
    /// In the tenant's currency.
    pub cost: Option<Formula>,
    pub limit: Option<OrderLimit>,
    pub budget: Option<OrderBudget>,
    /// Whether an acceptance is refused if its offer no longer applies.
    pub recheck: bool,
    /// Whether a definite failure undoes the acceptance's other effects.
    pub release_on_failure: bool,
}

/// The maximum number of orders per customer, by the time of their triggering events.
#[derive(Clone, Copy, Debug)]
pub struct OrderLimit {
    pub count: usize,
    pub window: CapWindow,
}

/// The maximum cost of all customers' orders, by the time of placement.
#[derive(Clone, Copy, Debug)]
pub struct OrderBudget {
    pub amount: f64,
    /// In the tenant's zone. `None` never resets.
    pub period: Option<CalendarUnit>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DoneWhen {
    /// The system has accepted the order.
    Accepted,
    /// The system reports that it is done.
    Reported {
        /// The timeout, counted from when the system accepted the order.
        within_ms: i64,
    },
}

impl OrderTemplate {
    /// The event fields that the payload and the cost read.
    pub fn event_fields(&self) -> impl Iterator<Item = Name> {
        self.data.iter().map(|(_, formula)| formula).chain(&self.cost).flat_map(Formula::reads_data)
    }
}
