//! Finds and renames the references of a recipe. It can't be compiled alone, so the table of keys tells where they are.

use compiler::source::KeyPath;
use playbook::replies::REPLY_EVENT;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// The section of the words in rules and texts that name no tag.
pub(super) const WORDS: &str = "words";
/// A rule with this word needs the events that update the owned products.
pub(super) const OWNS: &str = "owns";

/// Pairs of section and id.
pub(super) type References = BTreeSet<(&'static str, String)>;

/// Gets a section and an id, and returns the id to write.
type Rename<'a> = dyn FnMut(&'static str, &str) -> String + 'a;

/// Adds everything in a document that could name a declaration.
pub(super) fn collect(document: &Json, references: &mut References) {
    rename(&mut document.clone(), KeyPath::ROOT, &mut |section, id| {
        references.insert((section, id.to_owned()));
        id.to_owned()
    });
}

pub(super) fn rename(value: &mut Json, path: KeyPath, new_id: &mut Rename<'_>) {
    match (value, path.names) {
        (Json::Array(items), _) => items.iter_mut().for_each(|item| rename(item, path, new_id)),
        (Json::String(id), Some(section)) if !id.starts_with("t.") => *id = new_id(section, id),
        (Json::String(text), _) => *text = rename_words(text, new_id),
        (Json::Object(fields), _) => {
            for (key, mut inner) in std::mem::take(fields) {
                if let Some((section, id)) = implied_by(&key, &inner) {
                    new_id(section, id);
                }
                if let Some(below) = path.join(&key) {
                    rename(&mut inner, below, new_id);
                }
                fields.insert(path.keyed_by.map(|section| new_id(section, &key)).unwrap_or(key), inner);
            }
        }
        _ => {}
    }
}

/// What a key needs beyond the names that the table declares.
fn implied_by<'a>(key: &str, value: &'a Json) -> Option<(&'static str, &'a str)> {
    match key {
        // Later steps read the answer from this event.
        "answers" => Some(("events", REPLY_EVENT)),
        "lasts" => Some((WORDS, OWNS)),
        "text" => Some(("texts", value.as_str()?)),
        _ => None,
    }
}

fn rename_words(text: &str, new_id: &mut Rename<'_>) -> String {
    let mut renamed = String::new();
    for part in text.split_inclusive(ends_word) {
        let word = part.trim_end_matches(ends_word);
        renamed += &match word.strip_prefix("t.") {
            Some(tag) => format!("t.{}", new_id("tags", tag)),
            None => new_id(WORDS, word),
        };
        renamed += &part[word.len()..];
    }
    renamed
}

pub(super) fn ends_word(ch: char) -> bool {
    !ch.is_alphanumeric() && !"._".contains(ch)
}
