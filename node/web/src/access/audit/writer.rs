//! Writes entries down, as many at once as wait.

use super::pages::{AuditPages, OpenPage, day_of, place_of, time_of};
use super::{WaitingEntry, tell_lost};
use node_api::audit::AuditEntry;
use std::time::Duration;
use storage::StoreError;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::{info, warn};

/// A page of this size is full: it is written anew with every entry.
const PAGE_BYTES: usize = 32 << 10;
/// Entries that are written at once.
const AT_ONCE: usize = 64;
/// The pause after a store has not taken entries.
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// Writes the audit of one node.
pub struct AuditWriter {
    pages: AuditPages,
    node: String,
    entries: mpsc::Receiver<WaitingEntry>,
    /// Taken from them, and not stored yet.
    in_hand: Vec<AuditEntry>,
    /// What was written last.
    page: Option<OpenPage>,
    /// The last place that was given away.
    last: (i64, u32),
}

impl Drop for AuditWriter {
    fn drop(&mut self) {
        let waiting = std::iter::from_fn(|| self.entries.try_recv().ok()).filter_map(|waiting| waiting.entry);
        for entry in self.in_hand.drain(..).chain(waiting) {
            tell_lost(&entry, "the node stops, and the store has not taken it");
        }
    }
}

impl AuditWriter {
    pub(super) fn new(pages: AuditPages, node: &str, entries: mpsc::Receiver<WaitingEntry>) -> Self {
        AuditWriter { pages, node: node.to_owned(), entries, in_hand: Vec::new(), page: None, last: (0, 0) }
    }

    /// Writes until the audit is dropped and nothing waits any more.
    pub async fn run(&mut self) {
        loop {
            let mut waiting = Vec::new();
            if self.entries.recv_many(&mut waiting, AT_ONCE).await == 0 {
                return;
            }
            let (entries, callers): (Vec<_>, Vec<_>) =
                waiting.into_iter().map(|waiting| (waiting.entry, waiting.stored)).unzip();
            self.in_hand = entries.into_iter().flatten().collect();
            let mut is_troubled = false;
            while let Err(error) = self.write_in_hand().await {
                if !is_troubled {
                    warn!(%error, entries = self.in_hand.len(), "the audit waits for the store");
                }
                is_troubled = true;
                sleep(RETRY_EVERY).await;
            }
            self.in_hand.clear();
            if is_troubled {
                info!("the audit is written again");
            }
            for caller in callers {
                // Whoever is gone has its answer.
                let _ = caller.send(());
            }
        }
    }

    /// All of them on one page. What was not written is written whole the next time.
    async fn write_in_hand(&mut self) -> Result<(), StoreError> {
        let Some(latest_ms) = self.in_hand.iter().map(|entry| entry.at.0.ms()).max() else { return Ok(()) };
        let day = day_of(latest_ms.max(self.last.0));
        let mut page = match self.page.take().filter(|page| page.day == day) {
            Some(page) => page,
            None => {
                self.pages.add_node(&self.node).await?;
                self.pages.last(&self.node, day).await?
            }
        };
        // After a restart: places go on behind those that are there.
        let before =
            page.text.lines().next_back().and_then(|line| serde_json::from_str::<AuditEntry>(line).ok());
        if let Some(ms) = before.and_then(|entry| time_of(&entry.id)).filter(|ms| *ms > self.last.0) {
            self.last = (ms + 1, 0);
        }
        let mut lines = String::new();
        for entry in self.in_hand.clone() {
            let entry = AuditEntry { id: self.next_place(latest_ms), ..entry };
            let line =
                serde_json::to_string(&entry).map_err(|error| StoreError::Corrupt(error.to_string()))?;
            lines.push_str(&line);
            lines.push('\n');
        }
        if !page.text.is_empty() && page.text.len() + lines.len() > PAGE_BYTES {
            page = OpenPage { day, number: page.number + 1, text: String::new() };
        }
        match self.pages.append(&self.node, &mut page, &lines).await? {
            true => self.page = Some(page),
            false => {
                return Err(StoreError::Unavailable("another process writes the audit of this node".into()));
            }
        }
        Ok(())
    }

    /// Behind all places before, also when the clock was set back.
    fn next_place(&mut self, now_ms: i64) -> String {
        let (last_ms, number) = self.last;
        self.last = if now_ms > last_ms { (now_ms, 0) } else { (last_ms, number + 1) };
        format!("{}-{:06}-{}", place_of(self.last.0), self.last.1, self.node)
    }
}
