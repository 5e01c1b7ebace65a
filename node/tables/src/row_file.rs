//! The rows of a file in any format, as lines of an import.

use crate::TableError;
use crate::column_plan::TableSchema;
use crate::first_line::is_prose;
use crate::input::{FileFormat, Input, ROW_COLUMN, Text};
use crate::json_lines::JsonLines;
use crate::line_totals::LineTotals;
use crate::mapping::Mapping;
use crate::row::{ImportLine, ReadyRow, Reject, Row};
use crate::sample::sample;
use crate::table::Table;
use crate::table_layout::{TableLayout, TableRecord};
use std::fmt;
use std::io::{self, Read};
use std::iter::from_fn;
use std::ops::Range;
use std::sync::Arc;

/// Items in the order of the file. A read error ends them.
pub type Items<T> = Box<dyn Iterator<Item = io::Result<T>> + Send>;

/// A file whose rows can be read.
#[derive(Clone)]
pub struct RowFile {
    pub text: Text,
    /// The keys of the mapping that have no meaning for the file's format.
    pub ignored_keys: Vec<&'static str>,
    /// The lines on which rows start, counted from 1.
    pub(crate) row_lines: Range<u64>,
    contents: Contents,
    /// For lines of JSON. A table has its own.
    totals: Arc<LineTotals>,
}

#[derive(Clone)]
enum Contents {
    Table(Box<Table>),
    /// With the layout of the table of rejected rows that holds them, if any.
    Lines(Box<JsonLines>, Option<TableLayout>),
}

impl RowFile {
    /// Detects the settings that the mapping omits. Blocks.
    pub fn open(input: &Input, mapping: &Mapping, schema: &TableSchema) -> Result<RowFile, TableError> {
        let (text, contents) = if input.is_json() {
            let text = input.texts[0].clone();
            let layout = match input.format {
                FileFormat::RejectedLines => {
                    Some(TableLayout::detect(text.lines()?, Some(','), &|name| name == ROW_COLUMN)?)
                }
                _ => None,
            };
            (text, Contents::Lines(Box::new(JsonLines::new(mapping, schema)?), layout))
        } else {
            let (text, table) = select_table(input, &input.adapt(mapping), schema)?;
            table.check_formulas(&text.uncalculated)?;
            (text, Contents::Table(Box::new(table)))
        };

        let ignored_keys = input.format.ignored_keys(mapping, text.sheet.as_deref());
        Ok(RowFile { text, ignored_keys, row_lines: 0..u64::MAX, contents, totals: Arc::default() })
    }

    /// `None` for lines of JSON.
    pub fn table(&self) -> Option<&Table> {
        if let Contents::Table(table) = &self.contents { Some(table) } else { None }
    }

    /// See [`Table::write_by_position`].
    pub fn write_by_position(&mut self, header_bytes_max: usize) -> Option<String> {
        let Contents::Table(table) = &mut self.contents else { return None };
        table.write_by_position(header_bytes_max)
    }

    /// Says that only so many lines were written as a whole. A purchase after them was appended, and may update an
    /// earlier row instead of adding to it. Blocks.
    pub fn set_whole_lines(&mut self, count: u64) -> io::Result<()> {
        let Contents::Table(table) = &mut self.contents else { return Ok(()) };
        table.set_whole_lines(&*self.text.open, count)
    }

    /// Says that only its beginning has arrived, so that no rows can be added up.
    pub fn set_streamed(&mut self) {
        if let Contents::Table(table) = &mut self.contents {
            table.forget_totals();
        }
    }

    /// Adds up the lines of JSON that are purchases of one order, product and day, as a table does by itself. It reads the file, so a
    /// pipe must do without. Blocks.
    pub fn add_up_json_purchases(&mut self) -> io::Result<()> {
        if self.table().is_none() {
            self.totals = Arc::default();
            let lines = || {
                Ok(self
                    .lines((self.text.open)()?)
                    .map_while(Result::ok)
                    .flatten()
                    .map(|row| (row.line, row.json)))
            };
            self.totals = Arc::new(LineTotals::read(lines, 0)?);
        }
        Ok(())
    }

    /// Lets the rows pass that `when` skips. Returns whether the mapping has a `when`.
    pub fn drop_filter(&mut self) -> bool {
        match &mut self.contents {
            Contents::Table(table) => table.drop_filter(),
            Contents::Lines(json, _) => json.drop_filter(),
        }
    }

    /// The rows with their ids, without those that `when` skips. `bytes` are those of [`RowFile::text`].
    pub fn rows(&self, bytes: Box<dyn Read + Send>) -> Items<Row> {
        self.within_row_lines(self.all_rows(bytes), |row| match row {
            Row::Ready(ReadyRow { line, .. }) | Row::Rejected(Reject { line, .. }) => *line,
        })
    }

    fn all_rows(&self, bytes: Box<dyn Read + Send>) -> Items<Row> {
        let (mut json, layout) = match &self.contents {
            Contents::Table(table) => return Box::new(table.rows(bytes)),
            Contents::Lines(json, layout) => (json.clone(), layout.as_ref()),
        };
        let rows = self.json_texts(bytes, layout).filter_map(move |text| {
            text.map(|text| {
                text.map_or_else(|reject| Some(Row::Rejected(reject)), |(line, text)| json.row(line, &text))
            })
            .transpose()
        });
        let totals = Arc::clone(&self.totals);
        let rows = rows
            .map(move |row| Ok(row?.with_total(&totals)))
            .filter(|row| !matches!(row, Ok(Row::Rejected(reject)) if reject.code == Reject::FILTERED));
        Box::new(
            self.totals.with_returns_last(rows, |row| {
                if let Ok(Row::Ready(row)) = row { Some(row.line) } else { None }
            }),
        )
    }

    /// Like [`RowFile::rows`] for a node, which checks lines of JSON itself. Rows that `when` skips may come as rejections.
    pub fn lines(&self, bytes: Box<dyn Read + Send>) -> Items<Result<ImportLine, Reject>> {
        self.within_row_lines(self.all_lines(bytes), |row| match row {
            Ok(ImportLine { line, .. }) | Err(Reject { line, .. }) => *line,
        })
    }

    fn all_lines(&self, bytes: Box<dyn Read + Send>) -> Items<Result<ImportLine, Reject>> {
        let (mut json, layout) = match &self.contents {
            Contents::Table(table) => return Box::new(table.rows(bytes).map(|row| row.map(Row::into_line))),
            Contents::Lines(json, layout) => (json.clone(), layout.as_ref()),
        };
        let totals = Arc::clone(&self.totals);
        let with_total = move |row: ImportLine| {
            let json = totals
                .apply(row.line, row.json)
                .ok_or_else(|| Reject::new(row.line, Reject::FILTERED, ""))?;
            Ok(ImportLine { json, ..row })
        };
        let lines = self.json_texts(bytes, layout).filter_map(move |text| {
            text.map(|text| {
                let line =
                    text.map_or_else(|reject| Some(Err(reject)), |(line, text)| json.convert(line, &text));
                line.map(|line| line.and_then(&with_total))
            })
            .transpose()
        });
        Box::new(self.totals.with_returns_last(lines, |line| Some(line.as_ref().ok()?.as_ref().ok()?.line)))
    }

    fn within_row_lines<T: 'static>(&self, rows: Items<T>, line_of: fn(&T) -> u64) -> Items<T> {
        let lines = self.row_lines.clone();
        Box::new(rows.filter(move |row| !row.as_ref().is_ok_and(|row| !lines.contains(&line_of(row)))))
    }

    /// A random sample of [`RowFile::lines`], and the number of rows. The first line of JSON stays first, since it may be a header. Blocks.
    pub fn sample_lines(&self, count: usize) -> io::Result<(Vec<Result<ImportLine, Reject>>, u64)> {
        let bytes = (self.text.open)()?;
        let (mut json, layout) = match &self.contents {
            Contents::Table(table) => {
                let (rows, total) = table.sample_rows(bytes, count)?;
                return Ok((rows.into_iter().map(Row::into_line).collect(), total));
            }
            Contents::Lines(json, layout) => (json.clone(), layout.as_ref()),
        };

        let mut total = 0;
        let mut texts = self.json_texts(bytes, layout).inspect(|_| total += 1);
        let first = texts.next().transpose()?;
        let sampled = first.into_iter().chain(sample(texts, count - 1)?);
        let convert = |text: Result<(u64, String), Reject>| {
            text.map_or_else(|reject| Some(Err(reject)), |(line, text)| json.convert(line, &text))
        };
        Ok((sampled.filter_map(convert).collect(), total))
    }

    /// The lines that are not blank, with their numbers.
    fn json_texts(
        &self,
        bytes: Box<dyn Read + Send>,
        layout: Option<&TableLayout>,
    ) -> Items<Result<(u64, String), Reject>> {
        let mut lines = self.text.format.lines(bytes);
        let Some(layout) = layout else {
            let lines = from_fn(move || lines.next_line().transpose());
            let lines = lines.filter(|line| !line.as_ref().is_ok_and(|line| line.is_blank()));
            return Box::new(lines.map(|line| line.map(|line| Ok((line.number, line.text()?.to_owned())))));
        };

        let mut records = layout.records(lines);
        Box::new(from_fn(move || records.next_record().transpose()).map(|record| {
            Ok(match record? {
                TableRecord::Cells { line, cells, .. } => Ok((line, cells.get(0).to_owned())),
                TableRecord::Unreadable(reject) => Err(reject),
            })
        }))
    }
}

/// `text in UTF-8, separated by commas`, and a line for each warning.
impl fmt::Display for RowFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.sheet.iter().try_for_each(|sheet| write!(f, "the sheet {sheet}, "))?;
        match &self.contents {
            Contents::Table(table) => table.fmt(f)?,
            Contents::Lines(..) => write!(f, "{}, lines of JSON{}", self.text.format, self.totals)?,
        }

        if !self.ignored_keys.is_empty() {
            write!(f, "\nwarning: ignored for this format: {}", self.ignored_keys.join(", "))?;
        }
        self.text.warnings.iter().try_for_each(|warning| write!(f, "\nwarning: {warning}"))
    }
}

/// Selects the one table that matches the schema, skipping sheets of remarks or lookup lists. Several matches are an error, so that no
/// data is silently dropped.
fn select_table(input: &Input, mapping: &Mapping, schema: &TableSchema) -> Result<(Text, Table), TableError> {
    let detect =
        |text: &Text| Table::detect(input.threads, &*text.open, text.format.clone(), mapping, schema);
    if let [text] = &input.texts[..] {
        return Ok((text.clone(), detect(text)?));
    }

    let mut matching = Vec::new();
    let mut skipped = Vec::new();
    for text in &input.texts {
        let sheet = text.sheet.as_deref().unwrap_or_default();
        match detect(text) {
            Ok(table) if has_only_remarks(text, &table) => {
                skipped.push(format!("sheet {sheet} is not read: it has remarks and no rows"));
            }
            Ok(table) => matching.push((text.clone(), table)),
            Err(error) => skipped.push(format!("sheet {sheet} is not read: {error}")),
        }
    }

    if matching.len() > 1 {
        let names = Vec::from_iter(matching.iter().filter_map(|(text, _)| text.sheet.as_deref())).join(", ");
        return Err(TableError::Format(format!(
            "several sheets match: {names}; name one at a time with --sheet, or `sheet` in the mapping"
        )));
    }
    let (mut text, table) = matching.pop().ok_or_else(|| TableError::Format(skipped.join("\n")))?;
    text.warnings.append(&mut skipped);
    Ok((text, table))
}

/// Detects a sheet of prose, which would otherwise pass as a one-column list.
fn has_only_remarks(text: &Text, table: &Table) -> bool {
    let is_remark =
        |row: io::Result<Row>| matches!(row, Ok(Row::Ready(row)) if is_prose(row.customer.as_str()));
    (text.open)().is_ok_and(|bytes| table.rows(bytes).all(is_remark))
}
