//! Membership of list audiences, kept in reserved tags ([`playbook::audiences`]).
//!
//! A member's tag holds the number of the last load that included the customer. The number is negative while the membership awaits that
//! load's commit.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::profile::ProfileMut;
use crate::profile::event::AppliedEvent;
use crate::state::Customer;
use playbook::audiences::Audience;
use playbook::base::command_error::CommandError;
use playbook::{Name, Playbook, TagValue, Timestamp, Value};
use serde::{Deserialize, Serialize};

/// A change of a customer's membership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The id of the list audience.
    pub audience: Name,
    pub change: MembershipChange,
}

/// Joining or leaving a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MembershipChange {
    /// The load with this number includes the customer.
    Add(i64),
    /// The customer leaves, unless included in this load or a later one.
    RemoveBefore(i64),
    /// `load` includes the customer, who joins when it is committed. The commit of `committed` is applied first, because its scan may
    /// not have reached the customer yet.
    Stage { load: i64, committed: i64 },
    /// The load with this number replaces the members.
    Commit(i64),
}

impl MembershipChange {
    /// The list's tag after this change.
    pub fn apply(self, tag: Option<i64>) -> Option<i64> {
        match self {
            Self::Add(load) => tag.max(Some(load)),
            Self::RemoveBefore(load) => tag.filter(|last_load| last_load.abs() >= load),
            Self::Stage { load, committed } => match Self::Commit(committed).apply(tag) {
                Some(last_load) if last_load > 0 => Some(last_load.max(load)),
                staged => Some(staged.unwrap_or(0).min(-load)),
            },
            Self::Commit(load) if tag == Some(-load) => Some(load),
            Self::Commit(load) => Self::RemoveBefore(load).apply(tag),
        }
    }
}

impl ProfileMut<'_> {
    /// Returns whether the customer joined or left. An unknown customer is not created.
    pub(crate) fn on_membership(
        &mut self,
        membership: &Membership,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<bool, CommandError> {
        let playbook = &turn.active.playbook;
        let Some(tag) = playbook.audiences.get(&membership.audience).and_then(Audience::list_tag) else {
            let detail = format!("the active playbook has no list audience {}", membership.audience);
            return Err(CommandError::new("unknown_audience", detail));
        };

        let before = self.membership_load(tag);

        let stored = self.list_load(tag);
        let after = membership.change.apply(stored);
        if turn.before.is_empty() || after == stored {
            return Ok(false);
        }
        let held = self.timed_rules_before(playbook, turn.now, |inputs| inputs.tags.contains(&tag));
        if let Some(load) = after {
            // A merge keeps the newer value, and a staged one must not displace a membership.
            let as_of = if load > 0 { turn.now } else { Timestamp::from_ms(0) };
            self.tags_mut().put(tag, TagValue::Int(load), as_of, &"audience".into());
        } else {
            self.tags_mut().remove(tag, Timestamp::MAX);
        }
        let has_changed = before.is_some() != self.membership_load(tag).is_some();
        effects.changed = true;
        if has_changed {
            if self.is_decision_input(tag, playbook) {
                self.invalidate_recommendations();
            }
            self.notify_journeys(tag, playbook);
            let local_now = self.local_now(playbook, turn.now);
            self.advance_lifecycle(
                None,
                &AppliedEvent { playbook, data: &Value::Null, at: turn.now, local_now },
                held,
            );
        }
        Ok(has_changed)
    }
}

impl Customer {
    /// The ids of the lists that the customer is on.
    pub fn lists(&self, playbook: &Playbook) -> Vec<Name> {
        let is_member =
            |audience: &Audience| audience.list_tag().and_then(|tag| self.membership_load(tag)).is_some();
        playbook
            .audiences
            .iter()
            .filter(|(_, audience)| is_member(audience))
            .map(|(id, _)| id.clone())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::MembershipChange::{self, Add, Commit, RemoveBefore, Stage};

    #[test]
    fn only_a_committed_load_changes_a_membership() {
        let is_member = |changes: &[MembershipChange]| {
            changes.iter().fold(None, |tag, change| change.apply(tag)) > Some(0)
        };
        let second = Stage { load: 2, committed: 0 };
        let third = Stage { load: 3, committed: 2 };
        assert!(!is_member(&[second]) && is_member(&[Add(1), second]));
        assert!(is_member(&[second, Commit(2), Commit(2)]) && !is_member(&[Add(1), Commit(2)]));
        assert!(!is_member(&[second, Commit(3)]), "an abandoned load");
        assert!(!is_member(&[second, RemoveBefore(i64::MAX), Commit(2)]), "a removal during the load");
        // The next load is staged before the commit scan reaches the customer, and is never committed.
        assert!(is_member(&[second, third, Commit(2)]) && !is_member(&[Add(1), third, Commit(2)]));
    }
}
