//! Undoes one publication: saves its reverse edits as a draft, which is reviewed like any other.

use super::publications::Publication;
use super::{change, drafts};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::humanize;
use crate::page_context::PageContext;
use actix_web::HttpResponse;
use actix_web::http::Method;
use node_api::draft::DraftEdit;
use node_playbooks::review::undo::{History, Reversal, reverse};
use node_web::access::rights::Right;
use node_web::error::Problem;

/// Maximum names in the notice about what stays.
const NAMES_MAX: usize = 8;

pub(super) async fn save_draft(
    context: &PageContext,
    publication: &Publication,
    form: &Form,
) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let refusal = |reason: String| {
        Problem::conflict("newer_playbook", format!("this change can't be undone: {reason}"))
    };
    let entry = &publication.entry;
    let replaced = entry.replaced.as_deref().ok_or_else(|| refusal("it replaced no version".to_owned()))?;

    let active_id = change::active_id(context);
    let history = History {
        before: change::files_of(context, replaced).await?,
        published: change::files_of(context, &entry.id).await?,
        active: change::files_of(context, &active_id).await?,
    };
    let active = context.core.node.require_playbook().map_err(Problem::from)?.playbook;
    let reversal = context.core.blocking_pool.run(move || reverse(&history, &active.references)).await?;
    let Reversal { edits, kept, other_sections } = reversal.map_err(|error| refusal(error.to_string()))?;

    let id = change::new_draft_id(form)?;
    let name = change::clean_summary(&format!("Undo: {}", publication.title));
    let edit = DraftEdit { name: Some(name), edits, began_from: Some(active_id) };
    context.api.send(Method::POST, &drafts::api_path(&id, "/edits"), &edit).await?;

    let mut notice = "Nothing changes until this draft is published.".to_owned();
    if !kept.is_empty() {
        notice += &format!(" It keeps what later changes use: {}.", list(&kept));
    }
    if !other_sections.is_empty() {
        notice += &format!(" Undo these in the playbook's files: {}.", list(&other_sections));
    }
    Ok(context.redirect_with_notice(&drafts::path(&id), &notice))
}

fn list(ids: &[String]) -> String {
    let names = Vec::from_iter(ids.iter().take(NAMES_MAX).map(|id| humanize(id))).join(", ");
    match ids.len().saturating_sub(NAMES_MAX) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}
