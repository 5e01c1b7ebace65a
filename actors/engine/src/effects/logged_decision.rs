//! A logged decision: its result and all inputs needed to replay it. For its encoding, see [`crate::decision::log`].

use crate::effects::decision::Decision;
use crate::inputs::{AddressCheck, UnitsLeft};
use playbook::base::decision_request::DecisionRequest;
use playbook::{Name, Timestamp};
use serde::Deserialize;
use serde::Serialize;
use std::sync::Arc;

/// All inputs needed to replay a decision, apart from the playbook and outcome counts that it refers to. This also covers off-policy evaluation:
/// the features (snapshot and request), each item's propensity and value, the probability that the first item ranked first, the arm, and
/// the models.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LoggedDecision {
    /// The result, shared with the caller.
    pub decision: Arc<Decision>,
    pub request: DecisionRequest,
    /// The customer state that the decision read (`crate::state::snapshot::logged`). Empty for a new customer.
    #[serde(with = "serde_bytes")]
    pub snapshot: Vec<u8>,
    /// When learning started, which positions the decision on the exploration schedule.
    pub learning_since: Timestamp,
    /// The outcome counts table that updated the priors; `None` if the playbook's priors were used unchanged.
    #[serde(default)]
    pub evidence: Option<Name>,
    /// The remaining units of global caps, as given to the decision.
    #[serde(rename = "left", default)]
    pub units_left: Vec<UnitsLeft>,
    /// The time zone database version; a replay with another may differ. `None`: not recorded. Encoded as a trailing field.
    #[serde(skip)]
    pub time_zones: Option<Name>,
    /// The model table and tier ([`learning::tiers::Scorer::name`]); `None`: the base tier. A trailing field.
    #[serde(skip)]
    pub interactions: Option<Name>,
    /// The tier that was skipped, and its fault. A trailing field.
    #[serde(skip)]
    pub fallback: Option<Name>,
    /// The address lookup, for an outbound decision on a channel with `to`. A trailing field.
    #[serde(skip)]
    pub address: Option<AddressCheck>,
    /// The trial, under the incremental objective. A trailing field.
    #[serde(skip)]
    pub trial: Option<Trial>,
    /// The [revision](crate::state::Revision) that took the decision. A trailing field.
    #[serde(skip)]
    pub revision: u8,
    /// Whether `snapshot` has expired, so that the decision can be neither replayed nor learned from.
    #[serde(skip)]
    pub inputs_expired: bool,
}

/// A decision randomised between an offer and no offer. Fields are serialised by position: add new ones at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trial {
    /// The offer that was presented or withheld.
    pub offer: Name,
    /// The offer's propensity times its value.
    pub expected: f64,
    /// The probability of treatment, among the customers who supply such trials.
    pub probability: f64,
    /// Whether the offer was presented.
    pub is_treated: bool,
}
