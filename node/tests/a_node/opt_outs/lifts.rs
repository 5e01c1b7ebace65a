//! Lifting the built-in blocklist's entries of one period and cause.

use super::site::{HOUR, OptOutFixture};
use crate::{Json, json};

#[test]
fn a_lift_covers_one_period_and_cause_and_never_an_opt_out() {
    let site = OptOutFixture::start("marketing", "");
    let address = |name: &str| format!("{name}@example.org");
    let report = |name: &str, response: &str| {
        site.call("POST", "/v1/responses", &json!({"address": address(name), "response": response}));
    };
    let reply = |name: &str, text: &str| {
        let reply = json!({"reply_id": format!("{name}-{text}"), "channel": "mail", "address": address(name), "text": text});
        site.call("POST", "/v1/replies", &reply);
    };
    let names = ["earlier", "bounced", "complained", "stopped-before", "stopped-after", "started", "later"];
    let lift = |body: Json| {
        site.call("POST", "/v1/blocklists/suppression/lifts", &body);
        let is_free = |name: &&str| {
            site.call("POST", "/v1/blocklists/suppression/lookup", &json!({"address": address(name)}))["listed"]
                == false
        };
        names.into_iter().filter(is_free).collect::<Vec<_>>()
    };
    report("earlier", "bounced");
    site.clock.advance(HOUR);
    report("complained", "complained");
    reply("stopped-before", "STOP");
    for name in &names[..6] {
        report(name, "bounced");
    }
    site.clock.advance(HOUR);
    reply("stopped-after", "STOP");
    reply("started", "STOP");
    reply("started", "START");
    report("later", "bounced");

    let from = "2031-03-10T12:30:00Z";
    let to = "2031-03-10T13:30:00Z";
    assert_eq!(lift(json!({"cause": "bounced", "from": from, "to": to})), ["bounced", "started"]);
    assert_eq!(
        lift(json!({"cause": "bounced", "from": from, "to": "2032-01-01T00:00:00Z"})),
        ["bounced", "started", "later"]
    );
    report("bounced", "bounced");
    assert_eq!(lift(json!({"cause": "complained", "from": from})), ["complained", "started", "later"]);
    for wrong in
        [json!({"cause": "stopped", "from": from}), json!({"cause": "bounced", "from": to, "to": from})]
    {
        assert_eq!(
            site.client.json("POST", "/v1/blocklists/suppression/lifts", &wrong).status,
            400,
            "{wrong}"
        );
    }
}
