//! The composer: a designed mail through a real SMTP server (aiosmtpd), pasted HTML in its sandbox, and variants of a journey's translation.

use super::browser::Browser;
use crate::harness::client::grants;
use crate::harness::node::free_port;
use crate::harness::relay::Relay;
use crate::harness::{Client, Home, Node, until};
use serde_json::{Value as Json, json};
use std::fs;
use std::net::TcpListener;

const PLAYBOOK: &str = "
tags: [{id: first_name, type: string, text: first name}, {id: language, type: string}, {id: address, type: string}]
languages: {tag: language}
events: [{type: joined}]
offers: [{id: pack, value: {clv: 1}, channels: [email], content: {email: {subject: Pack, text: 'Hi {{ t.first_name }}'}}}]
journeys: [{id: welcome, entry: {on: joined}, steps: [{id: greet, then: end, message: {channel: push, purpose: service, content: {text: Hi}}}]}]
channels:
  push: {kind: file, path: push.ndjson}
  email: {kind: smtp, to: t.address, host: 127.0.0.1, port: PORT, tls: none, from: 'Telco <news@telco.example>'}
";

struct MailFixture {
    node: Node,
    relay: Relay,
}

impl MailFixture {
    fn start() -> (MailFixture, Browser) {
        let http = format!("127.0.0.1:{}", free_port());
        let home = Home::with(&[("RAPPORT_LINKS_URL", &format!("http://{http}"))]).listening_at(http);
        let playbook = home.path().join("playbook");
        let relay = Relay::start("none", home.path());
        fs::create_dir(&playbook).unwrap();
        fs::write(playbook.join("all.yaml"), PLAYBOOK.replace("PORT", &relay.port.to_string())).unwrap();
        let site = MailFixture { node: home.with_playbook(playbook).start(), relay };
        let browser = Browser::start(site.node.server());
        (site, browser)
    }
}

fn item(client: &Client, path: &str) -> Json {
    client.get(&format!("/v1/playbooks/active/items/{path}")).ok()["item"].take()
}

fn follow_link(browser: &Browser, mail: &Json, picture: &str, link: &str) {
    browser.show_html(mail["parts"]["text/html"].as_str().unwrap());
    browser.screenshot(picture);
    browser.press(link);
    assert!(browser.current_path().starts_with("/l/"), "{}", browser.current_path());
    browser.screenshot(&format!("{picture}-unsubscribe"));
}

#[test]
#[ignore = "long"]
fn a_mail_is_composed_in_two_languages_tested_and_unsubscribed_from() {
    tests::needs!("browser", "pip3");
    let (site, browser) = MailFixture::start();
    let client = site.node.client();
    let image = format!("{}/console/assets/demo-tv.svg", site.node.server());
    browser.open("/console/settings/layouts");
    browser.press("New layout");
    browser.fill("Name", "Brand");
    browser.fill("Footer", "Telco Ltd, Berlin");
    browser.check_page("layout");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published: ");

    browser.open("/console/offers/new");
    assert!(!browser.warns_before_leaving());
    browser.fill("Name", "Family TV");
    assert!(browser.warns_before_leaving());
    browser.fill("Value (CLV)", "50");
    browser.tick("E-mail");
    browser.fill("E-mail subject", "TV for the whole family");
    browser.fill("Image URL", &image);
    browser.fill("Heading", "Hi ");
    browser.press("Insert placeholder");
    browser.fill("Search attributes", "first");
    browser.fill("Fallback", "there");
    browser.check_page("placeholder");
    browser.press("Insert");
    browser.fill("Paragraph", "Films & series on <four> devices.");
    browser.fill("Button label", "Start watching");
    browser.fill("Button link", "https://telco.example/tv");
    browser.press("Add text");
    browser.fill("Paragraph", "Cancel at any time.");
    browser.run("document.activeElement.setSelectionRange(10, 18)");
    browser.press("Bold");
    browser.press("Layout, logo and footer");
    browser.choose("E-mail layout", "Brand");
    browser.see_in_preview("Hi there");
    browser.press("Review");
    browser.navigate("back");
    assert_eq!(browser.value("Paragraph"), "Cancel at **any time**.");

    browser.choose("Another language", "German");
    browser.press("Add language");
    browser.press("Copy the original");
    browser.fill("E-mail subject (German)", "Fernsehen für alle");
    browser.fill("Heading", "Hallo {{ t.first_name | default: 'zusammen' }}");
    browser.see_in_preview("Hallo zusammen");
    browser.choose("Message to test", "E-mail (German)");
    browser.fill("Send test to", "me@example.org");
    browser.press("Send test message");
    for habit in ["refresh", "back", "forward"] {
        browser.navigate(habit);
    }
    browser.see("Test message sent to me@example.org");
    browser.check_page("composer");
    browser.press("Review");
    browser.press("Preview of the e-mail");
    browser.see_in_preview("Start watching");
    browser.screenshot("composer-review");
    browser.press("Publish");
    let blocks = json!([
        {"image": image}, {"heading": "Hi {{ t.first_name | default: 'there' }}"}, {"text": "Films & series on <four> devices."},
        {"button": "Start watching", "link": "https://telco.example/tv"}, {"rich_text": "Cancel at **any time**."},
    ]);
    assert_eq!(item(client, "offers/family-tv")["content"]["email"]["blocks"], blocks);
    let [test] = &site.relay.mails()[..] else { panic!("{:?}", site.relay.mails()) };
    assert!(test["parts"]["text/plain"].as_str().unwrap().contains("Hallo zusammen"), "{test}");
    follow_link(&browser, test, "mail-german", "Abmelden");

    client.grant("ann");
    client.tag("ann", &json!({"first_name": "Ann", "address": "ann@example.org"})).ok();
    let request =
        json!({"channel": "email", "direction": "outbound", "deliver": true, "offers": ["family-tv"]});
    client.decide("ann", &request).ok();
    let mail = until("Ann's mail", || site.relay.mails().into_iter().nth(1));
    assert!(mail["parts"]["text/html"].as_str().unwrap().contains("Hi Ann"), "{mail}");
    assert!(mail["parts"]["text/html"].as_str().unwrap().contains("Telco Ltd, Berlin"), "{mail}");
    follow_link(&browser, &mail, "mail", "Unsubscribe");
    browser.click("main > form button");
    assert_eq!(client.decide("ann", &request).ok()["withheld"][0]["code"], "consent");
}

#[test]
#[ignore = "long"]
fn pasted_html_runs_no_script_and_a_customers_preview_loads_no_image() {
    tests::needs!("browser", "pip3");
    let (site, browser) = MailFixture::start();
    let remote = TcpListener::bind("127.0.0.1:0").unwrap();
    remote.set_nonblocking(true).unwrap();
    let client = site.node.client();
    client.json("PUT", "/v1/customers/ann/consents", &json!([grants()[0]])).ok();
    client.tag("ann", &json!({"first_name": "Ann", "address": "ann@example.org"})).ok();
    browser.open("/console/offers/id/pack/edit");
    browser.fill("Preview for customer", "ann");
    browser.press("Update preview");
    browser.see("Not sent to this customer");
    assert!(browser.text().contains("profiling") && !browser.text().contains("without: first name"));
    browser.choose("Format", "Pasted HTML");
    let html = format!(
        "<script>parent.hasRun = true</script><img alt='' src='http://{}/pixel' onerror='parent.hasRun = true'><p style='color:navy'>Pasted</p>",
        remote.local_addr().unwrap()
    );
    browser.fill("E-mail HTML", &html);
    browser.see_in_preview("Pasted");
    browser.see("no unsubscribe link");
    browser.check_page("composer-html");
    let colour = "getComputedStyle(frames[0].document.querySelector('p')).color";
    assert_eq!(browser.run(&format!("return [window.hasRun, {colour}]")), json!([null, "rgb(0, 0, 128)"]));
    assert!(remote.accept().is_err());
    browser.fill("Preview for customer", "");
    browser.fill("E-mail subject", "Pack");
    until("the image to be requested without a customer", || remote.accept().ok());
    drop(remote);
    let policy = client.get("/console/preview-frame/blocked").header("content-security-policy").to_owned();
    assert!(policy.ends_with("img-src 'self' data:") && !policy.contains("script"), "{policy}");
    browser.press("Challenge");
    browser.choose("Event that counts", "Joined");
    browser.fill("Time to reach the target", "3 days");
    browser.press("Review");
    browser.see("Time to reach the target");
    browser.press("Publish");
    let offer = item(client, "offers/pack");
    assert_eq!(offer["content"]["email"], json!({"subject": "Pack", "html": html}));
    assert_eq!(offer["accepted_by"], json!({"event": "joined", "within": "3d"}));
}

#[test]
#[ignore = "long"]
fn a_journeys_message_is_translated_and_its_translation_gets_a_variant() {
    tests::needs!("browser", "pip3");
    let (site, browser) = MailFixture::start();
    let message = || item(site.node.client(), "journeys/welcome")["steps"][0]["message"].take();
    browser.open("/console/journeys/id/welcome/edit");
    browser.press("Greet");
    browser.choose("Another language", "German");
    browser.press("Add language");
    browser.fill("Text (German)", "Guten Tag");
    browser.see("Guten Tag");
    browser.check_page("composer-journey");
    browser.press("Review");
    browser.press("Publish");
    assert_eq!(message()["variants"], json!([{"language": "de", "content": {"text": "Guten Tag"}}]));

    browser.open("/console/journeys/id/welcome/edit");
    browser.press("Greet");
    browser.press("Add variant");
    browser.fill("Name", "Informal");
    browser.fill("Text (German)", "Servus");
    browser.see("Servus");
    browser.check_page("composer-variant");
    browser.press("Review");
    browser.press("Publish");
    browser.press("Use this text");
    browser.press("Publish");
    assert_eq!(
        [&message()["content"]["text"], &message()["variants"][0]["content"]["text"]],
        ["Hi", "Servus"]
    );
}
