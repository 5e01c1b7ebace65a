//! A marketer defines audiences, by conditions and from a file, and uses them.

use super::agent::start;
use super::browser::Browser;
use crate::harness::{Client, Gateway, Node, until};
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = r#"
tenant: {currency: EUR}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
aliases: [{kind: phone, country: DE}]
tags:
  - {id: age, type: int}
  - {id: contract, type: enum, values: [prepaid, postpaid, hybrid]}
  - {id: bill, type: number, money: true, text: monthly bill}
offers: [{id: data-m, title: Data M, value: {clv: 1}, content: {default: {text: Data M}}}]
channels:
  sms: {kind: webhook, url: "GATEWAYsms"}
"#;

/// `c-1` to `c-20`. `c-N` is 20 + N years old, pays N + 10.50, is prepaid if N is odd, and has the number +4917012345NN.
fn customers() -> (Node, Client, Gateway) {
    let (node, client, gateway) = start(PLAYBOOK);
    for n in 1..=20 {
        let id = format!("c-{n}");
        let contract = if n % 2 == 1 { "prepaid" } else { "postpaid" };
        client.grant(&id);
        client.tag(&id, &json!({"age": 20 + n, "bill": f64::from(n) + 10.5, "contract": contract})).ok();
        client.json("PUT", &format!("/v1/customers/{id}/aliases/%2B4917012345{n:02}"), &json!({})).ok();
    }
    (node, client, gateway)
}

fn members(client: &Client, audience: &str) -> Vec<u32> {
    let page = client.get(&format!("/v1/customers?segment=in_audience('{audience}')")).ok();
    let number = |id: &Json| id.as_str().unwrap().trim_start_matches("c-").parse().unwrap();
    let mut members: Vec<u32> = page["customers"].as_array().unwrap().iter().map(number).collect();
    members.sort_unstable();
    members
}

#[test]
#[ignore = "long"]
fn a_named_audience_is_built_and_used_in_an_offer_a_campaign_and_a_report() {
    tests::needs!("browser");
    let (_node, client, gateway) = customers();
    let decision = client.decide("c-3", &json!({"channel": "sms", "direction": "inbound"})).ok();
    client
        .respond(
            "c-3",
            &json!({"decision_id": decision["decision_id"], "offer": "data-m", "response": "rejected"}),
        )
        .ok();
    let browser = Browser::start(client.server());
    browser.open("/console/audiences");
    browser.screenshot("audiences-empty");
    browser.press("New audience");
    browser.fill("Name", "Young <b>prepaid</b>");
    browser.choose("Attribute 1", "Contract");
    browser.choose("Operator 1", "is one of");
    browser.choose("Values 1", "Prepaid");
    browser.choose("Values 1", "Hybrid");
    browser.press("Add condition");
    browser.choose("Attribute 2", "Response");
    browser.choose("Operator 2", "did not decline");
    browser.choose("Value 2", "Data M");
    browser.press("Add group");
    browser.choose("Attribute 3", "Age");
    browser.choose("Operator 3", "is between");
    browser.fill("Value 3", "21");
    browser.fill("Up to 3", "25");
    browser.press("Add condition");
    browser.choose("Attribute 4", "Monthly bill");
    browser.choose("Operator 4", "is more than");
    browser.fill("Value 4", "10.000");
    browser.press("Review");
    browser.see("“10.000” can mean 10000 or 10");
    browser.screenshot("audience-error");
    browser.fill("Value 4", "27,90");
    browser.see("(age is between 21 and 25 or monthly bill is more than 27.90)");
    browser.see("Matching customers 3");
    browser.check_page("audience-new");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Young <b>prepaid</b>");
    let id = "young-b-prepaid-b";
    let rule = "t.contract in ['prepaid', 'hybrid'] && !responded('rejected', 'data-m', 30) \
                && (t.age >= 21 && t.age <= 25 || t.bill > 27.9)";
    let listed = json!([{"id": id, "title": "Young <b>prepaid</b>", "list": false, "match": rule}]);
    assert_eq!(client.get("/v1/audiences").ok()["audiences"], listed);
    assert_eq!(members(&client, id), [1, 5, 19]);
    let page = browser.current_path();

    browser.press("Create offer");
    browser.see("Is in the audience “Young <b>prepaid</b>”");
    browser.fill("Name", "Starter");
    browser.fill("Value (CLV)", "100");
    browser.tick("SMS");
    browser.fill("SMS text", "For you");
    browser.press("Review");
    browser.press("Publish");
    let best = |customer| {
        client.decide(customer, &json!({"channel": "sms", "look": true})).ok()["items"][0]["offer"].take()
    };
    assert_eq!([best("c-1"), best("c-2")], ["starter", "data-m"]);

    browser.open(&page);
    browser.press("Create campaign");
    assert_eq!(browser.value("Audience"), id);
    browser.fill("Name", "Autumn");
    browser.press("Next");
    browser.choose("Channel", "SMS");
    browser.press("Next");
    browser.press("Next");
    browser.choose("Control group of this campaign", "None");
    browser.press("Next");
    browser.press("Launch now");
    until("the campaign's messages arrive", || (gateway.received().len() == 3).then_some(()));
    assert_eq!(client.get("/v1/campaigns/autumn").ok()["audience"], id);
    until("the report counts them", || {
        let report = client.get("/v1/kpis?by=segment").ok();
        (report["items"][0]["id"] == id && report["items"][0]["sent"] == 3).then_some(())
    });

    // A campaign that has ended no longer uses its audience.
    let later = json!({"run": "winter", "title": "Winter", "channel": "sms", "audience": id, "start": "2100-01-01T10:00"});
    client.json("POST", "/v1/campaigns", &later).ok();
    browser.open(&page);
    for words in ["Starter Offer", "Winter Campaign", "Matching customers 3"] {
        browser.see(words);
    }
    browser.check_page("audience");
    browser.press("View report");
    assert_eq!(browser.value("Audience"), id);

    browser.go("Audiences");
    browser.see("In use");
    browser.check_page("audiences");
    browser.press_in("Young <b>prepaid</b>", "Archive");
    browser.press("Publish");
    assert_eq!(client.get("/v1/audiences").ok()["audiences"][0]["archived"], true);
    assert_eq!(members(&client, id), [1, 5, 19], "rules that name it go on working");

    // Without script the buttons submit the form, and a stored rule opens in the builder.
    browser.block_scripts();
    browser.press("Duplicate");
    assert_eq!(browser.value("Value 4"), "27.9");
    browser.press("Remove group");
    browser.press("Add condition");
    browser.choose("Attribute 3", "Age");
    browser.choose("Operator 3", "is at least");
    browser.fill("Value 3", "37");
    browser.press("Update");
    browser.see("Matching customers 2");
    browser.press("Edit as code");
    assert!(browser.value("Rule as code").ends_with("30) && t.age >= 37"));
    browser.screenshot("audience-code");
    browser.press("Review");
    browser.press("Publish");
    assert_eq!(members(&client, &format!("{id}-copy")), [17, 19]);
}

#[test]
#[ignore = "long"]
fn an_uploaded_file_becomes_an_audience_with_its_unknown_ids_counted() {
    tests::needs!("browser");
    let (_node, client, _gateway) = customers();
    let dir = tempfile::tempdir().unwrap();
    let browser = Browser::start(client.server());
    let attach = |text: &str| {
        let file = dir.path().join("fair.csv");
        std::fs::write(&file, text).unwrap();
        browser.upload("CSV file", &file);
        browser.press("Upload");
    };
    browser.open("/console/audiences");
    browser.press("New audience");
    browser.press("From a file");
    browser.fill("Name", "Trade fair");
    browser.press("Review");
    assert_eq!(client.get("/v1/audiences").ok()["audiences"], json!([]));
    browser.press("Publish");
    attach("Name;Kunde\nAnn;c-1\n");
    browser.see("Ann c-1");
    browser.choose("Column with the ids", "Kunde");
    browser.check_page("audience-file");
    browser.press("Import");
    browser.see("Matched 1");

    attach(
        "Name;Phone\r\nA;0170 1234501\r\nB;+49 (170) 123-4502\r\nC;00491701234503\r\nD;c-4\r\nE;0170 9999999\r\nF;4.91701E+11\r\n",
    );
    browser.press("Import");
    for words in ["Matched 4", "Unknown 1", "Unreadable 1", "Matching customers 4"] {
        browser.see(words);
    }
    browser.press("Show the rows without a match");
    browser.see("Line 6: 0170 9999999");
    browser.check_page("audience-uploaded");
    assert_eq!(members(&client, "trade-fair"), [1, 2, 3, 4]);
    assert_eq!(client.get("/v1/customers").ok()["count"], 20, "an unknown id creates nobody");

    let upload = |text: &str, mode: &str, result: &str| {
        attach(text);
        browser.choose("What to do with these customers", mode);
        browser.press("Import");
        browser.see(result);
    };
    upload("customer\nnobody\n", "Replace the members", "the members are unchanged");
    upload("customer\nc-9\nc-8\n4.9E+11\n", "Replace the members", "1 of 3 rows are invalid");
    upload("customer\nc-1\n", "Remove them", "1 customer removed");
    assert_eq!(members(&client, "trade-fair"), [2, 3, 4]);
    upload("01701234504\n01701234505\n", "Replace the members", "Matched 2");
    until("former members are removed", || (members(&client, "trade-fair") == [4, 5]).then_some(()));

    // Without consent to profiling, and with an id that a spreadsheet would run.
    client.tag("=1", &json!({"age": 30})).ok();
    client.json("POST", "/v1/audiences/trade-fair", &json!({"add": ["=1"]})).ok();
    browser.press("View members");
    browser.see("=1 c-4 c-5");
    browser.check_page("audience-members");
    let file = browser.download("Download all as CSV");
    let mut lines = Vec::from_iter(file.lines());
    lines.sort_unstable();
    assert_eq!(lines, ["'=1", "c-4", "c-5", "customer"]);
}
