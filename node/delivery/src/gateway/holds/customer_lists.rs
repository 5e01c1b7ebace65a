//! Customer lists, which limit a hold to the customers whose consents are being imported.
//!
//! Hashes of their ids are uploaded in chunks, through any node, into rows that expire. After the last chunk, each node loads the list and
//! resumes sending to everybody else. On a node that has not loaded it, the hold applies to everybody.

use super::{
    CustomerListChunk, HELD_CUSTOMERS_MAX, HOLDS_POLL_INTERVAL, HoldError, HoldRegistry, describe_active,
};
use node_runtime::jobs::Job;
use node_runtime::random::random;
use node_runtime::routing::NodeState;
use node_runtime::store::kv::Document;
use node_web::Core;
use playbook::Timestamp;
use playbook::base::held_customers::HeldCustomers;
use playbook::base::hold::{HoldCause, Holds};
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{Row, RowRange, StoreError};
use tracing::warn;

/// The record with the upload of each hold.
const KEY: &str = "held customers";
/// How long the hashes are stored. Importing the largest possible list takes about an hour.
const RETENTION_MS: i64 = DAY_MS;
/// The key of the only row in a chunk's partition.
const ROW: &str = "keys";

/// The progress of the upload of a hold's customer list.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct Upload {
    /// When its hold was set: a later hold of the same name does not inherit it.
    held_at_ms: i64,
    /// A random number that identifies the upload's rows.
    number: u64,
    #[serde(rename = "parts")]
    chunk_count: u64,
    #[serde(rename = "ids")]
    id_count: u64,
    #[serde(rename = "keys")]
    key_count: usize,
    is_complete: bool,
}

impl Upload {
    fn partition(&self, chunk_index: u64) -> String {
        format!("held/{:016x}/{chunk_index}", self.number)
    }
}

/// Loads the lists that were uploaded through other nodes, or before a restart. Reads the store only while marketing is held.
pub(super) fn start_job(core: &Arc<Core>) {
    core.on_every_node(
        Job::periodic("held_customers", HOLDS_POLL_INTERVAL / 4).watching(KEY),
        async |core, job| {
            if core.node.holds().iter().any(|hold| hold.cause() == HoldCause::ConsentImport)
                && job.record_may_have_changed()
            {
                let registry = core.state::<HoldRegistry>();
                // The notification of an upload may arrive before that of its hold.
                registry.refresh(&core.node).await?;
                registry.load_customers((core.clock)(), &core.node).await?;
            }
            Ok(())
        },
    );
}

impl HoldRegistry {
    /// Stores one chunk of a hold's customer list. After the last chunk, the hold applies only to the listed customers. Returns the number
    /// of ids uploaded so far.
    pub async fn add_customers(
        &self,
        id: &str,
        chunk: CustomerListChunk,
        now: Timestamp,
        node: &NodeState,
    ) -> Result<u64, HoldError> {
        let holds = self.refresh(node).await?;
        let Some(hold) = holds.get(id) else {
            return Err(HoldError::Unknown { id: id.to_owned(), active_holds: describe_active(&holds) });
        };
        let held_at_ms = hold.at.ms();
        let mut upload = if chunk.offset == 0 {
            let number = u64::from_le_bytes(random().map_err(StoreError::Unavailable)?);
            Upload { held_at_ms, number, ..Upload::default() }
        } else {
            let stored = self.uploads().get_or_default().await?.remove(id);
            stored
                .filter(|upload| upload.held_at_ms == held_at_ms)
                .ok_or(HoldError::ChunkMissing { count: 0 })?
        };
        let is_repeated = chunk.offset > 0
            && chunk.offset.checked_add(chunk.id_count) == Some(upload.id_count)
            && (chunk.id_count > 0 || upload.is_complete);
        if !is_repeated {
            if chunk.offset != upload.id_count || upload.is_complete {
                return Err(HoldError::ChunkMissing { count: upload.id_count });
            }
            upload.key_count += chunk.keys.len();
            if upload.key_count > HELD_CUSTOMERS_MAX {
                return Err(HoldError::TooManyCustomers);
            }
            // Prefix a marker byte, because an empty value would delete the row.
            let value = [1].into_iter().chain(chunk.keys.iter().flat_map(|key| key.to_le_bytes())).collect();
            let partition = upload.partition(upload.chunk_count);
            let expires_at_ms = Some(now.ms() + RETENTION_MS);
            let row = Row { partition, key: ROW.to_owned(), version: now.ms() * 1_000, value, expires_at_ms };
            self.store.write_rows(vec![row], now.ms()).await?;
            upload = Upload {
                chunk_count: upload.chunk_count + 1,
                id_count: upload.id_count + chunk.id_count,
                is_complete: chunk.is_last,
                ..upload
            };
            self.uploads().update(|uploads| uploads.insert(id.to_owned(), upload)).await?;
        }
        self.load(id, upload, now, node).await?;
        Ok(upload.id_count)
    }

    pub(super) async fn load_customers(&self, now: Timestamp, node: &NodeState) -> Result<(), StoreError> {
        for (id, upload) in self.uploads().peek_or_default().await? {
            self.load(&id, upload, now, node).await?;
        }
        Ok(())
    }

    pub(super) async fn delete_customer_list(&self, id: &str) {
        if let Err(error) = self.uploads().update(|uploads| uploads.remove(id)).await {
            warn!(hold = id, %error, "could not delete the customer list of a released hold");
        }
    }

    /// Applies an upload to this node if it is complete, not yet loaded, and belongs to the current hold.
    async fn load(
        &self,
        id: &str,
        upload: Upload,
        now: Timestamp,
        node: &NodeState,
    ) -> Result<(), StoreError> {
        let lock_applied = || self.applied.lock();
        let is_held = || node.holds().get(id).is_some_and(|hold| hold.at.ms() == upload.held_at_ms);
        if !upload.is_complete || !is_held() || lock_applied().uploads.get(id) == Some(&upload.number) {
            return Ok(());
        }
        let mut customers = HeldCustomers::default();
        for chunk_index in 0..upload.chunk_count {
            let partition = upload.partition(chunk_index);
            let Some(row) = self.store.rows(RowRange::single(&partition, ROW), now.ms()).await?.pop() else {
                return Ok(());
            };
            let (keys, _) = row.value.get(1..).unwrap_or_default().as_chunks();
            customers.extend(keys.iter().copied().map(u64::from_le_bytes));
        }
        let mut applied = lock_applied();
        if is_held() {
            applied.uploads.insert(id.to_owned(), upload.number);
            applied.customer_lists.insert(id.to_owned(), Arc::new(customers));
            node.set_holds(Arc::new(
                Holds::clone(&node.holds()).with_customer_filters(applied.customer_lists.clone()),
            ));
        }
        Ok(())
    }

    fn uploads(&self) -> Document<'_, BTreeMap<String, Upload>> {
        Document::new(&*self.store, KEY)
    }
}
