//! A week of an operator with all recipes, a learned catalogue and a life cycle, on three nodes. Who must get what follows from the customers' numbers.
//!
//! The week is played at each size in `RAPPORT_SIZE_CUSTOMERS`. A step whose CPU time grows much faster than the customers is a fault.

mod deployment;
mod week;
mod recharges;

use rustix::time::{ClockId, clock_gettime};
use week::{STEPS, Week};

/// How much faster than the customers a step's CPU time may grow.
const GROWTH_FACTOR_MAX: f64 = 1.5;

#[test]
#[ignore = "long"]
fn a_week_at_size_reaches_the_right_customers_at_a_linear_cost() {
    let sizes = std::env::var("RAPPORT_SIZE_CUSTOMERS").unwrap_or_else(|_| "10000,100000".to_owned());
    let sizes =
        Vec::from_iter(sizes.split(',').map(|size| size.parse::<usize>().expect("numbers of customers")));
    let erasures = sizes.iter().max().unwrap() / 100;
    let costs = Vec::from_iter(sizes.iter().map(|&customers| play(customers, erasures)));

    let mut faults = Vec::<&str>::new();
    for (sizes, costs) in sizes.windows(2).zip(costs.windows(2)) {
        let growth_max = GROWTH_FACTOR_MAX * sizes[1] as f64 / sizes[0] as f64;

        for (((name, _), small), large) in STEPS.iter().zip(&costs[0]).zip(&costs[1]) {
            println!("| {name} | {small:.1} | {large:.1} | {:.1} |", large / small);
            faults.extend((large / small > growth_max).then_some(*name));
        }
    }
    assert!(faults.is_empty(), "these steps grow too fast: {faults:?}");
}

/// Returns the CPU seconds of each step, for the nodes, their store and this test together.
fn play(customers: usize, erasures: usize) -> Vec<f64> {
    let mut week = Week::start(customers, erasures);
    let mut costs = Vec::new();
    for (name, step) in STEPS {
        let before = cpu_seconds();
        step(&mut week);
        week.check_messages(name);

        let cost = cpu_seconds() - before;
        println!("{customers} customers, {name}: {cost:.1} CPU seconds");
        costs.push(cost);
    }

    week.stop();
    costs
}

fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
