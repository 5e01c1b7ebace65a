//! `rapport store check`: whether a ScyllaDB or Cassandra cluster is fit to keep customers.

use super::recover::{damage, print_findings};
use super::{KeyspaceArgs, keyspace_options, say_progress};
use crate::error::Failure;
use crate::output::{print, print_json, say};
use clap::Args;
use serde_json::json;
use std::collections::BTreeMap;

/// `rapport store check`.
#[derive(Debug, Args)]
pub struct CheckArgs {
    #[command(flatten)]
    keyspace: KeyspaceArgs,
    /// Also run the store contract in a scratch keyspace, which is dropped afterwards. Takes minutes, and a role that may create keyspaces
    #[arg(long)]
    contract: bool,
    /// Also read all customers of a restored keyspace, and report the damage and the time of the newest write
    #[arg(long)]
    data: bool,
    /// Print one JSON document
    #[arg(long)]
    json: bool,
}

pub(super) fn run(args: &CheckArgs) -> Result<(), Failure> {
    let options = keyspace_options(&args.keyspace)?;
    let found = node::inspect_store(&options).map_err(Failure::Failed)?;
    if !args.json {
        for (address, version) in &found.servers {
            print(&format_args!("server {address}: {}", version.as_deref().unwrap_or("no answer")));
        }
        found.warnings.iter().for_each(|warning| print(&format_args!("warning: {warning}")));
        if found.warnings.is_empty() {
            print(&"no warnings");
        }
    }
    let data = args.data.then(|| node::Keyspace::connect(&options, say_progress)?.check());
    let data = data.transpose().map_err(Failure::Failed)?;
    data.iter().filter(|_| !args.json).for_each(print_findings);
    let (mut passed, mut failed) = (0, BTreeMap::new());
    if args.contract {
        say(&"running the store contract in a scratch keyspace rapport_check_*");
        let mut report = |rule: &'static str, failure: Option<String>| {
            say(&format_args!("{} {rule}", if failure.is_some() { "FAILED" } else { "ok" }));
            passed += usize::from(failure.is_none());
            failed.extend(failure.map(|why| (rule, why)));
        };
        node::run_store_contract(&options, &mut report).map_err(Failure::Failed)?;
    }
    if args.json {
        let contract = args.contract.then(|| json!({"passed": passed, "failed": failed}));
        print_json(
            &json!({"servers": found.servers, "warnings": found.warnings, "contract": contract, "data": data}),
        );
    } else if args.contract {
        failed.iter().for_each(|(rule, why)| print(&format_args!("failed: {rule}: {why}")));
        print(&format_args!("contract: {passed} rules passed, {} failed", failed.len()));
    }
    if data.is_some_and(|found| !damage(&found).is_empty()) {
        say(&"the data is damaged: stop all nodes and run `rapport store recover`");
        return Err(Failure::AlreadyPrinted);
    }
    if failed.is_empty() { Ok(()) } else { Err(Failure::AlreadyPrinted) }
}
