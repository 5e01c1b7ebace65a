//! The incremental objective in decisions: whom it leaves alone, what it leaves untouched, and that logged probabilities are true.

use crate::fixture::{ExplainExactly, Subject, playbook_of, request, stored_playbook};
use engine::decision::Decision;
use engine::effects::logged_decision::LoggedDecision;
use engine::turn::Command;
use learning::active::PlaybookState;
use learning::uplift::{EffectModel, TrialExample};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, Direction, OfferFilter, RunParams};
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;
use playbook::{TagNumber, TagValue, Timestamp};
use std::sync::Arc;
use training::uplift::with_effects;

const PLAYBOOK: &str = "
tags: [{id: dormant, type: bool}]
events: [{type: bought}]
outcomes: [{id: purchase, on: bought, worth: '10', within: 10d}]
channels: {app: {kind: inbound}, sms: {kind: file, path: s, cost: 0.5}}
offers:
  - {id: discount, family: price, value: {clv: 80}, prior: {default: 0.5}}
  - {id: bundle, family: more, value: {clv: 10}, prior: {default: 0.1}}
  - {id: notice, purpose: service, value: {clv: 1}, prior: {default: 0.1}, channels: [app]}
";
const INCREMENTAL: &str = "learning: {objective: incremental}";

fn world(more: &str, explore: f64) -> PlaybookState {
    PlaybookState::new(playbook_of(&text_of(more, explore)), Timestamp::MIN)
}

fn text_of(more: &str, explore: f64) -> String {
    format!("{PLAYBOOK}{more}\nexplore: {{start: {explore}, steady: {explore}, ramp: 1d}}")
}

/// With a model learned from trials without noise. `trial` gives the offer's place, the tags and the effect of each.
pub fn trained(
    active: PlaybookState,
    trial: impl FnMut(usize) -> (usize, Vec<(TagNumber, TagValue)>, f64),
) -> PlaybookState {
    let example = |(n, (offer, tags, effect)): (usize, (usize, _, f64))| {
        let offer = &active.playbook.offers[offer];
        [false, true].map(|is_treated| TrialExample {
            customer: n as u64,
            at: Timestamp::MIN,
            channel: "sms".into(),
            pools: [offer.group.clone(), offer.family.clone(), offer.id.clone()],
            tags: Vec::clone(&tags),
            expected: 1.0,
            probability: 0.5,
            is_treated,
            cost: 0.0,
            worth: if is_treated { effect } else { 0.0 },
            has_outcome: true,
            weight: 1.0,
        })
    };
    let trials: Vec<TrialExample> = (0..240).map(trial).enumerate().flat_map(example).collect();
    let model = EffectModel { passes_check: true, ..training::uplift::train(&trials, None, Timestamp::MIN) };
    active.with_models(Arc::new(with_effects(None, None, Some(model)).expect("a table")))
}

/// The discount adds 3 and the bundle 6. To a dormant customer each adds 16 less.
fn with_known_effects(active: PlaybookState) -> PlaybookState {
    let playbook = Arc::clone(&active.playbook);
    let dormant = playbook.tag("dormant").expect("declared").number;
    trained(active, |n| {
        let (offer, effect) = [("discount", 3.0), ("bundle", 6.0)][n % 2];
        let is_dormant = n % 8 < 2;
        let effect = if is_dormant { effect - 16.0 } else { effect };
        (playbook.offer_ix(offer).expect("declared"), vec![(dormant, TagValue::Bool(is_dormant))], effect)
    })
}

fn new_subject(n: usize, active: &PlaybookState, is_dormant: bool) -> Subject {
    let mut subject = Subject::named(&format!("c{n}"), Arc::clone(&active.playbook));
    subject.active = active.clone();
    subject.consent_all();
    subject.tag("dormant", Value::Bool(is_dormant));
    subject
}

/// The offers with their effects, to the nearest half: the model shrinks them a little.
fn effects(decision: &Decision) -> Vec<(&str, Option<f64>)> {
    decision.items.iter().map(|item| (&*item.offer, item.effect.map(|it| (it * 2.0).round() / 2.0))).collect()
}

#[test]
fn marketing_is_ranked_by_effect_less_cost_and_service_is_untouched() {
    let active = with_known_effects(world(INCREMENTAL, 0.0));
    let check = |is_dormant, channel, direction, expected: &[(&str, Option<f64>)]| {
        let mut subject = new_subject(0, &active, is_dormant);
        let decision = subject.decide_with(DecisionRequest { limit: 13, ..request(channel, direction) });
        assert_eq!(effects(&decision), expected);
        let frames = subject.customer().log_decisions(&subject.logged);
        let logged = LoggedDecision::decode(&frames[0].bytes).expect("readable");
        assert_eq!(*logged.decision, decision);
        let explained =
            logged.explain_exactly(&subject.id, &active.playbook, &active.priors).expect("readable");
        let harmful =
            explained.offer_results.iter().filter(|candidate| candidate.code == "negative_effect").count();
        assert_eq!((explained.replay_matches, harmful), (true, 2 * usize::from(is_dormant)));
    };
    check(false, "sms", Direction::Outbound, &[("bundle", Some(5.5)), ("discount", Some(2.5))]);
    check(
        false,
        "app",
        Direction::Inbound,
        &[("bundle", Some(6.0)), ("discount", Some(3.0)), ("notice", None)],
    );
    check(true, "sms", Direction::Outbound, &[]);
    check(true, "app", Direction::Inbound, &[("notice", None)]);
}

#[test]
fn without_consent_to_profiling_the_effect_is_the_average() {
    let mut subject = new_subject(0, &with_known_effects(world(INCREMENTAL, 0.0)), true);
    subject.wait(1);
    subject.consent("profiling", "any", ConsentState::Withdrawn);
    let decision = subject.decide("sms", Direction::Outbound);
    assert_eq!(&*decision.items[0].offer, "bundle");
    assert!(decision.items[0].effect.is_some_and(|effect| (effect - 1.5).abs() < 0.6), "{decision:?}");
}

#[test]
fn without_a_model_acceptance_decides_and_the_log_says_so() {
    let check = |active: &PlaybookState, fallback: Option<&str>| {
        let mut subject = new_subject(0, active, true);
        assert_eq!(effects(&subject.decide("sms", Direction::Outbound))[0], ("discount", None));
        assert_eq!(subject.logged[0].fallback.as_deref(), fallback);
        subject.logged.remove(0)
    };
    check(&world(INCREMENTAL, 0.0), Some("incremental is missing"));
    // Under the default objective a stored model changes no byte.
    assert_eq!(
        check(&with_known_effects(world("", 0.0)), None).encode(),
        check(&world("", 0.0), None).encode()
    );
}

fn request_for(offer: &str) -> DecisionRequest {
    DecisionRequest {
        offer_filter: Some(OfferFilter::Offers(vec![offer.into()])),
        ..request("sms", Direction::Outbound)
    }
}

#[track_caller]
fn assert_share(count: usize, total: usize, expected: f64) {
    assert!((count as f64 / total as f64 - expected).abs() < 0.12, "{count} of {total} for {expected}");
}

#[test]
fn offers_are_withheld_independently_and_nothing_takes_their_place() {
    let active = with_known_effects(world(INCREMENTAL, 1.0));
    let mut counts = [0; 4];
    for n in 0..200 {
        let mut subject = new_subject(n, &active, false);
        let [discount, bundle] =
            ["discount", "bundle"].map(|offer| subject.decide_with(request_for(offer)).items.len());
        assert!(subject.logged.iter().all(|logged| logged.trial.is_some()));
        counts[2 * discount + bundle] += 1;

        let mut subject = new_subject(n, &active, false);
        let shown =
            subject.decide_with(DecisionRequest { limit: 2, ..request("app", Direction::Inbound) }).items;
        if let Some(trial) = subject.logged[0].trial.as_ref().filter(|trial| !trial.is_treated) {
            assert!(
                shown.len() == 1 && shown[0].offer != trial.offer && shown[0].effect.is_some(),
                "{shown:?}"
            );
        }
    }
    counts.into_iter().for_each(|count| assert_share(count, 200, 0.25));
}

#[test]
fn repeated_request_starts_no_new_trial_within_the_period() {
    let active = with_known_effects(world(INCREMENTAL, 0.6));
    for n in 0..10 {
        let mut subject = new_subject(n, &active, true);
        let mut is_contacted = false;
        for step in 0..40 {
            let decision = subject.decide_with(request_for("bundle"));
            is_contacted = subject.logged[step].trial.as_ref().map_or(is_contacted, |trial| trial.is_treated);
            assert_eq!(decision.items.is_empty(), !is_contacted, "customer {n}, step {step}");
            subject.wait(DAY_MS / 2 + HOUR_MS);
        }
        let trials = subject.logged.iter().filter(|logged| logged.trial.is_some()).count();
        assert!((3..=4).contains(&trials), "{trials} trials in 21 days");
    }
}

#[test]
fn the_central_policy_is_rewarded_with_the_net_worth() {
    let reward = |objective: &str| {
        let active = world(&format!("learning: {{model: central, objective: {objective}}}"), 0.0);
        let mut subject = new_subject(0, &active, false);
        subject.decide("sms", Direction::Outbound);
        let occasion = subject.logged[0].policy_example(&subject.id, &active, &["discount".into()], -300.0);
        occasion.expect("readable").expect("an occasion").reward
    };
    assert_eq!([reward("acceptance"), reward("incremental")], [80.0, -300.5]);
}

/// The file has six customers' chains of two decisions as an earlier release stored them, each after its length.
#[test]
fn decisions_from_before_withholding_per_offer_replay_by_their_own_rules() {
    let active = PlaybookState::new(stored_playbook(&text_of(INCREMENTAL, 1.0), 1), Timestamp::MIN);
    let mut changed = 0;
    let mut rest = &include_bytes!("decisions-revision-0.bin")[..];
    for n in 0..6 {
        let chain;
        (chain, rest) = rest[2..].split_at(usize::from(u16::from_le_bytes([rest[0], rest[1]])));
        let logged = LoggedDecision::decode(chain).expect("readable");
        let id = crate::fixture::id(&format!("c{n}"));
        let matches = |logged: &LoggedDecision| {
            logged.explain(&id, &active.playbook, &active.priors).expect("readable").replay_matches
        };
        assert!(matches(&logged), "{logged:?}");
        changed += usize::from(!matches(&LoggedDecision { revision: 1, ..logged }));
    }
    assert!(changed > 0);
}

#[test]
fn revision_1_explored_less_below_silence() {
    let nothing = format!("  - {{id: rest, kind: nothing, value: {{clv: 1}}}}\n{INCREMENTAL}");
    let active = with_known_effects(world(&nothing, 1.0));
    let mut offered = [0, 0];
    for n in 0..150 {
        let mut subject = new_subject(n, &active, true);
        subject.decide_with(request("sms", Direction::Outbound));
        let id = crate::fixture::id(&format!("c{n}"));
        for (count, revision) in offered.iter_mut().zip([1, 2]) {
            let logged = LoggedDecision { revision, ..subject.logged[0].clone() };
            *count += logged.replay(&id, &active.playbook, &active.priors).expect("readable").items.len();
        }
    }
    assert_share(offered[0], 150, 0.33);
    assert_share(offered[1], 150, 0.5);
    assert!(offered[0] < offered[1]);
}

mod slow {
    use super::*;

    #[test]
    fn trials_are_treated_as_often_as_their_logged_probability_says() {
        // The share of customers who have a trial, and its probability of treatment.
        let check = |active: &PlaybookState,
                     request: &DecisionRequest,
                     is_dormant,
                     [with_trial, expected]: [f64; 2]| {
            let is_treated = |n: usize| {
                let mut subject = new_subject(n, active, is_dormant);
                let _ = subject.apply(&Command::Decide(Box::new(request.clone())));
                let logged = LoggedDecision::decode(&subject.logged[0].encode()).expect("readable");
                assert_eq!(
                    logged.replay(&subject.id, &active.playbook, &active.priors).expect("readable"),
                    *logged.decision
                );
                let trial = logged.trial?;
                assert!((trial.probability - expected).abs() < 1e-9, "{trial:?} for {expected}");
                assert_eq!(
                    trial.is_treated.then_some(&trial.offer),
                    logged.decision.items.first().map(|item| &item.offer)
                );
                Some(trial.is_treated)
            };
            let trials: Vec<bool> = (0..200).filter_map(is_treated).collect();
            assert_share(trials.len(), 200, with_trial);
            assert_share(trials.iter().filter(|is_treated| **is_treated).count(), trials.len(), expected);
        };
        let plain = with_known_effects(world(INCREMENTAL, 0.6));
        let any = request("sms", Direction::Outbound);
        check(&plain, &any, false, [1.0, 0.7]);
        check(&plain, &any, true, [1.0, 0.3]);

        // A control group counts only if it lacks just one offer.
        let control = format!("{INCREMENTAL}\nholdouts: [{{id: control, share: 0.4, salt: s}}]");
        check(&with_known_effects(world(&control, 0.6)), &any, false, [0.6, 0.7]);
        let one_offer = PLAYBOOK.replace("family: more", "purpose: service, channels: [app]");
        check(
            &PlaybookState::new(playbook_of(&format!("{one_offer}{control}")), Timestamp::MIN),
            &any,
            false,
            [1.0, 0.57],
        );
        let in_run = |request: &DecisionRequest, is_recurring| {
            let terms =
                RunParams { run: "r".into(), control_buckets: 4_000, is_recurring, ..RunParams::default() };
            DecisionRequest { run: Some(Box::new(terms)), ..request.clone() }
        };
        check(
            &with_known_effects(world(&control, 0.6)),
            &in_run(&request_for("bundle"), true),
            false,
            [0.6, 0.42],
        );
        check(&plain, &in_run(&any, false), false, [1.0, 0.42]);
        check(&plain, &in_run(&any, true), false, [0.6, 0.7]);

        // Exploration continues under `nothing`.
        let nothing = format!("  - {{id: rest, kind: nothing, value: {{clv: 1}}}}\n{INCREMENTAL}");
        check(&with_known_effects(world(&nothing, 0.6)), &any, true, [1.0, 0.3]);
    }
}
