//! What the customers of a released store went through: something of every kind that is stored, and little of it.
//!
//! Times are counted from the making, so that windows, late events and timers are as they would be in service.

use crate::harness::{Client, Home, until};
use playbook::Timestamp;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use serde_json::{Value as Json, json};
use std::fs;

/// The day until which the ledger's plans and what was decided by hand are asked for; of the latter none lasts longer.
const BY_HAND_MS: i64 = 80 * DAY_MS;

/// The active playbook, with e-mail quiet hours that cover `now`.
pub fn playbook(now: Timestamp) -> String {
    let hour_of = |at: Timestamp| at.to_string()[11..13].to_owned();
    let quiet = format!("{}:00-{}:00", hour_of(now.plus_ms(-HOUR_MS)), hour_of(now.plus_ms(4 * HOUR_MS)));
    include_str!("playbook.yaml").replace("QUIET", &quiet)
}

/// Plays the scenario against successive nodes in an empty home.
pub fn play(home: Home, playbook: &str, now: Timestamp) -> Home {
    let before = home.path().join("before");
    fs::create_dir(&before).unwrap();
    fs::write(before.join("playbook.yaml"), include_str!("before.yaml")).unwrap();
    let home = home.with_playbook(before);
    let node = home.start();
    two_old_customers(node.client());
    let client = node.client();
    let upload = json!({"files": [{"name": "playbook.yaml", "text": playbook}], "activate": true});
    client.json("POST", "/v1/playbooks", &upload).ok();
    tags_of_every_type(client, now);
    derived_tags(client, now);
    consent_history(client);
    responses_of_every_kind(client);
    plans(client);
    manual_overrides(client, now);
    contacts(client, now);
    journeys(client);
    merged_customers(client, now);
    arms_and_a_control_group(client);
    messages(client);
    until("what was counted to be in a table of evidence", || {
        let learned = client.get("/v1/learning").ok();
        (learned["evidence"].is_string() && learned["waiting"] == 0).then_some(())
    });
    // Decided with that table, which the decision names.
    client.decide("tags", &json!({"channel": "app", "request_id": "learned"})).ok();
    assert!(node.terminate().success());
    // Saved under a second epoch beside customers of the first.
    let home = home.without_playbook();
    let node = home.start();
    decide(node.client(), "tags", "app");
    assert!(node.terminate().success());
    home
}

/// Customers from the previous playbook, which had a tag that the active one does not declare.
fn two_old_customers(client: &Client) {
    for (customer, age) in [("old", 70), ("erased", 20)] {
        client.grant(customer);
        client.tag(customer, &json!({"age": age, "hobby": "chess"})).ok();
        send_event(client, customer, "test.step", "before", &json!({"n": 1}), None);
        decide(client, customer, "app");
    }
    client.send("DELETE", "/v1/customers/erased", &[], b"").ok();
}

fn tags_of_every_type(client: &Client, now: Timestamp) {
    client.grant("tags");
    let enrichment = json!([{"purpose": "enrichment", "channel": "any", "state": "granted"}]);
    client.json("PUT", "/v1/customers/tags/consents", &enrichment).ok();
    client.tag(
        "tags",
        &json!({
            "age": 41, "score": 2.25, "fee": 19.9, "vip": true, "contract": "prepaid", "city": "Ulm",
            "customer_since": "2019-05-01T08:00:00Z", "income": 3000, "zone": "Europe/Berlin", "bill_day": 7,
            "language": "en", "stage": "new"
        }),
    );
    let older =
        json!({"source": "older", "as_of": now.plus_ms(-DAY_MS).to_string(), "set": {"city": "Bonn"}});
    assert_eq!(client.json("PATCH", "/v1/customers/tags/tags", &older).ok()["kept"], 1);
    let decision = decide(client, "tags", "app");
    assert!(decision["items"].as_array().is_some_and(|items| items.len() > 1), "{decision}");
}

/// Over two billing months, one of them late.
fn derived_tags(client: &Client, now: Timestamp) {
    client.grant("events");
    client.tag("events", &json!({"age": 33, "mb_left": 9000.0, "bill_day": 3})).ok();
    for (days, mb, cell) in [(30, 700.5, "a"), (20, 1200.0, "b"), (1, 2900.0, "a"), (9, 800.25, "c")] {
        let at = now.plus_ms(-days * DAY_MS);
        send_event(
            client,
            "events",
            "test.usage",
            &format!("u{days}"),
            &json!({"mb": mb, "cell": cell}),
            Some(at),
        );
    }
    let at = |minutes: i64| Some(now.plus_ms(-minutes * MINUTE_MS));
    send_event(client, "events", "test.drop", "d1", &json!({"cell": "a"}), at(50));
    send_event(client, "events", "test.fault", "f1", &json!({"cell": "a"}), at(40));
    send_event(client, "events", "test.bought", "b1", &json!({"offer": "data-s"}), at(30));
    let location =
        json!([{"purpose": "location", "channel": "any", "state": "granted", "at": "2026-01-01T00:00:00Z"}]);
    client.json("PUT", "/v1/customers/events/consents", &location).ok();
    for minutes in [20, 15, 10] {
        let seen = json!({"lat": 52.5, "lon": 13.4});
        send_event(client, "events", "test.seen", &format!("s{minutes}"), &seen, at(minutes));
    }
    assert_eq!(client.value("events", "in_shop"), "shop");
    decide(client, "events", "app");
}

fn consent_history(client: &Client) {
    for (state, month) in [("denied", 2), ("granted", 3), ("withdrawn", 4), ("granted", 5)] {
        let note = json!([{
            "purpose": "marketing", "channel": "sms", "state": state, "basis": "consent", "source": "shop",
            "text_version": format!("v{month}"), "at": format!("2026-0{month}-01T09:00:00Z"), "expires_at": "2098-01-01T00:00:00Z"
        }]);
        client.json("PUT", "/v1/customers/consents/consents", &note).ok();
    }
    decide(client, "consents", "app");
}

/// Accepted, refused, clicked and an agent's word; asked once more after each.
fn responses_of_every_kind(client: &Client) {
    client.grant("answers");
    client.tag("answers", &json!({"age": 52, "score": 3.0})).ok();
    for (response, by) in
        [("clicked", "customer"), ("rejected", "customer"), ("rejected", "agent"), ("accepted", "customer")]
    {
        let decision = decide(client, "answers", "app");
        let response_body = json!({
            "decision_id": decision["decision_id"], "offer": decision["items"][0]["offer"], "response": response,
            "by": by, "response_id": format!("{response} {by}"), "reason": "said so"
        });
        assert_eq!(client.respond("answers", &response_body).ok()["applied"], true, "{response_body}");
    }
}

/// Two plans issued and one cancelled. Billing is unreachable, so its events stay queued.
fn plans(client: &Client) {
    for (customer, score) in [("plan", 2.3), ("plan-cancelled", 7.0)] {
        client.grant(customer);
        client.tag(customer, &json!({"age": 30, "score": score})).ok();
        let decision = decide(client, customer, "shop");
        let yes = json!({"decision_id": decision["decision_id"], "offer": "own", "response": "accepted", "response_id": "yes"});
        let accepted = client.respond(customer, &yes).ok();
        assert_eq!(accepted["plan"]["issued"], true, "{accepted}");
        if customer == "plan-cancelled" {
            let instance = accepted["plan"]["instance"].as_str().expect("a name");
            client.send("DELETE", &format!("/v1/customers/{customer}/plans/{instance}"), &[], b"").ok();
        }
    }
}

fn manual_overrides(client: &Client, now: Timestamp) {
    client.grant("by-hand");
    client.tag("by-hand", &json!({"age": 44})).ok();
    for (offer, action) in [("data-s", "pin"), ("data-xl", "block")] {
        let wanted = json!({
            "offer": offer, "action": action, "reason": "asked for it", "by": "desk-7",
            "expires_at": now.plus_ms(BY_HAND_MS).to_string()
        });
        client.json("PUT", "/v1/customers/by-hand/overrides", &wanted).ok();
    }
    assert_eq!(decide(client, "by-hand", "app")["pinned"]["by"], "desk-7");
}

/// One of a total's units, one that was seen, and one that another tool made.
fn contacts(client: &Client, now: Timestamp) {
    client.grant("contacts");
    client.tag("contacts", &json!({"age": 28, "vip": true})).ok();
    for outcome in [Some("seen"), None] {
        let decision = decide_outbound(client, "contacts", "sms", false);
        let contact = &decision["items"][0]["contact_id"];
        assert!(contact.is_string(), "{decision}");
        if let Some(outcome) = outcome {
            client.respond("contacts", &json!({"contact_id": contact, "response": outcome})).ok();
        }
    }
    let external = json!({
        "source": "mailer", "id": "x1", "campaign": "spring", "channel": "email",
        "at": now.plus_ms(-2 * DAY_MS).to_string(), "line": "mobile"
    });
    assert_eq!(client.json("POST", "/v1/customers/contacts/contacts", &external).ok()["applied"], true);
}

/// Three who stand for years, at a step each, and one whose timer is due a minute later.
fn journeys(client: &Client) {
    for (customer, age) in [("waits-for-a-day", 20), ("waits-for-an-event", 40), ("stands-at-an-offer", 60)] {
        client.tag(customer, &json!({"age": age})).ok();
        send_event(client, customer, "test.begin", "begin", &json!({}), None);
        assert_eq!(client.view(customer)["journeys"][0]["journey"], "patience", "{customer}");
    }
    send_event(client, "timer", "test.leaves", "leaves", &json!({}), None);
    assert_eq!(client.view("timer")["journeys"][0]["step"], "rest");
}

/// A merge, one that was undone, and an alias.
fn merged_customers(client: &Client, now: Timestamp) {
    for (customer, age) in [("one", 31), ("one-too", 32), ("apart", 33), ("apart-too", 34)] {
        client.grant(customer);
        client.tag(customer, &json!({"age": age})).ok();
        let usage = json!({"mb": 100.0 * f64::from(age), "cell": customer});
        send_event(client, customer, "test.usage", "u1", &usage, Some(now.plus_ms(-DAY_MS)));
        decide(client, customer, "app");
    }
    client.json("PUT", "/v1/customers/one/aliases/line:1", &json!({"line": "mobile"})).ok();
    client.json("POST", "/v1/customers/one/merge", &json!({"from": "one-too", "merge_id": "m1"})).ok();
    client.json("POST", "/v1/customers/apart/merge", &json!({"from": "apart-too", "merge_id": "m2"})).ok();
    client.json("POST", "/v1/customers/apart/unmerge", &json!({"merge_id": "m2"})).ok();
    send_event(client, "line:1", "test.step", "by-alias", &json!({"n": 1}), None);
}

/// So many that both arms and the control group have somebody in them.
fn arms_and_a_control_group(client: &Client) {
    let mut seen = String::new();
    for number in 0..4 {
        let customer = format!("dealt{number}");
        client.grant(&customer);
        client.tag(&customer, &json!({"age": 25 + number})).ok();
        let id = decide(client, &customer, "app")["decision_id"].as_str().expect("an id").to_owned();
        let explained = client.get(&format!("/v1/customers/{customer}/decisions/{id}")).ok();
        seen.push_str(&explained.to_string());
    }
    for word in ["as-is", "partners-first", "holdout"] {
        assert!(seen.contains(word), "nobody is in {word}");
    }
}

/// One waits to be sent, one was given up, one is decided again when quiet hours end, and one was written back to.
fn messages(client: &Client) {
    for customer in ["waits-to-be-sent", "not-sent", "deferred", "wrote-back"] {
        client.grant(customer);
        client.tag(customer, &json!({"age": 36})).ok();
    }
    decide_outbound(client, "not-sent", "letter", true);
    decide_outbound(client, "deferred", "email", true);
    let waits = decide_outbound(client, "waits-to-be-sent", "sms", true);
    assert!(waits["items"][0]["contact_id"].is_string(), "{waits}");
    let sent = decide_outbound(client, "wrote-back", "sms", false);
    client
        .respond("wrote-back", &json!({"contact_id": sent["items"][0]["contact_id"], "response": "sent"}))
        .ok();
    let reply = json!({"reply_id": "t1", "channel": "sms", "text": "Stop!"});
    client.json("POST", "/v1/customers/wrote-back/replies", &reply).ok();
    until("a message to be given up", || {
        client.view("not-sent")["outbox"]["unsent"].as_array().filter(|unsent| !unsent.is_empty()).map(drop)
    });
    assert_ne!(client.view("deferred")["outbox"]["deferred"], json!([]));
}

/// An event, which had to be accepted.
fn send_event(client: &Client, customer: &str, kind: &str, id: &str, data: &Json, at: Option<Timestamp>) {
    let mut event = json!({
        "specversion": "1.0", "id": id, "source": "/story", "type": kind, "subject": customer, "data": data
    });
    if let Some(at) = at {
        event["time"] = json!(at.to_string());
    }
    assert_eq!(client.send_event(&event).accepted, 1, "{event}");
}

fn decide(client: &Client, customer: &str, channel: &str) -> Json {
    client.decide(customer, &json!({"channel": channel, "context": {"page": "home"}})).ok()
}

fn decide_outbound(client: &Client, customer: &str, channel: &str, deliver: bool) -> Json {
    let decision_request = json!({
        "channel": channel, "direction": "outbound", "purpose": "marketing", "deliver": deliver,
        "request_id": format!("{channel} {deliver}")
    });
    client.decide(customer, &decision_request).ok()
}
