//! What to offer now: the words to say, what speaks for it, and the answer by one click.

use super::answering::offer_button;
use crate::formatting::{channel, percent, sentence};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::customer::CustomerAnswer;
use node_api::decision::ItemAnswer;
use node_api::explanation::ExplanationAnswer;
use node_api::plain_words::reason;
use node_web::access::rights::Right;

/// Offers below the first that are shown.
const OTHERS_MAX: usize = 5;

/// The best offer and the next ones.
pub(super) fn now(visit: &Visit, look: &ExplanationAnswer, customer: &CustomerAnswer) -> Markup {
    let items = &look.decision.items;
    html! {
        section.card.first aria-labelledby="offer-now" {
            h2 #offer-now { "What to offer" }
            @match items.first() {
                None => (nothing(visit, look)),
                Some(item) => (offer(visit, look, customer, item, true)),
            }
        }
        @if items.len() > 1 {
            section.card {
                h2 { "If that does not fit" }
                @for item in items.iter().skip(1).take(OTHERS_MAX) {
                    details {
                        summary { bdi { (visit.teller.titled(&item.offer, item.title.as_deref())) } (price(visit, item)) }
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
        p { strong { "Nothing to offer now." } @if let Some(most) = most { " Most often: " (reason(&most.code)) "." } }
        @if let Some(at) = look.decision.next_free_at {
            p { "More becomes possible " (visit.teller.distance(at)) ", " (visit.teller.moment(at)) "." }
        }
    }
}

fn price(visit: &Visit, item: &ItemAnswer) -> Markup {
    html! { @if let Some(price) = item.price.filter(|price| *price != 0.0) { span.price { (visit.teller.money(price)) } } }
}

fn offer(
    visit: &Visit,
    look: &ExplanationAnswer,
    customer: &CustomerAnswer,
    item: &ItemAnswer,
    is_first: bool,
) -> Markup {
    let id = &item.offer;
    let words = item.content["script"].as_str().unwrap_or(&item.script);
    html! {
        @if is_first { h3 { bdi { (visit.teller.titled(&item.offer, item.title.as_deref())) } (price(visit, item)) } }
        @if !words.is_empty() { blockquote dir="auto" { (words) } }
        (why(visit, look, customer, item))
        @if visit.may(Right::Respond) {
            div.actions {
                (offer_button(visit, id, "accepted", "Says yes", "good"))
                (offer_button(visit, id, "rejected", "Says no", ""))
                @if visit.may(Right::Override) {
                    (offer_button(visit, id, "later", "Later", ""))
                    span.apart {}
                    (offer_button(visit, id, "pin", "Always first", "quiet"))
                    (offer_button(visit, id, "block", "Keep away", "quiet"))
                }
            }
        }
    }
}

/// What speaks for it, and where the customer heard of it before.
fn why(visit: &Visit, look: &ExplanationAnswer, customer: &CustomerAnswer, item: &ItemAnswer) -> Markup {
    let teller = &visit.teller;
    let id = &item.offer;
    let speaks = look.speaks_for.get(id).map_or(&[][..], Vec::as_slice);
    let pinned = look.decision.pinned.as_ref().filter(|pinned| pinned.offer == *id);
    let journey = customer.journeys.iter().find(|one| one.offer.as_ref() == Some(id));
    let told = customer.contacts.iter().rfind(|one| one.offer == *id && one.sent_at.is_some());
    html! {
        ul.why {
            @if let Some(pinned) = pinned { li { "Put first by " bdi { (pinned.by) } ": " bdi { (pinned.reason) } } }
            @if let Some(journey) = journey { li { "The next step of “" (crate::formatting::plain(&journey.journey)) "”" } }
            @for one in speaks { li { bdi { (sentence(one)) } } }
            @if speaks.is_empty() { li { "About " (percent(item.propensity)) " of customers like this one say yes" } }
            @if let Some(told) = told {
                li { "Already told by " (channel(&told.channel)) ", " (teller.moment(told.sent_at)) }
            }
        }
    }
}
