//! `rapport import responses`: imports a call centre's results or another tool's responses, from a table or NDJSON.

use super::send::{ImportRoute, TransferArgs, open_built_in, send};
use crate::error::Failure;
use clap::Args;
use node_tables::fields::RowKind;
use std::path::PathBuf;

pub const RESPONSES_HELP: &str = "\
Columns are customer, response, contact_id, offer, at, reason and by. A mapping can name them and translate their values: \
`columns: {Result: {field: response, values: {SALE: accepted, NO: rejected}}}`. The other columns of a call list are skipped, \
and so are its rows without a response.

A row with the contact_id of a call list is an ordinary response, so an acceptance places its order. A row without one is history: \
it needs offer and at, counts in the `suppress` rules, and places no order. Repeating an import is harmless.";

/// `rapport import responses`.
#[derive(Debug, Args)]
pub struct ResponsesArgs {
    /// A table (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz); - is standard input
    #[arg(value_parser = super::input_file::input_path())]
    pub file: PathBuf,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

pub fn run(args: &ResponsesArgs) -> Result<(), Failure> {
    let file = open_built_in(&args.file, RowKind::Responses, &args.transfer)?;
    send(file, ImportRoute::import("/v1/imports/responses"), &args.transfer)
}
