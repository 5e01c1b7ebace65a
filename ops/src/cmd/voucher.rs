//! `rapport voucher`: adds codes to voucher pools and lists their stock.

use crate::cmd::flags::CallArgs;
use crate::cmd::import::TableArgs;
use crate::cmd::import::list::read_list;
use crate::error::Failure;
use crate::output::{OutputFormat, Show, Table, print, print_json, print_status};
use clap::Subcommand;
use node_api::url::encode;
use node_api::voucher::{AddedCodesAnswer, VoucherCodes, VoucherPoolAnswer, VoucherPoolsAnswer};
use node_tables::fields::RowKind;
use serde_json::json;
use std::path::PathBuf;

const CODES_PER_REQUEST: usize = 20_000;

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

pub fn run(command: &VoucherCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    match command {
        VoucherCommand::List => {
            let response = client.get::<VoucherPoolsAnswer>("/v1/vouchers")?;
            response.print(format, &render(&response.pools));
        }
        VoucherCommand::Add { pool, file, table } => {
            let codes = read_list(file, &table.read_mapping()?, RowKind::Codes)?;
            let path = format!("/v1/vouchers/{}/codes", encode(pool));
            let mut added = 0;
            let mut duplicates = 0;
            let mut updated_pool = None;
            for batch in codes.chunks(CODES_PER_REQUEST) {
                let response = client
                    .post::<AddedCodesAnswer>(&path, &VoucherCodes { codes: batch.to_vec() })?
                    .into_inner();
                added += response.added;
                duplicates += response.known;
                updated_pool = Some(response.pool);
                if codes.len() > CODES_PER_REQUEST {
                    print_status(&format!("{} of {} codes", added + duplicates, codes.len()));
                }
            }
            match format {
                OutputFormat::Json => {
                    print_json(&json!({ "added": added, "known": duplicates, "pool": updated_pool }));
                }
                OutputFormat::Text => {
                    let left = updated_pool.map(|pool| pool.left).show();
                    let duplicates_suffix = if duplicates > 0 {
                        format!(", {duplicates} were duplicates")
                    } else {
                        String::new()
                    };
                    print(&format!(
                        "{added} codes added to pool {pool}{duplicates_suffix}; {left} are available"
                    ));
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
    fn low_and_empty_pools_are_flagged() {
        let pool = |left: u64, low: bool| {
            fixture(json!({"id": "p", "codes": 9, "given": 9 - left, "left": left, "low": low}))
        };
        let output = render(&[pool(8, false), pool(1, true), pool(0, true)]);
        let lines: Vec<&str> = output.lines().collect();
        assert!(
            !lines[1].contains("add") && lines[2].contains("few left") && lines[3].contains("empty"),
            "{output}"
        );
    }
}
