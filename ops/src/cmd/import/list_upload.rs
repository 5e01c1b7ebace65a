//! Streams a file to a blocklist or an audience. A replacement is staged on the node as a *load*, which has no effect until the caller
//! commits it.

use super::TableArgs;
use super::list::open_list;
use crate::client::Client;
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::print_status;
use clap::Args;
use node_tables::fields::RowKind;
use node_tables::list::ListCounts;
use node_tables::row::Row;
use serde::Deserialize;
use std::path::Path;

/// Bytes of entries per request: half of the default body size limit.
const REQUEST_BYTES_MAX: usize = 512 << 10;
/// Unknown ids and rejected rows that are printed; the rest is counted.
const SHOWN_MAX: u64 = 20;

/// Flags shared by the blocklist and audience imports.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// The file is the whole list. Nothing changes unless all of it arrives and it passes the checks
    #[arg(long, conflicts_with = "remove")]
    pub replace: bool,
    /// Replace the list despite invalid rows, unknown ids or a much shorter file
    #[arg(long, requires = "replace")]
    force: bool,
    /// Remove the file's entries from the list
    #[arg(long)]
    pub remove: bool,
    #[command(flatten)]
    table: TableArgs,
    #[command(flatten)]
    pub call: CallArgs,
}

/// The list that a file goes to.
pub struct ListTarget<'a> {
    pub path: &'a str,
    pub kind: RowKind,
    pub request_entries_max: usize,
    /// Sends one request, and returns the entries that were not applied, by their index in it.
    pub send: &'a dyn Fn(Batch) -> Result<SkippedEntries, Failure>,
}

/// The entries of one request.
pub struct Batch {
    pub add: Vec<String>,
    pub remove: Vec<String>,
    pub load: Option<i64>,
}

pub type SkippedEntries = Vec<(usize, SkipReason)>;

/// Why an entry was not applied.
pub enum SkipReason {
    Unknown,
    Rejected(String),
}

/// A replacement that the node judges when it is committed.
pub struct StagedLoad {
    pub path: String,
    pub commit_path: String,
}

#[derive(Deserialize)]
struct StartedLoad {
    load: i64,
}

/// Sends all rows. For a replacement, also returns its load.
pub fn upload(
    client: &Client,
    file: &Path,
    args: &ListArgs,
    list: &ListTarget<'_>,
) -> Result<(ListCounts, Option<StagedLoad>), Failure> {
    let (rows, bar) = open_list(file, &args.table.read_mapping()?, list.kind)?.rows()?;
    let load = args.replace.then(|| client.post_empty::<StartedLoad>(&format!("{}/loads", list.path)));
    let load = load.transpose()?.map(|response| response.load);
    let mut rows = rows.fuse();
    let mut counts = ListCounts::default();
    let mut unreadable = 0;
    loop {
        let mut lines = Vec::new();
        let mut entries = Vec::new();
        let mut bytes = 0;
        while entries.len() < list.request_entries_max && bytes < REQUEST_BYTES_MAX {
            match rows.next().transpose().map_err(|error| file_failure("read", file, &error))? {
                Some(Row::Ready(row)) => {
                    bytes += row.customer.as_str().len() + r#""","#.len();
                    lines.push(row.line);
                    entries.push(row.customer.as_str().to_owned());
                }
                Some(Row::Rejected(row)) => {
                    unreadable += 1;
                    report_skipped(&mut counts, file, row.line, &SkipReason::Rejected(row.detail));
                }
                None => break,
            }
        }
        if entries.is_empty() {
            break;
        }
        let (add, remove) = if args.remove { (Vec::new(), entries) } else { (entries, Vec::new()) };
        let skipped = (list.send)(Batch { add, remove, load })?;
        counts.accepted += lines.len().saturating_sub(skipped.len()) as u64;
        for (index, skip_reason) in skipped {
            report_skipped(&mut counts, file, lines.get(index).copied().unwrap_or_default(), &skip_reason);
        }
    }
    bar.finish_and_clear();
    let staged = load.map(|load| {
        let path = format!("{}/loads/{load}", list.path);
        StagedLoad {
            commit_path: format!("{path}/commit?force={}&unreadable={unreadable}", args.force),
            path,
        }
    });
    Ok((counts, staged))
}

fn report_skipped(counts: &mut ListCounts, file: &Path, line: u64, skip_reason: &SkipReason) {
    let (count, reason) = match skip_reason {
        SkipReason::Unknown => (&mut counts.unknown, "no customer has this id"),
        SkipReason::Rejected(reason) => (&mut counts.rejected, reason.as_str()),
    };
    *count += 1;
    if *count <= SHOWN_MAX {
        print_status(&format!("{}: line {line}: {reason}", file.display()));
    }
}
