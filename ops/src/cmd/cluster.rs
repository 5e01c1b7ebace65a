//! `rapport cluster`: members, shard ownership and rebalancing, as seen by the queried node.

mod health;
mod rollout;

use crate::client::{CallError, Client, TypedResponse};
use crate::cmd::flags::CallArgs;
use crate::cmd::hold::hold_line;
use crate::cmd::store::KeyspaceArgs;
use crate::error::Failure;
use crate::output::{Show, Table, print, print_json, print_status, show_or};
use clap::Subcommand;
use node::{NodeOptions, Recovery, RecoveryMode};
use node_api::cluster::{
    AgreedAnswer, ClusterChangeAnswer, ClusterChangeQuery, ClusterVersionAnswer, MemberAnswer, MovePlanAnswer,
};
use node_api::job::ConsumerAnswer;
use node_api::node_status::{CertificateAnswer, ClusterAnswer, GatewayAnswer, SourceAnswer};
use serde_json::json;
use std::path::PathBuf;

/// `rapport cluster`.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show node health, quorum and recommended actions, as one node sees them
    Status(CallArgs),
    /// Ask every member for its health, and name each problem with its remedy; exits with 1 if there is one
    Check(CallArgs),
    /// Write a support bundle: all members' status, options, metrics and recent warnings, without secrets or customer data
    Bundle {
        /// The JSON file to write
        file: PathBuf,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Show the rebalancing plan: which shards should move, where and why
    Plan(CallArgs),
    /// Check that a rolling restart keeps the quorum, then drain and remove surplus nodes
    PrepareRollout {
        #[command(flatten)]
        args: rollout::RolloutArgs,
        #[command(flatten)]
        call: CallArgs,
    },
    /// Stop rebalancing; only shards whose owner is down still move
    Freeze(CallArgs),
    /// Resume rebalancing after a freeze
    Thaw(CallArgs),
    /// Show the cluster version and each node's release
    Version(CallArgs),
    /// Complete an upgrade: enables the new release's features, and cannot be undone
    Finalize(CallArgs),
    /// Abandon a cluster that lost the disks of most voters, so that a new cluster can serve its customers
    #[command(
        after_help = "Stop all of its nodes first. Afterwards start the nodes with auto_rejoin or empty data \
     directories: the first one bootstraps the new cluster, the others --join it."
    )]
    Recover {
        #[command(flatten)]
        keyspace: KeyspaceArgs,
        /// Confirm; without this flag nothing is changed
        #[arg(long)]
        yes: bool,
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
}

/// Maximum moves in text output; `--json` prints all.
const MOVES_SHOWN: usize = 20;

pub fn run(command: &ClusterCommand) -> Result<(), Failure> {
    match command {
        ClusterCommand::Status(call) => {
            let (client, format) = call.client_and_format();
            let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
            cluster.print(format, &render(&cluster, client.server()));
        }
        ClusterCommand::Check(call) => health::check(call)?,
        ClusterCommand::Bundle { file, call } => health::write_bundle(file, call)?,
        ClusterCommand::Plan(call) => {
            let (client, format) = call.client_and_format();
            let plan = client.get::<MovePlanAnswer>("/v1/cluster/plan")?;
            plan.print(format, &render_plan(&plan, client.server()));
        }
        ClusterCommand::PrepareRollout { args, call } => rollout::run(args, call)?,
        ClusterCommand::Freeze(call) => {
            request_change(call, "freeze", "frozen: only shards without a running owner move")?;
        }
        ClusterCommand::Thaw(call) => {
            request_change(call, "thaw", "thawed: shards move as planned")?;
        }
        ClusterCommand::Version(call) => show_version(call)?,
        ClusterCommand::Finalize(call) => {
            let client = call.client();
            client.post_cluster_change("/v1/cluster/finalize", &ClusterChangeQuery::default())?;
            show_version(call)?;
        }
        ClusterCommand::Recover { keyspace, yes, json } => {
            let mode = if *yes { RecoveryMode::Apply } else { RecoveryMode::DryRun };
            recover(&super::store::keyspace_options(keyspace)?, mode, *json)?;
        }
    }
    Ok(())
}

fn show_version(call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let cluster = client.get::<ClusterVersionAnswer>("/v1/cluster/version")?;
    let mut table = Table::new(&["node", "release", "supports>"]);
    for node in &cluster.nodes {
        table.push(&[&node.node, &node.release, &node.supported]);
    }
    let state = match (cluster.finalized, cluster.nodes.iter().all(|node| node.supported > cluster.version)) {
        (true, _) => "finalised",
        (false, true) => "all nodes are upgraded; run `rapport cluster finalize`, or roll back",
        (false, false) => "upgrade the remaining nodes, or roll back",
    };
    let version = cluster.version;
    let release = &cluster.release;
    cluster.print(format, &format!("cluster version {version} (release {release}): {state}\n\n{table}"));
    Ok(())
}

/// Prints the recovery plan, and executes it if confirmed.
fn recover(options: &NodeOptions, mode: RecoveryMode, json: bool) -> Result<(), Failure> {
    if mode == RecoveryMode::Apply {
        print_status(&"looking for running nodes");
    }
    let Recovery { founder, epoch, next_epoch } =
        node::recover_cluster(options, mode).map_err(Failure::Failed)?;
    let keyspace = &options.keyspace;
    let abandoned = mode == RecoveryMode::Apply;
    if json {
        print_json(&json!({
            "keyspace": keyspace, "founder": founder, "epoch": epoch, "next_epoch": next_epoch, "given_up": abandoned,
        }));
        return Ok(());
    }
    let cluster = format!("the cluster that {founder} founded on keyspace {keyspace}");
    if abandoned {
        print(&format_args!(
            "abandoned {cluster}: start its nodes with auto_rejoin or empty data directories. \
             New epochs start above {next_epoch}"
        ));
    } else {
        print(&format_args!(
            "would abandon {cluster}: its members are removed, all customers are kept. Its shards had \
             owners up to epoch {epoch}, new epochs start above {next_epoch}. Stop all of its nodes, \
             then pass --yes"
        ));
    }
    Ok(())
}

/// Prints which node's view is used, requests a change conditional on that state version, and prints `success_message`.
pub fn request_change(call: &CallArgs, action: &str, success_message: &str) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
    print_view_header(&cluster, client.server());
    let response = change(&client, action, &cluster)?;
    let warning = response.warning.as_ref().map(|warning| format!("\n{warning}")).unwrap_or_default();
    response.print(format, &format!("{success_message} (state version {}){warning}", response.state_version));
    Ok(())
}

/// Requests a change, conditional on the state version that the operator was shown.
pub fn change(
    client: &Client,
    action: &str,
    shown: &ClusterAnswer,
) -> Result<TypedResponse<ClusterChangeAnswer>, CallError> {
    let query = ClusterChangeQuery { seen: Some(shown.agreed.state_version), to: None };
    client.post_cluster_change(&format!("/v1/cluster/{action}"), &query)
}

/// Prints [`view_header`] to stderr, before a change is made.
pub fn print_view_header(cluster: &ClusterAnswer, server: &str) {
    print_status(&view_header(&cluster.node, cluster.agreed.state_version, server));
}

pub fn members_table(state: &AgreedAnswer) -> Table {
    let mut table = Table::new(&[
        "node",
        "phase",
        "votes",
        "shards>",
        "incoming>",
        "outgoing>",
        "start>",
        "silent>",
        "address",
        "zone",
    ]);
    for member in &state.members {
        // Without a quorum, the committed phase may be stale.
        let phase = if member.down && member.phase != "lost" { "down" } else { &member.phase };
        let voter_label = if state.leader.as_ref() == Some(&member.node) { "leads" } else { "yes" };
        let health = match &member.health {
            Some(health) if health.evicted => ", evicted",
            Some(_) => ", unhealthy",
            None => "",
        };
        table.push(&[
            &member.node,
            &format!("{phase}{health}{}", if member.cordoned { ", cordoned" } else { "" }),
            &if member.votes { voter_label } else { "no" },
            &member.owned_count,
            &member.incoming_count,
            &member.outgoing_count,
            &member.incarnation,
            &member.silent_ms.map(|ms| format!("{ms} ms")),
            &member.address,
            &member.zone,
        ]);
    }
    table
}

/// Identifies the responding node and its state version, since other nodes may be ahead or behind.
pub fn view_header(node: &str, state_version: u64, server: &str) -> String {
    format!("as seen by {node} at {server}, state version {state_version}")
}

/// The slowest instance of each job on each node.
fn consumers_table(consumers: &[ConsumerAnswer]) -> Option<String> {
    let mut table = Table::new(&["consumer of facts", "key", "on", "lag>"]);
    for instances in consumers.chunk_by(|left, right| (&left.node, &left.name) == (&right.node, &right.name))
    {
        let ConsumerAnswer { node, name, key, lag_ms } =
            instances.iter().max_by_key(|consumer| consumer.lag_ms)?;
        table.push(&[
            name,
            &key.as_deref().unwrap_or(""),
            node,
            &format!("{:.1} s", *lag_ms as f64 / 1_000.0),
        ]);
    }
    (!consumers.is_empty()).then(|| table.to_string())
}

fn render(cluster: &ClusterAnswer, server: &str) -> String {
    let ClusterAnswer { node, version, agreed, .. } = cluster;
    let mut table =
        Table::new(&["node", "ready", "shards>", "of>", "epoch>", "customers>", "memory>", "calls>"]);
    let megabytes = cluster.residency.bytes as f64 / f64::from(1 << 20);
    table.push(&[
        node,
        &cluster.ready,
        &cluster.owned_shards,
        &cluster.shard_count,
        &cluster.epoch,
        &cluster.residency.customers,
        &format!("{megabytes:.1} MB"),
        &cluster.calls_in_hand,
    ]);
    let commit = cluster.commit.as_ref().map(|commit| format!(" ({commit})")).unwrap_or_default();
    let header = format!(
        "as seen by {node} at {server}, version {version}{commit}, playbook {}",
        cluster.playbook.show()
    );
    let mut paragraphs = vec![header, table.to_string()];
    let misspelt: String = cluster.misspelt_rules.iter().map(|rule| format!("\n  {}", rule.show())).collect();
    if !misspelt.is_empty() {
        paragraphs.push(format!(
            "the playbook has rules that refer to unknown names, and may protect nobody:{misspelt}"
        ));
    }
    paragraphs.extend(cluster.not_ready.as_ref().map(|reason| format!("{node} is not ready: {reason}")));
    paragraphs.push(Vec::from_iter(cluster.holds.iter().map(hold_line)).join("\n"));
    paragraphs.push(Vec::from_iter(cluster.gateways.iter().filter_map(describe_gateway_outage)).join("\n"));
    paragraphs.push(Vec::from_iter(cluster.sources.iter().map(describe_source)).join("\n"));
    paragraphs.extend(consumers_table(&cluster.consumers));
    paragraphs.extend(cluster.token_warnings.iter().chain(&cluster.configuration_warnings).cloned());
    if let Some(CertificateAnswer { expires_at, warning: Some(warning) }) = &cluster.certificate {
        paragraphs.push(format!("{warning} ({})", expires_at.0));
    }
    paragraphs.extend(cluster.access_warning.as_deref().map(str::to_owned));
    if agreed.members.len() > 1 {
        paragraphs.extend([describe_consensus(cluster), members_table(agreed).to_string()]);
    }
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    paragraphs.join("\n\n")
}

/// Leader, majority and members that need attention.
fn describe_consensus(cluster: &ClusterAnswer) -> String {
    let AgreedAnswer { cluster: id, standing: membership, state_version, .. } = &cluster.agreed;
    let state = &cluster.agreed;
    let leader = show_or(&cluster.agreed.leader, "nobody");
    let mut lines = vec![
        format!("cluster {id}: {membership} here, led by {leader}, state version {state_version}"),
        describe_quorum(state),
    ];
    lines.extend(
        state.members.iter().filter(|member| member.down).map(|member| describe_down_member(cluster, member)),
    );
    lines.extend(state.members.iter().filter_map(|member| Some(member.health.as_ref()?.warning.show())));
    lines.extend(state.members.iter().filter_map(|member| {
        Some(format!("{} has no connection to {}: {}", cluster.node, member.node, member.unreached.as_ref()?))
    }));
    lines.extend(tzdata_warning(cluster));
    if state.frozen {
        lines.push(
            "frozen: only shards without a running owner move; `rapport cluster thaw` ends it".to_owned(),
        );
    }
    lines.push(format!("{} shards moving, {} paused", state.handovers.len(), state.paused.len()));
    lines.join("\n")
}

/// Describes the gateway's outage and backlog; `None` if it is up.
fn describe_gateway_outage(gateway: &GatewayAnswer) -> Option<String> {
    let GatewayAnswer { channel, waiting, .. } = gateway;
    let since = gateway.down_since?.show();
    let error = gateway.last_error.show();
    Some(format!(
        "the gateway of {channel} is down since {since}: {error}\n{waiting} messages of this node wait for it; \
         `rapport message waiting --channel {channel}` lists all"
    ))
}

/// Describes an event source's lag and, if it is stalled, the error.
fn describe_source(
    SourceAnswer { source, partitions, lag, waiting, last_error, .. }: &SourceAnswer,
) -> String {
    let summary = format!("source {source}: {partitions} partitions read here, {lag} records behind");
    match last_error {
        Some(error) => format!("{summary}\nit is stalled, with {waiting} records in flight: {error}"),
        None => summary,
    }
}

/// Reports whether there is a quorum and, if not, how to restore it.
fn describe_quorum(state: &AgreedAnswer) -> String {
    let voter_summary = format!("{} of {} voters answer", state.voters_answering, state.voters);
    if state.majority {
        let election_hint = if state.leader.is_none() { "; they elect a leader within seconds" } else { "" };
        return format!("{voter_summary}, a majority{election_hint}");
    }
    let down_voters: Vec<&str> = state
        .members
        .iter()
        .filter(|member| member.votes && member.down)
        .map(|member| &*member.node)
        .collect();
    let to_restart = if down_voters.is_empty() { "them".to_owned() } else { down_voters.join(", ") };
    format!(
        "{voter_summary}, NO MAJORITY: shards of failed nodes are not taken over, and no node can join or \
         leave\nstart {to_restart} again, with the same data directories. Only if most of them are \
         permanently lost: `rapport cluster recover`"
    )
}

/// Describes a member's outage and the remedy.
fn describe_down_member(cluster: &ClusterAnswer, member: &MemberAnswer) -> String {
    let node = &member.node;
    let since = member
        .down_since
        .map_or_else(|| format!("before {} was started", cluster.node), |at| at.0.to_string());
    let shard_status = match (member.owned_count, cluster.agreed.majority) {
        (0, _) => "other nodes own its shards".to_owned(),
        (shards, true) => format!("other nodes take over its {shards} shards"),
        (shards, false) => format!("its {shards} shards are unavailable"),
    };
    let remedy = if cluster.agreed.majority {
        format!(". Start it again; if its disk is lost, `rapport node remove {node}`")
    } else {
        String::new()
    };
    format!("{node} is down since {since}; {shard_status}{remedy}")
}

/// Warns about members whose time zone data differs from the queried node's.
fn tzdata_warning(cluster: &ClusterAnswer) -> Option<String> {
    let local_version = &cluster.time_zones;
    let describe_mismatch = |member: &MemberAnswer| {
        let version = member.time_zones.as_ref().filter(|version| *version != local_version)?;
        Some(format!("{} by {version}", member.node))
    };
    let mismatches: Vec<String> = cluster.agreed.members.iter().filter_map(describe_mismatch).collect();
    (!mismatches.is_empty()).then(|| {
        format!(
            "{} uses time zone data {local_version}, {}: local days may differ. Bring the tzdata of all machines \
             to the same version, and restart their nodes",
            cluster.node,
            mismatches.join(", ")
        )
    })
}

fn render_plan(plan: &MovePlanAnswer, server: &str) -> String {
    let moves = &plan.moves;
    let mut text = view_header(&plan.node, plan.state_version, server);
    for note in &plan.notes {
        text.push_str(&format!("\nnote: {}", note.show()));
    }
    if moves.is_empty() {
        return text + "\n\nnothing should move";
    }
    let mut table = Table::new(&["shard>", "from", "to", "why"]);
    for shard_move in moves.iter().take(MOVES_SHOWN) {
        table.push(&[&shard_move.shard, &shard_move.from, &shard_move.to, &shard_move.reason]);
    }
    text.push_str(&format!("\n\n{} shards should move\n\n{table}", moves.len()));
    if moves.len() > MOVES_SHOWN {
        text.push_str(&format!("\n... and {} more; --json shows all", moves.len() - MOVES_SHOWN));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;
    use serde_json::Value;

    fn status(cluster: &Value) -> String {
        render(&fixture(cluster.clone()), "http://h:1")
    }

    fn cluster() -> Value {
        json!({
            "node": "n1", "version": "0.1.0", "epoch": 3, "shard_count": 16384, "owned_shards": 16384,
            "residency": {"customers": 20000, "bytes": 31457280, "calls": 0}, "calls_in_hand": 2,
            "playbook": null, "ready": false,
            "agreed": {"members": [{"node": "n1"}]},
        })
    }

    #[test]
    fn status_has_one_row_and_names_the_responding_node() {
        let expected = "as seen by n1 at http://h:1, version 0.1.0, playbook -\n\n\
            node  ready  shards     of  epoch  customers   memory  calls\n\
            n1    no      16384  16384      3      20000  30.0 MB      2";
        assert_eq!(status(&cluster()), expected);
    }

    #[test]
    fn status_lists_rules_with_unknown_names() {
        let mut cluster = cluster();
        assert!(!status(&cluster).contains("protect"));
        cluster["misspelt_rules"] = json!(["cap week: c.channel is never 'smss'; did you mean sms?"]);
        let text = status(&cluster);
        assert!(
            text.ends_with("may protect nobody:\n  cap week: c.channel is never 'smss'; did you mean sms?"),
            "{text}"
        );
    }

    #[test]
    fn a_failed_gateway_is_printed_with_its_backlog() {
        let mut cluster = cluster();
        cluster["gateways"] = json!([
            {"channel": "push", "up": true, "down_since": null, "waiting": 2, "last_error": null},
            {"channel": "sms", "up": false, "down_since": "2026-03-01T03:00:00.2Z", "waiting": 12, "last_error": "nobody listens"},
        ]);
        let text = status(&cluster);
        let expected = "\n\nthe gateway of sms is down since 2026-03-01 03:00:00Z: nobody listens\n12 messages of this node wait";
        assert!(text.contains(expected) && !text.contains("push"), "{text}");
    }

    #[test]
    fn a_source_is_printed_with_its_lag_and_error() {
        let mut cluster = cluster();
        cluster["sources"] = json!([
            {"source": "calls", "partitions": 2, "lag": 0, "waiting": 0, "last_error": null},
            {"source": "usage", "partitions": 3, "lag": 120, "waiting": 7, "last_error": "topic dead: away"},
        ]);
        let expected = "\n\nsource calls: 2 partitions read here, 0 records behind\n\
            source usage: 3 partitions read here, 120 records behind\n\
            it is stalled, with 7 records in flight: topic dead: away";
        let text = status(&cluster);
        assert!(text.ends_with(expected), "{text}");
    }

    #[test]
    fn status_lists_members_and_blockers() {
        let mut cluster = cluster();
        cluster["agreed"] = json!({
            "cluster": "00ab", "standing": "member", "state_version": 9, "leader": "n2", "frozen": true,
            "handovers": [{"shard": 1}], "paused": [],
            "members": [
                {"node": "n1", "phase": "active", "cordoned": true, "votes": true, "owned_count": 8, "incoming_count": 0,
                 "outgoing_count": 1, "incarnation": 2, "address": "h:7080", "zone": "", "silent_ms": null},
                {"node": "n2", "phase": "active", "cordoned": false, "votes": true, "owned_count": 8, "incoming_count": 1,
                 "outgoing_count": 0, "incarnation": 1, "address": "h:7081", "zone": "", "silent_ms": 12},
            ],
        });
        let text = status(&cluster);
        for expected in [
            "cluster 00ab: member here, led by n2, state version 9",
            "frozen",
            "1 shards moving, 0 paused",
            "n1    active, cordoned  yes         8         0         1      2       -  h:7080",
            "n2    active            leads       8         1         0      1   12 ms  h:7081",
        ] {
            assert!(text.contains(expected), "{expected:?} in\n{text}");
        }
    }

    #[test]
    fn a_failed_node_is_printed_with_a_remedy() {
        let member = |node: &str, phase: &str, down_since: Value, shards: u32| {
            json!({"node": node, "phase": phase, "votes": true, "owned_count": shards, "down": !down_since.is_null(),
                   "down_since": down_since})
        };
        let check = |state: Value, expected: &[&str]| {
            let mut cluster = cluster();
            cluster["agreed"] = state;
            let text = status(&cluster);
            for expected in expected {
                assert!(text.contains(expected), "{expected:?} in\n{text}");
            }
        };
        let since = json!("2026-03-01T03:00:00Z");
        let none = Value::Null;
        let members = [member("n1", "active", none.clone(), 8), member("n2", "lost", since.clone(), 0)];
        check(
            json!({"leader": "n1", "voters": 3, "voters_answering": 2, "majority": true, "members": members}),
            &[
                "2 of 3 voters answer, a majority\n",
                "n2 is down since 2026-03-01T03:00:00Z; other nodes own its shards. Start it again",
                "rapport node remove n2",
            ],
        );
        let members = [member("n1", "active", none, 8), member("n2", "active", since, 8)];
        check(
            json!({"leader": null, "voters": 2, "voters_answering": 1, "majority": false, "members": members}),
            &[
                "led by nobody",
                "1 of 2 voters answer, NO MAJORITY",
                "start n2 again",
                "its 8 shards are unavailable",
                "n2    down",
            ],
        );
    }

    #[test]
    fn status_shows_the_replicated_health() {
        let mut cluster = cluster();
        cluster["agreed"] = json!({"members": [
            {"node": "n1", "phase": "active", "health": {"evicted": true, "warning": "n1 was evicted"}},
            {"node": "n2", "phase": "active", "health": {"evicted": false, "warning": "n2 keeps its shards"}},
        ]});
        let text = status(&cluster);
        for expected in
            ["n1 was evicted\nn2 keeps its shards", "n1    active, evicted", "n2    active, unhealthy"]
        {
            assert!(text.contains(expected), "{expected:?} in\n{text}");
        }
    }

    #[test]
    fn peer_problems_are_printed_with_a_remedy() {
        let mut cluster = cluster();
        cluster["time_zones"] = json!("2026b");
        cluster["certificate"] = json!({"expires_at": "2026-03-09T00:00:00Z", "warning": "it expires soon"});
        cluster["agreed"] = json!({"members": [
            {"node": "n1", "time_zones": "2026b"},
            {"node": "n2", "time_zones": "2026a", "unreached": null},
            {"node": "n3", "time_zones": null, "unreached": "its certificate has expired"},
        ]});
        let text = status(&cluster);
        for expected in [
            "it expires soon (2026-03-09T00:00:00Z)",
            "n1 has no connection to n3: its certificate has expired",
            "n1 uses time zone data 2026b, n2 by 2026a: local days may differ",
        ] {
            assert!(text.contains(expected), "{expected:?} in\n{text}");
        }
    }

    #[test]
    fn a_plan_shows_its_moves_with_reasons() {
        let plan = json!({"node": "n1", "state_version": 4, "notes": [], "moves": [
            {"shard": 7, "from": "n1", "to": "n2", "reason": "its owner is draining"}]});
        let text = render_plan(&fixture(plan), "http://h:1");
        assert!(
            text.starts_with("as seen by n1 at http://h:1, state version 4\n\n1 shards should move"),
            "{text}"
        );
        assert!(text.contains("    7  n1    n2  its owner is draining"), "{text}");
        let empty_plan = json!({"node": "n1", "state_version": 4, "notes": ["frozen"], "moves": []});
        assert!(
            render_plan(&fixture(empty_plan), "http://h:1").ends_with("note: frozen\n\nnothing should move")
        );
    }
}
