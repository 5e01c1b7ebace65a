//! Made-up customers: the same number and seed are the same customer, so nobody has to remember them.

use super::zipf::Zipf;
use crate::client::{CallError, Client};
use crate::clock::{Stopwatch, now};
use crate::error::Failure;
use crate::interrupt::Interrupt;
use crate::output::{bar, format_count};
use crate::rng::Rng;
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

/// Who is asked for.
#[derive(Clone, Debug, Args)]
pub struct PeopleArgs {
    /// Number of customers
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
    pub customers: u32,
    /// The same seed generates the same customers
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Tags in the dictionary: the same number as for `bench world`
    #[arg(long, default_value_t = 12_000, value_parser = clap::value_parser!(u32).range(600..=90_000))]
    pub dictionary: u32,
}

/// Tags that every customer has and conditions ask for.
pub const CORE_TAGS: u32 = 60;
/// Connections while filling: enough to keep two cores of a node busy.
const CONNECTIONS: usize = 8;
/// Tags that travel in one call, about a megabyte, of at most so many customers.
const BLOCK_TAGS: u32 = 30_000;
const BLOCK_CUSTOMERS_MAX: u32 = 1_000;
/// How often a block is sent while rows of it fail, as they do on an overloaded store.
const ATTEMPTS_MAX: u32 = 3;
/// Streams of chance: one for who somebody is; what is sent draws from others.
const WHO: u64 = 1 << 40;

/// The id of a tag that everybody has.
pub fn core_tag(number: u32) -> String {
    format!("c{number}")
}

/// The id of a tag that offers weigh.
pub fn weighed_tag(number: u64) -> String {
    format!("t{number}")
}

/// Every fifth weighed tag is true or false, the others are numbers.
pub fn is_yes_or_no(number: u64) -> bool {
    number % 5 == 4
}

pub fn customer_id(number: u64) -> String {
    format!("bench-{number:09}")
}

/// Everybody.
pub struct Population {
    customers: u32,
    tags: u32,
    seed: u64,
    zipf: Zipf,
}

/// What was made known, and how long it took.
pub struct FillReport {
    customers: u32,
    tagged: u64,
    tagging: Duration,
    consented: u32,
    consenting: Duration,
}

impl Population {
    /// Customers with so many tags each.
    pub fn of(people: &PeopleArgs, tags: u32) -> Self {
        let Some(zipf) = Zipf::new(people.dictionary.into(), 1.0) else {
            unreachable!("the command line bounds the dictionary from below");
        };
        // A dictionary that is small beside the tags of a customer would take for ever to draw distinct ones from.
        let tags = tags.min(CORE_TAGS + people.dictionary / 2);
        Population { customers: people.customers, tags, seed: people.seed, zipf }
    }

    /// Makes all from number `from` on known, and the consents of those below `consenting`. Doing it again changes nothing
    /// but times.
    pub fn fill(
        &self,
        client: &Client,
        from: u32,
        consenting: u32,
        interrupt: &Interrupt,
    ) -> Result<FillReport, Failure> {
        let consenting = consenting.min(self.customers);
        let began = now();
        let as_of = began.to_string();
        let block = (BLOCK_TAGS / self.tags).clamp(1, BLOCK_CUSTOMERS_MAX);
        let tag = |from: u32, to: u32| {
            let mut lines = String::new();
            for number in from..to {
                let _ = writeln!(lines, "{}", self.tag_line(number.into(), &as_of));
            }
            let mut tagged = 0;
            for _ in 0..ATTEMPTS_MAX {
                let answer = client.post_lines::<ImportAnswer>("/v1/imports/tags", lines.as_bytes())?;
                tagged = answer.applied + answer.unchanged;
                if tagged == u64::from(to - from) {
                    break;
                }
            }
            Ok(tagged)
        };
        let (tagged, tagging) = for_each_block(from..self.customers, block, "tags", interrupt, &tag)?;
        let consent = |from: u32, to: u32| {
            for number in from..to {
                client.put::<IgnoredAny>(
                    &customer_path(&customer_id(number.into()), "/consents"),
                    &consents(Time(began)),
                )?;
            }
            Ok(u64::from(to - from))
        };
        let (consented, took) =
            for_each_block(from.min(consenting)..consenting, block, "consents", interrupt, &consent)?;
        Ok(FillReport {
            customers: self.customers - from,
            tagged,
            tagging,
            consented: consented as u32,
            consenting: took,
        })
    }

    fn tag_line(&self, number: u64, as_of: &str) -> Value {
        let mut rng = Rng::new(self.seed, WHO + number);
        let mut set = serde_json::Map::new();
        for core in 0..self.tags.min(CORE_TAGS) {
            set.insert(core_tag(core), (f64::from(rng.whole(0, 99)) + 0.5).into());
        }
        let mut weighed = BTreeSet::new();
        while weighed.len() < self.tags.saturating_sub(CORE_TAGS) as usize {
            weighed.insert(self.zipf.draw(&mut rng));
        }
        for tag in weighed {
            let value = match is_yes_or_no(tag) {
                true => rng.happens(0.5).into(),
                false => (f64::from(rng.whole(0, 99)) + 0.5).into(),
            };
            set.insert(weighed_tag(tag), value);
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

/// Works through customers, a block a call, over several connections.
fn for_each_block(
    who: Range<u32>,
    block: u32,
    title: &'static str,
    interrupt: &Interrupt,
    work: &(dyn Fn(u32, u32) -> Result<u64, CallError> + Sync),
) -> Result<(u64, Duration), Failure> {
    let end = who.end;
    let bar = bar(who.len() as u64, title);
    let next = AtomicU32::new(who.start);
    let stopwatch = Stopwatch::start();
    let lane = || -> Result<u64, CallError> {
        let mut done = 0;
        loop {
            let from = next.fetch_add(block, Ordering::Relaxed);
            if from >= end || interrupt.is_raised() {
                return Ok(done);
            }
            let to = from.saturating_add(block).min(end);
            done += work(from, to).inspect_err(|_| next.store(end, Ordering::Relaxed))?;
            bar.inc(u64::from(to - from));
        }
    };
    let counts: Vec<Result<u64, CallError>> = thread::scope(|scope| {
        let lanes: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(lane)).collect();
        lanes
            .into_iter()
            .map(|lane| lane.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    bar.finish_and_clear();
    let mut sum = 0;
    for count in counts {
        sum += count?;
    }
    interrupt.check()?;
    Ok((sum, stopwatch.elapsed()))
}

impl FillReport {
    /// Whether everybody has tags.
    pub fn check_success(&self) -> Result<(), Failure> {
        match u64::from(self.customers).saturating_sub(self.tagged) {
            0 => Ok(()),
            without => Err(Failure::Failed(format!(
                "{} customers have no tags: apply a playbook of `rapport bench world`, or fill again if the node was overloaded",
                format_count(without)
            ))),
        }
    }

    /// One document.
    pub fn json(&self) -> Value {
        json!({
            "customers": self.customers, "tagged": self.tagged, "tagging_s": self.tagging.as_secs_f64(),
            "consented": self.consented, "consenting_s": self.consenting.as_secs_f64(),
        })
    }
}

impl fmt::Display for FillReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rate =
            |count: u64, took: Duration| format_count((count as f64 / took.as_secs_f64().max(1e-6)) as u64);
        write!(
            f,
            "tags of {} of {} customers in {:.1} s ({} a second); consents of {} in {:.1} s ({} a second)",
            format_count(self.tagged),
            format_count(self.customers.into()),
            self.tagging.as_secs_f64(),
            rate(self.tagged, self.tagging),
            format_count(self.consented.into()),
            self.consenting.as_secs_f64(),
            rate(self.consented.into(), self.consenting),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_customer_has_as_many_tags_as_asked_and_is_always_the_same() {
        let people = PeopleArgs { customers: 10, seed: 7, dictionary: 600 };
        for (tags, expected) in [(5, 5), (60, 60), (200, 200), (2_000, 360)] {
            let population = Population::of(&people, tags);
            let line = population.tag_line(3, "2026-03-01T00:00:00Z");
            assert_eq!(line["set"].as_object().map(serde_json::Map::len), Some(expected));
            assert_eq!(line, population.tag_line(3, "2026-03-01T00:00:00Z"));
            assert_ne!(line["set"], population.tag_line(4, "2026-03-01T00:00:00Z")["set"]);
        }
    }
}
