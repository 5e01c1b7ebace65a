//! Exact counts of a segment, which run as jobs on all nodes.

use crate::campaign::SEGMENT_BYTES_MAX;
use crate::job::ScanAnswer;
use crate::limits::{self, FieldError, NAME_BYTES_MAX};
use playbook::Name;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The customers to count.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CountBody {
    /// A rule over the customer; default: all customers.
    pub segment: Option<String>,
    /// The channel that the count is for: the rule reads no tags of customers who have not consented to profiling for it.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Option<Name>,
}

impl CountBody {
    /// Validates the fields that need no playbook.
    ///
    /// # Errors
    /// A field that is empty, too long or has control characters.
    pub fn check(&self) -> Result<(), FieldError> {
        limits::check_optional_name("segment", self.segment.as_deref(), SEGMENT_BYTES_MAX)?;
        limits::check_optional_name("channel", self.channel.as_deref(), NAME_BYTES_MAX)
    }
}

/// A count. It is exact once its job is complete.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CountAnswer {
    /// The job, whose id is also that of the count.
    pub job: ScanAnswer,
    /// Segment members among the customers scanned so far. Null for a rounded count that is not complete.
    pub count: Option<u64>,
    /// Customers whose tags the rule may not read: they have not consented to profiling.
    pub not_looked_at: u64,
    /// True if the count depends on a private tag that the caller may not see: it is rounded to tens, and a small one is 0.
    pub rounded: bool,
}
