//! The marketer's results: what was offered, what came of it and how sure that is, in words and pictures.

mod over_time;
mod report;
mod learned;

use crate::formatting::{plain, sentence};
use crate::layout::{Place, refusal};
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use futures_util::future::join3;
use maud::{Markup, html};
use node_api::report::{KpisAnswer, KpisQuery};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::PAGES;
use serde::Deserialize;

/// Registers the pages of results.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/results", web::get().to(show))
        .route("/results/learned", web::get().to(learned::show))
        .route("/results/{kind}/{id:[^/]*}", web::get().to(report::show));
}

/// Which days.
#[derive(Debug, Default, Deserialize)]
struct DaysQuery {
    from: Option<String>,
    to: Option<String>,
}

impl DaysQuery {
    /// The first and the last day, where they were filled in.
    fn filled(&self) -> [Option<String>; 2] {
        [&self.from, &self.to].map(|day| day.clone().filter(|day| !day.is_empty()))
    }

    fn form(&self) -> Markup {
        html! {
            form.row.days {
                label { "From" input type="date" name="from" value=[self.from.as_deref()]; }
                label { "To" input type="date" name="to" value=[self.to.as_deref()]; }
                button { "Show" }
            }
        }
    }
}

async fn show(visit: Visit, query: web::Query<DaysQuery>) -> HttpResponse {
    let kpis = async |by: &str| {
        let [from, to] = query.filled();
        visit.api.query::<KpisAnswer>("/v1/kpis", &KpisQuery { from, to, by: Some(by.to_owned()) }).await
    };
    let (by_day, by_offer, by_channel) = join3(kpis("day"), kpis("offer"), kpis("channel")).await;
    let text = html! {
        div.row { h1 { "Results" } (query.form()) }
        @match &by_day {
            Err(why) => (refusal("Results", why)),
            Ok(by_day) => {
                (over_time::total(&visit, by_day))
                @if !by_day.drifts.is_empty() { (over_time::drifts(&visit, by_day)) }
                div.columns {
                    div { @if let Ok(by_offer) = &by_offer { (over_time::offers(&visit, by_offer)) } }
                    div {
                        @if let Ok(by_channel) = &by_channel { (over_time::channels(by_channel)) }
                        (reports(&visit))
                    }
                }
            }
        }
    };
    visit.page("Results", Place::Results, &text)
}

/// The way to the reports of everything that the playbook names.
fn reports(visit: &Visit) -> Markup {
    let Some(playbook) = visit.teller.playbook().filter(|_| visit.may(Right::Report)) else {
        return html! {};
    };
    let groups: [(&str, &str, Vec<&str>); 4] = [
        ("Experiments", "experiment", playbook.experiments.iter().map(|one| &*one.id).collect()),
        ("Campaigns", "campaign", playbook.calendar.iter().map(|one| &*one.id).collect()),
        ("Use cases", "use_case", playbook.use_cases.iter().map(|one| &*one.id).collect()),
        ("Journeys", "journey", playbook.journeys.iter().map(|one| &*one.id).collect()),
    ];
    html! {
        section.card {
            h2 { "Reports" }
            @for (name, kind, ids) in groups.iter().filter(|(_, _, ids)| !ids.is_empty()) {
                h3 { (name) }
                ul.links { @for id in ids { li { a href={ (PAGES) "/results/" (kind) "/" (encode(id)) } { (sentence(&plain(id))) } } } }
            }
            p { a href={ (PAGES) "/results/learned" } { "What the node has learned of each offer" } }
        }
    }
}
