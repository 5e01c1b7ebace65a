//! Fallback responses without a turn: the last recommendation or service offers only, and nothing that would have to be stored.

use crate::fixture::{Subject, at, grant, id, playbook_with, request};
use crate::turns::{Bench, bench, usage};
use engine::decision::fallback::decide_without_turn;
use engine::decision::{Decision, DecisionEnv, Revision};
use engine::turn::{Command, Reply};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Gate, Operation};
use tokio::time::Instant;

const HELP: (&str, &str) =
    ("    purpose: service\n", "    purpose: service\n    rules: {applicable: \"RULE\"}\n");

/// What the node's reading of the customer gives.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Reading {
    Saved,
    Nothing,
}

fn fall_back(subject: &Subject, reading: Reading, direction: Direction) -> Decision {
    let moment = DecisionEnv {
        now: subject.now,
        decision_id: "f-1".into(),
        learning_since: subject.active.learning_since,
        units_left: Vec::new(),
        priors: Arc::clone(&subject.active.priors),
        holds: Arc::clone(&subject.active.holds),
        address: None,
        revision: Revision::for_version(ClusterVersion::active()),
        assumes_full_rollout: false,
    };
    let customer = subject.customer();
    let saved = (reading == Reading::Saved).then_some(&customer);
    let decision_request = request("app", direction);
    decide_without_turn(&subject.id, saved, &subject.active.playbook, &decision_request, &moment)
}

fn offers(decision: &Decision) -> Vec<&str> {
    decision.items.iter().map(|item| &*item.offer).collect()
}

fn adult(changes: &[(&str, &str)]) -> Subject {
    let mut ann = Subject::consenting(playbook_with(changes));
    ann.tag("age", Value::Int(40));
    ann.tag("open_complaints", Value::Int(0));
    ann
}

#[test]
fn a_fallback_repeats_the_last_recommendation_and_adds_only_service() {
    let mut ann = adult(&[]);
    assert_eq!(
        offers(&fall_back(&ann, Reading::Saved, Direction::Inbound)),
        ["bill-help"],
        "nothing was told"
    );
    let presented = ann.decide("web", Direction::Inbound);
    let again = fall_back(&ann, Reading::Saved, Direction::Inbound);
    assert_eq!(offers(&again), ["data-xl", "bill-help"]);
    assert_eq!(again.lineage.as_ref().map(|lineage| &lineage.decision_id), Some(&presented.decision_id));
    assert!(again.items.iter().all(|item| item.contact_id.is_none()));
    assert_eq!((&*again.withheld[0].code, again.withheld[0].offers), ("fallback", 3));
    assert!(again.expires_at < presented.expires_at);
    ann.wait(DAY_MS);
    assert_eq!(
        offers(&fall_back(&ann, Reading::Saved, Direction::Inbound)),
        ["bill-help"],
        "it stands no more"
    );
}

#[test]
fn without_a_consent_that_can_be_read_there_is_service_only() {
    let mut ann = adult(&[]);
    ann.decide("app", Direction::Inbound);
    assert_eq!(offers(&fall_back(&ann, Reading::Nothing, Direction::Inbound)), ["bill-help"]);
    ann.consent("marketing", "any", ConsentState::Withdrawn);
    assert_eq!(offers(&fall_back(&ann, Reading::Saved, Direction::Inbound)), ["bill-help"]);
}

#[test]
fn nothing_is_shown_that_a_cap_counts() {
    let mut ann = adult(&[]);
    ann.decide("app", Direction::Inbound);
    assert_eq!(offers(&fall_back(&ann, Reading::Saved, Direction::Outbound)), ["bill-help"]);
    let mut bob = adult(&[("counts: reserved", "counts: shown")]);
    bob.decide("app", Direction::Inbound);
    assert_eq!(offers(&fall_back(&bob, Reading::Saved, Direction::Inbound)), ["bill-help"]);
}

#[test]
fn unknown_customer_gets_only_unconditional_offers() {
    let check = |rule: &str, expected: [bool; 2]| {
        let rules = HELP.1.replace("RULE", rule);
        let stranger = Subject::new(playbook_with(&[(HELP.0, rules.as_str())]));
        let shows = |reading| !fall_back(&stranger, reading, Direction::Inbound).items.is_empty();
        assert_eq!([shows(Reading::Saved), shows(Reading::Nothing)], expected, "{rule}");
    };
    check("c.channel == 'app'", [true, true]);
    check("t.age >= 18", [false, false]);
    check("t.age >= 18 || c.channel == 'app'", [true, true]);
    // True of a customer without a past, and perhaps not of this one.
    check("!owns('unlimited')", [true, false]);
    check("!has(t.age)", [true, false]);
    check("!has(t.age) || t.age >= 18", [true, false]);
}

async fn fall_back_within(bench: &Bench, customer: &str, ms: u64) -> Decision {
    let until = Instant::now() + Duration::from_millis(ms);
    let decision_request = request("app", Direction::Inbound);
    bench.region.decide_without_turn(&id(customer), &decision_request, until).await.expect("an answer").1
}

async fn decide(bench: &Bench, customer: &str) -> Decision {
    let decision_request = Command::Decide(Box::new(request("app", Direction::Inbound)));
    match bench.call(customer, decision_request).await.expect("decided").reply {
        Reply::Decision(decision) => (*decision).clone(),
        other => panic!("{other:?}"),
    }
}

#[actix::test]
async fn a_region_reads_memory_then_the_store_and_waits_for_neither_for_long() {
    let bench = bench();
    let granted = |purpose: &str| grant(purpose, at("2026-11-10T12:00:00Z"));
    let consents = Command::PutConsents(vec![granted("marketing"), granted("profiling")]);
    bench.call("ann", consents).await.expect("noted");
    assert_eq!(offers(&decide(&bench, "ann").await)[0], "coupon");

    // The store takes no save: a turn of ann is under way, and what was saved last is in memory.
    let gate = Gate::new();
    bench.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    let held = bench.call("ann", usage("e1"));
    let asked = async {
        gate.wait_for_arrival().await;
        let answer = fall_back_within(&bench, "ann", 10_000).await;
        gate.release();
        answer
    };
    let (_, answer) = tokio::join!(held, asked);
    assert_eq!(offers(&answer), ["coupon", "bill-help"]);
    assert!(answer.decision_id.starts_with("f-"));
    let reads = bench.store.calls(Operation::Load);

    // Nobody of this name is in memory, and the store does not answer.
    bench.store.queue(Operation::Load, Fault::HoldBefore(Gate::new()));
    assert_eq!(offers(&fall_back_within(&bench, "bob", 50).await), ["bill-help"]);
    assert_eq!(bench.store.calls(Operation::Load), reads + 1);
    assert_eq!(bench.store.calls(Operation::Save), 3, "a fallback saves nothing");
}
