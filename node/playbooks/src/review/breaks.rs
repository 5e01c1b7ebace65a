//! Finds what a valid version would break, and refuses to activate it if that loses a protection unnoticed.
//!
//! One rule covers all sections: removing or reusing an id is a break if state is stored under it, or if a running journey version or a
//! campaign names it. [`ItemChanges`] applies it to the table in `sections`. Campaigns, journeys, experiments and models add the problems
//! that do not follow from an id, such as an archived offer.

mod defaults;
mod indicators;
mod item_changes;
mod lost_offers;
mod sections;
mod stage_rounds;
mod tags;

pub use item_changes::ItemChanges;
pub use sections::is_covered;

use crate::files::price_check::large_changes;
use crate::publishing::named_drafts::Draft;
use crate::publishing::phases::new_phases;
use crate::review::model_warnings::model_warnings;
use crate::versions::new_destinations;
use crate::{AcceptedPlaybook, PlaybookFiles, Playbooks, run_blocking};
use compiler::source::Source;
use learning::active::PlaybookState;
use learning::definitions::{Definition, DefinitionKey};
use node_api::limits::elide_middle;
use node_api::uses::{Breakage, ItemUser, NO_OFFERS_LEFT, OFFER_STARTS, first_breakages};
use node_web::error::Problem;
use node_web::{Core, dependents, sample};
use playbook::availability::OfferUse;
use playbook::channels::PREFERRED;
use playbook::journeys::{Action, JourneyStep};
use playbook::{Journey, Name, Playbook, Timestamp};
use std::cmp::Reverse;
use std::sync::Arc;
use tracing::warn;

/// Of the offers that stop, and of those that start.
const VALUE_CHANGES_MAX: usize = 20;
const WORTHLESS: &str = "has no value in the active KPI, so it is never made; give it a value above 0";

/// A version that may become active.
#[derive(Clone, Copy)]
pub(crate) enum Candidate<'a> {
    Stored(&'a str),
    Compiled(&'a AcceptedPlaybook),
    /// The active playbook with a draft's edits.
    Draft(&'a Draft),
}

/// A candidate, compiled with the catalogue's offers.
struct NextVersion {
    playbook: Arc<Playbook>,
    source: Arc<Source>,
    /// `None`: they are in the store.
    files: Option<Arc<PlaybookFiles>>,
}

impl NextVersion {
    async fn read(
        playbooks: &Playbooks,
        candidate: Candidate<'_>,
        active: &Playbook,
    ) -> Result<Self, Problem> {
        let accepted = match candidate {
            Candidate::Stored(id) => return NextVersion::stored(playbooks, id).await,
            Candidate::Compiled(accepted) => {
                AcceptedPlaybook { playbook: playbooks.with_offerings(accepted).await?, ..accepted.clone() }
            }
            Candidate::Draft(draft) => {
                if active.id.starts_with(&draft.base)
                    && !stage_rounds::awaits_rounds(active)
                    && !playbooks.is_of_earlier_edition(&draft.version).await?
                {
                    return NextVersion::stored(playbooks, &draft.version).await;
                }
                playbooks.check_with_catalogue(playbooks.draft_files(draft, &active.id).await?).await?
            }
        };
        Ok(NextVersion { playbook: accepted.playbook, source: accepted.source, files: Some(accepted.files) })
    }

    async fn stored(playbooks: &Playbooks, id: &str) -> Result<Self, Problem> {
        let playbook = playbooks.with_catalogue(id).await?;
        Ok(NextVersion { playbook, source: playbooks.source(id).await?, files: None })
    }
}

/// Refuses a version that loses a protection.
///
/// # Errors
/// 409 `loses_protection`.
pub(crate) fn refuse_lost_protections(breaks: &[Breakage]) -> Result<(), Problem> {
    let lost =
        Vec::from_iter(breaks.iter().filter(|breakage| breakage.loses_protection).map(Breakage::to_string));
    if lost.is_empty() {
        return Ok(());
    }

    let detail = format!(
        "not activated, because customers would lose a protection or their offers: {}. If that is intended, repeat it with --accept-breaks or accept_breaks",
        lost.join(". ")
    );
    Err(Problem::conflict("loses_protection", elide_middle(detail)))
}

/// Like [`find_breakages`], for the response to a change. A failure is only logged, so that it can't prevent a rollback.
pub(crate) async fn report_breakages(core: &Core, candidate: Candidate<'_>) -> Vec<Breakage> {
    let result = Box::pin(find_breakages(core, candidate)).await;
    result.inspect_err(|error| warn!(%error, "could not check what a playbook breaks")).unwrap_or_default()
}

/// The problems that a version would cause if it were activated now, and that the active one does not cause. The worst come first.
pub(crate) async fn find_breakages(core: &Core, candidate: Candidate<'_>) -> Result<Vec<Breakage>, Problem> {
    let Some(PlaybookState { playbook: active, phases, interactions, .. }) = core.node.playbook() else {
        return Ok(Vec::new());
    };
    let playbooks = core.state::<Playbooks>();
    let mut dependents = dependents::read_all(core).await?;
    let now = (core.clock)();
    let next = NextVersion::read(playbooks, candidate, &active).await?;
    let mut changed_defaults = Box::pin(defaults::find(playbooks, &active, &next)).await?;
    changed_defaults.extend(Box::pin(stage_rounds::find(core, &active, &next.playbook)).await?);
    let next = next.playbook;
    changed_defaults.extend(new_destinations::breakages(core, &next));
    let changes = Box::pin(sample_changes(core, &active, &next)).await?;

    let lost_offers = Box::pin(lost_offers::find(core, &active, &next)).await;
    let incomplete = Box::pin(indicators::find(core, &active, &next, now)).await;

    let compare = move || {
        let mut breakages = changed_defaults;
        breakages.extend(incomplete);
        breakages.extend(lost_offers);
        let mut add_new = |before: Vec<Breakage>, after: Vec<Breakage>| {
            let count = breakages.len();
            breakages.extend(after.into_iter().filter(|problem| !before.contains(problem)));
            breakages.len() > count
        };
        // A campaign that has a problem of its own is not listed under its items again.
        dependents
            .retain(|dependent| !add_new(dependent.problems(&active, now), dependent.problems(&next, now)));
        for journey in active.journeys.iter() {
            // Customers continue in a journey that is removed.
            let successor = next.journeys.get(&journey.id).unwrap_or(journey);
            add_new(journey_problems(journey, &active, now), journey_problems(successor, &next, now));
        }

        breakages.extend(value_changes(&active, &next, now));
        breakages.extend(large_changes(&active, &next));
        breakages.extend(new_phases(&phases, &active, &next, now));
        breakages.extend(interactions.iter().flat_map(|table| model_warnings(table, &active, &next)));
        breakages.extend(changes.breakages(&dependents));
        breakages.sort_by_key(|breakage| {
            (breakage.code != NO_OFFERS_LEFT, !breakage.loses_protection, Reverse(breakage.total))
        });
        breakages
    };
    Ok(run_blocking(compare).await?)
}

/// Compares the items of two playbooks. Reads customers only if an id is added, removed or reused.
async fn sample_changes(
    core: &Core,
    active: &Arc<Playbook>,
    next: &Arc<Playbook>,
) -> Result<ItemChanges, Problem> {
    let compare = || {
        let active = Arc::clone(active);
        let next = Arc::clone(next);
        run_blocking(move || ItemChanges::new(active, next))
    };
    let changes = compare().await?;
    if !changes.needs_sample() {
        return Ok(changes);
    }

    let (mut changes, share) = match sample::fold(core, active, changes, ItemChanges::add_customer).await {
        Ok(sampled) => sampled,
        Err(error) => {
            warn!(%error, "could not sample customers, so every changed item may have state");
            (compare().await?, None)
        }
    };
    changes.is_sample_complete = share == Some(1.0);
    changes.share = share;

    let definitions = core.state::<Playbooks>().definitions();
    for (id, version) in changes.older_journey_versions() {
        let key = DefinitionKey::Journey { id, version };
        match Arc::clone(&definitions).load(key, Name::clone(&active.id)).await {
            Ok(Some(Definition::Journey(journey))) => changes.add_running_journey(&journey),
            _ => changes.is_sample_complete = false,
        }
    }
    Ok(changes)
}

/// The offers that stop or start by their value, which a switch of the KPI does without touching them. The tenant's own come first.
fn value_changes(active: &Playbook, next: &Playbook, now: Timestamp) -> Vec<Breakage> {
    let mut changed = Vec::from_iter(next.offers.iter().filter(|offer| {
        offer.valid.to().is_none_or(|end| now < end)
            && active.offer(&offer.id).is_some_and(|before| before.is_worthless() != offer.is_worthless())
    }));
    changed.sort_by_key(|offer| (offer.partner().is_some(), offer.catalogue().is_some()));

    let mut breakages = Vec::new();
    for (stops, code, verb) in
        [(true, "offer_stops", "stops, because it has no"), (false, OFFER_STARTS, "starts, because it has a")]
    {
        let offers = changed.iter().filter(|offer| offer.is_worthless() == stops).map(|offer| {
            let text = format!("{} {verb} value in the KPI {}", offer.id, next.kpi);
            ItemUser::new("offer", &offer.id, Some(&offer.title)).breakage(code, text)
        });
        breakages.extend(first_breakages(offers, VALUE_CHANGES_MAX));
    }
    breakages
}

fn journey_problems(journey: &Journey, playbook: &Playbook, at: Timestamp) -> Vec<Breakage> {
    let problem = |step: &JourneyStep| {
        let (code, reason) = if let Action::Offer(offering) = &step.action {
            let usage = OfferUse { channel: offering.send.as_ref(), purpose: None, at };
            let reason = match usage.check_id(&offering.offer, playbook) {
                Err(reason) => reason.to_string(),
                Ok(()) => playbook.offer(&offering.offer)?.is_worthless().then(|| WORTHLESS.to_owned())?,
            };
            ("offer_unavailable", format!("offer {} {reason}", offering.offer))
        } else {
            let Action::Message(message) = &step.action else { return None };
            let channel = Some(message.channel.clone().unwrap_or_else(|| PREFERRED.into()))
                .filter(|channel| playbook.sending_channels(channel).next().is_none())?;
            ("cannot_send", format!("the playbook can't send by {channel}; add that channel again"))
        };
        Some(
            ItemUser::new("journey", &journey.id, None).breakage(code, format!("step {}: {reason}", step.id)),
        )
    };
    journey.steps.iter().filter_map(problem).collect()
}
