//! Routes that report on the learned models.

pub mod cards;
mod effect_card;
pub mod history;
pub mod import;
pub mod impressions;
pub mod lookalikes;
pub mod discoveries;
pub mod predictions;

use crate::counting::progress::Progress;
use actix_web::web;
use engine::decision::ranking::propensity::probability;
use learning::active::PlaybookState;
use learning::tiers::{Fallback, TierFault};
use learning::{InteractionTable, Outcomes};
use node_api::learning::{LearnedModelAnswer, LearnedPriorAnswer, LearningAnswer, LearningQuery, PAIRS_MAX};
use node_api::time::Time;
use node_web::Core;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use playbook::{Learning, ModelChoice, Name, Playbook};

/// The default number of offer-channel pairs in a response.
const PAIRS_DEFAULT: usize = 1_000;

/// `GET /v1/learning`
///
/// # Errors
/// 400 `bad_limit`, 404 `no_playbook` before the first activation, and 404 `unknown_offer` or 422 `unknown_channel` if the result is
/// empty because the query names an offer or channel that the playbook lacks.
pub async fn show(core: web::Data<Core>, query: web::Query<LearningQuery>) -> ApiResult<LearningAnswer> {
    let query = query.into_inner();
    let limit = query.limit.unwrap_or(PAIRS_DEFAULT);
    if !(1..=PAIRS_MAX).contains(&limit) {
        return Err(Problem::bad_request("bad_limit", format!("limit must be 1 to {PAIRS_MAX}")));
    }
    let Some(active) = core.node.playbook() else {
        return Err(Problem::not_found("no_playbook", "no playbook is active; post one to /v1/playbooks"));
    };
    let mut items = learned_priors(&active, &query, limit + 1);
    if items.is_empty() {
        check_names(&active.playbook, &query)?;
    }
    let truncated = items.len() > limit;
    items.truncate(limit);
    let applied = active.outcome_counts.as_ref().map_or(0, |table| table.counts().changes());
    // The store only supplies the number of unpublished changes. If the read fails, report none.
    let progress = Progress::read(&*core.store).await.ok().flatten();
    let counted = progress.map_or(0, |progress| progress.outcome_changes).max(applied);
    let strength = active.playbook.learning.strength();
    let totals = || {
        active.outcome_counts.iter().flat_map(|table| table.counts().iter()).map(|(.., outcomes)| outcomes)
    };
    Ok(reply::json(&LearningAnswer {
        enabled: strength.is_some(),
        strength,
        evidence: active.priors.counts_table_id().cloned(),
        model: learned_model(&active),
        history: active
            .history()
            .map(|table| history::model_response(table.report(), table.learned_at(), &active.playbook)),
        impressions: totals().map(Outcomes::shown).sum(),
        accepted: totals().map(Outcomes::accepted).sum(),
        counted,
        waiting: counted - applied,
        items,
        truncated,
    }))
}

fn learned_model(active: &PlaybookState) -> LearnedModelAnswer {
    let priors = &active.priors;
    let active_tier = priors.model().map_or(ModelChoice::Bayes, |model| model.scorer().tier());
    let fallback = priors.fallback();
    let choice = active.playbook.learning.model();
    // Skip a learned table that holds only the uplift or history model and no trained propensity model.
    let scoring = active.interactions.as_ref().filter(|table| table.body.training_size > 0);

    let reason = match (active.playbook.learning, fallback.map(|fallback| fallback.fault), scoring) {
        (Learning::Frozen, ..) => "learning is disabled in the playbook",
        (_, Some(TierFault::Missing), Some(_)) => "the playbook selects it, but there is no such model yet",
        (_, Some(TierFault::Broken), _) => "the learned model can't be read",
        (_, Some(TierFault::Slow), _) => "the learned model is too slow",
        (.., None) if active.history().is_some() => {
            "offers are ranked by what was learned from history, since no outcome has matured yet"
        }
        (.., None) => "no outcome has matured yet",
        (_, Some(TierFault::Drifting), _)
            if fallback.is_some_and(|fallback| fallback.tier == ModelChoice::Central) =>
        {
            "the central policy has not been shown to perform better"
        }
        (_, Some(TierFault::Drifting), Some(table)) if table.body.check_result.passes_check => {
            "the learned model's predictions were off by a factor of two within the last week"
        }
        (_, Some(TierFault::Drifting), _) if active_tier == ModelChoice::Trees => {
            "it replaces `interactions`, which performed worse than priors and affinities, or than the best \
             single offer, and has not passed its check since"
        }
        (_, Some(TierFault::Drifting), _) => {
            "the learned model performed worse than priors and affinities, or than the best single offer, \
             and has not passed its check since"
        }
        (_, None, _) if choice != ModelChoice::Auto => "the playbook selects it",
        (.., Some(table)) => match (&*cards::tier_comparison(table, active_tier).0.verdict, active_tier) {
            ("better", ModelChoice::Touchpoint) => "it predicts later outcomes better than `interactions`",
            ("better", _) => "it predicts later outcomes better than priors and affinities",
            ("worse", _) => {
                "it predicts worse than a simpler model, but not yet clearly enough to be replaced"
            }
            _ => "a trained model is preferred unless it proves worse than a simpler one, and it has not",
        },
    };

    let response = LearnedModelAnswer {
        decides: active_tier.as_str().into(),
        why: reason.into(),
        fallback: fallback.map(Fallback::text),
        ..LearnedModelAnswer::default()
    };
    let Some(table) = live_table(active) else { return response };

    let body = &table.body;
    let evaluation = &table.body.check_result;
    let [weighted_impressions, weighted_acceptances] =
        table.supplement.safeguards.as_ref().map_or([0.0; 2], |safeguards| safeguards.weighted_counts);
    LearnedModelAnswer {
        table: Some(table.id().clone()),
        miscalibrated: table
            .supplement
            .miscalibrated()
            .iter()
            .map(|scorer| scorer.tier().as_str().into())
            .collect(),
        learned_at: Some(Time(body.learned_at)),
        outcomes: body.outcomes,
        learned_from: body.training_size,
        weighted_impressions,
        weighted_acceptances,
        reads: cards::feature_tags(&active.playbook, &body.features),
        judged: evaluation.evaluated as u64,
        gain: evaluation.gain,
        reward: evaluation.reward,
        best_for_all: evaluation.constant.as_ref().map(|(offer, _)| offer.clone()),
        best_for_all_reward: evaluation.constant.as_ref().map(|(_, reward)| *reward),
        ..response
    }
}

/// The active table, unless it only names a history table.
fn live_table(active: &PlaybookState) -> Option<&InteractionTable> {
    let table = active.interactions.as_deref()?;
    let has_live_model = table.body.training_size > 0 || table.supplement.effects.is_some();
    (has_live_model || table.history_id().is_none()).then_some(table)
}

/// Rejects unknown names, so that an empty result always refers to an existing offer and channel.
fn check_names(playbook: &Playbook, query: &LearningQuery) -> Result<(), Problem> {
    if let Some(offer) = query.offer.as_ref().filter(|offer| playbook.offer(offer).is_none()) {
        return Err(Problem::not_found("unknown_offer", format!("the active playbook has no offer {offer}")));
    }
    let channel = query.channel.as_deref().map(Name::from);
    channel.map_or(Ok(()), |channel| Ok(playbook.vocabulary.normalize_channel(&channel).map(drop)?))
}

fn learned_priors(active: &PlaybookState, query: &LearningQuery, limit: usize) -> Vec<LearnedPriorAnswer> {
    let Some(table) = &active.outcome_counts else { return Vec::new() };
    let matches_filter =
        |filter: &Option<String>, name: &Name| filter.as_ref().is_none_or(|filter| **filter == **name);
    let pairs = table.counts().iter();
    let pairs = pairs.filter(|(offer, channel, _)| {
        matches_filter(&query.offer, offer) && matches_filter(&query.channel, channel)
    });
    let priors = pairs.filter_map(|(offer, channel, outcomes)| {
        let ix = active.playbook.offer_ix(offer)?;
        Some(learned_prior(&active.playbook, ix, channel, outcomes, active.priors.prior_logit(ix, channel)))
    });
    priors.take(limit).collect()
}

fn learned_prior(
    playbook: &Playbook,
    ix: usize,
    channel: &Name,
    outcomes: Outcomes,
    prior_logit: f64,
) -> LearnedPriorAnswer {
    let offer = &playbook.offers[ix];
    LearnedPriorAnswer {
        offer: offer.id.clone(),
        channel: channel.clone(),
        prior: offer.prior_in(channel),
        shown: outcomes.shown(),
        clicked: outcomes.clicked(),
        accepted: outcomes.accepted(),
        learned: probability(prior_logit),
    }
}
