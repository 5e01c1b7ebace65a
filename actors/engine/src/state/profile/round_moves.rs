//! The moves that daily rounds have made, for as long as a late event can take them back.
//!
//! A merge keeps only the survivor's, so those of the other customer become final.

use crate::state::profile::lifecycle::StageChange;
use playbook::Timestamp;
use playbook::base::limits::LATE_MAX_MS;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// Beyond this, the oldest move becomes final.
const MOVES_MAX: usize = 16;

/// Oldest first. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RoundMoves(Vec<RoundMove>);

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoundMove {
    pub change: StageChange,
    /// When its round started.
    pub round: Timestamp,
    /// The time for which its rule was evaluated.
    pub as_of: Timestamp,
    /// A quiet move has no fact, outcome or entry.
    pub is_quiet: bool,
    /// An encoded customer with only the tags that the rule needs, as they were then. Events after the move must not affect its review.
    /// `None` once the move is taken back.
    pub inputs: Option<ByteBuf>,
}

impl RoundMoves {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn all(&self) -> &[RoundMove] {
        &self.0
    }

    pub fn record(&mut self, round_move: RoundMove) {
        self.0.push(round_move);
        self.0.drain(..self.0.len().saturating_sub(MOVES_MAX));
    }

    pub fn set_inputs(&mut self, ix: usize, inputs: Option<ByteBuf>) {
        self.0[ix].inputs = inputs;
    }

    pub fn is_quiet(&self, change: &StageChange) -> bool {
        self.0.iter().any(|round_move| round_move.is_quiet && round_move.change == *change)
    }

    /// Whether a reported move was taken back, and no round has moved the customer since.
    pub fn has_open_correction(&self) -> bool {
        let mut taken_back = self.0.iter().rev().take_while(|round_move| round_move.inputs.is_none());
        taken_back.any(|round_move| !round_move.is_quiet)
    }

    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.0.iter().any(|round_move| round_move.is_expired(now))
    }

    pub fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|round_move| !round_move.is_expired(now));
    }
}

impl RoundMove {
    fn is_expired(&self, now: Timestamp) -> bool {
        now.since_ms(self.change.at) > LATE_MAX_MS
    }
}
