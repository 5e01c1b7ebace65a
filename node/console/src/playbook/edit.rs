//! The editor of caps, control groups, calendar entries and experiments: the fields of [`super::inputs`], in cards.

use super::change::{self, Change};
use super::inputs::{self, Input};
use super::review::noun;
use super::{active, journey_path, offer_path};
use crate::form::{self, Form};
use crate::formatting::{plain, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::rules::RuleField;
use crate::ui::{self, Header};
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::playbook_edit::ItemEdit;
use node_api::url::encode;
use node_api::value::plain_text;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::PAGES;
use playbook::Timestamp;
use serde::Deserialize;
use serde_json::{Value as Json, json};

const SECTIONS: [&str; 4] = ["caps", "holdouts", "calendar", "experiments"];

/// Which item; without an id, a new one.
#[derive(Deserialize)]
pub(super) struct Target {
    section: String,
    id: Option<String>,
}

/// The link to an item's editor, for those who may use it.
pub(crate) fn link(visit: &Visit, section: &str, id: &str) -> Markup {
    html! { @if visit.may(Right::Draft) { a href={ (PAGES) "/settings/edit/" (section) "/" (encode(id)) } { "Edit" } } }
}

/// Duplicate and Archive, for the menu of an offer or a journey.
pub(super) fn actions(visit: &Visit, section: &str, id: &str, is_archived: bool) -> Markup {
    let (action, label) = if is_archived { ("restore", "Restore") } else { ("archive", "Archive") };
    html! {
        a href={ (PAGES) "/" (section) "/new?from=" (encode(id)) } { "Duplicate" }
        (visit.button(&format!("{PAGES}/{section}/id/{}/{action}", encode(id)), label, "", &[]))
    }
}

#[derive(serde::Deserialize)]
pub(super) struct ArchivePath {
    section: String,
    id: String,
    action: String,
}

/// `POST /console/{offers|journeys}/id/{id}/{archive|restore}`. An offer is archived by ending it now, so its reports and references stay.
pub(super) async fn archive(
    visit: Visit,
    path: web::Path<ArchivePath>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiRefusal> {
    let (ArchivePath { section, id, action }, mut form) =
        (path.into_inner(), visit.read_form(payload).await?);
    let mut item = change::item(&visit, Some(&form), &section, &id).await?;
    let now = visit.formatter.now();
    if !form.has("at") {
        form.set("at", now.strftime("%Y-%m-%dT%H:%M:%S%:z"));
    }
    let is_archived = action == "archive";
    let done = if section == "offers" {
        let begins = active(&visit)?.offer(&id).and_then(|offer| offer.valid.from());
        if is_archived && begins >= Timestamp::parse(form.text("at")) {
            inputs::set(&mut item, &["valid", "from"], Json::Null);
        }
        inputs::set(&mut item, &["valid", "to"], is_archived.then(|| form.text("at")).into());
        offer_path(&id)
    } else {
        inputs::set(&mut item, &["archived"], is_archived.then_some(true).into());
        journey_path(&id)
    };
    let summary =
        format!("{} {} {}", sentence(&action), noun(&section), item["title"].as_str().unwrap_or(&id));
    let edits = vec![ItemEdit::replace(&section, &id, item)];
    change::submit_or_fail(&visit, &form, Change { summary, edits, done }).await
}

pub(super) async fn show(visit: Visit, target: web::Path<Target>) -> Result<HttpResponse, ApiRefusal> {
    let mut form = Form::of(&[("copy_of", visit.query().text("from"))]);
    Ok(Editor::open(&visit, &target, &mut form).await?.page(&visit, &form))
}

pub(super) async fn save(
    visit: Visit,
    target: web::Path<Target>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiRefusal> {
    let mut form = visit.read_form(payload).await?;
    let editor = Editor::open(&visit, &target, &mut form).await?;
    if change::is_submitted(&form) {
        let (section, mut item) = (&target.section, editor.item.clone());
        editor.inputs.iter().for_each(|input| input.apply(&form, &mut item));
        let id = target.id.clone().unwrap_or_else(|| form::id_from(form.required("name"), |_| false));
        let (verb, edit) = match target.id {
            Some(_) => ("Change", ItemEdit::replace(section, &id, item)),
            None if section == "holdouts" => {
                item["salt"] = id.as_str().into();
                ("Create", ItemEdit::create(section, &id, item))
            }
            None => ("Create", ItemEdit::create(section, &id, item)),
        };
        let done = editor.list().2;
        let change = Change { summary: format!("{verb} {} {id}", noun(section)), edits: vec![edit], done };
        if form.is_valid() {
            match change::submit(&visit, &form, change).await? {
                Ok(response) => return Ok(response),
                Err(rejected) if rejected.code() == "item_exists" => form.fail("name", "This name is taken."),
                Err(rejected) => rejected.report(&form, &format!("{section}.{id}")),
            }
        }
    }
    Ok(editor.page(&visit, &form))
}

/// Writes a builder's rule into the item. A rule that differs only in its line breaks stays as it is written.
pub(super) fn apply_rule(field: &RuleField, path: &[&str], form: &Form, item: &mut Json) {
    match field.rule() {
        Ok(Some(rule)) if rule.split_whitespace().eq(rule_at(item, path).split_whitespace()) => {}
        Ok(rule) => inputs::set(item, path, rule.into()),
        Err(error) => form.fail("", error),
    }
}

/// The builder for a rule of an item, with the form's input if it has any.
pub(super) fn rule_field(visit: &Visit, path: &[&str], form: &Form, item: &Json) -> RuleField {
    let name = path.join("-");
    match form.has(form::TOKEN_FIELD) {
        true => RuleField::read(visit, &name, form),
        false => RuleField::new(visit, &name, &rule_at(item, path)),
    }
}

fn rule_at(item: &Json, path: &[&str]) -> String {
    Some(inputs::at(item, path)).filter(|rule| !rule.is_null()).map(plain_text).unwrap_or_default()
}

struct Editor<'a> {
    target: &'a Target,
    /// Before the form's changes.
    item: Json,
    inputs: Vec<Input>,
}

impl<'a> Editor<'a> {
    async fn open(visit: &Visit, target: &'a Target, form: &mut Form) -> Result<Self, ApiRefusal> {
        visit.require(Right::Draft)?;
        let section = target.section.as_str();
        let source = target.id.as_deref().or(Some(form.text("copy_of")).filter(|id| !id.is_empty()));
        let item = match source.filter(|_| SECTIONS.contains(&section)) {
            Some(id) => Some(change::item(visit, Some(form), section, id).await?),
            None => template(section),
        };
        let item =
            item.ok_or_else(|| Problem::missing("not_found", "this part of the playbook has no editor"))?;
        let mut inputs = inputs::of_item(active(visit)?, section, &item);
        inputs.retain(|input| target.id.is_some() || input.name != "salt");
        inputs.iter().for_each(|input| input.prefill(form));
        Ok(Editor { target, item, inputs })
    }

    /// The list that the item belongs to.
    fn list(&self) -> (Place, &'static str, String) {
        let (place, label, path) = match self.target.section.as_str() {
            "experiments" => (Place::Experiments, "Experiments", "experiments"),
            _ => (Place::Settings, "Contact policy", "settings/contact-policy"),
        };
        (place, label, format!("{PAGES}/{path}"))
    }

    fn page(&self, visit: &Visit, form: &Form) -> HttpResponse {
        let noun = noun(&self.target.section);
        let title = self
            .target
            .id
            .as_ref()
            .map_or_else(|| format!("New {noun}"), |id| format!("Edit {noun}: {}", plain(id)));
        let (place, list, list_path) = self.list();
        let review = html! { button.primary name="do" value="review" { "Review" } };
        let body = html! {
            form method="post" action=(visit.request.path()) {
                (Header::new(&title).back(list, &list_path).actions(&review))
                (visit.form_fields()) (change::base_field(visit, Some(form))) (form.errors())
                input type="hidden" name="copy_of" value=(form.text("copy_of"));
                @if self.target.id.is_none() { (ui::card("", form.field("name", "Name").required().text())) }
                (ui::card("", html! { div.fields { @for input in &self.inputs { (input.show(form)) } } }))
                div.actions { (review) }
            }
        };
        visit.form_page(&title, place, &body, form)
    }
}

/// What a new item starts from.
fn template(section: &str) -> Option<Json> {
    match section {
        "caps" => Some(json!({"match": "c.purpose == 'marketing'", "limit": 2, "window": {"rolling": "7d"}})),
        "holdouts" => Some(json!({"share": 0.05})),
        _ => None,
    }
}
