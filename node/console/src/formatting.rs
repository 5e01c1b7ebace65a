//! Formats times, amounts and names, using the playbook's labels and the tenant's time zone.

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use maud::{Html, html};
use node_api::time::Time;
use playbook::Playbook;
use playbook::locale::shown_decimals;
use serde_json::Value as Json;
use std::sync::Arc;

const MINUTE_S: i64 = 60;
const HOUR_S: i64 = 60 * MINUTE_S;
const DAY_S: i64 = 24 * HOUR_S;
/// Abbreviations that are shown in upper case.
const ACRONYMS: [&str; 13] =
    ["clv", "sms", "sim", "esim", "gb", "mb", "tv", "nps", "dsl", "3g", "4g", "5g", "crm"];

/// Formats API values relative to a fixed current time.
#[derive(Clone)]
pub struct Formatter {
    now: ZonedDateTime,
    playbook: Option<Arc<Playbook>>,
}

impl Formatter {
    /// `now_ms` is the current time in milliseconds since 1970.
    pub fn new(now_ms: i64, playbook: Option<Arc<Playbook>>) -> Self {
        let zone = playbook.as_ref().map_or(TimeZone::UTC, |playbook| playbook.tenant.zone.clone());
        let now =
            Timestamp::from_millisecond(now_ms).unwrap_or(Timestamp::UNIX_EPOCH).to_zoned_datetime(zone);
        Formatter { now, playbook }
    }

    /// The active playbook, which supplies labels.
    pub fn playbook(&self) -> Option<&Playbook> {
        self.playbook.as_deref()
    }

    pub fn now(&self) -> &ZonedDateTime {
        &self.now
    }

    /// Formats a timestamp briefly: the time for today, the date for other days. The tooltip has the exact value.
    pub fn timestamp(&self, at: impl Into<Option<Time>>) -> Html {
        self.format_timestamp(at.into(), "%H:%M")
    }

    /// Like [`Self::timestamp`], with seconds, for events in quick succession.
    pub fn timestamp_with_seconds(&self, at: impl Into<Option<Time>>) -> Html {
        self.format_timestamp(at.into(), "%H:%M:%S")
    }

    fn format_timestamp(&self, at: Option<Time>, today_format: &str) -> Html {
        let Some(Time(at)) = at else { return html! {} };
        let at = at.to_jiff().to_zoned_datetime(self.now.time_zone().clone());
        let pattern = match (at.date() == self.now.date(), at.year() == self.now.year()) {
            (true, _) => today_format,
            (false, true) => "%-d %b, %H:%M",
            (false, false) => "%-d %b %Y",
        };
        let exact = at.strftime("%A, %-d %B %Y, %H:%M:%S %Z").to_string();
        html! { time datetime=(at.timestamp().to_string()) title=(exact) { (at.strftime(pattern).to_string()) } }
    }

    /// Formats a time relative to now, such as `3 days ago` or `in 2 hours`.
    pub fn relative_time(&self, at: Time) -> String {
        let seconds = at.0.to_jiff().as_second() - self.now.timestamp().as_second();
        match (format_duration(seconds.abs()), seconds) {
            (_, -59..=59) => "now".to_owned(),
            (span, ..0) => format!("{span} ago"),
            (span, _) => format!("in {span}"),
        }
    }

    /// Formats an amount in the tenant's currency.
    pub fn money(&self, amount: f64) -> String {
        let currency = self.playbook().map_or("", |playbook| &playbook.tenant.currency);
        format!("{currency} {}", format_decimal(amount, shown_decimals(amount, 2).into())).trim().to_owned()
    }

    /// A tag's display name.
    pub fn tag(&self, id: &str) -> String {
        let tag = self.playbook().and_then(|playbook| playbook.tag(id));
        tag.map_or_else(|| humanize(id), |tag| tag.text.to_string())
    }

    /// An offer's title in the active playbook.
    pub fn offer(&self, id: &str) -> String {
        let offer = self.playbook().and_then(|playbook| playbook.offer(id));
        offer.map_or_else(|| humanize(id), |offer| offer.title.to_string())
    }

    /// The given title if it is not empty, otherwise the offer's title in the playbook.
    pub fn offer_title(&self, id: &str, title: Option<&str>) -> String {
        title.filter(|title| !title.is_empty()).map_or_else(|| self.offer(id), str::to_owned)
    }

    pub fn value(&self, value: &Json) -> Html {
        match value {
            Json::Null => html! { "unknown" },
            Json::Bool(flag) => html! { (if *flag { "yes" } else { "no" }) },
            Json::Number(number) => {
                let number = number.as_f64().unwrap_or_default();
                let places = shown_decimals(number, 2).into();
                html! { (if places > 2 { format_decimal(number, places) } else { format_number(number) }) }
            }
            Json::String(text) if is_timestamp(text) => {
                self.timestamp(playbook::Timestamp::parse(text).map(Time))
            }
            Json::String(text) => html! { bdi { (text) } },
            Json::Array(items) => {
                html! { @for (index, item) in items.iter().enumerate() { @if index > 0 { ", " } (self.value(item)) } }
            }
            Json::Object(fields) => {
                html! { @for (index, (key, field)) in fields.iter().enumerate() { @if index > 0 { ", " } (humanize(key)) " " (self.value(field)) } }
            }
        }
    }
}

fn is_timestamp(text: &str) -> bool {
    text.len() >= 20 && text.as_bytes()[10] == b'T' && text.parse::<Timestamp>().is_ok()
}

/// Formats a duration in its largest whole unit.
pub fn format_duration(seconds: i64) -> String {
    let (count, unit) = match seconds {
        ..HOUR_S => (seconds / MINUTE_S, "minute"),
        HOUR_S..DAY_S => (seconds / HOUR_S, "hour"),
        _ => (seconds / DAY_S, "day"),
    };
    pluralize(count.unsigned_abs(), unit)
}

/// A channel's display name.
pub fn channel(id: &str) -> String {
    match id {
        "sms" => "SMS".to_owned(),
        "email" | "e_mail" => "e-mail".to_owned(),
        "push" => "push message".to_owned(),
        "desk" => "help desk".to_owned(),
        "web" => "website".to_owned(),
        "ivr" => "phone menu".to_owned(),
        "preferred" => "the preferred channel".to_owned(),
        "crm" => "CRM".to_owned(),
        "any" => "every channel".to_owned(),
        other => humanize(other),
    }
}

/// Turns an id into words: `sms_bundle` becomes `SMS bundle`.
pub fn humanize(id: &str) -> String {
    let format_word =
        |word: &str| if ACRONYMS.contains(&word) { word.to_uppercase() } else { word.to_owned() };
    id.split(['_', '-', ' ']).map(format_word).collect::<Vec<_>>().join(" ")
}

/// Like [`humanize`], with a capital first letter.
pub fn id_label(id: &str) -> String {
    capitalize(&humanize(id))
}

/// The label of an offer's `owner`, which for a partner is its name.
pub fn owner_label(owner: &str) -> String {
    id_label(owner.trim_start_matches("partner:"))
}

/// Formats an integer with thousands separators: `1,234,567`.
pub fn format_count(number: u64) -> String {
    let digits = number.to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(|group| String::from_utf8_lossy(group));
    groups.collect::<Vec<_>>().join(",")
}

/// Formats a number with `places` decimals and thousands separators.
pub fn format_decimal(number: f64, places: usize) -> String {
    let digits = format!("{:.places$}", number.abs());
    let (whole, fraction) = digits.split_once('.').unwrap_or((&digits, ""));
    let whole = whole.parse().map_or_else(|_| whole.to_owned(), format_count);
    let sign =
        if number < 0.0 && digits.bytes().any(|digit| (b'1'..=b'9').contains(&digit)) { "−" } else { "" };
    let point = if fraction.is_empty() { "" } else { "." };
    format!("{sign}{whole}{point}{fraction}")
}

/// Formats a number compactly, keeping the digits that matter.
pub fn format_number(number: f64) -> String {
    let places = if number.fract().abs() < 0.005 { 0 } else { 2 };
    format_decimal(number, places)
}

/// `1 day`, `2 days`
pub fn pluralize(count: u64, singular: &str) -> String {
    format!("{} {singular}{}", format_count(count), if count == 1 { "" } else { "s" })
}

pub fn percent(share: f64) -> String {
    let places = if (share * 100.0).abs() < 10.0 { 1 } else { 0 };
    // The non-breaking space keeps the percent sign with its number.
    format!("{}\u{a0}%", format_decimal(share * 100.0, places))
}

/// Converts the first letter to upper case.
pub fn capitalize(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map_or_else(String::new, |first| first.to_uppercase().chain(chars).collect())
}

/// Renders text in backticks as `<code>`.
pub fn with_code_spans(text: &str) -> Html {
    html! { @for (index, part) in text.split('`').enumerate() { @if index % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// Replaces each placeholder in a template with `…`.
pub fn elide_placeholders(text: &str) -> String {
    let mut parts = text.split("{{");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |output, part| {
        format!("{output}…{}", part.split_once("}}").map_or("", |(_, rest)| rest))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn numbers_are_formatted_for_people() {
        let check = |actual: String, expected: &str| assert_eq!(actual, expected);
        check(format_count(1_234_567), "1,234,567");
        check(format_count(12), "12");
        check(format_decimal(-1234.5, 2), "−1,234.50");
        check(format_decimal(-0.001, 2), "0.00");
        check(format_number(14_776.0), "14,776");
        check(format_number(58.7), "58.70");
        check(percent(0.0834), "8.3\u{a0}%");
        check(percent(0.5), "50\u{a0}%");
        check(pluralize(1, "day"), "1 day");
        check(humanize("first-4g_sms"), "first 4G SMS");
        check(elide_placeholders("{{ t.name | 'Hello' }}, use {{ t.mb }} MB"), "…, use … MB");
    }

    #[test]
    fn times_are_formatted_relative_to_the_reader() {
        let formatter = Formatter::new(1_798_000_000_000, None);
        let check = |at: &str, expected: &str, expected_relative: &str| {
            let time = Time(playbook::Timestamp::parse(at).expect("a time"));
            let actual = formatter.timestamp(time).into_string();
            assert!(actual.contains(&format!(">{expected}</time>")), "{actual}");
            assert_eq!(formatter.relative_time(time), expected_relative, "{at}");
        };
        check("2026-12-23T04:26:40Z", "04:26", "now");
        check("2026-12-23T02:00:00Z", "02:00", "2 hours ago");
        check("2026-12-25T04:26:40Z", "25 Dec, 04:26", "in 2 days");
        check("2025-01-02T04:26:40Z", "2 Jan 2025", "720 days ago");
        assert_eq!(formatter.timestamp(None).into_string(), "");
    }

    #[test]
    fn user_input_is_escaped() {
        let actual = Formatter::new(0, None).value(&json!("<script>alert(1)</script>")).into_string();
        assert_eq!(actual, "<bdi>&lt;script&gt;alert(1)&lt;/script&gt;</bdi>");
    }
}
