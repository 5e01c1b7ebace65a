//! What goes wrong if nobody watches: unsold offers, tags that a purchase resets, and broken exports.

use super::{Life, ONCE, TODAY, World, owner, playbook_with, tag};
use crate::history::{CustomerHistory, TrainingOptions};
use learning::history::{HistoryFeature, HistoryTable};
use playbook::base::timestamp::DAY_MS;
use playbook::{TagValue, Timestamp};
use std::sync::Arc;

/// Sells `p00` to `p09`, to between 20 and 2 % of the customers.
fn long_tail(life: &mut Life<'_>) {
    (0..10).for_each(|offer| _ = life.may_buy(offer, 0.2 / (1 + offer) as f64));
}

impl World {
    /// An offer's odds, as a multiple of those of its prior.
    fn odds(&self, offer: usize) -> f64 {
        self.model.logit(offer, &self.features(&owner(&[]))).exp()
    }

    fn retrain(&self, offer_keys: &[&str], change: impl Fn(&mut CustomerHistory)) -> World {
        let mut customers = self.customers.clone();
        customers.iter_mut().for_each(change);
        let options = TrainingOptions { previous: Some(&self.table), ..TrainingOptions::default() };
        World::train(playbook_with(offer_keys), customers, options)
    }

    fn reads(&self, offer: &str, n: usize) -> bool {
        let body = self.table.body();
        let mut features = body.offers[offer].weights.iter().map(|(ix, _)| &body.features[*ix as usize]);
        features.any(|feature| HistoryFeature::tag(feature) == Some(tag(&self.playbook, n)))
    }
}

#[test]
fn an_unsold_offer_is_lowered_by_the_time_that_it_has_been_on_sale() {
    let since =
        |age: i32| format!("valid: {{from: '{}'}}", Timestamp::from_ms(i64::from(TODAY - age) * DAY_MS));
    let [half_year, fortnight, week] = [180, 14, 7].map(since);
    let others = [
        ONCE,
        ONCE,
        &half_year,
        &fortnight,
        &week,
        "learn: false",
        "prior: {default: 0.07}",
        "group: partner",
    ];
    let keys = [&[ONCE; 10][..], &others].concat();
    let sales = |life: &mut Life<'_>| {
        long_tail(life);
        life.may_buy(15, 0.3);
    };
    let world = World::learn(&keys, 500, sales).retrain(&keys, |customer| {
        if customer.hash == 0 {
            customer.purchases.push(("p10".into(), vec![TODAY - 360]));
        }
    });

    let [sold_once, unsold, half_year, fortnight, week, excluded] =
        [10, 11, 12, 13, 14, 15].map(|ix| world.odds(ix));
    assert!(
        unsold < sold_once && unsold < half_year && half_year < week / 4.0,
        "{unsold} {sold_once} {half_year}"
    );
    assert!((0.5..1.0).contains(&(fortnight / week)), "{}", fortnight / week);
    assert_eq!([excluded, world.odds(16), world.odds(17)], [week, 1.0, 1.0]);
    assert!(!world.model.knows(11), "exploration favours the offers that the history does not know");

    let moved = playbook_with(&[&[ONCE; 11][..], &["prior: {default: 0.07}"]].concat());
    assert_eq!(world.table.model(&moved).logit(11, &Default::default()), 0.0);
}

#[test]
fn an_added_offer_counts_from_the_training_that_first_saw_it() {
    let family_mean = "valid: {from: 2099-01-01}";
    let keys = [&[ONCE; 10][..], &[family_mean, ONCE, ONCE]].concat();
    let first = World::learn(&keys[..12], 500, long_tail);
    let second = first.retrain(&keys, |_| {});
    let late_feed = second.retrain(&keys, |_| {});
    for world in [&second, &late_feed] {
        assert!(world.odds(11) < world.odds(10) / 10.0 && world.odds(12) == world.odds(10));
    }

    let year_later = late_feed.retrain(&keys, |customer| {
        customer.purchases.iter_mut().for_each(|(_, days)| days[0] += 400);
    });
    assert_eq!(year_later.odds(12), year_later.odds(11));
}

#[test]
fn an_offer_that_another_tool_has_sold_is_not_lowered() {
    let world = World::learn(&[ONCE; 12], 500, long_tail).retrain(&[ONCE; 12], |customer| {
        if customer.hash == 0 {
            customer.responses = vec![("p10".into(), TODAY, true), ("p11".into(), TODAY, false)];
        }
    });
    assert!(world.odds(11) < world.odds(10) / 10.0);
}

/// `t3` is the age of the phone in years. An old one sells `p00`, which resets it, and the repair `p01`.
fn upgrades(life: &mut Life<'_>) {
    life.tags[3] *= 3.0;
    if let Some(day) = life.may_buy(0, 0.2 * life.tags[3] * life.tags[0]) {
        life.tags[3] = f64::from(TODAY - day) / 365.0;
    }
    life.may_buy(1, 0.1 * life.tags[3]);
}

#[test]
fn a_tag_that_a_purchase_resets_is_left_out_for_that_offer_unless_it_is_kept() {
    for seed in 1..=3 {
        let learn = |options| World::learn_with(seed, options, &[ONCE; 2], 2_000, upgrades);
        let world = learn(TrainingOptions::default());
        let age = tag(&world.playbook, 3);
        let found = &world.report.details.as_ref().unwrap().purchase_age_tags;
        let found = Vec::from_iter(found.iter().map(|found| (found.tag, &*found.offer, found.offer_count)));
        assert_eq!(found, [(age, "p00", 1)], "seed {seed}");
        assert_eq!(
            [world.reads("p00", 3), world.reads("p00", 0), world.reads("p01", 3)],
            [false, true, true]
        );

        let kept_tags = [age];
        let options = TrainingOptions { kept_tags: &kept_tags, ..TrainingOptions::default() };
        let kept = World::train(world.playbook, world.customers, options);
        assert!(kept.reads("p00", 3) && !kept.report.leaves_out(age), "seed {seed}");
    }
}

/// Each of four offers appeals to the top fifth of a tag.
fn tastes(life: &mut Life<'_>) {
    (0..4).for_each(|offer| _ = life.may_buy(offer, if life.tags[offer] > 0.8 { 0.6 } else { 0.03 }));
}

fn zero_tags(customer: &mut CustomerHistory) {
    customer.tags.iter_mut().for_each(|(_, value)| *value = TagValue::Number(0.0));
}

/// Whether a weekly run on these customers has lost the lead of `previous`.
fn loses_lead(previous: &World, next: &World) -> bool {
    let options =
        TrainingOptions { previous: Some(&previous.table), is_scheduled: true, ..TrainingOptions::default() };
    World::train(Arc::clone(&next.playbook), next.customers.clone(), options).report.lost_lead().is_some()
}

#[test]
fn an_export_of_zeros_loses_the_lead_and_other_customers_do_not() {
    let keys = [ONCE; 4];
    let worlds = Vec::from_iter(
        (1..=6).map(|seed| World::learn_with(seed, TrainingOptions::default(), &keys, 2_000, tastes)),
    );
    for (pair, seed) in worlds.windows(2).zip(1..) {
        let broken = pair[1].retrain(&keys, zero_tags);
        assert_eq!(broken.report.lost_lead(), None, "a run on request is not compared");
        let lost = [(&pair[0], &broken), (&pair[0], &pair[1]), (&broken, &broken)]
            .map(|(old, new)| loses_lead(old, new));
        assert_eq!(lost, [true, false, false], "seed {seed}");
    }
}

#[test]
fn a_lead_counts_only_under_the_same_version_and_with_tags_that_are_still_used() {
    let keys = [ONCE; 4];
    let mut earlier_version = World::learn_with(1, TrainingOptions::default(), &keys, 2_000, tastes);
    let mut body = earlier_version.table.body().clone();
    (body.report.details, body.report.served) = (None, None);
    earlier_version.table = HistoryTable::freeze(&body);
    let broken = earlier_version.retrain(&keys, zero_tags);
    assert!(!loses_lead(&earlier_version, &broken));

    let previous = earlier_version.retrain(&keys, |_| {});
    let owns_first =
        |customer: &CustomerHistory| customer.purchases.iter().any(|(product, _)| **product == *"p00");
    let leaking =
        broken.retrain(&keys, |customer| customer.tags[0].1 = TagValue::Number(owns_first(customer).into()));
    assert!(loses_lead(&previous, &broken) && !loses_lead(&previous, &leaking));

    // Zeros also hide why a tag was left out.
    let with_reset_tag = previous.retrain(&keys, |customer| {
        let day = customer
            .purchases
            .first()
            .filter(|_| owns_first(customer))
            .map_or(TODAY - 300, |(_, days)| days[0]);
        customer.tags[0].1 = TagValue::Number((TODAY - day).into());
    });
    assert!(
        with_reset_tag.report.leaves_out(tag(&previous.playbook, 0)) && loses_lead(&with_reset_tag, &broken)
    );
}
