//! The key tables in docs/reference/playbook/ match the schema, and the examples together form a valid playbook.
//!
//! The pages are written by hand. Only the text between `<!-- keys of .. -->` and `<!-- end of keys -->` is generated.

#![allow(clippy::unwrap_used, reason = "a test")]

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// Set to write the tables into the pages instead of comparing them.
const WRITE: &str = "RAPPORT_WRITE_PLAYBOOK_PAGE";
const BEGIN: &str = "<!-- keys of ";
const END: &str = "<!-- end of keys -->";
/// The marker name of the table that lists all sections.
const WHOLE: &str = "the playbook";
const HEAD: &str = "| Key | Type | Meaning |\n|---|---|---|\n";
/// A map refers to an earlier one if they have this many keys in common. Fewer are easier to read in place.
const SHARED_KEYS_MIN: usize = 3;

/// The keys that the pages have described so far, each with the path of the first map that has it.
type Described = BTreeMap<String, String>;

/// The text of each page, by file name.
type Pages = BTreeMap<String, String>;

#[test]
fn key_tables_match_the_schema() {
    let pages = pages();
    let schema: Schema = serde_json::from_slice(&rapport(&["playbook", "schema"]).stdout).unwrap();
    let mut described = Described::new();
    for (name, page) in &pages {
        let fresh = with_tables(page, &schema, &pages, &mut described);
        if std::env::var_os(WRITE).is_some() {
            std::fs::write(folder().join(name), &fresh).unwrap();
        } else {
            assert!(*page == fresh, "{name} has outdated tables; regenerate them with {WRITE}=1");
        }
    }
    assert_eq!(page_of(WHOLE, &pages), Some("README.md"));
}

#[test]
fn the_examples_are_one_playbook_without_a_finding() {
    let dir = tempfile::tempdir().unwrap();
    let mut count = 0;
    for (name, page) in pages() {
        for (index, rest) in page.split("\n```yaml\n").skip(1).enumerate() {
            count += 1;
            let file = format!("{}-{index:02}.yaml", name.trim_end_matches(".md"));
            std::fs::write(dir.path().join(file), rest.split_once("\n```").unwrap().0).unwrap();
        }
    }
    assert!(count > 20, "{count} examples");
    let output = rapport(&["playbook", "validate", "--json", dir.path().to_str().unwrap()]);
    let found: Json = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(found["findings"], serde_json::json!([]), "files are named by page and example number");
    assert_eq!(found["valid"], true);
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/playbook")
}

fn pages() -> Pages {
    let names = std::fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().file_name());
    names
        .map(|name| name.into_string().unwrap())
        .filter(|name| Path::new(name).extension().is_some_and(|extension| extension == "md"))
        .map(|name| (name.clone(), std::fs::read_to_string(folder().join(name)).unwrap()))
        .collect()
}

/// The page that has the table for `path`.
fn page_of<'a>(path: &str, pages: &'a Pages) -> Option<&'a str> {
    let marker = format!("{BEGIN}{path} -->");
    pages.iter().find(|(_, page)| page.contains(&marker)).map(|(name, _)| name.as_str())
}

fn rapport(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_rapport")).args(args).output().unwrap()
}

/// What the page needs of a JSON Schema.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Schema {
    /// The type in the page's words, where JSON's own say too little.
    title: Option<String>,
    description: String,
    #[serde(rename = "type")]
    kind: Json,
    #[serde(rename = "enum")]
    words: Vec<String>,
    default: Option<Json>,
    required: Vec<String>,
    properties: Properties,
    items: Option<Box<Schema>>,
    #[serde(rename = "additionalProperties")]
    others: Option<Others>,
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Others {
    Allowed(#[allow(dead_code, reason = "only its type matters")] bool),
    Named(Box<Schema>),
}

/// Keys in the order of the schema, which puts first what matters most.
#[derive(Debug, Default)]
struct Properties(Vec<(String, Schema)>);

impl<'de> Deserialize<'de> for Properties {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct InOrder;
        impl<'de> Visitor<'de> for InOrder {
            type Value = Properties;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("keys and what they mean")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Properties, A::Error> {
                let mut entries = Vec::new();
                while let Some(entry) = map.next_entry()? {
                    entries.push(entry);
                }
                Ok(Properties(entries))
            }
        }
        deserializer.deserialize_map(InOrder)
    }
}

impl Schema {
    /// The map with known keys that this is, or holds, and how a path goes on to them.
    fn inner(&self) -> Option<(&'static str, &Schema)> {
        let has_keys = |schema: &&Schema| !schema.properties.0.is_empty();
        if has_keys(&self) {
            return Some((".", self));
        }
        let items = self.items.as_deref().filter(has_keys).map(|items| ("[].", items));
        items.or(match &self.others {
            Some(Others::Named(schema)) => Some(&**schema).filter(has_keys).map(|schema| (".*.", schema)),
            _ => None,
        })
    }

    /// The map at `events.updates`.
    fn at(&self, path: &str) -> &Schema {
        path.split('.').fold(self, |schema, key| {
            let known = schema.properties.0.iter().find(|(name, _)| name == key);
            let (_, found) = known.unwrap_or_else(|| panic!("the schema has no {key} of {path}"));
            found.inner().unwrap_or_else(|| panic!("{path} has no keys")).1
        })
    }

    fn type_label(&self) -> String {
        if let Some(title) = &self.title {
            return title.clone();
        }
        if !self.words.is_empty() {
            return self.words.iter().map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ");
        }
        match self.kind.as_str() {
            Some("string") => "text",
            Some("array") => "list",
            Some("object") => "map",
            Some(other) => other,
            None => "any value",
        }
        .to_owned()
    }
}

/// The page with every table regenerated.
fn with_tables(page: &str, schema: &Schema, pages: &Pages, described: &mut Described) -> String {
    let mut parts = page.split(BEGIN);
    let mut fresh = parts.next().unwrap().to_owned();
    for part in parts {
        let (path, rest) = part.split_once(" -->").unwrap();
        let (_, after) = rest.split_once(END).unwrap_or_else(|| panic!("the keys of {path} have no end"));
        let table = match path {
            WHOLE => sections(schema, pages),
            _ => table(path, schema, pages, described),
        };
        let _ = write!(fresh, "{BEGIN}{path} -->\n{table}{END}{after}");
    }
    fresh
}

/// Links to the sections that have keys, by page, and a table of the other sections.
fn sections(schema: &Schema, pages: &Pages) -> String {
    let mut links: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    let mut table = HEAD.to_owned();
    for (name, section) in &schema.properties.0 {
        if section.inner().is_some() {
            let page = page_of(name, pages).unwrap_or_else(|| panic!("no page has a table for {name}"));
            links.entry(page).or_default().push(format!("[`{name}`]({page}#{name})"));
        } else {
            table += &row(name, section, false);
        }
    }
    let mut list = String::new();
    for (page, links) in links {
        let title = pages[page].lines().next().unwrap().trim_start_matches("# ");
        let _ = writeln!(list, "* [{title}]({page}): {}", links.join(", "));
    }
    format!("{list}\n{table}")
}

fn table(path: &str, schema: &Schema, pages: &Pages, described: &mut Described) -> String {
    HEAD.to_owned() + &rows(path, "", schema.at(path), pages, described)
}

/// A row for each key, followed by the keys inside it unless these have a table of their own.
/// Keys that are already described in the same words, with the same keys inside them, share a last row.
fn rows(path: &str, prefix: &str, map: &Schema, pages: &Pages, described: &mut Described) -> String {
    let mut repeated: BTreeMap<String, Vec<&String>> = BTreeMap::new();
    for (key, schema) in &map.properties.0 {
        let description = format!("{}{:?}", row(key, schema, map.required.contains(key)), schema.inner());
        let first = described.entry(description).or_insert_with(|| path.to_owned());
        repeated.entry(first.clone()).or_default().push(key);
    }
    repeated.retain(|first, keys| first != path && keys.len() >= SHARED_KEYS_MIN);
    let mut table = String::new();
    for (key, schema) in &map.properties.0 {
        if repeated.values().any(|keys| keys.contains(&key)) {
            continue;
        }

        table += &row(&format!("{prefix}{key}"), schema, map.required.contains(key));
        let path = format!("{path}.{key}");
        if let Some((joint, inner)) = schema.inner().filter(|_| page_of(&path, pages).is_none()) {
            table += &rows(&path, &format!("{prefix}{key}{joint}"), inner, pages, described);
        }
    }
    for (first, keys) in repeated {
        let keys = Vec::from_iter(keys.iter().map(|key| format!("`{prefix}{key}`")));
        let section = first.split('.').next().unwrap();
        let page = page_of(section, pages).unwrap();
        let _ = writeln!(table, "| {} | | As in [`{first}`]({page}#{section}). |", keys.join(", "));
    }
    table
}

fn row(name: &str, schema: &Schema, is_required: bool) -> String {
    assert!(!schema.description.is_empty(), "the schema does not describe {name}");
    let (required, default) = match &schema.default {
        _ if is_required => (" (required)", String::new()),
        Some(value) => ("", format!(" Default: `{}`.", as_written(value))),
        None => ("", String::new()),
    };
    let meaning = schema.description.replace('|', "\\|");
    format!("| `{name}` | {}{required} | {meaning}{default} |\n", schema.type_label())
}

/// A value as one writes it in YAML.
fn as_written(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Object(map) => {
            let entries = map.iter().map(|(key, value)| format!("{key}: {}", as_written(value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}
