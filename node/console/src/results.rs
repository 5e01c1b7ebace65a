//! Results pages: Home, reports, experiments, and the strategy with its what-if simulation.

pub mod counted;
pub mod goal;
pub mod recent;
pub mod trend;
pub mod uplift;
pub mod what_if;
mod activity;
pub(crate) mod attention;
mod experiments;
mod fairness;
mod home;
mod learning;
mod lift;
mod audiences;
mod new_experiment;
mod partners;
mod period;
mod programmes;
mod report;
mod revenue;
mod stages;
mod strategy;
mod why;
mod tested_text;
mod use_cases;
mod winner;

pub use use_cases::use_case_table;

use crate::api_client::ApiError;
use crate::formatting::format_decimal;
use crate::page_context::PageContext;
use crate::table::download;
use crate::ui::{self, Header};
use actix_web::web;
use maud::{Html, html};
use node_api::report::{KpisAnswer, KpisQuery, ResultsAnswer, ResultsQuery};
use node_api::url::{encode, with_query};
use node_web::page_session::CONSOLE_PREFIX;
use period::Period;

const TABS: [&str; 5] = ["Programme", "Audiences", "Stages", "Fairness", "Learning"];

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/home", web::get().to(home::show))
        .route("/reports", web::get().to(report::programme))
        .route("/reports/audiences", web::get().to(audiences::show))
        .route("/reports/stages", web::get().to(stages::show))
        .route("/reports/fairness", web::get().to(fairness::show))
        .route("/reports/fairness", web::post().to(fairness::start))
        .route("/reports/why", web::post().to(why::start))
        .route("/reports/why/{id}", web::get().to(why::show))
        .route("/reports/learning", web::get().to(learning::show))
        .route("/reports/learning", web::post().to(learning::history::start))
        .route("/reports/{kind:offer|campaign|journey|use-case}s/id/{id:[^/]*}", web::get().to(report::show))
        .route("/experiments", web::get().to(experiments::list))
        .route("/experiments/new", web::get().to(new_experiment::show))
        .route("/experiments/new", web::post().to(new_experiment::submit))
        .route("/experiments/id/{id:[^/]*}", web::get().to(experiments::show))
        .route("/experiments/id/{id}/{verb:stop|archive}", web::post().to(experiments::end))
        .route("/experiments/id/{id}/winner", web::post().to(winner::adopt))
        .route("/settings/strategy", web::get().to(strategy::show))
        .route("/settings/strategy", web::post().to(strategy::submit))
        .route("/what-ifs/{id}", web::get().to(what_if::fragment));
}

/// The path of a report's page. `kind` is the API's name for the kind of report.
pub fn report_path(kind: &str, id: &str) -> String {
    match kind {
        "experiment" => format!("{CONSOLE_PREFIX}/experiments/id/{}", encode(id)),
        _ => format!("{CONSOLE_PREFIX}/reports/{}s/id/{}", encode(&kind.replace('_', "-")), encode(id)),
    }
}

/// The header shared by the report pages. Tab links preserve the selected period.
fn reports_header(context: &PageContext, tab: &str) -> Html {
    let query = Period::query(context);
    let links = TABS.map(|label| match label {
        "Programme" => format!("{CONSOLE_PREFIX}/reports{query}"),
        _ => format!("{CONSOLE_PREFIX}/reports/{}{query}", label.to_lowercase()),
    });
    let tabs = Vec::from_iter(TABS.into_iter().zip(links));
    let export = html! { @if tab == TABS[0] {
        @let pairs = context.query();
        @let pairs = pairs.pairs().iter().map(|(name, value)| (name.as_str(), value.as_str()));
        @let pairs = Vec::from_iter(pairs.chain([("csv", download::ALL)]));
        a.button download href=(with_query(context.request.path(), &pairs)) { "Export all tables" }
    } };
    html! { (Header::new("Reports").actions(export)) (ui::tabs(&tabs, tab)) }
}

async fn load_kpis(context: &PageContext, period: &Period, group_by: &str) -> Result<KpisAnswer, ApiError> {
    load_kpis_of(context, None, period, group_by).await
}

/// `item` is the API's name of an item, such as `offer:data-xl`.
async fn load_kpis_of(
    context: &PageContext,
    item: Option<&str>,
    period: &Period,
    group_by: &str,
) -> Result<KpisAnswer, ApiError> {
    let Period { from, to, .. } = period.clone();
    let query = KpisQuery { from, to, by: Some(group_by.to_owned()), of: item.map(str::to_owned) };
    context.api.query("/v1/kpis", &query).await
}

/// The same figures for the period before that of `kpis`.
async fn load_previous(
    context: &PageContext,
    item: Option<&str>,
    period: &Period,
    kpis: &KpisAnswer,
) -> Option<KpisAnswer> {
    load_kpis_of(context, item, &period.previous([&kpis.from, &kpis.to])?, &kpis.by).await.ok()
}

/// Such as `+12 %`. `None` if there was nothing before.
fn relative_change(current: f64, previous: f64) -> Option<String> {
    (previous > 0.0).then(|| format!("{}\u{a0}%", signed((current / previous - 1.0) * 100.0, 0)))
}

async fn load_report(
    context: &PageContext,
    kind: &str,
    id: &str,
    period: &Period,
) -> Result<ResultsAnswer, ApiError> {
    let query = ResultsQuery {
        from: period.from.clone(),
        to: period.to.clone(),
        phase: period.phase,
        against: period.against.clone(),
        ..ResultsQuery::default()
    };
    context.api.query(&format!("/v1/reports/{kind}/{}", encode(id)), &query).await
}

/// Formats an estimate in the tenant's currency. Amounts of 10 or more have no decimals.
fn money(context: &PageContext, amount: f64) -> String {
    let currency = context.formatter.playbook().map_or("", |playbook| &playbook.tenant.currency);
    format!(
        "{currency}\u{a0}{}",
        format_decimal(amount, if (0.005..10.0).contains(&amount.abs()) { 2 } else { 0 })
    )
}

/// Formats a share as a percentage with one decimal, so that readers can check the difference between two rates.
fn rate(share: f64) -> String {
    format!("{}\u{a0}%", format_decimal(share * 100.0, 1))
}

/// A difference with its sign.
fn signed(number: f64, places: usize) -> String {
    let formatted = format_decimal(number, places);
    if number > 0.0 && formatted != format_decimal(0.0, places) { format!("+{formatted}") } else { formatted }
}
