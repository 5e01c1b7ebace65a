//! Where a table begins in its file, what separates its cells, and its records: one that is broken costs no more than itself.
//!
//! A quote that is never closed would swallow the rest of the file. So a record that does not come out right is given
//! up after its first line, and reading goes on with the line after it.

use crate::TableError;
use crate::cells::{Cells, quoted};
use crate::fields::RowKind;
use crate::file_lines::{FileLine, FileLines};
use crate::first_line::{FirstLine, classify, is_prose, looks_like_value};
use crate::mapping::Mapping;
use crate::row::Reject;
use crate::text_form::shown;
use crate::words::{bare_id, unwrapped};
use std::collections::VecDeque;
use std::fmt;
use std::io;

/// What may separate cells. Of equals the first: what has as many semicolons as commas has commas in its numbers.
const SEPARATORS: [char; 4] = ['\t', ';', ',', '|'];
/// Lines among which the names of the columns are looked for.
const SAMPLE_LINES: usize = 64;
/// A quoted cell may hold line ends; a record with more of them is taken for a quote that was never closed.
const LINES_PER_RECORD_MAX: usize = 64;
/// The same for one that is longer than a line may be.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// The columns that a file of rejected rows has before those of the rows.
pub const REASONS: [&str; 4] = ["line", "customer", "code", "detail"];

/// How a table stands in its file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableForm {
    /// What stands between cells.
    pub separator: char,
    /// The line that names the columns. Without one, the line before the first row.
    pub header_line: u64,
    /// That line as it came.
    pub header: String,
    /// The names in it; empty for a column without one.
    pub columns: Vec<String>,
    /// Columns before those, which say why a row was rejected earlier.
    reasons: usize,
    has_header: bool,
}

impl TableForm {
    /// Looks for the line that names the columns: the first with most names that are known, else the first as wide as most.
    pub fn find(
        lines: FileLines,
        stated: Option<char>,
        is_known: &dyn Fn(&str) -> bool,
    ) -> Result<TableForm, TableError> {
        TableForm::below_header(&Sample::read(lines, stated)?, is_known)
    }

    /// The same for a table that may lack a header: the mapping says so, or the first line of a list is a value.
    ///
    /// # Errors
    /// [`TableError::Unclear`] when the first line could be either as well.
    pub fn of_rows(
        lines: FileLines,
        mapping: &Mapping,
        kind: RowKind,
        is_known: &dyn Fn(&str) -> bool,
    ) -> Result<TableForm, TableError> {
        let sample = Sample::read(lines, mapping.separator)?;
        let form = TableForm::below_header(&sample, is_known)?;
        let lines = sample.cells(form.separator);
        let is_list = kind.may_be_list() && lines.iter().all(|(_, cells)| cells.filled_width() == 1);
        let only_column = || vec![mapping.customer.as_deref().unwrap_or(kind.customer_field()).to_owned()];
        match mapping.header {
            // A file of rejected rows has a header, and is imported with the mapping of its source.
            _ if form.reasons > 0 => Ok(form),
            Some(false) if !mapping.names.is_empty() => Ok(sample.without_header(mapping.names.clone())),
            Some(false) if is_list => Ok(sample.without_header(only_column())),
            Some(false) => Err(TableError::Unclear(
                "with `header: false` the mapping has to name the columns in their order: `names: [..]`"
                    .to_owned(),
            )),
            None if is_list && !lines.is_empty() => {
                let cells: Vec<&str> = lines.iter().map(|(_, cells)| bare_id(cells.get(0))).collect();
                let place = header_of_list(&cells, kind, is_known).map_err(|place| {
                    TableError::Unclear(format!(
                        "line {}: `{}` could be a row or the name of the column; let the file begin with the line `{}`, \
                         or say in a mapping `header: true` or `header: false`",
                        lines[place].0,
                        shown(cells[place]),
                        kind.customer_field()
                    ))
                })?;
                let header = place.map(|place| (lines[place].0, cells[place]));
                Ok(match header {
                    Some((header_line, name)) => {
                        let (header, columns) = (quoted(name, form.separator), vec![name.to_owned()]);
                        TableForm { header_line, header, columns, ..form }
                    }
                    None => TableForm { separator: form.separator, ..sample.without_header(only_column()) },
                })
            }
            _ => Ok(form),
        }
    }

    fn below_header(sample: &Sample, is_known: &dyn Fn(&str) -> bool) -> Result<TableForm, TableError> {
        let Sample { lines: sample, separators } = sample;
        let headers = separators.iter().filter_map(|separator| Header::find(sample, *separator, is_known));
        // The first of equals.
        let header = headers.reduce(|best, next| if next.rank() > best.rank() { next } else { best });
        let header = header.ok_or_else(|| TableError::Unclear("it has no header line".to_owned()))?;
        let (header_line, text) = &sample[header.place];
        let names: Vec<String> = header.cells.iter().map(|name| unwrapped(name).to_owned()).collect();
        let reasons = count_reasons(&names);
        Ok(TableForm {
            separator: header.separator,
            header_line: *header_line,
            header: Cells::after(text, header.separator, reasons).to_owned(),
            columns: names[reasons..].to_vec(),
            reasons,
            has_header: true,
        })
    }

    /// The records of the same lines.
    pub fn records(&self, lines: FileLines) -> TableReader {
        TableReader { form: self.clone(), lines, given_back: VecDeque::new() }
    }
}

/// `separated by semicolons, columns named in line 3`
impl fmt::Display for TableForm {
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
            (true, [name]) => write!(f, ", named `{}` in line {}", shown(name), self.header_line),
            _ if self.header_line > 1 => write!(f, ", columns named in line {}", self.header_line),
            _ => Ok(()),
        }
    }
}

/// The first lines of a file that are not blank, with their numbers, and what may separate their cells.
struct Sample {
    lines: Vec<(u64, String)>,
    separators: Vec<char>,
}

impl Sample {
    fn read(mut file: FileLines, stated: Option<char>) -> io::Result<Sample> {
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
        let named = lines.first().and_then(|(_, text)| named_separator(text));
        if named.is_some() {
            lines.remove(0);
        }
        Ok(Sample {
            lines,
            separators: stated.or(named).map_or(SEPARATORS.to_vec(), |separator| vec![separator]),
        })
    }

    /// The lines that have something in their cells.
    fn cells(&self, separator: char) -> Vec<(u64, Cells)> {
        let lines =
            self.lines.iter().filter_map(|(number, text)| Some((*number, Cells::split(text, separator)?)));
        lines.filter(|(_, cells)| cells.filled_width() > 0).collect()
    }

    /// A table whose first line is a row, with the separator that gives most lines as many cells as there are columns.
    fn without_header(&self, columns: Vec<String>) -> TableForm {
        let fitting = |separator: &char| {
            let fits = |cells: &Cells| (cells.filled_width()..=cells.count()).contains(&columns.len());
            let lines = self.cells(*separator);
            let fitting = lines.iter().filter(|(_, cells)| fits(cells));
            (fitting.clone().count(), fitting.map(|(_, cells)| cells.count()).max())
        };
        let separator = self.separators.iter().copied().rev().max_by_key(fitting).unwrap_or(',');
        let names: Vec<String> = columns.iter().map(|name| quoted(name, separator)).collect();
        TableForm {
            separator,
            header_line: self.lines.first().map_or(0, |(number, _)| number - 1),
            header: names.join(&separator.to_string()),
            columns,
            reasons: 0,
            has_header: false,
        }
    }
}

/// Which cell of a list names its column; `None` if the first is a row. Fails with the place of a cell that could be either.
fn header_of_list(
    cells: &[&str],
    kind: RowKind,
    is_known: &dyn Fn(&str) -> bool,
) -> Result<Option<usize>, usize> {
    if let Some(place) = cells.iter().position(|cell| is_known(cell)) {
        // What stands above it is dropped as a title, so it must be no row.
        let row = cells[..place].iter().position(|cell| looks_like_value(cell) && !is_prose(cell));
        return row.map_or(Ok(Some(place)), Err);
    }
    let mut header = None;
    for (place, cell) in cells.iter().enumerate() {
        match classify(cell, &cells[place + 1..]) {
            FirstLine::Header if is_prose(cell) => header = Some(place),
            FirstLine::Header => return Ok(Some(place)),
            // Nothing is stored for a list of customers, and an id too many is not found.
            FirstLine::Unclear if kind != RowKind::Customers && (place == 0 || kind == RowKind::Codes) => {
                return Err(place);
            }
            FirstLine::Unclear | FirstLine::Row => break,
        }
    }
    Ok(header)
}

/// `sep=;`, which spreadsheets write and read before a table.
fn named_separator(line: &str) -> Option<char> {
    let line = line.trim_matches('"');
    let named = line.get(..4).filter(|begin| begin.eq_ignore_ascii_case("sep=")).map(|_| &line[4..])?;
    named.chars().next().filter(|separator| named.trim_matches(*separator).trim().is_empty())
}

/// A file of rejected rows says why before each row; a file that has only the reasons is a table like others.
fn count_reasons(names: &[String]) -> usize {
    let begins_with = |reasons: &[&str]| {
        names.len() > reasons.len() && names.iter().zip(reasons).all(|(name, reason)| name == reason)
    };
    let [line, _, code, detail] = REASONS;
    if begins_with(&REASONS) {
        REASONS.len()
    } else if begins_with(&[line, code, detail]) {
        REASONS.len() - 1
    } else {
        0
    }
}

/// A line that may name the columns.
struct Header {
    place: usize,
    separator: char,
    cells: Cells,
    known_count: usize,
    /// Later lines that have as many cells.
    followers: usize,
}

impl Header {
    fn find(sample: &[(u64, String)], separator: char, is_known: &dyn Fn(&str) -> bool) -> Option<Header> {
        let lines: Vec<Cells> =
            sample.iter().map(|(_, text)| Cells::split(text, separator).unwrap_or_default()).collect();
        let known_count = |cells: &Cells| cells.iter().filter(|name| is_known(unwrapped(name))).count();
        let known_max = lines.iter().map(known_count).max()?;
        let width = |cells: &Cells| lines.iter().filter(|other| other.count() == cells.count()).count();
        let usual = lines.iter().max_by_key(|cells| (width(cells), cells.count())).map(Cells::count)?;
        let place = match known_max {
            0 => {
                let is_header = |cells: &Cells| cells.count() == usual && cells.filled_width() > usual / 2;
                lines
                    .iter()
                    .position(is_header)
                    .or_else(|| lines.iter().position(|cells| cells.count() == usual))
            }
            _ => lines.iter().position(|cells| known_count(cells) == known_max),
        }?;
        let followers =
            lines[place + 1..].iter().filter(|cells| cells.count() == lines[place].count()).count();
        Some(Header { place, separator, cells: lines[place].clone(), known_count: known_max, followers })
    }

    /// Which of several separators fits best.
    fn rank(&self) -> (usize, bool, usize) {
        (self.known_count, self.cells.count() > 1, self.followers)
    }
}

/// What became of reading one record.
#[derive(Debug, PartialEq, Eq)]
pub enum TableRecord {
    /// As many cells as the header has columns.
    Cells {
        /// Its first line in the file.
        line: u64,
        cells: Cells,
        /// The record as it came.
        written: String,
    },
    /// Not a record of this table.
    Unreadable(Reject),
}

/// A record whose end was found.
pub(crate) enum RawRecord {
    Line(FileLine),
    Parsed(TableRecord),
}

impl RawRecord {
    pub fn parse(self, form: &TableForm) -> TableRecord {
        match self {
            RawRecord::Line(line) => form.parse_record(&line),
            RawRecord::Parsed(record) => record,
        }
    }

    pub fn size_bytes(&self) -> usize {
        match self {
            RawRecord::Line(line) => line.bytes.len(),
            RawRecord::Parsed(TableRecord::Cells { written, .. }) => written.len(),
            RawRecord::Parsed(TableRecord::Unreadable(reject)) => reject.written.len(),
        }
    }
}

/// Reads a table record by record.
pub struct TableReader {
    form: TableForm,
    lines: FileLines,
    given_back: VecDeque<FileLine>,
}

impl TableReader {
    /// The next record; `None` after the last. A line without anything in its cells is no record.
    pub fn next_record(&mut self) -> io::Result<Option<TableRecord>> {
        Ok(self.next_raw()?.map(|raw| raw.parse(&self.form)))
    }

    /// The same, but leaves the parsing to the caller where the record certainly ends with its line.
    pub(crate) fn next_raw(&mut self) -> io::Result<Option<RawRecord>> {
        loop {
            let Some(first) = self.next_line()? else { return Ok(None) };
            let is_separator = |byte: &u8| u32::from(*byte) == u32::from(self.form.separator);
            let is_empty = |byte: &u8| is_separator(byte) || byte.is_ascii_whitespace() || *byte == b'"';
            // Files that were joined repeat their header.
            let is_header = self.form.has_header && first.bytes == self.form.header.as_bytes();
            if first.number > self.form.header_line
                && !is_header
                && (first.is_truncated || !first.bytes.iter().all(is_empty))
            {
                return Ok(Some(match self.is_whole_record(&first.bytes) {
                    true => RawRecord::Line(first),
                    false => RawRecord::Parsed(self.record(first)?),
                }));
            }
        }
    }

    fn is_whole_record(&self, line: &[u8]) -> bool {
        let separator = self.form.separator;
        !line.contains(&b'"')
            || separator.is_ascii() && Quote::default().after(line, separator) != Quote::Open
    }

    /// A record may go on in the next lines while a quote is open.
    fn record(&mut self, mut whole: FileLine) -> io::Result<TableRecord> {
        let Ok(text) = whole.text() else { return Ok(self.form.parse_record(&whole)) };
        if let Some(cells) = Cells::split(self.form.without_reasons(text), self.form.separator) {
            return Ok(self.form.judge(&whole, cells));
        }
        let (first_length, mut further) = (whole.bytes.len(), Vec::new());
        let mut quote = Quote::default().after(&whole.bytes, self.form.separator);
        while quote == Quote::Open
            && further.len() < LINES_PER_RECORD_MAX
            && whole.bytes.len() < RECORD_BYTES_MAX
        {
            let Some(line) = self.next_line()? else { break };
            quote = quote.after(b"\n", self.form.separator).after(&line.bytes, self.form.separator);
            whole.bytes.push(b'\n');
            whole.bytes.extend(&line.bytes);
            whole.is_truncated = line.is_truncated;
            further.push(line);
        }
        let mut record = self.form.parse_record(&whole);
        if let TableRecord::Unreadable(reject) = &mut record {
            reject.written = String::from_utf8_lossy(&whole.bytes[..first_length]).into_owned();
            further.into_iter().rev().for_each(|line| self.given_back.push_front(line));
        }
        Ok(record)
    }

    fn next_line(&mut self) -> io::Result<Option<FileLine>> {
        match self.given_back.pop_front() {
            Some(line) => Ok(Some(line)),
            None => self.lines.next_line(),
        }
    }
}

impl TableForm {
    fn parse_record(&self, whole: &FileLine) -> TableRecord {
        let text = match whole.text() {
            Ok(text) => text,
            Err(reject) => return TableRecord::Unreadable(reject),
        };
        match Cells::split(self.without_reasons(text), self.separator) {
            Some(cells) => self.judge(whole, cells),
            None => {
                let detail = "a quote is opened and never closed";
                let written = text.to_owned();
                TableRecord::Unreadable(Reject {
                    written,
                    ..Reject::new(whole.number, "unclosed_quote", detail)
                })
            }
        }
    }

    /// Empty cells after the last column are none.
    fn judge(&self, whole: &FileLine, cells: Cells) -> TableRecord {
        let (line, columns) = (whole.number, self.columns.len());
        let written = String::from_utf8_lossy(&whole.bytes);
        let written = self.without_reasons(&written).to_owned();
        if cells.count() < columns || cells.filled_width() > columns {
            let detail = format!("{} cells, but the header has {columns} columns", cells.count());
            return TableRecord::Unreadable(Reject {
                written,
                ..Reject::new(line, "wrong_column_count", detail)
            });
        }
        TableRecord::Cells { line, cells, written }
    }

    fn without_reasons<'a>(&self, text: &'a str) -> &'a str {
        match self.reasons {
            0 => text,
            reasons => Cells::after(text, self.separator, reasons),
        }
    }
}

/// Whether a quoted cell is open after some bytes. A quote inside an unquoted cell is a character.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Quote {
    #[default]
    CellBegins,
    Unquoted,
    Open,
    /// Closed, unless another quote follows.
    Closed,
}

impl Quote {
    fn after(self, bytes: &[u8], separator: char) -> Quote {
        bytes.iter().fold(self, |at, byte| match (at, byte) {
            (Quote::Open, b'"') => Quote::Closed,
            (Quote::CellBegins | Quote::Closed, b'"') | (Quote::Open, _) => Quote::Open,
            (_, byte) if u32::from(*byte) == u32::from(separator) => Quote::CellBegins,
            (Quote::CellBegins, b' ') => Quote::CellBegins,
            _ => Quote::Unquoted,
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

    /// Where the table begins, the names of its columns, and its records.
    fn read(text: &str) -> (String, String, Vec<String>) {
        let form = TableForm::find(lines(text.as_bytes()), None, &is_known).unwrap();
        let mut records = form.records(lines(text.as_bytes()));
        let mut seen = Vec::new();
        while let Some(record) = records.next_record().unwrap() {
            seen.push(match record {
                TableRecord::Cells { line, cells, .. } => {
                    format!("{line}: {}", cells.iter().collect::<Vec<_>>().join("|"))
                }
                TableRecord::Unreadable(reject) => {
                    format!("{}: {} {}", reject.line, reject.code, reject.written)
                }
            });
        }
        (form.to_string(), form.columns.join("|"), seen)
    }

    #[test]
    fn a_broken_record_costs_itself_and_nothing_else() {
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
    fn the_names_of_the_columns_are_found_below_titles_and_behind_any_separator() {
        let check = |text: &str, form: &str, columns: &str, records: &[&str]| {
            let read = read(text);
            assert_eq!((read.0.as_str(), read.1.as_str()), (form, columns), "{text}");
            assert_eq!(read.2, records, "{text}");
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
        let read = read("line,customer,code,detail,id,price\n7,c1,bad_value,\"a, b\",c1,3\n");
        assert_eq!((read.1.as_str(), read.2), ("id|price", vec!["2: c1|3".to_owned()]));
    }

    #[test]
    fn a_file_without_a_line_is_no_table() {
        for text in ["", "\n \n"] {
            let error = TableForm::find(lines(text.as_bytes()), None, &is_known).unwrap_err().to_string();
            assert!(error.contains("no header line"), "{error}");
        }
    }
}
