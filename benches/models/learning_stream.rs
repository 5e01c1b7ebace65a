//! How much of the possible gain do the accumulating models reach at 1 % response with 600 tags, and at what CPU cost?
//!
//! `cargo bench -p benches --bench learning_stream -- SCENARIO 1,2,3 [DIR]`, where the scenario is `20-offers`, `200-offers`,
//! `correlated`, `uplift` or `uplift-operator`.
//! Generated decisions go through the production sampling rates, sums and solver, without a store. Share 1
//! is the oracle, and 0 the best choice that is the same for everybody. With `DIR`, the sampled rows of the last seed are written
//! there for `learning_stream.py`, the baseline.

#[path = "learning_stream/operator.rs"]
mod operator;

use benches::cpu_seconds;
use learning::TrainingExample;
use learning::binary_features::active_features_of;
use learning::uplift::TrialExample;
use operator::{Profile, profile_index};
use playbook::base::msgpack;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::HOUR_MS;
use playbook::{Name, TagNumber, TagValue, Timestamp};
use std::fs::File;
use std::io::Write;
use training::interactions::accumulate;
use training::regression::OnlineRegression;
use training::sampling::{HOUR_MAX, POSITIVES_MAX, batch_size, impression_level, level_for, oversampling};
use training::uplift::OnlineUplift;

const TAGS: usize = 600;
/// The design load: 350 million impressions a week.
const IMPRESSIONS_PER_HOUR: u64 = 2_100_000;
/// Customers on whom a model is evaluated. They are numbered after all others.
const TEST_CUSTOMERS: std::ops::Range<u64> = 1 << 32..(1 << 32) + 4_000;
const TREATED_SHARE: f64 = 0.95;

/// Customers as a function of their number, so that only sampled ones need all their tags.
struct Population {
    seed: u64,
    normals: Vec<f64>,
    /// Whether tags come in blocks of 20 that are correlated at 0.8.
    is_correlated: bool,
    /// If there are any, tags and risks come from these.
    profiles: Vec<Profile>,
}

fn main() {
    let arguments: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).collect();
    let scenario = arguments.first().map_or("smoke test", String::as_str);
    let run = |seed: u64| {
        let population = Population::new(seed, scenario == "correlated");
        let dir = arguments.get(2);
        match scenario {
            "20-offers" | "correlated" => propensity(&population, (20, 4), 3_000_000, dir),
            "200-offers" => propensity(&population, (200, 20), 15_000_000, dir),
            "uplift" => uplift(&population, 20_000_000, None),
            "uplift-operator" => uplift(
                &Population { profiles: operator::profiles(&population), ..population },
                20_000_000,
                dir,
            ),
            "smoke test" => propensity(&population, (2, 2), 300, None),
            _ => panic!("unknown scenario {scenario}"),
        }
    };
    let seeds = arguments.get(1).map_or("1", String::as_str).split(',');
    let shares: Vec<[f64; 2]> = seeds.map(|seed| run(seed.parse().expect("a list of seeds"))).collect();
    for (ix, traffic) in ["a tenth", "all"].into_iter().enumerate() {
        let per_seed = || shares.iter().map(|share| share[ix]);
        let mean = per_seed().sum::<f64>() / shares.len() as f64;
        let worst = per_seed().fold(f64::MAX, f64::min);
        println!("{scenario}, {traffic} of the traffic: share {mean:.2}, worst {worst:.2}");
    }
}

/// Ten tags move all offers, eight each family and four each offer. Returns the share after a tenth and after all impressions.
fn propensity(
    population: &Population,
    (offers, families): (u64, u64),
    impressions: u64,
    dir: Option<&String>,
) -> [f64; 2] {
    let effect = |offer: u64| {
        [(0, 10, 0.5), (1 + offer % families, 8, 0.5), (1_000 + offer, 4, 0.3)]
            .map(|(pool, tags, deviation)| population.effect(pool, tags, deviation))
            .concat()
    };
    let effects: Vec<_> = (0..offers).map(effect).collect();
    let truth = |customer: u64, offer: u64| {
        let terms =
            effects[offer as usize].iter().map(|(tag, weight)| weight * population.tag(customer, *tag));
        1.0 / (1.0 + (4.88 - terms.sum::<f64>()).exp())
    };
    let names: Vec<[Name; 2]> = (0..offers)
        .map(|offer| [format!("f{}", offer % families).into(), format!("o{offer}").into()])
        .collect();
    let files = dir.map(|dir| {
        ["train", "test"].map(|name| File::create(format!("{dir}/{name}")).expect("a writable file"))
    });
    let export = |file: usize, customer: u64, rest: &[f64]| {
        let Some(mut file) = files.as_ref().map(|files| &files[file]) else { return };
        let row = (0..TAGS).map(|tag| population.tag(customer, tag)).chain(rest.iter().copied());
        file.write_all(&row.flat_map(|value| (value as f32).to_le_bytes()).collect::<Vec<u8>>())
            .expect("written");
    };
    let values: Vec<Vec<f64>> =
        TEST_CUSTOMERS.map(|customer| (0..offers).map(|offer| truth(customer, offer)).collect()).collect();
    TEST_CUSTOMERS.zip(&values).for_each(|(customer, values)| export(1, customer, values));

    let mut sums = OnlineRegression::default();
    let mut seconds = 0.0;
    [0..impressions / 10, impressions / 10..impressions].map(|part| {
        for first in part.clone().step_by(IMPRESSIONS_PER_HOUR as usize) {
            let respond =
                |customer| (customer, population.uniform(customer, 1) < truth(customer, customer % offers));
            let mut hour: Vec<(u64, bool)> =
                (first..part.end.min(first + IMPRESSIONS_PER_HOUR)).map(respond).collect();
            let accepted = hour.iter().filter(|impression| impression.1).count() as u64;
            let levels = [impression_level(hour.len() as u64, accepted), level_for(accepted, POSITIVES_MAX)];
            hour.retain(|(customer, accepted)| population.level(*customer) >= levels[usize::from(*accepted)]);
            let example = |&(customer, accepted): &(u64, bool)| {
                let [family, offer] = names[(customer % offers) as usize].clone();
                let oversampling = oversampling(levels[0], levels[1]);
                export(
                    0,
                    customer,
                    &[
                        (customer % offers) as f64,
                        (customer % families) as f64,
                        oversampling,
                        accepted.into(),
                    ],
                );
                let tags = population.tags(customer);
                let at = Timestamp::from_ms((first / IMPRESSIONS_PER_HOUR) as i64 * HOUR_MS);
                TrainingExample {
                    customer,
                    offer,
                    family,
                    tags,
                    accepted,
                    oversampling,
                    at,
                    prior_logit: -4.0,
                    ..TrainingExample::default()
                }
            };
            for batch in hour.chunks(batch_size(TAGS)) {
                let examples = batch.iter().map(example).collect::<Vec<_>>();
                let cpu_before = cpu_seconds();
                accumulate(&mut sums, &examples);
                seconds += cpu_seconds() - cpu_before;
            }
        }
        let model = sums.model();
        let scores: Vec<_> =
            names.iter().map(|[family, offer]| model.sum([None, Some(family), Some(offer)])).collect();
        let share = share(&values, |customer| {
            let active = active_features_of(&model.features, "", &population.tags(customer));
            let scores = scores.iter().map(|linear| linear.value(&active)).enumerate();
            scores.max_by(|a, b| a.1.total_cmp(&b.1)).expect("an offer").0
        });
        let micros = seconds * 1e6 / part.end as f64;
        let megabytes = msgpack::to_vec(&sums).len() as f64 / 1e6;
        let rows = sums.rows;
        let tags = model.importance.len();
        print!("  {} impressions, {micros:.1} µs each: ", part.end);
        println!("share {share:.3}; {rows} rows, {tags} tags, {megabytes:.1} MB");
        share
    })
}

/// 1 % buy and 1.5 % leave. A message adds purchases for the 30 % highest in one tag, and churn for the 15 % highest in another.
/// The trials come from ten campaigns of an hour, spread over a week.
fn uplift(population: &Population, trials: u64, dir: Option<&String>) -> [f64; 2] {
    let added = |customer: u64| {
        [(17, 0.524, 0.008), (402, 1.036, 0.003)]
            .map(|(tag, from, rate)| rate * f64::from(population.tag(customer, tag) > from))
    };
    let worth_of = |[buys, leaves]: [f64; 2]| 100.0 * buys - 300.0 * leaves;
    let values: Vec<Vec<f64>> = TEST_CUSTOMERS.map(|customer| vec![0.0, worth_of(added(customer))]).collect();
    let pools = ["all", "family", "offer"].map(Name::from);
    let mut sums = OnlineUplift::default();
    let mut model = None;
    let mut seconds = 0.0;
    // By profile: the sum of the sampled trials' inverse-probability estimates of the effect.
    let mut by_profile = vec![0.0; population.profiles.len()];
    let shares = [0..1, 1..10].map(|campaigns| {
        for campaign in campaigns.clone() {
            let play = |customer: u64| {
                let is_treated = population.uniform(customer, 1) < TREATED_SHARE;
                let [buys, leaves] = if is_treated { added(customer) } else { [0.0; 2] };
                let happens = |(draw, rate)| f64::from(population.uniform(customer, draw) < rate);
                let risks = population.profile(customer).map_or([1.0; 2], |profile| profile.risks);
                (
                    customer,
                    is_treated,
                    worth_of([(2, 0.01 * risks[0] + buys), (3, 0.015 * risks[1] + leaves)].map(happens)),
                )
            };
            let mut hour: Vec<_> = (campaign * trials / 10..(campaign + 1) * trials / 10).map(play).collect();
            let arms = [false, true]
                .map(|arm| level_for(hour.iter().filter(|trial| trial.1 == arm).count() as u64, HOUR_MAX));
            let outcomes =
                level_for(hour.iter().filter(|trial| trial.2 != 0.0).count() as u64, POSITIVES_MAX);
            let level = |is_treated: bool, worth: f64| {
                arms[usize::from(is_treated)].min(if worth == 0.0 { u32::MAX } else { outcomes })
            };
            hour.retain(|(customer, is_treated, worth)| {
                population.level(*customer) >= level(*is_treated, *worth)
            });
            for &(customer, is_treated, worth) in &hour {
                if let Some(sum) = by_profile.get_mut(profile_index(customer)) {
                    *sum += f64::from(1_u32 << level(is_treated, worth)) * worth
                        / (f64::from(is_treated) + TREATED_SHARE - 1.0);
                }
            }
            let at = Timestamp::from_ms(campaign as i64 * 17 * HOUR_MS);
            let trial = |&(customer, is_treated, worth): &(u64, bool, f64)| TrialExample {
                customer,
                at,
                channel: "sms".into(),
                pools: pools.clone(),
                tags: population.tags(customer),
                expected: 1.0,
                probability: TREATED_SHARE,
                is_treated,
                cost: 0.0,
                worth,
                has_outcome: worth != 0.0,
                weight: f64::from(1_u32 << level(is_treated, worth)),
            };
            for batch in hour.chunks(batch_size(TAGS)) {
                let batch = batch.iter().map(trial).collect();
                let cpu_before = cpu_seconds();
                sums.add(batch);
                seconds += cpu_seconds() - cpu_before;
            }
            model = Some(sums.model(model.as_ref(), at));
        }
        let model = model.as_ref().expect("a model");
        let if_leading = share(&values, |customer| {
            let tags = population.tags(customer);
            let matching =
                model.rules.matching("sms", &|tag| Some(&tags.iter().find(|pair| pair.0 == tag)?.1));
            usize::from(model.rules.effect(matching, pools.each_ref(), 1.0) > 0.0)
        });
        let count = campaigns.end * trials / 10;
        let leads = model.passes_check;
        println!(
            "  {count} trials, {:.1} µs each: share {if_leading:.3}, leads: {leads}, gain {:.3?}",
            seconds * 1e6 / count as f64,
            model.gain.interval()
        );
        if leads { if_leading } else { share(&values, |_| 1) }
    });
    if let Some(dir) = dir {
        TEST_CUSTOMERS
            .zip(&values)
            .for_each(|(customer, values)| by_profile[profile_index(customer)] = values[1]);
        export_profiles(&population.profiles, &by_profile, dir);
    }
    shares
}

/// Writes each profile's inputs and effect for the baseline.
fn export_profiles(profiles: &[Profile], effects: &[f64], dir: &str) {
    let values = profiles
        .iter()
        .zip(effects)
        .flat_map(|(profile, effect)| (0..TAGS).map(|tag| profile.baseline_input(tag)).chain([*effect]));
    let bytes: Vec<u8> = values.flat_map(|value| (value as f32).to_le_bytes()).collect();
    std::fs::write(format!("{dir}/profiles"), bytes).expect("a writable file");
}

/// The share of the oracle's gain over the best constant choice that `choose` achieves. `values` is indexed by test customer and choice.
fn share(values: &[Vec<f64>], choose: impl Fn(u64) -> usize) -> f64 {
    let constant = (0..values[0].len())
        .map(|choice| values.iter().map(|by_choice| by_choice[choice]).sum())
        .fold(f64::MIN, f64::max);
    let oracle: f64 = values.iter().map(|by_choice| by_choice.iter().copied().fold(f64::MIN, f64::max)).sum();
    let reached: f64 =
        TEST_CUSTOMERS.zip(values).map(|(customer, by_choice)| by_choice[choose(customer)]).sum();
    (reached - constant) / (oracle - constant)
}

impl Population {
    fn new(seed: u64, is_correlated: bool) -> Population {
        let empty = Population { seed, normals: Vec::new(), is_correlated, profiles: Vec::new() };
        // Box and Muller's transform.
        let normal = |n| {
            (-2.0 * empty.uniform(n, 8).ln()).sqrt() * (std::f64::consts::TAU * empty.uniform(n, 9)).cos()
        };
        Population { normals: (0..1 << 15).map(normal).collect(), ..empty }
    }

    fn hash(&self, customer: u64, draw: usize) -> u64 {
        SplitMix64::spread(self.seed << 48 | customer << 11 | draw as u64)
    }

    fn uniform(&self, customer: u64, draw: usize) -> f64 {
        ((self.hash(customer, draw) >> 11) as f64 + 0.5) / (1_u64 << 53) as f64
    }

    fn level(&self, customer: u64) -> u32 {
        self.hash(customer, 0).leading_zeros()
    }

    fn normal(&self, customer: u64, draw: usize) -> f64 {
        self.normals[(self.hash(customer, draw) >> 49) as usize]
    }

    fn profile(&self, customer: u64) -> Option<&Profile> {
        self.profiles.get(profile_index(customer))
    }

    fn tag(&self, customer: u64, tag: usize) -> f64 {
        if let Some(profile) = self.profile(customer) {
            return profile.scores[tag].into();
        }
        let independent = self.normal(customer, 1_000 + tag);
        if self.is_correlated {
            (independent + 2.0 * self.normal(customer, 100 + tag / 20)) / 5_f64.sqrt()
        } else {
            independent
        }
    }

    fn tags(&self, customer: u64) -> Vec<(TagNumber, TagValue)> {
        if let Some(profile) = self.profile(customer) {
            return profile.tags();
        }
        (0..TAGS).map(|tag| (TagNumber(tag as u32), TagValue::Number(self.tag(customer, tag)))).collect()
    }

    /// Random tags with normal weights, scaled to a standard deviation of the log-odds.
    fn effect(&self, pool: u64, tags: usize, deviation: f64) -> Vec<(usize, f64)> {
        let norm = (0..tags).map(|ix| self.normal(pool, 20 + ix).powi(2)).sum::<f64>().sqrt();
        let term =
            |ix| (self.hash(pool, 40 + ix) as usize % TAGS, deviation * self.normal(pool, 20 + ix) / norm);
        (0..tags).map(term).collect()
    }
}
