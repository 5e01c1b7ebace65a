//! Designed e-mails at a running node: full contents, unsubscribe links, previews, and variants of journey messages.

use super::{BackgroundNode, Json, Path, RawClient, json, start};
use tests::harness::until;

const LINKS_URL: &str = "https://links.example";
const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
languages: {tag: language}
tags: [{id: name, type: string}, {id: language, type: string}]
events: [{type: paid, data: {amount: number, late: bool}}]
channels: {email: {kind: file, path: email.ndjson}}
offers:
  - id: news
    value: {clv: 1}
    content: {email: {layout: builtin, subject: News, blocks: [{heading: "Hello {{ t.name }}"}]}}
journeys:
  - id: thanks
    entry: {on: paid}
    steps:
      - id: say
        then: end
        message:
          channel: email
          purpose: marketing
          content: {text: "Thanks {{ t.name }}"}
          variants: [{language: de, content: {text: Danke}}, {language: fr, content: {text: Merci}}]
experiments:
  - id: wording
    salt: w
    kpi: clicked
    arms:
      - {id: a, share: 0}
      - id: b
        share: 1
        content: {thanks/say: {default: {text: "Cheers{% if data.late %} at last{% endif %}"}}}
        variants:
          - language: de
            content: {thanks/say: {email: {layout: builtin, subject: Danke, text: "{{ event.amount | money }}"}}}
"#;

fn publish(client: &RawClient, text: &str) -> Json {
    post(client, "/v1/playbooks", &json!({"files": [{"name": "all.yaml", "text": text}], "activate": true}))
}

fn post(client: &RawClient, path: &str, body: &Json) -> Json {
    let reply = client.json("POST", path, body);
    assert!(reply.status < 300, "{path}: {:.2000}", reply.json().to_string());
    reply.json()
}

fn start_with_links(dir: &Path) -> (BackgroundNode, RawClient) {
    let (node, client) = start(dir, |options| options.links_url = Some(LINKS_URL.into()));
    publish(&client, PLAYBOOK);
    (node, client)
}

fn add_customer(client: &RawClient, id: &str, tags: &Json, purposes: &[&str]) {
    let path = format!("/v1/customers/{id}");
    assert_eq!(
        client.json("PATCH", &format!("{path}/tags"), &json!({"source": "crm", "set": tags})).status,
        200
    );
    let granted =
        purposes.iter().map(|purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"}));
    assert_eq!(client.json("PUT", &format!("{path}/consents"), &granted.collect()).status, 200);
}

fn sent_to(dir: &Path, customer: &str) -> Json {
    until("the mail is written", || {
        let lines = std::fs::read_to_string(dir.join("data/email.ndjson")).ok()?;
        lines
            .lines()
            .filter_map(|line| serde_json::from_str::<Json>(line).ok())
            .find(|message| message["customer"] == customer)
    })
}

fn withheld_reason(client: &RawClient, subject: &str, customer: &str) -> Json {
    let answer = post(client, "/v1/message-previews", &json!({"offer": subject, "customer": customer}));
    assert!(!answer.to_string().contains(LINKS_URL), "{answer}");
    answer["messages"][0]["not_sent"]["code"].clone()
}

#[test]
fn mail_is_sent_in_full_with_an_unsubscribe_link() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_links(dir.path());
    add_customer(&client, "ann", &json!({"name": "Ann"}), &["marketing", "profiling"]);
    let unsubscribe = |content: &Json| {
        let (_, rest) = content["html"].as_str().unwrap().split_once(LINKS_URL).expect("a link");
        assert_eq!(client.send("POST", rest.split('"').next().unwrap(), &[], b"").status, 200);
    };
    post(&client, "/v1/customers/ann/test-messages", &json!({"offer": "news", "to": "me@example.org"}));
    unsubscribe(&sent_to(dir.path(), "me@example.org")["content"]);
    assert_eq!(
        withheld_reason(&client, "news", "ann"),
        Json::Null,
        "the link of a test is not the customer's"
    );

    let request = json!({"channel": "email", "direction": "outbound", "deliver": true, "request_id": "r"});
    let decided = post(&client, "/v1/customers/ann/decisions", &request)["items"][0]["content"].take();
    let mail = sent_to(dir.path(), "ann");
    let link = mail["unsubscribe_url"].as_str().unwrap();
    assert_eq!(mail["content"]["text"], format!("Hello Ann\n\nUnsubscribe ( {link} )"));
    unsubscribe(&mail["content"]);
    assert_eq!(withheld_reason(&client, "news", "ann"), "consent");

    add_customer(&client, "bob", &json!({"name": "Bob"}), &["marketing", "profiling"]);
    let by_caller =
        post(&client, "/v1/customers/bob/decisions", &json!({"channel": "email", "direction": "outbound"}));
    unsubscribe(&by_caller["items"][0]["content"]);
    assert_eq!(withheld_reason(&client, "news", "bob"), "consent");

    publish(&client, &PLAYBOOK.replace("Hello", "Bye"));
    node.stop().unwrap();
    let (node, client) = start(dir.path(), |_| {});
    assert!(decided["html"].as_str().unwrap().contains("Hello Ann</h1>"));
    assert_eq!(post(&client, "/v1/customers/ann/decisions", &request)["items"][0]["content"], decided);
    for route in ["decisions", "export"] {
        let answer = client.get(&format!("/v1/customers/ann/{route}")).json();
        assert!(answer["decisions"].to_string().contains(&decided.to_string()), "{route}: {answer}");
    }
    // This node has no `links_url`.
    assert!(publish(&client, PLAYBOOK).to_string().contains("links_url"));
    let test =
        post(&client, "/v1/customers/ann/test-messages", &json!({"offer": "news", "to": "me@example.org"}));
    assert_eq!(test["result"], "refused");
    node.stop().unwrap();
}

#[test]
fn without_an_address_for_links_a_campaign_waits_and_spends_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path(), |_| {});
    publish(&client, PLAYBOOK);
    add_customer(&client, "ann", &json!({"name": "Ann"}), &["marketing", "profiling"]);
    post(
        &client,
        "/v1/customers/ann/decisions",
        &json!({"channel": "email", "direction": "outbound", "deliver": true}),
    );
    let code = until("the mail is listed as unsent", || {
        client.get("/v1/customers/ann").json().pointer("/outbox/unsent/0/code").cloned()
    });
    assert_eq!(code, "no_links_url");

    post(
        &client,
        "/v1/campaigns?force=true",
        &json!({"run": "news", "channel": "email", "offers": ["news"], "budget": 1}),
    );
    let run = || client.get("/v1/campaigns/news").json();
    let waiting = until("the run names its problem", || {
        Some(run()).filter(|run| run["trouble"].to_string().contains("links_url"))
    });
    assert_eq!([&waiting["counts"]["asked"], &waiting["counts"]["parts"]], [0, 0]);

    let edit =
        json!({"section": "tenant", "id": "tenant", "action": "replace", "item": {"links_url": LINKS_URL}});
    post(&client, "/v1/playbooks/edits", &json!({"edits": [edit], "activate": true}));
    assert!(sent_to(dir.path(), "ann")["unsubscribe_url"].as_str().unwrap().starts_with(LINKS_URL));
    node.stop().unwrap();
}

#[test]
fn a_preview_gives_the_reason_why_a_message_is_not_sent() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_links(dir.path());
    add_customer(&client, "no_text", &json!({"language": "en"}), &["marketing", "profiling"]);
    add_customer(&client, "profiling", &json!({"name": "Ann"}), &["marketing"]);
    add_customer(&client, "consent", &json!({"name": "Ann"}), &["profiling"]);
    for code in ["no_text", "profiling", "consent"] {
        assert_eq!(["news", "thanks/say"].map(|subject| withheld_reason(&client, subject, code)), [code; 2]);
    }
    let texts = |body: Json| {
        let answer = post(&client, "/v1/message-previews", &body);
        [0, 2].map(|index| answer["messages"][index]["content"]["text"].clone())
    };
    assert_eq!(texts(json!({"offer": "thanks/say"})), ["Thanks [name]", "Merci"]);
    assert_eq!(texts(json!({"offer": "thanks/say", "arm": "wording/b"})), ["Cheers", "Merci"]);
    node.stop().unwrap();
}

#[test]
fn an_experiment_varies_a_journey_message_and_its_translations() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_links(dir.path());
    for (id, expected) in [("en", "Cheers at last"), ("de_DE", "9,90 €\n\nAbmelden"), ("fr", "Merci")] {
        add_customer(&client, id, &json!({"name": "Ann", "language": id}), &["marketing", "profiling"]);
        let data = json!({"amount": 9.9, "late": true});
        post(
            &client,
            "/v1/events",
            &json!({"specversion": "1.0", "id": id, "source": "s", "type": "paid", "subject": id, "data": data}),
        );
        let mail = sent_to(dir.path(), id);
        assert!(mail["content"]["text"].as_str().unwrap().starts_with(expected), "{mail}");
        post(
            &client,
            &format!("/v1/customers/{id}/responses"),
            &json!({"contact_id": mail["contact_id"], "response": "clicked"}),
        );
    }
    until("both clicks to be counted, since no arm has a French text", || {
        let arm = client.get("/v1/reports/experiment/wording").json()["groups"][1].take();
        (arm["customers"] == 2 && arm["clicked"] == 2).then_some(())
    });
    node.stop().unwrap();
}

#[test]
fn a_draft_holds_a_60_kb_mail_in_five_languages() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_links(dir.path());
    let mail = |language: &str| json!({"subject": "S", "html": format!("<p lang=\"{language}\">Hi</p>\n").repeat(3_100)});
    let variants =
        ["de", "fr", "es", "it"].map(|language| json!({"language": language, "content": mail(language)}));
    let message =
        json!({"channel": "email", "purpose": "marketing", "content": mail("en"), "variants": variants});
    let item = json!({"entry": {"on": "paid"}, "steps": [{"id": "say", "message": message, "then": "end"}]});
    post(
        &client,
        "/v1/drafts/large/edits",
        &json!({"edits": [{"section": "journeys", "id": "large", "action": "create", "item": item}]}),
    );
    post(&client, "/v1/drafts/large/publish", &json!({}));
    let preview = post(&client, "/v1/message-previews", &json!({"offer": "large/say", "language": "it"}));
    assert!(preview["messages"][0]["content"]["html"] == mail("it")["html"]);
    assert!(preview["warnings"][0].as_str().unwrap().contains("no unsubscribe link"));
    node.stop().unwrap();
}
