//! Cards that account for the messages of a campaign or a journey.

use crate::formatting::{grouped, plain, sentence};
use crate::layout::refusal;
use crate::own_api::ApiRefusal;
use crate::table::{Cell, Table};
use crate::ui;
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::delivery::{JourneyMessages, RunExplanation};
use node_api::origin::MessageTotals;
use node_api::url::{customer_path, encode};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

/// What waits or was not sent, by reason; empty if everything was sent.
pub fn unsent_card(messages: &MessageTotals) -> Markup {
    let bar = |(why, count): (String, u64)| (sentence(&why), count as f64, grouped(count));
    let bars = Vec::from_iter(messages.unsent_reasons().into_iter().map(bar));
    html! { @if !bars.is_empty() { (ui::card("Messages waiting or not sent", ui::bars(&bars))) } }
}

/// Looks up what a run did with one customer.
pub async fn customer_lookup(visit: &Visit, run: &str) -> Markup {
    if !visit.may(Right::SeeCustomer) {
        return html! {};
    }
    let id = visit.query().text("customer").to_owned();
    let path = customer_path(&id, &format!("/campaigns/{}", encode(run)));
    let answer = if id.is_empty() { None } else { Some(visit.api.get::<RunExplanation>(&path).await) };
    html! {
        section.card #why-not {
            h2 { "Why did a customer not get it?" }
            form action={ (visit.request.path()) "#why-not" } {
                label for="why" { "Customer ID or phone number" }
                div.ask { input #why name="customer" value=(id) required maxlength="128"; button { "Explain" } }
            }
            @if let Some(Err(why)) = &answer { (refusal("The explanation", why)) }
            @if let Some(Ok(answer)) = &answer {
                p role="status" {
                    (sentence(&answer.summary())) ". "
                    a href={ (CONSOLE_PREFIX) "/customers/" (encode(&id)) "#history" } { "Contact history" }
                }
            }
        }
    }
}

/// The counts of a journey's steps; `None` for a role that may not read reports.
pub async fn of_journey(visit: &Visit, journey: &str) -> Option<Result<JourneyMessages, ApiRefusal>> {
    let path = format!("/v1/journeys/{}/messages", encode(journey));
    if visit.may(Right::Report) { Some(visit.api.get(&path).await) } else { None }
}

/// The messages of each step of a journey.
pub fn steps_table(visit: &Visit, counted: &Result<JourneyMessages, ApiRefusal>) -> Markup {
    let steps = match counted {
        Ok(answer) => &answer.steps,
        Err(why) => return refusal("The number of messages", why),
    };
    let reasons = |messages: &MessageTotals| {
        let counted = messages.unsent_reasons().into_iter();
        Vec::from_iter(counted.map(|(why, count)| format!("{} {why}", grouped(count)))).join(" · ")
    };
    Table::new("messages", steps)
        .title("Messages by step")
        .column("Step", |one| Cell::text(sentence(&plain(&one.step))).note(reasons(&one.messages)))
        .column("Withheld", |one| Cell::count(one.messages.withheld.values().sum()))
        .column("Waiting", |one| Cell::count(one.messages.waiting))
        .column("Not sent", |one| Cell::count(one.messages.not_sent.values().sum()))
        .column("Sent", |one| Cell::count(one.messages.sent))
        .column("Delivered", |one| Cell::count(one.messages.delivered))
        .show(visit)
}
