//! The customer's key figures, products and orders.

use crate::formatting::{capitalize, id_label};
use crate::page_context::PageContext;
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::customer::CustomerAnswer;
use node_api::purchase::HoldingAnswer;
use node_api::time::Time;
use playbook::Timestamp;

const PLAN_TAGS: [&str; 3] = ["plan", "tariff", "contract"];
const SPEND_TAGS: [&str; 5] =
    ["monthly_charges", "monthly_spend", "last_bill_amount", "topup_eur_30d", "arpu"];
const END_TAGS: [&str; 3] = ["contract_end_at", "contract_end", "contract_end_date"];
const COMPLAINT_TAGS: [&str; 1] = ["open_complaints"];

/// The key figures for an agent. Each comes from the first of a few conventional tags that the customer has, and is left out if the
/// playbook declares none of them.
pub(super) fn summary(context: &PageContext, customer: &CustomerAnswer) -> Html {
    let formatter = &context.formatter;
    let tag = |ids: &[&'static str]| {
        let fresh_value =
            |id: &&'static str| Some((*id, &customer.tags.get(*id).filter(|tag| !tag.stale)?.value));
        ids.iter().filter_map(fresh_value).find(|(_, value)| !value.is_null())
    };
    let text = |ids: &[&'static str]| tag(ids).and_then(|(_, value)| value.as_str());
    let is_plan = |id: &str| {
        let Some(playbook) = formatter.playbook() else { return false };
        playbook.offer(id).is_some_and(|offer| {
            playbook.plan_families.family_of(offer).is_some()
                || offer.family.split(['-', '_']).any(|word| word == "plan")
        })
    };
    let owned = customer.products.iter().map(|id| &**id).find(|id| is_plan(id));
    let plan = text(&["plan", "tariff"]).or(owned).map(|id| capitalize(&formatter.offer(id)));
    let contract = text(&["contract"]).map(id_label);
    let plan_note = contract.clone().filter(|_| plan.is_some()).unwrap_or_default();
    let spend = tag(&SPEND_TAGS);
    let spend = spend
        .and_then(|(id, value)| Some((formatter.money(value.as_f64()?), capitalize(&formatter.tag(id)))));
    let end = text(&END_TAGS).map(|text| {
        let Some(at) = Timestamp::parse(text) else { return (text.to_owned(), String::new()) };
        let day = at
            .to_jiff()
            .to_zoned_datetime(formatter.now().time_zone().clone())
            .strftime("%-d %b %Y")
            .to_string();
        (day, capitalize(&formatter.relative_time(Time(at))))
    });
    let declared = |ids: &[&str]| ids.iter().find_map(|id| formatter.playbook()?.tag(id));
    // A counter has no value until its first event.
    let is_counter = declared(&COMPLAINT_TAGS).is_some_and(|tag| tag.is_accumulated || tag.derived.is_some());
    let complaints = tag(&COMPLAINT_TAGS).and_then(|(_, value)| value.as_f64()).or(is_counter.then_some(0.0));
    let topic = text(&["complaint_topic"]).map_or_else(|| "Unresolved".to_owned(), id_label);
    let figure = |label: &str, ids: &[&str], content: Option<(String, String)>| match content {
        Some((value, note)) => ui::figure(label, value, note),
        None if declared(ids).is_some() => ui::figure(label, "–", "Not known"),
        None => html! {},
    };
    html! {
        div.figures.caller {
            (figure("Plan", &PLAN_TAGS, plan.or(contract).map(|plan| (plan, plan_note))))
            (figure("Monthly spend", &SPEND_TAGS, spend))
            (figure("Contract end", &END_TAGS, end))
            @if let Some(count) = complaints.filter(|count| *count > 0.0) {
                (ui::figure("Open complaints", count, ui::change(&topic, Tone::Bad)))
            } @else { (figure("Open complaints", &COMPLAINT_TAGS, complaints.map(|_| ("None".to_owned(), String::new())))) }
        }
    }
}

/// The customer's products and orders.
pub(super) fn products_and_orders(context: &PageContext, customer: &CustomerAnswer) -> Html {
    let products = &customer.products;
    let orders = &customer.orders;
    let now = Time(context.formatter.now().timestamp().into());
    let (current, ended): (Vec<_>, Vec<_>) =
        customer.holdings.iter().partition(|holding| holding.end.is_none_or(|end| end > now));

    let body = html! {
        @if products.is_empty() && orders.is_empty() { p.quiet { "None." } }
        ul.plain {
            @for holding in &current { (holding_item(context, holding)) }
            @if customer.holdings.is_empty() {
                @for product in products { li { bdi { (context.formatter.offer(product)) } } }
            }
            @for order in orders {
                li {
                    (id_label(&order.order))
                    @if let Some(offer) = order.offer.as_deref() { " for " bdi { (context.formatter.offer(offer)) } }
                    ": " strong { (order_state(&order.state)) }
                    @if let Some(code) = &order.code { ", code " code { (code) } }
                    @if let Some(reason) = &order.reason { ", " bdi { (reason) } }
                    span.quiet { " · " (context.formatter.timestamp(order.ordered_at)) }
                }
            }
        }
        @if !ended.is_empty() {
            details {
                summary { "Earlier products (" (ended.len()) ")" }
                ul.plain { @for holding in ended { (holding_item(context, holding)) } }
            }
        }
    };
    ui::card("Products and orders", body)
}

fn holding_item(context: &PageContext, holding: &HoldingAnswer) -> Html {
    let date = |text: &Option<String>| {
        Some(text.as_ref()?.parse::<jiff::civil::Date>().ok()?.strftime("%-d %b %Y").to_string())
    };
    let period = match (date(&holding.start_date), date(&holding.end_date)) {
        (Some(start), Some(end)) => format!(" · {start} to {end}"),
        (Some(start), None) => format!(" · since {start}"),
        (None, Some(end)) => format!(" · until {end}"),
        (None, None) => String::new(),
    };
    html! { li { bdi { (context.formatter.offer(&holding.product)) } span.quiet { (period) } } }
}

fn order_state(state: &str) -> &str {
    match state {
        "waiting" => "being sent",
        "taken" => "placed",
        other => other,
    }
}
