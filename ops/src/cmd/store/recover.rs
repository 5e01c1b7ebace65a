//! `rapport store recover` and `rapport store promote`: each prints its plan, and carries it out with `--yes`.

use super::{KeyspaceArgs, keyspace_options, print_progress};
use crate::cmd::flags::optional_time;
use crate::error::Failure;
use crate::output::{print, print_json, print_status};
use clap::Args;
use node::{Keyspace, KeyspaceReport, RecoveryOptions, RecoveryOutcome};
use serde_json::json;

const RECOVERY_STEPS: &str =
    "abandon the cluster, pause all sending, reconcile the tables and raise the epoch";

/// `rapport store recover`.
#[derive(Debug, Args)]
pub struct RecoverArgs {
    #[command(flatten)]
    keyspace: KeyspaceArgs,
    /// When the backup began, or replication fell behind [default: a minute before the newest fact]
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Do not read the customers. Much faster, but those written since then may stay damaged
    #[arg(long)]
    skip_customers: bool,
    /// Confirm; without this flag nothing is changed
    #[arg(long)]
    yes: bool,
    /// Print one JSON document
    #[arg(long)]
    json: bool,
}

/// `rapport store promote`.
#[derive(Debug, Args)]
pub struct PromoteArgs {
    /// The data centre that becomes the active one
    #[arg(long, value_name = "NAME")]
    datacenter: String,
    /// For a planned move: confirm that a full repair has run since the nodes stopped
    #[arg(long)]
    repaired: bool,
    #[command(flatten)]
    recover: RecoverArgs,
}

pub(super) fn recover(args: &RecoverArgs) -> Result<(), Failure> {
    let options = keyspace_options(&args.keyspace)?;
    let recovery = args.recovery()?;
    let keyspace = Keyspace::connect(&options, print_progress).map_err(Failure::Failed)?;
    args.execute_plan(&options.keyspace, RECOVERY_STEPS, &|| keyspace.recover(&recovery))
}

pub(super) fn promote(args: &PromoteArgs) -> Result<(), Failure> {
    let PromoteArgs { datacenter: to, repaired, recover: args } = args;
    let mut options = keyspace_options(&args.keyspace)?;
    let recovery = args.recovery()?;
    options.scylla_datacenter = Some(to.clone());
    let keyspace = Keyspace::connect(&options, print_progress).map_err(Failure::Failed)?;
    let plan = keyspace.plan_promotion().map_err(Failure::Failed)?;
    let plan = plan.ok_or_else(|| {
        Failure::Failed(format!("data centre {to} is active already: start the nodes there"))
    })?;
    let from = &plan.from;
    let repair = if plan.has_tablets {
        "`nodetool cluster repair` on one server"
    } else {
        "`nodetool repair -full` on each server"
    };
    let steps = if plan.is_lost {
        format!("stop replicating to {from}, which does not answer; {RECOVERY_STEPS}; make {to} active")
    } else {
        format!("make {to} active, and keep {from} as a standby")
    };
    args.execute_plan(&options.keyspace, &steps, &|| match (plan.is_lost, *repaired) {
        (false, false) => Err(format!(
            "{from} still answers, and may have writes that {to} lacks: stop the nodes, run {repair} \
             of {to} and pass --repaired; or stop the servers of {from} to give those writes up"
        )),
        (true, true) => {
            Err(format!("{from} does not answer: start it, or leave out --repaired to give it up"))
        }
        _ => keyspace.promote(&plan, &recovery),
    })
}

impl RecoverArgs {
    fn recovery(&self) -> Result<RecoveryOptions, Failure> {
        let since = optional_time("--since", self.since.as_deref())?;
        Ok(RecoveryOptions { features: node::FEATURES, since, skips_customers: self.skip_customers })
    }

    fn execute_plan(
        &self,
        keyspace: &str,
        steps: &str,
        apply: &dyn Fn() -> Result<RecoveryOutcome, String>,
    ) -> Result<(), Failure> {
        let plan = format!("check that no node serves keyspace {keyspace}; {steps}");
        print_status(&format_args!("plan: {plan}"));
        let RecoveryOutcome { report: findings, drop_error, pending_drop } =
            if self.yes { apply().map_err(Failure::Failed)? } else { RecoveryOutcome::default() };
        if let Some(error) = drop_error {
            print_status(&format_args!("could not change the replication: {error}"));
        }
        if let Some(pending) = &pending_drop {
            print_status(&format_args!("warning: {pending}"));
        }
        if self.json {
            let statements = pending_drop.map(|pending| pending.statements).unwrap_or_default();
            print_json(&json!({
                "plan": plan, "applied": self.yes, "paused": findings.is_some(), "data": findings, "pending_statements": statements,
            }));
        } else if let Some(findings) = findings {
            print_findings(&findings);
            print(
                &"recovered, with sending paused: start the nodes with auto_rejoin or empty data directories, then run `rapport store replay`",
            );
        } else if self.yes {
            print(&"moved: start the nodes with the new scylla_datacenter");
        } else {
            print(&"nothing was changed: stop all nodes, then pass --yes");
        }
        Ok(())
    }
}

/// Each kind of damage that was found, with its count.
pub(super) fn damage(findings: &KeyspaceReport) -> Vec<String> {
    let counts = [
        ("unreadable customers", findings.unreadable),
        ("customers with a missing change", findings.missing_changes),
        ("broken decision chains", findings.broken_chains),
        ("missing timers", findings.missing_timers),
        ("customers with tags that the dictionary lacks", findings.unknown_tags),
        ("customers whose epoch is too high", findings.epochs_too_high),
    ];
    let counts =
        counts.into_iter().filter(|(_, count)| *count > 0).map(|(label, count)| format!("{label}: {count}"));
    let playbooks = findings.missing_playbooks.iter().map(|id| format!("missing playbook: {id}"));
    counts
        .chain(playbooks)
        .chain(findings.unreadable_ids.iter().map(|id| format!("unreadable: {id}")))
        .collect()
}

pub(super) fn print_findings(findings: &KeyspaceReport) {
    let newest = findings.newest_write.map_or_else(|| "none".to_owned(), |at| at.0.to_string());
    print(&format_args!("read {} customers and aliases; newest write: {newest}", findings.customers));
    damage(findings).iter().for_each(|line| print(line));
}
