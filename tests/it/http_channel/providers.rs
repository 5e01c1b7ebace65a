//! The manual's recipes for messaging providers, and the route that takes both receipts and replies.

use super::system::{Request, System};
use super::{Program, add, code_block, contact_state, deliver, gateway_token, response_with};
use crate::harness::node::free_port;
use crate::harness::{Client, Home, Node, Reply, rapport, until};
use serde_json::{Value as Json, json};
use std::fs;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

const MANUAL: &str = include_str!("../../../docs/how-to/connect-a-messaging-provider.md");
const NUMBER: &str = "+491701234567";
const DIGITS: &str = "491701234567";
/// A number that has opted out at the provider.
const LISTED_DIGITS: &str = "491709999999";
const TEXT: &str = "5 GB & \"more\"";

/// A node with a recipe's channel, the provider that it calls, and the customer Ann.
struct Site {
    channel: &'static str,
    token: String,
    provider: System,
    node: Node,
    _home: Home,
}

impl Site {
    /// The provider answers with `accepted`, in which `ID` is `m0` for the first message, then `m1`.
    fn start(heading: &str, channel: &'static str, origin: &str, accepted: Json, sections: &str) -> Site {
        let count = AtomicUsize::new(0);
        let provider = System::start(move |request| {
            if request.body.contains(LISTED_DIGITS) {
                return response_with(
                    400,
                    r#"{"code": 21610, "more_info": "https://www.twilio.com/docs/errors/21610"}"#,
                );
            }
            let id = format!("m{}", count.fetch_add(1, Ordering::Relaxed));
            response_with(200, &accepted.to_string().replace("ID", &id))
        });
        let recipe = code_block(MANUAL, heading, "yaml").replace(origin, &provider.url);
        // The tests send a second message without waiting for an answer to the first.
        let recipe = recipe.replacen("    kind: http\n", "    kind: http\n    question_gap: 0s\n", 1);
        Site::with_recipe(provider, channel, &recipe, sections)
    }

    fn with_recipe(provider: System, channel: &'static str, recipe: &str, sections: &str) -> Site {
        let home = home(channel, recipe, sections);
        let node = home.start();

        let token = gateway_token(&node);
        fs::write(home.path().join(format!("secrets/{channel}")), "key").unwrap();
        fs::write(home.path().join(format!("secrets/{channel}.callback")), &token).unwrap();
        add(&node, "ann", NUMBER, TEXT);
        Site { channel, token, provider, node, _home: home }
    }

    fn send(&self) -> Request {
        deliver(&self.node, "ann", self.channel);
        contact_state(&self.node, "ann", "sent");
        self.provider.requests().pop().unwrap()
    }

    fn callback_path(&self) -> String {
        format!("/v1/channels/{}/callbacks?access_token={}", self.channel, self.token)
    }

    /// Through a proxy, a request needs a token.
    fn call(&self, method: &str, path: &str, body: &str) -> Reply {
        self.node.client().send(method, path, &[("via", "1.1 proxy")], body.as_bytes())
    }

    fn call_back(&self, body: &str) -> Reply {
        let reply = self.call("POST", &self.callback_path(), body);
        assert_eq!(reply.status, 200, "{body}: {reply}");
        reply
    }

    fn has_opted_out(&self) -> bool {
        let request = json!({"channel": self.channel, "direction": "outbound", "look": true});
        self.node.client().decide("ann", &request).ok()["withheld"][0]["code"] == "consent"
    }
}

/// Its one offer sends the tag `note`.
fn home(channel: &str, recipe: &str, sections: &str) -> Home {
    let home = super::home("", "");
    let playbook = format!(
        "tenant: {{zone: UTC}}\ntags: [{{id: msisdn, type: string}}, {{id: note, type: string}}]\n\
         explore: {{start: 0, steady: 0, ramp: 1d}}\n\
         offers: [{{id: note, purpose: marketing, value: {{clv: 1}}, channels: [{channel}], \
         content: {{{channel}: {{template: spring, text: '{{{{ t.note }}}}'}}}}}}]\n\
         channels:\n{recipe}\n{sections}"
    );
    fs::write(home.path().join("playbook/all.yaml"), playbook).unwrap();
    home
}

fn whatsapp() -> Site {
    let keywords = code_block(MANUAL, "Declare the button's translations", "yaml") + "  de: {'yes': [ja]}\n";
    let accepted = json!({"messages": [{"id": "ID"}]});
    Site::start("## WhatsApp", "whatsapp", "https://graph.facebook.com", accepted, &keywords)
}

fn notification(list: &str, item: &Json) -> String {
    json!({"object": "whatsapp_business_account", "entry": [{"changes": [{"value": {list: [item]}}]}]})
        .to_string()
}

#[test]
fn whatsapp_registers_one_url_for_all_its_notifications() {
    let site = whatsapp();
    let handshake = "hub.mode=subscribe&hub.verify_token=any&hub.challenge=8215";
    assert_eq!(site.call("GET", &format!("{}&{handshake}", site.callback_path()), "").body, b"8215");
    assert_eq!(site.call("GET", &format!("/v1/channels/whatsapp/callbacks?{handshake}"), "").status, 401);

    let request = site.send();
    assert_eq!(request.header("authorization"), "Bearer key");
    let body: Json = serde_json::from_str(&request.body).unwrap();
    assert_eq!([&body["to"], &body["template"]["name"]], [NUMBER, "spring"]);
    assert_eq!(body["template"]["components"][0]["parameters"][0]["text"], TEXT);

    site.call_back(&notification("statuses", &json!({"id": "of-another-sender", "status": "delivered"})));
    site.call_back(&notification("messages", &json!({"from": DIGITS, "id": "r1", "image": {"id": "7"}})));
    site.call_back(&notification("errors", &json!({"code": 1})));
    contact_state(&site.node, "ann", "sent");
    site.call_back(&notification("statuses", &json!({"id": "m0", "status": "delivered"})));
    contact_state(&site.node, "ann", "delivered");
}

#[test]
fn every_way_to_stop_promotions_in_whatsapp_opts_out() {
    let site = whatsapp();
    site.send();
    let message = |id: &str, kind: &str, content: Json| {
        notification("messages", &json!({"from": DIGITS, "id": id, "type": kind, kind: content}))
    };
    let preference = |timestamp: u32, value: &str| {
        notification("user_preferences", &json!({"wa_id": DIGITS, "value": value, "timestamp": timestamp}))
    };

    for (body, expected) in [
        (message("r1", "text", json!({"body": "Hello"})), false),
        (message("r2", "button", json!({"text": "Stop promotions", "payload": "7"})), true),
        (message("r3", "text", json!({"body": "START"})), false),
        (preference(1, "stop"), true),
        (preference(2, "resume"), false),
        (message("r4", "interactive", json!({"button_reply": {"title": "Detener promociones"}})), true),
        (preference(2, "resume"), true),
    ] {
        site.call_back(&body);
        assert_eq!(site.has_opted_out(), expected, "{body}");
    }
}

#[test]
fn only_whatsapps_error_for_stopped_marketing_opts_out() {
    for (code, expected) in [(131_026, false), (131_050, true)] {
        let site = whatsapp();
        site.send();
        contact_state(&site.node, "ann", "sent");

        let status = json!({"id": "m0", "status": "failed", "errors": [{"code": code}]});
        site.call_back(&notification("statuses", &status));
        assert_eq!(site.has_opted_out(), expected, "{code}");
    }
}

#[test]
fn an_opt_out_for_an_unknown_message_applies_by_its_address_and_undoes_no_later_start() {
    let site = whatsapp();
    let opt_out = |recipient: &str| {
        let errors = json!([{"code": 131_050}]);
        let status =
            json!({"id": "unknown", "status": "failed", "recipient_id": recipient, "errors": errors});
        site.call_back(&notification("statuses", &status));
    };
    site.send();
    opt_out(DIGITS);
    assert!(site.has_opted_out());

    site.call_back(&notification(
        "messages",
        &json!({"from": DIGITS, "id": "r1", "text": {"body": "START"}}),
    ));
    opt_out(DIGITS);
    assert!(!site.has_opted_out());

    // Nobody has this number yet.
    opt_out("491705555555");
    assert_eq!(site.node.client().view("+491705555555")["consents"], json!([]));
    add(&site.node, "bob", "+491705555555", TEXT);
    let request = json!({"channel": "whatsapp", "direction": "outbound", "look": true});
    assert_eq!(site.node.client().decide("bob", &request).ok()["withheld"][0]["code"], "blocklisted");
}

/// The provider gives each of these answers in turn, until the node has reported its gateway as down, and then recovers.
fn assert_outages_lose_nothing(heading: &str, channel: &'static str, origin: &str, errors: &[(u16, String)]) {
    const PER_ERROR: usize = 20;
    let error = Arc::<Mutex<Option<(u16, String)>>>::default();
    let accepted = Arc::<Mutex<Vec<String>>>::default();
    let provider = System::start({
        let (error, accepted) = (Arc::clone(&error), Arc::clone(&accepted));
        move |request| match &*error.lock().unwrap() {
            Some((status, body)) => response_with(*status, body),
            None => {
                accepted.lock().unwrap().push(request.body.clone());
                response_with(200, "{}")
            }
        }
    });
    let recipe = code_block(MANUAL, heading, "yaml").replace(origin, &provider.url);
    let timing = "    timeout: 1s\n    retry_first: 2s\n    retry_most: 2s\n";
    let site = Site::with_recipe(provider, channel, &format!("{}\n{timing}", recipe.trim_end()), "");

    for (round, answer) in errors.iter().enumerate() {
        *error.lock().unwrap() = Some(answer.clone());
        let customers = Vec::from_iter((0..PER_ERROR).map(|ix| format!("+49171{round:03}{ix:04}")));
        for customer in &customers {
            add(&site.node, customer, customer, TEXT);
            deliver(&site.node, customer, channel);
        }
        until(&format!("an outage after {answer:?}"), || {
            (site.node.client().get("/v1/cluster").ok()["gateways"][0]["up"] == false).then_some(())
        });

        *error.lock().unwrap() = None;
        customers.iter().for_each(|customer| contact_state(&site.node, customer, "sent"));
        assert_eq!(accepted.lock().unwrap().len(), (round + 1) * PER_ERROR);
    }
}

#[test]
fn whatsapps_errors_of_account_and_rate_lose_no_message() {
    let error =
        |code| (400, json!({"error": {"message": format!("(#{code}) A limit"), "code": code}}).to_string());
    let errors = [4, 80_007, 130_429, 131_042, 131_048, 131_056, 131_057, 132_015].map(error);
    assert_outages_lose_nothing("## WhatsApp", "whatsapp", "https://graph.facebook.com", &errors);
}

#[test]
fn an_unpaid_account_that_whatsapp_reports_by_receipt_loses_no_message() {
    let site = whatsapp();
    site.send();
    let receipt = json!({"id": "m0", "status": "failed", "errors": [{"code": 131_042}]});
    for _ in 0..2 {
        site.call_back(&notification("statuses", &receipt));
    }

    let outbox = site.node.client().view("ann")["outbox"].take();
    assert_eq!(
        (outbox["deferred"].as_array().unwrap().len(), &outbox["unsent"]),
        (1, &json!([])),
        "{outbox}"
    );
}

#[test]
fn twilios_errors_of_account_and_rate_lose_no_message() {
    let errors = [401, 402, 429].map(|status| (status, "{}".to_owned()));
    assert_outages_lose_nothing("## Twilio", "sms", "https://api.twilio.com", &errors);
}

#[test]
fn infobips_errors_of_account_lose_no_message() {
    let error =
        |name| (200, json!({"messages": [{"status": {"groupName": "REJECTED", "name": name}}]}).to_string());
    let errors = ["REJECTED_NOT_ENOUGH_CREDITS", "REJECTED_PREPAID_PACKAGE_EXPIRED"].map(error);
    assert_outages_lose_nothing("## Infobip", "sms", "https://ACCOUNT.api.infobip.com", &errors);
}

#[test]
fn a_whatsapp_button_answers_its_own_message_and_no_other() {
    let site = whatsapp();
    let contacts = [1, 2].map(|count| {
        let contact_id = deliver(&site.node, "ann", "whatsapp");
        until("the message", || (site.provider.requests().len() == count).then_some(()));
        contact_id
    });
    let press = |id: &str, from: Option<&str>, text: &str, message: &str| {
        site.call_back(&notification(
            "messages",
            &json!({"from": from, "id": id, "button": {"text": text}, "context": {"id": message}}),
        ));
    };
    let answered = || site.node.client().view("ann")["answers"][0]["contact_id"].clone();

    press("r1", Some(DIGITS), "Ja", "of-another-sender");
    assert_eq!(answered(), Json::Null);
    press("r2", Some(DIGITS), "Ja", "m0");
    assert_eq!(answered(), contacts[0]);

    for (id, from, text, message, expected) in [
        ("r3", None, "Stop promotions", "m1", true),
        ("r4", Some(DIGITS), "START", "of-another-sender", false),
        ("r5", Some(DIGITS), "STOP", "of-another-sender", true),
    ] {
        press(id, from, text, message);
        assert_eq!(site.has_opted_out(), expected, "{id}");
    }
}

#[test]
fn twilios_error_for_an_opted_out_recipient_is_a_stop() {
    let site = Site::start("## Twilio", "sms", "https://api.twilio.com", json!({"sid": "ID"}), "");
    site.send();
    let receipt = "MessageSid=m0&MessageStatus=failed&ErrorCode=21610";
    site.call_back(receipt);
    contact_state(&site.node, "ann", "failed");
    assert!(site.has_opted_out());

    site.call_back("MessageSid=r1&From=%2B491701234567&Body=START");
    site.call_back(receipt);
    assert!(!site.has_opted_out(), "a repeated receipt undoes no START");

    site.node.client().tag("ann", &json!({"msisdn": format!("+{LISTED_DIGITS}")})).ok();
    deliver(&site.node, "ann", "sms");
    until("the opt-out", || site.has_opted_out().then_some(()));
}

#[test]
fn twilio_gets_xml_back_and_only_its_incoming_messages_are_replies() {
    let site = Site::start("## Twilio", "sms", "https://api.twilio.com", json!({"sid": "ID"}), "");
    let body = site.send().body;
    assert!(body.contains("&To=%2B491701234567&Body=5%20GB%20%26%20%22more%22&"), "{body}");
    assert!(body.contains("&ValidityPeriod=36000&"), "{body}");
    assert!(body.ends_with(&format!("%2Fcallbacks%3Faccess_token%3D{}", site.token)), "{body}");

    site.call_back("MessageSid=m0&MessageStatus=undelivered&From=4711&To=%2B491701234567");
    contact_state(&site.node, "ann", "failed");
    assert!(!site.has_opted_out());

    let stop = "MessageSid=r1&SmsStatus=received&From=%2B491701234567&To=4711&Body=Stop";
    let reply = site.call_back(stop);
    assert_eq!(reply.body, b"<Response></Response>");
    assert_eq!(reply.header("content-type"), "text/xml");
    assert!(site.has_opted_out());

    let separate_route = site.callback_path().replace("/callbacks", "/replies");
    assert_eq!(site.call("POST", &separate_route, stop).header("content-type"), "text/xml");
}

#[test]
fn infobip_posts_receipts_and_replies_in_lists_of_the_same_name() {
    let accepted = json!({"messages": [{"messageId": "ID", "status": {"groupName": "PENDING"}}]});
    let site = Site::start("## Infobip", "sms", "https://ACCOUNT.api.infobip.com", accepted, "");
    let request = site.send();
    assert_eq!(request.header("authorization"), "App key");
    let message = serde_json::from_str::<Json>(&request.body).unwrap()["messages"][0].take();
    assert_eq!([&message["destinations"][0]["to"], &message["content"]["text"]], [DIGITS, TEXT]);
    let minutes = message["options"]["validityPeriod"]["amount"].as_i64().unwrap();
    assert!((1_430..=1_440).contains(&minutes), "{minutes}");
    assert_eq!(
        message["webhooks"]["delivery"]["url"],
        format!("https://rapport.example{}", site.callback_path())
    );

    let receipt = json!({"messageId": "m0", "to": DIGITS, "status": {"groupName": "DELIVERED"}});
    site.call_back(&json!({"results": [receipt]}).to_string());
    contact_state(&site.node, "ann", "delivered");
    assert!(!site.has_opted_out());

    // A bad item fails the call, but not the STOP after it.
    let replies = json!({"results": [{"text": "Hi"}, {"messageId": "r1", "from": DIGITS, "text": "STOP"}]});
    assert_eq!(site.call("POST", &site.callback_path(), &replies.to_string()).status, 400);
    assert!(site.has_opted_out());
}

#[test]
fn a_ussd_session_shows_an_offer_and_reports_the_choice() {
    tests::needs!("python3");
    let sections = "suppress: [{on: rejected, scope: offer, then: 30d}]";
    let home = home("ussd", &code_block(MANUAL, "## USSD", "yaml"), sections);
    let node = home.start();
    let other_number = "+491707654321";
    for number in [NUMBER, other_number] {
        add(&node, number, number, TEXT);
    }

    let create =
        ["access", "token", "create", "--name", "ussd", "--role", "channel", "--server", node.server()];
    let token = rapport(&create).assert_success().stdout;
    let port = free_port().to_string();
    let mut command = Command::new("python3");
    command.args(["-c", &code_block(MANUAL, "## USSD", "python")]).env("no_proxy", "*");
    command.envs([
        ("PORT", port.as_str()),
        ("RAPPORT_SERVER", node.server()),
        ("RAPPORT_TOKEN", token.trim()),
    ]);
    let _adapter = Program(command.spawn().unwrap());
    let gateway = Client::new(&format!("http://127.0.0.1:{port}"));
    until("the adapter", || gateway.try_get("/").ok());

    let menu = format!("CON {TEXT}\n1. Buy\n2. No, thanks");
    for (session, number, text, expected) in [
        // A code that ends in 1 buys nothing before the offer is shown.
        ("s1", NUMBER, "1", menu.as_str()),
        ("s1", NUMBER, "1*9", menu.as_str()),
        ("s1", NUMBER, "1*9*1", "END Thank you."),
        ("s1", NUMBER, "1*9*1", "END Thank you."),
        ("s2", other_number, "", menu.as_str()),
        ("s2", other_number, "2", "END Thank you."),
        ("s3", other_number, "", "END There is no offer for you today."),
    ] {
        let form = format!("sessionId={session}&phoneNumber={}&text={text}", number.replace('+', "%2B"));
        assert_eq!(
            String::from_utf8(gateway.send("POST", "/", &[], form.as_bytes()).body).unwrap(),
            expected,
            "{form}"
        );
    }
    until("one acceptance", || (node.client().get("/v1/kpis").ok()["total"]["accepted"] == 1).then_some(()));
}
