//! The files that a guard has stopped, and the states of consents that can't be read. Imports write them, and "needs attention" lists them.
//!
//! Neither list has customers' data. Both are empty until `ClusterVersion::V7`.

use crate::Core;
use crate::error::Problem;
use node_api::import_history::ImportSummary;
use node_api::import_problems::{StoppedFile, UnreadableWord};
use node_runtime::store::kv::Document;
use playbook::base::version::ClusterVersion;
use storage::StoreError;

const IMPORTS_KEY: &str = "recent-imports";
/// Since `ClusterVersion::V7`.
const FILES_KEY: &str = "stopped files";
/// Since `ClusterVersion::V7`.
const WORDS_KEY: &str = "unreadable states";
/// Beyond this, the oldest file that pauses nothing is forgotten.
const FILES_MAX: usize = 100;

/// The recent imports, the latest first.
pub fn recent_imports(core: &Core) -> Document<'_, Vec<ImportSummary>> {
    Document::new(&*core.store, IMPORTS_KEY)
}

pub fn stopped_files(core: &Core) -> Document<'_, Vec<StoppedFile>> {
    Document::new(&*core.store, FILES_KEY)
}

pub fn unreadable_words(core: &Core) -> Document<'_, Vec<UnreadableWord>> {
    Document::new(&*core.store, WORDS_KEY)
}

/// Lists a file. One that is listed already keeps its time and its decision.
pub async fn stop(core: &Core, file: &StoppedFile) -> Result<(), StoreError> {
    let add = |files: &mut Vec<StoppedFile>| {
        if files.iter().all(|other| other.id != file.id) {
            files.retain(|other| other.hold.is_some() || !other.is_replaced_by(&file.kind, &file.name, 0));
            files.push(file.clone());
        }
        if let Some(oldest) =
            files.iter().position(|other| other.hold.is_none()).filter(|_| files.len() > FILES_MAX)
        {
            files.remove(oldest);
        }
    };
    if ClusterVersion::V7.is_active() { stopped_files(core).update(add).await } else { Ok(()) }
}

/// Removes these files from the list. Costs only a read if there are none.
pub async fn forget(core: &Core, is_settled: impl Fn(&StoppedFile) -> bool + Sync) -> Result<(), StoreError> {
    if stopped_files(core).peek_or_default().await?.iter().any(&is_settled) {
        stopped_files(core).update(|files| files.retain(|file| !is_settled(file))).await?;
    }
    Ok(())
}

/// 409 `import_stopped`.
pub fn refusal(file: &StoppedFile) -> Problem {
    Problem::conflict("import_stopped", node_api::limits::elide_middle(file.refusal()))
}
