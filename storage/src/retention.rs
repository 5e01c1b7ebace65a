//! Retention of contacts, decisions, ledger entries and facts.
//!
//! Rules read history from the snapshot, so rows expire by age alone. Stores have no clock: the caller supplies cutoffs. A store
//! filters reads by them, and deletes expired rows in bounded steps or through server-side TTLs.

use std::sync::atomic::{AtomicI64, Ordering};

/// Retention cutoffs, in milliseconds since 1970 in UTC. Older rows are expired.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowsBefore {
    /// Of contacts, by the time of their reservation.
    pub contacts_ms: i64,
    pub decisions_ms: i64,
    /// Of the inputs of decisions.
    pub inputs_ms: i64,
    /// Of entries in the ledger of plans.
    pub plans_ms: i64,
    pub facts_ms: i64,
    /// The current time: key-value records whose TTL has ended by then are removed.
    pub records_ms: i64,
}

impl RowsBefore {
    /// Decisions before this are removed. Those between it and `decisions_ms` are only read for the sake of later ones.
    pub(crate) fn stored_decisions_ms(self) -> i64 {
        self.decisions_ms.saturating_sub(crate::decision_chain::CHAIN_GRACE_MS)
    }

    /// The same for their inputs.
    pub(crate) fn stored_inputs_ms(self) -> i64 {
        self.inputs_ms.saturating_sub(crate::decision_chain::CHAIN_GRACE_MS)
    }
}

/// The rows deleted by one purge step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Forgotten {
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
pub(crate) struct Horizon {
    contacts_ms: AtomicI64,
    decisions_ms: AtomicI64,
    inputs_ms: AtomicI64,
    plans_ms: AtomicI64,
    facts_ms: AtomicI64,
}

impl Default for Horizon {
    fn default() -> Self {
        let never = || AtomicI64::new(i64::MIN);
        Horizon {
            contacts_ms: never(),
            decisions_ms: never(),
            inputs_ms: never(),
            plans_ms: never(),
            facts_ms: never(),
        }
    }
}

impl Horizon {
    /// Advances the cutoffs and returns the effective ones.
    pub fn raise(&self, before: RowsBefore) -> RowsBefore {
        let raise = |kept: &AtomicI64, to: i64| kept.fetch_max(to, Ordering::AcqRel).max(to);
        RowsBefore {
            contacts_ms: raise(&self.contacts_ms, before.contacts_ms),
            decisions_ms: raise(&self.decisions_ms, before.decisions_ms),
            inputs_ms: raise(&self.inputs_ms, before.inputs_ms),
            plans_ms: raise(&self.plans_ms, before.plans_ms),
            facts_ms: raise(&self.facts_ms, before.facts_ms),
            records_ms: before.records_ms,
        }
    }

    pub fn now(&self) -> RowsBefore {
        RowsBefore {
            contacts_ms: self.contacts_ms.load(Ordering::Acquire),
            decisions_ms: self.decisions_ms.load(Ordering::Acquire),
            inputs_ms: self.inputs_ms.load(Ordering::Acquire),
            plans_ms: self.plans_ms.load(Ordering::Acquire),
            facts_ms: self.facts_ms.load(Ordering::Acquire),
            records_ms: i64::MIN,
        }
    }
}
