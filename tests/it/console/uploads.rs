//! An administrator uploads a file whose columns the playbook does not know.

use super::agent::start;
use super::browser::Browser;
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
    upload("Kunde;Alter;Loyalty points;Mobile;<b>Note\nc-1;40;2.345;+254 712 345679;<i>x\nc-2;30;12;;y\n");
    browser.see("<i>x");
    browser.choose("Alter", "Age");
    browser.choose("Loyalty points", "New attribute: number with decimals");
    browser.choose("Mobile", "Skip this column");
    browser.choose("<b>Note", "Skip this column");
    browser.check_page("upload-columns");
    browser.press("Import");
    browser.see("is 2.345 or 2345");
    browser.choose("Number format", "1.234,56");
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
    browser.press("Import");
    browser.see("every row would be an opt-out");
    browser.choose("Answer", "State");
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
