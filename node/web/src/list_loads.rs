//! Judges whether a load may replace a blocklist or an audience, by the rows that were sent with it.

use crate::Core;
use crate::error::Problem;
use crate::import_problems;
use node_api::import_problems::{CommitQuery, StoppedFile};
use node_runtime::store::kv::Document;
use node_tables::fields::RowKind;
use node_tables::list::ListCounts;
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Serialize};
use storage::StoreError;

/// Since `ClusterVersion::V7`.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct LoadRows {
    load: i64,
    counts: ListCounts,
    /// The entries of the last load that passed.
    previous_count: Option<u64>,
}

/// One load of a list.
pub struct Load<'a> {
    pub core: &'a Core,
    /// [`RowKind::Addresses`] or [`RowKind::Customers`].
    pub kind: RowKind,
    pub list: &'a str,
    pub number: i64,
}

impl Load<'_> {
    /// Counts the rows of one request.
    pub async fn count(&self, counts: ListCounts) -> Result<(), StoreError> {
        let add = |rows: &mut LoadRows| {
            if rows.load != self.number {
                (rows.load, rows.counts) = (self.number, ListCounts::default());
            }
            rows.counts.accepted += counts.accepted;
            rows.counts.unknown += counts.unknown;
            rows.counts.rejected += counts.rejected;
        };
        if ClusterVersion::V7.is_active() { self.document().update(add).await } else { Ok(()) }
    }

    /// `previous_count` is the size of the list's last load, if the list keeps it. Judges nothing before the upgrade is finalised, since
    /// nodes of the previous release do not count.
    ///
    /// # Errors
    /// 409 `import_stopped`, and store errors.
    pub async fn judge(&self, query: &CommitQuery, previous_count: Option<u64>) -> Result<(), Problem> {
        if !ClusterVersion::V7.is_active() {
            return Ok(());
        }
        let rows = self.document().get_or_default().await?;
        let mut counts = if rows.load == self.number { rows.counts } else { ListCounts::default() };
        counts.rejected += query.unreadable;

        // A file without one valid row is not what anybody means to force.
        let is_forced = query.force && (counts.accepted > 0 || counts.rows() == 0);
        if let Err(reason) = counts.check_replacement(self.kind, previous_count.or(rows.previous_count))
            && !is_forced
        {
            let now = (self.core.clock)();
            let file = StoppedFile::new(
                self.name(),
                self.list,
                &self.number.to_string(),
                counts.rows(),
                reason,
                now,
            );
            import_problems::stop(self.core, &file).await?;
            return Err(import_problems::refusal(&file));
        }

        self.document().update(|rows| rows.previous_count = Some(counts.accepted)).await?;
        Ok(import_problems::forget(self.core, |file| file.is_replaced_by(self.name(), self.list, 0)).await?)
    }

    fn name(&self) -> &'static str {
        if self.kind == RowKind::Addresses { "blocklist" } else { "audience" }
    }

    /// Since `ClusterVersion::V7`.
    fn document(&self) -> Document<'_, LoadRows> {
        Document::new(&*self.core.store, &format!("rows of {} {}", self.name(), self.list))
    }
}
