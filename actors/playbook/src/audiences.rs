//! Named sets of customers, which rules read by `in_audience('ID')`.
//!
//! A rule's audience is expanded where it is named. A list's members carry a reserved tag, which no playbook can declare or set; its
//! value is the number of the last load that named them. So membership is saved, logged, merged and erased as any tag is.

use crate::base::value::Name;
use crate::dictionary::{TagNumber, TagValue};
use crate::rules::expr::Expr;
use std::collections::BTreeMap;

/// What stands before a list's id in the id of its reserved tag.
pub const TAG_PREFIX: &str = "audience:";
/// What rules read in the reserved tag of a customer who is not on the list. Loads count from 1.
pub static NOT_LISTED: TagValue = TagValue::Int(0);

/// The audiences of a playbook, by id.
pub type Audiences = BTreeMap<Name, Audience>;

/// How the console lists an audience.
#[derive(Clone, Debug)]
pub struct AudienceLabel {
    /// Its name for people, if it has one besides its id.
    pub title: Option<Name>,
    /// No longer listed as a choice.
    pub archived: bool,
}

/// Who is in an audience.
#[derive(Clone, Debug)]
pub enum Audience {
    /// The customers for whom a rule holds.
    Rule {
        /// The rule, with the audiences that it names expanded.
        expr: Expr,
        /// The rule as it was written, unless it reads a private tag.
        public_text: Name,
    },
    /// The customers of an imported list, who have this tag.
    List(TagNumber),
}

impl Audience {
    /// The reserved tag of a list.
    pub fn list_tag(&self) -> Option<TagNumber> {
        match self {
            Audience::Rule { .. } => None,
            Audience::List(tag) => Some(*tag),
        }
    }
}
