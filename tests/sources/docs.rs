//! Every Markdown file names only what exists: pages, headings, images and source files.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use tests::harness::manual::{anchor, link_resolves};
use tests::root;

/// Where a path in backticks may begin: `state/profile/consent.rs` is said of the actors, `wire.rs` of nobody.
const ROOTS: &[&str] = &[
    "",
    "actors/src",
    "actors/engine/src",
    "node/src",
    "node/runtime/src",
    "node/web/src",
    "cluster/src",
    "storage/src",
    "ops/src",
    "docs",
];

#[test]
fn every_link_and_every_source_file_that_the_docs_name_exists() {
    let pages = pages_in(root());
    let root = root();
    assert!(pages.len() > 90, "the pages are where they were");
    let missing: Vec<String> = pages.iter().flat_map(|page| missing_in(root, page)).collect();
    assert_eq!(missing, Vec::<String>::new());
}

#[test]
fn headings_become_anchors_as_readers_of_markdown_make_them() {
    let check = |heading: &str, expected: &str| assert_eq!(anchor(heading), expected, "{heading}");
    check("## Not here yet", "not-here-yet");
    check("# `offers`: what can be chosen", "offers-what-can-be-chosen");
    check("### P x C, and more!", "p-x-c-and-more");
}

#[test]
fn the_images_are_small_and_each_is_shown() {
    let pages =
        String::from_iter(pages_in(root()).iter().map(|page| fs::read_to_string(page).expect("a page")));
    let files =
        fs::read_dir(root().join("docs/images")).expect("the images").map(|file| file.expect("a file"));
    let mut bytes = 0;
    for file in files.filter(|file| file.file_name() != "update") {
        assert!(pages.contains(&format!("images/{})", file.file_name().display())), "no page shows {file:?}");
        bytes += file.metadata().expect("a size").len();
    }
    assert!((1..750_000).contains(&bytes), "{bytes} bytes");
}

/// The Markdown files below a directory, except hidden ones and what builds leave.
fn pages_in(dir: &Path) -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for entry in fs::read_dir(dir).expect("a directory").map(|entry| entry.expect("an entry")) {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.ends_with(".md") {
            pages.push(entry.path());
        } else if entry.file_type().is_ok_and(|kind| kind.is_dir())
            && !name.starts_with('.')
            && !["target", "node_modules"].contains(&&*name)
        {
            pages.extend(pages_in(&entry.path()));
        }
    }
    pages
}

fn missing_in(root: &Path, page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).expect("a page");
    let links = links(&text).into_iter().filter(|link| !link_resolves(page, link));
    let files = source_files(&text).into_iter().filter(|file| !file_exists(root, file));
    let name = page.strip_prefix(root).expect("below the workspace").display();
    links.chain(files).map(|what| format!("{name}: {what}")).collect()
}

/// Targets of images, and of links to other pages or headings; those that lead out of the project are not followed.
fn links(text: &str) -> BTreeSet<String> {
    let targets = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    targets.filter(|target| !target.contains("://") && !target.contains(' ')).map(str::to_owned).collect()
}

/// Paths of source files in backticks, those with a folder.
fn source_files(text: &str) -> BTreeSet<String> {
    let quoted = text.split('`').skip(1).step_by(2);
    quoted
        .filter(|file| file.ends_with(".rs") && file.contains('/') && !file.contains('*'))
        .map(str::to_owned)
        .collect()
}

fn file_exists(root: &Path, file: &str) -> bool {
    ROOTS.iter().any(|dir| root.join(dir).join(file).exists())
}
