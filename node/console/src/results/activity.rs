//! Activity across all customers in a period: trends, and tables by day, offer, channel or outcome.

use super::period::day_name;
use super::{address, label, rate};
use crate::chart::{self, Point};
use crate::formatting::{capitalize, channel, format_decimal, format_number, percent};
use crate::page_context::Visit;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use jiff::ToSpan;
use jiff::civil::Date;
use maud::{Markup, html};
use node_api::report::{KpiAnswer, KpiOutcomeAnswer, KpisAnswer};

/// The days from `from` to `to` in buckets of `step` days: the first day of each, and its acceptances and impressions.
pub(super) fn buckets(days: &[KpiAnswer], [from, to]: [&str; 2], step: i32) -> Vec<(String, [u64; 2])> {
    let Ok(first) = from.parse::<Date>() else { return Vec::new() };
    let starts = first.series(step.days()).take_while(|start| start.to_string().as_str() <= to);
    let bucket = |start: Date| {
        let range = start.to_string()..start.saturating_add(step.days()).to_string();
        let within = days.iter().filter(|day| range.contains(&day.id));
        let sums =
            within.fold([0, 0], |[accepted, offered], day| [accepted + day.accepted, offered + day.offered]);
        (day_name(&range.start, "%-d %b"), sums)
    };
    starts.map(bucket).collect()
}

pub(super) fn trend(days: &[KpiAnswer], span: [&str; 2]) -> Markup {
    const TITLE: &str = "Accepted offers by day";
    let point =
        |(label, [accepted, _]): (String, [u64; 2])| Point { label, value: accepted as f64, interval: None };
    let points = Vec::from_iter(buckets(days, span, 1).into_iter().map(point));
    ui::card(TITLE, chart::columns(TITLE, &points, &format_number))
}

pub(super) fn offer_cell(visit: &Visit, offer: &KpiAnswer, query: &str) -> Cell {
    Cell::link(visit.formatter.offer(&offer.id), address("offer", &offer.id) + query)
}

/// The acceptance rate with its interval.
pub(super) fn rate_cell(one: &KpiAnswer) -> Cell {
    let share = one.acceptance_rate;
    match one.offered {
        0 => Cell::none(),
        _ => Cell::percent(share.rate).note(format!("{} to {}", percent(share.low), percent(share.high))),
    }
}

/// The figures of each row, behind the columns that name it.
pub(super) fn columns<'a>(table: Table<'a, KpiAnswer>, visit: &'a Visit) -> Table<'a, KpiAnswer> {
    table
        .column("Impressions", |one| Cell::count(one.offered))
        .column("Sent", |one| Cell::count(one.sent))
        .column("Clicked", |one| Cell::count(one.clicked))
        .column("Accepted", |one| Cell::count(one.accepted))
        .column("Declined", |one| Cell::count(one.rejected))
        .column("Acceptance rate", rate_cell)
        .column("Cost", |one| Cell::money(&visit.formatter, one.cost))
}

pub(super) fn by_day(visit: &Visit, days: &[KpiAnswer]) -> Markup {
    let table = Table::new("days", days)
        .title("By day")
        .column("Day", |day| Cell::markup(&day.id, html! { (day_name(&day.id, "%a %-d %b")) }))
        .column("Decisions", |day| Cell::count(day.decisions));
    columns(table, visit).column("Opt-outs", |day| Cell::count(day.opt_outs)).empty(nothing()).show(visit)
}

pub(super) fn by_channel(visit: &Visit, mut channels: Vec<KpiAnswer>) -> Markup {
    channels.retain(is_active);
    let name = |one: &KpiAnswer| Cell::text(capitalize(&channel(&one.id)));
    let table = Table::new("channels", &channels).title("By channel").column("Channel", name);
    columns(table, visit).empty(nothing()).show(visit)
}

/// False for the row of decisions without an offer.
pub(super) fn is_active(one: &KpiAnswer) -> bool {
    one.offered + one.sent + one.clicked + one.accepted + one.rejected > 0
}

pub(super) fn nothing() -> Markup {
    ui::empty("Nothing in this period", "Figures appear a few seconds after the first decision.", "")
}

/// The outcomes of all customers, the control group included. A survey has a score and no total.
pub(super) fn outcomes(visit: &Visit, total: &KpiAnswer) -> Markup {
    if total.outcomes.is_empty() {
        return html! {};
    }
    let is_survey = |one: &KpiOutcomeAnswer| matches!(one.unit.as_deref(), Some("nps" | "csat"));
    let number = |value: Option<f64>, places| {
        value.map_or_else(Cell::none, |value| Cell::number(value, format_decimal(value, places)))
    };
    let rows = Vec::from_iter(&total.outcomes);
    Table::new("outcomes", &rows)
        .title("Outcomes, with or without marketing")
        .column("Outcome", |(id, _)| Cell::text(label(id)))
        .column("Events", |(_, one)| Cell::count(one.events))
        .column("Total amount", |(_, one)| {
            number((!is_survey(one) && one.amount != 0.0).then_some(one.amount), 2)
        })
        .column("Worth", |(_, one)| Cell::money(&visit.formatter, one.worth))
        .column("Survey score", |(_, one)| number(is_survey(one).then_some(one.mean), 0))
        .show(visit)
}

pub(super) fn drifts(visit: &Visit, kpis: &KpisAnswer) -> Markup {
    let list = html! {
        strong { "Rates that changed in the last week" }
        ul.plain {
            @for one in &kpis.drifts {
                @let name = if one.by == "offer" { visit.formatter.offer(&one.id) } else { capitalize(&channel(&one.id)) };
                li {
                    bdi { (name) } ": " (label(&one.rate).to_lowercase()) " " (rate(one.now.rate)) ", after "
                    (rate(one.before.rate)) " in the four weeks before."
                }
            }
        }
    };
    html! { @if !kpis.drifts.is_empty() { (ui::notice(Tone::Warn, list)) } }
}
