//! `rapport import audience`: a file of customers, streamed to a list audience.

use super::list_upload::{Batch, ListArgs, ListTarget, SkipReason, SkippedEntries, StagedLoad, upload};
use crate::client::Client;
use crate::error::Failure;
use crate::output::{OutputFormat, format_count, print, print_json, print_status};
use clap::Args;
use node_api::audience::{AudienceChange, AudienceChangeAnswer, AudienceLoadAnswer};
use node_api::job::ScanState;
use node_api::url::encode;
use node_tables::fields::RowKind;
use node_tables::list::ListCounts;
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;

/// Ids per request: at most 260 KB, well below the default body size limit.
const REQUEST_IDS_MAX: usize = 1_000;
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// `rapport import audience`.
#[derive(Debug, Args)]
pub struct AudienceArgs {
    /// The id of an audience with `list: true` in the playbook
    id: String,
    /// A table with a column `customer`, or one id per line. Aliases count; an unknown id creates no customer; - is standard input
    #[arg(value_parser = super::input_file::input_path())]
    file: PathBuf,
    #[command(flatten)]
    list: ListArgs,
}

pub fn run(args: &AudienceArgs) -> Result<(), Failure> {
    let (client, format) = args.list.call.client_and_format();
    let path = format!("/v1/audiences/{}", encode(&args.id));
    let send = |Batch { add, remove, load }: Batch| -> Result<SkippedEntries, Failure> {
        let change = AudienceChange { add, remove, load, staged: load.is_some() };
        let response = client.post::<AudienceChangeAnswer>(&path, &change)?.into_inner();
        Ok(response.unknown_indexes.into_iter().map(|index| (index, SkipReason::Unknown)).collect())
    };
    let list = ListTarget {
        path: &path,
        kind: RowKind::Customers,
        request_entries_max: REQUEST_IDS_MAX,
        send: &send,
    };
    let (counts, load) = upload(&client, &args.file, &args.list, &list)?;
    let removed = load.map(|load| commit(&client, &load)).transpose()?;
    let total = counts.rows();
    let ListCounts { accepted: matched, unknown, rejected } = counts;
    match format {
        OutputFormat::Json => print_json(
            &json!({"rows": total, "matched": matched, "unknown": unknown, "rejected": rejected, "removed": removed}),
        ),
        OutputFormat::Text => {
            let [total, matched, unknown, rejected] = [total, matched, unknown, rejected].map(format_count);
            let removed = removed.map(|count| format!("; {} former members removed", format_count(count)));
            print(&format!(
                "{total} in = {matched} matched + {unknown} unknown + {rejected} rejected{}",
                removed.unwrap_or_default()
            ));
        }
    }
    Ok(())
}

/// Commits a load, and returns how many members its job removed. The job continues if the command is interrupted.
fn commit(client: &Client, load: &StagedLoad) -> Result<u64, Failure> {
    let mut response = client.post_empty::<AudienceLoadAnswer>(&load.commit_path)?;
    let job = response.job.clone().unwrap_or_default();
    print_status(&format!("job {job} replaces the members"));
    while response.state == Some(ScanState::Running) {
        std::thread::sleep(POLL_INTERVAL);
        response = client.get(&load.path)?;
    }
    match response.state {
        Some(ScanState::Complete) => Ok(response.removed),
        _ => Err(Failure::Failed(format!(
            "job {job} was cancelled, and the members are only partly replaced; import the file again"
        ))),
    }
}
