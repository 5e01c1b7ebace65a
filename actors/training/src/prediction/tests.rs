use super::*;
use playbook::Dictionary;
use playbook::base::timestamp::DAY_MS;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const PLAYBOOK: &str = "
tags:
  - {id: recency, type: number}
  - {id: usage, type: int}
  - {id: plan, type: enum, values: [small, large]}
  - {id: account, type: int}
  - {id: risk, type: number}
  - {id: spend, type: number}
events: [{type: paid, data: {amount: number}}]
outcomes: [{id: paid, on: paid, amount: data.amount}]
models: [{id: risk, predicts: paid}, {id: spend, predicts: paid, measure: amount}]
offers: [{id: a}]
";

struct Person {
    recency: f64,
    usage: Option<i64>,
    is_large: bool,
    /// Uniform, and independent of the rest.
    luck: f64,
}

fn compile() -> Playbook {
    let files = [("playbook.yaml".to_owned(), PLAYBOOK.to_owned())];
    compiler::compile::compile(&files, &Dictionary::default()).expect("valid").playbook
}

fn uniform(seed: u64, key: [usize; 3]) -> f64 {
    (xxh3_64_with_seed(format!("{key:?}").as_bytes(), seed) >> 11) as f64 / (1_u64 << 53) as f64
}

/// Two periods that follow each other. `label` gets the period's number.
fn training_set(playbook: &Playbook, customers: usize, label: impl Fn(usize, &Person) -> f64) -> TrainingSet {
    let number = |id| playbook.tag_numbers[id];
    let example = |period: usize, n: usize| {
        let draw = |field| uniform(1, [period, n, field]);
        let usage = (draw(1) > 0.2).then(|| (draw(2) * 10.0) as i64);
        let person = Person { recency: draw(0) * 30.0, usage, is_large: draw(3) < 0.4, luck: draw(4) };

        let plan = playbook.tags[&number("plan")].values[usize::from(person.is_large)];
        let mut tags = vec![
            (number("recency"), TagValue::Number(person.recency)),
            (number("plan"), TagValue::Enum(plan)),
            (number("account"), TagValue::Int(n as i64)),
        ];
        tags.extend(usage.map(|usage| (number("usage"), TagValue::Int(usage))));
        tags.sort_unstable_by_key(|(tag, _)| *tag);
        Example { tags, label: label(period, &person) }
    };
    let period = |ix: usize| Period {
        cut_off: Timestamp::from_ms(ix as i64 * 30 * DAY_MS),
        examples: (0..customers).map(|n| example(ix, n)).collect(),
    };
    TrainingSet {
        periods: vec![period(0), period(1)],
        inputs: playbook.predictions[0].inputs.clone(),
        present: Vec::new(),
    }
}

fn risk(person: &Person) -> f64 {
    let sum = person.recency / 6.0 - 3.0 + person.usage.map_or(2.0, |usage| -0.2 * usage as f64);
    1.0 / (1.0 + (-sum - f64::from(person.is_large)).exp())
}

fn leaves(_: usize, person: &Person) -> f64 {
    f64::from(person.luck < risk(person))
}

#[test]
fn a_rate_is_learned_from_numbers_categories_and_missing_values() {
    let playbook = compile();
    let set = training_set(&playbook, 2_000, leaves);
    let training = train(&playbook.predictions[0], &playbook, set.clone());
    assert_eq!(training.identifiers, [playbook.tag_numbers["account"]]);

    let model = training.trees.expect("trees").model;
    let check = model.check.as_ref().expect("a check");
    assert!(check.scores.accuracy > 0.85 && check.scores.calibration_error() < 0.04, "{check:?}");
    assert_eq!(&*check.best_input.0, "recency");
    assert_eq!(Vec::from_iter(model.importance.iter().map(|(tag, _)| &**tag)), ["recency", "usage", "plan"]);

    let scores = scores(&model, &examples(&set.periods[1..]));
    let highest = scores.iter().filter(|score| **score >= model.cuts[DECILES - 2]).count();
    assert!((200..230).contains(&highest), "{highest} of 2,000 are in the highest tenth");
}

#[test]
fn an_amount_keeps_its_unit_despite_an_outlier() {
    let playbook = compile();
    let mean =
        |person: &Person| if person.is_large { 3_000.0 } else { 1_000.0 } * (1.0 - person.recency / 40.0);
    let spends = |_, person: &Person| if person.luck < 0.5 { 0.0 } else { 2.0 * mean(person) };
    let mut set = training_set(&playbook, 2_000, spends);
    set.periods[0].examples[0].label = 1e9;

    let check =
        train(&playbook.predictions[1], &playbook, set).trees.expect("trees").model.check.expect("a check");
    assert!(check.scores.calibration_error() < 0.15 * check.scores.mean(), "{check:?}");
}

#[test]
fn trees_are_refused_for_each_reason() {
    let mut playbook = compile();
    let verdict = |playbook: &Playbook, set: &TrainingSet| {
        train(&playbook.predictions[0], playbook, set.clone()).verdict
    };
    let good = training_set(&playbook, 600, leaves);

    let mut overlapping = good.clone();
    overlapping.periods[1].cut_off = Timestamp::from_ms(29 * DAY_MS);
    assert_eq!(verdict(&playbook, &overlapping), Verdict::TooShort);
    assert_eq!(verdict(&playbook, &training_set(&playbook, 150, leaves)), Verdict::TooFewCustomers);
    assert_eq!(verdict(&playbook, &training_set(&playbook, 600, |_, _| 1.0)), Verdict::TooFewCustomers);
    assert_eq!(verdict(&playbook, &TrainingSet { inputs: Vec::new(), ..good.clone() }), Verdict::NoInputs);

    let reversed =
        |period, person: &Person| if period == 0 { leaves(0, person) } else { 1.0 - leaves(1, person) };
    assert_eq!(verdict(&playbook, &training_set(&playbook, 600, reversed)), Verdict::Chance);
    let by_recency = |_, person: &Person| f64::from(person.recency > 20.0);
    assert_eq!(verdict(&playbook, &training_set(&playbook, 600, by_recency)), Verdict::SingleInput);

    playbook.predictions[0].trained =
        Some(train(&playbook.predictions[0], &playbook, good.clone()).trees.expect("trees").model);
    assert_eq!(verdict(&playbook, &good), Verdict::Active, "the same rows give nothing new");
    let mut changed = training_set(&playbook, 600, |period, person| 1.0 - leaves(period, person));
    changed.periods.iter_mut().for_each(|period| period.cut_off = period.cut_off.plus_ms(60 * DAY_MS));
    assert_eq!(verdict(&playbook, &changed), Verdict::Better);
}

#[test]
fn at_most_two_of_a_hundred_shuffles_of_the_labels_give_a_model() {
    let playbook = compile();
    let set = training_set(&playbook, 400, leaves);
    assert_eq!(train(&playbook.predictions[0], &playbook, set.clone()).verdict, Verdict::Better);

    let is_used = |seed: &u64| {
        let mut shuffled = set.clone();
        for (period, Period { examples, .. }) in shuffled.periods.iter_mut().enumerate() {
            for ix in 1..examples.len() {
                let other = (uniform(*seed, [period, ix, 0]) * (ix + 1) as f64) as usize;
                (examples[ix].label, examples[other].label) = (examples[other].label, examples[ix].label);
            }
        }
        train(&playbook.predictions[*seed as usize % 2], &playbook, shuffled).trees.is_some()
    };
    let used = Vec::from_iter((100..200).filter(is_used));
    assert!(used.len() <= 2, "the seeds {used:?}");
}
