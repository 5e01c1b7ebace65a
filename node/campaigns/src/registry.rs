//! The registry of campaign runs: a document for each, and one that lists their names.

use super::run::{CampaignRun, RunState};
use node_delivery::gateway::holds::run_key;
use node_runtime::store::kv::Document;
use node_runtime::store::partial;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use storage::{Store, StoreError};

/// The key of the list with the names of all runs.
pub(crate) const LIST: &str = "campaigns";
/// Runs that are not over, at most: each is looked after by some node all the time.
pub const OPEN_MAX: usize = 64;
/// Runs in the list at most; beyond that the oldest that are over are forgotten.
const LISTED_MAX: usize = 200;

/// Why a run was not read or changed.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// There is none of this name.
    #[error("there is no campaign run {0}; `rapport campaign list` lists them")]
    Unknown(String),
    /// The name stands for another question.
    #[error("run {0} already exists with another audience, channel, offers or journey; choose another name")]
    Taken(String),
    /// The caller wanted a new run.
    #[error("run {0} already exists with other settings; choose another name")]
    Exists(String),
    /// It has ended.
    #[error("run {0} has ended; start one with another name")]
    Over(String),
    /// An edit can't take effect in the middle of a round.
    #[error("run {run} is in the middle of a round, so it is too late to change {what}")]
    UnderWay { run: String, what: String },
    /// Its settings can no longer be replaced as a whole.
    #[error("run {0} has started; only its budget, end, speed and sending times can still change")]
    Started(String),
    /// Its settings contradict each other.
    #[error("{0}")]
    Invalid(&'static str),
    /// There are as many as there can be.
    #[error("{OPEN_MAX} runs are still open; end one first")]
    TooMany,
    /// The store did not answer. The same again does no harm.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl partial::ReadError for RunError {
    fn is_unreadable(&self) -> bool {
        matches!(self, RunError::Store(error) if error.is_unreadable())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct ListedRun {
    run: String,
    /// It has ended: nobody has to look after it.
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
        self.run(run).get().await?.ok_or_else(|| RunError::Unknown(run.to_owned()))
    }

    /// The same without consensus, for the nodes that work on it.
    pub async fn peek(&self, run: &str) -> Result<CampaignRun, RunError> {
        self.run(run).peek().await?.ok_or_else(|| RunError::Unknown(run.to_owned()))
    }

    /// All runs, the newest first.
    pub async fn all(&self) -> Result<Vec<CampaignRun>, RunError> {
        let mut runs = Vec::new();
        for listed in self.list().await?.iter().rev() {
            runs.extend(partial::skip_unreadable(self.run(&listed.run).get().await)?.flatten());
        }
        Ok(runs)
    }

    /// Names of the runs that somebody has to look after.
    pub async fn open(&self) -> Result<Vec<String>, RunError> {
        Ok(self.list().await?.into_iter().filter(|one| !one.is_over).map(|one| one.run).collect())
    }

    /// Stores a new run, or applies `edit` to the one of the same name and question.
    pub async fn begin(
        &self,
        wanted: CampaignRun,
        edit: &(dyn Fn(&mut CampaignRun) -> Result<(), RunError> + Sync),
    ) -> Result<CampaignRun, RunError> {
        let name = wanted.run.clone();
        let is_full = self.open().await?.len() >= OPEN_MAX;
        let begin = |stored: &mut Option<CampaignRun>| {
            let needs_place = stored.as_ref().is_none_or(is_over);
            let begun = match stored.take() {
                None => wanted.pace.check().map(|()| wanted.clone())?,
                Some(known) if known.question != wanted.question => {
                    return Err(RunError::Taken(name.clone()));
                }
                Some(mut known) => edit(&mut known).map(|()| known)?,
            };
            if is_full && needs_place && !is_over(&begun) {
                return Err(RunError::TooMany);
            }
            Ok(stored.insert(begun).clone())
        };
        let begun = self.run(&name).update_option(begin).await?;
        // Also repairs the list when a run is started again after a crash between the two writes.
        self.set_listed(&name, is_over(&begun)).await?;
        Ok(begun)
    }

    /// Changes a run; `edit` may be asked several times.
    pub async fn change(
        &self,
        run: &str,
        edit: impl Fn(&mut CampaignRun) -> Result<(), RunError> + Sync,
    ) -> Result<CampaignRun, RunError> {
        let change = |stored: &mut Option<CampaignRun>| {
            let known = stored.as_mut().ok_or_else(|| RunError::Unknown(run.to_owned()))?;
            edit(known).map(|()| known.clone())
        };
        let changed = self.run(run).update_option(change).await?;
        if is_over(&changed) {
            self.set_listed(run, true).await?;
        }
        Ok(changed)
    }

    async fn list(&self) -> Result<Vec<ListedRun>, RunError> {
        Ok(Document::new(&*self.0, LIST).get_or_default().await?)
    }

    async fn set_listed(&self, run: &str, was_over: bool) -> Result<(), RunError> {
        self.write_listed(run, was_over).await?;
        // A higher budget may have reopened it since the caller read it.
        if was_over && !is_over(&self.get(run).await?) {
            self.write_listed(run, false).await?;
        }
        Ok(())
    }

    async fn write_listed(&self, run: &str, is_over: bool) -> Result<(), RunError> {
        let listed = ListedRun { run: run.to_owned(), is_over };
        let edit = |known: &mut Vec<ListedRun>| {
            match known.iter_mut().find(|one| one.run == run) {
                Some(known) => known.is_over = is_over,
                None => known.push(listed.clone()),
            }
            let mut spare = known.len().saturating_sub(LISTED_MAX);
            known.retain(|one| {
                let is_forgotten = spare > 0 && one.is_over;
                spare -= usize::from(is_forgotten);
                !is_forgotten
            });
        };
        Ok(Document::new(&*self.0, LIST).update(edit).await?)
    }

    fn run(&self, run: &str) -> Document<'_, CampaignRun> {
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
    use crate::run::{RunEnd, RunPace, RunQuestion};
    use playbook::Timestamp;
    use storage::Memory;

    async fn begin(book: &RunRegistry, run: CampaignRun) -> Result<CampaignRun, RunError> {
        let pace = run.pace.clone();
        book.begin(run, &|known| known.edit(&pace, 0, Timestamp::from_ms(0), &jiff::tz::TimeZone::UTC)).await
    }

    fn run(name: &str, segment: Option<&str>, per_second: u32) -> CampaignRun {
        let segment = segment.map(str::to_owned);
        let question = RunQuestion {
            segment,
            channel: "sms".into(),
            purpose: "marketing".into(),
            ..RunQuestion::default()
        };
        let pace = RunPace { per_second, ..RunPace::default() };
        CampaignRun::new(name.to_owned(), question, pace, Timestamp::from_ms(0))
    }

    #[tokio::test]
    async fn a_run_begun_again_goes_on_and_another_question_needs_another_name() {
        let book = RunRegistry::new(Arc::new(Memory::default()));
        begin(&book, run("spring", None, 10)).await.expect("begun");
        let move_on = |run: &mut CampaignRun| {
            run.counts.asked = 7;
            Ok(())
        };
        book.change("spring", move_on).await.expect("changed");
        let again = begin(&book, run("spring", None, 20)).await.expect("goes on");
        assert_eq!((again.counts.asked, again.pace.per_second), (7, 20));
        let other = begin(&book, run("spring", Some("t.age < 30"), 20)).await;
        assert!(matches!(other, Err(RunError::Taken(_))), "{other:?}");
        assert_eq!(book.open().await.expect("a list"), ["spring"]);
        let end = |run: &mut CampaignRun| {
            run.end(RunEnd::Stopped);
            Ok(())
        };
        book.change("spring", end).await.expect("ended");
        assert_eq!(begin(&book, run("spring", None, 30)).await.expect("told").state, RunState::Ended);
        assert!(book.open().await.expect("a list").is_empty());
        assert_eq!(book.all().await.expect("runs").len(), 1);
        assert!(matches!(book.get("autumn").await, Err(RunError::Unknown(_))));
    }

    #[tokio::test]
    async fn runs_are_bounded_and_the_oldest_that_are_over_are_forgotten() {
        let book = RunRegistry::new(Arc::new(Memory::default()));
        for number in 0..LISTED_MAX + 5 {
            let name = format!("r{number}");
            begin(&book, run(&name, None, 1)).await.expect("begun");
            let end = |run: &mut CampaignRun| {
                run.end(RunEnd::Done);
                Ok(())
            };
            book.change(&name, end).await.expect("ended");
        }
        let listed = book.list().await.expect("a list");
        assert_eq!((listed.len(), listed[0].run.as_str()), (LISTED_MAX, "r5"));
        for number in 0..OPEN_MAX {
            begin(&book, run(&format!("open{number}"), None, 1)).await.expect("begun");
        }
        assert!(matches!(begin(&book, run("more", None, 1)).await, Err(RunError::TooMany)));
        begin(&book, run("open3", None, 2)).await.expect("it is one of them");
    }
}
