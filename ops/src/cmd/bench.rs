//! `rapport bench`: made-up catalogue, made-up customers, and calls sent as channels would send them.
//!
//! Everything goes over HTTP like any channel's calls. At a constant rate a call's time runs from when it was due, not from
//! when it could be sent: a node that stands still for a second is seen by every call due in it (no coordinated
//! omission). Leaves out what a good figure is: compare two runs on one machine.

mod zipf;
mod catalogue;
mod population;
mod mix;
mod schedule;
mod caller;
mod load;
mod cpu;
mod chaos;
mod report;
mod plot;

use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::interrupt::Interrupt;
use crate::output::{Shape, format_count, print, print_json, say};
use catalogue::Catalogue;
use clap::Subcommand;
use load::{LoadArgs, LoadRun};
use mix::Mix;
use population::{PeopleArgs, Population};
use report::LoadReport;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use zipf::Zipf;

const BENCH_HELP: &str = "A benchmark in three steps, against a node of your own:
    rapport bench world DIR && rapport playbook apply DIR      a synthetic catalogue
    rapport bench fill --customers 100000                      synthetic customers
    rapport bench run --customers 100000 --connections 16      maximum throughput, or --rate 2000 for a constant rate";

/// `rapport bench`.
#[derive(Debug, Subcommand)]
#[command(after_help = BENCH_HELP)]
pub enum BenchCommand {
    /// Generate a synthetic playbook: many offers, each with three conditions and thirty weights
    World {
        /// Directory to write to
        dir: PathBuf,
        /// Number of offers
        #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u32).range(1..=200_000))]
        offers: u32,
        /// Number of tags in the dictionary that offers use
        #[arg(long, default_value_t = 12_000, value_parser = clap::value_parser!(u32).range(600..=90_000))]
        dictionary: u32,
        /// The same seed writes the same playbook
        #[arg(long, default_value_t = 7)]
        seed: u64,
    },
    /// Create synthetic customers: import their tags, then record their consents
    Fill {
        #[command(flatten)]
        people: PeopleArgs,
        /// Tags per customer
        #[arg(long, default_value_t = 600, value_parser = clap::value_parser!(u32).range(1..=2_000))]
        tags: u32,
        /// Skip the first N customers, which already exist
        #[arg(long, default_value_t = 0, value_name = "N")]
        from: u32,
        /// Record consents for the first N customers only [default: all]
        #[arg(long, value_name = "N")]
        consents: Option<u32>,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Send a mix of requests and measure throughput and latency
    Run(LoadArgs),
}

pub fn run(command: &BenchCommand) -> Result<(), Failure> {
    match command {
        BenchCommand::World { dir, offers, dictionary, seed } => {
            write_world(dir, &Catalogue { offers: *offers, dictionary: *dictionary, seed: *seed })
        }
        BenchCommand::Fill { people, tags, from, consents, call } => {
            fill(people, *tags, *from, *consents, call)
        }
        BenchCommand::Run(args) => measure(args),
    }
}

fn write_world(dir: &Path, catalogue: &Catalogue) -> Result<(), Failure> {
    std::fs::create_dir_all(dir).map_err(|error| file_failure("make", dir, &error))?;
    let there = std::fs::read_dir(dir).map_err(|error| file_failure("read", dir, &error))?;
    let files: Vec<(String, String)> = catalogue.files().collect();
    let is_ours = |there: &str| files.iter().any(|(name, _)| name == there);
    let mut there = there.flatten().map(|file| file.file_name().to_string_lossy().into_owned());
    if let Some(other) = there.find(|there| !is_ours(there)) {
        let what = format!(
            "{} contains {other}, which belongs to another playbook; name an empty folder",
            dir.display()
        );
        return Err(Failure::Usage(what));
    }
    for (name, text) in files {
        let path = dir.join(name);
        std::fs::write(&path, text).map_err(|error| file_failure("write", &path, &error))?;
    }
    print(&format_args!(
        "{} offers written to {}; next: rapport playbook apply {}",
        format_count(catalogue.offers.into()),
        dir.display(),
        dir.display()
    ));
    Ok(())
}

fn fill(
    people: &PeopleArgs,
    tags: u32,
    from: u32,
    consents: Option<u32>,
    call: &CallArgs,
) -> Result<(), Failure> {
    if from >= people.customers {
        return Err(Failure::Usage(format!("--from {from}: there are {} customers", people.customers)));
    }
    let (client, shape) = call.open();
    let interrupt = Interrupt::listen()?;
    let population = Population::of(people, tags);
    let filled = population.fill(&client, from, consents.unwrap_or(people.customers), &interrupt)?;
    match shape {
        Shape::Json => print_json(&filled.json()),
        Shape::Text => print(&filled),
    }
    filled.check_success()
}

fn measure(args: &LoadArgs) -> Result<(), Failure> {
    let mix = Mix::parse(&args.mix).map_err(|what| Failure::Usage(format!("--mix {}: {what}", args.mix)))?;
    let zipf = Zipf::new(args.people.customers.into(), args.zipf)
        .ok_or_else(|| Failure::Usage(format!("--zipf {}: expected a number from 0 to 10", args.zipf)))?;
    // Made before the run: a place where nothing can be written is known before anything was measured.
    let plot = args.plot.as_ref().map(|path| File::create(path).map(|file| (path, file)));
    let plot =
        plot.transpose().map_err(|error| Failure::Usage(format!("--plot: can't write there: {error}")))?;
    let (client, shape) = args.call.open();
    let interrupt = Interrupt::listen()?;
    let load =
        LoadRun { args, mix: &mix, zipf: &zipf, client: client.without_retries(), interrupt: &interrupt };
    let report: LoadReport = load.run()?;
    match shape {
        Shape::Json => print_json(&report.json()),
        Shape::Text => print(&report),
    }
    if let Some((path, mut file)) = plot {
        let drawn = file.write_all(plot::of(&report).as_bytes());
        drawn.map_err(|error| file_failure("write", path, &error))?;
        say(&format_args!("latency by percentile: {}", path.display()));
    }
    interrupt.check()?;
    report.check_success()
}
