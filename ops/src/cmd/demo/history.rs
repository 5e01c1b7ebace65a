//! Simulates the days in order, advancing the node's clock with them.
//!
//! The clock moves only while the node has nothing in flight. Otherwise an attempt would be too old by the time it leaves the queue.

use super::behaviour::Customer;
use super::gateway::{Gateway, Inbox};
use super::player::Player;
use super::world::{ROUND_MS, World};
use super::{campaigns, playbook};
use crate::client::{CallError, Client};
use crate::clock::Stopwatch;
use crate::error::Failure;
use crate::interrupt::Interrupt;
use crate::output::progress_bar;
use ::playbook::Timestamp;
use ::playbook::base::timestamp::DAY_MS;
use node::{BackgroundNode, TestClock};
use node_api::campaign::{CampaignAnswer, CampaignsAnswer};
use node_api::job::{ScanAnswer, ScanState};
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// Every call waits for a flush of the store, and concurrent calls share one.
const CONNECTIONS: usize = 24;
/// The customers whose events are sent in one request.
const BATCH_SIZE: usize = 200;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The experiment that runs only in the last days of the history.
const SECOND_TEST: &str = "insurance-first";
/// The period that "Needs attention" covers. Its few orders are all fulfilled, because one in a handful would count as an outage.
const ATTENTION_MS: i64 = 8 * DAY_MS;

/// A simulation and the node that it drives.
pub struct History<'a> {
    pub world: &'a World,
    pub client: &'a Client,
    /// The node uses this clock or the system's, whichever is earlier.
    pub clock: &'a TestClock,
    pub node: &'a BackgroundNode,
    pub interrupt: &'a Interrupt,
    /// The acceptances that the node has refused so far, by code.
    pub refusals: Mutex<BTreeMap<String, u64>>,
}

/// What really happened, for comparison with the node's reports.
pub struct GroundTruth {
    pub customers: Vec<Customer>,
    pub declined_orders: u64,
    /// Refused acceptances, by code.
    pub refusals: BTreeMap<String, u64>,
}

type Work<'a> = dyn Fn(&mut Player<'_>, &mut [Customer]) -> Result<(), Failure> + Sync + 'a;

impl History<'_> {
    /// Plays all days, and leaves the node on the system's clock.
    pub fn play(&self) -> Result<GroundTruth, Failure> {
        let History { world, client, .. } = *self;
        let mut gateway = Gateway::start(world.end.plus_ms(-ATTENTION_MS))
            .map_err(|error| Failure::Failed(format!("can't start the simulated gateway: {error}")))?;
        let mut customers: Vec<_> = (0..world.customers).map(|number| Customer::new(world, number)).collect();
        let progress = progress_bar(u64::from(world.days), "days");
        playbook::publish(client, world, Some(gateway.address))?;
        playbook::add_voucher_codes(client, world)?;
        // Publishing it later instead would start a preflight, which costs as much as a month of visits.
        self.post("/v1/holds", &json!({"scope": "experiment", "id": SECOND_TEST, "reason": "starts later"}))?;
        let _deferred = self.node.jobs().defer();
        for day in 0..=world.days {
            for (round, start) in world.rounds(day).enumerate() {
                if round == 0 {
                    self.prepare_day(day, &mut customers)?;
                }
                self.play_round(day, round, start, &mut customers, &mut gateway)?;
            }
            // The learner is deferred, so it trains once per simulated week, however fast the machine is.
            if day % 7 == 6 {
                self.wait_for_jobs()?;
            }
            progress.set_position(day.into());
        }
        self.advance_to(Timestamp::MAX)?;
        self.wait_for_deliveries()?;
        // The second pass is for the jobs that read what the first has counted.
        self.wait_for_jobs()?;
        self.wait_for_jobs()?;
        playbook::publish(client, world, None)?;
        playbook::submit_price_change(client)?;
        campaigns::planned(world).iter().try_for_each(|run| self.post("/v1/campaigns", run))?;
        progress.finish_and_clear();
        let refusals = self.refusals.lock().unwrap_or_else(PoisonError::into_inner).clone();
        Ok(GroundTruth { customers, declined_orders: gateway.declined, refusals })
    }

    /// Makes the imports of the night before a day.
    fn prepare_day(&self, day: u32, customers: &mut [Customer]) -> Result<(), Failure> {
        if day == self.world.day_at(88) {
            self.client.delete::<IgnoredAny>(&format!("/v1/holds/experiment:{SECOND_TEST}"))?;
        }
        let has_price_rise = day == self.world.day_at(45);
        self.for_each_batch(customers, day, &|player, batch| {
            player.register(batch)?;
            player.import_tags(batch)?;
            if has_price_rise { player.import_price_rise(batch) } else { Ok(()) }
        })
    }

    /// The node sends what has become due, and then the customers read it and act.
    fn play_round(
        &self,
        day: u32,
        round: usize,
        start: Timestamp,
        customers: &mut [Customer],
        gateway: &mut Gateway,
    ) -> Result<(), Failure> {
        let previous = self.now();
        self.advance_to(start)?;
        self.wait_for_daily_entries(day, previous)?;
        if round == 0 {
            campaigns::starting_on(self.world, day)
                .iter()
                .try_for_each(|run| self.post("/v1/campaigns", run))?;
            self.wait_for_campaigns()?;
        }
        self.advance_to(start.plus_ms(ROUND_MS))?;
        let inboxes = gateway.take_inboxes();
        let empty = Inbox::default();
        self.for_each_batch(customers, day, &|player, batch| {
            batch.iter_mut().try_for_each(|customer| {
                let inbox = inboxes.get(&customer.subscriber.id).unwrap_or(&empty);
                player.play(customer, round, inbox)
            })
        })
    }

    fn for_each_batch(&self, customers: &mut [Customer], day: u32, work: &Work<'_>) -> Result<(), Failure> {
        let batch_size = BATCH_SIZE.min(customers.len().div_ceil(CONNECTIONS));
        let batches = Mutex::new(customers.chunks_mut(batch_size));
        let next = || batches.lock().ok()?.next();
        let History { world, client, interrupt, ref refusals, .. } = *self;
        let now = self.now();
        let worker = || -> Result<(), Failure> {
            while let Some(batch) = next() {
                interrupt.check()?;
                let mut player = Player::new(world, client, day, now);
                work(&mut player, batch)?;
                for code in player.finish()? {
                    *refusals.lock().unwrap_or_else(PoisonError::into_inner).entry(code).or_default() += 1;
                }
            }
            Ok(())
        };
        thread::scope(|scope| {
            let workers: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(worker)).collect();
            workers
                .into_iter()
                .try_for_each(|worker| worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    }

    /// Waits for the scans of the journeys whose daily time has passed since `previous`.
    fn wait_for_daily_entries(&self, day: u32, previous: Timestamp) -> Result<(), Failure> {
        let now = self.now();
        for minute in self.world.playbook.journeys.daily_minutes() {
            let at = self.world.time(day, minute);
            if at <= previous || at > now {
                continue;
            }
            self.node.jobs().wake("daily_entries");
            let path =
                format!("/v1/jobs/daily:{}:{:02}{:02}", self.world.date(day), minute / 60, minute % 60);
            self.wait_until(
                "the daily entries of journeys",
                &|| match self.client.get::<ScanAnswer>(&path) {
                    Ok(scan) => Ok(scan.state != ScanState::Running),
                    // The scan has not started yet.
                    Err(CallError::Refused(problem)) if problem.code == "unknown_job" => Ok(false),
                    Err(error) => Err(error.into()),
                },
            )?;
        }
        Ok(())
    }

    /// Waits until every campaign round that is due has been evaluated and sent.
    fn wait_for_campaigns(&self) -> Result<(), Failure> {
        let now = self.now();
        let is_busy = |run: &CampaignAnswer| {
            let is_due = run.next_start.as_ref().is_some_and(|start| start.0 <= now);
            run.state == "running" || run.job.is_some() || run.waiting > 0 || is_due
        };
        self.wait_until("the campaigns", &|| {
            Ok(!self.client.get::<CampaignsAnswer>("/v1/campaigns")?.campaigns.iter().any(is_busy))
        })
    }

    fn wait_until(&self, subject: &str, is_done: &dyn Fn() -> Result<bool, Failure>) -> Result<(), Failure> {
        let stopwatch = Stopwatch::start();
        while !is_done()? {
            if stopwatch.elapsed() > self.timeout() {
                return Err(Failure::Failed(format!("{subject} did not finish on {}", self.now())));
            }
            self.interrupt.check()?;
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Fires the timers that are due, and waits until every message and order has its result.
    fn wait_for_deliveries(&self) -> Result<(), Failure> {
        self.node.send_due(self.timeout()).map(drop).map_err(Failure::Failed)
    }

    fn wait_for_jobs(&self) -> Result<(), Failure> {
        self.node
            .catch_up(self.timeout())
            .map_err(|jobs| Failure::Failed(format!("the node's background jobs did not finish: {jobs}")))
    }

    /// The longest wait for the node. It allows for an unoptimised build on a busy machine.
    fn timeout(&self) -> Duration {
        Duration::from_secs(120) + Duration::from_millis(100) * self.world.customers
    }

    fn now(&self) -> Timestamp {
        self.clock.clock()()
    }

    /// Moves the clock once nothing is in flight.
    fn advance_to(&self, at: Timestamp) -> Result<(), Failure> {
        self.wait_for_deliveries()?;
        self.clock.advance(Duration::from_millis(at.since_ms(self.now()).try_into().unwrap_or(0)));
        Ok(())
    }

    fn post(&self, path: &str, body: &impl Serialize) -> Result<(), Failure> {
        Ok(self.client.post::<IgnoredAny>(path, body).map(drop)?)
    }
}
