//! Passes over this node's files, one at a time. A pass serves all erasures that were waiting when it began.

use super::{FILE_WRITE_LOCK, paths};
use crate::Core;
use actix_web::web;
use node_api::fact::FactPosition;
use node_outbound::erasure;
use playbook::Timestamp;
use serde_json::Value as Json;
use std::collections::{BTreeSet, HashSet};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::{Mutex, OwnedMutexGuard, oneshot};

type PassResult = Result<(), String>;

#[derive(Default)]
pub(crate) struct Passes {
    /// One entry for each request in flight.
    waiting: parking_lot::Mutex<Vec<WaitingErasure>>,
    running: Arc<Mutex<()>>,
}

struct WaitingErasure {
    ids: BTreeSet<String>,
    reply: oneshot::Sender<PassResult>,
}

struct Pass {
    files: Vec<PathBuf>,
    now: Timestamp,
    _running: OwnedMutexGuard<()>,
}

/// Erases all lines of these ids, in a pass that begins after this call.
pub(super) async fn erase_ids(core: &Core, ids: BTreeSet<String>) -> PassResult {
    if usable_files(core).is_empty() {
        return Ok(());
    }

    let (reply, mut result) = oneshot::channel();
    core.file_passes.waiting.lock().push(WaitingErasure { ids, reply });
    let result = tokio::select! {
        biased;
        served = &mut result => served,
        pass = Pass::acquire(core) => {
            pass.serve_waiting(core).await;
            result.await
        }
    };
    result.map_err(|_| "the pass over the files was interrupted; repeat the erasure")?
}

/// Erases in a pass of its own. For an erased id, `erased_until` returns the time after which its lines are a new customer's.
pub(super) async fn erase_matching(
    core: &Core,
    erased_until: impl Fn(&str) -> Option<Timestamp> + Send + 'static,
) -> PassResult {
    let pass = Pass::acquire(core).await;
    *FILE_WRITE_LOCK.lock().await += 1;
    web::block(move || pass.run(&erased_until)).await.map_err(|error| error.to_string())?
}

impl Pass {
    async fn acquire(core: &Core) -> Pass {
        let _running = Arc::clone(&core.file_passes.running).lock_owned().await;
        Pass { files: usable_files(core), now: (core.clock)(), _running }
    }

    /// Once it has taken the waiting erasures, it serves them even if the caller is dropped.
    async fn serve_waiting(self, core: &Core) {
        let mut no_facts_in_flight = FILE_WRITE_LOCK.lock().await;
        *no_facts_in_flight += 1;
        let mut batch = std::mem::take(&mut *core.file_passes.waiting.lock());
        drop(no_facts_in_flight);
        batch.retain(|erasure| !erasure.reply.is_closed());

        let served = web::block(move || {
            let ids: HashSet<&str> =
                batch.iter().flat_map(|erasure| &erasure.ids).map(String::as_str).collect();
            let result = self.run(&|id| ids.contains(id).then_some(Timestamp::MAX));
            for erasure in batch {
                drop(erasure.reply.send(result.clone()));
            }
        });
        // A failure closes the reply channels.
        drop(served.await);
    }

    fn run(&self, erased_until: &dyn Fn(&str) -> Option<Timestamp>) -> PassResult {
        let is_erased = |id: &str, line: &Json| {
            erased_until(id).is_some_and(|until| {
                written_at(line).is_none_or(|at| at <= until || at.is_future_dated(self.now))
            })
        };

        // One file's failure must not spare the others.
        let mut errors = Vec::new();
        for file in &self.files {
            if let Err(error) = erasure::erase(file, &is_erased) {
                errors.push(format!("{}: {error}", file.display()));
            }
        }

        if errors.is_empty() {
            return Ok(());
        }
        Err(format!("the customer's messages can't be erased from {}", errors.join("; ")))
    }
}

fn usable_files(core: &Core) -> Vec<PathBuf> {
    let allowlist = &core.outbound.options().allowlist;
    let paths = paths(core, core.node.ownership().node().as_str());
    paths.iter().filter_map(|path| allowlist.usable_path(path).ok()).collect()
}

/// When a fact was logged, or a message was dispatched.
fn written_at(line: &Json) -> Option<Timestamp> {
    match line["position"].as_str() {
        Some(position) => FactPosition::parse(position).ok().map(FactPosition::at),
        None => Timestamp::parse(line["at"].as_str()?),
    }
}
