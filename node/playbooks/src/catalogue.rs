//! The product catalogue received over TMF620: offerings, prices, specifications and categories.
//!
//! It is stored as a change log (`log`), where change N turns catalogue version N-1 into version N. All nodes therefore see the same
//! versions, and can rebuild each for a replay as long as decisions are retained.
//!
//! Reading order: a [`resource`], a catalogue `version`, client changes ([`change`]), bulk imports ([`import_file`]), and the mapping to an
//! [`offer`].

pub mod resource;
pub mod version;
pub mod change;
pub mod import_file;
pub(crate) mod offer;
pub(crate) mod log;
#[cfg(test)]
mod tests;

use actors::serving::options::Clock;
use change::{CatalogueChange, ChangeContext, ChangeOutcome};
use log::{Batch, Log};
use node_runtime::blocking::spawn_blocking;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::timeout;
use version::{CatalogueEntry, CatalogueVersion};

/// Maximum attempts when other nodes create the next version first.
const ATTEMPTS_MAX: usize = 30;
/// How long a caller waits for other readers and writers on this node.
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);

/// The stored catalogue, with its latest version cached.
pub struct Catalogue {
    log: Log,
    /// The latest version that this node has read.
    cached: Mutex<Arc<CatalogueVersion>>,
}

impl Catalogue {
    /// Does not access the store.
    pub fn new(store: Arc<dyn Store>, clock: Clock) -> Self {
        Catalogue { log: Log { store, clock }, cached: Mutex::default() }
    }

    /// The version that includes every change acknowledged by any node.
    pub async fn latest(&self) -> Result<Arc<CatalogueVersion>, StoreError> {
        let mut cached = self.lock().await?;
        self.catch_up(&mut cached, &self.log.head().await?.0).await?;
        Ok(Arc::clone(&cached))
    }

    /// A version with the same resources on sale as version `number`. Returns `None` if that version is unavailable or did not change what
    /// is on sale.
    pub async fn at_sale_number(&self, number: u64) -> Result<Option<Arc<CatalogueVersion>>, StoreError> {
        let mut version = self.latest().await?;
        if number < version.sale_number() {
            if let Some(snapshot) = self.log.snapshot_at_sale_number(number).await? {
                return Ok(Some(snapshot));
            }
            version = Arc::default();
            if !self.log.read_to(&mut version, number, &self.log.head().await?.0).await? {
                return Ok(None);
            }
        }
        Ok(Some(version).filter(|version| version.sale_number() == number))
    }

    /// Commits the valid changes as one new version, and returns the outcome of each. They must target distinct resources.
    ///
    /// # Errors
    /// Store errors. Either all valid changes were committed, or none.
    pub async fn apply_changes(
        &self,
        changes: Vec<CatalogueChange>,
        context: ChangeContext,
    ) -> Result<Vec<ChangeOutcome>, StoreError> {
        let request = Arc::new((changes, context));
        let mut cached = self.lock().await?;
        for _ in 0..ATTEMPTS_MAX {
            let head = self.log.head().await?;
            self.catch_up(&mut cached, &head.0).await?;
            let request = Arc::clone(&request);
            let version = Arc::clone(&cached);
            let evaluate =
                move || request.0.iter().map(|change| change.evaluate(&version, &request.1)).collect();
            let outcomes: Vec<ChangeOutcome> = spawn_blocking(evaluate).await.map_err(corruption_error)?;
            let entries: Vec<Arc<CatalogueEntry>> =
                outcomes.iter().flatten().filter_map(|applied| applied.entry.clone()).map(Arc::new).collect();
            if entries.is_empty() {
                return Ok(outcomes);
            }
            if self.log.append(head, entries.clone()).await? {
                Arc::make_mut(&mut cached).advance(entries);
                return Ok(outcomes);
            }
        }
        Err(contention_error())
    }

    /// Writes a snapshot if one is due, and deletes the changes that no decision of the last `retention_ms` can refer to.
    pub async fn compact(&self, retention_ms: i64) -> Result<(), StoreError> {
        self.log.compact(&*self.latest().await?, retention_ms).await
    }

    async fn lock(&self) -> Result<MutexGuard<'_, Arc<CatalogueVersion>>, StoreError> {
        timeout(LOCK_TIMEOUT, self.cached.lock()).await.map_err(|_| contention_error())
    }

    async fn catch_up(&self, version: &mut Arc<CatalogueVersion>, head: &Batch) -> Result<(), StoreError> {
        if self.log.read_to(version, head.number, head).await? {
            Ok(())
        } else {
            Err(corruption_error(format!("the log lacks the change after {}", version.number())))
        }
    }
}

fn contention_error() -> StoreError {
    StoreError::Unavailable("the catalogue is being changed concurrently; try again".into())
}

fn corruption_error(error: impl std::fmt::Display) -> StoreError {
    StoreError::Corrupt(format!("a catalogue version: {error}"))
}
