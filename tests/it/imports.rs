//! Files as people bring them, by `rapport import` and over HTTP: read as they were meant, or refused before the first row.

pub mod formats;
mod ways;
mod doors;
mod checks;
mod purchases;
mod order_lines;
mod catalogues;

use crate::harness::{Client, Gateway, Home, Node, rapport, until};
use crate::outbound::{customer_ids, deliver, grant_all, home_with_long_timeouts};
use serde_json::{Value as Json, json};
use std::fs;
use std::path::Path;

/// As a German spreadsheet saves it: a title, semicolons, Windows-1252, decimals behind a comma, an empty column and empty rows.
const SPREADSHEET: &[u8] = b"Stand 17.12.2026;;;;\r\n\r\ncustomer;City;used_mb;seen_at;\r\n\
    =\"0049 1\";K\xf6ln;1.234,5;17.12.2026;\r\n c2 ;NULL;-0,5;2026-12-17 08:30;\r\n;;;;\r\n";

fn write_file(dir: &Path, name: &str, bytes: &[u8]) -> String {
    let path = dir.join(name);
    fs::write(&path, bytes).expect("written");
    path.to_str().expect("text").to_owned()
}

fn import(node: &Node, args: &[&str]) -> crate::harness::CommandOutput {
    rapport(&[&["import"], args, &["--server", node.server()]].concat())
}

/// What the spreadsheet says, as it has to be stored.
fn check_spreadsheet(client: &Client) {
    let values = |customer: &str| {
        let tags = client.view(customer)["tags"].clone();
        ["city", "used_mb", "seen_at"].map(|tag| tags[tag]["value"].clone())
    };
    assert_eq!(values("0049%201"), [json!("Köln"), json!(1234.5), json!("2026-12-17T00:00:00Z")]);
    assert_eq!(values("c2"), [Json::Null, json!(-0.5), json!("2026-12-17T08:30:00Z")]);
}

#[test]
fn a_spreadsheet_is_stored_as_it_was_meant() {
    let home = Home::new();
    let node = home.start();
    let file = write_file(home.path(), "Kunden.CSV", SPREADSHEET);
    let shown = import(&node, &["tags", &file, "--dry-run"]).assert_success();
    assert!(shown.stdout.contains("customer=0049 1") && shown.stdout.contains("used_mb=1234.5"), "{shown:?}");
    assert_eq!(node.client().view("c2")["revision"], 0, "nothing was sent");
    let output = import(&node, &["tags", &file]).assert_success();
    assert_eq!(output.stdout.trim(), "2 in = 2 applied + 0 unchanged + 0 rejected");
    let found = "text in windows-1252 (such as Köln), separated by semicolons, columns named in line 3, decimal comma";
    assert!(output.stderr.contains(found), "{output:?}");
    check_spreadsheet(node.client());
    // Nobody has consented to profiling, and the count says so.
    let segment = node.client().get("/v1/customers?segment=t.used_mb%20%3E%200").ok();
    assert_eq!((&segment["customers"], &segment["not_looked_at"]), (&json!([]), &json!(2)), "{segment}");
}

#[test]
fn missing_tags_are_reported_with_their_owner_and_out_of_range_values_rejected() {
    let home = Home::new();
    let dir = home.path().join("governed");
    fs::create_dir(&dir).expect("made");
    let text = "tags:
  - {id: age, type: int, range: [0, 130], group: person, owner_team: crm}
  - {id: city, type: string, group: person}
  - {id: used_mb, type: number, max_age: 30m}
use_cases: [{id: sports, stage: pilot, tags: [age]}]
offers: [{id: a, title: A, value: {clv: 1}}]
";
    write_file(&dir, "all.yaml", text.as_bytes());
    let home = home.with_playbook(dir);
    let node = home.start();
    let file = write_file(home.path(), "ages.csv", b"customer,age,used_mb\nc1,34,5\nc2,340,6\nc3,35,\n");
    let rejects = home.path().join("rejects.csv");
    let output = import(
        &node,
        &["tags", &file, "--as-of", "2026-10-01T00:00:00Z", "--rejects", rejects.to_str().expect("text")],
    );
    assert!(output.stdout.contains("3 in = 2 applied + 0 unchanged + 1 rejected"), "{output:?}");
    let rejects = fs::read_to_string(rejects).expect("rejects");
    assert!(rejects.contains("tag age takes 0 to 130, not 340"), "{rejects}");

    // One that is no number does not even leave the command.
    let file = write_file(home.path(), "old.csv", b"customer,age\nc1,old\n");
    assert!(import(&node, &["tags", &file]).stdout.contains("0 applied + 0 unchanged + 1 rejected"));

    let quality =
        |words: &[&str]| rapport(&[&["tags", "quality", "--server", node.server()], words].concat());
    let found = quality(&["--json"]).assert_success().json();
    let counts = |tag: &Json| {
        let keys = ["tag", "group", "owner_team", "fresh", "stale", "missing", "out_of_range", "refused"];
        keys.map(|key| tag[key].as_str().map_or_else(|| tag[key].to_string(), str::to_owned)).join(" ")
    };
    let all: Vec<String> = found["tags"].as_array().expect("a list").iter().map(counts).collect();
    assert_eq!(
        all,
        ["age person crm 2 0 0 0 2", "city person null 0 0 2 0 0", "used_mb null null 0 1 1 0 0"]
    );
    assert_eq!(found["customers"], 2);
    let needed = quality(&["--use-case", "sports"]).assert_success();
    assert_eq!(needed.stdout.lines().count(), 2, "{needed:?}");
    assert!(needed.stdout.contains("person  age  crm    sports"), "{needed:?}");
    let none = quality(&["--group", "persons"]);
    assert!(
        none.exit_code == 1 && none.stderr.contains("no tag of the playbook has group: persons"),
        "{none:?}"
    );
}

#[test]
fn a_table_is_the_same_over_http() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let post = |query: &str, body: &[u8]| {
        client.send("POST", &format!("/v1/imports/tags{query}"), &[("content-type", "text/csv")], body)
    };
    let answer = post("?source=crm", SPREADSHEET).ok();
    assert_eq!((&answer["applied"], &answer["rejected_count"]), (&json!(2), &json!(0)), "{answer}");
    assert!(answer["found"].as_str().is_some_and(|found| found.contains("windows-1252")), "{answer}");
    check_spreadsheet(client);
    assert_eq!(client.view("c2")["tags"]["used_mb"]["source"], "crm");

    let open = b"customer;used_mb\nc3;1.234\nc4;x\n";
    let refused = post("", open);
    assert_eq!((refused.status, &refused.json()["code"]), (400, &json!("unclear_table")), "{refused}");
    assert!(
        refused.json()["detail"].as_str().is_some_and(|detail| detail.contains("1.234 or 1234")),
        "{refused}"
    );
    // decimal: ","
    let answer = post("?mapping=%7Bdecimal%3A%20%22%2C%22%7D", open).ok();
    assert_eq!(client.value("c3", "used_mb"), 1234.0);
    let rejected = &answer["rejected"][0];
    assert_eq!((&rejected["index"], &rejected["code"]), (&json!(2), &json!("bad_tag_value")), "{answer}");
    // All that could be found out is stated, so that rows are applied as they come.
    let stated = "?mapping=%7Bencoding%3A%20latin1%2C%20separator%3A%20%22%3B%22%2C%20decimal%3A%20%22.%22%2C%20dates%3A%20DD.MM.YYYY%7D";
    assert_eq!(post(stated, b"customer;city\nc5;K\xf6ln\n").ok()["applied"], 1);
    assert_eq!(client.value("c5", "city"), "Köln");

    let lines: Vec<u8> = "\u{feff}{\"customer\":\"4917\",\"source\":\"x\",\"set\":{\"city\":\"Łódź\"}}\n"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    assert_eq!(post("", &lines).ok()["applied"], 1);
    assert_eq!(client.value("4917", "city"), "Łódź");
}

#[test]
fn ambiguous_file_is_rejected_before_its_first_row() {
    let home = Home::new();
    let node = home.start();
    let check = |text: &str, expected: &[&str]| {
        let file = write_file(home.path(), "t.csv", text.as_bytes());
        let output = import(&node, &["tags", &file]);
        assert_eq!(output.exit_code, 2, "{text}: {output:?}");
        assert!(expected.iter().all(|words| output.stderr.contains(words)), "{text}: {output:?}");
        assert_eq!(node.client().view("c1")["revision"], 0, "{text}");
    };
    check("customer;used_mb\nc1;1.234\n", &["1.234 or 1234", "decimal: "]);
    check("customer,seen_at\nc1,03/04/2026\n", &["2026-04-03 or 2026-03-04", "dates: "]);
    check("customer,used_gb\nc1,3\n", &["no tag used_gb", "did you mean used_mb?"]);
    check("customer,,used_mb\nc1,x,3\n", &["column 2 has no name"]);
}

/// The most memory that a process has had, MiB.
fn peak_mib(pid: u32) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("a process, on Linux");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("its peak");
    peak.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") >> 10
}

/// More than the node may keep comes in: 50 MB of customers, of which 16 MiB may stay in memory.
#[test]
#[ignore = "long"]
fn import_memory_does_not_grow_with_the_row_count() {
    let home = Home::with(&[("RAPPORT_RESIDENT_BYTES_MAX", "16777216")]);
    let dir = home.path().join("texts");
    fs::create_dir(&dir).expect("made");
    let tags: Vec<String> = (0..16).map(|tag| format!("{{id: t{tag}, type: string}}")).collect();
    let text = format!("tags: [{}]\noffers: [{{id: a, title: A, value: {{clv: 1}}}}]\n", tags.join(", "));
    write_file(&dir, "all.yaml", text.as_bytes());
    let node = home.with_playbook(dir).start();
    let import = |first: u32| {
        let tags = |n: u32| (0..16).map(move |tag| format!("\"t{tag}\":\"{:0>250}\"", n + tag));
        let line = |n: u32| {
            let set = tags(n).collect::<Vec<_>>().join(",");
            format!("{{\"customer\":\"c{n}\",\"source\":\"crm\",\"set\":{{{set}}}}}\n")
        };
        let lines: String = (first..first + 500).map(line).collect();
        assert_eq!(node.client().lines("/v1/imports/tags", &lines).ok()["applied"], 500);
    };
    (0..2_000).step_by(500).for_each(import);
    let after_few = peak_mib(node.pid());
    (2_000..12_000).step_by(500).for_each(import);
    let after_many = peak_mib(node.pid());
    assert!(after_many < after_few + 32, "{after_few} MiB after 2,000 rows, {after_many} after 12,000");
}

#[test]
fn rejected_rows_can_be_fixed_in_place_and_reimported() {
    let home = Home::new();
    let node = home.start();
    let rejects = home.path().join("rejects.csv");
    let rejects = rejects.to_str().expect("text");
    let file = write_file(
        home.path(),
        "t.csv",
        b"id;age;city\nc1;31;\"Halle; Saale\"\nc2;old;\"Bad \"\"X\"\"; Y\"\n4,91E+11;5;\n",
    );
    let mapping = b"customer: id\ncolumns: {age: {tag: age}, city: {tag: city}}";
    let mapping = write_file(home.path(), "m.yaml", mapping);
    let output =
        import(&node, &["tags", &file, "--mapping", &mapping, "--rejects", rejects]).assert_success();
    assert_eq!(output.stdout.trim(), "3 in = 1 applied + 0 unchanged + 2 rejected");
    let kept = fs::read_to_string(rejects).expect("rejects");
    let lines: Vec<&str> = kept.lines().collect();
    assert_eq!(lines[0], "line;customer;code;detail;id;age;city");
    assert!(
        lines[1].starts_with("3;c2;bad_tag_value;") && lines[1].ends_with(";c2;old;\"Bad \"\"X\"\"; Y\""),
        "{kept}"
    );
    assert!(lines[2].starts_with("4;4,91E+11;id_lost_digits;"), "{kept}");
    let mended = kept.replace(";old;", ";45;").replace(";4,91E+11;5;", ";491700000001;5;");
    let mended = write_file(home.path(), "mended.csv", mended.as_bytes());
    let output = import(&node, &["tags", &mended, "--mapping", &mapping]).assert_success();
    assert_eq!(output.stdout.trim(), "2 in = 2 applied + 0 unchanged + 0 rejected");
    assert_eq!(
        (node.client().value("c2", "age"), node.client().value("c2", "city")),
        (json!(45), json!("Bad \"X\"; Y"))
    );

    let lines = "{\"customer\":\"c7\",\"set\":{\"age\":\"x\"}}\n{\"customer\":\"c8\",\"set\":{\"age\":1}\n";
    let file = write_file(home.path(), "t.ndjson", lines.as_bytes());
    for name in ["r.ndjson", "r.csv"] {
        let rejects = home.path().join(name);
        let output = import(&node, &["tags", &file, "--rejects", rejects.to_str().expect("text")]);
        assert_eq!(output.stdout.trim(), "2 in = 0 applied + 0 unchanged + 2 rejected");
        let kept = fs::read_to_string(&rejects).expect("rejects");
        // The same rows are rejected again, by the same names.
        let again = write_file(home.path(), &format!("again-{name}"), kept.as_bytes());
        let output = import(&node, &["tags", &again]);
        assert_eq!(output.stdout.trim(), "2 in = 0 applied + 0 unchanged + 2 rejected", "{kept}");
        assert!(
            output.stderr.contains("(bad_tag_value)") && output.stderr.contains("(bad_json)"),
            "{output:?}"
        );
    }
}

#[test]
fn the_key_that_cures_most_rows_is_named_and_rejecting_all_is_a_failure() {
    let home = Home::new();
    let node = home.start();
    let mapping = write_file(home.path(), "m.yaml", b"decimal: '.'");
    for (text, flags, key, exit_code) in [
        ("customer;used_mb\nc1;1,5\nc2;2,5\nc3;3\n", &[][..], Some("decimal"), 0),
        ("customer;used_mb\nc1;1,5\nc2;2\n", &[], None, 0),
        ("customer;seen_at\nc1;31.01.26\n", &[], Some("dates"), 1),
        ("customer;seen_at\nc1;46095\n", &["--max-rejected", "100%"], Some("unit"), 0),
        ("customer;seen_at\n", &[], None, 0),
    ] {
        let file = write_file(home.path(), "t.csv", text.as_bytes());
        let output = import(&node, &[&["tags", &file, "--mapping", &mapping], flags].concat());
        let named = output.stderr.split_once("set or correct `").and_then(|(_, rest)| rest.split('`').next());
        assert_eq!((named, output.exit_code), (key, exit_code), "{text}: {output:?}");
    }
}

#[test]
fn a_table_of_events_is_imported_over_http() {
    let home = Home::new();
    let node = home.start();
    let table =
        b"subject;id;type;time;n\nc1;1;test.step;01.03.2026 10:00;7\nc1;1;test.step;01.03.2026 10:00;7\n\
        c1;2;test.step;31.03.2026;8\nc2;3;test.step;01.03.2026;x\n";
    let post = |path: &str, body: &[u8]| {
        node.client().send("POST", path, &[("content-type", "text/csv")], body).ok()
    };
    let answer = post("/v1/imports/events?source=crm", table);
    let counts = ["accepted", "duplicate", "rejected_count"].map(|key| answer[key].clone());
    assert_eq!(counts, [json!(2), json!(1), json!(1)], "{answer}");
    assert_eq!(answer["rejected"][0]["index"], 4, "{answer}");
    assert!(answer["found"].as_str().is_some_and(|found| found.contains("semicolons")), "{answer}");
    assert_eq!(node.client().value("c1", "step"), 8);
    // Lines are taken as /v1/events takes them.
    let line = format!("{}\n", crate::harness::event("4", "c2", 9));
    assert_eq!(post("/v1/imports/events", line.as_bytes())["accepted"], 1);
}

#[test]
fn a_table_of_events_is_imported_like_lines() {
    let home = Home::new();
    let node = home.start();
    let file = write_file(
        home.path(),
        "e.csv",
        b"subject,id,type,time,n\nc1,1,test.step,2026-03-01 10:00,7\nc1,2,test.step,2026-03-01 11:00,8\n",
    );
    let output = import(&node, &["events", &file]).assert_success();
    assert_eq!(output.stdout.trim(), "2 in = 2 accepted + 0 duplicate + 0 rejected");
    assert_eq!((node.client().value("c1", "step"), node.client().value("c1", "heard")), (json!(8), json!(2)));
}

#[test]
fn imported_opt_out_stops_queued_messages() {
    let gateway = Gateway::new();
    let home = home_with_long_timeouts(&gateway, "{kind: inbound}");
    let node = home.start();
    let customers = customer_ids(8);
    grant_all(&node, &customers);
    let file =
        write_file(home.path(), "optouts.txt", format!("msisdn\n{}\n", customers[..4].join("\n")).as_bytes());

    // As an import leaves it that is killed after it was accepted.
    let hold = json!({"scope": "marketing", "id": "import-x", "reason": "an import", "by": "ops"});
    assert_eq!(node.client().json("POST", "/v1/holds", &hold).ok()["hold"], "marketing:import-x");
    for customer in &customers {
        deliver(&node, customer);
    }
    let own = json!({"channel": "sms", "direction": "outbound", "purpose": "marketing"});
    let nothing = node.client().decide("c007", &own).ok();
    assert_eq!(nothing["items"], json!([]), "whoever sends by himself gets nothing to send: {nothing}");

    let output = import(&node, &["consents", &file]).assert_success();
    assert_eq!(output.stdout.trim(), "4 in = 4 applied + 0 unchanged + 0 rejected");
    assert!(output.stderr.contains("accepted"), "{output:?}");
    assert_eq!(gateway.received().len(), 0, "the other import is not through");
    assert_eq!(
        import(&node, &["consents", &file]).assert_success().stdout.trim(),
        "4 in = 0 applied + 4 unchanged + 0 rejected"
    );
    let holds = node.client().get("/v1/holds").ok();
    assert_eq!(holds["holds"].as_array().map(Vec::len), Some(1), "its own hold is gone: {holds}");

    node.client().send("DELETE", "/v1/holds/marketing%3Aimport-x", &[], b"").ok();
    crate::holds::until_settled(node.client(), &customers);
    assert_eq!(crate::holds::received_by(&gateway), customers[4..], "each once, and nobody who said no");
}

#[test]
fn customers_outside_the_file_get_marketing_during_a_consent_import() {
    let gateway = Gateway::new();
    let home = home_with_long_timeouts(&gateway, "{kind: inbound}");
    let node = home.start();
    let client = node.client();
    let customers = customer_ids(4);
    grant_all(&node, &customers);
    let alias = format!("/v1/customers/{}/aliases/msisdn:1", customers[1]);
    client.send("PUT", &alias, &[], b"").ok();
    let hold = json!({"scope": "marketing", "id": "import-x", "reason": "an import", "by": "ops"});
    client.json("POST", "/v1/holds", &hold).ok();
    let path = "/v1/holds/marketing%3Aimport-x/customers";
    let part = |after: usize, ids: &[&str], last: bool| {
        client.json("POST", path, &json!({"after": after, "customers": ids, "last": last}))
    };
    assert_eq!(part(0, &[&customers[0]], false).ok()["customers"], 1);
    assert_eq!(part(5, &["c9"], true).json()["code"], "part_missing");
    assert_eq!(part(1, &["msisdn:1"], true).ok()["customers"], 2);
    for customer in &customers {
        deliver(&node, customer);
    }
    crate::holds::until_settled(client, &customers[2..]);
    assert_eq!(
        crate::holds::received_by(&gateway),
        customers[2..],
        "by whatever id the file names the others"
    );
    client.send("DELETE", "/v1/holds/marketing%3Aimport-x", &[], b"").ok();
    crate::holds::until_settled(client, &customers);
    assert_eq!(crate::holds::received_by(&gateway), customers);
}

#[test]
fn large_opt_out_import_over_http_holds_marketing_until_applied() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let line = |n: u32| {
        format!(
            "{{\"customer\":\"c{n:05}\",\"purpose\":\"marketing\",\"channel\":\"any\",\"state\":\"withdrawn\"}}\n"
        )
    };
    let body: String = (0..8_000).map(line).collect();
    let held = std::thread::scope(|scope| {
        let importing = scope.spawn(|| client.lines("/v1/imports/consents", &body).ok());
        let held = until("marketing to be held", || {
            let holds = client.get("/v1/holds").ok()["holds"].clone();
            (holds.as_array().is_some_and(|holds| !holds.is_empty()) || importing.is_finished())
                .then_some(holds)
        });
        let answer = importing.join().expect("an answer");
        assert_eq!((&answer["applied"], &answer["rejected_count"]), (&json!(8_000), &json!(0)), "{answer}");
        held
    });
    assert!(held[0]["hold"].as_str().is_some_and(|hold| hold.starts_with("marketing:import-")), "{held}");
    assert_eq!(client.get("/v1/holds").ok()["holds"], json!([]));
    assert_eq!(client.view("c07999")["consents"][0]["state"], "withdrawn");
    let bad = "{\"customer\":\"c1\",\"purpose\":\"marketing\",\"channel\":\"any\",\"state\":\"perhaps\"}\n";
    assert_eq!(client.lines("/v1/imports/consents", bad).ok()["rejected"][0]["code"], "unreadable_state");
}
