//! The reason for a call, which an agent reports.

use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Why a customer is calling.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CallBody {
    /// The id of one of the playbook's `call_reasons`.
    #[schemars(length(min = 1, max = 128))]
    pub reason: Name,
    /// Identifies the call. Repeating a reason with the same id sends no second event.
    #[schemars(length(min = 1, max = 128))]
    pub call_id: Name,
}
