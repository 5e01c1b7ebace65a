//! Parses a config file: a YAML map of keys to scalars or maps, with line numbers.
//!
//! Keys are not interpreted here.

use playbook::base::typed_text::{BOM, EditorArtifact, find_editor_artifacts};
use saphyr::{LoadableYamlNode, MarkedYaml, Scalar, YamlData};
use serde_json::Value;

/// A key and its value, with their line number.
pub(super) struct FileEntry {
    pub line: usize,
    pub key: String,
    pub value: Value,
}

/// A config error, with its line number.
pub(super) struct FileError {
    pub line: usize,
    pub message: String,
}

/// Parses the entries in file order. A file with only comments has no entries.
pub(super) fn read(text: &str) -> Result<Vec<FileEntry>, FileError> {
    if let Some(EditorArtifact { line, message, fix }) = find_editor_artifacts(text) {
        return Err(FileError { line, message: format!("{message}; {fix}") });
    }
    let documents = MarkedYaml::load_from_str(text.trim_start_matches(BOM))
        .map_err(|error| FileError { line: error.marker().line(), message: error.info().to_string() })?;
    let [document] = documents.as_slice() else {
        return match documents.get(1) {
            Some(second) => Err(FileError { line: line_of(second), message: "one document only".into() }),
            None => Ok(Vec::new()),
        };
    };
    match &document.data {
        YamlData::Mapping(map) => map.iter().map(|(key, value)| parse_entry(key, value)).collect(),
        YamlData::Value(Scalar::Null) => Ok(Vec::new()),
        _ => Err(FileError {
            line: line_of(document),
            message: "expected lines of the form key: value".into(),
        }),
    }
}

pub(super) fn to_object(entries: Vec<FileEntry>) -> Value {
    Value::Object(entries.into_iter().map(|entry| (entry.key, entry.value)).collect())
}

fn parse_entry(key: &MarkedYaml<'_>, value: &MarkedYaml<'_>) -> Result<FileEntry, FileError> {
    let line = line_of(key);
    let YamlData::Value(Scalar::String(name)) = &key.data else {
        return Err(FileError { line, message: "a key must be a string".into() });
    };
    let json = match &value.data {
        YamlData::Value(Scalar::String(text)) => Value::from(text.as_ref()),
        YamlData::Value(Scalar::Integer(number)) => Value::from(*number),
        YamlData::Value(Scalar::FloatingPoint(number)) => Value::from(number.into_inner()),
        YamlData::Value(Scalar::Boolean(flag)) => Value::from(*flag),
        YamlData::Value(Scalar::Null) => Value::Null,
        YamlData::Mapping(map) => {
            let entries: Result<_, FileError> =
                map.iter().map(|(key, value)| parse_entry(key, value)).collect();
            to_object(
                entries
                    .map_err(|error| FileError { message: format!("{name}: {}", error.message), ..error })?,
            )
        }
        _ => return Err(FileError { line, message: format!("{name}: expected one word or number") }),
    };
    Ok(FileEntry { line, key: name.to_string(), value: json })
}

fn line_of(node: &MarkedYaml<'_>) -> usize {
    node.span.start.line()
}
