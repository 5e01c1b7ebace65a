//! Finding things: the search box, and long pickers.

use super::agent::start;
use super::browser::Browser;
use crate::harness::wait::until;
use serde_json::json;

/// The Enter key, in the WebDriver protocol.
const ENTER: char = '\u{e007}';

#[test]
fn one_box_finds_an_offer_a_campaign_and_a_customer() {
    tests::needs!("browser");
    let offers = Vec::from_iter((1..=25).map(|n| {
        json!({"id": format!("o-{n}"), "title": format!("<b>Roaming {n} GB"), "value": {"clv": 1}, "content": {"default": {"text": "Hi"}}})
    }));
    let channels = "{desk: {kind: inbound}, sms: {kind: webhook, url: GATEWAYsms}}";
    let (_node, client, _gateway) =
        start(&format!("tags: [{{id: age, type: int}}]\noffers: {}\nchannels: {channels}", json!(offers)));
    client
        .json("POST", "/v1/campaigns", &json!({"run": "summer", "title": "Summer push", "channel": "sms"}))
        .ok();
    client.grant("ann");
    client.json("PUT", "/v1/customers/ann/aliases/%2B254712345679", &json!({})).ok();
    let browser = Browser::start(client.server());
    browser.open("/console/offers");
    let search = |words: &str| browser.fill_selected("[placeholder=Search]", &format!("{words}{ENTER}"));
    for (words, found, path) in [
        ("17 ROAM", "<b>Roaming 17 GB", "/console/offers/id/o-17"),
        ("push", "Summer push", "/console/campaigns/id/summer"),
        ("+254 712 345679", "ann", "/console/customers/ann"),
    ] {
        search(words);
        browser.see("Search for");
        browser.press(found);
        assert_eq!(browser.current_path(), path);
    }
    search("roaming");
    browser.see("5 more");
    browser.check_page("search");

    browser.open("/console/audiences/new");
    browser.click("#f-offer");
    browser.fill("Filter the list", "gb 2");
    browser.see("8 of 26 entries");
    browser.screenshot("picker");
    browser.fill("Filter the list", &format!("23{ENTER}"));
    assert_eq!(browser.value("Offer"), "o-23");
}

#[test]
fn a_large_catalogue_suggests_offers_and_fills_in_the_impact_of_a_draft() {
    tests::needs!("browser");
    let offer =
        |n: u32| json!({"id": format!("o-{n}"), "title": format!("<b>Roaming {n} GB"), "value": {"clv": 1}});
    let offers = json!(Vec::from_iter((1..=2_001).map(offer)));
    let (_node, client, _gateway) = start(&format!(
        "tags: [{{id: age, type: int}}]\noffers: {offers}\nchannels: {{desk: {{kind: inbound}}}}"
    ));
    let browser = Browser::start(client.server());

    browser.open("/console/audiences/discover");
    browser.fill("Buyers of", "roaming 1234");
    let options = "return [...document.querySelector('#f-offer').list?.options ?? []].map((option) => [option.value, option.text])";
    until("a suggestion", || {
        (browser.run(options) == json!([["o-1234", "<b>Roaming 1234 GB"]])).then_some(())
    });

    let edit = json!({"section": "offers", "id": "o-0", "action": "create", "item": offer(0)});
    client.json("POST", "/v1/drafts/more/edits", &json!({"edits": [edit]})).ok();
    browser.open("/console/drafts/id/more");
    browser.see("new, with an audience of");
}
