//! Applies a request's edits to the files of the active playbook.

use crate::files::edits::{apply_all, check_sections, rebase_edit};
use crate::versions::catalogue_versions::authored_id;
use crate::versions::uploaded_files::UploadedFiles;
use crate::{AcceptedPlaybook, PlaybookError, PlaybookFiles, Playbooks};
use node_api::playbook_edit::ItemEdit;
use node_web::Core;
use node_web::error::Problem;

/// The files of the active playbook, before and after edits.
pub(crate) struct EditedFiles {
    pub(crate) active: String,
    pub(crate) before: PlaybookFiles,
    pub(crate) after: PlaybookFiles,
}

/// Compiles the active playbook with edits, and stores nothing.
pub async fn try_edits(core: &Core, edits: &[ItemEdit]) -> Result<AcceptedPlaybook, Problem> {
    let files = edit_files(core, edits, None).await?.after;
    Ok(core.state::<Playbooks>().check_with_catalogue(files).await?)
}

/// Uploaded files as they would be published: with the active trees where those are newer.
pub async fn keep_trees(
    core: &Core,
    files: PlaybookFiles,
    base: Option<&str>,
) -> Result<PlaybookFiles, Problem> {
    let active = core.node.playbook().map(|active| active.playbook);
    Ok(Box::pin(core.state::<Playbooks>().keep_trees(files, base, active.as_deref())).await?)
}

/// Applies edits to the files of the active playbook. `base_id` is the version that the edits were made against.
pub(crate) async fn edit_files(
    core: &Core,
    edits: &[ItemEdit],
    base_id: Option<&str>,
) -> Result<EditedFiles, Problem> {
    check_sections(edits)?;
    core.node.require_playbook()?;
    let active = active_id(core).unwrap_or_default();
    let before = load_files(core, &active).await?;
    let edits = match base_id.filter(|base| authored_id(base) != active) {
        Some(base) => rebase(core, edits, base, before.clone())
            .await?
            .map_err(|detail| Problem::conflict("newer_playbook", detail))?,
        None => edits.to_vec(),
    };
    let edit = move || Ok(EditedFiles { active, after: apply_all(before.clone(), &edits)?, before });
    core.blocking_pool.run(edit).await?
}

/// Rebases edits made against version `base` onto `current`, preserving concurrent changes. The inner error describes a conflict.
pub(crate) async fn rebase(
    core: &Core,
    edits: &[ItemEdit],
    base: &str,
    current: PlaybookFiles,
) -> Result<Result<Vec<ItemEdit>, String>, Problem> {
    check_base(core, base).await?;
    let base = load_files(core, base).await?;
    let edits = edits.to_vec();
    core.blocking_pool
        .run(move || edits.into_iter().map(|edit| rebase_edit(edit, &base, &current, None)).collect())
        .await
}

/// The files of a stored playbook.
pub(crate) async fn load_files(core: &Core, id: &str) -> Result<PlaybookFiles, Problem> {
    Ok(uploaded_files(core, id).await?.files)
}

pub(crate) async fn uploaded_files(core: &Core, id: &str) -> Result<UploadedFiles, Problem> {
    if let Some(uploaded) = core.state::<Playbooks>().uploaded_files(id).await? {
        return Ok(uploaded);
    }
    core.state::<Playbooks>().by_id(id).await?;
    let detail =
        "only the canonical form of this playbook is stored; upload its files again to store them too";
    Err(Problem::not_found("files_not_kept", detail))
}

/// Rejects a draft without a known base, since what it would revert can't be determined.
pub(crate) async fn check_base(core: &Core, base_id: &str) -> Result<(), Problem> {
    match core.state::<Playbooks>().by_id(authored_id(base_id)).await {
        Err(PlaybookError::Unknown(_)) => {
            let detail = "began_from names no stored playbook; `rapport playbook list` shows their ids";
            Err(Problem::bad_request("bad_request", detail))
        }
        result => Ok(result.map(drop)?),
    }
}

pub(crate) fn active_id(core: &Core) -> Option<String> {
    core.node.playbook().map(|active| authored_id(&active.playbook.id).to_owned())
}
