//! The customer's life-cycle stage, computed by replaying transitions in event-time order.
//!
//! A transition triggered by an event has the event's time, so late events are ordered correctly. One triggered by a condition
//! has the time at which the condition was first seen to hold.

use crate::state::profile::derived_tags::reorder_buffer::{OrderedStep, ReorderBuffer};
use playbook::{LifeCycle, Name, StageTransition, Timestamp};
use serde::{Deserialize, Serialize};

/// Size of the reorder buffer.
const TRANSITIONS_MAX: usize = 32;

/// A stage and the time at which it was entered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CurrentStage {
    pub name: Name,
    pub since: Timestamp,
}

/// A move that has taken effect. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StageChange {
    pub from: Name,
    pub to: Name,
    pub at: Timestamp,
}

/// What a turn has done to the stage history, until it is reported.
#[derive(Clone, Debug, PartialEq)]
pub enum StageUpdate {
    Moved(StageChange),
    /// A late event has undone the move.
    Retracted(StageChange),
    /// A move of the round that started at this time was taken back.
    RoundCorrected(Timestamp),
}

/// A possible stage transition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum StageMove {
    /// The customer was first seen.
    Begin(Name),
    /// Takes the first path that starts at the current stage.
    #[serde(rename = "By")]
    ByPaths(Vec<StagePath>),
    /// Sets the stage unconditionally.
    To(Name),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct StagePath {
    /// The source stages. Empty means any stage.
    from: Vec<Name>,
    /// Whether the path also applies before any stage is set.
    from_first: bool,
    to: Name,
}

impl OrderedStep<Option<CurrentStage>> for StageMove {
    fn apply(&self, state: &mut Option<CurrentStage>, at: Timestamp) {
        let to = match (self, &state) {
            (StageMove::Begin(_), Some(_)) => return,
            (StageMove::Begin(first), None) => first,
            (StageMove::To(stage), _) => stage,
            (StageMove::ByPaths(paths), stage) => {
                let applies = |path: &&StagePath| match stage {
                    Some(stage) => path.from.is_empty() || path.from.contains(&stage.name),
                    None => path.from_first,
                };
                match paths.iter().find(applies) {
                    Some(path) => &path.to,
                    None => return,
                }
            }
        };
        if state.as_ref().is_none_or(|stage| stage.name != *to) {
            *state = Some(CurrentStage { name: Name::clone(to), since: at });
        }
    }
}

/// The customer's stage history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StageHistory(Option<ReorderBuffer<Option<CurrentStage>, StageMove>>);

impl StageHistory {
    /// The current stage, if the life cycle has begun.
    pub fn stage(&self) -> Option<CurrentStage> {
        self.0.as_ref()?.state()
    }

    /// Enters the first stage, unless the life cycle has already begun.
    pub fn begin(&mut self, lifecycle: &LifeCycle, at: Timestamp) {
        if self.0.is_none() {
            self.record(StageMove::Begin(Name::clone(&lifecycle.stages[0].name)), at);
        }
    }

    /// If the life cycle began at `at` and nothing has happened since, lets the next transition begin it instead, so that it is no move.
    pub fn forget_beginning(&mut self, lifecycle: &LifeCycle, at: Timestamp) {
        let beginning = (at, StageMove::Begin(Name::clone(&lifecycle.stages[0].name)));
        if let Some(buffer) = self.0.as_mut().filter(|buffer| buffer.recent().len() == 1) {
            buffer.remove(|step| *step == beginning);
        }
    }

    /// Records an event's candidate transitions. The stage at that time determines which one applies.
    pub fn record_transitions<'a>(
        &mut self,
        lifecycle: &LifeCycle,
        transitions: impl Iterator<Item = &'a StageTransition>,
        at: Timestamp,
    ) {
        let name = |ix: &usize| Name::clone(&lifecycle.stages[*ix].name);
        let to_path = |transition: &StageTransition| StagePath {
            from: transition.from.iter().map(name).collect(),
            from_first: transition.from.is_empty() || transition.from.contains(&0),
            to: name(&transition.to),
        };
        let paths: Vec<StagePath> = transitions.map(to_path).collect();
        if !paths.is_empty() {
            self.record(StageMove::ByPaths(paths), at);
        }
    }

    /// Sets the stage as of `at`. Returns whether this was recorded as new.
    pub fn set(&mut self, stage: &Name, at: Timestamp) -> bool {
        let step = (at, StageMove::To(Name::clone(stage)));
        let is_duplicate = self.0.as_ref().is_some_and(|buffer| buffer.recent().contains(&step));
        !is_duplicate && self.record(step.1, at)
    }

    /// The moves that late events may still change, oldest first.
    pub fn recent_changes(&self) -> Vec<StageChange> {
        let Some(buffer) = &self.0 else { return Vec::new() };
        let mut state = buffer.settled().0.clone();
        let mut changes = Vec::new();
        for (at, step) in buffer.recent() {
            let from = state.as_ref().map(|stage| Name::clone(&stage.name));
            step.apply(&mut state, *at);
            if let Some((from, to)) = from.zip(state.as_ref()).filter(|(from, to)| *from != to.name) {
                changes.push(StageChange { from, to: Name::clone(&to.name), at: *at });
            }
        }
        changes
    }

    /// Whether the moves of this time are final.
    pub fn is_settled(&self, at: Timestamp) -> bool {
        self.0.as_ref().and_then(|buffer| buffer.settled().1).is_some_and(|settled_at| at <= settled_at)
    }

    /// Removes the transition behind a move. Returns false if it is final.
    pub fn take_back(&mut self, change: &StageChange) -> bool {
        let is_cause = |(at, step): &(Timestamp, StageMove)| {
            *at == change.at
                && matches!(step, StageMove::ByPaths(paths) if paths.iter().all(|path| path.to == change.to))
        };
        self.0.as_mut().is_some_and(|buffer| buffer.remove(is_cause))
    }

    /// The time of the latest transition.
    pub fn newest_at(&self) -> Option<Timestamp> {
        self.0.as_ref()?.newest_at()
    }

    /// Dates all transitions so far at `at` or before.
    pub fn backdate(&mut self, at: Timestamp) {
        let Some(buffer) = &mut self.0 else { return };
        buffer.settle_at(at);
        if let Some(stage) = buffer.settled_mut() {
            stage.since = stage.since.min(at);
        }
    }

    /// Merges both in time order. If both have settled transitions, the one with the newest wins.
    pub fn merged(&self, other: &StageHistory) -> StageHistory {
        let (Some(ours), Some(theirs)) = (&self.0, &other.0) else {
            return if self.0.is_some() { self.clone() } else { other.clone() };
        };
        let newer = if theirs.newest_at() > ours.newest_at() { theirs } else { ours };
        StageHistory(Some(ours.merged_with(theirs, TRANSITIONS_MAX).unwrap_or_else(|| newer.clone())))
    }

    fn record(&mut self, transition: StageMove, at: Timestamp) -> bool {
        self.0.get_or_insert_with(|| ReorderBuffer::new(None, None)).record(at, transition, TRANSITIONS_MAX)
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
        let transition = |from: &[usize], to: usize| StageTransition {
            from: from.to_vec(),
            to,
            on: None,
            when: None,
            depends_on_time: false,
        };
        LifeCycle {
            tag: TagNumber(1),
            stages: (0..).zip(["new", "active", "leaving"]).map(stage).collect(),
            transitions: vec![
                transition(&[NEW], ACTIVE),
                transition(&[], LEAVING),
                transition(&[LEAVING], ACTIVE),
            ],
            daily_minute: None,
            time_inputs: None,
        }
    }

    /// Applies (time in ms, transition index) pairs in arrival order. Index -1 only starts the life cycle.
    fn stage(events: &[(i64, i32)]) -> Option<(String, i64)> {
        let lifecycle = life_cycle();
        let mut history = StageHistory::default();
        for (ms, transition) in events {
            let at = Timestamp::from_ms(*ms);
            history.begin(&lifecycle, at);
            history.record_transitions(
                &lifecycle,
                usize::try_from(*transition).ok().map(|ix| &lifecycle.transitions[ix]).into_iter(),
                at,
            );
        }
        history.stage().map(|stage| (stage.name.to_string(), stage.since.ms()))
    }

    #[test]
    fn only_declared_transitions_apply() {
        let check = |events: &[(i64, i32)], expected: (&str, i64)| {
            assert_eq!(stage(events), Some((expected.0.to_owned(), expected.1)), "{events:?}");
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
            transitions in proptest::collection::vec(0..3i32, 1..TRANSITIONS_MAX - 1), seed in any::<u64>()
        ) {
            let in_order: Vec<(i64, i32)> = (1..).zip(transitions).collect();
            let mut shuffled = in_order.clone();
            shuffled.sort_by_key(|(n, _)| xxhash_rust::xxh3::xxh3_64_with_seed(&n.to_le_bytes(), seed));
            let (expected, found) = (stage(&in_order), stage(&shuffled));
            prop_assert_eq!(expected.as_ref().map(|(name, _)| name), found.as_ref().map(|(name, _)| name));
            // The start time matches too, unless no transition applied: then it is that of the first event to arrive.
            if expected.as_ref().is_some_and(|(name, _)| name != "new") {
                prop_assert_eq!(expected, found);
            }
        }
    }
}
