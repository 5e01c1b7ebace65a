//! Moves the entries of release 0.1 from its records into rows, and rekeys their pseudonyms.

use super::AuditLog;
use node_api::audit::AuditEntry;
use node_runtime::store::kv::{Document, Format, unreadable};
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use storage::StoreError;

/// The record with the names of all nodes that wrote entries, one a line. It is deleted last.
const NODES: &str = "audit nodes";
/// The record with the oldest retained day.
const RETAINED_SINCE: &str = "audit kept since";

impl AuditLog {
    /// Migrates any remaining entries. Safe to repeat and to interrupt.
    pub async fn migrate(&self, now: Timestamp) -> Result<(), StoreError> {
        let record = |key: &str| Document::with_format(&*self.rows.store, key, Format::TEXT);
        let Some(nodes) = record(NODES).get().await? else { return Ok(()) };
        let key = self.pseudonyms.key().await?;
        let today = now.ms() / DAY_MS;
        let retained_since = record(RETAINED_SINCE).get().await?.and_then(|day| day.parse::<i64>().ok());
        let first = retained_since.unwrap_or(today - self.rows.retention_ms / DAY_MS) - 1;
        for (day, node) in
            (first..=today + 1).rev().flat_map(|day| nodes.lines().map(move |node| (day, node)))
        {
            let name = |number: u32| format!("audit {node} {day} {number}");
            let mut pages = 0;
            while let Some(text) = record(&name(pages)).get().await? {
                let rekey = |line: &str| {
                    let entry: AuditEntry = serde_json::from_str(line)?;
                    Ok(AuditEntry {
                        customer: entry.customer.as_deref().map(|old| key.rekeyed(old)),
                        ..entry
                    })
                };
                let entries: Result<Vec<AuditEntry>, serde_json::Error> = text.lines().map(rekey).collect();
                let entries = entries.map_err(|error| unreadable(&name(pages), &error.to_string()))?;
                self.rows.write(&entries, now.ms()).await?;
                pages += 1;
            }
            // Delete in reverse order, so that a rerun after an interruption finds the remaining pages.
            for number in (0..pages).rev() {
                record(&name(number)).delete().await?;
            }
        }
        record(RETAINED_SINCE).delete().await?;
        record(NODES).delete().await
    }
}
