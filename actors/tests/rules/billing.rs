//! Billing receives every ledger entry at least once, under a stable key, and in order per customer.

use crate::fixture::{Subject, at, playbook_of, request, response};
use engine::effects::outbound::OutboundMessage;
use engine::inputs::response::Response;
use engine::offers::plans::PlanCancel;
use engine::sending::dispatch_report::DispatchResult;
use engine::state::offers::plans::LedgerEntry;
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::Playbook;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::{DAY_MS, HOUR_MS, Timestamp};
use playbook::base::value::Value;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

const PLAYBOOK: &str = "
tags: [{id: gb, type: number}]
events: [{type: used, data: {gb: number}, updates: [{tag: gb, set: data.gb}]}]
price_plans:
  - {id: own, unit: GB, volume: {formula: \"t.gb\", step: 1}, price: {formula: \"2 * c.volume\"}, lasts: 30d, accept_within: 7d}
offers: [{id: own, purpose: service, value: {clv: 1}, price_plan: own}]
";
const BILLING: &str = "billing: {kind: webhook, url: \"http://billing/plans\", timeout: 5s, retry_first: 30s, retry_most: 15m}\n";

fn playbook() -> Arc<Playbook> {
    playbook_of(&format!("{PLAYBOOK}{BILLING}"))
}

fn activated(playbook: Arc<Playbook>) -> PlaybookState {
    PlaybookState::new(playbook, at("2026-01-01T00:00:00Z"))
}

fn ann() -> Subject {
    let mut ann = Subject::consenting(playbook());
    ann.event("used", &[("gb", Value::Number(2.0))]);
    ann
}

/// Presents a plan that differs from earlier ones, and accepts it.
fn accept(ann: &mut Subject) -> Outcome {
    ann.now = ann.now.plus_ms(2 * DAY_MS);
    let gb = 1.0 + (ann.now.ms() / DAY_MS % 40) as f64;
    ann.event("used", &[("gb", Value::Number(gb))]);
    let asked = DecisionRequest { purpose: Some("service".into()), ..request("app", Direction::Inbound) };
    let decision = ann.decide_with(asked);
    let acceptance = Response {
        decision_id: Some(decision.decision_id),
        offer: Some("own".into()),
        at: Some(ann.now),
        ..response(ResponseKind::Accepted)
    };
    ann.apply(&Command::Respond(acceptance))
}

fn cancel_last(ann: &mut Subject) -> Outcome {
    let instance = ann.customer().plans.issued().last().map(|plan| plan.terms.instance.clone());
    let instance = instance.unwrap_or_else(|| "none".into());
    let cancel = PlanCancel { instance, at: Some(ann.now), reason: None, by: ResponseBy::Agent };
    ann.apply(&Command::CancelPlan(cancel))
}

fn report(ann: &mut Subject, dispatch: &OutboundMessage, result: DispatchResult) -> Outcome {
    ann.report_result(dispatch, result)
}

fn fire_timer(ann: &mut Subject) -> Outcome {
    let due = ann.customer().next_due().expect("something is due");
    ann.now = ann.now.max(due);
    ann.apply(&Command::Timer(due))
}

fn entry_of(dispatch: &OutboundMessage) -> &LedgerEntry {
    &dispatch.instruction.as_ref().expect("an instruction").entry
}

fn only(outcome: &Outcome) -> &OutboundMessage {
    let [dispatch] = &outcome.effects.dispatches[..] else { panic!("{:?}", outcome.effects.dispatches) };
    dispatch
}

#[test]
fn an_acceptance_notifies_billing_in_its_turn_and_a_cancellation_queues_behind_it() {
    let mut ann = ann();
    let accepted = accept(&mut ann);
    let issued = only(&accepted).clone();
    assert_eq!((&*issued.channel, issued.attempt), ("billing", 1));
    assert_eq!(entry_of(&issued), &accepted.effects.plans[0]);
    let cancelled = cancel_last(&mut ann);
    assert_eq!(
        (cancelled.effects.plans.len(), cancelled.effects.dispatches.len()),
        (1, 0),
        "it does not overtake"
    );
    let acknowledged = report(&mut ann, &issued, DispatchResult::Sent);
    assert_eq!(entry_of(only(&acknowledged)), &cancelled.effects.plans[0]);
    assert_ne!(only(&acknowledged).contact_id, issued.contact_id);
    let last = only(&acknowledged).clone();
    report(&mut ann, &last, DispatchResult::Sent);
    assert!(ann.customer().billing.is_empty());
    assert_eq!(ann.customer().next_due(), None);
    let again = report(&mut ann, &last, DispatchResult::Sent);
    assert_eq!((again.reply, again.effects.changed), (Reply::Dispatched { recorded: false }, false));
}

#[test]
fn rejected_billing_instructions_are_retried() {
    let mut ann = ann();
    let accepted = accept(&mut ann);
    let mut dispatch = only(&accepted).clone();
    for attempt in 1..=40 {
        assert_eq!(dispatch.attempt, attempt);
        let refused = DispatchResult::Refused { reason: "the gateway answered 422".into() };
        assert!(report(&mut ann, &dispatch, refused).effects.changed);
        let state = ann.customer().billing.state();
        assert_eq!((state.waiting, state.attempts), (1, attempt));
        assert!(state.last_error.is_some_and(|reason| reason.contains("422")));
        let woken = fire_timer(&mut ann);
        assert_eq!(only(&woken).contact_id, dispatch.contact_id, "one key");
        dispatch = only(&woken).clone();
    }
}

#[test]
fn billing_instructions_never_expire() {
    let mut ann = ann();
    let first = only(&accept(&mut ann)).clone();
    let next_year = ann.now.plus_ms(365 * DAY_MS);
    report(&mut ann, &first, DispatchResult::NotSent { reason: "503".into(), not_before: Some(next_year) });

    let second = only(&fire_timer(&mut ann)).clone();
    assert_eq!((second.contact_id, second.attempt, second.dispatched_at), (first.contact_id, 2, next_year));
}

#[test]
fn no_plan_is_issued_while_the_billing_queue_is_full() {
    let mut ann = ann();
    // Later revisions would not even show the offer.
    ann.version = Some(playbook::base::version::ClusterVersion::V2);
    let first = only(&accept(&mut ann)).clone();
    let mut entries = 1;
    loop {
        let outcome = if entries % 2 == 0 { accept(&mut ann) } else { cancel_last(&mut ann) };
        if outcome.effects.plans.is_empty() {
            let plan_reason = match outcome.reply {
                Reply::Response(response_outcome) => response_outcome.plan.and_then(|plan| plan.reason),
                Reply::Refused(refusal) => Some(refusal.code),
                other => panic!("{other:?}"),
            };
            assert_eq!((plan_reason, entries), (Some("billing_behind"), 64));
            break;
        }
        entries += 1;
    }
    report(&mut ann, &first, DispatchResult::Sent);
    assert_eq!(accept(&mut ann).effects.plans.len(), 1);
}

#[test]
fn without_billing_nothing_is_queued_and_the_backlog_is_sent_when_it_returns() {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    ann.event("used", &[("gb", Value::Number(2.0))]);
    let accepted = accept(&mut ann);
    assert_eq!((accepted.effects.plans.len(), accepted.effects.dispatches.len()), (1, 0));
    assert!(ann.customer().billing.is_empty());
    ann.active = activated(playbook());
    let billing_message = only(&accept(&mut ann)).clone();
    ann.active = activated(playbook_of(PLAYBOOK));
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    assert!(ann.customer().next_due().is_some_and(|next| next.since_ms(ann.now) == HOUR_MS));
    ann.active = activated(playbook());
    assert_eq!(only(&fire_timer(&mut ann)).contact_id, billing_message.contact_id);
}

/// A model of the billing system, which deduplicates entries by key.
#[derive(Default)]
struct BillingModel {
    keys: BTreeMap<String, LedgerEntry>,
    order: Vec<LedgerEntry>,
}

impl BillingModel {
    fn record(&mut self, dispatch: &OutboundMessage) {
        let entry = entry_of(dispatch);
        match self.keys.get(&dispatch.contact_id) {
            Some(known) => assert_eq!(known, entry, "a key stands for one entry"),
            None => {
                self.keys.insert(dispatch.contact_id.clone(), entry.clone());
                self.order.push(entry.clone());
            }
        }
    }
}

#[derive(Clone, Debug)]
enum Step {
    Accept,
    Cancel,
    /// The newest hand-out arrives, and so does the word about it.
    Arrives,
    /// It arrives, and the word about it is lost.
    ArrivesUnheard,
    /// It does not arrive.
    Fails,
    /// An old one arrives once more.
    ArrivesAgain(usize),
    Timer,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => Just(Step::Accept),
        3 => Just(Step::Cancel),
        3 => Just(Step::Arrives),
        2 => Just(Step::ArrivesUnheard),
        2 => Just(Step::Fails),
        1 => (0..20usize).prop_map(Step::ArrivesAgain),
        3 => Just(Step::Timer),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]
    #[test]
    fn billing_receives_the_ledger_in_order_despite_losses_and_duplicates(
        steps in prop::collection::vec(step(), 1..40)
    ) {
        let mut ann = ann();
        let (mut ledger, mut dispatched, mut billing) = (Vec::new(), Vec::<OutboundMessage>::new(), BillingModel::default());
        for step in &steps {
            let newest = dispatched.last().cloned();
            let outcome = match (step, newest) {
                (Step::Accept, _) => accept(&mut ann),
                (Step::Cancel, _) => cancel_last(&mut ann),
                (Step::Arrives, Some(newest)) => {
                    billing.record(&newest);
                    report(&mut ann, &newest, DispatchResult::Sent)
                }
                (Step::ArrivesUnheard, Some(newest)) => {
                    billing.record(&newest);
                    continue;
                }
                (Step::Fails, Some(newest)) => {
                    let reason = "connection refused".into();
                    report(&mut ann, &newest, DispatchResult::NotSent { reason, not_before: None })
                }
                (Step::ArrivesAgain(place), Some(_)) => {
                    billing.record(&dispatched[place % dispatched.len()].clone());
                    continue;
                }
                (Step::Timer, _) if ann.customer().next_due().is_some() => fire_timer(&mut ann),
                _ => continue,
            };
            ledger.extend(outcome.effects.plans);
            dispatched.extend(outcome.effects.dispatches);
        }
        // Billing is up again.
        let until: Timestamp = ann.now.plus_ms(30 * DAY_MS);
        while !ann.customer().billing.is_empty() {
            prop_assert!(ann.now < until, "it is told in the end");
            let mut next = fire_timer(&mut ann).effects.dispatches;
            while let Some(dispatch) = next.pop() {
                billing.record(&dispatch);
                next.extend(report(&mut ann, &dispatch, DispatchResult::Sent).effects.dispatches);
            }
        }
        prop_assert_eq!(&billing.order, &ledger);
    }
}
