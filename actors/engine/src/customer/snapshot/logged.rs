//! The subset of a snapshot that the decision log needs for replay.
//!
//! Recent ids, queued messages and issued plans do not affect decisions and are omitted. A long contact history is replaced by
//! the decision's findings, so busy customers do not have larger rows.

use super::{NUMBERS, SECTIONS, VERSION, newer_section, places_in, sealed};
use crate::customer::contact_history::ContactHistory;
use crate::customer::section::SectionFormat;
use playbook::base::unreadable::Unreadable;

/// The number of the section `tags`.
pub const TAGS: u8 = NUMBERS[0];
/// Stands for the whole of a snapshot that has no sections: an empty one, or one of version 1.
const UNDIVIDED: u8 = 0;

/// Sections that a decision reads, directly or to refresh its inputs.
const READ: [&str; 12] = [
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
    "targets",
];

/// The part of a customer's bytes that a decision reads. `found` stands in the place of contacts that are too many.
pub fn read_by_decision(before: &[u8], found: Option<&ContactHistory>) -> Vec<u8> {
    if before.first() != Some(&VERSION) {
        // A new customer, or an older snapshot version.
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

/// The sections that hold something, with their numbers.
pub fn split_sections(snapshot: &[u8]) -> Vec<(u8, &[u8])> {
    match places_in(snapshot).ok().filter(|_| snapshot.first() == Some(&VERSION)) {
        Some(places) => {
            let sections = NUMBERS.iter().zip(places).filter(|(_, place)| !place.is_empty());
            sections.map(|(number, place)| (*number, &snapshot[place])).collect()
        }
        None => vec![(UNDIVIDED, snapshot)],
    }
}

/// The inverse of [`split_sections`], for sections in any order.
pub fn join_sections(sections: &[(u8, &[u8])]) -> Result<Vec<u8>, Unreadable> {
    if let [(UNDIVIDED, snapshot), ..] = sections {
        return Ok(snapshot.to_vec());
    }
    if let Some((number, _)) = sections.iter().find(|(number, _)| !NUMBERS.contains(number)) {
        return Err(newer_section(*number));
    }
    let write = |bytes: &mut Vec<u8>| {
        std::array::from_fn(|ix| {
            let section = sections.iter().find(|(number, _)| *number == NUMBERS[ix]);
            let section = section.map_or(&[][..], |(_, section)| *section);
            bytes.extend_from_slice(section);
            (NUMBERS[ix], section.len())
        })
    };
    Ok(sealed(write, <[u8]>::to_vec))
}
