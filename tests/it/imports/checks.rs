//! Wrong files and changed attributes are noticed, and can be repaired.

use super::{import, write_file};
use crate::harness::{Client, Home};
use playbook::base::splitmix::SplitMix64;
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = r#"
tenant: {zone: America/New_York}
tags:
  - {id: charges, type: number}
  - {id: debt, type: int}
  - {id: calls, type: int}
  - {id: plan, type: enum, values: [gold, basic]}
  - {id: ends_at, type: time}
events: [{type: call, data: {ends_at: time}, updates: [{tag: calls, sum: "1", window: 30d}]}]
pauses: [{id: debtors, when: "t.debt > 0"}]
offers: [{id: upgrade, title: Upgrade, value: {clv: 1}, rules: {eligible: "t.plan == 'gold'"}}]
"#;

/// Returns the breakages.
pub(super) fn publish(client: &Client, text: &str) -> Json {
    let body =
        json!({"files": [{"name": "all.yaml", "text": text}], "activate": true, "accept_breaks": true});
    let reply = client.json("POST", "/v1/playbooks", &body);
    assert!(reply.status < 300, "{reply}");
    serde_json::from_slice::<Json>(&reply.body).expect("JSON")["breaks"].take()
}

/// Charges are redrawn each night and grow, debts are rare, and some plans change or are missing.
fn nightly_file(night: u64, write_charges: &dyn Fn(f64) -> String) -> String {
    let mut rng = SplitMix64::new(night);
    let mut file = "customer,charges,debt,plan\n".to_owned();
    for customer in 0..100 {
        let charges = write_charges(((4.0 * rng.unit()).exp() * (20 + night) as f64).round());
        let debt = if rng.random_bool(0.2) { rng.below(90) } else { 0 };
        let plan =
            ["gold", "basic", ""][if rng.random_bool(0.2) { rng.below(3) as usize } else { customer % 2 }];
        file += &format!("c{customer},{charges},{debt},{plan}\n");
    }
    file
}

#[test]
fn drift_stops_a_wrong_file_and_passes_ordinary_ones() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    publish(client, PLAYBOOK);
    let load = |text: &str, flags: &[&str]| {
        let file = write_file(home.path(), "nightly.csv", text.as_bytes());
        import(&node, &[&["tags", file.as_str()], flags].concat())
    };
    let ordinary = |night| nightly_file(night, &|charges| charges.to_string());
    let opt_out = write_file(home.path(), "opt-outs.csv", b"customer\nx1\n");
    import(&node, &["consents", &opt_out]).assert_success();
    for night in 0..=30 {
        load(&ordinary(night), &["--stop-on-drift", "--max-rejected", "0"]).assert_success();
    }
    let stored = client.view("c1")["tags"]["charges"].take();
    let in_cents = nightly_file(31, &|charges| (charges * 100.0).to_string());
    for (file, finding) in [
        (in_cents.clone(), "charges: many values are several times"),
        (nightly_file(31, &|charges| (-charges).to_string()), "charges: many values have changed their sign"),
        (nightly_file(31, &|_| String::new()), "charges: it is empty"),
        (nightly_file(31, &|_| "lots".to_owned()), "charges: most rows would be rejected"),
        (
            ordinary(31).replace("gold", "G").replace("basic", "B"),
            "plan: most of its values would be rejected",
        ),
        (ordinary(31).replace("gold", "basic"), "plan: many customers have moved"),
        (ordinary(31).replace("\nc", "\n"), "customer: most ids are unknown"),
        ("customer,charges\n".to_owned(), "customer: the sample has no readable row"),
    ] {
        let output = load(&file, &["--stop-on-drift"]);
        assert!(output.exit_code == 1 && output.stderr.contains(finding), "{finding}: {output:?}");
    }
    assert_eq!(client.view("c1")["tags"]["charges"], stored);

    load(&in_cents, &[]).assert_success();
    let output = load(&ordinary(30), &["--as-of", stored["as_of"].as_str().expect("a time")]);
    assert!(
        output.stdout.contains("100 unchanged") && output.stderr.contains("older than stored: 100"),
        "{output:?}"
    );
    let imports = client.get("/v1/imports").ok()["imports"].take();
    assert_eq!(imports.as_array().map(Vec::len), Some(34));
    assert_eq!(imports[0]["counts"]["older_than_stored"], 100);
    assert!(import(&node, &["list"]).assert_success().stdout.contains("nightly.csv"));
    load(&ordinary(30), &[]).assert_success();
    assert_eq!(client.value("c1", "charges"), stored["value"]);

    let output = load("customer,debt\nc1,777\nc2,lots\n", &["--max-rejected", "10%"]);
    assert_eq!(output.exit_code, 1, "{output:?}");
    assert_eq!(client.value("c1", "debt"), 777);
}

#[test]
fn opt_ins_without_a_state_are_refused_and_a_wrong_opt_out_can_be_repaired() {
    const NO_STATE: &str = "customer,basis,at\nann,consent,2026-02-01T08:00:00Z\n";
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    publish(client, PLAYBOOK);
    let load =
        |text: &str| import(&node, &["consents", &write_file(home.path(), "opt-ins.csv", text.as_bytes())]);
    let post = |text: &str| {
        client.send("POST", "/v1/imports/consents", &[("content-type", "text/csv")], text.as_bytes())
    };
    let output = load(&NO_STATE.replace("basis", "state").replace("consent", "withdrawn")).assert_success();
    assert!(output.stderr.contains("0 granted, 1 withdrawn"), "{output:?}");
    let corrected = "customer,state,at\nann,granted,2026-02-01T08:00:00Z\n";
    let response = post(corrected).ok();
    assert_eq!(
        json!([response["applied"], response["older_than_stored"], response["granted"]]),
        json!([1, 1, null])
    );
    assert_eq!(post(&corrected.replace("00Z", "01Z")).ok()["granted"], 1);
    assert_eq!(client.get("/v1/imports").ok()["imports"][0]["counts"]["granted"], 1);

    let file = NO_STATE.replace("ann", "bob");
    let output = load(&file);
    assert!(output.exit_code == 1 && output.stderr.contains("constants: {state: granted}"), "{output:?}");
    assert_eq!(post(&file).status, 409);
    assert_eq!(client.view("bob")["revision"], 0);
}

#[test]
fn dates_are_in_the_import_zone_and_may_have_no_end() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let load = |text: &str| {
        import(&node, &["tags", &write_file(home.path(), "ends.csv", text.as_bytes())]).assert_success()
    };
    publish(client, PLAYBOOK);
    load("customer,ends_at\ncli,2027-01-31\na,9999-12-31\nb,31.12.9999 23:59:59\nc,99991231235959\n");
    client
        .send(
            "POST",
            "/v1/imports/tags",
            &[("content-type", "text/csv")],
            b"customer,ends_at\nhttp,2027-01-31\n",
        )
        .ok();
    let ends_at = |customer: &str| client.value(customer, "ends_at");
    assert_eq!(["cli", "http"].map(ends_at), ["2027-01-31T05:00:00Z"; 2]);
    assert_eq!(["a", "b", "c"].map(ends_at), ["9999-12-30T22:00:00Z"; 3]);
    let opt_out = json!({"customer": "a", "purpose": "marketing", "channel": "any", "state": "withdrawn", "expires_at": "9999-12-31T23:59:59Z"});
    assert_eq!(client.lines("/v1/imports/consents", &opt_out.to_string()).ok()["withdrawn"], 1);
}

#[test]
fn a_publication_keeps_int_values_and_warns_of_hidden_ones() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    publish(client, PLAYBOOK);
    client.grant("ann");
    client.tag("ann", &json!({"debt": 40, "plan": "gold"})).ok();
    let call = |id: &str| {
        client.send_event(&json!({"specversion": "1.0", "id": id, "source": "network", "type": "call", "subject": "ann", "data": {"ends_at": "9999-12-31T00:00:00Z"}}))
    };
    call("1");
    let has_offer = || {
        client.decide("ann", &json!({"channel": "app", "direction": "inbound"})).ok()["items"][0]["offer"]
            == "upgrade"
    };
    let widened = PLAYBOOK.replace("type: int", "type: number");
    assert_eq!(publish(client, &widened), Json::Null);
    call("2");
    assert_eq!(["debt", "calls"].map(|tag| client.value("ann", tag).as_f64()), [Some(40.0), Some(2.0)]);
    assert!(!has_offer());

    let check = |text: &str, code: &str, reader: &str| {
        let breaks = publish(client, text);
        assert!(breaks[0]["code"] == code && breaks.to_string().contains(reader), "{breaks}");
    };
    check(
        &widened.replace("debt, type: number", "debt, type: bool").replace(" > 0", ""),
        "values_hidden",
        "pause debtors",
    );
    check(&widened, "values_revived", "pause debtors");
    publish(client, PLAYBOOK);
    assert_eq!(client.value("ann", "debt"), 40, "a rollback finds the value");
    publish(client, &widened);
    client.tag("ann", &json!({"debt": null})).ok();
    assert!(has_offer());
    check(&widened.replace("gold", "premium"), "values_hidden", "offer upgrade");
}
