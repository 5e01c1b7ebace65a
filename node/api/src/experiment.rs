//! The phases of an experiment.

use crate::time::Time;
use playbook::phases::Phase;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A period in which an experiment's definition stayed the same. Each has its own counts.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PhaseAnswer {
    /// Its number, from 1.
    pub phase: u32,
    /// Why it started.
    pub reason: String,
    /// When it started.
    pub started_at: Time,
    /// When it ended; null for the current phase.
    pub ended_at: Option<Time>,
}

impl PhaseAnswer {
    /// The API form of a phase.
    pub fn from_phase(phase: &Phase) -> Self {
        PhaseAnswer {
            phase: phase.number,
            reason: phase.cause.description().to_owned(),
            started_at: Time(phase.started_at),
            ended_at: phase.ended_at.map(Time),
        }
    }
}
