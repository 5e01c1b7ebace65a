//! Mapping files, which describe a table's format and the targets of its columns.
//!
//! A mapping that lists columns must list all of them, so that an unexpected column fails before the first row instead of creating an
//! unwanted tag. Omitted settings are detected from the file. For cell conversion, see [`super::column_plan`].

use crate::cell_values::BooleanSpellings;
use crate::dates::{DateStyle, EpochUnit};
use crate::fields::name_key;
use crate::numbers::Decimal;
use crate::text_format::encoding_by_name;
use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use playbook::Dictionary;
use playbook::base::typed_text::{BOM, EditorArtifact, find_editor_artifacts};
use playbook::base::zones::find_zone;
use playbook::sources::RecordFilter;
use saphyr::{LoadableYamlNode, Yaml};
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};

/// A mapping file.
#[derive(Clone, Debug, Default)]
pub struct Mapping {
    /// The customer id column. If `None`, it is [found by its name](crate::id_column).
    pub customer: Option<String>,
    /// The source recorded with the imported values.
    pub source: Option<String>,
    /// The targets of the columns. If `None`, each column's name is its target.
    pub columns: Option<MappedColumns>,
    /// Fields or tags that have the same value in every row.
    pub constants: BTreeMap<String, String>,
    pub encoding: Option<&'static Encoding>,
    /// The cell delimiter.
    pub separator: Option<char>,
    /// The decimal separator.
    pub decimal: Option<Decimal>,
    /// The date format.
    pub dates: Option<DateStyle>,
    /// The spellings of true and false.
    pub booleans: BooleanSpellings,
    /// The zone of times without an offset; `None`: the tenant's `import_zone`, or UTC.
    pub zone: Option<TimeZone>,
    /// Whether the table has a header line. Detected if `None`.
    pub header: Option<bool>,
    /// The names of the columns of a table without a header.
    pub names: Vec<String>,
    /// The workbook sheet to read.
    pub sheet: Option<String>,
    /// Whether it belongs to a source, whose rows must each be a complete line.
    pub is_source: bool,
    /// `when`: the other rows are skipped.
    pub filter: Option<RecordFilter>,
    /// The currency of all amounts, if the caller knows it. An amount in another one is rejected.
    pub currency: Option<String>,
}

/// The `columns` of a mapping.
#[derive(Clone, Debug)]
pub struct MappedColumns {
    rules: BTreeMap<String, Column>,
    /// The first name for each [`name_key`]. Header detection looks up every cell of its sample, so a search would be quadratic.
    names_by_key: HashMap<String, String>,
}

/// The mapping of one column.
#[derive(Clone, Debug, PartialEq)]
pub enum Column {
    /// The column is ignored.
    Skip,
    /// The cells are values of a tag or a field.
    Value(ValueColumn),
}

/// A column whose cells are values.
#[derive(Clone, Debug, PartialEq)]
pub struct ValueColumn {
    /// The tag's id, or the field.
    pub target: String,
    /// Maps cell text to values. A row with unlisted text is rejected.
    pub values: Option<BTreeMap<String, Value>>,
    pub empty: Empty,
    pub kind: CellType,
    /// The unit of a time that is a number.
    pub unit: Option<EpochUnit>,
    /// `local`: whether a number or an Avro timestamp is a wall clock in the mapping's zone that was counted as if it were UTC.
    pub is_local: Option<bool>,
    /// `with`: the column with the time of day of this column's date.
    pub clock: Option<String>,
    /// `times`: the column with the quantity by which this column's number is multiplied.
    pub factor: Option<String>,
}

/// The handling of empty cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Empty {
    /// The tag is left unchanged.
    Skip,
    /// The tag is removed.
    Unset,
}

/// The type that a cell is parsed as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellType {
    /// The type of the target tag or field.
    FromTarget,
    /// Text, also if it is a null marker.
    Text,
    /// Not even trimmed, and kept if `values` does not list it. Only the short form of a topic's mapping has this.
    Verbatim,
    Int,
    Number,
    Bool,
}

impl ValueColumn {
    /// Creates a column whose cells are parsed as the target's type.
    pub fn new(target: &str) -> ValueColumn {
        ValueColumn {
            target: target.to_owned(),
            values: None,
            empty: Empty::Skip,
            kind: CellType::FromTarget,
            unit: None,
            is_local: None,
            clock: None,
            factor: None,
        }
    }
}

const KEYS: &str = "customer or id, source, columns, when, constants, ends, encoding, separator, decimal, dates, zone, header, names, sheet, yes and no";

impl Mapping {
    /// Reads a mapping file.
    pub fn parse(text: &str) -> Result<Self, String> {
        match <[Mapping; 1]>::try_from(Mapping::parse_all(text)?) {
            Ok([mapping]) => Ok(mapping),
            Err(_) => Err("it has several mappings, which only `rapport import consents` takes".to_owned()),
        }
    }

    /// Reads a file with one or more mappings, separated by `---`.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        if let Some(EditorArtifact { line, message, fix }) = find_editor_artifacts(text) {
            return Err(format!("line {line}: {message}; {fix}"));
        }
        let documents =
            Yaml::load_from_str(text.trim_start_matches(BOM)).map_err(|error| error.to_string())?;
        let files = Vec::from_iter(documents.iter().filter_map(Yaml::as_mapping));
        if files.is_empty() {
            return Err(format!("expected some of {KEYS}"));
        }
        files.into_iter().map(Mapping::from_yaml).collect()
    }

    fn from_yaml(file: &saphyr::Mapping<'_>) -> Result<Self, String> {
        let mut mapping = Mapping::default();
        for (key, value) in file {
            let key = scalar_string(key).unwrap_or_else(|| "?".to_owned());
            let require_scalar =
                |expected: &str| scalar_string(value).ok_or_else(|| format!("{key}: expected {expected}"));
            match key.as_str() {
                "customer" | "id" => mapping.customer = Some(require_scalar("a column")?),
                "source" => mapping.source = Some(require_scalar("a name")?),
                "columns" => mapping.columns = Some(parse_columns(value)?),
                "when" => mapping.filter = Some(parse_filter(&require_scalar("a rule")?)?),
                "constants" => mapping.constants.extend(parse_constants(value)?),
                "ends" if require_scalar("complete")? == "complete" => {
                    mapping.constants.insert(key.clone(), "complete".to_owned());
                }
                "ends" => return Err("ends: expected complete, or leave the key out".to_owned()),
                "encoding" => {
                    let name = require_scalar("a name such as windows-1252")?;
                    let unknown = || {
                        format!("encoding: {name} is unknown; use one such as UTF-8, UTF-16 or windows-1252")
                    };
                    mapping.encoding = Some(encoding_by_name(&name).ok_or_else(unknown)?);
                }
                "separator" => mapping.separator = Some(parse_separator(&require_scalar("a character")?)?),
                "decimal" => {
                    let decimal = Decimal::parse(&require_scalar("\".\" or \",\"")?);
                    mapping.decimal = Some(decimal.ok_or("decimal: expected \".\" or \",\"")?);
                }
                "dates" => {
                    let style = DateStyle::from_pattern(&require_scalar("a pattern such as DD.MM.YYYY")?);
                    let expected = "dates: expected DD.MM.YYYY, MM/DD/YYYY, YYYY-MM-DD, one of them with YY, YYYYMMDDHHMMSS or YYMMDDHHMMSS";
                    mapping.dates = Some(style.ok_or(expected)?);
                }
                "zone" => {
                    let name = require_scalar("a name such as Europe/Berlin")?;
                    let unknown =
                        || format!("zone: {name} is unknown; use an IANA name such as Europe/Berlin");
                    mapping.zone = Some(find_zone(&name).ok_or_else(unknown)?);
                }
                "header" => {
                    let has_header = BooleanSpellings::default().parse(&require_scalar("true or false")?);
                    mapping.header = Some(has_header.ok_or("header: expected true or false")?);
                }
                "names" => mapping.names = parse_string_list(&key, value)?,
                "sheet" => mapping.sheet = Some(require_scalar("the name of a sheet")?),
                "yes" => mapping.booleans.yes = parse_string_list(&key, value)?,
                "no" => mapping.booleans.no = parse_string_list(&key, value)?,
                _ => return Err(format!("unknown key {key}; valid keys are {KEYS}")),
            }
        }
        if !mapping.names.is_empty() && mapping.header != Some(false) {
            return Err("names: they are for a table without a header; add `header: false`".to_owned());
        }
        Ok(mapping)
    }

    /// Returns the mapping's name for a column, which the file may spell differently.
    pub fn name_of<'a>(&'a self, column: &'a str) -> &'a str {
        let customer = self.customer.as_deref();
        let columns = self.columns.as_ref();
        let is_exact =
            customer == Some(column) || columns.is_some_and(|columns| columns.rules.contains_key(column));
        if is_exact || column.is_empty() {
            return column;
        }

        let key = name_key(column);
        let mapped_name = columns.and_then(|columns| columns.names_by_key.get(&key)).map(String::as_str);
        mapped_name.or_else(|| customer.filter(|name| name_key(name) == key)).unwrap_or(column)
    }

    /// Whether the mapping's `customer` names this column of the file.
    pub fn is_id_column(&self, column: &str) -> bool {
        self.customer.as_deref().is_some_and(|customer| self.name_of(column) == customer)
    }

    /// The entry of `columns` for a column of the file.
    pub fn rule(&self, column: &str) -> Option<&Column> {
        self.columns.as_ref()?.rules.get(self.name_of(column))
    }

    /// The tag or field to which `columns` maps a column of the file.
    pub fn target(&self, column: &str) -> Option<&str> {
        if let Column::Value(rule) = self.rule(column)? { Some(&rule.target) } else { None }
    }

    /// Whether `columns` maps any column to this field.
    pub fn has_target(&self, field: &str) -> bool {
        self.listed_columns().any(|name| self.target(name).is_some_and(|target| name_key(target) == field))
    }

    /// Whether a date as the end of a holding includes its day.
    pub(crate) fn has_complete_ends(&self) -> bool {
        self.constants.contains_key("ends")
    }

    /// The names that `columns` lists.
    pub fn listed_columns(&self) -> impl Iterator<Item = &String> {
        self.columns.iter().flat_map(|columns| columns.rules.keys())
    }

    /// Whether it says anything about the names or the values of fields.
    pub fn reads_fields(&self) -> bool {
        let has_format = self.decimal.is_some()
            || self.dates.is_some()
            || self.zone.is_some()
            || self.booleans.is_stated();
        has_format || self.customer.is_some() || self.columns.is_some() || !self.constants.is_empty()
    }

    /// Whether it names an encoding other than UTF-8.
    pub fn needs_transcoding(&self) -> bool {
        self.encoding.is_some_and(|encoding| encoding != encoding_rs::UTF_8)
    }

    /// Whether the format needs no detection, so that rows can be streamed.
    pub fn fully_specifies_format(&self) -> bool {
        self.encoding.is_some() && self.separator.is_some() && self.decimal.is_some() && self.dates.is_some()
    }
}

/// The documents that [`Mapping::parse_all`] reads, as they are written.
pub(crate) fn documents_as_json(text: &str) -> Vec<Value> {
    fn convert(yaml: &Yaml<'_>) -> Value {
        match yaml {
            Yaml::Mapping(entries) => entries
                .iter()
                .filter_map(|(key, value)| Some((scalar_string(key)?, convert(value))))
                .collect(),
            Yaml::Sequence(items) => items.iter().map(convert).collect(),
            other => scalar(other).unwrap_or_default(),
        }
    }

    let documents = Yaml::load_from_str(text.trim_start_matches(BOM)).unwrap_or_default();
    documents.iter().filter(|document| document.is_mapping()).map(convert).collect()
}

fn parse_columns(yaml: &Yaml<'_>) -> Result<MappedColumns, String> {
    let columns = yaml.as_mapping().ok_or("columns: expected `name: {tag: ...}` or `name: skip`")?;
    let parse_entry = |(name, rule): (&Yaml<'_>, &Yaml<'_>)| {
        let name = scalar_string(name).ok_or("columns: expected names of columns")?;
        let column = parse_column(rule).map_err(|error| format!("column {name}: {error}"))?;
        Ok((name, column))
    };
    columns.iter().map(parse_entry).collect()
}

impl FromIterator<(String, Column)> for MappedColumns {
    fn from_iter<T: IntoIterator<Item = (String, Column)>>(columns: T) -> Self {
        let rules = BTreeMap::from_iter(columns);
        let names_by_key = rules.keys().rev().map(|name| (name_key(name), name.clone())).collect();
        MappedColumns { rules, names_by_key }
    }
}

fn parse_filter(rule: &str) -> Result<RecordFilter, String> {
    RecordFilter::compile(rule, &Dictionary::default()).map_err(|errors| {
        Vec::from_iter(errors.iter().map(|error| format!("when: {}; {}", error.message, error.fix)))
            .join("; ")
    })
}

fn parse_constants(yaml: &Yaml<'_>) -> Result<BTreeMap<String, String>, String> {
    let pair = |(field, value): (&Yaml<'_>, &Yaml<'_>)| scalar_string(field).zip(scalar_string(value));
    let pairs = yaml.as_mapping().and_then(|pairs| pairs.iter().map(pair).collect());
    pairs.ok_or_else(|| "constants: expected `field: value` pairs".to_owned())
}

fn parse_column(rule: &Yaml<'_>) -> Result<Column, String> {
    let Yaml::Mapping(entries) = rule else {
        return match scalar_string(rule).as_deref() {
            Some("skip") => Ok(Column::Skip),
            _ => Err("expected `{tag: ...}`, `{field: ...}` or `skip`".to_owned()),
        };
    };
    let mut column = ValueColumn::new("");
    for (key, value) in entries {
        match (scalar_string(key).as_deref().unwrap_or("?"), scalar_string(value).as_deref()) {
            ("tag" | "field", Some(id)) => id.clone_into(&mut column.target),
            ("values", None) => column.values = Some(parse_value_map(value)?),
            ("empty", Some("skip")) => column.empty = Empty::Skip,
            ("empty", Some("unset")) => column.empty = Empty::Unset,
            ("as", Some("text")) => column.kind = CellType::Text,
            ("as", Some("int")) => column.kind = CellType::Int,
            ("as", Some("number")) => column.kind = CellType::Number,
            ("as", Some("bool")) => column.kind = CellType::Bool,
            ("with", Some(name)) => column.clock = Some(name.to_owned()),
            ("times", Some(name)) => column.factor = Some(name.to_owned()),
            ("unit", name) => {
                let expected =
                    "unit: expected days, excel, seconds, milliseconds, microseconds or nanoseconds";
                column.unit = Some(name.and_then(EpochUnit::from_name).ok_or(expected)?);
            }
            ("local", flag) => {
                column.is_local =
                    Some(flag.and_then(|flag| flag.parse().ok()).ok_or("local: expected true or false")?);
            }
            ("empty", _) => return Err("empty: expected skip or unset".to_owned()),
            ("as", _) => return Err("as: expected text, int, number or bool".to_owned()),
            (key, _) => {
                return Err(format!(
                    "{key}: expected tag or field, values, empty, as, unit, local, with and times"
                ));
            }
        }
    }
    if column.target.is_empty() {
        Err("tag: name the tag, or write `skip`".to_owned())
    } else {
        Ok(Column::Value(column))
    }
}

fn parse_separator(name: &str) -> Result<char, String> {
    match name {
        "tab" | "\\t" => return Ok('\t'),
        "comma" => return Ok(','),
        "semicolon" => return Ok(';'),
        _ => {}
    }
    let mut chars = name.chars();
    match (chars.next(), chars.next()) {
        (Some(ch), None) if ch.is_ascii() && !ch.is_alphanumeric() && !"\"\n\r ".contains(ch) => Ok(ch),
        _ => Err("separator: expected one character, such as \";\", or tab".to_owned()),
    }
}

fn parse_string_list(key: &str, yaml: &Yaml<'_>) -> Result<Vec<String>, String> {
    let shape_error = || format!("{key}: expected a list of words, such as [ja, x]");
    match yaml.as_sequence() {
        Some(list) => list.iter().map(|item| scalar_string(item).ok_or_else(shape_error)).collect(),
        None => scalar_string(yaml).map(|text| vec![text]).ok_or_else(shape_error),
    }
}

fn parse_value_map(yaml: &Yaml<'_>) -> Result<BTreeMap<String, Value>, String> {
    let shape_error = || "values: expected `word: value` pairs".to_owned();
    let pairs = yaml.as_mapping().ok_or_else(shape_error)?.iter();
    pairs
        .map(|(key, value)| {
            Ok((scalar_string(key).ok_or_else(shape_error)?, scalar(value).ok_or_else(shape_error)?))
        })
        .collect()
}

/// Returns a scalar as a string, whatever type YAML inferred for it.
fn scalar_string(yaml: &Yaml<'_>) -> Option<String> {
    match scalar(yaml)? {
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    }
}

fn scalar(yaml: &Yaml<'_>) -> Option<Value> {
    let text = yaml.as_str().map(Value::from);
    let number = yaml.as_integer().map(Value::from).or_else(|| yaml.as_floating_point().map(Value::from));
    text.or_else(|| yaml.as_bool().map(Value::from)).or(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mapping_may_specify_only_the_format() {
        let text =
            "{encoding: cp1252, separator: ;, decimal: ',', dates: DD.MM.YYYY, yes: [ja, 1], no: nein}";
        let mapping = Mapping::parse(text).unwrap();
        assert_eq!(mapping.encoding.map(Encoding::name), Some("windows-1252"));
        assert_eq!((mapping.separator, mapping.decimal), (Some(';'), Some(Decimal::Comma)));
        assert_eq!(
            mapping.booleans,
            BooleanSpellings { yes: vec!["ja".into(), "1".into()], no: vec!["nein".into()] }
        );
        assert!(mapping.dates.is_some() && mapping.columns.is_none() && mapping.customer.is_none());
    }

    #[test]
    fn invalid_mappings_get_specific_errors() {
        let check = |text: &str, expected: &str| {
            let error = Mapping::parse(text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        };
        check("customer: a\nsauce: b", "unknown key sauce");
        check("customer: a\ncolumns: {b: {values: {x: y}}}", "column b: tag: name the tag");
        check("customer: a\ncolumns: {b: {tag: t, empty: drop}}", "column b: empty: expected skip or unset");
        check("customer: a\ncolumns: {b: {tag: t, as: date}}", "column b: as: expected");
        check("customer: a\ncolumns: {b: leave}", "column b: expected");
        check("customer: [", "line 2");
        check("encoding: klingon", "encoding: klingon is unknown");
        check("separator: ab", "separator: expected one character");
        check("zone: Berlin", "zone: Berlin is unknown");
        check("names: [a, b]", "add `header: false`");
        check("decimal: ','\nsource: “crm”", "line 2: YAML does not take the typographic quote");
        check("decimal: point", "decimal: expected");
        check("dates: soon", "dates: expected DD.MM.YYYY");
        check("yes: {a: b}", "yes: expected a list");
    }
}
