//! Simulates the days in order, advancing the node's clock with them.

use super::behaviour::Customer;
use super::gateway::Gateway;
use super::player::Player;
use super::world::World;
use super::{campaigns, playbook};
use crate::client::Client;
use crate::clock::Stopwatch;
use crate::error::Failure;
use crate::interrupt::Interrupt;
use crate::output::progress_bar;
use ::playbook::Timestamp;
use node::TestClock;
use node_api::campaign::{CampaignAnswer, CampaignsAnswer};
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::json;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

/// Every call waits for a flush of the store, and concurrent calls share one.
const CONNECTIONS: usize = 40;
/// The customers whose events are sent in one request.
const BATCH_SIZE: usize = 100;
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// The experiment that runs only in the last days of the history.
const SECOND_TEST: &str = "insurance-first";
/// Customers with at least this monthly charge (EUR) are added to the audience `vip`.
const VIP_CHARGES: f64 = 90.0;

/// A simulation and the node that it drives.
pub struct History<'a> {
    pub world: &'a World,
    pub client: &'a Client,
    /// The node uses this clock or the system's, whichever is earlier.
    pub clock: &'a TestClock,
    /// Waits until the node's jobs have caught up.
    pub catch_up: &'a (dyn Fn(Duration) -> Result<(), String> + Sync),
}

type Work<'a> = dyn Fn(&mut Player<'_>, &mut [Customer]) -> Result<(), Failure> + Sync + 'a;

impl History<'_> {
    /// Plays all days, and leaves the node on the system's clock.
    pub fn play(&self, interrupt: &Interrupt) -> Result<Vec<Customer>, Failure> {
        let History { world, client, .. } = *self;
        let mut gateway = Gateway::start()
            .map_err(|error| Failure::Failed(format!("can't start the simulated gateway: {error}")))?;
        let mut customers: Vec<_> = (0..world.customers).map(|number| Customer::new(world, number)).collect();
        let progress = progress_bar(u64::from(world.days), "days");
        playbook::publish(client, world, Some(gateway.address))?;
        // Publishing it later instead would start a preflight, which costs as much as a month of visits.
        self.post("/v1/holds", &json!({"scope": "experiment", "id": SECOND_TEST, "reason": "starts later"}))?;
        self.for_each_batch(&mut customers, 0, &|player, batch| {
            interrupt.check()?;
            player.register(batch)?;
            let vips = batch
                .iter()
                .map(|customer| &customer.subscriber)
                .filter(|subscriber| subscriber.charges >= VIP_CHARGES);
            let ids: Vec<&str> = vips.map(|subscriber| subscriber.id.as_str()).collect();
            if ids.is_empty() { Ok(()) } else { self.post("/v1/audiences/vip", &json!({"add": ids})) }
        })?;
        for day in (0..=world.days).take_while(|day| world.active_hours(*day)[0] < world.end) {
            self.play_day(day, &mut customers, &mut gateway, interrupt)?;
            progress.set_position(day.into());
        }
        self.advance_to(Timestamp::MAX);
        // The second pass is for the jobs that read what the first has counted.
        self.wait_for_jobs()?;
        self.wait_for_jobs()?;
        playbook::publish(client, world, None)?;
        playbook::submit_price_change(client)?;
        campaigns::planned(world).iter().try_for_each(|run| self.post("/v1/campaigns", run))?;
        progress.finish_and_clear();
        Ok(customers)
    }

    fn play_day(
        &self,
        day: u32,
        customers: &mut [Customer],
        gateway: &mut Gateway,
        interrupt: &Interrupt,
    ) -> Result<(), Failure> {
        let [morning, evening] = self.world.active_hours(day);
        self.advance_to(morning);
        if day == self.world.day_at(88) {
            self.client.delete::<IgnoredAny>(&format!("/v1/holds/experiment:{SECOND_TEST}"))?;
        }
        if day.is_multiple_of(30) {
            self.for_each_batch(customers, day, &|player, batch| player.import_scores(batch))?;
        }
        campaigns::starting_on(self.world, day).iter().try_for_each(|run| self.post("/v1/campaigns", run))?;
        self.wait_for_campaigns(morning, interrupt)?;
        let inboxes = gateway.take_inboxes();
        let now = self.clock.clock();
        let step = Duration::from_millis(evening.since_ms(morning) as u64) / self.world.customers;
        self.for_each_batch(customers, day, &|player, batch| {
            interrupt.check()?;
            batch.iter_mut().try_for_each(|customer| {
                self.clock.advance(step);
                let inbox = inboxes.get(&customer.subscriber.id).map_or(&[][..], Vec::as_slice);
                player.play(customer, inbox, now())
            })
        })?;
        // The learner runs on real time. Waiting makes it train at least once per simulated week, however fast the machine is.
        if day % 7 == 6 { self.wait_for_jobs() } else { Ok(()) }
    }

    fn for_each_batch(&self, customers: &mut [Customer], day: u32, work: &Work<'_>) -> Result<(), Failure> {
        let batch_size = BATCH_SIZE.min(customers.len().div_ceil(CONNECTIONS));
        let batches = Mutex::new(customers.chunks_mut(batch_size));
        let next = || batches.lock().ok()?.next();
        let worker = || -> Result<(), Failure> {
            while let Some(batch) = next() {
                let mut player = Player::new(self.world, self.client, day);
                work(&mut player, batch)?;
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

    /// Waits until every round that is due has been evaluated and sent.
    fn wait_for_campaigns(&self, now: Timestamp, interrupt: &Interrupt) -> Result<(), Failure> {
        let is_busy = |run: &&CampaignAnswer| {
            let is_due = run.next_start.as_ref().is_some_and(|start| start.0 <= now);
            run.state == "running" || run.job.is_some() || run.waiting > 0 || is_due
        };
        let stopwatch = Stopwatch::start();
        loop {
            let runs = self.client.get::<CampaignsAnswer>("/v1/campaigns")?;
            let Some(run) = runs.campaigns.iter().find(is_busy) else { return Ok(()) };
            if stopwatch.elapsed() > self.timeout() {
                return Err(Failure::Failed(format!("the campaign {} did not finish: {run:?}", run.run)));
            }
            interrupt.check()?;
            thread::sleep(POLL_INTERVAL);
        }
    }

    fn wait_for_jobs(&self) -> Result<(), Failure> {
        (self.catch_up)(self.timeout())
            .map_err(|jobs| Failure::Failed(format!("the node's background jobs did not finish: {jobs}")))
    }

    /// The longest wait for the node. It allows for an unoptimised build on a busy machine.
    fn timeout(&self) -> Duration {
        Duration::from_secs(120) + Duration::from_millis(100) * self.world.customers
    }

    fn advance_to(&self, at: Timestamp) {
        let ms = at.since_ms(self.clock.clock()());
        self.clock.advance(Duration::from_millis(ms.try_into().unwrap_or(0)));
    }

    fn post(&self, path: &str, body: &impl Serialize) -> Result<(), Failure> {
        Ok(self.client.post::<IgnoredAny>(path, body).map(drop)?)
    }
}
