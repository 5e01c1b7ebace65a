//! Quotas, updated by compare-and-set (LWT). Units are leased in batches, so this is much rarer than a save.
//!
//! The read need not be serial, because the LWT validates it. An attempt with an unknown outcome is not retried: its units may be
//! lost, as the contract allows.

use super::{Scylla, outcome};
use crate::quota_store::window_end_ms;
use crate::{QUOTA_RETENTION_MS, QuotaLease, QuotaStore, StoreError, grantable};
use async_trait::async_trait;
use scylla::statement::prepared::PreparedStatement;

/// The maximum number of compare-and-set attempts under contention.
const TRIES_MAX: usize = 16;

impl Scylla {
    /// Returns `None` if the quota does not exist.
    async fn granted(&self, read: &PreparedStatement, name: &str) -> Result<Option<u64>, StoreError> {
        let response = self.client.read(read, (name,)).await?;
        let row = response.maybe_first_row::<(i64,)>()?;
        Ok(row.map(|(granted,)| granted as u64))
    }

    async fn set_granted(&self, name: &str, before: Option<u64>, granted: u64) -> Result<bool, StoreError> {
        let granted = i64::try_from(granted).map_err(|error| outcome::decode_error(&error))?;
        let ttl_s = window_end_ms(name).map_or(0, |end_ms| {
            let remaining_s = (end_ms / 1_000 - self.clock.now_s()).max(0) + QUOTA_RETENTION_MS / 1_000;
            self.clock.ttl_s(i32::try_from(remaining_s).unwrap_or(i32::MAX))
        });
        match before {
            None => {
                self.client.compare_and_set(&self.statements.put_first_quota, (name, granted, ttl_s)).await
            }
            Some(before) => {
                let values = (ttl_s, granted, name, before as i64);
                self.client.compare_and_set(&self.statements.put_quota, values).await
            }
        }
    }
}

#[async_trait]
impl QuotaStore for Scylla {
    async fn lease_quota(&self, lease: QuotaLease) -> Result<u64, StoreError> {
        for _ in 0..TRIES_MAX {
            let before = self.granted(&self.statements.committed_total, &lease.name).await?;
            let units = grantable(before.unwrap_or(0), &lease);
            if units == 0 || self.set_granted(&lease.name, before, before.unwrap_or(0) + units).await? {
                return Ok(units);
            }
        }
        Err(StoreError::Busy { waiting_max: TRIES_MAX })
    }

    async fn release_quota(&self, name: &str, units: u64) -> Result<(), StoreError> {
        for _ in 0..TRIES_MAX {
            let Some(before) = self.granted(&self.statements.committed_total, name).await? else {
                return Ok(());
            };
            if units == 0 || self.set_granted(name, Some(before), before.saturating_sub(units)).await? {
                return Ok(());
            }
        }
        Err(StoreError::Busy { waiting_max: TRIES_MAX })
    }

    async fn granted_quota(&self, name: &str) -> Result<u64, StoreError> {
        Ok(self.granted(&self.statements.total, name).await?.unwrap_or(0))
    }

    /// Scans the small table, for transfers only. Each quota is then read serially, to settle any LWT in progress.
    async fn totals(&self) -> Result<Vec<(String, u64)>, StoreError> {
        let response = self.client.read(&self.statements.totals, ()).await?;
        let names = response.rows::<(String,)>().map_err(|error| outcome::decode_error(&error))?;
        let mut totals = Vec::new();
        for name in names {
            let (name,) = name.map_err(|error| outcome::decode_error(&error))?;
            if let Some(granted) = self.granted(&self.statements.total, &name).await? {
                totals.push((name, granted));
            }
        }
        totals.sort_unstable();
        Ok(totals)
    }
}
