//! Parses localised numbers: decimal point or comma, thousands separators, trailing minus, currency symbols.
//!
//! Numbers are returned as normalised strings, so that no precision is lost.

use std::borrow::Cow;

/// The decimal separator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Decimal {
    /// `1,234.50`
    #[default]
    Point,
    /// `1.234,50`
    Comma,
}

impl Decimal {
    pub fn parse(separator: &str) -> Option<Decimal> {
        match separator {
            "." => Some(Decimal::Point),
            "," => Some(Decimal::Comma),
            _ => None,
        }
    }

    /// Returns the decimal separator and the thousands separator.
    fn separators(self) -> (char, char) {
        match self {
            Decimal::Point => ('.', ','),
            Decimal::Comma => (',', '.'),
        }
    }
}

/// Normalises a number, or returns `None` if the cell is not a number in this format.
pub fn read_number(cell: &str, decimal: Decimal) -> Option<Cow<'_, str>> {
    if is_plain(cell, decimal) {
        return Some(Cow::Borrowed(cell));
    }
    let ascii: String = cell.chars().map(normalize_char).collect();
    let (negative, text) = split_sign(ascii.trim())?;
    let (point, group) = decimal.separators();
    let (number, exponent) = match text.split_once(['e', 'E']) {
        Some((number, exponent)) => (number, Some(exponent)),
        None => (text, None),
    };
    let (whole, decimals) = number.split_once(point).unwrap_or((number, ""));
    let whole_digits = strip_grouping(whole, group)?;
    let is_exponent = |text: &str| {
        is_digits(text.strip_prefix(['+', '-']).unwrap_or(text)) && whole_digits.len() == whole.len()
    };
    if !(decimals.is_empty() || is_digits(decimals))
        || whole.len() + decimals.len() == 0
        || !exponent.is_none_or(is_exponent)
    {
        return None;
    }
    let mut plain = String::with_capacity(cell.len() + 2);
    plain.push_str(if negative { "-" } else { "" });
    plain.push_str(if whole_digits.is_empty() { "0" } else { &whole_digits });
    if !decimals.is_empty() {
        plain.push('.');
        plain.push_str(decimals);
    }
    exponent.iter().for_each(|exponent| plain.extend(["e", exponent]));
    Some(Cow::Owned(plain))
}

/// Like [`read_number`], but accepts only integers.
pub fn read_integer(cell: &str, decimal: Decimal) -> Option<Cow<'_, str>> {
    let is_integer = |number: &str| {
        number.parse::<i64>().is_ok() || number.parse::<f64>().is_ok_and(|number| number.fract() == 0.0)
    };
    read_number(cell, decimal).filter(|number| is_integer(number))
}

/// Whether the cell is a JSON number, apart from its decimal separator. Without `decimal`, only integers qualify.
pub(crate) fn is_canonical(cell: &str, decimal: Option<Decimal>) -> bool {
    /// A longer number may be out of range.
    const BYTES_MAX: usize = 32;
    let digits = cell.strip_prefix('-').unwrap_or(cell).as_bytes();
    let (whole, rest) = digits.split_at(digits.iter().take_while(|byte| byte.is_ascii_digit()).count());
    let has_valid_fraction = match rest {
        [] => cell != "-0",
        [_] => false,
        [separator, decimals @ ..] => {
            decimal.is_some_and(|decimal| decimal.separators().0 == char::from(*separator))
                && decimals.iter().all(u8::is_ascii_digit)
        }
    };
    has_valid_fraction && cell.len() <= BYTES_MAX && matches!(whole, [_] | [b'1'..=b'9', ..])
}

/// Detects the common case: digits with an optional minus and decimal point.
fn is_plain(cell: &str, decimal: Decimal) -> bool {
    let digits = cell.strip_prefix('-').unwrap_or(cell);
    match digits.split_once('.') {
        Some((whole, decimals)) => decimal == Decimal::Point && is_digits(whole) && is_digits(decimals),
        None => is_digits(digits),
    }
}

pub(crate) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Maps full-width characters and typographic minus signs, apostrophes and spaces to ASCII.
fn normalize_char(ch: char) -> char {
    match ch {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(ch) - 0xfee0).unwrap_or(ch),
        '\u{2212}' | '\u{2013}' => '-',
        '\u{2019}' => '\'',
        blank if blank.is_whitespace() => ' ',
        other => other,
    }
}

/// Returns whether a number is negative, and its digits. Accepts `-5`, `5-`, `(5)` and `- € 5`.
fn split_sign(text: &str) -> Option<(bool, &str)> {
    let without_currency = |text| str::trim_matches(text, |ch: char| " €$£¥".contains(ch));
    if let Some(inner) = text.strip_prefix('(') {
        return Some((true, without_currency(inner.strip_suffix(')')?)));
    }
    let text = without_currency(text);
    let strip_sign = |sign: char| text.strip_prefix(sign).or_else(|| text.strip_suffix(sign));
    Some(match (strip_sign('-'), strip_sign('+')) {
        (Some(digits), _) => (true, without_currency(digits)),
        (_, Some(digits)) => (false, without_currency(digits)),
        _ => (false, text),
    })
}

/// Removes thousands separators. Also accepts Indian grouping, where only the last group has three digits.
fn strip_grouping(whole: &str, group: char) -> Option<String> {
    let Some(separator) = whole.chars().find(|ch| !ch.is_ascii_digit()) else {
        return Some(whole.to_owned());
    };
    let groups: Vec<&str> = whole.split(separator).collect();
    let first = groups[0];
    let last = groups[groups.len() - 1];
    let middle = &groups[1..groups.len() - 1];
    let middle_has_length = |length: usize| middle.iter().all(|digits| digits.len() == length);
    let is_valid = [group, ' ', '\''].contains(&separator)
        && groups.iter().all(|digits| is_digits(digits))
        && first.len() <= 3
        && !first.starts_with('0')
        && last.len() == 3
        && (middle_has_length(3) || (separator == ',' && middle_has_length(2)));
    is_valid.then(|| groups.concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn localised_numbers_are_normalised() {
        let check = |cell: &str, point: Option<&str>, comma: Option<&str>| {
            assert_eq!(read_number(cell, Decimal::Point).as_deref(), point, "{cell} with a point");
            assert_eq!(read_number(cell, Decimal::Comma).as_deref(), comma, "{cell} with a comma");
        };
        check("1204", Some("1204"), Some("1204"));
        check("-3.50", Some("-3.50"), None);
        check("39,95", None, Some("39.95"));
        check("2.345", Some("2.345"), Some("2345"));
        check("0.125", Some("0.125"), None);
        check("2.345,60", None, Some("2345.60"));
        check("2,345.60", Some("2345.60"), None);
        check("12.345.678", None, Some("12345678"));
        check("12,34,567.5", Some("1234567.5"), None);
        check("1 234,5", None, Some("1234.5"));
        check("1\u{202f}234", Some("1234"), Some("1234"));
        check("1'234.5", Some("1234.5"), None);
        check("7.25-", Some("-7.25"), None);
        check("(8)", Some("-8"), Some("-8"));
        check("\u{2212}8", Some("-8"), Some("-8"));
        check("€ 7,5", None, Some("7.5"));
        check("-7,50 €", None, Some("-7.50"));
        check("１２", Some("12"), Some("12"));
        check(".5", Some("0.5"), None);
        check("1.5e3", Some("1.5e3"), None);
        check("1,234e3", None, Some("1.234e3"));
        check("+4", Some("4"), Some("4"));
        for cell in
            ["", "-", "x", "1.2.3", "12,3456,7", "1 2", "5 %", "12 MB", "nan", "inf", "1e", "(5", "--5", "."]
        {
            check(cell, None, None);
        }
        assert_eq!(read_integer("1.204", Decimal::Comma).as_deref(), Some("1204"));
        assert_eq!(read_integer("1.204", Decimal::Point), None);
        assert_eq!(read_integer("12.0", Decimal::Point).as_deref(), Some("12.0"));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(2), ..ProptestConfig::with_cases(300) })]

        #[test]
        fn grouped_numbers_round_trip(number in -1_000_000_000_i64..1_000_000_000, cents in 0..100) {
            let digits = number.unsigned_abs().to_string();
            let mut grouped = String::new();
            for (index, digit) in digits.chars().enumerate() {
                if index > 0 && (digits.len() - index) % 3 == 0 {
                    grouped.push('.');
                }
                grouped.push(digit);
            }
            let minus = if number < 0 { "-" } else { "" };
            let parsed = read_number(&format!("{minus}{grouped},{cents:02}"), Decimal::Comma).map(Cow::into_owned);
            prop_assert_eq!(parsed, Some(format!("{minus}{digits}.{cents:02}")));
        }
    }
}
