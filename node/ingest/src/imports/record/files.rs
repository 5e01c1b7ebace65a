//! The files of events and consents that were imported, through any door, by their content.

use node_web::Core;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use storage::{Row, RowRange, StoreError};

/// How long a file is remembered.
pub(crate) const RETENTION_MS: i64 = 800 * DAY_MS;
/// Precedes the hash of a file's content in the name of its partition. Since `ClusterVersion::V7`.
const PARTITION_PREFIX: &str = "imported-file/";
/// Since `ClusterVersion::V7`.
const KEY: &str = "first";

pub(crate) struct KnownFile {
    pub first_imported_at: Timestamp,
}

pub(crate) async fn find(core: &Core, content: &str) -> Result<Option<KnownFile>, StoreError> {
    if content.is_empty() {
        return Ok(None);
    }
    let partition = format!("{PARTITION_PREFIX}{content}");
    let rows = core.store.rows(RowRange::single(&partition, KEY), (core.clock)().ms()).await?;
    Ok(rows.first().map(|row| KnownFile { first_imported_at: Timestamp::from_ms(row.version / 1_000) }))
}

/// A repeat keeps the first time: resending an event does not make a node remember it for longer.
pub(crate) async fn remember(core: &Core, content: &str, at: Timestamp) -> Result<(), StoreError> {
    if content.is_empty() || !ClusterVersion::V7.is_active() || find(core, content).await?.is_some() {
        return Ok(());
    }
    let row = Row {
        partition: format!("{PARTITION_PREFIX}{content}"),
        key: KEY.to_owned(),
        version: at.ms() * 1_000,
        // An empty value would delete the row.
        value: vec![1],
        expires_at_ms: Some(at.ms() + RETENTION_MS),
    };
    core.store.write_rows(vec![row], (core.clock)().ms()).await
}
