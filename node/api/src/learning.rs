//! What was learned from responses.

use crate::strict;
use crate::time::Time;
use crate::words::Word;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Pairs in one answer at most.
pub const PAIRS_MAX: usize = 10_000;

/// Which pairs to show.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LearningQuery {
    /// Only this offer.
    pub offer: Option<String>,
    /// Only this channel.
    pub channel: Option<String>,
    /// The maximum number of pairs, 1 to 10,000; default: 1,000.
    #[serde(default, deserialize_with = "strict::whole_in_query")]
    pub limit: Option<usize>,
}

/// What was learned from responses.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LearningAnswer {
    /// Whether the active playbook lets evidence move its priors.
    pub enabled: bool,
    /// The prior's strength, in equivalent impressions.
    pub strength: Option<f64>,
    /// The table of evidence that decisions are taken with; null: priors are as written.
    pub evidence: Option<Name>,
    /// What decides beyond the priors.
    pub model: LearnedModelAnswer,
    /// Impressions in that table, each once, whether it was accepted or not.
    #[serde(default)]
    pub impressions: u64,
    /// Of those, accepted.
    #[serde(default)]
    pub accepted: u64,
    /// Updates of the counts, ever: one for an impression, and one more for each response to it.
    pub counted: u64,
    /// Of those, how many are not in the table yet.
    pub waiting: u64,
    /// Offers of the playbook in channels in which something was counted, by offer and channel.
    pub items: Vec<LearnedPriorAnswer>,
    /// Whether there are more than are shown.
    pub truncated: bool,
}

/// The model that learns which customers like which offers: what it reads, since when, how good.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LearnedModelAnswer {
    /// What scores offers: `interactions`, `touchpoint` or `trees`, or `bayes`: priors and affinities alone.
    pub decides: Word,
    /// Why, in a few words.
    pub why: Word,
    /// The preferred model tier and why it is unhealthy; null: all are healthy.
    pub fallback: Option<Name>,
    /// The table that it decides by; null: it has learned nothing yet.
    pub table: Option<Name>,
    /// When it was learned.
    pub learned_at: Option<Time>,
    /// Matured outcomes so far.
    pub outcomes: u64,
    /// Outcomes that the table was learned from: the latest.
    pub learned_from: u64,
    /// The tags that it reads.
    pub reads: Vec<Name>,
    /// Later outcomes that it was judged on.
    pub judged: u64,
    /// Its gain over priors and affinities, in log-likelihood per outcome; above 0 is better.
    pub gain: f64,
    /// What a top recommendation brought on average, in units of the active KPI.
    pub reward: f64,
    /// The best offer to show to everybody; null: too few were shown to tell.
    pub best_for_all: Option<Name>,
    /// What that would have brought.
    pub best_for_all_reward: Option<f64>,
}

/// One offer in one channel.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "LearnedAnswer")]
pub struct LearnedPriorAnswer {
    /// The offer's id.
    pub offer: Name,
    /// The channel.
    pub channel: Name,
    /// The prior as written.
    pub prior: f64,
    /// Shown as the top recommendation.
    pub shown: u64,
    /// Of those, clicked.
    pub clicked: u64,
    /// Of those, accepted.
    pub accepted: u64,
    /// The prior as decisions use it.
    pub learned: f64,
}
