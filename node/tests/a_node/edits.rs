//! Changing single items of the playbook, and what becomes of such a change until it is published.

use super::access::{ADMIN, call_with_token, code, start_with_auth, token};
use super::{Json, RawClient, json, start_with};

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int, text: Age}]
events: [{type: joined}]
languages: {words: {de: {decimal: ",", thousands: "."}}}
offers:
  # Our best seller.
  - id: data-m
    price: 19.9 # since May
    value: {clv: "140"}
    channels: [sms]
    content: {sms: {text: "Data M for 19.90."}}
  - {id: data-s, title: Data S, value: {clv: "90"}}
journeys: [{id: welcome, entry: {on: joined}, steps: [{id: rest, wait: {for: 9d}, then: end}]}]
channels: {sms: {kind: file, path: sms.ndjson, cost: 0.04}}
"#;

fn read(client: &RawClient, path: &str) -> Json {
    call_with_token(client, ADMIN, "GET", &format!("/v1/playbooks/active/items/{path}"), &Json::Null).json()
}

/// The edit that sets one key of an item, as a page makes it.
fn setting(client: &RawClient, path: &str, key: &str, value: Json) -> Json {
    let mut found = read(client, path);
    let (section, id) = path.split_once('/').unwrap();
    found["item"][key] = value;
    let edit = json!({"section": section, "id": id, "action": "replace", "item": found["item"]});
    json!({"edits": [edit], "began_from": found["playbook"], "summary": format!("Change {id}")})
}

fn publishing(mut edit: Json) -> Json {
    edit["activate"] = true.into();
    edit
}

#[test]
fn edits_keep_comments_and_concurrent_changes_of_other_items() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let post = |path: &str, body: &Json| {
        call_with_token(&client, ADMIN, "POST", &format!("/v1/playbooks/{path}"), body)
    };
    let cheaper = publishing(setting(&client, "offers/data-m", "price", json!(1.99)));
    let dearer = publishing(setting(&client, "offers/data-m", "price", json!(21)));
    let renamed = publishing(setting(&client, "offers/data-s", "title", json!("Small")));

    let checked = post("edits/check", &cheaper).json();
    assert_eq!(checked["items"][0]["is_large_price_change"], true, "{checked}");
    assert_eq!(checked["items"][0]["old_price_in"], json!(["content.sms.text"]));
    assert!(checked["patch"].as_str().unwrap().contains("\n+    price: 1.99 # since May\n"), "{checked}");
    assert_eq!(read(&client, "offers/data-m")["item"]["price"], 19.9);

    assert_eq!(post("edits", &renamed).json()["playbook"]["active"], true);
    let published = post("edits", &cheaper).json();
    assert_eq!(read(&client, "offers/data-s")["item"]["title"], "Small", "{published}");
    let repeated = post("edits", &cheaper).json();
    assert_eq!((&repeated["playbook"]["id"], &repeated["items"]), (&published["playbook"]["id"], &json!([])));
    assert_eq!(code(&post("edits", &dearer)), "newer_playbook");

    let create = |section: &str, id: &str, item: Json| {
        let edit = json!({"section": section, "id": id, "action": "create", "item": item});
        post("edits", &json!({"edits": [edit], "activate": true}))
    };
    assert_eq!(code(&create("offers", "data-s", json!({"title": "Other"}))), "item_exists");
    let refused = create("offers", "new", json!({"content": {"sms": {"text": "For {{ price }}"}}})).json();
    let errors =
        refused["mistakes"].as_array().unwrap().iter().filter(|diagnostic| diagnostic["severity"] == "error");
    assert_eq!(
        errors.map(|diagnostic| diagnostic["path"].clone()).collect::<Json>(),
        json!(["offers.new.content.sms.text"])
    );
    assert_eq!(create("audiences", "young", json!({"match": "t.age < 30"})).status, 200);
    assert_eq!(read(&client, "audiences/young")["file"], "audiences.yaml");
    let removal =
        json!({"edits": [{"section": "audiences", "id": "young", "action": "remove"}], "activate": true});
    assert_eq!(post("edits", &removal).status, 200);
    assert_eq!(read(&client, "audiences/young")["code"], "not_found");
    node.stop().unwrap();
}

#[test]
fn an_edit_waits_for_approval_and_loses_it_by_a_rejection() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), &format!("{PLAYBOOK}approvals: 1\n"), |_| {});
    let [mia, pat] = [("mia", "marketer"), ("pat", "publisher")]
        .map(|(name, role)| token(&client, &json!({"name": name, "role": role})).1);
    let post = |who: &str, path: &str, body: &Json| {
        call_with_token(&client, who, "POST", &format!("/v1/playbooks/{path}"), body)
    };
    let edit = setting(&client, "offers/data-s", "title", json!("Small"));
    assert_eq!(code(&post(&mia, "edits", &publishing(edit.clone()))), "forbidden");
    assert_eq!(post(&mia, "edits/check", &edit).json()["playbook"]["approvals_missing"], 1);
    let id = post(&mia, "edits", &edit).json()["playbook"]["id"].as_str().unwrap().to_owned();
    let act = |action: &str, body: Json| post(&pat, &format!("{id}/{action}"), &body);
    act("approve", Json::Null);
    let listed = act("reject", json!({"reason": "Too short"})).json();
    let entry = listed["playbooks"].as_array().unwrap().iter().find(|playbook| playbook["id"] == id).unwrap();
    assert_eq!(entry["rejection"], json!({"who": "pat", "reason": "Too short"}));
    assert_eq!((&entry["summary"], &entry["handed_in_by"]), (&json!("Change data-s"), &json!("mia")));
    assert_eq!(code(&act("activate", Json::Null)), "not_approved");
    act("approve", Json::Null);
    assert_eq!(act("activate", Json::Null).status, 200);
    assert_eq!(read(&client, "offers/data-s")["item"]["title"], "Small");

    let preview = |body: Json| call_with_token(&client, &mia, "POST", "/v1/message-previews", &body).status;
    assert_eq!(preview(json!({"offer": "data-m", "edits": edit["edits"]})), 200);
    assert_eq!(preview(json!({"offer": "data-m", "customer": "ann"})), 403);
    let dry_run = |body: Json| call_with_token(&client, &mia, "POST", "/v1/journey-previews", &body);
    assert_eq!(code(&dry_run(json!({"journey": "none"}))), "unknown_journey");
    assert_eq!(code(&dry_run(json!({"journey": "none", "customer": "ann"}))), "forbidden");
    node.stop().unwrap();
}

#[test]
fn a_publisher_rejects_or_approves_a_change_on_its_page() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), &format!("{PLAYBOOK}approvals: 1\n"), |_| {});
    let [ann, pat] = ["ann", "pat"].map(|name| token(&client, &json!({"name": name, "role": "publisher"})).1);
    let edit = setting(&client, "offers/data-s", "title", json!("<Small>"));
    let submit = || {
        call_with_token(&client, &ann, "POST", "/v1/playbooks/edits", &edit).json()["playbook"]["id"].take()
    };
    let path = format!("/console/approvals/id/{}", submit().as_str().unwrap());
    let page = |who: &str, path: &str| {
        String::from_utf8(call_with_token(&client, who, "GET", path, &Json::Null).body).unwrap()
    };
    let press = |fields: &str| {
        let bearer = format!("Bearer {pat}");
        let kind = ("content-type", "application/x-www-form-urlencoded");
        let headers = [kind, ("authorization", &*bearer), ("cookie", "rapport_form=f")];
        let sent = client.send("POST", &path, &headers, format!("form=f&{fields}").as_bytes());
        client.send("GET", &sent.headers["location"], &headers[1..], b"").status
    };
    assert!(page(&ann, &path).contains("Somebody else has to approve it"));
    let shown = page(&pat, &path);
    assert!(shown.contains("Approve and publish") && shown.contains("&lt;Small&gt;"), "{shown}");
    assert_eq!([press("do=reject&reason="), press("do=reject&reason=Too+short")], [422, 200]);
    let listed = page(&ann, "/console/drafts");
    assert!(listed.contains("Nothing is waiting") && listed.contains("Too short"), "{listed}");
    submit();
    assert_eq!(press("do=approve-publish"), 200);
    assert_eq!(read(&client, "offers/data-s")["item"]["title"], "<Small>");
    node.stop().unwrap();
}

#[test]
fn an_unpublished_offer_is_previewed_in_each_language_and_sent_as_a_test() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    let long = format!("{} {{{{ price }}}}", "x".repeat(160));
    let item = json!({
        "price": 1_234.5, "value": {"clv": 1}, "channels": ["sms"],
        "content": {"sms": {"text": "At {{ t.age }} for {{ price }}"}},
        "variants": [{"language": "de", "content": {"sms": {"text": long}}}],
    });
    let edits = json!([{"section": "offers", "id": "new", "action": "create", "item": item}]);
    let answer = client.json("POST", "/v1/message-previews", &json!({"offer": "new", "edits": edits})).json();
    let own = &answer["messages"][0];
    let german = &answer["messages"][1];
    assert_eq!(own["content"]["text"], "At [Age] for 1,234.50", "{answer}");
    assert_eq!((&own["missing"], &own["parts"]), (&json!(["t.age"]), &json!(1)));
    assert_eq!(
        (&german["characters"], &german["parts"], &german["cost"]),
        (&json!(169), &json!(2), &json!(0.08))
    );

    let test = json!({"offer": "new", "to": "+49 170 1", "language": "de", "edits": edits});
    assert_eq!(client.json("POST", "/v1/customers/ann/test-messages", &test).json()["result"], "sent");
    assert!(std::fs::read_to_string(dir.path().join("data/sms.ndjson")).unwrap().contains("x 1.234,50"));
    assert_eq!(client.get("/v1/playbooks/active/items/offers/new").status, 404);
    node.stop().unwrap();
}

#[test]
fn nobody_enters_an_archived_journey_and_those_in_it_stay() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let join = |customer: &str| {
        let event = json!({"specversion": "1.0", "id": customer, "source": "t", "type": "joined", "subject": customer});
        assert_eq!(call_with_token(&client, ADMIN, "POST", "/v1/events", &event).json()["accepted"], 1);
    };
    join("ann");
    let edit = publishing(setting(&client, "journeys/welcome", "archived", json!(true)));
    assert_eq!(call_with_token(&client, ADMIN, "POST", "/v1/playbooks/edits", &edit).status, 200);
    join("bob");
    let found = call_with_token(&client, ADMIN, "GET", "/v1/journeys?journey=welcome", &Json::Null).json();
    let inside = found["standing"].as_array().unwrap().iter().map(|position| position["customer"].clone());
    assert_eq!(inside.collect::<Json>(), json!(["ann"]));
    node.stop().unwrap();
}

#[test]
fn a_publisher_tests_no_new_host_and_the_review_names_it() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let (_, publisher) = token(&client, &json!({"name": "pub", "role": "publisher"}));
    let webhook = json!({"kind": "webhook", "url": "http://127.0.0.1:9/push"});
    let edits = setting(&client, "channels/channels", "push", webhook)["edits"].take();
    let post = |path: &str, body: Json| call_with_token(&client, &publisher, "POST", path, &body);

    assert_eq!(code(&post("/v1/channel-tests", json!({"channel": "push", "edits": edits}))), "forbidden");
    let review = post("/v1/playbooks/edits/check", json!({"edits": edits})).json().to_string();
    assert!(review.contains("new_destination") && review.contains("127.0.0.1:9"), "{review}");
}

#[test]
fn testing_an_unpublished_channel_needs_the_right_to_publish_and_an_allowed_host() {
    let [allowed, other] = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let [here, there] = [&allowed, &other].map(|listener| listener.local_addr().unwrap().to_string());
    let dir = tempfile::tempdir().unwrap();
    let (node, client) =
        start_with_auth(dir.path(), PLAYBOOK, |options| options.allowed_hosts = here.as_str().into());
    let test = |token: &str, channel: Json| {
        let edits = setting(&client, "channels/channels", "push", channel)["edits"].take();
        call_with_token(
            &client,
            token,
            "POST",
            "/v1/channel-tests",
            &json!({"channel": "push", "edits": edits}),
        )
    };
    let webhook = |address: &str| json!({"kind": "webhook", "url": format!("http://{address}/push")});
    let (_, marketer) = token(&client, &json!({"name": "mia", "role": "marketer"}));
    assert_eq!(code(&test(&marketer, webhook(&here))), "forbidden");
    assert!(test(ADMIN, webhook(&there)).json().to_string().contains("allowed_hosts"));
    for listener in [&allowed, &other] {
        listener.set_nonblocking(true).unwrap();
        assert!(listener.accept().is_err(), "a refused test connects to nothing");
    }
    let with_token = json!({"kind": "http", "url": format!("http://{here}/"), "auth": {"kind": "bearer"}});
    for (channel, is_ok, words) in [
        (webhook(&here), true, "connected"),
        (with_token, false, "RAPPORT_CHANNEL_SECRET_PUSH"),
        (json!({"kind": "file", "path": "push.ndjson"}), true, "can be written"),
        (json!({"kind": "file", "path": "missing/push.ndjson"}), false, "No such file"),
    ] {
        let answer = test(ADMIN, channel).json();
        assert!(answer["ok"] == is_ok && answer["detail"].to_string().contains(words), "{answer}");
    }
    assert_eq!(code(&test(ADMIN, json!({"kind": "inbound"}))), "unknown_channel");
    node.stop().unwrap();
}
