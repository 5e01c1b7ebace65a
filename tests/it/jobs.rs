//! Counts and samples from the command line, and the jobs behind them.

use crate::harness::{Home, rapport};
use serde_json::json;

#[test]
fn the_command_line_counts_in_a_job_and_shows_it() {
    let home = Home::new();
    let node = home.start();
    (0..5).for_each(|n| node.client().grant(&format!("c{n}")));
    let run = |words: &[&str]| rapport(&[words, &["--server", node.server()]].concat());

    let count = run(&["customer", "count", "--json"]).assert_success().json();
    assert_eq!((&count["count"], &count["job"]["state"]), (&json!(5), &json!("complete")));
    assert_eq!(run(&["customer", "count"]).assert_success().stdout.trim(), "5 of 5 customers");
    assert_eq!(run(&["customer", "count", "--segment", "t.no_such_tag > 1"]).exit_code, 1);

    let id = count["job"]["id"].as_str().unwrap();
    assert!(run(&["job", "list"]).assert_success().stdout.contains(id));
    assert!(run(&["job", "show", id]).assert_success().stdout.contains("100.0 %"));
    assert_eq!(run(&["job", "cancel", id, "--json"]).assert_success().json()["state"], "complete");
    assert!(run(&["job", "show", "nothing"]).stderr.contains("rapport job list"));

    let quality = run(&["tags", "quality", "--json"]).assert_success().json();
    assert_eq!((&quality["customers"], &quality["complete"]), (&json!(5), &json!(true)));
}
