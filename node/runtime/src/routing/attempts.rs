//! What the earlier attempts of a call imply for the next: whether its errors must say "maybe applied", and whether it may
//! [create its customer](actors::serving::creation).

use crate::call_error::{Applied, CallError};
use crate::effects;
use actors::serving::call::CallResponse;
use actors::serving::creation::{Creation, ErasureMark};
use actors::serving::error::TurnError;
use cluster::Epoch;
use engine::turn::{Command, Reply};
use playbook::base::identity::IdentityStep;
use std::cell::Cell;

/// The way that an attempt takes to the owner.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Hop {
    Local,
    /// It may arrive after it was abandoned.
    Forwarded,
}

#[derive(Default)]
pub(super) struct Attempts {
    pub is_from_scan: bool,
    /// Whether an attempt or a turn so far may have changed anything.
    applied: Cell<Applied>,
    /// Whether an attempt of the current turn has an unknown outcome. From then on, `mark` stays that attempt's.
    is_in_doubt: Cell<bool>,
    mark: Cell<Option<ErasureMark>>,
}

impl Attempts {
    pub fn applied(&self) -> Applied {
        self.applied.get()
    }

    pub fn is_in_doubt(&self) -> bool {
        self.is_in_doubt.get()
    }

    /// Follows an attempt that was made elsewhere, at an unknown point in the shard's erasures.
    pub fn assume_doubt(&self) {
        self.applied.set(Applied::Maybe);
        self.is_in_doubt.set(true);
        self.mark.set(Some(ErasureMark { epoch: 0, count: 0 }));
    }

    /// Begins an attempt at the owner of this epoch.
    pub fn begin(&self, command: &Command, epoch: Epoch, hop: Hop) -> Creation {
        let known = self.mark.get().filter(|mark| self.is_in_doubt() || mark.epoch >= epoch.0);
        let mark = known.unwrap_or(ErasureMark { epoch: epoch.0, count: 0 });
        self.mark.set(Some(mark));

        let creates_alias =
            matches!(command, Command::Identity(step) if matches!(**step, IdentityStep::BecomeAlias(_)));
        let is_exempt = match command {
            Command::PutConsents(records) => records.iter().all(|record| record.state.is_opt_out()),
            Command::ReceiveText(_) | Command::Journal(_) => true,
            _ => false,
        };
        let is_immediate = hop == Hop::Local && !self.is_in_doubt();

        if self.is_from_scan && !creates_alias {
            Creation::Never
        } else if is_exempt || is_immediate {
            Creation::Allowed
        } else {
            Creation::UnlessErasedSince(mark)
        }
    }

    /// Records the result of an attempt, also for the later errors of its request.
    pub fn end(&self, command: &Command, result: Result<&CallResponse, &CallError>) {
        let may_be_applied = match result {
            Ok(response) => {
                !matches!(response.reply, Reply::Redirect(_) | Reply::DecisionNotRemembered { .. })
            }
            Err(error) => error.applied() == Applied::Maybe,
        };
        if may_be_applied && !command.is_read_only() {
            self.applied.set(Applied::Maybe);
            effects::record();
        }

        match result {
            // The next turn may be in another shard.
            Ok(_) => {
                self.is_in_doubt.set(false);
                self.mark.set(None);
            }
            Err(CallError::Turn(TurnError::MaybeErased(mark))) if !self.is_in_doubt() => {
                self.mark.set(Some(*mark));
            }
            Err(_) if may_be_applied => self.is_in_doubt.set(true),
            Err(_) => {}
        }
    }

    pub fn may_retry(&self, command: &Command, error: &CallError) -> bool {
        match error {
            CallError::Turn(TurnError::MaybeErased(_)) => !self.is_in_doubt(),
            _ => error.is_safe_to_retry(command),
        }
    }
}
