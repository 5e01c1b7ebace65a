//! Results: a customer counts once, in the group of its first decision, and what comes of it is credited there.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_with, response};
use engine::inputs::UnitsLeft;
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::state::fact::{Fact, decode, encode};
use engine::state::measurement::results::ReportKind;
use engine::state::policy::contact_history::Charge;
use engine::turn::Command;
use playbook::Playbook;
use playbook::base::decision_request::{DecisionRequest, Direction, RunParams};
use playbook::base::hold::{Hold, HoldCause, HoldScope, Holds};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use serde::Deserialize;
use std::sync::Arc;

const OUTCOMES: &str = "outcomes:
  - {id: purchase, on: purchase, amount: data.amount, within: 30d}
  - {id: large, on: purchase, when: data.amount > 100.0}
";

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct CountEntry {
    outcome: Option<String>,
    amount: Option<f64>,
    pub counts: Vec<Count>,
    segments: Vec<String>,
    experiment_arm: Option<String>,
    partner: Option<String>,
    partner_pays: Option<f64>,
    cost: Option<f64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Count {
    kind: String,
    id: String,
    group: String,
    day: String,
    pub what: String,
    first: bool,
    pub total: Option<f64>,
    chance: Option<f64>,
}

pub fn count_entries(facts: &[Fact]) -> Vec<CountEntry> {
    let (bodies, personal) = encode(facts);
    decode::<CountEntry>(&bodies, &personal).expect("readable").into_iter().map(|fact| fact.body).collect()
}

/// Each count as `kind id group what`, a `+` behind the customer's first.
fn counts(facts: &[Fact]) -> Vec<String> {
    let entries = count_entries(facts);
    let describe = |count: &Count| {
        let first = if count.first { "+" } else { "" };
        format!("{} {} {} {}{first}", count.kind, count.id, count.group, count.what)
    };
    entries.iter().flat_map(|fact| &fact.counts).map(describe).collect()
}

fn playbook(more: &str) -> Arc<Playbook> {
    let changed = format!("{more}\n{OUTCOMES}");
    playbook_with(&[
        ("holdouts: []", &changed),
        ("data: {offer: string}", "data: {offer: string, amount: number}"),
    ])
}

fn subject(name: &str, playbook: &Arc<Playbook>) -> Subject {
    let mut subject = Subject::named(name, Arc::clone(playbook));
    subject.consent_all();
    subject.tag("age", Value::Int(40));
    subject.tag("open_complaints", Value::Int(0));
    subject
}

fn buy(subject: &mut Subject, id: &str, amount: f64) -> Vec<Fact> {
    let event = Event {
        id: id.into(),
        source: "/shop".into(),
        kind: "purchase".into(),
        at: Some(subject.now),
        data: crate::fixture::map(&[
            ("offer", Value::Text("case".into())),
            ("amount", Value::Number(amount)),
        ]),
    };
    subject.apply(&Command::Events(vec![event])).effects.facts
}

fn decide(subject: &mut Subject, channel: &str) -> Vec<Fact> {
    let decision_request = crate::fixture::request(channel, Direction::Inbound);
    subject.apply(&Command::Decide(Box::new(decision_request))).effects.facts
}

#[test]
fn a_customer_counts_once_and_outcomes_are_credited_to_its_first_day() {
    let mut ann = subject("ann", &playbook("holdouts: []"));
    assert_eq!(counts(&buy(&mut ann, "before", 9.0)), Vec::<String>::new(), "nothing was decided yet");
    assert_eq!(counts(&decide(&mut ann, "sms")), ["offer data-xl optimised customers+"]);
    assert_eq!(counts(&decide(&mut ann, "sms")), Vec::<String>::new());
    ann.wait(DAY_MS);
    let facts = buy(&mut ann, "p-1", 20.0);
    assert_eq!(counts(&facts), ["offer data-xl optimised outcome:purchase+"]);
    let purchase = &count_entries(&facts)[0];
    assert_eq!((purchase.outcome.as_deref(), purchase.amount), (Some("purchase"), Some(20.0)));
    assert_eq!((purchase.counts[0].day.as_str(), purchase.counts[0].total), ("2026-11-10", Some(20.0)));
    let facts = buy(&mut ann, "p-2", 150.0);
    assert_eq!(
        counts(&facts),
        ["offer data-xl optimised outcome:large+", "offer data-xl optimised outcome:purchase"]
    );
    // The same event again after its id was forgotten.
    ann.wait(3 * DAY_MS);
    assert_eq!(counts(&buy(&mut ann, "p-2", 150.0)), Vec::<String>::new());
    ann.wait(40 * DAY_MS);
    assert_eq!(counts(&buy(&mut ann, "p-3", 5.0)), Vec::<String>::new(), "too long after");
}

#[test]
fn acceptance_is_credited_to_its_offer_at_any_rank() {
    let mut ann = subject("ann", &playbook("holdouts: []"));
    let decision = ann.decide("app", Direction::Inbound);
    let mut accept = |offer: &str| {
        let answer = Response {
            decision_id: Some(decision.decision_id.clone()),
            offer: Some(offer.into()),
            ..response(ResponseKind::Accepted)
        };
        let shown = decision.items.iter().map(|item| item.offer.clone()).collect();
        counts(&ann.apply(&Command::Respond(Response { shown: Some(shown), ..answer })).effects.facts)
    };
    let first = decision.items[0].offer.to_string();
    let expected = ["accepted+", "kpi:clv+"].map(|what| format!("offer {first} optimised {what}"));
    assert_eq!(accept(&first), expected);
    assert_eq!(
        accept("coupon"),
        ["customers+", "accepted+", "kpi:clv+"].map(|what| format!("offer coupon listed {what}"))
    );
}

#[test]
fn held_out_customer_counts_for_the_withheld_offer() {
    let playbook = playbook("holdouts: [{id: universal, share: 0.5, salt: u}]");
    let mut held = 0;
    let mut shown = 0;
    for n in 0..40 {
        let mut subject = subject(&format!("customer {n}"), &playbook);
        let facts = decide(&mut subject, "sms");
        let counts = counts(&facts);
        let chances: Vec<f64> = count_entries(&facts)
            .iter()
            .flat_map(|fact| &fact.counts)
            .filter_map(|count| count.chance)
            .collect();
        if counts[0] == "offer data-xl universal customers+" {
            held += 1;
        } else {
            assert_eq!(counts, ["offer data-xl optimised customers+"]);
            shown += 1;
        }
        assert!(chances.iter().all(|chance| (chance - 0.5).abs() < 1e-9), "{chances:?}");
        let bought = buy(&mut subject, "p", 1.0);
        assert!(!count_entries(&bought)[0].counts.is_empty(), "purchases happen without us");
    }
    assert!(held > 8 && shown > 8, "{held} {shown}");
}

#[test]
fn outcomes_are_credited_to_the_campaign_run() {
    let mut ann = subject("ann", &playbook("holdouts: []"));
    let decision_request = crate::fixture::request("sms", Direction::Outbound);
    let decision_request =
        DecisionRequest { request_id: Some("campaign:spring:2:ann".into()), ..decision_request };
    let asked = ann.apply(&Command::Decide(Box::new(decision_request)));
    let of = |id: &str, what: &str| format!("{id} optimised {what}");
    assert_eq!(
        counts(&asked.effects.facts),
        ["campaign spring", "offer data-xl"].map(|id| of(id, "customers+"))
    );
    let contact = asked.effects.contacts[0].id.clone();
    let yes = Response::to_contact(&contact, ResponseKind::Accepted, ann.now);
    let accepted = counts(&ann.apply(&Command::Respond(yes)).effects.facts);
    assert!(accepted.contains(&of("campaign spring", "accepted+")), "{accepted:?}");
}

#[test]
fn without_outcomes_a_customer_keeps_its_bytes() {
    let with = playbook("holdouts: []");
    let without = playbook_with(&[]);
    let mut ann = subject("ann", &with);
    let mut bob = subject("ann", &without);
    decide(&mut ann, "sms");
    assert_eq!(counts(&decide(&mut bob, "sms")), Vec::<String>::new());
    assert!(bob.customer().experiments.results.is_empty() && !ann.customer().experiments.results.is_empty());
    assert!(ann.snapshot.len() > bob.snapshot.len());
}

const EXPERIMENT: &str = "experiments:
  - id: push
    salt: push-1
    hypothesis: More pushing sells more
    kpi: purchase
    segment: t.age >= 30
    until: 2026-11-20
    contacts_max: 2
    arms: [{id: as-is, share: 0.5}, {id: more, share: 0.5, levers: [{group: growth, lever: 20}]}]";

#[test]
fn an_experiment_takes_its_segment_until_its_end_and_its_contacts_are_made() {
    let playbook = playbook(&format!("holdouts: []\n{EXPERIMENT}"));
    let mut ann = subject("ann", &playbook);
    let arm = |subject: &mut Subject| {
        subject.decide("sms", Direction::Outbound).experiment.map(|treatment| treatment.arm.to_string())
    };
    assert!(arm(&mut ann).is_some());
    let customer = ann.customer();
    let group = customer.experiments.results.group(ReportKind::Experiment, "push");
    assert!(
        group.is_some() && customer.experiments.results.count(ReportKind::Experiment, "push", "offered") == 1
    );
    ann.tag("age", Value::Int(29));
    assert_eq!(arm(&mut ann), None, "not in the segment");
    ann.tag("age", Value::Int(31));
    let taken = ann
        .apply(&Command::Decide(Box::new(crate::fixture::request("sms", Direction::Outbound))))
        .effects
        .units;
    let [taken] = &taken.taken[..] else { panic!("{taken:?}") };
    assert_eq!((&*taken.unit.name(), taken.limit), ("experiment push@", 2));
    ann.left = vec![UnitsLeft { name: taken.unit.name(), units: 0 }];
    assert_eq!(arm(&mut ann), None, "its contacts are made");
    ann.left.clear();
    ann.wait(11 * DAY_MS);
    assert_eq!(arm(&mut ann), None, "it is over");
    for logged in &ann.logged {
        let explained = logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors);
        assert!(explained.expect("readable").replay_matches);
    }
}

#[test]
fn a_stopped_experiment_takes_nobody_and_its_decisions_replay() {
    let playbook = playbook(&format!("holdouts: []\n{EXPERIMENT}"));
    let mut ann = subject("ann", &playbook);
    assert!(ann.decide("app", Direction::Inbound).experiment.is_some());
    let scope = HoldScope::Journey;
    let at = ann.now;
    let stop = Hold::new(scope, "push", "its rule", "harmful", at).with_cause(HoldCause::Experiment);
    ann.active.holds = Arc::new(Holds::new(vec![stop]));
    let after = ann.decide("sms", Direction::Outbound);
    assert!(after.experiment.is_none() && !after.items.is_empty(), "everybody is decided for as without it");
    for logged in &ann.logged {
        let explained = logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors);
        assert!(explained.expect("readable").replay_matches);
    }
}

#[test]
fn facts_carry_report_dimensions_and_amounts_owed() {
    let segments = "segments: [{id: grown, match: t.age >= 30}, {id: young, match: t.age < 30}]";
    let changed = format!("holdouts: []\n{EXPERIMENT}\n{segments}\n{OUTCOMES}");
    let playbook = playbook_with(&[
        ("holdouts: []", &changed),
        ("data: {offer: string}", "data: {offer: string, amount: number}"),
        ("owner: partner:cafe", "owner: partner:cafe\n    partner_pays: 0.4\n    cost: 0.1"),
    ]);
    let mut ann = subject("ann", &playbook);
    let decision = ann.decide("app", Direction::Inbound);
    let shown = decision.items.iter().map(|item| item.offer.clone()).collect();
    let yes = Response {
        decision_id: Some(decision.decision_id.clone()),
        offer: Some("coupon".into()),
        shown: Some(shown),
        ..response(ResponseKind::Accepted)
    };
    let entries = count_entries(&ann.apply(&Command::Respond(yes.clone())).effects.facts);
    let arm = decision.experiment.map(|treatment| treatment.arm.to_string());
    assert_eq!((&entries[0].segments[..], &entries[0].experiment_arm), (&["grown".to_owned()][..], &arm));
    assert_eq!(
        (entries[0].partner.as_deref(), entries[0].partner_pays, entries[0].cost),
        (Some("cafe"), Some(0.4), Some(0.1))
    );
    assert!(ann.apply(&Command::Respond(yes)).effects.facts.is_empty(), "a lead is owed once");
}

#[test]
fn invalid_experiment_is_rejected_with_a_fix() {
    let check = |from: &str, to: &str, expected: &str| {
        let text = crate::fixture::PLAYBOOK.to_owned() + &EXPERIMENT.replace(from, to) + "\n" + OUTCOMES;
        let text = text.replace("data: {offer: string}", "data: {offer: string, amount: number}");
        let dictionary = playbook::Dictionary::default();
        let compiled = compiler::compile::compile(&[("p.yaml".to_owned(), text)], &dictionary);
        let diagnostics = compiled.err().unwrap_or_default();
        let messages: Vec<String> = diagnostics.iter().map(ToString::to_string).collect();
        assert!(messages.iter().any(|diagnostic| diagnostic.contains(expected)), "{expected}: {messages:?}");
    };
    check("salt: push-1", "salt: push-1\n    share: 0.5\n    ramp: 50", "keep one");
    check("salt: push-1", "salt: push-1\n    share: 5", "from 0 to 1");
    check("kpi: purchase", "kpi: purchases", "did you mean purchase?");
    check("contacts_max: 2", "contacts_max: 0", "contacts_max is 0");
    check("contacts_max: 2", "budget: 100", "cost");
    check("until: 2026-11-20", "until: soon", "not a date");
    check("kpi: purchase", "stop: harmful", "set kpi to its primary metric");
    check("kpi: purchase", "kpi: purchase\n    stop: sometimes", "sometimes");
}

#[test]
fn budget_is_spent_in_parts_of_the_most_expensive_contact() {
    let costs = "channels: {sms: {kind: file, path: s, cost: 0.1}, email: {kind: file, path: e, cost: 0.004}, \
                 push: {kind: inbound}, app: {kind: inbound}, web: {kind: inbound}, desk: {kind: inbound}}";
    let experiment = EXPERIMENT.replace("contacts_max: 2", "budget: 1");
    let playbook = playbook(&format!("holdouts: []\n{costs}\n{experiment}"));
    let mut ann = subject("ann", &playbook);
    let mut parts = |channel: &str| {
        let decision_request = crate::fixture::request(channel, Direction::Outbound);
        let taken = ann.apply(&Command::Decide(Box::new(decision_request))).effects.units.taken;
        (taken.len(), taken.first().map(|taken| taken.limit))
    };
    assert_eq!(parts("sms"), (20, Some(200)), "ten messages of 0.1 make 1");
    assert_eq!(parts("email"), (1, Some(200)));
}

#[test]
fn the_kind_of_a_channel_decides_the_parts_for_contacts_facts_and_budgets() {
    let check = |name: &str, keys: &str, parts: u32| {
        let text = format!(
            "tags: [{{id: phone, type: string}}]
offers: [{{id: long, value: {{clv: 1}}, content: {{default: {{text: {}}}}}}}]
experiments: [{{id: e, salt: e, budget: 100, arms: [{{id: a, share: 0.5}}, {{id: b, share: 0.5}}]}}]
channels: {{{name}: {{{keys}, to: t.phone, cost: 0.25}}}}",
            "ä".repeat(161)
        );
        let mut ann = Subject::consenting(crate::fixture::playbook_of(&text));
        ann.tag("phone", Value::Text("+4915112345678".into()));
        let run = Some(Box::new(RunParams { budgets: vec![("run:r".into(), 9)], ..RunParams::default() }));
        let request = DecisionRequest { run, ..crate::fixture::request(name, Direction::Outbound) };
        let decided = ann.apply(&Command::Decide(Box::new(request)));
        let contact = &decided.effects.contacts[0];
        let cost = 0.25 * f64::from(parts);
        assert_eq!(contact.charge, Some(Charge { parts, cost, offer_cost: None }), "{keys}");
        let taken = |cap: &str| {
            decided.effects.units.taken.iter().filter(|claim| *claim.unit.cap == *cap).count() as u32
        };
        assert_eq!([taken("run:r"), taken("budget of experiment e")], [parts, 20 * parts], "{keys}");
        let sent =
            ann.apply(&Command::Respond(Response::to_contact(&contact.id, ResponseKind::Sent, ann.now)));
        assert_eq!(count_entries(&sent.effects.facts)[0].cost, Some(cost), "{keys}");
    };
    let smpp = "kind: smpp, host: 127.0.0.1, system_id: me, sender: Telco";
    check("smsc", smpp, 2);
    check("smsc", &format!("{smpp}, alphabet: ascii"), 3);
    check("text", "kind: file, path: s, sms: true", 2);
    check("text", "kind: file, path: s", 1);
    check("sms-premium", "kind: file, path: s", 2);
    check("sms", "kind: file, path: s, sms: false", 1);
}
