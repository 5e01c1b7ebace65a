//! Call errors, classified by what the caller can do.
//!
//! Each kind has one row in `CallError::advice`. It determines whether the router retries, the HTTP code, status and remedy, and
//! the entry in docs/reference/errors.md. For startup errors, see [`super::error`].

use actors::serving::error::TurnError;
use engine::turn::Command;

/// Why a call failed. It is sent between nodes, so the serialised names of variants and fields must not change.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum CallError {
    /// The customer's turn did not happen, or may not have.
    #[error(transparent)]
    Turn(#[from] TurnError),
    /// Certainly not applied: this node has never had a playbook. Post one, then send the call again.
    #[error("no playbook is active; post one to /v1/playbooks")]
    NoPlaybook,
    /// Certainly not applied: this node has not loaded its playbook yet. Retry the call. It is never sent between nodes, since no calls are
    /// forwarded to a starting node.
    #[error("the node is starting")]
    Starting,
    /// Certainly not applied: the store is unreachable, or has not confirmed this node's ownership for too long. Retry later: the node
    /// recovers with the store.
    #[error("the store does not answer this node")]
    #[serde(rename = "StoreAway")]
    StoreUnavailable,
    /// Certainly not applied: this node is stopping. Send the call to another node, or here after the next
    /// start.
    #[error("the node is stopping")]
    Stopping,
    /// Certainly not applied: the cluster has not admitted this node yet, or has removed it. Send the call to
    /// another node, or here later.
    #[error("this node does not belong to its cluster now")]
    #[serde(rename = "NotLetIn")]
    NotAdmitted,
    /// Definitely not applied: this node has lost contact with its cluster for so long that others may own its shards. It
    /// recovers when it reconnects.
    #[error("this node is cut off from its cluster")]
    CutOff,
    /// Certainly not applied: the owner of the customer's shard can't be reached. Send the call again:
    /// another node takes the owner's place.
    #[error("the owner of shard {shard} can't be reached: {detail}")]
    #[serde(rename = "Unreached")]
    OwnerUnreachable {
        shard: u32,
        /// The connection error.
        detail: String,
    },
    /// Certainly not applied: a node has not activated the latest playbook yet. Send the call again. Since `ClusterVersion::V4`.
    #[error("a node is still activating the latest playbook")]
    Activating,
}

/// How the router, the caller and the operator should handle an error.
struct Advice {
    code: &'static str,
    http_status: u16,
    applied: Applied,
    /// Whether the shard's owner is likely to serve the call before the caller's deadline. If not, the caller retries later, or an operator
    /// has to investigate.
    is_short_lived: bool,
    /// When the caller may send the call again, in milliseconds; `None`: another node or an operator has to
    /// act first.
    retry_after_ms: Option<u64>,
    caller_action: &'static str,
    remedy: &'static str,
}

/// Whether a call that failed has changed anything.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Applied {
    /// The call had no effect.
    #[default]
    No,
    /// The outcome is unknown.
    Maybe,
}

/// The default advice: this node can't serve the call now, and nothing was applied.
const UNAVAILABLE: Advice = Advice {
    code: "unavailable",
    http_status: 503,
    applied: Applied::No,
    is_short_lived: true,
    retry_after_ms: Some(1_000),
    caller_action: "not applied; send it again",
    remedy: "Look for disk errors in the log of the node, or of the CQL servers.",
};

impl CallError {
    /// The turn of a scan would add a message to a channel that is not keeping up.
    pub const CHANNEL_BUSY: CallError =
        CallError::Turn(TurnError::Overloaded { queue: "the channel's queue", retry_after_ms: 100 });

    /// The same, for a channel whose gateway the customer's owner finds down.
    pub const GATEWAY_DOWN: CallError =
        CallError::Turn(TurnError::Overloaded { queue: "the channel's queue", retry_after_ms: 1_000 });

    /// The machine-readable error code.
    pub fn code(&self) -> &'static str {
        self.advice().code
    }

    pub fn http_status(&self) -> u16 {
        self.advice().http_status
    }

    /// Whether the call has changed anything.
    pub fn applied(&self) -> Applied {
        self.advice().applied
    }

    /// The error to report, given whether an earlier attempt or step of the same call was applied.
    #[must_use]
    pub fn after(self, earlier: Applied) -> CallError {
        if earlier == Applied::No || self.applied() == Applied::Maybe || self.needs_operator() {
            return self;
        }
        TurnError::MaybeApplied(format!("a later attempt or step failed: {self}")).into()
    }

    /// Whether an operator has to act before the same call can succeed.
    pub fn needs_operator(&self) -> bool {
        matches!(self, CallError::Turn(TurnError::Corrupt(_)))
    }

    /// Whether the router may retry immediately: the error is short-lived, and the call was not applied or is idempotent.
    pub fn is_safe_to_retry(&self, command: &Command) -> bool {
        let Advice { is_short_lived, applied, .. } = self.advice();
        is_short_lived && (applied == Applied::No || command.is_idempotent())
    }

    /// When the caller may send the call again, in milliseconds.
    pub fn retry_after_ms(&self) -> Option<u64> {
        self.advice().retry_after_ms
    }

    /// Advice for the caller.
    pub fn caller_action(&self) -> &'static str {
        self.advice().caller_action
    }

    /// Advice for the operator if the error persists.
    pub fn remedy(&self) -> &'static str {
        self.advice().remedy
    }

    fn advice(&self) -> Advice {
        match self {
            CallError::NoPlaybook => Advice {
                code: "no_playbook",
                retry_after_ms: Some(5_000),
                caller_action: "nothing was applied",
                remedy: "Activate a playbook: `rapport playbook apply DIR`.",
                ..UNAVAILABLE
            },
            CallError::Starting => Advice {
                code: "no_playbook",
                retry_after_ms: Some(5_000),
                caller_action: "nothing was applied",
                remedy: "The node is starting. `GET /readyz` says what it waits for.",
                ..UNAVAILABLE
            },
            CallError::Activating => Advice {
                remedy: "That takes a few seconds at most. `rapport cluster check` names a node that stays behind.",
                ..UNAVAILABLE
            },
            CallError::Stopping => Advice {
                code: "stopping",
                remedy: "Use another node, or this one after it restarts.",
                ..UNAVAILABLE
            },
            CallError::NotAdmitted => Advice {
                remedy: "Use another node. For this one to join, the nodes of `--join` must be running and \
                    reachable.",
                ..UNAVAILABLE
            },
            CallError::CutOff => Advice {
                remedy: "Use another node. This one recovers automatically when it reaches a majority of \
                    the voters.",
                ..UNAVAILABLE
            },
            CallError::OwnerUnreachable { .. } => Advice {
                remedy: "Another node takes the owner's place within seconds. Then start the owner again.",
                ..UNAVAILABLE
            },
            CallError::StoreUnavailable | CallError::Turn(TurnError::Unavailable(_)) => {
                Advice { is_short_lived: false, ..UNAVAILABLE }
            }
            CallError::Turn(TurnError::MaybeErased(_)) => Advice {
                remedy: "Send the call again. Many erasures in one shard can delay its new customers.",
                ..UNAVAILABLE
            },
            CallError::Turn(TurnError::NotOwner { .. }) => Advice {
                code: "not_owner",
                retry_after_ms: None,
                caller_action: "not applied; ask the owner",
                remedy: "The shard is moving, which takes seconds. `rapport cluster status` shows the moves \
                    in progress.",
                ..UNAVAILABLE
            },
            CallError::Turn(TurnError::DeadlinePassed) => Advice {
                code: "deadline_passed",
                is_short_lived: false,
                remedy: "The node is falling behind: proceed as for `overloaded`, or raise `deadline_ms`.",
                ..UNAVAILABLE
            },
            CallError::Turn(TurnError::Overloaded { retry_after_ms, .. }) => Advice {
                code: "overloaded",
                http_status: 429,
                is_short_lived: false,
                retry_after_ms: Some(*retry_after_ms),
                caller_action: "nothing was applied",
                remedy: "Check `storage_commit_seconds` and the disk. If both are healthy, add CPUs or a node.",
                ..UNAVAILABLE
            },
            CallError::Turn(TurnError::MaybeApplied(_)) => Advice {
                code: "maybe_applied",
                applied: Applied::Maybe,
                caller_action: "repeat it with the same ids, or read before writing again",
                ..UNAVAILABLE
            },
            CallError::Turn(TurnError::Corrupt(_)) => Advice {
                code: "corrupt",
                http_status: 500,
                is_short_lived: false,
                retry_after_ms: None,
                caller_action: "retrying does not help; an operator has to inspect the store",
                remedy: "The log names the shard and the customer's pseudonym. Restore a backup, or start the newer \
                         program that wrote the state. Report a turn that panicked.",
                ..UNAVAILABLE
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_retried_only_if_unapplied_or_idempotent() {
        let idempotent = Command::View;
        let non_idempotent = Command::Erase;
        assert!(idempotent.is_idempotent() && !non_idempotent.is_idempotent());
        let check = |error: CallError, retries_idempotent: bool, retries_non_idempotent: bool| {
            let actual = (error.is_safe_to_retry(&idempotent), error.is_safe_to_retry(&non_idempotent));
            assert_eq!(actual, (retries_idempotent, retries_non_idempotent), "{error:?}");
        };
        check(CallError::NoPlaybook, true, true);
        check(CallError::Starting, true, true);
        check(CallError::Stopping, true, true);
        check(CallError::NotAdmitted, true, true);
        check(CallError::CutOff, true, true);
        check(CallError::OwnerUnreachable { shard: 1, detail: "refused".into() }, true, true);
        check(TurnError::NotOwner { shard: 1 }.into(), true, true);
        check(TurnError::MaybeApplied("the connection broke".into()).into(), true, false);
        check(CallError::StoreUnavailable, false, false);
        check(TurnError::Overloaded { queue: "the shard", retry_after_ms: 5 }.into(), false, false);
        check(TurnError::DeadlinePassed.into(), false, false);
        check(TurnError::Unavailable("no quorum".into()).into(), false, false);
        check(TurnError::Corrupt("cut short".into()).into(), false, false);
    }

    #[test]
    fn only_uncertain_outcomes_report_maybe_applied() {
        let uncertain = CallError::from(TurnError::MaybeApplied("the connection broke".into()));
        assert_eq!((uncertain.applied(), CallError::Stopping.applied()), (Applied::Maybe, Applied::No));
    }
}
