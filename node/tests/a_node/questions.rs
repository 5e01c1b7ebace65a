//! A step's `answers` in the console's editor and diagram, and in a dry run.

use super::client::RawClient;
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = "
tags: [{id: age, type: int}]
offers: [{id: plain, value: {clv: 1}}]
events: [{type: closed}]
channels: {sms: {kind: file, path: sms.ndjson}}
journeys:
  - id: survey
    purpose: service
    entry: {on: closed}
    steps:
      - {id: ask, message: {channel: sms, purpose: service, content: {text: How did we do?}}, then: good}
      - {id: good, goal: good, then: end}
      - {id: bad, goal: bad, then: end}
";
const EDITOR: &str = "/console/journeys/id/survey/edit";

/// Submits the panel of the first step, and returns the journey that the next page carries.
fn submit(client: &RawClient, journey: &Json, fields: &str) -> Json {
    let encoded = Vec::from_iter(journey.to_string().bytes().map(|byte| format!("%{byte:02X}"))).concat();
    let form = format!("form=f&once=1&panel=step:0&journey={encoded}&{fields}");
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];
    let redirect = client.send("POST", EDITOR, &headers, form.as_bytes());
    let page = String::from_utf8(client.send("GET", &redirect.headers["location"], &headers[1..], b"").body)
        .unwrap();

    let (_, rest) = page.split_once(r#"name="journey" value=""#).expect(&page);
    let (value, _) = rest.split_once('"').unwrap();
    serde_json::from_str(&value.replace("&quot;", "\"")).unwrap()
}

#[test]
fn answers_are_edited_drawn_and_followed_in_a_dry_run() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = super::start_with(dir.path(), PLAYBOOK);
    let plain = client.get("/v1/playbooks/active/items/journeys/survey").json()["item"].take();

    let one_answer = submit(&client, &plain, "do=add-answer");
    assert_eq!(submit(&client, &one_answer, "do=remove-answer:0"), plain);

    let fields = "steps.0.answers.0.range.0=7&steps.0.answers.0.range.1=10&do=add-answer";
    let two_answers = submit(&client, &one_answer, fields);
    let fields = "steps.0.answers.1.words=bad,+poor&steps.0.answers.1.then=bad&do=apply";
    let journey = submit(&client, &two_answers, fields);
    assert_eq!(
        journey["steps"][0]["answers"],
        json!([{"range": [7, 10], "then": "good"}, {"words": ["bad", "poor"], "then": "bad"}])
    );

    let edit = json!({"section": "journeys", "id": "survey", "action": "replace", "item": journey});
    let published = client.json("POST", "/v1/playbooks/edits", &json!({"edits": [edit], "activate": true}));
    assert!(published.status < 300, "{}", published.json());
    for path in [EDITOR, "/console/journeys/id/survey"] {
        let page = String::from_utf8(client.get(path).body).unwrap();
        for label in ["Reply 7 to 10", "Reply BAD, POOR", "No answer for 3 days"] {
            assert!(page.contains(label), "{path} lacks {label}");
        }
    }

    for (arrives, data, expected) in [
        (false, json!({}), json!(["ask"])),
        (true, json!({}), json!(["ask", "good"])),
        (true, json!({"text": "Poor!"}), json!(["ask", "bad"])),
        (true, json!({"text": "3"}), json!(["ask"])),
    ] {
        let request = json!({"journey": "survey", "events_arrive": arrives, "data": data});
        let preview = client.json("POST", "/v1/journey-previews", &request).json();
        let steps =
            Json::from_iter(preview["steps"].as_array().unwrap().iter().map(|step| step["step"].clone()));
        assert_eq!((steps, &preview["end"]), (expected, &json!("end")), "{request}");
    }
    node.stop().unwrap();
}

#[test]
fn the_test_customer_of_a_dry_run_has_an_address() {
    for source in ["t.phone", "{alias: phone}", "{alias: email}"] {
        let dir = tempfile::tempdir().unwrap();
        let (_, journeys) = PLAYBOOK.split_once("journeys:").unwrap();
        let playbook = format!(
            "tags: [{{id: phone, type: string}}]
events: [{{type: closed}}]
offers: [{{id: pack, value: {{clv: 1}}}}]
aliases: [{{kind: phone, country: DE}}, {{kind: email}}]
channels: {{sms: {{kind: file, path: sent.ndjson, to: {source}}}}}
journeys:{}",
            journeys.replace("      - {id: bad, goal: bad, then: end}\n", "")
        );
        let (node, client) = super::start_with(dir.path(), &playbook);

        let preview = client.json("POST", "/v1/journey-previews", &json!({"journey": "survey"})).json();
        assert_eq!(preview["steps"][0]["content"]["text"], "How did we do?", "{source}: {preview}");
        node.stop().unwrap();
    }
}
