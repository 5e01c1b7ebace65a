//! No file loses an opt-out: not by a new word, by listing an erased customer, or by being stopped.

use super::site::{HOUR, MINUTE, OptOutFixture, ok};
use crate::{Json, Reply, json};
use node_api::url::encode;
use tests::harness::until;

const ANN: &str = "+491701234567";
const BOB: &str = "+491707654321";

fn post(site: &OptOutFixture, route: &str, table: &str) -> Reply {
    site.client.send(
        "POST",
        &format!("/v1/imports/{route}"),
        &[("content-type", "text/csv")],
        table.as_bytes(),
    )
}

fn gets_sms(site: &OptOutFixture, customer: &str) -> bool {
    site.withheld_reason(customer, "sms").is_none()
}

fn words(site: &OptOutFixture) -> Json {
    site.client.get("/v1/imports").json()["unreadable_words"].take()
}

/// What the weekly files of the CRM do to a customer whom they still list.
fn list_again(site: &OptOutFixture, customer: &str, number: &str) {
    ok(&post(site, "consents", &format!("customer,state\n{customer},granted\n")));
    site.grant(customer, &["profiling"]);
    site.tag(customer, &json!({"msisdn": number, "gets": "sale"}));
}

fn erase(site: &OptOutFixture, customer: &str) -> Json {
    site.clock.advance(MINUTE);
    let receipt =
        ok(&site.client.send("DELETE", &format!("/v1/customers/{}", encode(customer)), &[], b"")).json();
    site.clock.advance(HOUR);
    receipt
}

#[test]
fn an_opt_out_beats_an_undated_grant_of_another_mapping_in_either_order() {
    let site = OptOutFixture::start("marketing", "");
    for (customer, number, states) in
        [("ann", ANN, ["granted", "withdrawn"]), ("bob", BOB, ["withdrawn", "granted"])]
    {
        site.tag(customer, &json!({"msisdn": number, "gets": "sale"}));
        for state in states {
            ok(&post(&site, "consents?part_of=7", &format!("customer,state\n{customer},{state}\n")));
            site.clock.advance(MINUTE);
        }
        assert!(!gets_sms(&site, customer), "{states:?}");
    }
}

#[test]
fn a_new_word_withholds_marketing_until_it_has_a_meaning_or_is_replaced() {
    let site = OptOutFixture::start("marketing", "");
    let customers = ["ann", "bob", "cyd", "dan"];
    for (customer, digit) in customers.into_iter().zip(1..) {
        site.add(customer, &format!("+49170100000{digit}"));
    }
    let get_sms = || customers.map(|customer| gets_sms(&site, customer));

    ok(&post(&site, "consents?source=crm", "customer,state\nann,gesperrt\nbob,offen\ncyd,gesperrt\ndan,\n"));
    assert_eq!(get_sms(), [false, false, false, true]);
    let listed = until("both words are listed", || Some(words(&site)).filter(|words| words[1].is_object()));
    let dismissal = format!("/v1/imports/stopped/{}", listed[0]["id"].as_str().unwrap());
    ok(&site.client.send("DELETE", &dismissal, &[], b""));
    site.clock.advance(MINUTE);
    ok(&post(&site, "consents?source=shop", "customer,state\ncyd,granted\n"));
    assert_eq!(get_sms(), [false, false, false, true]);

    ok(&post(&site, "consents?source=crm", "customer,state\ncyd,granted\n"));
    assert_eq!(get_sms(), [false, false, true, true]);

    let mapping =
        encode("columns: {state: {field: state, values: {gesperrt: withdrawn, offen: skip, ja: granted}}}");
    ok(&post(&site, &format!("consents?source=crm&mapping={mapping}"), "customer,state\ndan,ja\n"));
    until("the meanings are applied", || {
        site.clock.advance(MINUTE);
        site.catch_up();
        (gets_sms(&site, "bob") && site.view("ann")["consents"].to_string().contains("withdrawn"))
            .then_some(())
    });
    assert_eq!((get_sms(), words(&site)), ([false, true, true, true], json!([])));
}

#[test]
fn marketing_waits_for_a_file_whose_meaning_or_ids_are_in_doubt() {
    for (customer, route, table, cause) in [
        (
            "ann",
            format!("consents?mapping={}", encode("columns: {dnd: {field: state}}")),
            "customer,dnd\nann,no\n",
            "named like an opt-out",
        ),
        (
            "1",
            format!("consents?mapping={}", encode("columns: {who: skip}")),
            "row,who,state\n0,bob,withdrawn\n1,cyd,withdrawn\n",
            "only counts the rows",
        ),
    ] {
        let site = OptOutFixture::start("marketing", "");
        site.add(customer, ANN);
        let refusal = post(&site, &route, table).json();
        assert!(
            refusal["code"] == "import_stopped" && refusal["detail"].to_string().contains(cause),
            "{refusal}"
        );
        assert!(!gets_sms(&site, customer), "{cause}");

        let id = site.client.get("/v1/imports").json()["stopped"][0]["id"].take();
        ok(&site.client.send("DELETE", &format!("/v1/imports/stopped/{}", id.as_str().unwrap()), &[], b""));
        assert!(gets_sms(&site, customer), "{cause}");
    }
}

#[test]
fn an_erased_customer_keeps_the_objection_until_a_later_grant() {
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", ANN);
    site.add("bob", BOB);
    ok(&post(&site, "consents", "customer\nann\n"));
    assert_eq!(erase(&site, "ann")["keeps_objection"], true);
    assert_eq!(erase(&site, "bob")["keeps_objection"], Json::Null);

    list_again(&site, "ann", "+491709999999");
    list_again(&site, "ann-with-a-new-id", ANN);
    list_again(&site, "bob", BOB);
    assert_eq!(
        ["ann", "ann-with-a-new-id", "bob"].map(|customer| gets_sms(&site, customer)),
        [false, false, true]
    );
    assert!(site.withheld_reason("ann", "slow").is_some(), "a channel without addresses");

    site.tag("ann", &json!({"gets": "notice"}));
    assert!(gets_sms(&site, "ann"), "a service message needs no consent");
    site.tag("ann", &json!({"gets": "sale"}));
    ok(&post(&site, "consents", "customer,state,at\nann,granted,2031-03-10T11:00:00Z\n"));
    assert!(!gets_sms(&site, "ann"));
    ok(&post(&site, "consents", "customer,state,at\nann,granted,2031-03-10T13:00:00Z\n"));
    assert!(gets_sms(&site, "ann"), "although the export has listed her since");
}

#[test]
fn retiring_a_number_lifts_the_objection_of_its_erased_holder() {
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", ANN);
    ok(&site.client.send("POST", "/v1/customers/ann/erasure-request", &[], b""));
    erase(&site, "ann");
    list_again(&site, "bob", ANN);
    assert!(!gets_sms(&site, "bob"));

    site.tag("bob", &json!({"msisdn": null}));
    site.call_for(ANN, "POST", &format!("/aliases/{}/retire", encode(ANN)), &json!({}));
    site.clock.advance(HOUR);
    site.tag("bob", &json!({"msisdn": ANN}));
    assert!(gets_sms(&site, "bob"));
}

#[test]
fn a_truncated_blocklist_adds_its_addresses_and_removes_none() {
    let site = OptOutFixture::start(
        "marketing",
        "blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms], purposes: [marketing]}]\n",
    );
    site.add("ann", ANN);
    site.add("bob", BOB);
    let begin = |addresses: Vec<String>| {
        let load = site.call("POST", "/v1/blocklists/dnd/loads", &json!({}))["load"].take();
        site.call("POST", "/v1/blocklists/dnd", &json!({"load": load, "add": addresses}));
        format!("/v1/blocklists/dnd/loads/{load}/commit")
    };
    let others = (0..200).map(|number| format!("+49171{number:07}"));
    site.call("POST", &begin(others.chain([ANN.to_owned()]).collect()), &json!({}));
    site.clock.advance(MINUTE);

    let commit = begin(vec![BOB.to_owned()]);
    assert_eq!(site.client.json("POST", &commit, &json!({})).json()["code"], "import_stopped");
    assert_eq!(["ann", "bob"].map(|customer| gets_sms(&site, customer)), [false, false]);

    site.call("POST", &format!("{commit}?force=true"), &json!({}));
    assert_eq!(["ann", "bob"].map(|customer| gets_sms(&site, customer)), [true, false]);
}

#[test]
fn a_file_of_events_is_stopped_once_its_events_would_count_twice() {
    let site = OptOutFixture::start("marketing", "");
    let file = "subject,id,type,time\nann,1,qualified,2031-03-10T11:00:00Z\n";
    assert_eq!(post(&site, "events", file).json()["accepted"], 1);
    assert_eq!(post(&site, "events", file).json()["duplicate"], 1);

    site.clock.advance(49 * HOUR);
    assert_eq!(post(&site, "events", file).json()["code"], "import_stopped");
    ok(&post(&site, "events?force=true", file));
}
