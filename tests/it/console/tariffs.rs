//! From an operator's tariffs and customers to a caller who is found and offered only upgrades, and through the second week.

use super::browser::Browser;
use crate::harness::Home;
use serde_json::json;
use std::fs;

const CUSTOMERS: &str = "Customer no,Mobile,Email,Tariff,Marketing consent\n\
    K-1,0170 555-0001,Ann@home.example,Large,yes\nK-2,+491705550002,ben@home.example,Small,yes\n";
const TARIFFS: &str = "plan_id,plan_name,price\nS,Small,10\nY,Saver,100\nL,Large,30\n";

#[test]
fn the_setup_asks_about_plans_and_an_agent_finds_a_caller() {
    tests::needs!("browser");
    let home = Home::new().without_playbook();
    let node = home.spawn().until_listening();
    node.until_not_ready(&["no playbook"]);
    let browser = Browser::start(node.server());
    let upload = |label: &str, text: &str| {
        let file = home.path().join(format!("{label}.csv"));
        fs::write(&file, text).unwrap();
        browser.upload(label, &file);
    };
    let find = |text: &str, customer: &str| {
        browser.open("/console/customers");
        browser.fill("Phone number, e-mail address or customer ID", text);
        browser.press("Search");
        browser.see(customer);
    };
    let offers = |customer: &str| {
        let decision =
            node.client().decide(customer, &json!({"channel": "app", "look": true, "explore": false})).ok();
        String::from_iter(
            decision["items"].as_array().unwrap().iter().map(|item| item["offer"].as_str().unwrap()),
        )
    };

    browser.open("/console/setup/files");
    upload("Customers", CUSTOMERS);
    upload("Products", TARIFFS);
    browser.fill("Time zone", "Berlinn");
    browser.press("Upload");
    browser.fill("Time zone", "Europe/Berlin");
    browser.press("Apply my choices");

    browser.see("These products look like plans");
    browser.check_page("setup-question");
    browser.tick("Yes: each row is a plan, and is offered only as an upgrade");
    browser.press("Continue");
    browser.tick("Saver (100) per year");
    browser.press("Continue");
    browser.see("Large (30 EUR per month)");
    browser.check_page("setup-examples");

    browser.press("Publish and import");
    assert!(browser.error_at("Country").contains("Choose the country"));
    browser.choose("Country", "Germany");
    browser.press("Publish and import");
    browser.see("The playbook is published");
    assert_eq!(["K-1", "K-2"].map(offers), ["", "L"]);
    find("+49 170 5550001", "K-1");
    find("01705550002", "K-2");
    find("ann@home.example", "K-1");

    browser.open("/console/import");
    upload("CSV file", &format!("{}K-3,0170 5550003,,Small,yes\n", CUSTOMERS.replace("Large", "Saver")));
    browser.press("Upload");
    browser.press("Import");
    browser.see("Further IDs");
    assert_eq!(offers("K-1"), "LS");
    find("+491705550003", "K-3");
}
