//! A file of many resources: a list of them, one a line, or lists under the names of their kinds. What names no kind is an offering.
//!
//! Leaves out where the file comes from, and whether its resources are sound.

use super::change::{CatalogueChange, ResourceEdit};
use super::resource::{ResourceKind, check_size, given_id};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use serde_json::value::RawValue;
use serde_json::{Deserializer, Map, Value as Json};
use std::collections::BTreeMap;

/// Bytes of the resources that make one edition: it is one value of the store.
const PART_BYTES: usize = 256 << 10;
/// Resources of one edition, since each grows by what is filled in.
const PART_MAX: usize = 1_000;
/// Resources of a file.
const ITEMS_MAX: usize = 1_000_000;

/// The resources of a file that are still to be taken.
#[derive(Debug, Default)]
pub struct ImportFile {
    /// Prices come before offerings, so that none is sold without its price. Of two with one id the later counts.
    items: BTreeMap<(ResourceKind, Name), Box<RawValue>>,
    count: usize,
    /// What is no resource, and why.
    pub mistakes: Vec<String>,
}

impl ImportFile {
    /// Reads all of it.
    ///
    /// # Errors
    /// It is no JSON, was cut off, or holds nothing or too much.
    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let mut file = ImportFile::default();
        for value in Deserializer::from_slice(bytes).into_iter::<&RawValue>() {
            let value = value.map_err(|error| format!("the file is not valid JSON: {error}"))?;
            for (kind, list) in lists(value) {
                for item in serde_json::from_str(list.get()).unwrap_or_else(|_| vec![list]) {
                    file.count += 1;
                    if file.count > ITEMS_MAX {
                        return Err(format!("the file has more than {ITEMS_MAX} resources; split it"));
                    }
                    if let Err(why) = file.add(kind, item) {
                        file.mistakes.push(format!("resource {} of the file: {why}", file.count));
                    }
                }
            }
        }
        if file.count == 0 { Err("the file holds no resource".to_owned()) } else { Ok(file) }
    }

    /// The changes for the next edition; `None` at the end.
    pub fn next_part(&mut self) -> Option<Vec<CatalogueChange>> {
        let (mut part, mut bytes) = (Vec::new(), 0);
        while bytes < PART_BYTES
            && part.len() < PART_MAX
            && let Some(((kind, id), item)) = self.items.pop_first()
        {
            bytes += item.get().len();
            let edit = ResourceEdit::Replace(serde_json::from_str(item.get()).unwrap_or_default());
            part.push(CatalogueChange { kind, id, edit, event: None });
        }
        Some(part).filter(|part| !part.is_empty())
    }

    fn add(&mut self, listed_as: ResourceKind, item: &RawValue) -> Result<(), String> {
        check_size(item)?;
        let said: Map<String, Json> = serde_json::from_str(item.get()).map_err(|_| "it must be an object")?;
        let text = |name: &str| said.get(name).and_then(Json::as_str);
        let kind = ["@type", "@baseType"].into_iter().find_map(|name| ResourceKind::read(text(name)?));
        let id = match (given_id(said.get("id"))?, text("name")) {
            (Some(id), _) => id.into(),
            // The same file again makes no second one.
            (None, Some(name)) => format!("c-{:016x}", CustomerId::hash_of(name)).into(),
            (None, None) => return Err("it has neither id nor name".to_owned()),
        };
        self.items.insert((kind.unwrap_or(listed_as), id), item.to_owned());
        Ok(())
    }
}

/// The lists of a value by their kinds. An offering has lists of categories and prices too, but also a name or an id.
fn lists(value: &RawValue) -> Vec<(ResourceKind, &RawValue)> {
    let named: BTreeMap<String, &RawValue> = serde_json::from_str(value.get()).unwrap_or_default();
    let lists: Vec<_> =
        named.iter().filter_map(|(name, list)| Some((ResourceKind::read(name)?, *list))).collect();
    match lists.is_empty() || named.contains_key("name") || named.contains_key("id") {
        true => vec![(ResourceKind::Offering, value)],
        false => lists,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_in_each_of_its_forms_and_prices_come_first() {
        let check = |text: &str, expected: &str| {
            let told = ImportFile::read(text.as_bytes()).map(|mut file| {
                let part = file.next_part().unwrap_or_default();
                let taken = part.iter().map(|change| format!("{:?} {}", change.kind, change.id));
                taken.chain(file.mistakes).collect::<Vec<_>>().join(", ")
            });
            assert_eq!(told.unwrap_or_else(|why| why), expected, "{text}");
        };
        check(r#"[{"id": "a"}, {"id": "b", "@type": "ProductOfferingPrice"}]"#, "Price b, Offering a");
        check("{\"id\": \"a\", \"category\": [{\"id\": \"c\"}]}\n{\"id\": \"a\"}\n", "Offering a");
        check(r#"{"productOffering": [{"id": "a"}], "category": [{"id": "c"}]}"#, "Category c, Offering a");
        check(r#"[{"id": "a"}, 7]"#, "Offering a, resource 2 of the file: it must be an object");
        check(r#"[{"id": "a"}"#, "the file is not valid JSON: EOF while parsing a list at line 1 column 12");
        check("[]", "the file holds no resource");
    }
}
