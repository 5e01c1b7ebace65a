//! `rapport campaign approve`, and the draft that `campaign run` submits when the playbook requires approval.

use super::launch_check;
use crate::client::{CallError, Client};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, print, print_json};
use clap::Args;
use node_api::campaign::CampaignBody;
use node_api::campaign_draft::{CampaignDraft, CampaignDrafts, message_draft_id};
use node_api::url::encode;
use serde_json::json;

/// `rapport campaign approve`.
#[derive(Debug, Args)]
pub struct ApproveArgs {
    /// The draft's id; for one that `campaign run` submitted, the run's name
    draft: String,
    /// Show its settings, its launch check and example messages; approve nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    call: CallArgs,
}

pub fn approve(args: &ApproveArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    if args.dry_run {
        return review(&client, format, &args.draft);
    }
    let draft = client.post_empty::<CampaignDraft>(&format!("{}/approve", draft_path(&args.draft)))?;
    let next = match draft.approvals_missing {
        0 => "launch it in the console, or repeat its `rapport campaign run`".to_owned(),
        missing => format!("approvals still missing: {missing}"),
    };
    draft.print(format, &format!("{}\napproved; {next}", describe(&draft.campaign)));
    Ok(())
}

/// Submits a campaign that the node refused for lack of approval, and returns the failure to report.
pub fn submit(client: &Client, campaign: &CampaignBody) -> Result<Failure, Failure> {
    let run = &campaign.run;
    let path = draft_path(run);
    if !client.put::<CampaignDraft>(&path, campaign)?.submitted {
        client.post_empty::<CampaignDraft>(&format!("{path}/submit"))?;
    }
    Ok(Failure::Failed(format!(
        "run {run} needs approval (not_approved), and is submitted for it; have another publisher run \
         `rapport campaign approve {run}`, then repeat this command"
    )))
}

fn review(client: &Client, format: OutputFormat, id: &str) -> Result<(), Failure> {
    let drafts = client.get::<CampaignDrafts>("/v1/campaign-drafts")?.into_inner().drafts;
    let unknown = || {
        Failure::Failed(format!("there is no campaign draft {id}; it may have been launched or discarded"))
    };
    let draft = drafts.into_iter().find(|draft| draft.id == id).ok_or_else(unknown)?;
    let check = match launch_check::run(client, &draft.campaign, Some(&message_draft_id(id))) {
        Err(CallError::Refused(problem)) if problem.code == "unknown_draft" => {
            launch_check::run(client, &draft.campaign, None)
        }
        check => check,
    }?;
    match format {
        OutputFormat::Json => print_json(&json!({"draft": draft, "check": check})),
        OutputFormat::Text => {
            print(&format!("{}\n{}", describe(&draft.campaign), launch_check::describe(&check)));
        }
    }
    Ok(())
}

/// One line for each setting.
fn describe(campaign: &CampaignBody) -> String {
    let settings = json!(campaign);
    let settings = settings.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    Vec::from_iter(settings.map(|(name, value)| format!("{name}: {}", value.show()))).join("\n")
}

fn draft_path(id: &str) -> String {
    format!("/v1/campaign-drafts/{}", encode(id))
}
