//! Playbook lineage: the base of a version, the changes since, and what a new version would revert.
//!
//! A console draft names its base. Files from a directory name none, so they may lack changes made in drafts meanwhile.

use super::difference::{UndoCriterion, difference, undone_changes};
use super::edits::item_changes;
use super::patch::patch;
use super::{AcceptedPlaybook, PlaybookError, Playbooks, compiling::run_blocking};
use compiler::source::Source;
use node_api::playbook_edit::ItemChange;
use node_web::Core;
use node_web::masks::TagMask;
use node_web::masks::drafts::HiddenTagUsage;
use serde_json::Value as Json;
use std::sync::Arc;

/// Drafts that were made one of the other are followed this far back.
const DRAFTS_MAX: usize = 1_000;

/// What one playbook changed in another.
#[derive(Debug)]
pub struct Changes {
    /// The playbook that was changed.
    pub from: String,
    /// Parts that differ, each with its ids.
    pub changed: Vec<String>,
    /// The change of the files, as `git apply` takes it; `None`: only the canonical form of one of them is kept.
    pub patch: Option<String>,
    /// The items that differ; none without a patch.
    pub items: Vec<ItemChange>,
}

impl Playbooks {
    /// What a playbook changed in another one; `None`: in the one whose files came from elsewhere, before all drafts.
    pub async fn changes(&self, id: &str, from: Option<String>) -> Result<Changes, PlaybookError> {
        let from = match from {
            Some(from) => from,
            None => self.beginning(id).await?,
        };
        let changed = self.difference(id, &from).await?;
        let (before, after) = (self.sent_files(&from).await?, self.sent_files(id).await?);
        let compare = move || {
            let files = before.zip(after).map(|(before, after)| (before.files, after.files));
            files.map(|(before, after)| (patch(&before, &after), item_changes(&before, &after))).unzip()
        };
        let (patch, items) = run_blocking(compare).await?;
        Ok(Changes { from, changed, patch, items: items.unwrap_or_default() })
    }

    /// Refuses a playbook that would undo what its author has not seen.
    pub(super) async fn check_beginning(&self, in_force: &str, next: &str) -> Result<(), PlaybookError> {
        let in_force = in_force.to_owned();
        match self.began_from(next).await? {
            Some(began_from) if began_from == in_force => Ok(()),
            Some(began_from) => {
                let changed = self.difference(&in_force, &began_from).await?;
                Err(PlaybookError::Newer { in_force, began_from, changed: changed.join("; ") })
            }
            None => {
                let known = self.beginning(&in_force).await?;
                if known == in_force {
                    return Ok(());
                }
                let (known, newer) = (self.document(&known).await?, self.document(&in_force).await?);
                let next = self.document(next).await?;
                match run_blocking(move || undone_changes(&known, &newer, &next, UndoCriterion::Reverted))
                    .await?
                {
                    undone if undone.is_empty() => Ok(()),
                    undone => Err(PlaybookError::Undoes { in_force, undone: undone.join("; ") }),
                }
            }
        }
    }

    async fn difference(&self, one: &str, other: &str) -> Result<Vec<String>, PlaybookError> {
        let (one, other) = (self.document(one).await?, self.document(other).await?);
        run_blocking(move || difference(&one, &other)).await
    }

    /// The playbook of which the first draft was made that led to this one.
    async fn beginning(&self, id: &str) -> Result<String, PlaybookError> {
        let mut first = id.to_owned();
        for _ in 0..DRAFTS_MAX {
            match self.began_from(&first).await? {
                Some(before) if before != id => first = before,
                _ => break,
            }
        }
        Ok(first)
    }

    /// What the author of a stored playbook wrote, as JSON.
    pub async fn document(&self, id: &str) -> Result<Json, PlaybookError> {
        let document = self.with_source(id, serde_json::to_value).await?;
        document.map_err(|error| PlaybookError::Unreadable(error.to_string()))
    }
}

/// The same of a playbook that is not stored.
pub async fn document_of(canonical: Arc<[u8]>) -> Result<Json, PlaybookError> {
    let read = move || serde_json::to_value(Source::from_canonical(&canonical).ok()?).ok();
    let unreadable = || PlaybookError::Unreadable("it was written by another program".to_owned());
    run_blocking(read).await?.ok_or_else(unreadable)
}

/// How a draft uses tags that a mask hides, compared with the active playbook.
pub async fn draft_use(
    core: &Core,
    mask: &TagMask,
    draft: &AcceptedPlaybook,
) -> Result<HiddenTagUsage, PlaybookError> {
    let Some(active) = core.node.playbook().filter(|_| mask.hides_any()) else {
        return Ok(HiddenTagUsage::default());
    };
    let before = core.state::<Playbooks>().document(&active.playbook.id).await?;
    let (after, mask) = (document_of(Arc::clone(&draft.canonical)).await?, mask.clone());
    run_blocking(move || mask.hidden_tag_usage(&before, &after)).await
}
