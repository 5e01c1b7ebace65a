//! Derives a playbook's attributes and an import mapping from the columns of a table.
//!
//! A column that matches an attribute of the recipes gets their declaration. Any other gets an id that no recipe uses.

use crate::cmd::import::input_file::{Input, InputFile};
use crate::cmd::import::opened_file::table_failure;
use crate::error::Failure;
use node_playbooks::recipes::SHARED;
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::column_types::ColumnType;
use node_tables::fields::{FieldKind, RowKind, name_key};
use node_tables::first_line::looks_like_value;
use node_tables::ids::attribute_id;
use node_tables::mapping::Mapping;
use node_tables::table::Table;
use node_tables::table_layout::TableLayout;
use node_tables::text_format::TextFormat;
use playbook::TagKind;
use serde_json::json;
use std::collections::HashSet;
use std::path::Path;

/// The attribute of `languages.tag`, which no recipe declares.
const LANGUAGE: &str = "  - {id: language, type: string, personalises: true}";
/// Channels and texts need these attributes, so they are declared even without a column.
const ALWAYS_DECLARED: [&str; 4] = ["phone", "email", "first_name", "language"];
/// Common names of the columns that messages need, as [`name_key`] writes them.
const SYNONYMS: [(&str, &[&str]); 5] = [
    (
        "phone",
        &[
            "phonenumber",
            "msisdn",
            "mobile",
            "mobilenumber",
            "telefon",
            "telefonnummer",
            "rufnummer",
            "handy",
            "mobilnummer",
        ],
    ),
    ("email", &["emailaddress", "emailadresse", "mail"]),
    ("first_name", &["givenname", "vorname"]),
    ("language", &["preferredlanguage", "lang", "locale", "sprache"]),
    ("born_on", &["dateofbirth", "birthdate", "birthday", "geburtsdatum"]),
];
/// Names of the id column, the most reliable first. Without one of them, it is the first column.
const ID_COLUMNS: [&str; 4] = ["customer", "customerid", "kundennummer", "kundennr"];

/// A table with a row for each customer.
pub struct CustomerTable {
    file: InputFile,
    text: TextFormat,
    columns: Vec<(String, ColumnType)>,
    id_column: usize,
}

/// The attributes of a new playbook.
pub struct Attributes(Vec<Attribute>);

struct Attribute {
    id: String,
    kind: TagKind,
    /// Its line in the playbook.
    declaration: String,
    column: Option<String>,
}

impl CustomerTable {
    /// Reads the whole file. Of a workbook, it reads the first sheet.
    pub fn read(path: &Path) -> Result<CustomerTable, Failure> {
        let file = match Input::open(path, None)? {
            Input::File(file) => Some(file),
            Input::Sheets(sheets) => sheets.into_iter().next(),
            Input::Stream(_) => None,
        };
        file.map_or_else(|| Err(not_a_table()), CustomerTable::from_file)
            .map_err(|error| table_failure(path, error))
    }

    fn from_file(file: InputFile) -> Result<CustomerTable, TableError> {
        let text = TextFormat::detect(&|| file.read(), None)?;
        let is_id = |name: &str| ID_COLUMNS.contains(&name_key(name).as_str());
        let layout = TableLayout::detect(text.lines(file.read()?), file.is_converted.then_some(','), &is_id)?;
        let names = &layout.columns;
        if names.len() < 2 || layout.header.starts_with(['{', '[']) {
            return Err(not_a_table());
        }
        let named_id = ID_COLUMNS.iter().find_map(|key| names.iter().position(|name| name_key(name) == *key));
        let id_column = named_id.or_else(|| names.iter().position(|name| !name.is_empty())).unwrap_or(0);
        if looks_like_value(&names[id_column]) {
            let message = "the file begins with a data row; add a first line with the column names, such as `customer,phone`";
            return Err(TableError::Format(message.to_owned()));
        }
        let mut seen = HashSet::new();
        if let Some(name) = names.iter().find(|name| !name.is_empty() && !seen.insert(*name)) {
            return Err(TableError::Format(format!("two columns are called {name}; rename one")));
        }
        let types = ColumnType::infer(layout.records(text.lines(file.read()?)), names.len())?;
        if types[id_column].is_empty() {
            return Err(TableError::Format(format!(
                "no row has a customer's id in the column {}",
                names[id_column]
            )));
        }
        Ok(CustomerTable { columns: layout.columns.into_iter().zip(types).collect(), file, text, id_column })
    }

    /// The columns that become attributes.
    fn value_columns(&self) -> impl Iterator<Item = &(String, ColumnType)> {
        let built_in = TableSchema::plain(RowKind::Tags);
        let others = self.columns.iter().enumerate().filter(|(index, _)| *index != self.id_column);
        others
            .map(|(_, column)| column)
            .filter(move |(name, _)| !name.is_empty() && built_in.field(name).is_none())
    }
}

impl Attributes {
    /// An attribute for each column, and those that messages need.
    pub fn derive(table: Option<&CustomerTable>) -> Attributes {
        let mut known = known_attributes();
        let mut taken: HashSet<String> = known.iter().map(|attribute| name_key(&attribute.id)).collect();
        let mut attributes = Vec::new();
        for (name, column_type) in table.into_iter().flat_map(CustomerTable::value_columns) {
            let attribute = match known.iter().position(|attribute| attribute.matches(name, column_type)) {
                Some(index) => known.remove(index),
                None => Attribute::new(name, column_type.kind(), &mut taken),
            };
            attributes.push(Attribute { column: Some(name.clone()), ..attribute });
        }
        attributes
            .extend(known.into_iter().filter(|attribute| ALWAYS_DECLARED.contains(&attribute.id.as_str())));
        Attributes(attributes)
    }

    /// The entries of the playbook's `tags`.
    pub fn declarations(&self) -> String {
        Vec::from_iter(self.0.iter().map(|attribute| attribute.declaration.as_str())).join("\n")
    }

    /// The mapping file. Names are written as JSON strings, which YAML reads as they are.
    pub fn mapping(&self, table: &CustomerTable) -> String {
        let mut lines = vec![
            "# For `rapport import tags --mapping`. To leave a column out, write `skip` after its name."
                .to_owned(),
            format!("customer: {}", json!(table.columns[table.id_column].0)),
        ];
        lines.extend(table.file.sheet.as_ref().map(|sheet| format!("sheet: {}", json!(sheet))));
        lines.push("columns:".to_owned());
        for Attribute { id, column, .. } in &self.0 {
            lines
                .extend(column.as_ref().map(|column| format!("  {}: {{tag: {}}}", json!(column), json!(id))));
        }
        lines.join("\n") + "\n"
    }

    /// Warnings about what the user must settle before an import or an SMS can succeed.
    pub fn check(&self, table: &CustomerTable, mapping: &str) -> Vec<String> {
        let fields =
            self.0.iter().map(|attribute| (attribute.id.clone(), FieldKind::from_tag_kind(attribute.kind)));
        let schema = TableSchema { declared_fields: fields.collect(), ..TableSchema::plain(RowKind::Tags) };
        let detected = Mapping::parse(mapping)
            .map_err(TableError::Format)
            .and_then(|mapping| Table::detect(&|| table.file.read(), table.text.clone(), &mapping, &schema));
        let mut warnings = Vec::from_iter(detected.err().map(|error| format!("before you import: {error}")));
        if self.0.iter().any(|attribute| attribute.id == "phone" && attribute.column.is_none()) {
            warnings.push(
                "no column became the attribute phone, which SMS need; if one has it, change the mapping"
                    .to_owned(),
            );
        }
        warnings
    }
}

impl Attribute {
    fn new(column: &str, kind: TagKind, taken: &mut HashSet<String>) -> Attribute {
        let id = attribute_id(column, |id| taken.contains(&name_key(id)));
        taken.insert(name_key(&id));
        // Quotes keep an id such as `null` a text, and the column's name is shown where the id has lost some of it.
        let text = if id == column { String::new() } else { format!(", text: {}", json!(column)) };
        let declaration = format!("  - {{id: {}, type: {}{text}}}", json!(id), kind.as_str());
        Attribute { id, kind, declaration, column: None }
    }

    fn matches(&self, column: &str, column_type: &ColumnType) -> bool {
        let key = name_key(column);
        let is_synonym = SYNONYMS.iter().any(|(id, names)| *id == self.id && names.contains(&key.as_str()));
        // A column `phone` with yes and no holds no numbers.
        let is_flag = self.kind == TagKind::Text && column_type.kind() == TagKind::Bool;
        (is_synonym || key == name_key(&self.id)) && column_type.fits(self.kind) && !is_flag
    }
}

/// The attributes that the recipes share. Enums are left out: a column may have other values, and the recipes also accept a string.
fn known_attributes() -> Vec<Attribute> {
    let parse = |line: &str| {
        let (id, rest) = line.strip_prefix("  - {id: ")?.split_once(", type: ")?;
        let kind = TagKind::from_name(rest.split([',', '}']).next()?)?;
        Some(Attribute { id: id.to_owned(), kind, declaration: line.to_owned(), column: None })
    };
    SHARED.lines().chain([LANGUAGE]).filter(|line| !line.contains("type: enum")).filter_map(parse).collect()
}

fn not_a_table() -> TableError {
    TableError::Format(
        "expected a table with a column for the customer's id and one for each attribute".to_owned(),
    )
}
