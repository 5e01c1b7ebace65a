//! Infers which of two formats a column uses. If its cells are ambiguous, the error asks the user with an example.

use crate::text_form::shown;

/// A cell and its line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Example {
    line: u64,
    cell: String,
}

impl Example {
    /// `1.234` in line 7
    fn description(&self) -> String {
        format!("`{}` in line {}", shown(&self.cell), self.line)
    }
}

/// What the cells of a column say about two ways to read them.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The first cell that can only be read in the first way.
    first: Option<Example>,
    /// The same for the second.
    second: Option<Example>,
    /// The first cell that is something else in the second way.
    ambiguous: Option<Example>,
}

/// What a column's cells leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    First,
    Second,
    /// Either: every cell is the same in both.
    Either,
    /// Either, but some cell is not the same in both.
    Ambiguous,
    /// Neither: some cells need the first way, others the second.
    Mixed,
}

impl Evidence {
    /// Records how a cell parses in each format. A cell that fits neither is ignored.
    pub fn add<T: PartialEq>(&mut self, line: u64, cell: &str, first: Option<T>, second: Option<T>) {
        let place = match (first, second) {
            (Some(first), Some(second)) if first != second => &mut self.ambiguous,
            (Some(_), None) => &mut self.first,
            (None, Some(_)) => &mut self.second,
            _ => return,
        };
        place.get_or_insert_with(|| Example { line, cell: cell.to_owned() });
    }

    /// Adds what later rows say.
    pub fn extend(&mut self, later: Evidence) {
        self.first = self.first.take().or(later.first);
        self.second = self.second.take().or(later.second);
        self.ambiguous = self.ambiguous.take().or(later.ambiguous);
    }

    /// What is left.
    pub fn verdict(&self) -> Verdict {
        match (&self.first, &self.second, &self.ambiguous) {
            (Some(_), Some(_), _) => Verdict::Mixed,
            (Some(_), None, _) => Verdict::First,
            (None, Some(_), _) => Verdict::Second,
            (None, None, Some(_)) => Verdict::Ambiguous,
            (None, None, None) => Verdict::Either,
        }
    }

    /// A cell that is something else in the second way.
    pub fn ambiguous(&self) -> Option<&str> {
        self.ambiguous.as_ref().map(|example| example.cell.as_str())
    }

    /// The cells that leave the choice open.
    pub fn description(&self) -> String {
        let examples = match self.verdict() {
            Verdict::Mixed => [&self.first, &self.second],
            _ => [&self.ambiguous, &None],
        };
        examples.into_iter().flatten().map(Example::description).collect::<Vec<_>>().join(" and ")
    }
}
