//! Life cycle transitions, triggered by events and tag changes.

use crate::profile::ProfileMut;
use crate::profile::event::AppliedEvent;
use crate::state::{Customer, TagWrite};
use playbook::{LifeCycle, Playbook, StageTransition, TagValue, Timestamp};

impl ProfileMut<'_> {
    /// Applies the transitions triggered by an event of this type or, if `event` is `None`, by a tag change.
    pub(crate) fn advance_lifecycle(&mut self, event: Option<&str>, applied_event: &AppliedEvent<'_>) {
        // Transitions may depend on model scores, and models on the stage.
        self.rescore(applied_event.playbook, applied_event.local_now.now);
        let Some(lifecycle) = &applied_event.playbook.life_cycle else { return };
        self.backdate_lifecycle(applied_event.at, applied_event.local_now.now);
        let before = self.lifecycle.stage();
        if before.is_none() {
            self.lifecycle_mut().begin(lifecycle, applied_event.at);
        }
        let holds = |customer: &Customer, transition: &&StageTransition| {
            transition
                .when
                .as_ref()
                .is_none_or(|when| when.holds(&applied_event.rule_inputs(customer)) == Some(true))
        };
        let fires = |transition: &&StageTransition| {
            transition.on.is_some() && transition.on.as_deref() == event && holds(self, transition)
        };
        let fired: Vec<&StageTransition> = lifecycle.transitions.iter().filter(fires).collect();
        if !fired.is_empty() {
            self.lifecycle_mut().record_transitions(lifecycle, fired.into_iter(), applied_event.at);
        }
        // Bounded by the number of stages, so that a cycle of conditions terminates.
        for _ in 0..lifecycle.stages.len() {
            let Some(current) = self.lifecycle.stage() else { break };
            let ix = lifecycle.stages.iter().position(|stage| stage.name == current.name);
            let applies = |transition: &&StageTransition| {
                let from_here =
                    transition.from.is_empty() || ix.is_some_and(|ix| transition.from.contains(&ix));
                transition.on.is_none() && from_here && Some(transition.to) != ix && holds(self, transition)
            };
            let Some(next) = lifecycle.transitions.iter().find(applies) else { break };
            let at = applied_event.at.max(current.since);
            self.lifecycle_mut().record_transitions(lifecycle, std::iter::once(next), at);
            if self.lifecycle.stage().as_ref() == Some(&current) {
                break;
            }
        }
        self.write_stage_tag(lifecycle, applied_event.playbook);
        self.rescore(applied_event.playbook, applied_event.local_now.now);
    }

    /// Sets the stage from an external source.
    pub(crate) fn set_stage(
        &mut self,
        value: &TagValue,
        applied_event: &AppliedEvent<'_>,
    ) -> Option<TagWrite> {
        let lifecycle = applied_event.playbook.life_cycle.as_ref()?;
        let TagValue::Enum(value) = value else { return None };
        let stage = lifecycle.stages.iter().find(|stage| stage.value == *value)?;
        self.backdate_lifecycle(applied_event.at, applied_event.local_now.now);
        let before = self.lifecycle.stage();
        if !self.lifecycle_mut().set(&stage.name, applied_event.at) {
            return Some(TagWrite::Ignored);
        }
        self.write_stage_tag(lifecycle, applied_event.playbook);
        let is_same_stage = before.map(|stage| stage.name) == self.lifecycle.stage().map(|stage| stage.name);
        Some(if is_same_stage { TagWrite::Refreshed } else { TagWrite::Changed })
    }

    /// Lets a transition at `at` count as newer than the future-dated ones.
    fn backdate_lifecycle(&mut self, at: Timestamp, now: Timestamp) {
        if self.lifecycle.newest_at().is_some_and(|newest| newest.is_future_dated(now)) {
            self.lifecycle_mut().backdate(at.plus_ms(-1));
        }
    }

    /// Writes the stage into its tag.
    pub(crate) fn write_stage_tag(&mut self, lifecycle: &LifeCycle, playbook: &Playbook) {
        let Some(current) = self.lifecycle.stage() else { return };
        let Some(stage) = lifecycle.stages.iter().find(|stage| stage.name == current.name) else { return };
        let value = TagValue::Enum(stage.value);
        let existing = self.tags.get(lifecycle.tag);
        let changed = existing.is_none_or(|entry| entry.value != value);
        if changed || existing.is_none_or(|entry| entry.as_of != current.since) {
            self.tags_mut().put(lifecycle.tag, value, current.since, &SOURCE.into());
        }
        if changed {
            self.record_tag_change(lifecycle.tag, playbook);
        }
    }
}

/// The source recorded for the stage tag.
pub(crate) const SOURCE: &str = "lifecycle";
