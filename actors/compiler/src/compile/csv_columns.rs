//! Checks the `columns` of a `file` channel.

use super::context::CompileContext;
use crate::source::Channel;
use playbook::Name;
use playbook::base::nearest::suggest;
use playbook::channels::CSV_ID_COLUMNS;

/// The fields of a webhook's message or order that have a single value.
const FIELDS: &str = "to line channel purpose offer script attempt at expires_at unsubscribe_url test order_id order journey ordered_at";

/// All columns of the file; empty if it is in JSON lines.
pub fn compile(raw: &Channel, label: &str, cx: &mut CompileContext<'_>) -> Vec<Name> {
    let Some(first) = raw.columns.first() else { return Vec::new() };
    if raw.kind.value != "file" {
        cx.error(first.at, format!("{label} has columns, which belong to kind file"), "remove them");
    }
    let mut columns = CSV_ID_COLUMNS.map(Name::from).to_vec();
    for column in raw.columns.iter().filter(|column| !CSV_ID_COLUMNS.contains(&column.value.as_str())) {
        let name = column.value.as_str();
        let is_nested =
            matches!(name.split_once('.'), Some(("content" | "data", field)) if !field.is_empty());
        if !is_nested && !FIELDS.split(' ').any(|field| field == name) {
            let otherwise = format!("use content.FIELD, data.FIELD or {}", FIELDS.replace(' ', ", "));
            cx.error(
                column.at,
                format!("{label} has an unknown column {name}"),
                suggest(name, FIELDS.split(' '), &otherwise),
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
