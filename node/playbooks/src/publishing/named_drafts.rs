//! Named drafts: edits that are collected, reviewed and published together.
//!
//! Each change of a draft stores a version: the active playbook with the draft's edits. Approvals, rejections and the schedule name that
//! version, so they never cover a later change. If another version was published meanwhile, publishing merges the edits into that one
//! under the same approvals, unless it changed one of the same fields.

use crate::files::edits::{apply_all, find_item, rebase_edit};
use crate::files::merge::Winner;
use crate::publishing::activation::{ActivationRequest, Change};
use crate::publishing::approvals::{ChangeId, Person, Submission};
use crate::versions::uploaded_files::UploadedFiles;
use crate::{PlaybookError, PlaybookFiles, Playbooks, run_blocking};
use compiler::edition::Edition;
use node_api::limits::elide_middle;
use node_api::playbook_edit::{EditAction, ItemEdit};
use node_runtime::routing::Router;
use node_runtime::store::kv::Document;
use node_web::error::Problem;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// A draft's key is this prefix followed by its id.
const KEY_PREFIX: &str = "/drafts/";
/// Maximum attempts to publish a draft when another version is activated concurrently.
const ATTEMPTS_MAX: usize = 3;

/// A draft as it is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Draft {
    /// Chosen by the draft's creator.
    pub id: String,
    pub name: String,
    /// The playbook that the edits were applied to.
    pub base: String,
    /// The id of the resulting playbook.
    pub version: String,
    /// At most one edit per item.
    pub edits: Vec<ItemEdit>,
    pub authors: Vec<Person>,
    pub(crate) updated_at: Timestamp,
    pub(crate) is_submitted: bool,
}

impl Draft {
    /// Adds an edit, replacing any earlier edit of the same item.
    pub(crate) fn add(&mut self, mut edit: ItemEdit) -> Result<(), Problem> {
        let Some(existing) =
            self.edits.iter_mut().find(|existing| existing.section == edit.section && existing.id == edit.id)
        else {
            self.edits.push(edit);
            return Ok(());
        };
        if edit.action == EditAction::Create && existing.item.is_some() && existing.item != edit.item {
            let detail = format!("the draft already has {} in {}; choose another id", edit.id, edit.section);
            return Err(Problem::conflict("item_exists", detail));
        }
        if edit.item.is_some() {
            edit.action =
                if existing.action == EditAction::Create { existing.action } else { EditAction::Replace };
        }
        *existing = edit;
        Ok(())
    }

    pub(crate) fn change(&self) -> ChangeId<'_> {
        ChangeId { version: &self.version, draft: Some(&self.id) }
    }

    /// The submission record for the draft's current version.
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
        let draft = self.draft_document(id).get().await?;
        self.convert_edits(draft.ok_or_else(|| Problem::not_found("unknown_draft", detail))?).await
    }

    /// Restates the items of a draft that was written in an earlier edition, because they are applied to converted files.
    pub(crate) async fn convert_edits(&self, mut draft: Draft) -> Result<Draft, PlaybookError> {
        if !self.is_of_earlier_edition(&draft.version).await? {
            return Ok(draft);
        }

        let files = self.require_files(&draft.version).await?;
        run_blocking(move || {
            for edit in draft.edits.iter_mut().filter(|edit| edit.item.is_some()) {
                let converted = find_item(&files, &edit.section, &edit.id).map(|(_, item)| item);
                edit.item = converted.or(edit.item.take());
            }
            draft
        })
        .await
    }

    pub(crate) async fn is_of_earlier_edition(&self, id: &str) -> Result<bool, PlaybookError> {
        Ok(self.original_files(id).await?.is_some_and(|(_, edition)| edition < Edition::CURRENT))
    }

    pub(crate) async fn drafts(&self) -> Result<Vec<Draft>, PlaybookError> {
        let records = Document::scan(&*self.store, KEY_PREFIX, (self.clock)().ms()).await?;
        Ok(records.into_iter().map(|(_, draft)| draft).collect())
    }

    /// Stores or deletes a draft. Returns false if its version is no longer `expected`.
    pub(crate) async fn swap_draft(
        &self,
        id: &str,
        expected: Option<&str>,
        next: Option<&Draft>,
    ) -> Result<bool, PlaybookError> {
        let swap = |stored: &mut Option<Draft>| {
            let version = stored.as_ref().map(|draft| draft.version.as_str());
            let is_current = version == expected || version == next.map(|draft| draft.version.as_str());
            if is_current {
                *stored = next.cloned();
            }
            Ok(is_current)
        };
        self.draft_document(id).update_option(swap).await
    }

    /// The draft's items in which the active playbook has changed a field differently, as `SECTION/ID`.
    pub(crate) async fn conflicts(&self, draft: &Draft, active: &str) -> Result<Vec<String>, PlaybookError> {
        Ok(self.merge_edits(draft, active, None).await?.into_iter().filter_map(Result::err).collect())
    }

    /// The draft's edits as edits of another version. With `kept`, conflicts are resolved: for the draft in those items, and otherwise
    /// against it.
    ///
    /// # Errors
    /// 409 `draft_conflict`, and store errors.
    pub(crate) async fn rebased_edits(
        &self,
        draft: &Draft,
        onto: &str,
        kept: Option<Vec<String>>,
    ) -> Result<Vec<ItemEdit>, PlaybookError> {
        let merged = self.merge_edits(draft, onto, kept).await?;
        let conflicts = Vec::from_iter(merged.iter().filter_map(|edit| edit.as_ref().err()).cloned());
        if !conflicts.is_empty() {
            let detail = format!(
                "another published change has modified the same fields of {} since; resolve that in the draft",
                conflicts.join(", ")
            );
            return Err(Problem::conflict("draft_conflict", elide_middle(detail)).into());
        }
        Ok(merged.into_iter().flatten().collect())
    }

    /// Each edit, or the `SECTION/ID` of its conflict.
    async fn merge_edits(
        &self,
        draft: &Draft,
        onto: &str,
        kept: Option<Vec<String>>,
    ) -> Result<Vec<Result<ItemEdit, String>>, PlaybookError> {
        let edits = draft.edits.clone().into_iter();
        if draft.base == onto {
            return Ok(edits.map(Ok).collect());
        }

        let base = self.require_files(&draft.base).await?;
        let current = self.require_files(onto).await?;
        let merge = move |edit: ItemEdit| {
            let item = edit.item_path();
            let winner =
                kept.as_ref().map(|kept| if kept.contains(&item) { Winner::Edited } else { Winner::Current });
            rebase_edit(edit, &base, &current, winner).map_err(|_| item)
        };
        run_blocking(move || edits.map(merge).collect()).await
    }

    /// The files of a version with the draft's edits.
    pub(crate) async fn draft_files(
        &self,
        draft: &Draft,
        base: &str,
    ) -> Result<PlaybookFiles, PlaybookError> {
        let edits = self.rebased_edits(draft, base, None).await?;
        let files = self.require_files(base).await?;
        Ok(run_blocking(move || apply_all(files, &edits)).await??)
    }

    /// Applies the draft to the active playbook, activates the result, removes the draft, and returns the new version.
    pub(crate) async fn publish_draft(
        &self,
        draft: &Draft,
        by: Option<Name>,
        router: &Router,
    ) -> Result<String, PlaybookError> {
        let cluster = router.node().ownership();
        let request = ActivationRequest { change: Change::Submitted(draft.change()), by, scheduled: None };
        let mut attempts = 1;
        let version = loop {
            let base = self.last_committed(cluster).await?.unwrap_or_default();
            let uploaded =
                UploadedFiles { files: self.draft_files(draft, &base).await?, base_id: Some(base.clone()) };
            if uploaded.files == self.require_files(&base).await? {
                break base;
            }
            let version = self.accept(uploaded).await?.playbook.id.to_string();
            match self.activate(&version, router, &request).await {
                Err(PlaybookError::OutdatedBase { .. }) if attempts < ATTEMPTS_MAX => attempts += 1,
                activated => break activated?.id,
            }
        };
        self.unschedule(&draft.version).await?;
        self.remove_approved_proposals(&draft.edits).await?;
        // A draft that was edited concurrently is kept, with its unpublished edits.
        self.remove_draft(draft, cluster).await?;
        Ok(version)
    }

    /// Deletes a draft with its approvals. Returns false if it has another version now.
    pub(crate) async fn remove_draft(
        &self,
        draft: &Draft,
        cluster: &cluster::Handle,
    ) -> Result<bool, PlaybookError> {
        let is_removed = self.swap_draft(&draft.id, Some(&draft.version), None).await?;
        if is_removed {
            self.remove_submissions(cluster, |change| change.draft == Some(&*draft.id)).await?;
        }
        Ok(is_removed)
    }

    /// Like [`Playbooks::uploaded_files`], but missing files are an error.
    pub(crate) async fn require_files(&self, id: &str) -> Result<PlaybookFiles, PlaybookError> {
        let detail = "only the canonical form of this playbook is stored; upload its files again";
        let uploaded = self.uploaded_files(id).await?;
        Ok(uploaded.ok_or_else(|| Problem::not_found("files_not_kept", detail))?.files)
    }

    fn draft_document(&self, id: &str) -> Document<'_, Draft> {
        Document::new(&*self.store, &format!("{KEY_PREFIX}{id}"))
    }
}
