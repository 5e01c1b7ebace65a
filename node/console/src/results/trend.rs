//! An item's results by day beside the previous period, with the changes that concern it, its channels and agents' reasons.

use super::period::{Period, RECENT, format_day, format_day_range};
use super::{activity, load_kpis_of, load_previous, relative_change, why};
use crate::chart::{self, Annotation, Point};
use crate::formatting::{capitalize, channel, format_count, format_number, id_label, pluralize};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table, collapsible};
use crate::ui::{self, Tone};
use jiff::ToSpan;
use jiff::civil::Date;
use maud::{Html, html};
use node_api::report::{ChangeAnswer, KpiAnswer, KpisAnswer};
use node_web::access::rights::Right;

type Metric = (&'static str, fn(&KpiAnswer) -> u64);

const ACCEPTED: Metric = ("Accepted", |row| row.accepted);
const IMPRESSIONS: Metric = ("Impressions", |row| row.funnel.impressions);
const SENT: Metric = ("Sent", |row| row.sent);

/// The section for the period in the page's query. `kind` is `offer`, `journey` or `campaign`. Empty if nothing was counted.
pub async fn section(context: &PageContext, kind: &str, id: &str) -> Html {
    if !context.may(Right::Report) {
        return html! {};
    }
    let item = format!("{kind}:{id}");
    let period = Period::from_query(context, RECENT);
    let days = match load_kpis_of(context, Some(&item), &period, "day").await {
        Ok(days) => days,
        // A private audience has no figures by day, and the period's picker reports bad dates.
        Err(error) if error.status.is_client_error() => return html! {},
        Err(error) => return error_notice("The figures by day", &error),
    };
    let previous = load_previous(context, Some(&item), &period, &days).await;
    let channels = load_kpis_of(context, Some(&item), &period, "channel")
        .await
        .map(|kpis| kpis.items)
        .unwrap_or_default();

    let has_any = |(_, count): &Metric| previous.iter().chain([&days]).any(|kpis| count(&kpis.total) > 0);
    let reach = [IMPRESSIONS, SENT].into_iter().find(has_any);
    let metrics = Vec::from_iter(Some(ACCEPTED).filter(has_any).into_iter().chain(reach));
    if metrics.is_empty() && days.unknown_days.is_empty() {
        return html! {};
    }

    let action = html! { @if kind == "offer" { (why::button(context, id, [&days.from, &days.to])) } };
    let body = html! {
        @if let Some(previous) = &previous { (comparison(&days, previous)) }
        div.halves { @for metric in &metrics { div { (chart(*metric, &days, previous.as_ref())) } } }
        p.quiet.small {
            "The dashes are the days of the previous period."
            @if !days.unknown_days.is_empty() { " Grey days had too many offers to keep this one's counts." }
        }
        @if !days.changes.is_empty() {
            ul.plain { @for change in &days.changes { li { (ui::change(&mark(&days, &change.day).unwrap_or(1).to_string(), Tone::Neutral)) " " (describe(change)) } } }
        }
    };
    html! {
        (ui::card_with("Results by day", action, body))
        (collapsible(context, &["days"], "The days as a table", &activity::by_day(context, &days.items)))
        @if !channels.is_empty() { (funnels(context, &channels)) }
        (dismissals(&days))
    }
}

/// The main counts of a period against those of the previous one.
pub(super) fn comparison(kpis: &KpisAnswer, previous: &KpisAnswer) -> Html {
    let is_known = kpis.unknown_days.is_empty() && previous.unknown_days.is_empty();
    let changes = Vec::from_iter([ACCEPTED, IMPRESSIONS, SENT].into_iter().filter_map(|(label, count)| {
        let [now, before] = [kpis, previous].map(|kpis| count(&kpis.total));
        let change = relative_change(now as f64, before as f64)?;
        Some(format!(
            "{} {change} ({} after {})",
            label.to_lowercase(),
            format_count(now),
            format_count(before)
        ))
    }));

    html! {
        @if is_known && !changes.is_empty() {
            p { "Compared with " (format_day_range(&previous.from, &previous.to)) ": " (changes.join(", ")) "." }
        }
    }
}

fn dates(kpis: &KpisAnswer) -> Vec<String> {
    let dates = kpis.from.parse::<Date>().into_iter().flat_map(|first| first.series(1.day()));
    dates.map(|date| date.to_string()).take_while(|date| *date <= kpis.to).collect()
}

fn chart((label, count): Metric, days: &KpisAnswer, previous: Option<&KpisAnswer>) -> Html {
    let value = |kpis: &KpisAnswer, date: &String| {
        let row = kpis.items.iter().find(|row| row.id == *date);
        (!kpis.unknown_days.contains(date)).then(|| row.map_or(0, count) as f64)
    };
    let earlier = Vec::from_iter(
        previous.into_iter().flat_map(|kpis| dates(kpis).into_iter().map(move |date| value(kpis, &date))),
    );

    let column = |(index, date): (usize, String)| {
        let value = value(days, &date);
        let previous = earlier.get(index).copied().flatten().filter(|value| *value > 0.0);
        let point = Point { label: format_day(&date, "%-d %b"), value: value.unwrap_or(0.0), interval: None };
        (point, Annotation { previous, mark: mark(days, &date), is_unknown: value.is_none() })
    };
    let (points, annotations): (Vec<_>, Vec<_>) = dates(days).into_iter().enumerate().map(column).unzip();
    html! { h3 { (label) } (chart::annotated_columns(&format!("{label} by day"), &points, &annotations, "Previous period", &format_number)) }
}

/// The days with changes are numbered from 1. A pause that began earlier is marked on the first day.
fn mark(days: &KpisAnswer, date: &String) -> Option<usize> {
    let mut marked = Vec::from_iter(days.changes.iter().map(|change| (&change.day).max(&days.from)));
    marked.dedup();
    Some(marked.iter().position(|day| *day == date)? + 1)
}

fn describe(change: &ChangeAnswer) -> Html {
    let day = |day: &str| format_day(day, "%-d %b");
    html! {
        (day(&change.day)) ": " (if change.kind == "pause" { "paused" } else { "published" })
        @if let Some(by) = &change.by { " by " bdi { (by) } }
        @if let Some(until) = &change.until { " until " (day(until)) }
        @if !change.description.is_empty() { " (" bdi { (change.description) } ")" }
    }
}

fn funnels(context: &PageContext, channels: &[KpiAnswer]) -> Html {
    let rows = Vec::from_iter(
        channels.iter().filter(|row| row.funnel.impressions + row.funnel.sent + row.accepted > 0),
    );
    Table::new("funnels", &rows)
        .title("Funnel by channel")
        .column("Channel", |row| {
            Cell::text(if row.id == "none" { "Unknown".to_owned() } else { capitalize(&channel(&row.id)) })
        })
        .optional_count("Impressions", |row| row.funnel.impressions)
        .optional_count("Sent", |row| row.funnel.sent)
        .optional_count("Clicked", |row| row.funnel.clicked)
        .optional_count("Declined", |row| row.funnel.rejected)
        .optional_count("Accepted", |row| row.accepted)
        .column("Acceptance rate", |row| activity::rate_cell(row))
        .shown_if_any(|row| row.funnel.accepted > 0)
        .empty(activity::empty_state())
        .render(context)
}

fn dismissals(kpis: &KpisAnswer) -> Html {
    let Some(feedback) = kpis.feedback.values().find(|feedback| feedback.dismissed > 0) else {
        return html! {};
    };
    let mut reasons = Vec::from_iter(&feedback.reasons);
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(**count));

    let label = |reason: &str| if reason == "none" { "No reason given".to_owned() } else { id_label(reason) };
    let bars = Vec::from_iter(
        reasons.into_iter().map(|(reason, count)| (label(reason), *count as f64, format_count(*count))),
    );
    let body = html! {
        (ui::bars(&bars))
        p.quiet.small { "They followed " (format_count(feedback.followed)) " of " (pluralize(feedback.followed + feedback.dismissed, "recommendation")) "." }
    };
    ui::card("Why agents dismissed it", body)
}
