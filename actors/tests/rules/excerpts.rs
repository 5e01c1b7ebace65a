//! An excerpt compiles to the same journey or terms as its whole playbook.

use compiler::compile::compile;
use compiler::compile::excerpt::{CompiledExcerpt, Excerpt, Extractor};
use compiler::source::Source;
use playbook::Dictionary;
use playbook::base::msgpack;
use playbook::removed_offers::RemovedOffer;
use std::fmt::Debug;

/// Every kind of declaration, some of them needed only through others.
const INDIRECT: &str = r#"
tenant: {zone: Asia/Tokyo}
languages: {default: de}
tags:
  - {id: age, type: int}
  - {id: name, type: string}
  - {id: debt, type: number, private: true}
  - {id: tier, type: enum, values: [gold, silver]}
  - {id: unrelated_tag, type: int}
events:
  - {type: begin, data: {ticket: string}, updates: [{tag: unrelated_tag, set: "1"}]}
  - {type: top up, data: {amount: number}}
audiences:
  - {id: adults, match: "t.age-1 >= 17 && in_audience('fair.2031-a')"}
  - {id: fair.2031-a, list: true}
use_cases: [{id: trial, stage: pilot}]
channels: {Mail: {kind: file, path: unrelated_path}, crm: {kind: webhook, url: "http://unrelated.example/"}}
layouts: [{id: frame, footer: Goodbye}]
texts: [{id: greeting, default: {subject: Hi, layout: frame, text: "Dear {{ t.name }}"}}]
vouchers: [{id: cinema}]
orders:
  - {id: bonus, to: CRM, data: {ticket: data.ticket, amount: data.amount, debt: t.debt}}
  - {id: film, voucher: cinema}
offers:
  - {id: unrelated_offer, value: {clv: 1}}
  - id: reward
    value: {clv: 1}
    owner: "Partner: cafe"
    partner_pays: 2
    order: bonus
    accepted_by: {event: top up, sum: data.amount, at_least: t.age, within: 7d, on_reversal: film}
journeys:
  - id: welcome
    use_case: trial
    entry: {on: begin, when: "in_audience('adults')"}
    steps:
      - {id: rest, wait: {until: 2031-03-10}, then: mark}
      - {id: mark, set_tag: {tier: silver}, then: greet}
      - {id: greet, message: {channel: mail, purpose: marketing, content: {text: greeting}}, then: pay}
      - {id: pay, order: bonus, then: propose}
      - {id: propose, offer: reward}
"#;

#[test]
fn an_excerpt_has_its_indirect_declarations_and_nothing_unrelated() {
    assert_eq!(check(&[("all.yaml".to_owned(), INDIRECT.to_owned())]), 2);
}

#[test]
fn an_excerpt_with_answers_has_the_event_of_replies() {
    let text = "
tags: [{id: age, type: int}]
offers: [{id: plain, value: {clv: 1}}]
events: [{type: begin}, {type: rapport.reply, data: {text: string}}]
channels: {sms: {kind: file, path: unrelated_path}}
replies: {en: {'yes': [start]}}
journeys:
  - id: survey
    entry: {on: begin}
    steps:
      - {id: ask, message: {channel: sms, purpose: service, content: {text: Ready}}, answers: [{words: [start], then: echo}]}
      - {id: echo, message: {channel: sms, purpose: service, content: {text: '{{ event.text }}'}}, then: end}
";
    assert_eq!(check(&[("all.yaml".to_owned(), text.to_owned())]), 1);
}

#[test]
fn all_excerpts_of_the_sample_playbook_compile_alike() {
    let entries =
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../playbooks/telco")).expect("the sample");
    let files: Vec<_> = entries
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "yaml"))
        .map(|path| (path.display().to_string(), std::fs::read_to_string(path).expect("text")))
        .collect();
    assert!(check(&files) > 10);
}

/// Returns the number of excerpts.
fn check(files: &[(String, String)]) -> usize {
    let compiled = compile(files, &Dictionary::default()).expect("valid");
    let playbook = compiled.playbook;
    let extractor = Extractor::new(Source::from_canonical(&compiled.canonical).expect("readable"));
    let reload = |excerpt: Option<Excerpt>| {
        let bytes = msgpack::to_vec_named(&excerpt.expect("an excerpt"));
        assert!(!String::from_utf8_lossy(&bytes).contains("unrelated"));
        let stored: Excerpt = msgpack::from_slice(&bytes).expect("readable");
        match stored.compile(&playbook.dictionary).expect("valid") {
            CompiledExcerpt::Journey(journey) => describe(&journey),
            CompiledExcerpt::Offer(offer) => describe_terms(&offer),
        }
    };
    for journey in playbook.journeys.iter() {
        assert_eq!(reload(extractor.extract_journey(&journey.id)), describe(journey), "{}", journey.id);
    }
    let removed = playbook.removed_offers(&|_| true);
    for terms in &removed {
        assert_eq!(reload(extractor.extract_offer(&terms.offer.id)), describe_terms(terms));
    }
    playbook.journeys.iter().count() + removed.len()
}

fn describe_terms(RemovedOffer { offer, orders }: &RemovedOffer) -> Vec<String> {
    let names = [&offer.id, &offer.owner, &offer.family, &offer.group, &offer.purpose];
    let money = offer.extras.as_ref().map(|extras| [offer.price, extras.cost, extras.partner_pays]);
    let reversal = offer.accepted_by().and_then(|rule| rule.on_reversal.as_ref());
    let orders = Vec::from_iter(offer.order().into_iter().chain(reversal).map(|id| &orders[id]));
    describe(&(names, offer.kind, money, offer.accepted_by(), orders))
}

/// The lines are sorted, because hash maps print in any order.
fn describe(value: &dyn Debug) -> Vec<String> {
    let mut lines = Vec::from_iter(format!("{value:#?}").lines().map(str::to_owned));
    lines.sort();
    lines
}
