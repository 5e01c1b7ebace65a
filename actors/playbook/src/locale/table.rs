//! Reads the tables of locales that `generate.mjs` writes.

use super::{Locale, Separators};
use std::collections::HashMap;

/// The cells after the language tag. The last three, the separators of money, are optional.
const COLUMN_COUNT: usize = 12;
const MONEY_COLUMN: usize = 4;
/// No row has more than a language, a script and a region.
const SUBTAGS_MAX: usize = 3;

/// The built-in locales.
pub struct LocaleTable {
    /// By lower-case language tag.
    rows: HashMap<String, Row>,
    english: Row,
    whole_currencies: &'static str,
}

#[derive(Clone, Default)]
struct Row {
    cells: [&'static str; COLUMN_COUNT],
    /// The row's own money patterns, followed by those that it inherits.
    money_by_currency: String,
}

impl LocaleTable {
    /// An empty cell is inherited from the parent locale, whose row comes first.
    pub(super) fn parse(text: &'static str) -> Self {
        let whole_currencies =
            text.lines().find_map(|line| line.strip_prefix("# Without decimals: ")).unwrap_or_default();
        // The table of release 0.2 lacks that line, and each of its rows is complete.
        let has_inheritance = !whole_currencies.is_empty();
        let mut table = LocaleTable { rows: HashMap::new(), english: Row::default(), whole_currencies };
        for (language, cells) in text.lines().filter_map(|line| line.split_once('\t')) {
            let mut row = table.find_row(language).filter(|_| has_inheritance).cloned().unwrap_or_default();
            for (column, cell) in cells.split('\t').enumerate().filter(|(_, cell)| !cell.is_empty()) {
                row.cells[column] = cell;
                if column == MONEY_COLUMN {
                    row.money_by_currency.insert_str(0, &format!("{cell}|"));
                }
            }
            table.rows.insert(language.to_ascii_lowercase(), row);
        }
        table.english = table.rows["en"].clone();
        table
    }

    pub(super) fn english(&self) -> Locale<'_> {
        self.locale(&self.english)
    }

    /// The most specific locale for a language tag in any spelling.
    pub(super) fn find(&self, language: &str) -> Option<Locale<'_>> {
        self.find_row(language).map(|row| self.locale(row))
    }

    fn find_row(&self, language: &str) -> Option<&Row> {
        let mut tag = Vec::from_iter(language.trim().split(['-', '_']).take(SUBTAGS_MAX)).join("-");
        tag.make_ascii_lowercase();
        while !self.rows.contains_key(&tag) {
            tag.truncate(tag.rfind('-')?);
        }
        self.rows.get(&tag)
    }

    fn locale<'a>(&self, row: &'a Row) -> Locale<'a> {
        let [thousands, decimal, grouping, date, _, months, short_months, weekdays, short_weekdays, ..] =
            row.cells;
        let separators = Separators { thousands, decimal, grouping };
        let money_separators = match row.cells {
            [.., ""] => separators,
            [.., thousands, decimal, grouping] => Separators { thousands, decimal, grouping },
        };
        Locale {
            separators,
            money_separators,
            whole_currencies: self.whole_currencies,
            date,
            money: None,
            money_by_currency: &row.money_by_currency,
            months: [months, short_months],
            weekdays: [weekdays, short_weekdays],
            keeps_small_amounts: true,
        }
    }
}
