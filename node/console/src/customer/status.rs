//! What applies to the customer now: what is scheduled, overrides, suppressions and frequency caps.

use super::actions::button;
use crate::formatting::{Formatter, channel, many, plain, sentence};
use crate::ui;
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::code_labels::response_label;
use node_api::customer::{CustomerAnswer, RefusalAnswer};
use node_api::explanation::{CapAnswer, ExplanationAnswer};
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::base::timestamp::DAY_MS;
use playbook::contact_rules::{CalendarUnit, CapWindow};

/// Journeys, messages that wait, and what becomes possible.
pub(super) fn next(visit: &Visit, customer: &CustomerAnswer, look: Option<&ExplanationAnswer>) -> Markup {
    let (formatter, outbox) = (&visit.formatter, &customer.outbox);
    let journeys = &customer.journeys;
    let (waits, asks) = (&outbox.waiting, &outbox.deferred);
    let free = look.and_then(|look| look.decision.next_free_at);
    html! {
        section.card {
            h2 { "Upcoming" }
            @if journeys.is_empty() && waits.is_empty() && asks.is_empty() && free.is_none() {
                p.quiet { "Nothing is planned." }
            }
            ul.plain {
                @for one in journeys {
                    li {
                        strong { (sentence(&plain(&one.journey))) } " "
                        @if let Some(offer) = &one.offer { "offers " bdi { (formatter.titled(offer, one.title.as_deref())) } } @else { "is at “" (plain(&one.step)) "”" }
                        span.quiet {
                            @if let Some(at) = one.next_at { " · continues " (formatter.distance(at)) ", " (formatter.moment(at)) }
                            @else { " · waits for an event" }
                        }
                    }
                }
                @for one in waits {
                    li { "A message waits, next try " (formatter.moment(one.next_at)) }
                }
                @for one in asks {
                    li { (sentence(&channel(&one.channel))) " message, deferred until " (formatter.moment(one.next_at)) }
                }
                @if let Some(at) = free { li { "More offers become available " (formatter.distance(at)) } }
            }
        }
    }
}

/// Pins and blocks, and what is suppressed after the customer's responses.
pub(super) fn overrides(visit: &Visit, customer: &CustomerAnswer) -> Markup {
    let (formatter, overrides, refusals) = (&visit.formatter, &customer.overrides, &customer.refusals);
    if overrides.is_empty() && refusals.is_empty() {
        return html! {};
    }
    html! {
        section.card {
            h2 { "Pinned and suppressed" }
            ul.plain {
                @for one in overrides {
                    li.row {
                        span {
                            bdi { (formatter.offer(&one.offer)) } ": "
                            strong { (if one.action == "pin" { "pinned" } else { "blocked" }) }
                            span.quiet { " until " (formatter.moment(one.expires_at)) ", " bdi { (one.reason) } " (" bdi { (one.by) } ")" }
                        }
                        @if visit.may(Right::Override) { (button(visit, "release", "Remove", "small quiet", &[("offer", &*one.offer)])) }
                    }
                }
                @for one in refusals {
                    li {
                        bdi { (suppressed(formatter, one)) } ": " strong { "suppressed" }
                        span.quiet {
                            @if one.until.is_some() { " until " (formatter.moment(one.until)) } @else { " for good" }
                            @if let Some(after) = &one.after { ", the customer " (response_label(after)) }
                        }
                    }
                }
            }
        }
    }
}

fn suppressed(formatter: &Formatter, one: &RefusalAnswer) -> String {
    let id = plain(&one.id);
    match &*one.scope {
        "offer" => formatter.titled(&one.id, one.title.as_deref()),
        "family" => format!("Everything like “{id}”"),
        "group" => format!("All of “{id}”"),
        "partner" => format!("Everything of the partner “{id}”"),
        _ => "Every offer".to_owned(),
    }
}

/// How much of each frequency cap is used.
pub(super) fn caps(formatter: &Formatter, customer: &CustomerAnswer) -> Markup {
    let row = |cap: &CapAnswer| {
        let name = sentence(&plain(&cap.id));
        html! {
            li {
                div.row {
                    span { (name) }
                    span.quiet { (cap.used) " of " (cap.limit) " used" (window(formatter.playbook(), &cap.id)) }
                }
                (ui::progress(&name, f64::from(cap.used), f64::from(cap.limit)))
                @if let Some(at) = cap.next_free_at { span.quiet.small { "Next contact possible " (formatter.distance(at)) } }
            }
        }
    };
    let body = html! {
        @if customer.caps.is_empty() { p.quiet { "No cap applies to this customer." } }
        ul.plain { @for cap in &customer.caps { (row(cap)) } }
    };
    ui::card("Frequency caps", body)
}

/// ` in 30 days`, as the playbook has it.
fn window(playbook: Option<&Playbook>, id: &str) -> String {
    let cap = playbook.and_then(|playbook| playbook.caps.iter().find(|cap| *cap.id == *id));
    match cap.map(|cap| cap.window) {
        Some(CapWindow::Rolling { length_ms }) if length_ms >= DAY_MS => {
            format!(" in {}", many((length_ms / DAY_MS).unsigned_abs(), "day"))
        }
        Some(CapWindow::Calendar(CalendarUnit::Month)) => " this month".to_owned(),
        Some(CapWindow::Calendar(CalendarUnit::Week)) => " this week".to_owned(),
        Some(CapWindow::Calendar(CalendarUnit::Day)) => " today".to_owned(),
        _ => String::new(),
    }
}
