//! Applies a mapping and an import's defaults to lines of JSON. What a line states itself is never replaced by a default or a constant.

use crate::TableError;
use crate::cell_values::was_converted_to_number;
use crate::column_plan::TableSchema;
use crate::column_plan::json_fields::FieldPlan;
use crate::column_plan::records::from_json;
use crate::consent_line::normalize;
use crate::fields::RowKind;
use crate::mapping::Mapping;
use crate::row::{ImportLine, ReadyRow, Reject, Row, lost_digits_message, validated_row};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::HashSet;

const BAD_JSON: &str = "bad_json";

/// Converts the lines of one file, in their order.
#[derive(Clone)]
pub struct JsonLines {
    kind: RowKind,
    mapping: Mapping,
    defaults: Vec<(&'static str, String)>,
    /// `None` if the mapping says nothing about fields.
    plan: Option<FieldPlan>,
    /// The first line of tags by position.
    header: Option<TagHeader>,
    is_at_start: bool,
}

#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct TagHeader {
    columns: Vec<String>,
    source: String,
}

impl JsonLines {
    pub fn new(mapping: &Mapping, schema: &TableSchema) -> Result<JsonLines, TableError> {
        let kind = schema.kind;
        let zone = mapping.zone.clone().or_else(|| schema.zone.clone());
        let zoned = Mapping { zone, ..mapping.clone() };
        let plan = mapping.reads_fields().then(|| FieldPlan::new(&zoned, schema)).transpose();
        let plan = plan.map_err(TableError::Format)?;

        // Unlike a row of a table, a consent states what it is about, and an event without a mapping is complete.
        let applies = |(field, _): &&(&str, String)| match kind {
            RowKind::Consents => matches!(*field, "source" | "at"),
            RowKind::Events => plan.is_some() || *field == "source" && mapping.source.is_some(),
            _ => true,
        };
        let defaults = schema.defaults.iter().filter(applies).cloned().collect();
        Ok(JsonLines { kind, mapping: zoned, defaults, plan, header: None, is_at_start: true })
    }

    /// Whether no line is changed or skipped.
    pub fn is_verbatim(&self) -> bool {
        self.plan.is_none() && self.defaults.is_empty() && self.mapping.filter.is_none()
    }

    pub(crate) fn drop_filter(&mut self) -> bool {
        self.mapping.filter.take().is_some()
    }

    /// `None` for a header. A line that is no JSON object stays as it is, for the node to reject.
    pub fn convert(&mut self, line: u64, text: &str) -> Option<Result<ImportLine, Reject>> {
        let text = original_row(text);
        let unchanged = || ImportLine { line, json: text.as_bytes().to_vec(), raw: None };
        if self.is_verbatim() {
            return Some(Ok(unchanged()));
        }

        Some(match self.read(line, &text)? {
            Ok(fields) => {
                Ok(ImportLine { line, json: fields.to_string().into_bytes(), raw: Some(text.into()) })
            }
            Err(reject) if reject.code == BAD_JSON => Ok(unchanged()),
            Err(reject) => Err(Reject { raw: text.into(), ..reject }),
        })
    }

    /// Like [`JsonLines::convert`], and checks the id.
    pub(crate) fn row(&mut self, line: u64, text: &str) -> Option<Row> {
        let text = original_row(text);
        let row = match self.kind {
            RowKind::Codes | RowKind::Customers | RowKind::Addresses => {
                Row::Rejected(Reject::new(line, "bad_value", "write one value per line, not JSON"))
            }
            RowKind::Events if self.is_verbatim() => read_event(line, &text),
            kind => match self.read(line, &text)? {
                Ok(fields) if kind == RowKind::Events => read_event(line, &fields.to_string()),
                Ok(fields) => validated_row(
                    line,
                    fields[kind.customer_field()].as_str(),
                    fields.to_string().into_bytes(),
                ),
                Err(reject) => Row::Rejected(reject),
            },
        };
        Some(with_original_text(&text, row))
    }

    fn read(&mut self, line: u64, text: &str) -> Option<Result<Value, Reject>> {
        if std::mem::take(&mut self.is_at_start) && self.kind == RowKind::Tags {
            let is_distinct = |header: &TagHeader| {
                HashSet::<&String>::from_iter(&header.columns).len() == header.columns.len()
            };
            self.header = serde_json::from_str(text).ok().filter(is_distinct);
            if self.header.is_some() {
                return None;
            }
        }
        Some(self.read_fields(line, text).map(Value::Object))
    }

    fn read_fields(&self, line: u64, text: &str) -> Result<Map<String, Value>, Reject> {
        let bad_json = |error: serde_json::Error| Reject::new(line, BAD_JSON, error.to_string());
        let mut fields = match &self.header {
            Some(header) if text.trim_start().starts_with('[') => {
                header.name_values(line, serde_json::from_str(text).map_err(bad_json)?)?
            }
            _ => serde_json::from_str(text).map_err(bad_json)?,
        };

        if let Some(filter) = &self.mapping.filter
            && let Some(reject) =
                Reject::from_filter(line, filter.passes_record(&from_json(fields.clone().into())))
        {
            return Err(reject);
        }
        if let Some(plan) = &self.plan {
            fields = plan.apply(line, &fields)?;
        }
        if self.kind == RowKind::Consents {
            normalize(&mut fields, &self.mapping);
        }

        // A grant gets no default time, or it could override an opt-out.
        let is_grant = fields.get("state").is_some_and(|state| state == "granted");
        for (field, value) in self.defaults.iter().filter(|(field, _)| *field != "at" || !is_grant) {
            if fields.get(*field).is_none_or(Value::is_null) {
                fields.insert((*field).to_owned(), value.as_str().into());
            }
        }

        // Some programs write numeric ids without quotes.
        if let Some(id) = fields.get_mut(self.kind.customer_field()).filter(|id| id.is_u64()) {
            *id = id.to_string().into();
        }
        Ok(fields)
    }
}

impl TagHeader {
    /// Converts a list of the customer, `as_of` and a value for each column.
    fn name_values(&self, line: u64, values: Vec<Value>) -> Result<Map<String, Value>, Reject> {
        if values.len() != self.columns.len() + 2 {
            let detail = format!(
                "{} values, but the header has {} columns",
                values.len().saturating_sub(2),
                self.columns.len()
            );
            return Err(Reject::new(line, "wrong_column_count", detail));
        }

        let mut values = values.into_iter();
        let mut fields: Map<_, _> =
            ["customer", "as_of"].map(str::to_owned).into_iter().zip(&mut values).collect();
        let set = self
            .columns
            .iter()
            .cloned()
            .zip(values)
            .filter(|(_, value)| !value.as_array().is_some_and(Vec::is_empty));
        fields.insert("set".to_owned(), set.collect());
        fields.insert("source".to_owned(), self.source.as_str().into());
        Ok(fields)
    }
}

/// Parses a line with one structured CloudEvent.
fn read_event(line: u64, text: &str) -> Row {
    #[derive(Deserialize)]
    struct EventHeader {
        subject: Option<String>,
        id: Option<String>,
    }
    match serde_json::from_str::<EventHeader>(text) {
        Ok(event) if event.id.as_deref().is_some_and(was_converted_to_number) => {
            let detail = lost_digits_message(event.id.as_deref().unwrap_or_default());
            Row::Rejected(Reject::new(line, "id_lost_digits", detail))
        }
        Ok(event) => validated_row(line, event.subject.as_deref(), text.as_bytes().to_vec()),
        Err(error) => Row::Rejected(Reject::new(line, BAD_JSON, error.to_string())),
    }
}

/// Unwraps the original row from a line of a rejects file.
fn original_row(text: &str) -> Cow<'_, str> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct RejectedLine<'a> {
        #[serde(rename = "line")]
        _line: u64,
        #[serde(rename = "customer")]
        _customer: Option<String>,
        #[serde(rename = "code")]
        _code: String,
        #[serde(rename = "detail")]
        _detail: String,
        #[serde(borrow)]
        row: &'a RawValue,
    }
    if !text.trim_start().starts_with("{\"line\":") {
        return Cow::Borrowed(text);
    }
    match serde_json::from_str::<RejectedLine<'_>>(text) {
        // A row that was not valid JSON is stored as a string.
        Ok(rejected) => match serde_json::from_str::<String>(rejected.row.get()) {
            Ok(raw) => Cow::Owned(raw),
            Err(_) => Cow::Borrowed(rejected.row.get()),
        },
        Err(_) => Cow::Borrowed(text),
    }
}

/// Attaches the original text to the row, unless the payload is identical to it.
fn with_original_text(text: &str, row: Row) -> Row {
    match row {
        Row::Rejected(reject) => Row::Rejected(Reject { raw: text.to_owned(), ..reject }),
        Row::Ready(row) if row.json != text.as_bytes() => {
            Row::Ready(ReadyRow { raw: Some(text.to_owned()), ..row })
        }
        unchanged => unchanged,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::FieldKind;
    use serde_json::json;

    /// Each line as it is imported, or the code of its rejection.
    fn read(schema: &TableSchema, mapping: &str, lines: &[&str]) -> Value {
        let mapping = if mapping.is_empty() { Mapping::default() } else { Mapping::parse(mapping).unwrap() };
        let mut json = JsonLines::new(&mapping, schema).unwrap();
        let rows = lines.iter().filter_map(|text| json.row(1, text));
        rows.map(|row| match row {
            Row::Ready(row) => serde_json::from_slice::<Value>(&row.json).unwrap(),
            Row::Rejected(reject) => reject.code.into(),
        })
        .collect()
    }

    fn tags() -> TableSchema {
        let kinds = [("age", FieldKind::Int), ("bill", FieldKind::Number), ("seen", FieldKind::Time)];
        let declared_fields = kinds.map(|(name, kind)| (name.to_owned(), kind)).into_iter().collect();
        TableSchema { declared_fields, ..TableSchema::plain(RowKind::Tags) }
    }

    #[test]
    fn defaults_fill_only_missing_fields() {
        let schema =
            TableSchema { defaults: vec![("source", "import".into()), ("as_of", "then".into())], ..tags() };
        for (text, expected) in [
            (
                r#"{"customer":"c","as_of":null}"#,
                json!({"customer": "c", "source": "import", "as_of": "then"}),
            ),
            (
                r#"{"customer":491,"as_of":"x","source":"s"}"#,
                json!({"customer": "491", "source": "s", "as_of": "x"}),
            ),
            (r#"{"set":{}}"#, json!("bad_customer")),
            (r#"{"customer":""}"#, json!("bad_customer")),
            (r#"{"customer":4.9e11}"#, json!("bad_customer")),
            (r#"{"customer":"4.91703E+11"}"#, json!("id_lost_digits")),
            ("[]", json!("bad_json")),
            ("{", json!("bad_json")),
        ] {
            assert_eq!(read(&schema, "", &[text])[0], expected, "{text}");
        }
    }

    #[test]
    fn a_mapping_reads_fields_as_it_reads_columns() {
        for (mapping, line, set) in [
            ("columns: {age: skip}", r#"{"customer":"c","set":{"age":1,"bill":2}}"#, json!({"bill": 2})),
            ("columns: {Alter: {tag: age}}", r#"{"customer":"c","cells":{"alter":"7"}}"#, json!({"age": 7})),
            (
                "columns: {Alter: {tag: age}}",
                r#"{"customer":"c","set":{"Alter":null}}"#,
                json!({"age": null}),
            ),
            (
                "{customer: nr, columns: {n: {tag: age, values: {few: 2}}}}",
                r#"{"nr":"c","n":"few"}"#,
                json!({"age": 2}),
            ),
            (
                "columns: {age: {tag: age, values: {few: 2}}}",
                r#"{"customer":"c","set":{"age":2}}"#,
                json!({"age": 2}),
            ),
            (
                "decimal: ','",
                r#"{"customer":"c","set":{"bill":"1,5","age":3}}"#,
                json!({"bill": 1.5, "age": 3}),
            ),
            (
                "{decimal: ',', columns: {b: {tag: bill}}}",
                r#"{"customer":"c","b":1.234}"#,
                json!({"bill": 1.234}),
            ),
            (
                "constants: {age: 1, bill: 2}",
                r#"{"customer":"c","set":{"age":9}}"#,
                json!({"age": 9, "bill": 2}),
            ),
            (
                "{dates: MM/DD/YYYY, zone: Asia/Tokyo}",
                r#"{"customer":"c","set":{"seen":"03/04/2026 09:00"}}"#,
                json!({"seen": "2026-03-04T00:00:00Z"}),
            ),
        ] {
            assert_eq!(read(&tags(), mapping, &[line])[0], json!({"customer": "c", "set": set}), "{mapping}");
        }

        let unset = read(
            &tags(),
            "columns: {age: skip, b: {tag: bill}}",
            &[r#"{"customer":"c","unset":["age","b"]}"#],
        );
        assert_eq!(unset[0]["unset"], json!(["bill"]));
    }

    #[test]
    fn tags_by_position_are_mapped_too() {
        let lines =
            [r#"{"columns":["age","bill","seen"],"source":"s"}"#, r#"["c",null,1,2,[]]"#, r#"["c",null]"#];
        let row = json!({"customer": "c", "as_of": null, "source": "s", "set": {"bill": 2}});
        assert_eq!(read(&tags(), "columns: {age: skip}", &lines), json!([row, "wrong_column_count"]));
    }

    #[test]
    fn a_consent_gets_no_default_state_and_a_grant_no_default_time() {
        let defaults = TableSchema::opt_out("crm".into(), Some("now".into()));
        let schema = TableSchema { defaults, ..TableSchema::plain(RowKind::Consents) };
        let mapping =
            "columns: {dnc: {field: state, values: {true: withdrawn, false: granted}}, day: {field: at}}";
        for (line, expected) in [
            (r#"{"customer":"c","dnc":false}"#, json!(["granted", null])),
            (r#"{"customer":"c","dnc":true,"day":"never"}"#, json!(["withdrawn", "now"])),
            (
                r#"{"customer":"c","dnc":true,"day":"31.01.2026"}"#,
                json!(["withdrawn", "2026-01-31T00:00:00Z"]),
            ),
            (r#"{"customer":"c"}"#, json!([null, "now"])),
        ] {
            let rows = read(&schema, mapping, &[line]);
            assert_eq!(json!([rows[0]["state"], rows[0]["at"]]), expected, "{line}");
        }
    }

    #[test]
    fn rejects_file_yields_the_original_row() {
        let check = |text: &str, expected: &str| assert_eq!(original_row(text), expected);
        check(r#"{"line":3,"customer":null,"code":"x","detail":"y","row":{"a":1}}"#, r#"{"a":1}"#);
        check(r#"{"line":3,"customer":"c","code":"x","detail":"y","row":"{\"half"}"#, r#"{"half"#);
        check(r#"{"line":3,"row":1}"#, r#"{"line":3,"row":1}"#);
        check(r#"{"customer":"c"}"#, r#"{"customer":"c"}"#);
    }
}
