//! `rapport import tags --stop-on-drift`: has the node compare a sample of the file with the stored values.

use super::opened_file::OpenedFile;
use crate::client::Client;
use crate::error::Failure;
use crate::output::{Show, print_status};
use node_api::import::TagLine;
use node_api::import_checks::{SAMPLE_ROWS_MAX, TagDriftAnswer};
use node_tables::row::{Reject, Row};
use node_tables::table::Table;
use serde_json::{Value as Json, json};

/// Keeps the sample of a wide table within a node's default limits for bytes and values.
const SAMPLE_BYTES_MAX: usize = 1 << 20;
const TAGS_LISTED_MAX: usize = 10;

/// Fails if a column has drifted, or if the comparison is impossible.
pub fn check(file: &mut OpenedFile, client: &Client) -> Result<(), Failure> {
    if !file.is_rereadable() {
        return Err(Failure::Usage(
            "--stop-on-drift reads its input twice; save it to a file first".to_owned(),
        ));
    }
    let columns = file.table().map(Table::tags).unwrap_or_default();
    let sample = file.sample_rows(SAMPLE_ROWS_MAX)?;
    let mut rows = Vec::new();
    let mut errors = Vec::new();
    let mut size_bytes = 0;
    for row in &sample {
        let json = match to_json(row, &columns) {
            Ok(json) => json,
            Err(error) => {
                errors.push(error);
                let Some(json) = invalid_cell(row) else { continue };
                json
            }
        };
        size_bytes += json.to_string().len();
        if size_bytes <= SAMPLE_BYTES_MAX {
            rows.push(json);
        }
    }
    let TagDriftAnswer { drifted, not_compared } =
        client.post::<TagDriftAnswer>("/v1/imports/tags/drift", &json!({ "rows": rows }))?.into_inner();
    let mut findings: Vec<String> =
        drifted.iter().map(|column| format!("{}: {}", column.tag.show(), column.detail)).collect();
    if errors.len() * 2 > sample.len() {
        findings.push(format!("most rows would be rejected: {}", errors[0].show()));
    }
    if !not_compared.is_empty() {
        let listed = not_compared[..not_compared.len().min(TAGS_LISTED_MAX)].join(", ").show();
        print_status(&format_args!(
            "columns not compared, because they are private or have too few stored values: {} ({listed})",
            not_compared.len()
        ));
    }
    if findings.is_empty() {
        print_status(&format_args!("no drift found in a sample of {} rows", rows.len()));
        return Ok(());
    }
    Err(Failure::Failed(format!(
        "{} has drifted, and nothing of it was written:\n  {}\nCorrect the file, or omit --stop-on-drift if the change is real",
        file.path().display(),
        findings.join("\n  ")
    )))
}

/// The row with a table's empty cells under `unset`, or the reason for its rejection.
fn to_json(row: &Row, columns: &[String]) -> Result<Json, String> {
    let bytes = match row {
        Row::Ready(row) => &row.json,
        Row::Rejected(reject) => return Err(reject.detail.clone()),
    };
    let line: TagLine = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    let mut json: Json = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    if !columns.is_empty() {
        json["unset"] = columns.iter().filter(|tag| !line.set.contains_key(*tag)).cloned().collect();
    }
    Ok(json)
}

/// A row that makes the node count an unreadable cell against its column. No tag accepts a list.
fn invalid_cell(row: &Row) -> Option<Json> {
    let Row::Rejected(reject @ Reject { customer: Some(customer), .. }) = row else { return None };
    let tag = reject.tag()?;
    Some(json!({"customer": customer, "source": "import", "set": {tag: []}}))
}
