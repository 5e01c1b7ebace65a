//! After the history, the customers go on living by the system's clock.
//!
//! Each lives one day per day, at an hour of their own, and reads what the gateway brings. That alone would be a visit every ten minutes,
//! so customers chosen at random also follow [`ROUTINE`], whose rate is the same for any number of customers.

use super::behaviour::{Contract, Customer};
use super::calls::Calls;
use super::events::Occasion;
use super::gateway::{Gateway, Inbox};
use super::player::{Activity, Player};
use super::saved::Saved;
use super::world::World;
use crate::clock::now;
use crate::error::{Failure, file_failure};
use crate::interrupt::Interrupt;
use crate::output::{format_count, print_status};
use crate::rng::Rng;
use playbook::base::customer_id::CustomerId;
use playbook::base::day::Day;
use playbook::{Playbook, Timestamp};
use serde_json::Value;
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::Duration;

pub const TICK: Duration = Duration::from_secs(1);
/// What some customer does, and once in how many ticks. A dropped call earns a credit and an apology.
const ROUTINE: [(Activity, u64); 6] = [
    (Activity::Occasion(Occasion::DataSession), 1),
    (Activity::Visit, 2),
    (Activity::Occasion(Occasion::TopUp), 45),
    (Activity::Occasion(Occasion::DroppedCall), 80),
    (Activity::Occasion(Occasion::LowBalance), 110),
    (Activity::Occasion(Occasion::Cart), 170),
];
/// The messages that are read in one tick. A campaign's responses therefore arrive over minutes.
const MESSAGES_PER_TICK: usize = 10;
/// How long the CRM works on an order.
const CRM_DELAY: Duration = Duration::from_secs(2);
/// The most customers who live their day in one tick. The others skip it, as they do while the demo is not running.
const DAYS_PER_TICK_MAX: u64 = 10;
/// The draws for a customer whom an activity suits.
const DRAWS_MAX: usize = 100;

/// The customers, and what they need to live in real time.
pub struct Living<'a> {
    pub world: &'a World,
    pub customers: Vec<Customer>,
    pub calls: &'a Calls<'a>,
    pub gateway: &'a Gateway,
    pub active_playbook: &'a (dyn Fn() -> Option<Arc<Playbook>> + Sync),
    pub erasures: Receiver<CustomerId>,
    pub saved: Saved,
    pub data_dir: &'a Path,
    /// The file to which acknowledged events are appended.
    pub acknowledged_log: Option<&'a Path>,
    /// The ticks so far.
    pub tick_count: u64,
}

/// What one customer does in a tick.
struct Step {
    number: u32,
    activity: Activity,
    inbox: Inbox,
}

impl Living<'_> {
    /// Lives until Ctrl-C. A tick that fails is given up, and only the first failure in a row is printed.
    pub fn run(&mut self, interrupt: &Interrupt) {
        let mut next_turn = turn_at(self.world, now());
        let mut acknowledged = 0;
        let mut is_failing = false;
        loop {
            let now = now();
            let result = self.tick(now, &due_customers(self.world, &mut next_turn, now));
            acknowledged += result.as_ref().map_or(0, |count| *count as u64);
            if let Some(failure) = result.as_ref().err().filter(|_| !is_failing && !interrupt.is_raised()) {
                print_status(&format_args!("The simulated customers will try again: {failure}"));
            }
            is_failing = result.is_err();

            if interrupt.sleep(TICK).is_err() {
                break;
            }
        }

        print_status(&format_args!("The living customers sent {} events.", format_count(acknowledged)));
    }

    /// Saves which customers a visitor has erased since the last call.
    pub fn forget_erased(&mut self) -> Result<(), Failure> {
        let mut has_changed = false;
        for number in self.erasures.try_iter().filter_map(|id| self.world.customer_number(id.as_str())) {
            let customer = &mut self.customers[number as usize];
            customer.restore(Contract::Erased);
            self.gateway.phone.forget(&customer.subscriber.id);
            has_changed |= self.saved.record(customer);
        }
        if has_changed { self.saved.write(self.data_dir) } else { Ok(()) }
    }

    /// Lives one [`TICK`], in which the `due` customers live their day. Returns the number of events that were acknowledged.
    pub fn tick(&mut self, now: Timestamp, due: &[u32]) -> Result<usize, Failure> {
        self.forget_erased()?;
        let Some(playbook) = (self.active_playbook)() else { return Ok(0) };
        let rng = &mut Rng::new(self.world.seed, now.ms().unsigned_abs());
        let day = day_at(self.world, now);

        let mut steps = self.routine(self.tick_count, day, rng);
        self.tick_count += 1;
        steps.extend(due.iter().map(|&number| Step {
            number,
            activity: Activity::Day,
            inbox: Inbox::default(),
        }));
        for (id, inbox) in self.gateway.take_inboxes(MESSAGES_PER_TICK, CRM_DELAY) {
            let number = self.world.customer_number(&id);
            steps.extend(number.map(|number| Step { number, activity: Activity::Reading, inbox }));
        }

        let mut player = Player::new(self.world, &playbook, self.calls, day, now);
        let mut has_changed = false;
        let visitor = self.gateway.phone.customer();
        for Step { number, activity, inbox } in steps {
            let customer = &mut self.customers[number as usize];
            if activity == Activity::Day && !customer.is_erased {
                player.import_tags(std::slice::from_ref(customer))?;
            }
            let activity = if customer.subscriber.id == visitor { Activity::Reading } else { activity };
            player.play(customer, activity, &inbox, rng)?;
            has_changed |= self.saved.record(customer);
        }
        let events = player.finish()?;

        self.log_acknowledged(&events)?;
        if has_changed {
            self.saved.write(self.data_dir)?;
        }
        Ok(events.len())
    }

    fn routine(&self, tick: u64, day: u32, rng: &mut Rng) -> Vec<Step> {
        let choose = |(activity, _): (Activity, u64)| {
            let suits = |number: &u32| {
                let customer = &self.customers[*number as usize];
                (!customer.subscriber.is_new() || customer.subscriber.joins_on < day)
                    && !matches!(customer.contract(), Contract::Ended | Contract::Erased)
                    && !matches!(activity, Activity::Occasion(occasion) if !occasion.suits(&customer.subscriber, day))
            };
            let number = (0..DRAWS_MAX).map(|_| rng.int_between(0, self.world.customers - 1)).find(suits)?;
            Some(Step { number, activity, inbox: Inbox::default() })
        };
        ROUTINE.into_iter().filter(|(_, ticks)| tick.is_multiple_of(*ticks)).filter_map(choose).collect()
    }

    fn log_acknowledged(&self, events: &[Value]) -> Result<(), Failure> {
        let Some(path) = self.acknowledged_log else { return Ok(()) };
        let lines = events.iter().fold(String::new(), |lines, event| lines + &event.to_string() + "\n");
        let file = File::options().create(true).append(true).open(path);
        file.and_then(|mut file| file.write_all(lines.as_bytes()))
            .map_err(|error| file_failure("write", path, &error))
    }
}

/// The customers whose time of day has come since `next_turn`, which this advances. It leaves out those whose day the history has played.
fn due_customers(world: &World, next_turn: &mut u64, now: Timestamp) -> Vec<u32> {
    let end = turn_at(world, now).max(*next_turn);
    let start = std::mem::replace(next_turn, end).max(end.saturating_sub(DAYS_PER_TICK_MAX));
    let customers = u64::from(world.customers);
    let turns = (start..end).map(|turn| ((turn / customers) as u32, (turn % customers) as u32));
    let is_unplayed = |(day, number): &(u32, u32)| World::active_round(*number) >= world.rounds(*day).count();
    turns.filter(is_unplayed).map(|(_, number)| number).collect()
}

/// The number of turns that have passed. Each day has one for each customer, at even intervals.
fn turn_at(world: &World, at: Timestamp) -> u64 {
    let day = day_at(world, at);
    let midnight = world.time(day, 0);
    let elapsed_ms = at.since_ms(midnight).max(0).unsigned_abs();
    let day_ms = world.time(day + 1, 0).since_ms(midnight).max(1).unsigned_abs();
    let customers = u64::from(world.customers);
    u64::from(day) * customers + elapsed_ms * customers / day_ms
}

fn day_at(world: &World, at: Timestamp) -> u32 {
    Day::from_timestamp(at, &world.playbook.tenant.zone).since(world.date(0)).max(0).unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::timestamp::{DAY_MS, MINUTE_MS};

    /// The customers who live their day between two times, with a tick every minute.
    fn due_between(world: &World, from: Timestamp, until: Timestamp) -> Vec<u32> {
        let mut next_turn = turn_at(world, from);
        let ticks = (1..=until.since_ms(from) / MINUTE_MS).map(|minute| from.plus_ms(minute * MINUTE_MS));
        ticks.flat_map(|at| due_customers(world, &mut next_turn, at)).collect()
    }

    #[test]
    fn a_customer_lives_each_day_once_even_when_the_clocks_change() {
        let end = Timestamp::parse("2026-03-28T10:00:00Z").unwrap();
        let mut world = World::example(7);
        world.end = end;
        let midnight = |days_later: u32| world.time(world.days + days_later, 0);

        let today = due_between(&world, end, midnight(1));
        assert!(!today.is_empty());
        assert!(today.iter().all(|number| World::active_round(*number) > 0), "the history played one round");
        assert_eq!(due_between(&world, midnight(1), midnight(2)), Vec::from_iter(0..world.customers));
    }

    #[test]
    fn a_jump_of_the_clock_causes_no_burst_and_no_repetition() {
        let world = World::example(7);
        let mut next_turn = turn_at(&world, world.end);
        let later = world.end.plus_ms(30 * DAY_MS);

        assert_eq!(due_customers(&world, &mut next_turn, later).len() as u64, DAYS_PER_TICK_MAX);
        assert!(due_customers(&world, &mut next_turn, later.plus_ms(-DAY_MS)).is_empty());
        assert!(due_customers(&world, &mut next_turn, later).is_empty());
    }
}
