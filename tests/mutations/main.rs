//! Readers of bytes from outside get what nobody meant to send: samples, mutated by seed. None panics, and none holds more
//! memory than it declares.
//!
//! A failure prints the command that repeats it. libFuzzer drives the same readers for as long as one likes: see
//! `tests/fuzz/README.md`.

#[path = "../fuzz/targets.rs"]
mod targets;
mod mutate;

use mutate::{MutationRng, mutated};
use peak_alloc::PeakAlloc;
use std::panic::{AssertUnwindSafe, catch_unwind};
use targets::{TARGETS, Target};

/// Counts what is held, so that a reader that takes more than its input can need is seen.
#[global_allocator]
static HELD: PeakAlloc = PeakAlloc;

/// Seeds of a run for every reader, and for the two slow ones.
const SEEDS: u64 = 5_000;
const SEEDS_OF_PLAYBOOKS: u64 = 300;

/// Reads, and says what is wrong with how it was read.
fn attempt(target: &Target, input: &[u8]) -> Result<(), String> {
    let before = HELD.current_usage();
    HELD.reset_peak_usage();
    let read = catch_unwind(AssertUnwindSafe(|| (target.read)(input)));
    let held = HELD.peak_usage().saturating_sub(before);
    let (some, times) = target.bytes_max;
    if read.is_err() {
        return Err("it panicked".to_owned());
    }
    if held > some + times * input.len() {
        return Err(format!("it held {held} bytes for {} of input", input.len()));
    }
    Ok(())
}

fn check(target: &Target, seeds: impl Iterator<Item = u64>) {
    let samples = (target.samples)();
    for sample in &samples {
        attempt(target, sample).unwrap_or_else(|fault| panic!("{}: a sample: {fault}", target.name));
    }
    for seed in seeds {
        let input = mutated(&samples, &mut MutationRng::new(seed));
        attempt(target, &input).unwrap_or_else(|fault| {
            panic!(
                "{}: seed {seed}: {fault}\nagain: RAPPORT_MUTATION_SEED={seed} cargo test -p tests --test mutations {}",
                target.name, target.name
            )
        });
    }
}

fn check_named(name: &str) {
    let target = TARGETS.iter().find(|target| target.name == name).expect("a reader");
    let count = if matches!(name, "playbook" | "canonical") { SEEDS_OF_PLAYBOOKS } else { SEEDS };
    match std::env::var("RAPPORT_MUTATION_SEED") {
        Ok(seed) => check(target, std::iter::once(seed.parse().expect("a seed"))),
        Err(_) => check(target, 0..count * times()),
    }
}

/// `RAPPORT_MUTATION_TIMES=N`: so many times the usual seeds.
fn times() -> u64 {
    std::env::var("RAPPORT_MUTATION_TIMES").map_or(1, |times| times.parse().expect("a whole number"))
}

macro_rules! readers {
    ($($name:ident),+) => {
        $(#[test]
        fn $name() {
            tests::isolate!();
            check_named(stringify!($name));
        })+

        #[test]
        fn every_reader_is_tried_here_and_has_its_fuzz_target() {
            let names: Vec<&str> = TARGETS.iter().map(|target| target.name).collect();
            assert_eq!(names, [$(stringify!($name)),+]);
            for name in names {
                let file = format!("{}/fuzz/fuzz_targets/{name}.rs", env!("CARGO_MANIFEST_DIR"));
                assert!(std::path::Path::new(&file).exists(), "{file}");
            }
        }
    };
}

readers!(snapshot, tags, change, rule, playbook, canonical, events);

#[test]
fn check_detects_a_reader_that_panics_or_exceeds_its_budget() {
    tests::isolate!();
    let reader =
        |read: fn(&[u8])| Target { name: "broken", read, samples: Vec::new, bytes_max: (1 << 20, 10) };
    let seen = |read: fn(&[u8])| attempt(&reader(read), b"input");
    assert_eq!(seen(|_| {}), Ok(()));
    assert_eq!(seen(|input| assert!(input.is_empty(), "on purpose")), Err("it panicked".to_owned()));
    let greedy = seen(|input| drop(vec![input[0]; 64 << 20]));
    assert!(greedy.is_err_and(|fault| fault.starts_with("it held")));
}
