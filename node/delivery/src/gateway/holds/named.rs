//! The customers whom alone a hold concerns, while their consents are imported.
//!
//! Hashes of their ids are uploaded in parts, through any node, into rows that expire. Once the last part is there, each node loads
//! them all and lets go of everybody else. On a node that has not loaded them, the hold concerns everybody.

use super::{HELD_CUSTOMERS_MAX, HeldPart, HoldError, HoldRegistry, POLL_HOLDS_EVERY, listed};
use node_runtime::jobs::Job;
use node_runtime::random::random;
use node_runtime::routing::NodeState;
use node_runtime::store::kv::Document;
use node_web::Core;
use playbook::Timestamp;
use playbook::base::held_customers::HeldCustomers;
use playbook::base::hold::Holds;
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::{Row, RowRange, StoreError};
use tracing::warn;

/// The record with the upload of each hold.
const KEY: &str = "held customers";
/// How long the hashes are stored. An import of as many customers as a hold can name takes about an hour.
const KEPT_MS: i64 = DAY_MS;
/// The key of the only row of a part's partition.
const ROW: &str = "keys";

/// How far the customers of a hold have been named.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct Upload {
    /// When its hold was set: a later hold of the same name does not inherit it.
    held_at_ms: i64,
    /// Names its rows.
    number: u64,
    parts: u64,
    ids: u64,
    keys: usize,
    is_complete: bool,
}

impl Upload {
    fn partition(&self, part: u64) -> String {
        format!("held/{:016x}/{part}", self.number)
    }
}

/// Loads what other nodes were sent, or this one before a restart. Reads the store only while marketing is held.
pub(super) fn start_job(core: &Arc<Core>) {
    core.on_every_node(
        Job::periodic("held_customers", POLL_HOLDS_EVERY / 4).watching(KEY),
        async |core, job| {
            if core.node.holds().iter().any(|hold| hold.marketing_only) && job.record_may_have_changed() {
                let registry = core.state::<HoldRegistry>();
                // The notification of an upload may overtake that of its hold.
                registry.look(&core.node).await?;
                registry.load_customers((core.clock)(), &core.node).await?;
            }
            Ok(())
        },
    );
}

impl HoldRegistry {
    /// Stores a part of the customers whom alone a hold concerns. After the last one the hold lets go of everybody else. Returns how
    /// many ids it has.
    pub async fn narrow(
        &self,
        id: &str,
        part: HeldPart,
        now: Timestamp,
        node: &NodeState,
    ) -> Result<u64, HoldError> {
        let holds = self.look(node).await?;
        let Some(hold) = holds.get(id) else {
            return Err(HoldError::Unknown { id: id.to_owned(), there_are: listed(&holds) });
        };
        let held_at_ms = hold.at.ms();
        let mut upload = if part.after == 0 {
            let number = u64::from_le_bytes(random().map_err(StoreError::Unavailable)?);
            Upload { held_at_ms, number, ..Upload::default() }
        } else {
            let stored = self.uploads().get_or_default().await?.remove(id);
            stored
                .filter(|upload| upload.held_at_ms == held_at_ms)
                .ok_or(HoldError::PartMissing { count: 0 })?
        };
        let is_repeated = part.after > 0
            && part.after.checked_add(part.ids) == Some(upload.ids)
            && (part.ids > 0 || upload.is_complete);
        if !is_repeated {
            if part.after != upload.ids || upload.is_complete {
                return Err(HoldError::PartMissing { count: upload.ids });
            }
            upload.keys += part.keys.len();
            if upload.keys > HELD_CUSTOMERS_MAX {
                return Err(HoldError::TooManyCustomers);
            }
            // With a first byte, because an empty value would delete the row.
            let value = [1].into_iter().chain(part.keys.iter().flat_map(|key| key.to_le_bytes())).collect();
            let (partition, expires_at_ms) = (upload.partition(upload.parts), Some(now.ms() + KEPT_MS));
            let row = Row { partition, key: ROW.to_owned(), version: now.ms() * 1_000, value, expires_at_ms };
            self.store.write_rows(vec![row], now.ms()).await?;
            upload = Upload {
                parts: upload.parts + 1,
                ids: upload.ids + part.ids,
                is_complete: part.is_last,
                ..upload
            };
            self.uploads().update(|uploads| uploads.insert(id.to_owned(), upload)).await?;
        }
        self.load(id, upload, now, node).await?;
        Ok(upload.ids)
    }

    pub(super) async fn load_customers(&self, now: Timestamp, node: &NodeState) -> Result<(), StoreError> {
        for (id, upload) in self.uploads().peek_or_default().await? {
            self.load(&id, upload, now, node).await?;
        }
        Ok(())
    }

    pub(super) async fn forget_customers(&self, id: &str) {
        if let Err(error) = self.uploads().update(|uploads| uploads.remove(id)).await {
            warn!(hold = id, %error, "could not delete the customer list of a released hold");
        }
    }

    /// Lets this node go by an upload, if that is complete, new, and its hold's.
    async fn load(
        &self,
        id: &str,
        upload: Upload,
        now: Timestamp,
        node: &NodeState,
    ) -> Result<(), StoreError> {
        let known = || self.known.lock();
        let is_held = || node.holds().get(id).is_some_and(|hold| hold.at.ms() == upload.held_at_ms);
        if !upload.is_complete || !is_held() || known().uploads.get(id) == Some(&upload.number) {
            return Ok(());
        }
        let mut customers = HeldCustomers::default();
        for part in 0..upload.parts {
            let partition = upload.partition(part);
            let Some(row) = self.store.rows(RowRange::one(&partition, ROW), now.ms()).await?.pop() else {
                return Ok(());
            };
            let keys = row.value.get(1..).unwrap_or_default().chunks_exact(8);
            customers.extend(keys.filter_map(|key| key.try_into().ok()).map(u64::from_le_bytes));
        }
        let mut known = known();
        if is_held() {
            known.uploads.insert(id.to_owned(), upload.number);
            known.only.insert(id.to_owned(), Arc::new(customers));
            node.set_holds(Arc::new(Holds::clone(&node.holds()).with_customer_filters(known.only.clone())));
        }
        Ok(())
    }

    fn uploads(&self) -> Document<'_, BTreeMap<String, Upload>> {
        Document::new(&*self.store, KEY)
    }
}
