//! Routes that report on the learned models.

pub mod cards;
mod effect_card;
pub mod import;
pub mod impressions;
pub mod alike;

use crate::counting::progress::Progress;
use actix_web::web;
use engine::decision::propensity::probability;
use learning::Outcomes;
use learning::active::PlaybookState;
use learning::tiers::{Fallback, TierFault};
use node_api::learning::{LearnedModelAnswer, LearnedPriorAnswer, LearningAnswer, LearningQuery, PAIRS_MAX};
use node_api::time::Time;
use node_web::Core;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use playbook::{Learning, ModelChoice, Name, Playbook};

/// Pairs shown when the query does not say.
const PAIRS_DEFAULT: usize = 1_000;

/// `GET /v1/learning`
///
/// # Errors
/// 400 `bad_limit`, 404 `no_playbook` before the first, 404 `unknown_offer` and 422 `unknown_channel` for names that nothing was learned
/// of.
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
    let in_force = active.evidence.as_ref().map_or(0, |table| table.counts().changes());
    // The node knows its table without the store.
    let progress = Progress::read(&*core.store).await.ok().flatten();
    let counted = progress.map_or(0, |progress| progress.outcome_changes).max(in_force);
    let strength = active.playbook.learning.strength();
    let totals = || active.evidence.iter().flat_map(|table| table.counts().iter()).map(|(.., seen)| seen);
    Ok(reply::json(&LearningAnswer {
        enabled: strength.is_some(),
        strength,
        evidence: active.priors.evidence().cloned(),
        model: learned_model(&active),
        impressions: totals().map(Outcomes::shown).sum(),
        accepted: totals().map(Outcomes::accepted).sum(),
        counted,
        waiting: counted - in_force,
        items,
        truncated,
    }))
}

fn learned_model(active: &PlaybookState) -> LearnedModelAnswer {
    let priors = &active.priors;
    let decides = priors.model().map_or(ModelChoice::Bayes, |model| model.scorer().tier());
    let (fallback, choice) = (priors.fallback(), active.playbook.learning.model());
    // A table may hold the incremental model alone.
    let scoring = active.interactions.as_ref().filter(|table| table.body.training_size > 0);
    let why = match (active.playbook.learning, fallback.map(|one| one.fault), scoring) {
        (Learning::Frozen, ..) => "learning is disabled in the playbook",
        (_, Some(TierFault::Missing), Some(_)) => "the playbook selects it, but there is no such model yet",
        (_, Some(TierFault::Broken), _) => "the learned model can't be read",
        (_, Some(TierFault::Slow), _) => "the learned model is too slow",
        (.., None) => "no outcome has matured yet",
        (_, Some(TierFault::Drifting), _) if fallback.is_some_and(|one| one.tier == ModelChoice::Central) => {
            "the central policy has not been shown to perform better"
        }
        (_, Some(TierFault::Drifting), _) if decides == ModelChoice::Trees => {
            "it replaces `interactions`, which performed worse than priors and affinities, or than the best \
             single offer, and has not passed its check since"
        }
        (_, Some(TierFault::Drifting), _) => {
            "the learned model performed worse than priors and affinities, or than the best single offer, \
             and has not passed its check since"
        }
        (_, None, _) if choice != ModelChoice::Auto => "the playbook selects it",
        (.., Some(table)) => match (&*cards::tier_gate(table, decides).0.verdict, decides) {
            ("better", ModelChoice::Touchpoint) => "it predicts later outcomes better than `interactions`",
            ("better", _) => "it predicts later outcomes better than priors and affinities",
            ("worse", _) => {
                "it predicts worse than the tier below, but not yet clearly enough to be replaced"
            }
            _ => "it has not been shown to differ from the tier below",
        },
    };
    let answer = LearnedModelAnswer {
        decides: decides.as_str().into(),
        why: why.into(),
        fallback: fallback.map(Fallback::text),
        ..LearnedModelAnswer::default()
    };
    let Some(table) = &active.interactions else { return answer };
    let (body, standing) = (&table.body, &table.body.check_result);
    LearnedModelAnswer {
        table: Some(table.id().clone()),
        learned_at: Some(Time(body.learned_at)),
        outcomes: body.outcomes,
        learned_from: body.training_size,
        reads: cards::tags_asked(&active.playbook, &body.features),
        judged: standing.evaluated as u64,
        gain: standing.gain,
        reward: standing.reward,
        best_for_all: standing.constant.as_ref().map(|(offer, _)| offer.clone()),
        best_for_all_reward: standing.constant.as_ref().map(|(_, reward)| *reward),
        ..answer
    }
}

/// Nothing learned is an answer only of what there is.
fn check_names(playbook: &Playbook, query: &LearningQuery) -> Result<(), Problem> {
    if let Some(offer) = query.offer.as_ref().filter(|offer| playbook.offer(offer).is_none()) {
        return Err(Problem::not_found("unknown_offer", format!("the active playbook has no offer {offer}")));
    }
    let channel = query.channel.as_deref().map(Name::from);
    channel.map_or(Ok(()), |channel| Ok(playbook.vocabulary.normalize_channel(&channel).map(drop)?))
}

fn learned_priors(active: &PlaybookState, query: &LearningQuery, limit: usize) -> Vec<LearnedPriorAnswer> {
    let Some(table) = &active.evidence else { return Vec::new() };
    let asked =
        |wanted: &Option<String>, name: &Name| wanted.as_ref().is_none_or(|wanted| **wanted == **name);
    let pairs = table.counts().iter();
    let pairs =
        pairs.filter(|(offer, channel, _)| asked(&query.offer, offer) && asked(&query.channel, channel));
    let known = pairs.filter_map(|(offer, channel, seen)| {
        let ix = active.playbook.offer_ix(offer)?;
        Some(learned_prior(&active.playbook, ix, channel, seen, active.priors.prior_logit(ix, channel)))
    });
    known.take(limit).collect()
}

fn learned_prior(
    playbook: &Playbook,
    ix: usize,
    channel: &Name,
    seen: Outcomes,
    prior_logit: f64,
) -> LearnedPriorAnswer {
    let offer = &playbook.offers[ix];
    LearnedPriorAnswer {
        offer: offer.id.clone(),
        channel: channel.clone(),
        prior: offer.prior_in(channel),
        shown: seen.shown(),
        clicked: seen.clicked(),
        accepted: seen.accepted(),
        learned: probability(prior_logit),
    }
}
