//! The signed token of a link: its customer, contact and purpose, in as few characters as possible.
//!
//! A numeric customer id takes half a byte per digit. The signature has only eight bytes: guesses are limited by network round trips, and a
//! successful one merely unsubscribes one customer.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use engine::effects::outbound::OutboundMessage;
use node_outbound::signature::hmac_sha256;
use playbook::base::customer_id::CustomerId;
use subtle::ConstantTimeEq;

const SIGNATURE_BYTES: usize = 8;
/// Flags in the first byte: the id is numeric, it starts with `+`, and it has an odd number of digits.
const FLAG_DIGITS: u8 = 0x10;
const FLAG_PLUS: u8 = 0x20;
const FLAG_ODD: u8 = 0x40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkPurpose {
    /// Redirects to a shared target.
    Click {
        /// The number under which the target is stored.
        target_number: u32,
    },
    /// Redirects to one of the customer's personal targets.
    PersonalClick {
        /// The number under which the target is stored.
        target_number: u32,
    },
    /// Opens the customer's consent preferences, where they can unsubscribe.
    Preferences,
}

#[derive(Clone, Debug, PartialEq)]
pub struct SignedLink {
    pub customer: CustomerId,
    /// Identifies the message that contains the link.
    pub contact: u64,
    pub purpose: LinkPurpose,
}

impl SignedLink {
    /// Returns `None` if the message's contact id has an unknown format.
    pub fn from_message(message: &OutboundMessage, purpose: LinkPurpose) -> Option<SignedLink> {
        let contact = contact_number(&message.contact_id)?;
        Some(SignedLink { customer: message.customer.clone(), contact, purpose })
    }

    /// Whether the link belongs to the message of this contact.
    pub fn belongs_to(&self, contact_id: &str) -> bool {
        contact_number(contact_id) == Some(self.contact)
    }

    /// Encodes and signs the link, as the last segment of its URL.
    pub fn sign(&self, key: &[u8]) -> String {
        let (flags, id) = pack_id(self.customer.as_str());
        let mut bytes = Vec::with_capacity(24 + id.len());
        match self.purpose {
            LinkPurpose::Preferences => bytes.push(flags),
            LinkPurpose::Click { target_number } | LinkPurpose::PersonalClick { target_number } => {
                bytes.push(flags | if matches!(self.purpose, LinkPurpose::Click { .. }) { 1 } else { 2 });
                bytes.extend(target_number.to_be_bytes());
            }
        }
        bytes.extend(self.contact.to_be_bytes());
        bytes.extend(id);
        let signature = hmac_sha256(key, &[&bytes]);
        bytes.extend(&signature.as_ref()[..SIGNATURE_BYTES]);
        BASE64_URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Verifies and decodes a token from [`SignedLink::sign`]. Returns `None` if it is malformed or forged.
    pub fn verify(text: &str, key: &[u8]) -> Option<SignedLink> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        let (payload, signature) = bytes.split_at_checked(bytes.len().checked_sub(SIGNATURE_BYTES)?)?;
        let is_authentic: bool =
            hmac_sha256(key, &[payload]).as_ref()[..SIGNATURE_BYTES].ct_eq(signature).into();
        let (flags, mut rest) = payload.split_first().filter(|_| is_authentic)?;
        let purpose = match flags & 0x0f {
            0 => LinkPurpose::Preferences,
            kind @ (1 | 2) => {
                let (target_number, remaining) = rest.split_first_chunk::<4>()?;
                rest = remaining;
                let target_number = u32::from_be_bytes(*target_number);
                if kind == 1 {
                    LinkPurpose::Click { target_number }
                } else {
                    LinkPurpose::PersonalClick { target_number }
                }
            }
            _ => return None,
        };
        let (contact, id) = rest.split_first_chunk::<8>()?;
        let customer = CustomerId::new(&unpack_id(*flags, id)?)?;
        Some(SignedLink { customer, contact: u64::from_be_bytes(*contact), purpose })
    }
}

/// The first sixteen hexadecimal digits of the id of a decision's contact, or of a journey's message.
pub(super) fn contact_number(contact_id: &str) -> Option<u64> {
    let digits = contact_id.strip_prefix("c-").or_else(|| contact_id.strip_prefix("m-"))?;
    u64::from_str_radix(digits.get(..16)?, 16).ok()
}

fn pack_id(id: &str) -> (u8, Vec<u8>) {
    let digits = id.strip_prefix('+').unwrap_or(id).as_bytes();
    if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
        return (0, id.as_bytes().to_vec());
    }
    let plus = if id.starts_with('+') { FLAG_PLUS } else { 0 };
    let odd = if digits.len() % 2 == 1 { FLAG_ODD } else { 0 };
    let pair = |pair: &[u8]| (pair[0] - b'0') << 4 | pair.get(1).map_or(0, |digit| digit - b'0');
    (FLAG_DIGITS | plus | odd, digits.chunks(2).map(pair).collect())
}

fn unpack_id(flags: u8, bytes: &[u8]) -> Option<String> {
    if flags & FLAG_DIGITS == 0 {
        return String::from_utf8(bytes.to_vec()).ok();
    }
    let digits = bytes.iter().flat_map(|pair| [pair >> 4, pair & 0x0f]);
    let mut id: String = digits.map(|digit| char::from(b'0' + digit)).collect();
    if flags & FLAG_ODD != 0 {
        id.pop();
    }
    Some(if flags & FLAG_PLUS != 0 { format!("+{id}") } else { id })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_turn_predicts_the_length_of_a_link() {
        for id in ["a", "ann", "+", "7", "+4915112345678", "491511234567", "jürgen@example.org"] {
            let customer = CustomerId::new(id).expect("an id");
            let predicted = engine::rendering::links::link_chars(Some("x"), customer.as_str());
            let link = SignedLink { customer, contact: 7, purpose: LinkPurpose::Click { target_number: 1 } };
            assert_eq!(usize::from(predicted), "x/l/".len() + link.sign(b"key").len(), "{id}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(200) })]

        #[test]
        fn a_link_round_trips_and_tampering_is_rejected(
            id in r"\+?[0-9]{1,15}|[a-z@.é ]{1,20}",
            contact: u64,
            target_number in proptest::option::of(any::<u32>()),
            tampered_index in 0_usize..20,
        ) {
            let purpose = target_number.map_or(LinkPurpose::Preferences, |number| LinkPurpose::Click { target_number: number });
            let link = SignedLink { customer: CustomerId::new(&id).expect("an id"), contact, purpose };
            let text = link.sign(b"key");
            prop_assert_eq!(SignedLink::verify(&text, b"key"), Some(link));
            prop_assert_eq!(SignedLink::verify(&text, b"other"), None);
            let mut tampered = text.into_bytes();
            tampered[tampered_index] = if tampered[tampered_index] == b'A' { b'B' } else { b'A' };
            prop_assert_eq!(SignedLink::verify(&String::from_utf8(tampered).expect("ASCII"), b"key"), None);
        }
    }

    #[test]
    fn a_numeric_id_makes_a_short_link() {
        let customer = CustomerId::new("+491700000001").expect("an id");
        let link =
            SignedLink { customer, contact: u64::MAX, purpose: LinkPurpose::Click { target_number: 7 } };
        assert_eq!(link.sign(b"key").len(), 36);
        assert_eq!(
            link.sign(b"key"),
            "MQAAAAf__________0kXAAAAAXnJzn83iA8y",
            "links that were sent stay valid"
        );
    }
}
