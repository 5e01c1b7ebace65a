//! Normalises ids that are e-mail addresses or phone numbers.
//!
//! `Ann@Example.com` and `ann@example.com` have the same normal form, as do `0170 1234567` and `+491701234567`. An ambiguous id
//! has none, so that two people are never confused. Stored ids are not changed.

use super::Playbook;
use crate::address_forms::{PREFIX_COUNTRIES, comparison_key, equivalent_forms, without_dialling_prefix};
use crate::addresses::to_e164;
use crate::base::value::Name;
use phonelib::{PhoneFormat, PhoneNumber};

/// Maximum digits of a national number in a country without a trunk prefix. Longer numbers start with the calling code.
const DIALLED_DIGITS_MAX: usize = 11;

/// A kind of id that can be written in several ways.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AliasKind {
    Email,
    /// Phone numbers.
    Phone {
        /// The country of numbers without a calling code, as an ISO 3166 two-letter code such as `DE`.
        country: Name,
    },
}

impl AliasKind {
    /// The normal form of an id; `None` if it is not of this kind.
    pub fn normalize(&self, id: &str) -> Option<String> {
        match self {
            AliasKind::Email => normalize_email(id),
            AliasKind::Phone { country } => {
                normalize_phone(id, country).or_else(|| normalize_prefixed_phone(id, country))
            }
        }
    }
}

impl Playbook {
    /// The normal form of an id, if it is of a declared kind.
    pub fn normalize_id(&self, id: &str) -> Option<String> {
        self.aliases.iter().find_map(|kind| kind.normalize(id))
    }

    /// The ids to try if no customer is stored under `id` itself. The first is the normal form, which new customers are stored under. Empty
    /// if `id` is the only possibility.
    pub fn possible_ids(&self, id: &str) -> Vec<String> {
        let Some(normalized) = self.normalize_id(id) else { return Vec::new() };
        let mut forms = equivalent_forms(&normalized);
        forms.sort_by_key(|form| *form != normalized);
        if forms == [id] { Vec::new() } else { forms }
    }

    /// A key shared by all ids that denote the same phone number or e-mail address.
    pub fn id_key(&self, id: &str) -> Option<String> {
        self.normalize_id(id).map(|normalized| comparison_key(&normalized))
    }
}

/// Whether this country code is supported for parsing phone numbers.
pub fn is_country(code: &str) -> bool {
    phonelib::country_by_code(code).is_some_and(|country| country.code == code)
}

/// Lower-cases the entire address: no provider assigns `Ann@` and `ann@` to different people.
pub(crate) fn normalize_email(id: &str) -> Option<String> {
    let address = without_scheme(id, &["mailto:", "email:"]).unwrap_or(id).trim();
    let (mailbox, domain) = address.split_once('@')?;
    let is_address = !mailbox.is_empty()
        && domain.contains('.')
        && !domain.contains('@')
        && !address.contains(|c: char| c.is_whitespace() || "<>,;:\"".contains(c));
    is_address.then(|| address.to_lowercase())
}

/// Converts a valid phone number to E.164.
pub(crate) fn normalize_phone(id: &str, country: &str) -> Option<String> {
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
    let number = without_dialling_prefix(&to_e164(id.trim(), Some(country))?)?;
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

pub(crate) fn without_scheme<'a>(id: &'a str, schemes: &[&str]) -> Option<&'a str> {
    let is_scheme =
        |scheme: &&&str| id.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme));
    schemes.iter().find(is_scheme).map(|scheme| &id[scheme.len()..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn email_addresses_have_one_normal_form() {
        let check = |id: &str, expected: Option<&str>| {
            assert_eq!(AliasKind::Email.normalize(id).as_deref(), expected, "{id}");
        };
        for id in [
            "ann@example.com",
            "Ann@Example.COM",
            " ann@example.com ",
            "mailto:Ann@example.com",
            "EMAIL:ann@example.com",
        ] {
            check(id, Some("ann@example.com"));
        }
        check("ann+news@example.com", Some("ann+news@example.com"));
        check("JÜRGEN@example.de", Some("jürgen@example.de"));
        for id in [
            "ann",
            "@example.com",
            "ann@",
            "ann@home",
            "a@b@example.com",
            "Ann <ann@example.com>",
            "crm:ann@example.com",
            "ü",
        ] {
            check(id, None);
        }
    }

    #[test]
    fn phone_numbers_have_one_normal_form() {
        let check = |country: &str, ids: &[&str], expected: Option<&str>| {
            let kind = AliasKind::Phone { country: country.into() };
            for id in ids {
                assert_eq!(kind.normalize(id).as_deref(), expected, "{id} in {country}");
            }
        };
        let german = [
            "+491701234567",
            "0170 1234567",
            "0170/123-4567",
            "00491701234567",
            "491701234567",
            "+49 (0)170 1234567",
            "msisdn:491701234567",
            "msisdn:+491701234567",
            "tel:+49-170-1234567",
            "tel:01701234567",
        ];
        check("DE", &german, Some("+491701234567"));
        check("DE", &["+43 664 1234567", "0043 664 1234567", "msisdn:436641234567"], Some("+436641234567"));
        check("AT", &["06641234567", "436641234567"], Some("+436641234567"));
        check("IT", &["3331234567", "393331234567", "+39 333 1234567"], Some("+393331234567"));
        check("ES", &["612345678", "34612345678"], Some("+34612345678"));
        check("IN", &["09876543210", "919876543210"], Some("+919876543210"));
        check("US", &["(202) 555-0173", "2025550173", "12025550173"], Some("+12025550173"));
        check("BR", &["11987654321", "5511987654321"], Some("+5511987654321"));
        check("MX", &["5523456789", "5215523456789", "044 55 2345 6789"], Some("+525523456789"));
        check("AR", &["011 15 2345-6789", "5491123456789"], Some("+5491123456789"));
        check("RU", &["89161234567", "79161234567", "+7 916 123-45-67"], Some("+79161234567"));
    }

    #[test]
    fn possible_customer_numbers_are_not_phone_numbers() {
        let kind = AliasKind::Phone { country: "DE".into() };
        for id in [
            "1701234567",
            "20260102",
            "2026-01-02",
            "4711",
            "crm-4711",
            "0010004711",
            "0000004711",
            "+",
            "",
            "0",
            "+49+1701234567",
            "0170 1234567 ext. 5",
            "0170VANITY",
            "436641234567",
            "١٢٣",
            "99999999999999999999999999",
        ] {
            assert_eq!(kind.normalize(id), None, "{id}");
        }
    }
}
