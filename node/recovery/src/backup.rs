//! A backup of an embedded store is a data directory with a marker file. A node that finds the marker holds all sending.

use node_delivery::gateway::holds::HoldRegistry;
use node_runtime::error::NodeError;
use node_runtime::store::secret_key::{self, SecretKey};
use node_web::Core;
use std::error::Error;
use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use storage::Embedded;
use tracing::warn;

/// The marker file.
const RESTORED: &str = "restored";

/// Copies the data directory of a node, running or not, to `out`. The copy gets that name once it is complete.
///
/// # Errors
/// A message with the cause and the fix. No partial backup is left behind.
pub fn back_up_store(data_dir: &Path, out: &Path) -> Result<(), String> {
    if out.exists() {
        return Err(format!("{} exists; name a new directory for the backup", out.display()));
    }
    let partial = out.with_added_extension("partial");
    DirBuilder::new().mode(0o700).create(&partial).map_err(|error| {
        format!(
            "can't create {}: {error}; its parent must exist, and an interrupted backup be deleted",
            partial.display()
        )
    })?;
    copy(data_dir, &partial, out).map_err(|error| {
        // Remove the partial copy, since a full disk may be the cause.
        let _ = fs::remove_dir_all(&partial);
        format!("no backup was made in {}: {error}", out.display())
    })
}

fn copy(data_dir: &Path, partial: &Path, out: &Path) -> Result<(), Box<dyn Error>> {
    Embedded::back_up(data_dir, partial)?;
    // Copy the ownership file after the store, so that its epoch is not below that of any customer.
    let ownership = data_dir.join(cluster::solo::FILE);
    let copied = partial.join(cluster::solo::FILE);
    if ownership.exists() {
        fs::copy(ownership, &copied)?;
        File::open(copied)?.sync_all()?;
    }
    File::create(partial.join(RESTORED))?.sync_all()?;
    File::open(partial)?.sync_all()?;
    fs::rename(partial, out)?;
    if let Err(error) = File::open(out.join("..")).and_then(|parent| parent.sync_all()) {
        // The new name is not durable, so the caller removes the copy.
        fs::rename(out, partial)?;
        return Err(error.into());
    }
    Ok(())
}

/// Runs before a node serves requests. Holds all sending if it starts from a backup or with `start_paused`, and creates the store's keys.
///
/// # Errors
/// The store failed. The marker stays until the hold is stored.
pub async fn prepare(core: &Core) -> Result<(), NodeError> {
    let marker = core.options.data_dir.join(RESTORED);
    let is_restored = marker.exists();
    if is_restored || core.options.start_paused {
        let reason = if is_restored { "restored from a backup" } else { "started with start_paused" };
        core.state::<HoldRegistry>().hold_for_recovery(reason, (core.clock)()).await?;
        warn!(reason, "all sending is held: run `rapport store replay`, then `rapport message resume all`");
    }
    if is_restored {
        fs::remove_file(marker)
            .map_err(|error| NodeError::system("to remove the file `restored`", &error))?;
    }
    // Create the keys now, so that every backup has them: under a new key, sent links would fail and messages would get other ids.
    for record in [secret_key::LINKS, secret_key::ADDRESSES, secret_key::CAMPAIGNS] {
        if let Err(error) = SecretKey::new(record).get(&*core.store).await {
            warn!(record, %error, "could not create a key; it will be created when it is first needed");
        }
    }
    Ok(())
}
