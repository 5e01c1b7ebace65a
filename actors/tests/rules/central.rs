//! The central policy, with customers evaluated every four days.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_of};
use crate::tiers::draw;
use learning::active::PlaybookState;
use learning::central::OutboundDecision;
use learning::challenger::ChallengerResult;
use learning::supplement::TableSupplement;
use learning::tiers::TierFault;
use playbook::Timestamp;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::DAY_MS;
use std::sync::Arc;

const BEGINNING: Timestamp = Timestamp::MIN;

fn world(model: &str, purpose: &str, explore: f64) -> PlaybookState {
    let text = format!(
        "tags: [{{id: age, type: int}}]\nlearning: {{model: {model}}}\nexplore: {{start: {explore}, steady: {explore}, ramp: 1d}}\n\
         offers: [{{id: pack, purpose: {purpose}, value: {{clv: 10}}, prior: {{default: 0.2}}, answer_within: 1d}}]"
    );
    PlaybookState::new(playbook_of(&text), BEGINNING)
}

fn new_subject(n: usize, active: &PlaybookState) -> Subject {
    let mut subject = Subject::named(&format!("c{n}"), Arc::clone(&active.playbook));
    subject.active = active.clone();
    subject.consent_all();
    subject
}

/// Histories of customers who take an offer with the first chance, and with the second when they got one the time before.
fn play(active: &PlaybookState, customers: usize, probabilities: [f64; 2]) -> Vec<Vec<OutboundDecision>> {
    let history = |n| {
        let mut subject = new_subject(n, active);
        let mut is_tired = false;
        let step = |step: usize| {
            subject.wait(4 * DAY_MS);
            let sent = subject.decide("sms", Direction::Outbound).items.pop();
            let accepted =
                sent.iter().filter(|_| draw("takes", n * 100 + step) < probabilities[usize::from(is_tired)]);
            let accepted: Vec<_> = accepted.map(|item| item.offer.clone()).collect();
            is_tired = sent.is_some();
            if let Some(contact) = sent.and_then(|item| item.contact_id) {
                subject.receipt(
                    &contact,
                    if accepted.is_empty() { ResponseKind::Delivered } else { ResponseKind::Accepted },
                );
            }
            subject.logged[step]
                .policy_example(&subject.id, active, &accepted, 0.0)
                .expect("readable")
                .expect("an occasion")
        };
        (0..20).map(step).collect()
    };
    (0..customers).map(history).collect()
}

fn trained(probabilities: [f64; 2]) -> PlaybookState {
    let histories = play(&world("central", "marketing", 0.6), 200, probabilities);
    let pairs = histories.iter().flat_map(|own| own.windows(2)).map(|two| (&two[0], Some(&two[1])));
    let supplement = TableSupplement {
        central: training::central::train(pairs.collect(), BEGINNING),
        ..TableSupplement::default()
    };
    let table = training::interactions::train(&[], 0, BEGINNING, ChallengerResult::default(), supplement);
    world("central", "marketing", 0.0).with_models(Arc::new(table))
}

#[test]
#[ignore = "long"]
fn fatigued_customer_is_contacted_less_and_buys_more() {
    let chances = [0.6, 0.03];
    let greedy = world("auto", "marketing", 0.0);
    let central = trained(chances);
    let brought = |active: &PlaybookState| {
        play(active, 20, chances).iter().flatten().map(|occasion| occasion.reward).sum::<f64>()
    };
    let ours = brought(&central);
    let without = brought(&central.clone().with_fault(TierFault::Broken));
    assert!(ours > 3.0 * without, "{ours} beside {without}");

    // So many contacts that the log keeps only what was found in them.
    let mut subject = new_subject(0, &greedy);
    for _ in 0..20 {
        subject.decide("sms", Direction::Outbound);
    }
    subject.wait(4 * DAY_MS);
    subject.active = central.clone();
    subject.decide("sms", Direction::Outbound);
    let explained = subject.logged[20]
        .explain_exactly(&subject.id, &central.playbook, &central.priors)
        .expect("readable");
    assert_eq!((explained.replay_matches, explained.offer_results[0].code), (true, "better_later"));
}

#[test]
#[ignore = "long"]
fn policy_does_not_decide_without_fatigue() {
    let priors = trained([0.2, 0.2]).priors;
    assert!(priors.central().is_none());
    assert_eq!(priors.fallback().map(|fallback| fallback.text()).as_deref(), Some("central is drifting"));
}

#[test]
fn silence_is_explored_at_the_stated_rate_and_only_for_outbound_marketing() {
    let check = |model: &str, purpose: &str, direction: Direction, expected: f64| {
        let active = world(model, purpose, 0.5);
        let items: Vec<_> =
            (0..300).flat_map(|n| new_subject(n, &active).decide("sms", direction).items).collect();
        assert!(items.iter().all(|item| item.shown_probability == expected));
        assert!((items.len() as f64 / 300.0 - expected).abs() <= (1.0 - expected) / 3.0, "{}", items.len());
    };
    check("central", "marketing", Direction::Outbound, 0.75);
    check("central", "marketing", Direction::Inbound, 1.0);
    check("central", "service", Direction::Outbound, 1.0);
    check("auto", "marketing", Direction::Outbound, 1.0);
}
