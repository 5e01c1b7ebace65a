//! Named sets of customers, which rules read by `in_audience('ID')`.
//!
//! A rule's audience is expanded where it is named. A list's members carry a reserved tag, which no playbook can declare or set; its
//! value is the number of the last load that named them. So membership is saved, logged, merged and erased as any tag is.

use crate::base::value::Name;
use crate::dictionary::{TagNumber, TagValue};
use crate::rules::expr::Expr;
use crate::rules::parse::{RuleTree, parse};
use std::collections::{BTreeMap, BTreeSet};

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
    /// The audiences that its rule names.
    pub uses: BTreeSet<Name>,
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

/// The audiences that a rule names.
pub fn named_in(rule: &str) -> BTreeSet<Name> {
    let mut parts = Vec::from_iter(rule.contains("in_audience").then(|| parse(rule).ok()).flatten());
    let mut named = BTreeSet::new();
    while let Some(part) = parts.pop() {
        match part {
            RuleTree::Call(name, args) if name == "in_audience" => {
                if let [RuleTree::Text(id)] = &args[..] {
                    named.insert(Name::from(id.as_str()));
                }
            }
            RuleTree::All(inner) | RuleTree::Any(inner) => parts.extend(inner),
            RuleTree::Not(inner) => parts.push(*inner),
            RuleTree::Compare(_, left, right) | RuleTree::In(left, right) => parts.extend([*left, *right]),
            _ => {}
        }
    }
    named
}
