//! Plans are compared by the month, and a tag or the latest payments say which one a customer has.

use crate::delivery::to_deliver;
use crate::fixture::{ExplainExactly, Subject, playbook_of, response};
use crate::history::{buy, decide};
use crate::pair::{ANN, BOB, Pair};
use compiler::compile::compile;
use engine::decision::Revision;
use engine::forecast::preflight::{Extent, FindingSeverity, Preflight};
use engine::inputs::response::Response;
use engine::profile::products::{ImportedPurchase, RowMeaning};
use engine::profile::tags::TagPatch;
use engine::sending::dispatch_report::DispatchResult;
use engine::state::fact::FactKind;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::base::consent::ConsentState;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::{Dictionary, Playbook, Value};
use std::sync::Arc;

const PLAYBOOK: &str = r#"
explore: {start: 0, steady: 0, ramp: 1d}
family_max: 9
tags: [{id: plan, type: string, owns: true, max_age: 7d}]
events:
  - {type: moved, data: {to: string}, updates: [{tag: plan, set: data.to}]}
  - {type: billed, data: {plan: string}, updates: [{own: data.plan}]}
channels: {app: {kind: inbound}, sms: {kind: webhook, url: "http://gateway/"}, crm: {kind: webhook, url: "http://crm/"}}
orders: [{id: book, to: crm, done_when: taken}]
catalogues:
  - id: plans
    file: plans.csv
    defaults:
      family: mobile
      replaces: family
      period: month
      lasts: forever
      order: book
      value: {clv: c.monthly_price}
      content: {default: {text: "{{ title }} for {{ price }}"}}
offers: [{id: cover, price: 1, order: book, value: {clv: c.monthly_price}, content: {default: {text: Cover}}}]
"#;

const PLANS: &str = "id,title,price,period,valid.to
free,Free,0,,
yearly,Saver,120,year,
s,Small,20,,
m,Medium,28,28d,
l,Large,40,,
old,Classic,25,,2020-01-01
older,Classic,,,2020-01-01
";

const ALL: &str = "l m s yearly cover";

fn files(text: &str) -> [(String, String); 2] {
    [("playbook.yaml".to_owned(), text.to_owned()), ("plans.csv".to_owned(), PLANS.to_owned())]
}

fn playbook_from(text: &str) -> Arc<Playbook> {
    let compiled = compile(&files(text), &Dictionary::default()).expect("a valid playbook");
    assert_eq!(compiled.warnings, []);
    Arc::new(compiled.playbook)
}

fn customer() -> Subject {
    Subject::consenting(playbook_from(PLAYBOOK))
}

fn patch(plan: Option<&str>) -> Command {
    Command::PatchTags(TagPatch {
        source: "crm".into(),
        as_of: None,
        set: Vec::from_iter(plan.map(|plan| ("plan".into(), Value::Text(plan.into())))),
        unset: Vec::from_iter(plan.is_none().then(|| "plan".into())),
    })
}

fn set_plan(ann: &mut Subject, plan: &str) {
    ann.wait(MINUTE_MS);
    ann.apply(&patch(Some(plan)));
}

fn pay(ann: &mut Subject, plan: &str, days_ago: i32) {
    buy(ann, plan, ann.now.utc_day() - days_ago);
}

/// The kernel's list, which `decide` compares with the full scan's.
fn offered(ann: &mut Subject) -> String {
    Vec::from_iter(decide(ann).items.iter().map(|item| &*item.offer)).join(" ")
}

/// What the customer's page lists as held, which must agree with what rules read.
fn owned(ann: &mut Subject) -> String {
    let Reply::View(view) = ann.apply(&Command::View).reply else { panic!("no view") };
    let held = view.holdings.iter().filter(|holding| holding.end.is_none_or(|end| end > ann.now));
    assert_eq!(Vec::from_iter(held.map(|holding| holding.product.clone())), view.products);
    assert!(view.products.iter().all(|product| ann.owns(product)));
    view.products.join(" ")
}

fn send(ann: &mut Subject) -> String {
    let message = ann.apply(&Command::Decide(Box::new(to_deliver("sms")))).effects.dispatches.remove(0);
    ann.report_result(&message, DispatchResult::Sent);
    message.contact_id
}

fn accept(ann: &mut Subject, contact_id: String) -> String {
    format!(
        "{:?}",
        ann.respond(Response { contact_id: Some(contact_id), ..response(ResponseKind::Accepted) })
    )
}

#[test]
fn plans_are_compared_and_valued_by_the_month_and_keep_their_price() {
    let mut ann = customer();
    set_plan(&mut ann, "free");
    let items = decide(&mut ann).items;
    let terms = Vec::from_iter(items.iter().map(|item| (&*item.offer, item.value, item.price.unwrap())));
    assert_eq!(
        terms,
        [
            ("l", 40.0, 40.0),
            ("m", 30.0, 28.0),
            ("s", 20.0, 20.0),
            ("yearly", 10.0, 120.0),
            ("cover", 1.0, 1.0)
        ]
    );
}

#[test]
fn nobody_is_offered_their_own_plan_or_a_cheaper_one() {
    let cases = [
        ("l", "cover"),
        ("s", "l m cover"),
        (" S ", "l m cover"),
        ("medium ", "l cover"),
        ("Saver", "l m s cover"),
        ("old", "l m cover"),
        ("older", "cover"),
        ("Classic", "cover"),
        ("Gigantic", "cover"),
        (" ", ALL),
    ];
    for (plan, expected) in cases {
        let mut ann = customer();
        set_plan(&mut ann, plan);
        assert_eq!(offered(&mut ann), expected, "{plan}");

        ann.wait(30 * DAY_MS);
        ann.consent("profiling", "any", ConsentState::Withdrawn);
        assert_eq!(offered(&mut ann), expected, "{plan}, stale and without consent to profiling");
    }
}

#[test]
fn an_unknown_plan_is_explained_and_refuses_an_acceptance() {
    let mut ann = customer();
    let contact_id = send(&mut ann);
    set_plan(&mut ann, "Gigantic");
    assert!(accept(&mut ann, contact_id).contains("unknown_plan"));

    decide(&mut ann);
    let explanation = ann
        .logged
        .last()
        .unwrap()
        .explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors)
        .unwrap();
    let result = format!("{:?}", explanation.offer_results.iter().find(|result| *result.offer == *"m"));
    assert!(result.contains("unknown_plan") && result.contains("t.plan is 'Gigantic'"), "{result}");
}

#[test]
fn a_change_moves_the_holding_and_is_no_purchase() {
    let mut ann = customer();
    assert_eq!(offered(&mut ann), ALL);
    set_plan(&mut ann, "l");
    assert_eq!((owned(&mut ann), offered(&mut ann)), ("l".into(), "cover".into()));
    ann.event("moved", &[("to", Value::Text("Small".into()))]);
    assert_eq!((owned(&mut ann), offered(&mut ann)), ("s".into(), "l m cover".into()));
    set_plan(&mut ann, "l");
    assert_eq!(owned(&mut ann), "l");
    ann.apply(&patch(None));
    assert_eq!((owned(&mut ann), offered(&mut ann)), (String::new(), ALL.into()));
    assert!(ann.customer().latest_purchases().is_empty());
}

#[test]
fn a_stale_file_undoes_no_sale_and_a_later_change_does() {
    let mut ann = customer();
    set_plan(&mut ann, "s");
    ann.wait(MINUTE_MS);
    let contact_id = send(&mut ann);
    accept(&mut ann, contact_id);
    for spelling in ["s", "Small", "s"] {
        ann.wait(30 * DAY_MS);
        set_plan(&mut ann, spelling);
        assert_eq!(offered(&mut ann), "cover");
    }

    set_plan(&mut ann, "l");
    set_plan(&mut ann, "m");
    assert_eq!(owned(&mut ann), "m");
}

#[test]
fn a_value_that_was_stored_before_the_key_counts() {
    let before = playbook_from(&PLAYBOOK.replace("owns: true, ", ""));
    let mut ann = Subject::consenting(Arc::clone(&before));
    pay(&mut ann, "l", 100);
    set_plan(&mut ann, "m");
    assert_eq!(owned(&mut ann), "l");

    ann.active = PlaybookState::new(
        Arc::new(compile(&files(PLAYBOOK), &before.dictionary).unwrap().playbook),
        ann.now,
    );
    assert_eq!((owned(&mut ann), offered(&mut ann)), ("m".into(), "l cover".into()));
    ann.apply(&patch(None));
    assert_eq!(owned(&mut ann), "");
}

#[test]
fn the_present_plan_ends_old_reports_of_others_in_any_order() {
    for is_tag_first in [true, false] {
        let mut ann = customer();
        let mut steps: [fn(&mut Subject); 2] =
            [|ann| set_plan(ann, "s"), |ann| [70, 100].into_iter().for_each(|age| pay(ann, "l", age))];
        if !is_tag_first {
            steps.reverse();
        }
        steps.into_iter().for_each(|step| step(&mut ann));
        assert_eq!((owned(&mut ann), offered(&mut ann)), ("s".into(), "l m cover".into()));
    }

    // A downgrade counts at once, and a first value only when the other plan's payment is overdue.
    let mut ann = customer();
    pay(&mut ann, "l", 3);
    ann.event("billed", &[("plan", Value::Text("m".into()))]);
    set_plan(&mut ann, "l");
    set_plan(&mut ann, "s");
    assert_eq!(owned(&mut ann), "m s");
    ann.wait(46 * DAY_MS);
    assert_eq!(owned(&mut ann), "s");
}

#[test]
fn a_later_start_ends_a_plan_unless_both_are_paid() {
    let check = |payments: &[(&str, i32)], expected: &str| {
        for order in [Vec::from_iter(payments), Vec::from_iter(payments.iter().rev())] {
            let mut ann = customer();
            order.into_iter().for_each(|(plan, age)| pay(&mut ann, plan, *age));
            assert_eq!(owned(&mut ann), expected, "{payments:?}");
        }
    };
    check(&[("l", 900), ("s", 300), ("cover", 1000)], "cover s");
    check(&[("l", 160), ("l", 130), ("s", 102)], "s");
    check(&[("s", 160), ("l", 130), ("s", 100)], "s");
    check(&[("l", 160), ("s", 145), ("l", 130), ("s", 115)], "l s");
    check(&[("l", 160), ("s", 160), ("l", 130), ("s", 130), ("s", 100)], "l s");
    check(&[("l", 160), ("l", 130), ("s", 115)], "l s");
    check(&[("l", 160), ("s", 145), ("l", 130), ("s", 115), ("s", 85)], "s");
    check(&[("l", 31), ("s", 1)], "l s");
    check(&[("s", 159), ("l", 130), ("s", 129), ("s", 99)], "l s");
    check(&[("yearly", 200), ("s", 100), ("s", 70)], "s yearly");

    let mut ann = customer();
    [("l", 160), ("s", 145), ("l", 130), ("s", 115)]
        .into_iter()
        .for_each(|(plan, age)| pay(&mut ann, plan, age));
    set_plan(&mut ann, "s");
    assert_eq!(offered(&mut ann), "cover", "the tag names only one of two plans");
}

#[test]
fn a_merge_keeps_the_newer_plan_and_an_unmerge_returns_each() {
    let text = "tags: [{id: plan, type: string, owns: true}]
offers:
  - {id: s, family: mobile, price: 1, value: {clv: 1}, replaces: family}
  - {id: m, family: mobile, price: 2, value: {clv: 2}, replaces: family}
  - {id: l, family: mobile, price: 3, value: {clv: 3}, replaces: family}";
    for survivor in [ANN, BOB] {
        let mut pair = Pair::new(text);
        let set = |pair: &mut Pair, person, plan| {
            pair.set_time(pair.now().plus_ms(MINUTE_MS));
            pair.call(person, &patch(Some(plan)));
        };
        set(&mut pair, ANN, "l");
        set(&mut pair, BOB, "s");
        pair.merge_into(survivor);
        assert_eq!(owned(&mut pair.people[survivor]), "s");

        set(&mut pair, BOB, "m");
        assert_eq!(owned(&mut pair.people[survivor]), "m");
        pair.unmerge();
        assert_eq!(pair.people.each_mut().map(owned), ["l", "m"]);
    }
}

#[test]
fn a_preflight_warns_of_unknown_plans_and_not_of_those_that_are_no_upgrade() {
    let mut ann = customer();
    let mut preflight = Preflight::new(ann.active.clone(), Revision::R7);
    for plan in ["s", "Gigantic"] {
        set_plan(&mut ann, plan);
        preflight.count_rules(&ann.customer(), ann.now);
        preflight.decide(&ann.customer(), ann.now);
    }
    let mut findings = preflight.report(Extent::All).findings;
    findings.retain(|finding| finding.severity != FindingSeverity::Note);
    assert_eq!(Vec::from_iter(findings.iter().map(|finding| finding.code)), ["unknown_plan"], "{findings:?}");
}

#[test]
fn payments_for_a_held_plan_are_no_new_purchases() {
    let check = |payments: &[(&str, i32)], expected: &[i32]| {
        let mut ann = customer();
        payments.iter().rev().for_each(|(product, age)| pay(&mut ann, product, *age));
        let customer = ann.customer();
        let purchases = customer.new_purchases(&ann.active.playbook, ann.now);
        let days = purchases.get(payments[0].0).unwrap().days();
        assert_eq!(Vec::from_iter(days.iter().map(|day| ann.now.utc_day() - day)), expected, "{payments:?}");
    };
    check(&[("l", 90), ("l", 60), ("l", 30), ("l", 0)], &[90]);
    check(&[("l", 90), ("s", 75), ("l", 60), ("s", 45), ("l", 30), ("s", 15)], &[90]);
    check(&[("l", 150), ("l", 120), ("s", 90), ("s", 60), ("l", 30), ("l", 0)], &[150, 30]);
    check(&[("cover", 60), ("cover", 30)], &[60, 30]);
    check(&Vec::from_iter((0..60).rev().map(|month| ("l", 30 * month))), &[30 * 59]);
}

/// A payment of 1, or a contract.
fn row(ann: &Subject, plan: &str, days_ago: i64, meaning: RowMeaning) -> Command {
    let row = ImportedPurchase::new(plan.into(), ann.now.plus_ms(-days_ago * DAY_MS), None);
    Command::ImportPurchases(vec![ImportedPurchase { meaning, amount: Some(1.0), ..row }])
}

#[test]
fn contracts_that_are_stated_to_run_are_held_side_by_side() {
    let mut ann = customer();
    for is_new in [true, false] {
        for (plan, age) in [("l", 900), ("s", 300)] {
            let contract = row(&ann, plan, age, RowMeaning::Complete);
            assert_eq!(ann.apply(&contract).effects.changed, is_new);
        }
    }
    set_plan(&mut ann, "s");
    assert_eq!((owned(&mut ann), offered(&mut ann)), ("l s".into(), "cover".into()));
}

#[test]
fn outcomes_count_a_plans_first_payment_in_any_order() {
    let outcomes =
        "outcomes: [{id: purchase, from: purchases, amount: data.amount, worth: data.amount, within: 90d}]";
    let playbook = playbook_from(&format!("{PLAYBOOK}{outcomes}"));
    let check = |tags: &[&str], payments: &[(&str, i64)], expected: f64| {
        for order in [Vec::from_iter(payments), Vec::from_iter(payments.iter().rev())] {
            let mut ann = Subject::consenting(Arc::clone(&playbook));
            tags.iter().for_each(|plan| set_plan(&mut ann, plan));
            ann.wait(70 * DAY_MS);
            tags.last().into_iter().for_each(|plan| set_plan(&mut ann, plan));

            let mut worth = 0.0;
            for (plan, age) in order {
                let facts = ann.apply(&row(&ann, plan, *age, RowMeaning::Partial)).effects.facts;
                let outcomes = facts.iter().filter(|fact| fact.kind == FactKind::Outcome);
                worth += outcomes.filter_map(|fact| fact.body.number("worth")).sum::<f64>();
            }
            assert_eq!(worth, expected, "{tags:?} {payments:?}");
        }
    };
    let monthly = |product| [(product, 61), (product, 31), (product, 1)];
    check(&[], &monthly("cover"), 3.0);
    check(&[], &monthly("l"), 1.0);
    check(&["l"], &monthly("l"), 0.0);
    check(&["s", "l"], &monthly("l"), 1.0);
    check(&[], &[("s", 400), ("s", 61), ("l", 31), ("l", 1)], 1.0);
}

#[test]
fn an_offers_rules_read_its_monthly_price() {
    let text = "tags: [{id: budget, type: int}]
channels: {app: {kind: inbound}}
offers:
  - {id: a, price: 120, period: year, value: {clv: 2}, rules: {suitable: c.monthly_price <= t.budget}}
  - {id: b, price: 4, period: week, value: {clv: 1}, rules: {suitable: c.monthly_price <= t.budget}}";
    let mut ann = Subject::consenting(playbook_of(text));
    ann.tag("budget", Value::Int(15));
    assert_eq!(offered(&mut ann), "a");
}

#[test]
fn mistakes_are_refused() {
    let check = |from: &str, to: &str, expected: &str| {
        let errors =
            compile(&files(&PLAYBOOK.replace(from, to)), &Dictionary::default()).map(|_| ()).unwrap_err();
        assert!(errors.iter().any(|error| error.message.contains(expected)), "{errors:?}");
    };
    check("period: month", "period: 3m", "3m is not a period");
    check("      period: month\n", "", "family mobile: offer m has a period, and offer l has none");
    check("owns: true", "owns: true, private: true", "can't have owns: it is private");
    check("owns: true", "owns: true, basis: consent, consent: plans", "can't have owns");
    check("type: string, owns", "type: int, owns", "it is no string");
    check(
        "done_when: taken",
        "done_when: taken, data: {fee: c.monthly_price}",
        "c.monthly_price has no value here",
    );
    check(
        "family_max: 9",
        "pauses: [{id: dear, when: c.monthly_price > 9}]",
        "c.monthly_price has no value here",
    );
    check("{text: Cover}", "{text: '{% if c.monthly_price > 9 %}Dear{% endif %} cover'}", "c.monthly_price");
}
