//! The explanation of a decision, with the result for every offer.

use crate::decision::DecisionAnswer;
use crate::enums::{EnumStr, StageWord};
use crate::lenient;
use crate::time::Time;
use crate::value;
use engine::decision::CapUse;
use engine::decision::reasons::explanation::{Explanation, OfferExplanation, Score, TagBasisStatus};
use engine::effects::logged_decision::LoggedDecision;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// A decision, replayed from the log.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ExplanationAnswer {
    /// The decision as originally returned.
    #[serde(flatten, deserialize_with = "lenient::flattened")]
    pub decision: DecisionAnswer,
    /// The place within the channel.
    pub placement: Option<Name>,
    /// The context of the decision request.
    pub context: Json,
    /// The models that supplied propensities, and the outcome counts that had updated their priors.
    pub models: Vec<String>,
    /// The model tier that was bypassed, and its fault: `missing`, `broken`, `slow` or `drifting`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fallback: Option<Name>,
    /// Whether the replay agrees with the log in arm, offers, ranks, priorities, probabilities and prices. A mismatch needs investigation.
    /// Null if the inputs have expired.
    pub replay_matches: Option<bool>,
    /// The decision is older than `decision_inputs_days`, so it was not replayed and has no `candidates`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub inputs_expired: bool,
    /// The version of the time zone database that was used; null if not recorded. A replay with another
    /// version may differ.
    pub time_zones: Option<Name>,
    /// The lawful bases of the tags that offers read, and whether each was in effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grounds: Vec<GroundAnswer>,
    /// For a customer in a control group: the offer that would have been first.
    pub ghost: Option<Name>,
    /// Talking points for each presented offer: its reasons, followed by the findings of its rules.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub speaks_for: BTreeMap<Name, Vec<String>>,
    /// Every offer of the playbook, or only the requested one. Shown offers come first, then the rest by the stage that they reached.
    pub candidates: Vec<CandidateAnswer>,
}

/// The outcome of one offer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Candidate")]
pub struct CandidateAnswer {
    /// The offer's id.
    pub offer: Name,
    /// The offer's title.
    pub title: Name,
    /// The stage that excluded the offer, or `shown`.
    #[schemars(with = "StageWord")]
    pub stage: EnumStr,
    /// The reason's code.
    pub code: EnumStr,
    /// The failing predicate as its author wrote it.
    pub needed: Option<String>,
    /// The actual value that failed the predicate.
    pub actual: Option<String>,
    /// The cap that held it back.
    pub cap: Option<CapAnswer>,
    /// Every cap that applies to the offer, with its usage.
    pub caps: Vec<CapAnswer>,
    /// When the offer becomes available, if the restriction expires automatically.
    pub next_free_at: Option<Time>,
    /// The score, if the offer reached scoring.
    pub score: Option<ScoreAnswer>,
    /// The offer's rank in the decision.
    pub rank: Option<usize>,
}

/// The usage of a frequency cap.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CapAnswer {
    /// The cap's id.
    pub id: Name,
    /// The number of contacts counted against the cap.
    pub used: u32,
    /// The maximum number of contacts.
    pub limit: u32,
    /// When the next contact is allowed; null: now.
    pub next_free_at: Option<Time>,
}

/// P x C x V x L, with the components of P.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScoreAnswer {
    /// P, the propensity.
    #[serde(deserialize_with = "lenient::number")]
    pub propensity: f64,
    /// C, the context weight.
    #[serde(deserialize_with = "lenient::number")]
    pub context_weight: f64,
    /// V, the value.
    #[serde(deserialize_with = "lenient::number")]
    pub value: f64,
    /// L, the lever.
    #[serde(deserialize_with = "lenient::number")]
    pub lever: f64,
    /// P x C x V x L, or `effect` x C x L.
    #[serde(deserialize_with = "lenient::number")]
    pub priority: f64,
    /// Under the incremental objective: the expected incremental value less the cost of the contact, in the
    /// tenant's currency. Omitted where the offer was ranked by P x V, and where a factor is `hidden`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<f64>,
    /// Log-odds of the prior.
    #[serde(deserialize_with = "lenient::number")]
    pub prior_logit: f64,
    /// Each tag's share of the log-odds; with `prior_logit` they add up to logit P.
    pub contributions: Vec<ContributionAnswer>,
    /// The factors that depend on a private tag which the caller may not see, and are replaced: `propensity` (without private tags),
    /// `context_weight` (1) and `value` (0). `priority` is the product of what is shown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden: Vec<EnumStr>,
}

/// The lawful basis of a tag.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GroundAnswer {
    /// The tag; `private` for a private one.
    pub tag: Name,
    /// Such as `contract`, or `consent to enrichment`.
    pub basis: String,
    /// Whether the basis was in effect. If not, the tag counted as missing.
    pub in_force: bool,
}

/// A tag's share of the log-odds.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Contribution")]
pub struct ContributionAnswer {
    /// The tag; `private` for a private one.
    pub tag: Name,
    /// The contribution, in natural log-odds.
    #[serde(deserialize_with = "lenient::number")]
    pub contribution: f64,
}

impl ExplanationAnswer {
    /// Converts an explanation, optionally for one offer only. Returns `None` if the playbook has no such offer.
    pub fn new(
        customer: &CustomerId,
        request: &DecisionRequest,
        explanation: &Explanation,
        offer: Option<&str>,
    ) -> Option<Self> {
        let is_requested = |outcome: &&OfferExplanation| offer.is_none_or(|offer| *outcome.offer == *offer);
        let candidates: Vec<_> = explanation
            .offer_results
            .iter()
            .filter(is_requested)
            .map(CandidateAnswer::from_outcome)
            .collect();
        let mut decision = DecisionAnswer::new(customer, &explanation.decision);
        for item in &mut decision.items {
            let outcome = explanation.offer_results.iter().find(|outcome| outcome.offer == item.offer);
            item.title = outcome.map(|outcome| outcome.title.clone());
        }
        let with_talking_points =
            explanation.offer_results.iter().filter(|outcome| !outcome.reasons.is_empty());
        (offer.is_none() || !candidates.is_empty()).then(|| ExplanationAnswer {
            decision,
            placement: request.placement.clone(),
            context: value::to_json(&request.context),
            models: explanation.models.clone(),
            fallback: explanation.fallback.clone(),
            replay_matches: Some(explanation.replay_matches),
            inputs_expired: false,
            time_zones: None,
            grounds: explanation.lawful_bases.iter().map(GroundAnswer::from_basis).collect(),
            ghost: explanation.decision.counterfactual.clone(),
            speaks_for: with_talking_points
                .map(|outcome| (outcome.offer.clone(), outcome.reasons.clone()))
                .collect(),
            candidates,
        })
    }

    /// Builds the partial explanation of a decision whose inputs have expired.
    pub fn without_replay(customer: &CustomerId, logged: &LoggedDecision) -> Self {
        ExplanationAnswer {
            decision: DecisionAnswer::new(customer, &logged.decision),
            placement: logged.request.placement.clone(),
            context: value::to_json(&logged.request.context),
            models: Vec::new(),
            fallback: logged.fallback.clone(),
            replay_matches: None,
            inputs_expired: true,
            time_zones: logged.time_zones.clone(),
            grounds: Vec::new(),
            ghost: logged.decision.counterfactual.clone(),
            speaks_for: BTreeMap::new(),
            candidates: Vec::new(),
        }
    }
}

impl CandidateAnswer {
    fn from_outcome(outcome: &OfferExplanation) -> Self {
        CandidateAnswer {
            offer: outcome.offer.clone(),
            title: outcome.title.clone(),
            stage: outcome.stage.as_str().into(),
            code: outcome.code.into(),
            needed: outcome.needed.clone(),
            actual: outcome.actual.clone(),
            cap: outcome.cap.as_ref().map(CapAnswer::from_usage),
            caps: outcome.caps.iter().map(CapAnswer::from_usage).collect(),
            next_free_at: outcome.next_free_at.map(Time),
            score: outcome.score.as_ref().map(ScoreAnswer::from_score),
            rank: outcome.rank,
        }
    }
}

impl CapAnswer {
    /// Converts a cap's usage to its API form.
    pub fn from_usage(cap: &CapUse) -> Self {
        CapAnswer {
            id: cap.id.clone(),
            used: cap.used,
            limit: cap.limit,
            next_free_at: cap.next_free_at.map(Time),
        }
    }
}

impl GroundAnswer {
    fn from_basis(tag_basis: &TagBasisStatus) -> Self {
        GroundAnswer {
            tag: tag_basis.tag.clone(),
            basis: tag_basis.basis.clone(),
            in_force: tag_basis.applies,
        }
    }
}

impl ScoreAnswer {
    fn from_score(score: &Score) -> Self {
        let contribution = |(tag, contribution): &(Name, f64)| ContributionAnswer {
            tag: tag.clone(),
            contribution: *contribution,
        };
        ScoreAnswer {
            propensity: score.propensity,
            context_weight: score.context_weight,
            value: score.value,
            lever: score.lever,
            priority: score.priority,
            effect: score.effect,
            prior_logit: score.prior_logit,
            contributions: score.contributions.iter().map(contribution).collect(),
            hidden: Vec::new(),
        }
    }
}
