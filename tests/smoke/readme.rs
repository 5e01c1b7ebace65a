//! The README runs as written: each of its commands and files, in their order.

use crate::harness::manual::run_text;
use std::fs;
use tests::root;

/// From here on, the README needs nothing that it has shown before.
const CLUSTER_HEADING: &str = "\n## Scale by CLI\n";

fn readme() -> String {
    fs::read_to_string(root().join("README.md")).expect("the README")
}

#[test]
fn the_readme_leads_from_the_demo_to_tariffs_and_recharges() {
    tests::needs!("curl", "jq");
    let readme = readme();
    let (one_node, _) = readme.split_once(CLUSTER_HEADING).expect("the heading");
    let home = run_text("README.md", one_node);

    let rehearsal = fs::read_to_string(home.path().join("trial/rehearsal.html")).expect("the rehearsal");
    assert!(rehearsal.contains("Journey prepaid-win-back"), "{rehearsal}");
    assert!(!rehearsal.contains("Reached nobody"), "{rehearsal}");
}

#[test]
fn the_readme_has_no_block_that_the_tests_would_skip() {
    for (at, part) in readme().split("\n```").enumerate() {
        let is_prose = at % 2 == 0;
        if is_prose {
            assert!(!part.contains("\n\n    "), "an indented block is not run: {part}");
        } else {
            let starts = ["sh\n", "json", "yaml\n# playbook/", "text\n"];
            assert!(starts.iter().any(|start| part.starts_with(start)), "this block is not run: {part}");
        }
    }
}

mod slow {
    use super::{CLUSTER_HEADING, readme, run_text};

    #[test]
    fn the_cluster_of_the_readme_scales_down() {
        tests::needs!("jq");
        let readme = readme();
        let (_, cluster) = readme.split_once(CLUSTER_HEADING).expect("the heading");
        run_text("README.md", cluster);
    }
}
