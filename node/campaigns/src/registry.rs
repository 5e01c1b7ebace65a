//! The registry of campaign runs: a document for each, and one that lists their names.

use super::listing;
use super::run::{CampaignRun, RunState};
use node_delivery::gateway::holds::run_key;
use node_runtime::store::kv::Document;
use node_runtime::store::partial;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use storage::{Store, StoreError};

/// The store key of the index of all runs.
pub(crate) const INDEX_KEY: &str = "campaigns";
/// Bounded because each open run has a job that runs continuously.
pub const OPEN_MAX: usize = 64;
/// Beyond this, the oldest finished runs are dropped from the index. The [`listing`] still has them.
pub(crate) const INDEX_LEN_MAX: usize = 200;

#[derive(Debug, thiserror::Error)]
pub enum RunError {
    #[error("there is no campaign run {0}; `rapport campaign list` lists them")]
    Unknown(String),
    /// The name belongs to a run with a different definition.
    #[error("run {0} already exists with another audience, channel, offers or journey; choose another name")]
    NameTaken(String),
    /// The run exists, but the caller allowed only creation.
    #[error("run {0} already exists with other settings; choose another name")]
    Exists(String),
    #[error("run {0} has ended; start one with another name")]
    Ended(String),
    /// An edit can't take effect in the middle of a round.
    #[error("run {run} is in the middle of a round, so it is too late to change {setting}")]
    RoundInProgress { run: String, setting: String },
    /// The settings can no longer be replaced as a whole.
    #[error("run {0} has started; only its budget, end, speed and sending times can still change")]
    Started(String),
    #[error(
        "run {0} needs approval with these settings, texts and audience; submit it as a draft, and have another publisher approve that"
    )]
    NotApproved(String),
    /// The settings contradict each other.
    #[error("{0}")]
    Invalid(&'static str),
    #[error("{OPEN_MAX} runs are still open; end one first")]
    TooMany,
    /// The store failed. A retry is safe.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl partial::ReadError for RunError {
    fn is_unreadable(&self) -> bool {
        matches!(self, RunError::Store(error) if error.is_unreadable())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct IndexEntry {
    run: String,
    /// The run has ended and needs no job.
    #[serde(default)]
    is_over: bool,
}

#[derive(Clone)]
pub struct RunRegistry(Arc<dyn Store>);

impl RunRegistry {
    pub fn new(store: Arc<dyn Store>) -> Self {
        RunRegistry(store)
    }

    pub async fn get(&self, run: &str) -> Result<CampaignRun, RunError> {
        self.run_document(run).get().await?.ok_or_else(|| RunError::Unknown(run.to_owned()))
    }

    /// Like [`Self::get`], but without consensus. Used by the nodes that execute the run.
    pub async fn peek(&self, run: &str) -> Result<CampaignRun, RunError> {
        self.run_document(run).peek().await?.ok_or_else(|| RunError::Unknown(run.to_owned()))
    }

    /// The names of the latest runs and of all open ones, the newest first.
    pub async fn indexed_names(&self) -> Result<Vec<String>, RunError> {
        Ok(self.read_index().await?.into_iter().rev().map(|entry| entry.run).collect())
    }

    /// The names of the runs that are not over.
    pub async fn open_run_names(&self) -> Result<Vec<String>, RunError> {
        Ok(self
            .read_index()
            .await?
            .into_iter()
            .filter(|entry| !entry.is_over)
            .map(|entry| entry.run)
            .collect())
    }

    /// Stores a new run, or applies `edit` to an existing run with the same name and spec.
    pub async fn create_or_edit(
        &self,
        requested: CampaignRun,
        edit: &(dyn Fn(&mut CampaignRun) -> Result<(), RunError> + Sync),
    ) -> Result<CampaignRun, RunError> {
        let name = requested.run.clone();
        let is_full = self.open_run_names().await?.len() >= OPEN_MAX;
        let upsert = |stored: &mut Option<CampaignRun>| {
            let needs_slot = stored.as_ref().is_none_or(is_over);
            let saved = match stored.take() {
                None => requested.settings.check().map(|()| requested.clone())?,
                Some(existing) if existing.spec != requested.spec => {
                    return Err(RunError::NameTaken(name.clone()));
                }
                Some(mut existing) => edit(&mut existing).map(|()| existing)?,
            };
            if is_full && needs_slot && !is_over(&saved) {
                return Err(RunError::TooMany);
            }
            Ok(stored.insert(saved).clone())
        };
        let saved = self.run_document(&name).update_option(upsert).await?;
        listing::record(&*self.0, &saved).await?;
        // Also repairs the list when a run is started again after a crash between the two writes.
        self.update_index(&name, is_over(&saved)).await?;
        Ok(saved)
    }

    /// Updates a run; `edit` may be called several times.
    pub async fn update(
        &self,
        run: &str,
        edit: impl Fn(&mut CampaignRun) -> Result<(), RunError> + Sync,
    ) -> Result<CampaignRun, RunError> {
        let change = |stored: &mut Option<CampaignRun>| {
            let existing = stored.as_mut().ok_or_else(|| RunError::Unknown(run.to_owned()))?;
            edit(existing).map(|()| existing.clone())
        };
        let changed = self.run_document(run).update_option(change).await?;
        if is_over(&changed) {
            self.update_index(run, true).await?;
        }
        Ok(changed)
    }

    async fn read_index(&self) -> Result<Vec<IndexEntry>, RunError> {
        Ok(Document::new(&*self.0, INDEX_KEY).get_or_default().await?)
    }

    async fn update_index(&self, run: &str, was_over: bool) -> Result<(), RunError> {
        self.write_index_entry(run, was_over).await?;
        // A higher budget may have reopened it since the caller read it.
        if was_over && !is_over(&self.get(run).await?) {
            self.write_index_entry(run, false).await?;
        }
        Ok(())
    }

    async fn write_index_entry(&self, run: &str, is_over: bool) -> Result<(), RunError> {
        let new_entry = IndexEntry { run: run.to_owned(), is_over };
        let edit = |entries: &mut Vec<IndexEntry>| {
            match entries.iter_mut().find(|entry| entry.run == run) {
                Some(existing) => existing.is_over = is_over,
                None => entries.push(new_entry.clone()),
            }
            let mut excess = entries.len().saturating_sub(INDEX_LEN_MAX);
            entries.retain(|entry| {
                let is_evicted = excess > 0 && entry.is_over;
                excess -= usize::from(is_evicted);
                !is_evicted
            });
        };
        Ok(Document::new(&*self.0, INDEX_KEY).update(edit).await?)
    }

    fn run_document(&self, run: &str) -> Document<'_, CampaignRun> {
        Document::new(&*self.0, &run_key(run))
    }
}

/// Whether nothing is left to do for a run.
pub fn is_over(run: &CampaignRun) -> bool {
    run.state == RunState::Ended && run.pass.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{RunEnd, RunSettings, RunSpec};
    use playbook::Timestamp;
    use storage::Memory;

    async fn create(registry: &RunRegistry, run: CampaignRun) -> Result<CampaignRun, RunError> {
        let settings = run.settings.clone();
        registry
            .create_or_edit(run, &|existing| {
                existing.edit(&settings, 0, Timestamp::from_ms(0), &jiff::tz::TimeZone::UTC)
            })
            .await
    }

    fn run(name: &str, segment: Option<&str>, per_second: u32) -> CampaignRun {
        let segment = segment.map(str::to_owned);
        let spec =
            RunSpec { segment, channel: "sms".into(), purpose: "marketing".into(), ..RunSpec::default() };
        let settings = RunSettings { per_second, ..RunSettings::default() };
        CampaignRun::new(name.to_owned(), spec, settings, Timestamp::from_ms(0))
    }

    #[tokio::test]
    async fn restarting_a_run_resumes_it_and_another_spec_needs_another_name() {
        let registry = RunRegistry::new(Arc::new(Memory::default()));
        create(&registry, run("spring", None, 10)).await.expect("created");
        let add_progress = |run: &mut CampaignRun| {
            run.counts.evaluated = 7;
            Ok(())
        };
        registry.update("spring", add_progress).await.expect("changed");
        let resumed = create(&registry, run("spring", None, 20)).await.expect("resumed");
        assert_eq!((resumed.counts.evaluated, resumed.settings.per_second), (7, 20));
        let other = create(&registry, run("spring", Some("t.age < 30"), 20)).await;
        assert!(matches!(other, Err(RunError::NameTaken(_))), "{other:?}");
        assert_eq!(registry.open_run_names().await.expect("a list"), ["spring"]);
        let end = |run: &mut CampaignRun| {
            run.end(RunEnd::Stopped);
            Ok(())
        };
        registry.update("spring", end).await.expect("ended");
        assert_eq!(
            create(&registry, run("spring", None, 30)).await.expect("an ended run is returned").state,
            RunState::Ended
        );
        assert!(registry.open_run_names().await.expect("a list").is_empty());
        assert_eq!(registry.indexed_names().await.expect("runs").len(), 1);
        assert!(matches!(registry.get("autumn").await, Err(RunError::Unknown(_))));
    }

    #[tokio::test]
    async fn runs_are_bounded_and_the_oldest_finished_ones_are_evicted() {
        let registry = RunRegistry::new(Arc::new(Memory::default()));
        for number in 0..INDEX_LEN_MAX + 5 {
            let name = format!("r{number}");
            create(&registry, run(&name, None, 1)).await.expect("created");
            let end = |run: &mut CampaignRun| {
                run.end(RunEnd::Done);
                Ok(())
            };
            registry.update(&name, end).await.expect("ended");
        }
        let index = registry.read_index().await.expect("a list");
        assert_eq!((index.len(), index[0].run.as_str()), (INDEX_LEN_MAX, "r5"));
        for number in 0..OPEN_MAX {
            create(&registry, run(&format!("open{number}"), None, 1)).await.expect("created");
        }
        assert!(matches!(create(&registry, run("more", None, 1)).await, Err(RunError::TooMany)));
        create(&registry, run("open3", None, 2)).await.expect("editing an open run needs no free slot");
    }
}
