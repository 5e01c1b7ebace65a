//! A decision explained: the answer again, and what became of every offer.

use crate::decision::DecisionAnswer;
use crate::lenient;
use crate::time::Time;
use crate::value;
use crate::words::{StageWord, Word};
use engine::decision::CapUse;
use engine::decision::explanation::{Explanation, OfferExplanation, Score, TagBasisStatus};
use engine::decision::log::LoggedDecision;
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
    /// The decision as it was answered.
    #[serde(flatten, deserialize_with = "lenient::flattened")]
    pub decision: DecisionAnswer,
    /// The place within the channel.
    pub placement: Option<Name>,
    /// The context it was taken in.
    pub context: Json,
    /// The models that gave probabilities, and the evidence that had moved their priors.
    pub models: Vec<String>,
    /// The model tier that would have decided, and what was wrong with it: `missing`, `broken`, `slow` or
    /// `drifting`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fallback: Option<Name>,
    /// Whether the replay agrees with the log in arm, offers, ranks, priorities, probabilities and prices. False is an alarm.
    /// Null if the inputs have expired.
    pub replay_matches: Option<bool>,
    /// The decision is older than `decision_inputs_days`, so it was not replayed and has no `candidates`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub inputs_expired: bool,
    /// The version of the time zone database that was used; null if not recorded. A replay with another
    /// version may differ.
    pub time_zones: Option<Name>,
    /// Tags that offers read and that name a lawful basis: which, and whether it was in effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grounds: Vec<GroundAnswer>,
    /// For a customer in a control group: the offer that would have been first.
    pub ghost: Option<Name>,
    /// Talking points for each presented offer: first the reasons, then what its rules found.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub speaks_for: BTreeMap<Name, Vec<String>>,
    /// Every offer of the playbook (or the one asked for), those shown first, then by how far they came.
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
    /// The stage at which it left, or `shown`.
    #[schemars(with = "StageWord")]
    pub stage: Word,
    /// The reason's code.
    pub code: Word,
    /// The failing predicate as its author wrote it.
    pub needed: Option<String>,
    /// What was found instead.
    pub actual: Option<String>,
    /// The cap that held it back.
    pub cap: Option<CapAnswer>,
    /// Every cap that is about it, and how far each is used.
    pub caps: Vec<CapAnswer>,
    /// When it becomes possible by itself.
    pub next_free_at: Option<Time>,
    /// Its score, when it came that far.
    pub score: Option<ScoreAnswer>,
    /// Its place in the list.
    pub rank: Option<usize>,
}

/// The progress of a cap used.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CapAnswer {
    /// The cap's id.
    pub id: Name,
    /// Contacts that count.
    pub used: u32,
    /// How many may.
    pub limit: u32,
    /// When the next one becomes possible; null: now.
    pub next_free_at: Option<Time>,
}

/// P x C x V x L, and what P is made of.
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
    pub hidden: Vec<Word>,
}

/// The lawful basis of a tag.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GroundAnswer {
    /// The tag; `private` for a private one.
    pub tag: Name,
    /// Such as `contract`, or `consent to enrichment`.
    pub basis: String,
    /// If not, the tag counted as missing.
    pub in_force: bool,
}

/// A tag's share of the log-odds.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Contribution")]
pub struct ContributionAnswer {
    /// The tag; `private` for a private one.
    pub tag: Name,
    /// Natural logarithm.
    #[serde(deserialize_with = "lenient::number")]
    pub contribution: f64,
}

impl ExplanationAnswer {
    /// As JSON; with `offer`, only what became of that one, `None` when the playbook has no such offer.
    pub fn of(
        customer: &CustomerId,
        request: &DecisionRequest,
        explanation: &Explanation,
        offer: Option<&str>,
    ) -> Option<Self> {
        let asked = |fate: &&OfferExplanation| offer.is_none_or(|offer| *fate.offer == *offer);
        let candidates: Vec<_> =
            explanation.offer_results.iter().filter(asked).map(CandidateAnswer::of).collect();
        let mut decision = DecisionAnswer::of(customer, &explanation.decision);
        for item in &mut decision.items {
            let fate = explanation.offer_results.iter().find(|fate| fate.offer == item.offer);
            item.title = fate.map(|fate| fate.title.clone());
        }
        let speaking = explanation.offer_results.iter().filter(|fate| !fate.reasons.is_empty());
        (offer.is_none() || !candidates.is_empty()).then(|| ExplanationAnswer {
            decision,
            placement: request.placement.clone(),
            context: value::to_json(&request.context),
            models: explanation.models.clone(),
            fallback: explanation.fallback.clone(),
            replay_matches: Some(explanation.replay_matches),
            inputs_expired: false,
            time_zones: None,
            grounds: explanation.lawful_bases.iter().map(GroundAnswer::of).collect(),
            ghost: explanation.decision.counterfactual.clone(),
            speaks_for: speaking.map(|fate| (fate.offer.clone(), fate.reasons.clone())).collect(),
            candidates,
        })
    }

    /// What is known of a decision whose inputs have expired.
    pub fn without_replay(customer: &CustomerId, logged: &LoggedDecision) -> Self {
        ExplanationAnswer {
            decision: DecisionAnswer::of(customer, &logged.decision),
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
    fn of(fate: &OfferExplanation) -> Self {
        CandidateAnswer {
            offer: fate.offer.clone(),
            title: fate.title.clone(),
            stage: fate.stage.as_str().into(),
            code: fate.code.into(),
            needed: fate.needed.clone(),
            actual: fate.actual.clone(),
            cap: fate.cap.as_ref().map(CapAnswer::of),
            caps: fate.caps.iter().map(CapAnswer::of).collect(),
            next_free_at: fate.next_free_at.map(Time),
            score: fate.score.as_ref().map(ScoreAnswer::of),
            rank: fate.rank,
        }
    }
}

impl CapAnswer {
    /// As JSON.
    pub fn of(cap: &CapUse) -> Self {
        CapAnswer {
            id: cap.id.clone(),
            used: cap.used,
            limit: cap.limit,
            next_free_at: cap.next_free_at.map(Time),
        }
    }
}

impl GroundAnswer {
    fn of(ground: &TagBasisStatus) -> Self {
        GroundAnswer { tag: ground.tag.clone(), basis: ground.basis.clone(), in_force: ground.applies }
    }
}

impl ScoreAnswer {
    fn of(score: &Score) -> Self {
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
