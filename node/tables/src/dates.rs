//! Days and times as people write them. A time without an offset is in the mapping's zone, or else in UTC.

use jiff::tz::TimeZone;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrittenTime {
    /// The moment, with UTC in the place of a missing offset.
    pub as_utc: Timestamp,
    /// Whether it names its offset.
    pub has_offset: bool,
}

impl WrittenTime {
    /// The moment, with this zone in the place of a missing offset.
    pub fn in_zone(self, zone: Option<&TimeZone>) -> Timestamp {
        zone.filter(|_| !self.has_offset).map_or(self.as_utc, |zone| self.as_utc.same_clock_time_in(zone))
    }

    /// Whether it is a date alone. Databases and pandas write those with the time 00:00.
    pub fn is_date(self) -> bool {
        !self.has_offset && self.as_utc.ms() % DAY_MS == 0
    }
}

/// Whether the day or the month comes first, where the year does not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DateOrder {
    /// `31/12/2026`
    #[default]
    DayFirst,
    /// `12/31/2026`
    MonthFirst,
}

/// How days are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DateStyle {
    /// What comes first.
    pub order: DateOrder,
    /// Years may have two digits; those from 70 on are of the last century.
    pub short_years: bool,
}

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

impl DateStyle {
    /// By a pattern such as `DD.MM.YYYY`; what it says of hours is not looked at.
    pub fn named(pattern: &str) -> Option<DateStyle> {
        let day = pattern.split([' ', 'T']).next()?.to_ascii_uppercase();
        let parts: Vec<&str> = day.split(['.', '/', '-']).collect();
        let style = |order, year: &str| Some(DateStyle { order, short_years: year == "YY" });
        match parts[..] {
            ["DD" | "D", "MM" | "M", year @ ("YYYY" | "YY")] => style(DateOrder::DayFirst, year),
            ["MM" | "M", "DD" | "D", year @ ("YYYY" | "YY")] => style(DateOrder::MonthFirst, year),
            ["YYYY", "MM" | "M", "DD" | "D"] => style(DateOrder::DayFirst, "YYYY"),
            [compact] if compact.starts_with("YYYYMMDD") => style(DateOrder::DayFirst, "YYYY"),
            _ => None,
        }
    }

    /// A moment, in UTC unless it has an offset; `None` when it is none that is written so.
    pub fn read(self, cell: &str) -> Option<Timestamp> {
        self.parse(cell).map(|time| time.as_utc)
    }

    /// A time whose day and month can't be mistaken for each other.
    pub fn either(cell: &str) -> Option<WrittenTime> {
        match [DateOrder::DayFirst, DateOrder::MonthFirst]
            .map(|order| DateStyle { order, short_years: false }.parse(cell))
        {
            [Some(one), Some(other)] => (one == other).then_some(one),
            [one, other] => one.or(other),
        }
    }

    /// A time with or without an offset; `None` when it is none that is written so.
    pub fn parse(self, cell: &str) -> Option<WrittenTime> {
        let expanded = expand_compact(cell);
        let cell = expanded.as_deref().unwrap_or(cell);
        if let Some(as_utc) = Timestamp::parse(cell) {
            return Some(WrittenTime { as_utc, has_offset: true });
        }
        let (day, clock) =
            match cell.find([' ', 'T']).filter(|at| cell[..*at].ends_with(|c: char| c.is_ascii_digit())) {
                Some(at) if cell[at + 1..].contains(':') => (&cell[..at], cell[at + 1..].trim()),
                _ => (cell, "00:00"),
            };
        let (year, month, day) = self.read_day(day)?;
        let (clock, has_offset) = read_clock(clock)?;
        let as_utc = Timestamp::parse(&format!("{year:04}-{month:02}-{day:02}T{clock}"))?;
        Some(WrittenTime { as_utc, has_offset })
    }

    fn read_day(self, text: &str) -> Option<(u16, u16, u16)> {
        let parts: Vec<&str> =
            text.split(['.', '/', '-', ' ', ',']).filter(|part| !part.is_empty()).collect();
        let number =
            |text: &str| text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse::<u16>().ok())?;
        let [first, second, third] = parts[..] else {
            let is_day = text.len() == 8 && text.is_ascii();
            return is_day.then(|| Some((number(&text[..4])?, number(&text[4..6])?, number(&text[6..])?)))?;
        };
        if first.len() == 4 {
            return Some((number(first)?, month(second).or_else(|| number(second))?, number(third)?));
        }
        let named = month(second).map(|month| (month, first)).or_else(|| Some((month(first)?, second)));
        let year = match (third.len(), self.short_years || named.is_some()) {
            (4, _) => number(third)?,
            (2, true) => number(third).map(|year| if year < 70 { 2000 + year } else { 1900 + year })?,
            _ => return None,
        };
        if let Some((month, day)) = named {
            return Some((year, month, number(day)?));
        }
        let (first_number, second) = (number(first)?, number(second)?);
        // Nobody writes the month first before a point.
        let is_day_first = self.order == DateOrder::DayFirst || text[first.len()..].starts_with('.');
        let (day, month) = if is_day_first { (first_number, second) } else { (second, first_number) };
        Some((year, month, day))
    }
}

/// `20261226093000` as `2026-12-26 09:30:00`. It may lack seconds, have a `T` or a blank in it, and end in a fraction or an offset.
fn expand_compact(cell: &str) -> Option<String> {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let (day, rest) = cell.split_at_checked(8).filter(|(day, _)| digits(day) == 8)?;
    let rest = rest.strip_prefix(['T', ' ']).unwrap_or(rest);
    let (clock, offset) = rest.split_at(digits(rest));
    let seconds = match clock.len() {
        4 => "00".to_owned(),
        6 => clock[4..].to_owned(),
        9 => format!("{}.{}", &clock[4..6], &clock[6..]),
        _ => return None,
    };
    // Other long numbers, such as phone numbers, are no times.
    let is_recent = day.starts_with("19") || day.starts_with("20");
    let (year, month, day) = (&day[..4], &day[4..6], &day[6..]);
    is_recent.then(|| format!("{year}-{month}-{day} {}:{}:{seconds}{offset}", &clock[..2], &clock[2..4]))
}

/// A month by its English name or the beginning of it.
fn month(name: &str) -> Option<u16> {
    let begin = name.get(..3)?.to_ascii_lowercase();
    MONTHS.iter().position(|month| *month == begin).and_then(|place| u16::try_from(place + 1).ok())
}

/// `9:05 PM`, `21:05:00.5+0200` as RFC 3339 has it, and whether it names its offset.
fn read_clock(text: &str) -> Option<(String, bool)> {
    let upper = text.to_ascii_uppercase();
    let (text, shift) = match (upper.strip_suffix("AM"), upper.strip_suffix("PM")) {
        (Some(clock), _) => (clock.trim(), Some(0)),
        (_, Some(clock)) => (clock.trim(), Some(12)),
        _ => (upper.as_str(), None),
    };
    let end = text.find(['Z', '+', '-', ' ']).unwrap_or(text.len());
    let (clock, offset) = (&text[..end], text[end..].trim());
    let has_offset = !offset.is_empty();
    let offset = match offset {
        "" | "Z" | "UTC" | "GMT" => "Z".to_owned(),
        given if given.len() == 3 => format!("{given}:00"),
        given if given.len() == 5 && !given.contains(':') => {
            format!("{}:{}", given.get(..3)?, given.get(3..)?)
        }
        given => given.to_owned(),
    };
    let (hour, rest) = clock.split_once(':')?;
    let hour: u8 = hour.parse().ok()?;
    let hour = match shift {
        Some(shift) if (1..=12).contains(&hour) => hour % 12 + shift,
        Some(_) => return None,
        None => hour,
    };
    let seconds = if rest.contains(':') { "" } else { ":00" };
    Some((format!("{hour:02}:{rest}{seconds}{offset}"), has_offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_is_read_as_its_writer_meant_it() {
        let check = |cell: &str, day_first: Option<&str>, month_first: Option<&str>| {
            for (order, expected) in [(DateOrder::DayFirst, day_first), (DateOrder::MonthFirst, month_first)]
            {
                let read = DateStyle { order, short_years: false }.read(cell).map(|at| at.to_string());
                assert_eq!(read.as_deref(), expected, "{cell} {order:?}");
            }
        };
        let same = |cell: &str, expected: &str| check(cell, Some(expected), Some(expected));
        same("2026-02-03T10:00:00+01:00", "2026-02-03T09:00:00Z");
        same("2026-02-03", "2026-02-03T00:00:00Z");
        same("2026/02/03", "2026-02-03T00:00:00Z");
        same("20260203", "2026-02-03T00:00:00Z");
        same("20260203180507", "2026-02-03T18:05:07Z");
        same("202602031805", "2026-02-03T18:05:00Z");
        same("20260203T180507+0100", "2026-02-03T17:05:07Z");
        same("20260203180507250", "2026-02-03T18:05:07.25Z");
        same("2026-02-03 00:00:00", "2026-02-03T00:00:00Z");
        same("2026-02-03 18:05:07.250", "2026-02-03T18:05:07.25Z");
        same("2026-02-03 18:05+0100", "2026-02-03T17:05:00Z");
        same("2026-02-03 18:05 UTC", "2026-02-03T18:05:00Z");
        same("03.02.2026", "2026-02-03T00:00:00Z");
        same("3.2.2026 9:05", "2026-02-03T09:05:00Z");
        same("03-FEB-2026", "2026-02-03T00:00:00Z");
        same("03-FEB-26", "2026-02-03T00:00:00Z");
        same("Feb 3, 2026", "2026-02-03T00:00:00Z");
        check("03/02/2026", Some("2026-02-03T00:00:00Z"), Some("2026-03-02T00:00:00Z"));
        check("31/01/2026", Some("2026-01-31T00:00:00Z"), None);
        check("01/31/2026 9:05 PM", None, Some("2026-01-31T21:05:00Z"));
        check("01/31/2026 12:00 AM", None, Some("2026-01-31T00:00:00Z"));
        for cell in [
            "",
            "46000",
            "1770076800",
            "1770076800000",
            "491701101010",
            "20260203250000",
            "03.02.26",
            "2026-02-30",
            "32.01.2026",
            "yesterday",
            "2026-02",
            "01/02",
            "ä.ö.2026",
        ] {
            check(cell, None, None);
        }
    }

    #[test]
    fn a_pattern_names_the_order() {
        let check = |pattern: &str, cell: &str, expected: &str| {
            let read = DateStyle::named(pattern).and_then(|style| style.read(cell)).map(|at| at.to_string());
            assert_eq!(read.unwrap_or_default(), expected, "{pattern} {cell}");
        };
        check("DD.MM.YYYY", "03/02/2026", "2026-02-03T00:00:00Z");
        check("MM/DD/YYYY", "03/02/2026", "2026-03-02T00:00:00Z");
        check("dd.mm.yy HH:MM", "03.02.26 10:00", "2026-02-03T10:00:00Z");
        check("DD.MM.YY", "03.02.99", "1999-02-03T00:00:00Z");
        check("YYYY-MM-DD", "2026-02-03", "2026-02-03T00:00:00Z");
        assert!(DateStyle::named("tomorrow").is_none() && DateStyle::named("MM.YYYY").is_none());
    }
}
