//! The latest events that the nodes received, with their outcomes.

use crate::limits::{FieldError, check_limit, elide_middle};
use crate::strict;
use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The default number of events per response.
const LIMIT_DEFAULT: i64 = 50;
/// The maximum number of events per response.
const LIMIT_MAX: usize = 200;

/// Filters for the latest events.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecentEventsQuery {
    /// Only events of this customer.
    pub customer: Option<String>,
    /// Only events of this type.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// `true`: only rejected events.
    pub refused: Option<bool>,
    /// The maximum number of events, 1 to 200; default: 50.
    #[schemars(range(min = 1, max = 200))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
}

impl RecentEventsQuery {
    /// The validated `limit`.
    pub fn limit(&self) -> Result<usize, FieldError> {
        check_limit(self.limit.unwrap_or(LIMIT_DEFAULT), LIMIT_MAX)
    }
}

/// An event and its outcome.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RecentEvent {
    /// The time of arrival.
    pub at: Time,
    /// The receiving node.
    pub node: String,
    /// Its id; null: it could not be read.
    pub id: Option<String>,
    /// Its type; null: it could not be read.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// The pseudonym of its customer; null: it could not be read.
    pub customer: Option<String>,
    /// The error code; null if the event was accepted.
    pub code: Option<String>,
    /// The error message; null if the event was accepted.
    pub detail: Option<String>,
}

impl RecentEvent {
    /// An event that could not be read.
    pub fn unreadable(at: Time, node: &str, id: Option<String>, code: &str, detail: &str) -> Self {
        let code = Some(code.to_owned());
        let detail = Some(elide_middle(detail.to_owned()));
        RecentEvent { at, node: node.to_owned(), id, kind: None, customer: None, code, detail }
    }
}

/// The last events, and how many were refused.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RecentEventsAnswer {
    /// The newest first.
    pub events: Vec<RecentEvent>,
    /// How many events were refused since each node started, by code.
    pub refused: BTreeMap<String, u64>,
}

/// Selects an event type.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LastEventQuery {
    /// The event type. The playbook need not declare it.
    #[serde(rename = "type")]
    pub kind: String,
}

/// The latest event of a type.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LastEventAnswer {
    /// The time of its arrival, within a second; null if none has arrived since the nodes started.
    pub at: Option<Time>,
    /// The error code; null unless it was rejected.
    pub code: Option<String>,
}
