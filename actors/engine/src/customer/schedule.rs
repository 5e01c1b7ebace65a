//! Computes a customer's next timer from the sections that schedule work.

use crate::customer::Customer;
use crate::customer::journey::Journeys;
use crate::customer::orders::BillingWithOrders;
use crate::customer::outbox::Outbox;
use crate::customer::outbox::drafts::OutboxWithDrafts;
use crate::customer::section::Section;
use playbook::base::timestamp::Timestamp;

/// The sections that schedule work, as of the start of a turn. Decoded lazily.
pub(crate) struct ScheduledWork {
    outbox: Section<OutboxWithDrafts>,
    journeys: Section<Journeys>,
    billing: Section<BillingWithOrders>,
}

impl ScheduledWork {
    pub fn next_at(&self) -> Option<Timestamp> {
        earliest(&self.outbox, &self.journeys, &self.billing)
    }

    /// Whether the customer has gained an unsent message since the start of the turn.
    pub fn has_new_unsent(&self, customer: &Customer) -> bool {
        !Section::is_untouched(&customer.outbox)
            && customer
                .outbox
                .unsent()
                .iter()
                .any(|message| message.needs_attention() && !self.outbox.unsent().contains(message))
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
    pub(crate) fn scheduled_work(&self) -> ScheduledWork {
        ScheduledWork {
            outbox: self.outbox.clone(),
            journeys: self.journeys.clone(),
            billing: self.billing.clone(),
        }
    }

    /// The customer's next timer, if any.
    pub fn next_due(&self) -> Option<Timestamp> {
        earliest(&self.outbox, &self.journeys, &self.billing)
    }

    /// Whether no section that schedules work was modified, so that the timer is unchanged.
    pub(crate) fn is_schedule_untouched(&self) -> bool {
        Section::is_untouched(&self.outbox)
            && Section::is_untouched(&self.journeys)
            && Section::is_untouched(&self.billing)
    }
}
