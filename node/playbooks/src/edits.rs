//! Changes of single items, applied to the files of the active playbook.
//!
//! An edit is applied to whatever is active, so changes of different items never conflict. Leaves out how a file is rewritten
//! (`yaml_edit`), and storing and activating the result, which is the same as for uploaded files.

use crate::http::playbooks::{active_id, check_base};
use crate::merge::{Versions, is_same_item, merge};
use crate::price_check::{find_price, is_large_change};
use crate::yaml_edit::{YamlFile, may_have_key, new_file};
use crate::{AcceptedPlaybook, PlaybookFiles, Playbooks, editions::authored_id};
use node_api::limits::elide_middle;
use node_api::playbook::MistakeAnswer;
use node_api::playbook_edit::{EditAction, ItemChange, ItemEdit, check_edits};
use node_api::value::plain_text;
use node_web::Core;
use node_web::error::Problem;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// Changed items that are listed: more are no edit but another playbook.
const LISTED_MAX: usize = 100;
/// Diagnostics that are traced to their place in an item.
const LOCATED_MAX: usize = 20;

/// Sections without ids that are edited as one item, whose id is the section's name. That item has a list under `entries`.
const WHOLE_SECTIONS: [&str; 6] =
    ["kpi", "learning", "context_weights", "channels", "quiet_hours", "suppress"];
/// Those whose item has the entries of all files. An edit gathers them in the first.
const GATHERED_SECTIONS: [&str; 2] = ["quiet_hours", "suppress"];
/// Its items have their `type` as their id.
const EVENTS: &str = "events";

/// The sections that can be edited: those, and the lists of items with an id, by the playbook's schema.
static SECTIONS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let schema: Json = serde_json::from_str(node_api::schema::PLAYBOOK).unwrap_or_default();
    let sections = schema["properties"].as_object().into_iter().flatten();
    sections
        .filter(|(name, it)| {
            WHOLE_SECTIONS.contains(&name.as_str())
                || *name == EVENTS
                || it["items"]["properties"]["id"].is_object()
        })
        .map(|(name, _)| name.clone())
        .collect()
});

/// The files of the active playbook, before and after edits.
pub(crate) struct EditedFiles {
    pub(crate) active: String,
    pub(crate) before: PlaybookFiles,
    pub(crate) after: PlaybookFiles,
}

/// Compiles the active playbook with edits, and stores nothing.
pub async fn try_edits(core: &Core, edits: &[ItemEdit]) -> Result<AcceptedPlaybook, Problem> {
    let files = edit_files(core, edits, None).await?.after;
    match core.state::<Playbooks>().check_with_catalogue(files.clone()).await {
        Ok(accepted) => Ok(accepted),
        Err(error) => Err(locate_problem(core, error.into(), files, edits).await),
    }
}

/// Applies edits to the files of the active playbook. `began_from`: the version in which their author read the items.
pub(crate) async fn edit_files(
    core: &Core,
    edits: &[ItemEdit],
    began_from: Option<&str>,
) -> Result<EditedFiles, Problem> {
    check_sections(edits)?;
    core.node.require_playbook()?;
    let active = active_id(core).unwrap_or_default();
    let before = files_of(core, &active).await?;
    let edits = match began_from.filter(|known| authored_id(known) != active) {
        Some(known) => rebase(core, edits, known, before.clone())
            .await?
            .map_err(|detail| Problem::conflict("newer_playbook", detail))?,
        None => edits.to_vec(),
    };
    let edit = move || Ok(EditedFiles { active, after: apply_all(before.clone(), &edits)?, before });
    core.blocking_pool.run(edit).await?
}

/// Checks the form of edits.
pub(crate) fn check_sections(edits: &[ItemEdit]) -> Result<(), Problem> {
    check_edits(edits)?;
    if let Some(at) = edits.iter().position(|edit| !SECTIONS.contains(&edit.section)) {
        let detail = format!("edits[{at}].section must be one of {}", SECTIONS.join(", "));
        return Err(Problem::bad_request("bad_request", detail));
    }
    let is_misnamed = |edit: &ItemEdit| WHOLE_SECTIONS.contains(&&*edit.section) && edit.id != edit.section;
    if let Some(at) = edits.iter().position(is_misnamed) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("edits[{at}].id must be {}", edits[at].section),
        ));
    }
    Ok(())
}

/// Turns edits that were made in the version `known` into edits of `current`, keeping what others have changed in between. The inner
/// error describes a conflict.
pub(crate) async fn rebase(
    core: &Core,
    edits: &[ItemEdit],
    known: &str,
    current: PlaybookFiles,
) -> Result<Result<Vec<ItemEdit>, String>, Problem> {
    check_base(core, known).await?;
    let (known, edits) = (files_of(core, known).await?, edits.to_vec());
    core.blocking_pool
        .run(move || edits.into_iter().map(|edit| rebase_edit(edit, &known, &current)).collect())
        .await
}

/// The edits whose items were changed differently after the version `known`, as `SECTION/ID`. They are not merged, because approvals
/// cover an item as its approvers saw it.
pub(crate) fn conflicts(edits: &[ItemEdit], known: &PlaybookFiles, active: &PlaybookFiles) -> Vec<String> {
    let conflicting = edits.iter().filter(|edit| {
        let [known, active] = [known, active].map(|files| edited_item(edit, files));
        !is_same_item(known.as_ref(), active.as_ref())
            && !is_same_item(wanted(edit).as_ref(), active.as_ref())
    });
    conflicting.map(|edit| format!("{}/{}", edit.section, edit.id)).collect()
}

pub(crate) fn apply_all(mut files: PlaybookFiles, edits: &[ItemEdit]) -> Result<PlaybookFiles, Problem> {
    edits.iter().try_for_each(|edit| apply(&mut files, edit))?;
    Ok(files)
}

/// The items of a section by id, from the files that contain a word.
pub(crate) fn items_naming(files: &PlaybookFiles, section: &str, word: &str) -> BTreeMap<String, Json> {
    let files = files.iter().filter(|(_, text)| may_have_key(text, section) && text.contains(word));
    let lists = files.filter_map(|(_, text)| Some(YamlFile::parse(text)?.to_json().get_mut(section)?.take()));
    let items = lists.flat_map(|list| if let Json::Array(items) = list { items } else { Vec::new() });
    items.map(|item| (plain_text(&item["id"]), item)).collect()
}

/// The files of a stored playbook.
pub(crate) async fn files_of(core: &Core, id: &str) -> Result<PlaybookFiles, Problem> {
    Ok(crate::http::playbooks::sent_files(core, id).await?.files)
}

/// An item, and the place of its file.
pub(crate) fn find_item(files: &PlaybookFiles, section: &str, id: &str) -> Option<(usize, Json)> {
    let mut parts = find_parts(files, section, id);
    let (at, mut item) = parts.next()?;
    if GATHERED_SECTIONS.contains(&section) {
        let others = parts.filter_map(|(_, part)| part["entries"].as_array().cloned());
        item["entries"].as_array_mut()?.extend(others.flatten());
    }
    Some((at, item))
}

/// What each file has of an item.
fn find_parts(files: &PlaybookFiles, section: &str, id: &str) -> impl Iterator<Item = (usize, Json)> {
    let may_have = move |text: &str| {
        may_have_key(text, section) && (text.contains(id) || text.contains('\\') || id.contains('\''))
    };
    files.iter().enumerate().filter(move |(_, (_, text))| may_have(text)).filter_map(
        move |(at, (_, text))| {
            let mut document = YamlFile::parse(text)?.to_json();
            let items = items_in(section, document.get_mut(section)?.take());
            Some((at, items.into_iter().find(|item| plain_text(&item["id"]) == id)?))
        },
    )
}

/// The items of a section as a file has it.
fn items_in(section: &str, written: Json) -> Vec<Json> {
    match (written, WHOLE_SECTIONS.contains(&section)) {
        (Json::Array(mut items), false) => {
            for event in items.iter_mut().filter(|item| section == EVENTS && item.is_object()) {
                event["id"] = event["type"].clone();
            }
            items
        }
        (Json::Array(entries), true) => vec![json!({"id": section, "entries": entries})],
        (Json::Object(mut fields), true) => {
            fields.insert("id".to_owned(), section.into());
            vec![fields.into()]
        }
        _ => Vec::new(),
    }
}

/// The reverse of [`items_in`].
fn section_of(section: &str, mut items: Vec<Json>) -> Json {
    if !WHOLE_SECTIONS.contains(&section) {
        for event in items.iter_mut().filter(|_| section == EVENTS).filter_map(Json::as_object_mut) {
            event.remove("id");
        }
        return items.into();
    }
    let Some(Json::Object(mut fields)) = items.pop() else { return Json::Null };
    fields.remove("id");
    fields.remove("entries").unwrap_or(Json::Object(fields))
}

/// The item that an edit leaves.
fn wanted(edit: &ItemEdit) -> Option<Json> {
    let mut item = edit.item.clone()?;
    item.as_object_mut()?.entry("id").or_insert_with(|| edit.id.as_str().into());
    if edit.section == EVENTS {
        item["type"] = edit.id.as_str().into();
    }
    Some(item)
}

/// The item that an edit is about, as these files have it.
fn edited_item(edit: &ItemEdit, files: &PlaybookFiles) -> Option<Json> {
    Some(find_item(files, &edit.section, &edit.id)?.1)
}

fn rebase_edit(edit: ItemEdit, known: &PlaybookFiles, current: &PlaybookFiles) -> Result<ItemEdit, String> {
    let (base, edited, current) = (edited_item(&edit, known), wanted(&edit), edited_item(&edit, current));
    if is_same_item(base.as_ref(), current.as_ref()) {
        return Ok(edit);
    }
    let versions = Versions { base: base.as_ref(), edited: edited.as_ref(), current: current.as_ref() };
    let item = merge(versions, &format!("{}.{}", edit.section, edit.id)).map_err(|field| {
        elide_middle(format!(
            "somebody else has changed {field} meanwhile; open it again and repeat your change"
        ))
    })?;
    let action = match (&item, edit.action) {
        (None, _) => EditAction::Remove,
        (Some(_), EditAction::Create) => EditAction::Create,
        (Some(_), _) => EditAction::Replace,
    };
    Ok(ItemEdit { action, item, ..edit })
}

fn apply(files: &mut PlaybookFiles, edit: &ItemEdit) -> Result<(), Problem> {
    let ItemEdit { section, id, .. } = edit;
    let (found, wanted) = (find_item(files, section, id), wanted(edit));
    if is_same_item(found.as_ref().map(|(_, item)| item), wanted.as_ref()) {
        return Ok(());
    }
    if found.is_some() && edit.action == EditAction::Create {
        let detail = format!("{section} already has an item with the id {id}; choose another id");
        return Err(Problem::conflict("item_exists", detail));
    }
    let Some(at) = found.map(|(at, _)| at).or_else(|| file_for_new_item(files, section)) else {
        files.push((
            format!("{section}.yaml"),
            new_file(section, &section_of(section, Vec::from_iter(wanted))),
        ));
        return Ok(());
    };
    if GATHERED_SECTIONS.contains(&section.as_str()) {
        for (other, _) in Vec::from_iter(find_parts(files, section, id).skip(1)) {
            write_item(&mut files[other], edit, Some(json!({"entries": []})))?;
        }
    }
    write_item(&mut files[at], edit, wanted)
}

fn write_item(
    (name, text): &mut (String, String),
    edit: &ItemEdit,
    wanted: Option<Json>,
) -> Result<(), Problem> {
    let ItemEdit { section, id, .. } = edit;
    let rewritten = match YamlFile::parse(text) {
        // The file has comments only.
        None => Some(format!("{text}\n{}", new_file(section, &section_of(section, Vec::from_iter(wanted))))),
        Some(file) => with_item(file.to_json(), edit, wanted).and_then(|document| file.rewrite(&document)),
    };
    *text = rewritten.ok_or_else(|| {
        Problem::bad_request(
            "bad_request",
            format!("{id} can't be edited in place in {name}; change the file itself"),
        )
    })?;
    Ok(())
}

/// `SECTION.yaml` if it exists, else the only file with this section. `None`: a new file.
fn file_for_new_item(files: &PlaybookFiles, section: &str) -> Option<usize> {
    let begins = |line: &str| {
        line.trim_start_matches(['{', '"'])
            .strip_prefix(section)
            .is_some_and(|rest| rest.starts_with([':', '"']))
    };
    let holders = Vec::from_iter((0..files.len()).filter(|at| files[*at].1.lines().any(begins)));
    let named = files.iter().position(|(name, _)| name.strip_suffix(".yaml") == Some(section));
    named.or(if let [only] = holders[..] { Some(only) } else { None })
}

fn with_item(mut document: Json, edit: &ItemEdit, wanted: Option<Json>) -> Option<Json> {
    let list = document.as_object_mut()?.entry(edit.section.as_str()).or_insert(Json::Null);
    let mut items = items_in(&edit.section, list.take());
    match items.iter().position(|item| plain_text(&item["id"]) == edit.id) {
        Some(at) => drop(items.splice(at..=at, wanted)),
        None => items.extend(wanted),
    }
    *list = section_of(&edit.section, items);
    Some(document)
}

/// The items that differ between two versions.
pub(crate) fn item_changes(before: &PlaybookFiles, after: &PlaybookFiles) -> Vec<ItemChange> {
    let [old, new] = [(before, after), (after, before)].map(|(files, others)| {
        let mut items = BTreeMap::new();
        for (_, text) in files.iter().filter(|file| !others.contains(file)) {
            let Some(Json::Object(sections)) = YamlFile::parse(text).map(|file| file.to_json()) else {
                continue;
            };
            for (section, list) in sections.into_iter().filter(|(section, _)| SECTIONS.contains(section)) {
                let list = match GATHERED_SECTIONS.contains(&section.as_str()) {
                    true => Vec::from_iter(find_item(files, &section, &section).map(|(_, item)| item)),
                    false => items_in(&section, list),
                };
                items.extend(list.into_iter().map(|item| ((section.clone(), plain_text(&item["id"])), item)));
            }
        }
        items
    });
    let keys: BTreeSet<&(String, String)> = old.keys().chain(new.keys()).collect();
    let changed = keys.into_iter().filter(|key| !is_same_item(old.get(*key), new.get(*key)));
    let change = |key: &(String, String)| {
        let (section, id) = key.clone();
        let (before, item) = (old.get(key).cloned(), new.get(key).cloned());
        let price = |item: &Option<Json>| item.as_ref().filter(|_| section == "offers")?["price"].as_f64();
        let prices = price(&before).zip(price(&item)).filter(|(old, new)| old != new);
        ItemChange {
            is_large_price_change: prices.is_some_and(|(old, new)| is_large_change(old, new)),
            old_price_in: prices
                .zip(item.as_ref())
                .map_or_else(Vec::new, |((old, _), offer)| naming(old, offer, after)),
            section,
            id,
            before,
            after: item,
        }
    };
    changed.take(LISTED_MAX).map(change).collect()
}

/// The places of an offer, and of the shared texts that it names, that have this price in them.
fn naming(price: f64, offer: &Json, files: &PlaybookFiles) -> Vec<String> {
    let mut found = Vec::new();
    for key in ["title", "content", "variants", "value"] {
        find_price(&offer[key], price, key, &mut found);
    }
    let owners = offer["variants"].as_array().into_iter().flatten().chain([offer]);
    let contents = owners.filter_map(|owner| owner["content"].as_object()).flat_map(|it| it.values());
    let names = contents.filter_map(|content| content["text"].as_str()).filter(|text| !text.contains(' '));
    for name in names.collect::<BTreeSet<_>>() {
        if let Some((_, text)) = find_item(files, "texts", name) {
            find_price(&text, price, &format!("texts.{name}"), &mut found);
        }
    }
    found
}

/// Adds to diagnostics their places in the edited items.
pub(crate) fn locate(mistakes: &mut [MistakeAnswer], files: &PlaybookFiles, edits: &[ItemEdit]) {
    let is_edited = |text: &str| edits.iter().any(|edit| text.contains(&edit.id));
    for (name, text) in files.iter().filter(|(_, text)| is_edited(text)) {
        let mut own =
            mistakes.iter_mut().filter(|mistake| mistake.file == *name).take(LOCATED_MAX).peekable();
        let Some(file) = own.peek().and_then(|_| YamlFile::parse(text)) else { continue };
        let document = file.to_json();
        for mistake in own {
            let mut path = file.path_at(mistake.line);
            let [section, place, ..] = &mut path[..] else { continue };
            let item = place.parse::<usize>().ok().and_then(|place| document[&*section].get(place));
            *place = item.map(|item| plain_text(item.get("id").unwrap_or(&item["type"]))).unwrap_or_default();
            if edits.iter().any(|edit| edit.section == *section && edit.id == *place) {
                mistake.path = Some(path.join("."));
            }
        }
    }
}

/// The same for the diagnostics of a refusal.
pub(crate) async fn locate_problem(
    core: &Core,
    problem: Problem,
    files: PlaybookFiles,
    edits: &[ItemEdit],
) -> Problem {
    let (mut mistakes, edits) = (problem.to_document().mistakes, edits.to_vec());
    if mistakes.is_empty() {
        return problem;
    }
    let located = core.blocking_pool.run(move || {
        locate(&mut mistakes, &files, &edits);
        mistakes
    });
    located.await.map_or_else(|failure| failure, |mistakes| problem.with_diagnostics(mistakes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_and_entries_that_are_spread_over_files_are_edited() {
        let files = |texts: [&str; 2]| {
            vec![("a.yaml".to_owned(), texts[0].to_owned()), ("b.yaml".to_owned(), texts[1].to_owned())]
        };
        let before = files(["suppress: [{count: 1}]\nevents: [{type: paid}]\n", "suppress: [{count: 2}]\n"]);
        let (_, mut item) = find_item(&before, "suppress", "suppress").unwrap();
        item["entries"][1]["count"] = 3.into();
        let edits =
            [ItemEdit::replace("suppress", "suppress", item), ItemEdit::create("events", "left", json!({}))];
        let after = apply_all(before.clone(), &edits).unwrap();
        let gathered = "suppress: [{count: 1}, {count: 3}]\nevents: [{type: paid}, {type: left}]\n";
        assert_eq!(after, files([gathered, "suppress: []\n"]));
        assert_eq!(apply_all(after.clone(), &edits).unwrap(), after);
        let changes = item_changes(&before, &after);
        assert_eq!((&*changes[0].id, &changes[1].after), ("left", &edits[0].item));
    }
}
