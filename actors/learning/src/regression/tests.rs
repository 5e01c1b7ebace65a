//! Seeded worlds with a known answer, and without any effect.

use super::*;
use crate::binary_features::{FEATURES_MAX, held_of};
use crate::drift::Drift;
use playbook::TagValue;
use playbook::base::timestamp::Timestamp;

/// In [0, 1).
fn uniform(customer: usize, what: u64) -> f64 {
    (xxhash_rust::xxh3::xxh3_64_with_seed(&(customer as u64).to_le_bytes(), what) >> 11) as f64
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
            known: (None, &self.tags[n]),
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
    model.sum(row.pools).value(&held_of(&model.traits, "", row.known.1))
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
    let predicted =
        probability(predict(&Regression::fit(&rows, Loss::Logistic), &Row { known: (None, &[]), ..rows[0] }));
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
    let (world, families) = (World::new(20_000, 2, 20_000), ["a", "b"].map(Name::from));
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
    assert!(model.traits.len() <= FEATURES_MAX && model.importance.len() == 50, "{}", model.traits.len());
}

#[test]
fn a_change_of_tastes_is_found_once_and_none_where_there_is_none() {
    let world = World::new(3_600, 5, 2);
    let times: Vec<Timestamp> = (0..3_600).map(Timestamp::from_ms).collect();
    for change in [Some(3_000), None] {
        let is_swapped = |n: usize| change.is_some_and(|at| n >= at);
        let truth =
            |n: usize| if (uniform(n, 2) < 0.5) ^ n.is_multiple_of(2) ^ is_swapped(n) { 0.5 } else { 0.1 };
        let rows = world.responses(truth);
        let (model, drift) = Drift::default().fit(&rows, &times, Loss::Logistic);
        let found = drift.changed_at().map(|at| (at.ms() as usize + 50) / 100 * 100);
        let error = error(&model, &rows, 3_000, truth);
        assert!(found == change && error < 0.06, "{drift:?}: {error}");
        assert!(!drift.fit(&rows, &times, Loss::Logistic).1.has_changed_since(&drift));
    }
}
