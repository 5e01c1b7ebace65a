//! What customers still use of previously active playbooks: the version of a journey that they entered, and removed offers.

use super::PlaybookError;
use super::compiling::run_blocking;
use super::editions::written_id;
use compiler::compile::{Outline, from_canonical};
use learning::active::REMOVED_MAX;
use playbook::base::msgpack;
use playbook::removed_offers::RemovedOffer;
use playbook::{Dictionary, Journey, Name, Playbook};
use std::collections::HashSet;
use std::sync::Arc;
use storage::{Activation, Store};
use tracing::warn;

/// How many earlier playbooks are read for journeys: a year of daily activations. Customers exit the journeys of older ones.
pub(super) const FORMER_PLAYBOOKS_MAX: usize = 366;
/// Of large playbooks fewer are read, so that a node starts within seconds: 512 MiB of them.
pub(super) const FORMER_BYTES_MAX: usize = 512 << 20;
/// Journeys of earlier playbooks, each version once. Each playbook is read once: there may be hundreds.
#[derive(Default)]
pub(super) struct FormerJourneys {
    /// Playbooks that were read, or are left out for good.
    done: HashSet<String>,
    journeys: Vec<Arc<Journey>>,
    /// The latest removal first.
    pub removed: Vec<Arc<RemovedOffer>>,
}

impl FormerJourneys {
    /// The journeys of the playbooks active before `playbook`, newest first.
    pub async fn read(
        &mut self,
        store: &dyn Store,
        dictionary: Arc<Dictionary>,
        playbook: &Playbook,
        activations: &[Activation],
    ) -> Result<Vec<Arc<Journey>>, PlaybookError> {
        let mut ids: Vec<&str> = vec![written_id(&playbook.id)];
        for activation in activations.iter().rev() {
            if !ids.contains(&activation.playbook_id.as_str()) {
                ids.push(&activation.playbook_id);
            }
        }
        let key = |journey: &Arc<Journey>| (Name::clone(&journey.id), Name::clone(&journey.version));
        let in_force: HashSet<(Name, Name)> = playbook.journeys.iter().map(key).collect();
        let mut known = self.journeys.iter().map(key).chain(in_force.iter().cloned()).collect::<HashSet<_>>();
        // Only the last version of an offer has its terms.
        let mut seen_offers: HashSet<Name> = playbook.offers.iter().map(|one| Name::clone(&one.id)).collect();
        let mut bytes = 0;
        let mut ids = ids.into_iter().skip(1).take(FORMER_PLAYBOOKS_MAX);
        while let Some(id) = ids.next() {
            if self.done.contains(id) {
                continue;
            }
            let Some(row) = store.playbook(id).await? else { continue };
            bytes += row.body.len();
            if bytes > FORMER_BYTES_MAX {
                warn!(playbook = id, "skipped the journeys of this and older playbooks: they are too large");
                // Mark the rest as done, or the next call would restart the count and read them.
                self.done.extend(std::iter::once(id).chain(ids).map(str::to_owned));
                break;
            }
            let (dictionary, body) = (Arc::clone(&dictionary), Arc::clone(&row.body));
            let outline = run_blocking(move || msgpack::from_slice::<Outline>(&body).ok()).await?;
            let has_new_journey = outline
                .as_ref()
                .is_none_or(|one| one.journey_versions().any(|version| !known.contains(&version)));
            let mut removed = HashSet::new();
            for offer in outline.map(|one| one.offers).unwrap_or_default() {
                if seen_offers.insert(Name::clone(&offer.id)) && offer.extras.is_some() {
                    removed.insert(offer.id);
                }
            }
            if has_new_journey || (!removed.is_empty() && self.removed.len() < REMOVED_MAX) {
                match run_blocking(move || from_canonical(&row.body, &dictionary)).await? {
                    Ok(former) => {
                        self.journeys
                            .extend(former.journeys.iter().filter(|one| known.insert(key(one))).cloned());
                        self.removed.extend(former.removed_offers(&|id| removed.contains(id)));
                        self.removed.truncate(REMOVED_MAX);
                    }
                    Err(errors) => {
                        warn!(playbook = id, errors = errors.len(), "can't read an earlier playbook");
                    }
                }
            }
            self.done.insert(id.to_owned());
        }
        Ok(self.journeys.iter().filter(|journey| !in_force.contains(&key(journey))).cloned().collect())
    }
}
