//! A week of an operator with all recipes and a learned catalogue, on three nodes. Who must get what follows from the customers' numbers.
//!
//! The week is played at two sizes, and a step whose CPU time grows much faster than the customers is a fault.

mod deployment;
mod week;

use rustix::time::{ClockId, clock_gettime};
use week::{STEPS, Week};

/// For ten times the customers.
const GROWTH_MAX: f64 = 15.0;

#[test]
#[ignore = "long"]
fn a_week_at_size_reaches_the_right_customers_at_a_linear_cost() {
    let customers = std::env::var("RAPPORT_SIZE_CUSTOMERS").map_or(100_000, |count| count.parse().unwrap());
    let [small, large] = [customers / 10, customers].map(|count| play(count, customers / 100));

    let mut faults = Vec::<&str>::new();
    for (((name, _), small), large) in STEPS.iter().zip(small).zip(large) {
        println!("| {name} | {small:.1} | {large:.1} | {:.1} |", large / small);
        faults.extend((large / small > GROWTH_MAX).then_some(*name));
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
