//! Reads delivery receipts, and finds the forms in which a `submit_sm_resp` may have written their message id.

use super::pdu::{Deliver, c_string};
use playbook::protocols::ReceiptIds;

const RECEIPTED_MESSAGE_ID: u16 = 0x001E;
const MESSAGE_STATE: u16 = 0x0427;
/// The bits of `esm_class` that are zero in a customer's text.
const MESSAGE_TYPE: u8 = 0x3C;
/// The final states, by their number in `message_state` and the start of their word in a receipt's text.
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

/// What an SMSC reports of a text.
#[derive(Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The [canonical](canonical_id) ids that the text may have, the most likely first.
    pub ids: Vec<String>,
    /// `None`: the text is still on its way, or the receipt does not say.
    pub final_state: Option<&'static str>,
    /// The last digits of the phone numbers in its addresses. SMSCs differ in which of the two is the recipient.
    number_ends: Vec<String>,
}

impl Receipt {
    /// `None`: the message is a customer's text.
    pub fn read(message: &Deliver, base: ReceiptIds) -> Option<Receipt> {
        let exact_id = message.tlv(RECEIPTED_MESSAGE_ID).map(|mut id| c_string(&mut id));
        // Without its zeros, the text is ASCII whichever coding it has or claims.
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
        let by_word =
            || STATES.iter().find(|(_, start, _)| field(" stat:").is_some_and(|it| it.starts_with(start)));
        let state = message.tlv(MESSAGE_STATE).and_then(by_number).or_else(by_word);
        let mut ids = Vec::new();
        let exact = exact_id.iter().flat_map(|id| forms(id, ReceiptIds::Auto));
        for id in exact.chain(field(" id:").into_iter().flat_map(|id| forms(id, base))) {
            if !ids.contains(&id) {
                ids.push(id);
            }
        }
        let number_ends = [&message.source, &message.destination].into_iter().filter_map(|it| number_end(it));
        Some(Receipt { ids, final_state: state.map(|state| state.2), number_ends: number_ends.collect() })
    }

    /// Whether it can be about a text to this number. The id `10` may be that of the tenth text or of the sixteenth.
    pub fn may_be_about(&self, number: &str) -> bool {
        self.number_ends.is_empty() || number_end(number).is_none_or(|end| self.number_ends.contains(&end))
    }
}

/// An id in lower case and without leading zeros.
pub fn canonical_id(id: &str) -> String {
    format!("{:0>1}", id.trim().trim_start_matches('0').to_ascii_lowercase())
}

fn forms(written: &str, base: ReceiptIds) -> impl Iterator<Item = String> + use<> {
    let same = Some(canonical_id(written)).filter(|_| !written.is_empty());
    let in_hex = written.parse::<u128>().ok().map(|number| format!("{number:x}"));
    let in_decimal = u128::from_str_radix(written, 16).ok().map(|number| number.to_string());
    let forms = match base {
        ReceiptIds::Auto => [same, in_hex, in_decimal],
        ReceiptIds::Hex => [same, in_decimal, None],
        ReceiptIds::Decimal => [in_hex, same, None],
    };
    forms.into_iter().flatten()
}

fn number_end(address: &str) -> Option<String> {
    let digits: String = address.chars().filter(char::is_ascii_digit).collect();
    Some(digits[digits.len().checked_sub(SUBSCRIBER_DIGITS)?..].to_owned())
}
