//! Texts of offers and journeys are rendered completely or not presented.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, map, playbook_of, request};
use crate::journeys::{advance_time, ended};
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Value;

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

/// What is sent of the coupon, the only offer for somebody of unknown age, or why nothing is.
fn sent(content: &str, tags: &[(&str, Value)]) -> Result<Value, Vec<String>> {
    let written = "content: {sms: {text: A coffee}, email: {text: A coffee}, push: {text: A coffee}}";
    let mut ann = Subject::consenting(with_channels(&[(written, content)]));
    for (tag, value) in tags {
        ann.tag(tag, value.clone());
    }
    let Outcome { mut effects, reply, .. } = ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));
    let Reply::Decision(decision) = reply else { panic!("{reply:?}") };
    match effects.dispatches.pop() {
        Some(message) => Ok(message.content),
        None => Err(decision.withheld.iter().map(|withheld| withheld.code.to_string()).collect()),
    }
}

#[test]
fn a_message_is_fully_rendered_or_not_sent() {
    let calls = ("calls", Value::Int(7));
    let check =
        |content: &str, tags: &[(&str, Value)], expected: Option<&str>| match (sent(content, tags), expected)
        {
            (Ok(content), Some(expected)) => assert_eq!(content, map(&[("text", text(expected))])),
            (Err(codes), None) => assert!(codes.contains(&"no_text".to_owned()), "{codes:?}"),
            (found, _) => panic!("{content}: {found:?}"),
        };
    let asks = "content: {sms: {text: \"Hi! After {{ t.calls }} calls, a coffee\"}}";
    check(asks, &[calls], Some("Hi! After 7 calls, a coffee"));
    check(asks, &[], None);
    check("content: {sms: {text: \"After {{ t.calls | 'many' }} calls\"}}", &[], Some("After many calls"));
    check("content: {default: {text: A coffee}}", &[], Some("A coffee"));
    check("content: {push: {text: A coffee}}", &[], None);
    check("content: {sms: {text: \" \"}}", &[], None);
    assert_eq!(sent("title: A coffee", &[]), Ok(map(&[("title", text("A coffee"))])));
}

#[test]
fn inbound_content_omits_unrenderable_fields_while_any_remain() {
    let offers = "tags: [{id: mb, type: int}]\nexplore: {start: 0, steady: 0, ramp: 1d}\noffers:\n  \
         - {id: a, value: {clv: 1}, content: {app: {title: Data, body: \"For {{ t.mb }} MB.\"}}}\n  \
         - {id: b, value: {clv: 1}, content: {app: {title: \"{{ t.mb }} MB\"}}}\n  \
         - {id: c, value: {clv: 1}}\n";
    let mut ann = Subject::consenting(playbook_of(offers));
    let decision = ann.decide("app", Direction::Inbound);
    let mut shown: Vec<_> = decision.items.iter().map(|item| (&*item.offer, item.content.clone())).collect();
    shown.sort_by_key(|(offer, _)| *offer);
    assert_eq!(shown, [("a", map(&[("title", text("Data"))])), ("c", map(&[("title", text("c"))]))]);
    assert_eq!(
        decision.withheld.iter().map(|withheld| (&*withheld.code, withheld.offers)).collect::<Vec<_>>(),
        [("no_text", 1)]
    );
    ann.tag("mb", Value::Int(5));
    assert_eq!(ann.decide("app", Direction::Inbound).items.len(), 3);
}

/// What the web shows of the only offer at a placement.
fn shown(offer: &str, placement: Option<&str>, language: Option<&str>) -> Value {
    let playbook = format!(
        "tags: [{{id: mb, type: int}}, {{id: language, type: string}}]\nlanguages: {{tag: language}}\n\
         channels: {{web: {{kind: inbound}}, desk: {{kind: inbound}}}}\noffers: [{{id: a, value: {{clv: 1}}, {offer}}}]\n\
         texts: [{{id: more, web: {{title: More}}, desk: Shall I add more?, default: More data}}]"
    );
    let mut ann = Subject::consenting(playbook_of(&playbook));
    ann.tag("mb", Value::Int(5));
    if let Some(language) = language {
        ann.tag("language", text(language));
    }
    let decision_request =
        DecisionRequest { placement: placement.map(Into::into), ..request("web", Direction::Inbound) };
    ann.decide_with(decision_request).items.remove(0).content
}

#[test]
fn a_placement_has_a_content_of_its_own() {
    let offer = "content: {web: {title: Web}, \"Web: top\": {title: Top}}, variants: [{language: de, content: {\"web:top\": {title: Oben}}}]";
    let check = |placement: Option<&str>, language: Option<&str>, expected: &str| {
        assert_eq!(shown(offer, placement, language), map(&[("title", text(expected))]), "{placement:?}");
    };
    check(None, None, "Web");
    check(Some("top"), None, "Top");
    check(Some("side"), None, "Web");
    check(Some("top"), Some("de"), "Oben");
}

#[test]
fn shared_text_can_be_referenced_many_times() {
    let check = |content: &str, expected: &[(&str, Value)]| {
        assert_eq!(shown(&format!("title: A, content: {content}"), None, None), map(expected), "{content}");
    };
    check("{web: {text: more}}", &[("title", text("More"))]);
    check("{default: {text: more}}", &[("title", text("More"))]);
    check(
        "{web: {text: more, title: Most, link: /more}}",
        &[("link", text("/more")), ("title", text("Most"))],
    );
    check("{web: {text: More of it}}", &[("text", text("More of it"))]);
}

#[test]
fn a_title_is_filled_where_a_customer_sees_it() {
    assert_eq!(shown("title: \"{{ t.mb }} MB\"", None, None), map(&[("title", text("5 MB"))]));
}

#[test]
fn a_journeys_message_includes_its_event_fields_or_is_not_sent() {
    let playbook = "tags: [{id: first_name, type: string}]\nevents: [{type: ordered, data: {order: \"string?\", parts: int}}]\n\
         offers: [{id: a, value: {clv: 1}}]\nchannels: {sms: {kind: file, path: sms}}\njourneys:\n  - id: thanks\n    \
         entry: {on: ordered, reentry: never}\n    steps:\n      - {id: rest, wait: {for: 1h}, then: tell}\n      \
         - {id: tell, message: {channel: sms, purpose: service, content: {text: \"{{ t.first_name | 'Hello' }}, order {{ event.order }} has {{ event.parts }} parts\"}}, then: end, else: failed}\n      \
         - {id: failed, exit: untold}\n";
    let check = |name: Option<&str>, order: Option<&str>, expected: Option<&str>| {
        let mut ann = Subject::new(playbook_of(playbook));
        if let Some(name) = name {
            ann.tag("first_name", text(name));
        }
        let order = order.map(|order| ("order", text(order)));
        let data: Vec<_> = order.into_iter().chain([("parts", Value::Int(1200))]).collect();
        ann.event("ordered", &data);
        advance_time(&mut ann, HOUR_MS);
        let customer = ann.customer();
        let contents: Vec<_> = customer.outbox.waiting().map(|message| message.content.clone()).collect();
        assert_eq!(
            contents,
            expected
                .map(|expected_text| map(&[("text", text(expected_text))]))
                .into_iter()
                .collect::<Vec<_>>()
        );
        let unsent: Vec<_> =
            customer.outbox.unsent().iter().map(|message| (&*message.code, &*message.detail)).collect();
        match expected {
            Some(_) => assert_eq!(unsent, []),
            None => {
                let detail = "event.order is not known, and its text has no default for it";
                assert_eq!(unsent, [("no_text", detail)]);
                assert_eq!(ended(&ann), [("thanks".into(), "untold".into())]);
            }
        }
    };
    check(Some("Zoë {{ t.x }} 🙂"), Some("A-1"), Some("Zoë {{ t.x }} 🙂, order A-1 has 1200 parts"));
    check(None, Some("A-1"), Some("Hello, order A-1 has 1200 parts"));
    check(Some("Ann"), None, None);
}
