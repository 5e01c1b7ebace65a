//! Tokens: who may do what.

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::strict;
use crate::time::Time;
use playbook::base::timestamp::DAY_MS;
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The largest number of calls in a second that can be asked for.
const RATE_MAX: u32 = 1_000_000;
/// How far ahead a token may end: ten years.
const LIFE_DAYS_MAX: i64 = 3_653;
/// Channels, and event types, of one token at most.
const NAMES_MAX: usize = 64;

/// What a token is to be, as the node understands it.
#[derive(Clone, Debug)]
pub struct TokenWish {
    /// Its owner.
    pub name: Name,
    /// Its role, as written.
    pub role: String,
    /// The channels that it is for; `None`: all.
    pub channels: Option<Vec<Name>>,
    /// For the role `channel`: the event types that it may send.
    pub events: Option<Vec<Name>>,
    /// The team of its owner.
    pub team: Option<Name>,
    /// Calls in a second at most.
    pub rate: Option<u32>,
    /// When it ends.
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
    #[serde(default, deserialize_with = "strict::whole")]
    pub rate: Option<i64>,
    /// When it expires, at most ten years ahead; never if omitted.
    pub expires_at: Option<Time>,
}

impl TokenBody {
    /// The token that is wished for.
    ///
    /// # Errors
    /// `bad_request`, `bad_text`, `text_too_long`. Whether there is such a role is the table's to say.
    pub fn into_wish(self, now: Timestamp) -> Result<TokenWish, FieldError> {
        limits::check_name("name", &self.name, NAME_BYTES_MAX)?;
        limits::check_name("role", &self.role, NAME_BYTES_MAX)?;
        limits::check_optional_name("team", self.team.as_deref(), NAME_BYTES_MAX)?;
        let bad = |detail: String| FieldError::new("bad_request", detail);
        for (field, names, without) in
            [("channels", &self.channels, "all channels"), ("events", &self.events, "none")]
        {
            let Some(names) = names else { continue };
            if names.is_empty() || names.len() > NAMES_MAX {
                return Err(bad(format!("{field} must name 1 to {NAMES_MAX}; omit it for {without}")));
            }
            for (place, name) in names.iter().enumerate() {
                limits::check_name(&format!("{field}[{place}]"), name, NAME_BYTES_MAX)?;
            }
        }
        if self.events.is_some() && *self.role != *"channel" {
            return Err(bad("events is for the role channel; the role ingest sends all events".to_owned()));
        }
        let rate = match self.rate.map(u32::try_from) {
            None => None,
            Some(Ok(rate)) if (1..=RATE_MAX).contains(&rate) => Some(rate),
            Some(_) => return Err(bad(format!("rate must be 1 to {RATE_MAX} calls per second"))),
        };
        let expires_at = self.expires_at.map(|at| at.0);
        if expires_at.is_some_and(|at| at <= now || at > now.plus_ms(LIFE_DAYS_MAX * DAY_MS)) {
            return Err(bad("expires_at must be in the future, by at most ten years".to_owned()));
        }
        let Self { name, role, channels, events, team, .. } = self;
        Ok(TokenWish { name, role: role.to_string(), channels, events, team, rate, expires_at })
    }
}

/// A token. Nobody can read its secret again.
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
    /// When it was made.
    pub created_at: Time,
    /// Who made it.
    pub created_by: Name,
    /// When it expires; null: never.
    pub expires_at: Option<Time>,
    /// When it was revoked; null: it was not.
    pub revoked_at: Option<Time>,
    /// When it was last used on this node; null: not since the node started.
    pub used_at: Option<Time>,
}

/// All tokens.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TokensAnswer {
    /// The newest last.
    pub tokens: Vec<TokenAnswer>,
}

/// A token that was just made.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MadeTokenAnswer {
    /// Names it in the list of tokens.
    pub id: String,
    /// What its owner sends with every request, as `authorization: Bearer TOKEN`. It is shown only once.
    pub token: String,
    /// For the role `web`: the secret under which the site's server signs `userId`s. It is shown only once,
    /// and never goes into a page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site_secret: Option<String>,
}

/// The authentication mode.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct DoorAnswer {
    /// `tokens`: a token is always required. `loopback`: required except from local programs. `open`: never
    /// required.
    pub access: &'static str,
}
