//! Figures over time, by offer and by channel.

use crate::chart;
use crate::formatting::{channel, grouped, percent, plain, sentence};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::report::{KpiAnswer, KpisAnswer, ShareAnswer};
use node_api::url::encode;
use node_web::page_session::PAGES;

/// Rows that are shown.
const ROWS_MAX: usize = 25;

/// Everything together, in words, and a picture of the days.
pub(super) fn total(visit: &Visit, kpis: &KpisAnswer) -> Markup {
    let total = &kpis.total;
    let days = &kpis.items;
    let points = |count: fn(&KpiAnswer) -> u64| {
        Vec::from_iter(days.iter().map(|day| (short_day(&day.id), count(day) as f64)))
    };
    html! {
        section.card {
            div.figures {
                (figure(total.decisions, "questions answered"))
                (figure(total.sent, "messages sent"))
                (figure(total.accepted, "times yes"))
                (figure(total.rejected, "times no"))
            }
            p { "Of 100 offers, " strong { (of_hundred(&total.acceptance_rate)) } " were accepted." (sure(&total.acceptance_rate)) }
            div.charts {
                div { h3 { "Messages sent by day" } (chart::days(&points(|day| day.sent), "Messages sent by day; the table below says the same")) }
                div { h3 { "Offers accepted by day" } (chart::days(&points(|day| day.accepted), "Offers accepted by day; the table below says the same")) }
            }
            details {
                summary { "The same as a table" }
                div.scroll tabindex="0" role="region" aria-label="Figures by day" {
                    table {
                        thead { tr { th { "Day" } th.number { "Questions" } th.number { "Sent" } th.number { "Yes" } th.number { "No" } } }
                        tbody { @for day in days { tr { td { (short_day(&day.id)) } (numbers(&[day.decisions, day.sent, day.accepted, day.rejected])) } } }
                    }
                }
            }
            @if !total.outcomes.is_empty() {
                p.quiet {
                    "In the same days: "
                    @for (at, (name, outcome)) in total.outcomes.iter().enumerate() {
                        @if at > 0 { ", " } (plain(name)) " " (grouped(outcome.events))
                        @if outcome.amount != 0.0 && name == "purchase" { " (" (visit.teller.money(outcome.amount)) ")" }
                    }
                    "."
                }
            }
        }
    }
}

fn figure(number: u64, what: &str) -> Markup {
    html! { div { strong { (grouped(number)) } span { (what) } } }
}

fn numbers(counts: &[u64]) -> Markup {
    html! { @for count in counts { td.number { (grouped(*count)) } } }
}

fn of_hundred(rate: &ShareAnswer) -> String {
    crate::formatting::decimals(rate.rate * 100.0, 1)
}

/// How sure a rate is.
pub(super) fn sure(rate: &ShareAnswer) -> Markup {
    html! { span.quiet { " It may as well be " (percent(rate.low)) " to " (percent(rate.high)) ": 95 of 100 such ranges hold the truth." } }
}

/// `31 Jan` of `2026-01-31`
fn short_day(day: &str) -> String {
    day.parse::<jiff::civil::Date>()
        .map_or_else(|_| day.to_owned(), |date| date.strftime("%-d %b").to_string())
}

/// Rates that left what they were.
pub(super) fn drifts(visit: &Visit, kpis: &KpisAnswer) -> Markup {
    html! {
        div.notice.warn {
            strong { "Changed in the last week" }
            ul.plain {
                @for one in &kpis.drifts {
                    @let rate = if one.rate == "click_rate" { "followed" } else { "accepted" };
                    li {
                        bdi { (named(visit, &one.by, &one.id)) } " is " (rate) " by " strong { (percent(one.now.rate)) }
                        ", in the four weeks before by " (percent(one.before.rate)) "."
                    }
                }
            }
        }
    }
}

fn named(visit: &Visit, by: &str, id: &str) -> String {
    if by == "channel" { sentence(&channel(id)) } else { visit.teller.offer(id) }
}

/// The offers that were made most.
pub(super) fn offers(visit: &Visit, kpis: &KpisAnswer) -> Markup {
    // The row of decisions without an offer has no page.
    let is_offer = |one: &&KpiAnswer| one.id != "none" || one.offered + one.accepted + one.rejected > 0;
    let mut offers: Vec<&KpiAnswer> = kpis.items.iter().filter(is_offer).collect();
    offers.sort_by_key(|one| std::cmp::Reverse(one.offered));
    html! {
        section.card {
            h2 { "Offers" }
            @if offers.is_empty() { p.quiet { "Nothing was offered in these days." } } @else {
                div.scroll tabindex="0" role="region" aria-label="Offers" {
                    table {
                        thead { tr { th { "Offer" } th.number { "Made" } th.number { "Yes" } th.number { "No" } th.number { "Accepted" } } }
                        tbody {
                            @for one in offers.iter().take(ROWS_MAX) {
                                tr {
                                    td { a href={ (PAGES) "/results/offer/" (encode(&one.id)) } { bdi { (named(visit, "offer", &one.id)) } } }
                                    (numbers(&[one.offered, one.accepted, one.rejected]))
                                    td.number { (range(&one.acceptance_rate)) }
                                }
                            }
                        }
                    }
                }
                @if offers.len() > ROWS_MAX { p.quiet { "and " (offers.len() - ROWS_MAX) " that were made less often" } }
            }
        }
    }
}

/// `4.8 % (3.7 to 6.3)`
fn range(rate: &ShareAnswer) -> Markup {
    html! { (percent(rate.rate)) div.quiet { (percent(rate.low)) " to " (percent(rate.high)) } }
}

/// Each channel.
pub(super) fn channels(kpis: &KpisAnswer) -> Markup {
    let told = "Accepted offers by channel, with their range";
    let interval = |one: &KpiAnswer| {
        let ShareAnswer { rate, low, high } = one.acceptance_rate;
        chart::Interval { name: sentence(&channel(&one.id)), rate, low, high }
    };
    let items = kpis.items.iter().filter(|one| one.offered > 0);
    let all: Vec<chart::Interval> = items.map(interval).collect();
    html! {
        section.card {
            h2 { "Where offers are accepted" }
            @if all.is_empty() { p.quiet { "Nothing was offered in these days." } } @else {
                (chart::intervals(&all, told))
                ul.unseen { @for one in &all { li { (one.name) ": " (percent(one.rate)) ", " (percent(one.low)) " to " (percent(one.high)) } } }
                p.quiet { "The dot is the share that was accepted. The line is where it may lie: the longer, the less is known." }
            }
        }
    }
}
