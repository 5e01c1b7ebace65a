//! The stored state of a feed: its position, and the error that stalls it.
//!
//! Both are one record, updated by compare-and-set. So every node can report the state, the sender notices a rewind, and only one
//! of two concurrent senders advances the position.
//!
//! A parallel feed has such a state for each log. The feed's own state then holds only their common start, so a replay or a
//! switch to `parallel` is one write.

use node_api::fact::FactPosition;
use node_runtime::store::kv::{Document, Revision};
use playbook::base::timestamp::Timestamp;
use serde::{Deserialize, Serialize};
use storage::key_value::UPDATE_ATTEMPTS_MAX;
use storage::{Store, StoreError};

/// The record that counts replays. Senders read their state again when it has changed, instead of polling it.
pub const REPLAYS_KEY: &str = "feed-replays";

/// The stored position and health of a feed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FeedState {
    /// The position after the last acknowledged fact. `None` starts at the oldest retained fact.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Set while the feed is stalled.
    #[serde(rename = "trouble", skip_serializing_if = "Option::is_none")]
    pub failure: Option<FeedFailure>,
    /// The number of replays since the sender last wrote. It lets the sender notice even a replay to the stored position.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replays: Option<u64>,
    /// Only in the state of a log: the feed's position and replay count when this state was created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<(Option<String>, Option<u64>)>,
    /// The number of facts, following `after`, in the Parquet file that is being written.
    #[serde(rename = "writing", skip_serializing_if = "Option::is_none")]
    pub pending_file_facts: Option<usize>,
}

/// The failure that stalls a feed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FeedFailure {
    /// The error of the last attempt.
    pub error: String,
    /// When the first of the consecutive attempts failed, in milliseconds since 1970.
    pub since_ms: i64,
    /// Whether the failure is permanent and needs an operator.
    pub is_stopped: bool,
}

impl FeedFailure {
    /// When the failure started.
    pub fn since(&self) -> Timestamp {
        Timestamp::from_ms(self.since_ms)
    }
}

impl FeedState {
    /// A healthy state that resumes after `position`.
    pub fn after(position: Option<FactPosition>) -> Self {
        FeedState { after: position.map(FactPosition::encode), ..FeedState::default() }
    }

    /// The position from which the feed resumes.
    pub fn position(&self) -> Result<Option<FactPosition>, String> {
        let parsed = self.after.as_deref().map(FactPosition::parse).transpose();
        parsed.map_err(|_| format!("the stored position {:?} can't be read", self.after))
    }
}

/// Reads the state of a feed, or of one log of a parallel feed, with the revision of its [`document`].
pub async fn read(
    store: &dyn Store,
    feed: &str,
    log: Option<u32>,
) -> Result<(FeedState, Revision), StoreError> {
    let (state, revision) = document(store, feed, log).read().await?;
    if log.is_none() {
        return Ok((state.unwrap_or_default(), revision));
    }
    let FeedState { after, replays, .. } = document(store, feed, None).get_or_default().await?;
    let origin = Some((after.clone(), replays));
    let state = state.filter(|state| state.origin == origin);
    Ok((state.unwrap_or(FeedState { after, origin, ..FeedState::default() }), revision))
}

/// The stored state of a feed, or of one of its logs.
pub fn document<'a>(store: &'a dyn Store, feed: &str, log: Option<u32>) -> Document<'a, FeedState> {
    Document::new(store, &log.map_or_else(|| reader_name(feed), |log| log_reader_name(feed, log)))
}

/// The store key of a feed's state.
pub fn reader_name(feed: &str) -> String {
    format!("feed:{feed}")
}

/// The store key of the state of one log of a parallel feed.
pub fn log_reader_name(feed: &str, log: u32) -> String {
    format!("feed:{feed}:log:{log}")
}

/// Sets a feed's position. Returns `false` if the feed advanced so constantly that every compare-and-set lost.
pub async fn replay(
    store: &dyn Store,
    feed: &str,
    position: Option<FactPosition>,
) -> Result<bool, StoreError> {
    let mut attempts = 0;
    let replay = |state: &mut FeedState| {
        attempts += 1;
        *state = FeedState {
            replays: Some(state.replays.unwrap_or(0).wrapping_add(1)),
            ..FeedState::after(position)
        };
    };
    match document(store, feed, None).update(replay).await {
        Err(StoreError::Unavailable(_)) if attempts == UPDATE_ATTEMPTS_MAX => return Ok(false),
        result => result?,
    }
    Document::new(store, REPLAYS_KEY).update(|count: &mut u64| *count += 1).await.map(|()| true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::{KeyValueStore, Memory};

    #[tokio::test]
    async fn a_replay_ends_a_failure_but_overwrites_no_unreadable_state() {
        let store = Memory::default();
        let stopped = r#"{"trouble":{"error":"no","since_ms":7,"is_stopped":true}}"#;
        store.compare_and_set("feed:dwh", None, stopped).await.unwrap();
        assert!(document(&store, "dwh", None).get_or_default().await.unwrap().failure.unwrap().is_stopped);
        assert_eq!(replay(&store, "dwh", Some(FactPosition::default())).await, Ok(true));
        let state = document(&store, "dwh", None).get_or_default().await.unwrap();
        assert_eq!((state.position(), state.failure), (Ok(Some(FactPosition::default())), None));

        store.compare_and_set("feed:crm", None, "17").await.unwrap();
        assert!(matches!(replay(&store, "crm", None).await, Err(StoreError::Corrupt(_))));
        assert_eq!(store.value("feed:crm").await.unwrap().as_deref(), Some("17"));
    }

    #[tokio::test]
    async fn a_replay_to_the_stored_position_invalidates_the_senders_revision() {
        let store = Memory::default();
        for _ in 0..3 {
            let (_, mut revision) = document(&store, "dwh", None).read().await.unwrap();
            assert_eq!(replay(&store, "dwh", None).await, Ok(true));
            let next = FeedState::after(Some(FactPosition::default()));
            assert_eq!(document(&store, "dwh", None).replace(&mut revision, &next).await, Ok(false));
        }
    }
}
