//! Finds the mapping's key that would cure most rows of a file.

use crate::row::Reject;
use std::collections::BTreeMap;

/// The number of rejected rows for each key.
#[derive(Debug, Default)]
pub struct RejectCauses(BTreeMap<&'static str, u64>);

impl RejectCauses {
    pub fn add(&mut self, reject: &Reject) {
        let key = match (&reject.cell, reject.code.as_str()) {
            (Some(cell), _) => cell.key,
            (_, "unmapped_value" | "bad_tag_value") => Some("values"),
            (_, "time_in_future") => Some("dates"),
            (_, "wrong_column_count") => Some("separator"),
            (_, "not_utf8" | "damaged_text") => Some("encoding"),
            (_, "bad_customer") => Some("customer"),
            (_, "unknown_tag") => Some("columns"),
            _ => None,
        };
        if let Some(key) = key {
            *self.0.entry(key).or_default() += 1;
        }
    }

    /// `None` unless more than half of a file's `rows` have one cause.
    pub fn advice(&self, rows: u64) -> Option<String> {
        let (key, _) = self.0.iter().find(|(_, count)| 2 * **count > rows)?;
        Some(format!("most rows are rejected for one cause: set or correct `{key}` in the mapping"))
    }
}
