//! This process's cache of all log heads.
//!
//! One request reads all heads. The cache stays valid while no log is written, so idle readers make no requests.

use super::{Head, SharedLog, lock};
use crate::{LogInfo, StoreError};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// The age at which the cache is refreshed anyway, in case a notification was lost.
pub(super) const CACHE_AGE_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Directory {
    /// Each log's head, and when that version was first seen.
    pub heads: BTreeMap<u32, (Head, Instant)>,
    /// The highest watermark that is known to be stored.
    pub highest_us: i64,
    /// The value of `highest_us` when the last read started. A log that was inactive in that read can append only after this offset,
    /// because its writer reads the heads after opening it.
    pub ordered_us: i64,
    /// When the last read began.
    pub read_at: Option<Instant>,
    /// Notifications received, and how many of them the last read covers.
    changes: (u64, u64),
}

impl Directory {
    /// The lowest watermark of the logs that are active.
    pub fn lowest_active_us(&self) -> Option<i64> {
        self.heads.values().filter(|(head, _)| head.is_active()).map(|(head, _)| head.watermark_us).min()
    }

    fn merge(&mut self, head: Head) {
        self.highest_us = self.highest_us.max(head.watermark_us);
        self.insert(head);
    }

    /// Caches a head that may not be stored yet.
    pub fn insert(&mut self, head: Head) {
        if self.heads.get(&head.log).is_none_or(|(cached, _)| cached.version() < head.version()) {
            self.heads.insert(head.log, (head, Instant::now()));
        }
    }
}

impl SharedLog<'_> {
    /// See [`FactLog::fact_logs`](crate::FactLog::fact_logs).
    pub async fn logs(self) -> Result<Vec<LogInfo>, StoreError> {
        self.refresh_if_older(CACHE_AGE_MAX).await?;
        let heads: Vec<Head> =
            lock(&self.state.directory).heads.values().map(|(head, _)| head.clone()).collect();
        let info = |head: Head| {
            let head = self.local_head(head.log).unwrap_or(head);
            let log = head.log;
            let last_us = head.last_us;
            let watermark_us = head.delayed_from_us();
            LogInfo { log, writer: Some(head.writer).filter(|node| !node.is_empty()), last_us, watermark_us }
        };
        Ok(heads.into_iter().map(info).collect())
    }

    /// Marks the cache as stale after another node has opened or freed a log.
    pub fn invalidate(self) {
        lock(&self.state.directory).changes.0 += 1;
    }

    pub(super) async fn refresh_if_older(self, age_max: Duration) -> Result<(), StoreError> {
        let requested_at = Instant::now();
        let is_fresh = || {
            let directory = lock(&self.state.directory);
            directory.changes.0 == directory.changes.1
                && directory.read_at.is_some_and(|read_at| read_at + age_max > requested_at)
        };
        if is_fresh() {
            return Ok(());
        }
        let _guard = self.state.refresh_lock.lock().await;
        if is_fresh() { Ok(()) } else { self.refresh().await }
    }

    pub(super) async fn refresh(self) -> Result<(), StoreError> {
        let (started_at, highest_before_us, changes) = {
            let directory = lock(&self.state.directory);
            (Instant::now(), directory.highest_us, directory.changes.0)
        };
        let (heads, highest_us) = self.store.heads(None).await?;
        self.renew_lease(&heads, started_at);
        let mut directory = lock(&self.state.directory);
        heads.into_iter().for_each(|head| directory.merge(head));
        directory.highest_us = directory.highest_us.max(highest_us);
        directory.ordered_us = directory.ordered_us.max(highest_before_us);
        directory.read_at = directory.read_at.max(Some(started_at));
        directory.changes.1 = directory.changes.1.max(changes);
        Ok(())
    }

    pub(super) async fn put_head(self, head: &Head) -> Result<(), StoreError> {
        self.store.put_head(head).await?;
        lock(&self.state.directory).merge(head.clone());
        Ok(())
    }

    /// Returns a log's cached head. A log that was never written is free.
    pub(super) fn cached_head(self, log: u32) -> Head {
        let cached = lock(&self.state.directory).heads.get(&log).map(|(head, _)| head.clone());
        cached.unwrap_or(Head { log, ..Head::default() })
    }
}
