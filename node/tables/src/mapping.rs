//! What a mapping file says of a table: how it is written, and what its columns become.
//!
//! A mapping that lists columns lists all of them: a column nobody thought of is an error before the first row is used, not a tag
//! nobody wanted. What it leaves out is found in the file. Leaves out how cells become values ([`super::column_plan`]).

use crate::dates::DateStyle;
use crate::fields::name_key;
use crate::numbers::Decimal;
use crate::text_form::encoding_named;
use crate::words::TruthWords;
use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use playbook::base::typed_text::{BOM, Damage, find_damage};
use playbook::base::zones::find_zone;
use saphyr::{LoadableYamlNode, Yaml};
use serde_json::Value;
use std::collections::BTreeMap;

/// A mapping file.
#[derive(Clone, Debug, Default)]
pub struct Mapping {
    /// The column with the customer's id; `None`: the one that is called so, or else the first.
    pub customer: Option<String>,
    /// Who says so.
    pub source: Option<String>,
    /// What becomes of each other column; `None`: each is what its name says.
    pub columns: Option<BTreeMap<String, Column>>,
    /// Fields or tags that have the same value in every row.
    pub constants: BTreeMap<String, String>,
    /// In which encoding the text is.
    pub encoding: Option<&'static Encoding>,
    /// What stands between cells.
    pub separator: Option<char>,
    /// How numbers are written.
    pub decimal: Option<Decimal>,
    /// How days are written.
    pub dates: Option<DateStyle>,
    /// Which words mean yes and no.
    pub truths: TruthWords,
    /// The zone of times without an offset; `None`: UTC.
    pub zone: Option<TimeZone>,
    /// Whether a line names the columns; `None`: it is found out.
    pub header: Option<bool>,
    /// The names of the columns of a table without a header.
    pub names: Vec<String>,
    /// Which sheet of a workbook.
    pub sheet: Option<String>,
}

/// What becomes of a column.
#[derive(Clone, Debug, PartialEq)]
pub enum Column {
    /// Left out on purpose.
    Skip,
    /// Its cells are values of a tag or a field.
    Value(ValueColumn),
}

/// A column whose cells are values.
#[derive(Clone, Debug, PartialEq)]
pub struct ValueColumn {
    /// The tag's id, or the field.
    pub target: String,
    /// Words of the table and the values they stand for; a word that is not listed rejects its row.
    pub values: Option<BTreeMap<String, Value>>,
    /// What an empty cell means.
    pub empty: Empty,
    /// How a cell is read.
    pub kind: CellType,
}

/// What an empty cell means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Empty {
    /// Nothing: the tag stays as it is.
    Skip,
    /// The tag is removed.
    Unset,
}

/// How a mapping wants a cell to be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellType {
    /// As the type of its tag or field.
    OfTarget,
    /// As it stands.
    Text,
    /// A whole number.
    Int,
    /// Any number.
    Number,
    /// Yes or no.
    Bool,
}

impl ValueColumn {
    /// Cells that are read as their target's type.
    pub fn of(target: &str) -> ValueColumn {
        ValueColumn { target: target.to_owned(), values: None, empty: Empty::Skip, kind: CellType::OfTarget }
    }
}

const KEYS: &str = "customer, source, columns, constants, encoding, separator, decimal, dates, zone, header, names, sheet, yes and no";

impl Mapping {
    /// Reads a mapping file.
    pub fn parse(text: &str) -> Result<Self, String> {
        if let Some(Damage { line, message, fix }) = find_damage(text) {
            return Err(format!("line {line}: {message}; {fix}"));
        }
        let documents =
            Yaml::load_from_str(text.trim_start_matches(BOM)).map_err(|error| error.to_string())?;
        let file =
            documents.first().and_then(Yaml::as_mapping).ok_or_else(|| format!("expected some of {KEYS}"))?;
        let mut mapping = Mapping::default();
        for (key, value) in file {
            let key = word(key).unwrap_or_else(|| "?".to_owned());
            let named = |what: &str| word(value).ok_or_else(|| format!("{key}: expected {what}"));
            match key.as_str() {
                "customer" => mapping.customer = Some(named("a column")?),
                "source" => mapping.source = Some(named("a name")?),
                "columns" => mapping.columns = Some(columns(value)?),
                "constants" => mapping.constants = constants(value)?,
                "encoding" => {
                    let name = named("a name such as windows-1252")?;
                    let unknown = || {
                        format!("encoding: {name} is unknown; use one such as UTF-8, UTF-16 or windows-1252")
                    };
                    mapping.encoding = Some(encoding_named(&name).ok_or_else(unknown)?);
                }
                "separator" => mapping.separator = Some(separator(&named("a sign")?)?),
                "decimal" => {
                    let sign = Decimal::named(&named("\".\" or \",\"")?);
                    mapping.decimal = Some(sign.ok_or("decimal: expected \".\" or \",\"")?);
                }
                "dates" => {
                    let style = DateStyle::from_pattern(&named("a pattern such as DD.MM.YYYY")?);
                    let expected = "dates: expected DD.MM.YYYY, MM/DD/YYYY, YYYY-MM-DD, one of them with YY, or YYYYMMDDHHMMSS";
                    mapping.dates = Some(style.ok_or(expected)?);
                }
                "zone" => {
                    let name = named("a name such as Europe/Berlin")?;
                    let unknown =
                        || format!("zone: {name} is unknown; use an IANA name such as Europe/Berlin");
                    mapping.zone = Some(find_zone(&name).ok_or_else(unknown)?);
                }
                "header" => {
                    let truth = TruthWords::default().read(&named("true or false")?);
                    mapping.header = Some(truth.ok_or("header: expected true or false")?);
                }
                "names" => mapping.names = words(&key, value)?,
                "sheet" => mapping.sheet = Some(named("the name of a sheet")?),
                "yes" => mapping.truths.yes = words(&key, value)?,
                "no" => mapping.truths.no = words(&key, value)?,
                _ => return Err(format!("unknown key {key}; valid keys are {KEYS}")),
            }
        }
        if !mapping.names.is_empty() && mapping.header != Some(false) {
            return Err("names: they are for a table without a header; add `header: false`".to_owned());
        }
        match (&mapping.columns, &mapping.customer) {
            (Some(_), None) => Err("customer: name the column with the id".to_owned()),
            _ => Ok(mapping),
        }
    }

    /// The name by which the mapping lists a column of the file, whose spelling may be another.
    pub fn name_of<'a>(&'a self, column: &'a str) -> &'a str {
        let listed = || self.columns.iter().flat_map(|columns| columns.keys()).chain(&self.customer);
        let spelt = || listed().find(|name| !column.is_empty() && name_key(name) == name_key(column));
        listed().find(|name| *name == column).or_else(spelt).map_or(column, String::as_str)
    }

    /// Whether nothing has to be found out about the spelling of a table: its rows can be read as they come.
    pub fn says_how_it_is_written(&self) -> bool {
        self.encoding.is_some() && self.separator.is_some() && self.decimal.is_some() && self.dates.is_some()
    }
}

fn columns(yaml: &Yaml<'_>) -> Result<BTreeMap<String, Column>, String> {
    let columns = yaml.as_mapping().ok_or("columns: expected `name: {tag: ...}` or `name: skip`")?;
    let read = |(name, rule): (&Yaml<'_>, &Yaml<'_>)| {
        let name = word(name).ok_or("columns: expected names of columns")?;
        let column = column(rule).map_err(|what| format!("column {name}: {what}"))?;
        Ok((name, column))
    };
    columns.iter().map(read).collect()
}

fn constants(yaml: &Yaml<'_>) -> Result<BTreeMap<String, String>, String> {
    let pair = |(field, value): (&Yaml<'_>, &Yaml<'_>)| word(field).zip(word(value));
    let pairs = yaml.as_mapping().and_then(|pairs| pairs.iter().map(pair).collect());
    pairs.ok_or_else(|| "constants: expected `field: value` pairs".to_owned())
}

fn column(rule: &Yaml<'_>) -> Result<Column, String> {
    let Yaml::Mapping(parts) = rule else {
        return match word(rule).as_deref() {
            Some("skip") => Ok(Column::Skip),
            _ => Err("expected `{tag: ...}`, `{field: ...}` or `skip`".to_owned()),
        };
    };
    let mut column = ValueColumn::of("");
    for (key, value) in parts {
        match (word(key).as_deref().unwrap_or("?"), word(value).as_deref()) {
            ("tag" | "field", Some(id)) => id.clone_into(&mut column.target),
            ("values", None) => column.values = Some(words_and_values(value)?),
            ("empty", Some("skip")) => column.empty = Empty::Skip,
            ("empty", Some("unset")) => column.empty = Empty::Unset,
            ("as", Some("text")) => column.kind = CellType::Text,
            ("as", Some("int")) => column.kind = CellType::Int,
            ("as", Some("number")) => column.kind = CellType::Number,
            ("as", Some("bool")) => column.kind = CellType::Bool,
            ("empty", _) => return Err("empty: expected skip or unset".to_owned()),
            ("as", _) => return Err("as: expected text, int, number or bool".to_owned()),
            (key, _) => return Err(format!("{key}: expected tag or field, values, empty and as")),
        }
    }
    match column.target.is_empty() {
        true => Err("tag: name the tag, or write `skip`".to_owned()),
        false => Ok(Column::Value(column)),
    }
}

fn separator(name: &str) -> Result<char, String> {
    match name {
        "tab" | "\\t" => return Ok('\t'),
        "comma" => return Ok(','),
        "semicolon" => return Ok(';'),
        _ => {}
    }
    let mut signs = name.chars();
    match (signs.next(), signs.next()) {
        (Some(sign), None) if sign.is_ascii() && !sign.is_alphanumeric() && !"\"\n\r ".contains(sign) => {
            Ok(sign)
        }
        _ => Err("separator: expected one character, such as \";\", or tab".to_owned()),
    }
}

fn words(key: &str, yaml: &Yaml<'_>) -> Result<Vec<String>, String> {
    let shape = || format!("{key}: expected a list of words, such as [ja, x]");
    match yaml.as_sequence() {
        Some(list) => list.iter().map(|item| word(item).ok_or_else(shape)).collect(),
        None => word(yaml).map(|word| vec![word]).ok_or_else(shape),
    }
}

fn words_and_values(yaml: &Yaml<'_>) -> Result<BTreeMap<String, Value>, String> {
    let shape = || "values: expected `word: value` pairs".to_owned();
    let pairs = yaml.as_mapping().ok_or_else(shape)?.iter();
    pairs.map(|(key, value)| Ok((word(key).ok_or_else(shape)?, scalar(value).ok_or_else(shape)?))).collect()
}

/// A scalar as the word it was meant as, whatever YAML takes it for.
fn word(yaml: &Yaml<'_>) -> Option<String> {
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
    fn a_mapping_may_say_only_how_the_file_is_written() {
        let text =
            "{encoding: cp1252, separator: ;, decimal: ',', dates: DD.MM.YYYY, yes: [ja, 1], no: nein}";
        let mapping = Mapping::parse(text).unwrap();
        assert_eq!(mapping.encoding.map(Encoding::name), Some("windows-1252"));
        assert_eq!((mapping.separator, mapping.decimal), (Some(';'), Some(Decimal::Comma)));
        assert_eq!(
            mapping.truths,
            TruthWords { yes: vec!["ja".into(), "1".into()], no: vec!["nein".into()] }
        );
        assert!(mapping.dates.is_some() && mapping.columns.is_none() && mapping.customer.is_none());
    }

    #[test]
    fn mistakes_are_named() {
        let check = |text: &str, expected: &str| {
            let error = Mapping::parse(text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        };
        check("columns: {}", "customer: name the column");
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
