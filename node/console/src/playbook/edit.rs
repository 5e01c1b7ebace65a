//! Helpers shared by the item editors: links, archiving, and rule fields.

use super::change::{self, Change};
use super::inputs;
use super::review::noun;
use super::{active_playbook, journey_path, offer_path};
use crate::api_client::ApiError;
use crate::form::{self, Form};
use crate::formatting::capitalize;
use crate::page_context::PageContext;
use crate::rules::RuleField;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::playbook_edit::ItemEdit;
use node_api::url::encode;
use node_api::value::plain_text;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Timestamp;
use serde_json::Value as Json;

/// The button that creates a setting, for users who may draft.
pub(crate) fn new_link(context: &PageContext, section: &str, class: &str) -> Html {
    html! { @if context.may(Right::Draft) { a.button.(class) href={ (CONSOLE_PREFIX) "/settings/new/" (section) } { "New " (noun(section)) } } }
}

/// The link to an item's editor, for those who may use it.
pub(crate) fn link(context: &PageContext, section: &str, id: &str) -> Html {
    html! { @if context.may(Right::Draft) { a href={ (CONSOLE_PREFIX) "/settings/edit/" (section) "/" (encode(id)) } { "Edit" } } }
}

/// Duplicate and Archive, for the menu of an offer or a journey.
pub(super) fn actions(context: &PageContext, section: &str, id: &str, is_archived: bool) -> Html {
    let (action, label) = if is_archived { ("restore", "Restore") } else { ("archive", "Archive") };
    html! {
        a href={ (CONSOLE_PREFIX) "/" (section) "/new?from=" (encode(id)) } { "Duplicate" }
        (context.button(&format!("{CONSOLE_PREFIX}/{section}/id/{}/{action}", encode(id)), label, "", &[]))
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
    context: PageContext,
    path: web::Path<ArchivePath>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    let ArchivePath { section, id, action } = path.into_inner();
    let mut form = context.read_form(payload).await?;
    let mut item = change::item(&context, Some(&form), &section, &id).await?;
    let now = context.formatter.now();
    if !form.has("at") {
        form.set("at", now.strftime("%Y-%m-%dT%H:%M:%S%:z"));
    }
    let is_archived = action == "archive";
    let success_path = if section == "offers" {
        let valid_from = active_playbook(&context)?.offer(&id).and_then(|offer| offer.valid.from());
        if is_archived && valid_from >= Timestamp::parse(form.text("at")) {
            inputs::set(&mut item, &["valid", "from"], Json::Null);
        }
        inputs::set(&mut item, &["valid", "to"], is_archived.then(|| form.text("at")).into());
        offer_path(&id)
    } else {
        inputs::set(&mut item, &["archived"], is_archived.then_some(true).into());
        journey_path(&id)
    };
    let summary =
        format!("{} {} {}", capitalize(&action), noun(&section), item["title"].as_str().unwrap_or(&id));
    let edits = vec![ItemEdit::replace(&section, &id, item)];
    change::submit_or_fail(&context, &form, Change { summary, edits, success_path }).await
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
pub(super) fn rule_field(context: &PageContext, path: &[&str], form: &Form, item: &Json) -> RuleField {
    let name = path.join("-");
    if form.has(form::TOKEN_FIELD) {
        RuleField::from_form(context, &name, form)
    } else {
        RuleField::new(context, &name, &rule_at(item, path))
    }
}

fn rule_at(item: &Json, path: &[&str]) -> String {
    Some(inputs::value_at(item, path)).filter(|rule| !rule.is_null()).map(plain_text).unwrap_or_default()
}
