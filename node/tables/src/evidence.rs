//! Infers which of two formats a column uses. If its cells are ambiguous, the error asks the user with an example.

use crate::text_format::truncate_for_display;

/// A cell and its line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Example {
    line: u64,
    cell: String,
}

impl Example {
    /// `1.234` in line 7
    fn description(&self) -> String {
        format!("`{}` in line {}", truncate_for_display(&self.cell), self.line)
    }
}

/// Evidence from a column's cells for each of two candidate formats.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The first cell that parses only in the first format.
    first: Option<Example>,
    /// The first cell that parses only in the second format.
    second: Option<Example>,
    /// The first cell that parses in both, with different values.
    ambiguous: Option<Example>,
}

/// The formats that are consistent with a column's cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    First,
    Second,
    /// Both, and every cell has the same value in each.
    Either,
    /// Both, but some cell has different values in them.
    Ambiguous,
    /// Neither: some cells need the first format, others the second.
    Mixed,
}

impl Evidence {
    /// Records how a cell parses in each format. A cell that fits neither is ignored.
    pub fn add<T: PartialEq>(&mut self, line: u64, cell: &str, first: Option<T>, second: Option<T>) {
        let slot = match (first, second) {
            (Some(first), Some(second)) if first != second => &mut self.ambiguous,
            (Some(_), None) => &mut self.first,
            (None, Some(_)) => &mut self.second,
            _ => return,
        };
        slot.get_or_insert_with(|| Example { line, cell: cell.to_owned() });
    }

    /// Merges the evidence of later rows.
    pub fn extend(&mut self, later: Evidence) {
        self.first = self.first.take().or(later.first);
        self.second = self.second.take().or(later.second);
        self.ambiguous = self.ambiguous.take().or(later.ambiguous);
    }

    pub fn verdict(&self) -> Verdict {
        match (&self.first, &self.second, &self.ambiguous) {
            (Some(_), Some(_), _) => Verdict::Mixed,
            (Some(_), None, _) => Verdict::First,
            (None, Some(_), _) => Verdict::Second,
            (None, None, Some(_)) => Verdict::Ambiguous,
            (None, None, None) => Verdict::Either,
        }
    }

    /// A cell that has different values in the two formats.
    pub fn ambiguous(&self) -> Option<&str> {
        self.ambiguous.as_ref().map(|example| example.cell.as_str())
    }

    /// Describes the cells that make the format ambiguous or mixed.
    pub fn description(&self) -> String {
        let examples = match self.verdict() {
            Verdict::Mixed => [&self.first, &self.second],
            _ => [&self.ambiguous, &None],
        };
        examples.into_iter().flatten().map(Example::description).collect::<Vec<_>>().join(" and ")
    }
}
