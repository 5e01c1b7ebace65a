//! Changing what the playbook says, in a form that writes the author's own files.
//!
//! A change is checked, handed in as a draft, or put in force by whoever may. For files that are kept elsewhere, it is shown as a patch.

use super::leaves::{Leaf, LeafKind, leaves, write};
use super::offers::language_name;
use super::{impact, version};
use crate::formatting::{channel, plain, sentence};
use crate::layout::{Place, lead_to};
use crate::own_api::ApiRefusal;
use crate::visit::{Form, Visit};
use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use futures_util::future::join;
use maud::{Markup, html};
use node_api::impact::ImpactAnswer;
use node_api::playbook::{
    MistakeAnswer, PlaybookAnswer, PlaybookFile, PlaybookFilesAnswer, PlaybookUpload, UploadQuery,
};
use node_api::url::{encode, with_query};
use node_playbooks::patch::patch;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::PAGES;

/// Lists whose items can be changed here, each with what people call one.
const LISTS: [(&str, &str); 6] = [
    ("offers", "Offer"),
    ("caps", "Limit"),
    ("calendar", "Campaign"),
    ("holdouts", "Control group"),
    ("experiments", "Experiment"),
    ("journeys", "Journey"),
];
/// Texts longer than this are given more than a line.
const LINE_LETTERS: usize = 50;

/// The file that holds an item, among those of a playbook.
struct Found {
    playbook: String,
    files: Vec<(String, String)>,
    at: usize,
    leaves: Vec<Leaf>,
}

/// How the form is answered.
enum Answer {
    /// With the form, and what became of it.
    Told(Outcome),
    /// With another page, or a file.
    Other(HttpResponse),
}

/// What became of a change.
enum Outcome {
    /// It is valid; `warnings` say what may not be meant.
    Checked { warnings: Vec<MistakeAnswer>, patch: String, impact: Result<ImpactAnswer, ApiRefusal> },
    /// It is not.
    Wrong { what: String, mistakes: Vec<MistakeAnswer> },
}

/// The way to the form, where there is one.
pub(super) fn link(visit: &Visit, list: &str, id: &str) -> Markup {
    html! { @if visit.may(Right::Draft) { a.button href={ (PAGES) "/playbook/edit/" (list) "/" (encode(id)) } { "Change it" } } }
}

async fn find(visit: &Visit, playbook: &str, list_name: &str, id: &str) -> Result<Found, ApiRefusal> {
    let answer: PlaybookFilesAnswer =
        visit.api.get(&format!("/v1/playbooks/{}/files", encode(playbook))).await?;
    let files: Vec<(String, String)> = answer.files.into_iter().map(|file| (file.name, file.text)).collect();
    let found = files.iter().enumerate().find_map(|(at, (_, file))| Some((at, leaves(file, list_name, id)?)));
    let Some((at, leaves)) = found else {
        let detail = "none of the playbook's files has this under its own id; change it where it is written";
        return Err(Problem::missing("not_found", detail).into());
    };
    Ok(Found { playbook: playbook.to_owned(), files, at, leaves })
}

fn list_label(list_name: &str) -> Result<&'static str, ApiRefusal> {
    let found = LISTS.iter().find(|(name, _)| *name == list_name).map(|(_, label)| *label);
    found.ok_or_else(|| {
        Problem::missing("not_found", "this part of the playbook can't be changed here").into()
    })
}

/// `GET /console/playbook/edit/{list}/{id}`
pub(super) async fn show(
    visit: Visit,
    path: web::Path<(String, String)>,
) -> Result<HttpResponse, ApiRefusal> {
    let (list_name, id) = path.into_inner();
    let label = list_label(&list_name)?;
    let active = visit.teller.playbook().map(|playbook| playbook.id.to_string()).unwrap_or_default();
    let found = find(&visit, &active, &list_name, &id).await?;
    Ok(visit.page(label, Place::Playbook, &page(&visit, (label, &id), &found, None, None)))
}

/// `POST /console/playbook/edit/{list}/{id}`
pub(super) async fn change(
    visit: Visit,
    path: web::Path<(String, String)>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiRefusal> {
    let (list_name, id) = path.into_inner();
    let label = list_label(&list_name)?;
    let form = visit.read_form(payload).await?;
    let found = find(&visit, form.text("began_from"), &list_name, &id).await?;
    let outcome = match submit(&visit, &form, &found, (&list_name, &id)).await {
        Ok(Answer::Other(answer)) => return Ok(answer),
        Ok(Answer::Told(outcome)) => outcome,
        Err(why) if why.status.is_client_error() => {
            Outcome::Wrong { what: why.detail().to_owned(), mistakes: why.answer.mistakes }
        }
        Err(why) => return Err(why),
    };
    let status = if matches!(outcome, Outcome::Wrong { .. }) {
        StatusCode::UNPROCESSABLE_ENTITY
    } else {
        StatusCode::OK
    };
    let text = page(&visit, (label, &id), &found, Some(&form), Some(&outcome));
    let mut response = visit.page(label, Place::Playbook, &text);
    *response.status_mut() = status;
    Ok(response)
}

/// Checks, stores or activates the changed files, or gives the patch.
async fn submit(visit: &Visit, form: &Form, found: &Found, item: (&str, &str)) -> Result<Answer, ApiRefusal> {
    let changes: Vec<(String, String)> =
        found.leaves.iter().filter_map(|leaf| Some((leaf.path.clone(), form.written(&leaf.path)?))).collect();
    let (name, before) = &found.files[found.at];
    let after = write(before, item, &changes).map_err(|why| Problem::bad("bad_request", why))?;
    if after == *before {
        return Err(Problem::bad("bad_request", "nothing is changed yet").into());
    }
    let patch = || patch(&vec![(name.clone(), before.clone())], &vec![(name.clone(), after.clone())]);
    let mut files =
        Vec::from_iter(found.files.iter().cloned().map(|(name, text)| PlaybookFile { name, text }));
    files[found.at].text.clone_from(&after);
    let mut upload =
        PlaybookUpload { files, began_from: Some(found.playbook.clone()), ..PlaybookUpload::default() };
    match form.text("do") {
        "patch" => return Ok(Answer::Other(version::file("playbook-change", &patch()))),
        "draft" => {}
        "activate" => upload.activate = true,
        _ => {
            let dry_run = with_query("/v1/playbooks", &UploadQuery { dry_run: true, activate: false });
            let (checked, impact) = join(
                visit.api.post::<PlaybookAnswer>(&dry_run, &upload),
                impact::of(visit, upload.files.clone()),
            )
            .await;
            let warnings = checked?.warnings;
            return Ok(Answer::Told(Outcome::Checked { warnings, patch: patch(), impact }));
        }
    }
    let stored: PlaybookAnswer = visit.api.post("/v1/playbooks", &upload).await?;
    Ok(Answer::Other(lead_to(&match stored.active {
        true => format!("{PAGES}/playbook"),
        false => format!("{PAGES}/playbook/versions/{}", encode(&stored.id)),
    })))
}

fn page(
    visit: &Visit,
    (label, id): (&str, &str),
    found: &Found,
    form: Option<&Form>,
    outcome: Option<&Outcome>,
) -> Markup {
    let title = found
        .leaves
        .iter()
        .find(|leaf| leaf.path == "title")
        .map_or_else(|| plain(id), |leaf| leaf.value.clone());
    html! {
        p { a href={ (PAGES) "/playbook" } { "The playbook" } }
        h1 { span.quiet { (label) ": " } bdi { (title) } }
        @if let Some(outcome) = outcome { (told(visit, outcome)) }
        form.card method="post" action=(visit.request.path()) {
            (visit.form_fields())
            input type="hidden" name="began_from" value=(found.playbook);
            @let (seen, others): (Vec<&Leaf>, Vec<&Leaf>) = found.leaves.iter().partition(|leaf| is_seen(&leaf.path));
            (fields(found, form, &seen))
            @if seen.is_empty() { (fields(found, form, &others)) } @else {
                details { summary { "Rules, weights and everything else" } (fields(found, form, &others)) }
            }
            div.actions {
                button.main name="do" value="check" { "Check it" }
                button name="do" value="patch" { "Download as a patch" }
                button name="do" value="draft" { "Hand it in as a draft" }
                @if visit.may(Right::Publish) && !needs_approval(visit) { button name="do" value="activate" { "Put it in force" } }
            }
            @if needs_approval(visit) { p.quiet { "Somebody else has to approve it before it comes into force." } }
        }
        p.quiet { "It stands in " code { (found.files[found.at].0) } ". Comments and everything else there stay as they are." }
    }
}

fn needs_approval(visit: &Visit) -> bool {
    visit.teller.playbook().is_some_and(|playbook| playbook.approvals > 0)
}

/// Whether customers see it, or what it costs them.
fn is_seen(path: &str) -> bool {
    let own = path
        .split_once('.')
        .filter(|(list, _)| *list == "variants")
        .and_then(|(_, rest)| Some(rest.split_once('.')?.1));
    let part = own.unwrap_or(path).split('.').next().unwrap_or_default();
    matches!(part, "title" | "price" | "content" | "valid_from" | "valid_to")
}

fn fields(found: &Found, form: Option<&Form>, leaves: &[&Leaf]) -> Markup {
    html! {
        @for leaf in leaves {
            @let value = form.and_then(|form| form.written(&leaf.path)).unwrap_or_else(|| leaf.value.clone());
            label.leaf { span { (named(&leaf.path, &found.leaves)) } (field(leaf, &value)) }
        }
    }
}

fn field(leaf: &Leaf, value: &str) -> Markup {
    html! {
        @match leaf.kind {
            LeafKind::Truth => select name=(leaf.path) { option value="true" selected[value == "true"] { "yes" } option value="false" selected[value == "false"] { "no" } },
            LeafKind::Number => input name=(leaf.path) value=(value) inputmode="decimal" required;,
            LeafKind::Text if value.chars().count() > LINE_LETTERS => textarea name=(leaf.path) rows="3" dir="auto" { (value) },
            LeafKind::Text => input name=(leaf.path) value=(value) dir="auto";,
        }
    }
}

/// `content.sms.text` is `SMS: text`, and that of a variant has its language before.
fn named(path: &str, leaves: &[Leaf]) -> String {
    let variant = path
        .split_once('.')
        .filter(|(list, _)| *list == "variants")
        .and_then(|(_, rest)| rest.split_once('.'));
    if let Some((place, path)) = variant {
        let language = format!("variants.{place}.language");
        let language =
            leaves.iter().find(|leaf| leaf.path == language).map_or(place, |leaf| language_name(&leaf.value));
        return format!("{} in {language}", named(path, &[]));
    }
    match path.split('.').collect::<Vec<_>>()[..] {
        ["content", by, part] => format!("{}: {}", sentence(&channel(by)), plain(part)),
        ["content", by] => sentence(&channel(by)),
        ["prior", by] => format!("Expected share of yes, {}", channel(by)),
        _ => sentence(&path.split('.').map(plain).collect::<Vec<_>>().join(", ")),
    }
}

fn told(visit: &Visit, outcome: &Outcome) -> Markup {
    html! {
        @match outcome {
            Outcome::Wrong { what, mistakes } => div.notice.bad role="alert" {
                strong { "It can't be taken like this: " } (what)
                (findings(mistakes))
            },
            Outcome::Checked { warnings, patch, impact } => {
                div.notice.good role="status" { "It is valid. Nothing is changed yet." (findings(warnings)) }
                (impact::section(visit, impact))
                details.card {
                    summary { "As a patch, for files that are kept in git" }
                    pre.scroll tabindex="0" dir="ltr" { (patch) }
                }
            }
        }
    }
}

fn findings(findings: &[MistakeAnswer]) -> Markup {
    html! {
        @if !findings.is_empty() {
            ul { @for one in findings { li { (one.what) ": " (one.fix) span.quiet { " (" (one.file) ", line " (one.line) ")" } } } }
        }
    }
}
