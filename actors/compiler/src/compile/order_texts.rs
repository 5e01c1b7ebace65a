//! Compiles `on_done` and `on_failed` of orders and offers, and checks the fields of the order that they name.

use super::context::CompileContext;
use super::messages::{MessageContents, message_contents};
use super::shared_texts::SharedTexts;
use super::text_advice::{Channels, lint_order_text};
use super::texts::{JourneyPlaceholders, OrderPlaceholders};
use crate::source::OrderText as Raw;
use crate::text::FilePosition;
use playbook::base::nearest::suggest;
use playbook::contents::ANY_CHANNEL;
use playbook::journeys::{Action, ORDER_CODE};
use playbook::offer::Offer;
use playbook::orders::{FIELD_PREFIX, ON_DONE, ON_FAILED, OrderTemplate, OrderText, OrderTexts};
use playbook::placeholder::placeholders;
use playbook::{Contents, JourneyCatalogue, Name, PreferredChannel};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// `raw` has `on_done` and `on_failed`.
pub(super) fn order_texts(
    raw: [Option<&Raw>; 2],
    texts: &SharedTexts<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> OrderTexts {
    let mut compile = |raw: Option<&Raw>, key: &str| order_text(raw?, texts, &format!("{label}, {key}"), cx);
    OrderTexts { on_done: compile(raw[0], ON_DONE), on_failed: compile(raw[1], ON_FAILED) }
}

fn order_text(
    raw: &Raw,
    texts: &SharedTexts<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Arc<OrderText>> {
    // The text keeps its own conditions, since it may outlive this playbook.
    let offer_conditions = std::mem::take(&mut cx.conditions);
    let available = JourneyPlaceholders { purpose: "service", events: &[], order: OrderPlaceholders::Fields };
    let contents = message_contents(&raw.channel, &raw.content, &raw.variants, available, texts, label, cx);
    let conditions = std::mem::replace(&mut cx.conditions, offer_conditions);

    let MessageContents { channel, content, variants } = contents?;
    let content = Contents::new([(ANY_CHANNEL, &content)]);
    let mut fields = BTreeSet::new();
    for contents in variants.iter().map(|variant| &variant.content).chain([&content]) {
        contents.for_each_template(|text| {
            let names =
                placeholders(text).filter_map(|placeholder| placeholder.name.strip_prefix(FIELD_PREFIX));
            fields.extend(names.filter(|name| !name.contains('|')).map(Name::from));
        });
    }
    Some(Arc::new(OrderText { channel, content, variants, conditions, fields }))
}

/// Checks each text against the orders that may send it. For an offer's texts, those depend on the journeys.
pub(super) fn check(
    orders: &BTreeMap<Name, OrderTemplate>,
    offers: &[Offer],
    journeys: &JourneyCatalogue,
    channels: &Channels,
    preferred: &PreferredChannel,
    cx: &mut CompileContext<'_>,
) {
    let source = cx.source;
    let mut check_texts = |texts: &OrderTexts, senders: &BTreeSet<&Name>, at: FilePosition, owner: &str| {
        for (key, text) in texts.iter() {
            let label = format!("{owner}, {key}");
            lint_order_text(text, at, channels, preferred, &label, cx);

            if senders.is_empty() {
                let message = format!("{label} is never sent, because an acceptance places no order");
                cx.warning(
                    "unused_order_text",
                    at,
                    message,
                    "give the offer an order, or lead on_accept to an order step",
                );
            }
            for (id, order) in senders.iter().filter_map(|id| orders.get_key_value(*id)) {
                check_fields(text, key, (id, order), at, &label, cx);
            }
        }
    };

    for raw in &source.orders {
        if let Some((id, order)) = orders.get_key_value(raw.id.value.as_str()) {
            check_texts(&order.texts, &BTreeSet::from([id]), raw.id.at, &format!("order {id}"));
        }
    }
    for (raw, offer) in source.offers.iter().zip(offers) {
        if let Some(texts) = offer.order_texts() {
            check_texts(
                texts,
                &fulfilling_orders(offer, journeys),
                raw.id.at,
                &format!("offer {}", offer.id),
            );
        }
    }
}

/// The offer's own order, or else those that its steps place first.
fn fulfilling_orders<'a>(offer: &'a Offer, journeys: &'a JourneyCatalogue) -> BTreeSet<&'a Name> {
    if let Some(order) = offer.order() {
        return BTreeSet::from([order]);
    }

    let mut orders = BTreeSet::new();
    for journey in journeys.iter() {
        for step in &journey.steps {
            if let Action::Offer(step) = &step.action
                && step.offer == offer.id
            {
                orders.extend(journey.orders_after_acceptance(step));
            }
        }
    }
    orders
}

fn check_fields(
    text: &OrderText,
    key: &str,
    (id, order): (&Name, &OrderTemplate),
    at: FilePosition,
    label: &str,
    cx: &mut CompileContext<'_>,
) {
    let declared = || order.data.iter().map(|(name, _)| &**name);

    for field in &text.fields {
        let is_code = key == ON_DONE && ORDER_CODE.strip_prefix(FIELD_PREFIX) == Some(field);
        if order.is_private(field) {
            let message = format!("{label}: field {field} of order {id} is computed from a private tag");
            cx.error(at, message, "leave it out of texts");
        } else if !is_code && !declared().any(|name| *name == **field) {
            let fix = suggest(field, declared(), "add it to the order's data");
            cx.error(at, format!("{label}: order {id} has no field {field}"), fix);
        }
    }
}
