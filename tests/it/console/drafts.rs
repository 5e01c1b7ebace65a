//! Drafts, the inbox and partners' proposals.

use super::browser::Browser;
use super::sample::Sample;
use crate::harness::client::grants;
use serde_json::{Value as Json, json};

fn item(sample: &Sample, path: &str) -> Json {
    sample.client.get(&format!("/v1/playbooks/active/items/{path}")).json()["item"].take()
}

#[test]
#[ignore = "long"]
fn a_partner_proposes_an_offer_and_a_publisher_approves_it() {
    tests::needs!("browser");
    let sample = Sample::start();
    for n in 0..125 {
        sample.client.json("PUT", &format!("/v1/customers/old-{n}/consents"), &grants()).ok();
        sample.client.tag(&format!("old-{n}"), &json!({"age": 70})).ok();
    }
    let browser = Browser::start(sample.client.server());
    let [partner, publisher] = [("shop", "partner:bohnenglueck"), ("desk", "publisher")].map(|(name, role)| {
        sample.client.json("POST", "/v1/access/tokens", &json!({"name": name, "role": role})).ok()["token"].take()
    });
    let sign_in = |token: &Json| {
        browser.open("/console/sign-in");
        browser.fill("Token", token.as_str().unwrap());
        browser.press("Sign in");
    };
    sign_in(&partner);
    browser.press("Propose an offer");
    browser.fill("Name", "Cake <script>");
    browser.fill("Fee per lead", "0,60");
    browser.see("About 160");
    browser.choose("Attribute 1", "Age");
    browser.choose("Operator 1", "is at least");
    browser.fill("Value 1", "65");
    browser.see("About 120");
    browser.tick("App");
    browser.fill("App title", "Cake with your coffee");
    browser.fill("App body", "A slice on us, all week.");
    browser.see("A slice on us, all week.");
    browser.check_page("partner-editor");
    browser.press("Send proposal");
    browser.see("Waiting for approval");
    browser.check_page("partner-offer");
    assert_eq!(item(&sample, "offers/bohnenglueck-cake-script"), Json::Null);

    sign_in(&publisher);
    browser.go("Drafts");
    browser.check_page("inbox");
    browser.press("Cake <script>");
    browser.fill("Value (CLV)", "2");
    browser.check_page("proposal");
    browser.press("Approve and publish");
    browser.see("Nothing is waiting");
    let offer = item(&sample, "offers/bohnenglueck-cake-script");
    let found = ["owner", "partner_pays", "rules", "value"].map(|key| offer[key].clone());
    assert_eq!(json!(found), json!(["partner:bohnenglueck", 0.6, {"eligible": "t.age >= 65"}, {"clv": 2}]));

    sign_in(&partner);
    browser.press("Cake <script>");
    browser.see("Published");
    browser.press("Edit");
    browser.fill("Fee per lead", "0,10");
    browser.press("Send proposal");
    browser.press("Withdraw proposal");
    browser.press("Withdraw");
    browser.see("EUR 0.60");
    browser.see("Under 10");
    browser.check_page("partner-offers");
}

#[test]
#[ignore = "long"]
fn a_draft_collects_an_audience_and_an_offer_for_it_and_is_scheduled() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    browser.open("/console/audiences/new");
    browser.fill("Name", "Seniors");
    browser.choose("Attribute 1", "Age");
    browser.choose("Operator 1", "is at least");
    browser.fill("Value 1", "50");
    browser.press("Review");
    browser.fill("Draft name", "Autumn <script>");
    browser.screenshot("draft-review");
    browser.press("Save as draft");
    browser.press("Add changes");
    browser.open("/console/offers/id/coup-coffee/edit");
    browser.fill("Name", "Coffee for seniors");
    browser.choose("Attribute 1", "Audience");
    browser.choose("Value 1", "Seniors");
    browser.screenshot("draft-editor");
    // Somebody else changes another field of the offer while the form is open.
    let draft = sample.client.get("/v1/drafts").ok()["drafts"][0].take();
    let mut offer = item(&sample, "offers/coup-coffee");
    offer["price"] = json!(3.5);
    let edit = json!({"section": "offers", "id": "coup-coffee", "action": "replace", "item": offer});
    let path = format!("/v1/drafts/{}/edits", draft["id"].as_str().unwrap());
    sample.client.json("POST", &path, &json!({"edits": [edit], "began_from": draft["version"]})).ok();
    browser.press("Review");
    browser.tick("I have checked the price warnings above");
    browser.press("Save to draft");
    // The third is the audience's report segment.
    browser.see("3 changes");
    browser.press("Leave draft");
    browser.check_page("draft");
    browser.fill("Or publish at", "2999-01-01T08:00");
    browser.tick("I have checked the price warnings above");
    browser.press("Schedule");
    browser.see("It will be published");
    assert_eq!(sample.client.get("/v1/drafts").ok()["drafts"][0]["state"], "scheduled");
    assert_eq!(item(&sample, "audiences/seniors"), Json::Null);

    browser.go("Drafts");
    browser.check_page("drafts");
    browser.press("Autumn <script>");
    browser.press("Cancel schedule");
    browser.tick("I have checked the price warnings above");
    browser.press("Publish");
    browser.see("No drafts");
    assert_eq!(item(&sample, "offers/coup-coffee")["price"], 3.5);
    assert_eq!(item(&sample, "offers/coup-coffee")["rules"]["eligible"], "in_audience('seniors')");
}
