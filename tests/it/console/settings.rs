//! Settings are made in forms: the contact policy, channels, partners, tokens and the General page.

use super::agent::start;
use super::browser::Browser;
use crate::harness::relay::Relay;
use crate::harness::smsc::Smsc;
use crate::harness::{Client, Home, until};
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
tags: [{id: age, type: int, text: "<b>age</b>"}, {id: phone, type: string}, {id: mail, type: string}]
events: [{type: joined}]
offers: [{id: owl, title: Night Owl, value: {clv: 10}, content: {sms: {text: Hello}}}]
channels: {app: {kind: inbound}, sms: {kind: webhook, url: "GATEWAYsms", in_flight: 4}}
suppress: [{on: accepted, scope: offer, then: forever}]
"#;

fn item(client: &Client, path: &str) -> Json {
    client.get(&format!("/v1/playbooks/active/items/{path}")).ok()["item"].take()
}

fn open_new(browser: &Browser, list: &str, noun: &str) {
    browser.go("Settings");
    browser.press(list);
    browser.press(&format!("New {noun}"));
}

/// Publishes the form, whose review has these words.
fn publish(browser: &Browser, expected: &[&str]) {
    browser.press("Review");
    expected.iter().for_each(|words| browser.see(words));
    browser.press("Publish");
    browser.see("Published: ");
}

fn connect_relay(browser: &Browser, relay: &Relay) {
    open_new(browser, "Channels", "channel");
    browser.press("Mail relay (SMTP)");
    browser.fill("Name", "E-mail");
    browser.fill("Host", "127.0.0.1");
    browser.fill("Port", &relay.port.to_string());
    browser.fill("Sender", "Telco <news@telco.example>");
    browser.choose("Recipient's address", "The attribute mail");
    browser.press("Test connection");
    browser.see("does not offer STARTTLS");
    browser.see("RAPPORT_CHANNEL_SECRET_EMAIL");
    browser.choose("Encryption", "None");
    browser.press("Test connection");
    browser.see("The connection works");
    assert_eq!(browser.value("If delivery is in doubt"), "", "the default depends on the kind");
    browser.check_page("settings-smtp");
    publish(browser, &["New channel: E-mail", "Type Mail relay (SMTP)", "Sender Telco <news@telco.example>"]);
}

#[test]
fn a_partner_is_added_and_gets_a_token() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    browser.open("/console/settings/partners");
    browser.press("New partner");
    browser.fill("Name", "Bean There");
    browser.tick("<b>age</b>");
    browser.check_page("settings-partner");
    publish(&browser, &["Attributes that it may use <b>age</b>"]);
    assert_eq!(item(&client, "partners/bean-there")["tags"], json!(["age"]));

    browser.press("Create token");
    browser.fill("Name", "<i>Bea</i>");
    browser.press("Create token");
    browser.see("only to <i>Bea</i>");
    browser.screenshot("token-created");
    let text = browser.text();
    let token = text.split_whitespace().find(|word| word.starts_with("rapport_")).expect("a token");
    let status =
        |path: &str| client.send("GET", path, &[("authorization", &format!("Bearer {token}"))], b"").status;
    assert_eq!([status("/v1/proposals/bean-there/offers"), status("/v1/playbooks")], [200, 403]);

    browser.press("Access tokens");
    browser.screenshot("tokens");
    browser.press_in("<i>Bea</i>", "Revoke");
    browser.press("Revoke");
    browser.see("The token is revoked");
    assert_eq!(status("/v1/proposals/bean-there/offers"), 401);
}

#[test]
#[ignore = "long"]
fn cap_quiet_hours_and_suppression_can_be_set() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    browser.open("/");
    open_new(&browser, "Contact policy", "frequency cap");
    browser.fill("Name", "SMS week");
    browser.fill("At most", "3");
    browser.fill("Within", "a while");
    browser.choose("Channels", "SMS");
    browser.press("Review");
    assert!(browser.error_at("Within").contains("7 days"));
    browser.fill("Within", "7 days");
    browser.check_page("settings-cap");
    publish(&browser, &["At most 3 Within 7 days Channels SMS Purposes Marketing"]);
    let rule = "c.channel == 'sms' && c.purpose == 'marketing'";
    assert_eq!(
        item(&client, "caps/sms-week"),
        json!({"id": "sms-week", "match": rule, "limit": 3, "window": {"rolling": "7d"}})
    );

    browser.press("New quiet hours");
    browser.fill("From", "21:00");
    browser.fill("Until", "7:30");
    browser.check_page("settings-quiet-hours");
    publish(&browser, &["From 21:00 Until 07:30"]);
    assert_eq!(item(&client, "quiet_hours/quiet_hours")["entries"][0]["local"], json!(["21:00-07:30"]));

    browser.press("New suppression rule");
    browser.fill("Number of times", "2");
    browser.choose("Suppress", "All offers");
    browser.fill("Duration", "30 days");
    browser.check_page("settings-suppression");
    publish(&browser, &["Response Rejected Number of times 2"]);
    browser.press_in("Permanently", "Edit");
    browser.press("Remove");
    browser.see("Removed suppression rule");
    browser.press("Publish");
    assert_eq!(
        item(&client, "suppress/suppress")["entries"],
        json!([{"on": "rejected", "count": 2, "scope": "all", "then": "30d"}])
    );

    browser.press_in("At most 3 contacts in any 7 days", "Edit");
    browser.choose("Or per calendar", "Month");
    publish(&browser, &["Changed frequency cap: SMS week"]);
    assert_eq!(item(&client, "caps/sms-week")["window"], json!({"calendar": "month"}));
    browser.check_page("settings-policy");
    browser.go("Operations");
    browser.see("Create frequency cap: SMS week (At most: 3; Within: 7 days; Channels: SMS");
    browser.check_page("settings-recent-changes");
}

#[test]
#[ignore = "long"]
fn a_context_weight_can_come_first() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    browser.open("/");
    open_new(&browser, "Strategy", "context weight");
    browser.fill("Applies when", "c.reason == 'cancel'");
    browser.choose("Comes first", "Yes");
    browser.choose("Only the offer", "Night Owl");
    publish(&browser, &["New context weight", "Comes first Yes"]);
    assert_eq!(
        item(&client, "context_weights/context_weights")["entries"],
        json!([{"when": "c.reason == 'cancel'", "offer": "owl", "first": true}])
    );
    browser.see("Come first");
    browser.check_page("strategy-weights");
}

#[test]
#[ignore = "long"]
fn an_smsc_and_a_mail_relay_are_connected_tested_and_changed() {
    tests::needs!("browser", "pip3");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let dir = tempfile::tempdir().unwrap();
    let smsc = Smsc::start(&json!({"binds": 1, "password": "s3cret"}));
    let relay = Relay::start("none", dir.path());
    let browser = Browser::start(client.server());
    browser.open("/console/settings/channels");
    browser.press_in("Sends messages", "Edit");
    browser.press("SMSC (SMPP)");
    browser.fill("Host", "127.0.0.1");
    browser.fill("Port", &smsc.port.to_string());
    browser.fill("System ID", "rapport");
    browser.fill("Sender", "Telco");
    browser.choose("Recipient's address", "The attribute phone");
    browser.press("Test connection");
    browser.see("the SMSC refused the bind");
    browser.check_page("settings-smpp");
    smsc.command("/settings", &json!({"password": ""}));
    browser.press("Test connection");
    browser.see("the SMSC accepts the bind");
    publish(&browser, &["Changed channel: SMS", "Type Webhook SMSC (SMPP)"]);
    connect_relay(&browser, &relay);

    until("the node to bind", || (smsc.count("binds") == 1).then_some(()));
    browser.press_in(&format!("127.0.0.1:{}", smsc.port), "Edit");
    browser.fill("Sender", "Telco Shop");
    browser.press("Test connection");
    browser.see("the account is bound");
    publish(&browser, &["Sender Telco Telco Shop"]);
    let channels = item(&client, "channels/channels");
    assert_eq!([&channels["sms"]["sender"], &channels["email"]["to"]], ["Telco Shop", "t.mail"]);
    assert_eq!((smsc.count("binds_max"), smsc.texts().len(), relay.mails().len()), (1, 0, 0));
}

#[test]
#[ignore = "long"]
fn the_other_pages_of_settings_are_accessible_and_fit_a_phone() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    let pages = "attributes events outcomes partners channels tokens tokens/new edit/tags/age new/events new/outcomes new/holdouts \
                 new/calendar new/channels?kind=http new/channels?kind=kafka";
    for page in pages.split(' ') {
        browser.open(&format!("/console/settings/{page}"));
        assert_eq!(browser.run("return document.querySelectorAll('main b, .dialog').length"), 0, "{page}");
        browser.check_page(&format!("settings-{}", page.replace(['/', '?', '='], "-")));
    }
}

#[test]
fn a_review_names_variants_and_steps_as_their_forms_do() {
    let (_node, client, _gateway) = start(PLAYBOOK);
    let content = json!({"owl": {"sms": {"text": "Hi"}}});
    let arms = json!([{"id": "current", "share": 0.5}, {"id": "short", "share": 0.5, "content": content}]);
    let step = json!({"id": "ask", "offer": "owl", "on_accept": "end", "on_reject": "end", "on_ignore": {"after": "3d", "then": "end"}});
    let create = |section: &str, item: Json| json!({"section": section, "id": "new", "action": "create", "item": item});
    let edits = [
        create("experiments", json!({"salt": "s", "arms": arms})),
        create("journeys", json!({"entry": {"on": "joined"}, "steps": [step]})),
    ];
    client.json("POST", "/v1/drafts/d/edits", &json!({"edits": edits})).ok();
    let page = String::from_utf8_lossy(&client.get("/console/drafts/id/d").body).into_owned();
    for words in
        ["Short: SMS text of Night Owl", "Ask: Next step if ignored", "Ask: Wait for a response", "3 days"]
    {
        assert!(page.contains(words), "{words}: {page}");
    }
}

#[test]
#[ignore = "long"]
fn an_event_changes_an_attribute_that_pauses_sales() {
    tests::needs!("browser");
    let (_node, client, _gateway) = start(PLAYBOOK);
    let browser = Browser::start(client.server());
    browser.open("/");
    open_new(&browser, "Attributes", "attribute");
    browser.fill("Name", "Debt");
    browser.choose("Type", "Number");
    publish(&browser, &["New attribute: Debt"]);
    open_new(&browser, "Events", "event");
    browser.fill("Name", "billed");
    browser.fill("Numbers", "amount");
    browser.choose("Attribute 1", "Debt");
    browser.choose("Change 1", "Add the value");
    browser.fill("Value 1", "data.amount");
    publish(&browser, &["Change 1 Add the value"]);
    open_new(&browser, "Outcomes", "outcome");
    browser.fill("Name", "Bill");
    browser.choose("Event", "billed");
    browser.fill("Worth", "5");
    publish(&browser, &["New outcome: Bill"]);
    open_new(&browser, "Sales pauses", "sales pause");
    browser.fill("Name", "In debt");
    browser.choose("Attribute 1", "Debt");
    browser.choose("Operator 1", "is more than");
    browser.fill("Value 1", "5");
    browser.check_page("settings-pause");
    publish(&browser, &["New sales pause: In debt", "Debt is more than 5"]);
    assert!(!browser.text().contains("Download CSV"));
    browser.check_page("settings-pauses");

    client.grant("ann");
    let withheld = |id: &str| {
        let event = json!({"specversion": "1.0", "id": id, "source": "shop", "type": "billed", "subject": "ann", "data": {"amount": 4}});
        client.send_event(&event);
        client.decide("ann", &json!({"channel": "app"})).ok()["withheld"][0]["code"].clone()
    };
    assert_eq!([withheld("1"), withheld("2")], [Json::Null, json!("paused")]);
}

#[test]
fn general_settings_and_reply_keywords_are_changed_in_forms() {
    tests::needs!("browser");
    let playbook =
        format!("{PLAYBOOK}aliases: [{{kind: phone, country: DE}}]\nreplies: {{id: {{yes: [YA]}}}}\n");
    let (_node, client, _gateway) = start(&playbook);
    let browser = Browser::start(client.server());
    browser.open("/console/settings");
    browser.check_page("settings");
    browser.press("General");
    assert_eq!(browser.value("Country"), "DE");
    browser.press("Review");
    browser.see("Nothing has been changed yet");
    browser.fill("Company name", "<b>Telco</b>");
    browser.fill("Colour", "green");
    browser.choose("Country", "Austria");
    browser.choose("Phone number is in", "Phone");
    browser.choose("Language of your texts", "Swahili");
    browser.press("Review");
    assert!(browser.error_at("Colour").contains("#00aa55"));
    browser.fill("Colour", "#0a5");
    browser.press("Review");
    browser.see("Country Germany Austria");
    browser.check_page("settings-general-review");
    browser.press("Publish");
    browser.check_page("settings-general");
    assert_eq!(
        item(&client, "tenant/tenant"),
        json!({"id": "tenant", "zone": "UTC", "currency": "EUR", "name": "<b>Telco</b>", "country": "AT", "phone_tag": "phone"})
    );
    assert_eq!(item(&client, "aliases/aliases")["entries"], json!([{"kind": "phone", "country": "AT"}]));
    assert_eq!(item(&client, "languages/languages")["default"], "sw");
    assert_eq!(item(&client, "layouts/brand")["color"], "#0a5");

    open_new(&browser, "Reply keywords", "reply keywords");
    browser.choose("Language", "Norwegian");
    browser.fill("Decline the offer", "nei, no, 0");
    browser.check_page("settings-keywords");
    publish(&browser, &["New reply keywords: Norwegian"]);
    browser.check_page("settings-replies");
    assert_eq!(
        item(&client, "replies/replies")["entries"],
        json!({"id": {"yes": ["YA"]}, "no": {"no": ["nei", "no", "0"]}})
    );
    browser.press_in("Indonesian", "Edit");
    browser.press("Remove");
    browser.press("Publish");
    assert_eq!(item(&client, "replies/replies")["entries"], json!({"no": {"no": ["nei", "no", "0"]}}));
}

#[test]
fn an_order_gets_its_cost_limit_and_budget_in_a_form() {
    tests::needs!("browser");
    let home = Home::new();
    let dir = home.path().join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    let playbook = PLAYBOOK
        .replace("GATEWAY", "http://127.0.0.1:9/")
        .replace("channels: {", "channels: {charging: {kind: file, path: orders.ndjson}, ");
    std::fs::write(dir.join("all.yaml"), playbook).unwrap();
    let home = home.with_playbook(dir);
    let node = home.start();
    let browser = Browser::start(node.server());
    browser.open("/console/settings/orders");
    browser.press("New order");
    browser.fill("Name", "Credit");
    browser.choose("System", "Charging");
    browser.fill("Data", "price: c.price");
    browser.fill("Cost per order", "2");
    browser.choose("Confirm by", "SMS");
    browser.fill("Confirmation", "Booked for {{ order.price }}");
    browser.fill("Orders at most", "3");
    browser.choose("Per calendar", "Day");
    browser.fill("Total cost at most", "5000");
    browser.choose("Renewed every", "Month");
    browser.check_page("order");
    publish(&browser, &["Orders at most"]);
    let expected = json!({
        "id": "credit", "to": "charging", "data": {"price": "c.price"}, "cost": 2,
        "on_done": {"channel": "sms", "content": {"text": "Booked for {{ order.price }}"}},
        "limit": {"count": 3, "window": {"calendar": "day"}}, "budget": {"amount": 5000, "window": {"calendar": "month"}},
    });
    assert_eq!(item(node.client(), "orders/credit"), expected);
    browser.open("/console/settings/orders");
    browser.see("per month");
}
