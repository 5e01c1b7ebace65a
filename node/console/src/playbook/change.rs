//! The single path by which pages change the playbook. A page describes its change as edits, and this module reviews them, saves them to a
//! draft or publishes them.
//!
//! The review page keeps no state. Its buttons post the page's own form again, with another value in the field `do`.

use super::launch_check::{self, Checked};
use super::{advice, comparison, drafts, impact, review, working_draft};
use crate::api_client::ApiError;
use crate::form::{Form, describe_error};
use crate::formatting::capitalize;
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::PageContext;
use crate::results::what_if;
use crate::ui::{self, Header};
use crate::used_by;
use actix_web::HttpResponse;
use actix_web::http::Method;
use maud::{Html, html};
use node_api::draft::{DraftAnswer, DraftEdit, DraftState};
use node_api::playbook::{PlaybookAnswer, PlaybookFile, PlaybookFilesAnswer, PlaybookUpload};
use node_api::playbook_edit::{
    CheckQuery, EditAnswer, ItemAnswer, ItemEdit, PlaybookEdit, SUMMARY_BYTES_MAX,
};
use node_api::url::{encode, with_query};
use node_playbooks::PlaybookFiles;
use node_playbooks::versions::catalogue_versions::authored_id;
use node_web::access::rights::Right;
use node_web::access::token::new_secret;
use node_web::request::percent_decoded;
use serde_json::Value as Json;

/// The form field that holds the base version.
const BASE: &str = "began_from";

/// A change that a page requests.
pub(crate) struct Change {
    /// For the review and the list of versions: `Create offer Weekend 10 GB`.
    pub(crate) summary: String,
    pub(crate) edits: Vec<ItemEdit>,
    /// The page to redirect to after publishing.
    pub(crate) success_path: String,
}

/// A change that its author has to correct.
pub(crate) struct Rejected(pub(crate) ApiError);

impl Rejected {
    pub(crate) fn error(&self) -> &ApiError {
        &self.0
    }

    pub(crate) fn code(&self) -> &str {
        &self.0.problem.code
    }

    /// The first error at or below a path such as `audiences.young.match`.
    pub(crate) fn error_at(&self, path: &str) -> Option<String> {
        self.0
            .errors()
            .find(|error| error.path.as_deref().is_some_and(|error_path| is_within(error_path, path)))
            .map(describe_error)
    }

    /// Records each error at its field. Fields are named by their path in `item`, such as `offers.data-m`.
    pub(crate) fn report(&self, form: &Form, item: &str) {
        for error in self.0.errors() {
            let path = error.path.as_deref().and_then(|path| path.strip_prefix(item)?.strip_prefix('.'));
            let mut fields = form.pairs().iter().map(|(name, _)| name.as_str());
            let field = path.and_then(|path| fields.find(|name| is_within(name, path)));
            form.fail(field.unwrap_or_default(), describe_error(error));
        }
        if form.is_valid() {
            form.add_api_error(self.error(), &[]);
        }
    }
}

fn is_within(path: &str, outer: &str) -> bool {
    path.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

pub(super) fn active_id(context: &PageContext) -> String {
    context
        .core
        .node
        .playbook()
        .map_or_else(|| "active".to_owned(), |active| authored_id(&active.playbook.id).to_owned())
}

fn base(context: &PageContext, form: Option<&Form>) -> String {
    form.map(|form| form.text(BASE))
        .filter(|id| !id.is_empty())
        .map_or_else(|| version_to_edit(context), str::to_owned)
}

/// The version that a new form shows. A draft that is behind the active playbook has outdated copies of the items that it does not edit.
fn version_to_edit(context: &PageContext) -> String {
    let active = active_id(context);
    let copied = context.query().text("from").to_owned();
    let id = context.request.match_info().get("id").and_then(percent_decoded).unwrap_or(copied);
    let section = context.request.match_info().get("section").unwrap_or_default();
    let is_about_item = |edit: &ItemEdit| edit.id == id || edit.id == section;
    match working_draft::get(context) {
        Some(draft) if draft.base == active || id.is_empty() || draft.edits.iter().any(is_about_item) => {
            draft.version.clone()
        }
        _ => active,
    }
}

/// A hidden field with the base version. Every form that changes the playbook needs it, so that it can't overwrite concurrent changes.
pub(crate) fn base_field(context: &PageContext, form: Option<&Form>) -> Html {
    html! { input type="hidden" name=(BASE) value=(base(context, form)); }
}

/// Loads an item's source from the form's base version.
pub(crate) async fn item(
    context: &PageContext,
    form: Option<&Form>,
    section: &str,
    id: &str,
) -> Result<Json, ApiError> {
    let path = format!("/v1/playbooks/{}/items/{section}/{}", encode(&base(context, form)), encode(id));
    Ok(context.api.get::<ItemAnswer>(&path).await?.item)
}

/// Loads the files of the form's base version.
pub(super) async fn files(context: &PageContext, form: &Form) -> Result<PlaybookFiles, ApiError> {
    files_of(context, &base(context, Some(form))).await
}

pub(super) async fn files_of(context: &PageContext, version: &str) -> Result<PlaybookFiles, ApiError> {
    let path = format!("/v1/playbooks/{}/files", encode(version));
    let response: PlaybookFilesAnswer = context.api.get(&path).await?;
    Ok(response.files.into_iter().map(|file| (file.name, file.text)).collect())
}

/// Stores files that differ from version `base` in more items than a named draft holds, and opens their review.
pub(super) async fn save_version(
    context: &PageContext,
    base: String,
    files: PlaybookFiles,
    summary: &str,
) -> Result<HttpResponse, ApiError> {
    let upload = PlaybookUpload {
        files: files.into_iter().map(|(name, text)| PlaybookFile { name, text }).collect(),
        began_from: Some(base),
        summary: Some(clean_summary(summary)),
        ..PlaybookUpload::default()
    };
    let stored: PlaybookAnswer = context.api.post("/v1/playbooks", &upload).await?;
    Ok(context.redirect_with_notice(
        &format!("/console/approvals/id/{}", stored.id),
        "Saved. Nothing changes until it is published.",
    ))
}

/// Whether the form was sent for [`submit`], and not by one of the page's own buttons.
pub(crate) fn is_submitted(form: &Form) -> bool {
    matches!(form.text("do"), "review" | "publish" | "submit" | "draft" | "patch" | what_if::ACTION)
}

/// Reviews, submits or publishes a change, depending on the pressed button.
pub(crate) async fn submit(
    context: &PageContext,
    form: &Form,
    change: Change,
) -> Result<Result<HttpResponse, Rejected>, ApiError> {
    let summary = clean_summary(&change.summary);
    match Box::pin(send(context, form, Change { summary, ..change })).await {
        Err(error) if error.status.is_client_error() && !error.is_forbidden() => Ok(Err(Rejected(error))),
        result => result.map(Ok),
    }
}

/// A summary or a draft's name, within the API's limits.
pub(super) fn clean_summary(text: &str) -> String {
    let mut summary = text.replace(char::is_control, " ");
    summary.truncate(summary.floor_char_boundary(SUMMARY_BYTES_MAX));
    summary
}

/// A new draft takes the form's idempotency key as its id, so that a double click creates only one draft.
pub(super) fn new_draft_id(form: &Form) -> Result<String, ApiError> {
    match form.idempotency_key() {
        "" => new_secret().map_err(|error| ApiError::internal(&error)),
        key => Ok(key.to_owned()),
    }
}

async fn send(context: &PageContext, form: &Form, change: Change) -> Result<HttpResponse, ApiError> {
    let action = form.text("do");
    let Change { summary, edits, success_path } = change;
    let base_id = Some(base(context, Some(form)));
    if matches!(action, "draft" | "submit") {
        let id = if form.has("draft_id") { form.text("draft_id").to_owned() } else { new_draft_id(form)? };
        let name = form.optional("draft_name").unwrap_or(summary);
        let edit = DraftEdit { name: (!form.has("draft_id")).then_some(name), edits, began_from: base_id };
        let is_submitted = |draft: &DraftAnswer| draft.id == id && draft.state == DraftState::Submitted;
        let was_submitted = form.has("draft_id") && drafts::load(context).await?.iter().any(is_submitted);
        let saved: DraftAnswer = context.api.post(&drafts::api_path(&id, "/edits"), &edit).await?;
        if action == "draft" {
            let notice = if was_submitted && !is_submitted(&saved) {
                "Saved. This took the draft out of review and voided its approvals, so submit it again."
            } else {
                "Saved. Nothing changes until the draft is published."
            };
            return Ok(context.redirect_with_notice(&drafts::path(&id), notice));
        }
        context.api.send(Method::POST, &drafts::api_path(&id, "/submit"), &()).await?;
        return Ok(context.redirect_with_notice(
            &drafts::path(&id),
            "Submitted for review. Nothing changes until it is published.",
        ));
    }

    let edit = PlaybookEdit {
        edits,
        began_from: base_id,
        summary: Some(summary.clone()),
        activate: action == "publish",
        accept_breaks: form.has(review::ACCEPT_BREAKS),
    };
    if edit.activate {
        if launch_check::blocks(context, &edit.edits).await {
            return Err(ApiError::bad_request(launch_check::BLOCKED));
        }
        context.api.send(Method::POST, "/v1/playbooks/edits", &edit).await?;
        return Ok(context.redirect_with_notice(&success_path, &format!("Published: {summary}")));
    }
    let query = CheckQuery { draft: working_draft::get(context).map(|draft| draft.id.clone()) };
    let mut checked: EditAnswer =
        context.api.post(&with_query("/v1/playbooks/edits/check", &query), &edit).await?;
    checked.items.retain(|item| working_draft::touches(&edit.edits, &item.section, &item.id));
    if action == "patch" {
        return Ok(comparison::patch_response("playbook-change", &checked.patch));
    }
    if checked.items.is_empty() {
        return Err(ApiError::bad_request("nothing has been changed yet"));
    }
    // The review does not show another draft's version of an item.
    let mut open_drafts = drafts::load(context).await?;
    open_drafts.retain(|draft| {
        let overlaps = draft
            .edits
            .iter()
            .any(|draft_edit| working_draft::touches(&edit.edits, &draft_edit.section, &draft_edit.id));
        draft.state != DraftState::Scheduled && !overlaps
    });

    let edits = working_draft::with_edits(context, &edit.edits);
    let launch = Checked::run(context, &edits).await;
    let what_if = if action == what_if::ACTION { Some(what_if::start(context, edits).await?) } else { None };
    Ok(review_page(context, form, &summary, &checked, &launch, what_if.as_deref(), &open_drafts))
}

/// Like [`submit`], but turns a rejection into an error page. For buttons without a form to return to.
pub(crate) async fn submit_or_fail(
    context: &PageContext,
    form: &Form,
    change: Change,
) -> Result<HttpResponse, ApiError> {
    if form.text("do") == "edit" {
        return Ok(redirect_to(&change.success_path));
    }
    submit(context, form, change).await?.map_err(|rejected| {
        let mut api_error = rejected.0.clone();
        if let Some(error) = rejected.0.errors().next() {
            api_error.problem.detail = describe_error(error);
        }
        api_error
    })
}

fn review_page(
    context: &PageContext,
    form: &Form,
    summary: &str,
    checked: &EditAnswer,
    launch: &Checked,
    what_if: Option<&str>,
    open_drafts: &[DraftAnswer],
) -> HttpResponse {
    let choices =
        [("", "A new draft")].into_iter().chain(open_drafts.iter().map(|draft| (&*draft.id, &*draft.name)));
    let may_publish = context.may(Right::Publish) && checked.playbook.approvals_missing == 0;
    let is_stale_text = |path: &String| !path.starts_with("value.") && !path.starts_with("texts.");
    let can_fix =
        form.has("price") && checked.items.iter().flat_map(|item| &item.old_price_in).any(is_stale_text);
    let body = html! {
        (Header::new("Review").description(html! { bdi { (summary) } ". Nothing has changed yet." }))
        form method="post" action=(context.request.uri().path_and_query().map_or("", |target| target.as_str())) {
            (context.form_fields())
            // The Enter key presses the first button, which must not publish.
            button hidden name="do" value="draft" { "Keep" }
            (form.hidden(&["do", "checked", review::ACCEPT_BREAKS, "draft_id", "draft_name", BASE]))
            (base_field(context, Some(form)))
            (used_by::breakage_warnings(&checked.playbook.breaks))
            (review::warnings(context, &checked.items, html! {
                @if can_fix {
                    button.small name="do" value="placeholder" formnovalidate {
                        "Use the price placeholder in these texts"
                    }
                }
            }))
            (launch.render(context))
            (advice::warnings(&checked.playbook.warnings, &checked.items))
            (review::changes(context, &checked.items))
            @if let Some(estimate) = &checked.impact { (impact::section(context, estimate)) }
            (what_if::section(&checked.items, what_if, &html! {
                // The focus scrolls the page that follows to the results.
                button name="do" value=(what_if::ACTION) formnovalidate autofocus[what_if.is_some()] { (what_if::BUTTON) }
            }))
            (review::patch(&checked.patch))
            (review::acknowledgement(&checked.items, &checked.playbook.breaks))
            @if launch.is_blocked() { p.bad { (capitalize(launch_check::BLOCKED)) "." } }
            @else if checked.playbook.approvals_missing > 0 {
                p.quiet { "Somebody else has to approve this change before it is published." }
            }
            @let working = working_draft::get(context);
            @if let Some(draft) = &working { input type="hidden" name="draft_id" value=(draft.id); } @else {
                (ui::card("", html! {
                    div.fields.draft-choice {
                        @if !open_drafts.is_empty() { (form.field("draft_id", "Save or submit in").select(choices)) }
                        (form.field("draft_name", "Draft name").placeholder(summary)
                            .hint("A draft collects changes, to publish them together or at a set time.").text())
                    }
                }))
            }
            div.actions {
                @if working.is_some() { button.primary name="do" value="draft" { "Save to draft" } } @else {
                    @if !launch.is_blocked() {
                        @if may_publish { button.primary name="do" value="publish" { "Publish" } }
                        button.primary[!may_publish] name="do" value="submit" { "Submit for review" }
                    }
                    button name="do" value="draft" { "Save as draft" }
                }
                button name="do" value="edit" formnovalidate { "Go back" }
                (ui::menu("More", html! { button name="do" value="patch" formnovalidate { "Download patch" } }))
            }
        }
    };
    let menu_item = match context.request.path().split('/').nth(2).unwrap_or_default() {
        "offers" => MenuItem::Offers,
        "journeys" => MenuItem::Journeys,
        "audiences" => MenuItem::Audiences,
        "experiments" => MenuItem::Experiments,
        "approvals" => MenuItem::Drafts,
        _ => MenuItem::Settings,
    };
    context.page("Review", menu_item, &body)
}
