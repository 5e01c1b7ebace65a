use super::*;
use node_outbound::allowlist::address;
use node_runtime::options::NodeOptions;
use playbook::Dictionary;

/// Every kind of address. Each contains `real`.
const PLAYBOOK: &str = r#"
tenant: {links_url: "https://real.example/"}
tags: [{id: to, type: string}, {id: mail, type: string}]
events: [{type: recharge}]
offers: [{id: a}]
channels:
  hook: {kind: webhook, url: "http://real.example/hook"}
  api:
    kind: http
    to: t.to
    sms: true
    url: "https://ann:real@real.example/send?to={{ to }}"
    headers: {host: real.example}
    auth: {kind: oauth2, token_url: "https://real.example/token", client_id: a}
  sms: {kind: smpp, to: t.to, host: real.example, failover_host: real2.example, system_id: a, sender: Telco}
  mail: {kind: smtp, to: t.mail, host: real.example, from: a@b.example}
  spool: {kind: file, path: real.ndjson}
  queue: {kind: kafka, brokers: "real.example:9092", topic: a}
billing: {kind: webhook, url: "http://real.example/plans"}
feeds:
  - {id: dwh, kind: webhook, url: "http://real.example/facts"}
  - {id: lake, kind: parquet, path: real}
sources:
  - id: usage
    kind: kafka
    brokers: "real.example:9092"
    topic: a
    group: a
    dead_letter: real
    auth: {kind: oauth2, token_url: "https://real.example/token", client_id: a}
  - {id: files, kind: folder, path: real-in, mapping: {constants: {type: recharge}}}
"#;

fn options(text: &str) -> NodeOptions {
    NodeOptions::default().with_yaml(text, "r.yaml").unwrap()
}

fn apply(text: &str) -> (Arc<Playbook>, Vec<String>) {
    let options = options(text);
    let files = [("all.yaml".to_owned(), PLAYBOOK.to_owned())];
    check::validate(&options).unwrap();
    let compiled = compiler::compile::compile(&files, &Dictionary::default()).unwrap();
    let playbook = Overrides {
        endpoints: options.endpoints.clone(),
        links_url: options.links_url.as_deref().map(Into::into),
        is_staging: options.staging,
    }
    .apply(compiled.playbook);
    let warnings = warnings(&options, &playbook);
    (playbook, warnings)
}

fn addresses(playbook: &Playbook) -> Vec<String> {
    crate::versions::destinations::destinations(playbook).map(|(_, to)| address(to)).collect()
}

#[test]
fn no_address_of_production_is_left_in_a_staging_playbook() {
    let partial = "endpoints: {channels: {api: {url: 'http://test'}, sms: {host: test}, mail: {port: 1}, queue: {topic: b}}}";
    for (endpoints, disconnected) in [("", 13), (partial, 11)] {
        let (playbook, warnings) = apply(&format!("staging: true\n{endpoints}"));
        let all = format!("{playbook:#?}");
        assert_eq!(all.lines().find(|line| line.contains("real")), None);
        assert_eq!(playbook.id, apply("").0.id);
        assert_eq!(warnings.len(), disconnected, "{warnings:#?}");
        for owner in ["channel api", "source usage"] {
            assert!(
                warnings.iter().any(|warning| warning.contains(owner) && warning.contains("its token_url"))
            );
        }
    }
}

#[test]
fn the_option_links_url_takes_precedence_and_staging_uses_only_that() {
    assert_eq!(apply("").0.links_url(), Some("https://real.example"));
    assert_eq!(apply("links_url: https://go.example").0.links_url(), Some("https://go.example"));
    assert_eq!(apply("staging: true").0.links_url(), None);
}

#[test]
fn every_kind_of_address_can_be_overridden() {
    let (playbook, warnings) = apply(
        "
staging: true
endpoints:
  channels:
    hook: {url: 'http://test/'}
    api: {url: 'http://test:1', token_url: 'http://test/token'}
    sms: {host: TEST, port: 2, failover_host: test2, system_id: tester}
    mail: {host: test, port: 3, tls: false}
    spool: {path: spool}
    queue: {brokers: 'test:4', topic: b}
  billing: {url: 'http://test/billing'}
  feeds: {dwh: {url: 'http://test'}, lake: {path: lake}}
  sources: {usage: {brokers: 'test:5', group: b, token_url: 'http://test/token'}, files: {path: in}}
",
    );
    assert_eq!(warnings, [""; 0]);
    assert_eq!(
        addresses(&playbook).join(", "),
        "in, test:5/a, http://test/facts, lake, http://test:1/send, http://test/, test:3, test:4/b, test:2 or test2:2, spool, http://test/billing"
    );
    let source = &playbook.sources[0];
    assert_eq!(
        [&*source.brokers.addresses, &*source.group, &*playbook.folders[0].path],
        ["test:5", "b", "in"]
    );
    let channels = format!("{:?}", playbook.channels);
    for expected in ["Literal(\"http://test:1/send?to=\"), Value", "system_id: \"tester\"", "tls: None"] {
        assert!(channels.contains(expected), "{expected}: {channels}");
    }
}

#[test]
fn outside_staging_an_override_of_another_id_or_kind_changes_nothing_and_is_reported() {
    let (playbook, warnings) = apply("endpoints: {channels: {smss: {host: test}, sms: {path: a}}}");
    assert!(addresses(&playbook).iter().all(|address| address.contains("real")));
    assert!(addresses(&playbook).contains(&"real.example:2775 or real2.example:2775".to_owned()));
    assert!(
        warnings.len() == 2 && warnings.iter().all(|warning| warning.contains("no effect")),
        "{warnings:?}"
    );
}

#[test]
fn a_malformed_or_forbidden_override_is_refused_by_name() {
    for (endpoint, reason) in [
        ("url: test", "is not a URL"),
        ("url: 'http://test:99999'", "valid port"),
        ("url: 'http://{{ to }}/'", "placeholder"),
        ("url: 'http://test/{{ too }}'", "did you mean"),
        ("url: 'http://other/'", "allowed_hosts"),
        ("token_url: 'http://other/'", "allowed_hosts"),
        ("host: 'test:1', port: 1", "host name"),
        ("host: smsc, port: 2", "allowed_hosts"),
        ("port: 2", "together"),
        ("failover_host: other, failover_port: 1", "allowed_hosts"),
        ("brokers: test", "host:port"),
        ("brokers: 'test:1, other:1'", "allowed_hosts"),
        ("path: ../x", "allowed_paths"),
        ("path: store.db", "own files"),
        ("path: key", "own files"),
    ] {
        let text = format!(
            "allowed_hosts: test, smsc:1\njournal_key_file: data/key\nendpoints: {{feeds: {{x: {{{endpoint}}}}}}}"
        );
        let error = check::validate(&options(&text)).expect_err(endpoint).to_string();
        assert!(error.contains("endpoints: feed x: ") && error.contains(reason), "{endpoint}: {error}");
    }
}
