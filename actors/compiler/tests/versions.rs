//! The playbook language across cluster versions and editions.
//!
//! The cluster version is global and only rises, so this is one test in a process of its own.
#![allow(clippy::unwrap_used, reason = "a test")]

use compiler::compile::added_offers::{AddedOffer, compile_with_added, position_of};
use compiler::compile::{CompiledPlaybook, compile, compile_stored, from_canonical, proposal};
use compiler::edition::{Edition, stored_form};
use compiler::source::{self, Source};
use compiler::text::{DiagnosticSink, Node, NodeKind, read_all};
use playbook::base::msgpack;
use playbook::base::version::ClusterVersion;
use playbook::{Diagnostic, Dictionary, Severity};

const BASE: &str = "
tags: [{id: name, type: string}, {id: flag, type: bool}]
events: [{type: begin}]
partners: [{id: beans, tags: [name]}]
offers: [{id: base, kind: info, value: {clv: 1}}]
";
const TEST_FEATURES: [&str; 10] = [
    "test_release: 1",
    "learning: {model: test_release}",
    "audiences: [{id: a, match: 'test_release()'}]",
    "events: [{type: e, updates: [{tag: flag, set: 'test_release()'}]}]",
    "offers: [{id: a, value: {clv: 1}, rules: {eligible: 't.flag && test_release ()'}}]",
    "offers: [{id: a, value: {clv: 1}, title: '{{ t.name | test_release }}'}]",
    "offers: [{id: a, value: {clv: 1}, content: {app: {text: '{{ t.name | downcase | test_release }}'}}}]",
    "offers: [{id: a, value: {clv: 1}, content: {app: {text: '{% if test_release() %}a{% endif %}'}}}]",
    "journeys: [{id: j, entry: {on: begin, when: 'test_release()'}, steps: [{id: s, exit: done}]}]",
    "channels: {sms: {kind: file, path: sms.ndjson}}\njourneys: [{id: j, entry: {on: begin}, steps: [{id: s, then: end, \
     message: {channel: sms, purpose: service, content: {text: '{{ t.name | test_release }}'}}}]}]",
];

#[test]
fn the_language_follows_the_cluster_version_and_the_edition() {
    ClusterVersion::LATEST.activate();
    check_released_hashes();
    check_editions();
    for feature in TEST_FEATURES.iter().filter(|feature| !feature.contains("title")) {
        assert!(!errors(feature).contains("cluster version"), "this release does not know {feature}");
    }

    ClusterVersion::support_test_release();
    TEST_FEATURES.iter().for_each(|feature| check_gated(feature, ClusterVersion::TEST));
    valid("audiences: [{id: a, match: \"t.name == 'test_release()'\"}]");
    assert!(propose().unwrap_err()[0].message.contains("needs cluster version"));
    check_catalogue_offers_keep_their_version();

    ClusterVersion::TEST.activate();
    for feature in TEST_FEATURES {
        valid(feature);
    }
    propose().unwrap();
    check_catalogue_offers_keep_their_version();
    check_released_hashes();
}

/// The expected values are the output of release 0.2.0.
fn check_released_hashes() {
    let text = include_str!("../../../tests/data/released/0.1.0/playbook.yaml");
    let stored = stored_form(&[("playbook.yaml".into(), text.into())], Edition::FIRST);
    let playbook = from_canonical(&stored, &Dictionary::default()).unwrap();
    assert_eq!(&*playbook.id, "82ea72da003f91d054a99c69e1a0754f6472aeefec31ff11adf5ddfe5bcc6985");
    let versions = Vec::from_iter(playbook.journeys.iter().map(|journey| &*journey.version));
    assert_eq!(versions, ["9d2b6dfda8c08c4a", "7ea84073b9d4ef18"]);
}

/// New files are refused, but the same playbook loads if another node has stored it.
fn check_gated(feature: &str, since: ClusterVersion) {
    let errors = errors(feature);
    let expected = format!("needs cluster version {}; finish the upgrade", since.0);
    assert!(errors.contains(&expected), "{feature}: {errors}");
    assert!(compile_stored(&files(feature), &Dictionary::default()).is_err(), "{feature}");
    let stored = from_canonical(&canonical(feature), &Dictionary::default()).expect(feature);
    assert_eq!(stored.unknown_name_warnings, []);
}

fn check_editions() {
    assert_eq!(valid("edition: 3").playbook.id, valid("").playbook.id);
    for (key, expected) in [
        ("edition: 1", "rapport playbook pull"),
        ("edition: 2", "rapport playbook pull"),
        ("edition: 4", "remove the key"),
        ("edition:", "edition"),
    ] {
        assert!(errors(key).contains(expected), "{key}");
    }

    let unreachable_count = "suppress: [{on: rejected, count: 300, scope: offer, then: 1d}]";
    assert!(errors(unreachable_count).contains("never reached"));
    from_canonical(&stored_form(&files(unreachable_count), Edition::FIRST), &Dictionary::default()).unwrap();
}

fn check_catalogue_offers_keep_their_version() {
    let offer = |index, id: &str, version| {
        let node = |kind| Node { at: position_of(index), kind };
        let text = |key: &str, value: &str| (key.to_owned(), node(NodeKind::Text(value.into())));
        let map = |key: &str, entry| (key.to_owned(), node(NodeKind::Map(vec![entry])));
        let keys = vec![
            text("id", id),
            map("value", text("clv", "1")),
            map("rules", text("eligible", "test_release()")),
        ];
        AddedOffer { id: id.into(), node: node(NodeKind::Map(keys)), version }
    };
    let offers = vec![offer(0, "early", ClusterVersion::V2), offer(1, "late", ClusterVersion::TEST)];
    let added =
        compile_with_added(stored_source(""), offers, &Dictionary::default()).unwrap().catalogue_offers;
    assert!(added.rejected["early"].contains("needs cluster version"));
    assert_eq!(Vec::from_iter(added.accepted.iter().map(|id| &**id)), ["late"]);
}

fn propose() -> Result<proposal::ValidProposal, Vec<Diagnostic>> {
    let offers =
        "offers: [{id: a, owner: 'partner:beans', value: {clv: 1}, rules: {eligible: 'test_release()'}}]";
    proposal::propose("beans", stored_source(""), &files(offers)[1..], &Dictionary::default())
}

fn files(extra: &str) -> [(String, String); 2] {
    [("base.yaml".into(), BASE.into()), ("extra.yaml".into(), extra.into())]
}

fn valid(extra: &str) -> CompiledPlaybook {
    compile(&files(extra), &Dictionary::default()).expect(extra)
}

fn errors(extra: &str) -> String {
    let diagnostics = compile(&files(extra), &Dictionary::default()).map(drop).expect_err(extra);
    diagnostics
        .iter()
        .filter(|diagnostic| diagnostic.severity == Severity::Error)
        .map(ToString::to_string)
        .collect()
}

fn stored_source(extra: &str) -> Source {
    let mut findings = DiagnosticSink::lenient();
    let nodes = read_all(&files(extra), &mut findings);
    source::read(&nodes, &findings.into())
}

fn canonical(extra: &str) -> Vec<u8> {
    msgpack::to_vec_named(&stored_source(extra))
}
