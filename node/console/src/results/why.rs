//! The button "Why?", and the page of a diagnosis.

use super::period::format_day_range;
use crate::api_client::ApiError;
use crate::formatting::{capitalize, format_count, pluralize, with_code_spans};
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::PageContext;
use crate::playbook::{journey_path, offer_path, publications};
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::backtest::BacktestState;
use node_api::diagnosis::{
    CauseAnswer, CauseKind, CountEstimate, DiagnosisAnswer, DiagnosisBody, DiagnosisReport,
};
use node_api::playbook::ActivationEntry;
use node_api::url::{encode, with_query};
use node_web::page_session::CONSOLE_PREFIX;

const PATH: &str = "/console/reports/why";

/// The days to explain, and the first of as many earlier ones.
pub(super) struct Comparison {
    pub from: String,
    pub to: String,
    /// Empty if they end just before `from`.
    pub earlier_from: String,
}

impl Comparison {
    pub fn with_days_before(from: &str, to: &str) -> Comparison {
        Comparison { from: from.to_owned(), to: to.to_owned(), earlier_from: String::new() }
    }

    pub fn button(&self, context: &PageContext, offer: &str) -> Html {
        let fields =
            [("offer", offer), ("from", &self.from), ("to", &self.to), ("earlier_from", &self.earlier_from)];
        context.button(PATH, "Why?", "small", &fields)
    }
}

/// `POST /console/reports/why`
pub(super) async fn start(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let body = DiagnosisBody {
        offer: form.text("offer").to_owned(),
        from: form.optional("from"),
        to: form.optional("to"),
        earlier_from: form.optional("earlier_from"),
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

    let publications =
        if answer.report.is_some() { publications::history(&context).await } else { Vec::new() };

    let period =
        answer.report.iter().flat_map(|report| [("from", &*report.after.from), ("to", &*report.after.to)]);
    let back = with_query(&offer_path(&answer.offer), &Vec::from_iter(period));
    let header = Header::new("What moved, and why").back(&context.formatter.offer(&answer.offer), &back);
    let body = html! {
        div #why data-refresh=[is_running.then_some(1)] {
            (header.description(days.unwrap_or_default()))
            @if is_running { (ui::notice(Tone::Info, html! { "Comparing counts, and replaying decisions… " a.no-js href="" { "Refresh" } })) }
            @if let Some(detail) = &answer.detail { (ui::notice(Tone::Warn, capitalize(detail))) }
            @if let Some(report) = &answer.report { (result(&context, &answer.offer, report, &publications)) }
        }
    };
    Ok(context.page("What moved, and why", MenuItem::Offers, &body))
}

/// The page on which a cause is seen and remedied, with its link's label.
fn remedy(
    offer: &str,
    cause: &CauseAnswer,
    last_day: &str,
    publications: &[ActivationEntry],
) -> Option<(&'static str, String)> {
    let subject = cause.subject.as_deref();
    Some(match cause.kind {
        CauseKind::Publication | CauseKind::LowerAcceptance => {
            let subject = subject?;
            let mut candidates = publications.iter().filter(|entry| entry.id == subject);
            // A later undo may have returned to the same version.
            let first = candidates.next()?;
            let entry = candidates.rfind(|entry| entry.at.0.to_string()[..10] <= *last_day).unwrap_or(first);
            ("See or undo the publication", publications::path(entry))
        }
        CauseKind::FinishedRun => ("See the campaign", crate::campaigns::path(subject?)),
        CauseKind::FewerEntries | CauseKind::AudienceUsedUp => ("See the journey", journey_path(subject?)),
        CauseKind::Pause => ("See the pauses", format!("{CONSOLE_PREFIX}/operations")),
        CauseKind::Training => ("See the models", format!("{CONSOLE_PREFIX}/reports/learning")),
        CauseKind::Outranked => ("See the other offer", offer_path(cause.winner.as_deref()?)),
        CauseKind::Withheld | CauseKind::Exhausted => ("See the offer", offer_path(offer)),
        CauseKind::FewerRequests => return None,
    })
}

fn result(
    context: &PageContext,
    offer: &str,
    report: &DiagnosisReport,
    publications: &[ActivationEntry],
) -> Html {
    let cell = |estimate: CountEstimate| match [estimate.low, estimate.high].map(format_count) {
        [low, high] if low == high => Cell::count(estimate.count),
        [low, high] => Cell::count(estimate.count).note(format!("{low} to {high}")),
    };
    let causes = Table::new("causes", &report.causes)
        .title("Causes, with 95 % intervals")
        .column("Cause", |cause| Cell::markup(&cause.text, with_code_spans(&cause.text)))
        .column("Lost sales", |cause| cell(cause.sales))
        .column("Lost impressions", |cause| cell(cause.impressions))
        .column("Next step", |cause| {
            remedy(offer, cause, &report.after.to, publications)
                .map_or_else(Cell::none, |(label, path)| Cell::link(label, path))
        });

    html! {
        (ui::card("", html! { p { strong { (with_code_spans(&report.summary)) } } }))
        @if !report.causes.is_empty() {
            (causes.render(context))
            @if report.unexplained > 0 { p.quiet { "Unexplained: " (pluralize(report.unexplained, "lost impression")) "." } }
        }
        @for note in &report.notes { p.quiet { (note) } }
    }
}
