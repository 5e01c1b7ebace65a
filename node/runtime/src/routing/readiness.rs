//! The reasons why a node is not ready, each with advice for operators. Callers get a [`CallError`] instead.

use crate::call_error::CallError;
use actors::serving::error::TurnError;
use cluster::state::Refusal;

/// The reason that a node is not ready. Each message includes advice.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// Shutdown was requested.
    #[error("the node is stopping: it finishes the calls in flight, then exits")]
    Stopping,
    /// The cluster has rejected or removed this node.
    #[error("this node does not belong to the cluster: {0}")]
    Refused(Refusal),
    /// The node can no longer participate in its cluster.
    #[error("this node no longer participates in the cluster: {0}; its process exits: then start it again")]
    Ended(String),
    /// The node has not yet reached a member that could admit it.
    #[error(
        "this node has not joined the cluster yet: that needs a majority of its voters, found through \
         --join; the log says what it waits for"
    )]
    Joining,
    /// The cluster has no majority, so it can't admit nodes.
    #[error(
        "this node has not joined the cluster yet, because most voters are down ({0}): start them again, or \
         if their data directories are lost, run `rapport cluster recover`"
    )]
    JoiningWithoutMajority(String),
    /// The lease has expired, and too few voters are reachable to renew it.
    #[error(
        "this node is cut off from its cluster: most voters do not answer it ({0}). Start them again or fix \
         the network; it then recovers automatically"
    )]
    CutOff(String),
    /// The lease has expired, and no leader has renewed it yet.
    #[error(
        "this node is cut off from its cluster: no leader has confirmed its shards. It recovers \
         automatically; if that takes more than a few seconds, see `rapport cluster status`"
    )]
    WithoutLeader,
    /// The link to this peer broke, and the leader chose this node to give way.
    #[error(
        "this node was evicted, because it was cut off from {0}. Check the network and the certificates between \
         their peer addresses; it is ready again once the link has been stable for a while"
    )]
    Evicted(cluster::NodeId),
    #[error("this node is comparing its clock with the other members', which takes a few seconds at most")]
    ClockUnchecked,
    /// The clock has failed its comparison with the majority's.
    #[error("{0}")]
    WrongClock(String),
    /// Another node has claimed the shards.
    #[error(
        "another node has claimed the shards of this keyspace, which supports one standalone node: stop \
         this one, or start both with --peer"
    )]
    ClaimLost,
    /// The store rejects writes, for the given reason.
    #[error("{0}")]
    StoreRejectsWrites(String),
    #[error(
        "the store does not answer this node: the log says why. Check the servers of --scylla; the node \
         recovers automatically"
    )]
    StoreUnavailable,
    /// The node is loading its initial state.
    #[error("the node is starting: it opens its store and reads its playbook")]
    Starting,
    /// Startup is waiting for an external dependency.
    #[error("the node is starting, and waits: {0}")]
    Waiting(String),
    /// The cluster's playbook is not active on this node yet.
    #[error(
        "no playbook is active here yet: the node fetches playbook {0} of its cluster; when that takes \
         long, the log says why"
    )]
    PlaybookPending(String),
    #[error("this node was evicted, and has not activated the latest playbook yet: the log says why")]
    PlaybookBehind,
    /// It started while a playbook was active that it can't compile.
    #[error("{0}")]
    PlaybookFailed(String),
    /// No playbook has been published yet.
    #[error("no playbook is active; post one to /v1/playbooks, as `rapport playbook apply DIR` does")]
    NoPlaybook,
}

impl NotReady {
    /// The error that calls get in this state.
    pub fn call_error(&self) -> CallError {
        match self {
            NotReady::PlaybookBehind => CallError::Activating,
            NotReady::Stopping => CallError::Stopping,
            NotReady::Refused(_)
            | NotReady::Ended(_)
            | NotReady::Joining
            | NotReady::JoiningWithoutMajority(_) => CallError::NotAdmitted,
            NotReady::CutOff(_) | NotReady::WithoutLeader | NotReady::Evicted(_) => CallError::CutOff,
            NotReady::ClaimLost | NotReady::StoreUnavailable => CallError::StoreUnavailable,
            NotReady::StoreRejectsWrites(reason) | NotReady::WrongClock(reason) => {
                TurnError::Unavailable(reason.clone()).into()
            }
            NotReady::Starting | NotReady::Waiting(_) | NotReady::ClockUnchecked => CallError::Starting,
            NotReady::PlaybookPending(_) | NotReady::PlaybookFailed(_) | NotReady::NoPlaybook => {
                CallError::NoPlaybook
            }
        }
    }
}
