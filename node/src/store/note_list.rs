//! A note that holds a short list, which many change at once.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::time::sleep;

/// How often a note is written anew when others were faster.
const TRIES: u64 = 30;

/// What a note holds. One that nobody can read holds nothing.
pub async fn read<T: DeserializeOwned>(store: &dyn Store, name: &str) -> Result<Vec<T>, StoreError> {
    Ok(items(store.note(name).await?.as_deref()))
}

/// Changes the list; `change` may be asked several times. Gives what it said last.
pub async fn change<T: Clone + PartialEq + Serialize + DeserializeOwned, Said>(
    store: &dyn Store,
    name: &str,
    change: impl Fn(&mut Vec<T>) -> Said,
) -> Result<Said, StoreError> {
    for tried in 0..TRIES {
        let text = store.note(name).await?;
        let before: Vec<T> = items(text.as_deref());
        let mut after = before.clone();
        let said = change(&mut after);
        if after == before {
            return Ok(said);
        }
        let new = serde_json::to_string(&after).map_err(|error| StoreError::Corrupt(error.to_string()))?;
        if store.replace_note(name, text.as_deref(), &new).await? {
            return Ok(said);
        }
        sleep(Duration::from_millis(tried)).await;
    }
    let detail = "many requests change the same few resources at this moment; send this one again";
    Err(StoreError::Unavailable(detail.into()))
}

fn items<T: DeserializeOwned>(text: Option<&str>) -> Vec<T> {
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}
