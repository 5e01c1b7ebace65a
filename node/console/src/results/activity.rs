//! Activity across all customers in a period: trends, and tables by day, offer, channel or outcome.

use super::counted::{self, Figures};
use super::period::format_day;
use super::{rate, revenue};
use crate::chart::{self, Point};
use crate::formatting::{capitalize, channel, format_decimal, format_number, id_label, percent};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use jiff::ToSpan;
use jiff::civil::Date;
use maud::{Html, html};
use node_api::report::{KpiAnswer, KpiOutcomeAnswer, KpisAnswer};
use std::collections::BTreeMap;

/// The days from `from` to `to` in buckets of `step` days: the first day of each, and its sums of `counts`.
pub(super) fn buckets(
    days: &[KpiAnswer],
    [from, to]: [&str; 2],
    step: i32,
    counts: fn(&KpiAnswer) -> [u64; 2],
) -> Vec<(String, [u64; 2])> {
    let Ok(first) = from.parse::<Date>() else { return Vec::new() };
    let starts = first.series(step.days()).take_while(|start| start.to_string().as_str() <= to);
    let bucket = |start: Date| {
        let range = start.to_string()..start.saturating_add(step.days()).to_string();
        let in_range = days.iter().filter(|day| range.contains(&day.id));
        let sums = in_range.map(counts).fold([0, 0], |sums, day| [sums[0] + day[0], sums[1] + day[1]]);
        (format_day(&range.start, "%-d %b"), sums)
    };
    starts.map(bucket).collect()
}

/// Each day of the period.
pub(super) fn dates(kpis: &KpisAnswer) -> Vec<String> {
    dates_between([&kpis.from, &kpis.to])
}

fn dates_between([from, to]: [&str; 2]) -> Vec<String> {
    let dates = from.parse::<Date>().into_iter().flat_map(|first| first.series(1.day()));
    dates.map(|date| date.to_string()).take_while(|date| date.as_str() <= to).collect()
}

/// The revenue of each day, or without any the acceptances.
pub(super) fn trend(context: &PageContext, days: &[KpiAnswer], span: [&str; 2]) -> Html {
    let outcomes = revenue::outcomes(context);
    let has_revenue = days.iter().any(|day| revenue::total(&outcomes, day) != 0.0);
    let title = if has_revenue { "Revenue by day" } else { "Accepted by day" };
    let value =
        |day: &KpiAnswer| if has_revenue { revenue::total(&outcomes, day) } else { day.accepted as f64 };

    let points = dates_between(span).into_iter().map(|date| Point {
        label: format_day(&date, "%-d %b"),
        value: days.iter().find(|day| day.id == date).map_or(0.0, value),
        interval: None,
    });
    ui::card(title, chart::columns(title, &Vec::from_iter(points), &format_number))
}

/// The acceptance rate with its interval.
pub(super) fn rate_cell(row: &KpiAnswer) -> Cell {
    let share = row.acceptance_rate;
    match row.funnel.impressions {
        0 => Cell::none(),
        _ => Cell::percent(share.rate).note(format!("{} to {}", percent(share.low), percent(share.high))),
    }
}

/// Appends the KPI columns to a table that already has its identifying columns.
pub(super) fn columns<'a>(table: Table<'a, KpiAnswer>, context: &'a PageContext) -> Table<'a, KpiAnswer> {
    let table = table.column("Impressions", |row| Cell::count(row.funnel.impressions));
    counted::columns(table, context, |row| Some(Figures::from_kpis(row)), |_| false)
        .column("Declined", |row| Cell::count(row.rejected))
        .column("Acceptance rate", rate_cell)
        .optional_count("Orders", |row| row.orders)
        .optional_count("Failed orders", |row| row.failed_orders)
        .column("Reserved", |row| Cell::money(&context.formatter, Some(row.reserved)))
        .shown_if_any(|row| row.reserved > 0.0)
}

/// A row for each known day. The file also has the counts of the same day in `previous`.
pub(super) fn by_day(context: &PageContext, kpis: &KpisAnswer, previous: Option<&KpisAnswer>) -> Html {
    let row = |kpis: &KpisAnswer, date: String| {
        let counted = kpis.items.iter().find(|day| day.id == date).cloned();
        (!kpis.unknown_days.contains(&date))
            .then(|| counted.unwrap_or(KpiAnswer { id: date, ..KpiAnswer::default() }))
    };
    let days = Vec::from_iter(
        dates(kpis).into_iter().filter(|_| !kpis.items.is_empty()).filter_map(|date| row(kpis, date)),
    );
    let earlier = previous
        .into_iter()
        .flat_map(|previous| dates(previous).into_iter().map(move |date| row(previous, date)));
    let earlier = BTreeMap::from_iter(dates(kpis).into_iter().zip(earlier));
    let earlier_count = |day: &KpiAnswer, count: fn(&KpiAnswer) -> u64| {
        earlier.get(&day.id).and_then(Option::as_ref).map_or_else(Cell::none, |day| Cell::count(count(day)))
    };

    let table = Table::new("days", &days)
        .title("By day")
        .column("Day", |day| Cell::markup(&day.id, html! { (format_day(&day.id, "%a %-d %b")) }))
        .column("Decisions", |day| Cell::count(day.decisions));
    let mut table = columns(table, context).column("All opt-outs", |day| Cell::count(day.opt_outs));
    if previous.is_some() {
        table = table
            .export_column("Impressions, previous period", |day| {
                earlier_count(day, |day| day.funnel.impressions)
            })
            .export_column("Accepted, previous period", |day| earlier_count(day, |day| day.accepted));
    }
    table.with_total().empty(empty_state()).render(context)
}

pub(super) fn by_channel(context: &PageContext, mut channels: Vec<KpiAnswer>) -> Html {
    channels.retain(is_active);
    let name = |row: &KpiAnswer| Cell::text(capitalize(&channel(&row.id)));
    let table = Table::new("channels", &channels).title("By channel").column("Channel", name);
    columns(table, context).with_total().empty(empty_state()).render(context)
}

/// False for the row of decisions without an offer.
pub(super) fn is_active(row: &KpiAnswer) -> bool {
    let responses = row.clicked + row.accepted + row.rejected + row.unsubscribed;
    row.offered + row.funnel.impressions + row.sent + responses + row.orders + row.failed_orders > 0
        || row.cost.is_some_and(|cost| cost != 0.0)
        || row.reserved != 0.0
}

pub(super) fn empty_state() -> Html {
    ui::empty("Nothing in this period", "Figures appear a few seconds after the first decision.", "")
}

/// The outcomes of all customers, the control group included. A survey has a score and no total.
pub(super) fn outcomes(context: &PageContext, total: &KpiAnswer) -> Html {
    if total.outcomes.is_empty() {
        return html! {};
    }
    let is_survey = |outcome: &KpiOutcomeAnswer| matches!(outcome.unit.as_deref(), Some("nps" | "csat"));
    let number = |value: Option<f64>, places| {
        value.map_or_else(Cell::none, |value| Cell::number(value, format_decimal(value, places)))
    };
    let rows = Vec::from_iter(&total.outcomes);
    Table::new("outcomes", &rows)
        .title("Outcomes, with or without marketing")
        .column("Outcome", |(id, _)| Cell::text(id_label(id)))
        .column("Events", |(_, outcome)| Cell::count(outcome.events))
        .column("Total amount", |(_, outcome)| {
            number((!is_survey(outcome) && outcome.amount != 0.0).then_some(outcome.amount), 2)
        })
        .column("Worth", |(_, outcome)| Cell::money(&context.formatter, outcome.worth))
        .column("Survey score", |(_, outcome)| number(is_survey(outcome).then_some(outcome.mean), 0))
        .note("Each counts on the day of its event. One event can be several outcomes, so there is no total.")
        .render(context)
}

pub(super) fn drifts(context: &PageContext, kpis: &KpisAnswer) -> Html {
    let list = html! {
        strong { "Rates that changed in the last week" }
        ul.plain {
            @for drift in &kpis.drifts {
                @let name = if drift.by == "offer" { context.formatter.offer(&drift.id) } else { capitalize(&channel(&drift.id)) };
                li {
                    bdi { (name) } ": " (id_label(&drift.rate).to_lowercase()) " " (rate(drift.now.rate)) ", after "
                    (rate(drift.before.rate)) " in the four weeks before."
                }
            }
        }
    };
    html! { @if !kpis.drifts.is_empty() { (ui::notice(Tone::Warn, list)) } }
}
