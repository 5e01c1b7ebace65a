//! Selects a node's initial playbook: the one last activated. The directory in the options is used only if there never was one.

use super::membership::Membership;
use crate::playbook_failure;
use actix_web::rt;
use actors::serving::options::Clock;
use node_playbooks::Playbooks;
use node_playbooks::files::directory;
use node_playbooks::{PlaybookError, list_diagnostics};
use node_runtime::error::NodeError;
use node_runtime::options::NodeOptions;
use node_runtime::start_wait::StartWait;
use node_web::Core;
use std::path::Path;
use std::sync::Arc;
use storage::Store;
use tracing::{debug, info, warn};

/// Rejects an invalid first playbook before the keyspace is claimed, which fixes its shard count and binds it to a cluster for good.
///
/// Call it before the store's version is adopted: an unclaimed keyspace would limit the language to that of the previous release.
pub(super) async fn check_directory(
    options: &NodeOptions,
    store: &Arc<dyn Store>,
    clock: &Clock,
) -> Result<(), NodeError> {
    let Some(dir) = &options.playbook_dir else { return Ok(()) };
    if !store.activations().await?.is_empty() {
        return Ok(());
    }

    let playbooks = Playbooks::from_options(options, store, clock)?;
    playbooks.check(directory::read_directory(dir)?.files).await.map(drop).map_err(playbook_error)
}

/// Restores the active playbook and what was learned from responses, so that a restarted node uses both immediately. Returns
/// `false` if there never was a playbook.
pub(super) async fn resume_playbook(
    core: &Arc<Core>,
    member: Option<&Membership>,
    wait: &StartWait,
) -> Result<bool, NodeError> {
    let playbooks = core.state::<Playbooks>();
    let cluster = core.node.ownership();
    let previous = playbooks.last_committed(cluster).await.map_err(playbook_error)?;
    let initial = match (&previous, &core.options.playbook_dir) {
        (Some(previous), _) => Some(previous.clone()),
        (None, Some(dir)) => Some(store_directory(core, dir).await?),
        (None, None) => None,
    };
    if let Some(initial) = initial {
        match member {
            Some(member) => member.propose_first_playbook(&initial, playbooks, wait).await?,
            None => playbooks.set_first_playbook(&initial, cluster).await.map_err(playbook_error)?,
        }
    }
    let outcome_counts =
        actors::serving::outcome_counts::load_initial_outcome_counts(&*core.store, (core.clock)()).await?;
    let active_id = match (playbooks.resume(&core.node, outcome_counts).await, previous) {
        (Ok(Some(id)), _) => id,
        (Ok(None), _) => return Ok(false),
        // A restart would fail again, and a rollback needs a running node.
        (Err(PlaybookError::Unreadable(diagnostics)), Some(id)) => {
            playbook_failure::record(core, &id, &diagnostics);
            return Ok(true);
        }
        (Err(error), _) => return Err(playbook_error(error)),
    };
    if let Some(dir) = core.options.playbook_dir.clone() {
        // In the background, because a large catalogue takes seconds to read.
        let store = Arc::clone(&core.store);
        rt::spawn(async move { compare_directory(&*store, &dir, &active_id).await });
    }
    Ok(true)
}

/// Warns of a directory that was changed since the first start. It may be the release's sample, so the warning never advises applying it.
async fn compare_directory(store: &dyn Store, dir: &Path, active_id: &str) {
    let directory = dir.display();
    let id = match directory::read_playbook_id(dir).await {
        Ok(id) => id,
        Err(error) => {
            warn!(%error, in_force = active_id, "can't read the directory of --playbook; the active playbook is unchanged");
            return;
        }
    };
    if id.as_deref() == Some(active_id) {
        debug!(%directory, "the directory of --playbook matches the active playbook");
    } else if let Ok(activations) = store.activations().await {
        if activations.iter().any(|activation| id.as_deref() == Some(activation.playbook_id.as_str())) {
            debug!(%directory, "the directory of --playbook has an earlier playbook");
        } else {
            warn!(
                %directory, in_force = active_id,
                "the directory of --playbook counts only at the first start, and its playbook was never active; \
                 `rapport playbook diff DIR` compares it with the active one"
            );
        }
    }
}

async fn store_directory(core: &Core, dir: &Path) -> Result<String, NodeError> {
    let contents = directory::read_directory(dir)?;
    if let Some(note) = contents.ignored_note() {
        warn!(message = note, directory = %dir.display());
    }
    let files = contents.files;
    let compiled = core.state::<Playbooks>().accept(files.into()).await.map_err(playbook_error)?;
    for warning in &compiled.warnings {
        warn!(%warning, "the playbook has a warning");
    }
    info!(playbook = %compiled.playbook.id, "starting with the playbook from the directory");
    Ok(compiled.playbook.id.to_string())
}

/// Converts a playbook error at startup into an error for the operator.
pub(super) fn playbook_error(error: PlaybookError) -> NodeError {
    match error {
        PlaybookError::Invalid(diagnostics) => NodeError::Playbook(list_diagnostics(&diagnostics)),
        PlaybookError::NotBuilt(_) | PlaybookError::SourceNotBuilt(_) => {
            NodeError::Playbook(error.to_string())
        }
        PlaybookError::Store(error) => NodeError::Store(error),
        other => NodeError::Unreadable(other.to_string()),
    }
}
