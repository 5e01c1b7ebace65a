//! Plays a sample of an operator's files through the simulator, for rehearsals and for the first training of a prediction.
//!
//! Rapport stores no events, so this is the only way to see customers as they were on an earlier day.

mod event_times;
mod rejections;
mod sample;

pub use crate::simulator::{QuotaUse, TooManyTurns};
pub use event_times::EventSpan;
pub use rejections::Rejections;
pub use sample::{Sample, SampledCustomer, Sampler};

use crate::simulator::{Assumed, GatewayBehaviour, Quotas, Simulator};
use engine::forecast::entry_conditions::EntryConditions;
use engine::inputs::Turn;
use engine::inputs::event::{Event, EventHistory, EventOutcome};
use engine::state::Customer;
use engine::state::fact::{Fact, FactKind};
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::base::customer_id::CustomerId;
use playbook::base::day::Day;
use playbook::base::limits::EVENTS_PER_TURN_MAX;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Journey, Name, Playbook, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Ends a playback that loops. A held message takes under 300 turns a day.
const TURNS_PER_CUSTOMER_DAY_MAX: usize = 2_000;

/// Receives each fact once. None is kept.
pub type OnFact<'a> = dyn FnMut(&CustomerId, &Fact) + 'a;

/// Some sampled customers, who have received their rows up to a time.
pub struct Playback<'a> {
    /// The rows that the engine has refused.
    pub rejected: Rejections,
    simulator: Simulator,
    sample: &'a Sample,
    customers: &'a [SampledCustomer],
    /// For each of the customers, how many rows have arrived.
    arrived_counts: Vec<usize>,
    /// All earlier rows have arrived.
    arrived_until: Timestamp,
}

impl<'a> Playback<'a> {
    /// `customers` is any part of the sample's. History shares nothing between customers, so threads can play a part each.
    pub fn new(
        playbook: &Arc<Playbook>,
        sample: &'a Sample,
        customers: &'a [SampledCustomer],
        start: Timestamp,
    ) -> Self {
        let mut simulator = Simulator::new(PlaybookState::new(Arc::clone(playbook), start), start);
        simulator.facts = Some(Vec::new());
        simulator.is_loading_history = true;
        simulator.quotas = Quotas::new(sample.share * customers.len() as f64 / sample.customers.len() as f64);
        let fulfilment =
            playbook.orders.values().map(|order| (Name::clone(&order.to), GatewayBehaviour::Done));
        simulator.gateways.behaviours.extend(fulfilment);
        simulator.schedule_rounds(playbook.daily_minutes(), start);
        Playback {
            rejected: Rejections::default(),
            simulator,
            sample,
            customers,
            arrived_counts: vec![0; customers.len()],
            arrived_until: Timestamp::from_ms(i64::MIN),
        }
    }

    pub fn now(&self) -> Timestamp {
        self.simulator.now
    }

    /// Those who have had a row, with their tags refreshed to the present time.
    pub fn customers(&self) -> impl Iterator<Item = Customer> {
        let arrived = self.customers.iter().zip(&self.arrived_counts).filter(|(_, count)| **count > 0);
        arrived.map(|(sampled, _)| self.customer(&sampled.id))
    }

    pub fn customer(&self, id: &CustomerId) -> Customer {
        let mut customer = self.simulator.customer(id);
        customer.refresh(&self.simulator.active.playbook, self.now());
        customer
    }

    /// The budgets and total caps that a turn has drawn on.
    pub fn quotas(&self) -> impl Iterator<Item = &QuotaUse> {
        self.simulator.quotas.totals()
    }

    /// The customers in each stage at the end of each day.
    pub fn stage_counts(&self) -> &BTreeMap<Day, BTreeMap<Name, u64>> {
        &self.simulator.rounds.stage_counts
    }

    /// How the journey's entry rule has fared in live play; `None` once somebody has entered.
    pub fn entry_conditions(&self, journey: &str) -> Option<&EntryConditions> {
        self.simulator.watched_entries.get(journey)
    }

    /// Imports all rows before `until` at that time, as history. There is no round in between, and nobody enters a journey.
    pub fn load_history(&mut self, until: Timestamp, on_fact: &mut OnFact<'_>) {
        self.import_history(until, on_fact);
        self.simulator
            .schedule_rounds(self.simulator.active.playbook.daily_minutes(), self.now().plus_ms(-1));
    }

    /// Like [`Playback::load_history`], with each of the life cycle's rounds after the rows that precede it.
    pub fn play_history(&mut self, until: Timestamp, on_fact: &mut OnFact<'_>) {
        while let Some((minute, at)) = self.simulator.next_stage_round().filter(|(_, at)| *at < until) {
            self.import_history(at, on_fact);
            self.find_data_end();
            self.simulator.run_round(minute);
            self.report_facts(on_fact);
        }
        self.load_history(until, on_fact);
    }

    /// Lets each row arrive `delay_ms` after its time, with all rounds and timers between them. What is due at `until` is left for the next call.
    pub fn play_live(
        &mut self,
        until: Timestamp,
        delay_ms: i64,
        on_fact: &mut OnFact<'_>,
    ) -> Result<(), TooManyTurns> {
        if std::mem::take(&mut self.simulator.is_loading_history) {
            let playbook = &self.simulator.active.playbook;
            let watch =
                |journey: &Arc<Journey>| (Name::clone(&journey.id), EntryConditions::new(journey, playbook));
            self.simulator.watched_entries = playbook.journeys.iter().map(watch).collect();
        }
        let days = usize::try_from(until.since_ms(self.now()) / DAY_MS).unwrap_or(0) + 1;
        let mut steps_left = TURNS_PER_CUSTOMER_DAY_MAX * days * self.customers.len().max(1);

        let mut arrivals = Vec::new();
        for (ix, customer) in self.customers.iter().enumerate() {
            let times = customer.times(self.arrived_counts[ix]).map(|at| at.plus_ms(delay_ms));
            arrivals.extend(times.take_while(|at| *at < until).map(|at| (at, ix)));
        }
        arrivals.sort_unstable();

        for (at, ix) in arrivals {
            self.advance_to(at, delay_ms, &mut steps_left, on_fact)?;
            let command = self.next_row(ix);
            self.apply(ix, &command);
            self.watch_entries(ix, &command);
        }
        self.advance_to(until.plus_ms(-1), delay_ms, &mut steps_left, on_fact)?;
        self.simulator.now = self.now().max(until);
        Ok(())
    }

    fn advance_to(
        &mut self,
        until: Timestamp,
        delay_ms: i64,
        steps_left: &mut usize,
        on_fact: &mut OnFact<'_>,
    ) -> Result<(), TooManyTurns> {
        while let Some((_, round_at)) = self.simulator.next_stage_round().filter(|(_, at)| *at <= until) {
            self.arrived_until = self.arrived_until.max(round_at.plus_ms(-delay_ms));
            self.find_data_end();
            self.do_due_work(round_at, steps_left, on_fact)?;
        }
        self.do_due_work(until, steps_left, on_fact)
    }

    fn do_due_work(
        &mut self,
        until: Timestamp,
        steps_left: &mut usize,
        on_fact: &mut OnFact<'_>,
    ) -> Result<(), TooManyTurns> {
        self.report_facts(on_fact);
        while self.simulator.step(until) {
            *steps_left = steps_left.checked_sub(1).ok_or(TooManyTurns)?;
            self.report_facts(on_fact);
        }
        self.simulator.now = self.now().max(until);
        Ok(())
    }

    /// A customer's consecutive events share turns.
    fn import_history(&mut self, until: Timestamp, on_fact: &mut OnFact<'_>) {
        self.simulator.is_loading_history = true;
        self.simulator.now = self.now().max(until);
        self.arrived_until = self.arrived_until.max(until);

        for (ix, customer) in self.customers.iter().enumerate() {
            let mut events = Vec::new();
            for _ in customer.times(self.arrived_counts[ix]).take_while(|at| *at < until) {
                match self.next_row(ix) {
                    Command::Events(mut event) => events.append(&mut event),
                    other => {
                        self.apply_history(ix, &mut events);
                        self.apply(ix, &other);
                    }
                }
                if events.len() == EVENTS_PER_TURN_MAX {
                    self.apply_history(ix, &mut events);
                }
            }
            self.apply_history(ix, &mut events);
            self.report_facts(on_fact);
        }
    }

    fn apply_history(&mut self, ix: usize, events: &mut Vec<Event>) {
        if !events.is_empty() {
            self.apply(ix, &Command::ImportHistory(std::mem::take(events), EventHistory::default()));
        }
    }

    /// Before a customer's first row, supplies what no file has.
    fn next_row(&mut self, ix: usize) -> Command {
        let customer = &self.customers[ix];
        if self.arrived_counts[ix] == 0 {
            let assumed =
                Assumed { consents: !self.sample.has_consents, address_tags: !self.sample.has_tags };
            self.simulator.make_reachable(&customer.id, ix, assumed);
        }
        self.arrived_counts[ix] += 1;
        let mut command = customer.command(self.arrived_counts[ix] - 1);
        if let Command::PatchTags(patch) = &mut command {
            // The files may have been read for another playbook, whose new column must not cost this one the whole row.
            let is_declared = |tag: &str| self.simulator.active.playbook.tag(tag).is_some();
            patch.set.retain(|(tag, _)| is_declared(tag));
            patch.unset.retain(|tag| is_declared(tag));
        }
        command
    }

    fn apply(&mut self, ix: usize, command: &Command) {
        match self.simulator.run_turn(&self.customers[ix].id, command, None) {
            Reply::Refused(error) => self.rejected.add(error.code, &error.detail),
            Reply::Events(outcomes) => {
                for outcome in outcomes {
                    if let EventOutcome::Rejected(error) = outcome {
                        self.rejected.add(error.code, &error.detail);
                    }
                }
            }
            _ => {}
        }
    }

    /// Evaluates the entry rules that this row may have triggered.
    fn watch_entries(&mut self, ix: usize, command: &Command) {
        let event = if let Command::Events(events) = command { events.first() } else { None };
        let mut watched = std::mem::take(&mut self.simulator.watched_entries);
        let active = &self.simulator.active;
        let mut customer = None;
        for (id, conditions) in &mut watched {
            let Some(journey) = active.playbook.journeys.get(id) else { continue };
            let trigger = match (&journey.entry.on, event) {
                (Some(kind), Some(event)) if **kind == *event.kind => Some(event),
                (None, _) if journey.entry.when.is_some() && journey.entry.daily_minute.is_none() => None,
                _ => continue,
            };
            let customer = customer.get_or_insert_with(|| self.customer(&self.customers[ix].id));
            conditions.add(
                customer,
                journey,
                trigger,
                Turn::new(active, self.now(), ClusterVersion::active()),
            );
        }
        self.simulator.watched_entries = watched;
    }

    /// Tells the next round where the data ends, which a node finds from the events of the whole base.
    fn find_data_end(&mut self) {
        let Some((_, round_at)) = self.simulator.next_stage_round() else { return };
        let playbook = &self.simulator.active.playbook;
        self.simulator.rounds.data_end =
            self.sample.event_times.data_end(self.arrived_until, round_at, playbook);
    }

    fn report_facts(&mut self, on_fact: &mut OnFact<'_>) {
        for (customer, fact) in self.simulator.facts.iter_mut().flat_map(|facts| facts.drain(..)) {
            let is_entry = fact.kind == FactKind::Journey && fact.body.text("step").is_some();
            if let Some(journey) = fact.body.text("journey").filter(|_| is_entry) {
                self.simulator.watched_entries.remove(journey);
            }
            on_fact(&customer, &fact);
        }
    }
}
