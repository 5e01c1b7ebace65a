//! The catalogue after so many changes. Resources are kept as text, which takes a fraction of the memory.

use super::resource::ResourceKind;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::sync::Arc;

/// All resources at one time.
#[derive(Clone, Debug, Default)]
pub struct Edition {
    number: u64,
    sale_number: u64,
    offerings_on_sale: usize,
    /// By kind and id.
    entries: [BTreeMap<Name, Arc<CatalogueEntry>>; ResourceKind::ALL.len()],
}

/// What was said last of a resource, as the log has it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CatalogueEntry {
    pub kind: ResourceKind,
    pub id: Name,
    /// The edition that brought it.
    pub edition: u64,
    /// An event from before this is late.
    pub at: Timestamp,
    /// The ids of the last events about it.
    pub heard: Vec<String>,
    /// Whether decisions go by it.
    pub is_on_sale: bool,
    /// `None`: it was deleted.
    pub body: Option<Box<RawValue>>,
    /// The cluster version when it was written, which limits its rules and texts. Since `ClusterVersion::V2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_version: Option<u16>,
}

impl CatalogueEntry {
    /// The resource, unless it was deleted.
    pub fn resource(&self) -> Option<Json> {
        serde_json::from_str(self.body.as_ref()?.get()).ok()
    }
}

impl Edition {
    /// Counts from 1; 0 is the empty catalogue.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// The last edition up to this one that changed what is on sale.
    pub fn sale_number(&self) -> u64 {
        self.sale_number
    }

    /// How many offerings are on sale.
    pub fn offerings_on_sale(&self) -> usize {
        self.offerings_on_sale
    }

    /// What was said last of a resource, which may be its deletion.
    pub fn entry(&self, kind: ResourceKind, id: &str) -> Option<&CatalogueEntry> {
        self.entries[kind as usize].get(id).map(|entry| &**entry)
    }

    /// The same of all of a kind, in the order of their ids.
    pub fn entries(&self, kind: ResourceKind) -> impl ExactSizeIterator<Item = &CatalogueEntry> {
        self.entries[kind as usize].values().map(|entry| &**entry)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<CatalogueEntry>> {
        self.entries.iter().flat_map(BTreeMap::values)
    }

    /// The edition of a snapshot.
    pub(super) fn restore(number: u64, sale_number: u64, entries: Vec<Arc<CatalogueEntry>>) -> Edition {
        let mut edition = Edition::default();
        edition.advance(entries);
        Edition { number, sale_number, ..edition }
    }

    /// Becomes the next edition.
    pub(super) fn advance(&mut self, entries: Vec<Arc<CatalogueEntry>>) {
        self.number += 1;
        for entry in entries {
            let (kind, is_on_sale) = (entry.kind, entry.is_on_sale);
            let before = self.entries[kind as usize].insert(Name::clone(&entry.id), entry);
            let was_on_sale = before.is_some_and(|before| before.is_on_sale);
            if is_on_sale || was_on_sale {
                self.sale_number = self.number;
            }
            if kind == ResourceKind::Offering {
                self.offerings_on_sale += usize::from(is_on_sale);
                self.offerings_on_sale -= usize::from(was_on_sale);
            }
        }
    }
}
