//! Shops export a row for each size or colour, and write what these share only into the product's first row.

use super::sale::SaleColumns;
use crate::cell_values::clean_cell;
use crate::export::Export;
use crate::proposal::ProposedMapping;
use compiler::table::ID;
use serde_json::{Map, Value as Json};
use std::collections::HashMap;

/// The field that the variants of a product share, or that has the id of its first row.
pub(super) const PARENT: &str = "parent";

/// What the rows with a title pass on, by their `parent` and by their id.
#[derive(Default)]
pub(super) struct Parents(HashMap<String, Map<String, Json>>);

impl Parents {
    /// Gives a row without a title the texts, the categories and the status of its product.
    pub fn complete(&mut self, row: &mut Json, sale: &SaleColumns) {
        let [parent, id] = [&row["data"][PARENT], &row[ID]].map(|cell| cell.as_str().map(str::to_owned));
        let Some(fields) = row["data"].as_object_mut() else { return };

        if fields.get("title").is_none_or(Json::is_null) {
            for (field, value) in parent.and_then(|parent| self.0.get(&parent)).into_iter().flatten() {
                fields.entry(field).or_insert_with(|| value.clone());
            }
            return;
        }

        let mut shared = fields.clone();
        shared.retain(|field, _| {
            ["title", "family", "group", "owner"].contains(&field.as_str())
                || field.starts_with("content.")
                || sale.status_fields().any(|status| status == field)
        });
        self.0.entry(parent.or(id).unwrap_or_default()).or_insert(shared);
    }
}

/// Maps the first column by which every row without a title names exactly one row that has one.
pub(super) fn assign_parent(export: &Export, proposal: &mut ProposedMapping) {
    let Some((id, title)) = proposal.id.zip(proposal.column_of("title")) else { return };
    let is_variant = |title: &str| clean_cell(title).is_empty();
    if !export.cells().any(|cells| is_variant(cells.get(title))) {
        return;
    }

    proposal.assign_first(PARENT, |index, _| {
        let mut counts = HashMap::<String, usize>::new();
        export.cells().all(|cells| {
            let parent = clean_cell(cells.get(index));
            if is_variant(cells.get(title)) {
                return counts.get(parent) == Some(&1);
            }
            let key = if parent.is_empty() { clean_cell(cells.get(id)) } else { parent };
            let count = counts.entry(key.to_owned()).or_default();
            *count += 1;
            *count == 1
        })
    });
}
