//! `rapport import consents`: imports consents, above all opt-outs, from another system.
//!
//! Ten million rows take half an hour, and campaigns keep running. So that nobody in the file gets a message that they opted out of, all
//! messages that need consent are held until the last row is applied. The node places the hold when it judges the file, and the
//! file's customer ids are then uploaded to narrow it. An interrupted import leaves the hold in place; repeating the command takes it over and releases it.

use super::check::{check, require_pass};
use super::declared_types::built_in_schema;
use super::opened_file::OpenedFile;
use super::preview::preview_rows;
use super::send::{ImportRoute, TransferArgs, send_and_count};
use super::tags::numbered;
use super::transfer::RowCounts;
use crate::client::{CallError, Client};
use crate::clock;
use crate::cmd::flags::parse_time;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, format_count, print_status};
use clap::Args;
use node_api::hold::HeldCustomersBody;
use node_api::time::Time;
use node_api::url::encode;
use node_tables::column_plan::TableSchema;
use node_tables::consent_line::assumes_utc;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use node_tables::table::UTC_NOTE;
use playbook::Timestamp;
use serde::de::IgnoredAny;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::PathBuf;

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

const ROUTE: ImportRoute = ImportRoute::import("/v1/imports/consents");
/// Customer ids per request when narrowing the hold: about 300 KB.
const HOLD_BATCH_SIZE: usize = 10_000;

/// `rapport import consents`.
#[derive(Clone, Debug, Args)]
pub struct ConsentsArgs {
    /// A table (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz); - is standard input
    #[arg(value_parser = super::input_file::input_path())]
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

/// The file, as one of its mappings reads it.
struct Part {
    mapping: Mapping,
    file: OpenedFile,
}

/// Imports the file once for each mapping, after all have passed.
pub fn run(args: &ConsentsArgs) -> Result<(), Failure> {
    let mappings = args.transfer.table.read_mappings()?;
    if mappings.len() > 1 && !args.file.is_file() {
        return Err(Failure::Usage(format!("{}: several mappings need a regular file", args.file.display())));
    }
    let given_at = args.at.as_deref().map(|text| parse_time("--at", text)).transpose()?;
    let open_part = |mut mapping: Mapping| {
        mapping.source = args.source.clone().or(mapping.source);
        let file = open(args, &mapping, given_at.unwrap_or_else(clock::now))?;
        Ok(Part { mapping, file })
    };
    let mut parts = mappings.into_iter().map(open_part).collect::<Result<Vec<_>, Failure>>()?;

    if args.transfer.dry_run {
        return parts.iter_mut().try_for_each(|part| {
            print_status(&part.file);
            preview_rows(&mut part.file, OutputFormat::from_json_flag(args.transfer.call.json))
        });
    }

    let content = parts[0].file.content_hash()?;
    let (hold, first_imported_at) = admit(args, &mut parts, &content)?;
    let query = format!("checked={content}&part_of={}", RandomState::new().hash_one(&content));
    let has_several = parts.len() > 1;
    let mut result = Ok(());

    for (Part { mapping, mut file }, number) in parts.into_iter().zip(1..) {
        if let Some(at) = first_imported_at.filter(|_| given_at.is_none() && args.file.is_file()) {
            file = open(args, &mapping, at)?;
        }
        let mut transfer = args.transfer.clone();
        if has_several {
            transfer.rejects = transfer.rejects.map(|path| numbered(&path, number));
        }
        let counts =
            send(&mut file, &query, &transfer).map_err(|failure| with_hold(failure, hold.as_deref()))?;
        result = result.and(transfer.check_rejected(&counts));
    }

    if let Some(hold) = hold {
        match args.transfer.call.client().delete::<IgnoredAny>(&format!("/v1/holds/{}", encode(&hold))) {
            // The node has released it, because the file was stopped before.
            Err(CallError::Refused(problem)) if problem.status == 404 => {}
            released => drop(released?),
        }
        print_status(&"messages that need consent are being sent again, to customers who gave it");
    }
    result
}

/// `at` is the time of the opt-outs that have none.
fn open(args: &ConsentsArgs, mapping: &Mapping, at: Timestamp) -> Result<OpenedFile, Failure> {
    let source = mapping.source.clone().unwrap_or_else(|| "import".to_owned());
    let defaults = TableSchema::opt_out(source, Some(at.to_string()));
    let schema = built_in_schema(&args.transfer, RowKind::Consents)?;
    OpenedFile::open(&args.file, mapping, TableSchema { defaults, ..schema })
}

/// Has the node judge every part, and narrows the hold that it places. Returns that hold, and the time of the file's first import.
fn admit(
    args: &ConsentsArgs,
    parts: &mut [Part],
    content: &str,
) -> Result<(Option<String>, Option<Timestamp>), Failure> {
    let mut hold = None;
    let mut first_imported_at = None;
    let mut verdict = Ok(());

    for Part { mapping, file } in parts.iter_mut() {
        let mut sample = file.sample(RowKind::Consents, mapping)?.unwrap_or_default();
        content.clone_into(&mut sample.content);
        let answer = check(&sample, ROUTE, &args.transfer, false)?;

        verdict = verdict.and(require_pass(&answer, file.path()));
        hold = hold.or(answer.hold);
        first_imported_at = first_imported_at.or(answer.first_imported_at.map(|Time(at)| at));
    }

    if let Some(hold) = &hold {
        let is_narrow = narrow_hold(&args.transfer.call.client(), parts, hold)?;
        verdict?;
        let scope = if is_narrow { "to anybody in the file" } else { "to anybody" };
        print_status(&format_args!(
            "accepted: no message that needs consent is sent {scope} until all rows are applied"
        ));
    } else {
        verdict?;
    }
    Ok((hold, first_imported_at))
}

fn send(file: &mut OpenedFile, query: &str, args: &TransferArgs) -> Result<RowCounts, Failure> {
    print_status(file);
    // For a table, the summary of its format already notes that times are read as UTC.
    let mut may_note_utc = file.table().is_none();
    let note_utc = |row: &io::Result<Row>| {
        if may_note_utc && matches!(row, Ok(Row::Ready(row)) if assumes_utc(&row.json)) {
            may_note_utc = false;
            print_status(&UTC_NOTE);
        }
    };
    let (counts, result) = send_and_count(file, ROUTE, query, args, |rows| rows.inspect(note_utc));

    if counts.rejected > 0 {
        let count = format_count(counts.rejected);
        print_status(&format_args!(
            "{count} rows were rejected and are not in effect: fix them and import them too"
        ));
    }
    result.map(|()| counts)
}

fn with_hold(failure: Failure, hold: Option<&str>) -> Failure {
    let Some(hold) = hold else { return failure };
    Failure::Failed(format!(
        "{failure}. Until then messages that need consent are held; `rapport message resume {hold}` releases them immediately"
    ))
}

/// Uploads the file's customers to narrow the hold to them. If the node rejects the list, the hold covers everybody.
fn narrow_hold(client: &Client, parts: &mut [Part], hold: &str) -> Result<bool, Failure> {
    let path = format!("/v1/holds/{}/customers", encode(hold));
    let part_count = parts.len();
    let mut after = 0;

    for (Part { file, .. }, number) in parts.iter_mut().zip(1..) {
        let (mut rows, bar) = file.rows()?;
        let mut is_read = false;
        while !is_read {
            let mut customers = Vec::with_capacity(HOLD_BATCH_SIZE);
            while customers.len() < HOLD_BATCH_SIZE && !is_read {
                match rows.next().transpose().map_err(|error| file_failure("read", file.path(), &error))? {
                    Some(Row::Ready(row)) => customers.push(row.customer.as_str().to_owned()),
                    Some(Row::Rejected(_)) => {}
                    None => is_read = true,
                }
            }

            let body = HeldCustomersBody { after, customers, last: is_read && number == part_count };
            match client.post::<IgnoredAny>(&path, &body) {
                Ok(_) => after += body.customers.len() as u64,
                Err(CallError::Refused(_)) => return Ok(false),
                Err(error) => return Err(error.into()),
            }
        }
        bar.finish_and_clear();
    }
    Ok(true)
}
