//! `rapport export decisions`: the next best actions of a segment ahead of time, a line of JSON each with its expiry, for systems
//! that can't ask when they show.
//!
//! Each line is a decision like any other, taken by the node: it stands in every channel until it expires, and responses may name
//! it. It counts as shown only once a response says so; where a cap counts what is shown, it takes its slot. The file
//! and the progress are on disk page by page: a run that was killed cuts off what was not, and goes on. Leaves out the deciding.

use crate::client::{Client, TypedResponse};
use crate::cmd::decide_many::{DecideOutcome, RateLimit, decide_all};
use crate::cmd::flags::{CallArgs, run_name};
use crate::cmd::segment_scan::{self, RejectedCustomers};
use crate::error::{Failure, file_failure};
use crate::output::{Shape, format_count, print, print_json, say};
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

/// Customers in a page: at most as many are evaluated again after a kill.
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

/// How far an export has come, as it is written down.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct ExportProgress {
    run: String,
    channel: String,
    purpose: Option<String>,
    segment: Option<String>,
    limit: u8,
    cursor: Option<String>,
    done: bool,
    /// The length of the file up to the last page that is whole.
    bytes: u64,
    counts: ExportCounts,
    /// The same of the file of rejects.
    #[serde(default)]
    reject_bytes: u64,
}

/// What became of the customers. `asked` = `exported` + `nothing` + `refused` + `failed`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct ExportCounts {
    /// Looked at.
    walked: u64,
    /// Of the segment.
    asked: u64,
    /// A line each.
    exported: u64,
    /// For whom nothing fits.
    nothing: u64,
    /// Refused by the node.
    refused: u64,
    /// For whom the node could not decide.
    #[serde(default)]
    failed: u64,
}

pub fn run(args: &ExportDecisionsArgs) -> Result<(), Failure> {
    let (client, shape) = args.call.open();
    let progress_file = args.progress.clone().unwrap_or_else(|| beside(args, ".progress.json"));
    let mut progress = open_progress(args, &progress_file)?;
    let trouble = |error: std::io::Error| file_failure("write", &args.out, &error);
    let opened = OpenOptions::new().create(true).write(true).truncate(false).open(&args.out);
    let mut out = opened.map_err(trouble)?;
    out.set_len(progress.bytes).map_err(trouble)?;
    out.seek(SeekFrom::End(0)).map_err(trouble)?;
    let rejects = RejectedCustomers::of(beside(args, ".rejects.ndjson"));
    rejects.cut(progress.reject_bytes)?;
    let client = client.with_reconnects()?;
    let bar = segment_scan::spinner(&args.run);
    let rate_limit = RateLimit::of(args.rate);
    while !progress.done {
        let lines = export_page(&client, args, &mut progress, &rate_limit, &rejects)?;
        write_durably(&mut out, &lines).map_err(trouble)?;
        progress.bytes += lines.len() as u64;
        segment_scan::write_progress(&progress_file, &progress)?;
        bar.set_message(summary(&progress.counts));
        bar.tick();
    }
    bar.finish_and_clear();
    rejects.print_location(progress.reject_bytes);
    match shape {
        Shape::Json => print_json(&json!({"run": progress.run, "file": args.out, "counts": progress.counts})),
        Shape::Text => print(&summary(&progress.counts)),
    }
    Ok(())
}

fn beside(args: &ExportDecisionsArgs, ending: &str) -> PathBuf {
    let mut name = args.out.clone().into_os_string();
    name.push(ending);
    name.into()
}

fn write_durably(out: &mut File, lines: &[u8]) -> std::io::Result<()> {
    out.write_all(lines)?;
    out.sync_data()
}

/// An export that goes on where it was written down, or a new one.
fn open_progress(args: &ExportDecisionsArgs, file: &std::path::Path) -> Result<ExportProgress, Failure> {
    let new = ExportProgress {
        run: args.run.clone(),
        channel: args.channel.clone(),
        purpose: args.purpose.clone(),
        segment: args.segment.clone(),
        limit: args.limit,
        ..ExportProgress::default()
    };
    let Some(known) = segment_scan::read_progress::<ExportProgress>(file)? else { return Ok(new) };
    let question = |one: &ExportProgress| ExportProgress {
        cursor: None,
        done: false,
        bytes: 0,
        reject_bytes: 0,
        counts: ExportCounts::default(),
        ..one.clone()
    };
    if question(&known) != question(&new) {
        let name = file.display();
        return Err(Failure::Usage(format!(
            "{name} is the progress file of another run or of different parameters; give the run another \
             --run and --out"
        )));
    }
    say(&format!("resuming after {}", summary(&known.counts)));
    Ok(known)
}

/// One page: everybody on it is asked, then it counts. Its lines.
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
    let found = client.query::<SegmentPage>("/v1/customers", &query)?.into_inner();
    let answers = decide_all(client, rate_limit, &found.customers, |customer| DecisionQuestion {
        channel: args.channel.as_str().into(),
        direction: Some(DirectionWord::Inbound),
        purpose: args.purpose.as_deref().map(Name::from),
        limit: Some(args.limit.into()),
        precomputed: Some(true),
        request_id: Some(format!("export:{}:{customer}", args.run)),
        ..DecisionQuestion::default()
    })?;
    let (mut lines, mut rejected) = (Vec::new(), String::new());
    let counts = &mut progress.counts;
    for (customer, answer) in found.customers.iter().zip(&answers) {
        rejected.extend(answer.reject(customer));
        match answer {
            DecideOutcome::Decided(decision) => add_line(counts, &mut lines, decision),
            DecideOutcome::Refused(_) => counts.refused += 1,
            DecideOutcome::Failed(_) => counts.failed += 1,
        }
    }
    progress.reject_bytes = rejects.add(progress.reject_bytes, rejected.as_bytes())?;
    counts.walked += found.walked as u64;
    counts.asked += answers.len() as u64;
    progress.cursor = found.next_cursor;
    progress.done = progress.cursor.is_none();
    Ok(lines)
}

/// A line for each decision that has something to show.
fn add_line(counts: &mut ExportCounts, lines: &mut Vec<u8>, decision: &TypedResponse<DecisionAnswer>) {
    if decision.items.is_empty() {
        counts.nothing += 1;
        return;
    }
    counts.exported += 1;
    lines.extend_from_slice(decision.json().to_string().as_bytes());
    lines.push(b'\n');
}

fn summary(counts: &ExportCounts) -> String {
    format!(
        "{} customers scanned, {} evaluated: {} exported, {} without an offer, {} refused, {} failed",
        format_count(counts.walked),
        format_count(counts.asked),
        format_count(counts.exported),
        format_count(counts.nothing),
        format_count(counts.refused),
        format_count(counts.failed),
    )
}
