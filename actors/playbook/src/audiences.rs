//! Named sets of customers, which rules read by `in_audience('ID')`.
//!
//! A rule-based audience is inlined wherever it is referenced. A list's members carry a reserved tag, which no playbook can declare or set;
//! its value is the number of the last import that included them. Membership is therefore saved, logged, merged and erased like any tag.

use crate::base::value::Name;
use crate::dictionary::{TagNumber, TagValue};
use crate::rules::expr::Expr;
use crate::rules::parse::{RuleTree, parse};
use std::collections::{BTreeMap, BTreeSet};

/// The prefix that turns a list's id into the id of its reserved tag.
pub const TAG_PREFIX: &str = "audience:";
/// The reserved tag's value for a customer who is not on the list. Import numbers start at 1.
pub static NOT_A_MEMBER: TagValue = TagValue::Int(0);

/// The audiences of a playbook, by id.
pub type Audiences = BTreeMap<Name, Audience>;

/// How the console lists an audience.
#[derive(Clone, Debug)]
pub struct AudienceLabel {
    /// An optional display name.
    pub title: Option<Name>,
    /// No longer listed as a choice.
    pub archived: bool,
}

/// The definition of an audience's members.
#[derive(Clone, Debug)]
pub enum Audience {
    /// The customers for whom a rule holds.
    Rule {
        /// The rule, with the audiences that it names expanded.
        expr: Expr,
        /// The rule as it was written.
        text: Name,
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

/// The audiences that a rule references.
pub fn referenced_audiences(rule: &str) -> BTreeSet<Name> {
    let mut stack = Vec::from_iter(rule.contains("in_audience").then(|| parse(rule).ok()).flatten());
    let mut referenced = BTreeSet::new();
    while let Some(node) = stack.pop() {
        match node {
            RuleTree::Call(name, args) if name == "in_audience" => {
                if let [RuleTree::Text(id)] = &args[..] {
                    referenced.insert(Name::from(id.as_str()));
                }
            }
            RuleTree::All(inner) | RuleTree::Any(inner) | RuleTree::Call(_, inner) => stack.extend(inner),
            RuleTree::Not(inner) | RuleTree::Negate(inner) => stack.push(*inner),
            RuleTree::Compare(_, left, right)
            | RuleTree::Arithmetic(_, left, right)
            | RuleTree::In(left, right) => stack.extend([*left, *right]),
            _ => {}
        }
    }
    referenced
}
