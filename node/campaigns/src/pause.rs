//! A run's pause is a hold on it, whoever sets it. Its scan, its waiting messages and its journey's steps all obey holds.

use crate::registry::RunError;
use crate::rounds::registry;
use crate::run::{CampaignRun, RunState};
use node_delivery::gateway::holds::{HoldError, HoldRegistry};
use node_web::Core;
use node_web::error::Problem;
use playbook::Timestamp;
use playbook::base::hold::{Hold, HoldScope, Holds};

/// A run that has ended can be paused too, because its messages may wait for a day and its journey's steps for longer.
pub(crate) async fn pause(core: &Core, name: &str, by: &str) -> Result<CampaignRun, Problem> {
    let run = registry(core).get(name).await?;
    if run.is_archived || (run.is_cancelled && run.spec.journey.is_none()) {
        return Err(RunError::Ended(run.run).into());
    }

    let hold = Hold::new(HoldScope::Run, name, by, "the campaign is paused", (core.clock)());
    core.state::<HoldRegistry>().hold(&hold, &core.node).await?;
    Ok(run)
}

/// Releases the hold on a run, if there is one.
pub(crate) async fn release(core: &Core, run: &str) -> Result<(), HoldError> {
    let Some(id) = core.node.holds().on_run(run).map(Hold::id) else { return Ok(()) };
    match core.state::<HoldRegistry>().release(&id, &core.node).await {
        Ok(_) | Err(HoldError::Unknown { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

impl CampaignRun {
    pub fn is_paused(&self, holds: &Holds) -> bool {
        self.state == RunState::Paused || holds.on_run(&self.run).is_some()
    }

    /// Ending a paused run cancels its queued messages too. Otherwise they would leave as its hold is released.
    pub fn end_by_user(&mut self, holds: &Holds, now: Timestamp) {
        if holds.on_run(&self.run).is_some() { self.cancel(now) } else { self.stop(now) }
    }
}
