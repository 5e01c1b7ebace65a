//! The customer's life-cycle stage, computed by replaying transitions in event-time order.
//!
//! A transition triggered by an event has the event's time, so late events are ordered correctly. One triggered by a condition
//! has the time at which the condition was first seen to hold.

use crate::customer::Customer;
use crate::customer::derived_tags::reorder_buffer::{OrderedStep, ReorderBuffer};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{LifeCycle, Move, Playbook, TagValue};
use serde::{Deserialize, Serialize};

/// Size of the reorder buffer.
const MOVES_MAX: usize = 32;

/// A stage and since when it lasts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InStage {
    pub name: Name,
    pub since: Timestamp,
}

/// A possible stage transition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum LifeMove {
    /// The customer was first seen.
    Begin(Name),
    /// The first of these that leads from the present stage.
    By(Vec<StagePath>),
    /// Sets the stage unconditionally.
    To(Name),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct StagePath {
    /// From these stages; empty: from any.
    from: Vec<Name>,
    /// Also from the beginning.
    from_first: bool,
    to: Name,
}

impl OrderedStep<Option<InStage>> for LifeMove {
    fn apply(&self, state: &mut Option<InStage>, at: Timestamp) {
        let to = match (self, &state) {
            (LifeMove::Begin(_), Some(_)) => return,
            (LifeMove::Begin(first), None) => first,
            (LifeMove::To(stage), _) => stage,
            (LifeMove::By(ways), stage) => {
                let leads = |way: &&StagePath| match stage {
                    Some(stage) => way.from.is_empty() || way.from.contains(&stage.name),
                    None => way.from_first,
                };
                match ways.iter().find(leads) {
                    Some(way) => &way.to,
                    None => return,
                }
            }
        };
        if state.as_ref().is_none_or(|stage| stage.name != *to) {
            *state = Some(InStage { name: Name::clone(to), since: at });
        }
    }
}

/// The customer's stage history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Life(Option<ReorderBuffer<Option<InStage>, LifeMove>>);

impl Life {
    /// The current stage, if the life cycle has begun.
    pub fn stage(&self) -> Option<InStage> {
        self.0.as_ref()?.state()
    }

    /// Begins at the first stage, unless it has begun.
    pub fn begin(&mut self, life: &LifeCycle, at: Timestamp) {
        if self.0.is_none() {
            self.record(LifeMove::Begin(Name::clone(&life.stages[0].name)), at);
        }
    }

    /// Notes the moves that an event may make.
    pub fn may_move<'a>(&mut self, life: &LifeCycle, moves: impl Iterator<Item = &'a Move>, at: Timestamp) {
        let name = |ix: &usize| Name::clone(&life.stages[*ix].name);
        let way = |one: &Move| StagePath {
            from: one.from.iter().map(name).collect(),
            from_first: one.from.is_empty() || one.from.contains(&0),
            to: name(&one.to),
        };
        let ways: Vec<StagePath> = moves.map(way).collect();
        if !ways.is_empty() {
            self.record(LifeMove::By(ways), at);
        }
    }

    /// Sets the stage as of `at`. Returns whether this was recorded as new.
    pub fn set(&mut self, stage: &Name, at: Timestamp) -> bool {
        let said = (at, LifeMove::To(Name::clone(stage)));
        let known = self.0.as_ref().is_some_and(|known| known.recent().contains(&said));
        !known && self.record(said.1, at)
    }

    /// Merges both in time order. If both have settled transitions, the one with the newest wins.
    pub fn united(&self, other: &Life) -> Life {
        let (Some(ours), Some(theirs)) = (&self.0, &other.0) else {
            return if self.0.is_some() { self.clone() } else { other.clone() };
        };
        let newer = if theirs.newest_at() > ours.newest_at() { theirs } else { ours };
        Life(Some(ours.merged_with(theirs, MOVES_MAX).unwrap_or_else(|| newer.clone())))
    }

    fn record(&mut self, moved: LifeMove, at: Timestamp) -> bool {
        self.0.get_or_insert_with(|| ReorderBuffer::new(None, None)).record(at, moved, MOVES_MAX)
    }
}

/// The source written beside the stage.
const SOURCE: &str = "lifecycle";

impl Customer {
    /// Writes the stage into its tag.
    pub(crate) fn show_stage(&mut self, cycle: &LifeCycle, playbook: &Playbook) {
        let Some(now) = self.lifecycle.stage() else { return };
        let Some(stage) = cycle.stages.iter().find(|stage| stage.name == now.name) else { return };
        let value = TagValue::Enum(stage.value);
        let there = self.tags.get(cycle.tag);
        let changed = there.is_none_or(|entry| entry.value != value);
        if changed || there.is_none_or(|entry| entry.as_of != now.since) {
            self.tags.put(cycle.tag, value, now.since, &SOURCE.into());
        }
        if changed {
            self.record_tag_change(cycle.tag, playbook);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::{LifeStage, TagNumber};
    use proptest::prelude::*;

    const NEW: usize = 0;
    const ACTIVE: usize = 1;
    const LEAVING: usize = 2;

    fn life_cycle() -> LifeCycle {
        let stage = |(value, name): (u16, &str)| LifeStage { name: name.into(), value };
        let step = |from: &[usize], to: usize| Move { from: from.to_vec(), to, on: None, when: None };
        LifeCycle {
            tag: TagNumber(1),
            stages: (0..).zip(["new", "active", "leaving"]).map(stage).collect(),
            moves: vec![step(&[NEW], ACTIVE), step(&[], LEAVING), step(&[LEAVING], ACTIVE)],
        }
    }

    /// Takes (minute, move) pairs in arrival order; move -1 is the beginning.
    fn stage(heard: &[(i64, i32)]) -> Option<(String, i64)> {
        let cycle = life_cycle();
        let mut life = Life::default();
        for (ms, one) in heard {
            let at = Timestamp::from_ms(*ms);
            life.begin(&cycle, at);
            life.may_move(&cycle, usize::try_from(*one).ok().map(|ix| &cycle.moves[ix]).into_iter(), at);
        }
        life.stage().map(|stage| (stage.name.to_string(), stage.since.ms()))
    }

    #[test]
    fn a_customer_moves_only_along_the_moves_there_are() {
        let check = |heard: &[(i64, i32)], expected: (&str, i64)| {
            assert_eq!(stage(heard), Some((expected.0.to_owned(), expected.1)), "{heard:?}");
        };
        check(&[(0, -1)], ("new", 0));
        check(&[(0, -1), (1, 2)], ("new", 0));
        check(&[(0, -1), (1, 0), (2, 0)], ("active", 1));
        check(&[(0, -1), (1, 1), (2, 2)], ("active", 2));
        check(&[(0, -1), (2, 2), (1, 1)], ("active", 2));
    }

    proptest! {
        #[test]
        fn late_transitions_apply_in_event_time_order(
            moves in proptest::collection::vec(0..3i32, 1..MOVES_MAX - 1), seed in any::<u64>()
        ) {
            let in_time: Vec<(i64, i32)> = (1..).zip(moves).collect();
            let mut late = in_time.clone();
            late.sort_by_key(|(n, _)| xxhash_rust::xxh3::xxh3_64_with_seed(&n.to_le_bytes(), seed));
            let (expected, found) = (stage(&in_time), stage(&late));
            prop_assert_eq!(expected.as_ref().map(|(name, _)| name), found.as_ref().map(|(name, _)| name));
            // The start time matches too, except without any move: then it is that of the first event to arrive.
            if expected.as_ref().is_some_and(|(name, _)| name != "new") {
                prop_assert_eq!(expected, found);
            }
        }
    }
}
