//! Disparities: offers that one group of customers gets much less often than another. A preflight of the active playbook finds them.

use super::reports_header;
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, pluralize};
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::PageContext;
use crate::playbook::{active_playbook, offer_path};
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use engine::forecast::coverage::OTHER;
use maud::{Html, html};
use node_api::playbook::{PlaybookFile, PlaybookFilesAnswer};
use node_api::preflight::{PreflightAnswer, TagGroupsAnswer};
use node_api::url::with_query;
use node_web::access::rights::Right;
use node_web::masks::TagMask;
use playbook::{Tag, TagKind};
use serde_json::json;

const PATH: &str = "/console/reports/fairness";
/// Enough to find a disparity of a fifth in an offer that one customer in ten gets, within seconds.
const CUSTOMERS_MAX: u64 = 10_000;

/// `GET /console/reports/fairness`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    page(&context, context.query()).await
}

/// `POST /console/reports/fairness`
pub(super) async fn start(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let path = format!("/v1/playbooks/{}/files", active_playbook(&context)?.id);
    let active: PlaybookFilesAnswer = context.api.get(&path).await?;
    let files = Vec::from_iter(active.files.into_iter().map(PlaybookFile::from));

    let request =
        json!({"files": files, "customers_max": CUSTOMERS_MAX, "compare_by": form.text("attribute")});
    match context.api.send(Method::POST, "/v1/playbooks/preflight", &request).await {
        Ok(()) => Ok(redirect_to(&with_query(PATH, &[("attribute", form.text("attribute"))]))),
        Err(error) => {
            form.add_api_error(&error, &[("compare_by", "attribute")]);
            page(&context, form).await
        }
    }
}

async fn page(context: &PageContext, mut form: Form) -> Result<HttpResponse, ApiError> {
    context.require(Right::Report)?;
    let mut latest = load(context, "comparison").await?;
    // Only a comparison that somebody has asked for has a date.
    for preflight in latest.iter_mut().filter(|preflight| preflight.ended_at.is_none()) {
        preflight.report.iter_mut().for_each(|report| report.bias.retain(has_groups));
    }
    let is_running = latest.as_ref().is_some_and(|preflight| preflight.state == "walking");
    let compared =
        latest.iter().flat_map(|preflight| &preflight.report).find_map(|report| report.bias.first());
    if let Some(tag) = compared.filter(|_| !form.has("attribute")) {
        form.set("attribute", &tag.tag);
    }

    let mask =
        TagMask::new(context.caller.clone(), context.core.node.playbook().map(|active| active.playbook));
    let checked = load(context, "activation").await?.and_then(|preflight| preflight.report);
    let grouping =
        Vec::from_iter(checked.iter().flat_map(|report| &report.bias).filter(|tag| has_groups(tag)));
    let is_comparable = |tag: &&Tag| {
        // A text that models may not read is a name or an address, unless many customers share its values.
        let is_personal =
            tag.kind == TagKind::Text && !tag.learn && grouping.iter().all(|other| other.tag != tag.id);
        let identifies =
            is_personal || context.formatter.playbook().is_some_and(|playbook| playbook.identifies(tag));
        tag.kind != TagKind::Time && tag.purposes().is_empty() && !mask.hides(tag) && !identifies
    };
    let tags = context.formatter.playbook().into_iter().flat_map(|playbook| playbook.tags.values());
    let mut attributes =
        Vec::from_iter(tags.filter(is_comparable).map(|tag| (&*tag.id, context.formatter.tag(&tag.id))));
    attributes.sort_by_key(|(_, label)| label.to_lowercase());

    let body = html! {
        (reports_header(context, "Fairness"))
        p { "A disparity is an offer that one group gets at less than four fifths of another group's rate, beyond chance." }
        @if context.may(Right::Draft) && !attributes.is_empty() {
            form.report-filters method="post" action=(PATH) {
                (context.form_fields()) (form.errors())
                (form.field("attribute", "Compare customers by").select(attributes))
                button { "Compare" }
            }
        }
        div #disparities data-refresh=[is_running.then_some(1)] {
            @if is_running { (ui::notice(Tone::Info, html! { "Deciding for a sample of customers… " a.no-js href=(PATH) { "Refresh" } })) }
            @if let Some(preflight) = &latest {
                @if let Some(detail) = &preflight.detail { (ui::notice(Tone::Warn, capitalize(detail))) }
                @if let Some(report) = &preflight.report {
                    @for tag in &report.bias { (disparities(context, tag)) }
                    p.quiet.small {
                        @if let Some(at) = preflight.ended_at { "Compared " (context.formatter.timestamp(at)) } @else { "From the latest preflight" }
                        ", on " (pluralize(preflight.customers, "customer")) ". A table lists up to 20 offers."
                    }
                }
            }
        }
    };
    Ok(context.form_page("Reports", MenuItem::Reports, &body, &form))
}

/// The last preflight of this kind, or else the latest.
async fn load(context: &PageContext, kind: &str) -> Result<Option<PreflightAnswer>, ApiError> {
    match context.api.get(&format!("/v1/playbooks/preflight?{kind}=true")).await {
        Err(error) if error.status == 404 => Ok(None),
        answer => answer.map(Some),
    }
}

fn has_groups(tag: &TagGroupsAnswer) -> bool {
    tag.groups.iter().any(|group| group.value.as_deref().is_some_and(|value| value != OTHER))
}

fn disparities(context: &PageContext, tag: &TagGroupsAnswer) -> Html {
    let group = |value: &str, share: f64| Cell::percent(share).note(value);
    Table::new(&format!("by-{}", tag.tag), &tag.disparities)
        .title(&format!("By {}", context.formatter.tag(&tag.tag)))
        .column("Offer", |found| Cell::link(context.formatter.offer(&found.offer), offer_path(&found.offer)))
        .column("Measure", |found| {
            Cell::text(if found.measure == "first" { "Comes first" } else { "Is shown" })
        })
        .column("Lowest group", |found| group(&found.lowest, found.lowest_rate))
        .column("Highest group", |found| group(&found.highest, found.highest_rate))
        .empty(ui::empty("No disparity", "The groups get the same offers, as far as this sample shows.", ""))
        .render(context)
}
