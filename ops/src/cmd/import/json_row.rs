//! Converts NDJSON lines to import rows, adding defaults for missing fields.

use node_tables::cell_values::was_converted_to_number;
use node_tables::row::{ReadyRow, Reject, Row, lost_digits_message, validated_row};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::borrow::Cow;

/// Parses a line, given its number and text.
pub type ReadLine = Box<dyn Fn(u64, &str) -> Row + Send + Sync>;

/// Parses a line such as `{"customer", "source", "as_of", "set", "unset"}`. Missing fields come from `defaults`.
pub fn read_with_defaults(line: u64, text: &str, defaults: &[(&'static str, String)]) -> Row {
    read_adjusted(line, text, defaults, &|_| {})
}

/// Like [`read_with_defaults`], but applies `adjust` before the defaults are added.
pub fn read_adjusted(
    line: u64,
    text: &str,
    defaults: &[(&'static str, String)],
    adjust: &dyn Fn(&mut Map<String, Value>),
) -> Row {
    let mut fields: Map<String, Value> = match serde_json::from_str(text) {
        Ok(fields) => fields,
        Err(error) => return bad_json(line, text, &error),
    };
    adjust(&mut fields);
    // A grant gets no default time, or it could override an opt-out.
    let is_grant = fields.get("state").is_some_and(|state| state == "granted");
    for (field, value) in defaults.iter().filter(|(field, _)| *field != "at" || !is_grant) {
        fields.entry(*field).or_insert_with(|| value.as_str().into());
    }
    // Some programs write numeric ids without quotes.
    let numeric_id = fields.get("customer").and_then(Value::as_u64);
    if let Some(numeric_id) = numeric_id {
        fields.insert("customer".to_owned(), numeric_id.to_string().into());
    }
    let customer = fields.get("customer").and_then(Value::as_str).map(str::to_owned);
    with_original_text(
        text,
        validated_row(line, customer.as_deref(), Value::Object(fields).to_string().into_bytes()),
    )
}

/// Parses a line with one structured CloudEvent, which is sent unchanged.
pub fn read_event(line: u64, text: &str) -> Row {
    #[derive(Deserialize)]
    struct EventHeader {
        subject: Option<String>,
        id: Option<String>,
    }
    match serde_json::from_str::<EventHeader>(text) {
        Ok(event) if event.id.as_deref().is_some_and(was_converted_to_number) => {
            let detail = lost_digits_message(event.id.as_deref().unwrap_or_default());
            with_original_text(text, Row::Rejected(Reject::new(line, "id_lost_digits", detail)))
        }
        Ok(event) => {
            with_original_text(text, validated_row(line, event.subject.as_deref(), text.as_bytes().to_vec()))
        }
        Err(error) => bad_json(line, text, &error),
    }
}

/// Unwraps the original row from a line of a rejects file.
pub fn original_row(text: &str) -> Cow<'_, str> {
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

fn bad_json(line: u64, text: &str, error: &serde_json::Error) -> Row {
    with_original_text(text, Row::Rejected(Reject::new(line, "bad_json", error.to_string())))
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

    #[test]
    fn defaults_fill_only_missing_fields() {
        let defaults = [("source", "import".to_owned()), ("as_of", "1970-01-01T00:00:00Z".to_owned())];
        let check = |text: &str, expected: &str| match read_with_defaults(3, text, &defaults) {
            Row::Ready(entry) => assert_eq!(String::from_utf8_lossy(&entry.json), expected),
            Row::Rejected(reject) => {
                assert_eq!((reject.code.as_str(), reject.raw.as_str()), (expected, text));
            }
        };
        check(
            r#"{"customer":"c","set":{"age":4}}"#,
            r#"{"as_of":"1970-01-01T00:00:00Z","customer":"c","set":{"age":4},"source":"import"}"#,
        );
        check(
            r#"{"as_of":"x","customer":"c","source":"crm"}"#,
            r#"{"as_of":"x","customer":"c","source":"crm"}"#,
        );
        check(
            r#"{"customer":491,"as_of":"x","source":"s"}"#,
            r#"{"as_of":"x","customer":"491","source":"s"}"#,
        );
        check(r#"{"set":{}}"#, "bad_customer");
        check(r#"{"customer":""}"#, "bad_customer");
        check(r#"{"customer":4.9e11}"#, "bad_customer");
        check(r#"{"customer":"4.91703E+11"}"#, "id_lost_digits");
        check("[]", "bad_json");
        check("{", "bad_json");
    }

    #[test]
    fn grant_gets_no_default_time() {
        let defaults = [("at", "now".to_owned())];
        let check = |state: &str, expected: bool| {
            let text = format!(r#"{{"customer":"c","state":"{state}"}}"#);
            let Row::Ready(row) = read_with_defaults(1, &text, &defaults) else { panic!("{text}") };
            assert_eq!(String::from_utf8_lossy(&row.json).contains("now"), expected, "{state}");
        };
        check("granted", false);
        check("withdrawn", true);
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
