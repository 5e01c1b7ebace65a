//! The contract for key-value records: small texts that all nodes share and change by compare-and-set.
//!
//! For state that belongs to no customer, such as tokens, holds and checkpoints.
//!
//! A key of the form `/collection/name` belongs to a collection, and can be found by a prefix scan. Any other key is found only
//! by name; in exchange it has its own CQL partition, so its writers never contend with those of other keys.

use crate::StoreError;
use async_trait::async_trait;
use futures_util::future::BoxFuture;
use parking_lot::RwLock;
use std::sync::Arc;
use std::time::Duration;

/// The record with the holds (sending pauses). Migrations write it, and it may use the disk space that the embedded store reserves.
pub const HOLDS_KEY: &str = "holds";
/// The record with the cluster version and the release that raised it, such as `1 0.2.0`. Its format and table never change.
pub const VERSION_KEY: &str = "cluster_version";

/// Names the release to use for a store with an unknown schema, given its [`VERSION_KEY`] record.
pub(crate) fn release_needed(record: Option<&str>) -> String {
    match record.and_then(|record| record.split_once(' ')) {
        Some((_, release)) => format!("release {release} or later"),
        None => "the program that migrated it".to_owned(),
    }
}
/// Attempts of [`update`]. The pause after each grows by a millisecond, to 1.2 s in total.
pub const UPDATE_ATTEMPTS_MAX: u64 = 50;
/// The page size of [`all_keys`].
const KEYS_PER_PAGE: usize = 256;

/// A stored value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub value: String,
    /// When its time to live ends, milliseconds since 1970 in UTC by the writer's clock.
    pub expires_at_ms: Option<i64>,
}

impl Record {
    /// Whether it counts as deleted. Stores have no clock and remove records late, so the reader of a record with a TTL checks this.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.expires_at_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }
}

/// A time to live. The embedded store deletes expired records in [`DecisionLog::purge_expired`](crate::DecisionLog::purge_expired); CQL
/// servers do so automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ttl {
    /// The current time, milliseconds since 1970 in UTC.
    pub now_ms: i64,
    /// The record's lifetime from `now_ms`.
    pub duration_ms: i64,
}

impl Ttl {
    pub fn expires_at_ms(self) -> i64 {
        self.now_ms.saturating_add(self.duration_ms)
    }
}

/// A conditional write or delete.
#[derive(Clone, Copy, Debug)]
pub struct RecordWrite<'a> {
    /// Not empty.
    pub key: &'a str,
    /// The value that must be stored, expired or not; `None`: there must be no record.
    pub expected: Option<&'a str>,
    /// The new value; `None` deletes the record.
    pub value: Option<&'a str>,
    /// Replaces the record's former TTL; `None`: it never expires.
    pub ttl: Option<Ttl>,
}

#[async_trait]
pub trait KeyValueStore: Send + Sync {
    /// The record under a key. Linearizable: it also settles a write whose outcome was unknown.
    async fn record(&self, key: &str) -> Result<Option<Record>, StoreError>;

    /// Like [`record`](Self::record) but without consensus, for polling. Sees every acknowledged write, but may miss one whose outcome was
    /// unknown.
    async fn peek_record(&self, key: &str) -> Result<Option<Record>, StoreError> {
        self.record(key).await
    }

    /// Applies a write if the expected value is stored, and returns whether it did. Only one of several concurrent writers succeeds.
    async fn write_record(&self, write: RecordWrite<'_>) -> Result<bool, StoreError>;

    /// The next `limit` keys with a prefix after the key `after`, in byte order. An empty page is the end.
    ///
    /// The prefix must start with `/collection/` or be empty. An empty prefix scans the whole table in a store-specific order, and is not
    /// for the request path.
    async fn scan_keys(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<String>, StoreError>;

    /// Sets the one listener of this handle, replacing any other. It is called with the key after each write or delete through
    /// this handle that succeeded or has an unknown outcome. It must not block.
    fn on_record_change(&self, listener: Box<dyn Fn(&str) + Send + Sync>);

    /// The value of a record that has no TTL.
    async fn value(&self, key: &str) -> Result<Option<String>, StoreError> {
        let record = self.record(key);
        Ok(record.await?.map(|record| record.value))
    }

    /// [`write_record`](Self::write_record) without a TTL.
    async fn compare_and_set(
        &self,
        key: &str,
        expected: Option<&str>,
        value: &str,
    ) -> Result<bool, StoreError> {
        self.write_record(RecordWrite { key, expected, value: Some(value), ttl: None }).await
    }

    /// Deletes a record if it has this value, and returns whether it did.
    async fn compare_and_delete(&self, key: &str, expected: &str) -> Result<bool, StoreError> {
        self.write_record(RecordWrite { key, expected: Some(expected), value: None, ttl: None }).await
    }
}

/// The action that [`update`] applies to a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Writes nothing.
    Keep,
    /// Stores this value.
    Set(String),
    Delete,
}

/// Decides on a change from the current value. An error ends the update without a write.
pub type Edit<'a> = dyn FnMut(Option<&str>) -> Result<Change, StoreError> + Send + 'a;

/// Updates a record in a compare-and-set loop, calling `edit` again after each conflict. With a `ttl`, an expired record counts as missing,
/// and a write restarts the TTL.
///
/// After a write with an unknown outcome the record is read again. The new value counts as success, and the old one is retried.
///
/// Errors: those of `edit` and the store; [`MaybeApplied`](StoreError::MaybeApplied) when that read shows a third value;
/// [`Unavailable`](StoreError::Unavailable) after [`UPDATE_ATTEMPTS_MAX`] attempts.
pub fn update<'a>(
    store: &'a dyn KeyValueStore,
    key: &'a str,
    ttl: Option<Ttl>,
    edit: &'a mut Edit<'_>,
) -> BoxFuture<'a, Result<(), StoreError>> {
    Box::pin(async move {
        for attempt in 0..UPDATE_ATTEMPTS_MAX {
            if attempt > 1 {
                tokio::time::sleep(Duration::from_millis(attempt)).await;
            }
            let stored = store.record(key).await?;
            let expected = stored.as_ref().map(|record| &*record.value);
            let is_expired =
                stored.as_ref().zip(ttl).is_some_and(|(record, ttl)| record.is_expired(ttl.now_ms));
            let change = edit(expected.filter(|_| !is_expired))?;
            let value = match &change {
                Change::Keep => return Ok(()),
                Change::Set(value) => Some(&**value),
                Change::Delete => None,
            };
            if value == expected && (value.is_none() || ttl.is_none()) {
                return Ok(());
            }
            match store.write_record(RecordWrite { key, expected, value, ttl }).await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error @ StoreError::MaybeApplied(_)) => match store.value(key).await {
                    Ok(current) if current.as_deref() == expected => {}
                    Ok(current) if current.as_deref() == value => return Ok(()),
                    _ => return Err(error),
                },
                Err(error) => return Err(error),
            }
        }
        Err(StoreError::Unavailable(format!("too many concurrent changes of the record {key:?}; try again")))
    })
}

/// All pages of [`KeyValueStore::scan_keys`].
pub async fn all_keys(store: &dyn KeyValueStore, prefix: &str) -> Result<Vec<String>, StoreError> {
    let mut keys: Vec<String> = Vec::new();
    loop {
        let page = store.scan_keys(prefix, keys.last().map(String::as_str), KEYS_PER_PAGE).await?;
        if page.is_empty() {
            return Ok(keys);
        }
        keys.extend(page);
    }
}

/// The collection of a key or a prefix.
pub(crate) fn collection(key: &str) -> Option<&str> {
    Some(key.strip_prefix('/')?.split_once('/')?.0)
}

/// The smallest key that a scan can return. Refuses a prefix that CQL could serve only by reading the whole table.
pub(crate) fn scan_start(prefix: &str, after: Option<&str>) -> Result<String, StoreError> {
    if !prefix.is_empty() && collection(prefix).is_none() {
        return Err(StoreError::Unavailable(format!(
            "cannot scan {prefix:?}: a prefix must start with /collection/"
        )));
    }
    Ok(after.map_or_else(String::new, |after| format!("{after}\0")).max(prefix.to_owned()))
}

type Listener = Box<dyn Fn(&str) + Send + Sync>;

/// The listener of a store handle. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct ChangeListener(Arc<RwLock<Option<Listener>>>);

impl ChangeListener {
    pub fn set(&self, listener: Listener) {
        *self.0.write() = Some(listener);
    }

    /// Passes on the outcome of a write, and calls the listener if the record may have changed.
    pub fn notify(&self, key: &str, outcome: Result<bool, StoreError>) -> Result<bool, StoreError> {
        if matches!(outcome, Ok(true) | Err(StoreError::MaybeApplied(_)))
            && let Some(listener) = &*self.0.read()
        {
            listener(key);
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faulty::{Fault, Gate, Operation};
    use crate::{Faulty, Memory};

    async fn append(store: &Faulty) -> Result<(), StoreError> {
        update(store, "k", None, &mut |value| Ok(Change::Set(format!("{}x", value.unwrap_or_default()))))
            .await
    }

    #[tokio::test(start_paused = true)]
    async fn an_update_with_an_unknown_outcome_is_applied_once() {
        let store = Faulty::new(Arc::new(Memory::new()));
        for (fault, expected) in [(Fault::ApplyThenUnknown, "x"), (Fault::SkipThenUnknown, "xx")] {
            store.queue(Operation::WriteRecord, fault);
            assert_eq!(append(&store).await, Ok(()));
            assert_eq!(store.value("k").await.unwrap().as_deref(), Some(expected));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn unknown_outcome_followed_by_another_write_is_not_retried() {
        let inner = Arc::new(Memory::new());
        let store = Faulty::new(inner.clone());
        let gate = Gate::new();
        store.queue(Operation::WriteRecord, Fault::ApplyThenUnknown);
        store.queue(Operation::Record, Fault::Pass);
        store.queue(Operation::Record, Fault::HoldBefore(gate.clone()));
        let other = async {
            gate.wait_for_arrival().await;
            assert_eq!(inner.compare_and_set("k", Some("x"), "xy").await, Ok(true));
            gate.open();
        };
        let (outcome, ()) = tokio::join!(append(&store), other);
        assert!(matches!(outcome, Err(StoreError::MaybeApplied(_))), "{outcome:?}");
        assert_eq!(inner.value("k").await.unwrap().as_deref(), Some("xy"));
    }

    #[tokio::test(start_paused = true)]
    async fn retries_are_bounded() {
        let store = Faulty::new(Arc::new(Memory::new()));
        store.set_fault_policy(|call| match call.operation {
            Operation::WriteRecord => Fault::SkipThenUnknown,
            _ => Fault::Pass,
        });
        assert!(matches!(append(&store).await, Err(StoreError::Unavailable(text)) if text.contains("\"k\"")));
        assert_eq!(store.calls(Operation::WriteRecord), UPDATE_ATTEMPTS_MAX);
    }
}
