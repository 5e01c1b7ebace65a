//! The README runs as written.

use crate::harness::manual::{run_page, shell};
use std::fs;
use tests::root;

#[test]
fn the_readme_runs_as_written() {
    tests::needs!("curl", "jq");
    run_page("README.md");
}

#[test]
fn the_recipe_in_the_readme_passes_its_test() {
    let dir = tempfile::tempdir().expect("a directory");
    let run = |script: &str| {
        let output = shell(dir.path(), script).output().expect("bash runs");
        assert!(output.status.success(), "{script}: {output:?}");
    };
    run("rapport init . && rapport recipe add abandoned-cart .");
    let readme = fs::read_to_string(root().join("README.md")).expect("the README");
    let blocks =
        Vec::from_iter(readme.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next()));
    assert_eq!(blocks.len(), 2);
    for (name, text) in ["abandoned-cart.yaml", "abandoned-cart.test.yaml"].into_iter().zip(blocks) {
        fs::write(dir.path().join("recipes").join(name), text).expect("written");
    }
    run("rapport playbook test . abandoned-cart");
}
