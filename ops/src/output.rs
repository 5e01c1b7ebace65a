//! Terminal output: tables, JSON and progress bars.
//!
//! Data goes to stdout. Progress bars go to stderr, and only if it is a terminal.

use indicatif::{ProgressBar, ProgressStyle};
use node_api::enums::EnumStr;
use node_api::time::Time;
use playbook::{Name, Timestamp};
use serde_json::Value;
use std::fmt;
use std::io::Write;
use unicode_width::UnicodeWidthStr;

/// The format of a command's standard output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputFormat {
    /// Human-readable tables and sentences.
    Text,
    /// One JSON document.
    Json,
}

impl OutputFormat {
    pub fn from_json_flag(json: bool) -> Self {
        if json { OutputFormat::Json } else { OutputFormat::Text }
    }
}

/// Prints a line to stdout. A closed pipe (`rapport ... | head`) is not an error.
pub fn print(text: &dyn fmt::Display) {
    let _ = writeln!(std::io::stdout().lock(), "{text}");
}

/// Writes bytes to stdout. Returns `false` if the pipe is closed.
pub fn print_raw(lines: &[u8]) -> bool {
    let mut out = std::io::stdout().lock();
    out.write_all(lines).and_then(|()| out.flush()).is_ok()
}

/// Prints a status message to stderr. Write errors are ignored, so that a closed pipe does not stop the command.
pub fn print_status(text: &dyn fmt::Display) {
    let _ = writeln!(std::io::stderr().lock(), "{text}");
}

pub fn print_json(value: &Value) {
    print(&format_args!("{value:#}"));
}

/// A text table whose columns are sized to their content.
pub struct Table {
    header: Vec<String>,
    rows: Vec<Vec<String>>,
    indent: usize,
}

impl Table {
    /// An empty table. A header that ends in `>` is right-aligned, for numbers.
    pub fn new(header: &[&'static str]) -> Self {
        Table::with_header(header.iter().map(|name| (*name).to_owned()).collect())
    }

    /// Like [`Table::new`], for names that are computed.
    pub fn with_header(header: Vec<String>) -> Self {
        Table { header, rows: Vec::new(), indent: 0 }
    }

    /// Indents the table by `columns` spaces.
    pub fn indented(mut self, columns: usize) -> Self {
        self.indent = columns;
        self
    }

    /// Adds a row with one cell for each header.
    pub fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        let cells: Vec<String> = cells.into_iter().collect();
        debug_assert_eq!(cells.len(), self.header.len(), "a cell for each header");
        self.rows.push(cells);
    }

    /// Adds a row of values formatted with [`Show`].
    pub fn push(&mut self, cells: &[&dyn Show]) {
        self.row(cells.iter().map(|cell| cell.show()));
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The table as text, or `message` if it has no rows.
    pub fn or_if_empty(&self, message: &str) -> String {
        if self.is_empty() { message.to_owned() } else { self.to_string() }
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.header.iter().map(|name| name.trim_end_matches('>')).collect();
        let width = |column: usize| {
            let cells = self.rows.iter().map(|row| row[column].width());
            cells.chain([names[column].width()]).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..names.len()).map(width).collect();
        let header: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        for (ix, row) in std::iter::once(&header).chain(&self.rows).enumerate() {
            let cells = row.iter().zip(&self.header).zip(&widths).map(|((cell, name), width)| {
                let padding = " ".repeat(width - cell.width());
                if name.ends_with('>') { padding + cell } else { format!("{cell}{padding}") }
            });
            let line = cells.collect::<Vec<_>>().join("  ");
            if ix > 0 {
                writeln!(f)?;
            }
            write!(f, "{:indent$}{}", "", line.trim_end(), indent = self.indent)?;
        }
        Ok(())
    }
}

/// A progress bar for `total` items. It is drawn only if stderr is a terminal.
pub fn progress_bar(total: u64, label: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{prefix:>22} {wide_bar} {pos}/{len} {per_sec} {eta}");
    ProgressBar::new(total)
        .with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
        .with_prefix(label)
}

/// A progress bar for `total` bytes.
pub fn bytes_bar(total: u64, label: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{prefix:>22} {wide_bar} {bytes}/{total_bytes} {eta} {msg}");
    ProgressBar::new(total)
        .with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
        .with_prefix(label)
}

/// Formats a response value for a terminal.
pub trait Show {
    /// Escapes control characters, rounds numbers, truncates times to seconds, and writes `-` for a missing value.
    fn show(&self) -> String;
}

/// Escapes control characters, so that untrusted text can't control the terminal or fake a table row.
impl Show for str {
    fn show(&self) -> String {
        if self.contains(char::is_control) { self.escape_debug().to_string() } else { self.to_owned() }
    }
}

macro_rules! show_with {
    ($write:path: $($type:ty),+) => {$(
        impl Show for $type {
            fn show(&self) -> String {
                $write(self)
            }
        }
    )+};
}
show_with!(str::show: &str, String, Name, EnumStr);
show_with!(ToString::to_string: u16, u32, u64, usize);

impl Show for bool {
    fn show(&self) -> String {
        String::from(if *self { "yes" } else { "no" })
    }
}

impl Show for f64 {
    fn show(&self) -> String {
        if self.is_finite() { format_number(*self) } else { "-".to_owned() }
    }
}

impl Show for Time {
    fn show(&self) -> String {
        Timestamp::from_ms(self.0.ms() - self.0.ms().rem_euclid(1_000)).to_string().replace('T', " ")
    }
}

impl<T: Show> Show for Option<T> {
    fn show(&self) -> String {
        show_or(self, "-")
    }
}

impl Show for Value {
    fn show(&self) -> String {
        match self {
            Value::Null => "-".to_owned(),
            Value::String(text) => text.show(),
            Value::Number(number) if number.is_f64() => number.as_f64().show(),
            other => other.to_string(),
        }
    }
}

/// The value, or `otherwise` where there is none.
pub fn show_or(value: &Option<impl Show>, otherwise: &str) -> String {
    value.as_ref().map_or_else(|| otherwise.to_owned(), Show::show)
}

/// Formats a number with a precision that suits its magnitude: 0.0312, 3.14, 240.
pub fn format_number(x: f64) -> String {
    let digits = if x.abs() >= 100.0 || x == 0.0 {
        0
    } else if x.abs() >= 1.0 {
        2
    } else {
        4
    };
    let text = format!("{x:.digits$}");
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.').to_owned() } else { text }
}

/// Formats a share as a percentage with two decimals.
pub fn format_percent(share: f64) -> String {
    format!("{:.2} %", share * 100.0)
}

/// Formats a count with thousands separators: 1,234,567.
pub fn format_count(count: u64) -> String {
    let digits = count.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (ix, digit) in digits.chars().enumerate() {
        if ix > 0 && (digits.len() - ix).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Asks on the terminal. Anything but a yes is a no.
pub fn ask(question: &str) -> bool {
    print_status(&format_args!("{question} [y/N]"));
    let mut input = String::new();
    std::io::stdin().read_line(&mut input).is_ok()
        && matches!(input.trim().to_lowercase().as_str(), "y" | "yes")
}

/// An argument of a command that the user is meant to copy into a shell.
pub fn shell_quote(arg: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "@%+:,./-_".contains(c);
    if arg.chars().all(is_plain) { arg.to_owned() } else { format!("'{}'", arg.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_table_is_as_wide_as_its_longest_cell_and_ends_no_line_in_spaces() {
        let mut table = Table::new(&["offer", "used>", "why"]).indented(2);
        table.row(["data-xl".to_owned(), "4".to_owned(), String::new()]);
        table.row(["x".to_owned(), "12".to_owned(), "cap".to_owned()]);
        assert_eq!(table.to_string(), "  offer    used  why\n  data-xl     4\n  x          12  cap");
    }

    #[test]
    fn columns_are_aligned_by_their_width_on_a_terminal() {
        let mut table = Table::new(&["name", "n>"]);
        table.push(&[&"日本語", &1_u32]);
        table.push(&[&"e\u{301}", &None::<u32>]);
        assert_eq!(table.to_string(), "name    n\n日本語  1\ne\u{301}       -");
    }

    #[test]
    fn numbers_are_short_and_counts_are_grouped() {
        for (x, expected) in
            [(0.0, "0"), (0.03127, "0.0313"), (0.5, "0.5"), (3.0, "3"), (2.346, "2.35"), (240.4, "240")]
        {
            assert_eq!(format_number(x), expected);
        }
        for (count, expected) in [(0, "0"), (999, "999"), (1_000, "1,000"), (1_234_567, "1,234,567")] {
            assert_eq!(format_count(count), expected);
        }
    }

    #[test]
    fn json_is_shown_without_its_quotes() {
        let check = |value: Value, expected: &str| assert_eq!(value.show(), expected);
        check(json!(null), "-");
        check(json!("a b"), "a b");
        check(json!("a\u{1b}[2J\nb"), "a\\u{1b}[2J\\nb");
        check(json!(12), "12");
        check(json!(12.0), "12");
        check(json!(["a"]), "[\"a\"]");
        assert_eq!(Timestamp::parse("2026-03-01T09:00:00.123Z").map(Time).show(), "2026-03-01 09:00:00Z");
    }
}
