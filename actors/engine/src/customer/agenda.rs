//! When a customer wants its next turn: each section that waits for a time says so itself.

use crate::customer::Customer;
use crate::customer::journey::Journeys;
use crate::customer::orders::BillingWithOrders;
use crate::customer::outbox::Outbox;
use crate::customer::outbox::drafts::OutboxWithDrafts;
use crate::customer::section::Section;
use playbook::base::timestamp::Timestamp;

/// The sections that wait for a time, as they were before a turn. Costs next to nothing until somebody asks.
pub(crate) struct Agenda {
    outbox: Section<OutboxWithDrafts>,
    journeys: Section<Journeys>,
    billing: Section<BillingWithOrders>,
}

impl Agenda {
    pub fn next_at(&self) -> Option<Timestamp> {
        earliest(&self.outbox, &self.journeys, &self.billing)
    }

    /// Whether the customer has gained an unsent message since.
    pub fn lacks_unsent_of(&self, customer: &Customer) -> bool {
        !Section::is_untouched(&customer.outbox)
            && customer.outbox.unsent().iter().any(|one| !self.outbox.unsent().contains(one))
    }
}

pub(crate) fn earliest(
    outbox: &Outbox,
    journeys: &Journeys,
    billing: &BillingWithOrders,
) -> Option<Timestamp> {
    [outbox.next_at(), journeys.next_at(), billing.next_at(), billing.orders.next_at()]
        .into_iter()
        .flatten()
        .min()
}

impl Customer {
    pub(crate) fn agenda(&self) -> Agenda {
        Agenda { outbox: self.outbox.clone(), journeys: self.journeys.clone(), billing: self.billing.clone() }
    }

    /// When the customer wants its next turn; `None`: not by itself.
    pub fn next_due(&self) -> Option<Timestamp> {
        earliest(&self.outbox, &self.journeys, &self.billing)
    }

    /// Whether no section that waits for a time was changed: nothing is due at another moment than before.
    pub(crate) fn waits_as_before(&self) -> bool {
        Section::is_untouched(&self.outbox)
            && Section::is_untouched(&self.journeys)
            && Section::is_untouched(&self.billing)
    }
}
