//! `rapport import blocklist`: a file of addresses, streamed to a blocklist.

use super::list_upload::{Batch, ListArgs, ListTarget, SkipReason, SkippedEntries, upload};
use crate::error::Failure;
use crate::output::{OutputFormat, print, print_json};
use clap::Args;
use node_api::blocklist::{ADDRESSES_MAX, BlocklistAnswer, BlocklistChange, BlocklistChangeAnswer};
use node_api::url::encode;
use node_tables::fields::RowKind;
use node_tables::list::ListCounts;
use serde_json::json;
use std::path::PathBuf;

/// Addresses in one request. Each of the node's threads keeps the memory that its largest request took.
const REQUEST_ADDRESSES_MAX: usize = ADDRESSES_MAX / 2;

/// `rapport import blocklist`.
#[derive(Debug, Args)]
pub struct BlocklistArgs {
    /// The list's id in the playbook, or `suppression` for the built-in list of bounces and complaints
    id: String,
    /// A table with a column `address`, or one address per line; - is standard input
    #[arg(value_parser = super::input_file::input_path())]
    file: PathBuf,
    #[command(flatten)]
    list: ListArgs,
}

pub fn run(args: &BlocklistArgs) -> Result<(), Failure> {
    let (client, format) = args.list.call.client_and_format();
    let path = format!("/v1/blocklists/{}", encode(&args.id));
    let send = |Batch { add, remove, load }: Batch| -> Result<SkippedEntries, Failure> {
        let response =
            client.post::<BlocklistChangeAnswer>(&path, &BlocklistChange { add, remove, load })?.into_inner();
        Ok(response.rejected.into_iter().map(|row| (row.index, SkipReason::Rejected(row.detail))).collect())
    };
    let list = ListTarget {
        path: &path,
        kind: RowKind::Addresses,
        request_entries_max: REQUEST_ADDRESSES_MAX,
        send: &send,
    };
    let (ListCounts { accepted: applied, rejected, .. }, load) =
        upload(&client, &args.file, &args.list, &list)?;
    if let Some(load) = load {
        client.post_empty::<BlocklistAnswer>(&load.commit_path)?;
    }
    let outcome = match (args.list.replace, args.list.remove) {
        (true, _) => "are the new content of",
        (_, true) => "removed from",
        _ => "added to",
    };
    match format {
        OutputFormat::Json => {
            print_json(&json!({"rows": applied + rejected, "applied": applied, "rejected": rejected}));
        }
        OutputFormat::Text => {
            print(&format!("{applied} addresses {outcome} blocklist {}; {rejected} rows rejected", args.id));
        }
    }
    if rejected == 0 { Ok(()) } else { Err(Failure::AlreadyPrinted) }
}
