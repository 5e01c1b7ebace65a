//! Keeps the rows of the customers whose ids have the lowest hashes, so that memory follows the sample and not the files.
//!
//! The same customers are chosen in any order of rows, and a larger sample contains a smaller one.

use super::Rejections;
use super::event_times::{EventSpan, EventTimes};
use engine::inputs::event::Event;
use engine::turn::Command;
use node_runtime::routing::id_normalisation::normalised_id;
use playbook::base::command_error::CommandError;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::base::day::Day;
use playbook::base::msgpack;
use playbook::base::splitmix::SplitMix64;
use playbook::coverage::Coverage;
use playbook::{Playbook, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

pub struct Sampler<'a> {
    playbook: &'a Playbook,
    customers_max: usize,
    /// By hash. Two ids with the same hash are too rare to matter, and the second is left out.
    customers: BTreeMap<u64, SampledCustomer>,
    /// The lowest hash that is left out.
    threshold: Option<u64>,
    event_times: EventTimes,
    has_consents: bool,
    has_tags: bool,
}

pub struct Sample {
    /// In the order of their hashes, so that every part is a random sample too.
    pub customers: Vec<SampledCustomer>,
    /// The probability with which a customer is in the sample.
    pub share: f64,
    /// The times that the events cover, also those of other customers.
    pub first_event_at: Timestamp,
    pub last_event_at: Timestamp,
    pub event_types: BTreeMap<String, EventSpan>,
    /// If no file has any, everybody is given all consents.
    pub has_consents: bool,
    /// If no file has any, everybody is given the addresses that tags hold.
    pub has_tags: bool,
    /// The rows that could not be read, of all customers.
    pub rejected: Rejections,
    pub(super) event_times: EventTimes,
}

pub struct SampledCustomer {
    pub id: CustomerId,
    /// The time of each row, and where it starts in `commands`. A finished sample has them in the order of time.
    rows: Vec<(Timestamp, usize)>,
    /// In MessagePack, which takes a fraction of the memory.
    commands: Vec<u8>,
}

impl<'a> Sampler<'a> {
    pub fn new(playbook: &'a Playbook, customers_max: usize) -> Self {
        Sampler {
            playbook,
            customers_max,
            customers: BTreeMap::new(),
            threshold: None,
            event_times: EventTimes::default(),
            has_consents: false,
            has_tags: false,
        }
    }

    pub fn add_event(&mut self, id: CustomerId, event: Event) -> Result<(), CommandError> {
        let Some(at) = event.at else {
            return Err(CommandError::new("bad_event", "the row has no time; map a column to time"));
        };
        if !self.playbook.events.contains_key(event.kind.as_str()) {
            let detail = format!("the playbook does not declare the event type {}", event.kind);
            return Err(CommandError::new("unknown_event_type", detail));
        }
        self.event_times.add(&event.kind, at);
        self.add(id, at, &Command::Events(vec![event]));
        Ok(())
    }

    /// Adds a row of tags or consents. One without a time is there from the start.
    pub fn add_profile(&mut self, id: CustomerId, command: &Command) -> Result<(), CommandError> {
        let at = match command {
            Command::PutConsents(records) => {
                self.has_consents = true;
                records.first().map(|record| record.at)
            }
            Command::PatchTags(patch) => {
                if let Some((tag, _)) = patch.set.iter().find(|(tag, _)| self.playbook.tag(tag).is_none()) {
                    return Err(CommandError::new(
                        "unknown_tag",
                        format!("the playbook does not declare the tag {tag}"),
                    ));
                }
                self.has_tags = true;
                patch.as_of
            }
            _ => None,
        };
        self.add(id, at.unwrap_or_else(ConsentRecord::undated), command);
        Ok(())
    }

    /// `None` if no event was added.
    pub fn finish(self) -> Option<Sample> {
        let event_types = self.event_times.spans();
        let mut customers = Vec::from_iter(self.customers.into_values());
        for customer in &mut customers {
            customer.rows.sort_unstable();
            customer.rows.shrink_to_fit();
            customer.commands.shrink_to_fit();
        }

        Some(Sample {
            customers,
            share: self.threshold.map_or(1.0, |threshold| threshold as f64 / u64::MAX as f64),
            first_event_at: event_types.values().map(|span| span.first).min()?,
            last_event_at: event_types.values().map(|span| span.last).max()?,
            event_types,
            has_consents: self.has_consents,
            has_tags: self.has_tags,
            rejected: Rejections::default(),
            event_times: self.event_times,
        })
    }

    fn add(&mut self, id: CustomerId, at: Timestamp, command: &Command) {
        let id = normalised_id(self.playbook, &id).unwrap_or(id);
        // The plain hash also chooses the shard.
        let hash = SplitMix64::spread(id.hash64());
        if self.threshold.is_some_and(|threshold| hash >= threshold) {
            return;
        }

        let new = || SampledCustomer { id: id.clone(), rows: Vec::new(), commands: Vec::new() };
        let customer = self.customers.entry(hash).or_insert_with(new);
        if customer.id == id {
            customer.rows.push((at, customer.commands.len()));
            msgpack::write(&mut customer.commands, command);
        }
        if self.customers.len() > self.customers_max {
            self.threshold = self.customers.pop_last().map(|(hash, _)| hash);
        }
    }
}

impl Sample {
    /// Lets the indicators that have a `since` count as filled from the files, as they would be before a programme relies on them.
    pub fn adapt(&self, mut playbook: Playbook) -> Arc<Playbook> {
        let zone = &playbook.tenant.zone;
        let first_days =
            Vec::from_iter(playbook.tags.values().filter(|tag| tag.coverage.is_some()).map(|tag| {
                let spans =
                    playbook.updates_of(tag.number).filter_map(|(kind, _)| self.event_types.get(&**kind));
                let first = spans.map(|span| span.first).min();
                (tag.number, first.map(|first| Day::from_timestamp(first, zone).start(zone)))
            }));

        for (number, first_day) in first_days {
            let Some((tag, since)) = playbook.tags.get_mut(&number).zip(first_day) else { continue };
            tag.coverage = Some(Coverage { since, filled_from: Some(since) });
            tag.age_max_ms = tag.age_max_ms.filter(|age_ms| *age_ms >= 0);
        }
        for update in playbook.events.values_mut().flat_map(|event| &mut event.updates) {
            update.since = None;
        }
        Arc::new(playbook)
    }
}

impl SampledCustomer {
    /// The times of the rows from this one on.
    pub(super) fn times(&self, first: usize) -> impl Iterator<Item = Timestamp> {
        self.rows[first..].iter().map(|(at, _)| *at)
    }

    pub(super) fn command(&self, row: usize) -> Command {
        let mut reader = msgpack::Reader::new(&self.commands[self.rows[row].1..]);
        reader.read().expect("the sampler has written a command")
    }
}
