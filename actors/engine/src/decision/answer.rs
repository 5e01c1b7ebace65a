//! A decision's result: its items, their reasons, and the withheld offers.
//!
//! These types are logged as they are, so changing them changes the format of the decision log.

use crate::customer::overrides::Override;
use crate::customer::plans::PlanTerms;
use playbook::arms::{Arm, AssignedArm};
use playbook::base::decision_request::Direction;
use playbook::base::hold::Hold;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use serde::{Deserialize, Serialize};

/// A decision as answered and as logged.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Decision {
    /// Unique.
    pub decision_id: String,
    /// When it was taken.
    pub at: Timestamp,
    /// Until when it stands.
    pub expires_at: Timestamp,
    /// The playbook it was taken with.
    pub playbook: Name,
    /// Where it is shown or sent.
    pub channel: Name,
    pub direction: Direction,
    /// Which group the customer is in.
    pub arm: Arm,
    /// What it was based on.
    pub basis: Basis,
    /// The items, best first, at most [`ITEMS_MAX`](playbook::base::limits::ITEMS_MAX).
    pub items: Vec<Item>,
    /// Why other offers were held back: one entry a reason (and cap).
    pub withheld: Vec<Withheld>,
    /// When the first offer that only a cap or quiet hours held back becomes possible.
    pub next_free_at: Option<Timestamp>,
    /// The decision whose top recommendation this one repeats.
    pub lineage: Option<Lineage>,
    /// For customers in a control group: the offer they would have got.
    pub ghost: Option<Name>,
    #[serde(default)]
    pub line: Option<Name>,
    /// The experiment the customer takes part in.
    #[serde(default)]
    pub experiment: Option<Treatment>,
    /// The override that put the first item first.
    #[serde(default)]
    pub pinned: Option<Override>,
    /// The holds that withheld offers. Must be the last field: rows are positional, and it is omitted when empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<Hold>,
}

/// An experiment and the customer's arm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Treatment {
    pub experiment: Name,
    pub arm: Name,
}

impl Treatment {
    pub fn of(dealt: &AssignedArm<'_>) -> Self {
        Treatment { experiment: Name::clone(&dealt.experiment.id), arm: Name::clone(&dealt.arm.id) }
    }
}

playbook::word_enum! {
    /// What a decision was based on.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Basis {
        /// Everything known of the customer.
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
    /// What the channel does with it: show, say or send.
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
    /// What is stored in place of a [large content](crate::large_content). An item from the log has it in `content`.
    #[serde(skip)]
    pub reference: Option<Box<Value>>,
    /// What an agent can say.
    pub script: String,
    /// The strongest reasons in plain words, at most three.
    pub reasons: Vec<ReasonText>,
    /// What the partner pays for it, in the tenant's currency; `None` for an offer of our own.
    #[serde(default)]
    pub partner_pays: Option<f64>,
    /// The plan made for the customer; its price is the item's.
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
    /// The tag behind it.
    pub tag: Option<Name>,
    /// Its share of the log-odds (natural logarithm).
    pub contribution: f64,
}

/// Why some offers were held back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Withheld {
    pub code: Name,
    /// How many offers it held back.
    pub offers: usize,
    /// The cap, for code `cap`.
    pub cap: Option<CapUse>,
    /// When it ends, if it does by itself.
    pub next_free_at: Option<Timestamp>,
}

/// How far a cap is used.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CapUse {
    pub id: Name,
    /// Contacts that count.
    pub used: u32,
    /// How many may.
    pub limit: u32,
    /// When the next one becomes possible; `None`: now.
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
    pub told: Option<(Name, Timestamp)>,
}

impl Item {
    /// The content as the outbox and the log hold it.
    pub(crate) fn stored_content(&self) -> &Value {
        self.reference.as_deref().unwrap_or(&self.content)
    }
}
