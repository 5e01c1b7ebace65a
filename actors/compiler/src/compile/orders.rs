//! Compiles `orders` and resolves references to them from offers and journeys.

use super::context::LookUp;
use super::text_advice::Channels;
use super::vouchers::{self, PoolCatalogue};
use crate::source::{Order as Written, Source, Text};
use playbook::base::case_folding::is_same_name;
use playbook::base::nearest::suggest;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::journeys::Action;
use playbook::offer::{Offer, OfferKind};
use playbook::orders::{DoneWhen, OrderTemplate};
use playbook::vouchers::channel_of;
use playbook::{DataField, EventType, JourneyCatalogue};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Orders of a playbook at most, and fields of an order.
const ORDERS_MAX: usize = 1_000;
const FIELDS_MAX: usize = 32;
/// Default timeout for an order's result.
const REPORT_WITHIN_MS: i64 = 7 * DAY_MS;
/// Maximum timeout for an order's result.
const REPORT_WITHIN_MS_MAX: i64 = 90 * DAY_MS;

/// Orders by id.
pub type OrderCatalogue = BTreeMap<Name, OrderTemplate>;

pub fn orders(
    source: &Source,
    events: &HashMap<Name, EventType>,
    channels: &Channels,
    pools: &PoolCatalogue,
    look_up: &mut LookUp<'_>,
) -> OrderCatalogue {
    look_up.unique(source.orders.iter().map(|order| &order.id), "order");
    if let Some(first) = source.orders.get(ORDERS_MAX) {
        let what = format!("there are {} orders", source.orders.len());
        look_up.error(first.id.at, what, format!("use at most {ORDERS_MAX}"));
        return OrderCatalogue::new();
    }
    let read = |order: &Written| {
        let about = format!("order {}", order.id.value);
        let to = receiver(order, channels, pools, &about, look_up);
        let template =
            template(order, &event_fields(leading_events(order, source), events), to, &about, look_up);
        Some((order.id.value.as_str().into(), template?))
    };
    source.orders.iter().filter_map(read).collect()
}

pub(super) fn template(
    order: &Written,
    event_fields: &BTreeMap<Name, DataField>,
    to: Option<Name>,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<OrderTemplate> {
    if order.data.len() > FIELDS_MAX {
        let what = format!("{about} has {} fields", order.data.len());
        look_up.error(order.id.at, what, format!("use at most {FIELDS_MAX}"));
    }
    let field = |(field, text): (&String, &Text)| {
        let formula = look_up.thing(text, event_fields, &format!("{about}, {field}"))?;
        Some((field.as_str().into(), formula))
    };
    let data = order.data.iter().filter_map(field).collect();
    Some(OrderTemplate { done_when: done_when(order, about, look_up), to: to?, data })
}

/// The channel that leads to the system, or stands for the pool.
fn receiver(
    order: &Written,
    channels: &Channels,
    pools: &PoolCatalogue,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<Name> {
    if let Some(voucher) = &order.voucher {
        let others =
            [("to", &order.to), ("done_when", &order.done_when), ("report_within", &order.report_within)];
        for (key, text) in others {
            if let Some(text) = text {
                let what = format!("{about}: a voucher order has no {key}");
                look_up.error(text.at, what, "remove it, or leave out voucher");
            }
        }
        if !order.data.is_empty() {
            let what = format!("{about}: a voucher order does not use data");
            look_up.error(order.id.at, what, "leave out data, or leave out voucher");
        }
        let pool = vouchers::named(voucher, pools, about, look_up)?;
        return Some(channel_of(&pool).into());
    }
    let named = order.to.as_ref()?;
    let to = look_up.channel(&named.value, named.at, about)?;
    if channels.get(&to).is_none_or(|one| one.adapter.is_none()) {
        let fix = "name a channel of kind webhook, file or kafka";
        look_up.error(named.at, format!("{about}: channel {to} can't send orders"), fix);
    }
    Some(to)
}

fn done_when(order: &Written, about: &str, look_up: &mut LookUp<'_>) -> DoneWhen {
    const TAKEN: [(&str, bool); 2] = [("reported", false), ("taken", true)];
    let is_taken = order.done_when.as_ref().and_then(|text| look_up.word(text, about, &TAKEN));
    let within = order.report_within.as_ref();
    if is_taken == Some(true) {
        if let Some(within) = within {
            let fix = "remove it, or write done_when: reported";
            look_up.error(within.at, format!("{about}: report_within has no effect"), fix);
        }
        return DoneWhen::Accepted;
    }
    let within_ms = within.and_then(|text| look_up.duration(text, about)).unwrap_or(REPORT_WITHIN_MS);
    if let Some(within) = within.filter(|_| within_ms > REPORT_WITHIN_MS_MAX) {
        look_up.error(within.at, format!("{about}: report_within is too long"), "give at most 90d");
    }
    DoneWhen::Reported { within_ms }
}

/// The events that lead to this order, in journeys and in offers that events accept.
pub(super) fn leading_events<'a>(order: &Written, source: &'a Source) -> Vec<&'a Text> {
    let orders = |text: &Option<Text>| text.as_ref().is_some_and(|named| named.value == order.id.value);
    let mut leading: Vec<&Text> = Vec::new();
    for extras in source.offers.iter().filter_map(|offer| offer.extras.as_deref()) {
        let rule =
            extras.accepted_by.as_ref().filter(|rule| orders(&extras.order) || orders(&rule.on_reversal));
        leading.extend(rule.map(|rule| &rule.event));
    }
    for journey in &source.journeys {
        if !journey.path.iter().any(|step| orders(&step.order)) {
            continue;
        }
        let awaited = journey.path.iter().filter_map(|step| step.wait.as_ref()?.event.as_ref());
        leading.extend(journey.entry.on.iter().chain(awaited));
    }
    leading
}

/// The fields of an order's [`leading_events`].
pub(super) fn event_fields<'a>(
    leading: impl IntoIterator<Item = &'a Text>,
    events: &HashMap<Name, EventType>,
) -> BTreeMap<Name, DataField> {
    let declared = leading.into_iter().filter_map(|event| events.get(event.value.as_str()));
    declared.flat_map(|event| &event.data).map(|(name, field)| (Name::clone(name), *field)).collect()
}

/// An order that an offer or a step names.
pub fn named(text: &Text, orders: &OrderCatalogue, about: &str, look_up: &mut LookUp<'_>) -> Option<Name> {
    if let Some((known, _)) = orders.get_key_value(text.value.as_str()) {
        return Some(Name::clone(known));
    }
    let fix = suggest(&text.value, orders.keys().map(|id| &**id), "declare it under orders");
    look_up.fail(text.at, format!("{about}: unknown order {}", text.value), fix)
}

/// Channels used only for orders, never for customer messages.
pub fn channels_for_orders(source: &Source) -> BTreeSet<&str> {
    let systems = source.orders.iter().filter_map(|order| order.to.as_ref());
    let mut channels: BTreeSet<&str> = systems.map(|to| to.value.as_str()).collect();
    if channels.is_empty() {
        return channels;
    }
    let mut speaks = |named: &str| channels.retain(|channel| !is_same_name(channel, named));
    for offer in &source.offers {
        offer.channels.iter().for_each(|channel| speaks(&channel.value));
        offer.content.keys().for_each(|key| speaks(key.split(':').next().unwrap_or(key)));
    }
    for step in source.journeys.iter().flat_map(|journey| &journey.path) {
        let message = step.message.as_ref().map(|message| &message.channel);
        message.into_iter().chain(&step.send).for_each(|channel| speaks(&channel.value));
    }
    let preferred = source.preferred_channel.iter().flat_map(|preferred| &preferred.order);
    preferred.for_each(|channel| speaks(&channel.value));
    channels
}

/// Warns of offers whose acceptance triggers no fulfilment.
pub fn advise_dead_ends(
    source: &Source,
    offers: &[Offer],
    journeys: &JourneyCatalogue,
    look_up: &mut LookUp<'_>,
) {
    let steps = journeys.iter().flat_map(|journey| &journey.steps);
    let followed: BTreeSet<&Name> = steps
        .filter_map(|step| match &step.action {
            Action::Offer(step) => step.accept.map(|_| &step.offer),
            _ => None,
        })
        .collect();
    for (written, offer) in source.offers.iter().zip(offers) {
        let is_answered = matches!(offer.kind, OfferKind::Offer | OfferKind::Service | OfferKind::Retention);
        let leads_on =
            offer.order().is_some() || offer.price_plan().is_some() || followed.contains(&offer.id);
        if is_answered && !leads_on && !look_up.has_advised_enough() {
            let what = format!("offer {} can be accepted, but acceptance triggers nothing", offer.id);
            let fix = "add order: ID, or a step on_accept to the journey that offers it; kind: info has nothing to accept";
            look_up.advise(written.id.at, what, fix);
        }
    }
}
