//! Callbacks from a gateway in its own format.

use schemars::JsonSchema;

/// The query of a callback. Its other parameters are those that the channel's mapping names.
#[derive(Clone, Debug, JsonSchema)]
pub struct CallbackQuery {
    /// The token, for a gateway that can't send headers.
    pub access_token: Option<String>,
}
