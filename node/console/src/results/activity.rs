//! Activity across all customers in a period: trends, and tables by day, offer, channel or outcome.

use super::counted::{self, Figures};
use super::period::format_day;
use super::{rate, report_path, revenue};
use crate::chart::{self, Point};
use crate::formatting::{capitalize, channel, format_decimal, format_number, id_label, percent};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use jiff::ToSpan;
use jiff::civil::Date;
use maud::{Html, html};
use node_api::report::{KpiAnswer, KpiOutcomeAnswer, KpisAnswer};
use playbook::base::origin::Programme;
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

/// The revenue of each day from `from` to `to`, or without any the acceptances.
pub(super) fn trend(context: &PageContext, days: &[KpiAnswer], [from, to]: [&str; 2]) -> Html {
    let outcomes = revenue::outcomes(context);
    let has_revenue = days.iter().any(|day| revenue::total(&outcomes, day) != 0.0);
    let title = if has_revenue { "Revenue by day" } else { "Accepted by day" };
    let value =
        |day: &KpiAnswer| if has_revenue { revenue::total(&outcomes, day) } else { day.accepted as f64 };

    let dates = from.parse::<Date>().into_iter().flat_map(|first| first.series(1.day()));
    let points =
        dates.map(|date| date.to_string()).take_while(|date| date.as_str() <= to).map(|date| Point {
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

pub(super) fn by_day(context: &PageContext, days: &[KpiAnswer]) -> Html {
    let table = Table::new("days", days)
        .title("By day")
        .column("Day", |day| Cell::markup(&day.id, html! { (format_day(&day.id, "%a %-d %b")) }))
        .column("Decisions", |day| Cell::count(day.decisions));
    columns(table, context)
        .column("All opt-outs", |day| Cell::count(day.opt_outs))
        .empty(empty_state())
        .render(context)
}

pub(super) fn by_channel(context: &PageContext, mut channels: Vec<KpiAnswer>) -> Html {
    channels.retain(is_active);
    let name = |row: &KpiAnswer| Cell::text(capitalize(&channel(&row.id)));
    let table = Table::new("channels", &channels).title("By channel").column("Channel", name);
    columns(table, context).empty(empty_state()).render(context)
}

/// Sums the figures by origin into one row for each journey and campaign. Empty if there is none.
pub(super) fn by_programme(context: &PageContext, origins: &[KpiAnswer]) -> Html {
    let mut sums = BTreeMap::<(&str, &str), Figures>::new();
    for row in origins.iter().filter(|row| is_active(row)) {
        let key = match Programme::from_origin_key(&row.id) {
            Some(Programme::Journey(id)) => ("journey", id),
            Some(Programme::Campaign(run)) => ("campaign", run),
            None => ("", ""),
        };
        let sum = sums.entry(key).or_default();
        *sum = sum.plus(Figures::from_kpis(row));
    }
    if sums.keys().all(|(kind, _)| kind.is_empty()) {
        return html! {};
    }

    let rows = Vec::from_iter(sums);
    let table =
        Table::new("programmes", &rows).title("By programme").column("Programme", |((kind, id), _)| {
            match *kind {
                "" => Cell::text("Offers outside journeys and campaigns"),
                _ => Cell::link(id_label(id), report_path(kind, id)).note(capitalize(kind)),
            }
        });
    counted::columns(table, context, |(_, figures)| Some(*figures), |_| false).render(context)
}

/// False for the row of decisions without an offer.
fn is_active(row: &KpiAnswer) -> bool {
    row.offered + row.sent + row.clicked + row.accepted + row.rejected + row.unsubscribed > 0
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
