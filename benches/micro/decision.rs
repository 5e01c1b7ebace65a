//! The cost of a full decision over tens of thousands of offers, compared with linear scans.
//!
//! Size: 20,000 offers with 30 affinities and 3 predicates each, customers with 600 tags, one core. Six catalogues: weighted
//! tags are uniform, Zipf-distributed or the same for everybody (dense), and rules are wide (about 25 % of offers pass) or narrow (under 1 %).
//!
//! * "Whole" is a decision turn for a resident customer: decode, decide, explain 13 offers.
//! * "Whole, just read" also validates the snapshot, as after a read from the store.
//! * "Whole, after others" follows another method for each customer, so caches are cold, as on a mostly idle node.
//!
//! Baselines in the same run, without decoding or explaining: a scan that filters by rules and then scores with hash look-ups,
//! and one that scores first. Budget: 20 (uniform, wide), 7 (Zipf, wide) and 4 times (narrow) faster than rules first; 40,000
//! offers take at most twice as long as 20,000; time scales with the matches.
//!
//! `-- vectors` only compares the vector levels, and the sums by rows with the memory's bandwidth: a plain pass over as many bytes as the
//! rows of all offers take.
//!
//! Figures are medians of rounds in which each method decides for every customer. The first half of each pass only warms the
//! caches, as on a busy node. Compare ratios: times on shared machines mean little. `-- rungs` measures only what learned models
//! add to the first tier. Budget: 300 us.

#[path = "decision/catalogue.rs"]
mod catalogue;
#[path = "decision/plain.rs"]
mod plain;
#[path = "decision/tiers.rs"]
mod tiers;

use benches as _;
use catalogue::{Catalogue, RuleWidth, TagDistribution};
use criterion::{BenchmarkId, Criterion};
use engine::decision::ranking::full_scan::FullScan;
use engine::decision::ranking::kernel::{Kernel, SumStrategy, VectorLevel};
use engine::decision::{DecisionEnv, decide, decide_with};
use engine::state::Customer;
use learning::tiers::Scorer;
use playbook::base::decision_request::Direction;
use playbook::{Learning, ModelChoice, STRENGTH_DEFAULT};
use std::hint::black_box;
use std::sync::Arc;
use std::time::{Duration, Instant};

const WORKLOADS: [(&str, TagDistribution, RuleWidth); 6] = [
    ("even tags, wide rules", TagDistribution::Uniform, RuleWidth::Wide),
    ("even tags, narrow rules", TagDistribution::Uniform, RuleWidth::Narrow),
    ("Zipf tags, wide rules", TagDistribution::Zipf, RuleWidth::Wide),
    ("Zipf tags, narrow rules", TagDistribution::Zipf, RuleWidth::Narrow),
    ("dense tags, wide rules", TagDistribution::Dense, RuleWidth::Wide),
    ("dense tags, narrow rules", TagDistribution::Dense, RuleWidth::Narrow),
];

fn main() {
    let quick = std::env::args().any(|argument| argument == "--test");
    let offers = if quick { 400 } else { 20_000 };
    compare_vector_levels(offers, quick);
    if std::env::args().any(|argument| argument == "vectors") {
        return;
    }
    compare_tiers(offers, quick);
    if std::env::args().any(|argument| argument == "rungs") {
        return;
    }
    let mut criterion = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2))
        .configure_from_args();
    for (name, distribution, width) in WORKLOADS {
        run_workload(&mut criterion, name, &Catalogue::new(offers, distribution, width), quick);
    }
    print_scaling_curve(if quick { &[100, 400] } else { &[1_000, 5_000, 20_000, 40_000, 100_000] }, quick);
    criterion.final_summary();
}

/// Decides by rows at each vector level, beside a plain pass over the rows.
fn compare_vector_levels(offers: usize, quick: bool) {
    for (name, distribution, width) in [WORKLOADS[2], WORKLOADS[4]] {
        let catalogue = Catalogue::new(offers, distribution, width);
        let Catalogue { playbook, request, moment, .. } = &catalogue;
        let customers = &catalogue.customers();
        let levels = VectorLevel::supported();
        let deciders = Vec::from_iter(levels.iter().map(|level| {
            move |customer_ix: usize| {
                let mut kernel = Kernel::with_strategy(SumStrategy::Rows, *level);
                black_box(decide_with(&mut kernel, &customers[customer_ix], playbook, request, moment));
            }
        }));
        let words = vec![1u64; playbook.index.values.rows.bytes() / size_of::<u64>()];
        let read_all = |_| {
            black_box(black_box(&words).iter().fold(0, |all, word| all ^ word));
        };

        let mut methods = Vec::from_iter(deciders.iter().map(|decide| decide as &dyn Fn(usize)));
        methods.push(&read_all);
        let medians = interleaved(&methods, customers.len(), customers.len(), if quick { 1 } else { 20 });
        let bytes_per_second = size_of_val(&*words) as f64 / medians[levels.len()].as_secs_f64();
        println!("{name}: a plain pass reads {:.1} GB/s", bytes_per_second / 1e9);
        for (level, median) in levels.iter().zip(&medians) {
            println!("  {:>9.1} us  {level:?}", median.as_secs_f64() * 1e6);
        }
    }
}

/// Compares outbound decisions using all model tiers with those using only the first.
fn compare_tiers(offers: usize, quick: bool) {
    let mut catalogue = Catalogue::new(offers, TagDistribution::Zipf, RuleWidth::Wide);
    catalogue.request.direction = Direction::Outbound;
    let playbook = Arc::get_mut(&mut catalogue.playbook).expect("the playbook is not shared");
    playbook.learning = Learning::Smoothed { strength: STRENGTH_DEFAULT, model: ModelChoice::Central };
    let [weights, trees] = tiers::moments(&catalogue, [Scorer::Touchpoint, Scorer::Trees], quick);
    let Catalogue { playbook, request, moment, .. } = &catalogue;
    let customers = &catalogue.customers();
    let [first, weights, trees] = [moment, &weights, &trees].map(|moment| {
        assert!(
            customers
                .iter()
                .any(|customer| !decide(customer, playbook, request, moment).decision.items.is_empty())
        );
        move |customer_ix: usize| drop(black_box(decide(&customers[customer_ix], playbook, request, moment)))
    });
    let medians = interleaved(
        &[&first, &weights, &trees],
        customers.len(),
        customers.len(),
        if quick { 1 } else { 10 },
    );
    for (method, median) in ["first rung", "touchpoint and central", "trees and central"].iter().zip(&medians)
    {
        println!(
            "{method:<24} {:>9.1} us  {:.2} x",
            median.as_secs_f64() * 1e6,
            median.div_duration_f64(medians[0])
        );
    }
}

/// Decides like a turn for a resident customer, whose snapshot was validated when it was loaded.
fn decide_resident(catalogue: &Catalogue, customer_ix: usize) {
    refresh_and_decide(catalogue, catalogue.snapshots[customer_ix].open(&catalogue.id));
}

/// Decides for a customer just read from the store, whose snapshot is validated first.
fn decide_from_store(catalogue: &Catalogue, customer_ix: usize) {
    let bytes = catalogue.snapshots[customer_ix].bytes();
    refresh_and_decide(catalogue, Customer::decode(&catalogue.id, bytes).expect("readable"));
}

fn refresh_and_decide(catalogue: &Catalogue, mut customer: Customer) {
    customer.refresh(&catalogue.playbook, catalogue.moment.now);
    black_box(decide(&customer, &catalogue.playbook, &catalogue.request, &catalogue.moment));
}

fn decide_with_form(catalogue: &Catalogue, customer: &Customer, form: SumStrategy) {
    let Catalogue { playbook, request, moment, .. } = catalogue;
    black_box(decide_with(
        &mut Kernel::with_strategy(form, VectorLevel::default()),
        customer,
        playbook,
        request,
        moment,
    ));
}

fn run_workload(criterion: &mut Criterion, name: &str, catalogue: &Catalogue, quick: bool) {
    let customers: Vec<Customer> = catalogue.customers();
    let baselines: Vec<plain::ScanInputs<'_>> =
        customers.iter().map(|customer| plain::ScanInputs::new(customer, catalogue)).collect();
    let methods: [(&str, &dyn Fn(usize)); 7] = [
        ("baseline: rules first", &|customer_ix| {
            drop(black_box(plain::rules_first(&baselines[customer_ix])));
        }),
        ("baseline: score all", &|customer_ix| drop(black_box(plain::score_all(&baselines[customer_ix])))),
        ("whole decision", &|customer_ix| decide_resident(catalogue, customer_ix)),
        ("decide alone", &|customer_ix| {
            decide_with_form(catalogue, &customers[customer_ix], SumStrategy::Cheaper);
        }),
        ("decide from rows", &|customer_ix| {
            decide_with_form(catalogue, &customers[customer_ix], SumStrategy::Rows);
        }),
        ("decide from postings", &|customer_ix| {
            decide_with_form(catalogue, &customers[customer_ix], SumStrategy::Postings);
        }),
        ("whole, just read", &|customer_ix| decide_from_store(catalogue, customer_ix)),
    ];
    let mut group = criterion.benchmark_group(name);
    for (method, run) in methods.iter().take(3) {
        let mut customer_ix = 0;
        group.bench_function(BenchmarkId::from_parameter(method), |bencher| {
            bencher.iter(|| {
                customer_ix = (customer_ix + 1) % customers.len();
                run(customer_ix);
            });
        });
    }
    group.finish();
    let moment: &DecisionEnv = &catalogue.moment;
    let passing = customers.iter().map(|customer| {
        let scanned = decide_with(&mut FullScan, customer, &catalogue.playbook, &catalogue.request, moment);
        catalogue.playbook.offers.len()
            - scanned.decision.withheld.iter().map(|withheld| withheld.offers).sum::<usize>()
    });
    let passing = passing.sum::<usize>() as f64 / customers.len() as f64;
    let medians = interleaved(
        &methods.map(|(_, run)| run),
        customers.len(),
        customers.len(),
        if quick { 1 } else { 6 },
    );
    let cold = interleaved(&[methods[1].1, methods[2].1], customers.len(), 1, if quick { 1 } else { 2 })[1];
    println!(
        "{name}: {:.1} % of {} offers pass",
        passing / catalogue.playbook.offers.len() as f64 * 100.0,
        catalogue.playbook.offers.len(),
    );
    for ((method, _), median) in methods.iter().zip(&medians) {
        let micros = median.as_secs_f64() * 1e6;
        let speedup = |base: usize| medians[base].as_secs_f64() / medians[2].as_secs_f64();
        let comparison = match *method {
            "whole decision" => format!("{:.1} x rules first, {:.1} x score all", speedup(0), speedup(1)),
            _ => String::new(),
        };
        println!("  {method:<24} {micros:>9.1} us  {comparison}");
    }
    let speedup = |base: usize| medians[base].as_secs_f64() / cold.as_secs_f64();
    let micros = cold.as_secs_f64() * 1e6;
    println!("  {:<24} {micros:>9.1} us  {:.1} x, {:.1} x", "whole, after others", speedup(0), speedup(1));
}

/// Whole decisions over catalogues of growing size.
fn print_scaling_curve(sizes: &[usize], quick: bool) {
    println!("{:<26} {:>10} {:>12} {:>14} {:>12}", "curve", "offers", "whole us", "rules first us", "ratio");
    for (name, distribution, width) in WORKLOADS {
        for offers in sizes {
            let catalogue = Catalogue::new(*offers, distribution, width);
            let customers = catalogue.customers();
            let baselines: Vec<plain::ScanInputs<'_>> =
                customers.iter().map(|customer| plain::ScanInputs::new(customer, &catalogue)).collect();
            let methods: [&dyn Fn(usize); 2] =
                [&|customer_ix| decide_resident(&catalogue, customer_ix), &|customer_ix| {
                    drop(black_box(plain::rules_first(&baselines[customer_ix])));
                }];
            let medians = interleaved(&methods, customers.len(), customers.len(), if quick { 1 } else { 4 });
            let [whole, first] = [0, 1].map(|method| medians[method].as_secs_f64() * 1e6);
            println!("{name:<26} {offers:>10} {whole:>12.1} {first:>14.1} {:>12.1}", first / whole);
        }
    }
}

/// Returns the median time of each method. The methods are interleaved, so that machine noise affects all alike. Each runs for `block`
/// customers at a time; the first half only warms the caches and is not counted.
fn interleaved(methods: &[&dyn Fn(usize)], customers: usize, block: usize, rounds: usize) -> Vec<Duration> {
    let mut times: Vec<Vec<Duration>> = vec![Vec::new(); methods.len()];
    for round in 0..rounds {
        for first in (0..customers).step_by(block) {
            for (method, run) in methods.iter().enumerate() {
                for customer_ix in first..(first + block).min(customers) {
                    let started_at = now();
                    run((customer_ix + round) % customers);
                    if customer_ix >= first + block / 2 {
                        times[method].push(started_at.elapsed());
                    }
                }
            }
        }
    }
    times
        .into_iter()
        .map(|mut times| {
            times.sort_unstable();
            times[times.len() / 2]
        })
        .collect()
}

#[allow(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
fn now() -> Instant {
    Instant::now()
}
