//! Parses and validates the mappings of a playbook's folder sources. Does not access the folders.

use crate::column_plan::{ColumnPlan, TableSchema};
use crate::fields::{FieldKind, FieldList, RowKind};
use crate::mapping::Mapping;
use playbook::sources::FolderSource;
use playbook::{Diagnostic, Playbook, Severity};

/// Placeholder event id for a row without one, until the folder reader assigns an id.
pub const NO_ID: &str = "row-without-id";

/// Parses a source's mapping, and returns it with the fields that its rows may have.
///
/// # Errors
/// Any mapping error that can be detected without a file.
pub fn parse_source_mapping(
    source: &FolderSource,
    playbook: &Playbook,
) -> Result<(Mapping, TableSchema), String> {
    let mapping =
        Mapping::parse(&serde_json::to_string(&source.mapping).map_err(|error| error.to_string())?)?;
    // Nodes of release 0.3 cannot read a source without it.
    if mapping.columns.is_some() && mapping.customer.is_none() {
        return Err("customer: name the column with the id".to_owned());
    }
    let kind = mapping.constants.get("type");
    if let Some(kind) = kind.filter(|kind| !playbook.events.contains_key(kind.as_str())) {
        return Err(format!("constants: {kind} is not a declared event type"));
    }
    let events = playbook.events.iter().filter(|(id, _)| kind.is_none_or(|kind| ***id == **kind));
    let data = events.flat_map(|(_, event)| &event.data);
    let declared_fields = FieldList::from_event_fields(
        data.map(|(name, field)| (name.to_string(), FieldKind::from_tag_kind(field.kind))),
    );
    let event_source = mapping.source.clone().unwrap_or_else(|| source.id.to_string());
    let defaults =
        vec![("specversion", "1.0".to_owned()), ("source", event_source), ("id", NO_ID.to_owned())];
    let subject = TableSchema {
        kind: RowKind::Events,
        declared_fields,
        defaults,
        zone: playbook.tenant.import_zone.clone(),
    };
    if !mapping.names.is_empty() {
        ColumnPlan::new(&mapping.names, &mapping, &subject)?;
    }
    Ok((mapping, subject))
}

/// Validates the mappings of a playbook's folder sources. `files` are used to find the line of each error.
pub fn check_mappings(playbook: &Playbook, files: &[(String, String)]) -> Vec<Diagnostic> {
    let diagnose = |source: &FolderSource| {
        let message =
            format!("mapping of source {}: {}", source.id, parse_source_mapping(source, playbook).err()?);
        let find_source_line = |text: &str| text.lines().position(|line| line.contains(&*source.path));
        let location =
            files.iter().find_map(|(name, text)| Some((name.clone(), find_source_line(text)? + 1)));
        let (file, line) = location.unwrap_or_else(|| ("playbook".to_owned(), 1));
        Some(Diagnostic {
            severity: Severity::Error,
            file,
            line,
            message,
            fix: "correct the mapping".to_owned(),
            tag: None,
        })
    };
    playbook.folders.iter().filter_map(diagnose).collect()
}
