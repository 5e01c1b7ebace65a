//! Routes that start learning from history, and return its progress and report.

use crate::learner::history_runs::{self, HistoryRun, HistoryRuns, RunOutcome};
use actix_web::web;
use learning::active::PlaybookState;
use learning::history::{HistoryReport, HitRates, ServedHits};
use node_api::learning_history::{
    ClearedHistoryAnswer, FirstPlaceShiftAnswer, HeldOutAnswer, HistoryModelAnswer, HistoryRunAnswer,
    HistoryRunRequest, HistoryRunState, HitRatesAnswer, LeakingTagAnswer, OwnershipTagAnswer,
    PurchaseAgeTagAnswer, ServedAnswer, ServedHitsAnswer,
};
use node_api::time::Time;
use node_web::Core;
use node_web::access::token::new_id;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use playbook::{Name, Playbook, Timestamp};

/// `POST /v1/learning/history`: starts a run and returns immediately.
///
/// # Errors
/// 409 `learning_disabled` or `history_running`, 422 `unknown_tag`, and request and store errors.
pub async fn start(core: web::Data<Core>, body: Body<HistoryRunRequest>) -> ApiResult<HistoryRunAnswer> {
    let request = body.read(&core).await?;
    let active = core.node.require_playbook()?;
    if active.playbook.learning.strength().is_none() {
        let detail = "the active playbook disables learning; remove `enabled: false` from its `learning`";
        return Err(Problem::conflict("learning_disabled", detail));
    }

    let kept_tags = learnable_tags(&active.playbook, &request.keep_tags.unwrap_or_default())?;
    let id = new_id().map_err(|error| Problem::internal("internal", error))?;
    let run = HistoryRun { is_dry_run: request.dry_run == Some(true), ..HistoryRun::new(id, kept_tags) };
    let now = (core.clock)();
    let admit = |runs: &mut HistoryRuns| {
        if runs.running().is_some_and(|running| running.id != run.id) {
            let detail =
                "history is being learned already; try again when `GET /v1/learning/history` reports its end";
            return Err(Problem::conflict("history_running", detail));
        }
        runs.start(run.clone(), now);
        Ok(runs.clone())
    };
    let runs = HistoryRuns::document(&*core.store).try_update(admit).await?;
    Ok(reply::json(&run_response(run, &runs, &active)))
}

/// `GET /v1/learning/history`
pub async fn show(core: web::Data<Core>) -> ApiResult<HistoryRunAnswer> {
    let mut runs = HistoryRuns::document(&*core.store).peek_or_default().await?;
    let Some(run) = runs.latest.take() else {
        return Err(Problem::not_found(
            "unknown_run",
            "history has not been learned; run `rapport learning history`",
        ));
    };
    Ok(reply::json(&run_response(run, &runs, &core.node.require_playbook()?)))
}

/// `DELETE /v1/learning/history`: also discards a run that is under way, and ends the weekly repetition.
pub async fn clear(core: web::Data<Core>) -> ApiResult<ClearedHistoryAnswer> {
    let active = core.node.require_playbook()?;
    history_runs::clear(&core).await?;
    let in_use = active.history().is_some() && active.playbook.learning.strength().is_some();
    Ok(reply::json(&ClearedHistoryAnswer { in_use }))
}

pub(super) fn model_response(
    report: &HistoryReport,
    learned_at: Timestamp,
    playbook: &Playbook,
) -> HistoryModelAnswer {
    let hit_rates = |rates: HitRates| HitRatesAnswer { first: rates.first, all: rates.listed };
    let served_hits = |hits: ServedHits| ServedHitsAnswer {
        hits: hit_rates(hits.rates),
        first_revenue: hits.first_revenue,
        all_revenue: hits.listed_revenue,
    };
    let served = report.served.map(|served| ServedAnswer {
        model: served_hits(served.model),
        best_sellers: served_hits(served.best_sellers),
        beats_best_sellers: served.is_better,
        family_max_cost: served.family_max_cost(),
    });
    let held_out = report.held_out.as_ref().map(|test| HeldOutAnswer {
        from: Time(test.from),
        days: test.days,
        customers: test.customers,
        model: hit_rates(test.model),
        popularity: hit_rates(test.popularity),
        served,
    });
    // A tag may have become private since.
    let tag_id =
        |number| playbook.tags.get(&number).filter(|tag| tag.is_learnable()).map(|tag| Name::clone(&tag.id));
    let left_out =
        report.left_out.iter().filter_map(|&(tag, auc)| Some(LeakingTagAnswer { tag: tag_id(tag)?, auc }));

    let findings = report.findings.clone().unwrap_or_default();
    let ownership_tags = findings
        .ownership_tags
        .into_iter()
        .filter_map(|(tag, product)| Some(OwnershipTagAnswer { tag: tag_id(tag)?, product }));
    let first_places = findings
        .first_places
        .into_iter()
        .map(|(offer, [before, after])| FirstPlaceShiftAnswer { offer, before, after });
    let details = report.details.as_ref();
    let purchase_age_tags =
        details.iter().flat_map(|details| &details.purchase_age_tags).filter_map(|found| {
            let product = Name::clone(&found.offer);
            Some(PurchaseAgeTagAnswer { tag: tag_id(found.tag)?, product, offers: found.offer_count })
        });

    HistoryModelAnswer {
        learned_at: Time(learned_at),
        customers: report.customers,
        purchases: report.purchases,
        responses: report.responses,
        offers: report.offers,
        offers_with_weights: report.offers_with_weights,
        held_out,
        uses_popularity: report.is_fallback,
        response_auc: report.response_auc,
        left_out: left_out.collect(),
        ownership_tags: ownership_tags.collect(),
        first_places: first_places.collect(),
        purchase_age_tags: purchase_age_tags.collect(),
        newest_purchase_at: details.and_then(|details| details.newest_purchase_at).map(Time),
        lost_lead: report.lost_lead(),
    }
}

fn learnable_tags(playbook: &Playbook, ids: &[String]) -> Result<Vec<Name>, Problem> {
    let mut tags = Vec::new();
    for id in ids {
        let Some(tag) = playbook.tag(id).filter(|tag| tag.is_learnable()) else {
            let detail =
                format!("keep_tags: the active playbook has no attribute {id:?} that models may read");
            return Err(Problem::invalid("unknown_tag", detail));
        };
        if !tags.contains(&tag.id) {
            tags.push(Name::clone(&tag.id));
        }
    }
    Ok(tags)
}

fn run_response(run: HistoryRun, runs: &HistoryRuns, active: &PlaybookState) -> HistoryRunAnswer {
    let installed = active.history().map(|history| history.id());
    let (state, detail, report) = match run.outcome {
        None => (HistoryRunState::Running, None, None),
        Some(RunOutcome::Failed(detail)) => (HistoryRunState::Failed, Some(detail), None),
        Some(RunOutcome::HeldBack { at, report }) => {
            let detail = "its model has lost over half of the lead over popularity, so the previous one stays in use. Check \
                the latest imports of attributes and purchases. `rapport learning history` replaces the model in any case";
            (
                HistoryRunState::Failed,
                Some(detail.to_owned()),
                Some(model_response(&report, at, &active.playbook)),
            )
        }
        Some(RunOutcome::Learned { at, report }) => {
            let is_done = run.is_dry_run || installed.is_some() && installed == runs.table.as_ref();
            let state = if is_done { HistoryRunState::Done } else { HistoryRunState::Publishing };
            (state, None, Some(model_response(&report, at, &active.playbook)))
        }
    };
    HistoryRunAnswer {
        run: run.id,
        state,
        dry_run: run.is_dry_run,
        keep_tags: run.kept_tags,
        scanned: run.scanned,
        detail,
        report,
        next_at: runs.next.as_ref().map(|next| Time(next.at)),
    }
}
