//! Parses delivery receipts, and derives the candidate forms of the message id that `submit_sm_resp` returned.

use super::pdu::{Deliver, c_string};
use playbook::protocols::ReceiptIds;

const RECEIPTED_MESSAGE_ID: u16 = 0x001E;
const MESSAGE_STATE: u16 = 0x0427;
/// The bits of `esm_class` that are zero in a customer's text.
const MESSAGE_TYPE: u8 = 0x3C;
/// The final states: the number in `message_state`, the prefix of `stat:` in a receipt's text, and the canonical name.
const STATES: [(u8, &str, &str); 6] = [
    (2, "deliv", DELIVERED),
    (3, "expir", "EXPIRED"),
    (4, "delet", "DELETED"),
    (5, "undel", "UNDELIV"),
    (5, "fail", "UNDELIV"),
    (8, "rej", "REJECTD"),
];
pub const DELIVERED: &str = "DELIVRD";
/// The digits of a number that are the same in its national and its international form.
const SUBSCRIBER_DIGITS: usize = 7;

/// A delivery receipt.
#[derive(Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The [canonical](canonical_id) ids that the text may have, the most likely first.
    pub ids: Vec<String>,
    /// `None` if the text is still in transit, or the receipt has no state.
    pub final_state: Option<&'static str>,
    /// The last digits of the phone numbers in its addresses. SMSCs differ in which of the two is the recipient.
    number_suffixes: Vec<String>,
}

impl Receipt {
    /// Returns `None` if the message is a customer's text.
    pub fn parse(message: &Deliver, base: ReceiptIds) -> Option<Receipt> {
        let exact_id = message.tlv(RECEIPTED_MESSAGE_ID).map(|mut id| c_string(&mut id));
        // With NUL bytes removed, the text is ASCII in every coding.
        let bytes = message.data.iter().filter(|byte| **byte != 0);
        let text: String = bytes.map(|byte| char::from(byte.to_ascii_lowercase())).collect();
        let fields = format!(" {}", text.split("text:").next().unwrap_or_default());
        let field = |name: &str| fields.split_once(name)?.1.split_whitespace().next();
        // Some SMSCs add an id to customers' texts, so only the message type or a state marks a receipt.
        let has_state = message.tlv(MESSAGE_STATE).is_some() || field(" stat:").is_some();
        if message.esm_class & MESSAGE_TYPE == 0 && !(exact_id.is_some() && has_state) {
            return None;
        }
        let by_number = |state: bytes::Bytes| STATES.iter().find(|(number, ..)| *state == [*number]);
        let by_text = || {
            STATES.iter().find(|(_, prefix, _)| field(" stat:").is_some_and(|stat| stat.starts_with(prefix)))
        };
        let state = message.tlv(MESSAGE_STATE).and_then(by_number).or_else(by_text);
        let mut ids = Vec::new();
        let exact = exact_id.iter().flat_map(|id| candidate_ids(id, ReceiptIds::Auto));
        for id in exact.chain(field(" id:").into_iter().flat_map(|id| candidate_ids(id, base))) {
            if !ids.contains(&id) {
                ids.push(id);
            }
        }
        let number_suffixes =
            [&message.source, &message.destination].into_iter().filter_map(|address| number_suffix(address));
        Some(Receipt {
            ids,
            final_state: state.map(|state| state.2),
            number_suffixes: number_suffixes.collect(),
        })
    }

    /// Whether the receipt can belong to a text to this number. The id alone is ambiguous: `10` may be decimal or hexadecimal.
    pub fn matches_recipient(&self, number: &str) -> bool {
        self.number_suffixes.is_empty()
            || number_suffix(number).is_none_or(|suffix| self.number_suffixes.contains(&suffix))
    }
}

/// An id in lower case and without leading zeros.
pub fn canonical_id(id: &str) -> String {
    format!("{:0>1}", id.trim().trim_start_matches('0').to_ascii_lowercase())
}

fn candidate_ids(raw_id: &str, base: ReceiptIds) -> impl Iterator<Item = String> + use<> {
    let same = (!raw_id.is_empty()).then(|| canonical_id(raw_id));
    let in_hex = raw_id.parse::<u128>().ok().map(|number| format!("{number:x}"));
    let in_decimal = u128::from_str_radix(raw_id, 16).ok().map(|number| number.to_string());
    let forms = match base {
        ReceiptIds::Auto => [same, in_hex, in_decimal],
        ReceiptIds::Hex => [same, in_decimal, None],
        ReceiptIds::Decimal => [in_hex, same, None],
    };
    forms.into_iter().flatten()
}

fn number_suffix(address: &str) -> Option<String> {
    let digits: String = address.chars().filter(char::is_ascii_digit).collect();
    Some(digits[digits.len().checked_sub(SUBSCRIBER_DIGITS)?..].to_owned())
}
