//! Seeded worlds with a known answer, and without any effect.

use super::*;
use learning::binary_features::{FEATURES_MAX, active_features_of};
use learning::drift::Drift;
use playbook::TagValue;
use playbook::base::msgpack;
use playbook::base::timestamp::{DAY_MS, Timestamp};

/// In [0, 1).
fn uniform(customer: usize, stream: u64) -> f64 {
    (xxhash_rust::xxh3::xxh3_64_with_seed(&(customer as u64).to_le_bytes(), stream) >> 11) as f64
        / (1_u64 << 53) as f64
}

/// Customer `n` has uniform tags, and is shown offer `n % offers`.
struct World {
    tags: Vec<Vec<(TagNumber, TagValue)>>,
    offers: Vec<Name>,
}

impl World {
    fn new(customers: usize, tags: u32, offers: usize) -> World {
        let of =
            |n| (0..tags).map(|tag| (TagNumber(tag), TagValue::Number(uniform(n, tag.into())))).collect();
        World {
            tags: (0..customers).map(of).collect(),
            offers: (0..offers).map(|n| format!("o{n}").into()).collect(),
        }
    }

    fn rows(&self, target: impl Fn(usize) -> f64) -> Vec<Row<'_>> {
        let row = |n: usize| Row {
            customer: n as u64,
            is_estimated: false,
            inputs: (None, &self.tags[n]),
            pools: [None, None, Some(&self.offers[n % self.offers.len()])],
            offset: 0.0,
            target: target(n),
            weight: 1.0,
        };
        (0..self.tags.len()).map(row).collect()
    }

    fn responses(&self, truth: impl Fn(usize) -> f64) -> Vec<Row<'_>> {
        self.rows(|n| f64::from(uniform(n, 1 << 40) < truth(n)))
    }
}

fn predict(model: &Regression, row: &Row<'_>) -> f64 {
    model.sum(row.pools).value(&active_features_of(&model.features, "", row.inputs.1))
}

fn probability(logit: f64) -> f64 {
    1.0 / (1.0 + (-logit).exp())
}

/// The mean distance between predicted and true probabilities, from row `first` on.
fn error(model: &Regression, rows: &[Row<'_>], first: usize, truth: impl Fn(usize) -> f64) -> f64 {
    let distances = (first..rows.len()).map(|n| (probability(predict(model, &rows[n])) - truth(n)).abs());
    distances.sum::<f64>() / (rows.len() - first) as f64
}

fn most_important(model: &Regression, count: usize) -> Vec<u32> {
    let mut tags: Vec<u32> = model.importance.iter().take(count).map(|(tag, _)| tag.0).collect();
    tags.sort_unstable();
    tags
}

#[test]
fn the_few_tags_that_matter_are_found_among_hundreds() {
    let truth = |n: usize| probability(4.0 * uniform(n, [7, 150, 299][n % 3]) - 3.0);
    let world = World::new(2_400, 300, 3);
    let rows = world.responses(truth);
    let model = Regression::fit(&rows, Loss::Logistic);
    assert_eq!((most_important(&model, 3), model.examined.len()), (vec![7, 150, 299], 300));
    let error = error(&model, &rows, 0, truth);
    assert!(error < 0.04, "{error}");
}

#[test]
fn tags_without_an_effect_change_hardly_anything() {
    let truth = |n: usize| 0.2 + 0.05 * (n % 4) as f64;
    let world = World::new(4_000, 60, 4);
    let rows = world.responses(truth);
    let model = Regression::fit(&rows, Loss::Logistic);
    let error = error(&model, &rows, 0, truth);
    assert!(error < 0.02 && model.importance.len() <= 3, "{error} with {:?}", model.importance);
}

#[test]
fn a_rare_flag_is_found_and_so_is_a_number_that_is_nearly_always_zero() {
    let has = |n: usize| uniform(n, 999) < 0.08;
    let truth = |n: usize| if has(n) && n.is_multiple_of(2) { 0.6 } else { 0.04 };
    for is_flag in [true, false] {
        let mut world = World::new(3_000, 40, 2);
        for (n, tags) in world.tags.iter_mut().enumerate() {
            tags[20].1 = if is_flag {
                TagValue::Bool(has(n))
            } else {
                TagValue::Number(f64::from(has(n)) * uniform(n, 20))
            };
        }
        let rows = world.responses(truth);
        let model = Regression::fit(&rows, Loss::Logistic);
        let flagged: Vec<usize> = (0..rows.len()).filter(|n| has(*n)).collect();
        let distances = flagged.iter().map(|n| (probability(predict(&model, &rows[*n])) - truth(*n)).abs());
        let error = distances.sum::<f64>() / flagged.len() as f64;
        assert!(error < 0.06 && most_important(&model, 1) == [20], "{error} with {:?}", model.importance);
    }
}

#[test]
fn a_customer_without_tags_gets_about_the_average() {
    let world = World::new(2_000, 2, 1);
    let rows = world.responses(|n| 0.1 + 0.8 * uniform(n, 0));
    let predicted = probability(predict(
        &Regression::fit(&rows, Loss::Logistic),
        &Row { inputs: (None, &[]), ..rows[0] },
    ));
    assert!((predicted - 0.5).abs() < 0.05, "{predicted}");
}

#[test]
fn weights_undo_the_oversampling_of_acceptances() {
    // One in nine is accepted; the sample has all of those, and an eighth of the others.
    let world = World::new(2_000, 0, 1);
    let mut rows = world.rows(|n| (n % 2) as f64);
    rows.iter_mut().for_each(|row| row.weight = 8.0 - 7.0 * row.target);
    let predicted = probability(predict(&Regression::fit(&rows, Loss::Logistic), &rows[0]));
    assert!((predicted - 1.0 / 9.0).abs() < 0.005, "{predicted}");
}

#[test]
fn a_number_is_predicted_on_any_scale_and_a_constant_too() {
    let world = World::new(2_000, 20, 2);
    let truth = |n: usize| 5.0 + 3.0 * f64::from(n.is_multiple_of(2) && uniform(n, 4) >= 0.5);
    for scale in [0.0, 1e-3, 1e6] {
        let rows = world.rows(|n| scale * (truth(n) + 6.0 * uniform(n, 1 << 40) - 3.0));
        let model = Regression::fit(&rows, Loss::Squared);
        let distances =
            rows.iter().enumerate().map(|(n, row)| (predict(&model, row) - scale * truth(n)).abs());
        let error = distances.sum::<f64>() / rows.len() as f64;
        assert!(error <= 0.2 * scale + 1e-9, "{error} at {scale}");
    }
}

#[test]
fn offers_with_one_example_each_learn_from_their_family() {
    let world = World::new(20_000, 2, 20_000);
    let families = ["a", "b"].map(Name::from);
    let truth = |n: usize| if (uniform(n, 1) < 0.5) == n.is_multiple_of(2) { 0.5 } else { 0.1 };
    let mut rows = world.responses(truth);
    rows.iter_mut().enumerate().for_each(|(n, row)| row.pools[1] = Some(&families[n % 2]));
    let model = Regression::fit(&rows, Loss::Logistic);
    assert!(model.pools[2].values().all(|own| own.weights.is_empty()));
    let error = error(&model, &rows, 0, truth);
    assert!(error < 0.05, "{error}");
}

#[test]
fn many_relevant_tags_are_coarsened_to_fit() {
    let world = World::new(1_500, 50, 1);
    let model = Regression::fit(&world.rows(|n| (0..50).map(|tag| uniform(n, tag)).sum()), Loss::Squared);
    assert!(model.features.len() <= FEATURES_MAX && model.importance.len() == 50, "{}", model.features.len());
}

#[test]
fn drift_is_detected_once_without_false_alarms() {
    let world = World::new(3_600, 5, 2);
    let times: Vec<Timestamp> = (0..3_600).map(Timestamp::from_ms).collect();
    for change in [Some(3_000), None] {
        let is_swapped = |n: usize| change.is_some_and(|at| n >= at);
        let truth =
            |n: usize| if (uniform(n, 2) < 0.5) ^ n.is_multiple_of(2) ^ is_swapped(n) { 0.5 } else { 0.1 };
        let rows = world.responses(truth);
        let (model, drift) = crate::drift::fit(&Drift::default(), &rows, &times, Loss::Logistic);
        let found = drift.changed_at().map(|at| (at.ms() as usize + 50) / 100 * 100);
        let error = error(&model, &rows, 3_000, truth);
        assert!(found == change && error < 0.06, "{drift:?}: {error}");
        assert!(!crate::drift::fit(&drift, &rows, &times, Loss::Logistic).1.has_changed_since(&drift));
    }
}

/// Adds rows in batches, and stores and loads the sums after each.
fn accumulate(sums: &mut OnlineRegression, rows: &[Row<'_>], batch: usize, day: i64) {
    for batch in rows.chunks(batch) {
        sums.add(batch, Timestamp::from_ms(day * DAY_MS), Loss::Logistic, FEATURES_MAX);
        *sums = msgpack::from_slice(&msgpack::to_vec_named(sums)).unwrap();
    }
}

#[test]
fn sums_detect_effects_across_batches_in_constant_space() {
    let truth = |n: usize| probability(0.7 * uniform(n, [2, 5][n % 2]) - 1.5);
    let world = World::new(24_000, 8, 2);
    let rows = world.responses(truth);
    let mut sums = OnlineRegression::default();
    let [early, late] = [&rows[..600], &rows[600..]].map(|part| {
        accumulate(&mut sums, part, 600, 0);
        (error(&sums.model(), &rows, 20_000, truth), msgpack::to_vec(&sums).len())
    });
    let at_once = error(&Regression::fit(&rows, Loss::Logistic), &rows, 20_000, truth);
    assert!(
        late.0 < early.0 / 2.0 && late.0 < at_once + 0.002 && late.1 < 2 * early.1,
        "{early:?} {late:?} {at_once}"
    );
    assert_eq!((most_important(&sums.model(), 2), sums.rows, sums.changed_at), (vec![2, 5], 24_000, None));

    assert!(sums.retain_tags(&|tag| tag.0 != 2) && !sums.retain_tags(&|tag| tag.0 != 2));
    assert!(sums.model().features.iter().all(|feature| feature.tag() != Some(TagNumber(2))));
}

#[test]
fn copies_of_a_tag_share_its_accumulated_effect() {
    let truth = |n: usize| probability(0.7 * uniform(n, 0) - 1.5);
    let mut world = World::new(12_000, 12, 1);
    for (n, tags) in world.tags.iter_mut().enumerate() {
        tags.iter_mut().for_each(|tag| tag.1 = TagValue::Number(uniform(n, 0)));
    }
    let rows = world.responses(truth);
    let mut sums = OnlineRegression::default();
    accumulate(&mut sums, &rows, 600, 0);
    let error = error(&sums.model(), &rows, 10_000, truth);
    assert!(error < 0.015, "{error}");
}

#[test]
fn sums_follow_drift_in_preferences_level_and_scale() {
    let before = |n: usize| if uniform(n, 1) < 0.5 { 0.4 } else { 0.1 };
    let check = |after: &dyn Fn(usize) -> f64, scale: f64, day: i64, has_changed: bool| {
        let truth = |n: usize| if n < 5_000 { before(n) } else { after(n) };
        let mut world = World::new(8_000, 2, 1);
        (5_000..8_000).for_each(|n| world.tags[n][1].1 = TagValue::Number(scale * uniform(n, 1)));
        let rows = world.responses(truth);
        let mut sums = OnlineRegression::default();
        accumulate(&mut sums, &rows[..5_000], 2_500, 0);
        accumulate(&mut sums, &rows[5_000..], 1_000, day);
        let error = error(&sums.model(), &rows, 5_000, truth);
        assert!(
            error < 0.03 && (sums.changed_at.is_some() || !has_changed),
            "{error} at {scale}, {day}, {has_changed}"
        );
    };
    check(&|n| 0.5 - before(n), 1.0, 0, true);
    check(&|n| probability(playbook::affinity::logit(before(n)) + 1.0), 1.0, 0, false);
    check(&before, 1_000.0, 90, false);
}

#[test]
fn sums_halve_in_thirty_days_and_keep_no_text_of_few_customers() {
    let mut world = World::new(1_000, 1, 1);
    for (n, tags) in world.tags.iter_mut().enumerate() {
        let text = match n % 100 {
            0..19 => "nineteen",
            19..39 if n >= 500 => "twenty",
            _ => "common",
        };
        tags[0].1 = TagValue::Text(text.into());
    }
    let mut rows = world.responses(|n| if n % 100 < 19 { 0.9 } else { 0.1 });
    let mut sums = OnlineRegression::default();
    rows.iter_mut().for_each(|row| row.customer %= 100);
    accumulate(&mut sums, &rows[..500], 500, 0);
    accumulate(&mut sums, &rows[500..], 500, 30);
    let stored = String::from_utf8_lossy(&msgpack::to_vec(&sums)).into_owned();
    assert_eq!(["nineteen", "twenty"].map(|text| stored.contains(text)), [false, true]);
    assert_eq!(sums.counts().map(|(_, rows)| rows).sum::<f64>(), 750.0);
}

#[test]
fn offers_beyond_the_limit_of_the_sums_learn_from_their_family() {
    let world = World::new(22_000, 1, 22_000);
    let families = ["a", "b"].map(Name::from);
    let truth = |n: usize| if (uniform(n, 0) < 0.5) == n.is_multiple_of(2) { 0.5 } else { 0.1 };
    let mut rows = world.responses(truth);
    let mut sums = OnlineRegression::default();
    rows.iter_mut().enumerate().for_each(|(n, row)| row.pools[1] = Some(&families[n % 2]));
    rows.chunks(21_000).for_each(|batch| sums.add(batch, Timestamp::MIN, Loss::Logistic, FEATURES_MAX));
    let error = error(&sums.model(), &rows, 21_000, truth);
    assert!(error < 0.05 && sums.counts().count() == 20_000, "{error}");
}
