//! Retention of contacts, decisions, ledger entries and facts.
//!
//! Rules read history from the snapshot, so rows expire by age alone. Stores have no clock: the caller supplies cutoffs. A store
//! filters reads by them, and deletes expired rows in bounded steps or through server-side TTLs.

use std::sync::atomic::{AtomicI64, Ordering};

/// Retention cutoffs, in milliseconds since 1970 in UTC. Older rows are expired.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionCutoffs {
    /// Compared with a contact's reservation time.
    pub contacts_ms: i64,
    pub decisions_ms: i64,
    /// The cutoff for decision inputs.
    pub inputs_ms: i64,
    /// The cutoff for ledger entries.
    pub plans_ms: i64,
    pub facts_ms: i64,
    /// The current time: key-value records whose TTL has ended by then are removed.
    pub records_ms: i64,
}

impl RetentionCutoffs {
    /// The cutoff for deleting decisions. Those between it and `decisions_ms` are read only to complete later decisions' chains.
    pub(crate) fn stored_decisions_ms(self) -> i64 {
        self.decisions_ms.saturating_sub(crate::decision_chain::CHAIN_GRACE_MS)
    }

    /// The cutoff for deleting decision inputs, with the same grace period.
    pub(crate) fn stored_inputs_ms(self) -> i64 {
        self.inputs_ms.saturating_sub(crate::decision_chain::CHAIN_GRACE_MS)
    }
}

/// The rows deleted by one purge step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct PurgeProgress {
    pub contacts: u64,
    pub decisions: u64,
    /// Ledger entries.
    pub plans: u64,
    /// Turns with facts.
    pub facts: u64,
    /// The purge is incomplete: call again.
    pub has_more: bool,
}

/// A store's current cutoffs, which never decrease.
#[derive(Debug)]
pub(crate) struct RetentionState {
    contacts_ms: AtomicI64,
    decisions_ms: AtomicI64,
    inputs_ms: AtomicI64,
    plans_ms: AtomicI64,
    facts_ms: AtomicI64,
}

impl Default for RetentionState {
    fn default() -> Self {
        let no_cutoff = || AtomicI64::new(i64::MIN);
        RetentionState {
            contacts_ms: no_cutoff(),
            decisions_ms: no_cutoff(),
            inputs_ms: no_cutoff(),
            plans_ms: no_cutoff(),
            facts_ms: no_cutoff(),
        }
    }
}

impl RetentionState {
    /// Advances the cutoffs and returns the effective ones.
    pub fn advance(&self, cutoffs: RetentionCutoffs) -> RetentionCutoffs {
        let raise = |current: &AtomicI64, to: i64| current.fetch_max(to, Ordering::AcqRel).max(to);
        RetentionCutoffs {
            contacts_ms: raise(&self.contacts_ms, cutoffs.contacts_ms),
            decisions_ms: raise(&self.decisions_ms, cutoffs.decisions_ms),
            inputs_ms: raise(&self.inputs_ms, cutoffs.inputs_ms),
            plans_ms: raise(&self.plans_ms, cutoffs.plans_ms),
            facts_ms: raise(&self.facts_ms, cutoffs.facts_ms),
            records_ms: cutoffs.records_ms,
        }
    }

    pub fn cutoffs(&self) -> RetentionCutoffs {
        RetentionCutoffs {
            contacts_ms: self.contacts_ms.load(Ordering::Acquire),
            decisions_ms: self.decisions_ms.load(Ordering::Acquire),
            inputs_ms: self.inputs_ms.load(Ordering::Acquire),
            plans_ms: self.plans_ms.load(Ordering::Acquire),
            facts_ms: self.facts_ms.load(Ordering::Acquire),
            records_ms: i64::MIN,
        }
    }
}
