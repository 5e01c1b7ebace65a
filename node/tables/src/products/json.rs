//! Converts products in JSON to a table, so that one reader interprets all cells.

use super::{FILE_BYTES_MAX, too_many_rows};
use crate::TableError;
use crate::cells::quoted;
use crate::input::{Text, opener};
use crate::text_format::open_decompressed;
use compiler::table::ROWS_MAX;
use playbook::base::typed_text::decode;
use serde_json::value::RawValue;
use serde_json::{Deserializer, Map, Value as Json};
use std::io::Read;
use std::sync::Arc;

/// Every row gets a cell for each field that any object has.
const FIELDS_MAX: usize = 500;

/// `None` if the file is not JSON. A nested field becomes a column such as `valid.to`.
pub(super) fn convert(file: &Text) -> Result<Option<Text>, TableError> {
    if !file.first_line()?.starts_with(['{', '[']) {
        return Ok(None);
    }

    let mut bytes = Vec::new();
    open_decompressed(&*file.open)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    let text = decode(&bytes).map_err(TableError::Format)?;
    let text = text.trim_start_matches('\u{feff}');
    let malformed = |error| TableError::Format(format!("expected a JSON object for each product: {error}"));
    let objects: Result<Vec<&RawValue>, _> = if text.trim_start().starts_with('[') {
        serde_json::from_str(text)
    } else {
        Deserializer::from_str(text).into_iter().collect()
    };
    let objects = objects.map_err(malformed)?;
    if objects.len() > ROWS_MAX {
        return Err(too_many_rows());
    }

    let mut columns = Vec::new();
    let mut rows = Vec::new();
    for object in objects {
        let mut cells = vec![String::new(); columns.len()];
        add_cells("", serde_json::from_str(object.get()).map_err(malformed)?, &mut columns, &mut cells)?;
        rows.push((cells.join(","), cells.len().max(1)));
    }

    let mut table = columns.join(",");
    for (row, width) in rows {
        table.extend(["\n", &row, &",".repeat(columns.len().saturating_sub(width))]);
    }
    Ok(Some(Text::plain(opener(Arc::<[u8]>::from(table.into_bytes())))))
}

/// Columns and cells are quoted.
fn add_cells(
    prefix: &str,
    fields: Map<String, Json>,
    columns: &mut Vec<String>,
    cells: &mut Vec<String>,
) -> Result<(), TableError> {
    for (name, value) in fields {
        let cell = match value {
            Json::Object(inner) => {
                add_cells(&format!("{prefix}{name}."), inner, columns, cells)?;
                continue;
            }
            Json::Null => String::new(),
            Json::String(text) => quoted(&text, ','),
            other => quoted(&other.to_string(), ','),
        };

        let column = quoted(&format!("{prefix}{name}"), ',');
        match columns.iter().position(|other| *other == column) {
            Some(index) => cells[index] = cell,
            None if columns.len() == FIELDS_MAX => {
                return Err(TableError::Format(format!(
                    "the products have more than {FIELDS_MAX} fields; export fewer"
                )));
            }
            None => {
                columns.push(column);
                cells.push(cell);
            }
        }
    }
    Ok(())
}
