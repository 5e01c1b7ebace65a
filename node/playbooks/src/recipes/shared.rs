//! The declarations of `shared.yaml` that a recipe uses, and their merge with a playbook's own.
//!
//! A declaration that the playbook already has stays as it is, if the recipe can work with it. An event only gains updates.

use super::references::{self, OWNS, References, WORDS, ends_word};
use super::{Plan, RecipeError, SHARED, elements, existing_item, pairs, parse};
use crate::PlaybookFiles;
use node_api::playbook_edit::ItemEdit;
use node_api::value::plain_text;
use playbook::replies::REPLY_EVENT;
use serde_json::{Value as Json, json};

/// The sections whose items are added unless the playbook has their ids.
const ITEM_SECTIONS: [&str; 4] = ["tags", "orders", "texts", "pauses"];
/// Every recipe adds this pause.
pub(super) const FORMER_CUSTOMER_PAUSE: &str = "former-customer";
/// The tag of that pause. It may be imported instead, so a recipe does not need the events that update it.
pub(super) const LEFT_TAG: &str = "has_left";

/// The part of `shared.yaml` that a recipe refers to, directly or through other declarations.
pub(super) fn used_by(recipe: &Json) -> Json {
    let shared = parse(SHARED);
    let mut references = References::from([("pauses", FORMER_CUSTOMER_PAUSE.to_owned())]);
    references::collect(recipe, &mut references);
    loop {
        let count = references.len();
        let used = select(&shared, &references);
        references::collect(&used, &mut references);
        if references.len() == count {
            return used;
        }
    }
}

/// Adds to the plan the declarations that the playbook lacks.
pub(super) fn merge(
    declarations: &Json,
    recipe_text: &str,
    files: &PlaybookFiles,
    plan: &mut Plan,
) -> Result<(), RecipeError> {
    for section in ITEM_SECTIONS {
        for item in elements(&declarations[section]) {
            let id = plain_text(&item["id"]);
            let existing = existing_item(files, section, &id);
            if existing.is_null() {
                plan.declarations.push(ItemEdit::create(section, &id, item.clone()));
            } else if section == "tags" {
                check_type(&format!("the attribute {id}"), &existing["type"], &item["type"])?;
            }
        }
    }
    for event in elements(&declarations["events"]) {
        plan.declarations.extend(merge_event(event, recipe_text, files)?);
        plan.events.extend(Some(plain_text(&event["type"])).filter(|kind| kind != REPLY_EVENT));
    }
    merge_channels(&declarations["channels"], files, plan)?;
    plan.declarations.extend(merge_replies(&declarations["replies"], files));
    Ok(())
}

/// The referenced declarations, and the events that update a referenced tag, each with only those updates.
fn select(shared: &Json, references: &References) -> Json {
    let is_used = |section: &'static str, id: &Json| references.contains(&(section, plain_text(id)));
    let mut used = json!({});
    for section in ITEM_SECTIONS {
        used[section] =
            elements(&shared[section]).filter(|item| is_used(section, &item["id"])).cloned().collect();
    }
    let is_used_update = |update: &&Json| match update.get("tag") {
        Some(tag) => is_used("tags", tag),
        None => is_used(WORDS, &json!(OWNS)),
    };
    let select_event = |event: &Json| {
        let updates = Vec::from_iter(elements(&event["updates"]).filter(is_used_update).cloned());
        if !is_used("events", &event["type"]) && updates.iter().all(|update| update["tag"] == LEFT_TAG) {
            return None;
        }

        let mut fields = event.as_object()?.clone();
        fields.remove("updates");
        if !updates.is_empty() {
            fields.insert("updates".to_owned(), updates.into());
        }
        Some(Json::from(fields))
    };
    used["events"] = elements(&shared["events"]).filter_map(select_event).collect();
    for (id, channel) in pairs(&shared["channels"]).filter(|(id, _)| is_used("channels", &json!(id))) {
        used["channels"][id] = channel.clone();
    }
    if is_used(WORDS, &json!("YES")) {
        used["replies"] = shared["replies"].clone();
    }
    used
}

fn type_name(kind: &Json) -> &str {
    kind.as_str().unwrap_or_default().trim_end_matches('?')
}

/// Whether a recipe can work with an attribute or a field of the existing type.
pub(super) fn fits_type(existing: &Json, needed: &Json) -> bool {
    let [existing, needed] = [existing, needed].map(type_name);
    existing == needed || matches!((existing, needed), ("number", "int") | ("string", "enum"))
}

fn check_type(subject: &str, existing: &Json, needed: &Json) -> Result<(), RecipeError> {
    if fits_type(existing, needed) {
        return Ok(());
    }

    let [existing, needed] = [existing, needed].map(type_name);
    Err(RecipeError::Conflict(if existing.is_empty() {
        format!("the recipe needs {subject}, which your playbook lacks; add it with the type {needed}")
    } else {
        format!("{subject} has the type {existing}, and the recipe needs {needed}; change or rename it")
    }))
}

/// A new field would make the node reject the events that are sent today, so a missing one is a conflict.
fn merge_event(
    event: &Json,
    recipe_text: &str,
    files: &PlaybookFiles,
) -> Result<Option<ItemEdit>, RecipeError> {
    let id = plain_text(&event["type"]);
    let mut existing = existing_item(files, "events", &id);
    if existing.is_null() {
        return Ok(Some(ItemEdit::create("events", &id, event.clone())));
    }
    let mut updates = Vec::from_iter(elements(&existing["updates"]).cloned());
    let is_missing = |update: &&Json| !updates.iter().any(|other| other["tag"] == update["tag"]);
    let missing = Vec::from_iter(elements(&event["updates"]).filter(is_missing).cloned());
    let readers = format!("{recipe_text} {}", json!(missing));
    for (field, kind) in pairs(&event["data"]) {
        let is_field =
            |word: &str| matches!(word.split_once('.'), Some(("data" | "event", name)) if name == field);
        if readers.split(ends_word).any(is_field) {
            check_type(&format!("the field {field} of the event {id}"), &existing["data"][field], kind)?;
        }
    }
    if missing.is_empty() {
        return Ok(None);
    }
    updates.extend(missing);
    existing["updates"] = updates.into();
    Ok(Some(ItemEdit::replace("events", &id, existing)))
}

fn merge_channels(channels: &Json, files: &PlaybookFiles, plan: &mut Plan) -> Result<(), RecipeError> {
    let existing = existing_item(files, "channels", "channels");
    let mut merged = existing.clone();
    for (id, channel) in pairs(channels) {
        let is_inbound = channel["kind"] == "inbound";
        if existing[id].is_null() {
            merged[id] = channel.clone();
            plan.file_channels.extend(channel["path"].as_str().map(|path| (id.clone(), path.to_owned())));
        } else if is_inbound != (existing[id]["kind"] == "inbound") {
            let needed = if is_inbound { "is inbound" } else { "sends" };
            return Err(RecipeError::Conflict(format!(
                "the recipe needs a channel {id} that {needed}; change or rename yours"
            )));
        }
    }
    if merged != existing {
        plan.declarations.push(ItemEdit::replace("channels", "channels", merged));
    }
    Ok(())
}

/// The recipes' texts ask for the reply YES, so some language must have it as a keyword.
fn merge_replies(replies: &Json, files: &PlaybookFiles) -> Option<ItemEdit> {
    let english = replies.get("en")?;
    let mut languages = existing_item(files, "replies", "replies")["entries"].clone();
    let is_yes = |keyword: &Json| plain_text(keyword).eq_ignore_ascii_case("yes");
    if pairs(&languages).any(|(_, keywords)| elements(&keywords["yes"]).any(is_yes)) {
        return None;
    }
    if !languages.is_object() {
        languages = json!({});
    }
    let mut keywords = english.as_object()?.clone();
    keywords.extend(pairs(&languages["en"]).map(|(key, value)| (key.clone(), value.clone())));
    keywords["yes"] = elements(&languages["en"]["yes"]).chain(elements(&english["yes"])).cloned().collect();
    languages["en"] = keywords.into();
    Some(ItemEdit::replace("replies", "replies", json!({"entries": languages})))
}
