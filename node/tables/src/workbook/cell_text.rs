//! Formats a typed cell as text that parses unambiguously.
//!
//! An id stored as a number with more digits than a spreadsheet keeps is written as stored, without its last digits.

use calamine::{DataRef, ExcelDateTime};

/// A spreadsheet keeps fifteen digits of a number.
const EXACT_MAX: f64 = 1e15;

/// The text of a cell with this number format, and how it differs from what a person sees.
pub fn format_cell(value: &DataRef<'_>, format: &str) -> (String, Option<&'static str>) {
    let text = match value {
        DataRef::Int(number) => return format_numeric_cell(*number as f64, format),
        DataRef::Float(number) => return format_numeric_cell(*number, format),
        DataRef::Error(_) => return (String::new(), Some("errors such as #N/A are read as empty")),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => text.clone(),
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::Bool(flag) => flag.to_string(),
        DataRef::DateTime(at) => time_text(at),
        DataRef::Empty => String::new(),
    };
    (text, None)
}

fn format_numeric_cell(number: f64, format: &str) -> (String, Option<&'static str>) {
    if let Some(text) = fill_template(number, format) {
        return (text, None);
    }
    let warning = match format {
        _ if format.contains('%') => Some("percentages are read as fractions, 15% as 0.15"),
        _ if format.contains('"') || format.ends_with(',') => {
            Some("numbers are read as they are stored, without the units or words of their format")
        }
        _ => None,
    };
    // Binary fractions leave noise beyond the digits that a spreadsheet shows.
    (number_text(format!("{number:.14e}").parse().unwrap_or(number)), warning)
}

/// Applies a number format for ids, postcodes or phone numbers to an integer, such as `00000`, `\+0` or `"K-"000-000`.
fn fill_template(number: f64, format: &str) -> Option<String> {
    if number.fract() != 0.0 || !(0.0..EXACT_MAX).contains(&number) || !format.ends_with(['0', '#']) {
        return None;
    }
    // Each character, and whether it stands for a digit.
    let mut template = Vec::new();
    let mut chars = format.chars();
    while let Some(ch) = chars.next() {
        match ch {
            '"' => template
                .extend(chars.by_ref().take_while(|literal| *literal != '"').map(|literal| (literal, false))),
            '\\' => template.push((chars.next()?, false)),
            '0' | '#' => template.push((ch, true)),
            '+' | '-' | '/' | '(' | ')' | ' ' => template.push((ch, false)),
            _ => return None,
        }
    }
    let first = template.iter().position(|(_, is_digit)| *is_digit)?;
    let prefix: String = template[..first].iter().map(|(ch, _)| ch).collect();
    // A currency, or groups of thousands.
    if prefix.contains(['$', '€', '£', '¥']) || prefix.ends_with(' ') || format.starts_with('#') {
        return None;
    }
    let mut digits = number.to_string();
    let mut reversed = String::new();
    for (ch, is_digit) in template[first..].iter().rev() {
        reversed.extend(if *is_digit {
            digits.pop().or_else(|| (*ch == '0').then_some('0'))
        } else {
            Some(*ch)
        });
    }
    Some(prefix + &digits + &reversed.chars().rev().collect::<String>())
}

/// Workbooks have no time zones, so the time has no offset.
fn time_text(at: &ExcelDateTime) -> String {
    if at.is_duration() || (0.0..1.0).contains(&at.as_f64()) {
        let seconds = (at.as_f64().abs() * 86_400.0).round() as u64;
        let sign = if at.as_f64() < 0.0 { "-" } else { "" };
        return format!("{sign}{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60);
    }
    let (year, month, day, hour, minute, second, milli) = at.to_ymd_hms_milli();
    let date = format!("{year:04}-{month:02}-{day:02}");
    match (hour, minute, second, milli) {
        (0, 0, 0, 0) => date,
        (.., 0) => format!("{date} {hour:02}:{minute:02}:{second:02}"),
        _ => format!("{date} {hour:02}:{minute:02}:{second:02}.{milli:03}"),
    }
}

/// Formats a number so that it parses unambiguously.
pub fn number_text(number: f64) -> String {
    if number.abs() >= EXACT_MAX {
        return format!("{number:E}").replace('E', "E+");
    }
    plain_decimal(number.to_string())
}

/// Pads exactly three decimals with a zero, because `1.234` could be read as having a thousands separator.
pub fn plain_decimal(text: String) -> String {
    let is_ambiguous = text.split_once('.').is_some_and(|(_, decimals)| decimals.len() == 3);
    if is_ambiguous { text + "0" } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_formatted_unambiguously() {
        let check = |number: f64, format: &str, expected: &str| {
            assert_eq!(format_numeric_cell(number, format).0, expected);
        };
        check(491_700_000_001.0, "General", "491700000001");
        check(-39.95, "0", "-39.95");
        check(2.345, "0.00", "2.3450");
        check(0.1 + 0.2, "", "0.3");
        check(8.949_020_000_001_23e19, "0", "8.94902000000123E+19");
        check(1067.0, "00000", "01067");
        check(4_917_012.0, "\\+0", "+4917012");
        check(17_012.0, "\\0#", "017012");
        check(1234.0, "\"K-\"000\\-000", "K-001-234");
        check(1234.0, "\"$\"0", "1234");
        check(1234.0, "#,##0", "1234");
    }
}
