//! Synthetic customers. Each is derived from its number and the seed, so the benchmark need not store them.

use crate::client::{CallError, Client};
use crate::clock::{Stopwatch, now};
use crate::error::Failure;
use crate::interrupt::Interrupt;
use crate::output::{format_count, progress_bar};
use crate::rng::Rng;
use crate::zipf::Zipf;
use clap::Args;
use node_api::consent::{ConsentBody, ConsentWord};
use node_api::import::ImportAnswer;
use node_api::time::Time;
use node_api::url::customer_path;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fmt::{self, Write};
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

/// Parameters of the synthetic population.
#[derive(Clone, Debug, Args)]
pub struct PopulationArgs {
    /// Number of customers
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
    pub customers: u32,
    /// The same seed generates the same customers
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Tags in the dictionary: the same number as for `bench world`
    #[arg(long, default_value_t = 12_000, value_parser = clap::value_parser!(u32).range(540..=90_000))]
    pub dictionary: u32,
}

/// Number of core tags, which every customer has and eligibility conditions test.
pub const CORE_TAGS: u32 = 60;
/// Connections while filling: enough to keep two cores of a node busy.
const CONNECTIONS: usize = 8;
/// Tags per import request: about a megabyte.
const BATCH_TAGS: u32 = 30_000;
const BATCH_CUSTOMERS_MAX: u32 = 1_000;
/// Attempts for a batch in which some rows fail, as they do when the store is overloaded.
const ATTEMPTS_MAX: u32 = 3;
/// Keeps the customers' RNG streams apart from those that generate requests.
const CUSTOMER_STREAM_OFFSET: u64 = 1 << 40;

/// The id of a tag that every customer has.
pub fn core_tag(number: u32) -> String {
    format!("c{number}")
}

/// The id of a tag that affinity weights refer to.
pub fn weighted_tag(number: u64) -> String {
    format!("t{number}")
}

/// Every fifth weighted tag is a boolean; the others are numbers.
pub fn is_bool_tag(number: u64) -> bool {
    number % 5 == 4
}

pub fn customer_id(number: u64) -> String {
    format!("bench-{number:09}")
}

/// Generates and imports the synthetic customers.
pub struct Population {
    customers: u32,
    tags: u32,
    /// Whether every customer has the whole dictionary.
    is_dense: bool,
    seed: u64,
    zipf: Zipf,
}

/// Counts and durations of the tag and consent imports.
pub struct FillReport {
    customers: u32,
    tagged: u64,
    tag_duration: Duration,
    consented: u32,
    consent_duration: Duration,
}

impl Population {
    /// Creates a population with `tags` tags per customer.
    pub fn new(args: &PopulationArgs, tags: u32) -> Self {
        let Some(zipf) = Zipf::new(args.dictionary.into(), 1.0) else {
            unreachable!("the command line bounds the dictionary from below");
        };
        let is_dense = tags >= CORE_TAGS + args.dictionary;
        // Sampling distinct tags would be very slow if a customer needed most of the dictionary.
        let tags = tags.min(CORE_TAGS + if is_dense { args.dictionary } else { args.dictionary / 2 });
        Population { customers: args.customers, tags, is_dense, seed: args.seed, zipf }
    }

    /// Imports the customers from number `from` on, and records consents for those below `consent_end`. Repeating it changes only
    /// timestamps.
    pub fn fill(
        &self,
        client: &Client,
        from: u32,
        consent_end: u32,
        interrupt: &Interrupt,
    ) -> Result<FillReport, Failure> {
        let consent_end = consent_end.min(self.customers);
        let started_at = now();
        let as_of = started_at.to_string();
        let batch_size = (BATCH_TAGS / self.tags).clamp(1, BATCH_CUSTOMERS_MAX);
        let import_tags = |from: u32, to: u32| {
            let mut lines = String::new();
            for number in from..to {
                let _ = writeln!(lines, "{}", self.tag_line(number.into(), &as_of));
            }
            let mut tagged = 0;
            for _ in 0..ATTEMPTS_MAX {
                let response = client.post_lines::<ImportAnswer>("/v1/imports/tags", lines.as_bytes())?;
                tagged = response.applied + response.unchanged;
                if tagged == u64::from(to - from) {
                    break;
                }
            }
            Ok(tagged)
        };
        let (tagged, tag_duration) =
            for_each_batch(from..self.customers, batch_size, "tags", interrupt, &import_tags)?;
        let record_consents = |from: u32, to: u32| {
            for number in from..to {
                client.put::<IgnoredAny>(
                    &customer_path(&customer_id(number.into()), "/consents"),
                    &consents(Time(started_at)),
                )?;
            }
            Ok(u64::from(to - from))
        };
        let (consented, consent_duration) = for_each_batch(
            from.min(consent_end)..consent_end,
            batch_size,
            "consents",
            interrupt,
            &record_consents,
        )?;
        Ok(FillReport {
            customers: self.customers - from,
            tagged,
            tag_duration,
            consented: consented as u32,
            consent_duration,
        })
    }

    fn tag_line(&self, number: u64, as_of: &str) -> Value {
        let mut rng = Rng::new(self.seed, CUSTOMER_STREAM_OFFSET + number);
        let mut set = serde_json::Map::new();
        for core in 0..self.tags.min(CORE_TAGS) {
            set.insert(core_tag(core), (f64::from(rng.int_between(0, 99)) + 0.5).into());
        }
        let mut weighted_tags = BTreeSet::new();
        while weighted_tags.len() < self.tags.saturating_sub(CORE_TAGS) as usize {
            weighted_tags.insert(if self.is_dense {
                weighted_tags.len() as u64
            } else {
                self.zipf.sample(&mut rng)
            });
        }
        for tag in weighted_tags {
            let value = if is_bool_tag(tag) {
                rng.random_bool(0.5).into()
            } else {
                (f64::from(rng.int_between(0, 99)) + 0.5).into()
            };
            set.insert(weighted_tag(tag), value);
        }
        json!({ "customer": customer_id(number), "source": "bench", "as_of": as_of, "set": set })
    }
}

fn consents(at: Time) -> Vec<ConsentBody> {
    let granted = |purpose: &str| ConsentBody {
        purpose: purpose.into(),
        channel: "any".into(),
        state: ConsentWord::Granted,
        basis: Some("consent".into()),
        source: Some("bench".into()),
        text_version: None,
        at: Some(at),
        expires_at: None,
    };
    vec![granted("marketing"), granted("profiling")]
}

/// Processes the customers in batches, over several connections. Returns the sum of the counts from `work` and the elapsed time.
fn for_each_batch(
    customers: Range<u32>,
    batch_size: u32,
    title: &'static str,
    interrupt: &Interrupt,
    work: &(dyn Fn(u32, u32) -> Result<u64, CallError> + Sync),
) -> Result<(u64, Duration), Failure> {
    let end = customers.end;
    let bar = progress_bar(customers.len() as u64, title);
    let next = AtomicU32::new(customers.start);
    let stopwatch = Stopwatch::start();
    let worker = || -> Result<u64, CallError> {
        let mut done = 0;
        loop {
            let from = next.fetch_add(batch_size, Ordering::Relaxed);
            if from >= end || interrupt.is_raised() {
                return Ok(done);
            }
            let to = from.saturating_add(batch_size).min(end);
            done += work(from, to).inspect_err(|_| next.store(end, Ordering::Relaxed))?;
            bar.inc(u64::from(to - from));
        }
    };
    let counts: Vec<Result<u64, CallError>> = thread::scope(|scope| {
        let handles: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(worker)).collect();
        handles
            .into_iter()
            .map(|handle| handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    bar.finish_and_clear();
    let sum = counts.into_iter().sum::<Result<u64, CallError>>()?;
    interrupt.check()?;
    Ok((sum, stopwatch.elapsed()))
}

impl FillReport {
    /// Fails unless the tags of every customer were imported.
    pub fn check_success(&self) -> Result<(), Failure> {
        match u64::from(self.customers).saturating_sub(self.tagged) {
            0 => Ok(()),
            untagged => Err(Failure::Failed(format!(
                "{} customers have no tags: apply a playbook of `rapport bench world`, or fill again if the node was overloaded",
                format_count(untagged)
            ))),
        }
    }

    pub fn to_json(&self) -> Value {
        json!({
            "customers": self.customers, "tagged": self.tagged, "tagging_s": self.tag_duration.as_secs_f64(),
            "consented": self.consented, "consenting_s": self.consent_duration.as_secs_f64(),
        })
    }
}

impl fmt::Display for FillReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rate = |count: u64, elapsed: Duration| {
            format_count((count as f64 / elapsed.as_secs_f64().max(1e-6)) as u64)
        };
        write!(
            f,
            "tags of {} of {} customers in {:.1} s ({} a second); consents of {} in {:.1} s ({} a second)",
            format_count(self.tagged),
            format_count(self.customers.into()),
            self.tag_duration.as_secs_f64(),
            rate(self.tagged, self.tag_duration),
            format_count(self.consented.into()),
            self.consent_duration.as_secs_f64(),
            rate(self.consented.into(), self.consent_duration),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customer_is_deterministic_and_has_the_requested_tag_count() {
        let args = PopulationArgs { customers: 10, seed: 7, dictionary: 600 };
        for (tags, expected) in [(5, 5), (60, 60), (200, 200), (500, 360), (2_000, 660)] {
            let population = Population::new(&args, tags);
            let line = population.tag_line(3, "2026-03-01T00:00:00Z");
            assert_eq!(line["set"].as_object().map(serde_json::Map::len), Some(expected));
            assert_eq!(line, population.tag_line(3, "2026-03-01T00:00:00Z"));
            assert_ne!(line["set"], population.tag_line(4, "2026-03-01T00:00:00Z")["set"]);
        }
    }
}
