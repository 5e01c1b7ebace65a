//! What the programme earned: Home, the reports and the experiments; and the strategy, with what a change of it would earn.

pub mod recent;
mod activity;
mod experiments;
mod home;
mod learned;
mod lift;
mod lists;
mod new_experiment;
mod period;
mod report;
mod strategy;
mod what_if;
mod tested_text;
mod winner;

pub use lift::{lift_card, net_value};

use crate::api_client::ApiError;
use crate::formatting::{capitalize, format_decimal, humanize};
use crate::page_context::Visit;
use crate::ui::{self, Header};
use actix_web::web;
use maud::{Markup, html};
use node_api::report::{KpisAnswer, KpisQuery, ResultsAnswer, ResultsQuery};
use node_api::url::encode;
use node_web::page_session::CONSOLE_PREFIX;
use period::Period;

const TABS: [&str; 7] = ["Programme", "Offers", "Campaigns", "Journeys", "Segments", "Audiences", "Learning"];

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/home", web::get().to(home::show))
        .route("/reports", web::get().to(report::programme))
        .route("/reports/offers", web::get().to(lists::offers))
        .route("/reports/campaigns", web::get().to(lists::campaigns))
        .route("/reports/journeys", web::get().to(lists::journeys))
        .route("/reports/{kind:segments|audiences}", web::get().to(lists::segments))
        .route("/reports/learning", web::get().to(learned::show))
        .route("/reports/{kind:offer|campaign|journey|use-case}s/id/{id:[^/]*}", web::get().to(report::show))
        .route("/experiments", web::get().to(experiments::list))
        .route("/experiments/new", web::get().to(new_experiment::show))
        .route("/experiments/new", web::post().to(new_experiment::submit))
        .route("/experiments/id/{id:[^/]*}", web::get().to(experiments::show))
        .route("/experiments/id/{id}/{verb:stop|archive}", web::post().to(experiments::end))
        .route("/experiments/id/{id}/winner", web::post().to(winner::adopt))
        .route("/settings/strategy", web::get().to(strategy::show))
        .route("/settings/strategy", web::post().to(strategy::submit))
        .route("/settings/strategy/what-if/{id}", web::get().to(what_if::show))
        .route("/settings/strategy/what-if/{id}", web::post().to(what_if::cancel));
}

/// The page of a report, by the API's word for its kind.
pub fn address(kind: &str, id: &str) -> String {
    match kind {
        "experiment" => format!("{CONSOLE_PREFIX}/experiments/id/{}", encode(id)),
        _ => format!("{CONSOLE_PREFIX}/reports/{}s/id/{}", encode(&kind.replace('_', "-")), encode(id)),
    }
}

/// The top of each page of reports. The tabs keep the period.
fn reports_header(visit: &Visit, tab: &str) -> Markup {
    let query = Period::query(visit);
    let links = TABS.map(|label| match label {
        "Programme" => format!("{CONSOLE_PREFIX}/reports{query}"),
        _ => format!("{CONSOLE_PREFIX}/reports/{}{query}", label.to_lowercase()),
    });
    let tabs = Vec::from_iter(TABS.into_iter().zip(links.iter().map(String::as_str)));
    html! { (Header::new("Reports")) (ui::tabs(&tabs, tab)) }
}

async fn kpis(visit: &Visit, period: &Period, by: &str) -> Result<KpisAnswer, ApiError> {
    let query = KpisQuery { from: period.from.clone(), to: period.to.clone(), by: Some(by.to_owned()) };
    visit.api.query("/v1/kpis", &query).await
}

async fn report_of(visit: &Visit, kind: &str, id: &str, period: &Period) -> Result<ResultsAnswer, ApiError> {
    let query = ResultsQuery {
        from: period.from.clone(),
        to: period.to.clone(),
        phase: period.phase,
        ..ResultsQuery::default()
    };
    visit.api.query(&format!("/v1/reports/{kind}/{}", encode(id)), &query).await
}

fn label(id: &str) -> String {
    capitalize(&humanize(id))
}

/// An estimate in the tenant's currency: without cents from 10 on.
fn money(visit: &Visit, amount: f64) -> String {
    let currency = visit.formatter.playbook().map_or("", |playbook| &playbook.tenant.currency);
    format!(
        "{currency}\u{a0}{}",
        format_decimal(amount, if (0.005..10.0).contains(&amount.abs()) { 2 } else { 0 })
    )
}

/// A share with one decimal, so that a difference of two can be followed.
fn rate(share: f64) -> String {
    format!("{}\u{a0}%", format_decimal(share * 100.0, 1))
}

/// A difference with its sign.
fn signed(number: f64, places: usize) -> String {
    let shown = format_decimal(number, places);
    if number > 0.0 && shown != format_decimal(0.0, places) { format!("+{shown}") } else { shown }
}
