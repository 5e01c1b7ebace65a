//! The ids that a version adds, removes or reuses, and the evidence that something depends on them.
//!
//! The evidence comes from a sample of customers. The warnings count only the customers in a journey, because a tag may be private.

use super::sections::{Protection, SECTIONS, Section, State};
use super::tags;
use engine::state::Customer;
use node_api::estimate::{bounds, extrapolate};
use node_api::uses::{Breakage, ItemUser, first_breakages};
use node_web::dependents::Dependent;
use playbook::offer::Offer;
use playbook::{Journey, Name, Playbook, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A whole catalogue may be replaced.
const BREAKS_PER_SECTION_MAX: usize = 100;

/// The differences between the ids of two playbooks.
pub struct ItemChanges {
    /// If not, every item may have state, and every journey may be running.
    pub is_sample_complete: bool,
    /// The sampled fraction of all customers.
    pub(super) share: Option<f64>,
    active: Arc<Playbook>,
    next: Arc<Playbook>,
    /// Only the sections that have changes.
    sections: Vec<(&'static Section, BTreeMap<Name, Change>)>,
    /// The ids and versions of the journeys that sampled customers are in.
    running: BTreeSet<(Name, Name)>,
    /// The number of sampled customers in each journey.
    inside: BTreeMap<Name, u64>,
    older_journeys: Vec<Arc<Journey>>,
}

pub(super) struct Change {
    /// The subject of a sentence: `removing it`.
    description: String,
    /// Whether the item is removed, or gets a meaning that its state and its users do not fit.
    is_loss: bool,
    /// Whether the sample has state that the next playbook would not find.
    hides: bool,
    /// Whether the sample has state that only the next playbook would find.
    revives: bool,
}

impl Change {
    pub(super) fn new(description: String, is_loss: bool) -> Change {
        Change { description, is_loss, hides: false, revives: false }
    }
}

impl ItemChanges {
    pub fn new(active: Arc<Playbook>, next: Arc<Playbook>) -> ItemChanges {
        let mut sections =
            Vec::from_iter(SECTIONS.iter().map(|section| (section, compare(section, &active, &next))));
        sections.retain(|(_, changes)| !changes.is_empty());
        ItemChanges {
            is_sample_complete: true,
            share: None,
            active,
            next,
            sections,
            running: BTreeSet::new(),
            inside: BTreeMap::new(),
            older_journeys: Vec::new(),
        }
    }

    pub(super) fn needs_sample(&self) -> bool {
        self.sections.iter().any(|(section, changes)| {
            matches!(section.state, State::Tags | State::Customers(_))
                || changes.values().any(|change| change.is_loss)
        })
    }

    /// Adds a customer, who is refreshed under the active playbook, to the sample.
    pub fn add_customer(&mut self, customer: &Customer, now: Timestamp) {
        let instances = customer.journeys.running();
        self.running.extend(instances.map(|instance| (instance.journey.clone(), instance.version.clone())));
        for journey in BTreeSet::from_iter(customer.journeys.running().map(|instance| &instance.journey)) {
            *self.inside.entry(journey.clone()).or_default() += 1;
        }

        for (section, changes) in &mut self.sections {
            match section.state {
                State::Tags => {
                    let mut afterwards = customer.clone();
                    afterwards.refresh(&self.next, now);
                    for (id, change) in changes {
                        let before = tags::visible_number(customer, id, &self.active, now);
                        let after = tags::visible_number(&afterwards, id, &self.next, now);
                        if before.map(|number| self.next.current_number(number)) != after {
                            change.hides |= before.is_some();
                            change.revives |=
                                after.is_some_and(|number| self.next.computed.get(number).is_none());
                        }
                    }
                }
                State::Customers(stored_ids) => {
                    for id in [&self.active, &self.next]
                        .into_iter()
                        .flat_map(|playbook| stored_ids(customer, playbook))
                    {
                        if let Some(change) = changes.get_mut(&id) {
                            change.hides = change.is_loss;
                            change.revives = !change.is_loss;
                        }
                    }
                }
                State::Always => changes.values_mut().for_each(|change| change.hides = change.is_loss),
                State::Dependent | State::OnlyNamed => {}
            }
        }
    }

    /// The versions that sampled customers are in and the active playbook does not have. Pass each to [`Self::add_running_journey`].
    pub(super) fn older_journey_versions(&self) -> Vec<(Name, Name)> {
        let is_active = |id: &str, version: &Name| {
            self.active.journeys.get(id).is_some_and(|journey| journey.version == *version)
        };
        self.running.iter().filter(|(id, version)| !is_active(id, version)).cloned().collect()
    }

    pub(super) fn add_running_journey(&mut self, journey: &Arc<Journey>) {
        self.older_journeys.push(Arc::clone(journey));
    }

    /// Applies the rule to every change.
    pub fn breakages(&self, dependents: &[Box<dyn Dependent>]) -> Vec<Breakage> {
        let mut breakages = Vec::new();
        for (section, changes) in &self.sections {
            let users = self.users(section, dependents);
            let added =
                Vec::from_iter(changes.iter().filter(|(_, change)| !change.is_loss).map(|(id, _)| id));

            let mut found = Vec::new();
            for (id, change) in changes {
                let item = ItemUser::new(section.kind, id, None);
                let read_by = match section.state {
                    State::Tags => tags::describe_readers(id, [&self.next, &self.active]),
                    _ => String::new(),
                };
                let users = if change.is_loss { users.get(id) } else { None };
                let loss = self.describe_loss(section, change, &item, dependents).map(|loss| loss + &read_by);

                if loss.is_some() || users.is_some() {
                    let loses_protection = match section.protection {
                        Protection::Never => false,
                        Protection::Always => true,
                        Protection::IfReplaced => loss.is_some() && self.is_replaced(section, id, &added),
                        Protection::IfRead => users.is_some() || tags::protects(id, &self.active),
                    };
                    let code = if loss.is_some() { "values_hidden" } else { "still_used" };
                    let effects = Vec::from_iter(
                        loss.into_iter()
                            .chain(users.map(describe_users))
                            .chain(self.describe_inside(section, id)),
                    );
                    let text = format!("{} {}; {}", change.description, effects.join(", and "), section.fix);
                    found.push(Breakage { loses_protection, ..item.clone().breakage(code, text) });
                }
                if change.revives {
                    let text = format!(
                        "{} revives what was stored under this id earlier{read_by}; check that it still applies, or use a new id",
                        change.description
                    );
                    found.push(item.breakage("values_revived", text));
                }
            }
            found.sort_by_key(|breakage| !breakage.loses_protection);
            breakages.extend(first_breakages(found, BREAKS_PER_SECTION_MAX));
        }
        breakages
    }

    /// The customers who would be left in a removed journey.
    fn describe_inside(&self, section: &Section, id: &str) -> Option<String> {
        let is_removed_journey = section.key == "journeys" && self.next.journeys.get(id).is_none();
        let share = self.share.filter(|share| is_removed_journey && *share > 0.0)?;
        let estimate = match (self.inside.get(id), share < 1.0) {
            (None, false) => return None,
            (None, true) => format!("at most {}", bounds(0, share, None).1),
            (Some(count), false) => count.to_string(),
            (Some(count), true) => format!("about {}", extrapolate(*count, share)),
        };
        Some(format!("leaves {estimate} in it, who continue to its end"))
    }

    /// `None` if no state is lost.
    fn describe_loss(
        &self,
        section: &Section,
        change: &Change,
        item: &ItemUser,
        dependents: &[Box<dyn Dependent>],
    ) -> Option<String> {
        if matches!(section.state, State::Dependent) {
            let is_stored = dependents.iter().any(|dependent| dependent.user() == *item);
            return (change.is_loss && is_stored).then(|| format!("would {}", section.loss));
        }
        if change.hides {
            return Some(format!("would {}", section.loss));
        }
        // A sample can miss the few customers who have state, such as debtors.
        (change.is_loss && !self.is_sample_complete).then(|| format!("may {}", section.loss))
    }

    /// The running journeys and the campaigns that name a section's items, by item.
    fn users(
        &self,
        section: &Section,
        dependents: &[Box<dyn Dependent>],
    ) -> BTreeMap<Name, BTreeSet<String>> {
        let mut users = BTreeMap::<Name, BTreeSet<String>>::new();
        let running = self.active.journeys.iter().filter(|journey| {
            !self.is_sample_complete || self.running.contains(&(journey.id.clone(), journey.version.clone()))
        });
        for journey in running.chain(&self.older_journeys) {
            for id in names_after_entry(journey, section.key, &self.active) {
                users.entry(id).or_default().insert(format!("customers who are in journey {}", journey.id));
            }
        }

        let Ok(used_section) = serde_json::from_value(section.key.into()) else { return users };
        for dependent in dependents {
            let ItemUser { kind, id: user, .. } = dependent.user();
            for id in dependent.references(used_section, &self.active) {
                users.entry(id).or_default().insert(format!("{kind} {user}"));
            }
        }
        users
    }

    /// Whether an added item takes the place of this one. Another offer does so only with the same title or content, so that offers can
    /// be withdrawn and launched together.
    fn is_replaced(&self, section: &Section, id: &str, added: &[&Name]) -> bool {
        if section.key != "offers" {
            return !added.is_empty();
        }
        let Some(removed) = self.active.offer(id) else { return false };
        let has_content = removed.content.keys().next().is_some();
        let mut offers = added.iter().filter_map(|id| self.next.offer(id));
        offers.any(|offer| offer.title == removed.title || has_content && offer.content == removed.content)
    }
}

/// The items of a section that a journey version looks up in the active playbook while a customer is in it.
fn names_after_entry(journey: &Journey, section: &str, playbook: &Playbook) -> Vec<Name> {
    let mut names = Vec::new();
    for item in &journey.references {
        match (item.section, section) {
            ("channels", "channels") => names.extend(playbook.sending_channels(&item.id).cloned()),
            ("offers", "orders") => names.extend(playbook.offer(&item.id).and_then(Offer::order).cloned()),
            _ if item.section == section => names.push(item.id.clone()),
            _ => {}
        }
    }
    names
}

fn compare(section: &Section, active: &Playbook, next: &Playbook) -> BTreeMap<Name, Change> {
    let before = (section.items)(active);
    let after = (section.items)(next);
    let change = |id: &Name| match (before.get(id), after.get(id)) {
        (None, _) => Some(Change::new("declaring it".to_owned(), false)),
        (_, None) => Some(Change::new("removing or renaming it".to_owned(), true)),
        _ if matches!(section.state, State::Tags) => tags::compare(active.tag(id)?, next.tag(id)?, active),
        (Some(before), Some(after)) => {
            let (name, _) = before.iter().find(|property| !after.contains(property))?;
            Some(Change::new(format!("changing its {name}"), true))
        }
    };

    let mut changes = BTreeMap::new();
    for id in before.keys().chain(after.keys().filter(|id| !before.contains_key(*id))) {
        if let Some(change) = change(id) {
            let hides = change.is_loss && (section.has_global_state)(id, active);
            changes.insert(id.clone(), Change { hides, ..change });
        }
    }
    changes
}

fn describe_users(users: &BTreeSet<String>) -> String {
    let users = Vec::from_iter(users.iter().map(String::as_str));
    format!("affects {}, where it is still used", users.join(", "))
}
