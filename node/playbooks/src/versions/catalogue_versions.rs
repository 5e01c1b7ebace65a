//! Combines the active playbook with the offers on sale in the catalogue.
//!
//! The combined id is `PLAYBOOK.CATALOGUE_VERSION`. Decisions record it for replay. Authoring (files, drafts, approvals, activations) uses
//! the playbook's own id, which catalogue changes do not affect.
//!
//! Where the validity of prices counts, the id ends with `-TIME`: the last start or end of a price, in milliseconds.

use crate::catalogue::Catalogue;
use crate::catalogue::offer::{add_offerings, price_changes};
use crate::catalogue::version::CatalogueVersion;
use crate::versions::recent::playbook_bytes;
use crate::{AcceptedPlaybook, PlaybookError, PlaybookFiles, Playbooks, list_diagnostics, run_blocking};
use compiler::source::Source;
use futures_util::future::BoxFuture;
use learning::active::PlaybookState;
use node_runtime::routing::NodeState;
use playbook::{Name, Playbook, Timestamp};
use std::sync::Arc;
use tracing::warn;

/// The playbook id without the catalogue version suffix.
pub fn authored_id(id: &str) -> &str {
    id.split_once('.').filter(|_| parse_catalogue_version(id).is_some()).map_or(id, |(authored, _)| authored)
}

/// The catalogue version in a combined id.
pub fn parse_catalogue_version(id: &str) -> Option<u64> {
    id.split_once('.')?.1.split('-').next()?.parse().ok()
}

fn parse_price_time(id: &str) -> Timestamp {
    Timestamp::from_ms(id.rsplit_once('-').and_then(|(_, ms)| ms.parse().ok()).unwrap_or(0))
}

/// Whether a price has started or ended since the playbook was combined.
pub(crate) fn has_outdated_prices(playbook: &Playbook, now: Timestamp) -> bool {
    playbook.catalogue_offers.prices_change_at.is_some_and(|at| at <= now)
}

impl Playbooks {
    /// The product catalogue, whose offers are defined outside any playbook.
    pub fn catalogue(&self) -> &Catalogue {
        &self.catalogue
    }

    /// Like [`Playbooks::check`], but adds the catalogue's offers, for dry runs.
    pub async fn check_with_catalogue(
        &self,
        files: PlaybookFiles,
    ) -> Result<AcceptedPlaybook, PlaybookError> {
        let checked = self.check(files).await?;
        Ok(AcceptedPlaybook { playbook: self.with_offerings(&checked).await?, ..checked })
    }

    /// Combines a playbook, which need not be stored, with the latest catalogue version.
    pub(crate) async fn with_offerings(
        &self,
        accepted: &AcceptedPlaybook,
    ) -> Result<Arc<Playbook>, PlaybookError> {
        let version = self.catalogue.latest().await?;
        if !version.has_offerings_in_use() {
            return Ok(Arc::clone(&accepted.playbook));
        }

        let now = (self.clock)();
        let sale_number = version.sale_number();
        let combinations = &self.editing.combinations;
        if let Some((_, number, combined)) =
            combinations.find(|(candidate, ..)| Arc::ptr_eq(candidate, &accepted.playbook))
            && number == sale_number
            && !has_outdated_prices(&combined, now)
        {
            return Ok(combined);
        }

        let combined =
            self.combine(&accepted.playbook.id, Arc::clone(&accepted.canonical), version, now).await?;
        combinations.insert(
            (Arc::clone(&accepted.playbook), sale_number, Arc::clone(&combined)),
            2 * playbook_bytes(&combined),
            |(other, ..)| other.id == combined.id,
        );
        Ok(combined)
    }

    /// Switches this node's decisions to the latest catalogue version.
    pub async fn apply_catalogue(&self, node: &NodeState) -> Result<(), PlaybookError> {
        let version = self.catalogue.latest().await?;
        let is_behind = |active: &PlaybookState| {
            parse_catalogue_version(&active.playbook.id)
                != version.has_offerings_in_use().then(|| version.sale_number())
                || has_outdated_prices(&active.playbook, (self.clock)())
        };
        if !node.playbook().as_ref().is_some_and(is_behind) {
            return Ok(());
        }
        let _guard = self.change_lock.lock().await;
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

    /// Combines a stored playbook with the latest catalogue version.
    pub fn with_catalogue<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Arc<Playbook>, PlaybookError>> {
        Box::pin(async move {
            let version = self.catalogue.latest().await?;
            let id = self.combined_id(authored_id(id), &version).await?;
            if parse_catalogue_version(&id).is_none() || self.cache.get(&id).is_some() {
                return self.by_id(&id).await;
            }
            let playbook = self.with_catalogue_version(&id, version).await?;
            if let Some((first, reason)) = playbook.catalogue_offers.rejected.first_key_value() {
                let count = playbook.catalogue_offers.rejected.len();
                warn!(playbook = id, count, %first, reason, "offerings of the catalogue are skipped");
            }
            Ok(playbook)
        })
    }

    /// Combines a stored playbook with the catalogue version in `id`.
    pub(crate) async fn with_catalogue_version(
        &self,
        id: &str,
        version: Arc<CatalogueVersion>,
    ) -> Result<Arc<Playbook>, PlaybookError> {
        let playbook = self.combine(id, self.load_row(id).await?.body, version, parse_price_time(id)).await?;
        self.cache.insert(&playbook);
        Ok(playbook)
    }

    async fn combined_id(
        &self,
        playbook: &str,
        version: &Arc<CatalogueVersion>,
    ) -> Result<String, PlaybookError> {
        if !version.has_offerings_in_use() {
            return Ok(playbook.to_owned());
        }

        let id = format!("{playbook}.{}", version.sale_number());
        let version = Arc::clone(version);
        let changes = run_blocking(move || price_changes(&version)).await?;
        match changes.range(..=(self.clock)()).next_back() {
            Some(at) if at.ms() > 0 && self.by_id(playbook).await?.has_connected_catalogue => {
                Ok(id_with_prices_from(&id, *at))
            }
            _ => Ok(id),
        }
    }

    async fn combine(
        &self,
        id: &str,
        canonical: Arc<[u8]>,
        version: Arc<CatalogueVersion>,
        priced_at: Timestamp,
    ) -> Result<Arc<Playbook>, PlaybookError> {
        let id = Name::from(id);
        let (_, dictionary) = self.dictionary().await?;
        let compile = move || {
            let source = Source::from_canonical(&canonical).map_err(|error| error.to_string())?;
            let combined = add_offerings(source, &version, priced_at, &dictionary)
                .map_err(|diagnostics| list_diagnostics(&diagnostics))?;
            Ok(Box::new(Playbook { id, ..combined }))
        };
        Ok(self.overrides.apply(*run_blocking(compile).await?.map_err(PlaybookError::Unreadable)?))
    }
}

/// Since `ClusterVersion::V4`: the id of a version whose prices have changed by time.
fn id_with_prices_from(id: &str, at: Timestamp) -> String {
    format!("{id}-{}", at.ms())
}
