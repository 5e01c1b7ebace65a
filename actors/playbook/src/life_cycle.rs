//! Customer life-cycle stages, their transitions, and pauses.

use super::{Rule, TagNumber};
use crate::base::value::Name;

/// The stages of a customer's life and the moves between them.
#[derive(Debug)]
pub struct LifeCycle {
    /// The enum tag that holds the stage, as of when it began.
    pub tag: TagNumber,
    /// The stages; a customer begins in the first.
    pub stages: Vec<LifeStage>,
    /// Moves, in the order in which they are tried.
    pub moves: Vec<Move>,
}

/// A stage: its name, and its value of the tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LifeStage {
    pub name: Name,
    /// Its value of the tag.
    pub value: u16,
}

/// A move from one stage to another.
#[derive(Debug)]
pub struct Move {
    /// From these stages, by place; empty: from any.
    pub from: Vec<usize>,
    /// To this stage.
    pub to: usize,
    /// Only with an event of this type; `None`: with any, and when tags are loaded.
    pub on: Option<Name>,
    /// Only when this holds.
    pub when: Option<Rule>,
}

/// Suspends offers of some purposes while a condition holds.
#[derive(Debug)]
pub struct Pause {
    pub id: Name,
    /// A protective rule, so it reads tags regardless of consent.
    pub when: Rule,
    /// The suspended purposes; empty: all but service and regulatory.
    pub purposes: Vec<Name>,
}

impl Pause {
    /// Whether the pause suspends offers of this purpose.
    pub fn rests(&self, purpose: &str) -> bool {
        match self.purposes.is_empty() {
            true => !matches!(purpose, "service" | "regulatory"),
            false => self.purposes.iter().any(|one| **one == *purpose),
        }
    }
}
