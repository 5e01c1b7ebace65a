//! Normalises a consent given as a line of JSON, as leniently as a table row, so that an opt-out is never rejected for the format of its
//! time or id.

use crate::cell_values::bare_id;
use crate::dates::DateStyle;
use crate::mapping::Mapping;
use playbook::Timestamp;
use playbook::base::consent::{CONSENT_AT_MS_MIN, ConsentState};
use serde_json::{Map, Value};

/// The field that marks an `at` which had no offset and was read as UTC.
pub const UTC_ASSUMED: &str = "utc_assumed";

/// Whether a line has that mark.
pub fn assumes_utc(line: &[u8]) -> bool {
    line.windows(UTC_ASSUMED.len()).any(|part| part == UTC_ASSUMED.as_bytes())
}

/// Whether a consent state, as the API names it, is an opt-out.
pub fn is_opt_out(state: &str) -> bool {
    matches!(state, "withdrawn" | "denied")
}

/// The meaning, in a mapping's `values`, of a word that states nothing.
pub const NO_CHOICE: &str = "skip";

/// Whether a state is one that the API names.
pub fn is_readable(state: &str) -> bool {
    ConsentState::from_name(state).is_some()
}

/// Whether a state is an opt-out, or might be one. Such a row is never rejected for its times.
pub fn may_be_opt_out(state: &str) -> bool {
    is_opt_out(state) || !is_readable(state)
}

/// Whether this is a plausible time for a consent. Databases and spreadsheets write earlier ones for "no date".
pub fn is_plausible(at: Timestamp) -> bool {
    at.ms() > CONSENT_AT_MS_MIN
}

/// Normalises the id and the times of a line for the API. Unreadable times of an opt-out are dropped, so that it applies from now.
pub fn normalize(fields: &mut Map<String, Value>, mapping: &Mapping) {
    if let Some(Value::String(id)) = fields.get_mut("customer") {
        *id = bare_id(id).to_owned();
    }
    let is_opt_out = fields.get("state").and_then(Value::as_str).is_some_and(may_be_opt_out);
    for field in ["at", "expires_at"] {
        let Some(raw) = fields.get(field) else { continue };
        let time = raw.as_str().and_then(|text| match mapping.dates {
            Some(style) => style.parse(text),
            None => DateStyle::parse_unambiguous(text),
        });
        match time.filter(|time| is_plausible(time.as_utc)) {
            Some(time) => {
                let time = if is_opt_out { time.at_the_latest(mapping.zone.as_ref()) } else { time };
                fields.insert(field.to_owned(), time.in_zone(mapping.zone.as_ref()).to_string().into());
                if field == "at" && !time.has_offset && mapping.zone.is_none() {
                    fields.insert(UTC_ASSUMED.to_owned(), true.into());
                }
            }
            None if is_opt_out => drop(fields.remove(field)),
            None => {}
        }
    }
}
