//! Links in messages as a customer follows them: a click that counts, and the end of marketing in one.

use crate::console::browser::Browser;
use crate::harness::{Gateway, Home, until};
use crate::outbound::{deliver, playbook};
use serde_json::{Value as Json, json};

const SHOP: &str = "https://shop.example/data?from=sms";

#[test]
fn a_link_counts_a_click_and_another_ends_marketing() {
    let gateway = Gateway::new();
    let home = Home::new();
    let dir = playbook(&gateway.url("sms"), "{kind: inbound}", home.path());
    let text = std::fs::read_to_string(dir.join("all.yaml")).unwrap();
    let text = text.replace("sms: {text: \"More data\"}", &format!("sms: {{text: \"More data: {SHOP}.\"}}"));
    std::fs::write(dir.join("all.yaml"), text).unwrap();
    let home = home.playing(dir).with_settings(&[("RAPPORT_LINKS_URL", "https://go.example/")]);
    let node = home.start();
    let client = node.client();
    client.grant("+491700000001");
    client.tag("+491700000001", &json!({"language": "de"})).ok();
    let contact = deliver(&node, "+491700000001");
    let message: Json = until("the message", || Some(gateway.heard().first()?.body.clone()));
    let text = message["content"]["text"].as_str().expect("text");
    let link = text.strip_prefix("More data: https://go.example").and_then(|text| text.strip_suffix('.'));
    let link = link.unwrap_or_else(|| panic!("{text}"));
    assert!(link.starts_with("/l/") && link.len() < 42, "{link}");

    // As from the world outside, where everything else needs a token.
    let outside = [("x-forwarded-for", "192.0.2.7"), ("content-type", "application/x-www-form-urlencoded")];
    let ask = |method: &str, path: &str, form: &str| client.send(method, path, &outside, form.as_bytes());
    assert_eq!(ask("GET", "/v1/cluster", "").status, 401);
    let followed = ask("GET", link, "");
    assert_eq!((followed.status, followed.header("location")), (302, SHOP));
    until("the click to count", || {
        let view = client.get("/v1/customers/+491700000001").ok();
        let contacts = view["contacts"].as_array().expect("contacts").clone();
        contacts
            .iter()
            .any(|one| one["contact_id"] == contact.as_str() && one["state"] == "clicked")
            .then_some(())
    });
    assert_eq!(ask("GET", &link[..link.len() - 1], "").status, 404, "a letter is missing");
    assert_eq!(ask("POST", link, "List-Unsubscribe=One-Click").status, 404, "a click ends nothing");

    let stop = message["unsubscribe_url"].as_str().and_then(|url| url.strip_prefix("https://go.example"));
    let stop = stop.expect("marketing can be ended");
    let page = |said: &crate::harness::Reply| String::from_utf8_lossy(&said.body).into_owned();
    let shown = page(&ask("GET", stop, ""));
    assert!(shown.contains("SMS: <strong>ja</strong>") && shown.contains("lang=\"de\""), "{shown}");
    let ended = ask("POST", stop, "List-Unsubscribe=One-Click");
    assert!(ended.status == 200 && page(&ended).contains("SMS: <strong>nein</strong>"), "{}", page(&ended));
    let allowed = ask("POST", stop, "channel=sms&may=yes");
    assert!(page(&allowed).contains("SMS: <strong>ja</strong>"), "{}", page(&allowed));
    assert_eq!(ask("POST", stop, "channel=pigeon&may=yes").status, 422);
}

/// A newsletter that a journey sends, on a node that asks everybody else for a token.
#[test]
#[ignore = "needs browser"]
fn the_preference_page_works_in_a_browser_on_a_node_with_tokens() {
    let (gateway, home) = (Gateway::new(), Home::new());
    let (dir, token_file) = (home.path().join("playbook"), home.path().join("admin"));
    let text = format!(
        r#"
tags: [{{id: age, type: int}}]
events: [{{type: test.step, data: {{n: int}}}}]
offers: [{{id: sale, value: {{clv: 1}}, content: {{sms: {{text: Sale}}, email: {{text: Sale}}}}}}]
journeys: [{{id: news, entry: {{on: test.step}}, steps: [{{id: send, message: {{channel: email, purpose: newsletter, content: {{text: News}}}}, then: end}}]}}]
channels: {{sms: {{kind: webhook, url: "{0}"}}, email: {{kind: webhook, url: "{0}"}}}}
"#,
        gateway.url("all")
    );
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), text).unwrap();
    let home = home.playing(dir).with_settings(&[
        ("RAPPORT_LINKS_URL", "https://go.example"),
        ("RAPPORT_ACCESS", "tokens"),
        ("RAPPORT_ADMIN_TOKEN_FILE", token_file.to_str().unwrap()),
    ]);
    let node = home.start();
    let admin = format!("Bearer {}", std::fs::read_to_string(&token_file).unwrap().trim());
    let call = |method: &str, path: &str, body: &Json| {
        let headers = [("authorization", admin.as_str()), ("content-type", "application/json")];
        node.client().send(method, path, &headers, body.to_string().as_bytes()).ok()
    };
    let grant = |purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"});
    call("PUT", "/v1/customers/ann/consents", &json!([grant("marketing"), grant("newsletter")]));
    call("POST", "/v1/events", &crate::harness::event("e1", "ann", 1));
    let message: Json = until("the newsletter", || Some(gateway.heard().first()?.body.clone()));
    let link = message["unsubscribe_url"].as_str().and_then(|url| url.strip_prefix("https://go.example"));

    let browser = Browser::start(node.server());
    let rows = || {
        browser
            .run("return [...document.querySelectorAll('h2, li span')].map(one => one.innerText).join(', ')")
    };
    browser.open(link.expect("a journey's message has the link too"));
    assert_eq!(rows(), "Newsletter, E-Mail: yes, SMS: yes, Marketing, E-Mail: yes, SMS: yes");
    browser.look("preferences");
    browser.press("Stop");
    browser.until_says("Your choice is saved");
    assert_eq!(rows(), "Newsletter, E-Mail: no, SMS: yes, Marketing, E-Mail: yes, SMS: yes");
    browser.press("Allow");
    assert_eq!(rows(), "Newsletter, E-Mail: yes, SMS: yes, Marketing, E-Mail: yes, SMS: yes");
    browser.press("Stop all");
    assert_eq!(rows(), "Newsletter, E-Mail: no, SMS: no, Marketing, E-Mail: no, SMS: no");
    browser.look("preferences-stopped");
    let decision =
        call("POST", "/v1/customers/ann/decisions", &json!({"channel": "sms", "direction": "outbound"}));
    assert_eq!((&decision["items"], &decision["withheld"][0]["code"]), (&json!([]), &json!("consent")));
}
