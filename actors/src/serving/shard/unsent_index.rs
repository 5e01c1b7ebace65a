//! The index of customers who have unsent messages: one plain row each, which expires with the customer's newest such message.
//!
//! A row is written before the save that needs it, so none is missing. Readers load the customer, so an extra row is harmless.

use crate::serving::call::CustomerCall;
use crate::serving::error::TurnError;
use crate::serving::shard::Shard;
use crate::serving::shard::turn::{as_not_applied, to_turn_error, with_store_timeout};
use playbook::base::customer_id::CustomerId;
use playbook::base::limits::UNSENT_RETENTION_MS;
use storage::Row;

/// The number of partitions. Each stays below 100,000 rows even if a campaign to 25 million customers fails entirely.
pub const BUCKET_COUNT: u32 = 256;

/// The partition name for a bucket.
pub fn partition(bucket: u32) -> String {
    format!("unsent/{bucket}")
}

/// A customer's row. The id is only in its value, since a key outlasts an erasure as a tombstone.
pub fn row(customer: &CustomerId, now_ms: i64) -> Row {
    let hash = customer.hash64();
    Row {
        partition: partition((hash % u64::from(BUCKET_COUNT)) as u32),
        key: format!("{hash:016x}"),
        version: now_ms.saturating_mul(1_000).max(1),
        value: customer.as_str().into(),
        expires_at_ms: Some(now_ms.saturating_add(UNSENT_RETENTION_MS)),
    }
}

impl Shard {
    pub(super) async fn index_unsent(&self, call: &CustomerCall) -> Result<(), TurnError> {
        let now_ms = (self.shared.clock)().ms();
        let write =
            self.shared.store_for(call.priority).write_rows(vec![row(&call.customer, now_ms)], now_ms);
        match with_store_timeout(call.deadline, write).await {
            Some(result) => result.map_err(|error| as_not_applied(to_turn_error(error, self.id.0))),
            None => Err(TurnError::Unavailable("indexing an unsent message took too long".to_owned())),
        }
    }
}
