//! Selecting abandoned messages, to list them or to retry them in bulk.

use crate::limits::{FieldError, NAME_BYTES_MAX, check_optional_name};
use crate::strict;
use crate::time::Time;
use engine::state::sending::outbox::UnsentMessage;
use playbook::base::origin::Origin;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The outcome of a message that a bulk retry has queued, or that its dry run would try.
pub const RESENT: &str = "resent";

/// Selects abandoned messages. All conditions must hold.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnsentFilter {
    /// Only those of this channel.
    pub channel: Option<String>,
    /// Only those of this campaign run.
    pub run: Option<String>,
    /// Only those of this journey.
    pub journey: Option<String>,
    /// Only those with one of these codes, separated by commas. For a retry, the default is `expired`.
    pub reason: Option<String>,
    /// Only those abandoned at or after this time.
    pub from: Option<Time>,
    /// Only those abandoned before this time.
    pub to: Option<Time>,
}

/// Selects a page of abandoned messages.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnsentQuery {
    /// The messages to list.
    #[serde(flatten)]
    pub filter: UnsentFilter,
    /// Customers to scan, 1 to 1000; default: 200.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// Starts a bulk retry.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RetryBody {
    /// The messages to send; by default all that have expired.
    #[serde(default, deserialize_with = "strict::nested_object")]
    pub filter: UnsentFilter,
    /// Only count the messages that would be tried or skipped.
    #[serde(default)]
    pub dry_run: bool,
}

impl UnsentFilter {
    /// Checks the limits of names, and the order of the times.
    pub fn check(&self) -> Result<(), FieldError> {
        for (field, name) in [
            ("channel", &self.channel),
            ("run", &self.run),
            ("journey", &self.journey),
            ("reason", &self.reason),
        ] {
            check_optional_name(field, name.as_deref(), NAME_BYTES_MAX)?;
        }
        if self.from.zip(self.to).is_some_and(|(from, to)| to <= from) {
            return Err(FieldError::new("bad_request", "to is not after from; swap them".to_owned()));
        }
        Ok(())
    }

    /// Never selects a message that a journey's rules have withheld.
    pub fn selects(&self, message: &UnsentMessage) -> bool {
        let origin = message.origin.as_ref();
        let is_wanted =
            |wanted: &Option<String>, actual: Option<&str>| wanted.is_none() || wanted.as_deref() == actual;
        let has_code = |code: &str| [message.code(), message.counted_code()].contains(&code.trim().into());

        message.needs_attention()
            && is_wanted(&self.channel, Some(&message.channel))
            && is_wanted(&self.run, origin.and_then(Origin::run).map(|round| &*round.run))
            && is_wanted(&self.journey, origin.and_then(Origin::step).map(|(journey, _)| &**journey))
            && self.reason.as_ref().is_none_or(|codes| codes.split(',').any(has_code))
            && self.from.is_none_or(|from| from.0 <= message.at)
            && self.to.is_none_or(|to| message.at < to.0)
    }
}
