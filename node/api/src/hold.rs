//! Holds (manual sending pauses).

use crate::enums::EnumStr;
use crate::lenient;
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::time::Time;
use engine::state::policy::overrides::OVERRIDE_TEXT_BYTES_MAX;
use playbook::base::hold::{Hold, HoldCause, HoldScope, Holds};
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How a hold is released.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseQuery {
    /// Release the hold of a restore although no journal was replayed, which is otherwise refused with `replay_needed`.
    #[serde(default)]
    pub force: bool,
}

/// The author of a hold if the caller names none.
const DEFAULT_AUTHOR: &str = "somebody";

/// A request to pause sending.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HoldBody {
    /// The kind of target.
    pub scope: HoldScopeWord,
    /// The id of the channel, campaign, offer, journey, experiment, run or import; omitted for `all`.
    #[schemars(length(min = 1, max = 128))]
    pub id: Option<Name>,
    /// The reason, 1 to 256 bytes.
    #[schemars(length(min = 1, max = 256))]
    pub reason: Name,
    /// The hold's author, at most 256 bytes. With a token, the token's name is recorded instead.
    #[schemars(length(min = 1, max = 256))]
    pub by: Option<Name>,
    /// Also pause the orders in this scope. They wait without expiring.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub orders: bool,
    /// Stop an offer in every channel: no decision has it, acceptances are refused, and its orders wait.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stop: bool,
}

/// The scope of a hold.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum HoldScopeWord {
    /// Every message.
    All,
    /// Messages that need consent, during a consent import.
    Marketing,
    /// All messages of one channel.
    Channel,
    /// Offers of a campaign of the calendar.
    Campaign,
    /// An offer.
    Offer,
    /// Messages and offers of a journey.
    Journey,
    /// An experiment: sending continues, and decisions are made as if it did not exist.
    Experiment,
    /// A campaign run, and the messages that it has decided or deferred.
    Run,
}

impl HoldBody {
    /// Validates the body and converts it to a hold that starts at `now`.
    ///
    /// # Errors
    /// `bad_hold` if `scope` and `id` are inconsistent, `bad_text`, `text_too_long`.
    pub fn into_hold(self, now: Timestamp) -> Result<Hold, FieldError> {
        let is_marketing = matches!(self.scope, HoldScopeWord::Marketing);
        let is_experiment = matches!(self.scope, HoldScopeWord::Experiment);
        if self.orders && (is_marketing || is_experiment) {
            return Err(FieldError::new(
                "bad_hold",
                "this scope has no orders; omit orders, or choose another scope".to_owned(),
            ));
        }
        let scope = match self.scope {
            HoldScopeWord::Offer if self.stop => HoldScope::Stop,
            _ if self.stop => {
                return Err(FieldError::new(
                    "bad_hold",
                    "only an offer can be stopped; omit stop".to_owned(),
                ));
            }
            HoldScopeWord::All | HoldScopeWord::Marketing => HoldScope::All,
            HoldScopeWord::Channel => HoldScope::Channel,
            HoldScopeWord::Campaign => HoldScope::Campaign,
            HoldScopeWord::Offer => HoldScope::Offer,
            HoldScopeWord::Run => HoldScope::Run,
            // The hold's cause tells them apart.
            HoldScopeWord::Journey | HoldScopeWord::Experiment => HoldScope::Journey,
        };
        let subject = match (scope, self.id) {
            (HoldScope::All, None) if !is_marketing => "".into(),
            (HoldScope::All, Some(id)) if !is_marketing => {
                let detail =
                    format!("scope all holds everything and takes no id; omit {id}, or name its scope");
                return Err(FieldError::new("bad_hold", detail));
            }
            (scope, None) => {
                let target = match (is_marketing, is_experiment) {
                    (true, _) => "import",
                    (_, true) => "experiment",
                    _ => scope.as_str(),
                };
                let detail = format!("id is required: specify which {target} to hold");
                return Err(FieldError::new("bad_hold", detail));
            }
            (_, Some(id)) => id,
        };
        limits::check_optional_name(
            "id",
            (scope != HoldScope::All || is_marketing).then_some(&*subject),
            NAME_BYTES_MAX,
        )?;
        limits::check_name("reason", &self.reason, OVERRIDE_TEXT_BYTES_MAX)?;
        limits::check_optional_name("by", self.by.as_deref(), OVERRIDE_TEXT_BYTES_MAX)?;
        let by = self.by.unwrap_or_else(|| DEFAULT_AUTHOR.into());
        let cause = match self.scope {
            HoldScopeWord::Marketing => HoldCause::ConsentImport,
            HoldScopeWord::Experiment => HoldCause::Experiment,
            _ => HoldCause::Operator,
        };
        Ok(Hold::new(scope, &subject, &by, &self.reason, now)
            .with_cause(cause)
            .with_orders(self.orders || self.stop))
    }
}

/// A hold.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HoldAnswer {
    /// Its name, by which it is released.
    pub hold: String,
    /// all, marketing, channel, campaign, offer, journey, experiment or run.
    #[schemars(with = "HoldScopeWord")]
    pub scope: EnumStr,
    /// The id of the target; null for `all`.
    pub id: Option<Name>,
    /// The reason for the hold.
    pub reason: Name,
    /// The hold's author.
    pub by: Name,
    /// When the hold began.
    pub at: Time,
    /// Whether orders are paused too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub orders: bool,
    /// Whether the offer is stopped in every channel.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stop: bool,
}

impl HoldAnswer {
    /// Converts a hold to its API form.
    pub fn from_hold(hold: &Hold) -> Self {
        let stop = hold.scope == HoldScope::Stop;
        HoldAnswer {
            hold: hold.id(),
            scope: if stop { HoldScope::Offer.as_str() } else { hold.scope_name() }.into(),
            id: Some(Name::clone(&hold.subject)).filter(|id| !id.is_empty()),
            reason: Name::clone(&hold.reason),
            by: Name::clone(&hold.by),
            at: Time(hold.at),
            orders: hold.stops_orders || stop,
            stop,
        }
    }
}

/// The result of placing a hold.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HeldAnswer {
    /// The active hold. An existing hold keeps its reason.
    #[serde(flatten, deserialize_with = "lenient::flattened")]
    pub hold: HoldAnswer,
    /// Messages that were already in flight to gateways, and can't be recalled. Null in a cluster, where each node knows only its own.
    pub in_flight: Option<usize>,
}

/// A batch of the customers that a hold is limited to.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HeldCustomersBody {
    /// The number of ids sent in earlier batches; 0 restarts the list.
    pub after: u64,
    /// The customers' ids, in any spelling.
    pub customers: Vec<String>,
    /// This is the last batch: the hold is lifted for everybody else.
    #[serde(default)]
    pub last: bool,
}

/// The number of customers that a hold lists so far.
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
    /// Converts the active holds to their API form.
    pub fn from_holds(holds: &Holds) -> Self {
        HoldsAnswer { holds: holds.iter().map(HoldAnswer::from_hold).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn hold_requires_an_id_unless_its_scope_is_all() {
        let check = |body: serde_json::Value, expected: Result<&str, &str>| {
            let parsed: HoldBody = serde_json::from_value(body.clone()).expect("a body");
            let hold = parsed.into_hold(Timestamp::from_ms(0));
            let actual = hold.as_ref().map(Hold::id).map_err(|error| error.code);
            assert_eq!(actual.as_deref().map_err(|code| *code), expected, "{body}");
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
