//! A marketing run pauses itself when its gateway refuses everything, as after a provider has paused its template.
//!
//! The pause is a hold on the run, because its messages can leave long after its scan: a run that starts at night defers them all.
//! Each node publishes its [refusals](Refusals) in a row of the store, and adds up all rows while it sees refusals itself.

use crate::registry::RunError;
use crate::rounds::registry;
use crate::run::{CampaignRun, RunState};
use actors::serving::backlog::refusals::Refusals;
use node_api::campaign::CampaignWarning;
use node_delivery::gateway::Gateway;
use node_delivery::gateway::holds::HoldRegistry;
use node_runtime::jobs::{Job, JobResult};
use node_web::Core;
use playbook::Name;
use playbook::base::hold::{Hold, HoldCause, HoldScope, Holds};
use playbook::base::timestamp::HOUR_MS;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use storage::key_value::HOLDS_KEY;
use storage::{Row, RowRange, RowVersions};
use tracing::warn;

/// A run pauses after this many refusals in a row.
const REFUSALS_MAX: u32 = 100;
/// A run loses what it sends in this time. Without refusals, a check reads only memory.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// After this time the count of a node that has stopped is dropped.
const ROW_LIFETIME_MS: i64 = HOUR_MS;

/// Since `ClusterVersion::V5`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefusalPause {
    /// Release 0.6 paused the run itself, with the gateway's error if that was always the same.
    Active { error: Option<String> },
    /// A user has resumed this round.
    Overridden { round: u32 },
}

pub(crate) fn start_job(core: &Arc<Core>) {
    let versions = RowVersions::default();
    core.on_every_node(
        Job::periodic("refusals", CHECK_INTERVAL).watching(HOLDS_KEY),
        async move |core, _| {
            let counts = &core.state::<Gateway>().sink.backlog.refusals;
            // Otherwise the same refusals would pause a run again once its hold is released.
            for hold in core.node.holds().iter().filter(|hold| hold.cause() == HoldCause::Refusals) {
                counts.reset(&hold.subject);
            }

            for (run, refusals) in counts.take_changes() {
                let others = exchange_counts(core, &run, &refusals, &versions).await?;
                let total = add_up(&refusals, &others);
                if total.count >= REFUSALS_MAX {
                    pause(core, &run, total.error.as_deref()).await?;
                }
            }
            Ok(())
        },
    );
}

/// Publishes this node's refusals, and returns those of the others if it has any.
async fn exchange_counts(
    core: &Core,
    run: &str,
    own: &Refusals,
    versions: &RowVersions,
) -> JobResult<Vec<Refusals>> {
    if core.router.peers().is_none() {
        return Ok(Vec::new());
    }

    let now_ms = (core.clock)().ms();
    let partition = partition_of(run);
    let row = Row {
        partition: partition.clone(),
        key: core.options.node_id.clone(),
        version: versions.next(now_ms, 0),
        value: serde_json::to_vec(own)?,
        expires_at_ms: Some(now_ms + ROW_LIFETIME_MS),
    };
    core.store.write_rows(vec![row], now_ms).await?;
    if own.count == 0 {
        return Ok(Vec::new());
    }

    let rows = core.store.rows(RowRange::all(&partition), now_ms).await?;
    let others = rows.iter().filter(|row| row.key != core.options.node_id);
    Ok(others.map(|row| serde_json::from_slice(&row.value)).collect::<Result<_, _>>()?)
}

/// Since `ClusterVersion::V6`.
fn partition_of(run: &str) -> String {
    format!("refusals/{run}")
}

/// Adds the other nodes' refusals that began after the last acceptance on any node. On 200 nodes, a hundred have always just had a refusal
/// if every second number is invalid.
fn add_up(own: &Refusals, others: &[Refusals]) -> Refusals {
    let accepted_at = others.iter().chain([own]).filter_map(|refusals| refusals.accepted_at).max();
    let mut total = own.clone();
    for other in others.iter().filter(|other| own.first_at.min(other.first_at) > accepted_at) {
        total.count = total.count.saturating_add(other.count);
        total.error.take_if(|error| other.error.as_ref() != Some(error));
    }
    total
}

async fn pause(core: &Core, name: &Name, error: Option<&str>) -> JobResult {
    if core.node.holds().on_run(name).is_some() {
        return Ok(());
    }
    match registry(core).peek(name).await {
        Ok(run) if run.may_pause_itself() => {}
        Ok(_) | Err(RunError::Unknown(_)) => {
            core.state::<Gateway>().sink.backlog.refusals.reset(name);
            return Ok(());
        }
        Err(error) => return Err(error.into()),
    }

    let hold =
        Hold::new(HoldScope::Run, name, "", &describe(error), (core.clock)()).with_cause(HoldCause::Refusals);
    core.state::<HoldRegistry>().hold(&hold, &core.node).await?;
    warn!(run = &**name, error, "a campaign run has paused itself, because its gateway refuses its messages");
    Ok(())
}

fn find_hold<'a>(holds: &'a Holds, run: &str) -> Option<&'a Hold> {
    holds.on_run(run).filter(|hold| hold.cause() == HoldCause::Refusals)
}

fn describe(error: Option<&str>) -> String {
    let cause = error.unwrap_or("`rapport message unsent` lists the errors");
    format!("its last {REFUSALS_MAX} messages were refused ({cause})")
}

impl CampaignRun {
    /// A run that has ended stays so, and only its waiting messages go on.
    pub fn resume(&mut self, holds: &Holds) {
        if self.refusal_warning(holds).is_some() {
            self.refusal_pause = Some(RefusalPause::Overridden { round: self.sending_round() });
        }
        if self.state == RunState::Paused {
            self.state = RunState::Running;
        }
    }

    /// Set while it is paused by refusals.
    pub fn refusal_warning(&self, holds: &Holds) -> Option<CampaignWarning> {
        let reason = match (find_hold(holds, &self.run), self.state, &self.refusal_pause) {
            (Some(hold), ..) => hold.reason.to_string(),
            (None, RunState::Paused, Some(RefusalPause::Active { error })) => describe(error.as_deref()),
            _ => return None,
        };
        let text = format!("it has paused itself, because {reason}; fix that, and resume it");
        Some(CampaignWarning { code: "messages_refused".into(), text })
    }

    /// Nobody would resume a run that a user has ended.
    fn may_pause_itself(&self) -> bool {
        self.stopped_at.is_none()
            && self.refusal_pause != Some(RefusalPause::Overridden { round: self.sending_round() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::Timestamp;

    #[test]
    fn only_the_refusals_since_the_last_acceptance_on_any_node_add_up() {
        let refusals = |accepted_ms: Option<i64>, first_ms, error: &str| Refusals {
            accepted_at: accepted_ms.map(Timestamp::from_ms),
            first_at: Some(Timestamp::from_ms(first_ms)),
            count: 1,
            error: Some(error.to_owned()),
        };

        let alternating = Vec::from_iter((0..200).map(|ms| refusals(Some(2 * ms), 2 * ms + 1, "400")));
        assert_eq!(add_up(&refusals(Some(5), 500, "400"), &alternating).count, 2);

        let outage = Vec::from_iter((0..200).map(|ms| refusals(Some(ms), 300, "400")));
        let total = add_up(&refusals(None, 300, "400"), &outage);
        assert_eq!((total.count, total.error.as_deref()), (201, Some("400")));
        assert_eq!(add_up(&refusals(None, 300, "410"), &outage).error, None);
    }
}
