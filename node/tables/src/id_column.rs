//! Finds the column with a table's ids, for imports and for `rapport init`, and checks a guess against the rows.

use crate::cell_values::{bare_id, is_non_text_null};
use crate::column_plan::TableSchema;
use crate::fields::{RowKind, name_key};
use crate::first_line::looks_like_value;
use crate::mapping::Mapping;
use crate::table_layout::{TableReader, TableRecord};
use crate::text_format::truncate_for_display;
use playbook::base::customer_id::CustomerId;
use std::collections::HashSet;

/// Names that only an id column has, as [`name_key`] writes them, the most reliable first.
pub(crate) const ID_NAMES: [&str; 14] = [
    "customer",
    "customerid",
    "customernumber",
    "customerno",
    "custid",
    "kundennummer",
    "kundennr",
    "subscriberid",
    "subscriberno",
    "clientid",
    "accountid",
    "accountnumber",
    "accountno",
    "userid",
];
/// Names that an id column may have. Customers can share an address, and `id` may just number the rows.
pub(crate) const POSSIBLE_NAMES: [&str; 7] =
    ["msisdn", "phone", "phonenumber", "mobile", "email", "emailaddress", "id"];
/// The last words of names such as `Contract no`.
const ID_SUFFIXES: [&str; 5] = ["id", "no", "nr", "number", "key"];
/// Bounds the time and memory that a check takes.
const CHECKED_ROWS_MAX: usize = 100_000;

/// The column with a table's ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdColumn {
    pub index: usize,
    /// Neither the mapping nor the column's name says for certain that it holds the ids.
    pub is_guess: bool,
}

/// A sign that a column holds no ids of customers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdDoubt {
    #[error("has only {distinct} different values in {rows} rows")]
    Repeats { distinct: usize, rows: usize },
    #[error("only counts the rows")]
    CountsRows,
    #[error("is named like the id of an order, so each order becomes a customer")]
    NamesOrders,
}

impl IdColumn {
    /// Takes the column that the mapping names, the one with the id field's name, one with a usual name, or else the first. A column
    /// that stands for another field is only taken if the mapping names it.
    pub fn find(header: &[String], mapping: &Mapping, subject: &TableSchema) -> Result<IdColumn, String> {
        let named = |index| IdColumn { index, is_guess: false };
        let guessed = |index| IdColumn { index, is_guess: true };
        let listed = || truncate_for_display(&header.join(", "));
        if let Some(customer) = &mapping.customer {
            let index = header.iter().position(|name| mapping.is_id_column(name));
            return index
                .map(named)
                .ok_or_else(|| format!("no column is called {customer}; the file has {}", listed()));
        }

        let field = subject.kind.customer_field();
        let keys = Vec::from_iter(header.iter().map(|name| name_key(name)));
        let by_name = keys.iter().position(|key| key == field || key == "customer");
        let is_mapped = |name: &String| subject.kind != RowKind::Tags && mapping.target(name) == Some(field);
        if let Some(index) = header.iter().position(is_mapped).or(by_name) {
            return Ok(named(index));
        }

        let is_free = |index: usize| {
            let name = &header[index];
            !name.is_empty()
                && mapping.rule(name).is_none()
                && subject.field(name).is_none()
                && !subject.ignores(name)
        };
        let has_customers = !matches!(subject.kind, RowKind::Offers | RowKind::Codes | RowKind::Addresses);
        let position = |name: &&str| {
            keys.iter().position(|key| key == name).filter(|index| has_customers && is_free(*index))
        };
        let by_id_name = ID_NAMES.iter().find_map(position).map(named);
        let by_possible_name = POSSIBLE_NAMES.iter().find_map(position).map(guessed);
        if by_id_name.is_none() {
            check_is_header(header, mapping, subject)?;
        }

        let is_list = matches!(subject.kind, RowKind::Customers | RowKind::Addresses);
        let has_several = header.iter().filter(|name| !name.is_empty()).count() > 1;
        let first = header.iter().position(|name| !name.is_empty() || subject.kind != RowKind::Tags);
        let first =
            first.filter(|index| is_free(*index)).map(|index| IdColumn { index, is_guess: has_several });
        let found = if is_list && has_several {
            // A list stores nothing under its ids, and an address finds a customer by an alias.
            position(&"customerid").map(named).or(by_possible_name).or(by_id_name)
        } else {
            let by_suffix = first.filter(|first| has_id_suffix(&header[first.index]));
            by_id_name.or(by_suffix).or(by_possible_name).or(first)
        };
        found.ok_or_else(|| {
            format!(
                "no column is called {field}; the file has {}. Rename one, or name the one to read (in a mapping: \
                 `customer: NAME`)",
                listed()
            )
        })
    }

    /// Checks the first rows of a table with one row per customer. Unreadable ones are left to the import, which reports them.
    pub fn doubt(self, mut records: TableReader) -> Option<IdDoubt> {
        let mut hashes = HashSet::new();
        let mut rows = 0;
        let mut counts_from = [true; 2];
        for record in std::iter::from_fn(|| records.next_record().ok().flatten()).take(CHECKED_ROWS_MAX) {
            let TableRecord::Cells { cells, .. } = record else { continue };
            let cell = bare_id(cells.get(self.index));
            let Some(id) = CustomerId::new(cell).filter(|id| !is_non_text_null(id.as_str())) else {
                continue;
            };
            hashes.insert(id.hash64());
            for (start, is_counting) in counts_from.iter_mut().enumerate() {
                *is_counting = *is_counting && cell == (start + rows).to_string();
            }
            rows += 1;
        }

        if hashes.len() < rows {
            return Some(IdDoubt::Repeats { distinct: hashes.len(), rows });
        }
        (rows > 1 && counts_from.contains(&true)).then_some(IdDoubt::CountsRows)
    }
}

pub(crate) fn has_id_suffix(name: &str) -> bool {
    let last_word = name.rsplit([' ', '_', '-']).next().unwrap_or_default().trim_end_matches('.');
    ID_SUFFIXES.iter().any(|suffix| suffix.eq_ignore_ascii_case(last_word))
}

/// Fails if the supposed header is a data row.
fn check_is_header(header: &[String], mapping: &Mapping, subject: &TableSchema) -> Result<(), String> {
    // For a single-column list, the header was already detected from the lines below it.
    if mapping.header.is_some() || (subject.kind.may_be_list() && header.len() == 1) {
        return Ok(());
    }
    let first = header.first().map_or("", String::as_str);
    let digits = first.bytes().filter(u8::is_ascii_digit).count();
    let has_known_name = header.iter().any(|name| subject.field(name).is_some());
    if digits >= 5 || first.contains('@') || (looks_like_value(first) && !has_known_name) {
        return Err(format!(
            "the file begins with a data row instead of a header; add a first line with the column names, such as `{}`, or say in \
             a mapping `header: false` and `names: [..]`",
            subject.kind.customer_field()
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::FieldKind;
    use crate::table_layout::TableLayout;
    use crate::text_format::TextFormat;
    use std::io::Cursor;

    #[test]
    fn the_id_is_found_by_its_name_and_else_guessed() {
        let declared_fields =
            ["town", "account_id"].map(|tag| (tag.to_owned(), FieldKind::Text)).into_iter().collect();
        let subject = TableSchema { declared_fields, ..TableSchema::plain(RowKind::Tags) };
        let check = |names: &str, expected: Option<(&str, bool)>| {
            let header = Vec::from_iter(names.split(',').map(str::to_owned));
            let found = IdColumn::find(&header, &Mapping::default(), &subject).ok();
            assert_eq!(found.map(|id| (header[id.index].as_str(), id.is_guess)), expected, "{names}");
        };
        check("town,Client ID", Some(("Client ID", false)));
        check("2026 spend,Mobile,Kundennummer", Some(("Kundennummer", false)));
        check("Name,MSISDN", Some(("MSISDN", true)));
        check("SIM no.,MSISDN", Some(("SIM no.", true)));
        check("line,account_id,town", Some(("line", true)));
        check(",line,town", Some(("line", true)));
        check("town,line", None);
        check("c-1,email", None);
    }

    #[test]
    fn a_column_that_repeats_or_counts_rows_is_doubted() {
        let check = |ids: &str, expected: Option<IdDoubt>| {
            let text = format!("a,b\n{},x\n", ids.replace(' ', ",x\n"));
            let lines = || TextFormat::plain().lines(Box::new(Cursor::new(text.clone())));
            let records = TableLayout::detect(lines(), None, &|name| name == "a").unwrap().records(lines());
            assert_eq!(IdColumn { index: 0, is_guess: true }.doubt(records), expected, "{ids}");
        };
        check("east west east", Some(IdDoubt::Repeats { distinct: 2, rows: 3 }));
        check("0 1 2", Some(IdDoubt::CountsRows));
        check("1 2 3", Some(IdDoubt::CountsRows));
        check("1001 1002 1003", None);
        check("1 NULL 7 NULL", None);
    }
}
