//! The customer's current state: upcoming contacts, overrides, suppressions and frequency caps.

use super::actions::button;
use crate::formatting::{Formatter, capitalize, channel, humanize, id_label, pluralize};
use crate::page_context::PageContext;
use crate::ui;
use maud::{Html, html};
use node_api::code_labels::response_label;
use node_api::customer::{CustomerAnswer, RefusalAnswer};
use node_api::explanation::{CapAnswer, ExplanationAnswer};
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::base::timestamp::DAY_MS;
use playbook::contact_rules::{CalendarUnit, CapWindow};

/// Active journeys, queued and deferred messages, and the time when more offers become available.
pub(super) fn upcoming(
    context: &PageContext,
    customer: &CustomerAnswer,
    preview: Option<&ExplanationAnswer>,
) -> Html {
    let formatter = &context.formatter;
    let outbox = &customer.outbox;
    let journeys = &customer.journeys;
    let queued = &outbox.waiting;
    let deferred = &outbox.deferred;
    let next_free_at = preview.and_then(|preview| preview.decision.next_free_at);
    let body = html! {
        @if journeys.is_empty() && queued.is_empty() && deferred.is_empty() && next_free_at.is_none() {
            p.quiet { "Nothing is planned." }
        }
        ul.plain {
            @for journey in journeys {
                li.row {
                    span {
                        strong { (id_label(&journey.journey)) } " "
                        @if let Some(offer) = &journey.offer { "offers " bdi { (formatter.offer_title(offer, journey.title.as_deref())) } } @else { "is at “" (humanize(&journey.step)) "”" }
                        span.quiet {
                            @if let Some(at) = journey.next_at { " · continues " (formatter.relative_time(at)) ", " (formatter.timestamp(at)) }
                            @else { " · waits for an event" }
                        }
                    }
                    @if context.may(Right::Override) { (button(context, "leave_journey", "End journey", "small quiet", &[("journey", &*journey.journey)])) }
                }
            }
            @for message in queued {
                li { "A message waits, at the latest until " (formatter.timestamp(message.next_at)) }
            }
            @for message in deferred {
                li { (capitalize(&channel(&message.channel))) " message, deferred until " (formatter.timestamp(message.next_at)) }
            }
            @if let Some(at) = next_free_at { li { "More offers become available " (formatter.relative_time(at)) } }
        }
    };
    ui::card("Upcoming", body)
}

/// Pins, blocks, and the suppressions that follow from the customer's responses.
pub(super) fn overrides(context: &PageContext, customer: &CustomerAnswer) -> Html {
    let formatter = &context.formatter;
    let overrides = &customer.overrides;
    let refusals = &customer.refusals;
    if overrides.is_empty() && refusals.is_empty() {
        return html! {};
    }
    let body = html! {
        ul.plain {
            @for offer_override in overrides {
                li.row {
                    span {
                        bdi { (formatter.offer(&offer_override.offer)) } ": "
                        strong { (if offer_override.action == "pin" { "pinned" } else { "blocked" }) }
                        span.quiet { " until " (formatter.timestamp(offer_override.expires_at)) ", " bdi { (offer_override.reason) } " (" bdi { (offer_override.by) } ")" }
                    }
                    @if context.may(Right::Override) { (button(context, "release", "Remove", "small quiet", &[("offer", &*offer_override.offer)])) }
                }
            }
            @for suppression in refusals {
                li {
                    bdi { (describe_suppression(formatter, suppression)) } ": " strong { "suppressed" }
                    span.quiet {
                        @if suppression.until.is_some() { " until " (formatter.timestamp(suppression.until)) } @else { " for good" }
                        @match suppression.after.as_deref() {
                            Some("seen") => ", the customer saw it and did not react",
                            Some(after) => { ", the customer " (response_label(after)) },
                            None => {},
                        }
                    }
                }
            }
        }
    };
    ui::card("Pinned and suppressed", body)
}

fn describe_suppression(formatter: &Formatter, suppression: &RefusalAnswer) -> String {
    let id = humanize(&suppression.id);
    match &*suppression.scope {
        "offer" => formatter.offer_title(&suppression.id, suppression.title.as_deref()),
        "family" => format!("Everything like “{id}”"),
        "group" => format!("All of “{id}”"),
        "partner" => format!("Everything of the partner “{id}”"),
        _ => "Every offer".to_owned(),
    }
}

/// The frequency caps that the customer has begun to use.
pub(super) fn caps(formatter: &Formatter, customer: &CustomerAnswer) -> Html {
    let row = |cap: &CapAnswer| {
        let name = id_label(&cap.id);
        html! {
            li {
                div.row {
                    span { (name) }
                    span.quiet { (cap.used) " of " (cap.limit) " used" (window(formatter.playbook(), &cap.id)) }
                }
                (ui::progress(&name, f64::from(cap.used), f64::from(cap.limit)))
                @if let Some(at) = cap.next_free_at { span.quiet.small { "Next contact possible " (formatter.relative_time(at)) } }
            }
        }
    };
    let used = Vec::from_iter(customer.caps.iter().filter(|cap| cap.used > 0));
    html! { @if !used.is_empty() { (ui::card("Frequency caps", html! { ul.plain { @for cap in &used { (row(cap)) } } })) } }
}

/// Describes a cap's window, such as ` in 30 days`.
fn window(playbook: Option<&Playbook>, id: &str) -> String {
    let cap = playbook.and_then(|playbook| playbook.caps.iter().find(|cap| *cap.id == *id));
    match cap.map(|cap| cap.window) {
        Some(CapWindow::Rolling { length_ms }) if length_ms >= DAY_MS => {
            format!(" in {}", pluralize((length_ms / DAY_MS).unsigned_abs(), "day"))
        }
        Some(CapWindow::Calendar(CalendarUnit::Month)) => " this month".to_owned(),
        Some(CapWindow::Calendar(CalendarUnit::Week)) => " this week".to_owned(),
        Some(CapWindow::Calendar(CalendarUnit::Day)) => " today".to_owned(),
        _ => String::new(),
    }
}
