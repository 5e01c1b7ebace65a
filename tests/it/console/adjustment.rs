//! `adjust_by` and the final test, from the forms to Home.

use super::browser::Browser;
use crate::harness::Client;
use crate::harness::wait::until;
use node::NodeOptions;
use node::harness::{Site, test_options};
use playbook::Timestamp;
use serde_json::json;
use std::time::Duration;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: spend, type: number, text: earlier revenue}]
events: [{type: bought, data: {x: number}}]
outcomes: [{id: purchase, on: bought, amount: data.x, worth: data.x}]
holdouts: [{id: universal, share: 0.3, salt: u}]
channels: {app: {kind: inbound}}
offers: [{id: pack, value: {clv: "100"}, content: {app: {title: Pack, body: Plain}}}]
explore: {start: 0, steady: 0, ramp: 1d}
"#;
const CUSTOMERS: u32 = 150;

#[test]
fn a_marketer_adjusts_a_running_control_group_and_reads_the_final_result() {
    tests::needs!("browser");
    let options = NodeOptions { shard_count: 4, ..test_options() };
    let site = Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options).with_playbook(PLAYBOOK);
    let cluster = site.start(1);
    let client = Client::new(&format!("http://{}", cluster.nodes[0].address()));
    until("the node is ready", || (client.get("/readyz").status == 200).then_some(()));
    let browser = Browser::start(client.server());

    browser.open("/console/settings/edit/holdouts/universal");
    browser.choose("Adjust results by", "Earlier revenue");
    browser.check_page("control-group-adjusted");
    browser.press("Review");
    browser.see("the salt changed");
    browser.screenshot("control-group-adjusted-review");
    browser.press("Publish");

    browser.open("/console/experiments/new?offer=pack&channel=app");
    browser.fill("Name", "Wording");
    browser.fill("Body", "Warm");
    browser.choose("Adjust results by", "Earlier revenue");
    browser.screenshot("experiment-new-adjusted");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Too early to tell");

    // Marketing adds 8 to purchases that otherwise differ by up to 100.
    for number in 0..CUSTOMERS {
        let customer = format!("c-{number}");
        let spend = 10 + number * 37 % 100;
        client.grant(&customer);
        client.tag(&customer, &json!({"spend": spend})).ok();
        let is_treated = !client.decide(&customer, &json!({"channel": "app"})).ok()["items"][0].is_null();
        let data = json!({"x": spend + number % 5 + 8 * u32::from(is_treated)});
        let event = json!({"specversion": "1.0", "id": "1", "source": "/test", "type": "bought", "subject": customer, "data": data});
        assert_eq!(client.send_event(&event).accepted, 1);
    }
    until("all are counted", || {
        let overview = client.get("/v1/overview").ok();
        let purchases = &overview["current"]["activity"]["outcomes"]["purchase"]["events"];
        (*purchases == CUSTOMERS && overview["is_enrolling"] == false).then_some(())
    });

    browser.go("Home");
    for text in ["this much more", "Unadjusted:", "earlier revenue", "The final test is on 6 May 2031"] {
        browser.see(text);
    }
    browser.press("How it adds up, and how certain it is");
    browser.check_page("home-adjusted");

    browser.open("/console/experiments/id/wording");
    browser.see("as it was before the first treatment");
    browser.press("Lift by metric, with intervals");
    browser.see("Unadjusted");
    browser.check_page("experiment-adjusted");

    site.clock.advance(Duration::from_secs(60 * 86_400));
    browser.open("/console/reports?period=last-quarter");
    browser.see("Final result, tested on 6 May 2031");
    browser.press("Lift by metric, with intervals");
    browser.check_page("programme-final");
}
