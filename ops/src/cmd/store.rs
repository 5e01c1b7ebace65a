//! `rapport store`: a node's files, keyspaces in ScyllaDB, and recovery from a backup.

mod check;
mod recover;
mod replay;

use super::node::{node_failure, options_without_flags};
use crate::error::Failure;
use crate::output::{print, print_json, print_status};
use clap::{Args, Subcommand};
use node::NodeOptions;
use serde_json::json;
use std::path::{Path, PathBuf};

/// `rapport store`.
#[derive(Debug, Subcommand)]
pub enum StoreCommand {
    /// Copy the embedded store of a node, also while it runs
    #[command(
        after_help = "The copy is a data directory. A node that starts from it pauses all sending until \
         `rapport message resume all`."
    )]
    Backup {
        /// The node's data directory
        #[arg(long, env = "RAPPORT_DATA_DIR", value_name = "DIR")]
        data_dir: PathBuf,
        /// The directory to create
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Make a keyspace that was restored from snapshots ready to serve, with sending paused
    #[command(
        after_help = "Stop all nodes first. Safe to repeat. `rapport store check --data` shows the damage."
    )]
    Recover(recover::RecoverArgs),
    /// Move a keyspace to its standby data centre. If the active one is lost, also recover it and pause sending
    #[command(after_help = "Stop all nodes first, and name servers of the standby with --scylla.")]
    Promote(recover::PromoteArgs),
    /// After a restore, apply the journal: consents, blocklist entries, erasures, token revocations and issued vouchers
    #[command(
        after_help = "Needs an admin's token, and for erasures the nodes' RAPPORT_JOURNAL_KEY. Safe to repeat."
    )]
    Replay(replay::ReplayArgs),
    /// Rewrite the store of a stopped node to reclaim space and purge erased customers
    #[command(after_help = "Needs as much free disk space as the store has. An interruption loses nothing.")]
    Compact {
        /// The node's data directory
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Turn a staging copy into production, so that nodes without the option `staging` may serve it
    #[command(
        after_help = "Such nodes contact the playbook's gateways, and send the messages that are waiting. A node \
     that starts with `staging` marks the store again."
    )]
    ClearStaging {
        /// The data directory of a stopped node with the embedded store, instead of a keyspace
        #[arg(long, value_name = "DIR", conflicts_with_all = ["scylla", "keyspace"])]
        data_dir: Option<PathBuf>,
        #[command(flatten)]
        keyspace: KeyspaceArgs,
        /// Confirm; without this flag nothing is changed
        #[arg(long)]
        yes: bool,
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Create a keyspace in ScyllaDB or Cassandra, or update its schema to this version
    #[command(
        after_help = "Safe to repeat. A keyspace from before the previous minor release needs all nodes stopped, and is \
     finalised at this release. The role's name and password come from RAPPORT_SCYLLA_USER and RAPPORT_SCYLLA_PASSWORD."
    )]
    Migrate {
        #[command(flatten)]
        keyspace: KeyspaceArgs,
        /// Replication factor of a new keyspace; at most the number of servers
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=15))]
        replicas: u32,
        /// Insist on tablets for a new keyspace; they are the default from ScyllaDB 2025.4 on. An existing keyspace keeps its setting
        #[arg(long)]
        tablets: bool,
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Read the versions and settings of the ScyllaDB or Cassandra servers, and warn of what is unsafe
    #[command(
        after_help = "Exits with 1 if no server answers, a rule of the contract fails or --data finds damage. Warnings alone exit with 0."
    )]
    Check(check::CheckArgs),
    /// Copy a stopped node's data directory into a new keyspace in ScyllaDB: from a pilot to a cluster
    #[command(after_help = MOVE_HELP)]
    Export(MoveArgs),
    /// Copy a keyspace in ScyllaDB, which no node serves, into a new data directory
    #[command(after_help = MOVE_HELP)]
    Import(MoveArgs),
}

const MOVE_HELP: &str = "Copies customers with all contacts and decisions, playbooks with their times, \
 the tag dictionary and what was learned from responses. The source stays as it is. After an \
 interruption, run it again: it resumes.";

/// The source and destination of `store export` and `store import`.
#[derive(Debug, Args)]
pub struct MoveArgs {
    /// The data directory
    #[arg(long, value_name = "DIR")]
    pub data_dir: PathBuf,
    #[command(flatten)]
    pub keyspace: KeyspaceArgs,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
}

/// Selects a keyspace in ScyllaDB or Cassandra.
#[derive(Debug, Args)]
pub struct KeyspaceArgs {
    /// Contact points of the cluster, separated by commas [default: 127.0.0.1:9042]
    #[arg(long, value_name = "HOST:PORT")]
    pub scylla: Option<String>,
    /// The keyspace [default: rapport]
    #[arg(long, value_name = "NAME")]
    pub keyspace: Option<String>,
    /// The node's configuration file (YAML)
    #[arg(long, env = "RAPPORT_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
}

pub fn run(command: &StoreCommand) -> Result<(), Failure> {
    match command {
        StoreCommand::Backup { data_dir, out, json } => {
            node::back_up_store(data_dir, out).map_err(Failure::Failed)?;
            if *json {
                print_json(&json!({"backup": out.to_string_lossy()}));
            } else {
                print(&format_args!("backed up {} to {}", data_dir.display(), out.display()));
            }
            Ok(())
        }
        StoreCommand::Check(args) => check::run(args),
        StoreCommand::Recover(args) => recover::recover(args),
        StoreCommand::Promote(args) => recover::promote(args),
        StoreCommand::Replay(args) => replay::run(args),
        StoreCommand::Compact { data_dir, json } => compact(data_dir, *json),
        StoreCommand::ClearStaging { yes: false, .. } => Err(Failure::Usage(
            "nodes without staging will contact the playbook's gateways, and send the messages that are waiting. Pass --yes to confirm"
                .to_owned(),
        )),
        StoreCommand::ClearStaging { data_dir, keyspace, json, .. } => clear_staging(keyspace, data_dir.as_deref(), *json),
        StoreCommand::Migrate { keyspace, replicas, tablets, json } => {
            let mut options = keyspace_options(keyspace)?.scylla_options();
            if *tablets {
                options.tablets = node::Tablets::Enabled;
            }
            migrate(&options, *replicas, *json)
        }
        StoreCommand::Export(args) => {
            let options = keyspace_options(&args.keyspace)?;
            print_status(&format_args!(
                "copying {} into keyspace {}",
                args.data_dir.display(),
                options.keyspace
            ));
            print_copy_stats(node::export_store(&options, &args.data_dir, print_progress), args.json)
        }
        StoreCommand::Import(args) => {
            let options = keyspace_options(&args.keyspace)?;
            print_status(&format_args!(
                "copying keyspace {} into {}",
                options.keyspace,
                args.data_dir.display()
            ));
            print_copy_stats(node::import_store(&options, &args.data_dir, print_progress), args.json)
        }
    }
}

fn compact(data_dir: &Path, json: bool) -> Result<(), Failure> {
    print_status(&format_args!("compacting {}: about a minute for each 10 GB", data_dir.display()));
    let compacted = node::compact_store(data_dir).map_err(Failure::Failed)?;
    if json {
        print_json(&json!({"before_bytes": compacted.before_bytes, "after_bytes": compacted.after_bytes}));
    } else {
        let megabytes = |bytes: u64| bytes as f64 / f64::from(1 << 20);
        print(&format_args!(
            "compacted: {:.1} MB before, {:.1} MB now; nothing of erased customers is left in it",
            megabytes(compacted.before_bytes),
            megabytes(compacted.after_bytes)
        ));
    }
    Ok(())
}

fn clear_staging(keyspace: &KeyspaceArgs, data_dir: Option<&Path>, json: bool) -> Result<(), Failure> {
    let options = keyspace_options(keyspace)?;
    let was_marked = node::clear_staging(&options, data_dir).map_err(Failure::Failed)?;
    let store =
        data_dir.map_or_else(|| format!("keyspace {}", options.keyspace), |dir| dir.display().to_string());
    if json {
        print_json(&json!({"cleared": was_marked}));
    } else if was_marked {
        print(&format_args!("{store} is no longer a staging copy; start its nodes without staging"));
    } else {
        print(&format_args!("{store} is not a staging copy; nothing to do"));
    }
    Ok(())
}

fn migrate(options: &node::ScyllaOptions, replicas: u32, json: bool) -> Result<(), Failure> {
    print_status(&format_args!("migrating keyspace {} at {}", options.keyspace, options.hosts.join(",")));
    let schema = node::migrate_store(options, replicas).map_err(Failure::Failed)?;
    if json {
        print_json(&json!({
            "keyspace": options.keyspace, "from": schema.from, "to": schema.to, "applied": schema.applied,
            "version_raised": schema.has_raised_version,
        }));
        return Ok(());
    }

    let keyspace = &options.keyspace;
    if !schema.applied.is_empty() {
        let applied = schema.applied.join(", ");
        print(&format_args!("keyspace {keyspace}: version {} is now {} ({applied})", schema.from, schema.to));
    } else if !schema.has_raised_version {
        print(&format_args!("keyspace {keyspace} is at version {}; nothing to do", schema.to));
    }
    if schema.has_raised_version {
        let release = env!("CARGO_PKG_VERSION");
        print(&format_args!(
            "keyspace {keyspace} is now finalised at release {release}; older releases refuse it"
        ));
    }
    Ok(())
}

/// Prints the number of processed customers periodically.
fn print_progress(customers: u64) {
    const CUSTOMERS_PER_REPORT: u64 = 25_600;
    if customers > 0 && customers.is_multiple_of(CUSTOMERS_PER_REPORT) {
        print_status(&format_args!("{customers} customers so far"));
    }
}

fn print_copy_stats(stats: Result<node::CopyStats, String>, json: bool) -> Result<(), Failure> {
    let stats = stats.map_err(Failure::Failed)?;
    let node::CopyStats {
        customers,
        contacts,
        decisions,
        plans,
        facts,
        snapshot_bytes,
        playbooks,
        evidence,
        totals,
        due,
    } = stats;
    if json {
        print_json(&json!({
            "customers": customers, "contacts": contacts, "decisions": decisions, "plans": plans, "facts": facts,
            "snapshot_bytes": snapshot_bytes, "playbooks": playbooks, "evidence": evidence,
            "totals": totals, "due": due,
        }));
    } else {
        print(&format_args!(
            "copied {customers} customers, {contacts} contacts, {decisions} decisions, {facts} turns with facts, \
             {playbooks} playbooks, {totals} totals, {due} timers"
        ));
    }
    Ok(())
}

/// Loads the node options, and applies the keyspace flags to them.
pub fn keyspace_options(args: &KeyspaceArgs) -> Result<NodeOptions, Failure> {
    let mut options = options_without_flags(args.config.as_deref(), std::env::vars())
        .map_err(|error| node_failure(&error))?;
    options.store = node::StoreKind::Scylla;
    options.scylla = args.scylla.clone().unwrap_or(options.scylla);
    options.keyspace = args.keyspace.clone().unwrap_or(options.keyspace);
    options.check().map_err(|error| node_failure(&error))?;
    Ok(options)
}
