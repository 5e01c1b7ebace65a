//! `rapport playbook test`, and the scenarios in tests/scenarios.

pub mod real_node;

use crate::harness::{CommandOutput, rapport};
use std::fs;
use std::path::PathBuf;

/// The topic that uses every kind of timeline entry.
const TIMELINE_DIR: &str = "scenarios/timeline";

const SCENARIO: &str = r#"scenarios:
  - name: reminder
    start: 2027-03-01T09:00:00+01:00
    customers:
      ann: {tags: {phone: "+491705550100"}}
    timeline:
      - {at: 0s, event: bill.overdue, data: {bill: b-1}}
    until: 14d
    expect:
      - {at: 0s, message: sms, contains: overdue}
      - {at: 5d, message: sms, contains: Last}
"#;

fn topics() -> Vec<PathBuf> {
    let mut topics = Vec::from_iter(fs::read_dir("scenarios").unwrap().map(|entry| entry.unwrap().path()));
    topics.sort();
    topics
}

/// Runs a command on a directory with this scenario file.
fn run(command: &str, scenario: &str, args: &[&str]) -> CommandOutput {
    let dir = tempfile::tempdir().unwrap();
    fs::copy(format!("{TIMELINE_DIR}/playbook.yaml"), dir.path().join("playbook.yaml")).unwrap();
    fs::write(dir.path().join("a.test.yaml"), scenario).unwrap();
    rapport(&[&["playbook", command, dir.path().to_str().unwrap()], args].concat())
}

/// Each case replaces a text of [`SCENARIO`], which must then fail with this output.
fn check_failures(cases: &[(&str, &str, &str)]) {
    for (from, to, expected) in cases {
        let output = run("test", &SCENARIO.replacen(from, to, 1), &[]);
        assert!(output.exit_code == 1 && output.stdout.contains(expected), "{to}: {output:?}");
    }
}

#[test]
fn all_scenarios_pass() {
    let outputs = topics().into_iter().map(|topic| rapport(&["playbook", "test", topic.to_str().unwrap()]));
    let failures =
        outputs.filter(|output| output.exit_code != 0).map(|output| output.stdout + &output.stderr);
    let failures: String = failures.collect();
    assert!(failures.is_empty(), "{failures}");
}

#[test]
fn a_missing_or_unexpected_message_fails_with_the_reason() {
    check_failures(&[
        ("at: 5d", "at: 4d", "a.test.yaml:11: missing {at: 4d, message: sms, contains: Last}"),
        ("- {at: 5d", "# {at: 5d", "a.test.yaml:2: unexpected message at 5d for ann"),
        ("contains: Last", "count: 2", "missing 1 of"),
        ("phone: \"+491705550100\"", "balance: 1", "journey:dunning/remind: no_address"),
        ("message: sms, contains: Last", "tags: {balance: 1}", "but balance is null"),
        ("message: sms, contains: Last", "journey: dunning, state: running", "but it has ended"),
        ("{bill: b-1}", "{}", "a.test.yaml:7: bad_event_data"),
        ("event: bill.overdue, data: {bill: b-1}", "response: accepted", "nothing that fits"),
    ]);
}

#[test]
fn a_vague_expectation_leaves_a_precise_one_its_message() {
    let scenario = SCENARIO.replace("at: 0s, message: sms, contains: overdue", "message: sms");
    run("test", &scenario.replace("at: 5d", "at: 0s").replace("Last", "overdue"), &[]).assert_success();
}

#[test]
fn an_invalid_scenario_gets_file_line_and_fix() {
    for (from, to, line, fix) in [
        ("2027-03-01T09:00:00+01:00", "Monday", 3, "write a time such as"),
        ("phone", "phon", 5, "did you mean phone?"),
        ("{tags", "{control_groups: [universl], tags", 5, "did you mean universal?"),
        ("timeline", "timelime", 6, "did you mean timeline?"),
        ("bill.overdue", "bill.overdu", 7, "did you mean bill.overdue?"),
        ("at: 0s", "at: 15d", 7, "between start and until"),
        ("at: 0s", "at: 0s, customer: anne", 7, "did you mean ann?"),
        (
            "event: bill.overdue, data: {bill: b-1}",
            "campaign: c, journey: duning",
            7,
            "did you mean dunning?",
        ),
        ("at: 5d", "at: 5 days", 11, "write an offset"),
        ("contains: Last", "contains: 39.90", 11, "in quotes"),
    ] {
        let output = run("test", &SCENARIO.replacen(from, to, 1), &["--json"]);
        let finding = &output.json()["findings"][0];
        assert!(
            output.exit_code == 1 && finding["file"] == "a.test.yaml" && finding["line"] == line,
            "{output:?}"
        );
        assert!(finding["fix"].as_str().unwrap().contains(fix), "{output:?}");
    }
}

#[test]
fn a_run_is_deterministic_and_needs_a_scenario() {
    let test = |name| rapport(&["playbook", "test", TIMELINE_DIR, name, "--json"]);
    assert_eq!(test("campaign").assert_success().stdout, test("campaign").stdout);
    assert_eq!(test("no such name").exit_code, 2);
    assert_eq!(run("test", "scenarios: []", &[]).exit_code, 2);
}

#[test]
fn scenarios_are_no_part_of_the_playbook() {
    let id = |scenario| run("validate", scenario, &["--json"]).assert_success().json()["id"].take();
    assert_eq!(id(SCENARIO), id(""));
    assert_eq!(id("scenarios: [{"), id(""));
}
