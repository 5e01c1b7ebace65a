//! Preflights over HTTP: begin one, see how far it is, stop it.

use crate::draft_use;
use crate::preflight::Preflights;
use crate::preflight::{
    CUSTOMERS_PER_SECOND, PreflightEnd, PreflightResult, PreflightRun, ScanLimits, ScanPace, as_if_active,
};
use crate::{Playbooks, activation_preflight};
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse, web};
use engine::decision::preflight::PreflightLimits;
use node_api::limits::FieldError;
use node_api::preflight::{
    CalendarMeetingAnswer, FindingAnswer, OfferAnswer, PreflightAnswer, PreflightQuery, PreflightQuestion,
    PreflightReport, TagGroupsAnswer, UnderservedAnswer,
};
use node_api::scan::SAMPLE_CUSTOMERS;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use node_web::{Core, reply, request};
use playbook::{Name, Playbook};
use std::sync::Arc;

/// Customers scanned in a second at most, whoever asks: one takes some hundred microseconds.
const CUSTOMERS_PER_SECOND_MAX: u32 = 1_000_000;

/// `POST /v1/playbooks/preflight`: begins one and answers at once.
///
/// # Errors
/// 400 `bad_limit`, 409 `preflight_running`, 422 `invalid_playbook` with every mistake, `not_built`, those of
/// the request and the store.
pub async fn begin(
    request: HttpRequest,
    core: web::Data<Core>,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let question: PreflightQuestion = request::read_question(&request, &core, payload).await?;
    let pace = pace(&question)?;
    let limits = ScanLimits {
        counts: PreflightLimits { reach_min: question.reach_min, starved_max: question.starved_max },
        decision_us_max: question.decision_us_max,
    };
    let files = question.files.into_iter().map(|file| (file.name, file.text)).collect();
    let accepted = core.state::<Playbooks>().try_out(files).await?;
    let mask = TagMask::of_request(&request, &core);
    mask.count_draft(&request, draft_use(&core, &mask, &accepted).await?, &accepted.playbook)?;
    let active = as_if_active(&core, accepted.playbook);
    let Some(run) = core.state::<Preflights>().begin(active, (pace, limits), Arc::clone(&core)) else {
        let detail = "a preflight is running on this node; wait until it finishes, or stop it with DELETE";
        return Err(Problem::new(StatusCode::CONFLICT, "preflight_running", detail));
    };
    Ok(reply::json(&masked(&request, &core, &run)))
}

/// `GET /v1/playbooks/preflight`: the one at work on this node, or the last one, which may be that of an activation.
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<PreflightQuery>,
) -> Result<HttpResponse, Problem> {
    let shown = match core.state::<Preflights>().last().filter(|_| !query.activation) {
        Some(run) if !run.is_superseded(&core) => Some(masked(&request, &core, &run)),
        run => match activation_preflight::last(&core).await? {
            Some(mut stored) => {
                let playbook = core.state::<Playbooks>().with_catalogue(&stored.playbook).await?;
                round_counts(&mut stored, &playbook, &TagMask::of_request(&request, &core));
                Some(stored)
            }
            None => run.map(|run| masked(&request, &core, &run)),
        },
    };
    Ok(reply::json(&shown.ok_or_else(no_preflight)?))
}

/// `DELETE /v1/playbooks/preflight`: asks it to stop.
pub async fn stop(request: HttpRequest, core: web::Data<Core>) -> Result<HttpResponse, Problem> {
    let run = core.state::<Preflights>().last().ok_or_else(no_preflight)?;
    run.stop();
    Ok(reply::json(&masked(&request, &core, &run)))
}

fn masked(request: &HttpRequest, core: &Core, run: &PreflightRun) -> PreflightAnswer {
    let mut answer = answer(run);
    round_counts(&mut answer, &run.playbook, &TagMask::of_request(request, core));
    answer
}

/// Rounds the counts of the offers whose rules read a tag that the caller may not see.
fn round_counts(answer: &mut PreflightAnswer, playbook: &Playbook, mask: &TagMask) {
    for one in answer.report.iter_mut().flat_map(|report| &mut report.offers) {
        let Some(offer) = playbook.offer(&one.offer) else { continue };
        let rounding = mask.count_offer(offer, &playbook.id);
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
    answer.report.iter_mut().for_each(|report| mask_coverage(report, playbook, mask));
}

/// Leaves out the groups of hidden tags, and the rates of offers whose rules read one. With such an offer, who is underserved depends
/// on the tag too.
fn mask_coverage(report: &mut PreflightReport, playbook: &Playbook, mask: &TagMask) {
    let rounding_of = |offer: &Name| {
        playbook.offer(offer).map(|offer| mask.count_offer(offer, &playbook.id)).unwrap_or_default()
    };
    let mut roundings = playbook.offers.iter().map(|offer| mask.count_offer(offer, &playbook.id));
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
    report.bias.retain(|one| playbook.tag(&one.tag).is_some_and(|tag| !mask.hides_in_draft(tag)));
    for TagGroupsAnswer { groups, disparities, .. } in &mut report.bias {
        disparities.retain(|one| !rounding_of(&one.offer).is_rounded());
        for group in groups {
            group.underserved = any.apply(group.underserved);
            group.offers.retain(|one| !rounding_of(&one.offer).is_rounded());
        }
    }
}

fn no_preflight() -> Problem {
    Problem::missing(
        "no_preflight",
        "no preflight was started on this node; post one to /v1/playbooks/preflight",
    )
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
    // A sample can't tell whether an offer reaches a number of customers.
    let by_default = question.reach_min.is_none().then_some(SAMPLE_CUSTOMERS);
    Ok(ScanPace { per_second, customers_max: question.customers_max.or(by_default) })
}

pub(crate) fn answer(run: &PreflightRun) -> PreflightAnswer {
    let (state, detail, report) = match run.ended() {
        None => ("walking", None, None),
        Some(PreflightEnd::Stopped) => ("stopped", None, None),
        Some(PreflightEnd::Failed(detail)) => ("failed", Some(detail), None),
        Some(PreflightEnd::Done(result)) => ("done", None, Some(report(&result, &run.playbook))),
    };
    PreflightAnswer {
        preflight: run.id.clone(),
        playbook: Name::clone(&run.playbook.id),
        state: state.into(),
        detail,
        customers: run.scanned(),
        unreadable: run.unreadable(),
        report,
    }
}

fn report(result: &PreflightResult, playbook: &Playbook) -> PreflightReport {
    let report = &result.report;
    PreflightReport {
        passed: report.passed(),
        complete: result.complete,
        decisions: report.decisions,
        empty_decisions: report.empty_decisions,
        decision_us_mean: result.decision_us_mean,
        decision_us_max: result.decision_us_max,
        findings: report.findings.iter().map(FindingAnswer::of).collect(),
        offers: report.offers.iter().map(|(offer, count)| OfferAnswer::of(offer, count)).collect(),
        calendar: report.meetings.iter().map(|one| CalendarMeetingAnswer::of(one, playbook)).collect(),
        underserved: UnderservedAnswer::of(&report.coverage),
        bias: report.coverage.tags.iter().map(TagGroupsAnswer::of).collect(),
    }
}
