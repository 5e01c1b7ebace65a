//! The priors and models learned from responses.

use crate::enums::EnumStr;
use crate::learning_history::HistoryModelAnswer;
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum offer-channel pairs per response.
pub const PAIRS_MAX: usize = 10_000;

/// Filters for the offer-channel pairs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LearningQuery {
    /// Only this offer.
    pub offer: Option<String>,
    /// Only this channel.
    pub channel: Option<String>,
    /// The maximum number of pairs, 1 to 10,000; default: 1,000.
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<usize>,
}

/// The priors and model learned from responses.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LearningAnswer {
    /// Whether the active playbook lets outcome counts update its priors.
    pub enabled: bool,
    /// The prior's strength, in equivalent impressions.
    pub strength: Option<f64>,
    /// The table of outcome counts that decisions use; null: the playbook's priors apply unchanged.
    pub evidence: Option<Name>,
    /// The learned model that refines the priors.
    pub model: LearnedModelAnswer,
    /// The model learned from past purchases and imported responses, on which all tiers build.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<HistoryModelAnswer>,
    /// Impressions in the `evidence` table, each counted once, whether accepted or not.
    #[serde(default)]
    pub impressions: u64,
    /// Accepted impressions in the `evidence` table.
    #[serde(default)]
    pub accepted: u64,
    /// The total number of count updates: one per impression, and one more per response to it.
    pub counted: u64,
    /// Updates that are not in the table yet.
    pub waiting: u64,
    /// The offer-channel pairs that have counts, ordered by offer and channel.
    pub items: Vec<LearnedPriorAnswer>,
    /// Whether there are more than are shown.
    pub truncated: bool,
}

/// The inputs, age and quality of the learned propensity model.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LearnedModelAnswer {
    /// The model tier that scores offers: `interactions`, `touchpoint`, `trees`, or `bayes` (priors and affinities only).
    pub decides: EnumStr,
    /// A short explanation of why this tier is in use.
    pub why: EnumStr,
    /// The preferred model tier and why it is unhealthy; null: all are healthy.
    pub fallback: Option<Name>,
    /// The tiers whose recent predictions were off by a factor of two.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub miscalibrated: Vec<EnumStr>,
    /// The id of the model's table; null if it has not been trained yet.
    pub table: Option<Name>,
    /// The time of training.
    pub learned_at: Option<Time>,
    /// Matured outcomes so far.
    pub outcomes: u64,
    /// The number of most recent outcomes on which the model was trained.
    pub learned_from: u64,
    /// The impressions that the training examples represent, by their sampling weights.
    #[serde(default)]
    pub weighted_impressions: f64,
    /// The acceptances among `weighted_impressions`.
    #[serde(default)]
    pub weighted_acceptances: f64,
    /// The tags that it reads.
    pub reads: Vec<Name>,
    /// The number of later outcomes on which the model was evaluated.
    pub judged: u64,
    /// Its gain over priors and affinities, in log-likelihood per outcome; above 0 is better.
    pub gain: f64,
    /// The mean reward of a top recommendation, in units of the active KPI.
    pub reward: f64,
    /// The best single offer for all customers; null if there are too few impressions.
    pub best_for_all: Option<Name>,
    /// The estimated mean reward of `best_for_all`.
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
    /// The prior in the playbook.
    pub prior: f64,
    /// Impressions as the top recommendation.
    pub shown: u64,
    /// Impressions that were clicked.
    pub clicked: u64,
    /// Impressions that were accepted.
    pub accepted: u64,
    /// The updated prior that decisions use.
    pub learned: f64,
}
