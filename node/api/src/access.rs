//! API tokens and the authentication mode.

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::strict;
use crate::time::Time;
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The highest rate limit that a token can have, in calls per second.
const RATE_MAX: u32 = 1_000_000;
/// The maximum lifetime of a token: ten years.
const LIFETIME_DAYS_MAX: i64 = 3_653;
/// Maximum channels, and maximum event types, per token.
const NAMES_MAX: usize = 64;

/// The validated specification of a new token.
#[derive(Clone, Debug)]
pub struct TokenSpec {
    /// Its owner.
    pub name: Name,
    /// The role name, not yet resolved.
    pub role: String,
    /// The allowed channels; `None` allows all.
    pub channels: Option<Vec<Name>>,
    /// For the role `channel`: the event types that it may send.
    pub events: Option<Vec<Name>>,
    /// The team of its owner.
    pub team: Option<Name>,
    /// The rate limit in calls per second.
    pub rate: Option<u32>,
    /// The expiry time, if any.
    pub expires_at: Option<Timestamp>,
}

/// A token to create.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenBody {
    /// Its owner: a program or a person.
    #[schemars(length(min = 1, max = 128))]
    pub name: Name,
    /// Its role: `web`, `ingest`, `channel`, `gateway`, `billing`, `agent`, `marketer`, `publisher`,
    /// `operator`, `reader`, `partner:NAME` or `admin`.
    #[schemars(length(min = 1, max = 128))]
    pub role: Name,
    /// The only channels for which it may request decisions and report responses; default: all.
    #[schemars(length(min = 1, max = 64))]
    pub channels: Option<Vec<Name>>,
    /// For the role `channel`: the event types that it may send too; default: none.
    #[schemars(length(min = 1, max = 64))]
    pub events: Option<Vec<Name>>,
    /// Its owner's team, as tags name it with `owner_team`: the team sees its own private tags.
    #[schemars(length(min = 1, max = 128))]
    pub team: Option<Name>,
    /// Rate limit in calls per second on each node; unlimited if omitted.
    #[schemars(range(min = 1, max = 1_000_000))]
    #[serde(default, deserialize_with = "strict::integer")]
    pub rate: Option<i64>,
    /// When it expires, at most ten years ahead; never if omitted.
    pub expires_at: Option<Time>,
}

impl TokenBody {
    /// Validates the request.
    ///
    /// # Errors
    /// `bad_request`, `bad_text`, `text_too_long`. The role's existence is not checked here.
    pub fn into_spec(self, now: Timestamp) -> Result<TokenSpec, FieldError> {
        limits::check_name("name", &self.name, NAME_BYTES_MAX)?;
        limits::check_name("role", &self.role, NAME_BYTES_MAX)?;
        limits::check_optional_name("team", self.team.as_deref(), NAME_BYTES_MAX)?;
        let invalid = |detail: String| FieldError::new("bad_request", detail);
        for (field, names, default_scope) in
            [("channels", &self.channels, "all channels"), ("events", &self.events, "none")]
        {
            let Some(names) = names else { continue };
            if names.is_empty() || names.len() > NAMES_MAX {
                return Err(invalid(format!(
                    "{field} must name 1 to {NAMES_MAX}; omit it for {default_scope}"
                )));
            }
            for (ix, name) in names.iter().enumerate() {
                limits::check_name(&format!("{field}[{ix}]"), name, NAME_BYTES_MAX)?;
            }
        }
        if self.events.is_some() && *self.role != *"channel" {
            return Err(invalid(
                "events is for the role channel; the role ingest sends all events".to_owned(),
            ));
        }
        let rate = match self.rate.map(u32::try_from) {
            None => None,
            Some(Ok(rate)) if (1..=RATE_MAX).contains(&rate) => Some(rate),
            Some(_) => return Err(invalid(format!("rate must be 1 to {RATE_MAX} calls per second"))),
        };
        let expires_at = self.expires_at.map(|at| at.0);
        if expires_at.is_some_and(|at| at <= now || at > now.plus_ms(LIFETIME_DAYS_MAX * DAY_MS)) {
            return Err(invalid("expires_at must be in the future, by at most ten years".to_owned()));
        }
        let Self { name, role, channels, events, team, .. } = self;
        Ok(TokenSpec { name, role: role.to_string(), channels, events, team, rate, expires_at })
    }
}

/// A token's metadata. Its secret can't be retrieved.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TokenAnswer {
    /// Its id; not secret.
    pub id: String,
    /// Its owner.
    pub name: Name,
    /// Its role.
    pub role: String,
    /// The only channels for which it may request decisions and report responses; null: all.
    pub channels: Option<Vec<Name>>,
    /// The event types that a token of the role `channel` may send; null: none.
    pub events: Option<Vec<Name>>,
    /// Its owner's team.
    pub team: Option<Name>,
    /// Rate limit in calls per second on each node; null: unlimited.
    pub rate: Option<u32>,
    /// The creation time.
    pub created_at: Time,
    /// The name of its creator.
    pub created_by: Name,
    /// When it expires; null: never.
    pub expires_at: Option<Time>,
    /// When it was revoked; null if it is not revoked.
    pub revoked_at: Option<Time>,
    /// When it was last used on this node; null: not since the node started.
    pub used_at: Option<Time>,
}

/// All tokens.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TokensAnswer {
    /// The tokens, oldest first.
    pub tokens: Vec<TokenAnswer>,
}

/// A newly created token.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MadeTokenAnswer {
    /// The token's id; not secret.
    pub id: String,
    /// The secret to send with every request, as `authorization: Bearer TOKEN`. It is shown only once.
    pub token: String,
    /// For the role `web`: the secret under which the site's server signs `userId`s. It is shown only once,
    /// and never goes into a page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site_secret: Option<String>,
}
