//! The context and the outcome of a turn.

use crate::decision::log::Frame;
use crate::effects::RecipientChange;
use crate::effects::logged_decision::LoggedDecision;
use crate::effects::outbound::OutboundMessage;
use crate::effects::regulatory::MissedMessage;
use crate::effects::units::UnitChanges;
use crate::inputs::Trigger;
use crate::state::fact::Fact;
use crate::state::offers::plans::LedgerEntry;
use crate::state::orders::order::Order;
use crate::state::policy::contact_history::Contact;
use crate::state::sending::trace::TraceStep;
use crate::turn::Reply;
use crate::turn::timer::TimerChanges;
use learning::OutcomeChange;
use playbook::TagNumber;
use playbook::base::command_error::CommandError;

/// The reply and side effects of a command.
#[derive(Debug)]
pub struct Outcome {
    /// Must not be sent before the changes are saved.
    pub reply: Reply,
    /// Whether the customer has to be saved.
    pub changed: bool,
    /// Contacts made or changed.
    pub contacts: Vec<Contact>,
    /// The known delivery steps of those contacts; filled in when the command is done.
    pub traces: Vec<ContactTrace>,
    /// Decisions taken.
    pub decisions: Vec<LoggedDecision>,
    /// The decisions in their stored form; filled in when the command is done.
    pub frames: Vec<Frame>,
    /// Changes to the outcome counts, saved with the facts.
    pub count_changes: Vec<OutcomeChange>,
    /// Units of quotas taken and released.
    pub units: UnitChanges,
    /// Timer changes; filled in when the command is done.
    pub timers: TimerChanges,
    /// Whether the customer has gained an unsent message; filled in when the command is done.
    pub has_new_unsent: bool,
    pub missed_messages: Vec<MissedMessage>,
    /// Ledger entries for plans issued and cancelled.
    pub plans: Vec<LedgerEntry>,
    /// Messages to dispatch to channel adapters once the turn is saved.
    pub dispatches: Vec<OutboundMessage>,
    /// Updates to the address index, written before any message is dispatched.
    pub recipients: Vec<RecipientChange>,
    /// Entries for the outbound event log.
    pub facts: Vec<Fact>,
    /// A copy of an order for each state change: created, accepted, done or failed.
    pub orders: Vec<Order>,
    /// The reason for each missed journey entry.
    pub missed_entries: Vec<&'static str>,
    /// The tag for which a value was rejected.
    pub rejected_tag: Option<TagNumber>,
    /// The event or response that journeys are reacting to, while they do.
    pub trigger: Option<Trigger>,
}

/// The delivery history of one contact.
#[derive(Clone, Debug, PartialEq)]
pub struct ContactTrace {
    pub contact_id: String,
    pub steps: Vec<TraceStep>,
}

impl Outcome {
    pub(crate) fn unchanged(reply: Reply) -> Self {
        Outcome {
            reply,
            changed: false,
            contacts: Vec::new(),
            traces: Vec::new(),
            decisions: Vec::new(),
            frames: Vec::new(),
            count_changes: Vec::new(),
            units: UnitChanges::default(),
            timers: TimerChanges::default(),
            has_new_unsent: false,
            missed_messages: Vec::new(),
            plans: Vec::new(),
            dispatches: Vec::new(),
            recipients: Vec::new(),
            facts: Vec::new(),
            orders: Vec::new(),
            missed_entries: Vec::new(),
            rejected_tag: None,
            trigger: None,
        }
    }

    pub(crate) fn changed(reply: Reply) -> Self {
        Outcome { changed: true, ..Outcome::unchanged(reply) }
    }

    /// Merges in the effects of another outcome of the same turn, keeping this reply.
    pub(crate) fn absorb(&mut self, other: Outcome) {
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
        self.missed_messages.extend(other.missed_messages);
        self.dispatches.extend(other.dispatches);
        self.recipients.extend(other.recipients);
        self.facts.extend(other.facts);
        self.orders.extend(other.orders);
        self.missed_entries.extend(other.missed_entries);
    }

    /// A refusal that changes nothing.
    pub fn refused(code: &'static str, detail: impl Into<String>) -> Self {
        Outcome::unchanged(Reply::Refused(CommandError { code, detail: detail.into() }))
    }
}
