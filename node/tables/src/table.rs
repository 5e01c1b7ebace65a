//! Detects a table's format in one or two passes over the whole file, and then yields its rows.

use crate::TableError;
use crate::cell_values::{clean_cell, is_non_text_null};
use crate::cells::Cells;
use crate::column_names::is_order_name;
use crate::column_plan::{ColumnPlan, PlannedColumn, TableSchema};
use crate::consent_column::ConsentGuess;
use crate::consent_line::is_plausible;
use crate::dates::{DateOrder, DateStyle};
use crate::evidence::{Evidence, Verdict};
use crate::fields::{FieldKind, RowKind, name_key};
use crate::id_column::IdDoubt;
use crate::ids::attribute_id;
use crate::line_totals::LineTotals;
use crate::mapping::Mapping;
use crate::numbers::Decimal;
use crate::order_states::{OrderState, OrderStates, is_state_name};
use crate::parallel::map_batches;
use crate::row::{Reject, Row};
use crate::sample::sample;
use crate::table_layout::{RawRecord, TableLayout, TableReader, TableRecord};
use crate::text_format::{Reopen, TextFormat, truncate_for_display};
use crate::workbook::UncalculatedCells;
use playbook::Name;
use playbook::rules::Scalar;
use playbook::sources::RecordFilter;
use serde_json::Value as Json;
use std::fmt;
use std::io::{self, Read};
use std::sync::Arc;

/// Added to a summary when [`Table::assumes_utc`] is set.
pub const UTC_NOTE: &str =
    "UTC is assumed for times without an offset (`zone` in a mapping names another zone)";
const NO_STATE: &str = "the file has basis or text_version, as opt-ins do, but no column `state`, which makes every row an \
    opt-out (add that column, or put `constants: {state: granted}` into a mapping)";

/// A table, ready to be read.
#[derive(Clone, Debug)]
pub struct Table {
    text: TextFormat,
    pub layout: TableLayout,
    plan: ColumnPlan,
    /// Whether a timestamp lacks an offset while the mapping specifies no zone.
    pub assumes_utc: bool,
    /// The mapping's keys for the formats that the cells have proved.
    pub settled_formats: Vec<(&'static str, Json)>,
    /// The first line with an opt-out whose time can't be read.
    undated_opt_out: Option<u64>,
    id_doubt: Option<IdDoubt>,
    /// Set if a yes or no has to be guessed, with the problem and its fix.
    consent_guess: Option<(ConsentGuess, String)>,
    /// Set for purchases with a column `state`.
    order_states: Option<OrderStates>,
    totals: Arc<LineTotals>,
    /// A column of purchases that has refunds or cancellations, while none is mapped to `state`.
    skipped_states: Option<String>,
    /// The rows of a call list without a result; 0 if the mapping lets the table be streamed.
    skipped_rows: u64,
    /// The same for the rows that do not pass `when`.
    filtered_rows: u64,
    /// A source accounts for each row, so it gets those as rejections.
    is_source: bool,
    /// `when`, with the index of each column that it reads.
    filter: Option<(RecordFilter, Vec<(Name, usize)>)>,
    threads: usize,
}

/// Evidence about the table's format, collected from its rows.
#[derive(Clone, Default)]
struct Observations {
    /// One entry per planned column.
    evidence: Vec<Evidence>,
    has_opt_outs: bool,
    assumes_utc: bool,
    undated_opt_out: Option<u64>,
    skipped_rows: u64,
    filtered_rows: u64,
}

impl Table {
    /// Detects the settings that the mapping omits. Parses on `threads` threads, both here and in [`Table::rows`].
    ///
    /// # Errors
    /// [`TableError::Format`] if the format is invalid or ambiguous.
    pub fn detect(
        threads: usize,
        reopen: &Reopen<'_>,
        text: TextFormat,
        mapping: &Mapping,
        subject: &TableSchema,
    ) -> Result<Table, TableError> {
        let mapping =
            &Mapping { zone: mapping.zone.clone().or_else(|| subject.zone.clone()), ..mapping.clone() };
        let is_known = |name: &str| {
            mapping.rule(name).is_some() || mapping.is_id_column(name) || subject.field(name).is_some()
        };
        let layout =
            TableLayout::detect_with_mapping(text.lines(reopen()?), mapping, subject.kind, &is_known)?;
        let plan =
            ColumnPlan::new(&layout.columns, mapping, subject).map_err(|error| match layout.header_line {
                0 | 1 => TableError::Format(error),
                line => TableError::Format(format!("line {line}, which was read as the header: {error}")),
            })?;
        let filter =
            mapping.filter.as_ref().map(|filter| bind_filter(filter, &layout.columns)).transpose()?;
        let mut table = Table {
            filter,
            text,
            layout,
            plan,
            assumes_utc: false,
            settled_formats: Vec::new(),
            undated_opt_out: None,
            id_doubt: None,
            consent_guess: None,
            order_states: None,
            totals: Arc::default(),
            skipped_states: None,
            skipped_rows: 0,
            filtered_rows: 0,
            is_source: mapping.is_source,
            threads,
        };
        table.consent_guess = table.find_consent_guess(reopen, mapping)?;
        table.detect_formats(reopen, mapping)?;
        if subject.kind == RowKind::Purchases {
            table.read_order_states(reopen)?;
            table.read_totals(reopen, u64::MAX)?;
        }

        let id_column = table.plan.id_column;
        if id_column.is_guess && subject.kind != RowKind::Offers && is_order_name(table.id_column()) {
            table.id_doubt = Some(IdDoubt::NamesOrders);
        } else if id_column.is_guess {
            // Other kinds of tables have several rows per customer.
            let applies = |doubt: &IdDoubt| subject.kind == RowKind::Tags || *doubt == IdDoubt::CountsRows;
            table.id_doubt = id_column.doubt(table.records(reopen()?)).filter(applies);
        }
        Ok(table)
    }

    /// Iterates over the rows. `bytes` must be the content that was used for detection.
    pub fn rows(&self, bytes: Box<dyn Read + Send>) -> impl Iterator<Item = io::Result<Row>> + Send + use<> {
        let mut records = self.records(bytes);
        let table = self.clone();
        let rounds = std::iter::from_fn(move || {
            let convert = |batch: Vec<RawRecord>| -> Vec<io::Result<Row>> {
                batch.into_iter().filter_map(|record| table.row(record)).map(Ok).collect()
            };
            Some(map_batches(&mut records, table.threads, &convert)).filter(|batches| !batches.is_empty())
        });
        let rows = rounds.flatten().flat_map(|batch| batch.unwrap_or_else(|error| vec![Err(error)]));
        self.totals
            .with_returns_last(rows, |row| if let Ok(Row::Ready(row)) = row { Some(row.line) } else { None })
    }

    /// Makes [`Table::rows`] write tags by column position, and returns the header line that must precede them. Returns `None` and changes
    /// nothing for other kinds of rows, or if the header exceeds `header_bytes_max`.
    pub fn write_by_position(&mut self, header_bytes_max: usize) -> Option<String> {
        self.plan.write_by_position(header_bytes_max)
    }

    /// A random sample of [`Table::rows`], and the number of records. The other records are not parsed.
    pub(crate) fn sample_rows(
        &self,
        bytes: Box<dyn Read + Send>,
        count: usize,
    ) -> io::Result<(Vec<Row>, u64)> {
        let mut reader = self.records(bytes);
        let mut total = 0;
        let records =
            sample(std::iter::from_fn(|| reader.next_raw().transpose()).inspect(|_| total += 1), count)?;
        Ok((records.into_iter().filter_map(|record| self.row(record)).collect(), total))
    }

    /// Why the meaning or the ids of a table of consents are in doubt.
    pub fn consent_doubt(&self) -> Option<String> {
        if self.plan.lacks_consent_state() {
            return Some(NO_STATE.to_owned());
        }
        match &self.consent_guess {
            Some((ConsentGuess::Contradicted, problem)) => Some(problem.clone()),
            _ => self.describe_id_doubt(),
        }
    }

    fn describe_id_doubt(&self) -> Option<String> {
        let (name, doubt) = (truncate_for_display(self.id_column()), self.id_doubt?);
        Some(format!("column {name} {doubt} (`customer` in a mapping names the column with the id)"))
    }

    /// The name of the column with the id.
    pub fn id_column(&self) -> &str {
        &self.layout.columns[self.plan.id_column.index]
    }

    /// Fails if a column that is read has a formula that was never calculated.
    pub(crate) fn check_formulas(&self, uncalculated: &UncalculatedCells) -> Result<(), TableError> {
        let filtered = self.filter.iter().flat_map(|(_, columns)| columns).map(|(_, index)| *index);
        for index in self.plan.read_indexes().chain(filtered) {
            if let Some(cell) = uncalculated.first_in(index, self.layout.header_line) {
                return Err(TableError::Format(format!(
                    "column {}: the formula in cell {cell} was never calculated; open the workbook in a spreadsheet, \
                     recalculate it and save it again, or export values",
                    truncate_for_display(&self.layout.columns[index])
                )));
            }
        }
        Ok(())
    }

    /// Whether the file's encoding is not UTF-8.
    pub fn is_transcoded(&self) -> bool {
        self.text.is_transcoded()
    }

    fn row(&self, record: RawRecord) -> Option<Row> {
        match record.parse(&self.layout) {
            TableRecord::Cells { cells, .. } if self.plan.lacks_call_result(&cells) => None,
            TableRecord::Cells { line, cells, raw } => {
                let skipped =
                    || self.plan.states_nothing(&cells).then(|| Reject::new(line, Reject::FILTERED, ""));
                let refusal = self.apply_filter(line, &cells).or_else(skipped);
                let cells = refusal.map_or_else(|| self.apply_order_states(line, cells), Err);
                let row = match cells {
                    Err(reject) => Row::Rejected(Reject { raw, ..reject }),
                    Ok(cells) => self.plan.row(line, &cells, raw).with_total(&self.totals),
                };
                (self.is_source || !matches!(&row, Row::Rejected(reject) if reject.code == Reject::FILTERED))
                    .then_some(row)
            }
            TableRecord::Unreadable(reject) => Some(Row::Rejected(reject)),
        }
    }

    fn apply_filter(&self, line: u64, cells: &Cells) -> Option<Reject> {
        let (filter, columns) = self.filter.as_ref()?;
        let passes = filter.passes(&|field| {
            let (_, index) = columns.iter().find(|(name, _)| &**name == field)?;
            Some(clean_cell(cells.get(*index))).filter(|cell| !cell.is_empty()).map(Scalar::Text)
        });
        Reject::from_filter(line, passes)
    }

    /// Gives a line the state of its order, and skips an undone row that names no purchase.
    fn apply_order_states(&self, line: u64, cells: Cells) -> Result<Cells, Reject> {
        let Some(states) = &self.order_states else { return Ok(cells) };
        let order_line = self.plan.order_line(&cells);
        let inherited = states.inherited_state(&order_line);

        if (inherited.is_some() || order_line.is_undone()) && !order_line.names_line {
            return Err(Reject::new(line, Reject::FILTERED, String::new()));
        }
        Ok(inherited.map(|state| self.plan.with_state(&cells, state)).unwrap_or(cells))
    }

    fn read_order_states(&mut self, reopen: &Reopen<'_>) -> io::Result<()> {
        if self.plan.order_state_column().is_none() {
            for (index, name) in
                self.layout.columns.iter().enumerate().filter(|(_, name)| is_state_name(name))
            {
                let mut states =
                    self.records(reopen()?).cells().map(|cells| OrderState::judge(cells.get(index)));
                if states.any(|state| state == Some(OrderState::Undone)) {
                    self.skipped_states = Some(name.clone());
                }
            }
            return Ok(());
        }

        let table = &*self;
        let lines = || {
            let rows =
                table.records(reopen()?).cells().filter(move |cells| table.apply_filter(0, cells).is_none());
            Ok(rows.map(move |cells| table.plan.order_line(&cells)))
        };
        self.order_states = Some(OrderStates::read(lines)?);
        Ok(())
    }

    fn read_totals(&mut self, reopen: &Reopen<'_>, whole_lines: u64) -> io::Result<()> {
        self.forget_totals();
        let rows = || {
            let ready = |row| if let Ok(Row::Ready(row)) = row { Some((row.line, row.json)) } else { None };
            Ok(self.rows(reopen()?).map_while(|row| row.is_ok().then_some(row)).filter_map(ready))
        };
        self.totals = Arc::new(LineTotals::read(rows, whole_lines)?);
        Ok(())
    }

    /// See [`RowFile::set_whole_lines`](crate::row_file::RowFile::set_whole_lines).
    pub(crate) fn set_whole_lines(&mut self, reopen: &Reopen<'_>, count: u64) -> io::Result<()> {
        if self.totals.is_empty() || count == u64::MAX { Ok(()) } else { self.read_totals(reopen, count) }
    }

    pub(crate) fn forget_totals(&mut self) {
        self.totals = Arc::default();
    }

    /// Whether its rows are returns that name only their orders, by which the node finds the customers.
    pub fn lacks_customers(&self) -> bool {
        self.plan.lacks_customers()
    }

    /// Makes [`Table::rows`] yield the rows that `when` skips too. Returns whether there was a `when`.
    pub(crate) fn drop_filter(&mut self) -> bool {
        self.filter.take().is_some()
    }

    fn records(&self, bytes: Box<dyn Read + Send>) -> TableReader {
        self.layout.records(self.text.lines(bytes))
    }

    fn find_consent_guess(
        &self,
        reopen: &Reopen<'_>,
        mapping: &Mapping,
    ) -> Result<Option<(ConsentGuess, String)>, TableError> {
        let Some((column, guess)) = self.plan.consent_guess() else { return Ok(None) };
        let mut records = self.records(reopen()?);
        while let Some(record) = records.next_record()? {
            if let TableRecord::Cells { cells, .. } = record
                && mapping.booleans.has_plain_meaning(clean_cell(cells.get(column.index)))
            {
                return Ok(Some((guess, guess.describe(&column.name).join("; "))));
            }
        }
        Ok(None)
    }

    /// Takes number and date formats from the mapping, or infers them from all rows.
    fn detect_formats(&mut self, reopen: &Reopen<'_>, mapping: &Mapping) -> Result<(), TableError> {
        for column in &mut self.plan.columns {
            column.decimal = mapping.decimal.unwrap_or_default();
            column.dates = mapping.dates.unwrap_or_default();
        }
        let needs_number_format = |column: &PlannedColumn| mapping.decimal.is_none() && column.has_numbers();
        let needs_date_format = |column: &PlannedColumn| mapping.dates.is_none() && column.has_dates();
        let needs_detection =
            |column: &PlannedColumn| needs_number_format(column) || needs_date_format(column);
        let skips_rows = self.plan.call_results().is_some() || self.filter.is_some() && !self.is_source;
        let counts_skipped_rows = skips_rows && !mapping.fully_specifies_format();
        if self.plan.nameless.is_empty()
            && !counts_skipped_rows
            && !self.plan.columns.iter().any(|column| needs_detection(column) || column.has_dates())
        {
            return Ok(());
        }
        let Observations {
            evidence,
            has_opt_outs,
            assumes_utc,
            undated_opt_out,
            skipped_rows,
            filtered_rows,
        } = self.observe_all(reopen, mapping)?;
        (self.assumes_utc, self.undated_opt_out) = (assumes_utc, undated_opt_out);
        if counts_skipped_rows {
            self.skipped_rows = skipped_rows;
            self.filtered_rows = filtered_rows;
        }
        let separator = self.layout.separator;
        // In a comma-separated file, a lone point is a decimal point. So it is for dollars and pounds.
        let is_point = |evidence: &Evidence| {
            evidence
                .ambiguous()
                .is_some_and(|cell| separator == ',' && !cell.contains(',') || cell.starts_with(['$', '£']))
        };
        let decimal_choices = choose_formats(&self.plan.columns, &evidence, needs_number_format, is_point)
            .map_err(|ambiguous| ambiguous.number_error())?;
        let decimal = consensus(&self.plan.columns, &evidence, needs_number_format);
        let dates = consensus(&self.plan.columns, &evidence, needs_date_format);
        self.settled_formats
            .extend(decimal.map(|is_comma| ("decimal", if is_comma { "," } else { "." }.into())));
        self.settled_formats.extend(dates.map(|is_month_first| {
            ("dates", if is_month_first { "MM/DD/YYYY" } else { "DD/MM/YYYY" }.into())
        }));

        let date_choices = match choose_formats(&self.plan.columns, &evidence, needs_date_format, |_| false)
            .map_err(|ambiguous| ambiguous.date_error())
        {
            // Opt-outs must apply even if the date format is ambiguous.
            Err(_) if has_opt_outs => {
                self.plan
                    .columns
                    .iter_mut()
                    .for_each(|column| column.is_date_order_unknown = column.has_dates());
                vec![false; decimal_choices.len()]
            }
            date_choices => date_choices?,
        };
        for ((column, is_decimal_comma), is_month_first) in
            self.plan.columns.iter_mut().zip(decimal_choices).zip(date_choices)
        {
            if is_decimal_comma {
                column.decimal = Decimal::Comma;
            }
            if is_month_first {
                column.dates.order = DateOrder::MonthFirst;
            }
        }
        Ok(())
    }

    fn observe_all(&self, reopen: &Reopen<'_>, mapping: &Mapping) -> Result<Observations, TableError> {
        let evidence = vec![Evidence::default(); self.plan.columns.len()];
        let mut merged = Observations { evidence, ..Observations::default() };
        let mut records = self.records(reopen()?);
        loop {
            let observe = |batch: Vec<RawRecord>| {
                self.observe(
                    batch,
                    mapping,
                    Observations { skipped_rows: 0, filtered_rows: 0, ..merged.clone() },
                )
            };
            let batches = map_batches(&mut records, self.threads, &observe);
            if batches.is_empty() {
                return Ok(merged);
            }
            for observations in batches {
                let observations = observations??;
                merged
                    .evidence
                    .iter_mut()
                    .zip(observations.evidence)
                    .for_each(|(earlier, later)| earlier.extend(later));
                merged.skipped_rows += observations.skipped_rows;
                merged.filtered_rows += observations.filtered_rows;
                merged.has_opt_outs |= observations.has_opt_outs;
                merged.assumes_utc |= observations.assumes_utc;
                merged.undated_opt_out = merged.undated_opt_out.or(observations.undated_opt_out);
            }
        }
    }

    fn observe(
        &self,
        batch: Vec<RawRecord>,
        mapping: &Mapping,
        mut observations: Observations,
    ) -> Result<Observations, TableError> {
        for record in batch {
            let TableRecord::Cells { line, cells, .. } = record.parse(&self.layout) else { continue };
            if let Some(reject) = self.apply_filter(line, &cells) {
                observations.filtered_rows += u64::from(reject.code == Reject::FILTERED);
                continue;
            }
            if let Some(index) = self.plan.nameless.iter().find(|index| !cells.get(**index).trim().is_empty())
            {
                let column = index + 1;
                let cell = truncate_for_display(cells.get(*index));
                let detail = format!(
                    "column {column} has no name, but `{cell}` in line {line}; name it in line {}",
                    self.layout.header_line
                );
                return Err(TableError::Format(detail));
            }
            observations.skipped_rows += u64::from(self.plan.lacks_call_result(&cells));
            let is_opt_out = self.plan.is_opt_out(&cells);
            observations.has_opt_outs |= is_opt_out;
            for column in self.plan.columns.iter().filter(|column| column.has_dates()) {
                let cell = clean_cell(cells.get(column.index));
                let month_first = DateStyle { order: DateOrder::MonthFirst, short_years: false };
                let time = column.time(cell).or_else(|| mapping.dates.unwrap_or(month_first).parse(cell));
                observations.assumes_utc |= mapping.zone.is_none()
                    && time.is_some_and(|time| {
                        !(time.has_offset || column.kind == FieldKind::Day && time.is_date())
                    });
                if is_opt_out
                    && !is_non_text_null(cell)
                    && !time.is_some_and(|time| is_plausible(time.as_utc))
                {
                    observations.undated_opt_out.get_or_insert(line);
                }
            }
            for (column, evidence) in self.plan.columns.iter().zip(&mut observations.evidence) {
                if mapping.decimal.is_none() && column.has_numbers() {
                    observe_number(column, line, cells.get(column.index), evidence);
                } else if mapping.dates.is_none() && column.has_dates() {
                    let cell = clean_cell(cells.get(column.index));
                    let read = |order| DateStyle { order, short_years: false }.parse_utc(cell);
                    evidence.add(line, cell, read(DateOrder::DayFirst), read(DateOrder::MonthFirst));
                }
            }
        }
        Ok(observations)
    }
}

/// Formats as `text in UTF-8, separated by semicolons, decimal comma, ids in column MSISDN`.
impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}", self.text, self.layout)?;
        let columns = &self.plan.columns;
        if columns.iter().any(|column| column.has_numbers() && column.decimal == Decimal::Comma) {
            f.write_str(", decimal comma")?;
        }
        if columns.iter().any(|column| column.has_dates() && column.dates.order == DateOrder::MonthFirst) {
            f.write_str(", months before days")?;
        }
        let id_name = truncate_for_display(self.id_column());
        if self.layout.columns.len() > 1 {
            write!(f, ", ids in column {id_name}")?;
        }
        if let Some(doubt) = self.describe_id_doubt() {
            write!(f, "; warning: {doubt}")?;
        }
        if self.plan.call_results().is_some() {
            f.write_str("; rows without a response are skipped")?;
        }
        if self.skipped_rows > 0 {
            write!(f, " ({})", self.skipped_rows)?;
        }
        if self.filtered_rows > 0 {
            write!(f, "; rows that `when` skips: {}", self.filtered_rows)?;
        }
        if let Some(states) = &self.order_states {
            write!(f, "{states}")?;
        }
        self.totals.fmt(f)?;
        if let Some(name) = &self.skipped_states {
            write!(
                f,
                "; warning: the refunds or cancellations in column {name} remove no purchase (map it with `{{field: state}}`, in place of `when`)"
            )?;
        }
        if self.assumes_utc {
            write!(f, "; {UTC_NOTE}")?;
        }
        if columns.iter().any(|column| column.is_date_order_unknown) {
            f.write_str("; opt-outs whose day and month could be swapped count from the import (`dates` in a mapping says which is which)")?;
        }
        if let Some((ConsentGuess::Unconfirmed, warning)) = &self.consent_guess {
            write!(f, "; warning: {warning}")?;
        }
        if let Some(line) = self.undated_opt_out {
            write!(f, "; opt-outs whose time can't be read, as in line {line}, count from the import")?;
        }
        Ok(())
    }
}

fn bind_filter(
    filter: &RecordFilter,
    header: &[String],
) -> Result<(RecordFilter, Vec<(Name, usize)>), TableError> {
    let mut columns = Vec::new();
    for field in filter.fields() {
        let exact = header.iter().position(|name| name_key(name) == name_key(&field));
        let Some(index) =
            exact.or_else(|| header.iter().position(|name| attribute_id(name, |_| false) == *field))
        else {
            return Err(TableError::Format(format!(
                "`when` reads column {field}, which the file does not have"
            )));
        };
        columns.push((field, index));
    }
    Ok((filter.clone(), columns))
}

fn observe_number(column: &PlannedColumn, line: u64, cell: &str, evidence: &mut Evidence) {
    // Most cells contain only digits, or confirm the current verdict.
    let is_confirming = match evidence.verdict() {
        Verdict::First => column.is_canonical(cell, Decimal::Point),
        Verdict::Second => column.is_canonical(cell, Decimal::Comma),
        _ => false,
    };
    if is_confirming || cell.strip_prefix('-').unwrap_or(cell).bytes().all(|byte| byte.is_ascii_digit()) {
        return;
    }
    let cell = clean_cell(cell);
    let read = |decimal| column.number(cell, decimal)?.parse::<f64>().ok();
    evidence.add(line, cell, read(Decimal::Point), read(Decimal::Comma));
}

/// A column whose format is ambiguous or inconsistent.
struct AmbiguousColumn<'a> {
    column: &'a PlannedColumn,
    evidence: &'a Evidence,
}

/// Returns, per column, whether it uses the second of two candidate formats. An ambiguous column follows the other columns of its kind, if
/// they agree.
fn choose_formats<'a>(
    columns: &'a [PlannedColumn],
    evidence: &'a [Evidence],
    is_relevant: impl Fn(&PlannedColumn) -> bool,
    defaults_to_first: impl Fn(&Evidence) -> bool,
) -> Result<Vec<bool>, AmbiguousColumn<'a>> {
    let consensus = consensus(columns, evidence, &is_relevant);
    let choice = |(column, evidence): (&'a PlannedColumn, &'a Evidence)| match evidence.verdict() {
        _ if !is_relevant(column) => Ok(false),
        Verdict::First | Verdict::Either => Ok(false),
        Verdict::Second => Ok(true),
        Verdict::Ambiguous => match consensus {
            Some(second) => Ok(second),
            None if defaults_to_first(evidence) => Ok(false),
            None => Err(AmbiguousColumn { column, evidence }),
        },
        Verdict::Mixed => Err(AmbiguousColumn { column, evidence }),
    };
    columns.iter().zip(evidence).map(choice).collect()
}

/// Whether the columns that prove a format all use the second. `None` if there is none, or if they differ.
fn consensus(
    columns: &[PlannedColumn],
    evidence: &[Evidence],
    is_relevant: impl Fn(&PlannedColumn) -> bool,
) -> Option<bool> {
    let has_verdict = |verdict| {
        columns
            .iter()
            .zip(evidence)
            .any(|(column, evidence)| is_relevant(column) && evidence.verdict() == verdict)
    };
    let is_second = has_verdict(Verdict::Second);
    (has_verdict(Verdict::First) != is_second && !has_verdict(Verdict::Mixed)).then_some(is_second)
}

impl AmbiguousColumn<'_> {
    fn number_error(&self) -> TableError {
        let hint = "specify the number format in the mapping: `decimal: \".\"` or `decimal: \",\"`";
        let read = |decimal| {
            self.column.number(self.evidence.ambiguous()?, decimal).map(|number| number.into_owned())
        };
        self.to_error("numbers", read(Decimal::Point).zip(read(Decimal::Comma)), hint)
    }

    fn date_error(&self) -> TableError {
        let hint = "specify the date format in the mapping: `dates: DD/MM/YYYY` or `dates: MM/DD/YYYY`";
        let read = |order| {
            let at =
                DateStyle { order, short_years: false }.parse_utc(self.evidence.ambiguous()?)?.to_string();
            at.split('T').next().map(str::to_owned)
        };
        self.to_error("days", read(DateOrder::DayFirst).zip(read(DateOrder::MonthFirst)), hint)
    }

    fn to_error(
        &self,
        value_kind: &str,
        interpretations: Option<(String, String)>,
        hint: &str,
    ) -> TableError {
        let name = &self.column.name;
        let examples = self.evidence.description();
        TableError::Format(match interpretations.filter(|_| self.evidence.verdict() == Verdict::Ambiguous) {
            Some((first, second)) => format!("column {name}: {examples} is {first} or {second}; {hint}"),
            None => format!(
                "column {name} has {value_kind} written in two ways, {examples}; correct it, or {hint}"
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::NAME_KEY_CALLS;
    use std::io::Cursor;

    fn tags() -> TableSchema {
        let kinds = [
            ("name", FieldKind::Text),
            ("age", FieldKind::Int),
            ("bill", FieldKind::Number),
            ("rate", FieldKind::Number),
            ("ends_at", FieldKind::Time),
            ("paid_at", FieldKind::Time),
        ];
        let declared_fields = kinds.map(|(name, kind)| (name.to_owned(), kind)).into_iter().collect();
        TableSchema { declared_fields, ..TableSchema::plain(RowKind::Tags) }
    }

    /// Parses a file of tags into one summary per row, or returns the detection error.
    fn read(file: &str, mapping: &str) -> Result<Vec<String>, String> {
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(file.to_owned()))) };
        let mapping = if mapping.is_empty() { Mapping::default() } else { Mapping::parse(mapping).unwrap() };
        let table = Table::detect(1, &reopen, TextFormat::plain(), &mapping, &tags())
            .map_err(|error| error.to_string())?;
        let describe = |row: io::Result<Row>| match row.unwrap() {
            Row::Ready(row) => {
                let json: serde_json::Value = serde_json::from_slice(&row.json).unwrap();
                format!("{} {}", row.customer.as_str(), json["set"])
            }
            Row::Rejected(reject) => format!("{} {}", reject.line, reject.code),
        };
        Ok(table.rows(reopen().unwrap()).map(describe).collect())
    }

    #[test]
    fn column_uses_the_format_that_fits_all_cells() {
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
    fn ambiguous_column_is_rejected_unless_the_mapping_sets_its_format() {
        let check = |file: &str, expected: &[&str], mapping: &str, mapped: &[&str]| {
            let error = read(file, "").unwrap_err();
            assert!(expected.iter().all(|part| error.contains(part)), "{file}: {error}");
            assert_eq!(read(file, mapping).unwrap(), mapped, "{file}");
        };
        let bill = "customer;bill\nc1;2.345\n";
        let expected_error = ["column bill: `2.345` in line 2 is 2.345 or 2345", "decimal: "];
        check(bill, &expected_error, "decimal: ','", &[r#"c1 {"bill":2345}"#]);
        check(bill, &expected_error, "decimal: '.'", &[r#"c1 {"bill":2.345}"#]);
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
        let [sequential, parallel] = [1, 3].map(|threads| {
            let table = Table::detect(threads, &reopen, TextFormat::plain(), &Mapping::default(), &tags());
            let describe = |row: io::Result<Row>| match row.unwrap() {
                Row::Ready(row) => (row.line, String::from_utf8(row.json).unwrap()),
                Row::Rejected(reject) => (reject.line, reject.code),
            };
            table.unwrap().rows(reopen().unwrap()).map(describe).collect::<Vec<_>>()
        });
        assert!(sequential == parallel && parallel.len() == 9_000 && parallel.is_sorted());
        assert!(parallel[0].1.contains("\"bill\":1250"), "{:?}", parallel[0]);
        assert_eq!(parallel[2], (5, "unclosed_quote".to_owned()));
    }

    #[test]
    fn a_column_without_a_name_has_to_be_empty() {
        assert_eq!(read("customer;name;\nc1;Ida;\n", "").unwrap(), [r#"c1 {"name":"Ida"}"#]);
        let error = read("customer;name;\nc1;Ida;x\n", "").unwrap_err();
        assert!(error.contains("column 3 has no name, but `x` in line 2"), "{error}");
    }

    fn detect(file: &str, mapping: &Mapping, subject: &TableSchema) -> Table {
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(file.to_owned()))) };
        Table::detect(1, &reopen, TextFormat::plain(), mapping, subject).unwrap()
    }

    #[test]
    fn detected_format_is_summarised_in_one_line() {
        let table = detect("Report\ncustomer;bill\nc1;0,5\n", &Mapping::default(), &tags());
        let expected = "text in UTF-8, separated by semicolons, columns named in line 2, decimal comma, ids in column customer";
        assert_eq!(table.to_string(), expected);
    }

    #[test]
    fn a_guessed_id_that_repeats_is_kept_with_a_warning() {
        let file = "area,age\neast,30\neast,40\n";
        let summary = |mapping: &Mapping| detect(file, mapping, &tags()).to_string();
        assert!(
            summary(&Mapping::default())
                .contains("warning: column area has only 1 different values in 2 rows")
        );
        assert!(summary(&Mapping::parse("customer: area").unwrap()).ends_with("ids in column area"));
        assert_eq!(read(file, "").unwrap(), [r#"east {"age":30}"#, r#"east {"age":40}"#]);
    }

    #[test]
    fn the_cost_of_a_mapping_is_linear_in_its_columns() {
        let normalised_names = |width: usize| {
            let joined = |cell: &dyn Fn(usize) -> String| Vec::from_iter((0..width).map(cell)).join(",");
            let rules = joined(&|index| format!("col_{index}: {{tag: t{index}}}"));
            let row = format!("c1,{}\n", joined(&|index| index.to_string()));
            let file = format!("id,{}\n{}", joined(&|index| format!("Col {index}")), row.repeat(5));
            let declared_fields = (0..width).map(|index| (format!("t{index}"), FieldKind::Int)).collect();
            NAME_KEY_CALLS.set(0);
            let mapping = Mapping::parse(&format!("customer: id\ncolumns: {{{rules}}}")).unwrap();
            let table = detect(&file, &mapping, &TableSchema { declared_fields, ..tags() });
            let Some(Ok(Row::Ready(row))) = table.rows(Box::new(Cursor::new(file))).next() else { panic!() };
            let json: serde_json::Value = serde_json::from_slice(&row.json).unwrap();
            assert_eq!(json["set"].as_object().unwrap().len(), width);
            NAME_KEY_CALLS.get()
        };
        let [narrow, wide] = [60, 600].map(normalised_names);
        assert!(wide <= 10 * narrow, "{narrow} for 60 columns, {wide} for 600");
    }
}
