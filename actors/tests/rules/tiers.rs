//! Model tiers: predictions are calibrated, every offer is explored, and a failing tier is replaced.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, request};
use compiler::compile::compile;
use engine::decision::{DecisionEnv, Revision, decide};
use engine::effects::logged_decision::LoggedDecision;
use engine::turn::Command;
use learning::active::{ActivePlaybook, PlaybookState};
use learning::binary_features::{BinaryFeature, TagTest};
use learning::challenger::ChallengerResult;
use learning::supplement::{Report, TableSupplement, TierCheckResults};
use learning::tiers::{Scorer, TierFault};
use learning::{InteractionTable, TrainingExample};
use playbook::affinity::logit;
use playbook::arms::tie_break;
use playbook::base::decision_request::Direction;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Playbook, TagNumber, TagValue, Timestamp};
use std::sync::Arc;
use std::time::Duration;

const OFFERS: usize = 6;

fn world(offers: usize, learning: &str, explore: f64) -> Arc<Playbook> {
    let mut text = format!(
        "tags: [{{id: plan, type: int}}, {{id: usage, type: number}}, {{id: young, type: bool}}]\n\
         explore: {{start: {explore}, steady: {explore}, ramp: 1d}}\nlearning: {{{learning}}}\nfamily_max: 13\n\
         channels: {{app: {{kind: inbound}}}}\noffers:\n"
    );
    for n in 0..offers {
        text.push_str(&format!(
            "  - {{id: o{n}, group: g{}, value: {{clv: '1'}}, prior: {{default: 0.2}}}}\n",
            n % 3
        ));
    }
    let compiled = compile(&[("p.yaml".to_owned(), text)], &Dictionary::default());
    Arc::new(compiled.expect("a sound playbook").playbook)
}

/// In [0, 1), the same for the same words.
pub fn draw(stream: &str, n: usize) -> f64 {
    (tie_break(stream, &n.to_string()) >> 11) as f64 / (1_u64 << 53) as f64
}

/// Somebody, with what is known of them.
fn new_subject(playbook: &Arc<Playbook>, n: usize) -> (Subject, [f64; 3]) {
    let known = [(draw("plan", n) * 3.0).floor(), draw("usage", n), draw("young", n).round()];
    let mut subject = Subject::consenting(Arc::clone(playbook));
    subject.tag("plan", Value::Int(known[0] as i64));
    subject.tag("usage", Value::Number(known[1]));
    subject.tag("young", Value::Bool(known[2] > 0.0));
    (subject, known)
}

/// The true probability with which they take an offer.
fn truth(offer: usize, [plan, usage, young]: [f64; 3]) -> f64 {
    let taste = |what: &str, of: f64| 2.0 * draw(what, offer * 10 + of as usize) - 1.0;
    let sum = taste("start", 0.0) + 1.2 * taste("plan", plan) + 2.0 * taste("usage", 0.0) * (usage - 0.5);
    1.0 / (1.0 + (1.0 - sum - taste("young", young)).exp())
}

fn tags(playbook: &Playbook, [plan, usage, young]: [f64; 3]) -> Vec<(TagNumber, TagValue)> {
    let number = |id| playbook.tag(id).expect("declared").number;
    let mut tags = vec![
        (number("plan"), TagValue::Int(plan as i64)),
        (number("usage"), TagValue::Number(usage)),
        (number("young"), TagValue::Bool(young > 0.0)),
    ];
    tags.sort_unstable_by_key(|tag| tag.0);
    tags
}

fn training_examples(playbook: &Playbook, count: usize) -> Vec<TrainingExample> {
    let example = |n: usize| {
        let known = [(draw("plan", n) * 3.0).floor(), draw("usage", n), draw("young", n).round()];
        let offer = (draw("offer", n) * OFFERS as f64) as usize;
        TrainingExample {
            customer: n as u64,
            offer: playbook.offers[offer].id.clone(),
            group: playbook.offers[offer].group.clone(),
            channel: "app".into(),
            prior_logit: logit(0.2),
            tags: tags(playbook, known),
            shown_probability: 1.0 / OFFERS as f64,
            value: 1.0,
            accepted: draw("accepts", n) < truth(offer, known),
            ..TrainingExample::default()
        }
    };
    (0..count).map(example).collect()
}

fn learned(
    playbook: &Playbook,
    count: usize,
    standing: ChallengerResult,
    supplement: TableSupplement,
) -> Arc<InteractionTable> {
    let training_examples = training_examples(playbook, count);
    let training_examples: Vec<&TrainingExample> = training_examples.iter().collect();
    let table = training::interactions::train(
        &training_examples,
        count as u64,
        Timestamp::from_ms(0),
        standing,
        supplement,
    );
    let forest =
        Some(training::forest::train(&training_examples, &table.body.features, &table.supplement.drift));
    Arc::new(InteractionTable::freeze(table.body, TableSupplement { forest, ..table.supplement }))
}

#[test]
fn a_table_with_hundreds_of_tags_scores_like_a_small_one() {
    let playbook = world(OFFERS, "model: touchpoint", 0.0);
    let small = learned(&playbook, 600, ChallengerResult::default(), TableSupplement::default());
    let propensities = |unused: u32, n: usize| {
        let mut body = small.body.clone();
        let mut supplement = small.supplement.clone();
        body.features.extend((0..unused).map(|tag| BinaryFeature::Tag(TagNumber(100 + tag), TagTest::Known)));
        let rows = body.offers.values_mut().map(|own| &mut own.1).chain([&mut body.shared]);
        rows.for_each(|weights| weights.resize(body.features.len(), 0));
        supplement.touchpoints.values_mut().for_each(|own| own.weights = vec![20; body.features.len()]);
        let (mut subject, _) = new_subject(&playbook, n);
        subject.active =
            subject.active.clone().with_models(Arc::new(InteractionTable::freeze(body, supplement)));
        assert_eq!(subject.active.priors.model().map(|model| model.scorer()), Some(Scorer::Touchpoint));
        subject.decide("app", Direction::Inbound).items.iter().map(|item| item.propensity).collect::<Vec<_>>()
    };
    for n in 0..10 {
        let [dense, sparse] = [0, 300].map(|unused| propensities(unused, n));
        assert!((0..OFFERS).all(|ix| (dense[ix] - sparse[ix]).abs() < 1e-5), "{dense:?} {sparse:?}");
    }
}

#[test]
fn only_numbers_that_nothing_computes_with_are_rounded() {
    let playbook = world(OFFERS, "model: interactions", 0.1);
    let table = learned(&playbook, 600, ChallengerResult::default(), TableSupplement::default());
    let (mut subject, _) = new_subject(&playbook, 1);
    subject.active = subject.active.clone().with_models(table);
    let outcome = subject.apply(&Command::Decide(Box::new(request("app", Direction::Inbound))));
    let logged = &outcome.effects.decisions[0];
    let replay = |revision| {
        let logged = LoggedDecision { revision, ..logged.clone() };
        logged.replay(&subject.id, &playbook, &subject.active.priors).expect("readable").items
    };
    let is_short = |number: f64| number.to_string().len() <= "0.0012345".len();

    for (items, is_rounded) in [(replay(2), false), (replay(3), true)] {
        let mut reasons = items.iter().flat_map(|item| &item.reasons).peekable();
        assert!(reasons.peek().is_some());
        assert_eq!(
            reasons.all(|reason| reason.contribution < 0.001 || is_short(reason.contribution)),
            is_rounded
        );
        assert_eq!(items[1..].iter().all(|item| is_short(item.shown_probability)), is_rounded, "{items:?}");
        assert!(!is_short(items[0].shown_probability) && !is_short(items[1].propensity), "{items:?}");
    }

    let fact = format!("{:?}", outcome.effects.facts[0].body);
    let is_in_fact = |propensity: f64| fact.contains(&format!("(\"propensity\", Number({propensity}))"));
    let items = &logged.decision.items;
    assert!(is_in_fact(items[0].propensity), "{fact}");
    let rounded = format!("{:.5}", items[1].propensity).parse().expect("a number");
    assert!(is_in_fact(rounded) && !is_in_fact(items[1].propensity), "{fact}");
}

#[test]
fn upper_tiers_stored_without_offer_outcomes_are_readable() {
    let table =
        learned(&world(OFFERS, "", 0.1), 600, ChallengerResult::default(), TableSupplement::default());
    let TableSupplement {
        touchpoints,
        forest,
        check_results,
        central,
        calibration,
        calibration_by_offer,
        ..
    } = &table.supplement;
    let stored =
        rmp_serde::to_vec(&(touchpoints, forest, check_results, central, calibration, calibration_by_offer));
    let read: TableSupplement = rmp_serde::from_slice(&stored.expect("plain data")).expect("readable");
    assert_eq!(
        read,
        TableSupplement {
            outcomes_by_offer: Vec::new(),
            report: Report::default(),
            extension: None,
            ..table.supplement.clone()
        }
    );
}

pub fn moment(active: &PlaybookState, now: Timestamp, decision_id: String) -> DecisionEnv {
    DecisionEnv {
        now,
        decision_id,
        learning_since: active.learning_since,
        units_left: Vec::new(),
        priors: Arc::clone(&active.priors),
        holds: Arc::default(),
        address: None,
        revision: Revision::for_version(ClusterVersion::active()),
        assumes_full_rollout: false,
    }
}

#[test]
fn a_failing_tier_is_replaced_and_recovers() {
    let playbook = world(OFFERS, "", 0.1);
    let well = learned(&playbook, 600, ChallengerResult::default(), TableSupplement::default());
    let drifts = |trees| {
        let standing = ChallengerResult { passes_check: false, ..ChallengerResult::default() };
        let standings = TierCheckResults { trees, ..TierCheckResults::default() };
        learned(
            &playbook,
            600,
            standing,
            TableSupplement { check_results: standings, ..TableSupplement::default() },
        )
    };
    let active = ActivePlaybook::new(PlaybookState::new(Arc::clone(&playbook), Timestamp::from_ms(0)));
    let check = |scorer: Scorer, fault: Option<TierFault>| {
        let now = active.current();
        let decides = now.priors.model().map_or(Scorer::Bayes, |model| model.scorer());
        assert_eq!((decides, now.priors.fallback().map(|fallback| fallback.fault)), (scorer, fault));
        let (mut subject, _) = new_subject(&playbook, 7);
        subject.active = now;
        subject.decide("app", Direction::Inbound);
        let logged = LoggedDecision::decode(&subject.logged[0].encode()).expect("readable");
        let active = &subject.active;
        let explained =
            logged.explain_exactly(&subject.id, &active.playbook, &active.priors).expect("readable");
        assert!(explained.replay_matches);
        let expected = fault.map(|fault| format!("interactions is {}", fault.as_str()));
        assert_eq!(explained.fallback.as_deref(), expected.as_deref());
    };
    let limit = Duration::from_secs(60);
    check(Scorer::Bayes, None);
    for fault in [TierFault::Missing, TierFault::Broken] {
        active.set_fault(fault);
        check(Scorer::Bayes, Some(fault));
        active.set_models(&well, limit);
        check(Scorer::Interactions, None);
    }
    active.set_models(&well, Duration::ZERO);
    check(Scorer::Bayes, Some(TierFault::Slow));
    active.set_models(&drifts(false), limit);
    check(Scorer::Bayes, Some(TierFault::Drifting));
    active.set_models(&drifts(true), limit);
    check(Scorer::Trees, Some(TierFault::Drifting));
    active.set_models(&well, limit);
    check(Scorer::Interactions, None);
}

#[test]
fn the_playbook_can_pin_a_tier() {
    let playbook = world(OFFERS, "", 0.1);
    let table = learned(&playbook, 600, ChallengerResult::default(), TableSupplement::default());
    let bare = InteractionTable::freeze(table.body.clone(), TableSupplement::default());
    let check = |model: &str, table: &InteractionTable, scorer: Scorer, fault: Option<TierFault>| {
        let active =
            PlaybookState::new(world(OFFERS, &format!("model: {model}"), 0.1), Timestamp::from_ms(0));
        let priors = active.with_models(Arc::new(table.clone())).priors;
        let decides = priors.model().map_or(Scorer::Bayes, |model| model.scorer());
        assert_eq!((decides, priors.fallback().map(|fallback| fallback.fault)), (scorer, fault), "{model}");
    };
    check("bayes", &table, Scorer::Bayes, None);
    check("interactions", &table, Scorer::Interactions, None);
    check("touchpoint", &table, Scorer::Touchpoint, None);
    check("trees", &table, Scorer::Trees, None);
    check("trees", &bare, Scorer::Interactions, Some(TierFault::Missing));
}

#[test]
fn restricted_tags_are_not_used_for_training() {
    let playbook = crate::fixture::playbook_of(
        "
tags: [{id: open, type: int}, {id: a, type: int, learn: false}, {id: b, type: int, private: true},
  {id: c, type: int, basis: contract, purposes: [service]}]
offers: [{id: o, value: {clv: 1}}]",
    );
    let mut subject = Subject::consenting(Arc::clone(&playbook));
    for tag in ["open", "a", "b", "c"] {
        subject.tag(tag, Value::Int(1));
    }
    subject.decide("app", Direction::Inbound);
    let scored = subject.logged[0]
        .example(&subject.id, &subject.active, &[], true)
        .expect("readable")
        .expect("a lesson");
    assert_eq!(scored.example.tags, [(playbook.tag_numbers["open"], TagValue::Int(1))]);
}

mod slow {
    use super::*;

    #[test]
    fn predictions_are_calibrated_after_twenty_thousand_outcomes() {
        let table =
            learned(&world(OFFERS, "", 0.1), 20_000, ChallengerResult::default(), TableSupplement::default());
        for (model, scorer) in [
            ("interactions", Scorer::Interactions),
            ("touchpoint", Scorer::Touchpoint),
            ("trees", Scorer::Trees),
        ] {
            let playbook = world(OFFERS, &format!("model: {model}"), 0.1);
            let mut calibration_error = 0.0;
            let mut predicted_sum = 0.0;
            for n in 30_000..30_200 {
                let (mut subject, known) = new_subject(&playbook, n);
                subject.active = subject.active.clone().with_models(Arc::clone(&table));
                assert_eq!(subject.active.priors.model().map(|model| model.scorer()), Some(scorer));
                for item in &subject.decide("app", Direction::Inbound).items {
                    let offer = playbook.offer_ix(&item.offer).expect("an offer");
                    calibration_error += (item.propensity - truth(offer, known)).abs();
                    predicted_sum += 1.0;
                }
            }
            assert!(
                calibration_error / predicted_sum <= 0.03,
                "{model}: told and true are {} apart",
                calibration_error / predicted_sum
            );
        }
    }

    /// Inverse propensity weights of impressions sum to the number of decisions, for every offer regardless of its rank.
    #[test]
    fn every_offer_is_shown_with_its_logged_probability() {
        const DECISIONS: usize = 6_000;
        let playbook = world(30, "model: touchpoint", 1.0);
        let table = learned(&playbook, 2_000, ChallengerResult::default(), TableSupplement::default());
        let (mut subject, _) = new_subject(&playbook, 1);
        subject.active = subject.active.clone().with_models(table);
        let mut customer = subject.customer();
        let decision_request = request("app", Direction::Inbound);
        customer.refresh(&playbook, subject.now);
        let mut stands_for = vec![0.0; playbook.offers.len()];
        let mut spread = vec![0.0; playbook.offers.len()];
        for n in 0..DECISIONS {
            let moment = moment(&subject.active, subject.now, format!("d-{n}"));
            let decision = decide(&customer, &playbook, &decision_request, &moment).decision;
            let first = &decision.items[0];
            let offer = playbook.offer_ix(&first.offer).expect("an offer");
            stands_for[offer] += 1.0 / first.shown_probability;
            spread[offer] = 1.0 / first.shown_probability;
        }
        for (offer, (seen, most)) in stands_for.iter().zip(spread).enumerate() {
            assert!(*seen > 0.0, "offer {offer} was never reached");
            let error = (most / DECISIONS as f64).sqrt();
            assert!(
                (seen / DECISIONS as f64 - 1.0).abs() < 4.5 * error,
                "offer {offer}: {seen} of {DECISIONS}"
            );
        }
    }

    #[test]
    fn an_offer_with_few_outcomes_is_drawn_more_often_and_an_earlier_table_draws_as_it_did() {
        let playbook = world(OFFERS, "model: interactions", 1.0);
        let table = learned(&playbook, 20_000, ChallengerResult::default(), TableSupplement::default());
        assert_eq!(table.supplement.outcomes_by_offer.iter().sum::<u32>(), 20_000);
        let of_others = |offer_outcome_count: Vec<u32>| {
            let supplement =
                TableSupplement { outcomes_by_offer: offer_outcome_count, ..TableSupplement::default() };
            let (mut subject, _) = new_subject(&playbook, 1);
            subject.active = subject
                .active
                .clone()
                .with_models(Arc::new(InteractionTable::freeze(table.body.clone(), supplement)));
            let mut customer = subject.customer();
            let decision_request = request("app", Direction::Inbound);
            customer.refresh(&playbook, subject.now);
            let first = |n| {
                let moment = moment(&subject.active, subject.now, format!("d-{n}"));
                let items = decide(&customer, &playbook, &decision_request, &moment).decision.items;
                (items[1..].iter().any(|item| item.priority > items[0].priority), items[0].shown_probability)
            };
            let firsts: Vec<(bool, f64)> = (0..500).map(first).collect();
            (firsts.iter().filter(|(is_other, _)| *is_other).count(), firsts)
        };
        let earlier = of_others(vec![]);
        let certain = of_others(vec![u32::MAX; OFFERS]);
        let few = of_others(vec![1; OFFERS]);
        assert_eq!(earlier, certain, "by inverse gaps alone");
        assert!(few.0 > 2 * certain.0, "{} beside {}", few.0, certain.0);
    }
}
