//! The buttons of a campaign's review, and their actions: submitting, approving, rejecting and launching.
//!
//! A campaign with an unpublished message needs the approvals of both the campaign and the playbook. One press gives both.

use super::wizard::{REVIEW, Wizard};
use super::{LIST, composer, drafts, path};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::pluralize;
use crate::ui;
use actix_web::HttpResponse;
use actix_web::http::Method;
use maud::{Html, html};
use node_api::campaign::CampaignQuery;
use node_api::campaign_draft::ApprovalQuery;
use node_api::draft::PublishQuery;
use node_api::proposal::RefusalBody;
use node_api::url::with_query;
use node_web::access::rights::Right;
use playbook::Name;

/// What a review showed.
pub(super) struct Reviewed {
    /// The launch check's version.
    pub version: String,
    /// A digest of the review, which its buttons send back.
    pub digest: String,
    pub is_blocked: bool,
}

/// The approvals of a campaign or its message.
#[derive(Clone, Copy, Default)]
struct Approvals {
    missing: usize,
    /// Whether the user can give one of them.
    can_give: bool,
}

impl Approvals {
    fn for_campaign(wizard: &Wizard<'_>) -> Approvals {
        let Some(draft) = &wizard.draft else {
            return Approvals { missing: wizard.playbook.campaign_approvals, can_give: false };
        };
        let writers = wizard.message.iter().flat_map(|message| &message.authors);
        Approvals::new(
            wizard,
            draft.approvals_missing,
            draft.authors.iter().chain(&draft.approved_by).chain(writers),
        )
    }

    fn for_message(wizard: &Wizard<'_>) -> Approvals {
        wizard.unpublished_message().map_or_else(Approvals::default, |draft| {
            Approvals::new(wizard, draft.approvals_missing, draft.authors.iter().chain(&draft.approved_by))
        })
    }

    fn new<'a>(
        wizard: &Wizard<'_>,
        missing: usize,
        mut involved: impl Iterator<Item = &'a Name>,
    ) -> Approvals {
        let caller = &wizard.context.caller;
        let may_approve = caller.has_right(Right::Publish) && caller.token().is_some();
        Approvals {
            missing,
            can_give: missing > 0 && may_approve && !involved.any(|name| **name == *caller.name()),
        }
    }

    fn missing_from_others(self) -> usize {
        self.missing - usize::from(self.can_give)
    }
}

pub(super) fn buttons(wizard: &Wizard<'_>, form: &Form, reviewed: &Reviewed) -> Html {
    let context = wizard.context;
    let action = drafts::step_path(&wizard.id, REVIEW);
    let [campaign, message] = [Approvals::for_campaign(wizard), Approvals::for_message(wizard)];
    let missing = campaign.missing_from_others().max(message.missing_from_others());
    let can_approve = campaign.can_give || message.can_give;
    let is_submitted = wizard.draft.as_ref().is_some_and(|draft| draft.submitted);
    let approved_by = wizard.draft.as_ref().map(|draft| draft.approved_by.join(", ")).unwrap_or_default();
    let approves = can_approve || is_submitted && approved_by.is_empty();
    let launch = match (approves, wizard.plan.body.start.is_some()) {
        (true, _) if wizard.has_started() => "Approve and apply",
        (false, _) if wizard.has_started() => "Apply changes",
        (true, true) => "Approve and schedule",
        (true, false) => "Approve and launch",
        (false, true) => "Schedule campaign",
        (false, false) => "Launch now",
    };
    let is_publisher = context.may(Right::Publish);
    let decision = match missing {
        _ if reviewed.is_blocked => None,
        0 => is_publisher.then_some((launch, "launch")),
        _ => can_approve.then_some(("Approve", "approve")),
    };
    html! {
        @if !approved_by.is_empty() { p { "Approved by " bdi { (approved_by) } "." } }
        @if reviewed.is_blocked { p.bad { "It can't be launched until the faults above are fixed." } }
        @else if missing > 0 { p.quiet { "It needs " (pluralize(missing as u64, "approval")) " by somebody else before it is launched." } }
        div.actions {
            @if !wizard.has_started() { (ui::link_button(&drafts::step_path(&wizard.id, REVIEW - 1), "Back", "")) }
            @if let Some((label, verb)) = decision {
                (context.button(&action, label, "primary", &[("do", verb), ("reviewed", &reviewed.digest)]))
            }
            @if !is_submitted {
                @let class = if decision.is_some() || reviewed.is_blocked { "" } else { "primary" };
                (context.button(&action, "Submit for approval", class, &[("do", "submit")]))
            }
        }
        @if is_submitted && is_publisher {
            form.with-button.narrow method="post" action=(action) {
                (context.form_fields())
                (form.field("reason", "Reason for rejecting").required().text())
                button.danger name="do" value="reject" { "Reject" }
            }
        }
    }
}

/// Performs the action of the pressed button. Returns `None` if the review should be shown.
pub(super) async fn handle_action(
    wizard: &Wizard<'_>,
    form: &Form,
    reviewed: &Reviewed,
) -> Result<Option<HttpResponse>, ApiError> {
    let context = wizard.context;
    let draft = drafts::api_path(&wizard.id);
    let (next, notice) = match form.text("do") {
        "launch" | "approve" if reviewed.is_blocked => {
            form.fail("", "Nothing was launched: the launch check has found a fault.");
            return Ok(None);
        }
        "launch" | "approve" if form.text("reviewed") != reviewed.digest => {
            form.fail(
                "",
                "Nothing was launched: the campaign has changed since you reviewed it. Review it again.",
            );
            return Ok(None);
        }
        "launch" => {
            approve(wizard, reviewed).await?;
            return launch(wizard).await.map(Some);
        }
        "approve" => {
            approve(wizard, reviewed).await?;
            (drafts::step_path(&wizard.id, REVIEW), "Your approval is recorded.")
        }
        "submit" => {
            wizard.save().await?;
            context.api.send(Method::POST, &format!("{draft}/submit"), &()).await?;
            (LIST.to_owned(), "The campaign is submitted. A publisher finds it under Drafts.")
        }
        "reject" => {
            let body = RefusalBody { reason: form.text("reason").into() };
            context.api.send(Method::POST, &format!("{draft}/reject"), &body).await?;
            (LIST.to_owned(), "The campaign is sent back to its author.")
        }
        _ => return Ok(None),
    };
    Ok(Some(context.redirect_with_notice(&next, notice)))
}

/// Publishes the campaign's message, starts or changes its run, and removes its drafts.
pub(super) async fn launch(wizard: &Wizard<'_>) -> Result<HttpResponse, ApiError> {
    let context = wizard.context;
    let plan = &wizard.plan;
    if let Some(message) = wizard.unpublished_message() {
        let query = PublishQuery { version: Some(message.version.clone()), ..PublishQuery::default() };
        let publish = with_query(&format!("{}/publish", composer::api_path(&wizard.id)), &query);
        context.api.send(Method::POST, &publish, &()).await?;
    }
    let replace = plan.is_change && !wizard.has_started();
    let query = CampaignQuery { create_only: !plan.is_change, replace, ..CampaignQuery::default() };
    context.api.send(Method::POST, &with_query("/v1/campaigns", &query), &plan.body).await?;
    let notice = match drafts::delete(context, &wizard.id).await {
        Err(_) => "The campaign is launched, but its draft could not be removed. Discard it in the list.",
        Ok(()) if wizard.has_started() => "The changes are in effect.",
        Ok(()) if plan.body.start.is_some() => "The campaign is scheduled.",
        Ok(()) => "The campaign is launched.",
    };
    Ok(context.redirect_with_notice(&path(&plan.body.run), notice))
}

/// Gives the approvals that the user can give.
async fn approve(wizard: &Wizard<'_>, reviewed: &Reviewed) -> Result<(), ApiError> {
    let api = &wizard.context.api;
    if let Some(message) = wizard.unpublished_message().filter(|_| Approvals::for_message(wizard).can_give) {
        api.send(Method::POST, &format!("/v1/playbooks/{}/approve", message.version), &()).await?;
    }
    if Approvals::for_campaign(wizard).can_give {
        let query = ApprovalQuery { version: Some(reviewed.version.clone()) };
        api.send(
            Method::POST,
            &with_query(&format!("{}/approve", drafts::api_path(&wizard.id)), &query),
            &(),
        )
        .await?;
    }
    Ok(())
}
