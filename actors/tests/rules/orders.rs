//! Fulfilment orders are placed once and tracked until the external system reports a result.

mod lasting;
mod purchasable;
mod sales;
mod texts;

use crate::fixture::{Subject, id, playbook_of, request, response};
use compiler::compile::compile;
use engine::conversation::respond::ResponseOutcome;
use engine::effects::outbound::OutboundMessage;
use engine::inputs::response::Response;
use engine::orders::OrderReport;
use engine::sending::dispatch_report::DispatchResult;
use engine::state::fact::FactFields;
use engine::state::orders::order::{OPEN_MAX, Order, OrderState};
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use learning::active::{ActivePlaybook, PlaybookState};
use playbook::Dictionary;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS, Timestamp};
use playbook::base::value::Value;

const PLAYBOOK: &str = "
tags: [{id: phone, type: string}, {id: age, type: int}, {id: told, type: string}]
events: [{type: begin, data: {ticket: string}}]
channels: {app: {kind: inbound}, crm: {kind: webhook, url: \"http://crm/\", timeout: 5s, retry_first: 30s, retry_most: 15m, give_up_after: 2h}}
orders:
  - {id: pass, to: crm, recheck: false, data: {phone: t.phone, age: t.age, offer: c.offer, price: c.price, channel: c.channel, days: \"7\"}}
  - {id: stop, to: crm, data: {ticket: data.ticket}, report_within: 2d}
  - {id: note, to: crm, done_when: taken}
offers:
  - {id: pass-7, title: 7 days, purpose: service, price: 4.9, value: {clv: 2}, order: pass}
journeys:
  - id: keep
    purpose: service
    entry: {on: begin, reentry: per key, key: data.ticket}
    steps:
      - {id: stop, order: stop, wait_in_doubt: false, then: done, else: failed}
      - {id: done, set_tag: {told: done}, then: end}
      - {id: failed, set_tag: {told: failed}, then: end}
";

const VOUCHERS: &str = "
tags: [{id: age, type: int}]
events: [{type: films}]
channels: {app: {kind: inbound}, sms: {kind: file, path: s}}
vouchers: [{id: cinema}]
orders: [{id: ticket, voucher: cinema}]
offers: [{id: film, title: A film, purpose: service, value: {clv: 2}, order: ticket}]
journeys:
  - id: cinema
    purpose: service
    entry: {on: films}
    steps:
      - {id: code, order: ticket, then: tell, else: end}
      - {id: tell, message: {channel: sms, purpose: service, content: {text: \"Your code: {{ order.code }}\"}}, then: end}
";

fn ann() -> Subject {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    ann.tag("phone", Value::Text("+491701".into()));
    ann
}

fn shown(ann: &mut Subject) -> String {
    let asked = DecisionRequest { purpose: Some("service".into()), ..request("app", Direction::Inbound) };
    ann.decide_with(asked).decision_id
}

fn acceptance(ann: &Subject, decision_id: &str) -> Command {
    let decision_id = Some(decision_id.to_owned());
    let offer = Some("pass-7".to_owned());
    Command::Respond(Response { decision_id, offer, at: Some(ann.now), ..response(ResponseKind::Accepted) })
}

fn accept(ann: &mut Subject) -> Outcome {
    let decision_id = shown(ann);
    let yes = acceptance(ann, &decision_id);
    ann.apply(&yes)
}

fn only(outcome: &Outcome) -> &OutboundMessage {
    let [dispatch] = &outcome.effects.dispatches[..] else { panic!("{:?}", outcome.effects.dispatches) };
    dispatch
}

fn dispatched(ann: &mut Subject, dispatch: &OutboundMessage, result: DispatchResult) -> Outcome {
    ann.report_result(dispatch, result)
}

pub fn report(ann: &mut Subject, order_id: &str, is_done: bool, at: Option<Timestamp>) -> Outcome {
    let reason = (!is_done).then(|| "no credit".to_owned());
    ann.apply(&Command::ReportOrder(OrderReport {
        order_id: order_id.into(),
        is_done,
        reason,
        at,
        code: None,
    }))
}

fn fire_timer(ann: &mut Subject) -> Outcome {
    let due = ann.customer().next_due().expect("something is due");
    ann.now = ann.now.max(due);
    ann.apply(&Command::Timer(due))
}

fn last(ann: &Subject) -> Order {
    ann.customer().orders().all().last().expect("an order").clone()
}

fn reported_value(ann: &mut Subject) -> Option<Value> {
    let Reply::View(view) = ann.apply(&Command::View).reply else { panic!("a view") };
    view.tags.iter().find(|tag| &*tag.id == "told").map(|tag| tag.value.clone())
}

fn begin(ann: &mut Subject, ticket: &str) -> Order {
    ann.event("begin", &[("ticket", Value::Text(ticket.into()))]);
    last(ann)
}

fn outcome_of(outcome: &Outcome) -> &ResponseOutcome {
    match &outcome.reply {
        Reply::Response(response_outcome) => response_outcome,
        other => panic!("{other:?}"),
    }
}

#[test]
fn acceptance_places_the_order_once() {
    let mut ann = ann();
    let decision_id = shown(&mut ann);
    let command = acceptance(&ann, &decision_id);
    let accepted = ann.apply(&command);
    let dispatch = only(&accepted).clone();
    let order = dispatch.order.as_deref().expect("an order");
    assert_eq!((&*dispatch.channel, dispatch.attempt, &*order.order), ("crm", 1, "pass"));
    assert_eq!(dispatch.contact_id, &*order.key);
    let text = |text: &str| Value::Text(text.into());
    let data: Vec<(&str, Value)> = order.data.iter().map(|(name, value)| (&**name, value.clone())).collect();
    let known = [
        ("channel", text("app")),
        ("days", Value::Int(7)),
        ("offer", text("pass-7")),
        ("phone", text("+491701")),
        ("price", Value::Number(4.9)),
    ];
    assert_eq!(data, known, "what is not known is left out");
    let receipt = outcome_of(&accepted).order.clone().expect("told");
    assert_eq!((&*receipt.order_id, receipt.state), (&*order.key, OrderState::Waiting));

    ann.wait(1_000);
    let later = acceptance(&ann, &decision_id);
    for again in [&command, &later] {
        let repeated = ann.apply(again);
        assert!(repeated.effects.dispatches.is_empty() && repeated.effects.orders.is_empty());
        let response_outcome = outcome_of(&repeated);
        assert_eq!(
            (response_outcome.applied, response_outcome.order.as_ref()),
            (false, Some(&receipt)),
            "it tells what became of the first"
        );
    }
    let in_next_decision = accept(&mut ann);
    assert_ne!(only(&in_next_decision).contact_id, dispatch.contact_id, "who buys twice gets two");
}

#[test]
fn order_is_dispatched_under_one_key_until_acknowledged() {
    let mut ann = ann();
    let mut dispatch = only(&accept(&mut ann)).clone();
    let results = [
        DispatchResult::NotSent { reason: "nobody listens".into(), not_before: None },
        DispatchResult::Doubtful { reason: "no answer in time".into() },
    ];
    for (attempt, result) in (2..).zip(results) {
        assert!(dispatched(&mut ann, &dispatch, result).effects.changed);
        let woken = fire_timer(&mut ann);
        let next = only(&woken).clone();
        assert_eq!((&next.contact_id, next.attempt), (&dispatch.contact_id, attempt));
        assert_eq!(next.order.as_ref().map(|order| order.data.len()), Some(5), "told whole");
        dispatch = next;
    }
    let taken = dispatched(&mut ann, &dispatch, DispatchResult::Sent);
    assert_eq!(taken.effects.orders[0].state, OrderState::Taken);
    let again = dispatched(&mut ann, &dispatch, DispatchResult::Sent);
    assert_eq!((again.reply, again.effects.changed), (Reply::Dispatched { recorded: false }, false));
    assert_eq!(report(&mut ann, &dispatch.contact_id, true, None).effects.orders[0].state, OrderState::Done);
    assert_eq!(ann.customer().next_due(), None);
}

#[test]
fn a_long_retry_after_does_not_delay_the_failure_of_an_order() {
    let mut ann = ann();
    let first = only(&accept(&mut ann)).clone();
    let not_before = Some(ann.now.plus_ms(DAY_MS));
    dispatched(&mut ann, &first, DispatchResult::NotSent { reason: "503".into(), not_before });

    fire_timer(&mut ann);
    assert!(last(&ann).has_definitely_failed());
    assert_eq!(ann.now, first.expires_at);
}

#[test]
fn no_attempt_of_an_order_may_begin_after_its_expiry() {
    let mut ann = ann();
    let expires_at = only(&accept(&mut ann)).expires_at;

    ann.now = expires_at.plus_ms(-1);
    assert_eq!(only(&fire_timer(&mut ann)).begin_by, expires_at);
}

#[test]
fn rejected_unacknowledged_or_unreported_order_fails_visibly() {
    let mut ann = ann();
    let refused = only(&accept(&mut ann)).clone();
    dispatched(&mut ann, &refused, DispatchResult::Refused { reason: "the gateway answered 422".into() });
    let order = last(&ann);
    assert_eq!(
        (order.state, order.reason.as_deref()),
        (OrderState::Failed, Some("it was refused: the gateway answered 422"))
    );

    accept(&mut ann);
    let made_at = ann.now;
    let mut attempts = 1;
    while last(&ann).state == OrderState::Waiting {
        attempts += fire_timer(&mut ann).effects.dispatches.len();
        assert!(attempts < 20, "it ends");
    }
    let late_ms = ann.now.since_ms(made_at);
    assert!(
        (2 * 60 * MINUTE_MS..3 * 60 * MINUTE_MS).contains(&late_ms) && attempts > 5,
        "{late_ms} {attempts}"
    );
    assert!(last(&ann).reason.is_some_and(|reason| reason.starts_with("it was not accepted in time")));

    let taken = only(&accept(&mut ann)).clone();
    dispatched(&mut ann, &taken, DispatchResult::Sent);
    let taken_at = ann.now;
    fire_timer(&mut ann);
    assert_eq!((ann.now.since_ms(taken_at), last(&ann).state), (7 * DAY_MS, OrderState::Failed));
    assert_eq!(last(&ann).reason.as_deref(), Some("no result was reported in time"));
    let late = report(&mut ann, &taken.contact_id, true, Some(taken_at));
    assert_eq!(late.effects.orders[0].state, OrderState::Done, "the system knows better");
}

#[test]
fn latest_report_wins_in_any_arrival_order() {
    let reports = [(true, 10), (false, 11), (true, 12), (true, 10)];
    for first in 0..reports.len() {
        let mut ann = ann();
        let order_id = only(&accept(&mut ann)).contact_id.clone();
        let began = ann.now;
        ann.wait(DAY_MS);
        for place in 0..reports.len() {
            let (is_done, minute) = reports[(first + place) % reports.len()];
            report(&mut ann, &order_id, is_done, Some(began.plus_ms(minute * MINUTE_MS)));
        }
        assert_eq!(last(&ann).state, OrderState::Done, "{first}");
        let untimed = report(&mut ann, &order_id, false, None);
        assert!(!untimed.effects.changed, "without a time only the first counts");
    }
    let mut ann = ann();
    let unknown = report(&mut ann, "o-7", true, None);
    let Reply::Refused(refusal) = unknown.reply else { panic!("{:?}", unknown.reply) };
    assert_eq!((refusal.code, &*refusal.detail), ("unknown_order", "this customer has no order o-7"));
}

#[test]
fn journey_branches_on_the_order_result() {
    let mut ann = ann();
    let order = begin(&mut ann, "t-1");
    assert_eq!(order.data, [("ticket".into(), Value::Text("t-1".into()))]);
    assert_eq!(reported_value(&mut ann), None, "it waits");
    report(&mut ann, &order.key, false, None);
    assert_eq!(reported_value(&mut ann), Some(Value::Text("failed".into())));
    ann.wait(MINUTE_MS);
    let second = begin(&mut ann, "t-2");
    let third = begin(&mut ann, "t-3");
    report(&mut ann, &third.key, true, None);
    assert_eq!(reported_value(&mut ann), Some(Value::Text("done".into())));
    assert_eq!(ann.customer().journeys.running().count(), 1, "the other one waits for its own");
    while ann.customer().journeys.running().count() > 0 {
        fire_timer(&mut ann);
    }
    assert_eq!(
        reported_value(&mut ann),
        Some(Value::Text("failed".into())),
        "nothing was heard of {}",
        second.key
    );
}

/// The offer's own order and the step that waits for it are one.
#[test]
fn step_waits_for_the_order_placed_by_the_acceptance() {
    let journey = "
  - id: sell
    purpose: service
    entry: {when: \"t.age >= 18\"}
    steps:
      - {id: ask, offer: pass-7, on_accept: goal, on_ignore: {after: 9d, then: end}}
      - {id: goal, goal: sold, then: booked}
      - {id: booked, order: pass, then: done, else: failed}
      - {id: done, set_tag: {told: booked}, then: end}
      - {id: failed, set_tag: {told: not booked}, then: end}
";
    let mut ann =
        Subject::consenting(playbook_of(&format!("{PLAYBOOK}{}", journey.trim_start_matches('\n'))));
    ann.tag("age", Value::Int(30));
    let accepted = accept(&mut ann);
    let order_id = only(&accepted).contact_id.clone();
    assert_eq!(ann.customer().orders().all().len(), 1);
    let taken = only(&accepted).clone();
    dispatched(&mut ann, &taken, DispatchResult::Sent);
    assert_eq!(reported_value(&mut ann), None);
    report(&mut ann, &order_id, true, None);
    assert_eq!(reported_value(&mut ann), Some(Value::Text("booked".into())));
}

#[test]
fn beyond_the_queue_limit_an_acceptance_is_refused_and_a_steps_order_fails() {
    let mut ann = ann();
    let decisions = Vec::from_iter((0..=OPEN_MAX).map(|_| shown(&mut ann)));
    for (number, decision_id) in decisions.iter().enumerate() {
        let accepted = ann.apply(&acceptance(&ann, decision_id));
        let state = outcome_of(&accepted).order.as_ref().map(|order| order.state);
        let expected = if number < OPEN_MAX {
            (Some(OrderState::Waiting), None)
        } else {
            (None, Some("too_many_orders"))
        };
        assert_eq!((state, outcome_of(&accepted).code), expected, "{number}");
    }
    assert_eq!(begin(&mut ann, "t-1").state, OrderState::Failed);
}

#[test]
fn a_merge_takes_orders_over_and_loses_none() {
    let mut ann = ann();
    let mut bob = Subject::named("bob", playbook_of(PLAYBOOK));
    bob.consent_all();
    let hers = accept(&mut ann);
    let his = accept(&mut bob);
    ann.absorb(&bob);
    let keys: Vec<String> = ann.customer().orders().all().iter().map(|order| order.key.to_string()).collect();
    assert_eq!(keys, [only(&hers).contact_id.clone(), only(&his).contact_id.clone()]);
    assert_eq!(ann.id, id("ann"));
    report(&mut ann, &only(&his).contact_id, true, None);
    assert_eq!(last(&ann).state, OrderState::Done);
}

#[test]
fn order_errors_and_offers_without_fulfilment_are_reported() {
    let check = |from: &str, to: &str, expected: &[&str]| {
        assert!(PLAYBOOK.contains(from), "{from}");
        let files = [("p.yaml".to_owned(), PLAYBOOK.replace(from, to))];
        let found = match compile(&files, &Dictionary::default()) {
            Ok(compiled) => compiled.warnings,
            Err(diagnostics) => diagnostics,
        };
        let found: Vec<String> =
            found.iter().map(|diagnostic| diagnostic.to_string().replace(" warning:", "")).collect();
        assert_eq!(found, expected, "{to}");
    };
    check("order: pass}", "order: pass}", &[]);
    check(
        ", order: pass}",
        "}",
        &[
            "p.yaml:10: offer pass-7 can be accepted, but acceptance triggers nothing; choose the order that fulfils it, or a journey step that follows its acceptance; if there is nothing to accept, set its kind to info",
        ],
    );
    check(", order: pass}", ", kind: info}", &[]);
    check("order: pass}", "order: pas}", &["p.yaml:10: offer pass-7: unknown order pas; did you mean pass?"]);
    check(
        "order: stop,",
        "order: halt,",
        &[
            "p.yaml:7: order stop, ticket: the event has no field data.ticket; declare it under the event's data",
            "p.yaml:16: journey keep, step stop: unknown order halt; declare it under orders",
        ],
    );
    check(
        "{id: note, to: crm",
        "{id: note, to: app",
        &[
            "p.yaml:8: order note: channel app can't send orders; name a channel of kind webhook, file or kafka",
        ],
    );
    check(
        "done_when: taken",
        "done_when: taken, report_within: 2d",
        &["p.yaml:8: order note: report_within has no effect; remove it, or write done_when: reported"],
    );
    check(
        "ticket: data.ticket",
        "ticket: data.tickett",
        &["p.yaml:7: order stop, ticket: the event has no field data.tickett; did you mean data.ticket?"],
    );
    check(
        "then: done, else: failed",
        "then: done",
        &[
            "p.yaml:16: journey keep, step stop has no next step for a failure; add else: STEP, which tells the customer about the failure; as it is, the journey ends",
            "p.yaml:18: journey keep: step failed is unreachable; add a transition to it, or remove it",
        ],
    );
    check(
        "else: failed",
        "else: stop",
        &[
            "p.yaml:16: journey keep: step stop is in a loop that never waits; put a step with wait: {for: ..} in the loop",
            "p.yaml:18: journey keep: step failed is unreachable; add a transition to it, or remove it",
        ],
    );
}

#[test]
fn a_code_is_ordered_from_its_pool_and_sent() {
    let mut ann = Subject::consenting(playbook_of(VOUCHERS));
    ann.event("films", &[]);
    let ordered = last(&ann);
    assert_eq!((&*ordered.channel, ordered.attempts), ("voucher:cinema", 1), "it has left");
    let code = Some("C-1".to_owned());
    let reported = ann.apply(&Command::ReportOrder(OrderReport {
        order_id: ordered.key.to_string(),
        is_done: true,
        reason: None,
        at: None,
        code,
    }));
    assert_eq!(only(&reported).content.at("text").and_then(Value::as_text), Some("Your code: C-1"));
    assert_eq!(last(&ann).code.as_deref(), Some("C-1"));
}

#[test]
fn an_order_for_a_code_names_a_pool_and_nothing_else() {
    let check = |orders: &str, expected: &[&str]| {
        let text = format!(
            "tags: [{{id: age, type: int}}]\noffers: [{{id: o, title: O, kind: info, value: {{clv: 1}}}}]\nchannels: {{crm: {{kind: file, path: c}}}}\nvouchers: [{{id: cinema}}]\norders: [{orders}]\n"
        );
        let messages: Vec<String> = match compile(&[("p.yaml".into(), text)], &Dictionary::default()) {
            Ok(compiled) => compiled.warnings.iter().map(|diagnostic| diagnostic.message.clone()).collect(),
            Err(diagnostics) => diagnostics.iter().map(|diagnostic| diagnostic.message.clone()).collect(),
        };
        assert_eq!(messages, expected, "{orders}");
    };
    check("{id: a, voucher: cinema}", &[]);
    check("{id: a, to: crm}", &["pool cinema: no order issues its codes"]);
    check("{id: a, voucher: cinma}", &["order a: unknown voucher pool cinma"]);
    check("{id: a, voucher: cinema, to: crm}", &["order a: a voucher order has no to"]);
    check("{id: a, voucher: cinema, data: {b: \"1\"}}", &["order a: a voucher order does not use data"]);
}

#[test]
fn a_voucher_pool_without_an_id_is_reported() {
    let text = VOUCHERS.replace("vouchers: [{id: cinema}]", "vouchers: [{id: cinema}, {warn_below: 5}]");
    let Err(diagnostics) = compile(&[("p.yaml".into(), text)], &Dictionary::default()) else {
        panic!("the playbook must be rejected");
    };
    assert!(diagnostics.iter().any(|diagnostic| diagnostic.message.ends_with("lacks id")));
}

#[test]
fn accepting_a_removed_offer_counts_in_the_programme_report() {
    let sold = "
tags: [{id: age, type: int}]
events: [{type: bought}]
outcomes: [{id: purchase, on: bought}]
holdouts: [{id: universal, share: 0.01, salt: u}]
offers: [{id: pass-7, value: {clv: 2}, cost: 1}]
";
    let mut ann = Subject::consenting(playbook_of(sold));
    let decision_id = ann.decide("app", Direction::Inbound).decision_id;
    let node = ActivePlaybook::new(ann.active.clone());
    node.switch(PlaybookState::new(playbook_of(&sold.replace("pass", "other")), ann.now));
    ann.active = node.current();
    let command = acceptance(&ann, &decision_id);
    let facts = format!("{:?}", ann.apply(&command).effects.facts);
    assert!(facts.contains("universal@2026-11") && facts.contains("worth"), "{facts}");
}

#[test]
fn an_offer_that_is_removed_with_its_order_is_still_ordered_and_paid_for() {
    let sold =
        PLAYBOOK.replace("order: pass}", "order: pass, owner: \"partner:cafe\", partner_pays: 2, cost: 1}");
    let rolled_back = PLAYBOOK.replace("pass", "other");
    let mut ann = Subject::consenting(playbook_of(&sold));
    let decision_id = shown(&mut ann);
    let node = ActivePlaybook::new(ann.active.clone());
    for next in [rolled_back.clone(), rolled_back.replace("4.9", "5.9")] {
        node.switch(PlaybookState::new(playbook_of(&next), ann.now));
    }
    ann.active = node.current();
    let command = acceptance(&ann, &decision_id);
    let accepted = ann.apply(&command);
    let order = only(&accepted).order.as_ref().expect("an order");
    assert!(order.data.contains(&("price".into(), Value::Number(4.9))), "{order:?}");
    let fact = accepted.effects.facts.iter().find(|fact| fact.body.flag("applied")).expect("a response");
    let money = FactFields::new().with_fields_from(fact.body.clone(), &["cost", "partner", "partner_pays"]);
    assert_eq!(money, FactFields::new().with("cost", 1.0).with("partner", "cafe").with("partner_pays", 2.0));
    assert!(ann.apply(&command).effects.orders.is_empty());
    node.switch(PlaybookState::new(playbook_of(PLAYBOOK), ann.now));
    assert!(node.current().definitions.offer("pass-7").is_none(), "it is back");
}
