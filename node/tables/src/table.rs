//! A table with all that is to be known before its first row: found in one or two readings of the whole file.

use crate::TableError;
use crate::column_plan::{ColumnPlan, PlannedColumn, TableSubject};
use crate::consent_line::is_plausible;
use crate::dates::{DateOrder, DateStyle};
use crate::evidence::{Evidence, Verdict};
use crate::fields::FieldKind;
use crate::mapping::Mapping;
use crate::numbers::Decimal;
use crate::parallel::map_batches;
use crate::row::Row;
use crate::table_form::{RawRecord, TableForm, TableReader, TableRecord};
use crate::text_form::{Reopen, TextForm, shown};
use crate::words::{is_no_value, unwrapped};
use std::fmt;
use std::io::{self, Read};

/// What a summary says when [`Table::assumes_utc`].
pub const UTC_NOTE: &str =
    "UTC is assumed for times without an offset (`zone` in a mapping names another zone)";

/// A table, ready to be read.
#[derive(Clone, Debug)]
pub struct Table {
    text: TextForm,
    /// Where it stands in its file.
    pub form: TableForm,
    plan: ColumnPlan,
    /// Some time has no offset, and the mapping names no zone.
    pub assumes_utc: bool,
    /// The first line with an opt-out whose time can't be read.
    undated_opt_out: Option<u64>,
    threads: usize,
}

/// What rows reveal about how the table is written.
#[derive(Clone, Default)]
struct Observations {
    /// For each column of the plan.
    evidence: Vec<Evidence>,
    has_opt_outs: bool,
    assumes_utc: bool,
    undated_opt_out: Option<u64>,
}

impl Table {
    /// Finds out what the mapping leaves open.
    ///
    /// # Errors
    /// [`TableError::Unclear`] when the file leaves two readings as well.
    pub fn find(
        reopen: &Reopen<'_>,
        text: TextForm,
        mapping: &Mapping,
        subject: &TableSubject,
    ) -> Result<Table, TableError> {
        Table::find_on_threads(1, reopen, text, mapping, subject)
    }

    /// The same for a table that so many threads parse, now and in [`Table::rows`].
    pub fn find_on_threads(
        threads: usize,
        reopen: &Reopen<'_>,
        text: TextForm,
        mapping: &Mapping,
        subject: &TableSubject,
    ) -> Result<Table, TableError> {
        let listed = |name: &str| {
            mapping.columns.as_ref().is_some_and(|columns| columns.contains_key(mapping.name_of(name)))
        };
        let is_known = |name: &str| {
            listed(name)
                || mapping.customer.as_deref() == Some(mapping.name_of(name))
                || subject.field(name).is_some()
        };
        let form = TableForm::of_rows(text.lines(reopen()?), mapping, subject.kind, &is_known)?;
        let plan =
            ColumnPlan::new(&form.columns, mapping, subject).map_err(|what| match form.header_line {
                0 | 1 => TableError::Unclear(what),
                line => TableError::Unclear(format!("line {line}, which was read as the header: {what}")),
            })?;
        let mut table = Table { text, form, plan, assumes_utc: false, undated_opt_out: None, threads };
        table.find_styles(reopen, mapping)?;
        Ok(table)
    }

    /// The rows of the same bytes.
    pub fn rows(&self, bytes: Box<dyn Read + Send>) -> impl Iterator<Item = io::Result<Row>> + Send + use<> {
        let (mut records, table) = (self.records(bytes), self.clone());
        let rounds = std::iter::from_fn(move || {
            let convert = |batch: Vec<RawRecord>| -> Vec<io::Result<Row>> {
                batch.into_iter().map(|record| Ok(table.row(record))).collect()
            };
            Some(map_batches(&mut records, table.threads, &convert)).filter(|batches| !batches.is_empty())
        });
        rounds.flatten().flat_map(|batch| batch.unwrap_or_else(|error| vec![Err(error)]))
    }

    /// Makes [`Table::rows`] write tags by column position, and returns the line that has to precede them. `None`, and no change, for
    /// other kinds of rows and for a longer header.
    pub fn write_by_position(&mut self, header_bytes_max: usize) -> Option<String> {
        self.plan.write_by_position(header_bytes_max)
    }

    /// The name of the column with the id.
    pub fn id_column(&self) -> &str {
        &self.form.columns[self.plan.customer]
    }

    /// Whether its text came in another encoding than UTF-8.
    pub fn was_translated(&self) -> bool {
        self.text.is_translated()
    }

    fn row(&self, record: RawRecord) -> Row {
        match record.parse(&self.form) {
            TableRecord::Cells { line, cells, written } => self.plan.row(line, &cells, written),
            TableRecord::Unreadable(reject) => Row::Rejected(reject),
        }
    }

    fn records(&self, bytes: Box<dyn Read + Send>) -> TableReader {
        self.form.records(self.text.lines(bytes))
    }

    /// Takes number and date formats from the mapping, or infers them from all rows.
    fn find_styles(&mut self, reopen: &Reopen<'_>, mapping: &Mapping) -> Result<(), TableError> {
        for column in &mut self.plan.columns {
            column.decimal = mapping.decimal.unwrap_or_default();
            column.dates = mapping.dates.unwrap_or_default();
        }
        let numbers = |column: &PlannedColumn| mapping.decimal.is_none() && column.has_numbers();
        let days = |column: &PlannedColumn| mapping.dates.is_none() && column.has_dates();
        let is_open = |column: &PlannedColumn| numbers(column) || days(column);
        if self.plan.nameless.is_empty() && !self.plan.columns.iter().any(|it| is_open(it) || it.has_dates())
        {
            return Ok(());
        }
        let Observations { evidence, has_opt_outs, assumes_utc, undated_opt_out } =
            self.observe_all(reopen, mapping)?;
        (self.assumes_utc, self.undated_opt_out) = (assumes_utc, undated_opt_out);
        let separator = self.form.separator;
        // Where commas separate cells, a point alone stands before decimals.
        let is_point = |evidence: &Evidence| {
            separator == ',' && evidence.ambiguous().is_some_and(|cell| !cell.contains(','))
        };
        let chosen =
            choose(&self.plan.columns, &evidence, numbers, is_point).map_err(|open| open.about_numbers())?;
        let chosen_days =
            match choose(&self.plan.columns, &evidence, days, |_| false).map_err(|open| open.about_days()) {
                // Opt-outs do not wait for a better mapping.
                Err(_) if has_opt_outs => {
                    self.plan
                        .columns
                        .iter_mut()
                        .for_each(|column| column.is_date_order_unknown = column.has_dates());
                    vec![false; chosen.len()]
                }
                chosen_days => chosen_days?,
            };
        for ((column, second), second_day) in self.plan.columns.iter_mut().zip(chosen).zip(chosen_days) {
            if second {
                column.decimal = Decimal::Comma;
            }
            if second_day {
                column.dates.order = DateOrder::MonthFirst;
            }
        }
        Ok(())
    }

    fn observe_all(&self, reopen: &Reopen<'_>, mapping: &Mapping) -> Result<Observations, TableError> {
        let evidence = vec![Evidence::default(); self.plan.columns.len()];
        let mut all = Observations { evidence, ..Observations::default() };
        let mut records = self.records(reopen()?);
        loop {
            let observe = |batch: Vec<RawRecord>| self.observe(batch, mapping, all.clone());
            let batches = map_batches(&mut records, self.threads, &observe);
            if batches.is_empty() {
                return Ok(all);
            }
            for seen in batches {
                let seen = seen??;
                all.evidence.iter_mut().zip(seen.evidence).for_each(|(known, later)| known.extend(later));
                all.has_opt_outs |= seen.has_opt_outs;
                all.assumes_utc |= seen.assumes_utc;
                all.undated_opt_out = all.undated_opt_out.or(seen.undated_opt_out);
            }
        }
    }

    fn observe(
        &self,
        batch: Vec<RawRecord>,
        mapping: &Mapping,
        mut seen: Observations,
    ) -> Result<Observations, TableError> {
        for record in batch {
            let TableRecord::Cells { line, cells, .. } = record.parse(&self.form) else { continue };
            if let Some(place) = self.plan.nameless.iter().find(|place| !cells.get(**place).trim().is_empty())
            {
                let (column, cell) = (place + 1, shown(cells.get(*place)));
                let detail = format!(
                    "column {column} has no name, but `{cell}` in line {line}; name it in line {}",
                    self.form.header_line
                );
                return Err(TableError::Unclear(detail));
            }
            let is_opt_out = self.plan.is_opt_out(&cells);
            seen.has_opt_outs |= is_opt_out;
            for column in self.plan.columns.iter().filter(|column| column.has_dates()) {
                let cell = unwrapped(cells.get(column.index));
                let month_first = DateStyle { order: DateOrder::MonthFirst, short_years: false };
                let time = column.time(cell).or_else(|| mapping.dates.unwrap_or(month_first).parse(cell));
                seen.assumes_utc |= mapping.zone.is_none()
                    && time.is_some_and(|time| {
                        !(time.has_offset || column.kind == FieldKind::Day && time.is_date())
                    });
                if is_opt_out && !is_no_value(cell) && !time.is_some_and(|time| is_plausible(time.as_utc)) {
                    seen.undated_opt_out.get_or_insert(line);
                }
            }
            for (column, evidence) in self.plan.columns.iter().zip(&mut seen.evidence) {
                if mapping.decimal.is_none() && column.has_numbers() {
                    observe_number(column, line, cells.get(column.index), evidence);
                } else if mapping.dates.is_none() && column.has_dates() {
                    let cell = unwrapped(cells.get(column.index));
                    let read = |order| DateStyle { order, short_years: false }.parse_utc(cell);
                    evidence.add(line, cell, read(DateOrder::DayFirst), read(DateOrder::MonthFirst));
                }
            }
        }
        Ok(seen)
    }
}

/// `text in UTF-8, separated by semicolons, decimals behind a comma`
impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}", self.text, self.form)?;
        let columns = &self.plan.columns;
        if columns.iter().any(|column| column.has_numbers() && column.decimal == Decimal::Comma) {
            f.write_str(", decimal comma")?;
        }
        if columns.iter().any(|column| column.has_dates() && column.dates.order == DateOrder::MonthFirst) {
            f.write_str(", months before days")?;
        }
        if self.assumes_utc {
            write!(f, "; {UTC_NOTE}")?;
        }
        if columns.iter().any(|column| column.is_date_order_unknown) {
            f.write_str("; opt-outs whose day and month could be swapped count from the import (`dates` in a mapping says which is which)")?;
        }
        if let Some(line) = self.undated_opt_out {
            write!(f, "; opt-outs whose time can't be read, as in line {line}, count from the import")?;
        }
        Ok(())
    }
}

fn observe_number(column: &PlannedColumn, line: u64, cell: &str, evidence: &mut Evidence) {
    // Most cells are digits alone, or only confirm what is known.
    let is_confirming = match evidence.verdict() {
        Verdict::First => column.is_canonical(cell, Decimal::Point),
        Verdict::Second => column.is_canonical(cell, Decimal::Comma),
        _ => false,
    };
    if is_confirming || cell.strip_prefix('-').unwrap_or(cell).bytes().all(|byte| byte.is_ascii_digit()) {
        return;
    }
    let cell = unwrapped(cell);
    let read = |decimal| column.number(cell, decimal)?.parse::<f64>().ok();
    evidence.add(line, cell, read(Decimal::Point), read(Decimal::Comma));
}

/// A column that leaves two readings.
struct OpenColumn<'a> {
    column: &'a PlannedColumn,
    evidence: &'a Evidence,
}

/// Whether each column is written in the second way. One that leaves both is written like the others of its kind, if they agree.
fn choose<'a>(
    columns: &'a [PlannedColumn],
    evidence: &'a [Evidence],
    is_meant: impl Fn(&PlannedColumn) -> bool,
    is_first: impl Fn(&Evidence) -> bool,
) -> Result<Vec<bool>, OpenColumn<'a>> {
    let meant = || columns.iter().zip(evidence).filter(|(column, _)| is_meant(column));
    let has = |verdict| meant().any(|(_, evidence)| evidence.verdict() == verdict);
    let common = match (has(Verdict::First), has(Verdict::Second)) {
        (true, false) => Some(false),
        (false, true) => Some(true),
        _ => None,
    };
    let choice = |(column, evidence): (&'a PlannedColumn, &'a Evidence)| match evidence.verdict() {
        _ if !is_meant(column) => Ok(false),
        Verdict::First | Verdict::Either => Ok(false),
        Verdict::Second => Ok(true),
        Verdict::Ambiguous => match common {
            Some(second) => Ok(second),
            None if is_first(evidence) => Ok(false),
            None => Err(OpenColumn { column, evidence }),
        },
        Verdict::Mixed => Err(OpenColumn { column, evidence }),
    };
    columns.iter().zip(evidence).map(choice).collect()
}

impl OpenColumn<'_> {
    fn about_numbers(&self) -> TableError {
        let say = "specify the number format in the mapping: `decimal: \".\"` or `decimal: \",\"`";
        let read = |decimal| {
            self.column.number(self.evidence.ambiguous()?, decimal).map(|number| number.into_owned())
        };
        self.unclear("numbers", read(Decimal::Point).zip(read(Decimal::Comma)), say)
    }

    fn about_days(&self) -> TableError {
        let say = "specify the date format in the mapping: `dates: DD/MM/YYYY` or `dates: MM/DD/YYYY`";
        let read = |order| {
            let at =
                DateStyle { order, short_years: false }.parse_utc(self.evidence.ambiguous()?)?.to_string();
            at.split('T').next().map(str::to_owned)
        };
        self.unclear("days", read(DateOrder::DayFirst).zip(read(DateOrder::MonthFirst)), say)
    }

    fn unclear(&self, what: &str, readings: Option<(String, String)>, say: &str) -> TableError {
        let (name, examples) = (&self.column.name, self.evidence.description());
        TableError::Unclear(match readings.filter(|_| self.evidence.verdict() == Verdict::Ambiguous) {
            Some((first, second)) => format!("column {name}: {examples} is {first} or {second}; {say}"),
            None => format!("column {name} has {what} written in two ways, {examples}; correct it, or {say}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::{FieldKind, RowKind};
    use std::io::Cursor;

    fn tags() -> TableSubject {
        let kinds = [
            ("name", FieldKind::Text),
            ("age", FieldKind::Int),
            ("bill", FieldKind::Number),
            ("rate", FieldKind::Number),
            ("ends_at", FieldKind::Time),
            ("paid_at", FieldKind::Time),
        ];
        let free_fields = kinds.map(|(name, kind)| (name.to_owned(), kind)).into_iter().collect();
        TableSubject { kind: RowKind::Tags, declared_fields: free_fields, defaults: Vec::new() }
    }

    /// The customers of a file of tags with their cells; or why it is refused.
    fn read(file: &str, mapping: &str) -> Result<Vec<String>, String> {
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(file.to_owned()))) };
        let mapping = if mapping.is_empty() { Mapping::default() } else { Mapping::parse(mapping).unwrap() };
        let table =
            Table::find(&reopen, TextForm::plain(), &mapping, &tags()).map_err(|error| error.to_string())?;
        let description = |row: io::Result<Row>| match row.unwrap() {
            Row::Ready(row) => {
                let json: serde_json::Value = serde_json::from_slice(&row.json).unwrap();
                format!("{} {}", row.customer.as_str(), json["set"])
            }
            Row::Rejected(reject) => format!("{} {}", reject.line, reject.code),
        };
        Ok(table.rows(reopen().unwrap()).map(description).collect())
    }

    #[test]
    fn a_column_is_read_in_the_one_way_that_fits_all_its_cells() {
        let check = |file: &str, expected: &[&str]| assert_eq!(read(file, "").unwrap(), expected, "{file}");
        check("customer;bill\nc1;2.345\nc2;2.345,60\n", &[r#"c1 {"bill":2345}"#, r#"c2 {"bill":2345.6}"#]);
        check("customer;bill\nc1;2.345\nc2;0.5\n", &[r#"c1 {"bill":2.345}"#, r#"c2 {"bill":0.5}"#]);
        check("customer,bill\nc1,2.345\n", &[r#"c1 {"bill":2.345}"#]);
        check("customer;age\nc1;1.204\n", &[r#"c1 {"age":1204}"#]);
        check("customer;bill;rate\nc1;2.345;0,5\n", &[r#"c1 {"bill":2345,"rate":0.5}"#]);
        check(
            "customer;ends_at\nc1;03/02/2026\nc2;02/28/2026\n",
            &[r#"c1 {"ends_at":"2026-03-02T00:00:00Z"}"#, r#"c2 {"ends_at":"2026-02-28T00:00:00Z"}"#],
        );
        check("customer;name\nc1;2.345\n", &[r#"c1 {"name":"2.345"}"#]);
    }

    #[test]
    fn what_leaves_two_readings_is_refused_with_both_unless_the_mapping_says_which() {
        let check = |file: &str, expected: &[&str], mapping: &str, mapped: &[&str]| {
            let refused = read(file, "").unwrap_err();
            assert!(expected.iter().all(|part| refused.contains(part)), "{file}: {refused}");
            assert_eq!(read(file, mapping).unwrap(), mapped, "{file}");
        };
        let bill = "customer;bill\nc1;2.345\n";
        let description = ["column bill: `2.345` in line 2 is 2.345 or 2345", "decimal: "];
        check(bill, &description, "decimal: ','", &[r#"c1 {"bill":2345}"#]);
        check(bill, &description, "decimal: '.'", &[r#"c1 {"bill":2.345}"#]);
        check(
            "customer,bill\nc1,\"2,345\"\n",
            &["is 2345 or 2.345"],
            "decimal: ','",
            &[r#"c1 {"bill":2.345}"#],
        );
        let day = "customer,paid_at\nc1,03/02/2026\n";
        check(
            day,
            &["2026-02-03 or 2026-03-02", "dates: "],
            "dates: MM/DD/YYYY",
            &[r#"c1 {"paid_at":"2026-03-02T00:00:00Z"}"#],
        );
        let mixed = "customer;bill\nc1;0.5\nc2;0,5\n";
        check(
            mixed,
            &["`0.5` in line 2 and `0,5` in line 3"],
            "decimal: ','",
            &["2 bad_tag_value", r#"c2 {"bill":0.5}"#],
        );
    }

    #[test]
    fn threads_keep_the_order_of_rows_and_the_last_row_decides_the_format() {
        let record = |number: u32| match number % 1_000 {
            1 => format!("c{number};\"two\nlines\";1.250\n"),
            2 => format!("c{number};\"a;b\";1\n"),
            3 => format!("c{number};\"open;1\n"),
            _ => format!("c{number};x;{number}\n"),
        };
        let file = format!("customer;name;bill\n{}last;x;0,5", (1..9_000).map(record).collect::<String>());
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(file.clone()))) };
        let [one, three] = [1, 3].map(|threads| {
            let table =
                Table::find_on_threads(threads, &reopen, TextForm::plain(), &Mapping::default(), &tags());
            let describe = |row: io::Result<Row>| match row.unwrap() {
                Row::Ready(row) => (row.line, String::from_utf8(row.json).unwrap()),
                Row::Rejected(reject) => (reject.line, reject.code),
            };
            table.unwrap().rows(reopen().unwrap()).map(describe).collect::<Vec<_>>()
        });
        assert!(one == three && three.len() == 9_000 && three.is_sorted());
        assert!(three[0].1.contains("\"bill\":1250"), "{:?}", three[0]);
        assert_eq!(three[2], (5, "unclosed_quote".to_owned()));
    }

    #[test]
    fn a_column_without_a_name_has_to_be_empty() {
        assert_eq!(read("customer;name;\nc1;Ida;\n", "").unwrap(), [r#"c1 {"name":"Ida"}"#]);
        let refused = read("customer;name;\nc1;Ida;x\n", "").unwrap_err();
        assert!(refused.contains("column 3 has no name, but `x` in line 2"), "{refused}");
    }

    #[test]
    fn what_was_found_is_one_line() {
        let file = "Report\ncustomer;bill\nc1;0,5\n";
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(file))) };
        let table = Table::find(&reopen, TextForm::plain(), &Mapping::default(), &tags()).unwrap();
        let expected = "text in UTF-8, separated by semicolons, columns named in line 2, decimal comma";
        assert_eq!(table.to_string(), expected);
    }
}
