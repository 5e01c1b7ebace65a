//! Maps a table's columns to API fields, and converts each record to a line of JSON.

mod by_position;
pub(crate) mod json_fields;
mod order_lines;
pub mod records;

use crate::cell_values::{
    BooleanSpellings, bare_id, clean_cell, consent_state, is_non_text_null, is_null, is_totals_label,
    is_zero_date, was_converted_to_number,
};
use crate::cells::Cells;
use crate::consent_column::ConsentGuess;
use crate::consent_line::{NO_CHOICE, UTC_ASSUMED, is_plausible, may_be_opt_out};
use crate::currency::without_currency;
use crate::dates::{DateOrder, DateStyle, EpochUnit, ParsedTime, is_excel_day};
use crate::fields::{FieldKind, FieldList, RowKind, name_key};
use crate::id_column::IdColumn;
use crate::mapping::{CellType, Column, Empty, Mapping, ValueColumn};
use crate::numbers::{Decimal, is_canonical, read_integer, read_number};
use crate::order_states::OrderState;
use crate::row::{BadCell, ReadyRow, Reject, Row, lost_digits_message, validated_row};
use crate::text_format::truncate_for_display;
use compiler::text::nearest;
use jiff::tz::TimeZone;
use playbook::Playbook;
use playbook::base::consent::UNREADABLE;
use playbook::base::timestamp::DAY_MS;
use playbook::channels::is_csv_column;
use playbook::phone::without_decimal_zeros;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};

/// The kind of rows in a table, with their available fields and default values.
#[derive(Clone, Debug)]
pub struct TableSchema {
    pub kind: RowKind,
    /// Fields that the playbook declares: tags, or the data of events.
    pub declared_fields: FieldList,
    /// Fields and their values for rows that leave them out.
    pub defaults: Vec<(&'static str, String)>,
    /// The zone of times without an offset, unless the mapping names one.
    pub zone: Option<TimeZone>,
    /// The tenant's, which a table may write beside the amount of a purchase.
    pub currency: Option<String>,
}

/// The zone of imported times without an offset. For a tenant elsewhere, UTC is only assumed: its files may well have local times.
pub fn known_zone(import_zone: Option<&TimeZone>, tenant_zone: &TimeZone) -> Option<TimeZone> {
    import_zone.filter(|zone| zone.iana_name() != Some("UTC") || *zone == tenant_zone).cloned()
}

impl TableSchema {
    /// Rows that have only the fields of their kind.
    pub fn plain(kind: RowKind) -> TableSchema {
        TableSchema {
            kind,
            declared_fields: FieldList::default(),
            defaults: Vec::new(),
            zone: None,
            currency: None,
        }
    }

    /// The fields that a playbook declares for these rows, without defaults.
    pub fn from_playbook(kind: RowKind, playbook: &Playbook) -> TableSchema {
        let declared_fields = match kind {
            RowKind::Tags => playbook
                .tags
                .values()
                .map(|tag| (tag.id.to_string(), FieldKind::from_tag_kind(tag.kind)))
                .collect(),
            RowKind::Events => {
                let data = playbook.events.values().flat_map(|event| &event.data);
                FieldList::from_event_fields(
                    data.map(|(name, field)| (name.to_string(), FieldKind::from_tag_kind(field.kind))),
                )
            }
            _ => FieldList::default(),
        };
        let zone = known_zone(playbook.tenant.import_zone.as_ref(), &playbook.tenant.zone);
        let currency = Some(playbook.tenant.currency.to_string());
        TableSchema { kind, declared_fields, defaults: Vec::new(), zone, currency }
    }

    /// The field that a column of this name stands for.
    pub fn field(&self, column: &str) -> Option<&str> {
        let id = Some(self.kind.customer_field()).filter(|id| name_key(column) == *id);
        id.or_else(|| {
            Some(self.declared_fields.find(column).or_else(|| built_in_field(self.kind, column))?.0)
        })
    }

    /// Whether a column is skipped unless the mapping lists it. Results come back with the columns of their call list.
    pub(crate) fn ignores(&self, column: &str) -> bool {
        self.kind == RowKind::Responses
            && is_csv_column(&column.to_lowercase())
            && self.field(column).is_none()
    }

    /// The defaults for consent rows, which make a plain list of customers a list of marketing opt-outs.
    pub fn opt_out(source: String, at: Option<String>) -> Vec<(&'static str, String)> {
        let defaults = [("purpose", "marketing"), ("channel", "any"), ("state", "withdrawn")];
        let defaults = defaults.map(|(field, value)| (field, value.to_owned()));
        defaults.into_iter().chain([("source", source)]).chain(at.map(|at| ("at", at))).collect()
    }
}

/// The mapping from a table's columns to fields.
#[derive(Clone, Debug)]
pub struct ColumnPlan {
    kind: RowKind,
    pub id_column: IdColumn,
    /// Columns whose cells are values.
    pub columns: Vec<PlannedColumn>,
    /// The indexes of columns without a name, which must be empty.
    pub nameless: Vec<usize>,
    defaults: Vec<(&'static str, String)>,
    booleans: BooleanSpellings,
    zone: Option<TimeZone>,
    /// Rows are lists of values below a header, instead of objects.
    is_by_position: bool,
}

/// A column whose cells are values.
#[derive(Clone, Debug)]
pub struct PlannedColumn {
    /// The column's index in the table.
    pub index: usize,
    /// The column's name in the header.
    pub name: String,
    rule: ValueColumn,
    /// The type of its cells.
    pub kind: FieldKind,
    section: RowSection,
    /// The decimal separator of its numbers.
    pub decimal: Decimal,
    /// The format of its dates.
    pub dates: DateStyle,
    /// The order of day and month is unknown, so only unambiguous dates are accepted.
    pub is_date_order_unknown: bool,
    /// Set if this is a constant of the mapping rather than a column of the table.
    constant: Option<Value>,
    /// The index of the column with the time of day.
    clock_index: Option<usize>,
    /// The index of the column with the quantity.
    factor_index: Option<usize>,
    /// Set for a column of consent states in which the meaning of yes is not stated.
    consent_guess: Option<ConsentGuess>,
    currency: Option<String>,
    has_complete_ends: bool,
}

/// The section of a row's JSON that a value is written to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RowSection {
    /// At the top level, next to the customer.
    TopLevel,
    /// Under `set`: a tag.
    Set,
    /// Under `data`.
    Data,
}

enum CellValue<'a> {
    Empty,
    Unset,
    Text(Cow<'a, str>),
    /// A number or boolean, written to JSON without quotes.
    Literal(Cow<'a, str>),
    Json(&'a Value),
    Time(ParsedTime),
}

impl CellValue<'_> {
    /// `None` if the cell has no value.
    fn into_json(self, kind: FieldKind, zone: Option<&TimeZone>) -> Option<Value> {
        match self {
            CellValue::Empty | CellValue::Unset => None,
            CellValue::Text(text) => Some(text.into()),
            CellValue::Literal(text) => {
                let mut json = Vec::new();
                write_literal(&mut json, &text);
                serde_json::from_slice(&json).ok()
            }
            CellValue::Json(value) => Some(value.clone()),
            CellValue::Time(time) => Some(time_text(time, kind, zone).into()),
        }
    }
}

/// The reason that a cell can't be used.
struct CellError {
    code: &'static str,
    detail: String,
    cell: Option<Box<BadCell>>,
}

impl CellError {
    fn new(code: &'static str, detail: String) -> CellError {
        CellError { code, detail, cell: None }
    }

    fn into_reject(self, line: u64) -> Reject {
        Reject { cell: self.cell, ..Reject::new(line, self.code, self.detail) }
    }
}

impl ColumnPlan {
    /// The indexes of the table's columns whose cells are read.
    pub(crate) fn read_indexes(&self) -> impl Iterator<Item = usize> {
        let columns = self.columns.iter().filter(|column| column.constant.is_none());
        let values = columns
            .flat_map(|column| [Some(column.index), column.clock_index, column.factor_index])
            .flatten();
        std::iter::once(self.id_column.index).chain(values)
    }

    /// Binds a table's columns according to its mapping and subject. Fails before any row is used, with a message that says what
    /// to fix.
    pub fn new(header: &[String], mapping: &Mapping, subject: &TableSchema) -> Result<Self, String> {
        let header: Vec<String> = header.iter().map(|name| mapping.name_of(name).to_owned()).collect();
        check_mapped_names(&header, mapping)?;
        let orders = order_lines::column_for_customers(&header, mapping)
            .filter(|_| subject.kind == RowKind::Purchases);
        let id_column = match orders {
            Some(index) => IdColumn { index, is_guess: false },
            None => IdColumn::find(&header, mapping, subject)?,
        };

        let of_purchases = subject.currency.as_ref().filter(|_| subject.kind == RowKind::Purchases);
        let currency = mapping.currency.as_ref().or(of_purchases);

        let mut columns = Vec::new();
        let mut nameless = Vec::new();
        for (index, name) in header.iter().enumerate() {
            let is_id = index == id_column.index;
            let rule = match mapping.rule(name) {
                Some(Column::Value(rule))
                    if is_id
                        && (subject.kind == RowKind::Tags || orders.is_some())
                        && rule.target != "customer" =>
                {
                    rule.clone()
                }
                _ if is_id || subject.kind == RowKind::Customers => continue,
                None if name.is_empty() => {
                    nameless.push(index);
                    continue;
                }
                _ if subject.kind == RowKind::Addresses => continue,
                Some(Column::Skip) => continue,
                Some(Column::Value(rule)) => rule.clone(),
                None if subject.ignores(name) => continue,
                None if mapping.columns.is_none() || built_in_field(subject.kind, name).is_some() => {
                    ValueColumn::new(name)
                }
                None => {
                    return Err(format!(
                        "column {name} is not in the mapping; add `{name}: {{tag: ...}}` or `{name}: skip`"
                    ));
                }
            };
            let find = |key: &str, other: &Option<String>| {
                let Some(other) = other else { return Ok(None) };
                let index = header.iter().position(|name| name == other);
                index
                    .map(Some)
                    .ok_or_else(|| format!("column {name}: {key}: list the column as `{other}: skip`"))
            };
            if rule.factor.is_some() && (subject.kind != RowKind::Purchases || rule.target != "amount") {
                return Err(format!("column {name}: times applies only to the amount of a purchase"));
            }
            columns.push(PlannedColumn {
                clock_index: find("with", &rule.clock)?,
                factor_index: find("times", &rule.factor)?,
                currency: currency.cloned(),
                has_complete_ends: mapping.has_complete_ends(),
                ..PlannedColumn::new(index, name, rule, subject)?
            });
        }
        columns.extend(PlannedColumn::constants(mapping, subject)?);
        if !columns.iter().any(|column| column.section != RowSection::TopLevel)
            && subject.kind == RowKind::Tags
        {
            return Err("no column sets a tag; every column except the customer's is a tag, separated by \
                commas, semicolons or tabs"
                .to_owned());
        }
        if subject.kind == RowKind::Aliases && !columns.iter().any(|column| column.rule.target == "alias") {
            return Err("no column is called alias; the file needs the columns customer and alias".to_owned());
        }
        if subject.kind == RowKind::Purchases {
            let has_field = |field: &str| columns.iter().any(|column| column.rule.target == field);
            order_lines::check_version(has_field)?;
            let takes_back =
                has_field("returns") || has_field("state") && (has_field("order") || has_field("line"));
            if !has_field("product") && !takes_back && !mapping.is_source {
                return Err("no column is the product; map one with `{field: product}`. In a file of returns, map their orders with `{field: returns}`".to_owned());
            }
        }

        let mut seen = BTreeSet::new();
        if let Some(duplicate) = columns
            .iter()
            .find(|column| !seen.insert((column.section == RowSection::TopLevel, &column.rule.target)))
        {
            let noun = if subject.kind == RowKind::Tags { "tag" } else { "field" };
            return Err(format!(
                "column {}: another column sets {noun} {} already",
                duplicate.name, duplicate.rule.target
            ));
        }
        let has_state = columns.iter().any(|column| column.kind == FieldKind::Consent);
        let defaults =
            subject.defaults.iter().filter(|(field, _)| *field != "state" || !has_state).cloned().collect();
        Ok(ColumnPlan {
            kind: subject.kind,
            id_column,
            columns,
            nameless,
            defaults,
            booleans: mapping.booleans.clone(),
            zone: mapping.zone.clone(),
            is_by_position: false,
        })
    }

    /// Converts a record to one line of JSON, or to a rejection.
    pub fn row(&self, line: u64, cells: &Cells, raw_record: String) -> Row {
        let id = bare_id(cells.get(self.id_column.index));
        let id = if self.kind == RowKind::Addresses { without_decimal_zeros(id) } else { id };
        let customer = if is_non_text_null(id) { "" } else { id };
        if is_totals_label(customer) {
            let detail = format!(
                "`{customer}` is not a valid {}: it looks like a totals row",
                self.kind.customer_field()
            );
            let reject = Reject::new(line, "bad_customer", detail);
            return Row::Rejected(Reject { customer: Some(customer.to_owned()), raw: raw_record, ..reject });
        }
        let json = if self.is_by_position {
            self.write_values(customer, cells)
        } else {
            self.write_row(customer, cells)
        };
        let row = match json {
            Ok(json) => validated_row(line, Some(customer), json),
            Err(error) => Row::Rejected(error.into_reject(line)),
        };
        match row {
            Row::Ready(row) => Row::Ready(ReadyRow { raw: Some(raw_record), ..row }),
            Row::Rejected(reject) => {
                let customer = Some(customer.to_owned()).filter(|id| !id.is_empty());
                Row::Rejected(Reject { customer, raw: raw_record, ..reject })
            }
        }
    }

    /// Whether a record is or might be an opt-out. In a consent table without a state column, every record is.
    pub fn is_opt_out(&self, cells: &Cells) -> bool {
        let has_opt_out_state =
            |column: &PlannedColumn| match column.read(cells.get(column.index), &self.booleans) {
                Ok(CellValue::Text(state)) => may_be_opt_out(&state),
                Ok(CellValue::Json(state)) => state.as_str().is_some_and(may_be_opt_out),
                _ => false,
            };
        let state = || self.columns.iter().find(|column| column.rule.target == "state");
        self.kind == RowKind::Consents && state().is_none_or(has_opt_out_state)
    }

    /// The column of consent states, if the meaning of yes in it is a guess.
    pub(crate) fn consent_guess(&self) -> Option<(&PlannedColumn, ConsentGuess)> {
        self.columns.iter().find_map(|column| Some((column, column.consent_guess?)))
    }

    /// The column with the results, if the table is a call list.
    pub(crate) fn call_results(&self) -> Option<&PlannedColumn> {
        if self.kind != RowKind::Responses {
            return None;
        }
        let column = |field: &str| self.columns.iter().find(|column| column.rule.target == field);
        column("contact_id").and(column("response"))
    }

    /// Whether a record is a row of a call list that has no result yet.
    pub(crate) fn lacks_call_result(&self, cells: &Cells) -> bool {
        let result = self.call_results().map(|column| column.read(cells.get(column.index), &self.booleans));
        matches!(result, Some(Ok(CellValue::Empty)))
    }

    /// Whether a record is a consent whose cell for the state is empty, or has a word that states nothing.
    pub(crate) fn states_nothing(&self, cells: &Cells) -> bool {
        let mut states = self.columns.iter().filter(|column| column.kind == FieldKind::Consent);
        self.kind == RowKind::Consents
            && states.any(|column| {
                !cells.is_absent(column.index)
                    && matches!(column.read(cells.get(column.index), &self.booleans), Ok(CellValue::Empty))
            })
    }

    /// Whether a table of consents has the proof of an opt-in, but no state.
    pub(crate) fn lacks_consent_state(&self) -> bool {
        let has_field = |field: &str| self.columns.iter().any(|column| column.rule.target == field);
        self.kind == RowKind::Consents
            && !has_field("state")
            && (has_field("basis") || has_field("text_version"))
    }

    fn write_row(&self, customer: &str, cells: &Cells) -> Result<Vec<u8>, CellError> {
        let mut row = Vec::with_capacity(64 + 24 * self.columns.len());
        row.push(b'{');
        let lacks_customers = self.lacks_customers();
        write_text(&mut row, if lacks_customers { "returns" } else { self.kind.customer_field() });
        row.push(b':');
        write_text(&mut row, customer);
        if let Some(quantity) = self.implied_quantity(cells) {
            write_field(&mut row, "quantity", |row| write_literal(row, &quantity.to_string()));
        }

        let mut set = Vec::new();
        let mut data = Vec::new();
        let mut unset = Vec::new();
        let mut overridden_defaults = 0_u32;
        let mut is_grant = false;
        for column in
            self.columns.iter().filter(|column| self.is_sent(column) && !cells.is_absent(column.index))
        {
            if lacks_customers && column.rule.target == "returns" {
                continue;
            }
            let cell = column.cell(cells);
            let value = column.read(&cell, &self.booleans);
            let is_usable = match &value {
                Ok(CellValue::Time(time)) => is_plausible(time.as_utc),
                value => value.is_ok(),
            };
            // An opt-out is never rejected for an invalid time. It is treated as having no time.
            if !is_usable && column.kind == FieldKind::Time && self.is_opt_out(cells) {
                continue;
            }
            let value = column.multiply(value?, cells);
            if matches!(value, CellValue::Empty) {
                continue;
            }

            if column.section == RowSection::TopLevel
                && let Some(index) = self.defaults.iter().position(|(field, _)| *field == column.rule.target)
            {
                overridden_defaults |= 1 << index;
            }
            is_grant |= column.kind == FieldKind::Consent
                && match &value {
                    CellValue::Text(state) => state == "granted",
                    CellValue::Json(state) => **state == "granted",
                    _ => false,
                };

            let buffer = match column.section {
                RowSection::TopLevel => &mut row,
                RowSection::Set => &mut set,
                RowSection::Data => &mut data,
            };
            match value {
                CellValue::Unset => write_item(&mut unset, |list| write_text(list, &column.rule.target)),
                CellValue::Literal(value) => {
                    write_field(buffer, &column.rule.target, |buffer| write_literal(buffer, &value));
                }
                CellValue::Text(value) => {
                    write_field(buffer, &column.rule.target, |buffer| write_text(buffer, &value));
                }
                CellValue::Json(value) => {
                    write_field(buffer, &column.rule.target, |buffer| write_json(buffer, value));
                }
                CellValue::Time(time) => {
                    let time =
                        if self.is_opt_out(cells) { time.at_the_latest(self.zone.as_ref()) } else { time };
                    write_field(buffer, &column.rule.target, |buffer| {
                        write_text(buffer, &time_text(time, column.kind, self.zone.as_ref()));
                    });
                    let is_consent_time = self.kind == RowKind::Consents && column.rule.target == "at";
                    if is_consent_time && !time.has_offset && self.zone.is_none() {
                        write_field(buffer, UTC_ASSUMED, |buffer| write_literal(buffer, "true"));
                    }
                }
                CellValue::Empty => {}
            }
        }

        for (index, (field, value)) in self.defaults.iter().enumerate() {
            // A grant without its own time must not get the default time, or it could override an opt-out.
            let skips_default = self.kind == RowKind::Consents && *field == "at" && is_grant;
            if overridden_defaults & (1 << index) == 0 && !skips_default {
                write_field(&mut row, field, |row| write_text(row, value));
            }
        }

        for (name, buffer, [open, close]) in
            [("set", set, *b"{}"), ("data", data, *b"{}"), ("unset", unset, *b"[]")]
        {
            if !buffer.is_empty() {
                write_field(&mut row, name, |row| {
                    row.push(open);
                    row.extend(buffer);
                    row.push(close);
                });
            }
        }
        row.push(b'}');
        Ok(row)
    }
}

impl PlannedColumn {
    fn new(index: usize, name: &str, rule: ValueColumn, subject: &TableSchema) -> Result<Self, String> {
        let in_data = rule.target.strip_prefix("data.").filter(|_| subject.kind == RowKind::Events);
        let declared = subject.declared_fields.find(in_data.unwrap_or(&rule.target));
        let built_in = built_in_field(subject.kind, &rule.target);
        // A tag may have the same name as a built-in field, and then takes precedence.
        let (target, kind, section) = match (declared, built_in) {
            (Some((tag, kind)), _) if subject.kind == RowKind::Tags => (tag, kind, RowSection::Set),
            (_, Some((field, kind))) => (field, kind, RowSection::TopLevel),
            (Some((field, kind)), None) => (field, kind, RowSection::Data),
            (None, None) => return Err(unknown_column(name, &rule.target, subject)),
        };
        let kind = match rule.kind {
            CellType::FromTarget | CellType::Verbatim => kind,
            CellType::Text => FieldKind::Text,
            CellType::Int => FieldKind::Int,
            CellType::Number => FieldKind::Number,
            CellType::Bool => FieldKind::Bool,
        };
        let rule = ValueColumn { target: target.to_owned(), ..rule };
        let decimal = Decimal::default();
        let dates = DateStyle::default();
        Ok(PlannedColumn {
            index,
            name: name.to_owned(),
            consent_guess: (kind == FieldKind::Consent && rule.values.is_none())
                .then(|| ConsentGuess::from_name(name))
                .flatten(),
            rule,
            kind,
            section,
            decimal,
            dates,
            is_date_order_unknown: false,
            constant: None,
            clock_index: None,
            factor_index: None,
            currency: None,
            has_complete_ends: false,
        })
    }

    /// The mapping's constants, each parsed once as the type of its field. They use YAML's number format, regardless of the file's.
    fn constants(mapping: &Mapping, subject: &TableSchema) -> Result<Vec<Self>, String> {
        let parse = |field: &str, literal: &str| -> Result<Self, String> {
            let mut column = PlannedColumn::new(0, field, ValueColumn::new(field), subject)?;
            column.dates = mapping.dates.unwrap_or_default();
            let value = column.read(literal, &mapping.booleans).map_err(|error| error.detail)?;
            let value = value
                .into_json(column.kind, mapping.zone.as_ref())
                .ok_or_else(|| format!("{field} has no value"))?;
            Ok(PlannedColumn { constant: Some(value), ..column })
        };
        let constants = mapping.constants.iter().map(|(field, literal)| parse(field, literal));
        constants.collect::<Result<_, _>>().map_err(|error| format!("constants: {error}"))
    }

    /// Whether its values are read from its cells, and not looked up or constant.
    fn is_parsed(&self) -> bool {
        self.rule.values.is_none() && self.constant.is_none()
    }

    fn is_holding_end(&self) -> bool {
        self.section == RowSection::TopLevel && self.rule.target == "ended_at"
    }

    /// Whether its cells help infer the number format.
    pub fn has_numbers(&self) -> bool {
        self.is_parsed() && matches!(self.kind, FieldKind::Int | FieldKind::Number)
    }

    /// Whether its cells help infer the date format.
    pub fn has_dates(&self) -> bool {
        self.is_parsed() && matches!(self.kind, FieldKind::Time | FieldKind::Day)
    }

    pub fn time(&self, cell: &str) -> Option<ParsedTime> {
        let time = self.parse_time(cell)?;
        // A text states its own offset, or has none.
        let is_local = self.rule.is_local == Some(true) && cell.parse::<f64>().is_ok();
        Some(ParsedTime { has_offset: time.has_offset && !is_local, ..time })
    }

    fn parse_time(&self, cell: &str) -> Option<ParsedTime> {
        if let Some(time) = self.rule.unit.and_then(|unit| unit.parse(cell)) {
            return Some(time);
        }
        let date = if self.is_date_order_unknown {
            DateStyle::parse_unambiguous(cell)
        } else {
            self.dates.parse(cell)
        };
        date.or_else(|| match self.rule.kind {
            CellType::Verbatim => EpochUnit::parse_by_size(cell),
            _ => EpochUnit::parse_recent(cell),
        })
    }

    /// The column's cell, joined with its time of day.
    fn cell<'a>(&self, cells: &'a Cells) -> Cow<'a, str> {
        let cell = cells.get(self.index);
        match self.clock_index.map(|index| clean_cell(cells.get(index))) {
            Some(clock) if !is_non_text_null(clock) && !is_non_text_null(clean_cell(cell)) => {
                format!("{} {clock}", clean_cell(cell)).into()
            }
            _ => cell.into(),
        }
    }

    /// Whether a cell is a number of the column's type that needs no conversion apart from the decimal separator. This is the common case.
    pub(crate) fn is_canonical(&self, cell: &str, decimal: Decimal) -> bool {
        self.has_numbers() && is_canonical(cell, (self.kind == FieldKind::Number).then_some(decimal))
    }

    /// Parses a cell as a number with this decimal separator.
    pub fn number<'a>(&self, cell: &'a str, decimal: Decimal) -> Option<Cow<'a, str>> {
        let cell = self.currency.as_ref().map_or(Some(cell), |currency| without_currency(cell, currency))?;
        if self.kind == FieldKind::Int { read_integer(cell, decimal) } else { read_number(cell, decimal) }
    }

    fn read<'a>(&'a self, cell: &'a str, booleans: &BooleanSpellings) -> Result<CellValue<'a>, CellError> {
        if let Some(value) = &self.constant {
            return Ok(CellValue::Json(value));
        }
        if self.rule.kind == CellType::Verbatim && self.kind != FieldKind::Time {
            let listed = self.rule.values.as_ref().and_then(|values| values.get(cell));
            return Ok(listed.map_or(CellValue::Text(cell.into()), CellValue::Json));
        }

        let trimmed = cell.trim();
        let cell = if self.kind == FieldKind::Id { bare_id(cell) } else { clean_cell(cell) };
        if let Some(values) = &self.rule.values
            && let Some(value) = values.get(trimmed).or_else(|| values.get(cell))
        {
            if self.kind == FieldKind::OrderState && *value == OrderState::Undone.as_str() {
                return Ok(CellValue::Text(order_lines::state_name(OrderState::Undone, cell).into()));
            }
            let is_no_choice = self.kind == FieldKind::Consent && *value == NO_CHOICE;
            return Ok(if is_no_choice { CellValue::Empty } else { CellValue::Json(value) });
        }
        if self.section == RowSection::TopLevel && self.rule.target == "alias" && is_non_text_null(cell) {
            return Err(CellError::new(
                "bad_alias",
                format!("column {} has no value; fill it in, or remove the row", self.name),
            ));
        }
        // If the mapping declares the column as text, null markers are ordinary text.
        let is_empty = match (self.kind, self.rule.kind) {
            (_, CellType::Text) => cell.is_empty(),
            (
                FieldKind::Text
                | FieldKind::Keyword
                | FieldKind::Id
                | FieldKind::Consent
                | FieldKind::OrderState,
                _,
            ) => is_null(cell),
            _ => is_non_text_null(cell) || self.is_holding_end() && is_zero_date(cell),
        };
        if is_empty {
            return Ok(if self.rule.empty == Empty::Unset { CellValue::Unset } else { CellValue::Empty });
        }
        // The prefix keeps a word such as `granted` from counting where the mapping does not list it.
        if self.rule.values.is_some() && self.kind == FieldKind::Consent {
            return Ok(CellValue::Text(format!("{UNREADABLE}{cell}").into()));
        }
        if self.rule.values.is_some() && self.kind != FieldKind::OrderState {
            let detail =
                format!("column {}: `{}` is not in its values", self.name, truncate_for_display(cell));
            return Err(CellError::new("unmapped_value", detail));
        }
        let literal = |value: Option<Cow<'a, str>>| value.map(CellValue::Literal);
        let value = match self.kind {
            FieldKind::Text => Some(CellValue::Text(cell.into())),
            FieldKind::Keyword => Some(CellValue::Text(cell.to_lowercase().into())),
            FieldKind::Id if was_converted_to_number(cell) => {
                return Err(CellError::new("id_lost_digits", lost_digits_message(cell)));
            }
            FieldKind::Id => Some(CellValue::Text(cell.into())),
            FieldKind::Consent
                if self.consent_guess == Some(ConsentGuess::Contradicted)
                    && booleans.has_plain_meaning(cell) =>
            {
                Some(CellValue::Text(format!("{UNREADABLE}{cell}").into()))
            }
            FieldKind::Consent => Some(CellValue::Text(consent_state(cell, booleans).into())),
            FieldKind::OrderState => Some(CellValue::Text(
                order_lines::state_name(OrderState::judge(cell).unwrap_or(OrderState::Done), cell).into(),
            )),
            FieldKind::Int | FieldKind::Number => {
                let number = self.number(cell, self.decimal);
                literal(number.filter(|number| number.parse().is_ok_and(f64::is_finite)))
            }
            FieldKind::Bool => {
                literal(booleans.parse(cell).map(|flag| if flag { "true" } else { "false" }.into()))
            }
            FieldKind::Time | FieldKind::Day => self.time(cell).map(|time| {
                let includes_day = self.has_complete_ends && self.is_holding_end() && time.is_date();
                let as_utc = time.as_utc.plus_ms(if includes_day { DAY_MS - 1 } else { 0 });
                CellValue::Time(ParsedTime { as_utc, ..time })
            }),
        };
        value.ok_or_else(|| self.parse_error(cell))
    }

    fn parse_error(&self, cell: &str) -> CellError {
        let in_currency =
            self.currency.as_ref().map(|currency| format!(" in {currency}")).unwrap_or_default();
        let hint = match (self.kind, self.decimal, self.dates.order) {
            (FieldKind::Number, ..) if self.currency.is_some() => in_currency.as_str(),
            (FieldKind::Time | FieldKind::Day, ..) if is_excel_day(cell) => {
                "; add `unit: excel` to the column for a spreadsheet's number of a day"
            }
            (FieldKind::Time, ..) if cell.len() < 8 && cell.parse::<i64>().is_ok() => {
                "; write it like 2026-03-31T09:00:00Z, or add `unit: days` to the column for days since 1970"
            }
            (FieldKind::Time, ..) if cell.parse::<i64>().is_ok() => {
                "; if it counts from 1970, add its unit to the column, such as `unit: milliseconds`"
            }
            (FieldKind::Time, ..) if self.is_date_order_unknown => {
                "; specify the date format in the mapping: `dates: DD/MM/YYYY` or `dates: MM/DD/YYYY`"
            }
            (FieldKind::Time | FieldKind::Day, _, DateOrder::DayFirst) => {
                "; write it like 2026-03-31T09:00:00Z or 31.03.2026"
            }
            (FieldKind::Time | FieldKind::Day, _, DateOrder::MonthFirst) => {
                "; write it like 2026-03-31T09:00:00Z or 03/31/2026"
            }
            (FieldKind::Int | FieldKind::Number, Decimal::Comma, _) => "; it uses a decimal comma",
            (FieldKind::Bool, ..) => "; name the words of the file in the mapping: `yes: [..]`, `no: [..]`",
            _ => "",
        };
        let detail = format!(
            "column {}: `{}` can't be read as {}{hint}",
            self.name,
            truncate_for_display(cell),
            self.kind.description()
        );
        let is_tag = self.section == RowSection::Set && self.rule.kind == CellType::FromTarget;
        let error = match (self.section, self.kind) {
            (RowSection::TopLevel, FieldKind::Time | FieldKind::Day) => CellError::new("bad_time", detail),
            _ if is_tag => CellError::new("bad_tag_value", detail),
            _ => CellError::new("bad_value", detail),
        };
        let cell = BadCell { tag: is_tag.then(|| self.rule.target.clone()), key: self.format_key(cell) };
        CellError { cell: Some(Box::new(cell)), ..error }
    }

    /// The mapping's key under which an unreadable cell could be read.
    fn format_key(&self, cell: &str) -> Option<&'static str> {
        match self.kind {
            FieldKind::Time | FieldKind::Day if cell.replace(',', ".").parse::<f64>().is_ok() => Some("unit"),
            FieldKind::Time | FieldKind::Day => Some("dates"),
            FieldKind::Bool => Some("yes"),
            _ if [Decimal::Point, Decimal::Comma]
                .into_iter()
                .any(|decimal| self.number(cell, decimal).is_some()) =>
            {
                Some("decimal")
            }
            _ => (!cell.contains(|ch: char| ch.is_ascii_digit())).then_some("values"),
        }
    }
}

/// Formats a time for the API.
fn time_text(time: ParsedTime, kind: FieldKind, zone: Option<&TimeZone>) -> String {
    if kind == FieldKind::Day && time.is_date() {
        time.as_utc.to_string().chars().take_while(|ch| *ch != 'T').collect()
    } else {
        time.in_zone(zone).to_string()
    }
}

/// Fails if the mapping names a column that the file lacks.
fn check_mapped_names(header: &[String], mapping: &Mapping) -> Result<(), String> {
    let present: HashSet<&String> = header.iter().collect();
    let Some(name) = mapping.listed_columns().chain(&mapping.customer).find(|name| !present.contains(name))
    else {
        return Ok(());
    };
    Err(format!(
        "the mapping names column {name}, which the file does not have; it has {}",
        truncate_for_display(&header.join(", "))
    ))
}

pub(super) fn built_in_field(kind: RowKind, name: &str) -> Option<(&'static str, FieldKind)> {
    kind.built_in_fields().iter().find(|(field, _)| name_key(field) == name_key(name)).copied()
}

fn unknown_column(column: &str, target: &str, subject: &TableSchema) -> String {
    let built_in = subject.kind.built_in_fields().iter().map(|(field, _)| *field);
    let closest = nearest(target, built_in.chain(subject.declared_fields.names()));
    let suggestion = closest.map_or_else(|| ".".to_owned(), |closest| format!("; did you mean {closest}?"));
    let problem = match subject.kind {
        RowKind::Tags => format!("the active playbook has no tag {target}"),
        RowKind::Events => format!("no event of the active playbook has a field {target}"),
        RowKind::Aliases => format!("an alias has the fields customer, alias and line, and no {target}"),
        RowKind::Contacts => format!("a contact has no field {target}"),
        RowKind::Responses => format!("a response has no field {target}"),
        RowKind::Purchases => format!("a purchase has no field {target}"),
        RowKind::Consents if ConsentGuess::from_name(column) == Some(ConsentGuess::Contradicted) => {
            let [_, fix] = ConsentGuess::Contradicted.describe(column);
            return format!(
                "column {column}: a consent has no field {target}. If it holds the choice, {fix}"
            );
        }
        RowKind::Consents => format!("a consent has no field {target}"),
        RowKind::Offers | RowKind::Products => format!("an offer has no field {target}"),
        RowKind::Codes | RowKind::Customers | RowKind::Addresses => {
            format!("there are several columns; keep only `{}`", subject.kind.customer_field())
        }
    };
    format!("column {column}: {problem}{suggestion} A mapping can rename or skip it: `{column}: skip`")
}

fn write_text(json: &mut Vec<u8>, text: &str) {
    serde_json::to_writer(json, text).expect("writing to a Vec cannot fail");
}

/// Writes a boolean, or a number without the leading zeros that JSON forbids.
fn write_literal(json: &mut Vec<u8>, text: &str) {
    match (text.parse::<i64>(), text.parse::<f64>()) {
        (Ok(integer), _) => write_json(json, &integer.into()),
        (_, Ok(number)) => write_json(json, &number.into()),
        _ => json.extend(text.as_bytes()),
    }
}

fn write_json(json: &mut Vec<u8>, value: &Value) {
    serde_json::to_writer(json, value).expect("writing to a Vec cannot fail");
}

/// Writes an item of a list or a map, preceded by a comma unless it is the first.
fn write_item(list: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    if !list.is_empty() {
        list.push(b',');
    }
    write(list);
}

fn write_field(map: &mut Vec<u8>, name: &str, write: impl FnOnce(&mut Vec<u8>)) {
    write_item(map, |map| {
        write_text(map, name);
        map.push(b':');
        write(map);
    });
}

#[cfg(test)]
mod tests;
