//! A reward is frozen and reserved with its target, and every customer who meets the target gets it.

use super::{contact, event, report_dispatch, send};
use crate::fixture::{Subject, at, playbook_of, request};
use compiler::compile::compile;
use engine::decision::Decision;
use engine::inputs::UnitsLeft;
use engine::sending::dispatch_report::DispatchResult;
use engine::state::fact::FactKind;
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::Dictionary;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, Timestamp};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;

const PLAYBOOK: &str = r#"
tags: [{id: usual, type: number}, {id: risk, type: number, private: true}]
events: [{type: recharge, data: {amount: number}}]
channels: {app: {kind: inbound}, sms: {kind: file, path: s}, ocs: {kind: file, path: o}}
orders:
  - {id: bonus, to: ocs, done_when: taken, data: {credit: c.reward}, cost: c.reward, budget: {amount: 1000}}
offers:
  - id: get
    value: {clv: 2}
    order: bonus
    content: {default: {text: "Recharge {{ target }} and get {{ reward }}"}}
    accepted_by: {event: recharge, sum: data.amount, at_least: "t.usual * 1.2", within: 3d, reward: "round(c.target * 0.1)"}
"#;

/// A customer, and what their turns have taken from the budget.
struct Subscriber {
    subject: Subject,
    /// In the currency.
    taken: f64,
    /// The sum of the facts' changes.
    reserved: f64,
    /// The `credit` of each order that was sent.
    credits: Vec<Value>,
}

impl Subscriber {
    fn new(playbook: &str) -> Self {
        let mut subject = Subject::consenting(playbook_of(playbook));
        subject.tag("usual", Value::Int(100));
        Subscriber { subject, taken: 0.0, reserved: 0.0, credits: Vec::new() }
    }

    fn apply(&mut self, command: &Command) -> Outcome {
        let outcome = self.subject.apply(command);
        let units = &outcome.effects.units;
        let taken: u64 = units.spent.iter().chain(&units.overspent).map(|spending| spending.amount).sum();
        let refunded: u64 = units.refunded.iter().map(|spending| spending.amount).sum();
        self.taken += (taken as f64 - refunded as f64) / 10_000.0;

        let facts = outcome.effects.facts.iter().filter(|fact| fact.kind == FactKind::Reservation);
        self.reserved += facts.filter_map(|fact| fact.body.number("reserved")).sum::<f64>();
        let orders = outcome.effects.dispatches.iter().filter_map(|message| message.order.as_ref());
        self.credits.extend(orders.filter(|order| order.attempts == 1).map(|order| order.data[0].1.clone()));
        outcome
    }

    fn decide(&mut self, request: DecisionRequest) -> Decision {
        Decision::clone(&self.apply(&Command::Decide(Box::new(request))).effects.decisions[0].decision)
    }

    /// Sends the offer, and returns its text or the code with which it is withheld.
    fn text(&mut self) -> String {
        let decision = self
            .decide(DecisionRequest { delivery: Delivery::Outbox, ..request("sms", Direction::Outbound) });
        let Some(item) = decision.items.first() else { return decision.withheld[0].code.to_string() };
        report_dispatch(&mut self.subject, &decision, DispatchResult::Sent);
        match item.content.at("text") {
            Some(Value::Text(text)) => text.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn recharge(&mut self, amount: f64, at: Timestamp) {
        self.apply(&Command::Events(vec![event("recharge", amount, at)]));
    }

    fn recharge_now(&mut self, amount: f64) {
        self.subject.wait(HOUR_MS);
        self.recharge(amount, self.subject.now);
    }

    /// Lets time pass, with the customer's timers.
    fn wait(&mut self, ms: i64) {
        let end = self.subject.now.plus_ms(ms);
        for _ in 0..1_000 {
            let Some(due) = self.subject.customer().next_due().filter(|due| *due <= end) else { break };
            self.subject.now = self.subject.now.max(due);
            self.apply(&Command::Timer(due));
        }
        self.subject.now = end;
    }

    fn leave_in_budget(&mut self, amount: u32) {
        self.subject.left = vec![UnitsLeft { name: "order:bonus@".into(), units: amount * 10_000 }];
    }

    #[track_caller]
    fn assert(&self, taken: f64, reserved: f64, credits: &[f64]) {
        let credits = Vec::from_iter(credits.iter().copied().map(Value::Number));
        assert_eq!((self.taken, self.reserved, &self.credits), (taken, reserved, &credits));
    }
}

#[test]
fn the_reward_that_the_text_names_is_paid_although_the_budget_has_ended() {
    let mut ann = Subscriber::new(PLAYBOOK);
    assert_eq!(ann.text(), "Recharge 120 and get 12");
    ann.assert(12.0, 12.0, &[]);

    ann.leave_in_budget(0);
    ann.subject.tag("usual", Value::Int(500));
    ann.wait(DAY_MS);
    assert_eq!(ann.text(), "Recharge 120 and get 12", "a reminder shares the reservation");
    ann.recharge_now(120.0);
    ann.recharge_now(120.0);
    ann.assert(12.0, 0.0, &[12.0]);
}

#[test]
fn an_offer_is_withheld_while_its_budget_is_short_of_its_reward() {
    let without_reward = PLAYBOOK
        .replace(", reward: \"round(c.target * 0.1)\"", "")
        .replace("c.reward", "'12'")
        .replace("{{ reward }}", "12");
    for playbook in [PLAYBOOK, &without_reward] {
        let mut ann = Subscriber::new(playbook);
        ann.leave_in_budget(11);
        assert_eq!(ann.text(), "order_budget");
        assert!(ann.decide(request("app", Direction::Inbound)).items.is_empty());
        ann.leave_in_budget(12);
        assert_eq!(ann.text(), "Recharge 120 and get 12");
        ann.assert(12.0, 12.0, &[]);
    }

    let mut bob = Subscriber::new(&without_reward);
    bob.subject.version = Some(ClusterVersion::V6);
    bob.leave_in_budget(0);
    assert_eq!(bob.text(), "Recharge 120 and get 12");
    assert!(bob.subject.customer().promises.is_empty(), "an earlier release can't read the section");
}

#[test]
fn a_silent_customer_returns_the_reservation_and_a_later_file_is_still_paid() {
    let mut ann = Subscriber::new(PLAYBOOK);
    ann.text();
    let sent_at = ann.subject.now;
    ann.wait(6 * DAY_MS - 1);
    ann.assert(12.0, 12.0, &[]);
    ann.wait(1);
    ann.assert(0.0, 0.0, &[]);

    ann.leave_in_budget(0);
    ann.recharge(120.0, sent_at.plus_ms(DAY_MS));
    ann.assert(12.0, 0.0, &[12.0]);
}

#[test]
fn a_rejection_and_a_withdrawn_message_return_the_reservation_at_once() {
    for (kind, is_held) in
        [(ResponseKind::Rejected, false), (ResponseKind::Expired, false), (ResponseKind::Failed, true)]
    {
        let mut ann = Subscriber::new(PLAYBOOK);
        let decision = send(&mut ann.subject);
        report_dispatch(&mut ann.subject, &decision, DispatchResult::Sent);
        let response =
            engine::inputs::response::Response::to_contact(&contact(&decision), kind, ann.subject.now);
        ann.apply(&Command::Respond(response));
        let change = if is_held { 0.0 } else { -12.0 };
        ann.assert(change, change, &[]);
    }
}

#[test]
fn a_promise_of_the_last_day_is_paid_from_its_own_month() {
    let mut ann =
        Subscriber::new(&PLAYBOOK.replace("amount: 1000", "amount: 1000, window: {calendar: month}"));
    ann.subject.now = at("2026-11-30T12:00:00Z");
    ann.text();
    ann.wait(DAY_MS);
    let outcome = ann.apply(&Command::Events(vec![event("recharge", 120.0, ann.subject.now)]));
    assert_eq!(outcome.effects.units, Default::default());
    ann.assert(12.0, 0.0, &[12.0]);
}

#[test]
fn a_second_promise_survives_the_late_file_of_the_first() {
    let mut ann = Subscriber::new(PLAYBOOK);
    ann.text();
    let first_at = ann.subject.now.plus_ms(2 * DAY_MS);
    ann.wait(4 * DAY_MS);
    ann.subject.tag("usual", Value::Int(200));
    assert_eq!(ann.text(), "Recharge 240 and get 24");
    ann.recharge(120.0, first_at);
    ann.assert(36.0, 24.0, &[12.0]);
    ann.recharge_now(240.0);
    ann.assert(36.0, 0.0, &[12.0, 24.0]);
}

#[test]
fn no_reward_is_promised_beyond_the_limit_of_its_order() {
    let limited = PLAYBOOK.replace("budget: {amount: 1000}", "limit: {count: 1, window: {rolling: 30d}}");
    let mut ann = Subscriber::new(&limited);
    ann.text();
    assert_eq!(ann.text(), "Recharge 120 and get 12", "its own promise does not stop a reminder");
    ann.recharge_now(120.0);
    ann.wait(20 * DAY_MS);
    assert_eq!(ann.text(), "not_purchasable");

    let other = limited[limited.find("  - id: get").expect("an offer")..].replace("id: get", "id: other");
    let mut bob = Subscriber::new(&(limited + &other));
    bob.text();
    let listed = bob.decide(request("app", Direction::Inbound));
    assert_eq!(listed.items.len(), 1, "an open promise has the only place");
}

#[test]
fn a_dry_run_reserves_nothing() {
    let mut ann = Subscriber::new(PLAYBOOK);
    let outcome = ann.apply(&Command::DryRun(Box::new(request("app", Direction::Inbound))));
    assert_eq!(outcome.effects.units.spent.len(), 1, "it is withheld like a decision");
    ann.assert(0.0, 0.0, &[]);
}

#[test]
fn a_merge_keeps_the_promise_and_reserves_nothing_again() {
    let mut bob = Subscriber::new(PLAYBOOK);
    bob.subject.id = crate::fixture::id("bob");
    bob.text();

    let mut ann = Subscriber::new(PLAYBOOK);
    ann.subject.absorb(&bob.subject);
    ann.leave_in_budget(0);
    ann.recharge_now(120.0);
    ann.assert(0.0, -12.0, &[12.0]);
}

#[test]
fn validation_names_the_rewards_that_can_not_be_reserved() {
    let diagnostics = |playbook: String| {
        let compiled = compile(&[("p.yaml".into(), playbook)], &Dictionary::default());
        let is_valid = compiled.is_ok();
        let found = compiled.map_or_else(|errors| errors, |compiled| compiled.warnings);
        (is_valid, found.iter().map(ToString::to_string).collect::<String>())
    };
    assert!(!diagnostics(PLAYBOOK.into()).1.contains("gets nothing"));

    let stock = "caps: [{id: phones, match: \"c.offer == 'get'\", subject: offer_total, limit: 5, counts: accepted}]\n";
    let journey = "journeys: [{id: j, entry: {on: recharge}, steps: [{id: a, offer: get, on_accept: b}, {id: b, order: bonus, then: end}]}]\n";
    for (playbook, expected_validity, expected) in [
        (
            PLAYBOOK.replace("cost: c.reward", "cost: c.sum * 0.1"),
            true,
            "gets nothing once the budget of order bonus",
        ),
        (
            PLAYBOOK.replace("cost: c.reward", "cost: data.amount"),
            true,
            "gets nothing once the budget of order bonus",
        ),
        (PLAYBOOK.replace("    order: bonus\n", "") + journey, true, "make it the offer's own `order`"),
        (PLAYBOOK.to_owned() + stock, false, "gets nothing once the stock phones is used up"),
        (PLAYBOOK.replace("round(c.target * 0.1)", "t.risk"), false, "reward reads a private tag"),
        (
            PLAYBOOK.replace(", reward: \"round(c.target * 0.1)\"", ""),
            false,
            "its order bonus reads c.reward",
        ),
        (PLAYBOOK.replace("t.usual * 1.2", "c.reward"), false, "c.reward has no value here"),
    ] {
        let (is_valid, text) = diagnostics(playbook);
        assert!(is_valid == expected_validity && text.contains(expected), "{expected}: {text}");
    }
}
