//! A backup in the middle of a campaign, a restore and a replay of the journal, on both stores.

use crate::harness::{Client, CommandOutput, Gateway, Home, Node, command, rapport, until};
use crate::scylla::keyspace;
use node::Environment;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

const KEY: &str = "a key that is in no store";
const CUSTOMERS: usize = 40;
const PLAYBOOK: &str = r#"
tags: [{id: msisdn, type: string}]
explore: {start: 0, steady: 0, ramp: 1d}
vouchers: [{id: cinema}]
orders: [{id: ticket, voucher: cinema}]
offers:
  - {id: sale, value: {clv: 1}, channels: [sms], content: {sms: {text: Sale}}}
  - {id: film, title: A film, purpose: service, value: {clv: 1}, channels: [app], order: ticket}
channels: {app: {kind: inbound}, sms: {kind: webhook, url: "GATEWAY", to: t.msisdn}}
feeds: [{id: journal, kind: file, path: "JOURNAL", parallel: true, types: [consent, blocklist, erasure, revocation, voucher]}]
"#;

#[test]
fn a_restored_embedded_node_contacts_nobody_who_left_and_repeats_messages_under_their_keys() {
    let back_up = |home: &Home, node: Node, out: &str| {
        let data = home.path().join("data");
        let back_up = || rapport(&["store", "backup", "--data-dir", text(&data), "--out", out]);
        back_up().assert_success();
        assert!(back_up().stderr.contains("exists"), "a backup is never overwritten");
        node
    };
    let restore = |home: &Home, backup: &str| {
        fs::remove_dir_all(home.path().join("data")).unwrap();
        fs::rename(backup, home.path().join("data")).unwrap();
        home.start()
    };
    recover(&Home::new(), &back_up, &restore);
}

/// The copy of a keyspace stands for the servers' snapshots, which a client can't take.
#[test]
#[ignore = "long"]
fn a_restored_keyspace_contacts_nobody_who_left_and_repeats_messages_under_their_keys() {
    tests::needs!("cql");
    let (server, first) = keyspace();
    let copy = |verb: &str, keyspace: &str, dir: &str| {
        rapport(&["store", verb, "--scylla", &server, "--keyspace", keyspace, "--data-dir", dir])
            .assert_success();
    };
    let back_up = |home: &Home, node: Node, out: &str| {
        assert_eq!(node.terminate().code(), Some(0));
        copy("import", &first, out);
        home.start()
    };
    let restore = |home: &Home, backup: &str| {
        let (_, second) = keyspace();
        copy("export", &second, backup);
        fs::remove_dir_all(home.path().join("data")).unwrap();
        home.with_settings(&[("RAPPORT_KEYSPACE", &second), ("RAPPORT_START_PAUSED", "true")]).start()
    };
    let settings = crate::scylla::on_keyspace(&server, &first);
    recover(&Home::with(&settings), &back_up, &restore);
}

fn recover(home: &Home, back_up: &dyn Fn(&Home, Node, &str) -> Node, restore: &dyn Fn(&Home, &str) -> Node) {
    let gateway = Gateway::new();
    let [playbook, journal, backup] =
        ["playbook", "journal.ndjson", "backup"].map(|name| home.path().join(name));
    fs::create_dir(&playbook).unwrap();
    let source = PLAYBOOK.replace("GATEWAY", &gateway.url("sms")).replace("JOURNAL", text(&journal));
    fs::write(playbook.join("all.yaml"), source).unwrap();
    let journal = journal.with_extension("n1.ndjson");
    let settings = [
        ("RAPPORT_JOURNAL_KEY", KEY),
        ("RAPPORT_ALLOWED_PATHS", text(home.path())),
        ("RAPPORT_SHARD_COUNT", "16"),
    ];
    let home = home.with_settings(&settings).with_playbook(playbook);
    let node = home.start();
    let client = node.client();
    let register = |client: &Client, id: &str| {
        client.grant(id);
        client.tag(id, &json!({"msisdn": number_of(id)})).ok();
    };
    let ids: BTreeSet<String> = (0..CUSTOMERS).map(|number| format!("customer-{number:02}")).collect();
    ids.iter().for_each(|id| register(client, id));
    // Erased, and registered again before the backup: the replay must spare them.
    let returned = "customer-00";
    erase(client, returned);
    register(client, returned);
    let token = client.json("POST", "/v1/access/tokens", &json!({"name": "crm", "role": "reader"})).ok();
    fs::write(home.path().join("codes.csv"), "C-1\nC-2\nC-3\n").unwrap();
    rapport(&["voucher", "add", "cinema", text(&home.path().join("codes.csv")), "--server", node.server()])
        .assert_success();

    let run = json!({"run": "spring", "channel": "sms", "offers": ["sale"], "rate": 6});
    client.json("POST", "/v1/campaigns", &run).ok();
    until("the first messages", || (gateway.received().len() >= 3).then_some(()));
    client.json("POST", "/v1/holds", &json!({"scope": "channel", "id": "sms", "reason": "backup"})).ok();
    let backup_began = (Environment::system().clock)().to_string();
    let node = back_up(&home, node, text(&backup));
    let client = node.client();
    let before_backup = keys(&gateway, 0);
    let waiting: Vec<&str> = ids
        .iter()
        .map(String::as_str)
        .filter(|id| *id != returned && client.contacts(id).is_empty())
        .collect();
    let [withdrew, erased, blocked, merged, came_back, ..] = waiting[..] else { panic!("the run is over") };

    finish(client, "channel:sms");
    let first_keys = keys(&gateway, 0);
    assert!(first_keys.len() > before_backup.len(), "the run went on after the backup");
    let withdraw = |id: &str| {
        let withdrawal = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
        client.json("PUT", &format!("/v1/customers/{id}/consents"), &withdrawal).ok();
    };
    client
        .json("POST", &format!("/v1/customers/{withdrew}/merge"), &json!({"from": merged, "merge_id": "m1"}))
        .ok();
    withdraw(withdrew);
    let request_erasure =
        |id: &str| client.send("POST", &format!("/v1/customers/{id}/erasure-request"), &[], b"").ok();
    let open_requests = request_erasure(withdrew);
    request_erasure(erased);
    let first_code = voucher(client, erased);
    // A copy that no erasure has cleaned, as the receiver of a webhook keeps it.
    let early = home.path().join("early.ndjson");
    until("the voucher in the journal", || {
        fs::read_to_string(&journal).ok().filter(|all| all.contains(&first_code))
    });
    fs::copy(&journal, &early).unwrap();
    erase(client, erased);
    erase(client, came_back);
    client.json("POST", "/v1/blocklists/suppression", &json!({"add": [number_of(blocked)]})).ok();
    withdraw(came_back);
    client.send("DELETE", &format!("/v1/access/tokens/{}", token["id"].as_str().unwrap()), &[], b"").ok();
    let lines =
        until("the journal", || fs::read_to_string(&journal).ok().filter(|all| all.contains("revocation")));
    assert!(
        !lines.contains(erased) && !lines.contains(&number_of(blocked)[1..]) && !lines.contains(KEY),
        "{lines}"
    );
    assert_eq!(node.terminate().code(), Some(0));

    let sent_before = gateway.received().len();
    let node = restore(&home, text(&backup));
    let client = node.client();
    client.send("DELETE", "/v1/holds/channel:sms", &[], b"").ok();
    let holds = client.get("/v1/holds").ok();
    assert_eq!((&holds["holds"][0]["hold"], &holds["holds"][0]["by"]), (&json!("all"), &json!("recovery")));
    let early_resume = rapport(&["message", "resume", "all", "--server", node.server()]);
    assert!(early_resume.exit_code == 1 && early_resume.stderr.contains("store replay"), "{early_resume:?}");
    let empty = home.path().join("empty.ndjson");
    fs::write(&empty, "").unwrap();
    assert_eq!(replay(&node, KEY, &[text(&empty)]).exit_code, 1);
    assert_eq!(rapport(&["message", "resume", "all", "--server", node.server()]).exit_code, 1);
    accept(client, returned);
    let is_keyspace = !home.path().join("data/store.db").exists();
    let since = if is_keyspace { vec!["--since", &backup_began] } else { Vec::new() };
    let replay = |key: &str| replay(&node, key, &[&since[..], &[text(&journal), text(&early)]].concat());
    let refused = replay("another key than that of the nodes");
    assert!(refused.exit_code == 2 && refused.stderr.contains("RAPPORT_JOURNAL_KEY"), "{refused:?}");
    let done = replay(KEY).assert_success().json();
    let counts = ["consents", "erased", "revoked", "vouchers"].map(|count| done[count].as_u64().unwrap());
    assert_eq!(counts, [7, 2, 1, 1], "{done}");
    assert_eq!(client.get("/v1/erasure-requests").ok(), open_requests);
    let again = self::replay(&node, KEY, &[text(&journal), text(&early)]);
    assert_eq!(
        ["consents", "erased", "revoked", "vouchers"].map(|count| again.json()[count].as_u64().unwrap()),
        [0; 4]
    );
    assert_eq!(again.stderr.contains("--since"), is_keyspace, "{again:?}");
    assert_eq!(gateway.received().len(), sent_before, "nothing leaves before the release");
    assert_eq!(client.view(returned)["orders"][0]["state"], "waiting", "no code is issued either");

    finish(client, "all");
    let repeated = keys(&gateway, sent_before);
    for id in [withdrew, erased, blocked, merged, came_back] {
        assert!(!repeated.contains_key(id), "{id} was contacted");
    }
    assert!(repeated.len() >= CUSTOMERS / 4, "the run went on from the backup: {repeated:?}");
    for (id, key) in repeated.iter().filter(|(id, _)| first_keys.contains_key(*id)) {
        assert_eq!(key, &first_keys[id], "{id}");
    }
    let stored = client.get("/v1/customers?limit=1000").ok();
    let stored: BTreeSet<String> = serde_json::from_value(stored["customers"].clone()).unwrap();
    assert_eq!(ids.symmetric_difference(&stored).collect::<Vec<_>>(), [erased]);
    assert_eq!(client.view(came_back)["consents"].as_array().unwrap().len(), 1, "only what was said since");
    assert_ne!(code_of(client, returned), first_code);
    let bearer = format!("Bearer {}", token["token"].as_str().unwrap());
    assert_eq!(client.send("GET", "/v1/facts", &[("authorization", &bearer)], b"").status, 401);

    fs::write(&early, "{\"cut\n").unwrap();
    let damaged = self::replay(&node, KEY, &[text(&early)]);
    assert!(damaged.exit_code == 1 && damaged.stderr.contains("early.ndjson: line 1"), "{damaged:?}");
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn number_of(id: &str) -> String {
    format!("+4917000000{}", &id[id.len() - 2..])
}

fn erase(client: &Client, id: &str) {
    client.send("DELETE", &format!("/v1/customers/{id}"), &[], b"").ok();
}

/// Releases a hold, and waits until the run has ended and its messages have left.
fn finish(client: &Client, hold: &str) {
    client.send("DELETE", &format!("/v1/holds/{hold}"), &[], b"").ok();
    until("the run to end", || (client.get("/v1/campaigns/spring").ok()["state"] == "ended").then_some(()));
    for number in 0..CUSTOMERS {
        let id = format!("customer-{number:02}");
        until("the outbox to be empty", || {
            (client.view(&id)["outbox"]["waiting"] == json!([])).then_some(())
        });
    }
}

/// The idempotency key that each customer was sent under, from a message on.
fn keys(gateway: &Gateway, from: usize) -> BTreeMap<String, String> {
    let received = gateway.received().into_iter().skip(from);
    received.map(|posted| (posted.body["customer"].as_str().unwrap().to_owned(), posted.key)).collect()
}

fn accept(client: &Client, id: &str) {
    let decision = client.decide(id, &json!({"channel": "app"})).ok();
    let accepted: Json =
        json!({"decision_id": decision["decision_id"], "offer": "film", "response": "accepted"});
    client.respond(id, &accepted).ok();
}

fn code_of(client: &Client, id: &str) -> String {
    until("a code", || client.view(id)["orders"][0]["code"].as_str().map(str::to_owned))
}

fn voucher(client: &Client, id: &str) -> String {
    accept(client, id);
    code_of(client, id)
}

fn replay(node: &Node, key: &str, args: &[&str]) -> CommandOutput {
    let mut replay = command();
    replay
        .args(["store", "replay", "--json", "--server", node.server()])
        .args(args)
        .env("RAPPORT_JOURNAL_KEY", key);
    let output = replay.output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    CommandOutput { exit_code: output.status.code().unwrap(), stdout, stderr }
}
