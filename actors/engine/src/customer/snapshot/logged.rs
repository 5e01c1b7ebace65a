//! What a decision read of a customer, to be kept in its log row: enough to take the decision again, and no more.
//!
//! Ids heard before, messages that wait and plans issued decide nothing. Where a customer has many contacts, what the decision
//! found in them stands in their place. So rows of busy customers are as large as those of others.

use super::{NUMBERS, SECTIONS, VERSION, places_in, sealed};
use crate::customer::contact_history::ContactHistory;
use crate::customer::section::SectionFormat;

/// Sections that a decision reads, or that bring what it reads up to its moment.
const READ: [&str; 11] = [
    "tags",
    "derivations",
    "consents",
    "contacts",
    "refusals",
    "products",
    "standing",
    "swept_on",
    "journeys",
    "overrides",
    "hours",
];

/// The part of a customer's bytes that a decision reads. `found` stands in the place of contacts that are too many.
#[must_use]
pub fn read_by_decision(before: &[u8], found: Option<&ContactHistory>) -> Vec<u8> {
    if before.first() != Some(&VERSION) {
        // Nobody yet, or still as an older version wrote it.
        return before.to_vec();
    }
    let places = places_in(before).expect("a turn begins with a checked snapshot");
    let write = |bytes: &mut Vec<u8>| {
        let mut table = [(0, 0); NUMBERS.len()];
        for (ix, place) in places.into_iter().enumerate().filter(|(ix, _)| READ.contains(&SECTIONS[*ix])) {
            let start = bytes.len();
            match found {
                Some(found) if SECTIONS[ix] == "contacts" => found.write_form(bytes),
                _ => bytes.extend_from_slice(&before[place]),
            }
            table[ix] = (NUMBERS[ix], bytes.len() - start);
        }
        table
    };
    sealed(write, <[u8]>::to_vec)
}
