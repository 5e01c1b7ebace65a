//! The CPU time and the memory of a rehearsal of 90 days, for the two numbers of customers in `RAPPORT_SIZE_CUSTOMERS`.

use super::{FIRST_DAY, Operator, time};
use crate::harness::command;
use std::fs;
use std::process::Stdio;
use std::thread::sleep;
use std::time::Duration;
use tests::rng::Rng;

const DAYS: i64 = 90;
/// How much faster than the sample the CPU time may grow, as for the simulated week.
const GROWTH_FACTOR_MAX: f64 = 1.5;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Two hours.
const POLLS_MAX: usize = 360_000;

#[test]
#[ignore = "long"]
fn time_is_linear_in_the_sample_and_memory_does_not_follow_the_files() {
    let sizes = std::env::var("RAPPORT_SIZE_CUSTOMERS").unwrap_or_else(|_| "5000,50000".to_owned());
    let sizes = Vec::from_iter(sizes.split(',').map(|size| size.parse::<u64>().unwrap()));
    let [small, large] = sizes[..] else { panic!("name two numbers of customers") };

    let (small_cpu, small_mib) = measure(small, small);
    let (_, sampled_mib) = measure(large, small);
    let (large_cpu, _) = measure(large, large);
    assert!(large_cpu / small_cpu <= GROWTH_FACTOR_MAX * large as f64 / small as f64);
    assert!(sampled_mib <= 1.3 * small_mib);
}

/// Returns the CPU seconds and the peak MiB. Each customer recharges on one day in six.
fn measure(customer_count: u64, sample: u64) -> (f64, f64) {
    let mut operator = Operator::new(0);
    let mut rng = Rng::from_seed(1);
    for (day, number) in (0..DAYS).flat_map(|day| (0..customer_count).map(move |number| (day, number))) {
        if rng.below(6) == 0 {
            operator.recharges.push((
                time(day, rng.below(24) as i64),
                format!("c{number}"),
                50 * rng.within(1, 5),
            ));
        }
    }
    operator.write("live.csv", &operator.table(|_| true));

    let line = format!("playbook rehearse playbook --events live.csv --from {FIRST_DAY} --sample {sample}");
    let mut child = command()
        .current_dir(&operator.dir)
        .args(line.split(' '))
        .stdout(Stdio::null())
        .spawn()
        .expect("rapport runs");
    let read =
        |name: &str| fs::read_to_string(format!("/proc/{}/{name}", child.id())).expect("a process, on Linux");

    // A process that has exited keeps its times until it is waited for, but not its memory.
    let peak_kib = || {
        read("status")
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB")?.parse::<f64>().ok())
    };
    let peaks = std::iter::from_fn(peak_kib).inspect(|_| sleep(POLL_INTERVAL)).take(POLLS_MAX);
    let mib = peaks.last().expect("a peak") / 1024.0;
    let ticks: f64 = read("stat").split(' ').skip(13).take(2).flat_map(str::parse::<f64>).sum();
    assert!(child.wait().expect("it ends").success());

    let cpu_seconds = ticks / 100.0;
    println!(
        "| {sample} | {customer_count} | {} | {cpu_seconds:.1} s | {mib:.0} MiB |",
        operator.recharges.len()
    );
    (cpu_seconds, mib)
}
