//! The built-in blocklist: why an address is on it, and how entries are lifted.
//!
//! An entry keeps each of its causes with the version, and so the time, at which it was added: `stopped@17… bounced`. A cause without a
//! version has that of the entry. A [`SuppressionLift`] rewrites no entry, because look-ups ignore the causes that it covers.

use super::{AddressEntry, Addresses, Partition, REMOVED, VERSIONS_PER_MS, change_name, stored_forms};
use node_runtime::routing::Router;
use node_web::error::Problem;
use playbook::Timestamp;
use playbook::addresses::SUPPRESSION;
use serde::{Deserialize, Serialize};
use storage::StoreError;

/// Every node holds all lifts, and compares each listed address with them.
const LIFTS_MAX: usize = 256;
const OBJECTIONS: [SuppressionCause; 2] = [SuppressionCause::Stopped, SuppressionCause::Erased];

playbook::string_enum! {
    /// Why an address is on the built-in list.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum SuppressionCause {
        /// A hard bounce: nothing is sent there.
        Bounced = "bounced",
        /// A spam complaint: no marketing is sent there.
        Complained = "complained",
        /// A STOP reply. START lifts it.
        Stopped = "stopped",
        /// The objection of an erased customer. Since `ClusterVersion::V7`.
        Erased = "erased",
    }
}

/// Cancels all suppressions of one cause that were added in a time range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuppressionLift {
    pub cause: SuppressionCause,
    pub from_ms: i64,
    /// Exclusive.
    pub to_ms: i64,
}

impl SuppressionLift {
    /// Adds this lift to `lifts`, merging it with those that it overlaps.
    pub(super) fn add_to(mut self, lifts: &mut Vec<SuppressionLift>) -> Result<(), Problem> {
        lifts.retain(|other| {
            let overlaps =
                other.cause == self.cause && other.from_ms <= self.to_ms && self.from_ms <= other.to_ms;
            if overlaps {
                self.from_ms = self.from_ms.min(other.from_ms);
                self.to_ms = self.to_ms.max(other.to_ms);
            }
            !overlaps
        });
        if lifts.len() >= LIFTS_MAX {
            let detail = format!(
                "{LIFTS_MAX} separate periods are already lifted; extend this one to overlap an earlier one"
            );
            return Err(Problem::conflict("too_many_lifts", detail));
        }
        lifts.push(self);
        Ok(())
    }

    fn covers(&self, name: &str, version: i64) -> bool {
        name == self.cause.as_str() && (self.from_ms..self.to_ms).contains(&(version / VERSIONS_PER_MS))
    }
}

/// The causes that keep an address on the list, each with its version.
#[derive(Default)]
pub(super) struct SuppressionCauses(Vec<(String, i64)>);

impl SuppressionCauses {
    pub fn from_partitions(partitions: &[Partition], lifts: &[SuppressionLift]) -> SuppressionCauses {
        let entries = partitions.iter().filter_map(|(_, entries)| latest(entries));
        let tokens = entries.flat_map(|entry| entry.value.split(' ').map(move |token| (entry, token)));
        let causes = tokens.filter_map(|(entry, token)| {
            let (name, version) = token.split_once('@').unwrap_or((token, ""));
            let version = version.parse().unwrap_or(entry.version);
            let is_effective = name != REMOVED && !lifts.iter().any(|lift| lift.covers(name, version));
            is_effective.then(|| (name.to_owned(), version))
        });
        let mut causes: Vec<_> = causes.collect();
        causes.sort_unstable();
        causes.dedup();
        SuppressionCauses(causes)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has(&self, cause: SuppressionCause) -> bool {
        self.0.iter().any(|(name, _)| name == cause.as_str())
    }

    /// When this cause was last added, if there is no other.
    pub fn added_at(&self, cause: SuppressionCause) -> Option<Timestamp> {
        let latest = self.0.iter().map(|(_, version)| Timestamp::from_ms(version / VERSIONS_PER_MS)).max();
        latest.filter(|_| self.0.iter().all(|(name, _)| name == cause.as_str()))
    }

    /// The value of an entry with these causes and a new one.
    fn encode(&self, added: Option<SuppressionCause>) -> String {
        let mut tokens: Vec<String> =
            self.0.iter().map(|(name, version)| format!("{name}@{version}")).collect();
        tokens.extend(added.map(|cause| cause.as_str().to_owned()));
        if tokens.is_empty() { REMOVED.to_owned() } else { tokens.join(" ") }
    }
}

impl Addresses {
    /// Puts an address on the built-in list. Returns whether its entry changed, which is always true for an objection because its time is
    /// recorded. A STOP and an erasure replace each other, or else neither could be lifted.
    pub async fn suppress(
        &self,
        router: &Router,
        address: &str,
        cause: SuppressionCause,
    ) -> Result<bool, Problem> {
        let (keys, mut causes, version) = self.read_suppression(router, address).await?;
        if OBJECTIONS.contains(&cause) {
            causes.0.retain(|(name, _)| OBJECTIONS.iter().all(|objection| name != objection.as_str()));
        } else if causes.has(cause) {
            return Ok(false);
        }
        self.write_change(router, SUPPRESSION, &causes.encode(Some(cause)), version, &keys).await?;
        Ok(true)
    }

    /// Reverts a STOP. Returns whether that took the address off the built-in list.
    pub async fn lift_stop(&self, router: &Router, address: &str) -> Result<bool, Problem> {
        Ok(self.lift_cause(router, address, SuppressionCause::Stopped, Timestamp::MAX).await?
            || self.lift_cause(router, address, SuppressionCause::Erased, Timestamp::MAX).await?)
    }

    /// Removes a cause unless it was added after `until`. Returns whether that took the address off the built-in list.
    pub(super) async fn lift_cause(
        &self,
        router: &Router,
        address: &str,
        cause: SuppressionCause,
        until: Timestamp,
    ) -> Result<bool, Problem> {
        let (keys, mut causes, version) = self.read_suppression(router, address).await?;
        let count = causes.0.len();
        causes.0.retain(|(name, added)| name != cause.as_str() || added / VERSIONS_PER_MS > until.ms());
        if causes.0.len() == count {
            return Ok(false);
        }
        self.write_change(router, SUPPRESSION, &causes.encode(None), version, &keys).await?;
        Ok(causes.is_empty())
    }

    /// The partitions to write for an address, its causes, and a version for its next entry that no lift covers.
    async fn read_suppression(
        &self,
        router: &Router,
        address: &str,
    ) -> Result<(Vec<String>, SuppressionCauses, i64), StoreError> {
        let states = self.lists.cached().await?;
        let mut partitions = self.read_partitions(&stored_forms(router, address)).await?;
        let primary_key = partitions[0].0.clone();
        partitions.retain(|(key, entries)| *key == primary_key || latest(entries).is_some());
        let lift_versions = states.lifts.iter().map(|lift| lift.to_ms.saturating_mul(VERSIONS_PER_MS));
        let entry_versions = partitions.iter().filter_map(|(_, entries)| Some(latest(entries)?.version));
        let version = self.next_version(lift_versions.chain(entry_versions).max().unwrap_or(0));
        let causes = SuppressionCauses::from_partitions(&partitions, &states.lifts);
        Ok((partitions.into_iter().map(|(key, _)| key).collect(), causes, version))
    }
}

fn latest(entries: &[AddressEntry]) -> Option<&AddressEntry> {
    let name = change_name(SUPPRESSION);
    entries.iter().filter(|entry| entry.name == name).max_by_key(|entry| entry.version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lifts_are_bounded_and_merge_where_they_overlap() {
        let lift = |from_ms, to_ms| SuppressionLift { cause: SuppressionCause::Bounced, from_ms, to_ms };
        let mut lifts = Vec::new();
        let added = (0..300).filter(|n| lift(10 * n, 10 * n + 5).add_to(&mut lifts).is_ok()).count();
        assert_eq!(added, LIFTS_MAX);
        assert!(lift(12, 9_000).add_to(&mut lifts).is_ok());
        assert_eq!(lifts, [lift(0, 5), lift(10, 9_000)]);
    }
}
