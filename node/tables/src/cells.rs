//! The cells of a record.

use serde_json::Value;

pub(crate) const FORMULA_STARTS: &str = "=+-@＝＋－＠";

/// A record's cells, stored in one string with a one-byte separator between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cells {
    text: String,
    ends: Vec<usize>,
    /// The indexes of fields that a nested record lacks, ascending. Unlike empty cells, they unset nothing.
    absent: Vec<usize>,
}

impl Cells {
    /// Splits a record into cells. Returns `None` for an unclosed quote. A quote inside an unquoted cell is an ordinary character, and
    /// spaces before an opening quote are ignored.
    pub fn split(record: &str, separator: char) -> Option<Cells> {
        if separator.is_ascii() && !record.contains('"') {
            let separators = record.bytes().enumerate().filter(|(_, byte)| *byte == separator as u8);
            let ends = separators.map(|(end, _)| end).chain([record.len()]).collect();
            return Some(Cells { text: record.to_owned(), ends, absent: Vec::new() });
        }
        let mut cells = Cells { text: String::with_capacity(record.len()), ..Cells::default() };
        let mut rest = Some(record);
        while let Some(record) = rest {
            rest = cells.take_cell(record, separator)?;
        }
        Some(cells)
    }

    /// The rest of a record after its first `count` cells.
    pub fn after(record: &str, separator: char, count: usize) -> &str {
        let mut cells = Cells::default();
        let mut rest = record;
        for _ in 0..count {
            match cells.take_cell(rest, separator) {
                Some(Some(next)) => rest = next,
                _ => return "",
            }
        }
        rest
    }

    /// Consumes the record's first cell, and returns the text after its separator, if there is one. The outer `None` is an unclosed quote.
    fn take_cell<'a>(&mut self, record: &'a str, separator: char) -> Option<Option<&'a str>> {
        let mut rest = record;
        if let Some(quoted) = rest.trim_start_matches(' ').strip_prefix('"') {
            rest = self.take_quoted(quoted)?;
        }
        let end = rest.find(separator);
        self.push(&rest[..end.unwrap_or(rest.len())]);
        Some(end.map(|end| &rest[end + separator.len_utf8()..]))
    }

    /// Consumes quoted text, and returns the text after the closing quote. A doubled quote is an escaped quote.
    fn take_quoted<'a>(&mut self, mut rest: &'a str) -> Option<&'a str> {
        loop {
            let end = rest.find('"')?;
            self.text.push_str(&rest[..end]);
            rest = &rest[end + 1..];
            match rest.strip_prefix('"') {
                Some(after_escape) => rest = after_escape,
                None => return Some(rest),
            }
            self.text.push('"');
        }
    }

    /// Ends the current cell with this text.
    pub(crate) fn push(&mut self, text: &str) {
        self.text.push_str(text);
        self.ends.push(self.text.len());
        self.text.push(',');
    }

    pub(crate) fn push_absent(&mut self) {
        self.absent.push(self.count());
        self.push("");
    }

    pub(crate) fn is_absent(&self, index: usize) -> bool {
        self.absent.binary_search(&index).is_ok()
    }

    pub fn count(&self) -> usize {
        self.ends.len()
    }

    /// The cell at `index`, or an empty string if there is none.
    pub fn get(&self, index: usize) -> &str {
        let begin = index.checked_sub(1).and_then(|before| self.ends.get(before)).map_or(0, |end| end + 1);
        self.ends.get(index).map_or("", |end| &self.text[begin..*end])
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        (0..self.count()).map(|index| self.get(index))
    }

    /// The number of cells, not counting trailing empty ones.
    pub fn filled_width(&self) -> usize {
        (0..self.count()).rev().find(|index| !self.get(*index).trim().is_empty()).map_or(0, |last| last + 1)
    }
}

/// Formats a cell for CSV, quoting it if necessary.
pub fn quoted(cell: &str, separator: char) -> String {
    let needs_quotes =
        cell.contains([separator, '"', '\n', '\r']) || cell.starts_with(' ') || cell.ends_with(' ');
    if needs_quotes { format!("\"{}\"", cell.replace('"', "\"\"")) } else { cell.to_owned() }
}

/// A JSON array as one line of CSV. Text that a spreadsheet would treat as a formula is escaped.
pub fn csv_line(row: &Value) -> String {
    let cell = |value: &Value| match value {
        Value::Null => String::new(),
        Value::String(text) => without_formulas(text),
        other => other.to_string(),
    };
    Vec::from_iter(row.as_array().into_iter().flatten().map(|value| quoted(&cell(value), ','))).join(",")
}

/// A CSV cell without line breaks. Formulas are escaped, but a number such as `+49 170 5550100` stays as it is, for a dialler to read.
pub fn single_line_cell(text: &str) -> String {
    let text = text.replace(['\r', '\n'], " ");
    let is_number = text.chars().all(|ch| ch.is_ascii_digit() || "+-. ()/".contains(ch));
    quoted(&if is_number { text } else { without_formulas(&text) }, ',')
}

/// Puts `'` before every character that could start a formula. A spreadsheet that expects another separator ignores our quotes, so a cell
/// may also start after a semicolon, a tab or a line break.
pub(crate) fn without_formulas(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    let mut is_cell_start = true;
    for ch in text.chars() {
        if is_cell_start && FORMULA_STARTS.contains(ch) {
            safe.push('\'');
        }
        safe.push(ch);
        let is_skipped = ch.is_whitespace() || ch == '"';
        is_cell_start = ";\t\r\n".contains(ch) || is_cell_start && is_skipped;
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn a_record_is_split_at_unquoted_separators() {
        let check = |record: &str, expected: Option<&[&str]>| {
            let cells = Cells::split(record, ',');
            assert_eq!(
                cells.as_ref().map(|cells| cells.iter().collect::<Vec<_>>()).as_deref(),
                expected,
                "{record}"
            );
        };
        check("1,2", Some(&["1", "2"]));
        check("", Some(&[""]));
        check(",", Some(&["", ""]));
        check("5\" pipe,2", Some(&["5\" pipe", "2"]));
        check("\"say \"\"hi\"\"\",4", Some(&["say \"hi\"", "4"]));
        check("c1, \"Halle, Saale\" ,x", Some(&["c1", "Halle, Saale ", "x"]));
        check("\"x,2", None);
        assert_eq!(Cells::after("3,\"a, b\",c,\"d\"", ',', 2), "c,\"d\"");
        assert_eq!(Cells::after("3", ',', 2), "");
    }

    #[test]
    fn an_export_has_no_formula_whichever_separator_reads_it() {
        for (title, expected) in [
            ("=2+2", "'=2+2"),
            ("x;=2+2", "x;'=2+2"),
            ("x; @a\t-1", "x; '@a\t'-1"),
            ("x;\"=2", "\"x;\"\"'=2\""),
            ("x\n+2", "\"x\n'+2\""),
            ("1+1; a-b", "1+1; a-b"),
        ] {
            assert_eq!(csv_line(&serde_json::json!([title, -1])), format!("{expected},-1"));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(200) })]

        #[test]
        fn cells_round_trip_through_a_record(
            cells in prop::collection::vec("[a-z ,;\"\n\u{e4}]{0,6}", 1..6),
        ) {
            let record = cells.iter().map(|cell| quoted(cell, ';')).collect::<Vec<_>>().join(";");
            let parsed = Cells::split(&record, ';').expect("all quotes are closed");
            prop_assert_eq!(parsed.iter().collect::<Vec<_>>(), cells);
        }
    }
}
