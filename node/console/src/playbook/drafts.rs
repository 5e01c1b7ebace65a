//! A draft's page, where it is reviewed, submitted, approved, published, scheduled or discarded.

use super::launch_check::{self, Checked};
use super::{conflicts, impact, review, working_draft};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, pluralize};
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::PageContext;
use crate::results::what_if;
use crate::ui::{self, Confirm, Header, Tone};
use crate::used_by;
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::draft::{DraftAnswer, DraftState, DraftsAnswer, PublishQuery};
use node_api::playbook::{ChangesAnswer, ReviewQuery};
use node_api::playbook_edit::{ItemChange, ItemEdit};
use node_api::proposal::RefusalBody;
use node_api::url::{encode, with_query};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;

pub(super) fn path(id: &str) -> String {
    format!("{CONSOLE_PREFIX}/drafts/id/{}", encode(id))
}

pub(super) fn api_path(id: &str, rest: &str) -> String {
    format!("/v1/drafts/{}{rest}", encode(id))
}

pub(super) async fn load(context: &PageContext) -> Result<Vec<DraftAnswer>, ApiError> {
    Ok(context.api.get::<DraftsAnswer>("/v1/drafts").await?.drafts)
}

pub(super) fn status(draft: &DraftAnswer) -> (&'static str, Tone) {
    match draft.state {
        _ if !draft.conflicts.is_empty() => ("Conflict", Tone::Warn),
        _ if draft.error.is_some() => ("Failed", Tone::Bad),
        DraftState::Open => ("In progress", Tone::Neutral),
        DraftState::Submitted if draft.approvals_missing == 0 && !draft.approved_by.is_empty() => {
            ("Approved", Tone::Good)
        }
        DraftState::Submitted => ("Waiting for approval", Tone::Info),
        DraftState::Rejected => ("Rejected", Tone::Bad),
        DraftState::Scheduled => ("Scheduled", Tone::Info),
        DraftState::Published => ("Published", Tone::Good),
    }
}

/// `GET /console/drafts/id/{id}`
pub(super) async fn show(context: PageContext, id: web::Path<String>) -> Result<HttpResponse, ApiError> {
    Box::pin(page(&context, &id, &Form::default())).await
}

/// `POST /console/drafts/id/{id}`
pub(super) async fn handle_action(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let draft_path = path(&id);
    let list = MenuItem::Drafts.path();
    let action = form.text("do");
    let version = encode(form.text("version"));
    let section = form.text("section");
    let item = form.text("item");

    let review = |verb: &str| {
        let query = ReviewQuery { draft: Some(id.to_string()) };
        (Method::POST, with_query(&format!("/v1/playbooks/{version}/{verb}"), &query))
    };
    let mut calls = Vec::new();
    if form.has("approve") {
        calls.push(review("approve"));
    }
    let publish = |publish_at: Option<&str>| {
        let query = PublishQuery {
            at: publish_at.map(str::to_owned),
            version: Some(form.text("version").to_owned()),
            accept_breaks: form.has(review::ACCEPT_BREAKS),
        };
        (Method::POST, with_query(&api_path(&id, "/publish"), &query))
    };
    let (call, message) = match action {
        "continue" => {
            let editor = editor_path(section, item).unwrap_or_else(|| MenuItem::Offers.path());
            return Ok(working_draft::set(&context, &id, redirect_to(&editor)));
        }
        what_if::ACTION => {
            let draft: DraftAnswer = context.api.get(&api_path(&id, "")).await?;
            let started = what_if::start(&context, draft.edits).await?;
            return Ok(redirect_to(&format!("{draft_path}?what_if={}#what-if", encode(&started))));
        }
        "leave" => return Ok(working_draft::set(&context, "", redirect_to(&draft_path))),
        "discard" if !form.is_confirmed() => {
            let body = html! { p { "Its changes are lost. Nothing that is published is affected." } };
            let step = Confirm::danger("Discard this draft?", body, "Discard", &draft_path);
            return Ok(context.confirm(&form, MenuItem::Drafts, &step));
        }
        "discard" => (Some((Method::DELETE, api_path(&id, ""))), "The draft was discarded."),
        "remove" => {
            let item = api_path(&id, &format!("/items/{}/{}", encode(section), encode(item)));
            (Some((Method::DELETE, item)), "The change was removed from the draft.")
        }
        "submit" => (Some((Method::POST, api_path(&id, "/submit"))), "Submitted for review."),
        "publish" => (Some(publish(None)), "The draft was published."),
        "schedule" => {
            let publish_at =
                playbook::Timestamp::parse_in(form.required("at"), context.formatter.now().time_zone());
            let now_ms = context.formatter.now().timestamp().as_millisecond();
            if publish_at.is_some_and(|publish_at| publish_at.ms() <= now_ms) {
                form.fail("at", "Choose a time in the future.");
            }
            (Some(publish(Some(form.text("at")))), "The draft is scheduled.")
        }
        "unschedule" => (
            Some((Method::DELETE, format!("/v1/playbooks/scheduled/{version}"))),
            "The schedule was cancelled.",
        ),
        "reject" => (Some(review("reject")), "Rejected."),
        "approve" => (None, "Approved."),
        conflicts::ACTION => {
            conflicts::resolve(&context, &id, &form).await?;
            (None, "The conflicts are resolved. Review the draft again before it is published.")
        }
        _ => return Ok(redirect_to(&draft_path)),
    };
    calls.extend(call);

    if matches!(action, "publish" | "schedule")
        && let Ok(draft) = context.api.get::<DraftAnswer>(&api_path(&id, "")).await
        && launch_check::blocks(&context, &draft.edits).await
    {
        form.fail("", format!("{}.", capitalize(launch_check::BLOCKED)));
    }

    let reason = (action == "reject").then(|| RefusalBody { reason: form.required("reason").into() });
    for (method, call) in calls {
        if !form.is_valid() {
            break;
        }
        match context.api.send(method, &call, &reason).await {
            Err(error) if error.problem.code == "unknown_draft" => {
                return Ok(context
                    .redirect_with_notice(&list, "This draft has already been published or discarded."));
            }
            Err(error) if error.status.is_client_error() && !error.is_forbidden() => {
                form.add_api_error(&error, &[("reason", "reason")]);
            }
            result => result?,
        }
    }

    if !form.is_valid() {
        return Box::pin(page(&context, &id, &form)).await;
    }
    let next_page = if matches!(action, "publish" | "discard") { &list } else { &draft_path };
    Ok(context.redirect_with_notice(next_page, message))
}

fn editor_path(section: &str, id: &str) -> Option<String> {
    match section {
        "offers" | "journeys" | "audiences" => {
            Some(format!("{CONSOLE_PREFIX}/{section}/id/{}/edit", encode(id)))
        }
        "caps" | "holdouts" | "calendar" | "experiments" | "tags" | "events" | "outcomes" | "partners"
        | "layouts" | "orders" | "pauses" | "call_reasons" => {
            Some(format!("{CONSOLE_PREFIX}/settings/edit/{section}/{}", encode(id)))
        }
        _ => None,
    }
}

async fn page(context: &PageContext, id: &str, form: &Form) -> Result<HttpResponse, ApiError> {
    let draft: DraftAnswer = context.api.get(&api_path(id, "")).await?;
    let changes = format!("/v1/playbooks/{}/changes?from={}", draft.version, draft.began_from);
    let ChangesAnswer { items, patch, .. } = context.api.get(&changes).await?;
    // Against a newer active version, the sample would count other people's changes as undone.
    let is_current = super::change::active_id(context) == draft.began_from;
    let impact_card = if is_current && items.iter().any(ItemChange::has_impact) {
        impact::of_version(context, &draft.version).await
    } else {
        html! {}
    };
    let to_check = if draft.conflicts.is_empty() { &draft.edits[..] } else { &[] };
    let launch = Checked::run(context, to_check).await;
    let may_edit =
        context.may(Right::Draft) && (draft.state != DraftState::Scheduled || draft.error.is_some());
    let conflicts = if may_edit {
        conflicts::card(context, &draft, form).await?
    } else {
        html! {}
    };
    let button =
        |label: &str, class: &str, action: &str| context.button(&path(id), label, class, &[("do", action)]);
    let actions = html! {
        @if may_edit {
            (button("Discard", "danger", "discard"))
            (button("Add changes", "", "continue"))
            @if draft.state != DraftState::Submitted {
                (button("Submit for review", if context.may(Right::Publish) { "" } else { "primary" }, "submit"))
            }
        }
    };
    let description = html! {
        (pluralize(draft.edits.len() as u64, "change")) ", updated " (context.formatter.timestamp(draft.updated_at))
        @if !draft.authors.is_empty() { " by " bdi { (draft.authors.join(", ")) } }
        @if !draft.approved_by.is_empty() { ", approved by " bdi { (draft.approved_by.join(", ")) } }
    };
    let (label, tone) = status(&draft);
    let header = Header::new(&draft.name).back_to(MenuItem::Drafts).badge(ui::badge(label, tone));
    let body = html! {
        (header.description(description).actions(actions))
        (form.errors())
        (notices(context, &draft))
        (conflicts)
        (used_by::breakage_warnings(&draft.breaks))
        (review::warnings(context, &items, ""))
        (launch.render(context))
        div.columns {
            div {
                @if items.is_empty() { (ui::card("", ui::empty("No differences", "The playbook already has these changes.", ""))) }
                (review::changes(context, &items))
                (impact_card)
                (review::patch(patch.as_deref().unwrap_or_default()))
            }
            div {
                (ui::card("In this draft", html! {
                    ul.plain { @for edit in &draft.edits { (entry(context, &draft, edit, may_edit)) } }
                }))
                @if context.may(Right::Publish) { (ui::card("Decision", decision(context, &draft, form, &items, &launch))) }
            }
        }
        @if context.may(Right::Draft) && draft.conflicts.is_empty() {
            @let started = context.query().optional::<String>("what_if");
            (what_if::section(&items, started.as_deref(), &button(what_if::BUTTON, "", what_if::ACTION)))
        }
    };
    Ok(context.form_page(&draft.name, MenuItem::Drafts, &body, form))
}

fn notices(context: &PageContext, draft: &DraftAnswer) -> Html {
    html! {
        @if !draft.conflicts.is_empty() {
            (ui::notice(Tone::Warn, html! {
                strong { "This draft can't be published. " }
                "Something that has been published since has changed the same fields of the items marked “Conflict”."
            }))
        }
        @if let Some(rejection) = &draft.rejection {
            (ui::notice(Tone::Bad, html! { "Rejected by " bdi { (rejection.who) } ": " bdi { (rejection.reason) } }))
        }
        @if let Some(error) = &draft.error {
            (ui::notice(Tone::Bad, html! { "It was not published at " (context.formatter.timestamp(draft.scheduled_at)) ": " (error) }))
        } @else if let Some(publish_at) = draft.scheduled_at {
            (ui::notice(Tone::Info, html! {
                "It will be published " (context.formatter.relative_time(publish_at)) " (" (context.formatter.timestamp(publish_at)) ")"
                @if draft.approvals_missing > 0 { ", if it is approved by then" } "."
            }))
        }
    }
}

fn entry(context: &PageContext, draft: &DraftAnswer, edit: &ItemEdit, may_edit: bool) -> Html {
    let ItemEdit { section, id, item, .. } = edit;
    let button = |label: &str, action: &str| {
        context.button(
            &path(&draft.id),
            label,
            "small",
            &[("do", action), ("section", section), ("item", id)],
        )
    };
    let is_conflict = draft.conflicts.contains(&edit.item_path());
    html! {
        li.row {
            div {
                bdi { (item.as_ref().and_then(|item| item["title"].as_str()).unwrap_or(id)) } " "
                @if is_conflict { (ui::badge("Conflict", Tone::Warn)) }
                div.note { (capitalize(&review::noun(section))) }
            }
            @if may_edit {
                div.actions {
                    @if item.is_some() && !is_conflict && editor_path(section, id).is_some() { (button("Edit", "continue")) }
                    @if draft.edits.len() > 1 { (button("Remove", "remove")) }
                }
            }
        }
    }
}

fn decision(
    context: &PageContext,
    draft: &DraftAnswer,
    form: &Form,
    items: &[ItemChange],
    launch: &Checked,
) -> Html {
    let has_agreed =
        draft.authors.iter().chain(&draft.approved_by).any(|name| **name == *context.caller.name());
    let approves = draft.approvals_missing > 0 && !has_agreed;
    let is_last = draft.approvals_missing <= usize::from(approves);
    let is_scheduled = draft.state == DraftState::Scheduled;
    let fields = html! { (context.form_fields()) input type="hidden" name="version" value=(draft.version); };
    let zone = format!("Time zone: {}.", context.formatter.now().time_zone().iana_name().unwrap_or("UTC"));
    html! {
        @if launch.is_blocked() { p.bad { (capitalize(launch_check::BLOCKED)) "." } }
        @else if draft.conflicts.is_empty() {
            form method="post" action=(path(&draft.id)) {
                (fields) (review::acknowledgement(items, &draft.breaks))
                @if approves { input type="hidden" name="approve" value="true"; }
                @if !is_last && !approves { p { "Somebody else has to approve it." } }
                @if is_last && !is_scheduled {
                    // The Enter key in the time field must not publish at once.
                    button hidden name="do" value="schedule" { "Set time" }
                    p { button.primary name="do" value="publish" { (if approves { "Approve and publish" } else { "Publish" }) } }
                    (form.field("at", "Or publish at").hint(&zone).input("datetime-local"))
                    p { button name="do" value="schedule" { (if approves { "Approve and schedule" } else { "Schedule" }) } }
                } @else if approves { p { button.primary name="do" value="approve" { "Approve" } } }
            }
        }
        @if is_scheduled {
            form method="post" action=(path(&draft.id)) { (fields) p { button name="do" value="unschedule" { "Cancel schedule" } } }
        } @else if draft.state == DraftState::Submitted {
            hr;
            form method="post" action=(path(&draft.id)) {
                (fields) (form.field("reason", "Reason for rejecting").required().text())
                button.danger name="do" value="reject" { "Reject" }
            }
        } @else if !draft.conflicts.is_empty() { p.quiet { "Resolve the conflicts first." } }
    }
}
