//! Backtests over HTTP: begin one, see how far it is and what it found.

use crate::results::backtest_run::Backtests;
use crate::results::backtest_run::{BacktestFindings, BacktestRun, DecisionSpan};
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, web};
use learning::active::Active;
use node_api::backtest::{
    BacktestAnswer, BacktestQuestion, BacktestReport, BacktestState, OfferMove, OfferShift, PolicyAnswer,
};
use node_playbooks::Playbooks;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::{Core, reply, request};
use playbook::Name;
use playbook::base::timestamp::DAY_MS;
use std::sync::Arc;

/// Decisions taken again when the question does not say.
const DECISIONS_MAX: u64 = 20_000;
/// Decisions taken again at most, whatever the question says: some 100 bytes each while it runs.
const DECISIONS_MAX_MAX: u64 = 1_000_000;
/// Days looked at when the question does not say.
const DAYS: i64 = 30;
/// Changes told at most.
const MOVES_MAX: usize = 20;

/// `POST /v1/backtests`: begins one and answers at once.
///
/// # Errors
/// 400 `bad_limit`, `bad_date`, 409 `backtest_running`, 422 `invalid_playbook` with every mistake, those of the request and the store.
pub async fn begin(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let question: BacktestQuestion = request::read_question(&request, &core, payload).await?;
    let now = (core.clock)();
    let to = question.to.map_or(now, |time| time.0);
    let from = question.from.map_or_else(|| to.plus_ms(-DAYS * DAY_MS), |time| time.0);
    if from >= to {
        return Err(Problem::bad("bad_date", "from must be before to"));
    }
    let decisions_max = question.decisions_max.unwrap_or(DECISIONS_MAX);
    if !(1..=DECISIONS_MAX_MAX).contains(&decisions_max) {
        return Err(Problem::bad("bad_limit", format!("decisions_max must be 1 to {DECISIONS_MAX_MAX}")));
    }
    let span = DecisionSpan { from, to, decisions_max: usize::try_from(decisions_max).unwrap_or(usize::MAX) };
    let files = question.files.into_iter().map(|file| (file.name, file.text)).collect();
    let accepted = core.state::<Playbooks>().try_out(files).await?;
    let mask = TagMask::of_request(&request, &core);
    mask.check_draft(&node_playbooks::draft_use(&core, &mask, &accepted).await?)?;
    let active = core.node.playbook();
    let since = active.as_ref().map_or(now, |active| active.learning_since);
    let candidate = Active::new(accepted.playbook, since);
    // Without an active playbook nothing was decided.
    let playbooks = [active.unwrap_or_else(|| candidate.clone()), candidate];
    let Some(run) = core.state::<Backtests>().begin(playbooks, span, Arc::clone(&core.store), now) else {
        let detail = "a backtest is running on this node; wait until it finishes";
        return Err(Problem::new(StatusCode::CONFLICT, "backtest_running", detail));
    };
    Ok(reply::json(&answer(&run)))
}

/// `GET /v1/backtests/{id}`
pub async fn show(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let id = request::path_id(&request, 3, "the backtest's id")?;
    let run = core.state::<Backtests>().get(&id).ok_or_else(|| {
        let detail =
            format!("this node knows no backtest {id}; only the latest is kept, on the node that ran it");
        Problem::missing("no_backtest", detail)
    })?;
    Ok(reply::json(&answer(&run)))
}

fn answer(run: &BacktestRun) -> BacktestAnswer {
    let (state, detail, report) = match run.ended() {
        None => (BacktestState::Running, None, None),
        Some(Err(detail)) => (BacktestState::Failed, Some(detail), None),
        Some(Ok(findings)) => (BacktestState::Done, None, Some(report(&findings))),
    };
    let (backtest, playbook) = (run.id.clone(), Name::clone(&run.playbook));
    BacktestAnswer { backtest, playbook, state, detail, decisions: run.decisions(), report }
}

pub(crate) fn report(findings: &BacktestFindings) -> BacktestReport {
    let result = &findings.result;
    let named = |offer: &Name| Some(Name::clone(offer)).filter(|offer| !offer.is_empty());
    let shift = |(offer, [before, after]): (&Name, &[u64; 2])| OfferShift {
        offer: named(offer),
        before: *before,
        after: *after,
    };
    let mut offers: Vec<OfferShift> = result.offers.iter().map(shift).collect();
    offers.sort_by_key(|one| std::cmp::Reverse(one.before.abs_diff(one.after)));
    let moved = |((before, after), decisions): (&(Name, Name), &u64)| OfferMove {
        before: named(before),
        after: named(after),
        decisions: *decisions,
    };
    let mut moves: Vec<OfferMove> = result.moves.iter().map(moved).collect();
    moves.sort_by_key(|one| std::cmp::Reverse(one.decisions));
    moves.truncate(MOVES_MAX);
    BacktestReport {
        logged: findings.logged,
        decisions: result.decisions,
        unreadable: findings.unreadable,
        changed: result.changed,
        offers,
        moves,
        kpi: Some(Name::clone(&findings.kpi)),
        acceptance: result.acceptance.as_ref().map(PolicyAnswer::from),
        value: result.value.as_ref().map(PolicyAnswer::from),
    }
}
