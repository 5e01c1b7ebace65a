//! Parses and validates the mappings of a playbook's sources. Does not access their folders or topics.

use crate::column_plan::records::{RecordPlan, TIMESTAMP_PATH};
use crate::column_plan::{ColumnPlan, TableSchema};
use crate::consent_column::ConsentGuess;
use crate::fields::{FieldKind, FieldList, RowKind, name_key};
use crate::mapping::{Column, Mapping, ValueColumn};
use playbook::sources::{FolderSource, RowReading, SourceRows};
use playbook::{Diagnostic, EventSource, Playbook, Severity};
use std::collections::BTreeMap;

/// Placeholder event id for a row without one, until the folder reader assigns an id.
pub const NO_ID: &str = "row-without-id";

/// Parses a folder's mapping, and returns it with the fields that its rows may have.
///
/// # Errors
/// Any mapping error that can be detected without a file.
pub fn folder_mapping(source: &FolderSource, playbook: &Playbook) -> Result<(Mapping, TableSchema), String> {
    let mapping = parse_mapping(&source.reading)?;
    if mapping.columns.is_some() && mapping.customer.is_none() && !mapping.has_target("returns") {
        return Err("customer: name the column with the id".to_owned());
    }

    let mut schema = schema(source.reading.rows, &mapping, &source.id, playbook)?;
    if schema.kind == RowKind::Events {
        schema.defaults.push(("id", NO_ID.to_owned()));
    }
    if !mapping.names.is_empty() {
        ColumnPlan::new(&mapping.names, &mapping, &schema)?;
    }
    Ok((mapping, schema))
}

/// The plan for a topic's records, or `None` if they are CloudEvents.
pub fn record_plan(source: &EventSource, playbook: &Playbook) -> Result<Option<RecordPlan>, String> {
    let mapping = parse_mapping(&source.reading)?;
    if let Some(short_form) = &source.mapping {
        return RecordPlan::from_short_form(short_form, &mapping).map(Some);
    }
    if mapping.columns.is_none() {
        return Ok(None);
    }

    let rows = source.reading.rows;
    let default_name = if rows == SourceRows::Events { &source.topic } else { &source.id };
    let schema = schema(rows, &mapping, default_name, playbook)?;
    if rows == SourceRows::Events && !has_field(&mapping, "type") {
        return Err("events need a type; map a field to it, or add `constants: {type: TYPE}`".to_owned());
    }
    RecordPlan::new(&mapping, &schema).map(Some)
}

/// Validates the mappings of a playbook's sources. `files` are used to find the line of each error.
pub fn check_mappings(playbook: &Playbook, files: &[(String, String)]) -> Vec<Diagnostic> {
    let folders = playbook.folders.iter().map(|source| folder_mapping(source, playbook).err());
    let topics = playbook.sources.iter().map(|source| record_plan(source, playbook).err());
    let errors = sources(playbook).zip(folders.chain(topics));
    errors
        .filter_map(|(source, error)| {
            Some(source.diagnostic(Severity::Error, [error?, "correct the mapping".to_owned()], files))
        })
        .collect()
}

/// Reports where a source would grant consent on a guess. A mapping that `earlier` has too is no error.
pub fn check_consent_guesses(
    playbook: &Playbook,
    earlier: Option<&Playbook>,
    files: &[(String, String)],
) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    for source in sources(playbook).filter(|source| source.reading.rows == SourceRows::Consents) {
        let Ok(mapping) = parse_mapping(source.reading) else { continue };
        let is_new = !earlier
            .into_iter()
            .flat_map(sources)
            .any(|other| other.id == source.id && other.reading == source.reading);

        if let Some((name, _)) = find_column(&mapping, "state").filter(|(_, rule)| rule.values.is_none())
            && let Some(guess) = ConsentGuess::from_name(name)
        {
            let severity = if is_new && guess == ConsentGuess::Contradicted {
                Severity::Error
            } else {
                Severity::Warning
            };
            diagnostics.push(source.diagnostic(severity, guess.describe(name), files));
        }

        if let Some((name, rule)) = find_column(&mapping, "at")
            && rule.is_local.is_none()
            && name != TIMESTAMP_PATH
            && (rule.unit.is_some() || mapping.dates.is_none())
        {
            let problem = format!(
                "a number in column {name} counts from UTC, so a local time could let a grant undo a later opt-out"
            );
            let fix = "add `local: true` for a wall clock, such as a database's timestamp without a zone, or else `local: false`";
            let severity = if is_new { Severity::Error } else { Severity::Warning };
            diagnostics.push(source.diagnostic(severity, [problem, fix.to_owned()], files));
        }
    }
    diagnostics
}

/// The `values` of a mapping's column of states.
pub fn state_meanings(mapping: &Mapping) -> BTreeMap<String, String> {
    let values =
        find_column(mapping, "state").and_then(|(_, rule)| rule.values.as_ref()).into_iter().flatten();
    values.filter_map(|(word, meaning)| Some((word.clone(), meaning.as_str()?.to_owned()))).collect()
}

/// For each source of consents, the `source` of its records and its [`state_meanings`].
pub fn consent_meanings(playbook: &Playbook) -> Vec<(String, BTreeMap<String, String>)> {
    let of_source = |source: Source<'_>| {
        let mapping = parse_mapping(source.reading).ok()?;
        Some((mapping.source.clone().unwrap_or_else(|| source.id.to_owned()), state_meanings(&mapping)))
    };
    sources(playbook)
        .filter(|source| source.reading.rows == SourceRows::Consents)
        .filter_map(of_source)
        .collect()
}

/// What folders and topics have in common.
struct Source<'a> {
    id: &'a str,
    address: &'a str,
    reading: &'a RowReading,
}

/// The folders, and then the topics.
fn sources(playbook: &Playbook) -> impl Iterator<Item = Source<'_>> {
    let folders = playbook.folders.iter().map(|source| Source {
        id: &source.id,
        address: &source.path,
        reading: &source.reading,
    });
    folders.chain(playbook.sources.iter().map(|source| Source {
        id: &source.id,
        address: &source.topic,
        reading: &source.reading,
    }))
}

impl Source<'_> {
    fn diagnostic(
        &self,
        severity: Severity,
        [problem, fix]: [String; 2],
        files: &[(String, String)],
    ) -> Diagnostic {
        let find_line = |text: &str| text.lines().position(|line| line.contains(self.address));
        let location = files.iter().find_map(|(name, text)| Some((name.clone(), find_line(text)? + 1)));
        let at = location.unwrap_or_else(|| ("playbook".to_owned(), 1));
        let message = format!("mapping of source {}: {problem}", self.id);
        Diagnostic {
            item: Some(format!("sources/{}", self.id)),
            path: Some(format!("sources.{}.mapping", self.id)),
            ..Diagnostic::new(severity, "mapping", at, message, fix)
        }
    }
}

fn parse_mapping(reading: &RowReading) -> Result<Mapping, String> {
    let mapping =
        Mapping::parse(&serde_json::to_string(&reading.mapping).map_err(|error| error.to_string())?)?;
    Ok(Mapping { is_source: true, filter: reading.filter.clone(), ..mapping })
}

fn schema(
    rows: SourceRows,
    mapping: &Mapping,
    default_name: &str,
    playbook: &Playbook,
) -> Result<TableSchema, String> {
    let source = ("source", mapping.source.clone().unwrap_or_else(|| default_name.to_owned()));
    let declared = |kind, defaults| TableSchema { defaults, ..TableSchema::from_playbook(kind, playbook) };
    Ok(match rows {
        SourceRows::Events => TableSchema {
            declared_fields: event_fields(mapping, playbook)?,
            ..declared(RowKind::Events, vec![("specversion", "1.0".to_owned()), source])
        },
        SourceRows::Tags => declared(RowKind::Tags, vec![source]),
        SourceRows::Consents => {
            check_consents(mapping)?;
            declared(
                RowKind::Consents,
                vec![("purpose", "marketing".to_owned()), ("channel", "any".to_owned()), source],
            )
        }
        SourceRows::Aliases => declared(RowKind::Aliases, Vec::new()),
        SourceRows::Purchases => declared(RowKind::Purchases, Vec::new()),
    })
}

fn event_fields(mapping: &Mapping, playbook: &Playbook) -> Result<FieldList, String> {
    let kind = mapping.constants.get("type");
    if let Some(kind) = kind.filter(|kind| !playbook.events.contains_key(kind.as_str())) {
        return Err(format!("constants: {kind} is not a declared event type"));
    }

    let events = playbook.events.iter().filter(|(id, _)| kind.is_none_or(|kind| ***id == **kind));
    let data = events.flat_map(|(_, event)| &event.data);
    Ok(FieldList::from_event_fields(
        data.map(|(name, field)| (name.to_string(), FieldKind::from_tag_kind(field.kind))),
    ))
}

/// Nobody looks at a source's rows before they apply, so neither their state nor their time has a default.
fn check_consents(mapping: &Mapping) -> Result<(), String> {
    if mapping.constants.keys().any(|field| name_key(field) == "at") {
        return Err("constants: one `at` for all rows could undo opt-outs; map a field to it".to_owned());
    }
    let lists_columns = mapping.columns.is_some() || !mapping.names.is_empty();
    if lists_columns && !has_field(mapping, "state") {
        return Err(
            "consents need a state; map a field to it, or add `constants: {state: withdrawn}`".to_owned()
        );
    }
    Ok(())
}

fn has_field(mapping: &Mapping, field: &str) -> bool {
    find_column(mapping, field).is_some()
        || mapping.constants.keys().chain(&mapping.names).any(|target| name_key(target) == field)
}

fn find_column<'a>(mapping: &'a Mapping, field: &str) -> Option<(&'a String, &'a ValueColumn)> {
    mapping.listed_columns().find_map(|name| match mapping.rule(name)? {
        Column::Value(rule) if name_key(&rule.target) == field => Some((name, rule)),
        _ => None,
    })
}
