//! Learned weights rank all offers, within their limits, and leave an imported model alone.

use crate::fixture::{ExplainExactly, Subject, playbook_of};
use learning::binary_features::{BinaryFeature, TagTest};
use learning::challenger::ChallengerResult;
use learning::supplement::TableSupplement;
use learning::{InteractionTable, TrainingExample};
use playbook::affinity::logit;
use playbook::base::decision_request::Direction;
use playbook::base::splitmix::SplitMix64;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, TagNumber, TagValue, Timestamp};
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;
use training::round::{ChallengerChecks, Training};

const NO_EXPLORATION: &str = "explore: {start: 0, steady: 0, ramp: 1d}\n";

fn fit(examples: &[TrainingExample]) -> InteractionTable {
    let examples: Vec<_> = examples.iter().collect();
    let (check, supplement) = (ChallengerResult::default(), TableSupplement::default());
    training::interactions::train(&examples, examples.len() as u64, Timestamp::from_ms(0), check, supplement)
}

#[test]
fn each_of_180_fans_gets_the_offer_for_their_club_and_old_decisions_replay() {
    let mut text = format!("{NO_EXPLORATION}tags: [{{id: club, type: string}}]\noffers:\n");
    (0..180).for_each(|n| {
        writeln!(text, "  - {{id: o{n}, value: {{clv: 1}}, prior: {{default: 0.19}}}}").unwrap();
    });
    let playbook = playbook_of(&text);
    let tag = playbook.tag("club").unwrap().number;

    let mut body = fit(&[]).body;
    let tests = (0..180).map(|n| TagTest::Is(TagValue::Text(format!("c{n}").into())));
    body.features =
        [TagTest::Known].into_iter().chain(tests).map(|test| BinaryFeature::Tag(tag, test)).collect();
    body.shared = vec![0; 181];
    for n in 0..180 {
        body.offers
            .insert(format!("o{n}").into(), (0, (0..181).map(|ix| 1_200 * i16::from(ix == n + 1)).collect()));
    }
    let table = Arc::new(InteractionTable::freeze(body, TableSupplement::default()));
    let active = Subject::new(Arc::clone(&playbook)).active.with_models(table);

    let served = [ClusterVersion::V2, ClusterVersion::V3].map(|version| {
        let is_served = |n: &usize| {
            let mut fan = Subject::consenting(Arc::clone(&playbook));
            (fan.active, fan.version) = (active.clone(), Some(version));
            fan.tag("club", Value::Text(format!("c{n}")));
            let first = fan.top_offer("app");
            if n.is_multiple_of(20) {
                assert!(
                    fan.logged[0].explain_exactly(&fan.id, &playbook, &active.priors).unwrap().replay_matches
                );
            }
            first == format!("o{n}")
        };
        (0..180).filter(is_served).count()
    });
    assert_eq!(served, [80, 180]);
}

#[test]
fn an_offer_keeps_thirty_tags_and_none_of_fewer_than_twenty_customers() {
    let mut rng = SplitMix64::new(1);
    let example = |customer: u64| {
        let offer = rng.below(2);
        let flags: Vec<bool> = (0..40).map(|_| rng.random_bool(0.5)).collect();
        let sum =
            flags.iter().map(|flag| if *flag { 0.4 } else { -0.4 }).sum::<f64>() * (2.0 * offer as f64 - 1.0);
        let mut tags: Vec<_> = (0..).map(TagNumber).zip(flags.into_iter().map(TagValue::Bool)).collect();
        // Nineteen customers come often, and always accept.
        let is_rare = customer.is_multiple_of(10);
        tags.extend(is_rare.then_some((TagNumber(40), TagValue::Bool(true))));
        let accepted = is_rare || rng.random_bool(1.0 / (1.0 + (-sum).exp()));
        let customer = if is_rare { customer % 190 } else { customer };
        TrainingExample {
            customer,
            offer: format!("o{offer}").into(),
            tags,
            accepted,
            ..TrainingExample::default()
        }
    };
    let table = fit(&(0..4_000).map(example).collect::<Vec<_>>());

    assert!(table.body.features.iter().all(|feature| feature.tag() != Some(TagNumber(40))));
    for (_, weights) in table.body.offers.values() {
        let weighted = table.body.features.iter().zip(weights).filter(|(_, weight)| **weight != 0);
        assert_eq!(weighted.filter_map(|(feature, _)| feature.tag()).collect::<BTreeSet<_>>().len(), 30);
    }
    assert_eq!(InteractionTable::read(table.id(), table.bytes()).unwrap(), table);
}

#[test]
fn a_few_outcomes_correct_the_history_of_ten_offers_but_not_of_hundreds() {
    // Everybody accepts `o0`, and a fifth the others.
    let correction = |offers: u64, has_history: bool| {
        let example = |customer: u64| TrainingExample {
            customer,
            offer: format!("o{}", customer % offers).into(),
            prior_logit: logit(0.2),
            has_history,
            accepted: customer.is_multiple_of(offers) || (customer / offers).is_multiple_of(5),
            ..TrainingExample::default()
        };
        f64::from(fit(&(0..40 * offers).map(example).collect::<Vec<_>>()).body.offers["o0"].0) / 1_000.0
    };
    let corrections = [correction(10, true), correction(400, false), correction(400, true)];
    assert!(corrections[0] > 1.0 && corrections[1] > 0.3 && corrections[2] < 0.2, "{corrections:?}");
}

/// Heavy users accept `more` with 50 %, the others with 10 %. `score` is the log-odds that its imported model gives each.
fn with_model(score: Option<[f64; 2]>) -> Arc<Playbook> {
    let model = score.map_or_else(String::new, |[light, heavy]| {
        let since = format!("2026-10-{}T00:00:00Z", 10 + (heavy * 10.0) as i64);
        format!("models: [{{id: score, for: more, since: '{since}', sigmoid: 1, inputs: [usage], trees: ['0<=1:l {light} {heavy}']}}]")
    });
    playbook_of(&format!(
        "{NO_EXPLORATION}tags: [{{id: usage, type: int}}, {{id: score, type: number}}]\n\
         offers: [{{id: more, value: {{clv: 1}}, prior: {{default: 0.2}}}}]\n{model}"
    ))
}

fn learn(score: Option<[f64; 2]>) -> Arc<InteractionTable> {
    let playbook = with_model(score);
    let mut rng = SplitMix64::new(1);
    let example = |customer: u64| {
        let is_heavy = (customer % 2) as usize;
        // The rows that the model was trained on, which it predicts perfectly.
        let is_earlier = score.is_some() && customer >= 3_000;
        TrainingExample {
            customer,
            offer: "more".into(),
            channel: "app".into(),
            prior_logit: score.map_or(logit(0.2), |score| score[is_heavy]),
            is_imported: score.is_some(),
            tags: vec![(playbook.tag("usage").expect("declared").number, TagValue::Int(2 * is_heavy as i64))],
            accepted: if is_earlier { is_heavy == 1 } else { rng.random_bool([0.1, 0.5][is_heavy]) },
            at: crate::fixture::at(if is_earlier { "2026-10-01T00:00:00Z" } else { "2026-11-01T00:00:00Z" }),
            ..TrainingExample::default()
        }
    };
    let training = Training {
        training_examples: &(0..4_000).map(example).collect::<Vec<_>>(),
        online: None,
        outcomes: 4_000,
        previous: None,
        playbook: &playbook,
        now: Timestamp::from_ms(0),
        supplement: TableSupplement::default(),
    };
    Arc::new(training.run(&mut ChallengerChecks::new(None)))
}

#[test]
fn an_imported_model_is_only_calibrated_and_recalibrated_when_it_changes() {
    let right = Some([logit(0.1), 0.0]);
    let too_sure = Some([-3.0, 1.5]);
    let cases = [
        ("none", None, None),
        ("imported", right, None),
        ("calibrated", too_sure, too_sure),
        ("replaced", right, too_sure),
    ];
    for (case, in_use, learned_with) in cases {
        let table = learn(learned_with);
        for (usage, expected) in [(0, 0.1), (2, 0.5)] {
            let mut ann = Subject::consenting(with_model(in_use));
            ann.active = ann.active.clone().with_models(Arc::clone(&table));
            ann.tag("usage", Value::Int(usage));
            let propensity = ann.decide("app", Direction::Inbound).items[0].propensity;
            assert!((propensity - expected).abs() < 0.03, "{case}: {propensity} for {expected}");
        }
    }
}
