//! Small tables that a command reads whole, in any form that imports take.

use super::input_file::Input;
use super::opened::{OpenedFile, table_failure};
use crate::error::{Failure, file_failure};
use crate::output::say;
use node_tables::column_plan::TableSubject;
use node_tables::fields::RowKind;
use node_tables::first_line::is_prose;
use node_tables::mapping::Mapping;
use node_tables::row::{Reject, Row};
use node_tables::text_format::TextFormat;
use std::path::Path;

/// Opens a list of single values, and says how it is read.
pub(super) fn open_list(path: &Path, mapping: &Mapping, kind: RowKind) -> Result<OpenedFile, Failure> {
    let subject = || Ok(TableSubject::plain(kind));
    let read_line =
        |line, _: &str| Row::Rejected(Reject::new(line, "bad_value", "write one value per line, not JSON"));
    let file = OpenedFile::open(path, mapping, subject, Box::new(read_line))?;
    say(&file);
    Ok(file)
}

/// The values of a one-column list. A line that is no value refuses the whole file.
pub fn read_list(path: &Path, mapping: &Mapping, kind: RowKind) -> Result<Vec<String>, Failure> {
    let wrong = |line: u64, what: &str| Failure::Usage(format!("{}: line {line}: {what}", path.display()));
    let (rows, bar) = open_list(path, mapping, kind)?.rows()?;
    bar.finish_and_clear();
    let mut values: Vec<String> = Vec::new();
    for row in rows {
        let row = match row.map_err(|error| file_failure("read", path, &error))? {
            Row::Ready(row) => row,
            Row::Rejected(reject) => return Err(wrong(reject.line, &reject.detail)),
        };
        let value = row.customer.as_str();
        if value.contains([',', ';', '\t']) {
            return Err(wrong(row.line, "there are several columns; keep one"));
        }
        if is_prose(value) && values.first().is_some_and(|first| !is_prose(first)) {
            return Err(wrong(
                row.line,
                &format!("`{value}` looks like a comment, unlike the lines above it; remove it"),
            ));
        }
        values.push(value.to_owned());
    }
    if values.is_empty() {
        let what = format!("there is no {} in it; write one per line", kind.customer_field());
        return Err(Failure::Usage(format!("{}: {what}", path.display())));
    }
    Ok(values)
}

/// The first lines of a table, as text for a node to read.
pub fn read_table_text(path: &Path, lines_max: usize) -> Result<String, Failure> {
    let file = match Input::open(path, None)? {
        Input::Kept(file) => file,
        Input::Sheets(mut sheets) if sheets.len() == 1 => sheets.remove(0),
        _ => return Err(Failure::Usage(format!("{}: expected one table; save it as CSV", path.display()))),
    };
    let unread = |error| file_failure("read", path, &error);
    let form = TextFormat::detect(&|| file.read(), None).map_err(|error| table_failure(path, error))?;
    let (mut lines, mut text) = (form.lines(file.read().map_err(unread)?), String::new());
    for _ in 0..lines_max {
        let Some(line) = lines.next_line().map_err(unread)? else { break };
        text += &String::from_utf8_lossy(&line.bytes);
        text.push('\n');
    }
    Ok(text)
}
