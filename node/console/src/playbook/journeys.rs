//! A journey, drawn with the people at each step.

use super::flow::{self, Flow};
use super::{back, edit};
use crate::formatting::{many, plain, sentence};
use crate::layout;
use crate::layout::{Place, refusal};
use crate::own_api::ApiRefusal;
use crate::sample::scan;
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use actors::playbook::Journey;
use maud::{Markup, html};
use node_api::journey::{JourneyPositionsPage, JourneyPositionsQuery};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::PAGES;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How long people are looked for.
const LOOK_MAX: Duration = Duration::from_millis(800);

fn find(visit: &Visit, id: &str) -> Result<Arc<Journey>, ApiRefusal> {
    visit.require(Right::SeePlaybooks)?;
    let found = visit.teller.playbook().and_then(|playbook| playbook.journeys.get(id)).cloned();
    found.ok_or_else(|| {
        Problem::missing("unknown_journey", "the playbook in force has no such journey").into()
    })
}

/// `GET /console/playbook/journeys/{id}`
pub(super) async fn show(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiRefusal> {
    let journey = find(&visit, &id)?;
    let title = sentence(&plain(&journey.id));
    let people = format!("{PAGES}/playbook/journeys/{}/people", encode(&id));
    let text = html! {
        (back())
        h1 { (title) }
        p { (entry(&journey)) " " a href={ (PAGES) "/results/journey/" (encode(&id)) } { "What it brought" } " " (edit::link(&visit, "journeys", &id)) }
        section.card {
            div data-load=(people) aria-busy="true" {
                (drawn(&visit, &journey, &BTreeMap::new()))
                p { a href=(people) { "Count the people at each step" } }
            }
        }
    };
    Ok(visit.page(&title, Place::Playbook, &text))
}

fn entry(journey: &Journey) -> String {
    let on = match &journey.entry.on {
        Some(event) => format!("Customers enter with the event {event}"),
        None => "Customers enter when what is known of them changes".to_owned(),
    };
    let when =
        journey.entry.when.as_ref().map_or_else(String::new, |rule| format!(", if {}", rule.public_text()));
    format!("{on}{when}.")
}

fn drawn(visit: &Visit, journey: &Journey, people: &BTreeMap<String, String>) -> Markup {
    let flow = Flow::of(journey, visit.teller.playbook());
    html! {
        (flow::picture(&flow, people))
        details {
            summary { "The same as a list" }
            ol { @for step in &flow.steps { li {
                (step.told) @if let Some(count) = people.get(&step.id) { " · " strong { (count) } }
                ul { @for way in &step.ways { li { (way.label) " → " (flow.target(way)) } } }
            } } }
        }
    }
}

/// `GET /console/playbook/journeys/{id}/people`
pub(super) async fn show_people(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiRefusal> {
    let journey = find(&visit, &id)?;
    let mut steps: BTreeMap<String, u64> = BTreeMap::new();
    let looked = scan(LOOK_MAX, None, async |cursor| {
        let query = JourneyPositionsQuery { journey: id.to_string(), limit: Some(500), cursor };
        let page: JourneyPositionsPage = visit.api.query("/v1/journeys", &query).await?;
        for one in &page.standing {
            *steps.entry(one.step.to_string()).or_default() += 1;
        }
        Ok((page.walked, page.next_cursor))
    });
    let text = match looked.await {
        Err(why) => {
            html! { (drawn(&visit, &journey, &BTreeMap::new())) (refusal("How many people are at each step", &why)) }
        }
        Ok((looked, _)) => {
            let people = steps.into_iter().map(|(step, seen)| (step, looked.people(seen))).collect();
            html! {
                (drawn(&visit, &journey, &people))
                p.quiet { @if looked.is_all() { "All " (many(looked.walked, "customer")) " were looked at." } @else { "From a sample of " (many(looked.walked, "customer")) "." } }
            }
        }
    };
    Ok(layout::response(&text))
}
