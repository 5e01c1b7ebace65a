//! The end of a run: waits for late writes and timers, then checks what is stored against the history.

use super::{Event, World};
use crate::actors::{applied_events, hash_of, id};
use crate::callers::Key;
use crate::node::{WALL_CLOCK_SKEW_MS, WALL_CLOCK_START_MS};
use crate::replica::{Partition, PartitionKey, read_all};
use crate::scenario::MS;
use actors::serving::history::committed_contact;
use engine::state::Customer;
use engine::state::sending::trace::read_row_with_steps;
use std::collections::BTreeMap;
use storage::ContactRow;
use storage::scylla::DeadSpans;
use xxhash_rust::xxh3::xxh3_64;

/// The journey's wait.
const WAIT_MS: u64 = 1_000;
/// Longer than a timer's backoff can be after all faults of a run.
const SETTLED_WITHIN_MS: u64 = 45_000;
const POLL_INTERVAL_MS: u64 = 250;

impl World<'_> {
    /// Runs until no write is in flight, and every timer of a journey has fired.
    pub(super) async fn settle(&mut self) -> Result<(), String> {
        let started_us = self.now_us;
        let horizon_ms = (WALL_CLOCK_START_MS + WALL_CLOCK_SKEW_MS + WAIT_MS + started_us / MS) as i64;

        loop {
            let is_due = |key: &Key| self.stored(*key).1.next_due().is_some_and(|at| at.ms() <= horizon_ms);
            let waiting_customer = (0..self.scenario.key_count).find(is_due);
            let has_writes = self.events.values().any(|event| matches!(event, Event::Replica { .. }));
            if waiting_customer.is_none() && !has_writes {
                return Ok(());
            }
            if self.now_us > started_us + SETTLED_WITHIN_MS * MS {
                return Err(format!("I14: the timer of customer {waiting_customer:?} never fires"));
            }

            let until_us = self.now_us + POLL_INTERVAL_MS * MS;
            while self.now_us < until_us {
                self.step().await?;
            }
        }
    }

    pub(super) fn audit(&mut self) -> Result<(), String> {
        let mut spare_units = self.setup.quotas.all_granted();
        for key in 0..self.scenario.key_count {
            let (partition, customer) = self.stored(key);
            self.history.check_events(key, &applied_events(&customer.recent))?;
            // Dead spans presuppose timestamps by epoch.
            if !self.setup.defects.marks_by_clock {
                self.check_rows(&partition, &customer)
                    .map_err(|error| format!("I2: customer {key} {error}"))?;
            }

            for contact in customer.contacts.iter() {
                self.report.released += u64::from(!contact.holds_slot() && !contact.units.is_empty());
                for unit in contact.units_held() {
                    *spare_units.entry(unit.name().to_string()).or_default() -= 1;
                }
            }
        }

        match spare_units.iter().find(|(_, units)| **units < 0) {
            Some((name, _)) => Err(format!("I4: contacts hold more units of {name} than are granted")),
            None => Ok(()),
        }
    }

    /// The visible rows must be those of the turns that led to the stored state.
    fn check_rows(&mut self, partition: &Partition, customer: &Customer) -> Result<(), String> {
        let recorded =
            Vec::from_iter(partition.dead_spans.iter().map(|(from, (to, ()))| (*from, *to as i64)));
        let dead_spans = DeadSpans::resolve(recorded.iter().copied());
        let takes_literally = self.setup.defects.superseded_spans_count;
        let is_dead = |timestamp: u64| {
            if takes_literally {
                return recorded.iter().any(|(from, to)| (*from + 1..*to).contains(&(timestamp as i64)));
            }
            dead_spans.covers(timestamp)
        };

        let mut snapshot_hash = None;
        let mut revision = 0;
        for (timestamp, turn) in partition.turns.values() {
            if is_dead(*timestamp) {
                self.report.superseded += 1;
            } else if turn.before == snapshot_hash {
                snapshot_hash = Some(turn.after);
                revision += 1;
            } else {
                return Err(format!("has visible rows that do not follow revision {revision}"));
            }
        }
        let stored = partition.stored_customer();
        if stored.map(|stored| (stored.revision, xxh3_64(&stored.snapshot)))
            != snapshot_hash.map(|hash| (revision, hash))
        {
            return Err(format!("has visible rows up to revision {revision}, which is not the stored state"));
        }

        let mut in_rows = BTreeMap::new();
        for ((at_ms, contact_id), (timestamp, body)) in &partition.contacts {
            let row = ContactRow { contact_id: contact_id.clone(), at_ms: *at_ms, body: body.clone() };
            let row = if is_dead(*timestamp) { committed_contact(customer, row) } else { Some(row) };
            in_rows.extend(row.map(|row| (row.contact_id, read_row_with_steps(&row.body).unwrap().0)));
        }
        let in_state = BTreeMap::from_iter(
            customer.contacts.iter().map(|contact| (contact.id.clone(), contact.clone())),
        );
        if in_rows != in_state {
            return Err(format!("has the contacts {in_state:?}, but rows for {in_rows:?}"));
        }
        Ok(())
    }

    fn stored(&self, key: Key) -> (Partition, Customer) {
        let partition = read_all(&self.replicas, PartitionKey::Customer(hash_of(key)));
        let customer = match partition.stored_customer() {
            Some(stored) => Customer::decode(&id(key), &stored.snapshot).expect("a readable customer"),
            None => Customer::new(&id(key)),
        };
        (partition, customer)
    }
}
