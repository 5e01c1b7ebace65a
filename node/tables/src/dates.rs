//! Parses dates and times in common human formats. A time without an offset is in the mapping's zone, or else in UTC.

use jiff::tz::TimeZone;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParsedTime {
    /// The time, assuming UTC if the text had no offset.
    pub as_utc: Timestamp,
    /// Whether the text had an explicit offset.
    pub has_offset: bool,
}

impl ParsedTime {
    /// The time, assuming `zone` if the text had no offset.
    pub fn in_zone(self, zone: Option<&TimeZone>) -> Timestamp {
        zone.filter(|_| !self.has_offset).map_or(self.as_utc, |zone| self.as_utc.same_clock_time_in(zone))
    }

    /// Resolves a time in the hour that repeats at the end of daylight saving time to its second occurrence.
    pub fn at_the_latest(self, zone: Option<&TimeZone>) -> ParsedTime {
        let clock = jiff::tz::Offset::UTC.to_datetime(self.as_utc.to_jiff());
        let later = zone
            .filter(|_| !self.has_offset)
            .and_then(|zone| zone.to_ambiguous_timestamp(clock).later().ok());
        later.map_or(self, |at| ParsedTime { as_utc: at.into(), has_offset: true })
    }

    /// Whether it is a date alone. Databases and pandas write those with the time 00:00.
    pub fn is_date(self) -> bool {
        !self.has_offset && self.as_utc.ms() % DAY_MS == 0
    }
}

/// Whether the day or the month comes first, in dates that do not start with the year.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DateOrder {
    /// `31/12/2026`
    #[default]
    DayFirst,
    /// `12/31/2026`
    MonthFirst,
    /// `261231`, with a year of this century.
    ShortYearFirst,
}

playbook::string_enum! {
    /// The unit of a time that is counted from 1970.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum EpochUnit {
        Days = "days",
        /// A spreadsheet's days, which count from 30 December 1899 instead.
        Excel = "excel",
        Seconds = "seconds",
        Milliseconds = "milliseconds",
        Microseconds = "microseconds",
        Nanoseconds = "nanoseconds",
    }
}

const EXCEL_DAYS_TO_1970: f64 = 25_569.0;

/// Whether a cell is a spreadsheet's day from 1982 to 2119. As days since 1970 it would be after 2051.
pub fn is_excel_day(cell: &str) -> bool {
    cell.replace(',', ".").parse().is_ok_and(|number: f64| (30_000.0..80_000.0).contains(&number))
}

impl EpochUnit {
    /// Parses a number in the first unit, from seconds down, in which it is before the year 5138.
    pub fn parse_by_size(cell: &str) -> Option<ParsedTime> {
        let unit = match cell.parse::<f64>().ok()?.abs() {
            ..1e11 => EpochUnit::Seconds,
            1e11..1e14 => EpochUnit::Milliseconds,
            1e14..1e17 => EpochUnit::Microseconds,
            _ => EpochUnit::Nanoseconds,
        };
        unit.parse(cell)
    }

    /// Like [`EpochUnit::parse_by_size`], but only from September 2001 to 2099. Other numbers may be days, or no times at all.
    pub fn parse_recent(cell: &str) -> Option<ParsedTime> {
        EpochUnit::parse_by_size(cell)
            .filter(|time| (1_000_000_000_000..4_102_444_800_000).contains(&time.as_utc.ms()))
    }

    pub fn parse(self, cell: &str) -> Option<ParsedTime> {
        let number =
            if self == EpochUnit::Excel { cell.replace(',', ".").parse::<f64>() } else { cell.parse() };
        // A column of a spreadsheet may also hold dates such as 20260314.
        let number =
            number.ok().filter(|number| number.is_finite() && (self != EpochUnit::Excel || *number < 1e7))?;
        let ms = match self {
            EpochUnit::Days => number * DAY_MS as f64,
            EpochUnit::Excel => (number - EXCEL_DAYS_TO_1970) * DAY_MS as f64,
            EpochUnit::Seconds => number * 1e3,
            EpochUnit::Milliseconds => number,
            EpochUnit::Microseconds => number / 1e3,
            EpochUnit::Nanoseconds => number / 1e6,
        };
        Some(ParsedTime {
            as_utc: Timestamp::from_ms(ms.round() as i64),
            has_offset: !matches!(self, EpochUnit::Days | EpochUnit::Excel),
        })
    }
}

/// A date format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DateStyle {
    pub order: DateOrder,
    /// Whether two-digit years are accepted. 70 to 99 mean 1970 to 1999.
    pub short_years: bool,
}

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

impl DateStyle {
    /// Parses a pattern such as `DD.MM.YYYY`. Its time part is ignored.
    pub fn from_pattern(pattern: &str) -> Option<DateStyle> {
        let day = pattern.split([' ', 'T']).next()?.to_ascii_uppercase();
        let parts: Vec<&str> = day.split(['.', '/', '-']).collect();
        let style = |order, year: &str| Some(DateStyle { order, short_years: year == "YY" });
        match parts[..] {
            ["DD" | "D", "MM" | "M", year @ ("YYYY" | "YY")] => style(DateOrder::DayFirst, year),
            ["MM" | "M", "DD" | "D", year @ ("YYYY" | "YY")] => style(DateOrder::MonthFirst, year),
            ["YYYY", "MM" | "M", "DD" | "D"] => style(DateOrder::DayFirst, "YYYY"),
            [compact] if compact.starts_with("YYYYMMDD") => style(DateOrder::DayFirst, "YYYY"),
            [compact] if compact.starts_with("YYMMDD") => style(DateOrder::ShortYearFirst, "YY"),
            _ => None,
        }
    }

    /// Parses a time, assuming UTC if it has no offset. `None` if the cell does not match this format.
    pub fn parse_utc(self, cell: &str) -> Option<Timestamp> {
        self.parse(cell).map(|time| time.as_utc)
    }

    /// Parses a time only if its day and month can't be confused.
    pub fn parse_unambiguous(cell: &str) -> Option<ParsedTime> {
        match [DateOrder::DayFirst, DateOrder::MonthFirst]
            .map(|order| DateStyle { order, short_years: false }.parse(cell))
        {
            [Some(day_first), Some(month_first)] => (day_first == month_first).then_some(day_first),
            [day_first, month_first] => day_first.or(month_first),
        }
    }

    /// Parses a time with or without an offset. `None` if the cell does not match this format.
    pub fn parse(self, cell: &str) -> Option<ParsedTime> {
        if self.order == DateOrder::ShortYearFirst {
            let style = DateStyle::default();
            return style.parse(&format!("20{cell}")).or_else(|| style.parse(cell));
        }

        let expanded = expand_compact(cell);
        let cell = expanded.as_deref().unwrap_or(cell);
        if let Some(as_utc) = Timestamp::parse(cell) {
            return Some(ParsedTime { as_utc, has_offset: true });
        }
        let (day, clock) = split_date_and_time(cell).unwrap_or((cell, "00:00"));
        let (year, month, day) = self.parse_date(day)?;
        let (clock, has_offset) = parse_time_of_day(clock)?;
        let as_utc = Timestamp::parse(&format!("{year:04}-{month:02}-{day:02}T{clock}"))?;
        // "No end" is the same in every zone.
        Some(ParsedTime { as_utc, has_offset: has_offset || as_utc == Timestamp::MAX })
    }

    fn parse_date(self, text: &str) -> Option<(u16, u16, u16)> {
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
        let named_month = month(second).map(|month| (month, first)).or_else(|| Some((month(first)?, second)));
        let year = match (third.len(), self.short_years || named_month.is_some()) {
            (4, _) => number(third)?,
            (2, true) => number(third).map(|year| if year < 70 { 2000 + year } else { 1900 + year })?,
            _ => return None,
        };
        if let Some((month, day)) = named_month {
            return Some((year, month, number(day)?));
        }
        let first_number = number(first)?;
        let second = number(second)?;
        // Dates with dots always start with the day.
        let is_day_first = self.order == DateOrder::DayFirst || text[first.len()..].starts_with('.');
        let (day, month) = if is_day_first { (first_number, second) } else { (second, first_number) };
        Some((year, month, day))
    }
}

/// Splits at the separator before the hour. The date may contain spaces or a `T` itself, as in `31 OCT 2026`.
fn split_date_and_time(cell: &str) -> Option<(&str, &str)> {
    let (date_and_hour, _) = cell.split_once(':')?;
    let (index, _) = date_and_hour
        .rmatch_indices([' ', 'T'])
        .find(|(index, _)| cell[..*index].ends_with(|ch: char| ch.is_ascii_digit()))?;
    Some((&cell[..index], cell[index + 1..].trim()))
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
    // Reject other long numbers, such as phone numbers.
    let is_plausible = day.starts_with("19") || day.starts_with("20") || day == "99991231";
    let year = &day[..4];
    let month = &day[4..6];
    let day = &day[6..];
    is_plausible.then(|| format!("{year}-{month}-{day} {}:{}:{seconds}{offset}", &clock[..2], &clock[2..4]))
}

/// The number of a month, from its English name or abbreviation.
fn month(name: &str) -> Option<u16> {
    let prefix = name.get(..3)?.to_ascii_lowercase();
    MONTHS.iter().position(|month| *month == prefix).and_then(|index| u16::try_from(index + 1).ok())
}

/// Converts a time such as `9:05 PM` or `21:05:00.5+0200` to RFC 3339, and returns whether it had an offset.
fn parse_time_of_day(text: &str) -> Option<(String, bool)> {
    let upper = text.to_ascii_uppercase();
    let (text, shift) = match (upper.strip_suffix("AM"), upper.strip_suffix("PM")) {
        (Some(clock), _) => (clock.trim(), Some(0)),
        (_, Some(clock)) => (clock.trim(), Some(12)),
        _ => (upper.as_str(), None),
    };
    let end = text.find(['Z', '+', '-', ' ']).unwrap_or(text.len());
    let clock = &text[..end];
    let offset = text[end..].trim();
    let has_offset = !offset.is_empty();
    let offset = match offset {
        "" | "Z" | "UTC" | "GMT" => "Z".to_owned(),
        explicit if explicit.len() == 3 => format!("{explicit}:00"),
        explicit if explicit.len() == 5 && !explicit.contains(':') => {
            format!("{}:{}", explicit.get(..3)?, explicit.get(3..)?)
        }
        explicit => explicit.to_owned(),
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
    fn common_date_formats_are_parsed() {
        let check = |cell: &str, day_first: Option<&str>, month_first: Option<&str>| {
            for (order, expected) in [(DateOrder::DayFirst, day_first), (DateOrder::MonthFirst, month_first)]
            {
                let parsed = DateStyle { order, short_years: false }.parse_utc(cell).map(|at| at.to_string());
                assert_eq!(parsed.as_deref(), expected, "{cell} {order:?}");
            }
        };
        let check_both_orders = |cell: &str, expected: &str| check(cell, Some(expected), Some(expected));
        check_both_orders("2026-02-03T10:00:00+01:00", "2026-02-03T09:00:00Z");
        check_both_orders("2026-02-03", "2026-02-03T00:00:00Z");
        check_both_orders("2026/02/03", "2026-02-03T00:00:00Z");
        check_both_orders("20260203", "2026-02-03T00:00:00Z");
        check_both_orders("20260203180507", "2026-02-03T18:05:07Z");
        check_both_orders("202602031805", "2026-02-03T18:05:00Z");
        check_both_orders("20260203T180507+0100", "2026-02-03T17:05:07Z");
        check_both_orders("20260203180507250", "2026-02-03T18:05:07.25Z");
        check_both_orders("2026-02-03 00:00:00", "2026-02-03T00:00:00Z");
        check_both_orders("2026-02-03 18:05:07.250", "2026-02-03T18:05:07.25Z");
        check_both_orders("2026-02-03 18:05+0100", "2026-02-03T17:05:00Z");
        check_both_orders("2026-02-03 18:05 UTC", "2026-02-03T18:05:00Z");
        check_both_orders("03.02.2026", "2026-02-03T00:00:00Z");
        check_both_orders("3.2.2026 9:05", "2026-02-03T09:05:00Z");
        check_both_orders("03-FEB-2026", "2026-02-03T00:00:00Z");
        check_both_orders("03-FEB-26", "2026-02-03T00:00:00Z");
        check_both_orders("Feb 3, 2026", "2026-02-03T00:00:00Z");
        check_both_orders("31-OCT-2026 09:00", "2026-10-31T09:00:00Z");
        check_both_orders("31 Oct 2026  09:00", "2026-10-31T09:00:00Z");
        check_both_orders("Oct 31, 2026 9:00 AM", "2026-10-31T09:00:00Z");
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
    fn a_pattern_determines_the_date_order() {
        let check = |pattern: &str, cell: &str, expected: &str| {
            let parsed = DateStyle::from_pattern(pattern)
                .and_then(|style| style.parse_utc(cell))
                .map(|at| at.to_string());
            assert_eq!(parsed.unwrap_or_default(), expected, "{pattern} {cell}");
        };
        check("DD.MM.YYYY", "03/02/2026", "2026-02-03T00:00:00Z");
        check("MM/DD/YYYY", "03/02/2026", "2026-03-02T00:00:00Z");
        check("dd.mm.yy HH:MM", "03.02.26 10:00", "2026-02-03T10:00:00Z");
        check("DD.MM.YY", "03.02.99", "1999-02-03T00:00:00Z");
        check("YYYY-MM-DD", "2026-02-03", "2026-02-03T00:00:00Z");
        assert!(
            DateStyle::from_pattern("tomorrow").is_none() && DateStyle::from_pattern("MM.YYYY").is_none()
        );
    }
}
