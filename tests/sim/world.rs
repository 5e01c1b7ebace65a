//! The discrete-event loop.

mod audit;
mod eviction;
mod faults;
mod health;
mod loading;
mod membership;
mod wrong_clock;

use crate::actors::{CallOutcome, Keeps, Setup, hash_of};
use crate::callers::{Call, Caller, Reply};
use crate::history::History;
use crate::node::Node;
use crate::replica::{Partition, PartitionKey, QUORUM, REPLICAS, Replica, StoreRequest};
use crate::scenario::{Defects, Faults, MS, Scenario};
use crate::stock;
use cluster::membership::Phase;
use cluster::{Epoch, OwnershipChange, Route};
use faults::Fault;
use health::{Outage, Sensors};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tests::rng::Rng;

/// How long a caller waits before it asks another node, milliseconds. Every second caller waits for a slow store too.
const CALLER_TIMEOUT_MS: u64 = 700;
/// How long everything may take to be served again after all has healed, milliseconds.
const HEALED_WITHIN_MS: u64 = 20_000;
/// Things that wait for a node that stands still, at most; what comes then is lost as in a full socket.
const BACKLOG_MAX: usize = 2_000;

/// Scheduler rounds for all processes after an input to the actors: a call passes through several tasks before it waits for the
/// store or completes.
const TURNS: usize = 16;

/// What happened in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    pub acknowledged: u64,
    /// Contacts that were promised.
    pub contacts: u64,
    /// Messages that left for customers.
    pub sent: u64,
    /// Contacts that failed and released a unit.
    pub released: u64,
    /// Saves that arrived and were not committed.
    pub superseded: u64,
    /// Requests to the store that were sent twice.
    pub hedged: u64,
    pub stock_granted: u64,
    pub messages: u64,
    pub take_overs: u64,
    pub handovers: u64,
    pub crashes: u64,
    pub standstills: u64,
    pub partitions: u64,
    pub lost: u64,
    /// Attempts of callers that failed or timed out.
    pub failed: u64,
    pub evictions: u64,
    /// Members that were removed, or lost their disks, and came back with an empty one.
    pub wiped: u64,
    pub members_max: usize,
    /// How long healing took at most, milliseconds.
    pub healed_ms_max: u64,
    /// From handing a shard off to taking it over, microseconds, for each handover that ended so.
    pub pauses_us: Vec<u64>,
    /// Of all messages, in order.
    pub digest: u64,
}

impl Report {
    pub fn add(&mut self, other: &Report) {
        self.acknowledged += other.acknowledged;
        self.contacts += other.contacts;
        self.sent += other.sent;
        self.released += other.released;
        self.superseded += other.superseded;
        self.hedged += other.hedged;
        self.messages += other.messages;
        self.take_overs += other.take_overs;
        self.handovers += other.handovers;
        self.crashes += other.crashes;
        self.standstills += other.standstills;
        self.partitions += other.partitions;
        self.lost += other.lost;
        self.failed += other.failed;
        self.evictions += other.evictions;
        self.wiped += other.wiped;
        self.members_max = self.members_max.max(other.members_max);
        self.healed_ms_max = self.healed_ms_max.max(other.healed_ms_max);
    }
}

/// Something that happens at a moment.
#[derive(Debug)]
enum Event {
    /// To the process of this start.
    Process {
        node: usize,
        start: u64,
        what: ProcessEvent,
    },
    /// To whatever process runs there.
    Message {
        node: usize,
        what: ProcessEvent,
    },
    Replica {
        replica: usize,
        node: usize,
        start: u64,
        request: u64,
        what: StoreRequest,
    },
    Caller {
        caller: usize,
        attempt: u64,
        what: CallerEvent,
    },
    Fault(Fault),
    /// No faults any more.
    Heal,
}

#[derive(Debug)]
enum ProcessEvent {
    Tick,
    Peer(Vec<u8>),
    Call(Call),
    StoreResponse { request: u64, partition: Arc<Partition> },
    StoreSlow { request: u64 },
    StoreTimeout { request: u64 },
    Ask(cluster::OperatorRequest),
}

#[derive(Debug)]
enum CallerEvent {
    Next,
    CallOutcome(Reply),
    TimedOut,
}

pub struct World<'a> {
    scenario: &'a Scenario,
    setup: Setup,
    rng: Rng,
    now_us: u64,
    /// The same, for clocks inside processes.
    time: Arc<AtomicU64>,
    events: BTreeMap<(u64, u64), Event>,
    event_count: u64,
    nodes: Vec<Node>,
    replicas: Vec<Replica>,
    callers: Vec<Caller>,
    history: History,
    backlogs: Vec<Vec<Event>>,
    outages: BTreeSet<Outage>,
    sensors: Vec<Sensors>,
    healing: bool,
    healed: usize,
    lost: BTreeSet<(cluster::NodeId, cluster::Incarnation)>,
    /// When each shard's handover was requested, in microseconds.
    leaving_since_us: BTreeMap<cluster::ShardId, u64>,
    report: Report,
}

/// Runs a scenario to its end.
pub fn run(scenario: &Scenario, defects: Defects) -> Result<Report, String> {
    in_paused_time(async { World::new(scenario, defects).finish().await })
}

/// Lets all of it run on this thread, in a time that stands still unless the world lets it go on.
pub fn in_paused_time<T>(work: impl Future<Output = T>) -> T {
    let runtime = || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        builder.enable_time().start_paused(true).build().expect("a runtime")
    };
    actix::System::with_tokio_rt(runtime).block_on(work)
}

/// Who dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Death {
    OfTheLeader,
    OfAnother,
}

/// How long things took, by the true clock.
pub struct Timed {
    /// From the death of a node to all shards served again.
    pub failover_ms: u64,
    /// Of the handovers before, from handing off to taking over.
    pub pauses_us: Vec<u64>,
}

/// Lets a node die once all is settled.
///
/// # Errors
/// What was violated, or that nothing came of it.
pub fn failover(scenario: &Scenario, death: Death) -> Result<Timed, String> {
    in_paused_time(async {
        let mut world = World::new(scenario, Defects::default());
        let settled_us = world.rng.within(9_000, 11_000) * MS;
        while world.now_us < settled_us {
            world.step().await?;
        }
        let leader = world.leader().ok_or("nobody leads")?;
        world.crash(if death == Death::OfTheLeader { leader } else { (leader + 1) % scenario.node_count });
        let died_us = world.now_us;
        while !world.all_served() {
            if world.now_us > died_us + HEALED_WITHIN_MS * MS {
                return Err(world.describe_unhealed());
            }
            world.step().await?;
        }
        Ok(Timed { failover_ms: (world.now_us - died_us) / MS, pauses_us: world.report.pauses_us })
    })
}

/// What a drain took.
#[derive(Debug)]
pub struct Drained {
    pub shards: usize,
    pub took_ms: u64,
    /// Steps that were agreed meanwhile.
    pub agreed: u64,
}

/// Drains a node once all is settled.
///
/// # Errors
/// What was violated, or that it did not come to an end.
pub fn drain(scenario: &Scenario) -> Result<Drained, String> {
    in_paused_time(async {
        let mut world = World::new(scenario, Defects::default());
        let settled = |world: &World| {
            let owns = |node: &Node| {
                let even = scenario.shard_count as usize / scenario.node_count;
                node.process.as_ref().is_some_and(|process| {
                    let placement = &process.view.state.placement;
                    placement.handovers().is_empty() && placement.count_owned_by(&node.name) >= even * 9 / 10
                })
            };
            world.nodes.iter().all(owns)
        };
        let patience_us = scenario.faults_end_ms * MS;
        while !settled(&world) {
            world.step().await?;
            if world.now_us > patience_us {
                return Err(world.describe_unhealed());
            }
        }
        let leader = world.leader().ok_or("nobody leads")?;
        let leaves = (leader + 1) % scenario.node_count;
        let applied =
            |world: &World| world.nodes[leader].process.as_ref().map_or(0, |process| process.view.applied);
        let owned = |world: &World| {
            let process = world.nodes[leader].process.as_ref();
            process
                .map_or(0, |process| process.view.state.placement.count_owned_by(&world.nodes[leaves].name))
        };
        let began_us = world.now_us;
        let before = applied(&world);
        let shards = owned(&world);
        let name = world.nodes[leaves].name.clone();
        world.after(
            0,
            Event::Message {
                node: leader,
                what: ProcessEvent::Ask(cluster::OperatorRequest::Drain { node: name }),
            },
        );
        while owned(&world) > 0 {
            world.step().await?;
            if world.now_us > began_us + patience_us {
                return Err(world.describe_unhealed());
            }
        }
        let took_ms = (world.now_us - began_us) / MS;
        Ok(Drained { shards, took_ms, agreed: applied(&world) - before })
    })
}

impl<'a> World<'a> {
    /// Runs until all has healed, and checks the history.
    async fn finish(mut self) -> Result<Report, String> {
        let ends_us = (self.scenario.faults_end_ms + HEALED_WITHIN_MS) * MS;
        while self.healed < self.callers.len() {
            self.step().await?;
            if self.now_us > ends_us {
                return Err(self.describe_unhealed());
            }
        }
        self.report.healed_ms_max = (self.now_us / MS).saturating_sub(self.scenario.faults_end_ms);

        self.settle().await?;
        self.audit()?;

        self.report.lost = self.lost.len() as u64;
        self.report.contacts = self.history.promised() as u64;
        self.report.stock_granted = self.setup.quotas.granted(stock::NAME) as u64;
        Ok(self.report)
    }

    /// Whether for every shard a process runs that owns it and holds its lease.
    fn all_served(&self) -> bool {
        let served = |shard: cluster::ShardId| {
            self.nodes.iter().any(|node| {
                node.process.as_ref().is_some_and(|process| {
                    let owns = process.view.state.placement.owned_epoch(shard, &node.name).is_some();
                    owns && process.lease.is_valid_at(node.clock.now_ms(self.now_us))
                })
            })
        };
        (0..self.scenario.shard_count).map(cluster::ShardId).all(served)
    }

    /// Who leads, as it believes itself.
    fn leader(&self) -> Option<usize> {
        self.nodes
            .iter()
            .position(|node| node.process.as_ref().is_some_and(|process| process.driver.is_leader()))
    }

    /// Lets the next thing happen, at its moment.
    async fn step(&mut self) -> Result<(), String> {
        let Some(((at_us, _), event)) = self.events.pop_first() else {
            return Err("nothing happens any more".to_owned());
        };
        // Timers inside processes count milliseconds.
        let passed_ms = at_us / MS - self.now_us / MS;
        self.now_us = at_us;
        self.time.store(at_us, Ordering::Relaxed);
        if passed_ms > 0 {
            tokio::time::advance(Duration::from_millis(passed_ms)).await;
        }
        self.handle_event(event).await.map_err(|violation| format!("at {} ms: {violation}", at_us / MS))
    }

    fn new(scenario: &'a Scenario, defects: Defects) -> World<'a> {
        let mut rng = Rng::from_seed(scenario.seed);
        let nodes: Vec<Node> =
            (0..scenario.node_count).map(|number| Node::new(number, scenario, &mut rng)).collect();
        let callers = (0..scenario.caller_count).map(|n| Caller::new(n, scenario)).collect();
        let mut world = World {
            scenario,
            setup: Setup::new(scenario, defects),
            rng,
            now_us: 0,
            time: Arc::default(),
            events: BTreeMap::new(),
            event_count: 0,
            backlogs: nodes.iter().map(|_| Vec::new()).collect(),
            outages: BTreeSet::new(),
            sensors: nodes.iter().map(|_| Sensors::default()).collect(),
            nodes,
            replicas: (0..REPLICAS).map(|_| Replica::default()).collect(),
            callers,
            history: History::default(),
            healing: false,
            healed: 0,
            lost: BTreeSet::new(),
            leaving_since_us: BTreeMap::new(),
            report: Report::default(),
        };
        for node in 0..scenario.node_count {
            world.start(node);
        }
        for caller in 0..scenario.caller_count {
            world.at(500 * MS, Event::Caller { caller, attempt: 0, what: CallerEvent::Next });
        }
        world.plan_faults();
        world.at(scenario.faults_end_ms * MS, Event::Heal);
        world
    }

    fn at(&mut self, at_us: u64, event: Event) {
        self.event_count += 1;
        self.events.insert((at_us, self.event_count), event);
    }

    fn after(&mut self, us: u64, event: Event) {
        self.at(self.now_us + us, event);
    }

    fn start(&mut self, node: usize) {
        self.backlogs[node].clear();
        self.sensors[node] = Sensors::default();
        let keeps =
            if self.rng.percent(self.scenario.passivated_percent) { Keeps::Nobody } else { Keeps::Everybody };
        self.nodes[node].start(node, self.scenario, &self.setup, keeps, &self.time);
        let start = self.nodes[node].starts;
        self.after(0, Event::Process { node, start, what: ProcessEvent::Tick });
    }

    fn crash(&mut self, node: usize) {
        self.nodes[node].process = None;
        self.backlogs[node].clear();
    }

    async fn handle_event(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::Process { node, start, what } if self.nodes[node].starts == start => {
                self.handle_process_event(node, what).await?;
            }
            Event::Process { .. } => {}
            Event::Message { node, what } => self.handle_process_event(node, what).await?,
            Event::Replica { replica, node, start, request, what } => {
                self.handle_replica_request(replica, node, start, request, what);
            }
            Event::Caller { caller, attempt, what } => self.handle_caller_event(caller, attempt, what)?,
            Event::Fault(fault) => self.inject(fault),
            Event::Heal => self.heal(),
        }
        Ok(())
    }

    async fn handle_process_event(
        &mut self,
        number: usize,
        process_event: ProcessEvent,
    ) -> Result<(), String> {
        let now_us = self.now_us;
        let start = self.nodes[number].starts;
        let node = &mut self.nodes[number];
        let Some(process) = &mut node.process else { return Ok(()) };
        if node.stands_still_until_us > now_us {
            if self.backlogs[number].len() < BACKLOG_MAX {
                self.backlogs[number].push(Event::Process { node: number, start, what: process_event });
            }
            return Ok(());
        }
        let now_ms = node.clock.now_ms(now_us);
        let is_for_actors = matches!(
            process_event,
            ProcessEvent::Call(_)
                | ProcessEvent::StoreResponse { .. }
                | ProcessEvent::StoreSlow { .. }
                | ProcessEvent::StoreTimeout { .. }
        );
        match process_event {
            ProcessEvent::Tick => {
                process.driver.tick(now_ms);
                let next_us = node.clock.to_true_us(self.scenario.timings.tick_ms);
                self.after(next_us, Event::Process { node: number, start, what: ProcessEvent::Tick });
                self.report_health(number);
            }
            ProcessEvent::Peer(bytes) => process.driver.receive(now_ms, &bytes),
            ProcessEvent::Ask(ask) => process.driver.submit(now_ms, 1, ask, None),
            ProcessEvent::StoreResponse { request, partition } => {
                process.actors.store.on_response(request, partition);
            }
            ProcessEvent::StoreSlow { request } => {
                self.report.hedged += u64::from(process.actors.store.on_slow(request));
            }
            ProcessEvent::StoreTimeout { request } => process.actors.store.on_timeout(request),
            ProcessEvent::Call(call) => self.route(number, call),
        }
        if is_for_actors {
            run_pending_tasks().await;
        }
        self.pump(number).await
    }

    /// Serves a call here, passes it on once, or sends the caller away.
    fn route(&mut self, number: usize, call: Call) {
        if !self.load_playbook(number).is_current() {
            return self.reply(&call, Reply::Again);
        }

        let node = &self.nodes[number];
        let Some(process) = &node.process else { return };
        let route = process.actors.handle().route(hash_of(call.key));
        if route.node == node.name || call.routed > route.epoch.0 {
            let routed = Epoch(call.routed);
            process.actors.call(call, routed);
        } else {
            self.forward(number, call, &route);
        }
    }

    fn forward(&mut self, from: usize, mut call: Call, route: &Route) {
        // Of two nodes with one name, the later is the successor.
        let known = self.nodes.iter().rposition(|node| node.name == route.node);
        match known.filter(|to| call.hops < 2 && *to != from) {
            Some(to) => {
                call.hops += 1;
                call.routed = route.epoch.0;
                self.send(from, to, ProcessEvent::Call(call));
            }
            None => self.reply(&call, Reply::Again),
        }
    }

    /// Lets everything happen that follows in a process.
    async fn pump(&mut self, number: usize) -> Result<(), String> {
        loop {
            let now_us = self.now_us;
            let node = &mut self.nodes[number];
            let Some(process) = &mut node.process else { return Ok(()) };
            let Ok(effects) = process.driver.pump(node.clock.now_ms(now_us)) else {
                // It died at a write.
                self.crash(number);
                return Ok(());
            };
            for (address, bytes) in effects.messages {
                self.send(number, address.parse().unwrap(), ProcessEvent::Peer(bytes));
            }
            if let Some(view) = effects.view {
                self.observe_view(number, view)?;
                self.check_no_shards_before_loading(number)?;
                run_pending_tasks().await;
            }
            if let (Some(until_ms), Some(process)) = (effects.lease_until_ms, &self.nodes[number].process) {
                process.lease.renew(until_ms);
            }
            self.dispatch_messages(number)?;
            if !self.apply_effects(number) {
                return Ok(());
            }
        }
    }

    /// The view of a process changed: its shards follow.
    fn observe_view(&mut self, number: usize, view: cluster::View) -> Result<(), String> {
        let now_us = self.now_us;
        let node = &mut self.nodes[number];
        let Some(process) = &mut node.process else { return Ok(()) };
        let evictions = view.state.members.iter().map(|(_, member)| u64::from(member.eviction.count));
        self.report.evictions = self.report.evictions.max(evictions.sum());
        process.view = view;
        if let Some(refusal) = process.refused() {
            return self.handle_join_refusal(number, &refusal);
        }
        let up = process.view.state.members.iter().filter(|(_, member)| member.phase.is_up()).count();
        self.report.members_max = self.report.members_max.max(up);
        process.actors.set_view(process.view.clone());
        let changes = process.ownership_changes(&node.name);
        let members = process.view.state.members.iter();
        let lost = members.filter(|(_, member)| member.phase == Phase::Lost);
        self.lost.extend(lost.map(|(node, member)| (node.clone(), member.incarnation)));
        for change in changes {
            match &change {
                OwnershipChange::TakeOver { shard, epoch, .. } => {
                    self.report.take_overs += 1;
                    let pause = self.leaving_since_us.remove(shard).map(|since_us| now_us - since_us);
                    self.report.pauses_us.extend(pause);
                    self.history.record_takeover(*shard, *epoch, number, node.starts)?;
                }
                OwnershipChange::HandOff { shard, .. } => {
                    self.report.handovers += 1;
                    self.leaving_since_us.insert(*shard, now_us);
                }
                OwnershipChange::Stop { .. } => {}
            }
        }
        Ok(())
    }

    /// What has left can't be taken back: from now on its contact is there.
    fn dispatch_messages(&mut self, number: usize) -> Result<(), String> {
        let Some(process) = &self.nodes[number].process else { return Ok(()) };
        for (key, contact) in process.actors.take_sent() {
            self.report.sent += 1;
            self.history.record_sent(key, contact)?;
        }
        Ok(())
    }

    /// Does what the actors of a process want. `true` when the driver has something to do about it.
    fn apply_effects(&mut self, number: usize) -> bool {
        let start = self.nodes[number].starts;
        let Some(process) = &mut self.nodes[number].process else { return false };
        let actors = &process.actors;
        let store_requests = actors.store.take_requests();
        let outcomes = actors.take_outcomes();
        let released = actors.take_released();
        for (shard, epoch) in &released {
            process.driver.confirm_handover(*shard, *epoch);
        }
        for (request, wish) in store_requests {
            self.send_to_store(number, start, request, &wish);
        }
        for outcome in outcomes {
            match outcome {
                CallOutcome::Done(call, seen) => self.reply(&call, Reply::Done(seen)),
                CallOutcome::Again(call) => self.reply(&call, Reply::Again),
                CallOutcome::NotOurs(call) => {
                    let node = &self.nodes[number];
                    let Some(process) = &node.process else { continue };
                    let route = process.actors.handle().route(hash_of(call.key));
                    self.forward(number, call, &route);
                }
            }
        }
        !released.is_empty()
    }

    fn send_to_store(&mut self, node: usize, start: u64, request: u64, store_request: &StoreRequest) {
        let timeout_us = self.nodes[node].clock.to_true_us(self.scenario.store_timeout_ms);
        self.after(timeout_us, Event::Process { node, start, what: ProcessEvent::StoreTimeout { request } });
        if self.scenario.hedges {
            self.after(
                timeout_us / 10,
                Event::Process { node, start, what: ProcessEvent::StoreSlow { request } },
            );
        }
        if !self.nodes[node].reaches_store {
            return;
        }

        let is_slow = !self.healing && self.now_us < self.nodes[node].slow_writes_until_us;
        let mut common_delay_us = 0;
        let is_affected = match store_request {
            StoreRequest::Read(_) => false,
            // Otherwise few turns would get as far as their save.
            StoreRequest::Write(PartitionKey::Timers(_), _) => self.scenario.faults != Faults::SlowWrites,
            StoreRequest::Write(PartitionKey::Customer(_), _) => true,
        };
        if is_slow && is_affected && self.rng.percent(self.scenario.slow_write_percent) {
            common_delay_us = self.rng.below(self.scenario.slow_write_max_ms * MS);
        }
        for replica in 0..REPLICAS {
            let delay_us = common_delay_us + self.store_delay_us();
            self.after(
                delay_us,
                Event::Replica { replica, node, start, request, what: store_request.clone() },
            );
        }
    }

    fn handle_replica_request(
        &mut self,
        replica: usize,
        node: usize,
        start: u64,
        request: u64,
        store_request: StoreRequest,
    ) {
        if !self.reaches_replica(node, replica) {
            return;
        }
        let partition = match store_request {
            StoreRequest::Read(key) => self.replicas[replica].read(key),
            StoreRequest::Write(key, write) => {
                self.replicas[replica].write(key, &write);
                Arc::default()
            }
        };
        let answer = ProcessEvent::StoreResponse { request, partition };
        let delay_us = self.store_delay_us();
        if self.nodes[node].reaches_store {
            self.after(delay_us, Event::Process { node, start, what: answer });
        }
    }

    fn store_delay_us(&mut self) -> u64 {
        let slow = !self.healing && self.rng.percent(self.scenario.straggler_percent);
        if slow { self.rng.below(self.scenario.straggler_max_ms * MS) } else { self.rng.within(200, 3_000) }
    }

    /// Sends from node to node.
    fn send(&mut self, from: usize, to: usize, process_event: ProcessEvent) {
        self.report.messages += 1;
        self.record(from as u64, to as u64, &process_event);
        let passes =
            self.scenario.faults == Faults::SlowFormerOwner && matches!(process_event, ProcessEvent::Call(_));
        let apart = self.nodes[from].group != self.nodes[to].group && !passes;
        let lost = !self.healing && self.rng.percent(self.scenario.loss_percent);
        if apart || lost || self.outages.contains(&Outage::Link { from, to }) {
            return;
        }
        let double = match &process_event {
            ProcessEvent::Peer(bytes) if self.rng.percent(self.scenario.double_percent) => {
                Some(ProcessEvent::Peer(bytes.clone()))
            }
            ProcessEvent::Call(call) if self.rng.percent(self.scenario.double_percent) => {
                Some(ProcessEvent::Call(call.clone()))
            }
            _ => None,
        };
        for what in std::iter::once(process_event).chain(double) {
            let delay_us = self.rng.within(100, self.scenario.delay_max_ms * MS);
            self.after(delay_us, Event::Message { node: to, what });
        }
    }

    /// What makes two runs of a seed comparable.
    fn record(&mut self, from: u64, to: u64, process_event: &ProcessEvent) {
        let bytes = match process_event {
            ProcessEvent::Peer(bytes) => bytes.as_slice(),
            _ => &[],
        };
        let mut digest = self.report.digest ^ (self.now_us << 16 | from << 8 | to);
        for byte in bytes {
            digest = (digest ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
        self.report.digest = digest.rotate_left(7);
    }

    fn reply(&mut self, call: &Call, reply: Reply) {
        let delay_us = self.rng.within(100, 2_000);
        let Call { caller, attempt, .. } = *call;
        self.after(delay_us, Event::Caller { caller, attempt, what: CallerEvent::CallOutcome(reply) });
    }

    fn handle_caller_event(
        &mut self,
        number: usize,
        attempt: u64,
        caller_event: CallerEvent,
    ) -> Result<(), String> {
        let caller = &mut self.callers[number];
        let current = caller.doing.as_ref().is_some_and(|doing| doing.call.attempt == attempt);
        let has_failed =
            matches!(caller_event, CallerEvent::TimedOut | CallerEvent::CallOutcome(Reply::Again));
        self.report.failed += u64::from(current && has_failed);
        let pause_us = match caller_event {
            CallerEvent::Next => return self.attempt(number),
            _ if !current => return Ok(()),
            CallerEvent::TimedOut => 0,
            CallerEvent::CallOutcome(Reply::Again) => 20 * MS,
            CallerEvent::CallOutcome(Reply::Done(seen)) => {
                let doing = caller.doing.take().expect("it is the current one");
                self.report.acknowledged += 1;
                self.history.record_reply(&doing.call, &doing.known, seen)?;
                caller.pause_ms() * MS
            }
        };
        // Whatever is still under way for this attempt does not count any more.
        if let Some(doing) = &mut caller.doing {
            doing.call.attempt = u64::MAX;
        }
        self.after(pause_us, Event::Caller { caller: number, attempt: 0, what: CallerEvent::Next });
        Ok(())
    }

    fn attempt(&mut self, number: usize) -> Result<(), String> {
        let history = &self.history;
        let caller = &mut self.callers[number];
        let Some(call) = caller.next(|key| history.prior_knowledge(key)) else {
            self.healed += 1;
            return Ok(());
        };
        let picked = caller.pick(self.scenario.node_count);
        let to = self.skip_unready(picked);
        self.history.record_attempt(&call);
        let patience_ms = if number.is_multiple_of(2) { self.scenario.store_timeout_ms } else { 0 };
        let timeout_ms = CALLER_TIMEOUT_MS.max(patience_ms);
        let attempt = call.attempt;
        let delay_us = self.rng.within(100, 2_000);
        self.after(delay_us, Event::Message { node: to, what: ProcessEvent::Call(call) });
        self.after(timeout_ms * MS, Event::Caller { caller: number, attempt, what: CallerEvent::TimedOut });
        Ok(())
    }

    fn describe_unhealed(&self) -> String {
        let describe = |node: &Node| match &node.process {
            Some(process) => format!(
                "{}: {:?}, leader {:?}, term {}, lease {}, owns {}, handovers {:?}",
                node.name,
                process.view.join_state,
                process.view.leader,
                process.view.term,
                process.lease.is_valid_at(node.clock.now_ms(self.now_us)),
                process.view.state.placement.count_owned_by(&node.name),
                process.view.state.placement.handovers(),
            ),
            None => format!("{}: down", node.name),
        };
        let nodes: Vec<String> = self.nodes.iter().map(describe).collect();
        let waits: Vec<_> = self.callers.iter().filter_map(|caller| caller.doing.clone()).collect();
        format!(
            "not everything is served {HEALED_WITHIN_MS} ms after all has healed\n{}\n{waits:?}",
            nodes.join("\n")
        )
    }
}

/// Lets every task of all processes go on until it waits for something.
pub async fn run_pending_tasks() {
    for _ in 0..TURNS {
        tokio::task::yield_now().await;
    }
}

/// A majority of the replicas: what the model of the store stands on.
const _: () = assert!(2 * QUORUM > REPLICAS);
