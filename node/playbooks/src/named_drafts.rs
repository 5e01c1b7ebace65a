//! Named drafts: edits that are collected, reviewed and published together.
//!
//! Each change of a draft stores a version: the active playbook with the draft's edits. Approvals, rejections and the schedule name that
//! version, so they never cover a later change. If another version was published meanwhile, publishing applies the edits to that one and
//! carries the approvals over, unless it changed one of the same items.

use crate::approvals::{Person, Submission};
use crate::compiling::run_blocking;
use crate::edits::{apply_all, conflicts};
use crate::sent_files::SentFiles;
use crate::{PlaybookError, PlaybookFiles, Playbooks};
use node_api::limits::elide_middle;
use node_api::playbook_edit::{EditAction, ItemEdit};
use node_runtime::routing::NodeState;
use node_runtime::store::kv::Document;
use node_web::error::Problem;
use playbook::Timestamp;
use serde::{Deserialize, Serialize};

/// The key of a draft, before its id.
const KEY_PREFIX: &str = "/drafts/";
/// How often a draft is applied again because another version was activated at that moment.
const TRIES_MAX: usize = 3;

/// A draft as it is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Draft {
    /// Chosen by the draft's creator.
    pub id: String,
    pub name: String,
    /// The playbook that the edits were applied to.
    pub base: String,
    /// The result.
    pub version: String,
    /// One for each item.
    pub edits: Vec<ItemEdit>,
    pub(crate) authors: Vec<Person>,
    pub(crate) updated_at: Timestamp,
    pub(crate) is_submitted: bool,
}

impl Draft {
    /// Adds an edit, in the place of an earlier one of the same item.
    pub(crate) fn add(&mut self, mut edit: ItemEdit) -> Result<(), Problem> {
        let Some(own) = self.edits.iter_mut().find(|own| own.section == edit.section && own.id == edit.id)
        else {
            self.edits.push(edit);
            return Ok(());
        };
        if edit.action == EditAction::Create && own.item.is_some() && own.item != edit.item {
            let detail = format!("the draft already has {} in {}; choose another id", edit.id, edit.section);
            return Err(Problem::conflict("item_exists", detail));
        }
        if edit.item.is_some() {
            edit.action = if own.action == EditAction::Create { own.action } else { EditAction::Replace };
        }
        *own = edit;
        Ok(())
    }

    /// The record of its version.
    pub(crate) fn submission(&self) -> Submission {
        Submission {
            id: self.version.clone(),
            by: self.authors.last().cloned(),
            co_authors: self.authors.clone(),
            at: Some(self.updated_at),
            summary: Some(self.name.clone()),
            base_id: Some(self.base.clone()),
            draft: Some(self.id.clone()),
            ..Submission::default()
        }
    }
}

impl Playbooks {
    pub async fn draft(&self, id: &str) -> Result<Draft, PlaybookError> {
        let detail = "there is no such draft; it may have been published or discarded";
        self.draft_document(id).get().await?.ok_or_else(|| Problem::not_found("unknown_draft", detail).into())
    }

    pub(crate) async fn drafts(&self) -> Result<Vec<Draft>, PlaybookError> {
        let all = Document::scan(&*self.store, KEY_PREFIX, (self.clock)().ms()).await?;
        Ok(all.into_iter().map(|(_, draft)| draft).collect())
    }

    /// Stores or deletes a draft. Returns false if it no longer has the version `known`.
    pub(crate) async fn swap_draft(
        &self,
        id: &str,
        known: Option<&str>,
        next: Option<&Draft>,
    ) -> Result<bool, PlaybookError> {
        let swap = |stored: &mut Option<Draft>| {
            let version = stored.as_ref().map(|draft| draft.version.as_str());
            let is_current = version == known || version == next.map(|draft| draft.version.as_str());
            if is_current {
                *stored = next.cloned();
            }
            Ok(is_current)
        };
        self.draft_document(id).update_option(swap).await
    }

    /// The draft's items that the active playbook has changed differently, as `SECTION/ID`.
    pub(crate) async fn conflicts(&self, draft: &Draft, active: &str) -> Result<Vec<String>, PlaybookError> {
        if draft.base == active {
            return Ok(Vec::new());
        }
        let (known, active) = (self.kept_files(&draft.base).await?, self.kept_files(active).await?);
        let edits = draft.edits.clone();
        run_blocking(move || conflicts(&edits, &known, &active)).await
    }

    /// Refuses a draft that has such conflicts.
    async fn check_conflicts(&self, draft: &Draft, base: &str) -> Result<(), PlaybookError> {
        let conflicts = self.conflicts(draft, base).await?;
        if !conflicts.is_empty() {
            let detail = format!(
                "another published change has modified {} since; remove that from the draft and edit it again",
                conflicts.join(", ")
            );
            return Err(Problem::conflict("draft_conflict", elide_middle(detail)).into());
        }
        Ok(())
    }

    /// The files of a version with the draft's edits.
    pub(crate) async fn draft_files(
        &self,
        draft: &Draft,
        base: &str,
    ) -> Result<PlaybookFiles, PlaybookError> {
        self.check_conflicts(draft, base).await?;
        let (files, edits) = (self.kept_files(base).await?, draft.edits.clone());
        Ok(run_blocking(move || apply_all(files, &edits)).await??)
    }

    /// Activates the active playbook with the draft's edits, removes the draft, and returns the new version.
    pub(crate) async fn publish_draft(
        &self,
        draft: &Draft,
        node: &NodeState,
    ) -> Result<String, PlaybookError> {
        let mut tries = 1;
        let version = loop {
            let base = self.last_committed(node.ownership()).await?.unwrap_or_default();
            let sent =
                SentFiles { files: self.draft_files(draft, &base).await?, began_from: Some(base.clone()) };
            if sent.files == self.kept_files(&base).await? {
                break base;
            }
            let version = self.accept(sent).await?.playbook.id.to_string();
            self.carry_over(&draft.version, &version, &base).await?;
            match self.activate(&version, node, None).await {
                Err(PlaybookError::Newer { .. }) if tries < TRIES_MAX => tries += 1,
                // Only approvals of the draft's own version count, so the error names that one.
                Err(PlaybookError::NotApproved { missing, .. }) => {
                    return Err(PlaybookError::NotApproved { id: draft.version.clone(), missing });
                }
                activated => break activated.map(|()| version)?,
            }
        };
        self.unschedule(&draft.version).await?;
        self.settle_proposals(&draft.edits).await?;
        // A draft that was edited meanwhile stays, with what is still unpublished.
        self.swap_draft(&draft.id, Some(&draft.version), None).await?;
        Ok(version)
    }

    /// As [`Playbooks::sent_files`], for callers that can't do without them.
    pub(crate) async fn kept_files(&self, id: &str) -> Result<PlaybookFiles, PlaybookError> {
        let detail = "only the canonical form of this playbook is stored; upload its files again";
        let sent = self.sent_files(id).await?;
        Ok(sent.ok_or_else(|| Problem::not_found("files_not_kept", detail))?.files)
    }

    fn draft_document(&self, id: &str) -> Document<'_, Draft> {
        Document::new(&*self.store, &format!("{KEY_PREFIX}{id}"))
    }
}
