//! Differential test: the kernel and the reference scan produce identical bytes for random playbooks, customers and requests.

use crate::catalogue::{SeededRng, advance_history, compiled, customer, playbook_text, random_request};
use crate::fixture::{Subject, playbook_of, request};
use crate::history::{TODAY, buy};
use engine::decision::context::DecisionContext;
use engine::decision::ranking::full_scan::FullScan;
use engine::decision::ranking::kernel::{Kernel, SumStrategy, VectorLevel};
use engine::decision::{Basis, DecisionEffects, DecisionEnv, Ranker, Revision, Withheld, decide_with};
use engine::forecast::first_places::eligible_offers;
use engine::profile::context::DecisionInputs;
use engine::state::Customer;
use learning::active::PlaybookState;
use learning::binary_features::{BinaryFeature, TagTest};
use learning::challenger::ChallengerResult;
use learning::drift::Drift;
use learning::history::{HistoryBody, HistoryFeature, HistoryTable};
use learning::interactions::InteractionBody;
use learning::platt::Line;
use learning::supplement::{TableExtension, TableSupplement, TierCheckResults, Touchpoint};
use learning::{InteractionTable, TrainingExample};
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::msgpack;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::index::OfferIndex;
use playbook::index::columns::SIDES_MAX;
use playbook::index::rows::ROW_FEATURES;
use playbook::{Affinity, Objective, Playbook, TagValue, Timestamp};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;
use training::history::{CustomerHistory, HistorySample, TrainingOptions};
use training::uplift::with_effects;

fn inputs(subject: &Subject) -> (Customer, DecisionEnv) {
    let mut customer = subject.customer();
    customer.refresh(&subject.active.playbook, subject.now);
    let moment = DecisionEnv {
        units_left: subject.left.clone(),
        now: subject.now,
        decision_id: format!("d-{}", subject.now.ms()),
        learning_since: subject.active.learning_since,
        priors: Arc::clone(&subject.active.priors),
        holds: Arc::clone(&subject.active.holds),
        address: None,
        revision: Revision::for_version(ClusterVersion::active()),
        assumes_full_rollout: false,
    };
    (customer, moment)
}

/// What a decision in some way comes to: its bytes, the slots it takes and what stands afterwards.
fn decided(
    way: &mut impl Ranker,
    subject: &Subject,
    request: &DecisionRequest,
) -> (Vec<u8>, String, DecisionEffects) {
    let (customer, moment) = inputs(subject);
    let decided = decide_with(way, &customer, &subject.active.playbook, request, &moment);
    let bytes = rmp_serde::to_vec(&decided.decision).expect("plain data");
    (
        bytes,
        format!(
            "{:?}",
            (&decided.contacts, &decided.taken_units, &decided.top_recommendation, decided.logit_shift)
        ),
        decided,
    )
}

/// The first difference between the reference scan and any form of the kernel, at any vector level.
pub fn difference(subject: &Subject, request: &DecisionRequest) -> Result<DecisionEffects, String> {
    let (bytes, rest, scanned) = decided(&mut FullScan, subject, request);
    let by_rows = VectorLevel::supported().into_iter().map(|level| (SumStrategy::Rows, level));
    // Postings are summed alike at every level.
    let others = [SumStrategy::Postings, SumStrategy::Cheaper].map(|form| (form, VectorLevel::default()));
    for form in by_rows.chain(others) {
        let mut kernel = Kernel::with_strategy(form.0, form.1);
        let (other_bytes, other_rest, other) = decided(&mut kernel, subject, request);
        if bytes != other_bytes || rest != other_rest {
            return Err(format!("{form:?}\nwalk   {:#?}\nkernel {:#?}", scanned.decision, other.decision));
        }
    }

    let (customer, moment) = inputs(subject);
    let cx = DecisionContext::new(&customer, &subject.active.playbook, request, &moment);
    let firsts = [Kernel::for_current_thread().best(&cx), FullScan.rank(&cx, None).list.first().copied()];
    let [best, first] = firsts.map(|scored| format!("{scored:?}"));
    if best != first {
        return Err(format!("the best offer alone is {best}, and the first of the list {first}"));
    }

    let playbook = &subject.active.playbook;
    let anywhere = DecisionRequest::new(ANY_CHANNEL, Direction::Inbound);
    let rule_inputs = DecisionInputs::new(&customer, playbook, &anywhere, Basis::Full, moment.now);
    let indexed = eligible_offers(&customer, &subject.active, moment.now, moment.revision);
    for (offer, ix) in playbook.offers.iter().zip(0..) {
        let is_eligible = offer.valid.to().is_none_or(|end| moment.now < end)
            && offer.rules().all(|rule| rule.holds(&rule_inputs.with_offer(offer)) == Some(true));
        if indexed.contains(ix) != is_eligible {
            return Err(format!("the index and the rules differ on whether {} is eligible", offer.id));
        }
    }
    Ok(scanned)
}

/// A learned model with weights by chance: for some offers their own, for others those of their relatives.
fn weights(rng: &mut SeededRng, playbook: &Playbook) -> InteractionTable {
    let mut weight = || (rng.below(4_000) as i16) - 2_000;
    let mut tags: Vec<_> = playbook.tags.keys().copied().collect();
    tags.sort_unstable();
    let tests = tags
        .into_iter()
        .flat_map(|tag| [TagTest::Known, TagTest::AtLeast(5.0)].map(|test| BinaryFeature::Tag(tag, test)));
    let features: Vec<BinaryFeature> =
        std::iter::once(BinaryFeature::Channel("app".into())).chain(tests).collect();
    let mut own = || (i32::from(weight()), features.iter().map(|_| weight()).collect::<Vec<i16>>());
    let (start, shared) = own();
    let offers = playbook.offers.iter().step_by(2).map(|offer| (offer.id.clone(), own())).collect();
    let weights = (0..features.len()).map(|_| (rng.below(400) as i16) - 200).collect();
    let touchpoint = Touchpoint { intercept: 70, weights, outcomes: 50 };
    let training_examples: Vec<TrainingExample> = (0..200).map(|_| example(rng, playbook)).collect();
    let leads = rng.below(3) > 0;
    let standings =
        TierCheckResults { touchpoint: rng.below(2) > 0, trees: true, ..TierCheckResults::default() };
    let body = InteractionBody {
        intercept: start,
        shared,
        offers,
        outcomes: 100,
        training_size: 100,
        learned_at: Timestamp::from_ms(0),
        check_result: ChallengerResult { passes_check: leads, ..ChallengerResult::default() },
        features,
    };
    let supplement = TableSupplement {
        touchpoints: [("app".into(), touchpoint)].into(),
        forest: Some(training::forest::train(
            &training_examples.iter().collect::<Vec<_>>(),
            &[],
            &Drift::default(),
        )),
        check_results: standings,
        ..TableSupplement::default()
    };
    InteractionTable::freeze(body, supplement)
}

/// History from customers who each buy within one third of the first offers, and some of whom have responded.
fn history(rng: &mut SeededRng, playbook: &Arc<Playbook>) -> Option<HistoryTable> {
    let is_earlier = rng.happens_percent(30);
    let mut sample = HistorySample::new(Arc::clone(playbook));
    for hash in 0..120 {
        let TrainingExample { offer, tags, accepted, .. } = example(rng, playbook);
        let mut purchases = Vec::new();
        for offer in playbook.offers.iter().take(12).skip(hash as usize % 3).step_by(3) {
            let day = TODAY - rng.below(50) as i32;
            purchases.extend(rng.happens_percent(70).then(|| (offer.id.clone(), vec![day - 9, day])));
        }
        sample.add(CustomerHistory {
            hash,
            tags,
            purchases,
            responses: vec![(offer, TODAY, accepted)],
            ..CustomerHistory::default()
        });
    }
    let table = sample.train(Timestamp::from_ms(0), TrainingOptions::default()).0?;
    Some(if is_earlier { to_release_0_4(&table) } else { table })
}

/// The table without the terms that later releases have added.
fn to_release_0_4(table: &HistoryTable) -> HistoryTable {
    let mut body: HistoryBody = msgpack::from_slice(table.bytes()).expect("readable");
    body.report.findings = None;
    body.report.details = None;
    body.report.served = None;
    body.unsold.clear();
    body.feature_means = None;
    for offer in body.offers.values_mut() {
        offer.details = None;
        offer.weights.retain(|(ix, _)| !matches!(body.features[*ix as usize], HistoryFeature::Number { .. }));
    }
    HistoryTable::freeze(&body)
}

/// Gives the customer purchases, and a table of today's format: with history, and mostly with weights of offers and families.
fn add_history(rng: &mut SeededRng, subject: &mut Subject) {
    let playbook = Arc::clone(&subject.active.playbook);
    for offer in playbook.offers.iter().take(12) {
        if rng.happens_percent(30) {
            buy(subject, &offer.id, TODAY - rng.below(90) as i32);
        }
    }

    let live = rng.happens_percent(70).then(|| {
        let InteractionTable { body, supplement, .. } = weights(rng, &playbook);
        let of_families = playbook.offers.iter().step_by(3).map(|offer| offer.family.clone());
        let extension = TableExtension {
            families: of_families.zip(body.offers.values().rev().cloned()).collect(),
            history_lines: [("app".into(), Line { intercept: -0.3, slope: 2.5 })].into(),
            ..TableExtension::default()
        };
        InteractionTable::freeze(body, TableSupplement { extension: Some(extension), ..supplement })
    });
    // Service offers alone have no history.
    let Some(history) = history(rng, &playbook) else { return };
    let table = training::interactions::with_history(live.as_ref(), Arc::new(history));
    subject.active = subject.active.clone().with_models(Arc::new(table));
}

/// What somebody thought of some offer, for trees.
fn example(rng: &mut SeededRng, playbook: &Playbook) -> TrainingExample {
    let offer = &playbook.offers[rng.below(playbook.offers.len() as u64) as usize];
    let mut tags: Vec<_> = playbook.tags.keys().copied().collect();
    tags.sort_unstable();
    TrainingExample {
        offer: offer.id.clone(),
        family: offer.family.clone(),
        group: offer.group.clone(),
        channel: "app".into(),
        tags: tags.into_iter().map(|tag| (tag, TagValue::Number(rng.below(10) as f64))).collect(),
        accepted: rng.below(2) > 0,
        ..TrainingExample::default()
    }
}

/// Lets some customers of a random playbook live for a while; every question is put to all ways.
fn run_history(
    seed: u64,
    playbook: Playbook,
    (customers, questions): (u64, u64),
    mut see: impl FnMut(Result<DecisionEffects, String>) -> Result<(), TestCaseError>,
) -> Result<(), TestCaseError> {
    let mut draw = SeededRng::seeded(seed);
    let playbook = Arc::new(playbook);
    for name in 0..customers {
        let mut subject = customer(&mut draw, name, &playbook);
        if name % 2 == 1 {
            let table = weights(&mut SeededRng::seeded(seed ^ name), &playbook);
            subject.active = subject.active.clone().with_models(Arc::new(table));
        } else if name == 2 {
            add_history(&mut SeededRng::seeded(seed), &mut subject);
        }
        for _ in 0..questions {
            let request = random_request(&mut draw);
            see(difference(&subject, &request))?;
            // Of a channel that no offer names a customer refuses to speak.
            if subject.active.playbook.vocabulary.normalize_request(&request).is_ok() {
                advance_history(&mut draw, &mut subject, request);
            }
        }
    }
    Ok(())
}

fn agree(seed: u64, offers: u64, lives: (u64, u64)) -> Result<(), TestCaseError> {
    let text = playbook_text(&mut SeededRng::seeded(!seed), offers);
    run_history(seed, compiled(&text), lives, |seen| {
        seen.map(|_| ()).map_err(|difference| TestCaseError::fail(format!("{text}\n{difference}")))
    })
}

#[test]
fn the_kernel_matches_the_scan_where_most_offers_tie() {
    let mut offers = Vec::new();
    for n in 0..600 {
        let affinity = ["{tag: a, equals: true, weight: 1}", "{bought: o1, weight: 1}", ""][n % 3];
        let (family, value) = (n / 200, 1 + usize::from(n % 50 == 0));
        offers.push(format!(
            "{{id: o{n}, family: f{family}, value: {{clv: {value}}}, affinity: [{affinity}]}}"
        ));
    }
    let playbook = playbook_of(&format!(
        "family_max: 5\ntags: [{{id: a, type: bool}}]\noffers: [{}]",
        offers.join(", ")
    ));

    for n in 0..12 {
        let mut subject = Subject::named(&format!("c{n}"), Arc::clone(&playbook));
        subject.consent_all();
        subject.tag("a", Value::Bool(n % 2 == 0));
        match n % 3 {
            0 => buy(&mut subject, "o1", TODAY),
            1 => add_history(&mut SeededRng::seeded(n), &mut subject),
            _ => {}
        }
        let decided = difference(&subject, &request("app", Direction::Inbound))
            .unwrap_or_else(|text| panic!("{n}: {text}"));
        assert_eq!(decided.decision.items.len(), 13);
    }
}

#[test]
fn the_kernel_matches_the_scan_on_a_catalogue_with_weights_and_levers() {
    let mut rng = SeededRng::seeded(0);
    let mut offers = vec![
        "{id: liked, value: {clv: 9}, prior: {default: 0.001}, affinity: [{tag: a, center: 0, scale: 1, weight: 9}]}".to_owned(),
        "{id: varying, value: {clv: t.a * 900}}".to_owned(),
    ];
    for n in 0..1_000 {
        let (family, lever, value, prior) =
            (n % 20, [0, 0, 50, -100][n % 7 % 4], 1 + rng.below(60), 1 + rng.below(9));
        offers.push(format!(
            "{{id: o{n}, family: f{family}, lever: {lever}, value: {{clv: {value}}}, prior: {{default: 0.0{prior}}}}}"
        ));
    }
    let playbook = playbook_of(&format!(
        "tags: [{{id: a, type: number}}]
context_weights: [{{when: t.a > 1, family: f1, weight: 400}}, {{when: t.a > 2, family: f2, weight: -100}}, {{when: t.a == 1, family: f4, first: true}}]
experiments: [{{id: x, salt: x, arms: [{{id: one, share: 0.5}}, {{id: two, share: 0.5, levers: [{{family: f3, lever: 900}}]}}]}}]
offers: [{}]",
        offers.join(", ")
    ));

    let mut listed = Vec::new();
    for n in 0..8 {
        let mut subject = Subject::named(&format!("c{n}"), Arc::clone(&playbook));
        subject.consent_all();
        subject.tag("a", Value::Number((n % 4) as f64));
        if n % 3 == 0 {
            add_history(&mut SeededRng::seeded(n), &mut subject);
        }
        let decided = difference(&subject, &request("app", Direction::Inbound));
        listed.extend(decided.unwrap_or_else(|text| panic!("{n}: {text}")).decision.items);
    }
    assert!(
        listed.iter().any(|item| item.lever > 8.0) && listed.iter().any(|item| item.context_weight > 4.0)
    );
    assert!(["liked", "varying"].iter().all(|id| listed.iter().any(|item| *item.offer == **id)));
}

/// More tags than the columns have sides, more predicates than an offer has places there, and a tag with too many distinct limits.
#[test]
fn the_kernel_matches_the_scan_on_range_predicates_in_and_beyond_the_columns() {
    const TAGS: u64 = 70;

    let mut rng = SeededRng::seeded(0);
    let mut offers = Vec::new();
    for n in 0..300 {
        let mut predicates = Vec::from_iter((0..rng.below(7)).map(|_| {
            let (comparison, limit) = *rng.pick(&[&(">", 0), &(">=", 0), &("<", 5), &("<=", 5)]);
            format!("t.t{} {comparison} {}", 1 + rng.below(TAGS - 1), limit + rng.below(3) as i64 - 1)
        }));
        predicates.push(format!("t.t0 < {}.5", n + 2));

        let (layer, rule) = (if n % 10 == 0 { "suitable" } else { "eligible" }, predicates.join(" && "));
        offers.push(format!(
            "{{id: o{n}, value: {{clv: {}}}, rules: {{{layer}: '{rule}'}}}}",
            1 + rng.below(50)
        ));
    }
    let tags = Vec::from_iter((0..TAGS).map(|n| format!("{{id: t{n}, type: number}}"))).join(", ");
    let playbook = playbook_of(&format!("tags: [{tags}]\noffers: [{}]", offers.join(", ")));

    let rules = &playbook.index.rules;
    assert_eq!((rules.columns[0].side_count, rules.columns[0].columns.len()), (SIDES_MAX, 4));
    let first_group = playbook.index.slots.get(playbook.tag("t0").unwrap().number).unwrap().groups.start;
    assert!(rules.groups[first_group as usize].sides.is_none());

    for n in 0..6 {
        let mut subject = Subject::consenting(Arc::clone(&playbook));
        for tag in (0..TAGS).filter(|tag| (tag + n) % 23 != 22) {
            subject.tag(&format!("t{tag}"), Value::Number(rng.below(15) as f64 / 2.0 - 1.0));
        }

        let decided = difference(&subject, &request("app", Direction::Inbound));
        let withheld = decided.unwrap_or_else(|text| panic!("{n}: {text}")).decision.withheld;
        let codes = BTreeSet::from_iter(withheld.iter().map(|withheld| &*withheld.code));
        assert_eq!(codes, ["missing_tag", "not_eligible", "not_suitable"].into());
    }
}

/// The offers differ by less than quantised weights and `f32` sums resolve. Their rows have from one to three blocks, in different orders.
#[test]
fn the_kernel_matches_the_scan_on_near_ties() {
    let tags = Vec::from_iter((0..20).map(|n| format!("{{id: t{n}, type: number}}"))).join(", ");
    // With the large weights, probabilities are at their minimum or maximum.
    for (seed, scale, spread) in
        [(0, 0.1, 1e-12), (1, -0.3, 1e-7), (2, 1.0, 1e-4), (3, -50.0, 1e-5), (4, 50.0, 1e-9)]
    {
        let mut rng = SeededRng::seeded(seed);
        let mut perturb = |number: f64| number * (1.0 + spread * rng.below(100) as f64);
        let mut offers = Vec::new();
        for n in 0..150 {
            let length = [7, 8, 9, 20][n % 4];
            let terms = (0..length).map(|term| {
                let weight = perturb(scale / length as f64);
                format!("{{tag: t{}, weight: {weight}, center: 0, scale: 1}}", (n + term) % 20)
            });
            let terms = Vec::from_iter(terms).join(", ");
            offers.push(format!("{{id: o{n}, value: {{clv: {}}}, affinity: [{terms}]}}", perturb(10.0)));
        }

        let mut subject =
            Subject::consenting(playbook_of(&format!("tags: [{tags}]\noffers: [{}]", offers.join(", "))));
        for n in 0..20 {
            subject.tag(&format!("t{n}"), Value::Number(perturb(1.3)));
        }
        let decided = difference(&subject, &request("app", Direction::Inbound))
            .unwrap_or_else(|text| panic!("seed {seed}: {text}"));
        assert_eq!(decided.decision.items.len(), 13);
    }
}

#[test]
fn the_kernel_matches_the_scan_with_more_features_than_rows_hold() {
    let offers = (0..100).map(|n| format!("{{id: o{n}, value: {{clv: {}}}}}", 10 + n % 3));
    let offers = Vec::from_iter(offers).join(", ");
    let mut playbook =
        compiled(&format!("tags: [{{id: a, type: number}}, {{id: b, type: number}}]\noffers: [{offers}]"));

    // Features are numbered by tag: those of `a` fill the rows' range but for 50, and those of `b` cross its end.
    let mut tags = ["a", "b"].map(|id| playbook.tag(id).expect("declared").number);
    tags.sort_unstable();
    let threshold = |tag, n: usize, weight| Affinity::AtLeast { tag, weight, threshold: n as f64 };
    let mut rng = SeededRng::seeded(0);
    let mut affinities =
        Vec::from_iter((0..100).map(|n| vec![threshold(tags[1], n, rng.below(300) as f64 / 100.0)]));
    affinities[0].extend((0..ROW_FEATURES - 50).map(|n| threshold(tags[0], 1_000 + n, 1e-3)));
    playbook.index = OfferIndex::new(&playbook, &affinities);

    let mut subject = Subject::consenting(Arc::new(playbook));
    subject.tag("a", Value::Number(500.0));
    subject.tag("b", Value::Number(500.0));
    let decided =
        difference(&subject, &request("app", Direction::Inbound)).unwrap_or_else(|text| panic!("{text}"));
    assert!(decided.decision.items.iter().all(|item| item.reasons.len() == 1));
}

/// The random cases reach every stage: otherwise the two tests above would say little.
#[test]
#[ignore = "long"]
fn random_cases_meet_every_reason() {
    let mut met = BTreeSet::new();
    let mut items = 0;
    let mut ghosts = 0;
    let mut lineages = 0;
    let mut pins = 0;
    let mut plans = 0;
    let mut dealt = 0;
    let mut levers = 0;
    let mut totals = 0;
    for seed in 0..180 {
        let text = playbook_text(&mut SeededRng::seeded(!seed), 30);
        run_history(seed, compiled(&text), (3, 4), |seen| {
            let decision = seen.map_err(TestCaseError::fail)?.decision;
            met.extend(decision.withheld.iter().map(|withheld| withheld.code.to_string()));
            items += decision.items.len();
            ghosts += usize::from(decision.counterfactual.is_some());
            lineages += usize::from(decision.lineage.is_some());
            pins += usize::from(decision.pinned.is_some());
            plans += decision.items.iter().filter(|item| item.plan.is_some()).count();
            dealt += usize::from(decision.experiment.is_some());
            levers += decision.items.iter().filter(|item| item.lever.to_bits() == 51.0f64.to_bits()).count();
            let total = |withheld: &&Withheld| withheld.cap.as_ref().is_some_and(|cap| &*cap.id == "total");
            totals += decision.withheld.iter().filter(total).count();
            Ok(())
        })
        .expect("the kernel agrees");
    }
    for code in [
        "channel",
        "purpose",
        "not_yet_valid",
        "no_longer_valid",
        "consent",
        "calendar",
        "not_eligible",
        "not_applicable",
        "not_suitable",
        "missing_tag",
        "refused",
        "suppressed",
        "cap",
        "quiet_hours",
        "holdout",
        "no_value",
        "not_finite",
        "reserve_price",
        "silence",
        "requires",
        "excluded",
        "follows",
        "out_of_reach",
        "not_rolled_out",
        "not_asked_for",
        "no_trigger",
        "expired",
        "oversized",
        "paused",
        "blocked",
        "held",
        "plan_volume",
        "plan_price",
        "plan_not_finite",
        "no_text",
    ] {
        assert!(met.contains(code), "no random case meets {code}: {met:?}");
    }
    assert!(
        items > 1_000 && ghosts > 20 && lineages > 20,
        "{items} items, {ghosts} ghosts, {lineages} lineages"
    );
    assert!(
        pins > 15 && plans > 15 && dealt > 100 && levers > 5 && totals > 5,
        "{pins} pins, {plans} plans, {dealt} in an experiment, {levers} levers, {totals} totals used up"
    );
}

/// An index that was made of slightly other offers is what a broken kernel looks like. Affinities stand nowhere but in the
/// index, and both ways read them there: its own test says that they are those that were written.
#[test]
#[ignore = "long"]
fn check_detects_a_broken_kernel() {
    let check = |from: &str, to: &str| {
        let seen = (0..120u64).any(|seed| {
            let text = playbook_text(&mut SeededRng::seeded(!seed), 30);
            let mut playbook = compiled(&text);
            playbook.index = compiled(&text.replace(from, to)).index;
            run_history(seed, playbook, (3, 4), |seen| seen.map(|_| ()).map_err(TestCaseError::fail)).is_err()
        });
        assert!(seen, "{from} became {to} in the index, and nobody noticed");
    };
    check("t.a0 >= ", "t.a0 > ");
    check("t.e0 == 'x'", "t.e0 == 'y'");
    check("!owns('p1')", "!owns('p2')");
    check("has(t.a1)", "has(t.n1)");
    check("days_since(t.d0) > 5", "days_since(t.d0) > 50");
    check("max_age: 20d", "max_age: 30d");
    check("value: {clv: \"25\"}", "value: {clv: \"-25\"}");
    check("valid: {to: 2026-11-09}", "valid: {from: 2026-01-01, to: 2027-01-01}");
    check("c.family == 'f1'", "c.purpose == 'f1'");
    check("match: \"c.group == 'g1'\"", "match: \"c.group == 'g2'\"");
    check(", price_plan: own", "");
}

/// Texts are checked once per class of equivalent offers. This covers everything that distinguishes two classes.
#[test]
fn kernel_and_scan_agree_on_offers_with_sendable_content() {
    let contents =
        ["{}", "{sms: {text: Hi}}", "{sms: {text: ' '}}", "{app: {text: Hi}}", "{default: {text: Hi}}"];
    let says = contents
        .iter()
        .flat_map(|content| ["", "title: T, "].map(|title| format!("{title}content: {content}")));
    let variants = says
        .clone()
        .skip(1)
        .flat_map(|says| ["de", "fr"].map(|language| format!("{{language: {language}, {says}}}")));
    let offers =
        variants.flat_map(|variant| says.clone().map(move |says| format!("{says}, variants: [{variant}]")));
    let offers: String = offers
        .enumerate()
        .map(|(n, says)| format!("  - {{id: o{n}, value: {{clv: 1}}, {says}}}\n"))
        .collect();
    let playbook = playbook_of(&format!(
        "tags: [{{id: speaks, type: string}}]\nlanguages: {{tag: speaks}}\noffers:\n{offers}"
    ));
    for (language, channel) in [("de", "sms"), ("fr", "app"), ("en", "sms")] {
        let mut subject = Subject::consenting(Arc::clone(&playbook));
        subject.tag("speaks", Value::Text(language.into()));
        let decision_request =
            DecisionRequest { delivery: Delivery::Outbox, ..request(channel, Direction::Outbound) };
        let customer = subject.customer();
        let moment = crate::tiers::moment(&subject.active, subject.now, "d".into());
        let scanned = decide_with(&mut FullScan, &customer, &playbook, &decision_request, &moment).decision;
        assert_eq!(&*scanned.withheld[0].code, "no_text");
        assert_eq!(
            decide_with(&mut Kernel::for_current_thread(), &customer, &playbook, &decision_request, &moment)
                .decision,
            scanned
        );
    }
}

/// Checking an inbound text renders it only if all of it might be omitted.
#[test]
fn an_inbound_offer_is_withheld_only_if_none_of_its_texts_remains() {
    let check = |content: &str, direction, is_shown: bool| {
        let subject = Subject::consenting(playbook_of(&format!(
            "tags: [{{id: name, type: string}}]\noffers: [{{id: o, value: {{clv: 1}}, content: {{app: {content}}}}}]"
        )));
        let decided =
            difference(&subject, &request("app", direction)).unwrap_or_else(|text| panic!("{text}"));
        assert_eq!(decided.decision.items.len(), usize::from(is_shown), "{content}");
    };

    check("{title: 'Hi {{ t.name }}', body: More data}", Direction::Inbound, true);
    check("{title: 'Hi {{ t.name }}', body: More data}", Direction::Outbound, false);
    check("{title: 'Hi {{ t.name }}', body: ' '}", Direction::Inbound, false);
    check(
        "{title: 'Hi {{ t.name }}', body: '{% if has(t.name) %}Hello{% endif %}'}",
        Direction::Inbound,
        false,
    );
}

mod slow {
    use super::*;

    #[test]
    fn the_kernel_matches_the_scan_with_weights_that_come_first() {
        let mut led = 0;
        let mut displaced = 0;
        for seed in 0..12 * crate::fixture::effort() as u64 {
            let text = playbook_text(&mut SeededRng::seeded(!seed), if seed % 12 == 0 { 200 } else { 25 });
            let scope = ["group: g1", "family: f0"][seed as usize % 2];
            if !text.contains(scope) {
                continue;
            }

            let weights = format!(
                "context_weights:\n  - {{when: \"c.place == 'shop' || c.direction == 'inbound'\", {scope}, first: true}}\n  \
             - {{when: t.b0, offer: o3, weight: -100, first: true}}\n"
            );
            let playbook = compiled(&text.replace("context_weights:\n", &weights));
            let is_in_scope = |offer: &&playbook::offer::Offer| {
                scope.ends_with(&*offer.group) || scope.ends_with(&*offer.family)
            };
            let first =
                BTreeSet::from_iter(playbook.offers.iter().filter(is_in_scope).map(|offer| offer.id.clone()));
            run_history(seed, playbook, (4, 8), |seen| {
                let items = seen.map_err(TestCaseError::fail)?.decision.items;
                led += usize::from(
                    items.len() > 1
                        && first.contains(&items[0].offer)
                        && items[0].priority < items[items.len() - 1].priority,
                );
                displaced += items.iter().skip(1).filter(|item| item.script.contains("2026-")).count();
                Ok(())
            })
            .unwrap_or_else(|difference| panic!("seed {seed}: {difference}"));
        }
        assert!(
            led >= 5 && displaced >= 1,
            "{led} lists led against their priority, {displaced} presented offers displaced"
        );
    }

    #[test]
    fn the_kernel_ranks_by_effect_as_the_scan_does() {
        let mut effects = 0;
        let mut silences = 0;
        for seed in 0..12 {
            let mut draw = SeededRng::seeded(seed);
            let mut playbook = compiled(&playbook_text(&mut draw, if seed % 3 == 0 { 300 } else { 20 }));
            playbook.objective = Objective::Incremental { window_ms: 86_400_000 };
            let tag = playbook.tag("n0").expect("declared").number;
            let playbook = Arc::new(playbook);
            let learned =
                crate::incremental::trained(PlaybookState::new(Arc::clone(&playbook), Timestamp::MIN), |n| {
                    let offer = n % 6;
                    let value = (n / 6 % 4) as f64;
                    (offer, vec![(tag, TagValue::Number(value))], 4.0 * value + offer as f64 - 7.0)
                });
            let alone = learned.interactions.expect("a table");
            let beside =
                with_effects(Some(weights(&mut draw, &playbook)), None, alone.supplement.effects.clone());
            let tables = [alone, Arc::new(beside.expect("a table"))];
            for name in 0..6 {
                let mut subject = customer(&mut draw, name, &playbook);
                subject.active = subject.active.clone().with_models(Arc::clone(&tables[name as usize % 2]));
                for _ in 0..4 {
                    let request = random_request(&mut draw);
                    let decision = difference(&subject, &request)
                        .unwrap_or_else(|text| panic!("seed {seed}: {text}"))
                        .decision;
                    effects += decision.items.iter().filter(|item| item.effect.is_some()).count();
                    silences += decision
                        .withheld
                        .iter()
                        .filter(|withheld| &*withheld.code == "negative_effect")
                        .count();
                    if playbook.vocabulary.normalize_request(&request).is_ok() {
                        advance_history(&mut draw, &mut subject, request);
                    }
                }
            }
        }
        assert!(effects >= 10 && silences >= 5, "{effects} effects, {silences} silences");
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 50 * crate::fixture::effort() as u32, max_shrink_iters: 40, ..ProptestConfig::default() })]

        #[test]
        fn the_kernel_matches_the_scan_on_random_playbooks(seed: u64, offers in 1..40u64) {
            agree(seed, offers, (4, 5))?;
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 8, max_shrink_iters: 4, ..ProptestConfig::default() })]

        #[test]
        fn the_kernel_matches_the_scan_with_many_offers(seed: u64, offers in 150..700u64) {
            agree(seed, offers, (4, 4))?;
        }
    }
}
