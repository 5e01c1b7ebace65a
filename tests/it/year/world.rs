//! The state of a simulation: its clock, its agenda and its discrepancies.

use super::Parameters;
use super::books::Books;
use super::campaigns::{self, Run};
use super::charging::ChargingSystem;
use super::gateway::{self, Carrier};
use super::marketers::Catalogue;
use super::predictions::Predictions;
use super::protocols::Servers;
use super::site::Deployment;
use playbook::Timestamp;
use serde_json::json;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use tests::rng::Rng;

/// Simulated time is counted in hours since [`START`].
pub const DAY: u64 = 24;
/// Four weeks before daylight saving time begins.
const START: &str = "2031-03-03T00:00:00Z";
/// After so many failed actions, the books no longer describe the nodes.
const FAILED_ACTIONS_MAX: u64 = 8;

type Task = Box<dyn FnOnce(&mut World)>;

pub struct World {
    pub site: Deployment,
    pub carrier: Carrier,
    pub servers: Servers,
    pub charging: ChargingSystem,
    pub books: Books,
    pub predictions: Predictions,
    pub catalogue: Catalogue,
    pub runs: Vec<Run>,
    pub seed: u64,
    /// Chooses actions. The number of draws must not depend on what the nodes do.
    pub rng: Rng,
    pub hour: u64,
    pub discrepancies: Discrepancies,
    agenda: BTreeMap<u64, Vec<Task>>,
    failed_actions: u64,
}

impl World {
    pub fn start(parameters: &Parameters) -> World {
        let seed = parameters.seed;
        let charging = ChargingSystem::start(seed);
        let carrier = Carrier::start(seed);
        let servers = Servers::start();
        let gateway = json!({"url": carrier.server.url("send")});
        let channels = json!({
            "brand": gateway, "promo": gateway, "shortcode": gateway, "jasmin": gateway, "email": gateway,
            "charging": {"url": charging.server.url("orders")},
            "smsc": {"host": "127.0.0.1", "port": servers.smsc.port},
            "relay": {"host": "127.0.0.1", "port": servers.relay.port},
        });
        World {
            site: Deployment::start(parameters, time(0), &channels),
            carrier,
            servers,
            charging,
            books: Books::default(),
            predictions: Predictions::default(),
            catalogue: Catalogue::default(),
            runs: Vec::new(),
            seed,
            rng: Rng::from_seed(seed),
            hour: 0,
            discrepancies: Discrepancies::default(),
            agenda: BTreeMap::new(),
            failed_actions: 0,
        }
    }

    /// Moves the clock, and completes all that has become due. Further requests go to the next node.
    pub fn advance_to(&mut self, hour: u64) {
        self.site.clock().advance(Duration::from_secs((hour - self.hour) * 3_600));
        self.hour = hour;
        self.site.clients.rotate_left(1);
        self.perform(campaigns::finish_rounds);
    }

    /// Performs an action and then the tasks that are due. The messages of each are in the books before the next begins.
    pub fn perform(&mut self, action: super::Action) {
        self.run(Box::new(action));
        while self.agenda.keys().next().is_some_and(|due| *due <= self.hour) {
            for task in self.agenda.pop_first().unwrap().1 {
                self.run(task);
            }
        }
    }

    /// Schedules a task for the first stop of the clock after so many hours.
    pub fn after(&mut self, hours: u64, task: impl FnOnce(&mut World) + 'static) {
        self.agenda.entry(self.hour + hours).or_default().push(Box::new(task));
    }

    /// Draws once, even from no choices.
    pub fn pick<T: Clone>(&mut self, choices: &[T]) -> Option<T> {
        choices.get(self.rng.below(choices.len().max(1) as u64) as usize).cloned()
    }

    /// The test runner shows these lines after a failure.
    pub fn log(&self, action: impl Display) {
        println!("day {} {:02}:00 {action}", self.hour / DAY, self.hour % DAY);
    }

    /// A failed task is a discrepancy, so that the simulation goes on to find the others.
    fn run(&mut self, task: Task) {
        let result = catch_unwind(AssertUnwindSafe(|| task(self)));
        self.discrepancies.require(result.is_ok(), "an action failed: see its panic above");
        self.failed_actions += u64::from(result.is_err());
        assert!(self.failed_actions < FAILED_ACTIONS_MAX, "too many actions have failed");
        gateway::collect(self);
    }
}

/// Collects failed checks, so that a day reports all of them.
#[derive(Default)]
pub struct Discrepancies(RefCell<Vec<String>>);

impl Discrepancies {
    pub fn require(&self, holds: bool, otherwise: impl Display) {
        if !holds {
            self.0.borrow_mut().push(otherwise.to_string());
        }
    }

    pub fn compare<T: PartialEq + Debug>(&self, label: impl Display, shown: &T, expected: &T) {
        self.require(shown == expected, format_args!("{label}: {shown:?}, expected {expected:?}"));
    }

    pub fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    pub fn take(&self) -> Vec<String> {
        self.0.take()
    }
}

pub fn time(hour: u64) -> Timestamp {
    Timestamp::parse(START).unwrap().plus_ms(hour as i64 * 3_600_000)
}

/// Such as `2031-03-03`. At the hours of the simulation, the tenant's date is that of UTC.
pub fn date(hour: u64) -> String {
    time(hour).to_string()[..10].to_owned()
}

/// Such as `2031-03`.
pub fn month(hour: u64) -> String {
    date(hour)[..7].to_owned()
}
