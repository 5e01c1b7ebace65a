//! Runs the load: a warm-up phase, then a measured phase. Each connection takes the next call from a shared schedule.

use super::caller::Caller;
use super::mix::Mix;
use super::population::PopulationArgs;
use super::report::{CallCounts, LoadReport};
use super::schedule::Schedule;
use super::{chaos, cpu};
use crate::client::Client;
use crate::clock::now;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::interrupt::Interrupt;
use crate::output::progress_bar;
use crate::zipf::Zipf;
use clap::Args;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// `rapport bench run`.
#[derive(Clone, Debug, Args)]
pub struct LoadArgs {
    #[command(flatten)]
    pub people: PopulationArgs,
    /// Request types with their weights: event, bulk, inbound, outbound, response, view
    #[arg(long, default_value = "event=70,inbound=20,response=5,view=5", value_name = "MIX")]
    pub mix: String,
    /// Requests per second on a fixed schedule (open loop) [default: as fast as responses arrive]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub rate: Option<u32>,
    /// Maximum number of concurrent requests
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    pub connections: u16,
    /// How long to measure, in seconds
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    pub seconds: u32,
    /// Warm-up time before measuring, in seconds
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(0..=3_600))]
    pub warm_up: u32,
    /// Skew of customer access: the Zipf exponent; 0 is uniform
    #[arg(long, default_value_t = 0.9, value_name = "S")]
    pub zipf: f64,
    /// Events in one `bulk` call
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    pub bulk: u16,
    /// Measure the CPU time of these local processes (the node's) and their children
    #[arg(long, value_name = "PID", value_delimiter = ',')]
    pub pid: Vec<u32>,
    /// Run this shell command repeatedly while measuring, for example to kill a node or cut a link
    #[arg(long, value_name = "COMMAND", requires = "chaos_every")]
    pub chaos: Option<String>,
    /// Seconds between two runs of that command
    #[arg(long, value_name = "SECONDS", requires = "chaos", value_parser = clap::value_parser!(u32).range(1..))]
    pub chaos_every: Option<u32>,
    /// Plot latency by percentile into this file (SVG)
    #[arg(long, value_name = "FILE")]
    pub plot: Option<PathBuf>,
    #[command(flatten)]
    pub call: CallArgs,
}

const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// A configured benchmark run.
pub struct LoadRun<'a> {
    pub args: &'a LoadArgs,
    pub mix: &'a Mix,
    /// Selects the customer of each call.
    pub zipf: &'a Zipf,
    pub client: Client,
    pub interrupt: &'a Interrupt,
}

impl LoadRun<'_> {
    /// Warms up and measures.
    pub fn run(&self) -> Result<LoadReport, Failure> {
        let run = now().ms().to_string();
        if self.args.warm_up > 0 {
            self.run_phase(&format!("{run}w"), "warm-up", self.args.warm_up, None);
            self.interrupt.check()?;
        }
        let pids = &self.args.pid;
        let cpu_before = if pids.is_empty() { None } else { Some(cpu::total_seconds(pids)?) };
        let measured = self.run_phase(&run, "measuring", self.args.seconds, self.args.chaos.as_deref());
        // If the chaos command killed the node, its CPU time is no longer available.
        let cpu_after = cpu::total_seconds(pids).ok();
        let cpu = cpu_before.zip(cpu_after).map(|(before, after)| after - before);
        Ok(LoadReport { cpu_seconds: cpu, ..measured })
    }

    fn run_phase(&self, run: &str, title: &'static str, seconds: u32, chaos: Option<&str>) -> LoadReport {
        let schedule = Schedule::start(self.args.rate, Duration::from_secs(seconds.into()));
        let finished = AtomicBool::new(false);
        let is_over = || finished.load(Ordering::Relaxed) || self.interrupt.is_raised();
        let (connection_counts, chaos_runs) = thread::scope(|scope| {
            let connections: Vec<_> = (0..self.args.connections)
                .map(|number| {
                    scope.spawn({
                        let schedule = &schedule;
                        move || self.run_connection(run, number.into(), schedule)
                    })
                })
                .collect();
            let chaos_thread = chaos.zip(self.args.chaos_every).map(|(command, interval_secs)| {
                let schedule = &schedule;
                let is_over = &is_over;
                scope.spawn(move || {
                    chaos::run_repeatedly(
                        command,
                        Duration::from_secs(interval_secs.into()),
                        schedule,
                        is_over,
                    )
                })
            });
            self.show_progress(title, &schedule);
            let connection_counts: Vec<CallCounts> = connections
                .into_iter()
                .map(|handle| handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect();
            finished.store(true, Ordering::Relaxed);
            let chaos_runs = chaos_thread
                .map(|handle| handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            (connection_counts, chaos_runs)
        });
        let elapsed = schedule.elapsed();
        let mut total = CallCounts::new();
        for counts in &connection_counts {
            total.add(counts);
        }
        LoadReport {
            due_count: schedule.due_count().filter(|_| !self.interrupt.is_raised()),
            rows: total.into_rows(),
            elapsed,
            cpu_seconds: None,
            chaos_runs: chaos_runs.unwrap_or(0),
            rate: self.args.rate,
            connections: self.args.connections,
        }
    }

    fn run_connection(&self, run: &str, number: u64, schedule: &Schedule) -> CallCounts {
        let args = self.args;
        let mut caller = Caller::new(&self.client, self.zipf, run, number, args.people.seed, args.bulk);
        let mut counts = CallCounts::new();
        while let Some(due) = schedule.next() {
            if self.interrupt.is_raised() {
                break;
            }
            let operation = self.mix.sample(caller.rng());
            let outcome = caller.make_call(operation);
            counts.record(&outcome, schedule.elapsed().saturating_sub(due));
        }
        counts
    }

    /// Blocks until the phase ends, showing a progress bar on a terminal.
    fn show_progress(&self, title: &'static str, schedule: &Schedule) {
        let bar = progress_bar(schedule.duration().as_secs(), title);
        while schedule.elapsed() < schedule.duration() && !self.interrupt.is_raised() {
            thread::sleep(PROGRESS_INTERVAL.min(schedule.duration().saturating_sub(schedule.elapsed())));
            bar.set_position(schedule.elapsed().as_secs());
        }
        bar.finish_and_clear();
    }
}
