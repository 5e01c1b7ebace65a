//! Formats times, amounts and names, using the playbook's labels and the tenant's time zone.

use jiff::tz::TimeZone;
use jiff::{Timestamp, Zoned};
use maud::{Markup, html};
use node_api::time::Time;
use playbook::Playbook;
use serde_json::Value as Json;
use std::sync::Arc;

const MINUTE_S: i64 = 60;
const HOUR_S: i64 = 60 * MINUTE_S;
const DAY_S: i64 = 24 * HOUR_S;
/// Words of telecoms that people write in capitals.
const CAPITALS: [&str; 13] =
    ["clv", "sms", "sim", "esim", "gb", "mb", "tv", "nps", "dsl", "3g", "4g", "5g", "crm"];

/// Formats API values relative to a fixed current time.
#[derive(Clone)]
pub struct Formatter {
    now: Zoned,
    playbook: Option<Arc<Playbook>>,
}

impl Formatter {
    /// At this moment, in milliseconds since 1970.
    pub fn new(now_ms: i64, playbook: Option<Arc<Playbook>>) -> Self {
        let zone = playbook.as_ref().map_or(TimeZone::UTC, |playbook| playbook.tenant.zone.clone());
        let now = Timestamp::from_millisecond(now_ms).unwrap_or(Timestamp::UNIX_EPOCH).to_zoned(zone);
        Formatter { now, playbook }
    }

    /// The active playbook, which supplies labels.
    pub fn playbook(&self) -> Option<&Playbook> {
        self.playbook.as_deref()
    }

    /// This moment.
    pub fn now(&self) -> &Zoned {
        &self.now
    }

    /// A moment as people say it: the hour of today, the day of another. The exact one stands in the title.
    pub fn moment(&self, at: impl Into<Option<Time>>) -> Markup {
        self.moment_as(at.into(), "%H:%M")
    }

    /// The same to the second, where things follow each other fast.
    pub fn second(&self, at: impl Into<Option<Time>>) -> Markup {
        self.moment_as(at.into(), "%H:%M:%S")
    }

    fn moment_as(&self, at: Option<Time>, today: &str) -> Markup {
        let Some(Time(at)) = at else { return html! {} };
        let at = at.to_jiff().to_zoned(self.now.time_zone().clone());
        let form = match (at.date() == self.now.date(), at.year() == self.now.year()) {
            (true, _) => today,
            (false, true) => "%-d %b, %H:%M",
            (false, false) => "%-d %b %Y",
        };
        let exact = at.strftime("%A, %-d %B %Y, %H:%M:%S %Z").to_string();
        html! { time datetime=(at.timestamp().to_string()) title=(exact) { (at.strftime(form).to_string()) } }
    }

    /// How long ago a moment was, or how far ahead it is.
    pub fn distance(&self, at: Time) -> String {
        let seconds = at.0.to_jiff().as_second() - self.now.timestamp().as_second();
        match (span(seconds.abs()), seconds) {
            (_, -59..=59) => "now".to_owned(),
            (span, ..0) => format!("{span} ago"),
            (span, _) => format!("in {span}"),
        }
    }

    /// An amount in the tenant's money.
    pub fn money(&self, amount: f64) -> String {
        let currency = self.playbook().map_or("", |playbook| &playbook.tenant.currency);
        format!("{currency} {}", decimals(amount, 2)).trim().to_owned()
    }

    /// What a tag is called.
    pub fn tag(&self, id: &str) -> String {
        let tag = self.playbook().and_then(|playbook| playbook.tag(id));
        tag.map_or_else(|| plain(id), |tag| tag.text.to_string())
    }

    /// An offer's title in the active playbook.
    pub fn offer(&self, id: &str) -> String {
        let offer = self.playbook().and_then(|playbook| playbook.offer(id));
        offer.map_or_else(|| plain(id), |offer| offer.title.to_string())
    }

    /// The title that an answer gives an offer, or else that of the playbook.
    pub fn titled(&self, id: &str, title: Option<&str>) -> String {
        title.filter(|title| !title.is_empty()).map_or_else(|| self.offer(id), str::to_owned)
    }

    pub fn value(&self, value: &Json) -> Markup {
        match value {
            Json::Null => html! { "unknown" },
            Json::Bool(is) => html! { (if *is { "yes" } else { "no" }) },
            Json::Number(number) => html! { (written(number.as_f64().unwrap_or_default())) },
            Json::String(text) if is_moment(text) => self.moment(playbook::Timestamp::parse(text).map(Time)),
            Json::String(text) => html! { bdi { (text) } },
            Json::Array(all) => {
                html! { @for (at, one) in all.iter().enumerate() { @if at > 0 { ", " } (self.value(one)) } }
            }
            Json::Object(all) => {
                html! { @for (at, (key, one)) in all.iter().enumerate() { @if at > 0 { ", " } (plain(key)) " " (self.value(one)) } }
            }
        }
    }
}

fn is_moment(text: &str) -> bool {
    text.len() >= 20 && text.as_bytes()[10] == b'T' && text.parse::<Timestamp>().is_ok()
}

/// A length of time in its largest unit.
pub fn span(seconds: i64) -> String {
    let (count, unit) = match seconds {
        ..HOUR_S => (seconds / MINUTE_S, "minute"),
        HOUR_S..DAY_S => (seconds / HOUR_S, "hour"),
        _ => (seconds / DAY_S, "day"),
    };
    many(count.unsigned_abs(), unit)
}

/// A channel as people call it.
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
        other => plain(other),
    }
}

/// An id as words.
pub fn plain(id: &str) -> String {
    let word = |word: &str| if CAPITALS.contains(&word) { word.to_uppercase() } else { word.to_owned() };
    id.split(['_', '-', ' ']).map(word).collect::<Vec<_>>().join(" ")
}

/// A number with its thousands apart: `1,234,567`.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(|group| String::from_utf8_lossy(group));
    groups.collect::<Vec<_>>().join(",")
}

/// A number with so many decimals, and its thousands apart.
pub fn decimals(number: f64, places: usize) -> String {
    let written = format!("{:.places$}", number.abs());
    let (whole, rest) = written.split_once('.').unwrap_or((&written, ""));
    let whole = whole.parse().map_or_else(|_| whole.to_owned(), grouped);
    let sign =
        if number < 0.0 && written.bytes().any(|digit| (b'1'..=b'9').contains(&digit)) { "−" } else { "" };
    let point = if rest.is_empty() { "" } else { "." };
    format!("{sign}{whole}{point}{rest}")
}

/// Formats a number compactly, keeping the digits that matter.
pub fn written(number: f64) -> String {
    let places = if number.fract().abs() < 0.005 { 0 } else { 2 };
    decimals(number, places)
}

/// `1 day`, `2 days`
pub fn many(count: u64, one: &str) -> String {
    format!("{} {one}{}", grouped(count), if count == 1 { "" } else { "s" })
}

pub fn percent(share: f64) -> String {
    let places = if (share * 100.0).abs() < 10.0 { 1 } else { 0 };
    // A sign never stands alone on a line.
    format!("{}\u{a0}%", decimals(share * 100.0, places))
}

/// Text whose first letter is a capital.
pub fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

/// A sentence with what stands in backticks as code.
pub fn marked(text: &str) -> Markup {
    html! { @for (place, part) in text.split('`').enumerate() { @if place % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// A text for customers with `…` for what is filled in for each.
pub fn unfilled(text: &str) -> String {
    let mut parts = text.split("{{");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |told, part| format!("{told}…{}", part.split_once("}}").map_or("", |(_, rest)| rest)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn numbers_are_formatted_for_people() {
        let check = |told: String, expected: &str| assert_eq!(told, expected);
        check(grouped(1_234_567), "1,234,567");
        check(grouped(12), "12");
        check(decimals(-1234.5, 2), "−1,234.50");
        check(decimals(-0.001, 2), "0.00");
        check(written(14_776.0), "14,776");
        check(written(58.7), "58.70");
        check(percent(0.0834), "8.3\u{a0}%");
        check(percent(0.5), "50\u{a0}%");
        check(many(1, "day"), "1 day");
        check(plain("first-4g_sms"), "first 4G SMS");
        check(unfilled("{{ t.name | 'Hello' }}, use {{ t.mb }} MB"), "…, use … MB");
    }

    #[test]
    fn times_are_formatted_relative_to_the_reader() {
        let formatter = Formatter::new(1_798_000_000_000, None);
        let check = |at: &str, expected: &str, distance: &str| {
            let time = Time(playbook::Timestamp::parse(at).expect("a time"));
            let told = formatter.moment(time).into_string();
            assert!(told.contains(&format!(">{expected}</time>")), "{told}");
            assert_eq!(formatter.distance(time), distance, "{at}");
        };
        check("2026-12-23T04:26:40Z", "04:26", "now");
        check("2026-12-23T02:00:00Z", "02:00", "2 hours ago");
        check("2026-12-25T04:26:40Z", "25 Dec, 04:26", "in 2 days");
        check("2025-01-02T04:26:40Z", "2 Jan 2025", "720 days ago");
        assert_eq!(formatter.moment(None).into_string(), "");
    }

    #[test]
    fn words_of_people_stay_text() {
        let told = Formatter::new(0, None).value(&json!("<script>alert(1)</script>")).into_string();
        assert_eq!(told, "<bdi>&lt;script&gt;alert(1)&lt;/script&gt;</bdi>");
    }
}
