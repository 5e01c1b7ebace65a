//! Several ids for one customer, over a node of its own: aliases, merges, and the erasure of all of it.

use crate::harness::{Home, Node, command, event, playbook_dir, rapport};
use serde_json::{Value as Json, json};
use std::fs;
use std::path::Path;
use std::process::Command;

const ID: &str = "subscriber-49170111";
const OTHER: &str = "subscriber-49170222";
const NUMBER: &str = "msisdn:4917033333";
const MAIL: &str = "mailto:ann@example.com";

fn path(id: &str, rest: &str) -> String {
    format!("/v1/customers/{id}{rest}")
}

fn code(reply: &crate::harness::Reply) -> (u16, String) {
    (reply.status, reply.json()["code"].as_str().unwrap_or_default().to_owned())
}

#[test]
fn every_call_may_name_an_alias_and_is_answered_for_its_customer() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client.grant(ID);
    client.tag(ID, &json!({"age": 31})).ok();
    let added = client.json("PUT", &path(ID, &format!("/aliases/{NUMBER}")), &json!({"line": "mobile"})).ok();
    assert_eq!(added, json!({"customer": ID, "alias": NUMBER, "applied": true}));
    assert_eq!(client.send("PUT", &path(NUMBER, &format!("/aliases/{MAIL}")), &[], b"").ok()["customer"], ID);
    assert_eq!(client.send_event(&event("e1", NUMBER, 1)).accepted, 1);
    assert_eq!(client.send_event(&event("e1", ID, 1)).duplicate, 1, "one customer, one effect");

    let mut shown = None;
    for id in [ID, NUMBER, MAIL] {
        let view = client.view(id);
        assert_eq!(view["customer"], ID);
        assert_eq!(view["tags"]["step"]["value"], 1);
        assert_eq!(view["aliases"], json!([MAIL, NUMBER]));
        assert_eq!(view["links"][1]["line"], "mobile");
        let decision = client.decide(id, &json!({"channel": "app", "request_id": id})).ok();
        assert_eq!(decision["customer"], ID);
        let again = client.decide(id, &json!({"channel": "app", "request_id": id}));
        assert_eq!((again.json(), again.header("x-rapport-repeated")), (decision.clone(), "true"));
        let explanation =
            client.get(&path(id, &format!("/decisions/{}", decision["decision_id"].as_str().unwrap()))).ok();
        assert_eq!(explanation["replay_matches"], true);
        // The first decision showed the coupon; a response under another id refers to the same decision.
        let shown = shown.get_or_insert_with(|| decision["decision_id"].clone());
        let refused = json!({"decision_id": shown, "offer": "coupon", "response": "rejected"});
        client.respond(id, &refused).ok();
        assert_eq!(client.view(ID)["refusals"][0]["id"], "coupon");
        assert_eq!(client.get(&path(id, "/export")).ok()["customer"], ID);
    }

    client.tag(OTHER, &json!({"age": 50})).ok();
    let taken =
        |id: &str, alias: &str| code(&client.send("PUT", &path(id, &format!("/aliases/{alias}")), &[], b""));
    assert_eq!(taken(ID, OTHER), (422, "alias_is_customer".into()));
    assert_eq!(taken(OTHER, NUMBER), (422, "alias_taken".into()));
    assert_eq!(taken(ID, "%00"), (400, "bad_alias".into()));
    let removed = client.send("DELETE", &path(ID, &format!("/aliases/{NUMBER}")), &[], b"").ok();
    assert_eq!(removed["applied"], true);
    assert_eq!(client.view(NUMBER)["customer"], NUMBER);
}

#[test]
fn merge_and_unmerge_keep_both_histories() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let server = node.server();
    let mut decided = Vec::new();
    for (id, age) in [(ID, 31), (OTHER, 50)] {
        client.grant(id);
        client.tag(id, &json!({"age": age})).ok();
        for n in 0..2 {
            let decision_request =
                json!({"channel": "sms", "direction": "outbound", "request_id": format!("{id}{n}")});
            let decision = client.decide(id, &decision_request).ok();
            assert!(decision["items"][0]["contact_id"].is_string(), "{decision}");
            decided.push(decision["decision_id"].clone());
        }
    }
    let merge = ["customer", "merge", ID, "--from", OTHER, "--merge-id", "m1", "--server", server, "--json"];
    for applied in [true, false] {
        let merged = rapport(&merge).assert_success().json();
        assert_eq!(merged, json!({"customer": ID, "from": OTHER, "merge_id": "m1", "applied": applied}));
    }
    for id in [ID, OTHER] {
        assert_eq!(client.view(id)["aliases"], json!([OTHER]));
        assert_eq!(client.view(id)["merges"][0]["merge_id"], "m1");
        assert_eq!(client.contacts(id).len(), 4, "contacts of both, page by page");
        let decisions = client.get(&path(id, "/decisions")).ok();
        let listed_ids: Vec<&Json> = decisions["decisions"]
            .as_array()
            .unwrap()
            .iter()
            .map(|decision| &decision["decision_id"])
            .collect();
        assert!(decided.iter().all(|decision_id| listed_ids.contains(&decision_id)), "{listed_ids:?}");
        for decision in &decided {
            let explanation =
                client.get(&path(id, &format!("/decisions/{}", decision.as_str().unwrap()))).ok();
            assert_eq!(explanation["replay_matches"], true, "{decision} of {id}");
        }
        assert_eq!(client.get(&path(id, "/export")).ok()["contacts"].as_array().unwrap().len(), 4);
    }
    assert_eq!(client.view(OTHER)["caps"][0]["used"], 4);

    node.kill();
    let node = home.start();
    let client = node.client();
    let parted =
        rapport(&["customer", "unmerge", ID, "--merge-id", "m1", "--server", node.server(), "--json"]);
    assert_eq!(parted.assert_success().json()["applied"], true);
    for (id, age) in [(ID, 31), (OTHER, 50)] {
        let view = client.view(id);
        assert_eq!((&view["customer"], &view["tags"]["age"]["value"]), (&json!(id), &json!(age)));
        assert_eq!((&view["aliases"], &view["caps"][0]["used"]), (&json!([]), &json!(4)));
    }
    let again = client.json("POST", &path(ID, "/merge"), &json!({"from": OTHER, "merge_id": "m1"}));
    assert_eq!(code(&again), (422, "merge_undone".into()));
    for wrong in [json!({"from": "", "merge_id": "m"}), json!({"from": OTHER, "merge_id": ""}), json!({})] {
        assert_eq!(client.json("POST", &path(ID, "/merge"), &wrong).status, 400, "{wrong}");
    }
}

/// More rows than are read at once, and something in every part of a customer.
#[test]
fn an_export_holds_all_that_is_known_of_a_customer() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    for id in [ID, OTHER] {
        client.grant(id);
        client.tag(id, &json!({"age": 31, "city": "Ulm"})).ok();
    }
    let usage = json!({"specversion": "1.0", "id": "u1", "source": "/pcrf", "type": "test.usage", "subject": ID,
                       "data": {"mb": 12_000.0}});
    client.send_event(&usage);
    client.send("PUT", &path(ID, &format!("/aliases/{NUMBER}")), &[], b"").ok();
    let sms = json!({"channel": "sms", "direction": "outbound", "request_id": "r1", "placement": "evening"});
    let contact = client.decide(OTHER, &sms).ok()["items"][0]["contact_id"].clone();
    client.json("POST", &path(ID, "/merge"), &json!({"from": OTHER, "merge_id": "m1"})).ok();
    let asked = 230;
    for n in 0..asked {
        client.decide(ID, &json!({"channel": "app", "context": {"session": {"page": n}}})).ok();
    }
    let refused = json!({"contact_id": contact, "response": "rejected", "by": "agent"});
    client.respond(ID, &refused).ok();

    let export = client.get(&path(NUMBER, "/export")).ok();
    assert_eq!(export["customer"], ID);
    let view = client.view(ID);
    for part in ["tags", "consents", "contacts", "caps", "refusals", "products", "aliases", "links", "merges"]
    {
        assert_eq!(export["view"][part], view[part], "{part}");
    }
    assert_eq!(export["view"]["tags"]["city"]["source"], "test");
    assert_eq!(export["view"]["tags"]["age"]["as_of"], view["tags"]["age"]["as_of"]);
    assert_eq!(export["consent_history"].as_array().unwrap().len(), 2);
    assert_eq!(
        (export["contacts"].as_array().unwrap().len(), &export["contacts"][0]["state"]),
        (1, &json!("seen"))
    );
    let decisions = export["decisions"].as_array().unwrap();
    assert_eq!(decisions.len(), asked + 1, "every decision of either, page after page");
    let pages: std::collections::BTreeSet<i64> =
        decisions.iter().filter_map(|decision| decision["context"]["session"]["page"].as_i64()).collect();
    assert_eq!(pages.len(), asked, "each once, with its question");
    assert_eq!(
        (&decisions[asked]["request_id"], &decisions[asked]["placement"]),
        (&json!("r1"), &json!("evening"))
    );
    let state = &export["state"];
    for part in [
        "undeclared_tags",
        "derivations",
        "refusals",
        "recent",
        "standing",
        "decision_count",
        "life",
        "identity",
        "exposures",
    ] {
        assert!(state.get(part).is_some(), "{part}");
    }
    assert!(state["derivations"]["parts"].as_object().is_some_and(|parts| !parts.is_empty()), "{state}");
    assert_eq!(client.get(&path("nobody", "/export")).ok()["decisions"], json!([]));
}

#[test]
fn no_file_contains_an_erased_customers_ids() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    for id in [ID, OTHER] {
        client.grant(id);
        client.decide(id, &json!({"channel": "sms", "direction": "outbound"})).ok();
    }
    for (id, alias) in [(ID, NUMBER), (OTHER, MAIL)] {
        client.send("PUT", &path(id, &format!("/aliases/{alias}")), &[], b"").ok();
    }
    client.send_event(&event("e1", MAIL, 1));
    client.json("POST", &path(ID, "/merge"), &json!({"from": OTHER, "merge_id": "m1"})).ok();
    client.send_event(&event("e2", NUMBER, 2));
    client.get(&path("%ff", ""));
    client.send_event(&event("kept", "subscriber-who-stays", 1));
    let receipt = client.send("DELETE", &path(MAIL, ""), &[], b"").ok();
    assert_eq!(receipt["removed"], json!({"snapshots": 4, "contacts": 2, "decisions": 2, "plans": 0}));
    compacted(&home, node);
    for id in [ID, OTHER, NUMBER, MAIL] {
        assert_eq!(files_with(home.path(), id), Vec::<String>::new(), "{id}");
    }
    assert!(!files_with(home.path(), "subscriber-who-stays").is_empty(), "the search finds what is there");

    let node = home.start();
    for id in [ID, OTHER, NUMBER, MAIL] {
        assert_eq!(
            node.client().send_event(&event("e1", id, 1)).accepted,
            1,
            "a late event begins a new customer"
        );
        assert_eq!(node.client().view(id)["customer"], id);
    }
}

pub fn compacted(home: &Home, node: Node) {
    assert!(node.terminate().success());
    let data_dir = home.path().join("data");
    rapport(&["store", "compact", "--data-dir", data_dir.to_str().unwrap(), "--json"]).assert_success();
}

/// Files below `dir`, logs of the nodes included, that hold the text.
pub fn files_with(dir: &Path, text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files_with(&path, text));
        } else if fs::read(&path).unwrap().windows(text.len()).any(|part| part == text.as_bytes()) {
            found.push(path.display().to_string());
        }
    }
    found
}

#[test]
fn recycled_number_carries_no_data_to_its_new_owner() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    client.grant(ID);
    let add = |alias: &str| client.send("PUT", &path(ID, &format!("/aliases/{alias}")), &[], b"").ok();
    let consents = |id: &str| client.get(&path(id, "/consents")).ok()["consents"].as_array().unwrap().len();
    add(NUMBER);
    assert_eq!(consents(NUMBER), 2);
    let retire = ["customer", "alias", "retire", ID, NUMBER, "--json", "--server", node.server()];
    assert_eq!(
        rapport(&retire).assert_success().json(),
        json!({"customer": ID, "alias": NUMBER, "applied": true})
    );
    assert_eq!(
        (client.view(NUMBER)["customer"].clone(), consents(NUMBER), consents(ID)),
        (json!(NUMBER), 0, 2)
    );
    assert_eq!(rapport(&retire).assert_success().json()["applied"], false);
    let own = client.send("POST", &path(ID, &format!("/aliases/{ID}/retire")), &[], b"");
    assert_eq!(code(&own), (422, "alias_is_the_customer".into()));

    // The same through events from the numbering system, singly and in a stream.
    let retired = |id: &str, subject: &str, time: Option<&str>| {
        json!({"specversion": "1.0", "id": id, "source": "/numbers", "type": "rapport.alias.retired", "subject": subject,
               "time": time})
    };
    add(MAIL);
    let early = client.send_event(&retired("r1", MAIL, Some("2026-01-01T00:00:00Z")));
    assert_eq!((early.accepted, consents(MAIL)), (1, 2), "the link is younger: it is the next owner's");
    let timeless = client.json("POST", "/v1/events", &retired("r2", MAIL, None)).ok();
    assert_eq!(timeless["rejected"][0]["code"], "bad_event_data", "{timeless}");
    let future = client.json("POST", "/v1/events", &retired("r2", MAIL, Some("2999-01-01T00:00:00Z"))).ok();
    assert_eq!(future["rejected"][0]["code"], "time_in_future", "{future}");
    let since = client.view(ID)["links"][0]["since"].clone();
    let lines = format!("{}\n{}\n", event("e1", MAIL, 1), retired("r3", MAIL, since.as_str()));
    let response = client.lines("/v1/events", &lines).ok();
    assert_eq!((&response["accepted"], consents(MAIL)), (&json!(2), 0), "{response}");
    assert_eq!(client.value(ID, "step"), 1, "what came before was still the former owner's");
}

/// Applies the playbook of these tests with kinds of ids.
fn declare_kinds(home: &Home, node: &Node) {
    let playbook = home.path().join("aliases");
    fs::create_dir(&playbook).unwrap();
    for file in playbook_dir().read_dir().unwrap().map(Result::unwrap) {
        fs::copy(file.path(), playbook.join(file.file_name())).unwrap();
    }
    fs::write(playbook.join("aliases.yaml"), "aliases: [{kind: email}, {kind: phone, country: DE}]").unwrap();
    let apply =
        ["playbook", "apply", playbook.to_str().unwrap(), "--no-preflight", "--server", node.server()];
    rapport(&apply).assert_success();
}

#[test]
fn an_id_in_any_spelling_is_one_customer_at_every_entry_point() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    // From before the kinds were declared: kept as they were written.
    client.tag("Old@Example.com", &json!({"age": 70})).ok();
    client.tag(ID, &json!({"age": 50})).ok();
    client.send("PUT", &path(ID, "/aliases/0170%207654321"), &[], b"").ok();
    declare_kinds(&home, &node);
    let check_customer = |spellings: &[&str], expected: &str| {
        for id in spellings {
            assert_eq!(client.view(id)["customer"], expected, "{id}");
        }
    };
    check_customer(&["Old@Example.com", "old@example.com", "OLD@example.com"], "Old@Example.com");
    check_customer(&["0170%207654321", "+491707654321", "01707654321", ID], ID);

    // New customers, with a different spelling at each entry point.
    assert_eq!(client.send_event(&event("e1", "Ann@Example.com", 1)).accepted, 1);
    assert_eq!(
        client.send_event(&event("e1", "ANN@example.com", 1)).duplicate,
        1,
        "one customer, one effect"
    );
    let lines =
        format!("{}\n{}\n", event("e1", "mailto:ann@example.com", 1), event("e2", "aNN@example.com", 2));
    let received = client.lines("/v1/events", &lines).ok();
    assert_eq!((&received["accepted"], &received["duplicate"]), (&json!(1), &json!(1)), "{received}");
    client.tag("ann@Example.com", &json!({"age": 31})).ok();
    let line = r#"{"customer":"anN@example.com","source":"crm","set":{"city":"Ulm"}}"#;
    assert_eq!(client.lines("/v1/imports/tags", &format!("{line}\n")).ok()["applied"], 1);
    client.grant("ann@eXample.com");
    let decision = client.decide("ann@exAmple.com", &json!({"channel": "app"})).ok();
    assert_eq!(decision["customer"], "ann@example.com");
    let view = client.view("Ann@example.com");
    let values = ["step", "age", "city"].map(|tag| view["tags"][tag]["value"].clone());
    assert_eq!(values, [json!(2), json!(31), json!("Ulm")], "{view}");
    assert!(view["consents"].as_array().is_some_and(|consents| !consents.is_empty()), "{view}");

    // A number that gets a new owner does so in all of its spellings.
    client.send("POST", &path(ID, "/aliases/01707654321/retire"), &[], b"").ok();
    check_customer(&["0170%207654321", "+491707654321"], "+491707654321");
    client.send("DELETE", &path("ANN@example.com", ""), &[], b"").ok();
    assert_eq!(client.view("ann@example.com")["revision"], 0);
}

#[test]
fn customers_who_share_an_address_in_several_spellings_are_found_and_merged() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let server = node.server();
    let duplicates = || rapport(&["customer", "duplicates", "--server", server, "--json"]);
    let refused = duplicates();
    assert!(refused.exit_code == 1 && refused.stderr.contains("declare it under aliases"), "{refused:?}");
    for id in ["Ann@Example.com", "ann@example.com", "0170 1234567", "bob@example.com", ID] {
        client.tag(&id.replace(' ', "%20"), &json!({"age": 31})).ok();
    }
    client.send("PUT", &path(ID, "/aliases/msisdn:491701234567"), &[], b"").ok();
    declare_kinds(&home, &node);
    assert_eq!(
        client.view("Ann@Example.com")["customer"],
        "Ann@Example.com",
        "each is served until they are merged"
    );
    let mut found = duplicates().assert_success().json();
    found.as_array_mut().unwrap().sort_by_key(|group| group["spelling"].to_string());
    let expected = json!([
        {"spelling": "+491701234567", "customers": [ID, "0170 1234567"]},
        {"spelling": "ann@example.com", "customers": ["ann@example.com", "Ann@Example.com"]},
    ]);
    assert_eq!(found, expected);

    // What is printed is a script.
    let script = rapport(&["customer", "duplicates", "--server", server]).assert_success().stdout;
    let program_dir = Path::new(command().get_program()).parent().unwrap().to_owned();
    let merged = Command::new("/bin/sh").args(["-ec", &script]).env("PATH", program_dir).output().unwrap();
    assert!(merged.status.success(), "{script}{merged:?}");
    assert_eq!(client.view("Ann@Example.com")["customer"], "ann@example.com");
    assert_eq!(client.view("0170%201234567")["customer"], ID);
    assert_eq!(duplicates().assert_success().json(), json!([]));
}
