//! Stores each journey version and the terms of each removed offer under its own key, for the customers who still use them.
//!
//! A publication writes them before it is committed. `backfill` derives the rest from the stored playbooks, `loader` serves turns,
//! and `rows` has the stored format. Every write is idempotent, and ordered by the history of activations.

mod backfill;
mod loader;
mod rows;

pub(crate) use rows::reset_progress;

use crate::versions::catalogue_versions::{authored_id, parse_catalogue_version};
use crate::versions::stored;
use crate::{PlaybookError, run_blocking};
use actors::serving::options::Clock;
use backfill::Task;
use compiler::compile::excerpt::Extractor;
use compiler::source::Source;
use learning::definitions::DefinitionKey;
use playbook::base::msgpack;
use playbook::{Name, Playbook};
use rows::{ArchiveRows, Precedence};
use std::sync::Arc;
use storage::Store;

pub(crate) struct Archive {
    store: Arc<dyn Store>,
    clock: Clock,
    rows: ArchiveRows,
    loads: loader::Loads,
    /// Held during each backfill task, so that only one has playbooks in memory.
    backfilling: tokio::sync::Mutex<()>,
}

impl Archive {
    pub fn new(store: Arc<dyn Store>, clock: Clock) -> Self {
        Archive {
            rows: ArchiveRows::new(Arc::clone(&store), Arc::clone(&clock)),
            store,
            clock,
            loads: loader::Loads::default(),
            backfilling: tokio::sync::Mutex::default(),
        }
    }

    /// Stores the journeys that `next` adds, for nodes that lag behind, and the definitions that it removes. Harmless if `next` is
    /// then not activated.
    pub async fn record_change(
        &self,
        active: Option<&Arc<Playbook>>,
        next: &Arc<Playbook>,
    ) -> Result<(), PlaybookError> {
        let added = journeys_missing_from(active.map(Arc::as_ref), next);
        self.write_from_playbook(next, added, Precedence::PUBLISHED).await?;

        let Some(active) = active else { return Ok(()) };
        let mut removed = journeys_missing_from(Some(next), active);
        // An offer that passes from the playbook to the catalogue is recorded when it leaves the catalogue.
        let offers = active.offers.iter().filter(|offer| next.offer(&offer.id).is_none());
        removed.extend(offers.map(|offer| DefinitionKey::Offer(Name::clone(&offer.id))));
        let playbook_id = authored_id(&active.id);
        let successor_id = authored_id(&next.id);
        if removed.is_empty() && playbook_id == successor_id {
            return Ok(());
        }
        let activations = self.store.activations().await?;
        let recorded = activations.iter().rposition(|activation| activation.playbook_id == playbook_id);
        let index = recorded.unwrap_or(activations.len());
        let precedence = Precedence::for_removal(index, parse_catalogue_version(&active.id).unwrap_or(0));
        self.write_from_playbook(active, removed, precedence).await?;
        if playbook_id != successor_id {
            self.rows.mark_done(Task::for_activation(index, playbook_id, successor_id).name()).await?;
        }
        Ok(())
    }

    async fn write_from_playbook(
        &self,
        playbook: &Arc<Playbook>,
        keys: Vec<DefinitionKey>,
        precedence: Precedence,
    ) -> Result<(), PlaybookError> {
        if keys.is_empty() {
            return Ok(());
        }
        // A playbook that a restore has lost must remain replaceable.
        let Some(row) = stored::read_if_intact(&*self.store, authored_id(&playbook.id)).await? else {
            return Ok(());
        };
        let playbook = Arc::clone(playbook);
        let entries = run_blocking(move || extract(&row.body, Some(&playbook), keys)).await??;
        self.rows.write(entries, precedence).await
    }
}

/// The journey versions of `playbook` that `other` does not have.
fn journeys_missing_from(other: Option<&Playbook>, playbook: &Playbook) -> Vec<DefinitionKey> {
    let other_version = |id: &str| Some(&other?.journeys.get(id)?.version);
    let missing =
        playbook.journeys.iter().filter(|journey| other_version(&journey.id) != Some(&journey.version));
    missing.map(|journey| DefinitionKey::for_journey(journey)).collect()
}

/// Cuts definitions out of a stored playbook. `compiled` supplies the offers of the catalogue.
fn extract(
    canonical: &[u8],
    compiled: Option<&Playbook>,
    keys: Vec<DefinitionKey>,
) -> Result<Vec<(DefinitionKey, rows::StoredExcerpt)>, PlaybookError> {
    let source =
        Source::from_canonical(canonical).map_err(|error| PlaybookError::Unreadable(error.to_string()))?;
    let extractor = Extractor::new(source);
    let entry = |key| {
        let excerpt = match &key {
            DefinitionKey::Journey { id, .. } => extractor.extract_journey(id),
            DefinitionKey::Offer(id) => {
                extractor.extract_offer(id).or_else(|| extractor.extract_added_offer(compiled?.offer(id)?))
            }
        };
        (key, rows::StoredExcerpt::pack(excerpt.as_ref().map(msgpack::to_vec_named).as_deref()))
    };
    Ok(keys.into_iter().map(entry).collect())
}
