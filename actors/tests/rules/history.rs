//! Weights from purchases and imported responses: what they recommend, and what they may not read.

use crate::fixture::{ExplainExactly, Subject, at, playbook_of};
use engine::decision::{Decision, Revision};
use engine::forecast::preflight::{Extent, Preflight};
use engine::profile::products::ImportedPurchase;
use engine::turn::Command;
use learning::InteractionTable;
use learning::binary_features::{BinaryFeature, TagTest};
use learning::history::{HistoryReport, HistoryTable};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::Direction;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use playbook::{Playbook, TagNumber, TagValue, Timestamp};
use std::fmt::Write;
use std::sync::Arc;
use training::history::{CustomerHistory, HistorySample, TrainingOptions};

/// The day of every `Subject`.
pub const TODAY: i32 = 20_767;
const PRIOR: f64 = 0.05;

/// Offers `p0` and so on. `keys` gives each one's further keys.
fn catalogue(count: usize, explore: f64, keys: impl Fn(usize) -> String) -> Arc<Playbook> {
    let mut text = format!(
        "tags: [{{id: age, type: int}}, {{id: noise, type: int}}, {{id: has_it, type: bool}}]\n\
         explore: {{start: {explore}, steady: {explore}, ramp: 1d}}\noffers:\n"
    );
    for n in 0..count {
        let keys = keys(n);
        writeln!(
            text,
            "  - {{id: p{n}, title: Product {n}, value: {{clv: 1}}, prior: {{default: {PRIOR}}}, {keys}}}"
        )
        .expect("text");
    }
    playbook_of(&text)
}

fn bought_once(n: usize) -> String {
    format!("rules: {{applicable: \"!owns('p{n}')\"}}")
}

pub fn train(
    playbook: &Arc<Playbook>,
    customers: u64,
    kept: &[TagNumber],
    mut draw: impl FnMut(&mut SplitMix64) -> CustomerHistory,
) -> (Option<HistoryTable>, HistoryReport) {
    let mut rng = SplitMix64::new(1);
    let mut sample = HistorySample::new(Arc::clone(playbook));
    (0..customers).for_each(|hash| sample.add(CustomerHistory { hash, ..draw(&mut rng) }));
    sample
        .train(at("2026-11-10T00:00:00Z"), TrainingOptions { kept_tags: kept, ..TrainingOptions::default() })
}

fn buyer(purchases: &[(u64, i32)]) -> CustomerHistory {
    let purchases = purchases.iter().map(|(product, age)| (format!("p{product}").into(), vec![TODAY - age]));
    CustomerHistory { purchases: purchases.collect(), ..CustomerHistory::default() }
}

/// Buys one of `p0` to `p9`, and mostly the tenth after it a month later. Many also buy `p20`, and a few `p21` before `p22`.
fn sequence(rng: &mut SplitMix64) -> CustomerHistory {
    let (first, age) = (rng.below(10), 31 + rng.below(100) as i32);
    let mut purchases = vec![(first, age)];
    purchases.extend(rng.random_bool(0.7).then_some((first + 10, age - 30)));
    purchases.extend(rng.random_bool(0.2).then(|| (20, 1 + rng.below(130) as i32)));
    if rng.random_bool(0.01) {
        purchases.extend([(21, age), (22, age - 30)]);
    }
    buyer(&purchases)
}

/// The table as a node gets it from the store.
pub fn published(history: Option<HistoryTable>) -> Arc<InteractionTable> {
    let history = history.expect("something to learn from");
    let history = Arc::new(HistoryTable::read(history.id(), history.bytes()).expect("readable"));
    let written = training::interactions::with_history(None, Arc::clone(&history));
    let mut table = InteractionTable::read(written.id(), written.bytes()).expect("readable");
    table.attach_history(history);
    Arc::new(table)
}

pub fn buy(subject: &mut Subject, product: &str, day: i32) {
    let at = Timestamp::from_ms(i64::from(day) * DAY_MS);
    subject.apply(&Command::ImportPurchases(vec![ImportedPurchase::new(product.into(), at, None)]));
}

pub fn owner(
    name: &str,
    playbook: &Arc<Playbook>,
    table: &Arc<InteractionTable>,
    products: &[&str],
) -> Subject {
    let mut subject = Subject::named(name, Arc::clone(playbook));
    subject.consent_all();
    subject.active = subject.active.clone().with_models(Arc::clone(table));
    products.iter().for_each(|product| buy(&mut subject, product, TODAY - 20));
    subject
}

/// Also checks that the decision replays, and that its explanation adds up.
pub fn decide(subject: &mut Subject) -> Decision {
    let decision = subject.decide("app", Direction::Inbound);
    let active = &subject.active;
    let explanation = subject
        .logged
        .last()
        .expect("a readable decision")
        .explain_exactly(&subject.id, &active.playbook, &active.priors)
        .expect("a readable decision");
    let scores = explanation.offer_results.iter().flat_map(|result| &result.score);
    let unclamped = scores.filter(|score| (2e-6..0.999_99).contains(&score.propensity));
    assert!(unclamped.flat_map(|score| &score.contributions).all(|(name, _)| **name != *"bounds"));
    decision
}

fn reasons(decision: &Decision) -> Vec<&str> {
    decision.items.iter().flat_map(|item| &item.reasons).map(|reason| &*reason.text).collect()
}

#[test]
fn a_small_or_shared_live_weight_is_no_reason() {
    let playbook = catalogue(23, 0.0, bought_once);
    let mut tags = ["age", "noise"].map(|id| (playbook.tag(id).unwrap().number, id));
    tags.sort_unstable();

    let InteractionTable { mut body, supplement, .. } =
        Arc::unwrap_or_clone(published(train(&playbook, 200, &[], sequence).0));
    body.features = tags.map(|(tag, _)| BinaryFeature::Tag(tag, TagTest::Known)).into();
    body.shared = vec![1_500, 0];
    body.offers = playbook.offers.iter().map(|offer| (offer.id.clone(), (0, vec![0, 700]))).collect();
    body.offers.insert("p20".into(), (0, vec![0, 1_500]));
    (body.outcomes, body.training_size, body.check_result.passes_check) = (9_000, 9_000, true);

    let mut ann = owner("ann", &playbook, &Arc::new(InteractionTable::freeze(body, supplement)), &[]);
    tags.iter().for_each(|(_, id)| _ = ann.tag(id, Value::Int(30)));
    let decision = decide(&mut ann);
    assert!(matches!(reasons(&decision)[..], [only] if only.contains(tags[1].1)), "{decision:?}");
}

#[test]
fn a_layout_stays_while_it_is_in_use() {
    let [active, candidate, later] = [23, 24, 25].map(|count| catalogue(count, 0.0, bought_once));
    let history = train(&active, 200, &[], sequence).0.unwrap();

    let in_use = history.model(&active);
    let unused = Arc::downgrade(&history.model(&candidate));
    history.model(&later);
    assert!(Arc::ptr_eq(&in_use, &history.model(&active)) && unused.upgrade().is_none());
}

#[test]
fn a_purchase_recommends_what_follows_it_and_says_so() {
    let playbook = catalogue(23, 0.0, bought_once);
    let (history, report) = train(&playbook, 1_000, &[], sequence);
    let held_out = report.held_out.unwrap();
    assert!(
        !report.is_fallback && held_out.model.first > 0.7 && held_out.popularity.first < 0.3,
        "{held_out:?}"
    );

    let table = published(history);
    for n in 0..10 {
        let decision = decide(&mut owner("ann", &playbook, &table, &[&format!("p{n}")]));
        assert_eq!(*decision.items[0].offer, format!("p{}", n + 10));
        assert_eq!(decision.items[0].reasons[0].text, format!("Because you bought Product {n}"));
        assert!(decision.items.iter().all(|item| *item.offer != format!("p{n}")));
    }
}

#[test]
fn first_places_average_the_prior() {
    let playbook = catalogue(23, 0.0, bought_once);
    let table = published(train(&playbook, 1_000, &[], sequence).0);
    let mut rng = SplitMix64::new(2);
    let mut sum = 0.0;
    for _ in 0..200 {
        let mut subject = owner("ann", &playbook, &table, &[]);
        sequence(&mut rng).purchases.iter().for_each(|(product, days)| buy(&mut subject, product, days[0]));
        sum += subject.decide("app", Direction::Inbound).items[0].propensity;
    }
    assert!((sum / 200.0 / PRIOR - 1.0).abs() < 0.25, "{}", sum / 200.0);
}

#[test]
fn later_rare_and_excluded_purchases_are_no_reason() {
    let playbook = catalogue(23, 0.0, bought_once);
    let table = published(train(&playbook, 1_000, &[], sequence).0);
    let excluding = catalogue(23, 0.0, |n| format!("{}, learn: {}", bought_once(n), n != 3));
    let baseline = |playbook| decide(&mut owner("ann", playbook, &table, &[]));

    for (playbook, product) in [(&playbook, "p13"), (&playbook, "p21"), (&excluding, "p3")] {
        let decision = decide(&mut owner("ann", playbook, &table, &[product]));
        let of_p3 = decision.items.iter().filter(|item| ["p3", "p13", "p22"].contains(&&*item.offer));
        assert!(of_p3.flat_map(|item| &item.reasons).next().is_none(), "{product}: {:?}", reasons(&decision));
        assert_eq!(decision.items[0].offer, baseline(playbook).items[0].offer, "{product}");
    }
}

#[test]
fn without_consent_to_profiling_only_popularity_and_rules_apply() {
    let playbook = catalogue(23, 0.0, |n| {
        format!("{}, affinity: [{{bought: p3, weight: {}}}]", bought_once(n), 20 * u8::from(n == 5))
    });
    let table = published(train(&playbook, 1_000, &[], sequence).0);
    let mut ann = owner("ann", &playbook, &table, &["p3"]);
    let personal = decide(&mut ann);
    assert_eq!([&*personal.items[0].offer, &*personal.items[1].offer], ["p5", "p13"]);

    ann.wait(1);
    ann.consent("profiling", "any", ConsentState::Withdrawn);
    let decision = decide(&mut ann);
    assert_eq!((&*decision.items[0].offer, reasons(&decision)), ("p20", Vec::new()));
    assert!(decision.items.iter().all(|item| &*item.offer != "p3"));
}

#[test]
fn fashion_and_habit_are_weighed_on_the_latest_purchases() {
    // Each product is bought for ten days, and the earlier ones more often.
    let playbook = catalogue(10, 0.0, bought_once);
    let fashion = |rng: &mut SplitMix64| {
        let age = 1 + rng.below(100).max(rng.below(130).saturating_sub(30));
        buyer(&[((age - 1) / 25, age as i32)])
    };
    let table = published(train(&playbook, 2_000, &[], fashion).0);
    assert_eq!(&*decide(&mut owner("ann", &playbook, &table, &[])).items[0].offer, "p0");

    let playbook = catalogue(30, 0.0, |_| "lever: 0".into());
    let habit = |rng: &mut SplitMix64| {
        let weekly =
            (format!("p{}", rng.below(15)).into(), (1..=10).rev().map(|week| TODAY - 7 * week).collect());
        let mut customer = buyer(&[(15 + rng.below(15), 1 + rng.below(70) as i32)]);
        customer.purchases.push(weekly);
        customer
    };
    let table = published(train(&playbook, 500, &[], habit).0);
    let mut ann = owner("ann", &playbook, &table, &["p29"]);
    (1..=5).for_each(|week| buy(&mut ann, "p7", TODAY - 7 * week));
    let first = &decide(&mut ann).items[0];
    assert_eq!((&*first.offer, &*first.reasons[0].text), ("p7", "Because you bought Product 7"));
}

#[test]
fn tags_recommend_to_customers_without_purchases_unless_they_restate_one() {
    let playbook = catalogue(10, 0.0, bought_once);
    let [age, has_it] = ["age", "has_it"].map(|id| playbook.tag(id).unwrap().number);
    let draw = |rng: &mut SplitMix64| {
        let years = 20 + rng.below(60);
        let product = if years >= 65 && rng.random_bool(0.5) { 9 } else { rng.below(9).saturating_sub(3) };
        let mut tags = vec![(age, TagValue::Int(years as i64)), (has_it, TagValue::Bool(product == 0))];
        tags.sort_by_key(|(tag, _)| *tag);
        CustomerHistory { tags, ..buyer(&[(product, 1 + rng.below(100) as i32)]) }
    };
    let table = published(train(&playbook, 3_000, &[], draw).0);

    for (years, expected) in [(30, "p0"), (75, "p9")] {
        let mut ann = owner("ann", &playbook, &table, &[]);
        ann.tag("age", Value::Int(years));
        ann.tag("has_it", Value::Bool(false));
        assert_eq!(&*decide(&mut ann).items[0].offer, expected, "{years}");
    }
}

#[test]
fn an_offer_without_history_starts_at_its_familys_mean_and_is_explored() {
    let family = |n: usize| format!("{}, family: f{}", bought_once(n), if n == 59 { 20 } else { n });
    let table = published(train(&catalogue(30, 0.0, family), 1_000, &[], sequence).0);
    let decision = decide(&mut owner("ann", &catalogue(60, 0.0, family), &table, &[]));
    let [first, second] = [0, 1].map(|place| &decision.items[place]);
    assert!(
        first.propensity.to_bits() == second.propensity.to_bits()
            && [&*first.offer, &*second.offer].contains(&"p59")
    );

    // Nobody bought `p23` to `p29`. They share 5 % of the exploration, unless `p30` is added, which then gets it alone.
    for (count, share, expected) in [(30, 0.05 / 7.0, 1..=15), (31, 0.05, 15..=50)] {
        let lever = |n: usize| if n + 1 == count { -99 } else { 0 };
        let playbook = catalogue(count, 1.0, |n| format!("{}, lever: {}", bought_once(n), lever(n)));
        let template = owner("ann", &playbook, &table, &[]);
        let mut shown = 0;
        for n in 0..600 {
            let mut ann = Subject::new(Arc::clone(&playbook));
            (ann.active, ann.snapshot) = (template.active.clone(), template.snapshot.clone());
            ann.wait(n);
            let first = &ann.decide("app", Direction::Inbound).items[0];
            if *first.offer == format!("p{}", count - 1) {
                assert!((first.shown_probability - (share + 0.05 / count as f64)).abs() < 1e-12);
                shown += 1;
            }
        }
        assert!(expected.contains(&shown), "{shown} of {count} offers");
    }
}

#[test]
fn responses_are_learned_without_a_tag_that_gives_them_away() {
    let playbook = catalogue(2, 0.0, bought_once);
    let [age, noise, has_it] = ["age", "noise", "has_it"].map(|id| playbook.tag(id).unwrap().number);
    // By age alone, the AUC is 0.8.
    let draw = |rng: &mut SplitMix64| {
        let (offer, is_old) = (rng.below(2), rng.below(2));
        let accepted = rng.random_bool(if offer == is_old { 0.8 } else { 0.2 });
        let mut tags = vec![
            (age, TagValue::Int((20 + 50 * is_old) as i64)),
            (noise, TagValue::Int(rng.below(100) as i64)),
            (has_it, TagValue::Bool(accepted)),
        ];
        tags.sort_by_key(|(tag, _)| *tag);
        CustomerHistory {
            tags,
            responses: vec![(format!("p{offer}").into(), TODAY - 9, accepted)],
            ..Default::default()
        }
    };

    let (history, report) = train(&playbook, 4_000, &[], draw);
    assert!(
        report.left_out == [(has_it, 1.0)] && (report.response_auc.unwrap() - 0.8).abs() < 0.04,
        "{report:?}"
    );
    let mut ann = owner("ann", &playbook, &published(history), &[]);
    ann.tag("age", Value::Int(70));
    let items = decide(&mut ann).items;
    assert!(
        &*items[0].offer == "p1"
            && (items[0].propensity - 0.8).abs() < 0.05
            && (items[1].propensity - 0.2).abs() < 0.05,
        "{items:?}"
    );

    let insisted = train(&playbook, 4_000, &[has_it], draw).1;
    assert!(insisted.left_out.is_empty() && insisted.response_auc > Some(0.99), "{insisted:?}");
}

#[test]
fn a_change_of_a_learned_tag_ends_the_displayed_offer() {
    let playbook = catalogue(2, 0.0, bought_once);
    let has_it = playbook.tag("has_it").unwrap().number;
    let draw = |rng: &mut SplitMix64| {
        let (offer, viewed) = (rng.below(2), rng.below(2));
        let accepted = rng.random_bool(if offer == viewed { 0.4 } else { 0.04 });
        let responses = vec![(format!("p{offer}").into(), TODAY - 9, accepted)];
        CustomerHistory { tags: vec![(has_it, TagValue::Bool(viewed == 1))], responses, ..Default::default() }
    };

    let mut ann = owner("ann", &playbook, &published(train(&playbook, 1_000, &[], draw).0), &[]);
    for (value, expected) in [(false, "p0"), (true, "p1"), (false, "p0")] {
        ann.wait(1);
        ann.tag("has_it", Value::Bool(value));
        assert_eq!(&*decide(&mut ann).items[0].offer, expected);
    }
}

#[test]
fn a_product_without_a_title_recommends_but_is_no_reason() {
    let table = published(train(&catalogue(23, 0.0, bought_once), 1_000, &[], sequence).0);
    let untitled = playbook_of(
        "explore: {start: 0, steady: 0, ramp: 1d}
tags: [{id: age, type: int}]
offers: [{id: p3, lasts: forever, value: {clv: 1}}, {id: p13, value: {clv: 1}}, {id: p20, value: {clv: 1}}]",
    );
    let decision = decide(&mut owner("ann", &untitled, &table, &["p3"]));
    assert_eq!((&*decision.items[0].offer, reasons(&decision)), ("p13", Vec::new()));
}

#[test]
fn fewer_than_twenty_customers_teach_nothing() {
    let playbook = catalogue(23, 0.0, bought_once);
    assert!(
        train(&playbook, 19, &[], sequence).0.is_none() && train(&playbook, 20, &[], sequence).0.is_some()
    );
}

#[test]
fn a_preflight_ranks_with_the_learned_model() {
    let never_shown = |ann: &Subject| {
        let mut preflight = Preflight::new(ann.active.clone(), Revision::R7);
        preflight.count_rules(&ann.customer(), ann.now);
        preflight.decide(&ann.customer(), ann.now);
        let findings = preflight.report(Extent::All).findings;
        findings
            .iter()
            .any(|finding| finding.code == "never_shown" && finding.offer.as_deref() == Some("p19"))
    };
    let playbook =
        catalogue(40, 0.0, |n| format!("channels: [app], lever: {}", if n == 19 { -10 } else { 0 }));
    let table = published(train(&playbook, 3_000, &[], sequence).0);
    let mut ann = owner("ann", &playbook, &table, &["p9"]);
    assert!(!never_shown(&ann));

    ann.active = learning::active::PlaybookState::new(playbook, ann.now);
    assert!(never_shown(&ann), "only the model finds it");
}
