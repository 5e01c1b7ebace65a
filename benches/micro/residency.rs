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
use engine::customer::Customer;
use engine::customer::snapshot::Snapshot;
use playbook::base::customer_id::CustomerId;
use std::collections::HashMap;
use std::process::{Command, ExitCode};

const CUSTOMERS: usize = 2_000;
/// From so many customers on the process's memory is theirs, and not that of the program.
const JUDGED_FROM: usize = 100_000;
const OVERHEAD_BYTES_MAX: f64 = 128.0;
const CUSTOMERS_PER_SHARD: usize = 61;
/// Customers differ in what they know as these do.
const KINDS: usize = 64;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().collect();
    let after =
        |flag: &str| arguments.iter().position(|one| one == flag).and_then(|ix| arguments.get(ix + 1));
    let customers = after("--customers").map_or(CUSTOMERS, |count| count.parse().expect("a count"));
    match after("--fill").map(String::as_str) {
        Some("shards") => fill_shards(customers),
        Some(_) => fill_map(customers),
        None => return compare(customers),
    }
    ExitCode::SUCCESS
}

/// Fills both, each in a process of its own, and judges.
fn compare(customers: usize) -> ExitCode {
    println!("{customers} customers, bytes each: state, counted beside it, taken beside it by the process");
    let shards = filled("shards", customers);
    let map = filled("map", customers);
    println!("beside a plain map: {:.2} of what it takes", (shards.0 + shards.1) / (map.0 + map.1));
    if customers >= JUDGED_FROM && shards.1 > OVERHEAD_BYTES_MAX {
        eprintln!("more than {OVERHEAD_BYTES_MAX} bytes beside the state of a customer");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// State, and what was taken beside it, bytes a customer.
fn filled(what: &str, customers: usize) -> (f64, f64) {
    let this = std::env::current_exe().expect("this program");
    let output = Command::new(this).args(["--fill", what, "--customers", &customers.to_string()]).output();
    let output = output.expect("a second process");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let line = String::from_utf8(output.stdout).expect("text");
    print!("{what:<8}{line}");
    let numbers: Vec<f64> = line.split_whitespace().filter_map(|word| word.parse().ok()).collect();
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
        let snapshot = Snapshot::check(bytes).expect("whole");
        shards[(id.hash64() % shard_count as u64) as usize].insert(&id, snapshot, 1);
    }
    let taken = resident_set_bytes() - before;
    let counted: u64 = shards.iter().map(|shard| shard.size().1).sum();
    assert_eq!(shards.iter().map(|shard| shard.size().0).sum::<u64>(), customers as u64);
    print_report(customers, &kinds, Some(counted), taken);
}

fn fill_map(customers: usize) {
    let kinds = kinds();
    let before = resident_set_bytes();
    let map: HashMap<String, Vec<u8>> = (0..customers).map(|n| (id(n), kinds[n % KINDS].clone())).collect();
    let taken = resident_set_bytes() - before;
    assert_eq!(map.len(), customers);
    print_report(customers, &kinds, None, taken);
}

fn print_report(customers: usize, kinds: &[Vec<u8>], counted: Option<u64>, taken: u64) {
    let state: usize = (0..customers).map(|n| kinds[n % KINDS].len()).sum();
    let beside = |bytes: u64| (bytes as f64 - state as f64) / customers as f64;
    let counted = counted.map_or_else(|| "-".to_owned(), |bytes| format!("{:.1}", beside(bytes)));
    println!("{:.1} state {counted} counted beside {:.1}", state as f64 / customers as f64, beside(taken));
}

/// As long as a telephone number.
fn id(n: usize) -> String {
    format!("+4917{n:09}")
}

/// Encoded customers of 600 tags. Their tags differ in the second half, as customers' do.
fn kinds() -> Vec<Vec<u8>> {
    let known = mix::typical();
    let kind = |kind: usize| {
        let mut customer = Customer::new(&CustomerId::new("somebody").expect("an id"));
        let others = mix::vector(&known[kind..]);
        *customer.tags = mix::vector(&known[..kind]);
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
