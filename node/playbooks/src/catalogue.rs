//! What a product catalogue has told us by TMF620: offerings, their prices, specifications and categories.
//!
//! It is a log of notes in the store. Note N holds what makes edition N of edition N-1, and is written once, by compare-and-set: so all
//! nodes know the same editions, and each can be made again for a replay.
//!
//! Reading order: a resource ([`resource`]), all of them at one time ([`edition`]), what a client may change ([`change`]), many at once
//! ([`import_file`]), an offering as an offer ([`offer`]). Leaves out how an edition comes into force ([`crate`]).

pub mod resource;
pub mod edition;
pub mod change;
pub mod import_file;
pub(crate) mod offer;

use change::{CatalogueChange, ChangeOutcome, ChangeTerms};
use edition::{CatalogueEntry, Edition};
use futures_util::future::try_join_all;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::sync::{Mutex, MutexGuard};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Notes that are read side by side.
const NOTES_AT_ONCE: u64 = 32;
/// How often a change is begun anew because another node has made the next edition.
const TRIES_MAX: usize = 30;
/// How long somebody waits for the others who read or change on this node.
const PATIENCE: Duration = Duration::from_secs(30);

/// The catalogue of a store.
pub struct Catalogue {
    store: Arc<dyn Store>,
    /// The last edition that this node has read.
    known: Mutex<Arc<Edition>>,
}

impl Catalogue {
    /// Reads nothing yet.
    #[must_use]
    pub fn new(store: Arc<dyn Store>) -> Self {
        Catalogue { store, known: Mutex::default() }
    }

    /// The edition with all that any node has acknowledged.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn latest(&self) -> Result<Arc<Edition>, StoreError> {
        let mut known = self.lock().await?;
        self.read_on(&mut known, u64::MAX).await?;
        Ok(Arc::clone(&known))
    }

    /// An edition that has on sale what the one with this number had; `None`: that one changed nothing of it, or is not there.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn selling_as(&self, number: u64) -> Result<Option<Arc<Edition>>, StoreError> {
        let mut edition = self.latest().await?;
        if number < edition.sale_number() {
            edition = Arc::default();
            self.read_on(&mut edition, number).await?;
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
            self.read_on(&mut known, u64::MAX).await?;
            let (asked, edition) = (Arc::clone(&asked), Arc::clone(&known));
            let weigh = move || asked.0.iter().map(|change| change.weigh(&edition, &asked.1)).collect();
            let outcomes: Vec<ChangeOutcome> = spawn_blocking(weigh).await.map_err(unreadable)?;
            let entries: Vec<CatalogueEntry> =
                outcomes.iter().flatten().filter_map(|made| made.entry.clone()).collect();
            if entries.is_empty() {
                return Ok(outcomes);
            }
            let text = serde_json::to_string(&entries).map_err(unreadable)?;
            if self.store.compare_and_set(&note_name(known.number() + 1), None, &text).await? {
                Arc::make_mut(&mut known).advance(entries);
                return Ok(outcomes);
            }
        }
        Err(crowded())
    }

    async fn lock(&self) -> Result<MutexGuard<'_, Arc<Edition>>, StoreError> {
        timeout(PATIENCE, self.known.lock()).await.map_err(|_| crowded())
    }

    /// Up to the edition `last`, or to the end. Mostly there is nothing new, which costs one read.
    async fn read_on(&self, edition: &mut Arc<Edition>, last: u64) -> Result<(), StoreError> {
        let mut count = 1;
        while edition.number() < last {
            let numbers = edition.number() + 1..=last.min(edition.number() + count);
            let names: Vec<String> = numbers.map(note_name).collect();
            for note in try_join_all(names.iter().map(|name| self.store.value(name))).await? {
                let Some(text) = note else { return Ok(()) };
                let entries =
                    spawn_blocking(move || serde_json::from_str(&text)).await.map_err(unreadable)?;
                Arc::make_mut(edition).advance(entries.map_err(unreadable)?);
            }
            count = NOTES_AT_ONCE.min(count * 2);
        }
        Ok(())
    }
}

fn note_name(number: u64) -> String {
    format!("catalogue/{number}")
}

fn crowded() -> StoreError {
    StoreError::Unavailable("others keep changing the catalogue at this moment; send this again".into())
}

fn unreadable(error: impl std::fmt::Display) -> StoreError {
    StoreError::Corrupt(format!("an edition of the catalogue: {error}"))
}
