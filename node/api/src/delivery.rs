//! A customer's delivery log, a campaign run's result for one customer, and the messages of a journey's steps.

use crate::code_labels;
use crate::enums::{ContactStateWord, DeliveryStateWord, EnumStr, RunResultWord};
use crate::origin::{MessageTotals, OriginAnswer};
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A page of a customer's outbound messages.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DeliveriesPage {
    /// Newest first. A page may be shorter than the limit and still have a next one.
    pub deliveries: Vec<DeliveryAnswer>,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A message that was sent, is waiting, or was not sent.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DeliveryAnswer {
    /// `sent`, `waiting` or `not_sent`.
    #[schemars(with = "DeliveryStateWord")]
    pub state: EnumStr,
    /// When it was decided, deferred or withheld.
    pub at: Time,
    /// The channel; `preferred` if none has been chosen.
    pub channel: Name,
    /// The message's origin; null for a message from an earlier release.
    pub origin: Option<OriginAnswer>,
    /// Its contact; null if none was reserved.
    pub contact_id: Option<String>,
    /// Its offer; null for a journey's own message, and without a contact.
    pub offer: Option<Name>,
    /// The reason code for a waiting or unsent message. `doubtful` means that it may have been sent.
    pub reason: Option<Name>,
    /// More about the reason, such as the gateway's last error.
    pub detail: Option<String>,
    /// When it was sent.
    pub sent_at: Option<Time>,
    /// The receipt reported after sending, such as `delivered` or `failed`.
    #[schemars(with = "Option<ContactStateWord>")]
    pub receipt: Option<EnumStr>,
    /// When a waiting message is tried or decided again.
    pub next_at: Option<Time>,
}

impl DeliveryAnswer {
    /// A human-readable summary of the state and reason.
    pub fn summary(&self) -> String {
        match (&*self.state, self.reason.as_deref().unwrap_or_default(), &self.receipt) {
            ("waiting", reason, _) => format!("waiting: {}", code_labels::waiting(reason)),
            (_, "doubtful", _) => code_labels::not_sent("doubtful"),
            ("not_sent", reason, _) => format!("not sent: {}", code_labels::not_sent(reason)),
            (state, _, Some(receipt)) => format!("{state}, {receipt}"),
            (state, _, None) => state.to_owned(),
        }
    }
}

/// A campaign run's result for a customer, from the latest round that evaluated them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RunExplanation {
    /// `queued`, `deferred` or `withheld` by a decision; `entered` if the customer has entered the run's journey since the run
    /// began; otherwise `no_decision`.
    #[schemars(with = "RunResultWord")]
    pub result: EnumStr,
    /// The code of the reason. With `no_decision` it is derived from the customer's current data, and null if it would reveal
    /// a private tag.
    pub reason: Option<String>,
    /// The decision, which `GET /v1/customers/{id}/explain/{what}` explains.
    pub decision_id: Option<String>,
    /// The time of the decision.
    pub at: Option<Time>,
    /// The round of the decision.
    pub round: Option<u32>,
}

impl RunExplanation {
    /// A human-readable summary of the result and reason.
    pub fn summary(&self) -> String {
        let result = match &*self.result {
            "queued" => "a message was queued",
            "entered" => "entered the journey",
            "no_decision" => "no decision found",
            other => other,
        };
        let round = self.round.map_or_else(String::new, |round| format!(" in round {round}"));
        match self.reason.as_deref().map(code_labels::reason) {
            Some(reason) if self.decision_id.is_none() => format!("{result}; as of now: {reason}"),
            Some(reason) => format!("{result}{round}: {reason}"),
            None => format!("{result}{round}"),
        }
    }
}

/// The messages of a journey, over all its versions.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JourneyMessages {
    /// The message and offer steps of the active version, in its order.
    pub steps: Vec<StepMessages>,
    /// How often customers have reached each step, of any kind. Control groups and repeated entries count too.
    #[serde(default)]
    pub reached: std::collections::BTreeMap<Name, u64>,
    /// Triggers that met the entry rule but started no instance, by reason: too_old, no_key, already_running, entered_before,
    /// in_group, exit_condition, too_many_journeys or profiling.
    #[serde(default)]
    pub missed: std::collections::BTreeMap<Name, u64>,
}

/// The messages of one journey step.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct StepMessages {
    /// The step's id.
    pub step: Name,
    /// The step's message counts, by outcome.
    pub messages: MessageTotals,
}
