//! The lifetime totals of each origin, one row each. `node_analytics` adds them up from facts; any feature may read them.

use node_api::origin::MessageTotals;
use playbook::base::msgpack;
use storage::{RowRange, Store, StoreError};

/// The partition of the totals, keyed by [`playbook::base::origin::Origin`].
pub const PARTITION: &str = "reports/origins";
/// The partition with one row of arrivals per journey.
pub const ARRIVALS_PARTITION: &str = "reports/steps";
/// Like the rows of reports, these are readable until they are purged.
const ANY_AGE: i64 = 0;

/// Whether a customer was ever counted in this journey. Some may still be in it after its removal.
pub async fn was_entered(store: &dyn Store, journey: &str) -> Result<bool, StoreError> {
    Ok(!store.rows(RowRange::single(ARRIVALS_PARTITION, journey), ANY_AGE).await?.is_empty())
}

/// The totals of an origin, by its key. They are zero until something is counted.
pub async fn read(store: &dyn Store, key: &str) -> Result<MessageTotals, StoreError> {
    let Some(row) = store.rows(RowRange::single(PARTITION, key), ANY_AGE).await?.pop() else {
        return Ok(MessageTotals::default());
    };
    let mut totals: MessageTotals = msgpack::from_slice(&row.value)
        .map_err(|error| StoreError::Corrupt(format!("the totals of {key} can't be read: {error}")))?;
    totals.normalise();
    Ok(totals)
}
