//! Learning from past purchases and imported responses: the state of the latest run, and the form that starts one.

use super::summary::hit_rates;
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, format_count, percent, pluralize, with_code_spans};
use crate::import;
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::PageContext;
use crate::ui::{self, Confirm, Tone};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::learning_history::{HistoryModelAnswer, HistoryRunAnswer, HistoryRunRequest, HistoryRunState};
use node_web::access::rights::Right;
use playbook::base::day::TimeZone;
use std::collections::BTreeSet;

/// As in the alert `RapportHistoryLacksPurchases`.
const PURCHASE_AGE_MAX_MS: i64 = 8 * playbook::base::timestamp::DAY_MS;
const API_PATH: &str = "/v1/learning/history";
const PAGE_PATH: &str = "/console/reports/learning";

/// `None` before the first run.
pub(super) async fn latest_run(context: &PageContext) -> Result<Option<HistoryRunAnswer>, ApiError> {
    match context.api.get(API_PATH).await {
        Err(error) if error.status == StatusCode::NOT_FOUND => Ok(None),
        result => result.map(Some),
    }
}

pub(super) fn is_running(run: &HistoryRunAnswer) -> bool {
    matches!(run.state, HistoryRunState::Running | HistoryRunState::Publishing)
}

/// `POST /console/reports/learning`
pub(in crate::results) async fn start(
    context: PageContext,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    context.require(Right::Publish)?;
    let form = context.read_form(payload).await?;
    let is_dry_run = form.text("do") != "train";

    if !is_dry_run && !form.is_confirmed() {
        let prompt = Confirm {
            title: "Train from history?",
            body: html! { p { "The model ranks offers for all customers as soon as it is trained, and is trained again every week." } },
            button: "Train and use",
            tone: Tone::Info,
            back: PAGE_PATH,
        };
        return Ok(context.confirm(&form, MenuItem::Reports, &prompt));
    }

    let keep_tags = form.all("keep").into_iter().map(str::to_owned).collect();
    let request = HistoryRunRequest { dry_run: Some(is_dry_run), keep_tags: Some(keep_tags) };
    context.api.send(Method::POST, API_PATH, &request).await?;
    Ok(redirect_to(PAGE_PATH))
}

/// `in_use` is the model that decisions use, which may be older than `run`.
pub(super) fn card(
    context: &PageContext,
    in_use: Option<&HistoryModelAnswer>,
    run: Option<&HistoryRunAnswer>,
) -> Html {
    let formatter = &context.formatter;
    let upload = html! { a href={ (import::PATH) "?kind=purchases" } { "Upload the latest orders" } };
    let body = html! {
        @if let Some(model) = in_use {
            p {
                "Learned from " (sources(model)) ". Last training: " (formatter.timestamp(model.learned_at)) "."
                @if let Some(at) = model.newest_purchase_at { " Newest purchase: " (at.0.local_date(&TimeZone::UTC)) "." }
                @if let Some(at) = run.and_then(|run| run.next_at) { " Next: " (formatter.timestamp(at)) "." }
            }
            @if model.newest_purchase_at.is_some_and(|at| (context.core.clock)().since_ms(at.0) > PURCHASE_AGE_MAX_MS) {
                (ui::notice(Tone::Warn, html! { "The newest purchase is over a week old. " (upload) " and train again." }))
            }
        } @else {
            p {
                "Past purchases show who buys what, long before live responses do. " (upload) ", or load them with "
                code { "rapport import purchases" } ". A test reports the gain, and changes nothing."
            }
        }
        @if let Some(run) = run { (progress(context, run)) }
        @if context.may(Right::Publish) && run.is_none_or(|run| run.state != HistoryRunState::Running) {
            form method="post" action=(PAGE_PATH) {
                (context.form_fields())
                @if let Some(run) = run { (suspicious_attributes(context, run)) }
                div.actions {
                    button name="do" value="test" { "Test on history" }
                    button.primary[in_use.is_none()] name="do" value="train" { "Train from history" }
                }
            }
        }
    };
    ui::card("History", body)
}

fn sources(model: &HistoryModelAnswer) -> String {
    let counts = [(model.purchases, "purchase"), (model.responses, "imported response")];
    let counts =
        counts.into_iter().filter(|(count, _)| *count > 0).map(|(count, noun)| pluralize(count, noun));

    format!("{} of {}", Vec::from_iter(counts).join(" and "), pluralize(model.customers, "customer"))
}

fn progress(context: &PageContext, run: &HistoryRunAnswer) -> Html {
    match (run.state, &run.report) {
        (HistoryRunState::Running, _) => {
            ui::notice(Tone::Info, format!("Training. Customers read so far: {}.", format_count(run.scanned)))
        }
        (HistoryRunState::Publishing, _) => {
            ui::notice(Tone::Info, "The model is trained, and is being put to use.")
        }
        (HistoryRunState::Failed, _) => {
            let detail = capitalize(run.detail.as_deref().unwrap_or_default());
            ui::notice(
                Tone::Warn,
                html! { strong { "The last training failed. " } (with_code_spans(&detail)) "." },
            )
        }
        (HistoryRunState::Done, Some(report)) if run.dry_run => html! {
            h3 { "Result of the test" }
            p.quiet.small { "From " (sources(report)) ". Nothing was changed." }
            (hit_rates(report))
            @if !report.first_places.is_empty() {
                h3 { "Largest changes in first places" }
                ul {
                    @for shift in &report.first_places {
                        li {
                            bdi { (context.formatter.offer_title(&shift.offer, None)) }
                            ": from " (percent(shift.before)) " to " (percent(shift.after))
                        }
                    }
                }
            }
        },
        (HistoryRunState::Done, _) => html! {},
    }
}

/// Check boxes for the attributes that the run left out as target leakage, or was asked to keep.
fn suspicious_attributes(context: &PageContext, run: &HistoryRunAnswer) -> Html {
    let left_out = run.report.iter().flat_map(|report| &report.left_out).map(|attribute| &attribute.tag);
    let of_owners =
        run.report.iter().flat_map(|report| &report.ownership_tags).map(|attribute| &attribute.tag);
    let of_ages =
        run.report.iter().flat_map(|report| &report.purchase_age_tags).map(|attribute| &attribute.tag);
    let is_learnable = |id: &&playbook::Name| {
        context
            .formatter
            .playbook()
            .and_then(|playbook| playbook.tag(id))
            .is_some_and(playbook::Tag::is_learnable)
    };
    let ids = BTreeSet::from_iter(
        left_out.chain(of_owners).chain(of_ages).chain(&run.keep_tags).filter(is_learnable),
    );

    let form = Form::from_pairs(&Vec::from_iter(run.keep_tags.iter().map(|id| ("keep", &**id))));
    let field = form
        .field("keep", "Also learn from")
        .hint("These attributes seem to follow from a response or a purchase. Tick one only if it was known beforehand.");

    html! { @if !ids.is_empty() { (field.checkboxes(ids.iter().map(|id| (id, capitalize(&context.formatter.tag(id)))))) } }
}
