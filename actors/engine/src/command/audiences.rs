//! Membership of list audiences, kept in reserved tags ([`playbook::audiences`]).

use crate::command::Reply;
use crate::command::event::AppliedEvent;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use playbook::audiences::{Audience, NOT_LISTED};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::{Playbook, TagNumber, TagValue};
use serde::{Deserialize, Serialize};

/// A change of a customer's membership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The list.
    pub audience: Name,
    pub change: MembershipChange,
}

/// Joining or leaving a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MembershipChange {
    /// The load with this number names the customer.
    Add(i64),
    /// The customer leaves, unless the load with this number or a later one has named it.
    RemoveBefore(i64),
}

impl Customer {
    /// The number of the last load of a list that named the customer; `None`: it is no member.
    pub fn listed_by(&self, tag: TagNumber) -> Option<i64> {
        match self.tags.get(tag)?.value {
            TagValue::Int(load) => Some(load),
            _ => None,
        }
    }

    /// The ids of the lists that the customer is on.
    pub fn lists(&self, playbook: &Playbook) -> Vec<Name> {
        let is_on = |audience: &Audience| audience.list_tag().and_then(|tag| self.listed_by(tag)).is_some();
        playbook.audiences.iter().filter(|(_, audience)| is_on(audience)).map(|(id, _)| id.clone()).collect()
    }

    /// A list's tag as rules read it. It is never missing, so membership is unknown only where tags may not be read.
    pub(crate) fn list_tag(&self, tag: TagNumber, playbook: &Playbook) -> Option<&TagValue> {
        playbook.is_list_tag(tag).then(|| self.tags.get(tag).map_or(&NOT_LISTED, |entry| &entry.value))
    }

    pub(super) fn on_membership(&mut self, membership: &Membership, turn: Turn<'_>) -> Outcome {
        let playbook = &turn.active.playbook;
        let Some(tag) = playbook.audiences.get(&membership.audience).and_then(Audience::list_tag) else {
            let detail = format!("the active playbook has no list audience {}", membership.audience);
            return Outcome::refused("unknown_audience", detail);
        };
        let (matched, before) = (!turn.before.is_empty(), self.listed_by(tag));
        let reply = |changed| Reply::Membership { matched, changed };
        match membership.change {
            MembershipChange::Add(load) if matched && before < Some(load) => {
                self.tags.put(tag, TagValue::Int(load), turn.now, &"audience".into());
            }
            MembershipChange::RemoveBefore(load) if before.is_some_and(|before| before < load) => {
                self.tags.remove(tag, Timestamp::MAX);
            }
            _ => return Outcome::unchanged(reply(false)),
        }
        let has_moved = before.is_some() != self.listed_by(tag).is_some();
        let mut outcome = Outcome::changed(reply(has_moved));
        if has_moved {
            if playbook.read_tags.contains(&tag) {
                self.changed_for_decisions();
            }
            self.stir(tag, playbook);
            let present = self.present(playbook, turn.now);
            self.move_on(None, &AppliedEvent { playbook, data: &Value::Null, at: turn.now, present });
            self.advance_journeys(turn, &mut outcome);
        }
        outcome
    }
}
