//! Which items of a playbook refer to which. The compiler records each reference as it resolves it.

use crate::Name;
use std::collections::BTreeMap;

/// An item of a playbook. A section whose entries have no ids is one item, whose id is the section's name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Item {
    pub section: &'static str,
    pub id: Name,
}

impl Item {
    /// Such as `offer`, or `quiet_hours` for a whole section.
    pub fn kind(&self) -> &'static str {
        if *self.section == *self.id { self.section } else { Item::singular(self.section) }
    }

    pub fn singular(section: &str) -> &str {
        if section == "calendar" { "calendar_entry" } else { section.strip_suffix('s').unwrap_or(section) }
    }
}

/// The users of each item. Who reads a tag or a list through an audience uses both.
#[derive(Debug, Default)]
pub struct References {
    users: Vec<Item>,
    /// By section and id, indexes into `users`.
    by_target: BTreeMap<&'static str, BTreeMap<Name, Vec<u32>>>,
}

impl References {
    pub fn insert(&mut self, user: &Item, section: &'static str, id: &str) {
        if user.section == section && *user.id == *id {
            return;
        }
        if self.users.last() != Some(user) {
            self.users.push(user.clone());
        }

        let index = self.users.len() as u32 - 1;
        let targets = self.by_target.entry(section).or_default();
        match targets.get_mut(id) {
            Some(users) if users.last() == Some(&index) => {}
            Some(users) => users.push(index),
            None => drop(targets.insert(id.into(), vec![index])),
        }
    }

    /// Removes the references to a name, and returns their users.
    pub fn take(&mut self, section: &str, id: &str) -> Vec<Item> {
        let indexes = self.by_target.get_mut(section).and_then(|targets| targets.remove(id));
        indexes.into_iter().flatten().map(|index| self.users[index as usize].clone()).collect()
    }

    /// The ids of a section's items that are in use, sorted.
    pub fn used_in(&self, section: &str) -> impl Iterator<Item = &Name> {
        self.by_target.get(section).into_iter().flat_map(BTreeMap::keys)
    }

    /// Journeys come first, and offers last, since a whole catalogue may use one item.
    pub fn users_of(&self, section: &str, id: &str) -> Vec<&Item> {
        let indexes = self.by_target.get(section).and_then(|targets| targets.get(id));
        let mut users =
            Vec::from_iter(indexes.into_iter().flatten().map(|index| &self.users[*index as usize]));
        users.sort_unstable_by_key(|user| (user.section != "journeys", user.section == "offers", *user));
        users.dedup();
        users
    }
}
