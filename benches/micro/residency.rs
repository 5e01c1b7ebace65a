//! The memory used by a resident customer.
//!
//! Size: customers with 600 tags (the typical mix of `tags`), about 61 per shard, as with a million over 16,384 shards.
//! `--customers N` sets their number, 2,000 by default. Reports the encoded state, the overhead that the node accounts for, and
//! the real overhead by resident set size. Baseline in the same run: a `HashMap<String, Vec<u8>>`. Each is filled in its own
//! process, so neither reuses the other's freed memory. Budget: 128 bytes of overhead per customer, enforced from 100,000
//! customers up.

#[path = "tags/mix.rs"]
mod mix;

use actors::serving::shard::passivation::CustomerCache;
use engine::state::Customer;
use engine::state::snapshot::Snapshot;
use playbook::base::customer_id::CustomerId;
use std::collections::HashMap;
use std::process::{Command, ExitCode};

const CUSTOMERS: usize = 2_000;
/// From this many customers on, the program's own memory is negligible.
const BUDGET_CUSTOMERS_MIN: usize = 100_000;
const OVERHEAD_BYTES_MAX: f64 = 128.0;
const CUSTOMERS_PER_SHARD: usize = 61;
/// The number of distinct customer states.
const KINDS: usize = 64;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().collect();
    let flag_value = |flag: &str| {
        arguments.iter().position(|argument| argument == flag).and_then(|ix| arguments.get(ix + 1))
    };
    let customers = flag_value("--customers").map_or(CUSTOMERS, |count| count.parse().expect("a count"));
    match flag_value("--fill").map(String::as_str) {
        Some("shards") => fill_shards(customers),
        Some(_) => fill_map(customers),
        None => return compare(customers),
    }
    ExitCode::SUCCESS
}

/// Measures both containers, each in its own process, and checks the budget.
fn compare(customers: usize) -> ExitCode {
    println!("{customers} customers, bytes each: state, counted beside it, taken beside it by the process");
    let shards = measure_in_subprocess("shards", customers);
    let map = measure_in_subprocess("map", customers);
    println!("beside a plain map: {:.2} of what it takes", (shards.0 + shards.1) / (map.0 + map.1));
    if customers >= BUDGET_CUSTOMERS_MIN && shards.1 > OVERHEAD_BYTES_MAX {
        eprintln!("more than {OVERHEAD_BYTES_MAX} bytes beside the state of a customer");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Returns the state bytes and the overhead bytes per customer.
fn measure_in_subprocess(container: &str, customers: usize) -> (f64, f64) {
    let executable = std::env::current_exe().expect("this program");
    let output =
        Command::new(executable).args(["--fill", container, "--customers", &customers.to_string()]).output();
    let output = output.expect("a second process");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let line = String::from_utf8(output.stdout).expect("text");
    print!("{container:<8}{line}");
    let numbers: Vec<f64> = line.split_whitespace().filter_map(|token| token.parse().ok()).collect();
    (numbers[0], *numbers.last().expect("numbers"))
}

fn fill_shards(customers: usize) {
    let kinds = kinds();
    let shard_count = (customers / CUSTOMERS_PER_SHARD).max(1);
    let before = resident_set_bytes();
    let mut shards: Vec<CustomerCache> = (0..shard_count).map(|_| CustomerCache::default()).collect();
    for n in 0..customers {
        let id = CustomerId::new(&id(n)).expect("an id");
        let bytes = kinds[n % KINDS].as_slice().into();
        let snapshot = Snapshot::check(bytes).expect("the snapshot is valid");
        shards[(id.hash64() % shard_count as u64) as usize].insert(&id, snapshot, 1);
    }
    let rss_growth = resident_set_bytes() - before;
    let accounted: u64 = shards.iter().map(|shard| shard.size().1).sum();
    assert_eq!(shards.iter().map(|shard| shard.size().0).sum::<u64>(), customers as u64);
    print_report(customers, &kinds, Some(accounted), rss_growth);
}

fn fill_map(customers: usize) {
    let kinds = kinds();
    let before = resident_set_bytes();
    let map: HashMap<String, Vec<u8>> = (0..customers).map(|n| (id(n), kinds[n % KINDS].clone())).collect();
    let rss_growth = resident_set_bytes() - before;
    assert_eq!(map.len(), customers);
    print_report(customers, &kinds, None, rss_growth);
}

fn print_report(customers: usize, kinds: &[Vec<u8>], accounted: Option<u64>, rss_growth: u64) {
    let state: usize = (0..customers).map(|n| kinds[n % KINDS].len()).sum();
    let overhead = |bytes: u64| (bytes as f64 - state as f64) / customers as f64;
    let accounted = accounted.map_or_else(|| "-".to_owned(), |bytes| format!("{:.1}", overhead(bytes)));
    println!(
        "{:.1} state {accounted} counted beside {:.1}",
        state as f64 / customers as f64,
        overhead(rss_growth)
    );
}

/// An id with the length of a phone number.
fn id(n: usize) -> String {
    format!("+4917{n:09}")
}

/// Encoded customers of 600 tags. Their tags differ in the second half, as customers' do.
fn kinds() -> Vec<Vec<u8>> {
    let samples = mix::typical();
    let kind = |kind: usize| {
        let mut customer = Customer::new(&CustomerId::new("somebody").expect("an id"));
        let others = mix::vector(&samples[kind..]);
        *customer.tags = mix::vector(&samples[..kind]);
        for entry in others.iter() {
            customer.tags.put(entry.number, entry.value.clone(), entry.as_of, others.source(entry));
        }
        customer.encode()
    };
    (0..KINDS).map(kind).collect()
}

fn resident_set_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("the process's memory, on Linux");
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("a resident set");
    let kib: u64 = line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("kibibytes");
    kib * 1024
}
