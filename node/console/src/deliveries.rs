//! Cards with the delivery status of a campaign's or journey's messages.

use crate::api_client::ApiError;
use crate::formatting::{capitalize, format_count, id_label};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::{customer, ui};
use maud::{Html, html};
use node_api::delivery::{JourneyMessages, RunExplanation};
use node_api::origin::MessageTotals;
use node_api::url::{customer_path, encode};
use node_web::access::rights::Right;

/// Queued and unsent messages by reason; empty if everything was sent.
pub fn unsent_card(messages: &MessageTotals) -> Html {
    let bar = |(reason, count): (String, u64)| (capitalize(&reason), count as f64, format_count(count));
    let bars = Vec::from_iter(messages.unsent_reasons().into_iter().map(bar));
    html! { @if !bars.is_empty() { (ui::card("Messages waiting or not sent", ui::bars(&bars))) } }
}

/// Looks up what a run did with one customer.
pub async fn customer_lookup(context: &PageContext, run: &str) -> Html {
    if !context.may(Right::SeeCustomer) {
        return html! {};
    }
    let id = context.query().text("customer").to_owned();
    let explanation = if id.is_empty() { None } else { Some(explain(context, &id, run).await) };
    html! {
        section.card #why-not {
            h2 { "Why did a customer not get it?" }
            form action={ (context.request.path()) "#why-not" } {
                label for="why" { "Customer ID or phone number" }
                div.ask { input #why name="customer" value=(id) required maxlength="128"; button { "Explain" } }
            }
            @if let Some(Err(error)) = &explanation { (error_notice("The explanation", error)) }
            @if let Some(Ok(explanation)) = &explanation {
                p role="status" {
                    @match explanation {
                        Some(explanation) => { (capitalize(&explanation.summary())) ". " }
                        None => { "Several customers match. Enter the customer's ID. " }
                    }
                    a href={ (customer::path(&id)) "#history" } { "Contact history" }
                }
            }
        }
    }
}

/// Finds the customer as the search does. `None` if several match.
async fn explain(context: &PageContext, search: &str, run: &str) -> Result<Option<RunExplanation>, ApiError> {
    let customers = customer::matches(context, search).await?;
    let id = match &customers[..] {
        [] => search,
        [id] => id.as_str(),
        _ => return Ok(None),
    };

    context.api.get(&customer_path(id, &format!("/campaigns/{}", encode(run)))).await.map(Some)
}

/// The counts of a journey's steps; `None` for a role that may not read reports.
pub async fn load_journey_messages(
    context: &PageContext,
    journey: &str,
) -> Option<Result<JourneyMessages, ApiError>> {
    let path = format!("/v1/journeys/{}/messages", encode(journey));
    if context.may(Right::Report) { Some(context.api.get(&path).await) } else { None }
}

/// The messages of each step of a journey, and its missed entries.
pub fn steps_table(context: &PageContext, result: &Result<JourneyMessages, ApiError>) -> Html {
    let JourneyMessages { steps, missed, .. } = match result {
        Ok(response) => response,
        Err(error) => return error_notice("The number of messages", error),
    };
    let reasons = |messages: &MessageTotals| {
        let counts = messages.unsent_reasons().into_iter();
        Vec::from_iter(counts.map(|(reason, count)| format!("{} {reason}", format_count(count)))).join(" · ")
    };
    let mut table = Table::new("messages", steps)
        .title("Messages by step, since the journey began")
        .column("Step", |step| Cell::text(id_label(&step.step)).note(reasons(&step.messages)))
        .column("Withheld", |step| Cell::count(step.messages.withheld.values().sum()))
        .column("Waiting", |step| Cell::count(step.messages.waiting))
        .column("Not sent", |step| Cell::count(step.messages.not_sent.values().sum()))
        .column("Sent", |step| Cell::count(step.messages.sent));
    // Without receipts, only the messages that got a response would count as delivered.
    if steps.iter().any(|step| step.messages.delivered > step.messages.opened) {
        table = table.column("Delivered", |step| Cell::count(step.messages.delivered));
    }
    let messages = table
        .optional_count("Clicked", |step| step.messages.clicked)
        .optional_count("Accepted", |step| step.messages.accepted)
        .optional_count("Unsubscribed", |step| step.messages.unsubscribed)
        .render(context);
    if missed.is_empty() {
        return messages;
    }
    let missed = Vec::from_iter(
        missed.iter().map(|(code, count)| (node_api::code_labels::missed_entry(code), *count)),
    );
    let entries = Table::new("missed", &missed)
        .title("Missed entries")
        .column("Reason", |(reason, _)| Cell::text(capitalize(reason)))
        .column("Triggers", |(_, count)| Cell::count(*count))
        .render(context);
    html! { (messages) (entries) }
}
