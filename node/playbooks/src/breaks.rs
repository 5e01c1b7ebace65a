//! Finds the campaigns, journeys and tags that a valid version would break. These are only warnings, because withdrawing an offer must never be
//! blocked.

use crate::compiling::run_blocking;
use crate::model_warnings::model_warnings;
use crate::named_drafts::Draft;
use crate::phases::new_phases;
use crate::stored_values::tag_breakages;
use crate::uses::channel_of;
use crate::{AcceptedPlaybook, Playbooks};
use learning::active::PlaybookState;
use node_api::uses::{Breakage, ItemUser};
use node_web::error::Problem;
use node_web::{Core, dependents};
use playbook::availability::OfferUse;
use playbook::journeys::{Action, JourneyStep};
use playbook::{Journey, Playbook, Timestamp};
use tracing::warn;

/// A version that may become active.
#[derive(Clone, Copy)]
pub(crate) enum Candidate<'a> {
    Stored(&'a str),
    Compiled(&'a AcceptedPlaybook),
    /// The active playbook with a draft's edits.
    Draft(&'a Draft),
}

/// Like [`find_breakages`], for the response to a change. A failure is only logged, so that it can't prevent a rollback.
pub(crate) async fn report_breakages(core: &Core, candidate: Candidate<'_>) -> Vec<Breakage> {
    let result = Box::pin(find_breakages(core, candidate)).await;
    result.inspect_err(|error| warn!(%error, "could not check what a playbook breaks")).unwrap_or_default()
}

/// The problems that a version would cause if it were activated now, and that the active one does not cause.
pub(crate) async fn find_breakages(core: &Core, candidate: Candidate<'_>) -> Result<Vec<Breakage>, Problem> {
    let Some(PlaybookState { playbook: active, phases, interactions, .. }) = core.node.playbook() else {
        return Ok(Vec::new());
    };
    let playbooks = core.state::<Playbooks>();
    let dependents = dependents::read_all(core).await?;
    let now = (core.clock)();
    let next = match candidate {
        Candidate::Stored(id) => playbooks.with_catalogue(id).await?,
        Candidate::Compiled(accepted) => playbooks.with_offerings(accepted).await?,
        Candidate::Draft(draft) if active.id.starts_with(&draft.base) => {
            playbooks.with_catalogue(&draft.version).await?
        }
        Candidate::Draft(draft) => {
            playbooks.check_with_catalogue(playbooks.draft_files(draft, &active.id).await?).await?.playbook
        }
    };
    let mut breakages = tag_breakages(core, &active, &next).await?;
    let compare = move || {
        let mut add_new = |before: Vec<Breakage>, after: Vec<Breakage>| {
            breakages.extend(after.into_iter().filter(|problem| !before.contains(problem)));
        };
        for dependent in &dependents {
            add_new(dependent.problems(&active, now), dependent.problems(&next, now));
        }
        for journey in active.journeys.iter() {
            // Customers continue in a journey that is removed.
            let successor = next.journeys.get(&journey.id).unwrap_or(journey);
            add_new(journey_problems(journey, &active, now), journey_problems(successor, &next, now));
        }
        breakages.extend(new_phases(&phases, &active, &next, now));
        breakages.extend(interactions.iter().flat_map(|table| model_warnings(table, &active, &next)));
        breakages
    };
    Ok(run_blocking(compare).await?)
}

fn journey_problems(journey: &Journey, playbook: &Playbook, at: Timestamp) -> Vec<Breakage> {
    let problem = |step: &JourneyStep| {
        let (code, reason) = if let Action::Offer(offering) = &step.action {
            let usage = OfferUse { channel: offering.send.as_ref(), purpose: None, at };
            let reason = usage.check_id(&offering.offer, playbook).err()?;
            ("offer_unavailable", format!("offer {} {reason}", offering.offer))
        } else {
            let channel = channel_of(&step.action)
                .filter(|channel| playbook.sending_channels(channel).next().is_none())?;
            ("cannot_send", format!("the playbook can't send by {channel}; add that channel again"))
        };
        Some(
            ItemUser::new("journey", &journey.id, None).breakage(code, format!("step {}: {reason}", step.id)),
        )
    };
    journey.steps.iter().filter_map(problem).collect()
}
