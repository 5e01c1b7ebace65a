//! The history of publications: who made each activation, why, and with whose approval.
//!
//! A record is written before its activation is committed, under the number that the activation will get. So no crash leaves an
//! activation without its record, and the record of one that failed is never read.

use crate::publishing::approvals::{Approval, Submission};
use crate::{PlaybookError, Playbooks};
use node_api::playbook::{ActivationEntry, ApprovalEntry};
use node_api::time::Time;
use node_runtime::store::kv::Document;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use storage::{Activation, StoreError};

/// A record's key is this prefix, its number and the playbook's id. Since `ClusterVersion::V7`.
const KEY_PREFIX: &str = "/publications/";

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct PublicationRecord {
    pub by: Option<Name>,
    pub is_rollback: bool,
    pub submission: Option<Submission>,
}

impl Playbooks {
    /// One entry for each activation, oldest first.
    pub async fn publications(
        &self,
        activations: &[Activation],
    ) -> Result<Vec<ActivationEntry>, PlaybookError> {
        let mut records: HashMap<String, PublicationRecord> =
            HashMap::from_iter(Document::scan(&*self.store, KEY_PREFIX, (self.clock)().ms()).await?);
        let approvals = self.approvals(None, activations).await?;

        let mut entries = Vec::<ActivationEntry>::new();
        let mut seen = HashSet::new();
        for (Activation { playbook_id: id, at_ms }, number) in activations.iter().zip(1..) {
            // Earlier releases kept one submission for each version, and took every return to it for a rollback.
            let is_return = !seen.insert(id);
            let record = records.remove(&key(number, id)).unwrap_or_else(|| PublicationRecord {
                by: None,
                is_rollback: is_return,
                submission: approvals.published_submission(id).filter(|_| !is_return).cloned(),
            });

            let Submission { by, co_authors, approvals, summary, draft, at, base_id, .. } =
                record.submission.unwrap_or_default();
            let authors = if co_authors.is_empty() { Vec::from_iter(by) } else { co_authors };
            entries.push(ActivationEntry {
                number,
                id: id.clone(),
                at: Time(Timestamp::from_ms(*at_ms)),
                replaced: entries.last().map(|previous| previous.id.clone()),
                is_rollback: record.is_rollback,
                published_by: record.by,
                authors: authors.into_iter().map(|author| author.name).collect(),
                approved_by: approvals.iter().map(Approval::to_entry).collect(),
                summary,
                draft,
                submitted_at: at.map(Time),
                began_from: base_id,
            });
        }
        Ok(entries)
    }

    /// Records that `id` is about to replace `active`.
    pub(super) async fn record_publication(
        &self,
        id: &str,
        active: Option<&str>,
        history: &[Activation],
        record: &PublicationRecord,
    ) -> Result<(), StoreError> {
        if !ClusterVersion::V7.is_active() {
            return Ok(());
        }
        // In a cluster, the history may not have the active playbook yet.
        let is_behind = history.last().map(|last| last.playbook_id.as_str()) != active;
        let number = history.len() + usize::from(is_behind) + 1;

        let write = |stored: &mut Option<PublicationRecord>| {
            *stored = Some(record.clone());
            Ok(())
        };
        Document::new(&*self.store, &key(number, id)).update_option(write).await
    }
}

impl Approval {
    pub(crate) fn to_entry(&self) -> ApprovalEntry {
        ApprovalEntry { who: self.by.name.clone(), at: Time(self.at) }
    }
}

/// Since `ClusterVersion::V7`.
fn key(number: usize, id: &str) -> String {
    format!("{KEY_PREFIX}{number:08}-{id}")
}
