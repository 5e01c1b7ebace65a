//! The catalogue after a given number of changes. Resources are kept as JSON text, which takes far less memory than parsed values.

use super::resource::ResourceKind;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::sync::Arc;

/// All resources at one time.
#[derive(Clone, Debug, Default)]
pub struct CatalogueVersion {
    number: u64,
    sale_number: u64,
    offerings_in_use: usize,
    /// Set by the first change under `ClusterVersion::V5`, so that replays of earlier versions keep their prices.
    has_strict_prices: bool,
    /// Indexed by kind, then by id.
    entries: [BTreeMap<Name, Arc<CatalogueEntry>>; ResourceKind::ALL.len()],
}

/// The latest state of a resource, as stored in the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CatalogueEntry {
    pub kind: ResourceKind,
    pub id: Name,
    /// The catalogue version that introduced this state.
    #[serde(rename = "edition")]
    pub version: u64,
    /// Events before this time are ignored as late.
    pub at: Timestamp,
    /// The ids of the resource's most recent events, for deduplication.
    #[serde(rename = "heard")]
    pub seen_events: Vec<String>,
    /// Whether decisions use the resource.
    pub is_on_sale: bool,
    /// `None` if the resource was deleted.
    pub body: Option<Box<RawValue>>,
    /// The cluster version when it was written, which limits its rules and texts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_version: Option<u16>,
    /// Set for an offering that is no longer on sale. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retirement: Option<Retirement>,
}

/// Since `ClusterVersion::V4`: an offering as it was when it left the sale. Later changes keep it, even a deletion, since customers still
/// own the product.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Retirement {
    pub at: Timestamp,
    pub body: Box<RawValue>,
}

impl CatalogueEntry {
    /// The resource, unless it was deleted.
    pub fn resource(&self) -> Option<Json> {
        serde_json::from_str(self.body.as_ref()?.get()).ok()
    }
}

impl CatalogueVersion {
    /// Counts from 1; 0 is the empty catalogue.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// The number of the latest version, up to this one, that changed what is on sale.
    pub fn sale_number(&self) -> u64 {
        self.sale_number
    }

    /// Whether any offering is on sale or retired.
    pub fn has_offerings_in_use(&self) -> bool {
        self.offerings_in_use > 0
    }

    /// Whether offerings take only live prices that charge.
    pub(super) fn has_strict_prices(&self) -> bool {
        self.has_strict_prices
    }

    /// The latest entry of a resource, which may be a tombstone.
    pub fn entry(&self, kind: ResourceKind, id: &str) -> Option<&CatalogueEntry> {
        self.entries[kind as usize].get(id).map(|entry| &**entry)
    }

    /// All entries of a kind, ordered by id.
    pub fn entries(&self, kind: ResourceKind) -> impl ExactSizeIterator<Item = &CatalogueEntry> {
        self.entries[kind as usize].values().map(|entry| &**entry)
    }

    pub(super) fn all_entries(&self) -> impl Iterator<Item = &Arc<CatalogueEntry>> {
        self.entries.iter().flat_map(BTreeMap::values)
    }

    /// Rebuilds a version from a snapshot.
    pub(super) fn restore(
        number: u64,
        sale_number: u64,
        entries: Vec<Arc<CatalogueEntry>>,
    ) -> CatalogueVersion {
        let mut version = CatalogueVersion::default();
        version.advance(entries);
        CatalogueVersion { number, sale_number, ..version }
    }

    /// Applies one change, which yields the next version.
    pub(super) fn advance(&mut self, entries: Vec<Arc<CatalogueEntry>>) {
        self.number += 1;
        for entry in entries {
            let kind = entry.kind;
            let is_on_sale = entry.is_on_sale;
            let is_retired = entry.retirement.is_some();
            let turns_strict = !self.has_strict_prices && entry.cluster_version >= Some(ClusterVersion::V5.0);
            self.has_strict_prices |= turns_strict;

            let before = self.entries[kind as usize].insert(Name::clone(&entry.id), entry);
            let was_retired = before.as_ref().is_some_and(|before| before.retirement.is_some());
            let was_on_sale = before.is_some_and(|before| before.is_on_sale);
            if is_on_sale
                || was_on_sale
                || is_retired != was_retired
                || turns_strict && self.offerings_in_use > 0
            {
                self.sale_number = self.number;
            }
            if kind == ResourceKind::Offering {
                self.offerings_in_use += usize::from(is_on_sale || is_retired);
                self.offerings_in_use -= usize::from(was_on_sale || was_retired);
            }
        }
    }
}
