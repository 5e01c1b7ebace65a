//! The latest accepted and rejected events of all nodes, for debugging an integration.

use crate::api_client::ApiError;
use crate::formatting::with_code_spans;
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use actix_web::HttpResponse;
use maud::{Html, html};
use node_api::recent_event::{RecentEventsAnswer, RecentEventsQuery};
use node_api::remedies;
use node_web::access::rights::Right;

const REFRESH_S: u32 = 3;

pub async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Metrics)?;
    let form = context.query();
    let refused = form.optional::<&str>("refused").map(|refused| refused == "true");
    let query = RecentEventsQuery {
        customer: form.optional("customer"),
        kind: form.optional("kind"),
        refused,
        limit: Some(100),
    };
    let is_filtered = query.customer.is_some() || query.kind.is_some() || refused.is_some();
    let response = context.api.query("/v1/events/recent", &query).await;
    let body = html! {
        form.card.fields.filters {
            (form.field("customer", "Customer id").text())
            (form.field("kind", "Event type").text())
            (form.field("refused", "Result").select([("", "All"), ("true", "Rejected"), ("false", "Accepted")]))
            div.actions { button { "Apply" } }
        }
        div #live data-refresh=(REFRESH_S) {
            @if context.may(Right::Report) && !is_filtered { (super::traffic::decisions(&context)) }
            @match &response {
                Ok(response) => { (tables(&context, response)) }
                Err(error) => { (error_notice("Events", error)) }
            }
        }
    };
    Ok(super::page(&context, "Live events", &body))
}

fn tables(context: &PageContext, response: &RecentEventsAnswer) -> Html {
    let mut codes: Vec<(&str, u64)> =
        response.refused.iter().map(|(code, count)| (&**code, *count)).collect();
    codes.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let rejections = Table::new("rejections", &codes)
        .title("Rejected since the nodes started")
        .without_download()
        .column("Error", |(code, _)| Cell::text(code))
        .column("What to do", |(code, _)| Cell::markup(remedy(code), with_code_spans(remedy(code))))
        .column("Events", |(_, count)| Cell::count(*count));
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let events = Table::new("events", &response.events)
        .title("Latest events")
        .column("Type", |event| {
            Cell::text(event.kind.as_deref().unwrap_or("Unreadable")).note(text(&event.id))
        })
        .column("Time", |event| Cell::markup(event.at.0, context.formatter.timestamp_with_seconds(event.at)))
        .column("Customer (pseudonym)", |event| Cell::text(text(&event.customer)))
        .column("Result", |event| {
            let result =
                if event.code.is_some() { ("Rejected", Tone::Bad) } else { ("Accepted", Tone::Good) };
            Cell::badge(result).note(text(&event.detail))
        })
        .column("Node", |event| Cell::text(&event.node))
        .empty(ui::empty("No events in the last hour", "Under load, accepted events are sampled.", ""));
    html! { @if !codes.is_empty() { (rejections.render(context)) } (events.render(context)) }
}

fn remedy(code: &str) -> &'static str {
    if remedies::SELF_EXPLANATORY.contains(&code) {
        return "Correct the event. Recent rejections appear below with their reasons.";
    }
    let catalogues =
        [remedies::REQUEST, remedies::DATA, remedies::DECISION, remedies::IDENTITY, remedies::OPERATION];
    let matching = catalogues.into_iter().flatten().find(|(candidate, _)| *candidate == code);
    matching.map_or("The node could not apply the event at the time. Send it again.", |(_, remedy)| *remedy)
}
