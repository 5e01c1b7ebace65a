//! Imports, list audiences and folder sources, on whole nodes under a test clock.

mod columns;
mod folder_rows;
mod order_windows;
mod saved_again;
mod relays;
mod nights;

use crate::fixture::{Setup, empty_site};
use crate::{Json, RawClient, json};
use node::harness::test_options;
use node_runtime::store::kv::Document;
use playbook::Timestamp;
use std::fs;
use std::io::Write;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};
use storage::faulty::Operation;
use tests::harness::wait_until;

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}, {id: recharged, type: number}, {id: last, type: time}]
aliases: [{kind: phone, country: DE}, {kind: email}]
audiences: [{id: vip, list: true}, {id: young, match: "t.age < 30"}]
events:
  - {type: recharge, data: {amount: number}, updates: [{tag: recharged, add: data.amount}, {tag: last, set: event.time}]}
offers: [{id: a, value: {clv: 1}}]
sources:
  - id: recharges
    kind: folder
    path: FOLDER
    pattern: "r*"
    mapping: {header: false, names: [subject, amount, time], constants: {type: recharge}, zone: Europe/Berlin}
"#;

/// Nodes that read the files of a folder.
struct FolderNodes {
    nodes: Setup,
    folder: PathBuf,
    playbook: String,
}

/// `more` are further keys of the source.
fn start(count: usize, more: &str) -> FolderNodes {
    let mut site = empty_site(test_options());
    let folder = site.dir.path().join("incoming");
    fs::create_dir(&folder).unwrap();
    site.options.allowed_paths = folder.to_str().unwrap().to_owned();

    let playbook = format!("{PLAYBOOK}{more}").replace("FOLDER", folder.to_str().unwrap());
    FolderNodes { nodes: Setup::start(site.with_playbook(&playbook), count), folder, playbook }
}

impl FolderNodes {
    fn view(&self, customer: &str) -> Json {
        self.nodes.clients[0].get(&format!("/v1/customers/{customer}")).json()
    }

    fn recharged(&self, customer: &str) -> f64 {
        self.view(customer)["tags"]["recharged"]["value"].as_f64().unwrap_or(0.0)
    }

    /// Lets the source see the folder as it is, and again so many seconds later.
    fn settle(&self, seconds: u64) {
        (0..2).for_each(|_| self.nodes.cluster.catch_up().unwrap());
        self.nodes.site.clock.advance(Duration::from_secs(seconds));
        self.nodes.cluster.catch_up().unwrap();
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.join(name), text).unwrap();
    }

    /// Drops a file that was written at noon so many days after the start, and returns Ann's total.
    fn deliver(&self, name: &str, bytes: &[u8], day: u64) -> u64 {
        let start_ms = Timestamp::parse("2031-03-10T12:00:00Z").unwrap().ms() as u64;
        let mut file = fs::File::create(self.folder.join(name)).unwrap();
        file.write_all(bytes).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_millis(start_ms + day * 86_400_000)).unwrap();
        self.settle(5);
        self.recharged("ann") as u64
    }

    fn source_error(&self) -> String {
        let of_node = |client: &RawClient| {
            client.get("/v1/cluster").json()["sources"][0]["last_error"].as_str().map(str::to_owned)
        };
        self.nodes.clients.iter().find_map(of_node).unwrap_or_default()
    }
}

#[test]
fn an_import_is_parsed_by_the_owners_and_the_same_one_again_writes_no_customer() {
    tests::isolate!();
    let setup = start(3, "");
    let import = |kind: &str, query: &str, table: &str| {
        let path = format!("/v1/imports/{kind}?{query}");
        setup.nodes.clients[0].send("POST", &path, &[("content-type", "text/csv")], table.as_bytes()).json()
    };
    let rows: String = (0..300).map(|n| format!("c{n},{}\n", n % 90)).collect::<Vec<_>>().concat();
    let table = format!("customer,age\n{rows}");
    let as_of = "as_of=2031-03-10T10:00:00Z";
    let first = import("tags", as_of, &table);
    assert_eq!([&first["applied"], &first["created"]], [300, 300]);
    let relayed = setup.nodes.clients[0].metric("node_import_relayed_rows_total");
    assert!(relayed >= Some(150.0), "{relayed:?}");
    let saves = setup.nodes.site.store.calls(Operation::Save);
    assert_eq!(import("tags", as_of, &table)["unchanged"], 300);
    assert_eq!(setup.nodes.site.store.calls(Operation::Save), saves);
    assert_eq!(import("tags", "as_of=2031-03-10T11:00:00Z", &table)["unchanged"], 300);
    assert_eq!(setup.view("c7")["tags"]["age"]["as_of"], "2031-03-10T11:00:00Z");

    // A customer's lines keep their order however they are written, and rejected ones their place.
    let lines = |n: u32| {
        [
            format!(r#"{{"customer":"c{n}","source":"s","set":{{"age":1}}}}"#),
            format!(r#"{{"source":"s","set":{{"age":2}},"customer":"\u0063{n}"}}"#),
            format!(r#"{{"customer":"c{n}","source":"s","set":{{"agee":3}}}}"#),
        ]
    };
    let answer = setup.nodes.clients[1]
        .lines("/v1/imports/tags", &(0..20).flat_map(lines).collect::<Vec<_>>().join("\n"))
        .json();
    let places: Vec<u64> = answer["rejected"]
        .as_array()
        .unwrap()
        .iter()
        .map(|reject| reject["index"].as_u64().unwrap())
        .collect();
    assert_eq!(places, (0..20).map(|n| 3 * n + 2).collect::<Vec<_>>(), "{answer}");
    assert!((0..20).all(|n| setup.view(&format!("c{n}"))["tags"]["age"]["value"] == 2));

    let events = (0..30).map(|n| format!("c{n},e{n},5\n")).collect::<Vec<_>>().concat();
    let events = format!("subject,id,amount\n{events}");
    let mapping = "mapping=constants:%20%7Btype:%20recharge%7D";
    assert_eq!(import("events", mapping, &events)["accepted"], 30);
    assert_eq!(import("events", mapping, &events)["duplicate"], 30);
    let opt_outs = (290..320).map(|n| format!("c{n}\n")).collect::<Vec<_>>().concat();
    let answer = import("consents", "", &format!("customer\n{opt_outs}"));
    assert_eq!((&answer["applied"], &answer["unmatched"]), (&json!(30), &json!(20)), "{answer}");
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn narrowed_consent_import_hold_reaches_every_node() {
    let playbook = "channels: {sms: {kind: file, path: sms.ndjson}}\n";
    let setup = start(2, playbook);
    let customers: Vec<String> = (0..12).map(|n| format!("c{n}")).collect();
    let grants = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
    let contact_of = |customer: &String| {
        setup.nodes.clients[0].json("PUT", &format!("/v1/customers/{customer}/consents"), &grants);
        let request = json!({"channel": "sms", "direction": "outbound"});
        let decision = setup.nodes.clients[0]
            .json("POST", &format!("/v1/customers/{customer}/decisions"), &request)
            .json();
        decision["items"][0]["contact_id"].as_str().unwrap_or_else(|| panic!("{decision}")).to_owned()
    };
    let contacts: Vec<String> = customers.iter().map(contact_of).collect();
    let held = || {
        setup.nodes.cluster.catch_up().unwrap();
        let is_held = |(customer, contact): &(&String, &String)| {
            let path = format!("/v1/customers/{customer}/contacts/{contact}/clearance");
            String::from_utf8(setup.nodes.clients[0].send("POST", &path, &[], b"").body)
                .unwrap()
                .contains("is held by")
        };
        customers
            .iter()
            .zip(&contacts)
            .filter(is_held)
            .map(|(customer, _)| customer.clone())
            .collect::<Vec<_>>()
    };
    let hold = json!({"scope": "marketing", "id": "import-x", "reason": "an import", "by": "ops"});
    assert_eq!(setup.nodes.clients[0].json("POST", "/v1/holds", &hold).status, 200);
    assert_eq!(held(), customers);
    for (client, after) in setup.nodes.clients.iter().zip([0, 3]) {
        let part = json!({"after": after, "customers": customers[after..after + 3], "last": after > 0});
        assert_eq!(client.json("POST", "/v1/holds/marketing%3Aimport-x/customers", &part).status, 200);
    }
    assert_eq!(held(), customers[..6]);
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn a_list_audience_is_replaced_and_follows_its_customers() {
    let setup = start(2, "");
    let post =
        |path: &str, body: Json| setup.nodes.clients[0].json("POST", &format!("/v1/{path}"), &body).json();
    let load = |path: &str| {
        setup.nodes.clients[1].send("POST", &format!("/v1/audiences/vip/{path}"), &[], b"").json()
    };
    let all = ["ann", "bob", "cat", "dan", "%2B491701234567"];
    for customer in all {
        setup.nodes.clients[0].json(
            "PATCH",
            &format!("/v1/customers/{customer}/tags"),
            &json!({"source": "s", "set": {"age": 40}}),
        );
        let grants = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
        setup.nodes.clients[0].json("PUT", &format!("/v1/customers/{customer}/consents"), &grants);
    }
    setup.nodes.clients[0].send("PUT", "/v1/customers/bob/aliases/card-7", &[], b"");
    let members =
        || all.into_iter().filter(|id| setup.view(id)["audiences"] == json!(["vip"])).collect::<Vec<_>>();
    let answer = post("audiences/vip", json!({"add": ["ann", "nobody", "card-7", "0170 1234567", "ann"]}));
    assert_eq!(answer, json!({"matched": 4, "changed": 3, "unknown": 1, "unknown_indexes": [1]}));
    assert_eq!(members(), ["ann", "bob", "%2B491701234567"]);
    assert_eq!(setup.view("nobody")["revision"], 0);
    let size = || {
        let get = || setup.nodes.clients[1].get("/v1/audiences/vip/size").json();
        wait_until("the list is counted", || get()["counting"] == false);
        get()["size"].take()
    };
    assert_eq!(size(), 3);
    let segment = setup.nodes.clients[0].get("/v1/customers?segment=in_audience('vip')").json();
    assert_eq!(segment["customers"].as_array().map(Vec::len), Some(3), "{segment}");

    let abandoned = load("loads")["load"].clone();
    let newest = load("loads")["load"].clone();
    assert_eq!(load(&format!("loads/{abandoned}/commit"))["code"], "unknown_load");
    post("audiences/vip", json!({"add": ["bob", "cat"], "load": newest}));
    assert_eq!(members().len(), 4, "nobody leaves before the commit");
    load(&format!("loads/{newest}/commit"));
    let state = || setup.nodes.clients[0].get(&format!("/v1/audiences/vip/loads/{newest}")).json();
    wait_until("former members are removed", || state()["state"] == "complete");
    assert_eq!((members(), &state()["removed"]), (vec!["bob", "cat"], &json!(2)));
    assert_eq!(size(), 2);

    post("audiences/vip", json!({"remove": ["bob"]}));
    post("customers/dan/merge", json!({"from": "cat", "merge_id": "m"}));
    assert_eq!(members(), ["cat", "dan"]);
    assert_eq!(size(), 1);
    let export = String::from_utf8(setup.nodes.clients[0].get("/v1/customers/dan/export").body).unwrap();
    assert!(export.contains(r#""audiences":["vip"]"#), "{export}");
    setup.nodes.clients[0].send("DELETE", "/v1/customers/dan", &[], b"");
    assert_eq!(members(), [""; 0]);
    setup.nodes.site.clock.advance(std::time::Duration::from_secs(11));
    assert_eq!(size(), 0);
    assert_eq!(post("audiences/young", json!({"add": ["ann"]}))["code"], "unknown_audience");
    let listed = json!([{"id": "vip", "list": true, "match": null}, {"id": "young", "list": false, "match": "t.age < 30"}]);
    assert_eq!(setup.nodes.clients[0].get("/v1/audiences").json()["audiences"], listed);
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn a_dropped_file_counts_once_whether_it_is_slow_grows_or_is_renamed() {
    let setup = start(1, "");
    setup.write("r0.tmp", "ann;100;20310310090000\n");
    setup.write("other", "ann;100;20310310090000\n");
    setup.write("r1", "ann;1");
    setup.settle(5);
    let first = "ann;10;20310310093000\nann;10;20310310093000\n";
    setup.write("r1", first);
    setup.settle(4);
    assert!(setup.recharged("ann") < 1.0 && !setup.folder.join("rejects").exists());
    setup.settle(1);
    assert_eq!(setup.view("ann")["tags"]["last"]["value"], "2031-03-10T08:30:00Z");
    setup
        .write("r1", &format!("{first}ann;ten;20310310094000\nann;5;20310310095000\nann;7;20320310095000\n"));
    setup.settle(5);
    fs::rename(setup.folder.join("r1"), setup.folder.join("r2")).unwrap();
    // Customers have forgotten the events' ids by then.
    setup.settle(3 * 24 * 3_600);
    assert_eq!(setup.recharged("ann") as u64, 25);
    let rejects = fs::read_dir(setup.folder.join("rejects")).unwrap().next().unwrap().unwrap().path();
    let reason = |line: &str| {
        serde_json::from_str::<Json>(line).map(|row| format!("{} {}", row["line"], row["code"])).unwrap()
    };
    let reasons: Vec<String> = fs::read_to_string(rejects).unwrap().lines().map(reason).collect();
    assert_eq!(reasons, [r#"3 "bad_value""#, r#"5 "time_in_future""#]);
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn a_named_node_reads_only_files_with_their_marker_and_the_right_trailer() {
    let setup =
        start(2, "    node: n1\n    marker: .done\n    trailer: \"TRL;{count};*\"\n    skip_lines: 1\n");
    let file = |count: u32| format!("HDR;1\nann;10;20310310093000\nbob;20;20310310093000\nTRL;{count};30");
    setup.write("r1", &file(3));
    setup.settle(5);
    assert_eq!(setup.source_error(), "");
    setup.write("r1.done", "x");
    setup.settle(5);
    assert!(
        setup.source_error().contains("its trailer counts 3 rows, and it has 2"),
        "{}",
        setup.source_error()
    );
    setup.write("r1", "HDR;1\nann;10;20310310093000\n");
    setup.settle(5);
    assert!(setup.source_error().contains("is not a trailer") && setup.recharged("ann") < 1.0);
    setup.write("r1", &file(2));
    setup.settle(5);
    assert_eq!(
        (setup.recharged("ann") as u64, setup.recharged("bob") as u64, setup.source_error()),
        (10, 20, String::new())
    );
    assert!(setup.nodes.clients[0].get("/v1/cluster").json()["sources"][0].is_null());

    let check = |from: &str, to: &str, expected: &str| {
        let files = json!([{"name": "all.yaml", "text": setup.playbook.replace(from, to)}]);
        let reply = setup.nodes.clients[0].json("POST", "/v1/playbooks", &json!({"files": files}));
        assert!(reply.status == 422 && reply.json().to_string().contains(expected), "{to}: {}", reply.json());
    };
    check("incoming", "elsewhere", "allowed_paths");
    check("{type: recharge}", "{type: recharg}", "recharg is not a declared event type");
    check("subject, amount,", "subject, amont,", "did you mean amount?");
    check("header: false,", "header: false, time: at,", "has a key of Kafka sources");
    check("{count}", "N", "trailer lacks {count}");
    setup.nodes.cluster.stop().unwrap();
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn compression_repeats_no_file_and_undated_rows_of_another_day_are_new() {
    let setup = start(1, "");
    let timed = b"ann;1;20310310093000\n";
    assert_eq!(setup.deliver("r-20310301", timed, 0), 1);
    assert_eq!(setup.deliver("r-20310301.gz", &gzip(timed), 1), 1);
    assert_eq!(setup.deliver("r-20310302", timed, 1), 1);

    let undated = b"ann;10;\n";
    assert_eq!(setup.deliver("r-20310310", undated, 0), 11);
    assert_eq!(setup.deliver("r-2031-03-11", undated, 1), 21);
    assert_eq!(setup.deliver("r-2031-03-11.20310401.gz", &gzip(undated), 22), 21);

    assert_eq!(setup.deliver("r", b"ann;100;\nbob;1;\n", 0), 121);
    assert_eq!(setup.deliver("r", b"ann;100;\nbob;2;\n", 1), 221, "the next day begins alike");
    assert_eq!(setup.source_error(), "");
    assert_eq!(setup.deliver("r", b"ann;100;\nbob;2;\n", 2), 221);
    assert!(setup.source_error().contains("no id or time"), "{}", setup.source_error());
    assert_eq!(setup.deliver("r-new", b"ann;100;\nbob;2;\n\n", 2), 321);
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn a_file_with_a_trailer_grows_by_its_new_rows() {
    let setup = start(1, "    trailer: \"TRL;{count}\"\n");
    assert_eq!(setup.deliver("r20310310", b"ann;1;\nTRL;1\n", 0), 1);
    assert_eq!(setup.deliver("r20310310", b"ann;7;\nTRL;2\n", 0), 1, "refused");
    assert_eq!(setup.deliver("r20310310.gz", &gzip(b"ann;1;\nann;10;\nTRL;2\n"), 0), 11);
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn files_that_an_earlier_release_applied_stay_applied() {
    let setup = start(1, "");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    for (name, bytes) in [("r20310308", b"ann;1;\n".to_vec()), ("r2.gz", gzip(b"ann;2;\n"))] {
        let hash = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, &bytes);
        let key = format!("folder file recharges {}", hex::encode(&hash.as_ref()[..16]));
        let stored = json!({"name": name, "rows": 1, "rejected": 0, "rejects_bytes": 0, "is_done": true});
        runtime
            .block_on(Document::<Json>::new(&*setup.nodes.site.store, &key).update(|it| *it = stored.clone()))
            .unwrap();
        assert_eq!(setup.deliver(name, &bytes, 0), 0);
    }
    assert_eq!(setup.deliver("r20310308.gz", &gzip(b"ann;1;\n"), 1), 0);
    assert_eq!(setup.deliver("r2", b"ann;2;\n", 1), 0);
    assert_eq!(setup.deliver("r20310309", b"ann;1;\n", 0), 0, "it was skipped before the upgrade");
    assert_eq!(setup.deliver("r20310311", b"ann;1;\n", 1), 1);
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn imported_aliases_lead_recharges_to_their_customers_and_unknown_numbers_create_nobody() {
    let setup = start(2, "    unknown_subjects: reject\n");
    let import = |kind: &str, table: &str| {
        let path = format!("/v1/imports/{kind}");
        setup.nodes.clients[0].send("POST", &path, &[("content-type", "text/csv")], table.as_bytes()).json()
    };
    let counts = |answer: Json| ["applied", "unchanged", "created"].map(|key| answer[key].clone());
    import("tags", "customer,age\nann,30\n");
    let aliases = "customer,alias\nann,0170 1111111\nann,Ann@Bücher.example\nbob,+491702222222\n";
    assert_eq!(counts(import("aliases", aliases)), [3, 0, 1]);
    assert_eq!(counts(import("aliases", aliases)), [0, 3, 0]);
    let wrong = import("aliases", "customer,alias\ncyd,ann\ncyd,491702222222\ncyd,4.9E+11\ncyd,\n");
    let codes = [0, 1, 2, 3].map(|index| wrong["rejected"][index]["code"].clone());
    assert_eq!(codes, ["alias_is_customer", "alias_taken", "id_lost_digits", "bad_alias"]);
    assert_eq!(setup.view("cyd")["revision"], 0);

    let rows = b"491703333333;7;\n491701111111;10;\nann@xn--bcher-kva.example;5;\n";
    assert_eq!(setup.deliver("r1", rows, 0), 15);
    assert_eq!(setup.recharged("ann@xn--bcher-kva.example") as u64, 15);
    assert_eq!(setup.view("491703333333")["revision"], 0);
    let rejects = fs::read_dir(setup.folder.join("rejects")).unwrap().next().unwrap().unwrap().path();
    let reject: Json = serde_json::from_slice(&fs::read(rejects).unwrap()).unwrap();
    assert!(reject["line"] == 1 && reject["code"] == "unknown_subject", "{reject}");

    let events = "subject,id,type,amount\ndan,1,recharge,1\ndan,2,recharge,1\n491702222222,3,recharge,1\n";
    assert_eq!(import("events", events)["created"], 1);
    assert_eq!(import("events", events)["created"], 0);
    setup.nodes.cluster.stop().unwrap();
}

#[test]
fn imported_purchases_are_spread_over_the_nodes_shown_exported_and_erased() {
    let setup = start(2, "");
    let client = &setup.nodes.clients[0];
    let import = |table: &str| {
        let answer = client
            .send("POST", "/v1/imports/purchases", &[("content-type", "text/csv")], table.as_bytes())
            .json();
        let codes =
            Vec::from_iter(answer["rejected"].as_array().unwrap().iter().map(|row| row["code"].clone()));
        json!([answer["applied"], answer["unchanged"], answer["created"], codes])
    };
    let mut table = "Customer,Product,At,Ended at\n".to_owned();
    for number in 0..20 {
        table += &format!(
            "c{number},007,2031-03-01,\nc{number},007,2011-05-31,\nc{number},tv,2020-01-01,2021-01-01\n"
        );
    }
    table += "c0,tv,2040-01-01,\nc0,tv,2020-01-02,2020-01-01\n";
    assert_eq!(import(&table), json!([60, 0, 20, ["time_in_future", "bad_request"]]));
    assert_eq!(import(&table), json!([0, 60, 0, ["time_in_future", "bad_request"]]));
    assert_eq!(client.get("/v1/imports").json()["imports"][0]["kind"], "purchases");

    let purchases = json!([
        {"product": "007", "days": ["2011-05-31", "2031-03-01"]},
        {"product": "tv", "days": ["2020-01-01"]}
    ]);
    for number in 0..20 {
        let export = client.get(&format!("/v1/customers/c{number}/export")).json();
        assert_eq!(
            (&export["view"]["products"], &export["view"]["purchases"]),
            (&json!(["007"]), &purchases)
        );
        assert!(export["state"]["ownership_times"]["products"]["tv"].is_object(), "{export}");
    }

    assert_eq!(client.send("DELETE", "/v1/customers/c0", &[], b"").status, 200);
    assert_eq!(setup.view("c0")["purchases"], Json::Null);
    setup.nodes.cluster.stop().unwrap();
}
