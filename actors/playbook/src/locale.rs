//! Matches language tags, and formats numbers, money and dates for a language. Digits are Latin, and the calendar is Gregorian.

mod table;

pub use table::LocaleTable;

use crate::base::value::Name;
use crate::price_plans::{currency_decimals, exact_minor_units};
use jiff::ZonedDateTime;
use std::sync::LazyLock;

/// The `strftime` directives that a date format may use for the day, and for the time of day.
pub const DAY_DIRECTIVES: &str = "YymdeBbAaF%";
pub const TIME_DIRECTIVES: &str = "HIlMSpRTZz";
/// In the table, stands for any currency without a symbol.
const OTHER_CURRENCY: &str = "XTS";
/// Beyond this, an `f64` has no exact last digit.
const SCALED_MAX: f64 = 1e15;
/// Decimals beyond the usual ones. It is enough for a price per kilobyte, and hides the residue of a floating-point subtraction.
const EXTRA_DECIMALS_MAX: u8 = 6;

/// The locales of Unicode CLDR.
pub static LOCALES: LazyLock<LocaleTable> =
    LazyLock::new(|| LocaleTable::parse(include_str!("locale/locales.tsv")));
/// The locales of release 0.2, with which its decisions replay.
pub static LOCALES_0_2: LazyLock<LocaleTable> =
    LazyLock::new(|| LocaleTable::parse(include_str!("locale/locales-0.2.tsv")));

/// Whether the language has built-in formats.
pub fn is_known_language(language: &str) -> bool {
    LOCALES.find(language).is_some()
}

/// Whether a text in `offered` suits a reader of `wanted`: `de` suits `de`, `DE` and `de_AT`.
pub fn matches_language(wanted: &str, offered: &str) -> bool {
    let mut wanted = wanted.trim().split(['-', '_']);
    offered
        .split(['-', '_'])
        .all(|subtag| wanted.next().is_some_and(|wanted_subtag| wanted_subtag.eq_ignore_ascii_case(subtag)))
}

/// The entry with the most specific matching language (RFC 4647, section 3.4).
pub fn look_up_language<L: AsRef<str>, T>(
    wanted: Option<&str>,
    offered: impl IntoIterator<Item = (L, T)>,
) -> Option<T> {
    let wanted = wanted?;
    let matching = offered.into_iter().filter(|(language, _)| matches_language(wanted, language.as_ref()));
    matching.max_by_key(|(language, _)| language.as_ref().len()).map(|(_, entry)| entry)
}

/// The decimals with which an amount is written, if `usual` are those of its currency.
///
/// With two, an amount below 0.1 keeps up to four significant digits, and one below 1 its third decimal if it has no others. Further
/// digits are usually the result of a calculation, and are rounded.
pub fn shown_decimals(amount: f64, usual: u8) -> u8 {
    let scaled = |decimals: u8| scale(amount, decimals).map_or(i64::MAX, i64::abs);
    let minor_units = amount.abs() * 10f64.powi(usual.into());
    let mut decimals = usual;
    if minor_units < 10.0 {
        while decimals < usual + EXTRA_DECIMALS_MAX && scaled(decimals) < 1_000 {
            decimals += 1;
        }
    } else if minor_units < 100.0 && exact_minor_units(amount, usual + 1).is_some() {
        decimals += 1;
    }

    let mut digits = scaled(decimals);
    while decimals > usual && digits % 10 == 0 {
        digits /= 10;
        decimals -= 1;
    }
    decimals
}

/// The formats that `languages.words` sets for a language.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FormatOverrides {
    pub thousands: Option<Name>,
    pub decimal: Option<Name>,
    pub date: Option<Name>,
    /// `#` stands for the amount.
    pub money: Option<Name>,
}

/// How a language writes numbers, money and dates.
#[derive(Clone, Copy, Debug)]
pub struct Locale<'a> {
    separators: Separators<'a>,
    money_separators: Separators<'a>,
    /// The currencies whose minor unit is not in use, separated by spaces.
    whole_currencies: &'a str,
    /// The default date format.
    pub date: &'a str,
    money: Option<&'a str>,
    /// Money patterns by currency. In this and the following fields, entries are separated by `|`.
    money_by_currency: &'a str,
    /// Long and short names.
    months: [&'a str; 2],
    weekdays: [&'a str; 2],
    /// Whether amounts have their [`shown_decimals`]. Decisions of earlier releases replay without.
    pub keeps_small_amounts: bool,
}

#[derive(Clone, Copy, Debug)]
struct Separators<'a> {
    thousands: &'a str,
    decimal: &'a str,
    grouping: &'a str,
}

impl<'a> Locale<'a> {
    /// `None` is English. An unknown language has English numbers and ISO 8601 dates.
    pub fn new(table: &'a LocaleTable, language: Option<&str>, overrides: &'a FormatOverrides) -> Self {
        let base = match language {
            Some(language) => {
                table.find(language).unwrap_or_else(|| Locale { date: "%F", ..table.english() })
            }
            None => table.english(),
        };
        let overridden = |separators: Separators<'a>| Separators {
            thousands: overrides.thousands.as_deref().unwrap_or(separators.thousands),
            decimal: overrides.decimal.as_deref().unwrap_or(separators.decimal),
            ..separators
        };
        Locale {
            separators: overridden(base.separators),
            money_separators: overridden(base.money_separators),
            date: overrides.date.as_deref().unwrap_or(base.date),
            money: overrides.money.as_deref(),
            ..base
        }
    }

    /// Writes numbers as programs read them: without grouping, and with a decimal point.
    #[must_use]
    pub fn with_plain_digits(self) -> Self {
        let separators = Separators { thousands: "", decimal: ".", ..self.separators };
        Locale { separators, money_separators: separators, ..self }
    }

    /// Formats a number with at most `decimals` decimals.
    pub fn number(&self, number: f64, mut decimals: u8) -> String {
        let Some(mut scaled) = scale(number, decimals) else {
            return decimals
                .checked_sub(1)
                .map_or_else(|| format!("{number:e}"), |fewer| self.number(number, fewer));
        };
        while decimals > 0 && scaled % 10 == 0 {
            (scaled, decimals) = (scaled / 10, decimals - 1);
        }
        self.fixed_point(scaled, decimals)
    }

    /// The decimals of a number that usually has these.
    pub fn decimals_for(&self, number: f64, usual: u8) -> u8 {
        if self.keeps_small_amounts { shown_decimals(number, usual) } else { usual }
    }

    /// An amount without a symbol; `None` if it is too large.
    pub fn amount(&self, amount: f64, currency: &str) -> Option<String> {
        let decimals = self.decimals_for(amount, currency_decimals(currency));
        Some(self.minor_units(scale(amount, decimals)?, decimals, currency))
    }

    /// Like `amount`, for `minor / 10^decimals`. A minor unit that is not in use appears only if omitting it would misstate the amount.
    pub fn minor_units(&self, minor: i64, decimals: u8, currency: &str) -> String {
        let locale = Locale { separators: self.money_separators, ..*self };
        let unit = 10_i64.saturating_pow(decimals.into());
        if minor % unit == 0 && self.whole_currencies.contains(currency) {
            locale.fixed_point(minor / unit, 0)
        } else {
            locale.fixed_point(minor, decimals)
        }
    }

    /// Like `amount`, with the currency's symbol or code.
    pub fn money(&self, amount: f64, currency: &str) -> Option<String> {
        let pattern_of = |code: &str| {
            self.money_by_currency.split('|').find_map(|entry| entry.strip_prefix(code)?.strip_prefix('='))
        };
        let pattern = self.money.or_else(|| pattern_of(currency)).or_else(|| pattern_of(OTHER_CURRENCY))?;
        let amount = self.amount(amount, currency)?;
        let (sign, digits) = amount.split_at(usize::from(amount.starts_with('-')));
        Some(format!("{sign}{}", pattern.replace(OTHER_CURRENCY, currency).replacen('#', digits, 1)))
    }

    /// Writes `scaled / 10^decimals` with all decimals.
    pub fn fixed_point(&self, scaled: i64, decimals: u8) -> String {
        let mut buffer = itoa::Buffer::new();
        let digits = buffer.format(scaled.unsigned_abs());
        let (whole, fraction) = digits.split_at(digits.len().saturating_sub(decimals.into()));

        let mut text = String::with_capacity(16);
        text.extend((scaled < 0).then_some('-'));
        text.extend(whole.is_empty().then_some('0'));
        for (index, digit) in whole.char_indices() {
            let remaining = whole.len() - index;
            let starts_group = match self.separators.grouping {
                "indian" => remaining >= 3 && !remaining.is_multiple_of(2),
                "from_10000" if whole.len() == 4 => false,
                _ => remaining.is_multiple_of(3),
            };
            if index > 0 && starts_group {
                text.push_str(self.separators.thousands);
            }
            text.push(digit);
        }
        if decimals > 0 {
            text.push_str(self.separators.decimal);
            text.extend(std::iter::repeat_n('0', usize::from(decimals) - fraction.len()));
            text.push_str(fraction);
        }
        text
    }

    /// Formats as `strftime` does, with this language's names.
    pub fn format_date(&self, at: &ZonedDateTime, format: &str) -> Option<String> {
        let month = at.month() - 1;
        let weekday = at.weekday().to_monday_zero_offset();
        let mut format = format.replace("%%", "\0");
        for (directives, lists, index) in
            [(["%B", "%b"], self.months, month), (["%A", "%a"], self.weekdays, weekday)]
        {
            for (directive, names) in directives.into_iter().zip(lists) {
                format = format.replace(directive, names.split('|').nth(index as usize)?);
            }
        }
        jiff::fmt::strtime::format(format.replace('\0', "%%"), at).ok()
    }
}

/// Whether a date format uses only the allowed directives. Each may have the `-` flag.
pub fn has_only_directives(format: &str, allowed: &[&str]) -> bool {
    let is_allowed = |ch: char| allowed.iter().any(|directives| directives.contains(ch));
    format
        .replace("%%", "")
        .split('%')
        .skip(1)
        .all(|rest| rest.strip_prefix('-').unwrap_or(rest).starts_with(is_allowed))
}

fn scale(number: f64, decimals: u8) -> Option<i64> {
    let scaled = (number * 10f64.powi(decimals.into())).round();
    (scaled.abs() < SCALED_MAX).then_some(scaled as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_language_matches_in_any_spelling() {
        let offered = ["de", "de-AT", "pt_BR", "zh-Hant"].map(|language| (language, language));
        for (wanted, expected) in [
            ("DE", Some("de")),
            ("de_DE", Some("de")),
            ("de_at", Some("de-AT")),
            ("pt-br", Some("pt_BR")),
            ("zh-Hant-TW", Some("zh-Hant")),
            ("pt", None),
            ("den", None),
            ("", None),
        ] {
            assert_eq!(look_up_language(Some(wanted), offered), expected, "{wanted}");
        }
    }

    #[test]
    fn numbers_are_rounded_and_grouped() {
        let overrides = FormatOverrides::default();
        for (number, expected) in [
            (12_400.0, ["12,400", "12.400"]),
            (-1_234_567.5, ["-1,234,567.5", "-1.234.567,5"]),
            (0.05, ["0.05", "0,05"]),
            (-0.25, ["-0.25", "-0,25"]),
            (-0.004, ["0", "0"]),
            (29.999, ["30", "30"]),
            (1e300, ["1e300", "1e300"]),
        ] {
            assert_eq!(
                [None, Some("de")]
                    .map(|language| Locale::new(&LOCALES, language, &overrides).number(number, 2)),
                expected
            );
        }
    }
}
