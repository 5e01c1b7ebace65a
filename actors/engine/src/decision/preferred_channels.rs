//! The order in which a customer's outbound channels are tried.

use crate::rendering::localiser::text_of;
use crate::state::Customer;
use playbook::{Name, Playbook};

impl Customer {
    /// The customer's own choice, then the playbook's order, without duplicates and inbound-only channels.
    pub(crate) fn preferred_channels(&self, playbook: &Playbook) -> Vec<Name> {
        let preferred = &playbook.preferred_channel;
        let chosen =
            preferred.tag.and_then(|tag| text_of(playbook, tag, &self.tags.get(tag)?.value)).map(Name::from);
        let mut order: Vec<Name> = Vec::new();
        let chosen = chosen.map(|name| playbook.vocabulary.channels.canonical(&name));
        for name in chosen.into_iter().chain(preferred.order.iter().cloned()) {
            let outbound = playbook.channels.get(&name).is_some_and(|channel| !channel.inbound_only);
            if outbound && !order.contains(&name) {
                order.push(name);
            }
        }
        order
    }
}
