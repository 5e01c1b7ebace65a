//! What nodes store or send to each other changes only behind a cluster version.
//!
//! Most of these types are private, and a sample would miss optional fields and rare variants. So this compares their declarations with
//! a golden file. `actors/tests/rules/formats.rs` compares the bytes of the hand-written encodings.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const GOLDEN: &str = "data/formats/declarations.txt";
/// The versions after that of the golden file. A declaration that names one, in its line or its comment, is left out.
const UNRELEASED: &[&str] = &["ClusterVersion::V2", "ClusterVersion::TEST"];
/// Their types count only if a stored type refers to them.
const NOT_STORED: &[&str] = &[
    "node/api/",
    "node/console/",
    "node/outbound/",
    "node/protocols/",
    "node/tables/",
    "node/runtime/src/options",
];
/// Macros that declare many formats.
const MACROS: &[&str] = &["sections! {", "keys! {"];
/// What else begins a declaration of a format, apart from `Deserialize`.
const OPENINGS: &[&str] = &[
    "enum FactKind",
    "enum WorkKind",
    "const WORDS: [&str",
    "VERSION: u",
    "const PROTOCOL:",
    "const FORMAT:",
    "fn write_form(",
    "fn encode(",
    "fn cell(timestamp",
    "fn body(self, at_ms",
    "const SNAPSHOT_EVERY:",
    " Serialize for ",
    "msgpack::write",
    "msgpack::to_vec",
];

#[test]
fn declarations_change_only_behind_a_cluster_version() {
    let found = inventory();
    if std::env::var_os("RAPPORT_WRITE_FORMATS").is_some() {
        fs::write(GOLDEN, String::from_iter(found.iter().flat_map(|line| [line.as_str(), "\n"]))).unwrap();
    }
    let golden = BTreeSet::from_iter(fs::read_to_string(GOLDEN).unwrap().lines().map(str::to_owned));
    let signed = |line: &String| format!("{} {line}", if found.contains(line) { '+' } else { '-' });
    let changes = Vec::from_iter(found.symmetric_difference(&golden).map(signed));
    assert!(changes.is_empty(), "{}\nSee CONTRIBUTING.md#change-a-format.", changes.join("\n"));
}

#[test]
fn only_a_gated_or_cosmetic_change_goes_unnoticed() {
    let source = "#[derive(Serialize, Deserialize)]\nstruct Hold {\n    id: u8,\n    at: i64,\n}\n";
    for (new, is_noticed) in [
        ("/// When.\npub at: i64,", false),
        ("at: i64,\n/// Since `ClusterVersion::TEST`.\n#[serde(default)]\nby: (\nu8,\n),", false),
        ("at: i64,\n/// Since `ClusterVersion::TEST`.\nby: u8,\nwhy: u8,", true),
        ("at: i64,\n/// Since `ClusterVersion::V1`.\nby: u8,", true),
        ("at: i64,\n#[serde(default)]\nby: u8,", true),
        ("#[serde(rename = \"time\")]\nat: i64,", true),
        ("at: String,", true),
        ("", true),
    ] {
        assert_eq!(
            declarations(&source.replace("at: i64,", new)) != declarations(source),
            is_noticed,
            "{new}"
        );
    }
}

/// Each declaration in one line, after the name of its crate.
fn inventory() -> BTreeSet<String> {
    let (mut stored, mut others, mut used) = (BTreeSet::new(), Vec::new(), BTreeSet::new());
    for path in
        ["cluster", "storage", "actors", "node"].iter().flat_map(|dir| sources(&Path::new("..").join(dir)))
    {
        let (source, path) =
            (fs::read_to_string(&path).unwrap(), path.to_str().unwrap().trim_start_matches("../"));
        let Some((name, _)) = path.split_once("/src/") else { continue };
        let found = declarations(&source).into_iter().map(|text| format!("{name}: {text}"));
        match NOT_STORED.iter().any(|prefix| path.starts_with(prefix)) {
            true => others.extend(found),
            false => stored.extend(found),
        }
        let stores =
            |line: &&str| ["Document<", "Document::<", "TaskKind<"].iter().any(|kind| line.contains(kind));
        used.extend(source.lines().filter(stores).flat_map(words));
    }
    used.extend(stored.iter().filter(|text| text.starts_with("node")).flat_map(|text| words(text)));
    loop {
        let is_used = |text: &mut String| type_name(text).is_some_and(|name| used.contains(&name));
        let referred = Vec::from_iter(others.extract_if(.., is_used));
        if referred.is_empty() {
            return stored;
        }
        used.extend(referred.iter().flat_map(|text| words(text)));
        stored.extend(referred);
    }
}

fn sources(path: &Path) -> Vec<PathBuf> {
    if path.file_stem().is_some_and(|stem| stem.to_string_lossy().ends_with("tests")) {
        Vec::new()
    } else if path.is_dir() {
        fs::read_dir(path).unwrap().flat_map(|entry| sources(&entry.unwrap().path())).collect()
    } else {
        Vec::from_iter(path.extension().filter(|extension| *extension == "rs").map(|_| path.to_owned()))
    }
}

/// Relies on rustfmt's layout.
fn declarations(source: &str) -> Vec<String> {
    let (mut lines, mut found) = (released_code(source).into_iter(), Vec::new());
    while let Some(line) = lines.next() {
        let is_derived = line.starts_with("#[derive(") && line.contains("Deserialize");
        if MACROS.iter().any(|name| line.ends_with(name)) {
            while let Some(first) = lines.next().filter(|line| *line != "}") {
                found.push(item(first, &mut lines));
            }
        } else if is_derived && line.contains("Serialize") || OPENINGS.iter().any(|text| line.contains(text))
        {
            found.push(item(line, &mut lines));
        }
    }
    found
}

/// Without comments, tests, and the items of unreleased versions.
fn released_code(source: &str) -> Vec<&str> {
    let (mut lines, mut code) = (source.lines().map(str::trim).filter(|line| !line.is_empty()), Vec::new());
    while let Some(line) = lines.next() {
        if line == "#[cfg(test)]" || UNRELEASED.iter().any(|version| line.contains(version)) {
            item(line, &mut lines);
        } else if !line.starts_with("//") {
            code.push(line);
        }
    }
    code
}

/// Consumes the item, field or statement that begins with `first`. Returns it without visibility and unrelated attributes.
fn item<'a>(first: &'a str, rest: &mut impl Iterator<Item = &'a str>) -> String {
    let (mut kept, mut depth, mut opening) = (Vec::new(), 0, first);
    for line in std::iter::once(first).chain(rest).filter(|line| !line.starts_with("//")) {
        if depth == 0 {
            opening = line;
        }
        let code = String::from_iter(line.split('"').step_by(2));
        depth += code.matches(['{', '(', '[']).count() as i64 - code.matches(['}', ')', ']']).count() as i64;
        if !line.starts_with("#[") || line.starts_with("#[serde") {
            kept.extend(line.split(' ').filter(|word| !["pub", "pub(crate)", "pub(super)"].contains(word)));
        }
        if depth <= 0 && !opening.starts_with("#[") && !line.ends_with('=') {
            break;
        }
    }
    kept.join(" ").replace(", }", " }")
}

fn words(text: &str) -> Vec<String> {
    text.split(|c: char| !c.is_alphanumeric()).map(str::to_owned).collect()
}

fn type_name(declaration: &str) -> Option<String> {
    words(declaration).into_iter().skip_while(|word| word != "struct" && word != "enum").nth(1)
}
