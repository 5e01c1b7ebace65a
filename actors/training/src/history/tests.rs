//! Worlds with known causes.

mod unattended;

use super::{CustomerHistory, HistorySample, TrainingOptions};
use learning::binary_features::value_of;
use learning::history::{HistoryFeatures, HistoryModel, HistoryReport, HistoryTable, LatestPurchase};
use playbook::affinity::{Term, logit};
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::DAY_MS;
use playbook::index::bits::Bits;
use playbook::{Dictionary, Name, Playbook, TagNumber, TagValue, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

const TODAY: i32 = 20_767;
const TAGS: usize = 4;

/// Offers `p00` and so on, and customers with the tags `t0` to `t3`, each between 0 and 1.
struct World {
    playbook: Arc<Playbook>,
    customers: Vec<CustomerHistory>,
    table: HistoryTable,
    model: Arc<HistoryModel>,
    report: HistoryReport,
}

struct Life<'a> {
    rng: &'a mut SplitMix64,
    tags: [f64; TAGS],
    /// Each product's days.
    purchases: BTreeMap<Name, Vec<i32>>,
    eligible: Bits,
}

impl Life<'_> {
    /// Returns the day of the purchase, within the last year.
    fn may_buy(&mut self, offer: usize, probability: f64) -> Option<i32> {
        let day = TODAY - 1 - self.rng.below(365) as i32;
        self.rng.random_bool(probability).then(|| self.buy(offer, day))?;
        Some(day)
    }

    fn buy(&mut self, offer: usize, day: i32) {
        let days = self.purchases.entry(format!("p{offer:02}").into()).or_default();
        days.insert(days.partition_point(|earlier| *earlier < day), day);
    }
}

impl World {
    fn learn(offer_keys: &[&str], customer_count: u64, live: impl Fn(&mut Life<'_>)) -> World {
        World::learn_with(1, TrainingOptions::default(), offer_keys, customer_count, live)
    }

    fn learn_with(
        seed: u64,
        options: TrainingOptions<'_>,
        offer_keys: &[&str],
        customer_count: u64,
        live: impl Fn(&mut Life<'_>),
    ) -> World {
        let playbook = playbook_with(offer_keys);
        let mut rng = SplitMix64::new(seed);
        let customers = Vec::from_iter((0..customer_count).map(|hash| {
            let tags = [(); TAGS].map(|()| rng.unit());
            let mut life =
                Life { rng: &mut rng, tags, purchases: BTreeMap::new(), eligible: Bits::default() };
            life.eligible.fill(offer_keys.len());
            live(&mut life);

            let tags = Vec::from_iter((0..TAGS).map(|n| (tag(&playbook, n), TagValue::Number(life.tags[n]))));
            CustomerHistory {
                hash,
                tags,
                purchases: Vec::from_iter(life.purchases),
                eligible: Some(life.eligible),
                ..CustomerHistory::default()
            }
        }));
        World::train(playbook, customers, options)
    }

    fn train(
        playbook: Arc<Playbook>,
        customers: Vec<CustomerHistory>,
        options: TrainingOptions<'_>,
    ) -> World {
        let mut sample = HistorySample::new(Arc::clone(&playbook));
        customers.iter().for_each(|customer| sample.add(customer.clone()));
        let (table, report) = sample.train(Timestamp::from_ms(i64::from(TODAY) * DAY_MS), options);
        let table = table.unwrap();
        World { model: table.model(&playbook), table, playbook, customers, report }
    }

    fn features(&self, customer: &CustomerHistory) -> HistoryFeatures {
        let purchases =
            customer.purchases.iter().filter_map(|(product, days)| LatestPurchase::new(product, days));
        self.model.customer_features(TODAY, purchases, |tag| value_of(&customer.tags, tag))
    }

    fn propensity(&self, offer: usize, customer: &CustomerHistory) -> f64 {
        let log_odds = logit(self.playbook.offers[offer].prior_default)
            + self.model.logit(offer, &self.features(customer));
        1.0 / (1.0 + (-log_odds).exp())
    }

    /// The customers who may get an offer, and lack it.
    fn prospects(&self, offer: usize) -> impl Iterator<Item = &CustomerHistory> {
        self.customers.iter().filter(move |customer| {
            customer.eligible.as_ref().unwrap().contains(offer as u32)
                && customer.purchases.iter().all(|(product, _)| *product != self.playbook.offers[offer].id)
        })
    }

    #[track_caller]
    fn assert_mean(&self, offer: usize, expected: f64, tolerance: f64) {
        let sum: f64 = self.prospects(offer).map(|customer| self.propensity(offer, customer)).sum();
        let mean = sum / self.prospects(offer).count() as f64;
        assert!((mean / expected - 1.0).abs() <= tolerance, "offer {offer} averages {mean}");
    }

    fn causes(&self, offer: usize, customer: &CustomerHistory) -> Vec<Term<'_>> {
        let mut sums = BTreeMap::<_, f64>::new();
        self.model
            .causes(offer, &self.features(customer), |term, share| *sums.entry(term).or_default() += share);
        sums.retain(|term, sum| *sum >= 0.3 && !matches!(term, Term::Named(_)));
        sums.into_keys().collect()
    }
}

fn playbook_with(offer_keys: &[&str]) -> Arc<Playbook> {
    let tags = Vec::from_iter((0..TAGS).map(|n| format!("{{id: t{n}, type: number}}")));
    let offers =
        offer_keys.iter().zip(0..).map(|(keys, n)| format!("{{id: p{n:02}, value: {{clv: 1}}, {keys}}}"));
    let text = format!("tags: [{}]\noffers: [{}]", tags.join(", "), Vec::from_iter(offers).join(", "));
    let compiled = compiler::compile::compile(&[("all.yaml".to_owned(), text)], &Dictionary::default());
    Arc::new(compiled.unwrap().playbook)
}

fn tag(playbook: &Playbook, n: usize) -> TagNumber {
    playbook.tag(&format!("t{n}")).unwrap().number
}

fn owner(purchases: &[(&str, &[i32])]) -> CustomerHistory {
    let purchases = purchases
        .iter()
        .map(|(product, ages)| ((*product).into(), ages.iter().map(|age| TODAY - age).collect()));
    CustomerHistory { purchases: purchases.collect(), ..CustomerHistory::default() }
}

const ONCE: &str = "lasts: forever";

#[test]
fn other_pools_and_service_offers_keep_their_priors_beside_a_learned_catalogue() {
    let others = [
        "prior: {default: 0.07}",
        "kind: service",
        "kind: nothing",
        "purpose: service",
        "group: add-ons, lasts: forever",
    ];
    let world = World::learn(&[&others[..], &[ONCE; 10]].concat(), 600, |life| {
        life.may_buy(5 + (10.0 * life.tags[0].powi(3)) as usize, 1.0);
        life.may_buy(1, 0.1);
        life.may_buy(4, 0.01);
    });

    for (offer, prior) in [0.07, 0.01, 0.01, 0.01, 0.01].into_iter().enumerate() {
        world.assert_mean(offer, prior, 0.01);
    }
    assert_eq!([5, 14].map(|offer| world.model.is_best_seller(offer)), [true, false]);
}

#[test]
fn an_offer_alone_averages_its_prior_among_those_who_may_get_it() {
    let world = World::learn(
        &["lasts: forever, prior: {default: 0.2}", "lasts: forever, prior: {default: 0.02}"],
        2_000,
        |life| {
            life.may_buy(0, 0.6 * life.tags[0]);
            if life.tags[1] < 0.2 {
                life.may_buy(1, 0.3);
            } else {
                life.eligible.remove(1);
            }
        },
    );
    world.assert_mean(0, 0.2, 0.03);
    world.assert_mean(1, 0.02, 0.03);
}

#[test]
fn sales_scale_the_written_priors_to_offers_without_one() {
    let world = World::learn(&["lasts: forever, prior: {default: 0.1}", ONCE], 4_000, |life| {
        life.may_buy(0, 0.2);
        life.may_buy(1, 0.1);
    });
    world.assert_mean(1, 0.05, 0.25);
}

#[test]
fn the_spend_on_a_product_does_not_hide_it() {
    let world = World::learn(&[ONCE; 2], 2_000, |life| {
        life.may_buy(1, 0.15);
        if life.may_buy(0, 0.3).is_none() || life.rng.random_bool(0.2) {
            life.tags[2] = 0.0;
        }
    });
    world.assert_mean(0, 0.012, 0.25);
    assert_eq!(world.report.findings.unwrap().ownership_tags, [(tag(&world.playbook, 2), "p00".into())]);
}

#[test]
fn a_phone_sells_its_insurance_only_for_a_while() {
    let world = World::learn(&[ONCE; 3], 3_000, |life| {
        life.may_buy(2, 0.3 * life.tags[0]);
        let phone_day = life.may_buy(0, 0.15).filter(|_| life.rng.random_bool(0.4));
        match phone_day.map(|day| day + 1 + life.rng.below(30) as i32).filter(|day| *day < TODAY) {
            Some(day) => life.buy(1, day),
            None => _ = life.may_buy(1, 0.05),
        }
    });

    let [recent, earlier] = [0, 200].map(|age| owner(&[("p00", &[age])]));
    assert!(world.propensity(1, &recent) > 3.0 * world.propensity(2, &recent));
    assert!(world.propensity(1, &earlier) < world.propensity(2, &earlier));
    assert_eq!(world.causes(1, &recent), [Term::Purchase("p00")]);
}

#[test]
fn a_low_value_is_a_reason_and_its_synonym_and_other_purchases_are_not() {
    for is_snapshot in [false, true] {
        let world = World::learn(&[ONCE; 3], 2_000, |life| {
            life.tags[1] = life.tags[0] + 0.3 * life.tags[1];
            life.may_buy(2, 0.2);
            for offer in [0, 1] {
                life.may_buy(offer, 0.6 * (-3.0 * life.tags[0]).exp());
            }
            life.purchases.values_mut().filter(|_| is_snapshot).for_each(|days| days[0] = TODAY);
        });

        for customer in world.prospects(0) {
            let TagValue::Number(value) = customer.tags[0].1 else { panic!("a number") };
            let expected = Vec::from_iter((value < 0.3).then(|| Term::Tag(tag(&world.playbook, 0))));
            assert!((0.3..0.5).contains(&value) || world.causes(0, customer) == expected, "{customer:?}");
        }
    }
}

#[test]
fn customers_who_differ_only_in_activity_get_no_personal_reason() {
    let world = World::learn(&[ONCE; 30], 1_000, |life| {
        let activity = life.rng.unit().powi(3);
        (0..30).for_each(|offer| _ = life.may_buy(offer, 4.0 * activity / (5 + offer) as f64));
    });
    assert!(
        (0..30).all(|offer| world.prospects(offer).all(|customer| world.causes(offer, customer).is_empty()))
    );
}

#[test]
fn a_favourite_outranks_a_best_seller_that_was_bought_once() {
    let world = World::learn(&["lever: 0"; 20], 500, |life| {
        life.may_buy(0, 0.9);
        life.may_buy(0, 0.3);
        let favourite = 1 + life.rng.below(19) as usize;
        (0..10).for_each(|_| _ = life.may_buy(favourite, 0.6));
    });
    let customer = owner(&[("p00", &[20]), ("p07", &[200, 150, 90, 40])]);
    assert!(world.propensity(7, &customer) > 2.0 * world.propensity(0, &customer));
}
