//! The customers for whom a run decided nothing: one partition for each run, whose rows are erased with their customers.

use node_api::campaign::CampaignReject;
use node_runtime::store::kv::Document;
use node_runtime::store::partial;
use node_web::Core;
use node_web::error::Problem;
use node_web::personal_rows::{RowMigration, RowWrites, decode, digest, encode, read_prefix, read_shared};
use playbook::base::customer_id::CustomerId;
use serde_json::{Value as Json, json};
use storage::StoreError;

/// Customers named for one run.
const REJECTS_MAX: usize = 1_000;
/// A run's partition is this and its name.
const PREFIX: &str = "campaigns/rejects/";
/// The same for the document in which earlier releases kept them.
const OLD_PREFIX: &str = "campaign rejects:";

/// The feature's state.
pub struct RejectsUpgrade(pub RowMigration);

/// Those of a run, batch by batch.
pub async fn of_run(core: &Core, run: &str) -> Result<Vec<CampaignReject>, Problem> {
    ensure_upgraded(core).await?;
    let mut rows = read_prefix(core, &format!("{PREFIX}{run}"), "", REJECTS_MAX).await?;
    rows.sort_by_key(|row| row.version);
    Ok(partial::collect(rows.iter().map(decode))?)
}

/// Adds to them. The same customer and reason are listed once.
pub async fn add(core: &Core, run: &str, more: &[CampaignReject]) -> Result<(), StoreError> {
    if more.is_empty() {
        return Ok(());
    }
    let partition = format!("{PREFIX}{run}");
    let known = read_prefix(core, &partition, "", REJECTS_MAX).await?;
    let mut writes = RowWrites::new(core, 0);
    for one in more.iter().take(REJECTS_MAX - known.len()) {
        let key = digest(&format!("{}\n{}\n{}", one.customer, one.code, one.detail));
        writes.put_shared(CustomerId::new(&one.customer).as_slice(), &partition, &key, encode(one));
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
    let mut keys: Vec<String> = Vec::new();
    loop {
        keys = core.store.scan_keys("", keys.last().cloned().as_deref(), 1_000).await?;
        if keys.is_empty() {
            return Ok(());
        }
        for (key, run) in keys.iter().filter_map(|key| Some((key, key.strip_prefix(OLD_PREFIX)?))) {
            let document = || Document::<Vec<CampaignReject>>::new(&*core.store, key);
            add(core, run, &document().get_or_default().await?).await?;
            document().delete().await?;
        }
    }
}
