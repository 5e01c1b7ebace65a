//! Connection tests of channels.

use crate::playbook_edit::ItemEdit;
use crate::strict;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A request to test a channel.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelTest {
    /// A channel that sends messages.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Name,
    /// Unpublished edits to apply first.
    #[serde(default, deserialize_with = "strict::objects")]
    pub edits: Vec<ItemEdit>,
}

/// The result, from the node that received the request.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ChannelTestAnswer {
    /// Whether the test passed.
    pub ok: bool,
    /// A description of the checks, or of the failure.
    pub detail: String,
}
