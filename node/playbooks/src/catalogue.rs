//! The product catalogue received over TMF620: offerings, prices, specifications and categories.
//!
//! It is stored as a change log (`log`), where change N turns edition N-1 into edition N. So all nodes see the same editions, and
//! can rebuild each for a replay as long as decisions are retained.
//!
//! Reading order: a [`resource`], an [`edition`], client changes ([`change`]), bulk imports ([`import_file`]), and the mapping to
//! an [`offer`].

pub mod resource;
pub mod edition;
pub mod change;
pub mod import_file;
pub(crate) mod offer;
pub(crate) mod log;
#[cfg(test)]
mod tests;

use actors::serving::options::Clock;
use change::{CatalogueChange, ChangeOutcome, ChangeTerms};
use edition::{CatalogueEntry, Edition};
use log::{Batch, Log};
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::sync::{Mutex, MutexGuard};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Maximum attempts when other nodes create the next edition first.
const TRIES_MAX: usize = 30;
/// How long somebody waits for the others who read or change on this node.
const PATIENCE: Duration = Duration::from_secs(30);

/// The catalogue of a store.
pub struct Catalogue {
    log: Log,
    /// The last edition that this node has read.
    known: Mutex<Arc<Edition>>,
}

impl Catalogue {
    /// Reads nothing yet.
    pub fn new(store: Arc<dyn Store>, clock: Clock) -> Self {
        Catalogue { log: Log { store, clock }, known: Mutex::default() }
    }

    /// The edition with all that any node has acknowledged.
    pub async fn latest(&self) -> Result<Arc<Edition>, StoreError> {
        let mut known = self.lock().await?;
        self.read_on(&mut known, &self.log.head().await?.0).await?;
        Ok(Arc::clone(&known))
    }

    /// An edition that has on sale what the one with this number had; `None`: that one changed nothing of it, or is not there.
    pub async fn selling_as(&self, number: u64) -> Result<Option<Arc<Edition>>, StoreError> {
        let mut edition = self.latest().await?;
        if number < edition.sale_number() {
            if let Some(snapshot) = self.log.snapshot_selling_as(number).await? {
                return Ok(Some(snapshot));
            }
            edition = Arc::default();
            if !self.log.read_to(&mut edition, number, &self.log.head().await?.0).await? {
                return Ok(None);
            }
        }
        Ok(Some(edition).filter(|edition| edition.sale_number() == number))
    }

    /// Makes one edition of the changes that can be made, each of another resource. Says what became of each.
    ///
    /// # Errors
    /// Those of the store: all of them were made, or none.
    pub async fn change(
        &self,
        changes: Vec<CatalogueChange>,
        terms: ChangeTerms,
    ) -> Result<Vec<ChangeOutcome>, StoreError> {
        let asked = Arc::new((changes, terms));
        let mut known = self.lock().await?;
        for _ in 0..TRIES_MAX {
            let head = self.log.head().await?;
            self.read_on(&mut known, &head.0).await?;
            let (asked, edition) = (Arc::clone(&asked), Arc::clone(&known));
            let weigh = move || asked.0.iter().map(|change| change.weigh(&edition, &asked.1)).collect();
            let outcomes: Vec<ChangeOutcome> = spawn_blocking(weigh).await.map_err(unreadable)?;
            let entries: Vec<Arc<CatalogueEntry>> =
                outcomes.iter().flatten().filter_map(|made| made.entry.clone()).map(Arc::new).collect();
            if entries.is_empty() {
                return Ok(outcomes);
            }
            if self.log.append(head, entries.clone()).await? {
                Arc::make_mut(&mut known).advance(entries);
                return Ok(outcomes);
            }
        }
        Err(crowded())
    }

    /// Writes a snapshot if one is due, and deletes the changes that no decision of the last `kept_ms` can name.
    pub async fn compact(&self, kept_ms: i64) -> Result<(), StoreError> {
        self.log.compact(&*self.latest().await?, kept_ms).await
    }

    async fn lock(&self) -> Result<MutexGuard<'_, Arc<Edition>>, StoreError> {
        timeout(PATIENCE, self.known.lock()).await.map_err(|_| crowded())
    }

    async fn read_on(&self, edition: &mut Arc<Edition>, head: &Batch) -> Result<(), StoreError> {
        match self.log.read_to(edition, head.number, head).await? {
            true => Ok(()),
            false => Err(unreadable(format!("the log lacks the change after {}", edition.number()))),
        }
    }
}

fn crowded() -> StoreError {
    StoreError::Unavailable("the catalogue is being changed concurrently; try again".into())
}

fn unreadable(error: impl std::fmt::Display) -> StoreError {
    StoreError::Corrupt(format!("a catalogue version: {error}"))
}
