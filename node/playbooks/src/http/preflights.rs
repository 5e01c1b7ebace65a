//! Routes that start, monitor and stop preflights.

use crate::review::activation_preflight;
use crate::review::comparison::{self, Comparison};
use crate::review::preflight::{
    self, CUSTOMERS_PER_SECOND, FailureThresholds, PREFLIGHTS, PreflightOutput, ReportTags, ScanBudget,
    as_if_active,
};
use crate::versions::active_files::keep_trees;
use crate::{Playbooks, draft_hidden_tag_usage};
use actix_web::{HttpRequest, web};
use engine::forecast::preflight::PreflightLimits;
use node_api::limits::FieldError;
use node_api::preflight::{
    OfferAnswer, PreflightAnswer, PreflightQuery, PreflightQuestion, PreflightReport, TagGroupsAnswer,
    UnderservedAnswer,
};
use node_api::scan::SAMPLE_CUSTOMERS;
use node_api::time::Time;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::tasks::{Task, TaskState};
use playbook::Name;
use playbook::TagKind;
use std::sync::Arc;

/// Upper limit of the requested scan rate. A customer takes a few hundred microseconds.
const CUSTOMERS_PER_SECOND_MAX: u32 = 1_000_000;

/// `POST /v1/playbooks/preflight`: starts a preflight and returns immediately.
///
/// # Errors
/// 400 `bad_limit`, 409 `preflight_running`, 422 `invalid_playbook` with all diagnostics, 422 `not_built`, and request and store errors.
pub async fn start(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<PreflightQuestion>,
) -> ApiResult<PreflightAnswer> {
    let params = body.read_with_files(&core).await?;
    let mut budget = scan_budget(&params)?;
    let limits = FailureThresholds {
        counts: PreflightLimits { reach_min: params.reach_min, starved_max: params.starved_max },
        decision_us_max: params.decision_us_max,
    };
    let files = params.files.into_iter().map(|file| (file.name, file.text)).collect();
    let files = keep_trees(&core, files, None).await?;
    let accepted = core.state::<Playbooks>().check_with_catalogue(files).await?;
    let mask = TagMask::from_request(&request, &core);
    mask.rounding_for_draft(
        &request,
        draft_hidden_tag_usage(&core, &mask, &accepted).await?,
        &accepted.playbook,
    )?;
    if let Some(id) = &params.compare_by {
        let tag = accepted
            .playbook
            .tags
            .values()
            .find(|tag| tag.id == *id && tag.kind != TagKind::Time && tag.purposes().is_empty());
        let tag = tag.ok_or_else(|| {
            Problem::invalid(
                "unknown_tag",
                format!("compare_by: {id} is not a tag that offers may read, or is a time"),
            )
        })?;
        if mask.hides(tag) || mask.hides_id(id) {
            return Err(Problem::forbidden("forbidden", format!("compare_by: {id} is private")));
        }
        budget.compared_tag = Some(tag.number);
    }
    let active = as_if_active(&core, accepted.playbook);
    let task = preflight::start(Arc::clone(&core), active, (budget, limits)).await?;
    Ok(reply::json(&masked_response(&request, &core, &task)))
}

/// `GET /v1/playbooks/preflight`: the running or latest preflight, which an activation may have started.
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<PreflightQuery>,
) -> ApiResult<PreflightAnswer> {
    let latest = PREFLIGHTS.latest(&core).await?.filter(|_| !query.activation);
    if query.comparison
        && latest.as_ref().is_none_or(|task| task.state != TaskState::Running)
        && let Some(Comparison { ended_at, output }) = comparison::last(&core).await?
    {
        let task = Task { id: "comparison".to_owned(), state: TaskState::Done, output };
        let ended_at = Some(Time(ended_at));
        return Ok(reply::json(&PreflightAnswer { ended_at, ..masked_response(&request, &core, &task) }));
    }

    let response = match latest {
        Some(task) if !preflight::is_superseded(&task, &core) => {
            Some(masked_response(&request, &core, &task))
        }
        task => match activation_preflight::last(&core).await? {
            Some(mut stored) => {
                let playbook = core.state::<Playbooks>().with_catalogue(&stored.playbook).await?;
                round_counts(
                    &mut stored,
                    &ReportTags::from_playbook(&playbook),
                    &TagMask::from_request(&request, &core),
                );
                Some(stored)
            }
            None => task.map(|task| masked_response(&request, &core, &task)),
        },
    };
    Ok(reply::json(&response.ok_or_else(no_preflight)?))
}

/// `DELETE /v1/playbooks/preflight`: requests cancellation.
pub async fn stop(request: HttpRequest, core: web::Data<Core>) -> ApiResult<PreflightAnswer> {
    let mut task = PREFLIGHTS.latest(&core).await?.ok_or_else(no_preflight)?;
    PREFLIGHTS.stop(&core, &mut task).await?;
    Ok(reply::json(&masked_response(&request, &core, &task)))
}

fn masked_response(request: &HttpRequest, core: &Core, task: &Task<PreflightOutput>) -> PreflightAnswer {
    let mut response = preflight::to_response(task);
    round_counts(&mut response, &task.output.tags, &TagMask::from_request(request, core));
    response
}

/// Rounds the counts of the offers whose rules read a tag that the caller may not see.
fn round_counts(response: &mut PreflightAnswer, tags: &ReportTags, mask: &TagMask) {
    for offer in response.report.iter_mut().flat_map(|report| &mut report.offers) {
        let rounding = tags.rounding(&offer.offer, mask);
        let OfferAnswer {
            audience,
            eligible,
            applicable,
            suitable,
            shown,
            first,
            not_finite,
            would_get,
            gets_now,
            ..
        } = offer;
        for count in [audience, eligible, applicable, suitable, shown, first, not_finite, would_get, gets_now]
        {
            *count = rounding.apply(*count);
        }
    }
    response.report.iter_mut().for_each(|report| mask_coverage(report, tags, mask));
}

/// Omits the groups of hidden tags, and the rates of offers whose rules read a hidden tag. With such an offer, the underserved counts
/// depend on the tag too.
fn mask_coverage(report: &mut PreflightReport, tags: &ReportTags, mask: &TagMask) {
    let rounding_of = |offer: &Name| tags.rounding(offer, mask);
    let mut roundings = tags.by_offer.keys().map(rounding_of);
    let overall_rounding: Rounding = roundings.find(|rounding| rounding.is_rounded()).unwrap_or_default();
    let UnderservedAnswer { customers, reasons, rules } = &mut report.underserved;
    let counts = reasons
        .iter_mut()
        .map(|reason| &mut reason.customers)
        .chain(rules.iter_mut().map(|rule| &mut rule.customers));
    counts.chain([customers]).for_each(|count| *count = overall_rounding.apply(*count));
    if overall_rounding.is_rounded() {
        // A row's presence and position would reveal what the rounding hides.
        reasons.retain(|reason| reason.customers > 0);
        reasons.sort_by(|a, b| (b.customers, &a.code).cmp(&(a.customers, &b.code)));
        rules.retain(|rule| rule.customers > 0);
        rules.sort_by(|a, b| (b.customers, &a.offer, &a.code).cmp(&(a.customers, &b.offer, &b.code)));
    }
    report.bias.retain(|tag_groups| {
        tags.access
            .get(&tag_groups.tag)
            .is_some_and(|tag| !mask.hides_in_draft(tag) && !mask.hides_id(&tag_groups.tag))
    });
    for TagGroupsAnswer { groups, disparities, .. } in &mut report.bias {
        disparities.retain(|disparity| !rounding_of(&disparity.offer).is_rounded());
        for group in groups {
            group.underserved = overall_rounding.apply(group.underserved);
            group.offers.retain(|rate| !rounding_of(&rate.offer).is_rounded());
        }
    }
}

fn no_preflight() -> Problem {
    Problem::not_found("no_preflight", "no preflight was started; post one to /v1/playbooks/preflight")
}

fn scan_budget(params: &PreflightQuestion) -> Result<ScanBudget, FieldError> {
    let per_second = params.customers_per_second.unwrap_or(CUSTOMERS_PER_SECOND);
    if !(1..=CUSTOMERS_PER_SECOND_MAX).contains(&per_second) {
        let detail = format!("customers_per_second must be 1 to {CUSTOMERS_PER_SECOND_MAX}");
        return Err(FieldError::new("bad_limit", detail));
    }
    if params.customers_max == Some(0) {
        let detail = "customers_max must be 1 or more; omit it for a sample";
        return Err(FieldError::new("bad_limit", detail));
    }
    // Checking a minimum reach needs a full scan.
    let default_max = params.reach_min.is_none().then_some(SAMPLE_CUSTOMERS);
    Ok(ScanBudget { per_second, customers_max: params.customers_max.or(default_max), compared_tag: None })
}
