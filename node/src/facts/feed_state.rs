//! How far a feed has come, as the store keeps it: its position, and why it does not go on.
//!
//! Both stand in one text, which is changed by compare-and-set. So every node can tell how a feed is, whoever sends it back is noticed
//! by the node that sends, and of two nodes that send at once only one moves the position.

use crate::wire::fact::FactPosition;
use actors::base::customer_id::CustomerId;
use actors::base::timestamp::Timestamp;
use cluster::{Handle, Route};
use serde::{Deserialize, Serialize};
use storage::{Store, StoreError};

/// What is known of a feed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FeedState {
    /// Behind the last fact that the receiver has taken; `None`: before the first that is kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Why it does not go on; `None`: it does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<FeedTrouble>,
    /// Replays since the sender wrote last. By it the sender notices one to the position that is stored, too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replays: Option<u64>,
}

/// Why a feed does not go on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FeedTrouble {
    /// What the last attempt heard.
    pub error: String,
    /// When the first of these attempts failed, in milliseconds since 1970.
    pub since_ms: i64,
    /// Whether only an operator can help.
    pub is_stopped: bool,
}

impl FeedTrouble {
    /// When the first of these attempts failed.
    #[must_use]
    pub fn since(&self) -> Timestamp {
        Timestamp::from_ms(self.since_ms)
    }
}

impl FeedState {
    /// Goes on behind a fact, without a trouble.
    #[must_use]
    pub fn after(position: Option<FactPosition>) -> Self {
        FeedState { after: position.map(FactPosition::text), ..FeedState::default() }
    }

    /// Where the feed goes on.
    ///
    /// # Errors
    /// When the text is none of ours.
    pub fn position(&self) -> Result<Option<FactPosition>, String> {
        let read = self.after.as_deref().map(FactPosition::read_text).transpose();
        read.map_err(|_| format!("the stored position {:?} can't be read", self.after))
    }

    /// As it is stored.
    #[must_use]
    pub fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// What [`text`](Self::text) wrote. Anything else is a trouble that a replay ends.
    #[must_use]
    pub fn read(text: Option<&str>) -> Self {
        let Some(text) = text else { return FeedState::default() };
        serde_json::from_str(text).unwrap_or_else(|error| {
            let error = format!("the stored state can't be read: {error}");
            let trouble = FeedTrouble { error, since_ms: 0, is_stopped: true };
            FeedState { after: Some(text.to_owned()), trouble: Some(trouble), replays: None }
        })
    }
}

/// Under which name the store keeps a feed's state.
#[must_use]
pub fn reader_name(feed: &str) -> String {
    format!("feed:{feed}")
}

/// Which node sends a feed: the owner of the shard that its name falls into.
#[must_use]
pub fn owner(feed: &str, ownership: &Handle) -> Route {
    ownership.route(CustomerId::hash_of(&reader_name(feed)))
}

/// Tries to send a feed back, or on, against a node that moves it meanwhile.
const REPLAY_TRIES_MAX: usize = 50;

/// Has a feed go on from another position. Whether it does: a feed that moves without a pause may be missed every time.
///
/// # Errors
/// Those of the store.
pub async fn replay(
    store: &dyn Store,
    feed: &str,
    position: Option<FactPosition>,
) -> Result<bool, StoreError> {
    let name = reader_name(feed);
    for _ in 0..REPLAY_TRIES_MAX {
        let stored = store.note(&name).await?;
        let replays = FeedState::read(stored.as_deref()).replays.unwrap_or(0).wrapping_add(1);
        let text = FeedState { replays: Some(replays), ..FeedState::after(position) }.text();
        if store.replace_note(&name, stored.as_deref(), &text).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::NoteStore;
    use storage::memory::Memory;

    #[test]
    fn a_state_is_read_as_it_was_written_and_damage_stops_the_feed() {
        let trouble = FeedTrouble { error: "no".into(), since_ms: 7, is_stopped: true };
        let position = FactPosition::default().text();
        for state in [
            FeedState::default(),
            FeedState { after: Some(position.clone()), trouble: None, replays: Some(2) },
            FeedState { after: Some(position), trouble: Some(trouble), replays: None },
        ] {
            assert_eq!(FeedState::read(Some(&state.text())), state);
            assert!(state.position().is_ok());
        }
        assert_eq!(FeedState::read(None), FeedState::default());
        let damaged = FeedState::read(Some("17"));
        assert!(damaged.trouble.is_some_and(|trouble| trouble.is_stopped));
    }

    #[tokio::test]
    async fn a_replay_ends_a_trouble() {
        let store = Memory::default();
        let trouble = Some(FeedTrouble { is_stopped: true, ..FeedTrouble::default() });
        let stopped = FeedState { after: None, trouble, replays: None }.text();
        assert!(store.replace_note("feed:dwh", None, &stopped).await.expect("a store"));
        assert!(replay(&store, "dwh", Some(FactPosition::default())).await.expect("a store"));
        let now = store.note("feed:dwh").await.expect("a store");
        let now = FeedState::read(now.as_deref());
        assert_eq!((now.position(), now.trouble), (Ok(Some(FactPosition::default())), None));
    }

    #[tokio::test]
    async fn a_sender_can_not_keep_its_position_over_a_replay_to_the_stored_one() {
        let store = Memory::default();
        for _ in 0..3 {
            let known = store.note("feed:dwh").await.expect("a store");
            assert!(replay(&store, "dwh", None).await.expect("a store"));
            let next = FeedState::after(Some(FactPosition::default())).text();
            assert!(!store.replace_note("feed:dwh", known.as_deref(), &next).await.expect("a store"));
        }
    }
}
