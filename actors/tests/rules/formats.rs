//! Until an upgrade is finalised, the hand-written encodings produce the bytes of the previous release.

use crate::aged::{Checked, encoded, impression_playbook, show};
use crate::fixture::{Subject, map, request};
use crate::golden_sample::with_history;
use crate::sample_playbook::telco_without_exploring;
use engine::state::fact;
use engine::state::offers::plans::{CancelledPlan, LedgerEntry};
use engine::state::policy::contact_history::ContactHistory;
use engine::state::profile::alias::ALIAS_VERSION;
use engine::state::section::SectionFormat;
use engine::state::sending::trace::{Trace, TraceEvent, row_with_steps};
use engine::turn::Command;
use learning::delta::encode_delta;
use learning::{InteractionTable, OutcomeChange, OutcomeCounts, Outcomes};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::msgpack;
use playbook::base::origin::Origin;
use playbook::base::response::ResponseBy;
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, Timestamp};
use std::fs;
use std::sync::Arc;
use storage::decision_chain::ChainLink;

const GOLDEN: &str = "../tests/data/formats/bytes.txt";
/// The last release's version. The golden file has its samples, and those of the version before, which it writes until finalised.
const RELEASED: ClusterVersion = ClusterVersion::V2;

#[test]
fn bytes_change_only_behind_a_cluster_version() {
    tests::isolate!();
    // The sample playbook uses keys that version 1 refuses.
    let telco = telco_without_exploring();
    let mut lines = sample_lines(ClusterVersion::V1);
    check_old_customers_are_packed_only_after_the_upgrade(telco);
    lines.extend(sample_lines(RELEASED));
    if std::env::var_os("RAPPORT_WRITE_FORMATS").is_some() {
        fs::write(GOLDEN, lines.join("\n") + "\n").unwrap();
    }
    let golden = fs::read_to_string(GOLDEN).unwrap();
    for (found, expected) in lines.iter().zip(golden.lines()) {
        assert_eq!(found, expected, "see CONTRIBUTING.md#change-a-format");
    }
    assert_eq!(lines.len(), golden.lines().count());
}

/// Activates the version.
fn sample_lines(version: ClusterVersion) -> Vec<String> {
    version.activate();
    let line = |(name, bytes): (_, Vec<u8>)| format!("V{} {name}: {}", version.0, bytes.escape_ascii());
    samples().into_iter().map(line).collect()
}

/// The samples are too small to be packed. This finalises the upgrade.
fn check_old_customers_are_packed_only_after_the_upgrade(telco: Arc<Playbook>) {
    let mut ann = Checked::new(telco, 0x5eed_01d5);
    let mut bob = Subject::consenting(impression_playbook("1d"));
    let mut play = |rounds| {
        ann.play_sample(rounds);
        show(&mut bob, 12, HOUR_MS);
        let customer = ann.subject.customer();
        let is_stored =
            |plain: &[u8]| ann.subject.snapshot.windows(plain.len()).any(|stored| stored == plain);
        let memberships = encoded(&*customer.experiments);
        assert!(memberships.len() > 1024, "only {} bytes", memberships.len());
        // MessagePack of the kind `s`, a sum.
        let has_plain_windows = encoded(&*customer.derivations).windows(3).any(|bytes| bytes == b"\x81\xa1s");
        (is_stored(&memberships), has_plain_windows, encoded(&*bob.customer().contacts)[0])
    };
    assert_eq!(play(32), (true, true, 1));
    ClusterVersion::V2.activate();
    assert_eq!(play(12), (false, false, 3));
}

fn samples() -> Vec<(&'static str, Vec<u8>)> {
    let mut ann = with_history();
    let mut samples = vec![("snapshot", ann.snapshot.clone())];
    for (channel, direction) in [("sms", Direction::Outbound), ("app", Direction::Inbound)] {
        ann.event("usage", &[("mb", Value::Int(7))]);
        let outcome = ann.apply(&Command::Decide(Box::new(request(channel, direction))));
        let (mut bodies, personal) = fact::encode(&outcome.effects.facts);
        fact::append_outcome_changes(&mut bodies, &outcome.effects.count_changes);
        samples.extend([("facts", bodies), ("personal facts", personal)]);
    }
    let frames = ann.customer().log_decisions(&ann.logged);
    samples.extend(frames.into_iter().map(|frame| ("logged decision", frame.bytes)));
    samples.push(("snapshot delta", storage::delta::diff(&samples[0].1, &ann.snapshot)));
    samples.extend(rows(&ann));
    samples.extend(models(ann.now));
    samples.extend(values());
    samples
}

fn rows(subject: &Subject) -> Vec<(&'static str, Vec<u8>)> {
    let customer = subject.customer();
    let contact = customer.contacts.iter().next().expect("a contact");
    let mut trace = Trace::default();
    trace.record(&contact.id, TraceEvent::Refused, subject.now, Some("busy"));
    let mut history = ContactHistory::clone(&customer.contacts);
    history.pack(0);
    let mut packed = Vec::new();
    history.encode_section(&mut packed);
    let cancelled =
        CancelledPlan { instance: "p1".into(), at: subject.now, reason: None, by: ResponseBy::Agent };
    let link = ChainLink { chain_ms: 1_000, serial: 300, index: 2 };
    vec![
        ("contact row", row_with_steps(contact, trace.steps())),
        ("packed contacts", packed),
        ("plan row", LedgerEntry::Cancelled(cancelled).to_row()),
        ("decision row", subject.logged.last().expect("a decision").encode()),
        ("chain link", link.encode_body(5_000, b"frame", 5).to_vec()),
        ("chain link with inputs", link.encode_body(5_000, b"frame", 3).to_vec()),
        ("dictionary", subject.active.playbook.dictionary.encode()),
        ("alias version", vec![ALIAS_VERSION]),
    ]
}

fn models(now: Timestamp) -> Vec<(&'static str, Vec<u8>)> {
    let mut counts = OutcomeCounts::default();
    counts.add(&OutcomeChange {
        offer: "data".into(),
        channel: "sms".into(),
        outcomes: Outcomes::new(3, 2, 1),
        impression: Default::default(),
    });
    let model = InteractionTable::train(&[], 7, now, Default::default(), Default::default());
    vec![
        ("outcome counts", counts.encode()),
        ("model", model.bytes().to_vec()),
        ("model difference", encode_delta("base", &[1; 64], &[[1; 64], [2; 64]].concat())),
    ]
}

/// Types with a hand-written `Serialize` or conversion.
fn values() -> Vec<(&'static str, Vec<u8>)> {
    let scalars =
        vec![Value::Null, Value::Bool(true), Value::Int(-1), Value::Number(0.5), Value::Text("a".into())];
    let short = request("sms", Direction::Outbound);
    let full = DecisionRequest { explicit_origin: Some(Box::new(Origin::Trigger)), ..short.clone() };
    let events = Vec::from_iter((0..10).chain(32..39).map(|number| TraceEvent::from(number).as_str()));
    vec![
        ("value", msgpack::to_vec(&map(&[("list", Value::List(scalars))]))),
        ("requests", msgpack::to_vec_named(&[short, full])),
        ("trace events", events.join(" ").into_bytes()),
    ]
}
