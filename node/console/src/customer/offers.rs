//! The best offers: the script, what speaks for each, and the buttons for the customer's response.

use super::answering::button;
use crate::formatting::{channel, percent, sentence};
use crate::ui;
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::code_labels::reason;
use node_api::customer::CustomerAnswer;
use node_api::decision::ItemAnswer;
use node_api::explanation::ExplanationAnswer;
use node_web::access::rights::Right;

/// Offers below the first that are shown.
const OTHERS_MAX: usize = 5;

/// The best offer and the next ones.
pub(super) fn now(visit: &Visit, look: &ExplanationAnswer, customer: &CustomerAnswer) -> Markup {
    let items = &look.decision.items;
    html! {
        section.card.best-offer {
            h2 { "Best offer" }
            @match items.first() {
                None => (nothing(visit, look)),
                Some(item) => (offer(visit, look, customer, item, true)),
            }
        }
        @if items.len() > 1 {
            section.card {
                h2 { "Alternatives" }
                @for item in items.iter().skip(1).take(OTHERS_MAX) {
                    details.alternative {
                        summary { bdi { (visit.formatter.titled(&item.offer, item.title.as_deref())) } (price(visit, item)) }
                        (offer(visit, look, customer, item, false))
                    }
                }
            }
        }
    }
}

fn nothing(visit: &Visit, look: &ExplanationAnswer) -> Markup {
    let most = look.decision.withheld.iter().max_by_key(|one| one.offers);
    html! {
        p { strong { "Nothing to offer now." } @if let Some(most) = most { " Main reason: " (reason(&most.code)) "." } }
        @if let Some(at) = look.decision.next_free_at {
            p { "More offers become available " (visit.formatter.distance(at)) ", " (visit.formatter.moment(at)) "." }
        }
    }
}

fn price(visit: &Visit, item: &ItemAnswer) -> Markup {
    html! { @if let Some(price) = item.price.filter(|price| *price != 0.0) { span.price { (visit.formatter.money(price)) } } }
}

fn offer(
    visit: &Visit,
    look: &ExplanationAnswer,
    customer: &CustomerAnswer,
    item: &ItemAnswer,
    is_first: bool,
) -> Markup {
    let quoted = item.price.map(|price| price.to_string()).unwrap_or_default();
    let (named, priced) = ([("offer", &*item.offer)], [("offer", &*item.offer), ("price", &*quoted)]);
    let words = item.content["script"].as_str().unwrap_or(&item.script);
    html! {
        @if is_first { h3 { bdi { (visit.formatter.titled(&item.offer, item.title.as_deref())) } (price(visit, item)) } }
        @if !words.is_empty() { blockquote dir="auto" { (words) } }
        (why(visit, look, customer, item))
        @if visit.may(Right::Respond) {
            div.actions {
                (button(visit, "accepted", "Accept", if is_first { "primary" } else { "" }, &priced))
                (button(visit, "rejected", "Decline", "", &named))
                @if visit.may(Right::Override) {
                    (button(visit, "later", "Ask in a week", "", &named))
                    (ui::menu("More", html! {
                        (button(visit, "pin", "Pin for 30 days", "", &named))
                        (button(visit, "block", "Block for 30 days", "", &named))
                    }))
                }
            }
        }
    }
}

/// The reasons for an offer, and where it was presented before.
fn why(visit: &Visit, look: &ExplanationAnswer, customer: &CustomerAnswer, item: &ItemAnswer) -> Markup {
    let formatter = &visit.formatter;
    let id = &item.offer;
    let speaks = look.speaks_for.get(id).map_or(&[][..], Vec::as_slice);
    let pinned = look.decision.pinned.as_ref().filter(|pinned| pinned.offer == *id);
    let journey = customer.journeys.iter().find(|one| one.offer.as_ref() == Some(id));
    let told = customer.contacts.iter().rfind(|one| one.offer == *id && one.sent_at.is_some());
    html! {
        ul.why {
            @if let Some(pinned) = pinned { li { "Pinned by " bdi { (pinned.by) } ": " bdi { (pinned.reason) } } }
            @if let Some(journey) = journey { li { "The next step of “" (crate::formatting::plain(&journey.journey)) "”" } }
            @for one in speaks { li { bdi { (sentence(one)) } } }
            @if speaks.is_empty() { li { "About " (percent(item.propensity)) " of similar customers accept" } }
            @if let Some(told) = told {
                li { "Already presented by " (channel(&told.channel)) ", " (formatter.moment(told.sent_at)) }
            }
        }
    }
}
