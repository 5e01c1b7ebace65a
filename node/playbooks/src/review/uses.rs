//! Lists the users of a section's items: the campaigns, and what the compiler has recorded.

use node_api::uses::{ItemUser, ItemUses, UsedSection};
use node_web::dependents::Dependent;
use playbook::references::Item;
use playbook::{Name, Playbook};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum references listed per item. A whole catalogue may use one channel.
const REFERENCES_MAX: usize = 100;

/// The items of a section that are in use, sorted by id.
pub(crate) fn find_uses(
    section: UsedSection,
    playbook: &Playbook,
    dependents: &[Box<dyn Dependent>],
) -> Vec<ItemUses> {
    let mut uses = BTreeMap::<Name, ItemUses>::new();
    let mut add = |id: &Name, user: &dyn Fn() -> ItemUser| {
        let item =
            uses.entry(id.clone()).or_insert_with(|| ItemUses { id: id.clone(), ..ItemUses::default() });
        item.count += 1;
        if item.used_by.len() < REFERENCES_MAX {
            item.used_by.push(user());
        }
    };

    for dependent in dependents {
        for id in BTreeSet::from_iter(dependent.references(section, playbook)) {
            add(&id, &|| dependent.user());
        }
    }

    let key = node_api::value::plain_text(&serde_json::json!(section));
    for id in playbook.references.used_in(&key) {
        for user in playbook.references.users_of(&key, id) {
            add(id, &|| ItemUser::new(user.kind(), &user.id, title(user, playbook)));
        }
    }
    uses.into_values().collect()
}

fn title<'a>(item: &Item, playbook: &'a Playbook) -> Option<&'a str> {
    match item.section {
        "offers" => Some(&playbook.offer(&item.id)?.title),
        "audiences" => playbook.audience_labels.get(&item.id)?.title.as_deref(),
        _ => None,
    }
}
