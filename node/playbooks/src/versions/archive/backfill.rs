//! Fills the archive from the stored playbooks, newest first: those that an earlier release published, and all after a restore.
//!
//! Progress is stored per playbook, so any node can continue after an interruption.

use super::rows::Precedence;
use super::{Archive, extract};
use crate::versions::stored::read_if_intact;
use crate::{PlaybookError, run_blocking};
use compiler::compile::Outline;
use learning::definitions::DefinitionKey;
use playbook::base::msgpack;
use std::collections::HashSet;
use tracing::warn;

/// The work for one playbook.
pub(super) struct Task {
    playbook_id: String,
    /// The index of its activation, and the playbook that replaced it. Without these, the task stores all its journeys.
    replacement: Option<(usize, String)>,
}

impl Task {
    pub fn for_activation(index: usize, playbook_id: &str, successor_id: &str) -> Self {
        Task { playbook_id: playbook_id.to_owned(), replacement: Some((index, successor_id.to_owned())) }
    }

    /// The key of its progress row.
    pub fn name(&self) -> String {
        match &self.replacement {
            Some((index, successor_id)) => format!("{:.16}/{index}/{successor_id:.16}", self.playbook_id),
            None => format!("{:.16}", self.playbook_id),
        }
    }

    pub fn precedence(&self) -> Precedence {
        self.replacement
            .as_ref()
            .map_or(Precedence::UPLOADED, |(index, _)| Precedence::for_removal(*index, 0))
    }
}

impl Archive {
    pub async fn backfill(&self) -> Result<(), PlaybookError> {
        for task in self.pending_tasks().await? {
            self.run_task(&task).await?;
        }
        Ok(())
    }

    pub(super) async fn pending_tasks(&self) -> Result<Vec<Task>, PlaybookError> {
        let activations = self.store.activations().await?;
        let mut tasks = Vec::new();
        let upload = |playbook_id| Task { playbook_id, replacement: None };
        tasks.extend(activations.last().map(|last| upload(last.playbook_id.clone())));
        for (index, pair) in activations.windows(2).enumerate().rev() {
            tasks.push(Task::for_activation(index, &pair[0].playbook_id, &pair[1].playbook_id));
        }
        // A cluster records an activation after committing it, so any other playbook may have been active too.
        let activated: HashSet<&String> =
            activations.iter().map(|activation| &activation.playbook_id).collect();
        let stored = self.store.playbooks().await?.into_iter().rev().map(|(id, _)| id);
        tasks.extend(stored.filter(|id| !activated.contains(id)).map(upload));
        let finished = self.rows.finished_tasks().await?;
        tasks.retain(|task| !finished.contains(&task.name()));
        Ok(tasks)
    }

    /// The task stays pending if its playbook is missing or unreadable.
    pub(super) async fn run_task(&self, task: &Task) -> Result<(), PlaybookError> {
        let _exclusive = self.backfilling.lock().await;
        if self.rows.is_done(&task.name()).await? {
            return Ok(());
        }
        let Some(playbook) = read_if_intact(&*self.store, &task.playbook_id).await? else { return Ok(()) };
        let is_replaced = task.replacement.is_some();
        let successor = match &task.replacement {
            Some((_, id)) => read_if_intact(&*self.store, id).await?,
            None => None,
        };
        let extracted = run_blocking(move || {
            // Without a readable successor, everything counts as removed.
            let remaining = successor.and_then(|row| read_keys(&row.body).ok()).unwrap_or_default();
            let mut keys: Vec<_> = read_keys(&playbook.body)?.difference(&remaining).cloned().collect();
            keys.retain(|key| is_replaced || matches!(key, DefinitionKey::Journey { .. }));
            if keys.is_empty() { Ok(Vec::new()) } else { extract(&playbook.body, None, keys) }
        });
        match extracted.await? {
            Ok(entries) => {
                self.rows.write(entries, task.precedence()).await?;
                self.rows.mark_done(task.name()).await?;
            }
            Err(error) => warn!(playbook = task.playbook_id, %error, "could not archive a playbook"),
        }
        Ok(())
    }
}

/// The journey versions and offers of a stored playbook.
fn read_keys(canonical: &[u8]) -> Result<HashSet<DefinitionKey>, PlaybookError> {
    let outline: Outline =
        msgpack::from_slice(canonical).map_err(|error| PlaybookError::Unreadable(error.to_string()))?;
    let journeys = outline.journey_versions().map(|(id, version)| DefinitionKey::Journey { id, version });
    Ok(journeys.chain(outline.offers.iter().map(|offer| DefinitionKey::Offer(offer.id.clone()))).collect())
}
