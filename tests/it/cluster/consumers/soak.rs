//! The fact log and its consumers under load for an hour.

use super::{lag_ms, setting, with_parallel_feed};
use crate::cluster::traffic::Traffic;
use crate::harness::Node;
use std::time::Duration;

/// Compares the last quarter of the run with the second, by their medians: caches fill in the first.
#[test]
#[ignore = "long"]
fn memory_and_lag_stay_flat_for_an_hour() {
    tests::needs!("cql");
    const SAMPLES: u32 = 120;
    let length = Duration::from_secs(setting("RAPPORT_TEST_SOAK_SECONDS", 3_600));
    let fleet = with_parallel_feed("kind: file, path: facts.ndjson");
    let resident_kb = |node: &Node| {
        let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
        line.trim().trim_end_matches(" kB").parse::<u64>().unwrap()
    };
    let crowd = Traffic::begin(fleet.running());
    let mut samples = Vec::new();
    for _ in 0..SAMPLES {
        crowd.wait_for_responses(1);
        std::thread::sleep(length / SAMPLES);
        samples.push([
            fleet.running().map(resident_kb).sum::<u64>(),
            fleet.running().map(lag_ms).max().unwrap(),
        ]);
    }
    let calls = crowd.end().calls();
    let median = |quarter: usize, figure: usize| {
        let samples = samples.chunks(SAMPLES as usize / 4).nth(quarter).unwrap();
        let mut values: Vec<u64> = samples.iter().map(|sample| sample[figure]).collect();
        values.sort_unstable();
        values[values.len() / 2]
    };
    let [memory_kb, lag_ms] = [0, 1].map(|figure| (median(1, figure), median(3, figure)));
    println!("{calls} calls in {length:?}; memory {memory_kb:?} kB, lag {lag_ms:?} ms");
    assert!(memory_kb.1 <= memory_kb.0 * 11 / 10 + 16_000, "memory grew: {memory_kb:?} kB");
    assert!(lag_ms.1 <= lag_ms.0 * 2 + 2_000, "lag grew: {lag_ms:?} ms");
}
