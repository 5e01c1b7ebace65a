//! A signed link: whose it is, of which contact and what it is for, in as few letters as can be.
//!
//! A customer's id of digits takes half a byte a digit. The signature is eight bytes: who guesses is slowed by the network alone, and a hit
//! ends one customer's marketing.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use engine::command::send_and_retry::OutboundMessage;
use node_outbound::signature::hmac_sha256;
use playbook::base::customer_id::CustomerId;
use subtle::ConstantTimeEq;

/// Bytes of the signature.
const SIGNATURE: usize = 8;
/// In the first byte: the id is of digits alone, the first a `+`, their number odd.
const DIGITS: u8 = 0x10;
const PLUS: u8 = 0x20;
const ODD: u8 = 0x40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkPurpose {
    /// It leads to the address with this number.
    Click {
        /// The number.
        to: u32,
    },
    /// It leads to the customer's own address with this number.
    PersonalClick {
        /// The number.
        to: u32,
    },
    /// It leads to what the customer agrees to, and ends marketing.
    Preferences,
}

#[derive(Clone, Debug, PartialEq)]
pub struct SignedLink {
    /// Whose it is.
    pub customer: CustomerId,
    /// The message that it stands in.
    pub contact: u64,
    pub purpose: LinkPurpose,
}

impl SignedLink {
    /// A link in a message; `None`: its contact has an id of another kind.
    pub fn to(message: &OutboundMessage, purpose: LinkPurpose) -> Option<SignedLink> {
        let contact = number_of(&message.contact_id)?;
        Some(SignedLink { customer: message.customer.clone(), contact, purpose })
    }

    /// Whether it stands in the message of this contact.
    pub fn is_in(&self, contact_id: &str) -> bool {
        number_of(contact_id) == Some(self.contact)
    }

    /// The end of the link's address.
    pub fn sign(&self, key: &[u8]) -> String {
        let (form, id) = packed(self.customer.as_str());
        let mut bytes = Vec::with_capacity(24 + id.len());
        match self.purpose {
            LinkPurpose::Preferences => bytes.push(form),
            LinkPurpose::Click { to } | LinkPurpose::PersonalClick { to } => {
                bytes.push(form | if matches!(self.purpose, LinkPurpose::Click { .. }) { 1 } else { 2 });
                bytes.extend(to.to_be_bytes());
            }
        }
        bytes.extend(self.contact.to_be_bytes());
        bytes.extend(id);
        let signature = hmac_sha256(key, &[&bytes]);
        bytes.extend(&signature.as_ref()[..SIGNATURE]);
        BASE64_URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Reads what [`SignedLink::sign`] wrote; `None`: somebody else wrote it.
    pub fn read(text: &str, key: &[u8]) -> Option<SignedLink> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        let (said, signature) = bytes.split_at_checked(bytes.len().checked_sub(SIGNATURE)?)?;
        let is_ours: bool = hmac_sha256(key, &[said]).as_ref()[..SIGNATURE].ct_eq(signature).into();
        let (form, mut rest) = said.split_first().filter(|_| is_ours)?;
        let purpose = match form & 0x0f {
            0 => LinkPurpose::Preferences,
            kind @ (1 | 2) => {
                let (to, others) = rest.split_first_chunk::<4>()?;
                rest = others;
                let to = u32::from_be_bytes(*to);
                if kind == 1 { LinkPurpose::Click { to } } else { LinkPurpose::PersonalClick { to } }
            }
            _ => return None,
        };
        let (contact, id) = rest.split_first_chunk::<8>()?;
        let customer = CustomerId::new(&unpacked(*form, id)?)?;
        Some(SignedLink { customer, contact: u64::from_be_bytes(*contact), purpose })
    }
}

/// The first sixteen hexadecimal digits of the id of a decision's contact, or of a journey's message.
pub(super) fn number_of(contact_id: &str) -> Option<u64> {
    let digits = contact_id.strip_prefix("c-").or_else(|| contact_id.strip_prefix("m-"))?;
    u64::from_str_radix(digits.get(..16)?, 16).ok()
}

fn packed(id: &str) -> (u8, Vec<u8>) {
    let digits = id.strip_prefix('+').unwrap_or(id).as_bytes();
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return (0, id.as_bytes().to_vec());
    }
    let plus = if id.starts_with('+') { PLUS } else { 0 };
    let odd = if digits.len() % 2 == 1 { ODD } else { 0 };
    let pair = |pair: &[u8]| (pair[0] - b'0') << 4 | pair.get(1).map_or(0, |digit| digit - b'0');
    (DIGITS | plus | odd, digits.chunks(2).map(pair).collect())
}

fn unpacked(form: u8, bytes: &[u8]) -> Option<String> {
    if form & DIGITS == 0 {
        return String::from_utf8(bytes.to_vec()).ok();
    }
    let digits = bytes.iter().flat_map(|pair| [pair >> 4, pair & 0x0f]);
    let mut id: String = digits.map(|digit| char::from(b'0' + digit)).collect();
    if form & ODD != 0 {
        id.pop();
    }
    Some(if form & PLUS != 0 { format!("+{id}") } else { id })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_turn_predicts_the_length_of_a_link() {
        for id in ["a", "ann", "+", "7", "+4915112345678", "491511234567", "jürgen@example.org"] {
            let customer = CustomerId::new(id).expect("an id");
            let predicted = engine::links::link_chars(1, customer.as_str());
            let link = SignedLink { customer, contact: 7, purpose: LinkPurpose::Click { to: 1 } };
            assert_eq!(usize::from(predicted), 1 + link.sign(b"key").len(), "{id}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(200) })]

        #[test]
        fn a_link_says_what_it_said_and_no_other_is_believed(
            id in r"\+?[0-9]{1,15}|[a-z@.é ]{1,20}",
            contact: u64,
            to in proptest::option::of(any::<u32>()),
            broken in 0_usize..20,
        ) {
            let purpose = to.map_or(LinkPurpose::Preferences, |to| LinkPurpose::Click { to });
            let link = SignedLink { customer: CustomerId::new(&id).expect("an id"), contact, purpose };
            let text = link.sign(b"key");
            prop_assert_eq!(SignedLink::read(&text, b"key"), Some(link));
            prop_assert_eq!(SignedLink::read(&text, b"other"), None);
            let mut slip = text.into_bytes();
            slip[broken] = if slip[broken] == b'A' { b'B' } else { b'A' };
            prop_assert_eq!(SignedLink::read(&String::from_utf8(slip).expect("letters"), b"key"), None);
        }
    }

    #[test]
    fn a_number_makes_a_short_link() {
        let customer = CustomerId::new("+491700000001").expect("an id");
        let link = SignedLink { customer, contact: u64::MAX, purpose: LinkPurpose::Click { to: 7 } };
        assert_eq!(link.sign(b"key").len(), 36);
        assert_eq!(
            link.sign(b"key"),
            "MQAAAAf__________0kXAAAAAXnJzn83iA8y",
            "links that were sent stay valid"
        );
    }
}
