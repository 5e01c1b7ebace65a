//! `rapport playbook rehearse`: reads a sample of the files, plays it, and prints the report.

use crate::cmd::sample_files::{EventFiles, ProfileFiles, compile_directory};
use crate::error::{Failure, file_failure};
use crate::output::{Show, Table, print, print_json, print_status, progress_bar};
use clap::Args;
use compiler::compile::duration_ms;
use node_rehearsal::report::Rehearsal;
use node_rehearsal::{Period, page, rehearse, tables};
use node_simulator::playback::Sample;
use playbook::base::day::{Day, TimeZone};
use playbook::base::limits::LATE_MAX_MS;
use std::path::{Path, PathBuf};

pub const REHEARSE_HELP: &str = "\
Rows before --from are loaded as history. Later ones arrive at their times, with the daily rounds and timers \
between them. Nobody is persuaded and nobody replies, so this shows what a programme sends and costs, and not \
what it gains. Nothing is sent.

    rapport playbook rehearse playbook --events exports/recharges-*.csv --from 2027-02-01 --out rehearsal.html";

const DEFAULT_DAYS: i32 = 30;
/// Three years, beyond which an event is rejected.
const DAYS_MAX: i32 = 1_096;

#[derive(Debug, Args)]
#[command(mut_arg("events", |events| events.required(true)))]
pub struct RehearseArgs {
    /// Directory of the playbook
    dir: PathBuf,
    #[command(flatten)]
    files: EventFiles,
    #[command(flatten)]
    profiles: ProfileFiles,
    /// The first day, such as 2027-02-01 [default: so that 30 days are played]
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    from: Option<Day>,
    /// The last day [default: that of the last event]
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    until: Option<Day>,
    /// Directory of another playbook, which is played on the same sample
    #[arg(long, value_name = "DIR")]
    against: Option<PathBuf>,
    /// The most customers to play; time and memory grow with it
    #[arg(long, value_name = "COUNT", default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(1..))]
    sample: u32,
    /// How long after its time an event arrives, such as 1d for nightly files [default: at once]
    #[arg(long, value_name = "DURATION", value_parser = parse_delay)]
    delay: Option<i64>,
    /// Also write a page with charts to this HTML file
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print one JSON document instead of tables
    #[arg(long)]
    json: bool,
}

pub fn run(args: &RehearseArgs) -> Result<(), Failure> {
    let playbook = compile_directory(&args.dir)?;
    let against = args.against.as_deref().map(compile_directory).transpose()?;
    args.out.as_deref().map(check_page_path).transpose()?;

    let sample = args.files.read(&playbook, args.sample as usize, &args.profiles)?;
    let period = choose_period(args, &sample, &playbook.tenant.zone)?;
    let playbook = sample.adapt(playbook);
    let against = against.map(|other| sample.adapt(other));

    let run_count = 1 + u64::from(against.is_some());
    let bar = progress_bar(u64::from(period.day_count().unsigned_abs()) * run_count, "days");
    bar.tick();
    let report = rehearse(&sample, &playbook, against.as_ref(), period, &|| bar.inc(1));
    bar.finish_and_clear();
    let report = report.map_err(|_| {
        Failure::Failed(
            "a journey repeats its steps without end; find it with rapport playbook test".to_owned(),
        )
    })?;

    if args.json {
        print_json(&serde_json::json!(report));
        report.warnings.iter().for_each(|warning| print_status(&format_args!("warning: {}", warning.show())));
    } else {
        print_report(&report);
    }
    if let Some(path) = &args.out {
        std::fs::write(path, page::render(&report)).map_err(|error| file_failure("write", path, &error))?;
        print_status(&format_args!("wrote {}", path.display()));
    }
    Ok(())
}

fn parse_day(text: &str) -> Result<Day, &'static str> {
    Day::parse(text).filter(|_| !text.contains(':')).ok_or("write a date such as 2027-02-01")
}

fn parse_delay(text: &str) -> Result<i64, &'static str> {
    let delay_ms =
        if text.trim_end_matches(['s', 'm', 'h', 'd']) == "0" { Some(0) } else { duration_ms(text) };
    delay_ms
        .filter(|delay_ms| *delay_ms <= LATE_MAX_MS)
        .ok_or("write a duration of up to 35d, such as 6h or 1d")
}

/// Fails before the work is done, and keeps a slip of the shell from overwriting a file of events.
fn check_page_path(path: &Path) -> Result<(), Failure> {
    let is_html = path
        .extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case("html") || extension == "htm");
    let has_folder = path.parent().is_some_and(|folder| folder.as_os_str().is_empty() || folder.is_dir());
    if is_html && has_folder {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "--out {}: name a file that ends in .html, in a folder that exists",
        path.display()
    )))
}

fn choose_period(args: &RehearseArgs, sample: &Sample, zone: &TimeZone) -> Result<Period, Failure> {
    let [first_event, last_event] =
        [sample.first_event_at, sample.last_event_at].map(|at| Day::from_timestamp(at, zone));
    let last = args.until.unwrap_or(last_event);
    let first = args.from.unwrap_or_else(|| last.plus(1 - DEFAULT_DAYS).max(first_event));
    let period = Period { first, last, delay_ms: args.delay.unwrap_or(0) };

    if first > last.min(last_event) || last < first_event {
        return Err(Failure::Usage(format!(
            "no event is dated from {first} to {last}: the files cover {first_event} to {last_event}; correct --from or --until"
        )));
    }
    if period.day_count() > DAYS_MAX {
        return Err(Failure::Usage(format!(
            "{first} to {last} is more than three years; correct --from or --until"
        )));
    }
    Ok(period)
}

fn print_report(report: &Rehearsal) {
    print(&format_args!("{}\n\n{}", report.notice, report.describe_sample()));
    report.figure_tables().into_iter().for_each(print_table);

    for (details, title_end) in report.all_details() {
        if !details.unreached.is_empty() {
            print(&format_args!("\nReached nobody{title_end}"));
        }
        for journey in &details.unreached {
            print(&format_args!("  {}: {}", journey.journey.show(), journey.reason.show()));
            journey
                .describe_conditions()
                .for_each(|condition| print(&format_args!("    {}", condition.show())));
        }
        details.budget_table(title_end).into_iter().for_each(print_table);
        if title_end.is_empty() || details.stages != report.details.stages {
            details.stage_table(title_end).into_iter().for_each(print_table);
        }
    }

    for (title, lines) in report.caveats() {
        print(&format_args!("\n{title}"));
        lines.iter().for_each(|line| print(&format_args!("  {}", line.show())));
    }
}

fn print_table(source: tables::Table) {
    let right_aligned = source.header.iter().skip(1).map(|name| format!("{}>", name.show()));
    let mut table =
        Table::with_header([String::new()].into_iter().chain(right_aligned).collect()).indented(2);
    for mut row in source.rows {
        if row.is_part {
            row.cells[0].insert_str(0, "  ");
        }
        table.row(row.cells.iter().map(Show::show));
    }
    print(&format_args!("\n{}\n{table}", source.title.show()));
}
