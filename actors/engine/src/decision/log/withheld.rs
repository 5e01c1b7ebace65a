//! The part of a frame that holds the withheld offers and the request id. Its counts change with most decisions.

use crate::effects::Withheld;
use crate::state::Input;
use crate::state::encoding::compact::{put_bytes, put_count, put_text};
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;

/// Since `ClusterVersion::V2`: the first byte of the compact form. The earlier one is a MessagePack list.
const COMPACT: u8 = 1;
/// Frequent codes, which are stored by position. Any other is stored as text, after the position of the empty code.
const CODES: [&str; 22] = [
    "",
    "calendar",
    "cap",
    "channel",
    "consent",
    "excluded",
    "follows",
    "missing_tag",
    "no_longer_valid",
    "not_applicable",
    "not_asked_for",
    "not_eligible",
    "not_in_journey",
    "not_suitable",
    "not_yet_valid",
    "oversized",
    "place_unknown",
    "purpose",
    "refused",
    "requires",
    "suppressed",
    "undersized",
];
const FORMAT_NAME: &str = "logged decision";

pub(super) fn encode(withheld: &[Withheld], request_id: Option<&str>) -> Vec<u8> {
    let mut out = Vec::with_capacity(128);
    out.push(COMPACT);
    put_count(&mut out, withheld.len());
    for Withheld { code, offers, cap, next_free_at } in withheld {
        let position = CODES.iter().position(|listed| **listed == **code).unwrap_or(0);
        let has_details = cap.is_some() || next_free_at.is_some();
        put_count(&mut out, position << 1 | usize::from(has_details));
        if position == 0 {
            put_text(&mut out, code, "");
        }
        put_count(&mut out, *offers);
        if has_details {
            put_bytes(&mut out, &msgpack::to_vec(&(cap, next_free_at)), &[]);
        }
    }
    msgpack::write(&mut out, &request_id);
    out
}

pub(super) fn decode(part: &[u8]) -> Result<(Vec<Withheld>, Option<String>), Unreadable> {
    let unreadable = |error| Unreadable::new(FORMAT_NAME, error);
    let [COMPACT, compact @ ..] = part else { return msgpack::from_slice(part).map_err(unreadable) };
    let mut input = Input::new(compact, FORMAT_NAME);
    let mut withheld = Vec::new();
    for _ in 0..input.count()? {
        let head = input.index()?;
        let code = match *CODES.get(head >> 1).ok_or_else(|| input.corrupt_error())? {
            "" => input.text("")?.into(),
            listed => listed.into(),
        };
        let offers = input.index()?;
        let (cap, next_free_at) = if head & 1 == 0 {
            (None, None)
        } else {
            msgpack::from_slice(&input.bytes(&[])?).map_err(unreadable)?
        };
        withheld.push(Withheld { code, offers, cap, next_free_at });
    }
    Ok((withheld, msgpack::from_slice(input.rest()).map_err(unreadable)?))
}
