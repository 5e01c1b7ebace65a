//! A decision's result: its items, their reasons, and the withheld offers.
//!
//! These types are logged as they are, so changing them changes the format of the decision log.

use crate::state::{Override, PlanTerms};
use playbook::arms::{Arm, AssignedArm};
use playbook::base::decision_request::Direction;
use playbook::base::hold::Hold;
use playbook::{Name, Timestamp, Value};
use serde::{Deserialize, Serialize};

/// A decision, as returned to the caller and logged.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Decision {
    pub decision_id: String,
    /// When the decision was made.
    pub at: Timestamp,
    pub expires_at: Timestamp,
    /// The id of the playbook used.
    pub playbook: Name,
    pub channel: Name,
    pub direction: Direction,
    /// The customer's measurement group.
    pub arm: Arm,
    pub basis: Basis,
    /// The items, best first, at most [`ITEMS_MAX`](playbook::base::limits::ITEMS_MAX).
    pub items: Vec<Item>,
    /// The reasons why other offers were withheld, with one entry per reason and cap.
    pub withheld: Vec<Withheld>,
    /// The earliest time at which an offer blocked only by a cap or quiet hours becomes available.
    pub next_free_at: Option<Timestamp>,
    /// The decision whose top recommendation this one repeats.
    pub lineage: Option<Lineage>,
    /// For customers in a control group: the offer that they would have received.
    #[serde(rename = "ghost")]
    pub counterfactual: Option<Name>,
    #[serde(default)]
    pub line: Option<Name>,
    /// The exclusive experiment that the customer takes part in.
    #[serde(default)]
    pub experiment: Option<Treatment>,
    /// The customer's arms in overlapping tests. A trailing field of the logged decision. Since `ClusterVersion::V6`.
    #[serde(skip)]
    pub overlapping: Vec<Treatment>,
    /// The override that pinned the first item.
    #[serde(default)]
    pub pinned: Option<Override>,
    /// The holds that withheld offers. Must be the last field: rows are positional, and it is omitted when empty.
    #[serde(rename = "held", default, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<Hold>,
}

/// An experiment and the customer's arm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Treatment {
    pub experiment: Name,
    pub arm: Name,
}

impl Treatment {
    pub fn from_assignment(assignment: &AssignedArm<'_>) -> Self {
        Treatment { experiment: Name::clone(&assignment.experiment.id), arm: Name::clone(&assignment.arm.id) }
    }
}

playbook::string_enum! {
    /// The data that a decision may use.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Basis {
        /// All customer data.
        Full = "full",
        /// Channel, place, time and owned products only: no consent to profiling.
        ContextOnly = "context_only",
    }
}

/// One chosen offer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Item {
    /// 1 is the best.
    pub rank: usize,
    pub offer: Name,
    /// offer, service, retention, info or survey.
    pub kind: Name,
    /// The channel's action: show, say or send.
    pub action: Name,
    /// The reserved contact, for item 1 of an outbound decision.
    pub contact_id: Option<String>,
    /// P, a probability.
    pub propensity: f64,
    /// C, a factor.
    pub context_weight: f64,
    /// V, in units of the active KPI.
    pub value: f64,
    /// L, a factor.
    pub lever: f64,
    /// P x C x V x L, or effect x C x L.
    pub priority: f64,
    /// The probability with which this item was put at this rank, given the customer's state.
    pub shown_probability: f64,
    /// In the tenant's currency.
    pub price: Option<f64>,
    /// Content for the channel.
    pub content: Value,
    /// The stored reference to [large content](crate::rendering::large_content). An item read from the log has the reference in `content`.
    #[serde(skip)]
    pub reference: Option<Box<Value>>,
    /// Suggested wording for an agent.
    pub script: String,
    /// The strongest reasons in plain words, at most three.
    pub reasons: Vec<ReasonText>,
    /// The partner's payment, in the tenant's currency; `None` for the tenant's own offers.
    #[serde(default)]
    pub partner_pays: Option<f64>,
    /// The customer's personal price plan, whose price is the item's price.
    #[serde(default)]
    pub plan: Option<PlanTerms>,
    /// The expected incremental value less the cost of the contact, in the tenant's currency, where the item was ranked by that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<f64>,
}

/// A reason in plain words.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReasonText {
    /// For an agent or the customer.
    pub text: String,
    /// The tag that the reason is based on.
    pub tag: Option<Name>,
    /// The tag's contribution to the log-odds (natural logarithm).
    pub contribution: f64,
}

/// A reason for which offers were withheld.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Withheld {
    pub code: Name,
    /// The number of offers withheld.
    pub offers: usize,
    /// The cap, for code `cap`.
    pub cap: Option<CapUse>,
    /// When the reason expires, if it does.
    pub next_free_at: Option<Timestamp>,
}

/// The current usage of a frequency cap.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CapUse {
    pub id: Name,
    /// The number of contacts counted against the cap.
    pub used: u32,
    pub limit: u32,
    /// When the cap next allows a contact; `None` if it does now, or never will.
    pub next_free_at: Option<Timestamp>,
}

/// Where a repeated top recommendation comes from.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Lineage {
    /// The first decision that put this offer first.
    pub decision_id: String,
    pub at: Timestamp,
    pub channel: Name,
    /// The channel and time of an earlier presentation.
    #[serde(rename = "told")]
    pub last_presented: Option<(Name, Timestamp)>,
}

impl Decision {
    /// All arms if the customer is in an overlapping test. Otherwise none, since `experiment` says it all.
    pub fn listed_arms(&self) -> impl Iterator<Item = &Treatment> {
        self.experiment.iter().filter(|_| !self.overlapping.is_empty()).chain(&self.overlapping)
    }
}

impl Item {
    /// The content as stored in the outbox and the log.
    pub(crate) fn stored_content(&self) -> &Value {
        self.reference.as_deref().unwrap_or(&self.content)
    }
}
