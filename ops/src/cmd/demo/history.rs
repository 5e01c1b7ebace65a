//! Simulates the days in order, advancing the node's clock with them.
//!
//! The clock moves only while the node has nothing in flight. Otherwise an attempt would be too old by the time it leaves the queue.

use super::behaviour::{Contract, Customer};
use super::calls::Calls;
use super::gateway::{Gateway, Inbox};
use super::nodes::Nodes;
use super::player::{Activity, Player};
use super::progress::Progress;
use super::world::{ROUND_MS, World};
use super::{campaigns, playbook};
use crate::client::{CallError, Client};
use crate::clock::Stopwatch;
use crate::error::Failure;
use crate::interrupt::Interrupt;
use ::playbook::Timestamp;
use ::playbook::base::customer_id::CustomerId;
use node::TestClock;
use node_api::campaign::{CampaignAnswer, CampaignsAnswer};
use node_api::job::{ScanAnswer, ScanState};
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::mpsc::Receiver;
use std::thread;
use std::time::Duration;

/// Every call waits for a flush of the store, and concurrent calls share one.
const CONNECTIONS: usize = 24;
/// The customers whose events are sent in one request.
const BATCH_SIZE: usize = 200;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The experiment that runs only in the last days of the history.
const SECOND_TEST: &str = "insurance-first";

/// A simulation and the node that it drives.
pub struct History<'a> {
    pub world: &'a World,
    pub client: &'a Client,
    /// The node uses this clock or the system's, whichever is earlier.
    pub clock: &'a TestClock,
    pub nodes: &'a Nodes,
    pub interrupt: &'a Interrupt,
    pub calls: &'a Calls<'a>,
    pub gateway: &'a Gateway,
    pub progress: &'a Progress<'a>,
    pub erasures: &'a Receiver<CustomerId>,
}

/// What really happened, for comparison with the node's reports.
pub struct GroundTruth {
    pub customers: Vec<Customer>,
    pub declined_orders: u64,
    /// Refused calls and acceptances, by code.
    pub refusals: BTreeMap<String, u64>,
}

type Work<'a> = dyn Fn(&mut Player<'_>, &mut [Customer]) -> Result<(), Failure> + Sync + 'a;

impl History<'_> {
    /// Plays all days under the published playbook, and leaves the node on the system's clock.
    pub fn play(&self) -> Result<GroundTruth, Failure> {
        let History { world, client, progress, .. } = *self;
        let mut customers = Customer::all(world);
        playbook::add_voucher_codes(client, world)?;
        // Publishing it later instead would start a preflight, which costs as much as a month of visits.
        self.post("/v1/holds", &json!({"scope": "experiment", "id": SECOND_TEST, "reason": "starts later"}))?;
        let _deferred = self.nodes.defer_jobs();
        for day in 0..=world.days {
            progress.show_day(day);
            for (round, start) in world.rounds(day).enumerate() {
                if round == 0 {
                    self.prepare_day(day, &mut customers)?;
                }
                self.play_round(day, round, start, &mut customers)?;
            }
            // The learner is deferred, so it trains after the first week and then every other, however fast the machine is.
            if day % 14 == 6 && day < world.days {
                self.wait_for_jobs()?;
            }
        }
        self.advance_to(Timestamp::MAX)?;
        self.wait_for_deliveries()?;
        // The second pass is for the jobs that read what the first has counted.
        self.wait_for_jobs()?;
        self.wait_for_jobs()?;
        campaigns::planned(world).iter().try_for_each(|run| self.post("/v1/campaigns", run))?;
        Ok(GroundTruth {
            customers,
            declined_orders: self.gateway.declined(),
            refusals: self.calls.refusals(),
        })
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
        })?;

        // The node repeats this run every week.
        if day == 0 {
            self.post("/v1/learning/history", &json!({}))?;
            self.wait_for_jobs()?;
            self.wait_for_jobs()?;
        }
        Ok(())
    }

    /// The node sends what has become due, and then the customers read it and act.
    fn play_round(
        &self,
        day: u32,
        round: usize,
        start: Timestamp,
        customers: &mut [Customer],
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

        // Each day a second earlier. Otherwise an offer that is open for whole days would end in the very instant in which a customer responds.
        let end = start.plus_ms(ROUND_MS);
        self.advance_to(end.plus_ms(-1_000 * i64::from(day + 1)))?;
        let inboxes = self.gateway.take_inboxes(usize::MAX, Duration::ZERO);
        let empty = Inbox::default();
        self.for_each_batch(customers, day, &|player, batch| {
            batch.iter_mut().try_for_each(|customer| {
                let inbox = inboxes.get(&customer.subscriber.id).unwrap_or(&empty);
                let number = customer.subscriber.number;
                let activity =
                    if round == World::active_round(number) { Activity::Day } else { Activity::Reading };
                player.play(customer, activity, inbox, &mut self.world.response_rng(number, day, round))
            })
        })?;

        self.advance_to(end)
    }

    fn for_each_batch(&self, customers: &mut [Customer], day: u32, work: &Work<'_>) -> Result<(), Failure> {
        for number in self.erasures.try_iter().filter_map(|id| self.world.customer_number(id.as_str())) {
            customers[number as usize].restore(Contract::Erased);
        }
        let playbook =
            self.nodes.playbook().ok_or_else(|| Failure::Failed("the node has stopped".to_owned()))?;

        let batch_size = BATCH_SIZE.min(customers.len().div_ceil(CONNECTIONS));
        let batches = Mutex::new(customers.chunks_mut(batch_size));
        let next = || batches.lock().ok()?.next();
        let History { world, calls, interrupt, .. } = *self;
        let now = self.now();
        let worker = || -> Result<(), Failure> {
            while let Some(batch) = next() {
                interrupt.check()?;
                let mut player = Player::new(world, &playbook, calls, day, now);
                for present in batch.split_mut(|customer| customer.is_erased) {
                    work(&mut player, present)?;
                }
                player.finish()?;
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
            self.nodes.wake("daily_entries");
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
        self.nodes.settle(self.timeout()).map_err(Failure::Failed)
    }

    fn wait_for_jobs(&self) -> Result<(), Failure> {
        self.nodes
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
