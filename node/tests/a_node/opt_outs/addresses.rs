//! Addresses in messages, blocklists, bounces and complaints.

use super::site::{HOUR, MINUTE, OptOutFixture};
use crate::{Json, json};
use storage::faulty::{Fault, Operation};
use storage::{RowRange, RowStore, StoreError};
use tests::harness::until;

const LIST: &str = "blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms], purposes: [marketing], max_age: 7d}]\n";
const ANN: &str = "+491701234567";
const BOB: &str = "+491707654321";

fn begin_load(site: &OptOutFixture, addresses: &[&str]) -> Json {
    let load = site.call("POST", "/v1/blocklists/dnd/loads", &json!({}))["load"].take();
    site.call("POST", "/v1/blocklists/dnd", &json!({"load": load, "add": addresses}));
    load
}

fn commit(site: &OptOutFixture, load: &Json) -> u16 {
    site.client.json("POST", &format!("/v1/blocklists/dnd/loads/{load}/commit"), &json!({})).status
}

fn with_list() -> OptOutFixture {
    let site = OptOutFixture::start("marketing", LIST);
    site.add("ann", "0170 1234567");
    site.add("bob", BOB);
    assert_eq!(commit(&site, &begin_load(&site, &["+491700000000"])), 200);
    site
}

/// All that the store holds on addresses.
fn stored(site: &OptOutFixture) -> String {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let partitions = runtime.block_on(site.store.scan_partitions(None, 1_000)).unwrap();
    let of_addresses = partitions.iter().filter(|partition| partition.starts_with("address/"));
    let rows = of_addresses
        .flat_map(|partition| runtime.block_on(site.store.rows(RowRange::all(partition), 0)).unwrap());
    rows.map(|row| format!("{} {} {}\n", row.partition, row.key, String::from_utf8_lossy(&row.value)))
        .collect::<Vec<_>>()
        .concat()
}

#[test]
fn a_message_carries_its_address_and_a_customer_without_one_is_withheld() {
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", ANN);
    assert_eq!(site.send("ann", "sms")["to"], ANN);
    assert_eq!(site.send("ann", "slow").get("to"), None);
    assert_eq!(site.withheld_reason("ann", "mail").as_deref(), Some("no_address"));
    for alias in ["old@example.com", "Ann@Example.com"] {
        site.clock.advance(MINUTE);
        site.call_for("ann", "PUT", &format!("/aliases/{alias}"), &json!({}));
    }
    site.clock.advance(MINUTE);
    site.call(
        "POST",
        "/segment/v1/identify",
        &json!({"userId": "ann", "anonymousId": "stranger@example.com"}),
    );
    assert_eq!(site.send("ann", "mail")["to"], "ann@example.com");

    let receipt = |address: &str| {
        site.client.json("POST", "/v1/responses", &json!({"address": address, "response": "delivered"}))
    };
    assert_eq!(receipt("49 170 1234567").json()["contact_state"], "delivered");
    assert_eq!(receipt(BOB).json()["code"], "unknown_address");
}

#[test]
fn a_reply_goes_to_the_customer_last_sent_to() {
    let site = OptOutFixture::start("marketing", "");
    for customer in ["ann", "bob"] {
        site.add(customer, ANN);
        site.send(customer, "sms");
    }
    let answer = site.call(
        "POST",
        "/v1/replies",
        &json!({"address": ANN, "reply_id": "r1", "channel": "sms", "text": "stop"}),
    );
    assert_eq!(
        (&answer["matched"], &answer["contact_id"]),
        (&json!(true), &site.received("bob")[0]["contact_id"])
    );
    assert_eq!(
        [site.withheld_reason("ann", "sms"), site.withheld_reason("bob", "sms")],
        [Some("blocklisted".into()), Some("consent".into())]
    );
}

#[test]
fn an_entry_blocks_every_spelling_of_its_address_and_a_stop_needs_no_valid_number() {
    let site = with_list();
    for (id, own, listed) in [
        ("eva", "+52 55 2345 6789", "+52 1 55 2345 6789"),
        ("leo", "+54 9 11 2345 6789", "+54 11 15 2345 6789"),
        ("ida", "15112345678", "0151 12345678"),
    ] {
        site.add(id, own);
        site.call("POST", "/v1/blocklists/dnd", &json!({"add": [listed]}));
        assert_eq!(site.withheld_reason(id, "sms").as_deref(), Some("blocklisted"), "{own}");
        site.call("POST", "/v1/blocklists/dnd", &json!({"remove": [own]}));
        assert_eq!(site.withheld_reason(id, "sms"), None, "{own}");
    }
    let odd = "+999123456";
    assert_eq!(site.call("POST", "/v1/blocklists/dnd", &json!({"add": [odd]}))["applied"], 0);
    site.call(
        "POST",
        "/v1/replies",
        &json!({"address": odd, "reply_id": "r", "channel": "sms", "text": "STOP"}),
    );
    assert_eq!(
        site.call("POST", "/v1/blocklists/suppression/lookup", &json!({"address": odd}))["listed"],
        true
    );
}

#[test]
fn an_entry_that_an_earlier_release_stored_under_any_form_blocks_until_it_is_removed() {
    let site = OptOutFixture::start("marketing", "");
    site.add("eva", "+525523456789");
    // A removal leaves a row under each form, which reveals the partitions.
    let remove = || site.call("POST", "/v1/blocklists/suppression", &json!({"remove": ["+5215523456789"]}));
    remove();
    let rows = stored(&site);
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    assert_eq!(rows.lines().count(), 4, "{rows}");
    for partition in rows.lines().filter_map(|row| row.split(' ').next()) {
        let mut row = runtime.block_on(site.store.rows(RowRange::all(partition), 0)).unwrap().remove(0);
        (row.version, row.value) = (row.version + 1, "listed".to_owned().into());
        runtime.block_on(site.store.write_rows(vec![row], 0)).unwrap();
        assert_eq!(site.withheld_reason("eva", "sms").as_deref(), Some("blocklisted"));
        site.clock.advance(MINUTE);
        remove();
        assert_eq!(site.withheld_reason("eva", "sms"), None);
    }
}

#[test]
fn a_whole_list_is_switched_at_once_and_keeps_the_changes_made_meanwhile() {
    let site = with_list();
    let listed = || {
        ["ann", "bob"].map(|customer| site.withheld_reason(customer, "sms").as_deref() == Some("blocklisted"))
    };
    let first = begin_load(&site, &["491701234567"]);
    assert_eq!(listed(), [false, false], "not before the commit");
    assert_eq!([commit(&site, &first), commit(&site, &first)], [200, 200]);
    assert_eq!(listed(), [true, false]);

    let abandoned = begin_load(&site, &[ANN, BOB]);
    let second = begin_load(&site, &["+491700000000"]);
    assert_eq!((commit(&site, &abandoned), listed()), (409, [true, false]));
    assert_eq!(
        (commit(&site, &second), listed()),
        (200, [false, false]),
        "nothing of the abandoned load counts"
    );

    let third = begin_load(&site, &[ANN]);
    let answer =
        site.call("POST", "/v1/blocklists/dnd", &json!({"add": ["nobody", "0170/7654321"], "remove": [ANN]}));
    assert_eq!((&answer["applied"], &answer["rejected"][0]["index"]), (&json!(2), &json!(0)));
    assert_eq!((commit(&site, &third), listed()), (200, [false, true]));
    assert_eq!(
        site.call("POST", "/v1/blocklists/dnd/lookup", &json!({"address": "0170 7654321"})),
        json!({"address": BOB, "listed": true})
    );
    assert_eq!(
        (commit(&site, &begin_load(&site, &[ANN])), listed()),
        (200, [true, false]),
        "a later file replaces the changes"
    );
}

#[test]
fn only_outbound_decisions_on_its_channels_read_a_list_and_they_replay_without_it() {
    let site = with_list();
    site.call("POST", "/v1/blocklists/dnd", &json!({"add": [ANN]}));
    let decide_once = |channel: &str, direction: &str| {
        site.catch_up();
        let reads = || site.store.calls(Operation::Rows);
        let before = reads();
        let request = json!({"channel": channel, "direction": direction});
        let decision = site.call_for("ann", "POST", "/decisions", &request);
        ((decision["items"].as_array().unwrap().len(), reads() - before), decision)
    };
    // The least of several, because jobs read rows too.
    let decide = |channel: &str, direction: &str| {
        (0..5).map(|_| decide_once(channel, direction)).min_by_key(|((_, reads), _)| *reads).unwrap()
    };
    assert_eq!([decide("sms", "inbound").0, decide("slow", "outbound").0], [(1, 0), (1, 0)]);
    let (counts, withheld) = decide("sms", "outbound");
    assert_eq!(counts, (0, 1));

    site.call("POST", "/v1/blocklists/dnd", &json!({"remove": [ANN]}));
    assert_eq!(decide("sms", "outbound").0, (1, 1));
    let explained = site
        .client
        .get(&format!("/v1/customers/ann/decisions/{}", withheld["decision_id"].as_str().unwrap()))
        .json();
    assert!(
        explained["replay_matches"] == true && explained.to_string().contains("on blocklist dnd"),
        "{explained}"
    );

    site.call("POST", "/v1/blocklists/dnd", &json!({"add": [BOB]}));
    site.tag("bob", &json!({"gets": "notice"}));
    assert_eq!(site.send("bob", "sms")["purpose"], "service");
    site.tag("bob", &json!({"gets": "sale", "msisdn": "ask at the desk"}));
    assert_eq!(site.withheld_reason("bob", "sms").as_deref(), Some("no_address"), "it can't be checked");
}

#[test]
fn marketing_waits_while_a_lookup_fails_or_the_list_is_too_old() {
    let site = with_list();
    let waits = |customer: &str, code: &str| {
        let decision = site.deliver(customer, "sms");
        site.store.heal();
        assert!(
            decision["withheld"].as_array().unwrap().iter().any(|withheld| withheld["code"] == code),
            "{decision}"
        );
        assert_eq!(site.view(customer)["outbox"]["deferred"].as_array().unwrap().len(), 1);
    };
    // Every read fails, because a background job could use up a single fault.
    site.store.set_fault_policy(|call| match call.operation {
        Operation::Rows => Fault::FailBefore(StoreError::Unavailable("down".into())),
        _ => Fault::Pass,
    });
    waits("ann", "blocklist_unavailable");
    site.clock.advance(MINUTE);
    until("the deferred message leaves", || site.received("ann").pop());

    site.clock.advance(8 * 24 * HOUR);
    site.catch_up();
    assert_eq!(site.client.get("/v1/blocklists/dnd").json()["stale"], true);
    waits("ann", "blocklist_stale");
    waits("bob", "blocklist_stale");
    let waiting = site.client.get("/v1/messages/waiting").json();
    assert!(waiting.to_string().contains("\"blocklist\""), "{waiting}");
    commit(&site, &begin_load(&site, &[ANN]));
    site.clock.advance(10 * MINUTE);
    site.settle("ann");
    site.settle("bob");
    assert_eq!(
        (site.received("ann").len(), site.received("bob").len()),
        (1, 1),
        "the new list was read before they left"
    );
}

#[test]
fn hard_bounces_and_complaints_suppress_the_address_that_was_sent_to() {
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", ANN);
    let respond = |message: &Json, mut report: Json| {
        report["contact_id"] = message["contact_id"].clone();
        site.call_for("ann", "POST", "/responses", &report)
    };
    let gets = |offer: &str| {
        site.tag("ann", &json!({"gets": offer}));
        site.withheld_reason("ann", "sms").is_none()
    };
    let soft = respond(&site.send("ann", "sms"), json!({"response": "bounced", "permanent": false}));
    assert!(soft["contact_state"] == "failed" && gets("sale"), "{soft}");

    let to_old_number = site.send("ann", "sms");
    site.clock.advance(MINUTE);
    site.tag("ann", &json!({"msisdn": BOB}));
    let to_new_number = site.send("ann", "sms");
    assert_eq!(respond(&to_old_number, json!({"response": "bounced"}))["blocklisted"], true);
    assert!(gets("sale"), "the new number is well");
    respond(&to_new_number, json!({"response": "complained"}));
    assert_eq!([gets("sale"), gets("notice")], [false, true]);
    site.tag("ann", &json!({"msisdn": ANN}));
    assert_eq!([gets("sale"), gets("notice")], [false, false], "nothing goes to a dead address");
    site.call("POST", "/v1/blocklists/suppression", &json!({"remove": [ANN]}));
    assert!(gets("sale"));

    let complaint = respond(&site.send("ann", "slow"), json!({"response": "complained"}));
    assert_eq!((&complaint["applied"], &complaint["blocklisted"]), (&json!(true), &json!(false)));
    assert_eq!(site.withheld_reason("ann", "slow").as_deref(), Some("consent"), "a channel without `to`");
}

#[test]
fn an_erasure_removes_the_customer_from_the_index_and_leaves_the_blocklist_entry() {
    let site = with_list();
    site.send("ann", "sms");
    site.clock.advance(MINUTE);
    site.tag("ann", &json!({"msisdn": "+491709999999"}));
    site.send("ann", "sms");
    site.call("POST", "/v1/blocklists/dnd", &json!({"add": [ANN]}));
    let exported = site.client.get("/v1/customers/ann/export").json();
    assert_eq!(exported["adapters"]["addresses"][0], json!({"address": ANN, "blocklists": ["dnd"]}));
    assert!(
        stored(&site).matches(" ann\n").count() == 2 && !stored(&site).contains("1234567"),
        "{}",
        stored(&site)
    );

    assert_eq!(site.client.send("DELETE", "/v1/customers/ann", &[], b"").status, 200);
    assert!(!stored(&site).contains("ann"), "{}", stored(&site));
    site.add("cyd", ANN);
    assert_eq!(site.withheld_reason("cyd", "sms").as_deref(), Some("blocklisted"));
}
