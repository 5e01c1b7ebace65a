//! What a turn causes besides its reply and the new state. Areas add to [`Effects`], and the shard carries them out.

pub mod units;
pub mod outbound;
pub mod regulatory;
pub(crate) mod facts;
pub(crate) mod decision;
pub mod logged_decision;

// The types that most areas use.
pub(crate) use decision::{Basis, CapUse, Decision, Item, ReasonText, Treatment, Withheld};
pub(crate) use logged_decision::{LoggedDecision, Trial};
pub(crate) use outbound::OutboundMessage;
pub(crate) use units::{TakenUnit, UnitChanges};

use crate::effects::regulatory::MissedMessage;
use crate::state::{Contact, Fact, LedgerEntry, Order};
use learning::OutcomeChange;
use playbook::TagNumber;

/// What a turn causes once it is saved.
#[derive(Debug, Default)]
pub struct Effects {
    /// Whether the customer has to be saved.
    pub changed: bool,
    /// Contacts made or changed.
    pub contacts: Vec<Contact>,
    pub decisions: Vec<LoggedDecision>,
    /// Entries for the outbound event log.
    pub facts: Vec<Fact>,
    /// Changes to the outcome counts, saved with the facts.
    pub count_changes: Vec<OutcomeChange>,
    /// Units of quotas taken and released.
    pub units: UnitChanges,
    /// Ledger entries for plans issued and cancelled.
    pub plans: Vec<LedgerEntry>,
    /// A copy of an order for each state change: created, accepted, done or failed.
    pub orders: Vec<Order>,
    /// Messages to dispatch to channel adapters.
    pub dispatches: Vec<OutboundMessage>,
    /// Updates to the address index, written before any message is dispatched.
    pub recipients: Vec<RecipientChange>,
    pub metrics: TurnMetrics,
}

/// What only the node's metrics count.
#[derive(Debug, Default)]
pub struct TurnMetrics {
    pub missed_messages: Vec<MissedMessage>,
    /// The messages of runs and journeys that a gateway has refused, or reported as failed.
    pub failed_messages: usize,
    /// The reason for each missed journey entry.
    pub missed_entries: Vec<&'static str>,
    /// The code of each acceptance that was refused.
    pub refused_acceptances: Vec<&'static str>,
    /// The tag for which a value was rejected.
    pub rejected_tag: Option<TagNumber>,
}

/// How a turn changes the index from addresses to customers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecipientChange {
    /// The customer is now the latest recipient at this address.
    SentTo(String),
    /// The address was dropped from the customer's state, so the index must no longer map it to the customer.
    Forgotten(String),
}

impl Effects {
    /// A change of the state, and nothing else.
    pub(crate) fn changed() -> Self {
        Effects { changed: true, ..Effects::default() }
    }

    /// Emits a fact, which also makes the turn save.
    pub(crate) fn emit(&mut self, fact: Fact) {
        self.changed = true;
        self.facts.push(fact);
    }

    /// Merges in the effects of another part of the same turn.
    pub(crate) fn absorb(&mut self, other: Effects) {
        self.changed |= other.changed;
        for contact in other.contacts {
            // Keep only the latest state of a contact that changed twice.
            self.contacts.retain(|existing| existing.id != contact.id);
            self.contacts.push(contact);
        }
        self.decisions.extend(other.decisions);
        self.count_changes.extend(other.count_changes);
        self.units.merge(other.units);
        self.plans.extend(other.plans);
        self.metrics.missed_messages.extend(other.metrics.missed_messages);
        self.metrics.failed_messages += other.metrics.failed_messages;
        self.dispatches.extend(other.dispatches);
        self.recipients.extend(other.recipients);
        self.facts.extend(other.facts);
        self.orders.extend(other.orders);
        self.metrics.missed_entries.extend(other.metrics.missed_entries);
        self.metrics.refused_acceptances.extend(other.metrics.refused_acceptances);
    }
}
