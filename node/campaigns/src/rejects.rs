//! The customers whom a run could not evaluate. Each run has a partition, whose rows are erased with their customers.

use node_api::campaign::CampaignReject;
use node_runtime::store::kv::Document;
use node_runtime::store::partial;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::{RowMigration, RowWrites, decode, digest, encode, read_prefix, read_shared};
use playbook::base::customer_id::CustomerId;
use serde_json::{Value as Json, json};
use storage::StoreError;
use storage::key_value::all_keys;

/// Maximum rejects stored per run.
const REJECTS_MAX: usize = 1_000;
/// A run's partition is this prefix followed by its name.
const PREFIX: &str = "campaigns/rejects/";
/// The key prefix of the documents in which earlier releases stored rejects.
const OLD_PREFIX: &str = "campaign rejects:";

/// Tracks the migration of rejects from earlier releases.
pub struct RejectsUpgrade(pub RowMigration);

/// A run's rejects, oldest batch first.
pub async fn list(core: &Core, run: &str) -> Result<Vec<CampaignReject>, Problem> {
    ensure_upgraded(core).await?;
    let mut rows = read_prefix(core, &format!("{PREFIX}{run}"), "", REJECTS_MAX).await?;
    rows.sort_by_key(|row| row.version);
    Ok(partial::collect(rows.iter().map(decode))?)
}

/// Records rejects. Each combination of customer and reason is stored once.
pub async fn add(core: &Core, run: &str, rejects: &[CampaignReject]) -> Result<(), StoreError> {
    if rejects.is_empty() {
        return Ok(());
    }
    let partition = format!("{PREFIX}{run}");
    let existing = read_prefix(core, &partition, "", REJECTS_MAX).await?;
    let mut writes = RowWrites::new(core, 0);
    for reject in rejects.iter().take(REJECTS_MAX - existing.len()) {
        let key = digest(&format!("{}\n{}\n{}", reject.customer, reject.code, reject.detail));
        writes.put_shared(CustomerId::new(&reject.customer).as_slice(), &partition, &key, encode(reject));
    }
    writes.commit().await
}

/// The runs that rejected a customer, and why.
pub async fn export(core: &Core, ids: &[CustomerId]) -> Result<Json, Problem> {
    ensure_upgraded(core).await?;
    let mut exported = Vec::new();
    for row in read_shared(core, ids, PREFIX).await? {
        let CampaignReject { code, detail, .. } = decode(&row)?;
        exported.push(json!({"run": row.partition.strip_prefix(PREFIX), "code": code, "detail": detail}));
    }
    Ok(Json::Array(exported))
}

/// Moves the rejects that earlier releases stored.
pub async fn ensure_upgraded(core: &Core) -> Result<(), Problem> {
    core.state::<RejectsUpgrade>().0.ensure(core, |core| Box::pin(upgrade(core))).await
}

/// Scans all keys, because the registry forgets old runs.
async fn upgrade(core: &Core) -> Result<(), Problem> {
    let keys = all_keys(&*core.store, "").await?;
    for (key, run) in keys.iter().filter_map(|key| Some((key, key.strip_prefix(OLD_PREFIX)?))) {
        let document = || Document::<Vec<CampaignReject>>::new(&*core.store, key);
        add(core, run, &document().get_or_default().await?).await?;
        document().delete().await?;
    }
    Ok(())
}
