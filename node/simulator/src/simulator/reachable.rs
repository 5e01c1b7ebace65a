//! Gives a customer the consents and addresses that a simulation has no source for.

use super::Simulator;
use engine::profile::tags::TagPatch;
use engine::turn::Command;
use playbook::addresses::{AddressKind, AddressSource};
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::MINUTE_MS;
use playbook::{Name, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What is made up, besides the addresses that are aliases.
#[derive(Clone, Copy)]
pub struct Assumed {
    pub consents: bool,
    pub address_tags: bool,
}

impl Simulator {
    /// Each `number` gives other addresses. One that the playbook rejects is left out, and shows as `no_address`.
    pub fn make_reachable(&mut self, id: &CustomerId, number: usize, assumed: Assumed) {
        let playbook = Arc::clone(&self.active.playbook);
        if assumed.consents {
            let vocabulary = &playbook.vocabulary;
            let purposes = vocabulary.purposes.iter().map(Name::from);
            let purposes = BTreeSet::from_iter(purposes.chain(vocabulary.messaging_purposes.iter().cloned()));
            let grants = purposes.into_iter().map(|purpose| self.grant(purpose)).collect();
            self.run_turn(id, &Command::PutConsents(grants), None);
        }

        for source in playbook.channels.values().filter_map(|channel| channel.to) {
            let address = test_address(playbook.is_email_source(source), number);
            match source {
                AddressSource::Alias(kind) if !is_address(id, kind, playbook.phone_country()) => {
                    let _ = self.add_alias(id, &CustomerId::new(&address).expect("a valid id"));
                }
                AddressSource::Tag(tag) if assumed.address_tags => {
                    let set = vec![(playbook.tags[&tag].id.to_string(), Value::Text(address))];
                    let as_of = Some(self.now.plus_ms(-MINUTE_MS));
                    let patch = TagPatch { source: "preview".into(), as_of, set, unset: Vec::new() };
                    self.run_turn(id, &Command::PatchTags(patch), None);
                }
                AddressSource::Alias(_) | AddressSource::Tag(_) => {}
            }
        }
    }

    fn grant(&self, purpose: Name) -> ConsentRecord {
        ConsentRecord {
            purpose,
            channel: ANY_CHANNEL.into(),
            state: ConsentState::Granted,
            basis: None,
            source: None,
            text_version: None,
            at: self.now,
            expires_at: None,
            zone_shift_ms: 0,
            dating: Dating::Stated,
        }
    }
}

fn is_address(id: &CustomerId, kind: AddressKind, country: Option<&str>) -> bool {
    kind.normalize(id.as_str(), country).is_some()
}

/// The first ones are reserved for fiction. Nothing is sent to any.
fn test_address(is_email: bool, number: usize) -> String {
    match number {
        0 if is_email => "test@example.com".to_owned(),
        _ if is_email => format!("test{number}@example.com"),
        _ => format!("+1{}", 2_025_550_100 + number),
    }
}
