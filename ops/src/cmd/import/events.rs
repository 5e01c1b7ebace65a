//! `rapport import events`: imports CloudEvents from NDJSON or a table.

use super::check::{self, check_with, require_pass};
use super::opened_file::OpenedFile;
use super::preview::preview_rows;
use super::send::{ImportRoute, TransferArgs, send_and_count};
use crate::error::Failure;
use crate::output::{OutputFormat, print_status};
use clap::Args;
use node_api::url::encode;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::row::Row;
use std::path::{Path, PathBuf};

pub const EVENTS_HELP: &str = "\
Ends with `N in = A accepted + D duplicate + R rejected`. Exit code 0 when every row was read and counted, \
rejected ones included; 1 when the transfer failed or every row was rejected; 2 when the file is ambiguous.

A table has the columns subject (the customer), id, type, source and time; every other one is a field of \
the event's data.

Repeating an import is harmless: a node deduplicates events for 48 hours, and after that stops a file that it has \
imported before. With --force, its events count twice.";

/// They take 4 MB.
const COUNTERS: usize = 1 << 20;

/// `rapport import events`.
#[derive(Debug, Args)]
pub struct EventsArgs {
    /// JSON lines (.ndjson) or a table (.csv, .tsv, .txt, .xlsx, .parquet), optionally compressed (.gz); - is standard input
    #[arg(value_parser = super::input_file::input_path(), value_name = "FILE", required = true)]
    pub files: Vec<PathBuf>,
    /// The events enter no journey. Default: for each file, whether most of its rows are over 35 days old
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub history: Option<bool>,
    /// Fill only these tags from the events, and touch nothing else
    #[arg(long, value_name = "TAG,...")]
    pub only: Option<String>,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

/// Sends the files in order, and stops at the first that fails.
pub fn run(args: &EventsArgs) -> Result<(), Failure> {
    args.files.iter().try_for_each(|path| import_file(path, args))
}

/// Sends the file, unless its events were sent before and would count twice.
fn import_file(path: &Path, args: &EventsArgs) -> Result<(), Failure> {
    let mapping = args.transfer.table.read_mapping()?;
    let source = mapping.source.clone().unwrap_or_else(|| "import".to_owned());
    let defaults = vec![("specversion", "1.0".to_owned()), ("source", source)];
    let schema = TableSchema { defaults, ..TableSchema::plain(RowKind::Events) };
    let mut file = args.transfer.open_declared(path, &mapping, schema)?;
    print_status(&file);
    if args.transfer.dry_run {
        return preview_rows(&mut file, OutputFormat::from_json_flag(args.transfer.call.json));
    }

    let route = ImportRoute::EVENTS;
    let only = args.only.as_ref().map_or_else(String::new, |tags| format!("&only={}", encode(tags)));
    let mut history = args.history;
    let mut sample = file.sample(RowKind::Events, &mapping)?;
    if let Some(sample) = &mut sample {
        let mut answer = check_with(sample, route, &args.transfer, &only)?;
        // Counting reads the whole file, and matters only for a repeat.
        if answer.first_imported_at.is_some() && answer.stopped.is_none() && !args.transfer.force {
            sample.events_per_customer_max = events_per_customer_max(&mut file)?;
            answer = check_with(sample, route, &args.transfer, &only)?;
        }
        require_pass(&answer, &file)?;
        if answer.is_history && history.is_none() {
            print_status(
                &"note: most rows are over 35 days old, so the file is history and enters no journey",
            );
            history = Some(true);
        }
    }

    let history = history.map_or_else(String::new, |history| format!("&history={history}"));
    let query = check::query(sample.as_ref(), &args.transfer) + &history + &only;
    let (counts, result) = send_and_count(&mut file, route, &query, &args.transfer, |rows| rows);
    result.and_then(|()| args.transfer.check_rejected(&counts))
}

/// An estimate in constant memory. Hash collisions can only raise it.
fn events_per_customer_max(file: &mut OpenedFile) -> Result<u64, Failure> {
    let mut counts = vec![0_u32; COUNTERS];
    let (rows, bar) = file.rows()?;
    for row in rows.map_while(Result::ok) {
        if let Row::Ready(row) = row {
            counts[row.customer.hash64() as usize % COUNTERS] += 1;
        }
    }
    bar.finish_and_clear();
    Ok(counts.into_iter().max().unwrap_or_default().into())
}
