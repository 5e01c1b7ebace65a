//! The last events that nodes were sent, and what became of them.

use crate::limits::{FieldError, elide_middle};
use crate::strict;
use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Events in an answer when the query does not say.
const LIMIT: i64 = 50;
/// Events in an answer at most.
const LIMIT_MAX: i64 = 200;

/// Filters for the latest events.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecentEventsQuery {
    /// Only of this customer.
    pub customer: Option<String>,
    /// Only of this type.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// `true`: only those that were refused.
    pub refused: Option<bool>,
    /// Events at most, 1 to 200; default: 50.
    #[schemars(range(min = 1, max = 200))]
    #[serde(default, deserialize_with = "strict::whole_in_query")]
    pub limit: Option<i64>,
}

impl RecentEventsQuery {
    /// How many events at most.
    pub fn limit(&self) -> Result<usize, FieldError> {
        match self.limit.unwrap_or(LIMIT) {
            limit @ 1..=LIMIT_MAX => Ok(usize::try_from(limit).unwrap_or_default()),
            _ => Err(FieldError::new("bad_limit", format!("limit must be 1 to {LIMIT_MAX}"))),
        }
    }
}

/// An event, and what became of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RecentEvent {
    /// When it came.
    pub at: Time,
    /// The node that was sent it.
    pub node: String,
    /// Its id; null: it could not be read.
    pub id: Option<String>,
    /// Its type; null: it could not be read.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// The pseudonym of its customer; null: it could not be read.
    pub customer: Option<String>,
    /// Why it was refused, for programs; null: it was not.
    pub code: Option<String>,
    /// Why it was refused, for people; null: it was not.
    pub detail: Option<String>,
}

impl RecentEvent {
    /// An event that could not be read.
    pub fn unread(at: Time, node: &str, id: Option<String>, code: &str, detail: &str) -> Self {
        let (code, detail) = (Some(code.to_owned()), Some(elide_middle(detail.to_owned())));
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
