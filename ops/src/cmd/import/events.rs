//! `rapport import events`: CloudEvents, one a line, or a table of them.

use super::declared;
use super::import_record::{Again, BusiestCustomer, ImportRecord};
use super::json_row::read_event;
use super::opened::OpenedFile;
use super::preview::show_first;
use super::send::{ImportRoute, TransferArgs, send_and_count};
use crate::clock;
use crate::error::Failure;
use crate::output::{Shape, say};
use clap::Args;
use node_tables::column_plan::TableSubject;
use node_tables::fields::RowKind;
use std::path::PathBuf;

pub const EVENTS_HELP: &str = "\
Ends with `N in = A accepted + D duplicate + R rejected`. Exit code 0 when every row was read and counted, \
rejected ones included; 1 when the transfer failed; 2 when the file is ambiguous.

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
    let mapping = args.transfer.read_mapping()?;
    let source = mapping.source.clone().unwrap_or_else(|| "import".to_owned());
    let subject = || {
        let free_fields = declared::event_data(&args.transfer.call.open().0)?;
        let defaults = vec![("specversion", "1.0".to_owned()), ("source", source)];
        Ok(TableSubject { kind: RowKind::Events, declared_fields: free_fields, defaults })
    };
    let mut file = OpenedFile::open(&args.file, &mapping, subject, Box::new(read_event))?;
    say(&file);
    if args.transfer.dry_run {
        return show_first(&mut file, Shape::of(args.transfer.call.json));
    }
    let again = if args.again { Again::Send } else { Again::Refuse };
    // What comes through a pipe can't be sent again.
    let is_kept = std::fs::metadata(&args.file).is_ok_and(|file| file.is_file());
    let record = is_kept
        .then(|| ImportRecord::begin(&args.file, &args.transfer.call.server, clock::now(), again))
        .transpose()?;
    // Save before the first row, in case the import is interrupted.
    record.iter().for_each(|record| record.keep(&args.file));
    let mut busiest = BusiestCustomer::new();
    let to = ImportRoute::EVENTS;
    let (counts, ended) = send_and_count(&mut file, to, &args.transfer, |rows| {
        rows.inspect(|row| row.iter().for_each(|row| busiest.count(row)))
    });
    if let Some(record) = record {
        // Unacknowledged rows may have been applied.
        record.end(&args.file, &busiest, counts.changed + counts.unchanged + counts.unanswered());
    }
    ended
}
