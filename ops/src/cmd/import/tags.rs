//! `rapport import tags`: imports tag values from a table or NDJSON.

use super::check::{self, check, require_pass};
use super::input_file::open_failure;
use super::preview::preview_rows;
use super::send::{ImportRoute, TransferArgs, send_and_count};
use super::transfer::RowCounts;
use crate::clock;
use crate::cmd::flags::parse_time;
use crate::error::Failure;
use crate::output::{OutputFormat, print_status};
use clap::Args;
use node_api::tag_quality::RefusedValuesBody;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::row::Row;
use playbook::base::limits::PAST_MAX_MS;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub const TAGS_HELP: &str = "\
Ends with `N in = A applied + U unchanged + R rejected`. Exit code 0 when every row was read and counted, \
rejected ones included; 1 when the transfer failed or every row was rejected; 2 when the file is ambiguous. Repeating an import is \
harmless: an older value never replaces a newer one. Several files are imported in the order given, each with its own \
summary and its own rejects: --rejects r.csv writes r.1.csv, r.2.csv and so on.

A mapping says how columns become tags, and how the table is written where the file leaves that open. If it \
lists columns, one that it does not list is an error:
    customer: customer_id            # the column with the id; list it under columns to set a tag too
    source: churn-table
    when: data.status != 'closed'    # other rows are skipped
    columns:
      tenure: {tag: tenure_months}
      contract: {tag: contract_term, values: {Month-to-month: monthly}}
      postcode: {tag: postcode, as: text}       # text | int | number | bool; the tag's type when left out
      phone: {tag: phone_lines, empty: unset}   # skip (default): an empty cell leaves the tag alone
      churn: skip
    encoding: windows-1252           # these are found in the file when left out
    separator: \";\"
    decimal: \",\"
    dates: DD.MM.YYYY
    yes: [ja, x]
    no: [nein]
    zone: Europe/Berlin              # of times without an offset; tenant.import_zone when left out
    header: false                    # the first line is a row, and these are the columns:
    names: [customer_id, tenure, contract, postcode, phone, churn]
Without `customer` the id is in the column with a name such as customer, Subscriber ID or MSISDN, or else in the \
first. Without `columns` every other column is a tag of its name.
Lines of JSON look like {\"customer\": \"c-1\", \"source\": \"crm\", \"as_of\": \"2026-03-01T00:00:00Z\", \
\"set\": {\"age\": 41}, \"unset\": []}.";

/// `rapport import tags`.
#[derive(Debug, Args)]
pub struct TagsArgs {
    /// Tables (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz); - is standard input
    #[arg(required = true, value_name = "FILE", value_parser = super::input_file::input_path())]
    pub files: Vec<PathBuf>,
    /// Name of the system that the values come from [default: the mapping's source, or import]
    #[arg(long, value_name = "NAME")]
    pub source: Option<String>,
    /// When the values were true (RFC 3339), for rows without a time [default: the file's modification time]
    #[arg(long, value_name = "TIME")]
    pub as_of: Option<String>,
    /// Also stop the file for changes that may be real, such as many new ids or a counter that was reset
    #[arg(long)]
    pub stop_on_drift: bool,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

/// Sends the files one after the other, so that a customer's rows keep their order. Stops at the first that fails.
pub fn run(args: &TagsArgs) -> Result<(), Failure> {
    if let [file] = &args.files[..] {
        return args.transfer.check_rejected(&import(file, args, &args.transfer)?);
    }
    let resolve = |file: &PathBuf| file.canonicalize().map_err(|error| open_failure(file, &error));
    let inputs: Vec<PathBuf> = args.files.iter().map(resolve).collect::<Result<_, _>>()?;
    let rejects = |number: usize| args.transfer.rejects.as_deref().map(|path| numbered(path, number));
    let is_input = |path: &PathBuf| path.canonicalize().is_ok_and(|path| inputs.contains(&path));
    if let Some(path) = (1..=inputs.len()).filter_map(rejects).find(is_input) {
        let message =
            format!("--rejects would overwrite {}, which is imported; name another", path.display());
        return Err(Failure::Usage(message));
    }
    let mut result = Ok(());
    for (file, number) in args.files.iter().zip(1..) {
        let counts = import(file, args, &TransferArgs { rejects: rejects(number), ..args.transfer.clone() })?;
        result = result.and(args.transfer.check_rejected(&counts));
    }
    result
}

/// `r.2.csv` for `r.csv`.
pub(super) fn numbered(path: &Path, number: usize) -> PathBuf {
    path.with_extension(number.to_string()).with_added_extension(path.extension().unwrap_or_default())
}

fn import(path: &Path, args: &TagsArgs, transfer: &TransferArgs) -> Result<RowCounts, Failure> {
    let as_of = match &args.as_of {
        Some(text) => parse_time("--as-of", text)?,
        None => modified_at(path)?,
    };
    let mapping = transfer.table.read_mapping()?;
    let source = args.source.clone().or_else(|| mapping.source.clone());
    let defaults =
        vec![("source", source.unwrap_or_else(|| "import".to_owned())), ("as_of", as_of.to_string())];
    let mut file = transfer.open_declared(
        path,
        &mapping,
        TableSchema { defaults, ..TableSchema::plain(RowKind::Tags) },
    )?;
    print_status(&file);
    let route = ImportRoute::import("/v1/imports/tags");
    let sample = file.sample(RowKind::Tags, &mapping)?;
    match &sample {
        None if args.stop_on_drift => {
            return Err(Failure::Usage(
                "--stop-on-drift reads its input twice; save it to a file first".to_owned(),
            ));
        }
        // A dry run of lines of JSON needs no node.
        Some(sample) if !transfer.dry_run || sample.is_table || args.stop_on_drift => {
            require_pass(&check(sample, route, transfer, args.stop_on_drift)?, file.path())?;
        }
        _ => {}
    }
    if transfer.dry_run {
        return preview_rows(&mut file, OutputFormat::from_json_flag(transfer.call.json))
            .map(|()| RowCounts::default());
    }
    let mut refused: BTreeMap<String, u64> = BTreeMap::new();
    let mut count = |row: &Row| {
        if let Row::Rejected(reject) = row
            && let Some(tag) = reject.tag()
        {
            *refused.entry(tag.to_owned()).or_default() += 1;
        }
    };
    let query = check::query(sample.as_ref(), transfer);
    let (counts, result) = send_and_count(&mut file, route, &query, transfer, |rows| {
        rows.inspect(|row| row.iter().for_each(&mut count))
    });
    if !refused.is_empty() {
        // Errors are ignored: the import does not depend on this count.
        let _ = transfer
            .call
            .client()
            .post::<IgnoredAny>("/v1/tags/refused", &RefusedValuesBody { values: refused });
    }
    result.map(|()| counts)
}

/// The file's modification time, at most three years ago. With the current time, a reimported old file would overwrite newer values.
fn modified_at(path: &Path) -> Result<Timestamp, Failure> {
    let changed = std::fs::metadata(path)
        .and_then(|file| file.modified())
        .map_err(|error| open_failure(path, &error))?;
    let now = clock::now();
    // A node rejects times that far back. Clamp instead of failing: the values are still older than nearly all stored ones.
    let at = clock::to_timestamp(changed).min(now).max(now.plus_ms(DAY_MS - PAST_MAX_MS));
    print_status(&format_args!(
        "no --as-of: rows without a time are dated {at}, when the file was last changed"
    ));
    Ok(at)
}
