//! `rapport import aliases`: imports additional customer ids from a table or NDJSON.

use super::opened_file::OpenedFile;
use super::send::{ImportRoute, TransferArgs, send};
use crate::error::Failure;
use clap::Args;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use std::path::PathBuf;

pub const ALIASES_HELP: &str = "\
Ends with `N in = A applied + U unchanged + R rejected`. Exit code 0 when every row was read and counted, \
rejected ones included; 1 when the transfer failed or every row was rejected; 2 when the file is ambiguous. Repeating it is harmless.

Columns are customer, alias and, optionally, line. A mapping can name them: `columns: {MSISDN: {field: alias}}`. \
An id that belongs to another customer is rejected.";

/// `rapport import aliases`.
#[derive(Debug, Args)]
pub struct AliasesArgs {
    /// A table (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz); - is standard input
    #[arg(value_parser = super::input_file::input_path())]
    pub file: PathBuf,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

pub fn run(args: &AliasesArgs) -> Result<(), Failure> {
    let mapping = args.transfer.table.read_mapping()?;
    let file = OpenedFile::open(&args.file, &mapping, TableSchema::plain(RowKind::Aliases))?;
    send(file, ImportRoute::import("/v1/imports/aliases"), &args.transfer)
}
