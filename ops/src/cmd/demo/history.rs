//! Simulates the days in order, advancing the node's clock with them.
//!
//! The clock moves only while the node has nothing in flight. Otherwise an attempt would be too old by the time it leaves the queue.
//!
//! A visitor may change anything meanwhile. The history therefore waits only for its own work, and skips what the node refuses.

use super::behaviour::Customer;
use super::calls::Calls;
use super::gateway::{Gateway, Inbox};
use super::living::{Living, TICK};
use super::nodes::Nodes;
use super::player::{Activity, Player};
use super::progress::Progress;
use super::world::{ROUND_MS, World};
use super::{campaigns, playbook};
use crate::client::{CallError, Client};
use crate::clock::Stopwatch;
use crate::error::Failure;
use crate::interrupt::Interrupt;
use crate::output::print_status;
use ::playbook::Timestamp;
use node::TestClock;
use node_api::campaign::{CampaignAnswer, CampaignBody, CampaignsAnswer};
use node_api::hold::{HoldAnswer, HoldsAnswer};
use node_api::job::{ScanAnswer, ScanState};
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

/// Every call waits for a flush of the store, and concurrent calls share one.
const CONNECTIONS: usize = 24;
/// The customers whose events are sent in one request.
const BATCH_SIZE: usize = 200;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The experiment that runs only in the last days of the history.
const SECOND_TEST: &str = "insurance-first";
/// A fall in the last week needs four ordinary weeks before it.
const FALL_DAYS_MIN: u32 = 42;
const OWN_HOLD_REASON: &str = "starts later";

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
    /// Called whenever there is a new model, and so new examples for the tour.
    pub on_trained: &'a (dyn Fn() + Sync),
}

/// What really happened, for comparison with the node's reports.
pub struct GroundTruth<'a> {
    pub customers: &'a [Customer],
    pub declined_orders: u64,
    /// Refused calls and acceptances, by code.
    pub refusals: BTreeMap<String, u64>,
}

type Work<'a> = dyn Fn(&mut Player<'_>, &mut [Customer]) -> Result<(), Failure> + Sync + 'a;

impl History<'_> {
    /// Plays all days under the published playbook, and leaves the node on the system's clock.
    pub fn play(&self, living: &mut Living<'_>) -> Result<(), Failure> {
        let History { world, client, progress, .. } = *self;
        playbook::add_voucher_codes(client, world)?;
        // Publishing it later could conflict with a visitor's changes.
        self.post(
            "/v1/holds",
            &json!({"scope": "experiment", "id": SECOND_TEST, "reason": OWN_HOLD_REASON}),
        )?;
        let _deferred = self.nodes.defer_jobs();
        for day in 0..=world.days {
            progress.show_day(day);
            for (round, start) in world.rounds(day).enumerate() {
                if round == 0 {
                    self.prepare_day(day, living)?;
                }
                self.play_round(day, round, start, living)?;
                if (day, round) == (0, 0) {
                    (self.on_trained)();
                }
                self.rest(day, living)?;
            }
            // The learner is deferred, so it trains after the first week and then every fourth, however fast the machine is.
            if day % 28 == 6 && day < world.days {
                self.wait_for_jobs(living)?;
                (self.on_trained)();
            }
        }

        self.advance_to(Timestamp::MAX);
        self.wait_for_deliveries();
        self.fulfil_last_orders(living)?;
        // The second pass is for the jobs that read what the first has counted.
        self.wait_for_jobs(living)?;
        self.wait_for_jobs(living)?;
        campaigns::planned(world).iter().try_for_each(|run| self.launch(run))
    }

    /// While somebody uses the phone, the days do not race on, so that their offers stay valid.
    fn rest(&self, day: u32, living: &mut Living<'_>) -> Result<(), Failure> {
        if self.gateway.phone.is_in_use() {
            self.progress.show_rest(day);
            while self.gateway.phone.is_in_use() {
                self.live_in_real_time(living)?;
            }
            self.progress.show_day(day);
        }
        Ok(())
    }

    fn live_in_real_time(&self, living: &mut Living<'_>) -> Result<(), Failure> {
        self.interrupt.sleep(TICK)?;
        if self.clock.clock()() < Timestamp::MAX {
            self.clock.advance(TICK);
        }
        living.tick(self.now(), &[]).map(drop)
    }

    /// Otherwise they would stay open in a demo whose customers stop.
    fn fulfil_last_orders(&self, living: &mut Living<'_>) -> Result<(), Failure> {
        let day = self.world.days;
        let inboxes = self.gateway.take_inboxes(0, Duration::ZERO);
        self.for_each_batch(living, day, &|player, batch| {
            batch.iter_mut().try_for_each(|customer| {
                let Some(inbox) = inboxes.get(&customer.subscriber.id) else { return Ok(()) };
                let rng = &mut self.world.response_rng(customer.subscriber.number, day, 0);
                player.play(customer, Activity::Reading, inbox, rng)
            })
        })?;
        self.wait_for_deliveries();
        Ok(())
    }

    /// A visitor's run with the same id stays as it is.
    fn launch(&self, run: &CampaignBody) -> Result<(), Failure> {
        let exists = self.client.get::<IgnoredAny>(&format!("/v1/campaigns/{}", run.run)).is_ok();
        if exists { Ok(()) } else { self.post("/v1/campaigns", run) }
    }

    fn has_hold(&self, matches: fn(&HoldAnswer) -> bool) -> bool {
        self.client.get::<HoldsAnswer>("/v1/holds").is_ok_and(|answer| answer.holds.iter().any(matches))
    }

    /// Makes the imports of the night before a day.
    fn prepare_day(&self, day: u32, living: &mut Living<'_>) -> Result<(), Failure> {
        if day == self.world.day_at(88) && self.has_hold(|hold| &*hold.reason == OWN_HOLD_REASON) {
            // A visitor may have been faster.
            let _ = self.client.delete::<IgnoredAny>(&format!("/v1/holds/experiment:{SECOND_TEST}"));
        }
        if self.world.days >= FALL_DAYS_MIN && day + 7 == self.world.days {
            self.wait_for_jobs(living)?;
            if let Err(error) = playbook::lower_a_priority(self.client) {
                self.warn(&format!("a priority was not lowered: {}", Failure::from(error)));
            }
        }
        let has_price_rise = day == self.world.day_at(45);
        self.for_each_batch(living, day, &|player, batch| {
            player.register(batch)?;
            player.import_tags(batch)?;
            if has_price_rise { player.import_price_rise(batch) } else { Ok(()) }
        })?;

        // The node repeats this run when it is a week old and the learner trains.
        if day == 0 {
            self.post("/v1/learning/history", &json!({}))?;
            self.wait_for_jobs(living)?;
            self.wait_for_jobs(living)?;
        }
        Ok(())
    }

    /// The node sends what has become due, and then the customers read it and act.
    fn play_round(
        &self,
        day: u32,
        round: usize,
        start: Timestamp,
        living: &mut Living<'_>,
    ) -> Result<(), Failure> {
        let previous = self.now();
        self.advance_to(start);
        self.wait_for_daily_entries(day, previous)?;
        if round == 0 {
            campaigns::starting_on(self.world, day).iter().try_for_each(|run| self.launch(run))?;
            self.wait_for_campaigns()?;
        }

        // Each day a second earlier. Otherwise an offer that is open for whole days would end in the very instant in which a customer responds.
        let end = start.plus_ms(ROUND_MS);
        self.advance_to(end.plus_ms(-1_000 * i64::from(day + 1)));
        let inboxes = self.gateway.take_inboxes(usize::MAX, Duration::ZERO);
        let empty = Inbox::default();
        let visitor = self.gateway.phone.customer();
        self.for_each_batch(living, day, &|player, batch| {
            batch.iter_mut().try_for_each(|customer| {
                let inbox = inboxes.get(&customer.subscriber.id).unwrap_or(&empty);
                let number = customer.subscriber.number;
                let is_active = round == World::active_round(number) && customer.subscriber.id != visitor;
                let activity = if is_active { Activity::Day } else { Activity::Reading };
                player.play(customer, activity, inbox, &mut self.world.response_rng(number, day, round))
            })
        })?;

        self.advance_to(end);
        Ok(())
    }

    fn for_each_batch(&self, living: &mut Living<'_>, day: u32, work: &Work<'_>) -> Result<(), Failure> {
        living.forget_erased()?;
        let customers = &mut living.customers;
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
        let minutes = || {
            self.nodes
                .playbook()
                .map_or_else(Vec::new, |playbook| Vec::from_iter(playbook.journeys.daily_minutes()))
        };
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
                    // The scan has not started yet, unless a visitor has removed its journeys.
                    Err(CallError::Refused(problem)) if problem.code == "unknown_job" => {
                        Ok(!minutes().contains(&minute))
                    }
                    Err(error) => Err(error),
                },
            )?;
        }
        Ok(())
    }

    /// Waits until every due round of the history's own campaigns has been evaluated. A pause may hold any of them up.
    fn wait_for_campaigns(&self) -> Result<(), Failure> {
        let now = self.now();
        let own =
            Vec::from_iter((0..=self.world.days).flat_map(|day| campaigns::starting_on(self.world, day)));
        let is_busy = |run: &CampaignAnswer| {
            let is_due = run.next_start.as_ref().is_some_and(|start| start.0 <= now);
            own.iter().any(|own| own.run == run.run)
                && !["paused", "ended"].contains(&&*run.state)
                && (run.state == "running" || run.job.is_some() || is_due)
        };
        self.wait_until("the campaigns", &|| {
            let runs = self.client.get::<CampaignsAnswer>("/v1/campaigns")?;
            Ok(!runs.campaigns.iter().any(is_busy) || self.has_hold(|hold| &*hold.scope != "experiment"))
        })
    }

    fn wait_until(
        &self,
        subject: &str,
        is_done: &dyn Fn() -> Result<bool, CallError>,
    ) -> Result<(), Failure> {
        let stopwatch = Stopwatch::start();
        let problem = loop {
            match is_done() {
                Ok(true) => return Ok(()),
                Ok(false) if stopwatch.elapsed() > self.timeout() => {
                    break format!("{subject} did not finish");
                }
                // Asking costs the node too: a list of campaigns checks each against the playbook.
                Ok(false) => thread::sleep(POLL_INTERVAL.max(stopwatch.elapsed() / 10)),
                Err(error) => break format!("could not wait for {subject}: {error}"),
            }
            self.interrupt.check()?;
        };
        self.warn(&problem);
        Ok(())
    }

    /// Fires the timers that are due, and waits until every message and order has its result.
    fn wait_for_deliveries(&self) {
        self.nodes.settle(self.timeout()).unwrap_or_else(|problem| self.warn(&problem));
    }

    /// Training takes a while, during which the phone must work.
    fn wait_for_jobs(&self, living: &mut Living<'_>) -> Result<(), Failure> {
        thread::scope(|scope| {
            let jobs = scope.spawn(|| {
                let result = self.nodes.catch_up(self.timeout());
                result.unwrap_or_else(|jobs| self.warn(&format!("background jobs did not finish: {jobs}")));
            });
            while !jobs.is_finished() {
                if self.gateway.phone.is_in_use() {
                    self.live_in_real_time(living)?;
                } else {
                    thread::sleep(POLL_INTERVAL);
                }
            }
            Ok(())
        })
    }

    fn warn(&self, problem: &str) {
        print_status(&format_args!("warning: the history goes on at {}, although {problem}", self.now()));
    }

    /// The longest wait for the node. It allows for an unoptimised build on a busy machine.
    fn timeout(&self) -> Duration {
        Duration::from_secs(120) + Duration::from_millis(100) * self.world.customers
    }

    fn now(&self) -> Timestamp {
        self.clock.clock()().min(crate::clock::now())
    }

    /// Moves the clock once nothing is in flight.
    fn advance_to(&self, at: Timestamp) {
        self.wait_for_deliveries();
        self.clock.set(at.max(self.now()));
    }

    fn post(&self, path: &str, body: &impl Serialize) -> Result<(), Failure> {
        self.calls.post::<IgnoredAny>(path, body).map(drop)
    }
}
