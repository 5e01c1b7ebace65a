//! Combines the active playbook with the offers on sale in the catalogue.
//!
//! The combined id is `PLAYBOOK.EDITION`. Decisions record it for replay. Authoring (files, drafts, approvals, activations) uses
//! the playbook's own id, which catalogue changes do not affect.

use super::compiling::run_blocking;
use super::{AcceptedPlaybook, PlaybookError, PlaybookFiles, Playbooks, list_diagnostics};
use crate::catalogue::Catalogue;
use crate::catalogue::edition::Edition;
use crate::catalogue::offer::add_offerings;
use compiler::source::Source;
use learning::active::PlaybookState;
use node_runtime::routing::NodeState;
use playbook::{Name, Playbook};
use std::sync::Arc;
use tracing::warn;

/// The id of the playbook as its author wrote it.
pub fn written_id(id: &str) -> &str {
    id.split_once('.').filter(|_| edition_in(id).is_some()).map_or(id, |(written, _)| written)
}

/// The edition of the catalogue that an id names.
pub fn edition_in(id: &str) -> Option<u64> {
    id.split_once('.')?.1.parse().ok()
}

impl Playbooks {
    /// The offers that no playbook owns.
    pub fn catalogue(&self) -> &Catalogue {
        &self.catalogue
    }

    /// Like [`Playbooks::check`], but adds the catalogue's offers, for dry runs.
    pub async fn try_out(&self, files: PlaybookFiles) -> Result<AcceptedPlaybook, PlaybookError> {
        let checked = self.check(files).await?;
        Ok(AcceptedPlaybook { playbook: self.with_offerings(&checked).await?, ..checked })
    }

    /// A playbook that need not be stored, with the latest edition.
    pub(crate) async fn with_offerings(
        &self,
        accepted: &AcceptedPlaybook,
    ) -> Result<Arc<Playbook>, PlaybookError> {
        let edition = self.catalogue.latest().await?;
        if edition.offerings_on_sale() == 0 {
            return Ok(Arc::clone(&accepted.playbook));
        }
        self.join(&accepted.playbook.id, Arc::clone(&accepted.canonical), edition).await
    }

    /// Has this node decide by the latest edition.
    pub async fn apply_catalogue(&self, node: &NodeState) -> Result<(), PlaybookError> {
        let edition = self.catalogue.latest().await?;
        let is_behind =
            |active: &PlaybookState| *active.playbook.id != *id_with(&active.playbook.id, &edition);
        if !node.playbook().as_ref().is_some_and(is_behind) {
            return Ok(());
        }
        let _one_at_a_time = self.changing.lock().await;
        if let Some(active) = node.playbook().filter(is_behind) {
            let next = self.with_catalogue(&active.playbook.id).await?;
            self.archive.record_change(Some(&active.playbook), &next).await?;
            node.activate_playbook(PlaybookState {
                phases: active.phases,
                ..PlaybookState::new(next, active.learning_since)
            });
        }
        Ok(())
    }

    /// A stored playbook with the latest edition.
    pub async fn with_catalogue(&self, id: &str) -> Result<Arc<Playbook>, PlaybookError> {
        let edition = self.catalogue.latest().await?;
        let id = id_with(id, &edition);
        if edition_in(&id).is_none() || self.recently_used(&id).is_some() {
            return self.by_id(&id).await;
        }
        let playbook = self.with_edition(&id, edition).await?;
        if let Some((first, reason)) = playbook.catalogue_offers.rejected.first_key_value() {
            let count = playbook.catalogue_offers.rejected.len();
            warn!(playbook = id, count, %first, reason, "offerings of the catalogue are skipped");
        }
        Ok(playbook)
    }

    /// A stored playbook with the edition that `id` names.
    pub(super) async fn with_edition(
        &self,
        id: &str,
        edition: Arc<Edition>,
    ) -> Result<Arc<Playbook>, PlaybookError> {
        let playbook = self.join(id, self.row(id).await?.body, edition).await?;
        self.keep(Arc::clone(&playbook));
        Ok(playbook)
    }

    async fn join(
        &self,
        id: &str,
        canonical: Arc<[u8]>,
        edition: Arc<Edition>,
    ) -> Result<Arc<Playbook>, PlaybookError> {
        let (id, (_, dictionary)) = (Name::from(id), self.dictionary().await?);
        let join = move || {
            let source = Source::from_canonical(&canonical).map_err(|error| error.to_string())?;
            let joined =
                add_offerings(source, &edition, &dictionary).map_err(|found| list_diagnostics(&found))?;
            Ok(Box::new(Playbook { id, ..joined }))
        };
        Ok(self.overrides.apply(*run_blocking(join).await?.map_err(PlaybookError::Unreadable)?))
    }
}

fn id_with(playbook: &str, edition: &Edition) -> String {
    match edition.offerings_on_sale() {
        0 => written_id(playbook).to_owned(),
        _ => format!("{}.{}", written_id(playbook), edition.sale_number()),
    }
}
