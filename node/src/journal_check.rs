//! A journal whose file can't be written. Any node may have to run the feed, so each checks its own file system before a fact is due.

use actix_web::web;
use node_outbound::file::check_permission;
use node_runtime::jobs::Job;
use node_runtime::store::status_rows::{SHARE_EVERY, StatusRows};
use node_web::Core;
use node_web::file_erasure::node_path;
use playbook::feeds::has_subscriber;
use playbook::{Destination, Name};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;
use tracing::warn;

/// Each value is a path with its error.
const ROWS: StatusRows = StatusRows { partition: "journal-failures" };

/// The fact kinds that make a feed the journal.
pub(crate) const REQUIRED_KINDS: [&str; 2] = ["consent", "erasure"];

/// This node's latest failure.
#[derive(Default)]
pub(crate) struct JournalFailure(watch::Sender<Option<String>>);

pub(crate) fn start_job(core: &Arc<Core>) {
    core.on_every_node(Job::periodic("journal_check", SHARE_EVERY), async |core, _| {
        let files = journal_files(core);
        let outbound = Arc::clone(&core.outbound);
        let check = move |path: &Name| {
            let file = outbound.options().allowlist.usable_path(path)?;
            check_permission(&file).map_err(|error| format!("{}: {error}", file.display()))
        };
        let failure = web::block(move || files.iter().find_map(|path| check(path).err())).await?;
        let previous = core.state::<JournalFailure>().0.send_replace(failure.clone());
        let Some(failure) = failure else { return Ok(()) };
        if previous.as_ref() != Some(&failure) {
            warn!(message = describe(&core.options.node_id, &failure));
        }
        Ok(ROWS.share(&*core.store, &core.router, failure.into_bytes(), (core.clock)()).await?)
    });
}

/// This node's failure, with its remedy.
pub(crate) fn own_warning(core: &Core) -> Option<String> {
    core.state::<JournalFailure>().0.borrow().as_ref().map(|failure| describe("this node", failure))
}

/// One warning for each distinct failure, with the nodes that have it.
pub(crate) async fn warnings(core: &Core) -> Vec<String> {
    let mut nodes = BTreeMap::<String, Vec<String>>::new();
    let own = core.state::<JournalFailure>().0.borrow().clone();
    nodes.extend(own.map(|failure| (failure, vec![core.options.node_id.clone()])));
    for row in ROWS.read_others(&*core.store, &core.router, (core.clock)()).await {
        nodes.entry(String::from_utf8_lossy(&row.value).into_owned()).or_default().push(row.key);
    }
    nodes.iter().map(|(failure, nodes)| describe(&nodes.join(", "), failure)).collect()
}

/// A staging copy needs no journal, and a feed of consents alone is none.
fn journal_files(core: &Core) -> Vec<Name> {
    let active = core.node.playbook();
    let active =
        active.filter(|active| !core.options.staging && has_subscriber(&active.playbook.feeds, "erasure"));
    let feeds = active.iter().flat_map(|active| &active.playbook.feeds);
    let journals = feeds.filter(|feed| feed.types.iter().any(|kind| REQUIRED_KINDS.contains(&&**kind)));
    journals
        .filter_map(|feed| match &feed.destination {
            Destination::File { path } if feed.parquet_every_ms.is_none() => {
                Some(if feed.is_parallel { node_path(path, &core.options.node_id) } else { path.clone() })
            }
            _ => None,
        })
        .collect()
}

fn describe(nodes: &str, failure: &str) -> String {
    format!(
        "the journal can't be written on {nodes}, so a restore would undo opt-outs and erasures: {failure}; check the volume and its owner"
    )
}
