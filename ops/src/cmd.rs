//! The CLI. Each subcommand has a module with its flags and implementation.
//!
//! This file lists the subcommands and their groups in `rapport --help`.

pub mod demo;
mod init;
pub mod node;
pub mod playbook;
mod recipe;
pub mod customer;
pub mod import;
pub mod cluster;
pub mod shard;
pub mod learning;
pub mod report;
pub mod backtest;
pub mod plan;
pub mod tags;
pub mod store;
pub mod bench;
pub mod segment_scan;
pub mod decide_many;
mod audience;
pub mod campaign;
pub mod journey;
pub mod message;
mod hold;
pub mod export;
pub mod feed;
mod hub;
mod job;
pub mod access;
pub mod audit;
pub mod blocklist;
pub mod voucher;
pub mod partner;
mod flags;
mod remote;
pub mod sample_files;

use crate::error::Failure;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use remote::Remote;

/// The sections of `rapport --help`, which group commands by the kind of user.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Getting started", &["demo", "init"]),
    ("Marketers", &["playbook", "recipe", "campaign", "journey", "customer", "voucher", "partner", "report"]),
    ("Data scientists", &["learning", "audience", "backtest", "tags"]),
    ("Integrators", &["import", "export", "feed", "hub", "plan"]),
    (
        "Operators",
        &["node", "cluster", "shard", "store", "message", "blocklist", "job", "access", "audit", "bench"],
    ),
];

/// Customer state and next best action for telecoms.
#[derive(Debug, Parser)]
#[command(name = "rapport", version = env!("BUILD_VERSION"), propagate_version = true, max_term_width = 100)]
#[command(
    after_help = "Exit codes: 0 success, 1 failure, 2 usage error. Data goes to stdout, messages to stderr."
)]
pub struct Cli {
    /// The command to run.
    #[command(subcommand)]
    pub command: Command,
}

/// The top-level subcommands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Start a node and its console with 90 days of simulated customers and campaigns
    Demo(demo::DemoArgs),
    /// Write a first playbook, optionally with the attributes of a table of customers
    Init(init::InitArgs),
    /// Run a node until Ctrl-C or SIGTERM, or manage the nodes of a cluster
    Node(Box<node::NodeArgs>),
    /// Validate, compare and activate playbooks
    #[command(subcommand)]
    Playbook(playbook::PlaybookCommand),
    /// List ready-made, tested programmes, and add one to a playbook
    #[command(subcommand)]
    Recipe(recipe::RecipeCommand),
    /// Inspect, merge or erase customers, and request decisions
    #[command(subcommand)]
    Customer(Remote<customer::CustomerCommand>),
    /// Import tags, events, contacts, consents, blocklists, audiences or offers
    #[command(subcommand)]
    Import(import::ImportCommand),
    /// Show, cancel and list the price plans issued to customers
    #[command(subcommand)]
    Plan(Remote<plan::PlanCommand>),
    /// Report tag coverage and data quality, and propose bands
    #[command(subcommand)]
    Tags(tags::TagsCommand),
    /// Inspect and import models, and find lookalike audiences
    #[command(subcommand)]
    Learning(learning::LearningCommand),
    /// Find micro-segments of buyers or of underserved customers, and lookalikes
    #[command(subcommand)]
    Audience(Remote<audience::AudienceCommand>),
    /// Report results against control groups, and KPIs over time
    #[command(subcommand)]
    Report(report::ReportCommand),
    /// Estimate the results of another playbook or policy from logged decisions
    Backtest(backtest::BacktestArgs),
    /// Check the cluster's health, freeze rebalancing, finalise an upgrade, or recover a cluster
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// List shards, and move or pause one
    #[command(subcommand)]
    Shard(Remote<shard::ShardCommand>),
    /// Back up, restore, compact, migrate and copy stores
    #[command(subcommand)]
    Store(store::StoreCommand),
    /// Load-test a node and measure throughput and latency
    #[command(subcommand)]
    Bench(bench::BenchCommand),
    /// Start, preview, monitor, pause and end campaign runs
    #[command(subcommand)]
    Campaign(campaign::CampaignCommand),
    /// See where customers are in a journey, migrate them to a newer version, or remove one
    #[command(subcommand)]
    Journey(journey::JourneyCommand),
    /// Pause sending, send a test message, list and retry unsent messages
    #[command(subcommand)]
    Message(Remote<message::MessageCommand>),
    /// Export customers, decisions, outcomes and the outbound event log
    #[command(subcommand)]
    Export(export::ExportCommand),
    /// Show feed lag and replay from an offset
    #[command(subcommand)]
    Feed(Remote<feed::FeedCommand>),
    /// List and remove the hubs of the TM Forum APIs
    #[command(subcommand)]
    Hub(Remote<hub::HubCommand>),
    /// Show the background jobs of a node
    #[command(subcommand)]
    Job(Remote<job::JobCommand>),
    /// Manage API tokens and enable authentication
    #[command(subcommand)]
    Access(Remote<access::AccessCommand>),
    /// Search and export the audit log
    Audit(audit::AuditArgs),
    /// Lift bounces or complaints that were recorded by mistake
    #[command(subcommand)]
    Blocklist(Remote<blocklist::BlocklistCommand>),
    /// Add voucher codes to pools and show how many are left
    #[command(subcommand)]
    Voucher(Remote<voucher::VoucherCommand>),
    /// Submit and review partners' offer proposals
    #[command(subcommand)]
    Partner(Remote<partner::PartnerCommand>),
}

/// Parses the command line. Exits after `--help`, `--version` or a usage error.
pub fn parse() -> Cli {
    Cli::from_arg_matches(&grouped_command().get_matches()).unwrap_or_else(|error| error.exit())
}

/// The command line with grouped help. clap has headings for flags only, so the template lists the commands.
fn grouped_command() -> clap::Command {
    let command = Cli::command();
    let mut lines = vec!["{about-with-newline}\n{usage-heading} {usage}".to_owned()];
    for (heading, names) in GROUPS {
        lines.push(format!("\n{heading}:"));
        for subcommand in names.iter().filter_map(|name| command.find_subcommand(name)) {
            let about = subcommand.get_about().map(ToString::to_string).unwrap_or_default();
            lines.push(format!("  {:<12}{about}", subcommand.get_name()));
        }
    }
    lines.push("\nOptions:\n{options}{after-help}".to_owned());
    command.help_template(lines.join("\n"))
}

/// Runs the selected subcommand.
pub fn run(cli: Cli) -> Result<(), Failure> {
    match cli.command {
        Command::Demo(args) => demo::run(&args),
        Command::Init(args) => init::run(&args),
        Command::Node(args) => node::run(*args),
        Command::Playbook(command) => playbook::run(command),
        Command::Recipe(command) => recipe::run(&command),
        Command::Customer(Remote(command, call)) => customer::run(command, &call),
        Command::Import(command) => import::run(&command),
        Command::Cluster(command) => cluster::run(&command),
        Command::Shard(Remote(command, call)) => shard::run(&command, &call),
        Command::Plan(Remote(command, call)) => plan::run(&command, &call),
        Command::Tags(command) => tags::run(&command),
        Command::Learning(command) => learning::run(&command),
        Command::Audience(Remote(command, call)) => audience::run(command, &call),
        Command::Report(command) => report::run(&command),
        Command::Backtest(args) => backtest::run(&args),
        Command::Store(command) => store::run(&command),
        Command::Bench(command) => bench::run(&command),
        Command::Campaign(command) => campaign::run(&command),
        Command::Journey(command) => journey::run(&command),
        Command::Message(Remote(command, call)) => message::run(&command, &call),
        Command::Export(command) => export::run(&command),
        Command::Feed(Remote(command, call)) => feed::run(&command, &call),
        Command::Hub(Remote(command, call)) => hub::run(&command, &call),
        Command::Job(Remote(command, call)) => job::run(&command, &call),
        Command::Access(Remote(command, call)) => access::run(&command, &call),
        Command::Audit(args) => audit::run(&args),
        Command::Blocklist(Remote(command, call)) => blocklist::run(&command, &call),
        Command::Voucher(Remote(command, call)) => voucher::run(&command, &call),
        Command::Partner(Remote(command, call)) => partner::run(&command, &call),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn help_lists_every_command_in_exactly_one_group() {
        let command = Cli::command();
        let mut declared: Vec<&str> = command
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
            .map(clap::Command::get_name)
            .collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        declared.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, declared);
        let help = grouped_command().render_help().to_string();
        assert!(help.contains("\nOperators:\n  node "), "{help}");
        for name in declared {
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name} in {help}");
        }
    }

    #[test]
    fn valid_commands_parse_and_others_are_usage_errors() {
        let check = |line: &str, is_valid: bool| {
            let args = std::iter::once("rapport").chain(line.split_whitespace());
            assert_eq!(Cli::try_parse_from(args).is_ok(), is_valid, "{line}");
        };
        check("demo", true);
        check("demo --customers 20000 --seed 7 --http 127.0.0.1:8080 --exit --data-dir d", true);
        check("demo --customers 3", false);
        check("demo --days 3", true);
        check("demo --days 0", false);
        check("node --node-id n1 --data-dir d --store embedded --playbook p --config c.yaml", true);
        check("node --store oracle", false);
        check("node --store scylla --scylla a:9042,b:9042 --keyspace rapport", true);
        check("store migrate --scylla a:9042 --keyspace rapport --replicas 3 --json", true);
        check("store migrate --replicas 0", false);
        check("store export --data-dir d --scylla a:9042 --keyspace k", true);
        check("store import --data-dir d --json", true);
        check("store import", false);
        check("playbook validate p", true);
        check("playbook apply p --at 2026-03-01T00:00:00Z --server http://h:1 --json", true);
        check("playbook rollback", false);
        check("customer decide c-1 --channel app --direction outbound --placement x --why-not y", true);
        check("customer decide c-1", false);
        check("customer explain c-1 d-1 --offer data-xl --json", true);
        check("customer explain c-1", false);
        check("customer erase c-1", true);
        check("customer override pin c-1 data-xl --reason r --by b --until t", true);
        check("customer override block c-1 data-xl --reason r --by b", false);
        check("customer override remove c-1 data-xl --json", true);
        check("customer alias add c-1 msisdn:1 --line l --json", true);
        check("customer alias remove c-1 msisdn:1", true);
        check("customer alias add c-1", false);
        check("customer merge c-1 --from c-2 --merge-id m", true);
        check("customer merge c-1 --from c-2", false);
        check("customer unmerge c-1 --merge-id m --json", true);
        check("import tags f.csv --mapping m --source s --as-of t --rejects r", true);
        check("import events f.csv --mapping m --dry-run", true);
        check("import consents f.csv --at t --source s", true);
        check("import offers f.csv --out d --mapping m --json", true);
        check("import offers f.csv", false);
        check("plan show c-1 --at 2026-03-01T00:00:00Z --json", true);
        check("plan cancel c-1 p-1 --reason moved", true);
        check("plan cancel c-1", false);
        check("plan list --json", true);
        check("tags quality --group billing --use-case sports --json", true);
        check("tags bands spend --count 5", true);
        check("tags bands spend --count 1", false);
        check("import events a.csv b.csv --history --only spend,usual", true);
        check("cluster status --json", true);
        check("learning show --offer data-xl --limit 20 --json", true);
        check("learning show --limit 0", false);
        check("audience discover --offer tv --json", true);
        check("audience discover --underserved --threshold 0.02 --channel app", true);
        check("audience discover --offer tv --threshold 0.02", false);
        check("audience discover", false);
        check("report use_case sports --from 2026-01-01 --to 2026-01-31 --against universal --csv", true);
        check("report experiment x --json", true);
        check("report offer", false);
        check("report cats x", false);
        check("report kpis --by offer --csv", true);
        check("backtest --log l --policy p --json", true);
        check("backtest --log l", false);
        check("backtest d --from 2026-01-01T00:00:00Z --to 2026-02-01T00:00:00Z --json", true);
        check("backtest", false);
        check("backtest d --log l --policy p", false);
        check("cluster plan --json", true);
        check("cluster freeze", true);
        check("cluster thaw --server http://h:1", true);
        check("node --store scylla --peer h:7080 --join a:7080,b:7080", true);
        check("node list --json", true);
        check("node drain n2", true);
        check("node remove n2 --json", true);
        check("node cordon", false);
        check("node --node-id n1 list", false);
        check("shard list --node n1", true);
        check("shard move 7 --to n2", true);
        check("shard move 7", false);
        check("shard pause 7", true);
        check(
            "campaign run --run r --segment t.a --channel sms --purpose marketing --rate 9 --dry-run",
            true,
        );
        check("campaign run --run r --channel sms --progress p --rejects q --json", true);
        check(
            "campaign run --run r --channel sms --offer a --offer b --every 7d --hours 09:00-18:00 --days mon,tue",
            true,
        );
        check("campaign run --run r --channel sms --offer a --use-case b", false);
        check("campaign run --channel sms", false);
        check("campaign approve r --dry-run", true);
        check("campaign list --json", true);
        check("campaign show r --json", true);
        check("campaign pause r", true);
        check("campaign resume r", true);
        check("campaign end r", true);
        check("campaign end r --cancel", true);
        check("campaign run --run r --channel sms --every month --budget 9 --best-first --audience a", true);
        check("campaign run --run r --journey j", true);
        check("campaign run --run r --journey j --offer a", false);
        check("campaign run --run r", false);
        check("message pause --run r --reason x", true);
        check("message resume all", true);
        check("customer history ann", true);
        check("customer decide ann --dry-run", true);
        check("import attributes file.csv", true);
        check("message waiting --channel sms --json", true);
        check("feed list --json", true);
        check("feed replay dwh --after p", true);
        check("feed replay dwh --from-start --json", true);
        check("feed replay dwh", false);
        check("feed replay dwh --after p --from-start", false);
        check(
            "access token create --name crm --role ingest --rate 100 --expires-at 2027-03-01T00:00:00Z",
            true,
        );
        check("access token create --name sms --role channel --channels sms,push --team crm --json", true);
        check("access token create --name crm", false);
        check("access token list --json", true);
        check("access token revoke t-1", true);
        check("access token rotate t-1", true);
        check("audit --who ann --customer c-1 --from 2026-03-01T00:00:00Z --limit 20 --json", true);
        check("audit --out audit.ndjson", true);
        check("cluster status --server https://h:1", true);
        check("cluster status --server h:1", false);
        check("bench", false);
        check("bench world d --offers 20000 --dictionary 90000 --seed 7", true);
        check("bench fill --customers 1000 --tags 600 --consents 10", true);
        check(
            "bench run --rate 2000 --mix event=1 --seconds 10 --warm-up 0 --zipf 0 --pid 1,2 --plot p.svg --json",
            true,
        );
        check("bench run --chaos x", false);
    }

    #[test]
    fn help_and_column_headings_use_the_standard_terms() {
        let mut texts = Vec::new();
        let mut commands = vec![Cli::command()];
        while let Some(mut command) = commands.pop() {
            commands.extend(command.get_subcommands().cloned());
            texts.push(command.render_long_help().to_string());
        }
        let mut paths = vec![std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src/cmd")];
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
            } else {
                let source = std::fs::read_to_string(path).unwrap();
                let tables = source.split("Table::new(&[").skip(1);
                texts.extend(tables.map(|rest| rest.split(']').next().unwrap().to_owned()));
            }
        }
        let avoided =
            "asked|question|read out|told|in force|in hand|walk|mistakes|of per |: per |\"each|\"a |\"95 %\"";
        let violations =
            Vec::from_iter(texts.iter().filter(|text| avoided.split('|').any(|word| text.contains(word))));
        assert!(texts.len() > 150 && violations.is_empty(), "{violations:#?} of {}", texts.len());
    }
}
