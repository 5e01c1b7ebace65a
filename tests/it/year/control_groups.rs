//! Who is in a control group, and a recount of Home's net value from the phases of the universal one.

use super::site::{cents, count, items, text};
use super::world::{World, month};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The hash seeds of assignments, which no release may change.
const HOLDOUT_SEED: u64 = 1;
const RUN_SEED: u64 = 10;
/// A fair assignment is further off in about one of 100,000 checks.
const DEVIATIONS_MAX: f64 = 4.5;

/// The phases of the universal control group, oldest first.
#[derive(Default)]
pub struct Programme(Vec<Phase>);

struct Phase {
    from: u64,
    salt: String,
    share: f64,
    /// By customer and month: purchases minus the costs of marketing.
    net_cents: BTreeMap<usize, BTreeMap<String, i64>>,
    /// The ids of customers that consist of an unmatched STOP. They count in their group, without any results.
    stop_senders: BTreeSet<String>,
}

impl Programme {
    pub fn start_phase(&mut self, from: u64, salt: &str, share: f64, customers: Vec<usize>) {
        let stop_senders = self.0.last().map(|phase| phase.stop_senders.clone()).unwrap_or_default();
        self.0.push(Phase { from, salt: salt.to_owned(), share, net_cents: BTreeMap::new(), stop_senders });
        customers.into_iter().for_each(|person| self.enrol(person));
    }

    pub fn enrol(&mut self, person: usize) {
        self.0.last_mut().expect("a phase").net_cents.entry(person).or_default();
    }

    pub fn share(&self) -> f64 {
        self.0.last().expect("a phase").share
    }

    pub fn salt(&self) -> &str {
        &self.0.last().expect("a phase").salt
    }

    pub fn holds_out(&self, person: usize) -> bool {
        self.0.last().expect("a phase").holds_out(person)
    }

    /// An amount belongs to the phase and the month of its own time.
    pub fn credit(&mut self, person: usize, hour: u64, cents: i64) {
        let phase = self.0.iter_mut().rfind(|phase| phase.from <= hour).expect("a phase");
        phase.credit(person, month(hour), cents);
    }

    pub fn merge(&mut self, duplicate: usize, survivor: usize) {
        for phase in &mut self.0 {
            for (month, cents) in phase.net_cents.remove(&duplicate).unwrap_or_default() {
                phase.credit(survivor, month, cents);
            }
        }
    }
}

impl Phase {
    fn holds_out(&self, person: usize) -> bool {
        is_assigned(HOLDOUT_SEED, &self.salt, self.share, &format!("c{person}"))
    }

    fn credit(&mut self, person: usize, month: String, cents: i64) {
        if let Some(months) = self.net_cents.get_mut(&person) {
            *months.entry(month).or_default() += cents;
        }
    }

    /// The result of the treated customers, minus that of as many in the control group.
    fn net_value_cents(&self, month: &str) -> f64 {
        let [treated, control] = [false, true].map(|is_control| {
            let group = self.net_cents.iter().filter(|(person, _)| self.holds_out(**person) == is_control);
            let results = group.map(|(_, months)| months.get(month).copied().unwrap_or(0) as f64);
            let is_in_group =
                |id: &&String| is_assigned(HOLDOUT_SEED, &self.salt, self.share, id) == is_control;
            Vec::from_iter(results.chain(self.stop_senders.iter().filter(is_in_group).map(|_| 0.0)))
        });
        treated.iter().sum::<f64>()
            - control.iter().sum::<f64>() * treated.len() as f64 / control.len() as f64
    }
}

pub fn is_in_run_control(run: &str, share: f64, person: usize) -> bool {
    is_assigned(RUN_SEED, run, share, &format!("c{person}"))
}

/// A STOP from a number that leads to no customer creates one. That depends on attempts which the books do not record, so the node is asked.
pub fn enrol_stop_sender(world: &mut World, phone: &str) {
    let view = world.site.get(&format!("/v1/customers/%2B{}", &phone[1..]));
    let id = text(&view["customer"]);
    if id.ends_with(phone) && count(&view["revision"]) > 0 {
        world.books.programme.0.last_mut().expect("a phase").stop_senders.insert(id.to_owned());
    }
}

/// Checks that `held_out` of `customers` is a plausible draw.
pub fn check_share(world: &World, group: &str, share: f64, held_out: usize, customers: usize) {
    let expected = share * customers as f64;
    // The constant allows for the skew of small groups.
    let tolerance = DEVIATIONS_MAX * (expected * (1.0 - share)).sqrt() + 2.0;
    world.discrepancies.require(
        (held_out as f64 - expected).abs() <= tolerance,
        format_args!("the share of {group}: {held_out} of {customers}, expected {share}"),
    );
}

pub fn check_home(world: &World) {
    let period = month(world.hour);
    let by_phase = Vec::from_iter(world.books.programme.0.iter().map(|phase| phase.net_value_cents(&period)));
    let overview = world.site.get("/v1/overview");
    let programme = &overview["current"]["programme"];
    let is_recount = |shown: &serde_json::Value| {
        let net = &shown["net_value"];
        let plain = net.pointer("/plain/estimate").unwrap_or(&net["total"]);
        let parts = cents(&net["gains"]) - cents(&net["losses"]) - cents(&net["costs"]);
        (cents(plain) as f64 - by_phase.iter().sum::<f64>()).abs() <= 1.0
            && (cents(&net["total"]) - parts).abs() <= 2
    };
    world.discrepancies.require(
        is_recount(programme) && items(&overview["months"]).last().is_some_and(is_recount),
        format_args!("Home's net value: expected the sum of {by_phase:?} cents in {programme}"),
    );
}

fn is_assigned(seed: u64, salt: &str, share: f64, customer: &str) -> bool {
    let hash = xxh3_64_with_seed(customer.as_bytes(), xxh3_64_with_seed(salt.as_bytes(), seed));
    hash % 10_000 < (share * 10_000.0).round() as u64
}
