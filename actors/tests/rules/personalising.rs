//! What a customer who consents to marketing, but not to profiling, gets, and how the rest is explained.

use crate::delivery::to_deliver;
use crate::fixture::{Subject, playbook_of};
use compiler::compile::compile;
use engine::journeys::entry::RunEntry;
use engine::profile::tags::TagPatch;
use engine::turn::{Command, Reply};
use playbook::Dictionary;
use playbook::base::consent::ConsentState;
use playbook::base::value::Value;

const PLAYBOOK: &str = r#"
languages: {tag: language}
explore: {start: 0, steady: 0, ramp: 1d}
tags:
  - {id: language, type: string, personalises: true}
  - {id: name, type: string, personalises: true}
  - {id: town, type: string}
  - {id: balance, type: number}
events: [{type: joined}]
channels: {sms: {kind: file, path: sms}}
offers:
  - id: sale
    value: {clv: 1}
    content: {sms: {text: "Hi {{ t.name | 'you' }}"}}
    variants: [{language: de, content: {sms: {text: "GERMAN"}}}]
journeys:
  - id: hello
    entry: {on: joined}
    steps:
      - id: greet
        message:
          channel: sms
          purpose: marketing
          content: {text: "Hi {{ t.name | 'you' }}"}
          variants: [{language: de, content: {text: "GERMAN"}}]
        then: end
  - {id: low, entry: {when: "t.balance < 1"}, steps: [{id: done, exit: done}]}
"#;
const GERMAN: &str = "Hallo {{ t.name | 'du' }} in {{ t.town | 'Stadt' }}{% if has(t.name) %}!{% endif %}";
const MARKETING: &[&str] = &["marketing"];
const BOTH: &[&str] = &["marketing", "profiling"];

fn customer(changes: &[(&str, &str)], purposes: &[&str]) -> Subject {
    let mut source = PLAYBOOK.to_owned();
    for (from, to) in changes {
        assert!(source.contains(from), "{from}");
        source = source.replace(from, to);
    }

    let mut ann = Subject::new(playbook_of(&source.replace("GERMAN", GERMAN)));
    for purpose in purposes {
        ann.consent(purpose, "any", ConsentState::Granted);
    }
    for (tag, value) in [("language", "de"), ("name", "Ann"), ("town", "Ulm")] {
        ann.tag(tag, Value::Text(value.into()));
    }
    ann
}

/// The texts of the offer and of the journey's message.
fn texts(changes: &[(&str, &str)], purposes: &[&str]) -> Vec<String> {
    let mut ann = customer(changes, purposes);
    ann.decide_with(to_deliver("sms"));
    ann.event("joined", &[]);

    let text = |content: &Value| content.at("text").and_then(Value::as_text).expect("a text").to_owned();
    ann.customer().outbox.waiting().map(|message| text(&message.content)).collect()
}

#[test]
fn placeholders_and_the_language_need_no_consent_to_profiling_but_conditions_do() {
    assert_eq!(texts(&[], BOTH), ["Hallo Ann in Ulm!"; 2]);
    assert_eq!(texts(&[], MARKETING), ["Hallo Ann in Stadt"; 2]);
    assert_eq!(texts(&[(", personalises: true", "")], MARKETING), ["Hi you"; 2]);

    let rule = ("    value: {clv: 1}", "    value: {clv: 1}\n    rules: {eligible: \"t.language == 'de'\"}");
    let decision = customer(&[rule], MARKETING).decide_with(to_deliver("sms"));
    assert_eq!(&*decision.withheld[0].code, "missing_tag");
}

#[test]
fn a_tags_own_consent_and_purposes_still_apply() {
    let name = ("id: name,", "id: name, basis: consent, consent: location,");
    assert_eq!(texts(&[name], &["marketing", "location"]), ["Hallo Ann in Stadt"; 2]);
    assert_eq!(texts(&[name], MARKETING), ["Hallo du in Stadt"; 2]);

    let language = ("id: language,", "id: language, basis: contract, purposes: [service],");
    assert_eq!(texts(&[language], MARKETING), ["Hi Ann"; 2]);
}

#[test]
fn a_message_step_says_when_it_lacks_consent_to_profiling() {
    let only_while = ("purpose: marketing", "purpose: marketing\n          while: \"t.town == 'Ulm'\"");
    let without_name = ("id: name,", "id: name, basis: consent, consent: location,");
    for (changes, expected) in [
        (vec![("GERMAN", "{{ t.town }}")], "profiling"),
        (vec![only_while], "profiling"),
        (vec![("GERMAN", "{{ t.name }}"), without_name], "no_text"),
    ] {
        let mut ann = customer(&changes, MARKETING);
        ann.event("joined", &[]);
        assert_eq!(&*ann.customer().outbox.unsent()[0].code, expected, "{changes:?}");
    }
}

#[test]
fn an_entry_that_needs_consent_to_profiling_says_so_whatever_the_tags_are() {
    let check = |rule: &str, purposes: &[&str], balance: f64, missed: &[&str], refusal: &str| {
        let mut ann = customer(&[("t.balance < 1", rule)], purposes);
        let set = vec![("balance".into(), Value::Number(balance))];
        let patch = TagPatch { source: "test".into(), as_of: None, set, unset: Vec::new() };
        assert_eq!(ann.apply(&Command::PatchTags(patch)).effects.metrics.missed_entries, missed, "{rule}");

        let entry = RunEntry { journey: "low".into(), since: ann.now, run: None, control_buckets: 0 };
        let reply = ann.apply(&Command::EnterJourney(Box::new(entry))).reply;
        let Reply::JourneyEntered { refusal_code } = reply else { panic!("{reply:?}") };
        assert_eq!(refusal_code.as_deref(), Some(refusal), "{rule}");
    };
    check("t.balance < 1", MARKETING, 0.4, &["profiling"], "profiling");
    check("t.balance < 1", MARKETING, 5.0, &["profiling"], "profiling");
    check("has(t.balance) && t.balance < 1", MARKETING, 0.4, &["profiling"], "profiling");
    check("t.balance < 1", &[], 0.4, &[], "profiling");
    check("t.balance < 1", BOTH, 5.0, &[], "entry_condition");
    check("t.balance < 1 && owns('sale')", MARKETING, 0.4, &[], "entry_condition");
}

#[test]
fn private_derived_and_model_tags_can_not_personalise() {
    let model = "models: [{id: it, inputs: [other], trees: ['0.5']}]";
    for (keys, more, expected) in [
        (", private: true", "", Some("private")),
        ("", model, Some("a model's output")),
        ("", "events: [{type: e, updates: [{tag: it, count: true, window: 7d}]}]", Some("derived")),
        ("", "events: [{type: e, updates: [{tag: it, add: 1}]}]", Some("derived")),
        ("", "events: [{type: e, updates: [{tag: it, set: t.other}]}]", Some("derived")),
        ("", "events: [{type: e, data: {it: number}, updates: [{tag: it, set: data.it}]}]", None),
    ] {
        let source = format!(
            "tags: [{{id: it, type: number, personalises: true{keys}}}, {{id: other, type: number}}]\n\
             offers: [{{id: sale, value: {{clv: 1}}}}]\n{more}"
        );
        let errors = compile(&[("all.yaml".to_owned(), source)], &Dictionary::default()).err();
        let messages = Vec::from_iter(errors.into_iter().flatten().map(|error| error.message));
        match expected {
            Some(problem) => {
                let start = format!("tag it can't have personalises: it is {problem}");
                assert!(messages.iter().any(|message| message.starts_with(&start)), "{more}: {messages:?}");
            }
            None => assert!(messages.is_empty(), "{messages:?}"),
        }
    }
}
