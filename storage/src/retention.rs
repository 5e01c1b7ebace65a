//! How long rows are kept: contacts, decisions, the ledger of plans, facts.
//!
//! What the rules need of the past lies in the customer's snapshot, so rows are let go by age alone. A store keeps the
//! moments before which rows are past in mind, so that no read finds what is past, and removes it in bounded steps, or
//! lets its servers do that. Leaves out when that happens: whoever has a clock asks.

use std::sync::atomic::{AtomicI64, Ordering};

/// Rows before these moments, milliseconds since 1970 in UTC, are past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowsBefore {
    /// Of contacts, by the time of their reservation.
    pub contacts_ms: i64,
    pub decisions_ms: i64,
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
}

/// What one step of letting go removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Forgotten {
    /// Contact rows.
    pub contacts: u64,
    /// Decision rows.
    pub decisions: u64,
    /// Ledger entries.
    pub plans: u64,
    /// Turns with facts.
    pub facts: u64,
    /// The store has not been looked through to its end: ask again.
    pub has_more: bool,
}

/// The latest moments that a store was told; they never go back.
#[derive(Debug)]
pub(crate) struct Horizon {
    contacts_ms: AtomicI64,
    decisions_ms: AtomicI64,
    plans_ms: AtomicI64,
    facts_ms: AtomicI64,
}

impl Default for Horizon {
    fn default() -> Self {
        let never = || AtomicI64::new(i64::MIN);
        Horizon { contacts_ms: never(), decisions_ms: never(), plans_ms: never(), facts_ms: never() }
    }
}

impl Horizon {
    /// Takes new moments in; the ones that count from now on.
    pub fn raise(&self, before: RowsBefore) -> RowsBefore {
        let raise = |kept: &AtomicI64, to: i64| kept.fetch_max(to, Ordering::AcqRel).max(to);
        RowsBefore {
            contacts_ms: raise(&self.contacts_ms, before.contacts_ms),
            decisions_ms: raise(&self.decisions_ms, before.decisions_ms),
            plans_ms: raise(&self.plans_ms, before.plans_ms),
            facts_ms: raise(&self.facts_ms, before.facts_ms),
            records_ms: before.records_ms,
        }
    }

    /// The moments that count now.
    pub fn now(&self) -> RowsBefore {
        RowsBefore {
            contacts_ms: self.contacts_ms.load(Ordering::Acquire),
            decisions_ms: self.decisions_ms.load(Ordering::Acquire),
            plans_ms: self.plans_ms.load(Ordering::Acquire),
            facts_ms: self.facts_ms.load(Ordering::Acquire),
            records_ms: i64::MIN,
        }
    }
}
