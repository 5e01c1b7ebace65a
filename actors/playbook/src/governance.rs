//! Ownership and valid ranges of tags.
//!
//! External values are range-checked on ingestion. Values derived from events are not, since rejecting them would lose the event.
//! For tag coverage, see `engine::profile::tag_quality`.

use super::TagValue;
use crate::affinity::tag_as_f64;
use crate::base::value::Name;
use std::fmt;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct TagGovernance {
    pub range: Option<ValueRange>,
    /// The group under which the tag is listed.
    pub group: Option<Name>,
    pub owner_team: Option<Name>,
}

/// An inclusive range with `from <= to`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ValueRange {
    pub from: f64,
    pub to: f64,
}

impl ValueRange {
    /// Non-numeric values always pass.
    pub fn contains(self, value: &TagValue) -> bool {
        tag_as_f64(value).is_none_or(|number| (self.from..=self.to).contains(&number))
    }
}

impl fmt::Display for ValueRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}", self.from, self.to)
    }
}
