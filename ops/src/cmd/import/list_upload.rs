//! Streams a file to a blocklist or an audience. A replacement goes into a load, which has no effect until the caller commits it.

use super::TableArgs;
use super::list::open_list;
use crate::client::Client;
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::say;
use clap::Args;
use node_tables::fields::RowKind;
use node_tables::list::ListCounts;
use node_tables::row::Row;
use serde::Deserialize;
use std::path::Path;

/// Bytes of entries in one request: half of the default limit of a body.
const REQUEST_BYTES_MAX: usize = 512 << 10;
/// Unknown ids and rejected rows that are printed; the rest is counted.
const SHOWN_MAX: u64 = 20;

/// What to do with a file's entries.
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
    /// How messages refer to it.
    pub name: &'a str,
    pub path: &'a str,
    pub kind: RowKind,
    pub request_entries_max: usize,
    /// The entries of the file that last replaced it, if known.
    pub previous_count: Option<u64>,
    /// Sends one request, and returns the entries that were not applied, by their index in it.
    pub send: &'a dyn Fn(Batch) -> Result<Misses, Failure>,
}

/// The entries of one request.
pub struct Batch {
    pub add: Vec<String>,
    pub remove: Vec<String>,
    pub load: Option<i64>,
}

pub type Misses = Vec<(usize, Miss)>;

/// Why an entry was not applied.
pub enum Miss {
    Unknown,
    Rejected(String),
}

#[derive(Deserialize)]
struct BegunLoad {
    load: i64,
}

/// Sends all rows. For a replacement that may be committed, also returns the path of its load.
pub fn upload(
    client: &Client,
    file: &Path,
    args: &ListArgs,
    list: &ListTarget<'_>,
) -> Result<(ListCounts, Option<String>), Failure> {
    let (rows, bar) = open_list(file, &args.table.read_mapping()?, list.kind)?.rows()?;
    let load = args.replace.then(|| client.post_empty::<BegunLoad>(&format!("{}/loads", list.path)));
    let load = load.transpose()?.map(|answer| answer.load);
    let (mut rows, mut counts) = (rows.fuse(), ListCounts::default());
    loop {
        let (mut lines, mut entries, mut bytes) = (Vec::new(), Vec::new(), 0);
        while entries.len() < list.request_entries_max && bytes < REQUEST_BYTES_MAX {
            match rows.next().transpose().map_err(|error| file_failure("read", file, &error))? {
                Some(Row::Ready(row)) => {
                    bytes += row.customer.as_str().len() + r#""","#.len();
                    lines.push(row.line);
                    entries.push(row.customer.as_str().to_owned());
                }
                Some(Row::Rejected(row)) => report(&mut counts, file, row.line, &Miss::Rejected(row.detail)),
                None => break,
            }
        }
        if entries.is_empty() {
            break;
        }
        let (add, remove) = if args.remove { (Vec::new(), entries) } else { (entries, Vec::new()) };
        let misses = (list.send)(Batch { add, remove, load })?;
        counts.accepted += lines.len().saturating_sub(misses.len()) as u64;
        for (index, miss) in misses {
            report(&mut counts, file, lines.get(index).copied().unwrap_or_default(), &miss);
        }
    }
    bar.finish_and_clear();
    let can_force = counts.accepted > 0;
    if args.replace && !(args.force && can_force) {
        counts.check_replacement(list.kind, list.previous_count).map_err(|why| {
            let fix = if can_force { "correct the file, or add --force" } else { "check the file" };
            Failure::Failed(format!("{}: {why}, so {} is unchanged; {fix}", file.display(), list.name))
        })?;
    }
    Ok((counts, load.map(|load| format!("{}/loads/{load}", list.path))))
}

fn report(counts: &mut ListCounts, file: &Path, line: u64, miss: &Miss) {
    let (count, why) = match miss {
        Miss::Unknown => (&mut counts.unknown, "no customer has this id"),
        Miss::Rejected(why) => (&mut counts.rejected, why.as_str()),
    };
    *count += 1;
    if *count <= SHOWN_MAX {
        say(&format!("{}: line {line}: {why}", file.display()));
    }
}
