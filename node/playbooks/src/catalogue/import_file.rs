//! Parses a bulk import: a JSON array of resources, one resource per line, or arrays keyed by kind. The default kind is offering.
//!
//! Fetching the file and validating its resources happen elsewhere.

use super::change::{CatalogueChange, ResourceEdit};
use super::resource::{ResourceKind, check_size, parse_id};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use serde::Deserializer as _;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use serde_json::{Deserializer, Map, Value as Json};
use std::collections::BTreeMap;
use std::fmt;

/// Target size of the batch that forms one catalogue version, which is stored as a unit.
const BATCH_BYTES: usize = 256 << 10;
/// Maximum resources per batch, since defaults enlarge each resource.
const BATCH_RESOURCES_MAX: usize = 1_000;
const FILE_RESOURCES_MAX: usize = 1_000_000;
/// Maximum error messages kept. Further errors are only counted.
const ERROR_MESSAGES_MAX: usize = 50;

/// The resources of a file that remain to be imported.
#[derive(Debug, Default)]
pub struct ImportFile {
    /// Prices sort before offerings, so that no offering is sold without its price. For duplicate ids, the last one wins.
    items: BTreeMap<(ResourceKind, Name), Box<RawValue>>,
    /// Errors for items that are not valid resources.
    pub errors: ImportErrors,
}

/// The resources that an import has refused.
#[derive(Debug, Default)]
pub struct ImportErrors {
    pub count: usize,
    /// The messages of the first errors.
    pub messages: Vec<String>,
}

impl ImportErrors {
    pub fn add(&mut self, error: fmt::Arguments<'_>) {
        self.count += 1;
        if self.messages.len() < ERROR_MESSAGES_MAX {
            self.messages.push(error.to_string());
        }
    }
}

impl ImportFile {
    /// Parses the whole file.
    ///
    /// # Errors
    /// The file is not JSON, is truncated, or has no resources or too many.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        // Nothing is parsed or copied before the whole file is known to be within the limit.
        let mut resources = Vec::new();
        for value in Deserializer::from_slice(bytes).into_iter::<&RawValue>() {
            let value = value.map_err(|error| format!("the file is not valid JSON: {error}"))?;
            for (kind, list) in lists_by_kind(value) {
                if list.get().starts_with('[') {
                    // The JSON is valid, so this fails only where the visitor stops early.
                    drop(list.deserialize_seq(ListVisitor { kind, resources: &mut resources }));
                } else {
                    resources.push((kind, list));
                }
                if resources.len() > FILE_RESOURCES_MAX {
                    return Err(format!("the file has more than {FILE_RESOURCES_MAX} resources; split it"));
                }
            }
        }
        if resources.is_empty() {
            return Err("the file holds no resource".to_owned());
        }
        let mut file = ImportFile::default();
        for (index, (kind, item)) in resources.into_iter().enumerate() {
            if let Err(error) = file.add(kind, item) {
                file.errors.add(format_args!("resource {} of the file: {error}", index + 1));
            }
        }
        Ok(file)
    }

    /// The changes for the next catalogue version; `None` at the end.
    pub fn next_batch(&mut self) -> Option<Vec<CatalogueChange>> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while bytes < BATCH_BYTES
            && batch.len() < BATCH_RESOURCES_MAX
            && let Some(((kind, id), item)) = self.items.pop_first()
        {
            bytes += item.get().len();
            let edit = ResourceEdit::Replace(serde_json::from_str(item.get()).unwrap_or_default());
            batch.push(CatalogueChange { kind, id, edit, event: None });
        }
        Some(batch).filter(|batch| !batch.is_empty())
    }

    fn add(&mut self, default_kind: ResourceKind, item: &RawValue) -> Result<(), String> {
        check_size(item)?;
        let fields: Map<String, Json> =
            serde_json::from_str(item.get()).map_err(|_| "it must be an object")?;
        let text = |name: &str| fields.get(name).and_then(Json::as_str);
        let kind = ["@type", "@baseType"].into_iter().find_map(|name| ResourceKind::parse(text(name)?));
        let id = match (parse_id(fields.get("id"))?, text("name")) {
            (Some(id), _) => id.into(),
            // A deterministic id keeps a repeated import from creating duplicates.
            (None, Some(name)) => format!("c-{:016x}", CustomerId::hash_of(name)).into(),
            (None, None) => return Err("it has neither id nor name".to_owned()),
        };
        self.items.insert((kind.unwrap_or(default_kind), id), item.to_owned());
        Ok(())
    }
}

/// Splits a top-level JSON value into its lists of resources.
fn lists_by_kind(value: &RawValue) -> Vec<(ResourceKind, &RawValue)> {
    let keyed_lists =
        value.get().starts_with('{').then(|| value.deserialize_map(KindsVisitor).ok()).flatten();
    keyed_lists.filter(|lists| !lists.is_empty()).unwrap_or_else(|| vec![(ResourceKind::Offering, value)])
}

/// Finds an object's fields that are named for a kind, and keeps no others.
struct KindsVisitor;

impl<'de> Visitor<'de> for KindsVisitor {
    type Value = Vec<(ResourceKind, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Self::Value, A::Error> {
        let mut lists = BTreeMap::new();
        let mut is_resource = false;
        while let Some((name, list)) = fields.next_entry::<String, &RawValue>()? {
            // An offering has lists of categories and prices too, but also a name or an id.
            is_resource |= name == "name" || name == "id";
            lists.extend(ResourceKind::parse(&name).map(|kind| (name.to_ascii_lowercase(), (kind, list))));
        }
        Ok(lists.into_values().filter(|_| !is_resource).collect())
    }
}

/// Collects a list's items, and stops at the first one beyond the limit.
struct ListVisitor<'a, 'de> {
    kind: ResourceKind,
    resources: &'a mut Vec<(ResourceKind, &'de RawValue)>,
}

impl<'de> Visitor<'de> for ListVisitor<'_, 'de> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while self.resources.len() <= FILE_RESOURCES_MAX
            && let Some(item) = items.next_element()?
        {
            self.resources.push((self.kind, item));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_in_each_of_its_forms_and_prices_come_first() {
        let check = |text: &str, expected: &str| {
            let result = ImportFile::parse(text.as_bytes()).map(|mut file| {
                let batch = file.next_batch().unwrap_or_default();
                let imported = batch.iter().map(|change| format!("{:?} {}", change.kind, change.id));
                imported.chain(file.errors.messages).collect::<Vec<_>>().join(", ")
            });
            assert_eq!(result.unwrap_or_else(|error| error), expected, "{text}");
        };
        check(r#"[{"id": "a"}, {"id": "b", "@type": "ProductOfferingPrice"}]"#, "Price b, Offering a");
        check("{\"id\": \"a\", \"category\": [{\"id\": \"c\"}]}\n{\"id\": \"a\"}\n", "Offering a");
        check(r#"{"productOffering": [{"id": "a"}], "category": [{"id": "c"}]}"#, "Category c, Offering a");
        check(r#"[{"id": "a"}, 7]"#, "Offering a, resource 2 of the file: it must be an object");
        check(r#"[{"id": "a"}"#, "the file is not valid JSON: EOF while parsing a list at line 1 column 12");
        check("[]", "the file holds no resource");
    }

    #[test]
    fn an_oversized_import_keeps_a_bounded_number_of_items_and_errors() {
        let list = |count: usize| format!("[{}0]", "0,".repeat(count - 1));
        let text = list(FILE_RESOURCES_MAX + 10);
        let mut resources = Vec::new();
        let visitor = ListVisitor { kind: ResourceKind::Offering, resources: &mut resources };
        assert!(Deserializer::from_str(&text).deserialize_seq(visitor).is_err());
        assert_eq!(resources.len(), FILE_RESOURCES_MAX + 1);
        assert_eq!(
            ImportFile::parse(text.as_bytes()).expect_err("too many"),
            "the file has more than 1000000 resources; split it"
        );
        let errors = ImportFile::parse(list(500).as_bytes()).expect("read").errors;
        assert_eq!((errors.count, errors.messages.len()), (500, ERROR_MESSAGES_MAX));
    }
}
