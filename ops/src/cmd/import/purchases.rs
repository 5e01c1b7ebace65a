//! `rapport import purchases`: imports who got which product when, from a table or NDJSON.

mod correction;
mod matches;
mod unknown_customers;

use super::external_sort::by_subject;
use super::opened_file::Rows;
use super::preview::preview_rows;
use super::send::{ImportRoute, TransferArgs, open_built_in, send_and_count};
use crate::client::Client;
use crate::error::Failure;
use crate::output::print_status;
use clap::Args;
use matches::OfferMatches;
use node_api::purchase::CorrectionAnswer;
use node_tables::fields::RowKind;
use node_tables::table::Table;
use playbook::base::version::ClusterVersion;
use std::path::PathBuf;
use unknown_customers::UnknownCustomers;

pub const PURCHASES_HELP: &str = "\
Columns are customer, product, at, and optionally ended_at, amount, order, line, quantity, state and returns. The customer owns the \
product until its end, unless an event has ended it. Rows of one line are added up, and a later file replaces the line. A negative \
quantity is a return, and a state such as refunded or cancelled takes the line back. Rows may come in any order, and repeating an \
import is harmless.

Purchases enter no journey and place no order. `rapport learning history` learns from them, and an outcome with \
`from: purchases` counts them.";

/// `rapport import purchases`.
#[derive(Debug, Args)]
pub struct PurchasesArgs {
    /// A table (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz); - is standard input
    #[arg(value_parser = super::input_file::input_path())]
    pub file: PathBuf,
    /// Take these rows back, as if they had not been imported; with --dry-run, only count them
    #[arg(long, conflicts_with = "replace")]
    pub remove: bool,
    /// Replace all imported purchases of the file's customers, or none if a row is invalid; with --dry-run, only count them
    #[arg(long)]
    pub replace: bool,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

pub fn run(args: &PurchasesArgs) -> Result<(), Failure> {
    let transfer = &args.transfer;
    let (client, format) = transfer.call.client_and_format();
    follow_cluster_version(&client);
    let mut file = open_built_in(&args.file, RowKind::Purchases, transfer)?;
    print_status(&file);

    let mut matches = OfferMatches::new(&client);
    if args.remove || args.replace {
        correction::run(&mut file, args, &mut matches)?;
    } else if transfer.dry_run {
        preview_rows(&mut file, format)?;
        if file.is_rereadable() {
            let (rows, bar) = file.rows()?;
            let mut customers = UnknownCustomers::new(&client);
            for row in rows.map_while(Result::ok) {
                matches.count(&row);
                customers.count(&row);
            }
            bar.finish_and_clear();
            if !file.table().is_some_and(Table::lacks_customers) {
                customers.print();
            }
        }
    } else {
        let count = |row: &std::io::Result<_>| row.iter().for_each(|row| matches.count(row));
        // A pipe may never end.
        let is_sorted = file.is_rereadable();
        let order = |rows| if is_sorted { Box::new(by_subject(rows)) as Rows } else { rows };
        let (counts, result) =
            send_and_count(&mut file, ImportRoute::import("/v1/imports/purchases"), "", transfer, |rows| {
                order(rows).inspect(count)
            });
        result.and_then(|()| transfer.check_rejected(&counts))?;
    }

    matches.print();
    Ok(())
}

/// Until an upgrade from 0.7 is finalised, nodes reject an `order`, and rows are written without. Only operators may read the
/// cluster version, so a dry run asks.
fn follow_cluster_version(client: &Client) {
    const PROBE: &[u8] = br#"{"customer":"-","product":"-","at":"2000-01-01T00:00:00Z","order":"-"}"#;
    let response = client
        .clone()
        .without_retries()
        .post_lines::<CorrectionAnswer>("/v1/imports/purchases/remove?dry_run=true", PROBE);
    if response.is_ok_and(|response| response.into_inner().rejected_count > 0) {
        ClusterVersion::V6.activate();
    }
}
