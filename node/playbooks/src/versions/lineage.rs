//! Playbook lineage: the base of a version, the changes since, and what a new version would revert.
//!
//! A console draft names its base. Files from a directory name none, so they may lack changes made in drafts meanwhile.

use crate::files::difference::{UndoCriterion, changed_items, difference, undone_changes};
use crate::files::edits::{TRAINED_MODELS, item_changes};
use crate::files::patch::patch;
use crate::{AcceptedPlaybook, PlaybookError, Playbooks, run_blocking};
use compiler::source::Source;
use node_api::playbook::ChangesAnswer;
use node_web::Core;
use node_web::masks::TagMask;
use node_web::masks::drafts::HiddenTagUsage;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How far a chain of drafts is followed back.
const CHAIN_LENGTH_MAX: usize = 1_000;

impl Playbooks {
    /// Compares a playbook with `from`, which defaults to the uploaded playbook at the start of its chain of drafts.
    pub async fn changes(&self, id: &str, from: Option<String>) -> Result<ChangesAnswer, PlaybookError> {
        let from = match from {
            Some(from) => from,
            None => self.root_ancestor(id).await?,
        };
        let changed = self.difference(id, &from).await?;
        let before = self.uploaded_files(&from).await?;
        let after = self.uploaded_files(id).await?;
        // The patch is for the author's own files, so it includes their conversion from an earlier edition.
        let original = self.original_files(&from).await?;
        let compare = move || {
            let (original, before, after) = (original?.0.files, before?.files, after?.files);
            Some((patch(&original, &after), item_changes(&before, &after)))
        };
        let (patch, items) = run_blocking(compare).await?.unzip();
        Ok(ChangesAnswer { id: id.to_owned(), from, changed, patch, items: items.unwrap_or_default() })
    }

    /// The sections in which two playbooks differ, each with the ids of the items that do.
    pub async fn changed_sections(
        &self,
        ids: [&str; 2],
    ) -> Result<BTreeMap<String, Vec<String>>, PlaybookError> {
        let [left, right] = self.documents(ids).await?;
        run_blocking(move || {
            let keys =
                [&left, &right].into_iter().filter_map(Json::as_object).flat_map(|sections| sections.keys());
            let items =
                |key: &str| changed_items(&left[key], &right[key]).into_iter().map(str::to_owned).collect();
            keys.filter(|key| left[key] != right[key]).map(|key| (key.clone(), items(key))).collect()
        })
        .await
    }

    /// Rejects a playbook that would undo changes that its author has not seen.
    pub(crate) async fn check_lineage(&self, active: &str, next: &str) -> Result<(), PlaybookError> {
        let active = active.to_owned();
        match self.base_id(next).await? {
            Some(base) if base == active => Ok(()),
            Some(base) => {
                let changed = self.difference(&active, &base).await?;
                if matches!(&changed[..], [only] if only.starts_with(TRAINED_MODELS)) {
                    return Ok(());
                }
                Err(PlaybookError::OutdatedBase { active, base, changed: changed.join("; ") })
            }
            None => {
                let root = self.root_ancestor(&active).await?;
                if root == active {
                    return Ok(());
                }
                let [root, newer, next] = self.documents([&root, &active, next]).await?;
                match run_blocking(move || undone_changes(&root, &newer, &next, UndoCriterion::Reverted))
                    .await?
                {
                    undone if undone.is_empty() => Ok(()),
                    undone => Err(PlaybookError::RevertsChanges { active, undone: undone.join("; ") }),
                }
            }
        }
    }

    async fn difference(&self, left: &str, right: &str) -> Result<Vec<String>, PlaybookError> {
        let [left, right] = self.documents([left, right]).await?;
        run_blocking(move || difference(&left, &right)).await
    }

    /// The playbook at the start of the chain of drafts that led to `id`.
    async fn root_ancestor(&self, id: &str) -> Result<String, PlaybookError> {
        let mut first = id.to_owned();
        for _ in 0..CHAIN_LENGTH_MAX {
            match self.base_id(&first).await? {
                Some(before) if before != id => first = before,
                _ => break,
            }
        }
        Ok(first)
    }

    /// The [`differing_parts`] of stored playbooks.
    pub(crate) async fn documents<const N: usize>(&self, ids: [&str; N]) -> Result<[Json; N], PlaybookError> {
        let mut sources = ids.map(|_| Arc::default());
        for (source, id) in sources.iter_mut().zip(ids) {
            *source = self.source(id).await?;
        }
        differing_parts(sources).await
    }

    /// The same for a stored playbook and a candidate.
    pub(crate) async fn documents_with(
        &self,
        id: &str,
        candidate: &AcceptedPlaybook,
    ) -> Result<[Json; 2], PlaybookError> {
        differing_parts([self.source(id).await?, Arc::clone(&candidate.source)]).await
    }
}

/// Sources as JSON, without their editions and the offers that all of them share.
async fn differing_parts<const N: usize>(sources: [Arc<Source>; N]) -> Result<[Json; N], PlaybookError> {
    run_blocking(move || {
        Source::without_common_offers(sources.each_ref().map(Arc::as_ref))
            .map(|source| serde_json::json!(Source { edition: None, ..source }))
    })
    .await
}

/// How a draft uses tags that a mask hides, compared with the active playbook.
pub async fn draft_hidden_tag_usage(
    core: &Core,
    mask: &TagMask,
    draft: &AcceptedPlaybook,
) -> Result<HiddenTagUsage, PlaybookError> {
    let Some(active) = core.node.playbook().filter(|_| mask.hides_any()) else {
        return Ok(HiddenTagUsage::default());
    };
    let [before, after] = core.state::<Playbooks>().documents_with(&active.playbook.id, draft).await?;
    let mask = mask.clone();
    run_blocking(move || mask.hidden_tag_usage(&before, &after)).await
}
