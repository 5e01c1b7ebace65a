//! Events and other rows from files that another system drops into a folder.
//!
//! One node reads a folder. It waits until a file is complete, applies it ([`mod@file`]), and leaves it in place. Files are identified by
//! content, so a restart, a rename or compression does not apply one again ([`history`]).

mod file;
mod admission;
mod history;
mod cells;

use super::LEASE_LAPSED;
use super::health::SourceHealth;
use crate::imports::record::files::RETENTION_MS;
use crate::imports::record::stopped::settle;
use crate::metrics;
use file::{Failure, FileOutcome};
use node_api::import_history::import_name;
use node_outbound::allowlist::{AllowlistError, NO_PATH};
use node_runtime::blocking::spawn_blocking;
use node_runtime::jobs::{Job, JobContext, JobResult, StopPhase, is_owner};
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::error::Problem;
use node_web::event_days::while_loading;
use node_web::import_problems::stopped_files;
use playbook::base::timestamp::DAY_MS;
use playbook::sources::{FolderSource, SourceRows};
use playbook::{Name, Timestamp};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tracing::warn;
use wildmatch::WildMatch;

/// How often a folder is listed.
const LIST_INTERVAL: Duration = Duration::from_secs(1);
/// A refused file is tried again after this time, or when it changes: the cause may be the playbook or a mount.
const REFUSED_RETRY_MS: i64 = 300_000;
/// Without a trailer or a marker, the settle time of a file that ends mid-line is multiplied by this.
const UNTERMINATED_FACTOR: i64 = 5;
/// Prefixes of hidden files, and of the lock file that Excel keeps beside an open workbook.
const HIDDEN_PREFIXES: [&str; 2] = [".", "~$"];
/// Suffixes of files that are still being written. Such files are read only if the pattern has the same suffix.
const TEMPORARY_SUFFIXES: [&str; 6] = [".tmp", ".part", ".partial", ".filepart", ".crdownload", "~"];

/// The metadata used to detect that a file has changed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FileStamp {
    modified: (i64, i64),
    length: u64,
    inode: u64,
    /// When it came into the folder or was last changed. Unlike `modified`, no copy keeps it.
    changed_s: i64,
}

impl FileStamp {
    fn from_metadata(metadata: &Metadata) -> FileStamp {
        FileStamp {
            modified: (metadata.mtime(), metadata.mtime_nsec()),
            length: metadata.len(),
            inode: metadata.ino(),
            changed_s: metadata.ctime(),
        }
    }
}

/// This node's state for one listed file.
struct TrackedFile {
    stamp: FileStamp,
    /// When to read the file next, or `None` once it is applied.
    due_at: Option<Timestamp>,
    /// Whether the longer wait for an unterminated last line has been scheduled.
    has_waited: bool,
    refusal: Option<String>,
}

/// Reads the active playbook's folders that are assigned to this node.
pub(crate) fn start_job(core: &Arc<Core>) {
    let announced = RefCell::new(BTreeSet::<Name>::new());
    let list = async move |core: &Core| {
        let active = core.node.playbook();
        let folders = active.as_ref().map_or(&[][..], |active| &active.playbook.folders);
        // Exported by every node, so that the alert also fires when no node reads the folder.
        let previous = announced.replace(folders.iter().map(|source| Name::clone(&source.id)).collect());
        previous.difference(&announced.borrow()).for_each(|removed| metrics::set_alert_after(removed, 0));
        folders.iter().for_each(|source| metrics::set_alert_after(&source.id, source.alert_after_ms));
        let is_assigned = |source: &&FolderSource| match &source.node {
            Some(node) => **node == *core.options.node_id,
            None => is_owner(&source.id, core.node.ownership()),
        };
        Ok(folders.iter().filter(is_assigned).map(|source| (source.id.to_string(), source.clone())).collect())
    };
    core.per_key(
        Job::periodic("folder_sources", LIST_INTERVAL).local().stops(StopPhase::BeforeHandover),
        list,
        read_folder,
    );
}

async fn read_folder(core: &Core, job: &JobContext, source: &FolderSource) -> JobResult {
    let health = HealthGuard(core.state::<Arc<SourceHealth>>(), &source.id);
    let now_ms = (core.clock)().ms();
    let since_ms = last_file(core, source).update(|at_ms| *at_ms.get_or_insert(now_ms)).await?;
    metrics::set_last_file(&source.id, since_ms);
    let tracked_since_ms = history::ensure_tracking_start(core, source).await?;
    let mut files = BTreeMap::new();
    loop {
        let error = read_files(core, source, tracked_since_ms, &mut files).await.err();
        health.0.set_error(
            &source.id,
            error.or_else(|| files.values().find_map(|tracked| tracked.refusal.clone())),
        );
        job.idle().await;
    }
}

/// Applies the files that are complete, the oldest first.
async fn read_files(
    core: &Core,
    source: &FolderSource,
    tracked_since_ms: i64,
    files: &mut BTreeMap<OsString, TrackedFile>,
) -> Result<(), String> {
    if &*source.path == NO_PATH {
        return Err(format!("it {}", AllowlistError::NoEndpoint));
    }
    let folder = core.options.data_dir.join(&*source.path);
    let path = folder.clone();
    let owned_source = source.clone();
    let listing = spawn_blocking(move || list(&path, &owned_source))
        .await
        .map_err(io::Error::other)
        .and_then(|listing| listing);
    let listing = listing.map_err(|error| {
        let folder = folder.display();
        let node = &core.options.node_id;
        format!("node {node} can't list {folder}: {error}. Create it; in a cluster mount it on every node, or name one with `node`")
    })?;
    let now = (core.clock)();
    files.retain(|name, tracked| listing.get(name) == Some(&tracked.stamp));
    for (name, stamp) in listing {
        // The record of a file that has been here for so long may have expired, and the file must not be applied again.
        let age_ms = now.ms() - tracked_since_ms.max(stamp.changed_s.saturating_mul(1_000));
        let due_at = (age_ms < RETENTION_MS - DAY_MS).then(|| now.plus_ms(source.settle_ms));
        files.entry(name).or_insert(TrackedFile { stamp, due_at, has_waited: false, refusal: None });
    }
    follow_decisions(core, source, files).await.map_err(|problem| problem.to_string())?;

    let mut due: Vec<_> =
        files.iter_mut().filter(|(_, tracked)| tracked.due_at.is_some_and(|at| at <= now)).collect();
    due.sort_by_key(|(_, tracked)| tracked.stamp.modified);
    for (name, tracked) in due {
        let path: PathBuf = folder.join(name);
        let needs_line_end = source.trailer.is_none() && source.marker.is_none() && !tracked.has_waited;
        let applying = Box::pin(file::apply(core, source, &path, tracked.stamp, needs_line_end));
        let applying = while_loading(core, &source.id, source.reading.rows == SourceRows::Events, applying);
        let result = core.router.while_leased(|| true, applying).await;
        match result.unwrap_or_else(|| Err(file::transient(LEASE_LAPSED))) {
            Ok(outcome) => {
                if outcome == FileOutcome::Applied {
                    let at = (core.clock)();
                    last_file(core, source)
                        .update(|at_ms| *at_ms = Some(at.ms()))
                        .await
                        .map_err(|error| error.to_string())?;
                    metrics::set_last_file(&source.id, at.ms());
                    core.state::<Arc<SourceHealth>>()
                        .update(&source.id, |status| status.applied_at = Some(at));
                }
                metrics::count_source_file(
                    &source.id,
                    if outcome == FileOutcome::Applied { "applied" } else { "duplicate" },
                );
                (tracked.due_at, tracked.refusal) = (None, None);
            }
            Err(Failure::Changed) => {}
            Err(Failure::Unterminated) => {
                (tracked.due_at, tracked.has_waited) =
                    (Some(now.plus_ms(source.settle_ms * (UNTERMINATED_FACTOR - 1))), true);
            }
            Err(Failure::Refused(reason)) => {
                metrics::count_source_file(&source.id, "refused");
                warn!(source = &*source.id, file = %path.display(), reason = reason, "a file is refused");
                tracked.refusal = Some(format!("{} is refused: {reason}", path.display()));
                tracked.due_at = Some((core.clock)().plus_ms(REFUSED_RETRY_MS));
            }
            Err(Failure::Transient(reason)) => return Err(format!("{} waits: {reason}", path.display())),
        }
    }
    Ok(())
}

/// Makes the stopped files due that an operator has decided about. One that was taken out of the folder counts as discarded.
async fn follow_decisions(
    core: &Core,
    source: &FolderSource,
    files: &mut BTreeMap<OsString, TrackedFile>,
) -> Result<(), Problem> {
    let stopped = stopped_files(core).peek_or_default().await?;
    for stopped in stopped.iter().filter(|stopped| stopped.folder.as_deref() == Some(&source.id)) {
        match files.iter_mut().find(|(name, _)| import_name(&name.to_string_lossy()) == stopped.name) {
            None => settle(core, |other| other.id == stopped.id).await?,
            Some((_, tracked)) if stopped.decision.is_some() && tracked.refusal.is_some() => {
                tracked.refusal = None;
                tracked.due_at = Some(Timestamp::MIN);
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// When the source last applied a file, or was first read.
fn last_file<'a>(core: &'a Core, source: &FolderSource) -> Document<'a, Option<i64>> {
    Document::new(&*core.store, &format!("folder source {}", source.id))
}

/// The files that the source reads, by their paths below its folder. Symbolic links are not followed: they could lead out of the
/// allowed paths. Blocks.
fn list(folder: &Path, source: &FolderSource) -> io::Result<BTreeMap<OsString, FileStamp>> {
    let (subfolder_patterns, pattern) = source.pattern.rsplit_once('/').unwrap_or(("", &*source.pattern));
    let mut subfolders = vec![PathBuf::new()];
    for subfolder_pattern in subfolder_patterns.split_terminator('/') {
        let entries = list_entries(folder, &subfolders, subfolder_pattern)?.into_iter();
        let entries = entries.filter(|(path, metadata)| metadata.is_dir() && !path.ends_with(file::REJECTS));
        subfolders = entries.map(|(path, _)| path).collect();
    }

    let mut files = BTreeMap::new();
    for (path, metadata) in list_entries(folder, &subfolders, pattern)? {
        let text = path.to_string_lossy();
        let is_marked =
            |marker: &Name| !text.ends_with(&**marker) && folder.join(format!("{text}{marker}")).exists();
        if metadata.is_file() && metadata.len() > 0 && source.marker.as_ref().is_none_or(is_marked) {
            files.insert(path.as_os_str().to_owned(), FileStamp::from_metadata(&metadata));
        }
    }
    Ok(files)
}

/// The entries of these subfolders that match a pattern, and are neither hidden nor temporary. Blocks.
fn list_entries(
    folder: &Path,
    subfolders: &[PathBuf],
    pattern: &str,
) -> io::Result<Vec<(PathBuf, Metadata)>> {
    let mut entries = Vec::new();
    for subfolder in subfolders {
        for entry in std::fs::read_dir(folder.join(subfolder))? {
            let entry = entry?;
            let name = entry.file_name();
            let text = name.to_string_lossy();
            let is_temporary = |suffix: &&str| text.ends_with(suffix) && !pattern.ends_with(suffix);
            if HIDDEN_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
                || TEMPORARY_SUFFIXES.iter().any(is_temporary)
                || !WildMatch::new(pattern).matches(&text)
            {
                continue;
            }
            // A file that was just renamed is found later under its new name.
            if let Ok(metadata) = entry.metadata() {
                entries.push((subfolder.join(&name), metadata));
            }
        }
    }
    Ok(entries)
}

/// Removes a source from this node's health on drop.
struct HealthGuard<'a>(&'a SourceHealth, &'a Name);

impl Drop for HealthGuard<'_> {
    fn drop(&mut self) {
        self.0.remove(self.1);
    }
}
