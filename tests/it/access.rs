//! Tokens as operators hand them out: on the command line, over several nodes, over TLS.

use crate::harness::binary::command;
use crate::harness::{CommandOutput, Home, Node, event, until};
use crate::playbooks::variant;
use crate::released_store::{embedded, versions};
use crate::scylla::keyspace;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Runs `rapport` as somebody with a token.
fn rapport_with(token: &str, args: &[&str]) -> CommandOutput {
    let output =
        command().args(args).env("RAPPORT_TOKEN", token).stdin(Stdio::null()).output().expect("rapport runs");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    CommandOutput {
        exit_code: output.status.code().expect("an end"),
        stdout: text(output.stdout),
        stderr: text(output.stderr),
    }
}

/// A token that `rapport access token create` prints.
fn create_token(admin: &str, node: &Node, role: &str) -> String {
    create_named_token("test", admin, node, role)
}

fn create_named_token(name: &str, admin: &str, node: &Node, role: &str) -> String {
    let create = ["access", "token", "create", "--name", name, "--role", role, "--server", node.server()];
    rapport_with(admin, &create).assert_success().stdout.trim().to_owned()
}

/// The audit, once a line has these words: an answer waits only a second for its entry to be stored.
fn audit_with(args: &[&str], admin: &str, node: &Node) -> String {
    until(&format!("the audit to have {args:?}"), || {
        let audit = rapport_with(admin, &["audit", "--server", node.server()]).assert_success().stdout;
        let is_there = audit.lines().any(|line| args.iter().all(|word| line.contains(word)));
        is_there.then_some(audit)
    })
}

fn with_auth(home: &Home) -> (Home, PathBuf) {
    let file = home.path().join("admin-token");
    let settings = [("RAPPORT_ACCESS", "tokens"), ("RAPPORT_ADMIN_TOKEN_FILE", file.to_str().expect("text"))];
    (home.with_settings(&settings), file)
}

#[test]
fn operator_issues_tokens_and_no_secret_is_logged() {
    let (home, file) = with_auth(&Home::new());
    let node = home.start();
    let admin = fs::read_to_string(&file).unwrap().trim().to_owned();
    let status = ["cluster", "status", "--server", node.server()];
    let refused = rapport_with("", &status);
    assert!(refused.exit_code == 1 && refused.stderr.contains("rapport access token create"), "{refused:?}");
    rapport_with(&admin, &status).assert_success();
    let by_file = [&status[..], &["--token-file", file.to_str().unwrap()]].concat();
    rapport_with("", &by_file).assert_success();

    let ingest = create_token(&admin, &node, "ingest");
    let lines = home.path().join("events.ndjson");
    fs::write(&lines, event("e1", "ann", 1).to_string()).unwrap();
    let import = ["import", "events", lines.to_str().unwrap(), "--server", node.server()];
    assert!(rapport_with(&ingest, &import).assert_success().stdout.contains("1 accepted"));
    let show = ["customer", "show", "ann", "--server", node.server()];
    let refused = rapport_with(&ingest, &show);
    assert!(refused.exit_code == 1 && refused.stderr.contains("see_customer"), "{refused:?}");

    let list = ["access", "token", "list", "--json", "--server", node.server()];
    let tokens = rapport_with(&admin, &list).assert_success();
    assert!(!tokens.stdout.contains(&ingest) && !tokens.stdout.contains(&admin), "{tokens:?}");
    let all = tokens.json()["tokens"].as_array().unwrap().clone();
    let id = all.iter().find(|token| token["role"] == "ingest").unwrap()["id"].as_str().unwrap().to_owned();
    let rotated =
        rapport_with(&admin, &["access", "token", "rotate", &id, "--server", node.server()]).assert_success();
    let next = rotated.stdout.trim();
    rapport_with(&admin, &["access", "token", "revoke", &id, "--server", node.server()]).assert_success();
    assert_eq!(rapport_with(&ingest, &import).exit_code, 1, "it was revoked");
    rapport_with(next, &import).assert_success();

    let audit = audit_with(&["revokeToken"], &admin, &node);
    assert!(audit.contains("createToken"), "{audit}");
    let out = home.path().join("audit.ndjson");
    rapport_with(&admin, &["audit", "--out", out.to_str().unwrap(), "--server", node.server()])
        .assert_success();
    let exported = fs::read_to_string(&out).unwrap();
    assert!(exported.lines().count() >= 3, "{exported}");
    let metrics =
        node.client().send("GET", "/metrics", &[("authorization", &format!("Bearer {admin}"))], b"");
    let everything =
        [node.log(), audit, exported, String::from_utf8_lossy(&metrics.body).into_owned()].concat();
    for secret in [&*admin, &ingest, next] {
        assert!(secret.len() > 30 && !everything.contains(secret), "a secret is told");
    }
    assert!(metrics.status == 200 && everything.contains("node_access_refused_total"));
}

#[test]
fn a_store_from_before_tokens_is_served_to_no_stranger_unless_an_option_says_so() {
    let home = embedded(&versions().pop().expect("a release"));
    let proxied = |node: &Node, token: &str| {
        let bearer = format!("Bearer {token}");
        let headers = [("x-forwarded-for", "10.0.0.7"), ("authorization", &*bearer)];
        node.client().send("GET", "/v1/cluster", &headers, b"").status
    };

    let node = home.start();
    let admin = create_token("", &node, "admin");
    assert_eq!((proxied(&node, "of-somebody-else"), proxied(&node, &admin)), (401, 200));
    node.terminate();

    let node = home.with_settings(&[("RAPPORT_ACCESS", "open")]).start();
    assert_eq!(proxied(&node, "of-somebody-else"), 200, "it may be meant for the proxy");
}

/// With a shared CQL server, a change at one node applies at the other.
#[test]
fn a_token_that_is_revoked_at_one_node_ends_at_the_other() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("admin-token");
    let home = |name: &'static str, join: &str| {
        Home::named(
            name,
            &[
                ("RAPPORT_STORE", "scylla"),
                ("RAPPORT_SCYLLA", &server),
                ("RAPPORT_KEYSPACE", &keyspace),
                ("RAPPORT_SHARD_COUNT", "16"),
                ("RAPPORT_PEER", "127.0.0.1:0"),
                ("RAPPORT_JOIN", join),
                ("RAPPORT_ACCESS", "tokens"),
                ("RAPPORT_ADMIN_TOKEN_FILE", file.to_str().unwrap()),
            ],
        )
    };
    let first = home("n1", "");
    let first = first.start();
    let admin = fs::read_to_string(&file).unwrap().trim().to_owned();
    let cluster = rapport_with(&admin, &["cluster", "status", "--json", "--server", first.server()])
        .assert_success()
        .json();
    let address = cluster["agreed"]["members"][0]["address"].as_str().expect("an address").to_owned();
    let second = home("n2", &address);
    let second = second.start();
    let agent = create_token(&admin, &first, "agent");
    let bearer = format!("Bearer {agent}");
    let status = |node: &Node, customer: &str| {
        node.client()
            .send("GET", &format!("/v1/customers/{customer}"), &[("authorization", &bearer)], b"")
            .status
    };
    until("the other node to know the token", || (status(&second, "ann") == 200).then_some(()));
    // Calls that nodes send on to each other need no token of their own.
    for number in 0..20 {
        assert_eq!(status(&second, &format!("c{number}")), 200);
    }
    let list = rapport_with(&admin, &["access", "token", "list", "--json", "--server", second.server()])
        .assert_success()
        .json();
    let tokens = list["tokens"].as_array().unwrap();
    let id = tokens.iter().find(|token| token["role"] == "agent").unwrap()["id"].as_str().unwrap();
    rapport_with(&admin, &["access", "token", "revoke", id, "--server", first.server()]).assert_success();
    assert_eq!(status(&first, "ann"), 401);
    until("the other node to refuse the token", || (status(&second, "ann") == 401).then_some(()));
    until("the other node to tell of it in the audit", || {
        let audit =
            rapport_with(&admin, &["audit", "--json", "--server", second.server()]).assert_success().json();
        audit["entries"].as_array().unwrap().iter().any(|entry| entry["what"] == "revokeToken").then_some(())
    });
}

#[test]
fn callers_speak_tls_with_a_certificate_that_is_renewed_while_the_node_runs() {
    tests::needs!("openssl");
    let home = Home::new();
    let certificates = |name: &str| {
        let dir = home.path().join(name);
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/make-certificates");
        let made = Command::new(script)
            .arg(&dir)
            .arg("node=127.0.0.1,localhost")
            .output()
            .expect("openssl is there");
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        dir
    };
    let old = certificates("old");
    let new = certificates("new");
    let certificate = old.join("node.pem");
    let key = old.join("node.key");
    let home = home.with_settings(&[
        ("RAPPORT_HTTP_TLS_CERTIFICATE", certificate.to_str().unwrap()),
        ("RAPPORT_HTTP_TLS_KEY", key.to_str().unwrap()),
    ]);
    let node = home.spawn().until_listening();
    let server = node.server().replace("http://", "https://");
    let status = |authority: &Path| {
        let file = authority.join("authority.pem");
        rapport_with("", &["cluster", "status", "--server", &server, "--authority", file.to_str().unwrap()])
    };
    until("the node to answer by TLS", || (status(&old).exit_code == 0).then_some(()));
    assert_eq!(status(&new).exit_code, 1, "another authority");
    assert!(node.client().try_get("/healthz").is_err(), "nothing is answered without TLS");
    for file in ["node.pem", "node.key"] {
        fs::copy(new.join(file), old.join(file)).unwrap();
    }
    until("the new certificate to be shown", || (status(&new).exit_code == 0).then_some(()));
    assert!(node.terminate().success());
}

#[test]
fn a_partner_proposes_its_own_offers_and_sees_nobody() {
    let (home, file) = with_auth(&Home::new());
    let dir = home.path().join("playbook");
    fs::create_dir_all(&dir).unwrap();
    let playbook = "tags: [{id: age, type: int}, {id: debt, type: int}]\npartners: [{id: beans, tags: [age]}, {id: leaves}]\n\
                    offers: [{id: own, value: {clv: 5}}]\n";
    fs::write(dir.join("all.yaml"), playbook).unwrap();
    let home = home.with_playbook(dir.clone());
    let node = home.start();
    let admin = fs::read_to_string(&file).unwrap().trim().to_owned();
    let beans = create_token(&admin, &node, "partner:beans");
    let publisher = create_token(&admin, &node, "publisher");
    let call = |token: &str, words: &[&str]| {
        rapport_with(token, &[&["partner"], words, &["--server", node.server()]].concat())
    };
    let bearer = format!("Bearer {admin}");
    let headers = [("authorization", &*bearer), ("content-type", "application/json")];
    for n in 0..250 {
        let send = |method: &str, what: &str, body: &str| {
            let output =
                node.client().send(method, &format!("/v1/customers/c{n}/{what}"), &headers, body.as_bytes());
            assert_eq!(output.status, 200, "{}", String::from_utf8_lossy(&output.body));
        };
        send("PUT", "consents", r#"[{"purpose":"profiling","channel":"any","state":"granted"}]"#);
        send("PATCH", "tags", &format!(r#"{{"source":"lake","set":{{"age":{}}}}}"#, n % 50));
    }
    let proposal = home.path().join("tea.yaml");
    fs::write(&proposal, "# ours\noffers: [{id: tea, owner: \"partner:beans\", value: {clv: 2}}]\n").unwrap();
    let tea = proposal.to_str().unwrap();

    let proposed = call(&beans, &["propose", "beans", tea]).assert_success();
    assert!(proposed.stdout.starts_with("1 offers are proposed"), "{proposed:?}");
    let refused = |words: &[&str], expected_error: &str| {
        let output = call(&beans, words);
        assert!(output.exit_code == 1 && output.stderr.contains(expected_error), "{words:?}: {output:?}");
    };
    refused(&["propose", "leaves", tea], "partner:beans, and not partner:leaves");
    refused(&["audience", "beans", "t.debt > 1"], "may not read tag debt");
    refused(&["refuse", "beans", "--reason", "x"], "publish");
    let audience = |rule: &str| call(&beans, &["audience", "beans", rule]).assert_success().stdout;
    assert_eq!(audience("t.age >= 10").trim(), "about 200 customers");
    assert!(audience("t.age == 10").starts_with("fewer than 100"));

    let state = || {
        call(&publisher, &["proposals", "--json"]).assert_success().json()["proposals"][0]["state"].clone()
    };
    assert_eq!(state(), "waiting");
    call(&publisher, &["refuse", "beans", "--reason", "too cheap"]).assert_success();
    assert!(call(&beans, &["proposals"]).assert_success().stdout.contains("too cheap"));
    call(&publisher, &["show", "beans", "--out", dir.to_str().unwrap()]).assert_success();
    let apply = ["playbook", "apply", dir.to_str().unwrap(), "--no-preflight", "--server", node.server()];
    rapport_with(&publisher, &apply).assert_success();
    assert_eq!(state(), "in_force");
}

#[test]
fn a_refused_campaign_is_submitted_and_runs_once_somebody_else_has_approved_it() {
    let (home, file) = with_auth(&Home::new());
    let dir = variant(home.path(), "strict", &[("family_max: 3", "campaign_approvals: 1")]);
    let node = home.with_playbook(dir).start();
    let admin = fs::read_to_string(&file).unwrap().trim().to_owned();
    let [ann, bob] = ["ann", "bob"].map(|name| create_named_token(name, &admin, &node, "publisher"));
    let campaign = |token: &str, args: &str| {
        let args = format!("campaign {args} --server {}", node.server());
        rapport_with(token, &Vec::from_iter(args.split(' ')))
    };
    let run = "run --run spring --channel sms --budget 7 --detach";
    let dry_run = campaign(&ann, &format!("{run} --dry-run")).assert_success().stdout;
    assert!(dry_run.contains("warning: no customer is in the audience"), "{dry_run}");
    let refused = campaign(&ann, run);
    assert!(refused.exit_code == 1 && refused.stderr.contains("campaign approve spring"), "{refused:?}");
    assert_eq!(campaign(&ann, "approve spring").exit_code, 1);
    assert!(campaign(&bob, "approve spring --dry-run").assert_success().stdout.contains("budget: 7"));
    assert_eq!(campaign(&ann, run).exit_code, 1);
    campaign(&bob, "approve spring").assert_success();
    campaign(&ann, run).assert_success();
}

#[test]
fn active_playbook_can_require_a_second_approver() {
    let (home, file) = with_auth(&Home::new());
    let node = home.start();
    let admin = fs::read_to_string(&file).unwrap().trim().to_owned();
    let [ann, bob] = ["ann", "bob"].map(|name| create_named_token(name, &admin, &node, "publisher"));
    let playbook = |name: &str, price: &str, rule: &str| {
        let changes = [("value: {clv: \"60\"}", price), ("family_max: 3", rule)];
        variant(home.path(), name, &changes).to_str().unwrap().to_owned()
    };
    let strict = playbook("strict", "value: {clv: \"61\"}", "family_max: 3\napprovals: 1");
    let next = playbook("next", "value: {clv: \"62\"}", "family_max: 3");
    let say = |token: &str, node: &Node, words: &[&str]| {
        rapport_with(token, &[&["playbook"], words, &["--server", node.server()]].concat())
    };
    let active = |node: &Node| {
        let listed = say(&ann, node, &["list", "--json"]).assert_success().json();
        listed["active"].as_str().expect("an id").to_owned()
    };
    let first = active(&node);
    say(&ann, &node, &["apply", &strict]).assert_success();

    let refused = say(&ann, &node, &["apply", &next]);
    assert!(refused.exit_code == 1 && refused.stderr.contains("rapport playbook approve"), "{refused:?}");
    let listed = say(&ann, &node, &["list", "--json"]).assert_success().json();
    let pending =
        listed["playbooks"].as_array().unwrap().iter().find(|playbook| playbook["approvals_missing"] == 1);
    let waits = pending.expect("one waits");
    assert_eq!((&listed["approvals"], &waits["handed_in_by"]), (&1.into(), &"ann".into()), "{listed}");
    let id = waits["id"].as_str().unwrap().to_owned();
    let own = say(&ann, &node, &["approve", &id]);
    assert!(own.exit_code == 1 && own.stderr.contains("own_playbook"), "{own:?}");

    // Going back needs nobody else, and does not lift what was asked for.
    say(&ann, &node, &["rollback", &first]).assert_success();
    assert_eq!(active(&node), first);
    assert_eq!(say(&ann, &node, &["apply", &next]).exit_code, 1);

    say(&bob, &node, &["approve", &id[..8]]).assert_success();
    audit_with(&["approvePlaybook", "bob"], &admin, &node);
    drop(node);
    let node = home.start();
    say(&ann, &node, &["apply", &next]).assert_success();
    assert_eq!(active(&node), id);
    let listed = say(&ann, &node, &["list"]).assert_success().stdout;
    assert!(listed.lines().any(|line| line.contains(&id) && line.ends_with("bob")), "{listed}");
    let audit = rapport_with(&admin, &["audit", "--server", node.server()]).assert_success().stdout;
    assert!(audit.lines().any(|line| line.contains("approvePlaybook") && line.contains("bob")), "{audit}");
}
