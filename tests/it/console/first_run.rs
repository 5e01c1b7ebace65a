//! From an empty node to the results of an SMS and an e-mail campaign, with the pages alone and their defaults.

use super::browser::Browser;
use crate::harness::relay::Relay;
use crate::harness::smsc::Smsc;
use crate::harness::{Client, Home, until};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::path::Path;

const CUSTOMERS: usize = 20;

/// A row of the CRM's export. Its id could be dialled, and must not be.
struct Person {
    id: String,
    /// The phone number without its calling code.
    mobile: String,
    mail: String,
    is_german: bool,
}

impl Person {
    fn new(number: usize) -> Person {
        Person {
            id: format!("41002003{number:02}"),
            mobile: format!("17055501{number:02}"),
            mail: format!("person{number}@home.example"),
            is_german: number % 2 == 1,
        }
    }

    fn number(&self) -> String {
        format!("49{}", self.mobile)
    }
}

#[test]
#[ignore = "long"]
fn an_empty_node_sends_sms_and_mail_in_each_language_to_the_right_address() {
    tests::needs!("browser", "pip3");
    let home = Home::new().without_playbook();
    let node = home.spawn().until_listening();
    let smsc = Smsc::start(&json!({}));
    let relay = Relay::start("none", home.path());
    node.until_not_ready(&["no playbook"]);
    let client = node.client();
    let browser = Browser::start(node.server());
    let people = Vec::from_iter((0..CUSTOMERS).map(Person::new));
    browser.open("/");
    browser.see("0 of 4 steps done");
    browser.check_page("first-run");
    check_no_page_is_red(client, &browser);
    describe_the_company(client, &browser);
    check_no_page_is_red(client, &browser);
    add_channels(&browser, &smsc, &relay);
    upload_customers(&browser, &people, home.path());
    write_an_offer(&browser);

    let (sms_page, sent) = launch(client, &browser, "SMS");
    let texts = until("the texts", || Some(smsc.texts()).filter(|texts| texts.len() == sent));
    assert_eq!(BTreeSet::from_iter(texts.iter().map(|text| &text.to)).len(), sent);
    for text in &texts {
        let person = people.iter().find(|person| person.number() == text.to).expect("a customer's number");
        assert!(text.text.starts_with(if person.is_german { "Mehr Daten" } else { "More data" }), "{text:?}");
    }
    let (mail_page, sent) = launch(client, &browser, "E-mail");
    let mails = until("the mails", || Some(relay.mails()).filter(|mails| mails.len() == sent));
    assert_eq!(BTreeSet::from_iter(mails.iter().map(|mail| mail["envelope"][1].as_str())).len(), sent);
    let recipient =
        |mail: &Json| people.iter().find(|person| mail["envelope"][1] == person.mail).expect("a customer");
    for mail in &mails {
        let (subject, label) =
            if recipient(mail).is_german { ("Mehr Daten", "Abmelden") } else { ("More data", "Unsubscribe") };
        assert_eq!(mail["headers"]["subject"], subject);
        check_is_branded(client, mail, label);
        assert!(html(mail).contains("<strong>10 GB</strong>") && html(mail).contains("#007a3d"), "{mail}");
    }

    // One customer buys, and one opts out by SMS. Three click, and two others unsubscribe.
    smsc.reply(&texts[0].to, "YES");
    smsc.reply(&texts[1].to, "STOP");
    let stopped = people.iter().find(|person| person.number() == texts[1].to).expect("a customer");
    until("the opt-out", || (withheld(client, stopped, "sms") == "consent").then_some(()));
    let others = Vec::from_iter(mails.iter().filter(|mail| recipient(mail).id != stopped.id));
    for mail in &others[..3] {
        let path = &html(mail)[html(mail).find("/l/").expect("a short link")..];
        assert_eq!(
            client.get(path.split('"').next().unwrap()).header("location"),
            "https://telco.example/data"
        );
    }
    for (is_german, label) in [(false, "Unsubscribe"), (true, "Abmelden")] {
        let mail = others[3..].iter().find(|mail| recipient(mail).is_german == is_german).expect("a mail");
        browser.show_html(html(mail));
        browser.screenshot(&format!("first-run-mail-{label}"));
        browser.press(label);
        browser.see("Alpine Mobile");
        browser.check_page(&format!("first-run-{label}"));
        browser.press_in("E-Mail", label);
        assert_eq!(withheld(client, recipient(mail), "email"), "consent");
    }
    let money = |cents: usize| format!("CHF {}.{:02}", cents / 100, cents % 100);
    check_figures(&browser, &sms_page, [texts.len(), 0, 1, 1], &money(5 * texts.len()));
    check_figures(&browser, &mail_page, [mails.len(), 3, 0, 2], &money(mails.len()));

    for typed in ["0170 5550103", "Person3@home.example"] {
        browser.go("Customers");
        browser.fill("Phone number, e-mail address or customer ID", typed);
        browser.press("Search");
        assert!(browser.current_path().ends_with(&people[3].id), "{typed}");
    }
    browser.see("Contract end 1 Mar 2100");
    assert!(!browser.text().contains("Open complaints"));
    browser.check_page("first-run-customer");
    try_a_test_customer(client, &browser, &relay);
}

fn describe_the_company(client: &Client, browser: &Browser) {
    browser.go("Offers");
    browser.press("Get started");
    browser.press("Start with a playbook");
    browser.fill("Company name", "Alpine Mobile");
    browser.fill("Colour", "#007a3d");
    browser.fill("Footer with postal address", "Alpine Mobile AG, Bergweg 1, Berlin");
    browser.choose("Country", "Germany");
    browser.fill("Time zone", "Berlin");
    browser.fill("Currency", "chf");
    browser.fill("Address for links", "go.example");
    browser.press("Publish the starter playbook");
    assert!(browser.error_at("Time zone").contains("Europe/Berlin"));
    assert!(browser.error_at("Address for links").contains("https://"));
    // Where it is noon, so that quiet hours never apply. The signs of these zones are inverted.
    let hour: i64 = client.get("/healthz").header("date")[17..19].parse().unwrap();
    browser.fill("Time zone", &format!("Etc/GMT{:+}", hour - 12));
    browser.fill("Address for links", client.server());
    browser.check_page("first-run-playbook");
    browser.press("Publish the starter playbook");
    browser.see("1 of 4 steps done");
    until("the node to be ready", || (client.get("/readyz").status == 200).then_some(()));
}

fn add_channels(browser: &Browser, smsc: &Smsc, relay: &Relay) {
    browser.press("Add a channel");
    browser.press("SMSC (SMPP)");
    browser.fill("Host", "127.0.0.1");
    browser.fill("Port", &smsc.port.to_string());
    browser.fill("System ID", "rapport");
    browser.fill("Sender", "1234");
    browser.fill("Cost per message", "0.05");
    browser.check_page("first-run-sms");
    browser.press("Review");
    browser.see("Recipient's address The attribute phone number");
    browser.screenshot("first-run-review");
    browser.press("Publish");
    browser.see("2 of 4 steps done");

    browser.press("Add a channel");
    browser.press("Mail relay (SMTP)");
    browser.fill("Host", "127.0.0.1");
    browser.fill("Port", &relay.port.to_string());
    browser.choose("Encryption", "None");
    browser.fill("Sender", "news@telco.example");
    browser.fill("Cost per message", "0.01");
    browser.check_page("first-run-smtp");
    browser.press("Review");
    browser.press("Publish");

    browser.go("Settings");
    browser.press("Reply keywords");
    browser.press("New reply keywords");
    browser.choose("Language", "English");
    browser.fill("Accept the offer", "YES, JA");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published: ");
}

fn upload_customers(browser: &Browser, people: &[Person], dir: &Path) {
    let upload = |name: &str, header: &str, row: &dyn Fn(&Person) -> String| {
        let file = dir.join(name);
        let rows = Vec::from_iter(people.iter().map(row));
        std::fs::write(&file, format!("{header}\n{}\n", rows.join("\n"))).expect("written");
        browser.upload("CSV file", &file);
        browser.press("Upload");
    };
    browser.go("Customers");
    browser.press("Upload customers");
    upload("crm.csv", "CRM ID;Mobile;Mail;Language;Contract end", &|person| {
        let language = if person.is_german { "de" } else { "en" };
        format!("{};0{};{};{language};2100-03-01", person.id, person.mobile, person.mail)
    });
    browser.choose("Contract end", "New attribute: date");
    browser.press("Preview");
    browser.see("20 rows can be read");
    browser.check_page("first-run-columns");
    browser.press("Import");
    browser.press("Publish");
    browser.see("20 rows applied, 0 unchanged, 0 rejected. 20 customers created");
    browser.see("Further IDs: 40 rows applied");
    browser.choose("The file contains", "Consents");
    upload("consents.csv", "customer,purpose,channel,state,at", &|person| {
        ["marketing", "profiling"]
            .map(|purpose| format!("{},{purpose},any,granted,2020-01-31", person.id))
            .join("\n")
    });
    browser.press("Import");
    browser.see("40 consents granted");
}

fn write_an_offer(browser: &Browser) {
    let write_mail = |text: &str| {
        browser.fill("Paragraph", &format!("{text}: **10 GB**"));
        browser.fill("Button label", text);
        browser.fill("Button link", "https://telco.example/data");
    };
    browser.open("/console/offers/new");
    browser.fill("Name", "Autumn bundle");
    browser.fill("Value (CLV)", "50");
    browser.tick("SMS");
    browser.fill("SMS text", "More data? Reply YES, or STOP to opt out.");
    browser.tick("E-mail");
    browser.fill("E-mail subject", "More data");
    write_mail("More data");
    browser.choose("Another language", "German");
    browser.press("Add language");
    browser.fill("SMS text (German)", "Mehr Daten? Antworten Sie JA, oder STOP zum Abmelden.");
    browser.fill("E-mail subject (German)", "Mehr Daten");
    write_mail("Mehr Daten");
    browser.see_in_preview("Mehr Daten: 10 GB");
    browser.check_page("first-run-offer");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Published: ");
}

/// Returns the campaign's page, and how many customers are outside its control group.
fn launch(client: &Client, browser: &Browser, channel: &str) -> (String, usize) {
    browser.go("Campaigns");
    browser.press("New campaign");
    browser.fill("Name", channel);
    browser.press("Next");
    browser.choose("Offer", "Autumn bundle");
    browser.choose("Channel", channel);
    for _ in 0..3 {
        browser.press("Next");
    }
    browser.press("Launch now");
    browser.see("Completed");
    let counts = client.get(&format!("/v1/campaigns/{}", channel.to_lowercase())).ok()["counts"].take();
    (browser.current_path(), CUSTOMERS - counts["reasons"]["holdout"].as_u64().unwrap_or(0) as usize)
}

fn html(mail: &Json) -> &str {
    mail["parts"]["text/html"].as_str().expect("an HTML part")
}

fn check_is_branded(client: &Client, mail: &Json, unsubscribe_label: &str) {
    let header = mail["headers"]["list-unsubscribe"].as_str().expect("the header").trim_matches(['<', '>']);
    assert!(header.starts_with(client.server()), "{mail}");
    for expected in [header, unsubscribe_label, "Alpine Mobile AG, Bergweg 1"] {
        assert!(html(mail).contains(expected), "{expected}: {mail}");
    }
}

/// Why a message on this channel would be withheld.
fn withheld(client: &Client, person: &Person, channel: &str) -> Json {
    let preview = json!({"offer": "autumn-bundle", "customer": person.id, "channel": channel});
    client.json("POST", "/v1/message-previews", &preview).ok()["messages"][0]["not_sent"]["code"].take()
}

fn check_figures(browser: &Browser, page: &str, counts: [usize; 4], cost: &str) {
    let labels = ["Sent", "Clicked", "Accepted", "Unsubscribed"];
    let shown = labels.iter().zip(counts).filter(|(_, count)| *count > 0);
    let mut expected = Vec::from_iter(shown.map(|(label, count)| format!("{label} {count} ")));
    expected.push(format!("Cost {cost} "));
    until(&format!("{page} to show {expected:?}"), || {
        browser.open(page);
        let text = Vec::from_iter(browser.text().split_whitespace().map(str::to_owned)).join(" ");
        expected.iter().all(|figure| text.contains(figure)).then_some(())
    });
    browser.check_page(&format!("first-run-result-{}", page.rsplit('/').next().unwrap_or_default()));
}

/// The rest of the checklist, and a starter offer by e-mail.
fn try_a_test_customer(client: &Client, browser: &Browser, relay: &Relay) {
    browser.open("/console/setup");
    browser.press("Add customers");
    browser.fill("E-mail address", "ann@home.example");
    browser.fill("Customer ID", &Person::new(0).id);
    browser.tick("Has consented to marketing and profiling");
    browser.press("Add customer");
    assert!(browser.error_at("Customer ID").contains("exists already"));
    browser.check_page("first-run-customers");
    let id = "<script>ann";
    browser.fill("Customer ID", id);
    browser.press("Add customer");
    browser.see("Customer <script>ann is added");
    assert_eq!(client.get("/v1/customers/ann%40home.example/matches").ok()["customers"], json!([id]));

    let request =
        json!({"channel": "email", "direction": "outbound", "deliver": true, "offers": ["weekend-pass"]});
    client.decide("%3Cscript%3Eann", &request).ok();
    let mail = until("Ann's mail", || {
        relay.mails().into_iter().find(|mail| mail["envelope"][1] == "ann@home.example")
    });
    assert_eq!(mail["headers"]["subject"], "Weekend pass");
    assert!(html(&mail).contains("CHF 2.90"), "{mail}");
    check_is_branded(client, &mail, "Unsubscribe");

    browser.fill("Customer ID", "nobody");
    browser.press("Decide");
    assert!(browser.error_at("Customer ID").contains("No customer"));
    browser.fill("Customer ID", id);
    browser.press("Decide");
    browser.see("Estimated chance of acceptance");
    browser.check_page("first-run-decision");
    browser.press("Setup");
    browser.see("4 of 4 steps done");
    browser.go("Home");
    assert!(!browser.text().contains("steps done"));
    browser.show_html(html(&mail));
    browser.screenshot("first-run-starter-mail");
}

/// The pages of the menu, and some below them, answer without an error.
fn check_no_page_is_red(client: &Client, browser: &Browser) {
    let menu = browser.run("return [...document.querySelectorAll('nav a.item')].map(link => link.pathname)");
    let menu: Vec<String> = serde_json::from_value(menu).expect("paths");
    assert!(menu.len() > 10, "{menu:?}");
    let more = [
        "settings/general",
        "settings/pauses",
        "settings/replies",
        "settings/versions",
        "settings/contact-policy",
        "settings/attributes",
        "settings/events",
        "settings/outcomes",
        "settings/channels",
        "settings/partners",
        "settings/tokens",
        "settings/tokens/new",
        "settings/new/caps",
        "operations/events",
        "operations/messages",
        "reports/learning",
        "offers/new",
    ];
    for path in menu.into_iter().chain(more.map(|path| format!("/console/{path}"))) {
        let reply = client.get(&path);
        assert!(
            reply.status == 200 && !String::from_utf8_lossy(&reply.body).contains("notice bad"),
            "{path}: {reply}"
        );
    }
}
