//! The playbook as people read it: offers as customers see them, limits, the year, journeys, and which version is in force.

mod offers;
mod limits;
mod year;
mod journeys;
mod flow;
mod versions;
mod version;
mod impact;
mod findings;
mod leaves;
mod edit;

use crate::formatting::{many, plain, sentence};
use crate::layout::{Place, refusal};
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use futures_util::future::join;
use maud::{Markup, html};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::page_session::PAGES;

/// Registers the pages of the playbook.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/playbook", web::get().to(show))
        .route("/playbook/activate", web::post().to(versions::activate))
        .route("/playbook/approve", web::post().to(versions::approve))
        .route("/playbook/versions/{id}", web::get().to(version::show))
        .route("/playbook/versions/{id}/patch", web::get().to(version::download))
        .route("/playbook/edit/{list}/{id:[^/]*}", web::get().to(edit::show))
        .route("/playbook/edit/{list}/{id:[^/]*}", web::post().to(edit::change))
        .route("/playbook/offers", web::get().to(offers::list_offers))
        .route("/playbook/offers/{id:[^/]*}", web::get().to(offers::show))
        .route("/playbook/journeys/{id:[^/]*}", web::get().to(journeys::show))
        .route("/playbook/journeys/{id:[^/]*}/people", web::get().to(journeys::show_people));
}

async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::SeePlaybooks)?;
    let (stored, scheduled) =
        join(visit.api.get("/v1/playbooks"), visit.api.get("/v1/playbooks/scheduled")).await;
    let Some(playbook) = visit.teller.playbook() else {
        let text = html! { h1 { "Playbook" } p { "None is in force yet. " code { "rapport playbook apply DIR" } " puts one in force." } };
        return Ok(visit.page("Playbook", Place::Playbook, &text));
    };
    let findings = findings::section(&visit, &playbook.id).await;
    let journeys = playbook.journeys.iter().map(|one| &one.id);
    let text = html! {
        h1 { "Playbook" }
        (findings)
        (year::section(&visit, playbook))
        div.columns {
            div {
                section.card {
                    h2 { "Offers" }
                    p { a.button href={ (PAGES) "/playbook/offers" } { (many(playbook.offers.len() as u64, "offer")) ", as customers see them" } }
                }
                section.card {
                    h2 { "Journeys" }
                    ul.links { @for id in journeys { li { a href=(journey_path(id)) { (sentence(&plain(id))) } } } }
                    @if playbook.journeys.is_empty() { p.quiet { "There are none." } }
                }
                (limits::section(&visit, playbook))
            }
            div {
                @match &stored {
                    Ok(stored) => (versions::section(&visit, stored, scheduled.as_ref().ok())),
                    Err(why) => section.card { h2 { "Versions" } (refusal("Versions", why)) }
                }
            }
        }
    };
    Ok(visit.page("Playbook", Place::Playbook, &text))
}

fn journey_path(id: &str) -> String {
    format!("{PAGES}/playbook/journeys/{}", encode(id))
}

/// The way back to the first page of the playbook.
fn back() -> Markup {
    html! { p { a href={ (PAGES) "/playbook" } { "The playbook" } } }
}
