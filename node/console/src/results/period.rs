//! The days that a page reports on, chosen by `period`, or by `from` and `to`.

use crate::page_context::Visit;
use jiff::ToSpan;
use jiff::civil::{Date, date};
use maud::{Markup, html};
use node_api::url::encode;

/// The whole programme is counted by these alone.
pub(super) const CALENDAR: &[&str] =
    &["this-month", "last-month", "this-quarter", "last-quarter", "this-year"];
pub(super) const RECENT: &[&str] =
    &["last-30-days", "last-7-days", "last-90-days", "this-month", "last-month"];
pub(super) const LIFETIME: &[&str] =
    &["all-time", "last-30-days", "last-90-days", "this-month", "last-month"];

#[derive(Clone, Debug, Default)]
pub(super) struct Period {
    /// One of the choices; empty for custom dates.
    pub key: &'static str,
    pub from: Option<String>,
    pub to: Option<String>,
    /// The API's name of a calendar period: `2026-03`.
    pub calendar: Option<String>,
    /// The phase of an experiment; `None`: the latest.
    pub phase: Option<u32>,
}

impl Period {
    /// What the reader has chosen, or else the first choice.
    pub fn read(visit: &Visit, choices: &[&'static str]) -> Period {
        let query = visit.query();
        let [from, to] = ["from", "to"].map(|name| query.has(name).then(|| query.text(name).to_owned()));
        if from.is_some() || to.is_some() {
            return Period { from, to, ..Period::default() };
        }
        let key = choices.iter().copied().find(|key| *key == query.text("period"));
        Period::of(key.unwrap_or(choices[0]), visit.formatter.now().date())
    }

    pub fn of(key: &'static str, today: Date) -> Period {
        let words: Vec<&str> = key.split('-').collect();
        let (first, last, calendar) = match words[..] {
            [_, days, "days"] => {
                (today.saturating_sub((days.parse().unwrap_or(1_i32) - 1).days()), today, None)
            }
            [which, unit @ ("month" | "quarter" | "year")] => {
                let months: i8 = if unit == "month" {
                    1
                } else if unit == "quarter" {
                    3
                } else {
                    12
                };
                let begun = date(today.year(), (today.month() - 1) / months * months + 1, 1);
                let (first, last) = match which {
                    "last" => (begun.saturating_sub(months.months()), begun.saturating_sub(1.day())),
                    _ => (begun, today),
                };
                let name = match months {
                    1 => first.strftime("%Y-%m").to_string(),
                    3 => format!("{}-Q{}", first.year(), first.month() / 3 + 1),
                    _ => first.year().to_string(),
                };
                (first, last, Some(name))
            }
            _ => return Period { key, ..Period::default() },
        };
        Period { key, from: Some(first.to_string()), to: Some(last.to_string()), calendar, phase: None }
    }

    /// The reader's choice as a query, for links to other reports.
    pub fn query(visit: &Visit) -> String {
        let query = visit.query();
        let chosen = ["period", "from", "to"].into_iter().filter(|name| query.has(name));
        let pairs = Vec::from_iter(chosen.map(|name| format!("{name}={}", encode(query.text(name)))));
        if pairs.is_empty() { String::new() } else { format!("?{}", pairs.join("&")) }
    }

    /// A link for each choice, followed by `more`.
    pub fn links(&self, visit: &Visit, choices: &[&str], more: &Markup) -> Markup {
        let query = visit.query();
        html! {
            nav.periods aria-label="Period" {
                @for key in choices {
                    @let segment = query.has("segment").then(|| format!("&segment={}", encode(query.text("segment"))));
                    a href={ "?period=" (key) (segment.unwrap_or_default()) @if let Some(phase) = self.phase { "&phase=" (phase) } }
                        aria-current=[(*key == self.key).then_some("true")] { (super::label(key)) }
                }
                (more)
            }
        }
    }

    /// The links, and a form for custom dates.
    pub fn picker(&self, visit: &Visit, choices: &[&str]) -> Markup {
        let query = visit.query();
        let custom = html! {
            details open[self.key.is_empty()] {
                summary { "Custom dates" }
                form.report-filters {
                    @if query.has("segment") { input type="hidden" name="segment" value=(query.text("segment")); }
                    @if let Some(phase) = self.phase { input type="hidden" name="phase" value=(phase); }
                    (query.field("from", "From").input("date"))
                    (query.field("to", "To").input("date"))
                    button { "Show" }
                }
            }
        };
        self.links(visit, choices, &custom)
    }
}

/// `March 2026`, `Q1 2026` or `2026`, of the API's name.
pub(super) fn period_name(period: &str) -> String {
    match period.split_once("-Q") {
        Some((year, quarter)) => format!("Q{quarter} {year}"),
        None => format!("{period}-01").parse().map_or_else(|_| period.to_owned(), |day| show(day, "%B %Y")),
    }
}

/// `1 Mar to 27 Mar 2026`
pub(super) fn days_name(from: &str, to: &str) -> String {
    if from == to {
        return day_name(to, "%-d %b %Y");
    }
    let first = if from.get(..4) == to.get(..4) { "%-d %b" } else { "%-d %b %Y" };
    format!("{} to {}", day_name(from, first), day_name(to, "%-d %b %Y"))
}

/// A day of the API in another format.
pub(super) fn day_name(day: &str, format: &str) -> String {
    day.parse().map_or_else(|_| day.to_owned(), |day| show(day, format))
}

fn show(day: Date, format: &str) -> String {
    day.strftime(format).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_follow_the_calendar_across_a_new_year() {
        for (key, expected) in [
            ("last-month", "2025-12-01 2025-12-31 2025-12"),
            ("this-month", "2026-01-01 2026-01-09 2026-01"),
            ("last-quarter", "2025-10-01 2025-12-31 2025-Q4"),
            ("this-year", "2026-01-01 2026-01-09 2026"),
            ("last-30-days", "2025-12-11 2026-01-09 "),
            ("all-time", "  "),
        ] {
            let Period { from, to, calendar, .. } = Period::of(key, date(2026, 1, 9));
            assert_eq!([from, to, calendar].map(Option::unwrap_or_default).join(" "), expected, "{key}");
        }
        assert_eq!(["2026-03", "2026-Q1", "2026"].map(period_name), ["March 2026", "Q1 2026", "2026"]);
    }
}
