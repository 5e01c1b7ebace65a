//! `rapport voucher`: put codes into the playbook's pools, and see how many are left.

use crate::cmd::flags::CallArgs;
use crate::cmd::import::TableArgs;
use crate::cmd::import::list::read_list;
use crate::error::Failure;
use crate::output::{Shape, Show, Table, print, print_json, say};
use clap::Subcommand;
use node_api::url::encode;
use node_api::voucher::{AddedCodesAnswer, VoucherCodes, VoucherPoolAnswer, VoucherPoolsAnswer};
use node_tables::fields::RowKind;
use serde_json::json;
use std::path::PathBuf;

/// Codes of one request.
const CODES_AT_ONCE: usize = 20_000;

/// `rapport voucher`.
#[derive(Debug, Subcommand)]
pub enum VoucherCommand {
    /// List the pools with their total, issued and remaining codes
    List,
    /// Add codes to a pool; duplicates are skipped
    Add {
        /// The pool's id in the playbook
        pool: String,
        /// A list or table (.txt, .csv, .xlsx) with one code per line, with or without a header
        file: PathBuf,
        #[command(flatten)]
        table: TableArgs,
    },
}

/// Runs one verb.
pub fn run(command: &VoucherCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.client_and_format();
    match command {
        VoucherCommand::List => {
            let answer = client.get::<VoucherPoolsAnswer>("/v1/vouchers")?;
            answer.print(shape, &render(&answer.pools));
        }
        VoucherCommand::Add { pool, file, table } => {
            let codes = read_list(file, &table.read_mapping()?, RowKind::Codes)?;
            let path = format!("/v1/vouchers/{}/codes", encode(pool));
            let (mut added, mut known, mut after) = (0, 0, None);
            for part in codes.chunks(CODES_AT_ONCE) {
                let answer = client
                    .post::<AddedCodesAnswer>(&path, &VoucherCodes { codes: part.to_vec() })?
                    .into_inner();
                added += answer.added;
                known += answer.known;
                after = Some(answer.pool);
                if codes.len() > CODES_AT_ONCE {
                    say(&format!("{} of {} codes", added + known, codes.len()));
                }
            }
            match shape {
                Shape::Json => print_json(&json!({ "added": added, "known": known, "pool": after })),
                Shape::Text => {
                    let left = after.map(|pool| pool.left).show();
                    let before = if known > 0 { format!(", {known} were duplicates") } else { String::new() };
                    print(&format!("{added} codes added to pool {pool}{before}; {left} are available"));
                }
            }
        }
    }
    Ok(())
}

fn render(pools: &[VoucherPoolAnswer]) -> String {
    let mut table = Table::new(&["pool", "codes>", "issued>", "left>", ""]);
    for pool in pools {
        let state = match (pool.left == 0, pool.low) {
            (true, _) => "empty: customers who are owed a code are waiting",
            (_, true) => "few left: add some",
            _ => "",
        };
        table.push(&[&pool.id, &pool.codes, &pool.given, &pool.left, &state]);
    }
    table.or_if_empty("the playbook has no voucher pools")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn a_pool_that_runs_dry_says_so() {
        let pool = |left: u64, low: bool| {
            fixture(json!({"id": "p", "codes": 9, "given": 9 - left, "left": left, "low": low}))
        };
        let told = render(&[pool(8, false), pool(1, true), pool(0, true)]);
        let lines: Vec<&str> = told.lines().collect();
        assert!(
            !lines[1].contains("add") && lines[2].contains("few left") && lines[3].contains("empty"),
            "{told}"
        );
    }
}
