//! Describes which customers a playbook change affects.

use super::journeys::describe_step;
use crate::api_client::ApiError;
use crate::formatting::{humanize, id_label, pluralize};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::sample::{SampleCoverage, requested_search, search_note};
use crate::ui;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::impact::{ImpactAnswer, ImpactQuestion};
use node_api::playbook::{PlaybookFile, PlaybookFilesAnswer};
use node_api::url::{encode, with_query};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

const TITLE: &str = "Who is affected";
/// With more offers than this, an estimate takes seconds, so it is filled in after the page has loaded.
const INLINE_OFFERS_MAX: usize = 2_000;

pub(super) fn section(context: &PageContext, impact: &ImpactAnswer) -> Html {
    ui::card(TITLE, with_search(context, impact, None))
}

/// The section for a stored version, compared with the active one.
pub(super) async fn of_version(context: &PageContext, id: &str) -> Html {
    if context.formatter.playbook().is_none_or(|playbook| playbook.offers.len() <= INLINE_OFFERS_MAX) {
        return estimate(context, id)
            .await
            .map(|impact| ui::card(TITLE, with_search(context, &impact, Some(id))))
            .unwrap_or_default();
    }

    let path = fragment_path(id);
    let placeholder = html! {
        div data-load=(path) aria-live="polite" { p.quiet.js-only { "Estimating…" } a.no-js href=(path) { "Estimate it" } }
    };
    html! { @if context.may(Right::Draft) { (ui::card(TITLE, placeholder)) } }
}

/// `GET /console/settings/versions/id/{id}/impact`: the contents of [`of_version`].
pub(super) async fn fragment(context: PageContext, id: web::Path<String>) -> HttpResponse {
    context.respond(&match estimate(&context, &id).await {
        Ok(impact) => with_search(&context, &impact, Some(&id)),
        Err(error) => error_notice("The estimate", &error),
    })
}

async fn estimate(context: &PageContext, id: &str) -> Result<ImpactAnswer, ApiError> {
    let stored: PlaybookFilesAnswer = context.api.get(&format!("/v1/playbooks/{}/files", encode(id))).await?;
    let files = stored.files.into_iter().map(PlaybookFile::from).collect();
    context
        .api
        .post(&with_query("/v1/playbooks/impact", &requested_search(context)), &ImpactQuestion { files })
        .await
}

fn fragment_path(id: &str) -> String {
    format!("{CONSOLE_PREFIX}/settings/versions/id/{}/impact", encode(id))
}

/// Only the sample for a stored version can be extended.
fn with_search(context: &PageContext, impact: &ImpactAnswer, version: Option<&str>) -> Html {
    let note = search_note(
        impact.sample,
        "customers of the smallest of these groups",
        version.map(fragment_path).as_deref(),
    );
    html! { div data-sample="impact" { (describe(context, impact)) (note) } }
}

fn describe(context: &PageContext, impact: &ImpactAnswer) -> Html {
    let coverage = SampleCoverage { scanned: impact.walked, share: impact.share };
    let offers = &impact.offers;
    let steps = &impact.steps;
    let active = context.core.node.playbook();
    let is_new = |id: &str| active.as_ref().is_none_or(|active| active.playbook.offer(id).is_none());
    let customers_at_steps: u64 = steps.iter().map(|step| step.people + step.approaching).sum();
    html! {
        @if offers.is_empty() && steps.is_empty() { p.quiet { "It changes no offer, and no step of a journey." } }
        ul.plain {
            @for offer in offers {
                li {
                    strong {
                        bdi { (context.formatter.offer(&offer.offer)) }
                    } ": "
                    @if is_new(&offer.offer) { "new, with an audience of " (coverage.format_estimate(offer.gains)) }
                    @else { (describe_eligibility_change(offer.gains, offer.loses, coverage)) }
                }
            }
            @for step in steps {
                li {
                    strong { (coverage.format_estimate(step.people + step.approaching)) } " in the journey " (humanize(&step.journey))
                    ", at or before the step: "
                    (describe_step(context, &step.journey, &step.step).unwrap_or_else(|| id_label(&step.step)))
                }
            }
        }
        @if impact.omitted > 0 { p { "Not estimated: " (pluralize(impact.omitted as u64, "further change")) "." } }
        @if customers_at_steps > 0 {
            p {
                "They continue in the version that they entered, with the new texts. "
                "An operator can move them to the new version."
            }
        }
        @if coverage.scanned > 0 && !coverage.is_complete() {
            p.quiet { "From a sample of " (pluralize(coverage.scanned, "customer")) "." }
        }
    }
}

fn describe_eligibility_change(gains: u64, losses: u64, coverage: SampleCoverage) -> String {
    match (gains, losses) {
        (0, 0) => "the same customers are eligible".to_owned(),
        (gains, 0) => format!("{} become eligible", coverage.format_estimate(gains)),
        (0, losses) => format!("{} are no longer eligible", coverage.format_estimate(losses)),
        (gains, losses) => {
            format!(
                "{} become eligible, and {} no longer are",
                coverage.format_estimate(gains),
                coverage.format_estimate(losses)
            )
        }
    }
}
