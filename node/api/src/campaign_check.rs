//! The launch check: the messages that a sample of a campaign's audience would get, and the faults of its configuration.

use crate::enums::EnumStr;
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
}

/// The result of a launch check. Counts are of the sample, for one round that starts now, and ignore budgets and stock.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LaunchCheck {
    /// A digest of the campaign's settings, texts and audience rules.
    pub version: String,
    /// Faults and warnings; the faults first.
    pub findings: Vec<LaunchFinding>,
    /// Customers scanned.
    pub scanned: u64,
    /// The scanned fraction of all customers; null if unknown.
    pub share: Option<f64>,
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

/// A problem that a launch check found.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LaunchFinding {
    /// `no_links_url`, `no_unsubscribe_link`, `no_language_tag`, `id_is_no_address`, `empty_audience`, `no_recipients`, `list_not_loaded`,
    /// `no_profiling`, or the code of a campaign's warning.
    pub code: EnumStr,
    /// The problem and its fix.
    pub text: String,
    /// Whether it is a fault of configuration. The console does not launch a campaign that has one.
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
