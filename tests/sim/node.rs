//! A node: a disk that stays, and a process on it that comes and goes, with a clock of its own.

use crate::actors::{Actors, Clocks, Keeps, Setup};
use crate::disk::SimDisk;
use crate::scenario::{MS, Scenario};
use actors::serving::options::Uptime;
use cluster::clock::{MemberClock, WallMs};
use cluster::driver::Driver;
use cluster::handoff::changes;
use cluster::health::{Health, PlaybookHealth};
use cluster::placement::policy::Policy;
use cluster::{
    JoinState, Lease, MemberOptions, NodeId, OwnershipChange, Placement, Refusal, ShardCount, View,
};
use playbook::Timestamp;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use tests::rng::Rng;

/// A wall clock starts here, plus a skew of its own.
pub const WALL_CLOCK_START_MS: u64 = 1_000_000;
pub const WALL_CLOCK_SKEW_MS: u64 = 4_000;

/// A node's clocks: how fast they run, and how wrong the one on the wall is.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// Milliseconds that pass in a true second.
    pub rate: u64,
    pub wall_ahead_ms: u64,
    pub began_us: u64,
}

impl Clock {
    /// Of the monotonic clock, which leases are counted on.
    pub fn now_ms(&self, true_us: u64) -> u64 {
        true_us.saturating_sub(self.began_us) * self.rate / (1_000 * MS)
    }

    pub fn wall_ms(&self, true_us: u64) -> u64 {
        self.wall_ahead_ms + true_us / MS
    }

    /// How long so many of its milliseconds truly take, microseconds.
    pub fn to_true_us(self, ms: u64) -> u64 {
        ms * 1_000 * MS / self.rate
    }
}

pub struct Node {
    pub name: NodeId,
    pub disk: SimDisk,
    pub clock: Clock,
    /// What a fault adds to its wall clock.
    pub clock_jumps_ms: Arc<AtomicI64>,
    pub process: Option<Process>,
    /// Counts its processes.
    pub starts: u64,
    /// Counts its disks.
    pub disks: u64,
    /// Stands still until then, microseconds.
    pub stands_still_until_us: u64,
    /// Cut off from other nodes; the group of those it reaches.
    pub group: u64,
    pub reaches_store: bool,
    /// Until then its writes are delayed on their way to the store, microseconds.
    pub slow_writes_until_us: u64,
}

pub struct Process {
    pub driver: Driver,
    pub lease: Arc<Lease>,
    pub view: View,
    pub actors: Actors,
    seen: Option<Arc<Placement>>,
}

impl Node {
    pub fn new(number: usize, scenario: &Scenario, rng: &mut Rng) -> Node {
        let drift = scenario.drift_per_mille;
        let rate = if drift == 0 { 1_000 } else { rng.within(1_000 - drift, 1_000 + drift) };
        Node {
            name: NodeId::new(&format!("n{number}")).unwrap(),
            disk: SimDisk::default(),
            clock: Clock {
                rate,
                wall_ahead_ms: WALL_CLOCK_START_MS + rng.below(WALL_CLOCK_SKEW_MS),
                began_us: 0,
            },
            clock_jumps_ms: Arc::default(),
            process: None,
            starts: 0,
            disks: 1,
            stands_still_until_us: 0,
            group: 0,
            reaches_store: true,
            slow_writes_until_us: 0,
        }
    }

    /// Starts a process on the disk. `time` is the world's, microseconds.
    pub fn start(
        &mut self,
        number: usize,
        scenario: &Scenario,
        setup: &Setup,
        keeps: Keeps,
        time: &Arc<AtomicU64>,
    ) {
        let now_us = time.load(Ordering::Relaxed);
        self.starts += 1;
        self.clock.began_us = now_us;
        self.stands_still_until_us = 0;
        self.disk.revive();
        let others = (0..scenario.node_count.min(4)).filter(|other| *other != number);
        let (member_clock, wall) = self.wall_clocks(setup, time);
        let release = cluster::Release { version: scenario.cluster_version, ..cluster::Release::first() };
        let playbook =
            if scenario.load_max_ms > 0 { PlaybookHealth::Loading } else { PlaybookHealth::Current };
        let options = MemberOptions {
            node: self.name.clone(),
            shard_count: ShardCount::new(scenario.shard_count).unwrap(),
            cluster: cluster::ClusterId(scenario.seed + 1),
            first_epoch: cluster::Epoch(1),
            release: release.clone(),
            finalized: release,
            address: number.to_string(),
            zone: scenario.zones[number % scenario.zones.len()].to_owned(),
            auto_rejoin: scenario.auto_rejoin,
            first_health: Health { playbook, ..Health::default() },
            join: if number == 0 && self.disks == 1 && (self.starts == 1 || !scenario.auto_rejoin) {
                Vec::new()
            } else {
                others.map(|other| other.to_string()).collect()
            },
            random: (number as u64 + 1) * 1_000_003 + self.disks * 7_919 + scenario.seed,
            clock: member_clock,
            timings: scenario.timings,
            policy: Policy {
                handovers_max: scenario.handovers_max,
                handover_timeout_ms: 2_000,
                ..Policy::default()
            },
            disabled_rules: setup.defects.flaws,
        };
        let driver = Driver::open(options, Box::new(self.disk.clone()), 0).expect("a sound disk");
        let lease = driver.lease();
        let view = driver.view();
        let clock = self.clock;
        let uptime = Arc::clone(time);
        let clocks = Clocks {
            uptime: Uptime::new(move || clock.now_ms(uptime.load(Ordering::Relaxed))),
            wall: Arc::new(move || Timestamp::from_ms(wall())),
        };
        let mut actors = Actors::start(view.clone(), Arc::clone(&lease), setup, clocks, keeps);
        actors.start_timers();
        self.process = Some(Process { driver, lease, view, actors, seen: None });
    }

    /// The wall clock that a process compares, and the one that its actors read.
    fn wall_clocks(&self, setup: &Setup, time: &Arc<AtomicU64>) -> (Arc<MemberClock>, WallMs) {
        let clock = self.clock;
        let time = Arc::clone(time);
        let right: WallMs = Arc::new(move || clock.wall_ms(time.load(Ordering::Relaxed)) as i64);
        let without_jumps = Arc::clone(&right);
        let jumps_ms = Arc::clone(&self.clock_jumps_ms);
        let actual: WallMs = Arc::new(move || without_jumps() + jumps_ms.load(Ordering::Relaxed));
        if setup.defects.no_clock_comparison {
            return (Arc::new(MemberClock::new(right, Arc::default())), actual);
        }

        // The actors get no correction, so that only the verdict keeps them from exceeding a cap.
        (Arc::new(MemberClock::new(Arc::clone(&actual), Arc::clone(&self.clock_jumps_ms))), actual)
    }

    /// Gives it an empty disk.
    pub fn wipe(&mut self) {
        self.disks += 1;
        self.disk = SimDisk::default();
    }

    pub fn is_up(&self, now_us: u64) -> bool {
        self.process.is_some() && self.stands_still_until_us <= now_us
    }
}

impl Process {
    /// What the process has to do about its shards since it last looked.
    pub fn ownership_changes(&mut self, me: &NodeId) -> Vec<OwnershipChange> {
        if self.view.join_state != JoinState::Member && self.seen.is_none() {
            return Vec::new();
        }
        let now = Arc::clone(&self.view.state.placement);
        let ownership_changes = changes(self.seen.as_deref(), &now, me);
        self.seen = Some(now);
        ownership_changes
    }

    /// Why the process was not let in, if so: its operator would see it exit.
    pub fn refused(&self) -> Option<Refusal> {
        match &self.view.join_state {
            JoinState::Refused(refusal) => Some(refusal.clone()),
            _ => None,
        }
    }
}
