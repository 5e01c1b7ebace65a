//! Retires an id that has a new owner, such as a recycled phone number.
//!
//! The customer keeps its data under its other ids. The retired id no longer resolves, and pending messages to it are cancelled,
//! since they would reach a stranger. For the order of steps, see `actors::serving::identity`.

use crate::command::Reply;
use crate::command::identity::identity_outcome;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::merges::{MERGES_MAX, MergeStage};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::base::identity::{IdentityReply, Link, LinkState};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;

/// The code of messages cancelled because they would reach the new owner.
const CODE: &str = "id_retired";

impl Customer {
    /// Prepares the end of an id that belongs to somebody else since `at`. A link that was made later is the next owner's.
    pub(super) fn retire_id(&mut self, id: &CustomerId, at: Timestamp, turn: Turn<'_>) -> Outcome {
        if *id == self.id {
            return match turn.before.is_empty() {
                true => identity_outcome(IdentityReply::NotListed),
                false => Outcome::refused(
                    "alias_is_the_customer",
                    "the customer's record is stored under this id, and would go to the next owner with it: \
                     erase the customer (DELETE; export what must be kept first), or merge it into \
                     another id of the customer first",
                ),
            };
        }
        let links: Vec<Link> = self.identity.links(&self.id).collect();
        let Some(link) = links.iter().find(|link| link.alias == *id && link.since <= at) else {
            return identity_outcome(IdentityReply::NotListed);
        };
        if let Some(unfinished) = self.identity.unfinished(&self.id) {
            return Outcome::unchanged(Reply::Redirect(unfinished));
        }
        let leads_on = links.iter().filter(|other| other.pointer.customer == *id);
        let leads_on: Vec<&str> = leads_on.map(|other| other.alias.as_str()).collect();
        if !leads_on.is_empty() {
            let detail = format!(
                "{} came with this id when it was merged, and resolve to the customer through it: remove \
                 them and add them again, then repeat this",
                leads_on.join(", ")
            );
            return Outcome::refused("alias_leads_on", detail);
        }
        let mut outcome = identity_outcome(IdentityReply::Noted(link.pointer.clone()));
        if let Some(listed) = self.identity.get_mut(id).filter(|listed| listed.state != LinkState::Ending) {
            listed.state = LinkState::Ending;
            outcome.changed = true;
        }
        self.cancel_messages_to(link.pointer.line.as_ref(), turn, &mut outcome);
        outcome
    }

    /// Cancels what may go to this line and has not left: all that names it, and all that names no line.
    fn cancel_messages_to(&mut self, line: Option<&Name>, turn: Turn<'_>, outcome: &mut Outcome) {
        let may_go_there = |named: Option<&Name>| named.is_none() || named == line;
        let detail = || "it could have reached the next owner of an id that was retired".to_owned();
        let reserved = self.contacts.iter().filter(|contact| {
            contact.direction == Direction::Outbound
                && contact.state(turn.now) == "reserved"
                && may_go_there(contact.line.as_ref())
        });
        let reserved: Vec<String> = reserved.map(|contact| contact.id.clone()).collect();
        for contact_id in reserved {
            outcome.changed = true;
            match self.outbox.message(&contact_id) {
                Some(_) => self.end_message(&contact_id, CODE, detail(), turn, outcome),
                // The caller sends this one, and learns of the cancellation from the clearance check.
                None => {
                    self.record_contact_status(&contact_id, ResponseKind::Cancelled, turn.now, turn, outcome);
                }
            }
        }
        if self.outbox.deferred().any(|one| may_go_there(one.question.line.as_ref())) {
            outcome.changed = true;
            for deferred in self.outbox.take_requests(|question| may_go_there(question.line.as_ref())) {
                self.give_up_request(&deferred.question, CODE, &detail(), turn, outcome);
            }
        }
    }

    /// A customer that was taken in leaves with its id; what the two have in common stays.
    pub(super) fn forget_merged(&mut self, id: &CustomerId, proof: u64) -> bool {
        let merge = self.identity.merge(proof);
        let found = merge.filter(|merge| merge.stage == MergeStage::Joined && merge.from == *id);
        let Some(found) = found else { return false };
        let undone = (!found.anonymous).then(|| Name::clone(&found.merge_id));
        let identity = &mut *self.identity;
        identity.merges.retain(|merge| merge.proof != proof);
        identity.undone.extend(undone);
        let surplus = identity.undone.len().saturating_sub(MERGES_MAX);
        identity.undone.drain(..surplus);
        true
    }
}
