//! Checks invariants against the history of replies.
//!
//! Each customer's events and reads must be [linearizable](crate::linearizability). A promised contact is never lost, no cap is
//! exceeded, and a customer's arm never changes.

use crate::actors::{CONTACTS_MAX, remembered};
use crate::callers::{Call, Key, Observation, Op, PriorKnowledge};
use crate::linearizability::CustomerHistory;
use cluster::{Epoch, ShardId};
use std::collections::{BTreeMap, BTreeSet};

/// Everything that was requested and acknowledged.
#[derive(Default)]
pub struct History {
    /// Orders requests and replies.
    now: u64,
    /// When each caller began its current attempt.
    attempts: BTreeMap<usize, u64>,
    customers: BTreeMap<Key, CustomerHistory>,
    promised: BTreeMap<Key, BTreeSet<String>>,
    /// Contacts that may no longer count against a cap.
    reported_failed: BTreeSet<String>,
    arms: BTreeMap<Key, String>,
    owners: BTreeMap<(ShardId, Epoch), (usize, u64)>,
}

impl History {
    /// What an answer asked for now has to show.
    pub fn prior_knowledge(&self, key: Key) -> PriorKnowledge {
        let contacts = self.promised.get(&key).cloned().unwrap_or_default();
        let open_contact = contacts.difference(&self.reported_failed).next().cloned();
        PriorKnowledge { contacts, open_contact }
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

    pub fn record_attempt(&mut self, call: &Call) {
        self.now += 1;
        self.attempts.insert(call.caller, self.now);
        self.reported_failed.extend(call.failure.clone());
        if let Some(op) = call.op {
            self.customers.entry(call.key).or_default().record_request(remembered(op), self.now);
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

        let list = observation.list;
        if let Some(op) = call.op.map(remembered).filter(|op| !list.contains(op)) {
            return Err(format!(
                "I2: {op:x} was acknowledged to customer {key} without being there: {list:x?}"
            ));
        }
        if let Some(contact) = call.failure.as_ref().filter(|contact| !observation.failed.contains(*contact))
        {
            return Err(format!(
                "I2: the failure of {contact} was acknowledged to customer {key} without being there"
            ));
        }
        let distinct: BTreeSet<&Op> = list.iter().collect();
        if distinct.len() < list.len() || observation.count != list.len() {
            return Err(format!("I9: customer {key} has counted {} of {list:x?}", observation.count));
        }

        self.now += 1;
        self.customers.entry(key).or_default().record_read(&list, self.attempts[&call.caller], self.now);
        Ok(())
    }

    /// Checks a customer's whole history, given the events that are stored after every write has arrived.
    pub fn check_events(&mut self, key: Key, stored: &[Op]) -> Result<(), String> {
        let history = self.customers.entry(key).or_default();
        history.record_read(stored, self.now + 1, self.now + 2);
        if history.is_linearizable() {
            return Ok(());
        }
        Err(format!("I2, I3, I10: the history of customer {key} is not linearizable: {history:x?}"))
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
        if observation.contacts.len() - observation.failed.len() > CONTACTS_MAX {
            return Err(format!("I4: customer {key} has {:?}", observation.contacts));
        }
        observation.contact.clone().map_or(Ok(()), |contact| self.record_sent(key, contact))
    }

    /// Records a contact that was sent, or promised to a caller.
    pub fn record_sent(&mut self, key: Key, contact: String) -> Result<(), String> {
        let promised = self.promised.entry(key).or_default();
        promised.insert(contact);
        if promised.difference(&self.reported_failed).count() > CONTACTS_MAX {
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
