//! `rapport cluster prepare-rollout`: the check and the scale-in that precede a rolling restart. The Helm chart runs it as a hook.
//!
//! Each step follows from the cluster's current state, so an interrupted run can be repeated. It starts and stops no process.
//!
//! The chart may run an earlier release of this command, so it passes no flags that the previous release lacks.

use crate::client::CallError;
use crate::cmd::flags::CallArgs;
use crate::cmd::node::options_without_flags;
use crate::error::Failure;
use crate::output::{print, print_json, print_status};
use clap::Args;
use node::StoreKind;
use node_api::cluster::{AgreedAnswer, ClusterVersionAnswer, MemberAnswer, voter_count};
use node_api::node_status::ClusterAnswer;
use node_api::url::encode;
use playbook::base::version::ClusterVersion;
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Polls without a change of the cluster's state before the command gives up: at least a minute.
const IDLE_POLLS_MAX: u32 = 240;
/// The smallest cluster that tolerates a restart.
const TOLERANT_SIZE_MIN: usize = 3;

/// `rapport cluster prepare-rollout`.
#[derive(Debug, Args)]
pub struct RolloutArgs {
    /// The start of the nodes' names, before their number: `rapport-` for rapport-0, rapport-1 and so on
    #[arg(long)]
    prefix: String,
    /// The new number of nodes; members with this number or a higher one are drained and removed
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    replicas: u16,
    /// Succeed even if the quorum is at risk, no node answers, or members can't be removed. A release that is too old is still refused
    #[arg(long)]
    force: bool,
    /// The nodes' configuration file. If it or RAPPORT_STORE names the scylla store, that is checked when no node answers
    #[arg(long, env = "RAPPORT_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
}

enum Step<'a> {
    Change { action: &'static str, node: &'a str },
    Wait(String),
    Done,
}

/// Checks the release and the quorum, and removes the surplus members.
pub fn run(args: &RolloutArgs, call: &CallArgs) -> Result<(), Failure> {
    let mut removed = Vec::new();
    let prepared = match call.client().get::<ClusterVersionAnswer>("/v1/cluster/version") {
        Ok(cluster) => {
            check_release(cluster.version, &cluster.release)?;
            prepare(args, call, &mut removed)
        }
        Err(call_error) => match options_without_flags(args.config.as_deref(), std::env::vars()) {
            Ok(options) if options.store == StoreKind::Scylla => {
                let finalized = node::finalized_release(&options);
                if let Ok(Some(release)) = &finalized {
                    check_release(release.version, &release.name)?;
                }
                check_stopped(&call_error, finalized.and_then(|_| node::find_serving_node(&options)))
            }
            Ok(_) => Err(call_error.into()),
            Err(error) => check_stopped(&call_error, Err(error.to_string())),
        },
    };
    match prepared {
        Err(error) if args.force => print_status(&format_args!("ignored because of --force: {error}")),
        Err(error) => {
            return Err(Failure::Failed(format!(
                "{error}\nTo roll out anyway, pass --force (with Helm: --set rollout.force=true)"
            )));
        }
        Ok(()) => {}
    }
    match (call.json, removed.is_empty()) {
        (true, _) => print_json(&json!({"removed": removed})),
        (false, true) => print(&"the rollout can start"),
        (false, false) => print(&format_args!("removed {}; the rollout can start", removed.join(", "))),
    }
    Ok(())
}

/// Nodes of this release would exit on a cluster that has been finalised at a later one.
fn check_release(cluster_version: u16, finalized_release: &str) -> Result<(), Failure> {
    if ClusterVersion(cluster_version).is_supported() {
        return Ok(());
    }
    Err(Failure::Failed(format!(
        "release {} is too old: the upgrade to {finalized_release} has been finalised, and only a restore undoes that. Keep \
         {finalized_release} or a later release",
        env!("CARGO_PKG_VERSION")
    )))
}

/// A cluster that is stopped, or does not exist yet, has no quorum to lose. One that is merely unreachable has.
fn check_stopped(
    call_error: &CallError,
    serving_node: Result<Option<String>, String>,
) -> Result<(), Failure> {
    match serving_node {
        Ok(None) => {
            print_status(&"no node serves the keyspace, so there is no quorum to check");
            Ok(())
        }
        Ok(Some(node)) => Err(Failure::Failed(format!(
            "{node} is running, but the quorum could not be checked. Its cluster may have no majority, or --server is wrong: {call_error}"
        ))),
        Err(error) => {
            Err(Failure::Failed(format!("{call_error}\nThe keyspace could not be read either: {error}")))
        }
    }
}

fn prepare(args: &RolloutArgs, call: &CallArgs, removed: &mut Vec<String>) -> Result<(), Failure> {
    let mut version = None;
    let mut idle_polls = 0;
    loop {
        // Reconnect each time, because a load balancer may have routed to a node that has since been removed.
        let client = call.client();
        let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
        let waits_for = match args.next_step(&cluster.agreed).map_err(Failure::Failed)? {
            Step::Done => return Ok(()),
            Step::Wait(condition) => condition,
            Step::Change { action, node } => {
                match super::change(&client, &format!("nodes/{}/{action}", encode(node)), &cluster) {
                    Ok(_) => {
                        print_status(&format_args!("{action} {node}"));
                        removed.extend((action == "remove").then(|| node.to_owned()));
                    }
                    Err(CallError::Refused(problem))
                        if problem.status == 503 || problem.code == "outdated" => {}
                    Err(error) => return Err(error.into()),
                }
                format!("the cluster to {action} {node}")
            }
        };
        let current_version = Some(cluster.agreed.state_version);
        idle_polls = if current_version > version { 0 } else { idle_polls + 1 };
        version = version.max(current_version);
        if idle_polls > IDLE_POLLS_MAX {
            return Err(Failure::Failed(format!(
                "timed out waiting for {waits_for}; see `rapport cluster status` and `rapport cluster plan`"
            )));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

impl RolloutArgs {
    /// All surplus members are drained before the first is removed. Shards then move once, and a removed node still knows their
    /// owners when it forwards its last requests.
    fn next_step<'a>(&self, state: &'a AgreedAnswer) -> Result<Step<'a>, String> {
        if state.standing != "member" {
            return Ok(Step::Wait("--server to lead to a member of the cluster".to_owned()));
        }
        if !state.majority {
            return Err(super::describe_quorum(state));
        }
        if state.leader.is_none() {
            return Ok(Step::Wait("a leader".to_owned()));
        }
        if state.members.iter().all(|member| self.ordinal(member).is_none()) {
            return Err(format!("no member is named {}NUMBER; check --prefix and --server", self.prefix));
        }
        let (surplus, remaining): (Vec<_>, Vec<_>) =
            state.members.iter().partition(|member| self.ordinal(member) >= Some(self.replicas.into()));
        // Removing a running member is a risk of its own, which comes before any replacement.
        let replaced_first = if surplus.iter().any(|member| is_up(member)) {
            Vec::new()
        } else {
            self.replaced_first(&remaining)
        };
        if !self.force {
            self.check_quorum(&remaining, &replaced_first)?;
        }
        let find = |matches: fn(&MemberAnswer) -> bool| {
            surplus.iter().copied().find(|member| matches(member)).map(|member| member.node.as_str())
        };
        Ok(if let Some(node) = find(|member| member.phase == "active") {
            Step::Change { action: "drain", node }
        } else if let Some(node) = find(|member| member.owned_count + member.incoming_count > 0) {
            Step::Wait(format!("the shards of {node} to move"))
        } else if let Some(node) = find(|member| member.phase == "left" && member.votes) {
            Step::Wait(format!("{node} to hand over its vote"))
        } else if let Some(node) =
            find(|member| member.down).or_else(|| find(|member| member.phase != "left"))
        {
            Step::Change { action: "remove", node }
        } else if !self.force && !has_spare_voter(&state.members, &replaced_first) {
            Step::Wait("other members to replace the voters that are down".to_owned())
        } else {
            Step::Done
        })
    }

    /// The members that are down and numbered above all running ones, as a failed rollout leaves them. A StatefulSet replaces pods from the
    /// highest number down and waits for each, so they are back before a running member stops.
    fn replaced_first<'a>(&self, members: &[&'a MemberAnswer]) -> Vec<&'a str> {
        let highest_up =
            members.iter().filter(|member| is_up(member)).map(|member| self.ordinal(member)).max().flatten();
        let above = members.iter().filter(|member| self.ordinal(member) > highest_up);
        above.map(|member| member.node.as_str()).collect()
    }

    /// Fails unless a majority of the future voters remains while one more member restarts.
    fn check_quorum(&self, remaining: &[&MemberAnswer], replaced_first: &[&str]) -> Result<(), String> {
        let is_needed = |member: &&MemberAnswer| {
            member.phase != "left" || self.ordinal(member).is_some_and(|number| number < TOLERANT_SIZE_MIN)
        };
        let will_be_up =
            |member: &&MemberAnswer| is_up(member) || replaced_first.contains(&member.node.as_str());
        let (up, down): (Vec<_>, Vec<_>) = remaining.iter().copied().filter(is_needed).partition(will_be_up);
        let voters = voter_count(up.len() + down.len());
        // With no member down, even a cluster of one or two nodes may proceed.
        if down.is_empty() || up.len() > voters / 2 + 1 {
            return Ok(());
        }
        let names = Vec::from_iter(down.iter().map(|member| member.node.as_str())).join(", ");
        Err(format!(
            "restarting a node would lose the quorum: only {} of {} members serve. Start or replace {names} first",
            up.len(),
            up.len() + down.len()
        ))
    }

    fn ordinal(&self, member: &MemberAnswer) -> Option<usize> {
        member.node.strip_prefix(&self.prefix)?.parse().ok()
    }
}

fn is_up(member: &MemberAnswer) -> bool {
    !member.down && matches!(&*member.phase, "active" | "draining")
}

/// Whether the current voters keep their majority during a restart. Members without a vote are no help until they are promoted.
fn has_spare_voter(members: &[MemberAnswer], replaced_first: &[&str]) -> bool {
    let voters = members.iter().filter(|member| member.votes).count();
    let will_be_up = |member: &&MemberAnswer| !member.down || replaced_first.contains(&member.node.as_str());
    let up = members.iter().filter(|member| member.votes).filter(will_be_up).count();
    up == voters || up > voters / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    /// Describes the next step. `members` has one letter per member: `a` active, `j` joining, `x` lost, `D` and `d` draining with and
    /// without shards, `R` and `r` removed voter and non-voter, `l` active learner, `y` lost learner.
    fn step(members: &str, prefix: &str, replicas: u16, force: bool) -> String {
        let member = |(number, letter): (usize, char)| {
            let phase = match letter {
                'a' | 'l' => "active",
                'j' => "joining",
                'x' | 'y' => "lost",
                'D' | 'd' => "draining",
                _ => "left",
            };
            json!({"node": format!("n{number}"), "phase": phase, "down": "xy".contains(letter), "votes": !"lry".contains(letter),
                   "owned_count": u8::from("aD".contains(letter))})
        };
        let members = Vec::from_iter(members.chars().enumerate().map(member));
        let state: AgreedAnswer =
            fixture(json!({"standing": "member", "leader": "n0", "majority": true, "members": members}));
        let args = RolloutArgs { prefix: prefix.to_owned(), replicas, force, config: None };
        match args.next_step(&state) {
            Ok(Step::Change { action, node }) => format!("{action} {node}"),
            Ok(Step::Wait(text)) | Err(text) => text,
            Ok(Step::Done) => "done".to_owned(),
        }
    }

    #[test]
    fn surplus_members_leave_in_order_unless_the_quorum_is_at_risk() {
        for (members, replicas, expected) in [
            ("a", 1, "done"),
            ("aaarr", 5, "done"),
            ("aaaaa", 3, "drain n3"),
            ("aaada", 3, "drain n4"),
            ("aaadD", 3, "the shards of n4"),
            ("aaadx", 3, "remove n4"),
            ("aaaRd", 3, "n3 to hand over its vote"),
            ("aaarj", 3, "remove n4"),
            ("aaarr", 3, "done"),
            ("aaaaaaaaaaa", 10, "drain n10"),
            ("axa", 3, "only 2 of 3 members serve. Start or replace n1"),
            ("axa", 5, "lose the quorum"),
            ("aja", 3, "lose the quorum"),
            ("ara", 3, "lose the quorum"),
            ("axal", 4, "replace the voters"),
            ("ayaa", 4, "done"),
            ("axxaallll", 9, "replace the voters"),
            ("ayyaaaall", 9, "done"),
            ("axaaa", 5, "done"),
            ("axaaa", 3, "lose the quorum"),
            ("axxaa", 5, "replace n1, n2"),
            ("aax", 3, "done"),
            ("aaj", 3, "done"),
            ("aax", 5, "done"),
            ("aaaxx", 5, "done"),
            ("axaax", 5, "done"),
            ("aaxaa", 3, "lose the quorum"),
        ] {
            let actual = step(members, "n", replicas, false);
            assert!(actual.contains(expected), "{members} to {replicas}: {actual}");
        }
        assert_eq!(step("axaaa", "n", 3, true), "drain n3");
        assert!(step("aaa", "rapport-", 1, false).contains("check --prefix"));
    }
}
