//! The days that a page reports on, chosen by `period`, or by `from` and `to`.

use crate::formatting::id_label;
use crate::page_context::PageContext;
use jiff::ToSpan;
use jiff::civil::{Date, date};
use maud::{Html, html};
use node_api::url::encode;

/// The first is the default.
pub(super) const WITH_WEEKS: &[&str] =
    &["this-month", "last-month", "this-week", "last-week", "this-quarter", "last-quarter", "this-year"];
pub(super) const RECENT: &[&str] =
    &["last-30-days", "last-7-days", "last-90-days", "last-week", "this-month", "last-month"];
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
    /// The group that a report compares with; `None`: its default.
    pub against: Option<String>,
}

impl Period {
    /// The period in the query string, or else the first of `choices`.
    pub fn from_query(context: &PageContext, choices: &[&'static str]) -> Period {
        let query = context.query();
        let [from, to] = ["from", "to"].map(|name| query.optional(name));
        if from.is_some() || to.is_some() {
            return Period { from, to, ..Period::default() };
        }
        // A link from another page may bring one of its periods.
        let key = [choices, WITH_WEEKS, RECENT].concat().into_iter().find(|key| *key == query.text("period"));
        Period::from_key(key.unwrap_or(choices[0]), context.formatter.now().date())
    }

    pub fn from_key(key: &'static str, today: Date) -> Period {
        let parts: Vec<&str> = key.split('-').collect();
        let (first, last, calendar) = match parts[..] {
            [_, days, "days"] => {
                (today.saturating_sub((days.parse().unwrap_or(1_i32) - 1).days()), today, None)
            }
            [qualifier, "week"] => {
                let monday = today.saturating_sub(today.weekday().to_monday_zero_offset().days());
                let first = if qualifier == "last" { monday.saturating_sub(1.week()) } else { monday };
                (first, today.min(first.saturating_add(6.days())), Some(first.strftime("%G-W%V").to_string()))
            }
            [qualifier, unit @ ("month" | "quarter" | "year")] => {
                let months: i8 = if unit == "month" {
                    1
                } else if unit == "quarter" {
                    3
                } else {
                    12
                };
                let current_start = date(today.year(), (today.month() - 1) / months * months + 1, 1);
                let (first, last) = match qualifier {
                    "last" => {
                        (current_start.saturating_sub(months.months()), current_start.saturating_sub(1.day()))
                    }
                    _ => (current_start, today),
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
        Period {
            key,
            from: Some(first.to_string()),
            to: Some(last.to_string()),
            calendar,
            ..Period::default()
        }
    }

    /// As many days before those from `from` to `to`. A week or a month is compared with the same days of the one before.
    pub fn previous(&self, [from, to]: [&str; 2]) -> Option<Period> {
        let (first, last) = (from.parse::<Date>().ok()?, to.parse::<Date>().ok()?);
        let length = last - first;
        let shift = match self.key.rsplit('-').next() {
            Some("week") => 1.week(),
            Some("month") => 1.month(),
            Some("quarter") => 3.months(),
            Some("year") => 1.year(),
            _ => (length.get_days() + 1).days(),
        };

        let (start, latest) = (first.saturating_sub(shift), first.saturating_sub(1.day()));
        let is_complete = last.saturating_add(1.day()) == first.saturating_add(shift);
        let end = if is_complete { latest } else { latest.min(start.saturating_add(length)) };
        Some(Period { from: Some(start.to_string()), to: Some(end.to_string()), ..Period::default() })
    }

    /// The selected period as a query string, for links to other reports.
    pub fn query(context: &PageContext) -> String {
        let query = context.query();
        let selected_params = ["period", "from", "to"].into_iter().filter(|name| query.has(name));
        let pairs =
            Vec::from_iter(selected_params.map(|name| format!("{name}={}", encode(query.text(name)))));
        if pairs.is_empty() { String::new() } else { format!("?{}", pairs.join("&")) }
    }

    /// A link for each choice, followed by `trailing`.
    pub fn links(&self, context: &PageContext, choices: &[&str], trailing: &Html) -> Html {
        let query = context.query();
        html! {
            nav.periods aria-label="Period" {
                @for key in choices.iter().chain(Some(&self.key).filter(|key| !key.is_empty() && !choices.contains(key))) {
                    @let segment = query.has("segment").then(|| format!("&segment={}", encode(query.text("segment"))));
                    a href={ "?period=" (key) (segment.unwrap_or_default()) @if let Some(phase) = self.phase { "&phase=" (phase) } }
                        aria-current=[(*key == self.key).then_some("true")] { (id_label(key)) }
                }
                (trailing)
            }
        }
    }

    /// The links, and a form for custom dates.
    pub fn picker(&self, context: &PageContext, choices: &[&str]) -> Html {
        let query = context.query();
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
        self.links(context, choices, &custom)
    }
}

/// Formats the API's name of a period as `Week 9 of 2026`, `March 2026`, `Q1 2026` or `2026`.
pub(super) fn period_name(period: &str) -> String {
    if let Some((year, week)) = period.split_once("-W") {
        return format!("Week {} of {year}", week.trim_start_matches('0'));
    }
    match period.split_once("-Q") {
        Some((year, quarter)) => format!("Q{quarter} {year}"),
        None => format!("{period}-01")
            .parse()
            .map_or_else(|_| period.to_owned(), |day: Date| day.strftime("%B %Y").to_string()),
    }
}

/// `1 Mar to 27 Mar 2026`
pub(super) fn format_day_range(from: &str, to: &str) -> String {
    if from == to {
        return format_day(to, "%-d %b %Y");
    }
    let from_format = if from.get(..4) == to.get(..4) { "%-d %b" } else { "%-d %b %Y" };
    format!("{} to {}", format_day(from, from_format), format_day(to, "%-d %b %Y"))
}

/// Reformats an ISO date from the API.
pub(super) fn format_day(day: &str, format: &str) -> String {
    day.parse().map_or_else(|_| day.to_owned(), |day: Date| day.strftime(format).to_string())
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
            ("last-week", "2025-12-29 2026-01-04 2026-W01"),
            ("this-week", "2026-01-05 2026-01-09 2026-W02"),
            ("all-time", "  "),
        ] {
            let Period { from, to, calendar, .. } = Period::from_key(key, date(2026, 1, 9));
            assert_eq!([from, to, calendar].map(Option::unwrap_or_default).join(" "), expected, "{key}");
        }
        assert_eq!(["2026-03", "2026-Q1", "2026"].map(period_name), ["March 2026", "Q1 2026", "2026"]);
    }

    #[test]
    fn every_period_has_a_previous_one() {
        for (key, days, expected) in [
            ("", ["2026-03-10", "2026-03-12"], "2026-03-07 2026-03-09"),
            ("this-week", ["2026-03-09", "2026-03-10"], "2026-03-02 2026-03-03"),
            ("this-month", ["2026-03-01", "2026-03-30"], "2026-02-01 2026-02-28"),
            ("last-month", ["2026-02-01", "2026-02-28"], "2026-01-01 2026-01-31"),
        ] {
            let Period { from, to, .. } = Period { key, ..Period::default() }.previous(days).unwrap();
            assert_eq!([from, to].map(Option::unwrap).join(" "), expected, "{key}");
        }
    }
}
