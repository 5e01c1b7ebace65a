//! `rapport import purchases`: imports who got which product when, from a table or NDJSON.

mod correction;
mod matches;

use super::preview::preview_rows;
use super::send::{ImportRoute, TransferArgs, open_built_in, send_and_count};
use crate::error::Failure;
use crate::output::print_status;
use clap::Args;
use matches::OfferMatches;
use node_tables::fields::RowKind;
use std::path::PathBuf;

pub const PURCHASES_HELP: &str = "\
Columns are customer, product, at, and optionally ended_at and amount. The customer owns the product in between, unless an event has \
ended it. A row whose state is undone, refunded or cancelled removes its purchase. Rows may come in any order, and repeating an import is harmless.

Purchases enter no journey and place no order. `rapport learning history` learns from them, and an outcome with \
`from: purchases` counts them.";

/// `rapport import purchases`.
#[derive(Debug, Args)]
pub struct PurchasesArgs {
    /// A table (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz); - is standard input
    #[arg(value_parser = super::input_file::input_path())]
    pub file: PathBuf,
    /// Take these rows back, by product and start; with --dry-run, only count them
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
    let mut file = open_built_in(&args.file, RowKind::Purchases, transfer)?;
    print_status(&file);

    let (client, format) = transfer.call.client_and_format();
    let mut matches = OfferMatches::new(&client);
    if args.remove || args.replace {
        correction::run(&mut file, args, &mut matches)?;
    } else if transfer.dry_run {
        preview_rows(&mut file, format)?;
        if file.is_rereadable() {
            let (rows, bar) = file.rows()?;
            rows.map_while(Result::ok).for_each(|row| matches.count(&row));
            bar.finish_and_clear();
        }
    } else {
        let count = |row: &std::io::Result<_>| row.iter().for_each(|row| matches.count(row));
        let (counts, result) =
            send_and_count(&mut file, ImportRoute::import("/v1/imports/purchases"), "", transfer, |rows| {
                rows.inspect(count)
            });
        result.and_then(|()| transfer.check_rejected(&counts))?;
    }

    matches.print();
    Ok(())
}
