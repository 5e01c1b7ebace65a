//! A line of JSON as a row: sent as it stands, with what it leaves out.

use node_tables::cell_values::was_converted_to_number;
use node_tables::row::{ReadyRow, Reject, Row, lost_digits_message, validated_row};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::borrow::Cow;

/// Reads a line: its number and its text.
pub type ReadLine = Box<dyn Fn(u64, &str) -> Row + Send + Sync>;

/// A line of `{"customer", "source", "as_of", "set", "unset"}`, or of another kind; what it leaves out comes from `defaults`.
pub fn read_with_defaults(line: u64, text: &str, defaults: &[(&'static str, String)]) -> Row {
    read_adjusted(line, text, defaults, &|_| {})
}

/// The same, with a change of its fields before the defaults are added.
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
    // A yes without a time of its own must not undo a no.
    let is_grant = fields.get("state").is_some_and(|state| state == "granted");
    for (field, value) in defaults.iter().filter(|(field, _)| *field != "at" || !is_grant) {
        fields.entry(*field).or_insert_with(|| value.as_str().into());
    }
    // Programs that take an id for a number write its digits without quotes.
    let digits = fields.get("customer").and_then(Value::as_u64);
    if let Some(digits) = digits {
        fields.insert("customer".to_owned(), digits.to_string().into());
    }
    let customer = fields.get("customer").and_then(Value::as_str).map(str::to_owned);
    written_as(text, validated_row(line, customer.as_deref(), Value::Object(fields).to_string().into_bytes()))
}

/// A line that holds one structured CloudEvent; it is sent as it stands.
pub fn read_event(line: u64, text: &str) -> Row {
    #[derive(Deserialize)]
    struct Addressed {
        subject: Option<String>,
        id: Option<String>,
    }
    match serde_json::from_str::<Addressed>(text) {
        Ok(event) if event.id.as_deref().is_some_and(was_converted_to_number) => {
            let detail = lost_digits_message(event.id.as_deref().unwrap_or_default());
            written_as(text, Row::Rejected(Reject::new(line, "id_lost_digits", detail)))
        }
        Ok(event) => {
            written_as(text, validated_row(line, event.subject.as_deref(), text.as_bytes().to_vec()))
        }
        Err(error) => bad_json(line, text, &error),
    }
}

/// Unwraps the original row from a line of a rejects file.
pub fn original(text: &str) -> Cow<'_, str> {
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
        // What was no JSON stands there as a text.
        Ok(rejected) => match serde_json::from_str::<String>(rejected.row.get()) {
            Ok(written) => Cow::Owned(written),
            Err(_) => Cow::Borrowed(rejected.row.get()),
        },
        Err(_) => Cow::Borrowed(text),
    }
}

fn bad_json(line: u64, text: &str, error: &serde_json::Error) -> Row {
    written_as(text, Row::Rejected(Reject::new(line, "bad_json", error.to_string())))
}

/// The row with its text, unless it is sent as that.
fn written_as(text: &str, row: Row) -> Row {
    match row {
        Row::Rejected(reject) => Row::Rejected(Reject { raw: text.to_owned(), ..reject }),
        Row::Ready(row) if row.json != text.as_bytes() => {
            Row::Ready(ReadyRow { raw: Some(text.to_owned()), ..row })
        }
        sent => sent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_keeps_what_it_says_and_gets_what_it_leaves_out() {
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
    fn a_yes_without_a_time_gets_none() {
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
    fn a_rejected_row_is_read_as_it_was() {
        let check = |text: &str, expected: &str| assert_eq!(original(text), expected);
        check(r#"{"line":3,"customer":null,"code":"x","detail":"y","row":{"a":1}}"#, r#"{"a":1}"#);
        check(r#"{"line":3,"customer":"c","code":"x","detail":"y","row":"{\"half"}"#, r#"{"half"#);
        check(r#"{"line":3,"row":1}"#, r#"{"line":3,"row":1}"#);
        check(r#"{"customer":"c"}"#, r#"{"customer":"c"}"#);
    }
}
