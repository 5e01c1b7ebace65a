//! Until an upgrade is finalised, the hand-written encodings produce the bytes of the previous release.

use crate::fixture::request;
use crate::golden_sample::with_a_past;
use engine::command::Command;
use engine::customer::fact;
use playbook::base::decision_request::Direction;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use std::fs;

const GOLDEN: &str = "../tests/data/formats/bytes.txt";
/// The version of the golden file.
const RELEASED: ClusterVersion = ClusterVersion::V1;

#[test]
fn bytes_change_only_behind_a_cluster_version() {
    RELEASED.activate();
    let lines =
        Vec::from_iter(samples().iter().map(|(name, bytes)| format!("{name}: {}", bytes.escape_ascii())));
    if std::env::var_os("RAPPORT_WRITE_FORMATS").is_some() {
        fs::write(GOLDEN, lines.join("\n") + "\n").unwrap();
    }
    let golden = fs::read_to_string(GOLDEN).unwrap();
    for (found, expected) in lines.iter().zip(golden.lines()) {
        assert_eq!(found, expected, "see CONTRIBUTING.md#change-a-format");
    }
    assert_eq!(lines.len(), golden.lines().count());
}

fn samples() -> Vec<(&'static str, Vec<u8>)> {
    let mut ann = with_a_past();
    let mut samples = vec![("snapshot", ann.snapshot.clone())];
    for (channel, direction) in [("sms", Direction::Outbound), ("app", Direction::Inbound)] {
        ann.event("usage", &[("mb", Value::Int(7))]);
        let outcome = ann.apply(&Command::Decide(Box::new(request(channel, direction))));
        let (mut bodies, personal) = fact::encode(&outcome.facts);
        fact::append_outcome_changes(&mut bodies, &outcome.evidence);
        samples.extend([("facts", bodies), ("personal facts", personal)]);
    }
    let frames = ann.customer().log_decisions(&ann.logged);
    samples.extend(frames.into_iter().map(|frame| ("logged decision", frame.bytes)));
    samples.push(("snapshot delta", storage::delta::diff(&samples[0].1, &ann.snapshot)));
    samples
}
