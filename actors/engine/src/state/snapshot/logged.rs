//! The subset of a snapshot that the decision log needs for replay.
//!
//! Recent ids, queued messages and issued plans do not affect decisions and are omitted. A long contact history is replaced by
//! a summary of what the decision read, so busy customers do not have larger rows.

use super::{NUMBERS, SECTIONS, VERSION, assemble, newer_section, read_section_table};
use crate::state::policy::contact_history::ContactHistory;
use crate::state::section::SectionFormat;
use playbook::base::unreadable::Unreadable;

/// The number of the section `tags`.
pub const TAGS: u8 = NUMBERS[0];
/// The number of the section `derivations`.
pub const DERIVATIONS: u8 = NUMBERS[1];
/// The pseudo section number for a whole snapshot without sections: an empty one, or version 1.
const UNDIVIDED: u8 = 0;

/// Sections that a decision reads, directly or to refresh its inputs.
const DECISION_SECTIONS: [&str; 16] = [
    "tags",
    "derivations",
    "consents",
    "contacts",
    "refusals",
    "products",
    "recommendations",
    "swept_on",
    "journeys",
    "overrides",
    "hours",
    "targets",
    "purchases",
    "future_contacts",
    "holdings",
    "promises",
];

/// The sections of an encoded customer that a decision reads. `summary`, if given, replaces the contact history.
pub fn decision_inputs(before: &[u8], summary: Option<&ContactHistory>) -> Vec<u8> {
    if before.first() != Some(&VERSION) {
        // A new customer, or an older snapshot version.
        return before.to_vec();
    }
    let ranges = read_section_table(before).expect("a turn begins with a checked snapshot");
    let write = |bytes: &mut Vec<u8>| {
        let mut table = [(0, 0); NUMBERS.len()];
        for (ix, range) in
            ranges.into_iter().enumerate().filter(|(ix, _)| DECISION_SECTIONS.contains(&SECTIONS[*ix]))
        {
            let start = bytes.len();
            match summary {
                Some(summary) if SECTIONS[ix] == "contacts" => summary.encode_section(bytes),
                _ => bytes.extend_from_slice(&before[range]),
            }
            table[ix] = (NUMBERS[ix], bytes.len() - start);
        }
        table
    };
    assemble(write, <[u8]>::to_vec)
}

/// The non-empty sections, with their numbers.
pub fn split_sections(snapshot: &[u8]) -> Vec<(u8, &[u8])> {
    match read_section_table(snapshot).ok().filter(|_| snapshot.first() == Some(&VERSION)) {
        Some(ranges) => {
            let sections = NUMBERS.iter().zip(ranges).filter(|(_, range)| !range.is_empty());
            sections.map(|(number, range)| (*number, &snapshot[range])).collect()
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
    Ok(assemble(write, <[u8]>::to_vec))
}
