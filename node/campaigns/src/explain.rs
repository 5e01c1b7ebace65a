//! Explains a run's result for one customer. This is computed on demand, so a run stores nothing for the customers that it skips.
//!
//! For customers whom the run evaluated, the explanation comes from the decision log. For the others, it is derived from their current
//! data.

use crate::audience::{BELOW_CUTOFF, Member};
use crate::evaluation::EvaluationOutcome;
use crate::http::RunPath;
use crate::rounding::rounding_of;
use crate::rounds::registry;
use crate::run::{CampaignRun, RunEnd};
use actix_web::{HttpRequest, web};
use engine::decision::reasons::main_reason::PROFILING;
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::Turn;
use engine::journeys::entry::RunEntry;
use engine::policy::clearance::NOT_IN_AUDIENCE;
use engine::profile::segment::CampaignSegment;
use engine::sending::campaign::OVER_BUDGET;
use engine::state::Customer;
use engine::state::sending::not_sent_code::NotSentCode;
use learning::active::PlaybookState;
use node_api::campaign::audience_rule;
use node_api::delivery::RunExplanation;
use node_api::time::Time;
use node_web::Core;
use node_web::customer::{load_customer, load_view};
use node_web::customer_rows::{CustomerRows, first_page};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::scan::read_stored_segment;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use playbook::{Rule, Timestamp};
use storage::Page;

/// Pages of 100 decisions that one request searches.
const PAGES_MAX: usize = 10;

/// `GET /v1/customers/{id}/campaigns/{run}`
pub async fn explain(
    request: HttpRequest,
    core: web::Data<Core>,
    customer: CustomerId,
    RunPath(name): RunPath,
) -> ApiResult<RunExplanation> {
    let run = registry(&core).get(&name).await?;
    let mask = TagMask::from_request(&request, &core);
    if rounding_of(&run, &mask).is_rounded() {
        let detail = format!("run {name} selects by a private tag; use a token that may see private tags");
        return Err(Problem::forbidden("forbidden", detail));
    }
    let (served_by, view) = load_view(&core, &customer).await?;
    if run.spec.journey.is_none()
        && let Some(logged) = search_log(&core, &CustomerRows::from_view(&view), &run).await?
    {
        return Ok(reply::customer_json(served_by, &logged));
    }
    let active = core.node.require_playbook()?;
    let now = (core.clock)();
    let customer = load_customer(&core, &view.customer).await?;
    let rule = audience_rule(run.spec.audience.as_deref(), run.spec.segment.as_deref());
    let rule = rule.map(|text| read_stored_segment(&text, &active)).transpose()?;
    let since_start = run.journey_entry().map(|entry| RunEntry { since: run.created_at, ..entry });
    let journey = run.spec.journey.as_ref().and_then(|id| active.playbook.journeys.get(id));
    let mut rules = rule.iter().chain(journey.and_then(|journey| journey.entry.when.as_ref()));
    let explanation =
        if since_start.is_some_and(|entry| customer.has_entered_since(&entry, playbook::Timestamp::MAX)) {
            without_decision("entered", None)
        } else if served_by.revision() == 0 {
            without_decision("no_decision", Some("unknown_customer".to_owned()))
        } else if rules.any(|rule| mask.check_rule(rule).is_err()) {
            without_decision("no_decision", None)
        } else {
            without_decision(
                "no_decision",
                Some(current_exclusion_reason(customer, &run, rule.as_ref(), &active, now)),
            )
        };
    Ok(reply::customer_json(served_by, &explanation))
}

/// Explains the run's latest decision; `None` if the log certainly has none.
async fn search_log(
    core: &Core,
    rows: &CustomerRows,
    run: &CampaignRun,
) -> Result<Option<RunExplanation>, Problem> {
    let mut page = Page { from_ms: run.created_at.ms(), ..first_page() };
    for _ in 0..PAGES_MAX {
        let decisions = rows.decisions(&*core.store, &page).await?;
        for row in &decisions.rows {
            let logged = LoggedDecision::decode(&row.body)?;
            if logged.request.run.as_ref().is_some_and(|params| *params.run == *run.run) {
                return Ok(Some(from_decision(&logged)));
            }
        }
        let Some(next) = decisions.next else { return Ok(None) };
        page.after = Some(next);
    }
    Ok(Some(without_decision("no_decision", Some("too_many_decisions".to_owned()))))
}

fn from_decision(logged: &LoggedDecision) -> RunExplanation {
    let (result, reason) = match EvaluationOutcome::from_logged(logged) {
        EvaluationOutcome::Deferred(code, _) => ("deferred", Some(code)),
        EvaluationOutcome::Withheld(code) => ("withheld", Some(code)),
        _ => ("queued", None),
    };
    RunExplanation {
        result: result.into(),
        reason,
        decision_id: Some(logged.decision.decision_id.clone()),
        at: Some(Time(logged.decision.at)),
        round: logged.request.origin().run().map(|run_round| run_round.round).filter(|round| *round > 0),
    }
}

fn without_decision(result: &'static str, reason: Option<String>) -> RunExplanation {
    RunExplanation { result: result.into(), reason, decision_id: None, at: None, round: None }
}

/// The first reason for which the run would exclude the customer now. The customer is a copy, and is not saved.
fn current_exclusion_reason(
    mut customer: Customer,
    run: &CampaignRun,
    rule: Option<&Rule>,
    active: &PlaybookState,
    now: Timestamp,
) -> String {
    let playbook = &active.playbook;
    let channel = &run.spec.channel;
    customer.refresh(playbook, now);
    let is_member =
        CampaignSegment { rule, channel, is_notice: run.spec.is_notice }.contains(&customer, playbook, now);
    if is_member != Some(true) {
        let lacks_consent = is_member.is_none();
        return if lacks_consent { PROFILING } else { NOT_IN_AUDIENCE }.to_owned();
    }
    let exclusion_reason = match run.journey_entry() {
        None => customer
            .forecast(&run.request(&Member::default()), Turn::new(active, now, ClusterVersion::active()))
            .priority
            .err(),
        Some(entry) => customer
            .entry_refusal_code(&entry, Turn::new(active, now, ClusterVersion::active()))
            .map(str::to_owned),
    };
    let fallback = match run.ended_by {
        Some(RunEnd::Budget | RunEnd::Done) if run.settings.best_first == Some(true) => BELOW_CUTOFF,
        Some(RunEnd::Budget) => OVER_BUDGET,
        Some(RunEnd::Done) | None => "not_reached",
        Some(_) => NotSentCode::RunEnded.as_str(),
    };
    exclusion_reason.unwrap_or_else(|| fallback.to_owned())
}
