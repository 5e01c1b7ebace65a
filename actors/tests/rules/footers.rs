//! A channel's opt-out footer: which messages have it, and where it counts.

use crate::delivery::to_deliver;
use crate::fixture::{Subject, map, playbook_of};
use compiler::compile::compile;
use engine::rendering::large_content::expand;
use engine::rendering::links::UNSIGNED_LINK;
use engine::turn::Command;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::{Dictionary, Value};

fn source(footer: &str, offer: &str) -> String {
    format!(
        "tags: [{{id: name, type: string}}]\n\
         channels: {{sms: {{kind: file, path: s, cost: 0.05, footer: {footer}}}, push: {{kind: file, path: p}}}}\n\
         offers: [{{id: a, kind: info, title: A, value: {{clv: 1}}, {offer}}}]\n"
    )
}

/// The content that the channel's gateway gets, and the parts that are charged for it.
fn send(source: &str, channel: &str) -> (Value, u32) {
    let mut ann = Subject::consenting(playbook_of(source));
    let request = DecisionRequest { purpose: None, ..to_deliver(channel) };
    let effects = ann.apply(&Command::Decide(Box::new(request))).effects;
    let content = expand(&effects.dispatches[0].content, &ann.active.playbook).expect("a template");
    (content.into_owned(), effects.contacts[0].charge.expect("charged").parts)
}

fn texts(fields: &[(&str, &str)]) -> Value {
    map(&Vec::from_iter(fields.iter().map(|(name, text)| (*name, Value::Text((*text).to_owned())))))
}

/// The errors, or else the warnings.
fn diagnostics(source: &str) -> String {
    let compiled = compile(&[("p.yaml".into(), source.into())], &Dictionary::default());
    let found = compiled.map_or_else(|errors| errors, |compiled| compiled.warnings);
    Vec::from_iter(found.into_iter().map(|diagnostic| diagnostic.message)).join("\n")
}

#[test]
fn only_the_channels_outbound_marketing_has_the_footer() {
    let hello = "content: {default: {text: Hello}}";
    let check = |keys: &str, channel: &str, expected: &str| {
        let (content, _) = send(&source("Stop", &format!("{hello}, {keys}")), channel);
        assert_eq!(content, texts(&[("text", expected)]), "{keys} by {channel}");
    };
    check("purpose: marketing", "sms", "Hello\nStop");
    check("purpose: marketing", "push", "Hello");
    check("purpose: service", "sms", "Hello");
    check("purpose: regulatory", "sms", "Hello");

    for (direction, expected) in [(Direction::Outbound, "Hello\nStop"), (Direction::Inbound, "Hello")] {
        let mut ann = Subject::consenting(playbook_of(&source("Stop", hello)));
        assert_eq!(ann.decide("sms", direction).items[0].content, texts(&[("text", expected)]));
    }
}

#[test]
fn every_form_of_content_has_the_footer_once() {
    let check = |content: &str, expected: &[(&str, &str)]| {
        let (sent, _) = send(&source("Stop & go", &format!("content: {content}")), "sms");
        assert_eq!(sent, texts(expected), "{content}");
    };
    check("{sms: {text: Hi. Stop & go}}", &[("text", "Hi. Stop & go")]);
    check("{sms: {title: T, body: Hi}}", &[("title", "T"), ("body", "Hi\nStop & go")]);
    check("{}", &[("title", "A"), ("text", "A\nStop & go")]);
    check("{sms: {html: <BODY>Hi</BODY>}}", &[("html", "<BODY>Hi<p>Stop &amp; go</p></BODY>")]);

    // A large content is stored as a reference to its template.
    let long = "x".repeat(5_000);
    check(&format!("{{sms: {{text: {long}}}}}"), &[("text", &format!("{long}\nStop & go"))]);

    let (linked, _) = send(&source("'Stop: {{ unsubscribe_url }}'", "content: {sms: {text: Hi}}"), "sms");
    assert_eq!(linked, texts(&[("text", &format!("Hi\nStop: {UNSIGNED_LINK}"))]));
}

#[test]
fn the_footer_counts_in_parts_and_in_their_warning() {
    let offer = |chars: usize, keys: &str| {
        source("Stop", &format!("{keys}content: {{sms: {{text: {}}}}}", "a".repeat(chars)))
    };
    for fitting in [offer(155, ""), offer(160, "purpose: service, ")] {
        assert_eq!((send(&fitting, "sms").1, diagnostics(&fitting)), (1, String::new()));
    }

    assert_eq!(send(&offer(156, ""), "sms").1, 2);
    let warning = diagnostics(&offer(156, ""));
    assert!(warning.contains("footer and the longest names and amounts it has 161 characters"), "{warning}");

    let polish = format!("variants: [{{language: pl, content: {{sms: {{text: {}}}}}}}]", "a".repeat(70));
    let warning = diagnostics(&source("{default: Stop, pl: Wyślij STOP}", &polish));
    assert!(warning.contains("82 characters and is sent in 2 parts"), "{warning}");
}

#[test]
fn an_unusable_footer_is_refused() {
    let check = |source: &str, expected: &str| {
        let found = diagnostics(source);
        assert!(found.contains(expected), "{source}: {found}");
    };
    check(&source("{de: Stopp}", ""), "its footer has only translations");
    check(&source("' '", ""), "is empty or too long");
    check(&source(&"a".repeat(513), ""), "is empty or too long");
    check(&source("'{{ t.name }}'", ""), "has a placeholder or a condition");
    check(&source("'{% if true %}a{% endif %}'", ""), "has a placeholder or a condition");
    check(&source("Stop", "").replace("file, path: s, cost: 0.05", "inbound"), "sends no messages");
}
