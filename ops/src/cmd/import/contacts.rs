//! `rapport import contacts`: imports contacts made by another tool, from a table or NDJSON.

use super::declared_types::built_in_schema;
use super::opened_file::OpenedFile;
use super::send::{ImportRoute, TransferArgs, send};
use crate::error::Failure;
use clap::Args;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use std::path::PathBuf;

pub const CONTACTS_HELP: &str = "\
Ends with `N in = A applied + U unchanged + R rejected`. Exit code 0 when every row was read and counted, \
rejected ones included; 1 when the transfer failed or every row was rejected; 2 when the file is ambiguous. Repeating it is harmless.

Columns are customer, source, id, campaign, channel, purpose, at and line. A mapping can name them: \
`columns: {Kanal: {field: channel}}`.";

/// `rapport import contacts`.
#[derive(Debug, Args)]
pub struct ContactsArgs {
    /// A table (.csv, .tsv, .txt, .xlsx, .parquet) or JSON lines (.ndjson), optionally compressed (.gz); - is standard input
    #[arg(value_parser = super::input_file::input_path())]
    pub file: PathBuf,
    #[command(flatten)]
    pub transfer: TransferArgs,
}

pub fn run(args: &ContactsArgs) -> Result<(), Failure> {
    let mapping = args.transfer.table.read_mapping()?;
    let defaults: Vec<_> = mapping.source.iter().map(|source| ("source", source.clone())).collect();
    let schema = TableSchema { defaults, ..TableSchema::plain(RowKind::Contacts) };
    let file = OpenedFile::open_declared(&args.file, &mapping, schema, &|schema| {
        Ok(built_in_schema(&args.transfer, schema.kind)?)
    })?;
    send(file, ImportRoute::import("/v1/imports/contacts"), &args.transfer)
}
