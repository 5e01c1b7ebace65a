//! Every way to opt out, against every way to send. A new entry point or sender gets a row here.

use super::site::{HOUR, MINUTE, OptOutFixture, ok};
use crate::{Json, json};
use tests::harness::until;

const PROFILES: &str = "/tmf-api/privacyManagement/v4/partyPrivacyProfile";
pub const RULES: &str = r#"
blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms]}]
quiet_hours: [{match: "c.offer == 'afternoon'", local: ["06:00-14:00"], on_hit: defer, expire: 24h}]
"#;

/// A customer who has got one message.
pub struct Customer {
    pub id: String,
    pub number: String,
    pub welcome: Json,
}

pub type Step = fn(&OptOutFixture, &Customer);

/// The first is no opt-out: it shows that each sender sends.
pub const OPT_OUTS: &[(&str, Step)] = &[
    ("none", |_, _| {}),
    ("api", |site, who| withdraw(site, who, &Json::Null)),
    ("api-future", |site, who| withdraw(site, who, &json!("2031-03-11T12:00:00Z"))),
    ("one-click", |site, who| {
        drop(site.unsubscribe(&who.welcome, "https://webmail.example", "List-Unsubscribe=One-Click"));
    }),
    ("page", |site, who| {
        drop(site.unsubscribe(&who.welcome, "null", &format!("purpose={}&channel=sms&may=no", site.purpose)));
    }),
    ("page-all", |site, who| drop(site.unsubscribe(&who.welcome, "null", "channel=any&may=no"))),
    ("stop", |site, who| {
        drop(site.call_for(&who.id, "POST", "/replies", &stop(json!({"contact_id": "c-unknown"}))));
    }),
    ("stop-number", |site, who| drop(site.call_for(&who.number, "POST", "/replies", &stop(json!({}))))),
    ("stop-address", |site, who| {
        drop(site.call("POST", "/v1/replies", &stop(json!({"address": who.number.replace("+49", "0")}))));
    }),
    ("stop-other-channel", |site, who| _ = ok(&site.reply_by_form(&who.number, "content=STOP+SHOP"))),
    ("stop-shared-number", |site, who| {
        let partner = format!("partner-of-{}", who.id);
        site.add(&partner, &who.number);
        site.send(&partner, "sms");
        site.call("POST", "/v1/replies", &stop(json!({"address": who.number})));
    }),
    ("stop-in-list", |site, who| {
        let results = [("+491719999999", "Hello"), (&*who.number, "Stop - Ann")]
            .map(|(from, text)| json!({"from": from, "text": text}));
        ok(&site.client.json("POST", "/v1/channels/bulk/replies", &json!({"results": results})));
    }),
    ("stop-ucs2", |site, who| {
        _ = ok(&site.reply_by_form(&who.number, "coding=8&content=%04%21%04%22%04%1E%04%1F"));
    }),
    ("erasure-request", |site, who| {
        ok(&site.client.send("POST", &format!("/v1/customers/{}/erasure-request", who.id), &[], b""));
    }),
    ("import", |site, who| {
        let line = json!({"customer": who.id, "purpose": site.purpose, "channel": "sms", "state": "withdrawn", "source": "file"});
        assert_eq!(ok(&site.client.lines("/v1/imports/consents", &line.to_string())).json()["applied"], 1);
    }),
    ("import-table", |site, who| {
        let table = format!("customer,purpose\n{},{}\n", who.id, site.purpose);
        let reply = site.client.send(
            "POST",
            "/v1/imports/consents",
            &[("content-type", "text/csv")],
            table.as_bytes(),
        );
        assert_eq!(ok(&reply).json()["applied"], 1);
    }),
    ("tmf-no", |site, who| drop(site.call("POST", PROFILES, &profile(site, who, "No", "agreed")))),
    ("tmf-rejected", |site, who| drop(site.call("POST", PROFILES, &profile(site, who, "Yes", "rejected")))),
    ("tmf-terminated", |site, who| patch_profile(site, who, &json!({"status": "terminated"}))),
    ("tmf-ended", |site, who| {
        patch_profile(site, who, &json!({"validFor": {"endDateTime": "2031-03-09T00:00:00Z"}}));
    }),
    ("tmf-event", |site, who| {
        let event = json!({"eventId": who.id, "eventTime": "2031-03-12T00:00:00Z",
                           "event": {"partyPrivacyProfile": profile(site, who, "Yes", "terminated")}});
        site.call(
            "POST",
            "/tmf-api/privacyManagement/v4/listener/partyPrivacyProfileStatusChangeEvent",
            &event,
        );
    }),
    ("console", |site, who| {
        let path = format!("/console/customers/{}", who.id);
        let page = site.client.get(&path);
        let text = String::from_utf8_lossy(&ok(&page).body);
        let secret =
            text.split("name=\"form\" value=\"").nth(1).and_then(|rest| rest.split('"').next()).unwrap();
        let cookie = page.headers["set-cookie"].split(';').next().unwrap();
        let form = format!("form={secret}&do=withdrawn&purpose={}&channel=any", site.purpose);
        ok(&site.client.send(
            "POST",
            &path,
            &[("content-type", "application/x-www-form-urlencoded"), ("cookie", cookie)],
            form.as_bytes(),
        ));
    }),
    ("segment", |site, who| {
        let context = json!({"consent": {"categoryPreferences": {site.purpose: false}}});
        site.call("POST", "/segment/v1/identify", &json!({"userId": who.id, "context": context}));
    }),
    ("blocklist", |site, who| drop(site.call("POST", "/v1/blocklists/dnd", &json!({"add": [who.number]})))),
    ("complaint", |site, who| {
        drop(site.call("POST", "/v1/responses", &json!({"address": who.number, "response": "complained"})));
    }),
    ("bounce", |site, who| {
        site.call_for(
            &who.id,
            "POST",
            "/responses",
            &json!({"contact_id": who.welcome["contact_id"], "response": "bounced"}),
        );
    }),
];

/// Each with the offer that its customer may get, what happens before the opt-out, and what after it.
const SENDERS: &[(&str, &str, Step, Step)] = &[
    ("decision", "sale", |_, _| {}, |site, who| drop(site.deliver(&who.id, "sms"))),
    ("campaign", "campaign", |_, _| {}, |_, _| {}),
    ("journey-message", "none", |site, who| enter(site, who, "joined"), |_, _| {}),
    ("journey-offer", "sale", |site, who| enter(site, who, "qualified"), |_, _| {}),
    ("deferred", "afternoon", |site, who| drop(site.deliver(&who.id, "sms")), |_, _| {}),
    ("retry", "sale", |site, who| site.failing(503, || drop(site.deliver(&who.id, "sms"))), |_, _| {}),
    (
        "resend",
        "sale",
        |site, who| {
            site.failing(400, || drop(site.deliver(&who.id, "sms")));
            site.settle(&who.id);
        },
        |site, who| {
            let unsent = site.view(&who.id)["outbox"]["unsent"][0]["contact_id"].take();
            site.call_for(
                &who.id,
                "POST",
                &format!("/contacts/{}/retry", unsent.as_str().unwrap()),
                &json!({}),
            );
        },
    ),
];

fn withdraw(site: &OptOutFixture, customer: &Customer, at: &Json) {
    let withdrawal = json!([{"purpose": site.purpose, "channel": "sms", "state": "withdrawn", "at": at}]);
    assert_eq!(site.call_for(&customer.id, "PUT", "/consents", &withdrawal)["matched"], true);
}

fn stop(mut more: Json) -> Json {
    (more["reply_id"], more["channel"], more["text"]) = (json!("r1"), json!("sms"), json!("STOP"));
    more
}

fn profile(site: &OptOutFixture, customer: &Customer, value: &str, status: &str) -> Json {
    json!({"agreedByParty": {"id": customer.id}, "status": status, "partyPrivacyProfileSpecification": {"id": "marketing-consent"},
           "partyPrivacyProfileCharacteristic": [{"name": "sms", "privacyUsagePurpose": site.purpose, "value": value}]})
}

fn patch_profile(site: &OptOutFixture, customer: &Customer, patch: &Json) {
    let created = site.call("POST", PROFILES, &profile(site, customer, "Yes", "agreed"));
    let patched = site.call("PATCH", &format!("{PROFILES}/{}", created["id"].as_str().unwrap()), patch);
    assert_eq!(patched["partyPrivacyProfileCharacteristic"][0]["value"], "No", "{patched}");
}

fn enter(site: &OptOutFixture, customer: &Customer, event: &str) {
    site.call(
        "POST",
        "/v1/events",
        &json!({"specversion": "1.0", "id": "e1", "source": "test", "type": event, "subject": customer.id}),
    );
}

fn check_table(site: &OptOutFixture, granted: &[&str]) {
    let mut cases = Vec::new();
    for (opt_out, sender) in
        OPT_OUTS.iter().flat_map(|opt_out| SENDERS.iter().map(move |sender| (opt_out, sender)))
    {
        let id = format!("{}.{}", opt_out.0, sender.0);
        let number = format!("+491701{:06}", cases.len());
        site.grant(&id, granted);
        site.tag(&id, &json!({"msisdn": number, "gets": "welcome"}));
        let welcome = site.send(&id, "sms");
        cases.push((Customer { id, number, welcome }, opt_out, sender));
    }
    site.clock.advance(2 * MINUTE);
    for (who, _, (_, offer, before, _)) in &cases {
        site.tag(&who.id, &json!({"gets": offer}));
        before(site, who);
    }
    for (who, (_, opt_out), _) in &cases {
        assert_eq!(site.received(&who.id).len(), 1, "{} got the message too early", who.id);
        opt_out(site, who);
    }
    for (who, _, (_, _, _, after)) in &cases {
        after(site, who);
    }
    site.call(
        "POST",
        "/v1/campaigns",
        &json!({"run": "spring", "channel": "sms", "purpose": site.purpose, "offers": ["campaign"], "rate": 10_000}),
    );
    until("the run ends", || {
        (site.client.get("/v1/campaigns/spring").json()["state"] == "ended").then_some(())
    });
    for (who, ..) in cases.iter().filter(|(_, _, sender)| sender.0 != "retry") {
        until("what was sent is reported", || {
            (site.view(&who.id)["outbox"]["waiting"] == json!([])).then_some(())
        });
    }
    // Into the step that sends, and then beyond all that may wait.
    for pause in [HOUR + MINUTE, 2 * HOUR] {
        site.clock.advance(pause);
        for (who, ..) in &cases {
            let rests = || {
                site.view(&who.id)["journeys"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .any(|journey| journey["step"] == "rest")
            };
            until("the journey goes on", || (!rests()).then_some(()));
        }
        let is_sent =
            |(who, ..): &(Customer, _, _)| who.id.ends_with("deferred") || site.received(&who.id).len() == 2;
        until("the controls get their messages", || cases[..SENDERS.len()].iter().all(is_sent).then_some(()));
    }
    cases.iter().for_each(|(who, ..)| site.settle(&who.id));
    let contacted =
        cases.iter().filter(|(who, ..)| site.received(&who.id).len() > 1).map(|(who, ..)| &who.id);
    let controls = cases[..SENDERS.len()].iter().map(|(who, ..)| &who.id);
    assert_eq!(contacted.collect::<Vec<_>>(), controls.collect::<Vec<_>>());
}

#[test]
fn no_sender_reaches_a_customer_after_any_opt_out() {
    check_table(&OptOutFixture::start("marketing", RULES), &["marketing", "profiling"]);
}

#[test]
fn every_opt_out_ends_the_purpose_of_its_message_also_under_a_default_basis() {
    let more = format!("{RULES}purposes: {{newsletter: {{default_basis: legitimate_interest}}}}\n");
    check_table(&OptOutFixture::start("newsletter", &more), &["profiling"]);
}
