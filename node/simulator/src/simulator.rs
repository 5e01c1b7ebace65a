//! Customers, timers, quotas, holds and campaign runs in memory, under a clock that jumps to the next due work.
//!
//! Turns are the engine's own. Blocklists are empty, nothing is learned, and rates are unlimited.

mod aliases;
mod gateways;
mod quotas;
mod reachable;
mod recording;
mod rounds;

pub use gateways::GatewayBehaviour;
pub use quotas::{QuotaUse, Quotas};
pub use reachable::Assumed;

use crate::timeline::{Record, RecordKind, Timeline};
use engine::forecast::entry_conditions::EntryConditions;
use engine::inputs::event::Lateness;
use engine::inputs::{Turn, UnitsLeft};
use engine::state::Customer;
use engine::state::fact::Fact;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::{EntryUpdate, StoredEntry};
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use gateways::Gateways;
use learning::active::PlaybookState;
use node_api::campaign::CampaignBody;
use node_campaigns::simulation::{Population, SimulatedRun};
use node_web::error::Problem;
use playbook::base::customer_id::CustomerId;
use playbook::base::hold::Holds;
use playbook::base::identity::AliasRoute;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use rounds::Rounds;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Ends a simulation that loops. A message that is held for a year takes about this many turns.
pub const TURNS_MAX: usize = 100_000;

/// The simulation has reached its limit of turns.
#[derive(Debug)]
pub struct TooManyTurns;

pub struct Simulator {
    pub active: PlaybookState,
    pub now: Timestamp,
    pub timeline: Timeline,
    /// The time of each turn and of each pass over the customers.
    pub turn_times: Vec<Timestamp>,
    /// The times of those passes alone.
    pub scan_times: Vec<Timestamp>,
    /// If set, the turns' facts are collected here, and neither the timeline nor the times are recorded.
    pub facts: Option<Vec<(CustomerId, Fact)>>,
    /// While it is set, nobody enters a journey.
    pub is_loading_history: bool,
    pub gateways: Gateways,
    pub rounds: Rounds,
    pub quotas: Quotas,
    /// The journeys whose entry rules are evaluated part by part.
    pub watched_entries: BTreeMap<Name, EntryConditions>,
    /// Customers and aliases, encoded as in a store.
    entries: BTreeMap<CustomerId, Snapshot>,
    timers: BTreeSet<(Timestamp, CustomerId)>,
    runs: Vec<SimulatedRun>,
    /// The waiting messages of each customer that the timeline already shows.
    waiting: BTreeSet<(CustomerId, Timestamp, String, &'static str)>,
}

/// Scheduled work, in the order in which it runs at the same instant.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Work {
    Timer(CustomerId),
    DailyEntries(u16),
    Campaign(usize),
}

impl Simulator {
    pub fn new(active: PlaybookState, now: Timestamp) -> Self {
        Simulator {
            active,
            now,
            timeline: Timeline::default(),
            turn_times: Vec::new(),
            scan_times: Vec::new(),
            facts: None,
            is_loading_history: false,
            gateways: Gateways::default(),
            rounds: Rounds::default(),
            entries: BTreeMap::new(),
            timers: BTreeSet::new(),
            quotas: Quotas::new(1.0),
            watched_entries: BTreeMap::new(),
            runs: Vec::new(),
            waiting: BTreeSet::new(),
        }
    }

    /// Adds a copy of an existing customer.
    pub fn insert(&mut self, customer: &Customer) {
        let id = customer.customer_id();
        self.timers.extend(customer.next_due().map(|at| (at, id.clone())));
        self.entries.insert(id.clone(), customer.snapshot());
    }

    /// The customer with this id or alias, which is empty if it is unknown.
    pub fn customer(&self, id: &CustomerId) -> Customer {
        match self.entries.get(id).map(|snapshot| StoredEntry::open(id, snapshot)) {
            Some(StoredEntry::Customer(customer)) => *customer,
            Some(StoredEntry::Alias(alias)) => self.customer(&alias.customer),
            None => Customer::new(id),
        }
    }

    /// Does all work that is due until `until`, each at its time.
    pub fn advance_to(&mut self, until: Timestamp) -> Result<(), TooManyTurns> {
        while self.step(until) {
            if self.turn_times.len() > TURNS_MAX {
                return Err(TooManyTurns);
            }
        }
        self.now = self.now.max(until);
        Ok(())
    }

    /// Makes the next delivery attempt, fires the next timer or runs the next scan. Returns false if none is due until `until`.
    pub fn step(&mut self, until: Timestamp) -> bool {
        if self.deliver_next() {
            return true;
        }
        let timer = self.timers.first().map(|(at, customer)| (*at, Work::Timer(customer.clone())));
        let daily = self.rounds.due.iter().map(|(minute, at)| (*at, Work::DailyEntries(*minute)));
        let runs = self.runs.iter().enumerate();
        let runs = runs
            .filter_map(|(index, run)| Some((run.due_at(&self.active, self.now)?, Work::Campaign(index))));
        let next = timer.into_iter().chain(daily).chain(runs).min();
        let Some((due_at, work)) = next.filter(|(at, _)| *at <= until) else { return false };
        self.now = self.now.max(due_at);
        if !matches!(work, Work::Timer(_)) && self.facts.is_none() {
            self.turn_times.push(self.now);
            self.scan_times.push(self.now);
        }
        match work {
            Work::Timer(customer) => drop(self.run_turn(&customer, &Command::Timer(due_at), None)),
            Work::DailyEntries(minute) => self.run_round(minute),
            Work::Campaign(index) => {
                let mut run = self.runs.remove(index);
                let active = self.active.clone();
                run.run_pass(self, &active, due_at);
                self.runs.insert(index, run);
            }
        }
        true
    }

    pub fn start_campaign(&mut self, campaign: &CampaignBody) -> Result<(), Problem> {
        self.runs.push(SimulatedRun::new(campaign, &self.active, self.now)?);
        let deadlines = self.runs.iter().filter_map(|run| Some((Name::from(run.name()), run.deadline()?)));
        self.active.holds = Arc::new(Holds::clone(&self.active.holds).with_deadlines(deadlines.collect()));
        Ok(())
    }

    /// Applies a command and saves the result. Its messages wait for [`Simulator::deliver_next`].
    pub fn run_turn(&mut self, id: &CustomerId, command: &Command, via: Option<&AliasRoute>) -> Reply {
        if self.facts.is_none() {
            self.turn_times.push(self.now);
        }
        let mut units_left = self.quotas.sold_out();
        let (outcome, update) = loop {
            let (outcome, update) = self.evaluate(id, command, via, &units_left);
            match self.quotas.settle(&outcome.effects.units, &mut units_left, self.now) {
                Ok(true) => break (outcome, update),
                Ok(false) => {}
                Err(error) => return Reply::Refused(error),
            }
        };
        match update {
            EntryUpdate::Unchanged => {}
            EntryUpdate::Save(snapshot) => drop(self.entries.insert(id.clone(), snapshot)),
            EntryUpdate::Delete => drop(self.entries.remove(id)),
        }
        for timer in &outcome.timers.to_remove {
            self.timers.remove(&(timer.at, id.clone()));
        }
        self.timers.extend(outcome.timers.to_insert.map(|timer| (timer.at, id.clone())));
        match &mut self.facts {
            Some(facts) => facts.extend(outcome.effects.facts.into_iter().map(|fact| (id.clone(), fact))),
            None => self.record_outcome(id, &outcome),
        }
        self.gateways.queue.extend(outcome.effects.dispatches);
        outcome.reply
    }

    /// The reply to a command, without its effects.
    pub fn try_command(&self, id: &CustomerId, command: &Command) -> Reply {
        self.evaluate(id, command, None, &[]).0.reply
    }

    pub fn record(&mut self, customer: Option<&CustomerId>, kind: RecordKind) {
        self.timeline.push(Record { at: self.now, customer: customer.cloned(), kind });
    }

    fn stored_customers(&self) -> impl Iterator<Item = Customer> {
        self.entries.iter().filter_map(|(id, snapshot)| match StoredEntry::open(id, snapshot) {
            StoredEntry::Customer(customer) => Some(*customer),
            StoredEntry::Alias(_) => None,
        })
    }

    fn evaluate(
        &self,
        id: &CustomerId,
        command: &Command,
        via: Option<&AliasRoute>,
        units_left: &[UnitsLeft],
    ) -> (Outcome, EntryUpdate) {
        let before = self.entries.get(id).cloned().unwrap_or_else(Snapshot::empty);
        let turn = Turn {
            before: before.bytes(),
            units_left,
            lateness: if self.is_loading_history { Lateness::History } else { Lateness::Timely },
            ..Turn::new(&self.active, self.now, ClusterVersion::active())
        };
        StoredEntry::open(id, &before).apply(id, command, via, turn)
    }
}

impl Population for Simulator {
    fn customers(&self) -> Vec<Customer> {
        self.stored_customers().collect()
    }

    fn apply(&mut self, customer: &CustomerId, command: &Command) -> Reply {
        self.run_turn(customer, command, None)
    }

    fn record_skipped(&mut self, customer: &CustomerId, run: &str, code: &str) {
        self.record(Some(customer), RecordKind::withheld(&format!("campaign:{run}"), code, None));
    }
}
