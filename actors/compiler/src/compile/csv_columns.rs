//! Checks the `columns` of a `file` channel.

use super::context::CompileContext;
use crate::source::Channel;
use playbook::Name;
use playbook::base::nearest::suggest;
use playbook::channels::{CSV_FIELDS, CSV_ID_COLUMNS, is_csv_column};

/// All columns of the file; empty if it is in JSON lines.
pub fn compile(raw: &Channel, label: &str, cx: &mut CompileContext<'_>) -> Vec<Name> {
    let Some(first) = raw.columns.first() else { return Vec::new() };
    if raw.kind.value != "file" {
        cx.error(first.at, format!("{label} has columns, which belong to kind file"), "remove them");
    }
    let mut columns = CSV_ID_COLUMNS.map(Name::from).to_vec();
    for column in raw.columns.iter().filter(|column| !CSV_ID_COLUMNS.contains(&column.value.as_str())) {
        let name = column.value.as_str();
        if !is_csv_column(name) {
            let otherwise = format!("use content.FIELD, data.FIELD or {}", CSV_FIELDS.replace(' ', ", "));
            cx.error(
                column.at,
                format!("{label} has an unknown column {name}"),
                suggest(name, CSV_FIELDS.split(' '), &otherwise),
            );
        } else if name == "to" && raw.to.is_none() && raw.to_alias.is_none() {
            cx.error(
                column.at,
                format!("{label} has the column to, but no address"),
                "add to: t.TAG or to: {alias: phone}",
            );
        } else if columns.iter().any(|earlier| **earlier == *name) {
            cx.error(column.at, format!("{label} has the column {name} twice"), "remove one of them");
        }
        columns.push(name.into());
    }
    columns
}
