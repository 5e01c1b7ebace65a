//! The reasons why a node is not ready, each with advice for operators. Callers get a [`CallError`] instead.

use crate::call_error::CallError;
use actors::serving::error::TurnError;
use cluster::state::Refusal;

/// Why a node is not ready. The text says what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// Shutdown was requested.
    #[error("the node is stopping: it finishes the calls in flight, then exits")]
    Stopping,
    /// Its cluster has refused or removed it.
    #[error("this node does not belong to the cluster: {0}")]
    Refused(Refusal),
    /// It can't follow its cluster any more.
    #[error("this node no longer participates in the cluster: {0}; its process exits: then start it again")]
    Ended(String),
    /// It has not reached anybody who could let it in.
    #[error(
        "this node has not joined the cluster yet: the nodes of --join must be running and reach this one \
         at its --peer; the log says what it waits for"
    )]
    Joining,
    /// Its cluster can't let anybody in.
    #[error("this node has not joined the cluster yet, because most voters are down ({0}): start them again")]
    JoiningWithoutMajority(String),
    /// Its lease has run out, and it reaches too few voters to renew it.
    #[error(
        "this node is cut off from its cluster: most voters do not answer it ({0}). Start them again or fix \
         the network; it then recovers automatically"
    )]
    CutOff(String),
    /// Its lease has run out, and no leader has renewed it yet.
    #[error(
        "this node is cut off from its cluster: no leader has confirmed its shards. It recovers \
         automatically; if that takes more than a few seconds, see `rapport cluster status`"
    )]
    WithoutLeader,
    /// Its shards are another node's.
    #[error(
        "another node has claimed the shards of this keyspace, which supports one standalone node: stop \
         this one, or start both with --peer"
    )]
    ClaimLost,
    /// The store refuses writes, and says why.
    #[error("{0}")]
    StoreTakesNoWrites(String),
    #[error(
        "the store does not answer this node: the log says why. Check the servers of --scylla; the node \
         recovers automatically"
    )]
    StoreUnavailable,
    /// It reads what it begins with.
    #[error("the node is starting: it opens its store and reads its playbook")]
    Starting,
    /// Its start waits for something outside.
    #[error("the node is starting, and waits: {0}")]
    Waiting(String),
    /// The cluster's playbook is not active on this node yet.
    #[error(
        "no playbook is active here yet: the node fetches playbook {0} of its cluster; when that takes \
         long, the log says why"
    )]
    PlaybookPending(String),
    /// It started while a playbook was active that it can't compile.
    #[error("{0}")]
    PlaybookFailed(String),
    /// There never was a playbook.
    #[error("no playbook is active; post one to /v1/playbooks, as `rapport playbook apply DIR` does")]
    NoPlaybook,
}

impl NotReady {
    /// The error that calls get in this state.
    pub fn call_error(&self) -> CallError {
        match self {
            NotReady::Stopping => CallError::Stopping,
            NotReady::Refused(_)
            | NotReady::Ended(_)
            | NotReady::Joining
            | NotReady::JoiningWithoutMajority(_) => CallError::NotAdmitted,
            NotReady::CutOff(_) | NotReady::WithoutLeader => CallError::CutOff,
            NotReady::ClaimLost | NotReady::StoreUnavailable => CallError::StoreUnavailable,
            NotReady::StoreTakesNoWrites(why) => TurnError::Unavailable(why.clone()).into(),
            NotReady::Starting | NotReady::Waiting(_) => CallError::Starting,
            NotReady::PlaybookPending(_) | NotReady::PlaybookFailed(_) | NotReady::NoPlaybook => {
                CallError::NoPlaybook
            }
        }
    }
}
