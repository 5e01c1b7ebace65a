//! Makes the dictionary, the archive and the catalogue usable after their tables were restored from different times.

use crate::PlaybookError;
use crate::catalogue::log::Log;
use crate::versions::{archive, stored};
use actors::serving::options::Clock;
use compiler::compile::from_canonical;
use playbook::Dictionary;
use std::sync::Arc;
use storage::{Activation, PlaybookRow, Store, StoreError, StoredDictionary};

/// Exceeds the number of playbooks that could be stored during one backup. Bounded because each can take seconds to compile.
const NEWEST_PLAYBOOKS: usize = 16;

/// Numbers the tags of playbooks that are newer than the dictionary. Nodes would otherwise use numbers that are stored nowhere.
pub(crate) async fn reconcile(store: &Arc<dyn Store>, clock: &Clock) -> Result<(), StoreError> {
    for (id, _) in store.playbooks().await?.iter().rev().take(NEWEST_PLAYBOOKS).rev() {
        let (Some(row), Some(stored)) = (read_if_intact(&**store, id).await?, store.dictionary().await?)
        else {
            continue;
        };
        let dictionary =
            Dictionary::decode(&stored.body).map_err(|error| StoreError::Corrupt(error.to_string()))?;
        if let Ok(playbook) = from_canonical(&row.body, &dictionary)
            && *playbook.dictionary != dictionary
        {
            let body = playbook.dictionary.encode().into();
            store.put_dictionary(StoredDictionary { version: stored.version + 1, body }).await?;
        }
    }
    activate_last_intact(&**store, clock).await?;
    archive::reset_progress(&**store, clock).await?;
    Log { store: Arc::clone(store), clock: Arc::clone(clock) }.reconcile().await
}

/// Returns to an earlier playbook if the chunks of the active one are newer than the backup of their table.
async fn activate_last_intact(store: &dyn Store, clock: &Clock) -> Result<(), StoreError> {
    let activations = store.activations().await?;
    for (age, activation) in activations.iter().rev().take(NEWEST_PLAYBOOKS).enumerate() {
        if read_if_intact(store, &activation.playbook_id).await?.is_some() {
            if age > 0 {
                let again = Activation { at_ms: clock().ms(), ..activation.clone() };
                store.activate(again, activations.len() as u64).await?;
            }
            break;
        }
    }
    Ok(())
}

async fn read_if_intact(store: &dyn Store, id: &str) -> Result<Option<PlaybookRow>, StoreError> {
    stored::read_if_intact(store, id).await.map_err(|error| match error {
        PlaybookError::Store(error) => error,
        error => StoreError::Unavailable(error.to_string()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PlaybookFiles, Playbooks};
    use playbook::{TagKind, Timestamp};

    #[actix_web::test]
    async fn the_tags_of_a_playbook_that_is_newer_than_the_dictionary_get_numbers() {
        let store: Arc<dyn Store> = Arc::new(storage::Memory::default());
        let clock: Clock = Arc::new(|| Timestamp::from_ms(0));
        let playbooks = Playbooks::new(Arc::clone(&store), Arc::clone(&clock));
        let text = "kpi: {active: clv}\ntags: [{id: age, type: int}]\noffers: [{id: a, channels: [app], value: {clv: 1}}]";
        let files: PlaybookFiles = vec![("all.yaml".to_owned(), text.to_owned())];
        playbooks.accept(files.into()).await.expect("valid");
        let older = StoredDictionary { version: 2, body: Dictionary::default().encode().into() };
        store.put_dictionary(older).await.unwrap();
        for _ in 0..2 {
            reconcile(&store, &clock).await.unwrap();
            let (version, dictionary) = playbooks.dictionary().await.unwrap();
            assert!(version == 3 && dictionary.number("age", TagKind::Int).is_some());
        }
    }
}
