//! The playbook lifecycle on a running node: validation, activation, diff, rollback, and changes under load.

use crate::harness::node::playbook_dir;
use crate::harness::wait::until;
use crate::harness::{Client, Home, Node, event, rapport};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

const TAGS: &str = "\
tenant: {zone: Europe/Berlinn}
tags:
  - {id: age, type: integer}
  - {id: plan, type: enum, values: [prepaid, postpaid]}
  - {id: city, type: string}
  - {id: city, type: int}
";
const OFFERS: &str = "\
offers:
  - id: data
    value: {clv: \"1\"}
    prior: {default: 1.5}
    rulez: {eligible: \"true\"}
    rules: {eligible: \"t.plan == 'prepayd'\"}
    channels: [smss]
  - {id: gift, value: {clv: \"1\"}, valid: {from: 2026-02-01, to: 2026-01-01}}
channels: {sms: {kind: webhook, url: \"http://127.0.0.1:9/\"}}
";
const RULES: &str = "\
caps:
  - {id: c, match: \"true\", subject: customer, limit: -1, window: {calendar: month}}
suppress: [{on: refused, scope: offer, then: forever}]
quiet_hours: [{match: \"true\", local: [\"21-8\"]}]
events:
  - {type: e, data: {mb: numbr}}
";

/// File, line, and what the sentence has to name.
const DIAGNOSTICS: [(&str, u64, &str); 12] = [
    ("tags.yaml", 1, "Europe/Berlinn"),
    ("tags.yaml", 3, "integer"),
    ("tags.yaml", 6, "city"),
    ("offers.yaml", 4, "1.5"),
    ("offers.yaml", 5, "rulez"),
    ("offers.yaml", 6, "prepayd"),
    ("offers.yaml", 7, "smss"),
    ("offers.yaml", 8, "gift"),
    ("rules.yaml", 2, "-1"),
    ("rules.yaml", 3, "refused"),
    ("rules.yaml", 4, "21-8"),
    ("rules.yaml", 6, "numbr"),
];

#[test]
fn all_twelve_errors_are_reported_and_the_active_playbook_stays() {
    let home = Home::new();
    let node = home.start();
    let before = node.client().get("/v1/playbooks").ok();
    let dir = home.path().join("wrong");
    fs::create_dir(&dir).unwrap();
    for (name, text) in [("tags.yaml", TAGS), ("offers.yaml", OFFERS), ("rules.yaml", RULES)] {
        fs::write(dir.join(name), text).unwrap();
    }

    let reply = node.client().json("POST", "/v1/playbooks", &upload(&dir));
    assert_eq!((reply.status, &reply.json()["code"]), (422, &json!("invalid_playbook")), "{reply}");
    assert_eq!(reply.header("content-type"), "application/problem+json");
    assert_twelve(&reply.json()["mistakes"]);
    assert_eq!(node.client().get("/v1/playbooks").ok(), before, "nothing was stored or put in force");

    let path = dir.to_str().unwrap();
    let checked = rapport(&["playbook", "validate", path, "--json"]);
    assert_eq!((checked.exit_code, &checked.json()["valid"]), (1, &json!(false)));
    assert_twelve(&checked.json()["findings"]);
    let validation = rapport(&["playbook", "validate", path]);
    assert_eq!(validation.exit_code, 1);
    for (file, line, _) in DIAGNOSTICS {
        let begin = format!("{file}:{line}: ");
        assert!(
            validation.stdout.lines().any(|printed| printed.starts_with(&begin)),
            "{begin} in {}",
            validation.stdout
        );
    }
    assert_eq!(validation.stdout.lines().count(), DIAGNOSTICS.len(), "{}", validation.stdout);
    let refused = rapport(&["playbook", "apply", path, "--server", node.server()]);
    assert_eq!(refused.exit_code, 1, "{refused:?}");
    assert_eq!(node.client().get("/v1/playbooks").ok(), before);
}

fn assert_twelve(diagnostics: &Json) {
    let diagnostics = diagnostics.as_array().expect("a list");
    for (file, line, word) in DIAGNOSTICS {
        let fits = |it: &&Json| {
            it["file"] == file && it["line"] == line && it["what"].as_str().unwrap().contains(word)
        };
        let found = diagnostics.iter().find(fits);
        let found = found.unwrap_or_else(|| panic!("{file}:{line} names {word}: {diagnostics:#?}"));
        assert!(!found["fix"].as_str().unwrap().is_empty(), "{found}");
        assert_eq!(found["severity"], "error");
    }
    assert_eq!(diagnostics.len(), DIAGNOSTICS.len(), "{diagnostics:#?}");
}

#[test]
fn cli_diffs_applies_lists_and_rolls_back_a_playbook() {
    let home = Home::new();
    let node = home.start();
    let say =
        |words: &[&str]| rapport(&[&["playbook"], words, &["--server", node.server(), "--json"]].concat());
    let first = node.client().get("/v1/playbooks").ok()["active"].as_str().unwrap().to_owned();

    let same = playbook_dir();
    let unchanged = say(&["diff", same.to_str().unwrap()]).assert_success().json();
    assert_eq!((&unchanged["from"], &unchanged["sections"]), (&json!(first), &json!({})));

    let changed = variant(
        home.path(),
        "changed",
        &[("value: {clv: \"60\"}", "value: {clv: \"66\"}"), ("id: senior", "id: silver")],
    );
    let changed = changed.to_str().unwrap();
    let diff = say(&["diff", changed]).assert_success().json();
    let offers = &diff["sections"]["offers"];
    assert_eq!((&offers["added"], &offers["removed"]), (&json!(["silver"]), &json!(["senior"])), "{diff}");
    assert_eq!(active(node.client()), first, "comparing changes nothing");

    let applied = say(&["apply", changed]).assert_success().json();
    let second = applied["id"].as_str().unwrap().to_owned();
    assert_eq!((&applied["active"], &diff["to"]), (&json!(true), &json!(second)));
    assert_eq!(active(node.client()), second);
    node.client().grant("ann");
    node.client().tag("ann", &json!({"age": 70})).ok();
    let best = |customer: &str| node.client().decide(customer, &json!({"channel": "app"})).ok();
    let decision = best("ann");
    assert_eq!((&decision["playbook"], &decision["items"][0]["offer"]), (&json!(second), &json!("silver")));

    let listed = say(&["list"]).assert_success().json();
    assert_eq!((listed["playbooks"].as_array().unwrap().len(), &listed["active"]), (2, &json!(second)));
    assert_eq!(listed["activations"].as_array().unwrap().len(), 2);

    say(&["rollback", &first[..8]]).assert_success();
    assert_eq!(active(node.client()), first);
    assert_eq!(
        best("ann")["items"][0]["offer"],
        "senior",
        "the top recommendation of another playbook does not stand"
    );
    assert_eq!(say(&["rollback", "no-such-id"]).exit_code, 2);
    let advice = rapport(&["playbook", "validate", changed]).assert_success().stdout;
    assert!(
        advice.lines().all(|line| line.contains("can be accepted, but acceptance triggers nothing")),
        "{advice}"
    );

    let path = format!("/v1/customers/ann/decisions/{}", decision["decision_id"].as_str().unwrap());
    let explained = node.client().get(&path).ok();
    assert_eq!((&explained["replay_matches"], &explained["playbook"]), (&json!(true), &json!(second)));
}

#[test]
fn a_restart_keeps_the_applied_playbook_and_reports_a_differing_directory() {
    let home = Home::with(&[("RAPPORT_LOG", "info,node=debug")]);
    let apply = |node: &Node, dir: &Path| {
        let words = ["playbook", "apply", dir.to_str().unwrap(), "--no-preflight", "--json"];
        rapport(&[&words[..], &["--server", node.server()]].concat()).assert_success().json()["id"].clone()
    };
    let says = |node: &Node, what: &str| {
        until(what, || node.log().contains(what).then_some(()));
    };
    const IS_EARLIER: &str = "the directory of --playbook has an earlier playbook";
    const IS_ACTIVE: &str = "the directory of --playbook matches the active playbook";
    let node = home.start();
    let first = active(node.client());
    says(&node, IS_ACTIVE);
    let second =
        apply(&node, &variant(home.path(), "other", &[("value: {clv: \"5\"}", "value: {clv: \"6\"}")]));
    assert!(node.terminate().success());

    for _ in 0..2 {
        let node = home.start();
        assert_eq!(active(node.client()), second, "what was applied stays applied");
        says(&node, IS_EARLIER);
        assert!(!node.log().contains("WARN"), "{}", node.log());
        node.kill();
    }
    let node = home.start();
    assert_eq!(apply(&node, &playbook_dir()), first);
    node.kill();
    let node = home.start();
    says(&node, IS_ACTIVE);
    assert!(!node.log().contains("WARN"), "{}", node.log());
    let noted = node.client().get("/v1/playbooks").ok()["activations"].clone();
    let recorded_ids: Vec<&Json> = noted.as_array().unwrap().iter().map(|playbook| &playbook["id"]).collect();
    assert_eq!(recorded_ids, [&json!(first), &second, &json!(first)], "a start activates nothing");

    // Nor does it matter what became of the directory.
    node.kill();
    let changed = variant(home.path(), "changed", &[("value: {clv: \"5\"}", "value: {clv: \"7\"}")]);
    let home = home.with_playbook(changed);
    let node = home.start();
    says(&node, "its playbook was never active");
    assert!(!node.log().contains("playbook apply"), "it may be a new release's sample: {}", node.log());
    node.kill();
    let home = home.with_playbook("/no/such/directory".into());
    let node = home.start();
    assert_eq!(active(node.client()), first);
    says(&node, "can't read the directory of --playbook");
}

#[test]
fn playbooks_change_under_load_and_no_request_notices() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let first = active(client);
    let other = variant(home.path(), "other", &[("value: {clv: \"5\"}", "value: {clv: \"6\"}")]);
    let second =
        client.json("POST", "/v1/playbooks", &upload(&other)).ok()["id"].as_str().unwrap().to_owned();
    assert_eq!(active(client), first, "stored, not in force");

    let stop = AtomicBool::new(false);
    let answers = AtomicU64::new(0);
    let seen = Mutex::new(BTreeSet::new());
    std::thread::scope(|scope| {
        for caller in 0..6 {
            let stop = &stop;
            let answers = &answers;
            let seen = &seen;
            scope.spawn(move || {
                let customer = format!("c{caller}");
                client.grant(&customer);
                for round in 0.. {
                    if stop.load(Ordering::Acquire) {
                        return;
                    }
                    assert_eq!(client.send_event(&event(&format!("e{round}"), &customer, round)).accepted, 1);
                    let decision = client.decide(&customer, &json!({"channel": "app"})).ok();
                    let coupon =
                        decision["items"].as_array().unwrap().iter().find(|it| it["offer"] == "coupon");
                    let worth = coupon.expect("the coupon is offered")["value"].as_f64().unwrap();
                    let playbook = decision["playbook"].as_str().unwrap().to_owned();
                    seen.lock().unwrap().insert((playbook, worth.to_string()));
                    answers.fetch_add(1, Ordering::AcqRel);
                }
            });
        }
        let closing = StopWhenDropped(&stop);
        for id in [&second, &first].into_iter().cycle().take(20) {
            let before = answers.load(Ordering::Acquire);
            until("decisions between two activations", || {
                (answers.load(Ordering::Acquire) >= before + 10).then_some(())
            });
            client.send("POST", &format!("/v1/playbooks/{id}/activate"), &[], b"").ok();
            assert_eq!(&active(client), id);
        }
        drop(closing);
    });
    let expected = BTreeSet::from([(first, "5".to_owned()), (second, "6".to_owned())]);
    assert_eq!(seen.into_inner().unwrap(), expected, "each decision is of one playbook as a whole");
}

/// A failing test must not leave its callers calling.
struct StopWhenDropped<'a>(&'a AtomicBool);

impl Drop for StopWhenDropped<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Release);
    }
}

pub fn active(client: &Client) -> String {
    client.get("/v1/playbooks/active").ok()["id"].as_str().expect("an id").to_owned()
}

/// The files of a directory, as they are posted.
pub fn upload(dir: &Path) -> Json {
    let file = |entry: std::io::Result<fs::DirEntry>| {
        let path = entry.expect("an entry").path();
        let name = path.file_name().and_then(|name| name.to_str()).expect("a name");
        json!({"name": name, "text": fs::read_to_string(&path).expect("a file")})
    };
    let files: Vec<Json> = fs::read_dir(dir).expect("a directory").map(file).collect();
    json!({"files": files})
}

/// The playbook of the tests with some of its text replaced.
pub fn variant(home: &Path, name: &str, changes: &[(&str, &str)]) -> std::path::PathBuf {
    let dir = home.join(name);
    fs::create_dir(&dir).expect("made");
    let mut open = changes.to_vec();
    for entry in fs::read_dir(playbook_dir()).expect("a directory") {
        let path = entry.expect("an entry").path();
        let mut text = fs::read_to_string(&path).expect("a file");
        open.retain(|(from, to)| {
            let there = text.contains(from);
            text = text.replace(from, to);
            !there
        });
        fs::write(dir.join(path.file_name().expect("a name")), text).expect("written");
    }
    assert!(open.is_empty(), "the playbook has no {open:?}");
    dir
}

#[test]
fn use_case_cannot_skip_a_rollout_stage() {
    let home = Home::new();
    let node = home.start();
    let put = |use_case: &str| {
        let text = format!(
            "tags: [{{id: age, type: int}}]\noffers: [{{id: a, purpose: service, value: {{clv: 1}}, use_case: sports}}]\n\
             use_cases: [{{id: sports, {use_case}}}]\n"
        );
        let upload = json!({"files": [{"name": "p.yaml", "text": text}], "activate": true});
        node.client().json("POST", "/v1/playbooks", &upload)
    };
    let refused = put("stage: scale");
    assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("stage_skipped")), "{refused}");
    put("stage: draft").ok();
    assert_eq!(put("stage: scale").status, 422);
    put("stage: pilot").ok();
    let all = put("stage: scale").ok();
    assert_eq!(active(node.client()), all["id"].as_str().expect("an id"));
    put("stage: draft").ok();
    let back = format!("/v1/playbooks/{}/activate", all["id"].as_str().expect("an id"));
    node.client().json("POST", &back, &json!({})).ok();
}

#[test]
fn files_that_lack_what_drafts_changed_are_refused_until_the_patch_is_applied() {
    tests::needs!("git");
    let home = Home::new();
    let node = home.start();
    let say = |words: &[&str]| rapport(&[&["playbook"], words, &["--server", node.server()]].concat());
    let ours = variant(home.path(), "ours", &[]);
    let dir = ours.to_str().expect("text");
    say(&["apply", dir]).assert_success();
    let first = active(node.client());

    // Somebody changes a text in the browser.
    let draft = variant(home.path(), "draft", &[("value: {clv: \"60\"}", "value: {clv: \"66\"} # more")]);
    let mut draft = upload(&draft);
    draft["began_from"] = json!(first);
    draft["activate"] = json!(true);
    let changed = node.client().json("POST", "/v1/playbooks", &draft).ok()["id"].clone();

    // Somebody else changes the files, and does not know.
    let rules = ours.join("rules.yaml");
    let change = |from: &str, to: &str| {
        let text = fs::read_to_string(&rules).expect("a file").replace(from, to);
        fs::write(&rules, text).expect("written");
    };
    change("family_max: 3", "family_max: 4");
    let refused = say(&["apply", dir]);
    assert!(refused.exit_code == 1 && refused.stderr.contains("newer_playbook"), "{refused:?}");
    assert!(refused.stderr.contains("offers: ") && refused.stderr.contains("playbook patch"), "{refused:?}");
    assert_eq!(active(node.client()), changed);

    let patch = say(&["patch"]).assert_success().stdout;
    fs::write(ours.join("patch"), patch).expect("written");
    let applied = Command::new("git").args(["apply", "patch"]).current_dir(&ours).status();
    assert!(applied.expect("git runs").success());
    say(&["apply", dir]).assert_success();
    let document = node.client().get("/v1/playbooks/active").ok()["document"].to_string();
    assert!(
        document.contains("\"66\"") && document.contains("\"family_max\":4"),
        "both changes are in force"
    );

    change("family_max: 4", "family_max: 5");
    assert_eq!(say(&["apply", dir, "--began-from", &first[..8]]).exit_code, 1);
    say(&["apply", dir, "--began-from", &active(node.client())[..8]]).assert_success();
}

#[test]
fn apply_loses_a_protection_only_with_accept_breaks() {
    let home = Home::new();
    let node = home.start();
    let dir = tempfile::tempdir().unwrap();
    let apply = |list: &str, flags: &[&str]| {
        let text = format!(
            "tags: [{{id: phone, type: string}}]\nchannels: {{sms: {{kind: file, path: sms.ndjson, to: t.phone}}}}\n\
             blocklists: [{{id: {list}, kind: phone, channels: [sms]}}]\noffers: [{{id: news, kind: info, value: {{clv: 1}}}}]\n"
        );
        fs::write(dir.path().join("all.yaml"), text).unwrap();
        let words =
            ["playbook", "apply", dir.path().to_str().unwrap(), "--no-preflight", "--server", node.server()];
        rapport(&[&words[..], flags].concat())
    };
    apply("dnd", &[]).assert_success();
    node.client().json("POST", "/v1/blocklists/dnd", &json!({"add": ["+491705550100"]})).ok();

    let refused = apply("register", &[]);
    assert!(refused.exit_code == 1 && refused.stderr.contains("blocklist dnd"), "{refused:?}");
    assert!(refused.stderr.contains("--accept-breaks"), "{refused:?}");
    let accepted = apply("register", &["--accept-breaks"]).assert_success();
    assert!(accepted.stderr.contains("loses a protection of blocklist dnd"), "{accepted:?}");
}
