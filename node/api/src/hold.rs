//! Holds (manual sending pauses).

use crate::lenient;
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::time::Time;
use crate::words::Word;
use engine::customer::overrides::OVERRIDE_TEXT_BYTES_MAX;
use playbook::base::hold::{Hold, HoldScope, Holds};
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Who holds something when the caller does not say.
const SOMEBODY: &str = "somebody";

/// Something to stop sending.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HoldBody {
    /// What kind of thing.
    pub scope: HoldScopeWord,
    /// Which channel, campaign, offer, journey, experiment, run or import; omitted for `all`.
    #[schemars(length(min = 1, max = 128))]
    pub id: Option<Name>,
    /// Why, 1 to 256 bytes.
    #[schemars(length(min = 1, max = 256))]
    pub reason: Name,
    /// The source, at most 256 bytes. With a token, the token's name is recorded instead.
    #[schemars(length(min = 1, max = 256))]
    pub by: Option<Name>,
}

/// What a hold stops.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum HoldScopeWord {
    /// Every message.
    All,
    /// What needs a consent, while those of an import are recorded.
    Marketing,
    /// What goes by a channel.
    Channel,
    /// Offers of a campaign of the calendar.
    Campaign,
    /// An offer.
    Offer,
    /// Messages and offers of a journey.
    Journey,
    /// An experiment: no sending is stopped, and everybody is decided for as without it.
    Experiment,
    /// A campaign run, and the messages that it has decided or deferred.
    Run,
}

impl HoldBody {
    /// The hold as the actors know it, beginning now.
    ///
    /// # Errors
    /// `bad_hold` when scope and id do not fit, `bad_text`, `text_too_long`.
    pub fn into_hold(self, now: Timestamp) -> Result<Hold, FieldError> {
        let of_marketing = matches!(self.scope, HoldScopeWord::Marketing);
        let of_experiment = matches!(self.scope, HoldScopeWord::Experiment);
        let scope = match self.scope {
            HoldScopeWord::All | HoldScopeWord::Marketing => HoldScope::All,
            HoldScopeWord::Channel => HoldScope::Channel,
            HoldScopeWord::Campaign => HoldScope::Campaign,
            HoldScopeWord::Offer => HoldScope::Offer,
            HoldScopeWord::Run => HoldScope::Run,
            // Distinguished by the field `of_experiment`.
            HoldScopeWord::Journey | HoldScopeWord::Experiment => HoldScope::Journey,
        };
        let subject = match (scope, self.id) {
            (HoldScope::All, None) if !of_marketing => "".into(),
            (HoldScope::All, Some(id)) if !of_marketing => {
                let detail =
                    format!("scope all holds everything and takes no id; omit {id}, or name its scope");
                return Err(FieldError::new("bad_hold", detail));
            }
            (scope, None) => {
                let what = match (of_marketing, of_experiment) {
                    (true, _) => "import",
                    (_, true) => "experiment",
                    _ => scope.as_str(),
                };
                let detail = format!("id is required: specify which {what} to hold");
                return Err(FieldError::new("bad_hold", detail));
            }
            (_, Some(id)) => id,
        };
        limits::check_optional_name(
            "id",
            Some(&*subject).filter(|_| scope != HoldScope::All || of_marketing),
            NAME_BYTES_MAX,
        )?;
        limits::check_name("reason", &self.reason, OVERRIDE_TEXT_BYTES_MAX)?;
        limits::check_optional_name("by", self.by.as_deref(), OVERRIDE_TEXT_BYTES_MAX)?;
        let by = self.by.unwrap_or_else(|| SOMEBODY.into());
        Ok(Hold {
            scope,
            subject,
            reason: self.reason,
            by,
            at: now,
            marketing_only: of_marketing,
            stops_experiment: of_experiment,
            is_recovery: false,
        })
    }
}

/// A hold.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HoldAnswer {
    /// Its name, by which it is released.
    pub hold: String,
    /// all, marketing, channel, campaign, offer, journey, experiment or run.
    #[schemars(with = "HoldScopeWord")]
    pub scope: Word,
    /// Which one; null for `all`.
    pub id: Option<Name>,
    /// Why.
    pub reason: Name,
    /// The source.
    pub by: Name,
    /// Since when.
    pub at: Time,
}

impl HoldAnswer {
    /// As JSON.
    pub fn of(hold: &Hold) -> Self {
        HoldAnswer {
            hold: hold.id(),
            scope: hold.scope_name().into(),
            id: Some(Name::clone(&hold.subject)).filter(|id| !id.is_empty()),
            reason: Name::clone(&hold.reason),
            by: Name::clone(&hold.by),
            at: Time(hold.at),
        }
    }
}

/// A hold that has just been asked for.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HeldAnswer {
    /// The active hold. An existing hold keeps its reason.
    #[serde(flatten, deserialize_with = "lenient::flattened")]
    pub hold: HoldAnswer,
    /// Messages that gateways were being handed at that moment: they can't be called back. Null in a cluster, where each node
    /// knows only its own.
    pub in_flight: Option<usize>,
}

/// A batch of the customers that a hold is limited to.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HeldCustomersBody {
    /// How many were sent before; 0 restarts the list.
    pub after: u64,
    /// Their ids, in whatever spelling.
    pub customers: Vec<String>,
    /// This is the last batch: the hold is lifted for everybody else.
    #[serde(default)]
    pub last: bool,
}

/// How many customers a hold names by now.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct HeldCustomersAnswer {
    /// The hold.
    pub hold: String,
    /// Ids named so far.
    pub customers: u64,
}

/// All active holds.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HoldsAnswer {
    /// Oldest first.
    pub holds: Vec<HoldAnswer>,
}

impl HoldsAnswer {
    /// As JSON.
    pub fn of(holds: &Holds) -> Self {
        HoldsAnswer { holds: holds.iter().map(HoldAnswer::of).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_hold_names_what_it_stops_or_everything() {
        let check = |body: serde_json::Value, expected: Result<&str, &str>| {
            let read: HoldBody = serde_json::from_value(body.clone()).expect("a body");
            let hold = read.into_hold(Timestamp::from_ms(0));
            let told = hold.as_ref().map(Hold::id).map_err(|error| error.code);
            assert_eq!(told.as_deref().map_err(|code| *code), expected, "{body}");
        };
        check(json!({"scope": "all", "reason": "x"}), Ok("all"));
        check(json!({"scope": "channel", "id": "sms", "reason": "x", "by": "ann"}), Ok("channel:sms"));
        check(json!({"scope": "all", "id": "sms", "reason": "x"}), Err("bad_hold"));
        check(json!({"scope": "offer", "reason": "x"}), Err("bad_hold"));
        check(json!({"scope": "offer", "id": "", "reason": "x"}), Err("bad_text"));
        check(json!({"scope": "all", "reason": ""}), Err("bad_text"));
        check(json!({"scope": "marketing", "id": "import-1", "reason": "x"}), Ok("marketing:import-1"));
        check(json!({"scope": "marketing", "reason": "x"}), Err("bad_hold"));
    }
}
