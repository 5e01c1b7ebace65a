//! The tutorials and guides run as written.

mod agent;
mod change_log;

use crate::harness::manual::run_page;
use std::fs;
use tests::root;

/// It plays a demo on three nodes, which takes minutes in an unoptimised build.
const CLUSTER_TUTORIAL: &str = "docs/tutorials/demo-cluster.md";

#[test]
fn every_tutorial_runs_as_written() {
    tests::needs!("curl", "jq");
    for page in fs::read_dir(root().join("docs/tutorials")).expect("the tutorials") {
        let page = format!("docs/tutorials/{}", page.expect("a page").file_name().display());
        if page != CLUSTER_TUTORIAL {
            run_page(&page);
        }
    }
}

#[test]
#[ignore = "long"]
fn the_tutorial_on_the_cluster_runs_as_written() {
    tests::needs!("jq");
    run_page(CLUSTER_TUTORIAL);
}

#[test]
fn the_guide_to_modelling_customers_runs_as_written() {
    tests::needs!("curl", "jq");
    run_page("docs/how-to/model-your-customers.md");
}
