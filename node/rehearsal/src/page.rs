//! The report as one HTML file with the console's styles and charts. It loads nothing, and names no customer.

use crate::report::{Details, Estimate, Measure, Rehearsal};
use crate::tables::{MAIN_MEASURES, Table};
use maud::{Html, html};
use node_console::standalone::{
    Annotation, Header, Point, Tone, annotated_columns, card, document, figure, format_decimal, notice,
    with_code_spans,
};
use std::collections::BTreeMap;

/// Besides the main ones, unless they are zero.
const CHARTED: [Measure; 2] = [Measure::WithheldTexts, Measure::RefusedRewards];

pub fn render(report: &Rehearsal) -> String {
    let others = CHARTED.into_iter().filter(|measure| !report.total[measure].whole.is_zero());
    let charted = Vec::from_iter(MAIN_MEASURES.into_iter().chain(others));
    let body = html! {
        (Header::new("Rehearsal").description(report.describe_sample()))
        (notice(Tone::Info, report.notice))
        @for warning in &report.warnings { (notice(Tone::Warn, with_code_spans(warning))) }
        div.figures { @for measure in MAIN_MEASURES { (key_figure(report, measure)) } }
        @for (details, title_end) in report.all_details() { (unreached(details, title_end)) }

        h2 { "By day" }
        @if report.against.is_some() { p.note { "The dark lines show the other playbook." } }
        div.halves { @for measure in &charted { (daily_chart(report, *measure)) } }
        (budget_ends(&report.details))
        @for (details, title_end) in report.all_details() { @if let Some(budgets) = details.budget_table(title_end) { (table(&budgets)) } }

        h2 { "Programmes" }
        @for figures in report.figure_tables() { (table(&figures)) }

        @if let Some(stages) = report.details.stage_table("") {
            h2 { "Stages" }
            div.halves { (stage_charts(report)) }
            (table(&stages))
        }
        div.halves {
            @for (title, lines) in [("Assumed", &report.assumed), ("Left out", &report.left_out)] {
                (card(title, html! { ul { @for line in lines { li { (with_code_spans(line)) } } } }))
            }
        }
    };
    document("Rehearsal", &body)
}

fn key_figure(report: &Rehearsal, measure: Measure) -> Html {
    let whole = &report.total[&measure].whole;
    let Estimate { value, low, high, .. } = whole.estimate;
    let note = html! {
        @if low < high { div { (report.format(measure, low)) " to " (report.format(measure, high)) } }
        @if let Some(against) = whole.against { div { "The other playbook: " (report.format(measure, against.value)) } }
    };
    figure(&report.label(measure), report.format(measure, value), note)
}

fn unreached(details: &Details, title_end: &str) -> Html {
    let list = html! {
        @for journey in &details.unreached {
            p { strong { (journey.journey) } ": " (with_code_spans(&journey.reason)) }
            ul.note { @for condition in journey.describe_conditions() { li { (with_code_spans(&condition)) } } }
        }
    };
    html! { @if !details.unreached.is_empty() { (card(&format!("Reached nobody{title_end}"), list)) } }
}

fn daily_chart(report: &Rehearsal, measure: Measure) -> Html {
    let ends = end_days(&report.details);
    let days = &report.details.days;
    let annotations = Vec::from_iter(days.iter().enumerate().map(|(ix, day)| Annotation {
        previous: report.against.as_ref().map(|other| other.days[ix].totals[&measure]),
        mark: ends.iter().position(|(end, _)| *end == day.day).map(|position| position + 1),
        is_unknown: false,
    }));
    chart(&report.label(measure), days.iter().map(|day| (&day.day, day.totals[&measure])), &annotations)
}

/// The notes of the charts' marks.
fn budget_ends(details: &Details) -> Html {
    html! { ol.note { @for (day, budgets) in end_days(details) { li { (day) ": " (budgets.join(", ")) " first fell short" } } } }
}

/// The first day on which each budget ends, in order.
fn end_days(details: &Details) -> Vec<(&str, Vec<&str>)> {
    let mut days = BTreeMap::<&str, Vec<&str>>::new();
    for periods in details.budgets.chunk_by(|left, right| left.id == right.id) {
        if let Some(day) = periods.iter().find_map(|budget| budget.ends_on.as_deref()) {
            days.entry(day).or_default().push(&periods[0].id);
        }
    }
    days.into_iter().collect()
}

fn stage_charts(report: &Rehearsal) -> Html {
    let days = &report.details.stages;
    let other_days = report.against.as_ref().map_or(&[][..], |other| &other.stages);
    html! {
        @for stage in days.iter().take(1).flat_map(|day| day.customers.keys()) {
            @let annotations = Vec::from_iter(days.iter().map(|day| {
                let other = other_days.iter().find(|other| other.day == day.day);
                Annotation { previous: other.and_then(|other| other.customers.get(stage).copied()), ..Annotation::default() }
            }));
            (chart(stage, days.iter().map(|day| (&day.day, day.customers[stage])), &annotations))
        }
    }
}

fn chart<'a>(title: &str, days: impl Iterator<Item = (&'a String, f64)>, annotations: &[Annotation]) -> Html {
    // The year is in the page's heading.
    let label = |day: &str| day.split_once('-').map_or(day, |(_, rest)| rest).to_owned();
    let points = Vec::from_iter(days.map(|(day, value)| Point { label: label(day), value, interval: None }));
    card(
        title,
        annotated_columns(title, &points, annotations, "The other playbook", &|value| {
            format_decimal(value, 0)
        }),
    )
}

fn table(table: &Table) -> Html {
    html! {
        section.card.table.unsorted {
            div.table-bar { h2 { (table.title) } }
            div.scroll tabindex="0" role="group" aria-label=(table.title) {
                table {
                    thead { tr { @for (column, title) in table.header.iter().enumerate() {
                        th.number[column > 0] scope="col" { span.unseen[column == 0] { (title) } }
                    } } }
                    tbody { @for row in &table.rows {
                        tr.part[row.is_part] { @for (column, cell) in row.cells.iter().enumerate() {
                            td.number[column > 0].blank[cell.is_empty()] data-label=(table.header[column]) { (cell) }
                        } }
                    } }
                }
            }
        }
    }
}
