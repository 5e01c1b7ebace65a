//! `rapport campaign run`: starts a run, or attaches to the one with this name, and follows it to its end.
//!
//! The node tracks the progress; the local progress and reject files only mirror it.

use super::run_text::{describe_unprofiled, headline, schedule};
use super::{CampaignRunArgs, approval, run_path};
use crate::client::{CallError, Client, raw_items};
use crate::cmd::segment_scan::{self, RejectedCustomers};
use crate::error::Failure;
use crate::output::{OutputFormat, Show, ask, format_count, print, print_json, print_status};
use node_api::campaign::{CampaignAnswer, CampaignCounts, CampaignQuery, CampaignRejects};
use node_api::url::with_query;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::io::{IsTerminal, stdin};
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The contents of the progress file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct CampaignProgress {
    run: String,
    channel: String,
    purpose: String,
    segment: Option<String>,
    done: bool,
    counts: RunCounts,
    /// The length of the rejects file.
    #[serde(default)]
    reject_bytes: u64,
}

/// Customer counts by outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RunCounts {
    #[serde(rename = "walked")]
    scanned: u64,
    #[serde(rename = "not_looked_at")]
    without_profiling_consent: u64,
    #[serde(rename = "asked")]
    evaluated: u64,
    #[serde(rename = "would_be_asked")]
    would_be_evaluated: u64,
    delivered: u64,
    #[serde(skip_serializing_if = "is_zero")]
    entered: u64,
    deferred: u64,
    #[serde(rename = "nothing")]
    withheld: u64,
    /// Included in `withheld`.
    #[serde(skip)]
    control: u64,
    refused: u64,
    failed: u64,
    parts: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl RunCounts {
    pub(super) fn new(node_counts: &CampaignCounts) -> RunCounts {
        RunCounts {
            scanned: node_counts.walked,
            without_profiling_consent: node_counts.not_looked_at,
            evaluated: node_counts.asked,
            would_be_evaluated: 0,
            delivered: node_counts.delivered,
            entered: node_counts.entered,
            deferred: node_counts.deferred,
            withheld: node_counts.nothing,
            control: node_counts.reasons.get("holdout").copied().unwrap_or(0),
            refused: node_counts.refused,
            failed: node_counts.failed,
            parts: node_counts.parts,
        }
    }

    /// A one-line summary of the outcomes.
    pub(super) fn summary(&self) -> String {
        let [scanned, evaluated, delivered, deferred, withheld, refused, failed] = [
            self.scanned,
            self.evaluated,
            self.delivered,
            self.deferred,
            self.withheld,
            self.refused,
            self.failed,
        ]
        .map(format_count);
        let control = match self.control {
            0 => String::new(),
            count => format!(" ({} of them in a control group)", format_count(count)),
        };
        let outcomes = match self.entered {
            0 => {
                format!("{delivered} queued, {deferred} deferred, {withheld} withheld")
            }
            entered => format!("{} entered the journey, {withheld} did not", format_count(entered)),
        };
        format!(
            "{scanned} customers scanned, {evaluated} evaluated: {outcomes}{control}, {refused} refused, {failed} \
             failed{}",
            describe_unprofiled(self.without_profiling_consent),
        )
    }
}

/// Starts the run and follows its progress.
pub fn run(args: &CampaignRunArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let file = args.progress.clone().unwrap_or_else(|| format!("{}.campaign.json", args.run).into());
    let mut progress = open_progress(args, &file)?;
    let client = client.with_reconnects()?;
    let is_new = !run_exists(&client, &args.run)?;
    // Send the flags even if the run exists and has ended, so that the node can reject a change.
    if !progress.done || !is_new {
        if is_new {
            check_warnings(&client, args)?;
        }
        let body = args.campaign_body();
        let path =
            with_query("/v1/campaigns", &CampaignQuery { force: args.force, ..CampaignQuery::default() });
        let started = match client.post::<CampaignAnswer>(&path, &body) {
            Err(CallError::Refused(problem)) if problem.code == "not_approved" => {
                return Err(approval::submit(&client, &body)?);
            }
            started => started?,
        };
        let schedule = schedule(&started);
        if args.detach {
            started.print(
                format,
                &[headline(&started)].into_iter().chain(schedule).collect::<Vec<_>>().join("\n  "),
            );
            return Ok(());
        }
        schedule.iter().for_each(|schedule| print_status(schedule));
        follow(&client, args, &file, &mut progress, started.into_inner())?;
    }
    let counts = &progress.counts;
    match format {
        OutputFormat::Json => print_json(&json!({ "run": progress.run, "dry_run": false, "counts": counts })),
        OutputFormat::Text => print(&counts.summary()),
    }
    Ok(())
}

/// Loads the progress file if it exists, and checks that it belongs to this run.
fn open_progress(args: &CampaignRunArgs, file: &Path) -> Result<CampaignProgress, Failure> {
    let initial = CampaignProgress {
        run: args.run.clone(),
        channel: args.channel().to_owned(),
        purpose: args.purpose.clone(),
        segment: args.segment.clone(),
        ..CampaignProgress::default()
    };
    let Some(saved) = segment_scan::read_progress::<CampaignProgress>(file)? else { return Ok(initial) };
    let parameters = |progress: &CampaignProgress| {
        (progress.run.clone(), progress.channel.clone(), progress.purpose.clone(), progress.segment.clone())
    };
    if parameters(&saved) != parameters(&initial) {
        let name = file.display();
        return Err(Failure::Usage(format!(
            "{name} is the progress file of another run or of different parameters; give the run another \
             --run"
        )));
    }
    print_status(&format!("resuming after {}", saved.counts.summary()));
    Ok(saved)
}

/// Whether the node has a run of this name.
fn run_exists(client: &Client, run: &str) -> Result<bool, Failure> {
    match client.get::<IgnoredAny>(&run_path(run)) {
        Ok(_) => Ok(true),
        Err(CallError::Refused(problem)) if problem.code == "unknown_run" => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Prints warnings before a run starts. On a terminal, asks for confirmation if its effect can't be measured.
fn check_warnings(client: &Client, args: &CampaignRunArgs) -> Result<(), Failure> {
    let path = with_query("/v1/campaigns", &CampaignQuery { dry_run: true, ..CampaignQuery::default() });
    let warnings = &client.post::<CampaignAnswer>(&path, &args.campaign_body())?.warnings;
    for warning in warnings {
        print_status(&format!("warning: {}", warning.text.show()));
    }
    let is_unmeasured =
        warnings.iter().any(|warning| matches!(&*warning.code, "no_control_group" | "no_outcome"));
    if !is_unmeasured || args.yes || !stdin().is_terminal() {
        return Ok(());
    }
    if ask("start it anyway?") { Ok(()) } else { Err(Failure::Failed("not started".to_owned())) }
}

/// Prints and saves the run's progress until it ends.
fn follow(
    client: &Client,
    args: &CampaignRunArgs,
    file: &Path,
    progress: &mut CampaignProgress,
    mut run: CampaignAnswer,
) -> Result<(), Failure> {
    print_status(&format!(
        "{0} now runs in the background; Ctrl-C only ends this command, `rapport campaign pause {0}` \
         stops the run",
        args.run
    ));
    let rejects_path =
        args.rejects.clone().unwrap_or_else(|| format!("{}.campaign.rejects.ndjson", args.run).into());
    let rejects = RejectedCustomers::new(rejects_path);
    let bar = segment_scan::spinner(&args.run);
    let mut last_wait = None;
    loop {
        let previous = progress.clone();
        progress.counts = RunCounts::new(&run.counts);
        progress.done = run.state == "ended";
        if (progress.counts.refused, progress.counts.failed)
            != (previous.counts.refused, previous.counts.failed)
        {
            progress.reject_bytes = write_rejects(client, args, &rejects)?;
        }
        if *progress != previous {
            segment_scan::write_progress(file, progress)?;
        }
        let wait = describe_wait(&run);
        if wait != last_wait {
            last_wait = wait;
            last_wait.iter().for_each(|wait| bar.suspend(|| print_status(wait)));
        }
        bar.set_message(headline(&run));
        bar.tick();
        if progress.done {
            bar.finish_and_clear();
            rejects.print_location(progress.reject_bytes);
            return Ok(());
        }
        sleep(POLL_INTERVAL);
        run = client.get::<CampaignAnswer>(&run_path(&args.run))?.into_inner();
    }
}

/// What the run waits for. It is printed as a line, because a script sees no progress bar.
fn describe_wait(run: &CampaignAnswer) -> Option<String> {
    let blocker =
        run.warnings.iter().find(|warning| matches!(&*warning.code, "messages_refused" | "cannot_send"));
    let fault = blocker.map(|warning| &warning.text).or(run.trouble.as_ref().map(|failure| &failure.why));
    match (fault, &run.held_by, &run.waits_for) {
        (Some(fault), ..) => Some(format!("it is stalled: {fault}")),
        _ if run.state == "paused" => {
            Some(format!("{0} is paused: `rapport campaign resume {0}` resumes it", run.run))
        }
        (_, Some(hold), _) => Some(format!("it waits for the release of {hold}")),
        (.., Some(wait)) if wait.reason == "gateway_down" => {
            Some("it waits for its gateway, which is down".to_owned())
        }
        (.., Some(wait)) => Some(format!("it waits for {} {}", wait.describe(), wait.until.show())),
        _ => None,
    }
}

/// Rewrites the file of rejected and failed customers, and returns its length.
fn write_rejects(client: &Client, args: &CampaignRunArgs, file: &RejectedCustomers) -> Result<u64, Failure> {
    let response = client.get::<CampaignRejects>(&format!("{}/rejects", run_path(&args.run)))?;
    let lines: String = raw_items!(response.rejects).iter().map(|reject| format!("{reject}\n")).collect();
    file.truncate(0)?;
    file.append_at(0, lines.as_bytes())
}
