//! A marketing run pauses itself when its gateway refuses everything, as after a provider has paused its template.
//!
//! Each node counts the refusals of its own customers. Resuming the run overrides the check for the rest of its round.

use crate::rounds::update_run;
use crate::run::{CampaignRun, RunState};
use actors::serving::backlog::results::REFUSALS_MAX;
use node_api::campaign::CampaignWarning;
use node_delivery::gateway::Gateway;
use node_runtime::jobs::JobResult;
use node_web::Core;
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Serialize};
use tracing::warn;

/// Since `ClusterVersion::V5`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefusalPause {
    /// With the gateway's error, if that was always the same.
    Active { error: Option<String> },
    /// A user has resumed this round.
    Overridden { round: u32 },
}

pub async fn pause_if_refused(core: &Core, name: &str) -> JobResult {
    let refusals = core.state::<Gateway>().sink.backlog.take_refusals(name);
    let Some(refusals) = refusals.filter(|_| ClusterVersion::V5.is_active()) else { return Ok(()) };

    let pause = |run: &mut CampaignRun| {
        if run.state == RunState::Running
            && run.refusal_pause != Some(RefusalPause::Overridden { round: run.round })
        {
            run.state = RunState::Paused;
            run.refusal_pause = Some(RefusalPause::Active { error: refusals.error.clone() });
        }
        Ok(())
    };
    if update_run(core, name, &pause).await?.refusal_warning().is_some() {
        warn!(
            run = name,
            error = refusals.error,
            "a campaign run has paused itself, because its gateway refuses its messages"
        );
    }
    Ok(())
}

impl CampaignRun {
    pub fn resume(&mut self) {
        if self.refusal_warning().is_some() {
            self.refusal_pause = Some(RefusalPause::Overridden { round: self.round });
        }
        self.state = RunState::Running;
    }

    /// Set while it is paused by refusals.
    pub fn refusal_warning(&self) -> Option<CampaignWarning> {
        let (RunState::Paused, Some(RefusalPause::Active { error })) = (self.state, &self.refusal_pause)
        else {
            return None;
        };
        let cause = error.as_deref().unwrap_or("`rapport message unsent` lists the errors");
        let text = format!(
            "it has paused itself, because its last {REFUSALS_MAX} messages were refused ({cause}); fix that, and resume it"
        );
        Some(CampaignWarning { code: "messages_refused".into(), text })
    }
}
