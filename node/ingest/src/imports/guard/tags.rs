//! Compares a sample of a file of tags with the stored values of the same customers.

use super::columns::{Column, judge_columns};
use super::{Finding, Severity, compare_rows};
use crate::imports::apply::tag_lines::cell_value;
use engine::profile::tags::parse_tag_value;
use engine::turn::view::CustomerView;
use node_api::import::{TagHeader, TagLine};
use node_api::import_checks::ImportSample;
use node_tables::column_plan::records::from_json;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use playbook::base::customer_id::CustomerId;
use playbook::dictionary::tag_value;
use playbook::{Playbook, Value};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// A row's values by tag; null for an empty one.
pub(crate) type Cells = Vec<(String, Value)>;

pub(super) async fn judge(
    core: &Core,
    sample: &ImportSample,
    count: usize,
    mask: Option<&TagMask>,
) -> Result<Vec<Finding>, Problem> {
    let Some(active) = core.node.playbook() else { return Ok(Vec::new()) };
    let header = sample.rows.first().and_then(|line| serde_json::from_str::<TagHeader>(line).ok());
    let read = |line: &String| match &header {
        Some(header) if line.trim_start().starts_with('[') => cells_by_position(line, header),
        _ => cells_by_name(serde_json::from_str(line).ok()?, &active.playbook),
    };

    let rows = Vec::from_iter(sample.rows.iter().filter_map(read).take(count));
    compare(core, &rows, mask, sample.is_table || header.is_some()).await
}

/// Only the columns of a table can be emptied or shifted by accident: a line of JSON names its tags.
pub(crate) async fn compare(
    core: &Core,
    rows: &[(CustomerId, Cells)],
    mask: Option<&TagMask>,
    is_table: bool,
) -> Result<Vec<Finding>, Problem> {
    if rows.is_empty() {
        return Ok(vec![Finding::new(
            Severity::Unusual,
            "customer",
            "emptied",
            "the sample has no readable row",
        )]);
    }

    let playbook = core.node.require_playbook()?.playbook;
    let mut columns = BTreeMap::<String, Column>::new();
    let mut row_number = 0;
    let add_row = |cells: &Cells, view: Option<&CustomerView>| {
        let stored = view.map_or(&[][..], |view| &view.tags);
        for (id, value) in cells {
            let tag = playbook.tag(id);
            let index = stored.binary_search_by(|tag| (*tag.id).cmp(id)).ok();
            let old = tag.zip(index).filter(|_| mask.is_none_or(|mask| !mask.hides_id(id)));
            let old =
                old.and_then(|(tag, index)| tag_value(&playbook.dictionary, tag, &stored[index].value).ok());

            let column = columns.entry(id.clone()).or_default();
            match value {
                Value::Null => column.add_empty(old.is_some()),
                value => column.add(
                    row_number,
                    old,
                    tag.and_then(|tag| parse_tag_value(&playbook, tag, value).ok()),
                ),
            }
        }
        row_number += 1;
    };

    let mut findings = Vec::from_iter(compare_rows(core, rows, add_row).await?);
    findings.extend(judge_columns(&columns, is_table));
    Ok(findings)
}

pub(crate) fn cells_by_name(line: TagLine, playbook: &Playbook) -> Option<(CustomerId, Cells)> {
    let kind = |id: &str| playbook.tag(id).map(|tag| tag.kind);
    let parsed = line.cells.iter().map(|(id, cell)| (id.to_string(), cell_value(kind(id), cell)));
    let unset = line.unset.into_iter().map(|id| (id, Value::Null));
    Some((CustomerId::new(&line.customer)?, line.set.into_iter().chain(parsed).chain(unset).collect()))
}

/// After the id and the time, a row has a value for each column, or `[]` or null for none.
fn cells_by_position(line: &str, header: &TagHeader) -> Option<(CustomerId, Cells)> {
    let values: Vec<Json> = serde_json::from_str(line).ok()?;
    let customer = CustomerId::new(values.first()?.as_str()?)?;
    let values =
        values.into_iter().skip(2).map(|value| if value.is_array() { Value::Null } else { from_json(value) });
    Some((customer, header.columns.iter().cloned().zip(values).collect()))
}
