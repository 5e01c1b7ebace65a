//! This process's release, and the [`ClusterVersion`] that it writes.
//!
//! A new version is agreed through Raft, then recorded in the store, and only then activated. The record keeps older releases out
//! where there is no Raft state: after a restore, on a standalone node, and in the `store` commands.
//!
//! A store is *outdated* if it is finalised before the previous release. No process writes its formats: it is finalised at this release
//! while no node serves it, and a cluster's leader then takes the version from the record.

use crate::store::kv::{Document, Format, unreadable};
use cluster::{Handle, Release};
use playbook::base::version::ClusterVersion;
use std::sync::OnceLock;
use storage::key_value::VERSION_KEY;
use storage::{Store, StoreError};
use tracing::info;

/// The commit that the binary was built from. The binary sets it, so that no library is rebuilt for each commit.
pub static COMMIT: OnceLock<&str> = OnceLock::new();

const FORMAT: Format<Release> = Format {
    version: 1,
    since: ClusterVersion::V1,
    encode: |_, release| Ok(to_record(release)),
    decode: |_, text| parse(text),
};

/// The release of this process.
pub fn release() -> Release {
    let version = ClusterVersion::supported();
    let suffix = if version > ClusterVersion::LATEST { "+next" } else { "" };
    Release { version: version.0, name: format!("{}{suffix}", env!("CARGO_PKG_VERSION")) }
}

/// Switches to [`ClusterVersion::TEST`] if the environment asks for it, and returns whether it does. `keyspace` is `None` for the
/// embedded store.
///
/// # Errors
/// The keyspace is not that of an upgrade test. No real release could read it afterwards.
#[cfg(feature = "test-util")]
pub fn select_test_release(keyspace: Option<&str>) -> Result<bool, String> {
    const VARIABLE: &str = "RAPPORT_TEST_NEXT_RELEASE";

    let Some(named) = std::env::var_os(VARIABLE) else { return Ok(false) };
    if !keyspace.is_some_and(|keyspace| named == keyspace && keyspace.starts_with("upgrade_drill_")) {
        return Err(format!("{VARIABLE} is only for the keyspace of Rapport's own upgrade test; unset it"));
    }
    ClusterVersion::support_test_release();
    Ok(true)
}

/// Limits this process to the store's formats; call it before the first write. Returns the release that the store is finalised at, or
/// `None` if it is new.
///
/// # Errors
/// This release is too old for the store, or the store is outdated.
pub async fn adopt_store_version(store: &dyn Store) -> Result<Option<Release>, StoreError> {
    // Read in this order, because the first node of a new store records its version before it activates a playbook.
    let has_playbook = !store.activations().await?.is_empty();
    let recorded = recorded(store).await?;
    if recorded.is_none() && !has_playbook {
        // A node of the previous release may be founding the cluster.
        previous_version().activate();
        return Ok(None);
    }

    let finalized = recorded.unwrap_or_else(Release::first);
    check(&finalized)?;
    ClusterVersion(finalized.version).activate();
    Ok(Some(finalized))
}

/// Finalises an outdated or new store at this release. No other release may be using the store.
pub async fn finalize_if_outdated(store: &dyn Store) -> Result<(), StoreError> {
    if !recorded(store).await?.as_ref().is_some_and(is_current) {
        record(store, &release()).await?;
    }
    Ok(())
}

/// Gives the target of a copy the version of its source, or this release's if the source is outdated, and adopts it.
pub async fn copy(from: &dyn Store, to: &dyn Store) -> Result<(), StoreError> {
    let finalized = recorded(from).await?.filter(is_current).unwrap_or_else(release);
    check(&finalized)?;
    record(to, &finalized).await?;
    adopt_store_version(to).await.map(drop)
}

/// The release that the store is finalised at, if it has recorded one.
pub async fn recorded(store: &dyn Store) -> Result<Option<Release>, StoreError> {
    document(store).peek().await
}

/// Records and activates the agreed version. A standalone node finalises its own. Call it only once the node owns or shares the store.
pub async fn advance(store: &dyn Store, ownership: &Handle) -> Result<(), StoreError> {
    let agreed = finalized(ownership);
    record(store, &agreed).await?;
    ClusterVersion(agreed.version).activate();
    info!(version = agreed.version, "activated the cluster version");
    Ok(())
}

/// The release that the cluster is finalised at.
pub fn finalized(ownership: &Handle) -> Release {
    if ownership.is_standalone() { release() } else { ownership.view().state.finalized.clone() }
}

/// Refuses to migrate a keyspace of a later release. Returns the new record for an outdated one.
pub fn check_migration(record: Option<&str>) -> Result<Option<String>, StoreError> {
    let recorded = record.map(parse).transpose().map_err(|reason| unreadable(VERSION_KEY, &reason))?;
    match recorded.filter(is_current) {
        Some(finalized) => check(&finalized).map(|()| None),
        None => Ok(Some(to_record(&release()))),
    }
}

/// Raises the store's record, and never lowers it.
async fn record(store: &dyn Store, finalized: &Release) -> Result<(), StoreError> {
    let is_behind =
        |recorded: &Option<Release>| recorded.as_ref().is_none_or(|old| old.version < finalized.version);
    let raise = |recorded: &mut Option<Release>| {
        if is_behind(recorded) {
            *recorded = Some(finalized.clone());
        }
        Ok::<(), StoreError>(())
    };
    // All nodes do this at once, so avoid consensus where possible.
    if is_behind(&document(store).peek().await?) {
        document(store).update_option(raise).await?;
    }
    Ok(())
}

fn previous_version() -> ClusterVersion {
    ClusterVersion(ClusterVersion::supported().0 - 1)
}

/// Whether a store that is finalised at this release is not outdated.
fn is_current(finalized: &Release) -> bool {
    ClusterVersion(finalized.version) >= previous_version()
}

fn check(finalized: &Release) -> Result<(), StoreError> {
    release().check_compatible(finalized).map_err(|refusal| StoreError::Unavailable(refusal.to_string()))
}

fn document(store: &dyn Store) -> Document<'_, Release> {
    Document::with_format(store, VERSION_KEY, FORMAT)
}

fn to_record(release: &Release) -> String {
    format!("{} {}", release.version, release.name)
}

fn parse(record: &str) -> Result<Release, String> {
    let (version, name) = record.split_once(' ').ok_or("it names no release")?;
    Ok(Release { version: version.parse().map_err(|_| "it has no version")?, name: name.to_owned() })
}
