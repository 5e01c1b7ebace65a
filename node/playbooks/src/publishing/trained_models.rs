//! Publishes the trees that the node has trained, and keeps the newest trees when other changes are published.
//!
//! Trees change every month without an author, so files and schedules need not have them. Only a rollback, or an edit that names its base,
//! returns to older ones.

use crate::files::edits::{TRAINED_MODELS, apply_all, find_item};
use crate::publishing::activation::Change;
use crate::publishing::approvals::Person;
use crate::publishing::named_drafts::Draft;
use crate::versions::catalogue_versions::authored_id;
use crate::versions::uploaded_files::UploadedFiles;
use crate::{PlaybookError, PlaybookFiles, Playbooks, run_blocking};
use node_api::playbook_edit::{EditAction, ItemEdit};
use node_runtime::routing::Router;
use node_runtime::store::kv::Document;
use playbook::Playbook;
use playbook::predictions::{Prediction, TrainedModel};
use serde_json::Value as Json;
use std::sync::Arc;

/// The fingerprints of the trees that the node has submitted. Since `ClusterVersion::V7`.
const KEY: &str = "submitted trees";
/// Ten years of eight models.
const SUBMITTED_MAX: usize = 1_000;
/// The author of those drafts.
const AUTHOR: &str = "Rapport";

/// What has become of new trees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TreesPublication {
    Published,
    /// The draft with this id waits for approval.
    Submitted(String),
    /// The same trees were submitted before, and have been rolled back or rejected, or still wait.
    Known,
}

/// The edit that sets or removes a model's trees.
pub fn trees_edit(model: &str, item: Option<Json>) -> ItemEdit {
    let action = if item.is_some() { EditAction::Replace } else { EditAction::Remove };
    ItemEdit { section: TRAINED_MODELS.to_owned(), id: model.to_owned(), action, item }
}

impl Playbooks {
    /// Publishes a [`trees_edit`] as a draft, which replaces an earlier one of that model. Since `ClusterVersion::V7`.
    pub async fn publish_trees(
        &self,
        edit: ItemEdit,
        fingerprint: u64,
        router: &Router,
    ) -> Result<TreesPublication, PlaybookError> {
        if self.submitted_trees().get_or_default().await?.contains(&fingerprint) {
            return Ok(TreesPublication::Known);
        }

        let base = self.last_committed(router.node().ownership()).await?.unwrap_or_default();
        let mut draft = Draft {
            id: format!("trees-{}", edit.id),
            name: format!("New trees for the model {}", edit.id),
            base,
            version: String::new(),
            edits: vec![edit],
            authors: vec![Person { name: AUTHOR.into(), token: String::new() }],
            updated_at: (self.clock)(),
            is_submitted: true,
        };
        let files = self.draft_files(&draft, &draft.base).await?;
        let accepted = self.accept_draft(UploadedFiles { files, base_id: Some(draft.base.clone()) }).await?;
        draft.version = accepted.playbook.id.to_string();
        self.record_submission(&draft.submission(), router.node().ownership()).await?;

        let earlier = self.drafts().await?.into_iter().find(|other| other.id == draft.id);
        self.swap_draft(&draft.id, earlier.as_ref().map(|earlier| &*earlier.version), Some(&draft)).await?;
        let publication = match Box::pin(self.publish_draft(&draft, None, router)).await {
            Ok(_) => TreesPublication::Published,
            Err(PlaybookError::NotApproved { .. } | PlaybookError::RolledBack) => {
                TreesPublication::Submitted(draft.id)
            }
            Err(error) => return Err(error),
        };

        let remember = |submitted: &mut Vec<u64>| {
            submitted.retain(|other| *other != fingerprint);
            submitted.push(fingerprint);
            submitted.drain(..submitted.len().saturating_sub(SUBMITTED_MAX));
        };
        self.submitted_trees().update(remember).await?;
        Ok(publication)
    }

    /// The files with the trees of the `active` playbook in place of older ones. `base` is the version that their author has edited.
    pub async fn keep_trees(
        &self,
        files: PlaybookFiles,
        base: Option<&str>,
        active: Option<&Playbook>,
    ) -> Result<PlaybookFiles, PlaybookError> {
        let Some(active) = active.filter(|active| !active.predictions.is_empty()) else { return Ok(files) };
        let next = self.check(files.clone()).await?.playbook;
        let edits = self.edits_that_keep_trees(&next, base, active).await?;
        Ok(run_blocking(move || apply_all(files, &edits)).await??)
    }

    /// Like [`Playbooks::keep_trees`], for a stored playbook. The result is stored too.
    pub(super) async fn with_kept_trees(
        &self,
        next: &Arc<Playbook>,
        change: Change<'_>,
        active: Option<&Playbook>,
    ) -> Result<Arc<Playbook>, PlaybookError> {
        let Some(active) = active.filter(|active| !active.predictions.is_empty()) else {
            return Ok(Arc::clone(next));
        };
        let base = match change {
            Change::Rollback { .. } => None,
            Change::Submitted(_) => self.base_id(&next.id).await?,
        };
        let edits = self.edits_that_keep_trees(next, base.as_deref(), active).await?;
        let uploaded = if edits.is_empty() { None } else { self.uploaded_files(&next.id).await? };
        let Some(UploadedFiles { files, base_id }) = uploaded else { return Ok(Arc::clone(next)) };

        let files = run_blocking(move || apply_all(files, &edits)).await??;
        Ok(self.accept(UploadedFiles { files, base_id }).await?.playbook)
    }

    async fn edits_that_keep_trees(
        &self,
        next: &Playbook,
        base: Option<&str>,
        active: &Playbook,
    ) -> Result<Vec<ItemEdit>, PlaybookError> {
        let base = match base {
            Some(base) => self.by_id_if_readable(authored_id(base)).await?,
            None => None,
        };
        let submitted = self.submitted_trees().get_or_default().await?;
        let is_outdated =
            |prediction: &&Prediction| is_outdated(prediction, base.as_deref(), active, &submitted);
        let outdated = Vec::from_iter(next.predictions.iter().filter(is_outdated));
        let uploaded = if outdated.is_empty() { None } else { self.uploaded_files(&active.id).await? };
        let Some(UploadedFiles { files, .. }) = uploaded else { return Ok(Vec::new()) };

        let edit = |prediction: &Prediction| {
            trees_edit(
                &prediction.id,
                find_item(&files, TRAINED_MODELS, &prediction.id).map(|(_, item)| item),
            )
        };
        Ok(outdated.into_iter().map(edit).collect())
    }

    fn submitted_trees(&self) -> Document<'_, Vec<u64>> {
        Document::new(&*self.store, KEY)
    }
}

/// Whether a model is to have the active playbook's trees, or none if that has none.
fn is_outdated(next: &Prediction, base: Option<&Playbook>, active: &Playbook, submitted: &[u64]) -> bool {
    let fingerprint = |prediction: &Prediction| prediction.trained.as_ref().map(|trees| trees.fingerprint);
    let Some(active) = active.prediction(&next.id).filter(|active| active.target == next.target) else {
        return false;
    };
    let is_edited =
        base.is_some_and(|base| base.prediction(&next.id).and_then(fingerprint) != fingerprint(next));
    if is_edited || fingerprint(active) == fingerprint(next) {
        return false;
    }

    // The node's own trees are inactive only because they were replaced or rolled back.
    let is_withdrawn = |trees: &TrainedModel| submitted.contains(&trees.fingerprint);
    match (&next.trained, &active.trained) {
        (_, Some(kept)) if !next.accepts(kept) => false,
        (None, _) => true,
        (Some(own), kept) => is_withdrawn(own) || kept.as_ref().is_some_and(|kept| kept.until > own.until),
    }
}
