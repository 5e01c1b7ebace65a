//! Loads the [definitions](learning::definitions) that a turn looked up in vain.
//!
//! If a load fails, so does the turn: saving it would consume the event or response that a journey is waiting for.

use crate::serving::error::TurnError;
use crate::serving::metrics;
use crate::serving::shard::Shard;
use crate::serving::shard::turn::with_store_timeout;
use learning::definitions::{Definition, DefinitionKey};
use playbook::Name;
use std::fmt::Debug;
use std::pin::Pin;
use std::sync::Arc;
use tokio::time::Instant;

/// Rounds of loads per turn. More than one is needed if a definition leads to another, or if the playbook changes meanwhile.
const ROUNDS_MAX: usize = 16;

/// `None`: the store has no usable definition. After an error, a later attempt may find it.
pub type LoadResult = Result<Option<Definition>, String>;

/// The stored journey versions and removed offers.
pub trait DefinitionSource: Debug + Send + Sync {
    /// A result may be reused while `playbook_id` is active.
    fn load(
        self: Arc<Self>,
        key: DefinitionKey,
        playbook_id: Name,
    ) -> Pin<Box<dyn Future<Output = LoadResult> + Send>>;
}

/// The state of one turn's loads.
#[derive(Default)]
pub(super) struct TurnDefinitions {
    /// Those of the last attempt to apply the command.
    pub misses: Vec<DefinitionKey>,
    absent: Vec<DefinitionKey>,
    rounds: usize,
}

impl Shard {
    /// Returns whether any was loaded, so that the command has to be applied again.
    pub(super) async fn load_definitions(
        &self,
        definitions: &mut TurnDefinitions,
        deadline: Instant,
    ) -> Result<bool, TurnError> {
        let Some(source) = &self.shared.options.definitions else { return Ok(false) };
        let playbook_id = Name::clone(&self.shared.playbook.current().playbook.id);
        definitions.misses.retain(|key| !definitions.absent.contains(key));
        definitions.rounds += 1;
        let mut has_loaded = false;
        for key in definitions.misses.drain(..) {
            let result = if definitions.rounds > ROUNDS_MAX {
                Err("the playbook keeps changing".to_owned())
            } else {
                let load = Arc::clone(source).load(key.clone(), Name::clone(&playbook_id));
                with_store_timeout(deadline, load)
                    .await
                    .unwrap_or_else(|| Err("it takes too long".to_owned()))
            };
            metrics::record_definition_load(&key, &result);
            match result {
                Ok(Some(definition)) => {
                    self.shared.playbook.cache_definition(definition, &playbook_id);
                    has_loaded = true;
                }
                Ok(None) => definitions.absent.push(key),
                Err(error) => {
                    return Err(TurnError::Unavailable(format!("{key} is not loaded yet: {error}")));
                }
            }
        }
        Ok(has_loaded)
    }
}
