//! Loads definitions for turns. Concurrent turns share one load, which continues after their deadlines.

use super::Archive;
use super::rows::{Precedence, StoredExcerpt};
use crate::{PlaybookError, list_diagnostics, read_dictionary, run_blocking};
use actors::serving::shard::definitions::{DefinitionSource, LoadResult};
use compiler::compile::excerpt::CompiledExcerpt;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use learning::definitions::{Definition, DefinitionKey};
use parking_lot::Mutex;
use playbook::{Name, Timestamp};
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use tracing::error;

/// How long a result is reused, so that a definition that does not exist is not searched for in every turn.
const RESULT_TTL_MS: i64 = 60_000;

/// Running and recent loads, by definition and active playbook.
pub(super) type Loads = Mutex<HashMap<(DefinitionKey, Name), Load>>;

pub(super) struct Load {
    started_at: Timestamp,
    result: Shared<BoxFuture<'static, LoadResult>>,
}

impl Load {
    fn is_reusable(&self, now: Timestamp) -> bool {
        let is_recent = now.since_ms(self.started_at) < RESULT_TTL_MS;
        self.result.clone().now_or_never().is_none_or(|result| result.is_ok() && is_recent)
    }
}

impl DefinitionSource for Archive {
    fn load(self: Arc<Self>, key: DefinitionKey, playbook_id: Name) -> BoxFuture<'static, LoadResult> {
        let now = (self.clock)();
        let load_key = (key.clone(), playbook_id);
        let mut loads = self.loads.lock();
        if let Some(load) = loads.get(&load_key).filter(|load| load.is_reusable(now)) {
            return load.result.clone().boxed();
        }
        loads.retain(|_, load| load.is_reusable(now));
        let archive = Arc::clone(&self);
        let task = tokio::spawn(async move { archive.load_and_report(&key).await });
        let result = task.map(|joined| joined.map_err(|error| error.to_string())?).boxed().shared();
        loads.insert(load_key, Load { started_at: now, result: result.clone() });
        result.boxed()
    }
}

impl fmt::Debug for Archive {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Archive")
    }
}

impl Archive {
    /// A journey that is lost or does not compile pauses its customers' instances, but must not block their other commands.
    async fn load_and_report(&self, key: &DefinitionKey) -> LoadResult {
        let is_journey = matches!(key, DefinitionKey::Journey { .. });
        let reason = match self.compile(key).await {
            Ok(None) if is_journey => "no stored playbook has it".to_owned(),
            Err(PlaybookError::Unreadable(reason)) if is_journey => reason,
            result => return result.map_err(|error| error.to_string()),
        };
        error!(definition = %key, reason, "customers wait for a journey version; upload its playbook or migrate them");
        Ok(None)
    }

    async fn compile(&self, key: &DefinitionKey) -> Result<Option<Definition>, PlaybookError> {
        let Some(stored) = self.find(key).await? else { return Ok(None) };
        let Some(excerpt) = stored.unpack(&*self.store).await? else { return Ok(None) };
        let (_, dictionary) = read_dictionary(&*self.store).await?;
        match run_blocking(move || excerpt.compile(&dictionary)).await? {
            Ok(CompiledExcerpt::Journey(journey)) => Ok(Some(Definition::Journey(journey))),
            Ok(CompiledExcerpt::Offer(offer)) => Ok(Some(Definition::Offer(offer))),
            Err(diagnostics) => Err(PlaybookError::Unreadable(list_diagnostics(&diagnostics))),
        }
    }

    /// Reads an entry, after running the backfill tasks that could supply it.
    async fn find(&self, key: &DefinitionKey) -> Result<Option<StoredExcerpt>, PlaybookError> {
        let is_journey = matches!(key, DefinitionKey::Journey { .. });
        if is_journey && let Some((_, stored)) = self.rows.read(key).await? {
            return Ok(Some(stored));
        }
        // In this order, a task that finishes meanwhile is either listed or visible.
        let tasks = self.pending_tasks().await?;
        let mut found = self.rows.read(key).await?;
        for task in tasks {
            let is_needed = if is_journey {
                found.is_none()
            } else {
                // The offer may have returned and been removed again, with other terms.
                task.precedence()
                    > found.as_ref().map_or(Precedence::PUBLISHED, |(precedence, _)| *precedence)
            };
            if is_needed {
                self.run_task(&task).await?;
                found = self.rows.read(key).await?;
            }
        }
        Ok(found.map(|(_, stored)| stored))
    }
}
