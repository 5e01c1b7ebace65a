//! Who answers for a tag, and which values make sense.
//!
//! Values from outside are held against the range where they come in. What events count is kept whatever it is: to refuse it
//! would lose the event. Leaves out how many customers have a tag; that is `engine::customer::tag_quality`.

use super::TagValue;
use crate::affinity::number;
use crate::base::value::Name;
use std::fmt;

/// What a playbook says of a tag for those who look after it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TagGovernance {
    /// Which values it may have.
    pub range: Option<ValueRange>,
    /// What it is listed with.
    pub group: Option<Name>,
    /// The team that answers for it.
    pub owner_team: Option<Name>,
}

/// Numbers from one to another, both included. `from` is not above `to`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ValueRange {
    /// The smallest.
    pub from: f64,
    /// The largest.
    pub to: f64,
}

impl ValueRange {
    /// Whether a value is in it. What is no number has no range.
    pub fn holds(self, value: &TagValue) -> bool {
        number(value).is_none_or(|number| (self.from..=self.to).contains(&number))
    }
}

impl fmt::Display for ValueRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}", self.from, self.to)
    }
}
