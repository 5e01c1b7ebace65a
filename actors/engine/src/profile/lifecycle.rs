//! Life cycle transitions, triggered by events and tag changes.

use crate::profile::ProfileMut;
use crate::profile::event::AppliedEvent;
use crate::profile::timed_rules::HeldBefore;
use crate::state::profile::lifecycle::{StageHistory, StageUpdate};
use crate::state::{Customer, TagWrite};
use playbook::{LifeCycle, Playbook, StageTransition, TagValue, Timestamp};

impl ProfileMut<'_> {
    /// Applies the transitions triggered by an event of this type or, if `event` is `None`, by a tag change.
    /// Those that time alone has made true are left to the daily round, if there is one.
    pub(crate) fn advance_lifecycle(
        &mut self,
        event: Option<&str>,
        applied_event: &AppliedEvent<'_>,
        held: HeldBefore,
    ) {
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
            self.change_stages(|history| {
                history.record_transitions(lifecycle, fired.into_iter(), applied_event.at);
            });
        }
        let is_for_rounds =
            |transition: &StageTransition| transition.depends_on_time && lifecycle.daily_minute.is_some();
        // Bounded by the number of stages, so that a cycle of conditions terminates.
        for _ in 0..lifecycle.stages.len() {
            let Some(current) = self.lifecycle.stage() else { break };
            let at = applied_event.at.max(current.since);
            let has_changed = held.0.is_some() || before.as_ref() != Some(&current);
            let applies = |&(ix, transition): &(usize, &StageTransition)| {
                if is_for_rounds(transition) {
                    has_changed
                        && self.is_true_by_change(
                            (ix, transition),
                            held,
                            applied_event.at,
                            applied_event.playbook,
                        )
                } else {
                    holds(self, &transition)
                }
            };
            let Some((_, next)) = lifecycle.conditions_from(&current.name).find(applies) else { break };
            self.change_stages(|history| {
                // As in a customer's first round: they were in that stage all along, and only the data is new.
                if is_for_rounds(next) {
                    history.forget_beginning(lifecycle, at);
                }
                history.record_transitions(lifecycle, std::iter::once(next), at);
            });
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
        if !self.change_stages(|history| history.set(&stage.name, applied_event.at)) {
            return Some(TagWrite::Ignored);
        }
        self.write_stage_tag(lifecycle, applied_event.playbook);
        let is_same_stage = before.map(|stage| stage.name) == self.lifecycle.stage().map(|stage| stage.name);
        Some(if is_same_stage { TagWrite::Refreshed } else { TagWrite::Changed })
    }

    /// Edits the history, and notes the moves that appear or disappear. A late transition may change all that follow it.
    pub(super) fn change_stages<T>(&mut self, edit: impl FnOnce(&mut StageHistory) -> T) -> T {
        let mut vanished = self.lifecycle.recent_changes();
        let result = edit(self.lifecycle_mut());
        let mut added = self.lifecycle.recent_changes();
        added.retain(|change| {
            vanished.iter().position(|old| old == change).map(|ix| vanished.remove(ix)).is_none()
        });

        vanished.retain(|change| !self.lifecycle.is_settled(change.at) && !self.round_moves.is_quiet(change));
        added.retain(|change| !self.round_moves.is_quiet(change));
        let updates =
            vanished.into_iter().map(StageUpdate::Retracted).chain(added.into_iter().map(StageUpdate::Moved));
        self.stage_updates_mut().extend(updates);
        result
    }

    /// Lets a transition at `at` count as newer than the future-dated ones.
    pub(super) fn backdate_lifecycle(&mut self, at: Timestamp, now: Timestamp) {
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
