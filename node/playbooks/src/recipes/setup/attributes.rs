//! Derives a playbook's attributes and an import mapping from the columns of a table.
//!
//! A column that matches an attribute of the recipes gets their declaration. Any other gets an id that no recipe uses.

use super::Inputs;
use super::customer_table::CustomerTable;
use super::plans::present::is_plan_tag;
use crate::recipes::SHARED;
use node_tables::column_plan::TableSchema;
use node_tables::column_types::ColumnType;
use node_tables::fields::{FieldKind, RowKind, name_key};
use node_tables::ids::attribute_id;
use node_tables::proposal::{ProposedMapping, usual_attribute};
use playbook::TagKind;
use serde_json::{Value as Json, json};
use std::collections::{HashMap, HashSet};

/// The attribute of `languages.tag`, which no recipe declares.
const LANGUAGE: &str = "  - {id: language, type: string, personalises: true}";
/// Channels and texts need these attributes, so they are declared even without a column.
const ALWAYS_DECLARED: [&str; 4] = ["phone", "email", "first_name", "language"];

/// The attributes of a new playbook.
pub struct Attributes(Vec<Attribute>);

struct Attribute {
    id: String,
    kind: TagKind,
    /// Its line in the playbook.
    declaration: String,
    column: Option<String>,
    /// Why it is a text, if that is surprising.
    reason: Option<String>,
}

impl Attributes {
    /// Only those that messages need.
    pub fn without_table() -> Attributes {
        Attributes(Vec::new()).with_addresses()
    }

    /// An attribute for each column.
    pub fn guess(table: &CustomerTable, is_reserved: &dyn Fn(&str) -> bool) -> Attributes {
        let mut known = known_attributes();
        let mut taken: HashSet<String> = known.iter().map(|attribute| name_key(&attribute.id)).collect();
        // In a mapping, this target stands for the id.
        taken.insert("customer".to_owned());
        let mut attributes = Vec::new();
        for (name, column_type) in table.value_columns() {
            let attribute = match known.iter().position(|attribute| attribute.matches(name, column_type)) {
                Some(index) => known.remove(index),
                None => {
                    let id = attribute_id(name, |id| {
                        taken.contains(&name_key(id)) || is_reserved(&id.replace('-', "_"))
                    });
                    taken.insert(name_key(&id));
                    Attribute::new(id, name, column_type.kind())
                }
            };
            attributes.push(attribute.with_column(name));
        }

        // An id such as the MSISDN is an address too, unless another column has that address.
        let (name, column_type) = table.id();
        let addresses =
            known.into_iter().filter(|attribute| ALWAYS_DECLARED.contains(&attribute.id.as_str()));
        let in_id = addresses.filter(|attribute| attribute.matches(name, column_type));
        attributes.extend(in_id.map(|attribute| attribute.with_column(name)));
        Attributes(attributes)
    }

    /// The tags that the mapping sets, and those that messages need.
    pub fn from_mapping(table: &CustomerTable, mapping: &ProposedMapping, inputs: &Inputs) -> Attributes {
        let mut known = known_attributes();
        let mut attributes = Vec::new();
        for (index, rule) in mapping.rules.iter().enumerate() {
            let Some(id) = mapping.target(index).filter(|id| *id != "as_of") else { continue };
            let (name, column_type) = table.column(index);
            if inputs.has_plans() && is_plan_tag(id) {
                attributes.push(Attribute::present_plan(id).with_column(name));
                continue;
            }

            let stated = stated_kind(rule);
            let fits = |kind| stated.map_or(column_type.fits(kind), |stated| stated == kind);
            let attribute =
                match known.iter().position(|attribute| attribute.id == id && fits(attribute.kind)) {
                    Some(index) => known.remove(index),
                    None => Attribute {
                        reason: column_type.reason_for_text().filter(|_| stated.is_none()),
                        ..Attribute::new(id.to_owned(), name, stated.unwrap_or(column_type.kind()))
                    },
                };
            attributes.push(attribute.with_column(name));
        }
        Attributes(attributes).with_addresses()
    }

    fn with_addresses(mut self) -> Attributes {
        let mut missing = known_attributes();
        missing.retain(|known| {
            ALWAYS_DECLARED.contains(&known.id.as_str())
                && self.0.iter().all(|attribute| attribute.id != known.id)
        });
        self.0.append(&mut missing);
        self
    }

    /// A line for each column that becomes an attribute.
    pub fn choices(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for Attribute { id, kind, column, reason, .. } in &self.0 {
            let Some(column) = column else { continue };
            let reason = reason.as_ref().map(|reason| format!(", because {reason}")).unwrap_or_default();
            lines.push(format!("column {column}: attribute {id} of type {}{reason}", kind.as_str()));
        }
        lines
    }

    /// The outbound channels for which the customers have addresses.
    pub fn channels(&self) -> Vec<&'static str> {
        let has_column =
            |id: &str| self.0.iter().any(|attribute| attribute.id == id && attribute.column.is_some());
        let channels = [("email", "email"), ("phone", "sms")].into_iter();
        channels.filter(|(id, _)| has_column(id)).map(|(_, channel)| channel).collect()
    }

    /// The entries of the playbook's `tags`.
    pub fn declarations(&self) -> String {
        Vec::from_iter(self.0.iter().map(|attribute| attribute.declaration.as_str())).join("\n")
    }

    pub fn mapping(&self, table: &CustomerTable) -> ProposedMapping {
        let schema = self.schema();
        let ids: HashMap<&String, &str> = self
            .0
            .iter()
            .filter_map(|attribute| Some((attribute.column.as_ref()?, &*attribute.id)))
            .collect();

        let mut mapping = ProposedMapping::empty(&table.export, RowKind::Tags);
        mapping.id = Some(table.id_column.index);
        let hint = if table.id_column.is_guess { " (a guess; --id COLUMN names another)" } else { "" };
        mapping.notes.push(format!("column {}: the customer's id{hint}", table.id().0));

        for (name, rule) in table.export.columns().iter().zip(&mut mapping.rules) {
            // An export has all that is known, so an empty cell says that an earlier value no longer holds.
            if let Some(id) = ids.get(name) {
                *rule = json!({"tag": id, "empty": "unset"});
            } else if schema.field(name) == Some("as_of") {
                *rule = json!({"tag": "as_of"});
            }
        }
        mapping
    }

    /// Settles the mapping's formats, and warns of what the user must settle before an import or an SMS can succeed.
    pub fn check(&self, table: &CustomerTable, mapping: &mut ProposedMapping) -> Vec<String> {
        let doubt =
            table.id_doubt.map(|doubt| format!("column {}, the customer's id, {doubt}", table.id().0));
        let mut warnings = Vec::from_iter(doubt);
        if self.0.iter().any(|attribute| attribute.column.is_some()) {
            let error = mapping.settle_formats(&table.export, &self.schema()).err();
            warnings.extend(error.map(|error| format!("before you import: {error}")));
        }
        if self.0.iter().any(|attribute| attribute.id == "phone" && attribute.column.is_none()) {
            warnings.push(
                "no column became the attribute phone, which SMS need; if one has it, change the mapping"
                    .to_owned(),
            );
        }
        warnings
    }

    pub fn schema(&self) -> TableSchema {
        let fields =
            self.0.iter().map(|attribute| (attribute.id.clone(), FieldKind::from_tag_kind(attribute.kind)));
        let defaults = vec![("source", "setup".to_owned())];
        TableSchema { declared_fields: fields.collect(), defaults, ..TableSchema::plain(RowKind::Tags) }
    }
}

/// The type that a column's `as` or `values` give its cells.
fn stated_kind(rule: &Json) -> Option<TagKind> {
    match (rule["as"].as_str(), rule["values"].as_object().and_then(|values| values.values().next())) {
        (Some("text"), _) | (None, Some(Json::String(_))) => Some(TagKind::Text),
        (Some(name), _) => TagKind::from_name(name),
        (None, Some(Json::Bool(_))) => Some(TagKind::Bool),
        (None, value) => value.map(|_| TagKind::Number),
    }
}

impl Attribute {
    fn new(id: String, column: &str, kind: TagKind) -> Attribute {
        // Quotes keep an id such as `null` a text, and the column's name is shown where the id has lost some of it.
        let text = if id == column { String::new() } else { format!(", text: {}", json!(column)) };
        let declaration = format!("  - {{id: {}, type: {}{text}}}", json!(id), kind.as_str());
        Attribute { id, kind, declaration, column: None, reason: None }
    }

    fn present_plan(id: &str) -> Attribute {
        Attribute {
            id: id.to_owned(),
            kind: TagKind::Text,
            declaration: format!("  - {{id: {id}, type: string, owns: true}}"),
            column: None,
            reason: Some("it names the plan that the customer holds".to_owned()),
        }
    }

    /// No reason or script names a column of the customers' table until the user writes a reason for it.
    fn with_column(self, column: &str) -> Attribute {
        let keys = self.declaration.strip_suffix('}').unwrap_or(&self.declaration);
        // Only a recipe's attribute has a reason, as its last key.
        let keys = keys.split_once(", reason: \"").map_or(keys, |(others, _)| others);
        Attribute {
            declaration: format!("{keys}, explain: false}}"),
            column: Some(column.to_owned()),
            ..self
        }
    }

    fn matches(&self, column: &str, column_type: &ColumnType) -> bool {
        let key = name_key(column);
        let is_synonym = usual_attribute(column) == Some(&self.id);
        // A column `phone` with yes and no holds no numbers.
        let is_flag =
            self.kind == TagKind::Text && !column_type.is_empty() && column_type.fits(TagKind::Bool);
        (is_synonym || key == name_key(&self.id)) && column_type.fits(self.kind) && !is_flag
    }
}

/// The attributes that the recipes share. Enums are left out: a column may have other values, and the recipes also accept a string.
fn known_attributes() -> Vec<Attribute> {
    let parse = |line: &str| {
        let (id, rest) = line.strip_prefix("  - {id: ")?.split_once(", type: ")?;
        let kind = TagKind::from_name(rest.split([',', '}']).next()?)?;
        Some(Attribute { id: id.to_owned(), kind, declaration: line.to_owned(), column: None, reason: None })
    };
    SHARED.lines().chain([LANGUAGE]).filter(|line| !line.contains("type: enum")).filter_map(parse).collect()
}
