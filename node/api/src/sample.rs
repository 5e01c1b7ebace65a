//! How far the sample of a preview has got, and how a caller asks for a larger one.

use crate::limits::FieldError;
use crate::strict;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The durations of successive searches. The last ends before the usual timeout of a load balancer.
pub const SEARCH_SECONDS: [i64; 3] = [2, 10, 50];

/// Options for a preview.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SampleQuery {
    /// While the sample has too few of the customers in question, go on for up to this long: 0 to 50; default: 0.
    #[schemars(range(min = 0, max = 50))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub search_seconds: Option<i64>,
}

impl SampleQuery {
    /// The validated duration.
    pub fn search_time(self) -> Result<Duration, FieldError> {
        let [.., seconds_max] = SEARCH_SECONDS;
        match self.search_seconds.unwrap_or(0) {
            seconds if (0..=seconds_max).contains(&seconds) => {
                Ok(Duration::from_secs(seconds.unsigned_abs()))
            }
            _ => Err(FieldError::new("bad_query", format!("search_seconds must be 0 to {seconds_max}"))),
        }
    }
}

/// Whom a sample has read, and whether it is large enough.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SampleStatus {
    /// Whether it has read only the members of the lists that the rule requires.
    pub lists_only: bool,
    /// If it has too few of the customers in question: an upper bound of their total, at 95 % confidence. Null for rounded counts.
    pub at_most: Option<u64>,
    /// Repeat the request with this `search_seconds` for a larger sample; null: the result is final.
    pub next_search_seconds: Option<i64>,
}
