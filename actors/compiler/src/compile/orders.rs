//! Compiles `orders` and resolves references to them from offers and journeys.

use super::context::CompileContext;
use super::journeys::advancing_events;
use super::order_texts::order_texts;
use super::shared_texts::SharedTexts;
use super::text_advice::Channels;
use super::vouchers::{self, PoolCatalogue};
use crate::source::{Order as Raw, Source, Text};
use playbook::base::case_folding::is_same_name;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Name;
use playbook::contact_rules::{CalendarUnit, CapWindow};
use playbook::journeys::Action;
use playbook::offer::{Offer, OfferKind};
use playbook::orders::{
    COST_MAX, DoneWhen, OrderBudget, OrderLimit, OrderTemplate, RESULT_EVENT, RESULT_FIELDS,
};
use playbook::vouchers::channel_of;
use playbook::{DataField, EventType, Formula, JourneyCatalogue};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Maximum orders per playbook, and fields per order.
const ORDERS_MAX: usize = 1_000;
const FIELDS_MAX: usize = 32;
/// Default timeout for an order's result.
const REPORT_WITHIN_MS: i64 = 7 * DAY_MS;
/// Maximum timeout for an order's result.
const REPORT_WITHIN_MS_MAX: i64 = 90 * DAY_MS;
/// Maximum `count` of a limit. The customer stores the time of each counted order.
const LIMIT_MAX: i64 = 100;
/// Maximum `amount` of a budget, so that it can be counted in whole fractions of the currency.
const BUDGET_MAX: f64 = 1e11;

/// Orders by id.
pub type OrderCatalogue = BTreeMap<Name, OrderTemplate>;

pub fn orders(
    source: &Source,
    events: &HashMap<Name, EventType>,
    channels: &Channels,
    pools: &PoolCatalogue,
    texts: &SharedTexts<'_>,
    cx: &mut CompileContext<'_>,
) -> OrderCatalogue {
    cx.check_unique(source.orders.iter().map(|order| &order.id), "order");
    check_result_event(source, cx);
    if let Some(first_excess) = source.orders.get(ORDERS_MAX) {
        let message = format!("there are {} orders", source.orders.len());
        cx.error(first_excess.id.at, message, format!("use at most {ORDERS_MAX}"));
        return OrderCatalogue::new();
    }
    let compile = |order: &Raw| {
        let label = cx.enter("orders", &order.id.value);
        let to = receiver(order, channels, pools, &label, cx);
        let template =
            template(order, &event_fields(&leading_events(order, source), events), to, texts, &label, cx);
        let template = template?;

        let mut formulas = template.data.iter().map(|(_, formula)| formula).chain(&template.cost);
        if formulas.any(|formula| !formula.reads_data().is_empty()) {
            for (section, id, event) in leaders(order, source) {
                cx.refer(section, id);
                cx.refer("events", &event.value);
            }
        }
        Some((order.id.value.as_str().into(), template))
    };
    source.orders.iter().filter_map(compile).collect()
}

pub(super) fn template(
    order: &Raw,
    event_fields: &BTreeMap<Name, DataField>,
    to: Option<Name>,
    texts: &SharedTexts<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<OrderTemplate> {
    if order.data.len() > FIELDS_MAX {
        let message = format!("{label} has {} fields", order.data.len());
        cx.error(order.id.at, message, format!("use at most {FIELDS_MAX}"));
    }
    let field = |(field, text): (&String, &Text)| {
        let formula =
            cx.order_formula(Formula::any_type, text, event_fields, &format!("{label}, {field}"))?;
        Some((field.as_str().into(), formula))
    };
    let data = order.data.iter().filter_map(field).collect();
    Some(OrderTemplate {
        done_when: done_when(order, label, cx),
        cost: order.cost.as_ref().and_then(|text| cost(text, event_fields, label, cx)),
        limit: limit(order, label, cx),
        budget: budget(order, label, cx),
        recheck: has_recheck(order),
        release_on_failure: order.release_on_failure.as_ref().is_some_and(|flag| flag.value),
        texts: order_texts([order.on_done.as_deref(), order.on_failed.as_deref()], texts, label, cx),
        to: to?,
        data,
    })
}

fn has_recheck(order: &Raw) -> bool {
    order.recheck.as_ref().is_some_and(|flag| flag.value)
}

fn cost(
    text: &Text,
    event_fields: &BTreeMap<Name, DataField>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Formula> {
    let label = format!("{label}, cost");
    let formula = cx.order_formula(Formula::number, text, event_fields, &label)?;
    if formula.reads_private() {
        return cx.fail(
            text.at,
            format!("{label} reads a private tag"),
            "use other tags: facts and reports show the cost",
        );
    }
    if let Some(amount) = formula.constant().filter(|amount| !(0.0..=COST_MAX).contains(amount)) {
        return cx.fail(
            text.at,
            format!("{label} is {amount}"),
            format!("give a number from 0 to {COST_MAX}"),
        );
    }
    Some(formula)
}

fn limit(order: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<OrderLimit> {
    let raw = order.limit.as_ref()?;
    let count = cx.check_range(&raw.count, 0, LIMIT_MAX, format_args!("{label}: the count of its limit"))?;
    let window = match (&raw.calendar, &raw.rolling) {
        (None, None) => CapWindow::Lifetime,
        (Some(unit), None) => CapWindow::Calendar(cx.keyword(unit, label, &CalendarUnit::NAMES)?),
        (None, Some(length)) => CapWindow::Rolling { length_ms: cx.duration(length, label)? },
        (Some(unit), Some(_)) => {
            return cx.fail(
                unit.at,
                format!("{label}: its limit has two windows"),
                "keep calendar or rolling",
            );
        }
    };
    Some(OrderLimit { count: count as usize, window })
}

fn budget(order: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<OrderBudget> {
    let raw = order.budget.as_ref()?;
    if order.cost.is_none() {
        return cx.fail(
            raw.amount.at,
            format!("{label} has a budget but no cost"),
            "add the cost of one order",
        );
    }
    let amount = cx.check_range(&raw.amount, 0.0, BUDGET_MAX, format_args!("the budget of {label}"))?;
    let period = raw.calendar.as_ref().and_then(|unit| cx.keyword(unit, label, &CalendarUnit::NAMES));
    Some(OrderBudget { amount, period })
}

/// Reports event declarations that expect an order's result and would never receive it.
fn check_result_event(source: &Source, cx: &mut CompileContext<'_>) {
    for event in source.events.iter().filter(|event| event.id.value.starts_with("rapport.order")) {
        if event.id.value != RESULT_EVENT {
            let message = format!("event {} is never raised", event.id.value);
            cx.error_unless_stored("misspelt_event", event.id.at, message, format!("declare {RESULT_EVENT}"));
            continue;
        }
        let fields = RESULT_FIELDS.map(|(name, kind)| format!("{name}: {}", kind.as_str()));
        for (name, kind) in &event.data {
            let declared = format!("{name}: {}", kind.value.trim_end_matches('?'));
            if !fields.contains(&declared) {
                let message = format!("event {RESULT_EVENT} has no field {declared}");
                cx.error_unless_stored(
                    "unknown_field",
                    kind.at,
                    message,
                    format!("choose from {}", fields.join(", ")),
                );
            }
        }
    }
}

/// The channel of the fulfilment system, or the pseudo-channel of the voucher pool.
fn receiver(
    order: &Raw,
    channels: &Channels,
    pools: &PoolCatalogue,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Name> {
    if let Some(voucher) = &order.voucher {
        let conflicting_keys =
            [("to", &order.to), ("done_when", &order.done_when), ("report_within", &order.report_within)];
        for (key, text) in conflicting_keys {
            if let Some(text) = text {
                let message = format!("{label}: a voucher order has no {key}");
                cx.error(text.at, message, "remove it, or leave out voucher");
            }
        }
        if !order.data.is_empty() {
            let message = format!("{label}: a voucher order does not use data");
            cx.error(order.id.at, message, "leave out data, or leave out voucher");
        }
        let pool = vouchers::resolve(voucher, pools, label, cx)?;
        return Some(channel_of(&pool).into());
    }
    let channel_name = order.to.as_ref()?;
    let to = cx.channel(&channel_name.value, channel_name.at, label)?;
    if channels.get(&to).is_none_or(|channel| channel.adapter.is_none()) {
        let fix = "name a channel of kind webhook, file or kafka";
        cx.error(channel_name.at, format!("{label}: channel {to} can't send orders"), fix);
    }
    Some(to)
}

fn done_when(order: &Raw, label: &str, cx: &mut CompileContext<'_>) -> DoneWhen {
    const CHOICES: [(&str, bool); 2] = [("reported", false), ("taken", true)];
    let is_done_when_accepted = order.done_when.as_ref().and_then(|text| cx.keyword(text, label, &CHOICES));
    let within = order.report_within.as_ref();
    if is_done_when_accepted == Some(true) {
        if let Some(within) = within {
            let fix = "remove it, or write done_when: reported";
            cx.error(within.at, format!("{label}: report_within has no effect"), fix);
        }
        return DoneWhen::Accepted;
    }
    let within_ms = within.and_then(|text| cx.duration(text, label)).unwrap_or(REPORT_WITHIN_MS);
    if let Some(within) = within.filter(|_| within_ms > REPORT_WITHIN_MS_MAX) {
        cx.error(within.at, format!("{label}: report_within is too long"), "give at most 90d");
    }
    DoneWhen::Reported { within_ms }
}

/// The events that lead to this order, in journeys and in offers that events accept.
pub(super) fn leading_events(order: &Raw, source: &Source) -> Vec<Text> {
    leaders(order, source).into_iter().map(|(.., event)| event).collect()
}

/// The same, each with the section and the id of the offer or the journey that leads from it to the order.
fn leaders<'a>(order: &Raw, source: &'a Source) -> Vec<(&'static str, &'a str, Text)> {
    let is_this_order = |text: &Option<Text>| text.as_ref().is_some_and(|id| id.value == order.id.value);
    let mut leaders = Vec::new();
    for offer in &source.offers {
        if let Some(extras) = &offer.extras
            && let Some(rule) = &extras.accepted_by
            && (is_this_order(&extras.order) || is_this_order(&rule.on_reversal))
        {
            leaders.push(("offers", &*offer.id.value, rule.event.clone()));
        }
    }
    for journey in &source.journeys {
        if journey.path.iter().any(|step| is_this_order(&step.order)) {
            leaders.extend(
                advancing_events(journey).into_iter().map(|event| ("journeys", &*journey.id.value, event)),
            );
        }
    }
    leaders
}

/// The fields of an order's [`leading_events`].
pub(super) fn event_fields<'a>(
    leading: impl IntoIterator<Item = &'a Text>,
    events: &HashMap<Name, EventType>,
) -> BTreeMap<Name, DataField> {
    let declared = leading.into_iter().filter_map(|event| events.get(event.value.as_str()));
    declared.flat_map(|event| &event.data).map(|(name, field)| (Name::clone(name), *field)).collect()
}

/// Resolves a reference to an order from an offer or a step.
pub fn resolve(
    text: &Text,
    orders: &OrderCatalogue,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Name> {
    cx.resolve(("orders", "order"), text, orders.keys().map(|id| &**id), label)
}

/// Channels used only for orders, never for customer messages.
pub fn channels_for_orders(source: &Source) -> BTreeSet<&str> {
    let systems = source.orders.iter().filter_map(|order| order.to.as_ref());
    let mut channels: BTreeSet<&str> = systems.map(|to| to.value.as_str()).collect();
    if channels.is_empty() {
        return channels;
    }
    let mut exclude = |name: &str| channels.retain(|channel| !is_same_name(channel, name));
    let mut named_by_offers = BTreeSet::new();
    for offer in &source.offers {
        named_by_offers.extend(offer.channels.iter().map(|channel| channel.value.as_str()));
        named_by_offers.extend(offer.content.keys().map(|key| key.split(':').next().unwrap_or(key)));
    }
    named_by_offers.into_iter().for_each(&mut exclude);
    for step in source.journeys.iter().flat_map(|journey| &journey.path) {
        let message = step.message.as_ref().map(|message| &message.channel);
        message.into_iter().chain(&step.send).for_each(|channel| exclude(&channel.value));
    }
    let offer_texts = source.offers.iter().filter_map(|offer| offer.extras.as_ref());
    let offer_texts = offer_texts.flat_map(|extras| [&extras.on_done, &extras.on_failed]);
    let texts = source.orders.iter().flat_map(|order| [&order.on_done, &order.on_failed]).chain(offer_texts);
    texts.flatten().for_each(|text| exclude(&text.channel.value));
    let preferred = source.preferred_channel.iter().flat_map(|preferred| &preferred.order);
    preferred.for_each(|channel| exclude(&channel.value));
    channels
}

/// Warns of offers whose acceptance triggers no fulfilment.
pub fn lint_missing_fulfilment(
    source: &Source,
    offers: &[Offer],
    journeys: &JourneyCatalogue,
    cx: &mut CompileContext<'_>,
) {
    let steps = journeys.iter().flat_map(|journey| &journey.steps);
    let with_accept_step: BTreeSet<&Name> = steps
        .filter_map(|step| match &step.action {
            Action::Offer(step) => step.accept.map(|_| &step.offer),
            _ => None,
        })
        .collect();
    for (raw, offer) in source.offers.iter().zip(offers) {
        let can_be_accepted =
            matches!(offer.kind, OfferKind::Offer | OfferKind::Service | OfferKind::Retention);
        let has_follow_up =
            offer.order().is_some() || offer.price_plan().is_some() || with_accept_step.contains(&offer.id);
        if can_be_accepted && !has_follow_up && !cx.is_advice_limit_reached() {
            let message = format!("offer {} can be accepted, but acceptance triggers nothing", offer.id);
            let fix = "choose the order that fulfils it, or a journey step that follows its acceptance; if there is nothing to accept, set its kind to info";
            cx.advise("no_fulfilment", raw.id.at, message, fix);
        }
    }
}

/// Warns of offers with an order that can still be accepted after their step was left, when `on_accept` no longer runs.
pub fn lint_late_acceptances(
    source: &Source,
    offers: &[Offer],
    journeys: &JourneyCatalogue,
    cx: &mut CompileContext<'_>,
) {
    let is_rechecked =
        |id: &Name| source.orders.iter().any(|order| *order.id.value == **id && has_recheck(order));
    for raw in &source.journeys {
        let Some(journey) = journeys.get(&raw.id.value) else { continue };
        for id in raw.path.iter().map(|step| &step.id) {
            let Some(Action::Offer(step)) = journey.step(&id.value).map(|step| &step.action) else {
                continue;
            };
            let orders = journey.orders_after_acceptance(step);
            let Some(offer) = offers.iter().find(|offer| offer.id == step.offer) else { continue };
            let own_order = offer.order().filter(|_| step.accept.is_some());
            let Some(order) = orders.first().copied().or(own_order) else { continue };
            // A step stays until the end of a sent offer's own response window.
            let outlasts_window = step.send.as_ref().is_some_and(|channel| {
                offer.response_window_ms(channel).is_some()
                    || step.ignore.after_ms >= Direction::Outbound.default_response_window_ms()
            });
            if outlasts_window
                || offer.accepted_by().is_some()
                || orders.iter().copied().chain(offer.order()).any(is_rechecked)
            {
                continue;
            }
            let message = format!(
                "journey {}, step {}: after on_ignore, offer {} can be accepted without on_accept",
                journey.id, id.value, offer.id
            );
            cx.warning("no_recheck", id.at, message, format!("set recheck: true on order {order}"));
        }
    }
}
