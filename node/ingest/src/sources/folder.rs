//! Events from files that another system drops into a folder.
//!
//! One node reads a folder. It waits until a file is complete, applies it ([`mod@file`]), and leaves it where it is: the store knows a
//! file by its content, so neither a restart, a new name nor compression applies it again ([`history`]).

mod file;
mod history;

use super::health::SourceHealth;
use crate::metrics;
use actix_web::web;
use file::{Failure, FileOutcome};
use node_outbound::allowlist::{NO_PATH, Refusal};
use node_runtime::jobs::{Job, JobContext, JobResult, StopPhase, is_owner};
use node_runtime::store::kv::Document;
use node_web::Core;
use playbook::sources::FolderSource;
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

/// How often a folder is listed.
const LIST_EVERY: Duration = Duration::from_secs(1);
/// A refused file is tried again after this time, or when it changes: the cause may be the playbook or a mount.
const REFUSED_RETRY_MS: i64 = 300_000;
/// Without a trailer or a marker, a file that ends in the middle of a line has to be unchanged so many times longer.
const UNTERMINATED_FACTOR: i64 = 5;
/// Endings by which programs mark a file that they are still writing. Only a pattern with such an ending reads them.
const TEMPORARY: [&str; 6] = [".tmp", ".part", ".partial", ".filepart", ".crdownload", "~"];

/// The metadata used to detect that a file has changed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Stamp {
    modified: (i64, i64),
    length: u64,
    inode: u64,
}

impl Stamp {
    fn of(metadata: &Metadata) -> Stamp {
        Stamp {
            modified: (metadata.mtime(), metadata.mtime_nsec()),
            length: metadata.len(),
            inode: metadata.ino(),
        }
    }
}

/// A file as this node has seen it.
struct Seen {
    stamp: Stamp,
    /// When to read it; `None`: it is applied.
    due_at: Option<Timestamp>,
    /// It has had the longer wait of a file that ends in the middle of a line.
    has_waited: bool,
    refusal: Option<String>,
}

/// Reads the folders of the active playbook that fall to this node.
pub(crate) fn start_job(core: &Arc<Core>) {
    let announced = RefCell::new(BTreeSet::<Name>::new());
    let list = async move |core: &Core| {
        let active = core.node.playbook();
        let all = active.as_ref().map_or(&[][..], |active| &active.playbook.folders);
        // By every node, so that the alert also fires when none reads the folder.
        let before = announced.replace(all.iter().map(|source| Name::clone(&source.id)).collect());
        before.difference(&announced.borrow()).for_each(|gone| metrics::set_alert_after(gone, 0));
        all.iter().for_each(|source| metrics::set_alert_after(&source.id, source.alert_after_ms));
        let is_here = |source: &&FolderSource| match &source.node {
            Some(node) => **node == *core.options.node_id,
            None => is_owner(&source.id, core.node.ownership()),
        };
        Ok(all.iter().filter(is_here).map(|source| (source.id.to_string(), source.clone())).collect())
    };
    core.per_key(
        Job::periodic("folder_sources", LIST_EVERY).local().stops(StopPhase::BeforeHandover),
        list,
        read_folder,
    );
}

async fn read_folder(core: &Core, job: &JobContext, source: &FolderSource) -> JobResult {
    let health = Reported(core.state::<Arc<SourceHealth>>(), &source.id);
    let now_ms = (core.clock)().ms();
    let since_ms = last_file(core, source).update(|at_ms| *at_ms.get_or_insert(now_ms)).await?;
    metrics::set_last_file(&source.id, since_ms);
    history::start(core, source).await?;
    let mut files = BTreeMap::new();
    loop {
        let error = read_files(core, source, &mut files).await.err();
        health
            .0
            .note_error(&source.id, error.or_else(|| files.values().find_map(|seen| seen.refusal.clone())));
        job.idle().await;
    }
}

/// Applies the files that are complete, the oldest first.
async fn read_files(
    core: &Core,
    source: &FolderSource,
    files: &mut BTreeMap<OsString, Seen>,
) -> Result<(), String> {
    if &*source.path == NO_PATH {
        return Err(format!("it {}", Refusal::NoEndpoint));
    }
    let folder = core.options.data_dir.join(&*source.path);
    let (path, of_thread) = (folder.clone(), source.clone());
    let listed =
        web::block(move || list(&path, &of_thread)).await.map_err(io::Error::other).and_then(|listed| listed);
    let listed = listed.map_err(|error| {
        let (folder, node) = (folder.display(), &core.options.node_id);
        format!("node {node} can't list {folder}: {error}. Create it; in a cluster mount it on every node, or name one with `node`")
    })?;
    let now = (core.clock)();
    files.retain(|name, seen| listed.get(name) == Some(&seen.stamp));
    for (name, stamp) in listed {
        let due_at = Some(now.plus_ms(source.settle_ms));
        files.entry(name).or_insert(Seen { stamp, due_at, has_waited: false, refusal: None });
    }
    let mut due: Vec<_> =
        files.iter_mut().filter(|(_, seen)| seen.due_at.is_some_and(|at| at <= now)).collect();
    due.sort_by_key(|(_, seen)| seen.stamp.modified);
    for (name, seen) in due {
        let path: PathBuf = folder.join(name);
        let needs_line_end = source.trailer.is_none() && source.marker.is_none() && !seen.has_waited;
        match file::apply(core, source, &path, seen.stamp, needs_line_end).await {
            Ok(outcome) => {
                if outcome == FileOutcome::Applied {
                    let at = (core.clock)();
                    last_file(core, source)
                        .update(|at_ms| *at_ms = Some(at.ms()))
                        .await
                        .map_err(|error| error.to_string())?;
                    metrics::set_last_file(&source.id, at.ms());
                    core.state::<Arc<SourceHealth>>().note(&source.id, |status| status.applied_at = Some(at));
                }
                metrics::count_source_file(
                    &source.id,
                    if outcome == FileOutcome::Applied { "applied" } else { "duplicate" },
                );
                (seen.due_at, seen.refusal) = (None, None);
            }
            Err(Failure::Changed) => {}
            Err(Failure::Unterminated) => {
                (seen.due_at, seen.has_waited) =
                    (Some(now.plus_ms(source.settle_ms * (UNTERMINATED_FACTOR - 1))), true);
            }
            Err(Failure::Refused(why)) => {
                metrics::count_source_file(&source.id, "refused");
                warn!(source = &*source.id, file = %path.display(), reason = why, "a file is refused");
                seen.refusal = Some(format!("{} is refused: {why}. Correct or remove it", path.display()));
                seen.due_at = Some((core.clock)().plus_ms(REFUSED_RETRY_MS));
            }
            Err(Failure::Later(why)) => return Err(format!("{} waits: {why}", path.display())),
        }
    }
    Ok(())
}

/// When the source last applied a file, or was first read.
fn last_file<'a>(core: &'a Core, source: &FolderSource) -> Document<'a, Option<i64>> {
    Document::new(&*core.store, &format!("folder source {}", source.id))
}

/// The files that the source reads. Symbolic links are not followed: they could lead out of the allowed paths. Blocks.
fn list(folder: &Path, source: &FolderSource) -> io::Result<BTreeMap<OsString, Stamp>> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name();
        let text = name.to_string_lossy();
        let is_temporary = |ending: &&str| text.ends_with(ending) && !source.pattern.ends_with(ending);
        if text.starts_with('.') || TEMPORARY.iter().any(is_temporary) || !matches(&source.pattern, &text) {
            continue;
        }
        let is_marked =
            |marker: &Name| !text.ends_with(&**marker) && folder.join(format!("{text}{marker}")).exists();
        // One that has just been renamed is found under its new name.
        let metadata = entry.metadata().ok().filter(|metadata| metadata.is_file() && metadata.len() > 0);
        if let Some(metadata) = metadata.filter(|_| source.marker.as_ref().is_none_or(is_marked)) {
            files.insert(name, Stamp::of(&metadata));
        }
    }
    Ok(files)
}

/// Whether a text fits a pattern with the wildcards `*` and `?`.
fn matches(pattern: &str, text: &str) -> bool {
    let text: Vec<char> = text.chars().collect();
    // For each length, whether so much of the text fits the pattern so far.
    let mut fits = vec![false; text.len() + 1];
    fits[0] = true;
    for sign in pattern.chars() {
        if sign == '*' {
            (1..fits.len()).for_each(|length| fits[length] |= fits[length - 1]);
        } else {
            (1..fits.len()).rev().for_each(|length| {
                fits[length] = fits[length - 1] && [text[length - 1], '?'].contains(&sign);
            });
            fits[0] = false;
        }
    }
    fits[text.len()]
}

/// A source's entry in this node's health, until the node reads it no more.
struct Reported<'a>(&'a SourceHealth, &'a Name);

impl Drop for Reported<'_> {
    fn drop(&mut self) {
        self.0.forget(self.1);
    }
}
