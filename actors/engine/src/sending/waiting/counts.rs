//! Counts the waiting messages of each campaign and journey step.
//!
//! The queue is compared before and after a command, so the count is independent of how a message enters or leaves it. The
//! difference becomes the field `waiting` of a fact that the turn emits anyway.

use crate::effects::Effects;
use crate::state::sending::outbox::drafts::OutboxWithDrafts;
use crate::state::{ContactHistory, Customer, Fact, FactFields, FactKind, Outbox, Section};
use playbook::base::origin::Origin;
use playbook::{Name, Timestamp};
use std::collections::BTreeMap;

/// The sections that determine the waiting messages. Decoded lazily.
pub(crate) struct QueueState {
    outbox: Section<OutboxWithDrafts>,
    contacts: Section<ContactHistory>,
}

impl Customer {
    pub(crate) fn queue_state(&self) -> QueueState {
        QueueState { outbox: self.outbox.clone(), contacts: self.contacts.clone() }
    }

    /// Whether a message of a campaign or a journey waits.
    pub(crate) fn has_counted_waiting(&self) -> bool {
        waiting_origins(&self.outbox, &self.contacts).next().is_some()
    }

    pub(crate) fn count_waiting(&self, before: &QueueState, now: Timestamp, effects: &mut Effects) {
        if !effects.changed || Section::is_untouched(&self.outbox) && effects.contacts.is_empty() {
            return;
        }
        let mut changes = BTreeMap::<(Name, Option<&Name>), i32>::new();
        let earlier = waiting_origins(&before.outbox, &before.contacts).map(|origin| (origin, -1));
        for (origin, change) in
            waiting_origins(&self.outbox, &self.contacts).map(|origin| (origin, 1)).chain(earlier)
        {
            *changes
                .entry((origin.to_string().into(), origin.run().map(|run_round| &run_round.run)))
                .or_default() += change;
        }
        for ((origin, campaign), change) in changes.into_iter().filter(|(_, change)| *change != 0) {
            let has_same_origin = |fact: &&mut Fact| {
                fact.body.text("origin") == Some(&origin) && fact.body.text("campaign") == campaign
            };
            if let Some(fact) = effects.facts.iter_mut().rfind(has_same_origin) {
                fact.body = std::mem::take(&mut fact.body).with("waiting", f64::from(change));
                continue;
            }
            let body = FactFields::new().with("origin", &origin).with_optional_field("campaign", campaign);
            let body = body.with("waiting", f64::from(change));
            effects.emit(Fact { kind: FactKind::Delivery, at: now, body, personal: FactFields::new() });
        }
    }
}

/// The origin of each waiting message. One that a receipt has proved sent no longer waits, even while it is still queued.
fn waiting_origins<'a>(
    outbox: &'a Outbox,
    contacts: &'a Section<ContactHistory>,
) -> impl Iterator<Item = &'a Origin> {
    let queued = outbox.waiting().filter_map(move |message| contacts.get(&message.contact_id));
    let messages =
        queued.filter(|contact| contact.sent_at.is_none()).filter_map(|contact| contact.origin.as_ref());
    let requests = outbox.deferred().filter_map(|deferred| deferred.request.explicit_origin.as_deref());
    messages.chain(requests).filter(|origin| matches!(origin, Origin::Campaign(_) | Origin::Journey { .. }))
}
