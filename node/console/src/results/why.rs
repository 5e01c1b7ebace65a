//! The button "Why?", and the page of a diagnosis.

use super::period::format_day_range;
use crate::api_client::ApiError;
use crate::formatting::{capitalize, format_count, pluralize, with_code_spans};
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::PageContext;
use crate::playbook::offer_path;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::backtest::BacktestState;
use node_api::diagnosis::{CountEstimate, DiagnosisAnswer, DiagnosisBody, DiagnosisReport};
use node_api::url::encode;

const PATH: &str = "/console/reports/why";

pub(super) fn button(context: &PageContext, offer: &str, [from, to]: [&str; 2]) -> Html {
    context.button(PATH, "Why?", "small", &[("offer", offer), ("from", from), ("to", to)])
}

/// `POST /console/reports/why`
pub(super) async fn start(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let body = DiagnosisBody {
        offer: form.text("offer").to_owned(),
        from: form.optional("from"),
        to: form.optional("to"),
    };
    let answer: DiagnosisAnswer = context.api.post("/v1/diagnoses", &body).await?;
    Ok(redirect_to(&format!("{PATH}/{}", answer.diagnosis)))
}

/// `GET /console/reports/why/{id}`
pub(super) async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let answer: DiagnosisAnswer = context.api.get(&format!("/v1/diagnoses/{}", encode(&id))).await?;
    let is_running = answer.state == BacktestState::Running;
    let days = answer.report.as_ref().map(|report| {
        let [before, after] =
            [&report.before, &report.after].map(|figures| format_day_range(&figures.from, &figures.to));
        format!("{after}, compared with {before}")
    });

    let header = Header::new("What moved, and why")
        .back(&context.formatter.offer(&answer.offer), &offer_path(&answer.offer));
    let body = html! {
        div #why data-refresh=[is_running.then_some(1)] {
            (header.description(days.unwrap_or_default()))
            @if is_running { (ui::notice(Tone::Info, html! { "Comparing counts, and replaying decisions… " a.no-js href="" { "Refresh" } })) }
            @if let Some(detail) = &answer.detail { (ui::notice(Tone::Warn, capitalize(detail))) }
            @if let Some(report) = &answer.report { (result(&context, report)) }
        }
    };
    Ok(context.page("What moved, and why", MenuItem::Offers, &body))
}

fn result(context: &PageContext, report: &DiagnosisReport) -> Html {
    let cell = |estimate: CountEstimate| match [estimate.low, estimate.high].map(format_count) {
        [low, high] if low == high => Cell::count(estimate.count),
        [low, high] => Cell::count(estimate.count).note(format!("{low} to {high}")),
    };
    let causes = Table::new("causes", &report.causes)
        .title("Causes, with 95 % intervals")
        .column("Cause", |cause| Cell::markup(&cause.text, with_code_spans(&cause.text)))
        .column("Lost sales", |cause| cell(cause.sales))
        .column("Lost impressions", |cause| cell(cause.impressions));

    html! {
        (ui::card("", html! { p { strong { (with_code_spans(&report.summary)) } } }))
        @if !report.causes.is_empty() {
            (causes.render(context))
            @if report.unexplained > 0 { p.quiet { "Unexplained: " (pluralize(report.unexplained, "lost impression")) "." } }
        }
        @for note in &report.notes { p.quiet { (note) } }
    }
}
