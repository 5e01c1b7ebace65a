//! `rapport import consents`: imports consents, above all opt-outs, from another system.
//!
//! Ten million rows take half an hour, and campaigns keep running. So that nobody in the file gets a message that they opted out of, all
//! messages that need consent are held until the last row is applied. The file's customer ids are uploaded first, to narrow the hold to
//! them. An interrupted import leaves the hold in place; repeating the command takes it over and releases it.

use super::declared_types::built_in_schema;
use super::import_record::{ImportRecord, ResendPolicy};
use super::opened_file::OpenedFile;
use super::preview::preview_rows;
use super::send::{ImportRoute, TransferArgs, send_and_count};
use super::tags::numbered;
use crate::client::{CallError, Client};
use crate::clock;
use crate::cmd::flags::parse_time;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, format_count, print_status};
use clap::Args;
use node_api::hold::{HeldAnswer, HeldCustomersBody, HoldBody, HoldScopeWord};
use node_api::url::encode;
use node_tables::column_plan::TableSchema;
use node_tables::consent_line::assumes_utc;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use node_tables::table::{NO_STATE, Table, UTC_NOTE};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::io;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

pub const CONSENTS_HELP: &str = "\
Ends with `N in = A applied + U unchanged + R rejected`. Exit code 0 when every row was read and counted, \
rejected ones included; 1 when the transfer failed or every row was rejected; 2 when the file is ambiguous.

A table may have the columns customer, purpose, channel, state, basis, source, text_version, at and \
expires_at. A file that has only customers is a list of opt-outs: purpose marketing, channel any, state \
withdrawn. A state may be granted, denied, withdrawn or unknown, opt-in or opt-out, yes or no. Times \
without an offset are in the `zone` of the mapping, else in the tenant's `import_zone`. For a table with a column \
per purpose, write a mapping for each into one file, separated by `---`.

During the import, messages that need consent are held for everybody in the file, and sent afterwards if \
still permitted. Service messages continue. An interrupted import leaves the hold in place: run it again, \
and it ends in the same state.";

/// Interval between checks for messages that were in flight when the hold was placed.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Enough polls to outlast a gateway's send timeout.
const POLLS_MAX: u32 = 600;
/// Customer ids per request when narrowing the hold: about 300 KB.
const HOLD_BATCH_SIZE: usize = 10_000;
/// How long a hold may take to propagate to all nodes.
const HOLD_PROPAGATION_DELAY: Duration = Duration::from_secs(1);

/// `rapport import consents`.
#[derive(Clone, Debug, Args)]
pub struct ConsentsArgs {
    /// A table (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz)
    pub file: PathBuf,
    /// Name of the system that collected the consents [default: the mapping's source, or import]
    #[arg(long, value_name = "NAME")]
    pub source: Option<String>,
    /// Time of the opt-out (RFC 3339) for rows without one [default: the start of this file's first import]
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

/// Imports the file once for each mapping.
pub fn run(args: &ConsentsArgs) -> Result<(), Failure> {
    let mappings = args.transfer.table.read_mappings()?;
    let has_several = mappings.len() > 1;
    if has_several && !args.file.is_file() {
        return Err(Failure::Usage(format!("{}: several mappings need a regular file", args.file.display())));
    }

    for (mapping, number) in mappings.into_iter().zip(1..) {
        let mut args = args.clone();
        if has_several {
            args.transfer.rejects = args.transfer.rejects.map(|path| numbered(&path, number));
        }
        import(&args, &mapping)?;
    }
    Ok(())
}

/// Imports the file while messages that need consent are held.
fn import(args: &ConsentsArgs, mapping: &Mapping) -> Result<(), Failure> {
    let server = &args.transfer.call.server;
    let is_regular_file = args.file.is_file();
    let record = is_regular_file
        .then(|| ImportRecord::begin(&args.file, server, clock::now(), ResendPolicy::Continue))
        .transpose()?;
    let at = match (&args.at, &record) {
        (Some(text), _) => parse_time("--at", text)?,
        (None, Some(record)) => record.first_sent(),
        (None, None) => clock::now(),
    };
    let source =
        args.source.clone().or_else(|| mapping.source.clone()).unwrap_or_else(|| "import".to_owned());
    let defaults = TableSchema::opt_out(source, Some(at.to_string()));
    let schema = built_in_schema(&args.transfer, RowKind::Consents)?;
    let mut file = OpenedFile::open(&args.file, mapping, TableSchema { defaults, ..schema })?;
    if file.table().is_some_and(Table::lacks_consent_state) {
        return Err(Failure::Usage(format!("{}: {NO_STATE}", args.file.display())));
    }
    print_status(&file);
    if args.transfer.dry_run {
        return preview_rows(&mut file, OutputFormat::from_json_flag(args.transfer.call.json));
    }
    let client = args.transfer.call.client();
    let hold =
        if has_opt_outs(&mut file)? { Some(place_hold(&client, &mut file, record.as_ref())?) } else { None };
    record.iter().for_each(|record| record.save(&args.file));
    let route = ImportRoute::import("/v1/imports/consents");
    // For a table, the summary of its format already notes that times are read as UTC.
    let mut may_note_utc = file.table().is_none();
    let note_utc = |row: &io::Result<Row>| {
        if may_note_utc && matches!(row, Ok(Row::Ready(row)) if assumes_utc(&row.json)) {
            may_note_utc = false;
            print_status(&UTC_NOTE);
        }
    };
    let (counts, result) = send_and_count(&mut file, route, &args.transfer, |rows| rows.inspect(note_utc));
    let Some(hold) = hold else { return result.and_then(|()| args.transfer.check_rejected(&counts)) };
    result.map_err(|failure| {
        Failure::Failed(format!(
            "{failure}. Until then messages that need consent are held; `rapport message resume {hold}` \
             releases them immediately"
        ))
    })?;
    client.delete::<IgnoredAny>(&format!("/v1/holds/{}", encode(&hold)))?;
    print_status(&"messages that need consent are being sent again, to customers who gave it");
    if counts.rejected > 0 {
        let count = format_count(counts.rejected);
        print_status(&format_args!(
            "{count} rows were rejected and are not in effect: fix them and import them too"
        ));
    }
    args.transfer.check_rejected(&counts)
}

/// Whether the file contains any state other than `granted`. Stops at the first such row.
fn has_opt_outs(file: &mut OpenedFile) -> Result<bool, Failure> {
    #[derive(Deserialize)]
    struct ConsentRow {
        state: Option<String>,
    }
    if !file.is_rereadable() {
        return Ok(true);
    }
    let (rows, bar) = file.rows()?;
    let mut opt_outs = rows.filter_map(|row| match row {
        Ok(Row::Ready(row)) => {
            let consent = serde_json::from_slice::<ConsentRow>(&row.json).ok();
            (consent.and_then(|consent| consent.state).as_deref() != Some("granted")).then_some(Ok(()))
        }
        Ok(Row::Rejected(_)) => None,
        Err(error) => Some(Err(error)),
    });
    let first = opt_outs.next().transpose().map_err(|error| file_failure("read", file.path(), &error))?;
    bar.finish_and_clear();
    Ok(first.is_some())
}

/// Holds all messages that need consent, and waits for those in flight. The hold's id derives from the file, so a retry reuses it.
fn place_hold(
    client: &Client,
    file: &mut OpenedFile,
    record: Option<&ImportRecord>,
) -> Result<String, Failure> {
    let id = record.map_or_else(|| "import".to_owned(), |record| format!("import-{}", record.short_hash()));
    let reason = format!("consents of {} are being imported", file.path().display());
    let body = HoldBody {
        scope: HoldScopeWord::Marketing,
        id: Some(id.into()),
        reason: reason.into(),
        by: Some("rapport import consents".into()),
        orders: false,
        stop: false,
    };
    let mut response = client.post::<HeldAnswer>("/v1/holds", &body)?;
    for _ in 0..POLLS_MAX {
        match response.in_flight {
            Some(0) => break,
            Some(_) => sleep(POLL_INTERVAL),
            None => {
                sleep(HOLD_PROPAGATION_DELAY);
                break;
            }
        }
        response = client.post("/v1/holds", &body)?;
    }
    let hold = response.hold.hold.clone();
    let scope = if file.is_rereadable() && narrow_hold(client, file, &hold)? {
        "to anybody in the file"
    } else {
        "to anybody"
    };
    print_status(&format_args!(
        "accepted: no message that needs consent is sent {scope} until all rows are applied"
    ));
    Ok(hold)
}

/// Uploads the file's customers to narrow the hold to them. If the node rejects the list, the hold covers everybody.
fn narrow_hold(client: &Client, file: &mut OpenedFile, hold: &str) -> Result<bool, Failure> {
    let path = format!("/v1/holds/{}/customers", encode(hold));
    let (mut rows, bar) = file.rows()?;
    let mut after = 0;
    let mut is_last = false;
    while !is_last {
        let mut customers = Vec::with_capacity(HOLD_BATCH_SIZE);
        while customers.len() < HOLD_BATCH_SIZE && !is_last {
            match rows.next().transpose().map_err(|error| file_failure("read", file.path(), &error))? {
                Some(Row::Ready(row)) => customers.push(row.customer.as_str().to_owned()),
                Some(Row::Rejected(_)) => {}
                None => is_last = true,
            }
        }
        let body = HeldCustomersBody { after, customers, last: is_last };
        match client.post::<IgnoredAny>(&path, &body) {
            Ok(_) => after += body.customers.len() as u64,
            Err(CallError::Refused(_)) => {
                bar.finish_and_clear();
                return Ok(false);
            }
            Err(error) => return Err(error.into()),
        }
    }
    bar.finish_and_clear();
    Ok(true)
}
