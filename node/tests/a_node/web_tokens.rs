//! What somebody can do with the key from a page's source, and what not.

use crate::segment::{ADMIN, IngestNode, with_consent};
use aws_lc_rs::hmac;
use node::ROUTES;
use serde_json::{Value as Json, json};
use tests::harness::wait_until;

/// A `web` token and its site's secret.
struct Page {
    key: String,
    secret: String,
}

impl Page {
    fn from_token(created: &Json) -> Page {
        let text = |field: &str| created[field].as_str().unwrap().to_owned();
        Page { key: text("token"), secret: text("site_secret") }
    }

    fn proof(&self, user: &str) -> String {
        hex::encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes()), user.as_bytes()))
    }

    /// A call of a user who is signed in.
    fn signed(&self, user: &str, mut call: Json) -> Json {
        call["userId"] = json!(user);
        call["context"]["userHash"] = json!(self.proof(user));
        call
    }
}

#[test]
fn web_token_sends_only_data_that_the_playbook_allows() {
    let site = IngestNode::start();
    let made = site.token("web");
    let page = Page::from_token(&made);
    assert_eq!(site.client.get(&format!("/segment/v1/projects/{}/settings", page.key)).status, 200);
    site.consent("ann", "marketing", "granted");
    let viewed = json!({"type": "track", "anonymousId": "browser", "event": "Shop Viewed"});
    let identify =
        json!({"type": "identify", "anonymousId": "browser", "traits": {"newsletterTopic": "sport"}});
    for call in [viewed.clone(), page.signed("ann", identify), page.signed("ann", viewed.clone())] {
        assert_eq!(site.send_as(&page.key, &json!([call])), [""; 0]);
    }
    assert_eq!(
        (site.value("ann", "views"), site.value("ann", "newsletter_topic")),
        (json!(2), json!("sport"))
    );
    assert!(site.gets_marketing("ann", "sms"));
    let withdrawal = page.signed("ann", with_consent(viewed.clone(), &json!({"Marketing": false})));
    assert_eq!(site.send_as(&page.key, &json!([withdrawal])), [""; 0]);
    assert!(!site.gets_marketing("ann", "sms"));

    let rotate = format!("/v1/access/tokens/{}/rotate", made["id"].as_str().unwrap());
    let next = Page::from_token(&site.admin("POST", &rotate, &Json::Null));
    assert_eq!(site.send_as(&next.key, &json!([page.signed("ann", viewed.clone())])), ["proof_needed"]);
    assert_eq!(site.send_as(&next.key, &json!([next.signed("ann", viewed)])), [""; 0]);
    assert!(!site.admin("GET", "/v1/access/tokens", &Json::Null).to_string().contains(&page.secret));
    assert!(site.token("ingest")["site_secret"].is_null());
    site.stop();
}

#[test]
fn a_web_token_reaches_the_segment_routes_only() {
    let site = IngestNode::start();
    let page = Page::from_token(&site.token("web"));
    // Among them: consents, tags, merges, contacts that use up caps, and the playbook.
    let is_open = |path: &str| path.starts_with("/segment/") || ["/healthz", "/readyz"].contains(&path);
    for route in ROUTES.iter().filter(|route| !is_open(route.path)) {
        let parts = route.path.split('/').map(|part| if part.starts_with('{') { "ann" } else { part });
        let reply = site.call_with_token(
            &page.key,
            route.method.as_str(),
            &parts.collect::<Vec<_>>().join("/"),
            &Json::Null,
        );
        assert_eq!(reply.status, 403, "{}", route.path);
    }
    assert_eq!(
        site.call_with_token(&page.key, "GET", "/%63onsole/operations/events", &Json::Null).status,
        303
    );
    let cookie = format!("rapport_session={}", page.key);
    for path in ["/console/operations/events", "/console/settings/versions"] {
        assert_eq!(site.client.send("GET", path, &[("cookie", &cookie)], b"").status, 303, "{path}");
        assert_eq!(site.call_with_token(&page.key, "GET", path, &Json::Null).status, 303, "{path}");
    }
    site.stop();
}

#[test]
fn a_web_token_changes_no_known_customer_without_a_proof() {
    let site = IngestNode::start();
    let page = Page::from_token(&site.token("web"));
    site.set_tags("ann", &json!({"first_name": "Ann"}));
    site.consent("ann", "marketing", "granted");
    site.send(&json!([{"type": "identify", "userId": "ann", "anonymousId": "anns-browser"}]));
    let revision = || {
        site.call_with_token(ADMIN, "GET", "/v1/customers/ann", &Json::Null).headers["x-rapport-revision"]
            .clone()
    };
    let before = revision();
    let write = |id: Json| {
        let mut call =
            json!({"type": "track", "event": "Shop Viewed", "context": {"traits": {"first_name": "Mal"}}});
        call.as_object_mut().unwrap().extend(id.as_object().unwrap().clone());
        with_consent(call, &json!({"Marketing": false}))
    };
    for proof in
        [Json::Null, json!(""), json!("zz"), json!(page.proof("mal")), json!(page.proof("ann")[..32])]
    {
        let mut call = write(json!({"userId": "ann"}));
        call["context"]["userHash"] = proof;
        assert_eq!(site.send_as(&page.key, &json!([call])), ["proof_needed"]);
    }
    let unsigned = json!([
        {"type": "alias", "userId": "mine", "previousId": "ann"},
        {"type": "identify", "userId": "mine", "anonymousId": "ann"},
        write(json!({"anonymousId": "not-yet@a-customer.example"})),
    ]);
    assert_eq!(site.send_as(&page.key, &unsigned), ["proof_needed"; 3]);
    for id in ["ann", "anns-browser"] {
        let calls = json!([
            write(json!({"anonymousId": id})),
            page.signed("mal", json!({"type": "identify", "anonymousId": id})),
            page.signed("mal", json!({"type": "alias", "previousId": id})),
        ]);
        assert_eq!(site.send_as(&page.key, &calls), [""; 0], "the answer does not say who is a customer");
        assert_eq!(site.view(id)["customer"], "ann");
    }
    assert_eq!(revision(), before);
    assert_eq!((site.refused("proof_needed"), site.refused("alias_is_customer")), (10, 2));
    site.stop();
}

#[test]
fn a_proof_opens_no_other_tag_or_event_and_restores_no_consent() {
    let site = IngestNode::start();
    let page = Page::from_token(&site.token("web"));
    site.set_tags("ann", &json!({"plan": "prepaid", "income": 100}));
    site.consent("ann", "marketing", "withdrawn");
    let updated = json!({"type": "track", "anonymousId": "browser", "event": "Segment Consent Preference Updated",
                         "timestamp": "2999-01-01T00:00:00Z"});
    let granting = with_consent(updated, &json!({"Marketing": true}));
    let calls = json!([
        granting,
        page.signed("ann", json!({"type": "identify", "anonymousId": "browser", "traits": {"plan": "postpaid", "income": null}})),
        page.signed("ann", json!({"type": "group", "groupId": "g", "context": {"traits": {"income": 1}}})),
        page.signed("ann", json!({"type": "track", "event": "Order Completed", "properties": {"order_total": 5}})),
        page.signed("ann", granting),
    ]);
    assert_eq!(
        site.send_as(&page.key, &calls),
        [""; 0],
        "the answer does not say what the playbook declares"
    );
    let values = ["plan", "income", "group_id", "spent"].map(|tag| site.value("ann", tag));
    assert_eq!(values, [json!("prepaid"), json!(100), Json::Null, Json::Null]);
    assert!(!site.gets_marketing("ann", "sms"));
    assert_eq!(site.refused("not_open_to_web"), 3);
    site.stop();
}

#[test]
fn a_url_in_a_tag_never_becomes_a_link_of_ours() {
    let site = IngestNode::start();
    let page = Page::from_token(&site.token("web"));
    let cases = [
        ("https://evil.example/win", "sport", "Hi https://evil.example/win LINK or LINK"),
        (
            "https://shop.example/other",
            "x https://evil.example",
            "Hi https://shop.example/other LINK or https://shop.example/t/x%20https%3A%2F%2Fevil.example",
        ),
        (
            "Ann",
            "?to=https://evil.example",
            "Hi Ann LINK or https://shop.example/t/%3Fto%3Dhttps%3A%2F%2Fevil.example",
        ),
    ];
    for (place, (name, topic, expected)) in cases.into_iter().enumerate() {
        let user = format!("user-{place}");
        site.consent(&user, "marketing", "granted");
        site.consent(&user, "profiling", "granted");
        let identify = json!({"type": "identify", "traits": {"first_name": name, "newsletter_topic": topic}});
        site.send_as(&page.key, &json!([page.signed(&user, identify)]));
        let request = json!({"channel": "sms", "direction": "outbound", "deliver": true});
        site.admin("POST", &format!("/v1/customers/{user}/decisions"), &request);
        let sent = || std::fs::read_to_string(site.dir.path().join("data/sms.ndjson")).unwrap_or_default();
        wait_until("the message", || sent().matches('\n').count() > place);
        let message: Json = serde_json::from_str(sent().lines().nth(place).unwrap()).unwrap();
        let words = message["content"]["text"].as_str().unwrap().split(' ');
        let words = words.map(|word| if word.starts_with("https://go.example/l/") { "LINK" } else { word });
        assert_eq!(words.collect::<Vec<_>>().join(" "), expected);
    }
    site.stop();
}

#[test]
fn an_ingest_token_in_a_browser_keeps_its_rights_and_is_flagged_until_revoked() {
    let site = IngestNode::start();
    let exposed = site.token("ingest");
    let web = site.token("web");
    let send = |token: &Json, headers: &[(&str, &str)]| {
        let path = format!("/segment/{}/v1/i", token["token"].as_str().unwrap());
        let call = json!({"anonymousId": "browser", "traits": {"city": "Ulm"}}).to_string();
        assert_eq!(site.client.send("POST", &path, headers, call.as_bytes()).status, 200);
    };
    let is_flagged = || {
        let console = site.call_with_token(ADMIN, "GET", "/console/operations", &Json::Null).body;
        let cluster = site.admin("GET", "/v1/cluster", &Json::Null).to_string();
        let named = format!("({}) was used from a browser", exposed["id"].as_str().unwrap());
        assert!(!cluster.contains(web["id"].as_str().unwrap()));
        assert_eq!(String::from_utf8_lossy(&console).contains(&named), cluster.contains(&named));
        cluster.contains(&named)
    };
    send(&web, &[("origin", "https://shop.example")]);
    send(&exposed, &[("sec-fetch-mode", "cors")]);
    assert!(!is_flagged(), "Node.js sends this header too");
    send(&exposed, &[("origin", "https://shop.example")]);
    assert!(is_flagged());
    assert_eq!(site.value("browser", "city"), "Ulm");
    site.admin("DELETE", &format!("/v1/access/tokens/{}", exposed["id"].as_str().unwrap()), &Json::Null);
    assert!(!is_flagged());
    site.stop();
}

#[test]
fn a_channel_token_sends_only_the_events_that_it_lists() {
    let site = IngestNode::start();
    let made = site.admin(
        "POST",
        "/v1/access/tokens",
        &json!({"name": "app", "role": "channel", "events": ["shop.viewed"]}),
    );
    let app = made["token"].as_str().unwrap();
    let plain = site.token("channel");
    let event = |id: &str, kind: &str| json!({"specversion": "1.0", "id": id, "source": "app", "type": kind, "subject": "ann"});
    assert_eq!(
        site.call_with_token(
            plain["token"].as_str().unwrap(),
            "POST",
            "/v1/events",
            &event("1", "shop.viewed")
        )
        .status,
        403
    );
    assert_eq!(
        site.call_with_token(app, "POST", "/v1/events", &event("1", "shop.viewed")).json()["accepted"],
        1
    );
    assert_eq!(
        site.call_with_token(app, "POST", "/v1/events", &event("2", "other")).json()["rejected"][0]["code"],
        "forbidden"
    );
    let bearer = format!("Bearer {app}");
    let send = |path: &str, kind: &str, body: Json| {
        site.client.send(
            "POST",
            path,
            &[("authorization", &bearer), ("content-type", kind)],
            body.to_string().as_bytes(),
        )
    };
    let batch = json!([event("3", "shop.viewed"), event("4", "other")]);
    let answer = send("/v1/events", "application/cloudevents-batch+json", batch).json();
    assert_eq!((&answer["accepted"], &answer["rejected"][0]["code"]), (&json!(1), &json!("forbidden")));
    assert_eq!(send("/v1/cloudevents", "application/cloudevents+json", event("5", "other")).status, 403);
    assert_eq!(site.call_with_token(app, "PATCH", "/v1/customers/ann/tags", &json!({"set": {}})).status, 403);
    assert_eq!(site.value("ann", "views"), 2);

    let decide = |key: &str| {
        let headers =
            [("authorization", &*bearer), ("content-type", "application/json"), ("idempotency-key", key)];
        let body = json!({"channel": "app", "direction": "inbound"}).to_string();
        let answer =
            site.client.send("POST", "/v1/customers/ann/decisions", &headers, body.as_bytes()).json();
        answer["decision_id"].as_str().unwrap_or_else(|| panic!("{answer}")).to_owned()
    };
    assert_eq!(decide("\"first\""), decide("first"));
    assert_ne!(decide("first"), decide("second"));
    site.stop();
}
