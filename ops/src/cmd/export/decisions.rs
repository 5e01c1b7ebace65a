//! `rapport export decisions`: precomputes a segment's next best actions, one JSON line each with its expiry, for systems that can't
//! request a decision at display time.
//!
//! Each line is an ordinary decision made by the node: it is valid in every channel until it expires, and responses may refer to it. It
//! counts as an impression only once a response reports one; under a cap on impressions, it takes a slot. The output and the progress are
//! flushed after each page, so a killed export discards its incomplete page and resumes.

use crate::client::{Client, TypedResponse};
use crate::cmd::decide_many::{DecideOutcome, RateLimit, decide_all};
use crate::cmd::flags::{CallArgs, run_name};
use crate::cmd::segment_scan::{self, RejectedCustomers};
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, format_count, print, print_json, print_status};
use clap::Args;
use node_api::decision::{DecisionAnswer, DecisionQuestion, DirectionWord};
use node_api::scan::{SegmentPage, SegmentQuery};
use playbook::Name;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::fs::{File, OpenOptions};
use std::io::{Seek, SeekFrom, Write};
use std::path::PathBuf;

pub const EXPORT_HELP: &str = "To resume an interrupted export, run it again with the same flags; it \
 continues from its progress file. No line is truncated, and every customer is counted once. Do not show \
 an offer after its line's `expires_at`.";

/// Customers per page. At most this many are evaluated again after a kill.
const PAGE_ROWS: i64 = 200;

/// `rapport export decisions`.
#[derive(Debug, Args)]
pub struct ExportDecisionsArgs {
    /// Name of the export: 1 to 64 bytes
    #[arg(long, value_name = "NAME", value_parser = run_name)]
    pub run: String,
    /// Only customers who match this rule, such as "t.age < 30" [default: all]
    #[arg(long, value_name = "RULE")]
    pub segment: Option<String>,
    /// The channel that will show the offers
    #[arg(long)]
    pub channel: String,
    /// Only offers of this purpose
    #[arg(long)]
    pub purpose: Option<String>,
    /// Maximum number of offers per customer
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=13))]
    pub limit: u8,
    /// Rate limit in customers per second
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub rate: u32,
    /// File that the lines are written to
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// File that the progress is written to [default: OUT.progress.json]
    #[arg(long, value_name = "FILE")]
    pub progress: Option<PathBuf>,
    #[command(flatten)]
    pub call: CallArgs,
}

/// The contents of the progress file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct ExportProgress {
    run: String,
    channel: String,
    purpose: Option<String>,
    segment: Option<String>,
    limit: u8,
    cursor: Option<String>,
    done: bool,
    /// The length of the output file after the last complete page.
    bytes: u64,
    counts: ExportCounts,
    /// The length of the rejects file at the same point.
    #[serde(default)]
    reject_bytes: u64,
}

/// Customer counts by outcome. `evaluated` = `exported` + `without_offer` + `refused` + `failed`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct ExportCounts {
    #[serde(rename = "walked")]
    scanned: u64,
    /// Customers in the segment.
    #[serde(rename = "asked")]
    evaluated: u64,
    /// Equal to the number of output lines.
    exported: u64,
    #[serde(rename = "nothing")]
    without_offer: u64,
    /// Refused by the node.
    refused: u64,
    /// Customers whose decision failed.
    #[serde(default)]
    failed: u64,
}

pub fn run(args: &ExportDecisionsArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let progress_file =
        args.progress.clone().unwrap_or_else(|| args.out.with_added_extension("progress.json"));
    let mut progress = open_progress(args, &progress_file)?;
    let write_failure = |error: std::io::Error| file_failure("write", &args.out, &error);
    let opened = OpenOptions::new().create(true).write(true).truncate(false).open(&args.out);
    let mut out = opened.map_err(write_failure)?;
    out.set_len(progress.bytes).map_err(write_failure)?;
    out.seek(SeekFrom::End(0)).map_err(write_failure)?;
    let rejects = RejectedCustomers::new(args.out.with_added_extension("rejects.ndjson"));
    rejects.truncate(progress.reject_bytes)?;
    let client = client.with_reconnects()?;
    let bar = segment_scan::spinner(&args.run);
    let rate_limit = RateLimit::new(args.rate);
    while !progress.done {
        let lines = export_page(&client, args, &mut progress, &rate_limit, &rejects)?;
        write_durably(&mut out, &lines).map_err(write_failure)?;
        progress.bytes += lines.len() as u64;
        segment_scan::write_progress(&progress_file, &progress)?;
        bar.set_message(summary(&progress.counts));
        bar.tick();
    }
    bar.finish_and_clear();
    rejects.print_location(progress.reject_bytes);
    match format {
        OutputFormat::Json => {
            print_json(&json!({"run": progress.run, "file": args.out, "counts": progress.counts}));
        }
        OutputFormat::Text => print(&summary(&progress.counts)),
    }
    Ok(())
}

fn write_durably(out: &mut File, lines: &[u8]) -> std::io::Result<()> {
    out.write_all(lines)?;
    out.sync_data()
}

/// Loads the progress file if it exists, and checks that it belongs to this export.
fn open_progress(args: &ExportDecisionsArgs, file: &std::path::Path) -> Result<ExportProgress, Failure> {
    let initial = ExportProgress {
        run: args.run.clone(),
        channel: args.channel.clone(),
        purpose: args.purpose.clone(),
        segment: args.segment.clone(),
        limit: args.limit,
        ..ExportProgress::default()
    };
    let Some(saved) = segment_scan::read_progress::<ExportProgress>(file)? else { return Ok(initial) };
    let parameters = |progress: &ExportProgress| ExportProgress {
        cursor: None,
        done: false,
        bytes: 0,
        reject_bytes: 0,
        counts: ExportCounts::default(),
        ..progress.clone()
    };
    if parameters(&saved) != parameters(&initial) {
        let name = file.display();
        return Err(Failure::Usage(format!(
            "{name} is the progress file of another run or of different parameters; give the run another \
             --run and --out"
        )));
    }
    print_status(&format!("resuming after {}", summary(&saved.counts)));
    Ok(saved)
}

/// Evaluates one page of customers, updates `progress` and returns the output lines.
fn export_page(
    client: &Client,
    args: &ExportDecisionsArgs,
    progress: &mut ExportProgress,
    rate_limit: &RateLimit,
    rejects: &RejectedCustomers,
) -> Result<Vec<u8>, Failure> {
    let query = SegmentQuery {
        segment: args.segment.clone(),
        channel: Some(args.channel.clone()),
        limit: Some(PAGE_ROWS),
        cursor: progress.cursor.clone(),
        ..SegmentQuery::default()
    };
    let page = client.query::<SegmentPage>("/v1/customers", &query)?.into_inner();
    let outcomes = decide_all(client, rate_limit, &page.customers, |customer| DecisionQuestion {
        channel: args.channel.as_str().into(),
        direction: Some(DirectionWord::Inbound),
        purpose: args.purpose.as_deref().map(Name::from),
        limit: Some(args.limit.into()),
        precomputed: Some(true),
        request_id: Some(format!("export:{}:{customer}", args.run)),
        ..DecisionQuestion::default()
    })?;
    let mut lines = Vec::new();
    let mut rejected = String::new();
    let counts = &mut progress.counts;
    for (customer, outcome) in page.customers.iter().zip(&outcomes) {
        rejected.extend(outcome.reject_line(customer));
        match outcome {
            DecideOutcome::Decided(decision) => add_line(counts, &mut lines, decision),
            DecideOutcome::Refused(_) => counts.refused += 1,
            DecideOutcome::Failed(_) => counts.failed += 1,
        }
    }
    progress.reject_bytes = rejects.append_at(progress.reject_bytes, rejected.as_bytes())?;
    counts.scanned += page.walked as u64;
    counts.evaluated += outcomes.len() as u64;
    progress.cursor = page.next_cursor;
    progress.done = progress.cursor.is_none();
    Ok(lines)
}

/// Counts a decision, and appends its line unless it has no offers.
fn add_line(counts: &mut ExportCounts, lines: &mut Vec<u8>, decision: &TypedResponse<DecisionAnswer>) {
    if decision.items.is_empty() {
        counts.without_offer += 1;
        return;
    }
    counts.exported += 1;
    lines.extend_from_slice(decision.json().to_string().as_bytes());
    lines.push(b'\n');
}

fn summary(counts: &ExportCounts) -> String {
    format!(
        "{} customers scanned, {} evaluated: {} exported, {} without an offer, {} refused, {} failed",
        format_count(counts.scanned),
        format_count(counts.evaluated),
        format_count(counts.exported),
        format_count(counts.without_offer),
        format_count(counts.refused),
        format_count(counts.failed),
    )
}
