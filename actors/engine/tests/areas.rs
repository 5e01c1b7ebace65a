//! The rules of the engine's layout that the compiler does not check. See "The engine" in ARCHITECTURE.md.
#![allow(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// More entries than this no longer fit on a screen, and call for a subject of their own.
const FOLDER_ENTRIES_MAX: usize = 20;

/// A source file without its comments and tests.
struct Source {
    /// Relative to `src`.
    path: String,
    code: String,
}

impl Source {
    fn new(path: &str, text: &str) -> Source {
        let without_tests = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let lines = without_tests.lines().map(|line| line.split("//").next().unwrap());
        Source { path: path.to_owned(), code: lines.collect::<Vec<_>>().join("\n") }
    }

    fn area(&self) -> &str {
        self.path.split('/').next().unwrap()
    }

    /// The name and the parameters of each method of `Customer` in this file.
    fn customer_methods(&self) -> Vec<(&str, &str)> {
        let mut methods = Vec::new();
        for block in self.code.split("\nimpl Customer {").skip(1) {
            let block = block.split("\n}").next().unwrap();
            for method in block.split(" fn ").skip(1) {
                let (name, parameters) = method.split_once('(').unwrap();
                methods.push((first_word(name), parameters.trim_start()));
            }
        }
        methods
    }
}

#[test]
fn an_area_uses_only_those_below_it() {
    assert_eq!(upward_uses(&sources()), Vec::<String>::new());

    let planted = [
        Source::new("turn/view.rs", "\nimpl Customer {\n    pub fn view(&self) {}\n}"),
        Source::new("policy/caps.rs", "use crate::state::Customer;\nuse crate::sending::outbox;"),
        Source::new("profile/tags.rs", "//! See [`crate::turn`].\nfn f() { customer\n    .view() }"),
    ];
    assert_eq!(upward_uses(&planted), ["policy/caps.rs uses sending", "profile/tags.rs calls view in turn"]);
}

#[test]
fn only_the_turn_changes_a_whole_customer() {
    assert_eq!(whole_customer_writers(&sources()), Vec::<&str>::new());

    let method = "\nimpl Customer {\n    fn clear(\n        &mut self,\n    ) {}\n}";
    let planted = [
        Source::new("turn/a.rs", method),
        Source::new("orders/b.rs", method),
        Source::new("orders/c.rs", "fn clear(customer: &mut Customer) {}"),
    ];
    assert_eq!(whole_customer_writers(&planted), ["orders/b.rs", "orders/c.rs"]);
}

#[test]
fn the_engine_reads_no_state_of_the_process() {
    for source in sources() {
        for read in ["is_active()", "::active()", "is_supported()", "::supported()"] {
            assert!(!source.code.contains(read), "{} has {read}: pass the value in", source.path);
        }

        // Booking a send slot is the one exception.
        let may_book = source.path == "sending/deferral/spreading.rs";
        assert!(may_book || !source.code.contains(".send_slots"), "{} uses the send slots", source.path);
    }
}

#[test]
fn no_folder_is_crowded() {
    for folder in paths().iter().filter(|path| path.is_dir()) {
        let count = fs::read_dir(folder).unwrap().count();
        assert!(count <= FOLDER_ENTRIES_MAX, "{} has {count} entries", folder.display());
    }
}

fn upward_uses(sources: &[Source]) -> Vec<String> {
    let areas = areas();
    let rank = |area: &str| areas.iter().position(|other| *other == area);

    let mut method_areas = BTreeMap::new();
    for source in sources {
        method_areas.extend(source.customer_methods().into_iter().map(|(name, _)| (name, source.area())));
    }

    let mut found = Vec::new();
    for source in sources {
        let is_above = |area: &str| rank(area).is_some() && rank(area) < rank(source.area());
        for area in source.code.split("crate::").skip(1).map(first_word).filter(|area| is_above(area)) {
            found.push(format!("{} uses {area}", source.path));
        }

        // In the state's own methods, `self` is mostly a section.
        let is_customer = source.code.contains("impl Customer") || source.code.contains("Mut<'_> {");
        let code: String = source.code.split_whitespace().collect();
        for (name, area) in method_areas.iter().filter(|(_, area)| is_above(area)) {
            let calls = |receiver: &str| code.contains(&format!("{receiver}.{name}("));
            let is_own = code.contains(&format!("fn{name}("));
            if calls("customer") || is_customer && calls("self") && !is_own {
                found.push(format!("{} calls {name} in {area}", source.path));
            }
        }
    }
    found
}

fn whole_customer_writers(sources: &[Source]) -> Vec<&str> {
    let mut found = Vec::new();
    for source in sources {
        let has_method =
            source.customer_methods().iter().any(|(_, parameters)| parameters.starts_with("&mut self"));
        let has_reference = source.code.contains("&mut Customer");

        // A forecast works on copies, and a snapshot's reader fills a new customer.
        let is_exempt = ["turn/", "forecast/", "state/snapshot"].iter().any(|at| source.path.starts_with(at));
        if !is_exempt && (has_method || has_reference) {
            found.push(&*source.path);
        }
    }
    found
}

/// The areas from top to bottom, as `lib.rs` declares them.
fn areas() -> Vec<&'static str> {
    include_str!("../src/lib.rs").split("\npub mod ").skip(1).map(first_word).collect()
}

fn first_word(text: &str) -> &str {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap()
}

fn sources() -> Vec<Source> {
    let paths = paths();
    let mut sources = Vec::new();
    for path in paths.iter().filter(|path| path.is_file() && !path.ends_with("tests.rs")) {
        let relative = path.strip_prefix(&paths[0]).unwrap().to_str().unwrap();
        sources.push(Source::new(relative, &fs::read_to_string(path).unwrap()));
    }

    assert!(sources.len() > 100, "the sources are where they were");
    sources
}

/// `src`, and all files and folders below it.
fn paths() -> Vec<PathBuf> {
    let mut paths = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("src")];
    let mut next = 0;
    while let Some(path) = paths.get(next).cloned() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        }
        next += 1;
    }
    paths
}
