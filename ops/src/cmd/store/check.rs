//! `rapport store check`: checks that a ScyllaDB or Cassandra cluster can store customers safely.

use super::recover::{damage, print_findings};
use super::{KeyspaceArgs, keyspace_options, print_progress};
use crate::error::Failure;
use crate::output::{print, print_json, print_status};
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
    let inspection = node::inspect_store(&options).map_err(Failure::Failed)?;
    if !args.json {
        for (address, version) in &inspection.servers {
            print(&format_args!("server {address}: {}", version.as_deref().unwrap_or("no answer")));
        }
        inspection.warnings.iter().for_each(|warning| print(&format_args!("warning: {warning}")));
        if inspection.warnings.is_empty() {
            print(&"no warnings");
        }
    }
    let data = args.data.then(|| node::Keyspace::connect(&options, print_progress)?.check());
    let data = data.transpose().map_err(Failure::Failed)?;
    data.iter().filter(|_| !args.json).for_each(print_findings);
    let mut passed = 0;
    let mut failed = BTreeMap::new();
    if args.contract {
        print_status(&"running the store contract in a scratch keyspace rapport_check_*");
        let mut report = |rule: &'static str, failure: Option<String>| {
            print_status(&format_args!("{} {rule}", if failure.is_some() { "FAILED" } else { "ok" }));
            passed += usize::from(failure.is_none());
            failed.extend(failure.map(|reason| (rule, reason)));
        };
        node::run_store_contract(&options, &mut report).map_err(Failure::Failed)?;
    }
    if args.json {
        let contract = args.contract.then(|| json!({"passed": passed, "failed": failed}));
        print_json(
            &json!({"servers": inspection.servers, "warnings": inspection.warnings, "contract": contract, "data": data}),
        );
    } else if args.contract {
        failed.iter().for_each(|(rule, reason)| print(&format_args!("failed: {rule}: {reason}")));
        print(&format_args!("contract: {passed} rules passed, {} failed", failed.len()));
    }
    if data.is_some_and(|findings| !damage(&findings).is_empty()) {
        print_status(&"the data is damaged: stop all nodes and run `rapport store recover`");
        return Err(Failure::AlreadyPrinted);
    }
    if failed.is_empty() { Ok(()) } else { Err(Failure::AlreadyPrinted) }
}
