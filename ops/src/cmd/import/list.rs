//! Reads lists and small tables, in any format that imports accept.

use super::input_file::{PipedLines, open_input};
use super::opened_file::OpenedFile;
use crate::error::{Failure, file_failure};
use crate::output::print_status;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::first_line::is_prose;
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use std::path::Path;

/// Opens a one-column list, and prints its detected format.
pub(super) fn open_list(path: &Path, mapping: &Mapping, kind: RowKind) -> Result<OpenedFile, Failure> {
    let file = OpenedFile::open(path, mapping, TableSchema::plain(kind))?;
    print_status(&file);
    Ok(file)
}

/// Reads the values of a one-column list. Any invalid line fails the whole file.
pub fn read_list(path: &Path, mapping: &Mapping, kind: RowKind) -> Result<Vec<String>, Failure> {
    let line_error =
        |line: u64, message: &str| Failure::Usage(format!("{}: line {line}: {message}", path.display()));
    let (rows, bar) = open_list(path, mapping, kind)?.rows()?;
    bar.finish_and_clear();
    let mut values: Vec<String> = Vec::new();
    for row in rows {
        let row = match row.map_err(|error| file_failure("read", path, &error))? {
            Row::Ready(row) => row,
            Row::Rejected(reject) => return Err(line_error(reject.line, &reject.detail)),
        };
        let value = row.customer.as_str();
        if value.contains([',', ';', '\t']) {
            return Err(line_error(row.line, "there are several columns; keep one"));
        }
        if is_prose(value) && values.first().is_some_and(|first| !is_prose(first)) {
            return Err(line_error(
                row.line,
                &format!("`{value}` looks like a comment, unlike the lines above it; remove it"),
            ));
        }
        values.push(value.to_owned());
    }
    if values.is_empty() {
        let message = format!("there is no {} in it; write one per line", kind.customer_field());
        return Err(Failure::Usage(format!("{}: {message}", path.display())));
    }
    Ok(values)
}

/// The first lines of a table, as text for a node to read.
pub fn read_table_text(path: &Path, lines_max: usize) -> Result<String, Failure> {
    let (input, _) = open_input(path, &Mapping::default(), PipedLines::Copy)?;
    let [table] = &input.texts[..] else {
        return Err(Failure::Usage(format!("{}: expected one table; save it as CSV", path.display())));
    };
    let read_failure = |error| file_failure("read", path, &error);
    let mut lines = table.lines().map_err(read_failure)?;
    let mut text = String::new();
    for _ in 0..lines_max {
        let Some(line) = lines.next_line().map_err(read_failure)? else { break };
        text += &String::from_utf8_lossy(&line.bytes);
        text.push('\n');
    }
    Ok(text)
}
