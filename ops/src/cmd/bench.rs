//! `rapport bench`: a load generator with a synthetic catalogue and synthetic customers.
//!
//! All requests go over HTTP, like those of a real channel. At a constant rate, latency is measured from when a request was due, not from
//! when it was sent, so a one-second stall affects every request due in that second (no coordinated omission). There are no target figures:
//! compare two runs on one machine.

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
use crate::output::{OutputFormat, format_count, print, print_json, print_status};
use crate::zipf::Zipf;
use catalogue::Catalogue;
use clap::Subcommand;
use load::{LoadArgs, LoadRun};
use mix::Mix;
use population::{Population, PopulationArgs};
use report::LoadReport;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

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
        /// Number of tags in the dictionary that offers use. With 540, all customers have the same 600 tags
        #[arg(long, default_value_t = 12_000, value_parser = clap::value_parser!(u32).range(540..=90_000))]
        dictionary: u32,
        /// The same seed writes the same playbook
        #[arg(long, default_value_t = 7)]
        seed: u64,
    },
    /// Create synthetic customers: import their tags, then record their consents
    Fill {
        #[command(flatten)]
        people: PopulationArgs,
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
            write_playbook(dir, &Catalogue { offers: *offers, dictionary: *dictionary, seed: *seed })
        }
        BenchCommand::Fill { people, tags, from, consents, call } => {
            fill(people, *tags, *from, *consents, call)
        }
        BenchCommand::Run(args) => measure(args),
    }
}

fn write_playbook(dir: &Path, catalogue: &Catalogue) -> Result<(), Failure> {
    std::fs::create_dir_all(dir).map_err(|error| file_failure("make", dir, &error))?;
    let entries = std::fs::read_dir(dir).map_err(|error| file_failure("read", dir, &error))?;
    let files: Vec<(String, String)> = catalogue.files().collect();
    let is_generated = |file_name: &str| files.iter().any(|(name, _)| name == file_name);
    let mut existing_names = entries.flatten().map(|file| file.file_name().to_string_lossy().into_owned());
    if let Some(other) = existing_names.find(|file_name| !is_generated(file_name)) {
        let message = format!(
            "{} contains {other}, which belongs to another playbook; name an empty folder",
            dir.display()
        );
        return Err(Failure::Usage(message));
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
    population_args: &PopulationArgs,
    tags: u32,
    from: u32,
    consents: Option<u32>,
    call: &CallArgs,
) -> Result<(), Failure> {
    if from >= population_args.customers {
        return Err(Failure::Usage(format!(
            "--from {from}: there are {} customers",
            population_args.customers
        )));
    }
    let (client, format) = call.client_and_format();
    let interrupt = Interrupt::listen()?;
    let population = Population::new(population_args, tags);
    let report = population.fill(&client, from, consents.unwrap_or(population_args.customers), &interrupt)?;
    match format {
        OutputFormat::Json => print_json(&report.to_json()),
        OutputFormat::Text => print(&report),
    }
    report.check_success()
}

fn measure(args: &LoadArgs) -> Result<(), Failure> {
    let mix =
        Mix::parse(&args.mix).map_err(|error| Failure::Usage(format!("--mix {}: {error}", args.mix)))?;
    let zipf = Zipf::new(args.people.customers.into(), args.zipf)
        .ok_or_else(|| Failure::Usage(format!("--zipf {}: expected a number from 0 to 10", args.zipf)))?;
    // Create the file first, so that an unwritable path fails before the measurement.
    let plot = args.plot.as_ref().map(|path| File::create(path).map(|file| (path, file)));
    let plot =
        plot.transpose().map_err(|error| Failure::Usage(format!("--plot: can't write there: {error}")))?;
    let (client, format) = args.call.client_and_format();
    let interrupt = Interrupt::listen()?;
    let load =
        LoadRun { args, mix: &mix, zipf: &zipf, client: client.without_retries(), interrupt: &interrupt };
    let report: LoadReport = load.run()?;
    match format {
        OutputFormat::Json => print_json(&report.to_json()),
        OutputFormat::Text => print(&report),
    }
    if let Some((path, mut file)) = plot {
        let result = file.write_all(plot::render_svg(&report).as_bytes());
        result.map_err(|error| file_failure("write", path, &error))?;
        print_status(&format_args!("latency by percentile: {}", path.display()));
    }
    interrupt.check()?;
    report.check_success()
}
