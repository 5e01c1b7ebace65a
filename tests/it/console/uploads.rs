//! An administrator uploads a file whose columns the playbook does not know.

use super::agent::start;
use super::browser::Browser;
use crate::harness::workbook::workbook;
use crate::imports::formats::TABLE_FORMATS;
use serde_json::json;

const PLAYBOOK: &str = "
tags: [{id: age, type: int}]
offers: [{id: data, value: {clv: 1}}]
channels: {desk: {kind: inbound}}
";

#[test]
#[ignore = "long"]
fn an_unknown_column_becomes_an_attribute_and_defines_an_audience() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let dir = tempfile::tempdir().unwrap();
    let browser = Browser::start(client.server());
    let upload = |text: &str| {
        let file = dir.path().join("crm.csv");
        std::fs::write(&file, text).unwrap();
        browser.upload("CSV file", &file);
        browser.press("Upload");
    };
    browser.open("/console/customers");
    browser.press("Upload customers");
    upload(
        "Kundennummer;Alter;Loyalty points;Mobile;<b>Note\nc-1;40;2.345;+254 712 345679;<i>x\nc-2;30;12;;y\n",
    );
    browser.see("<i>x");
    browser.choose("Alter", "Age");
    browser.choose("Loyalty points", "New attribute: number with decimals");
    browser.choose("Mobile", "Skip this column");
    browser.choose("<b>Note", "Skip this column");
    browser.check_page("upload-columns");
    browser.press("Preview");
    browser.see("is 2.345 or 2345");
    browser.choose("Number format", "1.234,56");
    browser.press("Preview");
    browser.press("Import");
    browser.see("Create 1 attribute for crm.csv");
    assert_eq!(client.get("/v1/customers").ok()["count"], 0);
    browser.press("Publish");
    browser.see("2 rows applied, 0 unchanged, 0 rejected. 2 customers created");
    browser.check_page("upload-result");
    assert_eq!(client.value("c-1", "age"), 40);
    assert_eq!(client.value("c-1", "loyalty_points").as_f64(), Some(2_345.0));
    assert_eq!(client.get("/v1/customers/%2B254712345679/matches").ok()["customers"], json!(["c-1"]));

    // The second file finds the attribute by its name.
    upload("customer,Loyalty points\nc-3,7\n");
    browser.press("Import");
    browser.see("1 customer created");
    browser.choose("The file contains", "Consents");
    upload(
        "customer,purpose,Answer,at\nc-1,profiling,granted,2020-01-31\nc-2,profiling,granted,2020-01-31\n",
    );
    browser.choose("Answer", "Basis");
    browser.press("Preview");
    browser.see("makes every row an opt-out");
    browser.choose("Answer", "State");
    browser.press("Preview");
    browser.press("Import");
    browser.see("2 rows applied");

    browser.go("Audiences");
    browser.press("New audience");
    browser.fill("Name", "Loyal");
    browser.choose("Attribute 1", "Loyalty points");
    browser.choose("Operator 1", "is more than");
    browser.fill("Value 1", "100");
    browser.press("Review");
    browser.press("Publish");
    assert_eq!(client.get("/v1/customers?segment=in_audience('loyal')").ok()["customers"], json!(["c-1"]));
}

#[test]
fn opt_outs_reach_their_customers_after_a_dry_run() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let dir = tempfile::tempdir().unwrap();
    let browser = Browser::start(client.server());
    let upload = |bytes: &[u8]| {
        let file = dir.path().join("opt-outs");
        std::fs::write(&file, bytes).unwrap();
        browser.open("/console/import");
        browser.choose("The file contains", "Consents");
        browser.upload("CSV file", &file);
        browser.press("Upload");
    };
    let state = |customer: &str| client.view(customer)["consents"][0]["state"].clone();

    upload(b"Ticket,Customer ID\nT-1,ann\nT-2,bob\n");
    assert_eq!([browser.value("Ticket"), browser.value("Customer ID")], ["", "customer"]);
    browser.choose("Ticket", "Skip this column");
    browser.press("Preview");
    browser.see("2 opt-outs and 0 grants");
    assert_eq!(state("ann"), json!(null));
    browser.press("Import");
    browser.see("2 withdrawn");
    assert_eq!([state("ann"), state("T-1")], [json!("withdrawn"), json!(null)]);

    // Not having opted out is no consent, unless the user says so.
    upload(&workbook("Customer ID,Do not contact\ncat,yes\ndan,no\neve,\n"));
    browser.see("1 opt-out and 0 grants");
    browser.check_page("upload-dry-run");
    browser.choose("What “no” means in Do not contact", "Gave consent");
    browser.press("Import");
    browser.see("Your choices have changed");
    browser.see("1 opt-out and 1 grant.");
    assert_eq!(state("cat"), json!(null));
    browser.press("Import");
    browser.see("1 consent granted, 1 withdrawn");
    assert_eq!(["cat", "dan", "eve"].map(state), [json!("withdrawn"), json!("granted"), json!(null)]);

    upload(b"Customer ID,Flag\nfay,Y\n");
    browser.choose("Flag", "State");
    browser.press("Preview");
    assert_eq!(browser.value("What “Y” means in Flag"), "");
    browser.choose("What “Y” means in Flag", "Opted out");
    browser.press("Preview");
    browser.press("Import");
    browser.see("1 withdrawn");
    assert_eq!(state("fay"), "withdrawn");
}

#[test]
fn an_upload_leads_to_the_former_owner_of_a_number_where_it_is_retired() {
    tests::needs!("browser");
    let tags = "aliases: [{kind: phone, country: DE}]\ntags: [{id: mobile, type: string}]";
    let (_node, client, _gateway) = start(&PLAYBOOK.replace("tags: [{id: age, type: int}]", tags));
    let dir = tempfile::tempdir().unwrap();
    let browser = Browser::start(client.server());
    let upload = |rows: &str| {
        let file = dir.path().join("crm.csv");
        std::fs::write(&file, format!("customer,mobile\n{rows}")).unwrap();
        browser.open("/console/import");
        browser.upload("CSV file", &file);
        browser.press("Upload");
        browser.press("Import");
        browser.see("Further IDs");
    };
    let holders = || client.get("/v1/customers/%2B491701111111/matches").ok()["customers"].take();

    upload("ann,+491701111111\nbob,+491702222222\n");
    let next_week = "bob,+491702222222\ncyd,+491701111111\ndan,+491703333333\n";
    upload(next_week);
    browser.see("retire it on the page of its former owner");
    browser.check_page("upload-number-taken");
    browser.press("+491701111111");
    browser.see("Retire a number or an address");
    browser.check_page("customer-further-ids");

    browser.press("Retire");
    browser.see("Retire this ID?");
    browser.check_page("customer-retire");
    assert_eq!(holders(), json!(["ann"]));
    browser.press("Retire ID");
    browser.see("The ID is retired");
    assert!(browser.current_path().starts_with("/console/customers/ann"));

    upload(next_week);
    assert_eq!(holders(), json!(["cyd"]));
}

#[test]
fn a_table_is_uploaded_in_every_format() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let dir = tempfile::tempdir().unwrap();
    let browser = Browser::start(client.server());
    for (name, encode) in TABLE_FORMATS {
        let file = dir.path().join(name);
        std::fs::write(&file, encode(&format!("Age,Customer ID\n41,{name}-ü\nold,x\n"))).unwrap();
        browser.open("/console/import");
        browser.upload("CSV file", &file);
        browser.press("Upload");
        browser.see("1 row can be read, and 1 cannot");
        browser.press("Import");
        browser.see("1 row applied, 0 unchanged, 1 rejected");
        assert_eq!(client.value(&format!("{name}-%C3%BC"), "age"), 41, "{name}");
    }
}
