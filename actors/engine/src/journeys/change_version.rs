//! Migrates one customer from an older version of a journey, on request.
//!
//! This covers cases that the journey's `migrate` did not foresee. The customer enters the target step afresh, so its wait
//! restarts.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::journeys::JourneysMut;
use playbook::Name;
use playbook::base::command_error::CommandError;
use playbook::journeys::StepTarget;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The target name that ends the journey.
const END: &str = "end";

impl JourneysMut<'_> {
    /// Moves the customer from the named steps of other versions to the given steps of the active version.
    /// Returns the number of instances moved.
    pub(crate) fn on_journey_move(
        &mut self,
        migration: &JourneyMigration,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<usize, CommandError> {
        let Some(newer) = turn.active.playbook.journeys.get(&migration.journey).map(Arc::clone) else {
            let detail = format!("the active playbook has no journey {}", migration.journey);
            return Err(CommandError::new("unknown_journey", detail));
        };
        let mut targets: BTreeMap<&Name, StepTarget> = BTreeMap::new();
        for (from, to) in &migration.steps {
            let ix = newer.steps.iter().position(|step| step.id == *to);
            if ix.is_none() && **to != *END {
                let detail =
                    format!("journey {} has no step {to}; name one of its steps, or end", migration.journey);
                return Err(CommandError::new("unknown_step", detail));
            }
            targets.insert(from, ix);
        }

        let mut moved = 0;
        let mut ix = 0;
        for _ in 0..self.journeys.running().count() {
            let Some(instance) = self.journeys.running().nth(ix) else { break };
            let is_older = instance.journey == newer.id
                && instance.version != newer.version
                && instance.sending.end_reason.is_none();
            match targets.get(&instance.step).filter(|_| is_older) {
                Some(target) => {
                    self.switch_journey_version(ix, &newer, *target, turn, effects);
                    moved += 1;
                }
                None => ix += 1,
            }
        }
        if moved > 0 {
            self.advance_journeys(turn, effects);
        }
        Ok(moved)
    }
}

/// A migration from older versions of a journey.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct JourneyMigration {
    /// The journey's id.
    pub journey: Name,
    /// Maps old steps to steps of the active version, or to `end`. Customers at other steps are not moved.
    pub steps: BTreeMap<Name, Name>,
}
