//! How the files of a playbook's folder sources are read. Leaves out the folder itself.

use crate::column_plan::{ColumnPlan, TableSubject};
use crate::fields::{FieldKind, FieldList, RowKind};
use crate::mapping::Mapping;
use playbook::sources::FolderSource;
use playbook::{Diagnostic, Playbook, Severity};

/// The id of the event of a row that has none, until the reader of the folder gives it one.
pub const NO_ID: &str = "row-without-id";

/// The mapping of a source, and what its rows can have.
///
/// # Errors
/// What is wrong with the mapping, as far as that shows without a file.
pub fn reading(source: &FolderSource, playbook: &Playbook) -> Result<(Mapping, TableSubject), String> {
    let mapping =
        Mapping::parse(&serde_json::to_string(&source.mapping).map_err(|error| error.to_string())?)?;
    let kind = mapping.constants.get("type");
    if let Some(kind) = kind.filter(|kind| !playbook.events.contains_key(kind.as_str())) {
        return Err(format!("constants: {kind} is not a declared event type"));
    }
    let events = playbook.events.iter().filter(|(id, _)| kind.is_none_or(|kind| ***id == **kind));
    let data = events.flat_map(|(_, event)| &event.data);
    let free_fields = FieldList::from_event_fields(
        data.map(|(name, field)| (name.to_string(), FieldKind::from_tag_kind(field.kind))),
    );
    let from = mapping.source.clone().unwrap_or_else(|| source.id.to_string());
    let defaults = vec![("specversion", "1.0".to_owned()), ("source", from), ("id", NO_ID.to_owned())];
    let subject = TableSubject { kind: RowKind::Events, declared_fields: free_fields, defaults };
    if !mapping.names.is_empty() {
        ColumnPlan::new(&mapping.names, &mapping, &subject)?;
    }
    Ok((mapping, subject))
}

/// The errors in the mappings of a playbook's folder sources. `files` give them their lines.
pub fn check_mappings(playbook: &Playbook, files: &[(String, String)]) -> Vec<Diagnostic> {
    let diagnose = |source: &FolderSource| {
        let what = format!("mapping of source {}: {}", source.id, reading(source, playbook).err()?);
        let names_it = |text: &str| text.lines().position(|line| line.contains(&*source.path));
        let found = files.iter().find_map(|(name, text)| Some((name.clone(), names_it(text)? + 1)));
        let (file, line) = found.unwrap_or_else(|| ("playbook".to_owned(), 1));
        Some(Diagnostic {
            severity: Severity::Error,
            file,
            line,
            message: what,
            fix: "correct the mapping".to_owned(),
        })
    };
    playbook.folders.iter().filter_map(diagnose).collect()
}
