//! The phone number parser, for attributes, ids, blocklists, replies and dialling.
//!
//! Digits without `+` may be a national number, or begin with a calling code. Number ranges only choose between these readings: they
//! go stale, so a number outside them is still read.

pub(crate) mod legacy;
mod mobile_lengths;
#[cfg(test)]
mod tests;

use crate::address_forms::{comparison_key, without_dialling_prefix};
use crate::alias_kinds::without_scheme;
use legacy::NATIONAL_DIGITS_MAX;
use mobile_lengths::mobile_lengths;
use phonelib::{ParseError, PhoneNumber, PhoneNumberType};

/// A shorter number without a trunk prefix is assumed to be a customer number, or to lack its area code.
const BARE_DIGITS_MIN: usize = 8;
/// A dot after fewer digits separates groups, as in `555.0000`.
const DECIMAL_DIGITS_MIN: usize = 7;

/// A number in E.164. `None` if the input is no phone number, or an ambiguous one.
pub fn parse(input: &str, country: Option<&str>) -> Option<String> {
    let mut numbers = readings(input, country);
    numbers.pop().filter(|_| numbers.is_empty())
}

/// The most likely readings in E.164: none if the input is no phone number, and several if it is ambiguous. A mobile number of `country`
/// is preferred to any other reading.
pub fn readings(input: &str, country: Option<&str>) -> Vec<String> {
    let input = without_decimal_zeros(input.trim());
    let Some(default) = legacy::parse_address(input, country) else { return Vec::new() };
    let Some(country) = country.filter(|_| !is_international(input)) else { return vec![default] };
    let digits = digits_in(&input.replace("(0)", ""));
    if digits.starts_with('0') {
        return vec![without_dialling_prefix(&default).unwrap_or(default)];
    }
    let code = calling_code(country);
    let international = Reading::new(&format!("+{digits}"));
    let national = code.and_then(|code| Reading::new(&format!("+{code}{digits}")));
    let is_domestic = |reading: &Reading| Some(reading.calling_code) == code;
    let mut both = international.iter().chain(&national);
    if let Some(mobile) = both.find(|reading| is_domestic(reading) && reading.is_mobile()) {
        return vec![mobile.number.clone()];
    }
    let is_default_likely = Reading::new(&default).is_some_and(|reading| reading.has_mobile_length);
    let international = international
        .filter(|reading| reading.is_mobile() || is_domestic(reading) && reading.has_mobile_length);
    match (international, national.filter(Reading::may_be_new_mobile)) {
        (Some(reading), _) | (None, Some(reading)) if !is_default_likely => vec![reading.number],
        (Some(other), None) if other.number != default => vec![default, other.number],
        _ => vec![default],
    }
}

/// The mobile number that the input denotes if it begins with a calling code, even if [`readings`] prefers a national one.
pub fn parse_msisdn(input: &str) -> Option<String> {
    Reading::new(&parse(input, None)?).filter(Reading::is_mobile).map(|reading| reading.number)
}

/// The numbers that an entry of a register blocks. Empty for digits that are more likely a customer number or an incomplete number, so
/// that a wrong file cannot replace the register.
pub fn register_readings(input: &str, country: Option<&str>) -> Vec<String> {
    let input = without_decimal_zeros(input.trim());
    let mut numbers = readings(input, country);
    numbers.retain(|number| is_plausible(number, input, country));
    numbers
}

/// Reads an id, which unlike an address may be a customer number: it must be a valid number, written as it is dialled or with the
/// country's calling code.
pub(crate) fn parse_id(id: &str, country: &str) -> Option<String> {
    correct_id(id, legacy::parse_id(id, country)?, country)
}

/// The ids under which any release stores this one. That of release 0.2 is first: if several exist, the id keeps its customer.
pub(crate) fn stored_ids(id: &str, country: &str) -> Vec<String> {
    let Some(released) = legacy::parse_id(id, country) else { return Vec::new() };
    let current = correct_id(id, released.clone(), country).unwrap_or_else(|| id.to_owned());
    let other = if current == released { doubled_id(&current, country) } else { Some(current) };
    [released].into_iter().chain(other).collect()
}

/// `number` is the id as release 0.2 reads it.
fn correct_id(id: &str, number: String, country: &str) -> Option<String> {
    if without_decimal_zeros(id) != id {
        return None;
    }
    if let Some(repaired) = repair_id(&number, country) {
        return Some(repaired);
    }
    if is_international(id) {
        return Some(number);
    }
    let code = calling_code(country)?;
    let digits = digits_in(id);
    let has_two_readings =
        mobile_lengths(code).contains(&digits.len()) && digits.starts_with(&code.to_string());
    (!has_two_readings || parse(id, Some(country)).as_ref() == Some(&number)).then_some(number)
}

/// The number of a customer whom release 0.2 stored under an id with the calling code twice. `None` for any other id.
pub fn repair_id(id: &str, country: &str) -> Option<String> {
    let code = calling_code(country)?.to_string();
    let msisdn = id.strip_prefix('+')?.strip_prefix(&code).filter(|rest| rest.starts_with(&code))?;
    let number = format!("+{msisdn}");
    let is_doubled = legacy::parse_id(msisdn, country)? == id && parse(msisdn, Some(country))? == number;
    is_doubled.then_some(number)
}

/// The inverse of [`repair_id`].
fn doubled_id(number: &str, country: &str) -> Option<String> {
    let msisdn = number.strip_prefix('+').filter(|digits| digits.len() <= legacy::DIALLED_DIGITS_MAX)?;
    let id = format!("+{}{msisdn}", calling_code(country)?);
    repair_id(&id, country).map(|_| id)
}

/// The wrong forms that release 0.2 gave to the usual spellings of a number, except those that may be somebody else's mobile number.
pub(crate) fn misread_forms(number: &str, country: &str) -> Vec<String> {
    let spellings = number.strip_prefix('+').into_iter().chain(national_digits(number, country));
    let misread = |spelling: &str| {
        let form = legacy::parse_address(spelling, Some(country)).filter(|form| form != number)?;
        let is_unused = !Reading::new(&form).is_some_and(|reading| reading.is_mobile());
        (is_unused && parse(spelling, Some(country))? == number).then_some(form)
    };
    spellings.filter_map(misread).collect()
}

/// A number in E.164 without its calling code, if that is the country's.
pub fn national_digits<'a>(number: &'a str, country: &str) -> Option<&'a str> {
    number.strip_prefix('+')?.strip_prefix(&calling_code(country)?.to_string())
}

/// Removes the `.0` of a number that was exported as a decimal.
pub fn without_decimal_zeros(input: &str) -> &str {
    let Some((integer, fraction)) = input.split_once(['.', ',']) else { return input };
    let digits = integer.trim_start_matches('+');
    let is_decimal = digits.len() >= DECIMAL_DIGITS_MIN
        && digits.bytes().all(|byte| byte.is_ascii_digit())
        && fraction.bytes().all(|byte| byte == b'0')
        && (fraction.len() == 1 || !integer.starts_with(['0', '+']));
    if is_decimal { integer } else { input }
}

/// A number whose length fits its numbering plan.
struct Reading {
    number: String,
    calling_code: u32,
    kind: PhoneNumberType,
    has_mobile_length: bool,
}

impl Reading {
    fn new(number: &str) -> Option<Reading> {
        let parsed = PhoneNumber::parse(number)?;
        let calling_code = without_area_code(parsed.country_code());
        let length = parsed.e164().len() - format!("+{calling_code}").len();
        Some(Reading {
            number: parsed.e164().to_owned(),
            calling_code,
            kind: parsed.phone_type(),
            has_mobile_length: mobile_lengths(calling_code).contains(&length),
        })
    }

    fn is_mobile(&self) -> bool {
        self.has_mobile_length
            && matches!(self.kind, PhoneNumberType::Mobile | PhoneNumberType::FixedLineOrMobile)
    }

    /// Whether it may be a mobile number in a range that this build does not know.
    fn may_be_new_mobile(&self) -> bool {
        self.has_mobile_length && self.kind == PhoneNumberType::Unknown
    }
}

/// Whether a register's entry is likely to mean this reading of it.
fn is_plausible(number: &str, input: &str, country: Option<&str>) -> bool {
    let parsed = match PhoneNumber::try_parse(&comparison_key(number)) {
        Ok(parsed) => parsed,
        // An area code may be newer than the numbering plans of this build.
        Err(ParseError::InvalidAreaCode | ParseError::InvalidExchange) => return is_international(input),
        Err(_) => return false,
    };
    let digits = digits_in(input);
    let is_domestic = country.is_some_and(|country| national_digits(number, country).is_some());
    // Outside the known ranges, a leading 1 suggests a serial number.
    let may_be_mobile = Reading::new(number).is_some_and(|reading| {
        reading.is_mobile() || reading.may_be_new_mobile() && !parsed.national_number().starts_with('1')
    });
    if is_international(input) || is_domestic && may_be_mobile {
        return true;
    }
    let length_max = parsed.country().phone_lengths.iter().copied().max().map_or(0, usize::from);
    let has_digits = |count: usize| parsed.national_number().len() >= count.min(length_max);
    match country {
        _ if digits.starts_with('0') => has_digits(BARE_DIGITS_MIN - 1),
        Some(country) if legacy::parse_id(input, country).is_some() => has_digits(BARE_DIGITS_MIN),
        // Read as beginning with a calling code.
        Some(_) if number[1..] == digits => digits.len() > NATIONAL_DIGITS_MAX,
        // Read as a national number without its trunk prefix.
        Some(_) if !parsed.is_mobile() => {
            parsed.phone_type() != PhoneNumberType::Unknown && has_digits(NATIONAL_DIGITS_MAX)
        }
        _ => has_digits(BARE_DIGITS_MIN),
    }
}

/// Whether the input declares that it begins with a calling code.
fn is_international(input: &str) -> bool {
    input.contains('+') || without_scheme(input, &["msisdn:"]).is_some()
}

fn digits_in(input: &str) -> String {
    input.chars().filter(char::is_ascii_digit).collect()
}

fn calling_code(country: &str) -> Option<u32> {
    phonelib::country_by_code(country).map(|country| without_area_code(country.prefix))
}

/// `phonelib` includes the area code in the calling code of North American territories, as in 1268.
fn without_area_code(prefix: u32) -> u32 {
    if prefix >= 1_000 { 1 } else { prefix }
}
