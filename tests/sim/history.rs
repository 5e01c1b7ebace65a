//! Checks invariants against the history of replies.
//!
//! A customer's acknowledged event lists form a chain: every list acknowledged before a request is a prefix of that request's
//! result. A promised contact is never lost, no cap is exceeded, and a customer's arm never changes.

use crate::actors::{CONTACTS_MAX, remembered};
use crate::callers::{Call, Observation, PriorKnowledge};
use crate::store::{Key, Op};
use cluster::{Epoch, ShardId};
use std::collections::{BTreeMap, BTreeSet};

/// Everything that was acknowledged.
#[derive(Default)]
pub struct History {
    /// The longest list acknowledged of each customer.
    acknowledged: BTreeMap<Key, Vec<Op>>,
    promised: BTreeMap<Key, BTreeSet<String>>,
    arms: BTreeMap<Key, String>,
    owners: BTreeMap<(ShardId, Epoch), (usize, u64)>,
}

impl History {
    /// How much of a customer has been acknowledged: what an answer asked for now has to show.
    pub fn prior_knowledge(&self, key: Key) -> PriorKnowledge {
        PriorKnowledge {
            len: self.acknowledged.get(&key).map_or(0, Vec::len),
            contacts: self.promised.get(&key).cloned().unwrap_or_default(),
        }
    }

    /// Contacts that were promised, or whose messages have left.
    pub fn promised(&self) -> usize {
        self.promised.values().map(BTreeSet::len).sum()
    }

    /// A process takes a shard over (I1).
    pub fn record_takeover(
        &mut self,
        shard: ShardId,
        epoch: Epoch,
        node: usize,
        start: u64,
    ) -> Result<(), String> {
        match self.owners.insert((shard, epoch), (node, start)) {
            Some(other) if other != (node, start) => Err(format!(
                "I1: shard {shard} under epoch {epoch} is owned by start {start} of node {node} and by start {} of node {}",
                other.1, other.0
            )),
            _ => Ok(()),
        }
    }

    /// Records and checks the customer state returned to a caller.
    pub fn record_reply(
        &mut self,
        call: &Call,
        prior: &PriorKnowledge,
        observation: Observation,
    ) -> Result<(), String> {
        let key = call.key;
        self.record_contacts(key, prior, &observation)?;
        self.record_arm(key, observation.arm)?;
        let op = call.op.map(remembered);
        let list = observation.list;
        if let Some(op) = op.filter(|op| !list.contains(op)) {
            return Err(format!(
                "I2: {op:x} was acknowledged to customer {key} without being there: {list:x?}"
            ));
        }
        let distinct: BTreeSet<&Op> = list.iter().collect();
        if distinct.len() < list.len() || observation.count != list.len() {
            return Err(format!("I9: customer {key} has counted {} of {list:x?}", observation.count));
        }
        let acknowledged = self.acknowledged.entry(key).or_default();
        let common = acknowledged.iter().zip(&list).take_while(|(left, right)| left == right).count();
        if common < prior.len {
            return Err(format!(
                "I2, I10: customer {key} shows {list:x?} to who asked after {:x?} were acknowledged",
                &acknowledged[..prior.len]
            ));
        }
        if common < acknowledged.len().min(list.len()) {
            return Err(format!("I3: customer {key} shows {list:x?} and showed {acknowledged:x?}"));
        }
        if list.len() > acknowledged.len() {
            *acknowledged = list;
        }
        Ok(())
    }

    fn record_contacts(
        &mut self,
        key: Key,
        prior: &PriorKnowledge,
        observation: &Observation,
    ) -> Result<(), String> {
        if let Some(lost) = prior.contacts.iter().find(|contact| !observation.contacts.contains(*contact)) {
            return Err(format!("I2: contact {lost} with customer {key} was promised and is gone"));
        }
        if observation.contacts.len() > CONTACTS_MAX {
            return Err(format!("I4: customer {key} has {:?}", observation.contacts));
        }
        observation.contact.clone().map_or(Ok(()), |contact| self.record_sent(key, contact))
    }

    /// Records a contact that was sent, or promised to a caller.
    pub fn record_sent(&mut self, key: Key, contact: String) -> Result<(), String> {
        let promised = self.promised.entry(key).or_default();
        promised.insert(contact);
        if promised.len() > CONTACTS_MAX {
            Err(format!("I4: customer {key} was promised {promised:?}"))
        } else {
            Ok(())
        }
    }

    fn record_arm(&mut self, key: Key, arm: Option<String>) -> Result<(), String> {
        let Some(arm) = arm else { return Ok(()) };
        let known = self.arms.entry(key).or_insert_with(|| arm.clone());
        if *known != arm { Err(format!("I8: customer {key} was {known} and is {arm}")) } else { Ok(()) }
    }
}
