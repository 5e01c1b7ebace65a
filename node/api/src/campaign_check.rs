//! The launch check: the messages that a sample of a campaign's audience would get, and the faults of its configuration. Edits of
//! the playbook have one too.

use crate::enums::EnumStr;
use crate::playbook_edit::ItemEdit;
use crate::sample::SampleStatus;
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// The key of the untranslated text in [`LaunchCheck::languages`].
pub const ORIGINAL_LANGUAGE: &str = "default";

/// Options for a launch check.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LaunchCheckQuery {
    /// Apply the unpublished edits of this playbook draft first; needs the right `draft`.
    pub draft: Option<String>,
    /// While the sample has too few of the audience, go on for up to this long: 0 to 50; default: 0.
    #[schemars(range(min = 0, max = 50))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub search_seconds: Option<i64>,
}

/// The result of a launch check. Counts are of the sample, for its next round, and ignore budgets and stock.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LaunchCheck {
    /// A digest of the campaign's settings, texts and audience rules.
    pub version: String,
    /// When that round starts, if it is later than now. The audience is today's; caps, quiet hours and offers are those of that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starts_at: Option<Time>,
    /// When that round's last message leaves, estimated from the audience, the rate, its hours and quiet hours. Absent after over a month.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_at: Option<Time>,
    /// Faults and warnings; the faults first.
    pub findings: Vec<LaunchFinding>,
    /// Customers scanned.
    pub scanned: u64,
    /// The scanned fraction of all customers; null if unknown.
    pub share: Option<f64>,
    /// Whether the sample is large enough.
    #[serde(default)]
    pub sample: SampleStatus,
    /// Scanned customers whose tags the audience may not read, because they have not consented to profiling.
    pub without_consent: u64,
    /// Customers in the audience.
    pub customers: u64,
    /// Customers who would get a message, or enter the journey.
    pub recipients: u64,
    /// Recipients whose message would wait for the end of quiet hours, or for their best hour.
    pub deferred: u64,
    /// Billable message parts.
    pub parts: u64,
    /// Recipients by the language of their message; `default` is the untranslated text.
    pub languages: BTreeMap<String, u64>,
    /// The other customers of the audience, by reason code.
    pub excluded: BTreeMap<String, u64>,
    /// A few messages, one per channel and language. Empty unless the caller may see customers and all tags that select them.
    pub examples: Vec<ExampleMessage>,
    /// True if the counts depend on a private tag that the caller may not see: they are rounded to tens, and small ones are 0.
    pub rounded: bool,
}

/// A request for the launch check of playbook edits.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EditsCheckBody {
    /// Edits of the active playbook.
    #[schemars(length(min = 1, max = 50))]
    #[serde(deserialize_with = "strict::objects")]
    pub edits: Vec<ItemEdit>,
}

/// The launch check of the journeys and offers that edits add.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EditsCheck {
    /// Faults and warnings; the faults first. Those that the edits cause in existing journeys only warn.
    pub findings: Vec<LaunchFinding>,
    /// Customers scanned; none unless a journey is new.
    pub scanned: u64,
    /// The scanned fraction of all customers; null if unknown.
    pub share: Option<f64>,
    /// The new journeys that send messages.
    pub journeys: Vec<JourneyReach>,
}

/// The scanned customers whom a journey's first message could reach if they entered it, by their consents and addresses.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JourneyReach {
    /// The journey.
    pub journey: Name,
    /// Customers who could get the message.
    pub reachable: u64,
    /// The other customers, by reason code.
    pub excluded: BTreeMap<String, u64>,
}

/// A problem that a launch check found.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LaunchFinding {
    /// `no_links_url`, `no_unsubscribe_link`, `no_language_tag`, `id_is_no_address`, `empty_audience`, `no_recipients`, `list_not_loaded`,
    /// `small_sample`, `no_profiling`, `no_values`, `missing_values`, `messages_to_file`, `orders_to_file`, `unconfirmed_order`, or
    /// the code of a campaign's warning.
    pub code: EnumStr,
    /// The problem and its fix.
    pub text: String,
    /// Whether it is a fault of configuration. The console does not launch a campaign, or publish a change, that has one.
    pub blocks: bool,
    /// The offer, or the journey's message as `JOURNEY/STEP`, that it concerns.
    pub offer: Option<Name>,
    /// The channel that it concerns.
    pub channel: Option<Name>,
}

/// The message that a sampled customer would get.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ExampleMessage {
    /// The channel.
    pub channel: Name,
    /// The language of the translation; null for the untranslated text.
    pub language: Option<Name>,
    /// The address that the gateway gets; null if it is in a private tag that the caller may not see.
    pub to: Option<String>,
    /// The rendered content.
    pub content: Json,
}

impl LaunchCheck {
    /// Whether a fault of configuration was found.
    pub fn is_blocked(&self) -> bool {
        self.findings.iter().any(|finding| finding.blocks)
    }
}
