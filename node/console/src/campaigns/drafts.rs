//! Campaign drafts in lists, and their addresses.

use super::wizard::REVIEW;
use super::{LIST, NEW, plan};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::table::{Cell, Table};
use crate::ui::{Confirm, Tone};
use crate::visit::Visit;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::campaign_draft::{CampaignDraft, CampaignDrafts};
use node_api::url::encode;
use node_web::access::rights::Right;

/// None for a role that may not see them.
pub async fn load(visit: &Visit) -> Result<Vec<CampaignDraft>, ApiRefusal> {
    if !visit.may(Right::Draft) {
        return Ok(Vec::new());
    }
    Ok(visit.api.get::<CampaignDrafts>("/v1/campaign-drafts").await?.drafts)
}

/// Where a draft opens: at its review once it has been submitted.
pub fn path(draft: &CampaignDraft) -> String {
    step_path(&draft.id, if draft.submitted { REVIEW } else { 0 })
}

pub fn title(draft: &CampaignDraft) -> &str {
    draft.campaign.title.as_deref().unwrap_or(&draft.campaign.run)
}

pub fn status(draft: &CampaignDraft) -> (&'static str, Tone) {
    match (draft.submitted, &draft.rejection) {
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

pub(super) fn table(visit: &Visit, drafts: &[CampaignDraft]) -> Markup {
    Table::new("drafts", drafts)
        .title("Drafts")
        .column("Draft", |one| Cell::link(title(one), path(one)).note(plan::content(visit, &one.campaign)))
        .status("Status", status)
        .column("By", |one| Cell::text(&one.author))
        .column("Saved", |one| Cell::time(&visit.formatter, one.updated_at))
        .actions(|one| visit.button(LIST, "Discard", "", &[("draft", one.id.as_str())]))
        .show(visit)
}

/// `POST /console/campaigns`
pub(super) async fn discard(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    if !form.is_confirmed() {
        let body =
            html! { p { "Its settings are lost. A campaign that is already scheduled stays as it is." } };
        let step = Confirm::danger("Discard this draft?", body, "Discard draft", LIST);
        return Ok(visit.confirm(&form, Place::Campaigns, &step));
    }
    visit.api.send(Method::DELETE, &api_path(form.text("draft")), &()).await?;
    Ok(visit.done(LIST, "The draft is discarded."))
}
