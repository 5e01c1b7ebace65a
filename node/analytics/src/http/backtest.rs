//! Routes that start a backtest and return its progress and results.

use crate::results::backtest_run::{BacktestSummary, DecisionSpan, replay};
use actix_web::{HttpRequest, web};
use learning::active::PlaybookState;
use node_api::backtest::{
    BacktestAnswer, BacktestQuestion, BacktestReport, BacktestState, OfferMove, OfferShift, PolicyAnswer,
};
use node_playbooks::Playbooks;
use node_playbooks::review::not_evaluated;
use node_playbooks::versions::active_files::keep_trees;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::tasks::{Concurrency, Task, TaskKind, TaskState};
use node_web::{Core, path_parameter};
use parking_lot::Mutex;
use playbook::Name;
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The default number of decisions to replay.
const DEFAULT_DECISIONS: u64 = 20_000;
/// The most decisions that a request may replay. Each takes about 100 bytes during the run.
const DECISIONS_LIMIT: u64 = 1_000_000;
/// The default length of the period.
const DEFAULT_DAYS: i64 = 30;
/// Maximum number of top-offer transitions (from one offer to another) in a response.
const MOVES_MAX: usize = 20;
/// Backtests whose results are kept.
const RETAINED_RUNS_MAX: usize = 8;

static BACKTESTS: TaskKind<BacktestOutput> =
    TaskKind::new("backtest", Concurrency::Exclusive(already_running_error), RETAINED_RUNS_MAX);

#[derive(Clone, Serialize, Deserialize)]
struct BacktestOutput {
    playbook: Name,
    decisions: u64,
    report: Option<BacktestReport>,
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    not_evaluated: Vec<String>,
}

path_parameter!(BacktestPath, "id", "the backtest's id");

/// `POST /v1/backtests`: starts a backtest and returns immediately.
///
/// # Errors
/// 400 `bad_limit` or `bad_date`, 409 `backtest_running`, 422 `invalid_playbook` with all diagnostics, and request and store errors.
pub async fn start(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<BacktestQuestion>,
) -> ApiResult<BacktestAnswer> {
    let params = body.read_with_files(&core).await?;
    let now = (core.clock)();
    let to = params.to.map_or(now, |time| time.0);
    let from = params.from.map_or_else(|| to.plus_ms(-DEFAULT_DAYS * DAY_MS), |time| time.0);
    if from >= to {
        return Err(Problem::bad_request("bad_date", "from must be before to"));
    }
    let decisions_max = params.decisions_max.unwrap_or(DEFAULT_DECISIONS);
    if !(1..=DECISIONS_LIMIT).contains(&decisions_max) {
        return Err(Problem::bad_request(
            "bad_limit",
            format!("decisions_max must be 1 to {DECISIONS_LIMIT}"),
        ));
    }
    let span = DecisionSpan { from, to, decisions_max: usize::try_from(decisions_max).unwrap_or(usize::MAX) };
    let files = params.files.into_iter().map(|file| (file.name, file.text)).collect();
    let files = keep_trees(&core, files, None).await?;
    let accepted = core.state::<Playbooks>().check_with_catalogue(files).await?;
    let mask = TagMask::from_request(&request, &core);
    mask.check_draft(&node_playbooks::draft_hidden_tag_usage(&core, &mask, &accepted).await?)?;
    let not_evaluated = not_evaluated::find(&core, &accepted).await?;
    let active = core.node.playbook();
    let since = active.as_ref().map_or(now, |active| active.learning_since);
    let candidate = PlaybookState::new(accepted.playbook, since);
    // Without an active playbook nothing was decided.
    let playbooks = [active.unwrap_or_else(|| candidate.clone()), candidate];
    let output = BacktestOutput {
        playbook: Name::clone(&playbooks[1].playbook.id),
        decisions: 0,
        report: None,
        not_evaluated,
    };
    let work = async move |core: &Core, output: &Mutex<BacktestOutput>| {
        let summary = replay(playbooks, span, &*core.store, |count| output.lock().decisions += count).await?;
        output.lock().report = Some(report(&summary));
        Ok::<_, Problem>(())
    };
    let task = BACKTESTS.start(Arc::clone(&core), output, work).await?;
    Ok(reply::json(&to_response(task)))
}

/// `GET /v1/backtests/{id}`
pub async fn show(BacktestPath(id): BacktestPath, core: web::Data<Core>) -> ApiResult<BacktestAnswer> {
    let task = BACKTESTS.get(&core, &id).await?.ok_or_else(|| {
        let detail = format!("there is no backtest {id}; only the latest {RETAINED_RUNS_MAX} are kept");
        Problem::not_found("no_backtest", detail)
    })?;
    Ok(reply::json(&to_response(task)))
}

fn already_running_error() -> Problem {
    Problem::conflict("backtest_running", "a backtest is running; wait until it finishes")
}

fn to_response(task: Task<BacktestOutput>) -> BacktestAnswer {
    let BacktestOutput { playbook, decisions, report, not_evaluated } = task.output;
    let (state, detail, report) = match task.state {
        TaskState::Running => (BacktestState::Running, None, None),
        TaskState::Stopped => (BacktestState::Failed, None, None),
        TaskState::Failed(detail) => (BacktestState::Failed, Some(detail), None),
        TaskState::Done => (BacktestState::Done, None, report),
    };
    BacktestAnswer { backtest: task.id, playbook, state, detail, decisions, report, not_evaluated }
}

pub(crate) fn report(summary: &BacktestSummary) -> BacktestReport {
    let result = &summary.result;
    let non_empty = |offer: &Name| Some(Name::clone(offer)).filter(|offer| !offer.is_empty());
    let shift = |(offer, [before, after]): (&Name, &[u64; 2])| OfferShift {
        offer: non_empty(offer),
        before: *before,
        after: *after,
    };
    let mut offers: Vec<OfferShift> = result.offers.iter().map(shift).collect();
    offers.sort_by_key(|offer| std::cmp::Reverse(offer.before.abs_diff(offer.after)));
    let to_move = |((before, after), decisions): (&(Name, Name), &u64)| OfferMove {
        before: non_empty(before),
        after: non_empty(after),
        decisions: *decisions,
    };
    let mut moves: Vec<OfferMove> = result.moves.iter().map(to_move).collect();
    moves.sort_by_key(|offer_move| std::cmp::Reverse(offer_move.decisions));
    moves.truncate(MOVES_MAX);
    BacktestReport {
        logged: summary.logged,
        decisions: result.decisions,
        unreadable: summary.unreadable,
        changed: result.changed,
        inputs_expired: result.inputs_expired,
        offers,
        moves,
        kpi: Some(Name::clone(&summary.kpi)),
        acceptance: result.acceptance.as_ref().map(PolicyAnswer::from),
        value: result.value.as_ref().map(PolicyAnswer::from),
    }
}
