//! `rapport import purchases`: imports who got which product when, from a table or NDJSON.

use super::send::{TransferArgs, send_built_in};
use crate::error::Failure;
use clap::Args;
use node_tables::fields::RowKind;
use std::path::PathBuf;

pub const PURCHASES_HELP: &str = "\
Columns are customer, product, at, and optionally ended_at. A row without ended_at makes the customer own the product, unless it was \
removed later. Rows may come in any order, and repeating an import is harmless.

Purchases enter no journey, place no order and count as no outcome. `rapport learning history` learns from them.";

/// `rapport import purchases`.
#[derive(Debug, Args)]
pub struct PurchasesArgs {
    /// A table (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz)
    pub file: PathBuf,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

pub fn run(args: &PurchasesArgs) -> Result<(), Failure> {
    send_built_in(&args.file, RowKind::Purchases, "/v1/imports/purchases", &args.transfer)
}
