//! The contact history: the delivery log and the impressions, with their text and response.

use crate::formatting::{channel, plain, sentence};
use crate::layout::refusal;
use crate::visit::Visit;
use engine::customer::trace::summarize_content;
use maud::{Markup, html};
use node_api::code_labels::response_label;
use node_api::customer::{ContactAnswer, CustomerAnswer};
use node_api::decision::DecisionAnswer;
use node_api::delivery::{DeliveriesPage, DeliveryAnswer};
use node_api::time::Time;
use node_api::url::customer_path;
use playbook::Name;

/// Entries that are shown; older ones are folded.
const SHOWN_MAX: usize = 12;

/// The latest messages and responses, newest first.
pub(super) async fn section(
    visit: &Visit,
    customer: &CustomerAnswer,
    decisions: &[DecisionAnswer],
) -> Markup {
    let log = visit.api.get::<DeliveriesPage>(&customer_path(&customer.customer, "/deliveries")).await;
    let deliveries = log.as_ref().map_or(&[][..], |page| &page.deliveries[..]);
    let is_of =
        |one: &DeliveryAnswer, contact: &ContactAnswer| one.contact_id.as_ref() == Some(&contact.contact_id);
    let messages = deliveries.iter().map(|one| {
        let contact = customer.contacts.iter().find(|contact| is_of(one, contact));
        let response = contact.and_then(|contact| contact.response(&customer.answers));
        let result = response.filter(|_| one.state == "sent").map_or_else(|| one.summary(), response_label);
        let body = html! {
            @if let Some(contact) = contact { (words(visit, contact, decisions)) }
            @else if let Some(offer) = &one.offer { p { bdi { (visit.formatter.offer(offer)) } } }
            p.quiet.small {
                @if let Some(origin) = &one.origin { bdi { (sentence(&origin.summary())) } ". " }
                @if let Some(detail) = &one.detail { bdi { (sentence(detail)) } }
            }
        };
        (one.at, entry(visit, one.at, Some(&one.channel), &result, &body))
    });
    let others = customer.contacts.iter().filter(|contact| !deliveries.iter().any(|one| is_of(one, contact)));
    let others = others.map(|one| {
        (
            one.at,
            entry(visit, one.at, Some(&one.channel), &outcome(one, customer), &words(visit, one, decisions)),
        )
    });
    let answers = customer.answers.iter().filter(|one| one.contact_id.is_none()).map(|one| {
        let title = html! { p { bdi { (visit.formatter.titled(&one.offer, one.title.as_deref())) } } };
        (one.at, entry(visit, one.at, one.channel.as_ref(), &response_label(&one.answer), &title))
    });
    let mut all = Vec::from_iter(messages.chain(others).chain(answers));
    all.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
    let (latest, earlier) = all.split_at(all.len().min(SHOWN_MAX));
    html! {
        section.card #history {
            h2 { "Contact history" }
            @if let Err(why) = &log { (refusal("The delivery log", why)) }
            @if all.is_empty() { p.quiet { "No recent contacts." } }
            ol.past { @for (_, entry) in latest { (entry) } }
            @if !earlier.is_empty() {
                details { summary { (earlier.len()) " earlier" } ol.past { @for (_, entry) in earlier { (entry) } } }
            }
        }
    }
}

fn entry(visit: &Visit, at: Time, by: Option<&Name>, result: &str, body: &Markup) -> Markup {
    html! {
        li {
            span.quiet { (visit.formatter.moment(at)) }
            div {
                p { strong { @if let Some(by) = by { (sentence(&channel(by))) } @else { "Several channels" } } " · " (result) }
                (body)
            }
        }
    }
}

/// What was said: a journey's own text, else the content of the offer as it was decided, else its title.
fn words(visit: &Visit, one: &ContactAnswer, decisions: &[DecisionAnswer]) -> Markup {
    let item = decisions
        .iter()
        .flat_map(|decision| &decision.items)
        .find(|item| item.contact_id.as_ref() == Some(&one.contact_id));
    let content = item.and_then(|item| node_api::strict::value(item.content.clone()).ok());
    let content = content.map(|content| summarize_content(&content)).filter(|words| !words.is_empty());
    let said = one.text.as_deref().map(str::to_owned).or(content);
    let title = match one.journey.as_deref() {
        Some(journey) => sentence(&plain(journey)),
        None => visit.formatter.titled(&one.offer, one.title.as_deref()),
    };
    html! {
        p { bdi { (title) } }
        @if let Some(said) = said.filter(|said| *said != title) { p.said dir="auto" { (said) } }
    }
}

/// The answer, also one that was given elsewhere to the same offer, else how far the message came.
fn outcome(contact: &ContactAnswer, customer: &CustomerAnswer) -> String {
    match (contact.response(&customer.answers), &*contact.state) {
        (Some(said), _) => response_label(said),
        (None, _) if contact.is_inbound() => "shown".to_owned(),
        (None, "reserved") => "not sent yet".to_owned(),
        (None, state) => plain(state),
    }
}
