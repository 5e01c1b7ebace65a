//! A cache of the definitions that customers still use from inactive playbooks: journey versions and removed offers.
//!
//! A look-up never waits. It records a miss, and the shard loads the definition and applies the command again.

use parking_lot::Mutex;
use playbook::removed_offers::RemovedOffer;
use playbook::{Journey, Name};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Definitions in the cache, a few kilobytes each. The earliest inserted are evicted.
const CACHED_MAX: usize = 8_192;

/// Identifies a [`Definition`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DefinitionKey {
    Journey { id: Name, version: Name },
    Offer(Name),
}

impl DefinitionKey {
    pub fn for_journey(journey: &Journey) -> Self {
        DefinitionKey::Journey { id: Name::clone(&journey.id), version: Name::clone(&journey.version) }
    }
}

impl fmt::Display for DefinitionKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DefinitionKey::Journey { id, version } => write!(formatter, "version {version} of journey {id}"),
            DefinitionKey::Offer(id) => write!(formatter, "removed offer {id}"),
        }
    }
}

/// A journey version, or the last terms of a removed offer.
#[derive(Clone, Debug)]
pub enum Definition {
    Journey(Arc<Journey>),
    Offer(Arc<RemovedOffer>),
}

impl Definition {
    fn key(&self) -> DefinitionKey {
        match self {
            Definition::Journey(journey) => DefinitionKey::for_journey(journey),
            Definition::Offer(removed) => DefinitionKey::Offer(Name::clone(&removed.offer.id)),
        }
    }
}

/// Copy-on-write. A clone starts without misses, so each turn sees only its own.
#[derive(Debug, Default)]
pub struct DefinitionCache {
    entries: Arc<BTreeMap<DefinitionKey, Entry>>,
    insertions: usize,
    misses: Mutex<Vec<DefinitionKey>>,
}

#[derive(Clone, Debug)]
struct Entry {
    definition: Definition,
    sequence: usize,
}

impl Clone for DefinitionCache {
    #[inline]
    fn clone(&self) -> Self {
        DefinitionCache {
            entries: Arc::clone(&self.entries),
            insertions: self.insertions,
            misses: Mutex::default(),
        }
    }
}

impl DefinitionCache {
    pub fn journey(&self, id: &Name, version: &Name) -> Option<&Arc<Journey>> {
        match self.get(DefinitionKey::Journey { id: Name::clone(id), version: Name::clone(version) })? {
            Definition::Journey(journey) => Some(journey),
            Definition::Offer(_) => None,
        }
    }

    pub fn offer(&self, id: &str) -> Option<&RemovedOffer> {
        match self.get(DefinitionKey::Offer(id.into()))? {
            Definition::Offer(removed) => Some(removed),
            Definition::Journey(_) => None,
        }
    }

    /// The cached versions of a journey.
    pub fn journey_versions<'a>(&'a self, id: &'a Name) -> impl Iterator<Item = &'a Arc<Journey>> {
        let first = DefinitionKey::Journey { id: Name::clone(id), version: "".into() };
        self.entries.range(first..).map_while(move |(_, entry)| match &entry.definition {
            Definition::Journey(journey) if journey.id == *id => Some(journey),
            _ => None,
        })
    }

    /// The keys that were looked up in vain since the last call.
    #[inline]
    pub fn take_misses(&self) -> Vec<DefinitionKey> {
        std::mem::take(&mut self.misses.lock())
    }

    pub(crate) fn contains(&self, definition: &Definition) -> bool {
        self.entries.contains_key(&definition.key())
    }

    /// Adds or replaces definitions.
    pub(crate) fn insert(&mut self, definitions: impl IntoIterator<Item = Definition>) {
        let entries = Arc::make_mut(&mut self.entries);
        for definition in definitions {
            self.insertions += 1;
            entries.insert(definition.key(), Entry { definition, sequence: self.insertions });
        }
        if entries.len() > CACHED_MAX {
            entries.retain(|_, entry| self.insertions - entry.sequence < CACHED_MAX);
        }
    }

    /// Drops offers that have returned to the playbook, because their terms may change there.
    pub(crate) fn remove_offers(&mut self, has_returned: impl Fn(&str) -> bool) {
        Arc::make_mut(&mut self.entries)
            .retain(|key, _| !matches!(key, DefinitionKey::Offer(id) if has_returned(id)));
    }

    fn get(&self, key: DefinitionKey) -> Option<&Definition> {
        if let Some(entry) = self.entries.get(&key) {
            return Some(&entry.definition);
        }
        let mut misses = self.misses.lock();
        if !misses.contains(&key) {
            misses.push(key);
        }
        None
    }
}
