//! Retires an id that has a new owner, such as a recycled phone number.
//!
//! The customer keeps its data under its other ids. The retired id no longer resolves, no channel uses it as the customer's
//! address, and pending messages to it are cancelled. For the order of steps, see `actors::serving::identity`.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::state::profile::merges::MERGES_MAX;
use crate::state::{ContactState, Customer, DeferredRequest, MergeStage, NotSentCode};
use crate::turn::Reply;
use crate::turn::identity::identity_outcome;
use crate::turn::outcome::Outcome;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::base::identity::{IdentityReply, Link, LinkState};
use playbook::base::response::ResponseKind;
use playbook::{Name, Timestamp};

impl Customer {
    /// Starts retiring an id that was reassigned at `at`. A link created later belongs to the new owner and is kept.
    pub(super) fn retire_id(&mut self, id: &CustomerId, at: Timestamp, turn: Turn<'_>) -> Outcome {
        if *id == self.id {
            return if turn.before.is_empty() {
                identity_outcome(IdentityReply::NotFound)
            } else {
                Outcome::refused(
                    "alias_is_the_customer",
                    "the customer's record is stored under this id, and would go to the next owner with it: \
                     erase the customer (DELETE; export what must be kept first), or merge it into \
                     another id of the customer first",
                )
            };
        }
        let links: Vec<Link> = self.identity.links(&self.id).collect();
        let Some(link) = links.iter().find(|link| link.alias == *id && link.since <= at) else {
            return self.retire_address(id, at, turn);
        };
        if let Some(unfinished) = self.identity.unfinished_merge(&self.id) {
            return Outcome::unchanged(Reply::Redirect(unfinished));
        }
        let dependent_aliases = links.iter().filter(|other| other.pointer.customer == *id);
        let dependent_aliases: Vec<&str> = dependent_aliases.map(|other| other.alias.as_str()).collect();
        if !dependent_aliases.is_empty() {
            let detail = format!(
                "{} came with this id when it was merged, and resolve to the customer through it: remove \
                 them and add them again, then repeat this",
                dependent_aliases.join(", ")
            );
            return Outcome::refused("alias_leads_on", detail);
        }
        let mut outcome = identity_outcome(IdentityReply::Recorded(link.pointer.clone()));
        if let Some(alias_link) =
            self.identity.get_mut(id).filter(|alias_link| alias_link.state != LinkState::Ending)
        {
            alias_link.state = LinkState::Ending;
            outcome.effects.changed = true;
        }
        self.cancel_messages_to(link.pointer.line.as_ref(), turn, &mut outcome.effects);
        outcome.effects.changed |= self.record_retirement(id, at.min(turn.now).max(link.since), turn);
        outcome
    }

    /// Retires an address that is no alias, such as a number in an attribute.
    fn retire_address(&mut self, id: &CustomerId, at: Timestamp, turn: Turn<'_>) -> Outcome {
        let playbook = &turn.active.playbook;
        let key = playbook.address_key(id.as_str());
        let is_current = self.is_current_address(&key, turn);
        let applies =
            (is_current || self.has_used_address(&key, turn)) && !self.has_acquired(&key, at, playbook);
        if !applies || !self.record_retirement(id, at.min(turn.now), turn) {
            return identity_outcome(IdentityReply::NotFound);
        }
        let mut outcome = Outcome::changed(Reply::Identity(IdentityReply::Done));
        if is_current {
            self.cancel_messages_to(None, turn, &mut outcome.effects);
        }
        outcome
    }

    /// Returns whether anything changed. A repeated retirement keeps its time.
    fn record_retirement(&mut self, id: &CustomerId, at: Timestamp, turn: Turn<'_>) -> bool {
        let playbook = &turn.active.playbook;
        let id = id.as_str();
        if self.retired_at(id, playbook).is_some_and(|earlier| earlier <= at) {
            return false;
        }
        let key = playbook.address_key(id);
        // Bare digits may be a customer number.
        let is_address = id.contains(['+', ':', '@'])
            || playbook.normalize_id(id).is_some()
            || self.is_current_address(&key, turn)
            || self.has_used_address(&key, turn);
        self.retirements.insert(if is_address { key } else { id.to_owned() }, at);
        true
    }

    pub(super) fn is_retired_id(&self, id: &CustomerId, turn: Turn<'_>) -> bool {
        let is_unlinked = || self.ids().all(|linked| linked != *id);
        self.retired_at(id.as_str(), &turn.active.playbook).is_some()
            || self.retirements.get(id.as_str()).is_some() && is_unlinked()
    }

    /// Returns an id to its former holder. False if it was not retired.
    pub(super) fn end_retirement(&mut self, id: &CustomerId, turn: Turn<'_>) -> bool {
        if self.retirements.is_empty() {
            return false;
        }
        let mut was_retired = false;
        for key in [turn.active.playbook.address_key(id.as_str()).as_str(), id.as_str()] {
            was_retired |= self.retirements.get(key).is_some();
            self.retirements.remove(key);
        }
        was_retired
    }

    fn is_current_address(&self, key: &str, turn: Turn<'_>) -> bool {
        let playbook = &turn.active.playbook;
        let mut addresses =
            playbook.channels.keys().filter_map(|channel| self.address(channel, playbook, turn.now));
        addresses.any(|address| playbook.is_same_address(&address.normalized, key))
    }

    fn has_used_address(&self, key: &str, turn: Turn<'_>) -> bool {
        self.addresses.0.iter().any(|used| turn.active.playbook.is_same_address(&used.address, key))
    }

    /// Cancels unsent messages that could reach this line: those addressed to it, and those without a line.
    fn cancel_messages_to(&mut self, line: Option<&Name>, turn: Turn<'_>, effects: &mut Effects) {
        let may_reach_line = |target_line: Option<&Name>| target_line.is_none() || target_line == line;
        let detail = "it could have reached the next owner of an id that was retired";
        let reserved = self.contacts.iter().filter(|contact| {
            contact.direction == Direction::Outbound
                && contact.state(turn.now) == ContactState::Reserved
                && may_reach_line(contact.line.as_ref())
        });
        let (queued, with_caller): (Vec<String>, Vec<String>) =
            reserved.map(|contact| contact.id.clone()).partition(|id| self.outbox.message(id).is_some());
        effects.changed |= !queued.is_empty() || !with_caller.is_empty();

        // The caller learns of the cancellation from the clearance check.
        for contact_id in with_caller {
            self.as_sending().record_contact_status(
                &contact_id,
                ResponseKind::Cancelled,
                turn.now,
                turn,
                effects,
            );
        }
        let may_reach = |deferred: &DeferredRequest| may_reach_line(deferred.request.line.as_ref());
        self.as_sending().cancel_messages(&queued, &may_reach, NotSentCode::IdRetired, detail, turn, effects);
    }

    /// Removes a merged id and its merge record. The merged data stays.
    pub(super) fn forget_merged(&mut self, id: &CustomerId, link_number: u64) -> bool {
        let merge = self.identity.merge(link_number);
        let joined = merge.filter(|merge| merge.stage == MergeStage::Joined && merge.from == *id);
        let Some(joined) = joined else { return false };
        let undone = (!joined.anonymous).then(|| Name::clone(&joined.merge_id));
        let identity = &mut *self.identity;
        identity.merges.retain(|merge| merge.link_number != link_number);
        identity.undone.extend(undone);
        let surplus = identity.undone.len().saturating_sub(MERGES_MAX);
        identity.undone.drain(..surplus);
        true
    }
}
