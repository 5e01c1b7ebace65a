//! Reads user-supplied files for the CLI, the HTTP API, sources and the console, detecting the format before the first row is used.
//!
//! Spreadsheets and databases export the same table in many formats. Any unambiguous one is accepted. An ambiguous file is
//! rejected with both interpretations, and the mapping then selects one.
//!
//! Every way in detects a file's format with [`input`], and reads its rows with [`row_file`].
//!
//! Reading order: bytes to lines ([`workbook`], [`text_format`], [`file_lines`]), lines to a table ([`cells`], [`table_layout`], [`first_line`]),
//! cell formats ([`cell_values`], [`numbers`], [`dates`]) and their inference ([`evidence`]), the [`mapping`], row conversion
//! ([`fields`], [`id_column`], [`column_plan`], [`consent_line`], [`order_states`], [`row`]), a [`table`] and [`json_lines`].
//! For another system's [`export`] there is a [`proposal`] of its mapping, on which the reader of [`products`] builds.
//!
//! A source only fetches records; the import's mapping reads them: `source.rs`,
//! `node/ingest/src/imports/apply/source_lines.rs`.

pub mod input;
pub mod row_file;
pub mod workbook;
pub mod text_format;
pub mod file_lines;
pub mod cells;
pub mod table_layout;
pub mod first_line;
pub mod cell_values;
pub mod numbers;
pub mod dates;
mod evidence;
pub mod mapping;
pub mod fields;
pub mod id_column;
pub mod column_plan;
pub mod consent_line;
pub mod consent_column;
pub mod order_states;
mod line_totals;
pub mod row;
pub mod reject_causes;
mod parallel;
pub mod table;
pub mod json_lines;
pub mod sample;
pub mod source;
pub mod frame;
pub mod list;
pub mod ids;
pub mod column_types;
pub mod export;
pub mod column_names;
pub mod proposal;
pub mod currency;
pub mod products;

/// An error that prevents reading a whole file.
#[derive(Debug, thiserror::Error)]
pub enum TableError {
    /// An I/O error or a corrupt archive.
    #[error("can't continue reading: {0}")]
    Io(#[from] std::io::Error),
    /// The file or the mapping must be changed, as the message describes.
    #[error("{0}")]
    Format(String),
}
