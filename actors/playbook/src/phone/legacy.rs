//! The readings of release 0.2, which go by a number's length alone. They are the parser's default where number ranges decide nothing.
//!
//! Stored ids and the hashes in blocklists were made from these results, so they must never change.

use crate::address_forms::{PREFIX_COUNTRIES, without_dialling_prefix};
use crate::alias_kinds::without_scheme;
use phonelib::{PhoneFormat, PhoneNumber};

/// Digits of a phone number with its calling code.
const PHONE_DIGITS: std::ops::RangeInclusive<usize> = 6..=15;
/// A longer number without a prefix is assumed to start with its calling code.
pub(super) const NATIONAL_DIGITS_MAX: usize = 10;
/// Maximum digits of a national number in a country without a trunk prefix. Longer numbers start with the calling code.
pub(super) const DIALLED_DIGITS_MAX: usize = 11;

pub(crate) fn parse_id(id: &str, country: &str) -> Option<String> {
    normalize_phone(id, country).or_else(|| normalize_prefixed_phone(id, country))
}

/// Converts to E.164. Unlike an id, an address is known to be a phone number, so it need not match a numbering plan.
pub(crate) fn parse_address(input: &str, country: Option<&str>) -> Option<String> {
    if let Some(valid) = country.and_then(|country| normalize_phone(input, country)) {
        return Some(valid);
    }
    let bare = without_scheme(input, &["msisdn:", "tel:"]).unwrap_or(input).replace("(0)", "");
    let bare: String = bare.chars().filter(|c| !c.is_whitespace() && !"()-./".contains(*c)).collect();
    let international = bare.strip_prefix('+').or_else(|| bare.strip_prefix("00"));
    if !international.unwrap_or(&bare).bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let as_national = || {
        let country = country.filter(|_| bare.len() <= NATIONAL_DIGITS_MAX)?;
        Some(PhoneNumber::parse_with_country(&bare, country)?.e164().to_owned())
    };
    let number = match (international, bare.strip_prefix('0')) {
        (Some(digits), _) => format!("+{digits}"),
        (None, Some(national)) => format!("+{}{national}", phonelib::country_by_code(country?)?.prefix),
        (None, None) => as_national().unwrap_or_else(|| format!("+{bare}")),
    };
    (PHONE_DIGITS.contains(&(number.len() - 1)) && !number.starts_with("+0")).then_some(number)
}

/// Converts a valid phone number to E.164.
fn normalize_phone(id: &str, country: &str) -> Option<String> {
    let international = without_scheme(id, &["msisdn:"]);
    let input = international.or_else(|| without_scheme(id, &["tel:"])).unwrap_or(id).trim();
    let punctuation = |c: char| c.is_whitespace() || "()-./".contains(c);
    let digits: String = input.chars().filter(|c| !punctuation(*c)).collect();
    let has_calling_code = digits.starts_with('+');
    if !digits.trim_start_matches('+').bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let number = if has_calling_code || digits.starts_with('0') {
        PhoneNumber::parse_with_country(input, country)
    } else if international.is_some() {
        PhoneNumber::parse(&format!("+{digits}"))
    } else {
        parse_national(&digits, country).or_else(|| parse_with_calling_code(&digits, country))
    };
    Some(number?.e164().to_owned())
}

/// A number of this country that is written with a national mobile prefix.
fn normalize_prefixed_phone(id: &str, country: &str) -> Option<String> {
    if !PREFIX_COUNTRIES.contains(&country) {
        return None;
    }
    let number = without_dialling_prefix(&parse_address(id.trim(), Some(country))?)?;
    (PhoneNumber::parse(&number)?.country().code == country).then_some(number)
}

/// Parses a national number. Where the country has a trunk prefix, digits without it are more likely an external customer number.
fn parse_national(digits: &str, country: &str) -> Option<PhoneNumber> {
    let number = PhoneNumber::parse_with_country(digits, country)?;
    let dialled = number.format(PhoneFormat::National);
    let is_dialled = dialled.chars().filter(char::is_ascii_digit).eq(digits.chars());
    (is_dialled && digits.len() <= DIALLED_DIGITS_MAX).then_some(number)
}

/// A number that begins with the country's calling code, without `+`.
fn parse_with_calling_code(digits: &str, country: &str) -> Option<PhoneNumber> {
    let calling_code = phonelib::country_by_code(country)?.prefix.to_string();
    PhoneNumber::parse(&format!("+{digits}")).filter(|_| digits.starts_with(&calling_code))
}
