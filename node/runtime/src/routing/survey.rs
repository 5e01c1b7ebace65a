//! Asks every member for a report on itself, over the [relay](super::relay).
//!
//! Operators need reports most from a node that is in a bad state. So a report is built from memory, without the store, and is served
//! whether or not the node is ready. Reports are JSON, so that neighbouring releases can read each other's.

use super::relay::WorkKind;
use super::router::Router;
use crate::blocking::spawn_blocking;
use crate::peer::PeerError;
use cluster::NodeId;
use cluster::membership::{Member, Phase};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

/// How long a member has to answer. Longer than a connection may be silent, so that a frozen node is reported with that cause.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Members that are asked at once: 200 silent members take twelve seconds.
const CONCURRENCY: usize = 64;
/// Reports that a node builds at once, each on a thread.
const BUILDING_MAX: usize = 16;

/// The reason that a member gave no report.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoReport {
    #[error("it does not answer: {0}")]
    Unreachable(String),
    #[error("it is still starting, or too busy to report")]
    Starting,
    #[error("its report can't be read: {0}")]
    Unreadable(String),
}

impl NoReport {
    /// The reason's name in the API.
    pub fn kind(&self) -> &'static str {
        match self {
            NoReport::Unreachable(_) => "unreachable",
            NoReport::Starting | NoReport::Unreadable(_) => "no_report",
        }
    }
}

impl Router {
    /// Sets the function that builds this node's report of one kind. It runs on a thread that may block.
    pub fn serve_reports<T: Serialize>(
        &self,
        kind: WorkKind,
        report: impl Fn() -> Option<T> + Send + Sync + 'static,
    ) {
        let build = move || serde_json::to_vec(&report()?).ok();
        self.reports.builders.lock().insert(kind as u8, Arc::new(build));
    }

    /// The reports of this node and of all other members that have not left, by name.
    pub async fn survey<T: DeserializeOwned>(&self, kind: WorkKind) -> Vec<(NodeId, Result<T, NoReport>)> {
        let decode = |json: Vec<u8>| {
            serde_json::from_slice(&json).map_err(|error| NoReport::Unreadable(error.to_string()))
        };
        let reports = self.ask_members(kind).await;
        reports.into_iter().map(|(node, report)| (node, report.and_then(decode))).collect()
    }

    async fn ask_members(&self, kind: WorkKind) -> BTreeMap<NodeId, Result<Vec<u8>, NoReport>> {
        let view = self.node.ownership().view();
        let mut requests = Vec::new();
        for (node, member) in view.state.members.iter() {
            if *node != view.node && member.phase != Phase::Left {
                requests.push(async move { (node.clone(), self.ask_peer(node, member, kind).await) });
            }
        }

        let others = stream::iter(requests).buffer_unordered(CONCURRENCY).collect::<BTreeMap<_, _>>();
        let (own, mut reports) = tokio::join!(self.ask_self(kind), others);
        reports.insert(view.node.clone(), own);
        reports
    }

    async fn ask_self(&self, kind: WorkKind) -> Result<Vec<u8>, NoReport> {
        let building = self.reports.build(kind as u8).ok_or(NoReport::Starting)?;
        let report = timeout_at(Instant::now() + TIMEOUT, building).await.map_err(|_| timed_out())?;
        report.ok_or(NoReport::Starting)
    }

    async fn ask_peer(&self, node: &NodeId, member: &Member, kind: WorkKind) -> Result<Vec<u8>, NoReport> {
        let Some(peers) = self.peers() else {
            return Err(NoReport::Unreachable("this node has not finished joining the cluster".to_owned()));
        };

        let deadline = Instant::now() + TIMEOUT;
        let request = peers.relay(&member.address, node, vec![kind as u8], deadline);
        match timeout_at(deadline, request).await.map_err(|_| timed_out())? {
            Ok(Some(report)) => Ok(report),
            Ok(None) | Err(PeerError::Full) => Err(NoReport::Starting),
            Err(PeerError::NotSent(reason) | PeerError::OutcomeUnknown(reason)) => {
                Err(NoReport::Unreachable(reason))
            }
        }
    }
}

type BuildReport = Arc<dyn Fn() -> Option<Vec<u8>> + Send + Sync>;

/// The reports that this node serves, by the number of their [`WorkKind`].
pub(super) struct Reports {
    builders: Mutex<BTreeMap<u8, BuildReport>>,
    building: Arc<Semaphore>,
}

impl Reports {
    pub(super) fn new() -> Reports {
        Reports { builders: Mutex::default(), building: Arc::new(Semaphore::new(BUILDING_MAX)) }
    }

    /// Returns `None` if this node serves no report of that kind, or is building too many.
    pub(super) fn build(&self, kind: u8) -> Option<BoxFuture<'static, Option<Vec<u8>>>> {
        let build = Arc::clone(self.builders.lock().get(&kind)?);
        let permit = Arc::clone(&self.building).try_acquire_owned().ok()?;
        let build = move || {
            let _permit = permit;
            build()
        };
        Some(Box::pin(async move { spawn_blocking(build).await.ok()? }))
    }
}

fn timed_out() -> NoReport {
    NoReport::Unreachable(format!("no response within {} seconds", TIMEOUT.as_secs()))
}
