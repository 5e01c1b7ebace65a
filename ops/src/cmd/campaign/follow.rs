//! `rapport campaign run`: starts a run, or attaches to the one with this name, and follows it to its end.
//!
//! The node tracks the progress; the local progress and reject files only mirror it. Given a progress file from a release in
//! which the CLI drove the run, the node resumes after its last page.

use super::run_text::{headline, hidden, schedule};
use super::{CampaignRunArgs, path_of};
use crate::client::{CallError, Client, raw_items};
use crate::cmd::segment_scan::{self, RejectedCustomers};
use crate::error::Failure;
use crate::output::{Shape, Show, format_count, print, print_json, say};
use node_api::campaign::{CampaignAnswer, CampaignCounts, CampaignQuery, CampaignRejects};
use node_api::url::with_query;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::io::{IsTerminal, stdin};
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// How often the node is asked how far it is.
const ASK_EVERY: Duration = Duration::from_millis(300);

/// How far a run has come, as it is written down.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct CampaignProgress {
    run: String,
    channel: String,
    purpose: String,
    segment: Option<String>,
    /// Where the next page begins, while this command asked every customer itself.
    cursor: Option<String>,
    done: bool,
    counts: RunCounts,
    /// The length of the file of rejects.
    #[serde(default)]
    reject_bytes: u64,
    /// What this command had counted itself before the node took over.
    #[serde(default)]
    before: RunCounts,
}

/// What became of the customers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RunCounts {
    walked: u64,
    not_looked_at: u64,
    asked: u64,
    would_be_asked: u64,
    delivered: u64,
    #[serde(skip_serializing_if = "is_zero")]
    entered: u64,
    deferred: u64,
    nothing: u64,
    /// Included in `nothing`.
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
    pub(super) fn plus(&self, node: &CampaignCounts) -> RunCounts {
        RunCounts {
            walked: self.walked + node.walked,
            not_looked_at: self.not_looked_at + node.not_looked_at,
            asked: self.asked + node.asked,
            would_be_asked: self.would_be_asked,
            delivered: self.delivered + node.delivered,
            entered: self.entered + node.entered,
            deferred: self.deferred + node.deferred,
            nothing: self.nothing + node.nothing,
            control: node.reasons.get("holdout").copied().unwrap_or(0),
            refused: self.refused + node.refused,
            failed: self.failed + node.failed,
            parts: self.parts + node.parts,
        }
    }

    /// What became of the customers, in one line.
    pub(super) fn summary(&self) -> String {
        let [walked, asked, delivered, deferred, nothing, refused, failed] =
            [self.walked, self.asked, self.delivered, self.deferred, self.nothing, self.refused, self.failed]
                .map(format_count);
        let control = match self.control {
            0 => String::new(),
            count => format!(" ({} of them in a control group)", format_count(count)),
        };
        let outcomes = match self.entered {
            0 => {
                format!("{delivered} queued, {deferred} deferred, {nothing} withheld")
            }
            entered => format!("{} entered the journey, {nothing} did not", format_count(entered)),
        };
        format!(
            "{walked} customers scanned, {asked} evaluated: {outcomes}{control}, {refused} refused, {failed} \
             failed{}",
            hidden(self.not_looked_at),
        )
    }
}

/// Begins the run and follows it.
pub fn run(args: &CampaignRunArgs) -> Result<(), Failure> {
    let (client, shape) = args.call.open();
    let file = args.progress.clone().unwrap_or_else(|| format!("{}.campaign.json", args.run).into());
    let mut progress = open_progress(args, &file)?;
    let client = client.with_reconnects()?;
    let is_new = !is_known(&client, &args.run)?;
    // A run that the node knows gets the flags even when it is over, so that it can refuse a change.
    if !progress.done || !is_new {
        let after = progress.cursor.take().filter(|_| is_new);
        if after.is_some() {
            progress.before = progress.counts.clone();
        }
        if is_new {
            check_warnings(&client, args)?;
        }
        let begun = client.post::<CampaignAnswer>("/v1/campaigns", &args.body(after))?;
        let schedule = schedule(&begun);
        if args.detach {
            begun.print(
                shape,
                &[headline(&begun)].into_iter().chain(schedule).collect::<Vec<_>>().join("\n  "),
            );
            return Ok(());
        }
        schedule.iter().for_each(|schedule| say(schedule));
        follow(&client, args, &file, &mut progress, begun.into_inner())?;
    }
    let counts = &progress.counts;
    match shape {
        Shape::Json => print_json(&json!({ "run": progress.run, "dry_run": false, "counts": counts })),
        Shape::Text => print(&counts.summary()),
    }
    Ok(())
}

/// A run that was written down, or a new one.
fn open_progress(args: &CampaignRunArgs, file: &Path) -> Result<CampaignProgress, Failure> {
    let new = CampaignProgress {
        run: args.run.clone(),
        channel: args.channel().to_owned(),
        purpose: args.purpose.clone(),
        segment: args.segment.clone(),
        ..CampaignProgress::default()
    };
    let Some(known) = segment_scan::read_progress::<CampaignProgress>(file)? else { return Ok(new) };
    let asks = |one: &CampaignProgress| {
        (one.run.clone(), one.channel.clone(), one.purpose.clone(), one.segment.clone())
    };
    if asks(&known) != asks(&new) {
        let name = file.display();
        return Err(Failure::Usage(format!(
            "{name} is the progress file of another run or of different parameters; give the run another \
             --run"
        )));
    }
    say(&format!("resuming after {}", known.counts.summary()));
    Ok(known)
}

/// Whether the node has a run of this name.
fn is_known(client: &Client, run: &str) -> Result<bool, Failure> {
    match client.get::<IgnoredAny>(&path_of(run)) {
        Ok(_) => Ok(true),
        Err(CallError::Refused(problem)) if problem.code == "unknown_run" => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Prints warnings before a run starts. On a terminal, asks for confirmation if there is no control group.
fn check_warnings(client: &Client, args: &CampaignRunArgs) -> Result<(), Failure> {
    let path = with_query("/v1/campaigns", &CampaignQuery { dry_run: true, ..CampaignQuery::default() });
    let warnings = &client.post::<CampaignAnswer>(&path, &args.body(None))?.warnings;
    for warning in warnings {
        say(&format!("warning: {}", warning.text.show()));
    }
    let is_unmeasured = warnings.iter().any(|warning| warning.code == "no_control_group");
    if !is_unmeasured || args.yes || !stdin().is_terminal() {
        return Ok(());
    }
    say(&"start it anyway? [y/N]");
    let mut answer = String::new();
    let heard = stdin().read_line(&mut answer);
    match heard.is_ok() && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes") {
        true => Ok(()),
        false => Err(Failure::Failed("not started".to_owned())),
    }
}

/// Prints and saves the run's progress until it ends.
fn follow(
    client: &Client,
    args: &CampaignRunArgs,
    file: &Path,
    progress: &mut CampaignProgress,
    mut run: CampaignAnswer,
) -> Result<(), Failure> {
    say(&format!(
        "{0} now runs in the background; Ctrl-C only ends this command, `rapport campaign pause {0}` \
         stops the run",
        args.run
    ));
    if run.state == "paused" {
        say(&format!("{0} is paused: `rapport campaign resume {0}` resumes it", args.run));
    }
    let named =
        args.rejects.clone().unwrap_or_else(|| format!("{}.campaign.rejects.ndjson", args.run).into());
    let rejects = RejectedCustomers::of(named);
    let bar = segment_scan::spinner(&args.run);
    let mut trouble = None;
    loop {
        let before = progress.clone();
        progress.counts = progress.before.plus(&run.counts);
        progress.done = run.state == "ended";
        if (progress.counts.refused, progress.counts.failed) != (before.counts.refused, before.counts.failed)
        {
            progress.reject_bytes = write_rejects(client, args, &rejects)?;
        }
        if *progress != before {
            segment_scan::write_progress(file, progress)?;
        }
        let why = run.trouble.as_ref().map(|trouble| trouble.why.clone());
        if why != trouble {
            trouble = why;
            if let Some(why) = &trouble {
                bar.suspend(|| say(&format!("it is stalled: {why}")));
            }
        }
        bar.set_message(headline(&run));
        bar.tick();
        if progress.done {
            bar.finish_and_clear();
            rejects.print_location(progress.reject_bytes);
            return Ok(());
        }
        sleep(ASK_EVERY);
        run = client.get::<CampaignAnswer>(&path_of(&args.run))?.into_inner();
    }
}

/// Writes down for whom nothing was decided; how long the file is.
fn write_rejects(client: &Client, args: &CampaignRunArgs, file: &RejectedCustomers) -> Result<u64, Failure> {
    let answer = client.get::<CampaignRejects>(&format!("{}/rejects", path_of(&args.run)))?;
    let lines: String = raw_items!(answer.rejects).iter().map(|reject| format!("{reject}\n")).collect();
    file.cut(0)?;
    file.add(0, lines.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn a_progress_file_of_an_earlier_release_is_read_and_its_counts_are_added_to() {
        let text = r#"{"run": "spring", "channel": "sms", "purpose": "marketing", "segment": null, "cursor": "42", "done": false,
            "counts": {"walked": 200, "not_looked_at": 0, "asked": 180, "would_be_asked": 0, "delivered": 170, "deferred": 0,
                       "nothing": 10, "refused": 0, "failed": 0}, "reject_bytes": 0}"#;
        let known: CampaignProgress = serde_json::from_str(text).expect("readable");
        let after =
            known.counts.plus(&fixture(json!({"walked": 60, "asked": 60, "delivered": 60, "parts": 60})));
        assert_eq!((after.walked, after.asked, after.delivered, after.nothing), (260, 240, 230, 10));
    }
}
