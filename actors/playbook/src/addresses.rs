//! Address look-up and normalisation, and blocklist declarations. Blocklist entries are in the store.

use crate::address_forms::comparison_key;
use crate::alias_kinds::{AliasKind, normalize_email, normalize_phone, without_scheme};
use crate::base::value::Name;
use crate::lawful::needs_consent;
use crate::{Playbook, TagNumber};
use phonelib::{ParseError, PhoneNumber, PhoneNumberType};

/// The built-in blocklist: hard bounces, complaints, and STOP replies.
pub const SUPPRESSION: &str = "suppression";
/// The length of the longest valid e-mail address.
pub const ADDRESS_BYTES_MAX: usize = 254;
/// Digits of a phone number with its calling code.
const PHONE_DIGITS: std::ops::RangeInclusive<usize> = 6..=15;
/// A longer number without a prefix is assumed to start with its calling code.
const NATIONAL_DIGITS_MAX: usize = 10;
/// A shorter number without a trunk prefix is assumed to be a customer number, or to lack its area code.
const BARE_DIGITS_MIN: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressKind {
    Phone,
    Email,
}

impl AddressKind {
    /// All kinds, as playbooks name them.
    pub const NAMES: [(&str, AddressKind); 2] =
        [("phone", AddressKind::Phone), ("email", AddressKind::Email)];

    /// Normalises an address for comparison: E.164 for phone numbers, lower case for e-mail. `country` applies to national numbers. Returns
    /// `None` if the input is not an address of this kind.
    pub fn normalize(self, input: &str, country: Option<&str>) -> Option<String> {
        match self {
            AddressKind::Email => normalize_email(input.trim()),
            AddressKind::Phone => to_e164(input.trim(), country),
        }
    }
}

/// A number in E.164 without its calling code, if that is the country's.
pub fn national_digits<'a>(number: &'a str, country: &str) -> Option<&'a str> {
    number.strip_prefix(&format!("+{}", phonelib::country_by_code(country)?.prefix))
}

/// Where a channel finds a customer's address; configured by the channel's `to` key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressSource {
    /// The value of this tag.
    Tag(TagNumber),
    /// The customer's id if it is of this kind, or else the newest such alias.
    Alias(AddressKind),
}

/// A list of addresses that must not be contacted, such as a national do-not-disturb register.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocklist {
    pub id: Name,
    pub kind: AddressKind,
    /// The country of numbers without a calling code.
    pub country: Option<Name>,
    /// The channels that the list applies to. Each has a `to`.
    pub channels: Vec<Name>,
    /// The purposes that the list applies to. If empty, all that need consent.
    pub purposes: Vec<Name>,
    /// How long after its last import the list becomes stale.
    pub age_max_ms: Option<i64>,
}

impl Blocklist {
    /// Whether the list applies to messages with this purpose on this channel.
    pub fn covers(&self, channel: &Name, purpose: &str) -> bool {
        let covers_purpose = if self.purposes.is_empty() {
            needs_consent(purpose)
        } else {
            self.purposes.iter().any(|covered| **covered == *purpose)
        };
        covers_purpose && self.channels.contains(channel)
    }
}

impl Playbook {
    /// Where a channel finds addresses.
    pub fn address_source(&self, channel: &str) -> Option<AddressSource> {
        self.channels.get(channel)?.to
    }

    /// The country of customers' numbers without a calling code: that of `aliases`, or else of the first blocklist with one.
    pub fn phone_country(&self) -> Option<&str> {
        let alias_country = self.aliases.iter().find_map(|kind| match kind {
            AliasKind::Phone { country } => Some(&**country),
            AliasKind::Email => None,
        });
        alias_country.or_else(|| self.blocklists.iter().find_map(|list| list.country.as_deref()))
    }

    /// Returns an address's normal form and kind. Other addresses, such as push tokens, are only trimmed.
    pub fn normalize_address(&self, input: &str) -> (String, Option<AddressKind>) {
        let as_kind =
            |(_, kind): (&str, AddressKind)| Some((kind.normalize(input, self.phone_country())?, Some(kind)));
        AddressKind::NAMES.into_iter().find_map(as_kind).unwrap_or_else(|| (input.trim().to_owned(), None))
    }
}

/// Normalizes an entry of a list of phone numbers. Stricter than [`AddressKind::normalize`], because a misread entry blocks nobody:
/// the number must fit a numbering plan, and bare digits must have only one reading.
pub fn normalize_blocklist_phone(input: &str, country: Option<&str>) -> Option<String> {
    let number = to_e164(input.trim(), country)?;
    let parsed = PhoneNumber::try_parse(&comparison_key(&number));
    let digits: String = input.chars().filter(char::is_ascii_digit).collect();
    if input.contains('+') || without_scheme(input.trim(), &["msisdn:"]).is_some() {
        // An area code may be newer than the numbering plans of this build.
        let is_possible =
            matches!(parsed, Ok(_) | Err(ParseError::InvalidAreaCode | ParseError::InvalidExchange));
        return is_possible.then_some(number);
    }
    let Ok(parsed) = parsed else { return mobile_without_trunk_prefix(&number, country?) };
    let length = parsed.national_number().len();
    let length_max = parsed.country().phone_lengths.iter().copied().max().map_or(0, usize::from);
    let has_digits = |count: usize| length >= count.min(length_max);
    let is_plausible = match country {
        _ if digits.starts_with('0') => has_digits(BARE_DIGITS_MIN - 1),
        Some(country) if normalize_phone(input, country).is_some() => has_digits(BARE_DIGITS_MIN),
        // Read as beginning with a calling code.
        Some(country) if number[1..] == digits => {
            digits.len() > NATIONAL_DIGITS_MAX
                && national_mobile(&digits, country).is_none_or(|mobile| mobile == number)
        }
        // Read as a national number without its trunk prefix.
        Some(_) if !parsed.is_mobile() => {
            parsed.phone_type() != PhoneNumberType::Unknown && has_digits(NATIONAL_DIGITS_MAX)
        }
        _ => has_digits(BARE_DIGITS_MIN),
    };
    is_plausible.then_some(number)
}

/// Recovers a national mobile number from an invalid normalized one. Spreadsheets drop the zero of `0151 12345678`, and normalization then
/// mistakes it for an international number.
pub fn mobile_without_trunk_prefix(number: &str, country: &str) -> Option<String> {
    let digits = number.strip_prefix('+').filter(|digits| digits.len() > NATIONAL_DIGITS_MAX)?;
    if phonelib::is_valid_phone_number(number) { None } else { national_mobile(digits, country) }
}

fn national_mobile(digits: &str, country: &str) -> Option<String> {
    let number = PhoneNumber::parse_with_country(digits, country).filter(PhoneNumber::is_mobile)?;
    Some(number.e164().to_owned())
}

/// Converts to E.164. Unlike an id, an address is known to be a phone number, so it need not match a numbering plan.
pub(crate) fn to_e164(input: &str, country: Option<&str>) -> Option<String> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_takes_only_plausible_phone_numbers() {
        let cases = [
            ("DE", "0170 1234567", "+491701234567"),
            ("DE", "1701234567", "+491701234567"),
            ("DE", "491701234567", "+491701234567"),
            ("DE", "15112345678", "+4915112345678"),
            ("DE", "030 123456", "+4930123456"),
            ("DE", "436641234567", "+436641234567"),
            ("US", "212-555-0142", "+12125550142"),
            ("IN", "9876543210", "+919876543210"),
            ("NO", "91234567", "+4791234567"),
            ("MX", "5215523456789", "+5215523456789"),
            ("AR", "011 15 2345-6789", "+54111523456789"),
            ("DE", "200345", ""),
            ("DE", "490345", ""),
            ("DE", "20034567", ""),
            ("DE", "1000034567", ""),
            ("DE", "0000034567", ""),
            ("DE", "999999999999999", ""),
            // Mobile in Germany, and a number in Arizona.
            ("DE", "15202345678", ""),
            ("US", "5550142", ""),
            ("US", "4930142", ""),
            ("US", "+1555014", ""),
        ];
        let normalize = |country, input| normalize_blocklist_phone(input, Some(country)).unwrap_or_default();
        let wrong: Vec<_> = cases.iter().filter(|case| normalize(case.0, case.1) != case.2).collect();
        assert!(wrong.is_empty(), "{wrong:?}");
    }

    #[test]
    fn phone_numbers_are_compared_in_e164() {
        let check = |country: Option<&str>, spellings: &[&str], expected: Option<&str>| {
            for input in spellings {
                assert_eq!(
                    AddressKind::Phone.normalize(input, country).as_deref(),
                    expected,
                    "{input} in {country:?}"
                );
            }
        };
        let international = [
            "+491701234567",
            "491701234567",
            " +49 170 123 45 67",
            "0049170/1234567",
            "tel:+49 (0)170-1234567",
        ];
        check(None, &international, Some("+491701234567"));
        check(Some("DE"), &international, Some("+491701234567"));
        check(Some("IN"), &international, Some("+491701234567"));
        check(Some("DE"), &["0170 1234567", "1701234567"], Some("+491701234567"));
        check(Some("IN"), &["9876543210", "09876543210", "919876543210"], Some("+919876543210"));
        check(Some("DE"), &["436641234567"], Some("+436641234567"));
        check(None, &["0170 1234567", "4711", "ann", "", "+", "+49+1701234567", "4.91701E+11"], None);
    }
}
