//! The base tier as the champion of the checks, knowing no more than its challenger.
//!
//! The current outcome counts already hold the outcomes that are judged, and so do those from the time of training: an acceptance is counted
//! long before its example matures. The counts that the earliest judged decision used hold none of them, and cover the same decisions as
//! the challenger's examples. That time differs with the length of the response window.

use super::examples::Example;
use super::offer_events::load_decision;
use super::run_blocking;
use actors::serving::outcome_counts::load_outcome_counts;
use learning::active::PlaybookState;
use learning::{OutcomeCounts, OutcomeCountsTable};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{Store, StoreError};
use tracing::warn;

/// The champions for some examples, by [`window_class`].
#[derive(Default)]
pub struct Champions(BTreeMap<u32, PlaybookState>);

impl Champions {
    pub async fn load(
        store: &dyn Store,
        mut judged: Vec<&Example>,
        active: &PlaybookState,
    ) -> Result<Champions, StoreError> {
        judged.sort_by_key(|example| (example.decided_at, example.position));
        let mut table_ids = BTreeMap::new();
        for example in judged {
            if !table_ids.contains_key(&window_class(example))
                && let Some((_, row)) = load_decision(store, &example.customer, &example.decision_id).await?
            {
                table_ids.insert(window_class(example), row.evidence);
            }
        }

        let mut champions = Champions::default();
        for (class, id) in table_ids {
            let counts = match id {
                Some(id) => load_outcome_counts(store, &id).await,
                None => Ok(OutcomeCountsTable::freeze(OutcomeCounts::default())),
            };
            if let Err(error @ StoreError::Corrupt(_)) = &counts {
                warn!(%error, "some outcomes are left out of the champion/challenger check");
                continue;
            }

            let counts = Arc::new(counts?);
            let active = active.clone();
            champions.0.insert(class, run_blocking(move || active.with_outcome_counts(counts)).await?);
        }
        Ok(champions)
    }

    /// The active playbook with the priors that predict an example.
    pub fn get(&self, example: &Example) -> Option<&PlaybookState> {
        self.0.get(&window_class(example))
    }
}

/// Windows within a factor of two share a class.
fn window_class(example: &Example) -> u32 {
    example.window_ms.max(1).ilog2()
}
