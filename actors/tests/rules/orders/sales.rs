//! An order is what the customer agreed to, within its bounds; a definite failure undoes the sale.

use super::{accept, acceptance, dispatched, fire_timer, last, only, outcome_of, report, shown};
use crate::fixture::{Subject, playbook_of, response};
use compiler::compile::compile;
use engine::inputs::UnitsLeft;
use engine::inputs::response::{Presentation, Response};
use engine::sending::dispatch_report::DispatchResult;
use engine::state::offers::plans::LedgerEntry;
use engine::state::orders::order::OrderState;
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use learning::active::PlaybookState;
use playbook::Dictionary;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::base::value::Value;

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
events: [{type: begin}]
channels: {app: {kind: inbound}, sms: {kind: file, path: s}, crm: {kind: webhook, url: "http://crm/", give_up_after: 1h}}
caps: [{id: stock, match: "c.offer == 'pass-7'", subject: offer_total, limit: 9, counts: accepted}]
price_plans: [{id: own, unit: GB, volume: {formula: "4", step: 1, min: 1, max: 9}, price: {formula: "7", step: 1, min: 1}, lasts: 30d}]
orders: [{id: pass, to: crm, data: {price: c.price, volume: c.volume}, cost: "2", budget: {amount: 99}}]
offers:
  - {id: pass-7, title: A pass, purpose: service, price: 3, value: {clv: 2}, order: pass}
"#;
const SUPPRESS: &str =
    "suppress: [{on: accepted, scope: offer, then: 90d}, {on: rejected, scope: offer, then: 30d}]";
const JOURNEY: &str = "journeys: [{id: sell, purpose: service, entry: {on: begin}, steps: [
        {id: offer, offer: pass-7, on_accept: book, on_reject: end, on_ignore: {after: 1d, then: end}}, {id: book, order: pass, then: end}]}]";

fn ordered(outcome: &Outcome, field: &str) -> Option<Value> {
    let order = only(outcome).order.as_ref().expect("an order");
    order.data.iter().find(|(name, _)| **name == *field).map(|(_, value)| value.clone())
}

#[test]
fn an_order_has_the_presented_price_in_every_channel_and_position() {
    let better = "  - {id: better, title: Better, purpose: service, price: 1, value: {clv: 999}}";
    let cases = [
        (PLAYBOOK.to_owned(), "app", Direction::Inbound, Some(3.0), None),
        (PLAYBOOK.to_owned(), "sms", Direction::Outbound, Some(3.0), None),
        (format!("{PLAYBOOK}{better}"), "app", Direction::Inbound, Some(3.0), None),
        (PLAYBOOK.replace("price: 3, ", ""), "app", Direction::Inbound, None, None),
        (PLAYBOOK.replace("price: 3", "price_plan: own"), "app", Direction::Inbound, Some(7.0), Some(4.0)),
    ];
    for (playbook, channel, direction, price, volume) in cases {
        let mut ann = Subject::consenting(playbook_of(&playbook));
        let decision = ann.decide(channel, direction);
        ann.active = PlaybookState::new(playbook_of(&PLAYBOOK.replace("price: 3", "price: 5")), ann.now);
        let Command::Respond(mut response) = acceptance(&ann, &decision.decision_id) else { unreachable!() };
        if decision.items.len() > 1 {
            response.shown = Some(decision.items.iter().map(|item| item.offer.clone()).collect());
            response.presentation = ann.logged.last().map(Presentation::from);
        }
        let outcome = ann.apply(&Command::Respond(response));
        assert_eq!(ordered(&outcome, "price"), price.map(Value::Number), "{channel}: {playbook}");
        assert_eq!(ordered(&outcome, "volume"), volume.map(Value::Number));
    }
}

#[test]
fn an_offer_that_is_presented_again_has_its_original_price_in_its_text() {
    let playbook =
        PLAYBOOK.replace("title: A pass", "content: {sms: {text: Hello}, app: {text: '{{ price }}'}}");
    let mut ann = Subject::consenting(playbook_of(&playbook));
    let original = ann.decide("app", Direction::Inbound).items.remove(0);
    let contact_id = ann.decide("sms", Direction::Outbound).items.remove(0).contact_id.expect("a contact");
    ann.active = PlaybookState::new(playbook_of(&playbook.replace("price: 3", "price: 5")), ann.now);
    ann.receipt(&contact_id, ResponseKind::Sent);
    let repeated = ann.decide("app", Direction::Inbound).items.remove(0);
    assert_eq!((repeated.price, repeated.content), (Some(3.0), original.content));
}

#[test]
fn only_a_definite_failure_releases_the_sale_and_a_late_success_restores_it_once() {
    let playbook = playbook_of(&format!("{PLAYBOOK}{SUPPRESS}").replace("price: 3", "price_plan: own"));
    let refused = DispatchResult::Refused { reason: "400".into() };
    let unsent = DispatchResult::NotSent { reason: "503".into(), not_before: None };
    let timeout = DispatchResult::Doubtful { reason: "timeout".into() };
    // The result of the first attempt (`None`: lost in a crash), that of all others, and whether the failure is definite.
    let cases = [
        (Some(&refused), &refused, true),
        (Some(&unsent), &unsent, true),
        (Some(&timeout), &refused, false),
        (None, &unsent, false),
        (Some(&DispatchResult::Sent), &unsent, false),
    ];
    for (first, later, is_definite) in cases {
        let mut ann = Subject::consenting(playbook.clone());
        let mut outcome = accept(&mut ann);
        while last(&ann).is_open() {
            let attempt = outcome.effects.dispatches.pop();
            assert!(last(&ann).attempts < 99, "the order never ends");
            let result = if last(&ann).attempts == 1 { first } else { Some(later) };
            outcome = match attempt.zip(result) {
                Some((attempt, result)) => dispatched(&mut ann, &attempt, result.clone()),
                None => fire_timer(&mut ann),
            };
        }
        let order = last(&ann);
        let released = usize::from(is_definite);
        assert_eq!((order.state, order.is_doubtful), (OrderState::Failed, !is_definite), "{first:?}");
        assert_eq!([outcome.effects.units.released.len(), outcome.effects.plans.len()], [released; 2]);
        assert_eq!(ann.customer().refusals.iter().count(), 1 - released);

        for restored in [released, 0] {
            ann.wait(MINUTE_MS);
            let now = ann.now;
            let outcome = report(&mut ann, &order.key, true, Some(now));
            assert_eq!([outcome.effects.units.owed.len(), outcome.effects.plans.len()], [restored; 2]);
            assert!(
                outcome
                    .effects
                    .plans
                    .iter()
                    .all(|entry| matches!(entry, LedgerEntry::Issued(plan) if plan.terms.price_minor == 700))
            );
            assert_eq!(ann.customer().refusals.iter().count(), 1);
        }
    }
}

#[test]
fn a_failure_lifts_only_the_suppression_of_its_acceptance() {
    for (key, expected_days) in [("", 30), ("release_on_failure: false, ", 90)] {
        let playbook = PLAYBOOK.replace("budget: {amount: 99}", &format!("{key}budget: {{amount: 99}}"));
        let mut ann = Subject::consenting(playbook_of(&format!("{playbook}{SUPPRESS}")));
        let contact_id = ann.decide("sms", Direction::Outbound).items.remove(0).contact_id;
        accept(&mut ann);
        ann.respond(Response { contact_id, ..response(ResponseKind::Rejected) });
        let key = last(&ann).key;
        report(&mut ann, &key, false, None);
        let ends: Vec<_> = ann.customer().refusals.iter().map(|suppression| suppression.until).collect();
        assert_eq!(ends, [Some(ann.now.plus_ms(expected_days * DAY_MS))]);
    }
}

#[test]
fn an_acceptance_beyond_a_bound_has_no_effect_also_through_on_accept() {
    for playbook in [PLAYBOOK.to_owned(), PLAYBOOK.replace(", order: pass", "") + JOURNEY] {
        let mut ann = Subject::consenting(playbook_of(&format!("{playbook}\n{SUPPRESS}")));
        ann.event("begin", &[]);
        let decision_id = shown(&mut ann);
        let command = acceptance(&ann, &decision_id);
        ann.left = vec![UnitsLeft { name: "order:pass@".into(), units: 19_999 }];
        let refused = ann.apply(&command);
        assert_eq!(outcome_of(&refused).code, Some("order_budget"));
        assert!(refused.effects.orders.is_empty() && refused.effects.units.taken.is_empty());
        assert_eq!(ann.customer().refusals.iter().count(), 0);

        ann.left[0].units = 20_000;
        let accepted = ann.apply(&command);
        assert_eq!(ordered(&accepted, "price"), Some(Value::Number(3.0)));
        assert_eq!(accepted.effects.units.spent[0].amount, 20_000);
    }
}

#[test]
fn a_rolling_limit_refuses_until_an_order_has_left_its_window() {
    let playbook = PLAYBOOK.replace("budget: {amount: 99}", "limit: {count: 2, window: {rolling: 3d}}");
    let mut ann = Subject::consenting(playbook_of(&playbook));
    // Later revisions would not even show the offer.
    ann.version = Some(playbook::base::version::ClusterVersion::V2);
    for code in [None, None, Some("order_limit"), None, None, Some("order_limit")] {
        let outcome = accept(&mut ann);
        assert_eq!(outcome_of(&outcome).code, code);
        if let Some(attempt) = outcome.effects.dispatches.first() {
            dispatched(&mut ann, attempt, DispatchResult::Sent);
        }
        ann.wait(DAY_MS);
    }
}

#[test]
fn validation_reports_guards_that_would_not_work() {
    for (from, to, expected) in [
        (
            "budget: {amount: 99}",
            "recheck: false",
            "can be accepted without on_accept; set recheck: true on order pass",
        ),
        ("cost: \"2\", ", "", "has a budget but no cost"),
        ("cost: \"2\"", "cost: \"-2\"", "cost is -2"),
        ("budget: {amount: 99}", "limit: {count: 1, window: {calendar: day, rolling: 1d}}", "two windows"),
        ("events: [", "events: [{type: rapport.order}, ", "never raised; declare rapport.order_result"),
        ("events: [", "events: [{type: rapport.order_result, data: {state: int}}, ", "no field state: int"),
        ("events: [", "replies: {en: {refused: '{{ t.age }}'}}\nevents: [", "without placeholders"),
    ] {
        let files = [("p.yaml".to_owned(), PLAYBOOK.replace(from, to) + JOURNEY)];
        let diagnostics = compile(&files, &Dictionary::default())
            .map_or_else(|errors| errors, |compiled| compiled.warnings);
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.to_string().contains(expected)),
            "{to}: {diagnostics:?}"
        );
    }
}
