//! The one way in which a page changes the playbook: it describes the change as edits, and this module reviews it,
//! saves it to a draft or publishes it.
//!
//! The review page keeps no state. Its buttons post the page's own form again, with another value in the field `do`.

use super::{drafts, impact, review, versions, working_draft};
use crate::api_client::ApiRefusal;
use crate::form::Form;
use crate::formatting::capitalize;
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::Visit;
use crate::ui::{self, Header, Tone};
use crate::used_by;
use actix_web::HttpResponse;
use actix_web::http::Method;
use maud::{Markup, html};
use node_api::draft::{DraftAnswer, DraftEdit, DraftState};
use node_api::playbook::MistakeAnswer;
use node_api::playbook_edit::{
    CheckQuery, EditAnswer, ItemAnswer, ItemEdit, PlaybookEdit, SUMMARY_BYTES_MAX,
};
use node_api::url::{encode, with_query};
use node_playbooks::catalogue_versions::authored_id;
use node_web::access::rights::Right;
use node_web::access::token::new_secret;
use node_web::error::Problem;
use node_web::request::percent_decoded;
use serde_json::Value as Json;

/// The field with the version that a form was filled in for.
const BASE: &str = "began_from";

/// What a page wants to change.
pub(crate) struct Change {
    /// For the review and the list of versions: `Create offer Weekend 10 GB`.
    pub(crate) summary: String,
    pub(crate) edits: Vec<ItemEdit>,
    /// The page that follows publishing.
    pub(crate) done: String,
}

/// A change that its author has to correct.
pub(crate) struct Rejected(pub(super) ApiRefusal);

impl Rejected {
    pub(crate) fn refusal(&self) -> &ApiRefusal {
        &self.0
    }

    pub(crate) fn code(&self) -> &str {
        &self.0.answer.code
    }

    /// The first error at or below a path such as `audiences.young.match`.
    pub(crate) fn at(&self, path: &str) -> Option<String> {
        self.errors()
            .find(|error| error.path.as_deref().is_some_and(|own| is_within(own, path)))
            .map(describe)
    }

    /// Records each error at its field. Fields are named by their path in `item`, such as `offers.data-m`.
    pub(super) fn report(&self, form: &Form, item: &str) {
        for error in self.errors() {
            let path = error.path.as_deref().and_then(|path| path.strip_prefix(item)?.strip_prefix('.'));
            let mut fields = form.pairs().iter().map(|(name, _)| name.as_str());
            let field = path.and_then(|path| fields.find(|name| is_within(name, path)));
            form.fail(field.unwrap_or_default(), describe(error));
        }
        if form.is_valid() {
            form.add_api_error(self.refusal(), &[]);
        }
    }

    fn errors(&self) -> impl Iterator<Item = &MistakeAnswer> {
        self.0.answer.mistakes.iter().filter(|one| &*one.severity == "error")
    }
}

fn is_within(path: &str, outer: &str) -> bool {
    path.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

fn describe(diagnostic: &MistakeAnswer) -> String {
    format!("{}. {}", capitalize(&diagnostic.what), capitalize(&diagnostic.fix))
}

pub(super) fn active_id(visit: &Visit) -> String {
    visit
        .core
        .node
        .playbook()
        .map_or_else(|| "active".to_owned(), |active| authored_id(&active.playbook.id).to_owned())
}

fn base(visit: &Visit, form: Option<&Form>) -> String {
    form.map(|form| form.text(BASE))
        .filter(|id| !id.is_empty())
        .map_or_else(|| version_to_edit(visit), str::to_owned)
}

/// The version that a new form shows. A draft that is behind the active playbook has outdated copies of the items that it does not edit.
fn version_to_edit(visit: &Visit) -> String {
    let (active, copied) = (active_id(visit), visit.query().text("from").to_owned());
    let id = visit.request.match_info().get("id").and_then(percent_decoded).unwrap_or(copied);
    let section = visit.request.match_info().get("section").unwrap_or_default();
    let is_about_item = |edit: &ItemEdit| edit.id == id || edit.id == section;
    match working_draft::get(visit) {
        Some(draft) if draft.base == active || id.is_empty() || draft.edits.iter().any(is_about_item) => {
            draft.version.clone()
        }
        _ => active,
    }
}

/// Belongs into every form that changes the playbook, so that it can't overwrite what somebody else changes meanwhile.
pub(crate) fn base_field(visit: &Visit, form: Option<&Form>) -> Markup {
    html! { input type="hidden" name=(BASE) value=(base(visit, form)); }
}

/// An item as its file has it in the version that the form was filled in for.
pub(crate) async fn item(
    visit: &Visit,
    form: Option<&Form>,
    section: &str,
    id: &str,
) -> Result<Json, ApiRefusal> {
    let path = format!("/v1/playbooks/{}/items/{section}/{}", encode(&base(visit, form)), encode(id));
    Ok(visit.api.get::<ItemAnswer>(&path).await?.item)
}

/// Whether the form was sent for [`submit`], and not by one of the page's own buttons.
pub(crate) fn is_submitted(form: &Form) -> bool {
    matches!(form.text("do"), "review" | "publish" | "submit" | "draft" | "patch")
}

/// Reviews, submits or publishes a change, as the form's button says.
pub(crate) async fn submit(
    visit: &Visit,
    form: &Form,
    change: Change,
) -> Result<Result<HttpResponse, Rejected>, ApiRefusal> {
    let mut summary = change.summary.replace(char::is_control, " ");
    summary.truncate(summary.floor_char_boundary(SUMMARY_BYTES_MAX));
    match Box::pin(send(visit, form, Change { summary, ..change })).await {
        Err(why) if why.status.is_client_error() && !why.is_forbidden() => Ok(Err(Rejected(why))),
        sent => sent.map(Ok),
    }
}

async fn send(visit: &Visit, form: &Form, change: Change) -> Result<HttpResponse, ApiRefusal> {
    let (action, Change { summary, edits, done }) = (form.text("do"), change);
    let began_from = Some(base(visit, Some(form)));
    if matches!(action, "draft" | "submit") {
        // A new draft takes the form's key as its id, so that a second click creates no second one.
        let named = [form.text("draft_id"), form.idempotency_key()].into_iter().find(|id| !id.is_empty());
        let id =
            named.map_or_else(new_secret, |id| Ok(id.to_owned())).map_err(|why| ApiRefusal::ours(&why))?;
        let name = if form.has("draft_name") { form.text("draft_name").to_owned() } else { summary };
        let edit = DraftEdit { name: (!form.has("draft_id")).then_some(name), edits, began_from };
        visit.api.send(Method::POST, &drafts::api_path(&id, "/edits"), &edit).await?;
        if action == "draft" {
            return Ok(visit.done(&drafts::path(&id), "Saved. Nothing changes until the draft is published."));
        }
        visit.api.send(Method::POST, &drafts::api_path(&id, "/submit"), &()).await?;
        return Ok(
            visit.done(&drafts::path(&id), "Submitted for review. Nothing changes until it is published.")
        );
    }
    let edit =
        PlaybookEdit { edits, began_from, summary: Some(summary.clone()), activate: action == "publish" };
    if edit.activate {
        visit.api.send(Method::POST, "/v1/playbooks/edits", &edit).await?;
        return Ok(visit.done(&done, &format!("Published: {summary}")));
    }
    let query = CheckQuery { draft: working_draft::get(visit).map(|draft| draft.id.clone()) };
    let mut answer: EditAnswer =
        visit.api.post(&with_query("/v1/playbooks/edits/check", &query), &edit).await?;
    answer.items.retain(|item| working_draft::touches(&edit.edits, &item.section, &item.id));
    if action == "patch" {
        return Ok(versions::file("playbook-change", &answer.patch));
    }
    if answer.items.is_empty() {
        return Err(Problem::bad_request("bad_request", "nothing has been changed yet").into());
    }
    // The review does not show another draft's version of an item.
    let mut open = drafts::load(visit).await?;
    open.retain(|draft| {
        let overlaps =
            draft.edits.iter().any(|own| working_draft::touches(&edit.edits, &own.section, &own.id));
        draft.state != DraftState::Scheduled && !overlaps
    });
    Ok(review_page(visit, form, &summary, &answer, &open))
}

/// The same for a button without a form to go back to.
pub(crate) async fn submit_or_fail(
    visit: &Visit,
    form: &Form,
    change: Change,
) -> Result<HttpResponse, ApiRefusal> {
    if form.text("do") == "edit" {
        return Ok(redirect_to(&change.done));
    }
    submit(visit, form, change).await?.map_err(|rejected| {
        let mut refusal = rejected.0.clone();
        if let Some(error) = rejected.errors().next() {
            refusal.answer.detail = describe(error);
        }
        refusal
    })
}

fn review_page(
    visit: &Visit,
    form: &Form,
    summary: &str,
    answer: &EditAnswer,
    open: &[DraftAnswer],
) -> HttpResponse {
    let choices = [("", "A new draft")].into_iter().chain(open.iter().map(|one| (&*one.id, &*one.name)));
    let may_publish = visit.may(Right::Publish) && answer.playbook.approvals_missing == 0;
    let advice = answer.playbook.warnings.iter().filter(|warning| warning.path.is_some());
    let advice = Vec::from_iter(advice.map(describe));
    let is_stale_text = |path: &String| !path.starts_with("value.") && !path.starts_with("texts.");
    let can_fix =
        form.has("price") && answer.items.iter().flat_map(|item| &item.old_price_in).any(is_stale_text);
    let body = html! {
        (Header::new("Review").about(html! { bdi { (summary) } ". Nothing has changed yet." }))
        form method="post" action=(visit.request.uri().path_and_query().map_or("", |own| own.as_str())) {
            (visit.form_fields())
            // The Enter key presses the first button, which must not publish.
            button hidden name="do" value="draft" { "Keep" }
            (form.hidden(&["do", "checked", "draft_id", "draft_name", BASE]))
            (base_field(visit, Some(form)))
            (used_by::breaks(&answer.playbook.breaks))
            (review::warnings(visit, &answer.items, html! {
                @if can_fix {
                    button.small name="do" value="placeholder" formnovalidate {
                        "Use the price placeholder in these texts"
                    }
                }
            }))
            @if !advice.is_empty() {
                (ui::notice(Tone::Info, html! {
                    strong { "Worth a look" } ul { @for one in &advice { li { (one) } } }
                }))
            }
            (review::changes(visit, &answer.items))
            @if let Some(found) = &answer.impact { (impact::section(visit, found)) }
            (review::patch(&answer.patch))
            (review::acknowledgement(&answer.items))
            @if answer.playbook.approvals_missing > 0 {
                p.quiet { "Somebody else has to approve this change before it is published." }
            }
            @let working = working_draft::get(visit);
            @if let Some(draft) = &working { input type="hidden" name="draft_id" value=(draft.id); } @else {
                (ui::card("", html! {
                    div.fields.draft-choice {
                        @if !open.is_empty() { (form.field("draft_id", "Save or submit in").select(choices)) }
                        (form.field("draft_name", "Draft name").placeholder(summary)
                            .hint("A draft collects changes, to publish them together or at a set time.").text())
                    }
                }))
            }
            div.actions {
                @if working.is_some() { button.primary name="do" value="draft" { "Save to draft" } } @else {
                    @if may_publish { button.primary name="do" value="publish" { "Publish" } }
                    button.primary[!may_publish] name="do" value="submit" { "Submit for review" }
                    button name="do" value="draft" { "Save as draft" }
                }
                button name="do" value="edit" formnovalidate { "Go back" }
                button.quiet name="do" value="patch" formnovalidate { "Download patch" }
            }
        }
    };
    let place = match visit.request.path().split('/').nth(2).unwrap_or_default() {
        "offers" => MenuItem::Offers,
        "journeys" => MenuItem::Journeys,
        "audiences" => MenuItem::Audiences,
        "experiments" => MenuItem::Experiments,
        "approvals" => MenuItem::Approvals,
        _ => MenuItem::Settings,
    };
    visit.page("Review", place, &body)
}
