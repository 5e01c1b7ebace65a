//! Customer life-cycle stages, their transitions, and pauses.

use super::{Playbook, Rule, TagNumber};
use crate::base::value::Name;
use crate::lawful::is_service;
use std::collections::BTreeSet;

/// The life-cycle stages and the transitions between them.
#[derive(Debug)]
pub struct LifeCycle {
    /// The enum tag that holds the stage. Its timestamp is when the stage began.
    pub tag: TagNumber,
    /// The stages; a customer begins in the first.
    pub stages: Vec<LifeStage>,
    /// In evaluation order.
    pub transitions: Vec<StageTransition>,
    /// When the daily round starts, in minutes after the tenant's midnight. `None` in a playbook that was stored before rounds existed.
    pub daily_minute: Option<u16>,
    /// `None` if no transition depends on time.
    pub time_inputs: Option<TimeInputs>,
}

/// What the transitions that depend on time read. All lists are sorted.
#[derive(Debug)]
pub struct TimeInputs {
    /// The tags of their rules, and those from which these are computed.
    pub tags: Vec<TagNumber>,
    /// The event types that change these tags.
    pub events: Vec<Name>,
    /// The tags that suffice to evaluate every transition without `on`, and to apply those events to its inputs.
    pub needed_tags: Vec<TagNumber>,
}

impl LifeCycle {
    /// The inputs of the transitions that daily rounds make; `None` if rounds make none.
    pub fn round_inputs(&self) -> Option<&TimeInputs> {
        self.time_inputs.as_ref().filter(|_| self.daily_minute.is_some())
    }

    /// The transitions without `on` that lead out of a stage, each with its index.
    pub fn conditions_from(&self, stage: &str) -> impl Iterator<Item = (usize, &StageTransition)> {
        let ix = self.stages.iter().position(|candidate| *candidate.name == *stage);
        self.transitions.iter().enumerate().filter(move |(_, transition)| {
            let is_from_here =
                transition.from.is_empty() || ix.is_some_and(|ix| transition.from.contains(&ix));
            transition.on.is_none() && is_from_here && Some(transition.to) != ix
        })
    }
}

impl TimeInputs {
    pub fn has_event(&self, kind: &str) -> bool {
        self.events.iter().any(|event| **event == *kind)
    }
}

impl Playbook {
    /// The life cycle and its inputs, if daily rounds move customers.
    pub fn stage_rounds(&self) -> Option<(&LifeCycle, &TimeInputs)> {
        let life_cycle = self.life_cycle.as_ref()?;
        Some((life_cycle, life_cycle.round_inputs()?))
    }

    /// The distinct times of `entry.daily` and of the life cycle's round, in ascending order.
    pub fn daily_minutes(&self) -> Vec<u16> {
        let mut minutes = self.journeys.daily_minutes();
        minutes.extend(self.life_cycle.as_ref().and_then(|life_cycle| life_cycle.daily_minute));
        minutes.sort_unstable();
        minutes.dedup();
        minutes
    }

    /// These tags, and those from which they are computed on reading.
    pub fn with_sources(&self, tags: impl IntoIterator<Item = TagNumber>) -> BTreeSet<TagNumber> {
        let sources =
            |tag| self.computed.get(tag).into_iter().flat_map(|computed| computed.inputs.iter().copied());
        tags.into_iter().flat_map(|tag| sources(tag).chain([tag])).collect()
    }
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
    /// Whether it has no `on`, and time alone can change its rule.
    pub depends_on_time: bool,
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
