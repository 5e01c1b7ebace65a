//! Changes of single items, applied to the files of the active playbook.
//!
//! An edit applies to whichever playbook is active, so changes to different items never conflict. `yaml_edit` rewrites the files. The
//! result is stored and activated like an upload.

use crate::PlaybookFiles;
use crate::files::merge::{Versions, Winner, is_same_item, merge};
use crate::files::price_check::{find_price, is_large_change};
use crate::files::product_tables;
use crate::files::product_tables::rows::{self, Rows};
use crate::files::shortened_file::ShortenedFile;
use crate::files::yaml_edit::{YamlFile, may_have_key, new_file};
use compiler::table::is_table_file;
use node_api::limits::elide_middle;
use node_api::playbook_edit::{EDITS_MAX, EditAction, ItemChange, ItemEdit, check_edits};
use node_api::value::plain_text;
use node_web::error::Problem;
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::LazyLock;

/// Maximum changed items reported. A larger change amounts to a different playbook.
const ITEM_CHANGES_MAX: usize = 100;
/// More than a draft holds, so that a longer change is never taken for a whole one, and few enough to leave room for other items.
const ROW_CHANGES_MAX: usize = EDITS_MAX + 1;

/// Sections without ids that are edited as one item, whose id is the section's name. That item has a list under `entries`.
const WHOLE_SECTIONS: [&str; 14] = [
    "kpi",
    "lifecycle",
    "learning",
    "context_weights",
    "channels",
    "quiet_hours",
    "suppress",
    "tenant",
    "languages",
    "aliases",
    "preferred_channel",
    REPLIES,
    COUNT_SECTIONS[0],
    COUNT_SECTIONS[1],
];
/// Sections that are a number, which their item has under `count`.
const COUNT_SECTIONS: [&str; 2] = ["approvals", "campaign_approvals"];
/// A map whose item has it under `entries` too, because `id` is the code of a language.
const REPLIES: &str = "replies";
/// Sections whose item combines the entries of all files. An edit moves them all into the first file.
const MULTI_FILE_SECTIONS: [&str; 3] = ["quiet_hours", "suppress", "context_weights"];
/// The section whose items use `type` as their id.
const EVENTS: &str = "events";
/// The section whose items may be rows of a table.
const OFFERS: &str = "offers";
/// The section whose items are generated, and get a file each.
pub const TRAINED_MODELS: &str = "trained_models";

/// The editable sections: the ones above, and every list of items with an id in the playbook schema.
static SECTIONS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let schema: Json = serde_json::from_str(node_api::schema::PLAYBOOK).unwrap_or_default();
    let sections = schema["properties"].as_object().into_iter().flatten();
    sections
        .filter(|(name, property)| {
            WHOLE_SECTIONS.contains(&name.as_str())
                || *name == EVENTS
                || property["items"]["properties"]["id"].is_object()
        })
        .map(|(name, _)| name.clone())
        .collect()
});

pub(crate) fn is_editable(section: &str) -> bool {
    SECTIONS.iter().any(|editable| editable == section)
}

pub(crate) fn is_whole_section(section: &str) -> bool {
    WHOLE_SECTIONS.contains(&section)
}

/// Validates the structure and section names of edits.
pub(crate) fn check_sections(edits: &[ItemEdit]) -> Result<(), Problem> {
    check_edits(edits)?;
    if let Some(index) = edits.iter().position(|edit| !SECTIONS.contains(&edit.section)) {
        let detail = format!("edits[{index}].section must be one of {}", SECTIONS.join(", "));
        return Err(Problem::bad_request("bad_request", detail));
    }
    let is_misnamed = |edit: &ItemEdit| WHOLE_SECTIONS.contains(&&*edit.section) && edit.id != edit.section;
    if let Some(index) = edits.iter().position(is_misnamed) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("edits[{index}].id must be {}", edits[index].section),
        ));
    }
    Ok(())
}

/// Applies edits to files, without compiling them.
pub fn apply_all(mut files: PlaybookFiles, edits: &[ItemEdit]) -> Result<PlaybookFiles, Problem> {
    edits.iter().try_for_each(|edit| apply(&mut files, edit))?;
    if edits.iter().any(|edit| edit.section == "catalogues") {
        let tables = product_tables::file_names(&files);
        files.retain(|(name, _)| !is_table_file(name) || tables.contains(name));
    }
    Ok(files)
}

/// Ends any number of offers, rewriting each file once. `time` has an offset.
pub fn end_offers(
    mut files: PlaybookFiles,
    ids: &BTreeSet<String>,
    time: &str,
) -> Result<PlaybookFiles, Problem> {
    rows::end(&mut files, ids, time);

    let zone = product_tables::conventions(&files).zone;
    for (name, text) in
        files.iter_mut().filter(|(name, text)| !is_table_file(name) && may_have_key(text, OFFERS))
    {
        let Some(file) = YamlFile::parse(text) else { continue };
        let mut document = file.to_json();
        let offers = document.get_mut(OFFERS).and_then(Json::as_array_mut).into_iter().flatten();
        for offer in offers.filter(|offer| ids.contains(&plain_text(&offer["id"]))) {
            if Timestamp::parse_in(&plain_text(&offer["valid"]["from"]), &zone) >= Timestamp::parse(time) {
                offer["valid"] = Json::Null;
            }
            offer["valid"]["to"] = time.into();
        }

        let refusal = || {
            Problem::bad_request(
                "bad_request",
                format!("{name} can't be edited in place; change the file itself"),
            )
        };
        *text = file.rewrite(&document).ok_or_else(refusal)?;
    }
    Ok(files)
}

/// The items of a section by id, from the files that contain `needle`.
pub(crate) fn items_in_matching_files(
    files: &PlaybookFiles,
    section: &str,
    needle: &str,
) -> BTreeMap<String, Json> {
    let files = files
        .iter()
        .filter(|(name, text)| !is_table_file(name) && may_have_key(text, section) && text.contains(needle));
    let lists = files.filter_map(|(_, text)| {
        let file = ShortenedFile::new(text, |_| section == OFFERS);
        Some(YamlFile::parse(&file.text)?.to_json().get_mut(section)?.take())
    });
    let items = lists.flat_map(|list| if let Json::Array(items) = list { items } else { Vec::new() });
    items.map(|item| (plain_text(&item["id"]), item)).collect()
}

/// Returns the index of an item's file, and the item.
pub fn find_item(files: &PlaybookFiles, section: &str, id: &str) -> Option<(usize, Json)> {
    if section == OFFERS
        && let Some((rows, row)) = Rows::find(files, id)
    {
        return Some((rows.file, rows.item(row)));
    }

    let mut fragments = find_fragments(files, section, id);
    let (index, mut item) = fragments.next()?;
    if MULTI_FILE_SECTIONS.contains(&section) {
        let others = fragments.filter_map(|(_, fragment)| fragment["entries"].as_array().cloned());
        item["entries"].as_array_mut()?.extend(others.flatten());
    }
    Some((index, item))
}

/// Finds the fragment of an item in each file that has one, with the file's index.
fn find_fragments(files: &PlaybookFiles, section: &str, id: &str) -> impl Iterator<Item = (usize, Json)> {
    files
        .iter()
        .enumerate()
        .filter(move |(_, (name, text))| {
            !is_table_file(name) && may_have_id(text, id) && may_have_key(text, section)
        })
        .filter_map(move |(index, (_, text))| {
            let file = shorten(text, section, id);
            let mut document = YamlFile::parse(&file.text).filter(|_| !file.is_placeholder(id))?.to_json();
            let items = section_to_items(section, document.get_mut(section)?.take());
            Some((index, items.into_iter().find(|item| plain_text(&item["id"]) == id)?))
        })
}

/// An id may be written with escapes.
fn may_have_id(text: &str, id: &str) -> bool {
    text.contains(id) || text.contains('\\') || id.contains('\'')
}

/// Hides the offers that can't be this item.
fn shorten<'a>(text: &'a str, section: &str, id: &str) -> ShortenedFile<'a> {
    ShortenedFile::new(text, |offer| section == OFFERS && may_have_id(offer, id))
}

/// Converts a section's value in a file to a list of items with ids.
fn section_to_items(section: &str, content: Json) -> Vec<Json> {
    match (content, WHOLE_SECTIONS.contains(&section)) {
        (Json::Null, _) => Vec::new(),
        (Json::Array(mut items), false) => {
            for event in items.iter_mut().filter(|item| section == EVENTS && item.is_object()) {
                event["id"] = event["type"].clone();
            }
            items
        }
        (Json::Array(entries), true) => vec![json!({"id": section, "entries": entries})],
        (languages, true) if section == REPLIES => vec![json!({"id": section, "entries": languages})],
        (Json::Number(count), true) => vec![json!({"id": section, "count": count})],
        (Json::Object(mut fields), true) => {
            fields.insert("id".to_owned(), section.into());
            vec![fields.into()]
        }
        _ => Vec::new(),
    }
}

/// The reverse of [`section_to_items`].
fn items_to_section(section: &str, mut items: Vec<Json>) -> Json {
    if !WHOLE_SECTIONS.contains(&section) {
        for event in items.iter_mut().filter(|_| section == EVENTS).filter_map(Json::as_object_mut) {
            event.remove("id");
        }
        return items.into();
    }
    if COUNT_SECTIONS.contains(&section) {
        return items.first().and_then(|item| item.get("count")).cloned().unwrap_or(json!(0));
    }
    let Some(Json::Object(mut fields)) = items.pop() else { return Json::Null };
    fields.remove("id");
    fields.remove("entries").unwrap_or(Json::Object(fields))
}

/// The item after the edit; `None` for a removal.
fn desired_item(edit: &ItemEdit) -> Option<Json> {
    let mut item = edit.item.clone()?;
    item.as_object_mut()?.entry("id").or_insert_with(|| edit.id.as_str().into());
    if edit.section == EVENTS {
        item["type"] = edit.id.as_str().into();
    }
    Some(item)
}

/// Finds the item that an edit targets.
fn find_target_item(edit: &ItemEdit, files: &PlaybookFiles) -> Option<Json> {
    Some(find_item(files, &edit.section, &edit.id)?.1)
}

/// An edit of `base_files` as one of `current`, with the changes of both. The error describes a conflict.
pub(crate) fn rebase_edit(
    edit: ItemEdit,
    base_files: &PlaybookFiles,
    current: &PlaybookFiles,
    winner: Option<Winner>,
) -> Result<ItemEdit, String> {
    let base = find_target_item(&edit, base_files);
    let edited = desired_item(&edit);
    let current = find_target_item(&edit, current);
    if is_same_item(base.as_ref(), current.as_ref()) {
        return Ok(edit);
    }
    let versions = Versions { base: base.as_ref(), edited: edited.as_ref(), current: current.as_ref() };
    let item = merge(versions, &format!("{}.{}", edit.section, edit.id), winner).map_err(|field| {
        elide_middle(format!(
            "somebody else has changed {field} meanwhile; open it again and repeat your change"
        ))
    })?;
    let action = match (&item, edit.action) {
        (None, _) => EditAction::Remove,
        (Some(_), EditAction::Create) if current.is_none() => EditAction::Create,
        (Some(_), _) => EditAction::Replace,
    };
    Ok(ItemEdit { action, item, ..edit })
}

fn apply(files: &mut PlaybookFiles, edit: &ItemEdit) -> Result<(), Problem> {
    let ItemEdit { section, id, .. } = edit;
    let existing = find_item(files, section, id);
    let desired = desired_item(edit);
    if is_same_item(existing.as_ref().map(|(_, item)| item), desired.as_ref()) {
        return Ok(());
    }
    if existing.is_some() && edit.action == EditAction::Create {
        let detail = format!("{section} already has an item with the id {id}; choose another id");
        return Err(Problem::conflict("item_exists", detail));
    }
    if section == OFFERS
        && let Some((rows, row)) = Rows::find(files, id)
    {
        let index = rows.file;
        files[index].1 =
            rows.edit(row, desired.as_ref()).map_err(|detail| Problem::bad_request("bad_request", detail))?;
        return Ok(());
    }

    let (new_name, shared_file) = if section == TRAINED_MODELS {
        let name = format!("model-{}.yaml", id.replace(|ch: char| !ch.is_ascii_alphanumeric(), "_"));
        let index = files.iter().position(|(other, _)| *other == name);
        (name, index)
    } else {
        (format!("{section}.yaml"), existing.is_none().then(|| file_for_new_item(files, section)).flatten())
    };
    let Some(index) = existing.map(|(index, _)| index).or(shared_file) else {
        files.push((new_name, new_file(section, &items_to_section(section, Vec::from_iter(desired)))));
        return Ok(());
    };
    if MULTI_FILE_SECTIONS.contains(&section.as_str()) {
        for (other, _) in Vec::from_iter(find_fragments(files, section, id).skip(1)) {
            write_item(&mut files[other], edit, Some(json!({"entries": []})))?;
        }
    }
    write_item(&mut files[index], edit, desired)
}

fn write_item(
    (name, text): &mut (String, String),
    edit: &ItemEdit,
    desired: Option<Json>,
) -> Result<(), Problem> {
    let ItemEdit { section, id, .. } = edit;
    let shortened = shorten(text, section, id);
    let rewritten = match YamlFile::parse(&shortened.text) {
        // The file has comments only.
        None => Some(format!(
            "{text}\n{}",
            new_file(section, &items_to_section(section, Vec::from_iter(desired)))
        )),
        Some(file) => with_item(file.to_json(), edit, desired)
            .and_then(|document| shortened.restore(&file.rewrite(&document)?)),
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
    let starts_section = |line: &str| {
        line.trim_start_matches(['{', '"'])
            .strip_prefix(section)
            .is_some_and(|rest| rest.starts_with([':', '"']))
    };
    let candidates = Vec::from_iter(
        (0..files.len())
            .filter(|index| !is_table_file(&files[*index].0) && files[*index].1.lines().any(starts_section)),
    );
    let section_file = files.iter().position(|(name, _)| name.strip_suffix(".yaml") == Some(section));
    section_file.or(if let [only] = candidates[..] { Some(only) } else { None })
}

fn with_item(mut document: Json, edit: &ItemEdit, desired: Option<Json>) -> Option<Json> {
    let list = document.as_object_mut()?.entry(edit.section.as_str()).or_insert(Json::Null);
    let mut items = section_to_items(&edit.section, list.take());
    match items.iter().position(|item| plain_text(&item["id"]) == edit.id) {
        Some(index) => drop(items.splice(index..=index, desired)),
        None => items.extend(desired),
    }
    *list = items_to_section(&edit.section, items);
    Some(document)
}

/// The items that differ between two versions.
pub(crate) fn item_changes(before: &PlaybookFiles, after: &PlaybookFiles) -> Vec<ItemChange> {
    let [old_rows, new_rows] = rows::changed(before, after, ROW_CHANGES_MAX);
    let [old, new] = [(before, after, old_rows), (after, before, new_rows)].map(|(files, others, rows)| {
        let mut items =
            BTreeMap::from_iter(rows.into_iter().map(|(id, item)| ((OFFERS.to_owned(), id), item)));
        for (name, text) in files.iter().filter(|file| !is_table_file(&file.0) && !others.contains(file)) {
            let counterpart = others.iter().find(|(other, _)| other == name).map_or("", |(_, text)| text);
            let shortened = hide_common_offers(text, counterpart);
            let Some(Json::Object(sections)) = YamlFile::parse(&shortened.text).map(|file| file.to_json())
            else {
                continue;
            };
            for (section, list) in sections.into_iter().filter(|(section, _)| SECTIONS.contains(section)) {
                let list = if MULTI_FILE_SECTIONS.contains(&section.as_str()) {
                    Vec::from_iter(find_item(files, &section, &section).map(|(_, item)| item))
                } else {
                    section_to_items(&section, list)
                };
                let keyed = list.into_iter().map(|item| ((section.clone(), plain_text(&item["id"])), item));
                items.extend(keyed.filter(|((_, id), _)| !shortened.is_placeholder(id)));
            }
        }
        items
    });
    let keys: BTreeSet<&(String, String)> = old.keys().chain(new.keys()).collect();
    let changed = keys.into_iter().filter(|key| !is_same_item(old.get(*key), new.get(*key)));
    let change = |key: &(String, String)| {
        let (section, id) = key.clone();
        let before = old.get(key).cloned();
        let item = new.get(key).cloned();
        let price = |item: &Option<Json>| item.as_ref().filter(|_| section == "offers")?["price"].as_f64();
        let prices = price(&before).zip(price(&item)).filter(|(old, new)| old != new);
        ItemChange {
            is_large_price_change: prices.is_some_and(|(old, new)| is_large_change(old, new)),
            old_price_in: prices
                .zip(item.as_ref())
                .map_or_else(Vec::new, |((old, _), offer)| find_price_mentions(old, offer, after)),
            section,
            id,
            before,
            after: item,
        }
    };
    changed.take(ITEM_CHANGES_MAX).map(change).collect()
}

/// Hides the offers that both versions of a file can hide.
fn hide_common_offers<'a>(text: &'a str, counterpart: &str) -> ShortenedFile<'a> {
    let others = ShortenedFile::new(counterpart, |_| false);
    let others: HashSet<&str> = others.hidden_offers().collect();
    ShortenedFile::new(text, |offer| !others.contains(offer))
}

/// The paths in an offer, and in the shared texts that it references, that mention this price.
fn find_price_mentions(price: f64, offer: &Json, files: &PlaybookFiles) -> Vec<String> {
    let mut paths = Vec::new();
    for key in ["title", "content", "variants", "value"] {
        find_price(&offer[key], price, key, &mut paths);
    }
    let owners = offer["variants"].as_array().into_iter().flatten().chain([offer]);
    let contents =
        owners.filter_map(|owner| owner["content"].as_object()).flat_map(|by_channel| by_channel.values());
    let names = contents.filter_map(|content| content["text"].as_str()).filter(|text| !text.contains(' '));
    for name in names.collect::<BTreeSet<_>>() {
        if let Some((_, text)) = find_item(files, "texts", name) {
            find_price(&text, price, &format!("texts.{name}"), &mut paths);
        }
    }
    paths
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
        let consolidated = "suppress: [{count: 1}, {count: 3}]\nevents: [{type: paid}, {type: left}]\n";
        assert_eq!(after, files([consolidated, "suppress: []\n"]));
        assert_eq!(apply_all(after.clone(), &edits).unwrap(), after);
        let changes = item_changes(&before, &after);
        assert_eq!((&*changes[0].id, &changes[1].after), ("left", &edits[0].item));
    }
}
