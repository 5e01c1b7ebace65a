//! Reads the fields of a line of JSON as the columns of a mapping. A field that the mapping does not list keeps its name.

use super::order_lines::check_version;
use super::{CellError, CellValue, PlannedColumn, RowSection, TableSchema};
use crate::fields::{FieldKind, RowKind};
use crate::mapping::{Column, Mapping, ValueColumn};
use crate::row::Reject;
use serde_json::{Map, Value, json};
use std::collections::HashMap;

type Fields = Map<String, Value>;

#[derive(Clone)]
pub(crate) struct FieldPlan {
    kind: RowKind,
    mapping: Mapping,
    /// By the mapping's name. A column without a valid target rejects only the lines that have it.
    listed: HashMap<String, Result<PlannedColumn, String>>,
    /// The fields whose texts are in a format that the mapping states.
    formatted: HashMap<String, PlannedColumn>,
    constants: Vec<PlannedColumn>,
}

impl FieldPlan {
    pub fn new(mapping: &Mapping, schema: &TableSchema) -> Result<FieldPlan, String> {
        if schema.kind == RowKind::Purchases {
            check_version(|field| mapping.has_target(field))?;
        }

        let plan = |name: &str, rule: ValueColumn| -> Result<PlannedColumn, String> {
            Ok(PlannedColumn {
                decimal: mapping.decimal.unwrap_or_default(),
                dates: mapping.dates.unwrap_or_default(),
                is_date_order_unknown: mapping.dates.is_none(),
                has_complete_ends: mapping.has_complete_ends(),
                ..PlannedColumn::new(0, name, rule, schema)?
            })
        };
        let listed = mapping.listed_columns().filter_map(|name| match mapping.rule(name)? {
            Column::Value(rule) => Some((name.clone(), plan(name, rule.clone()))),
            Column::Skip => None,
        });

        let has_format = |column: &PlannedColumn| match column.kind {
            FieldKind::Int | FieldKind::Number => mapping.decimal.is_some(),
            FieldKind::Time | FieldKind::Day => {
                mapping.dates.is_some() || mapping.zone.is_some() || mapping.has_complete_ends()
            }
            FieldKind::Bool | FieldKind::Consent => mapping.booleans.is_stated(),
            FieldKind::OrderState => true,
            FieldKind::Text | FieldKind::Keyword | FieldKind::Id => false,
        };
        let names =
            schema.declared_fields.names().chain(schema.kind.built_in_fields().iter().map(|field| field.0));
        let formatted = names.filter_map(|name| plan(name, ValueColumn::new(name)).ok()).filter(has_format);

        Ok(FieldPlan {
            kind: schema.kind,
            mapping: mapping.clone(),
            listed: listed.collect(),
            formatted: formatted.map(|column| (column.name.clone(), column)).collect(),
            constants: PlannedColumn::constants(mapping, schema)?,
        })
    }

    pub fn apply(&self, line: u64, fields: &Fields) -> Result<Fields, Reject> {
        let id_field = self.kind.customer_field();
        let id_name = fields.get_key_value(id_field).or_else(|| {
            fields.iter().find(|(name, _)| {
                self.mapping.is_id_column(name) || self.mapping.target(name) == Some(id_field)
            })
        });

        let mut row = Fields::new();
        for (name, value) in fields {
            let result = match (self.kind, name.as_str(), value) {
                _ if id_name.is_some_and(|(id_name, _)| id_name == name) => {
                    row.insert(id_field.to_owned(), value.clone());
                    let is_tag = self.kind == RowKind::Tags
                        && self.mapping.target(name).is_some_and(|tag| tag != id_field);
                    if is_tag { self.add(&mut row, "", name, fields) } else { Ok(()) }
                }
                (RowKind::Tags, "set" | "cells", Value::Object(inner))
                | (RowKind::Events, "data", Value::Object(inner)) => {
                    inner.keys().try_for_each(|key| self.add(&mut row, name, key, inner))
                }
                (RowKind::Tags, "unset", Value::Array(tags)) => {
                    tags.iter().for_each(|tag| self.add_unset(&mut row, tag));
                    Ok(())
                }
                // In a line of tags, this is no column.
                (RowKind::Tags, "source", _) => {
                    put(&mut row, "", name, value.clone());
                    Ok(())
                }
                _ => self.add(&mut row, "", name, fields),
            };
            result.map_err(|error| error.into_reject(line))?;
        }

        for column in &self.constants {
            let section = column.section.key();
            let target = &column.rule.target;
            let siblings =
                if section.is_empty() { Some(&row) } else { row.get(section).and_then(Value::as_object) };
            if !siblings.is_some_and(|siblings| siblings.contains_key(target)) {
                put(&mut row, section, target, json!(column.constant));
            }
        }
        Ok(row)
    }

    /// Adds the field `name` of `siblings`, which are those of a section of the line.
    fn add(&self, row: &mut Fields, section: &str, name: &str, siblings: &Fields) -> Result<(), CellError> {
        let value = &siblings[name];
        let column = match (self.mapping.rule(name), self.listed.get(self.mapping.name_of(name))) {
            (Some(Column::Skip), _) => return Ok(()),
            (_, Some(column)) => {
                Some(column.as_ref().map_err(|detail| CellError::new("bad_value", detail.clone()))?)
            }
            _ => self.formatted.get(name).filter(|column| {
                value.is_string() && (column.section == RowSection::TopLevel) == section.is_empty()
            }),
        };
        let Some(column) = column else {
            put(row, section, name, value.clone());
            return Ok(());
        };

        let target = &column.rule.target;
        if column.rule.factor.is_some() {
            let detail =
                format!("column {name}: times needs a table; give each line its total as the amount");
            return Err(CellError::new("bad_value", detail));
        }
        let Some(mut cell) = cell_text(column, section, value) else {
            put(row, column.section.key(), target, value.clone());
            return Ok(());
        };
        if let Some(clock) = column.rule.clock.as_ref().and_then(|clock| siblings.get(clock)?.as_str()) {
            cell = format!("{cell} {clock}");
        }

        // A consent's times are completed later, where an opt-out is never rejected for them.
        let is_consent_time = self.kind == RowKind::Consents && column.kind == FieldKind::Time;
        let converted = match column.read(&cell, &self.mapping.booleans) {
            Ok(CellValue::Time(time)) if is_consent_time && !time.has_offset => {
                json!(time.as_utc.to_string().trim_end_matches('Z'))
            }
            Err(_) if is_consent_time => value.clone(),
            Ok(CellValue::Unset) => Value::Null,
            Ok(CellValue::Empty) if column.kind == FieldKind::Consent => {
                return Err(CellError::new(Reject::FILTERED, String::new()));
            }
            read => match read?.into_json(column.kind, self.mapping.zone.as_ref()) {
                Some(converted) => converted,
                None => return Ok(()),
            },
        };
        put(row, column.section.key(), target, converted);
        Ok(())
    }

    fn add_unset(&self, row: &mut Fields, tag: &Value) {
        let name = tag.as_str().unwrap_or_default();
        if self.mapping.rule(name) != Some(&Column::Skip)
            && let Value::Array(unset) = row.entry("unset").or_insert_with(|| json!([]))
        {
            unset.push(self.mapping.target(name).map_or_else(|| tag.clone(), Value::from));
        }
    }
}

impl RowSection {
    /// Empty for the top level.
    fn key(self) -> &'static str {
        match self {
            RowSection::TopLevel => "",
            RowSection::Set => "set",
            RowSection::Data => "data",
        }
    }
}

/// A value as a table's cell, or `None` if it needs no conversion.
fn cell_text(column: &PlannedColumn, section: &str, value: &Value) -> Option<String> {
    let cell = match value {
        Value::String(text) => text.clone(),
        Value::Number(_) if column.has_numbers() => return None,
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        Value::Null if section != "set" => String::new(),
        _ => return None,
    };

    // The line may already have the value that `values` translates to.
    let is_translated = column.rule.values.as_ref().is_some_and(|values| {
        !values.contains_key(&cell) && values.values().any(|translated| translated == value)
    });
    (!is_translated).then_some(cell)
}

fn put(row: &mut Fields, section: &str, name: &str, value: Value) {
    if section.is_empty() {
        row.insert(name.to_owned(), value);
    } else if let Value::Object(fields) = row.entry(section).or_insert_with(|| json!({})) {
        fields.insert(name.to_owned(), value);
    }
}
