//! What billing is told of this customer's plans: each entry of the ledger, in the order of the ledger, until billing has heard it.
//!
//! An instruction waits from the turn that makes the entry, in the same save. Only the first one is handed out: a cancellation never
//! overtakes what it cancels. Each carries a key of its own, the same however often it is sent. None is ever given up, for money
//! hangs on it: what billing refuses is tried again, at the longest distance, until somebody mends it. Where the playbook names no
//! billing nothing waits, and billing asks instead. Leaves out how an instruction leaves (the node's gateway).

use crate::customer::Customer;
use crate::customer::plans::LedgerEntry;
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::{HOUR_MS, Timestamp};
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// Instructions that wait for one customer, some 400 bytes each: 64. With more, no plan is issued or cancelled until billing
/// has heard some.
const WAITING_MAX: usize = 64;
/// Where the playbook names no billing any more, an instruction looks again after this long.
pub(crate) const NO_BILLING_RETRY_MS: i64 = HOUR_MS;

/// Instructions that billing has not heard yet.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Billing {
    pub(crate) waiting: Vec<PendingInstruction>,
}

/// An entry of the ledger, as billing is told.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Instruction {
    /// The id under which the ledger holds it.
    pub holder: CustomerId,
    pub entry: LedgerEntry,
}

/// An instruction that waits.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PendingInstruction {
    /// What is to be told.
    pub instruction: Instruction,
    /// How often it was handed out.
    pub attempts: u32,
    /// When it wants its next attempt.
    pub next_at: Timestamp,
    /// What was last heard of it.
    pub last_error: Option<Name>,
}

/// How far billing is behind, as a customer shows it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BillingState {
    /// Instructions that it has not heard yet.
    pub waiting: usize,
    /// How often the first of them was handed out.
    pub attempts: u32,
    /// What was last heard of it.
    pub last_error: Option<Name>,
}

impl Instruction {
    /// The key under which it is sent, however often and by whomever.
    pub fn key(&self) -> String {
        let text = format!("{}\n{}", self.holder.as_str(), self.entry.id());
        format!("b-{:032x}", xxhash_rust::xxh3::xxh3_128(text.as_bytes()))
    }
}

impl Billing {
    /// Whether nothing more fits in.
    pub fn is_full(&self) -> bool {
        self.waiting.len() >= WAITING_MAX
    }

    /// Whether nothing waits.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// When the first one wants its next attempt.
    pub fn next_at(&self) -> Option<Timestamp> {
        self.waiting.first().map(|one| one.next_at)
    }

    /// What waits, in the order in which it is told.
    pub fn waiting(&self) -> &[PendingInstruction] {
        &self.waiting
    }

    /// How far billing is behind.
    pub fn state(&self) -> BillingState {
        let first = self.waiting.first();
        BillingState {
            waiting: self.waiting.len(),
            attempts: first.map_or(0, |one| one.attempts),
            last_error: first.and_then(|one| one.last_error.clone()),
        }
    }

    /// Lets an instruction wait behind all others.
    pub fn wait(&mut self, instruction: Instruction, now: Timestamp) {
        self.waiting.push(PendingInstruction { instruction, attempts: 0, next_at: now, last_error: None });
    }

    /// Takes in what waits in another's, behind what waits here; the other leaves it to this one. A merge loses none, so here
    /// may be more than fits in.
    pub fn absorb(&mut self, other: &Billing) {
        for one in &other.waiting {
            if !self.waiting.iter().any(|known| known.instruction == one.instruction) {
                self.waiting.push(one.clone());
            }
        }
    }

    /// Lets everything go that waits: somebody else tells it.
    pub fn leave_to_other(&mut self) {
        self.waiting.clear();
    }

    pub(crate) fn place(&self, key: &str) -> Option<usize> {
        self.waiting.iter().position(|one| one.instruction.key() == key)
    }
}

impl Customer {
    /// Whether a new entry of the ledger could not be told to billing: too many wait already.
    pub(crate) fn is_billing_behind(&self, playbook: &Playbook) -> bool {
        playbook.billing.is_some() && self.billing.is_full()
    }
}
