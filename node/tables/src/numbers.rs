//! Numbers as people write them: with a point or a comma, groups of thousands, a minus behind, a currency.
//!
//! A number is given back as programs write it, so that it loses no digit on the way.

use std::borrow::Cow;

/// What stands before the decimals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Decimal {
    /// `1,234.50`
    #[default]
    Point,
    /// `1.234,50`
    Comma,
}

impl Decimal {
    /// By its sign.
    pub fn named(sign: &str) -> Option<Decimal> {
        match sign {
            "." => Some(Decimal::Point),
            "," => Some(Decimal::Comma),
            _ => None,
        }
    }

    /// Its sign, and the other one, which groups thousands.
    fn signs(self) -> (char, char) {
        match self {
            Decimal::Point => ('.', ','),
            Decimal::Comma => (',', '.'),
        }
    }
}

/// A number as programs write it; `None` when it is none that is written so.
pub fn read_number(cell: &str, decimal: Decimal) -> Option<Cow<'_, str>> {
    if is_plain(cell, decimal) {
        return Some(Cow::Borrowed(cell));
    }
    let ascii: String = cell.chars().map(plain_sign).collect();
    let (negative, text) = without_sign(ascii.trim())?;
    let (point, group) = decimal.signs();
    let (number, exponent) = match text.split_once(['e', 'E']) {
        Some((number, exponent)) => (number, Some(exponent)),
        None => (text, None),
    };
    let (whole, decimals) = number.split_once(point).unwrap_or((number, ""));
    let whole_digits = without_groups(whole, group)?;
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

/// The same for a whole number.
pub fn read_whole(cell: &str, decimal: Decimal) -> Option<Cow<'_, str>> {
    let is_whole = |number: &str| {
        number.parse::<i64>().is_ok() || number.parse::<f64>().is_ok_and(|number| number.fract() == 0.0)
    };
    read_number(cell, decimal).filter(|number| is_whole(number))
}

/// Whether the cell is a number as JSON writes it, but for the decimal sign. Without `decimal`, only a whole number is.
pub(crate) fn is_canonical(cell: &str, decimal: Option<Decimal>) -> bool {
    /// A longer one may be beyond the range of a number.
    const BYTES_MAX: usize = 32;
    let digits = cell.strip_prefix('-').unwrap_or(cell).as_bytes();
    let (whole, rest) = digits.split_at(digits.iter().take_while(|byte| byte.is_ascii_digit()).count());
    let ends_well = match rest {
        [] => cell != "-0",
        [_] => false,
        [sign, decimals @ ..] => {
            decimal.is_some_and(|decimal| decimal.signs().0 == char::from(*sign))
                && decimals.iter().all(u8::is_ascii_digit)
        }
    };
    ends_well && cell.len() <= BYTES_MAX && matches!(whole, [_] | [b'1'..=b'9', ..])
}

/// Digits, perhaps with a minus, and with decimals behind a point: most cells are written so.
fn is_plain(cell: &str, decimal: Decimal) -> bool {
    let digits = cell.strip_prefix('-').unwrap_or(cell);
    match digits.split_once('.') {
        Some((whole, decimals)) => decimal == Decimal::Point && is_digits(whole) && is_digits(decimals),
        None => is_digits(digits),
    }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Wide letters of Asian keyboards, and the minuses and blanks of typesetters.
fn plain_sign(sign: char) -> char {
    match sign {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(sign) - 0xfee0).unwrap_or(sign),
        '\u{2212}' | '\u{2013}' => '-',
        '\u{2019}' => '\'',
        blank if blank.is_whitespace() => ' ',
        other => other,
    }
}

/// Whether a number is below zero, and its digits: `-5`, `5-`, `(5)`, `- € 5`.
fn without_sign(text: &str) -> Option<(bool, &str)> {
    let without_currency = |text| str::trim_matches(text, |sign: char| " €$£¥".contains(sign));
    if let Some(inner) = text.strip_prefix('(') {
        return Some((true, without_currency(inner.strip_suffix(')')?)));
    }
    let text = without_currency(text);
    let signed = |sign: char| text.strip_prefix(sign).or_else(|| text.strip_suffix(sign));
    Some(match (signed('-'), signed('+')) {
        (Some(digits), _) => (true, without_currency(digits)),
        (_, Some(digits)) => (false, without_currency(digits)),
        _ => (false, text),
    })
}

/// The digits of a whole number, whose thousands may stand in groups; those of India are of two digits but for the last.
fn without_groups(whole: &str, group: char) -> Option<String> {
    let Some(sign) = whole.chars().find(|sign| !sign.is_ascii_digit()) else { return Some(whole.to_owned()) };
    let groups: Vec<&str> = whole.split(sign).collect();
    let (first, last, between) = (groups[0], groups[groups.len() - 1], &groups[1..groups.len() - 1]);
    let lengths = |length: usize| between.iter().all(|digits| digits.len() == length);
    let fits = [group, ' ', '\''].contains(&sign)
        && groups.iter().all(|digits| is_digits(digits))
        && first.len() <= 3
        && !first.starts_with('0')
        && last.len() == 3
        && (lengths(3) || (sign == ',' && lengths(2)));
    fits.then(|| groups.concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn a_number_is_read_as_its_writer_meant_it() {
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
        assert_eq!(read_whole("1.204", Decimal::Comma).as_deref(), Some("1204"));
        assert_eq!(read_whole("1.204", Decimal::Point), None);
        assert_eq!(read_whole("12.0", Decimal::Point).as_deref(), Some("12.0"));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(2), ..ProptestConfig::with_cases(300) })]

        #[test]
        fn a_number_with_groups_is_the_number_that_was_written(number in -1_000_000_000_i64..1_000_000_000, cents in 0..100) {
            let digits = number.unsigned_abs().to_string();
            let mut grouped = String::new();
            for (place, digit) in digits.chars().enumerate() {
                if place > 0 && (digits.len() - place) % 3 == 0 {
                    grouped.push('.');
                }
                grouped.push(digit);
            }
            let minus = if number < 0 { "-" } else { "" };
            let read = read_number(&format!("{minus}{grouped},{cents:02}"), Decimal::Comma).map(Cow::into_owned);
            prop_assert_eq!(read, Some(format!("{minus}{digits}.{cents:02}")));
        }
    }
}
