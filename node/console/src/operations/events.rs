//! The latest accepted and rejected events of all nodes, for debugging an integration.

use crate::formatting::marked;
use crate::layout::refusal;
use crate::own_api::ApiRefusal;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use actix_web::HttpResponse;
use maud::{Markup, html};
use node_api::recent_event::{RecentEventsAnswer, RecentEventsQuery};
use node_api::remedies;
use node_web::access::rights::Right;

const REFRESH_S: u32 = 3;

pub async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::Metrics)?;
    let form = visit.query();
    let filled = |name: &str| form.has(name).then(|| form.text(name).to_owned());
    let refused = filled("refused").map(|refused| refused == "true");
    let query =
        RecentEventsQuery { customer: filled("customer"), kind: filled("kind"), refused, limit: Some(100) };
    let answer = visit.api.query("/v1/events/recent", &query).await;
    let body = html! {
        form.card.fields.filters {
            (form.field("customer", "Customer id").text())
            (form.field("kind", "Event type").text())
            (form.field("refused", "Result").select([("", "All"), ("true", "Rejected"), ("false", "Accepted")]))
            div.actions { button { "Apply" } }
        }
        div #live data-refresh=(REFRESH_S) {
            @match &answer {
                Ok(answer) => { (tables(&visit, answer)) }
                Err(why) => { (refusal("Events", why)) }
            }
        }
    };
    Ok(super::page(&visit, "Live events", &body))
}

fn tables(visit: &Visit, answer: &RecentEventsAnswer) -> Markup {
    let mut codes: Vec<(&str, u64)> = answer.refused.iter().map(|(code, count)| (&**code, *count)).collect();
    codes.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let rejections = Table::new("rejections", &codes)
        .title("Rejected since the nodes started")
        .column("Error", |(code, _)| Cell::text(code))
        .column("What to do", |(code, _)| Cell::markup(remedy(code), marked(remedy(code))))
        .column("Events", |(_, count)| Cell::count(*count));
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let events = Table::new("events", &answer.events)
        .title("Latest events")
        .column("Type", |one| Cell::text(one.kind.as_deref().unwrap_or("Unreadable")).note(text(&one.id)))
        .column("Time", |one| Cell::markup(one.at.0, visit.formatter.second(one.at)))
        .column("Customer (pseudonym)", |one| Cell::text(text(&one.customer)))
        .column("Result", |one| {
            let (word, tone) =
                if one.code.is_some() { ("Rejected", Tone::Bad) } else { ("Accepted", Tone::Good) };
            Cell::markup(word, ui::badge(word, tone)).note(text(&one.detail))
        })
        .column("Node", |one| Cell::text(&one.node))
        .empty(ui::empty("No events in the last hour", "Under load, accepted events are sampled.", ""));
    html! { @if !codes.is_empty() { (rejections.show(visit)) } (events.show(visit)) }
}

fn remedy(code: &str) -> &'static str {
    if remedies::SELF_EXPLANATORY.contains(&code) {
        return "Correct the event. Recent rejections appear below with their reasons.";
    }
    let all =
        [remedies::REQUEST, remedies::DATA, remedies::DECISION, remedies::IDENTITY, remedies::OPERATION];
    let found = all.into_iter().flatten().find(|(own, _)| *own == code);
    found.map_or("The node could not apply the event at the time. Send it again.", |(_, remedy)| *remedy)
}
