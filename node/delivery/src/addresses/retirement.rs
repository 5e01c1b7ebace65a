//! Frees a recycled address of its former holder's entries. Registers, complaints and entries newer than the retirement stay.
//!
//! All calls are idempotent, and take a normalized address.

use super::{AddressEntry, Addresses, SuppressionCause, stored_forms};
use actors::serving::address_book::AddressBook;
use node_runtime::routing::Router;
use node_web::error::Problem;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;

/// The key of the entry with the time of the latest retirement.
const RETIRED: &str = "retired";

impl Addresses {
    /// Records that the customer with these ids lost the address, and lifts its earlier bounces.
    pub async fn retire(
        &self,
        router: &Router,
        address: &str,
        ids: &[CustomerId],
        at: Timestamp,
    ) -> Result<(), Problem> {
        let key = self.partition_key(address).await?;
        let entries = self.entries(&key).await?;
        if retired_at(&entries) < Some(at) {
            let version = find_entry(&entries).map_or(0, |entry| entry.version);
            self.write(key, RETIRED.into(), &at.ms().to_string(), version).await?;
        }
        for form in stored_forms(router, address) {
            self.forget_recipient(&form, ids).await?;
        }
        self.lift_cause(router, address, SuppressionCause::Bounced, at).await.map(drop)
    }

    /// Lifts the STOP of a former holder, now that another customer has the address. Does nothing unless it was retired.
    pub async fn reassign(&self, router: &Router, address: &str) -> Result<(), Problem> {
        let entries = self.entries(&self.partition_key(address).await?).await?;
        let Some(at) = retired_at(&entries) else { return Ok(()) };
        self.lift_cause(router, address, SuppressionCause::Stopped, at).await.map(drop)
    }

    /// Reverts the retirement at this time, because the address returns to the customer who lost it then.
    pub async fn revert_retirement(&self, address: &str, at: Timestamp) -> Result<(), Problem> {
        let key = self.partition_key(address).await?;
        let entries = self.entries(&key).await?;
        if let Some(entry) = find_entry(&entries).filter(|_| retired_at(&entries) == Some(at)) {
            self.write(key, RETIRED.into(), "", entry.version).await?;
        }
        Ok(())
    }
}

pub(super) fn retired_at(entries: &[AddressEntry]) -> Option<Timestamp> {
    find_entry(entries)?.value.parse().ok().map(Timestamp::from_ms)
}

fn find_entry(entries: &[AddressEntry]) -> Option<&AddressEntry> {
    entries.iter().find(|entry| entry.name == RETIRED)
}
