//! The card on which a draft's conflicts with later publications are resolved.

use super::{change, drafts, review};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::page_context::PageContext;
use actix_web::http::Method;
use maud::{Html, html};
use node_api::draft::{DraftAnswer, DraftResolution};
use node_api::playbook::{ChangesAnswer, ChangesQuery};
use node_api::playbook_edit::{ItemChange, ItemEdit};
use node_api::url::encode;

pub(super) const ACTION: &str = "resolve";
/// A choice's field is this prefix and the item's `SECTION/ID`.
const FIELD_PREFIX: &str = "keep.";
const DRAFT_WINS: &str = "draft";

pub(super) async fn card(context: &PageContext, draft: &DraftAnswer, form: &Form) -> Result<Html, ApiError> {
    if draft.conflicts.is_empty() {
        return Ok(html! {});
    }
    let active = change::active_id(context);
    let from = ChangesQuery { from: Some(draft.began_from.clone()) };
    let published: ChangesAnswer =
        context.api.query(&format!("/v1/playbooks/{}/changes", encode(&active)), &from).await?;

    let choice = |edit: &ItemEdit| {
        let is_of_item = |change: &&ItemChange| change.section == edit.section && change.id == edit.id;
        let changes = Vec::from_iter(published.items.iter().filter(is_of_item).cloned());
        let name = format!("{FIELD_PREFIX}{}", edit.item_path());
        let title = edit.item.as_ref().and_then(|item| item["title"].as_str()).unwrap_or(&edit.id);
        let label = format!("Where both have changed “{title}”, keep");
        let sides = [("published", "the published values"), (DRAFT_WINS, "this draft's values")];
        html! { (review::changes(context, &changes)) (form.field(&name, &label).required().radios(sides)) }
    };
    let conflicting = draft.edits.iter().filter(|edit| draft.conflicts.contains(&edit.item_path()));
    Ok(html! {
        h2 { "Published since this draft was saved" }
        form method="post" action=(drafts::path(&draft.id)) {
            (context.form_fields()) input type="hidden" name="began_from" value=(active);
            @for edit in conflicting { (choice(edit)) }
            p { button.primary name="do" value=(ACTION) { "Resolve the conflicts" } }
        }
        h2 { "This draft" }
    })
}

/// Records a refusal in the form.
pub(super) async fn resolve(context: &PageContext, id: &str, form: &Form) -> Result<(), ApiError> {
    let kept = form.pairs().iter().filter(|(_, side)| side == DRAFT_WINS);
    let resolution = DraftResolution {
        began_from: form.text("began_from").to_owned(),
        keep: kept.filter_map(|(name, _)| name.strip_prefix(FIELD_PREFIX)).map(str::to_owned).collect(),
    };
    match context.api.send(Method::POST, &drafts::api_path(id, "/resolve"), &resolution).await {
        Err(error) if error.status.is_client_error() && !error.is_forbidden() => {
            form.add_api_error(&error, &[]);
            Ok(())
        }
        result => result,
    }
}
