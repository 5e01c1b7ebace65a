//! Links in messages as a customer follows them: a click that counts, and the end of marketing in one.

use crate::console::browser::Browser;
use crate::harness::{Client, Gateway, Home, until};
use crate::outbound::{deliver, playbook};
use serde_json::{Value as Json, json};
use storage::{Embedded, EmbeddedOptions, KeyValueStore};

const SHOP: &str = "https://shop.example/data?from=sms";

#[test]
fn a_link_counts_a_click_and_another_ends_marketing() {
    let gateway = Gateway::new();
    let home = Home::new();
    let dir = playbook(&gateway.url("sms"), "{kind: inbound}", home.path());
    let text = std::fs::read_to_string(dir.join("all.yaml")).unwrap();
    let text = text.replace("sms: {text: \"More data\"}", &format!("sms: {{text: \"More data: {SHOP}.\"}}"));
    std::fs::write(dir.join("all.yaml"), text).unwrap();
    let home = home.with_playbook(dir).with_settings(&[("RAPPORT_LINKS_URL", "https://go.example/")]);
    let node = home.start();
    let client = node.client();
    client.grant("+491700000001");
    client.tag("+491700000001", &json!({"language": "de"})).ok();
    let contact = deliver(&node, "+491700000001");
    let message: Json = until("the message", || Some(gateway.received().first()?.body.clone()));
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
            .any(|listed| listed["contact_id"] == contact.as_str() && listed["state"] == "clicked")
            .then_some(())
    });
    assert_eq!(ask("GET", &link[..link.len() - 1], "").status, 404, "a letter is missing");
    assert_eq!(ask("POST", link, "List-Unsubscribe=One-Click").status, 404, "a click ends nothing");

    let stop = message["unsubscribe_url"].as_str().and_then(|url| url.strip_prefix("https://go.example"));
    let stop = stop.expect("marketing can be ended");
    let page = |reply: &crate::harness::Reply| String::from_utf8_lossy(&reply.body).into_owned();
    let shown = page(&ask("GET", stop, ""));
    assert!(shown.contains("SMS: <strong>ja</strong>") && shown.contains("lang=\"de\""), "{shown}");
    let ended = ask("POST", stop, "List-Unsubscribe=One-Click");
    assert!(ended.status == 200 && page(&ended).contains("SMS: <strong>nein</strong>"), "{}", page(&ended));
    let allowed = ask("POST", stop, "channel=sms&may=yes");
    assert!(page(&allowed).contains("SMS: <strong>ja</strong>"), "{}", page(&allowed));
    assert_eq!(ask("POST", stop, "channel=pigeon&may=yes").status, 422);
}

/// A field, its template, and what it becomes with each short link's target in brackets.
const FILLED: [(&str, &str, &str); 20] = [
    (
        "text",
        "Hi {{ t.name }} & co: https://a.example/x_(y)?q=ü.",
        "Hi Anna <L> & O'Co. & co: [https://a.example/x_(y)?q=%C3%BC].",
    ),
    (
        "text",
        "(https://a.example/it's) https://a.example/u/{{ t.short }}!",
        "([https://a.example/it's]) [https://a.example/u/Anna%20Lena]!",
    ),
    ("text", "https://a.example/?n={{ t.name }}", "[https://a.example/?n=Anna%20%3CL%3E%20%26%20O%27Co%2E]"),
    (
        "text",
        "{{ t.page }} {{ t.page }}&n={{ t.short }}",
        "https://b.example/?a=1&b=2 https://b.example/?a=1&b=2&n=Anna%20Lena",
    ),
    (
        "text",
        "https://a.example/{{ t.unset | 'dear all' }} {{ t.short }}",
        "[https://a.example/dear%20all] Anna Lena",
    ),
    ("url", "{{ t.page }}", "https://b.example/?a=1&b=2"),
    ("url", "https://a.example/{{ t.short }}/(x)!", "[https://a.example/Anna%20Lena/(x)!]"),
    ("link", "For {{ t.short }}", "For Anna Lena"),
    ("link", "app:open/{{ t.short }}", "app:open/Anna%20Lena"),
    ("title", "{{ t.name }} https://a.example", "Anna <L> & O'Co. https://a.example"),
    ("html", "{{ t.name }}", "Anna &lt;L&gt; &amp; O&#39;Co."),
    (
        "body",
        "<p title={{ t.short }} lang='a>b'>{{ t.short }}</p>",
        "<p title=Anna&#32;Lena lang='a>b'>Anna Lena</p>",
    ),
    ("html", "<a href=\"{{ t.page }}\">", "<a href=\"https://b.example/?a=1&amp;b=2\">"),
    ("html", "<a href=\"{{ t.script }}\">", "<a href=\"JavaScript%3Ago%28%29\">"),
    ("html", "<a href='/u/{{ t.short }}'>", "<a href='/u/Anna%20Lena'>"),
    (
        "html",
        "é\r\n<A class=b\r\nHREF = \"https://a.example/?a=1&amp;n={{ t.short }}&amp;\">https://a.example</A>",
        "é\r\n<A class=b\r\nHREF = \"[https://a.example/?a=1&n=Anna%20Lena&]\">https://a.example</A>",
    ),
    (
        "html",
        "<a href=https://a.example/p><area href='https://a.example/a b(1)'>",
        "<a href=[https://a.example/p]><area href='[https://a.example/a%20b(1)]'>",
    ),
    ("html", RESOURCES, RESOURCES),
    (
        "html",
        "<a href=\"mailto:a@a.example\"><a href=\"#top\"><a href",
        "<a href=\"mailto:a@a.example\"><a href=\"#top\"><a href",
    ),
    ("text", "https:// http ftp://a.example/x", "https:// http ftp://a.example/x"),
];
const RESOURCES: &str = "<html xmlns=\"http://a.example/p\"><link href=\"https://a.example/p\"><img src=\"https://a.example/p\">\
    <style>@import url(https://a.example/p); /* <a href=\"https://a.example/p\"> */</style><!-- <a href=\"https://a.example/p\"> -->";

#[test]
fn values_are_escaped_for_their_context_and_personal_links_end_with_their_customer() {
    let gateway = Gateway::new();
    let home = Home::new();
    let parts: Vec<Json> = FILLED.iter().map(|(field, template, _)| json!({*field: template})).collect();
    let content = json!({"text": "https://a.example/{{ t.short }} https://a.example", "parts": parts, "image": {"url": "https://a.example/p"}});
    let tags = ["name", "short", "page", "script", "unset"].map(|id| json!({"id": id, "type": "string"}));
    let dir = home.path().join("playbook");
    let url = gateway.url("sms");
    let source = json!({
        "tags": tags, "offers": [{"id": "sale", "value": {"clv": 1}, "content": {"sms": content}}],
        "channels": {"sms": {"kind": "webhook", "url": url}},
    });
    std::fs::create_dir(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), source.to_string()).unwrap();
    let home = home.with_playbook(dir).with_settings(&[("RAPPORT_LINKS_URL", "https://go.example")]);
    let node = home.start();
    let client = node.client();
    let [ann, bob] = ["ann", "bob"].map(|id| {
        client.grant(id);
        let tags = json!({"name": "Anna <L> & O'Co.", "short": "Anna Lena", "page": "https://b.example/?a=1&b=2", "script": "JavaScript:go()"});
        client.tag(id, &tags).ok();
        deliver(&node, id);
        until("the message", || gateway.received().into_iter().map(|posted| posted.body).find(|body| body["customer"] == id))
    });
    for ((field, template, expected), part) in FILLED.iter().zip(bob["content"]["parts"].as_array().unwrap())
    {
        assert_eq!(with_targets(client, part[field].as_str().unwrap()), *expected, "{template}");
    }
    assert_eq!(bob["content"]["image"], content["image"]);

    let links = ann["content"]["text"].as_str().unwrap().replace("https://go.example", "");
    let (personal, shared) = links.split_once(' ').unwrap();
    assert_eq!(client.get(personal).header("location"), "https://a.example/Anna%20Lena");
    let is_clicked = |id: &str| client.view(id)["contacts"][0]["state"] == "clicked";
    until("the click to count", || is_clicked("ann").then_some(()));
    assert!(!is_clicked("bob"), "HEAD is no click");

    let export = client.get("/v1/customers/ann/export").ok();
    assert!(
        export["adapters"]["links"].as_array().unwrap().contains(&json!("https://a.example/Anna%20Lena"))
    );
    client.send("DELETE", "/v1/customers/ann", &[], b"").ok();
    assert_eq!(client.get(shared).status, 302);
    let stop = ann["unsubscribe_url"].as_str().unwrap().replace("https://go.example", "");
    for form in ["List-Unsubscribe=One-Click", "channel=sms&may=yes"] {
        let page = client.send(
            "POST",
            &stop,
            &[("content-type", "application/x-www-form-urlencoded")],
            form.as_bytes(),
        );
        assert!(page.status == 200 && String::from_utf8_lossy(&page.body).contains("no longer hold"));
    }
    assert_eq!(client.get("/v1/customers").ok()["customers"], json!(["bob"]));
    assert_eq!(client.get(personal).status, 404);
}

/// The text with each short link replaced by where a HEAD request is sent, in brackets.
fn with_targets(client: &Client, text: &str) -> String {
    let mut parts = text.split("https://go.example/l/");
    let first = parts.next().unwrap().to_owned();
    parts.fold(first, |text, part| {
        let ends = |letter: char| !letter.is_ascii_alphanumeric() && !"-_".contains(letter);
        let (token, rest) = part.split_at(part.find(ends).unwrap_or(part.len()));
        format!("{text}[{}]{rest}", client.send("HEAD", &format!("/l/{token}"), &[], b"").header("location"))
    })
}

#[test]
fn links_that_a_release_sent_keep_working() {
    let home = Home::with(&[("RAPPORT_LINKS_URL", "https://go.example")]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let open = || Embedded::open(&home.path().join("data"), EmbeddedOptions::default()).unwrap();
    for (key, value) in [("links/key", "key"), ("links/to/00000007", "https://a.example/?a=1&amp;b=2")] {
        assert_eq!(runtime.block_on(open().compare_and_set(key, None, value)), Ok(true));
    }
    for _ in 0..2 {
        let node = home.start();
        until("the targets to be moved", || {
            let followed = node.client().get("/l/MQAAAAf__________0kXAAAAAXnJzn83iA8y");
            assert_eq!(followed.header("location"), "https://a.example/?a=1&b=2");
            let jobs = node.client().get("/v1/jobs").ok()["jobs"].take();
            let is_done = |job: &Json| job["name"] == "link_migration" && job["state"] == "finished";
            jobs.as_array().unwrap().iter().any(is_done).then_some(())
        });
        assert_eq!(node.terminate().code(), Some(0));
        assert_eq!(runtime.block_on(open().value("links/to/00000007")), Ok(None));
    }
}

/// A newsletter that a journey sends, on a node that asks everybody else for a token.
#[test]
fn the_preference_page_works_in_a_browser_on_a_node_with_tokens() {
    tests::needs!("browser");
    let gateway = Gateway::new();
    let home = Home::new();
    let dir = home.path().join("playbook");
    let token_file = home.path().join("admin");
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
    let home = home.with_playbook(dir).with_settings(&[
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
    let message: Json = until("the newsletter", || Some(gateway.received().first()?.body.clone()));
    let link = message["unsubscribe_url"].as_str().and_then(|url| url.strip_prefix("https://go.example"));

    let browser = Browser::start(node.server());
    let rows = || {
        browser
            .run("return [...document.querySelectorAll('h2, li span')].map(one => one.innerText).join(', ')")
    };
    browser.open(link.expect("a journey's message has the link too"));
    assert_eq!(rows(), "Newsletter, E-Mail: yes, SMS: yes, Marketing, E-Mail: yes, SMS: yes");
    browser.check_page("preferences");
    browser.press("Unsubscribe");
    browser.see("Your choice is saved");
    assert_eq!(rows(), "Newsletter, E-Mail: no, SMS: yes, Marketing, E-Mail: yes, SMS: yes");
    browser.press("Allow");
    assert_eq!(rows(), "Newsletter, E-Mail: yes, SMS: yes, Marketing, E-Mail: yes, SMS: yes");
    browser.press("Unsubscribe from all");
    assert_eq!(rows(), "Newsletter, E-Mail: no, SMS: no, Marketing, E-Mail: no, SMS: no");
    browser.check_page("preferences-stopped");
    let decision =
        call("POST", "/v1/customers/ann/decisions", &json!({"channel": "sms", "direction": "outbound"}));
    assert_eq!((&decision["items"], &decision["withheld"][0]["code"]), (&json!([]), &json!("consent")));
}
