//! A visitor is the customer, in a real browser, while the history has only just begun.

use super::Demo;
use super::living::{launch_and_wait, publish_offer};
use crate::console::browser::Browser;
use crate::harness::wait::{Deadline, until};
use serde_json::json;

const BUY_BANNER: &str = "#offers li:first-child .primary";

#[test]
fn a_purchase_leads_to_insurance_and_a_survey_whose_score_changes_the_offer() {
    tests::needs!("browser");
    let home = tempfile::tempdir().unwrap();
    let mut demo = Demo::spawn(home.path(), &["--customers", "200", "--offers", "100"]);
    let browser = Browser::start(demo.client.server());
    demo.wait_for("take the tour", Deadline::after_s(280));

    browser.open("/console/home");
    browser.press("A subscriber's phone");
    browser.see("Tour, 1 of");
    demo.wait_for("The history rests", Deadline::after_s(120));
    until("13 offers", || {
        (browser.run("return document.querySelectorAll('#offers li').length") == 13).then_some(())
    });

    browser.press("Phones");
    see_in_banner(&browser, "over 24 months");
    browser.click(BUY_BANNER);
    see_in_banner(&browser, "Protect your new phone");
    browser.see("Reply YES to insure it");
    browser.check_page("demo-phone");

    browser.click(BUY_BANNER);
    browser.see("Your phone is insured");
    browser.see("How likely are you to recommend us");
    browser.fill_selected("#reply-text", "3");
    browser.press("Send");
    browser.see("nps is now 3");
    see_in_banner(&browser, "We can do better");

    browser.press("The agent's page");
    browser.see("May I add 10 GB");
    let best = browser.run("return document.querySelector('.best-offer').innerText");
    assert!(best.as_str().unwrap().contains("May I add 10 GB"), "{best}");

    browser.navigate("back");
    for (action, text) in [
        ("Drop a call", "your call was cut off"),
        ("Go abroad", "Welcome to Canada"),
        ("Use up data", "You have used all"),
    ] {
        browser.press(action);
        browser.see(text);
    }

    // The other customers respond to the visitor's changes while the history rests.
    publish_offer(&demo.client);
    launch_and_wait(&demo.client, "first", "accepted");

    // At this stage, a quarter of the real decisions explore.
    for number in 0..60 {
        let preview = json!({"channel": "app", "look": true, "explore": false});
        let decision = demo.client.decide(&format!("c-{number:06}"), &preview).ok();
        assert!(decision["arm"] != "test" || !decision["lineage"].is_null(), "{decision}");
    }
}

fn see_in_banner(browser: &Browser, text: &str) {
    until(text, || {
        let banner = browser.run("return document.querySelector('#offers li')?.innerText");
        banner.as_str()?.contains(text).then_some(())
    });
}
