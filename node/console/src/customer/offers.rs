//! The best offers, each with its script, its reasons and the buttons for the customer's response.

use super::actions::button;
use super::plans;
use crate::formatting::{capitalize, channel, percent};
use crate::page_context::PageContext;
use crate::ui;
use maud::{Html, html};
use node_api::code_labels::reason;
use node_api::customer::CustomerAnswer;
use node_api::decision::{DecisionAnswer, ItemAnswer, WithheldAnswer};
use node_api::explanation::ExplanationAnswer;
use node_web::access::rights::Right;
use playbook::offer::OfferKind;

/// Renders the best offer and its alternatives. Without any, it shows `pauses` below the main reason.
pub(super) fn section(
    context: &PageContext,
    preview: &ExplanationAnswer,
    customer: &CustomerAnswer,
    pauses: &Html,
) -> Html {
    let items = &preview.decision.items;
    let alternatives = items.get(1..).unwrap_or_default();
    let alternative = |item: &ItemAnswer| {
        let main_reason = preview.speaks_for.get(&item.offer).and_then(|reasons| reasons.first());
        html! {
            details.alternative {
                summary {
                    bdi { (context.formatter.offer_title(&item.offer, item.title.as_deref())) } (price(context, item))
                    @if let Some(main_reason) = main_reason { bdi.note { (capitalize(main_reason)) } }
                }
                (offer(context, preview, customer, item, false))
            }
        }
    };

    html! {
        section.card.best-offer {
            h2 { "Best offer" }
            @match items.first() {
                None => (no_offer(context, preview, pauses)),
                Some(item) => (offer(context, preview, customer, item, true)),
            }
        }
        @if !alternatives.is_empty() {
            section.card {
                h2 { "Alternatives" }
                @for item in alternatives { (alternative(item)) }
            }
        }
    }
}

/// Why a decision is empty: what ends first, or else what withheld the most offers. Most of a large catalogue is meant for other occasions,
/// which explains little.
pub(super) fn main_reason(decision: &DecisionAnswer) -> Option<String> {
    let weight = |withheld: &&WithheldAnswer| {
        let ends_first = withheld.next_free_at.is_some() && withheld.next_free_at == decision.next_free_at;
        let is_for_this_occasion =
            !["channel", "not_in_journey", "not_in_campaign"].contains(&&*withheld.code);
        (ends_first, is_for_this_occasion, withheld.offers)
    };
    decision.withheld.iter().max_by_key(weight).map(|withheld| reason(&withheld.code))
}

fn no_offer(context: &PageContext, preview: &ExplanationAnswer, pauses: &Html) -> Html {
    html! {
        p { strong { "Nothing to offer now." } @if let Some(main_reason) = main_reason(&preview.decision) { " Main reason: " (main_reason) "." } }
        (pauses)
        @if let Some(at) = preview.decision.next_free_at {
            p { "More offers become available " (context.formatter.relative_time(at)) ", " (context.formatter.timestamp(at)) "." }
        }
    }
}

fn price(context: &PageContext, item: &ItemAnswer) -> Html {
    html! { @if let Some(price) = item.price.filter(|price| *price != 0.0) { span.price { (context.formatter.money(price)) } } }
}

fn offer(
    context: &PageContext,
    preview: &ExplanationAnswer,
    customer: &CustomerAnswer,
    item: &ItemAnswer,
    is_first: bool,
) -> Html {
    let quoted = item.price.map(|price| price.to_string()).unwrap_or_default();
    let offer_fields = [("offer", &*item.offer)];
    let priced_fields = [("offer", &*item.offer), ("price", &*quoted)];
    let script = script(context, item);
    html! {
        @if is_first { h3 { bdi { (context.formatter.offer_title(&item.offer, item.title.as_deref())) } (price(context, item)) } }
        @if let Some(script) = script { blockquote dir="auto" { (script) } }
        (reasons(context, preview, customer, item))
        @if context.may(Right::Respond) {
            div.actions {
                (button(context, "accepted", "Accept", if is_first { "primary" } else { "" }, &priced_fields))
                (button(context, "rejected", "Decline", "", &offer_fields))
                @if context.may(Right::Override) {
                    (button(context, "later", "Ask in a week", "", &offer_fields))
                    (ui::menu("More", html! {
                        (button(context, "pin", "Pin for 30 days", "", &offer_fields))
                        (button(context, "block", "Block for 30 days", "", &offer_fields))
                    }))
                }
            }
        }
    }
}

/// A sentence that the agent can say. The decision's own `script` appends notes for the agent, which [`reasons`] lists instead.
fn script(context: &PageContext, item: &ItemAnswer) -> Option<String> {
    let mut texts = ["script", "text", "body"].into_iter().filter_map(|key| item.content[key].as_str());
    if let Some(text) = texts.find(|text| !text.is_empty()) {
        return Some(text.to_owned());
    }

    let offer = context.formatter.playbook()?.offer(&item.offer)?;
    let title = context.formatter.offer_title(&item.offer, item.title.as_deref());
    let price = item
        .price
        .filter(|price| *price != 0.0)
        .map(|price| format!(" for {}", context.formatter.money(price)));

    matches!(offer.kind, OfferKind::Offer | OfferKind::Retention)
        .then(|| format!("I can offer you “{title}”{}.", price.unwrap_or_default()))
}

/// What speaks for an offer that has no reason.
pub(super) fn best_seller_note(context: &PageContext, item: &ItemAnswer) -> Option<&'static str> {
    let active = context.core.node.playbook().filter(|_| item.reasons.is_empty())?;
    let history = active.priors.ranking().history.as_ref()?;
    history.is_best_seller(active.playbook.offer_ix(&item.offer)?).then_some("A best seller")
}

/// The reasons for an offer, and where it was presented before.
fn reasons(
    context: &PageContext,
    preview: &ExplanationAnswer,
    customer: &CustomerAnswer,
    item: &ItemAnswer,
) -> Html {
    let formatter = &context.formatter;
    let id = &item.offer;
    let selling_points = preview.speaks_for.get(id).map_or(&[][..], Vec::as_slice);
    let pinned = preview.decision.pinned.as_ref().filter(|pinned| pinned.offer == *id);
    let journey = customer.journeys.iter().find(|journey| journey.offer.as_ref() == Some(id));
    let presented =
        customer.contacts.iter().rfind(|contact| contact.offer == *id && contact.sent_at.is_some());
    html! {
        ul.why {
            @if let Some(pinned) = pinned { li { "Pinned by " bdi { (pinned.by) } ": " bdi { (pinned.reason) } } }
            @if let Some(journey) = journey { li { "The next step of “" (crate::formatting::humanize(&journey.journey)) "”" } }
            @if let Some(plan) = &item.plan { li { (plans::offered(context, plan)) } }
            @for selling_point in selling_points { li { bdi { (capitalize(selling_point)) } } }
            @if let Some(note) = best_seller_note(context, item) { li { (note) } }
            @else if selling_points.is_empty() { li { "About " (percent(item.propensity)) " of similar customers accept" } }
            @if let Some(presented) = presented {
                li { "Already presented by " (channel(&presented.channel)) ", " (formatter.timestamp(presented.sent_at)) }
            }
        }
    }
}
