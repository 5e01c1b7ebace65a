//! The contact history: the delivery log and the impressions, with their text and response.

use crate::formatting::{capitalize, channel, humanize, id_label};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use engine::state::sending::trace::summarize_content;
use maud::{Html, html};
use node_api::code_labels::response_label;
use node_api::customer::{ContactAnswer, CustomerAnswer};
use node_api::decision::DecisionAnswer;
use node_api::delivery::{DeliveriesPage, DeliveryAnswer};
use node_api::origin::OriginAnswer;
use node_api::time::Time;
use node_api::url::customer_path;
use playbook::Name;

/// The number of entries shown initially. Older ones are collapsed.
const SHOWN_MAX: usize = 12;

/// The latest messages and responses, newest first.
pub(super) async fn section(
    context: &PageContext,
    customer: &CustomerAnswer,
    decisions: &[DecisionAnswer],
) -> Html {
    let log = context.api.get::<DeliveriesPage>(&customer_path(&customer.customer, "/deliveries")).await;
    let deliveries = log.as_ref().map_or(&[][..], |page| &page.deliveries[..]);
    let belongs_to = |delivery: &DeliveryAnswer, contact: &ContactAnswer| {
        delivery.contact_id.as_ref() == Some(&contact.contact_id)
    };
    let messages = deliveries.iter().map(|delivery| {
        let contact = customer.contacts.iter().find(|contact| belongs_to(delivery, contact));
        let response = contact.and_then(|contact| contact.response(&customer.answers));
        let result =
            response.filter(|_| delivery.state == "sent").map_or_else(|| delivery.summary(), response_label);
        let body = html! {
            @if let Some(contact) = contact { (contact_content(context, contact, decisions)) }
            @else if let Some(offer) = &delivery.offer { p { bdi { (context.formatter.offer(offer)) } } }
            p.quiet.small {
                @if let Some(origin) = &delivery.origin { bdi { (describe_origin(origin)) } ". " }
                @if let Some(detail) = &delivery.detail { bdi { (capitalize(detail)) } }
            }
        };
        (delivery.at, entry(context, delivery.at, Some(&delivery.channel), &result, &body))
    });
    let others = customer
        .contacts
        .iter()
        .filter(|contact| !deliveries.iter().any(|delivery| belongs_to(delivery, contact)));
    let others = others.map(|contact| {
        (
            contact.at,
            entry(
                context,
                contact.at,
                Some(&contact.channel),
                &outcome(contact, customer),
                &contact_content(context, contact, decisions),
            ),
        )
    });
    let responses = customer.answers.iter().filter(|response| response.contact_id.is_none()).map(|response| {
        let title = html! { p { bdi { (context.formatter.offer_title(&response.offer, response.title.as_deref())) } } };
        (response.at, entry(context, response.at, response.channel.as_ref(), &response_label(&response.answer), &title))
    });
    let mut entries = Vec::from_iter(messages.chain(others).chain(responses));
    entries.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
    let (latest, earlier) = entries.split_at(entries.len().min(SHOWN_MAX));
    html! {
        section.card #history {
            h2 { "Contact history" }
            @if let Err(error) = &log { (error_notice("The delivery log", error)) }
            @if entries.is_empty() { p.quiet { "No recent contacts." } }
            ol.past { @for (_, entry) in latest { (entry) } }
            @if !earlier.is_empty() {
                details { summary { (earlier.len()) " earlier" } ol.past { @for (_, entry) in earlier { (entry) } } }
            }
        }
    }
}

fn entry(context: &PageContext, at: Time, channel_id: Option<&Name>, result: &str, body: &Html) -> Html {
    html! {
        li {
            span.quiet { (context.formatter.timestamp(at)) }
            div {
                p { strong { @if let Some(channel_id) = channel_id { (capitalize(&channel(channel_id))) } @else { "Several channels" } } " · " (result) }
                (body)
            }
        }
    }
}

/// A contact's title, and the journey's own text or else the offer's content at decision time.
fn contact_content(context: &PageContext, contact: &ContactAnswer, decisions: &[DecisionAnswer]) -> Html {
    let item = decisions
        .iter()
        .flat_map(|decision| &decision.items)
        .find(|item| item.contact_id.as_ref() == Some(&contact.contact_id));
    let content = item.and_then(|item| node_api::strict::value(item.content.clone()).ok());
    let content = content.map(|content| summarize_content(&content)).filter(|text| !text.is_empty());
    let text = contact.text.as_deref().map(str::to_owned).or(content);
    let title = match contact.journey.as_deref() {
        Some(journey) => id_label(journey),
        None => context.formatter.offer_title(&contact.offer, contact.title.as_deref()),
    };
    html! {
        p { bdi { (title) } }
        @if let Some(text) = text.filter(|text| *text != title) { p.said dir="auto" { (text) } }
    }
}

/// The customer's response to the offer in any channel, or else the message's delivery state.
fn outcome(contact: &ContactAnswer, customer: &CustomerAnswer) -> String {
    match (contact.response(&customer.answers), &*contact.state) {
        (Some(response), _) => response_label(response),
        (None, _) if contact.is_inbound() => "shown".to_owned(),
        (None, "reserved") => "not sent yet".to_owned(),
        (None, state) => humanize(state),
    }
}

/// Names the journey or campaign as the other pages do. Agents may not read campaigns, so a title is derived from the id.
fn describe_origin(origin: &OriginAnswer) -> String {
    let name = |id: &Option<Name>| Some(format!("“{}”", id_label(id.as_ref()?)).into());
    let named = OriginAnswer {
        campaign: name(&origin.campaign),
        journey: name(&origin.journey),
        step: name(&origin.step),
        ..origin.clone()
    };
    capitalize(&named.summary())
}
