//! The command line against a live node: exit codes, JSON on stdout, files in and every row accounted for.

use crate::harness::binary::command;
use crate::harness::node::free_port;
use crate::harness::{Client, CommandOutput, Home, Node, event, rapport, send_signal, until};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

#[test]
fn commands_end_with_0_done_1_failed_2_wrong_usage() {
    let home = Home::new();
    let node = home.start();
    let server = node.server();
    let missing = home.path().join("missing.csv");
    let missing = missing.to_str().unwrap();
    let empty = home.path().join("empty");
    fs::create_dir(&empty).unwrap();
    let nobody = "http://127.0.0.1:1";
    for (exit_code, words) in [
        (0, &["--help"][..]),
        (0, &["--version"]),
        (0, &["node", "--sample-config"]),
        (0, &["customer", "show", "nobody", "--server", server]),
        (0, &["customer", "export", "nobody", "--server", server]),
        (0, &["customer", "history", "nobody", "--server", server]),
        (0, &["customer", "erase", "nobody", "--yes", "--server", server]),
        (0, &["cluster", "status", "--server", server]),
        (0, &["playbook", "list", "--server", server]),
        (1, &["customer", "show", "ann", "--server", nobody]),
        (1, &["cluster", "status", "--server", nobody]),
        (1, &["store", "compact", "--data-dir", missing]),
        (
            1,
            &[
                "customer",
                "decide",
                "ann",
                "--channel",
                "app",
                "--why-not",
                "no-such-offer",
                "--server",
                server,
            ],
        ),
        (2, &[]),
        (2, &["dance"]),
        (2, &["customer", "decide", "ann", "--server", server]),
        (2, &["customer", "show", "", "--server", server]),
        (2, &["customer", "erase", "ann", "--server", server]),
        (2, &["playbook", "validate", empty.to_str().unwrap()]),
        (2, &["import", "tags", missing, "--server", server]),
        (2, &["import", "tags", "tags.xlsx", "--server", server]),
        (2, &["node", "--store", "scylla", "--keyspace", "No Name"]),
        (2, &["store", "migrate", "--scylla", "without-a-port"]),
        (2, &["node", "--config", missing]),
    ] {
        let output = rapport(words);
        assert_eq!(output.exit_code, exit_code, "{words:?}: {output:?}");
        let printed = if exit_code == 0 { &output.stdout } else { &output.stderr };
        assert!(!printed.is_empty(), "{words:?} says something");
        assert!(exit_code == 0 || output.stdout.is_empty(), "{words:?}: talk goes to stderr: {output:?}");
    }
}

#[test]
fn a_stopped_store_is_compacted_and_no_file_holds_an_erased_customer() {
    const ERASED: &str = "subscriber-49170555";
    let home = Home::new();
    let node = home.start();
    for customer in [ERASED, "ann"] {
        assert_eq!(node.client().send_event(&event("e1", customer, 1)).accepted, 1);
    }
    rapport(&["customer", "erase", ERASED, "--yes", "--server", node.server()]).assert_success();
    let data_dir = home.path().join("data");
    let compact = ["store", "compact", "--data-dir", data_dir.to_str().unwrap(), "--json"];
    let in_use = rapport(&compact);
    assert_eq!(in_use.exit_code, 1, "{in_use:?}");
    assert!(in_use.stderr.contains("already open in another process"), "{in_use:?}");
    assert!(node.terminate().success());

    let sizes = rapport(&compact).assert_success().json();
    assert!(sizes["after_bytes"].as_u64() <= sizes["before_bytes"].as_u64(), "{sizes}");
    for file in fs::read_dir(&data_dir).unwrap() {
        let file = file.unwrap().path();
        let bytes = fs::read(&file).unwrap();
        let traces = bytes.windows(ERASED.len()).filter(|part| *part == ERASED.as_bytes()).count();
        assert_eq!(traces, 0, "{}", file.display());
    }
    let node = home.start();
    assert_eq!(
        node.client().send_event(&event("e1", "ann", 1)).duplicate,
        1,
        "everybody else is still there"
    );
    assert_eq!(
        node.client().send_event(&event("e1", ERASED, 1)).accepted,
        1,
        "a late event begins a new customer"
    );
}

/// The node serves all synthetic calls, and the report covers each kind.
#[test]
fn the_load_generator_fills_a_node_and_reports_latencies() {
    let home = Home::new();
    let node = home.start();
    let server = ["--server", node.server(), "--json"];
    let world = home.path().join("world");
    let world = world.to_str().unwrap();
    let small = ["--customers", "30", "--dictionary", "600"];
    rapport(&["bench", "world", world, "--offers", "40", "--dictionary", "600"]).assert_success();
    rapport(&["playbook", "apply", world, "--server", node.server()]).assert_success();
    let fill = [&["bench", "fill", "--tags", "20"][..], &small, &server].concat();
    assert_eq!(rapport(&fill).assert_success().json()["customers"], 30);

    let mix = "event=4,bulk=1,inbound=2,outbound=1,response=1,view=2";
    let plot = home.path().join("latency.svg");
    // One connection: a response answers a decision that it was given.
    let words =
        format!("bench run --mix {mix} --rate 60 --seconds 2 --warm-up 0 --bulk 20 --connections 1 --plot");
    let words: Vec<&str> = words.split(' ').chain([plot.to_str().unwrap()]).collect();
    let report = rapport(&[&words[..], &small, &server].concat()).assert_success().json();
    let operations = report["operations"].as_array().expect("a list");
    for operation in ["event", "bulk", "inbound", "outbound", "response", "view"] {
        let row = operations.iter().find(|row| row["operation"] == operation);
        let row = row.unwrap_or_else(|| panic!("{operation} of a hundred calls: {operations:?}"));
        assert!(row["count"].as_u64() > Some(0) && row["latency_us"]["p50"].as_f64() > Some(0.0), "{row}");
        assert_eq!(row["failed"], json!({}), "{row}");
    }
    assert!(fs::read_to_string(plot).unwrap().starts_with("<svg"));
}

#[test]
fn a_node_serves_and_stops_at_every_level_of_its_log() {
    for level in ["off", "error", "warn", "info", "debug", "trace"] {
        let home = Home::new();
        let address = format!("127.0.0.1:{}", free_port());
        let log = home.path().join("log");
        let mut node = command()
            .args(["node", "--http", &address, "--data-dir", home.path().join("data").to_str().unwrap()])
            .env("RAPPORT_LOG", level)
            .stderr(fs::File::create(&log).unwrap())
            .spawn()
            .unwrap();
        let client = Client::new(&format!("http://{address}"));
        until(&format!("a node with log: {level} to answer"), || {
            assert_eq!(node.try_wait().unwrap(), None, "{level}: it ended by itself");
            let reply = client.try_get("/readyz").ok()?;
            reply.json()["detail"]
                .as_str()
                .is_some_and(|reason| reason.contains("playbook apply"))
                .then_some(())
        });
        assert_eq!(node.try_wait().unwrap(), None, "{level}: it ended by itself");
        assert!(send_signal("-TERM", node.id()));
        let status = until("the node to stop", || node.try_wait().unwrap());
        assert_eq!(status.code(), Some(0), "{level}");
        let logged_stop = fs::read_to_string(&log).unwrap().contains("stopping");
        assert_eq!(logged_stop, ["info", "debug", "trace"].contains(&level), "{level}");
    }
}

#[test]
fn invalid_usage_is_refused_with_the_flag_that_fixes_it() {
    let home = Home::new();
    let data = home.path().join("data");
    let node = |variables: &[(&str, &str)], words: &[&str]| {
        let output = command()
            .args(["node", "--data-dir", data.to_str().unwrap()])
            .args(words)
            .env("RAPPORT_HTTP", "127.0.0.1:0")
            .envs(variables.iter().copied())
            .output()
            .unwrap();
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    };
    let check = |refused: (Option<i32>, String), code: i32, expected: &[&str]| {
        assert_eq!(refused.0, Some(code), "{}", refused.1);
        for words in expected {
            assert!(refused.1.contains(words), "{words:?} is not in: {}", refused.1);
        }
    };
    let levels = ["no level verbose", "error, warn, info, debug, trace"];
    check(node(&[("RAPPORT_LOG", "verbose")], &[]), 2, &levels);
    check(node(&[("RAPPORT_LOG", "info,storage=loud")], &[]), 2, &["no level loud"]);
    check(node(&[], &["--store", "scylla", "--join", "127.0.0.1:1"]), 2, &["add --peer"]);

    let somebody = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = somebody.local_addr().unwrap().to_string();
    check(node(&[], &["--http", &taken]), 1, &[&taken, "choose another address with --http"]);

    let alone = home.with_settings(&[("RAPPORT_PEER", "127.0.0.1:0")]).start();
    assert!(alone.log().contains("this node is standalone"), "{}", alone.log());
    let refused = rapport(&["cluster", "freeze", "--server", alone.server()]);
    assert_eq!(refused.exit_code, 1);
    assert!(refused.stderr.contains("start it with --store scylla and --peer"), "{refused:?}");
}

#[test]
fn an_unreachable_node_is_reported_with_a_remedy() {
    let output = rapport(&["customer", "show", "ann", "--server", "http://127.0.0.1:1"]);
    assert!(output.stderr.contains("no node answers at http://127.0.0.1:1"), "{output:?}");
    assert!(output.stderr.contains("rapport node") && output.stderr.contains("--server"), "{output:?}");
}

#[test]
fn a_second_node_on_the_same_data_is_refused_and_says_why() {
    let home = Home::new();
    let _node = home.start();
    let data = home.path().join("data");
    let output = rapport(&["node", "--data-dir", data.to_str().unwrap(), "--http", "127.0.0.1:0"]);
    assert_eq!(output.exit_code, 1, "{output:?}");
    assert!(output.stderr.contains("rapport: the store in the data directory"), "{output:?}");
}

#[test]
fn json_output_equals_the_nodes_response() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client.grant("ann");
    client.tag("ann", &json!({"age": 31})).ok();
    let say = |words: &[&str]| {
        rapport(&[words, &["--server", node.server(), "--json"]].concat()).assert_success().json()
    };

    assert_eq!(say(&["customer", "show", "ann"]), client.view("ann"));
    let decision = say(&["customer", "decide", "ann", "--channel", "app"]);
    assert_eq!(decision["items"][0]["offer"], "data-xl", "{decision}");
    let both = say(&["customer", "decide", "ann", "--channel", "app", "--why-not", "senior"]);
    assert_eq!(both["explanation"]["candidates"][0]["code"], "not_eligible", "{both}");
    let message = [
        "customer",
        "decide",
        "ann",
        "--channel",
        "sms",
        "--direction",
        "outbound",
        "--purpose",
        "marketing",
    ];
    assert!(say(&message)["items"][0]["contact_id"].is_string());
    assert_ne!(say(&message)["decision_id"], say(&message)["decision_id"], "each command asks anew");

    let history = say(&["customer", "history", "ann"]);
    assert_eq!((lengths(&history, "contacts"), lengths(&history, "decisions")), (3, 5), "{history}");
    let page = say(&["customer", "history", "ann", "--limit", "2"]);
    assert_eq!((lengths(&page, "contacts"), lengths(&page, "decisions")), (2, 2));
    assert_eq!(lengths(&say(&["customer", "export", "ann"]), "decisions"), 5);
    assert!(say(&["cluster", "status"]).to_string().contains("\"n1\""));
    assert_eq!(say(&["customer", "erase", "ann", "--yes"])["removed"]["decisions"], 5);
    assert_eq!(client.view("ann")["tags"], json!({}));
}

#[test]
fn text_output_matches_the_json() {
    let home = Home::new();
    let node = home.start();
    node.client().grant("ann");
    node.client().tag("ann", &json!({"age": 31})).ok();
    let say =
        |words: &[&str]| rapport(&[words, &["--server", node.server()]].concat()).assert_success().stdout;
    for (words, parts) in [
        (&["customer", "decide", "ann", "--channel", "app"][..], &["data-xl", "coupon"][..]),
        (&["customer", "decide", "ann", "--channel", "app", "--why-not", "senior"], &["t.age >= 65", "31"]),
        (&["customer", "show", "ann"], &["customer ann", "age", "marketing", "month4"]),
        (&["customer", "history", "ann"], &["Decisions", "data-xl"]),
        (&["playbook", "list"], &["active"]),
        (&["cluster", "status"], &["n1"]),
        (&["customer", "erase", "ann", "--yes"], &["erased at", "receipt"]),
    ] {
        let page = say(words);
        for part in parts {
            assert!(page.contains(part), "{words:?} says {part}: {page}");
        }
    }
}

#[test]
fn dry_run_previews_active_and_draft_playbooks_and_stores_nothing() {
    let home = Home::new();
    let node = home.start();
    node.client().grant("ann");
    node.client().tag("ann", &json!({"age": 31})).ok();
    let draft = crate::playbooks::variant(home.path(), "draft", &[("t.age >= 65", "t.age >= 30")]);
    let draft = draft.to_str().unwrap();
    let decide = |words: &[&str]| {
        rapport(&[&["customer", "decide", "ann", "--server", node.server()], words].concat()).assert_success()
    };
    for (words, parts) in [
        (&["--dry-run"][..], &["decision look-", "data-xl"][..]),
        (&["--dry-run", "--channel", "app", "--why-not", "senior"], &["t.age >= 65", "31"]),
        (&["--playbook", draft], &["decision look-", "senior"]),
        (&["--playbook", draft, "--channel", "sms", "--direction", "outbound"], &["senior"]),
    ] {
        let output = decide(words);
        assert!(output.stderr.contains("dry run"), "{output:?}");
        assert!(!output.stdout.contains("reserved contact"), "{output:?}");
        for part in parts {
            assert!(output.stdout.contains(part), "{words:?} says {part}: {output:?}");
        }
    }
    let looked = decide(&["--playbook", draft, "--json", "--why-not", "senior"]).json();
    assert_eq!(looked["explanation"]["candidates"][0]["code"], "shown", "{looked}");
    let history =
        rapport(&["customer", "history", "ann", "--server", node.server(), "--json"]).assert_success().json();
    assert_eq!((lengths(&history, "contacts"), lengths(&history, "decisions")), (0, 0), "{history}");
}

#[test]
fn a_test_message_is_sent_and_a_failed_gateway_is_reported() {
    let home = Home::new();
    let node = home.start();
    let test = |to: &str| {
        let words = ["message", "test", "coupon", "--to", to, "--customer", "ann", "--channel", "sms"];
        rapport(&[&words[..], &["--server", node.server()]].concat())
    };
    let down = test("+491701");
    assert_eq!(down.exit_code, 1, "{down:?}");
    assert!(down.stderr.contains("not sent: "), "{down:?}");

    let to_file = [("kind: webhook, url: \"http://127.0.0.1:9/sms\"", "kind: file, path: sms.ndjson")];
    let playbook = crate::playbooks::variant(home.path(), "to-file", &to_file);
    let apply =
        ["playbook", "apply", playbook.to_str().unwrap(), "--no-preflight", "--server", node.server()];
    rapport(&apply).assert_success();
    let sent = test("+491702").assert_success();
    assert!(sent.stderr.contains("sent to +491702 by sms"), "{sent:?}");
    let lines = std::fs::read_to_string(home.path().join("data/sms.ndjson")).unwrap();
    assert_eq!(lines.matches("\"to\":\"+491702\"").count(), 1, "{lines}");
    assert_eq!(node.client().view("ann")["contacts"], json!([]));
}

const TABLE: &str = "\
customer_id,years,plan,town,churn
c1,31,Prepaid,1204,no
c2,45,Contract,\"Bad Tölz, centre\",no
c3,,Prepaid,,yes
c4,old,Prepaid,Ulm,no
c5,19,Satellite,Ulm,no
,50,Prepaid,Ulm,no
c7,51
c8,28,Contract,Köln,no
";
const MAPPING: &str = "\
customer: customer_id
source: dwh
columns:
  years: {tag: age}
  plan: {tag: plan, values: {Prepaid: prepaid, Contract: postpaid}}
  town: {tag: city}
  churn: skip
";

#[test]
fn a_table_is_imported_by_its_mapping_and_again_without_effect() {
    let home = Home::new();
    let node = home.start();
    let file = write_file(home.path(), "churn.csv", TABLE);
    let mapping = write_file(home.path(), "mapping.yaml", MAPPING);
    let rejects = home.path().join("rejects.ndjson");
    let import = || {
        let words = ["import", "tags", &file, "--mapping", &mapping, "--as-of", "2026-10-01T00:00:00Z"];
        let output = import_of(&node, &words, &rejects).assert_success();
        (numbers(&output), rejected(&rejects))
    };
    let (first, reported) = import();
    assert_eq!(first, counted(8, ("applied", 4), ("unchanged", 0), 4));
    let expected =
        [(5, "bad_tag_value"), (6, "unmapped_value"), (7, "bad_customer"), (8, "wrong_column_count")];
    assert_eq!(reported, expected.map(|(line, code)| (line, code.to_owned())));
    let client = node.client();
    assert_eq!(
        (client.value("c2", "city"), client.value("c2", "plan")),
        (json!("Bad Tölz, centre"), json!("postpaid"))
    );
    assert_eq!(client.value("c1", "city"), json!("1204"), "the tag says what a cell is");
    assert_eq!((client.value("c3", "age"), client.value("c3", "plan")), (Json::Null, json!("prepaid")));
    assert_eq!(client.view("c1")["tags"]["age"]["source"], "dwh");
    assert_eq!(client.view("c1")["tags"]["age"]["as_of"], "2026-10-01T00:00:00Z");
    assert_eq!(client.view("c4")["revision"], 0, "a rejected row changes nothing, not even its good cells");

    let before = client.view("c1");
    assert_eq!(import().0, counted(8, ("applied", 0), ("unchanged", 4), 4));
    assert_eq!(client.view("c1"), before);

    let wrong = write_file(home.path(), "wrong.yaml", &MAPPING.replace("  churn: skip\n", ""));
    let output = rapport(&["import", "tags", &file, "--mapping", &wrong, "--server", node.server()]);
    assert_eq!(output.exit_code, 2);
    assert!(output.stderr.contains("column churn is not in the mapping"), "{output:?}");
}

#[test]
fn several_files_are_imported_in_order_each_with_its_own_rejects() {
    let home = Home::new();
    let node = home.start();
    let first = write_file(home.path(), "a.csv", "customer,age\nc1,31\nc2,old\n");
    let second = write_file(home.path(), "b.csv", "customer;plan;age\nc3;gold;1\nc1;prepaid;32\n");
    let [rejects, of_first, of_second] =
        ["r", "r.1", "r.2"].map(|name| home.path().join(format!("{name}.ndjson")));
    import_of(&node, &["import", "tags", &first, &second], &rejects).assert_success();
    assert_eq!(node.client().value("c1", "age"), json!(32));
    let overwriting = import_of(&node, &["import", "tags", &first, of_first.to_str().unwrap()], &rejects);
    assert_eq!(overwriting.exit_code, 2, "{overwriting:?}");
    assert_eq!(rejected(&of_first), [(3, "bad_tag_value".to_owned())]);
    assert_eq!(rejected(&of_second), [(2, "bad_tag_value".to_owned())]);
}

#[test]
fn a_table_without_times_is_as_old_as_its_file() {
    let home = Home::new();
    let node = home.start();
    let file = write_file(home.path(), "old.csv", "customer,age\nc1,31\n");
    let first_of_october = UNIX_EPOCH + Duration::from_secs(1_790_812_800);
    fs::File::options().write(true).open(&file).unwrap().set_modified(first_of_october).unwrap();
    let output = rapport(&["import", "tags", &file, "--server", node.server()]).assert_success();
    assert!(output.stderr.contains("dated 2026-10-01T00:00:00Z"), "{output:?}");
    assert_eq!(node.client().view("c1")["tags"]["age"]["as_of"], "2026-10-01T00:00:00Z");
    let newer = write_file(home.path(), "newer.csv", "customer,age,as_of\nc1,32,2026-10-02T00:00:00Z\n");
    for file in [&newer, &file] {
        rapport(&["import", "tags", file, "--server", node.server()]).assert_success();
        assert_eq!(node.client().value("c1", "age"), 32);
    }
}

#[test]
fn event_lines_are_imported_once_in_order_and_bad_ones_reported() {
    let home = Home::new();
    let node = home.start();
    let mut lines: Vec<String> =
        (0..3000).map(|n| event(&format!("e{n}"), &format!("c{}", n % 50), n).to_string()).collect();
    lines[9] = "{\"half".to_owned();
    lines[99] = String::new();
    lines[999] = lines[999].replace("test.step", "test.stepp");
    lines[1999] = lines[1999].replace("\"subject\"", "\"object\"");
    let file = write_file(home.path(), "events.ndjson", &lines.join("\n"));
    let rejects = home.path().join("rejects.csv");
    for (accepted, duplicate) in [(2996, 0), (0, 2996)] {
        let output = import_of(&node, &["import", "events", &file], &rejects).assert_success();
        assert_eq!(numbers(&output), counted(2999, ("accepted", accepted), ("duplicate", duplicate), 3));
        let reported = fs::read_to_string(&rejects).unwrap();
        let lines: Vec<&str> = reported.lines().map(|line| line.split(',').next().unwrap()).collect();
        assert_eq!(lines.len(), 4, "{reported}");
        for line in ["line", "10", "1000", "2000"] {
            assert!(lines.contains(&line), "{line}: {reported}");
        }

        for customer in [0, 7, 48] {
            assert_eq!(node.client().value(&format!("c{customer}"), "step"), 2950 + customer);
            assert_eq!(node.client().value(&format!("c{customer}"), "heard"), 60 - i64::from(customer == 9));
        }
    }
    let text = rapport(&["import", "events", &file, "--server", node.server()]).assert_success();
    assert_eq!(text.stdout.trim(), "2,999 in = 0 accepted + 2,996 duplicate + 3 rejected");
}

#[test]
fn resending_events_after_the_deduplication_window_needs_a_flag() {
    let home = Home::new();
    let node = home.start();
    let lines: Vec<String> = (0..2500).map(|n| event(&format!("e{n}"), "busy", n).to_string()).collect();
    let file = write_file(home.path(), "events.ndjson", &lines.join("\n"));
    let import =
        |more: &[&str]| rapport(&[&["import", "events", &file, "--server", node.server()], more].concat());
    assert_eq!(
        import(&[]).assert_success().stdout.trim(),
        "2,500 in = 2,500 accepted + 0 duplicate + 0 rejected"
    );
    let refused = import(&[]);
    assert_eq!((refused.exit_code, refused.stdout.as_str()), (1, ""));
    assert!(
        refused.stderr.contains("nothing was written") && refused.stderr.contains("--force"),
        "{refused:?}"
    );
    assert_eq!(
        import(&["--force"]).assert_success().stdout.trim(),
        "2,500 in = 0 accepted + 2,500 duplicate + 0 rejected"
    );
}

#[test]
fn lines_of_tags_are_imported_and_again_without_effect() {
    let home = Home::new();
    let node = home.start();
    let line = |n: u32| json!({"customer": format!("c{n}"), "source": "crm", "as_of": "2026-10-01T00:00:00Z", "set": {"age": 18 + n % 60}});
    let mut text: String = (0..1200).map(|n| format!("{}\n", line(n))).collect();
    text += "{\"customer\": \"c1\", \"set\": {\"agee\": 1}}\n";
    let file = write_file(home.path(), "tags.ndjson", &text);
    let rejects = home.path().join("rejects.ndjson");
    for (applied, unchanged) in [(1200, 0), (0, 1200)] {
        let output = import_of(&node, &["import", "tags", &file], &rejects).assert_success();
        assert_eq!(numbers(&output), counted(1201, ("applied", applied), ("unchanged", unchanged), 1));
        assert_eq!(rejected(&rejects), [(1201, "unknown_tag".to_owned())]);
    }
    assert_eq!(node.client().value("c61", "age"), 19);
}

#[test]
fn an_import_without_a_node_fails_and_says_what_to_do() {
    let home = Home::new();
    let file = write_file(home.path(), "events.ndjson", &event("e1", "ann", 1).to_string());
    let output = rapport(&["import", "events", &file, "--server", "http://127.0.0.1:1"]);
    assert_eq!(output.exit_code, 1);
    assert!(
        output.stderr.contains("no node answers") && output.stderr.contains("start one with"),
        "{output:?}"
    );
}

fn import_of(node: &Node, args: &[&str], rejects: &Path) -> CommandOutput {
    let more = ["--rejects", rejects.to_str().expect("text"), "--server", node.server(), "--json"];
    rapport(&[args, &more].concat())
}

fn numbers(output: &CommandOutput) -> BTreeMap<String, u64> {
    let json = output.json();
    json.as_object()
        .expect("counts")
        .iter()
        .filter(|(key, _)| *key != "created")
        .map(|(key, count)| (key.clone(), count.as_u64().expect("a count")))
        .collect()
}

fn counted(rows: u64, changed: (&str, u64), unchanged: (&str, u64), rejected: u64) -> BTreeMap<String, u64> {
    let counts = [("in", rows), changed, unchanged, ("rejected", rejected), ("unanswered", 0)];
    counts.into_iter().map(|(key, count)| (key.to_owned(), count)).collect()
}

/// Line and code of every row of a rejects file, by line.
fn rejected(path: &Path) -> Vec<(u64, String)> {
    let text = fs::read_to_string(path).expect("a rejects file");
    let row = |line: &str| {
        let row: Json = serde_json::from_str(line).expect("a line of JSON");
        (row["line"].as_u64().expect("a line"), row["code"].as_str().expect("a code").to_owned())
    };
    let mut rows: Vec<_> = text.lines().map(row).collect();
    rows.sort();
    rows
}

fn write_file(dir: &Path, name: &str, text: &str) -> String {
    let path = dir.join(name);
    fs::write(&path, text).expect("written");
    path.to_str().expect("text").to_owned()
}

fn lengths(json: &Json, key: &str) -> usize {
    json[key].as_array().unwrap_or_else(|| panic!("{key} in {json}")).len()
}
