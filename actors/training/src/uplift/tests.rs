use super::*;
use learning::tiers::TierFault;
use playbook::TagValue;
use playbook::arms::tie_break;
use playbook::base::msgpack;
use playbook::base::timestamp::DAY_MS;

const NOW: Timestamp = Timestamp::MIN;

/// In [0, 1), the same for the same words.
fn draw(stream: &str, n: usize) -> f64 {
    (tie_break(stream, &n.to_string()) >> 11) as f64 / (1_u64 << 53) as f64
}

/// Trials over customers with uniform tags and 40 offers in 4 families. `world` gives, by tags and family, the probability of treatment,
/// the worth without it, and its effect. The noise is uniform in -10 to 10.
fn trials(
    seed: &str,
    count: usize,
    tags: u32,
    world: impl Fn(&[f64], usize) -> [f64; 3],
) -> Vec<TrialExample> {
    let trial = |n: usize| {
        let draw = |what: &str| draw(&format!("{seed} {what}"), n);
        let values: Vec<f64> = (0..tags).map(|tag| draw(&tag.to_string())).collect();
        let [probability, base, effect] = world(&values, n % 4);
        let is_treated = draw("treated") < probability;
        TrialExample {
            customer: n as u64,
            at: NOW,
            channel: "sms".into(),
            pools: ["all".into(), format!("f{}", n % 4).into(), format!("o{}", n % 40).into()],
            tags: (0..).map(TagNumber).zip(values.into_iter().map(TagValue::Number)).collect(),
            expected: 1.0,
            probability,
            is_treated,
            cost: 0.0,
            worth: base + f64::from(u8::from(is_treated)) * effect + 20.0 * (draw("noise") - 0.5),
            has_outcome: true,
            weight: 1.0,
        }
    };
    (0..count).map(trial).collect()
}

/// The effect of a new offer of a family on a customer whose first two tags have these values.
fn effect(rules: &Rules, tags: [f64; 2], family: &str) -> f64 {
    let tags = tags.map(TagValue::Number);
    let other = TagValue::Number(0.5);
    let matching = rules.matching("sms", &|tag| Some(tags.get(tag.0 as usize).unwrap_or(&other)));
    rules.effect(matching, [&"all".into(), &family.into(), &"new".into()], 1.0)
}

#[track_caller]
fn assert_near(found: f64, expected: f64, tolerance: f64) {
    assert!((found - expected).abs() <= tolerance, "{found} for {expected}");
}

#[test]
fn an_effect_that_needs_two_of_many_tags_is_found() {
    let world =
        |tags: &[f64], _| [0.7, 20.0 * tags[0], if tags[0] > 0.5 && tags[1] > 0.5 { -12.0 } else { 4.0 }];
    let model = train(&trials("two", 1_500, 20, world), None, NOW);
    assert!(model.passes_check && model.is_valid() && model.qini.interval()[0] > 0.0, "{model:?}");
    for (tags, expected) in [([0.8, 0.8], -12.0), ([0.8, 0.2], 4.0), ([0.2, 0.8], 4.0), ([0.2, 0.2], 4.0)] {
        assert_near(effect(&model.rules, tags, "f0"), expected, 2.5);
    }
    assert_near(model.gain.mean, 3.0, 0.8);
    // A quarter of the customers are 12 below the average effect of 0: the curve rises to 3 at three quarters.
    assert_near(model.qini.mean, 1.5, 0.4);
    assert_near(effect(&model.without_tags, [0.8, 0.8], "f0"), 0.0, 1.5);
    assert!(model.rules.importance()[..2].iter().all(|(tag, _)| tag.0 < 2));
}

#[test]
fn a_model_that_ranks_customers_well_leads_before_its_gain_is_significant() {
    // Those whom a contact harms are seldom contacted, so the gain of withholding is hard to measure.
    let world = |tags: &[f64], _| match tags[0] {
        ..0.2 => [0.5, 0.0, 8.0],
        ..0.5 => [0.5, 0.0, -1.0],
        _ => [0.01, 0.0, -2.0],
    };
    let model = train(&trials("ranks", 1_500, 1, world), None, NOW);
    assert!(
        model.passes_check && model.gain.interval()[0] < 0.0 && model.average.interval()[0] < 0.0,
        "{model:?}"
    );
}

#[test]
fn treating_the_best_customers_more_often_is_no_effect() {
    let world = |tags: &[f64], _| [0.1 + 0.8 * tags[0], 40.0 * tags[0], 0.0];
    let models = ["a", "b", "c"].map(|seed| train(&trials(seed, 1_200, 3, world), None, NOW));
    for model in &models {
        assert!(!model.passes_check, "{model:?}");
        assert_near(model.average.mean, 0.0, 1.0);
        [0.1, 0.9].into_iter().for_each(|tag| assert_near(effect(&model.rules, [tag, 0.5], "f0"), 0.0, 2.5));
    }
}

#[test]
fn an_offer_without_trials_has_the_effect_of_its_family() {
    let world = |_: &[f64], family: usize| [0.5, 0.0, [-6.0, 2.0, 2.0, 10.0][family]];
    let model = train(&trials("pools", 1_600, 2, world), None, NOW);
    for (family, expected) in [("f0", -6.0), ("f1", 2.0), ("f3", 10.0), ("new", 2.0)] {
        assert_near(effect(&model.rules, [0.5, 0.5], family), expected, 2.0);
    }
}

#[test]
fn recent_trials_outweigh_old_ones() {
    let mut all = trials("old", 800, 1, |_, _| [0.5, 0.0, -8.0]);
    let recent = trials("new", 500, 1, |_, _| [0.5, 0.0, 8.0]);
    all.extend(recent.into_iter().map(|trial| TrialExample { at: NOW.plus_ms(120 * DAY_MS), ..trial }));
    assert_near(effect(&train(&all, None, NOW).rules, [0.5, 0.5], "f0"), 6.5, 1.5);
}

#[test]
fn few_trials_or_no_outcomes_give_no_model() {
    let few = trials("few", 300, 1, |_, _| [0.5, 0.0, 50.0]);
    let empty = trials("empty", 600, 1, |_, _| [0.5, 0.0, 0.0]).into_iter().map(|trial| TrialExample {
        worth: 0.0,
        cost: 0.5,
        has_outcome: false,
        ..trial
    });
    for trials in [Vec::new(), few, empty.collect()] {
        let model = train(&trials, None, NOW);
        assert!(model.is_valid() && model.fault() == Some(TierFault::Missing), "{model:?}");
    }
}

#[test]
fn accumulated_trials_give_a_conjunction_and_each_family_its_effect() {
    let world = |tags: &[f64], family: usize| {
        let shared = if tags[0] > 0.5 && tags[1] > 0.5 { -12.0 } else { 4.0 };
        [0.3 + 0.6 * tags[0], 20.0 * tags[0], shared + [0.0, 0.0, 0.0, -8.0][family]]
    };
    let mut sums = OnlineUplift::default();
    for (seed, count) in [("a", 2_000), ("b", 1_500), ("c", 1), ("d", 1_500)] {
        sums.add(trials(seed, count, 2, world));
    }
    let model = sums.model(None, NOW);
    assert!(model.passes_check && model.is_valid() && model.treated + model.untreated == 5_001, "{model:?}");
    for (tags, family, expected) in
        [([0.8, 0.8], "f0", -12.0), ([0.8, 0.2], "f0", 4.0), ([0.2, 0.8], "f3", -4.0)]
    {
        assert_near(effect(&model.rules, tags, family), expected, 2.0);
    }
    assert_near(model.average.mean, -2.0, 1.0);
    assert_near(effect(&model.without_tags, [0.8, 0.8], "f0"), 0.0, 2.0);

    assert!(sums.retain_tags(&|tag| tag.0 == 0) && !sums.retain_tags(&|tag| tag.0 == 0));
    assert!(sums.model(None, NOW).rules.importance().iter().all(|(tag, _)| tag.0 == 0));
}

#[test]
fn rules_stored_without_pools_still_load() {
    let stored =
        msgpack::to_vec(&(vec![learning::uplift::rules::Rule { weight: 2.0, ..Default::default() }], 0.5));
    assert_eq!(effect(&msgpack::from_slice(&stored).unwrap(), [0.0; 2], "f0"), 2.5);
}

#[test]
#[ignore = "long"]
fn accumulated_trials_without_an_effect_seldom_give_the_lead() {
    let ever_leads = |run: &u32| {
        let mut sums = OnlineUplift::default();
        (0..20).any(|batch| {
            let mut all = trials(&format!("{run}/{batch}"), 1_000, 2, |tags, _| [0.95, 4.0 * tags[0], 0.0]);
            all.iter_mut().for_each(|trial| trial.worth = 100.0 * f64::from(trial.worth > 10.0));
            sums.add(all);
            sums.model(None, NOW).passes_check
        })
    };
    let runs = (0..100).filter(ever_leads).count();
    println!("a model led in {runs} of 100 runs");
    assert!(runs <= 9);
}

#[test]
fn accumulated_trials_without_outcomes_give_no_model() {
    let mut sums = OnlineUplift::default();
    let all = trials("none", 600, 1, |_, _| [0.5, 0.0, 0.0]);
    sums.add(all.into_iter().map(|trial| TrialExample { worth: 0.0, has_outcome: false, ..trial }).collect());
    let model = sums.model(None, NOW);
    assert!(model.is_valid() && model.fault() == Some(TierFault::Missing), "{model:?}");
}
