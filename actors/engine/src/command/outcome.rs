//! The context and the outcome of a turn.

use crate::command::Reply;
use crate::command::addresses::{AddressLookups, RecipientChange};
use crate::command::send_and_retry::OutboundMessage;
use crate::command::timer::DueMoves;
use crate::customer::contact_history::Contact;
use crate::customer::fact::Fact;
use crate::customer::orders::Order;
use crate::customer::plans::LedgerEntry;
use crate::customer::trace::TraceStep;
use crate::decision::log::{Frame, LoggedDecision};
use crate::decision::totals::{UnitMoves, UnitsLeft};
use learning::OutcomeChange;
use learning::active::Active;
use playbook::TagNumber;
use playbook::base::command_error::CommandError;
use playbook::base::timestamp::Timestamp;

/// A turn's inputs besides the customer and the command.
#[derive(Clone, Copy, Debug)]
pub struct Turn<'a> {
    pub active: &'a Active,
    pub now: Timestamp,
    /// The customer as encoded before the turn; empty for one never seen.
    pub before: &'a [u8],
    /// Totals that have little or nothing left for this turn; of all others there is enough.
    pub left: &'a [UnitsLeft],
    /// What the blocklists say of the customer's addresses; `None` where nothing is sent, and they are taken as empty.
    pub addresses: Option<&'a AddressLookups>,
}

/// What a command did.
#[derive(Debug)]
pub struct Outcome {
    /// The answer; to be given only after what changed is saved.
    pub reply: Reply,
    /// Whether the customer has to be saved.
    pub changed: bool,
    /// Contacts made or changed.
    pub contacts: Vec<Contact>,
    /// The steps of those contacts, as far as some are known; filled in when the command is done.
    pub traces: Vec<ContactTrace>,
    /// Decisions taken.
    pub decisions: Vec<LoggedDecision>,
    /// The same as they are stored; filled in when the command is done.
    pub frames: Vec<Frame>,
    /// What the turn adds to the outcome counts. It is saved with the facts.
    pub evidence: Vec<OutcomeChange>,
    /// Units of totals taken and given back.
    pub units: UnitMoves,
    /// Timer changes; filled in when the command is done.
    pub due: DueMoves,
    /// Whether the customer has gained an unsent message; filled in when the command is done.
    pub has_new_unsent: bool,
    /// Plans issued and cancelled: for the ledger.
    pub plans: Vec<LedgerEntry>,
    /// What leaves for the channels' adapters once the turn is saved.
    pub dispatches: Vec<OutboundMessage>,
    /// To be written to the address index before anything leaves.
    pub recipients: Vec<RecipientChange>,
    /// Entries for the outbound event log.
    pub facts: Vec<Fact>,
    /// Each change of an order to another system, as the order was then: made, taken, done or failed.
    pub orders: Vec<Order>,
    /// Journeys that found no room.
    pub turned_away: usize,
    /// The tag that refused a value.
    pub refused_by: Option<TagNumber>,
}

/// What became of one contact, step by step.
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
            evidence: Vec::new(),
            units: UnitMoves::default(),
            due: DueMoves::default(),
            has_new_unsent: false,
            plans: Vec::new(),
            dispatches: Vec::new(),
            recipients: Vec::new(),
            facts: Vec::new(),
            orders: Vec::new(),
            turned_away: 0,
            refused_by: None,
        }
    }

    pub(crate) fn changed(reply: Reply) -> Self {
        Outcome { changed: true, ..Outcome::unchanged(reply) }
    }

    /// Adds what another did in the same turn; the reply stays.
    pub(crate) fn absorb(&mut self, other: Outcome) {
        self.changed |= other.changed;
        for contact in other.contacts {
            // The row of a contact that was moved on twice holds what it is now.
            self.contacts.retain(|known| known.id != contact.id);
            self.contacts.push(contact);
        }
        self.decisions.extend(other.decisions);
        self.evidence.extend(other.evidence);
        self.units.absorb(other.units);
        self.plans.extend(other.plans);
        self.dispatches.extend(other.dispatches);
        self.recipients.extend(other.recipients);
        self.facts.extend(other.facts);
        self.orders.extend(other.orders);
        self.turned_away += other.turned_away;
    }

    /// A refusal that changes nothing.
    pub fn refused(code: &'static str, detail: impl Into<String>) -> Self {
        Outcome::unchanged(Reply::Refused(CommandError { code, detail: detail.into() }))
    }
}
