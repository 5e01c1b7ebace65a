//! An item's results by day beside the previous period, with the changes that concern it, its channels and agents' reasons.

use super::activity::dates;
use super::period::{Period, RECENT, format_day, format_day_range};
use super::{activity, load_kpis_of, load_previous, relative_change, why};
use crate::chart::{self, Annotation, Point};
use crate::formatting::{capitalize, channel, format_count, format_number, id_label, pluralize};
use crate::layout::error_notice;
use crate::page_context::PageContext;
use crate::table::{Cell, Table, collapsible};
use crate::ui::{self, Tone};
use jiff::ToSpan;
use maud::{Html, html};
use node_api::campaign::CampaignAnswer;
use node_api::report::{ChangeAnswer, KpiAnswer, KpisAnswer};
use node_web::access::rights::Right;
use playbook::base::day::Day;

type Metric = (&'static str, fn(&KpiAnswer) -> u64);

const ACCEPTED: Metric = ("Accepted", |row| row.accepted);
const IMPRESSIONS: Metric = ("Impressions", |row| row.funnel.impressions);
const SENT: Metric = ("Sent", |row| row.sent);

/// A diagnosis takes no more days.
const EXPLAINED_DAYS_MAX: usize = 92;
/// The days after a campaign's last decision on which responses are still usual.
const RESPONSE_DAYS: i32 = 14;

/// The section for the period in the page's query. `kind` is `offer` or `journey`. Empty if nothing was counted.
pub async fn section(context: &PageContext, kind: &str, id: &str) -> Html {
    section_for(context, kind, id, &Period::from_query(context, RECENT)).await
}

/// The section for the days on which a campaign ran, or the latest quarter of them.
pub async fn campaign_section(context: &PageContext, run: &CampaignAnswer) -> Html {
    let (Some(playbook), Some(last)) = (context.formatter.playbook(), &run.messages.last_decision) else {
        return section(context, "campaign", &run.run).await;
    };
    let day = |at| Day::from_timestamp(at, &playbook.tenant.zone);
    let to = day(last.at.0).plus(RESPONSE_DAYS).min(day((context.core.clock)()));
    let from = day(run.start.unwrap_or(run.created_at).0).max(to.plus(1 - EXPLAINED_DAYS_MAX as i32)).min(to);

    let period = Period { from: Some(from.to_string()), to: Some(to.to_string()), ..Period::default() };
    section_for(context, "campaign", &run.run, &period).await
}

async fn section_for(context: &PageContext, kind: &str, id: &str, period: &Period) -> Html {
    if !context.may(Right::Report) {
        return html! {};
    }
    let item = format!("{kind}:{id}");
    let days = match load_kpis_of(context, Some(&item), period, "day").await {
        Ok(days) => days,
        // A private audience has no figures by day, and the period's picker reports bad dates.
        Err(error) if error.status.is_client_error() => return html! {},
        Err(error) => return error_notice("The figures by day", &error),
    };
    let previous = load_previous(context, Some(&item), period, &days).await;
    let channels = load_kpis_of(context, Some(&item), period, "channel")
        .await
        .map(|kpis| kpis.items)
        .unwrap_or_default();

    let has_any = |(_, count): &Metric| previous.iter().chain([&days]).any(|kpis| count(&kpis.total) > 0);
    let reach = [IMPRESSIONS, SENT].into_iter().find(has_any);
    let metrics = Vec::from_iter(Some(ACCEPTED).filter(has_any).into_iter().chain(reach));
    if metrics.is_empty() && days.unknown_days.is_empty() {
        return html! {};
    }

    let compared = previous.as_ref().and_then(|previous| ComparedDays::new(context, &days, previous));
    let action = html! { @if kind == "offer" && let Some(compared) = &compared { (compared.why_button(context, id)) } };
    let totals = previous.iter().chain([&days]).map(|kpis| &kpis.total);
    let first_incomplete = first_incomplete_day(context, totals);
    let awaits_sales =
        first_incomplete < context.formatter.now().date().to_string() && first_incomplete <= days.to;
    let has_dashes = previous.iter().any(|kpis| metrics.iter().any(|(_, count)| count(&kpis.total) > 0));
    let body = html! {
        @if let Some(compared) = &compared { (compared.sentence()) }
        @if awaits_sales { p { "Sales from " (format_day(&first_incomplete, "%-d %b")) " on are usually still to arrive, so those days are not compared." } }
        div.halves { @for metric in &metrics { div { (chart(*metric, &days, previous.as_ref())) } } }
        p.quiet.small {
            @if has_dashes { "The dashes are the days of the previous period." }
            @if !days.unknown_days.is_empty() { " Grey days had too many offers to keep this one's counts." }
        }
        @if !days.changes.is_empty() {
            ul.plain { @for change in &days.changes { li { (ui::change(&mark(&days, &change.day).unwrap_or(1).to_string(), Tone::Neutral)) " " (describe(change)) } } }
        }
    };
    html! {
        (ui::card_with("Results by day", action, body))
        (collapsible(context, &["days"], "The days as a table", &activity::by_day(context, &days, previous.as_ref())))
        @if !channels.is_empty() { (funnels(context, &channels)) }
        (dismissals(&days))
    }
}

/// The complete days of a period, and as many of the previous one. Today would always look like a fall, and so would the days whose
/// sales have yet to arrive.
pub(super) struct ComparedDays<'a> {
    /// The period and its days; the later one first.
    periods: [(&'a KpisAnswer, Vec<String>); 2],
}

impl<'a> ComparedDays<'a> {
    /// `None` if no day is complete.
    pub fn new(context: &PageContext, kpis: &'a KpisAnswer, previous: &'a KpisAnswer) -> Option<Self> {
        let first_incomplete = first_incomplete_day(context, [&kpis.total, &previous.total]);
        let [mut later, mut earlier] = [kpis, previous].map(dates);
        later.retain(|date| *date < first_incomplete);
        later.truncate(earlier.len());
        earlier.truncate(later.len());
        (!later.is_empty()).then_some(ComparedDays { periods: [(kpis, later), (previous, earlier)] })
    }

    /// The main counts against the earlier ones.
    pub fn sentence(&self) -> Html {
        let rows = self.periods.each_ref().map(|(kpis, dates)| {
            Vec::from_iter(
                kpis.items.iter().filter(|row| dates.contains(&row.id) && activity::is_active(row)),
            )
        });
        let is_known = self.periods.iter().all(|(kpis, _)| kpis.unknown_days.is_empty());
        // An item that began on the last days of the earlier period has not grown by thousands of percent.
        let is_comparable = 4 * rows[1].len() >= rows[0].len();

        let changes =
            Vec::from_iter([ACCEPTED, IMPRESSIONS, SENT].into_iter().filter_map(|(label, count)| {
                let [now, before] =
                    rows.each_ref().map(|rows| rows.iter().map(|row| count(row)).sum::<u64>());
                let change = relative_change(now as f64, before as f64)?;
                Some(format!(
                    "{} {change} ({} after {})",
                    label.to_lowercase(),
                    format_count(now),
                    format_count(before)
                ))
            }));
        let [later, earlier] =
            self.periods.each_ref().map(|(_, dates)| format_day_range(&dates[0], &dates[dates.len() - 1]));
        let is_shortened = self.periods.iter().any(|(kpis, compared)| compared.len() < dates(kpis).len());

        html! {
            @if is_known && is_comparable && !changes.is_empty() {
                p {
                    (later) ", compared with " (earlier) ": " (changes.join(", ")) "."
                    @if is_shortened { span.quiet { " Equally many complete days are compared." } }
                }
            }
        }
    }

    fn why_button(&self, context: &PageContext, offer: &str) -> Html {
        let [(_, later), (_, earlier)] = &self.periods;
        if later.len() > EXPLAINED_DAYS_MAX {
            return html! { span.quiet.small { "To ask why, choose up to " (EXPLAINED_DAYS_MAX) " days." } };
        }
        let to = later[later.len() - 1].clone();
        why::Comparison { from: later[0].clone(), to, earlier_from: earlier[0].clone() }
            .button(context, offer)
    }
}

/// The first day that still lacks sales, going by how late those of these figures have arrived.
pub(super) fn first_incomplete_day<'a>(
    context: &PageContext,
    figures: impl IntoIterator<Item = &'a KpiAnswer>,
) -> String {
    let delay = figures.into_iter().map(|figures| figures.sales_delay_days).max().unwrap_or(0);
    context.formatter.now().date().saturating_sub(i64::from(delay).days()).to_string()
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
        .with_total()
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
