//! Detects a table's header and separator, and reads its records. A malformed record does not affect the others.
//!
//! An unclosed quote would swallow the rest of the file. So only the first line of a malformed record is rejected, and reading resumes at
//! the next line.

use crate::TableError;
use crate::cell_values::{bare_id, clean_cell};
use crate::cells::{Cells, quoted};
use crate::fields::RowKind;
use crate::file_lines::{FileLine, FileLines};
use crate::first_line::{FirstLine, classify, is_prose, looks_like_value};
use crate::mapping::Mapping;
use crate::row::Reject;
use crate::text_format::truncate_for_display;
use std::collections::VecDeque;
use std::fmt;
use std::io;

/// Candidate separators. The first wins a tie: a file with as many semicolons as commas uses decimal commas.
const SEPARATORS: [char; 4] = ['\t', ';', ',', '|'];
/// The number of lines searched for the header.
const SAMPLE_LINES: usize = 64;
/// A quoted cell may contain line breaks. A record with more than this is treated as having an unclosed quote.
const LINES_PER_RECORD_MAX: usize = 64;
/// A multi-line record larger than this is also treated as having an unclosed quote.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// The columns that a file of rejected rows prepends to the original columns.
pub const REJECT_COLUMNS: [&str; 4] = ["line", "customer", "code", "detail"];

/// The separator, header and columns of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableLayout {
    pub separator: char,
    /// The header's line number. Without a header, the line before the first row.
    pub header_line: u64,
    /// The original text of the header.
    pub header: String,
    /// The column names. An unnamed column has an empty string.
    pub columns: Vec<String>,
    /// The number of leading columns that describe an earlier rejection.
    reject_column_count: usize,
    pub(crate) has_header: bool,
}

impl TableLayout {
    /// Detects the header: the first line with the most known names, or else the first with the most common width.
    pub fn detect(
        lines: FileLines,
        explicit_separator: Option<char>,
        is_known: &dyn Fn(&str) -> bool,
    ) -> Result<TableLayout, TableError> {
        TableLayout::from_sample(&Sample::read(lines, explicit_separator)?, is_known)
    }

    /// Like [`TableLayout::detect`], but the header may be absent: if the mapping says so, or if a list starts with a value.
    ///
    /// # Errors
    /// [`TableError::Format`] if the first line could be either a header or a row.
    pub fn detect_with_mapping(
        lines: FileLines,
        mapping: &Mapping,
        kind: RowKind,
        is_known: &dyn Fn(&str) -> bool,
    ) -> Result<TableLayout, TableError> {
        let sample = Sample::read(lines, mapping.separator)?;
        let layout = TableLayout::from_sample(&sample, is_known)?;
        let lines = sample.cells(layout.separator);
        let is_list = kind.may_be_list() && lines.iter().all(|(_, cells)| cells.filled_width() == 1);
        let only_column = || vec![mapping.customer.as_deref().unwrap_or(kind.customer_field()).to_owned()];
        match mapping.header {
            // A file of rejected rows has a header, and is imported with the mapping of its source.
            _ if layout.reject_column_count > 0 => Ok(layout),
            Some(false) if !mapping.names.is_empty() => Ok(sample.without_header(mapping.names.clone())),
            Some(false) if is_list => Ok(sample.without_header(only_column())),
            Some(false) => Err(TableError::Format(
                "with `header: false` the mapping has to name the columns in their order: `names: [..]`"
                    .to_owned(),
            )),
            None if is_list && !lines.is_empty() => {
                let cells: Vec<&str> = lines.iter().map(|(_, cells)| bare_id(cells.get(0))).collect();
                let index = header_of_list(&cells, kind, is_known).map_err(|index| {
                    TableError::Format(format!(
                        "line {}: `{}` could be a row or the name of the column; let the file begin with the line `{}`, \
                         or say in a mapping `header: true` or `header: false`",
                        lines[index].0,
                        truncate_for_display(cells[index]),
                        kind.customer_field()
                    ))
                })?;
                let header = index.map(|index| (lines[index].0, cells[index]));
                Ok(match header {
                    Some((header_line, name)) => {
                        let header = quoted(name, layout.separator);
                        let columns = vec![name.to_owned()];
                        TableLayout { header_line, header, columns, ..layout }
                    }
                    None => {
                        TableLayout { separator: layout.separator, ..sample.without_header(only_column()) }
                    }
                })
            }
            _ => Ok(layout),
        }
    }

    fn from_sample(sample: &Sample, is_known: &dyn Fn(&str) -> bool) -> Result<TableLayout, TableError> {
        let Sample { lines: sample, separators } = sample;
        let headers = separators.iter().filter_map(|separator| Header::find(sample, *separator, is_known));
        // The first candidate wins a tie.
        let header = headers.reduce(|best, next| if next.rank() > best.rank() { next } else { best });
        let header = header.ok_or_else(|| TableError::Format("it has no header line".to_owned()))?;
        let (header_line, text) = &sample[header.index];
        let names: Vec<String> = header.cells.iter().map(|name| clean_cell(name).to_owned()).collect();
        let reject_column_count = count_reject_columns(&names);
        Ok(TableLayout {
            separator: header.separator,
            header_line: *header_line,
            header: Cells::after(text, header.separator, reject_column_count).to_owned(),
            columns: names[reject_column_count..].to_vec(),
            reject_column_count,
            has_header: true,
        })
    }

    /// Returns a record reader. `lines` must be the content that was used for detection.
    pub fn records(&self, lines: FileLines) -> TableReader {
        TableReader { layout: self.clone(), lines, pushed_back: VecDeque::new() }
    }
}

/// `separated by semicolons, columns named in line 3`
impl fmt::Display for TableLayout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.columns.len(), self.separator) {
            (0 | 1, _) => f.write_str("one column")?,
            (_, '\t') => f.write_str("separated by tabs")?,
            (_, ';') => f.write_str("separated by semicolons")?,
            (_, ',') => f.write_str("separated by commas")?,
            (_, other) => write!(f, "separated by `{other}`")?,
        }
        match (self.has_header, &self.columns[..]) {
            (false, _) => f.write_str(", no header"),
            (true, [name]) => {
                write!(f, ", named `{}` in line {}", truncate_for_display(name), self.header_line)
            }
            _ if self.header_line > 1 => write!(f, ", columns named in line {}", self.header_line),
            _ => Ok(()),
        }
    }
}

/// The first non-blank lines of a file with their line numbers, and the candidate separators.
struct Sample {
    lines: Vec<(u64, String)>,
    separators: Vec<char>,
}

impl Sample {
    fn read(mut file: FileLines, explicit_separator: Option<char>) -> io::Result<Sample> {
        let mut lines: Vec<(u64, String)> = Vec::new();
        while lines.len() < SAMPLE_LINES
            && let Some(line) = file.next_line()?
        {
            if let Ok(text) = line.text()
                && !line.is_blank()
            {
                lines.push((line.number, text.to_owned()));
            }
        }
        let declared = lines.first().and_then(|(_, text)| declared_separator(text));
        if declared.is_some() {
            lines.remove(0);
        }
        Ok(Sample {
            lines,
            separators: explicit_separator
                .or(declared)
                .map_or(SEPARATORS.to_vec(), |separator| vec![separator]),
        })
    }

    /// Splits the lines, skipping those whose cells are all empty.
    fn cells(&self, separator: char) -> Vec<(u64, Cells)> {
        let lines =
            self.lines.iter().filter_map(|(number, text)| Some((*number, Cells::split(text, separator)?)));
        lines.filter(|(_, cells)| cells.filled_width() > 0).collect()
    }

    /// A table whose first line is a row, with the separator that gives most lines as many cells as there are columns.
    fn without_header(&self, columns: Vec<String>) -> TableLayout {
        let score = |separator: &char| {
            let has_matching_width =
                |cells: &Cells| (cells.filled_width()..=cells.count()).contains(&columns.len());
            let lines = self.cells(*separator);
            let matching = lines.iter().filter(|(_, cells)| has_matching_width(cells));
            (matching.clone().count(), matching.map(|(_, cells)| cells.count()).max())
        };
        let separator = self.separators.iter().copied().rev().max_by_key(score).unwrap_or(',');
        let names: Vec<String> = columns.iter().map(|name| quoted(name, separator)).collect();
        TableLayout {
            separator,
            header_line: self.lines.first().map_or(0, |(number, _)| number - 1),
            header: names.join(&separator.to_string()),
            columns,
            reject_column_count: 0,
            has_header: false,
        }
    }
}

/// Returns the index of a list's header, or `None` if it starts with a row. Fails with the index of an ambiguous cell.
fn header_of_list(
    cells: &[&str],
    kind: RowKind,
    is_known: &dyn Fn(&str) -> bool,
) -> Result<Option<usize>, usize> {
    if let Some(index) = cells.iter().position(|cell| is_known(cell)) {
        // Lines above the header are dropped as titles, so none may be a data row.
        let row = cells[..index].iter().position(|cell| looks_like_value(cell) && !is_prose(cell));
        return row.map_or(Ok(Some(index)), Err);
    }
    let mut header = None;
    for (index, cell) in cells.iter().enumerate() {
        match classify(cell, &cells[index + 1..]) {
            FirstLine::Header if is_prose(cell) => header = Some(index),
            FirstLine::Header => return Ok(Some(index)),
            // A customer list stores nothing, so a header misread as an id merely matches no customer.
            FirstLine::Unclear if kind != RowKind::Customers && (index == 0 || kind == RowKind::Codes) => {
                return Err(index);
            }
            FirstLine::Unclear | FirstLine::Row => break,
        }
    }
    Ok(header)
}

/// Parses the `sep=;` directive that spreadsheets put before a table.
fn declared_separator(line: &str) -> Option<char> {
    let line = line.trim_matches('"');
    let declared = line.get(..4).filter(|prefix| prefix.eq_ignore_ascii_case("sep=")).map(|_| &line[4..])?;
    declared.chars().next().filter(|separator| declared.trim_matches(*separator).trim().is_empty())
}

/// Counts the leading rejection columns. A file with no other columns is an ordinary table.
fn count_reject_columns(names: &[String]) -> usize {
    let begins_with = |prefix: &[&str]| {
        names.len() > prefix.len() && names.iter().zip(prefix).all(|(name, expected)| name == expected)
    };
    let [line, _, code, detail] = REJECT_COLUMNS;
    if begins_with(&REJECT_COLUMNS) {
        REJECT_COLUMNS.len()
    } else if begins_with(&[line, code, detail]) {
        REJECT_COLUMNS.len() - 1
    } else {
        0
    }
}

/// A candidate header line.
struct Header {
    index: usize,
    separator: char,
    cells: Cells,
    known_count: usize,
    /// The number of later lines with the same cell count.
    matching_lines: usize,
}

impl Header {
    fn find(sample: &[(u64, String)], separator: char, is_known: &dyn Fn(&str) -> bool) -> Option<Header> {
        let lines: Vec<Cells> =
            sample.iter().map(|(_, text)| Cells::split(text, separator).unwrap_or_default()).collect();
        let known_count = |cells: &Cells| cells.iter().filter(|name| is_known(clean_cell(name))).count();
        let known_max = lines.iter().map(known_count).max()?;
        let width_frequency =
            |cells: &Cells| lines.iter().filter(|other| other.count() == cells.count()).count();
        let common_width =
            lines.iter().max_by_key(|cells| (width_frequency(cells), cells.count())).map(Cells::count)?;
        let index = match known_max {
            0 => {
                let is_header =
                    |cells: &Cells| cells.count() == common_width && cells.filled_width() > common_width / 2;
                lines
                    .iter()
                    .position(is_header)
                    .or_else(|| lines.iter().position(|cells| cells.count() == common_width))
            }
            _ => lines.iter().position(|cells| known_count(cells) == known_max),
        }?;
        let matching_lines =
            lines[index + 1..].iter().filter(|cells| cells.count() == lines[index].count()).count();
        Some(Header { index, separator, cells: lines[index].clone(), known_count: known_max, matching_lines })
    }

    /// The sort key for choosing between separators. Higher is better.
    fn rank(&self) -> (usize, bool, usize) {
        (self.known_count, self.cells.count() > 1, self.matching_lines)
    }
}

/// The result of reading one record.
#[derive(Debug, PartialEq, Eq)]
pub enum TableRecord {
    /// A record with one cell per column.
    Cells {
        /// The line on which the record starts.
        line: u64,
        cells: Cells,
        /// The original text of the record.
        raw: String,
    },
    /// A malformed record.
    Unreadable(Reject),
}

/// A delimited record, which may not have been parsed yet.
pub(crate) enum RawRecord {
    Line(FileLine),
    Parsed(TableRecord),
}

impl RawRecord {
    pub fn parse(self, layout: &TableLayout) -> TableRecord {
        match self {
            RawRecord::Line(line) => layout.parse_record(&line),
            RawRecord::Parsed(record) => record,
        }
    }

    pub fn size_bytes(&self) -> usize {
        match self {
            RawRecord::Line(line) => line.bytes.len(),
            RawRecord::Parsed(TableRecord::Cells { raw, .. }) => raw.len(),
            RawRecord::Parsed(TableRecord::Unreadable(reject)) => reject.raw.len(),
        }
    }
}

/// Reads a table record by record.
pub struct TableReader {
    layout: TableLayout,
    lines: FileLines,
    pushed_back: VecDeque<FileLine>,
}

impl TableReader {
    /// The rows that can be read, up to the first read error.
    pub(crate) fn cells(self) -> impl Iterator<Item = Cells> {
        self.numbered_cells().map(|(_, cells)| cells)
    }

    /// The same, each with its line.
    pub(crate) fn numbered_cells(mut self) -> impl Iterator<Item = (u64, Cells)> {
        std::iter::from_fn(move || self.next_record().ok()?).filter_map(|record| match record {
            TableRecord::Cells { line, cells, .. } => Some((line, cells)),
            TableRecord::Unreadable(_) => None,
        })
    }

    /// Returns the next record, skipping lines whose cells are all empty.
    pub fn next_record(&mut self) -> io::Result<Option<TableRecord>> {
        Ok(self.next_raw()?.map(|raw| raw.parse(&self.layout)))
    }

    /// Like [`Self::next_record`], but leaves the parsing of single-line records to the caller.
    pub(crate) fn next_raw(&mut self) -> io::Result<Option<RawRecord>> {
        loop {
            let Some(first) = self.next_line()? else { return Ok(None) };
            let is_separator = |byte: &u8| u32::from(*byte) == u32::from(self.layout.separator);
            let is_empty = |byte: &u8| is_separator(byte) || byte.is_ascii_whitespace() || *byte == b'"';
            // Concatenated files repeat their header.
            let is_header = self.layout.has_header && first.bytes == self.layout.header.as_bytes();
            if first.number > self.layout.header_line
                && !is_header
                && (first.is_truncated || !first.bytes.iter().all(is_empty))
            {
                return Ok(Some(if self.is_whole_record(&first.bytes) {
                    RawRecord::Line(first)
                } else {
                    RawRecord::Parsed(self.read_multiline_record(first)?)
                }));
            }
        }
    }

    fn is_whole_record(&self, line: &[u8]) -> bool {
        let separator = self.layout.separator;
        !line.contains(&b'"')
            || separator.is_ascii() && QuoteState::default().advance(line, separator) != QuoteState::Open
    }

    /// Reads a record, which continues on the following lines while a quote is open.
    fn read_multiline_record(&mut self, mut logical_line: FileLine) -> io::Result<TableRecord> {
        let Ok(text) = logical_line.text() else { return Ok(self.layout.parse_record(&logical_line)) };
        if let Some(cells) = Cells::split(self.layout.strip_reject_columns(text), self.layout.separator) {
            return Ok(self.layout.check_width(&logical_line, cells));
        }
        let first_length = logical_line.bytes.len();
        let mut continuation_lines = Vec::new();
        let mut quote = QuoteState::default().advance(&logical_line.bytes, self.layout.separator);
        while quote == QuoteState::Open
            && continuation_lines.len() < LINES_PER_RECORD_MAX
            && logical_line.bytes.len() < RECORD_BYTES_MAX
        {
            let Some(line) = self.next_line()? else { break };
            quote = quote.advance(b"\n", self.layout.separator).advance(&line.bytes, self.layout.separator);
            logical_line.bytes.push(b'\n');
            logical_line.bytes.extend(&line.bytes);
            logical_line.is_truncated = line.is_truncated;
            continuation_lines.push(line);
        }
        let mut record = self.layout.parse_record(&logical_line);
        if let TableRecord::Unreadable(reject) = &mut record {
            reject.raw = String::from_utf8_lossy(&logical_line.bytes[..first_length]).into_owned();
            continuation_lines.into_iter().rev().for_each(|line| self.pushed_back.push_front(line));
        }
        Ok(record)
    }

    fn next_line(&mut self) -> io::Result<Option<FileLine>> {
        match self.pushed_back.pop_front() {
            Some(line) => Ok(Some(line)),
            None => self.lines.next_line(),
        }
    }
}

impl TableLayout {
    fn parse_record(&self, logical_line: &FileLine) -> TableRecord {
        let text = match logical_line.text() {
            Ok(text) => text,
            Err(reject) => return TableRecord::Unreadable(reject),
        };
        match Cells::split(self.strip_reject_columns(text), self.separator) {
            Some(cells) => self.check_width(logical_line, cells),
            None => {
                let detail = "a quote is opened and never closed";
                let raw = text.to_owned();
                TableRecord::Unreadable(Reject {
                    raw,
                    ..Reject::new(logical_line.number, "unclosed_quote", detail)
                })
            }
        }
    }

    /// Validates the cell count, ignoring empty cells after the last column.
    fn check_width(&self, logical_line: &FileLine, cells: Cells) -> TableRecord {
        let line = logical_line.number;
        let columns = self.columns.len();
        let raw = String::from_utf8_lossy(&logical_line.bytes);
        let raw = self.strip_reject_columns(&raw).to_owned();
        if cells.count() < columns || cells.filled_width() > columns {
            let detail = format!("{} cells, but the header has {columns} columns", cells.count());
            return TableRecord::Unreadable(Reject {
                raw,
                ..Reject::new(line, "wrong_column_count", detail)
            });
        }
        TableRecord::Cells { line, cells, raw }
    }

    fn strip_reject_columns<'a>(&self, text: &'a str) -> &'a str {
        match self.reject_column_count {
            0 => text,
            count => Cells::after(text, self.separator, count),
        }
    }
}

/// The quoting state of the scanner. A quote inside an unquoted cell is literal.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum QuoteState {
    #[default]
    CellStart,
    Unquoted,
    Open,
    /// Closed, unless another quote follows.
    Closed,
}

impl QuoteState {
    fn advance(self, bytes: &[u8], separator: char) -> QuoteState {
        bytes.iter().fold(self, |state, byte| match (state, byte) {
            (QuoteState::Open, b'"') => QuoteState::Closed,
            (QuoteState::CellStart | QuoteState::Closed, b'"') | (QuoteState::Open, _) => QuoteState::Open,
            (_, byte) if u32::from(*byte) == u32::from(separator) => QuoteState::CellStart,
            (QuoteState::CellStart, b' ') => QuoteState::CellStart,
            _ => QuoteState::Unquoted,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Cursor;

    fn lines(text: &[u8]) -> FileLines {
        FileLines::new(Box::new(Cursor::new(text.to_vec())), b'\n', None)
    }

    fn is_known(name: &str) -> bool {
        ["customer", "city", "price"].contains(&name)
    }

    /// Returns the description of the detected layout, the column names, and the records.
    fn read(text: &str) -> (String, String, Vec<String>) {
        let layout = TableLayout::detect(lines(text.as_bytes()), None, &is_known).unwrap();
        let mut records = layout.records(lines(text.as_bytes()));
        let mut seen = Vec::new();
        while let Some(record) = records.next_record().unwrap() {
            seen.push(match record {
                TableRecord::Cells { line, cells, .. } => {
                    format!("{line}: {}", cells.iter().collect::<Vec<_>>().join("|"))
                }
                TableRecord::Unreadable(reject) => {
                    format!("{}: {} {}", reject.line, reject.code, reject.raw)
                }
            });
        }
        (layout.to_string(), layout.columns.join("|"), seen)
    }

    #[test]
    fn malformed_record_does_not_affect_others() {
        let check = |text: &str, expected: &[&str]| assert_eq!(read(text).2, expected, "{text}");
        check("a,b\n1,2\r\n\n3,4", &["2: 1|2", "4: 3|4"]);
        check("a,b\n1\n1,2,3\n3,4\n", &["2: wrong_column_count 1", "3: wrong_column_count 1,2,3", "4: 3|4"]);
        check("a,b\n\"x\ny\",2\n3,4\n", &["2: x\ny|2", "4: 3|4"]);
        check("a,b\n\"x,2\n3,4\n5,6\n", &["2: unclosed_quote \"x,2", "3: 3|4", "4: 5|6"]);
        check(
            "a,b\n\"x,2\n3,4\n5,\"6\"\n7,8\n",
            &["2: wrong_column_count \"x,2", "3: 3|4", "4: 5|6", "5: 7|8"],
        );
        check("a;b\n\"x;y\";2,5\n3;4\n", &["2: x;y|2,5", "3: 3|4"]);
        check("a,b\n5\" pipe,2\n\"say \"\"hi\"\"\",4\n", &["2: 5\" pipe|2", "3: say \"hi\"|4"]);
    }

    #[test]
    fn header_is_detected_below_titles_with_any_separator() {
        let check = |text: &str, layout: &str, columns: &str, records: &[&str]| {
            let parsed = read(text);
            assert_eq!((parsed.0.as_str(), parsed.1.as_str()), (layout, columns), "{text}");
            assert_eq!(parsed.2, records, "{text}");
        };
        check("customer\tcity\nc1\tUlm\n", "separated by tabs", "customer|city", &["2: c1|Ulm"]);
        check(
            "sep=|\ncustomer|city\nc1|Ulm\n",
            "separated by `|`, columns named in line 2",
            "customer|city",
            &["3: c1|Ulm"],
        );
        check(
            "Export, made in May, all\n;\n\ncustomer;city\nc1;Ulm\n",
            "separated by semicolons, columns named in line 4",
            "customer|city",
            &["5: c1|Ulm"],
        );
        check(
            "Report;;\nid;a;b\n1;2;3\n4;5;6\n",
            "separated by semicolons, columns named in line 2",
            "id|a|b",
            &["3: 1|2|3", "4: 4|5|6"],
        );
        check(
            "customer;price\nc1;3,5\nc2;4,5\n",
            "separated by semicolons",
            "customer|price",
            &["2: c1|3,5", "3: c2|4,5"],
        );
        check("customer\nc1\n", "one column, named `customer` in line 1", "customer", &["2: c1"]);
        check(
            "customer,city,\nc1,Ulm,\n,,\nc2,Bonn\n",
            "separated by commas",
            "customer|city|",
            &["2: c1|Ulm|", "4: wrong_column_count c2,Bonn"],
        );
        check("customer,city\nc1,Ulm,,\n", "separated by commas", "customer|city", &["2: c1|Ulm||"]);
    }

    #[test]
    fn rejected_rows_are_read_again_without_the_reasons() {
        let parsed = read("line,customer,code,detail,id,price\n7,c1,bad_value,\"a, b\",c1,3\n");
        assert_eq!((parsed.1.as_str(), parsed.2), ("id|price", vec!["2: c1|3".to_owned()]));
    }

    #[test]
    fn empty_file_is_rejected() {
        for text in ["", "\n \n"] {
            let error = TableLayout::detect(lines(text.as_bytes()), None, &is_known).unwrap_err().to_string();
            assert!(error.contains("no header line"), "{error}");
        }
    }
}
