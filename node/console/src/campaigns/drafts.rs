//! The list of campaign drafts, and their URLs.

use super::wizard::REVIEW;
use super::{LIST, NEW, composer, plan};
use crate::api_client::ApiError;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{Confirm, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::campaign_draft::{CampaignDraft, CampaignDrafts};
use node_api::url::encode;
use node_web::access::rights::Right;

/// Loads all drafts; empty for a role that may not see them.
pub async fn load(context: &PageContext) -> Result<Vec<CampaignDraft>, ApiError> {
    if !context.may(Right::Draft) {
        return Ok(Vec::new());
    }
    Ok(context.api.get::<CampaignDrafts>("/v1/campaign-drafts").await?.drafts)
}

/// The URL that opens a draft: its review step once it is submitted, otherwise its first step.
pub fn path(draft: &CampaignDraft) -> String {
    step_path(&draft.id, if draft.submitted { REVIEW } else { 0 })
}

pub fn title(draft: &CampaignDraft) -> &str {
    draft.campaign.title.as_deref().unwrap_or(&draft.campaign.run)
}

pub fn status(draft: &CampaignDraft) -> (&'static str, Tone) {
    match (draft.submitted, &draft.rejection) {
        (true, _) if draft.approvals_missing == 0 && !draft.approved_by.is_empty() => {
            ("Approved", Tone::Good)
        }
        (true, _) => ("Waiting for approval", Tone::Info),
        (_, Some(_)) => ("Rejected", Tone::Bad),
        _ => ("Draft", Tone::Neutral),
    }
}

pub fn step_path(id: &str, step: usize) -> String {
    format!("{NEW}?draft={}&step={step}", encode(id))
}

pub(super) fn api_path(id: &str) -> String {
    format!("/v1/campaign-drafts/{}", encode(id))
}

pub(super) fn table(context: &PageContext, drafts: &[CampaignDraft]) -> Html {
    Table::new("drafts", drafts)
        .title("Drafts")
        .column("Draft", |draft| {
            Cell::link(title(draft), path(draft)).note(plan::describe_content(context, &draft.campaign))
        })
        .status("Status", status)
        .column("By", |draft| Cell::author(&draft.author))
        .column("Saved", |draft| Cell::time(&context.formatter, draft.updated_at))
        .actions(|draft| context.button(LIST, "Discard", "", &[("draft", draft.id.as_str())]))
        .render(context)
}

/// `POST /console/campaigns`
pub(super) async fn discard(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    if !form.is_confirmed() {
        let body =
            html! { p { "Its settings are lost. A campaign that is already scheduled stays as it is." } };
        let step = Confirm::danger("Discard this draft?", body, "Discard draft", LIST);
        return Ok(context.confirm(&form, MenuItem::Campaigns, &step));
    }
    delete(&context, form.text("draft")).await?;
    Ok(context.redirect_with_notice(LIST, "The draft is discarded."))
}

/// Deletes a draft and its unpublished message.
pub(super) async fn delete(context: &PageContext, id: &str) -> Result<(), ApiError> {
    composer::discard(context, id).await?;
    context.api.send(Method::DELETE, &api_path(id), &()).await
}
