//! The queue of ledger entries that the billing system has not acknowledged yet.
//!
//! An instruction is saved atomically with its ledger entry. Only the head of the queue is dispatched, so a cancellation never
//! overtakes its plan. Each has a stable idempotency key. Because money is involved, none is ever dropped: a rejected instruction
//! is retried at the maximum backoff until the cause is fixed. If the playbook declares no billing, nothing is queued and billing
//! polls instead. The node's gateway does the sending.

use crate::state::offers::plans::LedgerEntry;
use crate::state::sending::attempts::StoredAttempts;
use crate::state::{AttemptStatus, Attempts, Customer, DeliveryState, Retried};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::{HOUR_MS, Timestamp};
use playbook::{Name, Playbook};
use serde::{Deserialize, Serialize};

/// Maximum queued instructions per customer, about 400 bytes each. While the queue is full, no plan is issued or cancelled.
const WAITING_MAX: usize = 64;
/// Retry interval while the playbook no longer declares billing.
pub(crate) const NO_BILLING_RETRY_MS: i64 = HOUR_MS;

/// Instructions that billing has not acknowledged yet.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Billing {
    pub(crate) waiting: Vec<PendingInstruction>,
}

/// A ledger entry as sent to billing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Instruction {
    /// The customer id under which the ledger stores the entry.
    pub holder: CustomerId,
    pub entry: LedgerEntry,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PendingInstruction {
    pub instruction: Instruction,
    pub attempts: u32,
    /// When the next attempt is due.
    pub next_at: Timestamp,
    pub last_error: Option<Name>,
    /// Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<AttemptStatus>,
}

/// One customer's billing backlog.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BillingState {
    /// Number of unacknowledged instructions.
    pub waiting: usize,
    /// Attempts made for the first of them.
    pub attempts: u32,
    pub last_error: Option<Name>,
}

impl Instruction {
    /// The idempotency key, stable across retries and senders.
    pub fn key(&self) -> String {
        let text = format!("{}\n{}", self.holder.as_str(), self.entry.id());
        format!("b-{:032x}", xxhash_rust::xxh3::xxh3_128(text.as_bytes()))
    }
}

/// An instruction never expires. It is repeated until it is acknowledged, so doubt is not stored.
impl Retried for PendingInstruction {
    fn stored_attempts(&self) -> StoredAttempts {
        Attempts {
            count: self.attempts,
            state: DeliveryState::NotSent,
            next_at: self.next_at,
            give_up_at: None,
            last_error: self.last_error.clone(),
            status: self.status,
        }
    }

    fn store_attempts(&mut self, attempts: StoredAttempts) {
        self.attempts = attempts.count;
        self.next_at = attempts.next_at;
        self.last_error = attempts.last_error;
        self.status = attempts.status;
    }
}

impl Billing {
    pub fn is_full(&self) -> bool {
        self.waiting.len() >= WAITING_MAX
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// When the head of the queue is due.
    pub fn next_at(&self) -> Option<Timestamp> {
        self.waiting.first().map(|pending| pending.next_at)
    }

    /// The queue, in sending order.
    pub fn waiting(&self) -> &[PendingInstruction] {
        &self.waiting
    }

    pub fn state(&self) -> BillingState {
        let first = self.waiting.first();
        BillingState {
            waiting: self.waiting.len(),
            attempts: first.map_or(0, |pending| pending.attempts),
            last_error: first.and_then(|pending| pending.attempts().description()),
        }
    }

    pub fn enqueue(&mut self, instruction: Instruction, now: Timestamp) {
        self.waiting.push(PendingInstruction {
            instruction,
            attempts: 0,
            next_at: now,
            last_error: None,
            status: None,
        });
    }

    /// Appends a merged customer's queue. Nothing is dropped, so the limit may be exceeded.
    pub fn absorb(&mut self, other: &Billing) {
        for pending in &other.waiting {
            if !self.waiting.iter().any(|existing| existing.instruction == pending.instruction) {
                self.waiting.push(pending.clone());
            }
        }
    }

    /// Clears the queue after an unmerge: the survivor sends it.
    pub fn clear_after_unmerge(&mut self) {
        self.waiting.clear();
    }

    pub(crate) fn position(&self, key: &str) -> Option<usize> {
        self.waiting.iter().position(|pending| pending.instruction.key() == key)
    }
}

impl Customer {
    /// Whether the billing queue is too full for another ledger entry.
    pub(crate) fn is_billing_behind(&self, playbook: &Playbook) -> bool {
        playbook.billing.is_some() && self.billing.is_full()
    }
}
