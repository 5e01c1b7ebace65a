//! Spreads an import over the cluster: each line is parsed and applied by the node that owns its customer.
//!
//! The receiving node only finds the customer's id in a line. Lines for which another node returns no result are applied here, through
//! the router. If they may have been applied there, the router's rules for retries hold, and a repeated line counts as unchanged.
//!
//! The owner stops once the sender no longer waits, since its rows could then land on top of later ones.

use super::{RowTally, apply_relayed};
use crate::lines::Line;
use crate::metrics;
use bytes::Bytes;
use engine::inputs::event::EventHistory;
use futures_util::future::{join, join_all};
use futures_util::{StreamExt, stream};
use node_runtime::call_error::{Applied, CallError};
use node_runtime::jobs::{Job, StopPhase};
use node_runtime::routing::relay::{RelayedWork, WorkKind};
use node_web::Core;
use node_web::error::Problem;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::msgpack;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tracing::warn;

/// Maximum relayed batches that are applied concurrently.
const RELAY_CONCURRENCY: usize = 16;

/// The kind of rows in an import.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum ImportFormat {
    /// Tags, with the header line if there is one.
    Tags {
        header: Option<Arc<str>>,
    },
    Aliases,
    Contacts,
    Events,
    /// Consents, with the import's start time and mapping.
    Consents {
        now: Timestamp,
        mapping: Option<String>,
        /// The marker of undated opt-outs.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        marker: Option<Timestamp>,
    },
    Responses,
    Purchases,
    /// The rows of a source, with its `unknown_subjects`. Since `ClusterVersion::V5`.
    Source {
        rows: Box<ImportFormat>,
        rejects_unknown: bool,
    },
    /// Events that are history. Since `ClusterVersion::V7`.
    History(EventHistory),
}

/// The lines for one node, each with its index in the body.
#[derive(Serialize, Deserialize)]
struct RelayedBatch<'a> {
    format: ImportFormat,
    lines: Vec<(u64, Cow<'a, str>)>,
    /// How long the sender waits. Without it, as long as the receiver would. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    timeout_ms: Option<u64>,
}

/// The reply to a batch that has begun.
///
/// Unless it has a result it is empty, which every release fails to decode and takes for "possibly applied". No reply would mean
/// "not applied", and let the sender repeat lines that are not idempotent.
struct PendingReply {
    sender: Option<oneshot::Sender<Vec<u8>>>,
    result: Vec<u8>,
}

impl Drop for PendingReply {
    fn drop(&mut self) {
        // The other node may have timed out.
        let _ = self.sender.take().map(|sender| sender.send(std::mem::take(&mut self.result)));
    }
}

/// A node's result for a relayed batch.
#[derive(Serialize, Deserialize)]
pub(crate) struct PartialResult<A> {
    #[serde(rename = "answer")]
    response: A,
    failed_count: u64,
    first_failure: Option<CallError>,
}

impl<A: Serialize + DeserializeOwned> PartialResult<A> {
    pub fn encode(response: A, failed_count: u64, first_failure: Option<CallError>) -> Vec<u8> {
        msgpack::to_vec_named(&PartialResult { response, failed_count, first_failure })
    }

    /// Decodes the response, and adds its failed calls to `failed_count` and `first_failure`.
    pub fn decode(bytes: &[u8], failed_count: &mut u64, first_failure: &mut Option<CallError>) -> Option<A> {
        let partial: Self = msgpack::from_slice(bytes).ok()?;
        *failed_count += partial.failed_count;
        *first_failure = first_failure.take().or(partial.first_failure);
        Some(partial.response)
    }
}

/// Sends each line to the owner of its customer. A customer's lines stay together and in order.
pub(crate) async fn distribute(
    core: &Core,
    mut lines: Vec<Line>,
    tally: &mut impl RowTally,
) -> Result<(), Problem> {
    tally.take_header(&mut lines)?;
    let format = tally.format();
    if core.router.peers().is_none() {
        return tally.apply(core, lines).await;
    }

    let ownership = core.node.ownership();
    let field = if matches!(format, ImportFormat::Events | ImportFormat::History(_)) {
        IdField::Subject
    } else {
        IdField::Customer
    };
    let mut by_node = BTreeMap::<_, Vec<Line>>::new();
    for line in lines {
        let owner = text_of(&line).and_then(|text| field.hash(text)).map(|hash| ownership.route(hash).node);
        by_node.entry(owner.unwrap_or_else(|| ownership.node().clone())).or_default().push(line);
    }
    let local_lines = by_node.remove(ownership.node()).unwrap_or_default();
    let timeout_ms = Some(core.router.relay_timeout().as_millis() as u64);
    let relays = by_node.iter().map(|(node, lines)| {
        let lines = lines.iter().filter_map(|line| Some((line.index, text_of(line)?.into()))).collect();
        core.router.relay(
            node,
            WorkKind::Import,
            msgpack::to_vec(&RelayedBatch { format: format.clone(), lines, timeout_ms }),
            Duration::ZERO,
        )
    });
    let (partials, local_result) = join(join_all(relays), tally.apply(core, local_lines)).await;
    local_result?;

    for (lines, partial) in by_node.into_values().zip(partials) {
        if let Err(applied) = partial.and_then(|partial| tally.merge(&partial).ok_or(Applied::Maybe)) {
            tally.set_earlier_attempt(applied);
            let result = tally.apply(core, lines).await;
            tally.set_earlier_attempt(Applied::No);
            result?;
        }
    }
    Ok(())
}

/// Applies the batches that other nodes relay. On shutdown, accepted batches are completed.
pub(crate) fn start_job(core: &Arc<Core>) {
    let job = Job::continuous("imports").stops(StopPhase::BeforeHandover).draining();
    core.on_every_node(job, async |core, job| {
        let mut inbox = core.router.subscribe_relayed(WorkKind::Import);
        let batches = stream::poll_fn(move |context| inbox.poll_recv(context)).take_until(job.stopping());
        batches.for_each_concurrent(RELAY_CONCURRENCY, |batch| apply_relayed_batch(core, batch)).await;
        Ok(())
    });
}

async fn apply_relayed_batch(core: &Core, work: RelayedWork) {
    let Ok(RelayedBatch { format, lines, timeout_ms }) = msgpack::from_slice(&work.bytes) else { return };
    let row_count = lines.len();
    metrics::count_relayed_rows(row_count);
    let line = |(index, text): (u64, Cow<'_, str>)| Line { index, text: Ok(Bytes::from(text.into_owned())) };
    let lines = lines.into_iter().map(line).collect();

    let timeout = timeout_ms.map_or_else(|| core.router.relay_timeout(), Duration::from_millis);
    let mut reply = PendingReply { sender: Some(work.reply), result: Vec::new() };
    let is_awaited = || {
        work.received_at.elapsed() < timeout
            && reply.sender.as_ref().is_some_and(|sender| !sender.is_closed())
    };
    match core.router.while_leased(is_awaited, Box::pin(apply_relayed(core, format, lines))).await {
        Some(Some(partial)) => reply.result = partial,
        // The lines could not be parsed here, so none was applied.
        Some(None) => reply.sender = None,
        None => {
            warn!(row_count, "abandoned relayed rows: their sender no longer waits, or the lease has lapsed");
        }
    }
}

/// The hash of the customer's id in a line that is not an event.
pub(crate) fn customer_hash(line: &[u8]) -> Option<u64> {
    IdField::Customer.hash(std::str::from_utf8(line).ok()?)
}

fn text_of(line: &Line) -> Option<&str> {
    std::str::from_utf8(line.text.as_ref().ok()?).ok()
}

/// The field with the customer's id.
#[derive(Clone, Copy)]
enum IdField {
    Customer,
    Subject,
}

impl IdField {
    /// The hash of the id in a line. Rows of tables begin with it, so the rest need not be read.
    fn hash(self, line: &str) -> Option<u64> {
        #[derive(Deserialize)]
        struct IdFields {
            customer: Option<String>,
            subject: Option<String>,
        }
        if let Some(row) = line.trim_ascii_start().strip_prefix('[') {
            let id = String::deserialize(&mut serde_json::Deserializer::from_str(row)).ok()?;
            return Some(CustomerId::hash_of(&id));
        }
        let prefix = match self {
            IdField::Customer => r#"{"customer":""#,
            IdField::Subject => r#"{"subject":""#,
        };
        let first = line.strip_prefix(prefix).and_then(|rest| rest.split_once('"'));
        if let Some((id, _)) = first.filter(|(id, _)| !id.contains('\\')) {
            return Some(CustomerId::hash_of(id));
        }
        let IdFields { customer, subject } = serde_json::from_str(line).ok()?;
        Some(CustomerId::hash_of(&match self {
            IdField::Customer => customer?,
            IdField::Subject => subject?,
        }))
    }
}
