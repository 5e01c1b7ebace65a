//! Fulfilment orders to other systems, such as activating a pass or shipping a phone.
//!
//! For their life cycle, see `engine::state::orders::order`.

use super::Formula;
use crate::TagKind;
use crate::base::value::Name;
use crate::conditions::Conditions;
use crate::contact_rules::{CalendarUnit, CapWindow};
use crate::contents::Contents;
use crate::extras::Variant;
use crate::rules::expr::Expr;
use std::collections::BTreeSet;
use std::sync::Arc;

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
/// The fields of `c.*` that an order has, and a decision has not.
pub const ORDER_FIELDS: [&str; 4] = ["sum", "unit", "valid_to", "journey"];
/// A larger cost of one order is an input error.
pub const COST_MAX: f64 = 1e9;
/// The key of an order's confirmation.
pub const ON_DONE: &str = "on_done";
/// The key of an order's apology.
pub const ON_FAILED: &str = "on_failed";
/// The prefix of the placeholders that read an order's `data`.
pub const FIELD_PREFIX: &str = "order.";
/// The prefix of the subject of an order's message. The id of the order or offer that has the text follows.
pub const TEXT_SUBJECT_PREFIX: &str = "order:";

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
    pub texts: OrderTexts,
}

impl OrderTemplate {
    /// Its budget and its cost, if it has both, and the decision that sets a target can compute the cost.
    pub fn reservable_budget(&self) -> Option<(OrderBudget, &Formula)> {
        let is_known = |cost: &&Formula| {
            cost.reads_data().is_empty()
                && !cost.expr().any_node(|node| matches!(node, Expr::EventTime))
                && cost.reads_context().iter().all(|path| !ORDER_FIELDS.contains(&&**path))
        };
        self.budget.zip(self.cost.as_ref().filter(is_known))
    }
}

/// The service messages that report an order's result to the customer.
#[derive(Clone, Debug, Default)]
pub struct OrderTexts {
    pub on_done: Option<Arc<OrderText>>,
    pub on_failed: Option<Arc<OrderText>>,
}

#[derive(Debug)]
pub struct OrderText {
    /// `None` uses the customer's preferred channel.
    pub channel: Option<Name>,
    /// Under the default channel key, as is the content of each variant.
    pub content: Contents,
    pub variants: Vec<Variant>,
    pub conditions: Conditions,
    /// The names that follow [`FIELD_PREFIX`] in its placeholders.
    pub fields: BTreeSet<Name>,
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

    /// Whether this field of the payload is computed from a private tag.
    pub fn is_private(&self, field: &str) -> bool {
        self.data.iter().any(|(name, formula)| **name == *field && formula.reads_private())
    }
}

impl OrderTexts {
    /// The texts with their keys.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &OrderText)> {
        let texts = [(ON_DONE, &self.on_done), (ON_FAILED, &self.on_failed)];
        texts.into_iter().filter_map(|(key, text)| Some((key, text.as_deref()?)))
    }

    pub fn get(&self, key: &str) -> Option<&OrderText> {
        self.iter().find(|(candidate, _)| *candidate == key).map(|(_, text)| text)
    }

    pub fn is_empty(&self) -> bool {
        self.iter().next().is_none()
    }

    /// The contents of all texts, in all languages.
    pub fn contents(&self) -> impl Iterator<Item = &Contents> {
        self.iter()
            .flat_map(|(_, text)| text.variants.iter().map(|variant| &variant.content).chain([&text.content]))
    }
}
