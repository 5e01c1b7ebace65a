//! The last events, accepted and refused, from all nodes: for whoever connects a system, or asks why nothing arrives.

use crate::formatting::{grouped, marked};
use crate::layout;
use crate::layout::{Place, refusal};
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::recent_event::{RecentEvent, RecentEventsAnswer, RecentEventsQuery};
use node_api::remedies;
use node_api::url::encode;
use node_web::page_session::PAGES;
use serde::Deserialize;

/// How often the list comes anew, in seconds.
const EVERY_S: u32 = 3;

/// Registers the page and its list.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages.route("/events", web::get().to(show)).route("/events/now", web::get().to(show_now));
}

/// Which events.
#[derive(Debug, Default, Deserialize)]
struct LiveQuery {
    customer: Option<String>,
    kind: Option<String>,
    refused: Option<String>,
}

impl LiveQuery {
    /// What was filled in, as a query of this page.
    fn written(&self) -> String {
        let fields = [("customer", &self.customer), ("kind", &self.kind), ("refused", &self.refused)];
        let filled = fields.iter().filter_map(|(name, value)| Some((name, value.as_deref()?.trim())));
        let filled = filled.filter(|(_, value)| !value.is_empty());
        filled.map(|(name, value)| format!("&{name}={}", encode(value))).collect()
    }
}

async fn show(visit: Visit, query: web::Query<LiveQuery>) -> HttpResponse {
    let types = visit.teller.playbook().into_iter().flat_map(|playbook| playbook.events.keys());
    let mut types: Vec<&str> = types.map(|kind| &**kind).collect();
    types.sort_unstable();
    let text = html! {
        h1 { "Live events" }
        p { "What systems have just reported, and why some of it was refused. Of very many accepted events some are left out." }
        section.card {
            form.fields action={ (PAGES) "/events" } {
                label { "Customer's id" input name="customer" value=[query.customer.as_deref()] maxlength="128" dir="auto"; }
                label { "Type" input name="kind" value=[query.kind.as_deref()] list="types" maxlength="128"; }
                label { "Which" select name="refused" { option value="" { "All" } option value="true" selected[query.refused.as_deref() == Some("true")] { "Only refused ones" } } }
                div.actions { button { "Show" } }
            }
            datalist #types { @for kind in types { option value=(kind) {} } }
        }
        div data-load={ (PAGES) "/events/now?" (query.written()) } data-every=(EVERY_S) data-ready { (now(&visit, &query).await) }
    };
    visit.page("Live events", Place::Events, &text)
}

async fn show_now(visit: Visit, query: web::Query<LiveQuery>) -> HttpResponse {
    layout::response(&now(&visit, &query).await)
}

async fn now(visit: &Visit, query: &LiveQuery) -> Markup {
    let filled =
        |field: &Option<String>| Some(field.as_deref()?.trim().to_owned()).filter(|text| !text.is_empty());
    let refused = filled(&query.refused).map(|refused| refused == "true");
    let query = RecentEventsQuery {
        customer: filled(&query.customer),
        kind: filled(&query.kind),
        refused,
        limit: Some(100),
    };
    let answer: RecentEventsAnswer = match visit.api.query("/v1/events/recent", &query).await {
        Ok(answer) => answer,
        Err(why) => return refusal("Events", &why),
    };
    let events = &answer.events;
    html! {
        (refusals(&answer))
        section.card {
            h2 { "The last events" }
            @if events.is_empty() { p { "None in the last hour." } } @else {
                div.scroll tabindex="0" role="region" aria-label="The last events" {
                    table {
                        thead { tr { th { "When" } th { "Type" } th { "Customer" } th { "What became of it" } th { "Node" } } }
                        tbody { @for event in events { (row(visit, event)) } }
                    }
                }
            }
        }
    }
}

fn row(visit: &Visit, event: &RecentEvent) -> Markup {
    html! {
        tr {
            td { (visit.teller.second(event.at)) }
            td { bdi { (event.kind.as_deref().unwrap_or("not readable")) } div.quiet { bdi { (event.id.as_deref().unwrap_or_default()) } } }
            td { code { (event.customer.as_deref().unwrap_or_default()) } }
            td { @if event.code.is_some() { strong.bad { "refused" } ": " bdi { (event.detail.as_deref().unwrap_or_default()) } } @else { span.good { "accepted" } } }
            td { bdi { (event.node) } }
        }
    }
}

/// How many were refused for which reason, each with what to do.
pub fn refusals(answer: &RecentEventsAnswer) -> Markup {
    let mut refused: Vec<(&String, u64)> =
        answer.refused.iter().map(|(code, count)| (code, *count)).collect();
    refused.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    html! {
        section.card {
            h2 { "Refused since the nodes started" }
            @if refused.is_empty() { p.quiet { "No event." } }
            ul.plain { @for (code, count) in refused { li { strong { (grouped(count)) } " " code { (code) } ": " (marked(remedy(code))) } } }
        }
    }
}

fn remedy(code: &str) -> &'static str {
    let all =
        [remedies::REQUEST, remedies::DATA, remedies::DECISION, remedies::IDENTITY, remedies::OPERATION];
    let found = all.into_iter().flatten().find(|(own, _)| *own == code);
    found.map_or("The node could not apply it then. Send it again.", |(_, remedy)| *remedy)
}
