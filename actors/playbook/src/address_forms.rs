//! Different normalized forms of one address: national mobile prefixes, international domain names, and combining accents.
//!
//! Blocklists hold only hashes of normalized addresses, so look-ups try every equivalent form.

use icu_normalizer::{ComposingNormalizer, DecomposingNormalizer};
use phonelib::PhoneFormat;

/// Countries whose mobile numbers are dialled with prefixes that `without_dialling_prefix` knows.
pub(crate) const PREFIX_COUNTRIES: [&str; 3] = ["AR", "BR", "MX"];
/// Mexico's former prefixes `1`, `01`, `044` and `045`, after normalization.
const MEXICAN_PREFIXES: [&str; 3] = ["1", "44", "45"];

crate::string_enum! {
    /// The phone number format that a gateway expects.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum PhoneStyle {
        /// `+491701234567`
        E164 = "e164",
        /// `491701234567`
        Digits = "digits",
        /// `01701234567`
        National = "national",
    }
}

impl PhoneStyle {
    /// `None` unless the text is a phone number with one reading. `country` applies to national numbers.
    pub fn format(self, number: &str, country: Option<&str>) -> Option<String> {
        let e164 = crate::phone::parse(number, country)?;
        match self {
            PhoneStyle::E164 => Some(e164),
            PhoneStyle::Digits => Some(e164[1..].to_owned()),
            PhoneStyle::National => phonelib::format_phone_number(&e164, PhoneFormat::National)
                .map(|national| national.chars().filter(char::is_ascii_digit).collect()),
        }
    }
}

/// The form that all equivalent forms of a normalized address share. It is not meant for sending.
pub fn comparison_key(address: &str) -> String {
    equivalent_forms(address).swap_remove(0)
}

/// The forms under which a normalized address may be stored, including itself. The first is its [`comparison_key`].
pub fn equivalent_forms(address: &str) -> Vec<String> {
    let mut forms = email_forms(address).or_else(|| phone_forms(address)).unwrap_or_default();
    if !forms.iter().any(|form| form == address) {
        forms.push(address.to_owned());
    }
    forms
}

/// The international form of a normalized number that contains a prefix for national calls; `None` if it contains none.
pub(crate) fn without_dialling_prefix(number: &str) -> Option<String> {
    let (code, national) = split_number(number)?;
    match (code, national.len()) {
        ("52", 11 | 12) => {
            let (prefix, rest) = national.split_at(national.len() - 10);
            MEXICAN_PREFIXES.contains(&prefix).then(|| format!("+52{rest}"))
        }
        // Argentina dials 15 after the area code at home, and 9 before it from abroad.
        ("54", 12) => split_argentine_area(national)
            .find_map(|(area, rest)| Some(format!("+549{area}{}", rest.strip_prefix("15")?))),
        // Brazil selects a carrier with two digits before the area code.
        ("55", 13) if national[4..].starts_with('9') => Some(format!("+55{}", &national[2..])),
        _ => None,
    }
}

fn email_forms(address: &str) -> Option<Vec<String>> {
    let (mailbox, domain) = address.split_once('@')?;
    if address.is_ascii() && !domain.contains("xn--") {
        return None;
    }
    let ascii = idna::domain_to_ascii(domain).ok()?;
    let (unicode, _) = idna::domain_to_unicode(&ascii);
    let mut domains = vec![ascii, unicode];
    let mut mailboxes = vec![
        ComposingNormalizer::new_nfc().normalize(mailbox),
        DecomposingNormalizer::new_nfd().normalize(mailbox),
    ];
    domains.dedup();
    mailboxes.dedup();
    Some(
        mailboxes
            .iter()
            .flat_map(|mailbox| domains.iter().map(move |domain| format!("{mailbox}@{domain}")))
            .collect(),
    )
}

fn phone_forms(number: &str) -> Option<Vec<String>> {
    let international = without_dialling_prefix(number);
    let (code, national) = split_number(international.as_deref().unwrap_or(number))?;
    let mut forms = Vec::new();
    match (code, national.len()) {
        ("52", 10) => {
            forms.push(format!("+52{national}"));
            forms.extend(MEXICAN_PREFIXES.map(|prefix| format!("+52{prefix}{national}")));
        }
        ("54", 10 | 11) => {
            let national = if national.len() == 11 { national.strip_prefix('9')? } else { national };
            forms.extend([format!("+54{national}"), format!("+549{national}")]);
            forms.extend(split_argentine_area(national).map(|(area, rest)| format!("+54{area}15{rest}")));
        }
        // Brazil put a ninth digit before its mobile numbers, which began with 6 to 9.
        ("55", 10 | 11) => {
            let (area, local) = national.split_at(2);
            let short = if local.len() == 9 { local.strip_prefix('9')? } else { local };
            if short.starts_with(['6', '7', '8', '9']) {
                forms.extend([format!("+55{area}9{short}"), format!("+55{area}{short}")]);
            } else {
                forms.push(format!("+55{national}"));
            }
        }
        _ => return None,
    }
    Some(forms)
}

/// The first two digits of a number in E.164, and the others.
fn split_number(number: &str) -> Option<(&str, &str)> {
    let digits =
        number.strip_prefix('+').filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()))?;
    digits.split_at_checked(2)
}

/// Each possible area code with the digits after it. Only that of Buenos Aires has two digits.
fn split_argentine_area(national: &str) -> impl Iterator<Item = (&str, &str)> {
    let lengths = if national.starts_with("11") { 2..3 } else { 3..5 };
    lengths.map(move |length| national.split_at(length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::addresses::AddressKind::{Email, Phone};

    #[test]
    fn a_number_is_written_in_the_style_of_its_gateway() {
        let styles = |number: &str| {
            [PhoneStyle::E164, PhoneStyle::Digits, PhoneStyle::National]
                .map(|style| style.format(number, None).unwrap_or_default())
        };
        assert_eq!(styles("+49 170 1234567"), ["+491701234567", "491701234567", "01701234567"]);
        assert_eq!(styles("12025550173"), ["+12025550173", "12025550173", "2025550173"]);
        assert_eq!(styles("+34612345678")[2], "612345678");
        assert_eq!(["ann7", "01701234567", ""].map(styles), [[""; 3]; 3]);
    }

    #[test]
    fn equivalent_forms_find_each_other() {
        for (kind, country, spellings) in [
            (Phone, "MX", "55 2345 6789|+52 1 55 2345 6789|5215523456789|044 55 2345 6789|045 5523456789"),
            (Phone, "AR", "011 15 2345-6789|+54 9 11 2345 6789|11 2345 6789"),
            (Phone, "AR", "0351 15 234 5678|5493512345678"),
            (Phone, "AR", "02966 15 23 4567|+54 9 2966 234567"),
            (Phone, "BR", "(21) 98765-4321|+55 21 8765 4321"),
            (Email, "DE", "Ann@Bücher.example|ann@XN--bcher-kva.example"),
            (Email, "DE", "Jürgen@a.example|ju\u{308}rgen@a.example"),
        ] {
            let stored: Vec<String> =
                spellings.split('|').map(|text| kind.normalize(text, Some(country)).expect(text)).collect();
            for address in &stored {
                let forms = equivalent_forms(address);
                assert!(stored.iter().all(|other| forms.contains(other)), "{stored:?} {forms:?}");
                assert_eq!(forms[0], comparison_key(&stored[0]));
            }
        }
        assert_eq!(comparison_key("ann@bu\u{308}cher.example"), "ann@xn--bcher-kva.example");
        assert_eq!(comparison_key("+551521987654321"), "+5521987654321");
    }

    #[test]
    fn other_addresses_have_one_form() {
        for address in ["+491701234567", "+552134567890", "+5521934567890", "+52", "+5ü", "a@b.example", ""]
        {
            assert_eq!(equivalent_forms(address), [address]);
        }
    }
}
