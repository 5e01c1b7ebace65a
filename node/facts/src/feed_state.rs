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

/// What is known of a feed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FeedState {
    /// Behind the last fact that the receiver has taken; `None`: before the first that is kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Why it does not go on; `None`: it does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<FeedFailure>,
    /// Replays since the sender wrote last. By it the sender notices one to the position that is stored, too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replays: Option<u64>,
    /// In the state of a log: the feed's own position and replays, from which it began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<(Option<String>, Option<u64>)>,
    /// How many facts behind `after` the Parquet file has that is being written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub writing: Option<usize>,
}

/// Why a feed does not go on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FeedFailure {
    /// The error of the last attempt.
    pub error: String,
    /// When the first of these attempts failed, in milliseconds since 1970.
    pub since_ms: i64,
    /// Whether only an operator can help.
    pub is_stopped: bool,
}

impl FeedFailure {
    /// When the first of these attempts failed.
    pub fn since(&self) -> Timestamp {
        Timestamp::from_ms(self.since_ms)
    }
}

impl FeedState {
    /// A healthy state that resumes after `position`.
    pub fn after(position: Option<FactPosition>) -> Self {
        FeedState { after: position.map(FactPosition::encode), ..FeedState::default() }
    }

    /// Where the feed goes on.
    pub fn position(&self) -> Result<Option<FactPosition>, String> {
        let read = self.after.as_deref().map(FactPosition::parse).transpose();
        read.map_err(|_| format!("the stored position {:?} can't be read", self.after))
    }
}

/// The state from which a feed goes on, in one log if it is parallel, and the revision of its [`document`].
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

/// Under which name the store keeps a feed's state.
pub fn reader_name(feed: &str) -> String {
    format!("feed:{feed}")
}

/// The same for one log of a parallel feed.
pub fn log_reader_name(feed: &str, log: u32) -> String {
    format!("feed:{feed}:log:{log}")
}

/// Has a feed go on from another position. Whether it does: a feed that moves without a pause may be missed every time.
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
        replayed => replayed?,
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
        assert!(document(&store, "dwh", None).get_or_default().await.unwrap().trouble.unwrap().is_stopped);
        assert_eq!(replay(&store, "dwh", Some(FactPosition::default())).await, Ok(true));
        let now = document(&store, "dwh", None).get_or_default().await.unwrap();
        assert_eq!((now.position(), now.trouble), (Ok(Some(FactPosition::default())), None));

        store.compare_and_set("feed:crm", None, "17").await.unwrap();
        assert!(matches!(replay(&store, "crm", None).await, Err(StoreError::Corrupt(_))));
        assert_eq!(store.value("feed:crm").await.unwrap().as_deref(), Some("17"));
    }

    #[tokio::test]
    async fn a_sender_can_not_keep_its_position_over_a_replay_to_the_stored_one() {
        let store = Memory::default();
        for _ in 0..3 {
            let (_, mut known) = document(&store, "dwh", None).read().await.unwrap();
            assert_eq!(replay(&store, "dwh", None).await, Ok(true));
            let next = FeedState::after(Some(FactPosition::default()));
            assert_eq!(document(&store, "dwh", None).replace(&mut known, &next).await, Ok(false));
        }
    }
}
