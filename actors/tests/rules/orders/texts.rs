//! An order sends its confirmation and its apology once, and neither while it is in doubt. See also `tests/scenarios/order-texts`.

use super::{accept, dispatched, fire_timer, last, only, outcome_of, report};
use crate::fixture::{Subject, at, playbook_of};
use compiler::compile::compile;
use engine::sending::dispatch_report::DispatchResult;
use engine::turn::outcome::Outcome;
use learning::active::PlaybookState;
use playbook::Dictionary;
use playbook::base::timestamp::MINUTE_MS;
use playbook::base::value::Value;

const TEXTS: &str = r#"
    on_done: {channel: sms, content: {text: "Done {{ order.days }}"}}
    on_failed: {channel: sms, content: {text: Sorry}}"#;

fn source(texts: &str) -> String {
    format!(
        r#"
tenant: {{zone: UTC}}
tags: [{{id: debt, type: int, private: true}}]
events: [{{type: begin}}]
channels: {{app: {{kind: inbound}}, sms: {{kind: file, path: s}}, crm: {{kind: webhook, url: "http://crm/"}}}}
offers:
  - {{id: pass-7, title: A pass, purpose: service, value: {{clv: 2}}, order: pass}}
orders:
  - id: pass
    to: crm
    data: {{days: "7", risk: "t.debt * 2"}}{texts}
"#
    )
}

fn customer(source: &str) -> Subject {
    let mut ann = Subject::new(playbook_of(source));
    ann.now = at("2031-03-03T12:00:00Z");
    ann.consent_all();
    ann
}

fn publish(ann: &mut Subject, source: &str) {
    ann.active = PlaybookState::new(playbook_of(source), ann.now);
}

/// Lets the gateway take the outcome's messages, and those queued behind them. Returns their texts.
fn sent(ann: &mut Subject, outcome: &Outcome) -> Vec<String> {
    let mut texts = Vec::new();
    for message in outcome.effects.dispatches.iter().filter(|message| message.order.is_none()) {
        texts.push(message.content.at("text").and_then(Value::as_text).expect("a text").to_owned());
        let next = dispatched(ann, message, DispatchResult::Sent);
        texts.extend(sent(ann, &next));
    }
    texts
}

/// Reports a result of the latest order a minute later. Returns the texts that this sends.
fn finish(ann: &mut Subject, is_done: bool) -> Vec<String> {
    ann.wait(MINUTE_MS);
    let key = last(ann).key;
    let now = ann.now;
    let outcome = report(ann, &key, is_done, Some(now));
    sent(ann, &outcome)
}

/// Lets the order that an acceptance has placed time out.
fn time_out(ann: &mut Subject, accepted: &Outcome) -> Outcome {
    dispatched(ann, only(accepted), DispatchResult::Sent);
    let outcome = fire_timer(ann);
    assert!(last(ann).is_in_doubt());
    outcome
}

#[test]
fn each_text_is_sent_once_however_the_result_is_corrected() {
    let check = |results: &[bool], expected: &[&str]| {
        let mut ann = customer(&source(TEXTS));
        accept(&mut ann);
        let texts = Vec::from_iter(results.iter().flat_map(|is_done| finish(&mut ann, *is_done)));
        assert_eq!(texts, expected, "{results:?}");
    };
    check(&[true, true], &["Done 7"]);
    check(&[false, false], &["Sorry"]);
    check(&[false, true, false, true], &["Sorry", "Done 7"]);
    check(&[true, false, true], &["Done 7", "Sorry"]);
}

#[test]
fn an_apology_that_still_waits_is_dropped_once_the_order_is_done() {
    let quiet = format!("{}quiet_hours: [{{match: 'true', local: ['11:00-15:00']}}]", source(TEXTS));
    let mut ann = customer(&quiet);
    accept(&mut ann);
    assert!(finish(&mut ann, false).is_empty() && finish(&mut ann, true).is_empty());

    publish(&mut ann, &quiet.replace("Done", "Corrected"));
    let woken = fire_timer(&mut ann);
    assert_eq!(sent(&mut ann, &woken), ["Corrected 7"]);
}

#[test]
fn an_order_in_doubt_sends_nothing_and_is_listed_until_its_result() {
    let mut ann = customer(&source(TEXTS));
    let accepted = accept(&mut ann);

    let timed_out = time_out(&mut ann, &accepted);
    assert!(timed_out.effects.dispatches.is_empty());
    let facts = timed_out.effects.facts.iter().filter(|fact| fact.kind.as_str() == "delivery");
    assert_eq!(facts.count(), 1);
    let listed = ann.customer().outbox.unsent().to_vec();
    assert!(listed.len() == 1 && listed[0].doubtful && listed[0].needs_attention(), "{listed:?}");
    assert!(listed[0].origin.is_some());

    assert_eq!(finish(&mut ann, true).len(), 1);
    assert_eq!(ann.customer().outbox.unsent(), []);
}

#[test]
fn with_recheck_an_order_in_doubt_blocks_a_steps_retry() {
    let journey = "journeys: [{id: sell, purpose: service, entry: {on: begin}, steps: [
        {id: offer, offer: pass-7, on_accept: book, on_ignore: {after: 1d, then: end}},
        {id: book, order: pass, wait_in_doubt: false, then: end, else: rest}, {id: rest, wait: {for: 1d}, then: book}]}]";

    for (recheck, order_count) in [(true, 1), (false, 2)] {
        let mut ann = customer(&(source(&format!("\n    recheck: {recheck}")) + journey));
        ann.event("begin", &[]);
        let accepted = accept(&mut ann);
        time_out(&mut ann, &accepted);

        fire_timer(&mut ann);
        assert_eq!(ann.customer().orders().all().len(), order_count);
    }
}

#[test]
fn only_instances_and_orders_that_began_with_a_text_send_it() {
    let journey = "journeys: [{id: sell, purpose: service, entry: {on: begin}, steps: [
        {id: offer, offer: pass-7, on_accept: book, on_ignore: {after: 1d, then: end}},
        {id: book, order: pass, then: tell, else: end},
        {id: tell, message: {channel: sms, purpose: service, content: {text: Step}}, then: end}]}]";

    // The texts are published before the entry, before the acceptance, or before the result.
    for (stage, expected) in [(0, &["Done 7", "Step"][..]), (1, &["Step"]), (2, &["Step"])] {
        for own_order in [", order: pass}", "}"] {
            let playbook = |texts| source(texts).replace(", order: pass}", own_order) + journey;
            let mut ann = customer(&playbook(""));
            let publish_at = |ann: &mut Subject, now: usize| {
                if now == stage {
                    publish(ann, &playbook(TEXTS));
                }
            };

            publish_at(&mut ann, 0);
            ann.event("begin", &[]);
            publish_at(&mut ann, 1);
            assert!(outcome_of(&accept(&mut ann)).applied);
            publish_at(&mut ann, 2);
            assert_eq!(finish(&mut ann, true), expected, "stage {stage}, {own_order}");
        }
    }
}

#[test]
fn an_offers_text_replaces_only_that_of_the_order_that_fulfils_it() {
    let journey = "journeys: [{id: sell, purpose: service, entry: {on: begin}, steps: [
        {id: offer, offer: pass-7, on_accept: book, on_ignore: {after: 1d, then: end}},
        {id: book, order: pass, then: renew}, {id: renew, order: pass, then: end}]}]";
    let own = "on_done: {channel: sms, content: {text: 'Own {{ order.days }}'}}}";
    let mut ann = customer(&(source(TEXTS).replace("order: pass}", own) + journey));
    ann.event("begin", &[]);
    accept(&mut ann);

    assert_eq!(finish(&mut ann, true), ["Own 7"]);
    assert_eq!(finish(&mut ann, true), ["Done 7"]);
}

#[test]
fn a_merged_customers_order_is_confirmed_to_the_survivor() {
    let mut bob = Subject::named("bob", playbook_of(&source(TEXTS)));
    bob.consent_all();
    accept(&mut bob);

    let mut ann = Subject::consenting(playbook_of(&source(TEXTS)));
    ann.absorb(&bob);
    assert_eq!(finish(&mut ann, true), ["Done 7"]);
}

#[test]
fn a_field_whose_tag_has_become_private_is_not_sent() {
    let private = source(&TEXTS.replace("order.days", "order.risk | default: 'hidden'"));
    let mut ann = customer(&private.replace(", private: true", ""));
    ann.tag("debt", Value::Int(50));
    accept(&mut ann);

    // The playbook compiles only because the text now belongs to an offer whose order is unknown.
    publish(
        &mut ann,
        &source("").replace(
            "order: pass}",
            "on_done: {channel: sms, content: {text: \"Own {{ order.risk | default: 'hidden' }}\"}}}",
        ),
    );
    assert_eq!(finish(&mut ann, true), ["Own hidden"]);
}

#[test]
fn validation_reports_texts_that_would_not_work() {
    let on_offer =
        |field: &str| format!("on_done: {{channel: sms, content: {{text: '{{{{ {field} }}}}'}}}}}}");
    let with_order = |field: &str| format!("order: pass, {}", on_offer(field));

    for (from, to, expected) in [
        ("order.days", "order.day".to_owned(), "order pass has no field day; did you mean days?"),
        ("order.days", "order.risk".to_owned(), "field risk of order pass is computed from a private tag"),
        ("order.days", "t.debt".to_owned(), "tag debt is private"),
        ("order.days", "event.days".to_owned(), "write {{ t.<tag> }} or {{ order.<field> }}"),
        ("order.days", "order.days | sparkle".to_owned(), "not a valid filter"),
        ("text: Sorry", "text: '{{ order.code }}'".to_owned(), "on_failed: order pass has no field code"),
        ("channel: sms", "channel: smss".to_owned(), "did you mean sms?"),
        ("order: pass}", with_order("order.risk"), "offer pass-7, on_done: field risk of order pass"),
        ("order: pass}", on_offer("order.days"), "is never sent"),
    ] {
        let files = [("p.yaml".to_owned(), source(TEXTS).replace(from, &to))];
        let diagnostics = compile(&files, &Dictionary::default())
            .map_or_else(|errors| errors, |compiled| compiled.warnings);
        let is_reported = diagnostics.iter().any(|diagnostic| diagnostic.to_string().contains(expected));
        assert!(is_reported, "{to}: {diagnostics:?}");
    }
}
