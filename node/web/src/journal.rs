//! Writes the journal: the facts that a restored store must not lose, and that no customer's turn writes.
//!
//! A feed delivers them, and `node_recovery` replays them.

use crate::Core;
use crate::error::Problem;
use engine::state::fact::FactKind;
use engine::turn::Command;
use engine::turn::journal::{Erasure, JournalRecord, Revocation};
use node_outbound::signature::hmac_sha256;
use node_runtime::call_error::CallError;
use node_runtime::options::NodeOptions;
use node_runtime::routing::{Priority, Router};
use node_runtime::store::secret_key::{self, SecretKey};
use playbook::base::customer_id::CustomerId;
use playbook::feeds::has_subscriber;
use playbook::{Name, Timestamp};
use std::collections::BTreeSet;
use storage::{Row, RowRange, Store, StoreError};

/// The key of the row that says when an id was last erased.
const ERASED_KEY: &str = "erased";
/// The fact and the row get their times from different nodes, whose clocks differ by less than this.
const CLOCK_SKEW_MS: i64 = 1_000;

/// The secret under which the ids of erased customers are hashed.
#[derive(Clone, Copy)]
pub struct JournalKey<'a>(pub &'a str);

impl<'a> JournalKey<'a> {
    /// The current key, and those from before a rotation.
    pub fn all(options: &'a NodeOptions) -> Vec<Self> {
        let old = options.journal_old_keys.iter().flat_map(|keys| keys.lines()).filter(|key| !key.is_empty());
        options.journal_key.as_deref().into_iter().chain(old).map(JournalKey).collect()
    }

    /// The keyed hash of a customer's id: 128 bits in hexadecimal.
    pub fn hash(self, id: &str) -> Name {
        keyed_hash(self.0.as_bytes(), id)
    }

    /// Identifies the key without revealing it. No customer has the empty id.
    pub fn id(self) -> Name {
        self.hash("")[..8].into()
    }
}

/// The key for the hashes that identify erased customers to a warehouse. It is kept in the store, so it needs no setup and never changes.
pub struct SubjectKey(Vec<u8>);

impl SubjectKey {
    /// Loads the key, creating it on first use.
    pub async fn load_or_create(store: &dyn Store) -> Result<SubjectKey, StoreError> {
        Ok(SubjectKey(SecretKey::new(secret_key::SUBJECTS).get(store).await?.to_vec()))
    }

    /// The `subject_hash` of an id.
    pub fn hash(&self, id: &str) -> Name {
        keyed_hash(&self.0, id)
    }
}

fn keyed_hash(key: &[u8], id: &str) -> Name {
    hex::encode(&hmac_sha256(key, &[id.as_bytes()]).as_ref()[..16]).as_str().into()
}

/// Whether facts of this kind are recorded.
pub fn is_recorded(router: &Router, kind: FactKind) -> bool {
    router.node().playbook().is_some_and(|active| has_subscriber(&active.playbook.feeds, kind.as_str()))
}

/// Writes a record's fact, if a feed lists its kind.
pub async fn record(router: &Router, record: JournalRecord) -> Result<(), CallError> {
    if is_recorded(router, record.kind()) { write(router, record).await } else { Ok(()) }
}

async fn write(router: &Router, record: JournalRecord) -> Result<(), CallError> {
    router.call(&record.entry(), Command::Journal(Box::new(record)), Priority::Event).await.map(drop)
}

/// Records the time at which a token stops being valid.
pub(crate) async fn record_revocation(core: &Core, token: &str, ends_at: Timestamp) -> Result<(), CallError> {
    let revocation = Revocation { token: token.into(), ends_at: ends_at.to_string().as_str().into() };
    record(&core.router, JournalRecord::Revocation(revocation)).await
}

/// Records an erasure, for the journal and for Parquet feeds, before it begins: afterwards the customer's other ids are gone. Returns their hashes; none without a journal.
pub async fn begin_erasure(core: &Core, ids: &[CustomerId]) -> Result<Vec<Name>, Problem> {
    let hashed = |hash: &dyn Fn(&str) -> Name| {
        Vec::from_iter(BTreeSet::from_iter(ids.iter().map(|id| hash(id.as_str()))))
    };
    let mut erasure = Erasure { key_id: "".into(), hashes: Vec::new(), subject_hashes: Vec::new() };
    if is_recorded(&core.router, FactKind::Erasure) {
        let key = current_key(core)?;
        (erasure.key_id, erasure.hashes) = (key.id(), hashed(&|id| key.hash(id)));
    }
    if core
        .node
        .playbook()
        .is_some_and(|active| active.playbook.feeds.iter().any(|feed| feed.parquet_every_ms.is_some()))
    {
        let key = SubjectKey::load_or_create(&*core.store).await?;
        erasure.subject_hashes = hashed(&|id| key.hash(id));
    }
    let hashes = erasure.hashes.clone();
    if !hashes.is_empty() || !erasure.subject_hashes.is_empty() {
        write(&core.router, JournalRecord::Erasure(erasure)).await?;
    }
    Ok(hashes)
}

/// Marks the ids with these hashes as erased in this store. A replay then spares a customer who has registered under one of them since.
pub async fn complete_erasure(core: &Core, hashes: &[Name]) -> Result<(), StoreError> {
    let now_ms = (core.clock)().ms();
    let row = |hash: &Name| {
        let partition = partition(hash);
        let version = now_ms * 1_000;
        Row { partition, key: ERASED_KEY.into(), version, value: vec![1], expires_at_ms: None }
    };
    if hashes.is_empty() {
        Ok(())
    } else {
        core.store.write_rows(hashes.iter().map(row).collect(), now_ms).await
    }
}

/// Whether this store has erased an id since a time, under any key: a replay marks it under the current one.
pub async fn is_erased_since(core: &Core, id: &str, since: Timestamp) -> Result<bool, StoreError> {
    for key in JournalKey::all(&core.options) {
        let rows = core
            .store
            .rows(RowRange::single(&partition(&key.hash(id)), ERASED_KEY), (core.clock)().ms())
            .await?;
        if rows.first().is_some_and(|row| row.version / 1_000 + CLOCK_SKEW_MS >= since.ms()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// This node's key.
fn current_key(core: &Core) -> Result<JournalKey<'_>, Problem> {
    core.options.journal_key.as_deref().map(JournalKey).ok_or_else(|| {
        let detail = "the journal records erasures, and this node has no journal_key to hash ids with; nothing was erased";
        Problem::conflict("no_journal_key", detail)
    })
}

fn partition(hash: &str) -> String {
    format!("journal/{hash}")
}
