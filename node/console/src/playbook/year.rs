//! The year of campaigns: what runs when, what meets, and which weeks are quiet.

use super::edit;
use crate::formatting::{many, plain, sentence};
use crate::visit::Visit;
use actors::Timestamp;
use actors::playbook::Playbook;
use actors::playbook::contact_rules::CalendarEntry;
use jiff::civil::{Date, date};
use jiff::{ToSpan, Zoned};
use maud::{Markup, html};

const WIDTH: f64 = 1_000.0;
const ROW: usize = 30;
const HEAD: usize = 24;
const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// An entry of the calendar with its days, the last one excluded.
struct Stretch<'a> {
    entry: &'a CalendarEntry,
    from: Date,
    to: Date,
}

/// The calendar of this year and the next months.
pub(super) fn section(visit: &Visit, playbook: &Playbook) -> Markup {
    let today = visit.teller.now().date();
    // From this month on: what is over is no plan any more.
    let first = date(today.year(), today.month(), 1);
    let last = first.saturating_add(1.year());
    let day = |at: Timestamp| moment(visit.teller.now(), at).date();
    let all =
        playbook.calendar.iter().map(|entry| Stretch { entry, from: day(entry.from), to: day(entry.to) });
    let mut all: Vec<Stretch<'_>> = all.filter(|one| one.to > first && one.from < last).collect();
    all.sort_by_key(|one| one.from);
    let (meeting, quiet) = (meetings(&all), quiet_weeks(&all, today, last));
    html! {
        section.card {
            h2 { "The year" }
            (picture(&all, first, last, today))
            ul.plain {
                @for one in &all {
                    li {
                        strong { (sentence(&plain(&one.entry.id))) } ": " (told(one.from)) " to " (told(one.to.yesterday().unwrap_or(one.to)))
                        @if one.entry.exclusive { span.quiet { ", has its customers to itself" } } " " (edit::link(visit, "calendar", &one.entry.id))
                        @if let Some(rule) = &one.entry.segment { div.quiet { "for " code dir="ltr" { (rule.public_text()) } } }
                    }
                }
            }
            @if all.is_empty() { p.quiet { "No campaign is planned in the next twelve months." } }
            @for (one, other) in &meeting {
                p.warn-text { strong { "They meet: " } (plain(&one.entry.id)) " and " (plain(&other.entry.id)) ", from " (told(one.from.max(other.from))) " on."
                    @if one.entry.exclusive || other.entry.exclusive { " Whom both mean hears only of the one that is exclusive." } }
            }
            p.quiet { "Quiet: " (many(quiet, "week")) " of the next twelve months have no campaign." }
        }
    }
}

fn moment(now: &Zoned, at: Timestamp) -> Zoned {
    jiff::Timestamp::from_millisecond(at.ms())
        .unwrap_or(jiff::Timestamp::MAX)
        .to_zoned(now.time_zone().clone())
}

fn told(day: Date) -> String {
    day.strftime("%-d %B").to_string()
}

fn meetings<'a>(all: &'a [Stretch<'a>]) -> Vec<(&'a Stretch<'a>, &'a Stretch<'a>)> {
    let pairs = all
        .iter()
        .enumerate()
        .flat_map(|(place, one)| all[place + 1..].iter().map(move |other| (one, other)));
    pairs.filter(|(one, other)| one.from < other.to && other.from < one.to).collect()
}

fn quiet_weeks(all: &[Stretch<'_>], from: Date, to: Date) -> u64 {
    let weeks = from.series(1.week()).take_while(|week| *week < to);
    let is_quiet =
        |week: &Date| !all.iter().any(|one| one.from < week.saturating_add(1.week()) && one.to > *week);
    weeks.filter(is_quiet).count() as u64
}

fn days_between(from: Date, to: Date) -> f64 {
    f64::from(from.until((jiff::Unit::Day, to)).map_or(0, |span| span.get_days()))
}

fn picture(all: &[Stretch<'_>], first: Date, last: Date, today: Date) -> Markup {
    let length = days_between(first, last).max(1.0);
    let x = |day: Date| days_between(first, day.clamp(first, last)) / length * WIDTH;
    let height = HEAD + ROW * all.len().max(1) + 6;
    let months = first.series(1.month()).take_while(|month| *month < last);
    html! {
        figure.chart.scroll tabindex="0" role="img" aria-label="Campaigns of the next twelve months; the list below says the same" {
            svg.year viewBox={ "0 0 " (WIDTH) " " (height) } {
                @for month in months {
                    line.grid x1=(x(month)) x2=(x(month)) y1="0" y2=(height) {}
                    text x=(x(month) + 6.0) y="16" { (MONTHS[usize::from(month.month().unsigned_abs()) - 1]) }
                }
                @for (row, one) in all.iter().enumerate() {
                    @let top = HEAD + row * ROW;
                    @let width = (x(one.to) - x(one.from)).max(6.0);
                    rect.bar.exclusive[one.entry.exclusive] x=(x(one.from)) y=(top) width=(width) height=(ROW - 8) rx="4" {}
                    // A long bar near the end has its name before it.
                    @if x(one.to) < WIDTH * 0.75 { text x=(x(one.to) + 8.0) y=(top + 16) { (plain(&one.entry.id)) } }
                    @else { text text-anchor="end" x=(x(one.from) - 8.0) y=(top + 16) { (plain(&one.entry.id)) } }
                }
                line.today x1=(x(today)) x2=(x(today)) y1="0" y2=(height) {}
            }
        }
    }
}
