//! `rapport node`: runs a node in the foreground until SIGTERM or Ctrl-C. Its subcommands manage cluster membership.
//!
//! Flags override `RAPPORT_*` variables, which override the configuration file.

mod member;

use crate::error::Failure;
use crate::output::print;
use clap::{Args, ValueEnum};
use member::NodeCommand;
use node::{NodeError, NodeOptions};
use std::path::{Path, PathBuf};

/// `rapport node`. A flag wins over its RAPPORT_ variable, and that over the configuration file.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Every configuration key is also an environment variable: deadline_ms is \
     RAPPORT_DEADLINE_MS. Flags override variables, and variables override the file. `rapport node \
     --sample-config` prints every key with its default and description."
)]
pub struct NodeArgs {
    /// A cluster management command; without one, runs a node
    #[command(subcommand)]
    pub command: Option<NodeCommand>,
    /// The node's name; it must never change
    #[arg(long, value_name = "NAME")]
    pub node_id: Option<String>,
    /// Directory for the node's data
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// HTTP listen address [default: 127.0.0.1:8080]
    #[arg(long, value_name = "HOST:PORT")]
    pub http: Option<String>,
    /// Where customers are stored [default: embedded]
    #[arg(long, value_name = "STORE")]
    pub store: Option<StoreKind>,
    /// Contact points of the scylla store, separated by commas [default: 127.0.0.1:9042]
    #[arg(long, value_name = "HOST:PORT")]
    pub scylla: Option<String>,
    /// Keyspace of the scylla store [default: rapport]
    #[arg(long, value_name = "NAME")]
    pub keyspace: Option<String>,
    /// Listen address for traffic between cluster nodes; needs the scylla store
    #[arg(long, value_name = "HOST:PORT")]
    pub peer: Option<String>,
    /// Nodes of the cluster to join, separated by commas, the same for all nodes; the first one bootstraps
    /// the cluster
    #[arg(long, value_name = "HOST:PORT")]
    pub join: Option<String>,
    /// Initial playbook; used only if no playbook has ever been active
    #[arg(long, value_name = "DIR")]
    pub playbook: Option<PathBuf>,
    /// Configuration file (YAML); the same names as the flags, with underscores
    #[arg(long, env = "RAPPORT_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Print a configuration file with every key at its default, and exit
    #[arg(long)]
    pub sample_config: bool,
}

/// The storage backend for customers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum StoreKind {
    /// A file in the data directory
    Embedded,
    /// A ScyllaDB or Cassandra cluster; see `rapport store migrate`
    Scylla,
}

/// Runs the subcommand, or without one serves until shutdown.
pub fn run(mut args: NodeArgs) -> Result<(), Failure> {
    if let Some(command) = args.command.take() {
        return member::run(&command);
    }
    if args.sample_config {
        print(&NodeOptions::sample().trim_end());
        return Ok(());
    }
    let options = gather_options(args, std::env::vars()).map_err(|error| node_failure(&error))?;
    options.check().map_err(|error| node_failure(&error))?;
    node::run(options).map_err(|error| node_failure(&error))
}

fn gather_options(
    args: NodeArgs,
    variables: impl IntoIterator<Item = (String, String)>,
) -> Result<NodeOptions, NodeError> {
    let mut options = options_without_flags(args.config.as_deref(), variables)?;
    options.node_id = args.node_id.unwrap_or(options.node_id);
    options.data_dir = args.data_dir.unwrap_or(options.data_dir);
    options.http = args.http.unwrap_or(options.http);
    options.playbook_dir = args.playbook.or(options.playbook_dir);
    options.peer = args.peer.or(options.peer);
    options.join = args.join.unwrap_or(options.join);
    options.scylla = args.scylla.unwrap_or(options.scylla);
    options.keyspace = args.keyspace.unwrap_or(options.keyspace);
    options.store = match args.store {
        Some(StoreKind::Embedded) => node::StoreKind::Embedded,
        Some(StoreKind::Scylla) => node::StoreKind::Scylla,
        None => options.store,
    };
    Ok(options)
}

/// Loads the options from the configuration file and the environment.
pub fn options_without_flags(
    config: Option<&Path>,
    variables: impl IntoIterator<Item = (String, String)>,
) -> Result<NodeOptions, NodeError> {
    let from_file = match config {
        Some(path) => NodeOptions::from_file(path)?,
        None => NodeOptions::default(),
    };
    from_file.with_environment(variables)?.with_secret_files()
}

/// Maps invalid options to a usage error, and anything else to a runtime failure.
pub fn node_failure(error: &NodeError) -> Failure {
    match error {
        NodeError::Options(message) => Failure::Usage(message.clone()),
        other => Failure::Failed(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_win_over_variables_and_variables_over_the_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let config = dir.path().join("rapport.yaml");
        std::fs::write(&config, "node_id: file\nhttp: file:1\ndata_dir: file\n").expect("written");
        let args = NodeArgs {
            command: None,
            peer: None,
            join: None,
            node_id: Some("flag".to_owned()),
            data_dir: None,
            http: None,
            store: Some(StoreKind::Scylla),
            scylla: Some("flag:1,flag:2".to_owned()),
            keyspace: None,
            playbook: None,
            config: Some(config),
            sample_config: false,
        };
        let variables = [
            ("RAPPORT_NODE_ID", "variable"),
            ("RAPPORT_HTTP", "variable:1"),
            ("RAPPORT_KEYSPACE", "Not this"),
        ];
        let variables = variables.map(|(name, text)| (name.to_owned(), text.to_owned()));
        let options = gather_options(args, variables).expect("gathered");
        assert_eq!((options.node_id.as_str(), options.http.as_str()), ("flag", "variable:1"));
        assert_eq!(options.data_dir.as_os_str(), "file");
        assert_eq!((options.scylla.as_str(), options.keyspace.as_str()), ("flag:1,flag:2", "Not this"));
        let failure = node_failure(&options.check().expect_err("the keyspace name is invalid"));
        assert_eq!(failure.exit_code(), 2);
        assert!(failure.to_string().contains("keyspace"), "{failure}");
    }
}
