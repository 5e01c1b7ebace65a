//! Events as the rows of an import.

use super::RowTally;
use super::relay::{ImportFormat, PartialResult};
use crate::events::{EventTally, apply_events, rejected_event};
use crate::lines::Line;
use engine::inputs::event::EventHistory;
use node_api::event::EventsAnswer;
use node_api::import_history::ImportCounts;
use node_runtime::call_error::Applied;
use node_tables::row::Reject;
use node_web::Core;
use node_web::error::Problem;

/// Returns the encoded [`PartialResult`].
pub(super) async fn apply_relayed(
    core: &Core,
    history: Option<EventHistory>,
    lines: Vec<Line>,
) -> Option<Vec<u8>> {
    let mut tally = EventTally::for_import(history);
    tally.apply(core, lines).await.ok()?;
    Some(PartialResult::encode(tally.response, tally.failed_count, tally.first_failure))
}

impl RowTally for EventTally {
    fn treat_as_history(&mut self) {
        self.history.get_or_insert_default();
    }

    async fn apply(&mut self, core: &Core, lines: Vec<Line>) -> Result<(), Problem> {
        apply_events(core, lines, self, None).await
    }

    fn set_earlier_attempt(&mut self, applied: Applied) {
        self.earlier_attempt = applied;
    }

    fn reject(&mut self, _: &Core, reject: Reject) {
        self.add_rejected(rejected_event(reject.line - 1, None, &reject.code, reject.detail));
    }

    fn set_detected_format(&mut self, description: Option<String>, ignored: Vec<String>) {
        self.response.found = description;
        self.response.ignored = ignored;
    }

    fn format(&self) -> ImportFormat {
        self.history.clone().map_or(ImportFormat::Events, ImportFormat::History)
    }

    fn has_failures(&self) -> bool {
        self.first_failure.is_some()
    }

    fn counts(&self) -> ImportCounts {
        ImportCounts::from(&self.response)
    }

    fn merge(&mut self, partial: &[u8]) -> Option<()> {
        let other: EventsAnswer =
            PartialResult::decode(partial, &mut self.failed_count, &mut self.first_failure)?;
        self.response.accepted += other.accepted;
        self.response.duplicate += other.duplicate;
        self.add_created(other.created.unwrap_or(0));
        self.response.rejected_count += other.rejected_count.saturating_sub(other.rejected.len() as u64);
        other.rejected.into_iter().for_each(|rejected| self.add_rejected(rejected));
        Some(())
    }
}
