//! What the columns of one table become: a line of JSON for each record, as the API takes it.

mod by_position;

use crate::cells::Cells;
use crate::consent_line::{UTC_ASSUMED, is_opt_out, is_plausible};
use crate::dates::{DateOrder, DateStyle, WrittenTime};
use crate::fields::{FieldKind, FieldList, RowKind, name_key};
use crate::first_line::looks_like_value;
use crate::mapping::{CellType, Column, Empty, Mapping, ValueColumn};
use crate::numbers::{Decimal, is_canonical, read_number, read_whole};
use crate::row::{ReadyRow, Reject, Row, lost_digits, ready};
use crate::text_form::shown;
use crate::words::{
    TruthWords, bare_id, consent_state, is_no_value, is_nothing, is_total, unwrapped, was_taken_for_number,
};
use compiler::text::nearest;
use jiff::tz::TimeZone;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// Other names of the id column in a list of customers, as [`name_key`] writes them, the most reliable first: `id` may just number
/// the rows.
const ID_COLUMNS: [&str; 8] =
    ["customerid", "msisdn", "phone", "phonenumber", "mobile", "email", "emailaddress", "id"];

/// What a table is about, and what its rows get that they don't say themselves.
#[derive(Clone, Debug)]
pub struct TableSubject {
    pub kind: RowKind,
    /// Fields that the playbook declares: tags, or the data of events.
    pub free_fields: FieldList,
    /// Fields and their values for rows that leave them out.
    pub defaults: Vec<(&'static str, String)>,
}

impl TableSubject {
    /// Rows that have only the fields of their kind.
    pub fn plain(kind: RowKind) -> TableSubject {
        TableSubject { kind, free_fields: FieldList::default(), defaults: Vec::new() }
    }

    /// The field that a column of this name stands for.
    pub fn field(&self, column: &str) -> Option<&str> {
        let id = Some(self.kind.customer_field()).filter(|id| name_key(column) == *id);
        id.or_else(|| Some(self.free_fields.find(column).or_else(|| own_field(self.kind, column))?.0))
    }

    /// What rows of consents get that don't say it: a list of customers is one of those who said no.
    pub fn opt_out(source: String, at: String) -> Vec<(&'static str, String)> {
        let said = [("purpose", "marketing"), ("channel", "any"), ("state", "withdrawn")];
        let said = said.map(|(field, value)| (field, value.to_owned()));
        said.into_iter().chain([("source", source), ("at", at)]).collect()
    }
}

/// Columns and what becomes of them.
#[derive(Clone, Debug)]
pub struct ColumnPlan {
    kind: RowKind,
    /// The place of the column with the id.
    pub customer: usize,
    /// Columns whose cells are values.
    pub columns: Vec<PlannedColumn>,
    /// Places of columns without a name: they have to be empty.
    pub nameless: Vec<usize>,
    defaults: Vec<(&'static str, String)>,
    truths: TruthWords,
    zone: Option<TimeZone>,
    /// Rows are lists of values below a header, instead of objects.
    is_by_position: bool,
}

/// A column whose cells are values.
#[derive(Clone, Debug)]
pub struct PlannedColumn {
    /// Its place in the table.
    pub place: usize,
    /// Its name there.
    pub name: String,
    rule: ValueColumn,
    /// What its cells hold.
    pub kind: FieldKind,
    part: Part,
    /// How its numbers are written.
    pub decimal: Decimal,
    /// How its days are written.
    pub dates: DateStyle,
    /// The order of day and month is unknown, so only unambiguous dates are accepted.
    pub is_order_open: bool,
    /// It is no column of the table, but a constant of the mapping.
    constant: Option<Value>,
}

/// Where in the row's JSON a value stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    /// Beside the customer.
    Own,
    /// Under `set`: a tag.
    Set,
    /// Under `data`.
    Data,
}

enum CellValue<'a> {
    Nothing,
    Unset,
    Text(Cow<'a, str>),
    /// A number or a truth, as JSON has it.
    Bare(Cow<'a, str>),
    Json(&'a Value),
    Time(WrittenTime),
}

/// Why a cell can't be used.
struct CellFault {
    code: &'static str,
    detail: String,
    tag: Option<Box<str>>,
}

impl CellFault {
    fn new(code: &'static str, detail: String) -> CellFault {
        CellFault { code, detail, tag: None }
    }
}

impl ColumnPlan {
    /// Binds a table's columns according to its mapping and subject. Fails before any row is used, with a message that says what
    /// to fix.
    pub fn new(header: &[String], mapping: &Mapping, subject: &TableSubject) -> Result<Self, String> {
        let header: Vec<String> = header.iter().map(|name| mapping.name_of(name).to_owned()).collect();
        let customer = customer_place(&header, mapping, subject)?;
        let (mut columns, mut nameless) = (Vec::new(), Vec::new());
        for (place, name) in header.iter().enumerate().filter(|(place, _)| *place != customer) {
            let rule = match (name.is_empty(), &mapping.columns) {
                _ if subject.kind == RowKind::Customers => continue,
                (true, _) => {
                    nameless.push(place);
                    continue;
                }
                _ if subject.kind == RowKind::Addresses => continue,
                (_, None) => ValueColumn::of(name),
                (_, Some(listed)) => match listed.get(name) {
                    Some(Column::Skip) => continue,
                    Some(Column::Value(rule)) => rule.clone(),
                    None if own_field(subject.kind, name).is_some() => ValueColumn::of(name),
                    None => {
                        return Err(format!(
                            "column {name} is not in the mapping; add `{name}: {{tag: ...}}` or `{name}: skip`"
                        ));
                    }
                },
            };
            columns.push(PlannedColumn::new(place, name, rule, subject)?);
        }
        for (field, word) in &mapping.constants {
            let constant = PlannedColumn::constant(field, word, mapping, subject);
            columns.push(constant.map_err(|what| format!("constants: {what}"))?);
        }
        if !columns.iter().any(|column| column.part != Part::Own) && subject.kind == RowKind::Tags {
            return Err("no column sets a tag; every column except the customer's is a tag, separated by \
                commas, semicolons or tabs"
                .to_owned());
        }
        if subject.kind == RowKind::Aliases && !columns.iter().any(|column| column.rule.target == "alias") {
            return Err("no column is called alias; the file needs the columns customer and alias".to_owned());
        }
        let mut seen = BTreeSet::new();
        if let Some(twice) =
            columns.iter().find(|column| !seen.insert((column.part == Part::Own, &column.rule.target)))
        {
            let what = if subject.kind == RowKind::Tags { "tag" } else { "field" };
            return Err(format!(
                "column {}: another column sets {what} {} already",
                twice.name, twice.rule.target
            ));
        }
        let has_state = columns.iter().any(|column| column.kind == FieldKind::Consent);
        let defaults =
            subject.defaults.iter().filter(|(field, _)| *field != "state" || !has_state).cloned().collect();
        Ok(ColumnPlan {
            kind: subject.kind,
            customer,
            columns,
            nameless,
            defaults,
            truths: mapping.truths.clone(),
            zone: mapping.zone.clone(),
            is_by_position: false,
        })
    }

    /// A record as one line of JSON, or why not.
    pub fn row(&self, line: u64, cells: &Cells, written: String) -> Row {
        let customer =
            Some(bare_id(cells.get(self.customer))).filter(|id| !is_no_value(id)).unwrap_or_default();
        if is_total(customer) {
            let detail = format!(
                "`{customer}` is not a valid {}: it looks like a totals row",
                self.kind.customer_field()
            );
            let reject = Reject::new(line, "bad_customer", detail);
            return Row::Rejected(Reject { customer: Some(customer.to_owned()), written, ..reject });
        }
        let json = match self.is_by_position {
            true => self.write_values(customer, cells),
            false => self.write_row(customer, cells),
        };
        let row = match json {
            Ok(json) => ready(line, Some(customer), json),
            Err(CellFault { code, detail, tag }) => {
                Row::Rejected(Reject { tag, ..Reject::new(line, code, detail) })
            }
        };
        match row {
            Row::Ready(row) => Row::Ready(ReadyRow { written: Some(written), ..row }),
            Row::Rejected(reject) => {
                let customer = Some(customer.to_owned()).filter(|id| !id.is_empty());
                Row::Rejected(Reject { customer, written, ..reject })
            }
        }
    }

    /// Whether a record is a consent that forbids something. Without a column of states all are.
    pub fn is_opt_out(&self, cells: &Cells) -> bool {
        let forbids = |column: &PlannedColumn| match column.read(cells.get(column.place), &self.truths) {
            Ok(CellValue::Text(state)) => is_opt_out(&state),
            Ok(CellValue::Json(state)) => state.as_str().is_some_and(is_opt_out),
            _ => false,
        };
        let state = || self.columns.iter().find(|column| column.rule.target == "state");
        self.kind == RowKind::Consents && state().is_none_or(forbids)
    }

    fn write_row(&self, customer: &str, cells: &Cells) -> Result<Vec<u8>, CellFault> {
        let mut row = Vec::with_capacity(64 + 24 * self.columns.len());
        row.push(b'{');
        write_text(&mut row, self.kind.customer_field());
        row.push(b':');
        write_text(&mut row, customer);
        let (mut set, mut data, mut unset) = (Vec::new(), Vec::new(), Vec::new());
        let (mut given, mut is_grant) = (0_u32, false);
        for column in &self.columns {
            let value = column.read(cells.get(column.place), &self.truths);
            let is_usable = match &value {
                Ok(CellValue::Time(time)) => is_plausible(time.as_utc),
                value => value.is_ok(),
            };
            // An opt-out is never rejected for a time: it counts like one that has none.
            if !is_usable && column.kind == FieldKind::Time && self.is_opt_out(cells) {
                continue;
            }
            let value = value?;
            let part = match column.part {
                Part::Own => &mut row,
                Part::Set => &mut set,
                Part::Data => &mut data,
            };
            if matches!(value, CellValue::Nothing) {
                continue;
            }
            if let Some(place) = self
                .defaults
                .iter()
                .position(|(field, _)| column.part == Part::Own && *field == column.rule.target)
            {
                given |= 1 << place;
            }
            is_grant |= column.kind == FieldKind::Consent
                && match &value {
                    CellValue::Text(state) => state == "granted",
                    CellValue::Json(state) => **state == "granted",
                    _ => false,
                };
            match value {
                CellValue::Unset => write_item(&mut unset, |list| write_text(list, &column.rule.target)),
                CellValue::Bare(value) => {
                    write_field(part, &column.rule.target, |part| write_bare(part, &value));
                }
                CellValue::Text(value) => {
                    write_field(part, &column.rule.target, |part| write_text(part, &value));
                }
                CellValue::Json(value) => {
                    write_field(part, &column.rule.target, |part| write_json(part, value));
                }
                CellValue::Time(time) => {
                    write_field(part, &column.rule.target, |part| {
                        write_text(part, &time_text(time, column.kind, self.zone.as_ref()));
                    });
                    let is_said_at = self.kind == RowKind::Consents && column.rule.target == "at";
                    if is_said_at && !time.has_offset && self.zone.is_none() {
                        write_field(part, UTC_ASSUMED, |part| write_bare(part, "true"));
                    }
                }
                CellValue::Nothing => {}
            }
        }
        for (place, (field, value)) in self.defaults.iter().enumerate() {
            // A yes without a time of its own must not undo a no.
            let is_left_open = self.kind == RowKind::Consents && *field == "at" && is_grant;
            if given & (1 << place) == 0 && !is_left_open {
                write_field(&mut row, field, |row| write_text(row, value));
            }
        }
        for (name, part, [open, close]) in
            [("set", set, *b"{}"), ("data", data, *b"{}"), ("unset", unset, *b"[]")]
        {
            if !part.is_empty() {
                write_field(&mut row, name, |row| {
                    row.push(open);
                    row.extend(part);
                    row.push(close);
                });
            }
        }
        row.push(b'}');
        Ok(row)
    }
}

impl PlannedColumn {
    fn new(place: usize, name: &str, rule: ValueColumn, subject: &TableSubject) -> Result<Self, String> {
        let in_data = rule.target.strip_prefix("data.").filter(|_| subject.kind == RowKind::Events);
        let free = subject.free_fields.find(in_data.unwrap_or(&rule.target));
        let own = own_field(subject.kind, &rule.target);
        // A tag may be called like a field.
        let (target, kind, part) = match (free, own) {
            (Some((tag, kind)), _) if subject.kind == RowKind::Tags => (tag, kind, Part::Set),
            (_, Some((field, kind))) => (field, kind, Part::Own),
            (Some((field, kind)), None) => (field, kind, Part::Data),
            (None, None) => return Err(unknown_column(name, &rule.target, subject)),
        };
        let kind = match rule.kind {
            CellType::OfTarget => kind,
            CellType::Text => FieldKind::Text,
            CellType::Int => FieldKind::Int,
            CellType::Number => FieldKind::Number,
            CellType::Bool => FieldKind::Bool,
        };
        let rule = ValueColumn { target: target.to_owned(), ..rule };
        let (decimal, dates) = (Decimal::default(), DateStyle::default());
        Ok(PlannedColumn {
            place,
            name: name.to_owned(),
            rule,
            kind,
            part,
            decimal,
            dates,
            is_order_open: false,
            constant: None,
        })
    }

    /// A constant, read once as the type of its field. It is written as in YAML, however the file writes numbers.
    fn constant(field: &str, word: &str, mapping: &Mapping, subject: &TableSubject) -> Result<Self, String> {
        let mut column = PlannedColumn::new(0, field, ValueColumn::of(field), subject)?;
        column.dates = mapping.dates.unwrap_or_default();
        let value = match column.read(word, &mapping.truths).map_err(|fault| fault.detail)? {
            CellValue::Text(text) => Value::from(text),
            CellValue::Bare(text) => {
                let mut json = Vec::new();
                write_bare(&mut json, &text);
                serde_json::from_slice(&json).map_err(|error| format!("{field}: {error}"))?
            }
            CellValue::Time(time) => time_text(time, column.kind, mapping.zone.as_ref()).into(),
            _ => return Err(format!("{field} has no value")),
        };
        Ok(PlannedColumn { constant: Some(value), ..column })
    }

    /// Whether its values are read from its cells, and not looked up or constant.
    fn is_parsed(&self) -> bool {
        self.rule.values.is_none() && self.constant.is_none()
    }

    /// Whether its cells help infer the number format.
    pub fn has_numbers(&self) -> bool {
        self.is_parsed() && matches!(self.kind, FieldKind::Int | FieldKind::Number)
    }

    /// Whether its cells help infer the date format.
    pub fn has_days(&self) -> bool {
        self.is_parsed() && matches!(self.kind, FieldKind::Time | FieldKind::Day)
    }

    pub fn time(&self, cell: &str) -> Option<WrittenTime> {
        if self.is_order_open { DateStyle::either(cell) } else { self.dates.parse(cell) }
    }

    /// Whether a cell is a number of its type that needs no conversion but for this decimal sign. Most are.
    pub(crate) fn is_canonical(&self, cell: &str, decimal: Decimal) -> bool {
        self.has_numbers() && is_canonical(cell, (self.kind == FieldKind::Number).then_some(decimal))
    }

    /// A cell as a number that is written so.
    pub fn number<'a>(&self, cell: &'a str, decimal: Decimal) -> Option<Cow<'a, str>> {
        if self.kind == FieldKind::Int { read_whole(cell, decimal) } else { read_number(cell, decimal) }
    }

    fn read<'a>(&'a self, cell: &'a str, truths: &TruthWords) -> Result<CellValue<'a>, CellFault> {
        if let Some(value) = &self.constant {
            return Ok(CellValue::Json(value));
        }
        let trimmed = cell.trim();
        let cell = if self.kind == FieldKind::Id { bare_id(cell) } else { unwrapped(cell) };
        if let Some(values) = &self.rule.values
            && let Some(value) = values.get(trimmed).or_else(|| values.get(cell))
        {
            return Ok(CellValue::Json(value));
        }
        if self.part == Part::Own && self.rule.target == "alias" && is_no_value(cell) {
            return Err(CellFault::new(
                "bad_alias",
                format!("column {} has no value; fill it in, or remove the row", self.name),
            ));
        }
        // A text that the mapping asks for is taken as it stands.
        let is_empty = match (self.kind, self.rule.kind) {
            (_, CellType::Text) => cell.is_empty(),
            (FieldKind::Text | FieldKind::Id | FieldKind::Consent, _) => is_nothing(cell),
            _ => is_no_value(cell),
        };
        if is_empty {
            return Ok(if self.rule.empty == Empty::Unset { CellValue::Unset } else { CellValue::Nothing });
        }
        if self.rule.values.is_some() {
            let detail = format!("column {}: `{}` is not in its values", self.name, shown(cell));
            return Err(CellFault::new("unmapped_value", detail));
        }
        let bare = |value: Option<Cow<'a, str>>| value.map(CellValue::Bare);
        let value = match self.kind {
            FieldKind::Text => Some(CellValue::Text(cell.into())),
            FieldKind::Id if was_taken_for_number(cell) => {
                return Err(CellFault::new("id_lost_digits", lost_digits(cell)));
            }
            FieldKind::Id => Some(CellValue::Text(cell.into())),
            FieldKind::Consent => Some(CellValue::Text(consent_state(cell, truths).into())),
            FieldKind::Int | FieldKind::Number => {
                let number = self.number(cell, self.decimal);
                bare(number.filter(|number| number.parse().is_ok_and(f64::is_finite)))
            }
            FieldKind::Bool => {
                bare(truths.read(cell).map(|truth| if truth { "true" } else { "false" }.into()))
            }
            FieldKind::Time | FieldKind::Day => self.time(cell).map(CellValue::Time),
        };
        value.ok_or_else(|| self.fault(cell))
    }

    fn fault(&self, cell: &str) -> CellFault {
        let hint = match (self.kind, self.decimal, self.dates.order) {
            (FieldKind::Time, ..) if self.is_order_open => {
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
            shown(cell),
            self.kind.description()
        );
        match (self.part, self.kind) {
            (Part::Own, FieldKind::Time | FieldKind::Day) => CellFault::new("bad_time", detail),
            (Part::Set, _) if self.rule.kind == CellType::OfTarget => {
                let tag = Some(self.rule.target.as_str().into());
                CellFault { tag, ..CellFault::new("bad_tag_value", detail) }
            }
            _ => CellFault::new("bad_value", detail),
        }
    }
}

/// A time as a value of the API.
fn time_text(time: WrittenTime, kind: FieldKind, zone: Option<&TimeZone>) -> String {
    match kind == FieldKind::Day && time.is_date() {
        true => time.as_utc.to_string().chars().take_while(|letter| *letter != 'T').collect(),
        false => time.in_zone(zone).to_string(),
    }
}

/// The column with the customer's id: the one that the mapping names, the one that is called so, or else the first.
fn customer_place(header: &[String], mapping: &Mapping, subject: &TableSubject) -> Result<usize, String> {
    let at = |name: &str| header.iter().position(|column| column == name);
    let listed = mapping.columns.iter().flat_map(|columns| columns.keys());
    if let Some(name) = listed.chain(&mapping.customer).find(|name| at(name).is_none()) {
        let columns = header.join(", ");
        return Err(format!(
            "the mapping names column {name}, which the file does not have; it has {}",
            shown(&columns)
        ));
    }
    if let Some(customer) = &mapping.customer {
        return Ok(at(customer).unwrap_or_default());
    }
    let field = subject.kind.customer_field();
    let called_so = |name: &String| [field, "customer"].contains(&name_key(name).as_str());
    if let Some(place) = header.iter().position(called_so) {
        return Ok(place);
    }
    let first = header.first().map_or("", String::as_str);
    let digits = first.bytes().filter(u8::is_ascii_digit).count();
    let is_known =
        |name: &String| own_field(subject.kind, name).is_some() || subject.free_fields.find(name).is_some();
    let is_row =
        digits >= 5 || first.contains('@') || (looks_like_value(first) && !header.iter().any(is_known));
    // The only column of a list was judged by the lines below it.
    if is_row && mapping.header.is_none() && !(subject.kind.may_be_list() && header.len() == 1) {
        let detail =
            "the file begins with a data row instead of a header; add a first line with the column names";
        return Err(format!(
            "{detail}, such as `{field}`, or say in a mapping `header: false` and `names: [..]`"
        ));
    }
    let is_of_customers = subject.kind == RowKind::Customers && mapping.columns.is_none();
    let usual = ID_COLUMNS.iter().find_map(|key| header.iter().position(|name| name_key(name) == *key));
    if let Some(place) = usual.filter(|_| is_of_customers) {
        return Ok(place);
    }
    let has_several = header.iter().filter(|name| !name.is_empty()).count() > 1;
    if has_several && (is_of_customers || subject.kind == RowKind::Addresses) {
        return Err(format!(
            "no column is called {field}; the file has {}. Rename one, or name the one to read (in a mapping: \
             `customer: NAME`)",
            shown(&header.join(", "))
        ));
    }
    if first.is_empty()
        || own_field(subject.kind, first).is_some()
        || subject.free_fields.find(first).is_some()
    {
        return Err(format!(
            "no column is called {field}; rename the one with the customer's id, or name it in a mapping"
        ));
    }
    Ok(0)
}

pub(super) fn own_field(kind: RowKind, name: &str) -> Option<(&'static str, FieldKind)> {
    kind.own_fields().iter().find(|(field, _)| name_key(field) == name_key(name)).copied()
}

fn unknown_column(column: &str, target: &str, subject: &TableSubject) -> String {
    let own = subject.kind.own_fields().iter().map(|(field, _)| *field);
    let near = nearest(target, own.chain(subject.free_fields.names()));
    let meant = near.map_or_else(|| ".".to_owned(), |near| format!("; did you mean {near}?"));
    let what = match subject.kind {
        RowKind::Tags => format!("the active playbook has no tag {target}"),
        RowKind::Events => format!("no event of the active playbook has a field {target}"),
        RowKind::Aliases => format!("an alias has the fields customer, alias and line, and no {target}"),
        RowKind::Contacts => format!("a contact has no field {target}"),
        RowKind::Consents => format!("a consent has no field {target}"),
        RowKind::Offers => format!("an offer has no field {target}"),
        RowKind::Codes | RowKind::Customers | RowKind::Addresses => {
            format!("there are several columns; keep only `{}`", subject.kind.customer_field())
        }
    };
    format!("column {column}: {what}{meant} A mapping can rename or skip it: `{column}: skip`")
}

fn write_text(json: &mut Vec<u8>, text: &str) {
    serde_json::to_writer(json, text).expect("memory takes all");
}

/// A truth, or a number without the zeros that JSON does not allow.
fn write_bare(json: &mut Vec<u8>, text: &str) {
    match (text.parse::<i64>(), text.parse::<f64>()) {
        (Ok(whole), _) => write_json(json, &whole.into()),
        (_, Ok(number)) => write_json(json, &number.into()),
        _ => json.extend(text.as_bytes()),
    }
}

fn write_json(json: &mut Vec<u8>, value: &Value) {
    serde_json::to_writer(json, value).expect("memory takes all");
}

/// Writes an item of a list or a map, behind a comma if it is not the first.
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
