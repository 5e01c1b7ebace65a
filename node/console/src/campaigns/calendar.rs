//! The calendar: runs and the playbook's campaign periods by month, and the periods that overlap.

use super::{CALENDAR, all_runs, header, path, status, title};
use crate::api_client::ApiError;
use crate::formatting::{id_label, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::edit;
use crate::results::report_path;
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use actix_web::HttpResponse;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Span, ToSpan};
use maud::{Html, html};
use node_api::campaign::CampaignAnswer;
use playbook::Timestamp;
use playbook::contact_rules::CalendarEntry;

/// Maximum rounds enumerated per run: ten years of daily rounds.
const ROUNDS_MAX: usize = 3_660;

/// `GET /console/campaigns/calendar?month=2027-01`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let today = context.formatter.now().date();
    let zone = context.formatter.now().time_zone();
    let requested = format!("{}-01", context.query().text("month")).parse::<Date>();
    let first = requested.unwrap_or_else(|_| today.first_of_month());
    let monday = first.saturating_sub(first.weekday().to_monday_zero_offset().days());
    let last = first.last_of_month();
    let sunday = last.saturating_add((6 - last.weekday().to_monday_zero_offset()).days());
    let mut runs = all_runs(&context).await?;
    runs.retain(|run| !run.archived && (!run.cancelled || run.counts.asked > 0));
    let rounds: Vec<_> = runs.iter().map(|run| (run, round_days(run, zone, monday, sunday))).collect();
    let periods = context.formatter.playbook().map_or(&[][..], |playbook| &playbook.calendar);
    let day_cell = |day: Date| {
        let runs: Vec<_> =
            rounds.iter().filter(|(_, days)| days.contains(&day)).map(|(run, _)| *run).collect();
        let periods: Vec<_> = periods.iter().filter(|period| days_in(period, zone).contains(&day)).collect();
        html! {
            li.today[day == today].outside[day.month() != first.month()].free[runs.is_empty() && periods.is_empty()] {
                time datetime=(day.to_string()) { span { (day.strftime("%a ").to_string()) } (day.day()) }
                @for period in periods { span.entry.period { bdi { (id_label(&period.id)) } } }
                @for run in runs {
                    @let is_past = day < today && run.every.is_some();
                    @let (state, tone) = if is_past { ("Past round", Tone::Neutral) } else { status(&context, run) };
                    a.entry.info[tone == Tone::Info].good[tone == Tone::Good].warn[matches!(tone, Tone::Warn | Tone::Bad)]
                        href=(path(&run.run)) { bdi { (title(run)) } span.small { (state) } }
                }
            }
        }
    };
    let month =
        |months: i32| format!("{CALENDAR}?month={}", first.saturating_add(months.months()).strftime("%Y-%m"));
    let navigation = html! {
        (ui::link_button(&month(-1), "Previous", "small"))
        (ui::link_button(CALENDAR, "Today", "small"))
        (ui::link_button(&month(1), "Next", "small"))
    };
    let grid = html! {
        div.weekdays aria-hidden="true" { @for calendar_day in monday.series(1.day()).take(7) { span { (calendar_day.strftime("%a").to_string()) } } }
        ol.month { @for calendar_day in monday.series(1.day()).take_while(|calendar_day| *calendar_day <= sunday) { (day_cell(calendar_day)) } }
    };
    let count = rounds.iter().filter(|(_, days)| days.iter().any(|day| day.month() == first.month())).count();
    let description = format!("{} in {}.", pluralize(count as u64, "campaign"), first.strftime("%B"));
    let body = html! {
        (header(&context, "Calendar", &description))
        (ui::card_with(&first.strftime("%B %Y").to_string(), navigation, grid))
        @if !periods.is_empty() { (table(&context, periods)) }
    };
    Ok(context.page("Campaign calendar", MenuItem::Campaigns, &body))
}

fn date(at: Timestamp, zone: &TimeZone) -> Date {
    zone.to_datetime(at.to_jiff()).date()
}

fn days_in(period: &CalendarEntry, zone: &TimeZone) -> std::ops::RangeInclusive<Date> {
    date(period.from, zone)..=date(period.to.plus_ms(-1), zone)
}

/// The days from `first` to `last` on which a round of the run starts by its schedule.
fn round_days(run: &CampaignAnswer, zone: &TimeZone, first: Date, last: Date) -> Vec<Date> {
    let round = date(run.round_at.0, zone);
    let months =
        |every: &String| every.split(' ').next().and_then(|count| count.parse().ok()).unwrap_or(1_i64);
    let step = match (run.every_s, &run.every) {
        (Some(seconds), _) => Span::new().try_days((seconds / 86_400).max(1)).ok(),
        (None, every) => every.as_ref().and_then(|every| Span::new().try_months(months(every)).ok()),
    };
    let Some(step) = step else {
        return [round].into_iter().filter(|day| (first..=last).contains(day)).collect();
    };
    // The round that an ended run was waiting for has not taken place.
    let ended = (run.state == "ended")
        .then(|| run.round_at.0.plus_ms(-i64::from(run.round > 1 && run.progress == Some(0.0))));
    let start = run.start.unwrap_or(run.round_at).0;
    let end = run.end.map(|end| end.0.plus_ms(-1));
    let starts = start.to_jiff().to_zoned_datetime(zone.clone()).datetime().series(step).take(ROUNDS_MAX);
    let limit = ended.into_iter().chain(end).min().map(|at| zone.to_datetime(at.to_jiff()));
    let starts = starts.take_while(|at| at.date() <= last && limit.is_none_or(|limit| *at <= limit));
    starts.map(|at| at.date()).filter(|day| *day >= first.max(date(run.created_at.0, zone))).collect()
}

fn table(context: &PageContext, periods: &[CalendarEntry]) -> Html {
    let zone = context.formatter.now().time_zone();
    let day = |day: &Date| Cell::markup(day, html! { (day.strftime("%-d %b %Y").to_string()) });
    let overlaps = |period: &CalendarEntry| {
        let others = periods
            .iter()
            .filter(|other| other.id != period.id && period.from < other.to && other.from < period.to);
        let names: Vec<String> = others.map(|other| id_label(&other.id)).collect();
        if names.is_empty() { Cell::none() } else { Cell::text(names.join(", ")) }
    };
    let audience = |period: &CalendarEntry| {
        let cell = Cell::text(rules::sentence(
            context,
            period.segment.as_ref().map_or("", |rule| rule.public_text()),
        ));
        if period.exclusive { cell.note("Exclusive: other marketing waits") } else { cell }
    };
    Table::new("periods", periods)
        .title("Campaign periods")
        .column("Period", |period| Cell::link(id_label(&period.id), report_path("campaign", &period.id)))
        .column("From", |period| day(days_in(period, zone).start()))
        .column("To", |period| day(days_in(period, zone).end()))
        .column("Audience", audience)
        .column("Overlaps with", overlaps)
        .actions(|period| edit::link(context, "calendar", &period.id))
        .render(context)
}
