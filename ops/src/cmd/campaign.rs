//! `rapport campaign`: starts, follows, shows, pauses and ends campaign runs, which the cluster executes.
//!
//! Reading order: the flags (here), starting and following (`follow`), audience size (`reach`), and output (`run_text`).

mod follow;
mod approval;
mod reach;
mod launch_check;
mod run_text;

use crate::client::TypedResponse;
use crate::cmd::flags::{CallArgs, run_name};
use crate::error::Failure;
use crate::output::{OutputFormat, print};
use clap::{Args, Subcommand};
use node_api::campaign::{CampaignAnswer, CampaignBody, CampaignsAnswer, CampaignsQuery, ReachBody};
use node_api::url::encode;
use playbook::Name;
use std::path::PathBuf;

/// `rapport campaign`.
#[derive(Debug, Subcommand)]
pub enum CampaignCommand {
    /// Start a run for all customers or a segment, and show its progress
    #[command(after_help = CAMPAIGN_HELP)]
    Run(Box<CampaignRunArgs>),
    /// Approve a campaign that somebody else submitted, if the playbook has `campaign_approvals`
    Approve(approval::ApproveArgs),
    /// List runs, the newest first
    List {
        /// The number of runs, up to 200
        #[arg(long, value_name = "N")]
        limit: Option<i64>,
        /// Continue after the page that printed this cursor
        #[arg(long)]
        cursor: Option<String>,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Show a run's progress, its results and anything that blocks it
    Show(NamedRun),
    /// Pause a run and its waiting messages, even after it has evaluated its last customer
    Pause(NamedRun),
    /// Resume a paused run where it stopped
    Resume(NamedRun),
    /// End a run and cancel its deferred messages; queued messages are still sent, unless it is paused
    End {
        #[command(flatten)]
        named: NamedRun,
        /// Also cancel queued messages that have not been sent
        #[arg(long)]
        cancel: bool,
    },
}

const CAMPAIGN_HELP: &str = "The run continues in the cluster, even if this command exits or a node \
 fails. Repeat the command to reattach; a changed flag is either applied or rejected. No customer is \
 contacted or counted twice.";

/// Selects a run by name.
#[derive(Debug, Args)]
pub struct NamedRun {
    /// The run's name
    run: String,
    #[command(flatten)]
    call: CallArgs,
}

/// `rapport campaign run`.
#[derive(Debug, Args)]
pub struct CampaignRunArgs {
    /// Name of the run: 1 to 64 bytes
    #[arg(long, value_name = "NAME", value_parser = run_name)]
    pub run: String,
    /// Only customers who match this rule, such as "t.age < 30" [default: all]
    #[arg(long, value_name = "RULE")]
    pub segment: Option<String>,
    /// Only customers of this audience of the playbook
    #[arg(long, value_name = "ID")]
    pub audience: Option<Name>,
    /// The channel to send by, or `preferred`
    #[arg(long, required_unless_present = "journey")]
    pub channel: Option<String>,
    /// Enter the customers into this journey instead of sending them an offer
    #[arg(long, value_name = "ID", conflicts_with_all = ["offer", "use_case", "budget", "best_first"])]
    pub journey: Option<Name>,
    /// Purpose of the messages
    #[arg(long, default_value = "marketing")]
    pub purpose: String,
    /// Also reach customers without consent to profiling; only for service and regulatory messages
    #[arg(long)]
    pub notice: bool,
    /// Only this offer; ineligible customers are skipped. Can be repeated
    #[arg(long, value_name = "ID", conflicts_with = "use_case")]
    pub offer: Vec<Name>,
    /// Only offers of this use case
    #[arg(long, value_name = "ID")]
    pub use_case: Option<Name>,
    /// Rate limit in customers per second [default: 100]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub rate: Option<u32>,
    /// Start time, such as 2027-01-04T09:00 in the playbook's time zone [default: now]
    #[arg(long, value_name = "TIME")]
    pub start: Option<String>,
    /// End time, at which deferred messages are cancelled; a date without a time includes that day
    #[arg(long, value_name = "TIME")]
    pub end: Option<String>,
    /// Repeat by the calendar: day, week, month, "3 months", or a duration such as 14d (1m is a minute)
    #[arg(long, value_name = "INTERVAL")]
    pub every: Option<String>,
    /// Budget: the maximum number of billable message parts
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub budget: Option<u64>,
    /// Budget for messages in the playbook's currency, at the channel's cost
    #[arg(long, value_name = "AMOUNT", conflicts_with_all = ["budget", "journey"], value_parser = parse_amount)]
    pub budget_amount: Option<f64>,
    /// Spend the budget on the customers with the highest priority
    #[arg(long)]
    pub best_first: bool,
    /// Withhold this share of the eligible customers as the run's own control group, such as 0.1
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    pub control: Option<f64>,
    /// Its goal in reports: an outcome of the playbook, or `accepted` [default: derived from what it sends]
    #[arg(long, value_name = "ID")]
    pub outcome: Option<Name>,
    /// Run only at these times of day, such as 09:00-18:00. Can be repeated
    #[arg(long, value_name = "FROM-TO")]
    pub hours: Vec<String>,
    /// Run only on these days, such as mon,tue,wed
    #[arg(long, value_name = "DAYS", value_delimiter = ',')]
    pub days: Vec<String>,
    /// Preview the reach, the messages and any faults of configuration; nothing is decided or sent
    #[arg(long)]
    pub dry_run: bool,
    /// Start without confirmation, even if there is no control group or outcome to measure the effect
    #[arg(long)]
    pub yes: bool,
    /// Start despite faults of configuration, such as a marketing e-mail without an unsubscribe link
    #[arg(long)]
    pub force: bool,
    /// Start the run and exit without showing its progress
    #[arg(long)]
    pub detach: bool,
    /// File that the progress is written to [default: RUN.campaign.json]
    #[arg(long, value_name = "FILE")]
    pub progress: Option<PathBuf>,
    /// File that lists rejected and failed customers [default: RUN.campaign.rejects.ndjson]
    #[arg(long, value_name = "FILE")]
    pub rejects: Option<PathBuf>,
    #[command(flatten)]
    pub call: CallArgs,
}

impl CampaignRunArgs {
    fn channel(&self) -> &str {
        self.channel.as_deref().unwrap_or("preferred")
    }

    /// The targeting parameters, as the body of a reach request.
    fn reach_body(&self) -> ReachBody {
        ReachBody {
            segment: self.segment.clone(),
            audience: self.audience.clone(),
            channel: self.channel().into(),
            purpose: Some(self.purpose.as_str().into()),
            offers: non_empty(&self.offer),
            use_case: self.use_case.clone(),
            journey: self.journey.clone(),
            run: Some(self.run.clone()),
            notice: self.notice,
            control_share: self.control,
            ..ReachBody::default()
        }
    }

    /// The body of the request that starts the run.
    fn campaign_body(&self) -> CampaignBody {
        CampaignBody {
            rate: self.rate,
            start: self.start.clone(),
            end: self.end.clone(),
            every: self.every.clone(),
            budget: self.budget,
            budget_amount: self.budget_amount,
            control_share: self.control,
            outcome: self.outcome.clone(),
            best_first: self.best_first.then_some(true),
            hours: non_empty(&self.hours),
            days: non_empty(&self.days),
            ..self.reach_body().into_campaign(self.run.clone())
        }
    }
}

fn parse_amount(text: &str) -> Result<f64, &'static str> {
    text.parse::<f64>()
        .ok()
        .filter(|amount| amount.is_finite() && *amount > 0.0)
        .ok_or("write an amount above 0, such as 250.50")
}

fn parse_share(text: &str) -> Result<f64, &'static str> {
    text.parse::<f64>()
        .ok()
        .filter(|share| (0.0..=0.5).contains(share))
        .ok_or("write 0 to 0.5, such as 0.1 for 10 %")
}

fn non_empty<T: Clone>(values: &[T]) -> Option<Vec<T>> {
    (!values.is_empty()).then(|| values.to_vec())
}

fn run_path(run: &str) -> String {
    format!("/v1/campaigns/{}", encode(run))
}

pub fn run(command: &CampaignCommand) -> Result<(), Failure> {
    match command {
        CampaignCommand::Run(args) if args.dry_run => reach::run(args),
        CampaignCommand::Run(args) => follow::run(args),
        CampaignCommand::Approve(args) => approval::approve(args),
        CampaignCommand::List { limit, cursor, call } => {
            list(call, &CampaignsQuery { limit: *limit, cursor: cursor.clone() })
        }
        CampaignCommand::Show(args) => show(args, None),
        CampaignCommand::Pause(args) => show(args, Some("pause")),
        CampaignCommand::Resume(args) => show(args, Some("resume")),
        CampaignCommand::End { named, cancel } => show(named, Some(if *cancel { "cancel" } else { "end" })),
    }
}

fn show(args: &NamedRun, action: Option<&str>) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let path = run_path(&args.run);
    let run: TypedResponse<CampaignAnswer> = match action {
        None => client.get(&path)?,
        Some(action) => client.post_empty(&format!("{path}/{action}"))?,
    };
    run.print(format, &run_text::render_details(&run));
    Ok(())
}

fn list(call: &CallArgs, query: &CampaignsQuery) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let response = client.query::<CampaignsAnswer>("/v1/campaigns", query)?;
    response.print(format, &run_text::render_table(&response.campaigns));
    if let Some(cursor) = response.next_cursor.as_ref().filter(|_| format == OutputFormat::Text) {
        print(&format!("Older runs: rapport campaign list --cursor {cursor}"));
    }
    Ok(())
}
