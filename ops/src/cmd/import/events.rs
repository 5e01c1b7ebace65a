//! `rapport import events`: imports CloudEvents from NDJSON or a table.

use super::import_record::{BusiestCustomer, ImportRecord, ResendPolicy};
use super::preview::preview_rows;
use super::send::{ImportRoute, TransferArgs, send_and_count};
use crate::clock;
use crate::error::Failure;
use crate::output::{OutputFormat, print_status};
use clap::Args;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use std::path::PathBuf;

pub const EVENTS_HELP: &str = "\
Ends with `N in = A accepted + D duplicate + R rejected`. Exit code 0 when every row was read and counted, \
rejected ones included; 1 when the transfer failed or every row was rejected; 2 when the file is ambiguous.

A table has the columns subject (the customer), id, type, source and time; every other one is a field of \
the event's data.

Repeating an import is harmless: a node deduplicates events for 48 hours, and FILE.imported, written beside \
the file, prevents sending the file again after that window.";

/// `rapport import events`.
#[derive(Debug, Args)]
pub struct EventsArgs {
    /// JSON lines (.ndjson) or a table (.csv, .tsv, .txt, .xlsx, .parquet), optionally compressed (.gz)
    pub file: PathBuf,
    /// Send the file even after the deduplication window has passed; its events then count twice
    #[arg(long)]
    pub again: bool,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

/// Sends the file, unless its events were sent before and would count twice.
pub fn run(args: &EventsArgs) -> Result<(), Failure> {
    let mapping = args.transfer.table.read_mapping()?;
    let source = mapping.source.clone().unwrap_or_else(|| "import".to_owned());
    let defaults = vec![("specversion", "1.0".to_owned()), ("source", source)];
    let schema = TableSchema { defaults, ..TableSchema::plain(RowKind::Events) };
    let mut file = args.transfer.open_declared(&args.file, &mapping, schema)?;
    print_status(&file);
    if args.transfer.dry_run {
        return preview_rows(&mut file, OutputFormat::from_json_flag(args.transfer.call.json));
    }
    let resend = if args.again { ResendPolicy::Send } else { ResendPolicy::Refuse };
    // Piped input can't be resent, so it gets no import record.
    let is_regular_file = args.file.is_file();
    let record = is_regular_file
        .then(|| ImportRecord::begin(&args.file, &args.transfer.call.server, clock::now(), resend))
        .transpose()?;
    // Save before the first row, in case the import is interrupted.
    record.iter().for_each(|record| record.save(&args.file));
    let mut busiest = BusiestCustomer::new();
    let route = ImportRoute::EVENTS;
    let (counts, result) = send_and_count(&mut file, route, &args.transfer, |rows| {
        rows.inspect(|row| row.iter().for_each(|row| busiest.count(row)))
    });
    if let Some(record) = record {
        // Unacknowledged rows may have been applied.
        record.finish(&args.file, &busiest, counts.changed + counts.unchanged + counts.unacknowledged());
    }
    result.and_then(|()| args.transfer.check_rejected(&counts))
}
