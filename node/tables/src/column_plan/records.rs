//! Reads nested records, such as those of a topic, as rows: a column's name is the path of a field, and other fields are ignored.

use super::order_lines::check_version;
use super::{CellError, ColumnPlan, PlannedColumn, TableSchema};
use crate::cells::Cells;
use crate::fields::RowKind;
use crate::mapping::{CellType, Column, Mapping, ValueColumn};
use crate::row::{Reject, Row};
use playbook::sources::{KEY_PATH, RecordData, RecordMapping, RecordType};
use playbook::{Name, Timestamp, Value};

/// The path of the time at which a record was written.
pub(crate) const TIMESTAMP_PATH: &str = "$timestamp";
/// What Debezium sends for a large value that has not changed.
const UNCHANGED_VALUE: &str = "__debezium_unavailable_value";

/// A decoded record.
pub struct Record {
    /// The key as a text, or as a record if it was Avro.
    pub key: Value,
    pub value: Value,
    pub timestamp: Option<Timestamp>,
}

/// A record as a line of an import.
#[derive(Debug)]
pub struct MappedRecord {
    pub json: Vec<u8>,
    /// An event's data, if the mapping takes it as it is.
    pub data: Option<Value>,
}

/// The mapping from a record's fields to a row.
#[derive(Debug)]
pub struct RecordPlan {
    plan: ColumnPlan,
    /// The path of each column, or `None` if it is skipped. The first has the customer's id.
    paths: Vec<Option<String>>,
    /// Set for the short form, which converts neither ids nor data.
    data: Option<RecordData>,
}

impl RecordPlan {
    /// Binds the fields that a mapping lists under `columns`.
    pub fn new(mapping: &Mapping, schema: &TableSchema) -> Result<RecordPlan, String> {
        if schema.kind == RowKind::Purchases {
            check_version(|field| mapping.has_target(field))?;
        }

        let customer = mapping.customer.clone().unwrap_or_else(|| KEY_PATH.to_owned());
        let mut header = vec![customer.clone()];
        header.extend(mapping.listed_columns().filter(|name| **name != customer).cloned());
        let zone = mapping.zone.clone().or_else(|| schema.zone.clone());
        let plan =
            ColumnPlan::new(&header, &Mapping { customer: Some(customer), zone, ..mapping.clone() }, schema)?;

        let mut paths = Vec::new();
        for (index, name) in header.into_iter().enumerate() {
            let is_skipped = mapping.rule(&name) == Some(&Column::Skip)
                && !plan
                    .columns
                    .iter()
                    .any(|column| [column.clock_index, column.factor_index].contains(&Some(index)));
            paths.push((index == 0 || !is_skipped).then_some(name));
        }
        let mut records = RecordPlan { plan, paths, data: None };

        // A record that is read again must not replace newer values.
        if schema.kind == RowKind::Tags
            && !records.plan.columns.iter().any(|column| column.rule.target == "as_of")
        {
            records.add_column(TIMESTAMP_PATH, ValueColumn::new("as_of"), schema)?;
        }
        for column in &mut records.plan.columns {
            column.dates = mapping.dates.unwrap_or_default();
            column.is_date_order_unknown = mapping.dates.is_none();
        }
        Ok(records)
    }

    /// Binds `type`, `id` and `time` as columns. Of `formats`, only `zone` and `dates` apply.
    pub fn from_short_form(keys: &RecordMapping, formats: &Mapping) -> Result<RecordPlan, String> {
        let mut schema = TableSchema::plain(RowKind::Events);
        schema.defaults.push(("specversion", "1.0".to_owned()));
        schema.defaults.extend(keys.source.as_ref().map(|source| ("source", source.to_string())));
        if let RecordType::Fixed(kind) = &keys.kind {
            schema.defaults.push(("type", kind.to_string()));
        }
        let mapping = Mapping { zone: formats.zone.clone(), ..Mapping::default() };
        let plan = ColumnPlan::new(&["subject".to_owned()], &mapping, &schema)?;
        let customer = keys.customer.as_deref().unwrap_or(KEY_PATH).to_owned();
        let mut records = RecordPlan { plan, paths: vec![Some(customer)], data: Some(keys.data.clone()) };

        let verbatim = |field: &str| ValueColumn { kind: CellType::Verbatim, ..ValueColumn::new(field) };
        if let RecordType::Field { path, type_names } = &keys.kind {
            let values =
                type_names.iter().map(|(value, kind)| (value.to_string(), serde_json::Value::from(&**kind)));
            records.add_column(
                path,
                ValueColumn { values: Some(values.collect()), ..verbatim("type") },
                &schema,
            )?;
        }
        for (field, path) in [("id", &keys.id), ("time", &keys.time)] {
            if let Some(path) = path {
                records.add_column(path, verbatim(field), &schema)?;
            }
        }
        for column in &mut records.plan.columns {
            column.dates = formats.dates.unwrap_or_default();
        }
        Ok(records)
    }

    /// Converts a record. Returns `None` for a change that deletes a row, and for a consent that states nothing.
    pub fn read(&self, record: Record) -> Result<Option<MappedRecord>, Box<Reject>> {
        if self.data.is_none() && self.is_deletion(&record.value) {
            return Ok(None);
        }

        let reject = |error: CellError| Box::new(Reject::new(0, error.code, error.detail));
        let cells = self.cells(&record).map_err(reject)?;
        if self.plan.states_nothing(&cells) {
            return Ok(None);
        }
        let Some(data) = &self.data else {
            return match self.plan.row(0, &cells, String::new()) {
                Row::Ready(row) => Ok(Some(MappedRecord { json: row.json, data: None })),
                Row::Rejected(reject) => Err(Box::new(reject)),
            };
        };

        let json = self.plan.write_row(cells.get(0), &cells).map_err(reject)?;
        let data = match data {
            RecordData::Whole => record.value,
            RecordData::Field(path) => record.value.at(path).cloned().unwrap_or(Value::Null),
            RecordData::Fields(fields) => {
                let field =
                    |(name, path): (&Name, &Name)| Some((name.to_string(), record.value.at(path)?.clone()));
                Value::Map(fields.iter().filter_map(field).collect())
            }
        };
        Ok(Some(MappedRecord { json, data: Some(data) }))
    }

    /// Whether the mapping reads the record's key.
    pub fn reads_key(&self) -> bool {
        self.paths.iter().flatten().any(|path| path.starts_with(KEY_PATH))
    }

    /// The paths of the fields with `local: true`.
    pub fn local_paths(&self) -> Vec<&str> {
        let local = self.plan.columns.iter().filter(|column| column.rule.is_local == Some(true));
        local.filter_map(|column| self.paths[column.index].as_deref()).collect()
    }

    fn add_column(&mut self, path: &str, rule: ValueColumn, schema: &TableSchema) -> Result<(), String> {
        self.plan.columns.push(PlannedColumn::new(self.paths.len(), path, rule, schema)?);
        self.paths.push(Some(path.to_owned()));
        Ok(())
    }

    /// Whether a change event lacks the `after` that the mapping reads, or is a flattened row that is marked as deleted.
    fn is_deletion(&self, record: &Value) -> bool {
        for (envelope, prefix) in [(Some(record), "after."), (record.at("payload"), "payload.after.")] {
            let Some(envelope) = envelope else { continue };
            if envelope.at("__deleted").and_then(Value::as_text) == Some("true") {
                return true;
            }
            let lacks_row = envelope.at("op").is_some() && envelope.at("after").is_none_or(Value::is_blank);
            if lacks_row && self.paths.iter().flatten().any(|path| path.starts_with(prefix)) {
                return true;
            }
        }
        false
    }

    fn cells(&self, record: &Record) -> Result<Cells, CellError> {
        let is_short_form = self.data.is_some();
        let code = if is_short_form { "bad_event" } else { "bad_value" };
        let mut cells = Cells::default();
        for (index, path) in self.paths.iter().enumerate() {
            let Some(path) = path else {
                cells.push_absent();
                continue;
            };
            let metadata;
            let value = if path.starts_with('$') {
                metadata = self.metadata(path, record);
                metadata.as_ref()
            } else {
                record.value.at(path)
            };
            let is_time =
                || self.plan.columns.iter().any(|column| column.index == index && column.has_dates());

            match value {
                None | Some(Value::Null) if index == 0 => {
                    let name = if path == KEY_PATH { "the record's key" } else { path.as_str() };
                    return Err(CellError::new(code, format!("{name} is missing; it is the customer's id")));
                }
                None => cells.push_absent(),
                Some(Value::Null) if is_short_form => cells.push_absent(),
                Some(Value::Null) => cells.push(""),
                Some(Value::Text(text)) if text == UNCHANGED_VALUE => cells.push_absent(),
                Some(Value::Text(text)) => cells.push(text),
                Some(Value::Int(number)) => cells.push(&number.to_string()),
                // A fraction as an id may have lost digits.
                Some(Value::Number(number)) if index > 0 && (!is_short_form || is_time()) => {
                    cells.push(&number.to_string());
                }
                Some(Value::Bool(flag)) if index > 0 && (!is_short_form || is_time()) => {
                    cells.push(&flag.to_string());
                }
                Some(decimal) if decimal.at("scale").is_some() && decimal.at("value").is_some() => {
                    let detail = format!(
                        "{path} is a decimal in binary; set the connector's decimal.handling.mode to string"
                    );
                    return Err(CellError::new(code, detail));
                }
                Some(other) => {
                    let detail = format!("{path} is {}, not a text or a whole number", other.kind());
                    return Err(CellError::new(code, detail));
                }
            }
        }
        Ok(cells)
    }

    /// The value at a path that starts with `$`.
    fn metadata(&self, path: &str, record: &Record) -> Option<Value> {
        if path == TIMESTAMP_PATH {
            return record.timestamp.map(|at| Value::Text(at.to_string()));
        }
        if path == KEY_PATH && self.data.is_some() {
            return Some(record.key.clone());
        }
        let Some(rest) = path.strip_prefix(KEY_PATH) else { return record.value.at(path).cloned() };

        let key = parse_key(&record.key);
        match (rest.strip_prefix('.'), &key) {
            (Some(field), _) => key.at(field).cloned(),
            (None, Value::Map(fields)) if fields.len() == 1 => fields.values().next().cloned(),
            (None, _) => Some(key),
        }
    }
}

/// The fields of a key that is a JSON object, without Kafka Connect's schema. Any other key stays as it is.
fn parse_key(key: &Value) -> Value {
    let object = key.as_text().filter(|text| text.starts_with('{'));
    let Some(mut json) = object.and_then(|text| serde_json::from_str::<serde_json::Value>(text).ok()) else {
        return key.clone();
    };
    if json.get("schema").is_some() && json.get("payload").is_some() {
        json = json["payload"].take();
    }
    from_json(json)
}

/// Converts JSON. A number that is too large for an integer becomes a float.
pub fn from_json(json: serde_json::Value) -> Value {
    match json {
        serde_json::Value::Null => Value::Null,
        serde_json::Value::Bool(flag) => Value::Bool(flag),
        serde_json::Value::Number(number) => {
            number.as_i64().map(Value::Int).or_else(|| number.as_f64().map(Value::Number)).unwrap_or_default()
        }
        serde_json::Value::String(text) => Value::Text(text),
        serde_json::Value::Array(items) => Value::List(items.into_iter().map(from_json).collect()),
        serde_json::Value::Object(fields) => {
            Value::Map(fields.into_iter().map(|(name, value)| (name, from_json(value))).collect())
        }
    }
}

#[cfg(test)]
mod tests;
