//! Normalises ids that are e-mail addresses or phone numbers.
//!
//! `Ann@Example.com` and `ann@example.com` have the same normal form, as do `0170 1234567` and `+491701234567`. An ambiguous id
//! has none, so that two people are never confused. Stored ids are not changed.

use super::Playbook;
use crate::address_forms::{comparison_key, equivalent_forms};
use crate::base::value::Name;
use crate::phone::{self, legacy};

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
            AliasKind::Phone { country } => phone::parse_id(id, country),
        }
    }
}

impl Playbook {
    /// The normal form of an id, if it is of a declared kind.
    pub fn normalize_id(&self, id: &str) -> Option<String> {
        self.aliases.iter().find_map(|kind| kind.normalize(id))
    }

    /// The normal forms that an id has in any release.
    pub fn normal_ids(&self, id: &str) -> Vec<String> {
        let forms = |kind: &AliasKind| match kind {
            AliasKind::Email => Vec::from_iter(normalize_email(id)),
            AliasKind::Phone { country } => phone::stored_ids(id, country),
        };
        self.aliases.iter().flat_map(forms).collect()
    }

    /// The ids to try, in order, if no customer is stored under `id` itself. They include the normal form. Empty if `id` is the only
    /// possibility.
    pub fn possible_ids(&self, id: &str) -> Vec<String> {
        let mut ids = self.normal_ids(id);
        let mut equivalents = ids.first().map(|first| equivalent_forms(first)).unwrap_or_default();
        equivalents.retain(|form| !ids.contains(form));
        ids.append(&mut equivalents);
        if ids == [id] { Vec::new() } else { ids }
    }

    /// A key shared by all ids that denote the same phone number or e-mail address.
    pub fn id_key(&self, id: &str) -> Option<String> {
        let normalized = self.aliases.iter().find_map(|kind| match kind {
            AliasKind::Email => normalize_email(id),
            AliasKind::Phone { country } => {
                phone::parse_id(id, country).or_else(|| legacy::parse_id(id, country))
            }
        });
        normalized.map(|normalized| comparison_key(&normalized))
    }
}

/// Whether this country code is supported for parsing phone numbers.
pub fn is_country(code: &str) -> bool {
    phonelib::country_by_code(code).is_some_and(|country| country.code == code)
}

/// The code and English name of each supported country. A country with several calling codes is repeated.
pub fn countries() -> impl Iterator<Item = (&'static str, &'static str)> {
    let countries = phonelib::countries().iter().filter(|country| country.code.len() == 2);
    countries.map(|country| (country.code, country.name))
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
