//! Problems of one node that every node reports. The node keeps rewriting a row that expires, so a healthy cluster writes nothing.

use crate::routing::Router;
use playbook::Timestamp;
use std::time::Duration;
use storage::{Row, RowRange, Store, StoreError};
use tokio::time::timeout;

/// How often a node writes its row while the problem lasts.
pub const SHARE_EVERY: Duration = Duration::from_secs(5);
/// A row outlives two writes that fail.
const ROW_TTL_MS: i64 = 15_000;
/// The status of a node is needed most when its store does not answer.
const READ_WAIT_MAX: Duration = Duration::from_millis(500);

/// The rows of one kind of problem, by node.
pub struct StatusRows {
    pub partition: &'static str,
}

impl StatusRows {
    /// Writes this node's row, unless it is standalone.
    pub async fn share(
        &self,
        store: &dyn Store,
        router: &Router,
        value: Vec<u8>,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        if router.peers().is_none() {
            return Ok(());
        }
        let row = Row {
            partition: self.partition.to_owned(),
            key: router.node().ownership().node().to_string(),
            version: now.ms() * 1_000,
            value,
            expires_at_ms: Some(now.ms() + ROW_TTL_MS),
        };
        store.write_rows(vec![row], now.ms()).await
    }

    /// The rows of the other nodes, if the store answers in time.
    pub async fn read_others(&self, store: &dyn Store, router: &Router, now: Timestamp) -> Vec<Row> {
        if router.peers().is_some()
            && let Ok(Ok(mut rows)) =
                timeout(READ_WAIT_MAX, store.rows(RowRange::all(self.partition), now.ms())).await
        {
            rows.retain(|row| row.key != router.node().ownership().node().as_str());
            return rows;
        }
        Vec::new()
    }
}
