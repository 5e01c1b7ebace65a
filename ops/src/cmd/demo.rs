//! `rapport demo`: a node in this process, with a simulated history that ends now.
//!
//! The node starts with its clock in the past. Simulated customers ([`subscribers`], [`events`], [`behaviour`]) use its HTTP API day
//! by day ([`history`]) until that clock has reached the system's. Every figure in the console is counted by the node itself.

mod world;
mod playbook;
mod subscribers;
mod events;
mod behaviour;
mod gateway;
mod player;
mod campaigns;
mod history;
mod report;

use super::node::node_failure;
use crate::client::{Client, Credentials, Secret};
use crate::clock::now;
use crate::error::{Failure, file_failure};
use crate::interrupt::Interrupt;
use crate::output::{format_count, print, print_status};
use clap::Args;
use history::History;
use node::{BackgroundNode, Environment, NodeOptions, TestClock};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use world::World;

const BANNER: &str = "Demo: all customers and results are simulated.";
/// Kept small, because the node reads the timers of every shard after each clock jump.
const SHARD_COUNT: u32 = 8;
/// The simulation saturates the node, and on a slow machine it should wait rather than fail.
const DEADLINE_MS: u64 = 25_000;

/// `rapport demo`.
#[derive(Debug, Args)]
pub struct DemoArgs {
    /// How many customers to simulate
    #[arg(long, default_value_t = 3_000, value_parser = clap::value_parser!(u32).range(200..=5_000_000))]
    pub customers: u32,
    /// How many days of history to simulate before today
    #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=365))]
    pub days: u32,
    /// The same seed simulates the same customers
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// Address to listen on
    #[arg(long, default_value = "127.0.0.1:8080", value_name = "HOST:PORT")]
    pub http: String,
    /// Stop after the summary instead of serving until Ctrl-C
    #[arg(long)]
    pub exit: bool,
    /// Keep the data in this directory, or serve the demo that it already holds; by default a temporary directory
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

/// Simulates the history, prints a summary, and serves until Ctrl-C.
pub fn run(args: &DemoArgs) -> Result<(), Failure> {
    let interrupt = Interrupt::listen()?;
    let (_temporary, data_dir) = data_dir(args)?;
    let world = World::new(args.seed, args.customers, args.days, now(), playbook::compiled()?);
    // A store's clock never goes back, so a history can be played only into a new one.
    let is_new = !data_dir.join("store.db").exists();
    let simulated = TestClock::at(if is_new { world.start() } else { ::playbook::Timestamp::MAX });
    let simulated_now = simulated.clock();
    let system_now = Environment::system().clock;
    let environment =
        Environment { clock: Arc::new(move || simulated_now().min(system_now())), ..Environment::system() };
    // A node that is reachable from other machines requires a token.
    let token_file = (!is_loopback(&args.http)).then(|| data_dir.join("admin-token"));
    let options = NodeOptions {
        data_dir: data_dir.clone(),
        http: args.http.clone(),
        links_url: Some(format!("http://{}", args.http)),
        log: "error".to_owned(),
        admin_token_file: token_file.clone(),
        shard_count: SHARD_COUNT,
        deadline_ms: DEADLINE_MS,
        console_banner: Some(BANNER.to_owned()),
        ..NodeOptions::default()
    };
    let node = BackgroundNode::start_in(options, environment).map_err(|error| node_failure(&error))?;
    let serve = || {
        let client = connect(&node, token_file.as_deref())?;
        if is_new {
            let customers = format_count(args.customers.into());
            print_status(&format_args!("Simulating {} days of {customers} customers...", args.days));
            let history = History {
                refusals: std::sync::Mutex::default(),
                world: &world,
                client: &client,
                clock: &simulated,
                node: &node,
                interrupt: &interrupt,
            };
            print(&report::summary(&client, &world, &history.play()?)?);
        } else {
            print_status(&format_args!(
                "{} already holds data, which is served as it is. For a new history, name an empty directory.",
                data_dir.display()
            ));
        }
        if !args.exit {
            print(&report::ready_message(client.server(), token_file.as_deref()));
            interrupt.wait();
        }
        Ok(())
    };
    let result: Result<(), Failure> = serve();
    node.stop().map_err(|error| node_failure(&error))?;
    result
}

fn connect(node: &BackgroundNode, token_file: Option<&Path>) -> Result<Client, Failure> {
    let read =
        |file: &Path| std::fs::read_to_string(file).map_err(|error| file_failure("read", file, &error));
    let token = token_file.map(read).transpose()?.map(|token| Secret::new(&token));
    let credentials = Credentials { token, ..Credentials::default() };
    Ok(Client::with_credentials(&format!("http://{}", node.address()), credentials))
}

fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// The named directory, or a temporary one that is removed when the first value is dropped.
fn data_dir(args: &DemoArgs) -> Result<(Option<tempfile::TempDir>, PathBuf), Failure> {
    if let Some(dir) = &args.data_dir {
        return Ok((None, dir.clone()));
    }
    let created = tempfile::Builder::new().prefix("rapport-demo-").tempdir();
    let dir = created.map_err(|error| file_failure("make a directory in", &std::env::temp_dir(), &error))?;
    let path = dir.path().to_owned();
    Ok((Some(dir), path))
}
