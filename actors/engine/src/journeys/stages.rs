//! Follows the moves between stages: reports them, enters the journeys of a round's move, and ends those of one that is taken back.

use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::journeys::JourneysMut;
use crate::profile::journey_inputs::JourneyInputs;
use crate::profile::stage_rounds::{RoundEffect, StageRound};
use crate::state::JourneyInstance;
use crate::state::journey::ChangedTags;
use crate::state::profile::lifecycle::{StageChange, StageUpdate};
use playbook::Timestamp;
use playbook::base::limits::LATE_MAX_MS;
use playbook::base::version::ClusterVersion;

/// The reason for which an instance ends when the move that began it is taken back.
const TAKEN_BACK: &str = "move_taken_back";

impl JourneysMut<'_> {
    pub(crate) fn on_stage_round(
        &mut self,
        round: &StageRound,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> RoundEffect {
        // Erased since the scan read it: a move would store it again.
        if turn.before.is_empty() {
            return RoundEffect::Unchanged;
        }

        let enrolment = facts::from_assignment(self.as_measurement().enrol_for_stages(turn), turn.now);
        let effect = self.as_profile().move_by_round(round, &turn.active.playbook, turn.now);
        effects.changed |= enrolment.is_some() || effect != RoundEffect::Unchanged;
        effects.facts.extend(enrolment);

        if effect == RoundEffect::Quiet {
            *self.pending_changes_mut() = ChangedTags::default();
            self.apply_exit_conditions(None, turn, effects);
        }
        self.advance_journeys(turn, effects);
        effect
    }

    /// Call it before journeys react to a move: an outcome must not count for the journey that it starts.
    pub(crate) fn report_stage_updates(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        if self.stage_updates.is_empty() {
            return;
        }

        let is_reported = |change: &StageChange| {
            turn.version >= ClusterVersion::V7 && turn.now.since_ms(change.at) <= LATE_MAX_MS
        };
        for update in self.as_profile().take_stage_updates() {
            match update {
                StageUpdate::Moved(change) if is_reported(&change) => {
                    self.as_measurement().attribute_move(&change, turn, effects);
                }
                StageUpdate::Retracted(change) if is_reported(&change) => {
                    self.as_measurement().retract_move(&change, turn, effects);
                }
                StageUpdate::RoundCorrected(since) => self.end_journeys_of_round(since, turn, effects),
                StageUpdate::Moved(_) | StageUpdate::Retracted(_) => {}
            }
        }
    }

    /// Ends the instances that the stage has started since the round, and would not start now.
    fn end_journeys_of_round(&mut self, since: Timestamp, turn: Turn<'_>, effects: &mut Effects) {
        let playbook = &*turn.active.playbook;
        let Some(lifecycle) = &playbook.life_cycle else { return };
        self.as_profile().write_stage_tag(lifecycle, playbook);
        self.as_profile().refresh_consents_and_tags(playbook, turn.now);

        for ix in (0..self.journeys.running.len()).rev() {
            let JourneyInstance { journey, version, entered_at, entered_by, .. } = &self.journeys.running[ix];
            let Some(journey) = turn.active.journey(journey, version) else { continue };
            let rule =
                journey.entry.when.as_ref().filter(|_| journey.entry.on.is_none() && entered_by.is_none());
            let is_unfounded = rule.is_some_and(|rule| {
                playbook.with_sources(rule.reads_tags()).contains(&lifecycle.tag)
                    && rule.holds(&JourneyInputs::new(self, journey, None, turn)) != Some(true)
            });
            if is_unfounded && *entered_at >= since {
                let instance = self.remove_instance(ix, effects);
                self.cancel_exited_messages(
                    &instance,
                    "a late event took back the move that began its journey",
                    turn,
                    effects,
                );
                self.end_journey(instance, TAKEN_BACK.into(), turn, effects);
            }
        }
    }
}
