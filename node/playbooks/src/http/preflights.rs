//! Preflights over HTTP: begin one, see how far it is, stop it.

use crate::draft_use;
use crate::preflight::{
    self, CUSTOMERS_PER_SECOND, PREFLIGHTS, PreflightOutput, ReportTags, ScanLimits, ScanPace, as_if_active,
};
use crate::{Playbooks, activation_preflight};
use actix_web::{HttpRequest, web};
use engine::decision::preflight::PreflightLimits;
use node_api::limits::FieldError;
use node_api::preflight::{
    OfferAnswer, PreflightAnswer, PreflightQuery, PreflightQuestion, PreflightReport, TagGroupsAnswer,
    UnderservedAnswer,
};
use node_api::scan::SAMPLE_CUSTOMERS;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::tasks::Task;
use playbook::Name;
use std::sync::Arc;

/// Upper limit of the requested scan rate. A customer takes a few hundred microseconds.
const CUSTOMERS_PER_SECOND_MAX: u32 = 1_000_000;

/// `POST /v1/playbooks/preflight`: begins one and answers at once.
///
/// # Errors
/// 400 `bad_limit`, 409 `preflight_running`, 422 `invalid_playbook` with every mistake, `not_built`, those of
/// the request and the store.
pub async fn begin(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<PreflightQuestion>,
) -> ApiResult<PreflightAnswer> {
    let question = body.read_with_files(&core).await?;
    let pace = pace(&question)?;
    let limits = ScanLimits {
        counts: PreflightLimits { reach_min: question.reach_min, starved_max: question.starved_max },
        decision_us_max: question.decision_us_max,
    };
    let files = question.files.into_iter().map(|file| (file.name, file.text)).collect();
    let accepted = core.state::<Playbooks>().check_with_catalogue(files).await?;
    let mask = TagMask::from_request(&request, &core);
    mask.rounding_for_draft(&request, draft_use(&core, &mask, &accepted).await?, &accepted.playbook)?;
    let active = as_if_active(&core, accepted.playbook);
    let run = preflight::start(Arc::clone(&core), active, (pace, limits)).await?;
    Ok(reply::json(&masked(&request, &core, &run)))
}

/// `GET /v1/playbooks/preflight`: the one at work, or the last one, which may be that of an activation.
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<PreflightQuery>,
) -> ApiResult<PreflightAnswer> {
    let shown = match PREFLIGHTS.latest(&core).await?.filter(|_| !query.activation) {
        Some(run) if !preflight::is_superseded(&run, &core) => Some(masked(&request, &core, &run)),
        run => match activation_preflight::last(&core).await? {
            Some(mut stored) => {
                let playbook = core.state::<Playbooks>().with_catalogue(&stored.playbook).await?;
                round_counts(
                    &mut stored,
                    &ReportTags::of(&playbook),
                    &TagMask::from_request(&request, &core),
                );
                Some(stored)
            }
            None => run.map(|run| masked(&request, &core, &run)),
        },
    };
    Ok(reply::json(&shown.ok_or_else(no_preflight)?))
}

/// `DELETE /v1/playbooks/preflight`: asks it to stop.
pub async fn stop(request: HttpRequest, core: web::Data<Core>) -> ApiResult<PreflightAnswer> {
    let mut run = PREFLIGHTS.latest(&core).await?.ok_or_else(no_preflight)?;
    PREFLIGHTS.stop(&core, &mut run).await?;
    Ok(reply::json(&masked(&request, &core, &run)))
}

fn masked(request: &HttpRequest, core: &Core, run: &Task<PreflightOutput>) -> PreflightAnswer {
    let mut answer = preflight::answer(run);
    round_counts(&mut answer, &run.output.tags, &TagMask::from_request(request, core));
    answer
}

/// Rounds the counts of the offers whose rules read a tag that the caller may not see.
fn round_counts(answer: &mut PreflightAnswer, tags: &ReportTags, mask: &TagMask) {
    for one in answer.report.iter_mut().flat_map(|report| &mut report.offers) {
        let rounding = tags.rounding(&one.offer, mask);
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
        } = one;
        for count in [audience, eligible, applicable, suitable, shown, first, not_finite, would_get, gets_now]
        {
            *count = rounding.apply(*count);
        }
    }
    answer.report.iter_mut().for_each(|report| mask_coverage(report, tags, mask));
}

/// Leaves out the groups of hidden tags, and the rates of offers whose rules read one. With such an offer, who is underserved depends
/// on the tag too.
fn mask_coverage(report: &mut PreflightReport, tags: &ReportTags, mask: &TagMask) {
    let rounding_of = |offer: &Name| tags.rounding(offer, mask);
    let mut roundings = tags.by_offer.keys().map(rounding_of);
    let any: Rounding = roundings.find(|rounding| rounding.is_rounded()).unwrap_or_default();
    let UnderservedAnswer { customers, reasons, rules } = &mut report.underserved;
    let counts = reasons
        .iter_mut()
        .map(|one| &mut one.customers)
        .chain(rules.iter_mut().map(|one| &mut one.customers));
    counts.chain([customers]).for_each(|count| *count = any.apply(*count));
    if any.is_rounded() {
        // That a line is there, and its place, would give away what the rounding hides.
        reasons.retain(|one| one.customers > 0);
        reasons.sort_by(|a, b| (b.customers, &a.code).cmp(&(a.customers, &b.code)));
        rules.retain(|one| one.customers > 0);
        rules.sort_by(|a, b| (b.customers, &a.offer, &a.code).cmp(&(a.customers, &b.offer, &b.code)));
    }
    report.bias.retain(|one| tags.access.get(&one.tag).is_some_and(|tag| !mask.hides_in_draft(tag)));
    for TagGroupsAnswer { groups, disparities, .. } in &mut report.bias {
        disparities.retain(|one| !rounding_of(&one.offer).is_rounded());
        for group in groups {
            group.underserved = any.apply(group.underserved);
            group.offers.retain(|one| !rounding_of(&one.offer).is_rounded());
        }
    }
}

fn no_preflight() -> Problem {
    Problem::not_found("no_preflight", "no preflight was started; post one to /v1/playbooks/preflight")
}

fn pace(question: &PreflightQuestion) -> Result<ScanPace, FieldError> {
    let per_second = question.customers_per_second.unwrap_or(CUSTOMERS_PER_SECOND);
    if !(1..=CUSTOMERS_PER_SECOND_MAX).contains(&per_second) {
        let detail = format!("customers_per_second must be 1 to {CUSTOMERS_PER_SECOND_MAX}");
        return Err(FieldError::new("bad_limit", detail));
    }
    if question.customers_max == Some(0) {
        let detail = "customers_max must be 1 or more; omit it for a sample";
        return Err(FieldError::new("bad_limit", detail));
    }
    // Checking a minimum reach needs a full scan.
    let by_default = question.reach_min.is_none().then_some(SAMPLE_CUSTOMERS);
    Ok(ScanPace { per_second, customers_max: question.customers_max.or(by_default) })
}
