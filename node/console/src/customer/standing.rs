//! What holds for the customer now: what comes next, what they consented to, what was decided by hand, and how often they may be
//! contacted.

use super::answering::offer_button;
use crate::formatting::{Formatter, channel, many, plain, sentence};
use crate::visit::Visit;
use actors::playbook::Playbook;
use actors::playbook::contact_rules::{CalendarUnit, CapWindow};
use maud::{Markup, html};
use node_api::consent::ConsentWord;
use node_api::customer::{CustomerAnswer, RefusalAnswer};
use node_api::explanation::ExplanationAnswer;
use node_api::plain_words::answer;
use node_web::access::rights::Right;

const DAY_MS: i64 = 86_400_000;

/// Journeys, messages that wait, and what becomes possible.
pub(super) fn next(visit: &Visit, customer: &CustomerAnswer, look: Option<&ExplanationAnswer>) -> Markup {
    let (teller, outbox) = (&visit.teller, &customer.outbox);
    let journeys = &customer.journeys;
    let (waits, asks) = (&outbox.waiting, &outbox.deferred);
    let free = look.and_then(|look| look.decision.next_free_at);
    html! {
        section.card {
            h2 { "What comes next" }
            @if journeys.is_empty() && waits.is_empty() && asks.is_empty() && free.is_none() {
                p.quiet { "Nothing is planned." }
            }
            ul.plain {
                @for one in journeys {
                    li {
                        strong { (sentence(&plain(&one.journey))) } " "
                        @if let Some(offer) = &one.offer { "offers " bdi { (teller.titled(offer, one.title.as_deref())) } } @else { "is at “" (plain(&one.step)) "”" }
                        span.quiet {
                            @if let Some(at) = one.next_at { " · goes on " (teller.distance(at)) ", " (teller.moment(at)) }
                            @else { " · goes on when something happens" }
                        }
                    }
                }
                @for one in waits {
                    li { "A message waits, next try " (teller.moment(one.next_at)) }
                }
                @for one in asks {
                    li { (sentence(&channel(&one.channel))) " is asked for an offer " (teller.moment(one.next_at)) }
                }
                @if let Some(at) = free { li { "More offers become possible " (teller.distance(at)) } }
            }
        }
    }
}

/// What the customer agreed to, and the way to change it.
pub(super) fn consents(visit: &Visit, customer: &CustomerAnswer) -> Markup {
    let consents = &customer.consents;
    let is_open = |purpose: &str| {
        !consents.iter().any(|one| {
            *one.purpose == *purpose && *one.channel == *"any" && one.state != ConsentWord::Unknown
        })
    };
    let bases =
        visit.core.node.playbook().map(|active| active.playbook.default_bases.clone()).unwrap_or_default();
    let all = consents.iter().find(|one| *one.purpose == *"marketing" && *one.channel == *"any");
    html! {
        section.card {
            h2 { "What the customer agreed to" }
            @if consents.is_empty() && bases.0.is_empty() { p.quiet { "Nothing yet. Only service messages may be sent." } }
            ul.plain {
                @for (purpose, ground) in bases.0.iter().filter(|(purpose, _)| is_open(purpose)) {
                    li.row {
                        span { (sentence(&plain(purpose))) ": " strong { "yes" } span.quiet { " by default (" (plain(ground.word())) ")" } }
                        (change(visit, purpose, "any", ConsentWord::Granted))
                    }
                }
                @for one in consents {
                    li.row {
                        span {
                            (sentence(&plain(&one.purpose))) @if *one.channel != *"any" { " by " (channel(&one.channel)) } ": "
                            strong { (state(one.state)) }
                            span.quiet { " since " (visit.teller.moment(one.at)) }
                        }
                        (change(visit, &one.purpose, &one.channel, one.state))
                    }
                }
            }
            @if all.is_none() && bases.of("marketing").is_none() { (change(visit, "marketing", "any", ConsentWord::Unknown)) }
        }
    }
}

fn state(state: ConsentWord) -> &'static str {
    match state {
        ConsentWord::Granted => "yes",
        ConsentWord::Denied | ConsentWord::Withdrawn => "no",
        ConsentWord::Unknown => "not asked",
    }
}

fn change(visit: &Visit, purpose: &str, by: &str, state: ConsentWord) -> Markup {
    if !visit.may(Right::Consents) {
        return html! {};
    }
    let (what, label) = match state {
        ConsentWord::Granted => ("withdrawn", format!("Stop {}", plain(purpose))),
        _ => ("granted", format!("Agrees to {}", plain(purpose))),
    };
    html! {
        form method="post" action=(visit.request.path()) {
            (visit.form_fields())
            input type="hidden" name="purpose" value=(purpose);
            input type="hidden" name="channel" value=(by);
            button.quiet name="do" value=(what) { (label) }
        }
    }
}

/// What people decided for this customer, and what rests after the customer's answers.
pub(super) fn by_hand(visit: &Visit, customer: &CustomerAnswer) -> Markup {
    let (teller, overrides, refusals) = (&visit.teller, &customer.overrides, &customer.refusals);
    if overrides.is_empty() && refusals.is_empty() {
        return html! {};
    }
    html! {
        section.card {
            h2 { "What is not offered, or offered first" }
            ul.plain {
                @for one in overrides {
                    li.row {
                        span {
                            bdi { (teller.offer(&one.offer)) } ": "
                            strong { (if one.action == "pin" { "first" } else { "kept away" }) }
                            span.quiet { " until " (teller.moment(one.expires_at)) ", " bdi { (one.reason) } " (" bdi { (one.by) } ")" }
                        }
                        @if visit.may(Right::Override) { (offer_button(visit, &one.offer, "release", "End this", "quiet")) }
                    }
                }
                @for one in refusals {
                    li {
                        bdi { (rests(teller, one)) } ": " strong { "rests" }
                        span.quiet {
                            @if one.until.is_some() { " until " (teller.moment(one.until)) } @else { " for good" }
                            @if let Some(after) = &one.after { ", the customer " (answer(after)) }
                        }
                    }
                }
            }
        }
    }
}

fn rests(teller: &Formatter, one: &RefusalAnswer) -> String {
    let id = plain(&one.id);
    match &*one.scope {
        "offer" => teller.titled(&one.id, one.title.as_deref()),
        "family" => format!("Everything like “{id}”"),
        "group" => format!("All of “{id}”"),
        "partner" => format!("Everything of the partner “{id}”"),
        _ => "Every offer".to_owned(),
    }
}

/// How often the customer may still be contacted.
pub(super) fn caps(teller: &Formatter, customer: &CustomerAnswer) -> Markup {
    let caps = &customer.caps;
    html! {
        section.card {
            h2 { "Contacts that are left" }
            @if caps.is_empty() { p.quiet { "No rule limits how often this customer is contacted." } }
            ul.plain.caps {
                @for cap in caps {
                    @let (used, limit) = (cap.used, cap.limit);
                    li {
                        span { (sentence(&plain(&cap.id))) span.quiet { (window(teller.playbook(), &cap.id)) } }
                        meter min="0" max=(limit) value=(used) high=(limit.saturating_sub(1)) aria-label={ (used) " of " (limit) " used" } {}
                        span { (used) " of " (limit) }
                        @if let Some(at) = cap.next_free_at { span.quiet { "free " (teller.distance(at)) } }
                    }
                }
            }
        }
    }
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
