//! Customer life-cycle stages, their transitions, and pauses.

use super::{Rule, TagNumber};
use crate::base::value::Name;
use crate::lawful::is_service;

/// The life-cycle stages and the transitions between them.
#[derive(Debug)]
pub struct LifeCycle {
    /// The enum tag that holds the stage. Its timestamp is when the stage began.
    pub tag: TagNumber,
    /// The stages; a customer begins in the first.
    pub stages: Vec<LifeStage>,
    /// In evaluation order.
    pub transitions: Vec<StageTransition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LifeStage {
    pub name: Name,
    /// The enum value that represents this stage in the tag.
    pub value: u16,
}

#[derive(Debug)]
pub struct StageTransition {
    /// The indices of the source stages; empty for any.
    pub from: Vec<usize>,
    /// The index of the target stage.
    pub to: usize,
    /// The triggering event type. If `None`, any event or tag import triggers the transition.
    pub on: Option<Name>,
    /// A rule that must be true.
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
    pub fn suspends(&self, purpose: &str) -> bool {
        if self.purposes.is_empty() {
            !is_service(purpose)
        } else {
            self.purposes.iter().any(|suspended| **suspended == *purpose)
        }
    }
}
