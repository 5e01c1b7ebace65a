//! The first rows of a file as they would be stored; nothing is sent.

use super::opened_file::OpenedFile;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, Show, print, print_json, print_status};
use node_tables::row::{Reject, Row};
use serde_json::{Value, json};

/// Enough rows to spot a misread column.
const SHOWN_MAX: usize = 10;

pub fn preview_rows(file: &mut OpenedFile, format: OutputFormat) -> Result<(), Failure> {
    let (rows, bar) = file.rows()?;
    let rows: Result<Vec<Row>, _> = rows.take(SHOWN_MAX).collect();
    bar.finish_and_clear();
    let rows: Vec<Value> =
        rows.map_err(|error| file_failure("read", file.path(), &error))?.iter().map(row_json).collect();
    match format {
        OutputFormat::Json => print_json(&json!({ "found": file.to_string(), "rows": rows })),
        OutputFormat::Text => rows.iter().for_each(|row| print(&format_row(row))),
    }
    print_status(&"nothing was sent: omit --dry-run to import the file");
    Ok(())
}

fn row_json(row: &Row) -> Value {
    match row {
        Row::Ready(row) => {
            json!({ "line": row.line, "row": serde_json::from_slice::<Value>(&row.json).unwrap_or_default() })
        }
        Row::Rejected(Reject { line, code, detail, .. }) => {
            json!({ "line": line, "code": code, "detail": detail })
        }
    }
}

/// `line 2: customer=c1 age=31`
fn format_row(preview: &Value) -> String {
    let number = &preview["line"];
    let Some(row) = preview["row"].as_object() else {
        return format!("line {number}: rejected: {} ({})", preview["detail"].show(), preview["code"].show());
    };
    let mut fields = Vec::new();
    for (name, value) in row {
        match value {
            Value::Object(inner) => {
                fields.extend(inner.iter().map(|(name, value)| format_field(name, value)));
            }
            value => fields.push(format_field(name, value)),
        }
    }
    // Move the customer to the front of the alphabetically ordered fields.
    fields.sort_by_key(|field| !(field.starts_with("customer=") || field.starts_with("subject=")));
    format!("line {number}: {}", fields.join(" "))
}

/// Quotes strings, to distinguish them from numbers.
fn format_field(name: &str, value: &Value) -> String {
    match value {
        Value::String(text) if name == "customer" || name == "subject" => format!("{name}={text}"),
        value => format!("{name}={value}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_shown_with_its_values() {
        let check = |preview: Value, expected: &str| assert_eq!(format_row(&preview), expected);
        check(
            json!({"line": 2, "row": {"as_of": "x", "customer": "c1", "set": {"age": 31.25, "city": "1204"}}}),
            "line 2: customer=c1 as_of=\"x\" age=31.25 city=\"1204\"",
        );
        check(json!({"line": 3, "code": "bad_value", "detail": "why"}), "line 3: rejected: why (bad_value)");
    }
}
