//! The calendar and the random numbers of one simulation.

use super::partners::Catalogue;
use super::subscribers::README_CUSTOMER;
use crate::error::Failure;
use crate::rng::Rng;
use playbook::Playbook;
use playbook::arms::find_global_holdout;
use playbook::base::day::Day;
use playbook::base::timestamp::{MINUTE_MS, Timestamp};
use serde::{Deserialize, Serialize};

/// The clock stands still while anything is in flight, so a day is played in rounds. They begin at these minutes after midnight.
const ROUND_MINUTES: [u16; 4] = [10 * 60, 13 * 60, 16 * 60, 19 * 60];
/// The time from the beginning of a round, when the node sends what is due, until customers have acted.
pub const ROUND_MS: i64 = 20 * MINUTE_MS;

/// What determines a simulation, apart from its dates.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Settings {
    pub seed: u64,
    pub customers: u32,
    pub days: u32,
    /// The number of the partners' offers.
    pub offers: u32,
    pub is_shuffled: bool,
}

/// One simulation. Its days are numbered from 0, and day `days` is today.
pub struct World {
    /// The seed of all random numbers.
    pub seed: u64,
    /// The number of customers.
    pub customers: u32,
    /// The number of days before today.
    pub days: u32,
    /// The real time at which the demo was started.
    pub end: Timestamp,
    /// The demo's playbook, for its time zone and its offers.
    pub playbook: Playbook,
    pub catalogue: Catalogue,
    /// Whether tastes are shuffled among the customers, as a negative control for learning.
    pub is_shuffled: bool,
    /// Each customer's position within its group: the universal holdout, or everyone else.
    ranks: Vec<u32>,
}

/// Independent random streams, one per use, so that marketing does not affect any other draw.
#[derive(Clone, Copy)]
pub enum Stream {
    Profile,
    Tags,
    Consents,
    Preferences,
    Usage,
    Bill,
    Complaint,
    Trip,
    Purchase,
    Responses,
    Interests,
    Taste,
    Popularity,
    Attributes,
    EarlierPurchases,
    Evaluation,
}

impl World {
    /// The simulation that ends at `end`.
    pub fn new(settings: Settings, end: Timestamp) -> Result<Self, Failure> {
        let Settings { seed, customers, days, offers, is_shuffled } = settings;
        let catalogue = Catalogue::new(offers);
        let playbook = super::playbook::compiled(&catalogue)?;

        let mut sizes = [0, 0];
        let rank = |number| {
            let side =
                usize::from(find_global_holdout(&playbook.holdouts, &World::customer_id(number)).is_some());
            sizes[side] += 1;
            sizes[side]
        };
        let ranks = (0..customers).map(rank).collect();
        Ok(World { seed, customers, days, end, playbook, catalogue, is_shuffled, ranks })
    }

    pub fn customer_id(number: u32) -> String {
        format!("c-{number:06}")
    }

    /// The number of the simulated customer with this id.
    pub fn customer_number(&self, id: &str) -> Option<u32> {
        let number = id.strip_prefix("c-")?.parse().ok()?;
        (number < self.customers && World::customer_id(number) == id).then_some(number)
    }

    /// Whether a customer complains on a day, as one in 500 does. Sampling is systematic within the holdout and the treated group, so that
    /// no seed shows a spurious effect of marketing on complaints.
    pub fn complains(&self, customer: u32, day: u32) -> bool {
        const CYCLE_DAYS: u64 = 500;
        /// Coprime to the cycle and near its golden section, so that any number of customers spreads evenly over any span of days.
        const STRIDE: u64 = 309;
        let phase = (u64::from(self.ranks[customer as usize]) * STRIDE + u64::from(day)) % CYCLE_DAYS;
        phase == self.seed % CYCLE_DAYS && customer != README_CUSTOMER
    }

    /// When the simulation begins.
    pub fn start(&self) -> Timestamp {
        self.time(0, 0)
    }

    /// The date of a day, which may be in the future.
    pub fn date(&self, day: u32) -> Day {
        Day::from_timestamp(self.end, &self.playbook.tenant.zone).plus(day as i32 - self.days as i32)
    }

    /// The day after this percentage of the history.
    pub fn day_at(&self, percent: u32) -> u32 {
        self.days * percent / 100
    }

    /// The beginnings of a day's rounds, as far as they are in the past.
    pub fn rounds(&self, day: u32) -> impl Iterator<Item = Timestamp> {
        let starts = ROUND_MINUTES.map(|minute| self.time(day, minute));
        starts.into_iter().filter(|start| start.plus_ms(ROUND_MS) <= self.end)
    }

    /// The round in which a customer uses their phone. Nobody does in the last, so that every message is read on its day.
    pub fn active_round(customer: u32) -> usize {
        customer as usize % (ROUND_MINUTES.len() - 1)
    }

    /// The end of a week's bundle that starts on this day.
    pub fn bundle_end(&self, day: u32) -> Timestamp {
        self.time(day + 7, ROUND_MINUTES[3])
    }

    /// A local time of a day.
    pub fn time(&self, day: u32, minute: u16) -> Timestamp {
        let local = format!("{}T{:02}:{:02}", self.date(day), minute / 60, minute % 60);
        Timestamp::parse_in(&local, &self.playbook.tenant.zone).unwrap_or(self.end)
    }

    /// The random number generator for a customer and day. Constant attributes use day 0.
    pub fn rng(&self, customer: u32, day: u32, stream: Stream) -> Rng {
        Rng::new(self.seed, u64::from(customer) << 32 | u64::from(day) << 8 | stream as u64)
    }

    /// The random number generator for a customer's responses in one round.
    pub fn response_rng(&self, customer: u32, day: u32, round: usize) -> Rng {
        self.rng(customer, day * ROUND_MINUTES.len() as u32 + round as u32, Stream::Responses)
    }
}

#[cfg(test)]
impl Settings {
    pub fn example(seed: u64) -> Settings {
        Settings { seed, customers: 2_000, days: 90, offers: 10, is_shuffled: false }
    }
}

#[cfg(test)]
impl World {
    /// 90 days that end on a fixed date.
    pub fn example(seed: u64) -> World {
        World::example_with(Settings::example(seed))
    }

    pub fn example_with(settings: Settings) -> World {
        World::new(settings, Timestamp::from_ms(1_800_000_000_000)).unwrap()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sides_of_the_holdout_complain_equally_often_with_any_seed() {
        let mut world = World::example(0);
        for seed in (7..500).step_by(50) {
            world.seed = seed;
            let sides: (Vec<u32>, Vec<u32>) = (0..world.customers).partition(|number| {
                find_global_holdout(&world.playbook.holdouts, &World::customer_id(*number)).is_some()
            });
            for side in [sides.0, sides.1] {
                let complained =
                    side.iter().filter(|number| (0..90).any(|day| world.complains(**number, day))).count();
                let rate = complained as f64 / side.len() as f64;
                assert!((rate - 0.18).abs() < 0.01, "seed {seed}: {rate}");
            }
        }
    }

    #[test]
    fn days_follow_the_local_calendar_and_stop_at_the_present() {
        let at = |text: &str| Timestamp::parse(text).unwrap();
        let mut world = World { end: at("2026-03-30T10:30:00Z"), days: 2, ..World::example(7) };
        assert_eq!(world.rounds(0).next(), Some(at("2026-03-28T09:00:00Z")));
        assert_eq!(world.rounds(1).last(), Some(at("2026-03-29T17:00:00Z")));
        assert_eq!(Vec::from_iter(world.rounds(2)), [at("2026-03-30T08:00:00Z")]);
        world.end = at("2026-03-29T22:30:00Z");
        assert_eq!(world.rounds(2).count(), 0, "today has not begun");
    }
}
