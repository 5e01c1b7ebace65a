//! A catalogue's table of offers as a playbook stores it: plain CSV, whose header names keys of an offer.
//!
//! Files as people save them are read by `node_tables`, and converted to this form.

use csv::{ReaderBuilder, StringRecord, Writer};
use playbook::base::typed_text::BOM;
use std::collections::HashSet;

/// Ended products count too. Every node holds all of them in memory.
pub const ROWS_MAX: usize = 200_000;
/// Far more than an offer has keys.
pub const COLUMNS_MAX: usize = 100;
/// The only column that every table has.
pub const ID: &str = "id";

/// The cells of a table, as text.
#[derive(Clone, Debug)]
pub struct OfferTable {
    /// Distinct, and with [`ID`] among them.
    pub columns: Vec<String>,
    /// In the order of the file.
    pub rows: Vec<TableRow>,
}

/// One offer.
#[derive(Clone, Debug, Default)]
pub struct TableRow {
    /// Where it starts in the file, counted from 1.
    pub line: u32,
    /// Empty cells at the end may be missing.
    cells: Vec<String>,
}

/// Why a file is no table.
#[derive(Debug)]
pub struct TableFault {
    /// Counted from 1.
    pub line: u32,
    /// The problem.
    pub message: String,
    /// What to do about it.
    pub fix: &'static str,
}

/// Whether a playbook's file of this name is a table.
pub fn is_table_file(name: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, extension)| extension.eq_ignore_ascii_case("csv"))
}

impl Default for OfferTable {
    fn default() -> Self {
        OfferTable { columns: vec![ID.to_owned()], rows: Vec::new() }
    }
}

impl OfferTable {
    /// Trims the cells, and skips empty rows. Neither the columns' names nor the cells are interpreted.
    pub fn parse(text: &str) -> Result<OfferTable, TableFault> {
        let mut rows = read_rows(text.trim_start_matches(BOM))?.into_iter();
        let columns = rows.next().unwrap_or_default().cells;
        let header_fault = |message: &str, fix| Err(TableFault { line: 1, message: message.to_owned(), fix });
        if !columns.iter().any(|column| column == ID) {
            let fix = "separate the columns by commas, or convert the file with `rapport import offers --catalogue`";
            return header_fault("the table has no column id", fix);
        }

        let mut seen = HashSet::new();
        if let Some(column) = columns.iter().find(|column| !seen.insert(*column)) {
            return header_fault(&format!("two columns are called {column}"), "remove one");
        }

        let rows = Vec::from_iter(rows);
        if let Some(row) = rows.iter().find(|row| row.cells.len() != columns.len()) {
            let message = format!("the row has {} cells, and the header {}", row.cells.len(), columns.len());
            return Err(TableFault { line: row.line, message, fix: "put a text with commas in quotes" });
        }
        Ok(OfferTable { columns, rows })
    }

    /// The text from which [`OfferTable::parse`] returns the same cells.
    pub fn to_csv(&self) -> String {
        const IN_MEMORY: &str = "texts are written to memory";
        let mut writer = Writer::from_writer(Vec::new());
        writer.write_record(&self.columns).expect(IN_MEMORY);
        for row in &self.rows {
            writer.write_record((0..self.columns.len()).map(|index| row.cell(index))).expect(IN_MEMORY);
        }
        String::from_utf8(writer.into_inner().expect(IN_MEMORY)).expect(IN_MEMORY)
    }

    /// A row's cell; empty if there is no such column.
    pub fn get(&self, row: usize, column: &str) -> &str {
        self.position(column).map_or("", |index| self.rows[row].cell(index))
    }

    /// A row's columns and cells, without the empty ones.
    pub fn filled_cells(&self, row: usize) -> impl Iterator<Item = (&str, &str)> {
        let cells = self.columns.iter().zip(&self.rows[row].cells);
        cells.map(|(column, cell)| (&**column, &**cell)).filter(|(_, cell)| !cell.is_empty())
    }

    /// The id of each row.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        (0..self.rows.len()).map(|row| self.get(row, ID))
    }

    /// Adds the column if it is needed.
    pub fn set(&mut self, row: usize, column: &str, cell: &str) {
        if self.get(row, column) == cell {
            return;
        }

        let index = self.position(column).unwrap_or_else(|| {
            self.columns.push(column.to_owned());
            self.columns.len() - 1
        });
        let cells = &mut self.rows[row].cells;
        cells.resize(self.columns.len(), String::new());
        cell.clone_into(&mut cells[index]);
    }

    /// Appends a row, and returns its index.
    pub fn add_row(&mut self, id: &str) -> usize {
        let row = self.rows.len();
        self.rows.push(TableRow::default());
        self.set(row, ID, id);
        row
    }

    /// The index of a column.
    pub fn position(&self, column: &str) -> Option<usize> {
        self.columns.iter().position(|name| name == column)
    }
}

impl TableRow {
    /// The cell in the column with this index.
    pub fn cell(&self, index: usize) -> &str {
        self.cells.get(index).map_or("", String::as_str)
    }
}

/// The header and the rows.
fn read_rows(text: &str) -> Result<Vec<TableRow>, TableFault> {
    let mut reader = ReaderBuilder::new().has_headers(false).flexible(true).from_reader(text.as_bytes());
    let mut record = StringRecord::new();
    let mut rows = Vec::new();
    let mut line = 1;
    let mut rest = text;

    while reader.read_record(&mut record).expect("any text is flexible CSV") {
        // The reader's position may lie before the line breaks that precede a record.
        let offset = record.position().map_or(0, |position| position.byte() as usize);
        let from_record = text[offset..].trim_start_matches(['\r', '\n']);
        line += rest[..rest.len() - from_record.len()].matches('\n').count() as u32;
        rest = from_record;

        if rows.len() > ROWS_MAX || record.len() > COLUMNS_MAX {
            let message = format!("the table has more than {ROWS_MAX} rows or {COLUMNS_MAX} columns");
            return Err(TableFault { line, message, fix: "remove what is no longer needed" });
        }
        let cells = Vec::from_iter(record.iter().map(|cell| cell.trim().to_owned()));
        if cells.iter().any(|cell| !cell.is_empty()) {
            rows.push(TableRow { line, cells });
        }
    }

    // The reader lets an open quote swallow the rest of the file.
    if rest.trim_end().contains('\n') && rest.matches('"').count() % 2 == 1 {
        return Err(TableFault { line, message: "a quote is not closed".to_owned(), fix: "close it" });
    }
    Ok(rows)
}
