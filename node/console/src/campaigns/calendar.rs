//! The calendar: runs and the playbook's campaign periods by month, and the periods that overlap.

use super::{CALENDAR, all_runs, header, path, status, title};
use crate::formatting::{many, plain, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::playbook::edit;
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use actix_web::HttpResponse;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Span, ToSpan};
use maud::{Markup, html};
use node_api::campaign::CampaignAnswer;
use playbook::Timestamp;
use playbook::contact_rules::CalendarEntry;

/// Rounds of a run that are followed: ten years of daily ones.
const ROUNDS_MAX: usize = 3_660;

/// `GET /console/campaigns/calendar?month=2027-01`
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let (today, zone) = (visit.formatter.now().date(), visit.formatter.now().time_zone());
    let asked = format!("{}-01", visit.query().text("month")).parse::<Date>();
    let first = asked.unwrap_or_else(|_| today.first_of_month());
    let monday = first.saturating_sub(first.weekday().to_monday_zero_offset().days());
    let last = first.last_of_month();
    let sunday = last.saturating_add((6 - last.weekday().to_monday_zero_offset()).days());
    let mut runs = all_runs(&visit).await?;
    runs.retain(|run| !run.archived && (!run.cancelled || run.counts.asked > 0));
    let rounds: Vec<_> = runs.iter().map(|run| (run, days_of(run, zone, monday, sunday))).collect();
    let periods = visit.formatter.playbook().map_or(&[][..], |playbook| &playbook.calendar);
    let day = |day: Date| {
        let runs: Vec<_> =
            rounds.iter().filter(|(_, days)| days.contains(&day)).map(|(run, _)| *run).collect();
        let periods: Vec<_> = periods.iter().filter(|one| days_in(one, zone).contains(&day)).collect();
        html! {
            li.today[day == today].outside[day.month() != first.month()].free[runs.is_empty() && periods.is_empty()] {
                time datetime=(day.to_string()) { span { (day.strftime("%a ").to_string()) } (day.day()) }
                @for one in periods { span.entry.period { bdi { (sentence(&plain(&one.id))) } } }
                @for run in runs {
                    @let is_past = day < today && run.every.is_some();
                    @let (state, tone) = if is_past { ("Past round", Tone::Neutral) } else { status(run) };
                    a.entry.info[tone == Tone::Info].good[tone == Tone::Good].warn[matches!(tone, Tone::Warn | Tone::Bad)]
                        href=(path(&run.run)) { bdi { (title(run)) } span.small { (state) } }
                }
            }
        }
    };
    let month =
        |months: i32| format!("{CALENDAR}?month={}", first.saturating_add(months.months()).strftime("%Y-%m"));
    let steps = html! {
        (ui::link_button(&month(-1), "Previous", "small"))
        (ui::link_button(CALENDAR, "Today", "small"))
        (ui::link_button(&month(1), "Next", "small"))
    };
    let grid = html! {
        div.weekdays aria-hidden="true" { @for one in monday.series(1.day()).take(7) { span { (one.strftime("%a").to_string()) } } }
        ol.month { @for one in monday.series(1.day()).take_while(|one| *one <= sunday) { (day(one)) } }
    };
    let count = rounds.iter().filter(|(_, days)| days.iter().any(|day| day.month() == first.month())).count();
    let about = format!("{} in {}.", many(count as u64, "campaign"), first.strftime("%B"));
    let body = html! {
        (header(&visit, "Calendar", &about))
        (ui::card_with(&first.strftime("%B %Y").to_string(), steps, grid))
        @if !periods.is_empty() { (table(&visit, periods)) }
    };
    Ok(visit.page("Campaign calendar", Place::Campaigns, &body))
}

fn date(at: Timestamp, zone: &TimeZone) -> Date {
    zone.to_datetime(at.to_jiff()).date()
}

fn days_in(period: &CalendarEntry, zone: &TimeZone) -> std::ops::RangeInclusive<Date> {
    date(period.from, zone)..=date(period.to.plus_ms(-1), zone)
}

/// The days from `first` to `last` on which a round of the run starts by its schedule.
fn days_of(run: &CampaignAnswer, zone: &TimeZone, first: Date, last: Date) -> Vec<Date> {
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
    let (start, end) = (run.start.unwrap_or(run.round_at).0, run.end.map(|end| end.0.plus_ms(-1)));
    let starts = start.to_jiff().to_zoned(zone.clone()).datetime().series(step).take(ROUNDS_MAX);
    let limit = ended.into_iter().chain(end).min().map(|at| zone.to_datetime(at.to_jiff()));
    let starts = starts.take_while(|at| at.date() <= last && limit.is_none_or(|limit| *at <= limit));
    starts.map(|at| at.date()).filter(|day| *day >= first.max(date(run.created_at.0, zone))).collect()
}

fn table(visit: &Visit, periods: &[CalendarEntry]) -> Markup {
    let zone = visit.formatter.now().time_zone();
    let day = |day: &Date| Cell::markup(day, html! { (day.strftime("%-d %b %Y").to_string()) });
    let overlaps = |one: &CalendarEntry| {
        let others =
            periods.iter().filter(|other| other.id != one.id && one.from < other.to && other.from < one.to);
        let names: Vec<String> = others.map(|other| sentence(&plain(&other.id))).collect();
        if names.is_empty() { Cell::none() } else { Cell::text(names.join(", ")) }
    };
    let audience = |one: &CalendarEntry| {
        let who =
            Cell::text(rules::sentence(visit, one.segment.as_ref().map_or("", |rule| rule.public_text())));
        if one.exclusive { who.note("Exclusive: other marketing waits") } else { who }
    };
    Table::new("periods", periods)
        .title("Campaign periods")
        .column("Period", |one| Cell::text(sentence(&plain(&one.id))))
        .column("From", |one| day(days_in(one, zone).start()))
        .column("To", |one| day(days_in(one, zone).end()))
        .column("Audience", audience)
        .column("Overlaps with", overlaps)
        .actions(|one| edit::link(visit, "calendar", &one.id))
        .show(visit)
}
