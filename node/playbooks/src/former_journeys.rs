//! Journeys of previously active playbooks. Customers stay in the version that they entered.

use super::PlaybookError;
use super::compiling::run_blocking;
use super::editions::written_id;
use compiler::compile::journeys_from_canonical;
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
        let mut known =
            Arc::new(self.journeys.iter().map(key).chain(in_force.iter().cloned()).collect::<HashSet<_>>());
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
            let (dictionary, already_known) = (Arc::clone(&dictionary), Arc::clone(&known));
            let is_known = move |id: &Name, version: &Name| {
                already_known.contains(&(Name::clone(id), Name::clone(version)))
            };
            match run_blocking(move || journeys_from_canonical(&row.body, &dictionary, is_known)).await? {
                Ok(journeys) => {
                    let known = Arc::make_mut(&mut known);
                    self.journeys.extend(journeys.into_iter().filter(|journey| known.insert(key(journey))));
                }
                Err(mistakes) => {
                    warn!(playbook = id, mistakes = mistakes.len(), "can't read the journeys of a playbook");
                }
            }
            self.done.insert(id.to_owned());
        }
        Ok(self.journeys.iter().filter(|journey| !in_force.contains(&key(journey))).cloned().collect())
    }
}
